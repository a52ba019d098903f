/* Claims of cluster/voters/plan.h. */
#include "base/assert.h"
#include "cluster/voters/plan.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>

#include <cmocka.h>

enum { PEERS_MAX = 12 };

struct peer_list {
    char names[PEERS_MAX][3];
    struct plan_peer at[PEERS_MAX];
    uint32_t count;
};

/* "a1 b2Dx": the letter of a name is its zone, and n is none. Marks follow: D a directory with
 * sync always, d with background, u unknown storage, x gone, ? away, ! failed, - dismissed,
 * s smaller. */
static void parse(const char *text, struct peer_list *out)
{
    for (*out = (struct peer_list){0}; *text != '\0'; text += *text == ' ') {
        char *name = memcpy(out->names[out->count], text, 2);
        struct plan_peer *p = &out->at[out->count++];
        *p = (struct plan_peer){name, dun_slice(name, *name != 'n'), .storage = STORAGE_MEMORY};
        for (text += 2; *text > ' '; text++) {
            if (*text == 'D') p->storage = STORAGE_ALWAYS;
            if (*text == 'd') p->storage = STORAGE_BACKGROUND;
            if (*text == 'u') p->storage = STORAGE_UNKNOWN;
            if (*text == 'x') p->presence = PLAN_GONE;
            if (*text == '?') p->presence = PLAN_AWAY;
            p->dismissed |= *text == '-';
            p->smaller |= *text == 's';
            p->failed_ms += *text == '!';
        }
    }
}

static void each_situation_has_its_plan(void **state)
{
    (void)state;
    static const struct {
        const char *voters, *candidates;
        uint32_t wanted;
        const char *want;
    } t[] = {
        {"a1 b1 c1", "a2 d1", 3, ""},
        {"a1 b1 c1x", "a2 c2", 3, "a1,b1,c2"},
        {"a1 b1 c1x", "", 1, ""},
        {"a1 b1 c1?", "c2 d1", 5, ""},
        {"a1 a2 b1?", "c1", 3, ""},
        {"a1 a2x b1 b2? c1", "a3", 3, "a1,a3,b1,b2,c1"},
        {"a1 b1 c1x", "a2 c2!", 3, "a1,a2,b1"},
        {"a1 b1 c1x", "a2! c2!!", 3, "a1,a2,b1"},
        {"a1 b1 c1x", "a2 c2-", 3, "a1,a2,b1"},
        {"a1D b1D c1Dx", "c2 c3d", 3, ""},
        {"a1D b1D c1ux", "c2 a2D", 3, "a1,a2,b1"},
        {"a1 b1 c1Dx", "c2", 3, ""},
        {"a1u b1u c1ux", "c2", 3, "a1,b1,c2"},
        {"a1 b1 c1", "a2 a3 b2", 5, "a1,a2,b1,b2,c1"},
        {"a1 b1 c1", "a2 b2!", 5, ""},
        {"a1 a2 b1 c1 c2", "", 3, "a1,b1,c1"},
        {"a1D a2D b1D c1 d1", "", 3, "a1,a2,b1"},
        {"a1 a2 b1", "b2 c1", 3, "a1,b1,c1"},
        {"a1 a2 b1", "b2 c1! n1", 3, ""},
        {"a1 a2 a3 b1 b2", "c1", 5, "a1,a2,b1,b2,c1"},
        {"a1D a2D b1D", "c1", 3, ""},
        {"n1 n2 n3", "a1", 3, ""},
        {"n1 n2 n3x", "n4s n5", 3, "n1,n2,n5"},
        {"n1 n2 n3x", "n4s", 3, "n1,n2,n4"},
        {"a1 b1 c1x", "a2 c2s", 3, "a1,b1,c2"},
        {"n1s n2 n3 n4 n5", "", 3, "n2,n3,n4"},
    };
    for (size_t i = 0; i < DUN_COUNT(t); i++) {
        struct peer_list voters, candidates;
        char text[ROSTER_TEXT_MAX];
        parse(t[i].voters, &voters);
        parse(t[i].candidates, &candidates);
        struct plan plan = plan_next(&(struct plan_input){
            voters.at, candidates.at, voters.count, candidates.count, t[i].wanted, true, true});
        if (strcmp(roster_text(&plan.names, text), t[i].want) != 0)
            fail_msg("%s with %s: %s", t[i].voters, t[i].candidates, text);
    }
}

static void plans_end_with_even_zones_from_any_start(void **state)
{
    (void)state;
    struct peer_list all;
    parse("a1 a2 a3 a4 b1 b2 b3 c1 c2 c3", &all);
    for (uint32_t start = 1; start < 1U << all.count; start++) {
        if (__builtin_popcount(start) > DUN_VOTERS_MAX) continue;
        uint32_t wanted = 1 + 2 * (start % 4), set = start;
        for (uint32_t next = start, steps = 0; next != 0; steps++) {
            struct plan_peer voters[PEERS_MAX], others[PEERS_MAX];
            struct plan_input in = {voters, others, .wanted = wanted, .evens_zones = true};
            assert_true(steps <= 4);
            set = next;
            for (uint32_t i = 0; i < all.count; i++)
                *(set >> i & 1 ? &voters[in.voter_count++] : &others[in.candidate_count++]) =
                    all.at[i];
            struct plan plan = plan_next(&in);
            next = 0;
            for (uint32_t i = 0; i < all.count; i++)
                next |= (uint32_t)roster_has(&plan.names, all.names[i]) << i;
        }
        static const uint32_t zones[] = {0xf, 0x70, 0x380};
        assert_int_equal(__builtin_popcount(set), wanted);
        for (size_t z = 0; z < DUN_COUNT(zones); z++)
            assert_in_range(__builtin_popcount(set & zones[z]), wanted / 3, (wanted + 2) / 3);
    }
}

static void founders_depend_on_zones_and_names_alone(void **state)
{
    (void)state;
    struct peer_list candidates;
    char text[ROSTER_TEXT_MAX];
    parse("b2D a2 b1 a1D a3D", &candidates);
    struct roster founders = plan_founders(candidates.at, candidates.count, 3);
    assert_string_equal(roster_text(&founders, text), "a1,a2,b1");
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(each_situation_has_its_plan),
        cmocka_unit_test(plans_end_with_even_zones_from_any_start),
        cmocka_unit_test(founders_depend_on_zones_and_names_alone),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
