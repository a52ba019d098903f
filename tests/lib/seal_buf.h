/* tests/lib/seal_buf.h: peer packets in growing buffers, for tests that make or change them.
 * Peers seal into NNG's messages and open in place; see transport/link/seal.h. */
#ifndef DUN_TESTS_LIB_SEAL_BUF_H
#define DUN_TESTS_LIB_SEAL_BUF_H

#include "base/buf.h"
#include "transport/link/seal.h"

static inline void seal_to_buf(const struct seal_keyring *k, const struct seal_header *h,
                               struct dun_slice payload, struct dun_buf *out)
{
    size_t size = seal_size(k, h, payload.len);
    dun_buf_reserve(out, size);
    seal_close(k, h, payload, out->data + out->len);
    out->len += size;
}

/* Leaves @packet as it is; @out becomes the opened copy, into which @payload points. */
static inline dun_err seal_open_copy(const struct seal_keyring *k, const char *our_name,
                                     struct dun_slice packet, struct dun_buf *out,
                                     struct seal_header *h, struct dun_slice *payload)
{
    out->len = 0;
    dun_buf_slice(out, packet);
    return seal_open(k, our_name, out->data, out->len, h, payload);
}

#endif
