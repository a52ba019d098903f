/* The window of an edge's session, on a modelled link that always has more to send. */
#include "cluster/edge/window.h"
#include "tests/unit/store/fixture.h"

enum { PACKET = 8192, SLOTS = 2 * EDGE_WINDOW_MAX / PACKET };

struct path {
    struct edge_window w;
    uint64_t now_us, free_us; /* when the link has sent its queue */
    uint64_t ack_us[SLOTS];
    uint64_t percent,
        queue_ms_max; /* the use of the link, and its longest queue, in the last run */
};

static void run_path(struct path *p, uint64_t mbit, uint64_t trip_ms, uint64_t seconds)
{
    uint64_t before = p->w.taken;
    p->queue_ms_max = 0;
    for (uint64_t ms = 0; ms < seconds * 1000; ms++) {
        p->now_us += 1000;
        while (p->w.taken < p->w.sent && p->ack_us[p->w.taken / PACKET % SLOTS] <= p->now_us)
            edge_window_took(&p->w, p->w.taken + PACKET, p->now_us / 1000);
        if (p->free_us < p->now_us) p->free_us = p->now_us;
        while (p->w.sent - p->w.taken < edge_window_bytes(&p->w)) {
            p->free_us += 8 * (uint64_t)PACKET / mbit;
            p->ack_us[p->w.sent / PACKET % SLOTS] = p->free_us + trip_ms * 1000;
            edge_window_sent(&p->w, PACKET, p->now_us / 1000);
        }
        uint64_t queue_ms = (p->free_us - p->now_us) / 1000;
        if (queue_ms > p->queue_ms_max) p->queue_ms_max = queue_ms;
    }
    p->percent = (p->w.taken - before) * 800 / (mbit * 1000000 * seconds);
}

/* One window passes through all links in turn, as when a route changes. */
static void every_link_is_filled_and_its_queue_stays_short(void **state)
{
    (void)state;
    static const struct {
        uint64_t mbit, trip_ms;
    } t[] = {{1, 1}, {10, 1}, {50, 300}, {50, 600}, {10, 300}, {1, 600}, {100, 1}, {8, 20}};
    static struct path p;
    for (size_t i = 0; i < DUN_COUNT(t); i++) {
        run_path(&p, t[i].mbit, t[i].trip_ms, 30);
        run_path(&p, t[i].mbit, t[i].trip_ms, 120);
        print_message("%" PRIu64 " Mbit/s, %" PRIu64 " ms: %" PRIu64 " %%, queue %" PRIu64 " ms\n",
                      t[i].mbit, t[i].trip_ms, p.percent, p.queue_ms_max);
        assert_in_range(p.percent, 80, 101);
        assert_in_range(p.queue_ms_max, 0, 450 + 2 * t[i].trip_ms);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(every_link_is_filled_and_its_queue_stays_short),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
