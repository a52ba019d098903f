/* transport/presence/query.h: presence queries to all workers of all peers; see query.c. */
#ifndef DUN_TRANSPORT_PRESENCE_QUERY_H
#define DUN_TRANSPORT_PRESENCE_QUERY_H

#include "transport/hub/cursor/sub.h"
#include "transport/presence/row.h"

/* What is asked, about which subject, and the type of the rows (row.h). The numbers are on the
 * wire. */
enum query_kind {
    QUERY_PRESENCE = 0,    /* a channel: a struct hub_client for each of its clients */
    QUERY_STATS = 1,       /* a channel: the number of its clients and users */
    QUERY_INFO = 2,        /* no subject: a struct query_node for each peer */
    QUERY_CONTROL = 3,     /* what control_write() wrote: the number of clients that it affected */
    QUERY_CHANNELS = 4,    /* a pattern with *, or none for all: struct row_channel */
    QUERY_CONNECTIONS = 5, /* what query_write_connections() wrote: struct row_connection */
    QUERY_SOME_CHANNELS =
        6,                  /* no subject: struct row_channel, also of channels with only history */
    QUERY_SOME_CLIENTS = 7, /* no subject: struct row_connection */
    /* An MQTT client id, a NUL, and the subject of QUERY_CONNECTIONS: struct row_connection */
    QUERY_DEVICE = 8,
    QUERY_KIND_MAX = QUERY_DEVICE
};

/* A sample is a list whose work and length do not grow with the number of channels or clients. It
 * counts the rows that it leaves out. */
static inline bool query_is_sample(enum query_kind kind)
{
    return kind == QUERY_SOME_CHANNELS || kind == QUERY_SOME_CLIENTS;
}

/* Appends the subject of QUERY_CONNECTIONS. An empty @channel or @user matches all. */
void query_write_connections(struct dun_buf *out, struct dun_slice channel, struct dun_slice user);

enum {
    QUERY_LIST_MAX = 4 << 20,     /* bytes of a list of clients; longer ones are refused */
    QUERY_SAMPLE_ROWS = 300,      /* shared evenly among all workers, but each may list one */
    QUERY_SAMPLE_MAX = 512 << 10, /* bytes of a sample's rows, with however many workers */
    QUERY_VERSION_MAX = 63
};

struct query_node {
    struct dun_slice name, version;
    uint64_t clients, users, channels, subs, uptime_s;
};

struct query_answer {
    enum query_kind kind;
    bool partial;            /* it lacks a peer that may have clients */
    uint64_t clients, users; /* for STATS; for CONTROL, the clients affected */
    struct dun_slice rows;   /* of the type that the kind has */
    uint64_t omitted; /* rows that a sample leaves out; for channels, only whether it is 0 counts */
    const struct query_node *nodes; /* for INFO */
    uint32_t node_count;
};

/* Appends the answer in the format of a protocol. Callers with the same function share the text. */
typedef void (*query_encode_fn)(const struct query_answer *a, struct dun_buf *out);
/* DUN_OK: @text is the answer, borrowed. DUN_E_FULL: the list is too long. */
typedef void (*query_answer_fn)(struct session *s, uint32_t id, enum query_kind kind, dun_err e,
                                struct dun_blob *text);

/* Calls @done before this returns, if a recent answer is kept, or later. A session that is not
 * a client counts as the server API, whose queries go first.
 * Errors, @done is not called then: DUN_E_OVERLOADED. */
dun_err query_ask(struct session *s, uint32_t id, enum query_kind kind, struct dun_slice subject,
                  query_encode_fn encode, query_answer_fn done) DUN_MUST_USE;
/* Starts waiting queries, after all input was processed. true: some must wait; call again. */
bool query_begin(struct hub *h);
void query_on_ask(struct hub *h, const char *from_name, struct mp_reader *r);
void query_on_tell(struct hub *h, const char *from_name, struct mp_reader *r);
void query_on_receipt(struct hub *h, const char *from_name, struct mp_reader *r);
void query_on_delegate(struct hub *h, const char *from_name, struct mp_reader *r);
void query_on_result(struct hub *h, const char *from_name, struct mp_reader *r);
void query_on_pending(struct hub *h, const char *from_name, struct mp_reader *r);
/* The results so far about the channel of @sub are too old for its client; see query.c (2). */
void query_expire_for(struct sub *sub);
/* A join or leave in @channel was pushed, so its results so far are too old for the receivers. */
void query_outdate(struct hub *h, struct dun_slice channel);
void query_tick(struct hub *h);
void query_forget(struct session *s); /* drops its queries */
void query_check(const struct hub *h);
void query_deinit(struct hub *h);

#endif
