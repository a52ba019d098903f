/* transport/net/conn.c: see the header. */
#include "transport/net/conn.h"

#include "base/alloc.h"
#include "base/assert.h"
#include "base/clock.h"
#include "base/fds.h"
#include "transport/hub/hub.h"
#include "transport/net/listen.h"

#include <linux/sockios.h>
#include <netinet/tcp.h>
#include <poll.h>
#include <sys/ioctl.h>

enum { GUESTS_BUSY_MAX = 16 /* guests examined to find one that can be closed */ };

struct conn {
    uv_poll_t poll; /* its `data` is the struct conns, which saves a step of malloc */
    struct stream stream;
    struct session session;
    struct dun_list_node node;    /* in `clients` or `guests` */
    struct dun_list_node waiting; /* linked while it waits to be read from */
    struct dun_list_node use;     /* in `beginning`, `spared`, `warm` or none */
    struct addr_share *share;     /* of its address; NULL: not limited */
    struct proxied *header;       /* that is still to come; NULL: none */
    uint32_t used_s;
    uint8_t events;       /* that the loop polls for */
    bool passed_over : 1; /* it waits since an earlier turn; polling would only tell so again */
    bool guest : 1, spared : 1;
    bool ended : 1;       /* the client has closed its sending side, but may still read */
    bool reads_ahead : 1; /* see hub_ops.read_ahead */
    bool closing : 1, shut : 1;
};

static struct conns *conns_of(const struct conn *c)
{
    return c->poll.data;
}

void conns_time(struct conns *cs)
{
    hub_time_us(cs->hub, dun_clock_mono_us(), dun_clock_wall_ms());
}

/* ---- lists ---- */

static void wait_for_turn(struct conn *c)
{
    dun_list_append(&conns_of(c)->waiting, &c->waiting);
    conns_of(c)->waiting_count++;
}

static void wait_no_more(struct conn *c)
{
    if (!dun_list_linked(&c->waiting)) return;
    dun_list_remove(&c->waiting);
    c->passed_over = false;
    conns_of(c)->waiting_count--;
}

static void move_to_clients(struct conn *c)
{
    c->guest = false;
    dun_list_remove(&c->node);
    dun_list_prepend(&conns_of(c)->clients, &c->node);
}

static void move_to_last_guest(struct conn *c)
{
    c->guest = true;
    dun_list_remove(&c->node);
    dun_list_append(&conns_of(c)->guests, &c->node);
}

static struct conn_queue *queue_of(struct conn *c, bool begun)
{
    return begun ? &conns_of(c)->warm : c->spared ? &conns_of(c)->spared : &conns_of(c)->beginning;
}

static struct conn *oldest_in(const struct conn_queue *q)
{
    return DUN_ITEM(dun_list_first(&q->list), struct conn, use);
}

static void leave_queue(struct conn *c, struct conn_queue *q)
{
    if (!dun_list_linked(&c->use)) return;
    dun_list_remove(&c->use);
    q->count--;
}

static void join_queue(struct conn *c, struct conn_queue *q)
{
    dun_list_append(&q->list, &c->use);
    q->count++;
}

/* ---- the limits of its address ---- */

dun_err conns_take_share(struct session *s, bool is_new)
{
    struct conn *c = DUN_CONTAINER(s, struct conn, session);
    DUN_ASSERT(c->share == NULL);  /* a proxy is trusted */
    if (c->closing) return DUN_OK; /* nobody would give it back */
    return addr_quota_take_relayed(conns_of(c)->quota, &s->ip, is_new, dun_clock_mono_ms(),
                                   &c->share);
}

void conns_give_share(struct session *s)
{
    struct conn *c = DUN_CONTAINER(s, struct conn, session);
    addr_quota_give(conns_of(c)->quota, c->share, dun_clock_mono_ms());
    c->share = NULL;
}

/* ---- close ---- */

static void on_closed(uv_handle_t *h)
{
    struct conn *c = DUN_CONTAINER((uv_poll_t *)h, struct conn, poll);
    dun_list_remove(&c->node);
    conns_time(conns_of(c));
    session_deinit(&c->session);
    proxied_destroy(c->header);
    dun_free(c);
}

static void close_conn(struct conn *c)
{
    struct conns *cs = conns_of(c);
    if (c->closing) return;
    c->closing = true;
    wait_no_more(c);
    leave_queue(c, queue_of(c, c->stream.begun));
    if (c->guest) move_to_clients(c);
    conns_give_share(&c->session);
    cs->count--;
    dun_fds_show(c->stream.fd);
    uv_close((uv_handle_t *)&c->poll, on_closed); /* polls no more from now on */
    if (c->stream.begun && !c->shut) c->stream.ops->shut(&c->stream); /* TLS: close_notify */
    c->stream.ops->close(&c->stream);
}

/* Closes the guest that was silent for longest. false: all are busy, or there is none. */
static bool make_room(struct conns *cs)
{
    int examined = 0;
    DUN_LIST_EACH (c, &cs->guests, struct conn, node) {
        if (examined++ == GUESTS_BUSY_MAX) break;
        if (session_busy(&c->session) || dun_list_linked(&c->waiting)) continue;
        close_conn(c);
        return true;
    }
    return false;
}

void conns_close(struct conns *cs)
{
    while (!dun_list_empty(&cs->guests))
        close_conn(DUN_ITEM(dun_list_first(&cs->guests), struct conn, node));
    DUN_LIST_EACH (c, &cs->clients, struct conn, node)
        close_conn(c);
}

/* ---- read ---- */

static void on_ready(uv_poll_t *poll, int status, int events);

static void update_poll(struct conn *c)
{
    int want = c->session.blocked ? UV_WRITABLE : 0;
    if (c->closing) return;
    if (!c->ended && session_wants_read(&c->session)) {
        if (!c->passed_over) want |= UV_READABLE;
        if (c->stream.holds && !dun_list_linked(&c->waiting)) wait_for_turn(c);
    }
    if (want == c->events) return;
    c->events = (uint8_t)want;
    int e = want == 0 ? uv_poll_stop(&c->poll) : uv_poll_start(&c->poll, want, on_ready);
    DUN_ASSERT(e == 0);
}

/* false: the session has to wait for more of the header, or the connection is closed. */
static bool read_header(struct conn *c)
{
    struct conn_from from = {c->session.ip, c->share, c->session.metrics, c->session.masked, 0};
    dun_err e = proxied_read(c->header, c->stream.fd, &from);
    c->session.ip = from.ip;
    c->session.metrics = from.metrics;
    c->session.masked = from.masked;
    c->share = from.share;
    if (e != DUN_OK && e != DUN_E_MORE) close_conn(c);
    if (e != DUN_OK) return false;
    proxied_destroy(c->header);
    c->header = NULL;
    return true;
}

static void rest(struct conn *c)
{
    leave_queue(c, &conns_of(c)->warm);
    c->stream.ops->rest(&c->stream);
}

static void make_room_for_handshake(struct conns *cs)
{
    while (cs->beginning.count + cs->spared.count >= CONN_BEGINNING_MAX) {
        struct conn *c = oldest_in(&cs->beginning);
        if (c->stream.answered && cs->spared.count < CONN_BEGINNING_MAX / 2) {
            leave_queue(c, &cs->beginning);
            join_queue(c, &cs->spared);
            c->spared = true;
        } else {
            close_conn(c);
        }
    }
}

/* The stream was in use. Only a few keep their buffers: those of a whole crowd would leave holes in
 * the heap, which the system never gets back. */
static void touch(struct conn *c, bool had_begun)
{
    struct conns *cs = conns_of(c);
    if (c->closing) return;
    if (c->stream.ops->rest == NULL) { /* also one that has just changed its ops */
        leave_queue(c, queue_of(c, had_begun));
        return;
    }
    if (!c->stream.begun) {
        if (dun_list_linked(&c->use)) return;
        make_room_for_handshake(cs);
        join_queue(c, &cs->beginning);
        return;
    }
    leave_queue(c, queue_of(c, had_begun));
    c->used_s = (uint32_t)session_now_s(cs->hub);
    join_queue(c, &cs->warm);
    if (cs->warm.count > CONN_WARM_MAX) rest(oldest_in(&cs->warm));
}

void conns_tick(struct conns *cs)
{
    uint64_t now_s = session_now_s(cs->hub);
    for (struct conn *c; (c = oldest_in(&cs->warm)) != NULL && c->used_s + CONN_REST_S < now_s;)
        rest(c);
}

/* The connection is about to end. true: it has to wait until its socket has room. */
static bool await_room(struct conn *c)
{
    const struct stream_ops *ops = c->stream.ops;
    if (ops->congested == NULL || !ops->congested(&c->stream)) return false;
    session_set_blocked(&c->session, true);
    return true;
}

/* A client that closes with unread output resets its connection. What it has sent before can still be read,
 * and counts if its protocol lets clients close at once. */
static bool outlives_reset(const struct session *s)
{
    return s->proto->client && s->proto->half_open && s->phase == SESSION_OPEN;
}

/* Closing with unread input would reset the connection, and the client could lose the reason why its
 * handshake has failed. So the connection stays for a moment, but it takes nobody's place: it gives its
 * address's share back, and is the first to be closed when room is needed. */
static void linger(struct conn *c)
{
    struct conns *cs = conns_of(c);
    conns_give_share(&c->session);
    dun_list_remove(&c->node);
    dun_list_prepend(&cs->guests, &c->node);
    leave_queue(c, queue_of(c, false));
    c->spared = c->stream.answered = false;
    dun_list_prepend(&cs->beginning.list, &c->use);
    cs->beginning.count++;
    session_finish(&c->session, CONN_LINGER_S);
}

static void read_once(struct conn *c)
{
    struct conns *cs = conns_of(c);
    struct session *s = &c->session;
    bool had_begun = c->stream.begun, is_awaited = c->reads_ahead;
    size_t len = 0;
    c->reads_ahead = false;
    session_note_read(s);
    if (c->header != NULL && !read_header(c)) {
        update_poll(c);
        return;
    }
    dun_err e = c->stream.ops->read(&c->stream, cs->read, sizeof cs->read, &len);
    touch(c, had_begun);
    if (e == DUN_E_IO && outlives_reset(s)) e = DUN_E_CLOSED;
    if (e == DUN_OK) {
        s->certified = c->stream.certified;
        session_receive(s, cs->read, len);
        if (c->guest && s->extra->in.len == 0) move_to_last_guest(c);
    } else if (e == DUN_E_DENIED) {
        linger(c);
    } else if (e == DUN_E_CLOSED && (session_owes(s) || await_room(c))) {
        c->ended = true;
    } else if (e != DUN_E_MORE) {
        close_conn(c);
    }
    if (is_awaited && e != DUN_OK && !c->closing) session_wake(s);
    update_poll(c);
}

bool conns_read_next(struct conns *cs)
{
    struct conn *c = DUN_ITEM(dun_list_first(&cs->waiting), struct conn, waiting);
    if (c == NULL) return false;
    wait_no_more(c);
    if (c->session.held && !c->reads_ahead) {
        session_note_read(&c->session);
        session_resume(&c->session);
    } else {
        read_once(c);
    }
    return true;
}

/* ---- write ---- */

/* true: all is written. */
static bool write_all(struct conn *c)
{
    struct session *s = &c->session;
    while (s->out_bytes > 0) {
        struct dun_slice out[SESSION_IOV_MAX];
        struct iovec pieces[SESSION_IOV_MAX];
        uint32_t n = session_out_peek(s, out, SESSION_IOV_MAX);
        size_t all = 0, len = 0;
        for (uint32_t i = 0; i < n; i++) {
            pieces[i] = (struct iovec){(void *)(uintptr_t)out[i].data, out[i].len};
            all += out[i].len;
        }
        if (c->stream.ops->writev(&c->stream, pieces, n, &len) != DUN_OK) {
            if (!outlives_reset(s)) {
                close_conn(c);
                return false;
            }
            (void)shutdown(c->stream.fd, SHUT_RDWR); /* so the input ends, whatever the error was */
            len = all;
        }
        session_out_consume(s, len);
        touch(c, true);
        if (len < all) {
            session_set_blocked(s, true);
            return false;
        }
    }
    return true;
}

static void serve(struct conn *c)
{
    struct session *s = &c->session;
    if (c->closing) return;
    if (c->guest && s->settled) move_to_clients(c);
    if (s->phase == SESSION_ABORTED || (c->header != NULL && s->phase != SESSION_OPEN)) {
        close_conn(c);
        return;
    }
    if (!s->blocked) {
        bool all = write_all(c);
        if (all && (c->ended || s->phase == SESSION_FINISHING)) all = !await_room(c);
        /* Not at once: its input may hold a thousand requests with long answers. */
        if (all && s->held && !dun_list_linked(&c->waiting)) wait_for_turn(c);
        if (all && c->ended && !session_owes(s)) {
            close_conn(c);
            return;
        }
        if (all && s->phase == SESSION_FINISHING && s->out_bytes == 0 && !c->shut) {
            c->shut = true;
            c->stream.ops->shut(&c->stream);
        }
    }
    update_poll(c);
}

void conns_write(struct conns *cs)
{
    for (struct session *s; (s = hub_dirty(cs->hub)) != NULL;)
        serve(DUN_CONTAINER(s, struct conn, session));
}

/* ---- open ---- */

static void on_ready(uv_poll_t *poll, int status, int events)
{
    struct conn *c = DUN_CONTAINER(poll, struct conn, poll);
    struct conns *cs = conns_of(c);
    if (status < 0) { /* a broken connection; libuv has stopped polling */
        events = c->events;
        c->events = 0;
    }
    if (c->session.inputs >= CONN_NEW_INPUTS || events & UV_WRITABLE) conns_time(cs);
    if (events & UV_WRITABLE) {
        session_set_blocked(&c->session, false);
        serve(c);
    }
    if (c->closing || !(events & UV_READABLE)) return;
    if (c->session.inputs >= CONN_NEW_INPUTS) {
        read_once(c);
        cs->on_event(cs->ctx);
    } else if (!dun_list_linked(&c->waiting)) {
        wait_for_turn(c);
    } else {
        c->passed_over = true;
        update_poll(c);
    }
}

dun_err conns_open(struct conns *cs, struct stream stream, const struct protocol *first,
                   const struct conn_from *from, struct proxied *header)
{
    if (cs->count >= cs->max) {
        if (!make_room(cs)) return DUN_E_FULL;
        cs->hub->clients.refused++;
    }
    struct conn *c = dun_calloc(1, sizeof *c);
    c->share = from->share;
    c->header = header;
    c->stream = stream;
    int e = uv_poll_init(cs->uv, &c->poll, stream.fd);
    DUN_ASSERT(e == 0); /* a socket can be polled */
    c->poll.data = cs;
    dun_fds_hide(stream.fd);
    move_to_last_guest(c);
    cs->count++;
    cs->opened++;
    session_init(&c->session, cs->hub, first);
    c->session.ip = from->ip;
    c->session.metrics = from->metrics;
    c->session.masked = from->masked;
    if (from->first_s != 0) session_arm(&c->session, session_now_s(cs->hub) + from->first_s);
    wait_for_turn(c); /* it has often spoken already, while it waited in the listen queue */
    return DUN_OK;
}

/* ---- from one thread to another ---- */

dun_err conns_adopt(struct conns *cs, int fd, const struct protocol *first, struct dun_ip ip,
                    uint8_t *input, size_t len)
{
    struct stream stream = {.ops = &stream_tcp, .fd = fd};
    dun_err e = conns_open(cs, stream, first, &(struct conn_from){.ip = ip}, NULL);
    if (e != DUN_OK) return e;
    struct conn *c = DUN_ITEM(dun_list_last(&cs->guests), struct conn, node);
    cs->opened--; /* it was not accepted here */
    session_receive(&c->session, input, len);
    return DUN_OK;
}

int conns_socket(struct session *s)
{
    return DUN_CONTAINER(s, struct conn, session)->stream.fd;
}

/* A client that has stopped reading still acknowledges probes of its window, but is sent no data. A
 * dead host is sent data again and again, but acknowledges nothing. */
bool conns_stalled(struct session *s, uint32_t ms)
{
    struct tcp_info info;
    socklen_t len = sizeof info;
    int fd = conns_socket(s), waiting = 0;
    if (ioctl(fd, SIOCOUTQ, &waiting) != 0 ||
        getsockopt(fd, IPPROTO_TCP, TCP_INFO, &info, &len) != 0)
        return true;
    return waiting > 0 && (info.tcpi_last_data_sent >= ms || info.tcpi_last_ack_recv >= ms);
}

/* A reset counts as any of the @events. */
static bool socket_has(const struct conn *c, short events)
{
    struct pollfd p = {.fd = c->stream.fd, .events = events};
    return poll(&p, 1, 0) > 0;
}

bool conns_input_waits(struct session *s)
{
    const struct conn *c = DUN_CONTAINER(s, struct conn, session);
    if (c->closing) return false;
    return dun_list_linked(&c->waiting) ||
           ((c->events & UV_READABLE) != 0 && socket_has(c, POLLIN));
}

bool conns_has_hung_up(struct session *s)
{
    const struct conn *c = DUN_CONTAINER(s, struct conn, session);
    return c->closing || c->ended || socket_has(c, POLLRDHUP);
}

bool conns_read_ahead(struct session *s)
{
    struct conn *c = DUN_CONTAINER(s, struct conn, session);
    c->reads_ahead = !c->closing && !c->ended && (c->stream.holds || socket_has(c, POLLIN));
    if (c->reads_ahead && !dun_list_linked(&c->waiting)) wait_for_turn(c);
    return c->reads_ahead;
}

bool conns_take_certificate(struct session *s, struct dun_buf *name)
{
    struct stream *stream = &DUN_CONTAINER(s, struct conn, session)->stream;
    return stream->ops->take_certificate != NULL && stream->ops->take_certificate(stream, name);
}

const char *conns_find_revoked(struct session *s)
{
    return stream_find_revoked(&DUN_CONTAINER(s, struct conn, session)->stream);
}

void conns_limit_unsent(struct session *s, uint32_t bytes)
{
    (void)setsockopt(conns_socket(s), IPPROTO_TCP, TCP_NOTSENT_LOWAT, &bytes, sizeof bytes);
}

void conns_allow_silence(struct session *s, uint32_t ms)
{
    if (ms > LISTEN_UNHEARD_MS)
        (void)setsockopt(conns_socket(s), IPPROTO_TCP, TCP_USER_TIMEOUT, &ms, sizeof ms);
}

void conns_release(struct session *s)
{
    DUN_CONTAINER(s, struct conn, session)->shut = true; /* a shutdown would hit the duplicate */
    session_abort(s);
}
