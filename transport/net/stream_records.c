/* transport/net/stream_records.c: TLS 1.3 after its handshake (tls/tls_records.h), see stream.h.
 * A connection has a buffer only for a record that has partly come, or partly gone. */
#include "transport/net/stream.h"

#include "base/alloc.h"
#include "base/assert.h"
#include "transport/tls/tls_records.h"

#include <sys/socket.h>

struct piece { /* of a record */
    uint8_t *bytes;
    size_t len;
};

struct records_stream {
    struct tls_records records;
    struct piece received, unsent;
    size_t unsent_text; /* bytes of the caller's that the unsent record holds */
    bool silenced;      /* nothing more may be sealed */
};

/* @bytes may lie in the old piece. */
static void keep(struct piece *p, const uint8_t *bytes, size_t len)
{
    uint8_t *old = p->bytes;
    *p = (struct piece){len == 0 ? NULL : memcpy(dun_malloc(len), bytes, len), len};
    dun_free(old);
}

static dun_err records_read(struct stream *s, uint8_t *to, size_t max, size_t *len)
{
    struct records_stream *rs = s->state;
    size_t had = rs->received.len, got = 0, used = 0;
    DUN_ASSERT(max >= TLS_RECORD_MAX);
    s->holds = false;
    if (rs->records.end != DUN_OK) return rs->records.end;
    dun_err e = stream_tcp.read(s, to + had, max - had, &got);
    if (e != DUN_OK) return e;
    if (had > 0) memcpy(to, rs->received.bytes, had);
    tls_records_open(&rs->records, to, had + got, &used, len);
    bool ended = rs->records.end != DUN_OK;
    keep(&rs->received, to + used, ended ? 0 : had + got - used);
    if (*len == 0) return ended ? rs->records.end : DUN_E_MORE;
    s->holds = ended; /* the socket may stay silent, so the next call tells the end */
    return DUN_OK;
}

/* Keeps what the socket does not take. */
static dun_err send_sealed(struct stream *s, struct dun_slice sealed)
{
    struct records_stream *rs = s->state;
    const struct iovec one = {(void *)(uintptr_t)sealed.data, sealed.len};
    size_t sent = 0;
    if (sealed.len == 0 || stream_tcp_writev(s, &one, 1, &sent) != DUN_OK) {
        rs->silenced = true;
        return DUN_E_IO;
    }
    keep(&rs->unsent, sealed.data + sent, sealed.len - sent);
    return DUN_OK;
}

/* Bytes count as written once their whole record is. The caller comes back with the others. */
static dun_err records_writev(struct stream *s, const struct iovec *pieces, uint32_t count,
                              size_t *len)
{
    struct records_stream *rs = s->state;
    struct tls_output out;
    *len = 0;
    if (rs->silenced) return DUN_E_IO;
    for (size_t n; (n = stream_gather(pieces, count, *len, out.text, TLS_TEXT_MAX)) > 0;) {
        struct dun_slice sealed = dun_slice(rs->unsent.bytes, rs->unsent.len);
        if (sealed.len == 0) {
            sealed = tls_records_seal(&rs->records, &out, n);
            rs->unsent_text = n;
        }
        if (n < rs->unsent_text || send_sealed(s, sealed) != DUN_OK) return DUN_E_IO;
        if (rs->unsent.len > 0) break;
        *len += rs->unsent_text;
    }
    return DUN_OK;
}

static void records_shut(struct stream *s)
{
    struct records_stream *rs = s->state;
    struct tls_output out;
    if (!rs->silenced && rs->unsent.len == 0)
        (void)send_sealed(s, tls_records_goodbye(&rs->records, &out));
    rs->silenced = true;
    (void)shutdown(s->fd, SHUT_WR);
}

static void records_close(struct stream *s)
{
    struct records_stream *rs = s->state;
    dun_free(rs->received.bytes);
    dun_free(rs->unsent.bytes);
    OPENSSL_cleanse(rs, sizeof *rs);
    dun_free(rs);
    stream_tcp_close(s);
}

static const struct stream_ops stream_records = {.read = records_read,
                                                 .writev = records_writev,
                                                 .shut = records_shut,
                                                 .congested = stream_tcp_is_full,
                                                 .close = records_close};

void stream_records_begin(struct stream *s, const struct tls_keys *keys)
{
    struct records_stream *rs = dun_calloc(1, sizeof *rs);
    rs->records.keys = *keys;
    s->state = rs;
    s->ops = &stream_records;
}
