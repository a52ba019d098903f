/* store/sessions/route_table.c: see the header. */
#include "store/sessions/route_table.h"

#include "base/alloc.h"
#include "base/name.h"
#include "store/sessions/rules.h"
#include "store/state/store_state.h"

/* An import keeps its positions while it is not configured, until newer routes need its place. */
enum { KEPT_MAX = 64 };

static bool is_export(const struct session_route *route)
{
    return (route->state.flags & ROUTE_IMPORTS) == 0;
}

static bool has_name(const struct session_route *route, struct route_key key)
{
    return dun_slice_eq(dun_blob_text(route->name), key.name) &&
           dun_slice_eq(dun_blob_text(route->root), key.root);
}

struct session_route *session_route_find(const struct session_table *t, struct route_key key)
{
    if (t == NULL) return NULL;
    DUN_LIST_EACH (route, &t->routes, struct session_route, link)
        if (has_name(route, key) &&
            (is_export(route) ? key.topic.len == 0
                              : dun_slice_eq(dun_blob_text(route->source), key.topic) ||
                                    !RULE(POSITIONS_NEED_TOPIC)))
            return route;
    return NULL;
}

bool session_route_had_other_topic(const struct session_table *t, struct route_key key)
{
    if (t == NULL) return false;
    const struct session_route *own = session_route_find(t, key);
    DUN_LIST_EACH (route, &t->routes, struct session_route, link)
        if (has_name(route, key) && !is_export(route) &&
            (own == NULL || route->saved_ms > own->saved_ms))
            return true;
    return false;
}

static struct session_route *route_of_conn(const struct session_table *t, uint64_t conn)
{
    if (t == NULL || conn == 0) return NULL;
    DUN_LIST_EACH (route, &t->routes, struct session_route, link)
        if (route->state.conn == conn) return route;
    return NULL;
}

static void remove_route(struct session_table *t, struct session_route *route)
{
    backlog_claim_drop(t->states.backlogs, &route->claim);
    dun_list_remove(&route->link);
    dun_blob_unref(route->root);
    dun_blob_unref(route->name);
    dun_blob_unref(route->source);
    dun_free(route->positions);
    dun_free(route);
}

void session_routes_destroy(struct session_table *t)
{
    DUN_LIST_EACH_SAFE (route, &t->routes, struct session_route, link)
        remove_route(t, route);
}

/* A stream keeps the order of the list, so all peers remove the same route. */
static struct session_route *add_route(struct session_table *t, struct dun_slice root,
                                       struct dun_slice name)
{
    struct session_route *oldest = NULL;
    uint32_t count = 0;
    DUN_LIST_EACH (other, &t->routes, struct session_route, link)
        if (count++ == 0 || other->saved_ms < oldest->saved_ms) oldest = other;
    if (count == KEPT_MAX) remove_route(t, oldest);
    struct session_route *route = dun_calloc(1, sizeof *route);
    dun_blob_set(&route->root, root);
    dun_blob_set(&route->name, name);
    route->claim.owner = route;
    dun_list_append(&t->routes, &route->link);
    return route;
}

static void claim_backlog(const struct session_table *t, struct session_route *route)
{
    if (is_export(route))
        backlog_claim_set(t->states.backlogs, &route->claim, dun_blob_text(route->root),
                          dun_blob_text(route->source), route->state.seq, true);
}

/* ---- the positions of an import ---- */

void route_position_write(struct dun_buf *window, uint32_t partition, struct route_position p)
{
    mp_write_uint(window, partition);
    mp_write_uint(window, p.next);
    mp_write_uint(window, p.anchor);
    mp_write_uint(window, p.anchor_ms);
}

static struct route_position *position_of(struct session_route *route, uint32_t partition)
{
    uint32_t *count = &route->state.partition_count;
    if (partition >= *count)
        route->positions =
            dun_realloc(route->positions, (partition + 1) * sizeof *route->positions);
    while (*count <= partition)
        route->positions[(*count)++] = (struct route_position){0};
    return &route->positions[partition];
}

static bool read_positions(struct session_route *route, struct mp_reader *in)
{
    while (mp_ok(in) && !mp_at_end(in)) {
        uint64_t partition = mp_read_uint(in);
        struct route_position p = {.next = mp_read_uint(in)};
        p.anchor = mp_read_uint(in);
        p.anchor_ms = mp_read_uint(in);
        if (partition >= ROUTE_PARTITIONS_MAX) return false;
        *position_of(route, (uint32_t)partition) = p;
    }
    return mp_ok(in);
}

/* ---- operations ---- */

bool session_route_admits(const struct store_group *g, const struct store_fence *fence)
{
    struct session_route *route = route_of_conn(g->sessions, fence->conn);
    if (route == NULL) return !RULE(ROUTE_HAS_FENCE);
    if (!RULE_IF(ROUTE_REFUSES_SKIP, fence->number != route->state.number + 1) &&
        route->state.epoch == g->epoch_floor)
        return true;
    if (route->state.refusal == DUN_OK) route->state.refusal = DUN_E_CONFLICT;
    return false;
}

void session_route_imported(struct session_table *t, const struct store_fence *fence, dun_err e)
{
    struct session_route *route = route_of_conn(t, fence->conn);
    if (route == NULL || fence->partition >= ROUTE_PARTITIONS_MAX) return;
    route->state.refusal = e;
    if (e != DUN_OK) return;
    route->state.number = fence->number;
    if (RULE(IMPORT_SAVES_POSITION)) position_of(route, fence->partition)->next = fence->next;
}

static void add_losses(const struct session_run *run, struct route_state *state, uint64_t count)
{
    state->losses += count;
    if (count != 0) state->loss_ms = run->clock_ms;
}

static bool is_valid(struct dun_slice name, struct dun_slice source, struct dun_slice holder)
{
    return name.len != 0 && name.len <= ROUTE_NAME_MAX && source.len != 0 &&
           source.len <= DUN_CHANNEL_MAX && dun_name_ok(holder);
}

/* @route is NULL if it is new. */
static void claim_route(struct session_run *run, struct session_route *route,
                        const struct session_entry *e)
{
    struct session_table *t = run->table;
    bool imports = (e->flags & ROUTE_IMPORTS) != 0;
    if (route != NULL && !dun_slice_eq(dun_blob_text(route->source), e->filter)) {
        if (!RULE(FILTER_KEEPS_BACKLOG)) backlog_claim_drop(t->states.backlogs, &route->claim);
        backlog_claim_move(t->states.backlogs, &route->claim, run->root, e->filter);
    }
    if (route == NULL) {
        route = add_route(t, run->root, e->client);
        route->state = (struct route_state){
            .flags = e->flags & ROUTE_IMPORTS, .epoch = run->epoch, .seq = e->seq};
    }
    struct route_state *state = &route->state;
    /* The part of the log that is lost may have had messages for it. */
    if ((state->epoch != run->epoch && !imports) ||
        RULE_IF(CLAIM_COUNTS_LOSS, (e->flags & ROUTE_OWES_GAP) != 0)) {
        if (!imports) state->flags |= ROUTE_OWES_GAP;
        add_losses(run, state, 1);
    }
    if (state->seq > run->head) state->seq = run->head;
    state->epoch = run->epoch;
    state->flags &= ROUTE_IMPORTS | ROUTE_OWES_GAP;
    state->conn = run->fence->conn;
    state->number = 0;
    state->refusal = DUN_OK;
    (void)dun_name_copy(e->peer, state->holder);
    dun_blob_set(&route->source, e->filter);
    route->saved_ms = run->clock_ms;
    route->changed_ms = 0;
    claim_backlog(t, route);
}

static dun_err save_route(struct session_run *run, const struct session_entry *e)
{
    struct session_route *route = route_of_conn(run->table, run->fence->conn);
    struct mp_reader in = mp_reader(e->window);
    if (route == NULL || run->fence->number == 0 || !read_positions(route, &in))
        return DUN_E_MALFORMED;
    struct route_state *state = &route->state;
    state->number = run->fence->number;
    state->flags =
        (state->flags & ROUTE_IMPORTS) | (e->flags & (ROUTE_OWES_GAP | ROUTE_LACKS_KAFKA));
    if ((e->flags & ROUTE_LETS_GO) != 0) state->conn = 0;
    if (e->seq > state->seq && e->seq <= run->head) state->seq = e->seq;
    add_losses(run, state, e->id);
    route->saved_ms = run->clock_ms;
    route->changed_ms = 0;
    claim_backlog(run->table, route);
    return DUN_OK;
}

dun_err session_route_apply(struct session_run *run, const struct session_entry *e)
{
    if (e->type == SESSION_ROUTE_SAVE) return save_route(run, e);
    struct route_key key = {.root = run->root, .name = e->client};
    if ((e->flags & ROUTE_IMPORTS) != 0) key.topic = e->filter;
    struct session_route *route = session_route_find(run->table, key);
    if (route != NULL && (route->state.conn != e->conn || route->state.number != e->id))
        return DUN_OK;
    if (e->type == SESSION_ROUTE_DROP) {
        if (route != NULL) remove_route(run->table, route);
        return DUN_OK;
    }
    if (run->fence->conn == 0 || !is_valid(e->client, e->filter, e->peer)) return DUN_E_MALFORMED;
    claim_route(run, route, e);
    return DUN_OK;
}

/* ---- exports that no voter has configured ---- */

const struct session_route *session_route_find_unused(struct session_table *t, uint64_t now_ms,
                                                      bool counts)
{
    const struct session_route *unused = NULL;
    DUN_LIST_EACH (route, &t->routes, struct session_route, link) {
        if (!counts || route->changed_ms == 0) route->changed_ms = now_ms;
        if (is_export(route) && now_ms - route->changed_ms >= ROUTE_UNUSED_MS) unused = route;
    }
    return unused;
}

struct dun_slice session_route_drop(const struct session_route *route, struct dun_buf *commands)
{
    session_entry_write(commands, &(struct session_entry){.type = SESSION_ROUTE_DROP,
                                                          .conn = route->state.conn,
                                                          .id = route->state.number,
                                                          .client = dun_blob_text(route->name)});
    return dun_blob_text(route->root);
}

/* ---- streams ---- */

#define AT(member) offsetof(struct session_route, member)
static const size_t numbers[] = {AT(state.conn),    AT(state.number), AT(state.flags),
                                 AT(state.epoch),   AT(state.seq),    AT(state.losses),
                                 AT(state.loss_ms), AT(saved_ms)};
#undef AT

void session_route_write(struct dun_buf *b, const struct session_route *route)
{
    mp_write_bytes(b, dun_blob_text(route->root));
    mp_write_bytes(b, dun_blob_text(route->name));
    mp_write_bytes(b, dun_blob_text(route->source));
    mp_write_bytes(b, dun_slice_str(route->state.holder));
    for (size_t i = 0; i < DUN_COUNT(numbers); i++)
        mp_write_uint(b, *(const uint64_t *)((const char *)route + numbers[i]));
    for (uint32_t i = 0; i < route->state.partition_count; i++)
        route_position_write(b, i, route->positions[i]);
}

bool session_route_read(struct session_table *t, struct dun_slice bytes)
{
    struct mp_reader in = mp_reader(bytes);
    struct session_key key = {.root = mp_read_bytes(&in, DUN_CHANNEL_MAX)};
    key.client = mp_read_bytes(&in, ROUTE_NAME_MAX);
    struct dun_slice source = mp_read_bytes(&in, DUN_CHANNEL_MAX);
    struct dun_slice holder = mp_read_bytes(&in, DUN_NAME_MAX);
    if (!mp_ok(&in) || !session_key_is_valid(key) || !is_valid(key.client, source, holder))
        return false;
    struct session_route *route = add_route(t, key.root, key.client);
    dun_blob_set(&route->source, source);
    (void)dun_name_copy(holder, route->state.holder);
    for (size_t i = 0; i < DUN_COUNT(numbers); i++)
        *(uint64_t *)((char *)route + numbers[i]) = mp_read_uint(&in);
    struct route_key own = {.root = key.root, .name = key.client};
    if (!is_export(route)) own.topic = source;
    if (session_route_find(t, own) != route) return false; /* The stream has it twice. */
    claim_backlog(t, route);
    return read_positions(route, &in);
}
