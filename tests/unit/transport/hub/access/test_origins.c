/* Claims of transport/hub/access/origins.h. */
#include "tests/unit/transport/hub_fixture.h"

#include "transport/hub/access/origins.h"

static struct fx *f;

static void allow(const char *first, const char *second)
{
    static struct hub_options both[2];
    struct hub_options *o = &both[f->hub.options == &both[0]];
    *o = f->options;
    o->insecure = false;
    o->origins[0] = first;
    o->origins[1] = second;
    o->origin_count = 2;
    hub_set_options(&f->hub, o);
}

static struct fx_client *page_of(const char *origin)
{
    struct fx_client *c = fx_client(f);
    assert_true(origins_admit(&c->s, dun_slice_str(origin), dun_slice_str("own.example")));
    return c;
}

static void expect_open(struct fx_client *c, bool is_open)
{
    assert_int_equal(c->s.phase == SESSION_OPEN, is_open);
    fx_client_destroy(c);
}

static void only_a_page_that_nothing_admits_any_more_is_closed(void **state)
{
    (void)state;
    f = fx_create();
    allow("*", "https://a.example");
    struct fx_client *listed = page_of("https://a.example");
    struct fx_client *covered = page_of("https://x.b.example");
    struct fx_client *own = page_of("https://own.example");
    struct fx_client *other = page_of("https://c.example");
    allow("https://*.b.example", "https://a.example");
    expect_open(listed, true);
    expect_open(covered, true);
    expect_open(own, true);
    expect_open(other, false);
    fx_destroy(f);
}

static void a_full_table_errs_towards_closing(void **state)
{
    char origin[32];
    (void)state;
    f = fx_create();
    allow("https://*.b.example", "https://a.example");
    for (int i = 0; i < 20000; i++) {
        (void)snprintf(origin, sizeof origin, "https://%d.b.example", i);
        fx_client_destroy(page_of(origin));
    }
    struct fx_client *first = page_of("https://x.b.example");
    allow("https://a.example", "https://*.example");
    expect_open(first, true);
    struct fx_client *second = page_of("https://y.b.example");
    allow("https://a.example", "https://*.c.example");
    expect_open(second, false);
    fx_destroy(f);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(only_a_page_that_nothing_admits_any_more_is_closed),
        cmocka_unit_test(a_full_table_errs_towards_closing),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
