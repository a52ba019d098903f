/* cluster/peers/meta.c: what a peer says of itself in its SWIM metadata.
 * Why: peers learn each other's addresses from the gossip, and notice there if their voters or
 * their versions differ, before any of them replicates. */
#include "cluster/node_internal.h"

#include "base/assert.h"
#include "base/name.h"

enum {
    META_VERSION = 1,
    /* What is left of the metadata: version, two addresses, software version, hash, lengths,
     * and struct node_state. */
    META_STATE_MAX = 5 * (1 + (int)sizeof(uint64_t)) + 2 + 2 + DUN_ZONE_MAX,
    META_VOTERS_MAX = DUN_META_MAX - (1 + 2 * (2 + DUN_ADDR_MAX) + 2 + DUN_NAME_MAX + 1 +
                                      (int)sizeof(uint64_t) + 2 + META_STATE_MAX)
};

enum {
    META_REPLICATES = 1 << 0,
    META_HISTORY = 1 << 1,
    META_CANDIDATE = 1 << 2,
    META_EDGE = 1 << 3,
    META_SERVES_EDGES = 1 << 4,
    META_FEEDS_BEHIND = 1 << 5,
    META_UPGRADED = 1 << 6
};

void node_meta_write(const struct node *n, struct dun_buf *out)
{
    DUN_ASSERT(n->config.replication_addr != NULL);
    DUN_ASSERT(n->config.client_addr != NULL);
    char voters[META_VOTERS_MAX];
    size_t len = 0;
    for (uint32_t i = 0; i < n->file.count; i++) {
        const char *name = n->file.names[i];
        size_t part = strlen(name);
        if (len + part + 1 > sizeof voters) break; /* for people to read; may be cut */
        if (len != 0) voters[len++] = ',';
        memcpy(voters + len, name, part);
        len += part;
    }
    mp_write_uint(out, META_VERSION);
    mp_write_bytes(out, dun_slice_str(n->config.replication_addr));
    mp_write_bytes(out, dun_slice_str(n->config.client_addr));
    mp_write_bytes(out, dun_slice_str(n->config.version));
    mp_write_uint(out, n->cluster_hash);
    mp_write_bytes(out, dun_slice(voters, len));
    /* A reader ignores what follows the fields that it knows, so new ones go last. */
    mp_write_uint(out, n->state.features);
    mp_write_uint(out, node_features_agreed(n));
    mp_write_bool(out, n->state.ready);
    mp_write_uint(out, n->state.namespaces);
    mp_write_uint(out, (n->state.replicates ? META_REPLICATES : 0u) |
                           (n->state.has_history ? META_HISTORY : 0u) |
                           (n->state.candidate ? META_CANDIDATE : 0u) |
                           (n->state.edge ? META_EDGE : 0u) |
                           (n->state.serves_edges ? META_SERVES_EDGES : 0u) |
                           (n->state.feeds_behind ? META_FEEDS_BEHIND : 0u) |
                           (n->state.upgraded ? META_UPGRADED : 0u));
    mp_write_uint(out, n->state.choice);
    mp_write_bytes(out, dun_slice_str(n->config.zone != NULL ? n->config.zone : ""));
    mp_write_uint(out, n->identity.name_hash);
}

bool node_meta_read(struct dun_slice bytes, struct node_meta *m)
{
    struct mp_reader r = mp_reader(bytes);
    if (mp_read_uint(&r) != META_VERSION) return false;
    m->replication = mp_read_bytes(&r, DUN_ADDR_MAX);
    m->client = mp_read_bytes(&r, DUN_ADDR_MAX);
    m->version = mp_read_bytes(&r, DUN_NAME_MAX);
    m->cluster_hash = mp_read_uint(&r);
    m->voters = mp_read_bytes(&r, DUN_META_MAX);
    m->state = (struct node_state){0};
    m->zone = dun_slice("", 0);
    m->cluster_name_hash = 0;
    /* A peer without wire version 6 ends here. Its address and version still serve the operator. */
    if (mp_ok(&r) && !mp_at_end(&r)) {
        m->state.features = mp_read_uint(&r);
        (void)mp_read_uint(&r); /* the features that it takes as agreed */
        m->state.ready = mp_read_bool(&r);
        m->state.namespaces = mp_read_uint(&r);
        uint64_t flags = mp_read_uint(&r);
        m->state.replicates = (flags & META_REPLICATES) != 0;
        m->state.has_history = (flags & META_HISTORY) != 0;
        m->state.candidate = (flags & META_CANDIDATE) != 0;
        m->state.edge = (flags & META_EDGE) != 0;
        m->state.serves_edges = (flags & META_SERVES_EDGES) != 0;
        m->state.feeds_behind = (flags & META_FEEDS_BEHIND) != 0;
        m->state.upgraded = (flags & META_UPGRADED) != 0;
        m->state.choice = mp_read_uint(&r);
        m->zone = mp_read_bytes(&r, DUN_ZONE_MAX);
    }
    if (mp_ok(&r) && !mp_at_end(&r)) m->cluster_name_hash = mp_read_uint(&r); /* from 0.3.0 on */
    return mp_ok(&r);
}

struct dun_slice node_meta_version_of(const struct node *n, const char *name)
{
    struct swim_member m;
    struct node_meta meta;
    /* Only for a live peer does the gossip show the version that runs now. */
    bool known = swim_find(n->swim, name, &m) && m.state == SWIM_ALIVE &&
                 node_meta_read(m.meta, &meta) && dun_name_ok(meta.version);
    return known ? meta.version : dun_slice_str("unknown");
}

struct dun_slice node_meta_client_addr(struct dun_slice bytes)
{
    struct node_meta m;
    return node_meta_read(bytes, &m) ? m.client : dun_slice("", 0);
}

struct dun_slice node_meta_zone(struct dun_slice meta)
{
    struct node_meta m;
    return node_meta_read(meta, &m) ? m.zone : dun_slice("", 0);
}

bool node_meta_replicates(struct dun_slice meta)
{
    struct node_meta m;
    return node_meta_read(meta, &m) && m.state.replicates && m.state.has_history;
}

uint64_t node_meta_namespaces(struct dun_slice meta)
{
    struct node_meta m;
    return node_meta_read(meta, &m) ? m.state.namespaces : 0;
}
