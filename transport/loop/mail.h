/* transport/loop/mail.h: hands messages to the workers that have subscribers for them.
 * Why: they share one list, so that each further worker costs an inbox item, not a copy.
 * Threads: any, but the batches of a channel have to come from one. */
#ifndef DUN_TRANSPORT_LOOP_MAIL_H
#define DUN_TRANSPORT_LOOP_MAIL_H

#include "transport/loop/worker.h"

struct loop_batch *loop_batch_create(uint32_t max);             /* room for so many messages */
void loop_batch_add(struct loop_batch *b, struct store_msg *m); /* takes a reference of its own */
/* Consumes @b. @workers: a bit for each. A worker without room for it compares all its cursors with the logs instead. */
void loop_batch_send(struct loop *l, struct loop_batch *b, uint64_t workers);

#endif
