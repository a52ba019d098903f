/* tests/unit/cluster/swim/test_swim_seed.c: the list of seeds changes while we run. */
#include "base/assert.h"
#include "swim_one.h"

static void set(struct swim *s, const struct swim_seed_addr *seeds, uint32_t count,
                const struct swim_out **out)
{
    assert_int_equal(swim_set_seeds(s, s->now_ms, seeds, count, out), DUN_OK);
    swim_check(s);
}

/* "me" at "me:1", whose names are still being looked up. */
static struct swim *create(const struct dun_log *log)
{
    struct swim_config c = {
        .name = "me", .addr = "me:1", .boot = 100, .prng_seed = 4, .seeds_later = true, .log = log};
    const struct swim_out *out;
    struct swim *s;
    assert_int_equal(swim_create(&s, &c), DUN_OK);
    swim_tick(s, 1000, &out);
    return s;
}

static void run(struct swim *s, uint64_t ms)
{
    const struct swim_out *out;
    for (uint64_t end = s->now_ms + ms; swim_deadline_ms(s) <= end;)
        swim_tick(s, swim_deadline_ms(s), &out);
}

static void count_asked(struct net *n, struct net_peer *from, const char *to,
                        struct dun_slice bytes)
{
    uint32_t *asked = n->spy_ctx;
    struct swim_packet p;
    assert_int_equal(swim_wire_read(bytes, &p), DUN_OK);
    if (p.type == SWIM_PUSH_PULL && to[0] == '\0') asked[from - n->peers]++;
}

static void nobody_is_alone_before_the_names_are_looked_up(void **state)
{
    (void)state;
    static const struct swim_seed_addr only_us[] = {{"me:1", "all:1"}};
    struct swim *s = create(NULL);
    const struct swim_out *out;
    run(s, 20000);
    assert_false(swim_joined(s));
    set(s, only_us, 1, &out);
    swim_tick(s, swim_deadline_ms(s), &out);
    assert_true(swim_joined(s));
    swim_destroy(s);
}

static void a_peer_that_took_itself_for_all_asks_whoever_appears_later(void **state)
{
    (void)state;
    static const struct swim_seed_addr seeds[] = {{"me:1", "all:1"}, {"it:1", "all:1"}};
    struct swim *s = create(NULL);
    const struct swim_out *out;
    set(s, seeds, 1, &out);
    run(s, 10000);
    assert_true(swim_joined(s));
    set(s, seeds, 2, &out);
    assert_int_equal(out->packet_count, 1);
    assert_string_equal(out->packets[0].addr, "it:1");
    swim_destroy(s);
}

static void the_reach_counts_only_addresses_of_our_own_family(void **state)
{
    (void)state;
    static const struct swim_seed_addr seeds[] = {{"other:1", "all:1"},
                                                  {"[fd00::1]:1", "all:1"},
                                                  {"me:1", "all:1"},
                                                  {"[fd00::2]:1", "all:1"},
                                                  {"it:1", "all:1"}};
    struct swim *s = create(NULL);
    const struct swim_out *out;
    set(s, seeds, 4, &out);
    struct swim_seed_reach reach = swim_seed_reach(s);
    assert_true(reach.all == 2 && reach.silent == 1);
    assert_string_equal(reach.first, "me");
    set(s, seeds, 5, &out);
    assert_string_equal(swim_seed_reach(s).first, "");
    swim_destroy(s);
}

/* Two peers whose names lead to each other only after both have settled alone. */
static void peers_that_settled_alone_become_one_cluster(void **state)
{
    (void)state;
    static const struct swim_seed_addr seeds[] = {{"h0:1", "all:1"}, {"h1:1", "all:1"}};
    struct net *n = net_create(3);
    const struct swim_out *out;
    for (uint32_t i = 0; i < 2; i++)
        net_start_default(n, i, 0, 100 + i);
    net_run(n, 20000);
    assert_false(net_all_alive(n, NULL));
    set(n->peers[0].swim, seeds, 2, &out);
    net_do(n, &n->peers[0], out);
    assert_true(net_until(n, net_all_alive, NULL, 1000));
    net_destroy(n);
}

static void an_answer_counts_for_the_seed_that_was_asked(void **state)
{
    (void)state;
    static const struct swim_seed_addr before[] = {{"a:1", "x:1"}, {"b:1", "x:1"}},
                                       after[] = {{"c:1", "x:1"}, {"b:1", "x:1"}, {"b:1", "y:1"}};
    struct swim *s = create(NULL);
    const struct swim_out *out;
    set(s, before, 2, &out);
    uint32_t token = s->seeds[0].token;
    s->seeds[1].answered = true;
    set(s, after, 3, &out);
    assert_int_equal(s->seed_count, 2); /* each address once */
    assert_true(s->seeds[1].answered);  /* what is known of it stays */
    struct swim_packet late = {.type = SWIM_PUSH_PULL_REPLY, .seq = token};
    swim_seed_answered(s, "a", &late);
    late.type = SWIM_PUSH_PULL;
    swim_seed_reflected(s, &late);
    assert_false(s->seeds[0].answered || s->seeds[0].self);
    swim_destroy(s);
}

static void what_is_no_address_changes_nothing(void **state)
{
    (void)state;
    static const struct swim_seed_addr good = {"a:1", "x:1"}, bad[] = {{"a b", "x:1"}, {"a:1", ""}};
    struct swim *s = create(NULL);
    const struct swim_out *out;
    set(s, &good, 1, &out);
    for (size_t i = 0; i < DUN_COUNT(bad); i++)
        assert_int_equal(swim_set_seeds(s, s->now_ms, &bad[i], 1, &out), DUN_E_CONFIG);
    assert_int_equal(s->seed_count, 1);
    assert_string_equal(s->seeds[0].addr, "a:1");
    swim_destroy(s);
}

/* Its address of the other family, say, answers nobody: that is no reason to ask for ever. */
static void silent_seeds_are_asked_only_while_a_needed_member_is_missing(void **state)
{
    (void)state;
    struct net *n = net_create(5);
    uint32_t asked[2] = {0};
    for (uint32_t i = 0; i < 2; i++) {
        char name[] = "n0", addr[] = "h0:1";
        name[1] = addr[1] = (char)('0' + i);
        struct swim_config c = {.name = name,
                                .addr = addr,
                                .seeds = {"h0:1", "h1:1", "silent:1"},
                                .seed_count = 3,
                                .needed = {"n0", "n1"},
                                .needed_count = 2,
                                .boot = 100 + i,
                                .prng_seed = i};
        net_start(n, i, &c);
    }
    n->spy = count_asked;
    n->spy_ctx = asked;
    assert_true(swim_seeds_wanted(n->peers[0].swim));
    assert_true(net_until(n, net_all_alive, NULL, 1000));
    assert_false(swim_seeds_wanted(n->peers[0].swim));
    uint32_t before = asked[0];
    net_run(n, 20 * SWIM_RECONNECT_MS);
    assert_int_equal(asked[0], before);
    net_kill(n, 1);
    net_run(n, 20 * SWIM_RECONNECT_MS);
    assert_true(swim_seeds_wanted(n->peers[0].swim));
    assert_true(asked[0] > before + 10);
    net_destroy(n);
}

struct lines {
    uint32_t count;
    char last[1024];
};

static void collect(void *ctx, enum dun_log_level level, const char *line)
{
    struct lines *l = ctx;
    (void)level;
    if (strncmp(line, "seed_silent ", 12) != 0) return;
    l->count++;
    snprintf(l->last, sizeof l->last, "%s", line);
}

/* A name of several addresses is reached when one of them answers. */
static void the_log_names_the_entries_that_nobody_answers(void **state)
{
    (void)state;
    static const struct swim_seed_addr seeds[] = {
        {"a4:1", "a:1"}, {"a6:1", "a:1"}, {"b4:1", "b:1"}, {"b6:1", "b:1"}, {"me:1", "me.x:1"}};
    struct lines lines = {0};
    const struct dun_log log = {.write = collect, .ctx = &lines};
    struct swim *s = create(&log);
    const struct swim_out *out;
    set(s, seeds, DUN_COUNT(seeds), &out);
    s->seeds[1].answered = true;
    run(s, SWIM_SEED_PATIENCE_MS - 1);
    assert_int_equal(lines.count, 0);
    run(s, SWIM_IDLE_MS + 1);
    assert_int_equal(lines.count, 1);
    assert_non_null(strstr(lines.last, "join=b:1 addrs=b4:1,b6:1 "));
    run(s, SWIM_SEED_NOTE_MS + SWIM_IDLE_MS);
    assert_int_equal(lines.count, 2);
    s->seeds[2].answered = true;
    run(s, 3 * SWIM_SEED_NOTE_MS);
    assert_int_equal(lines.count, 2);
    swim_destroy(s);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(nobody_is_alone_before_the_names_are_looked_up),
        cmocka_unit_test(a_peer_that_took_itself_for_all_asks_whoever_appears_later),
        cmocka_unit_test(the_reach_counts_only_addresses_of_our_own_family),
        cmocka_unit_test(peers_that_settled_alone_become_one_cluster),
        cmocka_unit_test(an_answer_counts_for_the_seed_that_was_asked),
        cmocka_unit_test(what_is_no_address_changes_nothing),
        cmocka_unit_test(silent_seeds_are_asked_only_while_a_needed_member_is_missing),
        cmocka_unit_test(the_log_names_the_entries_that_nobody_answers),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
