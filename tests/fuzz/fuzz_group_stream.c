/* tests/fuzz/fuzz_group_stream.c: the chunks of a group's stream, as a lagging peer gets them.
 * Claims: a stream that ends gives a group that keeps the store's invariants and, streamed again, is
 * the same state. Any other leaves the store as it was.
 * Mode byte: 1 a small memory budget. The rest is the records of one chunk. The checksum is added
 * here, since an attacker can compute it too. */
#include "store/record.h"
#include "store/stream.h"
#include "tests/fuzz/fuzz.h"

static struct store *create(uint64_t max_memory)
{
    static const struct store_namespace spaces[] = {
        {.name = "", .history_size = 8, .history_ttl_ms = 60000},
        {.name = "one", .history_size = 1, .history_ttl_ms = 60000},
        {.name = "@t", .history_size = 2, .history_ttl_ms = 60000},
        {.name = "none"}};
    struct store *s = NULL;
    struct store_config c = {.group_count = 1,
                             .namespaces = spaces,
                             .namespace_count = DUN_COUNT(spaces),
                             .max_memory = max_memory};
    dun_err e = store_create(&s, &c);
    DUN_ASSERT(e == DUN_OK);
    return s;
}

static bool no_op(void *ctx, uint64_t *time_ms, struct dun_slice *op)
{
    (void)ctx;
    (void)op;
    *time_ms = 0;
    return false;
}

static void copy_again(struct store *s)
{
    struct store *t = create(1 << 24);
    struct store_stream_out *out = store_stream_out_create(s, 0, 1);
    struct store_stream_in *in = store_stream_in_create(t);
    while (!store_stream_out_ended(out)) {
        struct dun_blob *chunk =
            store_stream_out_next(out, &(struct store_stream_log){no_op, NULL});
        dun_err e = store_stream_in_add(in, dun_blob_slice(chunk));
        DUN_ASSERT(e == DUN_OK);
        dun_blob_unref(chunk);
    }
    store_stream_out_destroy(out);
    store_stream_in_install(in, 0);
    store_check(t, 0);
    DUN_ASSERT(store_digest(s, 0) == store_digest(t, 0));
    store_destroy(t);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct fuzz_in input = {data, size};
    struct store *s = create(fuzz_u8(&input) & 1 ? 2000 : 1 << 24);
    struct dun_buf b = {0};
    dun_buf_reserve(&b, 1);
    dun_buf_slice(&b, fuzz_rest(&input));
    store_checksum_append(&b, 0);
    struct dun_slice chunk = fuzz_copy(dun_buf_view(&b));
    uint64_t before = store_digest(s, 0);
    struct store_stream_in *in = store_stream_in_create(s);
    if (store_stream_in_add(in, chunk) == DUN_OK && store_stream_in_ended(in)) {
        store_stream_in_install(in, 0);
        store_check(s, 0);
        copy_again(s);
    } else {
        store_stream_in_destroy(in);
        DUN_ASSERT(store_digest(s, 0) == before);
        store_check(s, 0);
    }
    fuzz_copy_free(chunk);
    dun_buf_deinit(&b);
    store_destroy(s);
    return 0;
}
