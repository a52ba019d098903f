/* cluster/edge/client.h: an edge's end of the session with its voter.
 * Why sessions are cheap: all that an edge needs to go on is the position of each open channel. So
 * whatever goes wrong, it begins a new session, with the same voter or the next.
 * (1) A session names a channel before it reads from it or publishes to it. After a move, the
 *     channels that were used last are named first.
 * (2) The cache changes only as the voter says, in the order in which it says it.
 * (3) Every read is answered once, by a page, or when no page makes progress.
 * (4) Without a session, no channel counts as named, no read as sent, and no byte as written.
 * (5) Each open channel owns one entry of the cache, and is named at most once in a session.
 * (6) An OPEN waits only while its channel has no position. A channel is idle exactly when it has
 *     no user, and the one that has been idle for longest is closed first.
 * (7) Callers share a read only while it is unanswered, and a read of a current log only until it
 *     is sent.
 * (8) A page that is being received belongs to a read that was sent, and is unbroken.
 * (9) Each counter equals what it counts, and is within its limit.
 * (10) The cache shows the last watermark. A channel lags exactly while the voter excludes it, or
 *      it waits for a watermark that covers it.
 * edge_client_check() asserts (4) to (10).
 * A node that holds the groups can be its own voter. That is how it changes roles without a hole. */
#ifndef DUN_CLUSTER_EDGE_CLIENT_H
#define DUN_CLUSTER_EDGE_CLIENT_H

#include "cluster/edge/host.h"

enum edge_source {
    EDGE_SOURCE_NONE,
    EDGE_SOURCE_VOTER, /* the best other peer */
    EDGE_SOURCE_SELF
};

/* How an edge is doing. */
struct edge_health {
    bool ready;         /* it has a ready voter, or had one a moment ago */
    bool contact;       /* its voter answers */
    bool voter_unready; /* and says so */
    bool lags;          /* in most of its channels */
    bool from_other;    /* it has contact, and its voter is another peer */
    int64_t skew_ms; /* the voters' time minus its own wall clock, as far as no delay explains it */
    struct edge_state state; /* as last told */
};

struct edge_client;

struct edge_client *edge_client_create(struct edge_host *host);
void edge_client_destroy(struct edge_client *c);

void edge_client_use(struct edge_client *c, enum edge_source source);
/* No voter is known to have heard this peer after @ms, whatever its earlier sessions suggest. */
void edge_client_unheard_since(struct edge_client *c, uint64_t ms);
/* Errors: DUN_E_MALFORMED, DUN_E_STALE. */
dun_err edge_client_packet(struct edge_client *c, const char *from_name,
                           const struct edge_header *h, struct mp_reader *frames) DUN_MUST_USE;
void edge_client_link_lost(struct edge_client *c, const char *addr);
void edge_client_tick(struct edge_client *c);
void edge_client_flush(struct edge_client *c);
bool edge_client_has_work(const struct edge_client *c); /* the next flush should come at once */

/* As EDGE_OPEN, EDGE_CLOSE and EDGE_READ. */
dun_err edge_client_open(struct edge_client *c, struct dun_slice channel,
                         uint64_t cookie) DUN_MUST_USE;
void edge_client_close(struct edge_client *c, struct dun_slice channel, uint64_t cookie);
dun_err edge_client_read(struct edge_client *c, struct dun_slice channel,
                         const struct log_range *range, uint64_t cookie) DUN_MUST_USE;
/* Answers the OPENs that wait, and closes every channel. */
void edge_client_close_all(struct edge_client *c);

/* @after: the request before it that still waits. false: not now. */
bool edge_client_publish(struct edge_client *c, uint32_t group, uint64_t after,
                         struct dun_slice op);
/* Errors: DUN_E_UNREADY, DUN_E_OVERLOADED. */
dun_err edge_client_cast(struct edge_client *c, struct dun_slice bytes) DUN_MUST_USE;
/* Passes an operator's change on to the voter. false: there is none. */
bool edge_client_change(struct edge_client *c, uint64_t request, const struct change *change);

bool edge_client_is_ready(const struct edge_client *c);
const struct edge_state *edge_client_state(const struct edge_client *c);
uint64_t edge_client_clock(const struct edge_client *c, uint32_t group); /* now; 0: unknown */
uint64_t edge_client_time_ms(const struct edge_client *c); /* the voters' time of day; 0: unknown */
uint64_t edge_client_session(const struct edge_client *c); /* its number; 0: there is none */
/* Bytes written in this session, and whether the voter has had so many. */
uint64_t edge_client_written(const struct edge_client *c);
bool edge_client_arrived(const struct edge_client *c, uint32_t group, uint64_t written);
uint64_t edge_client_trip_ms(const struct edge_client *c);
bool edge_client_is_loaded(const struct edge_client *c); /* no channel or page waits */
void edge_client_health(const struct edge_client *c, struct edge_health *out);
void edge_client_status(const struct edge_client *c, struct edge_status *out);
void edge_client_check(const struct edge_client *c); /* slow, for tests */

#endif
