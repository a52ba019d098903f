/* cluster/edge/server.h: a voter's end of the sessions of its edges.
 * Why no queue: an edge may be slow or stopped. The voter keeps one cursor for each edge and
 * channel, and reads on when flow control has room. So such an edge only lags.
 * (1) A cursor that the log cannot place waits for a read barrier. Only then does it jump.
 * (2) Cursors, pages and bus messages take turns on the link (stream.h). A reply waits for the
 *     messages of its own channel that were committed before it. Only a read barrier's waits for
 *     all channels of its group.
 * (3) An edge costs at most EDGE_CURSORS_BYTES_MAX, a window, a queue of bus messages, and its
 *     unanswered requests. A flush does a bounded part of any backlog.
 * (4) An edge has at most one session, and there are sessions only while the logs are open.
 * (5) No work is forgotten. A cursor that may have something to send is queued, a session that can
 *     send is due at the next flush, and a job at a barrier has one in flight or due.
 * (6) A job is in the one list that its state names. A read that waits for a source is in none, nor
 *     is a result before its publish is applied.
 * (7) A topic exists exactly while it has cursors or recent messages. Those are in the order of
 *     their arrival, and a cursor points only at one of its own topic.
 * (8) Each counter equals what it counts.
 * (9) Only a busy cursor of a tree holds a watermark back, or is excluded from it, and never both.
 * edge_server_check() asserts that a parked cursor waits as (1) says, the limits of (3), and (4) to
 * (9). */
#ifndef DUN_CLUSTER_EDGE_SERVER_H
#define DUN_CLUSTER_EDGE_SERVER_H

#include "cluster/edge/host.h"

struct edge_server;

struct edge_server *edge_server_create(struct edge_host *host);
void edge_server_destroy(struct edge_server *s);

/* @open: the logs may be read; else all sessions end. @ready: edges should stay.
 * @edges_exist: somewhere, so recent messages are kept for those that may come. */
void edge_server_set(struct edge_server *s, bool open, bool ready, bool edges_exist,
                     const struct edge_state *state);
/* Errors: DUN_E_MALFORMED; DUN_E_STALE. */
dun_err edge_server_packet(struct edge_server *s, const char *from_name, uint64_t from_boot,
                           const struct edge_header *h, struct mp_reader *frames) DUN_MUST_USE;
void edge_server_applied(struct edge_server *s, uint32_t group, uint64_t op,
                         const struct store_result *r);
void edge_server_fed(struct edge_server *s, struct store_msg *m);
void edge_server_refilled(struct edge_server *s, const struct log_page *reply);
void edge_server_resync(struct edge_server *s, uint32_t group);
/* A channel in @slot (store/skips.h) had the message @op, which has no seq and is not among the recent ones. */
void edge_server_skipped(struct edge_server *s, uint32_t slot, uint64_t op);
void edge_server_view(struct edge_server *s, uint32_t group); /* a new primary */
void edge_server_refused(struct edge_server *s, uint64_t origin, uint32_t group, uint64_t request,
                         dun_err err);
void edge_server_link_lost(struct edge_server *s, const char *addr);
/* Errors: DUN_E_UNREADY no such edge; DUN_E_OVERLOADED. */
dun_err edge_server_cast(struct edge_server *s, const char *to_name,
                         struct dun_slice bytes) DUN_MUST_USE;
void edge_server_tick(struct edge_server *s);
bool edge_server_send_barriers(struct edge_server *s); /* false: none was due */
void edge_server_flush(struct edge_server *s);
bool edge_server_has_work(const struct edge_server *s); /* the next flush should come at once */

bool edge_server_in_use(const struct edge_server *s);
/* Has this node's own session been sent all there is? */
bool edge_server_self_is_current(const struct edge_server *s);
uint32_t edge_server_edges(const struct edge_server *s, struct dun_slice channel,
                           struct edge_attached *out, uint32_t max);
void edge_server_status(const struct edge_server *s, struct edge_status *out);
void edge_server_check(const struct edge_server *s); /* slow, for tests */

#endif
