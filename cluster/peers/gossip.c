/* cluster/peers/gossip.c: what the gossip shows of one member. */
#include "cluster/peers/peers.h"

#include "base/name.h"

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
    return gossip_find_live(peers, name, &meta) && (meta.state.features & WIRE_VERSION_6) != 0;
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

struct dun_slice gossip_version_of(const struct peers *peers, const char *name)
{
    struct meta meta;
    bool known = find_alive(peers, name, &meta) && dun_name_ok(meta.version);
    return known ? meta.version : dun_slice_str("unknown");
}
