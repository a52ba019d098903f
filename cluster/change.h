/* cluster/change.h: what an operator may ask of the voters, and what a peer reports about them. */
#ifndef DUN_CLUSTER_CHANGE_H
#define DUN_CLUSTER_CHANGE_H

#include "base/err.h"
#include "base/limits.h"
#include "base/mp.h"
#include "cluster/format.h"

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

/* In any order. */
static inline bool voter_names_equal(const struct voter_names *a, const struct voter_names *b)
{
    for (uint32_t i = 0; i < a->count; i++)
        if (!voter_names_has(b, a->at[i])) return false;
    return a->count == b->count;
}

void voter_names_write(struct dun_buf *b, const struct voter_names *names);
/* Returns false unless the names are valid and distinct. */
bool voter_names_read(struct mp_reader *r, struct voter_names *out);

/* The numbers are on the wire. */
enum change_type {
    CHANGE_VOTERS,
    CHANGE_UPGRADE, /* raises the format level to the newest */
    CHANGE_CANCEL,  /* ends the change of voters that is under way */
    CHANGE_FORGET,  /* declares the state of the one voter in `names` lost for good */
    CHANGE_INIT,    /* lets the candidates found a cluster; an edge does not pass it on */
    CHANGE_TYPES
};

#define CHANGE_ID_MAX ((UINT64_C(1) << 53) - 1) /* JavaScript reads no larger number exactly */

/* Repeating a change is harmless. Each list has valid and distinct names, in any order. */
struct change {
    enum change_type type;
    struct voter_names names; /* the new voters; empty: the present ones, with `add` and `remove` */
    struct voter_names add, remove;
    /* 0, or change_verdict.id. With it, a repeat does not begin again what has ended. */
    uint64_t id;
    /* Without a majority: give up the voters that nobody hears, and all that only they hold. */
    bool force;
    bool dry_run;
    bool keep_storage; /* refuse voters that keep less on disk or in memory, instead of warning */
};

struct change_verdict {
    char code[32];    /* "": accepted; docs/run/troubleshooting.md lists the refusals */
    char reason[256]; /* of a refusal, with its remedy */
    char warning[640];
    bool done;                          /* all groups are as asked */
    uint64_t id;                        /* 0: the cluster keeps no record of this change */
    struct voter_names present, voters; /* before and after the change; sorted */
    uint32_t groups_done;               /* groups that have `voters` */
};

/* Returns false. */
__attribute__((format(printf, 3, 4))) bool change_refuse(struct change_verdict *out,
                                                         const char *code, const char *fmt, ...);
/* Computes out->voters from out->present. Returns false after a refusal. */
bool change_resolve(const struct change *c, struct change_verdict *out);
void change_warn(struct change_verdict *out, const char *text);
bool change_equal(const struct change *a, const struct change *b);

/* An edge passes a change on to its voter. The readers return false for malformed bytes. */
void change_write(struct dun_buf *b, const struct change *c);
bool change_read(struct dun_slice bytes, struct change *out);
void change_verdict_write(struct dun_buf *b, const struct change_verdict *v);
bool change_verdict_read(struct dun_slice bytes, struct change_verdict *out);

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
    uint32_t level;           /* the cluster's format level; 0: not known */
    bool upgraded;            /* this peer has the state of every group, in the newest formats */
    bool changing;            /* a change of names is under way */
    uint32_t groups_done;     /* groups that have @names */
    bool file_differs;        /* node_config.voters is another list */
    bool file_lacks_voters;   /* the configuration has neither a list nor a number */
    uint32_t voters_wanted;   /* its number, if this peer changes the voters by itself; else 0 */
    int32_t spare;            /* further voters that can fail; below 0: a group has no majority */
    uint64_t seals;           /* configurations that this peer has entered, in all groups */
    char other_cluster[DUN_NAME_MAX + 1]; /* a peer with an unrelated history; "": none */
    struct change_progress progress;
};

#endif
