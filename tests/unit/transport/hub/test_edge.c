/* Claims of transport/source/cache.c: what clients of an edge are told when its node is slow, refuses,
 * or changes its role. tests/e2e/cluster/edge_cache.mjs has the cases in which all goes well. */
#include "store/cache.h"
#include "tests/unit/transport/hub_fixture.h"

static const char subscribe[] = "{\"id\":2,\"subscribe\":{\"channel\":\"a\"}}";
static const char resume_2[] = "{\"id\":2,\"subscribe\":{\"channel\":\"a\",\"recover\":true,"
                               "\"epoch\":\"abc\",\"offset\":2}}";
static const char history[] = "{\"id\":3,\"history\":{\"channel\":\"b\",\"limit\":-1}}";

static struct edge_request last[EDGE_READ + 1];
static uint32_t sent[EDGE_READ + 1];
static struct store_cached *cached;

static dun_err take_request(void *ctx, const struct edge_request *r)
{
    (void)ctx;
    last[r->type] = *r;
    sent[r->type]++;
    return DUN_OK;
}

/* The groups play the voter, whose channels "a" and "b" have five messages. */
static struct fx *create_edge(void)
{
    struct fx *f = fx_create();
    memset(sent, 0, sizeof sent);
    fx_publish_many(f, "a", 1, 5);
    fx_publish_many(f, "b", 1, 5);
    f->hub.ops.edge = take_request;
    store_cache_create(f->store, 0);
    store_cache_show(f->store, true);
    cached = store_cache_open(f->store, dun_slice_str("a"));
    hub_set_turn(&f->hub, 1);
    return f;
}

static void destroy_edge(struct fx *f)
{
    assert_int_equal(f->hub.waits.of_sessions, 0);
    store_cache_close(f->store, cached);
    store_cache_destroy(f->store);
    fx_destroy(f);
}

static void begin_at(struct fx *f, uint64_t seq)
{
    store_cache_begin(f->store, cached, &(struct store_position){.epoch = FX_EPOCH, .seq = seq});
}

static void reply_to_open(struct fx *f, dun_err e)
{
    if (e == DUN_OK) begin_at(f, 5);
    hub_replied(&f->hub, &(struct node_reply){.cookie = last[EDGE_OPEN].cookie, .err = e});
    hub_barriers(&f->hub);
    hub_check(&f->hub);
}

/* Answers the last READ with up to @max messages, of a log that begins at @first_seq. */
static void send_page(struct fx *f, const char *channel, uint64_t first_seq, uint32_t max)
{
    struct store_msg *msgs[5];
    struct dun_slice name = dun_slice_str(channel);
    uint64_t after = last[EDGE_READ].range.after;
    struct log_page page = {
        .cookie = last[EDGE_READ].cookie,
        .position = {.epoch = FX_EPOCH, .seq = 5, .first_seq = first_seq, .evicted = true},
        .msgs = msgs};
    assert_int_equal(store_log_read(f->store, store_group_of(name, FX_GROUPS), name,
                                    after < first_seq ? first_seq - 1 : after, msgs, max,
                                    &page.count),
                     DUN_OK);
    hub_completed(&f->hub, &page);
    for (uint32_t i = 0; i < page.count; i++)
        store_msg_unref(msgs[i]);
    hub_check(&f->hub);
}

static void subscribers_share_one_open_and_one_close(void **state)
{
    (void)state;
    struct fx *f = create_edge();
    struct fx_client *c = fx_ws(f, true), *d = fx_ws(f, true);
    fx_say(c, subscribe);
    fx_say(d, subscribe);
    assert_string_equal(fx_text(c), "");
    fx_client_destroy(d);
    reply_to_open(f, DUN_OK);
    fx_has(fx_text(c), "\"subscribe\":{");
    assert_int_equal(sent[EDGE_OPEN], 1);
    assert_int_equal(sent[EDGE_CLOSE] + sent[EDGE_READ], 0);
    fx_client_destroy(c);
    assert_int_equal(sent[EDGE_CLOSE], 1);
    assert_int_equal(last[EDGE_CLOSE].cookie, last[EDGE_OPEN].cookie);
    destroy_edge(f);
}

static void a_subscription_begins_where_its_channel_was_opened(void **state)
{
    (void)state;
    struct fx *f = create_edge();
    struct fx_client *c = fx_ws(f, true);
    fx_say(c, subscribe);
    begin_at(f, 6); /* the core has gone on */
    hub_replied(&f->hub, &(struct node_reply){
                             .cookie = last[EDGE_OPEN].cookie, .epoch = FX_EPOCH, .seq = 5});
    fx_publish(f, "a", "6");
    fx_has(fx_text(c), "\"data\":6,\"offset\":6");
    fx_client_destroy(c);
    destroy_edge(f);
}

/* Without history a stream has no position, so its head alone says that it has begun. */
static void an_event_stream_opens_only_when_its_channel_is_open(void **state)
{
    (void)state;
    static const char get[] = "GET /events/a HTTP/1.1\r\nHost: h\r\n\r\n";
    for (int opens = 0; opens < 2; opens++) {
        struct fx *f = create_edge();
        struct fx_client *c = fx_client(f);
        fx_feed(c, get, sizeof get - 1);
        assert_string_equal(fx_http(c), "");
        reply_to_open(f, opens ? DUN_OK : DUN_E_FULL);
        const char *text = fx_http(c);
        assert_memory_equal(text, "HTTP/1.1 200", 12); /* an EventSource retries after no other */
        assert_int_equal(strstr(text, "event: position") != NULL, opens);
        assert_int_equal(c->s.phase == SESSION_OPEN, opens);
        fx_client_destroy(c);
        destroy_edge(f);
    }
}

/* dunlin-client leaves a server whose stream does not open within 2 s. */
static void an_event_stream_with_a_position_opens_at_once(void **state)
{
    (void)state;
    static const char get[] = "GET /events/a HTTP/1.1\r\nHost: h\r\nLast-Event-ID: abc:5\r\n\r\n";
    struct fx *f = create_edge();
    struct fx_client *c = fx_client(f);
    fx_feed(c, get, sizeof get - 1);
    fx_has(fx_http(c), "HTTP/1.1 200");
    fx_client_destroy(c);
    destroy_edge(f);
}

static void no_command_for_its_channel_passes_a_subscribe(void **state)
{
    (void)state;
    struct fx *f = create_edge();
    struct fx_client *c = fx_ws(f, true);
    fx_say(c, subscribe);
    fx_say(c, "{\"id\":3,\"publish\":{\"channel\":\"a\",\"data\":6}}\n"
              "{\"id\":4,\"unsubscribe\":{\"channel\":\"a\"}}");
    assert_int_equal(f->submit_count, 0);
    reply_to_open(f, DUN_OK);
    assert_true(c->s.held);
    session_resume(&c->s);
    assert_int_equal(f->submit_count, 1);
    const char *text = fx_text(c);
    fx_has(text, "{\"id\":4,\"unsubscribe\"");
    fx_lacks(text, "error");
    fx_client_destroy(c);
    destroy_edge(f);
}

static void a_voter_that_does_not_answer_causes_neither_gap_nor_close(void **state)
{
    (void)state;
    for (int opens = 0; opens < 2; opens++) {
        struct fx *f = create_edge();
        struct fx_client *c = fx_ws(f, true);
        fx_say(c, resume_2);
        if (opens) reply_to_open(f, DUN_OK);
        assert_int_equal(sent[EDGE_READ], opens);
        fx_time(f, EDGE_READ_MS);
        if (opens) { /* only the node knows whether the page is still arriving */
            fx_time(f, EDGE_READ_MS);
            assert_string_equal(fx_text(c), "");
            hub_completed(&f->hub, &(struct log_page){.cookie = last[EDGE_READ].cookie,
                                                      .err = DUN_E_TIMEOUT});
        }
        const char *text = fx_text(c);
        fx_has(text, "\"temporary\":true");
        fx_lacks(text, "close");
        if (opens) send_page(f, "a", 1, 5); /* too late */
        assert_string_equal(fx_text(c), "");
        fx_client_destroy(c);
        destroy_edge(f);
    }
}

static void a_cursor_asks_again_until_the_voter_names_the_gap(void **state)
{
    (void)state;
    struct fx *f = create_edge();
    struct fx_client *c = fx_ws(f, true);
    fx_say(c, resume_2);
    reply_to_open(f, DUN_OK);
    send_page(f, "a", 1, 1);
    fx_has(fx_text(c), "\"data\":3,\"offset\":3");
    assert_int_equal(last[EDGE_READ].range.after, 3);
    hub_completed(&f->hub,
                  &(struct log_page){.cookie = last[EDGE_READ].cookie, .err = DUN_E_TIMEOUT});
    fx_time(f, 1000);
    assert_string_equal(fx_text(c), "");
    hub_fail_pending(&f->hub, DUN_E_TIMEOUT); /* this one is lost with its node */
    fx_time(f, 1000);
    assert_string_equal(fx_text(c), "");
    assert_int_equal(sent[EDGE_READ], 4);
    send_page(f, "a", 5, 5);
    fx_has(fx_text(c), "\"unsubscribe\"");
    assert_int_equal(counter_get(&f->hub.counters, COUNTER_LOST + HUB_GAP_EVICTED), 1);
    fx_client_destroy(c);
    destroy_edge(f);
}

static void a_channel_that_cannot_be_opened_ends_only_its_subscriptions(void **state)
{
    (void)state;
    struct fx *f = create_edge();
    struct fx_client *c = fx_ws(f, true), *d = fx_ws(f, true);
    fx_say(c, subscribe);
    reply_to_open(f, DUN_OK);
    hub_set_turn(&f->hub, 2);
    assert_int_equal(last[EDGE_OPEN].turn, 2);
    fx_say(d, subscribe);
    reply_to_open(f, DUN_E_FULL);
    fx_has(fx_text(c), "\"unsubscribe\":{\"code\":2500");
    fx_has(fx_text(d), "too many channels");
    assert_true(c->s.phase == SESSION_OPEN && d->s.phase == SESSION_OPEN);
    fx_client_destroy(c);
    fx_client_destroy(d);
    destroy_edge(f);
}

static void a_promotion_answers_those_who_wait_for_an_open(void **state)
{
    (void)state;
    struct fx *f = create_edge();
    struct fx_client *c = fx_ws(f, true);
    fx_say(c, resume_2);
    store_cache_show(f->store, false);
    hub_set_turn(&f->hub, 0);
    hub_barriers(&f->hub);
    fx_has(fx_text(c), "\"data\":5,\"offset\":5");
    fx_client_destroy(c);
    assert_int_equal(sent[EDGE_CLOSE] + sent[EDGE_READ], 0);
    destroy_edge(f);
}

static void history_is_joined_from_pages_or_dropped_with_its_client(void **state)
{
    (void)state;
    struct fx *f = create_edge();
    struct fx_client *c = fx_ws(f, true);
    fx_say(c, history);
    assert_true(last[EDGE_READ].range.current);
    send_page(f, "b", 2, 2);
    assert_string_equal(fx_text(c), "");
    send_page(f, "b", 2, 2);
    const char *text = fx_text(c);
    fx_has(text, "[{\"data\":2,");
    fx_has(text, "{\"data\":5,");
    fx_lacks(text, "more");
    fx_say(c, history);
    send_page(f, "b", 2, 2);
    fx_client_destroy(c);
    send_page(f, "b", 2, 2);
    destroy_edge(f);
}

static void a_position_ahead_of_the_cache_waits_only_for_its_own_channel(void **state)
{
    (void)state;
    struct fx *f = create_edge();
    struct fx_client *c = fx_ws(f, true);
    fx_say(c, "{\"id\":2,\"subscribe\":{\"channel\":\"a\",\"recover\":true,"
              "\"epoch\":\"abc\",\"offset\":6}}");
    reply_to_open(f, DUN_OK);
    assert_string_equal(fx_text(c), "");
    assert_true(last[EDGE_READ].range.current && f->submit_count == 0);
    begin_at(f, 6);
    hub_completed(&f->hub, &(struct log_page){.cookie = last[EDGE_READ].cookie});
    hub_check(&f->hub);
    hub_barriers(&f->hub);
    fx_has(fx_text(c), "\"recovered\":true");
    fx_client_destroy(c);
    destroy_edge(f);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(subscribers_share_one_open_and_one_close),
        cmocka_unit_test(a_subscription_begins_where_its_channel_was_opened),
        cmocka_unit_test(an_event_stream_opens_only_when_its_channel_is_open),
        cmocka_unit_test(an_event_stream_with_a_position_opens_at_once),
        cmocka_unit_test(no_command_for_its_channel_passes_a_subscribe),
        cmocka_unit_test(a_voter_that_does_not_answer_causes_neither_gap_nor_close),
        cmocka_unit_test(a_cursor_asks_again_until_the_voter_names_the_gap),
        cmocka_unit_test(a_channel_that_cannot_be_opened_ends_only_its_subscriptions),
        cmocka_unit_test(a_promotion_answers_those_who_wait_for_an_open),
        cmocka_unit_test(history_is_joined_from_pages_or_dropped_with_its_client),
        cmocka_unit_test(a_position_ahead_of_the_cache_waits_only_for_its_own_channel),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
