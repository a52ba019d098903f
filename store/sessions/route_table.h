/* store/sessions/route_table.h: what operations and streams do to the routes of route.h.
 * Only the files of store/ may include this. */
#ifndef DUN_STORE_SESSIONS_ROUTE_TABLE_H
#define DUN_STORE_SESSIONS_ROUTE_TABLE_H

#include "store/sessions/route.h"
#include "store/sessions/run.h"

struct session_route {
    struct dun_list_node link;
    struct dun_blob *root, *name, *source; /* the source is a filter, or a topic of Kafka */
    struct route_state state;
    struct route_position *positions;
    uint64_t saved_ms; /* by the group's clock */
    /* The rest is local. */
    struct backlog_claim claim;
    uint64_t
        changed_ms; /* when this peer, as the primary, found that it had changed; 0: it has again */
};

/* In these two, @t may be NULL. The second is true if an import of that name has last read another topic. */
struct session_route *session_route_find(const struct session_table *t, struct route_key key);
bool session_route_had_other_topic(const struct session_table *t, struct route_key key);
void session_routes_destroy(struct session_table *t);

/* Returns true if @fence has the next number of a route's holder. */
bool session_route_admits(const struct store_group *g, const struct store_fence *fence);
/* The publish with @fence has had the result @e. @t may be NULL. */
void session_route_imported(struct session_table *t, const struct store_fence *fence, dun_err e);
dun_err session_route_apply(struct session_run *run, const struct session_entry *e) DUN_MUST_USE;

/* Returns an export that has not changed for ROUTE_UNUSED_MS, in which @counts always held, or NULL. */
const struct session_route *session_route_find_unused(struct session_table *t, uint64_t now_ms,
                                                      bool counts);
/* Appends the command that removes @route, and returns the root of its tree. */
struct dun_slice session_route_drop(const struct session_route *route, struct dun_buf *commands);

void session_route_write(struct dun_buf *b, const struct session_route *route);
bool session_route_read(struct session_table *t, struct dun_slice bytes); /* false: malformed */

#endif
