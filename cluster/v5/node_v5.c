/* cluster/v5/node_v5.c: see the header. */
#include "cluster/node_internal.h"

#include "base/assert.h"
#include "cluster/v5/rules.h"

bool node_v5_votes(const struct node *n, uint32_t slot)
{
    return slot < n->shared.listed.count && !n->all_sealed;
}

bool node_v5_speaks_to(const struct node *n, uint32_t slot)
{
    const struct node_peer *p = &n->peers[slot];
    if (!node_v5_votes(n, slot) || p->all_sealed) return false;
    if (!node_peer_speaks_6(n, slot)) return !n->shared.sealed;
    /* Two lists that differ must not found a cluster. Once there is one, no list counts. */
    return p->cluster_hash == n->cluster_hash ||
           (p->cluster_hash != 0 && !n->shared.sealed && !p->sealed);
}

void node_v5_write_header(const struct node *n, struct wire_header *h)
{
    const struct vsr_shared *shared = &n->shared;
    h->version = WIRE_VERSION_OLDEST;
    h->cluster = n->cluster_hash;
    h->reaches = shared->reaches[shared->replicas.self] & (replica_bit(shared->listed.count) - 1);
    h->hears = replica_bit(shared->replicas.self);
    for (uint32_t i = 0; i < shared->listed.count; i++) {
        h->boots[i] = shared->boots[i];
        if (shared->fresh[i]) h->hears |= replica_bit(i);
    }
}

/* A life's boot id is true whoever reports it; a mark may be out of date. And two voters that
 * declared each other gone must learn of it, although neither accepts the other's packets. */
static void take_boots(struct node *n, uint32_t from, uint64_t from_boot,
                       const struct wire_header *h)
{
    const struct vsr_shared *shared = &n->shared;
    bool may_mark = rules_life_may_mark(from_boot, shared->boots[from]);
    bool to_this_life = h->to_boot == shared->boots[shared->replicas.self];
    for (uint32_t i = 0; i < shared->listed.count; i++)
        if (i == shared->replicas.self || rules_boot_is_news(h->boots[i], to_this_life, may_mark))
            node_peer_boot(n, i, h->boots[i]);
}

dun_err node_v5_read_header(struct node *n, uint32_t from, uint64_t from_boot,
                            const struct wire_header *h)
{
    struct vsr_shared *shared = &n->shared;
    struct node_peer *p = &n->peers[from];
    bool same_list = h->cluster == n->cluster_hash && from < shared->listed.count &&
                     strcmp(shared->listed.names[from], shared->replicas.names[from]) == 0;
    if (!same_list && !shared->sealed && !p->sealed) {
        if (shared->listed.count == 0) return DUN_E_DENIED;
        node_warn(n, &p->warned,
                  "cluster_mismatch peer=%s why=\"it has other voters or another number of "
                  "groups\" remedy=\"give all peers the same voters list\"",
                  shared->replicas.names[from]);
        return DUN_E_CONFLICT;
    }
    if (same_list && h->boots[from] != from_boot) return DUN_E_MALFORMED;
    node_peer_boot(n, from, from_boot);
    if (!same_list || (shared->sealed && !node_peer_speaks_6(n, from))) {
        p->hello_due = true; /* its header shows that the cluster is past version 5 */
        return DUN_E_STALE;
    }
    if (!n->all_sealed) take_boots(n, from, from_boot, h);
    if (!rules_life_counts(from_boot, shared->boots[from])) return DUN_E_STALE;
    shared->no_boots = false;
    shared->same_boots =
        memcmp(h->boots, shared->boots, shared->listed.count * sizeof *h->boots) == 0;
    return DUN_OK;
}

/* ---- marks ---- */

bool node_v5_marked(const struct node *n, uint32_t slot)
{
    return node_v5_votes(n, slot) && vsr_gone(&n->shared, slot);
}

uint64_t node_v5_boot(struct node *n, uint32_t slot, uint64_t boot)
{
    struct vsr_shared *shared = &n->shared;
    if (!node_v5_votes(n, slot)) return boot;
    /* It may still hold the history that we have given up, so it is gone too, and starts again. */
    if (boot % 2 == 0 && vsr_gone(shared, slot) &&
        !rules_life_follows_mark(boot, shared->boots[slot]))
        boot = vsr_mark_above(shared, boot);
    if (boot % 2 == 0 || !vsr_gone(shared, slot)) shared->marks_renewed = false;
    return boot;
}

/* The boot id below which every run of @voter counts as gone. It is a year above any boot we know,
 * because a run that nobody here remembers may have had a clock ahead of ours. If we know no boot,
 * that run may even have begun above an earlier mark, so the new one is decades above our clock.
 * The voter's next run begins above the mark. Each mark takes only a part of the ids that are left,
 * so a voter can be declared gone again and again. */
static uint64_t gone_mark(struct node *n, uint32_t voter)
{
    DUN_ASSERT(!vsr_gone(&n->shared, voter));
    static const uint64_t year = (uint64_t)365 * 24 * 3600 * 1000 << WIRE_BOOT_CHANCE_BITS;
    uint64_t mark = n->shared.boots[voter], now = n->shared.wall_ms << WIRE_BOOT_CHANCE_BITS;
    if (now > mark && now < WIRE_BOOT_MAX) mark = now;
    uint64_t part = (WIRE_BOOT_MAX - mark) / 16;
    if (n->shared.boots[voter] != 0 && part > year) part = year;
    return vsr_mark_above(&n->shared, mark + part);
}

void node_v5_forget(struct node *n, uint32_t slot)
{
    DUN_ASSERT(slot != n->shared.replicas.self);
    if (node_v5_votes(n, slot) && !vsr_gone(&n->shared, slot))
        node_peer_boot(n, slot, gone_mark(n, slot));
}
