#include "codec_test.h"

#include "transport/codec/base64.h"
#include "transport/codec/jwt.h"
#include "transport/codec/jwt_keyring.h"

#include <openssl/ec.h>
#include <openssl/evp.h>
#include <openssl/pem.h>

static void add_url(struct dun_buf *b, struct dun_slice bytes)
{
    size_t from = b->len;
    base64_write(b, bytes);
    for (size_t i = from; i < b->len; i++) {
        if (b->data[i] == '+') b->data[i] = '-';
        if (b->data[i] == '/') b->data[i] = '_';
    }
    while (b->data[b->len - 1] == '=')
        b->len--;
}

/* The two numbers of a signature in DER, each of @half bytes. */
static size_t to_raw(uint8_t *sig, size_t len, size_t half)
{
    const uint8_t *at = sig;
    ECDSA_SIG *s = d2i_ECDSA_SIG(NULL, &at, (long)len);
    assert_non_null(s);
    assert_int_equal(BN_bn2binpad(ECDSA_SIG_get0_r(s), sig, (int)half), half);
    assert_int_equal(BN_bn2binpad(ECDSA_SIG_get0_s(s), sig + half, (int)half), half);
    ECDSA_SIG_free(s);
    return 2 * half;
}

/* A token of @key, a private one. @half: see to_raw(); 0: the signature is not of two numbers. */
static struct dun_buf token(EVP_PKEY *key, const char *alg, const EVP_MD *hash, size_t half)
{
    struct dun_buf b = {0}, header = {0};
    uint8_t sig[1024];
    size_t len = sizeof sig;
    dun_buf_printf(&header, "{\"alg\":\"%s\",\"kid\":\"one\"}", alg);
    add_url(&b, dun_buf_view(&header));
    dun_buf_byte(&b, '.');
    add_url(&b, S("{\"sub\":\"u\"}"));
    EVP_MD_CTX *ctx = EVP_MD_CTX_new();
    assert_int_equal(EVP_DigestSignInit(ctx, NULL, hash, NULL, key), 1);
    assert_int_equal(EVP_DigestSign(ctx, sig, &len, b.data, b.len), 1);
    EVP_MD_CTX_free(ctx);
    if (half > 0) len = to_raw(sig, len, half);
    dun_buf_byte(&b, '.');
    add_url(&b, dun_slice(sig, len));
    dun_buf_deinit(&header);
    return b;
}

static dun_err verify(const struct dun_buf *t, const struct jwt_key *keys, uint32_t count)
{
    struct dun_buf scratch = {0};
    struct jwt_claims claims;
    const struct jwt_policy policy = {.keys = keys, .key_count = count, .now_s = 1000};
    dun_err e = jwt_verify(dun_buf_view(t), &policy, &scratch, &claims, &(struct jwt_refusal){0});
    dun_buf_deinit(&scratch);
    return e;
}

static uint32_t left_out;

static void count_left_out(void *ctx, const char *which, const char *why, bool routine)
{
    (void)ctx;
    (void)routine;
    assert_true(strncmp(which, "key ", 4) == 0 && why[0] != '\0');
    left_out++;
}

static const struct jwt_key_report report = {count_left_out, NULL};

static struct dun_buf pem_of(EVP_PKEY *key)
{
    struct dun_buf pem = {0};
    BIO *bio = BIO_new(BIO_s_mem());
    char *text;
    assert_int_equal(PEM_write_bio_PUBKEY(bio, key), 1);
    long len = BIO_get_mem_data(bio, &text);
    dun_buf_add(&pem, text, (size_t)len);
    BIO_free(bio);
    return pem;
}

static void each_kind_of_public_key_verifies_its_tokens_only(void **state)
{
    (void)state;
    const struct {
        const char *alg;
        EVP_PKEY *key;
        const EVP_MD *hash;
        size_t half;
    } t[] = {{"RS256", EVP_RSA_gen(2048), EVP_sha256(), 0},
             {"RS512", EVP_RSA_gen(2048), EVP_sha512(), 0},
             {"ES256", EVP_EC_gen("P-256"), EVP_sha256(), 32},
             {"ES384", EVP_EC_gen("P-384"), EVP_sha384(), 48},
             {"ES512", EVP_EC_gen("P-521"), EVP_sha512(), 66},
             {"EdDSA", EVP_PKEY_Q_keygen(NULL, NULL, "ED25519"), NULL, 0}};
    struct jwt_keyring rings[DUN_COUNT(t)] = {0};
    struct dun_buf pems[DUN_COUNT(t)];
    for (size_t i = 0; i < DUN_COUNT(t); i++) {
        pems[i] = pem_of(t[i].key);
        ROW(i, jwt_keyring_add_pem(&rings[i], dun_buf_view(&pems[i]), report) == DUN_OK);
        ROW(i, rings[i].count == 1);
    }
    for (size_t i = 0; i < DUN_COUNT(t); i++) {
        struct dun_buf b = token(t[i].key, t[i].alg, t[i].hash, t[i].half);
        for (size_t k = 0; k < DUN_COUNT(t); k++)
            ROW(i, verify(&b, rings[k].keys, 1) == (i == k ? DUN_OK : DUN_E_UNKNOWN));
        b.data[b.len - 9] = b.data[b.len - 9] == 'A' ? 'B' : 'A';
        ROW(i, verify(&b, rings[i].keys, 1) == DUN_E_UNKNOWN);
        dun_buf_deinit(&b);
        /* Who signs with HMAC and the public key, as it is known to all, gets nowhere. */
        const struct jwt_key forged = {.alg = JWT_HS256, .secret = dun_buf_view(&pems[i])};
        jwt_sign(&b, &forged, S("{\"sub\":\"u\"}"));
        ROW(i, verify(&b, rings[i].keys, 1) == DUN_E_DENIED);
        dun_buf_deinit(&b);
    }
    for (size_t i = 0; i < DUN_COUNT(t); i++) {
        jwt_keyring_deinit(&rings[i]);
        dun_buf_deinit(&pems[i]);
        EVP_PKEY_free(t[i].key);
    }
}

static void weak_and_unknown_keys_are_refused(void **state)
{
    (void)state;
    EVP_PKEY *bad[] = {EVP_RSA_gen(1024), EVP_EC_gen("secp256k1"),
                       EVP_PKEY_Q_keygen(NULL, NULL, "X25519")};
    struct jwt_keyring ring = {0};
    left_out = 0;
    for (size_t i = 0; i < DUN_COUNT(bad); i++) {
        struct dun_buf pem = pem_of(bad[i]);
        ROW(i, jwt_keyring_add_pem(&ring, dun_buf_view(&pem), report) == DUN_E_MALFORMED);
        dun_buf_deinit(&pem);
        EVP_PKEY_free(bad[i]);
    }
    assert_int_equal(jwt_keyring_add_pem(&ring, S("no PEM"), report), DUN_E_MALFORMED);
    assert_true(ring.count == 0 && left_out == DUN_COUNT(bad));
}

static void a_secret_has_three_algorithms(void **state)
{
    (void)state;
    const struct jwt_key key = jwt_key_of_secret(S("secret"));
    for (enum jwt_alg alg = JWT_HS256; alg <= JWT_HS512; alg++) {
        struct dun_buf b = {0};
        jwt_sign(&b, &(struct jwt_key){.alg = alg, .secret = key.secret}, S("{}"));
        assert_int_equal(verify(&b, &key, 1), DUN_OK);
        dun_buf_deinit(&b);
    }
}

/* The keys are those of RFC 7517, appendix A.1, and RFC 8037, appendix A.2. */
static void a_set_gives_the_keys_that_verify(void **state)
{
    (void)state;
    static const char set[] =
        "{\"keys\":["
        "{\"kty\":\"EC\",\"crv\":\"P-256\",\"x\":\"MKBCTNIcKUSDii11ySs3526iDZ8AiTo7Tu6KPAqv7D4\","
        "\"y\":\"4Etl6SRW2YiLUrN5vfvVHuhp7x8PxltmWWlbbM4IFyM\",\"use\":\"enc\",\"kid\":\"1\"},"
        "{\"kty\":\"EC\",\"crv\":\"P-256\",\"x\":\"MKBCTNIcKUSDii11ySs3526iDZ8AiTo7Tu6KPAqv7D4\","
        "\"y\":\"4Etl6SRW2YiLUrN5vfvVHuhp7x8PxltmWWlbbM4IFyM\",\"kid\":\"ec\"},"
        "{\"kty\":\"RSA\",\"n\":"
        "\"0vx7agoebGcQSuuPiLJXZptN9nndrQmbXEps2aiAFbWhM78LhWx4cbbfAAtVT86zwu1RK7aPFFxuhDR1L6tSoc_"
        "BJECPebWKRXjBZCiFV4n3oknjhMstn64tZ_2W-5JsGY4Hc5n9yBXArwl93lqt7_RN5w6Cf0h4QyQ5v-65YGjQR0_"
        "FDW2QvzqY368QQMicAtaSqzs"
        "8KJZgnYb9c7d0zgdAZHzu6qMQvRL5hajrn1n91CbOpbISD08qNLyrdkt-"
        "bFTWhAI4vMQFh6WeZu0fM4lFd2NcRwr3XPksINHaQ-G_xBniIqbw0Ls"
        "1jF44-csFCur-kEgU8awapJzKnqDKgw\",\"e\":\"AQAB\",\"alg\":\"RS256\",\"kid\":\"rsa\"},"
        "{\"kty\":\"OKP\",\"crv\":\"Ed25519\",\"x\":\"11qYAYKxCrfVS_"
        "7TyWQHOg7hcvPapiMlrwIaaPcHURo\"},"
        "{\"kty\":\"oct\",\"k\":\"c2VjcmV0\"},{\"kty\":\"EC\",\"crv\":\"P-256\",\"x\":\"AA\",\"y\":"
        "\"AA\"},7,{}]}";
    struct jwt_keyring ring = {0};
    const struct jwt_key *keys = ring.keys;
    left_out = 0;
    assert_int_equal(jwt_keyring_add_set(&ring, S(set), report), DUN_OK);
    assert_true(ring.count == 3 && left_out == 5);
    assert_false(jwt_key_has(&keys[1], JWT_PS256)); /* it names its algorithm */
    assert_true(keys[0].alg == JWT_ES256 && keys[1].alg == JWT_RS256 && keys[2].alg == JWT_EDDSA);
    ASSERT_SLICE(keys[0].id, "ec");
    ASSERT_SLICE(keys[1].id, "rsa");
    ASSERT_SLICE(keys[2].id, "");
    assert_int_equal(jwt_keyring_add_set(&ring, S("{}"), report), DUN_E_MALFORMED);
    assert_int_equal(jwt_keyring_add_set(&ring, S("[]"), report), DUN_E_MALFORMED);
    jwt_keyring_deinit(&ring);
}

static void a_key_id_chooses_among_keys(void **state)
{
    (void)state;
    EVP_PKEY *pair = EVP_EC_gen("P-256");
    struct dun_buf pem = pem_of(pair), b = token(pair, "ES256", EVP_sha256(), 32);
    struct jwt_keyring ring = {0};
    assert_int_equal(jwt_keyring_add_pem(&ring, dun_buf_view(&pem), report), DUN_OK);
    struct jwt_key key[] = {ring.keys[0]};
    key[0].id = S("one");
    assert_int_equal(verify(&b, key, 1), DUN_OK);
    key[0].id = S("two");
    assert_int_equal(verify(&b, key, 1), DUN_E_UNKNOWN);
    key[0].id = S("one");
    b.data[b.len - 9] = b.data[b.len - 9] == 'A' ? 'B' : 'A';
    assert_int_equal(verify(&b, key, 1), DUN_E_DENIED);
    EVP_PKEY_free(pair);
    dun_buf_deinit(&b);
    dun_buf_deinit(&pem);
    jwt_keyring_deinit(&ring);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(each_kind_of_public_key_verifies_its_tokens_only),
        cmocka_unit_test(weak_and_unknown_keys_are_refused),
        cmocka_unit_test(a_secret_has_three_algorithms),
        cmocka_unit_test(a_set_gives_the_keys_that_verify),
        cmocka_unit_test(a_key_id_chooses_among_keys),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
