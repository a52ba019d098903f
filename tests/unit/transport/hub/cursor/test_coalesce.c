/* Claims of transport/hub/cursor/coalesce.c: when the messages of a large channel are written. */
#include "tests/unit/transport/hub_fixture.h"
#include "transport/codec/payload.h"
#include "transport/hub/cursor/coalesce.h"
#include "transport/hub/cursor/cursor.h"

enum { SUBS = 64, WRITE_US = 50, ROUND_US = SUBS * WRITE_US };

struct audience {
    struct fx *f;
    struct fx_client *clients[SUBS];
    uint64_t now_us, wait_us;
};

static void pass(struct audience *a, uint64_t us)
{
    a->now_us += us;
    hub_time_us(&a->f->hub, a->now_us, a->f->wall_ms);
}

/* A turn of the worker. Returns the number of sessions that it wrote to. */
static uint32_t turn(struct audience *a)
{
    uint32_t writes = 0;
    a->wait_us = coalesce_release(&a->f->hub);
    for (struct session *s; (s = hub_dirty(&a->f->hub)) != NULL;) {
        writes += s->out_bytes > 0;
        session_out_consume(s, s->out_bytes);
    }
    hub_written(&a->f->hub, a->now_us + (uint64_t)writes * WRITE_US);
    pass(a, (uint64_t)writes * WRITE_US);
    hub_check(&a->f->hub);
    return writes;
}

static uint32_t publish_and_turn(struct audience *a, uint32_t messages)
{
    fx_publish_many(a->f, "a", 1, messages);
    return turn(a);
}

static int subscribe_all(void **state)
{
    struct audience *a = dun_calloc(1, sizeof *a);
    a->f = fx_create();
    a->now_us = a->f->now_ms * 1000;
    for (size_t i = 0; i < SUBS; i++) {
        a->clients[i] = fx_ws(a->f, true);
        fx_say(a->clients[i], "{\"id\":2,\"subscribe\":{\"channel\":\"a\"}}");
    }
    turn(a);
    *state = a;
    return 0;
}

static int close_all(void **state)
{
    struct audience *a = *state;
    for (size_t i = 0; i < SUBS; i++)
        fx_client_destroy(a->clients[i]);
    assert_int_equal(turn(a), 0);
    fx_destroy(a->f);
    dun_free(a);
    return 0;
}

static void single_messages_never_wait(void **state)
{
    for (int i = 0; i < 40; i++)
        assert_int_equal(publish_and_turn(*state, 1), SUBS);
}

static void a_burst_after_a_pause_does_not_wait(void **state)
{
    for (int i = 0; i < 40; i++) {
        assert_int_equal(publish_and_turn(*state, 3), SUBS);
        pass(*state, ROUND_US);
    }
}

static void a_message_waits_no_longer_than_the_last_batch_took(void **state)
{
    struct audience *a = *state;
    assert_int_equal(publish_and_turn(a, 4), SUBS);
    assert_int_equal(publish_and_turn(a, 1), 0);
    assert_int_equal(a->wait_us, ROUND_US);
    pass(a, a->wait_us);
    assert_int_equal(turn(a), SUBS);
    assert_int_equal(publish_and_turn(a, 1), SUBS);
}

/* The publisher has 16 in flight, and they come in two halves. */
static void halves_are_joined_and_then_leave_at_once(void **state)
{
    struct audience *a = *state;
    uint32_t waits = 0;
    assert_int_equal(publish_and_turn(a, 8), SUBS);
    for (int round = 0; round < 32; round++) {
        assert_int_equal(publish_and_turn(a, 8), 0);
        if (publish_and_turn(a, 8) == SUBS) continue;
        waits++;
        pass(a, a->wait_us);
        assert_int_equal(turn(a), SUBS);
    }
    assert_int_equal(waits, 2);
}

static void a_large_batch_does_not_wait(void **state)
{
    static char large[20000];
    struct audience *a = *state;
    memset(large, '1', sizeof large - 1);
    assert_int_equal(publish_and_turn(a, 4), SUBS);
    assert_int_equal(publish_and_turn(a, 1), 0);
    fx_publish(a->f, "a", large);
    assert_int_equal(turn(a), SUBS);
}

static void other_output_does_not_wait(void **state)
{
    struct audience *a = *state;
    fx_say(a->clients[0], "{\"id\":3,\"subscribe\":{\"channel\":\"b\"}}");
    assert_int_equal(publish_and_turn(a, 4), SUBS);
    assert_int_equal(publish_and_turn(a, 1), 0);
    fx_publish(a->f, "b", "1");
    fx_say(a->clients[1], "{\"id\":3,\"history\":{\"channel\":\"c\"}}");
    sub_destroy(sub_first(&a->clients[2]->s));
    assert_int_equal(turn(a), 3);
    pass(a, ROUND_US);
    assert_int_equal(turn(a), SUBS - 3);
}

/* Nothing would write it later: its receiver is no subscriber of the batch's channel. */
static void the_leave_of_a_client_that_a_batch_ends_does_not_wait(void **state)
{
    static const char join[] = "{\"id\":3,\"subscribe\":{\"channel\":\"who:a\"}}";
    static const uint8_t binary[] = {PAYLOAD_MARK};
    struct audience *a = *state;
    struct fx_client *watcher = fx_ws(a->f, true);
    fx_say(watcher, join);
    fx_say(a->clients[0], join);
    turn(a);
    assert_int_equal(publish_and_turn(a, 4), SUBS);
    struct store_msg *m = fx_log(a->f, "a", "1");
    struct dun_slice json = m->data;
    m->data = dun_slice(binary, sizeof binary); /* which no JSON client can take */
    hub_deliver(&a->f->hub, &m, 1);
    m->data = json;
    store_msg_unref(m);
    assert_true(watcher->s.out_bytes > 0);
    turn(a);
    assert_int_equal(watcher->s.out_bytes, 0);
    fx_client_destroy(watcher);
}

static void a_channel_may_end_while_its_batch_waits(void **state)
{
    struct audience *a = *state;
    assert_int_equal(publish_and_turn(a, 4), SUBS);
    assert_int_equal(publish_and_turn(a, 1), 0);
    for (size_t i = 0; i < SUBS; i++)
        sub_destroy(sub_first(&a->clients[i]->s));
    assert_int_equal(turn(a), SUBS);
    assert_int_equal(a->wait_us, 0);
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, subscribe_all, close_all)

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(single_messages_never_wait),
        TEST(a_burst_after_a_pause_does_not_wait),
        TEST(a_message_waits_no_longer_than_the_last_batch_took),
        TEST(halves_are_joined_and_then_leave_at_once),
        TEST(a_large_batch_does_not_wait),
        TEST(other_output_does_not_wait),
        TEST(the_leave_of_a_client_that_a_batch_ends_does_not_wait),
        TEST(a_channel_may_end_while_its_batch_waits),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
