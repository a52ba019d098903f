/* transport/protocol/centrifuge/centrifuge_conn.h: what the peer knows of a Centrifuge client, and its
 * replies. */
#ifndef DUN_TRANSPORT_PROTOCOL_CENTRIFUGE_CONN_H
#define DUN_TRANSPORT_PROTOCOL_CENTRIFUGE_CONN_H

#include "base/assert.h"
#include "base/rate.h"
#include "transport/hub/client.h"
#include "transport/protocol/centrifuge/centrifuge_framing.h"
#include "transport/protocol/identity.h"
#include "transport/protocol/ping.h"
#include "transport/protocol/ws.h"

/* The state that many clients never need. It is allocated while any of it is set. */
struct centrifuge_extra {
    struct relay *relay;     /* its `session`; NULL: it sends commands by its own connection */
    struct dun_blob *resume; /* the token of its request, until it is connected; see resume.h */
    struct dun_blob *data;   /* JSON for the answer to its connect; NULL = none */
    struct dun_blob *acl;    /* the claim; see hub/access/acl.h */
    struct dun_blob *meta, *headers; /* JSON, and lines of HTTP, for the backend; likewise */
    const struct verdict *verdict;   /* on the backlog's first command; see centrifuge_backend.h */
    uint64_t granted; /* the channels of its token, as a sum; see centrifuge_subs.c */
    struct centrifuge_joining *joining; /* see centrifuge_subs.h; NULL: connect is answered */
    struct dun_rate command_rate;
    struct centrifuge_parked *parked; /* a chain; see centrifuge_backend.h */
    struct dun_buf skips;             /* since the last ping; see centrifuge_offsets.c */
};

struct centrifuge_conn {
    struct proto_ws ws; /* first, see ws.h */
    const struct centrifuge_framing *framing;
    struct identity who;
    /* Never NULL: clients without their own share an empty one. Write through centrifuge_extra().
     */
    union {
        const struct centrifuge_extra *extra;
        struct centrifuge_extra *own_extra;
    };
    uint32_t ping_at_s, pong_due_s, refresh_at_s; /* monotonic */
    struct ping_plan pings;
    uint8_t pinged_intervals; /* see ping_in_burst() */
    bool connected : 1;
    bool refused : 1; /* connect was answered with an error, so the client has to close */
    bool awaits_pong : 1;
    bool asks_early : 1; /* the backend is asked at refresh_at_s, before the expiry */
    bool renews
        : 1; /* the client is told to bring a new token; else the backend is asked, if any */
};

struct centrifuge_conn *centrifuge_conn_create(void);
void centrifuge_conn_destroy(struct centrifuge_conn *c);
/* c->extra for writing. The pointer is valid until centrifuge_conn_trim(). */
struct centrifuge_extra *centrifuge_extra(struct centrifuge_conn *c);
void centrifuge_conn_trim(struct centrifuge_conn *c); /* frees the extra state, if none is set */

/* The tag of a subscription has the id of its command, and these. After the reply, the second in
 * which the client last got an offset replaces the id (centrifuge_offsets.h). */
static const uint64_t CENTRIFUGE_RECOVERING = 1ull << 32;
static const uint64_t CENTRIFUGE_ERROR_UNRECOVERED = 1ull << 33;
static const uint64_t CENTRIFUGE_BY_SERVER = 1ull << 34; /* also those by the API */
static const uint64_t CENTRIFUGE_BY_API = 1ull << 35;
static const uint64_t CENTRIFUGE_BY_TOKEN = 1ull << 36; /* which the client can renew */
enum { CENTRIFUGE_OFFSET_SHIFT = 37 };
static const uint64_t CENTRIFUGE_OFFSET =
    (1ull << 56) - (1ull << 37);       /* the low bits of that offset */
enum { CENTRIFUGE_SIGNER_SHIFT = 56 }; /* the top byte has access_grant.signer */

static inline struct centrifuge_conn *centrifuge_conn(const struct session *s)
{
    DUN_ASSERT(s->state != NULL);
    return s->state;
}

/* While a command runs, hub->command points to this, so that the log can say what was refused. */
struct centrifuge_running {
    const struct session *session;
    const struct cmd *cmd;
    struct dun_slice user; /* whom a refused connect has named */
};

/* Returns an empty name for a command without a channel. */
struct dun_slice centrifuge_channel_of(const struct cmd *c);

/* identify() of struct protocol. */
void centrifuge_conn_identify(const struct session *s, char id[HUB_CLIENT_ID_MAX],
                              struct hub_client *out);
/* A request of this client that relies on the namespace. */
struct access_request centrifuge_conn_request(const struct session *s, enum rights_right right,
                                              struct dun_slice channel);
/* Seconds until the backend is to be asked for more time; UINT32_MAX: never. */
uint32_t centrifuge_conn_refresh_in_s(const struct session *s);
/* Seconds until the connection is closed as expired; UINT32_MAX: never. */
uint32_t centrifuge_conn_left_s(const struct session *s);
/* Sets the next deadline: a ping, its pong, or the end of a token. */
void centrifuge_conn_arm(struct session *s);

/* Where to append a reply. It leaves with the other replies to the same input, or with the next
 * centrifuge_conn_flush(). */
struct dun_buf *centrifuge_conn_buffer(struct session *s);
enum { CENTRIFUGE_CONN_SHORT_MAX = 4 * 1024 /* a longer reply gets a message of its own */ };
/* An error refuses a client that is not connected. It closes then; its other commands are ignored.
 */
void centrifuge_conn_reply(struct session *s, const struct cmd_result *r);
void centrifuge_conn_fail(struct session *s, uint32_t id, enum cmd_error code);
/* Fails a command with the error @e of access_decide(). */
void centrifuge_conn_refuse(struct session *s, uint32_t id, struct dun_slice channel,
                            enum rights_right right, dun_err e);
void centrifuge_conn_flush(struct session *s);
/* Sends it at once, after the replies. */
void centrifuge_conn_push(struct session *s, const struct cmd_push *p);
/* Ends the session with this code and its text. */
void centrifuge_conn_close(struct session *s, enum cmd_close why);
/* Likewise with a code of the application. @reason: at most CONTROL_REASON_MAX bytes. */
void centrifuge_conn_end(struct session *s, uint16_t code, struct dun_slice reason);

#endif
