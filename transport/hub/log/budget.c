/* transport/hub/log/budget.c: see the header.
 * Channels and payers are known only by keyed hashes of 64 bits, so no name is stored again. If two
 * hashes collide, two channels count as one. The node enforces the budget in any case. */
#include "transport/hub/log/budget.h"

#include "base/alloc.h"
#include "base/assert.h"
#include "transport/codec/utf8.h"
#include "transport/hub/conn/session_io.h"

#include <sodium.h>

enum {
    SHARE = 16, /* see (2) and (3) */
    FORGET_TICK_MAX = 8192,
    FORGET_HOLD_MAX = 4, /* frees more than the longest name costs */
    LOG_EVERY_MS = 10000,
    LOG_USER_MAX = 64
};

struct account {
    struct dun_map_node node;
    uint64_t bytes; /* never 0: an account ends with its last channel */
};

struct charge {
    struct dun_map_node node;
    struct dun_list_node in_lingering; /* linked while holders is 0 */
    struct account *account;
    uint64_t released_ms;
    uint32_t bytes, holders;
};

static uint64_t hash_of(const uint8_t hash_key[16], struct dun_slice bytes)
{
    uint64_t hash;
    crypto_shorthash((uint8_t *)&hash, bytes.data, bytes.len, hash_key);
    return hash;
}

struct budget_payer budget_payer_of(const struct session *s)
{
    char id[HUB_CLIENT_ID_MAX];
    struct hub_client who = {0};
    if (s->proto->identify != NULL) s->proto->identify(s, id, &who);
    return (struct budget_payer){who.user, s->ip};
}

/* The hash of an address is inverted, so that no user id can stand for an address. */
uint64_t budget_payer_key(const struct budget_payer *payer, const uint8_t hash_key[16])
{
    if (payer->user.len != 0) return hash_of(hash_key, payer->user);
    return ~hash_of(hash_key, dun_slice(payer->ip.at, dun_ip_is_v4(&payer->ip) ? 16 : 8));
}

static struct charge *find_charge(const struct budget *b, uint64_t key)
{
    return DUN_ITEM(dun_map_get(&b->channels, key), struct charge, node);
}

static struct account *find_account(const struct budget *b, uint64_t key)
{
    return DUN_ITEM(dun_map_get(&b->accounts, key), struct account, node);
}

static void add_charge(struct budget *b, uint64_t key, uint64_t payer_key, uint32_t bytes)
{
    struct account *account = find_account(b, payer_key);
    if (account == NULL) {
        account = dun_calloc(1, sizeof *account);
        dun_map_insert(&b->accounts, &account->node, payer_key);
    }
    struct charge *c = dun_malloc(sizeof *c);
    *c = (struct charge){.account = account, .bytes = bytes, .holders = 1};
    dun_map_insert(&b->channels, &c->node, key);
    account->bytes += bytes;
    b->open_bytes += bytes;
}

static void forget_charge(struct budget *b, struct charge *c)
{
    DUN_ASSERT(c->holders == 0);
    DUN_ASSERT(c->account->bytes >= c->bytes && b->lingering_bytes >= c->bytes);
    b->lingering_bytes -= c->bytes;
    c->account->bytes -= c->bytes;
    if (c->account->bytes == 0) {
        dun_map_remove(&b->accounts, &c->account->node);
        dun_free(c->account);
    }
    dun_list_remove(&c->in_lingering);
    dun_map_remove(&b->channels, &c->node);
    dun_free(c);
}

/* Forgets the lingering channels that the node has closed or evicted by now. */
static void forget_lingering(struct budget *b, uint64_t now_ms, size_t count_max)
{
    DUN_LIST_EACH_SAFE (c, &b->lingering, struct charge, in_lingering) {
        bool evicted = b->open_bytes + b->lingering_bytes > b->max;
        if (count_max-- == 0 || (!evicted && now_ms < c->released_ms + BUDGET_LINGER_MS)) return;
        forget_charge(b, c);
    }
}

void budget_deinit(struct budget *b)
{
    forget_lingering(b, UINT64_MAX, SIZE_MAX);
    DUN_ASSERT(b->channels.count == 0 && b->accounts.count == 0);
    DUN_ASSERT(b->open_bytes == 0 && b->lingering_bytes == 0);
    dun_map_deinit(&b->channels);
    dun_map_deinit(&b->accounts);
}

static void log_full(struct budget *b, const struct budget_payer *payer, uint64_t paid,
                     uint64_t now_ms)
{
    if (!dun_log_due(&b->logged, now_ms, LOG_EVERY_MS)) return;
    char user[LOG_USER_MAX + 1], ip[DUN_IP_TEXT_MAX + 1];
    utf8_for_log(payer->user, user, sizeof user);
    dun_log(b->log, DUN_LOG_WARN,
            "edge_channels_full user=\"%s\" from=%s user_bytes=%llu open_bytes=%llu max_bytes=%llu "
            "why=\"this edge's budget has no room for this user's channels\" "
            "remedy=\"check what the user subscribes to, or raise store.max_memory at the voters\"",
            user, dun_ip_print(&payer->ip, ip), (unsigned long long)paid,
            (unsigned long long)b->open_bytes, (unsigned long long)b->max);
}

/* Decides (2) for a payer that has @paid bytes so far. */
static bool may_open(const struct budget *b, uint64_t paid, uint32_t bytes, bool lingers)
{
    uint64_t max = b->max, open = b->open_bytes + bytes;
    if (open + b->lingering_bytes <= max - max / 4) return true;
    /* A client that reconnects gets its channels back, but not those that (3) has just taken. */
    if (lingers && open <= max - 2 * (max / SHARE)) return true;
    return open <= max && paid <= (max - open) / SHARE;
}

bool budget_hold(struct budget *b, struct dun_slice channel, const struct budget_payer *payer,
                 uint64_t now_ms)
{
    uint64_t key = hash_of(b->hash_key, channel), payer_key = budget_payer_key(payer, b->hash_key);
    uint32_t bytes = BUDGET_CHANNEL_BYTES + (uint32_t)channel.len;
    bool held = true;
    b->lock(b->ctx);
    forget_lingering(b, now_ms, FORGET_HOLD_MAX);
    struct charge *c = find_charge(b, key);
    const struct account *account = find_account(b, payer_key);
    uint64_t paid = account == NULL ? 0 : account->bytes;
    if (c != NULL && c->holders != 0) {
        c->holders++;
    } else if (may_open(b, paid, bytes, c != NULL)) {
        if (c != NULL) forget_charge(b, c);
        add_charge(b, key, payer_key, bytes);
    } else {
        log_full(b, payer, paid, now_ms);
        held = false;
    }
    b->unlock(b->ctx);
    return held;
}

void budget_release(struct budget *b, struct dun_slice channel, uint64_t now_ms)
{
    uint64_t key = hash_of(b->hash_key, channel);
    b->lock(b->ctx);
    struct charge *c = find_charge(b, key);
    DUN_ASSERT(c != NULL && c->holders != 0);
    if (--c->holders == 0) {
        c->released_ms = now_ms;
        b->open_bytes -= c->bytes;
        b->lingering_bytes += c->bytes;
        dun_list_append(&b->lingering, &c->in_lingering);
    }
    b->unlock(b->ctx);
}

static bool is_nearly_full(const struct budget *b)
{
    uint64_t max = b->max;
    return b->open_bytes > max - max / SHARE;
}

bool budget_tick(struct budget *b, uint64_t now_ms)
{
    b->lock(b->ctx);
    forget_lingering(b, now_ms, FORGET_TICK_MAX);
    bool full = is_nearly_full(b);
    b->unlock(b->ctx);
    return full;
}

bool budget_reclaims(struct budget *b, struct dun_slice channel, const struct budget_payer *payer,
                     uint64_t now_ms)
{
    uint64_t key = hash_of(b->hash_key, channel), payer_key = budget_payer_key(payer, b->hash_key);
    b->lock(b->ctx);
    const struct charge *c = find_charge(b, key);
    /* If another worker holds the channel too, giving it back would free nothing. */
    bool reclaims = c != NULL && c->holders == 1 && c->account->node.hash == payer_key &&
                    c->account->bytes > b->max / SHARE && is_nearly_full(b);
    if (reclaims) log_full(b, payer, c->account->bytes, now_ms);
    b->unlock(b->ctx);
    return reclaims;
}
