/* Claims of transport/protocol/admin/edge_watch.h. */
#include "transport/protocol/admin/edge_watch.h"

#include "base/assert.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

/* Each word of @story is one update, with a letter for each peer: a ready Edge, an Unready one, a
 * Voter, Dead, Left, or - if the gossip does not know it. A + lets EDGE_WATCH_MS pass. */
static uint32_t dead_after(const char *story)
{
    struct edge_watch w = {0};
    uint64_t now_ms = 0;
    for (struct dun_slice rest = dun_slice_str(story); rest.len > 0;) {
        struct dun_slice word = dun_slice_take(&rest, ' ');
        struct hub_member members[4];
        uint32_t count = 0;
        now_ms += word.data[0] == '+' ? EDGE_WATCH_MS : 1000;
        if (word.data[0] == '+') continue;
        for (size_t i = 0; i < word.len; i++) {
            uint8_t letter = word.data[i];
            if (letter == '-') continue;
            members[count++] = (struct hub_member){.name = {(char)('a' + i)},
                                                   .voter = letter == 'V',
                                                   .edge = letter != 'V',
                                                   .ready = letter != 'U',
                                                   .state = letter == 'D'   ? SWIM_DEAD
                                                            : letter == 'L' ? SWIM_LEFT
                                                                            : SWIM_ALIVE};
        }
        edge_watch_update(&w, members, count, true, now_ms);
    }
    edge_watch_deinit(&w);
    return w.dead;
}

static void a_death_counts_until_something_makes_up_for_it(void **state)
{
    (void)state;
    static const struct {
        const char *story;
        uint32_t dead;
    } t[] = {
        {"EE LL --", 0},       {"EE DD -- + -- + --", 2}, {"-- DD", 2},
        {"EE DD EE", 0},       {"EE DD DDU", 2},          {"EE DD DDU DDE DDE", 1},
        {"EE DD -- --EE", 0},  {"EE DE -E", 1},           {"EE DE + -E", 0},
        {"EE DE DL DU DE", 1}, {"EE DE DL + --", 1},      {"EEE DDD ---E ---L", 0},
        {"V E D", 0},          {"V E + E D", 1},          {"DE", 0},
    };
    for (size_t i = 0; i < DUN_COUNT(t); i++)
        if (dead_after(t[i].story) != t[i].dead) fail_msg("%s", t[i].story);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_death_counts_until_something_makes_up_for_it)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
