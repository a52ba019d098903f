/* transport/client/client_places.c: see the header for the rules. */
#include "transport/client/client_places.h"

#include "base/assert.h"

#include <arpa/inet.h>
#include <stdio.h>
#include <string.h>

/* Every number up to CLIENT_ADDRS_MAX divides it, so shares of a weight are whole numbers. */
enum { SHARES = 720720 };

enum rank { RANK_USUAL, RANK_RESERVE, RANK_LOST, RANK_RESTING, RANK_NONE };

_Static_assert(CLIENT_SERVERS_MAX <= 32, "the servers of a place are bits");
_Static_assert((int)CLIENT_SERVERS_MAX <= (int)CLIENT_PLACES_MAX,
               "each server has room for an address");

void client_places_init(struct client_places *p, const struct client_servers *servers)
{
    DUN_ASSERT(servers->count > 0);
    memset(p, 0, sizeof *p);
    p->servers = servers;
    for (uint32_t i = 0; i < servers->count; i++) {
        char ip[INET6_ADDRSTRLEN];
        struct in6_addr any;
        (void)snprintf(ip, sizeof ip, "%.*s", (int)strcspn(servers->list[i].host, "%"),
                       servers->list[i].host); /* without the zone */
        p->names[i].numeric =
            inet_pton(AF_INET, ip, &any) == 1 || inet_pton(AF_INET6, ip, &any) == 1;
    }
}

void client_address_print(const union client_address *a, char *out, size_t size)
{
    const void *ip =
        a->any.sa_family == AF_INET6 ? (const void *)&a->v6.sin6_addr : &a->v4.sin_addr;
    if (inet_ntop(a->any.sa_family, ip, out, (socklen_t)size) == NULL)
        (void)snprintf(out, size, "?");
}

static bool same_address(const union client_address *a, const union client_address *b)
{
    if (a->any.sa_family != b->any.sa_family) return false;
    if (a->any.sa_family == AF_INET)
        return a->v4.sin_port == b->v4.sin_port && a->v4.sin_addr.s_addr == b->v4.sin_addr.s_addr;
    return a->v6.sin6_port == b->v6.sin6_port && a->v6.sin6_scope_id == b->v6.sin6_scope_id &&
           memcmp(&a->v6.sin6_addr, &b->v6.sin6_addr, sizeof a->v6.sin6_addr) == 0;
}

/* NULL: it is not, or no longer, in the list. */
static struct client_place *find(struct client_places *p, const struct client_target *t)
{
    const char *path = p->servers->list[t->server].path;
    for (uint32_t i = 0; i < p->count; i++) {
        struct client_place *x = &p->list[i];
        if (same_address(&x->target.address, &t->address) &&
            strcmp(p->servers->list[x->target.server].path, path) == 0)
            return x;
    }
    return NULL;
}

/* ---- names ---- */

void client_places_restart(struct client_places *p)
{
    for (uint32_t i = 0; i < p->count; i++)
        p->list[i].tried = false;
}

void client_places_outdate(struct client_places *p, uint64_t since_ms)
{
    for (uint32_t i = 0; i < p->servers->count; i++)
        if (p->names[i].answered_ms < since_ms) p->names[i].outdated = true;
}

void client_places_begin(struct client_places *p, uint64_t now_ms)
{
    if (client_places_left(p, now_ms)) return;
    client_places_restart(p);
    client_places_outdate(p, UINT64_MAX);
}

bool client_places_asks(const struct client_places *p, uint32_t server, uint64_t now_ms)
{
    DUN_ASSERT(server < p->servers->count);
    if (!p->names[server].known) return true;
    if (p->names[server].numeric) return false;
    return p->names[server].outdated || now_ms >= p->names[server].answered_ms + CLIENT_FRESH_MS;
}

static void shuffle(union client_address *list, uint32_t count, struct dun_prng *prng)
{
    for (uint32_t i = count; i > 1; i--) {
        uint32_t j = (uint32_t)dun_prng_range(prng, 0, i - 1);
        union client_address t = list[i - 1];
        list[i - 1] = list[j];
        list[j] = t;
    }
}

/* A new place, or that of an address which no name has any more. */
static struct client_place *place_new(struct client_places *p)
{
    if (p->count < CLIENT_PLACES_MAX) return &p->list[p->count++];
    for (uint32_t i = 0; i < p->count; i++)
        if (p->list[i].servers == 0) return &p->list[i];
    DUN_UNREACHABLE(); /* `room` in client_places_answer */
}

void client_places_answer(struct client_places *p, uint32_t server, uint64_t now_ms,
                          union client_address *list, uint32_t count, struct dun_prng *prng)
{
    uint32_t room = CLIENT_PLACES_MAX / p->servers->count, bit = 1U << server;
    DUN_ASSERT(server < p->servers->count);
    if (count == 0) return;
    p->names[server].known = true;
    p->names[server].outdated = false;
    p->names[server].answered_ms = now_ms;
    shuffle(list, count, prng);
    if (room > CLIENT_ADDRS_MAX) room = CLIENT_ADDRS_MAX;
    if (count > room) count = room;
    for (uint32_t i = 0; i < p->count; i++)
        p->list[i].servers &= ~bit;
    for (int known = 1; known >= 0; known--) { /* first those whose place must not be reused */
        for (uint32_t i = 0; i < count; i++) {
            struct client_target t = {list[i], server};
            struct client_place *x = find(p, &t);
            if (x == NULL && !known) {
                x = place_new(p);
                *x = (struct client_place){.target = t};
            }
            if (x != NULL) x->servers |= bit;
        }
    }
}

/* ---- choice ---- */

static enum rank rank_of(const struct client_places *p, const struct client_place *x,
                         uint64_t now_ms)
{
    if (x->servers == 0 || x->tried || now_ms < x->away_ms) return RANK_NONE;
    if (now_ms < x->rest_ms) return RANK_RESTING;
    if (x->lost) return RANK_LOST;
    for (uint32_t i = 0; i < p->servers->count; i++)
        if ((x->servers >> i & 1) != 0 && p->servers->list[i].weight > 0) return RANK_USUAL;
    return RANK_RESERVE;
}

static enum rank best_rank(const struct client_places *p, uint64_t now_ms)
{
    enum rank best = RANK_NONE;
    for (uint32_t i = 0; i < p->count; i++) {
        enum rank rank = rank_of(p, &p->list[i], now_ms);
        if (rank < best) best = rank;
    }
    return best;
}

bool client_places_left(const struct client_places *p, uint64_t now_ms)
{
    return best_rank(p, now_ms) != RANK_NONE;
}

/* The places of the best rank; of another family than @family if there are such. */
static uint32_t candidates(struct client_places *p, uint64_t now_ms, int family,
                           struct client_place *out[CLIENT_PLACES_MAX])
{
    enum rank best = best_rank(p, now_ms);
    uint32_t count = 0, other = 0;
    if (best == RANK_NONE) return 0;
    for (uint32_t i = 0; i < p->count; i++) {
        struct client_place *x = &p->list[i];
        if (rank_of(p, x, now_ms) != best) continue;
        out[count++] = x;
        if (x->target.address.any.sa_family == family) continue;
        out[count - 1] = out[other]; /* to the front */
        out[other++] = x;
    }
    return other > 0 ? other : count;
}

/* The share of @x: a server's weight is divided among its candidates. *server: whose share it is.
 */
static uint64_t share_of(const struct client_places *p, const struct client_place *x,
                         const uint32_t of_server[CLIENT_SERVERS_MAX], bool weighted,
                         uint32_t *server)
{
    uint64_t best = 0;
    for (uint32_t i = 0; i < p->servers->count; i++) {
        if ((x->servers >> i & 1) == 0) continue;
        uint64_t share = (weighted ? p->servers->list[i].weight : 1) * (uint64_t)SHARES;
        share /= of_server[i];
        if (share <= best) continue;
        best = share;
        *server = i;
    }
    return best;
}

bool client_places_next(struct client_places *p, uint64_t now_ms, int family, struct dun_prng *prng,
                        struct client_target *out)
{
    struct client_place *list[CLIENT_PLACES_MAX];
    uint32_t count = candidates(p, now_ms, family, list), server = 0;
    uint32_t of_server[CLIENT_SERVERS_MAX] = {0};
    uint64_t total = 0;
    if (count == 0) return false;
    for (uint32_t i = 0; i < count; i++)
        for (uint32_t k = 0; k < p->servers->count; k++)
            of_server[k] += list[i]->servers >> k & 1;
    for (uint32_t i = 0; i < count; i++)
        total += share_of(p, list[i], of_server, true, &server);
    bool weighted = total > 0; /* else they are all reserves */
    for (uint32_t i = 0; !weighted && i < count; i++)
        total += share_of(p, list[i], of_server, false, &server);
    uint64_t ticket = dun_prng_range(prng, 0, total - 1);
    for (uint32_t i = 0; i < count; i++) {
        uint64_t share = share_of(p, list[i], of_server, weighted, &server);
        if (ticket < share) {
            list[i]->tried = true;
            *out = (struct client_target){list[i]->target.address, server};
            return true;
        }
        ticket -= share;
    }
    DUN_UNREACHABLE();
}

uint64_t client_places_away_ms(const struct client_places *p, uint64_t now_ms)
{
    uint64_t first = UINT64_MAX;
    for (uint32_t i = 0; i < p->count; i++)
        if (p->list[i].servers != 0 && p->list[i].away_ms < first) first = p->list[i].away_ms;
    return first != UINT64_MAX && first > now_ms ? first - now_ms : 0;
}

/* ---- what became of them ---- */

void client_places_good(struct client_places *p, const struct client_target *t)
{
    struct client_place *x = find(p, t);
    client_places_restart(p);
    if (x == NULL) return;
    x->failures = 0;
    x->rest_ms = x->away_ms = 0;
}

void client_places_lost(struct client_places *p, const struct client_target *t)
{
    struct client_place *x = find(p, t);
    for (uint32_t i = 0; i < p->count; i++)
        p->list[i].lost = &p->list[i] == x;
}

void client_places_failed(struct client_places *p, const struct client_target *t, uint64_t now_ms)
{
    struct client_place *x = find(p, t);
    /* One that rests was tried only because all others had failed. */
    if (x == NULL || now_ms < x->rest_ms) return;
    uint64_t rest = (uint64_t)CLIENT_REST_MS_MIN << (x->failures < 8 ? x->failures : 8);
    x->rest_ms = now_ms + (rest < CLIENT_REST_MS_MAX ? rest : CLIENT_REST_MS_MAX);
    x->failures++;
}

void client_places_away(struct client_places *p, const struct client_target *t, uint64_t now_ms,
                        uint64_t ms, struct dun_prng *prng)
{
    struct client_place *x = find(p, t);
    if (ms > CLIENT_AWAY_MS_MAX) ms = CLIENT_AWAY_MS_MAX;
    if (x != NULL) x->away_ms = now_ms + ms + dun_prng_range(prng, 0, ms);
}

void client_places_untried(struct client_places *p, const struct client_target *t)
{
    struct client_place *x = find(p, t);
    if (x != NULL) x->tried = false;
}
