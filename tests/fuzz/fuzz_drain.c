/* tests/fuzz/fuzz_drain.c: the methods that move clients, as a call and as messages of the bus. The
 * input is the body of a call, and also the fields of a reply after its id.
 * Claim: only valid orders are given, and a call for another peer gets exactly one response. */
#include "tests/fuzz/fuzz.h"
#include "tests/unit/transport/hub_fake.h"
#include "transport/hub/bus/request.h"
#include "transport/protocol/api/api_drain.h"
#include "transport/protocol/route.h"

static void check_order(void *ctx, const struct drain_order *order)
{
    (void)ctx;
    DUN_ASSERT(order->type != DRAIN_ORDER_STOP);
    DUN_ASSERT(order->rate >= 1 && order->rate <= DRAIN_RATE_MAX);
}

static void receive_message(struct hub *h, struct dun_buf *b)
{
    struct dun_slice message = fuzz_copy(dun_buf_view(b));
    bus_receive(h, "n2", message);
    fuzz_copy_free(message);
    dun_buf_deinit(b);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    uint8_t request[] = "POST /api/drain HTTP/1.1\r\nHost: h\r\nContent-Length: 13\r\n\r\n"
                        "{\"peer\":\"n2\"}";
    struct fx *f = dun_calloc(1, sizeof *f);
    struct dun_buf b = {0};
    struct session s;
    fx_init(f, true, 1 << 20);
    f->members[0] =
        (struct hub_member){.name = "n2", .state = SWIM_ALIVE, .voter = true, .ready = true};
    f->member_count = 1;
    f->hub.ops.drain = check_order;
    f->hub.worker = 0;
    api_drain_listen(&f->hub);
    for (int moves = 0; moves < 2; moves++) {
        bus_begin(&b, BUS_DRAIN_ASK);
        mp_write_uint(&b, 1);
        mp_write_bool(&b, moves);
        mp_write_bytes(&b, dun_slice(data, size));
        receive_message(&f->hub, &b);
    }
    session_init(&s, &f->hub, &protocol_http);
    struct dun_prng ids = f->hub.prng;
    uint64_t id = dun_prng_next(&ids);
    session_receive(&s, request, sizeof request - 1);
    DUN_ASSERT(session_busy(&s) && s.out_count == 0);
    DUN_ASSERT(request_find(&f->hub, BUS_DRAIN_REPLY, id) == &s);
    for (int repeat = 0; repeat < 2; repeat++) {
        bus_begin(&b, BUS_DRAIN_REPLY);
        mp_write_uint(&b, id);
        dun_buf_add(&b, data, size);
        receive_message(&f->hub, &b);
    }
    fx_hub_time(&f->hub, f->hub.now_ms + 2000, f->hub.wall_ms);
    request_tick(&f->hub);
    DUN_ASSERT(!session_busy(&s) && s.out_count == 1);
    session_deinit(&s);
    fx_deinit(f);
    dun_free(f);
    return 0;
}
