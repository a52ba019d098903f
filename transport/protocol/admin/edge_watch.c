/* transport/protocol/admin/edge_watch.c: see the header. */
#include "transport/protocol/admin/edge_watch.h"

#include "base/alloc.h"
#include "base/assert.h"

enum {
    NAMED_MAX = 3,
    OTHER_KEY_MS = 20 * 1000, /* an edge that runs tries its voters again within this */
    JOINED_MS = 10 * 1000     /* a peer that has just joined hears of deaths from before its time */
};

enum watched_state {
    WATCHED_NEW,   /* it has never been ready as an edge */
    WATCHED_VOTER, /* it votes, or did so a short time ago */
    WATCHED_SERVING,
    WATCHED_DEAD,
    WATCHED_RETURNED, /* it runs again after a clean stop, so it replaces only itself */
    WATCHED_LEFT,
    WATCHED_SETTLED /* it is dead, and no longer counts */
};

struct watched {
    char name[DUN_NAME_MAX + 1];
    enum watched_state state;
    uint64_t since_ms;
};

/* What has happened since the last update. */
struct turnover {
    uint32_t arrived;
    uint64_t leaver_since_ms; /* when the youngest edge that has left began to serve */
};

static enum watched_state state_while_live(const struct edge_watch *w, const struct watched *p,
                                           const struct hub_member *m)
{
    if (m->voter || (p->state == WATCHED_VOTER && w->now_ms - p->since_ms < EDGE_WATCH_MS))
        return WATCHED_VOTER;
    if (p->state == WATCHED_DEAD || p->state == WATCHED_SERVING || (m->edge && m->ready))
        return WATCHED_SERVING;
    return p->state == WATCHED_LEFT || p->state == WATCHED_RETURNED ? WATCHED_RETURNED
                                                                    : WATCHED_NEW;
}

/* @m is NULL if the gossip has forgotten the peer. */
static enum watched_state next_state(const struct edge_watch *w, const struct watched *p,
                                     const struct hub_member *m)
{
    if (m != NULL && m->state == SWIM_LEFT) return WATCHED_LEFT;
    if (m != NULL && m->state != SWIM_DEAD) return state_while_live(w, p, m);
    if (m != NULL && m->voter) return WATCHED_SETTLED;
    if (p->state == WATCHED_SERVING || p->state == WATCHED_DEAD) return WATCHED_DEAD;
    /* An edge may start and die between two updates. */
    bool unseen = (p->state == WATCHED_NEW || p->state == WATCHED_RETURNED) && m != NULL && m->edge;
    return unseen && (w->ready == 0 || (m->ready && w->now_ms - w->started_ms > JOINED_MS))
               ? WATCHED_DEAD
               : WATCHED_SETTLED;
}

static void follow_peer(const struct edge_watch *w, struct watched *p, const struct hub_member *m,
                        struct turnover *t)
{
    enum watched_state next = next_state(w, p, m);
    t->arrived +=
        next == WATCHED_SERVING && (p->state == WATCHED_NEW || p->state == WATCHED_SETTLED);
    if (next == WATCHED_LEFT && p->state == WATCHED_SERVING && p->since_ms > t->leaver_since_ms)
        t->leaver_since_ms = p->since_ms;
    if (next != p->state || (m != NULL && m->voter)) p->since_ms = w->now_ms;
    p->state = next;
}

static struct turnover merge_members(struct edge_watch *w, const struct hub_member *members,
                                     uint32_t count)
{
    struct watched *merged = dun_calloc((size_t)count + w->count + 1, sizeof *merged);
    struct turnover t = {0};
    uint32_t kept = 0;
    for (uint32_t old = 0, i = 0; old < w->count || i < count;) {
        int order = old == w->count ? 1
                    : i == count    ? -1
                                    : strcmp(w->peers[old].name, members[i].name);
        const struct hub_member *m = order >= 0 ? &members[i++] : NULL;
        struct watched p = order <= 0 ? w->peers[old++] : (struct watched){.state = WATCHED_NEW};
        if (m != NULL) memcpy(p.name, m->name, sizeof p.name);
        follow_peer(w, &p, m, &t);
        if (m != NULL || p.state == WATCHED_DEAD) merged[kept++] = p;
    }
    dun_free(w->peers);
    w->peers = merged;
    w->count = kept;
    return t;
}

static void settle_deaths(struct edge_watch *w, struct turnover t)
{
    w->dead = 0;
    for (struct watched *p = w->peers; p < w->peers + w->count; p++) {
        if (p->state != WATCHED_DEAD) continue;
        bool is_old = w->ready > 0 && w->now_ms - p->since_ms >= EDGE_WATCH_MS;
        bool is_unwanted = w->live == 0 && p->since_ms < t.leaver_since_ms;
        if (is_old || is_unwanted || w->dead == DUN_PEERS_MAX) {
            p->state = WATCHED_SETTLED;
        } else if (t.arrived > 0) {
            t.arrived--;
            p->state = WATCHED_SETTLED;
        } else {
            w->dead++;
        }
    }
}

void edge_watch_update(struct edge_watch *w, const struct hub_member *members, uint32_t count,
                       bool is_ready, uint64_t now_ms)
{
    DUN_ASSERT(w->peers != NULL || w->count == 0);
    if (w->peers == NULL) w->started_ms = w->served_ms = now_ms;
    w->now_ms = now_ms;
    w->live = w->ready = 0;
    for (uint32_t i = 0; i < count; i++) {
        if (!members[i].edge || !hub_member_live(&members[i])) continue;
        w->live++;
        w->ready += members[i].ready;
    }
    if (w->ready > 0 || w->live == 0 || !is_ready) w->served_ms = now_ms;
    settle_deaths(w, merge_members(w, members, count));
}

/* Counts the edges that the gossip takes for dead, but that have sent with another key since. */
static uint32_t count_other_keys(const struct edge_watch *w)
{
    uint32_t count = 0;
    for (uint32_t i = 0; w->other_key_ms != NULL && i < w->count; i++) {
        const struct watched *p = &w->peers[i];
        uint64_t at_ms = p->state == WATCHED_DEAD ? w->other_key_ms(w->ctx, p->name) : 0;
        count += at_ms > p->since_ms && w->now_ms < at_ms + OTHER_KEY_MS;
    }
    return count;
}

void edge_watch_write(const struct edge_watch *w, struct json_obj *out)
{
    struct dun_buf names = {0};
    uint32_t named = 0;
    for (uint32_t i = 0; i < w->count && named < NAMED_MAX; i++)
        if (w->peers[i].state == WATCHED_DEAD)
            dun_buf_printf(&names, "%s%s", named++ > 0 ? ", " : "", w->peers[i].name);
    if (w->dead > named) dun_buf_printf(&names, " and %u more", w->dead - named);
    json_obj_u64(out, "dead", w->dead);
    json_obj_text(out, "dead_names", dun_buf_view(&names));
    json_obj_u64(out, "other_key", count_other_keys(w));
    json_obj_u64(out, "unserved_s", (w->now_ms - w->served_ms) / 1000);
    dun_buf_deinit(&names);
}

void edge_watch_deinit(struct edge_watch *w)
{
    dun_free(w->peers);
}
