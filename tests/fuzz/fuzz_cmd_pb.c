/* tests/fuzz/fuzz_cmd_pb.c: what clients say in Protocol Buffers, one WebSocket message.
 * Claim: texts are UTF-8, and a payload is JSON or marked as something else. */
#include "tests/fuzz/fuzz.h"
#include "tests/fuzz/fuzz_parts.h"
#include "transport/codec/centrifuge/cmd_pb.h"
#include "transport/codec/payload.h"
#include "transport/codec/utf8.h"

static void check_payload(struct dun_slice data)
{
    DUN_ASSERT(data.len == 0 || payload_is_binary(data) || json_check(data) == DUN_OK);
}

static void check(const struct cmd *c)
{
    if (c->type == CMD_PUBLISH) {
        DUN_ASSERT(utf8_valid(c->publish.channel));
        check_payload(c->publish.data);
    } else if (c->type == CMD_SUBSCRIBE) {
        DUN_ASSERT(utf8_valid(c->subscribe.channel) && utf8_valid(c->subscribe.epoch));
        check_payload(c->subscribe.data);
    } else if (c->type == CMD_RPC) {
        DUN_ASSERT(utf8_valid(c->rpc.method));
        check_payload(c->rpc.data);
    }
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct dun_slice rest = {data, size}, one;
    struct dun_buf scratch = {0};
    while (cmd_pb_next(&rest, &one)) {
        struct dun_slice copy = fuzz_copy(one);
        struct cmd c;
        scratch.len = 0;
        dun_err e = cmd_pb_decode(copy, &scratch, &c);
        DUN_ASSERT(e == DUN_OK || e == DUN_E_MALFORMED);
        if (e == DUN_OK && !c.bad_value) {
            check(&c);
            fuzz_parts(&cmd_pb, &c);
        }
        fuzz_copy_free(copy);
    }
    dun_buf_deinit(&scratch);
    return 0;
}
