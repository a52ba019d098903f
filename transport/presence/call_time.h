/* transport/presence/call_time.h: the member `called` of a control command, which says when the
 * application made the call that this request carries or repeats. */
#ifndef DUN_TRANSPORT_PRESENCE_CALL_TIME_H
#define DUN_TRANSPORT_PRESENCE_CALL_TIME_H

#include "transport/codec/json_obj.h"

struct call_time {
    uint64_t at_ms;  /* Unix time, by the caller's clock */
    uint64_t ago_ms; /* before this request was sent */
};

/* Errors: DUN_E_UNKNOWN @body is no JSON object with that member; DUN_E_MALFORMED. */
DUN_MUST_USE dun_err call_time_read(struct dun_slice body, struct call_time *out);
/* Appends a JSON object that has only that member. */
void call_time_write(struct dun_buf *b, const struct call_time *t);

#endif
