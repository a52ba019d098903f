/* cluster/publish/submit.c: see the header. */
#include "cluster/publish/submit.h"

#include "base/alloc.h"
#include "base/assert.h"
#include "cluster/format.h"
#include "store/deletion.h"
#include "store/pattern.h"
#include "store/sessions/event_time.h"
#include "store/state_memory.h"

enum {
    RETRY_MS = 300,  /* a submit that has no result after so long is sent again */
    RETRY_STEPS = 3, /* the delay doubles up to this many times */
};

static struct route_state route_of(const struct submits *submits, uint32_t group)
{
    return submits->route->state(submits->route_ctx, group);
}

static struct submit *slot(const struct submit_queue *q, uint64_t request)
{
    DUN_ASSERT(q->capacity != 0);
    return &q->slots[request & (q->capacity - 1)];
}

static void queue_grow(struct submit_queue *q)
{
    DUN_ASSERT(q->capacity < DUN_INFLIGHT_MAX);
    DUN_ASSERT(q->next - q->first == q->capacity);
    struct submit_queue old = *q;
    q->capacity = old.capacity == 0 ? 16 : old.capacity * 2;
    q->slots = dun_calloc(q->capacity, sizeof *q->slots);
    for (uint64_t r = old.first; r < old.next; r++)
        *slot(q, r) = *slot(&old, r);
    dun_free(old.slots);
}

static struct submit *find_waiting(struct submits *submits, uint32_t group, uint64_t request)
{
    DUN_ASSERT(group < submits->groups->count);
    struct submit_queue *q = &submits->queues[group];
    if (request < q->first || request >= q->next) return NULL;
    struct submit *p = slot(q, request);
    return p->op != NULL ? p : NULL;
}

static void reply_to(struct submits *submits, uint32_t group, struct submit *p,
                     struct node_reply reply)
{
    DUN_ASSERT(p->op != NULL);
    DUN_ASSERT(submits->queues[group].bytes >= p->op->len);
    struct submit_queue *q = &submits->queues[group];
    reply.cookie = p->cookie;
    if (p->cookie != NODE_COOKIE_NONE) effects_reply(submits->effects, &reply);
    q->bytes -= p->op->len;
    submits->bytes -= p->op->len;
    dun_blob_unref(p->op);
    p->op = NULL;
    DUN_ASSERT(submits->count > 0);
    submits->count--;
    while (q->first < q->next && slot(q, q->first)->op == NULL)
        q->first++;
    if (q->unsent < q->first) q->unsent = q->first;
}

/* Fails @p. If a primary may have a copy, the outcome is unknown, so we report a timeout. */
static void give_up(struct submits *submits, uint32_t group, struct submit *p)
{
    DUN_ASSERT(p->op != NULL);
    bool busy = route_of(submits, group).healthy;
    dun_err err = p->sends != 0 ? DUN_E_TIMEOUT : busy ? DUN_E_OVERLOADED : DUN_E_UNREADY;
    reply_to(submits, group, p, (struct node_reply){.err = err});
}

static uint64_t waiting_before(const struct submit_queue *q, uint64_t request)
{
    while (request > q->first)
        if (slot(q, --request)->op != NULL) return request;
    return 0;
}

static bool send_submit(struct submits *submits, uint32_t group, struct submit *p)
{
    struct submit_queue *q = &submits->queues[group];
    p->id.unanswered = q->first;
    p->id.after = waiting_before(q, p->id.number);
    if (!submits->route->send(submits->route_ctx, group, p, &q->written)) return false;
    p->sends++;
    p->sent_ms = submits->shared->now_ms;
    return true;
}

static bool arrived(const struct submits *submits, uint32_t group)
{
    return submits->route->arrived(submits->route_ctx, group, submits->queues[group].written);
}

/* Returns true if sending must pause: either the primary has just refused a request, or the oldest
 * request has waited so long for its result that the group probably has a backlog. */
static bool pushed_back(const struct submits *submits, uint32_t group,
                        const struct route_state *route)
{
    const struct submit_queue *q = &submits->queues[group];
    uint64_t now_ms = submits->shared->now_ms;
    if (q->refused_ms != 0 && (now_ms - q->refused_ms < NODE_TICK_MS || !arrived(submits, group)))
        return true;
    return route->shows_backlog && q->first < q->unsent &&
           now_ms - slot(q, q->first)->sent_ms > admit_backlog_ms(submits->groups);
}

static void send_waiting(struct submits *submits, uint32_t group, const struct route_state *route)
{
    struct submit_queue *q = &submits->queues[group];
    DUN_ASSERT(q->unsent >= q->first);
    DUN_ASSERT(q->unsent <= q->next);
    if (!route->open) return;
    if (vsr_view_cmp(route->view, q->view) != 0) {
        q->view = route->view;
        q->unsent = q->first;
        q->refused_ms = q->retries = 0;
    }
    if (q->unsent == q->next || pushed_back(submits, group, route)) return;
    q->refused_ms = 0;
    while (q->unsent < q->next) {
        struct submit *p = slot(q, q->unsent++);
        if (p->op == NULL) continue;
        /* A first attempt this close to the deadline would cost work, and probably end with an
         * unknown outcome. */
        if (p->sends == 0 &&
            submits->shared->now_ms + submits->local->config.submit_timeout_ms / 5 >
                p->deadline_ms) {
            give_up(submits, group, p);
        } else if (!send_submit(submits, group, p)) {
            q->unsent--;
            break;
        }
    }
}

static dun_err may_accept(const struct submits *submits, const struct node_event *ev,
                          const struct route_state *route)
{
    if (ev->submit.channel.len == 0 || ev->submit.data.len == 0) return DUN_E_MALFORMED;
    bool in_tree = pattern_in_tree(ev->submit.channel);
    if (in_tree &&
        (pattern_kind_of(ev->submit.channel) != PATTERN_NONE || ev->submit.options.skip_history))
        return DUN_E_MALFORMED;
    if (ev->submit.channel.len > DUN_CHANNEL_MAX || ev->submit.key.len > DUN_KEY_MAX ||
        ev->submit.data.len > DUN_PAYLOAD_MAX || ev->submit.tags.len > DUN_TAGS_MAX ||
        ev->submit.info.len > DUN_INFO_MAX)
        return DUN_E_TOO_BIG;
    if (!route->accepts || submits->closed) return DUN_E_UNREADY;
    if (submits->count >= DUN_PENDING_MAX || submits->bytes >= DUN_PENDING_BYTES_MAX)
        return DUN_E_OVERLOADED;
    return ev->submit.key.len != 0 && route->keys_full ? DUN_E_OVERLOADED : DUN_OK;
}

/* The store keeps the returned blob, so unused capacity in it would waste memory. We therefore copy
 * most operations into a blob of their exact size. A large publish without options is encoded
 * straight into its blob, which saves the copy. */
static struct dun_blob *encode_op(struct submits *submits, const struct store_op *op)
{
    enum { SMALL_BYTES = 256, FIELDS_BYTES = 72 /* an upper bound for all numbers and lengths */ };
    size_t len = op->publish.channel.len + op->publish.key.len + op->publish.data.len +
                 op->publish.tags.len + op->publish.info.len;
    const struct store_publish_options *o = &op->publish.options;
    if (len < SMALL_BYTES || !store_publish_is_plain(o) || o->chain.is_set)
        return local_encode(submits->local, op);
    struct dun_buf b = {0};
    dun_blob_begin(&b, len + FIELDS_BYTES);
    store_op_encode(op, &b);
    return dun_blob_take(&b);
}

dun_err submit_add(struct submits *submits, const struct node_event *ev)
{
    uint32_t group = store_group_of(ev->submit.channel, submits->groups->count);
    struct route_state route = route_of(submits, group);
    dun_err e = may_accept(submits, ev, &route);
    if (e != DUN_OK) return e;
    struct submit_queue *q = &submits->queues[group];
    if (q->next - q->first >= submits->shared->max_inflight ||
        q->bytes >= submits->local->config.log_bytes_max)
        return DUN_E_OVERLOADED;
    struct store_op op; /* An initialiser would zero 4 KiB. */
    op.type = STORE_OP_PUBLISH;
    op.origin = STORE_ORIGIN_BY_ID;
    op.origin_boot = submits->local->origin_id;
    op.request = q->next;
    op.unanswered = q->first;
    op.born_ms = route.clock_ms & STORE_BORN_MS_MAX;
    op.publish.channel = ev->submit.channel;
    op.publish.key = ev->submit.key;
    op.publish.data = ev->submit.data;
    op.publish.tags = ev->submit.tags;
    op.publish.info = ev->submit.info;
    op.publish.options = ev->submit.options;
    op.publish.options.state_full = op.publish.options.keep && route.state_full;
    op.publish.options.fence.state_full = route.state_full;
    /* An edge does not know the state, so its voter does this in admit_for_edge(). */
    if (submits->route == &route_to_primary)
        (void)store_state_stamp(submits->shared->store, group, &op.publish.options);
    struct dun_buf info = {};
    if (op.publish.options.fence.has_commands) {
        op.publish.options.fence.boot = submits->local->config.boot;
        op.publish.info = event_time_info(submits->shared->store, group, &info);
    }
    if (q->next - q->first == q->capacity) queue_grow(q);
    struct submit *p = slot(q, q->next);
    *p = (struct submit){
        .cookie = ev->submit.cookie,
        .id = {.origin_id = submits->local->origin_id, .number = q->next, .born_ms = op.born_ms},
        .deadline_ms = ev->now_ms + submits->local->config.submit_timeout_ms,
        .op = encode_op(submits, &op)};
    dun_buf_deinit(&info);
    if (ev->submit.data.len > DUN_PAYLOAD_DEFAULT)
        p->deadline_ms += (ev->submit.data.len - DUN_PAYLOAD_DEFAULT) / 1024 * route.ms_per_kib;
    q->next++;
    q->bytes += p->op->len;
    submits->bytes += p->op->len;
    submits->count++;
    groups_touch(submits->groups, group);
    send_waiting(submits, group, &route);
    return DUN_OK;
}

void submit_result(struct submits *submits, uint32_t group, uint64_t request, struct node_reply r)
{
    struct submit *p = find_waiting(submits, group, request);
    if (p == NULL) return;
    /* At an edge, later results may pass the oldest request. They must not put off its retry. */
    if (request == submits->queues[group].first || route_of(submits, group).shows_backlog) {
        submits->queues[group].applied_ms = submits->shared->now_ms;
        submits->queues[group].retries = 0;
    }
    /* DUN_E_STALE means that an earlier copy was applied, so the publish has succeeded. */
    if (r.err == DUN_E_STALE) r.err = DUN_OK;
    /* Unless we sent just one copy, an error does not prove failure, so report a timeout. Another
     * copy may be in an earlier view's log, and could commit if a majority loses its state. */
    if (r.err != DUN_OK && p->sends != 1) r.err = DUN_E_TIMEOUT;
    if (r.seq == STORE_SEQ_SKIPPED) r.seq = 0;
    reply_to(submits, group, p, r);
}

void submit_refused(struct submits *submits, uint32_t group, uint64_t request, dun_err err)
{
    DUN_ASSERT(group < submits->groups->count);
    struct submit_queue *q = &submits->queues[group];
    struct submit *p = find_waiting(submits, group, request);
    if (p == NULL || p->sends == 0) return;
    /* If an earlier copy may still commit, the client must not be told of a refusal. */
    if (--p->sends == 0 && err == DUN_E_OVERLOADED) {
        reply_to(submits, group, p, (struct node_reply){.err = err});
    } else if (request < q->unsent && !route_of(submits, group).local) {
        q->unsent = err == DUN_E_MORE ? q->first : request;
        q->refused_ms = groups_stamp(submits->groups);
    }
}

void submit_resend(struct submits *submits, uint32_t group)
{
    DUN_ASSERT(group < submits->groups->count);
    submits->queues[group].view = (struct vsr_view){0};
}

static bool retry_due(const struct submits *submits, uint32_t group)
{
    const struct submit_queue *q = &submits->queues[group];
    if (q->first == q->unsent || !route_of(submits, group).may_lose) return false;
    uint64_t since_ms = slot(q, q->first)->sent_ms;
    if (since_ms < q->applied_ms) since_ms = q->applied_ms;
    uint64_t wait_ms = (RETRY_MS + route_of(submits, group).trip_ms) << q->retries;
    return arrived(submits, group) && vsr_waited_ms(submits->shared, since_ms) >= wait_ms;
}

static void queue_tick(struct submits *submits, uint32_t group)
{
    struct submit_queue *q = &submits->queues[group];
    bool contact = route_of(submits, group).in_contact;
    while (q->first < q->next &&
           (submits->shared->now_ms >= slot(q, q->first)->deadline_ms || !contact))
        give_up(submits, group, slot(q, q->first));
    if (!retry_due(submits, group)) return;
    q->unsent = q->first;
    if (q->retries < RETRY_STEPS) q->retries++;
}

void submit_tick(struct submits *submits)
{
    if (submits->count == 0) return;
    for (uint32_t g = 0; g < submits->groups->count; g++)
        if (submits->queues[g].first != submits->queues[g].next) queue_tick(submits, g);
}

void submit_flush(struct submits *submits, uint32_t group)
{
    if (submits->queues[group].first == submits->queues[group].next) return;
    struct route_state route = route_of(submits, group);
    send_waiting(submits, group, &route);
}

void submit_init(struct submits *submits)
{
    DUN_ASSERT(submits->queues == NULL);
    submits->queues = dun_calloc(submits->groups->count, sizeof *submits->queues);
    for (uint32_t g = 0; g < submits->groups->count; g++) {
        struct submit_queue *q = &submits->queues[g];
        q->first = q->next = q->unsent = 1; /* request 0 means "not deduplicated" */
    }
}

void submit_deinit(struct submits *submits)
{
    for (uint32_t g = 0; g < submits->groups->count; g++) {
        struct submit_queue *q = &submits->queues[g];
        for (uint64_t r = q->first; r < q->next; r++)
            dun_blob_unref(slot(q, r)->op);
        dun_free(q->slots);
    }
    dun_free(submits->queues);
}

void submit_check(const struct submits *submits)
{
    uint32_t count = 0;
    uint64_t bytes = 0;
    for (uint32_t g = 0; g < submits->groups->count; g++) {
        const struct submit_queue *q = &submits->queues[g];
        DUN_ASSERT(q->first <= q->unsent && q->unsent <= q->next);
        DUN_ASSERT(q->next - q->first <= submits->shared->max_inflight);
        DUN_ASSERT(q->first == q->next || slot(q, q->first)->op != NULL);
        for (uint64_t r = q->first; r < q->next; r++) {
            DUN_ASSERT(slot(q, r)->id.number == r);
            count += slot(q, r)->op != NULL;
        }
        bytes += q->bytes;
    }
    DUN_ASSERT(count == submits->count && count <= DUN_PENDING_MAX);
    DUN_ASSERT(bytes == submits->bytes);
}
