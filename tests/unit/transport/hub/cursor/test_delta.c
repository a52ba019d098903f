/* tests/unit/transport/hub/cursor/test_delta.c: a message is told as a change only to those who have had
 * the one before it. */
#include "tests/unit/transport/hub_fixture.h"

static struct hub_namespace lean[DUN_COUNT(fx_namespaces)];

static struct fx *create(void)
{
    struct fx *f = fx_create();
    memcpy(lean, fx_namespaces, sizeof lean);
    for (size_t i = 0; i < DUN_COUNT(lean); i++)
        lean[i].allowed_delta_types = 1;
    f->options.namespaces = lean;
    return f;
}

/* Publishes a long text that differs from the others in two characters. */
static void publish(struct fx *f, const char *which)
{
    char text[400];
    memset(text, 'x', sizeof text);
    text[0] = text[sizeof text - 2] = '"';
    text[sizeof text - 1] = '\0';
    memcpy(text + 100, which, 2);
    fx_publish(f, "open:a", text);
}

static struct fx_client *subscribe(struct fx *f)
{
    struct fx_client *c = fx_ws(f, true);
    fx_say(c, "{\"id\":2,\"subscribe\":{\"channel\":\"open:a\",\"delta\":\"fossil\"}}");
    fx_has(fx_text(c), "\"delta\":true");
    return c;
}

static void the_first_message_after_an_epoch_is_whole(void **state)
{
    (void)state;
    struct fx *f = create();
    struct fx_client *c = subscribe(f);
    publish(f, "A1");
    fx_has(fx_text(c), "xxA1xx");
    publish(f, "A2");
    fx_has(fx_text(c), "\"delta\":true");
    fx_set_epoch(f, 0xabd);
    publish(f, "B1");
    fx_has(fx_text(c), "xxB1xx");
    publish(f, "B2");
    fx_has(fx_text(c), "\"delta\":true");
    fx_client_destroy(c);
    fx_destroy(f);
}

static void many_subscribers_share_a_message(void **state)
{
    (void)state;
    enum { EACH = 20 };
    struct fx *f = create();
    struct fx_client *c[2 * EACH];
    for (int i = 0; i < EACH; i++) {
        c[2 * i] = subscribe(f);
        c[2 * i + 1] = fx_ws(f, true);
        fx_say(c[2 * i + 1], "{\"id\":2,\"subscribe\":{\"channel\":\"open:a\"}}");
    }
    publish(f, "A1");
    uint64_t before = f->hub.encoded;
    publish(f, "A2");
    assert_int_equal(f->hub.encoded - before, 2);
    hub_check(&f->hub);
    for (int i = 0; i < 2 * EACH; i++)
        fx_client_destroy(c[i]);
    fx_destroy(f);
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(the_first_message_after_an_epoch_is_whole),
                                       cmocka_unit_test(many_subscribers_share_a_message)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
