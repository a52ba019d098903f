/* transport/protocol/centrifuge/centrifuge_backend.h: asks the application's backend about a client.
 * How: a command that needs the backend stays at the head of the session's backlog, and those
 * behind it wait. When the answer comes, the command runs again, now with a verdict. So commands
 * keep their order, and every check is made on the present state.
 * The exception: subscribes to different channels do not depend on each other, and an SDK sends all
 * of them at once and waits only 5 s. So a subscribe is parked until its answer comes, and further
 * subscribes and pongs pass it. All other commands wait until none is parked. */
#ifndef DUN_TRANSPORT_PROTOCOL_CENTRIFUGE_BACKEND_H
#define DUN_TRANSPORT_PROTOCOL_CENTRIFUGE_BACKEND_H

#include "transport/codec/verdict.h"
#include "transport/protocol/centrifuge/centrifuge_conn.h"

/* Keeps the headers of the client's request that the backend is to get. */
void centrifuge_backend_keep_headers(struct session *s, const struct http_request *req);
/* Likewise those in its connect. A real header wins. */
void centrifuge_backend_keep_emulated(struct session *s, const struct cmd_connect *c);

/* The backend's result for @c, valid while @c runs. NULL: the caller has nothing more to do, as the
 * backend is being asked, or the client was told its refusal. */
const struct verdict *centrifuge_backend_result(struct session *s, enum backend_kind kind,
                                                const struct cmd *c);
/* May @c run now, although commands before it are parked? */
bool centrifuge_backend_may_pass(const struct session *s, const struct cmd *c);
/* @c, decoded from @bytes, has just asked the backend. false: it has to stay in the backlog. */
bool centrifuge_backend_park(struct session *s, const struct cmd *c, struct dun_slice bytes);
/* The bytes of the parked command whose verdict has just come; empty: there is none. */
struct dun_slice centrifuge_backend_unparked(const struct session *s);
void centrifuge_backend_drop_parked(struct session *s);

/* Is this client to renew its token itself? */
bool centrifuge_backend_leaves_renewal(const struct session *s);
/* If the client's time is over, asks whether it may stay. */
void centrifuge_backend_refresh(struct session *s);
/* Chooses when to ask, after the connection's expiry was set. @before_s: the one before, or 0. */
void centrifuge_backend_plan_refresh(struct session *s, uint64_t before_s);

#endif
