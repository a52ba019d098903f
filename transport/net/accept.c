/* transport/net/accept.c: see the header. */
#include "transport/net/accept.h"

#include "base/assert.h"
#include "base/clock.h"
#include "base/log.h"

#include <errno.h>
#include <sys/socket.h>
#include <unistd.h>

/* At most once a second. @from NULL: the reason concerns every address. */
static void log_refusal(struct accept *a, const char *why, const struct dun_ip *from)
{
    char host[DUN_IP_TEXT_MAX + 1] = "any";
    if (!dun_log_due(&a->refusal_log, dun_clock_mono_ms(), 1000)) return;
    if (from != NULL) dun_ip_print(from, host);
    dun_log(a->log, DUN_LOG_WARN, "connection_refused from=%s open=%u why=\"%s\"", host,
            a->conns->count, why);
}

static void log_limit(struct accept *a, dun_err e, const struct dun_ip *from)
{
    if (e == DUN_E_FULL)
        log_refusal(a,
                    "too many connections from one address, see client.max_per_address; "
                    "a proxy belongs in client.trusted_addresses",
                    from);
    if (e == DUN_E_OVERLOADED)
        log_refusal(a,
                    "one address connects too often, see client.connects_per_address; "
                    "a proxy belongs in client.trusted_addresses",
                    from);
}

/* Counts one more connection from that address, if its limits allow it. */
static dun_err take_share(struct accept *a, struct conn_from *from)
{
    dun_err e = addr_quota_take(a->conns->quota, &from->ip, dun_clock_mono_ms(), &from->share);
    log_limit(a, e, &from->ip);
    return e;
}

/* @client: NULL if its address is unknown. */
static void limit_metrics(const struct accept *a, const struct dun_ip *client,
                          struct conn_from *from)
{
    if (from->metrics == METRICS_TRUSTED &&
        (client == NULL || !addr_quota_trusts(a->conns->quota, client)))
        from->metrics = METRICS_NONE;
}

/* ---- connections through a balancer ---- */

/* Whoever may send a header may name any address, and so escape the limits. A trusted address has
 * none anyway. */
static bool may_proxy(struct accept *a, const struct conn_from *from)
{
    if (addr_quota_trusts(a->conns->quota, &from->ip)) return true;
    log_refusal(a,
                "client.proxy_protocol is for balancers only; if this is one, add it to "
                "client.trusted_addresses",
                &from->ip);
    return false;
}

/* From now on the connection is that of the client in its header. */
static dun_err on_header(void *ctx, dun_err e, const struct proxy_header *h, struct conn_from *from)
{
    struct accept *a = ctx;
    char client[DUN_IP_TEXT_MAX + 1], balancer[DUN_IP_TEXT_MAX + 1];
    if (e != DUN_OK) {
        log_refusal(a,
                    "client.proxy_protocol got no valid PROXY header; let the balancer send one "
                    "(HAProxy: send-proxy-v2), also with its health checks (check-send-proxy)",
                    &from->ip);
    } else if (h->has_client) {
        dun_ip_print(&from->ip, balancer);
        dun_log(a->log, DUN_LOG_DEBUG, "client_proxied from=%s by=%s",
                dun_ip_print(&h->client, client), balancer);
        from->ip = h->client;
        from->masked = false;
        e = take_share(a, from);
    }
    limit_metrics(a, e == DUN_OK && h->has_client ? &h->client : NULL, from);
    if (e != DUN_OK) a->refused++;
    return e;
}

dun_err accept_relayed(struct accept *a, struct session *s, bool connects)
{
    dun_err e = conns_take_share(s, connects);
    if (e == DUN_OK) return e;
    a->refused++;
    if (addr_quota_is_proxy(a->conns->quota, &s->ip))
        log_refusal(a,
                    "too many requests whose X-Forwarded-For and Forwarded differ; set "
                    "client.forwarded_header to the one that this proxy writes",
                    &s->ip);
    else
        log_limit(a, e, &s->ip);
    return e;
}

/* ---- accepting ---- */

static void on_door(uv_poll_t *poll, int status, int events)
{
    struct accept_door *d = poll->data;
    (void)status;
    (void)events;
    d->ready = true;
}

/* Also of one that listens already, but is not polled for want of descriptors. */
static void open_door(struct accept *a, struct accept_door *d)
{
    if (d->fd < 0 || uv_is_active((uv_handle_t *)&d->poll)) return;
    if (listen_open(d->fd) != DUN_OK) { /* accept_tick() tries again */
        dun_log(a->log, DUN_LOG_ERROR, "listen_failed why=\"%s\"", strerror(errno));
        return;
    }
    /* Clients can connect without it all the same. */
    if (a->by_ip > 0 && listen_by_ip(d->fd, a->by_ip) != DUN_OK)
        dun_log(a->log, DUN_LOG_WARN,
                "assign_failed why=\"this system cannot assign connections by address: %s\" "
                "remedy=\"set client.assign to ip_port\"",
                strerror(errno));
    int r = uv_poll_start(&d->poll, UV_READABLE, on_door);
    DUN_ASSERT(r == 0);
}

static void accept_one(struct accept *a, struct accept_door *d)
{
    struct sockaddr_storage sa = {0};
    socklen_t len = sizeof sa;
    int fd = accept4(d->fd, (struct sockaddr *)&sa, &len, SOCK_NONBLOCK | SOCK_CLOEXEC);
    if (fd < 0) {
        d->ready = false;
        if (errno != EMFILE && errno != ENFILE && errno != ENOBUFS && errno != ENOMEM) return;
        log_refusal(a, strerror(errno), NULL);
        uv_poll_stop(&d->poll); /* it would report the same connection again and again */
        return;
    }
    struct conn_from from = {.ip = listen_ip_of(&sa),
                             .metrics = (uint8_t)d->of->metrics,
                             .masked = d->of->proxied,
                             .first_s = d->of->first_s};
    limit_metrics(a, &from.ip, &from);
    if (d->of->proxied ? may_proxy(a, &from) : take_share(a, &from) == DUN_OK) {
        struct proxied *header = d->of->proxied ? proxied_create(on_header, a) : NULL;
        struct stream stream = {.ops = d->of->stream, .carrier = d->of->carrier, .fd = fd};
        if (conns_open(a->conns, stream, d->of->protocol, &from, header) == DUN_OK) return;
        proxied_destroy(header);
        addr_quota_give(a->conns->quota, from.share, dun_clock_mono_ms());
    }
    close(fd);
    a->refused++;
}

bool accept_next(struct accept *a)
{
    for (uint32_t i = 0; i < a->door_count; i++) {
        struct accept_door *d = &a->doors[a->turn++ % a->door_count];
        if (!d->ready) continue;
        accept_one(a, d);
        return true;
    }
    return false;
}

void accept_queued(struct accept *a)
{
    enum { QUEUED_MAX = 4096 }; /* so that a reconnect storm cannot hold up the stop */
    for (uint32_t i = 0; i < a->door_count; i++)
        a->doors[i].ready = a->open && a->doors[i].fd >= 0;
    for (uint32_t n = 0; n < QUEUED_MAX && accept_next(a); n++)
        ;
}

void accept_tick(struct accept *a)
{
    uint64_t refused = a->conns->hub->clients.refused;
    if (refused > a->refused_told)
        log_refusal(a, "too many connections; raise the limit on open files", NULL);
    a->refused_told = refused;
    for (uint32_t i = 0; i < a->door_count && a->open; i++)
        open_door(a, &a->doors[i]);
}

void accept_add(struct accept *a, int fd, const struct loop_listener *of)
{
    DUN_ASSERT(a->door_count < LOOP_LISTENERS_MAX);
    struct accept_door *d = &a->doors[a->door_count++];
    *d = (struct accept_door){.fd = fd, .of = of};
    int e = uv_poll_init(a->conns->uv, &d->poll, fd);
    DUN_ASSERT(e == 0);
    d->poll.data = d;
}

void accept_open(struct accept *a)
{
    a->open = true;
    for (uint32_t i = 0; i < a->door_count; i++)
        open_door(a, &a->doors[i]);
}

void accept_shut(struct accept *a)
{
    a->open = false;
    for (uint32_t i = 0; i < a->door_count; i++) {
        struct accept_door *d = &a->doors[i];
        if (d->fd < 0) continue;
        uv_poll_stop(&d->poll);
        listen_shut(d->fd);
        d->ready = false;
    }
}

void accept_stop(struct accept *a)
{
    a->open = false;
    for (uint32_t i = 0; i < a->door_count; i++) {
        struct accept_door *d = &a->doors[i];
        if (d->fd < 0) continue;
        uv_close((uv_handle_t *)&d->poll, NULL);
        close(d->fd);
        d->fd = -1;
        d->ready = false;
    }
}
