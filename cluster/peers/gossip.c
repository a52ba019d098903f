/* cluster/peers/gossip.c: what the gossip shows of one member. */
#include "cluster/peers/peers.h"

#include "base/name.h"

enum { UNREADABLE_MS = 20000 }; /* longer than a peer waits before it tries again */

bool gossip_read_live(const struct swim_member *m, struct meta *meta)
{
    return gossip_is_live(m) && meta_read(m->meta, meta);
}

bool gossip_find_live(const struct peers *peers, const char *name, struct meta *meta)
{
    struct swim_member m;
    return swim_find(peers->swim, name, &m) && gossip_read_live(&m, meta);
}

bool gossip_can_vote(const struct peers *peers, const char *name)
{
    struct meta meta;
    return gossip_find_live(peers, name, &meta) && releases_fit(peers, &meta.state) == RELEASE_FITS;
}

/* Excludes suspect members, whose metadata may be out of date. */
static bool find_alive(const struct peers *peers, const char *name, struct meta *meta)
{
    struct swim_member m;
    return swim_find(peers->swim, name, &m) && m.state == SWIM_ALIVE && meta_read(m.meta, meta);
}

bool gossip_holds_history(const struct peers *peers, const char *name)
{
    struct meta meta;
    return find_alive(peers, name, &meta) && meta.state.has_history;
}

const char *gossip_absence(const struct peers *peers, const char *name)
{
    struct swim_member m;
    bool known = swim_find(peers->swim, name, &m);
    if (known && gossip_is_live(&m)) return gossip_can_vote(peers, name) ? NULL : "other_version";
    if (strcmp(peers->unreadable, name) == 0 &&
        peers->shared->now_ms - peers->unreadable_ms < UNREADABLE_MS)
        return "other_version";
    return !known ? "not_found" : m.state == SWIM_DEAD ? "dead" : "left";
}

struct dun_slice gossip_version_of(const struct peers *peers, const char *name)
{
    struct meta meta;
    bool known = find_alive(peers, name, &meta) && dun_name_ok(meta.version);
    return known ? meta.version : dun_slice_str("unknown");
}
