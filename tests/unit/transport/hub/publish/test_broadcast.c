/* Claims of transport/hub/publish/broadcast.c. */
#include "tests/unit/transport/hub_fixture.h"

#include "cluster/format.h"

enum { CHANNELS = 200, SIZE = 60000 };

static struct fx_client *broadcast(struct fx *f, const char *prefix, int channels, size_t size)
{
    struct fx_client *c = fx_client(f);
    struct dun_buf body = {0}, all = {0};
    dun_buf_str(&body, "{\"channels\":[");
    for (int i = 0; i < channels; i++)
        dun_buf_printf(&body, "%s\"%s%d\"", i == 0 ? "" : ",", prefix, i);
    dun_buf_str(&body, "],\"data\":\"");
    for (size_t i = 0; i < size; i++)
        dun_buf_byte(&body, 'x');
    dun_buf_str(&body, "\"}");
    dun_buf_printf(&all, "POST /api/broadcast HTTP/1.1\r\nHost: h\r\nContent-Length: %zu\r\n\r\n",
                   body.len);
    dun_buf_slice(&all, dun_buf_view(&body));
    fx_feed(c, all.data, all.len);
    dun_buf_deinit(&body);
    dun_buf_deinit(&all);
    return c;
}

static void reply(struct fx *f, uint32_t i, dun_err e)
{
    struct node_reply r = {.cookie = f->cookies[i], .err = e, .seq = 1, .epoch = FX_EPOCH};
    hub_replied(&f->hub, &r);
    hub_pace(&f->hub);
}

static int count(const char *text, const char *part)
{
    int n = 0;
    for (; (text = strstr(text, part)) != NULL; text++)
        n++;
    return n;
}

static void large_messages_go_out_as_others_commit(void **state)
{
    (void)state;
    struct fx *f = fx_create();
    struct fx_client *c = broadcast(f, "c", CHANNELS, SIZE);
    uint32_t most = f->submit_count;
    assert_in_range(most * SIZE, SIZE, 2 << 20);
    for (uint32_t i = 0; i < CHANNELS; i++) {
        assert_string_equal(fx_http(c), "");
        reply(f, i, DUN_OK);
        assert_true(f->submit_count - (i + 1) <= most);
    }
    assert_int_equal(f->submit_count, CHANNELS);
    assert_int_equal(count(fx_http(c), "\"offset\":1"), CHANNELS);
    assert_int_equal(f->hub.broadcasts.bytes + f->hub.pending.bulk_bytes, 0);
    fx_client_destroy(c);
    fx_destroy(f);
}

static void a_group_keeps_room_for_others(void **state)
{
    (void)state;
    struct fx *f = fx_create();
    f->options.group_count = 1;
    hub_log_init(&f->hub, NULL);
    f->hub.pending.bulk_count[0] = DUN_INFLIGHT_MAX / 2 - 1; /* as if of an earlier broadcast */
    struct fx_client *c = broadcast(f, "c", 3, 1);
    assert_int_equal(f->submit_count, 1);
    reply(f, 0, DUN_OK);
    assert_int_equal(f->submit_count, 2);
    f->hub.pending.bulk_count[0] = 1;
    reply(f, 1, DUN_OK);
    reply(f, 2, DUN_OK);
    assert_int_equal(count(fx_http(c), "\"offset\":1"), 3);
    fx_client_destroy(c);
    fx_destroy(f);
}

static void two_broadcasts_take_turns(void **state)
{
    (void)state;
    struct fx *f = fx_create();
    struct fx_client *a = broadcast(f, "a", CHANNELS, SIZE), *b = broadcast(f, "b", 3, SIZE);
    uint32_t done = 0;
    while (strcmp(fx_http(b), "") == 0)
        reply(f, done++, DUN_OK);
    assert_true(done < CHANNELS / 2);
    while (done < f->submit_count)
        reply(f, done++, DUN_OK);
    assert_int_equal(count(fx_http(a), "\"offset\":1"), CHANNELS);
    fx_client_destroy(a);
    fx_client_destroy(b);
    fx_destroy(f);
}

static void it_goes_on_when_its_client_has_gone(void **state)
{
    (void)state;
    struct fx *f = fx_create();
    fx_client_destroy(broadcast(f, "c", CHANNELS, SIZE));
    for (uint32_t i = 0; i < f->submit_count; i++)
        reply(f, i, DUN_OK);
    assert_int_equal(f->submit_count, CHANNELS);
    assert_int_equal(f->hub.broadcasts.bytes + f->hub.pending.bulk_bytes, 0);
    fx_destroy(f);
}

static void what_was_not_sent_on_is_refused_and_not_unknown(void **state)
{
    (void)state;
    struct fx *f = fx_create();
    struct fx_client *c = broadcast(f, "c", CHANNELS, SIZE);
    int sent = (int)f->submit_count;
    hub_fail_pending(&f->hub, DUN_E_TIMEOUT);
    const char *answer = fx_http(c);
    assert_int_equal(count(answer, "\"code\":1000,"), sent);
    assert_int_equal(count(answer, "\"code\":100,"), CHANNELS - sent);
    assert_int_equal(f->submit_count, sent);
    fx_client_destroy(c);
    fx_destroy(f);
}

static void too_many_that_wait_are_refused_whole(void **state)
{
    (void)state;
    struct fx *f = fx_create();
    f->hub.broadcasts.bytes = 64 << 20;
    struct fx_client *c = broadcast(f, "c", 3, SIZE);
    assert_int_equal(f->submit_count, 0);
    fx_has(fx_http(c), "{\"error\":{\"code\":111,");
    f->hub.broadcasts.bytes = 0;
    fx_client_destroy(c);
    fx_destroy(f);
}

/* Otherwise the answer to one could begin its client's next one, and so on, ever deeper. */
static void one_that_begins_answers_no_other(void **state)
{
    (void)state;
    struct fx *f = fx_create();
    struct fx_client *a = broadcast(f, "a", CHANNELS, SIZE);
    struct fx_client *b = broadcast(f, "nowhere:b", 1, 1);
    for (uint32_t i = 0; i < 3; i++) {
        struct node_reply r = {.cookie = f->cookies[i], .seq = 1, .epoch = FX_EPOCH};
        hub_replied(&f->hub, &r);
    }
    struct fx_client *c = broadcast(f, "nowhere:c", 1, 1);
    assert_string_equal(fx_http(b), "");
    hub_pace(&f->hub);
    fx_has(fx_http(b), "\"code\":102,");
    fx_client_destroy(a);
    fx_client_destroy(b);
    fx_client_destroy(c);
    fx_destroy(f);
}

static void a_client_goes_on_while_broadcasts_never_end(void **state)
{
    (void)state;
    enum { PUBLISHES = 20 };
    struct fx *f = fx_create();
    f->options.group_count = 1;
    hub_log_init(&f->hub, NULL);
    struct fx_client *ws = fx_ws(f, true);
    struct fx_client *all[2] = {broadcast(f, "a", 4096, 1), broadcast(f, "b", 4096, 1)};
    for (int i = 0; i < PUBLISHES; i++) {
        char text[96];
        snprintf(text, sizeof text, "{\"id\":%d,\"publish\":{\"channel\":\"w\",\"data\":1}}",
                 i + 2);
        fx_say(ws, text);
    }
    int answered = 0;
    for (uint32_t ms = 0; ms < 1000 && answered < PUBLISHES; ms++) {
        fx_hub_time(&f->hub, ++f->now_ms, ++f->wall_ms);
        for (uint32_t i = 0; i < f->submit_count; i++) {
            struct node_reply r = {.cookie = f->cookies[i], .seq = 5, .epoch = FX_EPOCH};
            hub_replied(&f->hub, &r);
        }
        f->submit_count = 0;
        hub_pace(&f->hub);
        if (ws->s.out_bytes != 0) answered += count(fx_text(ws), "\"publish\":{}");
        for (int i = 0; i < 2; i++) {
            if (session_busy(&all[i]->s)) continue;
            fx_client_destroy(all[i]);
            all[i] = broadcast(f, "a", 4096, 1);
        }
    }
    assert_int_equal(answered, PUBLISHES);
    fx_client_destroy(ws);
    fx_client_destroy(all[0]);
    fx_client_destroy(all[1]);
    fx_destroy(f);
}

/* Each further part would cost the voters another round of packets and syncs. */
static void a_pipelined_batch_of_usual_size_is_submitted_at_once(void **state)
{
    enum { COUNT = 64 };
    (void)state;
    struct fx *f = fx_create();
    struct fx_client *c = fx_client(f);
    struct dun_buf body = {0}, all = {0};
    dun_buf_str(&body, "{\"pipeline\":true,\"commands\":[");
    for (int i = 0; i < COUNT; i++)
        dun_buf_printf(&body, "{\"publish\":{\"channel\":\"c%d\",\"data\":\"%0256d\"}}%s", i, i,
                       i + 1 < COUNT ? "," : "]}");
    dun_buf_printf(&all, "POST /api/batch HTTP/1.1\r\nHost: h\r\nContent-Length: %zu\r\n\r\n",
                   body.len);
    dun_buf_slice(&all, dun_buf_view(&body));
    fx_feed(c, all.data, all.len);
    assert_int_equal(f->submit_count, COUNT);
    for (uint32_t i = 0; i < COUNT; i++)
        reply(f, i, DUN_OK);
    assert_int_equal(count(fx_http(c), "\"offset\":1"), COUNT);
    dun_buf_deinit(&body);
    dun_buf_deinit(&all);
    fx_client_destroy(c);
    fx_destroy(f);
}

static void a_pipelined_batch_takes_the_same_room(void **state)
{
    (void)state;
    static const char body[] = "{\"pipeline\":true,\"commands\":["
                               "{\"publish\":{\"channel\":\"a\",\"data\":1}},"
                               "{\"publish\":{\"channel\":\"b\",\"data\":2}},"
                               "{\"publish\":{\"channel\":\"c\",\"data\":3}}]}";
    char text[512];
    struct fx *f = fx_create();
    f->options.group_count = 1;
    hub_log_init(&f->hub, NULL);
    f->hub.pending.bulk_count[0] = DUN_INFLIGHT_MAX / 2 - 2;
    struct fx_client *c = fx_client(f);
    int n = snprintf(text, sizeof text,
                     "POST /api/batch HTTP/1.1\r\nHost: h\r\nContent-Length: %zu\r\n\r\n%s",
                     strlen(body), body);
    fx_feed(c, text, (size_t)n);
    assert_int_equal(f->submit_count, 2);
    reply(f, 1, DUN_E_OVERLOADED);
    assert_int_equal(f->submit_count, 2);
    reply(f, 0, DUN_OK);
    assert_int_equal(f->submit_count, 3);
    reply(f, 2, DUN_OK);
    const char *answer = fx_http(c);
    fx_has(answer, "{\"replies\":[{\"publish\":");
    fx_has(answer, "}},{\"error\":");
    assert_int_equal(count(answer, "\"offset\":1"), 2);
    assert_int_equal(f->hub.pending.bulk_bytes, 0);
    fx_client_destroy(c);
    fx_destroy(f);
}

static void many_broadcasts_end_in_the_order_of_their_arrival(void **state)
{
    enum { CALLERS = 10, EACH = 24 };
    (void)state;
    struct fx *f = fx_create();
    struct fx_client *callers[CALLERS];
    uint32_t done = 0;
    for (uint32_t i = 0; i < CALLERS; i++)
        callers[i] = broadcast(f, "c", EACH, SIZE);
    for (uint32_t i = 0; i < CALLERS; i++) {
        while (strcmp(fx_http(callers[i]), "") == 0)
            reply(f, done++, DUN_OK);
        assert_in_range(done, EACH, 2 * EACH * (i + 1));
        fx_client_destroy(callers[i]);
    }
    fx_destroy(f);
}

static void a_parallel_batch_overlaps_all_its_publishes(void **state)
{
    (void)state;
    static const char body[] = "{\"parallel\":true,\"commands\":["
                               "{\"publish\":{\"channel\":\"a\",\"data\":1}},"
                               "{\"publish\":{\"channel\":\"a\",\"data\":2}},"
                               "{\"publish\":{\"channel\":\"b\",\"data\":3}},"
                               "{\"publish\":{\"channel\":\"a\",\"data\":4}}]}";
    char text[512];
    struct fx *f = fx_create();
    struct fx_client *c = fx_client(f);
    int n = snprintf(text, sizeof text,
                     "POST /api/batch HTTP/1.1\r\nHost: h\r\nContent-Length: %zu\r\n\r\n%s",
                     strlen(body), body);
    fx_feed(c, text, (size_t)n);
    assert_int_equal(f->submit_count, 4);
    for (uint32_t i = 0; i < 4; i++)
        reply(f, i, DUN_OK);
    assert_int_equal(count(fx_http(c), "\"offset\":1"), 4);
    fx_client_destroy(c);
    fx_destroy(f);
}

static void a_halting_batch_overlaps_a_channel_only_as_a_chain(void **state)
{
    (void)state;
    static const char body[] =
        "{\"pipeline\":true,\"halt\":true,\"commands\":["
        "{\"publish\":{\"channel\":\"a\",\"data\":1,\"idempotency_key\":\"1\"}},"
        "{\"publish\":{\"channel\":\"b\",\"data\":2}},"
        "{\"publish\":{\"channel\":\"a\",\"data\":3}},"
        "{\"publish\":{\"channel\":\"a\",\"data\":4}}]}";
    char text[512];
    struct fx *f = fx_create();
    f->keeps_ops = true;
    struct fx_client *c = fx_client(f);
    int n = snprintf(text, sizeof text,
                     "POST /api/batch HTTP/1.1\r\nHost: h\r\nContent-Length: %zu\r\n\r\n%s",
                     strlen(body), body);
    fx_feed(c, text, (size_t)n);
    assert_int_equal(f->submit_count, 3);
    struct store_op op;
    struct store_key_id first = store_key_id(dun_slice_str("a"), dun_slice_str("1"));
    assert_int_equal(store_op_decode(dun_blob_slice(f->ops[2]), &op), DUN_OK);
    assert_true(op.publish.options.chain.is_set);
    assert_memory_equal(&op.publish.options.chain.after, &first, sizeof first);
    for (uint32_t i = 0; i < f->submit_count; i++)
        reply(f, i, i == 1 ? DUN_OK : DUN_E_OVERLOADED);
    assert_int_equal(f->submit_count, 3);
    const char *response = fx_http(c);
    assert_true(count(response, "\"code\":111") == 1 && count(response, "\"offset\":1") == 1);
    assert_int_equal(count(response, "\"code\":1001"), 2);
    fx_client_destroy(c);
    fx_destroy(f);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(large_messages_go_out_as_others_commit),
        cmocka_unit_test(a_group_keeps_room_for_others),
        cmocka_unit_test(two_broadcasts_take_turns),
        cmocka_unit_test(it_goes_on_when_its_client_has_gone),
        cmocka_unit_test(what_was_not_sent_on_is_refused_and_not_unknown),
        cmocka_unit_test(too_many_that_wait_are_refused_whole),
        cmocka_unit_test(one_that_begins_answers_no_other),
        cmocka_unit_test(a_client_goes_on_while_broadcasts_never_end),
        cmocka_unit_test(a_pipelined_batch_of_usual_size_is_submitted_at_once),
        cmocka_unit_test(a_pipelined_batch_takes_the_same_room),
        cmocka_unit_test(a_parallel_batch_overlaps_all_its_publishes),
        cmocka_unit_test(a_halting_batch_overlaps_a_channel_only_as_a_chain),
        cmocka_unit_test(many_broadcasts_end_in_the_order_of_their_arrival),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
