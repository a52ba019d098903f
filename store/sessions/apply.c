/* store/sessions/apply.c: see the header. */
#include "store/sessions/apply.h"

#include "base/name.h"
#include "store/deletion.h"
#include "store/envelope.h"
#include "store/pattern.h"
#include "store/pattern/tree.h"
#include "store/sessions/events.h"
#include "store/sessions/list.h"
#include "store/sessions/route_table.h"
#include "store/sessions/rules.h"
#include "store/sessions/subs.h"
#include "store/sessions/window.h"

dun_err sessions_admit(struct store_group *g, const struct store_publish_options *o,
                       struct dun_slice *user)
{
    const struct store_fence *fence = &o->fence;
    if (fence->number == 0) return DUN_OK;
    struct session_record *r = session_of_conn(g->sessions, fence->conn);
    if (r == NULL && session_route_admits(g, fence)) {
        *user = dun_slice_str(ROUTE_USER);
        return DUN_OK;
    }
    if (r == NULL || r->owner == NULL) return RULE(FENCE_REFUSES) ? DUN_E_CONFLICT : DUN_OK;
    if (RULE_IF(NUMBER_REFUSES, fence->number != r->number + 1)) return DUN_E_CONFLICT;
    r->number = fence->number;
    *user = session_key_of(r).user;
    if (fence->packet_id == 0) return DUN_OK;
    bool has_many = r->state != NULL && r->state->unreleased.count >= SESSION_FEW_UNRELEASED;
    enum store_growth growth = has_many ? STORE_GROWTH_SESSION : STORE_GROWTH_FEW_IDENTIFIERS;
    return store_state_admits(g, o, *user, growth, SESSION_UNRELEASED_COST) ? DUN_OK
                                                                            : DUN_E_STATE_FULL;
}

void sessions_published(struct store_group *g, const struct store_fence *fence)
{
    if (!RULE(PUBLISH_RECORDS_IDENTIFIER)) return;
    struct session_record *r = session_of_conn(g->sessions, fence->conn);
    if (r != NULL && r->state != NULL)
        session_state_set_unreleased(&g->sessions->states, r->state, fence->packet_id, true);
}

/* ---- the end of a connection, and of a session ---- */

static bool is_persistent(const struct session_record *r)
{
    return r->state != NULL && r->state->expiry_s != 0;
}

static void end_session(struct session_run *run, struct session_record *r)
{
    session_publish_will(run, r, r->state != NULL ? r->state->will_since_ms : 0);
    session_remove(run->table, r);
}

/* Returns true if @r, which has no connection, has lost it at least @seconds ago. */
static bool has_waited(const struct session_run *run, const struct session_record *r,
                       uint32_t seconds)
{
    return run->clock_ms >= r->state->left_ms + seconds * 1000ULL;
}

/* Does what is due for @r, which has no connection. Returns NULL if its record is gone. */
static struct session_record *follow_clock(struct session_run *run, struct session_record *r)
{
    const struct session_state *s = r->state;
    if (has_waited(run, r, session_will_wait_s(s))) session_publish_will(run, r, s->will_since_ms);
    if (r->will == NULL && has_waited(run, r, s->expiry_s)) {
        session_remove(run->table, r);
        return NULL;
    }
    session_schedule(run->table, r);
    return r;
}

/* Returns for how long the will of @r may wait for its client. A waiting will is not exempt, so it needs room. */
static uint32_t grant_grace(const struct session_run *run, const struct session_record *r,
                            const struct session_entry *e)
{
    struct session_key key = session_key_of(r);
    if (r->will == NULL || e->delay_s == 0) return 0;
    uint64_t bytes = session_will_cost(dun_blob_text(r->will)) +
                     (is_persistent(r) ? 0 : session_record_cost(key) + SESSION_STATE_COST);
    return session_may_grow(run, key.user, STORE_GROWTH_DELAYED_WILL, bytes) ? (uint32_t)e->delay_s
                                                                             : 0;
}

/* Ends the connection of @r as the LEAVE @e says. Returns as follow_clock(). */
static struct session_record *end_connection(struct session_run *run, struct session_record *r,
                                             const struct session_entry *e)
{
    uint32_t grace_s = grant_grace(run, r, e);
    uint64_t since_ms = e->ago_ms < run->clock_ms ? run->clock_ms - e->ago_ms : 1;
    if (e->ago_ms == 0 || r->will == NULL) since_ms = 0;
    if (RULE(TAKEOVER_HAS_EVENT) || e->reason != SESSION_END_TAKEN_OVER)
        session_announce_end(run, r, (enum session_reason)e->reason);
    if (!is_persistent(r) && grace_s == 0) {
        session_publish_will(run, r, since_ms);
        session_remove(run->table, r);
        return NULL;
    }
    struct session_state *s = session_state_of(run->table, r);
    if (s->expiry_s == 0) session_state_clear(&run->table->states, s);
    session_leave_owner(run->table, r);
    session_state_leave_slots(&run->table->states, s);
    uint64_t sent_to = e->sent_to < run->head ? e->sent_to : run->head;
    if (sent_to > s->sent_to) s->sent_to = sent_to;
    s->left_ms = run->clock_ms;
    s->left_reason = session_has_level_3(run) ? (uint8_t)e->reason : 0;
    s->will_grace_s = grace_s;
    s->will_since_ms = since_ms;
    return follow_clock(run, r);
}

static dun_err detach(struct session_run *run, const struct session_entry *e)
{
    struct session_record *r = session_of_conn(run->table, e->conn);
    if (e->reason >= SESSION_REASONS || e->delay_s > UINT32_MAX) return DUN_E_MALFORMED;
    if (r == NULL || r->owner == NULL) return DUN_OK;
    if ((e->flags & SESSION_WITH_WILL) == 0) session_set_will(run->table, r, dun_slice("", 0));
    if ((e->flags & SESSION_NEW_EXPIRY) != 0 && is_persistent(r))
        r->state->expiry_s = (uint32_t)e->expiry_s;
    (void)end_connection(run, r, e);
    return DUN_OK;
}

/* Returns as follow_clock(). */
static struct session_record *take_over(struct session_run *run, struct session_record *r)
{
    const struct session_entry end = {.sent_to = run->head, .reason = SESSION_END_TAKEN_OVER};
    session_notify(run, r, (struct session_entry){.type = SESSION_TAKEN_OVER});
    if (RULE(TAKEOVER_ENDS_CONNECTION)) return end_connection(run, r, &end);
    dun_map_remove(&run->table->by_key, &r->by_key);
    dun_map_insert(&run->table->by_key, &r->by_key, r->by_conn.hash);
    return NULL;
}

static dun_err remove_session(struct session_run *run, const struct session_entry *e)
{
    struct session_key key = {run->root, e->user, e->client};
    struct session_record *r = session_find(run->table, key);
    if (r == NULL) return DUN_OK;
    if (r->owner != NULL) session_notify(run, r, (struct session_entry){.type = SESSION_REMOVED});
    session_announce_end(run, r, SESSION_END_OPERATOR);
    end_session(run, r);
    run->result = SESSION_FOUND;
    return DUN_OK;
}

static void retire(struct session_run *run, uint64_t worker)
{
    const struct session_record *any = NULL;
    DUN_MAP_EACH (o, &run->table->owners, struct session_owner, node) {
        if (o->worker != worker || o->retired) continue;
        o->retired = true;
        DUN_LIST_EACH (r, &o->records, const struct session_record, in_owner)
            if (dun_slice_eq(session_key_of(r).root, run->root)) {
                any = r;
                break;
            }
    }
    if (any != NULL) session_notify(run, any, (struct session_entry){.type = SESSION_RETIRED});
}

/* ---- the beginning of a connection ---- */

/* Tells the new connection of @r what its session has. */
static void resume(struct session_run *run, struct session_record *r)
{
    struct session_state *s = r->state;
    dun_min_heap_remove(&run->table->states.heap, &s->due);
    session_state_leave_slots(&run->table->states, s);
    for (uint32_t i = 0; i < s->sub_count; i++) {
        session_notify(run, r, session_sub_entry(s->subs[i]));
        if (session_sub_has_window(s->subs[i]))
            session_notify(run, r, session_window_entry(s->subs[i]));
    }
    for (uint32_t i = 0; i < s->unreleased.count; i++)
        session_notify(
            run, r, (struct session_entry){.type = SESSION_UNRELEASED, .id = s->unreleased.at[i]});
    if (session_has_level_3(run) && RULE_IF(EPOCH_VOIDS_IDENTIFIERS, s->epoch != run->epoch))
        session_state_release_all(&run->table->states, s);
    session_notify(run, r,
                   (struct session_entry){.type = SESSION_RESUMED,
                                          .flags = s->epoch != run->epoch ? SESSION_NEW_EPOCH : 0,
                                          .seq = run->head,
                                          .sent_to = s->sent_to});
    run->result = SESSION_FOUND;
}

/* Returns by how much the will of @e costs more than that of @r, which may be NULL. */
static uint64_t will_growth(const struct session_record *r, const struct session_entry *e)
{
    uint64_t before = r == NULL ? 0 : session_will_cost(dun_blob_text(r->will));
    return session_will_cost(e->will) > before ? session_will_cost(e->will) - before : 0;
}

/* @r is the earlier session of @key, or NULL. */
static bool has_room_to_attach(const struct session_run *run, struct session_key key,
                               const struct session_record *r, const struct session_entry *e)
{
    bool resumes = r != NULL && is_persistent(r);
    uint64_t bytes = will_growth(r, e);
    if (e->expiry_s != 0 && !resumes)
        bytes += session_record_cost(key) + SESSION_STATE_COST;
    else if (e->will.len <= SESSION_SMALL_WILL_MAX)
        return true;
    return session_may_grow(run, e->user,
                            resumes ? STORE_GROWTH_RESUMED_WILL : STORE_GROWTH_SESSION, bytes);
}

/* A small will is exempt because it ends with its connection. So without room, it gets no delay. */
static uint32_t grant_delay(const struct session_run *run, const struct session_record *r,
                            const struct session_entry *e)
{
    if (e->delay_s == 0 || r == NULL || !is_persistent(r)) return (uint32_t)e->delay_s;
    uint64_t bytes = will_growth(r->state->will_delay_s != 0 ? r : NULL, e);
    return session_may_grow(run, e->user, STORE_GROWTH_DELAYED_WILL, bytes) ? (uint32_t)e->delay_s
                                                                            : 0;
}

/* Returns 0 if the ATTACH or REPLACE @e may have the session @r, and otherwise its result; see (4). */
static uint64_t attach_obstacle(const struct session_run *run, const struct session_record *r,
                                const struct session_entry *e)
{
    uint64_t last = r->by_conn.hash;
    if (e->type == SESSION_REPLACE) return RULE_IF(REPLACE_YIELDS, last != e->conn) ? last : 0;
    if ((e->flags & SESSION_IF_FREE) == 0) return 0;
    if (!session_has_level_3(run)) return r->owner != NULL ? SESSION_IN_USE : 0;
    bool ends_session = (e->flags & SESSION_CLEAN) != 0 || e->expiry_s == 0;
    return r->owner != NULL || RULE_IF(ATTACH_SPARES_SESSION, ends_session) ? last : 0;
}

/* Ends what the ATTACH @e ends of its client's earlier session @r. Returns NULL unless that goes on. */
static struct session_record *make_way(struct session_run *run, struct session_record *r,
                                       const struct session_entry *e)
{
    bool cancels = r->owner != NULL
                       ? (e->flags & SESSION_CANCELS_WILL) != 0
                       : r->state->will_grace_s != 0 && !has_waited(run, r, r->state->will_grace_s);
    if (RULE_IF(RETURN_CANCELS_WILL, cancels)) session_set_will(run->table, r, dun_slice("", 0));
    r = r->owner != NULL ? take_over(run, r) : follow_clock(run, r);
    if (r == NULL || (e->flags & SESSION_CLEAN) == 0) return r;
    end_session(run, r);
    return NULL;
}

static dun_err attach(struct session_run *run, const struct session_entry *e)
{
    struct session_table *t = run->table;
    struct session_key key = {run->root, e->user, e->client};
    uint64_t conn = run->fence->conn;
    if (conn == 0 || e->worker == 0 || !dun_name_ok(e->peer) || !session_key_is_valid(key) ||
        !session_will_is_valid(run->root, e->will) || session_of_conn(t, conn) != NULL ||
        e->expiry_s > UINT32_MAX || e->delay_s > UINT32_MAX)
        return DUN_E_MALFORMED;
    struct session_record *r = session_find(t, key);
    if (!has_room_to_attach(run, key, r, e)) return DUN_E_STATE_FULL;
    uint32_t delay_s = grant_delay(run, r, e);
    uint64_t obstacle = r != NULL ? attach_obstacle(run, r, e) : 0;
    if (obstacle != 0) {
        run->result = obstacle;
        return DUN_OK;
    }
    if (r != NULL) r = make_way(run, r, e);
    if (r == NULL)
        r = session_add(t, key, conn);
    else
        session_set_conn(t, r, conn);
    (void)session_set_owner(t, r, e->worker, run->fence->boot, e->peer);
    session_set_will(t, r, e->will); /* this cancels one that is delayed */
    if (run->events.len != 0) session_set_events(r, run->events);
    session_announce_beginning(run, r);
    if (r->state != NULL) resume(run, r);
    if (r->state == NULL && e->expiry_s == 0) return DUN_OK;
    struct session_state *s = session_state_of(t, r);
    s->epoch = run->epoch;
    s->expiry_s = (uint32_t)e->expiry_s;
    s->will_delay_s = delay_s;
    s->will_since_ms = s->will_grace_s = 0;
    return DUN_OK;
}

/* ---- commands ---- */

/* These change the session of the connection that the fence has admitted. */
static dun_err apply_fenced(struct session_run *run, const struct session_entry *e)
{
    struct session_states *all = &run->table->states;
    struct session_record *r = session_of_conn(run->table, run->fence->conn);
    if (run->fence->number == 0 || r == NULL || r->owner == NULL) return DUN_E_MALFORMED;
    if (r->state == NULL) session_state_of(run->table, r)->epoch = run->epoch;
    if (e->type == SESSION_SUBSCRIBE) return session_subscribe(run, r, e);
    struct session_sub *sub = session_sub_find(r->state, e->id);
    if (e->type == SESSION_UNSUBSCRIBE && sub != NULL) session_sub_remove(all, sub);
    if (e->type == SESSION_RELEASE)
        session_state_set_unreleased(all, r->state, (uint16_t)e->id, false);
    if (e->type == SESSION_CLEAR) session_state_clear(all, r->state);
    return DUN_OK;
}

static dun_err apply_entry(struct session_run *run, const struct session_entry *e)
{
    struct session_record *r = session_of_conn(run->table, e->conn);
    switch (e->type) {
    case SESSION_ATTACH:
    case SESSION_REPLACE: return attach(run, e);
    case SESSION_DETACH:
    case SESSION_LEAVE: return detach(run, e);
    case SESSION_ANNOUNCE:
        run->events = e->filter;
        return session_events_are_valid(run->root, e->filter) ? DUN_OK : DUN_E_MALFORMED;
    case SESSION_RETIRE: retire(run, e->worker); return DUN_OK;
    case SESSION_REMOVE: return remove_session(run, e);
    case SESSION_PRUNE: session_prune(run, e); return DUN_OK;
    case SESSION_ROUTE_CLAIM:
    case SESSION_ROUTE_SAVE:
    case SESSION_ROUTE_DROP: return session_route_apply(run, e);
    case SESSION_DUE:
        if (r != NULL && r->owner == NULL) (void)follow_clock(run, r);
        return DUN_OK;
    case SESSION_SAVE:
    case SESSION_SAVE_WINDOW:
    case SESSION_SAVE_OFFERED:
    case SESSION_BUSY:
    case SESSION_SAVE_SLOT: session_save(run, e); return DUN_OK;
    case SESSION_SUBSCRIBE:
    case SESSION_UNSUBSCRIBE:
    case SESSION_RELEASE:
    case SESSION_CLEAR: return apply_fenced(run, e);
    case SESSION_WINDOW:
    case SESSION_ADOPTED:
    case SESSION_TAKEN_OVER:
    case SESSION_REMOVED:
    case SESSION_RETIRED:
    case SESSION_UNRELEASED:
    case SESSION_RESUMED:
    case SESSION_LENT:
    case SESSION_RECALLED:
    case SESSION_ENTRY_TYPES: break;
    }
    return DUN_E_MALFORMED;
}

void sessions_apply(struct store_group *g, const struct store_op *op, struct store_result *out,
                    struct dun_buf *publishes)
{
    struct dun_slice channel = op->publish.channel;
    struct mp_reader in = mp_reader(op->publish.data);
    struct session_run run = {.table = g->sessions,
                              .group = g,
                              .op = op,
                              .fence = &op->publish.options.fence,
                              .root = dun_slice(channel.data, pattern_root_len(channel)),
                              .clock_ms = g->clock_ms,
                              .epoch = g->epoch_floor, /* g->epoch also rises with a DROP */
                              .head = tree_head(g),
                              .result = SESSION_DONE,
                              .publishes = publishes};
    for (struct session_entry e; out->err == DUN_OK && session_entry_read(&in, &e);)
        out->err = apply_entry(&run, &e);
    session_count_exempt(run.table, session_of_conn(run.table, run.fence->conn));
    session_lend_slots(&run);
    session_flush_notices(&run);
    if (!mp_ok(&in)) out->err = DUN_E_MALFORMED;
    if (out->err == DUN_OK && run.refused) out->err = DUN_E_STATE_FULL;
    /* A request that is recorded without a position counts as refused. */
    out->seq = out->err != DUN_OK ? 0 : run.result;
    out->epoch = out->err == DUN_OK ? g->epoch : 0;
}

bool sessions_spare_value(const struct store_group *g, const struct store_channel *c,
                          struct store_op *will, struct dun_slice user, uint64_t since_ms)
{
    const struct store_msg *value = c != NULL ? store_value_of(&g->values, c) : NULL;
    bool deletes = store_tags_delete(will->publish.tags);
    if (value == NULL || !(will->publish.options.keep || deletes) ||
        !RULE_IF(WILL_SPARES_VALUE, value->time_ms > since_ms))
        return true;
    /* The time of the death is only an estimate, but the connection's own value surely precedes it. */
    struct dun_slice tags = store_msg_tags(value);
    if (store_tags_share_publisher(tags, will->publish.tags)) return true;
    const struct dun_blob *writer = store_value_user_of(&g->values, c);
    bool has_returned =
        writer != NULL && dun_slice_eq(dun_blob_text(writer), user) && !store_tags_are_will(tags);
    will->publish.options.keep = false;
    will->publish.options.value_ttl_ms = 0;
    return !deletes && !has_returned;
}
