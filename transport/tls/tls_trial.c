/* transport/tls/tls_trial.c: see the header. */
#include "transport/tls/tls_trial.h"

#include "base/assert.h"
#include "transport/tls/tls_context.h"
#include "transport/tls/tls_records.h"

#include <openssl/err.h>
#include <openssl/provider.h>

enum {
    FLIGHTS_MAX = 4, /* a HelloRetryRequest makes it three */
    RECORDS_DUE = 4,
    ROUNDS = 3 * RECORDS_DUE /* so that both sides update their keys */
};

static const char sample[] = "a trial";

struct trial {
    SSL *client, *server;
};

/* A host may also load the FIPS provider alone, and not ask for it by a property. */
static bool is_fips(void)
{
    if (EVP_default_properties_is_fips_enabled(NULL)) return true;
    EVP_CIPHER *aes = EVP_CIPHER_fetch(NULL, "AES-256-GCM", NULL);
    bool fips =
        aes != NULL && strcmp(OSSL_PROVIDER_get0_name(EVP_CIPHER_get0_provider(aes)), "fips") == 0;
    EVP_CIPHER_free(aes);
    return fips;
}

static struct trial create_trial(SSL_CTX *client, SSL_CTX *server, void *app_data)
{
    struct trial t = {SSL_new(client), SSL_new(server)};
    BIO *up = BIO_new(BIO_s_mem()), *down = BIO_new(BIO_s_mem());
    DUN_ASSERT(t.client != NULL && t.server != NULL && up != NULL && down != NULL);
    BIO_up_ref(up);
    BIO_up_ref(down);
    SSL_set_bio(t.client, down, up);
    SSL_set_bio(t.server, up, down);
    SSL_set_app_data(t.server, app_data);
    tls_keys_follow(t.server, (struct tls_policy){.records_due = RECORDS_DUE});
    return t;
}

static void destroy_trial(const struct trial *t)
{
    tls_keys_forget(t->server);
    SSL_free(t->server);
    SSL_free(t->client);
}

static bool shake_hands(const struct trial *t)
{
    for (int flight = 0; flight < FLIGHTS_MAX; flight++) {
        bool connected = SSL_connect(t->client) == 1;
        if (SSL_accept(t->server) == 1 && connected) return true;
    }
    return false;
}

static bool send_sample(SSL *ssl)
{
    return SSL_write(ssl, sample, sizeof sample) == sizeof sample;
}

static bool receive_sample(SSL *ssl)
{
    char text[sizeof sample];
    return SSL_read(ssl, text, sizeof text) == sizeof text &&
           memcmp(text, sample, sizeof text) == 0;
}

/* Our records carry the sample to the client, and back. */
static bool round_trip(SSL *client, struct tls_records *r)
{
    struct tls_output out;
    uint8_t *bytes;
    size_t used, len;
    memcpy(out.text, sample, sizeof sample);
    struct dun_slice sealed = tls_records_seal(r, &out, sizeof sample);
    if (BIO_write(SSL_get_rbio(client), sealed.data, (int)sealed.len) <= 0) return false;
    if (!receive_sample(client) || !send_sample(client)) return false;
    size_t size = (size_t)BIO_get_mem_data(SSL_get_wbio(client), &bytes);
    tls_records_open(r, bytes, size, &used, &len);
    bool same = used == size && len == sizeof sample && memcmp(bytes, sample, len) == 0;
    return BIO_reset(SSL_get_wbio(client)) == 1 && same;
}

/* OpenSSL first carries a record each way, so that a wrong count of records shows. */
static bool hands_over(const struct trial *t)
{
    struct tls_records r = {0};
    bool ok = send_sample(t->client) && receive_sample(t->server) && send_sample(t->server) &&
              receive_sample(t->client) && tls_keys_take(t->server, &r.keys);
    for (int round = 0; ok && round < ROUNDS; round++)
        ok = round_trip(t->client, &r);
    OPENSSL_cleanse(&r, sizeof r);
    return ok;
}

/* Keys that OpenSSL has already replaced must not be taken. */
static bool notices_update(const struct trial *t)
{
    return SSL_key_update(t->client, SSL_KEY_UPDATE_NOT_REQUESTED) == 1 && send_sample(t->client) &&
           receive_sample(t->server) && !tls_keys_known(t->server);
}

static const char *try_cipher(SSL_CTX *client, SSL_CTX *server, void *app_data)
{
    static bool (*const checks[])(const struct trial *) = {hands_over, notices_update};
    const char *why = NULL;
    for (size_t i = 0; why == NULL && i < DUN_COUNT(checks); i++) {
        struct trial t = create_trial(client, server, app_data);
        if (!shake_hands(&t))
            why = "the self-test could not connect with TLS 1.3, which openssl.cnf may forbid";
        else if (!checks[i](&t))
            why = "the self-test could not take a connection's keys over from this OpenSSL";
        destroy_trial(&t);
    }
    return why;
}

static bool can_be_taken_over(const SSL_CIPHER *offered)
{
    for (enum tls_cipher cipher = 0; cipher < TLS_CIPHERS; cipher++)
        if (SSL_CIPHER_get_id(offered) == tls_cipher_id(cipher)) return true;
    return false;
}

const char *tls_trial_run(SSL_CTX *ctx, void *app_data)
{
    if (is_fips()) return "OpenSSL runs in FIPS mode, so keys must not leave it";
    const char *why = "openssl.cnf allows none of the usual ciphers of TLS 1.3";
    SSL_CTX *client = tls_context_create(TLS_client_method());
    SSL_CTX_set_min_proto_version(client, TLS1_3_VERSION);
    SSL_CTX_set_verify(client, SSL_VERIFY_NONE, NULL);
    const STACK_OF(SSL_CIPHER) *offered = SSL_CTX_get_ciphers(ctx);
    for (int i = 0; i < sk_SSL_CIPHER_num(offered); i++) {
        const SSL_CIPHER *cipher = sk_SSL_CIPHER_value(offered, i);
        if (!can_be_taken_over(cipher)) continue;
        SSL_CTX_set_ciphersuites(client, SSL_CIPHER_get_name(cipher));
        why = try_cipher(client, ctx, app_data);
        if (why != NULL) break;
    }
    SSL_CTX_free(client);
    ERR_clear_error();
    return why;
}
