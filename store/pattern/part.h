/* store/pattern/part.h: the logs by which a pattern reads a feed, such as a Kafka topic.
 * A topic has one log for each partition, and these have no common order. So a pattern has one part for
 * each partition: a log with an alias (msg.h) of every record there that the pattern matches. A part is
 * a feed's channel like any other, so cursors, backfills and edges need nothing new for it.
 * A pattern also has a layout: a log whose only message lists the epochs of the partitions. An edge that
 * does not read Kafka learns from it which parts there are.
 * Both have names in a namespace of their own, which no client can name. */
#ifndef DUN_STORE_PATTERN_PART_H
#define DUN_STORE_PATTERN_PART_H

#include "store/pattern.h"
#include "store/pattern/pattern_trie.h"

enum { PARTS_MAX = 128, PART_PREFIX_LEN = DUN_CHANNEL_MAX - PATTERN_IN_FEED_MAX };

/* What a store keeps of parts. A reader that falls behind this reads on from the feed. */
extern const struct store_namespace part_namespace;

struct part {
    struct dun_slice pattern;
    uint32_t index;  /* of its partition; below PARTS_MAX */
    bool hides_hash; /* channels with a '#' are private, so it leaves them out */
    bool is_layout;  /* then the two members above are unset */
};

static inline bool part_is_name(struct dun_slice name)
{
    return name.len > PART_PREFIX_LEN && name.data[0] == '+' && name.data[1] == ':';
}

/* The result is in @out. */
struct dun_slice part_name(const struct part *p, uint8_t out[DUN_CHANNEL_MAX]);
/* Returns false if part_name() never makes @name. @out borrows from it. */
bool part_parse(struct dun_slice name, struct part *out);
bool part_matches(const struct part *p, struct dun_slice channel);

/* The partitions of a pattern's topic. */
struct part_layout {
    uint32_t count; /* 0: not known yet; PARTS_MAX + 1: too many */
    uint64_t epochs[PARTS_MAX + 1];
};

/* The message of the layout @name, with one reference. @l has a partition. */
struct store_msg *part_layout_message(struct dun_slice name, const struct part_layout *l);
/* Returns false if @m is no such message. */
bool part_layout_read(const struct store_msg *m, struct part_layout *out);

/* Parts of one partition, each with an item that is not NULL. Zero-initialise to start. */
struct part_set {
    struct pattern_trie tries[2]; /* by hides_hash */
};

void part_set_deinit(struct part_set *set); /* it must be empty */
/* The set hashes with the key of @store. A part is added at most once, and removed only if it was. */
void part_set_add(struct part_set *set, const struct store *store, const struct part *p,
                  void *item);
void part_set_remove(struct part_set *set, const struct part *p);
void *part_set_find(const struct part_set *set, const struct part *p); /* or NULL */
/* Calls @each with the item of every part that matches @channel. It must not change the set. */
void part_set_match(const struct part_set *set, struct dun_slice channel,
                    void (*each)(void *arg, void *item), void *arg);

#endif
