/* cluster/vsr/vsr_internal.h: the state of one group, shared by cluster/vsr/ only.
 *
 * Invariants (vsr_check; the simulator compares each step with the last one):
 * (1) commit <= log.head; log.first <= commit + 1.
 * (2) NORMAL: log_view == view. VIEW_CHANGE: log_view < view.
 * (3) RECOVERING: no log, nothing acknowledged. Its view is a promise to enter no lower one. It
 *     is also a vote without memory, which only the peer that proposed this view may count.
 * (4) Under one id the view never goes down, and memory is never given up: commit does not go down
 *     and RECOVERING is never entered again. A peer that has to forget takes a new id. Only a vote
 *     can be void: if another founding has won, or if a SEAL came first (vsr_replaced.c).
 * (5) roster is that of log_view. view has another configuration only as a vote for a new era. */
#ifndef DUN_CLUSTER_VSR_VSR_INTERNAL_H
#define DUN_CLUSTER_VSR_VSR_INTERNAL_H

#include "cluster/rules.h"
#include "cluster/vsr/vsr.h"
#include "cluster/vsr/vsr_log.h"
#include "cluster/vsr/vsr_stream.h"

enum {
    VSR_RESEND_MS = 100,      /* unacknowledged PREPAREs go out again */
    VSR_VIEW_CHANGE_MS = 250, /* for a view to start; the next one gets 1.5 times as long */
    VSR_VIEW_CHANGE_MS_MAX = 2000,
    VSR_FETCH_MS = 300, /* an unanswered fetch request goes out again */
    VSR_FETCH_TRIES_MAX = 4,
    VSR_FORM_SETTLE_MS = 150,    /* all voters must be known for this long before a proposal */
    VSR_FORM_AGAIN_MS = 2000,    /* between two proposals of a new era */
    VSR_LAG_MS_MAX = 1000,       /* clients are not served from a log that lags for longer, */
    VSR_UNHEARD_MS_MAX = 1800,   /* nor if the primary has been silent for so long */
    VSR_HANDOVER_MS = 500,       /* a handover that takes longer is given up */
    VSR_HANDOVER_WAIT_MS = 2000, /* the primary keeps a group for at least this long */
    VSR_HANDOVER_WAIT_MS_MAX = 300000,
    VSR_HANDOVER_FORGET_MS = 60000, /* in a view this old, the wait starts at its minimum again */
    VSR_LOG_KEEP_PART = 64,         /* a log that no voter needs any more keeps 1/64 of its bytes */
    VSR_LOG_KEEP_MS = 30000,        /* a voter that lags for longer gets a snapshot */
    VSR_LOG_KEEP_FILES_MS =
        30 * 60 * 1000,  /* the same with data directories, which outlast a reboot */
    VSR_STEP_OPS = 4096, /* applied in one call; the rest follows in the next ones */
    VSR_UNCOMMITTED_MAX = 4 * DUN_INFLIGHT_MAX, /* a new view may refill the pipeline */
    VSR_RECOVERING_MS = 500, /* no group is handed to a voter that was recovering so lately */
    VSR_FOUNDERS_MS = 1000,  /* the first primaries have so long to learn of the founding */
};

/* What a peer has said of its group's clock; see vsr_clock.c. */
struct vsr_reading {
    uint64_t ms;
    int64_t lag_ms; /* only with `unsure`; may be JOURNAL_LAG_UNKNOWN */
    bool unsure;
};

struct vsr_clock {
    uint64_t ms, at_ms; /* it showed `ms` when the monotonic clock showed `at_ms` */
    int64_t lag_ms;     /* behind the wall clocks, as the files are to have it */
    uint64_t waits_ms;  /* since when a view change waits for more wall clocks; 0: it has not */
    bool unsure;        /* it may lack the time in which all voters were down */
};

/* The last STATE of a replica under its newest boot, and what it acknowledged. */
struct vsr_peer {
    bool valid;
    bool would_vote, works, seed, restored, found_loss; /* as in wire_frame */
    /* See vsr_loss.c. */
    bool differs;  /* its log is no part of ours, so it gets none of ours */
    bool excluded; /* and ours is the one that counts, so it has no vote */
    uint32_t head_mark;
    bool named; /* among the members of its log_view, by its last ROSTER */
    enum vsr_status status;
    uint64_t ack;   /* primary: it acknowledged everything up to here in this view; 0 = nothing */
    uint64_t floor; /* primary: commit when the view started; flow control before the first ack */
    uint64_t sent;  /* primary: we sent it PREPAREs up to here in this view, */
    uint64_t sent_bytes; /* and had written so many bytes to it by then */
    uint64_t commit_sent, synced_sent;
    /* If it is the primary of synced_view, its copy counts up to synced_op. */
    struct vsr_view synced_view;
    uint64_t synced_op;
    uint64_t progress_ms;
    struct vsr_view view, log_view, start_view;
    uint64_t head, commit, start_op;
    struct vsr_reading clock;
    uint64_t early_op; /* of a GET_STATE that came before its first STATE; 0: none */
    struct vsr_view early_view;
    uint64_t epoch_op;           /* primary: the EPOCH that answers its found_loss; 0: none */
    uint64_t state_ms;           /* when that STATE arrived */
    uint64_t echo_ms;            /* it was sent after this time, by our clock */
    uint64_t order;              /* of its packet */
    uint64_t given, given_bytes; /* as sent and sent_bytes, for the log that it fetches */
    uint64_t stream_id;          /* the newest stream that it offered */
};

enum vsr_fetch_kind {
    VSR_FETCH_NONE,
    VSR_FETCH_APPEND, /* a normal backup with a hole */
    VSR_FETCH_JOIN,   /* a backup entering a view */
    VSR_FETCH_START,  /* a primary-elect getting the chosen log */
    VSR_FETCH_COPY,   /* a peer entering another configuration */
};

struct vsr_fetch {
    enum vsr_fetch_kind kind;
    uint32_t peer;
    struct vsr_view view, log_view; /* of @peer; an answer with others ends the fetch */
    uint64_t target;                /* head to reach */
    struct vsr_log stage;           /* what was fetched so far; it follows the part we keep */
    uint64_t source_commit;
    struct vsr_reading source_clock;
    bool snapshot;       /* the group's stream has ended; the stage goes on from snap_op */
    uint64_t asked_head; /* of our log, when we last asked */
    uint64_t snap_op;
    uint64_t sent_ms;
    uint32_t tries;
    uint64_t begun_ms, piece_ms; /* when the fetch began, and when its last piece arrived */
    bool interrupted;            /* a link broke since we asked, so no reply may be coming */
};

/* A configuration that we may copy from any peer that has it. */
struct vsr_offer {
    struct vsr_view view;
    struct wire_choice chosen;
    struct wire_lineage lineage;
    struct roster roster; /* empty: there is none */
    bool works;
    uint64_t since_ms, heard_ms;
};

/* An era that we hear of and may not enter. */
struct vsr_foreign {
    uint64_t since_ms, heard_ms; /* 0: there is none */
    uint32_t peer;
    bool given_up; /* it has gone on from ours, or without our id */
};

enum vsr_loss {
    VSR_LOSS_NONE,
    VSR_LOSS_FOUND, /* the group stands still; see vsr_loss.c */
    VSR_LOSS_TOLD   /* and its epoch has changed since */
};

/* The numbers are on disk. */
enum vsr_restore {
    VSR_RESTORE_NONE,
    VSR_RESTORE_COPY,  /* the operator has accepted the files as an old copy */
    VSR_RESTORE_BACKUP /* the operator has restored a backup */
};

/* The id in each seat of a seed that was restored under new names. None would mean "given up". */
#define VSR_RENAMED_ID ((struct dun_id){1, 1})

/* The state that the journal has. */
struct vsr_noted {
    struct vsr_view view, log_view;
    bool seed, loss, chosen;
    enum vsr_restore restore;
};

/* Each flush visits every group, so the fields that it reads come first, here and in vsr_peer. */
struct vsr {
    struct vsr_shared *shared;
    uint8_t order[DUN_VOTERS_MAX]; /* the slots of the seats, as they take turns to be primary */
    uint8_t slots[DUN_VOTERS_MAX]; /* the same by seat */
    uint64_t seats;                /* the same as a set */
    uint64_t members;              /* those of them whose present id is the one in the seat */
    bool sealing;                  /* primary: the log ends in a SEAL that is not committed */
    bool leaving;                  /* a SEAL has removed us, and our files may not show that yet */
    bool silent;                   /* only for the fault leaver_stops_early */
    struct dun_blob *seal;         /* applied in this call; see vsr_seal_finish() */
    bool fenced;                   /* since it entered its configuration; see vsr_fenced() */
    bool loss_heard;               /* of another peer, likewise; the next era then has an EPOCH */
    bool state_due, ack_due;
    enum vsr_status status;
    enum vsr_loss loss;
    struct vsr_view view;
    struct vsr_log log;
    uint64_t commit;
    uint64_t decided; /* our log is committed up to here, if that is above commit */
    uint32_t group;
    uint32_t handover_to;       /* a slot; REPLICA_NONE: none */
    uint64_t entered_ms;        /* the present status and view */
    struct vsr_view log_view;   /* last view entered; {0,0}: no state */
    struct vsr_view start_view; /* log_view of the log that `view` started from, */
    uint64_t start_op;          /* and its head; 0,0 when not known */
    struct vsr_clock clock;
    struct vsr_fetch fetch;
    struct roster roster;
    struct wire_lineage lineage; /* of log_view.era */
    struct wire_choice chosen;
    bool seed; /* see vsr_seed.c; then the status is VIEW_CHANGE, though log_view may be view */
    uint32_t stranded;    /* the slot of a stranded seed, */
    uint64_t stranded_ms; /* and since when there is one; 0: there is none */
    bool from_seed;       /* the era that we are starting has only the seed in @votes, or ours */
    enum vsr_restore restore; /* only a seed has one; see vsr_restore.c */
    uint64_t restore_era;     /* the first era that the restored seed has voted for; 0: none */
    struct vsr_noted noted;
    struct vsr_offer offer;
    struct vsr_foreign foreign;
    struct vsr_stream_in *stream_in;                   /* NULL: none */
    struct vsr_stream_out *streams_out[REPLICA_SLOTS]; /* by slot; NULL: none */
    uint64_t era_ms;                                   /* since when view.era is what it is */
    uint64_t change_ms;                                /* we wait so long for this view to start */
    uint64_t form_since_ms;   /* too few voters with memory have been heard since; 0 = not */
    uint64_t missing;         /* the slots that are waited for because of that */
    struct vsr_view proposed; /* the last view this life proposed in an era of its own, */
    struct roster proposal;   /* and its members */
    uint64_t votes;           /* the slots whose logs the view that we are starting chooses from */
    /* At current_ms our log held everything that was committed. Once we have committed mark_op, the
     * same is true of mark_ms. */
    uint64_t current_ms, mark_op, mark_ms;
    uint64_t handover_ms, handover_wait_ms;
    uint8_t common_turns[DUN_VOTERS_MAX]; /* see roster_common_turns() */
    /* Few slots are in use, so with these at the end, all that is in use lies close together. */
    struct vsr_peer peers[REPLICA_SLOTS];
};

void vsr_init(struct vsr *v, struct vsr_shared *shared, uint32_t group);
void vsr_deinit(struct vsr *v);

static inline bool vsr_has_memory(const struct vsr *v)
{
    return v->status != VSR_RECOVERING;
}

static inline bool vsr_view_in_range(struct vsr_view view)
{
    return view.era < (uint64_t)1 << 63 && view.num < (uint64_t)1 << 63 &&
           vsr_view_number(view) < 1u << 31 &&
           (view.era != 0 ? vsr_view_config(view) != 0 : view.num == 0);
}

/* Have we voted for an era that we have not entered? */
static inline bool vsr_promised(const struct vsr *v)
{
    return vsr_config_cmp(v->view, v->log_view) != 0;
}

/* Is @view in the configuration that the cluster was founded with? */
static inline bool vsr_is_first_config(const struct vsr_shared *shared, struct vsr_view view)
{
    return view.era == shared->cluster.hi && vsr_view_config(view) == 1;
}

/* Is @view, of a peer without state, a vote for a founding that has lost against our cluster's? That
 * founding needs the vote of ours' founder, who has state and refuses. */
static inline bool vsr_vote_is_void(struct vsr_view view)
{
    return vsr_view_config(view) == 1 && RULE(FOUNDING_VOTE_IS_VOID);
}

/* May the group still enter the first view of its cluster? */
static inline bool vsr_may_begin(const struct vsr *v)
{
    return !vsr_has_memory(v) &&
           (v->view.era <= v->shared->cluster.hi || vsr_vote_is_void(v->view));
}

static inline bool vsr_fenced(const struct vsr *v)
{
    return v->fenced && vsr_is_fenced(v->shared) && !vsr_promised(v);
}

/* Our own configuration is over, so meanwhile our log stands still. */
static inline bool vsr_copying(const struct vsr *v)
{
    return v->fetch.kind == VSR_FETCH_COPY;
}

/* The primary of @view, which is in our configuration; REPLICA_NONE if we do not hear its id. */
static inline uint32_t vsr_primary_of(const struct vsr *v, struct vsr_view view)
{
    if (v->roster.count == 0) return REPLICA_NONE;
    /* Most groups stay in an early view, and division is slow. */
    uint32_t turn = vsr_view_number(view);
    uint32_t slot = v->order[turn < v->roster.count ? turn : turn % v->roster.count];
    return replica_in(v->members, slot) ? slot : REPLICA_NONE;
}

/* Has @slot said that it has no state, or that it has voted for a later era? */
static inline bool vsr_peer_is_out(const struct vsr *v, uint32_t slot)
{
    const struct vsr_peer *p = &v->peers[slot];
    if (p->status == VSR_RECOVERING && vsr_is_first_config(v->shared, v->view) &&
        vsr_waited_ms(v->shared, v->entered_ms) < VSR_FOUNDERS_MS)
        return false;
    return p->valid && (p->status == VSR_RECOVERING || p->view.era > v->view.era);
}

/* Do our frames reach @voter? A link may fail in one direction only. */
static inline bool vsr_hears_us(const struct vsr_shared *shared, uint32_t voter)
{
    return shared->fresh[voter] && (shared->hears[voter] >> shared->replicas.self & 1) != 0;
}

/* Would @slot reply to a request? A peer that was just killed still seems to hear us. */
static inline bool vsr_can_ask(const struct vsr_shared *shared, uint32_t slot)
{
    return vsr_hears_us(shared, slot) && !replica_in(shared->broken, slot);
}

/* The last operation of our log that we know to be committed. */
static inline uint64_t vsr_decided(const struct vsr *v)
{
    return v->decided > v->commit ? v->decided : v->commit;
}

void vsr_enter(struct vsr *v, enum vsr_status to); /* only writer of status */
/* We start to lead. The votes may hold committed operations that we have not applied yet. */
void vsr_view_led(struct vsr *v);
void vsr_view_left(struct vsr *v); /* before a view change: notes how current the log is */
/* A quorum holds all up to @op. Applies VSR_STEP_OPS of them, and later calls apply the rest. */
void vsr_commit_to(struct vsr *v, uint64_t op);
void vsr_commit_alone(struct vsr *v); /* primary: commits the log if we are a quorum by ourselves */
dun_err vsr_append(struct vsr *v, struct dun_blob *op) DUN_MUST_USE; /* the core of vsr_submit() */
void vsr_summary(const struct vsr *v, struct wire_frame *f); /* fills in the fields of a STATE */
void vsr_resync(struct vsr *v); /* tells the node that the group's state was replaced */

/* vsr_disk.c */
bool vsr_disk_settled(const struct vsr *v);
uint64_t vsr_disk_held(const struct vsr *v);
void vsr_disk_replaced(struct vsr *v);
void vsr_disk_check(const struct vsr *v);

/* May the group speak? Not while its view or its vote waits for the disk. */
static inline bool vsr_settled(const struct vsr *v)
{
    return v->shared->journal == NULL || vsr_disk_settled(v);
}

/* The last operation that we may report as ours. With a data directory it must be synced. */
static inline uint64_t vsr_held(const struct vsr *v)
{
    return v->shared->journal == NULL ? v->log.head : vsr_disk_held(v);
}

static inline bool vsr_waits_for_disk(const struct vsr *v)
{
    return v->shared->journal != NULL && journal_binds(v->shared->journal);
}

/* The last operation that we may send. A primary sends an operation while it syncs it. */
static inline uint64_t vsr_sendable(const struct vsr *v)
{
    return vsr_is_primary(v) ? v->log.head : vsr_held(v);
}

/* The head that we report. The backups may have committed more than a primary has synced. */
static inline uint64_t vsr_reported_head(const struct vsr *v)
{
    uint64_t held = vsr_held(v);
    return held < v->commit && vsr_is_primary(v) ? v->commit : held;
}

/* vsr_seed.c */
void vsr_seed_heard(struct vsr *v, const struct wire_frame *f); /* may drop our seed */
void vsr_seed_tick(struct vsr *v);
bool vsr_seed_may_enter(const struct vsr *v,
                        const struct wire_frame *f); /* does it continue ours? */
/* Leaves in v->votes the one seed to start an era from, or none. @loss: it will get an EPOCH. */
void vsr_seed_choose(struct vsr *v, bool loss);

/* vsr_restore.c */
void vsr_restore_heard(struct vsr *v, uint32_t from, const struct wire_frame *f); /* may end it */
bool vsr_restore_is_rival(const struct vsr *v, uint32_t slot);

/* vsr_replaced.c */
/* Returns v->chosen, with the meaning of a zero view filled in. */
struct wire_choice vsr_chosen(const struct vsr *v);
void vsr_choose(struct vsr *v, struct vsr_view view); /* a SEAL changes the names from @view on */
bool vsr_prevails_over_offer(const struct vsr *v, const struct wire_frame *f); /* of another era */
/* Is @f of an earlier era that works, and whose voters have replaced ours? */
bool vsr_replaced_by(const struct vsr *v, const struct wire_frame *f);
/* Is @f of a later era whose voters ours have replaced, and can ours still go on? */
bool vsr_stands_against(const struct vsr *v, const struct wire_frame *f, bool era_lost);
bool vsr_voids_our_vote(const struct vsr *v, uint32_t from,
                        const struct wire_frame *f);                   /* a ROSTER */
bool vsr_voids_vote_of(const struct vsr *v, const struct vsr_peer *p); /* when it hears us */

/* vsr_handover.c */
bool vsr_handover_pending(const struct vsr *v);
/* Primary: hands the group to @to as soon as @to holds everything. */
void vsr_handover_begin(struct vsr *v, uint32_t to);
void vsr_handover_tick(struct vsr *v);
/* The voter that leads all groups when none reaches all others; REPLICA_NONE: one does. */
uint32_t vsr_handover_centre(const struct vsr *v);
/* Should we wait for @primary? Yes if it is usable and its disk is not slow, or if it is the centre. */
bool vsr_handover_trusts(const struct vsr *v, uint32_t primary);
/* The first view after the present one whose primary can lead the group. */
struct vsr_view vsr_handover_next_view(const struct vsr *v);

/* vsr_normal.c */
dun_err vsr_recv_prepare(struct vsr *v, uint32_t from, const struct wire_frame *f) DUN_MUST_USE;
void vsr_recv_prepare_ok(struct vsr *v, uint32_t from, uint64_t head);
void vsr_primary_commit(struct vsr *v); /* what a quorum holds */
void vsr_backup_commit(struct vsr *v, uint64_t known);
void vsr_note_synced(struct vsr *v, uint32_t from, const struct wire_frame *f); /* any frame */
void vsr_normal_flush(struct vsr *v);
void vsr_normal_tick(struct vsr *v);
/* Leaves the first entries in @decoded->ops. */
dun_err vsr_entries_valid(struct vsr_decoded *decoded, const struct wire_frame *f) DUN_MUST_USE;

/* vsr_clock.c */
/* Our log now ends with another peer's entry or snapshot. @unsure: that peer's clock is. */
void vsr_clock_entry(struct vsr *v, uint64_t time_ms, bool unsure);
void vsr_clock_take(struct vsr *v, struct vsr_reading r);             /* @r holds for our log */
void vsr_clock_follow(struct vsr *v, const struct vsr_peer *primary); /* at its STATE */
void vsr_clock_compare(struct vsr *v); /* takes the last reading of each peer, if it holds */
void vsr_clock_write(const struct vsr *v, struct wire_frame *f);
struct vsr_reading vsr_clock_read(const struct vsr *v, const struct wire_frame *f);
int64_t vsr_clock_lag(struct vsr *v);    /* brings clock.lag_ms up to date, and returns it */
bool vsr_clock_waits(struct vsr *v);     /* should a view change wait for more wall clocks? */
void vsr_clock_settle(struct vsr *v);    /* we begin to lead: adds the downtime */
uint64_t vsr_clock_stamp(struct vsr *v); /* primary: time of a new entry */

/* vsr_view_change.c */
void vsr_view_change(struct vsr *v, struct vsr_view to, const char *why);
void vsr_view_next(struct vsr *v, const char *why);
void vsr_votes_count(struct vsr *v);
/* Starts the view from the best log of ours and v->votes, at once or after a fetch. */
void vsr_view_choose_log(struct vsr *v);
/* The last operation of our log that is committed, as far as v->votes show. */
uint64_t vsr_view_known_commit(const struct vsr *v);
void vsr_view_start(struct vsr *v);
void vsr_view_lead(struct vsr *v); /* we have entered a view as its primary */
/* Primary, after a loss: applies the log up to @known, and puts an EPOCH operation behind that.
 * @first: the group had no history. */
void vsr_view_new_epoch(struct vsr *v, uint64_t known, bool first);
void vsr_view_enter(struct vsr *v, struct vsr_view view, struct vsr_view start_view,
                    uint64_t start_op);
void vsr_view_join(struct vsr *v, uint32_t from);
void vsr_view_tick(struct vsr *v);

/* vsr_seal.c */
void vsr_members_set(struct vsr *v, const struct roster *roster);
/* Does the log end in a SEAL that is not applied? Then *@next has its members. */
bool vsr_seal_at_head(const struct vsr *v, struct roster *next);
void vsr_seal_applied(struct vsr *v, struct dun_blob *op);
/* Enters the configuration of that SEAL. It is last in a call, so no caller finds its view gone. */
void vsr_seal_finish(struct vsr *v);
/* Enters @view with our log. @start_view: the one in which we applied its SEAL, or {0, 0}. */
void vsr_config_enter(struct vsr *v, const struct roster *roster, struct vsr_view view,
                      struct vsr_view start_view);

/* vsr_copy.c */
/* A STATE of @from that is not one of our own configuration. */
void vsr_copy_heard(struct vsr *v, uint32_t from, const struct wire_frame *f);
void vsr_copy_try(struct vsr *v);
/* We hold the log of a source with these views. */
void vsr_copy_enter(struct vsr *v, struct vsr_view log_view, struct vsr_view source_view);

/* vsr_loss.c */
uint32_t vsr_loss_mark(const struct vsr *v, uint64_t op); /* 0: we no longer have that operation */
void vsr_loss_found(struct vsr *v, uint32_t from);
/* Any STATE. true: one of the two differs, so the rest of it does not count. */
bool vsr_loss_heard(struct vsr *v, uint32_t from, const struct wire_frame *f);
void vsr_loss_answer(const struct vsr *v, uint32_t to, struct wire_frame *f); /* into our STATE */

/* vsr_era.c */
bool vsr_era_has_quorum(const struct vsr *v); /* we hear a quorum of those that are left */
bool vsr_era_would_vote(const struct vsr *v);
bool vsr_era_ours(const struct vsr *v); /* the present view is our own proposal */
void vsr_era_vote(struct vsr *v, const struct wire_frame *proposal);
void vsr_era_count(struct vsr *v);
void vsr_era_start(struct vsr *v); /* we hold the best log */
void vsr_era_tick(struct vsr *v);
void vsr_era_answer_loss(struct vsr *v, struct vsr_peer *p); /* by an EPOCH, if it has found one */

/* vsr_transfer.c */
/* @kept  our log up to here is a part of the log to fetch */
void vsr_fetch_start(struct vsr *v, enum vsr_fetch_kind kind, uint32_t peer, uint64_t kept,
                     uint64_t target);
void vsr_fetch_stop(struct vsr *v);
void vsr_fetch_tick(struct vsr *v);
/* Any STATE. Stops a fetch that @from can no longer serve, so that the same frame begins the next. */
void vsr_fetch_heard(struct vsr *v, uint32_t from, const struct wire_frame *f);
void vsr_recv_get_state(struct vsr *v, uint32_t from, const struct wire_frame *f);
void vsr_answer_early_request(struct vsr *v, uint32_t from); /* see vsr_peer.early_op */
dun_err vsr_recv_new_state(struct vsr *v, uint32_t from, const struct wire_frame *f) DUN_MUST_USE;
void vsr_recv_chunk(struct vsr *v, uint32_t from, const struct wire_frame *f);
void vsr_snapshots_drop(
    struct vsr *v); /* all that we serve; before the group's state is replaced */

/* vsr_retention.c */
void vsr_log_trim(struct vsr *v);                          /* keeps the budget of all logs */
void vsr_log_forget(struct vsr *v);                        /* drops what no voter will ask for */
void vsr_log_forget_some(struct vsr *v, uint32_t applied); /* the same, in proportion */

#endif
