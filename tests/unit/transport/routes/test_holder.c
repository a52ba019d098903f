/* Claims of transport/routes/holder.h about the log. The simulator has the rest. */
#include "tests/unit/store/fixture.h"
#include "transport/routes/holder.h"

/* Keeps of each line what lies between the topic and the remedy. */
static void keep_line(void *lines, enum dun_log_level level, const char *line)
{
    const char *from = strstr(line, "count="), *to = strstr(line, " remedy=");
    (void)level;
    dun_buf_printf(lines, "%.*s\n", (int)(to - from), from);
}

static void every_loss_is_logged_with_its_own_cause(void **state)
{
    static const struct route route = {.name = "in", .imports = true};
    static const char old[] = "old", keyless[] = "keyless";
    struct dun_buf lines = {0};
    const struct dun_log log = {.write = keep_line, .ctx = &lines};
    const struct route_host host = {.log = &log};
    struct route_holder h = {.route = &route, .host = &host};
    struct route_moment now = {.now_ms = 1};
    (void)state;
    holder_report_loss(&h, &now, "1", old, "");
    holder_report_loss(&h, &now, "2", old, "");
    holder_report_loss(&h, &now, "3", keyless, "");
    holder_report_loss(&h, &now, "4", old, "");
    for (; now.now_ms < 60000; now.now_ms += 1000)
        assert_int_equal(holder_look(&h, &now), HOLDER_SAME);
    dun_buf_byte(&lines, 0);
    assert_string_equal((const char *)lines.data, "count=1 place=\"1\" why=\"old\"\n"
                                                  "count=1 place=\"3\" why=\"keyless\"\n"
                                                  "count=2 place=\"2\" why=\"old\"\n");
    dun_buf_deinit(&lines);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(every_loss_is_logged_with_its_own_cause),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
