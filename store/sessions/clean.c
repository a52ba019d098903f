/* store/sessions/clean.c: see the header. */
#include "store/sessions/clean.h"

#include "store/sessions/event_time.h"
#include "store/sessions/route_table.h"
#include "store/sessions/rules.h"
#include "store/sessions/table.h"
#include "store/state/store_state.h"
#include "store/state_memory.h"

enum {
    BREAK_MS = 2500, /* after such a break between two calls, the grace begins again */
    /* One operation ends so many connections, or fewer if their wills and events have so many bytes. */
    ENDS_MAX = 256,
    WILL_BYTES_MAX = 256 << 10
};

static const struct session_owner *find_gone(struct session_table *t,
                                             const struct sessions_judge *j)
{
    const struct session_owner *gone = NULL;
    bool after_break = j->now_ms - t->judged_ms > BREAK_MS;
    t->judged_ms = j->now_ms;
    DUN_MAP_EACH (o, &t->owners, struct session_owner, node) {
        if (after_break || o->alive_ms == 0 || j->is_alive(j->ctx, o->peer, o->boot))
            o->alive_ms = j->now_ms;
        if (o->retired || RULE_IF(EPOCH_ENDS_CONNECTIONS, o->is_ghost) ||
            j->now_ms - o->alive_ms >= SESSIONS_GRACE_MS)
            gone = o;
    }
    return gone;
}

/* Returns one of the records that the commands name. */
static const struct session_record *end_connections(const struct session_owner *o,
                                                    const struct sessions_judge *j,
                                                    struct dun_buf *commands)
{
    struct session_entry end = {.type = SESSION_LEAVE,
                                .flags = SESSION_WITH_WILL,
                                .sent_to = UINT64_MAX,
                                .reason = SESSION_END_PEER_DIED,
                                .ago_ms = j->silence_ms(j->ctx, o->peer, o->boot)};
    const struct session_record *last = NULL;
    size_t count = 0, bytes = 0;
    session_entry_write(commands,
                        &(struct session_entry){.type = SESSION_RETIRE, .worker = o->worker});
    DUN_LIST_EACH (r, &o->records, const struct session_record, in_owner) {
        end.conn = r->by_conn.hash;
        session_entry_write(commands, &end);
        last = r;
        bytes += dun_blob_text(r->will).len + (r->has_events ? r->user_len + r->client_len : 0U);
        if (++count == ENDS_MAX || bytes >= WILL_BYTES_MAX) break;
    }
    return last;
}

/* Returns as end_connections(), or NULL if none is due. */
static const struct session_record *name_due(const struct session_states *all, uint64_t clock_ms,
                                             struct dun_buf *commands)
{
    const struct session_record *last = NULL;
    uint32_t places[2 * ENDS_MAX + 1] = {1}, end = 1; /* a search of the heap, level by level */
    size_t count = 0, bytes = 0;
    for (uint32_t i = 0; i < end && count < ENDS_MAX && bytes < WILL_BYTES_MAX; i++) {
        uint32_t place = places[i];
        struct dun_min_node *due = dun_min_heap_at(&all->heap, place - 1);
        if (due == NULL || due->key > clock_ms) continue;
        last = DUN_CONTAINER(due, struct session_state, due)->record;
        session_entry_write(
            commands, &(struct session_entry){.type = SESSION_DUE, .conn = last->by_conn.hash});
        count++;
        bytes += dun_blob_text(last->will).len + last->state->sub_bytes;
        places[end++] = 2 * place;
        places[end++] = 2 * place + 1;
    }
    return last;
}

bool store_sessions_clean(struct store *s, uint32_t group, const struct sessions_judge *judge,
                          struct dun_buf *op)
{
    struct session_table *t = s->groups[group].sessions;
    if (t == NULL) return false;
    struct dun_buf commands = {0};
    const struct session_route *unused = session_route_find_unused(
        t, judge->now_ms, judge->has_all_voters && judge->now_ms - t->judged_ms <= BREAK_MS);
    const struct session_owner *gone = find_gone(t, judge);
    const struct session_record *named = gone != NULL
                                             ? end_connections(gone, judge, &commands)
                                             : name_due(&t->states, judge->clock_ms, &commands);
    if (named == NULL && unused == NULL) return false;
    if (named == NULL) {
        struct dun_slice route = dun_blob_text(unused->name);
        dun_log(judge->log, DUN_LOG_WARN,
                "route_dropped route=%.*s messages=%llu why=\"no voter has this export any more, "
                "so Kafka will not get what waited for it\"",
                (int)route.len, (const char *)route.data,
                (unsigned long long)backlog_claim_lag(&unused->claim, 0, 0).messages);
    }
    struct dun_slice root =
        named != NULL ? session_key_of(named).root : session_route_drop(unused, &commands);

    char name[DUN_CHANNEL_MAX];
    struct dun_buf info = {};
    struct store_op publish = {.type = STORE_OP_PUBLISH,
                               .publish = {.channel = session_channel(root, 0, name),
                                           .data = dun_buf_view(&commands),
                                           .info = event_time_info(s, group, &info),
                                           .options.fence.has_commands = true}};
    (void)store_state_stamp(s, group, &publish.publish.options);
    store_op_encode(&publish, op);
    dun_buf_deinit(&info);
    dun_buf_deinit(&commands);
    return true;
}
