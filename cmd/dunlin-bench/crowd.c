/* cmd/dunlin-bench/crowd.c: see the header. */
#include "cmd/dunlin-bench/crowd.h"

#include "base/alloc.h"
#include "base/assert.h"
#include "cmd/dunlin-bench/bench.h"
#include "transport/client/client_session.h"
#include "transport/codec/centrifuge/cmd_client.h"
#include "transport/codec/centrifuge/cmd_json.h"
#include "transport/codec/json_obj.h"
#include "transport/codec/ws.h"
#include "transport/tls/tls_client.h"

#include <errno.h>
#include <netdb.h>
#include <stdio.h>
#include <string.h>
#include <sys/resource.h>
#include <unistd.h>

static const uint8_t MASK[4] = {0, 0, 0, 0}; /* no proxy is in between */

void crowd_codes_add(struct crowd_codes *c, uint32_t code)
{
    uint32_t i = 0;
    while (i < c->count && c->at[i].code != code)
        i++;
    if (i == CROWD_CODES_MAX) return;
    if (i == c->count) c->at[c->count++].code = code;
    c->at[i].count++;
}

void crowd_codes_json(const struct crowd_codes *c, struct dun_buf *b)
{
    struct json_obj o = json_obj_begin(b);
    for (uint32_t i = 0; i < c->count; i++) {
        char code[12];
        (void)snprintf(code, sizeof code, "%u", c->at[i].code);
        json_obj_u64_always(&o, code, c->at[i].count);
    }
    json_obj_end(&o);
}

static uint32_t index_of(const struct crowd_conn *c)
{
    return (uint32_t)(c - c->crowd->conns);
}

static const struct crowd_server *server_of(const struct crowd_conn *c)
{
    return &c->crowd->servers[index_of(c) % c->crowd->server_count];
}

static const union client_address *address_of(const struct crowd_conn *c)
{
    const struct crowd_server *s = server_of(c);
    return &s->addrs[index_of(c) / c->crowd->server_count % s->addr_count];
}

static void set_error(struct crowd_conn *c, const char *what, struct dun_slice text)
{
    struct crowd *w = c->crowd;
    if (w->error[0] != '\0') return;
    (void)snprintf(w->error, sizeof w->error, "client %u of %.60s: %s: %.*s", index_of(c),
                   server_of(c)->host, what, (int)(text.len < 140 ? text.len : 140),
                   (const char *)text.data);
}

static void wrong(struct crowd_conn *c, const char *what, struct dun_slice text)
{
    c->crowd->wrong++;
    set_error(c, what, text);
}

static void start_some(struct crowd *w);

/* ---- closing ---- */

static void on_closed(uv_handle_t *h)
{
    struct crowd_conn *c = h->data;
    struct crowd *w = c->crowd;
    w->handles--;
    c->closing = false;
    c->state = CROWD_DOWN;
    dun_buf_deinit(&c->in);
    dun_buf_deinit(&c->out);
    tls_client_destroy(c->tls);
    c->tls = NULL;
    c->sealed = 0;
    if (!c->reopen) return;
    c->reopen = false;
    if (index_of(c) < w->next) w->next = index_of(c); /* start_some looks from here on */
    start_some(w);
}

static void close_conn(struct crowd_conn *c, bool reopen)
{
    struct crowd *w = c->crowd;
    if (c->state == CROWD_DOWN || c->closing) return;
    if (c->state == CROWD_LIVE) {
        w->live--;
    } else {
        w->connecting--;
    }
    c->closing = true;
    c->reopen = reopen;
    uv_close((uv_handle_t *)&c->tcp, on_closed);
}

/* The server ended it, with a close code or an HTTP status. */
static void ended(struct crowd_conn *c, uint32_t code, struct dun_slice why)
{
    struct crowd *w = c->crowd;
    if (c->closing) return;
    if (!w->o.come_back) {
        char text[sizeof w->error];
        bool has_token = w->o.token != NULL && w->o.token[0] != '\0';
        (void)snprintf(text, sizeof text, "%.*s%s", (int)why.len, (const char *)why.data,
                       c->state != CROWD_LIVE ? client_connect_hint(code, has_token) : "");
        set_error(c, "lost its connection", dun_slice_str(text));
    }
    crowd_codes_add(&w->closes, code);
    if (c->state != CROWD_LIVE) w->refused++;
    close_conn(c, w->o.come_back);
    start_some(w);
}

/* ---- writing ---- */

/* Encrypts what was added to the output. The handshake may add something too. */
static void seal(struct crowd_conn *c)
{
    struct dun_buf plain = {0};
    if (c->out.len > c->sealed)
        dun_buf_add(&plain, c->out.data + c->sealed, c->out.len - c->sealed);
    c->out.len = c->sealed;
    tls_client_send(c->tls, dun_buf_view(&plain), &c->out);
    dun_buf_deinit(&plain);
}

static void flush(struct crowd_conn *c)
{
    if (c->tls != NULL && !c->closing) seal(c);
    if (c->out.len == 0 || c->closing) return;
    uv_buf_t buf = uv_buf_init((char *)c->out.data, (unsigned)c->out.len);
    int n = uv_try_write((uv_stream_t *)&c->tcp, &buf, 1);
    if (n > 0) dun_buf_drop_front(&c->out, (size_t)n);
    c->sealed = (uint32_t)c->out.len;
    if (c->out.len == 0) dun_buf_deinit(&c->out);
}

static void say(struct crowd_conn *c, struct dun_slice text)
{
    ws_write(&c->out, WS_TEXT, text, MASK);
    flush(c);
}

bool crowd_publish(struct crowd_conn *c, struct dun_slice channel, struct dun_slice data,
                   uint32_t id)
{
    struct dun_buf line = {0};
    if (c->state != CROWD_LIVE || c->closing || c->out.len > CROWD_OUT_MAX) return false;
    cmd_client_publish(&line, id, channel, data);
    ws_write(&c->out, WS_TEXT, dun_buf_view(&line), MASK);
    dun_buf_deinit(&line);
    return true;
}

void crowd_flush(struct crowd *w)
{
    for (uint32_t i = 0; i < w->want; i++)
        flush(&w->conns[i]);
}

static void write_subscribe(struct crowd_conn *c, struct dun_buf *b, uint32_t id)
{
    const struct crowd *w = c->crowd;
    char channel[DUN_CHANNEL_MAX + 16];
    if (w->o.channels == 0)
        (void)snprintf(channel, sizeof channel, "%s", w->o.channel);
    else
        (void)snprintf(channel, sizeof channel, "%s%u", w->o.channel, index_of(c) % w->o.channels);
    struct cmd_subscribe s = {.channel = dun_slice_str(channel)};
    if (c->placed) {
        s.recover = true;
        s.epoch = dun_slice_str(c->epoch);
        s.offset = c->seq;
    }
    cmd_client_subscribe(b, id, &s);
}

static void say_hello(struct crowd_conn *c)
{
    struct crowd *w = c->crowd;
    struct dun_buf b = {0};
    struct cmd_connect hello = {.name = dun_slice_str("bench")};
    if (w->o.token != NULL) hello.token = dun_slice_str(w->o.token);
    cmd_client_connect(&b, 1, &hello);
    c->replies = 1;
    if (w->o.channel != NULL) {
        dun_buf_byte(&b, '\n');
        write_subscribe(c, &b, 2);
        c->replies = 2;
    }
    c->next_id = 3;
    c->state = CROWD_REPLIES;
    say(c, dun_buf_view(&b));
    dun_buf_deinit(&b);
}

/* ---- reading ---- */

/* The unsigned number after the last @name in @text; false: it is not there. */
static bool number_after(struct dun_slice text, const char *name, uint64_t *out)
{
    size_t n = strlen(name);
    const uint8_t *p = text.data, *hit = NULL, *end = text.data + text.len;
    while ((p = memmem(p, (size_t)(end - p), name, n)) != NULL)
        hit = p += n;
    if (hit == NULL) return false;
    *out = 0;
    while (hit < end && *hit >= '0' && *hit <= '9')
        *out = *out * 10 + (uint64_t)(*hit++ - '0');
    return true;
}

static void took(struct crowd_conn *c, struct dun_slice pub, uint64_t seq)
{
    struct crowd *w = c->crowd;
    uint64_t sent_ns, n = 0;
    if (c->placed && seq != c->seq + 1) {
        char text[64];
        int len = snprintf(text, sizeof text, "%llu after %llu", (unsigned long long)seq,
                           (unsigned long long)c->seq);
        wrong(c, "out of order", dun_slice(text, (size_t)len));
    }
    c->seq = seq;
    w->messages++;
    if (w->o.message == NULL || !number_after(pub, "\"t\":", &sent_ns)) return;
    (void)number_after(pub, "\"n\":", &n);
    w->o.message(w->o.ctx, c, sent_ns, n);
}

/* Moves the publications in a reply to @pubs, and the reply without them to @rest. In a crowd that
 * recovers they are nearly all of the input, and the parser would take longer than the server. The
 * payloads are the bench's own, so none of them looks like the end of the list. */
static void cut_publications(struct dun_slice reply, struct dun_slice *pubs, struct dun_buf *rest)
{
    static const char name[] = "\"publications\":[";
    const uint8_t *end = reply.data + reply.len;
    const uint8_t *from = memmem(reply.data, reply.len, name, sizeof name - 1), *to = NULL;
    *pubs = dun_slice("", 0);
    if (from != NULL) to = memmem(from, (size_t)(end - from), "}]", 2);
    if (to != NULL) {
        from += sizeof name - 1;
        *pubs = dun_slice(from, (size_t)(++to - from));
        dun_buf_add(rest, reply.data, (size_t)(from - reply.data));
        reply = dun_slice(to, (size_t)(end - to));
    }
    dun_buf_slice(rest, reply);
}

static void took_all(struct crowd_conn *c, struct dun_slice pubs)
{
    static const char next[] = ",{\"data\":";
    while (pubs.len > 0) {
        const uint8_t *to = memmem(pubs.data, pubs.len, next, sizeof next - 1);
        struct dun_slice one =
            dun_slice(pubs.data, to == NULL ? pubs.len : (size_t)(to - pubs.data));
        uint64_t seq = 0;
        (void)number_after(one, "\"offset\":", &seq); /* 0 is out of order */
        took(c, one, seq);
        size_t used = to == NULL ? one.len : one.len + 1;
        pubs = dun_slice(pubs.data + used, pubs.len - used);
    }
}

static void on_started(struct crowd_conn *c, const struct cmd_reply_subscribe *r,
                       struct dun_slice pubs)
{
    struct crowd *w = c->crowd;
    if (c->placed && r->was_recovering) {
        if (r->recovered) {
            w->recovered++;
        } else if (r->gap_reason.len > 0) {
            w->declared++;
        } else {
            wrong(c, "neither recovered nor a gap told", dun_slice("", 0));
        }
    }
    if (!r->recovered) c->seq = r->offset;
    if (r->epoch.len > 0 && r->epoch.len < CROWD_EPOCH_MAX) {
        memcpy(c->epoch, r->epoch.data, r->epoch.len);
        c->epoch[r->epoch.len] = '\0';
        c->placed = true;
    }
    took_all(c, pubs);
}

static void go_live(struct crowd_conn *c)
{
    c->state = CROWD_LIVE;
    c->crowd->live++;
    c->crowd->connecting--;
    start_some(c->crowd);
}

static void on_result(struct crowd_conn *c, const struct cmd_reply *r, struct dun_slice pubs)
{
    if (r->result == CMD_SUBSCRIBE) on_started(c, &r->subscribe, pubs);
    if (c->state == CROWD_REPLIES && --c->replies == 0) go_live(c);
}

static void on_other_line(struct crowd_conn *c, struct dun_slice line)
{
    struct crowd *w = c->crowd;
    struct cmd_reply r;
    struct dun_slice pubs;
    struct dun_buf b = {0}, rest = {0};
    cut_publications(line, &pubs, &rest);
    if (cmd_client_decode(dun_buf_view(&rest), &b, &r) != DUN_OK) {
        wrong(c, "not understood", line);
    } else if (r.type == CMD_REPLY_PING) {
        say(c, dun_slice_str("{}"));
    } else if (r.type == CMD_REPLY_RESULT) {
        on_result(c, &r, pubs);
    } else if (r.type == CMD_REPLY_ERROR) {
        if (c->state == CROWD_LIVE && w->o.answer != NULL) {
            w->o.answer(w->o.ctx, c, r.id, r.error.code);
        } else {
            bool unknown = r.error.code == CMD_ERR_UNKNOWN_CHANNEL;
            wrong(c, unknown ? "refused; is the channel's namespace configured?" : "refused", line);
        }
    } else if (r.type == CMD_REPLY_UNSUBSCRIBE) {
        struct dun_buf again = {0};
        w->unsubscribed++;
        write_subscribe(c, &again, c->next_id++);
        say(c, dun_buf_view(&again));
        dun_buf_deinit(&again);
    }
    dun_buf_deinit(&b);
    dun_buf_deinit(&rest);
}

/* The two frequent ones are found without a parser, so that what is measured is the server. */
static void on_line(struct crowd_conn *c, struct dun_slice line)
{
    static const char push[] = "{\"push\":", done[] = ",\"publish\":{}}";
    uint64_t seq = 0;
    struct crowd *w = c->crowd;
    if (line.len > sizeof push && memcmp(line.data, push, sizeof push - 1) == 0 &&
        memmem(line.data, line.len, "\"pub\":", 6) != NULL) {
        if (!number_after(line, "\"offset\":", &seq)) seq = c->seq + 1; /* without history */
        took(c, line, seq);
        return;
    }
    if (line.len > sizeof done && c->state == CROWD_LIVE &&
        memcmp(line.data + line.len - (sizeof done - 1), done, sizeof done - 1) == 0) {
        if (number_after(line, "\"id\":", &seq) && w->o.answer != NULL)
            w->o.answer(w->o.ctx, c, (uint32_t)seq, 0);
        return;
    }
    on_other_line(c, line);
}

/* A ping has two bytes, a message has more. */
static void count_lines(struct crowd_conn *c, struct dun_slice text)
{
    struct dun_slice line;
    while (cmd_json_next(&text, &line)) {
        if (line.len > 2) {
            c->crowd->messages++;
        } else {
            say(c, dun_slice_str("{}"));
        }
    }
}

static void on_frame(struct crowd_conn *c, const struct ws_frame *f)
{
    uint16_t code;
    struct dun_slice text = f->payload, line, reason;
    if (f->opcode == WS_CLOSE) {
        if (ws_parse_close(f->payload, &code, &reason) == DUN_OK) ended(c, code, reason);
        return;
    }
    if (f->opcode != WS_TEXT) return;
    if (c->crowd->o.count_only && c->state == CROWD_LIVE) {
        count_lines(c, text);
        return;
    }
    while (!c->closing && cmd_json_next(&text, &line))
        on_line(c, line);
}

/* Eats the answer to the upgrade; false: it is not whole, or a refusal. */
static bool read_upgrade(struct crowd_conn *c, struct dun_slice *data)
{
    static const char good[] = "HTTP/1.1 101";
    const uint8_t *end = memmem(data->data, data->len, "\r\n\r\n", 4);
    if (end == NULL) return false;
    if (memcmp(data->data, good, sizeof good - 1) != 0) {
        uint64_t status = 0;
        const uint8_t *line_end = memchr(data->data, '\r', data->len);
        (void)number_after(dun_slice(data->data, 12), "HTTP/1.1 ", &status);
        ended(c, (uint32_t)status, dun_slice(data->data, (size_t)(line_end - data->data)));
        return false;
    }
    size_t used = (size_t)(end - data->data) + 4;
    *data = dun_slice(data->data + used, data->len - used);
    say_hello(c);
    return true;
}

/* Returns the bytes eaten. */
static size_t take_input(struct crowd_conn *c, struct dun_slice data)
{
    size_t whole = data.len;
    if (c->state == CROWD_UPGRADING && !read_upgrade(c, &data)) return 0;
    while (data.len > 0 && !c->closing) {
        struct ws_frame f;
        size_t used;
        dun_err e = ws_decode(data.data, data.len, WS_CLIENT, 64 << 20, &f, &used);
        if (e == DUN_E_MORE) break;
        if (e != DUN_OK) {
            wrong(c, "malformed frame", dun_slice("", 0));
            ended(c, 1002, dun_slice_str("malformed frame"));
            break;
        }
        on_frame(c, &f);
        data = dun_slice(data.data + used, data.len - used);
    }
    return whole - data.len;
}

static void on_alloc(uv_handle_t *h, size_t suggested, uv_buf_t *buf)
{
    struct crowd_conn *c = h->data;
    (void)suggested;
    *buf = uv_buf_init((char *)c->crowd->read_buf, sizeof c->crowd->read_buf);
}

static void read_sealed(struct crowd_conn *c, struct dun_slice bytes)
{
    dun_err e = tls_client_receive(c->tls, bytes, &c->in);
    if (e == DUN_E_IO) ended(c, 1006, dun_slice_str(tls_client_why(c->tls)));
    if (c->in.len > 0) dun_buf_drop_front(&c->in, take_input(c, dun_buf_view(&c->in)));
    if (c->in.len == 0) dun_buf_deinit(&c->in);
    flush(c);
}

static void on_read(uv_stream_t *s, ssize_t n, const uv_buf_t *buf)
{
    struct crowd_conn *c = s->data;
    if (n == 0 || c->closing) return;
    if (n < 0) {
        ended(c, 1006, dun_slice_str(uv_strerror((int)n)));
        return;
    }
    if (c->state == CROWD_LIVE) c->crowd->bytes += (uint64_t)n;
    if (c->tls != NULL) {
        read_sealed(c, dun_slice(buf->base, (size_t)n));
        return;
    }
    if (c->in.len > 0) {
        dun_buf_add(&c->in, buf->base, (size_t)n);
        dun_buf_drop_front(&c->in, take_input(c, dun_buf_view(&c->in)));
        if (c->in.len == 0) dun_buf_deinit(&c->in);
        return;
    }
    size_t used = take_input(c, dun_slice(buf->base, (size_t)n));
    if (!c->closing && used < (size_t)n) dun_buf_add(&c->in, buf->base + used, (size_t)n - used);
}

/* ---- connecting ---- */

static void on_connect(uv_connect_t *req, int status)
{
    struct crowd_conn *c = req->data;
    struct crowd *w = c->crowd;
    char key[WS_KEY_LEN + 1], target[CLIENT_PATH_MAX + 64];
    static const uint8_t random[16] = {'b', 'e', 'n', 'c', 'h'};
    if (c->closing) return;
    if (status != 0) {
        ended(c, 1006, dun_slice_str(uv_strerror(status)));
        return;
    }
    (void)uv_tcp_nodelay(&c->tcp, 1);
    status = uv_read_start((uv_stream_t *)&c->tcp, on_alloc, on_read);
    DUN_ASSERT(status == 0);
    if (w->o.servers == NULL) {
        go_live(c);
        return;
    }
    const struct client_server *server = &w->o.servers->list[index_of(c) % w->server_count];
    if (server->tls) c->tls = tls_client_create(NULL, server->host);
    ws_make_key(random, key);
    (void)snprintf(target, sizeof target, "%s/connection/websocket", server->path);
    ws_write_request(&c->out, dun_slice_str(server_of(c)->host), dun_slice_str(target), key, NULL,
                     NULL);
    c->state = CROWD_UPGRADING;
    flush(c);
}

/* From 127.0.0.1, or when its ports run out from the next loopback address. */
static int connect_from(struct crowd_conn *c)
{
    struct crowd *w = c->crowd;
    if (w->source != 0) {
        struct sockaddr_in from;
        char ip[32];
        (void)snprintf(ip, sizeof ip, "127.0.0.%u", w->source);
        (void)uv_ip4_addr(ip, 0, &from);
        /* The port is left to connect(), so the socket can be bound again if there is none. */
        int fd = -1, on = 1;
        (void)uv_fileno((uv_handle_t *)&c->tcp, &fd);
        (void)setsockopt(fd, IPPROTO_IP, IP_BIND_ADDRESS_NO_PORT, &on, sizeof on);
        if (bind(fd, (const struct sockaddr *)&from, sizeof from) != 0) return -errno;
    }
    return uv_tcp_connect(&c->connect, &c->tcp, &address_of(c)->any, on_connect);
}

static bool is_loopback(const union client_address *a)
{
    return a->any.sa_family == AF_INET && (ntohl(a->v4.sin_addr.s_addr) >> 24) == 127;
}

static void start_one(struct crowd_conn *c)
{
    struct crowd *w = c->crowd;
    int rc = uv_tcp_init_ex(w->loop, &c->tcp, address_of(c)->any.sa_family);
    if (rc != 0) {
        wrong(c, "cannot open another socket (ulimit -n?)", dun_slice_str(uv_strerror(rc)));
        return;
    }
    c->tcp.data = c->connect.data = c;
    c->state = CROWD_CONNECTING;
    c->paused = false;
    w->handles++;
    w->connecting++;
    if (w->o.receive_buffer > 0) {
        int size = (int)w->o.receive_buffer;
        (void)uv_recv_buffer_size((uv_handle_t *)&c->tcp, &size);
    }
    if (w->o.send_buffer > 0) {
        int size = (int)w->o.send_buffer;
        (void)uv_send_buffer_size((uv_handle_t *)&c->tcp, &size);
    }
    rc = connect_from(c);
    while (rc == UV_EADDRNOTAVAIL && is_loopback(address_of(c)) && w->source < 250) {
        w->source = w->source < 2 ? 2 : w->source + 1;
        rc = connect_from(c);
    }
    if (rc == 0) return;
    wrong(c, "cannot connect", dun_slice_str(uv_strerror(rc)));
    close_conn(c, false);
}

static void start_some(struct crowd *w)
{
    while (w->next < w->want && w->connecting < w->o.connecting_max) {
        struct crowd_conn *c = &w->conns[w->next++];
        if (c->state == CROWD_DOWN && !c->closing) start_one(c);
    }
}

void crowd_open(struct crowd *w)
{
    w->want = w->o.count;
    w->next = 0;
    start_some(w);
}

static bool is_up(const void *ctx)
{
    const struct crowd *w = ctx;
    return w->live == w->o.count || w->error[0] != '\0';
}

bool crowd_up(struct crowd *w)
{
    uint32_t before;
    crowd_open(w);
    /* How long all handshakes take depends on the machine, so only a standstill is a failure. */
    do {
        before = w->live;
    } while (!bench_run(w->loop, CROWD_STALL_MS, is_up, w) && w->live > before);
    if (!is_up(w))
        (void)snprintf(w->error, sizeof w->error,
                       "only %u of %u clients are up, and no more came for %d s", w->live,
                       w->o.count, CROWD_STALL_MS / 1000);
    return w->error[0] == '\0';
}

void crowd_drop(struct crowd *w)
{
    w->want = 0;
    if (w->conns == NULL) return;
    for (uint32_t i = 0; i < w->o.count; i++)
        close_conn(&w->conns[i], false);
}

void crowd_pause(struct crowd *w, bool paused)
{
    for (uint32_t i = 0; i < w->o.count; i++) {
        struct crowd_conn *c = &w->conns[i];
        if (c->state != CROWD_LIVE || c->closing || c->paused == paused) continue;
        c->paused = paused;
        if (paused) {
            uv_read_stop((uv_stream_t *)&c->tcp);
        } else {
            int rc = uv_read_start((uv_stream_t *)&c->tcp, on_alloc, on_read);
            DUN_ASSERT(rc == 0);
        }
    }
}

void crowd_count(struct crowd *w)
{
    w->bytes = w->messages = w->recovered = w->declared = w->unsubscribed = w->refused = 0;
    w->closes = (struct crowd_codes){0};
}

/* A name such as localhost has addresses of both families, but a peer may listen on only one. */
static int listening_family(const struct addrinfo *list)
{
    const struct timeval timeout = {.tv_sec = 1};
    bool has_both = false;
    for (const struct addrinfo *a = list; a != NULL; a = a->ai_next)
        has_both |= a->ai_family != list->ai_family;
    for (const struct addrinfo *a = list; has_both && a != NULL; a = a->ai_next) {
        int fd = socket(a->ai_family, SOCK_STREAM | SOCK_CLOEXEC, 0);
        if (fd < 0) continue;
        (void)setsockopt(fd, SOL_SOCKET, SO_SNDTIMEO, &timeout, sizeof timeout);
        bool accepted = connect(fd, a->ai_addr, a->ai_addrlen) == 0;
        (void)close(fd);
        if (accepted) return a->ai_family;
    }
    return list->ai_family;
}

static bool resolve(struct crowd *w, const struct client_servers *servers)
{
    for (uint32_t i = 0; i < servers->count; i++) {
        const struct client_server *s = &servers->list[i];
        struct crowd_server *to = &w->servers[i];
        char port[8];
        struct addrinfo hints = {.ai_family = AF_UNSPEC, .ai_socktype = SOCK_STREAM}, *list = NULL;
        (void)snprintf(port, sizeof port, "%u", s->port);
        int rc = getaddrinfo(s->host, port, &hints, &list);
        if (rc != 0) {
            (void)snprintf(w->error, sizeof w->error, "%.100s: %s", s->url, gai_strerror(rc));
            return false;
        }
        int family = listening_family(list);
        for (const struct addrinfo *a = list; a != NULL; a = a->ai_next)
            if (a->ai_family == family && to->addr_count < CLIENT_ADDRS_MAX)
                memcpy(&to->addrs[to->addr_count++], a->ai_addr, a->ai_addrlen);
        freeaddrinfo(list);
        dun_addr_print(s->host, s->port, to->host, sizeof to->host);
    }
    w->server_count = servers->count;
    return true;
}

bool crowd_init(struct crowd *w, uv_loop_t *loop, const struct crowd_options *o)
{
    memset(w, 0, sizeof *w);
    w->o = *o;
    w->loop = loop;
    DUN_ASSERT(o->count > 0 && o->count <= CROWD_MAX && o->connecting_max > 0);
    w->conns = dun_calloc(o->count, sizeof *w->conns);
    for (uint32_t i = 0; i < o->count; i++)
        w->conns[i].crowd = w;
    struct rlimit files;
    if (getrlimit(RLIMIT_NOFILE, &files) == 0 && files.rlim_cur <= o->count) {
        (void)snprintf(w->error, sizeof w->error,
                       "%u connections need more open files than the %llu that this process may "
                       "have; raise the hard limit (ulimit -Hn)",
                       o->count, (unsigned long long)files.rlim_cur);
        return false;
    }
    if (o->servers != NULL) return resolve(w, o->servers);
    w->server_count = w->servers[0].addr_count = 1;
    (void)uv_ip4_addr("127.0.0.1", o->raw_port, &w->servers[0].addrs[0].v4);
    (void)snprintf(w->servers[0].host, sizeof w->servers[0].host, "the reference");
    return true;
}

void crowd_deinit(struct crowd *w)
{
    DUN_ASSERT(w->handles == 0);
    if (w->conns == NULL) return;
    for (uint32_t i = 0; i < w->o.count; i++) {
        dun_buf_deinit(&w->conns[i].in);
        dun_buf_deinit(&w->conns[i].out);
    }
    dun_free(w->conns);
}
