/* tests/unit/store/fixture.h: short ways to make a store and apply operations to it. */
#ifndef TESTS_UNIT_STORE_FIXTURE_H
#define TESTS_UNIT_STORE_FIXTURE_H

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "base/alloc.h"
#include "base/assert.h"
#include "base/prng.h"
#include "store/record.h"
#include "store/retention/idle.h"
#include "store/retention/refill.h"
#include "store/store.h"
#include "store/stream.h"

#include <inttypes.h>
#include <stdio.h>

static const uint64_t FX_BIG = (uint64_t)1 << 34; /* a budget that never bites */

/* "": 10 messages, "one": 1, "none": no history, "short": 5 for a second, "long": 100000. */
static const struct store_namespace fx_namespaces[] = {
    {.name = "", .history_size = 10, .history_ttl_ms = 60000, .history_meta_ttl_ms = 100000},
    {.name = "one", .history_size = 1, .history_ttl_ms = 60000},
    {.name = "none"},
    {.name = "short", .history_size = 5, .history_ttl_ms = 1000, .history_meta_ttl_ms = 5000},
    {.name = "long", .history_size = 100000, .history_ttl_ms = 3600000},
};

static inline struct store_config fx_config(void)
{
    return (struct store_config){.group_count = 4,
                                 .namespaces = fx_namespaces,
                                 .namespace_count = DUN_COUNT(fx_namespaces),
                                 .max_memory = FX_BIG,
                                 .hash_key = {1, 2, 3}};
}

static inline struct store *fx_create(const struct store_config *c)
{
    struct store *s = NULL;
    assert_int_equal(store_create(&s, c), DUN_OK);
    return s;
}

static inline struct store *fx_store(void)
{
    struct store_config c = fx_config();
    return fx_create(&c);
}

static inline struct dun_blob *fx_blob(const struct store_op *op)
{
    struct dun_buf b = {0};
    store_op_encode(op, &b);
    struct dun_blob *blob = dun_blob_copy(b.data, b.len);
    dun_buf_deinit(&b);
    return blob;
}

static inline struct store_result fx_apply(struct store *s, uint32_t group, uint64_t time_ms,
                                           const struct store_op *op)
{
    struct store_result out;
    struct dun_blob *blob = fx_blob(op);
    store_apply(s, group, time_ms, blob, &out);
    dun_blob_unref(blob);
    return out;
}

static inline void fx_publish_op(struct store_op *op, const char *channel, const char *data)
{
    op->type = STORE_OP_PUBLISH;
    op->origin = 0;
    op->origin_boot = op->request = 0;
    op->publish.channel = dun_slice_str(channel);
    op->publish.data = dun_slice_str(data);
    op->publish.key = op->publish.tags = op->publish.info = dun_slice("", 0);
    op->publish.options = (struct store_publish_options){0};
}

static inline struct store_result fx_publish(struct store *s, uint32_t group, uint64_t time_ms,
                                             const char *channel, const char *data)
{
    struct store_op op;
    fx_publish_op(&op, channel, data);
    return fx_apply(s, group, time_ms, &op);
}

static inline struct store_result fx_publish_key(struct store *s, uint32_t group, uint64_t time_ms,
                                                 const char *channel, const char *key)
{
    struct store_op op;
    fx_publish_op(&op, channel, "1");
    op.publish.key = dun_slice_str(key);
    return fx_apply(s, group, time_ms, &op);
}

/* Origin 1. */
static inline struct store_result fx_publish_request(struct store *s, uint32_t group,
                                                     const char *channel, uint64_t boot,
                                                     uint64_t request)
{
    struct store_op op;
    fx_publish_op(&op, channel, "1");
    op.origin = 1;
    op.origin_boot = boot;
    op.request = request;
    return fx_apply(s, group, 1000, &op);
}

static inline struct store_result fx_drop(struct store *s, uint32_t group, uint64_t time_ms,
                                          const char *channel)
{
    struct store_op op = {.type = STORE_OP_DROP};
    op.drop.until_ms = UINT64_MAX;
    op.drop.count = 1;
    op.drop.channels[0] = dun_slice_str(channel);
    return fx_apply(s, group, time_ms, &op);
}

static inline struct store_result fx_forget_keys(struct store *s, uint32_t group,
                                                 uint64_t before_ms)
{
    struct store_op op = {.type = STORE_OP_DROP};
    op.drop.keys_before_ms = before_ms;
    return fx_apply(s, group, 0, &op);
}

static inline struct store_result fx_epoch(struct store *s, uint32_t group, uint64_t epoch)
{
    struct store_op op = {.type = STORE_OP_EPOCH};
    op.epoch.epoch = epoch;
    return fx_apply(s, group, 0, &op);
}

/* A message from a feed; the caller unrefs it. */
static inline struct store_msg *fx_feed_msg(const char *channel, uint64_t epoch, uint64_t prev_seq,
                                            uint64_t seq, uint64_t time_ms)
{
    struct dun_blob *body = dun_blob_copy("{\"n\":1}", 7);
    struct store_msg *m = store_msg_create(
        dun_slice_str(channel), (struct store_payload){.data = dun_blob_slice(body)}, body);
    m->epoch = epoch;
    m->prev_seq = prev_seq;
    m->seq = seq;
    m->time_ms = time_ms;
    dun_blob_unref(body);
    return m;
}

/* The source of the feeds has the epochs from here on side by side. Lower ones end when left. */
enum { FX_PARTITIONS = 1000 };

static inline bool fx_has_epoch(const void *ctx, uint64_t epoch)
{
    (void)ctx;
    return epoch >= FX_PARTITIONS;
}

static inline dun_err fx_ingest(struct store *s, uint32_t group, const char *channel,
                                uint64_t epoch, uint64_t prev_seq, uint64_t seq, uint64_t time_ms)
{
    struct store_msg *m = fx_feed_msg(channel, epoch, prev_seq, seq, time_ms);
    dun_err e = store_ingest(s, group, m, &(struct store_source){.has_epoch = fx_has_epoch});
    store_msg_unref(m);
    return e;
}

static inline struct store_position fx_position(const struct store *s, uint32_t group,
                                                const char *channel)
{
    return store_position(s, group, dun_slice_str(channel));
}

/* Reads after @after_seq and checks that nothing is left out; the count, or the error. */
static inline int fx_read(const struct store *s, uint32_t group, const char *channel,
                          uint64_t after_seq, uint32_t max)
{
    struct store_msg *m[512];
    uint32_t count = 77;
    assert_true(max <= DUN_COUNT(m));
    dun_err e = store_read(s, group, dun_slice_str(channel), after_seq, m, max, &count);
    if (e != DUN_OK) {
        assert_int_equal(count, 0);
        return e;
    }
    for (uint32_t i = 0; i < count; i++) {
        assert_true(m[i]->prev_seq <= after_seq && after_seq < m[i]->seq);
        assert_true(i == 0 || m[i]->prev_seq == after_seq);
        after_seq = m[i]->seq;
        assert_string_equal(m[i]->channel, channel);
        store_msg_unref(m[i]);
    }
    return (int)count;
}

static inline struct store_stats fx_stats(const struct store *s)
{
    struct store_stats stats;
    store_stats(s, &stats);
    return stats;
}

/* Of all groups of fx_config(). */
static inline void fx_trim(struct store *s, uint64_t now_ms)
{
    for (uint32_t i = 0; i < 4; i++)
        store_trim(s, i, now_ms);
}

static inline bool fx_no_op(void *ctx, uint64_t *time_ms, struct dun_slice *op)
{
    (void)ctx, (void)time_ms, (void)op;
    return false;
}

/* The stream of a group at rest, as a single chunk. */
static inline struct dun_buf fx_snapshot_at(struct store *s, uint32_t group, uint64_t op)
{
    struct dun_buf b = {0};
    struct store_stream_out *out = store_stream_out_create(s, group, op);
    while (!store_stream_out_ended(out)) {
        struct dun_blob *chunk =
            store_stream_out_next(out, &(struct store_stream_log){fx_no_op, NULL});
        dun_buf_add(&b, chunk->data, chunk->len - STORE_CHECKSUM_ENCODED_SIZE);
        dun_blob_unref(chunk);
    }
    store_stream_out_destroy(out);
    store_checksum_append(&b, 0);
    return b;
}

static inline struct dun_buf fx_snapshot(struct store *s, uint32_t group)
{
    return fx_snapshot_at(s, group, 0);
}

/* Such a chunk as disk format 3 has it: without backlogs, and without the records of ghosts. */
static inline struct dun_buf fx_old_snapshot(struct store *s, uint32_t group)
{
    enum { GHOST = 9 }; /* the kind of a SESSION record; see store/sessions/table_stream.c */
    struct dun_buf all = fx_snapshot_at(s, group, store_holding(s, group, 0).op), old = {0};
    struct mp_reader r = mp_reader(dun_slice(all.data, all.len - STORE_CHECKSUM_ENCODED_SIZE));
    while (!mp_at_end(&r)) {
        const uint8_t *start = r.p;
        uint64_t type = mp_read_uint(&r);
        struct mp_reader fields = r;
        mp_skip(&r);
        assert_true(mp_ok(&r));
        bool is_ghost = type == STORE_RECORD_SESSION && mp_read_array(&fields, UINT32_MAX) != 0 &&
                        mp_read_uint(&fields) == GHOST;
        if (type != STORE_RECORD_OWED && type != STORE_RECORD_LACK && !is_ghost)
            dun_buf_add(&old, start, (size_t)(r.p - start));
    }
    dun_buf_deinit(&all);
    store_checksum_append(&old, 0);
    return old;
}

/* Replaces a group by such a chunk. Errors: as store_stream_in_add(); nothing changed. */
static inline dun_err fx_restore(struct store *s, uint32_t group, struct dun_slice snapshot)
{
    struct store_stream_in *in = store_stream_in_create(s);
    dun_err e = store_stream_in_add(in, snapshot);
    if (e == DUN_OK && !store_stream_in_ended(in)) e = DUN_E_MALFORMED;
    if (e == DUN_OK)
        store_stream_in_install(in, group);
    else
        store_stream_in_destroy(in);
    return e;
}

static inline void fx_check(const struct store *s, uint32_t group_count)
{
    for (uint32_t i = 0; i < group_count; i++)
        store_check(s, i);
}

#endif
