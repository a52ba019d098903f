/* base/id.h: 128 random bits that name one memory of a peer. Ids have no order. */
#ifndef DUN_BASE_ID_H
#define DUN_BASE_ID_H

#include <stdbool.h>
#include <stdint.h>

/* Zero is no id. */
struct dun_id {
    uint64_t hi, lo;
};

static inline bool dun_id_equal(struct dun_id a, struct dun_id b)
{
    return a.hi == b.hi && a.lo == b.lo;
}

static inline bool dun_id_is_none(struct dun_id id)
{
    return (id.hi | id.lo) == 0;
}

#endif
