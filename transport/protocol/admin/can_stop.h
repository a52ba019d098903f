/* transport/protocol/admin/can_stop.h: decides whether one more peer may stop now.
 * Only a peer that has replied after the question was asked counts as working: gossip and contact
 * take seconds to show that a peer was killed, frozen or told to stop. */
#ifndef DUN_TRANSPORT_PROTOCOL_ADMIN_CAN_STOP_H
#define DUN_TRANSPORT_PROTOCOL_ADMIN_CAN_STOP_H

#include "base/limits.h"

#include <stdbool.h>
#include <stdint.h>

enum { STOP_EDGES_MAX = 8, STOP_PEERS_MAX = 1 + DUN_VOTERS_MAX + STOP_EDGES_MAX };

struct stop_peer {
    char name[DUN_NAME_MAX + 1];
    bool voter, edge;
    bool down; /* the gossip shows it as dead or left, or not at all */
    /* The remaining fields come from its reply, and are zero without one. */
    bool replied;
    bool ready;
    bool drained;
    bool disk_hung;      /* then it does not count as replicating */
    bool replicates;     /* it is ready, or unready for a reason that concerns only its clients */
    bool reload_refused; /* or a renewal of its keys has failed */
    bool candidate;      /* it does not vote, and waits for a seat */
    bool no_spare;       /* it knows of a group that needs every usable member */
    enum { STOP_NO_KAFKA, STOP_KAFKA_OK, STOP_KAFKA_FILLS, STOP_KAFKA_FAILS } kafka;
    uint64_t reserved_s; /* for how long it has reserved its own stop */
    uint32_t misses; /* the voters that it has no contact with: a bit for each index of `peers` */
};

struct stop_facts {
    /* The peer that is to stop, then all other voters, and for an edge some other edges. */
    struct stop_peer peers[STOP_PEERS_MAX];
    uint32_t count;
    bool known;    /* the first peer is a voter, or in the gossip */
    bool changing; /* a change of voters is under way that may need the first peer */
    bool edge_required;
    bool others_take_clients; /* the gossip shows such a peer among those that do not vote */
};

struct stop_verdict {
    bool can_stop;
    bool may_pass;    /* of a refusal: waiting for it to end makes sense */
    const char *code; /* static; docs/reference/tool-output.md lists them */
    char reason[384];
};

struct stop_verdict can_stop(const struct stop_facts *f);

#endif
