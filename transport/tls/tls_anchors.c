/* transport/tls/tls_anchors.c: see the header. */
#include "transport/tls/tls_anchors.h"

#include "base/alloc.h"
#include "transport/tls/tls_chain.h"
#include "transport/tls/tls_files.h"

#include <openssl/x509v3.h>
#include <string.h>

struct tls_anchors {
    STACK_OF(X509) * certificates;
    uint64_t sum; /* of `at` */
    int count;
    uint64_t at[];
};

static uint64_t anchor_of(X509 *authority)
{
    uint8_t digest[SHA256_DIGEST_LENGTH] = {0};
    uint64_t anchor;
    (void)X509_pubkey_digest(authority, EVP_sha256(), digest, NULL);
    memcpy(&anchor, digest, sizeof anchor);
    return anchor ^ X509_subject_name_hash(authority);
}

struct tls_anchors *tls_anchors_of(X509_STORE *authorities)
{
    STACK_OF(X509) *all = X509_STORE_get1_all_certs(authorities);
    int count = all == NULL ? 0 : sk_X509_num(all);
    struct tls_anchors *a = dun_calloc(1, sizeof *a + (size_t)count * sizeof a->at[0]);
    a->certificates = all;
    a->count = count;
    for (int i = 0; i < count; i++) {
        a->at[i] = anchor_of(sk_X509_value(all, i));
        a->sum += a->at[i];
    }
    return a;
}

void tls_anchors_destroy(struct tls_anchors *a)
{
    if (a != NULL) tls_certificates_free(a->certificates);
    dun_free(a);
}

uint64_t tls_anchors_find(const struct tls_anchors *a, const SSL *ssl)
{
    const STACK_OF(X509) *chain = SSL_session_reused(ssl) ? NULL : SSL_get0_verified_chain(ssl);
    uint64_t found = 0;
    if (sk_X509_num(chain) > 0) {
        found = anchor_of(sk_X509_value(chain, sk_X509_num(chain) - 1));
        return tls_anchors_have(a, found) ? found : a->sum;
    }
    X509 *cert = SSL_get0_peer_certificate(ssl);
    for (int i = 0; i < a->count; i++) {
        if (X509_check_issued(sk_X509_value(a->certificates, i), cert) != X509_V_OK) continue;
        /* Only a signature, which a ticket is meant to spare, could tell two such authorities apart. */
        if (found != 0 && found != a->at[i]) return a->sum;
        found = a->at[i];
    }
    return found != 0 ? found : a->sum;
}

bool tls_anchors_have(const struct tls_anchors *a, uint64_t anchor)
{
    for (int i = 0; a != NULL && i < a->count; i++)
        if (a->at[i] == anchor) return true;
    return a != NULL && a->sum == anchor;
}
