/* tests/unit/transport/link/test_link_deadline.c: dead connections end, and slow ones stay. */
#include "peer.h"

#include "transport/link/link_deadline.h"

#include <linux/filter.h>
#include <poll.h>

enum { FDS_MAX = 256, PATIENCE_MS = 60000 };

static struct peer a, b;

static bool drop_packets(int fd)
{
    struct sock_filter drop = BPF_STMT(BPF_RET | BPF_K, 0);
    struct sock_fprog program = {1, &drop};
    return setsockopt(fd, SOL_SOCKET, SO_ATTACH_FILTER, &program, sizeof program) == 0;
}

static bool may_drop_packets(void)
{
    int fd = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);
    bool may = drop_packets(fd);
    close(fd);
    return may;
}

/* From now on, all packets vanish that come for an existing connection of this process. */
static void forget_connections(void)
{
    for (int fd = STDERR_FILENO + 1; fd < FDS_MAX; fd++) {
        struct sockaddr_in far = {0};
        socklen_t len = sizeof far;
        if (getpeername(fd, (struct sockaddr *)&far, &len) == 0 && far.sin_family == AF_INET)
            (void)drop_packets(fd);
    }
}

static uint32_t count_forgotten(void)
{
    uint32_t count = 0;
    for (int fd = STDERR_FILENO + 1; fd < FDS_MAX; fd++) {
        socklen_t len = 0;
        count += getsockopt(fd, SOL_SOCKET, SO_GET_FILTER, NULL, &len) == 0 && len != 0;
    }
    return count;
}

static void forgotten_connections_are_freed_at_both_ends_and_dialled_again(void **state)
{
    (void)state;
    if (geteuid() != 0 && !may_drop_packets()) {
        print_message("skipped: this kernel lets only root filter a TCP socket\n");
        return;
    }
    peer_open(&a, &(struct peer_options){.name = "a", .boot = 2});
    peer_open(&b, &(struct peer_options){.name = "b", .boot = 2});
    for (enum node_plane plane = NODE_GOSSIP; plane <= NODE_REPLICATION; plane++) {
        peer_connect(&a, &b, plane);
        peer_connect(&b, &a, plane); /* this one stays idle */
    }
    forget_connections();
    assert_true(count_forgotten() >= 4 * LINK_PLANES);
    for (enum node_plane plane = NODE_GOSSIP; plane <= NODE_REPLICATION; plane++)
        assert_int_equal(peer_send(&a, plane, link_addr(b.link, plane), "", 4, 0), DUN_OK);
    for (uint64_t until_ms = now_ms() + PATIENCE_MS; count_forgotten() != 0; pause_ms(100))
        assert_true(now_ms() < until_ms);
    for (enum node_plane plane = NODE_GOSSIP; plane <= NODE_REPLICATION; plane++) {
        assert_true(peer_wait(&a, &a.lost[plane], 1) && peer_wait(&b, &b.lost[plane], 1));
        peer_connect(&a, &b, plane);
        peer_connect(&b, &a, plane);
    }
    peer_close(&a);
    peer_close(&b);
}

/* Makes `a` send @len bytes to a new socket with a small buffer, and returns that, ungreeted. */
static int accept_from_a(enum node_plane plane, size_t len, char addr[DUN_ADDR_MAX])
{
    int listener = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0), buffer = 4096;
    struct sockaddr_in sa = loopback(0);
    socklen_t sa_len = sizeof sa;
    setsockopt(listener, SOL_SOCKET, SO_RCVBUF, &buffer, sizeof buffer);
    assert_int_equal(bind(listener, (struct sockaddr *)&sa, sa_len), 0);
    assert_int_equal(listen(listener, 1), 0);
    assert_int_equal(getsockname(listener, (struct sockaddr *)&sa, &sa_len), 0);
    (void)snprintf(addr, DUN_ADDR_MAX, "127.0.0.1:%d", ntohs(sa.sin_port));
    assert_int_equal(peer_send(&a, plane, addr, "", len, 0), DUN_OK);
    int fd = accept4(listener, NULL, NULL, SOCK_CLOEXEC);
    uint8_t hello[sizeof hello_push];
    assert_int_equal(recv(fd, hello, sizeof hello, MSG_WAITALL), sizeof hello);
    close(listener);
    return fd;
}

/* Returns 0 if the connection has ended. */
static size_t read_some(int fd)
{
    uint8_t sink[4096];
    assert_int_equal(poll(&(struct pollfd){fd, POLLIN, 0}, 1, DEADLINE_MS), 1);
    ssize_t n = recv(fd, sink, sizeof sink, 0);
    return n < 0 ? 0 : (size_t)n;
}

static void a_dial_may_take_two_long_round_trips(void **state)
{
    (void)state;
    char addr[DUN_ADDR_MAX];
    peer_open(&a, &(struct peer_options){.name = "a", .boot = 2});
    for (enum node_plane plane = NODE_GOSSIP; plane <= NODE_REPLICATION; plane++) {
        int fd = accept_from_a(plane, 4, addr);
        pause_ms(600);
        pause_ms(600);
        link_redial(a.link, addr);
        assert_int_equal(peer_send(&a, plane, addr, "", 4, 0), DUN_OK);
        assert_true(raw_write(fd, hello_pull, sizeof hello_pull));
        assert_true(read_some(fd) != 0);
        close(fd);
    }
    peer_close(&a);
}

static void an_unanswered_connection_stays_for_as_long_as_it_moves(void **state)
{
    (void)state;
    enum { BYTES = 512 << 10 };
    char addr[DUN_ADDR_MAX];
    size_t got = 0;
    peer_open(&a, &(struct peer_options){.name = "a", .boot = 2});
    int fd = accept_from_a(NODE_REPLICATION, BYTES, addr);
    assert_true(raw_write(fd, hello_pull, sizeof hello_pull));
    for (int ms = 0; ms < LINK_UNACKED_MS + 2000; ms += 100) {
        got += read_some(fd);
        link_redial(a.link, addr);
        pause_ms(100);
    }
    assert_int_equal(peer_send(&a, NODE_REPLICATION, addr, "", BYTES, 0), DUN_OK);
    for (size_t n; got < 2 * (size_t)BYTES; got += n) {
        n = read_some(fd);
        assert_true(n != 0);
    }
    struct pollfd ended = {fd, POLLRDHUP, 0};
    for (uint64_t until_ms = now_ms() + PATIENCE_MS; poll(&ended, 1, 10) == 0;) {
        assert_true(now_ms() < until_ms);
        link_redial(a.link, addr);
    }
    close(fd);
    peer_close(&a);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(forgotten_connections_are_freed_at_both_ends_and_dialled_again),
        cmocka_unit_test(a_dial_may_take_two_long_round_trips),
        cmocka_unit_test(an_unanswered_connection_stays_for_as_long_as_it_moves),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
