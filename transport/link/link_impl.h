/* transport/link/link_impl.h: what the link's files share; for them only.
 * Threads: the one caller of link.h (3) owns the outgoing endpoints, its keys and the nonce; the
 * one receive callback of a plane owns that plane's windows and keys. The rest is constant after
 * link_create, atomic, or behind a lock named beside it. */
#ifndef DUN_TRANSPORT_LINK_IMPL_H
#define DUN_TRANSPORT_LINK_IMPL_H

#include "base/addr.h"
#include "base/list.h"
#include "base/map.h"
#include "transport/link/link.h"
#include "transport/link/link_note.h"
#include "transport/link/nng/link_gate.h"
#include "transport/link/seal.h"

#include <nng/nng.h>
#include <sodium.h>
#include <stdatomic.h>

enum {
    LINK_URL_MAX = DUN_ADDR_MAX + 16,
    LINK_WINDOWS_MAX = DUN_PEERS_MAX, /* senders whose counters a plane remembers */
    LINK_RECONNECT_MS_MIN = 10,
    LINK_RECONNECT_MS_MAX = 500,
    LINK_DOWN_QUEUE_MAX = 64, /* packets kept for an unconnected peer: a fresh few, not a flood */
    LINK_DIAL_MS_MAX = 1000,  /* dial anew after that; the kernel repeats a SYN after 1, 3, 7 s */
    LINK_IDLE_MS = 15000,     /* an address that does not answer is dialled no longer after that */
    LINK_QUIET_MS = 50, /* from the last use of a connection to its close; see link_out.c (3) */
    LINK_CLOSE_MS_MAX = 3000, /* link_destroy waits for NNG no longer than this */
};

_Static_assert((int)LINK_KEYS_MAX == (int)SEAL_KEYS_MAX, "one keyring");
_Static_assert((int)LINK_KEY_BYTES == (int)SEAL_KEY_BYTES, "one keyring");

/* The keys that one thread uses, without a lock: its own copy of link.keys. */
struct link_keys {
    struct seal_keyring ring;
    unsigned version; /* of the copy; 0: none yet */
};

/* What a plane has received from one sender. */
struct link_peer {
    struct dun_map_node node;
    uint64_t used; /* tick of the last packet */
    /* Its newest boot and one other. Two peers may use one name for a while, or a clock may have
     * gone back; both must be received until SWIM settles which of them keeps the name. */
    struct seal_window window, before;
    char name[DUN_NAME_MAX + 1];
};

/* One plane's listening side. */
struct link_in {
    struct link *link;
    enum link_plane plane;
    bool open;
    nng_socket sock;
    nng_aio *aio; /* one: NNG runs its callback serially, which keeps a sender's order */
    char addr[DUN_ADDR_MAX + 1];

    struct link_keys keys; /* receive callback only */
    struct dun_map peers;  /* likewise */
    uint64_t tick;
    struct link_gate gate;
};

/* One (plane, address) we send to. Freed only after its socket is closed, so
 * NNG's callbacks may hold it. */
struct link_end {
    struct dun_map_node node;
    struct link *link;
    enum link_plane plane;
    nng_socket sock;
    nng_dialer dialer;
    atomic_bool spent;    /* its connection broke: not to be used again */
    atomic_bool up;       /* connected; set by NNG's callbacks */
    pthread_mutex_t lock; /* guards closing, and on_lost runs under it */
    bool closing;         /* by us: its end is no loss */
    uint64_t used;        /* tick of the last send */
    uint64_t used_ms;     /* its time */
    uint64_t dial_ms;     /* dialling since */
    uint64_t retired_ms;  /* taken out of use */
    struct dun_slist_node retired;
    char addr[DUN_ADDR_MAX + 1]; /* as the caller wrote it */
};

struct link {
    char name[DUN_NAME_MAX + 1];
    bool sealed; /* there are keys */
    pthread_mutex_t keys_lock;
    struct seal_keyring keyring; /* under keys_lock; use link_keys() */
    atomic_uint keys_version;    /* of it; rises with each change */
    const struct dun_log *log;
    void *ctx;
    void (*on_packet)(void *ctx, enum link_plane plane, const char *from_name, uint64_t from_boot,
                      struct dun_slice bytes);
    void (*on_lost)(void *ctx, enum link_plane plane, const char *addr);
    uint8_t hash_key[crypto_shorthash_KEYBYTES];

    atomic_bool busy; /* somebody is in a call; owns what follows */
    struct link_keys keys;
    uint64_t boot;
    uint64_t counter[LINK_PLANES];
    uint8_t nonce[SEAL_NONCE_BYTES]; /* 16 random bytes, then a counter: never the same twice */
    struct dun_map ends;
    struct dun_slist retired; /* oldest first; to be closed when quiet */
    uint32_t retired_count;
    uint64_t tick, sweep_ms; /* the next look for endpoints that nobody uses */

    struct link_in in[LINK_PLANES];
    struct link_notes notes;
    struct {
        atomic_uint_fast64_t sent_packets, sent_bytes, received_packets, received_bytes,
            dropped_full, refused_seal, refused_replay, refused_malformed, refused_name;
    } stats;
};

static inline void link_count(atomic_uint_fast64_t *counter, uint64_t by)
{
    atomic_fetch_add_explicit(counter, by, memory_order_relaxed);
}

/* The callback of link.h (3) that this thread runs. */
enum link_callback { LINK_OUTSIDE, LINK_IN_PACKET, LINK_IN_LOST };
extern _Thread_local enum link_callback link_callback;

/* @mine belongs to this thread; copies the keys first if they have changed. */
const struct seal_keyring *link_keys(struct link *l, struct link_keys *mine);
/* Waits @ms, or until *stopping is set and @wake is signalled. The caller holds @lock. */
void link_pause(pthread_cond_t *wake, pthread_mutex_t *lock, const bool *stopping, uint32_t ms);
uint64_t link_hash(const struct link *l, uint8_t salt, const char *text);
const char *link_plane_name(enum link_plane plane);
void link_url(const struct dun_addr *a, char out[LINK_URL_MAX]); /* as NNG wants it */

/* link_in.c. Binds and starts to receive; on error nothing is left open. */
dun_err link_in_open(struct link_in *in, struct link *l, enum link_plane plane, const char *listen,
                     char *why, size_t why_size) DUN_MUST_USE;
/* No packet is delivered from @in once it returns. Fine on one never opened. */
void link_in_stop(struct link_in *in);
/* After link_in_stop and LINK_QUIET_MS. Fine on one never opened. */
void link_in_close(struct link_in *in);

/* link_out.c; see Threads above. Errors: DUN_E_CONFIG, DUN_E_DENIED, DUN_E_IO. */
dun_err link_out_get(struct link *l, enum link_plane plane, const char *addr,
                     struct link_end **out) DUN_MUST_USE;
/* Queues @msg and takes it, whatever the outcome. Errors: DUN_E_FULL, DUN_E_IO. */
dun_err link_out_send(struct link_end *e, nng_msg *msg) DUN_MUST_USE;
void link_out_forget(struct link *l, enum link_plane plane, const char *addr);
/* No on_lost is called once it returns; what is queued still goes out for a while. */
void link_out_stop(struct link *l);
/* After link_out_stop and LINK_QUIET_MS. */
void link_out_close_all(struct link *l);

#endif
