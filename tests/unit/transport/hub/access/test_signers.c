/* Claims of transport/hub/access/signers.h. */
#include "tests/unit/transport/hub_fixture.h"

#include "transport/hub/access/signers.h"

/* Each letter of @secrets is a key. The last @fetched ones are a provider's. */
static void reload(struct fx *f, const char *secrets, uint32_t fetched, const char *audience)
{
    static struct hub_options both[2];
    struct hub_options *o = &both[f->hub.options == &both[0]];
    *o = f->options;
    o->token_key_count = (uint32_t)strlen(secrets);
    for (uint32_t i = 0; i < o->token_key_count; i++)
        o->token_keys[i] = jwt_key_of_secret(dun_slice(secrets + i, 1));
    o->fetched_key_count = fetched;
    o->audience = audience;
    hub_set_options(&f->hub, o);
}

static uint8_t add(struct fx *f, uint8_t key_index, const char *aud)
{
    return signers_add(&f->hub,
                       &(struct jwt_claims){.key_index = key_index, .aud = dun_slice_str(aud)});
}

static void only_a_configured_key_that_is_gone_is_withdrawn(void **state)
{
    (void)state;
    struct fx *f = fx_create();
    struct jwt_policy former = {0};
    reload(f, "abp", 1, NULL);
    uint8_t a = add(f, 0, ""), b = add(f, 1, ""), p = add(f, 2, "");
    reload(f, "cbaq", 1, NULL);
    assert_int_equal(add(f, 2, ""), a);
    assert_false(signers_is_withdrawn(&f->hub, a) || signers_is_withdrawn(&f->hub, p));
    assert_false(signers_former_policy(&f->hub, &former));

    reload(f, "b", 0, NULL);
    assert_true(signers_is_withdrawn(&f->hub, a));
    assert_false(signers_is_withdrawn(&f->hub, b) || signers_is_withdrawn(&f->hub, p));
    assert_true(signers_former_policy(&f->hub, &former));
    assert_int_equal(former.key_count, 4);
    f->hub.now_ms += 3600000;
    assert_false(signers_former_policy(&f->hub, &former));
    fx_destroy(f);
}

static void a_full_table_errs_towards_ending_and_is_reused_after_the_review(void **state)
{
    (void)state;
    struct fx *f = fx_create();
    char aud[16];
    reload(f, "a", 0, NULL);
    uint8_t kept = add(f, 0, "[\"x\",\"app\"]"), last = 0;
    for (int i = 0; i < 2 * UINT8_MAX; i++) {
        (void)snprintf(aud, sizeof aud, "\"%d\"", i);
        last = add(f, 0, aud);
    }
    reload(f, "ba", 0, NULL);
    assert_false(signers_is_withdrawn(&f->hub, last));
    reload(f, "a", 0, "app");
    for (int n = 1; n <= UINT8_MAX; n++)
        assert_int_equal(signers_is_withdrawn(&f->hub, (uint8_t)n), n != kept);

    session_begin_review(&f->hub);
    assert_int_equal(add(f, 0, "\"app\""), last);
    assert_false(session_review_some(&f->hub));
    uint8_t fresh = add(f, 0, "\"app\"");
    assert_true(fresh != last && fresh != kept && !signers_is_withdrawn(&f->hub, fresh));
    fx_destroy(f);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(only_a_configured_key_that_is_gone_is_withdrawn),
        cmocka_unit_test(a_full_table_errs_towards_ending_and_is_reused_after_the_review),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
