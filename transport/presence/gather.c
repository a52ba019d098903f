/* transport/presence/gather.c: see the header. */
#include "transport/presence/gather.h"

#include "base/alloc.h"
#include "base/name.h"

#include <stdio.h>

enum { SOURCES_MIN = 8 /* that a gather is charged for: peers may join meanwhile */ };

struct source { /* one peer */
    struct dun_map_node node;
    struct dun_slist_node in_gather;
    char name[DUN_NAME_MAX + 1];
    char version[QUERY_VERSION_MAX + 1];
    bool edge;
    bool gone; /* gossip holds it for dead, or it has left */
    bool left;
    uint8_t attempt;
    uint32_t want, done;            /* all its workers, 0: unknown; how many have finished */
    uint32_t parts_want, parts_got; /* parts announced by finished workers; parts received */
    uint64_t clients, subs, channels, uptime_s;
    struct distinct users; /* for INFO, until it has finished */
    uint64_t user_count;   /* from then on */
};

size_t gather_size(const struct hub_status *st)
{
    size_t peers = (size_t)st->totals.replicas + st->totals.edges;
    return sizeof(struct gather) +
           (peers > SOURCES_MIN ? peers : SOURCES_MIN) * sizeof(struct source);
}

struct gather *gather_create(enum query_kind kind, const struct hub_status *st, uint64_t now_ms)
{
    struct gather *g = dun_calloc(1, sizeof *g);
    g->kind = kind;
    g->began_ms = g->asked_ms = now_ms;
    g->reserved = gather_size(st);
    return g;
}

size_t gather_content(const struct gather *g)
{
    return g->rows.cap + g->users.hashes.cap + g->users_bytes;
}

void gather_drop_content(struct gather *g)
{
    g->over = true;
    dun_buf_deinit(&g->rows);
    dun_buf_deinit(&g->users.hashes);
    DUN_SLIST_EACH (o, &g->sources, struct source, in_gather)
        dun_buf_deinit(&o->users.hashes);
    g->users_bytes = 0;
}

void gather_destroy(struct gather *g)
{
    if (g == NULL) return;
    gather_drop_content(g);
    for (struct dun_slist_node *n; (n = dun_slist_pop(&g->sources)) != NULL;)
        dun_free(DUN_CONTAINER(n, struct source, in_gather));
    dun_map_deinit(&g->by_name);
    dun_free(g);
}

/* ---- sources ---- */

static bool has_name(const struct dun_map_node *node, const void *name)
{
    return strcmp(DUN_CONTAINER(node, struct source, node)->name, name) == 0;
}

static struct source *find_source(const struct gather *g, const char *name)
{
    return DUN_ITEM(dun_map_find(&g->by_name, dun_name_hash(name), has_name, name), struct source,
                    node);
}

static bool has_finished(const struct source *o)
{
    return o->want > 0 && o->done >= o->want && o->parts_got >= o->parts_want;
}

static uint32_t *open_count(struct gather *g, const struct source *o)
{
    return o->edge ? &g->open_edges : &g->open_replicas;
}

static void expect_source(struct gather *g, const char *name, bool edge)
{
    if (g->by_name.count == DUN_PEERS_MAX || find_source(g, name) != NULL) return;
    struct source *o = dun_calloc(1, sizeof *o);
    (void)snprintf(o->name, sizeof o->name, "%s", name);
    o->edge = edge;
    dun_map_insert(&g->by_name, &o->node, dun_name_hash(o->name));
    dun_slist_append(&g->sources, &o->in_gather);
    g->edge_count += edge;
    ++*open_count(g, o);
}

static void note_state(struct gather *g, struct source *o, const struct hub_member *m)
{
    o->left = m->state == SWIM_LEFT;
    if (o->gone == !hub_member_live(m)) return;
    o->gone = !o->gone;
    if (has_finished(o)) return;
    if (o->gone)
        --*open_count(g, o);
    else
        ++*open_count(g, o);
}

/* See (4). */
static void expect_lingering(struct gather *g, const struct hub_status *st)
{
    if (st->totals.lingers_until_ms <= g->began_ms) return;
    for (const struct hub_member *m = st->members; m < st->members + st->member_count; m++) {
        if (m->lingers_until_ms <= g->began_ms || find_source(g, m->name) != NULL) continue;
        expect_source(g, m->name, m->edge);
        struct source *o = find_source(g, m->name);
        if (o != NULL) note_state(g, o, m);
    }
}

void gather_expect_replicas(struct gather *g, const struct hub_status *st, const char *self)
{
    expect_source(g, self, false);
    for (uint32_t i = 0; i < st->totals.replicas; i++)
        expect_source(g, st->members[st->totals.replica_at[i]].name, false);
    /* A voter serves clients while it replicates, even if its gossip does not get through. */
    for (const struct hub_peer *p = st->peers; p < st->peers + st->peer_count; p++) {
        const struct hub_member *m =
            hub_member_find(st->members, st->member_count, dun_slice_str(p->name));
        if (p->missing == NULL && (m == NULL || m->state == SWIM_DEAD))
            expect_source(g, p->name, false);
    }
    expect_lingering(g, st);
    g->isolated = st->node.voters > 0 && !st->node.contact;
    g->ready_sum = st->totals.ready_sum;
    g->awaits_receipt = st->totals.edges > 0 || st->node.edge.edges > 0;
}

void gather_take_receipt(struct gather *g, struct dun_slice names, uint64_t sum)
{
    for (struct mp_reader r = mp_reader(names); !mp_at_end(&r);) {
        char text[DUN_NAME_MAX + 1];
        struct dun_slice name = mp_read_bytes(&r, DUN_NAME_MAX);
        if (!dun_name_ok(name)) return;
        memcpy(text, name.data, name.len);
        text[name.len] = '\0';
        expect_source(g, text, true);
    }
    g->covered_sum += sum;
}

bool gather_lacks_edges(const struct gather *g)
{
    return !g->widened && g->covered_sum != g->ready_sum;
}

void gather_widen(struct gather *g, const struct hub_status *st)
{
    g->widened = true;
    expect_lingering(g, st);
    for (const struct hub_member *m = st->members; m < st->members + st->member_count; m++)
        if (m->edge && m->ready && hub_member_live(m)) expect_source(g, m->name, true);
}

void gather_note_gone(struct gather *g, const struct hub_status *st)
{
    DUN_SLIST_EACH (o, &g->sources, struct source, in_gather) {
        const struct hub_member *m =
            hub_member_find(st->members, st->member_count, dun_slice_str(o->name));
        bool self = &o->in_gather == dun_slist_first(&g->sources);
        if (!self && m != NULL) note_state(g, o, m);
    }
}

uint32_t gather_silent_edges(const struct gather *g, const char **out, uint32_t max)
{
    uint32_t count = 0;
    DUN_SLIST_EACH (o, &g->sources, struct source, in_gather) {
        if (!o->edge || o->gone || o->parts_got > 0) continue;
        if (count < max) out[count] = o->name;
        count++;
    }
    return count;
}

bool gather_whole(const struct gather *g)
{
    return g->open_replicas == 0 && g->open_edges == 0 && !g->awaits_receipt &&
           !gather_lacks_edges(g);
}

/* ---- answers ---- */

/* A room is charged for the capacity, so doubling it would halve the lists that fit. */
void gather_append(struct gather *g, struct dun_slice rows)
{
    size_t need = g->rows.len + rows.len;
    if (need > g->rows.cap) {
        g->rows.cap = need + need / 8;
        g->rows.data = dun_realloc(g->rows.data, g->rows.cap);
    }
    dun_buf_slice(&g->rows, rows);
}

/* Many workers may have listed the same channels. */
static void merge_channels(struct gather *g)
{
    uint32_t count = row_merge_channels(&g->rows);
    g->merged_size = g->rows_size = g->rows.len + query_row_overhead(g->kind) * count;
}

static void add_rows(struct gather *g, const struct query_part *part)
{
    if (query_is_sample(g->kind) && g->rows.len + part->rows.len > QUERY_SAMPLE_MAX) {
        g->omitted += part->client_count;
        return;
    }
    gather_append(g, part->rows);
    g->rows_size += part->rows.len + query_row_overhead(g->kind) * part->client_count;
    if (g->kind == QUERY_CHANNELS && g->rows_size > QUERY_LIST_MAX) {
        /* Near the limit, merging after every part would take too long. */
        if (g->rows_size - g->merged_size < QUERY_LIST_MAX / 4) return;
        merge_channels(g);
    }
    if (g->rows_size > QUERY_LIST_MAX) gather_drop_content(g);
}

static void add_users(struct gather *g, struct source *o, struct dun_slice hashes)
{
    if (g->kind != QUERY_INFO) {
        distinct_merge(&g->users, hashes);
        return;
    }
    g->users_bytes -= o->users.hashes.cap;
    distinct_merge(&o->users, hashes);
    if (has_finished(o)) {
        o->user_count = distinct_count(&o->users);
        dun_buf_deinit(&o->users.hashes);
    }
    g->users_bytes += o->users.hashes.cap;
}

void gather_take(struct gather *g, const char *from, uint8_t attempt, uint32_t workers,
                 const struct query_part *part)
{
    struct source *o = find_source(g, from); /* NULL: it was dead when the gather began */
    if (o == NULL || has_finished(o) || (o->parts_got > 0 && o->attempt != attempt)) return;
    o->attempt = attempt;
    o->want = workers;
    o->done += part->parts > 0;
    o->parts_want += part->parts;
    o->parts_got++;
    o->clients += part->client_count;
    o->subs += part->sub_count;
    o->channels += part->channel_count;
    if (part->uptime_s > o->uptime_s) o->uptime_s = part->uptime_s;
    (void)snprintf(o->version, sizeof o->version, "%.*s", (int)part->version.len,
                   part->version.len == 0 ? "" : (const char *)part->version.data);
    g->clients += part->client_count;
    g->omitted += part->omitted;
    g->tellers += part->parts > 0;
    if (has_finished(o) && !o->gone) --*open_count(g, o);
    if (!g->over) add_users(g, o, part->users);
    if (!g->over && part->rows.len > 0) add_rows(g, part);
}

static uint32_t list_nodes(struct gather *g, struct query_node *out)
{
    uint32_t count = 0;
    DUN_SLIST_EACH (o, &g->sources, struct source, in_gather) {
        if (o->gone && !has_finished(o)) continue;
        out[count++] = (struct query_node){.name = dun_slice_str(o->name),
                                           .version = dun_slice_str(o->version),
                                           .clients = o->clients,
                                           .users = has_finished(o) ? o->user_count
                                                                    : distinct_count(&o->users),
                                           .channels = o->channels,
                                           .subs = o->subs,
                                           .uptime_s = o->uptime_s};
    }
    return count;
}

static bool lacks_a_peer(const struct gather *g)
{
    DUN_SLIST_EACH (o, &g->sources, const struct source, in_gather)
        if (!has_finished(o) && !o->left) return true;
    return g->isolated || !gather_whole(g);
}

bool gather_encode(struct gather *g, query_encode_fn encode, struct dun_buf *out)
{
    if (g->kind == QUERY_CHANNELS && g->rows_size > QUERY_LIST_MAX) merge_channels(g);
    if (g->rows_size > QUERY_LIST_MAX) return false;
    struct query_node *nodes = NULL;
    struct query_answer a = {.kind = g->kind,
                             .partial = lacks_a_peer(g),
                             .clients = g->clients,
                             .omitted = g->omitted,
                             .rows = dun_buf_view(&g->rows)};
    if (g->kind == QUERY_STATS) a.users = distinct_count(&g->users);
    if (g->kind == QUERY_INFO) {
        a.nodes = nodes = dun_calloc(g->by_name.count + 1, sizeof *nodes);
        a.node_count = list_nodes(g, nodes);
    }
    encode(&a, out);
    dun_free(nodes);
    return true;
}
