/* Strangers at a peer port: they are closed in time and keep no peer out; peers are never closed.
 */
#include "tests/lib/seal_buf.h"
#include "tests/unit/transport/link/peer.h"
#include "transport/link/nng/link_gate.h"

#include <nng/protocol/pipeline0/pull.h>
#include <poll.h>
#include <stdatomic.h>
#include <sys/resource.h>

static struct peer a, b;
static const char *addr; /* of b's port */

static int setup(void **state)
{
    (void)state;
    peer_open(&a, &(struct peer_options){.name = "a1", .boot = 1, .key = 1});
    peer_open(&b, &(struct peer_options){.name = "b2", .boot = 2, .key = 1});
    addr = link_addr(b.link, tested);
    return 0;
}

static int teardown(void **state)
{
    (void)state;
    peer_close(&a);
    peer_close(&b);
    return 0;
}

/* A packet that b accepts. */
static void send_valid(int fd, uint64_t counter)
{
    uint8_t key[1][SEAL_KEY_BYTES];
    memset(key, 1, sizeof key);
    struct seal_keyring ring;
    seal_keyring_init(&ring, (const uint8_t (*)[SEAL_KEY_BYTES])key, 1);
    struct seal_header h = {
        .plane = tested, .from = "x9", .to = "b2", .boot = 5, .counter = counter};
    struct dun_buf packet = {0};
    seal_to_buf(&ring, &h, dun_slice("", 0), &packet);
    assert_true(raw_message(fd, packet.data, packet.len, packet.len));
    dun_buf_deinit(&packet);
    assert_true(peer_wait(&b, &b.packets[tested], counter));
}

static bool is_open(int fd)
{
    struct pollfd p = {.fd = fd, .events = POLLIN};
    return poll(&p, 1, 0) == 0;
}

static void a_connection_without_a_valid_packet_is_closed_and_a_quiet_peer_is_not(void **state)
{
    (void)state;
    uint64_t start = now_ms();
    int peer = raw_push_from(1, addr), idle = raw_push_from(1, addr), half = raw_push_from(1, addr);
    send_valid(peer, 1);
    assert_true(raw_message(half, "half", 4, link_packet_max(tested)));
    assert_true(raw_closed(idle));
    assert_true(now_ms() - start >= LINK_STRANGER_MS - LINK_LOOK_MS);
    assert_true(raw_closed(half));
    /* Later ones have their time as well, and the peer is still there after theirs. */
    int later = raw_push_from(1, addr);
    assert_true(raw_closed(later));
    assert_true(is_open(peer));
    send_valid(peer, 2);
    close(peer);
    close(idle);
    close(half);
    close(later);
}

/* NNG could not be told to close such a connection: see link_out.c (3). */
static void a_message_that_drips_in_is_cut_off(void **state)
{
    (void)state;
    enum { DRIPS = 20 };
    int fd[DRIPS], open = DRIPS;
    for (int i = 0; i < DRIPS; i++) {
        fd[i] = raw_push_from(1, addr);
        assert_true(raw_message(fd[i], NULL, 0, link_packet_max(tested)));
    }
    for (uint64_t until = now_ms() + DEADLINE_MS; open > 0;) {
        assert_true(now_ms() < until);
        for (int i = 0; i < DRIPS; i++) {
            if (fd[i] < 0 || raw_write(fd[i], "x", 1)) continue;
            close(fd[i]);
            fd[i] = -1;
            open--;
        }
    }
    peer_connect(&a, &b, tested);
}

static void a_refused_packet_ends_the_connection_at_once(void **state)
{
    (void)state;
    int fd = raw_push_from(1, addr);
    uint64_t start = now_ms();
    assert_true(raw_message(fd, "junk", 4, 4));
    assert_true(raw_closed(fd));
    assert_true(now_ms() - start < LINK_STRANGER_MS - LINK_LOOK_MS);
    close(fd);
}

/* NNG tells us of a connection when it has greeted, and gives it 10 s for each byte of that. */
static void a_connection_without_a_greeting_is_closed_too(void **state)
{
    (void)state;
    uint64_t start = now_ms();
    int peer = raw_push_from(1, addr), silent = raw_dial(addr), half = raw_dial(addr);
    send_valid(peer, 1);
    assert_true(raw_write(half, hello_push, 4));
    assert_true(raw_closed(silent));
    assert_true(now_ms() - start >= LINK_STRANGER_MS - LINK_LOOK_MS);
    assert_true(raw_closed(half));
    assert_true(now_ms() - start < 2 * LINK_STRANGER_MS);
    assert_true(is_open(peer));
    send_valid(peer, 2);
    close(peer);
    close(silent);
    close(half);
}

/* Then a connection's own address is not that of the port. */
static void so_it_is_where_the_port_listens_on_all_addresses(void **state)
{
    static const char *const all[] = {"0.0.0.0:0", "[::]:0"};
    for (size_t i = 0; i < DUN_COUNT(all); i++) {
        char why[256];
        peer_close(&b);
        struct peer_options o = {.name = "b2", .boot = 3 + i, .key = 1, .gossip = all[i]};
        if (peer_try(&b, &o, why) != DUN_OK) { /* a host without IPv6 */
            assert_int_equal(i, 1);
            o.gossip = NULL;
            peer_open(&b, &o);
        }
        addr = link_addr(b.link, tested);
        a_connection_without_a_greeting_is_closed_too(state);
    }
}

static void a_crowd_that_does_not_greet_has_less_time(void **state)
{
    (void)state;
    enum { CROWD = LINK_STRANGERS_MAX + 50 };
    static int fd[CROWD];
    int peer = raw_push_from(1, addr);
    send_valid(peer, 1);
    uint64_t start = now_ms();
    for (int i = 0; i < CROWD; i++)
        fd[i] = raw_dial(addr);
    assert_true(raw_closed(fd[0]));
    assert_true(now_ms() - start < LINK_STRANGER_MS - LINK_LOOK_MS);
    assert_true(is_open(peer));
    send_valid(peer, 2);
    for (int i = 0; i < CROWD; i++)
        close(fd[i]);
    close(peer);
}

static void allow_connections(rlim_t count)
{
    struct rlimit rl;
    assert_int_equal(getrlimit(RLIMIT_NOFILE, &rl), 0);
    if (rl.rlim_max < 2 * count + 200) skip();
    rl.rlim_cur = 2 * count + 200;
    assert_int_equal(setrlimit(RLIMIT_NOFILE, &rl), 0);
}

static void a_crowd_of_strangers_keeps_no_peer_out(void **state)
{
    (void)state;
    enum { CROWD = LINK_INBOUND_MAX + 20 };
    static int fd[CROWD];
    allow_connections(CROWD);
    for (int i = 0; i < CROWD; i++) {
        fd[i] = raw_dial(addr);
        assert_true(raw_write(fd[i], hello_push, sizeof hello_push));
    }
    peer_connect(&a, &b, tested);
    assert_true(peer_logged(&b, "strangers_closed"));
    for (int i = 0; i < CROWD; i++)
        close(fd[i]);
}

/* A port whose checks begin only when the test says so. */
static struct {
    struct link_gate gate;
    atomic_int came, answered, shut;
} late;

static void on_late_pipe(nng_pipe pipe, nng_pipe_ev ev, void *arg)
{
    (void)arg;
    if (ev != NNG_PIPE_EV_ADD_PRE) {
        link_gate_leave(&late.gate, pipe);
        return;
    }
    late.came++;
    late.shut += link_gate_enter(&late.gate, pipe) == LINK_GATE_SHUT;
    late.answered++;
}

static void wait_for_count(atomic_int *count, int want)
{
    for (uint64_t until = now_ms() + DEADLINE_MS; *count < want; pause_ms(1))
        assert_true(now_ms() < until);
}

static void a_crowd_that_is_faster_than_the_checks_shuts_no_newcomer_out(void **state)
{
    (void)state;
    enum { CROWD = LINK_INBOUND_MAX + 1 };
    static int fd[CROWD];
    nng_socket sock;
    nng_listener listener;
    int port;
    char at[32];
    allow_connections(CROWD);
    assert_int_equal(link_gate_open(&late.gate), DUN_OK);
    assert_int_equal(nng_pull0_open(&sock), 0);
    assert_int_equal(nng_pipe_notify(sock, NNG_PIPE_EV_ADD_PRE, on_late_pipe, NULL), 0);
    assert_int_equal(nng_pipe_notify(sock, NNG_PIPE_EV_REM_POST, on_late_pipe, NULL), 0);
    assert_int_equal(nng_listen(sock, "tcp://127.0.0.1:0", &listener, 0), 0);
    assert_int_equal(nng_listener_get_int(listener, NNG_OPT_TCP_BOUND_PORT, &port), 0);
    snprintf(at, sizeof at, "127.0.0.1:%d", port);
    for (int i = 0; i < CROWD; i++)
        fd[i] = raw_push_from(1, at);
    wait_for_count(&late.came, CROWD);
    assert_int_equal(link_gate_start(&late.gate, listener), 0);
    wait_for_count(&late.answered, CROWD);
    link_gate_stop(&late.gate);
    nng_close(sock);
    link_gate_close(&late.gate);
    for (int i = 0; i < CROWD; i++)
        close(fd[i]);
    assert_int_equal(late.shut, 0);
}

static void a_crowd_from_one_address_pushes_out_its_own_only(void **state)
{
    (void)state;
    enum { CROWD = 2 * LINK_STRANGERS_PER_HOST_MAX };
    int other = raw_push_from(3, addr), fd[CROWD];
    for (int i = 0; i < CROWD; i++)
        fd[i] = raw_push_from(2, addr);
    assert_true(raw_closed(fd[0]));
    assert_true(is_open(other));
    send_valid(other, 1);
    close(other);
    for (int i = 0; i < CROWD; i++)
        close(fd[i]);
}

/* From so many addresses that only the limit for all of them holds. */
static void unfinished_messages_are_bounded_over_all_addresses(void **state)
{
    (void)state;
    enum { EACH = LINK_STRANGERS_PER_HOST_MAX / 2, CROWD = LINK_STRANGERS_MAX + EACH };
    static int fd[CROWD];
    uint64_t start = now_ms();
    for (int i = 0; i < CROWD; i++) {
        fd[i] = raw_push_from((uint8_t)(2 + i / EACH), addr);
        assert_true(raw_message(fd[i], "half", 4, link_packet_max(tested)));
    }
    for (int i = 0; i < EACH; i++)
        assert_true(raw_closed(fd[i]));
    if (now_ms() - start < LINK_STRANGER_MS - LINK_LOOK_MS) assert_true(is_open(fd[EACH]));
    for (int i = 0; i < CROWD; i++)
        close(fd[i]);
}

/* Fewer connections than may stay, but with buffers that together exceed the limit. */
static void unfinished_messages_are_bounded_in_bytes(void **state)
{
    (void)state;
    enum { EACH = LINK_STRANGERS_PER_HOST_MAX / 2, CROWD = LINK_STRANGERS_MAX - 1 };
    static uint8_t most[LINK_GOSSIP_MAX - 1];
    static int fd[CROWD];
    int peer = raw_push_from(1, addr);
    send_valid(peer, 1);
    for (int i = 0; i < CROWD; i++) {
        fd[i] = raw_push_from((uint8_t)(2 + i / EACH), addr);
        assert_true(raw_message(fd[i], most, sizeof most, DUN_PACKET_MAX));
    }
    assert_true(peer_logged(&b, "strangers_closed"));
    assert_true(raw_closed(fd[0]));
    send_valid(peer, 2);
    close(peer);
    for (int i = 0; i < CROWD; i++)
        close(fd[i]);
}

static void a_port_without_free_descriptors_waits_and_recovers(void **state)
{
    (void)state;
    struct rlimit old, none;
    struct sockaddr_in sa = loopback(port_of(addr));
    clockid_t loop_clock;
    struct timespec before, after;
    int fd = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);
    assert_int_equal(pthread_getcpuclockid(b.thread, &loop_clock), 0);
    assert_int_equal(getrlimit(RLIMIT_NOFILE, &old), 0);
    none = (struct rlimit){0, old.rlim_max};
    assert_int_equal(setrlimit(RLIMIT_NOFILE, &none), 0);
    clock_gettime(loop_clock, &before);
    int connected = connect(fd, (struct sockaddr *)&sa, sizeof sa);
    pause_ms(500);
    clock_gettime(loop_clock, &after);
    assert_int_equal(setrlimit(RLIMIT_NOFILE, &old), 0);
    assert_int_equal(connected, 0);
    long used_ms =
        (after.tv_sec - before.tv_sec) * 1000 + (after.tv_nsec - before.tv_nsec) / 1000000;
    assert_true(used_ms < 50); /* it did not spin */
    assert_true(raw_write(fd, hello_push, sizeof hello_push));
    send_valid(fd, 1);
    close(fd);
}

int main(void)
{
#define GATE_TEST(f) cmocka_unit_test_setup_teardown(f, setup, teardown)
    static const struct CMUnitTest tests[] = {
        GATE_TEST(a_connection_without_a_valid_packet_is_closed_and_a_quiet_peer_is_not),
        GATE_TEST(a_message_that_drips_in_is_cut_off),
        GATE_TEST(a_refused_packet_ends_the_connection_at_once),
        GATE_TEST(a_connection_without_a_greeting_is_closed_too),
        GATE_TEST(a_crowd_that_does_not_greet_has_less_time),
        GATE_TEST(a_crowd_of_strangers_keeps_no_peer_out),
        GATE_TEST(a_crowd_from_one_address_pushes_out_its_own_only),
        GATE_TEST(unfinished_messages_are_bounded_over_all_addresses),
    };
    static const struct CMUnitTest gossip_only[] = {
        GATE_TEST(so_it_is_where_the_port_listens_on_all_addresses),
        GATE_TEST(a_crowd_that_is_faster_than_the_checks_shuts_no_newcomer_out),
    };
    static const struct CMUnitTest replication_only[] = {
        GATE_TEST(unfinished_messages_are_bounded_in_bytes),
        GATE_TEST(a_port_without_free_descriptors_waits_and_recovers),
    };
    tested = NODE_GOSSIP;
    int failed = cmocka_run_group_tests_name("gossip", tests, NULL, NULL);
    failed += cmocka_run_group_tests(gossip_only, NULL, NULL);
    tested = NODE_REPLICATION;
    failed += cmocka_run_group_tests_name("replication", tests, NULL, NULL);
    failed += cmocka_run_group_tests(replication_only, NULL, NULL);
    nng_fini(); /* or the leak checker sees what NNG's reaper has not yet come to */
    return failed;
}
