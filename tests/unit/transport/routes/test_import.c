/* Claims of transport/routes/import.h about the checks of a log. The simulator has the rest. */
#include "tests/unit/store/fixture.h"
#include "transport/routes/import.h"

static void a_check_moves_the_position_only_for_a_loss(void **state)
{
    enum { NEXT = 50, ANCHOR = 40, NONE = -1 };
    static const struct {
        const char *log;
        int64_t begin, end, at_anchor;
        bool was_missing, is_read, is_loss;
        uint64_t want;
    } t[] = {{"is quiet", 0, NEXT, NONE, false, true, false, NEXT},
             {"has grown", 0, 90, ANCHOR, false, true, false, NEXT},
             {"has lost what was read", NEXT, 90, NEXT, false, false, false, NEXT},
             {"has lost what may be fetched", 60, 90, 60, false, true, false, NEXT},
             {"has lost unread records", 60, 90, 60, false, false, true, 60},
             {"is truncated", 0, 30, NONE, false, true, true, 30},
             {"is truncated and has grown", 0, 90, 30, false, true, true, 30},
             {"is new and longer", 0, 90, 0, false, true, true, 0},
             {"is new and has old times", 0, 30, NONE, true, false, true, 0}};
    static const struct route route = {.name = "in", .imports = true};
    static const struct route_host host;
    static struct route_import in;
    (void)state;
    for (size_t i = 0; i < DUN_COUNT(t); i++) {
        struct route_holder holder = {.route = &route, .host = &host};
        struct route_moment now = {.now_ms = 1, .wall_ms = 9000};
        in.holder = &holder;
        in.partitions[1] = (struct import_partition){{NEXT, ANCHOR, 1000}, .newest_ms = 2000};
        struct import_check check = import_ask(&in, &now, 1);
        check.begin = t[i].begin;
        check.end = t[i].end;
        check.at_anchor = t[i].at_anchor;
        check.at_new_anchor = NONE;
        check.was_missing = t[i].was_missing;
        check.is_read = t[i].is_read;
        bool has_moved = import_apply_check(&in, &now, 1, &check);
        const struct import_partition *p = &in.partitions[1];
        if (p->doubt_ms != 0) {
            now.now_ms += IMPORT_SURE_MS;
            has_moved = import_apply_check(&in, &now, 1, &check);
        }
        if (has_moved != t[i].is_loss || holder.losses != t[i].is_loss ||
            p->position.next != t[i].want)
            fail_msg("the log %s", t[i].log);
        assert_true(p->is_unsaved && p->position.anchor == (uint64_t)t[i].end);
        assert_int_equal(p->position.anchor_ms, 2001);
    }
}

static void a_short_log_is_judged_by_a_later_check(void **state)
{
    enum { NEXT = 50, NEWEST = 48, ANCHOR = 40, SHORT = 45, NONE = -1 };
    static const struct {
        const char *log;
        uint64_t newest_ms;
        int64_t end, at_newest, at_new_anchor;
        uint64_t want;
    } t[] = {{"was a former leader's", 2000, NEXT, NEWEST, NONE, NEXT},
             {"was a former leader's, and has grown", 2000, 90, NEWEST, NEXT, NEXT},
             {"was a former leader's, and ends with a commit", 2000, NEXT, NEWEST, NEXT - 1, NEXT},
             {"was a former leader's, with times out of order", 2000, 90, 42, 42, NEXT},
             {"was a former leader's, and its anchor is up to date", 999, 90, SHORT, SHORT, NEXT},
             {"was a former leader's, with a clock ahead", 9500, 90, NEWEST, SHORT, NEXT},
             {"is truncated", 2000, SHORT, NONE, NONE, SHORT},
             {"is refilled with younger records", 2000, 90, SHORT, SHORT, SHORT},
             {"is refilled with older records", 2000, 90, NONE, NONE, SHORT},
             {"is refilled with older and then younger records", 2000, 90, 70, 70, SHORT},
             {"has grown since a new holder saw it", 0, SHORT + 2, NONE, ANCHOR, SHORT}};
    static const struct route route = {.name = "in", .imports = true};
    static const struct route_host host;
    static struct route_import in;
    (void)state;
    for (size_t i = 0; i < DUN_COUNT(t); i++) {
        struct route_holder holder = {.route = &route, .host = &host};
        struct route_moment now = {.now_ms = 1, .wall_ms = 9000};
        struct import_partition *p = &in.partitions[1];
        in.holder = &holder;
        *p = (struct import_partition){
            {NEXT, ANCHOR, 1000}, .newest_ms = t[i].newest_ms, .newest_offset = NEWEST};
        struct import_check check = import_ask(&in, &now, 1);
        check.end = SHORT;
        check.at_anchor = ANCHOR;
        check.at_new_anchor = NONE;
        assert_false(import_apply_check(&in, &now, 1, &check));
        now.now_ms += IMPORT_SURE_MS;
        import_fail_check(&in, &now, 1);
        assert_false(import_apply_check(&in, &now, 1, &check));
        assert_true(p->doubt_ms != 0 && !p->is_unsaved && holder.losses == 0);

        now.now_ms += IMPORT_SURE_MS;
        check = import_ask(&in, &now, 1);
        check.end = t[i].end;
        check.at_anchor = ANCHOR;
        check.at_newest = t[i].at_newest;
        check.at_new_anchor = t[i].at_new_anchor;
        bool has_moved = import_apply_check(&in, &now, 1, &check), is_loss = t[i].want != NEXT;
        if (has_moved != is_loss || holder.losses != is_loss || p->position.next != t[i].want ||
            p->doubt_ms != 0)
            fail_msg("the log %s", t[i].log);
    }
}

/* Checks a log whose @end records all have the time @written_ms. */
static void check_at(struct route_import *in, uint64_t wall_ms, int64_t end, uint64_t written_ms)
{
    const struct route_moment now = {.now_ms = wall_ms, .wall_ms = wall_ms};
    struct import_check check = import_ask(in, &now, 0);
    check.end = end;
    check.at_anchor = end != 0 && written_ms >= check.before.anchor_ms ? 0 : -1;
    check.at_new_anchor = end != 0 && written_ms >= check.new_anchor_ms ? 0 : -1;
    assert_false(import_apply_check(in, &now, 0, &check));
}

static void first_records_wait_for_an_anchor_but_not_for_a_clock(void **state)
{
    static const struct {
        uint64_t written_ms;
        bool needs_second_check;
        uint64_t anchor;
    } t[] = {{2500, false, 5}, {3001, true, 5}, {9000, true, 0}};
    static struct route_import in;
    (void)state;
    for (size_t i = 0; i < DUN_COUNT(t); i++) {
        memset(&in, 0, sizeof in);
        check_at(&in, 1000, 0, 0);
        assert_true(in.is_unsaved && in.count == 1);
        in.is_unsaved = false;
        check_at(&in, 2000, 0, 0);
        assert_true(import_awaits_anchor(&in, 0) && !in.is_unsaved);
        check_at(&in, 3000, 5, t[i].written_ms);
        assert_int_equal(import_awaits_anchor(&in, 0), t[i].needs_second_check);
        check_at(&in, 3200, 5, t[i].written_ms);
        assert_false(import_awaits_anchor(&in, 0));
        assert_int_equal(in.partitions[0].position.anchor, t[i].anchor);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_check_moves_the_position_only_for_a_loss),
        cmocka_unit_test(a_short_log_is_judged_by_a_later_check),
        cmocka_unit_test(first_records_wait_for_an_anchor_but_not_for_a_clock),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
