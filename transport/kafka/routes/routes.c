/* transport/kafka/routes/routes.c: see the header. */
#include "transport/kafka/routes/routes.h"

#include "base/alloc.h"
#include "transport/kafka/login.h"
#include "transport/kafka/routes/runner.h"

enum { SHARE_MIN = 8 << 20 };

struct routes {
    struct route_shared shared;
    struct hub_routes seam;
    struct route_runner *at[ROUTES_MAX];
};

static dun_err publish(void *ctx, uint64_t cookie, const struct route *r,
                       const struct route_message *m)
{
    struct routes *all = ctx;
    return route_runner_publish(all->at[r - all->shared.table->at], cookie, m);
}

static void read_statuses(struct routes *all, struct route_status out[ROUTES_MAX])
{
    for (uint32_t i = 0; i < all->shared.table->count; i++)
        route_runner_status(all->at[i], &out[i]);
}

static void report(void *ctx, size_t room, struct dun_buf *out)
{
    struct routes *all = ctx;
    struct route_status statuses[ROUTES_MAX];
    read_statuses(all, statuses);
    route_status_write(all->shared.table, statuses, room, out);
}

static void metrics(void *ctx, struct dun_buf *out)
{
    struct routes *all = ctx;
    struct route_status statuses[ROUTES_MAX];
    read_statuses(all, statuses);
    route_status_write_metrics(all->shared.table, statuses, out);
}

/* A direct route has a second producer, for what goes through the tree. */
static uint64_t share_of(const struct route_table *table, uint64_t memory)
{
    uint32_t users = table->count;
    for (uint32_t i = 0; i < table->count; i++)
        users += table->at[i].is_direct;
    return users != 0 && memory / users > SHARE_MIN ? memory / users : SHARE_MIN;
}

dun_err routes_create(struct routes **out, const struct route_table *table,
                      const struct kafka_options *o, enum kafka_partitioner partitioner,
                      const struct route_host *host, char *why, size_t why_size)
{
    /* A token file may appear later, and the peer has more to serve than Kafka. */
    if ((o->offline || !conf_needs_token(o)) && !kafka_login_check(o, why, why_size))
        return DUN_E_CONFIG;
    struct routes *all = dun_calloc(1, sizeof *all);
    struct route_shared *s = &all->shared;
    s->table = table;
    s->host = host;
    s->partitioner = partitioner;
    s->share = share_of(table, o->max_memory);
    s->options = *o;
    /* A producer's window is then half of the share, which leaves room for the allocator's waste. */
    s->options.max_memory = s->share / 2 * PRODUCER_SHARE;
    all->seam =
        (struct hub_routes){all, publish, producer_window_size(&s->options), report, metrics};
    bool works = route_topics_init(&s->topics, table, &s->options, host->log, why, why_size);
    for (uint32_t i = 0; i < table->count && works; i++)
        works = (all->at[i] = route_runner_create(s, i, why, why_size)) != NULL;
    if (!works) {
        routes_destroy(all);
        return DUN_E_CONFIG;
    }
    *out = all;
    return DUN_OK;
}

const struct hub_routes *routes_seam(const struct routes *all)
{
    return &all->seam;
}

void routes_start(struct routes *all)
{
    for (uint32_t i = 0; i < all->shared.table->count; i++)
        route_runner_start(all->at[i]);
    route_topics_start(&all->shared.topics);
}

void routes_release(struct routes *all)
{
    atomic_store(&all->shared.stops, true);
    atomic_store(&all->shared.topics.stops, true);
    for (uint32_t i = 0; i < all->shared.table->count; i++)
        route_runner_join(all->at[i]);
}

void routes_stop(struct routes *all)
{
    for (uint32_t i = 0; i < all->shared.table->count; i++)
        route_runner_stop_direct(all->at[i]);
    route_topics_stop(&all->shared.topics);
}

void routes_destroy(struct routes *all)
{
    for (uint32_t i = 0; i < ROUTES_MAX && all->at[i] != NULL; i++)
        route_runner_destroy(all->at[i]);
    route_topics_deinit(&all->shared.topics);
    dun_free(all);
}
