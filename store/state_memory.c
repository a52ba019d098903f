/* store/state_memory.c: see the header. */
#include "store/state_memory.h"

#include "store/group.h"
#include "store/old_formats.h"
#include "store/sessions/rules.h"
#include "store/sessions/table.h"

enum {
    ROOM_FACTOR = 4,         /* see (2) */
    RESERVE_FACTOR = 8,      /* with it, a lone user stops at 111 % of state_memory */
    HARD_RESERVE_SHARE = 16, /* the reserve above a hard limit is this part of it */
    IDENTIFIERS_SHARE = 32,  /* likewise for all packet identifiers, and for all deliveries */
    SPARED_ROOM_SHARE =
        16 /* exempt bytes leave this part of the room that would be there without them */
};

struct fill {
    struct store_state_limit limit;
    uint64_t bytes, exempt_bytes; /* of all users; the latter are a part of the former */
};

static uint64_t less_or_zero(uint64_t a, uint64_t b)
{
    return a > b ? a - b : 0;
}

static bool has_room(struct fill f, uint64_t held, uint64_t bytes, bool with_reserve)
{
    uint64_t max = f.limit.bytes_max, lasting = less_or_zero(f.bytes, f.exempt_bytes);
    if (f.limit.is_hard || !RULE(SMALL_USERS_GO_ON))
        return f.bytes < max || (with_reserve && lasting + bytes < max + max / HARD_RESERVE_SHARE);
    uint64_t ceiling = max + (max + ROOM_FACTOR - 1) / ROOM_FACTOR;
    /* The flag of (4) does not stop publishes that are on their way, and the others must not pay for those. */
    ceiling += f.limit.excess_bytes;
    uint64_t room = less_or_zero(ceiling, f.bytes);
    uint64_t spared = less_or_zero(ceiling, lasting) / SPARED_ROOM_SHARE;
    if (room < spared) room = spared;
    /* One large step must leave room for the others too. */
    if (bytes > ROOM_FACTOR * less_or_zero(room, bytes)) return false;
    return held < (with_reserve ? RESERVE_FACTOR : ROOM_FACTOR) * room || !RULE(USER_LEAVES_ROOM);
}

bool store_state_admits(const struct store_group *g, const struct store_publish_options *o,
                        struct dun_slice user, enum store_growth growth, uint64_t bytes)
{
    const struct session_table *t = g->sessions;
    struct store_state_limit limit = o->fence.limit;
    if (old_op_lacks_limit(limit.bytes_max) || t == NULL) {
        if (growth == STORE_GROWTH_VALUE) return !o->state_full;
        return !o->fence.state_full ||
               (growth != STORE_GROWTH_SESSION && growth != STORE_GROWTH_RESUMED_WILL);
    }
    uint64_t pool = limit.bytes_max / IDENTIFIERS_SHARE;
    if (bytes == 0 ||
        (growth == STORE_GROWTH_FEW_IDENTIFIERS && t->states.unreleased_bytes < pool) ||
        (growth == STORE_GROWTH_FEW_DELIVERIES && t->states.delivery_bytes < pool))
        return true;
    struct fill f = {limit, limit.other_bytes + store_group_use(g).value_bytes, t->exempt_bytes};
    return has_room(f, session_user_bytes(&t->users, user), bytes,
                    growth >= STORE_GROWTH_WILL_UPDATE);
}

/* ---- what a peer decides by its own settings ---- */

static uint64_t common_bytes(const struct store *s)
{
    return s->total.value_bytes - s->total.user_bytes;
}

static struct store_state_limit own_limit(const struct store *s)
{
    return (struct store_state_limit){
        .bytes_max = s->state_memory < STORE_STATE_MAX ? s->state_memory : STORE_STATE_MAX,
        .excess_bytes = less_or_zero(common_bytes(s), s->state_memory),
        .is_hard = s->state_is_hard};
}

static bool is_refused(const struct store *s, uint64_t held)
{
    struct fill f = {own_limit(s), s->total.value_bytes, s->total.exempt_bytes};
    return f.bytes >= s->state_memory && !has_room(f, held, 1, false);
}

bool store_state_full(const struct store *s)
{
    return is_refused(s, common_bytes(s));
}

bool store_state_stamp(const struct store *s, uint32_t group, struct store_publish_options *o)
{
    struct store_fence *f = &o->fence;
    if (!(o->keep || f->has_commands || f->packet_id != 0)) return false;
    if (!store_fence_is_set(f)) {
        /* An edge learns late that the state is full, and might meanwhile use up the others' room. */
        bool was_full = o->state_full;
        o->state_full = store_state_full(s);
        return o->state_full != was_full;
    }
    f->limit = own_limit(s);
    f->limit.other_bytes = s->total.value_bytes - store_group_use(&s->groups[group]).value_bytes;
    return true;
}

/* Adds a user to @out, unless it is too small. @name is NULL for the common user. */
static void rank_user(const struct store *s, const struct dun_blob *name, uint64_t bytes,
                      struct store_state_users *out)
{
    if (out->count < STORE_STATE_USERS_MAX)
        out->count++;
    else if (out->at[out->count - 1].bytes >= bytes)
        return;
    struct store_state_user *u = &out->at[out->count - 1];
    for (; u != out->at && u[-1].bytes < bytes; u--)
        u[0] = u[-1];
    *u = (struct store_state_user){
        .bytes = bytes, .is_common = name == NULL, .is_refused = is_refused(s, bytes)};
    if (name != NULL) memcpy(u->name, name->data, name->len);
}

void store_state_largest_users(const struct store *s, struct store_state_users *out)
{
    out->count = 0;
    if (common_bytes(s) != 0) rank_user(s, NULL, common_bytes(s), out);
    for (const struct store_group *g = s->groups; g < s->groups + s->replicated_count; g++) {
        if (g->sessions == NULL) continue;
        const struct session_users *all = &g->sessions->users;
        for (uint32_t i = 0; i < all->ranks.count && i < 1U << STORE_STATE_USERS_MAX; i++) {
            const struct session_user *u =
                DUN_CONTAINER(dun_min_heap_at(&all->ranks, i), struct session_user, rank);
            rank_user(s, u->name, u->bytes, out);
        }
    }
}
