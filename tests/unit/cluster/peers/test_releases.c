/* tests/unit/cluster/peers/test_releases.c: a node beside a peer of another release.
 * The old peer, n2, is real in the gossip. Its metadata and its replication packets are written by
 * hand, as those releases write them. */
#include "cluster/peers/meta.h"
#include "cluster/wire.h"
#include "tests/unit/cluster/cluster_net.h"

#include <setjmp.h>
#include <stdarg.h>

#include <cmocka.h>

enum { OLD_BOOT = 1000, META_REPLICATES = 1, META_HISTORY = 2, META_EDGE = 8 };
enum { OLD_BITS = 0x153, LEVEL_SHIFT = 9 }; /* Releases up to 0.5.0 set bits below the level. */

struct release {
    uint64_t level_max, level; /* With a level, the peer has a history. */
    bool is_edge;
};

static const char steps[] = "run release 0.5.0 on all peers, then dunlin cluster upgrade";

struct story {
    struct net *t; /* n1 is the node under test */
    struct swim *old;
    struct dun_log log;
    uint32_t steps_logged, other_errors;
    uint32_t replicated; /* packets from n1 to n2 */
    uint64_t order;
};

static void on_log(void *ctx, enum dun_log_level level, const char *line)
{
    struct story *s = ctx;
    if (strstr(line, steps) != NULL)
        s->steps_logged++;
    else
        s->other_errors += level == DUN_LOG_ERROR && strstr(line, "version_mismatch") != NULL;
}

static void write_meta(struct dun_buf *b, struct release state)
{
    struct roster voters;
    roster_init(&voters, net_names, 2);
    mp_write_uint(b, 1);
    mp_write_bytes(b, dun_slice_str("old:2"));
    mp_write_bytes(b, dun_slice_str("old:3"));
    mp_write_bytes(b, dun_slice_str("old"));
    mp_write_uint(b, roster_hash(&voters, 1));
    mp_write_bytes(b, dun_slice_str("n1,n2"));
    mp_write_uint(b, state.level_max << LEVEL_SHIFT | OLD_BITS);
    mp_write_uint(b, state.level << LEVEL_SHIFT);
    mp_write_bool(b, state.level != 0);
    mp_write_uint(b, 0);
    mp_write_uint(b, state.is_edge ? META_EDGE
                                   : META_REPLICATES | (state.level != 0 ? META_HISTORY : 0));
    mp_write_uint(b, 0);
    mp_write_bytes(b, dun_slice_str(""));
    mp_write_uint(b, 0);
}

static dun_err from_old(struct story *s, enum node_plane plane, struct dun_slice bytes)
{
    struct node_event ev = {.type = NODE_EV_PACKET, .packet = {plane, "n2", OLD_BOOT, bytes}};
    return net_event(s->t, 0, ev);
}

static void deliver_gossip(struct story *s, const struct swim_out *so)
{
    for (uint32_t k = 0; k < so->packet_count; k++)
        assert_int_equal(from_old(s, NODE_GOSSIP, so->packets[k].bytes), DUN_OK);
}

static void run(struct story *s, uint64_t ms)
{
    struct net *t = s->t;
    const struct swim_out *so;
    for (uint64_t end = t->now_ms + ms; t->now_ms < end; t->now_ms++) {
        swim_tick(s->old, t->now_ms, &so);
        deliver_gossip(s, so);
        assert_int_equal(net_event(t, 0, (struct node_event){.type = NODE_EV_TICK}), DUN_OK);
        const struct node_out *o = node_out(t->node[0]);
        for (uint32_t k = 0; k < o->packet_count; k++) {
            struct dun_blob *bytes =
                dun_blob_copy(o->packets[k].bytes.data, o->packets[k].bytes.len);
            if (strcmp(o->packets[k].addr, "old:2") == 0) {
                s->replicated++;
            } else if (strcmp(o->packets[k].addr, "old:1") == 0 &&
                       !label_is_there(dun_blob_slice(bytes))) {
                assert_int_equal(
                    swim_recv(s->old, t->now_ms, "n1", t->boot[0], dun_blob_slice(bytes), &so),
                    DUN_OK);
                deliver_gossip(s, so);
                o = node_out(t->node[0]);
            }
            dun_blob_unref(bytes);
        }
        node_out_clear(t->node[0]);
        node_check(t->node[0]);
    }
}

/* The file of n1 lists the first @voters names; with @candidates it has that number instead. */
static struct story *begin(struct release state, uint32_t voters, uint32_t candidates)
{
    struct story *s = dun_calloc(1, sizeof *s);
    struct dun_buf meta = {0};
    write_meta(&meta, state);
    struct swim_config c = {.name = "n2",
                            .addr = "old:1",
                            .seeds = {"10.0.0.0:1"},
                            .seed_count = 1,
                            .meta = dun_buf_view(&meta),
                            .boot = OLD_BOOT,
                            .prng_seed = 3};
    assert_int_equal(swim_create(&s->old, &c), DUN_OK);
    dun_buf_deinit(&meta);
    s->log = (struct dun_log){.write = on_log, .ctx = s};
    s->t = net_create(2, 1, 0);
    s->t->log = &s->log;
    s->t->voters = voters;
    s->t->candidates = candidates;
    net_up(s->t, 0);
    run(s, 5000);
    return s;
}

static void end(struct story *s)
{
    swim_destroy(s->old);
    net_destroy(s->t);
    dun_free(s);
}

/* A packet of version 6 with the STATE of a group that has no view yet. */
static dun_err send_state(struct story *s)
{
    static const struct wire_frame f = {.status = VSR_RECOVERING};
    struct dun_buf b = {0};
    struct wire_header h = {.group_count = 1,
                            .id = {1, 2},
                            .echo_ms = s->t->now_ms,
                            .to_boot = s->t->boot[0],
                            .order = ++s->order};
    wire_write_header(&b, &h);
    b.data[0] = WIRE_VERSION_STARTING; /* In msgpack, a small number is itself. */
    wire_write_frame(&b, WIRE_STATE, &f);
    dun_err e = from_old(s, NODE_REPLICATION, dun_buf_view(&b));
    dun_buf_deinit(&b);
    return e;
}

static struct node_status status(const struct story *s)
{
    struct node_status out;
    node_status(s->t->node[0], &out);
    return out;
}

static void assert_stays_out(struct story *s)
{
    struct node_status now = status(s);
    struct node_group g;
    node_group(s->t->node[0], 0, &g);
    assert_int_equal(g.era, 0);
    assert_string_equal(now.code, "wire_version");
    assert_non_null(strstr(now.reason, steps));
    assert_int_equal(now.missing_count, 1);
    assert_string_equal(now.missing[0].name, "n2");
    assert_string_equal(now.missing[0].cause, "other_version");
    assert_int_equal(s->steps_logged, 1);
    assert_int_equal(s->other_errors, 0);
    struct change_verdict upgrade = net_ask(s->t, 0, (struct change){.type = CHANGE_UPGRADE});
    assert_string_equal(upgrade.code, "old_voter");
    assert_non_null(strstr(upgrade.reason, steps));
    assert_false(upgrade.done);
    assert_string_equal(net_ask(s->t, 0, net_voters("1")).code, "not_upgraded");
    assert_string_not_equal(net_forget(s->t, 0, "n2").code, "");
}

static void no_kind_of_peer_founds_a_cluster_beside_an_old_one(void **state)
{
    (void)state;
    /* A voter of that cluster, the only voter of its own list, an edge, and a candidate. */
    static const uint32_t files[][2] = {{2, 0}, {1, 0}, {0, 0}, {1, 1}};
    static const struct release olds[] = {
        {2, 1, false}, {2, 2, false}, {3, 1, false}, {3, 2, false}};
    for (size_t i = 0; i < DUN_COUNT(files); i++) {
        for (size_t k = 0; k < DUN_COUNT(olds); k++) {
            struct story *s = begin(olds[k], files[i][0], files[i][1]);
            assert_int_not_equal(send_state(s), DUN_OK);
            run(s, 10000);
            assert_stays_out(s);
            assert_int_equal(s->replicated, 0);
            struct swim_member us;
            struct meta meta = {0};
            assert_true(swim_find(s->old, "n1", &us) && meta_read(us.meta, &meta));
            assert_false(meta.state.candidate);
            end(s);
        }
    }
}

static void a_starting_peer_of_the_previous_release_is_understood(void **state)
{
    (void)state;
    struct story *s = begin((struct release){.level_max = 3}, 2, 0);
    assert_int_equal(send_state(s), DUN_OK);
    run(s, 100);
    assert_true(s->replicated > 0);
    assert_true(status(s).contact);
    assert_int_equal(s->steps_logged + s->other_errors, 0);
    end(s);
}

static void an_old_edge_keeps_no_voter_from_serving(void **state)
{
    (void)state;
    struct story *s = begin((struct release){.level_max = 2, .is_edge = true}, 1, 0);
    assert_true(status(s).ready);
    assert_int_equal(s->steps_logged, 0);
    end(s);
}

static void a_cluster_of_a_later_level_keeps_us_out(void **state)
{
    (void)state;
    struct story *s =
        begin((struct release){FORMAT_LEVEL_NEWEST + 1, FORMAT_LEVEL_NEWEST + 1, false}, 1, 0);
    assert_int_equal(send_state(s), DUN_E_STALE);
    struct node_status now = status(s);
    assert_string_equal(now.code, "wire_version");
    assert_non_null(strstr(now.reason, "n2 is in a cluster with the formats of a later release"));
    assert_int_equal(s->other_errors, 1);
    assert_int_equal(s->replicated, 0);
    end(s);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(no_kind_of_peer_founds_a_cluster_beside_an_old_one),
        cmocka_unit_test(a_starting_peer_of_the_previous_release_is_understood),
        cmocka_unit_test(an_old_edge_keeps_no_voter_from_serving),
        cmocka_unit_test(a_cluster_of_a_later_level_keeps_us_out),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
