/* transport/net/stream_tls.c: TLS over TCP, see stream.h.
 * OpenSSL works on the socket itself, not on memory: so nothing is copied once more, and what the
 * socket does not take stays with the session, which bounds it. (1) A connection costs nothing here
 * until its first byte has come. (2) Its buffers, 34 KB, exist only while it is in use; see rest().
 * (3) Most connections leave OpenSSL right after their handshake; see leave_openssl(). */
#include "transport/net/stream.h"

#include "base/blob.h"
#include "transport/net/listen.h"
#include "transport/tls/tls_keys.h"
#include "transport/tls/tls_server.h"

#include <openssl/err.h>
#include <stdio.h>
#include <string.h>
#include <sys/socket.h>
#include <time.h>

enum { RECORD_MAX = 16 * 1024 };

static SSL *ssl_of(const struct stream *s)
{
    return s->state;
}

static struct tls_listener *listener_of(const struct stream *s)
{
    return s->carrier;
}

/* ---- the handshake ---- */

/* A browser that was told http:// shows this. */
static void answer_plain(int fd)
{
    static const char text[] = "this port speaks TLS: write https:// or wss://\n";
    char answer[256], date[40];
    struct tm now;
    (void)strftime(date, sizeof date, "%a, %d %b %Y %T GMT", gmtime_r(&(time_t){time(NULL)}, &now));
    int len = snprintf(answer, sizeof answer,
                       "HTTP/1.1 400 Bad Request\r\nContent-Type: text/plain\r\n"
                       "Date: %s\r\nConnection: close\r\nContent-Length: %zu\r\n\r\n%s",
                       date, sizeof text - 1, text);
    ssize_t n = send(fd, answer, (size_t)len, MSG_NOSIGNAL);
    (void)n; /* it is a courtesy */
}

/* The address is unknown if the client has reset the connection. */
static struct dun_ip client_ip(const struct stream *s)
{
    struct sockaddr_storage from = {0};
    (void)getpeername(s->fd, (struct sockaddr *)&from, &(socklen_t){sizeof from});
    return listen_ip_of(&from);
}

static dun_err fail(struct stream *s)
{
    tls_server_failed(ssl_of(s), client_ip(s));
    if (ERR_GET_REASON(ERR_peek_error()) == SSL_R_HTTP_REQUEST) answer_plain(s->fd);
    tls_server_end(ssl_of(s));
    s->state = NULL;
    s->failed = true;
    return DUN_E_DENIED;
}

/* DUN_OK: it is complete. */
static dun_err begin(struct stream *s)
{
    if (s->state == NULL) s->state = tls_server_accept(listener_of(s), s->fd);
    int e = SSL_do_handshake(ssl_of(s));
    if (e == 1) {
        s->begun = true;
        s->certified = tls_server_certified(ssl_of(s));
        tls_server_accepted(ssl_of(s));
        return DUN_OK;
    }
    s->answered = BIO_number_written(SSL_get_wbio(ssl_of(s))) != 0;
    int why = SSL_get_error(ssl_of(s), e);
    return why == SSL_ERROR_WANT_READ || why == SSL_ERROR_WANT_WRITE ? DUN_E_MORE : fail(s);
}

/* ---- leaving OpenSSL ---- */

/* false: OpenSSL holds a part of a record. */
static bool free_buffers(struct stream *s)
{
    /* Within a record that frees too much in OpenSSL 3.0.13 and before (CVE-2024-4741). "RH": it
     * waits for the header of the next one. */
    bool between = s->begun && strcmp(SSL_rstate_string(ssl_of(s)), "RH") == 0;
    return between && SSL_has_pending(ssl_of(s)) != 1 &&
           SSL_free_buffers(ssl_of(s)) == 1; /* it fails if output waits */
}

/* A reload must be able to verify a certificate again, and a strict listener's is needed until the login. */
static bool may_leave(const struct stream *s)
{
    return !s->holds && !s->certified && tls_keys_known(ssl_of(s));
}

static void leave_openssl(struct stream *s)
{
    struct tls_keys keys;
    if (tls_keys_take(ssl_of(s), &keys)) {
        tls_server_end(ssl_of(s));
        stream_records_begin(s, &keys);
    }
    OPENSSL_cleanse(&keys, sizeof keys);
}

static bool tls_take_certificate(struct stream *s, struct dun_buf *name)
{
    if (!s->certified || !listener_of(s)->profile->is_strict) return false;
    tls_server_identify(ssl_of(s), name);
    /* They follow the anchor. They are kept even without revocation lists, because a reload may bring the first. */
    struct dun_buf fingerprints = {0};
    dun_buf_add(&fingerprints, &(uint64_t){tls_server_anchor(ssl_of(s))}, sizeof(uint64_t));
    tls_server_fingerprints(ssl_of(s), &fingerprints);
    dun_blob_set(&s->fingerprints, dun_buf_view(&fingerprints));
    dun_buf_deinit(&fingerprints);
    s->certified = false;
    return true;
}

const char *stream_find_revoked(const struct stream *s)
{
    uint64_t anchor;
    if (s->fingerprints == NULL) return NULL;
    struct dun_slice kept = dun_blob_slice(s->fingerprints);
    memcpy(&anchor, kept.data, sizeof anchor);
    if (!tls_server_trusts(listener_of(s), anchor))
        return "an authority that may have admitted the certificate is removed";
    return tls_server_find_revoked(listener_of(s),
                                   dun_slice(kept.data + sizeof anchor, kept.len - sizeof anchor));
}

/* ---- input ---- */

static dun_err discard_input(struct stream *s, uint8_t *to, size_t max)
{
    size_t len;
    dun_err e = stream_tcp.read(s, to, max, &len);
    return e == DUN_OK ? DUN_E_MORE : e;
}

static dun_err tls_read(struct stream *s, uint8_t *to, size_t max, size_t *len)
{
    size_t all = 0, n;
    int e = 1;
    if (s->failed) return discard_input(s, to, max);
    ERR_clear_error();
    if (!s->begun) {
        dun_err begun = begin(s);
        if (begun != DUN_OK) return begun;
    }
    if (s->certified && !listener_of(s)->profile->is_strict)
        s->certified = tls_server_still_certified(ssl_of(s));
    else if (s->certified && tls_server_refuses_now(ssl_of(s)))
        return DUN_E_IO; /* a client could otherwise put off its login until after a reload */
    while (all < max && (e = SSL_read_ex(ssl_of(s), to + all, max - all, &n)) == 1)
        all += n;
    *len = all;
    int why = SSL_get_error(ssl_of(s), e);
    bool ended = e != 1 && why != SSL_ERROR_WANT_READ && why != SSL_ERROR_WANT_WRITE;
    s->holds = ended || (e == 1 && SSL_has_pending(ssl_of(s)) == 1);
    if (!tls_server_uses_kernel(listener_of(s)->server) && may_leave(s) && free_buffers(s))
        leave_openssl(s);
    if (all > 0) return DUN_OK; /* the socket may stay silent, so the next call tells the end */
    switch (why) {
    case SSL_ERROR_WANT_READ:
    case SSL_ERROR_WANT_WRITE: return DUN_E_MORE;
    case SSL_ERROR_ZERO_RETURN: return DUN_E_CLOSED;
    default: return DUN_E_IO;
    }
}

/* ---- output ---- */

/* If the socket is full, OpenSSL keeps the record that it was to send. The caller comes back with
 * the same bytes. */
static dun_err tls_writev(struct stream *s, const struct iovec *pieces, uint32_t count, size_t *len)
{
    uint8_t record[RECORD_MAX];
    size_t n;
    *len = 0;
    ERR_clear_error();
    if (!s->begun) return DUN_E_IO; /* there is nobody yet who could read it */
    while ((n = stream_gather(pieces, count, *len, record, sizeof record)) > 0) {
        size_t written;
        tls_keys_update_if_due(ssl_of(s));
        int e = SSL_write_ex(ssl_of(s), record, n, &written);
        if (e != 1) return SSL_get_error(ssl_of(s), e) == SSL_ERROR_WANT_WRITE ? DUN_OK : DUN_E_IO;
        *len += written;
    }
    return DUN_OK;
}

/* ---- life ---- */

static void tls_shut(struct stream *s)
{
    ERR_clear_error();
    /* Sends close_notify (RFC 8446, 6.1). OpenSSL does not after an error alert. */
    if (s->begun) SSL_shutdown(ssl_of(s));
    (void)shutdown(s->fd, SHUT_WR);
}

/* A full socket would not take the close_notify. */
static bool tls_congested(const struct stream *s)
{
    return s->begun && stream_tcp_is_full(s);
}

static void tls_rest(struct stream *s)
{
    if (!free_buffers(s) || !may_leave(s)) return;
    if (!tls_server_uses_kernel(listener_of(s)->server)) {
        leave_openssl(s);
        return;
    }
    uint64_t records = 0;
    dun_err e = tls_server_hand_over(ssl_of(s), &records);
    if (e == DUN_E_DENIED) return;
    if (e != DUN_OK) (void)shutdown(s->fd, SHUT_RDWR); /* nothing may leave unencrypted */
    tls_server_end(ssl_of(s));
    s->records = records;
    s->ops = &stream_ktls;
}

static void tls_close(struct stream *s)
{
    if (s->state != NULL) tls_server_end(ssl_of(s));
    stream_tcp_close(s);
}

const struct stream_ops stream_tls = {.read = tls_read,
                                      .writev = tls_writev,
                                      .shut = tls_shut,
                                      .congested = tls_congested,
                                      .rest = tls_rest,
                                      .close = tls_close,
                                      .take_certificate = tls_take_certificate};
