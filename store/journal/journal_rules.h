/* store/journal/journal_rules.h: the rules that make a data directory safe. As in rules.h,
 * the simulator (tests/sim/disk) can break each one, and must find what follows. */
#ifndef DUN_STORE_JOURNAL_JOURNAL_RULES_H
#define DUN_STORE_JOURNAL_JOURNAL_RULES_H

#include "store/rules.h"

/* X(rule, the mutation that breaks it, what then happens) */
/* clang-format off */
#define JOURNAL_MUTATION_MAP(X)                                                                    \
    /* An operation is acknowledged or counted as our copy only once it is synced. */              \
    X(ACK_WAITS_FOR_SYNC, ack_before_sync, "an operation counts as held before it is synced")      \
    X(PRIMARY_HOLDS, primary_counts_unsynced, "a primary counts a copy in its memory")             \
    X(TWO_COPIES, backup_commits_ahead, "a backup counts the primary's unsynced copy")             \
    /* Others may commit what this disk lacks. A COMMIT record follows the operations that it      \
     * names. */                                                                                   \
    X(COMMIT_FOLLOWS_LOG, commit_passes_log, "a COMMIT is written before its operations")          \
    /* A group says nothing while its view, its vote or a change of its log's past is not          \
     * synced. */                                                                                  \
    X(VIEW_WAITS_FOR_SYNC, view_not_synced, "a view or a vote is reported before it is synced")    \
    /* The first batch of a run removes the mark of a clean stop. */                               \
    X(CLEAN_MARK_GOES, clean_mark_stays, "the mark of a clean stop outlasts the next start")       \
    /* Only files that hold all that an id has promised may go on under that id. */                \
    X(ID_NEEDS_WHOLE_FILES, short_files_keep_id, "files that may be incomplete keep their id")     \
    X(COPY_IS_SEED, copy_keeps_id, "a copy of the files counts as complete")                       \
    /* A seed is in no view: its log may be shorter than the one that its view began with. */      \
    X(SEED_HAS_NO_VIEW, seed_keeps_view, "a seed is offered as the whole log of its view")         \
    /* A log that ends before the end in the head is damaged, not torn. */                         \
    X(PROMISED_END_IS_NEEDED, damage_taken_as_torn, "bad bytes before the promised end are cut")   \
    X(SYNC_BEFORE_RENAME, rename_before_sync, "a snapshot is used before it is synced")            \
    /* Files that are damaged, or whose history gives way to another, may be the only copy. */     \
    X(FILES_ARE_SET_ASIDE, files_discarded, "files are replaced without being set aside")          \
    /* A record that damage has taken may have replaced what the records before it say of a        \
     * group. */                                                                                   \
    X(HOLE_MAKES_SUSPECTS, hole_is_ignored, "a lost record is taken to have replaced nothing")     \
    /* What no start can find is not synced. */                                                    \
    X(LOST_FILES_ARE_REWRITTEN, lost_files_ignored, "a peer goes on with files that were deleted") \
    /* A seed may lack acknowledged messages, so an era that starts from one gives a new epoch. */ \
    X(SEED_NEEDS_EPOCH, power_cut_keeps_epoch, "an era that starts from a seed keeps the epoch")
/* clang-format on */

#define X(rule, name, text) BREAK_##rule,
enum journal_mutation { JOURNAL_MUTATION_FIRST = 1000, JOURNAL_MUTATION_MAP(X) };
#undef X

/* D1. A primary sends its log up to @head, but its own copy counts only as far as it is @synced. */
static inline uint64_t rules_primary_holds(uint64_t synced, uint64_t head)
{
    return RULE(PRIMARY_HOLDS) ? synced : head;
}

/* D1. A backup that has synced @own operations knows of two copies only as far as its primary has
 * said that it has synced them too. */
static inline uint64_t rules_two_copies(uint64_t own, uint64_t primary)
{
    return own < primary || !RULE(TWO_COPIES) ? own : primary;
}

#endif
