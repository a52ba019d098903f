/* transport/tls/tls_client.c: see the header. */
#include "transport/tls/tls_client.h"

#include "base/alloc.h"
#include "base/assert.h"
#include "transport/tls/tls_chain.h"
#include "transport/tls/tls_context.h"
#include "transport/tls/tls_files.h"

#include <arpa/inet.h>
#include <openssl/err.h>
#include <openssl/ssl.h>
#include <openssl/x509v3.h>
#include <pthread.h>
#include <stdio.h>

enum { PIECE = 16 * 1024 };

struct tls_client {
    SSL *ssl;
    struct dun_buf waiting; /* to be sent after the handshake */
    struct tls_check check;
};

struct tls_trust {
    SSL_CTX *context;
    const char *setting;
};

/* Reading the host's authorities takes long, so the process does it once. */
static SSL_CTX *host_context;
static pthread_once_t host_once = PTHREAD_ONCE_INIT;
static SSL_CTX *tool_context; /* see tls_client_trust(); NULL: the host's */

static bool is_signer_unknown(long verified)
{
    return verified == X509_V_ERR_DEPTH_ZERO_SELF_SIGNED_CERT ||
           verified == X509_V_ERR_SELF_SIGNED_CERT_IN_CHAIN ||
           verified == X509_V_ERR_UNABLE_TO_GET_ISSUER_CERT ||
           verified == X509_V_ERR_UNABLE_TO_GET_ISSUER_CERT_LOCALLY ||
           verified == X509_V_ERR_UNABLE_TO_VERIFY_LEAF_SIGNATURE ||
           verified == X509_V_ERR_CERT_SIGNATURE_FAILURE;
}

/* @check: NULL for our own connections, which share their context. */
static int verify_chain(X509_STORE_CTX *chain, void *check)
{
    if (X509_verify_cert(chain) == 1) return 1;
    const SSL *ssl = X509_STORE_CTX_get_ex_data(chain, SSL_get_ex_data_X509_STORE_CTX_idx());
    struct tls_check *v = check != NULL ? check : SSL_get_app_data(ssl);
    int error = X509_STORE_CTX_get_error(chain);
    char subject[TLS_SUBJECT_MAX];
    size_t len = (size_t)snprintf(v->why, sizeof v->why, "its certificate is refused: %.100s",
                                  X509_verify_cert_error_string(error));
    if (is_signer_unknown(error)) {
        snprintf(v->why + len, sizeof v->why - len, "; name who signed it with %s", v->setting);
    } else if (error == X509_V_ERR_CERT_HAS_EXPIRED || error == X509_V_ERR_CERT_NOT_YET_VALID) {
        tls_certificate_subject(X509_STORE_CTX_get_current_cert(chain), subject);
        snprintf(v->why + len, sizeof v->why - len, " (%s)", subject);
    }
    return 0;
}

static SSL_CTX *make_context(void)
{
    SSL_CTX *ctx = tls_context_create(TLS_client_method());
    SSL_CTX_set_options(ctx, SSL_OP_NO_RENEGOTIATION | SSL_OP_IGNORE_UNEXPECTED_EOF);
    SSL_CTX_set_verify(ctx, SSL_VERIFY_PEER, NULL);
    SSL_CTX_set_cert_verify_callback(ctx, verify_chain, NULL);
    return ctx;
}

static void make_host_context(void)
{
    host_context = make_context();
    SSL_CTX_set_default_verify_paths(host_context);
}

static SSL_CTX *context_of_host(void)
{
    pthread_once(&host_once, make_host_context);
    return host_context;
}

struct tls_trust *tls_trust_create(const char *file, const char *setting)
{
    struct tls_trust *trust = dun_malloc(sizeof *trust);
    *trust = (struct tls_trust){file == NULL ? context_of_host() : make_context(), setting};
    if (file == NULL) {
        SSL_CTX_up_ref(trust->context);
    } else {
        (void)tls_authorities_read(file, SSL_CTX_get_cert_store(trust->context), NULL);
    }
    return trust;
}

void tls_trust_destroy(struct tls_trust *trust)
{
    if (trust != NULL) SSL_CTX_free(trust->context);
    dun_free(trust);
}

bool tls_client_trust(const char *file, char *problem)
{
    if (tool_context == NULL) tool_context = make_context();
    return tls_authorities_read(file, SSL_CTX_get_cert_store(tool_context), problem);
}

void tls_check_init(struct tls_check *check, const struct tls_trust *trust)
{
    SSL_CTX *context = trust != NULL ? trust->context : tool_context;
    *check = (struct tls_check){.context = context != NULL ? context : context_of_host(),
                                .setting = trust != NULL ? trust->setting : "--ca FILE"};
}

/* The library may add authorities to its context's own store, so ours is a separate one. */
void tls_check_apply(struct tls_check *check, void *ssl_ctx)
{
    SSL_CTX *ours = check->context;
    SSL_CTX_set1_verify_cert_store(ssl_ctx, SSL_CTX_get_cert_store(ours));
    SSL_CTX_set1_param(ssl_ctx, SSL_CTX_get0_param(ours));
    SSL_CTX_set_options(ssl_ctx, SSL_CTX_get_options(ours));
    SSL_CTX_set_min_proto_version(ssl_ctx, SSL_CTX_get_min_proto_version(ours));
    SSL_CTX_set_cert_verify_callback(ssl_ctx, verify_chain, check);
}

struct tls_client *tls_client_create(const struct tls_trust *trust, const char *host)
{
    uint8_t address[16];
    struct tls_client *t = dun_calloc(1, sizeof *t);
    tls_check_init(&t->check, trust);
    t->ssl = SSL_new(t->check.context);
    DUN_ASSERT(t->ssl != NULL);
    SSL_set_bio(t->ssl, BIO_new(BIO_s_mem()), BIO_new(BIO_s_mem()));
    SSL_set_app_data(t->ssl, &t->check);
    SSL_set_connect_state(t->ssl);
    if (inet_pton(AF_INET, host, address) == 1 || inet_pton(AF_INET6, host, address) == 1) {
        X509_VERIFY_PARAM_set1_ip_asc(SSL_get0_param(t->ssl), host);
    } else {
        SSL_set_tlsext_host_name(t->ssl, host);
        SSL_set1_host(t->ssl, host);
    }
    return t;
}

void tls_client_destroy(struct tls_client *t)
{
    if (t == NULL) return;
    SSL_free(t->ssl);
    dun_buf_deinit(&t->waiting);
    dun_free(t);
}

static dun_err fail(struct tls_client *t)
{
    if (t->check.why[0] != '\0') return DUN_E_IO; /* the first reason is the cause of the others */
    const char *reason = ERR_reason_error_string(ERR_peek_error());
    snprintf(t->check.why, sizeof t->check.why, "no TLS: %s",
             reason == NULL ? "the server went away" : reason);
    return DUN_E_IO;
}

/* DUN_E_MORE: the server has to answer first. */
static dun_err shake(struct tls_client *t)
{
    if (SSL_is_init_finished(t->ssl)) return DUN_OK;
    ERR_clear_error();
    int e = SSL_do_handshake(t->ssl);
    if (e == 1) return DUN_OK;
    return SSL_get_error(t->ssl, e) == SSL_ERROR_WANT_READ ? DUN_E_MORE : fail(t);
}

static void take_output(struct tls_client *t, struct dun_buf *out)
{
    char *bytes;
    BIO *bio = SSL_get_wbio(t->ssl);
    long len = BIO_get_mem_data(bio, &bytes);
    dun_buf_add(out, bytes, (size_t)len);
    (void)BIO_reset(bio);
}

void tls_client_send(struct tls_client *t, struct dun_slice plain, struct dun_buf *out)
{
    size_t n;
    dun_buf_slice(&t->waiting, plain);
    if (shake(t) == DUN_OK && t->waiting.len > 0) {
        /* Memory takes it all, so this fails only after an error that receive() reports. */
        if (SSL_write_ex(t->ssl, t->waiting.data, t->waiting.len, &n) != 1) (void)fail(t);
        t->waiting.len = 0;
    }
    take_output(t, out);
}

void tls_client_end(struct tls_client *t, struct dun_buf *out)
{
    if (!SSL_is_init_finished(t->ssl) || t->check.why[0] != '\0') return;
    SSL_shutdown(t->ssl);
    take_output(t, out);
}

dun_err tls_client_receive(struct tls_client *t, struct dun_slice bytes, struct dun_buf *plain)
{
    size_t n;
    if (bytes.len > 0) BIO_write(SSL_get_rbio(t->ssl), bytes.data, (int)bytes.len);
    dun_err e = shake(t);
    if (e != DUN_OK) return e == DUN_E_MORE ? DUN_OK : e;
    ERR_clear_error();
    for (;;) {
        dun_buf_reserve(plain, PIECE);
        int got = SSL_read_ex(t->ssl, plain->data + plain->len, PIECE, &n);
        if (got == 1) {
            plain->len += n;
            continue;
        }
        int why = SSL_get_error(t->ssl, got);
        if (why == SSL_ERROR_WANT_READ) return DUN_OK;
        return why == SSL_ERROR_ZERO_RETURN ? DUN_E_CLOSED : fail(t);
    }
}

const char *tls_client_why(const struct tls_client *t)
{
    return t->check.why;
}
