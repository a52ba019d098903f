/* store/journal/journal_rules.h: the rules that make a data directory safe, one function each. As in rules.h,
 * the simulator (tests/sim/disk) can break each one, and must find what follows. */
#ifndef DUN_STORE_JOURNAL_JOURNAL_RULES_H
#define DUN_STORE_JOURNAL_JOURNAL_RULES_H

#include "store/rules.h"

/* X(constant, name, what it breaks) */
#define JOURNAL_MUTATION_MAP(X)                                                                  \
    X(ACK_BEFORE_SYNC, ack_before_sync, "an operation counts as held before it is synced")       \
    X(PRIMARY_COUNTS_UNSYNCED, primary_counts_unsynced, "a primary counts a copy in its memory") \
    X(BACKUP_COMMITS_AHEAD, backup_commits_ahead, "a backup counts the primary's unsynced copy") \
    X(COMMIT_PASSES_LOG, commit_passes_log, "a COMMIT is written before its operations")         \
    X(VIEW_NOT_SYNCED, view_not_synced, "a view or a vote is reported before it is synced")      \
    X(CLEAN_MARK_STAYS, clean_mark_stays, "the mark of a clean stop outlasts the next start")    \
    X(SHORT_FILES_KEEP_ID, short_files_keep_id, "files that may be incomplete keep their id")    \
    X(SEED_KEEPS_VIEW, seed_keeps_view, "a seed is offered as the whole log of its view")        \
    X(DAMAGE_TAKEN_AS_TORN, damage_taken_as_torn, "bad bytes before the promised end are cut")   \
    X(RENAME_BEFORE_SYNC, rename_before_sync, "a snapshot is used before it is synced")          \
    X(FILES_DISCARDED, files_discarded, "files are replaced without being set aside")            \
    X(HOLE_IS_IGNORED, hole_is_ignored, "a lost record is taken to have replaced nothing")       \
    X(LOST_FILES_IGNORED, lost_files_ignored, "a peer goes on with files that were deleted")     \
    X(POWER_CUT_KEEPS_EPOCH, power_cut_keeps_epoch,                                              \
      "an era that starts from a seed keeps the epoch")

#define X(constant, name, text) MUTATION_##constant,
enum journal_mutation { JOURNAL_MUTATION_FIRST = 1000, JOURNAL_MUTATION_MAP(X) };
#undef X

/* An operation is acknowledged or counted as our copy only once it is synced. */
static inline bool rules_ack_waits_for_sync(void)
{
    return !DUN_MUTATE(MUTATION_ACK_BEFORE_SYNC);
}

/* D1. A primary sends its log up to @head, but its own copy counts only as far as it is @synced. */
static inline uint64_t rules_primary_holds(uint64_t synced, uint64_t head)
{
    return DUN_MUTATE(MUTATION_PRIMARY_COUNTS_UNSYNCED) ? head : synced;
}

/* D1. A backup that has synced @own operations knows of two copies only as far as its primary has
 * said that it has synced them too. */
static inline uint64_t rules_two_copies(uint64_t own, uint64_t primary)
{
    return own < primary || DUN_MUTATE(MUTATION_BACKUP_COMMITS_AHEAD) ? own : primary;
}

/* Others may commit what this disk lacks. A COMMIT record follows the operations that it names. */
static inline bool rules_commit_follows_log(void)
{
    return !DUN_MUTATE(MUTATION_COMMIT_PASSES_LOG);
}

/* A group says nothing while its view, its vote or a change of its log's past is not synced. */
static inline bool rules_view_waits_for_sync(void)
{
    return !DUN_MUTATE(MUTATION_VIEW_NOT_SYNCED);
}

/* The first batch of a run removes the mark of a clean stop. */
static inline bool rules_clean_mark_goes(void)
{
    return !DUN_MUTATE(MUTATION_CLEAN_MARK_STAYS);
}

/* Only files that hold all that an id has promised may go on under that id. */
static inline bool rules_files_keep_id(bool complete)
{
    return complete || DUN_MUTATE(MUTATION_SHORT_FILES_KEEP_ID);
}

/* A seed is in no view: its log may be shorter than the one that its view began with. */
static inline bool rules_seed_has_no_view(void)
{
    return !DUN_MUTATE(MUTATION_SEED_KEEPS_VIEW);
}

/* A log that ends before the end in the head is damaged, not torn. */
static inline bool rules_promised_end_is_needed(void)
{
    return !DUN_MUTATE(MUTATION_DAMAGE_TAKEN_AS_TORN);
}

static inline bool rules_sync_before_rename(void)
{
    return !DUN_MUTATE(MUTATION_RENAME_BEFORE_SYNC);
}

/* Files that are damaged, or whose history gives way to another, may be the only copy. */
static inline bool rules_files_are_set_aside(void)
{
    return !DUN_MUTATE(MUTATION_FILES_DISCARDED);
}

/* A record that damage has taken may have replaced what the records before it say of a group. */
static inline bool rules_hole_makes_suspects(void)
{
    return !DUN_MUTATE(MUTATION_HOLE_IS_IGNORED);
}

/* What no start can find is not synced. */
static inline bool rules_lost_files_are_rewritten(void)
{
    return !DUN_MUTATE(MUTATION_LOST_FILES_IGNORED);
}

/* A seed may lack acknowledged messages, so an era that starts from one gives a new epoch. */
static inline bool rules_seed_needs_epoch(void)
{
    return !DUN_MUTATE(MUTATION_POWER_CUT_KEEPS_EPOCH);
}

#endif
