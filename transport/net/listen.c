/* transport/net/listen.c: the clients' listening sockets.
 * Why: each worker has its own socket on the same address (SO_REUSEPORT), so
 * the kernel spreads connections. But SO_REUSEPORT would also let a second
 * peer on this host share the port silently, so a socket without it tries the
 * address first.
 * (1) Input that we have not read yet is limited. By default the kernel would buffer
 *     megabytes for each connection, outside our memory budget, and a throttled
 *     publisher would notice too late.
 * (2) A connection ends when its host has acknowledged nothing for LISTEN_UNHEARD_MS, or has had
 *     no room for what we have to send. By default the kernel would retry for a quarter of
 *     an hour, and event streams send no answers that would show whether the client is
 *     alive.
 * (3) A socket is SO_REUSEADDR while it listens, so that its connections are, and a restarted peer
 *     can bind in spite of them. While it does not listen it is not, else another process could
 *     take the address. */
#include "transport/net/listen.h"

#include "base/sock.h"

#include <errno.h>
#include <linux/filter.h>
#include <netdb.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <stdbool.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

enum {
    RECEIVE_BUFFER = 64 * 1024, /* of a client; the kernel doubles it for its own needs */
    BACKLOG = 4096
};

static dun_err err_of(int code)
{
    if (code == EADDRINUSE) return DUN_E_IN_USE;
    return DUN_E_IO;
}

static int open_one(const struct sockaddr *sa, socklen_t len, bool shared)
{
    int one = 1, buffer = RECEIVE_BUFFER, unheard = LISTEN_UNHEARD_MS;
    int fd = socket(sa->sa_family, SOCK_STREAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0);
    if (fd < 0) return -1;
    dun_sock_accept_both(fd);
    setsockopt(fd, SOL_SOCKET, SO_REUSEADDR, &one, sizeof one);
    if (shared) setsockopt(fd, SOL_SOCKET, SO_REUSEPORT, &one, sizeof one);
    setsockopt(fd, SOL_SOCKET, SO_RCVBUF, &buffer, sizeof buffer); /* before listen; inherited */
    setsockopt(fd, IPPROTO_TCP, TCP_USER_TIMEOUT, &unheard, sizeof unheard); /* likewise, */
    setsockopt(fd, IPPROTO_TCP, TCP_NODELAY, &one, sizeof one);              /* and this */
    if (bind(fd, sa, len) != 0) {
        int code = errno;
        close(fd);
        errno = code;
        return -1;
    }
    return fd;
}

/* A second listener of another process shows itself at listen() at the latest. */
static int probe(struct sockaddr *sa, socklen_t len)
{
    int fd = open_one(sa, len, false);
    if (fd < 0) return -1;
    if (listen(fd, 1) != 0 || getsockname(fd, sa, &len) != 0) {
        int code = errno;
        close(fd);
        errno = code;
        return -1;
    }
    close(fd);
    return 0;
}

static void set_reuse(int fd, int on)
{
    setsockopt(fd, SOL_SOCKET, SO_REUSEADDR, &on, sizeof on);
}

dun_err listen_open(int fd)
{
    set_reuse(fd, 1);
    return listen(fd, BACKLOG) == 0 ? DUN_OK : DUN_E_IO;
}

/* The kernel runs this on the first packet of a connection. It gives the socket's place in the
 * group of those that share the address (SO_REUSEPORT). */
dun_err listen_by_ip(int fd, uint32_t count)
{
    enum { IP = SKF_NET_OFF, V4_SOURCE = IP + 12, V6_SOURCE = IP + 8 };
    struct sock_filter code[] = {
        BPF_STMT(BPF_LD | BPF_B | BPF_ABS, (uint32_t)IP), /* the version, 4 or 6 */
        BPF_STMT(BPF_ALU | BPF_RSH | BPF_K, 4),
        BPF_JUMP(BPF_JMP | BPF_JEQ | BPF_K, 6, 2, 0),
        BPF_STMT(BPF_LD | BPF_W | BPF_ABS, (uint32_t)V4_SOURCE),
        BPF_STMT(BPF_JMP | BPF_JA, 4),
        BPF_STMT(BPF_LD | BPF_W | BPF_ABS, (uint32_t)V6_SOURCE),
        BPF_STMT(BPF_MISC | BPF_TAX, 0),
        BPF_STMT(BPF_LD | BPF_W | BPF_ABS, (uint32_t)V6_SOURCE + 4),
        BPF_STMT(BPF_ALU | BPF_XOR | BPF_X, 0),
        BPF_STMT(BPF_ALU | BPF_MUL | BPF_K, 2654435761u), /* neighbours get different workers */
        BPF_STMT(BPF_ALU | BPF_RSH | BPF_K, 16),
        BPF_STMT(BPF_ALU | BPF_MOD | BPF_K, count),
        BPF_STMT(BPF_RET | BPF_A, 0),
    };
    const struct sock_fprog program = {sizeof code / sizeof code[0], code};
    int e = setsockopt(fd, SOL_SOCKET, SO_ATTACH_REUSEPORT_CBPF, &program, sizeof program);
    return e == 0 ? DUN_OK : DUN_E_IO;
}

void listen_shut(int fd)
{
    shutdown(fd, SHUT_RD); /* Linux: ends the listening, keeps the address */
    set_reuse(fd, 0);
}

static dun_err bind_all(struct sockaddr *sa, socklen_t len, uint32_t count, int *fds)
{
    if (probe(sa, len) != 0) return err_of(errno); /* also replaces port 0 */
    for (uint32_t i = 0; i < count; i++) {
        fds[i] = open_one(sa, len, true);
        /* At once, as only listen() notices another process that binds at the same time. */
        if (fds[i] >= 0 && listen(fds[i], 1) == 0) continue;
        int code = errno;
        if (fds[i] >= 0) close(fds[i]);
        while (i-- > 0)
            close(fds[i]);
        return err_of(code);
    }
    for (uint32_t i = 0; i < count; i++)
        listen_shut(fds[i]);
    return DUN_OK;
}

dun_err listen_bind(const char *spec, uint32_t count, int *fds, char addr[DUN_ADDR_MAX + 1],
                    char *why, size_t why_size)
{
    struct dun_addr a;
    char host[DUN_ADDR_MAX + 1], port[8];
    struct addrinfo hints = {.ai_socktype = SOCK_STREAM, .ai_flags = AI_PASSIVE | AI_NUMERICSERV};
    struct addrinfo *ai = NULL;
    dun_err e = dun_addr_parse(spec, DUN_ADDR_LISTEN, &a, NULL);
    if (e == DUN_OK) {
        dun_sock_fill_any(&a);
        snprintf(port, sizeof port, "%u", (unsigned)a.port);
    }
    if (e != DUN_OK || getaddrinfo(a.host, port, &hints, &ai) != 0) {
        snprintf(why, why_size, "\"%.100s\" is not an address; use HOST:PORT", spec);
        return DUN_E_CONFIG;
    }
    struct sockaddr_storage sa;
    socklen_t len = ai->ai_addrlen;
    memcpy(&sa, ai->ai_addr, len);
    freeaddrinfo(ai);
    e = bind_all((struct sockaddr *)&sa, len, count, fds);
    if (e != DUN_OK) {
        snprintf(why, why_size,
                 e == DUN_E_IN_USE
                     ? "%.100s is in use by another process; stop it or choose another port"
                     : "%.100s cannot be bound; is it an address of this host, and "
                       "may this user bind the port?",
                 spec);
        return e;
    }
    if (getnameinfo((struct sockaddr *)&sa, len, host, sizeof host, port, sizeof port,
                    NI_NUMERICHOST | NI_NUMERICSERV) != 0)
        return DUN_E_IO;
    dun_addr_print(host, (uint16_t)atoi(port), addr, DUN_ADDR_MAX + 1);
    return DUN_OK;
}

struct dun_ip listen_ip_of(const struct sockaddr_storage *from)
{
    const struct sockaddr_in *v4 = (const void *)from;
    const struct sockaddr_in6 *v6 = (const void *)from;
    struct dun_ip ip = {{0}};
    if (from->ss_family == AF_INET) return dun_ip_v4((const uint8_t *)&v4->sin_addr);
    if (from->ss_family == AF_INET6) memcpy(ip.at, &v6->sin6_addr, sizeof ip.at);
    return ip;
}
