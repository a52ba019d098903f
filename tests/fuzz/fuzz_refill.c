/* tests/fuzz/fuzz_refill.c: a page of old messages, or a barrier's requests for holds, from another peer.
 * Claims: the store keeps its invariants, and a page changes no logical state.
 * Mode byte: 1 the rest is requests for holds. */
#include "store/internal_channels.h"
#include "store/retention/refill.h"
#include "tests/fuzz/fuzz.h"

static void publish(struct store *s, uint64_t time_ms, const char *channel, struct dun_slice data)
{
    struct store_op op = {.type = STORE_OP_PUBLISH,
                          .publish = {.channel = dun_slice_str(channel), .data = data}};
    struct store_result result;
    struct dun_buf b = {0};
    dun_blob_begin(&b, data.len);
    store_op_encode(&op, &b);
    struct dun_blob *blob = dun_blob_take(&b);
    store_apply(s, 0, time_ms, blob, &result);
    dun_blob_unref(blob);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    static const char *const channels[] = {"a", "@t:a", "b", "@t:b"};
    static const bool wanted[STORE_NAMESPACES_MAX] = {true, true};
    struct store_namespace spaces[] = {
        {.name = "", .history_size = 8, .history_ttl_ms = 60000, .max_memory = 800},
        {.name = "@t", .history_size = 8, .history_ttl_ms = 60000, .max_memory = 900}};
    struct store_config c = {
        .group_count = 1, .namespaces = spaces, .namespace_count = 2, .max_memory = 4000};
    struct store *s = NULL;
    dun_err e = store_create(&s, &c);
    DUN_ASSERT(e == DUN_OK);
    for (uint64_t i = 0; i < 24; i++)
        publish(s, i / 3, channels[i % DUN_COUNT(channels)], dun_slice_str("1"));
    spaces[0].max_memory = spaces[1].max_memory = 0;
    e = store_set_namespaces(s, spaces, 2);
    DUN_ASSERT(e == DUN_OK);

    struct fuzz_in input = {data, size};
    bool holds = (fuzz_u8(&input) & 1) != 0;
    struct dun_slice bytes = fuzz_copy(fuzz_take(&input, DUN_PAYLOAD_MAX));
    if (holds && bytes.len != 0) {
        publish(s, 100, STORE_BARRIER_PREFIX "0", bytes);
    } else {
        uint64_t digest = store_digest(s, 0), taken = 0;
        struct store_refill *r = store_refill_create(s, 0, wanted);
        (void)!store_refill_read(r, bytes, &taken);
        store_refill_destroy(r);
        DUN_ASSERT(store_digest(s, 0) == digest);
    }
    store_check(s, 0);
    fuzz_copy_free(bytes);
    store_destroy(s);
    return 0;
}
