/* transport/presence/sole.c: see the header. */
#include "transport/presence/sole.h"

#include "base/alloc.h"
#include "transport/hub/options.h"
#include "transport/presence/census.h"
#include "transport/presence/state.h"

enum {
    /* Clocks that are closer than this are left alone, because the delay of a message would make
     * good ones worse. */
    SKEW_MS = 250,
    LOOK_MS = 20,           /* between two looks at the membership */
    CONNECTION_LIMIT = 3504 /* the close code */
};

struct sole_client {
    struct dun_map_node node;
    struct dun_list_node in_unannounced;
    struct session *s;
    struct census_fact *fact;
    uint64_t since_ms;
};

/* ---- the clock ---- */

static void catch_up_with(struct hub *h, uint64_t clock_ms)
{
    struct sole *all = &presence_of(h)->sole;
    if (clock_ms > h->wall_ms + all->ahead_ms + SKEW_MS) all->ahead_ms = clock_ms - h->wall_ms;
}

/* The result does not follow a wall clock that is set back. */
static uint64_t read_clock(struct hub *h)
{
    struct sole *all = &presence_of(h)->sole;
    if (all->clock_ms != 0) catch_up_with(h, all->clock_ms + (h->now_ms - all->read_ms));
    all->read_ms = h->now_ms;
    all->clock_ms = h->wall_ms + all->ahead_ms;
    return all->clock_ms;
}

void sole_tick(struct hub *h)
{
    struct dun_buf b = {0};
    if (!h->options->single_connection) return;
    uint64_t clock_ms = read_clock(h);
    if (h->worker != 0) return;
    bus_begin(&b, BUS_CLOCK);
    mp_write_uint(&b, clock_ms);
    bus_cast(h, NULL, &b);
    dun_buf_deinit(&b);
}

void sole_on_clock(struct hub *h, const char *from_name, struct mp_reader *r)
{
    uint64_t clock_ms = mp_read_uint(r);
    (void)from_name;
    if (mp_at_end(r) && clock_ms <= INT64_MAX) catch_up_with(h, clock_ms);
}

/* ---- connections ---- */

static struct sole_client *find_client(const struct session *s)
{
    return DUN_ITEM(side_find(&presence_of(s->hub)->sole.clients, s), struct sole_client, node);
}

/* The result borrows from @id. */
static struct user_connection describe_session(const struct session *s, uint64_t since_ms,
                                               char id[HUB_CLIENT_ID_MAX])
{
    struct hub_client who = {0};
    s->proto->identify(s, id, &who);
    return (struct user_connection){who.user, who.id, since_ms};
}

/* Two connections of a user at this worker keep their order even within one millisecond. */
static uint64_t time_after_rivals(struct hub *h, struct dun_slice user)
{
    uint64_t since_ms = read_clock(h);
    struct client_walk walk = client_index_walk(h, CLIENT_USER, user);
    for (const struct session *s; (s = client_index_next(&walk)) != NULL;) {
        const struct sole_client *rival = find_client(s);
        if (rival != NULL && rival->since_ms >= since_ms) since_ms = rival->since_ms + 1;
    }
    return since_ms;
}

void sole_connected(struct session *s)
{
    char id[HUB_CLIENT_ID_MAX];
    if (!s->hub->options->single_connection) return;
    struct user_connection own = describe_session(s, 0, id);
    if (own.user.len == 0) return;
    struct sole *all = &presence_of(s->hub)->sole;
    struct sole_client *c = dun_calloc(1, sizeof *c);
    c->s = s;
    c->since_ms = own.since_ms = time_after_rivals(s->hub, own.user);
    c->fact = census_add_user(s->hub, &own);
    side_insert(&all->clients, &c->node, s);
    dun_list_append(&all->unannounced, &c->in_unannounced);
}

void sole_forget(struct session *s)
{
    struct sole_client *c = find_client(s);
    if (c == NULL) return;
    census_remove(s->hub, &c->fact);
    dun_list_remove(&c->in_unannounced);
    dun_map_remove(&presence_of(s->hub)->sole.clients, &c->node);
    dun_free(c);
}

static void close_session(struct session *s)
{
    s->proto->disconnect(s, CONNECTION_LIMIT, dun_slice_str("connection limit"));
}

void sole_on_evict(struct hub *h, const char *from_name, struct mp_reader *r)
{
    struct dun_slice id = mp_read_bytes(r, HUB_CLIENT_ID_MAX);
    struct session *s = mp_at_end(r) ? client_index_find(h, id) : NULL;
    (void)from_name;
    if (s != NULL && s->phase == SESSION_OPEN) close_session(s);
}

/* ---- announcements; see (3) ---- */

static void close_earlier(struct hub *h, const struct user_connection *announced)
{
    struct client_walk walk = client_index_walk(h, CLIENT_USER, announced->user);
    for (struct session *s; (s = client_index_next(&walk)) != NULL;) {
        char id[HUB_CLIENT_ID_MAX];
        struct sole_client *c = find_client(s);
        struct user_connection own = describe_session(s, c == NULL ? 0 : c->since_ms, id);
        if (s->phase != SESSION_OPEN || dun_slice_eq(own.client, announced->client)) continue;
        if (c == NULL || !directory_is_later(&own, announced)) {
            close_session(s);
        } else if (!dun_list_linked(&c->in_unannounced)) {
            /* Once more, because the other one may have connected after our announcement. */
            dun_list_append(&presence_of(h)->sole.unannounced, &c->in_unannounced);
        }
    }
}

static void write_announcement(struct dun_buf *b, const struct user_connection *c)
{
    bus_begin(b, BUS_SOLE);
    mp_write_bytes(b, c->user);
    mp_write_bytes(b, c->client);
    mp_write_uint(b, c->since_ms);
}

static bool edges_need_announcements(struct hub *h)
{
    struct sole *all = &presence_of(h)->sole;
    if (h->now_ms - all->looked_ms >= LOOK_MS) {
        struct hub_status st;
        h->ops.status(h->ops.ctx, &st);
        all->looked_ms = h->now_ms;
        all->relays = !h->options->single_connection && st.totals.edges > 0 &&
                      !hub_uses_voter(&st.node.edge, h->options->name);
    }
    return all->relays || presence_of(h)->directory.incomplete;
}

static void take_announcement(struct hub *h, const struct user_connection *c)
{
    if (h->worker == 0 && edges_need_announcements(h)) {
        struct dun_buf b = {0};
        write_announcement(&b, c);
        bus_cast(h, h->options->name, &b); /* hub/bus/router.c hands it to this peer's edges */
        dun_buf_deinit(&b);
    }
    close_earlier(h, c);
}

/* Errors: DUN_E_OVERLOADED. */
static dun_err announce_client(struct hub *h, const struct sole_client *c)
{
    char id[HUB_CLIENT_ID_MAX];
    struct user_connection own = describe_session(c->s, c->since_ms, id);
    struct dun_buf b = {0};
    write_announcement(&b, &own);
    dun_err e = bus_send(h, NULL, &b);
    dun_buf_deinit(&b);
    if (e == DUN_OK) take_announcement(h, &own);
    return e;
}

bool sole_flush(struct hub *h)
{
    struct dun_list *unannounced = &presence_of(h)->sole.unannounced;
    for (struct dun_list_node *n; (n = dun_list_first(unannounced)) != NULL; dun_list_remove(n)) {
        const struct sole_client *c = DUN_CONTAINER(n, struct sole_client, in_unannounced);
        if (c->s->phase == SESSION_OPEN && announce_client(h, c) != DUN_OK) return true;
    }
    return false;
}

void sole_heard(struct hub *h, const char *from_name, struct mp_reader *r)
{
    struct user_connection c;
    (void)from_name;
    c.user = mp_read_bytes(r, DUN_TOKEN_MAX);
    c.client = mp_read_bytes(r, HUB_CLIENT_ID_MAX);
    c.since_ms = mp_read_uint(r);
    if (mp_at_end(r) && c.client.len > 0) take_announcement(h, &c);
}
