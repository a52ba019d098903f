/* The trial notices an OpenSSL that behaves otherwise. Callbacks of the server's context play that. */
#include "transport/tls/tls_context.h"
#include "transport/tls/tls_keys.h"
#include "transport/tls/tls_trial.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>
#include <openssl/err.h>
#include <string.h>

static SSL_CTX_keylog_cb_func tell_secret;

static int create_context(void **state)
{
    SSL_CTX *ctx = tls_context_create(TLS_server_method());
    EVP_PKEY *key = EVP_EC_gen("P-256");
    X509 *cert = X509_new();
    X509_gmtime_adj(X509_getm_notBefore(cert), 0);
    X509_gmtime_adj(X509_getm_notAfter(cert), 0);
    X509_set_pubkey(cert, key);
    X509_sign(cert, key, EVP_sha256());
    int ok = SSL_CTX_use_cert_and_key(ctx, cert, key, NULL, 1);
    X509_free(cert);
    EVP_PKEY_free(key);
    tls_keys_prepare(ctx);
    tell_secret = SSL_CTX_get_keylog_callback(ctx);
    *state = ctx;
    return ok != 1;
}

static int destroy_context(void **state)
{
    SSL_CTX_free(*state);
    return 0;
}

static void expect_failure(SSL_CTX *ctx, const char *words)
{
    const char *why = tls_trial_run(ctx, NULL);
    assert_non_null(why);
    assert_non_null(strstr(why, words));
    assert_int_equal(ERR_peek_error(), 0);
}

static void it_passes_with_the_ciphers_that_the_host_allows(void **state)
{
    assert_null(tls_trial_run(*state, NULL));
    SSL_CTX_set_ciphersuites(*state, "TLS_AES_128_CCM_SHA256:TLS_AES_128_GCM_SHA256");
    assert_null(tls_trial_run(*state, NULL));
    SSL_CTX_set_max_proto_version(*state, TLS1_2_VERSION);
    expect_failure(*state, "could not connect");
    SSL_CTX_set_ciphersuites(*state, "TLS_AES_128_CCM_SHA256");
    expect_failure(*state, "none of the usual ciphers");
}

/* Only the last of the ciphers is affected. */
static void tell_wrong_secret(const SSL *ssl, const char *line)
{
    char changed[300];
    int len = snprintf(changed, sizeof changed, "%s", line);
    if (SSL_CIPHER_get_id(SSL_get_current_cipher(ssl)) == TLS1_3_CK_AES_128_GCM_SHA256)
        changed[len - 1] = changed[len - 1] == '0' ? '1' : '0';
    tell_secret(ssl, changed);
}

static void stop_reporting_records(const SSL *ssl, int where, int value)
{
    (void)value;
    if (where == SSL_CB_HANDSHAKE_DONE) SSL_set_msg_callback((SSL *)(uintptr_t)ssl, NULL);
}

static void it_fails_on_wrong_secrets_and_wrong_counts(void **state)
{
    SSL_CTX_set_keylog_callback(*state, NULL);
    expect_failure(*state, "could not take");
    SSL_CTX_set_keylog_callback(*state, tell_wrong_secret);
    expect_failure(*state, "could not take");
    SSL_CTX_set_keylog_callback(*state, tell_secret);
    SSL_CTX_set_info_callback(*state, stop_reporting_records);
    expect_failure(*state, "could not take");
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(it_passes_with_the_ciphers_that_the_host_allows,
                                        create_context, destroy_context),
        cmocka_unit_test_setup_teardown(it_fails_on_wrong_secrets_and_wrong_counts, create_context,
                                        destroy_context),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
