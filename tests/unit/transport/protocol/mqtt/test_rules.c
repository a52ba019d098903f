/* Claims of transport/protocol/mqtt/rules.h. A rule's story passes, and fails once the rule is broken. */
#include "../../codec/mqtt_test.h"
#include "../../hub_fixture.h"

#include "cluster/format.h"
#include "transport/protocol/mqtt/acl_file.h"
#include "transport/protocol/mqtt/conn.h"
#include "transport/protocol/mqtt/mqtt.h"
#include "transport/protocol/mqtt/rules.h"
#include "transport/protocol/mqtt/subs.h"
#include "transport/protocol/mqtt/users.h"

#include <sys/wait.h>
#include <unistd.h>

int dun_mutation;

#define CONNECT "10 ('MQTT' 04 00 0000 'lamp')" /* 3.1.1, with a persistent session */
#define SUBSCRIBE "82 (0001 'a' 01)"

static struct fx *f;
static struct fx_client *clients[3];
static size_t client_count;

/* Does one turn of the worker, @ms later. Without @commits, the cluster decides nothing. */
static void turn(uint64_t ms, bool commits)
{
    f->now_ms += ms;
    fx_hub_time(&f->hub, f->now_ms, f->wall_ms);
    hub_barriers(&f->hub);
    if (commits) fx_commit(f);
    hub_pace(&f->hub);
    for (size_t i = 0; i < client_count; i++) {
        if (clients[i]->s.held) session_resume(&clients[i]->s);
        fx_pull(clients[i]);
    }
}

/* Does so until nothing is left. */
static void run(bool commits)
{
    for (int i = 0; i < 20; i++)
        turn(20, commits);
}

static void say(struct fx_client *c, const char *notation)
{
    struct dun_slice bytes = bytes_of(notation);
    fx_feed(c, bytes.data, bytes.len);
}

/* Takes the next packet. A PUBLISH is compared without its identifier, which is returned. */
static unsigned expect(struct fx_client *c, const char *notation)
{
    enum { ID_AT = 5 };
    struct dun_slice bytes = bytes_of(notation);
    unsigned id = 0;
    assert_true(c->got.len >= bytes.len);
    if (c->got.data[0] >> 4 == MQTT_PUBLISH) {
        id = (unsigned)c->got.data[ID_AT] << 8 | c->got.data[ID_AT + 1];
        memset(c->got.data + ID_AT, 0, 2);
    }
    assert_memory_equal(c->got.data, bytes.data, bytes.len);
    dun_buf_drop_front(&c->got, bytes.len);
    return id;
}

static void acknowledge(struct fx_client *c, unsigned id)
{
    fx_feed(c, (uint8_t[]){0x40, 2, (uint8_t)(id >> 8), (uint8_t)id}, 4);
}

/* A further connection takes the session over, so the old one cannot save anything in its DETACH. */
static struct fx_client *connect_lamp(const char *connect, const char *connack)
{
    struct fx_client *c = clients[client_count++] = fx_client_of(f, &protocol_mqtt);
    say(c, connect);
    run(true);
    expect(c, connack);
    return c;
}

static struct fx_client *subscribed_lamp(void)
{
    struct fx_client *c = connect_lamp(CONNECT, "20 (00 00)");
    say(c, SUBSCRIBE);
    run(true);
    expect(c, "90 (0001 01)");
    return c;
}

static void a_position_is_saved_after_the_acknowledgement(void **state)
{
    (void)state;
    struct fx_client *c = subscribed_lamp();
    fx_publish_many(f, "@t:a", 1, 2);
    run(true);
    acknowledge(c, expect(c, "32 ('a' 0000 31)"));
    unsigned id = expect(c, "32 ('a' 0000 32)");
    fx_time(f, 2000);
    run(true);

    c = connect_lamp(CONNECT, "20 (01 00)");
    assert_int_equal(expect(c, "3a ('a' 0000 32)"), id);
    assert_int_equal(c->got.len, 0);
}

static void pubcomp_follows_the_commit_of_the_release(void **state)
{
    (void)state;
    struct fx_client *c = connect_lamp(CONNECT, "20 (00 00)");
    say(c, "34 ('a' 0007 31)");
    run(true);
    expect(c, "50 (0007)");
    say(c, "62 (0007)");
    run(false);
    assert_int_equal(c->got.len, 0);
    run(true);
    expect(c, "70 (0007)");
}

static void subscribing_again_loses_no_message(void **state)
{
    (void)state;
    struct fx_client *c = subscribed_lamp();
    say(c, "e0 00");
    run(true);
    fx_publish_many(f, "@t:a", 1, 2);

    /* As ESPHome does, it subscribes before it has read anything. */
    c = connect_lamp(CONNECT SUBSCRIBE, "20 (01 00)");
    expect(c, "90 (0001 01)");
    expect(c, "32 ('a' 0000 31)");
    expect(c, "32 ('a' 0000 32)");
}

static void reload_open_tree(bool is_open)
{
    f->options.insecure = is_open;
    hub_set_options(&f->hub, &f->options);
}

static void a_filter_is_silent_while_its_right_is_gone(void **state)
{
    (void)state;
    struct fx_client *c = subscribed_lamp();
    say(c, "e0 00");
    run(true);
    fx_publish(f, "@t:a", "1");
    reload_open_tree(false);

    c = connect_lamp(CONNECT SUBSCRIBE, "20 (01 00)");
    expect(c, "90 (0001 80)");
    assert_int_equal(c->got.len, 0);
    reload_open_tree(true);
    fx_publish(f, "@t:a", "2");
    run(true);
    expect(c, "32 ('a' 0000 32)");
}

static struct fx_client *lamp_with_two_filters(void)
{
    struct fx_client *c = subscribed_lamp();
    say(c, "82 (0002 'b' 01)");
    run(true);
    expect(c, "90 (0002 01)");
    return c;
}

static void two_filters_keep_one_order(void **state)
{
    (void)state;
    say(lamp_with_two_filters(), "e0 00");
    run(true);
    for (int i = 0; i < 4; i++)
        fx_publish(f, i % 2 == 0 ? "@t:a" : "@t:b", "1");

    struct fx_client *c = connect_lamp(CONNECT, "20 (01 00)");
    for (int i = 0; i < 4; i++)
        expect(c, i % 2 == 0 ? "32 ('a' 0000 31)" : "32 ('b' 0000 31)");
}

static void a_cursor_does_not_run_ahead_of_its_worker(void **state)
{
    (void)state;
    struct fx_client *c = lamp_with_two_filters();
    for (int i = 0; i <= MQTT_WINDOW_MIN; i++)
        fx_publish(f, "@t:a", "1");
    run(true);
    /* The cursor of 'a' waits for the window, and will read both from the log. That of 'b' is live. */
    struct store_msg *late[] = {fx_log(f, "@t:b", "2"), fx_log(f, "@t:a", "3")};
    for (int i = 0; i < MQTT_WINDOW_MIN; i++)
        acknowledge(c, expect(c, "32 ('a' 0000 31)"));
    run(true);
    hub_deliver(&f->hub, late, 2);
    store_msg_unref(late[0]);
    store_msg_unref(late[1]);
    run(true);
    expect(c, "32 ('a' 0000 31)");
    expect(c, "32 ('b' 0000 32)");
    expect(c, "32 ('a' 0000 33)");
}

static void only_what_is_unacknowledged_comes_again(void **state)
{
    (void)state;
    struct fx_client *c = subscribed_lamp();
    fx_publish_many(f, "@t:a", 1, 2);
    run(true);
    unsigned id = expect(c, "32 ('a' 0000 31)");
    acknowledge(c, expect(c, "32 ('a' 0000 32)"));
    say(c, "e0 00");
    run(true);

    c = connect_lamp(CONNECT, "20 (01 00)");
    assert_int_equal(expect(c, "3a ('a' 0000 31)"), id);
    assert_int_equal(c->got.len, 0);
}

/* Takes a message to 'a' whose payload is one letter, and acknowledges it. Returns false if none has come. */
static bool take_letter(struct fx_client *c, uint8_t *payload)
{
    uint8_t packet[8];
    if (c->got.len == 0) return false;
    memcpy(packet, c->got.data, sizeof packet);
    dun_buf_drop_front(&c->got, sizeof packet);
    *payload = packet[7];
    acknowledge(c, (unsigned)packet[5] << 8 | packet[6]);
    return true;
}

static void retain(struct fx_client *c, const char *publish)
{
    say(c, publish);
    run(true);
    expect(c, "40 (0001)");
}

static void a_value_that_changes_in_a_round_arrives(void **state)
{
    struct store_result r;
    bool has_value = false;
    (void)state;
    struct fx_client *sensor = connect_lamp("10 ('MQTT' 04 02 0000 'sensor')", "20 (00 00)");
    struct fx_client *c = connect_lamp("10 ('MQTT' 04 02 0000 'panel')", "20 (00 00)");
    retain(sensor, "33 ('a' 0001 31)");
    /* The round's top is this barrier. Before it is answered, the value is replaced and leaves the history. */
    f->options.replicated = true;
    say(c, SUBSCRIBE);
    run(false);
    uint64_t barrier = f->cookies[0];
    store_msg_unref(fx_apply(f, f->ops[0], &r));
    fx_drop_requests(f);
    retain(sensor, "33 ('a' 0001 32)");
    f->wall_ms += 60000; /* The history of a tree spares young messages. */
    for (int i = 0; i < 1000; i++)
        store_msg_unref(fx_log(f, "@t:a", "3"));
    fx_publish(f, "@t:a", "3");
    hub_replied(&f->hub, &(struct node_reply){.cookie = barrier, .tree_head = r.tree_head});
    run(true);

    expect(c, "90 (0001 01)");
    for (uint8_t payload; take_letter(c, &payload); run(true))
        has_value |= payload == '2';
    assert_true(has_value);
}

static void no_earlier_save_undoes_a_subscribe(void **state)
{
    (void)state;
    struct fx_client *c = subscribed_lamp();
    retain(connect_lamp("10 ('MQTT' 04 02 0000 'sensor')", "20 (00 00)"), "33 ('a' 0001 31)");
    /* The save goes through the worker's queue, and the SUBSCRIBE goes directly. */
    acknowledge(c, expect(c, "32 ('a' 0000 31)"));
    say(c, SUBSCRIBE);
    run(true);
    expect(c, "90 (0001 01)");

    c = connect_lamp(CONNECT, "20 (01 00)");
    expect(c, "3b ('a' 0000 31)");
}

static struct fx_client *member(const char *connect)
{
    struct fx_client *c = connect_lamp(connect, "20 (00 00)");
    say(c, "82 (0001 '$share/g/a' 01)");
    return c;
}

static void a_save_may_overtake_the_return_of_a_slot(void **state)
{
    static const char *const other = "10 ('MQTT' 04 02 0000 'other')";
    bool seen[2 * SESSION_SLOTS] = {0};
    uint8_t got;
    (void)state;
    struct fx_client *c = member(other);
    run(true);
    for (size_t i = 0; i < DUN_COUNT(seen); i++)
        fx_publish(f, "@t:a", (char[]){(char)('0' + i), 0});
    /* The first member becomes busy, so each ends up with one message of every slot. */
    struct fx_client *full = member("10 ('MQTT' 04 02 0000 'full')");
    run(true);
    fx_time(f, 2000);
    run(true);
    expect(full, "90 (0001 01)");
    /* The member with the full window adopts what this one leaves, and has to give it up again. */
    say(c, "e0 00");
    run(true);
    c = member(other);
    run(false);
    fx_commit(f);
    run(false);
    uint32_t with_return = f->submit_count - 1;
    while (take_letter(full, &got))
        seen[got - '0'] = true;
    fx_time(f, 1000);
    run(false);
    assert_true(f->submit_count > with_return + 1);
    struct dun_blob *op = f->ops[with_return];
    f->ops[with_return] = f->ops[f->submit_count - 1];
    f->ops[f->submit_count - 1] = op;
    run(true);

    expect(c, "90 (0001 01)");
    for (; take_letter(full, &got) || take_letter(c, &got); run(true))
        seen[got - '0'] = true;
    for (size_t i = 0; i < DUN_COUNT(seen); i++)
        assert_true(seen[i]);
}

static void a_subscription_begins_at_its_read_barrier(void **state)
{
    struct store_result r;
    (void)state;
    struct fx_client *c = connect_lamp(CONNECT, "20 (00 00)");
    f->options.replicated = true;
    say(c, SUBSCRIBE);
    run(false);
    assert_int_equal(f->submit_count, 1);
    fx_publish(f, "@t:a", "1");
    store_msg_unref(fx_apply(f, f->ops[0], &r));
    fx_publish(f, "@t:a", "2");
    fx_drop_requests(f);
    hub_replied(&f->hub, &(struct node_reply){.cookie = f->cookies[0], .tree_head = r.tree_head});
    run(true);
    expect(c, "90 (0001 01)");
    expect(c, "32 ('a' 0000 32)");
}

/* The SUBSCRIBE of MQTT 5 asks for no retained messages, and is committed after the cursor has been placed. */
static void subscribing_again_keeps_an_owed_value(void **state)
{
    static const char *const connect = "10 ('MQTT' 05 00 0000 (11 00000e10) 'lamp')";
    (void)state;
    retain(connect_lamp("10 ('MQTT' 04 02 0000 'sensor')", "20 (00 00)"), "33 ('a' 0001 31)");
    for (int resumes = 0; resumes < 2; resumes++) {
        struct fx_client *c = clients[client_count++] = fx_client_of(f, &protocol_mqtt);
        say(c, connect);
        say(c, resumes ? "82 (0001 00 'a' 21)" : "82 (0001 00 'a' 01)");
        for (int turn = 0; turn < 5; turn++) {
            run(false);
            fx_commit(f);
        }
        run(true);
        assert_int_equal(c->got.data[c->got.len - 1], '1');
        say(c, "e0 00");
        run(true);
    }
}

static void a_round_skips_nothing_while_the_log_is_unknown(void **state)
{
    bool groups[DUN_GROUPS_MAX];
    (void)state;
    struct fx_client *c = subscribed_lamp();
    for (int i = 0; i <= MQTT_WINDOW_MIN; i++)
        fx_publish(f, "@t:a", i < MQTT_WINDOW_MIN ? "1" : "2");
    run(true);
    say(c, SUBSCRIBE);
    run(true);
    f->unreadable = true;
    for (int i = 0; i < MQTT_WINDOW_MIN; i++)
        acknowledge(c, expect(c, "32 ('a' 0000 31)"));
    run(true);
    f->unreadable = false;
    memset(groups, true, sizeof groups);
    hub_resync(&f->hub, groups);
    run(true);
    expect(c, "90 (0001 01)");
    expect(c, "32 ('a' 0000 32)");
}

/* Does what a reload does with an acl_file of @text, or without one if that is NULL. The review has yet to
 * reach the connections. */
static void use_acl_file(const char *text)
{
    struct mqtt_users *users = mqtt_users_create();
    struct mqtt_rules rules = {.file = text == NULL ? NULL : mqtt_acl_create()};
    struct dun_slice user = dun_slice("", 0);
    for (struct dun_slice rest = dun_slice_str(text == NULL ? "" : text); rest.len != 0;)
        assert_null(mqtt_acl_read_line(rules.file, dun_slice_take(&rest, '\n'), &user));
    mqtt_users_set_rules(users, rules);
    mqtt_users_unref(f->options.mqtt.users);
    f->options.mqtt.users = users;
    f->options.insecure = false;
    session_begin_review(&f->hub);
}

static void a_connection_may_close_while_an_unsubscribe_waits(void **state)
{
    (void)state;
    struct fx_client *sensor = connect_lamp("10 ('MQTT' 04 02 0000 'sensor')", "20 (00 00)");
    retain(sensor, "33 ('a' 0001 31)");
    retain(sensor, "33 ('b' 0001 31)");
    struct fx_client *c = clients[client_count++] = fx_client_of(f, &protocol_mqtt);
    say(c, "10 ('MQTT' 05 02 0000 (21 0001) 'lamp')"); /* Its Receive Maximum is 1. */
    say(c, "82 (0001 00 'a' 01 'b' 01 '$share/g/c' 01)");
    run(true);
    say(c, "a2 (0002 00 'a' 'b')");
    run(true);
    /* One timer ends the wait, and places a cursor again for which the right is gone. */
    mqtt_sub_restart(&c->s, mqtt_sub_find(mqtt_conn(&c->s), dun_slice_str("$share/g/c"))->cursor);
    use_acl_file("pattern deny %c");
    fx_time(f, 3000);
    run(true);
    assert_int_not_equal(c->s.phase, SESSION_OPEN);
}

/* Publishes @count messages, acknowledges all, and returns how many came before the first acknowledgement. */
static size_t first_burst(struct fx_client *c, int count)
{
    for (int i = 0; i < count; i++)
        fx_publish(f, "@t:a", "1");
    run(true);
    size_t burst = c->got.len / bytes_of("32 ('a' 0000 31)").len;
    for (uint8_t payload; c->got.len != 0; run(true))
        while (take_letter(c, &payload)) {
        }
    return burst;
}

static void the_window_starts_small_again_after_a_pause(void **state)
{
    (void)state;
    struct fx_client *c = subscribed_lamp();
    assert_int_equal(first_burst(c, 900), MQTT_WINDOW_MIN);
    assert_int_equal(first_burst(c, 200), 200);
    fx_time(f, 3000);
    assert_int_equal(first_burst(c, 200), MQTT_WINDOW_MIN);
}

static void a_short_keep_alive_has_a_small_window(void **state)
{
    (void)state;
    struct fx_client *c = connect_lamp("10 ('MQTT' 04 00 0004 'lamp')", "20 (00 00)");
    say(c, SUBSCRIBE);
    run(true);
    expect(c, "90 (0001 01)");
    (void)first_burst(c, MQTT_WINDOW_MIN +
                             1); /* It needs more, but has done only these in a second. */
    assert_int_equal(first_burst(c, 200), MQTT_WINDOW_MIN + 1);
}

/* For @rounds, publishes @count messages, lets @ms pass, and acknowledges up to @count. Returns the most that were
 * unacknowledged at a time. */
static size_t work(struct fx_client *c, int rounds, int count, uint64_t ms)
{
    size_t most = 0;
    for (int round = 0; round < rounds; round++) {
        for (int i = 0; i < count; i++)
            fx_publish(f, "@t:a", "1");
        for (int i = 0; i < 20; i++)
            turn(0, true);
        size_t waiting = c->got.len / bytes_of("32 ('a' 0000 31)").len;
        if (waiting > most) most = waiting;
        turn(ms, true);
        uint8_t payload;
        for (size_t i = 0; i < waiting && i < (size_t)count; i++)
            take_letter(c, &payload);
    }
    return most;
}

static void a_quick_client_gets_no_more_than_keeps_it_busy(void **state)
{
    (void)state;
    struct fx_client *c = subscribed_lamp();
    for (int i = 0; i < 900; i++)
        fx_publish(f, "@t:a", "1");
    assert_in_range(work(c, 1500, 2, 1), MQTT_WINDOW_MIN, 5 * MQTT_WINDOW_MIN / 2);
}

static void a_trickle_leaves_the_window_small(void **state)
{
    (void)state;
    struct fx_client *c = subscribed_lamp();
    (void)work(c, 100, 1, 1);
    assert_int_equal(first_burst(c, 200), MQTT_WINDOW_MIN);
}

static void a_near_client_has_a_window_that_fits_its_keep_alive(void **state)
{
    (void)state;
    struct fx_client *c = connect_lamp("10 ('MQTT' 04 00 000a 'lamp')", "20 (00 00)");
    say(c, SUBSCRIBE);
    run(true);
    expect(c, "90 (0001 01)");
    assert_in_range(work(c, 10, 90, 4), MQTT_WINDOW_MIN, 2 * MQTT_WINDOW_MIN);
}

static void a_distant_client_gets_a_large_window(void **state)
{
    (void)state;
    struct fx_client *c = subscribed_lamp();
    (void)work(c, 100, 1, 1); /* Its link was quick at first. */
    assert_in_range(work(c, 10, 500, 80), 500, MQTT_WINDOW_MAX);
}

static void a_stall_is_forgotten_after_a_small_batch(void **state)
{
    (void)state;
    struct fx_client *c = subscribed_lamp();
    for (int i = 0; i < 200; i++)
        fx_publish(f, "@t:a", "1");
    run(true);
    fx_time(f, 2000);
    assert_in_range(first_burst(c, 0), 4 * MQTT_WINDOW_MIN, 200);
    assert_int_equal(first_burst(c, 200), 200);
    (void)work(c, 100, 1, 1);
    assert_int_equal(first_burst(c, 200), MQTT_WINDOW_MIN);
}

static size_t take_all(struct fx_client *c)
{
    size_t count = 0;
    run(true);
    for (uint8_t payload; c->got.len != 0; run(true))
        while (take_letter(c, &payload))
            count++;
    return count;
}

static void a_member_that_has_stalled_takes_one_job_at_a_time(void **state)
{
    enum { JOBS = 64 };
    (void)state;
    struct fx_client *quick = member("10 ('MQTT' 04 02 0000 'quick')");
    struct fx_client *slow = connect_lamp("10 ('MQTT' 05 02 0000 (21 0001) 'slow')", "20");
    say(slow, "82 (0001 () '$share/g/a' 01)");
    run(true);
    expect(quick, "90 (0001 01)");
    slow->got.len = 0;
    for (int round = 0; round < 2; round++) {
        for (int i = 0; i < JOBS; i++)
            fx_publish(f, "@t:a", "1");
        size_t taken = take_all(quick);
        /* Only the first stall has to be waited for. */
        if (round == 0) fx_time(f, 2000);
        assert_int_equal(taken + take_all(quick), JOBS - 1);
        acknowledge(slow, expect(slow, "32 ('a' 0000 () 31)"));
        run(true);
    }
}

/* MQTT 3.1.1 refuses a publish by closing the connection. */
static void expect_refusal(struct fx_client *c, const char *publish)
{
    say(c, publish);
    run(true);
    assert_int_equal(c->got.len, 0);
    assert_int_not_equal(c->s.phase, SESSION_OPEN);
}

static void a_client_id_cannot_reach_below_another(void **state)
{
    (void)state;
    use_acl_file("pattern write %c/#");
    retain(connect_lamp(CONNECT, "20 (00 00)"), "33 ('lamp/set' 0001 31)");
    expect_refusal(connect_lamp("10 ('MQTT' 04 02 0000 'lamp/set')", "20 (00 00)"),
                   "33 ('lamp/set' 0001 31)");
}

static void a_client_id_cannot_escape_a_denial(void **state)
{
    (void)state;
    use_acl_file("pattern write #\npattern deny %c/key");
    expect_refusal(connect_lamp("10 ('MQTT' 04 02 0000 'a/b')", "20 (00 00)"),
                   "32 ('a/b/key' 0001 31)");
}

static void a_denial_wins_in_an_open_namespace(void **state)
{
    (void)state;
    use_acl_file("topic deny b");
    f->options.insecure = true;
    struct fx_client *c = connect_lamp(CONNECT, "20 (00 00)");
    retain(c, "33 ('a' 0001 31)");
    expect_refusal(c, "33 ('b' 0001 31)");
}

static struct fx_client *lamp_with_wide_filter(void)
{
    use_acl_file("topic read a");
    struct fx_client *c = subscribed_lamp();
    say(c, "82 (0002 'b' 01)");
    run(true);
    expect(c, "90 (0002 01)");
    return c;
}

static void a_wide_filter_gets_only_what_it_may_read(void **state)
{
    (void)state;
    struct fx_client *c = lamp_with_wide_filter();
    fx_publish(f, "@t:b", "1");
    fx_publish(f, "@t:a", "2");
    run(true);
    expect(c, "32 ('a' 0000 32)");
    /* The message is unacknowledged when the right goes, and the session goes on without it. */
    say(c, "e0 00");
    run(true);
    use_acl_file("topic read b");
    fx_publish(f, "@t:b", "3");
    c = connect_lamp(CONNECT, "20 (01 00)");
    expect(c, "32 ('b' 0000 33)");
    assert_int_equal(c->got.len, 0);
}

static void a_hidden_message_needs_no_window(void **state)
{
    (void)state;
    use_acl_file("topic read a\ntopic read c");
    struct fx_client *c = connect_lamp("10 ('MQTT' 05 02 0000 (21 0001) 'lamp')", "20");
    say(c, "82 (0001 () 'a' 01 'b' 01 'c' 00)");
    run(true);
    c->got.len = 0;
    fx_publish(f, "@t:a", "1");
    fx_publish(f, "@t:b", "2");
    fx_publish(f, "@t:c", "3");
    run(true);
    expect(c, "32 ('a' 0000 () 31)");
    assert_true(dun_slice_eq(dun_buf_view(&c->got), bytes_of("30 ('c' () 33)")));
}

static void a_reload_applies_before_its_review(void **state)
{
    (void)state;
    struct fx_client *c = lamp_with_wide_filter();
    use_acl_file(NULL);
    fx_publish(f, "@t:a", "1");
    fx_publish(f, "@t:b", "1");
    run(true);
    assert_int_equal(c->got.len, 0);
}

static void a_hidden_topic_makes_no_publisher(void **state)
{
    (void)state;
    struct fx_client *c = lamp_with_wide_filter();
    say(c, "32 ('a' 0001 31)");
    run(true);
    assert_int_equal(c->s.phase, SESSION_OPEN);
    c->got.len = 0;
    expect_refusal(c, "32 ('b' 0001 31)");
}

static void a_share_refuses_rights_by_client_id(void **state)
{
    (void)state;
    use_acl_file("pattern read %c");
    struct fx_client *owner = member("10 ('MQTT' 04 02 0000 'a')");
    struct fx_client *other = member("10 ('MQTT' 04 02 0000 'b')");
    run(true);
    expect(owner, "90 (0001 01)");
    expect(other, "90 (0001 80)");
}

static void a_member_that_loses_a_right_leaves_its_messages(void **state)
{
    enum { JOBS = 64 };
    (void)state;
    use_acl_file("topic read a");
    struct fx_client *owner = member("10 ('MQTT' 04 02 0000 'a')");
    struct fx_client *other = member("10 ('MQTT' 04 02 0000 'b')");
    run(true);
    expect(owner, "90 (0001 01)");
    expect(other, "90 (0001 01)");
    use_acl_file("pattern read %c");
    for (int i = 0; i < JOBS; i++)
        fx_publish(f, "@t:a", "1");
    size_t taken = take_all(owner);
    fx_time(f, 2000);
    assert_int_equal(taken + take_all(owner), JOBS);
    assert_int_equal(other->got.len, 0);
    assert_int_not_equal(other->s.phase, SESSION_OPEN);
}

static void a_disabled_user_is_refused(void **state)
{
    struct mqtt_users *users = mqtt_users_create();
    const struct password_hash password = password_hash_of(dun_slice_str("p"));
    (void)state;
    assert_true(mqtt_users_add(users, dun_slice_str("u"), &password, true));
    f->options.mqtt.users = users;
    (void)connect_lamp("10 ('MQTT' 04 c2 0000 'lamp' 'u' 'p')", "20 (00 05)");
}

static void a_required_certificate_is_missed(void **state)
{
    (void)state;
    f->options.mqtt.require_certificate = true;
    (void)connect_lamp(CONNECT, "20 (00 05)");
}

/* Its retained will for the topic "a" is "0". */
static void connect_with_will(void)
{
    (void)connect_lamp("10 ('MQTT' 04 2e 0000 'old' 'a' '0')", "20 (00 00)");
    fx_time(f, 2000);
}

static void cut_last_client(void)
{
    fx_client_destroy(clients[--client_count]);
    run(true);
}

static void a_cut_during_a_drain_has_a_grace(void **state)
{
    (void)state;
    struct fx_client *watcher = subscribed_lamp();
    f->options.mqtt.will_grace_s = 60;
    connect_with_will();
    cut_last_client();
    expect(watcher, "32 ('a' 0000 30)");
    connect_with_will();
    f->hub.mode.draining = true;
    cut_last_client();
    assert_int_equal(watcher->got.len, 0);
}

static void pass_without_stall(int seconds)
{
    for (int i = 0; i < seconds; i++)
        fx_time(f, 1000);
}

static void expect_value_1(struct fx_client *c)
{
    say(c, "82 (0001 'a' 00)");
    run(true);
    expect(c, "90 (0001 00)");
    assert_true(dun_slice_eq(dun_buf_view(&c->got), bytes_of("31 ('a' 31)")));
}

static void a_cut_during_a_stall_spares_a_newer_value(void **state)
{
    (void)state;
    struct fx_client *back = connect_lamp(CONNECT, "20 (00 00)");
    connect_with_will();
    retain(back, "33 ('a' 0001 31)");
    turn(8000, true);
    pass_without_stall(4); /* The news of the cut may come late too. */
    cut_last_client();
    expect_value_1(back);
}

static void an_end_that_is_committed_late_spares_a_newer_value(void **state)
{
    (void)state;
    struct fx_client *back = connect_lamp(CONNECT, "20 (00 00)");
    connect_with_will();
    pass_without_stall(4);
    say(clients[client_count - 1], "c0 00");
    fx_client_destroy(clients[--client_count]);
    turn(0, false);
    fx_drop_requests(f);
    hub_fail_pending(&f->hub, DUN_E_TIMEOUT);
    retain(back, "33 ('a' 0001 31)");
    fx_time(f, 600);
    run(true);
    expect_value_1(back);
}

static int set_up(void **state)
{
    (void)state;
    static const struct hub_namespace namespaces[] = {
        {.store = {.name = "", .history_size = 1000, .history_ttl_ms = 300000}},
        {.store = {.name = "@t", .history_size = 1000, .history_ttl_ms = 300000},
         .allow_publish_for_subscriber = true,
         .allow_publish_for_anonymous = true}};
    const struct store_namespace kept[] = {hub_namespace_store(&namespaces[0]),
                                           hub_namespace_store(&namespaces[1])};
    f = fx_create();
    assert_int_equal(store_set_namespaces(f->store, kept, DUN_COUNT(kept)), DUN_OK);
    f->keeps_ops = true;
    f->options.anonymous_without_token = true;
    f->options.namespaces = namespaces;
    f->options.namespace_count = DUN_COUNT(namespaces);
    f->options.mqtt = (struct mqtt_options){.namespace = "@t", .session_expiry_max_s = 3600};
    return 0;
}

static int tear_down(void **state)
{
    (void)state;
    while (client_count != 0)
        fx_client_destroy(clients[--client_count]);
    mqtt_users_unref(f->options.mqtt.users);
    fx_destroy(f);
    return 0;
}

/* The first ones are in the order of enum mqtt_mutation. */
static const struct CMUnitTest stories[] = {
    cmocka_unit_test_setup_teardown(a_position_is_saved_after_the_acknowledgement, set_up,
                                    tear_down),
    cmocka_unit_test_setup_teardown(pubcomp_follows_the_commit_of_the_release, set_up, tear_down),
    cmocka_unit_test_setup_teardown(subscribing_again_loses_no_message, set_up, tear_down),
    cmocka_unit_test_setup_teardown(a_filter_is_silent_while_its_right_is_gone, set_up, tear_down),
    cmocka_unit_test_setup_teardown(two_filters_keep_one_order, set_up, tear_down),
    cmocka_unit_test_setup_teardown(a_cursor_does_not_run_ahead_of_its_worker, set_up, tear_down),
    cmocka_unit_test_setup_teardown(only_what_is_unacknowledged_comes_again, set_up, tear_down),
    cmocka_unit_test_setup_teardown(a_value_that_changes_in_a_round_arrives, set_up, tear_down),
    cmocka_unit_test_setup_teardown(a_save_may_overtake_the_return_of_a_slot, set_up, tear_down),
    cmocka_unit_test_setup_teardown(no_earlier_save_undoes_a_subscribe, set_up, tear_down),
    cmocka_unit_test_setup_teardown(the_window_starts_small_again_after_a_pause, set_up, tear_down),
    cmocka_unit_test_setup_teardown(a_short_keep_alive_has_a_small_window, set_up, tear_down),
    cmocka_unit_test_setup_teardown(a_member_that_has_stalled_takes_one_job_at_a_time, set_up,
                                    tear_down),
    cmocka_unit_test_setup_teardown(a_quick_client_gets_no_more_than_keeps_it_busy, set_up,
                                    tear_down),
    cmocka_unit_test_setup_teardown(a_trickle_leaves_the_window_small, set_up, tear_down),
    cmocka_unit_test_setup_teardown(a_near_client_has_a_window_that_fits_its_keep_alive, set_up,
                                    tear_down),
    cmocka_unit_test_setup_teardown(a_client_id_cannot_reach_below_another, set_up, tear_down),
    cmocka_unit_test_setup_teardown(a_client_id_cannot_escape_a_denial, set_up, tear_down),
    cmocka_unit_test_setup_teardown(a_denial_wins_in_an_open_namespace, set_up, tear_down),
    cmocka_unit_test_setup_teardown(a_wide_filter_gets_only_what_it_may_read, set_up, tear_down),
    cmocka_unit_test_setup_teardown(a_hidden_message_needs_no_window, set_up, tear_down),
    cmocka_unit_test_setup_teardown(a_reload_applies_before_its_review, set_up, tear_down),
    cmocka_unit_test_setup_teardown(a_hidden_topic_makes_no_publisher, set_up, tear_down),
    cmocka_unit_test_setup_teardown(a_share_refuses_rights_by_client_id, set_up, tear_down),
    cmocka_unit_test_setup_teardown(a_member_that_loses_a_right_leaves_its_messages, set_up,
                                    tear_down),
    cmocka_unit_test_setup_teardown(a_disabled_user_is_refused, set_up, tear_down),
    cmocka_unit_test_setup_teardown(a_required_certificate_is_missed, set_up, tear_down),
    cmocka_unit_test_setup_teardown(a_cut_during_a_drain_has_a_grace, set_up, tear_down),
    cmocka_unit_test_setup_teardown(a_cut_during_a_stall_spares_a_newer_value, set_up, tear_down),
    cmocka_unit_test_setup_teardown(an_end_that_is_committed_late_spares_a_newer_value, set_up,
                                    tear_down),
    cmocka_unit_test_setup_teardown(a_distant_client_gets_a_large_window, set_up, tear_down),
    cmocka_unit_test_setup_teardown(a_stall_is_forgotten_after_a_small_batch, set_up, tear_down),
    cmocka_unit_test_setup_teardown(a_round_skips_nothing_while_the_log_is_unknown, set_up,
                                    tear_down),
    cmocka_unit_test_setup_teardown(a_connection_may_close_while_an_unsubscribe_waits, set_up,
                                    tear_down),
    cmocka_unit_test_setup_teardown(subscribing_again_keeps_an_owed_value, set_up, tear_down),
    cmocka_unit_test_setup_teardown(a_subscription_begins_at_its_read_barrier, set_up, tear_down)};

static bool story_finds_its_mutation(size_t index)
{
    const struct CMUnitTest one[] = {stories[index]};
    int status;
    (void)fflush(NULL);
    pid_t child = fork();
    if (child == 0) {
        dun_mutation = BREAK_POSITION_WAITS + (int)index;
        bool finds = DUN_MUTATION != 0 ? cmocka_run_group_tests(one, NULL, NULL) == 1 : true;
        (void)fflush(NULL);
        _exit(!finds);
    }
    return child > 0 && waitpid(child, &status, 0) == child && status == 0;
}

int main(void)
{
    int failures = cmocka_run_group_tests(stories, NULL, NULL);
    for (size_t i = 0; i < MQTT_MUTATION_END - BREAK_POSITION_WAITS; i++) {
        printf("With its rule broken, %s must fail.\n", stories[i].name);
        failures += !story_finds_its_mutation(i);
    }
    return failures;
}
