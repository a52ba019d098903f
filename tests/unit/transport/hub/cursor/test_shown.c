/* Claims of transport/hub/cursor/shown.h. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "base/assert.h"
#include "transport/hub/cursor/shown.h"

#define BYTES(text) {(const uint8_t *)(text), sizeof(text) - 1}

static void assert_bytes(size_t row, struct dun_slice got, struct dun_slice want)
{
    if (!dun_slice_eq(got, want)) fail_msg("row %zu: %.*s", row, (int)got.len, got.data);
}

/* The message as the subscribers of @name have it. Its info is "I". */
static struct store_msg *message(const char *channel, const char *name, struct dun_slice data,
                                 const char *tags)
{
    struct dun_buf b = {0};
    store_msg_begin(&b, dun_slice_str(channel), 0);
    dun_buf_slice(&b, data);
    dun_buf_printf(&b, "%sI", tags);
    struct store_msg *m = store_msg_take(&b);
    store_msg_divide(m, data.len, strlen(tags), 1);
    m->seq = 7;
    m->prev_seq = 5;
    m->epoch = 3;
    m->time_ms = 1000;
    struct store_msg *alias = store_msg_alias(m, dun_slice_str(name));
    store_msg_unref(m);
    return alias;
}

static void the_peer_owns_three_tags_in_a_tree(void **state)
{
    static const struct {
        const char *channel, *name;
        bool retained;
        const char *tags, *want;
    } t[] = {
        {"@t:a", "@t:a", false, "", ""},
        {"@t:a", "@t:a", true, "", "{\"retained\":\"true\"}"},
        {"@t:a", "@t:a", false, "{\"retained\":\"true\",\"encoding\":\"text\"}", ""},
        {"@t:a", "@t:a", false, "{\"channel\":\"x\"}", "{\"channel\":\"x\"}"},
        {"@t:a\"", "@t:+", false, "", "{\"channel\":\"@t:a\\\"\"}"},
        {"@t:a", "@t:+", false, "{\"ch\\u0061nnel\":\"x\",\"k\\n\":\"v\"}",
         "{\"channel\":\"@t:a\",\"k\\n\":\"v\"}"},
        {"plain", "plain", false, "{\"retained\":\"x\"}", "{\"retained\":\"x\"}"},
    };
    (void)state;
    for (size_t i = 0; i < DUN_COUNT(t); i++) {
        struct store_msg *m = message(t[i].channel, t[i].name, dun_slice_str("1"), t[i].tags);
        struct dun_buf scratch = {0};
        m->retained = t[i].retained;
        const struct store_msg *shown = shown_message(m, true);
        assert_bytes(i, store_msg_tags(shown), dun_slice_str(t[i].want));
        assert_bytes(i, shown_tags(m, &scratch), dun_slice_str(t[i].want));
        assert_bytes(i, shown->data, dun_slice_str("1"));
        assert_bytes(i, store_msg_info(shown), dun_slice_str("I"));
        assert_string_equal(shown->channel, t[i].name);
        assert_true(shown->seq == 7 && shown->prev_seq == 5 && shown->epoch == 3 &&
                    shown->time_ms == 1000);
        shown_release(m, shown);
        store_msg_unref(m);
        dun_buf_deinit(&scratch);
    }
}

static void only_json_clients_of_a_tree_get_other_data_as_a_string(void **state)
{
    static const char text[] = "{\"encoding\":\"text\"}", base64[] = "{\"encoding\":\"base64\"}";
    static const struct {
        struct dun_slice data;
        const char *want, *tags;
    } t[] = {
        {BYTES("\0"), "\"\"", text},
        {BYTES("\0on\t\"\xc3\xa4\"\n"), "\"on\\t\\\"\xc3\xa4\\\"\\n\"", text},
        {BYTES("\0\xc3"), "\"ww==\"", base64},
        {BYTES("\0a\0"), "\"YQA=\"", base64},
        {BYTES("\0\x1b"), "\"Gw==\"", base64},
    };
    (void)state;
    for (size_t i = 0; i < DUN_COUNT(t); i++) {
        struct store_msg *m = message("@t:a", "@t:a", t[i].data, "");
        struct store_msg *plain = message("plain", "plain", t[i].data, "");
        const struct store_msg *shown = shown_message(m, true);
        assert_bytes(i, shown->data, dun_slice_str(t[i].want));
        assert_bytes(i, store_msg_tags(shown), dun_slice_str(t[i].tags));
        assert_ptr_equal(shown_message(m, false), m);
        assert_ptr_equal(shown_message(plain, true), plain);
        shown_release(m, shown);
        store_msg_unref(m);
        store_msg_unref(plain);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(the_peer_owns_three_tags_in_a_tree),
        cmocka_unit_test(only_json_clients_of_a_tree_get_other_data_as_a_string),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
