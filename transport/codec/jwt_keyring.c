/* transport/codec/jwt_keyring.c: see the header. */
#include "transport/codec/jwt_keyring.h"

#include "transport/codec/base64.h"
#include "transport/codec/json_obj.h"
#include "transport/codec/pem.h"
#include "transport/codec/utf8.h"

#include <openssl/bn.h>
#include <openssl/core_names.h>
#include <openssl/err.h>
#include <openssl/evp.h>
#include <openssl/param_build.h>
#include <openssl/pem.h>
#include <openssl/x509v3.h>
#include <stdio.h>

enum {
    RSA_BITS_MIN = 2048,
    NUMBER_MAX = 1025,   /* bytes: RSA of 8192 bits, and a leading zero */
    COORDINATE_MAX = 66, /* of P-521 */
    ED25519_BYTES = 32,
    KID_SHOWN = 64,
    REPORTS_MAX = 64, /* for one text */
    PSS_ALGS = 1 << JWT_PS256 | 1 << JWT_PS384 | 1 << JWT_PS512,
    RSA_ALGS = 1 << JWT_RS256 | 1 << JWT_RS384 | 1 << JWT_RS512 | PSS_ALGS
};

static const char other_kind[] = "it is not RSA, P-256, P-384, P-521 or Ed25519";
static const char for_encryption[] = "it is not for signatures";
static const char for_issuing[] = "it is that of an authority in a chain";
static const char is_private[] =
    "it is a private key; give its public half, from `openssl pkey -pubout`";
static const char no_key[] = "it is neither a public key nor a certificate";
static const char damaged[] = "it is damaged or incomplete";

static const struct curve {
    const char *name, *group;
    int bytes;
    enum jwt_alg alg;
} curves[] = {{"P-256", "prime256v1", 32, JWT_ES256},
              {"P-384", "secp384r1", 48, JWT_ES384},
              {"P-521", "secp521r1", COORDINATE_MAX, JWT_ES512}};
enum { CURVES = sizeof curves / sizeof curves[0] };

void jwt_keyring_deinit(struct jwt_keyring *ring)
{
    for (uint32_t i = 0; i < ring->count; i++)
        jwt_key_free(&ring->keys[i]);
    ring->count = ring->overflow = 0;
}

void jwt_keyring_add(struct jwt_keyring *ring, const struct jwt_key *key)
{
    if (ring->count == JWT_KEYS_MAX)
        ring->overflow++;
    else
        ring->keys[ring->count++] = jwt_key_copy(key);
}

/* ---- any public key ---- */

struct reading {
    struct jwt_keyring *ring;
    struct jwt_key_report report;
    uint32_t seen, taken;
    bool any_damaged;
    bool any_public; /* a public key or a certificate has come, even a useless one */
};

/* Counts the next key of the text. @why it is left out; NULL: it was taken. */
static void count_key(struct reading *r, struct dun_slice kid, const char *why)
{
    char which[KID_SHOWN + 32], shown[KID_SHOWN + 1];
    r->seen++;
    r->taken += why == NULL;
    r->any_damaged |= why == damaged;
    r->any_public |= why != is_private && why != no_key;
    ERR_clear_error();
    uint32_t reports = r->seen - r->taken;
    if (why == NULL || reports > REPORTS_MAX) return;
    utf8_for_log(kid, shown, sizeof shown);
    if (reports == REPORTS_MAX)
        snprintf(which, sizeof which, "key %u, and perhaps later ones,", r->seen);
    else if (kid.len > 0 && strpbrk(shown, "\"\r\n") == NULL) /* Warnings have one line each. */
        snprintf(which, sizeof which, "key %u (kid %s)", r->seen, shown);
    else
        snprintf(which, sizeof which, "key %u", r->seen);
    r->report.left_out(r->report.ctx, which, why, why == for_encryption || why == for_issuing);
}

/* The algorithms that a public key is good for; 0: none. */
static uint32_t algs_of(const EVP_PKEY *key)
{
    char group[32] = "";
    int type = EVP_PKEY_get_base_id(key);
    if (type == EVP_PKEY_RSA) return RSA_ALGS;
    if (type == EVP_PKEY_RSA_PSS) return PSS_ALGS;
    if (type == EVP_PKEY_ED25519) return 1U << JWT_EDDSA;
    if (type != EVP_PKEY_EC) return 0;
    (void)EVP_PKEY_get_utf8_string_param(key, OSSL_PKEY_PARAM_GROUP_NAME, group, sizeof group,
                                         NULL);
    for (size_t i = 0; i < CURVES; i++)
        if (strcmp(group, curves[i].group) == 0) return 1U << curves[i].alg;
    return 0;
}

/* Returns why @public is left out, or NULL. @alg: the only one that it may verify; empty: any. */
static const char *add_public(struct reading *r, EVP_PKEY *public, struct dun_slice alg,
                              struct dun_slice kid)
{
    if (public == NULL) return damaged;
    uint32_t algs = algs_of(public);
    if (algs == 0) return other_kind;
    if ((algs & RSA_ALGS) != 0 && EVP_PKEY_get_bits(public) < RSA_BITS_MIN)
        return "it is RSA with fewer than 2048 bits";
    if (alg.len > 0) algs &= 1U << jwt_alg_named(alg);
    if (algs == 0) return "its alg is unknown, or is not one for this kind of key";
    const struct jwt_key key = {
        .alg = (enum jwt_alg)__builtin_ctz(algs), .other_algs = algs, .public = public, .id = kid};
    jwt_keyring_add(r->ring, &key);
    return NULL;
}

/* ---- PEM ---- */

/* @earlier: the certificates before it in the file. A chain must not let its authorities sign
 * tokens. The flag for an authority is not enough to tell, as `openssl req -x509` always sets it. */
static const char *add_certificate(struct reading *r, X509 *cert, STACK_OF(X509) * earlier)
{
    const uint32_t encrypts = KU_KEY_ENCIPHERMENT | KU_DATA_ENCIPHERMENT | KU_KEY_AGREEMENT;
    uint32_t usage = X509_get_key_usage(cert);
    EVP_PKEY *public = X509_get0_pubkey(cert);
    if (public == NULL) return damaged;
    if (usage != 0 && (usage & ~encrypts) == 0) return for_encryption;
    bool self_issued = X509_NAME_cmp(X509_get_issuer_name(cert), X509_get_subject_name(cert)) == 0;
    bool issues = usage != UINT32_MAX ? (usage & KU_KEY_CERT_SIGN) != 0
                                      : !self_issued && X509_check_ca(cert) != 0;
    if (r->any_public && issues) return for_issuing;
    for (int i = 0; i < sk_X509_num(earlier); i++) {
        X509 *other = sk_X509_value(earlier, i);
        if (X509_NAME_cmp(X509_get_issuer_name(other), X509_get_subject_name(cert)) == 0 &&
            X509_verify(other, public) == 1)
            return for_issuing;
    }
    return add_public(r, public, dun_slice("", 0), dun_slice("", 0));
}

static const char *add_block(struct reading *r, const struct pem_block *b, STACK_OF(X509) * certs)
{
    const uint8_t *der = b->der;
    if (b->label == NULL) return damaged;
    if (strstr(b->label, "PRIVATE KEY") != NULL) return is_private;
    if (strcmp(b->label, PEM_STRING_X509) == 0 || strcmp(b->label, PEM_STRING_X509_OLD) == 0) {
        if (sk_X509_num(certs) == 2 * JWT_KEYS_MAX) return "the file has too many certificates";
        X509 *cert = d2i_X509(NULL, &der, b->len);
        if (cert == NULL) return damaged;
        const char *why = add_certificate(r, cert, certs);
        if (sk_X509_push(certs, cert) == 0) X509_free(cert);
        return why;
    }
    bool pkcs1 = strcmp(b->label, PEM_STRING_RSA_PUBLIC) == 0;
    if (!pkcs1 && strcmp(b->label, PEM_STRING_PUBLIC) != 0) return no_key;
    /* Some libraries write one form under the label of the other. */
    EVP_PKEY *public = d2i_PUBKEY(NULL, &der, b->len);
    der = b->der;
    if (public == NULL) public = d2i_PublicKey(EVP_PKEY_RSA, NULL, &der, b->len);
    const char *why = add_public(r, public, dun_slice("", 0), dun_slice("", 0));
    EVP_PKEY_free(public);
    return why;
}

dun_err jwt_keyring_add_pem(struct jwt_keyring *ring, struct dun_slice pem,
                            struct jwt_key_report report)
{
    struct reading r = {.ring = ring, .report = report};
    struct dun_buf tidy = {0};
    struct pem_block b;
    STACK_OF(X509) *certs = sk_X509_new_null();
    pem_tidy(pem, &tidy);
    for (struct dun_slice rest = dun_buf_view(&tidy), skipped; pem_next(&rest, &skipped, &b);) {
        count_key(&r, dun_slice("", 0), add_block(&r, &b, certs));
        pem_block_deinit(&b);
    }
    sk_X509_pop_free(certs, X509_free);
    dun_buf_deinit(&tidy);
    return r.taken > 0 ? DUN_OK : DUN_E_MALFORMED;
}

/* ---- sets ---- */

struct jwk {
    struct dun_slice kty, use, alg, crv, n, e, x, y; /* decoded */
    struct dun_slice kid, key_ops;                   /* raw */
};

#define AT(member) offsetof(struct jwk, member)
static const struct json_field fields[] = {
    {"kid", JSON_FIELD_RAW, AT(kid)},  {"kty", JSON_FIELD_TEXT, AT(kty)},
    {"use", JSON_FIELD_TEXT, AT(use)}, {"key_ops", JSON_FIELD_RAW, AT(key_ops)},
    {"alg", JSON_FIELD_TEXT, AT(alg)}, {"crv", JSON_FIELD_TEXT, AT(crv)},
    {"n", JSON_FIELD_TEXT, AT(n)},     {"e", JSON_FIELD_TEXT, AT(e)},
    {"x", JSON_FIELD_TEXT, AT(x)},     {"y", JSON_FIELD_TEXT, AT(y)}};
#undef AT

/* Base64 in either alphabet, with or without padding and line breaks. Returns 0 if it is none. */
static size_t read_bytes(struct dun_slice text, uint8_t out[NUMBER_MAX])
{
    uint8_t digits[2 * NUMBER_MAX];
    size_t count = 0, len = 0;
    if (text.len > sizeof digits) return 0;
    for (size_t i = 0; i < text.len; i++) {
        uint8_t c = text.data[i];
        if (c == '=' || c == '\n' || c == '\r') continue;
        digits[count++] = c == '+' ? '-' : c == '/' ? '_' : c;
    }
    return base64_read(dun_slice(digits, count), BASE64_URL, out, NUMBER_MAX, &len) ? len : 0;
}

static BIGNUM *read_number(struct dun_slice text)
{
    uint8_t bytes[NUMBER_MAX];
    size_t len = read_bytes(text, bytes);
    return len == 0 ? NULL : BN_bin2bn(bytes, (int)len, NULL);
}

static EVP_PKEY *from_params(const char *type, OSSL_PARAM_BLD *b)
{
    OSSL_PARAM *params = OSSL_PARAM_BLD_to_param(b);
    EVP_PKEY_CTX *ctx = EVP_PKEY_CTX_new_from_name(NULL, type, NULL);
    EVP_PKEY *key = NULL;
    if (params != NULL && ctx != NULL && EVP_PKEY_fromdata_init(ctx) == 1)
        (void)EVP_PKEY_fromdata(ctx, &key, EVP_PKEY_PUBLIC_KEY, params);
    EVP_PKEY_CTX_free(ctx);
    OSSL_PARAM_free(params);
    return key;
}

static EVP_PKEY *rsa_key(const struct jwk *m)
{
    BIGNUM *n = read_number(m->n), *e = read_number(m->e);
    OSSL_PARAM_BLD *b = OSSL_PARAM_BLD_new();
    EVP_PKEY *key = NULL;
    if (n != NULL && e != NULL && OSSL_PARAM_BLD_push_BN(b, OSSL_PKEY_PARAM_RSA_N, n) == 1 &&
        OSSL_PARAM_BLD_push_BN(b, OSSL_PKEY_PARAM_RSA_E, e) == 1)
        key = from_params("RSA", b);
    OSSL_PARAM_BLD_free(b);
    BN_free(n);
    BN_free(e);
    return key;
}

/* Libraries drop the leading zeros of a coordinate, or add one for the sign. */
static EVP_PKEY *ec_key(const struct jwk *m, const struct curve *curve)
{
    uint8_t point[1 + 2 * COORDINATE_MAX] = {POINT_CONVERSION_UNCOMPRESSED};
    BIGNUM *x = read_number(m->x), *y = read_number(m->y);
    OSSL_PARAM_BLD *b = OSSL_PARAM_BLD_new();
    EVP_PKEY *key = NULL;
    if (x != NULL && y != NULL && BN_bn2binpad(x, point + 1, curve->bytes) > 0 &&
        BN_bn2binpad(y, point + 1 + curve->bytes, curve->bytes) > 0 &&
        OSSL_PARAM_BLD_push_utf8_string(b, OSSL_PKEY_PARAM_GROUP_NAME, curve->group, 0) == 1 &&
        OSSL_PARAM_BLD_push_octet_string(b, OSSL_PKEY_PARAM_PUB_KEY, point,
                                         1 + 2 * (size_t)curve->bytes) == 1)
        key = from_params("EC", b);
    OSSL_PARAM_BLD_free(b);
    BN_free(x);
    BN_free(y);
    return key;
}

static EVP_PKEY *ed25519_key(const struct jwk *m)
{
    uint8_t x[NUMBER_MAX];
    if (read_bytes(m->x, x) != ED25519_BYTES) return NULL;
    return EVP_PKEY_new_raw_public_key(EVP_PKEY_ED25519, NULL, x, ED25519_BYTES);
}

/* Three members can say what a key is for. A set that was made from private keys says "sign". */
static bool is_for_signatures(const struct jwk *m)
{
    struct json_iter it;
    struct json_member op;
    bool listed = false, signs = false;
    if (m->use.len > 0 && !dun_slice_is(m->use, "sig")) return false;
    if (dun_slice_starts(m->alg, "RSA-OAEP") || dun_slice_starts(m->alg, "ECDH-ES") ||
        dun_slice_is(m->alg, "RSA1_5"))
        return false;
    if (json_array(m->key_ops, &it) != DUN_OK) /* one word in place of the list */
        return !dun_slice_is(m->key_ops, "\"encrypt\"") && !dun_slice_is(m->key_ops, "\"wrapKey\"");
    while (json_next_item(&it, &op)) {
        listed = true;
        signs |= dun_slice_is(op.value, "\"verify\"") || dun_slice_is(op.value, "\"sign\"");
    }
    return signs || !listed;
}

static const char *add_jwk(struct reading *r, const struct jwk *m, struct dun_slice kid)
{
    const struct curve *curve = NULL;
    EVP_PKEY *public;
    for (size_t i = 0; i < CURVES; i++)
        if (dun_slice_is(m->crv, curves[i].name)) curve = &curves[i];
    bool ec = dun_slice_is(m->kty, "EC"), okp = dun_slice_is(m->kty, "OKP");
    if (m->kty.len == 0 || ((ec || okp) && m->crv.len == 0)) return damaged;
    if (!is_for_signatures(m)) return for_encryption;
    if (dun_slice_is(m->kty, "oct"))
        return "it is a secret, which a set would show to everybody; use token.hmac_secret";
    if (dun_slice_is(m->kty, "RSA"))
        public = rsa_key(m);
    else if (ec && curve != NULL)
        public = ec_key(m, curve);
    else if (okp && dun_slice_is(m->crv, "Ed25519"))
        public = ed25519_key(m);
    else
        return other_kind;
    const char *why = add_public(r, public, m->alg, kid);
    EVP_PKEY_free(public);
    return why;
}

static void add_item(struct reading *r, struct dun_slice item)
{
    struct dun_buf scratch = {0};
    struct dun_slice kid = {0};
    struct jwk m = {0};
    dun_buf_reserve(&scratch, item.len);
    dun_err e = json_obj_read(item, fields, sizeof fields / sizeof fields[0], &scratch, &m);
    if (e == DUN_OK) e = jwt_key_read_id(m.kid, &scratch, &kid);
    count_key(r, kid, e == DUN_OK ? add_jwk(r, &m, kid) : damaged);
    dun_buf_deinit(&scratch);
}

dun_err jwt_keyring_add_set(struct jwt_keyring *ring, struct dun_slice json,
                            struct jwt_key_report report)
{
    struct reading r = {.ring = ring, .report = report};
    struct json_member keys, item;
    struct json_iter it;
    json = utf8_skip_bom(json);
    if (json_check_type(json, JSON_OBJECT) != DUN_OK || !json_find(json, "keys", &keys) ||
        json_array(keys.value, &it) != DUN_OK)
        return DUN_E_MALFORMED;
    while (json_next_item(&it, &item))
        add_item(&r, item.value);
    /* A set without keys withdraws the earlier ones, so damage must not pass for that. */
    return r.taken == 0 && r.any_damaged ? DUN_E_MALFORMED : DUN_OK;
}
