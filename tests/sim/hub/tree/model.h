/* tests/sim/hub/tree/model.h: a seeded model of a tree, the voters that hold it, an edge, and their clients.
 * The stores, the hubs, the protocols and both ends of the edge's session are the shipping code. The
 * replicated log, the workers' inboxes and the sockets are the model's. oracle.c judges all that a client
 * is told against a plain list of all messages. */
#ifndef DUN_TESTS_SIM_HUB_TREE_MODEL_H
#define DUN_TESTS_SIM_HUB_TREE_MODEL_H

#include "tests/sim/hub/run.h"
#include "tests/sim/hub/sock.h"
#include "tests/sim/hub/told.h"

enum {
    PEERS = 2,
    CLIENTS = 12,
    CURSORS = 2, /* of a client with several subscriptions */
    STEP_MS = 50,
    FIRST_EPOCH = 0xabc, /* era i has this epoch + i */
    ERAS_MAX = 4,
    SEQ_MAX = 1 << 13,
    OPS_MAX = 1 << 15,
    WIDTH_MAX = 48,
    DEPTH_MAX = 3,
    CHANNELS_MAX = 10 * WIDTH_MAX,
    FAVOURITES = 30, /* the first channels, which get more messages and subscribers */
    NAME_SIZE = 32
};

/* ---- names.c: names and patterns, without the code under test ---- */

enum { PLUS = -1, HASH = -2 };

/* A channel, a pattern or a mark. Each level is a wildcard, or the number of a text. */
struct name {
    int depth, levels[DEPTH_MAX];
};

struct model;

void names_init(struct model *m);
void name_write(const struct name *n, char out[NAME_SIZE]);
uint32_t name_index(const struct model *m, struct dun_slice channel);
bool name_matches(const struct name *pattern, const struct name *channel);
struct name name_random_channel(struct model *m);
struct name name_random_pattern(struct model *m); /* which may name one channel */
bool names_overlap(const struct model *m, const struct name *a, const struct name *b);
bool name_contains(const struct model *m, const struct name *outer, const struct name *inner);
struct name name_mark_above(const struct name *n);
/* Whether a channel below the parent of @mark could match @pattern. */
bool name_may_hide(const struct name *mark, const struct name *pattern);

/* ---- log.c: what the cluster has committed ---- */

#define NO_CHANNEL UINT32_MAX /* the message is in another tree of the same group */

struct message {
    uint32_t channel;
    uint32_t op;         /* its index in the log, and its payload */
    uint32_t removed_op; /* the history_remove that took it; 0: none */
    uint32_t next;       /* the seq of its channel's next message; 0: none */
    bool kept, tagged, deletes;
    bool lost_at[PEERS]; /* that peer has lacked it at some time */
};

/* An era begins with the messages that one peer had of the era before. */
struct era {
    struct message messages[SEQ_MAX]; /* by their seqs */
    uint32_t head;
    uint32_t newest[CHANNELS_MAX], value[CHANNELS_MAX]; /* seqs; 0: none */
};

struct mark {
    struct name name;
    uint32_t seq;
};

/* Who waits for a read barrier: the worker of a peer, or its edge server. */
struct barrier_owner {
    const struct peer *peer; /* NULL: the operation is no barrier */
    uint64_t cookie, request;
};

struct op {
    struct dun_blob *bytes; /* NULL: it was lost with its era */
    uint64_t time_ms;
    uint32_t channel; /* of a message */
    struct barrier_owner barrier;
};

void log_init(struct model *m);
void log_deinit(struct model *m);
void log_publish(struct model *m, uint32_t channel);
/* Deletes the value of @channel. With @if_expired, as a primary does, which may be wrong about that. */
void log_delete(struct model *m, uint32_t channel, bool if_expired);
void log_barrier(struct model *m, struct barrier_owner owner);
void log_remove_history(struct model *m, uint32_t channel);
void log_drop(struct model *m, uint32_t count); /* up to so many random channels and marks */
void log_begin_era(struct model *m, uint32_t ops_kept);

/* ---- the model ---- */

/* What a client knows of one subscription. */
struct cursor {
    struct name pattern;
    char text[NAME_SIZE];
    bool filtered, conflated;
    bool placed; /* it has a position, although its seq may be 0 */
    uint32_t era, seq;
    bool in_round; /* it gets last values, and has seq 0 */
    bool loose;    /* a poll has begun without values, and tells its position only at its end */
    uint32_t shown[CHANNELS_MAX]; /* the seq of each channel's last message since the last gap */
    bool holds[CHANNELS_MAX];     /* it has got a value since then, and no deletion after it */
    bool keeps_up;                /* its link carries the live traffic, and nothing fails */
    struct {
        uint32_t seq; /* it is owed the messages after this one, besides the values */
        bool begun;   /* it has got such a message */
        bool missed, told_skipped;
    } stretch; /* of its round */
    struct {
        uint32_t era, head, ops;
    } asked; /* what was committed when it subscribed */
};

struct told_message {
    uint32_t op;
    uint64_t offset;
    bool has_details; /* the transport shows the fields below */
    bool retained, skipped, deleted;
    struct dun_slice channel;
};

enum transport { WEBSOCKET, EVENTS_OF_ONE, EVENTS_OF_MANY, POLL, TRANSPORTS };

struct client {
    enum transport transport;
    struct cursor cursors[CURSORS];
    uint32_t cursor_count;
    uint32_t speed;     /* bytes that it reads in a step */
    uint64_t wake_step; /* it neither reads nor connects before */
    struct sock sock;
    bool begun[CURSORS];           /* on this connection */
    struct told_gap gaps[CURSORS]; /* those whose epoch it has yet to learn */
};

/* Each seed has its own mix, so that no kind of event always hides the effects of another. The numbers
 * are the mean steps between two events. */
struct mix {
    uint32_t drop, drop_in_walk, removal, era, snapshot, overflow, burst, deletion;
    uint32_t kept_percent, padding;
    uint64_t conflation_ms;
    bool announces;
    bool has_grants; /* clients may subscribe only to what `grants` contain */
};

struct model {
    uint64_t seed, step, now_ms, wall_ms;
    struct dun_prng prng;
    struct mix mix;
    bool calm;
    uint32_t group; /* of the tree */
    char other_tree[NAME_SIZE];
    int width; /* the number of first levels */
    uint32_t channel_count;
    struct name channels[CHANNELS_MAX];
    struct name grants[3];
    char grant_texts[3][NAME_SIZE];

    struct op ops[OPS_MAX];
    uint32_t op_count;
    struct era eras[ERAS_MAX];
    uint32_t era; /* the present one */
    struct mark marks[CHANNELS_MAX];
    uint32_t mark_count;

    struct peer *peers[PEERS];
    struct edge *edge; /* NULL: there is none */
    struct client clients[CLIENTS];
};

/* How often each case came up, over all seeds. */
#define TALLY_MAP(X)       \
    X(messages)            \
    X(values)              \
    X(rounds)              \
    X(rounds_broken_off)   \
    X(stretch_messages)    \
    X(rounds_with_skips)   \
    X(deletions_made_anew) \
    X(deletions)           \
    X(conflated_skips)     \
    X(newest_rounds)       \
    X(recoveries)          \
    X(gaps_by_loss)        \
    X(gaps_by_mark)        \
    X(gaps_by_era)         \
    X(refusals)            \
    X(snapshots) X(overflows) X(drops_in_walks) X(edge_messages) X(edge_pages) X(edge_links_lost)
struct tally {
#define X(name) uint64_t name;
    TALLY_MAP(X)
#undef X
};
extern struct tally tally;

static inline uint32_t below(struct model *m, uint64_t count)
{
    return (uint32_t)dun_prng_range(&m->prng, 0, count - 1);
}

/* Never, if @count is 0. */
static inline bool one_in(struct model *m, uint32_t count)
{
    return count != 0 && below(m, count) == 0;
}

/* ---- peer.c ---- */

struct fx;
struct fake_host;

/* Sets up a hub and its store for the tree, with random limits. @namespaces has room for three. */
void worker_init(struct model *m, struct fx *f, struct hub_namespace *namespaces);
void worker_deinit(struct fx *f);
void worker_step(struct model *m, struct fx *f);

struct peer *peer_create(struct model *m, uint32_t index);
void peer_destroy(struct peer *p); /* its clients must be gone */
void peer_step(struct peer *p);
struct hub *peer_hub(struct peer *p);
struct fake_host *peer_core(struct peer *p);
/* The cluster goes on with the log of @p, and loses what was committed after that. */
void peer_begin_era(struct peer *p);
void peer_note_losses(struct peer *p); /* sets message.lost_at */

/* ---- edge.c ---- */

void edge_create(struct model *m);  /* sets m->edge */
void edge_destroy(struct model *m); /* its clients must be gone */
void edge_step(struct model *m);
struct hub *edge_hub(const struct model *m);

/* ---- client.c ---- */

void client_init(struct model *m, struct client *c, uint32_t index);
/* Lets @c subscribe to @pattern anew, on a slow link. */
void client_begin_slowly(struct client *c, const struct name *pattern);
void client_step(struct model *m, struct client *c);

/* ---- oracle.c; each ends the process with ORACLE_STATUS if a rule is broken ---- */

void oracle_ask(const struct model *m, struct cursor *at);
bool oracle_grants(const struct model *m, const struct cursor *at);
void oracle_refused(struct model *m, const struct client *c);
/* A subscription begins after @seq, which is 0 if values follow. */
void oracle_begin(struct model *m, const struct client *c, struct cursor *at, uint32_t era,
                  uint64_t seq, const struct told_gap *gap);
void oracle_message(struct model *m, const struct client *c, struct cursor *at,
                    const struct told_message *told);
void oracle_position(struct model *m, const struct client *c, struct cursor *at, uint32_t era,
                     uint64_t seq);
/* Has every client got all? If not, and @must, that breaks a rule. */
bool oracle_complete(struct model *m, bool must);

#endif
