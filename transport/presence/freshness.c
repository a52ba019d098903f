/* transport/presence/freshness.c: see the header. */
#include "transport/presence/freshness.h"

#include "base/alloc.h"
#include "transport/presence/state.h"

enum { HELD_PUSHES_MAX = 1024 /* of a subscriber */, HELD_BYTES_MAX = 4 << 20 /* of a worker */ };

struct held_push {
    struct dun_slist_node node;
    struct dun_blob *blob;
};

/* The pushes that wait for the replies to a subscriber's queries. */
struct hold {
    struct dun_slist pushes;
    uint32_t count;
    /* For presence and presence_stats: is a query running, and how many of the first pushes are
     * older than it, and so need not wait for it? */
    bool running[2];
    uint32_t older[2];
};

struct freshness {
    struct dun_map_node node;
    struct sub *sub;
    uint64_t stale_query;
    struct hold *hold; /* NULL: it waits for no query */
};

static struct freshness *find_state(const struct sub *sub)
{
    return DUN_ITEM(side_find(&presence_of(sub->owner->hub)->freshness, sub), struct freshness,
                    node);
}

static struct freshness *find_or_add_state(struct sub *sub)
{
    struct freshness *state = find_state(sub);
    if (state != NULL) return state;
    state = dun_calloc(1, sizeof *state);
    state->sub = sub;
    side_insert(&presence_of(sub->owner->hub)->freshness, &state->node, sub);
    return state;
}

void freshness_set_stale_query(struct sub *sub, uint64_t number)
{
    find_or_add_state(sub)->stale_query = number;
}

uint64_t freshness_stale_query(const struct sub *sub)
{
    const struct freshness *state = find_state(sub);
    return state == NULL ? 0 : state->stale_query;
}

/* Sends the first @count held pushes, or drops them unless @send. */
static void take_held(struct freshness *state, uint32_t count, bool send)
{
    struct hold *hold = state->hold;
    struct session *s = state->sub->owner;
    for (uint32_t i = 0; i < count; i++) {
        struct held_push *push = DUN_ITEM(dun_slist_pop(&hold->pushes), struct held_push, node);
        DUN_ASSERT(push != NULL);
        presence_of(s->hub)->held_push_bytes -= push->blob->len;
        if (send) session_out_share(s, push->blob);
        dun_blob_unref(push->blob);
        dun_free(push);
    }
    hold->count -= count;
    for (size_t i = 0; i < DUN_COUNT(hold->older); i++)
        hold->older[i] = hold->older[i] > count ? hold->older[i] - count : 0;
}

static void end_hold(struct freshness *state, bool send)
{
    if (state->hold == NULL) return;
    take_held(state, state->hold->count, send);
    dun_free(state->hold);
    state->hold = NULL;
}

void freshness_push(struct sub *sub, struct dun_blob *push)
{
    struct presence *p = presence_of(sub->owner->hub);
    struct freshness *state = sub->owner->deferred > 0 ? find_state(sub) : NULL;
    struct hold *hold = state == NULL ? NULL : state->hold;
    if (hold != NULL && hold->count < HELD_PUSHES_MAX &&
        p->held_push_bytes + push->len <= HELD_BYTES_MAX) {
        struct held_push *held = dun_calloc(1, sizeof *held);
        held->blob = dun_blob_ref(push);
        dun_slist_append(&hold->pushes, &held->node);
        hold->count++;
        p->held_push_bytes += push->len;
        return;
    }
    if (hold != NULL) take_held(state, hold->count, true);
    session_out_share(sub->owner, push);
}

void freshness_hold(struct sub *sub, bool stats)
{
    struct freshness *state = find_or_add_state(sub);
    if (state->hold == NULL) state->hold = dun_calloc(1, sizeof *state->hold);
    if (state->hold->running[stats]) return;
    state->hold->running[stats] = true;
    state->hold->older[stats] = state->hold->count;
}

void freshness_release(struct sub *sub, bool stats)
{
    struct freshness *state = find_state(sub);
    if (state == NULL || state->hold == NULL) return;
    state->hold->running[stats] = false;
    if (state->hold->running[!stats]) {
        take_held(state, state->hold->older[!stats], true);
    } else {
        end_hold(state, true);
    }
}

void freshness_forget(struct sub *sub)
{
    struct freshness *state = find_state(sub);
    if (state == NULL) return;
    end_hold(state, false);
    dun_map_remove(&presence_of(sub->owner->hub)->freshness, &state->node);
    dun_free(state);
}
