/* transport/codec/verdict_names.h: rewrites a backend's answer into its one strict spelling.
 * Why: backends are written against Centrifugo, whose JSON reader takes names in any case, base64
 * with line breaks, and unknown members of any type. The readers that answers share with tokens
 * must stay strict. */
#ifndef DUN_TRANSPORT_CODEC_VERDICT_NAMES_H
#define DUN_TRANSPORT_CODEC_VERDICT_NAMES_H

#include "base/buf.h"

/* Appends the valid JSON @body to @scratch, at the same length, and returns that copy. The
 * application's own data, and the names of channels, stay as they are. */
struct dun_slice verdict_names_normalize(struct dun_slice body, struct dun_buf *scratch);
/* The same for a grant by itself, such as the body of the server API's `subscribe`. */
struct dun_slice verdict_names_normalize_terms(struct dun_slice terms, struct dun_buf *scratch);

#endif
