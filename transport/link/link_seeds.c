/* transport/link/link_seeds.c: see the header.
 * The thread is detached and shares the state with its owner: a lookup cannot be
 * interrupted, and a peer that stops must not wait for a name server. */
#include "transport/link/link_seeds.h"

#include "base/alloc.h"
#include "base/assert.h"
#include "base/clock.h"
#include "base/thread.h"
#include "transport/link/link_impl.h"

#include <netdb.h>
#include <stdlib.h>

struct entry {
    char join[DUN_ADDR_MAX + 1];
    struct dun_addr addr;
    struct link_seeds_ips ips;
    struct dun_log_throttle failure_log;
};

struct link_seeds {
    struct link_seeds_config config;
    struct entry entries[DUN_JOIN_MAX];
    struct link_seed found[DUN_SEEDS_MAX];
    pthread_mutex_t lock; /* held in callbacks, but not in lookups; guards the two below */
    pthread_cond_t wake;
    bool stopping;
    uint32_t users; /* the thread and the owner */
};

static void release(struct link_seeds *s) /* unlocks */
{
    bool last = --s->users == 0;
    pthread_mutex_unlock(&s->lock);
    if (!last) return;
    pthread_cond_destroy(&s->wake);
    pthread_mutex_destroy(&s->lock);
    dun_free(s);
}

/* ---- lookups ---- */

static const char *ask_host(void *ctx, const char *host, struct link_seeds_ips *out)
{
    (void)ctx;
    struct addrinfo hints = {.ai_socktype = SOCK_STREAM}, *list;
    int rv = getaddrinfo(host, NULL, &hints, &list);
    if (rv != 0) return gai_strerror(rv);
    out->count = 0;
    for (struct addrinfo *i = list; i != NULL && out->count < DUN_SEEDS_MAX; i = i->ai_next) {
        const struct sockaddr_in6 *v6 = (const struct sockaddr_in6 *)(const void *)i->ai_addr;
        if (i->ai_family == AF_INET6 && IN6_IS_ADDR_LINKLOCAL(&v6->sin6_addr)) continue;
        char *ip = out->at[out->count];
        if (getnameinfo(i->ai_addr, i->ai_addrlen, ip, sizeof out->at[0], NULL, 0,
                        NI_NUMERICHOST) == 0)
            out->count++;
    }
    freeaddrinfo(list);
    return out->count == 0 ? "it has no address that can be used" : NULL;
}

static int by_text(const void *a, const void *b)
{
    return strcmp(a, b);
}

static void note_found(const struct link_seeds *s, const struct entry *e)
{
    char list[4 * INET6_ADDRSTRLEN] = "";
    size_t len = 0;
    for (uint32_t i = 0; i < e->ips.count; i++) {
        size_t part = strlen(e->ips.at[i]);
        if (len + part + 2 > sizeof list) break; /* for people to read; may be cut */
        if (len != 0) list[len++] = ',';
        memcpy(list + len, e->ips.at[i], part + 1);
        len += part;
    }
    dun_log(s->config.log, DUN_LOG_INFO, "seed_found join=%s count=%u addrs=%s", e->join,
            e->ips.count, list);
}

static void resolve(const struct link_seeds *s, struct entry *e, bool wanted)
{
    struct link_seeds_ips now = {0};
    const char *why = s->config.lookup(s->config.ctx, e->addr.host, &now);
    if (why != NULL) {
        if (!wanted || !dun_log_due(&e->failure_log, dun_clock_mono_ms(), LINK_SEEDS_NOTE_MS))
            return;
        dun_log(s->config.log, DUN_LOG_WARN,
                "seed_unresolved join=%s why=\"%s\" remedy=\"correct the name in join, or see why "
                "this host cannot resolve it: getent ahosts %s; it is tried again all the time\"",
                e->join, why, e->addr.host);
        return;
    }
    e->failure_log = (struct dun_log_throttle){0};
    /* Name servers turn the list round with each answer, which is no change. */
    qsort(now.at, now.count, sizeof now.at[0], by_text);
    if (memcmp(&now, &e->ips, sizeof now) == 0) return;
    e->ips = now;
    if (strcmp(now.at[0], e->addr.host) != 0) note_found(s, e);
}

/* One address of each entry in turn, so that a long one leaves room for the others. */
static uint32_t gather(struct link_seeds *s)
{
    uint32_t count = 0;
    for (uint32_t k = 0; k < DUN_SEEDS_MAX; k++)
        for (uint32_t i = 0; i < s->config.join_count && count < DUN_SEEDS_MAX; i++) {
            const struct entry *e = &s->entries[i];
            if (k >= e->ips.count) continue;
            struct link_seed *seed = &s->found[count++];
            dun_addr_print(e->ips.at[k], e->addr.port, seed->addr, sizeof seed->addr);
            strcpy(seed->join, e->join);
        }
    return count;
}

/* ---- the thread ---- */

static void *run(void *arg)
{
    struct link_seeds *s = arg;
    uint32_t again_ms = LINK_SEEDS_AGAIN_MS_MIN;
    bool wanted = true;
    pthread_mutex_lock(&s->lock);
    while (!s->stopping) {
        pthread_mutex_unlock(&s->lock);
        for (uint32_t i = 0; i < s->config.join_count; i++)
            resolve(s, &s->entries[i], wanted);
        uint32_t count = gather(s);
        pthread_mutex_lock(&s->lock);
        if (s->stopping) break;
        s->config.found(s->config.ctx, s->found, count);
        uint64_t calm_until_ms = dun_clock_mono_ms() + s->config.calm_ms;
        link_pause(&s->wake, &s->lock, &s->stopping, again_ms);
        again_ms = again_ms * 2 > LINK_SEEDS_AGAIN_MS_MAX ? LINK_SEEDS_AGAIN_MS_MAX : again_ms * 2;
        while (!s->stopping) {
            wanted = s->config.wanted(s->config.ctx);
            if (wanted) break;
            again_ms = LINK_SEEDS_AGAIN_MS_MIN;
            if (dun_clock_mono_ms() >= calm_until_ms) break;
            link_pause(&s->wake, &s->lock, &s->stopping, LINK_SEEDS_LOOK_MS);
        }
    }
    release(s);
    return NULL;
}

struct link_seeds *link_seeds_start(const struct link_seeds_config *c)
{
    DUN_ASSERT(c->join_count >= 1 && c->join_count <= DUN_JOIN_MAX);
    struct link_seeds *s = dun_calloc(1, sizeof *s);
    s->config = *c;
    s->users = 2;
    if (c->lookup == NULL) s->config.lookup = ask_host;
    if (c->calm_ms == 0) s->config.calm_ms = LINK_SEEDS_CALM_MS;
    for (uint32_t i = 0; i < c->join_count; i++) {
        dun_err e = dun_addr_parse(c->join[i], DUN_ADDR_CONNECT, &s->entries[i].addr, NULL);
        DUN_ASSERT(e == DUN_OK);
        strcpy(s->entries[i].join, c->join[i]);
    }
    int rc = pthread_mutex_init(&s->lock, NULL);
    DUN_ASSERT(rc == 0);
    rc = pthread_cond_init(&s->wake, NULL);
    DUN_ASSERT(rc == 0);
    pthread_t thread;
    dun_thread_require(pthread_create(&thread, NULL, run, s), "resolving join addresses");
    pthread_detach(thread);
    return s;
}

void link_seeds_stop(struct link_seeds *s)
{
    if (s == NULL) return;
    pthread_mutex_lock(&s->lock);
    s->stopping = true;
    pthread_cond_signal(&s->wake);
    release(s);
}
