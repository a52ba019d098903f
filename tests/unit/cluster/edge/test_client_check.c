/* The checker of an edge's end notices each broken invariant. */
#include "tests/unit/cluster/edge/session.h"
#include "tests/unit/dies.h"

/* X(name, damage, part of the assertion that must fail). */
#define DAMAGES(X)                                                               \
    X(named_without_session, c->connected = false, "dun_list_empty(&c->opened)") \
    X(wrong_source, c->source = EDGE_SOURCE_SELF, "EDGE_SOURCE_SELF")            \
    X(received_unsent, c->stream.window.taken = UINT64_MAX, "window.taken <=")   \
    X(cache_of_another, ch->cached->user = NULL, "user == ch")                   \
    X(named_in_old_session, ch->session--, "named ==")                           \
    X(waits_though_loaded, edge_cookies_add(&ch->waiters, 9), "!loaded ||")      \
    X(unused_but_not_idle, ch->users = 0, "&ch->idle")                           \
    X(lag_unlisted, ch->cached->lags = true, "&ch->lag")                         \
    X(watermark_not_shown, c->watermark.seq++, "store_watermark")                \
    X(unloaded_count, c->unloaded++, "c->unloaded ==")                           \
    X(cursor_bytes, c->cursor_bytes--, "c->cursor_bytes ==")                     \
    X(deadlines_unordered, q->since_ms++, "since_ms <=")                         \
    X(current_read_shared, q->range.current = true, "q->range.current")          \
    X(asked_count, c->requests.count++, "c->requests.count ==")                  \
    X(waiter_count, c->waiter_count--, "c->waiter_count ==")                     \
    X(page_without_read, q->asked = false, "q->asked ==")                        \
    X(page_with_hole, q->page.msgs[0]->seq++, "m->prev_seq ==")

#define X(name, damage, assertion)                                                                 \
    static void name(void *arg)                                                                    \
    {                                                                                              \
        struct edge_client *c = arg;                                                               \
        struct edge_channel *ch = edge_channel_find(c, 1);                                         \
        struct edge_question *q = DUN_ITEM(dun_list_first(&c->asked), struct edge_question, link); \
        DUN_ASSERT(ch != NULL && q != NULL);                                                       \
        damage;                                                                                    \
        edge_client_check(c);                                                                      \
    }
DAMAGES(X)
#undef X

static void each_damage_fails_its_assertion(void **state)
{
    (void)state;
    load_channel("a");
    read_range("a", range_after(0), 1);
    (void)up();
    read_range("b", range_after(0), 2);
    for (uint64_t seq = 1; seq <= 2; seq++)
        assert_int_equal(forge_down(FRAME(ITEM, .request = 2, .after = seq - 1, .seq = seq)),
                         DUN_OK);
#define X(name, damage, assertion) \
    if (!dies(name, edge.client, assertion)) fail_msg("not noticed: %s", #name);
    DAMAGES(X)
#undef X
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        STORY(each_damage_fails_its_assertion),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
