/* cmd/dunlind/feed.c: see the header. */
#include "cmd/dunlind/feed.h"

const struct hub_feeds *feed_hub(const struct feed *f)
{
    return f->kafka == NULL ? NULL : &f->feeds;
}

#ifdef DUN_KAFKA

#include "base/alloc.h"
#include "cmd/dunlind/config/config_kafka.h"
#include "cmd/dunlind/config/config_mqtt.h"
#include "transport/kafka/report.h"
#include "transport/kafka/routes/routes.h"

/* ---- what Kafka asks of the peer ---- */

/* Kafka's store gets its guard before the loop exists, so these two look the loop up. */
static void lock(void *ctx, uint32_t group)
{
    loop_guard_begin(((struct feed *)ctx)->loop, group);
}

static void unlock(void *ctx, uint32_t group)
{
    loop_guard_end(((struct feed *)ctx)->loop, group);
}

static void replied(void *loop, const struct kafka_reply *r)
{
    loop_replied(loop, (struct node_reply){
                           .cookie = r->cookie, .err = r->err, .seq = r->seq, .epoch = r->epoch});
}

static void stalled(void *loop, uint64_t cookie)
{
    loop_replied(loop, (struct node_reply){.cookie = cookie, .err = DUN_E_MORE});
}

/* ---- what the workers ask of Kafka ---- */

static dun_err refill(void *ctx, uint64_t id, struct dun_slice channel, uint64_t epoch,
                      uint64_t after, uint64_t last, size_t bytes_max)
{
    const struct kafka_refill q = {id, channel, epoch, after, last, bytes_max};
    return kafka_refill(ctx, &q);
}

static dun_err publish(void *ctx, uint64_t cookie, const struct hub_publish *p)
{
    return kafka_publish(ctx, cookie, p->channel, p->key, p->data, p->tags,
                         p->from_client ? &p->user : NULL);
}

/* ---- what operators ask ---- */

static struct kafka_status *status(void *ctx)
{
    struct kafka_status *s = dun_malloc(sizeof *s); /* too large for the stack */
    kafka_status(ctx, s);
    return s;
}

static const char *state(void *ctx)
{
    struct kafka_status *s = status(ctx);
    const char *word = report_state(s);
    dun_free(s);
    return word;
}

static struct hub_reading reading(void *ctx)
{
    struct kafka_status *s = status(ctx);
    struct hub_reading r = {.logs = s->partitions_read,
                            .failing = s->topics_failing,
                            .in_doubt = s->topics_in_doubt,
                            .filling = strcmp(report_state(s), "filling") == 0};
    dun_free(s);
    return r;
}

static void report(void *ctx, bool all, struct dun_buf *out)
{
    struct kafka_status *s = status(ctx);
    if (all)
        report_long(s, out);
    else
        report_short(s, out);
    dun_free(s);
}

static void metrics(void *ctx, struct dun_buf *out)
{
    struct kafka_status *s = status(ctx);
    report_metrics(s, out);
    dun_free(s);
}

static void usage(void *ctx, struct store_usage *out)
{
    kafka_usage(ctx, out);
}

/* ---- life ---- */

/* Changes @o, which is as config_kafka() has filled it in. */
static dun_err create_routes(struct feed *f, const struct config *c, struct kafka_options *o,
                             char *why, size_t why_size)
{
    const struct route_table *table = config_mqtt(c).routes;
    if (table == NULL) return DUN_OK;
    f->host.name = c->name;
    f->host.group_count = DUN_GROUPS_DEFAULT;
    o->is_quiet = o->rule_count != 0 && !o->reads_later;
    dun_err e = routes_create(&f->routes, table, o, (enum kafka_partitioner)c->kafka.partitioner,
                              &f->host, why, why_size);
    if (e == DUN_OK) f->routes_seam = routes_seam(f->routes);
    return e;
}

dun_err feed_create(struct feed *f, const struct config *c, const struct dun_log *log, char *why,
                    size_t why_size)
{
    *f = (struct feed){.host.log = log};
    struct kafka_options *o = dun_calloc(1, sizeof *o); /* too large for the stack */
    struct kafka_ops ops = {.guard = {lock, unlock, f},
                            .deliver = loop_feed,
                            .resync = loop_feed_changed,
                            .filled = loop_feed_changed,
                            .replied = replied,
                            .stalled = stalled,
                            .completed = loop_completed,
                            .generation = loop_generation,
                            .raise = loop_generation_raise};
    dun_err e = config_kafka(c, o) ? kafka_create(&f->kafka, o, &ops, log, why, why_size) : DUN_OK;
    if (e == DUN_OK) e = create_routes(f, c, o, why, why_size);
    dun_free(o);
    if (e != DUN_OK) feed_destroy(f);
    if (e != DUN_OK || f->kafka == NULL) return e;
    f->feeds = (struct hub_feeds){.store = kafka_store(f->kafka),
                                  .first_group = DUN_GROUPS_DEFAULT,
                                  .group_count = KAFKA_FEED_GROUPS,
                                  .ctx = f->kafka,
                                  .find = kafka_find,
                                  .confirm = kafka_confirm,
                                  .subscribed = kafka_subscribed,
                                  .refill = refill,
                                  .cancel_refill = kafka_cancel_refill,
                                  .layout = kafka_layout,
                                  .open = kafka_open,
                                  .close = kafka_close,
                                  .publish = publish,
                                  .publish_room = kafka_publish_room(f->kafka),
                                  .begin_reading = c->kafka.read ? NULL : kafka_begin_reading,
                                  .reading = reading,
                                  .name = "kafka",
                                  .state = state,
                                  .report = report,
                                  .metrics = metrics,
                                  .usage = usage};
    return DUN_OK;
}

dun_err feed_check(const struct config *c, char *why, size_t why_size)
{
    struct kafka_options *o = dun_calloc(1, sizeof *o);
    dun_err e = config_kafka(c, o) ? kafka_check(o, why, why_size) : DUN_OK;
    struct feed f = {0};
    o->offline = true;
    if (e == DUN_OK) e = create_routes(&f, c, o, why, why_size);
    feed_destroy(&f);
    dun_free(o);
    return e;
}

void feed_attach(struct feed *f, struct loop *loop)
{
    f->loop = loop;
    if (f->kafka != NULL) kafka_attach(f->kafka, loop);
    if (f->routes != NULL) loop_host_routes(loop, &f->host);
}

void feed_start(struct feed *f)
{
    if (f->kafka != NULL) kafka_start(f->kafka);
    if (f->routes != NULL) routes_start(f->routes);
}

void feed_release(struct feed *f)
{
    if (f->routes != NULL) routes_release(f->routes);
}

void feed_stop(struct feed *f)
{
    if (f->routes != NULL) routes_stop(f->routes);
    if (f->kafka != NULL) kafka_stop(f->kafka);
}

void feed_destroy(struct feed *f)
{
    if (f->routes != NULL) routes_destroy(f->routes);
    if (f->kafka != NULL) kafka_destroy(f->kafka);
}

#else

dun_err feed_create(struct feed *f, const struct config *c, const struct dun_log *log, char *why,
                    size_t why_size)
{
    (void)c, (void)log, (void)why, (void)why_size;
    *f = (struct feed){0};
    return DUN_OK; /* the configuration has refused Kafka */
}

dun_err feed_check(const struct config *c, char *why, size_t why_size)
{
    (void)c, (void)why, (void)why_size;
    return DUN_OK;
}

void feed_attach(struct feed *f, struct loop *loop)
{
    (void)f, (void)loop;
}

void feed_start(struct feed *f)
{
    (void)f;
}

void feed_release(struct feed *f)
{
    (void)f;
}

void feed_stop(struct feed *f)
{
    (void)f;
}

void feed_destroy(struct feed *f)
{
    (void)f;
}

#endif
