/* Claims of transport/status/drain.c and move.c: how fast clients are moved, and which. */
#include "../hub_fixture.h"

#include "transport/hub/move.h"
#include "transport/status/drain.h"

enum { WORKERS = 4, STEP_MS = 50, START_MS = 1000 };

struct peer {
    struct drain drain;
    uint32_t clients[WORKERS];
    uint64_t now_ms;
};

static void give_order(struct peer *p, struct drain_order order)
{
    drain_apply(&p->drain, &order, p->now_ms);
}

/* Returns the clients that were moved in @ms. */
static uint32_t run_for(struct peer *p, uint64_t ms)
{
    uint32_t moved = 0;
    for (uint64_t end_ms = p->now_ms + ms; p->now_ms < end_ms;) {
        p->now_ms += STEP_MS;
        for (uint32_t w = 0; w < WORKERS; w++) {
            uint32_t count = drain_take(&p->drain, w, p->clients[w], p->now_ms);
            p->clients[w] -= count;
            moved += count;
        }
    }
    return moved;
}

static void the_rate_is_that_of_all_workers(void **state)
{
    (void)state;
    static const uint32_t rates[] = {1, 7, 500, 20000};
    for (size_t i = 0; i < DUN_COUNT(rates); i++) {
        struct peer p = {.clients = {200000, 100000, 0, 3}, .now_ms = START_MS};
        assert_int_equal(run_for(&p, 1000), 0);
        give_order(&p, (struct drain_order){.type = DRAIN_ORDER_BEGIN, .rate = rates[i]});
        for (int second = 0; second < 12; second++)
            assert_int_equal(run_for(&p, 1000), rates[i]);
        p.now_ms += 60000; /* a stall is not made up for */
        assert_in_range(run_for(&p, STEP_MS), 0, rates[i] / 2 + 1);
        give_order(&p, (struct drain_order){.type = DRAIN_ORDER_UNDO});
        assert_int_equal(run_for(&p, 1000), 0);
        assert_false(drain_status(&p.drain, p.now_ms).refuses);
    }
}

static void a_move_ends_and_evens_out_the_workers(void **state)
{
    (void)state;
    struct peer p = {.clients = {1000, 1000, 1000, 400}, .now_ms = START_MS};
    give_order(&p, (struct drain_order){.type = DRAIN_ORDER_MOVE, .rate = 100, .count = 1800});
    assert_int_equal(run_for(&p, 30000), 1800);
    for (uint32_t w = 0; w < WORKERS; w++)
        assert_in_range(p.clients[w], 380, 420);
    p = (struct peer){.now_ms = START_MS};
    give_order(&p, (struct drain_order){.type = DRAIN_ORDER_MOVE, .rate = 100, .count = 100});
    assert_int_equal(run_for(&p, 10000), 0);
    p.clients[0] = 100; /* the order was not meant for these */
    assert_int_equal(run_for(&p, 10000), 0);
}

static void a_peer_refuses_only_when_each_worker_does(void **state)
{
    (void)state;
    struct peer p = {.drain.workers = WORKERS, .now_ms = START_MS};
    for (int round = 0; round < 2; round++) {
        give_order(&p, (struct drain_order){.type = DRAIN_ORDER_BEGIN, .rate = 1});
        (void)run_for(&p, DRAIN_ADMITS_MS_MIN - STEP_MS);
        p.now_ms += STEP_MS;
        for (uint32_t w = 0; w < WORKERS; w++) {
            assert_false(drain_status(&p.drain, p.now_ms).all_refuse);
            (void)drain_take(&p.drain, w, 0, p.now_ms);
        }
        assert_true(drain_status(&p.drain, p.now_ms).all_refuse);
        give_order(&p, (struct drain_order){.type = DRAIN_ORDER_UNDO});
        assert_false(drain_status(&p.drain, p.now_ms).all_refuse);
    }
}

static void a_stop_spreads_the_clients_over_its_time(void **state)
{
    (void)state;
    struct peer p = {.drain.time_ms = 50000, .clients = {62500, 62500, 62500, 62500}};
    give_order(&p, (struct drain_order){.type = DRAIN_ORDER_STOP});
    give_order(&p, (struct drain_order){.type = DRAIN_ORDER_UNDO});
    for (int second = 0; second < 50; second++) {
        assert_int_equal(drain_status(&p.drain, p.now_ms).refuses, second >= 25);
        assert_false(drain_is_over(&p.drain, 0, true, p.now_ms));
        assert_in_range(run_for(&p, 1000), 4750, 5250);
    }
    assert_in_range(p.drain.moved, 249750, 250000); /* the stop itself closes the last step's */
    assert_true(drain_is_over(&p.drain, 10, true, p.now_ms));
}

static void a_stop_is_short_if_nobody_can_come(void **state)
{
    (void)state;
    struct peer p = {.drain.time_ms = 30000, .now_ms = START_MS};
    give_order(&p, (struct drain_order){.type = DRAIN_ORDER_BEGIN, .rate = 1});
    (void)run_for(&p, 20000);
    give_order(&p, (struct drain_order){.type = DRAIN_ORDER_STOP});
    assert_true(drain_status(&p.drain, p.now_ms).refuses);
    assert_true(drain_is_over(&p.drain, 0, false, p.now_ms));
    assert_false(drain_is_over(&p.drain, 0, true, p.now_ms + 9999));
    assert_true(drain_is_over(&p.drain, 0, true, p.now_ms + 10000));
    assert_false(drain_is_over(&p.drain, 1, true, p.now_ms + 10000));
}

static void a_chosen_client_gets_its_replies_first(void **state)
{
    (void)state;
    struct fx *f = fx_create();
    struct fx_client *c = fx_ws(f, true);
    struct fx_client *not_logged_in = fx_ws(f, false);
    fx_say(c, "{\"id\":2,\"publish\":{\"channel\":\"a\",\"data\":1}}");
    assert_false(move_clients(&f->hub, 0, HUB_CLOSE_MOVED));
    assert_true(session_wants_read(&c->s));
    assert_true(move_clients(&f->hub, 5, HUB_CLOSE_MOVED));
    assert_false(session_wants_read(&c->s));
    assert_int_equal(move_waiting(&f->hub), 0);
    hub_replied(&f->hub, &(struct node_reply){.cookie = f->cookies[0], .seq = 1});
    assert_false(move_clients(&f->hub, 0, HUB_CLOSE_MOVED));
    assert_string_equal(fx_text(c), "{\"id\":2,\"publish\":{}}\nclose 3011 force reconnect");
    assert_int_equal(not_logged_in->s.phase, SESSION_OPEN);
    assert_int_equal(move_waiting(&f->hub), 0);
    hub_check(&f->hub);
    fx_client_destroy(c);
    fx_client_destroy(not_logged_in);
    fx_destroy(f);
}

static void a_chosen_client_may_vanish(void **state)
{
    (void)state;
    struct fx *f = fx_create();
    struct fx_client *c = fx_ws(f, true);
    fx_say(c, "{\"id\":2,\"publish\":{\"channel\":\"a\",\"data\":1}}");
    assert_true(move_clients(&f->hub, 1, HUB_CLOSE_MOVED));
    fx_client_destroy(c);
    assert_false(move_clients(&f->hub, 1, HUB_CLOSE_MOVED));
    assert_int_equal(move_waiting(&f->hub), 0);
    fx_destroy(f);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(the_rate_is_that_of_all_workers),
        cmocka_unit_test(a_move_ends_and_evens_out_the_workers),
        cmocka_unit_test(a_peer_refuses_only_when_each_worker_does),
        cmocka_unit_test(a_stop_spreads_the_clients_over_its_time),
        cmocka_unit_test(a_stop_is_short_if_nobody_can_come),
        cmocka_unit_test(a_chosen_client_gets_its_replies_first),
        cmocka_unit_test(a_chosen_client_may_vanish),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
