/* transport/net/stream.h: carries the bytes of one connection.
 * Why: a connection knows when its socket is ready, and its session knows the protocol. What lies
 * between them, such as encryption, is one struct stream_ops, chosen by the listener.
 * Threads: a stream belongs to one worker. No call blocks. */
#ifndef DUN_TRANSPORT_LOOP_STREAM_H
#define DUN_TRANSPORT_LOOP_STREAM_H

#include "base/err.h"

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>
#include <sys/uio.h>

struct dun_blob;
struct dun_buf;

struct stream {
    const struct stream_ops *ops;
    void *carrier; /* the listener's; what the ops share */
    union {
        void *state;      /* the ops' own; NULL at first */
        uint64_t records; /* stream_ktls has only this: how many the kernel has sent */
    };
    struct dun_blob *fingerprints; /* of the certificate that was taken (tls_crl.h); NULL: none */
    int fd;                        /* non-blocking */
    bool begun : 1;                /* the handshake of TLS is complete */
    bool answered : 1;             /* the server has sent its part of the handshake */
    bool failed : 1;               /* the handshake has failed, so input is discarded */
    bool partial;                  /* the ops' own */
    bool certified;                /* as in struct session */
    bool holds;                    /* it has input that did not fit in; the socket will not tell */
};

struct stream_ops {
    /* Reads up to @max bytes, and may change the stream's ops. If it has more, it sets `holds`, as
     * only the socket tells when more comes. Errors: DUN_E_MORE nothing is there yet; DUN_E_CLOSED
     * the client has ended its side; DUN_E_DENIED the handshake has just failed; DUN_E_IO. */
    dun_err (*read)(struct stream *s, uint8_t *to, size_t max, size_t *len);
    /* Writes @count pieces, or as much of them as the socket takes now. The next call has to begin
     * with the bytes that were left. Errors: DUN_E_IO. */
    dun_err (*writev)(struct stream *s, const struct iovec *pieces, uint32_t count, size_t *len);
    void (*shut)(struct stream *s); /* ends our side; the client may still send */
    /* Could shut() or close() drop written bytes, until the socket has room again? NULL: never. */
    bool (*congested)(const struct stream *s);
    /* It was idle for a while: gives memory back, and may change its ops. NULL: it has none. */
    void (*rest)(struct stream *s);
    void (*close)(struct stream *s);
    bool (*take_certificate)(struct stream *s, struct dun_buf *name); /* as in struct hub_ops */
};

extern const struct stream_ops stream_tcp;
extern const struct stream_ops stream_tls;  /* its carrier is a struct tls_listener */
extern const struct stream_ops stream_ktls; /* what an idle stream_tls may become */

/* As in struct hub_ops, for a stream with any ops. */
const char *stream_find_revoked(const struct stream *s);

struct tls_keys;
/* What a stream_tls becomes after its handshake, unless the kernel is to take it. Its reads need
 * room for a whole record. */
void stream_records_begin(struct stream *s, const struct tls_keys *keys);

/* The other streams share these with stream_tcp. */
dun_err stream_tcp_writev(struct stream *s, const struct iovec *pieces, uint32_t count,
                          size_t *len);
bool stream_tcp_is_full(const struct stream *s);
void stream_tcp_close(struct stream *s);
/* Copies the bytes of @pieces from @from on, at most @max. Returns how many. */
size_t stream_gather(const struct iovec *pieces, uint32_t count, size_t from, uint8_t *to,
                     size_t max);

#endif
