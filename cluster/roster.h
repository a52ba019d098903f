/* cluster/roster.h: the members of one configuration.
 * A seat is a name and the id of the memory that votes under it. A peer that has lost its memory has
 * another id, so it is no member. A seat without an id is vacant: nobody votes in it, but it counts
 * for the size of the quorum. Where only names matter, all ids are none.
 * (1) Seats are sorted by name, so all peers number them alike.
 * (2) Any two quorums have a seat in common. */
#ifndef DUN_CLUSTER_ROSTER_H
#define DUN_CLUSTER_ROSTER_H

#include "base/id.h"
#include "cluster/change.h"

struct roster {
    uint32_t count; /* 0: not known */
    uint32_t quorum;
    struct dun_id ids[DUN_VOTERS_MAX];
    char names[DUN_VOTERS_MAX][DUN_NAME_MAX + 1];
};

/* @names  up to DUN_VOTERS_MAX distinct names of 1..DUN_NAME_MAX bytes, in any order; copied */
void roster_init(struct roster *r, const char *const *names, uint32_t count);
void roster_add(struct roster *r, const char *name, struct dun_id id); /* a new name; with room */
uint32_t roster_find(const struct roster *r, const char *name);        /* its seat, or @count */
struct roster roster_of_names(const struct voter_names *names);
struct voter_names roster_names(const struct roster *r);
bool roster_has(const struct roster *r, const char *name);
bool roster_is_member(const struct roster *r, const char *name, struct dun_id id);
bool roster_same_names(const struct roster *a, const struct roster *b);
bool roster_equal(const struct roster *a, const struct roster *b);
/* Equal for the same names and number of groups; 0 if there are no names. */
uint64_t roster_hash(const struct roster *r, uint32_t group_count);
uint64_t roster_name_hash(const char *name, uint64_t seed); /* the same on every peer */

/* Fills @order[count] with all seats, the one preferred as the primary of @group first. Every peer
 * computes the same order, and it spreads the primaries evenly (rendezvous hashing). */
void roster_order(const struct roster *r, uint32_t group, uint8_t *order);
/* Fills @turns[count] with the places in @group's order, sorted by a preference that all groups share. */
void roster_common_turns(const struct roster *r, uint32_t group, uint8_t *turns);

enum { ROSTER_TEXT_MAX = DUN_VOTERS_MAX * (DUN_NAME_MAX + 1) };
const char *roster_text(const struct roster *r, char out[ROSTER_TEXT_MAX]); /* "n1,n2,n3" */

#endif
