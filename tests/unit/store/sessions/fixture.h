/* tests/unit/store/sessions/fixture.h: sends commands to a table of sessions, and collects what they publish.
 * Each operation also goes to a twin with another hash key, which must do exactly the same. */
#ifndef TESTS_UNIT_STORE_SESSIONS_FIXTURE_H
#define TESTS_UNIT_STORE_SESSIONS_FIXTURE_H

#include "tests/unit/store/fixture.h"

#include "store/internal_channels.h"
#include "store/sessions/clean.h"
#include "store/sessions/command.h"
#include "store/sessions/list.h"
#include "store/state_memory.h"

#define SX_ROOT "@t:"
#define SX_TOPIC SX_ROOT "topic"
#define SX_ENTRY(kind, ...) ((struct session_entry){.type = SESSION_##kind, __VA_ARGS__})
#define SX_TEST(test) cmocka_unit_test_setup_teardown(test, sx_setup, sx_teardown)

enum { SX_WORKER = 0x100, SX_BOOT = 7, SX_NOTICES_MAX = 4096, SX_WILLS_MAX = 1024 };
enum { SX_SILENCE_MS = SESSIONS_GRACE_MS + 2000 };

struct sx {
    struct store *store, *twin;
    uint64_t now_ms, boot;
    bool state_full;
    struct store_state_limit limit;
    struct dun_buf will;   /* the last one of sx_will() */
    struct dun_buf window; /* the last one of sx_window() */
    /* The last operation has had this result, and has published these. A will's data is a number. */
    struct store_result result;
    struct session_entry notices[SX_NOTICES_MAX];
    uint64_t wills[SX_WILLS_MAX];
    uint32_t notice_count, will_count;
};

static inline struct store *sx_store(uint8_t hash_key, uint64_t max_memory)
{
    static const struct store_namespace spaces[] = {
        {.name = "", .history_size = 4, .history_ttl_ms = 60000},
        {.name = "@t", .history_size = 4, .history_ttl_ms = 60000}};
    struct store_config c = {.group_count = 1,
                             .namespaces = spaces,
                             .namespace_count = DUN_COUNT(spaces),
                             .max_memory = max_memory,
                             .hash_key = {hash_key}};
    struct store *s = fx_create(&c);
    (void)fx_epoch(s, 0, 5);
    return s;
}

static inline int sx_setup(void **state)
{
    struct sx *x = dun_calloc(1, sizeof *x);
    x->store = sx_store(1, FX_BIG);
    x->twin = sx_store(2, FX_BIG);
    x->now_ms = 1000000;
    x->boot = SX_BOOT;
    *state = x;
    return 0;
}

static inline void sx_check(const struct sx *x)
{
    store_check(x->store, 0);
    store_check(x->twin, 0);
    assert_int_equal(store_digest(x->store, 0), store_digest(x->twin, 0));
    assert_int_equal(fx_stats(x->store).state_bytes, fx_stats(x->twin).state_bytes);
}

/* Replaces the twin's state by a stream of the store's. */
static inline void sx_copy(struct sx *x)
{
    struct dun_buf snapshot = fx_snapshot(x->store, 0);
    assert_int_equal(fx_restore(x->twin, 0, dun_buf_view(&snapshot)), DUN_OK);
    dun_buf_deinit(&snapshot);
    sx_check(x);
}

static inline int sx_teardown(void **state)
{
    struct sx *x = *state;
    sx_check(x);
    sx_copy(x);
    store_destroy(x->store);
    store_destroy(x->twin);
    dun_buf_deinit(&x->will);
    dun_buf_deinit(&x->window);
    dun_free(x);
    return 0;
}

static inline void sx_collect(struct sx *x, const struct store_msg *m)
{
    if (!store_is_session_channel(dun_slice(m->channel, m->channel_len))) {
        assert_true(x->will_count < SX_WILLS_MAX);
        memcpy(&x->wills[x->will_count++], m->data.data, sizeof x->wills[0]);
        return;
    }
    struct mp_reader r = mp_reader(m->data);
    while (session_entry_read(&r, &x->notices[x->notice_count]))
        assert_true(++x->notice_count < SX_NOTICES_MAX);
    assert_true(mp_at_end(&r));
}

static inline dun_err sx_apply(struct sx *x, const struct store_op *op)
{
    struct store_result twin = fx_apply(x->twin, 0, x->now_ms, op);
    x->result = fx_apply(x->store, 0, x->now_ms, op);
    assert_int_equal(x->result.err, twin.err);
    assert_int_equal(x->result.seq, twin.seq);
    assert_int_equal(x->result.derived_count, twin.derived_count);
    x->notice_count = x->will_count = 0;
    for (uint32_t i = 0; i < twin.derived_count; i++) {
        const struct store_msg *m = x->result.derived[i];
        assert_string_equal(m->channel, twin.derived[i]->channel);
        assert_int_equal(m->seq, twin.derived[i]->seq);
        assert_true(dun_slice_eq(m->data, twin.derived[i]->data));
        sx_collect(x, m);
    }
    return x->result.err;
}

static inline dun_err sx_send_bytes(struct sx *x, uint64_t conn, uint64_t number,
                                    struct dun_slice commands)
{
    char name[DUN_CHANNEL_MAX];
    struct store_op op = {.type = STORE_OP_PUBLISH};
    op.publish.channel = session_channel(dun_slice_str(SX_ROOT), 0, name);
    op.publish.data = commands;
    op.publish.options.fence = (struct store_fence){.conn = conn,
                                                    .number = number,
                                                    .boot = x->boot,
                                                    .has_commands = true,
                                                    .state_full = x->state_full,
                                                    .limit = x->limit};
    return sx_apply(x, &op);
}

static inline dun_err sx_send(struct sx *x, uint64_t conn, uint64_t number, struct session_entry e)
{
    struct dun_buf b = {0};
    session_entry_write(&b, &e);
    dun_err err = sx_send_bytes(x, conn, number, dun_buf_view(&b));
    dun_buf_deinit(&b);
    return err;
}

/* Sends a command that needs no fence, and must succeed. */
static inline void sx_do(struct sx *x, struct session_entry e)
{
    assert_int_equal(sx_send(x, 0, 0, e), DUN_OK);
}

static inline dun_err sx_publish(struct sx *x, uint64_t conn, uint64_t number, uint16_t packet_id)
{
    struct store_op op = {.type = STORE_OP_PUBLISH};
    fx_publish_op(&op, SX_TOPIC, "1");
    op.publish.options.fence = (struct store_fence){.conn = conn,
                                                    .number = number,
                                                    .packet_id = packet_id,
                                                    .state_full = x->state_full,
                                                    .limit = x->limit};
    return sx_apply(x, &op);
}

static inline uint64_t sx_head(const struct sx *x)
{
    return store_tree_head(x->store, 0);
}

/* Publishes @count messages without a fence, and returns the tree's head. */
static inline uint64_t sx_advance(struct sx *x, uint32_t count)
{
    while (count-- != 0)
        assert_int_equal(sx_publish(x, 0, 0, 0), DUN_OK);
    return sx_head(x);
}

/* Returns a will whose data is @number, and @padding more bytes. */
static inline struct dun_slice sx_will(struct sx *x, const char *channel, uint64_t number,
                                       size_t padding)
{
    uint8_t *data = dun_calloc(1, sizeof number + padding);
    struct store_op op = {.type = STORE_OP_PUBLISH};
    memcpy(data, &number, sizeof number);
    fx_publish_op(&op, channel, "");
    op.publish.data = dun_slice(data, sizeof number + padding);
    x->will.len = 0;
    store_op_encode(&op, &x->will);
    dun_free(data);
    return dun_buf_view(&x->will);
}

/* Returns an ATTACH whose will is @conn. */
static inline struct session_entry sx_hello(struct sx *x, uint64_t conn, const char *client,
                                            uint64_t expiry_s)
{
    return SX_ENTRY(ATTACH, .worker = SX_WORKER, .expiry_s = expiry_s, .peer = dun_slice_str("n1"),
                    .user = dun_slice_str("user"), .client = dun_slice_str(client),
                    .will = sx_will(x, SX_TOPIC, conn, 0));
}

/* Returns true if it has resumed a session. */
static inline bool sx_attach_as(struct sx *x, uint64_t conn, struct session_entry e)
{
    assert_int_equal(sx_send(x, conn, 0, e), DUN_OK);
    return x->result.seq == SESSION_FOUND;
}

static inline bool sx_attach(struct sx *x, uint64_t conn, const char *client, uint64_t expiry_s)
{
    return sx_attach_as(x, conn, sx_hello(x, conn, client, expiry_s));
}

static inline dun_err sx_subscribe(struct sx *x, uint64_t conn, uint64_t number, uint64_t id,
                                   const char *filter)
{
    return sx_send(
        x, conn, number,
        SX_ENTRY(SUBSCRIBE, .id = id, .seq = sx_head(x), .filter = dun_slice_str(filter)));
}

/* Makes the next operations those of format level 3. */
static inline void sx_set_room(struct sx *x, bool has_room)
{
    x->limit =
        (struct store_state_limit){.bytes_max = has_room ? STORE_STATE_MAX : 1, .is_hard = true};
}

/* Returns the deliveries of @count messages, @step offsets apart. */
static inline struct dun_slice sx_window(struct sx *x, uint64_t first, uint32_t count,
                                         uint64_t step)
{
    x->window.len = 0;
    for (uint32_t i = 0; i < count; i++)
        session_delivery_write(
            &x->window, (struct session_delivery){first + i * step, (uint16_t)(i + 1), false});
    return dun_buf_view(&x->window);
}

static inline bool sx_take_view(void *out, const struct session_view *v)
{
    *(uint64_t *)out = v->owed;
    return true;
}

/* Returns the messages that wait for @client, as an operator sees them. */
static inline uint64_t sx_owed(const struct sx *x, const char *client)
{
    uint64_t owed = UINT64_MAX;
    const struct session_list list = {.root = dun_slice_str(SX_ROOT),
                                      .user = dun_slice_str("user"),
                                      .client = dun_slice_str(client),
                                      .by_user = true};
    (void)session_list_read(x->store, 0, &list, sx_take_view, &owed);
    return owed;
}

/* Asserts that the last operation has published just the will of @conn, or with 0 none. */
static inline void sx_expect_will(const struct sx *x, uint64_t conn)
{
    assert_int_equal(x->will_count, conn != 0);
    if (conn != 0) assert_int_equal(x->wills[0], conn);
}

static inline uint32_t sx_count(const struct sx *x, enum session_entry_type type)
{
    uint32_t count = 0;
    for (uint32_t i = 0; i < x->notice_count; i++)
        count += x->notices[i].type == type;
    return count;
}

/* Returns the first notice of @type, which must exist. */
static inline struct session_entry sx_notice(const struct sx *x, enum session_entry_type type)
{
    uint32_t i = 0;
    while (i < x->notice_count && x->notices[i].type != type)
        i++;
    assert_true(i < x->notice_count);
    return x->notices[i];
}

static inline uint64_t sx_sessions(const struct sx *x)
{
    return fx_stats(x->store).sessions;
}

static inline bool sx_is_alive(const void *dead_boot, const char *peer, uint64_t boot)
{
    (void)peer;
    return boot != *(const uint64_t *)dead_boot;
}

static inline uint64_t sx_silence_ms(const void *dead_boot, const char *peer, uint64_t boot)
{
    (void)dead_boot, (void)peer, (void)boot;
    return SX_SILENCE_MS;
}

/* Applies the primary's next cleanup, and returns false if none is due. @commands may be NULL. */
static inline bool sx_clean(struct sx *x, uint64_t dead_boot, struct dun_buf *commands)
{
    struct sessions_judge judge = {sx_is_alive,   &dead_boot, x->now_ms, x->now_ms,
                                   sx_silence_ms, true,       NULL};
    struct dun_buf bytes = {0};
    struct store_op op;
    if (!store_sessions_clean(x->store, 0, &judge, &bytes)) return false;
    assert_int_equal(store_op_decode(dun_buf_view(&bytes), &op), DUN_OK);
    assert_int_equal(sx_apply(x, &op), DUN_OK);
    if (commands != NULL) dun_buf_slice(commands, op.publish.data);
    dun_buf_deinit(&bytes);
    return true;
}

#endif
