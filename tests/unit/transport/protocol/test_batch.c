/* tests/unit/transport/protocol/test_batch.c: a batch of commands may be far larger than what the
 * peer holds of it. */
#include "../hub_fixture.h"

#include "transport/codec/deflate.h"
#include "transport/protocol/ws.h"

enum { SUBS = 1000, HELD_MAX = 256 << 10, READ = 30000 };

static struct fx *create(void)
{
    struct fx *f = fx_create();
    f->options.channel_limit = SUBS;
    return f;
}

static void write_subscribes(struct dun_buf *b, const char *between, const char *quote, int pad)
{
    for (int i = 0; i < SUBS; i++)
        dun_buf_printf(b, "%s{%sid%s:%d,%ssubscribe%s:{%schannel%s:%sc%d%s%*s}}", between, quote,
                       quote, i + 2, quote, quote, quote, quote, quote, i, quote, pad, "");
}

static void feed_in_reads(struct fx_client *c, const struct dun_buf *b)
{
    for (size_t at = 0; at < b->len; at += READ) {
        fx_feed(c, b->data + at, b->len - at < READ ? b->len - at : READ);
        assert_true(c->f->hub.sessions.held_bytes <= HELD_MAX);
    }
}

static void a_message_is_run_as_it_arrives(void **state)
{
    (void)state;
    for (int compressed = 0; compressed < 2; compressed++) {
        struct fx *f = create();
        struct fx_client *c = fx_ws(f, false);
        struct dun_buf text = {0}, packed = {0}, frame = {0};
        dun_buf_str(&text, "{\"id\":1,\"connect\":{}}");
        write_subscribes(&text, "\n", "\"", 2000);
        assert_true(deflate_write(dun_buf_view(&text), &packed));
        const struct dun_buf *payload = compressed ? &packed : &text;
        ((struct proto_ws *)c->s.state)->deflate = compressed;
        fx_frame(&frame, WS_TEXT, payload->data, payload->len);
        if (compressed) frame.data[0] |= WS_COMPRESSED;
        feed_in_reads(c, &frame);
        assert_int_equal(c->s.sub_count, SUBS);
        assert_int_equal(f->hub.sessions.held_bytes, 0);
        dun_buf_deinit(&text);
        dun_buf_deinit(&packed);
        dun_buf_deinit(&frame);
        fx_client_destroy(c);
        fx_destroy(f);
    }
}

/* So on a slow link, the replies cross while the commands still do. */
static void the_first_message_gets_replies_before_its_end(void **state)
{
    (void)state;
    struct fx *f = create();
    struct fx_client *c = fx_ws(f, false);
    struct dun_buf text = {0}, frame = {0};
    dun_buf_str(&text, "{\"id\":1,\"connect\":{}}");
    write_subscribes(&text, "\n", "\"", 0);
    fx_frame(&frame, WS_TEXT, text.data, text.len);
    for (size_t at = 0; at + 1400 < frame.len; at += 1400) {
        fx_feed(c, frame.data + at, 1400);
        fx_has(fx_text(c), "\"subscribe\":");
    }
    dun_buf_deinit(&text);
    dun_buf_deinit(&frame);
    fx_client_destroy(c);
    fx_destroy(f);
}

static void a_post_is_handed_on_as_it_arrives(void **state)
{
    (void)state;
    static const char open[] = "POST /connection/http_stream HTTP/1.1\r\nHost: h\r\n"
                               "Content-Length: 21\r\n\r\n{\"id\":1,\"connect\":{}}";
    struct fx *f = create();
    struct fx_client *stream = fx_client(f), *poster = fx_client(f);
    struct dun_buf body = {0}, post = {0};
    fx_feed(stream, open, sizeof open - 1);
    const char *session = strstr(fx_http(stream), "\"session\":");
    assert_non_null(session);
    dun_buf_printf(&body, "{%.44s,\"node\":\"n1\",\"data\":\"", session);
    write_subscribes(&body, "\\n", "\\\"", 2000);
    dun_buf_str(&body, "\"}");
    dun_buf_printf(&post, "POST /emulation HTTP/1.1\r\nHost: h\r\nContent-Length: %zu\r\n\r\n",
                   body.len);
    dun_buf_slice(&post, dun_buf_view(&body));
    dun_buf_str(&post, "GET /healthz HTTP/1.1\r\nHost: h\r\n\r\n");
    for (size_t at = 0; at < post.len; at += READ) {
        fx_feed(poster, post.data + at, post.len - at < READ ? post.len - at : READ);
        while (stream->s.held)
            session_resume(&stream->s);
        assert_true(f->hub.sessions.held_bytes <= HELD_MAX);
    }
    const char *responses = fx_http(poster);
    fx_has(responses, "HTTP/1.1 204");
    fx_has(responses, "HTTP/1.1 200");
    assert_int_equal(stream->s.sub_count, SUBS);
    dun_buf_deinit(&body);
    dun_buf_deinit(&post);
    fx_client_destroy(poster);
    fx_client_destroy(stream);
    fx_destroy(f);
}

static void more_subscribes_than_commands_in_flight_wait_for_their_turn(void **state)
{
    (void)state;
    struct fx *f = create();
    struct fx_client *c = fx_ws(f, true);
    struct dun_buf text = {0};
    for (int i = 0; i < SUBS; i++) /* each position needs a read barrier */
        dun_buf_printf(&text,
                       "{\"id\":%d,\"subscribe\":{\"channel\":\"c%d\",\"recover\":true,"
                       "\"epoch\":\"abc\",\"offset\":7}}\n",
                       i + 2, i);
    dun_buf_byte(&text, 0);
    fx_say(c, (const char *)text.data);
    assert_int_equal(c->s.waiting, DUN_CLIENT_COMMANDS_MAX);
    for (int turns = 0; turns < 100 && (c->s.waiting > 0 || c->s.held); turns++) {
        hub_barriers(&f->hub);
        for (uint32_t i = 0; i < f->submit_count; i++)
            hub_replied(&f->hub, &(struct node_reply){.cookie = f->cookies[i]});
        fx_drop_requests(f);
        fx_time(f, 20);
        if (c->s.held) session_resume(&c->s);
    }
    fx_lacks(fx_text(c), "\"error\"");
    assert_true(c->s.sub_count == SUBS && c->s.waiting == 0);
    dun_buf_deinit(&text);
    fx_client_destroy(c);
    fx_destroy(f);
}

static void a_pong_may_wait_behind_a_message_that_is_arriving(void **state)
{
    (void)state;
    enum { RATE = 12500 };
    struct fx *f = create();
    struct fx_client *c = fx_ws(f, true);
    struct dun_buf text = {0}, frame = {0};
    write_subscribes(&text, "\n", "\"", 600);
    fx_frame(&frame, WS_TEXT, text.data, text.len);
    for (size_t at = 0; at + RATE < frame.len; at += RATE) {
        fx_feed(c, frame.data + at, RATE);
        fx_time(f, 1000);
        assert_int_equal(c->s.phase, SESSION_OPEN);
    }
    fx_time(f, 6000);
    fx_has(fx_text(c), "close 3012");
    dun_buf_deinit(&text);
    dun_buf_deinit(&frame);
    fx_client_destroy(c);
    fx_destroy(f);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_message_is_run_as_it_arrives),
        cmocka_unit_test(the_first_message_gets_replies_before_its_end),
        cmocka_unit_test(a_post_is_handed_on_as_it_arrives),
        cmocka_unit_test(more_subscribes_than_commands_in_flight_wait_for_their_turn),
        cmocka_unit_test(a_pong_may_wait_behind_a_message_that_is_arriving)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
