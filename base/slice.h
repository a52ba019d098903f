/* base/slice.h: borrowed bytes. A function that returns a slice documents how long it stays valid.
 * A slice passed as an argument is valid until the callee returns, unless its comment says more. */
#ifndef DUN_BASE_SLICE_H
#define DUN_BASE_SLICE_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>
#include <string.h>

struct dun_slice {
    const uint8_t *data;
    size_t len;
};

static inline struct dun_slice dun_slice(const void *data, size_t len)
{
    return (struct dun_slice){data, len};
}

static inline struct dun_slice dun_slice_str(const char *s)
{
    return (struct dun_slice){(const uint8_t *)s, strlen(s)};
}

static inline bool dun_slice_eq(struct dun_slice a, struct dun_slice b)
{
    return a.len == b.len && (a.len == 0 || memcmp(a.data, b.data, a.len) == 0);
}

static inline bool dun_slice_is(struct dun_slice a, const char *s)
{
    return dun_slice_eq(a, dun_slice_str(s));
}

static inline bool dun_slice_starts(struct dun_slice a, const char *prefix)
{
    return a.len >= strlen(prefix) && memcmp(a.data, prefix, strlen(prefix)) == 0;
}

static inline bool dun_slice_has(struct dun_slice a, int byte)
{
    return a.len != 0 && memchr(a.data, byte, a.len) != NULL;
}

/* Takes what stands before @separator off *text, or all of it. */
static inline struct dun_slice dun_slice_take(struct dun_slice *text, char separator)
{
    const uint8_t *at = memchr(text->data, separator, text->len);
    struct dun_slice first =
        dun_slice(text->data, at == NULL ? text->len : (size_t)(at - text->data));
    size_t step = first.len + (at != NULL);
    *text = dun_slice(text->data + step, text->len - step);
    return first;
}

#endif
