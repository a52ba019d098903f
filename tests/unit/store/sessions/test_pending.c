/* tests/unit/store/sessions/test_pending.c: the pending deliveries of a share, and its busy members. */
#include "tests/unit/store/sessions/fixture.h"

enum { LAST_SLOT = SESSION_SLOTS - 1 /* it goes to the member with the highest id */ };

/* The client id is the connection's, in decimal. */
static void join(struct sx *x, uint64_t conn)
{
    char client[24];
    (void)snprintf(client, sizeof client, "%" PRIu64, conn);
    sx_set_room(x, true);
    (void)sx_attach(x, conn, client, 0);
    assert_int_equal(sx_send(x, conn, 1,
                             SX_ENTRY(SUBSCRIBE, .id = 1, .seq = sx_head(x), .options = 1,
                                      .filter = dun_slice_str("$share/g/topic"))),
                     DUN_OK);
}

/* Publishes until LAST_SLOT has @count more messages, which become x->window. Returns the last offset. */
static uint64_t fill_slot(struct sx *x, uint32_t count)
{
    x->window.len = 0;
    while (count != 0)
        if (session_slot_of(sx_advance(x, 1)) == LAST_SLOT)
            session_delivery_write(&x->window,
                                   (struct session_delivery){sx_head(x), (uint16_t)count--, false});
    return sx_head(x);
}

static void save(struct sx *x, uint64_t conn, uint64_t lease, uint64_t seq, uint64_t flags)
{
    sx_do(x, SX_ENTRY(SAVE_OFFERED, .conn = conn, .id = 1, .slot = LAST_SLOT, .lease = lease,
                      .seq = seq, .flags = flags, .window = dun_buf_view(&x->window)));
}

static void a_hung_member_keeps_only_what_it_was_sent(void **state)
{
    struct sx *x = *state;
    join(x, 1);
    uint64_t seq = fill_slot(x, 3);
    join(x, 2);
    save(x, 1, 1, seq, SESSION_RETURNS);
    assert_int_equal(x->notice_count, 1);
    assert_true(x->notices[0].type == SESSION_LENT && x->notices[0].conn == 2 &&
                x->notices[0].seq == seq);
    sx_copy(x);
    sx_do(x, SX_ENTRY(DETACH, .conn = 1));
    struct session_entry n = x->notices[x->notice_count - 1];
    assert_true(n.type == SESSION_ADOPTED && n.conn == 2 && n.slot == LAST_SLOT && n.lease == 3);
    assert_true(dun_slice_eq(n.window, dun_buf_view(&x->window)));
    sx_copy(x);

    /* Only the three are owed once all slots have passed them. */
    seq = sx_head(x);
    for (uint32_t slot = 0; slot < SESSION_SLOTS; slot++)
        sx_do(x, SX_ENTRY(SAVE_OFFERED, .conn = 2, .id = 1, .slot = slot, .lease = 2, .seq = seq));
    assert_int_equal(sx_owed(x, "2"), 3);
    x->window.len = 0;
    save(x, 2, 3, seq, 0);
    assert_int_equal(sx_owed(x, "2"), 0);
}

static void many_orphans_take_several_leases(void **state)
{
    struct sx *x = *state;
    join(x, 1);
    save(x, 1, 1, fill_slot(x, SESSION_WINDOW_MAX + 1), 0);
    join(x, 2);
    assert_int_equal(sx_send(x, 1, 2, SX_ENTRY(UNSUBSCRIBE, .id = 1)), DUN_OK);
    assert_int_equal(sx_count(x, SESSION_ADOPTED), 2);
    const struct session_entry *n = &x->notices[SESSION_SLOTS];
    assert_true(n[0].lease == 3 && n[1].lease == 4);
    assert_int_equal(n[0].window.len + n[1].window.len, x->window.len);
    sx_do(x, SX_ENTRY(DETACH, .conn = 1));
    sx_do(x, SX_ENTRY(DETACH, .conn = 2));
    assert_int_equal(fx_stats(x->store).state_bytes, 0);
}

static void a_malformed_list_changes_nothing(void **state)
{
    struct sx *x = *state;
    join(x, 1);
    uint64_t seq = fill_slot(x, 2), digest = store_digest(x->store, 0);
    dun_buf_byte(&x->window, 1);
    save(x, 1, 1, seq, SESSION_RETURNS);
    assert_int_equal(store_digest(x->store, 0), digest);
}

static void busy(struct sx *x, uint64_t conn, uint64_t count, uint32_t recalled)
{
    sx_do(x, SX_ENTRY(BUSY, .conn = conn, .id = 1, .options = count));
    assert_int_equal(sx_count(x, SESSION_RECALLED), recalled);
    sx_copy(x);
}

static void a_busy_member_loses_its_slots_unless_all_are_busy(void **state)
{
    struct sx *x = *state;
    join(x, 1);
    busy(x, 1, 1, 0);
    busy(x, 1, 4, 0);
    join(x, 2);
    busy(x, 1, 3, 0);
    busy(x, 1, 5, SESSION_SLOTS / 2);
    busy(x, 2, 1, 0);
    sx_do(x, SX_ENTRY(SAVE_OFFERED, .conn = 1, .id = 1, .lease = 1, .flags = SESSION_RETURNS));
    assert_int_equal(sx_notice(x, SESSION_LENT).conn, 1);
}

/* ---- members whose notices are late, and whose commands are late and repeated ----
 * (1) Every message is acknowledged in the end.
 * (2) While there is room, a message is sent again only after its member's connection has ended. */

enum { SEEDS = 12, STEPS = 3000, MEMBERS = 3, OFFSETS = 1 << 13, QUEUE = 64 };
enum holding { NOTHING, ADOPTED, SENT, GIVEN_UP };

struct member {
    uint64_t conn, busy;
    struct {
        uint64_t seq, lease;
        bool is_held;
    } slots[SESSION_SLOTS];
    uint8_t holds[OFFSETS]; /* enum holding */
    struct dun_buf notices;
};

struct model {
    struct sx *x;
    struct dun_prng prng;
    struct member members[MEMBERS];
    struct dun_buf
        queue[QUEUE]; /* a command is applied at the latest when another takes its place */
    uint64_t last_conn, adoptions, sent_by[OFFSETS];
    bool refuses, is_open[OFFSETS];
};

static uint64_t draw(struct model *m, uint64_t count)
{
    return dun_prng_range(&m->prng, 0, count - 1);
}

static struct member *member_of(struct model *m, uint64_t conn)
{
    for (struct member *b = m->members; b < m->members + MEMBERS; b++)
        if (b->conn == conn) return b;
    return NULL;
}

static void route_notices(struct model *m)
{
    for (uint32_t i = 0; i < m->x->notice_count; i++)
        session_entry_write(&member_of(m, m->x->notices[i].conn)->notices, &m->x->notices[i]);
}

static void apply_queued(struct model *m, const struct dun_buf *command)
{
    if (command->len == 0) return;
    sx_set_room(m->x, !m->refuses || draw(m, 3) != 0);
    assert_int_equal(sx_send_bytes(m->x, 0, 0, dun_buf_view(command)), DUN_OK);
    route_notices(m);
}

static void queue_command(struct model *m, struct session_entry e)
{
    struct dun_buf *place = &m->queue[draw(m, QUEUE)];
    apply_queued(m, place);
    place->len = 0;
    session_entry_write(place, &e);
}

static void save_slot(struct model *m, const struct member *b, uint32_t slot)
{
    struct dun_buf window = {0};
    for (uint64_t offset = b->slots[slot].seq; offset != 0; offset--)
        if (b->holds[offset] != NOTHING && session_slot_of(offset) == slot)
            session_delivery_write(
                &window, (struct session_delivery){offset, b->holds[offset] == SENT, false});
    queue_command(m, SX_ENTRY(SAVE_OFFERED, .conn = b->conn, .id = 1, .slot = slot,
                              .lease = b->slots[slot].lease, .seq = b->slots[slot].seq,
                              .flags = b->slots[slot].is_held ? 0 : SESSION_RETURNS,
                              .window = dun_buf_view(&window)));
    dun_buf_deinit(&window);
}

static void change_holdings(struct member *b, uint32_t slot, enum holding from, enum holding to)
{
    for (uint64_t offset = b->slots[slot].seq; offset != 0; offset--)
        if (b->holds[offset] == from && session_slot_of(offset) == slot)
            b->holds[offset] = (uint8_t)to;
}

static void take_notice(struct model *m, struct member *b)
{
    struct mp_reader in = mp_reader(dun_buf_view(&b->notices));
    struct session_entry n;
    if (!session_entry_read(&in, &n)) return;
    uint32_t slot = (uint32_t)n.slot;
    struct mp_reader window = mp_reader(n.window);
    for (struct session_delivery d; session_delivery_read(&window, &d); m->adoptions++)
        b->holds[d.offset] = ADOPTED;
    dun_buf_drop_front(&b->notices, (size_t)(in.p - b->notices.data));
    b->slots[slot].is_held = n.type != SESSION_RECALLED;
    if (n.type == SESSION_RECALLED) {
        change_holdings(b, slot, ADOPTED, GIVEN_UP);
        save_slot(m, b, slot);
        return;
    }
    b->slots[slot].lease = n.lease;
    if (n.type != SESSION_LENT) return;
    change_holdings(b, slot, GIVEN_UP, NOTHING);
    b->slots[slot].seq = n.seq;
}

/* Sends what the slot has. The client acknowledges one in @odds of its messages. */
static void serve_slot(struct model *m, struct member *b, uint32_t slot, uint64_t odds)
{
    bool is_held = b->slots[slot].is_held;
    for (uint64_t offset = 1, head = sx_head(m->x); offset <= head; offset++) {
        if (m->sent_by[offset] == 0 || session_slot_of(offset) != slot) continue;
        if (b->holds[offset] == ADOPTED || (is_held && offset > b->slots[slot].seq)) {
            assert_true(m->refuses || member_of(m, m->sent_by[offset]) == NULL);
            m->sent_by[offset] = b->conn;
            b->holds[offset] = SENT;
        }
        if (b->holds[offset] != SENT || draw(m, odds) != 0) continue;
        b->holds[offset] = NOTHING;
        m->is_open[offset] = false;
    }
    if (is_held) b->slots[slot].seq = sx_head(m->x);
    if (b->slots[slot].lease != 0) save_slot(m, b, slot);
}

static void replace_member(struct model *m, struct member *b)
{
    if (b->conn != 0) {
        sx_do(m->x, SX_ENTRY(DETACH, .conn = b->conn));
        route_notices(m);
    }
    dun_buf_deinit(&b->notices);
    *b = (struct member){.conn = ++m->last_conn};
    join(m->x, b->conn);
    route_notices(m);
}

static void take_step(struct model *m)
{
    struct member *b = &m->members[draw(m, MEMBERS)];
    uint64_t choice = draw(m, 200);
    if (choice == 0) {
        replace_member(m, b);
    } else if (choice == 1) {
        sx_copy(m->x);
    } else if (choice < 4) {
        queue_command(m, SX_ENTRY(BUSY, .conn = b->conn, .id = 1, .options = ++b->busy));
    } else if (choice < 24) {
        uint64_t offset = sx_advance(m->x, 1);
        assert_true(offset < OFFSETS / 2);
        m->is_open[offset] = true;
        m->sent_by[offset] = UINT64_MAX;
    } else if (choice < 70) {
        apply_queued(m, &m->queue[draw(m, QUEUE)]);
    } else if (choice < 140) {
        take_notice(m, b);
        take_notice(m, b);
    } else {
        serve_slot(m, b, (uint32_t)draw(m, SESSION_SLOTS), 4);
    }
}

static void settle(struct model *m)
{
    for (uint32_t round = 0; round < 4; round++) {
        for (uint32_t i = 0; i < QUEUE; i++)
            apply_queued(m, &m->queue[i]);
        for (struct member *b = m->members; b < m->members + MEMBERS; b++) {
            while (b->notices.len != 0)
                take_notice(m, b);
            for (uint32_t slot = 0; slot < SESSION_SLOTS; slot++)
                serve_slot(m, b, slot, 1);
        }
    }
    for (uint32_t offset = 0; offset < OFFSETS; offset++)
        assert_false(m->is_open[offset]);
}

static void commands_in_any_order_lose_nothing(void **state)
{
    for (uint64_t seed = 1; seed <= SEEDS; seed++) {
        (void)sx_teardown(state);
        (void)sx_setup(state);
        struct model *m = dun_calloc(1, sizeof *m);
        m->x = *state;
        m->refuses = seed % 3 == 0;
        dun_prng_seed(&m->prng, seed);
        for (uint32_t i = 0; i < MEMBERS; i++)
            replace_member(m, &m->members[i]);
        for (uint32_t step = 0; step < STEPS; step++)
            take_step(m);
        settle(m);
        assert_true(m->adoptions != 0);
        for (uint32_t i = 0; i < MEMBERS; i++)
            dun_buf_deinit(&m->members[i].notices);
        for (uint32_t i = 0; i < QUEUE; i++)
            dun_buf_deinit(&m->queue[i]);
        dun_free(m);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        SX_TEST(a_hung_member_keeps_only_what_it_was_sent),
        SX_TEST(many_orphans_take_several_leases),
        SX_TEST(a_malformed_list_changes_nothing),
        SX_TEST(a_busy_member_loses_its_slots_unless_all_are_busy),
        SX_TEST(commands_in_any_order_lose_nothing),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
