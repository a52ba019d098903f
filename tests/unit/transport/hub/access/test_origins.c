/* Claims of transport/hub/access/origins.h. */
#include "tests/unit/transport/hub_fixture.h"

#include "transport/hub/access/origins.h"

static void reload(struct fx *f, const char *first, const char *second)
{
    static struct hub_options both[2];
    struct hub_options *o = &both[f->hub.options == &both[0]];
    *o = f->options;
    o->origins[0] = first;
    o->origins[1] = second;
    o->origin_count = 2;
    hub_set_options(&f->hub, o);
}

static uint16_t number_of(const struct fx *f, const char *origin)
{
    return origins_number(&f->hub, dun_slice_str(origin));
}

static void only_an_entry_that_is_gone_is_withdrawn(void **state)
{
    (void)state;
    struct fx *f = fx_create();
    f->options.origins[0] = "https://a.example";
    f->options.origins[1] = "https://*.b.example";
    f->options.origin_count = 2;
    uint16_t a = number_of(f, "https://a.example"), b = number_of(f, "https://x.b.example");
    assert_int_equal(number_of(f, "https://c.example"), 0);

    reload(f, "https://*.b.example", "https://c.example");
    uint16_t c = number_of(f, "https://c.example");
    assert_true(origins_is_withdrawn(&f->hub, a));
    assert_false(origins_is_withdrawn(&f->hub, b) || origins_is_withdrawn(&f->hub, c));
    assert_false(origins_is_withdrawn(&f->hub, 0));

    reload(f, "https://d.example", "https://*.b.example");
    assert_true(origins_is_withdrawn(&f->hub, a) && origins_is_withdrawn(&f->hub, c));
    assert_int_equal(number_of(f, "https://y.b.example"), b);
    fx_destroy(f);
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(only_an_entry_that_is_gone_is_withdrawn)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
