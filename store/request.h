/* store/request.h: which requests of one peer, their origin, a group has applied.
 * Why: a peer repeats a request to the next primary when it does not know whether the last one
 * committed it. With this table the request is applied once.
 * It serves the origins that are named by a voter's index (op.h); origins.h serves those with an id.
 * (1) The table has a bit for each of the last DUN_REQUEST_WINDOW numbers up to `max`. Every lower
 *     number counts as applied.
 * (2) It also has the results of the last DUN_INFLIGHT_MAX numbers. An origin never waits for an
 *     older one, so a repeated request cannot mistake a refusal for a success. */
#ifndef DUN_STORE_REQUEST_H
#define DUN_STORE_REQUEST_H

#include "base/err.h"
#include "base/limits.h"

#include <stdbool.h>
#include <stdint.h>

struct store_request_result {
    uint64_t seq, epoch; /* both 0: refused, nothing was published */
};

struct store_request {
    uint64_t boot;
    uint64_t max;                           /* highest applied; 0 = none of this boot */
    uint64_t bits[DUN_REQUEST_WINDOW / 64]; /* by number modulo the window */
    struct store_request_result results[DUN_INFLIGHT_MAX]; /* by number modulo their count */
};

/* Has (@boot, @request) been applied? @request is not 0. DUN_E_FULL: yes, and it was refused.
 * DUN_E_STALE: yes, or it is of an older boot or below the window; *result then has the position,
 * or zeros when not known. */
dun_err store_request_check(const struct store_request *w, uint64_t boot, uint64_t request,
                            struct store_request_result *result) DUN_MUST_USE;
/* Notes a request that store_request_check() found to be new. */
void store_request_record(struct store_request *w, uint64_t boot, uint64_t request,
                          struct store_request_result result);
/* Applied, and within the window? */
bool store_request_has(const struct store_request *w, uint64_t request);
/* The lowest number in the window, and the lowest with a result; at least 1. */
uint64_t store_request_first(const struct store_request *w);
uint64_t store_request_first_result(const struct store_request *w);

#endif
