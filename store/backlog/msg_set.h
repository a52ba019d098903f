/* store/backlog/msg_set.h: messages of a tree in the order of their offsets. It holds no references.
 * Why no ring: most messages join at the end and leave at the front, but history_remove and refills reach into
 * the middle of sets with millions. So a set is an array of short runs, none of which is empty. */
#ifndef DUN_STORE_BACKLOG_MSG_SET_H
#define DUN_STORE_BACKLOG_MSG_SET_H

#include "store/msg.h"

/* A pointer to it is valid until its set changes. */
struct msg_entry {
    struct store_msg *msg;
    uint32_t backlogs; /* These three are used only in a tree's set; see internal.h. */
    bool is_alone;     /* only backlogs have it, so the history is not charged for it */
    bool was_lost;     /* by one of its backlogs */
};

/* Zero-initialise to start. An empty set has no memory to free. */
struct msg_set {
    struct msg_run *runs;
    uint32_t run_count, count;
    uint64_t
        highest;    /* offset that it has ever had; so a new message needs no look at the others */
    uint64_t bytes; /* that the set itself takes */
};

/* @set must have no message with the offset of @m. */
struct msg_entry *msg_set_add(struct msg_set *set, struct store_msg *m);
void msg_set_remove(struct msg_set *set, uint64_t seq); /* which it must have */
/* These return the entry at @seq, the first above it, and the last below it, or NULL. */
struct msg_entry *msg_set_find(const struct msg_set *set, uint64_t seq);
struct msg_entry *msg_set_after(const struct msg_set *set, uint64_t seq);
struct msg_entry *msg_set_before(const struct msg_set *set, uint64_t seq);
uint32_t msg_set_count_after(const struct msg_set *set, uint64_t seq);

#endif
