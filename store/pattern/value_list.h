/* store/pattern/value_list.h: one page of the last values of one group, for an operator.
 * Unlike a round, a list needs no position, and works in every namespace, configured or not.
 * (1) Channels come in the order of pattern_compare(), and in a feed first in that of their epochs. All
 *     peers have this order, so a list can go on at any of them.
 * (2) If the page is partial, the next one begins after its last message. That is a hole if the page
 *     ends at a channel that is not selected.
 * (3) A list stays within the namespace of its text.
 * (4) In a feed, the `info` of a value is the decimal number of its partition, which an edge may not know. */
#ifndef DUN_STORE_PATTERN_VALUE_LIST_H
#define DUN_STORE_PATTERN_VALUE_LIST_H

#include "store/source.h"

enum { VALUE_LIST_COUNT_MAX = 1000, VALUE_LIST_VISITS_MAX = 8192 };

enum value_selector { VALUES_OF_CHANNEL, VALUES_BY_PREFIX, VALUES_BY_PATTERN };

struct value_list {
    enum value_selector selector;
    struct dun_slice text; /* the channel, prefix or pattern; never empty */
    bool fed;
    uint32_t group;              /* in a feed, it counts from log_source.first_group */
    uint64_t after_epoch;        /* only a feed needs it */
    struct dun_slice after_name; /* empty at the start of the group */
    uint32_t count_max, bytes_max;
};

/* Reader. Adds to *@visits, and ends the page when these reach VALUE_LIST_VISITS_MAX. The caller
 * releases the page. */
struct log_page value_list_read(const struct store *s, const struct value_list *list,
                                uint32_t *visits);
/* The same for a feed, whose locks it takes. Errors, in the page: DUN_E_IO the feed is not read yet. */
struct log_page value_list_read_feed(const struct log_source *feed, const struct value_list *list,
                                     uint32_t *visits);
void value_list_release(struct log_page *page);

/* An edge asks its voter for a list with a read of list->text.
 * A page that is a list has this position.seq, which no log reaches. */
#define VALUE_LIST_SEQ ((uint64_t)1 << 63)

struct log_range value_list_to_range(const struct value_list *list);
/* Returns false if @range asks for no list. @out borrows from the arguments. */
bool value_list_from_range(struct dun_slice text, const struct log_range *range,
                           struct value_list *out);

#endif
