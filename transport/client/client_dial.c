/* transport/client/client_dial.c: the race for a connection.
 *
 *   idle --start--> names --answered, or too slow--> racing --connected, or none left--> idle
 *
 * Lifetime: each runner lives until the loop gives back its connect request, the dial until its
 * timer is closed. */
#include "transport/client/client_dial.h"

#include "base/alloc.h"
#include "base/assert.h"
#include "base/buf.h"
#include "transport/client/client_lookup.h"

#include <stdio.h>
#include <string.h>

/* One connection that may come to be. */
struct runner {
    uv_connect_t req;
    struct client_dial *dial; /* NULL: given up; its socket is closing */
    uv_tcp_t *tcp;
    struct client_target to;
    uint64_t begun_ms;
};

struct client_dial {
    uv_loop_t *loop;
    struct client_places *places;
    struct client_lookup lookup;
    struct dun_prng *prng;
    client_dial_cb cb;
    void *ctx;
    uint32_t connect_ms;
    uv_timer_t timer;

    /* of the present attempt */
    bool under_way;
    bool only, asked_again;     /* see client_dial_start_only() */
    uint64_t begun_ms, next_ms; /* next_ms: when the next runner starts beside the others */
    int family;                 /* of the last runner; 0 before the first */
    struct runner *runners[CLIENT_RACE_MAX];
    uint32_t runner_count;
    struct {
        struct client_target to;
        int error;
    } failures[CLIENT_PLACES_MAX];
    uint32_t failure_count;
    char why[CLIENT_WHY_MAX];
};

static void advance(struct client_dial *d);

static void on_tcp_closed(uv_handle_t *h)
{
    dun_free(h);
}

/* Takes @r out of the race; its socket is the caller's. */
static void leave(struct client_dial *d, const struct runner *r)
{
    uint32_t i = 0;
    while (d->runners[i] != r)
        i++;
    d->runners[i] = d->runners[--d->runner_count];
}

static void give_up(struct client_dial *d, struct runner *r)
{
    leave(d, r);
    r->dial = NULL;
    uv_close((uv_handle_t *)r->tcp, on_tcp_closed); /* on_connect follows with UV_ECANCELED */
}

/* ---- the end of an attempt ---- */

static void write_why(struct client_dial *d)
{
    const struct client_servers *servers = d->places->servers;
    struct dun_buf b = {0};
    for (uint32_t i = 0; i < servers->count; i++) {
        const char *none = client_lookup_why(&d->lookup, i), *mark = " (";
        size_t before = b.len;
        dun_buf_printf(&b, "%s%.150s", b.len > 0 ? "; " : "", servers->list[i].url);
        size_t bare = b.len;
        if (none != NULL) dun_buf_printf(&b, " (the name has no address: %s", none);
        for (uint32_t k = 0; k < d->failure_count; k++) {
            char ip[INET6_ADDRSTRLEN];
            if (d->failures[k].to.server != i) continue;
            client_address_print(&d->failures[k].to.address, ip, sizeof ip);
            dun_buf_printf(&b, "%s%s%s%s", mark, d->places->names[i].numeric ? "" : ip,
                           d->places->names[i].numeric ? "" : ": ",
                           uv_strerror(d->failures[k].error));
            mark = ", ";
        }
        if (b.len > bare) {
            dun_buf_byte(&b, ')');
        } else {
            b.len = before; /* all its places were tried as those of others, or before */
        }
    }
    uint64_t away_ms = client_places_away_ms(d->places, uv_now(d->loop));
    if (b.len == 0 && away_ms > 0)
        dun_buf_printf(&b, "each server asked us to come back later, the first one in %u s",
                       (unsigned)(away_ms / 1000 + 1));
    if (b.len == 0) dun_buf_str(&b, "each server was tried a moment ago");
    dun_buf_byte(&b, '\0');
    size_t size = sizeof d->why;
    int n = snprintf(d->why, size, "%s", (const char *)b.data);
    if (n >= (int)size) memcpy(d->why + size - sizeof "...", "...", sizeof "...");
    dun_buf_deinit(&b);
}

/* @winner: out of the race; NULL: there is none. The last thing its caller does. */
static void finish(struct client_dial *d, const struct runner *winner)
{
    uint64_t now = uv_now(d->loop);
    while (d->runner_count > 0) {
        struct runner *r = d->runners[0];
        DUN_ASSERT(winner != NULL);
        /* One that was overtaken, and had time enough, is as good as dead. */
        if (r->begun_ms < winner->begun_ms && now >= r->begun_ms + CLIENT_BESIDE_MS) {
            client_places_failed(d->places, &r->to, now);
        } else {
            client_places_untried(d->places, &r->to);
        }
        give_up(d, r);
    }
    uv_timer_stop(&d->timer);
    d->under_way = false;
    if (winner != NULL) {
        d->cb(d->ctx, DUN_OK, winner->tcp, &winner->to, "");
    } else {
        write_why(d);
        d->cb(d->ctx, DUN_E_IO, NULL, NULL, d->why);
    }
}

/* ---- the race ---- */

static void failed(struct client_dial *d, const struct client_target *to, int error)
{
    client_places_failed(d->places, to, uv_now(d->loop));
    d->next_ms = uv_now(d->loop);
    if (d->failure_count == CLIENT_PLACES_MAX) return;
    d->failures[d->failure_count].to = *to;
    d->failures[d->failure_count++].error = error;
}

static void on_connect(uv_connect_t *req, int status)
{
    struct runner *r = req->data, copy = *r;
    struct client_dial *d = r->dial;
    if (d != NULL) leave(d, r);
    dun_free(r);
    if (d == NULL) return;
    if (status == 0) {
        finish(d, &copy);
        return;
    }
    uv_close((uv_handle_t *)copy.tcp, on_tcp_closed);
    failed(d, &copy.to, status);
    advance(d);
}

static void start_runner(struct client_dial *d, const struct client_target *to)
{
    struct runner *r = dun_calloc(1, sizeof *r);
    r->tcp = dun_calloc(1, sizeof *r->tcp);
    int status = uv_tcp_init(d->loop, r->tcp);
    DUN_ASSERT(status == 0);
    r->req.data = r;
    r->dial = d;
    r->to = *to;
    r->begun_ms = uv_now(d->loop);
    d->family = to->address.any.sa_family;
    status = uv_tcp_connect(&r->req, r->tcp, &to->address.any, on_connect);
    if (status != 0) {
        uv_close((uv_handle_t *)r->tcp, on_tcp_closed);
        dun_free(r);
        failed(d, to, status);
        return;
    }
    d->runners[d->runner_count++] = r;
    d->next_ms = r->begun_ms + CLIENT_BESIDE_MS;
}

static void drop_late_runners(struct client_dial *d)
{
    for (uint32_t i = d->runner_count; i-- > 0;) {
        struct runner *r = d->runners[i];
        if (uv_now(d->loop) < r->begun_ms + d->connect_ms) continue;
        failed(d, &r->to, UV_ETIMEDOUT);
        give_up(d, r);
    }
}

/* Until then the attempt waits for the resolver. */
static uint64_t names_until_ms(const struct client_dial *d)
{
    if (client_lookup_waits(&d->lookup, true))
        return d->begun_ms + (d->places->count > 0 ? CLIENT_BESIDE_MS : CLIENT_LOOKUP_MS);
    return client_lookup_waits(&d->lookup, false) ? d->begun_ms + CLIENT_LOOKUP_OLD_MS : 0;
}

/* The name may have moved if its last address has failed, or is slow to answer. */
static void ask_again(struct client_dial *d, uint64_t now)
{
    if (!d->only || d->asked_again || client_places_left(d->places, now)) return;
    if (d->places->count == 0 || (d->runner_count > 0 && now < d->next_ms)) return;
    d->asked_again = true;
    client_places_outdate(d->places, d->begun_ms);
    client_lookup_ask(&d->lookup);
}

static void on_timer(uv_timer_t *t)
{
    advance(t->data);
}

/* Does all that is due, then sets the timer for what comes next. */
static void advance(struct client_dial *d)
{
    uint64_t now = uv_now(d->loop), at = names_until_ms(d);
    struct client_target to;
    DUN_ASSERT(d->under_way);
    drop_late_runners(d);
    while (now >= at && d->runner_count < CLIENT_RACE_MAX &&
           (d->runner_count == 0 || now >= d->next_ms) &&
           client_places_next(d->places, now, d->family, d->prng, &to))
        start_runner(d, &to);
    ask_again(d, now);
    if (d->runner_count == 0) {
        if (d->asked_again && client_lookup_waits(&d->lookup, false) &&
            !client_places_left(d->places, now))
            at = d->begun_ms + CLIENT_LOOKUP_MS;
        if (now >= at) { /* else a name without an answer may have more */
            finish(d, NULL);
            return;
        }
    } else {
        at = UINT64_MAX;
        if (client_places_left(d->places, now) ? d->runner_count < CLIENT_RACE_MAX
                                               : d->only && !d->asked_again)
            at = d->next_ms;
        for (uint32_t i = 0; i < d->runner_count; i++)
            if (d->runners[i]->begun_ms + d->connect_ms < at)
                at = d->runners[i]->begun_ms + d->connect_ms;
    }
    uv_timer_start(&d->timer, on_timer, at > now ? at - now : 0, 0);
}

static void on_answered(void *ctx)
{
    struct client_dial *d = ctx;
    if (d->under_way) advance(d);
}

/* ---- the owner's side ---- */

struct client_dial *client_dial_create(uv_loop_t *loop, struct client_places *places,
                                       uint32_t connect_ms, struct dun_prng *prng,
                                       client_dial_cb cb, void *ctx)
{
    struct client_dial *d = dun_calloc(1, sizeof *d);
    d->loop = loop;
    d->places = places;
    d->prng = prng;
    d->cb = cb;
    d->ctx = ctx;
    d->connect_ms = connect_ms != 0 ? connect_ms : CLIENT_CONNECT_MS;
    d->lookup = (struct client_lookup){
        .loop = loop, .places = places, .prng = prng, .answered = on_answered, .ctx = d};
    int status = uv_timer_init(loop, &d->timer);
    DUN_ASSERT(status == 0);
    d->timer.data = d;
    return d;
}

void client_dial_start(struct client_dial *d)
{
    DUN_ASSERT(!d->under_way);
    d->under_way = true;
    d->only = d->asked_again = false;
    d->begun_ms = d->next_ms = uv_now(d->loop);
    d->family = 0;
    d->failure_count = 0;
    client_places_begin(d->places, d->begun_ms);
    client_lookup_ask(&d->lookup);
    uv_timer_start(&d->timer, on_timer, 0, 0);
}

void client_dial_start_only(struct client_dial *d)
{
    client_places_restart(d->places);
    client_dial_start(d);
    d->only = true;
}

void client_dial_reset(struct client_dial *d, void *ctx)
{
    while (d->runner_count > 0)
        give_up(d, d->runners[0]);
    uv_timer_stop(&d->timer);
    d->under_way = false;
    d->ctx = ctx;
}

static void on_timer_closed(uv_handle_t *h)
{
    dun_free(h->data);
}

void client_dial_destroy(struct client_dial *d)
{
    client_lookup_stop(&d->lookup);
    client_dial_reset(d, NULL);
    uv_close((uv_handle_t *)&d->timer, on_timer_closed);
}
