/* tests/fuzz/fuzz_refill.c: a page of old messages, or a barrier's requests for holds, from another peer.
 * Claims: the store keeps its invariants, and a page changes no logical state.
 * Mode byte: 1 the rest is requests for holds; 2 the tree has a backlog. */
#include "store/apply.h"
#include "store/internal_channels.h"
#include "store/retention/refill.h"
#include "store/sessions/command.h"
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

/* A session is owed all messages of the tree. */
static void subscribe(struct store *s)
{
    const struct session_entry entries[] = {
        {.type = SESSION_ATTACH,
         .worker = 1,
         .expiry_s = 60,
         .peer = dun_slice_str("n1"),
         .client = dun_slice_str("c")},
        {.type = SESSION_SUBSCRIBE, .id = 1, .seq = 1, .options = 1, .filter = dun_slice_str("#")}};
    for (uint64_t i = 0; i < DUN_COUNT(entries); i++) {
        char name[DUN_CHANNEL_MAX];
        struct dun_buf data = {0};
        struct store_result result;
        session_entry_write(&data, &entries[i]);
        struct store_op op = {
            .type = STORE_OP_PUBLISH,
            .publish = {.channel = session_channel(dun_slice_str("@t:"), 0, name),
                        .data = dun_buf_view(&data),
                        .options.fence = {.conn = 1, .number = i, .has_commands = true}}};
        store_apply_decoded(s, 0, 0, &op, &result);
        DUN_ASSERT(result.err == DUN_OK);
        dun_buf_deinit(&data);
    }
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
    uint8_t mode = fuzz_u8(&input);
    bool holds = (mode & 1) != 0;
    if ((mode & 2) != 0) subscribe(s);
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
