/* transport/tls/tls_server.c: see the header. */
#include "transport/tls/tls_server.h"

#include "base/alloc.h"
#include "base/assert.h"
#include "base/clock.h"
#include "transport/tls/tls_anchors.h"
#include "transport/tls/tls_context.h"
#include "transport/tls/tls_files.h"
#include "transport/tls/tls_kernel.h"
#include "transport/tls/tls_name.h"
#include "transport/tls/tls_trial.h"

#include <endian.h>
#include <openssl/core_names.h>
#include <openssl/err.h>
#include <openssl/rand.h>
#include <openssl/x509v3.h>
#include <pthread.h>
#include <stdatomic.h>
#include <stdio.h>
#include <string.h>

/* One generation of the files; connections keep theirs. */
struct pairs {
    atomic_uint refs;
    struct tls_server *server;
    uint32_t count;
    struct tls_chain *chains[TLS_PAIRS_MAX];
    struct contexts {
        /* A profile without authorities uses the contexts of the first one, and has NULL here. */
        SSL_CTX *at[TLS_PAIRS_MAX];
        struct tls_chain *ca;        /* may be NULL */
        struct tls_crl *crl;         /* may be NULL */
        struct tls_anchors *anchors; /* NULL unless the profile is strict, and has `ca` */
        uint8_t authorities[SHA256_DIGEST_LENGTH]; /* a digest of `ca`; zeros: none */
    } of[TLS_PROFILES_MAX];
};

struct tls_server {
    struct tls_listener listeners[TLS_PROFILES_MAX];
    uint32_t listener_count;
    pthread_rwlock_t lock; /* of pairs and keys */
    struct pairs *pairs;
    uint8_t keys[TLS_TICKET_KEYS_MAX][TLS_TICKET_KEY_BYTES];
    uint32_t key_count;
    bool uses_kernel;
    struct tls_policy policy;
    atomic_ullong loads, handshakes, resumed, failed, handed_over;
    pthread_mutex_t why_lock; /* of the members below */
    struct tls_failure last_failure;
    struct tls_refusals refused;
    struct tls_ambiguous ambiguous;
};

static struct tls_server *server_of(const SSL *ssl)
{
    const struct pairs *p = SSL_get_app_data(ssl);
    return p->server;
}

static int listener_slot; /* of a connection's ex_data */
static pthread_once_t listener_slot_once = PTHREAD_ONCE_INIT;

static void create_listener_slot(void)
{
    listener_slot = SSL_get_ex_new_index(0, NULL, NULL, NULL, NULL);
    DUN_ASSERT(listener_slot > 0);
}

/* The connections of tls_trial_run() have none, and count as the first one's. */
static const struct tls_listener *listener_of(const SSL *ssl)
{
    const struct tls_listener *l = SSL_get_ex_data(ssl, listener_slot);
    return l != NULL ? l : server_of(ssl)->listeners;
}

static SSL_CTX *context_at(const struct pairs *p, uint32_t pair, const struct tls_listener *l)
{
    return p->of[p->of[l->index].ca != NULL ? l->index : 0].at[pair];
}

/* ---- revocation ---- */

uint64_t tls_server_loads(struct tls_server *t)
{
    return atomic_load(&t->loads);
}

const char *tls_server_find_revoked(const struct tls_listener *l, struct dun_slice fingerprints)
{
    pthread_rwlock_rdlock(&l->server->lock);
    const char *why = tls_crl_find(l->server->pairs->of[l->index].crl, fingerprints);
    pthread_rwlock_unlock(&l->server->lock);
    return why;
}

static void note_refusal(struct tls_server *t, const X509 *cert, const char *why, bool is_revoked)
{
    pthread_mutex_lock(&t->why_lock);
    t->refused.count++;
    t->refused.why = why;
    t->refused.is_revoked = is_revoked;
    tls_certificate_subject(cert, t->refused.subject);
    pthread_mutex_unlock(&t->why_lock);
}

/* Frees @fingerprints, which are those of the chain of @cert. */
static bool refuse_revoked(const SSL *ssl, const X509 *cert, struct dun_buf *fingerprints)
{
    const char *why = tls_server_find_revoked(listener_of(ssl), dun_buf_view(fingerprints));
    if (why != NULL) note_refusal(server_of(ssl), cert, why, true);
    dun_buf_deinit(fingerprints);
    return why != NULL;
}

/* See on_ticket_made(). */
static struct dun_slice noted_fingerprints(SSL_SESSION *session)
{
    void *note;
    size_t len;
    if (SSL_SESSION_get0_ticket_appdata(session, &note, &len) != 1 || len < sizeof(uint64_t))
        return dun_slice("", 0);
    return dun_slice((const uint8_t *)note + sizeof(uint64_t), len - sizeof(uint64_t));
}

void tls_server_fingerprints(const SSL *ssl, struct dun_buf *out)
{
    if (SSL_session_reused(ssl))
        dun_buf_slice(out, noted_fingerprints(SSL_get_session(ssl)));
    else
        tls_crl_fingerprints(SSL_get0_verified_chain(ssl), out);
}

static bool may_get_lists(const SSL *ssl)
{
    const struct pairs *p = SSL_get_app_data(ssl);
    const struct tls_listener *l = listener_of(ssl);
    return l->profile->is_strict && p->of[l->index].ca != NULL;
}

uint64_t tls_server_anchor(const SSL *ssl)
{
    const struct pairs *p = SSL_get_app_data(ssl);
    return tls_anchors_find(p->of[listener_of(ssl)->index].anchors, ssl);
}

bool tls_server_trusts(const struct tls_listener *l, uint64_t anchor)
{
    pthread_rwlock_rdlock(&l->server->lock);
    bool trusts = tls_anchors_have(l->server->pairs->of[l->index].anchors, anchor);
    pthread_rwlock_unlock(&l->server->lock);
    return trusts;
}

bool tls_server_refuses_now(const SSL *ssl)
{
    struct dun_buf fingerprints = {0};
    if (!tls_server_trusts(listener_of(ssl), tls_server_anchor(ssl))) return true;
    tls_server_fingerprints(ssl, &fingerprints);
    return refuse_revoked(ssl, SSL_get0_peer_certificate(ssl), &fingerprints);
}

/* ---- tickets ---- */

static const uint8_t *find_key(const struct tls_server *t, const uint8_t *name)
{
    for (uint32_t i = 0; i < t->key_count; i++)
        if (memcmp(t->keys[i], name, TLS_KEY_NAME) == 0) return t->keys[i];
    return NULL;
}

static bool use_key(const uint8_t *key, const uint8_t *iv, EVP_CIPHER_CTX *cipher, EVP_MAC_CTX *mac,
                    int enc)
{
    char digest[] = "SHA256";
    OSSL_PARAM params[] = {
        OSSL_PARAM_construct_octet_string(OSSL_MAC_PARAM_KEY,
                                          (void *)(uintptr_t)(key + TLS_KEY_NAME + TLS_KEY_SECRET),
                                          TLS_KEY_SECRET),
        OSSL_PARAM_construct_utf8_string(OSSL_MAC_PARAM_DIGEST, digest, 0),
        OSSL_PARAM_construct_end()};
    return EVP_CipherInit_ex(cipher, EVP_aes_256_cbc(), NULL, key + TLS_KEY_NAME, iv, enc) == 1 &&
           EVP_MAC_CTX_set_params(mac, params) == 1;
}

/* OpenSSL asks for the key of a ticket: to make one, or by its name. 0: no ticket, or it is not
 * taken; 2: taken, and the client is to get a new one. Browsers use a ticket only once. */
static int on_ticket(SSL *ssl, unsigned char *name, unsigned char *iv, EVP_CIPHER_CTX *cipher,
                     EVP_MAC_CTX *mac, int enc)
{
    struct tls_server *t = server_of(ssl);
    int answer = 0;
    pthread_rwlock_rdlock(&t->lock);
    const uint8_t *made_with = t->keys[t->key_count > 1 ? 1 : 0];
    const uint8_t *key = enc ? made_with : find_key(t, name);
    if (t->key_count > 0 && key != NULL) {
        if (enc) memcpy(name, key, TLS_KEY_NAME);
        bool ok = (!enc || RAND_bytes(iv, EVP_CIPHER_get_iv_length(EVP_aes_256_cbc())) == 1) &&
                  use_key(key, iv, cipher, mac, enc);
        answer = !ok ? -1 : enc ? 1 : 2;
    }
    pthread_rwlock_unlock(&t->lock);
    return answer;
}

static int on_hello(SSL *ssl, int *alert, void *arg)
{
    const unsigned char *modes;
    size_t len;
    (void)alert;
    (void)arg;
    /* A client of TLS 1.3 that names no mode of resumption cannot use a ticket (RFC 8446, 4.2.9), but
     * OpenSSL would make and send one. */
    if (SSL_client_hello_get0_ext(ssl, TLSEXT_TYPE_psk_kex_modes, &modes, &len) != 1)
        SSL_set_num_tickets(ssl, 0);
    return SSL_CLIENT_HELLO_SUCCESS;
}

/* A ticket keeps a client's certificate, but not its issuers. So it notes when the first of them
 * ends, and then their fingerprints, because a reload may bring the first revocation list.
 * A resumed session has no chain, and passes its note on. */
static int on_ticket_made(SSL *ssl, void *arg)
{
    const STACK_OF(X509) *chain = SSL_get0_verified_chain(ssl);
    int64_t end_s = INT64_MAX;
    (void)arg;
    if (sk_X509_num(chain) <= 0 || SSL_get_verify_result(ssl) != X509_V_OK) return 1;
    for (int i = 0; i < sk_X509_num(chain); i++) {
        int64_t one_s = tls_certificate_end_s(sk_X509_value(chain, i));
        if (one_s < end_s) end_s = one_s;
    }
    struct dun_buf note = {0};
    dun_buf_add(&note, &(uint64_t){htobe64((uint64_t)end_s)}, sizeof(uint64_t));
    if (may_get_lists(ssl)) tls_crl_fingerprints(chain, &note);
    int ok = SSL_SESSION_set1_ticket_appdata(SSL_get_session(ssl), note.data, note.len);
    dun_buf_deinit(&note);
    return ok;
}

/* After that end or a revocation, the client has to show its certificates again. */
static SSL_TICKET_RETURN on_ticket_read(SSL *ssl, SSL_SESSION *session, const unsigned char *name,
                                        size_t name_len, SSL_TICKET_STATUS status, void *arg)
{
    uint64_t note = UINT64_MAX;
    void *data;
    size_t len;
    (void)name;
    (void)name_len;
    (void)arg;
    if (status != SSL_TICKET_SUCCESS && status != SSL_TICKET_SUCCESS_RENEW)
        return SSL_TICKET_RETURN_IGNORE_RENEW;
    if (SSL_SESSION_get0_ticket_appdata(session, &data, &len) == 1 && len >= sizeof note)
        memcpy(&note, data, sizeof note);
    struct dun_slice noted = noted_fingerprints(session);
    /* Release 0.5.0 notes the fingerprints only if it has lists. */
    bool hides_chain =
        may_get_lists(ssl) && noted.len == 0 && SSL_SESSION_get0_peer(session) != NULL;
    if (hides_chain || tls_server_find_revoked(listener_of(ssl), noted) != NULL)
        return SSL_TICKET_RETURN_IGNORE_RENEW;
    return be64toh(note) > dun_clock_wall_s() ? SSL_TICKET_RETURN_USE_RENEW
                                              : SSL_TICKET_RETURN_IGNORE_RENEW;
}

void tls_server_set_keys(struct tls_server *t, const uint8_t keys[][TLS_TICKET_KEY_BYTES],
                         uint32_t count)
{
    DUN_ASSERT(count <= TLS_TICKET_KEYS_MAX);
    pthread_rwlock_wrlock(&t->lock);
    OPENSSL_cleanse(t->keys, sizeof t->keys);
    memcpy(t->keys, keys, count * sizeof t->keys[0]);
    t->key_count = count;
    pthread_rwlock_unlock(&t->lock);
}

/* ---- files ---- */

static void pairs_unref(struct pairs *p)
{
    if (p == NULL || atomic_fetch_sub(&p->refs, 1) != 1) return;
    for (uint32_t i = 0; i < p->count; i++)
        tls_chain_destroy(p->chains[i]);
    for (struct contexts *c = p->of; c < p->of + TLS_PROFILES_MAX; c++) {
        for (uint32_t i = 0; i < p->count; i++)
            SSL_CTX_free(c->at[i]);
        tls_chain_destroy(c->ca);
        tls_crl_destroy(c->crl);
        tls_anchors_destroy(c->anchors);
    }
    dun_free(p);
}

/* The client names the host that it wants. */
static int on_name(SSL *ssl, int *alert, void *arg)
{
    const struct pairs *p = arg;
    const char *name = SSL_get_servername(ssl, TLSEXT_NAMETYPE_host_name);
    (void)alert;
    for (uint32_t i = 0; name != NULL && p->count > 1 && i < p->count; i++) {
        X509 *cert = SSL_CTX_get0_certificate(p->of->at[i]);
        if (X509_check_host(cert, name, 0, 0, NULL) != 1) continue;
        SSL_set_SSL_CTX(ssl, context_at(p, i, listener_of(ssl)));
        break;
    }
    return SSL_TLSEXT_ERR_OK;
}

/* Browsers offer HTTP/2 first. A client that offers nothing else is refused (RFC 7301, 3.2). */
static int on_protocols(SSL *ssl, const unsigned char **out, unsigned char *out_len,
                        const unsigned char *in, unsigned int in_len, void *arg)
{
    const char *ours = listener_of(ssl)->profile->alpn;
    unsigned char *chosen;
    (void)arg;
    int e = SSL_select_next_proto(&chosen, out_len, (const unsigned char *)ours,
                                  (unsigned)strlen(ours), in, in_len);
    *out = chosen;
    return e == OPENSSL_NPN_NEGOTIATED ? SSL_TLSEXT_ERR_OK : SSL_TLSEXT_ERR_ALERT_FATAL;
}

static dun_err refuse_file(char *why, size_t why_size, const char *file, const char *what)
{
    const char *reason = ERR_reason_error_string(ERR_peek_last_error());
    snprintf(why, why_size, "%s %s%s%s", file, what, reason == NULL ? "" : ": ",
             reason == NULL ? "" : reason);
    ERR_clear_error();
    return DUN_E_CONFIG;
}

/* Explains a key that does not fit, if the file begins with the issuer of a later certificate. */
static void explain_order(const char *path, STACK_OF(X509) * all, char *why, size_t why_size)
{
    char subject[TLS_SUBJECT_MAX] = "";
    for (int i = 1; i < sk_X509_num(all); i++) {
        X509 *first = sk_X509_value(all, 0), *later = sk_X509_value(all, i);
        if (X509_subject_name_cmp(first, later) != 0 && tls_certificate_has_issued(first, later))
            tls_certificate_subject(first, subject);
    }
    ERR_clear_error();
    if (subject[0] == '\0') return;
    snprintf(why, why_size,
             "%s begins with an authority (%s); put the server's own certificate first, and its "
             "issuers after it",
             path, subject);
}

static dun_err use_private_key(SSL_CTX *ctx, const struct tls_pair *pair, STACK_OF(X509) * chain,
                               char *why, size_t why_size)
{
    char problem[TLS_FILE_PROBLEM_MAX];
    EVP_PKEY *key = tls_key_read(pair->key, pair->key_pem, problem);
    if (key == NULL) return refuse_file(why, why_size, pair->key, problem);
    bool is_taken = SSL_CTX_use_PrivateKey(ctx, key) == 1;
    EVP_PKEY_free(key);
    /* A key of another type, as EC beside RSA, is taken without the certificate. */
    if (is_taken && SSL_CTX_check_private_key(ctx) == 1) return DUN_OK;
    snprintf(why, why_size, "%s %s of the certificate", pair->key,
             is_taken ? "is not the key" : "has a key that is not that");
    explain_order(pair->cert, chain, why, why_size);
    return DUN_E_CONFIG;
}

static dun_err use_files(SSL_CTX *ctx, const struct tls_pair *pair, char *why, size_t why_size)
{
    char problem[TLS_FILE_PROBLEM_MAX];
    STACK_OF(X509) *chain = tls_certificates_read(pair->cert, problem);
    if (chain == NULL) return refuse_file(why, why_size, pair->cert, problem);
    bool is_usable = SSL_CTX_use_certificate(ctx, sk_X509_value(chain, 0)) == 1;
    for (int i = 1; is_usable && i < sk_X509_num(chain); i++)
        is_usable = SSL_CTX_add1_chain_cert(ctx, sk_X509_value(chain, i)) == 1;
    dun_err e =
        is_usable ? use_private_key(ctx, pair, chain, why, why_size)
                  : refuse_file(why, why_size, pair->cert, "has a certificate that cannot be used");
    tls_certificates_free(chain);
    return e;
}

static int go_on_anyway(int valid, X509_STORE_CTX *store)
{
    (void)valid;
    (void)store;
    return 1;
}

/* A client with a wrong certificate must not go on as an anonymous one. */
static int verify_strictly(int valid, X509_STORE_CTX *store)
{
    const SSL *ssl = X509_STORE_CTX_get_ex_data(store, SSL_get_ex_data_X509_STORE_CTX_idx());
    const X509 *cert = X509_STORE_CTX_get0_cert(store);
    struct dun_buf fingerprints = {0};
    if (!valid) {
        note_refusal(server_of(ssl), cert,
                     X509_verify_cert_error_string(X509_STORE_CTX_get_error(store)), false);
        return 0;
    }
    if (X509_STORE_CTX_get_error_depth(store) > 0) return 1; /* the client's own comes last */
    tls_crl_fingerprints(X509_STORE_CTX_get0_chain(store), &fingerprints);
    if (!refuse_revoked(ssl, cert, &fingerprints)) return 1;
    X509_STORE_CTX_set_error(store, X509_V_ERR_CERT_REVOKED); /* this chooses the alert */
    return 0;
}

/* Names the authorities to clients, and binds tickets to them and to the kind of listener, because a
 * ticket remembers that its client was certified. OpenSSL answers any other with a full handshake. */
static bool announce_authorities(SSL_CTX *ctx, struct pairs *p, uint32_t profile)
{
    STACK_OF(X509) *all = X509_STORE_get1_all_certs(SSL_CTX_get_cert_store(ctx));
    uint8_t sum[SHA256_DIGEST_LENGTH] = {0}, one[SHA256_DIGEST_LENGTH] = {0};
    bool ok = all != NULL;
    for (int i = 0; ok && i < sk_X509_num(all); i++) {
        ok = X509_digest(sk_X509_value(all, i), EVP_sha256(), one, NULL) == 1 &&
             SSL_CTX_add_client_CA(ctx, sk_X509_value(all, i)) == 1;
        for (size_t k = 0; k < sizeof sum; k++)
            sum[k] ^= one[k];
    }
    sk_X509_pop_free(all, X509_free);
    memcpy(p->of[profile].authorities, sum, sizeof sum);
    /* The lengths differ, so the listeners share no ticket even if they have the same authorities. */
    return ok && SSL_CTX_set_session_id_context(ctx, sum, (unsigned)sizeof sum - profile) == 1;
}

static dun_err use_client_ca(SSL_CTX *ctx, struct pairs *p, const char *file,
                             const struct tls_listener *l, char *why, size_t why_size)
{
    char problem[TLS_FILE_PROBLEM_MAX] = "cannot be used", what[TLS_WHY_MAX];
    SSL_CTX_set_verify(ctx, SSL_VERIFY_PEER,
                       l->profile->is_strict ? verify_strictly : go_on_anyway);
    if (tls_authorities_read(file, SSL_CTX_get_cert_store(ctx), problem) &&
        announce_authorities(ctx, p, l->index))
        return DUN_OK;
    snprintf(what, sizeof what, "of %s %s", l->profile->ca_key, problem);
    return refuse_file(why, why_size, file, what);
}

/* AES-128 comes with SHA-256, which makes the handshake cheaper than SHA-384 does. If the host's
 * openssl.cnf has its own list of suites, that list stays. */
static void prefer_aes_128(SSL_CTX *ctx)
{
    static const uint32_t usual[] = {TLS1_3_CK_AES_256_GCM_SHA384,
                                     TLS1_3_CK_CHACHA20_POLY1305_SHA256,
                                     TLS1_3_CK_AES_128_GCM_SHA256};
    const STACK_OF(SSL_CIPHER) *all = SSL_CTX_get_ciphers(ctx);
    size_t count = 0;
    for (int i = 0; i < sk_SSL_CIPHER_num(all); i++) {
        const SSL_CIPHER *suite = sk_SSL_CIPHER_value(all, i);
        if (SSL_CIPHER_get_kx_nid(suite) != NID_kx_any) continue; /* not of TLS 1.3 */
        if (count == DUN_COUNT(usual) || SSL_CIPHER_get_id(suite) != usual[count++]) return;
    }
    if (count != DUN_COUNT(usual)) return;
    SSL_CTX_set_ciphersuites(
        ctx, "TLS_AES_128_GCM_SHA256:TLS_AES_256_GCM_SHA384:TLS_CHACHA20_POLY1305_SHA256");
}

static SSL_CTX *context(struct pairs *p)
{
    SSL_CTX *ctx = tls_context_create(TLS_server_method());
    SSL_CTX_set_options(ctx, SSL_OP_NO_RENEGOTIATION | SSL_OP_NO_COMPRESSION |
                                 SSL_OP_CIPHER_SERVER_PREFERENCE | SSL_OP_PRIORITIZE_CHACHA |
                                 SSL_OP_IGNORE_UNEXPECTED_EOF);
    /* The host's openssl.cnf may set it. The kernel would then encrypt our records again. */
    SSL_CTX_clear_options(ctx, SSL_OP_ENABLE_KTLS);
    SSL_CTX_set_mode(ctx, SSL_MODE_ENABLE_PARTIAL_WRITE | SSL_MODE_ACCEPT_MOVING_WRITE_BUFFER);
    SSL_CTX_set_read_ahead(ctx, 1); /* one system call a record, not two */
    SSL_CTX_set_session_cache_mode(ctx, SSL_SESS_CACHE_OFF);
    SSL_CTX_set_num_tickets(ctx, 1);
    SSL_CTX_set_client_hello_cb(ctx, on_hello, NULL);
    /* Not the default of two hours: clients stay for longer before they need their ticket. */
    SSL_CTX_set_timeout(ctx, 2 * TLS_TICKET_ROTATE_S);
    SSL_CTX_set_tlsext_ticket_key_evp_cb(ctx, on_ticket);
    SSL_CTX_set_session_ticket_cb(ctx, on_ticket_made, on_ticket_read, NULL);
    SSL_CTX_set_tlsext_servername_callback(ctx, on_name);
    SSL_CTX_set_tlsext_servername_arg(ctx, p);
    SSL_CTX_set_alpn_select_cb(ctx, on_protocols, NULL);
    prefer_aes_128(ctx);
    tls_keys_prepare(ctx);
    return ctx;
}

static struct tls_judgement worst_chain(const struct pairs *p, struct tls_moment at)
{
    struct tls_judgement worst = tls_chain_judge(p->chains[0], at);
    for (uint32_t i = 1; i < p->count; i++) {
        struct tls_judgement j = tls_chain_judge(p->chains[i], at);
        if (j.validity != worst.validity ? j.validity < worst.validity : j.end_s < worst.end_s)
            worst = j;
    }
    return worst;
}

/* An expired chain must not replace chains of which none has expired. */
static dun_err check_dates(struct tls_server *t, const struct tls_chain *chain, bool waits,
                           char *why, size_t why_size)
{
    const struct tls_moment at = {(int64_t)dun_clock_wall_s(), 0};
    pthread_rwlock_rdlock(&t->lock);
    bool valid = t->pairs != NULL && worst_chain(t->pairs, at).validity != TLS_EXPIRED;
    pthread_rwlock_unlock(&t->lock);
    struct tls_judgement j = tls_chain_judge(chain, at);
    if (waits && j.validity == TLS_NOT_YET_VALID) {
        snprintf(why, why_size, "%s, so it is not valid yet by this host's clock", j.text);
        return DUN_E_CONFIG;
    }
    if (!valid || j.validity != TLS_EXPIRED) return DUN_OK;
    snprintf(why, why_size, "%s", j.text);
    return DUN_E_CONFIG;
}

/* The context has what clients get, even if the file has changed again. */
static struct tls_chain *chain_of(SSL_CTX *ctx, const char *path)
{
    STACK_OF(X509) *others = NULL;
    SSL_CTX_get0_chain_certs(ctx, &others);
    return tls_chain_of_server(path, SSL_CTX_get0_certificate(ctx), others);
}

/* Copies the certificate and the key from the first profile, because their files may have changed since. */
static dun_err add_context(struct pairs *p, uint32_t pair, const struct tls_listener *l,
                           const char *ca, char *why, size_t why_size)
{
    SSL_CTX *from = p->of->at[pair], *ctx = context(p);
    STACK_OF(X509) *issuers = NULL;
    p->of[l->index].at[pair] = ctx;
    SSL_CTX_set_mode(ctx, SSL_MODE_NO_AUTO_CHAIN);
    SSL_CTX_get0_chain_certs(from, &issuers);
    int ok = SSL_CTX_use_cert_and_key(ctx, SSL_CTX_get0_certificate(from),
                                      SSL_CTX_get0_privatekey(from), issuers, 1);
    if (ok == 1) return use_client_ca(ctx, p, ca, l, why, why_size);
    return refuse_file(why, why_size, "client.tls.cert", "cannot be used for all listeners");
}

static dun_err use_crl(struct pairs *p, const struct tls_listener *l, struct tls_authorities files,
                       char *why, size_t why_size)
{
    char problem[TLS_CRL_PROBLEM_MAX];
    DUN_ASSERT(l->profile->is_strict);
    struct tls_server *t = l->server;
    struct tls_crl *crl = p->of[l->index].crl = tls_crl_read(files.crl, files.ca, problem);
    pthread_rwlock_rdlock(&t->lock);
    const struct tls_crl *old = t->pairs == NULL ? NULL : t->pairs->of[l->index].crl;
    bool ok = crl != NULL && tls_crl_may_replace(crl, old, problem);
    pthread_rwlock_unlock(&t->lock);
    if (ok) return DUN_OK;
    snprintf(why, why_size, "%s of %s %s", files.crl, l->profile->crl_key, problem);
    return DUN_E_CONFIG;
}

dun_err tls_server_load(struct tls_server *t, const struct tls_pair *pairs, uint32_t count,
                        const struct tls_authorities *trusted, bool waits, char *why,
                        size_t why_size)
{
    DUN_ASSERT(count >= 1 && count <= TLS_PAIRS_MAX);
    struct pairs *p = dun_calloc(1, sizeof *p);
    atomic_init(&p->refs, 1);
    p->server = t;
    for (uint32_t i = 0; i < count; i++) {
        SSL_CTX *ctx = p->of->at[p->count++] = context(p);
        /* Without authorities, each handshake would search an empty store for issuers. */
        if (trusted[0].ca == NULL) SSL_CTX_set_mode(ctx, SSL_MODE_NO_AUTO_CHAIN);
        dun_err e = use_files(ctx, &pairs[i], why, why_size);
        if (e == DUN_OK && trusted[0].ca != NULL)
            e = use_client_ca(ctx, p, trusted[0].ca, t->listeners, why, why_size);
        for (uint32_t k = 1; k < t->listener_count && e == DUN_OK; k++)
            if (trusted[k].ca != NULL)
                e = add_context(p, i, &t->listeners[k], trusted[k].ca, why, why_size);
        if (e == DUN_OK) {
            p->chains[i] = chain_of(ctx, pairs[i].cert);
            e = check_dates(t, p->chains[i], waits, why, why_size);
        }
        if (e != DUN_OK) {
            pairs_unref(p);
            return e;
        }
    }
    for (uint32_t k = 0; k < t->listener_count; k++) {
        if (trusted[k].ca == NULL) continue;
        p->of[k].ca = tls_chain_of_authorities(trusted[k].ca);
        if (t->listeners[k].profile->is_strict)
            p->of[k].anchors = tls_anchors_of(SSL_CTX_get_cert_store(p->of[k].at[0]));
        if (trusted[k].crl == NULL ||
            use_crl(p, &t->listeners[k], trusted[k], why, why_size) == DUN_OK)
            continue;
        pairs_unref(p);
        return DUN_E_CONFIG;
    }
    pthread_rwlock_wrlock(&t->lock);
    struct pairs *old = t->pairs;
    t->pairs = p;
    atomic_fetch_add(&t->loads, 1);
    pthread_rwlock_unlock(&t->lock);
    pairs_unref(old);
    return DUN_OK;
}

struct tls_judgement tls_server_judge(struct tls_server *t, uint32_t index, struct tls_moment at)
{
    pthread_rwlock_rdlock(&t->lock);
    DUN_ASSERT(index < t->pairs->count);
    struct tls_judgement j = tls_chain_judge(t->pairs->chains[index], at);
    pthread_rwlock_unlock(&t->lock);
    return j;
}

/* ---- connections ---- */

SSL *tls_server_accept(struct tls_listener *l, int fd)
{
    struct tls_server *t = l->server;
    pthread_rwlock_rdlock(&t->lock);
    struct pairs *p = t->pairs;
    atomic_fetch_add(&p->refs, 1);
    pthread_rwlock_unlock(&t->lock);
    SSL *ssl = SSL_new(context_at(p, 0, l));
    DUN_ASSERT(ssl != NULL);
    bool ok = SSL_set_fd(ssl, fd) == 1 && SSL_set_ex_data(ssl, listener_slot, l) == 1;
    DUN_ASSERT(ok);
    /* The authorities of a shared context mean nothing here. */
    if (p->of[l->index].ca == NULL) SSL_set_verify(ssl, SSL_VERIFY_NONE, NULL);
    SSL_set_app_data(ssl, p);
    SSL_set_accept_state(ssl);
    tls_keys_follow(ssl, t->policy);
    return ssl;
}

const char *tls_server_try_hand_over(struct tls_server *t)
{
    /* A ticket takes a record number, so the trial needs one before the cluster has given its keys. */
    uint32_t key_count = t->key_count;
    if (key_count == 0 && RAND_bytes(t->keys[0], sizeof t->keys[0]) == 1) t->key_count = 1;
    const char *why = tls_trial_run(t->pairs->of->at[0], t->pairs);
    t->key_count = key_count;
    t->policy.stays = why != NULL;
    return why;
}

void tls_server_set_records_due(struct tls_server *t, uint32_t records)
{
    t->policy.records_due = records;
}

bool tls_server_use_kernel(struct tls_server *t)
{
    t->uses_kernel = tls_kernel_available();
    return t->uses_kernel;
}

bool tls_server_uses_kernel(const struct tls_server *t)
{
    return t->uses_kernel;
}

dun_err tls_server_hand_over(SSL *ssl, uint64_t *records)
{
    struct tls_keys keys = {0};
    dun_err e =
        tls_keys_take(ssl, &keys) ? tls_kernel_hand_over(SSL_get_fd(ssl), &keys) : DUN_E_DENIED;
    *records = keys.out.records;
    OPENSSL_cleanse(&keys, sizeof keys);
    if (e == DUN_OK)
        atomic_fetch_add_explicit(&server_of(ssl)->handed_over, 1, memory_order_relaxed);
    return e;
}

void tls_server_end(SSL *ssl)
{
    struct pairs *p = SSL_get_app_data(ssl);
    tls_keys_forget(ssl);
    SSL_free(ssl);
    pairs_unref(p);
}

bool tls_server_certified(const SSL *ssl)
{
    const X509 *cert = SSL_get0_peer_certificate(ssl);
    const struct pairs *p = SSL_get_app_data(ssl);
    const struct tls_listener *l = listener_of(ssl);
    /* A listener without authorities also resumes the tickets of the one whose contexts it shares. */
    if (cert == NULL || SSL_get_verify_result(ssl) != X509_V_OK || p->of[l->index].ca == NULL)
        return false;
    /* It may have expired since the ticket was made. */
    return l->profile->is_strict || X509_cmp_current_time(X509_get0_notAfter(cert)) > 0;
}

void tls_server_identify(const SSL *ssl, struct dun_buf *name)
{
    struct tls_server *t = server_of(ssl);
    const X509 *cert = SSL_get0_peer_certificate(ssl);
    if (!tls_certificate_name(cert, name) || name->len == 0) return;
    pthread_mutex_lock(&t->why_lock);
    t->ambiguous.count++;
    tls_certificate_subject(cert, t->ambiguous.subject);
    snprintf(t->ambiguous.name, TLS_SUBJECT_MAX, "%.*s", (int)name->len, (const char *)name->data);
    pthread_mutex_unlock(&t->why_lock);
}

static bool is_signed_for(const SSL *ssl, const struct contexts *c)
{
    X509_STORE_CTX *check = X509_STORE_CTX_new();
    bool ok =
        check != NULL && c->ca != NULL &&
        X509_STORE_CTX_init(check, SSL_CTX_get_cert_store(c->at[0]), SSL_get0_peer_certificate(ssl),
                            SSL_get_peer_cert_chain(ssl)) == 1 &&
        X509_STORE_CTX_set_default(check, "ssl_client") == 1 && X509_verify_cert(check) == 1;
    X509_STORE_CTX_free(check);
    ERR_clear_error();
    return ok;
}

bool tls_server_still_certified(SSL *ssl)
{
    struct pairs *old = SSL_get_app_data(ssl);
    struct tls_server *t = old->server;
    pthread_rwlock_rdlock(&t->lock);
    struct pairs *now = t->pairs;
    if (now != old) atomic_fetch_add(&now->refs, 1);
    pthread_rwlock_unlock(&t->lock);
    if (now == old) return true;
    /* A resumed session has no chain to verify, so do that only if the authorities differ. */
    uint32_t k = listener_of(ssl)->index;
    bool ok = memcmp(now->of[k].authorities, old->of[k].authorities, SHA256_DIGEST_LENGTH) == 0 ||
              is_signed_for(ssl, &now->of[k]);
    SSL_set_app_data(ssl, now); /* only the handshake needed the old files */
    pairs_unref(old);
    return ok;
}

void tls_server_accepted(const SSL *ssl)
{
    struct tls_server *t = server_of(ssl);
    atomic_fetch_add_explicit(&t->handshakes, 1, memory_order_relaxed);
    if (SSL_session_reused(ssl)) atomic_fetch_add_explicit(&t->resumed, 1, memory_order_relaxed);
}

void tls_server_failed(const SSL *ssl, struct dun_ip from)
{
    struct tls_server *t = server_of(ssl);
    const char *reason = ERR_reason_error_string(ERR_peek_error());
    atomic_fetch_add_explicit(&t->failed, 1, memory_order_relaxed);
    pthread_mutex_lock(&t->why_lock);
    t->last_failure =
        (struct tls_failure){.from = from, .listener = listener_of(ssl)->profile->name};
    snprintf(t->last_failure.why, TLS_WHY_MAX, "%s",
             reason == NULL ? "the client went away" : reason);
    pthread_mutex_unlock(&t->why_lock);
}

static void judge_authorities(const struct tls_chain *ca, const char *key, struct tls_moment at,
                              struct tls_stats *out)
{
    if (ca == NULL) return;
    struct tls_judgement j = tls_chain_judge(ca, at);
    if (j.validity >= out->worst.validity) return;
    out->worst = j;
    out->worst_key = key;
}

static void judge_files(const struct pairs *p, struct tls_stats *out)
{
    const struct tls_moment at = {(int64_t)dun_clock_wall_s(), TLS_EXPIRING_S};
    int64_t end_s = worst_chain(p, (struct tls_moment){at.now_s, 0}).end_s;
    out->expires_s = end_s > 0 ? (uint64_t)end_s : 1; /* 0 would mean that there is no TLS */
    out->worst = worst_chain(p, at);
    out->worst_key = "client.tls.cert";
    for (uint32_t k = 0; k < p->server->listener_count; k++) {
        const struct tls_profile *profile = p->server->listeners[k].profile;
        const char *outdated = tls_crl_outdated(p->of[k].crl, at.now_s);
        judge_authorities(p->of[k].ca, profile->ca_key, at, out);
        if (outdated == NULL) continue;
        out->outdated_key = profile->crl_key;
        snprintf(out->outdated, sizeof out->outdated, "%s", outdated);
    }
}

void tls_server_stats(struct tls_server *t, struct tls_stats *out)
{
    *out = (struct tls_stats){.handshakes = atomic_load(&t->handshakes),
                              .resumed = atomic_load(&t->resumed),
                              .failed = atomic_load(&t->failed),
                              .handed_over = atomic_load(&t->handed_over)};
    pthread_rwlock_rdlock(&t->lock);
    judge_files(t->pairs, out);
    pthread_rwlock_unlock(&t->lock);
    pthread_mutex_lock(&t->why_lock);
    out->last_failure = t->last_failure;
    out->refused = t->refused;
    out->ambiguous = t->ambiguous;
    pthread_mutex_unlock(&t->why_lock);
}

struct tls_listener *tls_server_listener(struct tls_server *t, uint32_t index)
{
    return &t->listeners[index];
}

struct tls_server *tls_server_create(const struct tls_profile *profiles, uint32_t count)
{
    DUN_ASSERT(count <= TLS_PROFILES_MAX);
    pthread_once(&listener_slot_once, create_listener_slot);
    struct tls_server *t = dun_calloc(1, sizeof *t);
    for (uint32_t k = 0; k < count; k++)
        t->listeners[t->listener_count++] = (struct tls_listener){t, &profiles[k], k};
    pthread_rwlock_init(&t->lock, NULL);
    pthread_mutex_init(&t->why_lock, NULL);
    return t;
}

void tls_server_destroy(struct tls_server *t)
{
    if (t == NULL) return;
    pairs_unref(t->pairs);
    OPENSSL_cleanse(t->keys, sizeof t->keys);
    pthread_rwlock_destroy(&t->lock);
    pthread_mutex_destroy(&t->why_lock);
    dun_free(t);
}
