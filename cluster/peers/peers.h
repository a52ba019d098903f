/* cluster/peers/peers.h: what this peer ("we") knows about the others, from the gossip and from the
 * headers of their packets.
 * A replica is a voter or learner, and its slot is its index in our tables. A boot is one run of a
 * peer; later runs have higher boot ids. A peer has a history if it holds the state of at least one
 * group.
 * (1) A frame reaches a group only if it comes from the newest known boot of its sender, and was
 *     sent to our present boot.
 * (2) When another peer has a newer boot or a new id, every group discards that peer's earlier
 *     votes and acknowledgements.
 * (3) Each packet echoes the newest timestamp that its sender has received from the recipient. A
 *     replica is in contact if it has echoed a recent timestamp of ours. So a one-way link does not
 *     count, nor do packets that were delayed while one side was suspended.
 * (4) Before we treat a replica as lost, we wait for a few of its worst round trips, counting only
 *     the time in which our process ran. Otherwise, peers that are all slow would keep replacing
 *     their primaries. */
#ifndef DUN_CLUSTER_PEERS_PEERS_H
#define DUN_CLUSTER_PEERS_PEERS_H

#include "cluster/effects.h"
#include "cluster/peers/meta.h"
#include "cluster/role.h"

/* These timeouts grow with the measured round trips; see vsr_patience_ms(). */
enum {
    CONTACT_FRESH_MS = 1000,  /* we do not rely on a replica that is silent for so long */
    CONTACT_SUSPECT_MS = 400, /* the shorter limit for a replica that SWIM suspects */
    CONTACT_LOST_MS = 1200,   /* without an echo from a majority for so long, we are cut off */
};

enum {
    /* How long a replica may be without a recent echo before we reconnect. */
    CONTACT_REDIAL_MS = 1500,
    CONTACT_HELLO_MS = 300, /* the interval between HELLO frames to a silent replica */
    CONTACT_WARN_MS = 5000, /* the least time between two logged errors about one replica */
};

/* Whether we can work with another peer's release; releases.c has the cases. */
enum release_fit { RELEASE_FITS, RELEASE_TOO_OLD, RELEASE_TOO_NEW, RELEASE_OLD_CLUSTER };

struct kept_out {
    enum release_fit why; /* RELEASE_FITS: we are not kept out */
    char by[DUN_NAME_MAX + 1];
};

/* Our contact with the replica in one slot. A timestamp is 0 if its event has never happened. A
 * "since when" timestamp is 0 while its condition does not hold. */
struct contact {
    /* members.c copies these from the gossip. */
    char addr[DUN_ADDR_MAX + 1]; /* the replication address; empty if not known */
    uint64_t cluster_hash;       /* a hash of the voters in the replica's configuration file */
    bool ready, has_history, suspect;
    enum storage_mode storage;
    uint64_t memory_kib;
    /* Set if the replica is live, holds or wants the groups, and either it or we have a history.
     * We do not free the slot of a linked replica. */
    bool linked;
    bool shunned;        /* we cannot work with its release; see releases.c */
    const char *absence; /* the cause to report if it is out of contact; NULL means "not_found" */

    /* These come from the replica's packets. */
    uint64_t heard_ms;   /* when the replica's last packet for our present boot arrived */
    uint64_t greeted_ms; /* when its last packet arrived, even if we dropped that packet */
    uint64_t gossip_ms;  /* when its last gossip packet arrived */
    uint64_t sent_ms;    /* when it sent its newest packet, by its own clock */
    uint64_t echo_ms;    /* when we sent the newest packet that it has echoed */
    uint64_t order;      /* the number of its newest packet */
    uint64_t disk_ms;    /* its groups_disk_wait_ms() */
    bool slow_disk;      /* it says that it should lead no group */
    bool hung_disk;      /* it says that its disk hangs */
    bool wants_together; /* as in node_config */
    /* Sets of slots. The replica receives packets from the peers in `hears`. It considers those in
     * `reaches` usable, which means connected well enough to be a primary. */
    uint64_t hears, reaches;
    /* The worst round trip since trips_since_ms, and the worst in the period before. */
    uint64_t trip_ms, trip_past_ms, trips_since_ms;
    uint64_t trip_early_ms; /* the latest round trip, if it began soon after back_ms */
    /* The replica's wall clock minus ours. Network delay lowers each sample, so we keep the largest
     * sample since skew_since_ms, and the largest in the period before. */
    int64_t skew_ms, skew_past_ms;
    uint64_t skew_since_ms;

    uint64_t back_ms; /* when the replica's packets last resumed after an outage */
    /* Since when the replica has echoed no recent packet of ours. */
    uint64_t unanswered_ms;
    uint64_t hello_ms; /* when we last sent the replica a HELLO frame */
    uint64_t lost_ms;  /* when our connection to it last broke */
    bool link_lost;    /* no packet since lost_ms has shown that the replica lives */
    bool hello_due;
    struct dun_log_throttle warned;

    /* The code in voters/ owns the remaining fields. They are here so that they are cleared with
     * the slot. */
    uint64_t missed_ms;  /* since when the replica's silence has counted towards loss_timeout */
    uint64_t unheard_ms; /* since when no peer has received a packet from the replica */
    bool forgotten;      /* the operator or loss_timeout has declared the replica's state lost */
    /* Until this time, we accept another peer's declaration that the replica's state is lost. */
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
    /* We serve clients only while a majority has echoed our packets within CONTACT_LOST_MS. This
     * timeout is fixed. The groups use shared->contact, whose timeout grows on slow links. */
    bool hears_majority;
    uint64_t mutual;           /* the slots in contact when hears_majority was last computed */
    bool hears_all;            /* of the voters; it counts only with hears_majority */
    uint64_t first_contact_ms; /* when we were first in contact with a majority */
    uint64_t wanted_ms;        /* when a replica last said that we are, or are to be, a voter */
    uint64_t claimed_ms;       /* when a peer unknown to the gossip last said that we are a voter */
    /* A boot id that other peers have recorded for us, if it is higher than ours; otherwise 0. */
    uint64_t superseding_boot;
    uint64_t sent_max;     /* the highest count of sent bytes that any link had when reset */
    uint64_t packet_order; /* the number of our last replication packet */
    /* An edge has no slots. It keeps the last peer whose packets it could not read, and when. */
    char unreadable[DUN_NAME_MAX + 1];
    uint64_t unreadable_ms;
    struct dun_log_throttle unreadable_warned;
    struct dun_log_throttle slow_disk_log;
    uint64_t slots_ms; /* when unused slots are next freed */

    /* The fields below summarise the gossip, and are called the survey. members_tick() recomputes
     * them when survey_due is set. */
    bool survey_due;
    bool sees_history;      /* another live peer has a history */
    bool history_unlinked;  /* we had no free slot for a peer that has a history */
    bool namespaces_differ; /* a live peer has others than we */
    bool sees_edges;        /* a live peer is an edge, or may soon become one */
    /* Set if live peers with a different voter list equal or outnumber those with our list. */
    bool outnumbered;
    struct kept_out kept_out;
};

/* ---- gossip.c: questions about one member ---- */

static inline bool gossip_is_live(const struct swim_member *m)
{
    return m->state == SWIM_ALIVE || m->state == SWIM_SUSPECT;
}

/* Both return false unless the member is live and its metadata has a known format. */
bool gossip_read_live(const struct swim_member *m, struct meta *meta);
bool gossip_find_live(const struct peers *peers, const char *name, struct meta *meta);
/* Returns true if the peer @name is alive or suspect, and we can work with its release. */
bool gossip_can_vote(const struct peers *peers, const char *name);
bool gossip_holds_history(const struct peers *peers, const char *name);
/* The cause of struct node_missing for the voter @name, as far as the gossip shows one, or NULL. */
const char *gossip_absence(const struct peers *peers, const char *name);
/* The release that @name runs, if it is known and safe to log; otherwise "unknown". */
struct dun_slice gossip_version_of(const struct peers *peers, const char *name);

/* ---- contact.c: boots, round trips, and which replicas can be counted on ---- */

/* Records @boot as the boot id of @slot, unless we know a higher one. If @slot is our own and @boot
 * is higher than our boot id, calls contact_note_superseded() instead. */
void contact_set_boot(struct peers *peers, uint32_t slot, uint64_t boot);
/* Forgets the id and the link of the peer in @slot, and sets its boot id to @boot (0: unknown). */
void contact_reset(struct peers *peers, uint32_t slot, uint64_t boot);
/* Records @id as the id of @slot. @order is the number of the packet that carried @id. Returns
 * false, and keeps the known id, if that packet arrived late and carries an outdated id. */
bool contact_set_id(struct peers *peers, uint32_t slot, struct dun_id id, uint64_t order);
void contact_note_header(struct peers *peers, uint32_t from, const struct wire_header *h);
/* Records and logs that the peer @name sends packets in a format that we cannot read. */
void contact_note_other_version(struct peers *peers, const char *name);
void contact_link_lost(struct peers *peers, const char *addr);
/* Notes that other peers have recorded @boot as our boot id, although ours is lower. */
void contact_note_superseded(struct peers *peers, uint64_t boot);
void contact_take_new_boot(struct peers *peers); /* takes a boot id above superseding_boot */
/* Rejoins the gossip with a boot id above @known_boot. Drops our packets that are not sent yet. */
void contact_restart_gossip(struct peers *peers, uint64_t known_boot);
void contact_redial(struct peers *peers);
/* Recomputes which replicas are fresh (heard lately), in contact, and usable as a primary. */
void contact_refresh(struct peers *peers);
/* True if @slot is our own, or has echoed a packet of ours that is under CONTACT_LOST_MS old. */
bool contact_is_mutual(const struct peers *peers, uint32_t slot);
/* True if @slot has recently sent packets to us, or to a replica whose packets reach us. */
bool contact_is_heard(const struct peers *peers, uint32_t slot);
void contact_check(const struct peers *peers);

/* ---- disks.c: which replicas have a slow or hung disk ---- */

uint64_t disks_flags(const struct peers *peers); /* what our headers say about our disk */
void disks_note_header(struct contact *p, const struct wire_header *h);
void disks_compare(struct peers *peers); /* sets shared->slow_disks, hung_disks, quorum_disk_ms */
/* Our disk lags, and those of a majority are quick. A slow one may have just begun to hang too. */
bool disks_work_without_ours(const struct peers *peers);
bool disks_hang_at(const struct peers *peers, const char *name);
/* Returns true if a majority of the voters is in contact, but too many of their disks hang. */
bool disks_cost_majority(const struct peers *peers);

/* ---- packets.c: labels and headers ---- */

struct label packets_label(const struct peers *peers); /* what our packets say about our cluster */
/* Sends @head and @body as one packet. If the cluster has an id, our label comes first. */
void packets_send(struct peers *peers, enum node_plane plane, const char *addr, const char *to_name,
                  struct dun_slice head, struct dun_slice body);
void packets_flush_full(struct peers *peers); /* sends only the packets that are full */
void packets_flush_all(struct peers *peers);
/* Returns true if a replication packet says that its recipient is, or is to be, a voter. */
bool packets_want_us(struct dun_slice packet);
/* Reads a header from @r into @h, and records what it says about the sender. The caller must ignore
 * the packet's frames unless h->to_boot is our boot id. Errors: those of NODE_EV_PACKET. */
dun_err packets_read_header(struct peers *peers, uint32_t from, uint64_t from_boot,
                            struct mp_reader *r, struct wire_header *h) DUN_MUST_USE;

/* ---- releases.c: which releases we can work with ---- */

enum release_fit releases_fit(const struct peers *peers, const struct peer_state *s);
void releases_warn_if_too_old(struct peers *peers, const char *name, const struct meta *meta);

/* Zero it, note each other live peer, and conclude. */
struct release_survey {
    uint32_t level; /* the highest that a peer announces, and that we know */
    bool has_older; /* a peer has an older release, so its fit depends on the level */
    struct kept_out kept_out;
};

void releases_note(struct peers *peers, struct release_survey *survey, const char *name,
                   const struct meta *meta);
/* Sets groups->gossiped_level, peers->kept_out and local->kept_out. */
void releases_conclude(struct peers *peers, const struct release_survey *survey);
void releases_explain(const struct peers *peers, char *why, size_t size); /* if we are kept out */
/* Returns true, and writes its @name, if a live peer does not know the format level @level. */
bool releases_find_older(const struct peers *peers, uint32_t level, char name[DUN_NAME_MAX + 1]);

/* ---- members.c: drives SWIM, and gives slots to replicas ---- */

/* The pointers of @peers must be set. Errors: those of swim_create(). */
dun_err members_start(struct peers *peers) DUN_MUST_USE;
/* Sends the packets and handles the events that a call into SWIM has returned. */
void members_apply(struct peers *peers, const struct swim_out *so);
void members_announce(struct peers *peers); /* gossips our addresses and local->state */
void members_tick(struct peers *peers);
/* Returns the slot of @name, the sender of a packet, and assigns one if need be. Returns
 * REPLICA_NONE if the peer cannot get one. */
uint32_t members_slot(struct peers *peers, const char *name);
/* Joins the gossip as a newcomer, after our cluster id has changed. */
void members_rejoin(struct peers *peers);
void members_drop_slots(struct peers *peers); /* frees all slots but our own */

#endif
