/* tests/fuzz/fuzz_router.c: what the router of the bus receives, and a voter's result for its edge.
 * Claims: whatever is passed on fits its link, and names a valid peer; nothing goes back the way
 * that it came. The first byte selects the way and the role. */
#include "base/name.h"
#include "tests/fuzz/fuzz.h"
#include "transport/hub/bus/router.h"
#include "transport/presence/delegate.h"
#include "transport/protocol/convert.h"

static void to_replicas(void *ctx, const char *name, struct dun_slice bytes)
{
    DUN_ASSERT(*(enum edge_hop *)ctx != EDGE_HOP_FROM_VOTER && bytes.len <= EDGE_CAST_MAX);
    DUN_ASSERT(name == NULL || dun_name_ok(dun_slice_str(name)));
}

static void to_session(void *ctx, const char *edge, struct dun_slice bytes)
{
    DUN_ASSERT(*(enum edge_hop *)ctx != EDGE_HOP_FROM_VOTER && bytes.len <= EDGE_CAST_MAX);
    DUN_ASSERT(edge != NULL && strcmp(edge, "e1") == 0);
}

static void to_workers(void *ctx, const char *from, struct dun_slice bytes, uint32_t except_worker)
{
    (void)ctx;
    DUN_ASSERT(dun_name_ok(dun_slice_str(from)) && except_worker == ROUTER_NO_WORKER);
    DUN_ASSERT(bytes.len <= DUN_PACKET_SOFT_MAX);
}

static uint32_t edges(void *ctx, struct dun_slice channel, struct edge_attached *out, uint32_t max)
{
    (void)ctx;
    DUN_ASSERT(max > 0);
    out[0] = (struct edge_attached){.name = "e1"};
    return channel.len % 2 == 0;
}

static bool is_fed(void *ctx, struct dun_slice channel)
{
    (void)ctx;
    return channel.len == 3;
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    static const struct hub_member members[] = {{.name = "e1", .edge = true},
                                                {.name = "e2", .edge = true},
                                                {.name = "n1", .voter = true},
                                                {.name = "n2", .voter = true}};
    if (size == 0 || size > DUN_PACKET_SOFT_MAX) return 0;
    enum edge_hop hop = (enum edge_hop)(data[0] % 3);
    struct dun_slice bytes = fuzz_copy(dun_slice(data + 1, size - 1));
    struct router t = {.ops = {&hop, to_replicas, to_session, to_workers, edges, is_fed},
                       .name = "n1",
                       .is_edge = data[0] / 3 % 2 == 1,
                       .members = members,
                       .member_count = DUN_COUNT(members)};
    router_receive(&t, hop == EDGE_HOP_FROM_EDGE ? "e1" : "n2", hop, bytes);
    router_deinit(&t);

    struct dun_buf out = {0};
    enum query_kind kind = (enum query_kind)(data[0] % (QUERY_KIND_MAX + 1));
    DUN_ASSERT(delegate_recode(bytes, kind, convert_query_json, &out) == (out.len > 0));
    dun_buf_deinit(&out);
    fuzz_copy_free(bytes);
    return 0;
}
