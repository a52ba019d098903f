/* transport/client/client.c: the session's sockets, timers and reconnects.
 *
 *   WAITING --timer--> DIALLING --connected--> OPEN --end--> WAITING ...
 *   any --terminal end--> CLOSED (closed handler has run)
 *   any --client_destroy--> DESTROYED (handles closing, then freed)
 *
 * The session is fed only from loop callbacks; what it wants written is taken
 * once per iteration by the prepare handle, just before the loop waits. */
#include "transport/client/client.h"

#include "base/alloc.h"
#include "base/assert.h"
#include "transport/client/client_wire.h"

#include <sodium.h>
#include <stdio.h>

enum client_phase { PHASE_WAITING, PHASE_DIALLING, PHASE_OPEN, PHASE_CLOSED, PHASE_DESTROYED };

struct client {
    uv_loop_t *loop;
    struct client_session session;
    struct client_servers servers;
    struct client_places places;
    struct client_backoff backoff;
    struct client_options options; /* without borrowed strings */
    struct dun_prng prng;
    enum client_phase phase;
    struct client_dial *dial;
    struct client_wire wire;     /* OPEN only */
    struct client_target target; /* OPEN only: where it leads */
    char url[CLIENT_URL_MAX + INET6_ADDRSTRLEN + 4];
    uv_timer_t timer; /* WAITING: the next attempt; OPEN: the session's deadline */
    uint64_t timer_at_ms;
    uv_prepare_t prepare;
    uint32_t handles; /* not yet closed */
    char read_buf[64 * 1024];
};

static void attempt(struct client *c);

void client_seed(struct dun_prng *p)
{
    uint64_t seed;
    int status = sodium_init();
    DUN_ASSERT(status >= 0);
    randombytes_buf(&seed, sizeof seed);
    dun_prng_seed(p, seed);
}

const char *client_url(const struct client *c)
{
    return c->url;
}

/* ---- end of a connection ---- */

static void on_wait_over(uv_timer_t *t)
{
    struct client *c = t->data;
    DUN_ASSERT(c->phase == PHASE_WAITING);
    attempt(c);
}

static void wait_for_next(struct client *c, const char *text)
{
    uint64_t wait = client_backoff_lost(&c->backoff, uv_now(c->loop), &c->prng);
    uint64_t away = client_places_away_ms(&c->places, uv_now(c->loop));
    if (wait < away) wait = away;
    c->phase = PHASE_WAITING;
    uv_timer_start(&c->timer, on_wait_over, wait, 0);
    if (c->options.retrying != NULL) c->options.retrying(c->options.handlers.ctx, wait, text);
}

/* What the end of a connection says about its place. */
static void judge_place(struct client *c, const struct client_end *end)
{
    uint64_t now = uv_now(c->loop);
    if (end->away_ms > 0) {
        client_places_away(&c->places, &c->target, now, end->away_ms, &c->prng);
    } else if (c->session.state == CLIENT_READY) {
        client_places_lost(&c->places, &c->target);
    } else {
        client_places_failed(&c->places, &c->target, now);
    }
}

/* The connection has ended (session.end says why): decide what comes next. */
static void connection_over(struct client *c)
{
    struct client_end end = c->session.end;
    char text[sizeof c->url + sizeof end.text + 8];
    (void)snprintf(text, sizeof text, "%s: %s", c->url, end.text);
    judge_place(c, &end);
    uv_timer_stop(&c->timer);
    client_wire_close(&c->wire);
    c->phase = end.terminal ? PHASE_CLOSED : PHASE_WAITING;
    client_session_lost(&c->session, uv_now(c->loop));
    if (c->phase == PHASE_DESTROYED) return; /* by a callback */
    if (end.terminal) {
        if (c->options.closed != NULL) c->options.closed(c->options.handlers.ctx, end.code, text);
        return;
    }
    wait_for_next(c, text);
}

/* ---- writing and time ---- */

static void write_out(struct client *c)
{
    struct dun_buf *out = &c->session.out;
    if (out->len == 0) return;
    int status = client_wire_write(&c->wire, dun_buf_view(out));
    if (status != 0) client_session_fail(&c->session, uv_strerror(status));
    out->len = 0;
}

static void on_deadline(uv_timer_t *t)
{
    struct client *c = t->data;
    c->timer_at_ms = UINT64_MAX;
    if (c->phase != PHASE_OPEN) return;
    client_session_round_trip(&c->session, client_wire_round_trip_ms(&c->wire));
    client_session_tick(&c->session, uv_now(c->loop));
}

static void on_prepare(uv_prepare_t *p)
{
    struct client *c = p->data;
    if (c->phase != PHASE_OPEN) return;
    client_session_flush(&c->session);
    write_out(c);
    if (c->session.end.ended) {
        connection_over(c);
        return;
    }
    uint64_t at = client_session_deadline_ms(&c->session), now = uv_now(c->loop);
    if (at == c->timer_at_ms) return;
    c->timer_at_ms = at;
    if (at == UINT64_MAX) {
        uv_timer_stop(&c->timer);
    } else {
        uv_timer_start(&c->timer, on_deadline, at > now ? at - now : 0, 0);
    }
}

/* ---- reading ---- */

static void on_alloc(uv_handle_t *h, size_t suggested, uv_buf_t *buf)
{
    struct client *c = h->data;
    (void)suggested;
    *buf = c != NULL ? uv_buf_init(c->read_buf, sizeof c->read_buf) : uv_buf_init(NULL, 0);
}

static void on_read(uv_stream_t *stream, ssize_t n, const uv_buf_t *buf)
{
    struct client *c = stream->data;
    struct dun_slice bytes;
    if (c == NULL || n == 0) return;
    const char *end = client_wire_read(&c->wire, n, buf->base, &bytes);
    bool was_ready = c->session.state == CLIENT_READY;
    if (bytes.len > 0) client_session_recv(&c->session, uv_now(c->loop), bytes.data, bytes.len);
    if (bytes.len == 0 && n > 0) client_session_progress(&c->session, uv_now(c->loop));
    if (!was_ready && c->session.state == CLIENT_READY) {
        client_backoff_up(&c->backoff, uv_now(c->loop));
        client_places_good(&c->places, &c->target);
    }
    if (end != NULL && c->phase == PHASE_OPEN) client_session_fail(&c->session, end);
    if (c->phase == PHASE_OPEN && c->session.end.ended) {
        write_out(c); /* the close frame, if there is one */
        connection_over(c);
    }
}

/* ---- connecting ---- */

static void use_target(struct client *c, const struct client_target *to)
{
    /* Without this copy, GCC 16 warns that the two fields of @c may overlap. */
    const struct client_server server = c->servers.list[to->server];
    char ip[INET6_ADDRSTRLEN];
    c->target = *to;
    client_address_print(&to->address, ip, sizeof ip);
    if (c->places.names[to->server].numeric) {
        (void)snprintf(c->url, sizeof c->url, "%s", server.url);
    } else {
        (void)snprintf(c->url, sizeof c->url, "%s (%s)", server.url, ip);
    }
}

static void on_dialled(void *ctx, dun_err e, uv_tcp_t *tcp, const struct client_target *to,
                       const char *why)
{
    struct client *c = ctx;
    DUN_ASSERT(c->phase == PHASE_DIALLING);
    if (e != DUN_OK) {
        char text[CLIENT_WHY_MAX + 32];
        (void)snprintf(text, sizeof text, "cannot connect: %s", why);
        wait_for_next(c, text);
        return;
    }
    const struct client_server *server = &c->servers.list[to->server];
    char host[DUN_HOST_PORT_MAX + 1];
    use_target(c, to);
    tcp->data = c;
    client_wire_open(&c->wire, tcp, server);
    c->phase = PHASE_OPEN;
    c->timer_at_ms = UINT64_MAX;
    client_server_authority(server, host);
    client_session_open(&c->session, uv_now(c->loop), host, server->path);
    int status = uv_read_start((uv_stream_t *)tcp, on_alloc, on_read);
    if (status != 0) client_session_fail(&c->session, uv_strerror(status));
}

static void attempt(struct client *c)
{
    c->phase = PHASE_DIALLING;
    client_dial_start(c->dial);
}

/* ---- the owner's side ---- */

dun_err client_create(uv_loop_t *loop, const struct client_options *o, struct client **out,
                      char *why, size_t why_len)
{
    struct client *c = dun_calloc(1, sizeof *c);
    dun_err e = client_servers_parse(&c->servers, o->servers, why, why_len);
    if (e != DUN_OK) {
        dun_free(c);
        return e;
    }
    c->loop = loop;
    c->options = *o;
    c->options.servers = c->options.token = NULL;
    c->backoff.ms_base = CLIENT_BACKOFF_MS_BASE;
    c->backoff.ms_max = o->backoff_ms_max != 0 ? o->backoff_ms_max : CLIENT_BACKOFF_MS_MAX;
    client_seed(&c->prng);
    client_places_init(&c->places, &c->servers);
    c->dial = client_dial_create(loop, &c->places, o->connect_ms, &c->prng, on_dialled, c);
    client_session_init(&c->session, &o->handlers, o->token, &c->prng);
    c->session.wanted_ping_s = o->ping_s;
    int status = uv_timer_init(loop, &c->timer);
    DUN_ASSERT(status == 0);
    status = uv_prepare_init(loop, &c->prepare);
    DUN_ASSERT(status == 0);
    c->handles = 2;
    c->timer.data = c->prepare.data = c;
    uv_prepare_start(&c->prepare, on_prepare);
    uv_unref((uv_handle_t *)&c->prepare); /* the socket or timer keeps the loop running */
    attempt(c);
    *out = c;
    return DUN_OK;
}

static void on_handle_closed(uv_handle_t *h)
{
    struct client *c = h->data;
    DUN_ASSERT(c->handles > 0);
    if (--c->handles > 0) return;
    client_session_deinit(&c->session); /* no entry of it is on the stack here */
    client_wire_deinit(&c->wire);
    dun_free(c);
}

void client_destroy(struct client *c)
{
    DUN_ASSERT(c->phase != PHASE_DESTROYED);
    client_dial_destroy(c->dial);
    if (c->phase == PHASE_OPEN) {
        client_session_bye(&c->session);
        write_out(c);
        client_wire_close(&c->wire);
        c->phase = PHASE_DESTROYED;
        client_session_lost(&c->session, uv_now(c->loop));
    }
    c->phase = PHASE_DESTROYED;
    uv_close((uv_handle_t *)&c->timer, on_handle_closed);
    uv_close((uv_handle_t *)&c->prepare, on_handle_closed);
}

dun_err client_subscribe(struct client *c, const char *channel, const struct client_position *since,
                         struct client_sub **out)
{
    return client_session_subscribe(&c->session, channel, since, out);
}

dun_err client_publish(struct client *c, struct dun_slice channel, struct dun_slice data,
                       client_answer_cb cb, void *ctx)
{
    return client_session_publish(&c->session, uv_now(c->loop), channel, data, cb, ctx);
}
