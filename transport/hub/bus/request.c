/* transport/hub/bus/request.c: see the header. */
#include "transport/hub/bus/request.h"

#include "base/assert.h"
#include "transport/hub/conn/session_io.h"

struct bus_request {
    struct dun_map_node node; /* in hub.bus.requests; its hash is the id */
    struct session *s;
    enum bus_type reply;
    uint64_t due_ms;
    request_handler done;
};

uint64_t request_begin(struct session *s, enum bus_type reply, uint32_t wait_ms,
                       request_handler done)
{
    DUN_ASSERT(s->extra->request == NULL);
    struct bus_request *r = session_extra(s)->request = dun_malloc(sizeof *r);
    *r = (struct bus_request){
        .s = s, .reply = reply, .due_ms = s->hub->now_ms + wait_ms, .done = done};
    /* The id is random, because a reply reaches all workers of the peer. */
    dun_map_insert(&s->hub->bus.requests, &r->node, dun_prng_next(&s->hub->prng));
    return r->node.hash;
}

struct session *request_find(const struct hub *h, enum bus_type reply, uint64_t id)
{
    const struct bus_request *r =
        DUN_ITEM(dun_map_get(&h->bus.requests, id), struct bus_request, node);
    return r != NULL && r->reply == reply && r->s->phase == SESSION_OPEN ? r->s : NULL;
}

void request_extend(struct session *s, uint32_t wait_ms)
{
    s->extra->request->due_ms = s->hub->now_ms + wait_ms;
}

void request_drop(struct session *s)
{
    if (s->extra->request == NULL) return;
    dun_map_remove(&s->hub->bus.requests, &s->extra->request->node);
    dun_free(s->extra->request);
    session_extra(s)->request = NULL;
}

static void finish(struct session *s, bool replied)
{
    request_handler done = s->extra->request->done;
    request_drop(s);
    if (s->phase == SESSION_OPEN) done(s, replied);
}

void request_complete(struct session *s)
{
    finish(s, true);
}

/* A handler may begin the session's next request, so the walk only collects the overdue sessions. */
void request_tick(struct hub *h)
{
    struct dun_buf late = {0};
    DUN_MAP_EACH (r, &h->bus.requests, struct bus_request, node)
        if (r->due_ms <= h->now_ms) dun_buf_add(&late, &r->s, sizeof(struct session *));
    for (size_t i = 0; i < late.len / sizeof(struct session *); i++)
        finish(((struct session **)(void *)late.data)[i], false);
    dun_buf_deinit(&late);
}
