/* transport/hub/conn/backend.c: see the header. */
#include "transport/hub/conn/backend.h"

#include "base/alloc.h"
#include "base/assert.h"
#include "transport/hub/conn/session_io.h"
#include "transport/hub/options.h"

_Static_assert((int)COUNTER_SLOTS_BY_BACKEND == (int)BACKEND_KINDS, "each is counted");

struct backend_request {
    struct hub *hub;
    struct backend_request **slot;
    enum backend_kind kind;
    backend_answer_fn done;
    void *owner, *handle;
    uint64_t asked_s;
};

const char *backend_name(enum backend_kind kind)
{
    static const char *const names[BACKEND_KINDS] = {"connect", "refresh", "subscribe",
                                                     "publish", "rpc",     "events"};
    return names[kind];
}

const char *backend_read_verdict(enum backend_kind kind, dun_err e, struct dun_slice body,
                                 struct dun_buf *scratch, struct verdict *out)
{
    bool grants = kind != BACKEND_PUBLISH && kind != BACKEND_RPC;
    const char *wrong = e == DUN_OK ? verdict_read(body, grants, scratch, out) : NULL;
    if (e != DUN_OK || wrong != NULL)
        *out = (struct verdict){.kind = VERDICT_ERROR, .temporary = true};
    return wrong;
}

struct json_obj backend_begin_body(const struct session *s, const char *transport,
                                   const char *format, struct dun_buf *body)
{
    char id[HUB_CLIENT_ID_MAX], address[DUN_IP_TEXT_MAX + 1];
    struct hub_client who;
    struct json_obj o = json_obj_begin(body);
    s->proto->identify(s, id, &who);
    json_obj_text(&o, "client", who.id);
    json_obj_text(&o, "transport", dun_slice_str(transport));
    json_obj_text(&o, "protocol", dun_slice_str(format));
    json_obj_text(&o, "encoding", dun_slice_str("json"));
    json_obj_text(&o, "address", dun_slice_str(dun_ip_print(&s->ip, address)));
    return o;
}

dun_err backend_ask(struct hub *h, struct backend_request **slot, enum backend_kind kind,
                    struct dun_slice headers, struct dun_slice body, backend_answer_fn done,
                    void *owner)
{
    const struct hub_backend *b = &h->ops.backend;
    DUN_ASSERT(*slot == NULL && h->options->backend.urls[kind] != NULL);
    struct backend_request *r = dun_malloc(sizeof *r);
    *r = (struct backend_request){h, slot, kind, done, owner, NULL, h->wall_ms / 1000};
    r->handle = b->post(b->ctx, kind, headers, body, r);
    counter_add(&h->counters, COUNTER_ASKED + kind, 1);
    if (r->handle == NULL) {
        counter_add(&h->counters, COUNTER_UNANSWERED + kind, 1);
        dun_free(r);
        return DUN_E_OVERLOADED;
    }
    *slot = r;
    return DUN_OK;
}

void backend_move(struct backend_request **from, struct backend_request **to,
                  backend_answer_fn done, void *owner)
{
    struct backend_request *r = *from;
    DUN_ASSERT(r != NULL && *to == NULL);
    *from = NULL;
    *to = r;
    r->slot = to;
    r->done = done;
    r->owner = owner;
}

enum backend_kind backend_kind_of(const struct backend_request *r)
{
    return r->kind;
}

void backend_cancel(struct backend_request **slot)
{
    if (*slot == NULL) return;
    (*slot)->hub->ops.backend.cancel((*slot)->handle);
    dun_free(*slot);
    *slot = NULL;
}

const char *backend_answered(struct backend_request *r, dun_err e, struct dun_slice body)
{
    DUN_ASSERT(*r->slot == r);
    *r->slot = NULL;
    r->hub->backend_asked_s = r->asked_s;
    const char *wrong = r->done(r->owner, r->kind, e, body);
    if (e != DUN_OK || wrong != NULL)
        counter_add(&r->hub->counters, COUNTER_UNANSWERED + r->kind, 1);
    dun_free(r);
    return wrong;
}
