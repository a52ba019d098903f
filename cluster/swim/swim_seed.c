/* cluster/swim/swim_seed.c: the addresses to join by, and which of them answer.
 * Why: names may resolve to other addresses while we run, and one name may stand for all peers,
 * ourselves included. So the list can be replaced at any time, and we ask every address but our
 * own.
 * (1) No two seeds share an address. No two share a token either, even if one of them was replaced
 *     long ago, so a late answer never counts for another seed.
 * (2) We ask the seeds as long as a needed member is missing. If the cluster is split, at least one
 *     half misses a member, so the halves meet again. Two clusters may each be complete, so we ask
 *     now and then in any case where a peer has once answered.
 * (3) A configured entry is reached when one of its addresses answers. The log names the others
 *     every SWIM_SEED_NOTE_MS. */
#include "base/assert.h"
#include "cluster/swim/swim_internal.h"

enum {
    SEED_LOOK_MS = 20000,              /* between two questions while nobody is missing */
    HANG_UPS_MIN = 3,                  /* fewer may be restarts */
    HANG_UP_MS = 3 * SWIM_RECONNECT_MS /* they count while they are no further apart */
};

static struct swim_seed *by_addr(struct swim_seed *seeds, uint32_t count, const char *addr)
{
    for (uint32_t i = 0; i < count; i++)
        if (strcmp(seeds[i].addr, addr) == 0) return &seeds[i];
    return NULL;
}

void swim_seed_replace(struct swim *s, const struct swim_seed_addr *seeds, uint32_t count)
{
    struct swim_seed old[DUN_SEEDS_MAX];
    uint32_t old_count = s->seed_count;
    DUN_ASSERT(count <= DUN_SEEDS_MAX);
    memcpy(old, s->seeds, old_count * sizeof *old);
    s->seed_count = 0;
    s->seeds_known = true;
    for (uint32_t i = 0; i < count; i++) {
        if (by_addr(s->seeds, s->seed_count, seeds[i].addr) != NULL) continue;
        struct swim_seed *seed = &s->seeds[s->seed_count++];
        const struct swim_seed *known = by_addr(old, old_count, seeds[i].addr);
        if (known != NULL)
            *seed = *known;
        else
            *seed = (struct swim_seed){.token = SWIM_TOKEN_FIRST + s->seed_token++};
        swim_copy(seed->addr, sizeof seed->addr, dun_slice_str(seeds[i].addr));
        swim_copy(seed->join, sizeof seed->join, dun_slice_str(seeds[i].join));
        if (strcmp(seed->addr, s->self->addr) == 0) seed->self = true;
    }
}

bool swim_seed_none(const struct swim *s)
{
    for (uint32_t i = 0; i < s->seed_count; i++)
        if (!s->seeds[i].self) return false;
    return s->seeds_known;
}

bool swim_seed_all_answered(const struct swim *s)
{
    for (uint32_t i = 0; i < s->seed_count; i++)
        if (!s->seeds[i].self && !s->seeds[i].answered) return false;
    return s->seeds_known;
}

bool swim_seed_is(const struct swim *s, const char *addr)
{
    for (uint32_t i = 0; i < s->seed_count; i++)
        if (strcmp(s->seeds[i].addr, addr) == 0) return true;
    return false;
}

void swim_seed_answered(struct swim *s, const char *from, const struct swim_packet *p)
{
    for (uint32_t i = 0; i < s->seed_count; i++) {
        struct swim_seed *seed = &s->seeds[i];
        bool answered = p->type == SWIM_PUSH_PULL_REPLY && p->seq == seed->token;
        if (!answered && !dun_slice_is(p->from_addr, seed->addr)) continue;
        seed->answered = true;
        seed->hang_ups = 0;
        swim_copy(seed->name, sizeof seed->name, dun_slice_str(from));
    }
}

void swim_seed_reflected(struct swim *s, const struct swim_packet *p)
{
    for (uint32_t i = 0; i < s->seed_count; i++)
        if (p->type == SWIM_PUSH_PULL && p->seq == s->seeds[i].token) s->seeds[i].self = true;
}

/* The token tells which seed an answer is for, whatever address it comes from. */
static void ask(struct swim *s, const struct swim_seed *seed)
{
    DUN_ASSERT(!seed->self);
    DUN_ASSERT(seed->token != 0);
    swim_pushpull_ask(s, seed->addr, "", seed->token);
}

void swim_seed_ask_all(struct swim *s)
{
    for (uint32_t i = 0; i < s->seed_count; i++)
        if (!s->seeds[i].self) ask(s, &s->seeds[i]);
}

/* Returns the other peer at @seed if it is alive or suspect, and otherwise NULL. */
static const struct swim_node *peer_at(const struct swim *s, const struct swim_seed *seed)
{
    for (uint32_t i = 1; i < s->node_count; i++) {
        const struct swim_node *n = s->nodes[i];
        if (!swim_up(n->claim.state)) continue;
        if (strcmp(n->addr, seed->addr) == 0 || strcmp(n->name, seed->name) == 0) return n;
    }
    return nullptr;
}

static bool lives(const struct swim *s, const struct swim_seed *seed)
{
    return peer_at(s, seed) != nullptr;
}

static uint32_t recent_hang_ups(const struct swim *s, const struct swim_seed *seed)
{
    return s->now_ms - seed->hung_up_ms < HANG_UP_MS ? seed->hang_ups : 0;
}

void swim_seed_link_lost(struct swim *s, const char *addr)
{
    struct swim_seed *seed = by_addr(s->seeds, s->seed_count, addr);
    if (seed == NULL) return;
    seed->hang_ups = lives(s, seed) ? 0 : recent_hang_ups(s, seed) + 1;
    seed->hung_up_ms = s->now_ms;
}

bool swim_seeds_wanted(const struct swim *s)
{
    if (!swim_joined(s) || s->needed_count == 0) return true;
    for (uint32_t i = 0; i < s->needed_count; i++) {
        const struct swim_node *n = swim_member_get(s, dun_slice_str(s->needed[i]));
        if (n == NULL || !swim_up(n->claim.state)) return true;
    }
    return false;
}

void swim_seed_ask_unknown(struct swim *s)
{
    for (uint32_t i = 0; i < s->seed_count; i++) {
        const struct swim_seed *seed = &s->seeds[i];
        if (!seed->self && (!swim_joined(s) || !lives(s, seed))) ask(s, seed);
    }
}

void swim_seed_ask_lost(struct swim *s)
{
    bool wanted = swim_seeds_wanted(s);
    if (!wanted && s->now_ms - s->seed_asked_ms < SEED_LOOK_MS) return;
    s->seed_asked_ms = s->now_ms;
    for (uint32_t i = 0; i < s->seed_count; i++) {
        const struct swim_seed *seed = &s->seeds[i];
        if (!seed->self && (wanted || seed->answered) && !lives(s, seed)) ask(s, seed);
    }
}

bool swim_seed_find(const struct swim *s, uint32_t token, const char *addr,
                    struct swim_seed_ref *out)
{
    const struct swim_seed *found = NULL;
    for (const struct swim_seed *seed = s->seeds; seed < s->seeds + s->seed_count; seed++)
        if (seed->token == token || (found == NULL && strcmp(seed->addr, addr) == 0)) found = seed;
    if (found == NULL || found->self) return false;
    *out = (struct swim_seed_ref){found->token, found->addr};
    return true;
}

void swim_seed_refuses(struct swim *s, uint32_t token)
{
    for (uint32_t i = 0; i < s->seed_count; i++)
        s->seeds[i].refuses |= s->seeds[i].token == token;
}

struct swim_seed_count swim_seed_count(const struct swim *s)
{
    struct swim_seed_count count = {.all = !s->seeds_known};
    for (uint32_t i = 0; i < s->seed_count; i++) {
        count.all += !s->seeds[i].self;
        count.answered += !s->seeds[i].self && s->seeds[i].answered;
        count.hanging_up += recent_hang_ups(s, &s->seeds[i]) >= HANG_UPS_MIN;
    }
    return count;
}

struct swim_seed_reach swim_seed_reach(const struct swim *s)
{
    struct swim_seed_reach reach = {.first = ""};
    const char *lowest = nullptr;
    for (const struct swim_seed *seed = s->seeds; seed < s->seeds + s->seed_count; seed++) {
        if ((seed->addr[0] == '[') != (s->self->addr[0] == '[')) continue;
        const struct swim_node *n = seed->self ? s->self : peer_at(s, seed);
        bool is_alive = n != nullptr && n->claim.state == SWIM_ALIVE;
        reach.all++;
        reach.silent += !is_alive;
        if (lowest != nullptr && strcmp(seed->addr, lowest) > 0) continue;
        lowest = seed->addr;
        reach.first = is_alive ? n->name : "";
    }
    return reach;
}

bool swim_seed_hangs_up(const struct swim *s, const char *name)
{
    for (const struct swim_seed *seed = s->seeds; seed < s->seeds + s->seed_count; seed++)
        if (strcmp(seed->name, name) == 0 && recent_hang_ups(s, seed) >= HANG_UPS_MIN) return true;
    return false;
}

/* ---- what the log says ---- */

/* The entry of seeds[@first]: reached, or its addresses in @list. */
static bool reached(const struct swim *s, uint32_t first, char *list, size_t size)
{
    size_t len = 0;
    list[0] = '\0';
    for (uint32_t i = first; i < s->seed_count; i++) {
        const struct swim_seed *seed = &s->seeds[i];
        if (strcmp(seed->join, s->seeds[first].join) != 0) continue;
        if (seed->self || seed->answered || seed->refuses || lives(s, seed)) return true;
        size_t part = strlen(seed->addr);
        if (len + part + 2 > size) continue; /* for people to read; may be cut */
        if (len != 0) list[len++] = ',';
        memcpy(list + len, seed->addr, part + 1);
        len += part;
    }
    return false;
}

static bool is_first(const struct swim *s, uint32_t i)
{
    for (uint32_t k = 0; k < i; k++)
        if (strcmp(s->seeds[k].join, s->seeds[i].join) == 0) return false;
    return true;
}

void swim_seed_tick(struct swim *s)
{
    char list[3 * DUN_ADDR_MAX];
    if (s->now_ms < s->seed_note_ms || !swim_seeds_wanted(s)) return;
    s->seed_note_ms = s->now_ms + SWIM_SEED_NOTE_MS;
    for (uint32_t i = 0; i < s->seed_count; i++) {
        if (!is_first(s, i) || reached(s, i, list, sizeof list)) continue;
        dun_log(
            &s->log, DUN_LOG_WARN,
            "seed_silent join=%s addrs=%s why=\"no peer answers there\" remedy=\"start that peer, "
            "let its gossip port through the firewall, give it the same cluster.key_file, or "
            "correct join; it is asked again all the time\"",
            s->seeds[i].join, list);
    }
}
