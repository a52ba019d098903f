#include "codec_test.h"

#include "base/limits.h"
#include "transport/codec/jwt.h"

#include <sodium.h>

enum { NOW = 1000 };

static const struct jwt_key *key256(void)
{
    static struct jwt_key k = {.alg = JWT_HS256};
    k.secret = S("secret");
    return &k;
}

static struct jwt_policy policy; /* check() sets the kind, the keys and the time */
static struct jwt_refusal refusal;

static dun_err check(struct dun_slice token, enum jwt_kind kind, const struct jwt_key *keys,
                     size_t key_count, struct dun_buf *scratch, struct jwt_claims *out)
{
    policy.kind = kind;
    policy.keys = keys;
    policy.key_count = key_count;
    policy.now_s = NOW;
    return jwt_verify(token, &policy, scratch, out, &refusal);
}

/* Sign @claims, verify with @keys. */
static dun_err verify(const char *claims, enum jwt_kind kind, struct dun_buf *scratch,
                      struct jwt_claims *out)
{
    struct dun_buf t = {0};
    jwt_sign(&t, key256(), S(claims));
    scratch->len = 0;
    dun_err e = check(dun_buf_view(&t), kind, key256(), 1, scratch, out);
    dun_buf_deinit(&t);
    return e;
}

static void the_well_known_example_verifies(void **state)
{
    (void)state;
    static const char token[] =
        "eyJhbGciOiJIUzI1NiIsInR5cCI6IkpXVCJ9."
        "eyJzdWIiOiIxMjM0NTY3ODkwIiwibmFtZSI6IkpvaG4gRG9lIiwiaWF0IjoxNTE2MjM5MDIyfQ."
        "SflKxwRJSMeKKF2QT4fwpMeJf36POk6yJV_adQssw5c";
    struct jwt_key k = {.alg = JWT_HS256, .secret = S("your-256-bit-secret")};
    struct dun_buf s = {0};
    struct jwt_claims c;
    assert_int_equal(check(S(token), JWT_CONNECTION, &k, 1, &s, &c), DUN_OK);
    ASSERT_SLICE(c.sub, "1234567890");
    k.secret = S("your-256-bit-secreT");
    assert_int_equal(check(S(token), JWT_CONNECTION, &k, 1, &s, &c), DUN_E_DENIED);
    dun_buf_deinit(&s);
}

static void claims_decide(void **state)
{
    (void)state;
    static const struct {
        const char *claims;
        enum jwt_kind kind;
        dun_err want;
    } t[] = {
        {"{}", JWT_CONNECTION, DUN_OK},
        {"{\"sub\":\"u\"}", JWT_CONNECTION, DUN_OK},
        {"{\"sub\":1}", JWT_CONNECTION, DUN_E_MALFORMED},
        {"{\"sub\":null}", JWT_CONNECTION, DUN_OK},
        {"{\"channel\":null,\"channels\":null,\"subs\":null,\"iss\":null}", JWT_CONNECTION, DUN_OK},
        {"{\"channels\":{},\"subs\":[ ],\"override\":[]}", JWT_CONNECTION, DUN_OK},
        {"{\"client\":{\"id\":7}}", JWT_CONNECTION, DUN_OK},
        {"{\"channel\":\"c\",\"client\":7}", JWT_SUBSCRIPTION, DUN_E_MALFORMED},
        {"{\"expire_at\":-1}", JWT_CONNECTION, DUN_E_MALFORMED},
        {"{\"exp\":\"soon\"}", JWT_CONNECTION, DUN_E_MALFORMED},
        {"{\"exp\":\"\"}", JWT_CONNECTION, DUN_E_MALFORMED},
        {"{\"exp\":\"999.5\"}", JWT_CONNECTION, DUN_E_EXPIRED},
        {"{\"nbf\":-62135596800}", JWT_CONNECTION, DUN_OK}, /* the zero time of Go */
        {"{\"exp\":1001}", JWT_CONNECTION, DUN_OK},
        {"{\"exp\":1001.5}", JWT_CONNECTION, DUN_OK},
        {"{\"exp\":1000}", JWT_CONNECTION, DUN_E_EXPIRED},
        {"{\"exp\":0}", JWT_CONNECTION, DUN_E_EXPIRED},
        {"{\"exp\":\"1001\"}", JWT_CONNECTION, DUN_OK},
        {"{\"exp\":1e10}", JWT_CONNECTION, DUN_OK},
        {"{\"exp\":1.0015E+3}", JWT_CONNECTION, DUN_OK},
        {"{\"exp\":10009e-1}", JWT_CONNECTION, DUN_E_EXPIRED}, /* 1000 */
        {"{\"exp\":253402300799,\"expire_at\":999999999999}", JWT_CONNECTION, DUN_OK},
        {"{\"exp\":1e30}", JWT_CONNECTION, DUN_E_TOO_BIG},
        {"{\"exp\":1000000000000}", JWT_CONNECTION, DUN_E_TOO_BIG},
        {"{\"exp\":\"1798160400000.5\"}", JWT_CONNECTION, DUN_E_TOO_BIG},
        {"{\"exp\":1798160400000,\"expire_at\":1001}", JWT_CONNECTION, DUN_E_TOO_BIG},
        {"{\"expire_at\":1798160400000000000}", JWT_CONNECTION, DUN_E_TOO_BIG},
        {"{\"nbf\":1.7981604e12}", JWT_CONNECTION, DUN_E_TOO_BIG},
        {"{\"iat\":1798160400000}", JWT_CONNECTION, DUN_OK},
        {"{\"iat\":\"today\",\"info\":{\"exp\":1798160400000}}", JWT_CONNECTION, DUN_OK},
        {"{\"exp\":-1e3}", JWT_CONNECTION, DUN_E_EXPIRED},
        {"{\"exp\":-1}", JWT_CONNECTION, DUN_E_EXPIRED},
        {"{\"nbf\":1000}", JWT_CONNECTION, DUN_OK},
        {"{}", JWT_EITHER, DUN_OK},
        {"{\"channel\":\"c\"}", JWT_EITHER, DUN_OK},
        {"{\"channel\":\"\"}", JWT_EITHER, DUN_OK},
        {"{\"nbf\":1001}", JWT_CONNECTION, DUN_E_EXPIRED},
        {"{\"channel\":\"c\"}", JWT_CONNECTION, DUN_E_DENIED},
        {"{\"channel\":\"\"}", JWT_CONNECTION, DUN_OK},
        {"{\"channel\":\"c\"}", JWT_SUBSCRIPTION, DUN_OK},
        {"{\"channel\":\"\"}", JWT_SUBSCRIPTION, DUN_E_DENIED},
        {"{\"sub\":\"u\"}", JWT_SUBSCRIPTION, DUN_E_DENIED},
        {"{\"channels\":[\"a\",1]}", JWT_CONNECTION, DUN_E_MALFORMED},
        {"{\"channels\":[\"a\",\"b\"]}", JWT_CONNECTION, DUN_OK},
        {"{\"subs\":{\"a\":1}}", JWT_CONNECTION, DUN_E_MALFORMED},
        {"{\"acl\":{\"subscribe\":[\"@a:#\"],\"publish\":[]}}", JWT_CONNECTION, DUN_OK},
        {"{\"acl\":{\"subscribe\":null,\"publish\":{},\"paths\":1}}", JWT_CONNECTION, DUN_OK},
        {"{\"b64info\":\"e30=\"}", JWT_CONNECTION, DUN_OK},
        {"{\"b64info\":\"e30\"}", JWT_CONNECTION, DUN_E_MALFORMED},
        {"{\"b64info\":\"Ag==\"}", JWT_CONNECTION, DUN_E_MALFORMED}, /* not JSON */
    };
    struct dun_buf s = {0};
    struct jwt_claims c;
    for (size_t i = 0; i < DUN_COUNT(t); i++) {
        ROW(i, verify(t[i].claims, t[i].kind, &s, &c) == t[i].want);
        ROW(i, (refusal.claim == NULL) == (t[i].want == DUN_OK));
        ROW(i, refusal.claim == NULL || t[i].kind == JWT_SUBSCRIPTION ||
                   strstr(t[i].claims, refusal.claim) != NULL);
    }
    dun_buf_deinit(&s);
}

static void no_grant_ends_in_milliseconds(void **state)
{
    (void)state;
    static const char subs[] = "{\"subs\":{\"a\":[],\"b\":{\"expire_at\":1798160400000}}}";
    struct dun_buf s = {0};
    struct jwt_claims c;
    assert_int_equal(verify(subs, JWT_CONNECTION, &s, &c), DUN_E_TOO_BIG);
    assert_string_equal(refusal.claim, "subs.*.expire_at");
    ASSERT_SLICE(refusal.value, "1798160400000");
    assert_int_equal(jwt_read_claims(dun_slice_str(subs), &s, &c), DUN_E_TOO_BIG);
    assert_int_equal(jwt_read_claims(S("{\"expire_at\":1.8e12}"), &s, &c), DUN_E_TOO_BIG);
    dun_buf_deinit(&s);
}

static void an_acl_of_another_form_is_ignored(void **state)
{
    (void)state;
    struct dun_buf s = {0};
    struct jwt_claims c;
    static const char *const others[] = {
        "{\"acl\":[{\"topic\":\"#\"}]}", "{\"acl\":\"@a:#\"}", "{\"acl\":{\"sub\":[\"@a:#\"]}}",
        "{\"acl\":{\"subscribe\":\"@a:#\"}}", "{\"acl\":{\"publish\":[\"a\",1]}}"};
    for (size_t i = 0; i < DUN_COUNT(others); i++) {
        ROW(i, verify(others[i], JWT_CONNECTION, &s, &c) == DUN_OK);
        ROW(i, dun_slice_is(c.acl, JWT_ACL_UNUSABLE));
    }
    assert_int_equal(verify("{\"acl\":[]}", JWT_CONNECTION, &s, &c), DUN_OK);
    assert_int_equal(c.acl.len, 0);
    assert_int_equal(verify("{\"acl\":{\"publish\":[\"a\"]}}", JWT_CONNECTION, &s, &c), DUN_OK);
    ASSERT_SLICE(c.acl, "{\"publish\":[\"a\"]}");
    dun_buf_deinit(&s);
}

static void each_list_of_an_acl_has_at_most_64_entries(void **state)
{
    (void)state;
    static const char *const lists[] = {"subscribe", "publish"};
    struct dun_buf json = {0}, s = {0};
    struct jwt_claims c;
    for (size_t i = 0; i < DUN_COUNT(lists); i++)
        for (uint32_t count = 64; count <= 65; count++, json.len = s.len = 0) {
            dun_buf_printf(&json, "{\"acl\":{\"%s\":[\"a\"", lists[i]);
            for (uint32_t n = 1; n < count; n++)
                dun_buf_str(&json, ",\"a\"");
            dun_buf_str(&json, "]}}");
            ROW(i, jwt_read_claims(dun_buf_view(&json), &s, &c) == DUN_OK);
            ROW(i, dun_slice_is(c.acl, JWT_ACL_UNUSABLE) == (count == 65));
        }
    dun_buf_deinit(&json);
    dun_buf_deinit(&s);
}

static void claims_come_out(void **state)
{
    (void)state;
    struct dun_buf s = {0};
    struct jwt_claims c;
    assert_int_equal(verify("{\"sub\":\"\\u0075\\u0031\",\"exp\":2000,\"expire_at\":0,"
                            "\"info\":{\"n\":1.10},\"client\":\"x\",\"channel\":\"c\\n\","
                            "\"b64data\":\"WzFd\",\"meta\":5,\"iss\":\"i\",\"aud\":[\"a\"]}",
                            JWT_SUBSCRIPTION, &s, &c),
                     DUN_OK);
    ASSERT_SLICE(c.sub, "u1");
    ASSERT_SLICE(c.channel, "c\n");
    ASSERT_SLICE(c.info, "{\"n\":1.10}");
    ASSERT_SLICE(c.data, "[1]");
    ASSERT_SLICE(c.client, "x");
    ASSERT_SLICE(c.aud, "[\"a\"]");
    assert_true(c.has_expire_at && jwt_expires_at_s(&c) == 0 && c.exp_s == 2000);
    assert_int_equal(verify("{\"exp\":2000}", JWT_CONNECTION, &s, &c), DUN_OK);
    assert_true(jwt_expires_at_s(&c) == 2000 && c.sub.len == 0);
    assert_int_equal(verify("{\"expire_at\":0.5}", JWT_CONNECTION, &s, &c), DUN_OK);
    assert_int_equal(jwt_expires_at_s(&c), 1); /* 0 would mean never */
    assert_int_equal(
        verify("{\"subs\":{\"a\":[],\"b\":{\"info\":[]},\"c\":null}}", JWT_CONNECTION, &s, &c),
        DUN_OK);
    ASSERT_SLICE(c.subs, "{\"a\":{},\"b\":{\"info\":[]},\"c\":{}}");
    dun_buf_deinit(&s);
}

static void every_key_of_a_rotation_and_only_its_algorithm_counts(void **state)
{
    (void)state;
    struct jwt_key keys[] = {{.alg = JWT_HS512, .secret = S("new")},
                             {.alg = JWT_HS256, .secret = S("old")}};
    struct dun_buf t = {0}, s = {0};
    struct jwt_claims c;
    for (size_t i = 0; i < 2; i++) {
        t.len = s.len = 0;
        jwt_sign(&t, &keys[i], S("{\"sub\":\"u\"}"));
        assert_int_equal(check(dun_buf_view(&t), JWT_CONNECTION, keys, 2, &s, &c), DUN_OK);
        assert_int_equal(check(dun_buf_view(&t), JWT_CONNECTION, &keys[1 - i], 1, &s, &c),
                         DUN_E_DENIED);
        struct jwt_key other = {.alg = keys[1 - i].alg,
                                .secret = keys[i].secret}; /* right secret, wrong alg */
        assert_int_equal(check(dun_buf_view(&t), JWT_CONNECTION, &other, 1, &s, &c), DUN_E_DENIED);
    }
    assert_int_equal(check(dun_buf_view(&t), JWT_CONNECTION, keys, 0, &s, &c), DUN_E_DENIED);
    dun_buf_deinit(&t);
    dun_buf_deinit(&s);
}

static void tampering_and_truncation_never_verify(void **state)
{
    (void)state;
    struct dun_buf t = {0}, s = {0};
    struct jwt_claims c;
    jwt_sign(&t, key256(), S("{\"sub\":\"user\"}"));
    for (size_t n = 0; n < t.len; n++) {
        uint8_t *p = exact(dun_slice(t.data, n));
        s.len = 0;
        assert_int_not_equal(check(dun_slice(p, n), JWT_CONNECTION, key256(), 1, &s, &c), DUN_OK);
        free(p);
    }
    for (size_t i = 0; i < t.len; i++) {
        for (unsigned bit = 0; bit < 8; bit++) {
            t.data[i] ^= (uint8_t)(1u << bit);
            s.len = 0;
            assert_int_not_equal(check(dun_buf_view(&t), JWT_CONNECTION, key256(), 1, &s, &c),
                                 DUN_OK);
            t.data[i] ^= (uint8_t)(1u << bit);
        }
    }
    dun_buf_deinit(&t);
    dun_buf_deinit(&s);
}

static void hostile_tokens_are_refused(void **state)
{
    (void)state;
    static const struct {
        const char *token;
        dun_err want;
    } t[] = {
        {"", DUN_E_MALFORMED},
        {"..", DUN_E_MALFORMED},
        {"a.b", DUN_E_MALFORMED},
        {"a.b.c.d", DUN_E_MALFORMED},
        {"eyJhbGciOiJub25lIn0.e30.", DUN_E_DENIED},  /* alg none */
        {"eyJhbGciOiJIUzI1NiJ9.e30.", DUN_E_DENIED}, /* no signature */
        {"eyJhbGciOiJIUzI1NiJ9.e30.====", DUN_E_MALFORMED},
        {"eyJhbGciOjF9.e30.AA", DUN_E_MALFORMED},                        /* alg 1 */
        {"e30.e30.AA", DUN_E_MALFORMED},                                 /* no alg */
        {"W10.e30.AA", DUN_E_MALFORMED},                                 /* header is an array */
        {"eyJhbGciOiJIUzI1NiIsImNyaXQiOlsieCJdfQ.e30.AA", DUN_E_DENIED}, /* crit */
    };
    struct dun_buf s = {0}, big = {0};
    struct jwt_claims c;
    for (size_t i = 0; i < DUN_COUNT(t); i++) {
        s.len = 0;
        ROW(i, check(S(t[i].token), JWT_CONNECTION, key256(), 1, &s, &c) == t[i].want);
    }
    while (big.len <= DUN_TOKEN_MAX)
        dun_buf_byte(&big, 'a');
    assert_int_equal(check(dun_buf_view(&big), JWT_CONNECTION, key256(), 1, &s, &c), DUN_E_TOO_BIG);
    dun_buf_deinit(&s);
    dun_buf_deinit(&big);
}

static void a_token_names_its_issuer_and_audience(void **state)
{
    (void)state;
    static const struct {
        const char *aud;
        bool ours;
    } t[] = {{"\"us\"", true},
             {"[\"them\",\"us\"]", true},
             {" [ \"\\u0075s\" ] ", true},
             {"", false},
             {"[]", false},
             {"\"them\"", false},
             {"[\"them\",7]", false},
             {"null", false},
             {"{\"a\":\"us\"}", false}};
    struct dun_buf s = {0};
    struct jwt_claims c;
    char claims[96];
    for (size_t i = 0; i < DUN_COUNT(t); i++) {
        snprintf(claims, sizeof claims, "{\"iss\":\"it\"%s%s}", t[i].aud[0] ? ",\"aud\":" : "",
                 t[i].aud);
        policy = (struct jwt_policy){.issuer = "it", .audience = "us"};
        ROW(i, verify(claims, JWT_CONNECTION, &s, &c) == (t[i].ours ? DUN_OK : DUN_E_DENIED));
        ROW(i, t[i].ours || strcmp(refusal.claim, "aud") == 0);
        policy = (struct jwt_policy){.issuer = "other"};
        ROW(i, verify(claims, JWT_CONNECTION, &s, &c) == DUN_E_DENIED);
        ROW(i, strcmp(refusal.claim, "iss") == 0 && dun_slice_is(refusal.value, "\"it\""));
    }
    policy = (struct jwt_policy){0};
    dun_buf_deinit(&s);
}

static void the_leeway_is_for_the_start_only(void **state)
{
    (void)state;
    struct dun_buf s = {0};
    struct jwt_claims c;
    policy.leeway_s = 30;
    assert_int_equal(verify("{\"nbf\":1030}", JWT_CONNECTION, &s, &c), DUN_OK);
    assert_int_equal(verify("{\"nbf\":1031}", JWT_CONNECTION, &s, &c), DUN_E_EXPIRED);
    assert_true(refusal.early);
    assert_int_equal(verify("{\"exp\":1000}", JWT_CONNECTION, &s, &c), DUN_E_EXPIRED);
    assert_false(refusal.early);
    policy.leeway_s = 0;
    dun_buf_deinit(&s);
}

int main(void)
{
    if (sodium_init() < 0) return 1;
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(the_well_known_example_verifies),
        cmocka_unit_test(claims_decide),
        cmocka_unit_test(no_grant_ends_in_milliseconds),
        cmocka_unit_test(an_acl_of_another_form_is_ignored),
        cmocka_unit_test(each_list_of_an_acl_has_at_most_64_entries),
        cmocka_unit_test(claims_come_out),
        cmocka_unit_test(the_leeway_is_for_the_start_only),
        cmocka_unit_test(every_key_of_a_rotation_and_only_its_algorithm_counts),
        cmocka_unit_test(tampering_and_truncation_never_verify),
        cmocka_unit_test(hostile_tokens_are_refused),
        cmocka_unit_test(a_token_names_its_issuer_and_audience),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
