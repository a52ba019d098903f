/* transport/tls/tls_crl.h: the certificates that a file of revocation lists (CRLs) names.
 * Why not OpenSSL's own check: it refuses every client of an authority whose list is missing or
 * outdated, and it needs the certificates, which a ticket or an open connection no longer has.
 * (1) A certificate's fingerprint is a hash of its issuer's name and its serial number, which
 *     identify it (RFC 5280, 4.1.2.2). Tickets carry fingerprints, so all peers must compute the same.
 * (2) All lists of the file count, whatever their dates, or the file is refused.
 * (3) A delta, or a list of some certificates or reasons, counts only beside the rest.
 * Threads: the lists never change, so any thread may search them. */
#ifndef DUN_TRANSPORT_TLS_TLS_CRL_H
#define DUN_TRANSPORT_TLS_TLS_CRL_H

#include "base/buf.h"
#include "transport/tls/tls_chain.h"

enum { TLS_CRL_PROBLEM_MAX = 272 };

struct tls_crl;

/* Reads the PEM file @path, whose lists must be signed by certificates in the file @ca_path. Returns
 * NULL if it cannot be used. Then @problem, which continues the file's name, says why and what to do. */
struct tls_crl *tls_crl_read(const char *path, const char *ca_path,
                             char problem[TLS_CRL_PROBLEM_MAX]);
/* Returns false, with a @problem as above, if @crl would admit a certificate that @old revokes, although
 * it has no later list of that authority. @old may be NULL. */
bool tls_crl_may_replace(const struct tls_crl *crl, const struct tls_crl *old,
                         char problem[TLS_CRL_PROBLEM_MAX]);
void tls_crl_destroy(struct tls_crl *crl); /* NULL is fine */

void tls_crl_fingerprint(const X509 *cert, struct dun_buf *out); /* appends it */
/* Appends the fingerprints of a verified @chain, which begins with the client's own certificate. */
void tls_crl_fingerprints(const STACK_OF(X509) * chain, struct dun_buf *out);
/* Returns NULL, or a static text if one of a chain's @fingerprints is revoked. @crl may be NULL. */
const char *tls_crl_find(const struct tls_crl *crl, struct dun_slice fingerprints);
/* Names the list whose next update was due first, or returns NULL if none is overdue. @crl may be NULL. */
const char *tls_crl_outdated(const struct tls_crl *crl, int64_t now_s);

#endif
