/* store/origins.h: which requests a group has applied, by the random id of their origin.
 * Why: a peer repeats a request to the next primary when it does not know whether the last one
 * committed it. Any number of peers come and go, so the table must also forget them.
 * (1) An origin's requests are applied in rising order, each at most once.
 * (2) That holds after the origin is removed, too: its requests were all born before `born_min`,
 *     and no such request is applied. A wrong clock can make an outcome unknown, but not wrong.
 * (3) born_min <= the group's clock + 1, so an origin with a clock that is ahead blocks no other.
 * (4) All of it is logical state, including the order of the origins. */
#ifndef DUN_STORE_ORIGINS_H
#define DUN_STORE_ORIGINS_H

#include "base/list.h"
#include "base/map.h"
#include "base/mp.h"
#include "store/op.h"
#include "store/request.h"

enum {
    STORE_ORIGINS_MAX = 4096, /* 1,024 peers, and their earlier runs */
    STORE_ORIGIN_IDLE_MS = 10 * 60 * 1000,
    STORE_ORIGIN_RESULTS_MAX = 16 * DUN_INFLIGHT_MAX, /* of all origins; the oldest go first */
};

struct store_origin_result {
    uint64_t request;
    struct store_request_result position;
};

struct store_origin {
    struct dun_map_node node; /* its hash is the id, which is random */
    struct dun_list_node order, holding;
    uint64_t last;      /* the highest request applied */
    uint64_t active_ms; /* by the group's clock */
    uint64_t born_ms;   /* the highest of its applied requests */
    uint64_t born_min;  /* of the table when it was added: it may have been there before */
    struct store_origin_result *ring; /* rising, from its lowest unanswered request on */
    uint32_t head, count, capacity;   /* capacity: 0 or a power of two, <= DUN_INFLIGHT_MAX */
};

/* Zero-initialise to start. It must not be moved. */
struct store_origins {
    struct dun_map map;
    struct dun_list order;   /* longest idle first */
    struct dun_list holders; /* those that have results, in the same order */
    uint64_t born_min;       /* above the born_ms of every origin that was removed */
    uint32_t results;
};

void store_origins_deinit(struct store_origins *t);

/* The highest request applied; 0: none, or the origin was removed. */
uint64_t store_origins_last(const struct store_origins *t, uint64_t id);

/* Where @request was published; epoch 0 if it was not, or that is no longer known. */
struct store_request_result store_origins_result(const struct store_origins *t, uint64_t id,
                                                 uint64_t request);

/* May the publish @op be applied? Then its origin is in the table, one of at most @max, and the
 * caller must call store_origins_record(). Otherwise it must not be applied now:
 * DUN_E_STALE    it was published at *position
 * DUN_E_FULL     it was refused
 * DUN_E_TIMEOUT  its outcome is unknown */
dun_err store_origins_admit(struct store_origins *t, const struct store_op *op, uint32_t max,
                            uint64_t clock_ms, struct store_request_result *position) DUN_MUST_USE;
void store_origins_record(struct store_origins *t, const struct store_op *op, uint64_t clock_ms,
                          struct store_request_result position);
/* Removes a few of the origins that are idle. */
void store_origins_expire(struct store_origins *t, uint64_t clock_ms);

/* One msgpack array: [id, last, active, born, born min, [request, seq, epoch, ...]] */
void store_origin_write(const struct store_origin *o, struct dun_buf *b);
/* Adds what store_origin_write() wrote, as the origin that was active last.
 * Errors: DUN_E_MALFORMED, DUN_E_TOO_BIG; the table can then only be deinitialised. */
dun_err store_origins_read(struct store_origins *t, struct mp_reader *r,
                           uint64_t clock_ms) DUN_MUST_USE;

void store_origins_check(const struct store_origins *t, uint64_t clock_ms);

#endif
