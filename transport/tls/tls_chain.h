/* transport/tls/tls_chain.h: judges the dates of a file of certificates, as those who rely on it do.
 * Why not just the first one, or all: a client needs one valid path from the server's certificate to
 * a root that it trusts, and ignores the rest of the file.
 * (1) Issuers are found by name and signature, in any order. The best path counts.
 * (2) We cannot know the roots of clients. The host's stand in for them, and a cross-signed
 *     certificate above the first issuer is taken for one if its name has the word "root".
 * (3) A certificate is expiring only in the last quarter of its lifetime. ACME clients and
 *     cert-manager renew it when a third is left, or earlier.
 * Threads: a chain never changes, so any thread may judge it. */
#ifndef DUN_TRANSPORT_TLS_TLS_CHAIN_H
#define DUN_TRANSPORT_TLS_TLS_CHAIN_H

#include <openssl/x509.h>
#include <stdbool.h>
#include <stdint.h>

enum { TLS_SUBJECT_MAX = 72, TLS_DATE_MAX = 24, TLS_JUDGEMENT_MAX = 304 };

/* The worst comes first. */
enum tls_validity { TLS_EXPIRED, TLS_NOT_YET_VALID, TLS_EXPIRING, TLS_VALID };

struct tls_moment {
    int64_t now_s;  /* since 1970 */
    int64_t soon_s; /* no certificate is expiring earlier than this before its end */
};

/* The certificate that decides about a file. */
struct tls_judgement {
    enum tls_validity validity;
    int64_t end_s;
    /* As "certificate 2 of FILE (/CN=NAME) expired on DATE", in ASCII without quotes. It is empty for
     * TLS_VALID. */
    char text[TLS_JUDGEMENT_MAX];
};

struct tls_chain;

/* A server's certificate with the @others that follow it in the file @path, which may be NULL. */
struct tls_chain *tls_chain_of_server(const char *path, X509 *leaf, STACK_OF(X509) * others);
/* Reads a file of authorities that we trust. We cannot know which of them are in use, so the best one decides. */
struct tls_chain *tls_chain_of_authorities(const char *path);
void tls_chain_destroy(struct tls_chain *chain); /* NULL is fine */

struct tls_judgement tls_chain_judge(const struct tls_chain *chain, struct tls_moment at);
/* Judges only the authority with this @index, from 0. It is valid if the file has a valid one of the
 * same name. Returns false behind the last. */
bool tls_chain_judge_authority(const struct tls_chain *chain, uint32_t index, struct tls_moment at,
                               struct tls_judgement *out);

bool tls_certificate_has_issued(X509 *issuer, X509 *cert);
int64_t tls_certificate_end_s(const X509 *cert);
/* As "/CN=NAME", in ASCII without quotes. */
void tls_certificate_subject(const X509 *cert, char out[TLS_SUBJECT_MAX]);
void tls_name_text(const X509_NAME *name, char out[TLS_SUBJECT_MAX]); /* likewise */
int64_t tls_time_s(const ASN1_TIME *when);                            /* since 1970 */
void tls_date_text(int64_t when_s, char out[TLS_DATE_MAX]);

#endif
