/* transport/presence/sole.c: see the header. */
#include "transport/presence/sole.h"

#include "base/alloc.h"
#include "transport/hub/options.h"
#include "transport/presence/state.h"

enum {
    RECENT_MS = 1000,       /* announcements that cross are less far apart */
    CONNECTION_LIMIT = 3504 /* the close code */
};

struct newcomer {
    struct dun_map_node node;
    struct dun_list_node in_list; /* in sole_unannounced or in sole_recent */
    struct session *s;
    uint64_t wall_ms;      /* when it connected */
    uint64_t announced_ms; /* monotonic */
};

struct announcement {
    struct dun_slice user, client;
    uint64_t wall_ms;
};

static struct newcomer *find_newcomer(const struct session *s)
{
    return DUN_ITEM(side_find(&presence_of(s->hub)->newcomers, s), struct newcomer, node);
}

static struct newcomer *first_newcomer(const struct dun_list *list)
{
    return DUN_ITEM(dun_list_first(list), struct newcomer, in_list);
}

static void move_to(struct dun_list *list, struct newcomer *n)
{
    dun_list_remove(&n->in_list);
    dun_list_append(list, &n->in_list);
}

void sole_connected(struct session *s)
{
    char id[HUB_CLIENT_ID_MAX];
    struct hub_client who = {0};
    if (!s->hub->options->single_connection) return;
    s->proto->identify(s, id, &who);
    if (who.user.len == 0) return;
    struct presence *p = presence_of(s->hub);
    struct newcomer *n = dun_calloc(1, sizeof *n);
    n->s = s;
    n->wall_ms = s->hub->wall_ms;
    side_insert(&p->newcomers, &n->node, s);
    dun_list_append(&p->sole_unannounced, &n->in_list);
}

void sole_forget(struct session *s)
{
    struct newcomer *n = find_newcomer(s);
    if (n == NULL) return;
    dun_list_remove(&n->in_list);
    dun_map_remove(&presence_of(s->hub)->newcomers, &n->node);
    dun_free(n);
}

/* All workers agree on this order. */
static bool is_later(const struct newcomer *n, struct dun_slice id, const struct announcement *a)
{
    if (n->wall_ms != a->wall_ms) return n->wall_ms > a->wall_ms;
    return memcmp(id.data, a->client.data, id.len < a->client.len ? id.len : a->client.len) > 0;
}

static void close_others(struct hub *h, const struct announcement *a)
{
    struct client_walk walk = client_index_walk(h, a->user);
    for (struct session *s; (s = client_index_next(&walk)) != NULL;) {
        char id[HUB_CLIENT_ID_MAX];
        struct hub_client who = {0};
        struct newcomer *n = find_newcomer(s);
        s->proto->identify(s, id, &who);
        if (s->phase != SESSION_OPEN || dun_slice_eq(who.id, a->client)) continue;
        if (n != NULL && is_later(n, who.id, a)) {
            /* Once more, because the other one may have connected after our announcement. */
            move_to(&presence_of(h)->sole_unannounced, n);
        } else {
            s->proto->disconnect(s, CONNECTION_LIMIT, dun_slice_str("connection limit"));
        }
    }
}

/* Errors: DUN_E_OVERLOADED. */
static dun_err announce(struct hub *h, const struct newcomer *n)
{
    char id[HUB_CLIENT_ID_MAX];
    struct hub_client who = {0};
    struct dun_buf b = {0};
    n->s->proto->identify(n->s, id, &who);
    bus_begin(&b, BUS_SOLE);
    mp_write_bytes(&b, who.user);
    mp_write_bytes(&b, who.id);
    mp_write_uint(&b, n->wall_ms);
    dun_err e = bus_send(h, NULL, &b);
    dun_buf_deinit(&b);
    if (e == DUN_OK) close_others(h, &(struct announcement){who.user, who.id, n->wall_ms});
    return e;
}

bool sole_flush(struct hub *h)
{
    struct presence *p = presence_of(h);
    for (struct newcomer *n; (n = first_newcomer(&p->sole_unannounced)) != NULL;) {
        if (n->s->phase == SESSION_OPEN && announce(h, n) != DUN_OK) return true;
        n->announced_ms = h->now_ms;
        move_to(&p->sole_recent, n);
    }
    return false;
}

void sole_tick(struct hub *h)
{
    DUN_LIST_EACH_SAFE (n, &presence_of(h)->sole_recent, struct newcomer, in_list) {
        if (h->now_ms < n->announced_ms + RECENT_MS) return;
        sole_forget(n->s);
    }
}

void sole_heard(struct hub *h, const char *from_name, struct mp_reader *r)
{
    struct announcement a;
    (void)from_name;
    a.user = mp_read_bytes(r, DUN_TOKEN_MAX);
    a.client = mp_read_bytes(r, HUB_CLIENT_ID_MAX);
    a.wall_ms = mp_read_uint(r);
    if (mp_at_end(r) && a.client.len > 0) close_others(h, &a);
}
