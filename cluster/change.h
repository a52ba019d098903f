/* cluster/change.h: what an operator may ask of the voters, and what a peer reports about them. */
#ifndef DUN_CLUSTER_CHANGE_H
#define DUN_CLUSTER_CHANGE_H

#include "base/err.h"
#include "base/limits.h"

#include <stdbool.h>
#include <stdint.h>
#include <string.h>

struct voter_names {
    uint32_t count;
    char at[DUN_VOTERS_MAX][DUN_NAME_MAX + 1];
};

static inline bool voter_names_has(const struct voter_names *names, const char *name)
{
    for (uint32_t i = 0; i < names->count; i++)
        if (strcmp(names->at[i], name) == 0) return true;
    return false;
}

/* Repeating a change is harmless. */
struct change {
    enum {
        CHANGE_VOTERS, /* to @names, which are valid and distinct, in any order */
        CHANGE_UPGRADE /* gives the cluster an id, and turns on the newest formats */
    } type;
    struct voter_names names;
    /* Without a majority: give up the voters that nobody hears, and all that only they hold. */
    bool force;
    bool dry_run;
};

struct change_verdict {
    /* A static string. "": accepted. Refusals: "not_upgraded", "no_majority" (now),
     * "would_lose_majority", "unknown_peer", "voter_absent" (one that stays), "busy" (another change
     * is under way), "voter_alive" (one that would be given up), "old_voter" and
     * "voter_not_ready" (these two of an upgrade). */
    const char *code;
    char reason[256]; /* of a refusal, with its remedy */
    bool done;        /* all groups are as asked */
};

/* A change of voters that is under way, as a replica sees it. An edge has none. */
struct change_progress {
    struct voter_names to;            /* sorted; empty: there is no such change */
    char by[DUN_NAME_MAX + 1];        /* the peer that took the command, or began it by itself */
    bool automatic;                   /* no operator has asked for it */
    bool can_cancel;                  /* no group has the new voters yet */
    char waits_for[DUN_NAME_MAX + 1]; /* a peer that is absent or lags; "": none is known */
    uint64_t stalled_ms;              /* since it last made progress */
};

/* The voters as the running cluster has them, whatever the configuration file says. */
struct change_status {
    struct voter_names names; /* sorted; empty: not known yet */
    bool upgraded;            /* this peer has the state of every group, in the newest formats */
    bool changing;            /* a change of names is under way */
    uint32_t groups_done;     /* groups that have @names */
    bool file_differs;        /* node_config.voters is another list */
    bool file_lacks_voters;   /* the configuration has neither a list nor a number */
    int32_t spare;            /* further voters that can fail; below 0: a group has no majority */
    uint64_t seals;           /* configurations that this peer has entered, in all groups */
    char other_cluster[DUN_NAME_MAX + 1]; /* a peer with an unrelated history; "": none */
    struct change_progress progress;
};

#endif
