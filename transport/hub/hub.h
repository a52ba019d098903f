/* transport/hub/hub.h: the engine of one worker, with its sessions and channels.
 * Why: what a client may do and what it is owed does not depend on sockets, nor on the protocol
 * that it speaks (protocol.h). So the hub is sans-I/O: bytes and events in, bytes out.
 * (1) A subscription is a cursor (channel, epoch, seq). What a client gets in a channel is
 *     exactly the log after the cursor, in order (sub.c).
 * (2) There is no send queue per subscriber: a session with unsent bytes stops consuming, and
 *     catches up from the log.
 * (3) A message is encoded once per worker and encoding, when first needed.
 * (4) A channel is in the table while it has a subscriber.
 * (5) Nothing in the hub points to a session after its session_deinit().
 * hub_check() asserts (4), and the invariants of session.c, pending.c and wait.c.
 *
 * Threads: a hub and its sessions belong to one thread. It reads the store under ops.log_lock.
 * Time: the caller sets it with hub_time_us() before it hands in an event. */
#ifndef DUN_TRANSPORT_HUB_HUB_H
#define DUN_TRANSPORT_HUB_HUB_H

#include "transport/hub/session.h"

/* Borrows @options, @store and what @ops points to until hub_deinit(). */
void hub_init(struct hub *h, const struct hub_options *options, const struct store *store,
              const struct hub_ops *ops, uint8_t worker, uint64_t prng_seed);
/* All sessions must be gone. */
void hub_deinit(struct hub *h);
/* Uses @options from now on; the earlier ones may be freed. The namespaces must begin with those
 * in use, in the same order. What a client asks for next is judged by the new options, and so is what it has:
 * at once for the first sessions, and by session_review_some() for the rest. Call it between two events only. */
void hub_set_options(struct hub *h, const struct hub_options *options);
/* Asserts the invariants of this folder. Call it between two events only. */
void hub_check(const struct hub *h);
/* @now_us is monotonic, and @wall_ms counts from 1970. */
void hub_time_us(struct hub *h, uint64_t now_us, uint64_t wall_ms);

/* ---- events of the peer; cursor/channel.h has those for cursors ---- */

/* The answer to a request that ops.submit took. */
void hub_replied(struct hub *h, const struct node_reply *r);
/* Answers all publishes in flight; their outcome is unknown. */
void hub_fail_pending(struct hub *h, dun_err e);
/* Sends up to @max clients to other peers, because this one is not ready, or starved. Those that it
 * can still serve in full stay. false: none is left to send. */
bool hub_dismiss(struct hub *h, uint32_t max);
/* Closes up to @max clients because this peer stops, and once it is `closing`, all idle HTTP
 * connections. A session stays until it has the replies to its requests. false: none is left. */
bool hub_drain(struct hub *h, uint32_t max);
/* Deadlines; call about once a second. */
void hub_tick(struct hub *h);
/* Call this after all input was processed. Calls the flush hook, and starts the read barriers that
 * clients wait for. true: some work must wait; call again soon. */
bool hub_barriers(struct hub *h);
/* Lets paused clients and broadcasts publish again, as far as there is room. Call it after answers.
 */
void hub_pace(struct hub *h);
/* Takes the first session that has output or changed phase; NULL: none. */
struct session *hub_dirty(struct hub *h);
/* The output of all sessions was written, as far as their sockets took it. @now_us: after that. */
void hub_written(struct hub *h, uint64_t now_us);

#endif
