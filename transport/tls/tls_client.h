/* transport/tls/tls_client.h: TLS of a client's connection, sans-I/O: bytes in, bytes out.
 * (1) A server has to have a certificate for the host that was asked for, signed by somebody whom
 * this process trusts. (2) What is sent before the handshake is complete waits here. Threads:
 * tls_client_trust() comes before all else; then each connection belongs to one thread. Threads may
 * share a struct tls_trust. */
#ifndef DUN_TRANSPORT_TLS_CLIENT_H
#define DUN_TRANSPORT_TLS_CLIENT_H

#include "base/buf.h"
#include "base/err.h"

struct tls_client;
struct tls_trust;

/* The authorities that may sign a server's certificate: those in the PEM @file, or with NULL those
 * of this host. An unreadable file trusts nobody. @setting: the flag or key that names such a file,
 * for messages; borrowed. */
struct tls_trust *tls_trust_create(const char *file, const char *setting);
void tls_trust_destroy(struct tls_trust *trust); /* after its connections; NULL is fine */

/* For the tools' --ca: connections without a struct tls_trust use @file instead of the authorities
 * of this host. Errors: as tls_authorities_read(). */
bool tls_client_trust(const char *file, char *problem) DUN_MUST_USE;

/* The check of one connection's server. */
struct tls_check {
    void *context;       /* private */
    const char *setting; /* private */
    char why[300];       /* why the connection has failed, and what to do; "": it has not */
};

/* For a library that makes its own connections, and checks the host's name. Call init() before the
 * library uses OpenSSL, because it ends the process if that is misconfigured. @trust may be NULL. */
void tls_check_init(struct tls_check *check, const struct tls_trust *trust);
void tls_check_apply(struct tls_check *check, void *ssl_ctx); /* to the library's SSL_CTX */

struct tls_client *tls_client_create(const struct tls_trust *trust, const char *host);
void tls_client_destroy(struct tls_client *t); /* NULL is fine */

/* Sends @plain, which may be empty, and appends what the server is to get now to @out. Call it
 * after create() and after each receive() too, as the handshake has something to say. */
void tls_client_send(struct tls_client *t, struct dun_slice plain, struct dun_buf *out);
/* Takes what the server sent, and appends what it says to @plain. Errors: DUN_E_CLOSED it has said
 * goodbye; DUN_E_IO the connection is of no use, see tls_client_why(). */
dun_err tls_client_receive(struct tls_client *t, struct dun_slice bytes,
                           struct dun_buf *plain) DUN_MUST_USE;
/* Appends close_notify to @out, unless the connection has failed or never begun. */
void tls_client_end(struct tls_client *t, struct dun_buf *out);
/* Why it failed, and what to do. */
const char *tls_client_why(const struct tls_client *t);

#endif
