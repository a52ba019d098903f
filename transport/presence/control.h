/* transport/presence/control.h: what the server API does to clients, wherever they are connected.
 * How: a control command goes to all workers of all peers as a query (query.h), and the result is
 * the number of clients that it affected.
 * A caller repeats a command for seconds after a peer's death. So it may say when it was called, and
 * the command then spares what was issued later. */
#ifndef DUN_TRANSPORT_PRESENCE_CONTROL_H
#define DUN_TRANSPORT_PRESENCE_CONTROL_H

#include "transport/hub/hub.h"

enum control_kind { CONTROL_DISCONNECT, CONTROL_UNSUBSCRIBE, CONTROL_SUBSCRIBE, CONTROL_REFRESH };

enum {
    CONTROL_MAX = 8 * 1024,  /* encoded */
    CONTROL_REASON_MAX = 123 /* of a WebSocket's close frame */
};

struct control {
    enum control_kind kind;
    /* Whose connections. Each may be empty, and then matches all, but not all three. */
    struct dun_slice user, client;
    struct dun_slice session; /* a key of hub/bus/relay.h */
    struct dun_slice keep;    /* DISCONNECT: ids that stay, each behind a byte with its length */
    struct dun_slice channel; /* UNSUBSCRIBE, SUBSCRIBE */
    uint16_t code;            /* DISCONNECT: of the close */
    struct dun_slice reason;  /* likewise; text */
    /* A JSON object, which the protocol reads for SUBSCRIBE and REFRESH. The others may have none.
     * Its member `called` (call_time.h) travels here because older peers ignore it, whereas they
     * would drop a command with a further element. */
    struct dun_slice terms;
};

/* Appends the command as the subject of a query. @number is random, so no two share a result. */
void control_write(const struct control *o, uint64_t number, struct dun_buf *out);
/* Carries out what control_write() wrote, for the clients of this worker. Returns how many it
 * concerned; 0 also if @bytes are malformed. A repeat, which comes when an edge changes voters, has
 * the same result and no effect. Not while input is processed. */
uint64_t control_run(struct hub *h, struct dun_slice bytes);
/* How many clients control_run() would look at. */
uint32_t control_cost(const struct hub *h, struct dun_slice bytes);
void control_tick(struct hub *h);
void control_deinit(struct hub *h);

#endif
