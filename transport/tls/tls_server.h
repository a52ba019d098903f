/* transport/tls/tls_server.h: what all TLS connections of a peer share: certificates and keys.
 * Why tickets: a client that returns shows one, and both sides save the signature, which is most
 * of a handshake. All peers have the same keys, so each takes the tickets of the others.
 * (1) TLS 1.2 and 1.3, no renegotiation, no early data, no compression.
 * (2) Files are read only in tls_server_load(). If one of them is wrong, all stays as it was.
 * Threads: all functions are for any thread, except create and destroy. */
#ifndef DUN_TRANSPORT_TLS_SERVER_H
#define DUN_TRANSPORT_TLS_SERVER_H

#include "base/err.h"
#include "base/ip.h"
#include "transport/tls/tls_chain.h"
#include "transport/tls/tls_crl.h"
#include "transport/tls/tls_keys.h"

#include <openssl/ssl.h>
#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

enum {
    TLS_PAIRS_MAX = 16,
    TLS_PROFILES_MAX = 2,
    TLS_KEY_NAME = 16,
    TLS_KEY_SECRET = 32,
    TLS_TICKET_KEY_BYTES = TLS_KEY_NAME + 2 * TLS_KEY_SECRET,
    TLS_TICKET_KEYS_MAX = 3,
    TLS_TICKET_ROTATE_S = 12 * 3600,
    TLS_EXPIRING_S = 7 * 86400, /* the soon_s of tls_stats.worst */
    TLS_WHY_MAX = 200
};

/* PEM files: a certificate with those that lead to its root, and its key. */
struct tls_pair {
    const char *cert, *key;
    const char *key_pem; /* the key itself, or NULL; with it, @key only names it in errors */
};

/* PEM files: the authorities whose certificates clients may show, and their revocation lists. Each may
 * be NULL. Only a strict listener with authorities can have lists. */
struct tls_authorities {
    const char *ca, *crl;
};

/* What differs between the kinds of listener. */
struct tls_profile {
    const char *name;    /* for the log */
    const char *alpn;    /* its protocols, each after its length */
    const char *ca_key;  /* the key of the configuration that names its authorities */
    const char *crl_key; /* and the one that names their revocation lists */
    /* A wrong certificate fails the handshake, and a right one stays so unless it is revoked. Otherwise
     * a wrong one counts as none, and a reload may withdraw the trust. */
    bool is_strict;
};

struct tls_server;

struct tls_listener {
    struct tls_server *server;
    const struct tls_profile *profile;
    uint32_t index; /* of the profile */
};

/* Borrows the @count @profiles. Their order must stay, because tickets are bound to it. */
struct tls_server *tls_server_create(const struct tls_profile *profiles, uint32_t count);
struct tls_listener *tls_server_listener(struct tls_server *t, uint32_t index);
void tls_server_destroy(struct tls_server *t); /* NULL is fine; no connection is left */

/* Clients get the first pair whose certificate has the name that they ask for, else the first of
 * all. @trusted has an entry for each profile.
 * @count 1..TLS_PAIRS_MAX. Errors: DUN_E_CONFIG, also if an expired chain would replace valid
 * ones, if older lists would undo a revocation, or with @waits if a chain is not valid yet; @why names
 * the file and what is wrong. */
dun_err tls_server_load(struct tls_server *t, const struct tls_pair *pairs, uint32_t count,
                        const struct tls_authorities *trusted, bool waits, char *why,
                        size_t why_size) DUN_MUST_USE;

/* Counts the loads that have succeeded. */
uint64_t tls_server_loads(struct tls_server *t);
/* As tls_crl_find(), with the lists of @l that were loaded last. */
const char *tls_server_find_revoked(const struct tls_listener *l, struct dun_slice fingerprints);
/* As tls_anchors_find(), for a certified client of a strict listener. */
uint64_t tls_server_anchor(const SSL *ssl);
/* As tls_anchors_have(), with the authorities of @l that were loaded last. */
bool tls_server_trusts(const struct tls_listener *l, uint64_t anchor);

/* Judges the chain of the pair with this @index, as it was loaded last. */
struct tls_judgement tls_server_judge(struct tls_server *t, uint32_t index, struct tls_moment at);

/* The newest key first. Tickets are made with the second, which all peers have by then, or with the
 * only one. */
void tls_server_set_keys(struct tls_server *t, const uint8_t keys[][TLS_TICKET_KEY_BYTES],
                         uint32_t count);

/* Tries the hand-over of keys (tls_trial.h), after tls_server_load() and before other threads use @t.
 * Returns NULL, or a static text that says why all connections stay with OpenSSL from now on. */
const char *tls_server_try_hand_over(struct tls_server *t);
/* For tests, which cannot wait for millions of records: see struct tls_policy. */
void tls_server_set_records_due(struct tls_server *t, uint32_t records);

/* Lets later connections be handed over. Call it before other threads use @t. false: the kernel
 * has no TLS. */
bool tls_server_use_kernel(struct tls_server *t);
bool tls_server_uses_kernel(const struct tls_server *t);
/* Gives the keys of @ssl, which holds no part of a record, to the kernel. On success the caller ends
 * @ssl. *@records: how many the key has sealed so far. Errors: as tls_kernel_hand_over(). */
dun_err tls_server_hand_over(SSL *ssl, uint64_t *records) DUN_MUST_USE;

/* A connection on @fd, which stays the caller's. It has not begun. */
SSL *tls_server_accept(struct tls_listener *l, int fd);
void tls_server_end(SSL *ssl);
/* Has the client shown a valid certificate of its listener's authorities? After the handshake. */
bool tls_server_certified(const SSL *ssl);
/* For a client that was certified: is it still, with the authorities that were loaded last? */
bool tls_server_still_certified(SSL *ssl);
/* For a certified client of a strict listener: appends its name (tls_name.h) to the empty @name. */
void tls_server_identify(const SSL *ssl, struct dun_buf *name);
/* For such a client: appends the fingerprints of its chain (tls_crl.h). */
void tls_server_fingerprints(const SSL *ssl, struct dun_buf *out);
/* For such a client: returns true, and counts a refusal, if it was revoked since its handshake began. */
bool tls_server_refuses_now(const SSL *ssl);
/* The handshake of @ssl is complete, or has failed, for the reason in OpenSSL's queue of errors.
 * For the figures. */
void tls_server_accepted(const SSL *ssl);
void tls_server_failed(const SSL *ssl, struct dun_ip from);

struct tls_stats {
    uint64_t handshakes, resumed, failed; /* resumed ones are handshakes too */
    uint64_t expires_s;                   /* when the first chain ends, in seconds since 1970 */
    uint64_t handed_over;                 /* to the kernel */
    struct tls_failure {
        char why[TLS_WHY_MAX]; /* "": there was none */
        struct dun_ip from;
        const char *listener; /* the name of its profile */
    } last_failure;
    struct tls_judgement worst; /* of the chains and the authorities */
    const char *worst_key;      /* the key of the configuration that names its file */
    struct tls_refusals {
        /* A strict listener has refused these certificates. `failed` includes them. */
        uint64_t count;
        char subject[TLS_SUBJECT_MAX]; /* of the last one */
        const char *why;               /* a static text */
        bool is_revoked;
    } refused;
    struct tls_ambiguous {
        /* So many clients were identified by a certificate with several common names. */
        uint64_t count;
        char subject[TLS_SUBJECT_MAX],
            name[TLS_SUBJECT_MAX]; /* of the last one; name has any bytes */
    } ambiguous;
    const char *outdated_key; /* names a file with an outdated revocation list; NULL: none */
    char outdated[TLS_CRL_PROBLEM_MAX]; /* as tls_crl_outdated() */
};
void tls_server_stats(struct tls_server *t, struct tls_stats *out);

#endif
