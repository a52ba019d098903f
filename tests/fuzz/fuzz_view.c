/* tests/fuzz/fuzz_view.c: messages of the bus at the admin listener of an edge, which has just asked
 * its voter. The input is the fields after the type and the question's id.
 * Claim: the request gets exactly one answer, whatever comes. */
#include "tests/fuzz/fuzz.h"
#include "tests/unit/transport/hub_fake.h"
#include "transport/hub/bus/request.h"
#include "transport/protocol/admin/dashboard.h"
#include "transport/protocol/route.h"

static void list_nothing(void *ctx, struct busiest_list *out)
{
    (void)ctx;
    *out = (struct busiest_list){0};
}

static void receive(struct hub *h, enum bus_type type, uint64_t id, struct dun_slice fields)
{
    struct dun_buf b = {0};
    bus_begin(&b, type);
    mp_write_uint(&b, id);
    dun_buf_slice(&b, fields);
    struct dun_slice message = fuzz_copy(dun_buf_view(&b));
    bus_receive(h, "voter", message);
    fuzz_copy_free(message);
    dun_buf_deinit(&b);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    uint8_t request[] = "GET /dashboard/data HTTP/1.1\r\nHost: h\r\n\r\n";
    struct fx *f = dun_calloc(1, sizeof *f);
    struct dashboard *d = dun_calloc(1, sizeof *d);
    struct session s;
    fx_init(f, true, 1 << 20);
    f->node.code = "";
    f->node.edge = (struct edge_status){.cached = true, .voter = "voter"};
    f->hub.ops.dashboard = d;
    d->busiest = list_nothing;
    view_listen(&f->hub);
    view_tick(&f->hub);
    session_init(&s, &f->hub, &protocol_admin);
    struct dun_prng ids = f->hub.prng;
    uint64_t id = dun_prng_next(&ids);
    session_receive(&s, request, sizeof request - 1);
    DUN_ASSERT(session_busy(&s) && s.out_count == 0);
    receive(&f->hub, BUS_VIEW_ASK, id, dun_slice(data, size));
    receive(&f->hub, BUS_VIEW_PART, id, dun_slice(data, size));
    receive(&f->hub, BUS_VIEW_PART, id, dun_slice(data, size));
    fx_hub_time(&f->hub, f->hub.now_ms + 1000, f->hub.wall_ms);
    request_tick(&f->hub);
    DUN_ASSERT(!session_busy(&s) && s.out_count == 1);
    session_deinit(&s);
    view_deinit(&d->view);
    fx_deinit(f);
    dun_free(d);
    dun_free(f);
    return 0;
}
