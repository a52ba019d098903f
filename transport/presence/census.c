/* transport/presence/census.c: see the header.
 * A message is [BUS_CENSUS, worker, life, number, notes], and a note is verb, id, fact. */
#include "transport/presence/census.h"

#include "base/alloc.h"
#include "base/assert.h"
#include "base/name.h"
#include "transport/codec/utf8.h"
#include "transport/hub/options.h"
#include "transport/presence/join.h"
#include "transport/presence/row.h"
#include "transport/presence/state.h"
#include "transport/presence/webhook.h"
#include "transport/presence/window.h"

#include <stdio.h>

enum {
    NOTES_SOFT_MAX = 16 * 1024, /* of a message; a list takes at most one a millisecond */
    INFO_MAX = 1024,            /* longer infos of a client are left out */
    ENDED_MAX = 128,            /* facts of a dead worker that end in one millisecond */
    DEAD_TICKS = 2,             /* of silence, if gossip says that the peer is dead, */
    SILENT_TICKS = 30,          /* and whatever it says: the peer may have fewer workers now */
    SETTLE_TICKS = 3,           /* after which a peer that became ready has heard every worker */
    STALLED_MS = 3000,          /* a list goes on without a keeper that is silent for so long */
    COPIES_MAX = DUN_PEERS_MAX * HUB_WORKERS_MAX
};
_Static_assert(NOTES_SOFT_MAX + DUN_TOKEN_MAX + 2 * INFO_MAX <= DUN_PACKET_SOFT_MAX,
               "a message fits");

enum verb { ADD, REMOVE, LIST_BEGIN, LIST_ITEM, LIST_END };

struct census_fact {
    struct dun_map_node node; /* its hash is its id */
    union {
        struct dun_list_node in_list;  /* `own`, or `ended` */
        struct directory_entry *entry; /* if len is 0: the keeper's copy of a CENSUS_USER */
    };
    uint32_t len;
    bool doubtful;   /* the list that is arriving has not named it yet */
    uint8_t bytes[]; /* kind, channel, client */
};

struct copy { /* of the facts of one worker */
    struct dun_map_node node;
    char peer[DUN_NAME_MAX + 1];
    uint64_t worker, life, number;
    enum { WHOLE, BROKEN, LISTING } state;
    uint32_t silent;  /* ticks */
    bool known;       /* its first list is news only to this keeper, not to the subscribers */
    bool lacks_users; /* the directory had no room for one of its connections */
    struct dun_map facts;
};

struct census {
    /* Of this worker: */
    struct dun_list own;          /* newest first */
    struct census_fact *unlisted; /* the next one of the list being sent */
    bool listing, list_wanted;
    struct window windows[DUN_REPLICAS_MAX]; /* to the keepers, while a list is being sent */
    uint32_t window_count;
    uint64_t life, number, last_id;
    struct dun_buf notes;
    uint64_t stepped_ms;
    /* Of the keeper: */
    struct dun_map copies;
    uint32_t ready_ticks;
    bool at_edge;          /* so there is no keeper */
    bool takes_over;       /* it has not settled yet, but its subscribers may be older than it */
    struct dun_list ended; /* without a word from their worker, and not announced yet */
    size_t bytes;
};

static struct census *census_of(struct hub *h)
{
    if (presence_of(h)->census == NULL && h->options->census) {
        presence_of(h)->census = dun_calloc(1, sizeof *presence_of(h)->census);
        presence_of(h)->census->life = dun_prng_next(&h->prng);
        presence_of(h)->census->takes_over = true;
    }
    return presence_of(h)->census;
}

static struct census_fact *fact_create(struct dun_slice bytes)
{
    struct census_fact *f = dun_calloc(1, sizeof *f + bytes.len);
    f->len = (uint32_t)bytes.len;
    memcpy(f->bytes, bytes.data, bytes.len);
    return f;
}

static struct census_fact *fact_of(struct dun_list_node *n)
{
    return DUN_ITEM(n, struct census_fact, in_list);
}

static struct census_fact *next_own(const struct census *all, const struct census_fact *f)
{
    return fact_of(dun_list_next(&all->own, &f->in_list));
}

/* ---- the keeper ---- */

struct fact {
    uint64_t kind;
    struct dun_slice channel;
    struct hub_client who;
};

static bool read_fact(struct dun_slice bytes, struct fact *out)
{
    struct mp_reader r = mp_reader(bytes);
    out->kind = mp_read_uint(&r);
    out->channel = mp_read_bytes(&r, DUN_CHANNEL_MAX);
    out->who = row_read_client(&r);
    return mp_at_end(&r) && utf8_valid(out->channel) && row_client_ok(&out->who);
}

/* @unheard: subscribers have not had the join or leave from the client's own worker. */
static void announce(struct hub *h, const struct fact *f, bool holds, bool unheard)
{
    if (f->kind == CENSUS_MEMBER && unheard) join_tell_peer(h, f->channel, &f->who, holds);
    if (f->kind == CENSUS_OCCUPIED) webhook_channel(h, f->channel, holds);
    if (f->kind == CENSUS_CLIENT) webhook_client(h, &f->who, holds);
}

/* false: @bytes are no CENSUS_USER. */
static bool begin_user(struct hub *h, struct copy *c, uint64_t id, struct dun_slice bytes)
{
    struct mp_reader r = mp_reader(bytes);
    struct user_connection who;
    if (mp_read_uint(&r) != CENSUS_USER) return false;
    who.user = mp_read_bytes(&r, DUN_TOKEN_MAX);
    who.client = mp_read_bytes(&r, HUB_CLIENT_ID_MAX);
    who.since_ms = mp_read_uint(&r);
    if (!mp_at_end(&r) || who.user.len == 0 || who.client.len == 0) return false;
    struct directory_entry *entry = directory_add(h, c->peer, &who);
    if (entry == NULL) {
        c->lacks_users = presence_of(h)->directory.incomplete = true;
        return true;
    }
    struct census_fact *f = dun_calloc(1, sizeof *f);
    f->entry = entry;
    dun_map_insert(&c->facts, &f->node, id);
    return true;
}

static void begin_fact(struct hub *h, struct copy *c, uint64_t id, struct dun_slice bytes,
                       bool unheard)
{
    struct fact f;
    size_t size = sizeof(struct census_fact) + bytes.len;
    if (begin_user(h, c, id, bytes) || !read_fact(bytes, &f)) return;
    if (f.kind == CENSUS_MEMBER && strcmp(c->peer, h->options->name) == 0)
        return; /* dies with us */
    if (presence_of(h)->census->bytes + size > CENSUS_BYTES_MAX) {
        counter_add(&h->counters, COUNTER_UNTRACKED, 1);
        return;
    }
    presence_of(h)->census->bytes += size;
    dun_map_insert(&c->facts, &fact_create(bytes)->node, id);
    announce(h, &f, true, unheard);
}

static void end_fact(struct hub *h, struct census_fact *kept, bool unheard)
{
    struct fact f;
    if (kept->len == 0) {
        directory_remove(h, kept->entry);
    } else {
        if (read_fact(dun_slice(kept->bytes, kept->len), &f)) announce(h, &f, false, unheard);
        presence_of(h)->census->bytes -= sizeof *kept + kept->len;
    }
    dun_free(kept);
}

static void announce_ended(struct hub *h, uint32_t max)
{
    struct dun_list *ended = &presence_of(h)->census->ended;
    for (; max > 0 && !dun_list_empty(ended); max--)
        end_fact(h, fact_of(dun_list_pop(ended)), true);
}

/* Moves all facts of @c to `ended`, or the doubtful ones. */
static void sweep(struct hub *h, struct copy *c, bool whole)
{
    DUN_MAP_EACH (f, &c->facts, struct census_fact, node) {
        if (!whole && !f->doubtful) continue;
        dun_map_remove(&c->facts, &f->node);
        if (f->len == 0)
            end_fact(h, f, false); /* there is nothing to announce */
        else
            dun_list_prepend(&presence_of(h)->census->ended, &f->in_list);
    }
}

static void drop_copy(struct hub *h, struct copy *c)
{
    sweep(h, c, true);
    dun_map_deinit(&c->facts);
    dun_map_remove(&presence_of(h)->census->copies, &c->node);
    dun_free(c);
}

static bool is_same_worker(const struct dun_map_node *node, const void *key)
{
    const struct copy *a = DUN_CONTAINER(node, struct copy, node), *b = key;
    return a->worker == b->worker && strcmp(a->peer, b->peer) == 0;
}

static struct copy *copy_of(struct hub *h, const char *peer, uint64_t worker, uint64_t life)
{
    struct census *all = presence_of(h)->census;
    struct copy key = {.worker = worker, .life = life, .state = WHOLE};
    snprintf(key.peer, sizeof key.peer, "%s", peer);
    uint64_t hash = dun_name_hash(key.peer) + worker;
    struct copy *c =
        DUN_ITEM(dun_map_find(&all->copies, hash, is_same_worker, &key), struct copy, node);
    if (c != NULL && c->life == life) return c;
    if (c != NULL) drop_copy(h, c); /* the peer has restarted */
    if (all->copies.count == COPIES_MAX) return NULL;
    c = dun_malloc(sizeof *c);
    *c = key;
    c->known = all->takes_over;
    dun_map_insert(&all->copies, &c->node, hash);
    return c;
}

static void take_note(struct hub *h, struct copy *c, uint64_t verb, uint64_t id,
                      struct dun_slice bytes)
{
    struct dun_map_node *n = dun_map_get(&c->facts, id);
    if (verb == LIST_BEGIN && c->state == BROKEN) {
        announce_ended(h, UINT32_MAX); /* no old leave may follow a join of this list */
        for (n = NULL; (n = dun_map_next(&c->facts, n)) != NULL;)
            DUN_CONTAINER(n, struct census_fact, node)->doubtful = true;
        c->state = LISTING;
    } else if (verb == LIST_END && c->state == LISTING) {
        sweep(h, c, false);
        c->state = WHOLE;
        c->known = false;
    } else if (verb == ADD || (verb == LIST_ITEM && c->state == LISTING)) {
        if (n != NULL) DUN_CONTAINER(n, struct census_fact, node)->doubtful = false;
        if (n == NULL) begin_fact(h, c, id, bytes, verb == LIST_ITEM && !c->known);
    } else if (verb == REMOVE && n != NULL) {
        dun_map_remove(&c->facts, n);
        end_fact(h, DUN_CONTAINER(n, struct census_fact, node), false);
    }
}

static void take_notes(struct hub *h, struct copy *c, uint64_t number, struct dun_slice notes)
{
    if (c == NULL || number <= c->number) return;
    if (number != c->number + 1) c->state = BROKEN;
    if (c->state == WHOLE) c->known = false;
    c->number = number;
    c->silent = 0;
    for (struct mp_reader r = mp_reader(notes); mp_ok(&r) && !mp_at_end(&r);) {
        uint64_t verb = mp_read_uint(&r), id = mp_read_uint(&r);
        struct dun_slice bytes = mp_read_bytes(&r, DUN_PACKET_SOFT_MAX);
        if (mp_ok(&r)) take_note(h, c, verb, id, bytes);
    }
}

void census_heard(struct hub *h, const char *from_name, struct mp_reader *r)
{
    uint64_t worker = mp_read_uint(r), life = mp_read_uint(r), number = mp_read_uint(r);
    struct dun_slice notes = mp_read_bytes(r, DUN_PACKET_SOFT_MAX);
    if (h->worker == 0 && mp_at_end(r) && census_of(h) != NULL && !census_of(h)->at_edge)
        take_notes(h, copy_of(h, from_name, worker, life), number, notes);
}

static void ask_for_list(struct hub *h, const struct copy *c)
{
    struct dun_buf b = {0};
    bus_begin(&b, BUS_RECOUNT);
    mp_write_uint(&b, c->worker);
    bus_cast(h, c->peer, &b);
    dun_buf_deinit(&b);
}

/* Forgets all copies without announcing anything. */
static void stop_keeping(struct hub *h)
{
    struct census *all = presence_of(h)->census;
    DUN_MAP_EACH (c, &all->copies, struct copy, node)
        drop_copy(h, c);
    dun_map_deinit(&all->copies);
    for (struct census_fact *f; (f = fact_of(dun_list_pop(&all->ended))) != NULL; dun_free(f))
        all->bytes -= sizeof *f + f->len;
    DUN_ASSERT(all->bytes == 0);
    all->ready_ticks = 0;
    all->takes_over = true;
    webhook_deinit(h);
}

static void keep(struct hub *h)
{
    struct census *all = presence_of(h)->census;
    struct hub_status st;
    h->ops.status(h->ops.ctx, &st);
    all->at_edge = hub_uses_voter(&st.node.edge, h->options->name);
    presence_of(h)->directory.incomplete = false;
    if (all->at_edge) {
        stop_keeping(h);
        return;
    }
    bool ready = h->mode.serving && !h->mode.stopping;
    all->ready_ticks = ready ? all->ready_ticks + 1 : 0;
    bool whole = all->ready_ticks >= SETTLE_TICKS;
    if (whole) all->takes_over = false;
    DUN_MAP_EACH (c, &all->copies, struct copy, node) {
        bool live = hub_live_member(&st, dun_slice_str(c->peer)) != NULL;
        c->silent = ready ? c->silent + 1 : 0;
        whole = whole && c->state == WHOLE;
        presence_of(h)->directory.incomplete |= c->lacks_users;
        if (c->state == BROKEN) ask_for_list(h, c);
        if (c->silent > (live ? SILENT_TICKS : DEAD_TICKS)) drop_copy(h, c);
    }
    webhook_tick(h, &st, whole);
}

/* ---- this worker's facts ---- */

static void send_notes(struct hub *h)
{
    struct census *all = presence_of(h)->census;
    struct dun_buf b = {0};
    bus_begin(&b, BUS_CENSUS);
    mp_write_uint(&b, h->worker);
    mp_write_uint(&b, all->life);
    mp_write_uint(&b, ++all->number);
    mp_write_bytes(&b, dun_buf_view(&all->notes));
    bus_cast(h, NULL, &b);
    for (uint32_t i = 0; i < all->window_count; i++)
        window_add(h, &all->windows[i], b.len);
    if (h->worker == 0 && !all->at_edge)
        take_notes(h, copy_of(h, h->options->name, 0, all->life), all->number,
                   dun_buf_view(&all->notes));
    all->notes.len = 0;
    dun_buf_deinit(&b);
}

static void note(struct hub *h, enum verb verb, const struct census_fact *f)
{
    struct dun_buf *b = &presence_of(h)->census->notes;
    if (b->len >= NOTES_SOFT_MAX) send_notes(h);
    mp_write_uint(b, verb);
    mp_write_uint(b, f == NULL ? 0 : f->node.hash);
    mp_write_bytes(b, f == NULL || verb == REMOVE ? dun_slice("", 0) : dun_slice(f->bytes, f->len));
}

/* Frees @bytes. */
static struct census_fact *add_own(struct hub *h, struct dun_buf *bytes)
{
    struct census *all = presence_of(h)->census;
    struct census_fact *f = fact_create(dun_buf_view(bytes));
    dun_buf_deinit(bytes);
    f->node.hash = ++all->last_id;
    dun_list_prepend(&all->own, &f->in_list);
    note(h, ADD, f);
    return f;
}

struct census_fact *census_add(struct hub *h, enum census_kind kind, struct dun_slice channel,
                               const struct hub_client *who)
{
    struct census *all = census_of(h);
    struct hub_client brief = {.user = who->user, .id = who->id};
    struct dun_buf b = {0};
    if (all == NULL) return NULL;
    bool with_info = kind == CENSUS_MEMBER && who->conn_info.len + who->chan_info.len <= INFO_MAX;
    mp_write_uint(&b, kind);
    mp_write_bytes(&b, channel);
    row_write_client(&b, with_info ? who : &brief);
    return add_own(h, &b);
}

struct census_fact *census_add_user(struct hub *h, const struct user_connection *c)
{
    struct dun_buf b = {0};
    if (census_of(h) == NULL) return NULL;
    mp_write_uint(&b, CENSUS_USER);
    mp_write_bytes(&b, c->user);
    mp_write_bytes(&b, c->client);
    mp_write_uint(&b, c->since_ms);
    return add_own(h, &b);
}

void census_remove(struct hub *h, struct census_fact **fact)
{
    struct census_fact *f = *fact;
    if (f == NULL) return;
    note(h, REMOVE, f);
    struct census *all = presence_of(h)->census;
    if (all->unlisted == f) all->unlisted = next_own(all, f);
    dun_list_remove(&f->in_list);
    dun_free(f);
    *fact = NULL;
}

void census_recount(struct hub *h, const char *from_name, struct mp_reader *r)
{
    (void)from_name;
    if (mp_read_uint(r) == h->worker && mp_at_end(r) && presence_of(h)->census != NULL)
        presence_of(h)->census->list_wanted = true;
}

static void close_windows(struct hub *h)
{
    struct census *all = presence_of(h)->census;
    while (all->window_count > 0)
        window_close(h, &all->windows[--all->window_count]);
}

static void open_windows(struct hub *h)
{
    struct census *all = presence_of(h)->census;
    struct hub_status st;
    h->ops.status(h->ops.ctx, &st);
    close_windows(h);
    for (uint32_t i = 0; i < st.totals.replicas; i++) {
        const struct hub_member *m = &st.members[st.totals.replica_at[i]];
        if (strcmp(m->name, h->options->name) != 0)
            window_open(h, &all->windows[all->window_count++], m->name);
    }
}

static bool all_keepers_stall(const struct hub *h, uint64_t for_ms)
{
    const struct census *all = presence_of(h)->census;
    for (uint32_t i = 0; i < all->window_count; i++)
        if (window_stalled_ms(h, &all->windows[i]) < for_ms) return false;
    return all->window_count > 0;
}

/* A list goes to all keepers, at the rate of the slowest one that responds. */
static bool may_list(const struct hub *h)
{
    const struct census *all = presence_of(h)->census;
    for (const struct window *w = all->windows; w < all->windows + all->window_count; w++)
        if (!window_has_room(w) && window_stalled_ms(h, w) < STALLED_MS) return false;
    return (all->listing || all->list_wanted) && !all_keepers_stall(h, STALLED_MS);
}

/* Facts that come and go meanwhile have notes of their own, in the same order of messages. */
static void list_some(struct hub *h)
{
    struct census *all = presence_of(h)->census;
    if (!all->listing) {
        open_windows(h);
        note(h, LIST_BEGIN, NULL);
        all->unlisted = fact_of(dun_list_first(&all->own));
        all->list_wanted = false;
    }
    for (; all->unlisted != NULL && all->notes.len < NOTES_SOFT_MAX;
         all->unlisted = next_own(all, all->unlisted))
        note(h, LIST_ITEM, all->unlisted);
    all->listing = all->unlisted != NULL;
    if (all->listing) return;
    note(h, LIST_END, NULL);
    close_windows(h);
}

bool census_flush(struct hub *h)
{
    struct census *all = presence_of(h)->census;
    if (all == NULL) return false;
    if (all->stepped_ms != h->now_ms) {
        all->stepped_ms = h->now_ms;
        if (may_list(h)) list_some(h);
        announce_ended(h, ENDED_MAX);
    }
    if (all->notes.len > 0) send_notes(h);
    return may_list(h) || !dun_list_empty(&all->ended);
}

void census_tick(struct hub *h)
{
    if (h->worker >= h->options->worker_count || census_of(h) == NULL)
        return; /* it has no clients */
    send_notes(h);
    if (all_keepers_stall(h, WINDOW_GIVE_UP_MS)) open_windows(h); /* there may be others now */
    if (h->worker == 0) keep(h);
}

void census_deinit(struct hub *h)
{
    struct census *all = presence_of(h)->census;
    if (all == NULL) return;
    DUN_ASSERT(dun_list_empty(&all->own));
    stop_keeping(h);
    close_windows(h);
    dun_buf_deinit(&all->notes);
    dun_free(all);
}
