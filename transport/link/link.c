/* transport/link/link.c: see the header. */
#include "base/alloc.h"
#include "base/assert.h"
#include "base/clock.h"
#include "base/name.h"
#include "transport/link/link_impl.h"
#include "transport/link/nng/link_err.h"

#include <stdio.h>
#include <time.h>

_Thread_local enum link_callback link_callback;

uint64_t link_hash(const struct link *l, uint8_t salt, const char *text)
{
    uint64_t h;
    _Static_assert(sizeof h == crypto_shorthash_BYTES, "64 bits");
    crypto_shorthash((unsigned char *)&h, (const unsigned char *)text, strlen(text), l->hash_key);
    return h + salt;
}

const char *link_plane_name(enum link_plane plane)
{
    return plane == LINK_GOSSIP ? "gossip" : "replication";
}

void link_url(const struct dun_addr *a, char out[LINK_URL_MAX])
{
    static const char scheme[] = "tcp://";
    strcpy(out, scheme);
    dun_addr_print(a->host, a->port, out + sizeof scheme - 1, LINK_URL_MAX - (sizeof scheme - 1));
}

const struct seal_keyring *link_keys(struct link *l, struct link_keys *mine)
{
    if (atomic_load(&l->keys_version) != mine->version) {
        pthread_mutex_lock(&l->keys_lock);
        mine->ring = l->keyring;
        mine->version = atomic_load(&l->keys_version);
        pthread_mutex_unlock(&l->keys_lock);
    }
    return &mine->ring;
}

dun_err link_set_keys(struct link *l, const uint8_t (*keys)[LINK_KEY_BYTES], uint32_t count)
{
    if (!l->sealed || count == 0 || count > LINK_KEYS_MAX) return DUN_E_CONFIG;
    pthread_mutex_lock(&l->keys_lock);
    seal_keyring_init(&l->keyring, keys, count);
    atomic_fetch_add(&l->keys_version, 1);
    pthread_mutex_unlock(&l->keys_lock);
    return DUN_OK;
}

static dun_err config_check(const struct link_config *c, char *why, size_t why_size)
{
    DUN_ASSERT(c->on_packet != NULL && c->on_lost != NULL);
    if (!dun_name_ok(dun_slice_str(c->name))) {
        snprintf(why, why_size,
                 "name is not usable: set name to 1 to %d letters, digits or other printable "
                 "ASCII without blanks, commas and quotes",
                 DUN_NAME_MAX);
        return DUN_E_CONFIG;
    }
    if (c->key_count > LINK_KEYS_MAX) {
        snprintf(why, why_size, "%u cluster keys, but at most %d are used: remove the oldest",
                 c->key_count, LINK_KEYS_MAX);
        return DUN_E_CONFIG;
    }
    return DUN_OK;
}

dun_err link_create(struct link **out, const struct link_config *c, char *why, size_t why_size)
{
    DUN_ASSERT(why_size >= 256);
    dun_err e = config_check(c, why, why_size);
    if (e != DUN_OK) return e;
    if (sodium_init() < 0) {
        snprintf(why, why_size, "no random bytes from this host (libsodium does not start)");
        return DUN_E_IO;
    }
    struct link *l = dun_calloc(1, sizeof *l);
    strcpy(l->name, c->name);
    l->log = c->log;
    l->ctx = c->ctx;
    l->on_packet = c->on_packet;
    l->on_lost = c->on_lost;
    l->boot = c->boot;
    l->sealed = c->key_count != 0;
    pthread_mutex_init(&l->keys_lock, NULL);
    seal_keyring_init(&l->keyring, c->keys, c->key_count);
    atomic_init(&l->keys_version, 1);
    randombytes_buf(l->hash_key, sizeof l->hash_key);
    randombytes_buf(l->nonce, sizeof l->nonce);
    link_notes_init(&l->notes);
    for (int p = 0; p < LINK_PLANES; p++) {
        e = link_in_open(&l->in[p], l, (enum link_plane)p, c->listen[p], why, why_size);
        if (e != DUN_OK) goto fail;
    }
    if (c->key_count == 0)
        dun_log(l->log, DUN_LOG_WARN,
                "link_unsealed why=\"there is no cluster key, so only peers on this host are "
                "accepted\" remedy=\"make one with `dunlin keygen`; set cluster.key_file\"");
    *out = l;
    return DUN_OK;
fail:
    link_destroy(l);
    DUN_ASSERT(e != DUN_OK);
    return e;
}

static void *close_all(void *arg)
{
    struct link *l = arg;
    link_out_close_all(l);
    for (int p = 0; p < LINK_PLANES; p++)
        link_in_close(&l->in[p]);
    link_notes_deinit(&l->notes);
    seal_keyring_deinit(&l->keyring);
    seal_keyring_deinit(&l->keys.ring);
    for (int p = 0; p < LINK_PLANES; p++)
        seal_keyring_deinit(&l->in[p].keys.ring);
    pthread_mutex_destroy(&l->keys_lock);
    dun_free(l);
    return NULL;
}

/* Connections must be quiet before they are closed, see link_out.c (3); the pause also lets the
 * last packets leave. If NNG gets stuck all the same, leak the memory: a peer that cannot stop is
 * worse. */
void link_destroy(struct link *l)
{
    if (l == NULL) return;
    const struct dun_log *log = l->log;
    link_out_stop(l);
    for (int p = 0; p < LINK_PLANES; p++)
        link_in_stop(&l->in[p]);
    struct timespec quiet = {0, LINK_QUIET_MS * 1000000L}, until;
    nanosleep(&quiet, NULL);

    pthread_t closer;
    int rc = pthread_create(&closer, NULL, close_all, l);
    DUN_ASSERT(rc == 0);
    clock_gettime(CLOCK_REALTIME, &until);
    until.tv_sec += LINK_CLOSE_MS_MAX / 1000;
    if (pthread_timedjoin_np(closer, NULL, &until) == 0) return;
    pthread_detach(closer);
    dun_log(log, DUN_LOG_ERROR,
            "link_stuck why=\"the peer connections did not close in %d ms\" remedy=\"none is "
            "needed: the process ends without them\"",
            LINK_CLOSE_MS_MAX);
}

bool link_other_key(struct link *l, const char *name)
{
    return link_note_other_key(&l->notes, name, dun_clock_mono_ms());
}

const char *link_addr(const struct link *l, enum link_plane plane)
{
    DUN_ASSERT(plane < LINK_PLANES);
    return l->in[plane].addr;
}

static void enter(struct link *l)
{
    DUN_ASSERT(link_callback != LINK_IN_LOST);
    bool busy = atomic_exchange(&l->busy, true);
    DUN_ASSERT(!busy); /* one caller at a time */
}

static void leave(struct link *l)
{
    atomic_store(&l->busy, false);
}

static dun_err seal_and_send(struct link *l, enum link_plane plane, const char *addr,
                             const char *to_name, struct dun_slice bytes)
{
    if (bytes.len > DUN_PACKET_MAX) return DUN_E_TOO_BIG;
    if (to_name[0] != '\0' && !dun_name_ok(dun_slice_str(to_name))) return DUN_E_CONFIG;
    struct link_end *end;
    dun_err e = link_out_get(l, plane, addr, &end);
    if (e != DUN_OK) return e;

    struct seal_header h = {
        .plane = (uint8_t)plane, .boot = l->boot, .counter = ++l->counter[plane]};
    strcpy(h.from, l->name);
    strcpy(h.to, to_name);
    sodium_increment(l->nonce + 16, sizeof l->nonce - 16);
    memcpy(h.nonce, l->nonce, sizeof h.nonce);
    nng_msg *msg;
    const struct seal_keyring *keys = link_keys(l, &l->keys);
    e = link_err(nng_msg_alloc(&msg, seal_size(keys, &h, bytes.len)));
    if (e != DUN_OK) return e;
    seal_close(keys, &h, bytes, nng_msg_body(msg));

    e = link_out_send(end, msg);
    if (e == DUN_E_FULL) link_count(&l->stats.dropped_full, 1);
    if (e != DUN_OK) return e;
    link_count(&l->stats.sent_packets, 1);
    link_count(&l->stats.sent_bytes, bytes.len);
    return DUN_OK;
}

dun_err link_send(struct link *l, enum link_plane plane, const char *addr, const char *to_name,
                  struct dun_slice bytes)
{
    DUN_ASSERT(plane < LINK_PLANES);
    enter(l);
    dun_err e = seal_and_send(l, plane, addr, to_name, bytes);
    leave(l);
    return e;
}

void link_forget(struct link *l, const char *addr)
{
    enter(l);
    for (int p = 0; p < LINK_PLANES; p++)
        link_out_forget(l, (enum link_plane)p, addr);
    leave(l);
}

void link_set_boot(struct link *l, uint64_t boot)
{
    enter(l);
    DUN_ASSERT(boot >= l->boot); /* receivers refuse an older one for good */
    l->boot = boot;
    leave(l);
}

void link_stats(const struct link *l, struct link_stats *out)
{
#define READ(field) \
    .field = atomic_load_explicit((atomic_uint_fast64_t *)&l->stats.field, memory_order_relaxed)
    *out = (struct link_stats){
        READ(sent_packets),   READ(sent_bytes),        READ(received_packets),
        READ(received_bytes), READ(dropped_full),      READ(refused_seal),
        READ(refused_replay), READ(refused_malformed), READ(refused_name),
    };
#undef READ
}
