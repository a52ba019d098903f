/* tests/unit/base/test_min_heap.c: the heap against a scan of its nodes. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "base/min_heap.h"
#include "base/prng.h"

static void the_lowest_key_is_on_top_while_nodes_come_move_and_go(void **state)
{
    enum { NODES = 70 };
    struct dun_min_node nodes[NODES] = {0};
    struct dun_min_heap h = {0};
    struct dun_prng prng;
    (void)state;
    dun_prng_seed(&prng, 1);
    for (uint32_t step = 0; step < 20000; step++) {
        struct dun_min_node *n = &nodes[dun_prng_range(&prng, 0, NODES - 1)];
        if (dun_prng_chance(&prng, step / 1000 % 2 == 0 ? 800000 : 10000))
            dun_min_heap_set(&h, n, dun_prng_range(&prng, 0, 200));
        else
            dun_min_heap_remove(&h, n);
        uint32_t count = 0;
        for (n = nodes; n < nodes + NODES; n++) {
            if (n->place == 0) continue;
            count++;
            assert_ptr_equal(dun_min_heap_at(&h, n->place - 1), n);
            assert_true(dun_min_heap_at(&h, 0)->key <= n->key);
        }
        assert_null(dun_min_heap_at(&h, count));
        assert_true(h.cap <= 4 * count);
    }
    for (uint32_t i = 0; i < NODES; i++)
        dun_min_heap_remove(&h, &nodes[i]);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(the_lowest_key_is_on_top_while_nodes_come_move_and_go)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
