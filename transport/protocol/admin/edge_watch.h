/* transport/protocol/admin/edge_watch.h: remembers the edges that died without leaving.
 * Why: the gossip forgets a dead peer after a minute, and the verdict must not turn green then.
 * A dead edge counts until one of these happens:
 * (1) It runs again, or a new edge becomes ready in its place.
 * (2) It has been dead for EDGE_WATCH_MS, and another edge serves. Its replacement may have
 *     started before it died, or none may be wanted.
 * (3) The last edge leaves cleanly, and had started after that death: no edges are wanted.
 * A former voter is about to be switched off, so it counts as an edge only after EDGE_WATCH_MS. */
#ifndef DUN_TRANSPORT_PROTOCOL_ADMIN_EDGE_WATCH_H
#define DUN_TRANSPORT_PROTOCOL_ADMIN_EDGE_WATCH_H

#include "transport/codec/json_obj.h"
#include "transport/status/member.h"

enum { EDGE_WATCH_MS = 15 * 60 * 1000 };

/* Zero-initialise to start. */
struct edge_watch {
    struct watched *peers; /* sorted by name: the members, and at most DUN_PEERS_MAX dead edges */
    uint32_t count;
    uint32_t live, ready, dead; /* edges */
    uint64_t started_ms, now_ms;
    uint64_t served_ms; /* when an edge was last ready, or none could be */
    /* Optional. Returns when @name was last seen to use another cluster key, or 0. */
    uint64_t (*other_key_ms)(void *ctx, const char *name);
    void *ctx;
};

/* Call it once a second. @members are sorted by name. @is_ready: this peer is. */
void edge_watch_update(struct edge_watch *w, const struct hub_member *members, uint32_t count,
                       bool is_ready, uint64_t now_ms);
/* Writes the members "dead", "dead_names", "other_key" and "unserved_s", unless they are 0. */
void edge_watch_write(const struct edge_watch *w, struct json_obj *out);
void edge_watch_deinit(struct edge_watch *w);

#endif
