/* cluster/view.h: the status and the view of a group.
 * Why apart: packets and the node's callers know these two, and nothing else of replication. */
#ifndef DUN_CLUSTER_VIEW_H
#define DUN_CLUSTER_VIEW_H

#include <stdbool.h>
#include <stdint.h>

enum vsr_status { VSR_RECOVERING, VSR_VIEW_CHANGE, VSR_NORMAL, VSR_STATUS_COUNT };

/* (era, configuration, number), ordered. An era is one unbroken history, and a configuration one set
 * of members. @num has the configuration in its upper half, and VR's view number in the lower.
 * Configurations count from 1. {0, 0} is "no view yet". */
struct vsr_view {
    uint64_t era, num;
};

enum { VSR_VIEW_NUMBER_BITS = 32 };

static inline uint64_t vsr_view_config(struct vsr_view v)
{
    return v.num >> VSR_VIEW_NUMBER_BITS;
}

static inline uint32_t vsr_view_number(struct vsr_view v)
{
    return (uint32_t)v.num;
}

static inline int vsr_view_cmp(struct vsr_view a, struct vsr_view b)
{
    if (a.era != b.era) return a.era < b.era ? -1 : 1;
    if (a.num != b.num) return a.num < b.num ? -1 : 1;
    return 0;
}

/* The same order, without the view number. */
static inline int vsr_config_cmp(struct vsr_view a, struct vsr_view b)
{
    a.num -= vsr_view_number(a);
    b.num -= vsr_view_number(b);
    return vsr_view_cmp(a, b);
}

#endif
