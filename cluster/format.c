/* cluster/format.c: see the header. */
#include "cluster/format.h"

#include "base/assert.h"

enum { LEVEL_BYTE = 0xff }; /* The lowest byte of an id is twice the level. */

struct dun_id format_make_cluster_id(uint64_t era, uint64_t random, uint32_t level)
{
    DUN_ASSERT(level != FORMAT_LEVEL_NONE && level <= FORMAT_LEVEL_MAX);
    return (struct dun_id){era, (random & ~(uint64_t)LEVEL_BYTE) | level << 1};
}

uint32_t format_level_at_founding(struct dun_id cluster)
{
    return cluster.lo % 2 != 0 ? FORMAT_LEVEL_NONE : (uint32_t)(cluster.lo & LEVEL_BYTE) >> 1;
}
