/* transport/loop/hasher.h: checks passwords against slow hashes, on threads of a low priority.
 * Why: such a hash takes from milliseconds to a second, in which a worker would serve no other client.
 * (1) Addresses take turns, and so do the users of one address. So a storm of logins delays mostly itself.
 * (2) The waiting checks are bounded: in all, for an address, and for a user of an address.
 * (3) A table of fixed size has keyed fingerprints of right passwords together with their hashes. So a device
 *     that returns, or shares its user with a fleet, does not wait.
 * Threads: any, but a job belongs to the worker that has begun it. */
#ifndef DUN_TRANSPORT_LOOP_HASHER_H
#define DUN_TRANSPORT_LOOP_HASHER_H

#include "base/ip.h"
#include "transport/codec/password_hash.h"

enum {
    HASHER_THREADS_MAX = 4, /* Each may need the memory of an Argon2 hash. */
    HASHER_USER_JOBS_MAX = 1024,
    HASHER_ADDRESS_JOBS_MAX = 4 * HASHER_USER_JOBS_MAX,
    HASHER_JOBS_MAX = 4 * HASHER_ADDRESS_JOBS_MAX
};

struct hasher;
struct hasher_job;

struct hasher_request {
    const struct password_hash *hash;
    struct dun_slice password;
    struct dun_ip ip;
    uint32_t worker;
    void *owner; /* for hasher_take_done(); not NULL */
};

/* The threads start with the first job. One calls @wake when hasher_take_done() has news for @worker. */
struct hasher *hasher_create(uint32_t workers, void (*wake)(void *ctx, uint32_t worker), void *ctx);
void hasher_stop(struct hasher *h);    /* Waits for the threads; no job may begin afterwards. */
void hasher_destroy(struct hasher *h); /* Every job must have ended. */

/* Returns DUN_OK if the password is right, and DUN_E_DENIED if it is wrong. DUN_E_MORE means that *@job, which
 * was NULL at first, is under way: ask again with the same password. If the hash has changed by then, the check
 * begins anew. After any other result, *@job is NULL.
 * Errors: DUN_E_OVERLOADED; see (2). */
dun_err hasher_check(struct hasher *h, const struct hasher_request *q,
                     struct hasher_job **job) DUN_MUST_USE;
void hasher_cancel(struct hasher *h, struct hasher_job *job);
/* Returns the owner of a job of @worker that has its result, each once, or NULL. */
void *hasher_take_done(struct hasher *h, uint32_t worker);

#endif
