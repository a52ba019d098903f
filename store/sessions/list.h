/* store/sessions/list.h: reads or removes a tree's sessions page by page, for operators.
 * Call it under the group's lock.
 * (1) The order depends only on the ids of the connections, so any voter can continue a listing.
 * (2) A session that keeps its connection's id throughout a listing appears exactly once.
 * (3) A page is bounded in work. It may be empty although more follow. */
#ifndef DUN_STORE_SESSIONS_LIST_H
#define DUN_STORE_SESSIONS_LIST_H

#include "store/sessions/command.h"
#include "store/store.h"

enum { SESSION_LIST_VISITS_MAX = 16384 /* records, filters and empty buckets, in one page */ };

struct session_list {
    struct dun_slice root;   /* "@NAME:" */
    struct dun_slice user;   /* counts only with `by_user`, because an anonymous user is empty */
    struct dun_slice client; /* empty: any */
    uint64_t offline_s;      /* with `by_age`, only those that have been offline at least so long */
    bool by_user, by_age;
    uint64_t from; /* where the page begins; 0 for the first one */
};

/* All of it is borrowed from the table. */
struct session_view {
    struct dun_slice user, client;
    const char *peer;        /* NULL: it has no connection */
    uint64_t offline_ms;     /* by the group's clock, if it has no connection */
    uint64_t left_ms;        /* by that clock, when its last connection ended; 0: none has */
    const char *left_reason; /* why that one ended; NULL: it is unknown */
    uint32_t expiry_s;       /* 0: it ends with its connection */
    uint32_t filter_count;
    uint64_t owed;      /* messages that wait for it or its shares, once for each filter */
    uint64_t behind_ms; /* the age of the oldest of them */
    bool has_will;
    const struct session_record *record;
};

/* These return false if they want no more. */
typedef bool (*session_visit_fn)(void *ctx, const struct session_view *v);
typedef bool (*session_filter_fn)(void *ctx, struct dun_slice filter);

static inline bool session_list_is_lookup(const struct session_list *list)
{
    return list->by_user && list->client.len != 0;
}

/* Returns the `from` of the next page, or 0 after the last one. */
uint64_t session_list_read(const struct store *s, uint32_t group, const struct session_list *list,
                           session_visit_fn visit, void *ctx);
void session_list_filters(const struct session_view *v, session_filter_fn visit, void *ctx);

/* ---- the command that removes a page of one user's absent sessions ----
 * The command itself selects the sessions, at its place in the log. So it spares one that has come
 * back, and an edge can send it without reading the table. */

enum { SESSION_PRUNE_MAX = 1000 /* sessions in one page */ };

struct session_pruned {
    uint32_t count;
    uint64_t next; /* as the result of session_list_read() */
};

struct session_run;

/* Returns the command for the `user`, `offline_s` and `from` of @list. */
struct session_entry session_prune_entry(const struct session_list *list, bool dry_run);
void session_prune(struct session_run *run, const struct session_entry *e);
/* Decodes the seq of the command's result, which must not be 0. */
struct session_pruned session_prune_result(uint64_t seq);

#endif
