/* tests/lib/owed.h: reads what a store has for a stored subscription, as its cursor would. */
#ifndef DUN_TESTS_LIB_OWED_H
#define DUN_TESTS_LIB_OWED_H

#include "store/pattern/tree_walk.h"

enum { OWED_OFFSETS = 1 << 14, OWED_PAGE = 37 };

#define OWED_QOS_0 dun_slice("\0\0", 2) /* the tags of such a message */

struct owed_read {
    bool has[OWED_OFFSETS];
    uint32_t count;
    uint64_t gap_to; /* the end of the last loss that it was told of, or 0 */
};

/* Without @is_stored, it reads as a clean session does. */
static inline void owed_read(const struct store *s, uint32_t group, const char *filter,
                             uint64_t after, bool is_stored, struct owed_read *out)
{
    struct log_range range = {.epoch = store_group_first_epoch(s, group),
                              .after = after,
                              .last = store_tree_head(s, group),
                              .count_max = OWED_PAGE,
                              .bytes_max = 8192,
                              .from_source = true,
                              .survivors = true,
                              .owed = is_stored};
    DUN_ASSERT(range.last < OWED_OFFSETS);
    memset(out, 0, sizeof *out);
    for (uint64_t work = 0; range.after < range.last;) {
        struct tree_walk *walk = tree_walk_create(dun_slice_str(filter), &range);
        while (!tree_walk_step(walk, s, group, &work)) {
        }
        struct log_page page = tree_walk_page(walk);
        DUN_ASSERT(page.position.seq > range.after && page.count <= OWED_PAGE);
        if (page.position.first_seq > range.after + 1) out->gap_to = page.position.first_seq - 1;
        for (uint32_t i = 0; i < page.count; i++) {
            DUN_ASSERT(page.msgs[i]->seq > range.after && page.msgs[i]->seq <= page.position.seq);
            range.after = page.msgs[i]->seq;
            out->has[range.after] = true;
        }
        out->count += page.count;
        range.after = page.position.seq;
        tree_walk_destroy(walk);
    }
}

#endif
