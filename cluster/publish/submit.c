/* cluster/publish/submit.c: publishes of local clients, until they are applied here.
 * Why: the primary may be another peer, and may change before the operation commits. So a submit
 * waits at the peer of its client. That peer sends it to the group's primary, if need be again, and
 * answers it when it applies the operation itself. Copies do no harm: the store applies a request
 * (origin, number) once.
 * (1) At most max_inflight submits of a group and DUN_PENDING_MAX in all wait, and no more bytes
 *     than log_bytes_max for a group and DUN_PENDING_BYTES_MAX.
 * (2) Every accepted submit is answered once: applied, refused or timed out.
 * (3) It is answered as refused only if no copy of it can be in any log.
 * (4) A submit waits here until there is room for it to the primary (flow.h), and while the group
 *     has a backlog (node_take.c).
 * (5) Submits are sent in order. If one has to be sent again, so are all after it.
 * An edge sends its submits to its voter instead, and is told their results. */
#include "cluster/node_internal.h"

#include "base/alloc.h"
#include "base/assert.h"

#include <stdio.h>

static struct node_pending *slot(const struct node_queue *q, uint64_t request)
{
    DUN_ASSERT(q->capacity != 0);
    return &q->slots[request & (q->capacity - 1)];
}

static void queue_grow(struct node_queue *q)
{
    DUN_ASSERT(q->capacity < DUN_INFLIGHT_MAX);
    DUN_ASSERT(q->next - q->first == q->capacity);
    struct node_queue old = *q;
    q->capacity = old.capacity == 0 ? 16 : old.capacity * 2;
    q->slots = dun_calloc(q->capacity, sizeof *q->slots);
    for (uint64_t r = old.first; r < old.next; r++)
        *slot(q, r) = *slot(&old, r);
    dun_free(old.slots);
}

static struct node_pending *find(struct node *n, uint32_t group, uint64_t request)
{
    DUN_ASSERT(group < n->config.group_count);
    struct node_queue *q = &n->queues[group];
    if (request < q->first || request >= q->next) return NULL;
    struct node_pending *p = slot(q, request);
    return p->op != NULL ? p : NULL;
}

static void answer(struct node *n, uint32_t group, struct node_pending *p, struct node_reply reply)
{
    DUN_ASSERT(p->op != NULL);
    DUN_ASSERT(n->queues[group].bytes >= p->op->len);
    struct node_queue *q = &n->queues[group];
    reply.cookie = p->cookie;
    if (p->cookie != NODE_COOKIE_NONE) node_out_reply(n, &reply);
    q->bytes -= p->op->len;
    n->pending_bytes -= p->op->len;
    dun_blob_unref(p->op);
    p->op = NULL;
    DUN_ASSERT(n->pending_count > 0);
    n->pending_count--;
    while (q->first < q->next && slot(q, q->first)->op == NULL)
        q->first++;
    if (q->unsent < q->first) q->unsent = q->first;
}

/* We wait no longer. If no primary has a copy, the submit is refused; otherwise its outcome is
 * unknown. */
static void give_up(struct node *n, uint32_t group, struct node_pending *p)
{
    DUN_ASSERT(p->op != NULL);
    bool busy = n->edge.cached ? edge_client_is_ready(n->edge.client)
                               : n->contact && !vsr_moving(n->groups[group]);
    dun_err err = p->sends != 0 ? DUN_E_TIMEOUT : busy ? DUN_E_OVERLOADED : DUN_E_UNREADY;
    answer(n, group, p, (struct node_reply){.err = err});
}

/* The last request before @request that still waits; 0: none. */
static uint64_t waiting_before(const struct node_queue *q, uint64_t request)
{
    while (request > q->first)
        if (slot(q, --request)->op != NULL) return request;
    return 0;
}

static bool forward(struct node *n, uint32_t group, const struct node_request *r,
                    const struct dun_blob *op)
{
    struct outbox *o = &n->shared.outbox;
    uint32_t primary = vsr_primary(n->groups[group]);
    if (n->shared.boots[primary] == 0 || !outbox_room(o, primary)) return false;
    struct wire_frame f;
    f.group = group;
    f.bytes = dun_blob_slice(op);
    f.request = r->after;
    wire_write_forward(outbox_frames(o, primary), &f);
    n->queues[group].written = outbox_written(o, primary);
    outbox_wrote(o, primary);
    return true;
}

static bool send_to_voter(struct node *n, uint32_t group, struct node_pending *p)
{
    struct node_queue *q = &n->queues[group];
    struct dun_slice bytes = dun_blob_slice(p->op);
    struct store_op op;
    if (rules_edge_repeats_as_new(p->sends) && store_op_decode(bytes, &op) == DUN_OK) {
        op.request += DUN_INFLIGHT_MAX;
        n->scratch.len = 0;
        store_op_encode(&op, &n->scratch);
        bytes = dun_buf_view(&n->scratch);
    }
    if (!edge_client_publish(n->edge.client, group, waiting_before(q, p->request), bytes))
        return false;
    q->written = edge_client_written(n->edge.client);
    p->sends++;
    p->sent_ms = n->shared.now_ms;
    return true;
}

/* Hands one submit to the group's primary. false: it has to wait. */
static bool dispatch(struct node *n, uint32_t group, struct node_pending *p)
{
    DUN_ASSERT(p->op != NULL);
    if (n->edge.cached) return send_to_voter(n, group, p);
    const struct vsr *v = n->groups[group];
    const struct node_queue *q = &n->queues[group];
    struct node_request r = {.origin_id = n->origin_id,
                             .number = p->request,
                             .unanswered = q->first,
                             .born_ms = p->born_ms,
                             .after = waiting_before(q, p->request)};
    if (vsr_is_primary(v) ? node_take(n, group, &r, p->op) != DUN_OK
                          : !forward(n, group, &r, p->op))
        return false;
    p->sends++;
    p->sent_ms = n->shared.now_ms;
    return true;
}

static bool arrived(const struct node *n, uint32_t group)
{
    if (n->edge.cached) return edge_client_arrived(n->edge.client, n->queues[group].written);
    return outbox_arrived(&n->shared.outbox, vsr_primary(n->groups[group]),
                          n->queues[group].written);
}

/* Would the primary refuse more? After one refusal, those of the copies behind it come first. */
static bool pushed_back(const struct node *n, uint32_t group)
{
    const struct node_queue *q = &n->queues[group];
    uint64_t now_ms = n->shared.now_ms;
    if (q->refused_ms != 0 && (now_ms - q->refused_ms < NODE_TICK_MS || !arrived(n, group)))
        return true;
    return q->first < q->unsent && now_ms - slot(q, q->first)->sent_ms > node_take_backlog_ms(n);
}

/* Submits are sent again whenever *@view changes. false: they cannot be sent now. */
static bool route(const struct node *n, uint32_t group, struct vsr_view *view)
{
    if (n->edge.cached) {
        *view = (struct vsr_view){.num = edge_client_session(n->edge.client)};
        return view->num != 0;
    }
    *view = vsr_view(n->groups[group]);
    return vsr_status(n->groups[group]) == VSR_NORMAL;
}

/* Sends waiting submits in order, as long as the primary takes them. */
static void feed(struct node *n, uint32_t group)
{
    DUN_ASSERT(n->queues[group].unsent >= n->queues[group].first);
    DUN_ASSERT(n->queues[group].unsent <= n->queues[group].next);
    struct node_queue *q = &n->queues[group];
    struct vsr_view view;
    if (!route(n, group, &view)) return;
    if (vsr_view_cmp(view, q->view) != 0) {
        q->view = view;
        q->unsent = q->first;
        q->refused_ms = q->retries = 0;
    }
    if (q->unsent == q->next || pushed_back(n, group)) return;
    q->refused_ms = 0;
    while (q->unsent < q->next) {
        struct node_pending *p = slot(q, q->unsent++);
        if (p->op == NULL) continue;
        /* So near to its deadline it would cost the work, and its outcome would be unknown. */
        if (p->sends == 0 && n->shared.now_ms + n->config.submit_timeout_ms / 5 > p->deadline_ms) {
            give_up(n, group, p);
        } else if (!dispatch(n, group, p)) {
            q->unsent--;
            break;
        }
    }
    node_drain(n);
}

static dun_err check(const struct node *n, const struct node_event *ev)
{
    if (ev->submit.channel.len == 0 || ev->submit.data.len == 0) return DUN_E_MALFORMED;
    if (ev->submit.channel.len > DUN_CHANNEL_MAX || ev->submit.key.len > DUN_KEY_MAX ||
        ev->submit.data.len > DUN_PAYLOAD_MAX || ev->submit.tags.len > DUN_TAGS_MAX ||
        ev->submit.info.len > DUN_INFO_MAX)
        return DUN_E_TOO_BIG;
    const struct edge_client *edge = n->edge.cached ? n->edge.client : NULL;
    bool ready = edge != NULL ? edge_client_is_ready(edge) : node_may_be_read(n) && n->contact;
    if (!ready || n->draining) return DUN_E_UNREADY;
    if (n->pending_count >= DUN_PENDING_MAX || n->pending_bytes >= DUN_PENDING_BYTES_MAX)
        return DUN_E_OVERLOADED;
    if (ev->submit.key.len == 0) return DUN_OK;
    bool full =
        edge != NULL ? edge_client_state(edge)->keys_full : store_keys_full(n->config.store);
    return full ? DUN_E_OVERLOADED : DUN_OK;
}

/* The store keeps this blob. If the estimate of its size would waste much, it is copied to fit. */
static struct dun_blob *encode(struct node *n, const struct store_op *op)
{
    enum { SMALL_BYTES = 256, FIELDS_BYTES = 72 /* numbers and lengths, at most */ };
    size_t len = op->publish.channel.len + op->publish.key.len + op->publish.data.len +
                 op->publish.tags.len + op->publish.info.len;
    if (len < SMALL_BYTES || !store_publish_is_plain(&op->publish.options)) {
        n->scratch.len = 0;
        store_op_encode(op, &n->scratch);
        return dun_blob_copy(n->scratch.data, n->scratch.len);
    }
    struct dun_buf b = {0};
    dun_blob_begin(&b, len + FIELDS_BYTES);
    store_op_encode(op, &b);
    return dun_blob_take(&b);
}

dun_err node_submit(struct node *n, const struct node_event *ev)
{
    dun_err e = check(n, ev);
    if (e != DUN_OK) return e;
    uint32_t group = store_group_of(ev->submit.channel, n->config.group_count);
    struct node_queue *q = &n->queues[group];
    if (q->next - q->first >= n->shared.max_inflight || q->bytes >= n->config.log_bytes_max)
        return DUN_E_OVERLOADED;
    uint64_t clock_ms =
        n->edge.cached ? edge_client_clock(n->edge.client, group) : vsr_clock(n->groups[group]);
    struct store_op op = {.type = STORE_OP_PUBLISH,
                          .origin = STORE_ORIGIN_BY_ID,
                          .origin_boot = n->origin_id,
                          .request = q->next,
                          .unanswered = q->first,
                          .born_ms = clock_ms & STORE_BORN_MS_MAX};
    op.publish.channel = ev->submit.channel;
    op.publish.key = ev->submit.key;
    op.publish.data = ev->submit.data;
    op.publish.tags = ev->submit.tags;
    op.publish.info = ev->submit.info;
    op.publish.options = ev->submit.options;
    if (q->next - q->first == q->capacity) queue_grow(q);
    struct node_pending *p = slot(q, q->next);
    *p = (struct node_pending){.cookie = ev->submit.cookie,
                               .request = q->next,
                               .born_ms = op.born_ms,
                               .deadline_ms = ev->now_ms + n->config.submit_timeout_ms,
                               .op = encode(n, &op)};
    q->next++;
    q->bytes += p->op->len;
    n->pending_bytes += p->op->len;
    n->pending_count++;
    n->active_ms = n->shared.now_ms;
    node_touch(n, group);
    feed(n, group);
    return DUN_OK;
}

dun_err node_submit_own(struct node *n, const char *prefix, uint32_t group)
{
    char name[32];
    uint32_t number = 0;
    do {
        (void)snprintf(name, sizeof name, "%s%u", prefix, number++);
    } while (store_group_of(dun_slice_str(name), n->config.group_count) != group);
    struct node_event ev = {.type = NODE_EV_SUBMIT, .now_ms = n->shared.now_ms};
    ev.submit.cookie = NODE_COOKIE_NONE;
    ev.submit.channel = dun_slice_str(name);
    ev.submit.data = dun_slice_str("0");
    return node_submit(n, &ev);
}

void node_submit_applied(struct node *n, const struct vsr_applied *a)
{
    DUN_ASSERT(a->group < n->config.group_count);
    const struct store_result *r = &a->result;
    if (r->request == 0 || r->origin != STORE_ORIGIN_BY_ID || r->origin_boot != n->origin_id)
        return;
    struct node_pending *p = find(n, a->group, r->request);
    if (p == NULL) return;
    n->queues[a->group].applied_ms = n->shared.now_ms;
    n->queues[a->group].retries = 0;
    /* STALE: applied before, through a snapshot or an earlier copy; its position may be known. */
    dun_err err = r->err == DUN_E_STALE ? DUN_OK : r->err;
    /* The group has refused this copy. Another one may be in the log of an earlier view, and commit if
     * the majority is lost. A single copy follows the same operations in every log that has it, so
     * it is refused in all. */
    if (err != DUN_OK && p->sends != 1) err = DUN_E_TIMEOUT;
    uint64_t seq = r->seq == STORE_SEQ_SKIPPED ? 0 : r->seq;
    answer(
        n, a->group, p,
        (struct node_reply){.err = err, .duplicate = r->duplicate, .seq = seq, .epoch = r->epoch});
}

void node_submit_refused(struct node *n, uint32_t group, uint64_t request, dun_err err)
{
    DUN_ASSERT(group < n->config.group_count);
    struct node_queue *q = &n->queues[group];
    struct node_pending *p = find(n, group, request);
    if (p == NULL || p->sends == 0) return;
    /* If an earlier copy may still commit, the client must not be told of a refusal. */
    if (--p->sends == 0 && err == DUN_E_OVERLOADED) {
        answer(n, group, p, (struct node_reply){.err = err});
    } else if (request < q->unsent && (n->edge.cached || !vsr_is_primary(n->groups[group]))) {
        q->unsent = err == DUN_E_MORE ? q->first : request;
        q->refused_ms = node_stamp(n);
    }
}

void node_submit_outcome(struct node *n, const struct edge_frame *f)
{
    uint32_t group = (uint32_t)f->group;
    dun_err err = (dun_err) - (int)f->err;
    if (f->type == EDGE_F_VIEW) n->queues[group].view = (struct vsr_view){0};
    if (f->type == EDGE_F_REFUSE) node_submit_refused(n, group, f->request, err);
    if (f->type != EDGE_F_RESULT) return;
    struct vsr_applied a = {.group = group,
                            .result = {.err = err,
                                       .duplicate = (f->flags & EDGE_FLAG_DUPLICATE) != 0,
                                       .origin = STORE_ORIGIN_BY_ID,
                                       .origin_boot = n->origin_id,
                                       .request = f->request,
                                       .seq = f->seq,
                                       .epoch = f->epoch}};
    node_submit_applied(n, &a);
}

/* Has the oldest submit been lost on its way? Not while others are applied, or copies are still on
 * their way. Nor while we fetch the log: the result may be in the part that is missing. */
static bool retry_due(const struct node *n, uint32_t group)
{
    const struct node_queue *q = &n->queues[group];
    const struct vsr *v = n->groups[group];
    bool waits = vsr_status(v) != VSR_NORMAL || vsr_fetching(v) || vsr_is_primary(v);
    if (q->first == q->unsent || (waits && !n->edge.cached)) return false;
    uint64_t since_ms = slot(q, q->first)->sent_ms;
    if (since_ms < q->applied_ms) since_ms = q->applied_ms;
    uint64_t wait_ms = (uint64_t)NODE_RETRY_MS << q->retries;
    return arrived(n, group) && vsr_waited_ms(&n->shared, since_ms) >= wait_ms;
}

static void queue_tick(struct node *n, uint32_t group)
{
    struct node_queue *q = &n->queues[group];
    bool contact = n->edge.cached ? edge_client_is_ready(n->edge.client) : n->shared.contact;
    while (q->first < q->next && (n->shared.now_ms >= slot(q, q->first)->deadline_ms || !contact))
        give_up(n, group, slot(q, q->first));
    if (!retry_due(n, group)) return;
    q->unsent = q->first;
    if (q->retries < NODE_RETRY_STEPS) q->retries++;
}

void node_submit_tick(struct node *n)
{
    if (n->pending_count == 0) return;
    for (uint32_t g = 0; g < n->config.group_count; g++)
        if (n->queues[g].first != n->queues[g].next) queue_tick(n, g);
}

void node_submit_flush(struct node *n, uint32_t group)
{
    if (n->queues[group].first != n->queues[group].next) feed(n, group);
}

void node_submit_deinit(struct node *n)
{
    for (uint32_t g = 0; n->queues != NULL && g < n->config.group_count; g++) {
        struct node_queue *q = &n->queues[g];
        for (uint64_t r = q->first; r < q->next; r++)
            dun_blob_unref(slot(q, r)->op);
        dun_free(q->slots);
        node_take_forget(n, g, true);
    }
    dun_free(n->queues);
}
