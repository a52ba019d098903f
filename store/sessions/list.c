/* store/sessions/list.c: see the header.
 * A record's rank is the id of its connection with the bits reversed. The map picks a bucket by the lowest
 * bits of the id, so each bucket holds one unbroken range of ranks, whatever the size of the map. */
#include "store/sessions/list.h"

#include "store/sessions/events.h"
#include "store/state/store_state.h"

static uint64_t reverse_bits(uint64_t v)
{
    v = (v & 0x5555555555555555U) << 1 | (v >> 1 & 0x5555555555555555U);
    v = (v & 0x3333333333333333U) << 2 | (v >> 2 & 0x3333333333333333U);
    v = (v & 0x0f0f0f0f0f0f0f0fU) << 4 | (v >> 4 & 0x0f0f0f0f0f0f0f0fU);
    return __builtin_bswap64(v);
}

/* Returns the first record from the rank *@from on, or NULL if the bucket of that rank has none. Moves *@from
 * past the record or the bucket, which at the end of the map wraps it to 0. */
static struct session_record *next_record(const struct dun_map *m, uint64_t *from)
{
    const uint64_t mask = m->bucket_count - 1;
    struct session_record *first = NULL;
    uint64_t last = *from | ~reverse_bits(mask);
    for (struct dun_map_node *n = m->buckets[reverse_bits(*from) & mask]; n != NULL; n = n->next) {
        uint64_t rank = reverse_bits(n->hash);
        if (rank < *from || rank > last) continue;
        first = DUN_CONTAINER(n, struct session_record, by_conn);
        last = rank;
    }
    *from = last + 1;
    return first;
}

static uint64_t offline_ms(const struct session_state *s, uint64_t now_ms)
{
    return now_ms > s->left_ms ? now_ms - s->left_ms : 0;
}

static bool is_selected(const struct session_list *list, const struct session_record *r,
                        uint64_t now_ms)
{
    struct session_key key = session_key_of(r);
    if (list->by_age && (r->owner != NULL || offline_ms(r->state, now_ms) / 1000 < list->offline_s))
        return false;
    return dun_slice_eq(key.root, list->root) &&
           (!list->by_user || dun_slice_eq(key.user, list->user)) &&
           (list->client.len == 0 || dun_slice_eq(key.client, list->client));
}

enum { LAG_VISITS = 15 }; /* what it costs to count in a backlog, which may be long */

static struct backlog_lag lag_of(const struct session_sub *sub)
{
    const struct session_share *share = sub->share;
    if (share != NULL)
        return backlog_claim_lag(&share->claim, session_share_lowest_seq(share),
                                 share->pending.count);
    if (sub->window == NULL) return backlog_claim_lag(&sub->claim, sub->seq, 0);
    return backlog_claim_lag(&sub->claim, sub->window->sent_to, sub->window->count);
}

/* Returns its cost in visits. */
static uint32_t add_lag(struct session_view *v, const struct session_sub *sub, uint64_t now_ms)
{
    struct backlog_lag lag = lag_of(sub);
    v->owed += lag.messages;
    if (lag.messages != 0 && now_ms > lag.oldest_ms + v->behind_ms)
        v->behind_ms = now_ms - lag.oldest_ms;
    return lag.messages != 0 ? LAG_VISITS : 1;
}

static bool visit_record(const struct store_group *g, const struct session_record *r,
                         uint32_t *visits, session_visit_fn visit, void *ctx)
{
    struct session_key key = session_key_of(r);
    struct session_view v = {.user = key.user,
                             .client = key.client,
                             .peer = r->owner != NULL ? r->owner->peer : NULL,
                             .has_will = r->will != NULL,
                             .record = r};
    if (r->state != NULL) {
        v.offline_ms = offline_ms(r->state, store_group_now(g));
        v.left_ms = r->state->left_ms;
        if (r->state->left_reason != SESSION_END_UNKNOWN)
            v.left_reason = session_reason_text(r->state->left_reason);
        v.expiry_s = r->state->expiry_s;
        v.filter_count = r->state->sub_count;
        for (uint32_t i = 0; i < v.filter_count; i++)
            *visits += add_lag(&v, r->state->subs[i], store_group_now(g));
    }
    return visit(ctx, &v);
}

uint64_t session_list_read(const struct store *s, uint32_t group, const struct session_list *list,
                           session_visit_fn visit, void *ctx)
{
    const struct store_group *g = &s->groups[group];
    const struct session_table *t = g->sessions;
    uint32_t visits = 0;
    if (t == NULL || t->by_conn.count == 0) return 0;
    if (session_list_is_lookup(list)) {
        const struct session_record *r =
            session_find(t, (struct session_key){list->root, list->user, list->client});
        if (r != NULL && is_selected(list, r, store_group_now(g)))
            (void)visit_record(g, r, &visits, visit, ctx);
        return 0;
    }
    uint64_t from = list->from;
    bool wants_more = true;
    for (; wants_more && visits < SESSION_LIST_VISITS_MAX; visits++) {
        const struct session_record *r = next_record(&t->by_conn, &from);
        if (r != NULL && is_selected(list, r, store_group_now(g)))
            wants_more = visit_record(g, r, &visits, visit, ctx);
        if (from == 0) break;
    }
    return from;
}

void session_list_filters(const struct session_view *v, session_filter_fn visit, void *ctx)
{
    for (uint32_t i = 0; i < v->filter_count; i++)
        if (!visit(ctx, session_sub_filter(v->record->state->subs[i]))) return;
}

/* ---- removal ---- */

/* A result is a single number. Its lowest bits are the count plus 1, and the others are the next rank. */
#define COUNT_BITS UINT64_C(0xffff)

/* Every voter, and every replay of the log, must end a page at the same record. So these limits and
 * SESSION_PRUNE_MAX are a part of the format, and empty buckets do not count. */
enum { PRUNE_RECORDS_MAX = 8192, PRUNE_BYTES_MAX = 256 << 10 /* of wills and filters */ };

struct session_entry session_prune_entry(const struct session_list *list, bool dry_run)
{
    return (struct session_entry){.type = SESSION_PRUNE,
                                  .options = dry_run,
                                  .expiry_s = list->offline_s,
                                  .id = list->from,
                                  .user = list->user};
}

void session_prune(struct session_run *run, const struct session_entry *e)
{
    const struct session_list list = {.root = run->root,
                                      .user = e->user,
                                      .offline_s = e->expiry_s,
                                      .by_user = true,
                                      .by_age = true};
    const bool is_dry_run = e->options != 0;
    uint64_t from = e->id, last_rank = 0, next = 0, records = 0, count = 0, bytes = 0;
    for (bool more = run->table->by_conn.count != 0; more; more = from != 0) {
        struct session_record *r = next_record(&run->table->by_conn, &from);
        if (r == NULL) continue;
        uint64_t rank = reverse_bits(r->by_conn.hash) & ~COUNT_BITS;
        bool is_full = records++ >= PRUNE_RECORDS_MAX || count >= SESSION_PRUNE_MAX ||
                       bytes >= PRUNE_BYTES_MAX;
        if (is_full && rank != last_rank) {
            next = rank;
            break;
        }
        last_rank = rank;
        if (!is_selected(&list, r, run->clock_ms)) continue;
        count++;
        bytes += dun_blob_text(r->will).len + r->state->sub_bytes;
        if (is_dry_run) continue;
        session_publish_will(run, r, r->state->will_since_ms);
        session_remove(run->table, r);
    }
    run->result = next + count + 1;
}

struct session_pruned session_prune_result(uint64_t seq)
{
    return (struct session_pruned){.count = (uint32_t)(seq & COUNT_BITS) - 1,
                                   .next = seq & ~COUNT_BITS};
}
