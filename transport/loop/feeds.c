/* transport/loop/feeds.c: what the threads of feeds (transport/source/feeds.h) need of the peer.
 * Why: a feed brings its messages itself, past the core. Only its generation is replicated: the
 * position of a channel that no client can name, see STORE_GENERATION_PREFIX.
 * (1) A generation is 0 or a hash of that channel's epoch and seq. So it changes when the channel
 * is published to, and also when the cluster has lost its memory of it: then nobody can tell how
 *     often the source changed, and the feed begins a new epoch. */
#include "store/internal_channels.h"
#include "transport/loop/loop_impl.h"

#include <sodium.h>
#include <stdio.h>

_Static_assert(sizeof STORE_GENERATION_PREFIX - 1 + LOOP_FEED_MAX <= DUN_CHANNEL_MAX,
               "it is a channel's name");

void loop_feed(void *loop, struct store_msg *const *msgs, uint32_t count, size_t bytes)
{
    struct loop *l = loop;
    struct loop_batch *b = loop_batch_create(count);
    memcpy(b->msgs, msgs, count * sizeof(struct store_msg *));
    b->count = count;
    b->bytes = bytes;
    feed_relay_send(l, b);
    sampler_add_messages(&l->sampler, msgs, count);
    mail_batch(&l->mail, b, atomic_load(&l->any_listeners));
}

void loop_feed_changed(void *loop)
{
    struct loop *l = loop;
    feed_relay_send(l, NULL);
    mail_force_workers(&l->mail, WORKER_FEEDS_CHANGED, 0);
}

void loop_replied(struct loop *l, struct node_reply r)
{
    /* Only a peer that reads the feed knows the epoch, and whether the record is a repeat. */
    if (r.epoch == 0 && l->config.feeds->begin_reading != NULL) r.seq = 0;
    mail_reply(&l->mail, &r);
}

void loop_completed(void *loop, const struct log_page *page)
{
    struct loop *l = loop;
    mail_pages(&l->mail, page, 1);
}

/* ---- generation ---- */

static struct dun_slice channel_of(struct dun_slice feed, char out[DUN_CHANNEL_MAX])
{
    size_t n = sizeof STORE_GENERATION_PREFIX - 1;
    DUN_ASSERT(feed.len <= LOOP_FEED_MAX);
    memcpy(out, STORE_GENERATION_PREFIX, n);
    memcpy(out + n, feed.data, feed.len);
    return dun_slice(out, n + feed.len);
}

static uint64_t hash_of(const struct store_position *pos)
{
    uint64_t in[2] = {pos->epoch, pos->seq}, out;
    static const uint8_t key[crypto_shorthash_KEYBYTES]; /* the same on every peer */
    _Static_assert(sizeof out == crypto_shorthash_BYTES, "");
    if (pos->seq == 0) return 0;
    crypto_shorthash((uint8_t *)&out, (const uint8_t *)in, sizeof in, key);
    return out == 0 ? 1 : out;
}

dun_err loop_generation(void *loop, struct dun_slice feed, uint64_t *out)
{
    struct loop *l = loop;
    char name[DUN_CHANNEL_MAX];
    struct dun_slice channel = channel_of(feed, name);
    uint32_t group = store_group_of(channel, l->config.group_count);
    pthread_rwlock_rdlock(&l->locks[group]);
    /* A log that lags may lack a raise, and an epoch from it would be a guess. */
    bool readable = atomic_load(&l->readable) && atomic_load(&l->service) == NODE_SERVES &&
                    !atomic_load(&l->lagging[group]);
    struct store_position pos = store_position(l->store, group, channel);
    pthread_rwlock_unlock(&l->locks[group]);
    if (log_is_unloaded(&pos)) loop_keep_open(l, channel);
    if (!readable || log_is_unloaded(&pos)) return DUN_E_UNREADY;
    *out = hash_of(&pos);
    return DUN_OK;
}

void loop_generation_raise(void *loop, struct dun_slice feed, uint64_t known)
{
    struct loop *l = loop;
    char name[DUN_CHANNEL_MAX], key[32];
    struct dun_slice channel = channel_of(feed, name);
    /* Peers that raise the same generation publish once, as their key is the same. */
    snprintf(key, sizeof key, "%llx", (unsigned long long)known);
    mail_publish(&l->mail, channel, dun_slice_str(key), dun_slice_str("0"));
}
