/* Claims of store/defrag.h: scattered messages pin little memory, and a move changes nothing else. */
#include "tests/unit/store/fixture.h"

#include "base/arena.h"
#include "store/backlog/backlog.h"
#include "store/backlog/claim.h"
#include "store/group.h"
#include "store/retention/retention.h"

#include <stdlib.h>
#include <unistd.h>

enum { BUDGET = 32 << 20, HOUR = 3600000, GROUPS = 4, DATA_MAX = 40000, TOPICS = 3000 };

static const struct store_namespace namespaces[] = {
    {.name = "a", .history_size = 100, .history_ttl_ms = HOUR},
    {.name = "b", .history_size = 100, .history_ttl_ms = HOUR},
    {.name = "c", .history_size = 100, .history_ttl_ms = HOUR},
    {.name = "@d", .history_size = 100, .history_ttl_ms = HOUR},
    {.name = "bare"},
    {.name = "brief", .history_size = 100000, .history_ttl_ms = HOUR / 2},
    {.name = ""}};

static uint64_t now_ms = 1000;
static size_t resident_at_start;

static size_t resident_bytes(void)
{
    char line[200];
    FILE *f = fopen("/proc/self/statm", "r");
    assert_non_null(f);
    assert_non_null(fgets(line, sizeof line, f));
    (void)fclose(f);
    return strtoul(line + strcspn(line, " "), NULL, 10) * (size_t)sysconf(_SC_PAGESIZE);
}

/* Under a sanitizer the arena serves nothing. */
static void assert_within_plan(const struct store *s)
{
    size_t plan = fx_stats(s).bytes * 5 / 4 + DUN_ARENA_SPARE + (6 << 20);
    if (dun_arena_serves(1)) assert_in_range(resident_bytes(), 0, resident_at_start + plan);
    fx_check(s, GROUPS);
}

static struct store *create(uint64_t max_memory)
{
    struct store_config c = fx_config();
    c.namespaces = namespaces;
    c.namespace_count = DUN_COUNT(namespaces);
    c.max_memory = max_memory;
    return fx_create(&c);
}

/* The data repeats the last digit of the channel's name. */
static struct store_msg *publish(struct store *s, const char *ns, size_t channel, size_t bytes,
                                 bool keep)
{
    static char data[DATA_MAX];
    char name[40];
    struct store_op op;
    (void)snprintf(name, sizeof name, "%s:%zu", ns, channel);
    fx_publish_op(&op, name, "");
    op.publish.data = dun_slice(memset(data, '0' + (int)(channel % 10), bytes), bytes);
    op.publish.info = op.publish.channel;
    op.publish.options.keep = keep;
    return fx_apply(s, store_group_of(op.publish.channel, GROUPS), now_ms++, &op).msg;
}

static void count_intact(void *count, const struct store_msg *m)
{
    assert_int_equal(m->data.data[0], m->channel[m->channel_len - 1]);
    assert_int_equal(memcmp(m->data.data, m->data.data + 1, m->data.len - 1), 0);
    assert_true(dun_slice_is(store_msg_info(m), m->channel));
    ++*(size_t *)count;
}

static size_t count_all_intact(const struct store *s)
{
    size_t count = 0;
    for (uint32_t group = 0; group < GROUPS; group++)
        store_each_message(s, group, count_intact, &count);
    return count;
}

static void the_plan_holds_for_any_order_of_namespaces_and_sizes(void **state)
{
    static const size_t sizes[][4] = {
        {900, 900, 900, 900}, {300, 2100, 9000, DATA_MAX}, {2100, 900, 5000, 300}};
    (void)state;
    for (size_t row = 0; row < DUN_COUNT(sizes); row++) {
        struct store *s = create(BUDGET);
        for (size_t ns = 0; ns < 4; ns++) {
            for (size_t i = 0; i < BUDGET / (sizes[row][ns] + 100); i++)
                publish(s, namespaces[ns].name, i / 4, sizes[row][ns], false);
            assert_within_plan(s);
        }
        assert_int_equal(count_all_intact(s), fx_stats(s).messages);
        store_destroy(s);
    }
}

static void tick(struct store *s, int seconds)
{
    for (int i = 0; i < seconds; i++)
        fx_trim(s, now_ms);
}

/* Returns a store with 3 * TOPICS messages, between which others will expire at the next tick. */
static struct store *create_scattered(size_t bytes, struct store_msg **survivors)
{
    static const char *const kinds[] = {"a", "@d", "bare"};
    struct store *s = create(FX_BIG);
    for (size_t i = 0; i < DUN_COUNT(kinds) * TOPICS; i++) {
        survivors[i] = publish(s, kinds[i % 3], i, bytes, i % 3 == 2 || i % 2 == 0);
        for (size_t filled = 0; filled < 3000; filled += bytes)
            publish(s, "brief", i % 10, bytes, false);
    }
    now_ms += HOUR / 2;
    return s;
}

static void values_and_histories_move_under_a_walk(void **state)
{
    static struct store_msg *survivors[3 * TOPICS];
    (void)state;
    for (size_t bytes = 500; bytes <= 2500; bytes += 2000) {
        struct store *s = create_scattered(bytes, survivors);
        struct store_walk walks[GROUPS];
        uint64_t digests[GROUPS];
        size_t walked = 0;
        for (uint32_t group = 0; group < GROUPS; group++) {
            digests[group] = store_digest(s, group);
            store_walk_begin(&walks[group], &s->groups[group], 4, false);
            for (int i = 0; i < TOPICS / 10; i++)
                count_intact(&walked, store_walk_next(&walks[group]));
        }
        tick(s, 100);
        assert_within_plan(s);
        for (uint32_t group = 0; group < GROUPS; group++) {
            assert_int_equal(store_digest(s, group), digests[group]);
            for (const struct store_msg *m; (m = store_walk_next(&walks[group])) != NULL;)
                count_intact(&walked, m);
            store_walk_end(&walks[group]);
        }
        assert_int_equal(walked, 2 * TOPICS);
        assert_int_equal(count_all_intact(s), 3 * TOPICS);
        store_destroy(s);
    }
}

static void messages_move_only_after_their_readers_let_go(void **state)
{
    static struct store_msg *held[3 * TOPICS];
    struct store *s = create_scattered(500, held);
    size_t count = 0;
    (void)state;
    for (size_t i = 0; i < DUN_COUNT(held); i++)
        store_msg_ref(held[i]);
    tick(s, 100);
    for (size_t i = 0; i < DUN_COUNT(held); i++) {
        count_intact(&count, held[i]);
        assert_true(held[i]->refs > 1);
        store_msg_unref(held[i]);
    }
    tick(s, 100);
    assert_within_plan(s);
    store_destroy(s);
}

static void owed_messages_move_in_all_their_backlogs(void **state)
{
    static struct store_msg *survivors[3 * TOPICS];
    static const char *const filters[] = {"#", "+"};
    struct backlog_claim claims[DUN_COUNT(filters)] = {0};
    struct store *s = create_scattered(500, survivors);
    uint32_t group = store_group_of(dun_slice_str("@d:1"), GROUPS);
    struct store_group *g = &s->groups[group];
    size_t count = 0;
    (void)state;
    struct store_use before = store_group_enter(s, group);
    store_group_open_sessions(s, g);
    for (size_t i = 0; i < DUN_COUNT(filters); i++)
        backlog_claim_set(g->backlogs, &claims[i], dun_slice_str("@d:"), dun_slice_str(filters[i]),
                          0, false);
    store_group_leave(s, group, before);
    for (size_t i = 1; i < DUN_COUNT(survivors); i += 9)
        fx_drop(s, group, now_ms, survivors[i]->channel);
    tick(s, 100);
    assert_within_plan(s);
    const struct msg_set *owed = backlogs_view(g->backlogs, dun_slice_str("@d:+")).msgs;
    for (struct msg_entry *e = msg_set_after(owed, 0); e != NULL;
         e = msg_set_after(owed, e->msg->seq))
        count_intact(&count, e->msg);
    assert_int_equal(count, TOPICS);
    for (size_t i = 0; i < DUN_COUNT(filters); i++)
        backlog_claim_drop(g->backlogs, &claims[i]);
    store_destroy(s);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(the_plan_holds_for_any_order_of_namespaces_and_sizes),
        cmocka_unit_test(values_and_histories_move_under_a_walk),
        cmocka_unit_test(messages_move_only_after_their_readers_let_go),
        cmocka_unit_test(owed_messages_move_in_all_their_backlogs),
    };
    resident_at_start = resident_bytes();
    dun_arena_enter();
    return cmocka_run_group_tests(tests, NULL, NULL);
}
