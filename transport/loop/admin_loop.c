/* transport/loop/admin_loop.c: see the header. */
#include "transport/loop/admin_loop.h"

#include "base/thread.h"
#include "transport/loop/loop_impl.h"
#include "transport/loop/worker_ops.h"
#include "transport/net/accept.h"
#include "transport/protocol/admin/dashboard.h"
#include "transport/protocol/api/api_drain.h"

#include <fcntl.h>

enum {
    TICK_MS = 1000,
    TURN_MAX = 64,             /* connections served between two polls */
    INBOX_ITEMS_MAX = 1 << 10, /* more than it can have asked for */
    INBOX_BYTES_MAX = 1 << 20
};

static const struct addr_net everyone = {.bits = 0};

struct admin_loop {
    uv_loop_t uv;
    uv_thread_t thread;
    struct inbox inbox;
    uv_prepare_t prepare;
    uv_idle_t spin; /* active while there is more to do at once */
    uv_timer_t tick;
    struct worker_ops ops;
    struct hub hub;
    struct dashboard dashboard;
    struct conns conns;
    struct accept accept;
    struct addr_quota quota;
    bool ended;
};

static void on_event(void *ctx)
{
    (void)ctx;
}

static void reserve_stop(void *ctx, uint64_t until_ms)
{
    atomic_store(&((struct admin_loop *)ctx)->ops.l->stop_reserved_ms, until_ms);
}

static void on_prepare(uv_prepare_t *p)
{
    struct admin_loop *a = p->data;
    bool more = true;
    conns_time(&a->conns);
    for (int i = 0; more && i < TURN_MAX; i++)
        more = conns_read_next(&a->conns) || accept_next(&a->accept);
    worker_ops_count_bad(&a->ops, &a->hub);
    conns_write(&a->conns);
    worker_ops_end_turn(&a->ops);
    if (more || !dun_list_empty(&a->conns.waiting))
        uv_idle_start(&a->spin, loop_spin);
    else
        uv_idle_stop(&a->spin);
}

static void on_tick(uv_timer_t *t)
{
    struct admin_loop *a = t->data;
    conns_time(&a->conns);
    hub_tick(&a->hub);
    worker_ops_watch_edges(&a->ops, &a->hub, &a->dashboard.view.verdict);
    view_tick(&a->hub);
    sampler_tick(&a->ops.l->sampler, a->hub.now_ms);
    a->accept.refused_told =
        a->hub.clients.refused; /* that one made room for another is no fault */
    accept_tick(&a->accept);
}

static void list_busiest(void *ctx, struct busiest_list *out)
{
    struct admin_loop *a = ctx;
    sampler_list(&a->ops.l->sampler, a->hub.now_ms, dun_prng_next(&a->hub.prng), out);
}

static dun_err hand_over(void *ctx, struct session *s, struct dun_slice request)
{
    struct admin_loop *a = ctx;
    int fd = fcntl(conns_socket(s), F_DUPFD_CLOEXEC, 0);
    if (fd < 0) return DUN_E_OVERLOADED;
    struct loop_handover *m = dun_malloc(sizeof *m + request.len);
    *m = (struct loop_handover){.fd = fd, .ip = s->ip, .len = request.len};
    memcpy(m->request, request.data, request.len);
    struct inbox_item item = {.type = WORKER_HANDOVER, .ptr = m, .bytes = request.len};
    if (!mail_push_worker(&a->ops.l->mail, 0, item)) return DUN_E_OVERLOADED;
    conns_release(s);
    return DUN_OK;
}

static void end(struct admin_loop *a)
{
    a->ended = true;
    accept_stop(&a->accept);
    hub_fail_pending(&a->hub, DUN_E_TIMEOUT);
    conns_write(&a->conns);
    inbox_close(&a->inbox);
    uv_close((uv_handle_t *)&a->prepare, NULL);
    uv_close((uv_handle_t *)&a->spin, NULL);
    uv_close((uv_handle_t *)&a->tick, NULL);
    conns_close(&a->conns);
}

static void on_inbox(void *ctx)
{
    struct admin_loop *a = ctx;
    struct inbox_item *items;
    bool stop = false;
    conns_time(&a->conns);
    uint32_t n = inbox_take(&a->inbox, &items);
    for (uint32_t i = 0; i < n; i++) {
        worker_ops_receive(&a->ops, &a->hub, &items[i]);
        stop |= items[i].type == WORKER_STOP;
        mail_drop_for_worker(&items[i]);
    }
    if (stop) end(a);
}

struct admin_loop *admin_loop_create(struct loop *l, int fd)
{
    struct admin_loop *a = dun_calloc(1, sizeof *a);
    int e = uv_loop_init(&a->uv);
    DUN_ASSERT(e == 0);
    inbox_init(&a->inbox, &a->uv, on_inbox, a, INBOX_ITEMS_MAX, INBOX_BYTES_MAX);
    uv_prepare_init(&a->uv, &a->prepare);
    uv_idle_init(&a->uv, &a->spin);
    uv_timer_init(&a->uv, &a->tick);
    a->prepare.data = a->tick.data = a;
    l->mail.threads[l->config.workers] = &a->inbox;
    a->ops = (struct worker_ops){.l = l, .index = l->config.workers};
    struct hub_ops ops = worker_ops(&a->ops);
    a->dashboard.ctx = a;
    a->dashboard.busiest = list_busiest;
    a->dashboard.hand_over = hand_over;
    a->dashboard.reserve_stop = reserve_stop;
    ops.dashboard = &a->dashboard;
    hub_init(&a->hub, &l->config.session, l->store, &ops, (uint8_t)a->ops.index, loop_random());
    view_listen(&a->hub);
    stop_poll_listen(&a->hub);
    api_drain_listen(&a->hub);
    a->hub.mode.serving = true; /* connections may stay open between two requests */
    a->quota = (struct addr_quota){
        .conn_max = ADMIN_CONNS_MAX, .rate = 1, .trusted = &everyone, .trusted_count = 1};
    addr_quota_init(&a->quota);
    a->conns.uv = &a->uv;
    a->conns.hub = &a->hub;
    a->conns.quota = &a->quota;
    a->conns.on_event = on_event;
    a->conns.max = ADMIN_CONNS_MAX;
    conns_time(&a->conns);
    a->accept = (struct accept){.conns = &a->conns, .log = l->config.log};
    accept_add(&a->accept, fd, &l->config.admin);
    return a;
}

void admin_loop_start(struct admin_loop *a)
{
    accept_open(&a->accept);
    uv_prepare_start(&a->prepare, on_prepare);
    uv_timer_start(&a->tick, on_tick, TICK_MS, TICK_MS);
    dun_thread_require(uv_thread_create(&a->thread, loop_run, &a->uv), "the admin port");
}

void admin_loop_stop(struct admin_loop *a)
{
    if (inbox_force(&a->inbox, (struct inbox_item){.type = WORKER_STOP}) != DUN_OK)
        DUN_UNREACHABLE();
    uv_thread_join(&a->thread);
}

void admin_loop_destroy(struct admin_loop *a)
{
    if (!a->ended) { /* never started */
        end(a);
        uv_run(&a->uv, UV_RUN_DEFAULT);
    }
    mail_deinit_inbox(&a->inbox, mail_drop_for_worker);
    hub_deinit(&a->hub);
    view_deinit(&a->dashboard.view);
    worker_ops_deinit(&a->ops);
    addr_quota_deinit(&a->quota);
    int e = uv_loop_close(&a->uv);
    DUN_ASSERT(e == 0);
    dun_free(a);
}
