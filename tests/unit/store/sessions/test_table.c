/* tests/unit/store/sessions/test_table.c: random commands, valid or not, against what workers can know.
 * (1) The twin does the same as the store, also after it has become a copy by stream.
 * (2) The fence admits exactly the next number of a connection that has not ended.
 * (3) A will appears at most once, never while its connection lives, and never after it was discarded.
 * (4) A slot is lent only to a connected member, and only while nobody holds it. */
#include "tests/unit/store/sessions/fixture.h"

enum { SEEDS = 6, STEPS = 1500, RECENT = 8, USERS = 2, SHARES = 2, SUBS = 4 };

/* A subscription's id is the index of its filter. */
static const char *const filters[SUBS] = {"$share/g/a", "$share/h/a", "a/#", ""};
static const char *const users[USERS] = {"", "user"};
static const char *const clients[] = {"a", "b", "c"};

struct conn {
    uint64_t user, number;
    bool is_alive, has_will;
};

struct lease {
    uint64_t holder, number;
};

struct model {
    struct sx *x;
    struct dun_prng prng;
    struct conn conns[STEPS + 1];
    struct lease leases[USERS][SHARES][SESSION_SLOTS];
    uint64_t last_conn, wills, returns, fenced;
};

static uint64_t draw(struct model *m, uint64_t count)
{
    return dun_prng_range(&m->prng, 0, count - 1);
}

static void free_slots(struct model *m, uint64_t conn, uint64_t id)
{
    for (uint32_t slot = 0; id < SHARES && slot < SESSION_SLOTS; slot++) {
        struct lease *l = &m->leases[m->conns[conn].user][id][slot];
        if (l->holder == conn) l->holder = 0;
    }
}

/* Notes a command that the fence has admitted. */
static void note_command(struct model *m, const struct session_entry *e)
{
    struct conn *c = &m->conns[e->conn];
    if ((e->type == SESSION_DETACH || e->type == SESSION_LEAVE) && c->is_alive) {
        c->is_alive = false;
        c->has_will &= (e->flags & SESSION_WITH_WILL) != 0;
    }
    for (uint64_t id = 0; id < SHARES; id++)
        if (e->type == SESSION_CLEAR || (e->type == SESSION_UNSUBSCRIBE && e->id == id))
            free_slots(m, e->conn, id);
    bool saves_slot = e->type == SESSION_SAVE_SLOT || e->type == SESSION_SAVE_OFFERED;
    if (!saves_slot || e->id >= SHARES || e->slot >= SESSION_SLOTS) return;
    struct lease *l = &m->leases[c->user][e->id][e->slot];
    if ((e->flags & SESSION_RETURNS) == 0 || l->holder != e->conn || l->number != e->lease) return;
    l->holder = 0;
    m->returns++;
}

static void check_published(struct model *m)
{
    const struct sx *x = m->x;
    for (const struct session_entry *n = x->notices; n < x->notices + x->notice_count; n++) {
        struct conn *c = &m->conns[n->conn];
        assert_true(c->is_alive || n->type == SESSION_RETIRED);
        if (n->type == SESSION_TAKEN_OVER || n->type == SESSION_REMOVED) c->is_alive = false;
        if (n->type != SESSION_LENT) continue;
        struct lease *l = &m->leases[c->user][n->id][n->slot];
        assert_false(m->conns[l->holder].is_alive);
        assert_true(n->seq <= sx_head(x) && n->sent_to <= sx_head(x));
        *l = (struct lease){n->conn, n->lease};
    }
    for (uint32_t i = 0; i < x->will_count; i++, m->wills++) {
        struct conn *c = &m->conns[x->wills[i]];
        assert_true(c->has_will && !c->is_alive);
        c->has_will = false;
    }
}

static void attach(struct model *m)
{
    uint64_t conn = ++m->last_conn, user = draw(m, USERS);
    const char *client = clients[draw(m, DUN_COUNT(clients))];
    struct session_entry e = sx_hello(m->x, conn, client, draw(m, 3) * 4);
    e.user = dun_slice_str(users[user]);
    e.worker = SX_WORKER * draw(m, 12);
    e.delay_s = draw(m, 3) * 3;
    e.flags = draw(m, 5) == 0 ? SESSION_CLEAN : 0;
    m->x->boot = SX_BOOT + draw(m, 2);
    bool attached = sx_send(m->x, conn, 0, e) == DUN_OK;
    m->conns[conn] = (struct conn){.user = user, .is_alive = attached, .has_will = attached};
}

static struct session_entry draw_entry(struct model *m, uint64_t conn)
{
    static const enum session_entry_type likely[] = {SESSION_SUBSCRIBE, SESSION_SAVE_SLOT};
    struct session_entry e = {.conn = conn};
    e.type = draw(m, 2) == 0 ? likely[draw(m, 2)]
                             : (enum session_entry_type)(
                                   SESSION_DETACH + draw(m, SESSION_ENTRY_TYPES - SESSION_DETACH));
    e.worker = SX_WORKER * draw(m, 12);
    e.flags = draw(m, 64);
    e.expiry_s = draw(m, 5);
    e.id = draw(m, SUBS);
    e.filter = dun_slice_str(filters[e.id]);
    e.options = draw(m, 270);
    e.seq = draw(m, sx_head(m->x) + 20);
    e.sent_to = draw(m, sx_head(m->x) + 20);
    e.slot = draw(m, SESSION_SLOTS + 1);
    e.user = dun_slice_str(users[draw(m, USERS)]);
    e.client = dun_slice_str(clients[draw(m, DUN_COUNT(clients))]);
    if (e.id < SHARES && e.slot < SESSION_SLOTS)
        e.lease = m->leases[m->conns[conn].user][e.id][e.slot].number + (draw(m, 8) == 0);
    return e;
}

static void send_fenced(struct model *m)
{
    uint64_t conn = m->last_conn - draw(m, m->last_conn < RECENT ? m->last_conn : RECENT);
    struct conn *c = &m->conns[conn];
    uint64_t number = c->number + (draw(m, 10) == 0 ? 2 : 1);
    bool is_admitted = c->is_alive && number == c->number + 1;
    if (draw(m, 5) == 0) {
        (void)sx_publish(m->x, conn, number, (uint16_t)draw(m, SUBS));
    } else {
        struct session_entry e = draw_entry(m, conn);
        struct dun_buf b = {0};
        session_entry_write(&b, &e);
        if (draw(m, 20) == 0) dun_buf_byte(&b, 0xc1); /* this is not msgpack */
        (void)sx_send_bytes(m->x, conn, number, dun_buf_view(&b));
        dun_buf_deinit(&b);
        if (is_admitted) note_command(m, &e);
    }
    assert_int_equal(m->x->result.err != DUN_E_CONFLICT, is_admitted);
    c->number += is_admitted;
    m->fenced += !is_admitted;
}

static bool clean(struct model *m, uint64_t dead_boot)
{
    struct dun_buf commands = {0};
    struct session_entry e;
    if (!sx_clean(m->x, dead_boot, &commands)) return false;
    for (struct mp_reader r = mp_reader(dun_buf_view(&commands)); session_entry_read(&r, &e);)
        note_command(m, &e);
    dun_buf_deinit(&commands);
    check_published(m);
    return true;
}

static void run_seed(struct model *m)
{
    struct sx *x = m->x;
    for (uint32_t step = 0; step < STEPS; step++) {
        x->now_ms += draw(m, 300);
        x->state_full = draw(m, 20) == 0;
        if (step == 0 || draw(m, 7) == 0)
            attach(m);
        else
            send_fenced(m);
        check_published(m);
        if (step % 5 == 0) (void)clean(m, step / 200 % 2 != 0 ? SX_BOOT : 0);
        if (step % 10 == 0) sx_check(x);
        if (draw(m, 100) == 0) sx_copy(x);
    }
    for (uint32_t second = 0; second < 60; second++, x->now_ms += 1000)
        while (clean(m, SX_BOOT + second / 30))
            sx_check(x);
    assert_int_equal(sx_sessions(x), 0);
    assert_int_equal(fx_stats(x->store).state_bytes, 0);
    assert_true(m->wills != 0 && m->returns != 0 && m->fenced != 0);
}

static void random_commands_keep_the_rules(void **state)
{
    for (uint64_t seed = 1; seed <= SEEDS; seed++) {
        struct model *m = dun_calloc(1, sizeof *m);
        m->x = *state;
        dun_prng_seed(&m->prng, seed);
        run_seed(m);
        dun_free(m);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        SX_TEST(random_commands_keep_the_rules),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
