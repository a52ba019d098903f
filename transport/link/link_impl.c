/* transport/link/link_impl.c: keys, hashes and messages that both planes use. */
#include "transport/link/link_impl.h"

_Thread_local enum link_callback link_callback;

uint64_t link_hash(const struct link *l, const char *text)
{
    uint64_t h;
    _Static_assert(sizeof h == crypto_shorthash_BYTES, "64 bits");
    crypto_shorthash((unsigned char *)&h, (const unsigned char *)text, strlen(text), l->hash_key);
    return h;
}

const char *link_plane_name(enum node_plane plane)
{
    return plane == NODE_GOSSIP ? "gossip" : "replication";
}

const struct seal_keyring *link_keys(struct link *l, struct link_keys *mine)
{
    if (atomic_load(&l->keys_version) != mine->version) {
        struct aead *aead = mine->version == 0 && l->sealed ? aead_create() : mine->ring.aead;
        pthread_mutex_lock(&l->keys_lock);
        mine->ring = l->keyring;
        mine->ring.aead = aead;
        mine->version = atomic_load(&l->keys_version);
        pthread_mutex_unlock(&l->keys_lock);
    }
    return &mine->ring;
}

void link_keys_deinit(struct link_keys *mine)
{
    aead_destroy(mine->ring.aead);
    seal_keyring_deinit(&mine->ring);
}

dun_err link_parse_dial(const struct link *l, const char *addr, struct dun_addr *out)
{
    dun_err e = dun_addr_parse(addr, DUN_ADDR_CONNECT, out, NULL);
    if (e != DUN_OK) return e;
    return l->sealed || dun_addr_is_loopback(out) ? DUN_OK : DUN_E_DENIED;
}

void link_report_lost(const struct link *l, enum node_plane plane, const char *addr)
{
    link_callback = LINK_IN_LOST;
    l->events.lost(l->events.ctx, plane, addr);
    link_callback = LINK_OUTSIDE;
}
