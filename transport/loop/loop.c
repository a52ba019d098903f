/* transport/loop/loop.c: see the header. */
#include "base/clock.h"
#include "store/pattern/part.h"
#include "transport/hub/log/quota.h"
#include "transport/loop/admin_loop.h"
#include "transport/loop/backends.h"
#include "transport/loop/core.h"
#include "transport/loop/loop_impl.h"
#include "transport/loop/settings.h"
#include "transport/loop/tickets.h"
#include "transport/loop/worker.h"

#include <sodium.h>
#include <stdio.h>
#include <sys/resource.h>
#include <unistd.h>

enum {
    FDS_RESERVED = 256 + ADMIN_CONNS_MAX, /* peer links, other loops, log, files */
    FDS_FOR_EDGES = 2 * DUN_PEERS_MAX,    /* more of them, where the limit is 32 times as high */
    FDS_PER_LOOP = 5,                     /* of a worker: four of libuv, and its inbox */
    FDS_PER_WORKER_MIN = 2 * WORKER_GUESTS_MIN, /* fewer would be useless */
};

/* ---- locks: one per group; the core writes, workers read ---- */

static void locks_init(struct loop *l)
{
    pthread_rwlockattr_t attr;
    pthread_rwlockattr_init(&attr);
    /* Else a crowd of resuming clients could keep the core waiting for ever. */
    pthread_rwlockattr_setkind_np(&attr, PTHREAD_RWLOCK_PREFER_WRITER_NONRECURSIVE_NP);
    for (uint32_t i = 0; i < DUN_GROUPS_MAX; i++) {
        int e = pthread_rwlock_init(&l->locks[i], &attr);
        DUN_ASSERT(e == 0);
    }
    pthread_rwlockattr_destroy(&attr);
}

/* ---- life ---- */

dun_err loop_conn_max(uint32_t workers, const struct backend_options *backend, uint32_t *out,
                      char *why, size_t why_size)
{
    struct rlimit lim;
    uint64_t reserved = FDS_RESERVED + (uint64_t)workers * (FDS_PER_LOOP + backends_files(backend));
    uint64_t need = reserved + (uint64_t)workers * FDS_PER_WORKER_MIN;
    *out = DUN_CONNS_PER_WORKER_MAX;
    if (getrlimit(RLIMIT_NOFILE, &lim) != 0) return DUN_OK;
    lim.rlim_cur = lim.rlim_max;
    setrlimit(RLIMIT_NOFILE, &lim);
    getrlimit(RLIMIT_NOFILE, &lim);
    if (lim.rlim_cur < need) {
        snprintf(why, why_size,
                 "open files: this process may have %llu and needs %llu, and one more for each "
                 "client; raise the limit (ulimit -n, LimitNOFILE= of the service) or set fewer "
                 "workers",
                 (unsigned long long)lim.rlim_cur, (unsigned long long)need);
        return DUN_E_CONFIG;
    }
    if (lim.rlim_cur >= need + (uint64_t)32 * FDS_FOR_EDGES) reserved += FDS_FOR_EDGES;
    uint64_t each = (lim.rlim_cur - reserved) / workers;
    if (each < DUN_CONNS_PER_WORKER_MAX) *out = (uint32_t)each;
    return DUN_OK;
}

static void list_namespaces(const struct loop_config *c, struct loop_namespaces *out)
{
    const struct hub_options *o = &c->session;
    out->hash = c->namespaces_hash;
    out->credentials = c->credentials;
    for (out->count = 0; out->count < o->namespace_count; out->count++)
        out->at[out->count] = hub_namespace_store(&o->namespaces[out->count]);
    out->at[out->count++] = tickets_namespace; /* for the other peers, if this one has no TLS */
    if (c->feeds != NULL) out->at[out->count++] = part_namespace; /* for an edge's cache */
}

static dun_err create_store(struct loop *l)
{
    struct loop_namespaces namespaces;
    list_namespaces(&l->config, &namespaces);
    struct store_config sc = {.group_count = l->config.group_count,
                              .namespaces = namespaces.at,
                              .namespace_count = namespaces.count,
                              .max_memory = l->config.store_memory,
                              .state_memory = l->config.state_memory,
                              .guard = {loop_guard_begin, loop_guard_end, l}};
    randombytes_buf(sc.hash_key, sizeof sc.hash_key);
    return store_create(&l->store, &sc);
}

static uint32_t addr_conns(const struct loop *l, const struct loop_config *c)
{
    return c->max_per_address == 0 ? l->addr_conns_auto : c->max_per_address;
}

static uint32_t addr_rate(const struct loop_config *c)
{
    return c->connects_per_address == 0 ? ADDR_RATE_DEFAULT : c->connects_per_address;
}

static void addrs_init(struct loop *l, uint32_t conn_max)
{
    const struct loop_config *c = &l->config;
    uint64_t half = (uint64_t)conn_max * c->workers / 2;
    struct addr_quota *q = &l->addrs;
    l->addr_conns_auto = half < ADDR_CONNS_AUTO_MAX ? (uint32_t)half : ADDR_CONNS_AUTO_MAX;
    *q = (struct addr_quota){.conn_max = addr_conns(l, c),
                             .rate = addr_rate(c),
                             .trusted = c->trusted,
                             .trusted_count = c->trusted_count};
    randombytes_buf(q->hash_key, sizeof q->hash_key);
    l->users =
        (struct addr_quota){.conn_max = c->max_per_user == 0 ? UINT32_MAX : c->max_per_user,
                            .rate = c->connects_per_user == 0 ? UINT32_MAX : c->connects_per_user};
    memcpy(l->users.hash_key, q->hash_key, sizeof q->hash_key);
    addr_quota_init(&l->users);
    addr_quota_init(q);
    l->config.session.ledger = l->ledger = quota_ledger_create(q->hash_key);
}

static void close_all(uint32_t workers, uint32_t listeners, int fds[][LOOP_LISTENERS_MAX])
{
    for (uint32_t i = 0; i < workers * listeners; i++)
        close(fds[i / listeners][i % listeners]);
}

/* One socket for each of @count threads. */
static dun_err listen_at(const struct loop_listener *at, uint32_t count, int *fds,
                         char addr[DUN_ADDR_MAX + 1], char *why, size_t why_size)
{
    char wrong[256] = "";
    dun_err e = listen_bind(at->addr, count, fds, addr, wrong, sizeof wrong);
    if (e != DUN_OK)
        snprintf(why, why_size, "%s: %s", at->key == NULL ? "client.listen" : at->key, wrong);
    return e;
}

/* Each worker has its own socket for each listener. */
static dun_err listen_all(struct loop *l, int fds[][LOOP_LISTENERS_MAX], char *why, size_t why_size)
{
    const struct loop_config *c = &l->config;
    for (uint32_t k = 0; k < c->listener_count; k++) {
        int of_workers[LOOP_WORKERS_MAX];
        dun_err e = listen_at(&c->listeners[k], c->workers, of_workers, l->listener_addrs[k], why,
                              why_size);
        if (e != DUN_OK) {
            if (k > 0) close_all(c->workers, k, fds);
            return e;
        }
        for (uint32_t i = 0; i < c->workers; i++)
            fds[i][k] = of_workers[i];
    }
    return DUN_OK;
}

/* *fd stays -1 if the peer runs without an admin port. */
static dun_err listen_admin(struct loop *l, int *fd, char *why, size_t why_size)
{
    const struct loop_config *c = &l->config;
    strcpy(l->admin_addr, "none");
    if (c->admin.addr == NULL) return DUN_OK;
    dun_err e = listen_at(&c->admin, 1, fd, l->admin_addr, why, why_size);
    if (e != DUN_E_IN_USE || !c->admin_optional) return e;
    *fd = -1;
    dun_log(c->log, DUN_LOG_WARN,
            "admin_port_taken addr=%s why=\"another process has the default admin port, so this "
            "peer runs without one\" remedy=\"give it a free port with --admin, or set "
            "admin.listen to none\"",
            c->admin.addr);
    return DUN_OK;
}

static void wake_for_hashes(void *mail, uint32_t worker)
{
    mail_force_worker(mail, worker, (struct inbox_item){.type = WORKER_HASHED});
}

dun_err loop_create(struct loop **out, const struct loop_config *c, char *why, size_t why_size)
{
    DUN_ASSERT(c->workers >= 1 && c->workers <= LOOP_WORKERS_MAX);
    DUN_ASSERT(c->listener_count >= 1 && c->listener_count <= LOOP_LISTENERS_MAX);
    struct loop *l = dun_calloc(1, sizeof *l);
    int fds[LOOP_WORKERS_MAX][LOOP_LISTENERS_MAX], admin_fd = -1;
    l->config = *c;
    struct hub_options *o = &l->config.session;
    o->group_count = c->group_count;
    o->worker_count = c->workers;
    o->census = settings_need_census(o);
    if (o->ping_s == 0) o->ping_s = DUN_PING_S_DEFAULT;
    if (o->pong_s == 0) o->pong_s = DUN_PONG_S_DEFAULT;
    if (o->stale_s == 0) o->stale_s = 10;
    uint32_t conn_max;
    dun_err e = loop_conn_max(c->workers, &o->backend, &conn_max, why, why_size);
    if (e != DUN_OK) goto fail;
    e = listen_all(l, fds, why, why_size);
    if (e != DUN_OK) goto fail;
    e = listen_admin(l, &admin_fd, why, why_size);
    if (e != DUN_OK) goto fail_fds;
    locks_init(l);
    pthread_mutex_init(&l->status_lock, NULL);
    pthread_rwlock_init(&l->namespaces_lock, NULL);
    page_log_init(&l->page_log);
    pthread_mutex_init(&l->mail.overflow_lock, NULL);
    l->mail.workers = c->workers;
    l->mail.groups = c->group_count;
    reports_init(&l->reports);
    sampler_init(&l->sampler);
    drainer_init(&l->drainer, c->drain_ms, c->workers);
    snprintf(l->status.reason, sizeof l->status.reason, "starting");
    l->status.node.code = "recovering";
    l->status_ms = dun_clock_mono_ms();
    e = create_store(l);
    if (e != DUN_OK) {
        snprintf(why, why_size, "store: %s; check namespaces and store.max_memory",
                 dun_err_text(e));
        goto fail_admin;
    }
    addrs_init(l, conn_max);
    l->hasher = hasher_create(c->workers, wake_for_hashes, &l->mail);
    core_edge_init(&l->edge, c->log);
    if (admin_fd >= 0) l->admin = admin_loop_create(l, admin_fd);
    l->core = core_create(l);
    for (uint32_t i = 0; i < c->workers; i++)
        l->workers[i] = worker_create(l, i, fds[i], conn_max);
    for (uint32_t i = 0; i < c->workers; i++)
        l->clients_max += l->hubs[i]->clients.max;
    if (c->connection_limit != 0 && c->connection_limit < l->clients_max)
        l->clients_max = c->connection_limit;
    process_init(&l->process);
    atomic_init(&l->seeds_wanted, true);
    atomic_init(&l->shut, c->workers);
    *out = l;
    return DUN_OK;
fail_admin:
    if (admin_fd >= 0) close(admin_fd);
fail_fds:
    close_all(c->workers, c->listener_count, fds);
fail:
    dun_free(l);
    DUN_ASSERT(e != DUN_OK);
    return e;
}

const char *loop_client_addr(const struct loop *l)
{
    return l->listener_addrs[0];
}

const char *loop_listener_addr(const struct loop *l, const char *key)
{
    for (uint32_t i = 0; i < l->config.listener_count; i++) {
        const char *own = l->config.listeners[i].key;
        if (own != NULL && strcmp(own, key) == 0) return l->listener_addrs[i];
    }
    return NULL;
}

const char *loop_admin_addr(const struct loop *l)
{
    return l->admin_addr;
}

void loop_set_file_voters(struct loop *l, const struct node_config *node)
{
    pthread_mutex_lock(&l->status_lock);
    l->reloaded = true;
    l->file_voters.count = node->voter_count;
    for (uint32_t i = 0; i < node->voter_count; i++)
        snprintf(l->file_voters.at[i], sizeof l->file_voters.at[i], "%s", node->voters[i]);
    pthread_mutex_unlock(&l->status_lock);
}

void loop_set_reload_refused(struct loop *l, bool refused)
{
    atomic_store(&l->reload_refused, refused);
}

void loop_set_restart_needed(struct loop *l, bool needed)
{
    atomic_store(&l->restart_needed, needed);
}

void loop_set_renewal_failed(struct loop *l, bool failed)
{
    atomic_store(&l->renewal_failed, failed);
}

dun_err loop_start(struct loop *l, const struct node_config *node, const struct link_ops *link,
                   uint64_t boot, char *why, size_t why_size)
{
    l->config.session.replicated =
        node->voter_count != 1 || strcmp(node->voters[0], node->name) != 0;
    l->config.session.joined = &l->joined;
    l->link = *link;
    /* Reading the data directory may take minutes, and health checks must be answered meanwhile. */
    bool loads = l->config.store_dir != NULL;
    if (loads) atomic_store(&l->loading_ms, dun_clock_mono_ms());
    if (loads && l->admin != NULL) admin_loop_start(l->admin);
    dun_err e = core_start(l->core, node, boot, why, why_size);
    if (loads && l->admin != NULL && e != DUN_OK) admin_loop_stop(l->admin);
    if (e != DUN_OK) return e;
    pthread_mutex_lock(&l->status_lock);
    l->status_ms = dun_clock_mono_ms();
    pthread_mutex_unlock(&l->status_lock);
    atomic_store(&l->loading_ms, 0);
    if (!loads && l->admin != NULL) admin_loop_start(l->admin);
    for (uint32_t i = 0; i < l->config.workers; i++)
        worker_start(l->workers[i]);
    process_start(&l->process);
    l->started = true;
    return DUN_OK;
}

void loop_reload(struct loop *l, const struct loop_config *c)
{
    struct loop_settings *s = settings_create(&l->config.session, &c->session);
    /* The core comes first, so that the store keeps the first publish to a new namespace. */
    struct loop_namespaces *kept = dun_malloc(sizeof *kept);
    list_namespaces(c, kept);
    struct inbox_item item = {.type = CORE_NAMESPACES, .ptr = kept, .bytes = sizeof *kept};
    mail_force_core(&l->mail, item);
    mail_force_core(&l->mail,
                    (struct inbox_item){.type = CORE_PRIMARIES, .arg = c->wants_together});
    for (uint32_t i = 0; i < l->config.workers + (l->admin != NULL); i++)
        mail_force_worker(&l->mail, i,
                          (struct inbox_item){.type = WORKER_SETTINGS, .ptr = settings_ref(s)});
    settings_unref(s);
    addr_quota_set(&l->addrs, addr_conns(l, c), addr_rate(c));
    drainer_set_time(&l->drainer, c->drain_ms);
}

void loop_stop(struct loop *l)
{
    if (!l->started) return;
    struct inbox_item drain = {.type = CORE_DRAIN};
    if (inbox_force(l->mail.core, drain) != DUN_OK) DUN_UNREACHABLE();
    core_join(l->core); /* it stops the workers before it ends */
    for (uint32_t i = 0; i < l->config.workers; i++)
        worker_join(l->workers[i]);
    process_stop(&l->process);
    if (l->admin != NULL) admin_loop_stop(l->admin); /* it answers to the last */
    l->started = false;
}

void loop_destroy(struct loop *l)
{
    DUN_ASSERT(!l->started);
    hasher_stop(l->hasher);
    for (uint32_t i = 0; i < l->config.workers; i++)
        worker_destroy(l->workers[i]);
    hasher_destroy(l->hasher);
    if (l->admin != NULL) admin_loop_destroy(l->admin);
    core_destroy(l->core);
    core_edge_deinit(&l->edge);
    store_destroy(l->store);
    for (uint32_t i = 0; i < DUN_GROUPS_MAX; i++)
        pthread_rwlock_destroy(&l->locks[i]);
    page_log_deinit(&l->page_log);
    pthread_mutex_destroy(&l->status_lock);
    pthread_rwlock_destroy(&l->namespaces_lock);
    for (uint32_t i = 0; i < l->mail.workers; i++)
        dun_free(mail_take_missed(&l->mail, i));
    pthread_mutex_destroy(&l->mail.overflow_lock);
    loop_members_unref(l->members);
    reports_deinit(&l->reports);
    sampler_deinit(&l->sampler);
    drainer_deinit(&l->drainer);
    addr_quota_deinit(&l->addrs);
    addr_quota_deinit(&l->users);
    dun_free(l->ledger);
    process_deinit(&l->process);
    dun_free(l);
}

/* ---- from the links ---- */

/* Gossip and lost links share the inbox that submits cannot delay. */
static void on_packet(void *ctx, enum node_plane plane, const char *from_name, uint64_t from_boot,
                      struct dun_slice bytes)
{
    struct loop *l = ctx;
    if (plane == NODE_REPLICATION)
        core_packet(l->core, from_name, from_boot, bytes);
    else
        (void)mail_push_core(&l->mail,
                             mail_packet(CORE_PACKET, plane, from_name, from_boot, bytes));
}

static void on_lost(void *ctx, enum node_plane plane, const char *addr)
{
    struct loop *l = ctx;
    (void)mail_push_core(&l->mail, mail_packet(CORE_LOST, plane, addr, 0, dun_slice("", 0)));
}

struct link_events loop_link_events(struct loop *l)
{
    return (struct link_events){.ctx = l, .packet = on_packet, .lost = on_lost};
}

/* ---- seeds ---- */

void loop_seeds(struct loop *l, const struct loop_seeds *seeds)
{
    struct loop_seeds *copy = dun_malloc(sizeof *copy);
    *copy = *seeds;
    struct inbox_item item = {.type = CORE_SEEDS, .ptr = copy, .bytes = sizeof *copy};
    mail_force_core(&l->mail, item);
}

bool loop_seeds_wanted(const struct loop *l)
{
    return atomic_load(&l->seeds_wanted);
}
