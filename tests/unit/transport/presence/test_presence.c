/* Claims of transport/hub about presence, joins and leaves, on two peers. */
#include "../hub_fixture.h"

#include "transport/presence/client_index.h"
#include "transport/presence/control.h"
#include "transport/presence/join.h"
#include "transport/presence/reply.h"

struct pair {
    struct fx *a, *b;
};

static struct pair pair_create(void)
{
    struct pair p = {fx_create(), fx_create()};
    p.b->options.name = "n2";
    const struct hub_member n1 = {.name = "n1", .voter = true}, n2 = {.name = "n2", .voter = true};
    p.a->members[0] = p.b->members[0] = n1;
    p.a->members[1] = p.b->members[1] = n2;
    p.a->member_count = p.b->member_count = 2;
    return p;
}

static void pair_destroy(struct pair *p)
{
    fx_destroy(p->a);
    fx_destroy(p->b);
}

/* Carries the last cast of @from over to @to. */
static void carry(struct fx *from, struct fx *to)
{
    assert_true(from->cast.len > 0);
    struct dun_buf b = from->cast;
    from->cast = (struct dun_buf){0};
    bus_receive(&to->hub, from->options.name, dun_buf_view(&b));
    dun_buf_deinit(&b);
}

static struct fx_client *in_channel(struct fx *f, const char *channel)
{
    struct fx_client *c = fx_ws(f, true);
    char say[128];
    snprintf(say, sizeof say, "{\"id\":2,\"subscribe\":{\"channel\":\"%s\"}}", channel);
    fx_say(c, say);
    return c;
}

static void presence_gathers_from_all_peers(void **state)
{
    (void)state;
    struct pair p = pair_create();
    struct fx_client *a = in_channel(p.a, "who:x"), *b = in_channel(p.b, "who:x"),
                     *c = in_channel(p.b, "who:y");
    fx_text(a);
    fx_say(a, "{\"id\":3,\"presence_stats\":{\"channel\":\"who:x\"}}");
    assert_string_equal(fx_text(a), ""); /* n2 has not told yet */
    assert_string_equal(p.a->cast_to, "*");
    carry(p.a, p.b);
    assert_string_equal(p.b->cast_to, "n1");
    carry(p.b, p.a);
    assert_string_equal(fx_text(a),
                        "{\"id\":3,\"presence_stats\":{\"num_clients\":2,\"num_users\":1}}");
    fx_client_destroy(c);
    fx_client_destroy(b);
    fx_client_destroy(a);
    pair_destroy(&p);
}

static void a_silent_peer_is_waited_for_until_it_is_dead(void **state)
{
    (void)state;
    struct pair p = pair_create();
    struct fx_client *a = in_channel(p.a, "who:x");
    fx_text(a);
    fx_say(a, "{\"id\":3,\"presence_stats\":{\"channel\":\"who:x\"}}");
    fx_time(p.a, 1000);
    assert_string_equal(fx_text(a), "");
    p.a->members[1].state = SWIM_DEAD;
    fx_time(p.a, 1000);
    assert_string_equal(
        fx_text(a),
        "{\"id\":3,\"presence_stats\":{\"num_clients\":1,\"num_users\":1,\"partial\":true}}");
    fx_client_destroy(a);
    pair_destroy(&p);
}

static void an_answer_that_lacks_somebody_says_so(void **state)
{
    (void)state;
    struct pair p = pair_create();
    struct fx_client *a = in_channel(p.a, "who:x");
    fx_text(a);
    fx_say(a, "{\"id\":3,\"presence\":{\"channel\":\"who:x\"}}"
              "\n{\"id\":4,\"presence_stats\":{\"channel\":\"who:x\"}}");
    for (int i = 0; i < 4; i++)
        fx_time(p.a, 1000);
    const char *got = fx_text(a);
    fx_has(got, "{\"id\":3,\"presence\":{\"presence\":{\"");
    fx_has(got, "}},\"partial\":true}}");
    fx_has(got, "{\"num_clients\":1,\"num_users\":1,\"partial\":true}}");
    fx_say(a, "{\"id\":5,\"presence\":{\"channel\":\"who:y\"}}");
    fx_client_destroy(a); /* with a question under way */
    fx_time(p.a, 5000);
    pair_destroy(&p);
}

static void the_api_asks_too(void **state)
{
    (void)state;
    struct fx *f = fx_create(); /* alone: answered at once, from within the request */
    struct fx_client *a = in_channel(f, "who:x"), *c = fx_client(f);
    static const char ask[] = "POST /api/presence_stats HTTP/1.1\r\nHost: h\r\n"
                              "Content-Length: 19\r\n\r\n{\"channel\":\"who:x\"}"
                              "GET /healthz HTTP/1.1\r\nHost: h\r\n\r\n";
    fx_feed_bytewise(c, ask, sizeof ask - 1);
    const char *t = fx_http(c);
    fx_has(t, "{\"result\":{\"num_clients\":1,\"num_users\":1}}");
    fx_has(t, "{}\n");
    fx_client_destroy(a);
    fx_client_destroy(c);
    fx_destroy(f);
}

static void joins_and_leaves_are_pushed_on_every_peer(void **state)
{
    (void)state;
    struct pair p = pair_create();
    struct fx_client *a = in_channel(p.a, "who:x");
    const char *t = fx_text(a);
    const char *reply = strstr(t, "{\"id\":2,\"subscribe\""),
               *own = strstr(t, "\"join\":{\"info\":");
    assert_true(reply != NULL && own > reply); /* its own join comes after the answer */
    struct fx_client *b = in_channel(p.b, "who:x");
    carry(p.b, p.a);
    fx_has(fx_text(a), "{\"push\":{\"channel\":\"who:x\",\"join\":{\"info\":{\"user\":\"\"");
    fx_client_destroy(b);
    carry(p.b, p.a);
    fx_has(fx_text(a), "\"leave\":{\"info\":");
    fx_say(a, "{\"id\":5,\"unsubscribe\":{\"channel\":\"who:x\"}}");
    assert_string_equal(fx_text(a), "{\"id\":5,\"unsubscribe\":{}}");
    fx_client_destroy(a);
    pair_destroy(&p);
}

static uint32_t times(const char *text, const char *part)
{
    uint32_t n = 0;
    for (; (text = strstr(text, part)) != NULL; text++)
        n++;
    return n;
}

/* A connect that names who:x, and a position in another channel that needs a read barrier. At an
 * edge, every channel that is not open yet delays the reply in the same way. */
static struct fx_client *connect_slowly(struct fx *f)
{
    static const char body[] =
        "{\"subs\":{\"who:x\":{},\"a\":{\"recover\":true,\"epoch\":\"def\",\"offset\":1}}}";
    struct fx_client *c = fx_client(f);
    struct dun_buf b = {0};
    dun_buf_printf(&b,
                   "POST /connection/uni_http_stream HTTP/1.1\r\nHost: h\r\n"
                   "Content-Length: %zu\r\n\r\n%s",
                   strlen(body), body);
    fx_feed(c, b.data, b.len);
    dun_buf_deinit(&b);
    fx_lacks(fx_http(c), "\"connect\"");
    return c;
}

static void a_client_whose_connect_waits_gets_its_own_join(void **state)
{
    (void)state;
    struct fx *f = fx_create();
    struct fx_client *other = in_channel(f, "who:x");
    fx_text(other);
    struct fx_client *c = connect_slowly(f);
    fx_barrier(f, DUN_OK);
    hub_barriers(&f->hub);
    member_announce_joins(&f->hub);
    const char *text = fx_http(c), *reply = strstr(text, "\"connect\"");
    assert_non_null(reply);
    assert_int_equal(times(reply, "\"join\""), 1);
    assert_int_equal(times(fx_text(other), "\"join\""), 1);
    fx_client_destroy(c);
    assert_int_equal(times(fx_text(other), "\"leave\""), 1);
    fx_client_destroy(other);
    fx_destroy(f);
}

static void a_client_is_not_present_before_its_connect_is_answered(void **state)
{
    (void)state;
    struct fx *f = fx_create();
    struct fx_client *other = in_channel(f, "who:x");
    fx_text(other);
    struct fx_client *c = connect_slowly(f);
    fx_say(other, "{\"id\":3,\"presence_stats\":{\"channel\":\"who:x\"}}");
    fx_client_destroy(c);
    assert_string_equal(fx_text(other),
                        "{\"id\":3,\"presence_stats\":{\"num_clients\":1,\"num_users\":1}}");
    fx_client_destroy(other);
    fx_destroy(f);
}

static void a_join_and_leave_in_one_message_is_not_announced(void **state)
{
    (void)state;
    struct fx *f = fx_create();
    struct fx_client *a = in_channel(f, "who:x"), *b = fx_ws(f, true);
    struct dun_buf say = {0};
    fx_text(a);
    f->cast_count = 0;
    for (uint32_t i = 0; i < 300; i++)
        dun_buf_printf(&say,
                       "{\"id\":%u,\"subscribe\":{\"channel\":\"who:x\"}}\n"
                       "{\"id\":%u,\"unsubscribe\":{\"channel\":\"who:x\"}}\n",
                       2 * i + 2, 2 * i + 3);
    dun_buf_byte(&say, 0);
    fx_say(b, (const char *)say.data);
    assert_string_equal(fx_text(a), "");
    assert_int_equal(f->cast_count, 0);
    fx_say(b, "{\"id\":700,\"subscribe\":{\"channel\":\"who:x\"}}");
    assert_int_equal(times(fx_text(a), "\"join\""), 1);
    fx_say(b, (const char *)say.data);
    assert_int_equal(times(fx_text(a), "\"push\""), 1); /* it left */
    dun_buf_deinit(&say);
    fx_client_destroy(a);
    fx_client_destroy(b);
    fx_destroy(f);
}

/* ---- many clients ---- */

enum { ON_A = 1000, ON_B = 2000, ASKS = 1000 };

/* @count subscribers of @channel, every second one of another user. */
static struct session *crowd(struct fx *f, const char *channel, uint32_t count)
{
    struct session *list = dun_calloc(count, sizeof *list);
    const struct jwt_key key = {.alg = JWT_HS256, .secret = dun_slice_str("secret")};
    f->options.token_keys[0] = key;
    f->options.token_key_count = 1;
    for (uint32_t i = 0; i < count; i++) {
        struct dun_buf text = {0}, b = {0};
        char claims[64];
        snprintf(claims, sizeof claims, "{\"sub\":\"%s-%u\"}", f->options.name, i / 2);
        dun_buf_str(&text, "{\"id\":1,\"connect\":{\"token\":\"");
        jwt_sign(&text, &key, dun_slice_str(claims));
        dun_buf_printf(&text, "\"}}\n{\"id\":2,\"subscribe\":{\"channel\":\"%s\"}}", channel);
        dun_buf_str(&b, fx_upgrade);
        fx_frame(&b, WS_TEXT, text.data, text.len);
        session_init(&list[i], &f->hub, &protocol_http);
        session_receive(&list[i], b.data, b.len);
        session_out_consume(&list[i], list[i].out_bytes);
        assert_int_equal(list[i].sub_count, 1);
        dun_buf_deinit(&text);
        dun_buf_deinit(&b);
    }
    return list;
}

static void crowd_destroy(struct session *list, uint32_t count)
{
    for (uint32_t i = 0; i < count; i++)
        session_deinit(&list[i]);
    dun_free(list);
}

static struct dun_buf sent; /* all casts, each with its length */

static void keep_cast(struct fx *f, struct dun_slice bytes)
{
    (void)f;
    dun_buf_add(&sent, &bytes.len, sizeof bytes.len);
    dun_buf_slice(&sent, bytes);
}

/* Everything that @from has cast. A countdown @lost_in loses that long message, counted from 1. */
static void carry_all(struct fx *from, struct fx *to, uint32_t *lost_in)
{
    struct dun_buf all = sent;
    sent = (struct dun_buf){0};
    for (size_t at = 0, len; at < all.len; at += len) {
        memcpy(&len, all.data + at, sizeof len);
        at += sizeof len;
        if (lost_in != NULL && *lost_in > 0 && len > 1000 && --*lost_in == 0) continue;
        bus_receive(&to->hub, from->options.name, dun_slice(all.data + at, len));
    }
    dun_buf_deinit(&all);
}

/* Only the first worker of a peer returns probes. */
static struct pair pair_with_echoes(void)
{
    struct pair p = pair_create();
    p.a->hub.worker = 0;
    return p;
}

/* Carries a question, and a reply that goes out only as fast as its echoes return. */
static void carry_long_reply(struct pair p, uint32_t lost_in)
{
    while (sent.len != 0) {
        carry_all(p.a, p.b, NULL);
        (void)reply_flush(&p.b->hub);
        carry_all(p.b, p.a, &lost_in);
    }
    assert_int_equal(lost_in, 0);
}

static void ask_often(struct fx_client *c, const char *channel)
{
    struct dun_buf b = {0};
    for (uint32_t i = 0; i < ASKS; i++)
        dun_buf_printf(&b, "{\"id\":%u,\"presence\":{\"channel\":\"%s\"}}\n", i + 2, channel);
    dun_buf_byte(&b, 0);
    fx_say(c, (const char *)b.data);
    dun_buf_deinit(&b);
}

static void a_thousand_questions_are_gathered_once_and_answered_within_the_limits(void **state)
{
    (void)state;
    struct pair p = pair_with_echoes();
    struct session *on_a = crowd(p.a, "seen:x", ON_A), *on_b = crowd(p.b, "seen:x", ON_B);
    struct fx_client *c = fx_ws(p.a, true);
    p.a->on_cast = p.b->on_cast = keep_cast;
    ask_often(c, "seen:x");
    assert_int_equal(c->s.deferred, DUN_CLIENT_COMMANDS_MAX);
    assert_int_equal(p.a->cast_count, 1);
    assert_true(c->s.out_bytes < 100 * 1024); /* errors */
    carry_long_reply(p, 0);
    assert_int_equal(c->s.deferred, 0);
    assert_true(c->s.out_bytes <= SESSION_OUT_MAX + DUN_CLIENT_REPLY_MAX);
    assert_int_equal(counter_get(&p.a->hub.counters, COUNTER_QUERIES), 1);
    const char *got = fx_text(c);
    uint32_t lists = times(got, "\"presence\":{\"presence\""), clients = times(got, "\"client\":");
    assert_true(lists >= 2 && lists < 10);
    assert_int_equal(clients, lists * (ON_A + ON_B));
    assert_int_equal(lists + times(got, "\"code\":111"), ASKS);

    ask_often(c, "seen:x"); /* kept, and still bounded */
    assert_true(c->s.out_bytes <= SESSION_OUT_MAX + DUN_CLIENT_REPLY_MAX);
    assert_int_equal(counter_get(&p.a->hub.counters, COUNTER_QUERIES), 1);
    fx_client_destroy(c);
    crowd_destroy(on_a, ON_A);
    crowd_destroy(on_b, ON_B);
    fx_time(p.a, 3000);
    pair_destroy(&p);
}

static void a_lost_part_of_an_answer_is_noticed(void **state)
{
    (void)state;
    struct pair p = pair_with_echoes();
    struct session *on_b = crowd(p.b, "seen:x", 200);
    struct fx_client *c = fx_ws(p.a, true);
    p.a->on_cast = p.b->on_cast = keep_cast;
    fx_say(c, "{\"id\":2,\"presence\":{\"channel\":\"seen:x\"}}");
    carry_long_reply(p, 2);
    assert_string_equal(fx_text(c), "");
    fx_time(p.a, 4000);
    fx_has(fx_text(c), "\"partial\":true");
    fx_client_destroy(c);
    crowd_destroy(on_b, 200);
    pair_destroy(&p);
}

/* Clients that subscribed before the answer was gathered are in it; later ones are announced. */
static void a_new_subscriber_gets_no_older_list_of_clients(void **state)
{
    (void)state;
    struct fx *f = fx_create();
    struct fx_client *a = in_channel(f, "who:x");
    fx_say(a, "{\"id\":3,\"presence\":{\"channel\":\"who:x\"}}");
    assert_int_equal(counter_get(&f->hub.counters, COUNTER_QUERIES), 1);
    struct fx_client *b = in_channel(f, "who:x"), *c = in_channel(f, "who:x");
    fx_text(c);
    fx_say(c, "{\"id\":3,\"presence\":{\"channel\":\"who:x\"}}");
    assert_int_equal(times(fx_text(c), "\"client\":"), 3);
    assert_int_equal(counter_get(&f->hub.counters, COUNTER_QUERIES), 2);
    fx_text(b);
    fx_say(b, "{\"id\":3,\"presence\":{\"channel\":\"who:x\"}}");
    assert_int_equal(times(fx_text(b), "\"client\":"), 3);
    assert_int_equal(counter_get(&f->hub.counters, COUNTER_QUERIES),
                     2); /* the last answer will do */
    fx_time(f, 1000);
    fx_say(b, "{\"id\":4,\"presence\":{\"channel\":\"who:x\"}}");
    assert_int_equal(counter_get(&f->hub.counters, COUNTER_QUERIES), 3);
    fx_client_destroy(a);
    fx_client_destroy(b);
    fx_client_destroy(c);
    fx_destroy(f);
}

static void an_answer_that_had_to_rest_reaches_nobody_else(void **state)
{
    (void)state;
    enum { CROWD = 500 };
    struct fx *f = fx_create();
    struct session *list = crowd(f, "seen:x", CROWD);
    struct fx_client *a = fx_ws(f, true), *b = fx_ws(f, true), *c = fx_ws(f, true);
    fx_say(a, "{\"id\":2,\"presence\":{\"channel\":\"seen:x\"}}");
    fx_say(b, "{\"id\":2,\"presence\":{\"channel\":\"seen:y\"}}");
    fx_has(fx_text(a), "{\"id\":2,\"presence\"");
    assert_string_equal(fx_text(b), "");
    f->now_ms += 100;
    fx_hub_time(&f->hub, f->now_ms, f->wall_ms);
    fx_say(c, "{\"id\":2,\"rpc\":{}}\n{\"id\":3,\"presence\":{\"channel\":\"seen:z\"}}");
    assert_string_equal(fx_text(b), "{\"id\":2,\"presence\":{\"presence\":{}}}");
    const char *got = fx_text(c);
    fx_has(got, "{\"id\":2,\"error\":{\"code\":108");
    fx_has(got, "{\"id\":3,\"presence\":{\"presence\":{}}}");
    fx_client_destroy(a);
    fx_client_destroy(b);
    fx_client_destroy(c);
    crowd_destroy(list, CROWD);
    fx_destroy(f);
}

/* A silent peer, and more queries than can be gathered at once: all are answered. */
static void many_questions_stay_within_their_memory(void **state)
{
    (void)state;
    enum { CLIENTS = 22 };
    struct pair p = pair_create();
    struct fx_client *c[CLIENTS];
    uint32_t answers = 0;
    for (uint32_t i = 0; i < CLIENTS; i++) {
        struct dun_buf b = {0};
        c[i] = fx_ws(p.a, true);
        for (uint32_t k = 0; k < DUN_CLIENT_COMMANDS_MAX; k++)
            dun_buf_printf(&b, "{\"id\":%u,\"presence\":{\"channel\":\"seen:%u-%u\"}}\n", k + 2, i,
                           k);
        dun_buf_byte(&b, 0);
        fx_say(c[i], (const char *)b.data); /* hub_check() looks at the memory */
        dun_buf_deinit(&b);
        /* Each goes to all workers of all peers, so not all at once. */
        assert_in_range(counter_get(&p.a->hub.counters, COUNTER_QUERIES), 1, 16);
    }
    for (int i = 0; i < 2500; i++) {
        fx_time(p.a, 5);
        query_begin(&p.a->hub);
    }
    for (uint32_t i = 0; i < CLIENTS; i++) {
        answers += times(fx_text(c[i]), "\"partial\":true");
        fx_client_destroy(c[i]);
    }
    assert_int_equal(answers, CLIENTS * DUN_CLIENT_COMMANDS_MAX);
    pair_destroy(&p);
}

static void a_large_channel_can_be_counted_though_not_listed(void **state)
{
    (void)state;
    enum { MANY = 12000 };
    struct pair p = pair_with_echoes();
    struct session *on_b = crowd(p.b, "seen:x", MANY);
    struct fx_client *c = fx_ws(p.a, true);
    unsigned clients, users;
    p.a->on_cast = p.b->on_cast = keep_cast;
    fx_say(c, "{\"id\":2,\"presence_stats\":{\"channel\":\"seen:x\"}}");
    carry_all(p.a, p.b, NULL);
    assert_true(sent.len < DUN_PACKET_SOFT_MAX);
    carry_all(p.b, p.a, NULL);
    const char *got = fx_text(c);
    assert_int_equal(sscanf(got,
                            "{\"id\":2,\"presence_stats\":{\"num_clients\":%u,\"num_users\":%u}}",
                            &clients, &users),
                     2);
    assert_int_equal(clients, MANY);
    assert_true(users > MANY / 2 * 9 / 10 && users < MANY / 2 * 11 / 10);
    fx_say(c, "{\"id\":3,\"presence\":{\"channel\":\"seen:x\"}}");
    carry_long_reply(p, 0);
    fx_has(fx_text(c), "\"code\":106"); /* longer than SDKs take */
    struct fx_client *backend = fx_client(p.a);
    static const char ask[] = "POST /api/presence HTTP/1.1\r\nHost: h\r\nContent-Length: 20\r\n\r\n"
                              "{\"channel\":\"seen:x\"}";
    fx_feed(backend, ask, sizeof ask - 1);
    assert_int_equal(times(fx_http(backend), "\"client\":"), MANY);
    fx_client_destroy(backend);
    fx_client_destroy(c);
    crowd_destroy(on_b, MANY);
    pair_destroy(&p);
}

/* ---- the API ---- */

static void info_counts_the_clients_of_every_peer(void **state)
{
    (void)state;
    struct pair p = pair_create();
    struct session *on_a = crowd(p.a, "seen:x", 3), *on_b = crowd(p.b, "seen:x", 5);
    struct fx_client *c = fx_client(p.a);
    static const char ask[] = "POST /api/info HTTP/1.1\r\nHost: h\r\nContent-Length: 2\r\n\r\n{}";
    p.a->on_cast = p.b->on_cast = keep_cast;
    fx_feed(c, ask, sizeof ask - 1);
    assert_string_equal(fx_http(c), "");
    carry_all(p.a, p.b, NULL);
    carry_all(p.b, p.a, NULL);
    const char *got = fx_http(c);
    fx_has(got, "{\"result\":{\"nodes\":[{\"uid\":\"n1\",\"name\":\"n1\",\"version\":\"test\","
                "\"num_clients\":3,\"num_users\":2,\"num_channels\":1,\"num_subs\":3,");
    fx_has(got, "{\"uid\":\"n2\",\"name\":\"n2\",\"version\":\"test\","
                "\"num_clients\":5,\"num_users\":3,\"num_channels\":1,\"num_subs\":5,");
    fx_client_destroy(c);
    crowd_destroy(on_a, 3);
    crowd_destroy(on_b, 5);
    pair_destroy(&p);
}

static void garbage_from_peers_changes_nothing(void **state)
{
    (void)state;
    struct pair p = pair_create();
    struct fx_client *a = in_channel(p.a, "who:x"), *b = in_channel(p.b, "who:x");
    struct dun_buf told = {0};
    fx_say(a, "{\"id\":3,\"presence\":{\"channel\":\"who:x\"}}");
    carry(p.a, p.b);
    dun_buf_slice(&told, dun_buf_view(&p.b->cast));
    fx_text(a);
    for (size_t cut = 0; cut < told.len; cut++)
        bus_receive(&p.a->hub, "n9", dun_slice(told.data, cut));
    for (size_t i = 0; i < told.len; i++) {
        told.data[i] ^= 0xff;
        bus_receive(&p.a->hub, "n9", dun_buf_view(&told));
        told.data[i] ^= 0xff;
    }
    fx_text(a);
    fx_time(p.a, 4000);
    dun_buf_deinit(&told);
    fx_client_destroy(a);
    fx_client_destroy(b);
    pair_destroy(&p);
}

/* ---- the cost of a join ---- */

static void subscribe_with_joins(struct fx_client *c, const char *channel)
{
    struct dun_slice name = dun_slice_str(channel);
    struct sub *sub =
        sub_create(&c->s, name, hub_ns(&c->f->hub, name), &(struct sub_options){.joins = true});
    sub->tag = 2; /* the id of the reply */
    sub_start(sub, &(struct sub_resume){0});
}

static void a_join_visits_only_the_subscribers_that_asked_for_joins(void **state)
{
    (void)state;
    struct fx *f = fx_create();
    struct fx_client *first = fx_ws(f, true), *last = fx_ws(f, true), *plain[3];
    subscribe_with_joins(first, "seen:x");
    for (size_t i = 0; i < DUN_COUNT(plain); i++)
        plain[i] = in_channel(f, "seen:x");
    subscribe_with_joins(last, "seen:x");
    fx_text(first);
    fx_text(last);
    fx_text(plain[1]);
    /* A walk that reached this subscriber would now push to it. */
    sub_first(&plain[1]->s)->joins = true;
    const struct hub_client who = {.user = dun_slice_str("u"), .id = dun_slice_str("c")};
    join_tell_peer(&f->hub, dun_slice_str("seen:x"), &who, true);
    sub_first(&plain[1]->s)->joins = false;
    assert_string_equal(fx_text(plain[1]), "");
    assert_int_equal(times(fx_text(first), "\"join\""), 1);
    assert_int_equal(times(fx_text(last), "\"join\""), 1);
    for (size_t i = 0; i < DUN_COUNT(plain); i++)
        fx_client_destroy(plain[i]);
    fx_client_destroy(first);
    fx_client_destroy(last);
    fx_destroy(f);
}

/* ---- finding clients ---- */

static void api_send(struct fx_client *c, const char *method, const char *body)
{
    struct dun_buf b = {0};
    dun_buf_printf(&b, "POST /api/%s HTTP/1.1\r\nHost: h\r\nContent-Length: %zu\r\n\r\n%s", method,
                   strlen(body), body);
    fx_feed(c, b.data, b.len);
    dun_buf_deinit(&b);
}

/* Only at a peer without others, where the reply comes at once. */
static const char *api_reply(struct fx_client *c, const char *method, const char *body)
{
    c->f->now_ms++; /* only eight queries start in a millisecond */
    fx_hub_time(&c->f->hub, c->f->now_ms, c->f->wall_ms);
    api_send(c, method, body);
    return fx_http(c);
}

static const struct protocol *uncounted;
static uint32_t identified;

static void count_identify(const struct session *s, char id[HUB_CLIENT_ID_MAX],
                           struct hub_client *out)
{
    identified++;
    uncounted->identify(s, id, out);
}

static void a_call_for_one_user_or_client_does_not_look_at_the_others(void **state)
{
    (void)state;
    enum { CROWD = 3000, CALLS = 7 };
    struct fx *f = fx_create();
    struct session *list = crowd(f, "seen:x", CROWD);
    struct fx_client *c = fx_client(f);
    char id[HUB_CLIENT_ID_MAX], by_id[64];
    struct hub_client who;
    uncounted = list[0].proto;
    struct protocol counted = *uncounted;
    counted.identify = count_identify;
    for (uint32_t i = 0; i < CROWD; i++)
        list[i].proto = &counted;
    uncounted->identify(&list[40], id, &who);
    snprintf(by_id, sizeof by_id, "{\"client\":\"%s\"}", id);
    identified = 0;
    static const char in_y[] = "{\"user\":\"n1-7\",\"channel\":\"seen:y\"}";
    fx_has(api_reply(c, "subscribe", in_y), "\"num_clients\":2}");
    assert_int_equal(times(api_reply(c, "connections", in_y), "\"user\":\"n1-7\""), 2);
    fx_has(api_reply(c, "unsubscribe", in_y), "\"num_clients\":2}");
    assert_int_equal(times(api_reply(c, "connections", "{\"user\":\"n1-7\"}"), "\"user\":"), 2);
    fx_has(api_reply(c, "refresh", "{\"user\":\"n1-7\"}"), "\"num_clients\":2}");
    fx_has(api_reply(c, "disconnect", "{\"user\":\"n1-7\"}"), "\"num_clients\":2}");
    fx_has(api_reply(c, "disconnect", by_id), "\"num_clients\":1}");
    assert_in_range(identified, CALLS, 20 * CALLS);
    for (uint32_t i = 0; i < CROWD; i++)
        assert_int_equal(list[i].phase != SESSION_OPEN, i / 2 == 7 || i == 40);
    fx_client_destroy(c);
    crowd_destroy(list, CROWD);
    fx_destroy(f);
}

static void a_hundred_parallel_calls_in_a_crowd_all_succeed(void **state)
{
    (void)state;
    enum { CROWD = 10000, CALLS = 100 };
    struct fx *f = fx_create();
    struct session *list = crowd(f, "seen:x", CROWD);
    struct fx_client *c[CALLS];
    for (uint32_t i = 0; i < CALLS; i++) {
        char body[64];
        snprintf(body, sizeof body, "{\"user\":\"n1-%u\"}", i);
        api_send(c[i] = fx_client(f), "disconnect", body);
    }
    for (uint32_t ms = 0; ms < CALLS / 8; ms++) {
        fx_time(f, 1);
        query_begin(&f->hub);
    }
    for (uint32_t i = 0; i < CALLS; i++) {
        fx_has(fx_http(c[i]), "{\"result\":{\"num_clients\":2}}");
        fx_client_destroy(c[i]);
    }
    crowd_destroy(list, CROWD);
    fx_destroy(f);
}

/* Each crowd has the same users, so their chains lose entries at the head, middle and end. */
static void clients_are_found_while_others_come_and_go(void **state)
{
    (void)state;
    enum { CROWDS = 4, SIZE = 150, ROUNDS = 12 };
    struct fx *f = fx_create();
    struct session *lists[CROWDS];
    for (uint32_t i = 0; i < CROWDS; i++)
        lists[i] = crowd(f, "seen:x", SIZE);
    for (uint32_t round = 0; round < ROUNDS; round++) {
        uint32_t replaced = round * round / 3 % CROWDS;
        crowd_destroy(lists[replaced], SIZE);
        assert_int_equal(client_index_count(&f->hub, CLIENT_USER, dun_slice_str("n1-0")),
                         2 * (CROWDS - 1));
        lists[replaced] = crowd(f, "seen:x", SIZE);
        for (uint32_t i = 0; i < CROWDS * SIZE; i++) {
            struct session *s = &lists[i / SIZE][i % SIZE];
            char id[HUB_CLIENT_ID_MAX];
            struct hub_client who;
            s->proto->identify(s, id, &who);
            assert_ptr_equal(client_index_find(&f->hub, who.id), s);
            assert_int_equal(client_index_count(&f->hub, CLIENT_USER, who.user), 2 * CROWDS);
        }
    }
    assert_null(client_index_find(&f->hub, dun_slice_str("nobody")));
    for (uint32_t i = 0; i < CROWDS; i++)
        crowd_destroy(lists[i], SIZE);
    fx_destroy(f);
}

/* Peers of every release read these two layouts. */
static void only_a_command_with_a_session_has_a_tenth_element(void **state)
{
    (void)state;
    const struct dun_slice none = dun_slice("", 0);
    struct control o = {.user = dun_slice_str("u"),
                        .client = none,
                        .session = none,
                        .keep = none,
                        .channel = none,
                        .reason = none,
                        .terms = none};
    struct dun_buf plain = {0}, with_session = {0};
    control_write(&o, 1, &plain);
    o.session = dun_slice_str("0123456789abcdef");
    control_write(&o, 1, &with_session);
    assert_int_equal(plain.data[0], 0x99);
    assert_int_equal(with_session.data[0], 0x9a);
    assert_memory_equal(plain.data + 1, with_session.data + 1, plain.len - 1);
    dun_buf_deinit(&plain);
    dun_buf_deinit(&with_session);
}

/* ---- rooms ---- */

/* Each of the @count clients asks for as many new channels as it may. */
static void flood(struct fx_client **c, uint32_t count)
{
    for (uint32_t i = 0; i < count; i++) {
        struct dun_buf b = {0};
        for (uint32_t k = 0; k < DUN_CLIENT_COMMANDS_MAX; k++)
            dun_buf_printf(&b, "{\"id\":%u,\"presence_stats\":{\"channel\":\"seen:%u-%u\"}}\n",
                           k + 2, i, k);
        dun_buf_byte(&b, 0);
        fx_say(c[i], (const char *)b.data);
        dun_buf_deinit(&b);
    }
}

static struct fx_client *of_user(struct fx *f, const char *claims)
{
    const struct jwt_key key = {.alg = JWT_HS256, .secret = dun_slice_str("secret")};
    struct fx_client *c = fx_ws(f, false);
    struct dun_buf b = {0};
    f->options.token_keys[0] = key;
    f->options.token_key_count = 1;
    dun_buf_str(&b, "{\"id\":1,\"connect\":{\"token\":\"");
    jwt_sign(&b, &key, dun_slice_str(claims));
    dun_buf_add(&b, "\"}}", 4);
    fx_say(c, (const char *)b.data);
    fx_has(fx_text(c), "\"connect\":{\"client\":");
    dun_buf_deinit(&b);
    return c;
}

static void a_flood_of_one_user_delays_neither_the_api_nor_other_users(void **state)
{
    (void)state;
    enum { CONNECTIONS = 34 };
    struct fx *f = fx_create();
    struct fx_client *c[CONNECTIONS], *other = of_user(f, "{\"sub\":\"b\"}"), *api = fx_client(f);
    for (uint32_t i = 0; i < CONNECTIONS; i++)
        c[i] = of_user(f, "{\"sub\":\"a\"}");
    flood(c, CONNECTIONS);
    assert_int_equal(times(fx_text(c[CONNECTIONS - 1]), "\"code\":111"), DUN_CLIENT_COMMANDS_MAX);
    /* The clock stands still, so the clients' queue does not move. The second is in that queue. */
    api_send(api, "presence_stats", "{\"channel\":\"seen:new\"}");
    fx_has(fx_http(api), "{\"result\":{\"num_clients\":0");
    api_send(api, "presence_stats", "{\"channel\":\"seen:9-9\"}");
    fx_has(fx_http(api), "{\"result\":{\"num_clients\":0");
    fx_say(other, "{\"id\":2,\"presence_stats\":{\"channel\":\"seen:other\"}}");
    fx_time(f, 1);
    query_begin(&f->hub);
    fx_has(fx_text(other), "{\"id\":2,\"presence_stats\":");
    api_send(api, "disconnect", "{\"user\":\"a\"}");
    fx_has(fx_http(api), "{\"result\":{\"num_clients\":34}}");
    for (uint32_t i = 0; i < CONNECTIONS; i++)
        fx_client_destroy(c[i]);
    fx_client_destroy(other);
    fx_client_destroy(api);
    fx_destroy(f);
}

/* With a silent peer, the clients' gathers stay open and use up their memory. */
static void clients_cannot_take_the_memory_of_the_api(void **state)
{
    (void)state;
    enum { CONNECTIONS = 22 };
    struct pair p = pair_create();
    struct fx_client *c[CONNECTIONS], *api = fx_client(p.a);
    for (uint32_t i = 0; i < CONNECTIONS; i++)
        c[i] = fx_ws(p.a, true);
    flood(c, CONNECTIONS);
    for (int ms = 0; ms < 1500; ms++) {
        fx_hub_time(&p.a->hub, ++p.a->now_ms, p.a->wall_ms);
        assert_true(query_begin(&p.a->hub));
    }
    api_send(api, "disconnect", "{\"user\":\"a\"}");
    carry(p.a, p.b);
    carry(p.b, p.a);
    fx_has(fx_http(api), "{\"result\":{\"num_clients\":0}}");
    for (uint32_t i = 0; i < CONNECTIONS; i++)
        fx_client_destroy(c[i]);
    fx_client_destroy(api);
    pair_destroy(&p);
}

static void a_long_list_for_the_api_does_not_delay_a_disconnect(void **state)
{
    (void)state;
    enum { CROWD = 500 };
    struct fx *f = fx_create();
    struct session *list = crowd(f, "seen:x", CROWD);
    struct fx_client *api = fx_client(f);
    assert_int_equal(times(api_reply(api, "presence", "{\"channel\":\"seen:x\"}"), "\"client\":"),
                     CROWD);
    fx_has(api_reply(api, "disconnect", "{\"user\":\"n1-0\"}"), "\"num_clients\":2}");
    fx_client_destroy(api);
    crowd_destroy(list, CROWD);
    fx_destroy(f);
}

/* ---- replies and pushes agree ---- */

static const char ask_both[] = "{\"id\":3,\"presence\":{\"channel\":\"who:x\"}}\n"
                               "{\"id\":4,\"presence_stats\":{\"channel\":\"who:x\"}}";

static void a_reply_includes_the_joins_and_leaves_pushed_before_it(void **state)
{
    (void)state;
    struct fx *f = fx_create();
    struct fx_client *a = in_channel(f, "who:x");
    fx_say(a, ask_both);
    fx_text(a);
    struct fx_client *b = in_channel(f, "who:x");
    fx_has(fx_text(a), "\"join\"");
    fx_say(a, ask_both);
    const char *got = fx_text(a);
    assert_int_equal(times(got, "\"client\":"), 2);
    fx_has(got, "\"num_clients\":2");
    fx_client_destroy(b);
    fx_has(fx_text(a), "\"leave\"");
    fx_say(a, "{\"id\":5,\"unsubscribe\":{\"channel\":\"who:x\"}}");
    fx_say(a, ask_both);
    fx_has(fx_text(a), "\"num_clients\":0");
    fx_client_destroy(a);
    fx_destroy(f);
}

static void all_who_got_a_join_share_one_new_gather(void **state)
{
    (void)state;
    enum { CLIENTS = 40 };
    static const char ask[] = "{\"id\":3,\"presence\":{\"channel\":\"who:x\"}}";
    struct fx *f = fx_create();
    struct fx_client *c[CLIENTS], *api = fx_client(f);
    for (uint32_t i = 0; i < CLIENTS; i++)
        c[i] = in_channel(f, "who:x");
    fx_say(c[0], ask);
    struct fx_client *newcomer = in_channel(f, "who:x");
    api_reply(api, "presence", "{\"channel\":\"who:x\"}"); /* it was told of no join */
    assert_int_equal(counter_get(&f->hub.counters, COUNTER_QUERIES), 1);
    for (uint32_t i = 0; i < CLIENTS; i++) {
        fx_text(c[i]);
        fx_say(c[i], ask);
        assert_int_equal(times(fx_text(c[i]), "\"client\":"), CLIENTS + 1);
    }
    assert_int_equal(counter_get(&f->hub.counters, COUNTER_QUERIES), 2);
    for (uint32_t i = 0; i < CLIENTS; i++)
        fx_client_destroy(c[i]);
    fx_client_destroy(newcomer);
    fx_client_destroy(api);
    fx_destroy(f);
}

static void a_join_during_a_gather_is_pushed_after_the_replies(void **state)
{
    (void)state;
    struct pair p = pair_create();
    struct fx_client *a = in_channel(p.a, "who:x"), *idle = in_channel(p.a, "who:x");
    fx_text(a);
    fx_text(idle);
    p.a->on_cast = p.b->on_cast = keep_cast;
    fx_say(a, ask_both);
    fx_say(a, ask_both);
    struct fx_client *newcomer = in_channel(p.a, "who:x");
    assert_string_equal(fx_text(a), "");
    fx_has(fx_text(idle), "\"join\"");
    carry_all(p.a, p.b, NULL);
    carry_all(p.b, p.a, NULL);
    const char *got = fx_text(a), *join = strstr(got, "\"join\"");
    assert_int_equal(times(got, "{\"id\":"), 4);
    assert_non_null(join);
    fx_lacks(join, "{\"id\":");
    fx_say(a, ask_both);
    fx_client_destroy(newcomer);
    assert_string_equal(fx_text(a), "");
    fx_client_destroy(a); /* with a leave held back */
    fx_client_destroy(idle);
    dun_buf_deinit(&sent);
    pair_destroy(&p);
}

static void joins_that_pile_up_behind_a_gather_are_not_lost(void **state)
{
    (void)state;
    enum { JOINS = 1500 };
    struct pair p = pair_create();
    struct fx_client *a = in_channel(p.a, "who:x");
    const struct hub_client who = {.user = dun_slice_str("u"), .id = dun_slice_str("c")};
    fx_text(a);
    fx_say(a, ask_both);
    for (uint32_t i = 0; i < JOINS; i++)
        join_tell_peer(&p.a->hub, dun_slice_str("who:x"), &who, true);
    uint32_t early = times(fx_text(a), "\"join\"");
    assert_in_range(early, 1, JOINS - 1);
    fx_time(p.a, 4000);
    assert_int_equal(early + times(fx_text(a), "\"join\""), JOINS);
    fx_client_destroy(a);
    pair_destroy(&p);
}

static uint32_t longest_answers;

static void encode_longest(const struct query_answer *a, struct dun_buf *out)
{
    (void)a;
    dun_buf_reserve(out, QUERY_LIST_MAX);
    memset(out->data, ' ', QUERY_LIST_MAX);
    out->len = QUERY_LIST_MAX;
}

static void count_longest(struct session *s, uint32_t id, enum query_kind kind, dun_err e,
                          struct dun_blob *text)
{
    (void)s;
    (void)id;
    (void)kind;
    assert_int_equal(e, DUN_OK);
    assert_int_equal(text->len, QUERY_LIST_MAX);
    longest_answers++;
}

static void old_answers_that_fill_a_room_do_not_block_it_forever(void **state)
{
    (void)state;
    static const char *const channels[] = {"who:a", "who:b", "who:c", "who:d"}; /* 16 MiB */
    struct fx *f = fx_create();
    struct fx_client *c = fx_ws(f, true);
    for (uint32_t round = 1; round <= 2; round++) {
        for (size_t i = 0; i < DUN_COUNT(channels); i++)
            assert_int_equal(query_ask(&c->s, 1, QUERY_PRESENCE, dun_slice_str(channels[i]),
                                       encode_longest, count_longest),
                             DUN_OK);
        fx_time(f, 1000);
        query_begin(&f->hub);
        hub_check(&f->hub);
        assert_int_equal(longest_answers, round * DUN_COUNT(channels));
        /* The answers expire, and are asked for again before the next tick. */
        f->now_ms += 1000;
        fx_hub_time(&f->hub, f->now_ms, f->wall_ms);
    }
    fx_client_destroy(c);
    fx_destroy(f);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(presence_gathers_from_all_peers),
        cmocka_unit_test(a_silent_peer_is_waited_for_until_it_is_dead),
        cmocka_unit_test(an_answer_that_lacks_somebody_says_so),
        cmocka_unit_test(the_api_asks_too),
        cmocka_unit_test(a_join_and_leave_in_one_message_is_not_announced),
        cmocka_unit_test(joins_and_leaves_are_pushed_on_every_peer),
        cmocka_unit_test(a_client_whose_connect_waits_gets_its_own_join),
        cmocka_unit_test(a_client_is_not_present_before_its_connect_is_answered),
        cmocka_unit_test(a_thousand_questions_are_gathered_once_and_answered_within_the_limits),
        cmocka_unit_test(a_lost_part_of_an_answer_is_noticed),
        cmocka_unit_test(a_new_subscriber_gets_no_older_list_of_clients),
        cmocka_unit_test(an_answer_that_had_to_rest_reaches_nobody_else),
        cmocka_unit_test(many_questions_stay_within_their_memory),
        cmocka_unit_test(a_large_channel_can_be_counted_though_not_listed),
        cmocka_unit_test(info_counts_the_clients_of_every_peer),
        cmocka_unit_test(garbage_from_peers_changes_nothing),
        cmocka_unit_test(a_join_visits_only_the_subscribers_that_asked_for_joins),
        cmocka_unit_test(a_call_for_one_user_or_client_does_not_look_at_the_others),
        cmocka_unit_test(a_hundred_parallel_calls_in_a_crowd_all_succeed),
        cmocka_unit_test(clients_are_found_while_others_come_and_go),
        cmocka_unit_test(only_a_command_with_a_session_has_a_tenth_element),
        cmocka_unit_test(a_flood_of_one_user_delays_neither_the_api_nor_other_users),
        cmocka_unit_test(clients_cannot_take_the_memory_of_the_api),
        cmocka_unit_test(a_long_list_for_the_api_does_not_delay_a_disconnect),
        cmocka_unit_test(a_reply_includes_the_joins_and_leaves_pushed_before_it),
        cmocka_unit_test(all_who_got_a_join_share_one_new_gather),
        cmocka_unit_test(a_join_during_a_gather_is_pushed_after_the_replies),
        cmocka_unit_test(joins_that_pile_up_behind_a_gather_are_not_lost),
        cmocka_unit_test(old_answers_that_fill_a_room_do_not_block_it_forever),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
