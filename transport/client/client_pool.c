/* transport/client/client_pool.c: see the header. */
#include "transport/client/client_pool.h"

#include "base/alloc.h"
#include "base/assert.h"
#include "base/list.h"
#include "transport/codec/http.h"

enum {
    TICK_MS = 100,
    /* A request fails if the server closes the connection just as it is sent. So we close first:
     * the shortest patience of common servers is 2 s. */
    IDLE_MS = 1000,
    PROBE_MS = 300,              /* a server that closes after each answer has done so by then */
    DOUBTS = 3,                  /* once it has closed one, since it is sometimes later than that */
    DISTRUST_MS = 5 * 60 * 1000, /* no reuse after it has cost a request */
    LONG_QUEUE_PART = 4,         /* of its time, used by the oldest request of a long queue */
    TOO_LATE_PART = 10,          /* with only this part of its time left, a request is not sent */
    SHORT_MAX = 4096             /* longer requests get half of the room */
};

struct client_pool_request {
    struct dun_list_node node;
    void *tag; /* NULL: cancelled */
    uint64_t until_ms;
    size_t headers_len, body_len;
    uint8_t bytes[];
};

struct line { /* one connection */
    struct client_pool *pool;
    struct client_pool_request *request; /* NULL: it is free */
    struct client_http *http;            /* of that request */
    struct client_http_kept kept;
    struct client_places places;
    uint64_t used_ms;
};

struct client_pool {
    struct client_pool_options o;
    struct client_servers servers;
    struct client_curl *curl;
    uv_timer_t timer;
    struct dun_list waiting; /* requests, oldest first */
    size_t bytes;            /* of these */
    uint32_t doubts; /* probes that have to stay open before connections are reused; see (4) */
    struct client_connection
        *probe;        /* an idle connection that shows whether the server keeps them */
    uint64_t probe_ms; /* with one: when to look at it; without: none is taken before */
    struct line lines[];
};

static struct client_pool_request *request_of(struct dun_list_node *n)
{
    return DUN_ITEM(n, struct client_pool_request, node);
}

static struct client_pool_request *first_waiting(const struct client_pool *p)
{
    return request_of(dun_list_first(&p->waiting));
}

static struct client_pool_request *take(struct client_pool *p, struct client_pool_request *r)
{
    dun_list_remove(&r->node);
    p->bytes -= sizeof *r + r->headers_len + r->body_len;
    return r;
}

static uint64_t too_late_ms(const struct client_pool *p, const struct client_pool_request *r)
{
    return r->until_ms - p->o.timeout_ms / TOO_LATE_PART;
}

/* NULL: none waits, or all are too late, which on_tick() reports. */
static struct client_pool_request *take_next(struct client_pool *p, uint64_t now_ms)
{
    for (struct client_pool_request *r; (r = first_waiting(p)) != NULL;) {
        uint64_t waited_ms = now_ms + p->o.timeout_ms - r->until_ms;
        if (r->tag != NULL && waited_ms >= p->o.timeout_ms / LONG_QUEUE_PART)
            r = request_of(dun_list_last(&p->waiting));
        if (r->tag != NULL) return now_ms < too_late_ms(p, r) ? take(p, r) : NULL;
        dun_free(take(p, r));
    }
    return NULL;
}

/* ---- whether to reuse connections ---- */

static bool wants_probe(const struct client_pool *p, uint64_t now_ms)
{
    return p->doubts > 0 && p->probe == NULL && now_ms >= p->probe_ms;
}

/* Learns from the request that @l has just ended. */
static void review_reuse(struct client_pool *p, struct line *l, uint64_t now_ms)
{
    struct client_http_kept *k = &l->kept;
    if (p->o.repeatable) return;
    if (k->died || k->dropped) p->doubts = DOUBTS;
    if (k->died) {
        client_connection_close(&p->probe);
        p->probe_ms = now_ms + DISTRUST_MS;
    }
    k->died = k->dropped = false;
    if (!wants_probe(p, now_ms) || k->connection == NULL) return;
    p->probe = k->connection;
    p->probe_ms = now_ms + PROBE_MS;
    k->connection = NULL;
}

static void review_probe(struct client_pool *p, uint64_t now_ms)
{
    if (p->probe == NULL || now_ms < p->probe_ms) return;
    p->doubts = client_connection_is_usable(p->probe) ? p->doubts - 1 : DOUBTS;
    client_connection_close(&p->probe);
}

/* ---- requests ---- */

static void finish(struct client_pool *p, struct client_pool_request *r,
                   const struct client_http_result *result)
{
    if (r->tag != NULL) p->o.done(p->o.ctx, r->tag, result);
    dun_free(r);
}

static void send_next(struct line *l);

static void on_answer(void *ctx, const struct client_http_result *result)
{
    struct line *l = ctx;
    struct client_pool_request *r = l->request;
    l->request = NULL;
    l->used_ms = uv_now(l->pool->timer.loop);
    review_reuse(l->pool, l, l->used_ms);
    if (l->pool->doubts > 0) client_connection_close(&l->kept.connection);
    send_next(l);
    finish(l->pool, r, result);
}

static void write_headers(const struct client_pool *p, struct dun_slice own, struct dun_buf *out)
{
    dun_buf_slice(out, own);
    for (struct dun_slice rest = p->o.headers; rest.len > 0;) {
        struct dun_slice line = dun_slice_take(&rest, '\n');
        struct dun_slice value = line;
        if (http_lines_have(own, dun_slice_take(&value, ':'))) continue;
        dun_buf_slice(out, line);
        dun_buf_byte(out, '\n');
    }
}

static void send_next(struct line *l)
{
    struct client_pool *p = l->pool;
    uint64_t now_ms = uv_now(p->timer.loop);
    struct client_pool_request *r = l->request = take_next(p, now_ms);
    struct dun_buf headers = {0};
    if (r == NULL) return;
    if (p->doubts > 0) client_connection_close(&l->kept.connection);
    write_headers(p, dun_slice(r->bytes, r->headers_len), &headers);
    struct client_http_options o = {.servers = &p->servers,
                                    .places = &l->places,
                                    .method = "POST",
                                    .path = "",
                                    .headers = dun_buf_view(&headers),
                                    .body = dun_slice(r->bytes + r->headers_len, r->body_len),
                                    .api_key = p->o.api_key,
                                    .kept = &l->kept,
                                    .last = p->doubts > 0 && !wants_probe(p, now_ms),
                                    .repeatable = p->o.repeatable,
                                    .body_max = p->o.body_max,
                                    .connect_ms = p->o.timeout_ms,
                                    .whole_ms = (uint32_t)(r->until_ms - now_ms)};
    l->http = client_http_start(p->timer.loop, &o, on_answer, l);
    dun_buf_deinit(&headers);
}

static void on_tick(uv_timer_t *t);

static void arm(struct client_pool *p)
{
    const struct client_pool_request *r = first_waiting(p);
    uint64_t now_ms = uv_now(p->timer.loop);
    uint64_t at_ms = now_ms + TICK_MS;
    if (r != NULL && too_late_ms(p, r) < at_ms) at_ms = too_late_ms(p, r);
    uint64_t in_ms = at_ms > now_ms ? at_ms - now_ms : 0;
    if (!uv_is_active((uv_handle_t *)&p->timer) || uv_timer_get_due_in(&p->timer) > in_ms)
        uv_timer_start(&p->timer, on_tick, in_ms, 0);
}

static void on_tick(uv_timer_t *t)
{
    struct client_pool *p = t->data;
    const struct client_http_result late = {.e = DUN_E_OVERLOADED,
                                            .url = p->servers.list[0].url,
                                            .why = "all connections to it were busy"};
    uint64_t now_ms = uv_now(t->loop);
    while (first_waiting(p) != NULL && too_late_ms(p, first_waiting(p)) <= now_ms)
        finish(p, take(p, first_waiting(p)), &late);
    review_probe(p, now_ms);
    bool in_use = p->probe != NULL;
    for (struct line *l = p->lines; l < p->lines + p->o.connections; l++) {
        if (l->request == NULL && now_ms - l->used_ms >= IDLE_MS)
            client_connection_close(&l->kept.connection);
        in_use |= l->request != NULL || l->kept.connection != NULL;
    }
    if (in_use) arm(p);
}

struct client_pool_request *client_pool_post(struct client_pool *p, struct dun_slice headers,
                                             struct dun_slice body, void *tag)
{
    size_t size = sizeof(struct client_pool_request) + headers.len + body.len;
    size_t room = size <= SHORT_MAX ? CLIENT_POOL_BYTES_MAX : CLIENT_POOL_BYTES_MAX / 2;
    DUN_ASSERT(tag != NULL && body.len > 0);
    if (p->bytes + size > room || uv_is_closing((uv_handle_t *)&p->timer)) return NULL;
    struct client_pool_request *r = dun_malloc(size);
    *r = (struct client_pool_request){.tag = tag,
                                      .until_ms = uv_now(p->timer.loop) + p->o.timeout_ms,
                                      .headers_len = headers.len,
                                      .body_len = body.len};
    if (headers.len > 0) memcpy(r->bytes, headers.data, headers.len);
    memcpy(r->bytes + headers.len, body.data, body.len);
    dun_list_append(&p->waiting, &r->node);
    p->bytes += size;
    for (uint32_t i = 0; i < p->o.connections && !dun_list_empty(&p->waiting); i++)
        if (p->lines[i].request == NULL) send_next(&p->lines[i]);
    arm(p);
    return r;
}

void client_pool_cancel(struct client_pool_request *r)
{
    r->tag = NULL;
}

struct client_pool *client_pool_create(uv_loop_t *loop, const struct client_pool_options *o)
{
    const char *why;
    struct client_pool *p = dun_calloc(1, sizeof *p + o->connections * sizeof(struct line));
    dun_err e = client_servers_url(&p->servers, o->url, &why);
    DUN_ASSERT(e == DUN_OK && o->connections > 0);
    p->o = *o;
    p->servers.list[0].trust = o->trust;
    p->doubts = o->repeatable ? 0 : 1;
    p->curl = client_curl_create(loop);
    uv_timer_init(loop, &p->timer);
    p->timer.data = p;
    for (uint32_t i = 0; i < o->connections; i++) {
        p->lines[i].pool = p;
        p->lines[i].kept.curl = p->curl;
        client_places_init(&p->lines[i].places, &p->servers);
    }
    return p;
}

void client_pool_close(struct client_pool *p)
{
    for (struct line *l = p->lines; l < p->lines + p->o.connections; l++) {
        if (l->request != NULL) client_http_cancel(l->http);
        client_http_kept_deinit(&l->kept);
    }
    client_connection_close(&p->probe);
    client_curl_destroy(p->curl);
    uv_close((uv_handle_t *)&p->timer, NULL);
}

void client_pool_destroy(struct client_pool *p)
{
    while (!dun_list_empty(&p->waiting))
        dun_free(take(p, first_waiting(p)));
    for (uint32_t i = 0; i < p->o.connections; i++)
        dun_free(p->lines[i].request);
    dun_free(p);
}
