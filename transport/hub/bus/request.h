/* transport/hub/bus/request.h: the sessions of a worker that wait for a reply on the bus.
 * (1) A session has at most one request.
 * (2) Its handler is called once, unless the request is dropped or the session ends first. */
#ifndef DUN_TRANSPORT_HUB_BUS_REQUEST_H
#define DUN_TRANSPORT_HUB_BUS_REQUEST_H

#include "transport/hub/bus/bus.h"

/* The request is gone by now. @replied is false if its deadline has passed. */
typedef void (*request_handler)(struct session *s, bool replied);

/* Returns the id that a message of the type @reply has to bring back. The caller sends the request. */
uint64_t request_begin(struct session *s, enum bus_type reply, uint32_t wait_ms,
                       request_handler done);
/* Returns the open session that waits for this reply, or NULL. */
struct session *request_find(const struct hub *h, enum bus_type reply, uint64_t id);
void request_extend(struct session *s, uint32_t wait_ms); /* the deadline counts from now */
void request_complete(struct session *s);                 /* the reply has come */
void request_drop(struct session *s);                     /* it need not have one */
void request_tick(struct hub *h);

#endif
