/* transport/link/tcp/tcp_lookup.c: see the header. */
#include "transport/link/tcp/tcp_lookup.h"

#include "base/alloc.h"
#include "base/assert.h"
#include "base/thread.h"

#include <pthread.h>
#include <stdatomic.h>
#include <stdio.h>

struct tcp_lookup {
    struct dun_addr addr;
    atomic_uint refs; /* the owner's, and the thread's until it has written @found */
    struct addrinfo *found;
    const struct addrinfo *last;
};

static bool resolve(struct tcp_lookup *k, int flags)
{
    char port[8];
    struct addrinfo *found;
    struct addrinfo hints = {.ai_socktype = SOCK_STREAM, .ai_flags = AI_NUMERICSERV | flags};
    snprintf(port, sizeof port, "%u", (unsigned)k->addr.port);
    if (getaddrinfo(k->addr.host, port, &hints, &found) != 0) return false;
    k->found = found;
    return true;
}

static void *run_lookup(void *arg)
{
    resolve(arg, AI_ADDRCONFIG);
    tcp_lookup_destroy(arg);
    return NULL;
}

struct tcp_lookup *tcp_lookup_create(const struct dun_addr *a)
{
    pthread_t thread;
    struct tcp_lookup *k = dun_calloc(1, sizeof *k);
    k->addr = *a;
    atomic_init(&k->refs, 2);
    if (!resolve(k, AI_NUMERICHOST) &&
        dun_thread_started(pthread_create(&thread, NULL, run_lookup, k), "resolving a host name"))
        pthread_detach(thread);
    else
        atomic_store(&k->refs, 1);
    return k;
}

void tcp_lookup_destroy(struct tcp_lookup *k)
{
    if (k == NULL || atomic_fetch_sub(&k->refs, 1) != 1) return;
    if (k->found != NULL) freeaddrinfo(k->found);
    dun_free(k);
}

bool tcp_lookup_done(const struct tcp_lookup *k)
{
    return atomic_load(&k->refs) == 1;
}

const struct addrinfo *tcp_lookup_next(struct tcp_lookup *k)
{
    DUN_ASSERT(tcp_lookup_done(k));
    k->last = k->last == NULL || k->last->ai_next == NULL ? k->found : k->last->ai_next;
    return k->last;
}
