/* transport/loop/hasher.c: see the header.
 * The waiting jobs form a tree of lanes: the root holds the lanes of addresses, these hold the lanes of users,
 * and those hold jobs. A lane exists only while it holds something. */
#include "transport/loop/hasher.h"

#include "base/alloc.h"
#include "base/map.h"
#include "base/thread.h"

#include <pthread.h>
#include <sodium.h>
#include <sys/resource.h>

enum { NICE = 10, KNOWN_MAX = 1 << 17, IPV6_NETWORK_BYTES = 8 };

struct lane {
    struct dun_map_node by_key;
    struct dun_list_node in_parent;
    struct lane *parent;
    struct dun_list members; /* in the order of their turns */
    uint32_t job_count;
};

struct fingerprint {
    uint64_t halves[2];
};

struct hasher_job {
    struct dun_list_node node; /* in its lane, and later in its worker's `done` */
    struct lane *lane;         /* NULL unless it waits */
    void *owner;               /* NULL: it was cancelled while it ran, and its thread frees it */
    struct fingerprint fingerprint;
    struct password_hash hash;
    uint32_t worker;
    dun_err result; /* DUN_E_MORE until it has run */
    size_t password_len;
    uint8_t password[];
};

struct hasher {
    void (*wake)(void *ctx, uint32_t worker);
    void *ctx;
    uint8_t key[crypto_generichash_KEYBYTES];
    uint32_t thread_max;
    pthread_mutex_t lock; /* guards all below, and the jobs */
    pthread_cond_t has_work;
    pthread_t threads[HASHER_THREADS_MAX];
    uint32_t thread_count;
    bool stops;
    struct lane root;
    struct dun_map lanes;
    struct fingerprint *known; /* NULL until the first right password */
    struct dun_list done[];    /* by worker */
};

static struct fingerprint fingerprint_of(const struct hasher *h, struct dun_slice fixed,
                                         struct dun_slice rest)
{
    struct fingerprint f;
    crypto_generichash_state state;
    crypto_generichash_init(&state, h->key, sizeof h->key, sizeof f);
    crypto_generichash_update(&state, fixed.data, fixed.len);
    if (rest.len != 0) crypto_generichash_update(&state, rest.data, rest.len);
    crypto_generichash_final(&state, (uint8_t *)&f, sizeof f);
    sodium_memzero(&state, sizeof state);
    return f;
}

static bool is_known(const struct hasher *h, const struct fingerprint *f)
{
    return h->known != NULL &&
           sodium_memcmp(&h->known[f->halves[0] % KNOWN_MAX], f, sizeof *f) == 0;
}

static void free_job(struct hasher_job *job)
{
    sodium_memzero(job, sizeof *job + job->password_len);
    dun_free(job);
}

/* ---- lanes ---- */

static struct lane *find_lane(const struct hasher *h, uint64_t key)
{
    return DUN_ITEM(dun_map_get(&h->lanes, key), struct lane, by_key);
}

static bool has_room(const struct lane *lane, uint32_t max)
{
    return lane == NULL || lane->job_count < max;
}

static struct lane *add_lane(struct hasher *h, struct lane *parent, uint64_t key)
{
    struct lane *lane = dun_calloc(1, sizeof *lane);
    lane->parent = parent;
    dun_list_append(&parent->members, &lane->in_parent);
    dun_map_insert(&h->lanes, &lane->by_key, key);
    return lane;
}

/* Returns NULL if there is no room. A host can usually use a whole IPv6 network, and a hash stands for its user. */
static struct lane *lane_for(struct hasher *h, const struct hasher_request *q)
{
    struct dun_slice ip =
        dun_slice(q->ip.at, dun_ip_is_v4(&q->ip) ? sizeof q->ip.at : IPV6_NETWORK_BYTES);
    uint64_t address_key = fingerprint_of(h, ip, dun_slice("", 0)).halves[0];
    uint64_t user_key = fingerprint_of(h, ip, dun_slice(q->hash, sizeof *q->hash)).halves[0];
    struct lane *address = find_lane(h, address_key), *user = find_lane(h, user_key);
    if (!has_room(&h->root, HASHER_JOBS_MAX) || !has_room(address, HASHER_ADDRESS_JOBS_MAX) ||
        !has_room(user, HASHER_USER_JOBS_MAX))
        return NULL;
    if (address == NULL) address = add_lane(h, &h->root, address_key);
    return user != NULL ? user : add_lane(h, address, user_key);
}

/* With @had_turn, the job's lanes go to the back. */
static void leave_lanes(struct hasher *h, struct hasher_job *job, bool had_turn)
{
    dun_list_remove(&job->node);
    h->root.job_count--;
    for (struct lane *lane = job->lane, *parent; lane != &h->root; lane = parent) {
        parent = lane->parent;
        if (--lane->job_count == 0) {
            dun_list_remove(&lane->in_parent);
            dun_map_remove(&h->lanes, &lane->by_key);
            dun_free(lane);
        } else if (had_turn) {
            dun_list_remove(&lane->in_parent);
            dun_list_append(&parent->members, &lane->in_parent);
        }
    }
    job->lane = NULL;
}

/* Waits for a job. Returns NULL at the stop. */
static struct hasher_job *take_job(struct hasher *h)
{
    while (!h->stops && h->root.job_count == 0)
        pthread_cond_wait(&h->has_work, &h->lock);
    if (h->stops) return NULL;
    struct lane *address = DUN_CONTAINER(dun_list_first(&h->root.members), struct lane, in_parent);
    struct lane *user = DUN_CONTAINER(dun_list_first(&address->members), struct lane, in_parent);
    struct hasher_job *job = DUN_CONTAINER(dun_list_first(&user->members), struct hasher_job, node);
    leave_lanes(h, job, true);
    return job;
}

/* ---- the threads ---- */

/* The caller holds the lock, which this releases for the slow steps. */
static void run_job(struct hasher *h, struct hasher_job *job)
{
    uint32_t worker = job->worker;
    bool is_right = is_known(h, &job->fingerprint);
    pthread_mutex_unlock(&h->lock);
    is_right =
        is_right || password_hash_matches(&job->hash, dun_slice(job->password, job->password_len));
    pthread_mutex_lock(&h->lock);
    if (is_right && h->known == NULL) h->known = dun_calloc(KNOWN_MAX, sizeof *h->known);
    if (is_right) h->known[job->fingerprint.halves[0] % KNOWN_MAX] = job->fingerprint;
    job->result = is_right ? DUN_OK : DUN_E_DENIED;
    if (job->owner == NULL) {
        free_job(job);
        return;
    }
    bool is_news = dun_list_empty(&h->done[worker]);
    dun_list_append(&h->done[worker], &job->node);
    pthread_mutex_unlock(&h->lock);
    if (is_news) h->wake(h->ctx, worker);
    pthread_mutex_lock(&h->lock);
}

static void *run_thread(void *hasher)
{
    struct hasher *h = hasher;
    (void)pthread_setname_np(pthread_self(), "dunlin-hasher");
    /* On Linux, this affects only the calling thread. */
    (void)setpriority(PRIO_PROCESS, 0, getpriority(PRIO_PROCESS, 0) + NICE);
    pthread_mutex_lock(&h->lock);
    for (struct hasher_job *job; (job = take_job(h)) != NULL;)
        run_job(h, job);
    pthread_mutex_unlock(&h->lock);
    return NULL;
}

/* Returns false if there is no thread at all. */
static bool start_threads(struct hasher *h)
{
    while (h->thread_count < h->thread_max &&
           dun_thread_started(pthread_create(&h->threads[h->thread_count], NULL, run_thread, h),
                              "password hashes"))
        h->thread_count++;
    return h->thread_count != 0;
}

struct hasher *hasher_create(uint32_t workers, void (*wake)(void *ctx, uint32_t worker), void *ctx)
{
    struct hasher *h = dun_calloc(1, sizeof *h + workers * sizeof *h->done);
    h->wake = wake;
    h->ctx = ctx;
    h->thread_max = workers < HASHER_THREADS_MAX ? workers : HASHER_THREADS_MAX;
    randombytes_buf(h->key, sizeof h->key);
    pthread_mutex_init(&h->lock, NULL);
    pthread_cond_init(&h->has_work, NULL);
    return h;
}

void hasher_stop(struct hasher *h)
{
    pthread_mutex_lock(&h->lock);
    h->stops = true;
    pthread_cond_broadcast(&h->has_work);
    pthread_mutex_unlock(&h->lock);
    while (h->thread_count != 0)
        pthread_join(h->threads[--h->thread_count], NULL);
}

void hasher_destroy(struct hasher *h)
{
    DUN_ASSERT(h->thread_count == 0 && h->root.job_count == 0);
    pthread_cond_destroy(&h->has_work);
    pthread_mutex_destroy(&h->lock);
    dun_map_deinit(&h->lanes);
    dun_free(h->known);
    sodium_memzero(h->key, sizeof h->key);
    dun_free(h);
}

/* ---- jobs ---- */

static dun_err begin_job(struct hasher *h, const struct hasher_request *q,
                         const struct fingerprint *f, struct hasher_job **out)
{
    DUN_ASSERT(!h->stops && q->owner != NULL);
    struct lane *lane = start_threads(h) ? lane_for(h, q) : NULL;
    if (lane == NULL) return DUN_E_OVERLOADED;
    struct hasher_job *job = *out = dun_malloc(sizeof *job + q->password.len);
    *job = (struct hasher_job){.lane = lane,
                               .owner = q->owner,
                               .fingerprint = *f,
                               .hash = *q->hash,
                               .worker = q->worker,
                               .result = DUN_E_MORE,
                               .password_len = q->password.len};
    if (q->password.len != 0) memcpy(job->password, q->password.data, q->password.len);
    dun_list_append(&lane->members, &job->node);
    for (; lane != NULL; lane = lane->parent)
        lane->job_count++;
    pthread_cond_signal(&h->has_work);
    return DUN_E_MORE;
}

static void end_job(struct hasher *h, struct hasher_job *job)
{
    if (job->lane == NULL && job->result == DUN_E_MORE) {
        job->owner = NULL;
        return;
    }
    if (job->lane != NULL) leave_lanes(h, job, false);
    dun_list_remove(&job->node);
    free_job(job);
}

dun_err hasher_check(struct hasher *h, const struct hasher_request *q, struct hasher_job **job)
{
    const struct fingerprint f =
        fingerprint_of(h, dun_slice(q->hash, sizeof *q->hash), q->password);
    pthread_mutex_lock(&h->lock);
    bool is_same = *job != NULL && memcmp(&(*job)->fingerprint, &f, sizeof f) == 0;
    dun_err e = is_known(h, &f) ? DUN_OK : is_same ? (*job)->result : DUN_E_MORE;
    if (*job != NULL && (e != DUN_E_MORE || !is_same)) {
        end_job(h, *job);
        *job = NULL;
    }
    if (e == DUN_E_MORE && *job == NULL) e = begin_job(h, q, &f, job);
    pthread_mutex_unlock(&h->lock);
    return e;
}

void hasher_cancel(struct hasher *h, struct hasher_job *job)
{
    pthread_mutex_lock(&h->lock);
    end_job(h, job);
    pthread_mutex_unlock(&h->lock);
}

void *hasher_take_done(struct hasher *h, uint32_t worker)
{
    pthread_mutex_lock(&h->lock);
    struct hasher_job *job = DUN_ITEM(dun_list_pop(&h->done[worker]), struct hasher_job, node);
    void *owner = job != NULL ? job->owner : NULL;
    pthread_mutex_unlock(&h->lock);
    return owner;
}
