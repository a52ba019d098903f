/* cluster/node_submit.c: publishes of local clients, until they are applied here.
 * Why: the primary may be another peer, and may change before the operation commits. So a submit
 * waits at the peer of its client. That peer sends it to the group's primary, if need be again, and
 * answers it when it applies the operation itself. Copies do no harm: the store applies a request
 * (origin, boot, number) once.
 * (1) At most max_inflight submits of a group and DUN_PENDING_MAX in all wait, and no more bytes
 *     than log_bytes_max for a group and DUN_PENDING_BYTES_MAX.
 * (2) Every accepted submit is answered once: applied, refused or timed out.
 * (3) It is answered as refused only if no copy of it can be in any log.
 * (4) A submit waits here until there is room for it to the primary; see flow.h. */
#include "cluster/node_internal.h"

#include "base/alloc.h"
#include "base/assert.h"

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
    node_out_reply(n, &reply);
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

/* The primary refused the last copy. An earlier copy may still commit: then do not report
 * OVERLOADED, but wait for the result or the timeout. */
static void not_taken(struct node *n, uint32_t group, struct node_pending *p, dun_err err)
{
    DUN_ASSERT(p->op != NULL);
    DUN_ASSERT(p->sends > 0);
    p->sends--;
    if (err != DUN_E_OVERLOADED)
        p->sent_ms = 0; /* it is not the primary: the next tick sends to the one known then */
    else if (p->sends == 0)
        answer(n, group, p, (struct node_reply){.err = DUN_E_OVERLOADED});
    else
        p->sent_ms = node_stamp(n);
}

/* We wait no longer. If no primary has a copy, the submit is refused; otherwise its outcome is
 * unknown. */
static void give_up(struct node *n, uint32_t group, struct node_pending *p)
{
    DUN_ASSERT(p->op != NULL);
    dun_err err = p->sends == 0 ? DUN_E_UNREADY : DUN_E_TIMEOUT;
    answer(n, group, p, (struct node_reply){.err = err});
}

static void count_send(struct node *n, const struct vsr *v, struct node_pending *p)
{
    DUN_ASSERT(p->op != NULL);
    if (p->sends++ == 0) p->era = vsr_view(v).era;
    p->sent_ms = node_stamp(n);
}

static void submit_here(struct node *n, uint32_t group, struct node_pending *p)
{
    DUN_ASSERT(vsr_is_primary(n->groups[group]));
    struct vsr *v = n->groups[group];
    if (p->sent_ms != 0 && vsr_view_cmp(p->sent_view, vsr_view(v)) == 0)
        return; /* already in our log */
    p->sent_view = vsr_view(v);
    count_send(n, v, p);
    dun_err e = vsr_submit(v, p->op);
    if (e != DUN_OK) not_taken(n, group, p, e);
}

/* Sends one waiting submit to the group's primary. false: there is no primary, or no room. */
static bool dispatch(struct node *n, uint32_t group, struct node_pending *p)
{
    DUN_ASSERT(p->op != NULL);
    struct vsr *v = n->groups[group];
    if (vsr_status(v) != VSR_NORMAL) return false;
    uint32_t primary = vsr_primary(v);
    if (primary == n->shared.roster.self) {
        submit_here(n, group, p);
        return true;
    }
    if (n->shared.boots[primary] == 0 || !outbox_room(&n->shared.outbox, primary)) return false;
    struct wire_frame f;
    f.group = group;
    f.bytes = dun_blob_slice(p->op);
    wire_write_forward(outbox_frames(&n->shared.outbox, primary), &f);
    p->written = outbox_written(&n->shared.outbox, primary);
    outbox_wrote(&n->shared.outbox, primary);
    count_send(n, v, p);
    return true;
}

/* Sends waiting submits in order, as long as there is room. */
static void feed(struct node *n, uint32_t group)
{
    DUN_ASSERT(n->queues[group].unsent >= n->queues[group].first);
    DUN_ASSERT(n->queues[group].unsent <= n->queues[group].next);
    struct node_queue *q = &n->queues[group];
    while (q->unsent < q->next) {
        struct node_pending *p = slot(q, q->unsent++);
        if (p->op == NULL || dispatch(n, group, p)) continue;
        q->unsent--;
        break;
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
    if (!n->is_voter || !n->recovered || n->draining || !n->shared.contact) return DUN_E_UNREADY;
    if (n->pending_count >= DUN_PENDING_MAX || n->pending_bytes >= DUN_PENDING_BYTES_MAX)
        return DUN_E_OVERLOADED;
    if (ev->submit.key.len != 0 && store_keys_full(n->config.store)) return DUN_E_OVERLOADED;
    return DUN_OK;
}

dun_err node_submit(struct node *n, const struct node_event *ev)
{
    dun_err e = check(n, ev);
    if (e != DUN_OK) return e;
    uint32_t group = store_group_of(ev->submit.channel, n->config.group_count);
    struct node_queue *q = &n->queues[group];
    if (q->next - q->first >= n->shared.max_inflight || q->bytes >= n->config.log_bytes_max)
        return DUN_E_OVERLOADED;
    struct store_op op = {.type = STORE_OP_PUBLISH,
                          .origin = n->shared.roster.self,
                          .origin_boot = n->shared.boots[n->shared.roster.self],
                          .request = q->next};
    op.publish.channel = ev->submit.channel;
    op.publish.key = ev->submit.key;
    op.publish.data = ev->submit.data;
    op.publish.tags = ev->submit.tags;
    op.publish.info = ev->submit.info;
    n->scratch.len = 0;
    store_op_encode(&op, &n->scratch);
    if (q->next - q->first == q->capacity) queue_grow(q);
    struct node_pending *p = slot(q, q->next);
    *p = (struct node_pending){.cookie = ev->submit.cookie,
                               .request = q->next,
                               .deadline_ms = ev->now_ms + n->config.submit_timeout_ms,
                               .op = dun_blob_copy(n->scratch.data, n->scratch.len)};
    q->next++;
    q->bytes += p->op->len;
    n->pending_bytes += p->op->len;
    n->pending_count++;
    feed(n, group);
    return DUN_OK;
}

void node_submit_applied(struct node *n, const struct vsr_applied *a)
{
    DUN_ASSERT(a->group < n->config.group_count);
    const struct store_result *r = &a->result;
    if (r->request == 0 || r->origin != n->shared.roster.self ||
        r->origin_boot != n->shared.boots[n->shared.roster.self])
        return;
    struct node_pending *p = find(n, a->group, r->request);
    if (p == NULL) return;
    /* STALE: applied before, through a snapshot or an earlier copy; its position may be known. */
    dun_err err = r->err == DUN_E_STALE ? DUN_OK : r->err;
    /* This era refused it. But an earlier copy may have been published and delivered in the last
     * era, before a majority lost its memory. */
    if (err != DUN_OK && p->era != a->era) err = DUN_E_TIMEOUT;
    answer(n, a->group, p,
           (struct node_reply){
               .err = err, .duplicate = r->duplicate, .seq = r->seq, .epoch = r->epoch});
}

void node_submit_refused(struct node *n, uint32_t group, uint64_t request, dun_err err)
{
    DUN_ASSERT(group < n->config.group_count);
    struct node_pending *p = find(n, group, request);
    if (p != NULL && p->sends != 0) not_taken(n, group, p, err);
}

void node_submit_forwarded(struct node *n, uint32_t from, uint32_t group, struct dun_slice bytes)
{
    DUN_ASSERT(group < n->config.group_count);
    DUN_ASSERT(from != n->shared.roster.self);
    struct store_op op;
    struct vsr *v = n->groups[group];
    if (store_op_decode(bytes, &op) != DUN_OK || op.type != STORE_OP_PUBLISH || op.origin != from ||
        store_group_of(op.publish.channel, n->config.group_count) != group)
        return; /* only a broken peer sends this; its client gets a timeout */
    uint64_t *taken = &n->queues[group].taken[from];
    if (op.request <= *taken && vsr_is_primary(v) && vsr_in_flight(v, &op)) return;
    struct dun_blob *blob = dun_blob_copy(bytes.data, bytes.len);
    dun_err e = vsr_submit(v, blob);
    dun_blob_unref(blob);
    node_drain(n);
    if (e == DUN_OK && op.request > *taken) *taken = op.request;
    /* We took an earlier copy, which may yet commit: do not refuse this one. */
    if (e == DUN_OK || op.request <= *taken) return;
    struct wire_frame f;
    f.group = group;
    f.request = op.request;
    f.err = e;
    wire_write_refuse(outbox_frames(&n->shared.outbox, from), &f);
    outbox_wrote(&n->shared.outbox, from);
    node_drain(n);
}

/* Has the group entered another view since its submits were last sent? */
static bool new_view(const struct node *n, uint32_t group)
{
    const struct vsr *v = n->groups[group];
    return vsr_status(v) == VSR_NORMAL && vsr_view_cmp(vsr_view(v), n->queues[group].view) != 0;
}

/* Not while the last copy is still on its way: a second one would only delay both. */
static bool retry_due(const struct node *n, uint32_t group, const struct node_pending *p)
{
    DUN_ASSERT(p->sent_ms != 0);
    const struct vsr *v = n->groups[group];
    uint32_t primary = vsr_primary(v), steps = p->sends > 0 ? p->sends - 1 : 0;
    if (steps > NODE_RETRY_STEPS) steps = NODE_RETRY_STEPS;
    if (n->shared.now_ms - p->sent_ms < (uint64_t)NODE_RETRY_MS << steps) return false;
    return primary == n->shared.roster.self ||
           outbox_arrived(&n->shared.outbox, primary, p->written);
}

static void queue_tick(struct node *n, uint32_t group)
{
    struct node_queue *q = &n->queues[group];
    const struct vsr *v = n->groups[group];
    bool anew = new_view(n, group);
    /* While we fetch the log, do not send again: the result may be in the part that is still
     * missing, and copies would lengthen the log faster than we fetch it. */
    bool lags = vsr_fetching(v);
    if (anew) q->unsent = q->first;
    for (uint64_t r = q->first; r < q->next; r++) {
        struct node_pending *p = slot(q, r);
        if (p->op == NULL) continue;
        if (n->shared.now_ms >= p->deadline_ms || !n->shared.contact) {
            give_up(n, group, p);
            continue;
        }
        if (anew) p->sent_ms = 0;
        if (r >= q->unsent) continue;
        if (p->sent_ms == 0 || (!lags && retry_due(n, group, p))) (void)dispatch(n, group, p);
    }
    node_drain(n);
    if (anew) q->view = vsr_view(v);
}

void node_submit_tick(struct node *n)
{
    if (n->pending_count == 0) return;
    for (uint32_t g = 0; g < n->config.group_count; g++)
        if (n->queues[g].first != n->queues[g].next) queue_tick(n, g);
}

void node_submit_flush(struct node *n)
{
    if (n->pending_count == 0) return;
    for (uint32_t i = 0, next = n->first_group; i < n->config.group_count; i++) {
        uint32_t g = next;
        const struct node_queue *q = &n->queues[g];
        if (++next == n->config.group_count) next = 0;
        if (q->first != q->next && new_view(n, g)) queue_tick(n, g);
        if (q->unsent != q->next) feed(n, g);
    }
}

void node_submit_deinit(struct node *n)
{
    for (uint32_t g = 0; n->queues != NULL && g < n->config.group_count; g++) {
        struct node_queue *q = &n->queues[g];
        for (uint64_t r = q->first; r < q->next; r++)
            dun_blob_unref(slot(q, r)->op);
        dun_free(q->slots);
    }
    dun_free(n->queues);
}
