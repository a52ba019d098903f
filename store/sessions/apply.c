/* store/sessions/apply.c: see the header. */
#include "store/sessions/apply.h"

#include "base/name.h"
#include "store/pattern.h"
#include "store/sessions/rules.h"
#include "store/sessions/table.h"

enum { SMALL_WILL_MAX = 1024 /* such a will is taken even if state memory is full */ };

/* One operation with commands. */
struct run {
    struct session_table *table;
    const struct store_fence *fence;
    struct dun_slice root;
    struct store_result *result;
    struct dun_buf *publishes;
};

bool sessions_admit(struct store_group *g, const struct store_fence *fence)
{
    if (fence->number == 0) return true;
    struct session_record *r = session_of_conn(g->sessions, fence->conn);
    if (r == NULL || r->owner == NULL) return !rules_fence_refuses(true);
    if (rules_number_refuses(fence->number != r->number + 1)) return false;
    r->number = fence->number;
    return true;
}

/* Sends @notice to the worker that serves @r. */
static void notify(const struct run *run, const struct session_record *r,
                   const struct session_entry *notice)
{
    char name[DUN_CHANNEL_MAX];
    struct dun_buf data = {0}, bytes = {0};
    session_entry_write(&data, notice);
    struct store_op op = {
        .type = STORE_OP_PUBLISH,
        .publish = {.channel = session_channel(session_key_of(r).root, r->owner->worker, name),
                    .data = dun_buf_view(&data)}};
    store_op_encode(&op, &bytes);
    mp_write_bytes(run->publishes, dun_buf_view(&bytes));
    dun_buf_deinit(&data);
    dun_buf_deinit(&bytes);
}

static void publish_will(const struct run *run, struct session_record *r)
{
    if (r->will != NULL) mp_write_bytes(run->publishes, dun_blob_slice(r->will));
    session_set_will(run->table, r, dun_slice("", 0));
}

static void take_over(const struct run *run, struct session_record *r)
{
    notify(run, r, &(struct session_entry){.type = SESSION_TAKEN_OVER, .conn = r->by_conn.hash});
    if (!rules_takeover_ends_connection()) {
        dun_map_remove(&run->table->by_key, &r->by_key);
        dun_map_insert(&run->table->by_key, &r->by_key, r->by_conn.hash);
        return;
    }
    publish_will(run, r);
    session_remove(run->table, r);
}

static dun_err attach(const struct run *run, const struct session_entry *e)
{
    struct session_table *t = run->table;
    struct session_key key = {run->root, e->user, e->client};
    uint64_t conn = run->fence->conn;
    if (conn == 0 || e->worker == 0 || !dun_name_ok(e->peer) || !session_key_is_valid(key) ||
        !session_will_is_valid(run->root, e->will) || session_of_conn(t, conn) != NULL)
        return DUN_E_MALFORMED;
    if (run->fence->state_full && e->will.len > SMALL_WILL_MAX) return DUN_E_STATE_FULL;
    struct session_record *r = session_find(t, key);
    if (r != NULL) take_over(run, r);
    r = session_add(t, key, conn);
    (void)session_set_owner(t, r, e->worker, run->fence->boot, e->peer);
    session_set_will(t, r, e->will);
    return DUN_OK;
}

static void detach(const struct run *run, const struct session_entry *e)
{
    struct session_record *r = session_of_conn(run->table, e->conn);
    if (r == NULL || r->owner == NULL) return;
    if ((e->flags & SESSION_WITH_WILL) != 0) publish_will(run, r);
    session_remove(run->table, r);
}

static void retire(const struct run *run, uint64_t worker)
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
    if (any != NULL) notify(run, any, &(struct session_entry){.type = SESSION_RETIRED});
}

static dun_err apply_entry(const struct run *run, const struct session_entry *e)
{
    switch (e->type) {
    case SESSION_ATTACH: return attach(run, e);
    case SESSION_DETACH: detach(run, e); return DUN_OK;
    case SESSION_RETIRE: retire(run, e->worker); return DUN_OK;
    case SESSION_TAKEN_OVER:
    case SESSION_RETIRED:
    case SESSION_ENTRY_TYPES: break;
    }
    return DUN_E_MALFORMED;
}

void sessions_apply(const struct store *s, struct store_group *g, const struct store_op *op,
                    struct store_result *out, struct dun_buf *publishes)
{
    struct dun_slice channel = op->publish.channel;
    struct mp_reader in = mp_reader(op->publish.data);
    if (g->sessions == NULL) g->sessions = session_table_create(s->hash_key);
    const struct run run = {.table = g->sessions,
                            .fence = &op->publish.options.fence,
                            .root = dun_slice(channel.data, pattern_root_len(channel)),
                            .result = out,
                            .publishes = publishes};
    out->seq = STORE_SEQ_SKIPPED;
    for (struct session_entry e; out->err == DUN_OK && session_entry_read(&in, &e);)
        out->err = apply_entry(&run, &e);
    if (!mp_ok(&in)) out->err = DUN_E_MALFORMED;
    /* A request that is recorded without a position counts as refused. */
    if (out->err != DUN_OK) out->seq = 0;
    out->epoch = out->err == DUN_OK ? g->epoch : 0;
}
