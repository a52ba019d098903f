/* tests/unit/cluster/edge/fake_host.c: see the header. */
#include "tests/unit/cluster/edge/fake_host.h"

#include "base/alloc.h"
#include "base/map.h"
#include "store/cache.h"

#include <inttypes.h>
#include <stdio.h>

static struct edge_peer peer_named(const char *name)
{
    struct edge_peer p = {0};
    (void)snprintf(p.name, sizeof p.name, "%s", name);
    (void)snprintf(p.addr, sizeof p.addr, "%s", name);
    return p;
}

void fake_host_deinit(struct fake_host *f)
{
    fake_host_check(f);
    edge_client_destroy(f->client);
    edge_server_destroy(f->server);
    fake_host_lose_packets(f);
    for (struct fake_effect *e; (e = fake_host_next_effect(f)) != NULL;)
        fake_effect_free(e);
}

void fake_host_add_voter(struct fake_host *f, const char *name)
{
    DUN_ASSERT(f->voter_count < DUN_COUNT(f->voters));
    f->voters[f->voter_count++] = (struct edge_candidate){.peer = peer_named(name)};
}

void fake_host_serve(struct fake_host *f, bool ready)
{
    edge_server_set(f->server, true, ready, true, &(struct edge_state){0});
}

void fake_host_check(const struct fake_host *f)
{
    edge_client_check(f->client);
    edge_server_check(f->server);
}

struct fake_packet *fake_host_next_packet(struct fake_host *f)
{
    return DUN_ITEM(dun_slist_pop(&f->packets), struct fake_packet, link);
}

struct fake_effect *fake_host_next_effect(struct fake_host *f)
{
    return DUN_ITEM(dun_slist_pop(&f->effects), struct fake_effect, link);
}

void fake_packet_free(struct fake_packet *p)
{
    dun_buf_deinit(&p->bytes);
    dun_free(p);
}

void fake_effect_free(struct fake_effect *e)
{
    store_msg_unref(e->msg);
    for (uint32_t i = 0; i < e->page.count; i++)
        store_msg_unref(e->page.msgs[i]);
    dun_free(e->page.msgs);
    dun_free(e);
}

void fake_host_lose_packets(struct fake_host *f)
{
    for (struct fake_packet *p; (p = fake_host_next_packet(f)) != NULL;)
        fake_packet_free(p);
}

dun_err fake_host_receive(struct fake_host *to, const struct fake_host *from,
                          struct dun_slice bytes)
{
    struct mp_reader r = mp_reader(bytes);
    struct edge_header h;
    dun_err e = edge_read_header(&r, &h);
    if (e != DUN_OK) return e;
    return h.kind < EDGE_DOWN ? edge_server_packet(to->server, from->self.name, from->boot, &h, &r)
                              : edge_client_packet(to->client, from->self.name, &h, &r);
}

/* ---- cluster/edge/host.h ---- */

static struct fake_host *fake_of(const struct edge_host *h)
{
    return DUN_CONTAINER(h, struct fake_host, host);
}

static struct fake_effect *add_effect(struct edge_host *h)
{
    struct fake_effect *e = dun_calloc(1, sizeof *e);
    e->type = FAKE_OTHER;
    dun_slist_append(&fake_of(h)->effects, &e->link);
    return e;
}

#define DESCRIBE(e, ...) (void)snprintf((e)->text, sizeof(e)->text, __VA_ARGS__)
#define SHORT(slice) (int)((slice).len < 16 ? (slice).len : 16), (const char *)(slice).data

static void host_send(struct edge_host *h, const struct edge_peer *to,
                      const struct edge_header *head, struct dun_slice frames)
{
    struct fake_packet *p = dun_calloc(1, sizeof *p);
    p->to = *to;
    edge_write_header(&p->bytes, head);
    dun_buf_slice(&p->bytes, frames);
    dun_slist_append(&fake_of(h)->packets, &p->link);
}

static void host_hang_up(struct edge_host *h, const struct edge_peer *p)
{
    DESCRIBE(add_effect(h), "hang up %s", p->name);
}

static void host_cast(struct edge_host *h, const char *from, enum edge_hop hop,
                      struct dun_slice bytes)
{
    DESCRIBE(add_effect(h), "cast %.*s from %s %s", SHORT(bytes),
             hop == EDGE_HOP_FROM_EDGE ? "edge" : "voter", from);
}

static uint32_t host_voters(struct edge_host *h, struct edge_candidate *out, uint32_t max)
{
    const struct fake_host *f = fake_of(h);
    DUN_ASSERT(f->voter_count <= max);
    memcpy(out, f->voters, f->voter_count * sizeof *out);
    return f->voter_count;
}

static void host_commit(struct edge_host *h, uint32_t group, uint64_t op, struct store_msg *m)
{
    struct fake_effect *e = add_effect(h);
    (void)op;
    DUN_ASSERT(group == store_group_of(dun_slice(m->channel, m->channel_len), h->group_count));
    e->type = FAKE_COMMIT;
    e->msg = m;
    struct dun_slice name = dun_slice(m->channel, m->channel_len);
    if (m->kind == STORE_MSG_WATERMARK)
        DESCRIBE(e, "watermark %" PRIu64 ":%" PRIu64, m->epoch, m->passed_seq);
    else if (m->kind == STORE_MSG_LAG)
        DESCRIBE(e, "lag of %.16s %s", m->channel,
                 store_position(h->store, group, name).lags ? "begins" : "ends");
    else
        DESCRIBE(e, "commit %.16s %" PRIu64 " %.*s", m->channel, m->seq, SHORT(m->data));
}

static void host_resync(struct edge_host *h, uint32_t group, struct dun_slice channel)
{
    struct fake_effect *e = add_effect(h);
    DUN_ASSERT(group < h->group_count);
    e->type = FAKE_RESYNC;
    e->msg = store_cache_notice(h->store, channel, STORE_MSG_JUMPED);
    DESCRIBE(e, "resync");
}

static void host_missed(struct edge_host *h, uint32_t group, struct dun_slice channel)
{
    struct fake_effect *e = add_effect(h);
    DUN_ASSERT(group < h->group_count);
    e->type = FAKE_MISSED;
    e->msg = store_cache_notice(h->store, channel, STORE_MSG_MISSED);
    DESCRIBE(e, "missed %.16s", e->msg->channel);
}

static void host_reply(struct edge_host *h, uint64_t cookie, uint64_t epoch, uint64_t seq)
{
    struct fake_effect *e = add_effect(h);
    e->type = FAKE_REPLY;
    e->cookie = cookie;
    e->epoch = epoch;
    e->seq = seq;
    DESCRIBE(e, "reply %" PRIu64 " at %" PRIu64 ":%" PRIu64, cookie, epoch, seq);
}

static void host_page(struct edge_host *h, const struct log_page *page)
{
    struct fake_effect *e = add_effect(h);
    e->type = FAKE_PAGE;
    e->page = *page;
    e->page.msgs = dun_calloc((size_t)page->count + 1, sizeof(struct store_msg *));
    for (uint32_t i = 0; i < page->count; i++)
        e->page.msgs[i] = store_msg_ref(page->msgs[i]);
    if (page->err != DUN_OK)
        DESCRIBE(e, "page %" PRIu64 " %s", page->cookie,
                 page->err == DUN_E_TIMEOUT ? "timed out" : "failed");
    else
        DESCRIBE(e, "page %" PRIu64 " of %u", page->cookie, page->count);
}

static void host_outcome(struct edge_host *h, const struct edge_frame *f)
{
    struct fake_effect *e = add_effect(h);
    e->type = FAKE_OUTCOME;
    e->group = f->group;
    e->request = f->request;
    DESCRIBE(e, "outcome %" PRIu64, f->request);
}

static void host_verdict(struct edge_host *h, const struct edge_frame *f)
{
    struct change_verdict verdict;
    if (change_verdict_read(f->tags, &verdict))
        DESCRIBE(add_effect(h), "verdict %" PRIu64 " %.32s", f->request, verdict.code);
}

static dun_err host_forward(struct edge_host *h, const struct store_op *op,
                            const struct edge_frame *f)
{
    struct fake_effect *e = add_effect(h);
    e->type = FAKE_FORWARD;
    e->group = f->group;
    e->request = op->request;
    DESCRIBE(e, "forward %" PRIu64 " after %" PRIu64, op->request, f->after);
    return fake_of(h)->forward_error;
}

static uint64_t host_next_request(const struct edge_host *h, uint32_t group)
{
    return fake_of(h)->requests[group] + 1;
}

static bool host_barrier(struct edge_host *h, uint32_t group, struct dun_slice holds)
{
    struct fake_host *f = fake_of(h);
    (void)holds;
    if (f->refuses_barriers) return false;
    f->requests[group]++;
    DESCRIBE(add_effect(h), "barrier %" PRIu64, f->requests[group]);
    return true;
}

static void host_change(struct edge_host *h, const struct change *c, struct change_verdict *out)
{
    DESCRIBE(add_effect(h), "change to %u%s%s", c->names.count, c->force ? " force" : "",
             c->dry_run ? " dry_run" : "");
    *out = (struct change_verdict){.code = "busy"};
}

static uint64_t host_clock(const struct edge_host *h, uint32_t group)
{
    return fake_of(h)->clocks_ms[group];
}

static uint64_t host_applied(const struct edge_host *h, uint32_t group)
{
    return fake_of(h)->applied[group];
}

static uint64_t host_time(const struct edge_host *h)
{
    return h->wall_ms;
}

void fake_host_set_clocks(struct fake_host *f, uint64_t clock_ms)
{
    for (uint32_t g = 0; g < f->host.group_count; g++)
        f->clocks_ms[g] = clock_ms;
}

static const struct edge_host_ops host_ops = {.send = host_send,
                                              .hang_up = host_hang_up,
                                              .cast = host_cast,
                                              .voters = host_voters,
                                              .commit = host_commit,
                                              .resync = host_resync,
                                              .missed = host_missed,
                                              .reply = host_reply,
                                              .page = host_page,
                                              .outcome = host_outcome,
                                              .verdict = host_verdict,
                                              .forward = host_forward,
                                              .next_request = host_next_request,
                                              .barrier = host_barrier,
                                              .change = host_change,
                                              .applied = host_applied,
                                              .clock = host_clock,
                                              .time = host_time};

void fake_host_init(struct fake_host *f, const struct edge_host *config)
{
    *f = (struct fake_host){.host = *config, .self = peer_named(config->name), .boot = 1};
    dun_prng_seed(&f->prng, config->origin);
    f->host.ops = &host_ops;
    f->host.name = f->self.name;
    f->host.addr = f->self.addr;
    f->host.prng = &f->prng;
    f->client = edge_client_create(&f->host);
    f->server = edge_server_create(&f->host);
}
