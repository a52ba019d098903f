/* transport/codec/pem.h: reads the blocks of a PEM text (RFC 7468).
 * Why not OpenSSL alone: it skips in silence a block that is indented, follows a byte order mark, or
 * stands on one line. */
#ifndef DUN_TRANSPORT_CODEC_PEM_H
#define DUN_TRANSPORT_CODEC_PEM_H

#include "base/buf.h"

struct pem_block {
    char *label; /* NULL: the block is damaged */
    uint8_t *der;
    long len;
};

/* Appends the lines of @pem, without indentation, byte order marks and comments. */
void pem_tidy(struct dun_slice pem, struct dun_buf *out);
/* Takes the next block off *text, which pem_tidy() has made. *skipped is the text before the block.
 * Returns false if there is none; then *skipped is all the rest. */
bool pem_next(struct dun_slice *text, struct dun_slice *skipped, struct pem_block *out);
void pem_block_deinit(struct pem_block *b);

#endif
