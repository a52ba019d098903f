/* tests/sim/hub/feed/client.c: a client on each transport. It knows only what it reads from its socket, and
 * resumes as the SDKs and an EventSource do. */
#include "base/assert.h"
#include "tests/sim/hub/feed/model.h"
#include "transport/codec/http.h"
#include "transport/codec/json.h"

#include <stdio.h>

struct transport {
    const char *path;
    enum { WEBSOCKET, LINES, EVENTS, BODY } framing;
    enum { COMMANDS, ONE_WAY, ONE_CHANNEL, CHANNELS } form;
};

enum { SUBSCRIBING_TRANSPORTS = 6 }; /* the first ones, which speak the Centrifuge protocol */

static const struct transport transports[] = {{"/connection/websocket", WEBSOCKET, COMMANDS},
                                              {"/connection/sse", EVENTS, COMMANDS},
                                              {"/connection/http_stream", LINES, COMMANDS},
                                              {"/connection/uni_websocket", WEBSOCKET, ONE_WAY},
                                              {"/connection/uni_sse", EVENTS, ONE_WAY},
                                              {"/connection/uni_http_stream", LINES, ONE_WAY},
                                              {"/events/", EVENTS, ONE_CHANNEL},
                                              {"/events?", EVENTS, CHANNELS},
                                              {"/poll?timeout=5&", BODY, CHANNELS}};

const char *client_transport(const struct client *c)
{
    return c->transport->path;
}

static bool has_pattern(const struct client *c)
{
    return c->view.pattern[0] != '\0';
}

/* The name that a client with one subscription subscribes to. */
static const char *name_of(const struct client *c, char out[8])
{
    snprintf(out, 8, "k:%u", c->cursors->key);
    return has_pattern(c) ? c->view.pattern : out;
}

/* ---- writing ---- */

static void write_position(struct dun_buf *b, const struct client *c)
{
    const struct cursor *at = c->cursors;
    char name[8];
    dun_buf_printf(b, "\"channel\":\"%s\"", name_of(c, name));
    if (c->view.epoch[0] != '\0')
        dun_buf_printf(b, ",\"recover\":true,\"epoch\":\"%s\",\"offset\":%llu", c->view.epoch,
                       (unsigned long long)c->view.offset);
    if (at->placed)
        dun_buf_printf(b, ",\"recover\":true,\"epoch\":\"%x\",\"offset\":%llu",
                       FIRST_EPOCH + at->partition, (unsigned long long)at->seq);
}

static void write_subscribe(struct dun_buf *b, const struct client *c)
{
    dun_buf_str(b, "{\"id\":2,\"subscribe\":{");
    write_position(b, c);
    dun_buf_str(b, "}}");
}

static void write_connect(struct dun_buf *b, const struct client *c)
{
    if (c->transport->form == COMMANDS) {
        dun_buf_str(b, "{\"id\":1,\"connect\":{}}\n");
        write_subscribe(b, c);
    } else if (c->transport->form == ONE_WAY) {
        char name[8];
        dun_buf_printf(b, "{\"subs\":{\"%s\":{", name_of(c, name));
        write_position(b, c);
        dun_buf_str(b, "}}}");
    }
}

static void write_token(struct client *c)
{
    struct dun_buf b = {0};
    for (const struct cursor *at = c->cursors; at < c->cursors + c->cursor_count; at++) {
        if (!at->placed) continue;
        if (b.len > 0) dun_buf_byte(&b, ',');
        if (c->transport->form == CHANNELS) dun_buf_printf(&b, "k%%3A%u:", at->key);
        dun_buf_printf(&b, "%x:%llu", FIRST_EPOCH + at->partition, (unsigned long long)at->seq);
    }
    if (c->view.epoch[0] != '\0') {
        http_encode(&b, dun_slice_str(c->view.pattern));
        dun_buf_printf(&b, ":%s:%llu", c->view.epoch, (unsigned long long)c->view.offset);
    }
    dun_buf_byte(&b, 0);
    snprintf(c->token, sizeof c->token, "%s", (const char *)b.data);
    dun_buf_deinit(&b);
}

static void connect_to(struct model *m, struct client *c)
{
    struct peer *p = m->peers[below(m, PEERS)];
    const struct transport *t = c->transport;
    struct dun_buf b = {0}, body = {0};
    struct hub *hub = m->edge != NULL && !one_in(m, 5) ? edge_hub(m) : peer_hub(p);
    c->at_plain_peer = c->view.epoch[0] != '\0' && !m->calm && one_in(m, 8);
    if (c->at_plain_peer) hub = peer_hub(m->plain_peer);
    c->view.told_expired = c->view.told_unreadable = false;
    for (struct cursor *at = c->cursors; at < c->cursors + c->cursor_count; at++) {
        at->gap_count = 0;
        at->backlog = peer_backlog(p);
    }
    sock_open(&c->sock, hub);
    write_connect(&body, c);
    if (t->framing == WEBSOCKET) {
        sock_upgrade(&c->sock, t->path);
        sock_send_frame(&c->sock, dun_buf_view(&body));
        dun_buf_deinit(&body);
        return;
    }
    if (body.len > 0) {
        dun_buf_printf(&b, "POST %s HTTP/1.1\r\nHost: h\r\nContent-Length: %zu\r\n\r\n", t->path,
                       body.len);
        dun_buf_slice(&b, dun_buf_view(&body));
    } else {
        dun_buf_printf(&b, "GET %s", t->path);
        for (uint32_t i = 0; i < c->cursor_count; i++)
            dun_buf_printf(&b, "%s%sk:%u", i > 0 ? "&" : "", t->form == CHANNELS ? "channel=" : "",
                           c->cursors[i].key);
        if (has_pattern(c) && t->form == CHANNELS) dun_buf_str(&b, "channel=");
        if (has_pattern(c)) http_encode(&b, dun_slice_str(c->view.pattern));
        write_token(c);
        dun_buf_printf(&b, " HTTP/1.1\r\nHost: h\r\nLast-Event-ID: %s\r\n\r\n", c->token);
    }
    dun_buf_deinit(&body);
    sock_send(&c->sock, &b);
}

/* ---- what it is told ---- */

static uint32_t partition_of(struct dun_slice epoch_text)
{
    return (uint32_t)(epoch_of(epoch_text) - FIRST_EPOCH);
}

static struct cursor *cursor_of(struct client *c, struct dun_slice channel)
{
    bool second = c->cursor_count > 1 && channel.data[channel.len - 1] == '0' + c->cursors[1].key;
    return &c->cursors[second];
}

static void take_payload(struct model *m, struct client *c, struct cursor *at,
                         struct dun_slice data)
{
    oracle_message(m, c, at, (uint32_t)number(member(data, "partition")),
                   number(member(data, "seq")));
}

/* A publication or an event of a pattern. */
static void take_match(struct model *m, struct client *c, struct dun_slice channel,
                       struct dun_slice pub)
{
    struct dun_slice data = member(pub, "data");
    view_message(m, c, channel, (uint32_t)number(member(data, "partition")),
                 number(member(data, "seq")), pub);
}

/* For a channel, an SDK keeps the epoch of the reply, and takes only offsets from publications. */
static void take_publication(struct model *m, struct client *c, struct dun_slice pub)
{
    if (has_pattern(c)) {
        uint64_t offset = number(member(pub, "offset"));
        take_match(m, c, member(member(pub, "tags"), "channel"), pub);
        if (offset != 0) view_position(m, c, member(pub, "epoch"), offset);
        return;
    }
    oracle_message(m, c, c->cursors, c->cursors->partition, number(member(pub, "offset")));
    DUN_ASSERT(number(member(member(pub, "data"), "partition")) == c->cursors->partition);
}

static void take_subscribed(struct model *m, struct client *c, struct dun_slice result)
{
    struct json_iter it;
    struct json_member pub;
    struct dun_slice gap = member(result, "gap"), pubs = member(result, "publications");
    bool placed = c->cursors->placed || c->view.epoch[0] != '\0';
    DUN_ASSERT((member(result, "recovered").len > 0) == (placed && gap.len == 0));
    if (has_pattern(c)) {
        DUN_ASSERT(pubs.len == 0);
        view_subscribed(m, c, member(gap, "reason"), member(result, "epoch"),
                        number(member(result, "offset")));
        return;
    }
    if (gap.len > 0) oracle_gap(m, c, c->cursors, gap_of(gap));
    oracle_position(m, c, c->cursors, partition_of(member(result, "epoch")),
                    number(member(result, "offset")));
    if (pubs.len == 0 || json_array(pubs, &it) != DUN_OK) return;
    while (json_next_item(&it, &pub))
        take_publication(m, c, pub.value);
}

/* A reply or push of the Centrifuge protocol. false: the client connects again. */
static bool take_reply(struct model *m, struct client *c, struct dun_slice reply)
{
    struct dun_buf b = {0};
    char name[8];
    bool talks = c->transport->form == COMMANDS && c->transport->framing == WEBSOCKET;
    struct dun_slice push = c->transport->form == COMMANDS ? member(reply, "push") : reply;
    struct dun_slice result =
        c->transport->form == COMMANDS
            ? member(reply, "subscribe")
            : member(member(member(reply, "connect"), "subs"), name_of(c, name));
    if (result.len > 0) take_subscribed(m, c, result);
    if (member(push, "pub").len > 0) take_publication(m, c, member(push, "pub"));
    if (member(reply, "error").len > 0) return false;
    if (member(push, "unsubscribe").len > 0) {
        if (!talks) return false;
        write_subscribe(&b, c);
    }
    if (talks && dun_slice_is(reply, "{}")) dun_buf_str(&b, "{}");
    if (b.len > 0) sock_send_frame(&c->sock, dun_buf_view(&b));
    dun_buf_deinit(&b);
    return true;
}

/* An id of events. While a stream of several channels begins, it repeats the client's own. */
static void take_id(struct model *m, struct client *c, struct dun_slice id)
{
    if ((c->transport->form == CHANNELS || has_pattern(c)) && dun_slice_is(id, c->token)) return;
    if (has_pattern(c) && id.len > 0) {
        (void)dun_slice_take(&id, ':');
        struct dun_slice epoch = dun_slice_take(&id, ':');
        view_position(m, c, epoch, number(id));
        return;
    }
    while (id.len > 0) {
        struct dun_slice entry = dun_slice_take(&id, ',');
        struct cursor *at = c->cursors;
        if (c->transport->form != ONE_CHANNEL) at = cursor_of(c, dun_slice_take(&entry, ':'));
        uint32_t partition = partition_of(dun_slice_take(&entry, ':'));
        oracle_position(m, c, at, partition, number(entry));
    }
}

/* The data of an event of /events or /poll. */
static void take_item(struct model *m, struct client *c, struct dun_slice item)
{
    struct dun_slice channel = member(item, "channel");
    if (has_pattern(c)) {
        if (member(item, "gap").len > 0) view_gap(m, c, member(member(item, "gap"), "reason"));
        if (member(item, "data").len > 0) take_match(m, c, channel, item);
        return;
    }
    struct cursor *at = channel.len > 0 ? cursor_of(c, channel) : c->cursors;
    struct dun_slice data = channel.len > 0 ? member(item, "data") : item;
    if (member(item, "gap").len > 0) oracle_gap(m, c, at, gap_of(member(item, "gap")));
    if (member(data, "seq").len > 0) take_payload(m, c, at, data);
}

static bool take_event(struct model *m, struct client *c, struct dun_slice event)
{
    struct dun_slice id = {0};
    bool stays = true;
    while (event.len > 0) {
        struct dun_slice line = dun_slice_take(&event, '\n'), field = dun_slice_take(&line, ' ');
        if (dun_slice_is(field, "id:")) id = line;
        if (!dun_slice_is(field, "data:")) continue;
        if (c->transport->form >= ONE_CHANNEL)
            take_item(m, c, line);
        else
            stays = take_reply(m, c, line);
    }
    take_id(m, c, id);
    return stays;
}

static void take_poll(struct model *m, struct client *c, struct dun_slice body)
{
    struct json_iter it;
    struct json_member item;
    dun_err e = json_array(member(body, "events"), &it);
    DUN_ASSERT(e == DUN_OK);
    while (json_next_item(&it, &item))
        take_item(m, c, item.value);
    take_id(m, c, member(body, "id"));
}

/* false: the client connects again. */
static bool take_input(struct model *m, struct client *c)
{
    struct dun_slice piece;
    const struct transport *t = c->transport;
    bool stays = true;
    if (!c->sock.has_head && !sock_take_head(&c->sock, &piece)) return true;
    while (t->framing == WEBSOCKET && stays && sock_take_frame_line(&c->sock, &piece))
        stays = take_reply(m, c, piece);
    while (t->framing != WEBSOCKET && stays &&
           sock_take_until(&c->sock, t->framing == EVENTS ? "\n\n" : "\n", &piece)) {
        if (t->framing == LINES) stays = take_reply(m, c, piece);
        if (t->framing == EVENTS) stays = take_event(m, c, piece);
        if (t->framing == BODY) take_poll(m, c, piece);
    }
    return stays;
}

/* ---- life ---- */

static void choose_channels(struct model *m, struct client *c)
{
    size_t index = (size_t)(c - m->clients), count = DUN_COUNT(transports);
    if (m->patterns > PATTERNS_PLAIN || (m->patterns == PATTERNS_PLAIN && index < count + 2)) {
        view_choose(m, c, index >= count && c->transport->form == COMMANDS);
        return;
    }
    uint32_t key = one_in(m, 3) ? 0 : below(m, KEYS);
    c->cursor_count = c->transport->form == CHANNELS ? CURSORS : 1;
    for (uint32_t i = 0; i < c->cursor_count; i++, key = (key + 1 + below(m, KEYS - 1)) % KEYS)
        c->cursors[i] = (struct cursor){.key = key, .excused = m->keys[key].blurred};
}

void client_init(struct model *m, struct client *c, uint32_t index)
{
    /* The oracle needs a round's position before its values, as only a reply to a subscribe gives it. */
    size_t count = m->patterns == PATTERNS_LATEST ? SUBSCRIBING_TRANSPORTS : DUN_COUNT(transports);
    *c = (struct client){.transport = &transports[index % count],
                         .speed = one_in(m, 2) ? 200 + below(m, 2000) : 1 << 20};
    choose_channels(m, c);
}

/* A peer's history is read within a few steps, and the other clients rarely begin just then. */
static void visit(struct model *m, struct client *c)
{
    uint32_t key = below(m, KEYS);
    if (m->keys[key].moves == 0 || !c->cursors->placed) return;
    sock_close(&c->sock);
    c->cursor_count = 1;
    c->cursors[0] = (struct cursor){.key = key, .excused = m->keys[key].blurred};
}

void client_step(struct model *m, struct client *c)
{
    if (!m->calm && one_in(m, 300)) c->wake_step = m->step + below(m, 300);
    if (!m->calm && one_in(m, 150)) sock_close(&c->sock);
    if (!m->calm && c->sock.hub == NULL && one_in(m, 100)) choose_channels(m, c);
    if (!m->calm && c >= m->clients + CLIENTS - VISITORS) visit(m, c);
    bool sleeps = !m->calm && m->step < c->wake_step;
    if (c->sock.hub == NULL && !sleeps) connect_to(m, c);
    if (c->sock.hub == NULL) return;
    sock_read(&c->sock, sleeps ? 0 : m->calm ? SIZE_MAX : c->speed);
    bool stays = sleeps || take_input(m, c);
    if (stays && !sock_has_ended(&c->sock)) return;
    tally.turned_away += c->at_plain_peer;
    sock_close(&c->sock);
}
