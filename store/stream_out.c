/* store/stream_out.c: writes a group as a stream; see stream.h. */
#include "store/stream.h"

#include "base/alloc.h"
#include "base/assert.h"
#include "store/backlog/copy.h"
#include "store/backlog/rules.h"
#include "store/record.h"
#include "store/retention/holds.h"
#include "store/retention/retention.h"
#include "store/sessions/rules.h"
#include "store/sessions/table.h"
#include "store/skips.h"

enum { CHUNK_SPARE = 4096 }; /* for the record that fills a chunk, so that most need no realloc */

struct table_chunk {
    struct dun_slist_node link;
    struct dun_blob *bytes;
};

struct held_value {
    struct store_msg *msg;
    uint64_t ttl_ms;
    struct dun_blob *user;
};

struct store_stream_out {
    struct dun_slist tables;   /* chunks that were not asked for yet */
    struct dun_buf chunk;      /* being written, as a blob */
    struct store_walk walk;    /* over the messages that were there at the start */
    struct held_value *values; /* of the start; those before next_value are written */
    size_t value_count, next_value;
    size_t table_bytes;
    bool ended, for_disk;
    bool owes_lacks; /* see backlog/copy.h */
};

static size_t chunk_size(const struct store_stream_out *o)
{
    return o->chunk.len - sizeof(struct dun_blob);
}

static struct dun_buf *record(struct store_stream_out *o, enum store_record type)
{
    mp_write_uint(&o->chunk, type);
    return &o->chunk;
}

static void begin_chunk(struct store_stream_out *o)
{
    dun_blob_begin(&o->chunk, DUN_SNAPSHOT_CHUNK + CHUNK_SPARE);
}

static struct dun_blob *end_chunk(struct store_stream_out *o)
{
    store_checksum_append(&o->chunk, sizeof(struct dun_blob));
    return dun_blob_take(&o->chunk);
}

/* Starts a record of the tables, in a new chunk if the present one is full. */
static struct dun_buf *table_record(struct store_stream_out *o, enum store_record type)
{
    if (chunk_size(o) >= DUN_SNAPSHOT_CHUNK) {
        struct table_chunk *t = dun_calloc(1, sizeof *t);
        t->bytes = end_chunk(o);
        o->table_bytes += t->bytes->len;
        dun_slist_append(&o->tables, &t->link);
        begin_chunk(o);
    }
    return record(o, type);
}

static void write_tables(struct store_stream_out *o, const struct store_group *g, uint64_t op)
{
    const uint64_t head[] = {STORE_STREAM_VERSION, op,          g->epoch,
                             g->epoch_floor,       g->clock_ms, g->keys.forget_ms};
    struct dun_buf *b = record(o, STORE_RECORD_HEAD);
    mp_write_array(b, DUN_COUNT(head));
    for (size_t i = 0; i < DUN_COUNT(head); i++)
        mp_write_uint(b, head[i]);
    for (uint32_t i = 0; i < STORE_PARKED_SLOTS; i++)
        if (g->parked.slots[i].floor != 0 || g->parked.slots[i].count != 0)
            store_write_slot(table_record(o, STORE_RECORD_SLOT), g, i, true);
    for (uint32_t i = 0; i < STORE_PARKED_SLOTS; i++)
        if (store_holds_have_record(&g->holds, i))
            store_write_holds(table_record(o, STORE_RECORD_HOLDS), g, i, true);
    for (uint32_t i = 0; i < DUN_VOTERS_MAX; i++) {
        if (g->requests[i] == NULL) continue;
        mp_write_array(table_record(o, STORE_RECORD_ORIGIN), STORE_ORIGIN_ELEMENTS);
        store_write_origin(b, i, g->requests[i]);
    }
    DUN_SLIST_EACH (block, &g->keys.blocks, const struct store_key_block, link) {
        for (uint32_t i = block->first; i < block->end && RULE(SNAPSHOT_HAS_KEYS); i++) {
            mp_write_array(table_record(o, STORE_RECORD_KEY), STORE_KEY_ELEMENTS);
            store_write_key(b, &block->at[i]);
        }
    }
    DUN_LIST_EACH (c, &g->order, const struct store_channel, order) {
        mp_write_array(table_record(o, STORE_RECORD_CHANNEL),
                       STORE_CHANNEL_ELEMENTS + (c->versioned ? STORE_VERSION_ELEMENTS : 0));
        store_write_channel(b, g, c);
        mp_write_bool(b, c->evicted);
        store_write_version(b, g, c);
    }
    if (g->origins->born_min != 0) {
        mp_write_array(table_record(o, STORE_RECORD_BORN_MIN), 1);
        mp_write_uint(b, g->origins->born_min);
    }
    DUN_LIST_EACH (origin, &g->origins->order, const struct store_origin, order)
        store_origin_write(origin, table_record(o, STORE_RECORD_BY_ID));
    if (g->intent.len == 0) return;
    mp_write_array(table_record(o, STORE_RECORD_INTENT), 1);
    mp_write_bytes(b, dun_buf_view(&g->intent));
}

static struct dun_buf *session_record(void *o)
{
    return table_record(o, STORE_RECORD_SESSION);
}

static struct dun_buf *lack_record(void *o)
{
    return table_record(o, STORE_RECORD_LACK);
}

static void hold_values(struct store_stream_out *o, const struct store_values *t)
{
    if (t->map.count == 0 || !RULE(SNAPSHOT_HAS_VALUES)) return;
    o->values = dun_malloc(t->map.count * sizeof *o->values);
    for (const struct store_value *v = NULL; (v = store_values_next(t, v)) != NULL;) {
        struct dun_blob *user = RULE(SNAPSHOT_HAS_USERS) ? store_value_user(v) : NULL;
        o->values[o->value_count++] = (struct held_value){store_msg_ref(v->msg), v->lane->ttl_ms,
                                                          user == NULL ? NULL : dun_blob_ref(user)};
    }
}

static void release_value(struct held_value v)
{
    store_msg_unref(v.msg);
    dun_blob_unref(v.user);
}

struct store_stream_out *store_stream_out_create(struct store *s, uint32_t group, uint64_t op)
{
    DUN_ASSERT(group < s->replicated_count);
    struct store_stream_out *o = dun_calloc(1, sizeof *o);
    begin_chunk(o);
    write_tables(o, &s->groups[group], op);
    if (s->groups[group].skips != NULL && RULE(SNAPSHOT_HAS_SKIPS))
        store_write_skips(table_record(o, STORE_RECORD_SKIPS), &s->groups[group]);
    if (RULE(SNAPSHOT_HAS_SESSIONS)) {
        const struct session_sink sink = {session_record, o};
        session_table_write(s->groups[group].sessions, &sink);
        session_table_write_ghosts(s->groups[group].sessions, &sink);
    }
    hold_values(o, &s->groups[group].values);
    store_walk_begin(&o->walk, &s->groups[group], s->namespace_count, RULE(STREAM_HAS_OWED));
    o->owes_lacks = true;
    return o;
}

void store_stream_out_for_disk(struct store_stream_out *o)
{
    o->for_disk = true;
}

size_t store_stream_out_table_bytes(const struct store_stream_out *o)
{
    return o->table_bytes;
}

static struct dun_blob *pop_table_chunk(struct store_stream_out *o)
{
    struct table_chunk *t = DUN_ITEM(dun_slist_pop(&o->tables), struct table_chunk, link);
    struct dun_blob *bytes = t->bytes;
    dun_free(t);
    return bytes;
}

void store_stream_out_destroy(struct store_stream_out *o)
{
    if (o == NULL) return;
    while (!dun_slist_empty(&o->tables))
        dun_blob_unref(pop_table_chunk(o));
    while (o->next_value < o->value_count)
        release_value(o->values[o->next_value++]);
    dun_free(o->values);
    store_walk_end(&o->walk);
    dun_buf_deinit(&o->chunk);
    dun_free(o);
}

/* Operations go before old messages, because the caller must keep them until they are written. */
static void write_record(struct store_stream_out *o, const struct store_stream_log *log)
{
    uint64_t time_ms = 0;
    struct dun_slice op;
    if (o->next_value < o->value_count) {
        struct held_value v = o->values[o->next_value++];
        store_write_value(record(o, STORE_RECORD_VALUE), v.msg, v.ttl_ms, v.user);
        release_value(v);
        return;
    }
    if (log->next(log->ctx, &time_ms, &op)) {
        mp_write_array(record(o, STORE_RECORD_OP), 2);
        mp_write_uint(&o->chunk, time_ms);
        mp_write_bytes(&o->chunk, op);
        return;
    }
    const struct store_msg *m = store_walk_next(&o->walk);
    if (m != NULL) {
        store_write_message(record(o, m->owner != NULL ? STORE_RECORD_MESSAGE : STORE_RECORD_OWED),
                            m, o->for_disk);
        return;
    }
    if (o->owes_lacks) {
        o->owes_lacks = false;
        backlogs_write_lacks(&o->walk, lack_record, o);
        return;
    }
    mp_write_array(record(o, STORE_RECORD_END), 0);
    o->ended = true;
}

struct dun_blob *store_stream_out_next(struct store_stream_out *o,
                                       const struct store_stream_log *log)
{
    DUN_ASSERT(!o->ended);
    if (o->chunk.data == NULL) begin_chunk(o); /* otherwise it has the end of the tables */
    while (dun_slist_empty(&o->tables) && !o->ended && chunk_size(o) < DUN_SNAPSHOT_CHUNK)
        write_record(o, log);
    return dun_slist_empty(&o->tables) ? end_chunk(o) : pop_table_chunk(o);
}

bool store_stream_out_ended(const struct store_stream_out *o)
{
    return o->ended;
}
