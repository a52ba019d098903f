/* cluster/peers/disks.c: finds the voters whose disks are much slower than those of a majority.
 * Why: a primary syncs each view before it speaks, and takes no publish while its backlog is full. So
 * such a voter should lead no group. If all disks are slow, moving the groups would only add syncs.
 * Each peer judges its own disk, by the times in the others' headers. So all agree on the result.
 * A replica whose disk hangs still sends heartbeats, so its headers say that too. The others then count
 * on it no more than on a dead one. */
#include "cluster/peers/peers.h"

#include "cluster/rules.h"

enum {
    SLOW_MS = 1000, /* for a batch */
    SLOW_FACTOR = 4,
};

uint64_t disks_flags(const struct peers *peers)
{
    const struct vsr_shared *shared = peers->shared;
    return groups_disk_wait_ms(peers->groups) / WIRE_DISK_UNIT_MS << WIRE_DISK_SHIFT |
           (replica_in(shared->slow_disks, shared->replicas.self) ? WIRE_SLOW_DISK : 0U) |
           (groups_disk_hung_ms(peers->groups) != 0 ? WIRE_HUNG_DISK : 0U);
}

void disks_note_header(struct contact *p, const struct wire_header *h)
{
    uint64_t flags = h->flags;
    if (h->sent_ms < p->sent_ms) return; /* a newer packet has overtaken this one */
    p->disk_ms = (uint64_t)(uint32_t)(flags >> WIRE_DISK_SHIFT) * WIRE_DISK_UNIT_MS;
    p->slow_disk = (flags & WIRE_SLOW_DISK) != 0;
    p->hung_disk = RULE(HUNG_DISK_IS_ABSENT) && (flags & WIRE_HUNG_DISK) != 0;
}

/* Our own slot is never usable. */
static bool is_other_voter(const struct peers *peers, uint32_t slot)
{
    return peers->shared->usable[slot] && replica_in(peers->groups->voter_slots, slot);
}

/* Returns 0 if no majority is usable. */
static uint64_t quorum_disk_ms(const struct peers *peers, uint64_t own_ms)
{
    const struct replicas *replicas = &peers->shared->replicas;
    uint64_t sorted[REPLICA_SLOTS] = {own_ms};
    uint32_t count = replica_in(peers->groups->voter_slots, replicas->self);
    uint32_t last_needed = peers->groups->voters.count / 2;
    for (uint32_t i = 0; i < replicas->count; i++) {
        if (!is_other_voter(peers, i)) continue;
        uint64_t ms = peers->contacts[i].disk_ms;
        uint32_t at = count++;
        for (; at > 0 && sorted[at - 1] > ms; at--)
            sorted[at] = sorted[at - 1];
        sorted[at] = ms;
    }
    return last_needed < count ? sorted[last_needed] : 0;
}

void disks_compare(struct peers *peers)
{
    struct vsr_shared *shared = peers->shared;
    uint64_t own_ms = groups_disk_wait_ms(peers->groups), self = replica_bit(shared->replicas.self);
    bool was_slow = (shared->slow_disks & self) != 0;
    uint32_t faster = 0;
    shared->quorum_disk_ms =
        quorum_disk_ms(peers, own_ms - own_ms % WIRE_DISK_UNIT_MS); /* as the others */
    shared->slow_disks = 0;
    shared->hung_disks = groups_disk_hung_ms(peers->groups) != 0 ? self : 0;
    for (uint32_t i = 0; i < shared->replicas.count; i++) {
        const struct contact *p = &peers->contacts[i];
        if (p->hung_disk && (shared->fresh[i] || contact_is_mutual(peers, i)))
            shared->hung_disks |= replica_bit(i);
        /* A peer that group 0 has replaced may still lead other groups. */
        if (p->slow_disk && shared->usable[i]) shared->slow_disks |= replica_bit(i);
        if (!is_other_voter(peers, i)) continue;
        faster += !p->hung_disk && p->disk_ms * SLOW_FACTOR <= own_ms;
    }
    if (own_ms < SLOW_MS || faster <= peers->groups->voters.count / 2) return;
    shared->slow_disks |= self;
    /* A write that hangs has a line of its own, and other disks may have begun to hang with it. */
    if (was_slow || own_ms >= JOURNAL_HUNG_MS ||
        !dun_log_due(&peers->slow_disk_log, shared->now_ms, CONTACT_WARN_MS))
        return;
    dun_log(shared->log, DUN_LOG_WARN,
            "disk_lags name=%s ms=%llu why=\"the disks of a majority are much faster, so they take "
            "over this peer's groups\" remedy=\"check the disk, and what else uses it\"",
            peers->local->name, (unsigned long long)own_ms);
}

bool disks_work_without_ours(const struct peers *peers)
{
    const struct vsr_shared *shared = peers->shared;
    return replica_in(shared->slow_disks, shared->replicas.self) &&
           shared->quorum_disk_ms < SLOW_MS;
}

bool disks_hang_at(const struct peers *peers, const char *name)
{
    return replica_in(peers->shared->hung_disks, replicas_find(&peers->shared->replicas, name));
}

bool disks_cost_majority(const struct peers *peers)
{
    const struct vsr_shared *shared = peers->shared;
    uint32_t heard = 0, storing = 0, half = peers->groups->voters.count / 2;
    for (uint32_t i = 0; i < shared->replicas.count; i++) {
        if (!replica_in(peers->groups->voter_slots, i) || !contact_is_mutual(peers, i)) continue;
        heard++;
        storing += i == shared->replicas.self ? groups_disk_hung_ms(peers->groups) == 0
                                              : !replica_in(shared->hung_disks, i);
    }
    return heard > half && storing <= half;
}
