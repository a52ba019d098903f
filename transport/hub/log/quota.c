/* transport/hub/log/quota.c: see the header.
 * The reply to a publish says whether it created a channel. Only when a limit is reached do we look
 * up whether the channel exists; if it does, the client may still publish to it. Publishes in flight
 * count as new channels, so a client cannot exceed its limit with one burst. The server API is not
 * limited: it is for the operator.
 * Payers are counted in a count-min sketch, which has a fixed size for any number of users. It never
 * counts too little, and on average at most 1/COLUMNS of the namespace's channels too much. */
#include "transport/hub/log/quota.h"

#include "base/alloc.h"
#include "transport/codec/utf8.h"
#include "transport/hub/log/budget.h"
#include "transport/hub/log/log.h"
#include "transport/hub/options.h"

enum {
    MODEST_SHARE = 1024, /* see (2) */
    RESERVE_SHARE = 16,  /* see (3) */
    ROWS = 3,
    COLUMNS = 4096,
    LOG_USER_MAX = 64
};

enum cause { CAUSE_CLIENT, CAUSE_PAYER, CAUSE_NAMESPACE, CAUSES };

/* The minute is in the high half and the count in the low, so nothing has to be cleared. */
typedef atomic_uint_least64_t minute_count;

struct usage {
    minute_count channels, reserve, reserve_used;
    minute_count refusals[CAUSES];
    minute_count payers[ROWS][COLUMNS];
};

/* Only the pages of namespaces in which clients create channels ever take memory. */
struct quota_ledger {
    uint8_t hash_key[crypto_shorthash_KEYBYTES];
    struct usage namespaces[DUN_NAMESPACES_MAX];
};

struct quota_ledger *quota_ledger_create(const uint8_t hash_key[crypto_shorthash_KEYBYTES])
{
    struct quota_ledger *ledger = dun_calloc(1, sizeof *ledger);
    memcpy(ledger->hash_key, hash_key, sizeof ledger->hash_key);
    return ledger;
}

/* ---- counts of the current minute ---- */

static uint32_t minute_of(const struct hub *h)
{
    return (uint32_t)(h->now_ms / 60000);
}

/* Another worker may be in the next minute already. Its count then stands. */
static uint64_t in_this_minute(const struct hub *h, uint64_t stored)
{
    uint64_t zero = (uint64_t)minute_of(h) << 32;
    return stored > zero ? stored : zero;
}

static uint32_t count_get(const struct hub *h, const minute_count *count)
{
    return (uint32_t)in_this_minute(h, atomic_load_explicit(count, memory_order_relaxed));
}

/* Returns the new count. */
static uint32_t count_add(const struct hub *h, minute_count *count)
{
    uint64_t old = atomic_load_explicit(count, memory_order_relaxed), next;
    do
        next = in_this_minute(h, old) + 1;
    while (!atomic_compare_exchange_weak(count, &old, next));
    return (uint32_t)next;
}

static uint32_t client_count(const struct session *s)
{
    return s->extra->begun.window == minute_of(s->hub) ? s->extra->begun.used : 0;
}

static uint32_t payer_count(const struct hub *h, const struct usage *u, uint64_t payer)
{
    uint32_t least = UINT32_MAX;
    for (size_t row = 0; row < ROWS; row++, payer /= COLUMNS) {
        uint32_t count = count_get(h, &u->payers[row][payer % COLUMNS]);
        if (count < least) least = count;
    }
    return least;
}

/* Returns NULL if namespaces have no limit. */
static struct usage *usage_of(const struct hub *h, const struct hub_namespace *ns)
{
    struct quota_ledger *ledger = h->options->ledger;
    return ledger == NULL ? NULL : &ledger->namespaces[ns - h->options->namespaces];
}

/* ---- limits ---- */

static uint32_t client_max(const struct session *s)
{
    if (s->hub->options->new_channels != 0) return s->hub->options->new_channels;
    return s->proto->new_channels != 0 ? s->proto->new_channels : DUN_CLIENT_NEW_CHANNELS_DEFAULT;
}

static uint32_t namespace_max(const struct hub_namespace *ns)
{
    return ns->new_channels != 0 ? ns->new_channels : DUN_NAMESPACE_NEW_CHANNELS_DEFAULT;
}

static bool client_has_room(const struct session *s)
{
    return (uint64_t)client_count(s) + s->pending_count < client_max(s);
}

static bool is_modest(const struct hub_namespace *ns, uint32_t paid)
{
    return paid <= 1 || paid <= namespace_max(ns) / MODEST_SHARE;
}

static bool reserve_admits(const struct hub *h, const struct usage *u, uint64_t paid)
{
    uint32_t size = count_get(h, &u->reserve), used = count_get(h, &u->reserve_used);
    return used < size && paid <= (size - used) / RESERVE_SHARE;
}

uint64_t quota_payer(const struct session *s, struct dun_slice user)
{
    const struct quota_ledger *ledger = s->hub->options->ledger;
    const struct budget_payer payer = {user, s->ip};
    return ledger == NULL ? 0 : budget_payer_key(&payer, ledger->hash_key);
}

bool quota_has_room(const struct session *s, struct dun_slice user, const struct hub_namespace *ns)
{
    const struct hub *h = s->hub;
    const struct usage *u = usage_of(h, ns);
    if (!client_has_room(s)) return false;
    if (u == NULL || count_get(h, &u->channels) < namespace_max(ns)) return true;
    uint64_t paid = payer_count(h, u, quota_payer(s, user));
    return reserve_admits(h, u, paid + s->pending_count);
}

void quota_log_refusal(const struct session *s, struct dun_slice user,
                       const struct hub_namespace *ns)
{
    static const struct {
        const char *why, *remedy;
    } texts[CAUSES] = {
        [CAUSE_CLIENT] = {"one connection has reached its limit of new channels and patterns",
                          "check what the user does, or raise client.new_channels_per_minute"},
        [CAUSE_PAYER] =
            {"this user has used up its share of the namespace's quota of new channels and "
             "patterns",
             "check what the user does, or raise the namespace's new_channels_per_minute"},
        [CAUSE_NAMESPACE] = {
            "other users have used up the namespace's quota of new channels and patterns",
            "raise the namespace's new_channels_per_minute"}};
    const struct hub *h = s->hub;
    struct usage *u = usage_of(h, ns);
    if (u == NULL) return;
    uint32_t paid = payer_count(h, u, quota_payer(s, user));
    enum cause cause = is_modest(ns, paid) ? CAUSE_NAMESPACE : CAUSE_PAYER;
    if (!client_has_room(s)) cause = CAUSE_CLIENT;
    if (count_add(h, &u->refusals[cause]) != 1) return;
    char name[LOG_USER_MAX + 1], ip[DUN_IP_TEXT_MAX + 1];
    utf8_for_log(user, name, sizeof name);
    dun_log(h->ops.log, DUN_LOG_WARN,
            "new_channels_refused namespace=\"%s\" user=\"%s\" from=%s user_channels=%u why=\"%s\" "
            "remedy=\"%s\"",
            ns->store.name, name, dun_ip_print(&s->ip, ip), paid, texts[cause].why,
            texts[cause].remedy);
}

bool quota_remembers(const struct session *s)
{
    return client_count(s) > 0;
}

static void charge_client(struct session *s)
{
    dun_rate_window_take(&session_extra(s)->begun, minute_of(s->hub), 1, UINT32_MAX);
}

void quota_charge(struct hub *h, struct session *s, uint64_t payer, const struct hub_namespace *ns)
{
    struct usage *u = usage_of(h, ns);
    if (s != NULL) charge_client(s);
    if (u == NULL) return;
    uint32_t paid = payer_count(h, u, payer);
    for (size_t row = 0; row < ROWS; row++, payer /= COLUMNS)
        count_add(h, &u->payers[row][payer % COLUMNS]);
    if (count_add(h, &u->channels) <= namespace_max(ns)) {
        if (!is_modest(ns, paid + 1)) count_add(h, &u->reserve);
    } else if (reserve_admits(h, u, paid)) {
        /* A burst that was in flight at the limit takes no more of the reserve than its payer's share. */
        count_add(h, &u->reserve_used);
    }
}

bool quota_admits_pattern(const struct session *s, struct dun_slice user,
                          const struct hub_namespace *ns, struct dun_slice pattern, bool resumes)
{
    const struct hub *h = s->hub;
    uint32_t mine = client_count(s);
    if (hub_find(h, pattern) != NULL) return true;
    bool admits = resumes ? mine < client_max(s) || mine < hub_channel_limit(h->options)
                          : quota_has_room(s, user, ns);
    if (!admits) quota_log_refusal(s, user, ns);
    return admits;
}

void quota_pattern_opened(struct session *s, const struct hub_namespace *ns, bool resumes)
{
    if (resumes)
        charge_client(s);
    else
        quota_charge(s->hub, s, quota_payer(s, budget_payer_of(s).user), ns);
}
