/* Claims of transport/hub/cursor/sub.c about messages with skip_history, at a client that is slow. */
#include "tests/unit/transport/hub_fixture.h"

static void publish_skipped(struct fx *f, struct dun_slice data)
{
    struct store_result r;
    struct store_op op = {.type = STORE_OP_PUBLISH};
    op.publish.channel = dun_slice_str("a");
    op.publish.data = data;
    op.publish.options.skip_history = true;
    struct dun_blob *blob = fx_encode(&op);
    struct store_msg *m = fx_apply(f, blob, &r);
    hub_deliver(&f->hub, &m, 1);
    store_msg_unref(m);
    dun_blob_unref(blob);
}

static struct fx_client *blocked_subscriber(struct fx *f)
{
    struct fx_client *c = fx_ws(f, true);
    fx_say(c, "{\"id\":2,\"subscribe\":{\"channel\":\"a\"}}");
    fx_text(c);
    session_set_blocked(&c->s, true);
    return c;
}

static void a_cursor_that_is_behind_gets_it_and_all_of_the_log(void **state)
{
    struct fx *f = fx_create();
    struct fx_client *c = blocked_subscriber(f);
    (void)state;
    fx_publish(f, "a", "1");
    publish_skipped(f, dun_slice_str("77"));
    fx_publish(f, "a", "2");
    session_set_blocked(&c->s, false);
    const char *got = fx_text(c);
    fx_has(got, "\"data\":77,\"time\"");
    fx_has(got, "\"data\":1,\"offset\":1");
    fx_has(got, "\"data\":2,\"offset\":2");
    fx_lacks(got, "unsubscribe");
    fx_client_destroy(c);
    fx_destroy(f);
}

static void a_client_that_does_not_read_them_is_closed(void **state)
{
    static char digits[60000];
    struct fx *f = fx_create();
    struct fx_client *c = blocked_subscriber(f);
    (void)state;
    memset(digits, '1', sizeof digits);
    for (int i = 0; i < 40; i++)
        publish_skipped(f, dun_slice(digits, sizeof digits));
    assert_int_not_equal(c->s.phase, SESSION_OPEN);
    assert_int_equal(counter_get(&f->hub.counters, COUNTER_SHED), 1);
    assert_true(c->s.out_bytes < SESSION_OUT_MAX + 2 * sizeof digits);
    fx_client_destroy(c);
    fx_destroy(f);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_cursor_that_is_behind_gets_it_and_all_of_the_log),
        cmocka_unit_test(a_client_that_does_not_read_them_is_closed),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
