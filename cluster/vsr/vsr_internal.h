/* cluster/vsr/vsr_internal.h: the state of one group, shared by cluster/vsr/ only.
 *
 * Invariants (vsr_check; the simulator compares each step with the last one):
 * (1) commit <= log.head; log.first <= commit + 1.
 * (2) NORMAL: log_view == view. VIEW_CHANGE: log_view < view.
 * (3) RECOVERING: no log, nothing acknowledged. Its view is a promise to enter no lower one. It
 *     is also a vote without memory, which only the voter that proposed this view may count.
 * (4) Within one life of the peer the view never goes down, and memory is never
 *     given up: commit does not go down and RECOVERING is never entered again.
 *     A peer that has to forget starts again under a new boot id. */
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
    VSR_SNAPSHOT_KEEP_MS = 2000,    /* a snapshot that nobody has asked for lately is freed */
    VSR_LOG_KEEP_PART = 64,         /* a log that no voter needs any more keeps 1/64 of its bytes */
    VSR_LOG_KEEP_MS = 30000,        /* a voter that lags for longer gets a snapshot */
    VSR_STEP_OPS = 4096,            /* applied in one call; the rest follows in the next ones */
    VSR_UNCOMMITTED_MAX = 4 * DUN_INFLIGHT_MAX, /* a new view may refill the pipeline */
    VSR_RECOVERING_MS = 500, /* no group is handed to a voter that was recovering so lately */
    VSR_V5_SNAPSHOT_BYTES_MAX = 1 << 30,
    VSR_V5_FETCH_OPS_MAX = 3072, /* release 0.1.0 cannot fetch a longer log */
};

/* The last STATE of a voter under its newest boot, and what it acknowledged. */
struct vsr_peer {
    bool valid;
    bool same_boots;  /* it knows the same boot of every voter as we do */
    bool whole;       /* as vsr.whole */
    uint32_t vouched; /* number of other voters that it vouches for; see vsr_recovery.c */
    enum vsr_status status;
    uint64_t ack;   /* primary: it acknowledged everything up to here in this view; 0 = nothing */
    uint64_t floor; /* primary: commit when the view started; flow control before the first ack */
    uint64_t sent;  /* primary: we sent it PREPAREs up to here in this view, */
    uint64_t sent_bytes; /* and had written so many bytes to it by then */
    uint64_t commit_sent;
    uint64_t progress_ms;
    struct vsr_view view, log_view, start_view;
    uint64_t head, commit, start_op;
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
    VSR_FETCH_RECOVER
};

struct vsr_fetch {
    enum vsr_fetch_kind kind;
    uint32_t peer;
    struct vsr_view view, log_view; /* of @peer; an answer with others ends the fetch */
    uint64_t target;                /* head to reach */
    struct vsr_log stage;           /* what was fetched so far; it follows the part we keep */
    uint64_t source_commit, source_clock_ms;
    bool snapshot; /* snap or the group's stream has a whole one; the stage goes on from snap_op */
    uint64_t asked_head; /* of our log, when we last asked */
    bool resumed; /* snap comes from an interrupted fetch, and the peer has not continued it yet */
    uint64_t snap_op, snap_total;
    struct dun_buf snap;
    uint64_t sent_ms;
    uint32_t tries;
};

/* The longest part of a snapshot whose fetch was interrupted. Committed state is the same in every
 * view, so the next fetch from that peer continues here. It is kept even while we fetch from other
 * peers, because views may change faster than a snapshot can be sent. */
struct vsr_broken {
    uint32_t peer;
    uint64_t snap_op, snap_total;
    struct dun_buf snap; /* empty: none */
};

/* Each flush visits every group, so the fields that it reads come first, here and in vsr_peer. */
struct vsr {
    struct vsr_shared *shared;
    uint8_t order[DUN_VOTERS_MAX];
    bool state_due, ack_due;
    enum vsr_status status;
    struct vsr_view view;
    struct vsr_log log;
    uint64_t commit;
    uint64_t decided; /* our log is committed up to here, if that is above commit */
    uint32_t group;
    struct vsr_view log_view;   /* last view entered; {0,0}: no state */
    struct vsr_view start_view; /* log_view of the log that `view` started from, */
    uint64_t start_op;          /* and its head; 0,0 when not known */
    uint64_t primary_boot;      /* boot of the primary we entered the view with */
    /* The group's clock (vsr_clock.c): clock_ms when ours showed clock_at_ms. */
    uint64_t clock_ms, clock_at_ms, clock_slew_ms;
    uint64_t entry_ms; /* time of the newest entry */
    struct vsr_peer peers[DUN_VOTERS_MAX];
    struct vsr_fetch fetch;
    struct vsr_stream_in *stream_in;                    /* NULL: none */
    struct vsr_stream_out *streams_out[DUN_VOTERS_MAX]; /* by voter; NULL: none */
    struct vsr_broken broken;
    uint64_t entered_ms;      /* the present status and view */
    uint64_t era_ms;          /* since when view.era is what it is */
    uint64_t change_ms;       /* we wait so long for this view to start */
    uint64_t form_since_ms;   /* too few voters with memory have been heard since; 0 = not */
    uint32_t missing;         /* bit per voter that is waited for because of that */
    struct vsr_view proposed; /* the last view this life proposed in an era of its own */
    /* At current_ms our log held everything that was committed. Once we have committed mark_op, the
     * same is true of mark_ms. */
    uint64_t current_ms, mark_op, mark_ms;
    uint32_t handover_to; /* a slot; roster.count = none */
    uint64_t handover_ms, handover_wait_ms;
    /* Primary: every voter voted for this view, and each knew the present life of all others. So no
     * vote of an earlier life can count any more, and a voter without memory may join at once. */
    bool whole;
    bool loss;               /* fewer than a quorum of the votes came with memory: a new epoch */
    struct dun_buf snap_out; /* snapshot being served; empty = none */
    uint64_t snap_out_op, snap_out_ms;
    uint32_t snap_out_takers; /* bit per voter that is fetching it */
};

void vsr_init(struct vsr *v, struct vsr_shared *shared, uint32_t group);
void vsr_deinit(struct vsr *v);

static inline bool vsr_has_memory(const struct vsr *v)
{
    return v->status != VSR_RECOVERING;
}

/* Do our frames reach @voter? A link may fail in one direction only. */
static inline bool vsr_hears_us(const struct vsr_shared *shared, uint32_t voter)
{
    return shared->fresh[voter] && (shared->hears[voter] >> shared->roster.self & 1) != 0;
}

/* The last operation of our log that we know to be committed. */
static inline uint64_t vsr_decided(const struct vsr *v)
{
    return v->decided > v->commit ? v->decided : v->commit;
}

static inline void vsr_log_bad_snapshot(const struct vsr *v, uint32_t from, dun_err e)
{
    dun_log(v->shared->log, DUN_LOG_ERROR,
            "bad_snapshot group=%u peer=%s why=\"%s\" remedy=\"run the same version on all peers\"",
            v->group, v->shared->roster.names[from], dun_err_text(e));
}

void vsr_enter(struct vsr *v, enum vsr_status to); /* only writer of status */
/* We start to lead. The votes may hold committed operations that we have not applied yet. */
void vsr_view_led(struct vsr *v);
void vsr_view_left(struct vsr *v); /* before a view change: notes how current the log is */
/* A quorum holds all up to @op. Applies VSR_STEP_OPS of them, and later calls apply the rest. */
void vsr_commit_to(struct vsr *v, uint64_t op);
void vsr_summary(const struct vsr *v, struct wire_frame *f); /* fills in the fields of a STATE */
void vsr_resync(struct vsr *v); /* tells the node that the group's state was replaced */

/* vsr_handover.c */
bool vsr_handover_pending(const struct vsr *v);
/* Primary: hands the group to @to as soon as @to holds everything. */
void vsr_handover_begin(struct vsr *v, uint32_t to);
void vsr_handover_tick(struct vsr *v);
/* The voter that leads all groups when none reaches all others; roster.count: one does. */
uint32_t vsr_handover_centre(const struct vsr_shared *shared);
/* The first view after the present one whose primary can lead the group. */
struct vsr_view vsr_handover_next_view(const struct vsr *v);

/* vsr_normal.c */
dun_err vsr_recv_prepare(struct vsr *v, uint32_t from, const struct wire_frame *f) DUN_MUST_USE;
void vsr_recv_prepare_ok(struct vsr *v, uint32_t from, uint64_t head);
void vsr_backup_commit(struct vsr *v, uint64_t known);
void vsr_normal_flush(struct vsr *v);
void vsr_normal_tick(struct vsr *v);
dun_err vsr_entries_valid(const struct wire_frame *f) DUN_MUST_USE;

/* vsr_clock.c */
void vsr_clock_entry(struct vsr *v, uint64_t time_ms);  /* an entry of @time_ms is in our log */
void vsr_clock_follow(struct vsr *v, uint64_t time_ms); /* the primary's clock shows @time_ms */
uint64_t vsr_clock_stamp(struct vsr *v);                /* primary: time of a new entry */

/* vsr_view_change.c */
void vsr_view_change(struct vsr *v, struct vsr_view to, const char *why);
void vsr_view_next(struct vsr *v, const char *why);
void vsr_votes_count(struct vsr *v);
void vsr_view_start(struct vsr *v);
void vsr_view_enter(struct vsr *v, struct vsr_view view, struct vsr_view start_view,
                    uint64_t start_op);
void vsr_view_join(struct vsr *v, uint32_t from);
void vsr_view_tick(struct vsr *v);

/* vsr_recovery.c */
void vsr_recover_try(struct vsr *v);
void vsr_recover_again(struct vsr *v);
uint32_t vsr_vouched(const struct vsr *v); /* how many others we vouch for */

/* vsr_form.c */
void vsr_form_tick(struct vsr *v);
void vsr_form_reset(struct vsr *v); /* a boot has changed: withdraws a proposal with old marks */
/* Does @from propose a view in a new era? Then a voter without memory may vote for it. */
bool vsr_form_proposal(const struct vsr *v, uint32_t from);
bool vsr_form_ours(const struct vsr *v); /* the present view is our own proposal */
/* The number of voters with memory that we hear, ourselves included. */
uint32_t vsr_form_memory(const struct vsr *v);

/* vsr_transfer.c */
/* @kept  our log up to here is a part of the log to fetch */
void vsr_fetch_start(struct vsr *v, enum vsr_fetch_kind kind, uint32_t peer, uint64_t kept,
                     uint64_t target);
void vsr_fetch_stop(struct vsr *v);
void vsr_fetch_tick(struct vsr *v);
void vsr_recv_get_state(struct vsr *v, uint32_t from, const struct wire_frame *f);
dun_err vsr_recv_new_state(struct vsr *v, uint32_t from, const struct wire_frame *f) DUN_MUST_USE;
dun_err vsr_recv_snapshot(struct vsr *v, uint32_t from, const struct wire_frame *f) DUN_MUST_USE;
void vsr_recv_chunk(struct vsr *v, uint32_t from, const struct wire_frame *f);
void vsr_snapshots_drop(
    struct vsr *v); /* all that we serve; before the group's state is replaced */

/* vsr_retention.c */
void vsr_log_trim(struct vsr *v);   /* keeps the budget of all logs */
void vsr_log_forget(struct vsr *v); /* drops what no voter will ask for */

/* vsr_snapshot_v5.c */
/* Is our log from @first_op on of no use to release 0.1.0: gone, too long, or in a later format? */
bool vsr_v5_needs_snapshot(const struct vsr *v, uint64_t first_op);
/* Answers the GET_STATE @q with a chunk. @f has our summary. */
void vsr_snapshot_give(struct vsr *v, uint32_t to, const struct wire_frame *q,
                       struct wire_frame *f);
void vsr_snapshot_taken(struct vsr *v, uint32_t voter); /* @voter does not need ours any more */
void vsr_snapshot_drop(struct vsr *v);
bool vsr_snapshot_add(struct vsr *v, const struct wire_frame *f); /* false: it does not fit on */
void vsr_snapshot_suspend(struct vsr *v); /* the fetch stops: keeps the part that has arrived */
void vsr_snapshot_resume(struct vsr *v);  /* a fetch starts: continues that part, if it can */
void vsr_fetch_forget(struct vsr *v);     /* drops that part */

#endif
