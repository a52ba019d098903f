/* cluster/replicas.c: see the header. */
#include "cluster/replicas.h"

#include "base/assert.h"
#include "cluster/roster.h"

#include <string.h>

uint32_t replicas_find(const struct replicas *r, const char *name)
{
    for (uint32_t i = 0; i < r->count; i++)
        if (replica_in(r->used, i) && strcmp(r->names[i], name) == 0) return i;
    return REPLICA_NONE;
}

uint32_t replicas_add(struct replicas *r, const char *name)
{
    size_t len = strlen(name);
    DUN_ASSERT(len >= 1 && len <= DUN_NAME_MAX);
    uint32_t slot = replicas_find(r, name);
    if (slot != REPLICA_NONE) return slot;
    slot = 0;
    while (slot < REPLICA_NONE && replica_in(r->used, slot))
        slot++;
    if (slot == REPLICA_NONE) return slot;
    memcpy(r->names[slot], name, len + 1);
    r->tags[slot] = (uint32_t)(roster_name_hash(name, 0) >> 34); /* two bits are left for flags */
    r->used |= replica_bit(slot);
    r->added |= replica_bit(slot);
    if (slot == r->count) r->count++;
    return slot;
}

void replicas_remove(struct replicas *r, uint32_t slot)
{
    DUN_ASSERT(replica_in(r->used, slot) && slot != r->self);
    r->names[slot][0] = '\0';
    r->ids[slot] = (struct dun_id){0, 0};
    r->used &= ~replica_bit(slot);
    r->added &= ~replica_bit(slot);
    while (!replica_in(r->used, r->count - 1))
        r->count--;
}
