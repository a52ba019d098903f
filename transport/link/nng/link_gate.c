/* transport/link/nng/link_gate.c: see the header.
 * How a connection is closed: NNG 1.5.2 must not close one that may be moving bytes
 * (link_out.c (3)), and a stranger decides himself when bytes move. What the other side
 * ends does no harm, so we make it look like that: shutdown() on the descriptor. NNG does
 * not tell which one that is, but the addresses at its two ends do. */
#include "transport/link/nng/link_gate.h"

#include "base/alloc.h"
#include "base/assert.h"
#include "base/clock.h"
#include "base/fds.h"
#include "base/thread.h"
#include "transport/link/link_impl.h"

#include <fcntl.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <stdlib.h>
#include <sys/socket.h>
#include <sys/syscall.h>
#include <time.h>
#include <unistd.h>

/* Bytes only, so that it can be hashed and compared as a whole. IPv4 as ::ffff:a.b.c.d. */
struct addr {
    uint8_t ip[16], port[2];
};
struct ends {
    struct addr far, near;
};

/* STRANGER -> PEER; STRANGER -> DOOMED -> CUT; DOOMED -> PEER, when a valid packet comes just
 * in time. */
enum conn_state { STRANGER, PEER, DOOMED, CUT };

struct conn {
    struct dun_map_node node, by_ends;
    uint32_t id;
    enum conn_state state;
    struct dun_list_node waiting;
    uint64_t since_ms; /* of the gate's clock */
    struct ends ends;
};

/* ---- addresses ---- */

static void addr_v4(struct addr *a, const void *ip, uint16_t port)
{
    *a = (struct addr){.ip = {[10] = 0xff, [11] = 0xff}};
    memcpy(a->ip + 12, ip, 4);
    memcpy(a->port, &port, sizeof port);
}

static void addr_v6(struct addr *a, const void *ip, uint16_t port)
{
    memcpy(a->ip, ip, sizeof a->ip);
    memcpy(a->port, &port, sizeof port);
}

static bool pipe_end(nng_pipe pipe, const char *option, struct addr *out)
{
    nng_sockaddr sa = {0};
    if (nng_pipe_get_addr(pipe, option, &sa) != 0) return false;
    if (sa.s_family == NNG_AF_INET)
        addr_v4(out, &sa.s_in.sa_addr, sa.s_in.sa_port);
    else if (sa.s_family == NNG_AF_INET6)
        addr_v6(out, sa.s_in6.sa_addr, sa.s_in6.sa_port);
    else
        return false;
    return true;
}

union sa {
    struct sockaddr any;
    struct sockaddr_in v4;
    struct sockaddr_in6 v6;
};

static bool fd_end(int fd, bool far, struct addr *out)
{
    union sa sa;
    socklen_t len = sizeof sa;
    if ((far ? getpeername(fd, &sa.any, &len) : getsockname(fd, &sa.any, &len)) != 0) return false;
    if (sa.any.sa_family == AF_INET)
        addr_v4(out, &sa.v4.sin_addr, sa.v4.sin_port);
    else if (sa.any.sa_family == AF_INET6)
        addr_v6(out, &sa.v6.sin6_addr, sa.v6.sin6_port);
    else
        return false;
    return true;
}

static bool fd_ends(int fd, struct ends *out)
{
    return fd_end(fd, true, &out->far) && fd_end(fd, false, &out->near);
}

/* Is it a connection to our port? */
static bool is_here(const struct link_gate *g, int fd)
{
    static const uint8_t any[16];
    const nng_sockaddr *h = &g->here;
    union sa sa;
    socklen_t len = sizeof sa;
    if (getsockname(fd, &sa.any, &len) != 0) return false;
    if (sa.any.sa_family == AF_INET && h->s_family == NNG_AF_INET)
        return sa.v4.sin_port == h->s_in.sa_port &&
               (h->s_in.sa_addr == 0 || h->s_in.sa_addr == sa.v4.sin_addr.s_addr);
    if (sa.any.sa_family == AF_INET6 && h->s_family == NNG_AF_INET6)
        return sa.v6.sin6_port == h->s_in6.sa_port &&
               (memcmp(h->s_in6.sa_addr, any, sizeof any) == 0 ||
                memcmp(h->s_in6.sa_addr, &sa.v6.sin6_addr, sizeof any) == 0);
    return false;
}

/* ---- the table; under the lock ---- */

static bool id_eq(const struct dun_map_node *node, const void *key)
{
    return DUN_CONTAINER(node, struct conn, node)->id == *(const uint32_t *)key;
}

static bool ends_eq(const struct dun_map_node *node, const void *key)
{
    return memcmp(&DUN_CONTAINER(node, struct conn, by_ends)->ends, key, sizeof(struct ends)) == 0;
}

static uint64_t ends_hash(const struct link_gate *g, const struct ends *e)
{
    uint64_t h;
    _Static_assert(sizeof h == crypto_shorthash_BYTES, "64 bits");
    crypto_shorthash((unsigned char *)&h, (const unsigned char *)e, sizeof *e, g->hash_key);
    return h;
}

static struct conn *find(const struct link_gate *g, nng_pipe pipe)
{
    uint32_t id = (uint32_t)nng_pipe_id(pipe);
    struct dun_map_node *n = dun_map_find(&g->conns, id, id_eq, &id);
    return n == NULL ? NULL : DUN_CONTAINER(n, struct conn, node);
}

/* The only writer of a state. */
static void state_set(struct link_gate *g, struct conn *c, enum conn_state to)
{
    DUN_ASSERT(c->state != to && c->state != PEER && c->state != CUT);
    dun_list_remove(&c->waiting);
    if (c->state == STRANGER) g->strangers--;
    if (c->state == DOOMED) g->doomed--;
    if (to == DOOMED) g->doomed++;
    if (to == CUT) g->cut++;
    c->state = to;
}

/* (2) Returns whether one had to go. */
static bool make_room(struct link_gate *g, const struct addr *newcomer)
{
    if (g->strangers < LINK_STRANGERS_PER_HOST_MAX) return false; /* nearly always */
    struct conn *oldest = NULL, *oldest_here = NULL;
    uint32_t here = 0;
    DUN_LIST_EACH (c, &g->waiting, struct conn, waiting) {
        if (oldest == NULL) oldest = c;
        if (memcmp(c->ends.far.ip, newcomer->ip, sizeof newcomer->ip) == 0 && here++ == 0)
            oldest_here = c;
    }
    if (here >= LINK_STRANGERS_PER_HOST_MAX)
        oldest = oldest_here;
    else if (g->strangers < LINK_STRANGERS_MAX)
        return false;
    state_set(g, oldest, DOOMED);
    return true;
}

static bool is_full(const struct link_gate *g)
{
    return g->conns.count - g->cut >= LINK_INBOUND_MAX;
}

/* (2) A fast crowd fills the table between two checks. The newcomer may be a peer, so it waits for
 * the places of the doomed. A check that is under way may have passed them, so it waits for two. */
static void wait_for_room(struct link_gate *g)
{
    uint64_t until = g->looks + 2;
    while (is_full(g) && g->doomed > 0 && g->looks < until && !g->stopping)
        pthread_cond_wait(&g->wake, &g->lock);
}

enum link_gate_entry link_gate_enter(struct link_gate *g, nng_pipe pipe)
{
    struct ends ends;
    if (!pipe_end(pipe, NNG_OPT_REMADDR, &ends.far) || !pipe_end(pipe, NNG_OPT_LOCADDR, &ends.near))
        return LINK_GATE_SHUT; /* gone already */
    enum link_gate_entry entry = LINK_GATE_SHUT;
    pthread_mutex_lock(&g->lock);
    wait_for_room(g);
    if (!is_full(g)) {
        entry = make_room(g, &ends.far) ? LINK_GATE_CROWDED : LINK_GATE_IN;
        struct conn *c = dun_calloc(1, sizeof *c);
        c->id = (uint32_t)nng_pipe_id(pipe);
        c->ends = ends;
        c->since_ms = g->clock_ms;
        dun_list_append(&g->waiting, &c->waiting);
        c->state = STRANGER;
        g->strangers++;
        g->roused = true;
        pthread_cond_broadcast(&g->wake);
        dun_map_insert(&g->conns, &c->node, c->id);
        dun_map_insert(&g->ends, &c->by_ends, ends_hash(g, &ends));
    }
    pthread_mutex_unlock(&g->lock);
    return entry;
}

void link_gate_heard(struct link_gate *g, nng_pipe pipe)
{
    pthread_mutex_lock(&g->lock);
    struct conn *c = find(g, pipe);
    if (c != NULL && (c->state == STRANGER || c->state == DOOMED)) state_set(g, c, PEER);
    pthread_mutex_unlock(&g->lock);
}

void link_gate_refuse(struct link_gate *g, nng_pipe pipe)
{
    pthread_mutex_lock(&g->lock);
    struct conn *c = find(g, pipe);
    if (c != NULL && c->state == STRANGER) state_set(g, c, DOOMED);
    pthread_mutex_unlock(&g->lock);
}

static void drop(struct link_gate *g, struct conn *c)
{
    if (c->state == STRANGER || c->state == DOOMED) state_set(g, c, CUT);
    if (c->state == CUT) g->cut--;
    dun_map_remove(&g->conns, &c->node);
    dun_map_remove(&g->ends, &c->by_ends);
    dun_free(c);
}

void link_gate_leave(struct link_gate *g, nng_pipe pipe)
{
    pthread_mutex_lock(&g->lock);
    struct conn *c = find(g, pipe);
    if (c != NULL) drop(g, c);
    pthread_mutex_unlock(&g->lock);
}

/* ---- the look ---- */

/* Dooms those whose time is up. Returns whether any connection is to be closed. */
static bool judge(struct link_gate *g)
{
    pthread_mutex_lock(&g->lock);
    g->clock_ms += g->pause_ms;
    DUN_LIST_EACH_SAFE (c, &g->waiting, struct conn, waiting) {
        if (g->clock_ms - c->since_ms < LINK_STRANGER_MS) break;
        state_set(g, c, DOOMED);
    }
    bool any = g->doomed > 0;
    pthread_mutex_unlock(&g->lock);
    return any;
}

/* The age of a connection: the time since we last sent, as we send only the greeting, at once. */
static uint32_t age_ms(int fd)
{
    struct tcp_info info = {0};
    socklen_t len = sizeof info;
    return getsockopt(fd, IPPROTO_TCP, TCP_INFO, &info, &len) == 0 ? info.tcpi_last_data_sent : 0;
}

/* Closes the connection in g->hand if it is doomed, or has been silent for too long. true: it is
 * not in the table, so it has not greeted. */
static bool look_at(struct link_gate *g, uint32_t patience_ms)
{
    struct ends ends;
    if (!is_here(g, g->hand) || !fd_ends(g->hand, &ends)) return false;
    pthread_mutex_lock(&g->lock);
    struct dun_map_node *n = dun_map_find(&g->ends, ends_hash(g, &ends), ends_eq, &ends);
    struct conn *c = n == NULL ? NULL : DUN_CONTAINER(n, struct conn, by_ends);
    bool go = c == NULL ? age_ms(g->hand) >= patience_ms : c->state == DOOMED;
    if (go) shutdown(g->hand, SHUT_RDWR);
    if (go && c != NULL) state_set(g, c, CUT);
    pthread_mutex_unlock(&g->lock);
    return c == NULL;
}

/* Calls dup3() as a raw system call, because ThreadSanitizer reports a race when another thread may
 * close the descriptor. It is harmless: we get one connection or another, or an error. */
static bool take(const struct link_gate *g, int fd)
{
    return syscall(SYS_dup3, fd, g->hand, O_CLOEXEC) >= 0;
}

/* At any time, a descriptor may be closed and reused for another connection. So we duplicate it first
 * and check the duplicate. We always duplicate into g->hand, because there may be no free descriptor. */
static void visit(void *gate, int fd)
{
    struct link_gate *g = gate;
    if (fd == g->hand || !is_here(g, fd)) return;
    if (take(g, fd)) g->silent += look_at(g, g->patience_ms);
    bool free = take(g, g->fds);
    (void)free; /* releases the connection; if this fails, the next check does */
}

static void look_around(struct link_gate *g)
{
    g->patience_ms = g->silent > LINK_STRANGERS_MAX ? LINK_HURRY_MS : LINK_STRANGER_MS;
    g->silent = 0;
    dun_fds_each(g->fds, visit, g);
}

static uint32_t between(uint32_t min, uint64_t v, uint32_t max)
{
    return v < min ? min : v > max ? max : (uint32_t)v;
}

static uint64_t thread_cpu_ms(void)
{
    struct timespec t = {0};
    (void)clock_gettime(CLOCK_THREAD_CPUTIME_ID, &t);
    return (uint64_t)t.tv_sec * 1000 + (uint64_t)t.tv_nsec / 1000000;
}

static void look(struct link_gate *g)
{
    uint64_t start = dun_clock_mono_ms(), cpu_ms = thread_cpu_ms();
    bool due = judge(g) || g->silent > LINK_STRANGERS_MAX || start >= g->next_ms;
    if (due) look_around(g);
    /* With 100,000 strangers a check takes some 100 ms, so a longer pause follows. Only processor time
     * counts, or a busy host would look less often. */
    uint64_t end = dun_clock_mono_ms(), took = thread_cpu_ms() - cpu_ms;
    g->pause_ms = between(LINK_LOOK_MS, 3 * took, LINK_LOOK_MS_MAX);
    if (due) g->next_ms = end + between(LINK_LOOK_MS_MAX, 200 * took, LINK_LOOK_RARE_MS_MAX);
}

/* Under the lock. Without strangers, nothing is due before the next check for (4). */
static void pause_until_look(struct link_gate *g)
{
    uint64_t now_ms = dun_clock_mono_ms();
    g->roused = g->stopping;
    if (g->strangers + g->doomed == 0 && g->silent <= LINK_STRANGERS_MAX && now_ms < g->next_ms) {
        link_pause(&g->wake, &g->lock, &g->roused, (uint32_t)(g->next_ms - now_ms));
        if (!g->roused) return;
    }
    link_pause(&g->wake, &g->lock, &g->stopping, g->pause_ms);
}

static void *run(void *arg)
{
    struct link_gate *g = arg;
    for (;;) {
        pthread_mutex_lock(&g->lock);
        g->looks++;
        pthread_cond_broadcast(&g->wake);
        pause_until_look(g);
        bool stopping = g->stopping;
        pthread_mutex_unlock(&g->lock);
        if (stopping) return NULL;
        look(g);
    }
}

dun_err link_gate_open(struct link_gate *g)
{
    g->fds = dun_fds_open();
    if (g->fds < 0) return DUN_E_IO;
    g->hand = fcntl(g->fds, F_DUPFD_CLOEXEC, 0);
    if (g->hand < 0) {
        close(g->fds);
        return DUN_E_IO;
    }
    int rc = pthread_mutex_init(&g->lock, NULL);
    DUN_ASSERT(rc == 0);
    rc = pthread_cond_init(&g->wake, NULL);
    DUN_ASSERT(rc == 0);
    randombytes_buf(g->hash_key, sizeof g->hash_key);
    return DUN_OK;
}

int link_gate_start(struct link_gate *g, nng_listener listener)
{
    int rv = nng_listener_get_addr(listener, NNG_OPT_LOCADDR, &g->here);
    if (rv != 0) return rv;
    g->pause_ms = LINK_LOOK_MS;
    dun_thread_require(pthread_create(&g->thread, NULL, run, g), "the gossip port");
    g->started = true;
    return 0;
}

void link_gate_stop(struct link_gate *g)
{
    pthread_mutex_lock(&g->lock);
    g->stopping = g->roused = true;
    pthread_cond_broadcast(&g->wake);
    pthread_mutex_unlock(&g->lock);
    if (g->started) pthread_join(g->thread, NULL);
    g->started = false;
}

void link_gate_close(struct link_gate *g)
{
    close(g->hand);
    close(g->fds);
    struct dun_map_node *n;
    while ((n = dun_map_next(&g->conns, NULL)) != NULL)
        drop(g, DUN_CONTAINER(n, struct conn, node));
    dun_map_deinit(&g->conns);
    dun_map_deinit(&g->ends);
    pthread_cond_destroy(&g->wake);
    pthread_mutex_destroy(&g->lock);
}
