/* store/internal_channels.c: see the header. */
#include "store/internal_channels.h"

#include "store/store.h"

#include <stdio.h>

struct dun_slice store_internal_name(const char *prefix, uint32_t group, uint32_t group_count,
                                     char out[STORE_INTERNAL_NAME_MAX])
{
    for (uint32_t i = 0;; i++) {
        (void)snprintf(out, STORE_INTERNAL_NAME_MAX, "%s%u", prefix, i);
        if (store_group_of(dun_slice_str(out), group_count) == group) return dun_slice_str(out);
    }
}
