/* cluster/format.c: see the header. */
#include "cluster/format.h"

#include "base/assert.h"

/* Release 0.3.0 draws odd ids. In a later id, the lowest byte is twice the level. */
enum { LEVEL_BYTE = 0xff };

static const uint8_t first_levels[FORMATS] = {
    [FORMAT_WIRE_7] = FORMAT_LEVEL_0_4,        [FORMAT_DISK_3] = FORMAT_LEVEL_0_4,
    [FORMAT_CLOCK_FLOOR] = FORMAT_LEVEL_0_4,   [FORMAT_RETENTION] = FORMAT_LEVEL_0_4,
    [FORMAT_STORE_RECORDS] = FORMAT_LEVEL_0_4, [FORMAT_CHOSEN] = FORMAT_LEVEL_0_4,
    [FORMAT_DELETIONS] = FORMAT_LEVEL_0_4,     [FORMAT_SESSIONS] = FORMAT_LEVEL_0_4,
    [FORMAT_RELAY_ASK] = FORMAT_LEVEL_0_4,     [FORMAT_BACKLOGS] = FORMAT_LEVEL_0_5,
    [FORMAT_STATE_USERS] = FORMAT_LEVEL_0_5,   [FORMAT_DISK_4] = FORMAT_LEVEL_0_5,
    [FORMAT_PRUNE] = FORMAT_LEVEL_0_5,         [FORMAT_WINDOWS] = FORMAT_LEVEL_0_5,
    [FORMAT_CHAINS] = FORMAT_LEVEL_0_5,        [FORMAT_ROUTES] = FORMAT_LEVEL_0_5,
};

bool format_is_allowed(enum format format, uint32_t level)
{
    DUN_ASSERT(format < FORMATS && first_levels[format] != FORMAT_LEVEL_NONE);
    return level >= first_levels[format];
}

struct dun_id format_make_cluster_id(uint64_t era, uint64_t random, uint32_t level)
{
    DUN_ASSERT(level != FORMAT_LEVEL_NONE && level <= FORMAT_LEVEL_MAX);
    if (level == FORMAT_LEVEL_0_3) return (struct dun_id){era, random | 1};
    return (struct dun_id){era, (random & ~(uint64_t)LEVEL_BYTE) | level << 1};
}

uint32_t format_level_at_founding(struct dun_id cluster)
{
    if (dun_id_is_none(cluster)) return FORMAT_LEVEL_NONE;
    return cluster.lo % 2 != 0 ? FORMAT_LEVEL_0_3 : (uint32_t)(cluster.lo & LEVEL_BYTE) >> 1;
}
