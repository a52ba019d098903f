/* cluster/node_internal.h: the node's parts, shared by cluster/node*.c only. */
#ifndef DUN_CLUSTER_NODE_INTERNAL_H
#define DUN_CLUSTER_NODE_INTERNAL_H

#include "base/map.h"
#include "cluster/identity/identity.h"
#include "cluster/node.h"
#include "cluster/node_edge.h"
#include "cluster/rules.h"
#include "cluster/vsr/vsr.h"

enum {
    NODE_TICK_MS = 20, /* while submits wait or a group is not at rest */
    NODE_TICK_IDLE_MS = 50,
    NODE_REST_MS = 1000, /* after so long at rest, the only tick is the one that sends STATE */
    NODE_STATE_MS = 200, /* STATE of every group to every voter */
    /* The next three are the least; they grow with the round trips (vsr_patience_ms). */
    NODE_FRESH_MS = 1000,   /* a voter not heard for this long is not counted on */
    NODE_SUSPECT_MS = 400,  /* the same while SWIM suspects it */
    NODE_CONTACT_MS = 1200, /* without a majority for this long we are cut off */
    /* A voter counts as missing when a group has waited for it for so long. If a majority falls
     * silent, that shows earlier, and it is the better reason to report. */
    NODE_MISSING_MS = NODE_CONTACT_MS - NODE_FRESH_MS + NODE_TICK_IDLE_MS,
    NODE_SKEW_MS = 10000,   /* clocks are compared by the quickest packet of this time */
    NODE_REDIAL_MS = 1500,  /* a voter that we hear, but that does not answer, is dialled again */
    NODE_LINK_ECHO_MS = 50, /* packets this soon after a lost link may have been sent before */
    NODE_HELLO_MS = 300,    /* between greetings to a silent voter */
    NODE_WARN_MS = 5000,    /* between log lines of one kind */
    NODE_RETRY_MS = 300,    /* a forwarded publish without a result is sent again, */
    NODE_RETRY_STEPS = 3,   /* with a delay that doubles up to this many times */
    NODE_MOVES_MAX = 4,     /* groups handed over at a time */
    NODE_MOVE_TICK_MS = 100,
    NODE_IDLE_TICK_MS = 1000, /* between looks for idle channels and old messages */
    NODE_IDLE_PARTS = 20,
    NODE_IDLE_PART_MS = NODE_IDLE_TICK_MS / NODE_IDLE_PARTS,
    NODE_DROPS_MAX = 4, /* DROP operations proposed for a group each time */
    NODE_SUBMIT_TIMEOUT_MS = 5000,
    NODE_TRIPS_MS = 30000, /* round trips count for one or two such spans */
    NODE_BACKLOG_MS = 200, /* an operation that waits for longer holds up new ones of its group, */
    NODE_BACKLOG_MS_MAX = 1000, /* or for a few round trips, up to this */
    NODE_BETTER_MS = 1000,      /* unready beside a ready voter for so long, we shed clients */
    NODE_SPEAKS_MS = 2000,      /* a voter probes each of the others within this time */
    NODE_LATE_MS = 30,          /* a step that is later than this ends a pause */
};

/* Another replica. */
struct node_peer {
    char addr[DUN_ADDR_MAX + 1]; /* replication plane; "" when not known */
    uint64_t unanswered_ms;      /* since when we hear it and it does not answer; 0 = it does */
    uint64_t missed_ms;          /* since when a majority waits for it; 0 = not */
    uint64_t heard_ms;           /* last packet for our present boot; 0 = never */
    uint64_t sent_ms;            /* by its clock: when the newest of its packets was sent */
    uint64_t echo_ms;            /* by our clock: the newest packet of ours that it has answered */
    uint64_t hears, reaches;     /* slots, as that packet says; see wire_header */
    uint64_t order;              /* of its newest packet with an id */
    /* The worst round trips of the span since trips_since_ms, and of the span before. */
    uint64_t trip_ms, trip_past_ms, trips_since_ms;
    uint64_t back_ms; /* when we heard it again after it had been given up */
    uint64_t hello_ms;
    uint64_t greeted_ms; /* its last packet, whether it counted or not */
    uint64_t lost_ms;    /* when the link last broke */
    uint64_t gossip_ms;  /* its last packet on that plane; 0 = never */
    bool ready;          /* by its gossip */
    bool hello_due, link_lost, suspect;
    bool linked;                 /* the gossip says that it lives and replicates */
    bool has_history;            /* as in struct node_state */
    bool unupgraded;             /* see node_unupgraded.c */
    uint64_t cluster_hash;       /* of the voters in its file */
    bool forgotten;              /* the operator has told us to give it up, */
    uint64_t forgotten_until_ms; /* or has told another peer */
    uint64_t unheard_ms;         /* since when nobody hears this voter; 0 = somebody does */
    const char *absence;         /* why it is missing, if it is: see struct node_missing */
    struct dun_log_throttle warned;
    /* Its wall clock less ours. A packet's delay makes the difference smaller, so the largest value
     * in NODE_SKEW_MS is nearest to the truth. These are the values of the present span and the
     * last. */
    int64_t skew_ms, skew_past_ms;
    uint64_t skew_since_ms; /* 0: nothing known */
};

/* A submit waiting for its operation to be applied here. */
struct node_pending {
    uint64_t cookie, request;
    uint64_t deadline_ms, sent_ms;
    uint64_t born_ms;    /* as in struct store_op */
    uint32_t sends;      /* copies that were not refused */
    struct dun_blob *op; /* NULL: answered; the slot is freed after those before it */
};

/* A publish as the primary sees it. */
struct node_request {
    uint64_t origin_id;
    uint64_t number, unanswered, born_ms; /* as in struct store_op */
    uint64_t after; /* the request before it for which the origin still waits; 0: none */
};

/* One group's submits, in a ring: a request has the slot of its number modulo the capacity. */
struct node_queue {
    struct node_pending *slots;
    uint32_t capacity;    /* 0 or a power of two, <= DUN_INFLIGHT_MAX */
    uint64_t first, next; /* request numbers first .. next - 1 */
    uint64_t unsent;      /* from here on they wait to be sent, for the first time or again */
    uint64_t bytes;       /* of their operations */
    uint64_t written;     /* bytes written to the primary with the last one; see outbox.h */
    uint64_t refused_ms;  /* when the primary refused one; 0: we have sent since */
    uint64_t applied_ms;  /* when the last one was applied, */
    uint32_t retries;     /* and how often all were sent again since */
    struct dun_map taken; /* as the primary; see node_take.c */
    struct vsr_view view; /* in which they were last sent; in another view all are sent again */
};

/* What a peer gossips about itself beside its addresses. */
struct node_state {
    uint64_t features;   /* enum wire_feature: the formats that it reads */
    bool ready;          /* as node_status.ready */
    uint64_t namespaces; /* hash of its namespaces; 0: not known */
    bool replicates;     /* it holds the groups, or would if it could */
    bool has_history;    /* it has the state of some group */
    bool candidate;
    bool upgraded;     /* it has a cluster id, also in its files */
    bool edge;         /* as edge_status.cached */
    bool serves_edges; /* it is a voter whose logs may be read */
    bool feeds_behind; /* it is such a voter, and edge_feeds.behind says so */
    uint64_t choice;   /* hash of the names that it would found a cluster with; 0: none */
};

/* What the operator has asked for; see node_change.c. */
struct node_wish {
    enum wire_wish type;
    struct roster names;
    uint64_t from;     /* hash of the names that they replace */
    uint64_t until_ms; /* 0: there is no wish */
    bool ours;         /* this peer was asked */
    bool automatic;    /* by node_candidates.c */
    uint32_t peer;     /* the slot that was asked, if not ours */
};

struct node_candidates {
    uint32_t seen;
    struct roster choice; /* of founders */
    uint64_t choice_ms;
    uint64_t history_ms;           /* when we first saw a cluster; 0 = never */
    uint64_t sighted_ms;           /* when we last did */
    uint64_t agreed_ms;            /* when enough candidates last shared our choice */
    bool agreed;                   /* by bootstrap_expect candidates */
    uint64_t spare_boot, spare_ms; /* who would replace a dead voter, and since when */
};

struct node_packet_slot {
    enum node_plane plane;
    char addr[DUN_ADDR_MAX + 1];
    char to_name[DUN_NAME_MAX + 1];
    struct dun_buf bytes;
};

struct node {
    struct node_config config;
    char name[DUN_NAME_MAX + 1];
    struct node_peer peers[REPLICA_SLOTS]; /* see replicas.h */
    struct roster file;                    /* the voters of the configuration file */
    uint64_t cluster_hash;                 /* of these */
    bool listed;          /* the file names us, and we have not been demoted since */
    struct roster voters; /* the names that count now; empty: not known */
    /* Sets of slots: the voters; those and all that some group lists; those and all that are to be. */
    uint64_t voter_slots, seats, wanted;
    uint64_t wanted_ms;  /* when another peer last said that we are wanted */
    uint64_t claimed_ms; /* the same from a peer that the gossip does not show */
    uint64_t seals_seen; /* shared.seals when these were brought up to date */
    bool has_all_groups; /* we have had the state of every group */
    uint32_t foreign;    /* the slot of a peer of another cluster; REPLICA_NONE: none */
    uint64_t origin_id;  /* of our requests */
    uint64_t outlived;   /* a newer boot of our name, which the next flush goes above; 0: none */
    struct node_identity identity;
    struct node_wish wish;
    struct node_candidates candidates;
    /* What the gossip shows; see node_members_tick(). */
    bool survey_due;
    bool sees_history;     /* a peer that has the state of some group */
    bool history_unlinked; /* such a peer has no slot */
    /* A peer of a cluster that is not upgraded, if we see no other cluster; else "". */
    char unupgraded[DUN_NAME_MAX + 1];
    bool sees_edges;
    struct node_edge edge;
    struct node_state state;
    struct vsr_shared shared;
    struct vsr **groups; /* [group_count] */
    struct node_queue *queues;
    uint32_t pending_count;
    uint64_t pending_bytes;
    uint32_t first_group; /* first in the next flush, so that groups take turns */
    /* A bit for each group that the next flush must visit; see node_touch(). */
    uint64_t touched[DUN_GROUPS_MAX / 64];
    bool flushed_fresh[REPLICA_SLOTS]; /* shared.fresh at the last flush */
    uint64_t active_ms;                /* when the peer last was not at rest */
    struct swim *swim;
    struct wire_frame frame; /* the one being decoded */
    struct dun_buf scratch;

    uint64_t tick_ms, state_ms, move_ms, idle_ms, slots_ms; /* next time for each */
    uint64_t started_ms;                                    /* the first tick */
    uint64_t ticked_ms;                                     /* the last one */
    uint32_t idle_part;    /* part of the groups that idle_tick() treats next */
    uint64_t sent_max;     /* bytes, over any link that has been reset */
    uint64_t packet_order; /* of the last one that was written */
    uint64_t forms_logged, reforms_logged;
    bool recovered; /* all groups have been normal once; at a voter, with it as a member */
    /* A majority has answered within NODE_CONTACT_MS of real time. Clients go by this, and the
     * groups by shared.contact, which has more patience. */
    bool contact;
    bool was_ready;
    uint64_t ready_ms;                 /* when it last was */
    uint64_t news_from_ms;             /* only later packets can show that another peer is */
    enum node_service unready_service; /* what we do when we are not ready */
    uint64_t better_ms, doubt_ms;      /* since when another voter is ready, or may be; 0 = not */
    bool draining;
    bool outnumbered; /* at least half of the live peers have other voters than we */

    struct node_out out;
    struct node_packet_slot *packet_slots;
    char (*forgotten)[DUN_ADDR_MAX + 1]; /* [out.forgotten_count] */
    uint32_t forgotten_cap;
    uint32_t packet_cap, commit_cap, reply_cap, cast_cap, page_cap;
    struct node_cast_slot {
        char from_name[DUN_NAME_MAX + 1];
        struct dun_buf bytes;
        enum edge_hop hop;
    } * cast_slots;
};

/* Now, where 0 means never. */
static inline uint64_t node_stamp(const struct node *n)
{
    return n->shared.now_ms == 0 ? 1 : n->shared.now_ms;
}

/* node_voters_update() may not have seen the last packet yet. */
static inline bool node_has_history(const struct node *n)
{
    return n->state.has_history || n->seals_seen != n->shared.seals;
}

/* Has a peer with our history sent a packet lately, whatever the gossip says? */
static inline bool node_hears_history(const struct node *n)
{
    return n->identity.history_ms != 0 && n->shared.now_ms - n->identity.history_ms < NODE_FRESH_MS;
}

static inline struct label node_label(const struct node *n)
{
    struct label l = {LABEL_PACKET, LABEL_ADRIFT, n->shared.cluster, n->identity.name_hash};
    /* Until it has joined it probes nobody, so the members that it knows may be long dead. */
    if ((n->sees_history && swim_joined(n->swim)) || n->state.ready)
        l.standing = LABEL_SEES_HISTORY;
    if (node_has_history(n)) l.standing = LABEL_HAS_HISTORY;
    return l;
}

/* Call it with each event for a group: a flush visits no others. */
static inline void node_touch(struct node *n, uint32_t group)
{
    n->touched[group / 64] |= (uint64_t)1 << group % 64;
}

static inline void node_touch_all(struct node *n)
{
    for (uint32_t g = 0; g < n->config.group_count; g++)
        node_touch(n, g);
}

/* node.c */
/* Carries out what a group asks for. Call it after each call into one: its effects must be known
 * before anything else looks at the submits. */
void node_drain(struct node *n);
void node_drop_groups(struct node *n); /* and all that it knows of the other replicas */
void node_warn(struct node *n, struct dun_log_throttle *throttle, const char *fmt, ...)
    __attribute__((format(printf, 3, 4)));

/* node_out.c */
void node_out_packet(struct node *n, enum node_plane plane, const char *addr, const char *to_name,
                     struct dun_slice head, struct dun_slice body); /* behind our label, if any */
void node_out_bare(struct node *n, enum node_plane plane, const char *addr, const char *to_name,
                   struct dun_slice bytes);
/* Takes over the caller's reference to @msg. */
void node_out_commit(struct node *n, uint32_t group, uint64_t op, struct store_msg *msg);
void node_out_reply(struct node *n, const struct node_reply *reply);
void node_out_cast(struct node *n, const char *from_name, struct dun_slice bytes,
                   enum edge_hop hop);
void node_out_page(struct node *n, const struct edge_page *page); /* takes its own references */
void node_out_forget(struct node *n, const char *addr);
void node_out_deinit(struct node *n);

/* node_peer.c: the other replicas, their boots and packets */
dun_err node_peer_packet(struct node *n, const char *from_name, uint64_t from_boot,
                         struct dun_slice bytes) DUN_MUST_USE;
void node_peer_boot(struct node *n, uint32_t slot, uint64_t boot);
void node_peer_clear(struct node *n, uint32_t slot); /* forgets its boot, its id and all it said */
void node_peer_outlived(struct node *n,
                        uint64_t boot);  /* others know this newer boot of our name */
void node_peer_new_boot(struct node *n); /* goes above n->outlived */
/* Under a boot above @known_boot, as a newcomer. Packets that wait are dropped. */
void node_peer_start_gossip_again(struct node *n, uint64_t known_boot);
void node_peer_set_unupgraded(struct node *n, uint32_t slot, bool unupgraded);
void node_peer_redial(struct node *n);
uint64_t node_peer_missing(const struct node *n);         /* the slots that some group waits for */
void node_peer_foreign(struct node *n, const char *name); /* its packets have an unknown version */
void node_peer_link_lost(struct node *n, const char *addr);
bool node_peer_in_contact(const struct node *n, uint32_t i); /* we hear it, and it hears us */
bool node_peer_heard(const struct node *n, uint32_t i);      /* by us, or by a voter that we hear */
void node_peer_refresh(struct node *n);    /* shared->fresh, usable, contact from the clock */
void node_peer_flush_cuts(struct node *n); /* packets that are large enough to go */
void node_peer_flush_all(struct node *n);

/* node_meta.c */
struct node_meta { /* borrowed */
    struct dun_slice replication, client, version, voters, zone;
    uint64_t cluster_hash, cluster_name_hash;
    struct node_state state;
};
void node_meta_write(const struct node *n, struct dun_buf *out);
/* The software version of the peer @name, if it is known and safe to log; else "unknown". */
struct dun_slice node_meta_version_of(const struct node *n, const char *name);
void node_meta_announce(struct node *n);                          /* gossips a change of n->state */
bool node_meta_read(struct dun_slice bytes, struct node_meta *m); /* false: another version */

/* node_features.c */
/* The formats (enum wire_feature) that every peer of the cluster reads, and that may be written. */
uint64_t node_features_agreed(const struct node *n);
struct dun_id node_features_upgraded_id(const struct node *n); /* only with the state of group 0 */

/* node_upgrade.c */
void node_upgrade(struct node *n, bool dry_run, struct change_verdict *out);
/* false: the gossip shows a peer of an older release, and @out refuses. */
bool node_upgrade_all_are_new(const struct node *n, struct change_verdict *out);
bool node_upgrade_is_stored(const struct node *n); /* as node_state.upgraded */

/* node_founding.c */
void node_founding_tick(struct node *n);
void node_founding_draw_id(struct node *n, uint64_t era); /* we have founded a cluster in @era */
/* Should a peer that has just started wait before it serves? Its files may be of a history that the
 * others have left. */
bool node_founding_listens(const struct node *n);

/* node_unupgraded.c */
bool node_unupgraded_meta(const struct node_meta *meta); /* does this gossip show such a peer? */
bool node_unupgraded_frame(const struct wire_frame *f);  /* does this frame? */
bool node_unupgraded_shuns(const struct node *n,
                           uint32_t slot);   /* we exchange no packets with it */
void node_unupgraded_survey(struct node *n); /* sets n->unupgraded, after n->sees_history */
/* Is @name a live peer of the cluster that we may not join? */
bool node_unupgraded_keeps_us_out(const struct node *n, const char *name);
void node_unupgraded_reason(const struct node *n, char *why, size_t size);

/* node_members.c */
void node_members_swim(struct node *n, const struct swim_out *so); /* carries out a step of SWIM */

void node_members_follow_identity(struct node *n); /* carries out n->identity.orders */

/* Gives slots to the peers that replicate, and frees those that nothing needs. */
void node_members_tick(struct node *n);
/* The slot of a peer that has sent a packet, a new one if need be; REPLICA_NONE: it gets none. */
uint32_t node_members_slot(struct node *n, const char *name);
bool node_members_can_vote(const struct node *n,
                           const char *name); /* it lives, and reads our packets */

/* Does the gossip say that @name runs and has a history? */
bool node_members_holds_history(const struct node *n, const char *name);

/* node_voters.c */
void node_voters_update(
    struct node *n); /* n->voters and all that follows from the groups' members */
void node_voters_check_eras(struct node *n);

/* node_change.c */
void node_change(struct node *n, const struct change *c, struct change_verdict *out);
dun_err node_change_forget(struct node *n, const char *name) DUN_MUST_USE;
void node_change_wish(struct node *n, enum wire_wish type, const struct roster *names,
                      bool automatic);
void node_change_heard(struct node *n, uint32_t from, const struct wire_frame *f);
void node_change_tick(struct node *n, bool heartbeat);

/* node_seal.c */
void node_seal_tick(struct node *n);
/* The number of groups that have these names. */
uint32_t node_seal_groups_with(const struct node *n, const struct roster *names);

/* node_candidates.c */
void node_candidates_tick(struct node *n);

/* node_status.c */
void node_status_of_groups(const struct node *n, struct node_status *s); /* as if it were no edge */
bool node_ready(const struct node *n);                                   /* as node_status.ready */

/* It has had all groups, and knows of no other history that may replace them. */
bool node_may_be_read(const struct node *n);

/* node_service.c */
void node_service_tick(struct node *n);

/* node_disk.c; all but the first only with a journal */
dun_err node_disk_load(struct node *n, char *why, size_t why_size) DUN_MUST_USE;
void node_disk_begin(struct node *n);
bool node_disk_settled(const struct node *n); /* no group's view waits for the disk */
void node_disk_flush(struct node *n);
void node_disk_synced(struct node *n);

/* node_seeds.c */
dun_err node_seeds(struct node *n, const struct node_event *ev) DUN_MUST_USE;

/* node_take.c: publishes at the primary */
/* DUN_OK: it is in the log now, or no copy is needed. Errors, nothing taken: DUN_E_NOTPRIMARY;
 * DUN_E_OVERLOADED not now; DUN_E_MORE an earlier request is missing. Call node_drain() after it. */
dun_err node_take(struct node *n, uint32_t group, const struct node_request *r,
                  struct dun_blob *op) DUN_MUST_USE;
void node_take_forwarded(struct node *n, uint32_t from, const struct wire_frame *f);
/* Takes an edge's publish, or forwards it. Errors: as those of a REFUSE. */
dun_err node_take_for_edge(struct node *n, uint32_t group, const struct node_request *r,
                           struct dun_slice op) DUN_MUST_USE;
void node_take_forget(struct node *n, uint32_t group, bool all); /* origins that are idle */
uint64_t node_take_backlog_ms(const struct node *n);             /* see NODE_BACKLOG_MS */

/* node_submit.c: publishes of local clients */
dun_err node_submit(struct node *n, const struct node_event *ev) DUN_MUST_USE;
void node_submit_applied(struct node *n, const struct vsr_applied *a);
void node_submit_refused(struct node *n, uint32_t group, uint64_t request, dun_err err);
void node_submit_outcome(struct node *n, const struct edge_frame *f); /* as our voter tells it */
/* Submits to a channel of @group whose name begins with @prefix, without a reply. */
dun_err node_submit_own(struct node *n, const char *prefix, uint32_t group) DUN_MUST_USE;
void node_submit_tick(struct node *n);
void node_submit_flush(struct node *n, uint32_t group);
void node_submit_deinit(struct node *n);

#endif
