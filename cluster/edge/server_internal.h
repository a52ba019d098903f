/* cluster/edge/server_internal.h: the parts of a voter's end, shared by server*.c only. */
#ifndef DUN_CLUSTER_EDGE_SERVER_INTERNAL_H
#define DUN_CLUSTER_EDGE_SERVER_INTERNAL_H

#include "base/rate.h"
#include "cluster/edge/server.h"

enum {
    EDGE_RESULTS_MAX = 2 * DUN_PENDING_MAX, /* more are repeats, and the edge will repeat again */
    EDGE_RECENT_OVERHEAD = 160              /* a struct edge_recent, and a topic of its own */
};

/* A channel that has cursors or recent messages. */
struct edge_topic {
    struct dun_map_node node;
    struct dun_list_node in_group; /* while it has cursors */
    struct dun_list cursors, recents;
    uint32_t group;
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
    struct dun_list_node link; /* in a list of its session, or of a barrier */
    struct edge_session *session;
    uint32_t group;
    enum { EDGE_JOB_CURSOR, EDGE_JOB_READ, EDGE_JOB_RESULT } type;
};

struct edge_cursor {
    struct edge_job job;
    struct dun_map_node node; /* its hash is the id */
    struct dun_list_node in_topic;
    struct edge_topic *topic;
    struct edge_recent *next; /* the first that it has not passed; NULL: none */
    uint64_t epoch, seq, op;  /* what the edge has */
    uint64_t moved_seq;       /* the last move into `epoch` that the edge was told of */
    bool parked;              /* at a barrier */
    bool compare;             /* the log may have more than the recent messages say */
    bool unsure; /* a feed's log was unknown, or not that of a recent message; look again */
    bool tell_gone;
};

struct edge_read {
    struct edge_job job;
    struct dun_list_node in_session;
    uint64_t request, cursor;
    struct log_range range;
    struct dun_map_node in_refills; /* while `refilling` */
    struct log_page *refilled;      /* what the source has replied; it owns the messages */
    bool refilling;
    uint8_t name_len;
    char name[];
};

struct edge_result {
    struct edge_job job;
    uint64_t request, epoch, seq;
    dun_err err;
    bool duplicate;
};

struct edge_session {
    struct dun_map_node by_name, by_origin;
    struct dun_list_node link, active;
    struct edge_peer peer;
    uint64_t boot, origin, number, serial;
    uint64_t heard_ms, time_ms; /* its last packet, by our clock and by its own */
    uint64_t state_ms;          /* when it was last told our state */
    struct edge_stream stream;
    struct dun_map cursors;
    uint64_t cursor_bytes;
    struct dun_list round;         /* jobs of the present round */
    struct dun_list news, answers; /* cursors and other jobs for the next */
    uint64_t goal;                 /* the newest recent message of the round */
    uint64_t round_ms, news_ms;    /* since when their jobs wait */
    struct dun_list reads;
    uint32_t read_count, result_count;
    uint32_t parked_count, parked[DUN_GROUPS_MAX]; /* cursors */
    bool publishes[DUN_GROUPS_MAX];                /* since the group's last VIEW */
    bool resumed, self;
    bool reads_clocks; /* EDGE_READS_CLOCKS */
    bool fed;          /* it has had a cursor in a feed */
};

struct edge_barrier {
    struct dun_list covered, later; /* jobs that came before the one in flight; after */
    uint64_t request, again_ms;     /* request 0: none is in flight */
};

struct edge_server {
    struct edge_host *host;
    struct dun_list sessions, active;
    struct dun_map by_name, by_origin;
    struct dun_map topics;
    struct dun_map refills;                  /* reads that wait for a feed's source */
    struct dun_list unplaced;                /* cursors that wait until a feed's log is known */
    struct dun_list watched[DUN_GROUPS_MAX]; /* topics with cursors */
    struct dun_slist recents;
    uint64_t recent_bytes, recent_number, lent_bytes;
    struct edge_barrier barriers[DUN_GROUPS_MAX];
    bool barrier_wanted;
    struct dun_rate barrier_rate;
    struct edge_state state;
    uint64_t state_ms;
    struct dun_buf names;  /* those of the state, encoded */
    struct dun_buf clocks; /* the data of an EDGE_F_CLOCKS; empty while the clocks agree */
    bool open, ready, edges_exist;
    uint64_t cursor_count, cursor_bytes, casts_dropped;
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

/* server.c */
struct edge_session *edge_session_find(const struct edge_server *s, const char *name);
void edge_session_write(struct edge_server *s, struct edge_session *e, const struct edge_frame *f);
void edge_session_queue(struct edge_server *s, struct edge_job *job); /* for the next round */
void edge_barrier_wait(struct edge_server *s, struct edge_job *job);

/* server_recent.c */
struct edge_topic *edge_topic_find(const struct edge_server *s, struct dun_slice name);
struct edge_topic *edge_topic_get(struct edge_server *s, struct dun_slice name);
void edge_topic_release(struct edge_server *s, struct edge_topic *t); /* frees it if unused */
struct edge_recent *edge_recent_after(const struct edge_recent *r);
/* The first recent message that @c has not had. */
struct edge_recent *edge_recent_resume(const struct edge_server *s, const struct edge_cursor *c);
void edge_recent_add(struct edge_server *s, uint64_t op, struct store_msg *m);
void edge_recent_trim(struct edge_server *s, bool all);

/* server_cursor.c */
struct edge_cursor *edge_cursor_find(const struct edge_session *e, uint64_t id);
/* Errors: DUN_E_MALFORMED. */
dun_err edge_cursor_open(struct edge_server *s, struct edge_session *e,
                         const struct edge_frame *f) DUN_MUST_USE;
void edge_cursor_close(struct edge_server *s, struct edge_cursor *c);
void edge_cursor_place(struct edge_server *s, struct edge_cursor *c); /* the log is current */
void edge_cursor_wake(struct edge_server *s, struct edge_cursor *c);
/* Sends its part of the round. false: there was no room for all of it. */
bool edge_cursor_send(struct edge_server *s, struct edge_cursor *c);
/* Errors: DUN_E_MALFORMED. */
dun_err edge_read_begin(struct edge_server *s, struct edge_session *e,
                        const struct edge_frame *f) DUN_MUST_USE;
/* false: it waits for a feed's source now, and has left the round. */
bool edge_read_send(struct edge_server *s, struct edge_read *r);
void edge_read_destroy(struct edge_server *s, struct edge_read *r);

#endif
