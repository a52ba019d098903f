/* Claims of transport/presence/census.h and webhook.h, with two peers and a link that loses
 * messages. */
#include "../hub_fixture.h"

#include "transport/codec/json.h"
#include "transport/presence/census.h"
#include "transport/presence/webhook.h"

enum { CHANNELS = 2000 /* so many that a list takes several messages */ };

static struct world {
    struct fx *peers[2];
    struct backend_request *asked[2];
    struct dun_prng prng;
    uint32_t loss_ppm, events;
    bool occupied[CHANNELS]; /* as the backend knows it */
    struct census_fact *facts[CHANNELS];
} w;

static void carry(struct fx *from, struct dun_slice bytes)
{
    struct fx *to = w.peers[from == w.peers[0]];
    if (!dun_prng_chance(&w.prng, w.loss_ppm)) bus_receive(&to->hub, from->options.name, bytes);
}

static void *post(void *ctx, enum backend_kind kind, struct dun_slice headers,
                  struct dun_slice body, struct backend_request *r)
{
    struct json_member list, m, type, channel;
    struct json_iter it;
    (void)kind;
    (void)headers;
    assert_int_equal(json_check(body), DUN_OK);
    assert_true(json_find(body, "events", &list) && json_array(list.value, &it) == DUN_OK);
    for (uint32_t i = 0; json_next_item(&it, &m); w.events++) {
        assert_true(json_find(m.value, "type", &type));
        assert_true(json_find(m.value, "channel", &channel));
        struct dun_slice digits = dun_slice(channel.value.data + 1, channel.value.len - 2);
        assert_int_equal(json_get_u32(digits, &i), DUN_OK);
        w.occupied[i] = dun_slice_is(type.value, "\"occupied\"");
    }
    *(struct backend_request **)ctx = r;
    return ctx;
}

static void cancel(void *handle)
{
    *(struct backend_request **)handle = NULL;
}

static int setup(void **state)
{
    (void)state;
    w = (struct world){0};
    dun_prng_seed(&w.prng, 1);
    for (int i = 0; i < 2; i++) {
        struct fx *f = w.peers[i] = fx_create();
        f->options.name = i == 0 ? "n1" : "n2";
        f->options.census = true;
        f->options.backend.urls[BACKEND_EVENTS] = "http://backend";
        f->hub.worker = 0;
        f->hub.ops.backend = (struct hub_backend){&w.asked[i], post, cancel};
        f->on_cast = carry;
        f->members[0] = (struct hub_member){.name = "n1", .voter = true, .state = SWIM_ALIVE};
        f->members[1] = (struct hub_member){.name = "n2", .voter = true, .state = SWIM_ALIVE};
        f->member_count = 2;
    }
    return 0;
}

static int teardown(void **state)
{
    (void)state;
    for (int i = 0; i < CHANNELS; i++)
        census_remove(&w.peers[1]->hub, &w.facts[i]);
    fx_destroy(w.peers[0]);
    fx_destroy(w.peers[1]);
    return 0;
}

/* At n2. */
static void toggle(uint64_t i)
{
    struct hub *h = &w.peers[1]->hub;
    char name[8];
    snprintf(name, sizeof name, "%u", (unsigned)(i % CHANNELS));
    if (w.facts[i] != NULL) {
        census_remove(h, &w.facts[i]);
    } else {
        w.facts[i] = census_add(h, CENSUS_OCCUPIED, dun_slice_str(name), &(struct hub_client){0});
    }
}

static void run(int seconds, int toggles_a_step)
{
    for (int step = 0; step < 10 * seconds; step++) {
        for (int k = 0; k < toggles_a_step; k++)
            toggle(dun_prng_range(&w.prng, 0, CHANNELS - 1));
        for (int i = 0; i < 2; i++) {
            struct fx *f = w.peers[i];
            fx_hub_time(&f->hub, f->now_ms += 100, f->wall_ms += 100);
            if (step % 10 == 0) hub_tick(&f->hub);
            hub_barriers(&f->hub);
            struct backend_request *r = w.asked[i];
            w.asked[i] = NULL;
            dun_err e = dun_prng_chance(&w.prng, w.loss_ppm) ? DUN_E_TIMEOUT : DUN_OK;
            if (r != NULL) backend_answered(r, e, dun_slice("", 0));
        }
    }
}

static void the_backend_learns_the_truth_whatever_is_lost(void **state)
{
    (void)state;
    for (uint32_t round = 0; round < 20; round++) {
        w.loss_ppm = 20000 * round;
        run(10, 50);
        w.loss_ppm = 0;
        run(15, 0);
        for (int i = 0; i < CHANNELS; i++)
            assert_int_equal(w.occupied[i], w.facts[i] != NULL);
    }
}

static void a_change_is_told_once_and_a_flicker_not_at_all(void **state)
{
    (void)state;
    toggle(7);
    run(20, 0);
    toggle(7);
    toggle(7);
    run(20, 0);
    assert_int_equal(w.events, 1);
}

static void a_client_that_polls_occupies_its_channel(void **state)
{
    (void)state;
    toggle(7);
    for (uint32_t i = 0; i < 20; i++) {
        run(1, 0);
        toggle(7);
        toggle(7);
    }
    assert_true(w.occupied[7]);
    assert_int_equal(w.events, 1);
}

static void only_a_ready_peer_takes_another_for_gone(void **state)
{
    (void)state;
    toggle(7);
    run(10, 0);
    w.peers[1]->on_cast = NULL;
    w.peers[0]->members[1].state = SWIM_DEAD;
    fx_hub_serving(&w.peers[0]->hub, false);
    run(60, 0);
    assert_true(w.occupied[7]);
    fx_hub_serving(&w.peers[0]->hub, true);
    run(10, 0);
    assert_false(w.occupied[7]);
    w.peers[1]->on_cast = carry; /* it was alive after all */
    run(10, 0);
    assert_true(w.occupied[7]);
}

static void events_that_wait_are_bounded(void **state)
{
    static char user[DUN_TOKEN_MAX];
    struct hub *h = &w.peers[0]->hub;
    (void)state;
    run(1, 0);
    for (uint32_t i = 0; i < WEBHOOK_BYTES_MAX / sizeof user; i++)
        webhook_client(h,
                       &(struct hub_client){.user = dun_slice(user, sizeof user),
                                            .id = dun_slice(&i, sizeof i)},
                       false);
    assert_in_range(h->counters.at[COUNTER_EVENTS_DROPPED], 1, 100);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(the_backend_learns_the_truth_whatever_is_lost, setup,
                                        teardown),
        cmocka_unit_test_setup_teardown(a_change_is_told_once_and_a_flicker_not_at_all, setup,
                                        teardown),
        cmocka_unit_test_setup_teardown(a_client_that_polls_occupies_its_channel, setup, teardown),
        cmocka_unit_test_setup_teardown(only_a_ready_peer_takes_another_for_gone, setup, teardown),
        cmocka_unit_test_setup_teardown(events_that_wait_are_bounded, setup, teardown),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
