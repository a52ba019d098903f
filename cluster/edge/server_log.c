/* cluster/edge/server_log.c: see the header. */
#include "cluster/edge/server_log.h"

#include "store/cache.h"

struct log_query edge_log_query(const struct edge_log *l, uint64_t epoch)
{
    return (struct log_query){.channel = l->name,
                              .group = log_group_of(l->source, l->name),
                              .epoch = epoch,
                              .trust = LOG_PLACED};
}

enum log_verdict edge_log_locate(const struct edge_log *l, const struct log_query *q,
                                 struct log_span *span)
{
    const struct log_source *s = l->source;
    s->host->lock(s->host->ctx, q->group);
    enum log_verdict verdict = s->ops->locate(s, q, span);
    s->host->unlock(s->host->ctx, q->group);
    return verdict;
}

struct edge_log edge_log_of(const struct edge_host *host, uint32_t group, struct dun_slice name,
                            uint64_t epoch)
{
    struct edge_log l = {.host = host, .name = name, .group = group};
    bool positions;
    if (host->trees->ops->exists(host->trees, name, &positions))
        l.source = host->trees;
    else if (host->feeds != NULL && host->feeds->ops->exists(host->feeds, name, &positions))
        l.source = host->feeds;
    if (l.source != NULL) {
        l.fed = l.source->fed;
        struct log_query q = edge_log_query(&l, epoch);
        struct log_span span;
        (void)edge_log_locate(&l, &q, &span);
        l.pos = span.pos;
    } else {
        l.pos = store_log_position(l.host->store, group, name);
    }
    return l;
}

/* Another thread writes a feed's log, so its epoch and its beginning are checked again. */
static uint32_t read_source(const struct edge_log *l, struct log_range range,
                            struct store_msg **out)
{
    const struct log_source *s = l->source;
    struct log_query q = edge_log_query(l, range.epoch = l->pos.epoch);
    struct log_span span;
    s->host->lock(s->host->ctx, q.group);
    (void)s->ops->locate(s, &q, &span);
    bool held =
        range.newest || (span.pos.epoch == range.epoch && range.after + 1 >= span.pos.first_seq);
    uint32_t count = held ? s->ops->read(s, &q, &range, out) : 0;
    s->host->unlock(s->host->ctx, q.group);
    return count;
}

uint32_t edge_log_after(const struct edge_log *l, uint64_t seq, struct store_msg **out,
                        uint32_t max)
{
    uint32_t count = 0;
    if (l->source != NULL)
        return read_source(
            l, (struct log_range){.after = seq, .last = UINT64_MAX, .count_max = max}, out);
    return store_log_read(l->host->store, l->group, l->name, seq, out, max, &count) == DUN_OK
               ? count
               : 0;
}

uint32_t edge_log_until(const struct edge_log *l, uint64_t seq, struct store_msg **out,
                        uint32_t max)
{
    if (l->source != NULL)
        return read_source(l, (struct log_range){.last = seq, .count_max = max, .newest = true},
                           out);
    return store_log_read_until(l->host->store, l->group, l->name, seq, out, max);
}

uint64_t edge_log_floor(const struct edge_log *l)
{
    return l->pos.first_seq == 0 ? 0 : l->pos.first_seq - 1;
}

uint64_t edge_log_flags(const struct edge_log *l)
{
    return edge_position_flags(&l->pos);
}

struct edge_frame edge_frame_of(enum edge_frame_type type, const struct store_msg *m)
{
    return (struct edge_frame){.type = type,
                               .epoch = m->epoch,
                               .seq = m->seq,
                               .after = m->prev_seq,
                               .time_ms = m->time_ms,
                               .channel = m->is_alias ? store_msg_origin(m) : dun_slice("", 0),
                               .data = m->data,
                               .tags = store_msg_tags(m),
                               .info = store_msg_info(m)};
}
