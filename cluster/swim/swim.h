/* cluster/swim/swim.h: the members of the cluster, and which of them are alive.
 * Why: peers find each other from a few seed addresses, and a dead one is suspected by all within a
 * bounded time, without a coordinator. SWIM only decides when to suspect a peer. What is safe to do
 * then is decided by VR.
 * Sources: Das, Gupta, Motivala, SWIM (DSN 2002), sections 3 and 4;
 * Dadgar, Phillips, Currey, Lifeguard (2018), section IV.
 *
 * Sans-I/O: time and packets come in, packets and events go out.
 * (1) A member is identified by its name. (boot, incarnation) orders the claims about it: a newer
 *     boot always wins, then a higher incarnation, then dead > suspect > alive (left counts as
 *     dead).
 * (2) Only a member itself raises its incarnation.
 * (3) Every change of state is disseminated at most retransmit_mult * ceil(log2(n + 1)) times by
 *     piggyback.
 * (4) The table holds at most DUN_PEERS_MAX members; a further one is refused and logged.
 * swim_check() asserts them. */
#ifndef DUN_CLUSTER_SWIM_SWIM_H
#define DUN_CLUSTER_SWIM_SWIM_H

#include "base/err.h"
#include "base/limits.h"
#include "base/log.h"
#include "base/slice.h"

/* An address to join by. */
struct swim_seed_addr {
    const char *addr; /* "host:port" */
    const char *join; /* what was configured and led to it, for logs; <= DUN_ADDR_MAX bytes */
};

enum swim_state { SWIM_ALIVE, SWIM_SUSPECT, SWIM_DEAD, SWIM_LEFT };

struct swim_config {
    const char *name;                 /* ours, 1..DUN_NAME_MAX bytes */
    const char *addr;                 /* our advertised gossip address, "host:port" */
    const char *seeds[DUN_SEEDS_MAX]; /* gossip addresses to join by; may include our own */
    uint32_t seed_count;
    bool
        seeds_later; /* swim_set_seeds() will bring them; until then do not start a cluster alone */
    /* We ask the seeds as long as one of these members is missing; if none is given, always. */
    const char *needed[DUN_VOTERS_MAX];
    uint32_t needed_count;
    struct dun_slice meta; /* opaque to SWIM, <= DUN_META_MAX; copied */
    /* NULL, or says whether a peer with this metadata may become a member. */
    bool (*admits)(void *ctx, struct dun_slice meta);
    /* NULL, or says whether the caller has proof that this member lives. Another member's
     * accusation is then only passed on to the accused. */
    bool (*vouches)(void *ctx, const char *name);
    void *ctx;     /* for both */
    uint64_t boot; /* this life's boot id */
    uint64_t prng_seed;
    uint32_t probe_interval_ms;    /* 0 = default 300 */
    uint32_t probe_timeout_ms;     /* 0 = default 100 */
    uint32_t indirect_count;       /* k; 0 = default 3 */
    uint32_t suspicion_mult;       /* 0 = default 4: min = mult * max(1,log10(n)) * interval */
    uint32_t suspicion_max_mult;   /* 0 = default 2: max = this * min (Lifeguard IV-B) */
    uint32_t retransmit_mult;      /* 0 = default 4 */
    uint32_t pushpull_interval_ms; /* 0 = default 10000 */
    uint32_t dead_reclaim_ms;      /* 0 = default 60000: a dead peer is forgotten after */
    const struct dun_log *log;     /* may be NULL */
};

/* One member as others may see it. Pointers live until the next swim call. */
struct swim_member {
    const char *name;
    const char *addr;
    struct dun_slice meta;
    uint64_t boot;
    uint32_t incarnation;
    enum swim_state state;
    /* The least of our last round trips to it; 0: unknown. Just after we have joined, it may be an
     * estimate from the time that the join took. swim_changes() does not count it. */
    uint32_t trip_ms;
};

enum swim_event_type {
    SWIM_EV_JOINED,  /* first heard of, or back from dead/left, or a new boot of a known name */
    SWIM_EV_UPDATED, /* metadata or address changed */
    SWIM_EV_SUSPECT,
    SWIM_EV_ALIVE, /* a suspicion was refuted */
    SWIM_EV_DEAD,
    SWIM_EV_LEFT,
    SWIM_EV_UNANSWERED, /* it has long answered none of our own pings: dial it again */
    SWIM_EV_CONFLICT,   /* a live peer at another address answers to OUR name: member = that one */
    SWIM_EV_OUTLIVED    /* others know a newer boot of our name: member.boot = that boot */
};

/* With more live members than these, we probe and gossip with some of them only (swim_rings.c). */
enum { SWIM_NEIGHBOURS_MAX = 24 };

enum { SWIM_OUT_PACKETS_MAX = 64, SWIM_OUT_EVENTS_MAX = 64, SWIM_PACKET_MAX = 1400 };

/* What a step asks for. Owned by the struct swim, valid until its next call.
 * Packets are plain SWIM payloads (msgpack); the caller seals and sends them to
 * @addr over the gossip plane. A push/pull packet may be larger than
 * SWIM_PACKET_MAX (up to DUN_PACKET_MAX). */
struct swim_out {
    uint32_t packet_count;
    struct {
        const char *addr;
        const char *to_name; /* "" when not yet known (a seed) */
        struct dun_slice bytes;
    } packets[SWIM_OUT_PACKETS_MAX];
    uint32_t event_count;
    struct {
        enum swim_event_type type;
        struct swim_member member;
    } events[SWIM_OUT_EVENTS_MAX];
};

struct swim;

dun_err swim_create(struct swim **out, const struct swim_config *c) DUN_MUST_USE;
void swim_destroy(struct swim *s);

/* Time passes: probes, timeouts, suspicion, push/pull, join retries.
 * @now_ms monotonic, never goes back. */
void swim_tick(struct swim *s, uint64_t now_ms, const struct swim_out **out);
/* When swim_tick wants to be called next. */
uint64_t swim_deadline_ms(const struct swim *s);

/* A packet arrived on the gossip plane from the peer that calls itself
 * @from_name at boot @from_boot (authenticated by the caller).
 * Errors: DUN_E_MALFORMED, DUN_E_STALE (older boot), DUN_E_FULL (events wait to be
 * taken by swim_tick; the packet counts as lost); nothing changed, *out is empty
 * or a backlog. An older boot that asks for the table is not believed but
 * answered, so that it learns it is outlived: DUN_OK. */
dun_err swim_recv(struct swim *s, uint64_t now_ms, const char *from_name, uint64_t from_boot,
                  struct dun_slice packet, const struct swim_out **out) DUN_MUST_USE;

/* Release 0.5.0 takes a question with a lower token for that of an incompatible release. */
enum { SWIM_TOKEN_FIRST = 1 << 30 };

/* What a packet says of itself, for a caller that does not pass it on. */
struct swim_peek {
    char addr[DUN_ADDR_MAX + 1]; /* of its sender */
    bool asks;                   /* it expects an answer */
    uint32_t question, answer;   /* the token of the seed that it is for, or from; 0: none */
    struct dun_slice meta;       /* of its sender; empty if it has no such entry. Borrowed */
};
dun_err swim_peek(struct dun_slice packet, const char *from_name,
                  struct swim_peek *out) DUN_MUST_USE; /* Errors: DUN_E_MALFORMED. */

/* This process has hardly had a processor, so it probes less often and waits longer for replies. */
void swim_note_starved(struct swim *s);

/* The connection to @addr broke: probe that member at once, and with a short
 * timeout. Unknown addresses are ignored. */
void swim_link_lost(struct swim *s, uint64_t now_ms, const char *addr, const struct swim_out **out);

/* Another boot than the member's has answered at @addr, so the member there has ended. */
void swim_address_taken(struct swim *s, uint64_t now_ms, const char *addr, uint64_t boot,
                        const struct swim_out **out);

/* Replaces our address and metadata and disseminates them (raises our incarnation). */
void swim_set_self(struct swim *s, uint64_t now_ms, const char *addr, struct dun_slice meta,
                   const struct swim_out **out);

/* Replaces the addresses to join by, and asks the new ones at once; what is known of those that
 * stay is kept. @count <= DUN_SEEDS_MAX; copied.
 * Errors: DUN_E_CONFIG for what is no address; nothing changed. */
dun_err swim_set_seeds(struct swim *s, uint64_t now_ms, const struct swim_seed_addr *seeds,
                       uint32_t count, const struct swim_out **out) DUN_MUST_USE;

/* Asks the seeds at which no live member is known. */
void swim_ask_seeds(struct swim *s, uint64_t now_ms, const struct swim_out **out);

struct swim_seed_ref {
    uint32_t token;   /* stands for this seed only, and is not 0 */
    const char *addr; /* valid until the seeds are replaced */
};
/* The seed with @token, or else with @addr. false: there is none, or it is ourselves. */
bool swim_seed_find(const struct swim *s, uint32_t token, const char *addr,
                    struct swim_seed_ref *out);

/* A peer of another cluster answers at the seed with @token, so the log does not call it silent. */
void swim_seed_refuses(struct swim *s, uint32_t token);

struct swim_seed_count {
    uint32_t all; /* without ourselves; at least 1 while they are being looked up */
    uint32_t answered;
    uint32_t hanging_up; /* they accept our connections, and keep closing them without an answer */
};
struct swim_seed_count swim_seed_count(const struct swim *s);

/* A name often has two addresses for each host, so this counts only the seeds of our own IP
 * family. */
struct swim_seed_reach {
    uint32_t all;      /* with ourselves */
    uint32_t silent;   /* the peer there is not known to be alive */
    const char *first; /* the live peer at the lowest address, or ""; valid until the next step */
};
struct swim_seed_reach swim_seed_reach(const struct swim *s);
/* Is the seed at which @name last answered among those that are hanging up? */
bool swim_seed_hangs_up(const struct swim *s, const char *name);

void swim_set_needed(struct swim *s, const char *const *names,
                     uint32_t count); /* as in the config */

/* Replaces *@s by a newcomer with the same name, metadata and seeds, under @boot. */
void swim_start_again(struct swim **s, uint64_t boot);

/* Graceful leave: informs all known live peers. Afterwards the peer only answers. */
void swim_leave(struct swim *s, uint64_t now_ms, const struct swim_out **out);

/* Members, ourselves included; i in [0, swim_count). Order is stable between changes. */
uint32_t swim_count(const struct swim *s);
struct swim_member swim_member_at(const struct swim *s, uint32_t i);
/* Rises whenever anything changes that swim_member_at() shows. */
uint64_t swim_changes(const struct swim *s);
/* false: not known; *out untouched. */
bool swim_find(const struct swim *s, const char *name, struct swim_member *out);
/* Any packet is a sign of life, also one of another protocol. This changes no member's state. */
void swim_note_packet(struct swim *s, uint64_t now_ms, const char *from, uint64_t from_boot);
/* Returns how long ago that boot last showed a sign of life, or a generous guess if it never has. */
uint64_t swim_silence_ms(const struct swim *s, uint64_t now_ms, const char *name, uint64_t boot);

/* Our name is settled: we are a member, or alone by configuration. Before that nothing but SWIM's
 * own packets may be sent, since a living peer may have the name. */
bool swim_joined(const struct swim *s);

/* Do we look for more members? Yes, while our name is not settled or a needed one is missing. */
bool swim_seeds_wanted(const struct swim *s);

/* Lifeguard's local health multiplier, 0 (healthy) .. 8. */
uint32_t swim_health(const struct swim *s);
void swim_check(const struct swim *s);

#endif
