/* transport/protocol/admin/lists.c: see the header. */
#include "transport/protocol/admin/lists.h"

#include "base/assert.h"
#include "transport/protocol/api/api_call.h"
#include "transport/protocol/convert.h"

static void on_result(struct session *s, uint32_t id, enum query_kind kind, dun_err e,
                      struct dun_blob *result)
{
    (void)id;
    (void)kind;
    if (e != DUN_OK) {
        api_call_unavailable(s, "this peer is busy with other lists; try again");
    } else {
        struct json_obj reply = json_obj_begin(api_call_body(s));
        json_obj_key(&reply, "result");
        dun_buf_slice(reply.b, dun_blob_slice(result)); /* it includes the reply's closing brace */
        api_call_answer(s, 200);
    }
    session_resume(s);
}

void lists_send(struct session *s, enum query_kind kind)
{
    const struct hub *h = s->hub;
    DUN_ASSERT(query_is_sample(kind));
    (void)api_call_begin(s);
    if (h->mode.stale || !h->ops.readable(h->ops.ctx))
        api_call_unready(s);
    else if (query_ask(s, 0, kind, dun_slice("", 0), convert_query_json, on_result) != DUN_OK)
        api_call_unavailable(s, "this peer is busy with other lists; try again");
}
