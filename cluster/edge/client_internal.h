/* cluster/edge/client_internal.h: the parts of an edge's end, shared by client*.c only.
 * Each file calls only those that are listed before it here; client.c calls all. */
#ifndef DUN_CLUSTER_EDGE_CLIENT_INTERNAL_H
#define DUN_CLUSTER_EDGE_CLIENT_INTERNAL_H

#include "base/assert.h"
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
    struct dun_list_node link; /* in `opened`, `wanted` or `unopened` */
    struct dun_list_node idle; /* while it has no user */
    struct dun_list_node lag;  /* while it lags: in `excluded` or `recovering` */
    struct store_cached *cached;
    uint64_t op;      /* see edge_frame */
    uint64_t session; /* the last that was told of it */
    uint64_t idle_ms;
    /* The last request for older messages, and the seq after which its page began. */
    uint64_t fetch, fetched_after;
    uint32_t fetched_cost; /* the mean cost of a message in that page */
    uint32_t users;
    struct edge_cookies waiters;
};

struct edge_question {
    struct dun_map_node node;       /* while others may join it */
    struct dun_map_node by_request; /* while it is `asked` */
    struct dun_list_node link;      /* in `asked`, `unasked`, or the `followers` of another */
    struct dun_list_node by_age;    /* while it has waiters */
    struct dun_list followers;      /* reads that this one's page may make needless */
    bool joinable, asked;
    bool fills;  /* nobody waits for the page, which only extends the cache */
    bool direct; /* the cache could not be extended for this read */
    /* If it has followed another read: the lowest `after` among all that did. Else UINT64_MAX. */
    uint64_t fill_after;
    uint64_t request, since_ms;
    struct log_range range;
    struct edge_cookies waiters;
    struct log_page page; /* what has been received */
    uint64_t page_bytes;
    uint8_t name_len;
    char name[]; /* followed by range.after_name */
};

/* The watermark of the one group that has any; see client_watermark.c. */
struct edge_watermark {
    uint64_t epoch, seq; /* seq 0: there is none */
    uint64_t session;    /* the last one whose voter has reached it */
    /* The channels that lag: those that the voter excludes, and those that its next watermark covers. */
    struct dun_list excluded, recovering;
    uint32_t group;
    uint8_t root_len;
    char root[DUN_CHANNEL_MAX];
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
    uint64_t bulk_end;   /* the stream's offset after the last turn of bulk data */
    struct edge_resume { /* the pace at which the channels of earlier sessions are named */
        uint64_t end;    /* the stream's offset after the last of them */
        uint64_t bytes;  /* so many may be in flight */
        uint64_t timed,
            timed_ms; /* the offset that is being timed, or 0; and when it was written */
    } resume;
    uint32_t bulk_turn;   /* which kind of bulk data goes next */
    uint32_t split_group; /* of the publish that is being split */
    uint64_t split_end;   /* the stream's offset after the last part of a publish */
    uint64_t begun_ms, beat_ms;
    uint64_t echo_ms;  /* our newest packet that it has answered; at first the beginning */
    uint64_t alive_ms; /* its last sign that both directions work; at first the beginning */
    uint64_t trip_ms, lag_ms;
    uint64_t channels_lagging;
    uint64_t bus_bytes;          /* received since the last look for a better voter */
    int64_t skew_ms;             /* see edge_health */
    uint64_t look_ms, better_ms; /* the next look for a better voter; since when there is one */
    uint64_t probe_ms;           /* the earliest time for the next probes of all other voters */
    struct edge_probed {
        struct edge_peer voter;
        uint64_t at_ms; /* of the last probe; 0: this entry is free */
    } probed[DUN_VOTERS_MAX];

    bool ready, heard_ready; /* only a tick makes it ready, so that the node can act first */
    uint64_t ready_ms;       /* as alive_ms, of any voter that was ready; 0: never */
    uint64_t answered_ms;    /* when a ready voter last answered a probe */
    struct edge_state state;
    uint64_t clock_ms; /* the highest among the voter's groups, at state_ms */
    struct {
        uint64_t clock_ms; /* behind that one */
        uint64_t stamp_ms; /* a message since then was so far behind the group's clock */
    } behind[DUN_GROUPS_MAX];
    uint64_t time_ms, time_at_ms; /* the voters' time of day, and when we were told it */
    uint64_t state_ms, trim_ms;
    uint64_t moves, reads, casts_dropped;
    struct dun_log_throttle warned, warned_lag;

    struct edge_progress passed[DUN_GROUPS_MAX]; /* see EDGE_ALL_CURSORS */
    struct edge_watermark watermark;
    struct dun_map channels;
    /* The channels that this session has named, with the last used first; those that a client
     * waits for; and those of earlier sessions, which keep their order. */
    struct dun_list opened, wanted, unopened;
    struct dun_list opened_own; /* in place of `opened`, for the peers' own channels */
    bool wanted_last;           /* the last channel that was named came from the end of `wanted` */
    struct dun_list idle;       /* longest first */
    uint64_t cursor_bytes, cursor_bytes_max, unloaded, last_id;

    struct dun_map questions, requests;
    struct dun_list asked, unasked, unasked_syncs, questions_by_age;
    uint32_t waiter_count, syncs_asked;
    uint32_t pages_begun; /* reads that have received an item */
    uint64_t paged_ms;    /* when a part of any page last arrived */
    bool newest_is_next;  /* in a long queue of reads; see next_unasked() */
};

static inline struct dun_slice edge_question_name(const struct edge_question *q)
{
    return dun_slice(q->name, q->name_len);
}

static inline bool edge_client_has_contact(const struct edge_client *c)
{
    return c->connected && c->serial != 0;
}

static inline void edge_client_write(struct edge_client *c, const struct edge_frame *f)
{
    DUN_ASSERT(f->type <= EDGE_F_CAST);
    DUN_ASSERT(c->connected);
    edge_stream_write(&c->stream, f);
}

/* client_watermark.c */
/* Errors: DUN_E_MALFORMED. */
dun_err edge_watermark_take(struct edge_client *c, const struct edge_frame *f) DUN_MUST_USE;
void edge_watermark_take_lag(struct edge_client *c, struct edge_channel *ch,
                             const struct edge_frame *f);
/* Call it before the cache of @ch goes to the POSITION @f. */
void edge_watermark_before_position(struct edge_client *c, struct edge_channel *ch,
                                    const struct edge_frame *f);
void edge_watermark_rewind(struct edge_client *c); /* the session has ended */
void edge_watermark_end(struct edge_client *c);    /* no voter sends any */

/* client_channel.c */
void edge_cookies_add(struct edge_cookies *list, uint64_t cookie);
struct edge_channel *edge_channel_find(const struct edge_client *c, uint64_t id);
struct edge_channel *edge_channel_named(const struct edge_client *c, struct dun_slice name);
/* @m goes into the cache, and the last STATE may be from before it. */
void edge_note_stamp(struct edge_client *c, uint32_t group, const struct store_msg *m);
struct store_msg *edge_frame_message(struct dun_slice channel, const struct edge_frame *f);
/* A POSITION, GONE, MISSED, LAG or MESSAGE. Errors: DUN_E_MALFORMED. */
dun_err edge_channels_take(struct edge_client *c, const struct edge_frame *f) DUN_MUST_USE;
/* Names @ch to the voter, unless this session has done so. @ch may be NULL. */
void edge_channel_send(struct edge_client *c, struct edge_channel *ch);
void edge_channels_send_wanted(struct edge_client *c); /* one of `wanted` */
void edge_channels_resume(struct edge_client *c);      /* the next channel, or else RESUMED */
void edge_channels_tick(struct edge_client *c);
void edge_channels_destroy(struct edge_client *c);

/* client_read.c */
/* An ITEM or PAGE. Errors: DUN_E_MALFORMED. */
dun_err edge_reads_take(struct edge_client *c, const struct edge_frame *f) DUN_MUST_USE;
bool edge_reads_are_due(const struct edge_client *c);
void edge_reads_send(struct edge_client *c);   /* the next one that is due */
void edge_reads_rewind(struct edge_client *c); /* the session has ended */
void edge_reads_tick(struct edge_client *c);
void edge_reads_destroy(struct edge_client *c);

/* client_send.c */
struct edge_header edge_client_header(const struct edge_client *c);
void edge_client_send_packet(struct edge_stream *stream);

/* client_voter.c */
void edge_voter_restart(struct edge_client *c); /* a new session with the same voter */
void edge_voter_give_up(struct edge_client *c, const char *why);
void edge_voter_heard(struct edge_client *c, const struct edge_header *h);
void edge_voter_probed(struct edge_client *c, const char *name, const struct edge_header *h);
void edge_voter_watch(struct edge_client *c); /* probes the others, or moves, if that is due */
void edge_voter_tick(struct edge_client *c);

#endif
