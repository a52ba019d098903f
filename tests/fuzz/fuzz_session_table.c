/* tests/fuzz/fuzz_session_table.c: the SESSION records of a stream, and then commands for that table.
 * Claims: records that are accepted give a valid table. Commands keep it valid, and a copy by stream with
 * another hash key gives the same results and messages, and ends in the same state.
 * Input: a length of two bytes and so many bytes of records, each with its type. Then steps: a mode byte
 * (see below), a connection, a running number, a length byte and so many bytes of commands. */
#include "store/apply.h"
#include "store/record.h"
#include "store/sessions/clean.h"
#include "store/sessions/command.h"
#include "store/stream.h"
#include "tests/fuzz/fuzz.h"

/* The rest of the mode byte is the seconds that pass. A publish has the length as its packet identifier.
 * From IMPORTS on, a connection's publish is an imported record, and has it as its partition. */
enum { PUBLISH = 1, STATE_FULL = 2, CLEAN = 4, COPY = 8, SECONDS_SHIFT = 4 };
enum { STEPS_MAX = 64, END_RECORD_BYTES = 2, IMPORTS = 0xf0 };

static struct store *create(uint8_t hash_key)
{
    static const struct store_namespace spaces[] = {
        {.name = ""}, {.name = "@t", .history_size = 2, .history_ttl_ms = 60000}};
    struct store *s = NULL;
    struct store_result r;
    struct store_config c = {.group_count = 1,
                             .namespaces = spaces,
                             .namespace_count = DUN_COUNT(spaces),
                             .max_memory = 1 << 24,
                             .hash_key = {hash_key}};
    dun_err e = store_create(&s, &c);
    DUN_ASSERT(e == DUN_OK);
    store_apply_decoded(s, 0, 1, &(struct store_op){.type = STORE_OP_EPOCH}, &r);
    return s;
}

static bool no_op(void *ctx, uint64_t *time_ms, struct dun_slice *op)
{
    (void)ctx;
    (void)op;
    *time_ms = 0;
    return false;
}

/* Copies @from to @to, with @records before the stream's end. Returns false if the reader refuses that. */
static bool copy(struct store *from, struct store *to, struct dun_slice records)
{
    struct dun_buf b = {0};
    struct store_stream_out *out = store_stream_out_create(from, 0, 1);
    while (!store_stream_out_ended(out)) {
        struct dun_blob *chunk =
            store_stream_out_next(out, &(struct store_stream_log){no_op, NULL});
        dun_buf_add(&b, chunk->data, chunk->len - STORE_CHECKSUM_ENCODED_SIZE);
        dun_blob_unref(chunk);
    }
    store_stream_out_destroy(out);
    b.len -= END_RECORD_BYTES;
    dun_buf_slice(&b, records);
    mp_write_uint(&b, STORE_RECORD_END);
    mp_write_array(&b, 0);
    store_checksum_append(&b, 0);
    struct dun_slice chunk = fuzz_copy(dun_buf_view(&b));
    struct store_stream_in *in = store_stream_in_create(to);
    bool accepted = store_stream_in_add(in, chunk) == DUN_OK && store_stream_in_ended(in);
    if (accepted)
        store_stream_in_install(in, 0);
    else
        store_stream_in_destroy(in);
    fuzz_copy_free(chunk);
    dun_buf_deinit(&b);
    return accepted;
}

static void check_same(const struct store *a, const struct store *b)
{
    store_check(a, 0);
    store_check(b, 0);
    DUN_ASSERT(store_digest(a, 0) == store_digest(b, 0));
}

static void copy_again(struct store *from, struct store *to)
{
    bool accepted = copy(from, to, dun_slice("", 0));
    DUN_ASSERT(accepted);
    check_same(from, to);
}

static void apply(struct store *a, struct store *b, uint64_t now_ms, struct dun_buf *bytes)
{
    struct store_result x, y;
    struct dun_blob *op = dun_blob_copy(bytes->data, bytes->len);
    store_apply(a, 0, now_ms, op, &x);
    store_apply(b, 0, now_ms, op, &y);
    DUN_ASSERT(x.err == y.err && x.seq == y.seq && x.derived_count == y.derived_count);
    for (uint32_t i = 0; i < x.derived_count; i++) {
        DUN_ASSERT(strcmp(x.derived[i]->channel, y.derived[i]->channel) == 0);
        DUN_ASSERT(dun_slice_eq(x.derived[i]->data, y.derived[i]->data));
    }
    dun_blob_unref(op);
    dun_buf_deinit(bytes);
}

static void encode_step(struct fuzz_in *in, uint8_t mode, struct dun_buf *out)
{
    char name[DUN_CHANNEL_MAX];
    struct store_op op = {.type = STORE_OP_PUBLISH,
                          .publish = {.channel = dun_slice_str("@t:a"), .data = dun_slice("1", 1)}};
    struct store_fence *f = &op.publish.options.fence;
    f->conn = fuzz_u8(in);
    f->number = fuzz_u8(in);
    f->state_full = (mode & STATE_FULL) != 0;
    if (f->state_full && f->conn % 2 == 0)
        f->limit =
            (struct store_state_limit){.bytes_max = 64 * f->conn, .is_hard = f->conn % 4 == 0};
    f->has_commands = (mode & PUBLISH) == 0;
    uint8_t len = fuzz_u8(in);
    if (f->has_commands) {
        op.publish.channel = session_channel(dun_slice_str("@t:"), 0, name);
        if (len != 0 && in->len != 0) op.publish.data = fuzz_take(in, len);
    } else {
        f->packet_id = len;
        if (f->conn >= IMPORTS) f->next = f->number;
    }
    store_op_encode(&op, out);
}

static bool is_alive(const void *ctx, const char *peer, uint64_t boot)
{
    (void)ctx;
    (void)boot;
    return peer[0] != 'd';
}

static uint64_t silence_ms(const void *ctx, const char *peer, uint64_t boot)
{
    (void)ctx, (void)peer, (void)boot;
    return SESSIONS_GRACE_MS;
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct fuzz_in in = {data, size};
    struct store *a = create(1), *b = create(2);
    uint64_t now_ms = 1000;
    uint16_t record_bytes = fuzz_u16(&in);
    (void)copy(b, a, fuzz_take(&in, record_bytes));
    copy_again(a, b);
    for (uint32_t step = 0; step < STEPS_MAX && in.len != 0; step++) {
        struct dun_buf op = {0};
        uint8_t mode = fuzz_u8(&in);
        now_ms += (mode >> SECONDS_SHIFT) * 1000ULL;
        encode_step(&in, mode, &op);
        apply(a, b, now_ms, &op);
        struct sessions_judge judge = {.is_alive = is_alive,
                                       .now_ms = now_ms,
                                       .clock_ms = now_ms,
                                       .silence_ms = silence_ms,
                                       .has_all_voters = true};
        if ((mode & CLEAN) != 0 && store_sessions_clean(a, 0, &judge, &op))
            apply(a, b, now_ms, &op);
        if ((mode & COPY) != 0) copy_again(a, b);
    }
    check_same(a, b);
    copy_again(a, b);
    store_destroy(a);
    store_destroy(b);
    return 0;
}
