/* transport/link/nng/link_out.c: the gossip connections we dial, one per address.
 * NNG redials by itself. What it does not do for us:
 * (1) while unconnected only LINK_DOWN_QUEUE_MAX packets wait, and those that
 *     waited when a connection broke are dropped, so that a peer that returns
 *     is not flooded with the past: the queue's length follows the connection;
 * (2) a dial into a silent host is cut off after LINK_DIAL_MS_MAX, since the
 *     kernel's own retries grow to a minute and the host may be back long before.
 * (3) NNG 1.5.2 must not close a connection that is moving bytes: between two
 *     parts of one message its transport restarts the transfer on an operation
 *     already closed, nobody completes it, and NNG's one reaper thread, which
 *     every close and every redial of the process needs, waits for ever. So an
 *     endpoint is first retired (no more packets, none waiting), and closed
 *     LINK_QUIET_MS later. A connection the other side ends is not affected.
 * (4) A peer crashed once inside NNG 1.5.2, unlinking freed memory, 25 ms after a
 *     connection of its broke under traffic. Its issue 1653 (a PUSH connection
 *     freed while on its socket's list of ready ones) fits; it is not proven. So a
 *     socket serves one connection: its dialer is closed with it, and the next packet
 *     opens a new endpoint. A long reconnect time would not do: NNG takes a random
 *     part of it, which is negative half of the time, and then dials at once.
 * (5) An address that does not answer would be dialled for ever, though nothing is
 *     sent there any more: it is given up after LINK_IDLE_MS.
 * (6) Gossip reaches every member sooner or later. So only the LINK_KEPT_MAX connections that were
 *     used last stay open; the others are closed once they have been idle for LINK_LINGER_MS.
 * (7) Every member tries a dead one now and then, and by (4) NNG dials four times in each reconnect
 *     time. So that time grows with the cluster, of which we see the number of our endpoints. */
#include "base/alloc.h"
#include "base/assert.h"
#include "base/clock.h"
#include "transport/link/nng/link_err.h"
#include "transport/link/nng/link_nng.h"

#include <nng/protocol/pipeline0/push.h>

enum { RECONNECT_MS_PER_ENDPOINT = 32 };

/* One address we send to. Freed only after its socket is closed, so
 * NNG's callbacks may hold it. */
struct link_end {
    struct dun_map_node node;
    struct dun_list_node in_use;
    struct link_out *out;
    nng_socket sock;
    nng_dialer dialer;
    atomic_bool spent;    /* its connection broke: not to be used again */
    atomic_bool up;       /* connected; set by NNG's callbacks */
    pthread_mutex_t lock; /* guards closing, and the loss is reported under it */
    bool closing;         /* by us: its end is no loss */
    uint64_t used_ms;     /* time of the last send */
    uint64_t dial_ms;     /* dialling since */
    uint64_t retired_ms;  /* taken out of use */
    struct dun_slist_node retired;
    char addr[DUN_ADDR_MAX + 1]; /* as the caller wrote it */
};

struct link_out {
    struct link *link;
    struct dun_map ends;
    struct dun_list by_use;   /* the same, least recently used first */
    struct dun_slist retired; /* oldest first; to be closed when quiet */
    uint32_t retired_count;
    uint64_t sweep_ms; /* the next look for endpoints that nobody uses */
};

static bool end_eq(const struct dun_map_node *node, const void *key)
{
    return strcmp(DUN_CONTAINER(node, struct link_end, node)->addr, key) == 0;
}

static struct link_end *find(struct link_out *o, const char *addr)
{
    struct dun_map_node *n = dun_map_find(&o->ends, link_hash(o->link, addr), end_eq, addr);
    return n == NULL ? NULL : DUN_CONTAINER(n, struct link_end, node);
}

static void queue_set(struct link_end *e, int len)
{
    int rv = nng_socket_set_int(e->sock, NNG_OPT_SENDBUF, len);
    (void)rv; /* fails only when the socket is being closed, and the queue with it */
}

/* NNG thread: touches only the atomics of the endpoint and its socket. NNG calls
 * ADD_POST and REM_POST of one connection in this order, and would dial the next
 * one after REM_POST has returned. */
static void on_pipe(nng_pipe pipe, nng_pipe_ev ev, void *arg)
{
    struct link_end *e = arg;
    (void)pipe;
    if (ev == NNG_PIPE_EV_ADD_POST) {
        pthread_mutex_lock(&e->lock);
        if (!e->closing) queue_set(e, LINK_QUEUE_MAX);
        pthread_mutex_unlock(&e->lock);
        atomic_store(&e->up, true);
    } else if (ev == NNG_PIPE_EV_REM_POST && atomic_load(&e->up)) {
        /* A sender that sees `spent` retires the endpoint, for which it needs this lock. So events.lost
         * runs before a new connection can be opened. */
        pthread_mutex_lock(&e->lock);
        atomic_store(&e->spent, true);
        atomic_store(&e->up, false);
        queue_set(e, 0);             /* drops what waits */
        nng_dialer_close(e->dialer); /* (4) */
        if (!e->closing) link_report_lost(e->out->link, NODE_GOSSIP, e->addr);
        pthread_mutex_unlock(&e->lock);
    }
}

/* (7) */
static nng_duration reconnect_ms_max(const struct link_out *o)
{
    size_t count = o->ends.count < LINK_KEPT_MAX ? o->ends.count : LINK_KEPT_MAX;
    nng_duration ms = (nng_duration)count * RECONNECT_MS_PER_ENDPOINT;
    return ms > LINK_RECONNECT_MS_MAX ? ms : LINK_RECONNECT_MS_MAX;
}

static dun_err dial(struct link_end *e, const char *url)
{
    nng_duration max_ms = reconnect_ms_max(e->out);
    nng_duration min_ms = max_ms * LINK_RECONNECT_MS_MIN / LINK_RECONNECT_MS_MAX;
    int rv = nng_dialer_create(&e->dialer, e->sock, url);
    if (rv != 0) return link_err(rv);
    nng_dialer dialer = e->dialer;
    if ((rv = nng_dialer_set_ms(dialer, NNG_OPT_RECONNMINT, min_ms)) != 0 ||
        (rv = nng_dialer_set_ms(dialer, NNG_OPT_RECONNMAXT, max_ms)) != 0 ||
        (rv = nng_dialer_set_bool(dialer, NNG_OPT_TCP_NODELAY, true)) != 0 ||
        (rv = nng_dialer_set_bool(dialer, NNG_OPT_TCP_KEEPALIVE, true)) != 0 ||
        (rv = nng_dialer_start(dialer, NNG_FLAG_NONBLOCK)) != 0) {
        return link_err(rv);
    }
    e->dial_ms = dun_clock_mono_ms();
    return DUN_OK;
}

static void end_free(struct link_end *e)
{
    nng_close(e->sock); /* waits for its connections' callbacks */
    pthread_mutex_destroy(&e->lock);
    dun_free(e);
}

static void end_silence(struct link_end *e)
{
    pthread_mutex_lock(&e->lock); /* so that no events.lost is running once we return */
    e->closing = true;
    pthread_mutex_unlock(&e->lock);
}

static void retire(struct link_end *e)
{
    struct link_out *o = e->out;
    dun_map_remove(&o->ends, &e->node);
    dun_list_remove(&e->in_use);
    end_silence(e);
    queue_set(e, 0);
    e->retired_ms = dun_clock_mono_ms();
    dun_slist_append(&o->retired, &e->retired);
    o->retired_count++;
}

static struct link_end *retired_pop(struct link_out *o)
{
    struct link_end *e = DUN_ITEM(dun_slist_pop(&o->retired), struct link_end, retired);
    o->retired_count--;
    return e;
}

/* Not in a callback: a close waits for callbacks to end, and NNG has few threads to run them. */
static void reap(struct link_out *o)
{
    if (link_callback != LINK_OUTSIDE) return;
    while (!dun_slist_empty(&o->retired)) {
        const struct link_end *oldest =
            DUN_ITEM(dun_slist_first(&o->retired), struct link_end, retired);
        if (dun_clock_mono_ms() - oldest->retired_ms < LINK_QUIET_MS) break;
        end_free(retired_pop(o));
    }
}

static struct link_end *least_used(const struct link_out *o)
{
    return DUN_ITEM(dun_list_first(&o->by_use), struct link_end, in_use);
}

/* (2) */
static bool stuck(const struct link_end *e)
{
    return !atomic_load(&e->up) && dun_clock_mono_ms() - e->dial_ms >= LINK_DIAL_MS_MAX;
}

/* (5), (6) */
static void sweep(struct link_out *o)
{
    uint64_t now = dun_clock_mono_ms();
    size_t left = o->ends.count;
    DUN_LIST_EACH_SAFE (e, &o->by_use, struct link_end, in_use) {
        if (left-- <= LINK_KEPT_MAX || now - e->used_ms < LINK_LINGER_MS) break;
        if (atomic_load(&e->up) || stuck(e)) retire(e); /* a far one may still be dialling */
    }
    if (now < o->sweep_ms) return;
    o->sweep_ms = now + LINK_IDLE_MS / 4;
    DUN_MAP_EACH (e, &o->ends, struct link_end, node)
        if (!atomic_load(&e->up) && now - e->used_ms >= LINK_IDLE_MS) retire(e);
}

static dun_err end_open(struct link_out *o, const char *addr, struct link_end **out)
{
    struct dun_addr parsed;
    dun_err err = link_parse_dial(o->link, addr, &parsed);
    if (err != DUN_OK) return err;
    if (o->retired_count >= LINK_ENDPOINTS_MAX) return DUN_E_FULL; /* for LINK_QUIET_MS */
    if (o->ends.count >= LINK_ENDPOINTS_MAX) retire(least_used(o));

    struct link_end *e = dun_calloc(1, sizeof *e);
    e->out = o;
    int rc = pthread_mutex_init(&e->lock, NULL);
    DUN_ASSERT(rc == 0);
    strcpy(e->addr, addr); /* parsed, so it is not too long */
    char url[LINK_URL_MAX];
    link_url(&parsed, url);
    int rv = nng_push0_open(&e->sock);
    if (rv != 0) {
        err = link_err(rv);
        goto fail;
    }
    if ((rv = nng_socket_set_int(e->sock, NNG_OPT_SENDBUF, LINK_DOWN_QUEUE_MAX)) != 0 ||
        (rv = nng_pipe_notify(e->sock, NNG_PIPE_EV_ADD_POST, on_pipe, e)) != 0 ||
        (rv = nng_pipe_notify(e->sock, NNG_PIPE_EV_REM_POST, on_pipe, e)) != 0) {
        err = link_err(rv);
        goto fail_sock;
    }
    err = dial(e, url);
    if (err != DUN_OK) goto fail_sock;
    dun_map_insert(&o->ends, &e->node, link_hash(o->link, addr));
    *out = e;
    return DUN_OK;
fail_sock:
    nng_close(e->sock);
fail:
    pthread_mutex_destroy(&e->lock);
    dun_free(e);
    DUN_ASSERT(err != DUN_OK);
    return err;
}

static dun_err end_get(struct link_out *o, const char *addr, struct link_end **out)
{
    sweep(o); /* gossip leaves several times a second, which is often enough */
    reap(o);
    struct link_end *e = find(o, addr);
    if (e != NULL && (atomic_load(&e->spent) || stuck(e))) {
        retire(e);
        e = NULL;
    }
    if (e == NULL) {
        dun_err err = end_open(o, addr, &e);
        if (err != DUN_OK) return err;
    }
    dun_list_remove(&e->in_use);
    dun_list_append(&o->by_use, &e->in_use);
    e->used_ms = dun_clock_mono_ms();
    *out = e;
    return DUN_OK;
}

dun_err link_out_send(struct link_out *o, const char *addr, struct dun_slice packet)
{
    struct link_end *e;
    nng_msg *msg;
    dun_err err = end_get(o, addr, &e);
    if (err == DUN_OK) err = link_err(nng_msg_alloc(&msg, packet.len));
    if (err != DUN_OK) return err;
    memcpy(nng_msg_body(msg), packet.data, packet.len);
    err = link_err(nng_sendmsg(e->sock, msg, NNG_FLAG_NONBLOCK));
    if (err != DUN_OK) nng_msg_free(msg);
    return err;
}

void link_out_forget(struct link_out *o, const char *addr)
{
    reap(o);
    struct link_end *e = find(o, addr);
    if (e != NULL) retire(e);
}

struct link_out *link_out_create(struct link *l)
{
    struct link_out *o = dun_calloc(1, sizeof *o);
    o->link = l;
    return o;
}

void link_out_stop(struct link_out *o)
{
    DUN_MAP_EACH (e, &o->ends, struct link_end, node)
        end_silence(e);
}

void link_out_destroy(struct link_out *o)
{
    struct dun_map_node *n;
    while ((n = dun_map_next(&o->ends, NULL)) != NULL) {
        dun_map_remove(&o->ends, n);
        end_free(DUN_CONTAINER(n, struct link_end, node));
    }
    while (!dun_slist_empty(&o->retired))
        end_free(retired_pop(o));
    dun_map_deinit(&o->ends);
    dun_free(o);
}
