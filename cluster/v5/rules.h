/* cluster/v5/rules.h: the rules that only wire version 5 rests on; see cluster/rules.h.
 * Source: Michael et al., Recovering Shared Objects Without Stable Storage (DISC 2017), "RSO". */
#ifndef DUN_CLUSTER_V5_RULES_H
#define DUN_CLUSTER_V5_RULES_H

#include "cluster/rules.h"

/* ---- lives of a peer ---- */

/* A packet counts only if both ends mean the present life of each other: @boot is the life that the
 * packet names, @known the newest life known. RSO 3, crash-consistent quorums. */
static inline bool rules_life_counts(uint64_t boot, uint64_t known)
{
    return boot == known || DUN_MUTATE(MUTATION_IGNORE_BOOTS);
}

/* Did the life @boot of a voter begin after it was declared gone with @mark, which is lower? The
 * mark is a guess if nobody remembers the voter's last life, so that life may be above it too. Only
 * a life that was begun because of the mark is this close to it (node_boot_next). */
static inline bool rules_life_follows_mark(uint64_t boot, uint64_t mark)
{
    return boot - mark <= 1u << 16 || DUN_MUTATE(MUTATION_TRUST_MARK);
}

/* No mark may be made twice, or a life that followed the first would seem to follow the second.
 * Voters that lost their memory may start from the same old boot id, so a mark holds chance. */
static inline uint64_t rules_mark_chance(uint64_t chance)
{
    return DUN_MUTATE(MUTATION_SAME_MARK) ? 0 : chance;
}

/* The proposer of an era declares the gone voters gone once more: vsr_form.c (5). */
static inline bool rules_era_renews_marks(void)
{
    return !DUN_MUTATE(MUTATION_KEEP_MARK);
}

/* Do we take @boot of another voter from a packet? A mark (an odd one) holds only until that voter
 * returns. A packet from before our present life may have a mark whose end we have forgotten, and
 * we would begin an era without a voter that is back. */
static inline bool rules_boot_is_news(uint64_t boot, bool to_this_life, bool may_mark)
{
    return boot % 2 == 0 || (may_mark && (to_this_life || DUN_MUTATE(MUTATION_OLD_MARK)));
}

/* Do we take marks from the life @boot of a voter that we know as @known? A life that is gone may
 * hold an old mark that is above ours, and another gone voter's life may follow that one. */
static inline bool rules_life_may_mark(uint64_t boot, uint64_t known)
{
    return boot == known || DUN_MUTATE(MUTATION_GONE_MARKS);
}

/* No two lives may have the same boot id. A clock can be set back, so an id also holds chance. */
static inline uint64_t rules_boot_chance(uint64_t chance)
{
    return DUN_MUTATE(MUTATION_BOOT_BY_CLOCK) ? 0 : chance;
}

/* So many normal voters must answer a peer without memory: they meet every quorum in which its
 * earlier life may have counted. VRR 4.3, step 3, as RSO 4 corrects it. */
static inline uint32_t rules_recovery_quorum(uint32_t recovery_quorum)
{
    return DUN_MUTATE(MUTATION_RECOVER_FROM_ONE) ? 1 : recovery_quorum;
}

/* Within one life a peer never gives up what it promised and holds. RSO 3. */
static inline bool rules_memory_lasts(void)
{
    return !DUN_MUTATE(MUTATION_GIVE_UP_MEMORY);
}

/* ---- new eras: vsr_form.c ---- */

/* When a quorum has lost its memory, every voter that is not declared gone must vote: one that
 * cannot be reached may hold what nobody else does. */
static inline bool rules_era_needs_all(void)
{
    return !DUN_MUTATE(MUTATION_FORM_WITHOUT_ALL);
}

#endif
