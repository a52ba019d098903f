/* cluster/edge/client_internal.h: the parts of an edge's end, shared by client*.c only. */
#ifndef DUN_CLUSTER_EDGE_CLIENT_INTERNAL_H
#define DUN_CLUSTER_EDGE_CLIENT_INTERNAL_H

#include "cluster/edge/choice.h"
#include "cluster/edge/client.h"
#include "store/cache.h"

/* Those who wait for one answer. */
struct edge_cookies {
    uint64_t *at;
    uint32_t count, cap;
};

struct edge_channel {
    struct dun_map_node node;  /* its hash is the cursor's id */
    struct dun_list_node link; /* in `opened` or `unopened` */
    struct dun_list_node idle; /* while it has no user */
    struct store_cached *cached;
    uint64_t op;      /* see edge_frame */
    uint64_t session; /* the last that was told of it */
    uint64_t idle_ms;
    uint32_t users;
    struct edge_cookies waiters;
};

struct edge_question {
    struct dun_map_node node;  /* while others may join it */
    struct dun_list_node link; /* in `asked` or `unasked`, the oldest first */
    bool joinable;
    uint64_t request, deadline_ms;
    struct log_range range;
    struct edge_cookies waiters;
    uint8_t name_len;
    char name[];
};

struct edge_client {
    struct edge_host *host;
    enum edge_source source;
    struct edge_choice choice;

    /* the session */
    bool connected, resumed, voter_ready;
    struct edge_peer voter;
    uint64_t session, serial; /* serial 0: it has not answered yet */
    struct edge_stream stream;
    uint64_t begun_ms, beat_ms;
    uint64_t echo_ms; /* our newest packet that it has answered; at first the beginning */
    uint64_t trip_ms, lag_ms;
    uint64_t look_ms, better_ms; /* the next look for a better voter; since when there is one */

    bool ready, heard_ready; /* only a tick makes it ready, so that the node can act first */
    uint64_t ready_ms;       /* as echo_ms, of any voter that was ready; 0: never */
    struct edge_state state;
    uint64_t clock_behind_ms[DUN_GROUPS_MAX]; /* of each group, behind state.clock_ms */
    uint64_t state_ms, trim_ms;
    uint64_t moves, reads;
    struct dun_log_throttle warned;

    struct dun_map channels;
    struct dun_list opened, unopened; /* in this session */
    struct dun_list idle;             /* longest first */
    uint64_t cursor_bytes, unloaded, last_id;

    struct dun_map questions;
    struct dun_list asked, unasked;
    uint32_t asked_count, waiter_count;
    struct log_page page; /* being received, */
    uint64_t page_bytes;
};

static inline struct dun_slice edge_question_name(const struct edge_question *q)
{
    return dun_slice(q->name, q->name_len);
}

/* client.c */
void edge_client_write(struct edge_client *c, const struct edge_frame *f);

/* client_channel.c */
void edge_cookies_add(struct edge_cookies *list, uint64_t cookie);
struct edge_channel *edge_channel_find(const struct edge_client *c, uint64_t id);
struct store_msg *edge_frame_message(struct dun_slice channel, const struct edge_frame *f);
/* A POSITION, GONE or MESSAGE. Errors: DUN_E_MALFORMED. */
dun_err edge_channels_take(struct edge_client *c, const struct edge_frame *f) DUN_MUST_USE;
void edge_channels_send(struct edge_client *c);
void edge_channels_tick(struct edge_client *c);
void edge_channels_destroy(struct edge_client *c);

/* client_read.c */
/* An ITEM or PAGE. Errors: DUN_E_MALFORMED. */
dun_err edge_reads_take(struct edge_client *c, const struct edge_frame *f) DUN_MUST_USE;
void edge_reads_send(struct edge_client *c);
void edge_reads_rewind(struct edge_client *c); /* the session has ended */
void edge_reads_tick(struct edge_client *c);
void edge_reads_destroy(struct edge_client *c);

#endif
