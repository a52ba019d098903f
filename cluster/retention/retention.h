/* cluster/retention/retention.h: what one peer forgets, only that peer loses.
 * Why: memory and retention are each peer's own settings, but operations act on all peers. So once a
 * second each voter tells the other replicas its settings, and what it holds of each group.
 * (1) A primary drops a channel or a key only if a majority of the members can spare it (reports.c).
 * (2) A last value lasts as long as most voters want, whichever peer took the publish (settings.c).
 * (3) A voter that keeps less than most others gossips that. It then leads no group, and is the last
 *     choice for a copy and for an edge.
 * (4) A replica that has less than its settings keep fetches the rest (refill.c). */
#ifndef DUN_CLUSTER_RETENTION_RETENTION_H
#define DUN_CLUSTER_RETENTION_RETENTION_H

#include "cluster/peers/peers.h"
#include "store/retention/idle.h"
#include "store/retention/refill.h"

/* The bytes of a WIRE_RETENTION frame are one of these numbers, and then msgpack:
 *   SETTINGS  [namespace, each retention_option, ...]
 *   REPORT    era, operation, clock, key window, sum of the namespaces; to the end: namespace, horizon,
 *             messages, bytes
 *   ASK       refill, page; for page 0 also era, operation, and to the end: namespace
 *   PAGE      refill, page, a page of store/retention/refill.h; as the last byte, whether more follow
 * A namespace is a hash of its name, or 0 for all that the sender does not know. */
enum retention_frame { RETENTION_SETTINGS = 1, RETENTION_REPORT, RETENTION_ASK, RETENTION_PAGE };

/* A namespace's options as numbers, of which a higher one keeps more. */
enum retention_option {
    RETENTION_KNOWN, /* it keeps something of the application */
    RETENTION_SIZE,
    RETENTION_TTL,
    RETENTION_META_TTL,
    RETENTION_MEMORY,
    RETENTION_VALUES,
    RETENTION_VALUE_TTL,
    RETENTION_OPTIONS
};

struct retention_settings {
    uint32_t count; /* 0: they are not known */
    uint64_t names[STORE_NAMESPACES_MAX];
    uint64_t options[STORE_NAMESPACES_MAX][RETENTION_OPTIONS];
};

/* A voter's last report about a group. */
struct retention_report {
    struct dun_blob *bytes;
    uint64_t at_ms, boot;
    uint8_t
        lacks[STORE_NAMESPACES_MAX]; /* by our namespace: reports in a row that had more than we */
    bool refill_due;
    uint64_t rest_ms, rest_until_ms; /* between refills, in case they do not help */
};

/* Either end of a refill. */
struct retention_refill {
    struct store_refill *store; /* NULL: there is none */
    uint32_t slot, group;
    uint64_t id, page;   /* the page that comes next */
    struct dun_buf sent; /* the last frame, which is repeated if it was lost */
    uint64_t sent_ms, written, heard_ms;
};

struct retention_peer {
    uint32_t tag; /* of the name that has the slot */
    struct retention_settings settings;
    struct retention_refill giving;
    struct retention_report reports[]; /* by group */
};

struct retention {
    struct local *local;
    struct groups *groups;
    struct vsr_shared *shared;
    struct peers *peers;

    struct retention_peer *others[REPLICA_SLOTS]; /* NULL: it has sent nothing */
    struct retention_settings own;                /* by the store's indexes */
    uint64_t usual[STORE_NAMESPACES_MAX]
                  [RETENTION_OPTIONS]; /* likewise, as most voters have them */
    bool differ;                       /* a voter has other settings than we */
    struct retention_status status;
    uint64_t less_ms; /* when this peer started, or last held less than the others */
    struct retention_refill taking;
    uint64_t taken; /* messages, since no refill was due */
};

/* ---- frames.c ---- */

/* What @slot has told us; NULL: nothing. */
struct retention_peer *retention_peer(const struct retention *r, uint32_t slot);
/* Its last report about @group; NULL: none counts. */
struct retention_report *retention_report(const struct retention *r, uint32_t slot, uint32_t group);
uint32_t retention_find(const struct retention_settings *s, uint64_t name); /* or STORE_NS_NONE */
/* The highest value that @needed of the @count values reach, or 0 if there are too few. */
uint64_t retention_reached_by(const uint64_t *values, uint32_t count, uint32_t needed);
void retention_send(struct retention *r, uint32_t slot, uint32_t group, struct dun_slice bytes);
void retention_send_to_all(struct retention *r, uint32_t group, struct dun_slice bytes);

/* ---- settings.c ---- */

void retention_settings_announce(
    struct retention *r); /* reads ours from the store, and sends them */
dun_err retention_settings_receive(struct retention_peer *p, struct mp_reader *in) DUN_MUST_USE;
void retention_settings_compare(
    struct retention *r); /* sets `usual`, `differ`, and the setting in `status` */
/* Returns the publish in @bytes with the usual lifetime of a last value, or NULL if it has no shorter one. */
struct dun_blob *retention_correct_publish(struct retention *r, struct dun_slice bytes);

/* ---- reports.c ---- */

void retention_report_send(struct retention *r, uint32_t group);
dun_err retention_report_receive(struct retention *r, uint32_t from, uint32_t group,
                                 struct dun_slice bytes) DUN_MUST_USE;
/* Begins a pass that names what a majority can spare. This peer leads @group. */
void retention_begin_pass(const struct retention *r, uint32_t group, struct store_idle *pass);

/* ---- refill.c ---- */

uint32_t retention_refill_donor(const struct retention *r,
                                uint32_t group); /* REPLICA_NONE: none is due */
void retention_refill_tick(struct retention *r); /* with each heartbeat */
dun_err retention_refill_asked(struct retention *r, uint32_t from, uint32_t group,
                               struct mp_reader *in) DUN_MUST_USE;
dun_err retention_refill_paged(struct retention *r, uint32_t from,
                               struct mp_reader *in) DUN_MUST_USE;
void retention_refill_end(struct retention_refill *f);

/* ---- retention.c ---- */

void retention_clear(struct retention *r); /* forgets the other peers, and frees all */
void retention_tick(struct retention *r);  /* once a second, and after a reload */
/* Errors: DUN_E_MALFORMED. */
dun_err retention_receive(struct retention *r, uint32_t from,
                          const struct wire_frame *f) DUN_MUST_USE;

#endif
