/* transport/client/client_lookup.c: see the header.
 * A request belongs to two: its thread, and the loop, which has a handle in it. Whoever lets go
 * last frees it; `lock` covers that, and keeps the thread from waking a loop that has let go. */
#include "transport/client/client_lookup.h"

#include "base/alloc.h"
#include "base/assert.h"
#include "base/thread.h"

#include <netdb.h>
#include <pthread.h>
#include <stdatomic.h>
#include <string.h>

enum { ANSWER_MAX = 64 /* addresses of one name that are looked at */ };

struct client_lookup_request {
    uv_async_t answered;
    struct client_lookup *owner; /* the loop's side */
    uint32_t server;
    char host[DUN_HOST_MAX + 1];
    pthread_mutex_t lock; /* for what follows */
    uint32_t holds;
    bool stopped;          /* nobody wants the answer any more */
    struct addrinfo *list; /* the answer */
    int error;
};

static atomic_uint threads; /* of all lookups in the process */

static const struct addrinfo hints = {.ai_family = AF_UNSPEC, .ai_socktype = SOCK_STREAM};

/* @list may be NULL. */
static void take(struct client_lookup *l, uint32_t server, const struct addrinfo *list)
{
    uint16_t port = htons(l->places->servers->list[server].port);
    union client_address found[ANSWER_MAX];
    uint32_t count = 0;
    for (const struct addrinfo *a = list; a != NULL && count < ANSWER_MAX; a = a->ai_next) {
        if (a->ai_family != AF_INET && a->ai_family != AF_INET6) continue;
        union client_address *to = &found[count++];
        memset(to, 0, sizeof *to);
        memcpy(to, a->ai_addr, a->ai_addrlen < sizeof *to ? a->ai_addrlen : sizeof *to);
        if (a->ai_family == AF_INET) {
            to->v4.sin_port = port;
        } else {
            to->v6.sin6_port = port;
        }
    }
    if (count == 0 && l->errors[server] == 0) l->errors[server] = EAI_NONAME;
    client_places_answer(l->places, server, uv_now(l->loop), found, count, l->prng);
}

/* One of the two lets go; it holds the lock. */
static void release(struct client_lookup_request *r)
{
    bool last = --r->holds == 0;
    (void)pthread_mutex_unlock(&r->lock);
    if (!last) return;
    if (r->list != NULL) freeaddrinfo(r->list);
    (void)pthread_mutex_destroy(&r->lock);
    dun_free(r);
}

static void *run_thread(void *arg)
{
    struct client_lookup_request *r = arg;
    struct addrinfo *list = NULL;
    int error = getaddrinfo(r->host, NULL, &hints, &list);
    (void)pthread_mutex_lock(&r->lock);
    r->error = error;
    r->list = error == 0 ? list : NULL;
    if (!r->stopped) (void)uv_async_send(&r->answered);
    release(r);
    (void)atomic_fetch_sub(&threads, 1);
    return NULL;
}

static void on_closed(uv_handle_t *h)
{
    struct client_lookup_request *r = h->data;
    (void)pthread_mutex_lock(&r->lock);
    release(r);
}

static void let_go(struct client_lookup_request *r)
{
    r->owner->requests[r->server] = NULL;
    r->owner = NULL;
    uv_close((uv_handle_t *)&r->answered, on_closed);
}

static void on_answered(uv_async_t *h)
{
    struct client_lookup_request *r = h->data;
    struct client_lookup *l = r->owner;
    if (l == NULL) return; /* it is closing */
    (void)pthread_mutex_lock(&r->lock);
    l->errors[r->server] = r->error;
    take(l, r->server, r->list);
    (void)pthread_mutex_unlock(&r->lock);
    let_go(r);
    l->answered(l->ctx);
}

static bool start_thread(struct client_lookup_request *r)
{
    pthread_t thread;
    if (atomic_fetch_add(&threads, 1) < CLIENT_LOOKUPS_MAX &&
        dun_thread_started(pthread_create(&thread, NULL, run_thread, r), "resolving a host name")) {
        (void)pthread_detach(thread);
        return true;
    }
    (void)atomic_fetch_sub(&threads, 1);
    return false;
}

static void ask_numeric(struct client_lookup *l, uint32_t server)
{
    struct addrinfo numeric = hints, *list = NULL;
    numeric.ai_flags = AI_NUMERICHOST;
    l->errors[server] = getaddrinfo(l->places->servers->list[server].host, NULL, &numeric, &list);
    take(l, server, list);
    if (list != NULL) freeaddrinfo(list);
}

static void ask(struct client_lookup *l, uint32_t server)
{
    struct client_lookup_request *r = dun_calloc(1, sizeof *r);
    int rc = uv_async_init(l->loop, &r->answered, on_answered);
    DUN_ASSERT(rc == 0);
    rc = pthread_mutex_init(&r->lock, NULL);
    DUN_ASSERT(rc == 0);
    r->answered.data = r;
    r->owner = l;
    r->server = server;
    r->holds = 2;
    strcpy(r->host, l->places->servers->list[server].host);
    l->requests[server] = r;
    if (start_thread(r)) return;
    l->errors[server] = EAI_AGAIN;
    r->holds = 1;
    let_go(r);
}

void client_lookup_ask(struct client_lookup *l)
{
    for (uint32_t i = 0; i < l->places->servers->count; i++) {
        if (l->requests[i] != NULL || !client_places_asks(l->places, i, uv_now(l->loop))) continue;
        if (l->places->names[i].numeric) {
            ask_numeric(l, i);
        } else {
            ask(l, i);
        }
    }
}

bool client_lookup_waits(const struct client_lookup *l, bool unknown)
{
    for (uint32_t i = 0; i < l->places->servers->count; i++)
        if (l->requests[i] != NULL && !(unknown && l->places->names[i].known)) return true;
    return false;
}

const char *client_lookup_why(const struct client_lookup *l, uint32_t server)
{
    if (l->places->names[server].known) return NULL;
    if (l->requests[server] != NULL) return "the name server does not answer";
    return l->errors[server] != 0 ? gai_strerror(l->errors[server]) : NULL;
}

void client_lookup_stop(struct client_lookup *l)
{
    for (uint32_t i = 0; i < CLIENT_SERVERS_MAX; i++) {
        struct client_lookup_request *r = l->requests[i];
        if (r == NULL) continue;
        (void)pthread_mutex_lock(&r->lock);
        r->stopped = true;
        (void)pthread_mutex_unlock(&r->lock);
        let_go(r);
    }
}
