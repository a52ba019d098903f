/* tests/sim/hub/tree/client.c: a client on each transport. It knows only what it reads from its socket, and
 * resumes as the SDKs and an EventSource do. */
#include "tests/sim/hub/tree/model.h"
#include "transport/codec/centrifuge/cmd_codes.h"
#include "transport/codec/http.h"
#include "transport/codec/json.h"

enum { FIRST_SUBSCRIBE_ID = 2 };

/* An event does not say which pattern it matches, so those of one client have no channel in common. */
static void choose_patterns(struct model *m, struct client *c)
{
    bool may_be_refused = !m->calm && one_in(m, 2);
    c->cursor_count = c->transport == EVENTS_OF_ONE ? 1 : 1 + below(m, CURSORS);
    for (uint32_t i = 0; i < c->cursor_count; i++) {
        struct cursor *at = &c->cursors[i];
        *at = (struct cursor){.conflated = m->mix.conflation_ms != 0};
        at->filtered = c->transport == WEBSOCKET && !at->conflated && one_in(m, 3);
        do
            at->pattern =
                c->transport == EVENTS_OF_ONE ? name_random_channel(m) : name_random_pattern(m);
        while (!may_be_refused && !oracle_grants(m, at));
        name_write(&at->pattern, at->text);
        if (i > 0 && names_overlap(m, &c->cursors[0].pattern, &at->pattern)) c->cursor_count = i;
    }
}

/* ---- writing ---- */

static void send_subscribe(const struct model *m, struct client *c, uint32_t i)
{
    struct cursor *at = &c->cursors[i];
    char text[256], position[96] = "";
    if (at->placed)
        snprintf(position, sizeof position, ",\"recover\":true,\"epoch\":\"%x\",\"offset\":%u",
                 FIRST_EPOCH + at->era, at->seq);
    snprintf(text, sizeof text, "{\"id\":%u,\"subscribe\":{\"channel\":\"%s\"%s%s}}",
             FIRST_SUBSCRIBE_ID + i, at->text, position,
             at->filtered ? ",\"tf\":{\"key\":\"k\",\"cmp\":\"ex\"}" : "");
    oracle_ask(m, at);
    sock_send_frame(&c->sock, dun_slice_str(text));
}

static void open_websocket(const struct model *m, struct client *c)
{
    sock_upgrade(&c->sock, "/connection/websocket");
    sock_send_frame(&c->sock, dun_slice_str("{\"id\":1,\"connect\":{}}"));
    for (uint32_t i = 0; i < c->cursor_count; i++)
        send_subscribe(m, c, i);
}

static void open_request(const struct model *m, struct client *c)
{
    static const char *const paths[] = {
        [EVENTS_OF_ONE] = "/events/", [EVENTS_OF_MANY] = "/events?", [POLL] = "/poll?timeout=2&"};
    bool one = c->transport == EVENTS_OF_ONE;
    struct dun_buf b = {0};
    dun_buf_printf(&b, "GET %s", paths[c->transport]);
    for (struct cursor *at = c->cursors; at < c->cursors + c->cursor_count; at++) {
        if (!one) dun_buf_str(&b, at == c->cursors ? "channel=" : "&channel=");
        http_encode(&b, dun_slice_str(at->text));
        oracle_ask(m, at);
    }
    dun_buf_str(&b, " HTTP/1.1\r\nHost: h\r\nLast-Event-ID: ");
    for (const struct cursor *at = c->cursors; at < c->cursors + c->cursor_count && at->placed;
         at++) {
        if (at > c->cursors) dun_buf_byte(&b, ',');
        if (!one) http_encode(&b, dun_slice_str(at->text));
        dun_buf_printf(&b, "%s%x:%u", one ? "" : ":", FIRST_EPOCH + at->era, at->seq);
    }
    dun_buf_str(&b, "\r\n\r\n");
    sock_send(&c->sock, &b);
}

static void connect_to_any(struct model *m, struct client *c)
{
    struct hub *hub =
        m->edge != NULL && !one_in(m, 3) ? edge_hub(m) : peer_hub(m->peers[below(m, PEERS)]);
    memset(c->begun, 0, sizeof c->begun);
    memset(c->gaps, 0, sizeof c->gaps);
    sock_open(&c->sock, hub);
    if (c->transport == WEBSOCKET)
        open_websocket(m, c);
    else
        open_request(m, c);
}

/* ---- what it is told ---- */

static uint32_t era_of(struct dun_slice epoch_text)
{
    return (uint32_t)(epoch_of(epoch_text) - FIRST_EPOCH);
}

static uint32_t index_of(const struct client *c, struct dun_slice subscription)
{
    return c->cursor_count > 1 && dun_slice_is(subscription, c->cursors[1].text);
}

static struct told_message message_of(struct dun_slice item, struct dun_slice channel)
{
    return (struct told_message){.op = (uint32_t)number(member(member(item, "data"), "op")),
                                 .offset = number(member(item, "offset")),
                                 .has_details = true,
                                 .retained = member(member(item, "tags"), "retained").len != 0,
                                 .skipped = member(member(item, "tags"), "skipped").len != 0,
                                 .deleted = member(member(item, "tags"), "deleted").len != 0,
                                 .channel = channel};
}

static bool take_refusal(struct model *m, struct client *c)
{
    oracle_refused(m, c);
    sock_close(&c->sock);
    choose_patterns(m, c);
    return false;
}

/* A reply or push of the Centrifuge protocol. false: the client connects again. */
static bool take_reply(struct model *m, struct client *c, struct dun_slice reply)
{
    struct dun_slice push = member(reply, "push"), pub = member(push, "pub");
    struct dun_slice channel = member(push, "channel");
    uint32_t i = index_of(c, channel);
    if (pub.len != 0) {
        struct dun_slice origin = member(member(pub, "tags"), "channel");
        struct told_message told = message_of(pub, origin.len != 0 ? origin : channel);
        oracle_message(m, c, &c->cursors[i], &told);
        return true;
    }
    struct dun_slice result = member(reply, "subscribe"), error = member(reply, "error");
    if (member(push, "unsubscribe").len != 0) send_subscribe(m, c, i);
    if (dun_slice_is(reply, "{}")) sock_send_frame(&c->sock, dun_slice_str("{}"));
    if (number(member(error, "code")) == CMD_ERR_PERMISSION_DENIED) return take_refusal(m, c);
    if (result.len == 0) return error.len == 0;
    struct cursor *at = &c->cursors[number(member(reply, "id")) - FIRST_SUBSCRIBE_ID];
    struct told_gap gap = gap_of(member(result, "gap"));
    DUN_ASSERT(member(result, "publications").len == 0);
    DUN_ASSERT((member(result, "recovered").len != 0) == (at->placed && gap.reason[0] == '\0'));
    oracle_begin(m, c, at, era_of(member(result, "epoch")), number(member(result, "offset")), &gap);
    return true;
}

struct position {
    uint32_t era;
    uint64_t seq;
};

static void read_id(const struct client *c, struct dun_slice id, struct position out[CURSORS])
{
    struct dun_buf scratch = {0};
    for (; id.len > 0; scratch.len = 0) {
        struct dun_slice entry = dun_slice_take(&id, ','), name = dun_slice("", 0);
        dun_err e = c->transport == EVENTS_OF_ONE
                        ? DUN_OK
                        : http_decode_segment(dun_slice_take(&entry, ':'), &scratch, &name);
        DUN_ASSERT(e == DUN_OK);
        struct position *p = &out[index_of(c, name)];
        p->era = era_of(dun_slice_take(&entry, ':'));
        p->seq = number(entry);
    }
    dun_buf_deinit(&scratch);
}

static void take_id(struct model *m, struct client *c, struct dun_slice id)
{
    struct position at[CURSORS] = {0};
    read_id(c, id, at);
    for (uint32_t i = 0; i < c->cursor_count; i++) {
        struct cursor *cursor = &c->cursors[i];
        bool resumes = c->transport == POLL && cursor->placed && c->gaps[i].reason[0] == '\0';
        /* A poll tells no position at its start, and its cursor may move on without a message. */
        uint64_t first = resumes ? cursor->seq : at[i].seq;
        if (c->transport == POLL && c->gaps[i].reason[0] != '\0') first = c->gaps[i].to;
        if (!c->begun[i]) oracle_begin(m, c, cursor, at[i].era, first, &c->gaps[i]);
        c->begun[i] = true;
        oracle_position(m, c, cursor, at[i].era, at[i].seq);
    }
}

/* The index of the subscription that an event of a stream with several, or of a poll, belongs to. */
static uint32_t owner_of(const struct model *m, const struct client *c, struct dun_slice item)
{
    if (member(item, "gap").len != 0) return index_of(c, member(item, "channel"));
    return c->cursor_count > 1 &&
           name_matches(&c->cursors[1].pattern,
                        &m->channels[name_index(m, member(item, "channel"))]);
}

static void take_event(struct model *m, struct client *c, struct dun_slice event)
{
    struct dun_slice id = {0}, data = dun_slice("", 0), type = dun_slice("", 0);
    while (event.len > 0) {
        struct dun_slice line = dun_slice_take(&event, '\n'), field = dun_slice_take(&line, ' ');
        if (dun_slice_is(field, "id:")) id = line;
        if (dun_slice_is(field, "data:")) data = line;
        if (dun_slice_is(field, "event:")) type = line;
    }
    bool one = c->transport == EVENTS_OF_ONE, is_message = type.len == 0 && data.len != 0;
    if (dun_slice_is(type, "gap")) c->gaps[owner_of(m, c, data)] = gap_of(member(data, "gap"));
    if (is_message && one) {
        struct position at[CURSORS] = {0};
        read_id(c, id, at);
        struct told_message told = {.op = (uint32_t)number(member(data, "op")), .offset = at->seq};
        oracle_message(m, c, c->cursors, &told);
    } else if (is_message) {
        struct told_message told = message_of(data, member(data, "channel"));
        oracle_message(m, c, &c->cursors[owner_of(m, c, data)], &told);
    }
    /* While a stream with several subscriptions begins, it repeats the client's own id. */
    if (id.len != 0 && (one || c->begun[0] || dun_slice_is(type, "position"))) take_id(m, c, id);
}

static void take_poll(struct model *m, struct client *c, struct dun_slice body)
{
    struct position end[CURSORS] = {0};
    struct json_iter it;
    struct json_member item;
    dun_err e = json_array(member(body, "events"), &it);
    DUN_ASSERT(e == DUN_OK);
    read_id(c, member(body, "id"), end);
    /* A poll that ends before all its subscriptions have begun repeats the client's own id. */
    bool moved = false;
    for (uint32_t i = 0; i < c->cursor_count; i++)
        moved |= end[i].era != c->cursors[i].era || end[i].seq != c->cursors[i].seq;
    while (json_next_item(&it, &item)) {
        uint32_t i = owner_of(m, c, item.value);
        struct cursor *at = &c->cursors[i];
        if (member(item.value, "gap").len != 0) {
            c->gaps[i] = gap_of(member(item.value, "gap"));
            continue;
        }
        struct told_message told = message_of(item.value, member(item.value, "channel"));
        uint64_t first = c->gaps[i].reason[0] != '\0' ? c->gaps[i].to : at->seq;
        bool in_round = told.retained || told.skipped || (told.offset == 0 && !at->conflated);
        /* A round of one unretained message shows only in that its offset is not its own. */
        const struct era *era = &m->eras[end[i].era];
        bool starts_anew = !at->placed || c->gaps[i].reason[0] != '\0';
        if (starts_anew && !at->conflated && !in_round && told.offset <= era->head)
            in_round = era->messages[told.offset].op != told.op;
        if (!c->begun[i]) at->loose = !at->placed && !in_round;
        if (!c->begun[i]) oracle_begin(m, c, at, end[i].era, in_round ? 0 : first, &c->gaps[i]);
        c->begun[i] = moved = true;
        oracle_message(m, c, at, &told);
    }
    for (uint32_t i = 0; i < c->cursor_count; i++)
        if (end[i].seq == 0 && !c->begun[i]) c->gaps[i].to = 0;
    if (moved) take_id(m, c, member(body, "id"));
}

/* false: the client connects again. */
static bool take_input(struct model *m, struct client *c)
{
    struct dun_slice piece;
    if (!c->sock.has_head) {
        if (!sock_take_head(&c->sock, &piece)) return true;
        if (dun_slice_starts(piece, "HTTP/1.1 403") || dun_slice_starts(piece, "HTTP/1.1 401"))
            return take_refusal(m, c);
        DUN_ASSERT(dun_slice_starts(piece, "HTTP/1.1 200") || c->transport == WEBSOCKET);
    }
    while (c->transport == WEBSOCKET && sock_take_frame_line(&c->sock, &piece))
        if (!take_reply(m, c, piece)) return false;
    if (c->transport == POLL && sock_take_until(&c->sock, "\n", &piece)) take_poll(m, c, piece);
    while (c->transport != WEBSOCKET && sock_take_until(&c->sock, "\n\n", &piece))
        take_event(m, c, piece);
    return true;
}

/* ---- life ---- */

void client_init(struct model *m, struct client *c, uint32_t index)
{
    *c = (struct client){.transport = index % 2 == 0 ? WEBSOCKET : 1 + index / 2 % (TRANSPORTS - 1),
                         .speed = one_in(m, 2) ? 200 + below(m, 2000) : 1 << 20};
    choose_patterns(m, c);
}

void client_begin_slowly(struct client *c, const struct name *pattern)
{
    sock_close(&c->sock);
    c->speed = 200;
    c->cursor_count = 1;
    c->cursors[0] =
        (struct cursor){.pattern = *pattern, .conflated = c->cursors->conflated, .keeps_up = true};
    name_write(pattern, c->cursors->text);
}

void client_step(struct model *m, struct client *c)
{
    if (!m->calm && one_in(m, 200)) c->wake_step = m->step + below(m, 200);
    if (!m->calm && one_in(m, c->cursors->in_round ? 20 : 80)) sock_close(&c->sock);
    bool sleeps = !m->calm && m->step < c->wake_step;
    if (c->sock.hub == NULL && sleeps) return;
    if (c->sock.hub == NULL && !m->calm && one_in(m, c->transport == POLL ? 30 : 6))
        choose_patterns(m, c);
    if (c->sock.hub == NULL) connect_to_any(m, c);
    sock_read(&c->sock, sleeps ? 0 : m->calm && !c->cursors->keeps_up ? SIZE_MAX : c->speed);
    bool stays = sleeps || take_input(m, c);
    if (!stays || sock_has_ended(&c->sock)) sock_close(&c->sock);
}
