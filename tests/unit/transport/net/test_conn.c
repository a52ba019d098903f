/* Claims of transport/net/conn.h, on a stream that takes everything at once. */
#include "../hub_fixture.h"
#include "transport/net/conn.h"

#include <sys/socket.h>
#include <unistd.h>

enum { REQUESTS = 20 };

static struct dun_buf input, output;

static dun_err take_input(struct stream *s, uint8_t *to, size_t max, size_t *len)
{
    (void)s;
    if (input.len == 0) return DUN_E_MORE;
    assert_in_range(input.len, 1, max);
    memcpy(to, input.data, input.len);
    *len = input.len;
    input.len = 0;
    return DUN_OK;
}

static dun_err keep_output(struct stream *s, const struct iovec *pieces, uint32_t count,
                           size_t *len)
{
    (void)s;
    for (uint32_t i = 0; i < count; i++) {
        dun_buf_add(&output, pieces[i].iov_base, pieces[i].iov_len);
        *len += pieces[i].iov_len;
    }
    return DUN_OK;
}

static void shut(struct stream *s)
{
    (void)s;
}

static void close_fd(struct stream *s)
{
    close(s->fd);
}

static uint32_t answers(void)
{
    uint32_t n = 0;
    static const char head[] = "HTTP/1.1 200";
    const uint8_t *at = output.data, *end = output.data + output.len;
    while (at != NULL && (at = memmem(at, (size_t)(end - at), head, sizeof head - 1)) != NULL) {
        at++;
        n++;
    }
    return n;
}

/* However quickly it reads, others are served between two of its long answers. */
static void a_client_with_many_requests_takes_turns(void **state)
{
    (void)state;
    static const struct stream_ops ops = {
        .read = take_input, .writev = keep_output, .shut = shut, .close = close_fd};
    struct fx *f = fx_create();
    struct conns *cs = dun_calloc(1, sizeof *cs);
    uv_loop_t loop;
    int fds[2];
    assert_int_equal(uv_loop_init(&loop), 0);
    assert_int_equal(socketpair(AF_UNIX, SOCK_STREAM | SOCK_NONBLOCK, 0, fds), 0);
    cs->uv = &loop;
    cs->hub = &f->hub;
    cs->max = 1;
    struct stream stream = {.ops = &ops, .fd = fds[0]};
    assert_int_equal(conns_open(cs, stream, &protocol_admin, &(struct conn_from){0}, NULL), DUN_OK);
    for (int i = 0; i < REQUESTS; i++)
        dun_buf_str(&input, "GET /metrics HTTP/1.1\r\nHost: h\r\n\r\n");
    f->hub.sessions.unread_bytes +=
        HUB_UNREAD_MAX; /* others', so that a few answers are enough for it */
    uint32_t turns = 0;
    for (uint32_t before = 0; conns_read_next(cs); before = answers(), turns++) {
        conns_write(cs);
        assert_in_range(answers() - before, 0, REQUESTS / 2);
    }
    f->hub.sessions.unread_bytes -= HUB_UNREAD_MAX;
    assert_int_equal(answers(), REQUESTS);
    assert_true(turns > 2);
    for (size_t i = 0; i < HUB_WHEEL_SLOTS; i++) {
        DUN_LIST_EACH (s, &f->hub.sessions.wheel[i], struct session, in_wheel) {
            assert_false(conns_input_waits(s));
            assert_int_equal(write(fds[1], "G", 1), 1);
            assert_true(conns_input_waits(s));
        }
    }
    conns_close(cs);
    uv_run(&loop, UV_RUN_DEFAULT);
    assert_int_equal(uv_loop_close(&loop), 0);
    close(fds[1]);
    dun_buf_deinit(&input);
    dun_buf_deinit(&output);
    dun_free(cs);
    fx_destroy(f);
}

static dun_err fail_or_wait(struct stream *s, uint8_t *to, size_t max, size_t *len)
{
    return s->failed ? DUN_E_DENIED : take_input(s, to, max, len);
}

/* Returns the client's end of a new connection, from which the worker has read once. */
static int begin_handshake(struct conns *cs, bool fails)
{
    static const struct stream_ops ops = {
        .read = fail_or_wait, .writev = keep_output, .shut = shut, .rest = shut, .close = close_fd};
    int fds[2];
    assert_int_equal(socketpair(AF_UNIX, SOCK_STREAM | SOCK_NONBLOCK, 0, fds), 0);
    struct stream stream = {.ops = &ops, .fd = fds[0], .answered = true, .failed = fails};
    assert_int_equal(conns_open(cs, stream, &protocol_admin, &(struct conn_from){0}, NULL), DUN_OK);
    assert_true(conns_read_next(cs));
    conns_write(cs);
    return fds[1];
}

static bool is_closed(int fd)
{
    char byte;
    return read(fd, &byte, 1) == 0;
}

static void a_failed_handshake_makes_room_before_an_older_one(void **state)
{
    (void)state;
    for (int by_count = 0; by_count < 2; by_count++) {
        struct fx *f = fx_create();
        struct conns *cs = dun_calloc(1, sizeof *cs);
        uv_loop_t loop;
        assert_int_equal(uv_loop_init(&loop), 0);
        cs->uv = &loop;
        cs->hub = &f->hub;
        /* Either the connections or the handshakes have room for two. */
        cs->max = by_count ? 2 : 3;
        cs->beginning.count = by_count ? 0 : CONN_BEGINNING_MAX - 2;
        int older = begin_handshake(cs, false);
        int failed = begin_handshake(cs, true);
        assert_false(is_closed(failed));
        int newer = begin_handshake(cs, false);
        assert_true(is_closed(failed));
        assert_false(is_closed(older) || is_closed(newer));
        assert_int_equal(cs->spared.count, 0);
        conns_close(cs);
        uv_run(&loop, UV_RUN_DEFAULT);
        assert_int_equal(uv_loop_close(&loop), 0);
        close(older);
        close(failed);
        close(newer);
        dun_free(cs);
        fx_destroy(f);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_client_with_many_requests_takes_turns),
        cmocka_unit_test(a_failed_handshake_makes_room_before_an_older_one),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
