/* cluster/peers/meta.c: encodes and decodes a peer's SWIM metadata.
 * Why: peers learn each other's addresses from the gossip. The metadata also shows whether their
 * voter lists or versions differ, before they start to replicate. */
#include "cluster/peers/meta.h"

#include "base/assert.h"
#include "base/name.h"
#include "cluster/credentials.h"

#include <stdio.h>

enum {
    META_VERSION = 1,
    META_ZONE_MAX = 31, /* release 0.5.0 reads no more */
    LENGTH_BYTES = 2,   /* before a short string */
    META_STATE_MAX = 5 * (1 + (int)sizeof(uint64_t)) + 2 + 2 + META_ZONE_MAX,
    /* The list of voters gets the room that all other fields leave. */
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
    META_STOPPING = 1 << 7,
    META_COPYING = 1 << 8,
    /* Two small numbers share the flags' field, with three bits each. */
    META_STORAGE_SHIFT = 9,
    META_WANTED_SHIFT = 12,
    META_NUMBER_MASK = 7,
    META_STOP_RESERVED = 1 << 15,
    META_DRAINED = 1 << 16,
    META_HOLDS_LESS = 1 << 17,
    META_INITIATES = 1 << 18,
    META_MEMORY_SHIFT = 23 /* the rest of the field */
};

/* Two fields hold a format level in their upper bits. Only releases up to 0.5.0 set lower ones. */
enum { META_LEVEL_SHIFT = 9 };

_Static_assert(DUN_VOTERS_MAX == (int)META_NUMBER_MASK, "three bits hold any number of voters");

/* The credentials get the room that is left, which only very long addresses make too small. */
static void write_credentials(const struct credentials *c, struct dun_buf *out)
{
    uint8_t bytes[CREDENTIALS_BYTES_MAX];
    if (out->len + LENGTH_BYTES >= DUN_META_MAX) return;
    size_t len =
        c == NULL ? 0 : credentials_encode(c, DUN_META_MAX - LENGTH_BYTES - out->len, bytes);
    mp_write_bytes(out, dun_slice(bytes, len));
}

/* A long name is cut, and ends in a hash, so that zones which begin alike stay apart. */
static void write_zone(const char *name, struct dun_buf *out)
{
    enum { KEPT = META_ZONE_MAX - 9 };
    char cut[META_ZONE_MAX + 1];
    (void)snprintf(cut, sizeof cut, "%.*s~%08x", KEPT, name, (uint32_t)roster_name_hash(name, 0));
    mp_write_bytes(out, dun_slice_str(strlen(name) <= META_ZONE_MAX ? name : cut));
}

/* A reader finds each field by its place, so one that does not fit ends the metadata.
 * The hash of the namespaces includes their defaults. It has a field that release 0.5.0 does not
 * read, because peers with the same file must not report a difference during an upgrade. */
static void write_optional(const struct local *local, const char *zone, struct dun_buf *out)
{
    bool has_more = local->state.namespaces != 0 || strlen(zone) > META_ZONE_MAX;
    if (local->config.credentials != NULL || has_more)
        write_credentials(local->config.credentials, out);
    if (!has_more || out->len + LENGTH_BYTES + strlen(zone) > DUN_META_MAX) return;
    mp_write_bytes(out, dun_slice_str(zone));
    if (out->len + 1 + sizeof(uint64_t) <= DUN_META_MAX)
        mp_write_uint(out, local->state.namespaces);
}

void meta_write(const struct groups *groups, struct dun_buf *out)
{
    const struct local *local = groups->local;
    const struct node_config *c = &local->config;
    const struct peer_state *state = &local->state;
    DUN_ASSERT(c->replication_addr != NULL);
    DUN_ASSERT(c->client_addr != NULL);
    char voters[META_VOTERS_MAX];
    size_t len = 0;
    for (uint32_t i = 0; i < local->file_voters.count; i++) {
        const char *name = local->file_voters.names[i];
        size_t part = strlen(name);
        if (len + part + 1 > sizeof voters) break;
        if (len != 0) voters[len++] = ',';
        memcpy(voters + len, name, part);
        len += part;
    }
    mp_write_uint(out, META_VERSION);
    mp_write_bytes(out, dun_slice_str(c->replication_addr));
    mp_write_bytes(out, dun_slice_str(c->client_addr));
    mp_write_bytes(out, dun_slice_str(c->version));
    mp_write_uint(out, local->file_hash);
    mp_write_bytes(out, dun_slice(voters, len));
    /* A reader ignores what follows the fields that it knows, so new ones go last. */
    mp_write_uint(out, state->level_max << META_LEVEL_SHIFT | state->serves_old_levels);
    mp_write_uint(out, state->level << META_LEVEL_SHIFT);
    mp_write_bool(out, state->ready);
    mp_write_uint(out, 0); /* Release 0.5.0 has its hash of the namespaces here. */
    mp_write_uint(
        out,
        (state->replicates ? META_REPLICATES : 0u) | (state->has_history ? META_HISTORY : 0u) |
            (state->candidate && !local->kept_out ? META_CANDIDATE : 0u) |
            (state->edge ? META_EDGE : 0u) | (state->serves_edges ? META_SERVES_EDGES : 0u) |
            (state->feeds_behind ? META_FEEDS_BEHIND : 0u) |
            (state->stopping ? META_STOPPING : 0u) | (state->copying ? META_COPYING : 0u) |
            (state->stop_reserved ? META_STOP_RESERVED : 0u) |
            (state->drained ? META_DRAINED : 0u) | (uint32_t)state->storage << META_STORAGE_SHIFT |
            (state->holds_less ? META_HOLDS_LESS : 0u) | (state->initiates ? META_INITIATES : 0u) |
            state->memory_kib << META_MEMORY_SHIFT | state->voters_wanted << META_WANTED_SHIFT);
    mp_write_uint(out, state->choice);
    const char *zone = c->zone != NULL ? c->zone : "";
    write_zone(zone, out);
    mp_write_uint(out, local->cluster_name_hash);
    write_optional(local, zone, out);
}

bool meta_read(struct dun_slice bytes, struct meta *m)
{
    struct mp_reader r = mp_reader(bytes);
    if (mp_read_uint(&r) != META_VERSION) return false;
    *m = (struct meta){.zone = dun_slice("", 0)};
    m->replication = mp_read_bytes(&r, DUN_ADDR_MAX);
    m->client = mp_read_bytes(&r, DUN_ADDR_MAX);
    m->version = mp_read_bytes(&r, DUN_NAME_MAX);
    m->cluster_hash = mp_read_uint(&r);
    m->voters = mp_read_bytes(&r, DUN_META_MAX);
    uint64_t level_max = mp_read_uint(&r);
    m->state.level_max = level_max >> META_LEVEL_SHIFT & FORMAT_LEVEL_MAX;
    m->state.serves_old_levels = level_max % (1 << META_LEVEL_SHIFT) != 0;
    m->state.level = mp_read_uint(&r) >> META_LEVEL_SHIFT & FORMAT_LEVEL_MAX;
    m->state.ready = mp_read_bool(&r);
    (void)mp_read_uint(&r); /* see write_optional() */
    uint64_t flags = mp_read_uint(&r);
    m->state.replicates = (flags & META_REPLICATES) != 0;
    m->state.has_history = (flags & META_HISTORY) != 0;
    m->state.candidate = (flags & META_CANDIDATE) != 0;
    m->state.edge = (flags & META_EDGE) != 0;
    m->state.serves_edges = (flags & META_SERVES_EDGES) != 0;
    m->state.feeds_behind = (flags & META_FEEDS_BEHIND) != 0;
    m->state.stopping = (flags & META_STOPPING) != 0;
    m->state.copying = (flags & META_COPYING) != 0;
    m->state.stop_reserved = (flags & META_STOP_RESERVED) != 0;
    m->state.drained = (flags & META_DRAINED) != 0;
    m->state.holds_less = (flags & META_HOLDS_LESS) != 0;
    m->state.initiates = (flags & META_INITIATES) != 0;
    m->state.memory_kib = flags >> META_MEMORY_SHIFT;
    uint64_t storage = flags >> META_STORAGE_SHIFT & META_NUMBER_MASK;
    if (storage <= STORAGE_ALWAYS) m->state.storage = (enum storage_mode)storage;
    m->state.voters_wanted = flags >> META_WANTED_SHIFT & META_NUMBER_MASK;
    m->state.choice = mp_read_uint(&r);
    m->zone = mp_read_bytes(&r, META_ZONE_MAX);
    m->cluster_name_hash = mp_read_uint(&r);
    if (mp_ok(&r) && !mp_at_end(&r)) m->credentials = mp_read_bytes(&r, DUN_META_MAX);
    m->zone_name = mp_ok(&r) && !mp_at_end(&r) ? mp_read_bytes(&r, DUN_ZONE_MAX) : m->zone;
    if (mp_ok(&r) && !mp_at_end(&r)) m->state.namespaces = mp_read_uint(&r);
    return mp_ok(&r);
}

struct dun_slice node_meta_client_addr(struct dun_slice bytes)
{
    struct meta m;
    return meta_read(bytes, &m) ? m.client : dun_slice("", 0);
}

struct dun_slice node_meta_zone(struct dun_slice meta)
{
    struct meta m;
    return meta_read(meta, &m) ? m.zone_name : dun_slice("", 0);
}

struct dun_slice node_meta_version(struct dun_slice meta)
{
    struct meta m;
    if (!meta_read(meta, &m) || !dun_name_ok(m.version)) return dun_slice_str("unknown");
    return dun_slice_take(&m.version, '+'); /* the commit follows */
}

uint32_t node_meta_level_max(struct dun_slice meta)
{
    struct meta m;
    return meta_read(meta, &m) ? m.state.level_max : FORMAT_LEVEL_NONE;
}

bool node_meta_replicates(struct dun_slice meta)
{
    struct meta m;
    return meta_read(meta, &m) && m.state.replicates && m.state.has_history;
}

uint64_t node_meta_namespaces(struct dun_slice meta)
{
    struct meta m;
    return meta_read(meta, &m) ? m.state.namespaces : 0;
}

bool node_meta_is_edge(struct dun_slice meta)
{
    struct meta m;
    return meta_read(meta, &m) && m.state.edge;
}

bool node_meta_is_ready(struct dun_slice meta)
{
    struct meta m;
    return meta_read(meta, &m) && m.state.ready;
}

bool node_meta_is_drained(struct dun_slice meta)
{
    struct meta m;
    return meta_read(meta, &m) && m.state.drained;
}

bool node_meta_is_stopping(struct dun_slice meta)
{
    struct meta m;
    return meta_read(meta, &m) && m.state.stopping;
}
