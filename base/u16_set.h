/* base/u16_set.h: a set of 16-bit numbers, as a sorted array. An empty set holds no memory. */
#ifndef DUN_BASE_U16_SET_H
#define DUN_BASE_U16_SET_H

#include <stdbool.h>
#include <stdint.h>

/* Zero-initialise to start. */
struct dun_u16_set {
    uint16_t *at;
    uint32_t count, cap;
};

void dun_u16_set_deinit(struct dun_u16_set *s);
bool dun_u16_set_has(const struct dun_u16_set *s, uint16_t n);
/* These two return false if nothing has changed. */
bool dun_u16_set_add(struct dun_u16_set *s, uint16_t n);
bool dun_u16_set_remove(struct dun_u16_set *s, uint16_t n);

#endif
