/* tests/sim/wan/clients.c: publishers, subscribers and readers; they check (1), (2) and (5) of wan.h. */
#include "tests/sim/wan/wan.h"

#include "base/assert.h"
#include "store/internal_channels.h"

#include <inttypes.h>
#include <stdio.h>

enum {
    PAGE_BYTES = 512 << 10, /* as in transport/source/cache.c */
    UNANSWERED_MAX = 500,   /* of wan_publish(), so that no queue of the node overflows */
    UNANSWERED_BYTES_MAX = 2 << 20
};

enum request { PUBLISH, OPEN, OPEN_IDLE, READ, BARRIER };

/* Each payload begins with this. */
struct stamp {
    uint64_t number, at_ms;
};

static uint64_t cookie_of(const struct wan *w, enum request request, ptrdiff_t index)
{
    return w->now_ms << 16 | (uint64_t)request << 8 | (uint64_t)index;
}

static struct store_position position_at_edge(const struct wan *w, const struct wan_channel *c)
{
    return store_position(w->hosts[WAN_EDGE].store, c->group, dun_slice_str(c->name));
}

static void ask_edge(struct wan *w, const char *channel, struct edge_request r)
{
    if (w->failed) return;
    r.turn = wan_status(w, WAN_EDGE).edge.turn;
    r.channel = dun_slice_str(channel);
    dun_err e = wan_step(w, WAN_EDGE, (struct node_event){.type = NODE_EV_EDGE, .edge = &r});
    if (e != DUN_OK) wan_fail(w, "the edge refuses a request for %s: %s", channel, dun_err_text(e));
}

/* ---- what clients do ---- */

static void open_channel(struct wan *w, struct wan_channel *c)
{
    c->unopened = false;
    c->received = c->sent;
    ask_edge(
        w, c->name,
        (struct edge_request){.type = EDGE_OPEN, .cookie = cookie_of(w, OPEN, c - w->channels)});
}

struct wan_channel *wan_channel(struct wan *w, struct wan_channel c)
{
    DUN_ASSERT(w->channel_count < WAN_CHANNELS_MAX);
    const char *prefix = c.no_history ? "bare:" : "";
    if (c.in_tree) {
        prefix = WAN_TREE ":";
        c.group = store_group_of(dun_slice_str(prefix), WAN_GROUPS);
    }
    do {
        (void)snprintf(c.name, sizeof c.name, "%s%u-%u", prefix, (uint8_t)w->channel_count,
                       (uint16_t)wan_draw(w, 1000));
    } while (store_group_of(dun_slice_str(c.name), WAN_GROUPS) != c.group);
    if (c.bytes < sizeof(struct stamp)) c.bytes = sizeof(struct stamp);
    struct wan_channel *added = &w->channels[w->channel_count++];
    *added = c;
    if (!c.unopened) open_channel(w, added);
    return added;
}

static bool is_opening(const struct wan_channel *c)
{
    return !c->unopened && c->epoch == 0;
}

static bool are_all_open(const struct wan *w)
{
    for (uint32_t i = 0; i < w->channel_count; i++)
        if (is_opening(&w->channels[i])) return false;
    return w->idle_opening == 0;
}

void wan_open_idle(struct wan *w, uint32_t first, uint32_t count)
{
    for (uint32_t i = first; i < first + count; i++) {
        char name[24];
        (void)snprintf(name, sizeof name, "idle-%u", i);
        w->idle_opening++;
        ask_edge(w, name,
                 (struct edge_request){.type = EDGE_OPEN, .cookie = cookie_of(w, OPEN_IDLE, 0)});
        if (i % 20 == 0) wan_run(w, 1);
    }
    wan_until(w, "ms until the idle channels are open", are_all_open, 30000);
}

void wan_open_session_channel(struct wan *w)
{
    w->idle_opening++;
    ask_edge(w, WAN_TREE ":" STORE_SESSION_BRANCH "1",
             (struct edge_request){.type = EDGE_OPEN, .cookie = cookie_of(w, OPEN_IDLE, 0)});
    wan_until(w, "ms until the session channel is open", are_all_open, 5000);
}

static void publish_one(struct wan *w, struct wan_channel *c)
{
    static uint8_t payload[DUN_PAYLOAD_MAX];
    struct stamp stamp = {++c->sent, w->now_ms};
    memcpy(payload, &stamp, sizeof stamp);
    dun_err e =
        wan_step(w, c->host,
                 (struct node_event){.type = NODE_EV_SUBMIT,
                                     .submit = {.cookie = cookie_of(w, PUBLISH, c - w->channels),
                                                .channel = dun_slice_str(c->name),
                                                .data = dun_slice(payload, c->bytes),
                                                .options.skip_history = c->skip_history}});
    if (e != DUN_OK)
        wan_fail(w, "host %u refuses a publish to %s: %s", c->host, c->name, dun_err_text(e));
}

void wan_publish(struct wan *w, struct wan_channel *c, uint32_t count)
{
    if (is_opening(c)) wan_until(w, "ms until the channels are open", are_all_open, 5000);
    for (uint64_t last = c->sent + count; c->answered < last && !w->failed; wan_run(w, 1))
        while (c->sent < last && c->sent - c->answered < UNANSWERED_MAX &&
               (c->sent - c->answered) * c->bytes < UNANSWERED_BYTES_MAX)
            publish_one(w, c);
}

void wan_barrier(struct wan *w, const struct wan_channel *c)
{
    char name[STORE_INTERNAL_NAME_MAX];
    struct node_event ev = {.type = NODE_EV_SUBMIT};
    ev.submit.cookie = cookie_of(w, BARRIER, c - w->channels);
    ev.submit.channel = store_internal_name(STORE_BARRIER_PREFIX, c->group, WAN_GROUPS, name);
    ev.submit.data = dun_slice_str("0");
    w->barrier_seq = c->acked_seq;
    if (wan_step(w, WAN_EDGE, ev) != DUN_OK) wan_fail(w, "the edge refuses a read barrier");
    ask_edge(w, c->name,
             (struct edge_request){.type = EDGE_READ,
                                   .cookie = ev.submit.cookie,
                                   .range = {.last = UINT64_MAX, .current = true}});
    w->barriers += 2;
}

void wan_resume(struct wan *w, struct wan_channel *c, uint64_t seq)
{
    DUN_ASSERT(w->reader_count < WAN_READERS_MAX);
    if (c->unopened) open_channel(w, c);
    w->readers[w->reader_count++] = (struct wan_reader){.channel = c, .seq = seq};
}

static void read_on(struct wan *w, struct wan_reader *r)
{
    if (r->waits || is_opening(r->channel) || r->seq >= r->channel->acked_seq) return;
    struct store_position pos = position_at_edge(w, r->channel);
    if (r->seq + 1 >= pos.first_seq) {
        r->seq = pos.seq;
        return;
    }
    r->waits = true;
    ask_edge(w, r->channel->name,
             (struct edge_request){.type = EDGE_READ,
                                   .cookie = cookie_of(w, READ, r - w->readers),
                                   .range = {.epoch = pos.epoch,
                                             .after = r->seq,
                                             .last = pos.first_seq - 1,
                                             .count_max = EDGE_PAGE_COUNT_MAX,
                                             .bytes_max = PAGE_BYTES}});
}

void wan_clients_act(struct wan *w)
{
    for (struct wan_channel *c = w->channels; c < w->channels + w->channel_count; c++) {
        if (c->every_ms == 0 || w->now_ms < c->due_ms || is_opening(c)) continue;
        c->due_ms = w->now_ms + c->every_ms / 2 + wan_draw(w, c->every_ms + 1);
        publish_one(w, c);
    }
    for (uint32_t i = 0; i < w->reader_count; i++)
        read_on(w, &w->readers[i]);
}

/* ---- what they get ---- */

static void note_delay(const struct wan *w, struct wan_channel *c, uint64_t since_ms)
{
    if (w->now_ms - since_ms > c->delay_ms) c->delay_ms = w->now_ms - since_ms;
}

static bool is_told(const struct wan_channel *c)
{
    return c->skip_history ? c->missed : c->jumped;
}

static void take_notice(struct wan *w, struct wan_channel *c, const struct store_msg *m)
{
    c->notices++;
    c->missed |= m->kind == STORE_MSG_MISSED;
    if (m->kind != STORE_MSG_JUMPED) return;
    if (m->epoch != c->epoch || m->prev_seq <= c->seq) wan_fail(w, "%s jumps back", c->name);
    c->jumped = true;
    c->seq = m->prev_seq;
}

static void take_message(struct wan *w, struct wan_channel *c, const struct store_msg *m)
{
    struct stamp stamp;
    DUN_ASSERT(m->data.len == c->bytes);
    memcpy(&stamp, m->data.data, sizeof stamp);
    bool follows = stamp.number == c->received + 1 || (stamp.number > c->received && is_told(c));
    if (!follows || (m->seq != 0 && m->prev_seq != c->seq))
        wan_fail(w, "message %" PRIu64 " of %s follows %" PRIu64 " without a notice", stamp.number,
                 c->name, c->received);
    c->received = stamp.number;
    c->seq = m->seq;
    c->jumped = c->missed = false;
    note_delay(w, c, stamp.at_ms);
    if (!c->in_tree || c->lags) return;
    if (m->seq <= w->watermark)
        wan_fail(w, "offset %" PRIu64 " of %s comes after the watermark %" PRIu64, m->seq, c->name,
                 w->watermark);
    if (c->uncovered_seq != 0) return;
    c->uncovered_seq = m->seq;
    c->uncovered_since_ms = w->now_ms;
}

static void take_watermark(struct wan *w, uint64_t seq)
{
    if (seq <= w->watermark) wan_fail(w, "the watermark falls to %" PRIu64, seq);
    w->watermark = seq;
    for (struct wan_channel *c = w->channels; c < w->channels + w->channel_count; c++) {
        if (c->uncovered_seq == 0 || c->uncovered_seq > seq) continue;
        if (w->now_ms - c->uncovered_since_ms > c->uncovered_ms)
            c->uncovered_ms = w->now_ms - c->uncovered_since_ms;
        c->uncovered_seq = 0;
    }
}

static void take_commit(struct wan *w, const struct store_msg *m)
{
    struct wan_channel *c = w->channels, *end = c + w->channel_count;
    while (c < end && strcmp(c->name, m->channel) != 0)
        c++;
    if (w->has_tree && m->kind == STORE_MSG_WATERMARK) {
        take_watermark(w, m->passed_seq);
        return;
    }
    if (w->has_tree && m->kind == STORE_MSG_LAG) { /* that may be the session channel's */
        if (c != end) c->lags = !c->lags;
        return;
    }
    if (c == end || (store_msg_is_notice(m) && !c->may_lose))
        wan_fail(w, "%s gets a notice of kind %d, but should lose nothing", m->channel, m->kind);
    else if (store_msg_is_notice(m))
        take_notice(w, c, m);
    else
        take_message(w, c, m);
}

static enum request request_of(uint64_t cookie)
{
    return (enum request)(uint8_t)(cookie >> 8);
}

static void end_barrier(struct wan *w, const struct wan_channel *c, const char *what)
{
    if (c->seq < w->barrier_seq)
        wan_fail(w, "%s overtakes seq %" PRIu64 " of %s", what, c->seq + 1, c->name);
    w->barriers--;
}

static void take_reply(struct wan *w, uint32_t host, const struct node_reply *r)
{
    struct wan_channel *c = &w->channels[(uint8_t)r->cookie];
    if (r->err != DUN_OK)
        wan_fail(w, "host %u fails a request of kind %d for %s: %s", host,
                 (int)request_of(r->cookie), c->name, dun_err_text(r->err));
    switch (request_of(r->cookie)) {
    case OPEN:
        c->epoch = r->epoch;
        c->seq = r->seq;
        return;
    case OPEN_IDLE: w->idle_opening--; return;
    case PUBLISH:
        c->answered++;
        if (r->seq > c->acked_seq) c->acked_seq = r->seq;
        note_delay(w, c, r->cookie >> 16);
        if (host == WAN_EDGE && !c->unopened && c->seq < r->seq)
            wan_fail(w, "the result of seq %" PRIu64 " of %s overtakes its message", r->seq,
                     c->name);
        return;
    case BARRIER: end_barrier(w, c, "a read barrier"); return;
    case READ: break;
    }
    DUN_UNREACHABLE();
}

/* After an error the reader asks again, as a cursor does. */
static void take_page(struct wan *w, const struct log_page *page)
{
    if (request_of(page->cookie) == BARRIER) {
        if (page->err != DUN_OK) wan_fail(w, "a current read fails: %s", dun_err_text(page->err));
        end_barrier(w, &w->channels[(uint8_t)page->cookie], "a current read");
        return;
    }
    struct wan_reader *r = &w->readers[(uint8_t)page->cookie];
    r->waits = false;
    if (page->err == DUN_OK && page->position.first_seq > r->seq + 1)
        wan_fail(w, "a page of %s reports a false gap", r->channel->name);
    for (uint32_t i = 0; i < page->count; i++) {
        if (page->msgs[i]->prev_seq > r->seq)
            wan_fail(w, "a page of %s has a hole", r->channel->name);
        if (page->msgs[i]->seq > r->seq) r->seq = page->msgs[i]->seq;
    }
}

/* The order is that of transport/loop/core.c. */
void wan_clients_take(struct wan *w, uint32_t host, const struct node_out *out)
{
    for (uint32_t i = 0; i < out->reply_count; i++)
        if (request_of(out->replies[i].cookie) == OPEN) take_reply(w, host, &out->replies[i]);
    for (uint32_t i = 0; i < out->commit_count && host == WAN_EDGE; i++)
        take_commit(w, out->commits[i].msg);
    for (uint32_t i = 0; i < out->reply_count; i++)
        if (request_of(out->replies[i].cookie) != OPEN) take_reply(w, host, &out->replies[i]);
    for (uint32_t i = 0; i < out->page_count; i++)
        take_page(w, &out->pages[i]);
}

bool wan_has_resumed(const struct wan *w)
{
    for (uint32_t i = 0; i < w->reader_count; i++)
        if (w->readers[i].seq < w->readers[i].channel->acked_seq) return false;
    return true;
}

static bool is_settled(const struct wan *w)
{
    for (const struct wan_channel *c = w->channels; c < w->channels + w->channel_count; c++) {
        if (c->answered != c->sent || is_opening(c)) return false;
        if (c->unopened) continue;
        if (c->seq < c->acked_seq || (c->received != c->sent && !is_told(c))) return false;
    }
    return w->barriers == 0;
}

void wan_settle(struct wan *w, uint64_t ms_max)
{
    for (uint32_t i = 0; i < w->channel_count; i++)
        w->channels[i].every_ms = 0;
    wan_until(w, "ms until all is delivered, or told as lost", is_settled, ms_max);
}
