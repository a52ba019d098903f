/* Claims of transport/loop/feed_health.h. */
#include "../hub_fixture.h"
#include "transport/loop/feed_health.h"

static struct hub_reading mine;

static struct hub_reading reading(void *ctx)
{
    (void)ctx;
    return mine;
}

static const struct hub_feeds feeds = {.name = "kafka", .reading = reading};

static struct fx *create(const char *report)
{
    struct fx *f = fx_create();
    hub_log_init(&f->hub, &feeds);
    f->members[0] = (struct hub_member){.name = "n1", .state = SWIM_ALIVE, .voter = true};
    f->members[1] = (struct hub_member){.name = "n2", .state = SWIM_ALIVE, .voter = true};
    f->member_count = 2;
    f->report = report;
    return f;
}

static void look(struct feed_health *health, struct fx *f, uint32_t logs, uint32_t failing)
{
    struct hub_status st;
    mine = (struct hub_reading){.logs = logs, .failing = failing};
    fx_status(f, &st);
    feed_health_look(health, &f->hub, &st, NULL);
}

#define REPORT(ready, logs, failing)                                                               \
    "{\"ready\":" #ready ",\"kafka\":{\"reading\":{\"partitions\":" #logs ",\"failing\":" #failing \
    "}}}"

static void only_a_ready_peer_that_reads_more_and_fails_less_is_better(void **state)
{
    (void)state;
    static const struct {
        const char *report;
        uint32_t logs, failing;
        bool starved;
    } t[] = {
        {REPORT(true, 8, 0), 0, 3, true},
        {REPORT(true, 8, 0), 4, 1, true},
        {REPORT(true, 4, 1), 0, 3, true},   /* a topic is missing for both */
        {REPORT(true, 0, 3), 0, 3, false},  /* Kafka is away for both */
        {REPORT(true, 12, 1), 8, 1, false}, /* the other one has a topic more */
        {REPORT(true, 8, 0), 8, 1, false},  /* this one has a topic more, which is missing */
        {REPORT(false, 8, 0), 0, 3, false},
        {"{\"ready\":true}", 0, 3, false},
        {NULL, 0, 3, false},
    };
    for (size_t i = 0; i < DUN_COUNT(t); i++) {
        struct fx *f = create(t[i].report);
        struct feed_health health = {0};
        for (int n = 0; n < FEED_STARVED_LOOKS; n++) {
            assert_false(health.starved);
            look(&health, f, t[i].logs, t[i].failing);
        }
        if (health.starved != t[i].starved) fail_msg("case %zu", i);
        look(&health, f, 12, 0);
        assert_false(health.starved);
        fx_destroy(f);
    }
}

static void a_peer_that_is_first_to_doubt_a_log_is_no_worse(void **state)
{
    (void)state;
    static const struct {
        const char *report;
        uint32_t failing;
        bool starved;
    } t[] = {
        {REPORT(true, 8, 0), 1, false},
        {REPORT(true, 8, 1), 2, false}, /* another topic is missing for both */
        {REPORT(true, 8, 0), 2, true},  /* or only for this one */
    };
    for (size_t i = 0; i < DUN_COUNT(t); i++) {
        struct fx *f = create(t[i].report);
        struct feed_health health = {0};
        struct hub_status st;
        fx_status(f, &st);
        mine = (struct hub_reading){.logs = 4, .failing = t[i].failing, .in_doubt = 1};
        for (int n = 0; n < FEED_STARVED_LOOKS; n++)
            feed_health_look(&health, &f->hub, &st, NULL);
        if (health.starved != t[i].starved) fail_msg("case %zu", i);
        fx_destroy(f);
    }
}

static void without_a_majority_the_feeds_work_until_something_more_fails(void **state)
{
    (void)state;
    struct fx *f = create(NULL);
    struct feed_health health = {0};
    look(&health, f, 8, 1);
    f->hub.mode.serving = false;
    look(&health, f, 8, 1);
    assert_true(health.works);
    look(&health, f, 4, 2);
    assert_false(health.works);
    look(&health, f, 8, 1);
    assert_true(health.works);
    fx_destroy(f);
}

static void a_peer_has_caught_up_once_it_has_the_history_and_nobody_reads_more(void **state)
{
    (void)state;
    struct fx *f = create(REPORT(true, 8, 0));
    struct feed_health health = {0};
    struct hub_status st;
    fx_status(f, &st);
    mine = (struct hub_reading){.logs = 8, .filling = true};
    feed_health_look(&health, &f->hub, &st, NULL);
    assert_false(health.caught_up);
    look(&health, f, 4, 1);
    assert_false(health.caught_up);
    look(&health, f, 8, 0);
    assert_true(health.caught_up);
    f->hub.sources.relays_feeds = true; /* it has not begun to read */
    look(&health, f, 0, 0);
    assert_false(health.caught_up);
    fx_destroy(f);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(only_a_ready_peer_that_reads_more_and_fails_less_is_better),
        cmocka_unit_test(a_peer_that_is_first_to_doubt_a_log_is_no_worse),
        cmocka_unit_test(without_a_majority_the_feeds_work_until_something_more_fails),
        cmocka_unit_test(a_peer_has_caught_up_once_it_has_the_history_and_nobody_reads_more),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
