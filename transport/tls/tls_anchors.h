/* transport/tls/tls_anchors.h: by which of our authorities a client's certificate is trusted.
 * Why: a connection outlives its certificates, and must still end when a reload removes that authority.
 * (1) An anchor is a hash of an authority's name and key, so renewing its certificate keeps it.
 * Threads: the authorities never change, so any thread may search them. */
#ifndef DUN_TRANSPORT_TLS_TLS_ANCHORS_H
#define DUN_TRANSPORT_TLS_TLS_ANCHORS_H

#include <openssl/ssl.h>
#include <stdbool.h>
#include <stdint.h>

struct tls_anchors;

struct tls_anchors *tls_anchors_of(X509_STORE *authorities);
void tls_anchors_destroy(struct tls_anchors *a); /* NULL is fine */

/* Returns the anchor of a client that these authorities have admitted. A ticket does not name the chain, so
 * if none of them has issued its certificate directly, the anchor stands for all of them together. */
uint64_t tls_anchors_find(const struct tls_anchors *a, const SSL *ssl);
bool tls_anchors_have(const struct tls_anchors *a, uint64_t anchor); /* @a may be NULL */

#endif
