/* Claims of transport/hub about channels that are fed by a source (transport/source/feed.h). */
#include "tests/unit/transport/hub/feed_fixture.h"
#include "transport/hub/cursor/backfill.h"

static const char *resume(struct fx_client *c, const char *epoch, int offset)
{
    char say[160];
    snprintf(say, sizeof say,
             "{\"id\":2,\"subscribe\":{\"channel\":\"/t/k\",\"recover\":true,\"epoch\":\"%s\","
             "\"offset\":%d}}",
             epoch, offset);
    fx_say(c, say);
    return fx_text(c);
}

static struct fx_client *subscribed(struct fx *f)
{
    struct fx_client *c = fx_ws(f, true);
    fx_say(c, "{\"id\":2,\"subscribe\":{\"channel\":\"/t/k\"}}");
    fx_has(fx_text(c), "\"subscribe\":{");
    return c;
}

static void a_quiet_channel_can_be_resumed_where_its_source_was_read(void **state)
{
    (void)state;
    struct fx *f = create();
    struct fx_client *c = fx_ws(f, true);
    fx_say(c, "{\"id\":2,\"subscribe\":{\"channel\":\"/t/k\"}}");
    fx_has(fx_text(c), "\"offset\":200,\"positioned\":true,\"sparse\":true");
    arrive(f, 250, "7");
    fx_has(fx_text(c), "\"offset\":250");
    fx_client_destroy(c);

    static const struct {
        int offset;
        const char *want;
    } t[] = {{99, "\"reason\":\"expired\""},
             {100, "\"recovered\":true"},
             {200, "\"offset\":250"},
             {250, "\"recovered\":true"}};
    for (size_t i = 0; i < DUN_COUNT(t); i++) {
        c = fx_ws(f, true);
        const char *got = resume(c, "abc", t[i].offset);
        if (strstr(got, t[i].want) == NULL) fail_msg("from %d: %s", t[i].offset, got);
        fx_client_destroy(c);
    }
    destroy(f);
}

static void a_client_ahead_of_this_peer_gets_what_comes_after_its_position(void **state)
{
    (void)state;
    struct fx *f = create();
    struct fx_client *c = fx_ws(f, true);
    assert_string_equal(resume(c, "abc", 300), "");
    arrive(f, 290, "1");
    pass(f, 100);
    assert_string_equal(fx_text(c), "");
    source.at.position = 300; /* a record of another channel */
    pass(f, 100);
    const char *got = fx_text(c);
    fx_has(got, "\"recovered\":true");
    assert_null(strstr(got, "290"));
    arrive(f, 301, "3");
    fx_has(fx_text(c), "\"offset\":301");
    fx_client_destroy(c);
    destroy(f);
}

static void a_client_that_stays_ahead_is_sent_elsewhere(void **state)
{
    (void)state;
    struct fx *f = create();
    struct fx_client *c = fx_ws(f, true);
    assert_string_equal(resume(c, "abc", 900), "");
    pass(f, BARRIER_MS);
    fx_has(fx_text(c), "\"temporary\":true");
    fx_client_destroy(c);
    c = fx_ws(f, true);
    assert_string_equal(history_since(c, "abc", 900), "");
    pass(f, BARRIER_MS);
    fx_has(fx_text(c), "\"temporary\":true");
    assert_int_equal(source.questions, 0);
    fx_client_destroy(c);
    destroy(f);
}

static void a_cursor_on_a_quiet_channel_is_not_behind_for_ever(void **state)
{
    (void)state;
    struct fx *f = create();
    struct fx_client *c = subscribed(f);
    source.at.position = 500; /* records of other channels */
    bool groups[DUN_GROUPS_MAX] = {[FED] = true};
    hub_resync(&f->hub, groups);
    assert_string_equal(fx_text(c), ""); /* ends, see fx_pull() */
    arrive(f, 501, "1");
    fx_has(fx_text(c), "\"offset\":501");
    fx_client_destroy(c);
    destroy(f);
}

static void records_that_expired_unread_are_a_gap_in_a_known_channel_too(void **state)
{
    (void)state;
    struct fx *f = create();
    struct fx_client *c = subscribed(f);
    arrive(f, 210, "1");
    fx_text(c);
    source.at.from = source.at.position = 5000;
    hub_feeds_changed(&f->hub);
    fx_has(fx_text(c), "\"unsubscribe\":{\"code\":2500");
    fx_has(resume(c, "abc", 210), "\"gap\":{\"from\":211,\"to\":5000,\"reason\":\"expired\"");
    fx_client_destroy(c);
    destroy(f);
}

static void a_forgotten_channel_is_a_gap_only_for_clients_that_were_away(void **state)
{
    (void)state;
    enum { OTHERS = 30000 };
    struct fx *f = create();
    struct fx_client *stays = subscribed(f), *away = fx_ws(f, true);
    arrive(f, 210, "1");
    fx_text(stays);
    for (uint32_t i = 1; i <= OTHERS; i++) {
        char other[16];
        snprintf(other, sizeof other, "/t/%u", i);
        arrive_in(f, other, 210 + i, "0");
    }
    assert_int_equal(store_position(source.feeds.store, FED, dun_slice_str("/t/k")).seq, 0);
    fx_has(resume(away, "abc", 200), "\"reason\":\"evicted\"");
    hub_feeds_changed(&f->hub); /* for another topic */
    assert_string_equal(fx_text(stays), "");
    arrive(f, 300 + OTHERS, "2");
    fx_has(fx_text(stays), "\"data\":2");
    fx_client_destroy(stays);
    fx_client_destroy(away);
    destroy(f);
}

static void a_record_that_cannot_be_delivered_is_a_gap(void **state)
{
    (void)state;
    struct fx *f = create();
    struct fx_client *c = subscribed(f);
    arrive(f, 210, "1");
    arrive(f, 220, NULL);
    const char *got = fx_text(c);
    fx_has(got, "\"offset\":210");
    fx_has(got, "\"unsubscribe\":{\"code\":2500");
    got = resume(c, "abc", 210);
    fx_has(got, "\"reason\":\"unreadable\"");
    arrive(f, 230, "2");
    fx_has(fx_text(c), "\"offset\":230");
    fx_client_destroy(c);
    destroy(f);
}

static void a_record_that_is_no_message_costs_no_other_one(void **state)
{
    (void)state;
    for (int hurried = 0; hurried <= 1; hurried++) { /* the turn's answers have room, or none */
        struct fx *f = create();
        struct fx_client *c = fx_ws(f, true);
        arrive(f, 210, "1");
        arrive(f, 220, NULL);
        arrive(f, 230, "2");
        const char *got = resume(c, "abc", 200);
        fx_has(got, "\"recovered\":true");
        fx_has(got, "\"offset\":210");
        fx_has(got, "\"unsubscribe\":{\"code\":2500");
        if (hurried) f->hub.inline_left = 0;
        got = resume(c, "abc", 210);
        fx_has(got, "\"gap\":{\"from\":220,\"to\":220,\"reason\":\"unreadable\"");
        fx_has(got, "\"offset\":230");
        fx_has(got, "\"data\":2");
        fx_client_destroy(c);
        destroy(f);
    }
}

static void another_epoch_is_told_once_it_is_certain(void **state)
{
    (void)state;
    struct fx *f = create();
    struct fx_client *c = fx_ws(f, true);
    /* Another peer may know a newer one. */
    assert_string_equal(resume(c, "def", 100), "");
    source.at.epoch = 0xdef;
    f->now_ms += 2000;
    fx_hub_time(&f->hub, f->now_ms, f->wall_ms);
    hub_tick(&f->hub);
    fx_has(fx_text(c), "\"recovered\":true");
    fx_client_destroy(c);
    /* One that this peer has had is over. */
    c = fx_ws(f, true);
    source.at.past_epoch = FX_EPOCH;
    fx_has(resume(c, "abc", 100), "\"reason\":\"epoch_changed\"");
    fx_client_destroy(c);
    destroy(f);
}

/* The client may come from a peer that has seen more partitions. */
static void an_unknown_epoch_is_void_only_if_the_source_confirms_ours(void **state)
{
    (void)state;
    for (int k = 0; k < 4; k++) {
        bool confirmed = k % 2 == 1, by_history = k >= 2;
        struct fx *f = create();
        struct fx_client *c = fx_ws(f, true);
        assert_string_equal(by_history ? history_since(c, "def", 100) : resume(c, "def", 100), "");
        if (confirmed) source.at.confirmed = source.questions;
        pass(f, BARRIER_MS);
        const char *told = by_history ? "\"code\":112" : "\"reason\":\"epoch_changed\"";
        fx_has(fx_text(c), confirmed ? told : "\"temporary\":true");
        fx_client_destroy(c);
        destroy(f);
    }
}

/* ---- old messages ---- */

static void messages_that_the_log_let_go_come_from_the_source(void **state)
{
    (void)state;
    struct fx *f = create();
    memset(&asked, 0, sizeof asked);
    source.feeds.refill = refill;
    for (uint64_t seq = 210; seq <= 250; seq += 10) /* the log keeps three */
        arrive(f, seq, "0");
    struct fx_client *c = fx_ws(f, true);
    assert_string_equal(resume(c, "abc", 150), "");
    assert_true(asked.after == 150 && asked.last == 220);
    arrive(f, 260, "0"); /* meanwhile */
    struct store_msg *old[] = {old_message(210, "1"), old_message(220, "2")};
    respond(f, DUN_OK, 220, old, 2);
    hub_check(&f->hub);
    const char *got = fx_text(c);
    fx_has(got, "\"recovered\":true");
    const char *at = got;
    static const char *const offsets[] = {"210", "220", "230", "240", "250", "260"};
    for (size_t i = 0; i < DUN_COUNT(offsets); i++) {
        char want[32];
        snprintf(want, sizeof want, "\"offset\":%s", offsets[i]);
        at = strstr(at, want);
        if (at == NULL) fail_msg("no %s in its place in %s", want, got);
    }
    arrive(f, 270, "0");
    fx_has(fx_text(c), "\"offset\":270");
    fx_client_destroy(c);

    c = fx_ws(f, true);
    assert_string_equal(resume(c, "abc", 150), "");
    for (uint64_t seq = 280; seq <= 310; seq += 10) /* more than the log keeps */
        arrive(f, seq, "0");
    respond(f, DUN_OK, asked.last, old, 2);
    got = fx_text(c);
    fx_has(got, "\"offset\":270");
    fx_lacks(got, "gap");
    assert_true(asked.after == 270 && asked.last == 280); /* the next step */
    fx_client_destroy(c);

    asked.full = true;
    c = fx_ws(f, true);
    fx_has(resume(c, "abc", 150), "\"temporary\":true");
    fx_client_destroy(c);
    for (size_t i = 0; i < DUN_COUNT(old); i++)
        store_msg_unref(old[i]);
    destroy(f);
}

/* A client resumes at @offset, and the source answers with @msgs. Returns what the client gets. */
static const char *refilled(struct fx *f, struct fx_client *c, int offset, dun_err e,
                            struct store_msg **msgs, uint32_t count)
{
    memset(&asked, 0, sizeof asked);
    source.feeds.refill = refill;
    assert_string_equal(resume(c, "abc", offset), "");
    respond(f, e, asked.last, msgs, count);
    hub_check(&f->hub);
    return fx_text(c);
}

static void an_old_record_that_is_no_message_costs_no_other_one(void **state)
{
    (void)state;
    struct fx *f = create();
    struct fx_client *c = fx_ws(f, true);
    struct store_msg *old[] = {old_message(60, "1"), old_message(70, ""), old_message(71, ""),
                               old_message(80, "2")};
    arrive(f, 210, NULL);
    arrive(f, 220, "3");
    const char *got = refilled(f, c, 50, DUN_OK, old, 4);
    fx_has(got, "\"data\":1");
    fx_has(got, "\"unsubscribe\":{\"code\":2500");
    got = refilled(f, c, 60, DUN_OK, old + 1, 3);
    fx_has(got, "\"gap\":{\"from\":70,\"to\":71,\"reason\":\"unreadable\"");
    fx_has(got, "\"data\":2");
    fx_has(got, "\"unsubscribe\":{\"code\":2500");
    got = refilled(f, c, 80, DUN_OK, NULL, 0); /* the next one is the first of the log */
    fx_has(got, "\"gap\":{\"from\":210,\"to\":210,\"reason\":\"unreadable\"");
    fx_has(got, "\"data\":3");
    fx_client_destroy(c);
    for (size_t i = 0; i < DUN_COUNT(old); i++)
        store_msg_unref(old[i]);
    destroy(f);
}

/* Its position does not move with messages that it does not get, so the answer has to move it. */
static void a_client_with_a_filter_gets_past_a_record_that_is_no_message(void **state)
{
    (void)state;
    for (int offset = 200; offset >= 50; offset -= 150) { /* in the log, and before it */
        struct fx *f = create();
        struct fx_client *c = fx_ws(f, true);
        char say[200];
        memset(&asked, 0, sizeof asked);
        source.feeds.refill = refill;
        arrive(f, 210, "1");
        arrive(f, 220, NULL);
        snprintf(say, sizeof say,
                 "{\"id\":2,\"subscribe\":{\"channel\":\"/t/k\",\"recover\":true,\"epoch\":\"abc\","
                 "\"offset\":%d,\"tf\":{\"key\":\"x\",\"cmp\":\"ex\"}}}",
                 offset);
        fx_say(c, say);
        if (offset < 100) respond(f, DUN_OK, asked.last, NULL, 0);
        fx_has(fx_text(c), "\"offset\":220");
        fx_client_destroy(c);
        destroy(f);
    }
}

static void a_record_that_is_no_message_is_not_the_newest_state(void **state)
{
    (void)state;
    struct fx *f = create();
    source.namespaces[1].force_recovery_mode = 1;
    arrive(f, 205, "0");
    arrive(f, 210, "1");
    arrive(f, 220, NULL);
    for (int offset = 50; offset <= 200; offset += 150) { /* before the log, and in it */
        struct fx_client *c = fx_ws(f, true);
        const char *got = resume(c, "abc", offset);
        fx_has(got, "\"data\":1");
        assert_null(strstr(got, "\"data\":0"));
        fx_client_destroy(c);
    }
    struct fx_client *c = fx_ws(f, true);
    const char *got = resume(c, "abc", 210); /* it has the newest, and gets past the record */
    fx_has(got, "\"reason\":\"unreadable\"");
    assert_null(strstr(got, "\"data\""));
    fx_client_destroy(c);
    destroy(f);
}

static void cancel_refill(void *ctx, uint64_t id)
{
    (void)ctx;
    asked.cancelled = id;
}

static void a_client_that_goes_frees_its_place_at_the_source(void **state)
{
    (void)state;
    struct fx *f = create();
    source.feeds.cancel_refill = cancel_refill;
    struct fx_client *c = fx_ws(f, true);
    fx_has(refilled(f, c, 50, DUN_E_UNREADY, NULL, 0), "\"temporary\":true");
    assert_string_equal(resume(c, "abc", 50), "");
    assert_int_equal(asked.cancelled, 0); /* the first request was answered */
    fx_client_destroy(c);
    assert_int_equal(asked.cancelled, asked.id);
    destroy(f);
}

static void a_source_that_does_not_answer_has_lost_nothing(void **state)
{
    (void)state;
    struct fx *f = create();
    struct fx_client *c = fx_ws(f, true);
    fx_has(refilled(f, c, 50, DUN_E_UNREADY, NULL, 0), "\"temporary\":true");
    fx_has(refilled(f, c, 50, DUN_OK, NULL, 0), "\"recovered\":true");
    fx_client_destroy(c);
    destroy(f);
}

static void a_client_may_go_while_old_messages_are_read(void **state)
{
    (void)state;
    struct fx *f = create();
    memset(&asked, 0, sizeof asked);
    source.feeds.refill = refill;
    struct fx_client *c = fx_ws(f, true);
    assert_string_equal(resume(c, "abc", 50), "");
    fx_client_destroy(c);
    respond(f, DUN_E_GONE, 70, NULL, 0);
    hub_check(&f->hub);
    c = fx_ws(f, true);
    assert_string_equal(resume(c, "abc", 50), "");
    respond(f, DUN_E_GONE, 70, NULL, 0);
    fx_has(fx_text(c), "\"gap\":{\"from\":51,\"to\":70,\"reason\":\"expired\"");
    assert_int_equal(asked.after, 70); /* it gets what the source still has */
    fx_client_destroy(c);
    destroy(f);
}

static void clients_that_do_not_read_hold_a_bounded_amount_of_old_messages(void **state)
{
    (void)state;
    enum { CLIENTS = 100, EACH = 32, SIZE = 60000 };
    struct fx *f = create();
    struct fx_client *clients[CLIENTS];
    struct store_msg *old[EACH];
    char *data = memset(dun_calloc(1, SIZE + 1), '1', SIZE);
    for (uint32_t i = 0; i < EACH; i++)
        old[i] = old_message(60 + i, data);
    memset(&asked, 0, sizeof asked);
    source.feeds.refill = refill;
    for (uint32_t i = 0; i < CLIENTS; i++) {
        clients[i] = fx_ws(f, true);
        assert_string_equal(resume(clients[i], "abc", 50), "");
        session_set_blocked(&clients[i]->s, true);
        respond(f, DUN_OK, asked.last, old, EACH);
        assert_true(f->hub.pages.backfills.bytes <= BACKFILL_BYTES_MAX + BACKFILL_STEP_MAX);
    }
    session_set_blocked(&clients[0]->s, false); /* its messages were let go, so it asks again */
    fx_lacks(fx_text(clients[0]), "unsubscribe");
    assert_true(asked.count == CLIENTS + 1 && asked.after == 50);
    for (uint32_t i = 0; i < CLIENTS; i++)
        fx_client_destroy(clients[i]);
    assert_int_equal(f->hub.pages.backfills.bytes, 0);
    for (uint32_t i = 0; i < EACH; i++)
        store_msg_unref(old[i]);
    dun_free(data);
    destroy(f);
}

static void an_idle_position_moves_with_the_pings_of_an_event_stream(void **state)
{
    (void)state;
    static const char *const paths[] = {
        "/events/%2Ft%2Fk", "/events?channel=%2Ft%2Fk",
        "/connection/uni_sse?cf_connect=%7B%22subs%22:%7B%22/t/k%22:%7B%7D%7D%7D"};
    for (size_t i = 0; i < DUN_COUNT(paths); i++) {
        struct fx *f = create();
        struct fx_client *c = fx_client(f);
        char request[200];
        snprintf(request, sizeof request, "GET %s HTTP/1.1\r\nHost: h\r\n\r\n", paths[i]);
        fx_feed(c, request, strlen(request));
        fx_has(fx_http(c), "abc:200\n");
        source.at.position = 700; /* records of other channels */
        pass(f, 26000);
        fx_has(fx_http(c), "abc:700\n");
        fx_client_destroy(c);
        destroy(f);
    }
}

static void a_cursor_in_cache_mode_skips_what_a_burst_has_overwritten(void **state)
{
    (void)state;
    struct fx *f = create();
    source.namespaces[1].force_recovery_mode = 1;
    struct fx_client *c = subscribed(f);
    session_set_blocked(&c->s, true);
    for (uint64_t seq = 210; seq <= 250; seq += 10)
        arrive(f, seq, "0");
    session_set_blocked(&c->s, false);
    const char *got = fx_text(c);
    fx_has(got, "\"offset\":250");
    fx_lacks(got, "unsubscribe");
    fx_client_destroy(c);
    destroy(f);
}

static void subscribers_are_told_when_the_source_is_another_one(void **state)
{
    (void)state;
    struct fx *f = create();
    struct fx_client *c = subscribed(f);
    source.at = (struct feed_state){.epoch = 0xdef, .past_epoch = FX_EPOCH, .positions = true};
    hub_feeds_changed(&f->hub);
    fx_has(fx_text(c), "\"unsubscribe\":{\"code\":2500");
    fx_client_destroy(c);
    destroy(f);
}

/* The store keeps a channel's old log until the channel has a message in the new one. */
static void nothing_of_an_earlier_epoch_is_read(void **state)
{
    (void)state;
    for (uint64_t top = 210; top <= 250; top += 40) { /* the old log is whole, or trimmed */
        struct fx *f = create();
        for (uint64_t seq = 210; seq <= top; seq += 10)
            arrive(f, seq, "\"old\"");
        source.at = (struct feed_state){.epoch = 0xdef, .position = 300, .positions = true};
        struct fx_client *c = fx_ws(f, true);
        const char *got = resume(c, "def", 150);
        fx_has(got, "\"recovered\":true");
        assert_null(strstr(got, "old"));
        assert_null(strstr(got, "unsubscribe"));
        fx_say(c, "{\"id\":3,\"history\":{\"channel\":\"/t/k\",\"limit\":9,\"reverse\":true}}");
        got = fx_text(c);
        fx_has(got, "\"offset\":300");
        assert_null(strstr(got, "old"));
        fx_client_destroy(c);
        destroy(f);
    }
}

/* After partitions were added, producers put a key into two of them for a while. */
static void alternate(struct fx *f)
{
    arrive(f, 210, "1");
    source.at.epoch = OTHER_PARTITION;
    arrive(f, 500, "2");
    source.at.epoch = FX_EPOCH;
    arrive(f, 211, "3");
}

static void a_record_in_another_partition_is_a_gap(void **state)
{
    (void)state;
    struct fx *f = create();
    struct fx_client *live = subscribed(f);
    alternate(f);
    const char *got = fx_text(live);
    fx_has(got, "\"unsubscribe\":{\"code\":2500");
    assert_null(strstr(got, "\"data\":3"));
    fx_client_destroy(live);
    for (uint64_t seq = 212; seq < 215; seq++) /* the log lets its first message go */
        arrive(f, seq, "4");
    static const struct {
        int offset;
        const char *want;
    } t[] = {{200, "\"reason\":\"epoch_changed\""},
             {210, "\"reason\":\"epoch_changed\""},
             {211, "\"recovered\":true"}};
    for (size_t i = 0; i < DUN_COUNT(t); i++) {
        struct fx_client *c = fx_ws(f, true);
        got = resume(c, "abc", t[i].offset);
        if (strstr(got, t[i].want) == NULL) fail_msg("from %d: %s", t[i].offset, got);
        fx_client_destroy(c);
    }
    destroy(f);
}

static void a_key_that_changes_its_partition_costs_other_channels_nothing(void **state)
{
    (void)state;
    struct fx *f = create();
    arrive_in(f, "/t/other", 210, "1");
    source.at.epoch = OTHER_PARTITION;
    arrive_in(f, "/t/other", 500, "2");
    source.at.epoch = FX_EPOCH;
    struct fx_client *c = fx_ws(f, true);
    fx_has(resume(c, "abc", 200), "\"recovered\":true");
    fx_client_destroy(c);
    destroy(f);
}

static void the_newest_state_makes_up_for_another_partition(void **state)
{
    (void)state;
    struct fx *f = create();
    source.namespaces[1].force_recovery_mode = 1;
    alternate(f);
    for (uint32_t room = 0; room < 2; room++) { /* by the cursor, and in the answer */
        struct fx_client *c = fx_ws(f, true);
        f->hub.inline_left = room;
        const char *got = resume(c, "abc", 200);
        fx_has(got, "\"recovered\":true");
        fx_has(got, "\"data\":3");
        fx_client_destroy(c);
    }
    destroy(f);
}

static void a_cursor_in_cache_mode_goes_on_after_a_move(void **state)
{
    (void)state;
    struct fx *f = create();
    source.namespaces[1].force_recovery_mode = 1;
    struct fx_client *c = subscribed(f);
    arrive(f, 210, "1");
    source.at.epoch = OTHER_PARTITION;
    arrive(f, 500, "2");
    source.at.epoch = FX_EPOCH;
    arrive(f, 300, "3");
    const char *got = fx_text(c);
    fx_has(got, "\"data\":3");
    assert_null(strstr(got, "unsubscribe"));
    fx_client_destroy(c);
    destroy(f);
}

static void a_move_is_told_though_the_channel_was_forgotten(void **state)
{
    (void)state;
    for (int returns = 0; returns < 2; returns++) {
        struct fx *f = create();
        struct store *feeds = (struct store *)source.feeds.store;
        arrive(f, 210, "1");
        source.at.epoch = OTHER_PARTITION;
        arrive(f, 500, "2");
        for (uint64_t seq = 501; store_position(feeds, FED, dun_slice_str("/t/k")).seq != 0;
             seq++) {
            char other[32];
            snprintf(other, sizeof other, "/t/%d", (int)seq);
            arrive_in(f, other, seq, "0");
        }
        source.at.epoch = FX_EPOCH; /* where the partitioner looks for it */
        source.at.position = 210;
        if (returns) arrive(f, 220, "3");
        struct fx_client *c = fx_ws(f, true);
        const char *got = resume(c, "abc", 200);
        if (got[0] == '\0') { /* the channel is in another epoch, so the source is asked first */
            source.at.confirmed = source.questions;
            pass(f, 3100);
            got = fx_text(c);
        }
        fx_has(got, "\"reason\":\"epoch_changed\"");
        fx_client_destroy(c);
        destroy(f);
    }
}

static void a_channel_whose_source_is_not_known_yet_is_refused_for_now(void **state)
{
    (void)state;
    struct fx *f = create();
    struct fx_client *c = fx_ws(f, true);
    source.at = (struct feed_state){.positions = true};
    fx_say(c, "{\"id\":2,\"subscribe\":{\"channel\":\"/t/k\"}}");
    fx_has(fx_text(c), "\"temporary\":true");
    fx_say(c, "{\"id\":5,\"history\":{\"channel\":\"/t/k\",\"limit\":1}}");
    fx_has(fx_text(c), "\"temporary\":true");
    fx_say(c, "{\"id\":3,\"subscribe\":{\"channel\":\"a\"}}"); /* the others go on */
    fx_has(fx_text(c), "\"id\":3,\"subscribe\":{");
    source.exists = false;
    fx_say(c, "{\"id\":4,\"subscribe\":{\"channel\":\"/x/k\"}}");
    fx_has(fx_text(c), "\"code\":102");
    fx_client_destroy(c);
    destroy(f);
}

static void nobody_is_placed_while_unread_history_may_move_the_key(void **state)
{
    (void)state;
    struct fx *f = create();
    struct fx_client *c = fx_ws(f, true);
    source.at.unsure = true;
    arrive(f, 210, "1"); /* in the partition that the key has left */
    fx_say(c, "{\"id\":2,\"subscribe\":{\"channel\":\"/t/k\"}}");
    fx_has(fx_text(c), "\"temporary\":true");
    fx_has(resume(c, "bbb", 500), "\"temporary\":true");
    fx_has(resume(c, "abc", 210), "\"temporary\":true");
    fx_has(history_since(c, "bbb", 500), "\"temporary\":true");
    static const char request[] = "POST /api/history HTTP/1.1\r\nHost: h\r\n"
                                  "Content-Length: 18\r\n\r\n{\"channel\":\"/t/k\"}";
    struct fx_client *api = fx_client(f);
    fx_feed(api, request, sizeof request - 1);
    fx_has(fx_http(api), "topic has not been read yet");
    fx_client_destroy(api);
    source.at.epoch = OTHER_PARTITION;
    arrive(f, 500, "2");
    source.at.unsure = false;
    fx_has(resume(c, "bbb", 500), "\"recovered\":true");
    fx_client_destroy(c);
    c = fx_ws(f, true);
    fx_say(c, "{\"id\":2,\"subscribe\":{\"channel\":\"/t/k\"}}");
    fx_has(fx_text(c), "\"epoch\":\"bbb\"");
    fx_client_destroy(c);
    destroy(f);
}

/* ---- apart from the cluster ---- */

static void lose_majority(struct fx *f)
{
    f->hub.mode.serving = false;
    f->hub.mode.stale = f->hub.mode.feeds_only = f->hub.mode.sheds = true;
}

static void a_peer_without_a_majority_keeps_only_the_clients_of_feeds(void **state)
{
    (void)state;
    struct fx *f = create();
    struct fx_client *stays = subscribed(f), *mixed = subscribed(f), *writer = subscribed(f);
    fx_say(mixed, "{\"id\":3,\"subscribe\":{\"channel\":\"a\"}}");
    lose_majority(f);
    fx_say(writer, "{\"id\":3,\"publish\":{\"channel\":\"a\",\"data\":1}}");
    fx_has(fx_text(writer), "\"temporary\":true");
    assert_false(hub_dismiss(&f->hub, 9));
    fx_has(fx_text(mixed), "close 3011");
    fx_has(fx_text(writer), "close 3011");

    struct fx_client *late = subscribed(f);
    fx_say(late, "{\"id\":3,\"subscribe\":{\"channel\":\"a\"}}");
    pass(f, 20);
    fx_has(fx_text(late), "\"temporary\":true");
    arrive(f, 210, "1");
    fx_has(fx_text(stays), "\"offset\":210");
    fx_has(fx_text(late), "\"offset\":210");
    fx_has(history_since(stays, "abc", 200), "\"offset\":210");
    assert_int_equal(f->submit_count, 0);
    struct fx_client *all[] = {stays, mixed, writer, late};
    for (size_t i = 0; i < DUN_COUNT(all); i++)
        fx_client_destroy(all[i]);
    destroy(f);
}

/* The others may have agreed on it meanwhile. */
static void a_peer_without_a_majority_calls_no_epoch_void(void **state)
{
    (void)state;
    struct fx *f = create();
    struct fx_client *c = fx_ws(f, true);
    lose_majority(f);
    assert_string_equal(resume(c, "def", 100), "");
    source.at.confirmed = source.questions;
    pass(f, BARRIER_MS);
    fx_has(fx_text(c), "\"temporary\":true");
    fx_client_destroy(c);
    destroy(f);
}

static void mixed_partitions_are_live_only(void **state)
{
    (void)state;
    struct fx *f = create();
    struct fx_client *c = fx_ws(f, true);
    source.at.positions = false;
    fx_say(c, "{\"id\":2,\"subscribe\":{\"channel\":\"/t/k\",\"recoverable\":true}}");
    assert_null(strstr(fx_text(c), "\"recoverable\":true"));
    arrive(f, 201, "5");
    const char *got = fx_text(c);
    fx_has(got, "\"data\":5");
    assert_null(strstr(got, "offset"));
    fx_client_destroy(c);
    destroy(f);
}

static void conflation_tells_of_an_epoch_that_is_over_but_not_of_a_move(void **state)
{
    static const char request[] = "GET /events/%2Ft%2Fk HTTP/1.1\r\nHost: h\r\n\r\n";
    (void)state;
    struct fx *f = create();
    source.namespaces[1].conflation_ms = HUB_CONFLATION_SLOW;
    source.at.past_epoch = 0xdef;
    source.at.epoch = OTHER_PARTITION;
    arrive(f, 205, "1");
    struct fx_client *moved = fx_ws(f, true), *old = fx_ws(f, true), *stream = fx_client(f);
    fx_feed(stream, request, strlen(request));
    fx_has(fx_http(stream), "200 OK");
    source.at.epoch = FX_EPOCH;
    arrive(f, 210, "2");
    hub_pump(&f->hub);
    fx_lacks(fx_http(stream), "gap"); /* it ends, and returns with its old position */
    assert_int_not_equal(stream->s.phase, SESSION_OPEN);
    const char *got = resume(old, "def", 300);
    fx_has(got, "\"to\":209,\"reason\":\"epoch_changed\"");
    fx_has(got, "\"data\":2");
    assert_string_equal(resume(moved, "bbb", 205), "");
    pass(f, 2000);
    hub_tick(&f->hub);
    got = fx_text(moved);
    fx_has(got, "\"recovered\":true");
    fx_has(got, "\"data\":2");
    fx_client_destroy(moved);
    fx_client_destroy(old);
    fx_client_destroy(stream);
    destroy(f);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_quiet_channel_can_be_resumed_where_its_source_was_read),
        cmocka_unit_test(a_client_ahead_of_this_peer_gets_what_comes_after_its_position),
        cmocka_unit_test(a_client_that_stays_ahead_is_sent_elsewhere),
        cmocka_unit_test(a_cursor_on_a_quiet_channel_is_not_behind_for_ever),
        cmocka_unit_test(records_that_expired_unread_are_a_gap_in_a_known_channel_too),
        cmocka_unit_test(a_forgotten_channel_is_a_gap_only_for_clients_that_were_away),
        cmocka_unit_test(a_record_that_cannot_be_delivered_is_a_gap),
        cmocka_unit_test(a_record_that_is_no_message_costs_no_other_one),
        cmocka_unit_test(another_epoch_is_told_once_it_is_certain),
        cmocka_unit_test(an_unknown_epoch_is_void_only_if_the_source_confirms_ours),
        cmocka_unit_test(messages_that_the_log_let_go_come_from_the_source),
        cmocka_unit_test(an_old_record_that_is_no_message_costs_no_other_one),
        cmocka_unit_test(a_client_with_a_filter_gets_past_a_record_that_is_no_message),
        cmocka_unit_test(a_record_that_is_no_message_is_not_the_newest_state),
        cmocka_unit_test(a_source_that_does_not_answer_has_lost_nothing),
        cmocka_unit_test(a_client_that_goes_frees_its_place_at_the_source),
        cmocka_unit_test(a_client_may_go_while_old_messages_are_read),
        cmocka_unit_test(clients_that_do_not_read_hold_a_bounded_amount_of_old_messages),
        cmocka_unit_test(an_idle_position_moves_with_the_pings_of_an_event_stream),
        cmocka_unit_test(a_cursor_in_cache_mode_skips_what_a_burst_has_overwritten),
        cmocka_unit_test(subscribers_are_told_when_the_source_is_another_one),
        cmocka_unit_test(nothing_of_an_earlier_epoch_is_read),
        cmocka_unit_test(a_record_in_another_partition_is_a_gap),
        cmocka_unit_test(a_key_that_changes_its_partition_costs_other_channels_nothing),
        cmocka_unit_test(the_newest_state_makes_up_for_another_partition),
        cmocka_unit_test(a_cursor_in_cache_mode_goes_on_after_a_move),
        cmocka_unit_test(a_move_is_told_though_the_channel_was_forgotten),
        cmocka_unit_test(a_channel_whose_source_is_not_known_yet_is_refused_for_now),
        cmocka_unit_test(nobody_is_placed_while_unread_history_may_move_the_key),
        cmocka_unit_test(a_peer_without_a_majority_keeps_only_the_clients_of_feeds),
        cmocka_unit_test(a_peer_without_a_majority_calls_no_epoch_void),
        cmocka_unit_test(mixed_partitions_are_live_only),
        cmocka_unit_test(conflation_tells_of_an_epoch_that_is_over_but_not_of_a_move),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
