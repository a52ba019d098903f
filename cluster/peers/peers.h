/* cluster/peers/peers.h: the other peers: what the gossip shows of them, our contact with the replicas among
 * them, and the headers of packets.
 * (1) A frame reaches a group only if it comes from the newest known boot of its sender, and was sent
 *     to our present boot.
 * (2) When a peer has a newer boot or another id, every group discards its earlier votes and
 *     acknowledgements.
 * (3) A replica is in contact if it has recently echoed a recent packet of ours. A link that works in
 *     one direction does not count, nor do packets that were delayed while one side was suspended.
 * (4) Before we give a replica up, we wait for a few of its worst round trips, and count only the time
 *     in which we ran. So peers that are all slow do not depose each other. */
#ifndef DUN_CLUSTER_PEERS_PEERS_H
#define DUN_CLUSTER_PEERS_PEERS_H

#include "cluster/effects.h"
#include "cluster/peers/meta.h"
#include "cluster/role.h"

/* These timeouts grow with the measured round trips; see vsr_patience_ms(). */
enum {
    CONTACT_FRESH_MS = 1000,  /* a replica that has been silent for so long is not counted on */
    CONTACT_SUSPECT_MS = 400, /* the shorter limit for a replica that SWIM suspects */
    CONTACT_LOST_MS = 1200,   /* without an echo from a majority for so long, we are cut off */
};

enum {
    CONTACT_REDIAL_MS = 1500, /* we dial again if a replica sends for so long, but echoes nothing */
    CONTACT_HELLO_MS = 300,   /* between two greetings to a silent replica */
    CONTACT_WARN_MS = 5000,   /* between two errors in the log about one replica */
};

/* Our contact with the replica in one slot. In the times, 0 means "never" or "not now". */
struct contact {
    /* members.c copies these from the gossip. */
    char addr[DUN_ADDR_MAX + 1]; /* the replication address; empty if not known */
    uint64_t cluster_hash;       /* a hash of the voters in the replica's file */
    bool ready, has_history, suspect;
    bool linked;         /* the replica is alive and replicates */
    bool unupgraded;     /* the replica is in a cluster that runs on wire version 5 */
    const char *absence; /* why the replica is missing, if it is; see node_missing.cause */

    /* These come from the replica's packets. */
    uint64_t heard_ms;   /* when its last packet for our present boot arrived */
    uint64_t greeted_ms; /* when its last packet arrived, even one that did not count */
    uint64_t gossip_ms;  /* when its last gossip packet arrived */
    uint64_t sent_ms;    /* when it sent its newest packet, by its own clock */
    uint64_t echo_ms;    /* when we sent the newest packet that it has echoed */
    uint64_t order;      /* the number of its newest packet */
    /* Sets of slots: the peers that the replica hears, and those that it finds usable. */
    uint64_t hears, reaches;
    /* The worst round trip since trips_since_ms, and the worst in the period before. */
    uint64_t trip_ms, trip_past_ms, trips_since_ms;
    /* The replica's wall clock less ours. Delays make the difference smaller, so we keep the largest
     * one since skew_since_ms, and the largest in the period before. */
    int64_t skew_ms, skew_past_ms;
    uint64_t skew_since_ms;

    uint64_t back_ms; /* when we heard the replica again after we had given it up */
    /* Since when the replica's packets have echoed no recent packet of ours. */
    uint64_t unanswered_ms;
    uint64_t hello_ms; /* when we last greeted it */
    uint64_t lost_ms;  /* when our connection to it last broke */
    bool link_lost;    /* no packet since lost_ms has shown that the replica lives */
    bool hello_due;
    struct dun_log_throttle warned;

    /* The code in voters/ owns the rest. The fields are here so that they are cleared with the
     * slot. */
    uint64_t missed_ms;  /* since when a majority has been waiting for the replica */
    uint64_t unheard_ms; /* since when no peer has heard it */
    bool forgotten;      /* the operator has told us to give it up */
    /* Until when another peer's order to give the replica up counts here. */
    uint64_t forgotten_until_ms;
};

struct peers {
    struct local *local;
    struct effects *effects;
    struct groups *groups;
    struct vsr_shared *shared;
    const struct role_state *role;

    struct swim *swim;
    struct contact contacts[REPLICA_SLOTS];
    /* A majority has echoed our packets within CONTACT_LOST_MS of real time. Clients depend on this.
     * The groups use shared->contact, which allows for slow links. */
    bool hears_majority;
    uint64_t wanted_ms;        /* when a replica last said that we are, or are to be, a voter */
    uint64_t claimed_ms;       /* when a peer unknown to the gossip last said that we are a voter */
    uint64_t superseding_boot; /* others know this newer boot of our name; 0 if they know none */
    uint64_t sent_max;         /* the most bytes sent over any link that has since been reset */
    uint64_t packet_order;     /* the number of our last replication packet */
    uint64_t slots_ms;         /* when unused slots are next freed */

    /* The survey summarises the gossip. members_tick() repeats it when anyone has set survey_due. */
    bool survey_due;
    bool sees_history;     /* a live peer has the state of some group */
    bool history_unlinked; /* a peer with a history has found no free slot */
    bool sees_edges;       /* a live peer is an edge, or may soon become one */
    bool outnumbered;      /* at least half of the live peers list other voters */
    /* The name of a peer whose cluster is not upgraded and keeps us out; or empty. */
    char unupgraded[DUN_NAME_MAX + 1];
};

/* ---- gossip.c: questions about one member ---- */

/* Reads the metadata of @m. Returns false unless @m is alive or suspect, and in a known format. */
bool gossip_read_live(const struct swim_member *m, struct meta *meta);
/* As gossip_read_live(), for the member called @name. */
bool gossip_find_live(const struct peers *peers, const char *name, struct meta *meta);
/* Returns true if @name is live, and reads our packets. */
bool gossip_can_vote(const struct peers *peers, const char *name);
bool gossip_holds_history(const struct peers *peers, const char *name);
/* The release that @name runs, if it is known and safe to log; otherwise "unknown". */
struct dun_slice gossip_version_of(const struct peers *peers, const char *name);

/* ---- contact.c: boots, round trips, and which replicas can be counted on ---- */

/* Notes that the peer in @slot, which may be ours, has had @boot. An older boot is ignored. */
void contact_set_boot(struct peers *peers, uint32_t slot, uint64_t boot);
/* Forgets the boot, the id and the link of the peer in @slot. */
void contact_clear(struct peers *peers, uint32_t slot);
/* Returns false for a packet from the peer's previous id. @order is the packet's number. */
bool contact_set_id(struct peers *peers, uint32_t slot, struct dun_id id, uint64_t order);
void contact_set_unupgraded(struct peers *peers, uint32_t slot, bool unupgraded);
void contact_note_header(struct peers *peers, uint32_t from, const struct wire_header *h);
/* Logs that the peer's packets have another format. */
void contact_note_other_version(struct peers *peers, const char *name);
void contact_link_lost(struct peers *peers, const char *addr);
/* Other peers know @boot of our name, which is newer than ours. */
void contact_note_superseded(struct peers *peers, uint64_t boot);
void contact_take_new_boot(struct peers *peers); /* takes a boot id above superseding_boot */
/* Rejoins the gossip under a boot above @known_boot. Packets that have not left yet are dropped. */
void contact_restart_gossip(struct peers *peers, uint64_t known_boot);
void contact_redial(struct peers *peers);
void contact_refresh(struct peers *peers); /* recomputes who is fresh, usable and in contact */
/* True if each side hears the other, as in (3), and for our own slot. */
bool contact_is_mutual(const struct peers *peers, uint32_t slot);
/* True if we hear the peer, or hear a peer that does. */
bool contact_is_heard(const struct peers *peers, uint32_t slot);
/* Returns true if we exchange no replication packets with @slot; see unupgraded.c. */
bool contact_is_shunned(const struct peers *peers, uint32_t slot);
void contact_check(const struct peers *peers);

/* ---- packets.c: labels and headers ---- */

struct label packets_label(const struct peers *peers); /* what our packets say about our cluster */
/* Sends @head and @body as one packet, behind our label if the cluster has an id. */
void packets_send(struct peers *peers, enum node_plane plane, const char *addr, const char *to_name,
                  struct dun_slice head, struct dun_slice body);
void packets_flush_full(struct peers *peers); /* sends the frames that fill a packet */
void packets_flush_all(struct peers *peers);
/* Returns true if a replication packet says that its recipient is, or is to be, a voter. */
bool packets_want_us(struct dun_slice packet);
/* Reads the header at @r, and notes what it says about the sender. The frames count only if
 * h->to_boot is our boot. Errors: those of NODE_EV_PACKET. */
dun_err packets_read_header(struct peers *peers, uint32_t from, uint64_t from_boot,
                            struct mp_reader *r, struct wire_header *h) DUN_MUST_USE;

/* ---- unupgraded.c ---- */

bool unupgraded_by_meta(const struct meta *meta);
bool unupgraded_by_frame(const struct wire_frame *f);
/* Sets peers->unupgraded; call it after sees_history is set. */
void unupgraded_survey(struct peers *peers);
/* Returns true if @name is a live peer of the cluster that we may not join. */
bool unupgraded_keeps_us_out(const struct peers *peers, const char *name);
void unupgraded_reason(const struct peers *peers, char *why, size_t size);

/* ---- members.c: drives SWIM, and gives slots to replicas ---- */

/* The pointers of @peers must be set. Errors: those of swim_create(). */
dun_err members_start(struct peers *peers) DUN_MUST_USE;
/* Sends the packets and handles the events that a call into SWIM has returned. */
void members_apply(struct peers *peers, const struct swim_out *so);
void members_announce(struct peers *peers); /* gossips our addresses and local->state */
void members_tick(struct peers *peers);
/* The slot of a peer that has sent a packet; a new one if need be. REPLICA_NONE if it gets none. */
uint32_t members_slot(struct peers *peers, const char *name);
/* Joins the gossip as a newcomer, after our cluster id has changed. */
void members_rejoin(struct peers *peers);
void members_drop_slots(struct peers *peers); /* frees all slots but our own */

#endif
