/* Claims of transport/hub/publish/pace.c. */
#include "tests/unit/transport/hub_fixture.h"
#include "transport/hub/publish/broadcast.h"
#include "transport/hub/publish/publish.h"

enum { TURN = 16, FLOOD = 2 * PACE_IN_FLIGHT_MAX };

static void publish(struct fx_client *c, uint32_t id)
{
    char text[96];
    snprintf(text, sizeof text, "{\"id\":%u,\"publish\":{\"channel\":\"a\",\"data\":%u}}", id, id);
    fx_say(c, text);
}

/* Its publishes arrive whether we read from it or not: they were on their way. */
static void flood(struct fx_client *c, uint32_t count)
{
    for (uint32_t i = 0; i < count; i++)
        publish(c, i + 2);
}

/* Answers the oldest @count publishes in flight. */
static void commit(struct fx *f, uint32_t count)
{
    assert_true(count <= f->submit_count);
    for (uint32_t i = 0; i < count; i++) {
        struct node_reply r = {.cookie = f->cookies[i], .epoch = FX_EPOCH, .seq = 2};
        hub_replied(&f->hub, &r);
    }
    f->submit_count -= count;
    memmove(f->cookies, f->cookies + count, f->submit_count * sizeof f->cookies[0]);
}

static void commit_all(struct fx *f)
{
    commit(f, f->submit_count);
}

static void a_flood_is_paused_at_the_limit_and_goes_on_with_the_answers(void **state)
{
    (void)state;
    struct fx *f = fx_create();
    struct fx_client *c = fx_ws(f, true);
    flood(c, PACE_IN_FLIGHT_MAX);
    assert_true(session_wants_read(&c->s));
    publish(c, 1000);
    assert_false(session_wants_read(&c->s));
    flood(c, TURN);
    assert_int_equal(f->submit_count, PACE_IN_FLIGHT_MAX);
    assert_false(hub_pace_due(&f->hub));
    commit(f, 3);
    assert_true(hub_pace_due(&f->hub));
    hub_pace(&f->hub);
    assert_int_equal(f->submit_count, PACE_IN_FLIGHT_MAX); /* kept, not dropped */
    commit_all(f);
    hub_pace(&f->hub);
    assert_int_equal(f->submit_count, 1 + TURN - 3);
    assert_true(session_wants_read(&c->s));
    assert_true(counter_get(&f->hub.counters, COUNTER_PACED) > 0);
    fx_client_destroy(c);
    fx_destroy(f);
}

/* SDKs put several commands into one message. */
static void a_flood_of_batches_is_paused_and_not_refused(void **state)
{
    (void)state;
    enum { BATCH = 100 };
    struct fx *f = fx_create();
    struct fx_client *c = fx_ws(f, true);
    struct dun_buf batch = {0};
    for (int i = 0; i < BATCH; i++)
        dun_buf_printf(&batch, "{\"id\":%d,\"publish\":{\"channel\":\"a\",\"data\":1}}\n", i + 2);
    dun_buf_byte(&batch, 0);
    while (session_wants_read(&c->s))
        fx_say(c, (const char *)batch.data);
    assert_in_range(f->submit_count, PACE_IN_FLIGHT_MAX, PACE_IN_FLIGHT_MAX + BATCH);
    assert_string_equal(fx_text(c), "");
    dun_buf_deinit(&batch);
    fx_client_destroy(c);
    fx_destroy(f);
}

static void a_client_with_nothing_in_flight_is_never_paused(void **state)
{
    (void)state;
    struct fx *f = fx_create();
    struct fx_client *greedy = fx_ws(f, true), *calm = fx_ws(f, true), *other = fx_ws(f, true);
    flood(greedy, FLOOD);
    assert_false(session_wants_read(&greedy->s));
    publish(calm, 2);
    assert_int_equal(f->submit_count, PACE_IN_FLIGHT_MAX + 1);
    assert_true(session_wants_read(&calm->s));
    publish(other, 2);
    publish(other, 3); /* this one has to wait, */
    publish(calm, 3);
    assert_int_equal(f->submit_count, PACE_IN_FLIGHT_MAX + 2);
    struct node_reply r = {
        .cookie = f->cookies[PACE_IN_FLIGHT_MAX + 1], .epoch = FX_EPOCH, .seq = 2};
    hub_replied(&f->hub, &r); /* but only for its own answer, though the flood came first */
    hub_pace(&f->hub);
    assert_int_equal(other->s.pending_count, 1);
    assert_true(session_wants_read(&other->s));
    assert_false(session_wants_read(&greedy->s));
    fx_client_destroy(other);
    fx_client_destroy(calm);
    fx_client_destroy(greedy);
    fx_destroy(f);
}

static void paused_clients_take_turns(void **state)
{
    (void)state;
    enum { GREEDY = 5, ROUNDS = 40 };
    struct fx *f = fx_create();
    struct fx_client *c[GREEDY];
    uint32_t sent[GREEDY] = {0};
    for (int i = 0; i < GREEDY; i++) {
        c[i] = fx_ws(f, true);
        flood(c[i], FLOOD);
    }
    commit_all(f);
    for (int round = 0; round < ROUNDS; round++) {
        uint32_t before[GREEDY];
        for (int i = 0; i < GREEDY; i++)
            before[i] = c[i]->s.pending_count;
        hub_pace(&f->hub);
        assert_in_range(f->submit_count, 1, PACE_IN_FLIGHT_MAX + GREEDY);
        for (int i = 0; i < GREEDY; i++)
            sent[i] += c[i]->s.pending_count - before[i];
        uint32_t least = sent[1],
                 most = sent[1]; /* the first has sent its part before the others came */
        for (int i = 2; i < GREEDY; i++) {
            if (sent[i] < least) least = sent[i];
            if (sent[i] > most) most = sent[i];
        }
        if (most < FLOOD - 1) assert_true(most - least <= TURN);
        commit(f, f->submit_count < TURN ? f->submit_count : TURN);
    }
    for (int i = 1; i < GREEDY; i++)
        assert_true(sent[i] > TURN);
    fx_client_destroy(c[2]); /* in the middle of the queue */
    for (int i = 0; i < GREEDY; i++)
        if (i != 2) fx_client_destroy(c[i]);
    assert_null(pace_first(&f->hub.pace));
    assert_null(dun_list_last(&f->hub.pace.paused));
    fx_destroy(f);
}

static void large_publishes_are_counted_in_bytes(void **state)
{
    (void)state;
    enum { BIG = 50000 };
    struct fx *f = fx_create();
    struct fx_client *c = fx_ws(f, true);
    struct dun_buf b = {0};
    dun_buf_str(&b, "{\"id\":2,\"publish\":{\"channel\":\"a\",\"data\":\"");
    for (int i = 0; i < BIG; i++)
        dun_buf_byte(&b, '7');
    dun_buf_str(&b, "\"}}");
    dun_buf_byte(&b, 0);
    for (int i = 0; i < PACE_IN_FLIGHT_MAX && session_wants_read(&c->s); i++)
        fx_say(c, (const char *)b.data);
    assert_int_equal(f->submit_count, PACE_IN_FLIGHT_BYTES_MAX / BIG + 1);
    commit_all(f);
    assert_int_equal(f->hub.pace.bytes, 0);
    hub_pace(&f->hub);
    assert_true(session_wants_read(&c->s));
    dun_buf_deinit(&b);
    fx_client_destroy(c);
    fx_destroy(f);
}

static void a_held_client_may_leave_and_is_not_asked_for_a_pong(void **state)
{
    (void)state;
    struct fx *f = fx_create();
    struct fx_client *a = fx_ws(f, true), *b = fx_ws(f, true);
    for (uint64_t s = 0; s < 40; s++) { /* pinged, and its pong is behind what we do not read */
        fx_time(f, 1000);
        while (session_wants_read(&a->s))
            publish(a, 2);
        commit_all(f);
    }
    assert_int_equal(a->s.phase, SESSION_OPEN);
    assert_int_not_equal(b->s.phase, SESSION_OPEN); /* that one was heard, and said nothing */
    assert_ptr_equal(pace_first(&f->hub.pace), &a->s);
    fx_client_destroy(a);
    assert_null(pace_first(&f->hub.pace));
    fx_client_destroy(b);
    fx_destroy(f);
}

static void a_client_that_reads_nothing_still_owes_a_pong(void **state)
{
    (void)state;
    enum { BIG = 60000, ASKS_MAX = 100 };
    struct fx *f = fx_create();
    struct fx_client *c = fx_ws(f, true);
    char *big = dun_malloc(BIG + 1);
    memset(big, '7', BIG);
    big[BIG] = '\0';
    for (int i = 0; i < 10; i++)
        fx_publish(f, "a", big);
    session_set_blocked(&c->s, true);
    for (int i = 0; i < ASKS_MAX && session_wants_read(&c->s); i++)
        fx_say(c, "{\"id\":2,\"history\":{\"channel\":\"a\",\"limit\":10}}");
    assert_false(session_wants_read(&c->s)); /* not for publishing, but for what it leaves unread */
    for (int s = 0; s < 40; s++)
        fx_time(f, 1000);
    assert_int_not_equal(c->s.phase, SESSION_OPEN);
    dun_free(big);
    fx_client_destroy(c);
    fx_destroy(f);
}

/* Its default namespace publishes to a feed, and "short" is replicated. */
static struct fx *create_with_feed(void)
{
    static const struct hub_feeds feeds = {.publish_room = 64 << 20};
    static struct hub_namespace namespaces[DUN_COUNT(fx_namespaces)];
    struct fx *f = fx_create();
    memcpy(namespaces, fx_namespaces, sizeof namespaces);
    namespaces[0].source = HUB_SOURCE_OUT;
    f->options.namespaces = namespaces;
    f->hub.ops.feeds = &feeds;
    return f;
}

static const char replicated[] = "{\"id\":9,\"publish\":{\"channel\":\"short:a\",\"data\":1}}";

static void a_full_feed_window_pauses_only_publishes_to_feeds(void **state)
{
    (void)state;
    struct fx *f = create_with_feed();
    struct fx_client *greedy = fx_ws(f, true), *c = fx_ws(f, true);
    flood(greedy, FLOOD);
    publish(c, 2);
    fx_say(c, replicated);
    fx_say(c, replicated);
    publish(c, 3);
    assert_int_equal(f->submit_count, PACE_IN_FLIGHT_MAX + 3);
    assert_false(session_wants_read(&c->s) || session_wants_read(&greedy->s));
    while (f->submit_count > 0) {
        commit_all(f);
        hub_pace(&f->hub);
        hub_check(&f->hub);
    }
    assert_int_equal(counter_get(&f->hub.counters, COUNTER_PUBLISHED), FLOOD + 4);
    fx_client_destroy(c);
    fx_client_destroy(greedy);
    fx_destroy(f);
}

static void stalled_publishes_take_no_room_from_others(void **state)
{
    (void)state;
    struct fx *f = create_with_feed();
    struct fx_client *c = fx_ws(f, true);
    for (uint32_t i = 0; i <= DUN_PENDING_MAX; i++) {
        struct publish_request q = {.message = {.channel = dun_slice_str("a"),
                                                .data = dun_slice_str("1"),
                                                .from_client = true},
                                    .session = &c->s};
        assert_int_equal(publish_submit(&f->hub, &q), DUN_OK);
        hub_replied(&f->hub, &(struct node_reply){.cookie = f->cookies[0], .err = DUN_E_MORE});
        f->submit_count = 0;
    }
    assert_string_equal(fx_text(c), "");
    assert_true(session_awaits_reply(&c->s));
    flood(c, PACE_IN_FLIGHT_MAX);
    fx_say(c, replicated);
    commit_all(f);
    assert_int_equal(counter_get(&f->hub.counters, COUNTER_PUBLISHED), PACE_IN_FLIGHT_MAX + 1);
    hub_check(&f->hub);
    fx_client_destroy(c);
    fx_destroy(f);
}

static void a_broadcast_that_waits_for_a_feed_holds_up_no_other(void **state)
{
    (void)state;
    struct fx *f = create_with_feed();
    struct fx_client *c = fx_ws(f, true);
    f->hub.ops.feeds = &(struct hub_feeds){.publish_room = 100}; /* one publish fills it */
    const struct hub_publish p = {.data = dun_slice_str("1")};
    assert_int_equal(broadcast_begin(&c->s, &p, dun_slice_str("\1a\1b"), 2), DUN_OK);
    assert_int_equal(broadcast_begin(&c->s, &p, dun_slice_str("\7short:a"), 1), DUN_OK);
    assert_int_equal(f->submit_count, 2);
    assert_string_equal(f->submitted, "short:a||1");
    fx_client_destroy(c);
    commit_all(f);
    hub_pace(&f->hub);
    assert_string_equal(f->submitted, "b||1");
    fx_destroy(f);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_flood_is_paused_at_the_limit_and_goes_on_with_the_answers),
        cmocka_unit_test(a_flood_of_batches_is_paused_and_not_refused),
        cmocka_unit_test(a_client_with_nothing_in_flight_is_never_paused),
        cmocka_unit_test(a_full_feed_window_pauses_only_publishes_to_feeds),
        cmocka_unit_test(stalled_publishes_take_no_room_from_others),
        cmocka_unit_test(a_broadcast_that_waits_for_a_feed_holds_up_no_other),
        cmocka_unit_test(paused_clients_take_turns),
        cmocka_unit_test(large_publishes_are_counted_in_bytes),
        cmocka_unit_test(a_client_that_reads_nothing_still_owes_a_pong),
        cmocka_unit_test(a_held_client_may_leave_and_is_not_asked_for_a_pong),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
