/* cluster/edge/server_result.c: the results of an edge's publishes.
 * Only a publish that came through this session gets its result here. The edge sends all others
 * again. */
#include "cluster/edge/server_internal.h"

#include "base/alloc.h"
#include "base/assert.h"
#include "store/cache.h"

enum { RESULT_KEEP_MS = 30000 }; /* after the last copy of its publish */

/* The odd factor spreads the requests of one group over all buckets. */
static uint64_t key_of(uint32_t group, uint64_t request)
{
    return request * (DUN_GROUPS_MAX + 1) + group;
}

static struct edge_result *find_result(const struct edge_session *e, uint32_t group,
                                       uint64_t request)
{
    return DUN_ITEM(dun_map_get(&e->results, key_of(group, request)), struct edge_result, node);
}

static struct edge_result *oldest_result(const struct edge_session *e)
{
    return DUN_ITEM(dun_list_first(&e->results_by_age), struct edge_result, reply.by_age);
}

static bool is_applied(const struct edge_result *r)
{
    return dun_list_linked(&r->reply.job.link);
}

static void destroy_result(struct edge_session *e, struct edge_result *r)
{
    e->server->host->work++;
    dun_map_remove(&e->results, &r->node);
    dun_list_remove(&r->reply.by_age);
    dun_list_remove(&r->reply.job.link);
    dun_free(r);
}

bool edge_result_expect(struct edge_session *e, uint32_t group, const struct store_op *op)
{
    struct edge_result *r = find_result(e, group, op->request);
    if (r == NULL) {
        struct dun_slice name = edge_subject_of(op);
        DUN_ASSERT(name.len <= DUN_CHANNEL_MAX);
        if (e->results.count == EDGE_RESULTS_MAX) destroy_result(e, oldest_result(e));
        r = dun_calloc(1, sizeof *r + name.len);
        r->reply.job = (struct edge_job){.session = e, .group = group, .type = EDGE_JOB_RESULT};
        r->reply.request = op->request;
        r->name_len = (uint8_t)name.len;
        memcpy(r->name, name.data, name.len);
        dun_map_insert(&e->results, &r->node, key_of(group, op->request));
    }
    r->reply.since_ms = e->server->host->now_ms;
    dun_list_remove(&r->reply.by_age);
    dun_list_append(&e->results_by_age, &r->reply.by_age);
    /* We may have applied an earlier copy before the primary has, which would then ignore this one. */
    struct store_result earlier;
    if (store_was_published(e->server->host->store, group, op, &earlier))
        edge_result_applied(e, group, &earlier);
    return !is_applied(r);
}

/* The search visits the same cursors as the publish's own message. */
static struct edge_cursor *cursor_in(const struct edge_session *e, struct dun_slice channel)
{
    struct edge_topic *t = edge_topic_find(e->server, channel);
    if (t == NULL) return NULL;
    DUN_LIST_EACH (c, &t->cursors, struct edge_cursor, in_topic)
        if (c->job.session == e) return c;
    return NULL;
}

bool edge_result_would_lag(const struct edge_session *e, uint32_t group, const struct store_op *op)
{
    if (e->lag_count == 0 || find_result(e, group, op->request) != NULL) return false;
    const struct edge_cursor *c = cursor_in(e, op->publish.channel);
    return c != NULL && c->lags &&
           !store_has_request(e->server->host->store, group, STORE_ORIGIN_BY_ID, e->origin,
                              op->request);
}

void edge_result_applied(struct edge_session *e, uint32_t group, const struct store_result *applied)
{
    struct edge_result *r = find_result(e, group, applied->request);
    if (r == NULL || is_applied(r)) return;
    r->epoch = applied->epoch;
    r->seq = applied->seq;
    r->err = applied->err;
    r->duplicate = applied->duplicate;
    r->created = applied->created;
    e->server->work_credit++;
    if (r->name_len == 0)
        edge_reply_after_group(&r->reply);
    else
        edge_reply_after_cursor(&r->reply, cursor_in(e, dun_slice(r->name, r->name_len)));
}

/* Results ignore the window. Each is smaller than the publish that the edge sent for it. */
void edge_results_send(struct edge_session *e)
{
    DUN_LIST_EACH_SAFE (r, &e->results_due, struct edge_result, reply.job.link) {
        if (e->server->host->work >= e->server->work_max) return;
        struct edge_frame f = {.type = EDGE_F_RESULT,
                               .group = r->reply.job.group,
                               .request = r->reply.request,
                               .err = (uint64_t)-r->err,
                               .epoch = r->epoch,
                               .seq = r->seq,
                               .flags = (r->duplicate ? EDGE_FLAG_DUPLICATE : 0U) |
                                        (r->created ? EDGE_FLAG_CREATED : 0U)};
        edge_session_write(e, &f);
        destroy_result(e, r);
    }
}

void edge_results_expire(struct edge_session *e)
{
    uint32_t count = 0;
    DUN_LIST_EACH_SAFE (r, &e->results_by_age, struct edge_result, reply.by_age) {
        bool awaited = !e->ended && e->server->host->now_ms - r->reply.since_ms < RESULT_KEEP_MS;
        if (awaited || count++ == EDGE_STEP_WORK) return;
        destroy_result(e, r);
    }
}
