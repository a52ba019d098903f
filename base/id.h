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

static inline bool dun_id_less(struct dun_id a, struct dun_id b)
{
    return a.hi != b.hi ? a.hi < b.hi : a.lo < b.lo;
}

enum { DUN_ID_TEXT_SIZE = 33 };

/* 32 hexadecimal digits; "" if it is none. Returns @out. */
static inline const char *dun_id_text(struct dun_id id, char out[DUN_ID_TEXT_SIZE])
{
    int digits = dun_id_is_none(id) ? 0 : 32;
    for (int i = 0; i < digits; i++)
        out[i] = "0123456789abcdef"[(i < 16 ? id.hi : id.lo) >> (60 - i % 16 * 4) & 15];
    out[digits] = '\0';
    return out;
}

#endif
