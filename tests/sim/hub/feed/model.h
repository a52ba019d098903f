/* tests/sim/hub/feed/model.h: a seeded model of Kafka, peers that read it, and their clients.
 * The hub, the protocols, the feeds' store and the shared reads of backfills are the shipping code.
 * Kafka, the reader and the sockets are the model's. oracle.c judges all that a client is told by
 * one rule: it gets every record of its channels that Kafka still has, once and in order.
 * With an edge, most clients connect there, and the peers are its voters. Both ends of its session
 * and the voters' relay of feeds are the shipping code too.
 * In a run with patterns, pattern.c judges the clients that subscribe to one. */
#ifndef DUN_TESTS_SIM_HUB_FEED_MODEL_H
#define DUN_TESTS_SIM_HUB_FEED_MODEL_H

#include "tests/sim/hub/run.h"
#include "tests/sim/hub/sock.h"
#include "tests/sim/hub/told.h"

enum {
    PARTITIONS = 3,
    KEYS = 8,
    PEERS = 2,
    VISITORS = 3, /* the last clients; they keep subscribing anew to keys that have moved */
    CLIENTS = 18 + VISITORS,
    CURSORS = 2, /* of a client with several channels */
    STEP_MS = 50,
    FIRST_EPOCH = 16, /* partition i has this epoch + i */
    RECORDS_MAX = 1 << 14
};

struct record {
    uint32_t key; /* KEYS: nobody's, like the end of a transaction */
    uint32_t padding;
    uint64_t step; /* when it was written */
    bool unreadable;
};

/* Records that Kafka has deleted stay here, for the oracle. A record's seq is its index + 1. */
struct partition {
    struct record records[RECORDS_MAX];
    uint64_t low, end;
};

struct key {
    uint32_t partition; /* where its producer writes, which may differ from partitioner() */
    uint32_t moves;
    bool written;
    bool blurred; /* a peer has restarted since it moved, so the order of its partitions is lost */
};

/* A key writes one record at home, one in another partition, and one at home again. */
struct trip {
    uint32_t key, home;
    uint32_t moves_left;
    uint64_t quiet_until; /* the step until which no other record comes between them */
};

/* The records that a peer reads at its start: from < seq <= end in each partition. */
struct backlog {
    uint64_t from[PARTITIONS], end[PARTITIONS];
};

/* What a client knows of one channel. */
struct cursor {
    uint32_t key;
    bool placed;
    bool excused; /* a documented limit applies to it */
    uint32_t partition;
    uint64_t seq;
    uint64_t had_step;       /* when its last record was written */
    uint64_t since_step;     /* when it got its first position */
    struct backlog backlog;  /* of the peer that it has connected to, unless that is the edge */
    struct told_gap gaps[4]; /* since its last position */
    uint32_t gap_count;
};

/* What the namespace of a run promises to patterns. With the last two, all clients have a pattern. */
enum patterns { NO_PATTERNS, PATTERNS_PLAIN, PATTERNS_CONFLATED, PATTERNS_LATEST };

/* What a client knows of its pattern. */
struct view {
    char pattern[8];  /* empty: the client has channels */
    uint32_t key;     /* the only one that the pattern matches; KEYS: it matches all */
    bool keeps_epoch; /* of its last subscribe, as the Go SDK does */
    char epoch[64];   /* with `offset`, what it resumes with; empty: it has no position */
    uint64_t offset;
    /* The rest is the oracle's. */
    bool placed[PARTITIONS];
    uint64_t seqs[PARTITIONS]; /* it has had all records up to these, or a gap */
    uint64_t had[KEYS];        /* the seq of each key's last record, since its round began */
    uint64_t early[KEYS];      /* the last record that came without an offset, under conflation */
    uint64_t round_from[PARTITIONS]; /* `seqs` when its round began */
    bool in_round;
    bool missed;                        /* its round has left out a record, and must say so */
    bool told_expired, told_unreadable; /* since its last position */
};

struct peer;
struct edge;
struct transport;

struct client {
    const struct transport *transport;
    struct cursor cursors[CURSORS];
    uint32_t cursor_count; /* 0: it has a pattern */
    struct view view;
    uint32_t speed;     /* bytes that it reads in a step */
    uint64_t wake_step; /* it neither reads nor connects before */
    struct sock sock;
    bool at_plain_peer;
    char token[128]; /* that it came with */
};

struct model {
    uint64_t seed, step;
    struct dun_prng prng;
    bool calm, kafka_down;
    /* Each partition is a topic of its own, so no key moves, and a peer places clients while it
     * reads its history. */
    bool separate_topics;
    enum patterns patterns;
    uint32_t partition_count; /* of the topic; the other places of `partitions` stay empty */
    struct partition partitions[PARTITIONS];
    struct key keys[KEYS];
    struct trip trip;
    struct peer *peers[PEERS];
    /* In a run with patterns: a peer without allow_wildcards, as during the rolling restart that sets
     * it. Only clients that resume a pattern come to it. */
    struct peer *plain_peer;
    struct edge *edge; /* NULL: there is none */
    struct client clients[CLIENTS];
};

/* How often each case came up, over all seeds. */
#define TALLY_MAP(X) \
    X(messages)      \
    X(backfills)     \
    X(shared_passes) X(put_off) X(expired) X(unreadable) X(moves) X(returns) X(strays) X(restarts)
#define EDGE_TALLY_MAP(X) \
    X(edge_messages)      \
    X(edge_pages)         \
    X(edge_backfills)     \
    X(edge_jumps) X(edge_barriers) X(sessions_lost) X(voter_changes) X(edge_restarts)
#define PATTERN_TALLY_MAP(X) \
    X(pattern_messages)      \
    X(pattern_edge_messages) \
    X(pattern_resumes)       \
    X(pattern_backfills)     \
    X(turned_away)           \
    X(pattern_expired) X(pattern_unreadable) X(superseded)
/* Of patterns over several partitions. */
#define PARTS_TALLY_MAP(X) X(stale_epochs) X(values) X(rounds_left)
struct tally {
#define X(name) uint64_t name;
    TALLY_MAP(X)
    EDGE_TALLY_MAP(X)
    PATTERN_TALLY_MAP(X)
    PARTS_TALLY_MAP(X)
#undef X
};
extern struct tally tally;

static inline uint32_t below(struct model *m, uint64_t count)
{
    return (uint32_t)dun_prng_range(&m->prng, 0, count - 1);
}

static inline bool one_in(struct model *m, uint32_t count)
{
    return below(m, count) == 0;
}

static inline uint32_t partitioner(const struct model *m, uint32_t key)
{
    return key % m->partition_count;
}

/* ---- peer.c ---- */

/* What a thread has yet to take from its inbox. */
struct item {
    struct dun_list_node node;
    enum { MESSAGES, REFILLED, CHANGED } type;
    struct log_page page; /* of REFILLED; it points to `msgs` */
    uint32_t count;
    struct store_msg *msgs[];
};

void item_free(struct item *it); /* and takes it out of its inbox */
struct hub_namespace feed_namespace(const struct model *m, uint32_t history_size);
/* As part_namespace, but so small that cursors fall behind it. */
struct store_namespace small_part_namespace(struct model *m);

/* It begins to read each partition at the records that are at most @window steps old. */
struct peer *peer_create(struct model *m, uint32_t history_size, uint64_t window);
struct peer *peer_create_plain(struct model *m); /* see model.plain_peer */
void peer_destroy(struct peer *p);               /* its clients must be gone */
void peer_step(struct peer *p);
struct hub *peer_hub(struct peer *p);
bool peer_has_read_all(const struct peer *p);
struct backlog peer_backlog(const struct peer *p);

bool peer_is_starved(const struct peer *p);       /* it reads nothing, though Kafka is up */
struct dun_list *peer_core_inbox(struct peer *p); /* the items for its edge */

/* ---- edge.c ---- */

void edge_create(struct model *m);                  /* sets m->edge */
void edge_destroy(struct model *m);                 /* its clients must be gone */
void edge_restart(struct model *m);                 /* likewise */
void edge_voter_start(struct model *m, uint32_t i); /* after peer_create() */
void edge_voter_stop(struct model *m, uint32_t i);  /* before peer_destroy() */
void edge_step(struct model *m);
struct hub *edge_hub(const struct model *m);
/* peer_backlog() of the voter that told the edge that @key is in @partition. */
const struct backlog *edge_backlog(const struct model *m, uint32_t key, uint32_t partition);

/* ---- client.c ---- */

void client_init(struct model *m, struct client *c, uint32_t index);
void client_step(struct model *m, struct client *c);
const char *client_transport(const struct client *c);

/* ---- pattern.c; it ends the process as oracle.c does ---- */

void view_choose(struct model *m, struct client *c, bool keeps_epoch);
/* The result of a subscribe. @gap is the reason, or empty. */
void view_subscribed(struct model *m, struct client *c, struct dun_slice gap,
                     struct dun_slice epoch, uint64_t offset);
void view_gap(struct model *m, struct client *c, struct dun_slice reason);
/* @channel is the one that the client is told. @retained: the message is a value of a round. */
void view_message(struct model *m, struct client *c, struct dun_slice channel, uint32_t partition,
                  uint64_t seq, struct dun_slice pub);
/* The position that comes with a message, or in an id. */
void view_position(struct model *m, struct client *c, struct dun_slice epoch, uint64_t offset);
bool views_complete(struct model *m, bool must); /* as oracle_complete() */

/* ---- oracle.c; each ends the process with ORACLE_STATUS if the rule is broken ---- */

void oracle_gap(struct model *m, const struct client *c, struct cursor *at, struct told_gap gap);
void oracle_position(struct model *m, const struct client *c, struct cursor *at, uint32_t partition,
                     uint64_t seq);
void oracle_message(struct model *m, const struct client *c, struct cursor *at, uint32_t partition,
                    uint64_t seq);
void oracle_restart(struct model *m); /* a peer has lost its memory */
/* Has every client got all? If not, and @must, that breaks the rule. */
bool oracle_complete(struct model *m, bool must);

#endif
