/* Claims of cluster/casts.h. */
#include "cluster/casts.h"

#include <setjmp.h>
#include <stdarg.h>

#include <cmocka.h>

enum { TO = 1, BOOT = 2, SIZE = 8000 };

static void add_messages(struct casts *c, uint32_t count)
{
    static const uint8_t bytes[SIZE];
    for (uint32_t i = 0; i < count; i++)
        casts_add(c, TO, dun_slice(bytes, sizeof bytes));
}

/* Returns how many messages have left. */
static size_t flush(struct casts *c, struct outbox *o)
{
    casts_write(c, TO, o);
    size_t len = o->frames[TO].len;
    o->flows[TO].sent += len;
    outbox_cuts_done(o);
    outbox_clear(o, TO);
    return len / SIZE;
}

static void a_burst_waits_for_the_window_and_leaves_room_for_publishes(void **state)
{
    (void)state;
    struct casts c = {0};
    struct outbox o = {0};
    size_t sent = 0;
    casts_note_peer(&c, TO, BOOT, true, 1);
    add_messages(&c, 500);
    for (int trip = 0; trip < 50; trip++) {
        sent += flush(&c, &o);
        assert_true(outbox_room(&o, TO));
        assert_int_equal(flush(&c, &o), 0);
        o.flows[TO].taken = o.flows[TO].sent;
    }
    assert_int_equal(sent, 500);
    assert_int_equal(c.dropped, 0);
    outbox_deinit(&o);
}

static void publishes_that_fill_the_window_do_not_stop_the_bus(void **state)
{
    (void)state;
    struct casts c = {0};
    struct outbox o = {0};
    casts_note_peer(&c, TO, BOOT, true, 1);
    add_messages(&c, 100);
    for (int trip = 0; trip < 3; trip++) {
        o.flows[TO].taken = o.flows[TO].sent;
        o.flows[TO].sent += FLOW_MAX;
        assert_in_range(flush(&c, &o), 1, 8);
        assert_int_equal(flush(&c, &o), 0);
    }
    casts_deinit(&c);
    outbox_deinit(&o);
}

static void whatever_is_not_sent_is_counted(void **state)
{
    (void)state;
    struct casts c = {0};
    casts_note_peer(&c, TO, BOOT, true, 1);
    add_messages(&c, 3000);
    casts_note_peer(&c, TO, BOOT, false, CASTS_SILENT_MS);
    assert_in_range(c.dropped, 3000 - CASTS_BYTES_MAX / SIZE, 1000);
    casts_note_peer(&c, TO, BOOT, false, CASTS_SILENT_MS + 1);
    add_messages(&c, 1);
    assert_int_equal(c.dropped, 3001);
    casts_note_peer(&c, TO, BOOT, true, 5000);
    add_messages(&c, 1);
    casts_note_peer(&c, TO, BOOT + 2, true, 5000);
    assert_int_equal(c.dropped, 3002);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_burst_waits_for_the_window_and_leaves_room_for_publishes),
        cmocka_unit_test(publishes_that_fill_the_window_do_not_stop_the_bus),
        cmocka_unit_test(whatever_is_not_sent_is_counted),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
