/* store/sessions/apply.c: see the header. */
#include "store/sessions/apply.h"

#include "base/name.h"
#include "store/pattern.h"
#include "store/sessions/list.h"
#include "store/sessions/rules.h"
#include "store/sessions/subs.h"
#include "store/sessions/window.h"
#include "store/tree.h"

dun_err sessions_admit(struct store_group *g, const struct store_publish_options *o,
                       struct dun_slice *user)
{
    const struct store_fence *fence = &o->fence;
    if (fence->number == 0) return DUN_OK;
    struct session_record *r = session_of_conn(g->sessions, fence->conn);
    if (r == NULL || r->owner == NULL) return rules_fence_refuses(true) ? DUN_E_CONFLICT : DUN_OK;
    if (rules_number_refuses(fence->number != r->number + 1)) return DUN_E_CONFLICT;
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
    if (!rules_publish_records_identifier()) return;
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
    session_publish_will(run, r);
    session_remove(run->table, r);
}

/* Does what is due for @r, which has no connection. Returns NULL if its session has ended. */
static struct session_record *follow_clock(struct session_run *run, struct session_record *r)
{
    const struct session_state *s = r->state;
    if (run->clock_ms >= s->left_ms + s->expiry_s * 1000ULL) {
        end_session(run, r);
        return NULL;
    }
    if (run->clock_ms >= s->left_ms + s->will_delay_s * 1000ULL) session_publish_will(run, r);
    session_schedule(run->table, r);
    return r;
}

/* The client may have got the messages up to @sent_to. Returns as follow_clock(). */
static struct session_record *end_connection(struct session_run *run, struct session_record *r,
                                             uint64_t sent_to)
{
    if (!is_persistent(r)) {
        end_session(run, r);
        return NULL;
    }
    session_leave_owner(run->table, r);
    session_state_leave_slots(&run->table->states, r->state);
    if (sent_to > run->head) sent_to = run->head;
    if (sent_to > r->state->sent_to) r->state->sent_to = sent_to;
    r->state->left_ms = run->clock_ms;
    return follow_clock(run, r);
}

static void detach(struct session_run *run, const struct session_entry *e)
{
    struct session_record *r = session_of_conn(run->table, e->conn);
    if (r == NULL || r->owner == NULL) return;
    if ((e->flags & SESSION_WITH_WILL) == 0) session_set_will(run->table, r, dun_slice("", 0));
    if ((e->flags & SESSION_NEW_EXPIRY) != 0 && is_persistent(r))
        r->state->expiry_s = (uint32_t)e->expiry_s;
    (void)end_connection(run, r, e->sent_to);
}

/* Returns as follow_clock(). */
static struct session_record *take_over(struct session_run *run, struct session_record *r)
{
    session_notify(run, r, (struct session_entry){.type = SESSION_TAKEN_OVER});
    if (rules_takeover_ends_connection()) return end_connection(run, r, run->head);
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
    if (session_has_level_3(run) && rules_epoch_voids_identifiers(s->epoch != run->epoch))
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
    if (e->type == SESSION_REPLACE) return rules_replace_yields(last != e->conn) ? last : 0;
    if ((e->flags & SESSION_IF_FREE) == 0) return 0;
    if (!session_has_level_3(run)) return r->owner != NULL ? SESSION_IN_USE : 0;
    bool ends_session = (e->flags & SESSION_CLEAN) != 0 || e->expiry_s == 0;
    return r->owner != NULL || rules_attach_spares_session(ends_session) ? last : 0;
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
    if (r != NULL) r = r->owner != NULL ? take_over(run, r) : follow_clock(run, r);
    if (r != NULL && (e->flags & SESSION_CLEAN) != 0) {
        end_session(run, r);
        r = NULL;
    }
    if (r == NULL)
        r = session_add(t, key, conn);
    else
        session_set_conn(t, r, conn);
    (void)session_set_owner(t, r, e->worker, run->fence->boot, e->peer);
    session_set_will(t, r, e->will); /* this cancels one that is delayed */
    if (r->state != NULL) resume(run, r);
    if (r->state == NULL && e->expiry_s == 0) return DUN_OK;
    struct session_state *s = session_state_of(t, r);
    s->epoch = run->epoch;
    s->expiry_s = (uint32_t)e->expiry_s;
    s->will_delay_s = delay_s;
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
    case SESSION_DETACH: detach(run, e); return DUN_OK;
    case SESSION_RETIRE: retire(run, e->worker); return DUN_OK;
    case SESSION_REMOVE: return remove_session(run, e);
    case SESSION_PRUNE: session_prune(run, e); return DUN_OK;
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
