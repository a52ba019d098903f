/* store/defrag.h: moves messages out of the arena's sparse regions (base/arena.h).
 * Why: eviction spares scattered messages, such as last values and each channel's newest. The holes
 * between them would stay resident, and each change to larger messages would add more.
 * (1) A message moves only if defrag.c can replace every reference to it. So whatever else holds
 *     messages for long must be added there, or it pins their pages.
 * (2) A move changes no logical state and no count of bytes.
 * Only the files of store/ may include this. Both functions take guards. */
#ifndef DUN_STORE_DEFRAG_H
#define DUN_STORE_DEFRAG_H

#include "store/state/store_state.h"

/* Works in proportion to the size of the new message @m, which may be NULL. So no flood outruns it. */
void store_defrag_after(struct store *s, const struct store_msg *m);
/* Works for about a millisecond at most. Call it for each group about once a second. */
void store_defrag_tick(struct store *s, uint32_t group);

#endif
