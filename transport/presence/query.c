/* transport/presence/query.c: presence queries. They need an answer from all workers of all
 * peers: which clients are in a channel, how many there are, and how many clients each peer has.
 * Why scatter and gather: each worker knows its own clients, and nothing about them is replicated.
 * So presence costs nothing until a client asks, and a dead peer's clients disappear with it.
 *
 * ASK goes to all workers of all peers; each answers with one or more TELLs. The answer may be ten
 * thousand times as long as the question, hence:
 * (1) All callers with the same question and format share one gather at a time. Its answer is
 *     encoded once, and kept for KEEP_MS.
 * (2) Joins and leaves are pushed to a client from its subscribe on. An answer that was begun
 *     earlier may lack a client that joined in between, so the one that asks gets a newer one.
 *     The same holds after a join or leave was pushed. One that arrives while the client waits for a
 *     gather is pushed after the answer (freshness.h). So no answer contradicts an earlier push.
 * (3) Control commands, the other queries of the server API, and those of clients each have a room
 *     of their own (query_room.h), and start in this order. After each gather its room pauses, the
 *     longer the more clients are in the answer. A caller that would wait too long is refused.
 * (4) No gather begins while a client's input is processed: until then the hub's buffer holds the
 *     replies to that client, so no other client can be answered.
 * (5) held_bytes counts, for each room, what is being gathered and what is kept. Beyond held_max the
 *     room's largest answer is dropped, a kept one first. For the server API, it is gathered again.
 * (6) A gather is complete when all workers of all live peers have sent all their parts (gather.h).
 *     SWIM decides which peers are live. At the deadline the answer is sent as it is, as "partial".
 *     The deadline moves while a list is still arriving.
 * (7) An edge leaves the gathering to its voter, where it is one more caller (delegate.h). It
 *     repeats its question every second, because that voter may have died. */
#include "transport/presence/query.h"

#include "base/alloc.h"
#include "base/assert.h"
#include "base/name.h"
#include "transport/hub/bus/router.h"
#include "transport/hub/options.h"
#include "transport/presence/control.h"
#include "transport/presence/delegate.h"
#include "transport/presence/freshness.h"
#include "transport/presence/gather.h"
#include "transport/presence/query_room.h"
#include "transport/presence/state.h"

#include <stdio.h>

enum {
    KEEP_MS = 1000,
    GATHER_MS = 4000,       /* SDKs wait for 5 s */
    DELEGATED_MS = 3000,    /* so that even a partial result reaches the edge in time */
    CONTROL_MS_MAX = 15000, /* less than the time for which control.c recognises a repeat */
    REPEAT_MS = 500,        /* of silence, until edges and their voters are asked again */
    ATTEMPTS_MAX = 8,
    RETRIES_MAX = 3, /* of a gather that was dropped to make room */
    BY_NAME_MAX = 8, /* with more silent edges, all are asked again */
    DELEGATORS_MAX = 1 << 16,
    REST_CLIENTS = 50, /* clients in an answer for each millisecond of rest */
    REST_MS_MAX = 1000
};

enum room { ROOM_CONTROL, ROOM_API, ROOM_CLIENTS, ROOM_COUNT }; /* the most urgent first */

static const size_t held_max[ROOM_COUNT] = {
    [ROOM_CONTROL] = 4 << 20, [ROOM_API] = 16 << 20, [ROOM_CLIENTS] = 16 << 20};

struct payer { /* whom a gather is charged to */
    enum room room;
    uint64_t id;
};

struct query_caller {
    struct dun_slist_node in_question;
    struct dun_map_node node; /* in the side table, while s is set */
    struct session *s;        /* NULL: it has ended */
    struct session *answered; /* only inside answer_all() */
    uint32_t id;
    query_answer_fn done;
    struct delegator *edge; /* not NULL: in place of a session */
};

struct question {
    struct dun_map_node node;
    struct query_ticket ticket; /* waits in a queue while there are `later` callers and no gather */
    struct dun_slist_node in_ended; /* see query_tick() */
    struct dun_slist covered;       /* callers that get the answer that is being gathered */
    struct dun_slist later;         /* callers that need a newer answer, from the next gather */
    struct gather *now;             /* NULL: none */
    struct dun_blob *kept;          /* the last answer, encoded; NULL: none, or too long */
    uint64_t number;                /* of the current or last gather; 0: none yet */
    uint64_t until_ms;              /* deadline of the gather, or expiry of @kept */
    struct payer next_payer;        /* for the `later` callers */
    enum room room;                 /* of the ticket, and of the bytes that it holds */
    uint64_t edge_clients;          /* in the last answer, if edges had a part in it */
    query_encode_fn encode;
    enum query_kind kind;
    bool delegated; /* the running gather; see (7) */
    bool evicted;   /* the running gather was dropped to make room, not for its own length */
    uint8_t retries;
    bool outdated; /* a join or leave was pushed since the last gather began */

    uint32_t channel_len;
    char channel[];
};

struct query_table {
    struct dun_map questions;
    struct dun_map callers; /* side table of sessions, with an entry for each open query */
    struct query_room rooms[ROOM_COUNT];
    size_t held_bytes[ROOM_COUNT];
    size_t kept_bytes[ROOM_COUNT]; /* the part of held_bytes that is in kept answers */
    uint64_t last_number;
    uint32_t tellers;          /* workers that answered the last question */
    struct dun_map delegators; /* the callers that are edges */
};

/* ---- callers ---- */

static void callers_add(struct dun_slist *callers, struct session *s, uint32_t id,
                        query_answer_fn done)
{
    struct query_caller *c = dun_malloc(sizeof *c);
    *c = (struct query_caller){.s = s, .id = id, .done = done};
    side_insert(&presence_of(s->hub)->queries->callers, &c->node, s);
    s->deferred++;
    dun_slist_append(callers, &c->in_question);
}

static void caller_leave(struct query_caller *c)
{
    dun_map_remove(&presence_of(c->s->hub)->queries->callers, &c->node);
    c->s->deferred--;
    c->s = NULL;
}

void query_forget(struct session *s)
{
    while (s->deferred > 0) {
        struct dun_map_node *n = side_find(&presence_of(s->hub)->queries->callers, s);
        DUN_ASSERT(n != NULL);
        caller_leave(DUN_CONTAINER(n, struct query_caller, node));
    }
}

/* @text NULL: there are too many clients. */
static void answer(struct session *s, uint32_t id, enum query_kind kind, query_answer_fn done,
                   struct dun_blob *text)
{
    if (s->phase == SESSION_OPEN) done(s, id, kind, text == NULL ? DUN_E_FULL : DUN_OK, text);
}

/* The subscription of @s that gets joins and leaves of the channel that @q is about, or NULL. */
static struct sub *sub_with_joins(const struct session *s, const struct question *q)
{
    if (s == NULL || (q->kind != QUERY_PRESENCE && q->kind != QUERY_STATS)) return NULL;
    struct sub *sub = sub_find(s, dun_slice(q->channel, q->channel_len));
    return sub != NULL && sub->state != CURSOR_PLACING && sub->joins ? sub : NULL;
}

/* @s waits for the gather that is running; see (2). */
static void hold_joins(const struct session *s, const struct question *q)
{
    struct sub *sub = sub_with_joins(s, q);
    if (sub != NULL) freshness_hold(sub, q->kind == QUERY_STATS);
}

static void answer_caller(struct query_caller *c, enum query_kind kind, struct dun_blob *text)
{
    c->answered = c->s;
    caller_leave(c);
    answer(c->answered, c->id, kind, c->done, text);
}

static struct query_subject subject_of(const struct hub *h, const struct question *q)
{
    return (struct query_subject){.kind = q->kind,
                                  .text = dun_slice(q->channel, q->channel_len),
                                  .key = dun_slice(h->hash_key, QUERY_KEY_BYTES)};
}

static void free_caller(struct query_table *p, struct query_caller *c)
{
    if (c->edge != NULL) dun_map_remove(&p->delegators, &c->edge->node);
    dun_free(c->edge);
    dun_free(c);
}

static void answer_all(struct hub *h, struct dun_slist callers, const struct question *q,
                       struct dun_blob *text)
{
    struct query_table *p = presence_of(h)->queries;
    struct query_subject subject = subject_of(h, q);
    struct dun_blob *pieces = q->encode == delegate_encode ? delegate_split(text) : NULL;
    DUN_SLIST_EACH (c, &callers, struct query_caller, in_question) {
        if (c->s != NULL) answer_caller(c, q->kind, text);
        if (c->edge != NULL) delegate_send(h, c->edge, &subject, pieces);
    }
    dun_blob_unref(pieces);
    /* Only now, because one client may have asked several times. */
    for (struct dun_slist_node *n; (n = dun_slist_pop(&callers)) != NULL;) {
        struct query_caller *c = DUN_CONTAINER(n, struct query_caller, in_question);
        struct sub *sub = sub_with_joins(c->answered, q);
        if (sub != NULL) freshness_release(sub, q->kind == QUERY_STATS);
        free_caller(p, c);
    }
}

/* ---- memory ---- */

/* Bytes that can be freed. */
static size_t content(const struct question *q)
{
    return (q->kept == NULL ? 0 : q->kept->len) + (q->now == NULL ? 0 : gather_content(q->now));
}

static size_t held(const struct question *q)
{
    return content(q) + (q->now == NULL ? 0 : q->now->reserved);
}

static void count_held(struct query_table *p, const struct question *q)
{
    p->held_bytes[q->room] += held(q);
    if (q->kept != NULL) p->kept_bytes[q->room] += q->kept->len;
}

static void uncount_held(struct query_table *p, const struct question *q)
{
    p->held_bytes[q->room] -= held(q);
    if (q->kept != NULL) p->kept_bytes[q->room] -= q->kept->len;
}

static void drop_answer(struct question *q)
{
    dun_blob_unref(q->kept);
    q->kept = NULL;
    q->until_ms = 0;
}

/* Nobody waits for a kept answer, so it is dropped first, unless that would free next to nothing. */
static size_t drop_rank(const struct question *q)
{
    enum { KEPT_WEIGHT = 64 };
    return content(q) * (q->now == NULL ? KEPT_WEIGHT : 1);
}

static void bound_held(struct query_table *p, enum room room)
{
    while (p->held_bytes[room] > held_max[room]) {
        struct question *most = NULL;
        DUN_MAP_EACH (q, &p->questions, struct question, node)
            if (q->room == room && (most == NULL || drop_rank(q) > drop_rank(most))) most = q;
        DUN_ASSERT(most != NULL && content(most) > 0); /* see has_room_for() */
        uncount_held(p, most);
        if (most->now != NULL) {
            gather_drop_content(most->now);
            most->evicted = true;
        } else {
            drop_answer(most);
        }
        count_held(p, most);
    }
}

/* A gather cannot be dropped, only its content. So it enters a room only if it fits. */
static bool has_room_for(const struct query_table *p, enum room room, size_t bytes)
{
    return p->held_bytes[room] + bytes <= held_max[room];
}

/* Moves @q, with the bytes that it holds, to the account of @payer. */
static void charge_question(struct query_table *p, struct question *q, struct payer payer)
{
    uncount_held(p, q);
    q->room = payer.room;
    count_held(p, q);
    query_room_charge(&p->rooms[q->room], payer.id, &q->ticket);
    bound_held(p, q->room);
}

static void destroy_question(struct query_table *p, struct question *q)
{
    uncount_held(p, q);
    query_room_release(&q->ticket);
    dun_map_remove(&p->questions, &q->node);
    gather_destroy(q->now);
    dun_blob_unref(q->kept);
    dun_free(q);
}

/* ---- the answer ---- */

/* NULL: it is too long. */
static struct dun_blob *write_answer(const struct question *q, bool all)
{
    struct gather *g = q->now;
    struct dun_buf b = {0};
    if (g->over) return NULL;
    if (!q->delegated && !gather_encode(g, q->encode, &b)) return NULL;
    if (q->delegated && (!all || !delegate_recode(dun_buf_view(&g->rows), q->kind, q->encode, &b)))
        q->encode(&(struct query_answer){.kind = q->kind, .partial = true}, &b);
    struct dun_blob *text = b.len > QUERY_LIST_MAX ? NULL : dun_blob_copy(b.data, b.len);
    dun_buf_deinit(&b);
    return text;
}

static void enqueue(struct hub *h, struct question *q);

static void retry_gather(struct hub *h, struct question *q)
{
    uncount_held(presence_of(h)->queries, q);
    gather_destroy(q->now);
    q->now = NULL;
    q->until_ms = 0;
    q->retries++;
    q->next_payer = (struct payer){ROOM_API, QUERY_ROOM_SOLE_PAYER};
    for (struct dun_slist_node *n; (n = dun_slist_pop(&q->covered)) != NULL;)
        dun_slist_append(&q->later, n);
    enqueue(h, q);
}

/* May free @q. */
static void finish(struct hub *h, struct question *q, bool all)
{
    struct query_table *p = presence_of(h)->queries;
    if (q->evicted && q->room == ROOM_API && q->retries < RETRIES_MAX) {
        retry_gather(h, q);
        return;
    }
    q->retries = 0;
    struct dun_slist callers = q->covered;
    q->covered = (struct dun_slist){0};
    p->tellers = q->now->tellers;
    q->edge_clients = q->now->edge_count > 0 && q->now->rows.len > 0 ? q->now->clients : 0;
    uncount_held(p, q);
    q->kept = write_answer(q, all);
    q->until_ms = h->now_ms + KEEP_MS;
    gather_destroy(q->now);
    q->now = NULL;
    count_held(p, q);
    struct dun_blob *text = q->kept == NULL ? NULL : dun_blob_ref(q->kept);
    bound_held(p, q->room);
    if (!dun_slist_empty(&q->later)) enqueue(h, q);
    answer_all(h, callers, q, text); /* callers may ask again in here */
    dun_blob_unref(text);
    /* No two control commands are the same, so nobody could use this answer again. */
    if (q->kind == QUERY_CONTROL && dun_slist_empty(&q->later)) destroy_question(p, q);
}

/* ---- gathering ---- */

/* More of the answer is on its way; see (6). */
static void extend_deadline(const struct hub *h, struct question *q)
{
    uint64_t latest_ms =
        q->now->began_ms + (q->kind == QUERY_CONTROL ? CONTROL_MS_MAX : REPLY_MS_MAX);
    if (q->now->over) return;
    q->until_ms = h->now_ms + GATHER_MS < latest_ms ? h->now_ms + GATHER_MS : latest_ms;
}

static void take(struct query_table *p, struct question *q, const char *from_name, uint8_t attempt,
                 uint32_t workers, const struct query_part *part)
{
    uncount_held(p, q);
    gather_take(q->now, from_name, attempt, workers, part);
    count_held(p, q);
    bound_held(p, q->room);
}

static void write_question(const struct hub *h, const struct question *q, enum bus_type type,
                           uint64_t attempt, struct dun_buf *b)
{
    bus_begin(b, type);
    mp_write_uint(b, h->worker);
    mp_write_uint(b, q->number | attempt << ROUTER_ATTEMPT_SHIFT);
    mp_write_uint(b, q->kind);
    mp_write_bytes(b, dun_slice(q->channel, q->channel_len));
}

static void send_ask(struct hub *h, const struct question *q, const char *to_name)
{
    struct dun_buf b = {0};
    write_question(h, q, BUS_ASK, q->now->attempt, &b);
    mp_write_bytes(&b, subject_of(h, q).key);
    bus_cast(h, to_name, &b);
    dun_buf_deinit(&b);
}

static void ask_voter(struct hub *h, const struct question *q, const struct edge_status *edge)
{
    struct dun_buf b = {0};
    q->now->asked_ms = h->now_ms;
    q->now->moves = edge->moves;
    if (edge->voter[0] == '\0') return;
    write_question(h, q, BUS_DELEGATE, 0, &b);
    mp_write_uint(&b, q->room);
    bus_cast(h, edge->voter, &b);
    dun_buf_deinit(&b);
}

static void ask_silent_edges(struct hub *h, const struct question *q, const struct hub_status *st)
{
    struct gather *g = q->now;
    const char *names[BY_NAME_MAX];
    if (gather_lacks_edges(g)) gather_widen(g, st);
    uint32_t count = gather_silent_edges(g, names, BY_NAME_MAX);
    if (count == 0 || g->attempt == ATTEMPTS_MAX) return;
    g->attempt++;
    g->asked_ms = h->now_ms;
    if (count > BY_NAME_MAX) send_ask(h, q, NULL);
    for (uint32_t i = 0; count <= BY_NAME_MAX && i < count; i++)
        send_ask(h, q, names[i]);
}

/* After an answer or a receipt. May free @q. */
static void advance(struct hub *h, struct question *q)
{
    const struct gather *g = q->now;
    if (g->open_replicas == 0 && !g->awaits_receipt && gather_lacks_edges(g)) {
        struct hub_status st;
        h->ops.status(h->ops.ctx, &st);
        ask_silent_edges(h, q, &st);
    }
    if (gather_whole(g)) finish(h, q, true);
}

/* Once a second. Returns whether the gather is complete. */
static bool review(struct hub *h, struct question *q, const struct hub_status *st)
{
    struct gather *g = q->now;
    bool silent = h->now_ms - g->asked_ms >= REPEAT_MS;
    if (q->delegated) {
        /* The next voter needs its own time to learn that the last one is dead. */
        bool moved = g->moves != st->node.edge.moves && g->attempt++ == 0;
        if (moved) extend_deadline(h, q);
        if (moved || (silent && h->now_ms < q->until_ms)) ask_voter(h, q, &st->node.edge);
        return false;
    }
    gather_note_gone(g, st);
    if (silent) {
        g->awaits_receipt = false; /* the last edge may have left meanwhile */
        ask_silent_edges(h, q, st);
    }
    return gather_whole(g);
}

struct here {
    struct hub *h;
    struct question *q;
};

static void take_own(void *ctx, const struct query_part *part)
{
    const struct here *here = ctx;
    const struct hub_options *o = here->h->options;
    take(presence_of(here->h)->queries, here->q, o->name, 0, o->worker_count, part);
}

static void begin(struct hub *h, struct question *q, const struct hub_status *st)
{
    struct query_table *p = presence_of(h)->queries;
    struct query_subject ask = subject_of(h, q);
    DUN_ASSERT(q->now == NULL && dun_slist_empty(&q->covered));
    uncount_held(p, q);
    drop_answer(q);
    q->now = gather_create(q->kind, st, h->now_ms);
    count_held(p, q);
    q->number = ++p->last_number;
    q->outdated = q->evicted = false;
    q->delegated = hub_uses_voter(&st->node.edge, h->options->name);
    q->until_ms = h->now_ms + (q->encode == delegate_encode ? DELEGATED_MS : GATHER_MS);
    q->covered = q->later;
    q->later = (struct dun_slist){0};
    counter_add(&h->counters, COUNTER_QUERIES, 1);
    if (!q->delegated) {
        struct here here = {h, q};
        gather_expect_replicas(q->now, st, h->options->name);
        ask.gathers = true;
        query_local_run(h, &ask, take_own, &here);
        if (gather_whole(q->now)) {
            finish(h, q, true);
            return;
        }
    }
    DUN_SLIST_EACH (c, &q->covered, struct query_caller, in_question)
        hold_joins(c->s, q);
    if (q->delegated)
        ask_voter(h, q, &st->node.edge);
    else
        send_ask(h, q, NULL);
}

static void enqueue(struct hub *h, struct question *q)
{
    struct query_table *p = presence_of(h)->queries;
    struct query_subject ask = {.kind = q->kind, .text = dun_slice(q->channel, q->channel_len)};
    uint64_t clients = (uint64_t)query_local_cost(h, &ask) * (p->tellers > 0 ? p->tellers : 1);
    uint64_t rest_ms = (clients > q->edge_clients ? clients : q->edge_clients) / REST_CLIENTS;
    charge_question(p, q, q->next_payer);
    query_room_enqueue(&q->ticket, rest_ms < REST_MS_MAX ? (uint32_t)rest_ms : REST_MS_MAX);
}

static struct question *next_question(struct query_table *p, size_t size, uint64_t now_ms)
{
    for (enum room room = 0; room < ROOM_COUNT; room++) {
        if (!has_room_for(p, room, size)) continue;
        /* The server API's lists wait for each other instead of failing. Those of clients must
         * not, because then one user could hold up all others. */
        size_t running = p->held_bytes[room] - p->kept_bytes[room];
        if (room == ROOM_API && running + QUERY_LIST_MAX > held_max[room]) continue;
        struct query_ticket *ticket = query_room_next(&p->rooms[room], now_ms);
        if (ticket != NULL) return DUN_CONTAINER(ticket, struct question, ticket);
    }
    return NULL;
}

static bool any_waits(const struct query_table *p)
{
    for (enum room room = 0; room < ROOM_COUNT; room++)
        if (query_room_has_waiting(&p->rooms[room])) return true;
    return false;
}

bool query_begin(struct hub *h)
{
    struct query_table *p = presence_of(h)->queries;
    if (p == NULL) return false;
    if (any_waits(p)) {
        struct hub_status st;
        h->ops.status(h->ops.ctx, &st);
        for (struct question *q; (q = next_question(p, gather_size(&st), h->now_ms)) != NULL;)
            begin(h, q, &st);
    }
    return any_waits(p);
}

/* ---- asking ---- */

struct key {
    enum query_kind kind;
    struct dun_slice channel;
    query_encode_fn encode; /* or, if NULL, */
    uint64_t number;
    bool any; /* neither of the two has to match */
};

static bool question_eq(const struct dun_map_node *node, const void *key)
{
    const struct question *q = DUN_CONTAINER(node, struct question, node);
    const struct key *k = key;
    return q->kind == k->kind && dun_slice_eq(dun_slice(q->channel, q->channel_len), k->channel) &&
           (k->any || (k->encode != NULL ? q->encode == k->encode : q->number == k->number));
}

static uint64_t hash_of(const struct hub *h, const struct key *k)
{
    return hub_hash(h, k->channel) + (uint64_t)k->kind;
}

static struct question *find(const struct hub *h, const struct key *k)
{
    const struct query_table *p = presence_of(h)->queries;
    if (p == NULL || p->questions.count == 0) return NULL;
    struct dun_map_node *n = dun_map_find(&p->questions, hash_of(h, k), question_eq, k);
    return n == NULL ? NULL : DUN_CONTAINER(n, struct question, node);
}

static struct question *create(struct hub *h, const struct key *k)
{
    struct question *q = dun_calloc(1, sizeof *q + k->channel.len);
    q->kind = k->kind;
    q->encode = k->encode;
    q->channel_len = (uint32_t)k->channel.len;
    if (k->channel.len > 0) memcpy(q->channel, k->channel.data, k->channel.len);
    dun_map_insert(&presence_of(h)->queries->questions, &q->node, hash_of(h, k));
    return q;
}

static struct query_table *table(struct hub *h)
{
    struct presence *p = presence_of(h);
    if (p->queries == NULL) p->queries = dun_calloc(1, sizeof *p->queries);
    return p->queries;
}

void query_write_connections(struct dun_buf *out, struct dun_slice channel, struct dun_slice user)
{
    dun_buf_slice(out, channel);
    dun_buf_byte(out, 0);
    dun_buf_slice(out, user);
}

/* A user pays for the queries of all its connections, and an address for its anonymous clients. */
static struct payer payer_of(const struct session *s, enum query_kind kind)
{
    enum { IPV6_NETWORK_BYTES = 8 }; /* one host may use all addresses of its network */
    char id[HUB_CLIENT_ID_MAX];
    struct hub_client who = {0};
    if (!s->proto->client)
        return (struct payer){kind == QUERY_CONTROL ? ROOM_CONTROL : ROOM_API,
                              QUERY_ROOM_SOLE_PAYER};
    if (s->proto->identify != NULL) s->proto->identify(s, id, &who);
    struct dun_slice address =
        dun_slice(s->ip.at, dun_ip_is_v4(&s->ip) ? sizeof s->ip.at : IPV6_NETWORK_BYTES);
    /* Inverting the hash keeps a user apart from an address with the same bytes. */
    uint64_t hash = hub_hash(s->hub, who.user.len > 0 ? who.user : address);
    return (struct payer){ROOM_CLIENTS, who.user.len > 0 ? hash : ~hash};
}

/* May @s get the answer of the running or last gather of @q? See (2). */
static bool is_recent_for(const struct session *s, const struct question *q)
{
    const struct sub *sub = sub_find(s, dun_slice(q->channel, q->channel_len));
    /* A client without a subscription may have had the push just before it unsubscribed. */
    bool may_know_more = sub == NULL ? s->proto->client : sub->joins;
    if (q->outdated && may_know_more) return false;
    return q->number > (sub == NULL ? 0 : freshness_stale_query(sub));
}

/* Arranges for a further gather of @q (NULL: a new question), for a caller that is then added to
 * `later`. NULL: there is no room. */
static struct question *admit(struct hub *h, struct question *q, const struct key *k,
                              struct payer payer)
{
    /* The first caller pays for a gather, unless a more urgent one takes it over. */
    bool pays = q == NULL || dun_slist_empty(&q->later) || payer.room < q->next_payer.room;
    if (pays && !query_room_admits(&table(h)->rooms[payer.room], payer.id)) return NULL;
    if (q == NULL) q = create(h, k);
    if (pays) q->next_payer = payer;
    if (pays && q->now == NULL) enqueue(h, q);
    return q;
}

dun_err query_ask(struct session *s, uint32_t id, enum query_kind kind, struct dun_slice subject,
                  query_encode_fn encode, query_answer_fn done)
{
    struct hub *h = s->hub;
    struct query_table *p = table(h);
    const struct key k = {.kind = kind, .channel = subject, .encode = encode};
    struct question *q = find(h, &k);
    bool recent = q != NULL && is_recent_for(s, q);
    if (recent && q->now == NULL && h->now_ms < q->until_ms) {
        answer(s, id, kind, done, q->kept);
        return DUN_OK;
    }
    if (session_in_flight(s) >= DUN_CLIENT_COMMANDS_MAX) return DUN_E_OVERLOADED;
    struct payer payer = payer_of(s, kind);
    if (recent && q->now != NULL) {
        /* Otherwise a flood of clients could have the answer to the server API dropped. */
        if (payer.room < q->room && has_room_for(p, payer.room, held(q)))
            charge_question(p, q, payer);
        callers_add(&q->covered, s, id, done);
        hold_joins(s, q);
        return DUN_OK;
    }
    q = admit(h, q, &k, payer);
    if (q == NULL) return DUN_E_OVERLOADED;
    callers_add(&q->later, s, id, done);
    return DUN_OK;
}

/* If nobody has asked about the channel lately, every result will be newer: nothing is to be kept.
 */
void query_expire_for(struct sub *sub)
{
    const struct hub *h = sub->owner->hub;
    struct key clients = {
        .kind = QUERY_PRESENCE, .channel = hub_channel_name(sub->channel), .any = true};
    struct key stats = clients;
    stats.kind = QUERY_STATS;
    if (find(h, &clients) != NULL || find(h, &stats) != NULL)
        freshness_set_stale_query(sub, presence_of(h)->queries->last_number);
}

static bool is_up_to_date(const struct dun_map_node *node, const void *key)
{
    return question_eq(node, key) && !DUN_CONTAINER(node, struct question, node)->outdated;
}

void query_outdate(struct hub *h, struct dun_slice channel)
{
    static const enum query_kind kinds[] = {QUERY_PRESENCE, QUERY_STATS};
    const struct query_table *p = presence_of(h)->queries;
    if (p == NULL || p->questions.count == 0) return;
    for (size_t i = 0; i < DUN_COUNT(kinds); i++) {
        const struct key k = {.kind = kinds[i], .channel = channel, .any = true};
        struct dun_map_node *n; /* there is one for each encoding */
        while ((n = dun_map_find(&p->questions, hash_of(h, &k), is_up_to_date, &k)) != NULL)
            DUN_CONTAINER(n, struct question, node)->outdated = true;
    }
}

void query_tick(struct hub *h)
{
    struct query_table *p = presence_of(h)->queries;
    struct hub_status st;
    struct dun_slist ended = {0};
    if (p == NULL || p->questions.count == 0) return;
    h->ops.status(h->ops.ctx, &st);
    DUN_MAP_EACH (q, &p->questions, struct question, node) {
        if (q->now != NULL) {
            if (!review(h, q, &st) && h->now_ms < q->until_ms) continue;
            dun_slist_prepend(&ended, &q->in_ended);
        } else if (dun_slist_empty(&q->later) && h->now_ms >= q->until_ms) {
            destroy_question(p, q);
        } else if (h->now_ms >= q->until_ms) {
            /* Otherwise the old answers of waiting questions could fill the room for good. */
            uncount_held(p, q);
            drop_answer(q);
        }
    }
    while (!dun_slist_empty(&ended)) { /* after the walk: callers may add questions */
        struct question *q = DUN_CONTAINER(dun_slist_pop(&ended), struct question, in_ended);
        finish(h, q, !q->delegated && gather_whole(q->now));
    }
}

void query_check(const struct hub *h)
{
    const struct query_table *p = presence_of(h)->queries;
    size_t bytes[ROOM_COUNT] = {0};
    if (p == NULL) return;
    DUN_MAP_EACH (q, &p->questions, const struct question, node) {
        bool waits = q->now == NULL && !dun_slist_empty(&q->later);
        DUN_ASSERT(q->ticket.account != NULL && dun_list_linked(&q->ticket.in_queue) == waits);
        bytes[q->room] += held(q);
    }
    for (enum room room = 0; room < ROOM_COUNT; room++)
        DUN_ASSERT(bytes[room] == p->held_bytes[room] && bytes[room] <= held_max[room]);
}

static void free_callers(struct query_table *p, struct dun_slist *callers)
{
    for (struct dun_slist_node *n; (n = dun_slist_pop(callers)) != NULL;)
        free_caller(p, DUN_CONTAINER(n, struct query_caller, in_question));
}

void query_deinit(struct hub *h)
{
    struct query_table *p = presence_of(h)->queries;
    if (p == NULL) return;
    DUN_MAP_EACH (q, &p->questions, struct question, node) {
        free_callers(p, &q->covered); /* all sessions have ended */
        free_callers(p, &q->later);
        destroy_question(p, q);
    }
    for (enum room room = 0; room < ROOM_COUNT; room++)
        query_room_deinit(&p->rooms[room]);
    dun_map_deinit(&p->delegators);
    dun_map_deinit(&p->questions);
    dun_map_deinit(&p->callers);
    dun_free(p);
}

/* ---- from other workers ---- */

static uint64_t without_attempt(uint64_t number)
{
    return number & ((UINT64_C(1) << ROUTER_ATTEMPT_SHIFT) - 1);
}

/* The same for a query and its repeats. */
static uint64_t query_id(const struct hub *h, const char *from_name, uint64_t worker,
                         uint64_t number, const struct query_subject *q)
{
    const uint64_t parts[] = {dun_name_hash(from_name), worker, without_attempt(number), q->kind,
                              hub_hash(h, q->text)};
    return hub_hash(h, dun_slice(parts, sizeof parts));
}

static void collect_part(void *parts, const struct query_part *part)
{
    struct dun_buf b = {0};
    query_part_write(&b, part);
    mp_write_bytes(parts, dun_buf_view(&b));
    dun_buf_deinit(&b);
}

static bool read_question(struct mp_reader *r, struct query_subject *q)
{
    uint64_t kind = mp_read_uint(r);
    q->text = mp_read_bytes(r, CONTROL_MAX);
    q->kind = (enum query_kind)kind;
    bool may_be_long = kind == QUERY_CONTROL || kind == QUERY_CONNECTIONS || kind == QUERY_DEVICE;
    return mp_ok(r) && kind <= QUERY_KIND_MAX && (may_be_long || q->text.len <= DUN_CHANNEL_MAX);
}

void query_on_ask(struct hub *h, const char *from_name, struct mp_reader *r)
{
    struct query_subject q = {0};
    uint64_t worker = mp_read_uint(r), number = mp_read_uint(r);
    if (!read_question(r, &q)) return;
    q.key = mp_read_bytes(r, QUERY_KEY_BYTES);
    uint64_t id = query_id(h, from_name, worker, number, &q);
    if (!mp_at_end(r) || q.key.len != QUERY_KEY_BYTES || reply_is_under_way(h, id)) return;
    struct dun_buf head = {0}, parts = {0};
    bus_begin(&head, BUS_TELL);
    mp_write_uint(&head, worker);
    mp_write_uint(&head, number);
    mp_write_uint(&head, q.kind);
    mp_write_bytes(&head, q.text);
    mp_write_uint(&head, h->options->worker_count);
    query_local_run(h, &q, collect_part, &parts);
    struct dun_blob *tails = dun_blob_copy(parts.data, parts.len);
    dun_buf_deinit(&parts);
    reply_send(h, from_name, id, dun_buf_view(&head), tails);
    dun_blob_unref(tails);
    dun_buf_deinit(&head);
}

/* Reads the fields that all replies begin with. NULL: no running gather of this worker is meant. */
static struct question *read_addressee(const struct hub *h, struct mp_reader *r, bool delegated,
                                       uint8_t *attempt)
{
    uint64_t worker = mp_read_uint(r), number = mp_read_uint(r);
    struct query_subject ask;
    if (worker != h->worker || !read_question(r, &ask)) return NULL;
    *attempt = (uint8_t)(number >> ROUTER_ATTEMPT_SHIFT);
    number = without_attempt(number);
    struct question *q =
        find(h, &(struct key){.kind = ask.kind, .channel = ask.text, .number = number});
    return q != NULL && q->now != NULL && q->delegated == delegated ? q : NULL;
}

void query_on_tell(struct hub *h, const char *from_name, struct mp_reader *r)
{
    struct query_part part;
    uint8_t attempt = 0;
    struct question *q = read_addressee(h, r, false, &attempt);
    uint64_t workers = mp_read_uint(r);
    if (q == NULL || workers == 0 || workers > UINT8_MAX + 1 || !query_part_read(r, &part)) return;
    take(presence_of(h)->queries, q, from_name, attempt, (uint32_t)workers, &part);
    if (part.parts == 0) extend_deadline(h, q);
    advance(h, q);
}

void query_on_receipt(struct hub *h, const char *from_name, struct mp_reader *r)
{
    uint8_t attempt = 0;
    struct question *q = read_addressee(h, r, false, &attempt);
    struct dun_slice names = mp_read_bytes(r, DUN_PACKET_SOFT_MAX);
    uint64_t sum = mp_read_uint(r);
    if (q == NULL || !mp_at_end(r)) return;
    gather_take_receipt(q->now, names, sum);
    if (strcmp(from_name, h->options->name) == 0) q->now->awaits_receipt = false;
    advance(h, q);
}

/* ---- between an edge and its voter ---- */

/* The same for all edges, so that they share a gather. */
static uint32_t worker_for(const struct hub *h, struct dun_slice subject)
{
    uint32_t sum = 0;
    for (size_t i = 0; i < subject.len; i++)
        sum = sum * 31 + subject.data[i];
    return h->options->worker_count > 1 ? sum % h->options->worker_count : h->worker;
}

void query_on_delegate(struct hub *h, const char *from_name, struct mp_reader *r)
{
    struct delegator who = {0};
    struct query_subject ask;
    who.worker = mp_read_uint(r);
    who.number = mp_read_uint(r);
    if (!read_question(r, &ask)) return;
    uint64_t room = mp_read_uint(r);
    if (!mp_at_end(r) || room >= ROOM_COUNT || worker_for(h, ask.text) != h->worker) return;
    struct query_table *p = table(h);
    uint64_t id = query_id(h, from_name, who.worker, who.number, &ask);
    (void)snprintf(who.edge, sizeof who.edge, "%s", from_name);
    if (dun_map_get(&p->delegators, id) != NULL || reply_is_under_way(h, id)) {
        delegate_send_pending(h, &who, &ask);
        return;
    }
    const struct key k = {.kind = ask.kind, .channel = ask.text, .encode = delegate_encode};
    struct payer payer = {(enum room)room, QUERY_ROOM_SOLE_PAYER};
    if (room == ROOM_CLIENTS) payer.id = dun_name_hash(from_name);
    struct question *q =
        p->delegators.count < DELEGATORS_MAX ? admit(h, find(h, &k), &k, payer) : NULL;
    if (q == NULL) return; /* the edge asks again */
    struct query_caller *c = dun_calloc(1, sizeof *c);
    c->edge = dun_malloc(sizeof who);
    *c->edge = who;
    dun_map_insert(&p->delegators, &c->edge->node, id);
    dun_slist_append(&q->later, &c->in_question);
}

void query_on_result(struct hub *h, const char *from_name, struct mp_reader *r)
{
    struct query_table *p = presence_of(h)->queries;
    uint8_t attempt = 0;
    struct question *q = read_addressee(h, r, true, &attempt);
    uint64_t length = mp_read_uint(r), offset = mp_read_uint(r);
    struct dun_slice piece = mp_read_bytes(r, DUN_PACKET_SOFT_MAX);
    if (q == NULL || !mp_at_end(r) || length > QUERY_LIST_MAX) return;
    struct gather *g = q->now;
    uint64_t from = dun_name_hash(from_name);
    extend_deadline(h, q);
    /* After a lost piece we go on asking, and get a new result once this one has ended. */
    if (offset != 0 && (offset != g->rows.len || length != g->rows_size || from != g->result_from))
        return;
    g->result_from = from;
    uncount_held(p, q);
    g->rows.len = offset;
    g->rows_size = length;
    g->asked_ms = h->now_ms;
    gather_append(g, piece);
    if (length == 0) gather_drop_content(g);
    count_held(p, q);
    bound_held(p, q->room);
    if (g->over || g->rows.len >= length) finish(h, q, true);
}

void query_on_pending(struct hub *h, const char *from_name, struct mp_reader *r)
{
    uint8_t attempt = 0;
    struct question *q = read_addressee(h, r, true, &attempt);
    (void)from_name;
    if (q != NULL && mp_at_end(r)) extend_deadline(h, q);
}
