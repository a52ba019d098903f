/* Claims of transport/hub about channels whose offsets have holes, as those of a feed do. */
#include "tests/unit/transport/hub_fixture.h"

static const uint64_t offsets[] = {3, 7, 8, 20};

static void ingest(struct fx *f, uint64_t offset)
{
    struct dun_blob *body = dun_blob_copy("1", 1);
    struct store_msg *m = store_msg_create(
        dun_slice_str("a"), (struct store_payload){.data = dun_blob_slice(body)}, body);
    m->epoch = FX_EPOCH;
    m->seq = offset;
    m->time_ms = f->wall_ms;
    assert_int_equal(store_ingest(f->store, store_group_of(dun_slice_str("a"), FX_GROUPS), m, NULL),
                     DUN_OK);
    hub_deliver(&f->hub, &m, 1);
    store_msg_unref(m);
    dun_blob_unref(body);
}

/* The group of "a" is a feed's. */
static struct fx *create(void)
{
    struct fx *f = fx_create();
    struct store_namespace kept[DUN_COUNT(fx_namespaces)];
    for (size_t i = 0; i < DUN_COUNT(fx_namespaces); i++)
        kept[i] = hub_namespace_store(&fx_namespaces[i]);
    struct store_config sc = {.group_count = 1,
                              .feed_count = FX_GROUPS - 1,
                              .namespaces = kept,
                              .namespace_count = DUN_COUNT(fx_namespaces),
                              .max_memory = 64 << 20};
    store_destroy(f->store);
    assert_int_equal(store_create(&f->store, &sc), DUN_OK);
    f->hub.store = f->store;
    hub_log_init(&f->hub, NULL);
    return f;
}

/* The offsets of the publications in @text, as "3 7 8 "; valid until the next call. */
static const char *publications(const char *text)
{
    static char out[4096];
    size_t n = 0;
    out[0] = '\0';
    for (const char *p = text; (p = strstr(p, "{\"data\":")) != NULL; p++) {
        const char *offset = strstr(p, "\"offset\":");
        assert_non_null(offset);
        n += (size_t)snprintf(out + n, sizeof out - n, "%d ", atoi(offset + 9));
    }
    return out;
}

static void history_reads_both_ways_across_holes(void **state)
{
    (void)state;
    static const struct {
        const char *say, *want;
    } t[] = {
        {"\"limit\":-1", "3 7 8 20 "},
        {"\"limit\":2", "3 7 "},
        {"\"limit\":2,\"since\":{\"offset\":4}", "7 8 "},
        {"\"limit\":9,\"since\":{\"offset\":8}", "20 "},
        {"\"limit\":9,\"since\":{\"offset\":20}", ""},
        {"\"limit\":2,\"reverse\":true", "20 8 "},
        {"\"limit\":9,\"reverse\":true,\"since\":{\"offset\":15}", "8 7 3 "},
        {"\"limit\":9,\"reverse\":true,\"since\":{\"offset\":8}", "7 3 "},
        {"\"limit\":9,\"reverse\":true,\"since\":{\"offset\":3}", ""},
    };
    struct fx *f = create();
    struct fx_client *c = fx_ws(f, true);
    for (size_t i = 0; i < DUN_COUNT(offsets); i++)
        ingest(f, offsets[i]);
    for (size_t i = 0; i < DUN_COUNT(t); i++) {
        char say[160];
        snprintf(say, sizeof say, "{\"id\":2,\"history\":{\"channel\":\"a\",%s}}", t[i].say);
        fx_say(c, say);
        const char *got = fx_text(c);
        if (strcmp(publications(got), t[i].want) != 0) fail_msg("row %zu: got %s", i, got);
    }
    fx_client_destroy(c);
    fx_destroy(f);
}

static void ingest_at_first_unlock(struct fx *f)
{
    f->on_unlock = NULL;
    ingest(f, 1000);
}

static void a_long_history_has_all_up_to_where_it_began(void **state)
{
    (void)state;
    for (int reverse = 0; reverse < 2; reverse++) {
        char want[4096] = "";
        size_t n = 0;
        struct fx *f = create();
        struct fx_client *c = fx_ws(f, true);
        for (int i = 1; i <= 200; i++) {
            ingest(f, 3 * (uint64_t)i);
            n += (size_t)snprintf(want + n, sizeof want - n, "%d ", reverse ? 603 - 3 * i : 3 * i);
        }
        f->on_unlock = ingest_at_first_unlock;
        fx_say(c, reverse
                      ? "{\"id\":2,\"history\":{\"channel\":\"a\",\"limit\":300,\"reverse\":true}}"
                      : "{\"id\":2,\"history\":{\"channel\":\"a\",\"limit\":300}}");
        assert_string_equal(publications(fx_text(c)), want);
        fx_client_destroy(c);
        fx_destroy(f);
    }
}

static void a_client_resumes_in_a_hole_and_goes_on_live(void **state)
{
    (void)state;
    struct fx *f = create();
    struct fx_client *c = fx_ws(f, true);
    for (size_t i = 0; i < DUN_COUNT(offsets); i++)
        ingest(f, offsets[i]);
    fx_say(c, "{\"id\":2,\"subscribe\":{\"channel\":\"a\",\"recover\":true,\"epoch\":\"abc\","
              "\"offset\":5}}");
    const char *got = fx_text(c);
    fx_has(got, "\"recovered\":true");
    assert_string_equal(publications(got), "7 8 20 ");
    ingest(f, 31);
    got = fx_text(c);
    assert_string_equal(publications(got), "31 ");
    fx_client_destroy(c);
    fx_destroy(f);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(history_reads_both_ways_across_holes),
        cmocka_unit_test(a_long_history_has_all_up_to_where_it_began),
        cmocka_unit_test(a_client_resumes_in_a_hole_and_goes_on_live),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
