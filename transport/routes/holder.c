/* transport/routes/holder.c: see the header. */
#include "transport/routes/holder.h"

#include "store/pattern.h"

#include <stdio.h>

enum {
    SAVE_MS = 200,
    HEARTBEAT_MS = 1000,
    SILENCE_MS = 3000,
    /* A voter waits longer if it would be a worse holder than others. */
    SILENCE_WITHOUT_KAFKA_MS = 2000,
    SILENCE_WITHOUT_BACKLOG_MS = 7000,
    CLAIM_AGAIN_MS = 200,
    TAKE_AGAIN_MS = 1000, /* so that a refusal that lasts causes little work */
    RECENT_MS = 2000,
    LOSS_LOG_MS = 10000
};

void holder_init(struct route_holder *h, const struct route *r, const struct route_host *host,
                 uint64_t seed, uint64_t wall_ms)
{
    struct dun_slice filter = dun_slice_str(r->filter);
    *h = (struct route_holder){.route = r, .host = host, .started_wall_ms = wall_ms};
    h->key = (struct route_key){store_group_of(filter, host->group_count),
                                dun_slice(filter.data, pattern_root_len(filter)),
                                dun_slice_str(r->name), dun_slice_str(r->imports ? r->topic : "")};
    dun_prng_seed(&h->prng, seed);
}

static void submit_entry(struct route_holder *h, const struct session_entry *e, uint64_t number)
{
    char name[DUN_CHANNEL_MAX];
    struct dun_buf command = {0};
    session_entry_write(&command, e);
    const struct route_message m = {.channel = session_channel(h->key.root, 0, name),
                                    .data = dun_buf_view(&command)};
    const struct store_publish_options o = {
        .fence = {.conn = h->conn, .number = number, .has_commands = true}};
    h->host->submit(h->host->ctx, &m, &o);
    dun_buf_deinit(&command);
}

void holder_submit(struct route_holder *h, const struct route_message *m,
                   struct store_publish_options o)
{
    o.fence.conn = h->conn;
    o.fence.number = ++h->number;
    h->host->submit(h->host->ctx, m, &o);
}

bool holder_save_is_due(const struct route_holder *h, const struct route_moment *now, bool has_news)
{
    return now->now_ms - h->saved_ms >= (has_news || h->losses != 0 ? SAVE_MS : HEARTBEAT_MS);
}

void holder_save(struct route_holder *h, const struct route_moment *now, struct session_entry e)
{
    e.type = SESSION_ROUTE_SAVE;
    e.id = h->losses;
    if (!now->reaches_kafka) e.flags |= ROUTE_LACKS_KAFKA;
    h->losses = 0;
    h->saved_ms = now->now_ms;
    submit_entry(h, &e, ++h->number);
}

static void log_cause(const struct route_holder *h, const struct route_moment *now,
                      struct loss_cause *c)
{
    if (c->count == 0 || !dun_log_due(&c->throttle, now->now_ms, LOSS_LOG_MS)) return;
    dun_log(h->host->log, DUN_LOG_WARN,
            "route_loss route=%s topic=%s count=%llu place=\"%s\" why=\"%s\" remedy=\"%s\"",
            h->route->name, h->route->topic, (unsigned long long)c->count, c->place, c->why,
            c->remedy);
    c->count = 0;
}

/* Each cause has its own rate limit, so that a frequent one hides no other. */
static void log_loss(struct route_holder *h, const struct route_moment *now, const char *where,
                     const char *why, const char *remedy)
{
    struct loss_cause *c = h->causes;
    while (c->why != NULL && c->why != why && c < &h->causes[LOSS_CAUSES_MAX - 1])
        c++;
    if (c->count++ == 0) (void)snprintf(c->place, sizeof c->place, "%s", where);
    c->why = why;
    c->remedy = remedy;
    log_cause(h, now, c);
}

void holder_report_loss(struct route_holder *h, const struct route_moment *now, const char *where,
                        const char *why, const char *remedy)
{
    h->losses++;
    log_loss(h, now, where, why, remedy);
}

static bool wants_route(const struct route_holder *h, const struct route_moment *now)
{
    const struct route_state *s = &h->view.state;
    bool is_whole = h->view.lost_to <= s->seq;
    bool is_offered = s->conn == 0 || (s->flags & ROUTE_LACKS_KAFKA) != 0;
    if (s->holder[0] == '\0' || (s->conn != 0 && strcmp(s->holder, h->host->name) == 0))
        return true;
    if (is_offered && is_whole && now->reaches_kafka) return true;
    int silence_ms = SILENCE_MS + (now->reaches_kafka ? 0 : SILENCE_WITHOUT_KAFKA_MS) +
                     (is_whole ? 0 : SILENCE_WITHOUT_BACKLOG_MS);
    return now->now_ms - h->changed_ms >= (uint64_t)silence_ms;
}

/* An earlier attempt may still arrive, so all have the same connection. */
static void claim(struct route_holder *h, const struct route_moment *now, uint64_t first_seq,
                  bool drops_backlog)
{
    const struct route *r = h->route;
    h->drops_backlog = drops_backlog;
    uint64_t flags = (r->imports ? ROUTE_IMPORTS : 0) | (drops_backlog ? ROUTE_OWES_GAP : 0);
    const char *source = r->imports ? r->topic : r->filter + h->key.root.len;
    if (h->conn == 0) h->conn = dun_prng_next(&h->prng) | 1;
    h->claim_due_ms = now->now_ms + CLAIM_AGAIN_MS;
    submit_entry(h,
                 &(struct session_entry){.type = SESSION_ROUTE_CLAIM,
                                         .conn = h->view.state.conn,
                                         .id = h->view.state.number,
                                         .flags = flags,
                                         .seq = first_seq,
                                         .peer = dun_slice_str(h->host->name),
                                         .client = h->key.name,
                                         .filter = dun_slice_str(source)},
                 0);
}

static enum holder_change take(struct route_holder *h, const struct route_moment *now,
                               const struct route_state *before)
{
    /* The store has counted these with the claim. */
    if (before->holder[0] != '\0' && before->epoch != h->view.state.epoch && !h->route->imports)
        log_loss(h, now, "takeover",
                 "the namespace has a new epoch, as after a restore, so messages may be gone that "
                 "Kafka lacked",
                 "none is needed if that was meant");
    if (h->drops_backlog && h->route->imports)
        log_loss(h, now, "takeover",
                 "the topic has changed, so unread records of the last one stay in Kafka",
                 "none is needed if it had no lag; else import it again under this name");
    else if (h->drops_backlog)
        log_loss(h, now, "takeover",
                 "the filter has changed while messages of the old one waited for Kafka",
                 "change a filter only while the route has no lag");
    h->holds = true;
    h->number = 0;
    h->saved_ms = 0;
    h->claim_due_ms = now->now_ms + TAKE_AGAIN_MS;
    return HOLDER_TOOK;
}

static enum holder_change lose(struct route_holder *h)
{
    h->holds = false;
    h->conn = h->losses = 0;
    return HOLDER_LOST;
}

enum holder_change holder_look(struct route_holder *h, const struct route_moment *now)
{
    for (uint32_t i = 0; i < LOSS_CAUSES_MAX; i++)
        log_cause(h, now, &h->causes[i]);
    const struct store *store = now->may_hold ? h->host->lock(h->host->ctx, h->key.group) : NULL;
    if (store == NULL) {
        h->changed_ms = now->now_ms;
        return h->holds ? lose(h) : HOLDER_SAME;
    }
    const struct route_state before = h->view.state, *s = &h->view.state;
    h->view = store_route(store, h->key);
    /* Devices may publish as soon as the peer is ready, which is a moment before a new route is claimed. */
    uint64_t since_ms = now->wall_ms > h->started_wall_ms + RECENT_MS ? now->wall_ms - RECENT_MS
                                                                      : h->started_wall_ms;
    uint64_t first_seq =
        s->holder[0] == '\0' ? store_route_recent(store, h->key, since_ms) : h->view.head;
    bool is_ours = h->conn != 0 && s->conn == h->conn;
    bool drops_backlog =
        !is_ours && store_route_would_drop(store, h->key, dun_slice_str(h->route->filter));
    h->host->unlock(h->host->ctx, h->key.group);

    if (h->changed_ms == 0 || s->conn != before.conn || s->number != before.number)
        h->changed_ms = now->now_ms;
    if (h->holds)
        return is_ours && s->refusal == DUN_OK && s->epoch == h->view.epoch ? HOLDER_SAME : lose(h);
    if (is_ours) return take(h, now, &before);
    if (now->now_ms >= h->claim_due_ms && wants_route(h, now))
        claim(h, now, first_seq, drops_backlog);
    return HOLDER_SAME;
}
