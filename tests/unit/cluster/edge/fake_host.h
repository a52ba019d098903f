/* tests/unit/cluster/edge/fake_host.h: both ends of an edge's session, without a node.
 * Why: cluster/edge/host.h is all that they know of one. This host only records their packets and
 * effects, so the test decides what arrives, and when. The model of feeds uses it too. */
#ifndef DUN_TESTS_UNIT_CLUSTER_EDGE_FAKE_HOST_H
#define DUN_TESTS_UNIT_CLUSTER_EDGE_FAKE_HOST_H

#include "cluster/edge/client.h"
#include "cluster/edge/server.h"

struct fake_packet {
    struct dun_slist_node link;
    struct edge_peer to;
    struct dun_buf bytes;
};

/* One call of host.h. */
struct fake_effect {
    struct dun_slist_node link;
    enum {
        FAKE_COMMIT,
        FAKE_RESYNC,
        FAKE_MISSED,
        FAKE_REPLY,
        FAKE_PAGE,
        FAKE_FORWARD,
        FAKE_OUTCOME,
        FAKE_OTHER
    } type;
    struct store_msg *msg;       /* of a commit or a notice; the effect has a reference */
    uint64_t cookie, epoch, seq; /* of a reply */
    uint64_t group, request;     /* of a publish that is forwarded, or has its outcome */
    struct log_page page;        /* the effect has a reference to each message */
    char text[96];               /* the call in words, for a test to compare */
};

struct fake_host {
    struct edge_host host;
    struct edge_peer self;
    uint64_t boot;
    struct dun_prng prng;
    struct edge_client *client;
    struct edge_server *server;
    struct dun_slist packets, effects; /* oldest first */

    /* The test sets what the node would know. */
    struct edge_candidate voters[DUN_VOTERS_MAX];
    uint32_t voter_count;
    uint64_t applied[DUN_GROUPS_MAX]; /* the last op of each group */
    uint64_t clocks_ms[DUN_GROUPS_MAX];
    uint64_t requests[DUN_GROUPS_MAX]; /* the last barrier submitted to each group */
    bool refuses_barriers;
    dun_err forward_error;
};

/* @config has the name, which is the address too, the store, the origin and the time. */
void fake_host_init(struct fake_host *f, const struct edge_host *config);
void fake_host_deinit(struct fake_host *f);
void fake_host_add_voter(struct fake_host *f, const char *name);
void fake_host_set_clocks(struct fake_host *f, uint64_t clock_ms); /* of all groups */
void fake_host_serve(struct fake_host *f, bool ready);             /* opens its logs to edges */
void fake_host_check(const struct fake_host *f);

/* The oldest one, which the caller frees; NULL: there is none. */
struct fake_packet *fake_host_next_packet(struct fake_host *f);
struct fake_effect *fake_host_next_effect(struct fake_host *f);
void fake_packet_free(struct fake_packet *p);
void fake_effect_free(struct fake_effect *e);
void fake_host_lose_packets(struct fake_host *f);
/* Hands @bytes to the end of @to that they are for. Errors: those of that end. */
dun_err fake_host_receive(struct fake_host *to, const struct fake_host *from,
                          struct dun_slice bytes) DUN_MUST_USE;

#endif
