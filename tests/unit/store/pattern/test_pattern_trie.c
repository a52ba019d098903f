/* Claims of store/pattern/pattern_trie.h. */
#include "tests/unit/store/tree_fixture.h"

#include "store/pattern/pattern_trie.h"

struct slot {
    struct fx_name pattern;
    bool added;
    uint32_t calls;
};

static void count_call(void *arg, void *slot)
{
    (void)arg;
    ((struct slot *)slot)->calls++;
}

static struct fx_name random_name(struct dun_prng *p, bool wildcards)
{
    return fx_random_name(p, dun_prng_chance(p, 800000) ? "@t:" : "@u:", wildcards);
}

static void the_trie_agrees_with_pattern_contains(void **state)
{
    static struct slot slots[100];
    struct store *s = fx_tree_store();
    struct pattern_trie trie = {.store = s};
    struct dun_prng p;
    uint32_t matches = 0;
    (void)state;
    dun_prng_seed(&p, 1);
    for (uint32_t round = 0; round < 10000; round++) {
        struct slot *slot = &slots[dun_prng_range(&p, 0, DUN_COUNT(slots) - 1)];
        if (!slot->added) slot->pattern = random_name(&p, true);
        struct dun_slice pattern = dun_slice_str(slot->pattern.text);
        if (slot->added) {
            assert_ptr_equal(pattern_trie_find(&trie, pattern), slot);
            pattern_trie_remove(&trie, pattern);
            assert_null(pattern_trie_find(&trie, pattern));
            slot->added = false;
        } else if (pattern_trie_find(&trie, pattern) == NULL) {
            pattern_trie_add(&trie, pattern, slot);
            slot->added = true;
        }
        struct fx_name channel = random_name(&p, false);
        pattern_trie_match(&trie, dun_slice_str(channel.text), count_call, NULL);
        for (slot = slots; slot < slots + DUN_COUNT(slots); slot++) {
            if (slot->calls != (slot->added && fx_contains(slot->pattern.text, channel.text)))
                fail_msg("%s and %s", slot->pattern.text, channel.text);
            matches += slot->calls;
            slot->calls = 0;
        }
    }
    assert_true(matches > 10000);
    for (size_t i = 0; i < DUN_COUNT(slots); i++)
        if (slots[i].added) pattern_trie_remove(&trie, dun_slice_str(slots[i].pattern.text));
    assert_int_equal(trie.nodes.count, 0);
    pattern_trie_deinit(&trie);
    store_destroy(s);
}

/* Writes @levels levels "a", of which the one at @plus is "+". */
static struct dun_slice deep_name(char *text, size_t levels, size_t plus)
{
    memcpy(text, "@t:", 4);
    for (size_t i = 0; i < levels; i++)
        memcpy(text + 3 + 2 * i, i == plus ? "+/" : "a/", 3);
    return dun_slice(text, 2 + 2 * levels);
}

static void a_match_may_branch_at_every_level(void **state)
{
    struct store *s = fx_tree_store();
    struct pattern_trie trie = {.store = s};
    struct slot all = {0};
    char text[DUN_CHANNEL_MAX];
    (void)state;
    for (size_t i = 0; i < PATTERN_LEVELS_MAX; i++)
        pattern_trie_add(&trie, deep_name(text, PATTERN_LEVELS_MAX, i), &all);
    pattern_trie_match(&trie, deep_name(text, 100, SIZE_MAX), count_call, NULL);
    assert_int_equal(all.calls, 0);
    pattern_trie_match(&trie, deep_name(text, PATTERN_LEVELS_MAX, SIZE_MAX), count_call, NULL);
    assert_int_equal(all.calls, PATTERN_LEVELS_MAX);
    for (size_t i = 0; i < PATTERN_LEVELS_MAX; i++)
        pattern_trie_remove(&trie, deep_name(text, PATTERN_LEVELS_MAX, i));
    pattern_trie_deinit(&trie);
    store_destroy(s);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(the_trie_agrees_with_pattern_contains),
        cmocka_unit_test(a_match_may_branch_at_every_level),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
