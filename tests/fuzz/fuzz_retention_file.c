/* tests/fuzz/fuzz_retention_file.c: the settings with which a peer last ran (store/journal/shrink.h).
 * Claim: whatever they are, a loss is of more than half of the messages or bytes that were counted.
 * Input: the file without its checksum. */
#include "store/journal/shrink.h"
#include "store/record.h"
#include "tests/fuzz/fuzz.h"

enum { MESSAGE_COST_MAX = 512 }; /* bytes, of a message below with its channel */

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    static const char *const channels[] = {"x", "x", "x", "a:x", "@t:x", "/x"};
    const struct store_namespace plain = {.history_size = 1, .history_ttl_ms = 60000};
    const struct store_config c = {
        .group_count = 1, .namespaces = &plain, .namespace_count = 1, .max_memory = 4000};
    struct store *s = NULL;
    struct dun_buf file = {0};
    dun_err e = store_create(&s, &c);
    DUN_ASSERT(e == DUN_OK);
    dun_buf_reserve(&file, size + 1);
    dun_buf_add(&file, data, size);
    store_checksum_append(&file, 0);
    struct shrink_census *census = shrink_census_begin(s, dun_buf_view(&file));
    if (census != NULL) {
        for (size_t i = 0; i < DUN_COUNT(channels); i++)
            shrink_census_add(census, 0, dun_slice_str(channels[i]), i, 100, i % 2 == 0);
        struct shrink_loss loss = shrink_census_end(census, 0);
        bool in_bytes = loss.before != 0 && strcmp(loss.unit, "bytes") == 0;
        DUN_ASSERT(loss.before <= DUN_COUNT(channels) * (in_bytes ? MESSAGE_COST_MAX : 1));
        DUN_ASSERT(2 * loss.after <= loss.before);
    }
    dun_buf_deinit(&file);
    store_destroy(s);
    return 0;
}
