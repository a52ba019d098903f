/* cluster/voters/intent.h: the record that group 0 keeps about changes of voters, and the format level.
 * The primary of group 0 replaces it as a whole, with the operation INTENT. So all replicas agree
 * on the one change that is under way, and it outlives the peer that took the command. */
#ifndef DUN_CLUSTER_VOTERS_INTENT_H
#define DUN_CLUSTER_VOTERS_INTENT_H

#include "cluster/roster.h"

enum { PAST_VOTERS_MAX = 64, INTENT_ENDED_MAX = 16 };

/* The numbers of these two are stored. */
enum change_cause { CAUSE_OPERATOR, CAUSE_REPLACE, CAUSE_COUNT, CAUSE_ZONES, CAUSES };

enum change_outcome { OUTCOME_UNKNOWN, OUTCOME_DONE, OUTCOME_CANCELLED, OUTCOME_ABANDONED };

/* The last names that have voted, as hashes, newest first. They tell a repeat from a typing error. */
struct past_voters {
    uint32_t count;
    uint64_t at[PAST_VOTERS_MAX];
};

struct intent {
    /* The change that has begun last, until it is ended. All 0 if there is none. */
    uint64_t id;
    uint64_t era, from; /* it applies in this era, to the voters with this hash */
    struct roster to;
    enum change_cause cause;
    char by[DUN_NAME_MAX + 1];

    /* These two keep the autopilot from undoing a command. */
    uint32_t count; /* the last number in the voters' files that needs no change; 0: none yet */
    bool pinned;    /* an operator has chosen the voters, whatever their zones */

    uint32_t ended_count;
    struct {
        uint64_t id;
        enum change_outcome outcome;
    } ended[INTENT_ENDED_MAX]; /* newest first */
    struct past_voters past;

    uint32_t level; /* to which `dunlin cluster upgrade` has raised the format level; 0: never */
};

void past_voters_add(struct past_voters *past, const struct roster *names);
bool past_voters_has(const struct past_voters *past, const char *name);

/* Ends the change @id. With OUTCOME_UNKNOWN, a repeat of its command may begin it again. */
void intent_end(struct intent *intent, uint64_t id, enum change_outcome outcome);
enum change_outcome intent_outcome(const struct intent *intent, uint64_t id);

void intent_write(struct dun_buf *b, const struct intent *intent);
/* Returns false, with an empty record in @out, if @bytes are empty or malformed. */
bool intent_read(struct dun_slice bytes, struct intent *out);

#endif
