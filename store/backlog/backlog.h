/* store/backlog/backlog.h: what the rest of the store tells and asks the backlogs of a group; see README.md.
 * Each function accepts NULL for @all, which is a group without sessions. Only the files of store/ may include
 * this. */
#ifndef DUN_STORE_BACKLOG_BACKLOG_H
#define DUN_STORE_BACKLOG_BACKLOG_H

#include "store/backlog/msg_set.h"

struct backlogs;
struct store;
struct store_group;

struct backlogs *backlogs_create(struct store *s, struct store_group *g);
void backlogs_moved(struct backlogs *all, struct store_group *to);
/* For a group that is being freed: lets go of one message, or returns false if none is left. */
bool backlogs_discard_one(struct backlogs *all);
void backlogs_destroy(struct backlogs *all); /* it has neither claims nor messages */
/* What the filters and claims count towards store.max_memory. Messages count in their namespace. */
uint64_t backlogs_index_bytes(const struct backlogs *all);
/* Returns what they have added to the group's bytes. */
uint64_t backlogs_check(const struct backlogs *all);

/* ---- the history reports its changes in a tree ---- */

void backlogs_published(struct backlogs *all, const struct store_channel *c, struct store_msg *m);
void backlogs_left_history(struct backlogs *all, const struct store_channel *c,
                           const struct store_msg *m);
/* Call it before a refill puts the message of @e, from backlogs_messages(), back into the history,
 * which takes over its reference. */
void backlogs_return_to_history(struct backlogs *all, uint8_t ns, struct msg_entry *e);
/* Puts @clone in the place of the message of @e, from backlogs_messages(). The caller exchanges the references. */
void backlogs_replace(struct backlogs *all, struct msg_entry *e, struct store_msg *clone);
/* Removes the messages of @channel that have left its history. */
void backlogs_purge(struct backlogs *all, struct dun_slice channel);

/* ---- bounded steps ---- */

bool backlogs_can_release(const struct backlogs *all);
/* Lets go of up to @max messages that all their claims have passed. */
void backlogs_release(struct backlogs *all, uint32_t max);
/* The oldest message of the namespace @ns is past history_ttl. */
void backlogs_expire_oldest(struct backlogs *all, uint32_t ns);
/* The session whose backlogs take the most memory loses a message; see ranks.c. false: there is none. */
bool backlogs_evict(struct backlogs *all, uint32_t ns);

/* ---- readers ---- */

/* All owed messages of the namespace @ns. */
const struct msg_set *backlogs_messages(const struct backlogs *all, uint32_t ns);

struct backlog_view {
    const struct msg_set *msgs;
    uint64_t complete_after; /* it has every message above QoS 0 after this offset */
};

/* @name is a pattern or a channel. Without a backlog, the view is empty and never complete. */
struct backlog_view backlogs_view(const struct backlogs *all, struct dun_slice name);

#endif
