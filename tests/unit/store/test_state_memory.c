/* tests/unit/store/test_state_memory.c: each way to fill the state ends, and leaves room for other users. */
#include "tests/unit/store/sessions/fixture.h"

enum { LIMIT = 1 << 18, TRIES = 2000, EXPIRY_S = 600 };

static const char text[LIMIT];
static uint64_t conns, topics; /* the last ones that were used */

struct client {
    uint64_t conn, number;
    dun_err err;
};

static int setup(void **state)
{
    (void)sx_setup(state);
    ((struct sx *)*state)->limit.bytes_max = LIMIT;
    conns = topics = 0;
    return 0;
}

static struct store_state_users users_of(const struct store *s)
{
    struct store_state_users users;
    store_state_largest_users(s, &users);
    return users;
}

/* @name is NULL for the common user. */
static uint64_t held(const struct sx *x, const char *name)
{
    struct store_state_users users = users_of(x->twin);
    for (const struct store_state_user *u = users.at; u < users.at + users.count; u++)
        if (name == NULL ? u->is_common : !u->is_common && strcmp(u->name, name) == 0)
            return u->bytes;
    return 0;
}

static uint64_t percent(uint64_t bytes)
{
    return (bytes * 100 + LIMIT / 2) / LIMIT;
}

static uint64_t filled(const struct sx *x)
{
    return percent(fx_stats(x->store).state_bytes);
}

/* A @client of 0 is a new one, whose id is that of its connection. */
static struct client attach(struct sx *x, const char *user, uint64_t client, struct session_entry e)
{
    conns++;
    e.worker = SX_WORKER;
    e.peer = dun_slice_str("n1");
    e.user = dun_slice_str(user);
    e.client = dun_slice(client != 0 ? &client : &conns, sizeof client);
    return (struct client){.conn = conns, .err = sx_send(x, conns, 0, e)};
}

static struct client join(struct sx *x, const char *user, uint64_t expiry_s)
{
    return attach(x, user, 0, SX_ENTRY(ATTACH, .expiry_s = expiry_s));
}

static void drop(struct sx *x, struct client c)
{
    sx_do(x, SX_ENTRY(DETACH, .conn = c.conn, .flags = SESSION_WITH_WILL));
}

static struct store_op value_op(uint64_t topic, size_t bytes)
{
    static char name[32];
    (void)snprintf(name, sizeof name, SX_ROOT "%05" PRIu64, topic);
    return (struct store_op){.type = STORE_OP_PUBLISH,
                             .publish = {.channel = dun_slice_str(name),
                                         .data = dun_slice(text, bytes),
                                         .options.keep = true}};
}

static dun_err retain(struct sx *x, struct client *c, uint64_t topic, size_t bytes)
{
    struct store_op op = value_op(topic, bytes);
    op.publish.options.fence =
        (struct store_fence){.conn = c->conn, .number = ++c->number, .limit = x->limit};
    return sx_apply(x, &op);
}

static struct dun_slice retained_will(struct sx *x, uint64_t topic, size_t bytes)
{
    struct store_op op = value_op(topic, bytes);
    x->will.len = 0;
    store_op_encode(&op, &x->will);
    return dun_buf_view(&x->will);
}

static void die_with_will(struct sx *x, uint64_t topic, size_t bytes)
{
    drop(x, attach(x, "camera", 0, SX_ENTRY(ATTACH, .will = retained_will(x, topic, bytes))));
    assert_int_equal(x->will_count, 1);
}

/* Subscribes to @count new filters in one operation. */
static dun_err subscribe(struct sx *x, struct client *c, const char *prefix, uint32_t count)
{
    char filter[40];
    struct dun_buf b = {0};
    while (count-- != 0) {
        (void)snprintf(filter, sizeof filter, "%s%" PRIu64, prefix, ++topics);
        session_entry_write(
            &b, &SX_ENTRY(SUBSCRIBE, .id = topics, .seq = 1, .filter = dun_slice_str(filter)));
    }
    dun_err err = sx_send_bytes(x, c->conn, ++c->number, dun_buf_view(&b));
    dun_buf_deinit(&b);
    return err;
}

static struct client fill_with_values(struct sx *x, const char *user)
{
    struct client c = join(x, user, 0);
    while (retain(x, &c, ++topics, 8) == DUN_OK)
        assert_true(filled(x) <= 125);
    assert_int_equal(x->result.err, DUN_E_STATE_FULL);
    return c;
}

/* Returns the last of the camera's clients. */
static uint64_t fill_with_sessions(struct sx *x)
{
    for (struct client c; (c = join(x, "camera", EXPIRY_S)).err == DUN_OK; drop(x, c))
        assert_true(filled(x) <= 100);
    assert_int_equal(filled(x), 100);
    return conns - 1;
}

static void expect_room_for_others(struct sx *x)
{
    sx_copy(x);
    struct client c = join(x, "door", EXPIRY_S);
    assert_int_equal(c.err, DUN_OK);
    assert_int_equal(subscribe(x, &c, "f/", 1), DUN_OK);
    assert_int_equal(retain(x, &c, ++topics, 8), DUN_OK);
}

static void a_camera_stops_before_a_fleet_does(void **state)
{
    struct sx *x = *state;
    while (held(x, "fleet") < LIMIT * 40 / 100)
        drop(x, join(x, "fleet", EXPIRY_S));
    (void)fill_with_values(x, "camera");
    sx_copy(x);
    (void)fill_with_values(x, "fleet");
    assert_int_equal(percent(held(x, "camera")), 68);
    assert_in_range(percent(held(x, "fleet")), 45, 46);
    expect_room_for_others(x);
}

static void a_hard_limit_refuses_everybody(void **state)
{
    struct sx *x = *state;
    x->limit.is_hard = true;
    x->limit.other_bytes = LIMIT / 4;
    struct client c = fill_with_values(x, "camera");
    assert_int_equal(filled(x), 75);
    assert_int_equal(join(x, "door", EXPIRY_S).err, DUN_E_STATE_FULL);
    assert_int_equal(retain(x, &c, 1, 9), DUN_OK);
    uint64_t values = fx_stats(x->store).values;
    die_with_will(x, ++topics, 8);
    die_with_will(x, 1, 200);
    assert_int_equal(fx_stats(x->store).values, values);
}

static void many_users_stop_at_the_ceiling(void **state)
{
    struct sx *x = *state;
    char name[16];
    for (uint32_t i = 0; i < TRIES; i++) {
        (void)snprintf(name, sizeof name, "%u", i);
        if (join(x, name, EXPIRY_S).err != DUN_OK) assert_int_equal(filled(x), 125);
    }
    assert_int_equal(filled(x), 125);
}

static void one_step_cannot_take_all_the_room(void **state)
{
    struct sx *x = *state;
    struct client c = join(x, "camera", EXPIRY_S);
    assert_int_equal(retain(x, &c, ++topics, LIMIT - 1000), DUN_OK);
    uint64_t before = held(x, "camera");
    assert_int_equal(retain(x, &c, ++topics, LIMIT / 4), DUN_E_STATE_FULL);
    assert_int_equal(subscribe(x, &c, "$share/g/", 50), DUN_E_STATE_FULL);
    assert_int_equal(held(x, "camera"), before);
    assert_int_equal(subscribe(x, &c, "f/", 50), DUN_OK);
    assert_int_equal(subscribe(x, &c, "f/", 1), DUN_E_STATE_FULL);
    assert_int_equal(attach(x, "camera", c.conn, SX_ENTRY(ATTACH, .expiry_s = EXPIRY_S)).err,
                     DUN_OK);
    assert_int_equal(sx_count(x, SESSION_SUBSCRIBE), 50);
    expect_room_for_others(x);
}

static void wills_are_published_but_do_not_fill_the_state(void **state)
{
    struct sx *x = *state;
    while (topics < TRIES)
        die_with_will(x, ++topics, 8);
    assert_int_equal(percent(held(x, "camera")), 100);
    uint64_t values = fx_stats(x->store).values;
    die_with_will(x, 1, 900);
    assert_int_equal(fx_stats(x->store).values, values);
    for (uint64_t topic = 2; topic <= values; topic++)
        die_with_will(x, topic, 900);
    assert_in_range(filled(x), 110, 112);
    /* No value that a will was to replace is left. */
    assert_true(held(x, "camera") > fx_stats(x->store).values * 1200);
    expect_room_for_others(x);
}

static void resumed_sessions_cannot_pile_up_wills_and_identifiers(void **state)
{
    struct sx *x = *state;
    for (uint64_t client = 1, last = fill_with_sessions(x); client <= last; client++) {
        struct session_entry e = SX_ENTRY(ATTACH, .expiry_s = EXPIRY_S, .delay_s = EXPIRY_S,
                                          .will = retained_will(x, 1, client == 1 ? 2000 : 900));
        struct client c = attach(x, "camera", client, e);
        assert_int_equal(x->result.seq, SESSION_FOUND);
        uint16_t id = 1;
        while (sx_publish(x, c.conn, id, id) == DUN_OK)
            id++;
        if (client == 1) assert_int_equal(id, 65);
        drop(x, c);
        if (client == 1 || client == last) assert_int_equal(x->will_count, client == last);
    }
    assert_in_range(filled(x), 110, 115);
    expect_room_for_others(x);
}

static void clean_connections_work_and_lock_nobody_out(void **state)
{
    struct sx *x = *state;
    (void)fill_with_sessions(x);
    assert_int_equal(
        attach(x, "camera", 0, SX_ENTRY(ATTACH, .will = retained_will(x, 1, 2000))).err,
        DUN_E_STATE_FULL);
    while (filled(x) < 200) {
        struct client c =
            attach(x, "camera", 0, SX_ENTRY(ATTACH, .will = retained_will(x, 1, 900)));
        assert_int_equal(subscribe(x, &c, "$share/g/", 8), DUN_OK);
        assert_int_equal(subscribe(x, &c, "$share/g/", 1), DUN_E_STATE_FULL);
    }
    expect_room_for_others(x);
}

static void a_value_goes_to_its_last_writer_unless_that_is_refused(void **state)
{
    struct sx *x = *state;
    struct store_op common = value_op(++topics, 8);
    assert_int_equal(sx_apply(x, &common), DUN_OK);
    uint64_t cost = held(x, NULL);
    struct client anonymous = join(x, "", 0);
    assert_int_equal(retain(x, &anonymous, 1, 8), DUN_OK);
    drop(x, anonymous);
    sx_copy(x);
    assert_true(held(x, "") == cost && held(x, NULL) == 0);
    struct client camera = fill_with_values(x, "camera");
    assert_int_equal(retain(x, &camera, 1, 8), DUN_OK);
    assert_int_equal(retain(x, &camera, 1, 100), DUN_E_STATE_FULL);
    assert_int_equal(held(x, ""), cost);
    common = value_op(1, 8);
    assert_int_equal(sx_apply(x, &common), DUN_OK);
    assert_true(held(x, "") == 0 && held(x, NULL) == cost);
}

static void without_a_limit_an_operation_acts_as_in_release_0_4(void **state)
{
    struct sx *x = *state;
    x->limit.bytes_max = 0;
    x->state_full = true;
    die_with_will(x, 1, 8);
    assert_true(held(x, NULL) != 0 && held(x, "camera") == 0);
    struct client c = join(x, "camera", 0);
    assert_int_equal(subscribe(x, &c, "$share/g/", 20), DUN_OK);
}

static void the_largest_users_are_listed_in_order(void **state)
{
    struct sx *x = *state;
    char name[200];
    for (uint32_t i = 0; i < 100; i++) {
        (void)snprintf(name, sizeof name, "%0150u", i);
        struct client c = join(x, name, 0);
        x->limit.bytes_max = STORE_STATE_MAX;
        assert_int_equal(retain(x, &c, i, (size_t)(i * 37 % 100 + 1) * 64), DUN_OK);
        drop(x, c);
    }
    sx_copy(x);
    struct store_state_users users = users_of(x->store), copied = users_of(x->twin);
    assert_int_equal(users.count, STORE_STATE_USERS_MAX);
    for (uint32_t i = 0; i < users.count; i++) {
        assert_int_equal(users.at[i].bytes, 336 + (100 - i) * 64);
        assert_int_equal(strlen(users.at[i].name), STORE_USER_NAME_MAX);
        assert_string_equal(users.at[i].name, copied.at[i].name);
    }
}

static void use_own_limit(struct sx *x)
{
    struct store_publish_options o = {.fence.has_commands = true};
    assert_true(store_state_stamp(x->store, 0, &o));
    x->limit = o.fence.limit;
}

static void the_common_user_is_one_among_the_others(void **state)
{
    struct sx *x = *state;
    store_destroy(x->store);
    x->store = sx_store(1, 4ULL * LIMIT);
    use_own_limit(x);
    (void)fill_with_values(x, "camera");
    while (!store_state_full(x->store)) {
        struct store_op op = value_op(++topics, 8);
        assert_int_equal(sx_apply(x, &op), DUN_OK);
    }
    assert_int_equal(percent(held(x, NULL)), 20);
    expect_room_for_others(x);
    struct store_state_users users = users_of(x->store);
    assert_true(users.at[0].is_refused && users.at[1].is_refused && !users.at[2].is_refused);
}

static void a_burst_of_common_values_locks_nobody_out(void **state)
{
    struct sx *x = *state;
    store_destroy(x->store);
    x->store = sx_store(1, 4ULL * LIMIT);
    while (filled(x) < 150) {
        struct store_op op = value_op(++topics, 10000);
        assert_int_equal(sx_apply(x, &op), DUN_OK);
    }
    use_own_limit(x);
    assert_true(store_state_full(x->store));
    expect_room_for_others(x);
}

#define TEST(test) cmocka_unit_test_setup_teardown(test, setup, sx_teardown)

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(a_camera_stops_before_a_fleet_does),
        TEST(a_hard_limit_refuses_everybody),
        TEST(many_users_stop_at_the_ceiling),
        TEST(one_step_cannot_take_all_the_room),
        TEST(wills_are_published_but_do_not_fill_the_state),
        TEST(resumed_sessions_cannot_pile_up_wills_and_identifiers),
        TEST(clean_connections_work_and_lock_nobody_out),
        TEST(a_value_goes_to_its_last_writer_unless_that_is_refused),
        TEST(without_a_limit_an_operation_acts_as_in_release_0_4),
        TEST(the_largest_users_are_listed_in_order),
        TEST(the_common_user_is_one_among_the_others),
        TEST(a_burst_of_common_values_locks_nobody_out),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
