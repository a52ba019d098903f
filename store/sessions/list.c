/* store/sessions/list.c: see the header.
 * A record's rank is the id of its connection with the bits reversed. The map picks a bucket by the lowest
 * bits of the id, so each bucket holds one unbroken range of ranks, whatever the size of the map. */
#include "store/sessions/list.h"

#include "store/group.h"
#include "store/sessions/table.h"

static uint64_t reverse_bits(uint64_t v)
{
    v = (v & 0x5555555555555555U) << 1 | (v >> 1 & 0x5555555555555555U);
    v = (v & 0x3333333333333333U) << 2 | (v >> 2 & 0x3333333333333333U);
    v = (v & 0x0f0f0f0f0f0f0f0fU) << 4 | (v >> 4 & 0x0f0f0f0f0f0f0f0fU);
    return __builtin_bswap64(v);
}

/* Returns the first record from the rank *@from on, or NULL if the bucket of that rank has none. Moves *@from
 * past the record or the bucket, which at the end of the map wraps it to 0. */
static const struct session_record *next_record(const struct dun_map *m, uint64_t *from)
{
    const uint64_t mask = m->bucket_count - 1;
    const struct session_record *first = NULL;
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

static bool is_selected(const struct session_list *list, struct session_key key)
{
    return dun_slice_eq(key.root, list->root) &&
           (!list->by_user || dun_slice_eq(key.user, list->user)) &&
           (list->client.len == 0 || dun_slice_eq(key.client, list->client));
}

static bool visit_record(const struct store_group *g, const struct session_record *r,
                         session_visit_fn visit, void *ctx)
{
    struct session_key key = session_key_of(r);
    struct session_view v = {.user = key.user,
                             .client = key.client,
                             .peer = r->owner != NULL ? r->owner->peer : NULL,
                             .has_will = r->will != NULL,
                             .record = r};
    if (r->state != NULL) {
        uint64_t now_ms = store_group_now(g), left_ms = r->state->left_ms;
        v.offline_ms = now_ms > left_ms ? now_ms - left_ms : 0;
        v.expiry_s = r->state->expiry_s;
        v.filter_count = r->state->sub_count;
    }
    return visit(ctx, &v);
}

uint64_t session_list_read(const struct store *s, uint32_t group, const struct session_list *list,
                           session_visit_fn visit, void *ctx)
{
    const struct store_group *g = &s->groups[group];
    const struct session_table *t = g->sessions;
    if (t == NULL || t->by_conn.count == 0) return 0;
    if (session_list_is_lookup(list)) {
        const struct session_record *r =
            session_find(t, (struct session_key){list->root, list->user, list->client});
        if (r != NULL) (void)visit_record(g, r, visit, ctx);
        return 0;
    }
    uint64_t from = list->from;
    bool wants_more = true;
    for (uint32_t visits = 0; wants_more && visits < SESSION_LIST_VISITS_MAX; visits++) {
        const struct session_record *r = next_record(&t->by_conn, &from);
        if (r != NULL && is_selected(list, session_key_of(r)))
            wants_more = visit_record(g, r, visit, ctx);
        if (from == 0) break;
    }
    return from;
}

void session_list_filters(const struct session_view *v, session_filter_fn visit, void *ctx)
{
    for (uint32_t i = 0; i < v->filter_count; i++)
        if (!visit(ctx, session_sub_filter(v->record->state->subs[i]))) return;
}
