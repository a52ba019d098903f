/* Claims of store/pattern/tree_blocks.h. */
#include "tests/unit/store/tree_fixture.h"

#include "store/internal_channels.h"
#include "store/pattern/tree_blocks.h"

enum { NS_T = 1, NS_U = 2 };

/* Returns 0 if the block of the offset @after + 1 is empty. */
static uint64_t first_in_block(const struct store *s, uint8_t ns, uint64_t after)
{
    uint64_t moved = after;
    const struct store_msg *m = tree_blocks_find(&s->groups[0].blocks, ns, &moved);
    uint64_t block_end = ((after + 1) / TREE_BLOCK_OFFSETS + 1) * TREE_BLOCK_OFFSETS - 1;
    assert_int_equal(moved, m != NULL ? after : block_end);
    return m == NULL ? 0 : m->seq;
}

static void publish_until(struct store *s, const char *channel, uint64_t seq)
{
    while (fx_publish(s, 0, 1000, channel, "1").seq < seq)
        continue;
}

static void a_block_leads_to_its_first_retained_message(void **state)
{
    struct store *s = fx_tree_store();
    (void)state;
    publish_until(s, "@t:a", 9);
    publish_until(s, "@t:b", 70);
    publish_until(s, "@u:a", 199);
    publish_until(s, "@t:c", 200);
    assert_int_equal(first_in_block(s, NS_T, 62), 2);
    assert_int_equal(first_in_block(s, NS_T, 63), 64);
    assert_int_equal(first_in_block(s, NS_U, 63), 71);
    assert_int_equal(first_in_block(s, NS_T, 127), 0);
    assert_int_equal(first_in_block(s, NS_T, 191), 200);
    fx_publish(s, 0, 1000, STORE_REMOVE_PREFIX "0", "@t:a");
    assert_int_equal(first_in_block(s, NS_T, 1), 10);
    fx_drop(s, 0, 1000, "@t:b");
    assert_int_equal(first_in_block(s, NS_T, 1) + first_in_block(s, NS_T, 63), 0);
    store_check(s, 0);
    store_trim(s, 0, 1000 + FX_TREE_TTL_MS);
    assert_int_equal(tree_blocks_bytes(&s->groups[0].blocks), 0);
    store_destroy(s);
}

static void a_private_name_is_not_in_the_namespace_of_a_tree(void **state)
{
    struct store *s = fx_tree_store();
    (void)state;
    publish_until(s, "@t:a", 70);
    fx_publish(s, 0, 1000, "$@t:a", "1");
    publish_until(s, "@t:a", 71);
    store_trim(s, 0, 1000 + FX_TREE_TTL_MS);
    assert_null(store_ns(s, dun_slice_str("$@t:a")));
    store_check(s, 0);
    store_destroy(s);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_block_leads_to_its_first_retained_message),
        cmocka_unit_test(a_private_name_is_not_in_the_namespace_of_a_tree),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
