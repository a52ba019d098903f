/* cluster/edge/server_internal.h: the parts of a voter's end, shared by server*.c only.
 * Each file calls only those that are listed before it here; server.c calls all. */
#ifndef DUN_CLUSTER_EDGE_SERVER_INTERNAL_H
#define DUN_CLUSTER_EDGE_SERVER_INTERNAL_H

#include "base/min_heap.h"
#include "base/rate.h"
#include "cluster/edge/server.h"
#include "store/pattern/tree_reader.h"

enum {
    EDGE_RESULTS_MAX = 2 * DUN_PENDING_MAX, /* in one session; an edge repeats what is dropped */
    EDGE_RECENT_OVERHEAD = 160,             /* a struct edge_recent, and a topic of its own */
    EDGE_TURN_WORK = 3,                     /* of a cursor's turn with at most one small message */
    EDGE_RECENT_MS = 10000, /* the age of the oldest recent message; a slower cursor lags */
};

/* A channel that has cursors or recent messages. */
struct edge_topic {
    struct dun_map_node node;
    struct dun_list_node in_group; /* while it has cursors: in `watched` or `resyncing` */
    struct dun_list cursors, recents;
    uint32_t resyncs; /* the group's count when the cursors last compared with the log */
    uint16_t group;
    uint8_t lap; /* the last one of its group that has asked for its hold */
    uint8_t name_len;
    char name[];
};

/* A message of the last seconds, whatever its namespace keeps. */
struct edge_recent {
    struct dun_slist_node by_age;
    struct dun_list_node in_topic;
    struct edge_topic *topic;
    struct store_msg *msg;
    uint64_t number;      /* rises in the server */
    uint64_t op, history; /* `history` changes when op numbers may repeat */
    uint64_t at_ms;
};

/* Something to do for an edge; the first member of the structs below. */
struct edge_job {
    struct dun_list_node link; /* in a lane, or in a list of what the job waits for */
    struct edge_session *session;
    uint32_t group;
    enum { EDGE_JOB_CURSOR, EDGE_JOB_READ, EDGE_JOB_RESULT } type;
};

struct edge_cursor {
    struct edge_job job;
    struct dun_map_node node; /* its hash is the id */
    struct dun_list_node in_topic;
    struct dun_list replies; /* that wait for this cursor, by their `goal` */
    struct edge_topic *topic;
    struct edge_recent *next; /* the first that it has not passed; NULL: none */
    /* How far the search from `next` for a message with a seq has come; NULL before it begins. */
    struct edge_recent *searched;
    uint64_t epoch, seq, op; /* what the edge has */
    uint64_t moved_seq;      /* the last move into `epoch` that the edge was told of */
    uint64_t due_ms;         /* since when its next message has waited */
    /* In the heap of struct edge_watermarks. The edge has the channel's messages up to the key. */
    struct dun_min_node covered;
    uint32_t fence; /* the number of the last fence that does not wait for it */
    bool busy : 1;  /* the edge may lack something */
    bool lags : 1;
    bool parked : 1;  /* at a barrier */
    bool seeking : 1; /* the edge may also lack recent messages before `next` */
    bool compare : 1; /* the log may have more than the recent messages say */
    bool unsure : 1;  /* a feed's log was unknown, or not that of a recent message; look again */
    bool tell_gone : 1, tell_missed : 1;
    bool in_tree : 1;
    bool asks_watermarks : 1; /* it is one of edge_watermarks.session_channels */
    bool excluded : 1;        /* the edge was told that the watermarks do not cover this cursor */
};

/* What a read and a result have in common. */
struct edge_reply {
    struct edge_job job;
    struct dun_list_node by_age; /* in a list of the session */
    uint64_t request, since_ms;
    uint64_t goal; /* the number of the newest recent message that must go before the reply */
};

struct edge_read {
    struct edge_reply reply;
    uint64_t cursor;
    struct log_range range;
    struct dun_map_node in_refills; /* while `refilling` */
    bool refilling;
    bool loaded;             /* the fields below hold the page */
    bool from_source;        /* the page has come from a feed's source, or a walk */
    struct edge_frame end;   /* the PAGE that follows the items */
    struct store_msg **msgs; /* with a reference to each */
    uint32_t count, sent;
    uint8_t name_len;
    char name[]; /* followed by range.after_name */
};

/* A result exists from the arrival of its publish on, because only that names the channel. */
struct edge_result {
    struct edge_reply reply;
    struct dun_map_node node;
    uint64_t epoch, seq;
    dun_err err;
    bool duplicate, created;
    uint8_t name_len; /* 0 for a read barrier, which waits for all channels of its group */
    char name[];
};

/* Makes the results of an edge's read barriers wait for its busy cursors in one group. */
struct edge_fence {
    struct dun_list covered, later; /* results that wait for this fence; for the next */
    uint64_t goal;                  /* as in struct edge_reply */
    uint32_t number;
    uint32_t busy, left; /* the busy cursors; those of them that have not reached the goal */
    uint32_t busy_in_trees;
    /* The head of the group's trees waits for the next fence, then for this one, and is then told. */
    struct edge_progress head_later, head_covered, head_passed;
    uint64_t head_seq; /* the last one that began to wait */
    bool has_tree;     /* the edge has had a cursor in one */
};

/* The watermarks of a session, for the trees of one group; see server_watermark.c. */
struct edge_watermarks {
    bool on;
    bool repeat; /* the next one is sent even if it has not risen */
    uint32_t group;
    uint32_t session_channels; /* the cursors in that group for which they are on */
    uint32_t excluded;         /* cursors */
    struct dun_min_heap heap;  /* the busy cursors that the next watermark has to cover */
    uint64_t epoch;            /* of the heap's keys, and of the three offsets below */
    uint64_t idle_seq;         /* the edge has the messages of all idle cursors up to here */
    uint64_t sent, goal;       /* the last watermark, and the one that the edge waits for */
    uint8_t root_len;
    char root[DUN_CHANNEL_MAX];
};

struct edge_session {
    struct edge_server *server;
    struct dun_map_node by_name, by_origin;
    struct dun_list_node link, active; /* `link` is in `sessions` or `ended` */
    struct edge_peer peer;
    uint64_t boot, origin, number, serial;
    uint64_t heard_ms, time_ms; /* its last packet, by our clock and by its own */
    uint64_t state_ms;          /* when it was last told our state */
    struct edge_stream stream;

    struct dun_list lanes[EDGE_LANES];
    /* The lane that has used the fewest bytes goes next. An idle lane is raised to `used_min`. */
    uint64_t used[EDGE_LANES], used_min;
    /* The cursor whose message is being split, and its seq before that message. */
    uint64_t split_cursor, split_seq;

    struct dun_map cursors;
    uint64_t cursor_bytes;
    uint32_t busy_count, lag_count;  /* cursors */
    uint64_t worst_lag_ms, worst_ms; /* the longest wait of a cursor lately, and when it was seen */
    struct dun_map_node *next_freed; /* after the end: the cursor to free next */

    struct dun_list held_reads, reads; /* that wait for a barrier or a cursor; all others */
    uint32_t read_count;
    uint64_t source_bytes; /* that its reads have asked of a feed's source */
    struct dun_map results;
    struct dun_list results_by_age, results_due;

    struct edge_watermarks watermarks;

    bool publishes[DUN_GROUPS_MAX]; /* since the group's last VIEW */
    bool resumed, self, ended;
    bool fed;         /* it has had a cursor in a feed */
    bool fences_wait; /* a fence could not begin yet */
    struct edge_fence fences[];
};

struct edge_barrier {
    struct dun_list covered, later; /* jobs that came before the one in flight; after */
    uint64_t request, again_ms;     /* request 0: none is in flight */
};

/* The holds on the channels of a group; see server_holds.c. */
struct edge_holds {
    struct dun_buf requests;
    uint64_t lap_ms; /* when the next lap through its topics begins */
    uint8_t lap;
};

struct edge_server {
    struct edge_host *host;
    struct dun_list sessions, active;
    struct dun_list ended; /* sessions whose cursors are being freed */
    struct dun_map by_name, by_origin;
    struct dun_map topics;
    struct log_host tree_host;
    struct tree_reader trees;                /* has the patterns open whose topics have cursors */
    struct dun_map refills;                  /* reads that wait for a feed's source, or a walk */
    struct dun_list unplaced;                /* cursors that wait until a feed's log is known */
    struct dun_list watched[DUN_GROUPS_MAX]; /* topics with cursors */
    struct dun_list resyncing;               /* such topics, until they have heard of a resync */
    uint32_t resyncs[DUN_GROUPS_MAX];
    struct dun_slist recents;
    uint64_t recent_bytes, recent_number, lent_bytes;
    struct dun_map tombstones; /* see server_recent.c */
    struct dun_list tombstones_by_age;
    uint64_t *skipped; /* by slot, the last operation of edge_server_skipped(); NULL: none */
    struct edge_barrier barriers[DUN_GROUPS_MAX];
    struct dun_list proven; /* jobs whose barrier has been applied */
    bool barrier_wanted;
    struct edge_holds holds[DUN_GROUPS_MAX];
    bool lapping, holds_wanted; /* a lap may be under way; there may be requests to send */
    struct dun_rate barrier_rate;
    /* The next flush may do this much more work, so that it keeps up with the commits before it. */
    uint64_t work_credit;
    uint64_t work_max; /* the value of edge_host.work at which the present flush stops sending */
    struct edge_state state;
    struct dun_buf names;  /* those of the state, encoded */
    struct dun_buf clocks; /* the data of the last EDGE_F_CLOCKS */
    bool open, ready, edges_exist, had_edges;
    uint64_t cursor_count, cursor_bytes; /* of the sessions that have not ended */
    uint64_t cast_bytes, casts_dropped;
    struct dun_log_throttle warned;
};

static inline struct dun_slice edge_topic_name(const struct edge_topic *t)
{
    return dun_slice(t->name, t->name_len);
}

static inline size_t edge_recent_cost(const struct edge_recent *r)
{
    return store_msg_cost(r->msg) + EDGE_RECENT_OVERHEAD;
}

static inline struct edge_job *edge_first_job(const struct dun_list *jobs)
{
    return DUN_ITEM(dun_list_first(jobs), struct edge_job, link);
}

static inline struct edge_cursor *edge_cursor_find(const struct edge_session *e, uint64_t id)
{
    return DUN_ITEM(dun_map_get(&e->cursors, id), struct edge_cursor, node);
}

/* Returns true if the watermarks of the session have to cover @c, or to exclude it. */
static inline bool edge_cursor_has_watermarks(const struct edge_cursor *c)
{
    const struct edge_watermarks *w = &c->job.session->watermarks;
    return w->on && c->in_tree && c->job.group == w->group;
}

/* server_wait.c */
void edge_session_activate(struct edge_session *e); /* the next flush visits it */
void edge_session_write(struct edge_session *e, const struct edge_frame *f);
void edge_job_queue(struct edge_job *job, enum edge_lane lane); /* moves it to the lane's end */
bool edge_barrier_allowed(struct edge_server *s);               /* takes one from the rate limit */
void edge_barrier_wait(struct edge_job *job);
void edge_cursor_set_busy(struct edge_cursor *c);
void edge_cursor_wake(struct edge_cursor *c);
void edge_cursor_note_lag(struct edge_cursor *c);
/* The edge has all of the channel up to the recent message @number; with UINT64_MAX, all of it. */
void edge_cursor_reached(struct edge_cursor *c, uint64_t number);
/* Tells the edge of @c if it may lack a message of edge_server_skipped(). */
void edge_cursor_find_skipped(const struct edge_server *s, struct edge_cursor *c);
/* Wakes the cursors of @t, if its group has had a resync that they have not heard of. */
void edge_topic_resync(struct edge_server *s, struct edge_topic *t);
/* Makes @r due once @c has sent all that is committed now. @c may be NULL. */
void edge_reply_after_cursor(struct edge_reply *r, struct edge_cursor *c);
void edge_reply_after_group(struct edge_reply *r); /* the same for all cursors of its group */
void edge_fences_retry(struct edge_session *e);
void edge_session_write_progress(struct edge_session *e); /* see EDGE_ALL_CURSORS */

/* server_watermark.c */
void edge_watermarks_open(struct edge_cursor *c); /* @c is new, and busy */
void edge_watermarks_close(struct edge_cursor *c);
/* @c has had a turn, and no message of it is being split. */
void edge_watermarks_after_turn(struct edge_cursor *c);
/* The edge may have seen the present head of @group, so a watermark has to reach that. */
void edge_watermarks_request(struct edge_session *e, uint32_t group);
/* Asks for a watermark with this heartbeat, and returns the flag for its STATE. */
uint64_t edge_watermarks_beat(struct edge_session *e);
bool edge_watermarks_are_due(const struct edge_session *e);
/* Writes the watermark if it is due. Returns false if the next flush has to continue the work. */
bool edge_watermarks_write(struct edge_session *e);

/* server_recent.c */
struct edge_topic *edge_topic_find(const struct edge_server *s, struct dun_slice name);
struct edge_topic *edge_topic_get(struct edge_server *s, struct dun_slice name);
void edge_topic_release(struct edge_server *s, struct edge_topic *t); /* frees it if unused */
struct edge_recent *edge_recent_after(const struct edge_recent *r);
void edge_recent_pass(struct edge_cursor *c); /* moves c->next on by one */
/* Moves c->next back by one, or ends the seeking if the edge has that message. */
void edge_recent_seek(struct edge_server *s, struct edge_cursor *c);
void edge_recent_add(struct edge_server *s, uint64_t op, struct store_msg *m);
/* The log of @channel has dropped messages before their time, so its edges must drop them too. */
void edge_recent_tell_removal(struct edge_server *s, struct dun_slice channel);
/* Leaves only a tombstone for @m, which has no seq. */
void edge_recent_skip(struct edge_server *s, uint32_t group, uint64_t op,
                      const struct store_msg *m);
bool edge_recent_has_expired(const struct edge_server *s); /* a trim has work */
void edge_recent_trim(struct edge_server *s, bool all);
uint64_t edge_tombstone_bytes(const struct edge_server *s);

/* server_holds.c */
uint64_t edge_holds_ask(struct edge_server *s,
                        const struct edge_topic *t); /* as store_ask_hold() */
void edge_holds_tick(struct edge_server *s);
void edge_holds_continue(struct edge_server *s); /* a bounded part of the laps */
void edge_holds_send(struct edge_server *s);

/* server_read.c */
/* Errors: DUN_E_MALFORMED. */
dun_err edge_read_begin(struct edge_session *e, const struct edge_frame *f) DUN_MUST_USE;
void edge_read_proven(struct edge_read *r); /* its barrier has been applied */
void edge_read_turn(struct edge_read *r, enum edge_lane lane);
/* The edge's cache drops messages of @c, so a page that is under way must not bring them back. */
void edge_reads_outdate(const struct edge_cursor *c);
void edge_reads_expire(struct edge_session *e);
void edge_read_destroy(struct edge_read *r);

/* server_cursor.c */
/* Errors: DUN_E_MALFORMED. */
dun_err edge_cursor_open(struct edge_session *e, const struct edge_frame *f) DUN_MUST_USE;
void edge_cursor_close(struct edge_cursor *c);
void edge_cursor_place(struct edge_cursor *c); /* the log is current */
void edge_cursor_turn(struct edge_cursor *c, enum edge_lane lane);

/* server_result.c */
/* Returns true if @op is new, and its channel lags so far that the result would come too late. */
bool edge_result_would_lag(const struct edge_session *e, uint32_t group, const struct store_op *op);
/* Returns true if @op must be forwarded, and false if it has been applied already. */
bool edge_result_expect(struct edge_session *e, uint32_t group, const struct store_op *op);
void edge_result_applied(struct edge_session *e, uint32_t group,
                         const struct store_result *applied);
void edge_results_send(struct edge_session *e);
/* Drops some of the results that the edge has given up, which after the session's end are all. */
void edge_results_expire(struct edge_session *e);

/* server_tree.c */
void edge_trees_init(struct edge_server *s);
void edge_trees_applied(struct edge_server *s, uint64_t op, struct store_msg *m);

/* server_send.c */
void edge_session_send_packet(struct edge_stream *stream);
void edge_session_write_state(struct edge_session *e);
bool edge_lane_has_work(const struct edge_session *e, enum edge_lane lane);
void edge_sessions_serve(struct edge_server *s);
uint64_t edge_cursor_pool(const struct edge_server *s); /* what all cursors together should cost */

#endif
