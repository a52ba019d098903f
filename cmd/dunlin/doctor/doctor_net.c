/* cmd/dunlin/doctor/doctor_net.c: names, ports and packets between hosts.
 * Packets that are too large for a link show like this: connections open, small messages pass, and
 * large ones never come. So we send an HTTP request that fills several packets, and ask for an
 * answer that does. That needs no rights, and takes the way that the peers' packets take. */
#include "cmd/dunlin/doctor/doctor.h"

#include "base/addr.h"
#include "base/assert.h"
#include "base/clock.h"
#include "transport/codec/json.h"

#include <errno.h>
#include <netdb.h>
#include <netinet/in.h>
#include <poll.h>
#include <stdio.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

enum {
    ADMIN_PORT = 7948, /* unless configured */
    ANSWER_MS = 1500,
    LARGE_MS = 3000,
    PROBES_MAX = 16,
    LARGE_BYTES = 12000, /* more than a jumbo frame, less than a peer's limit for headers */
    SMALL_BYTES = 1200   /* a longer answer fills a packet */
};

struct probe {
    const char *what; /* such as "gossip" */
    char addr[DUN_HOST_PORT_MAX + 1];
    int fd;
    int error; /* 0: it answers; -1: not known yet */
};

static int64_t now_ms(void)
{
    return (int64_t)dun_clock_mono_ms();
}

static void finish(struct probe *p, int error)
{
    p->error = error;
    if (p->fd >= 0) close(p->fd);
    p->fd = -1;
}

static void begin(struct probe *p, const struct sockaddr *sa, socklen_t len)
{
    p->fd = socket(sa->sa_family, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);
    p->error = -1;
    if (p->fd < 0 || (connect(p->fd, sa, len) != 0 && errno != EINPROGRESS)) finish(p, errno);
}

/* Waits until all have an answer, but no longer than ANSWER_MS. */
static void wait_for(struct probe *probes, uint32_t count)
{
    int64_t until = now_ms() + ANSWER_MS;
    for (;;) {
        struct pollfd fds[PROBES_MAX];
        struct probe *of[PROBES_MAX];
        nfds_t n = 0;
        for (uint32_t i = 0; i < count; i++) {
            if (probes[i].error != -1) continue;
            of[n] = &probes[i];
            fds[n++] = (struct pollfd){.fd = probes[i].fd, .events = POLLOUT};
        }
        int64_t left = until - now_ms();
        if (n == 0) return;
        int ready = left <= 0 ? 0 : poll(fds, n, (int)left);
        for (nfds_t i = 0; i < n; i++) {
            int error = ETIMEDOUT;
            socklen_t size = sizeof error;
            if (ready == 0)
                finish(of[i], ETIMEDOUT);
            else if (ready > 0 && fds[i].revents != 0 &&
                     getsockopt(of[i]->fd, SOL_SOCKET, SO_ERROR, &error, &size) == 0)
                finish(of[i], error);
        }
    }
}

/* "a 10.0.0.1:7946 (connection refused)", of those that failed, or else of those that did not. */
static uint32_t list(const struct probe *probes, uint32_t count, bool failed, char *out,
                     size_t size)
{
    size_t len = 0;
    uint32_t n = 0;
    out[0] = '\0';
    for (uint32_t i = 0; i < count; i++) {
        const struct probe *p = &probes[i];
        if ((p->error != 0) != failed) continue;
        if (len < size)
            len += (size_t)snprintf(out + len, size - len, "%s%s%s%s%s%s%s", n > 0 ? ", " : "",
                                    p->what, p->what[0] != '\0' ? " " : "", p->addr,
                                    failed ? " (" : "", failed ? strerror(p->error) : "",
                                    failed ? ")" : "");
        n++;
    }
    return n;
}

/* ---- names ---- */

static const char *resolve(const struct dun_addr *a, struct addrinfo **out)
{
    const struct addrinfo hints = {.ai_socktype = SOCK_STREAM, .ai_family = AF_UNSPEC};
    char port[8];
    (void)snprintf(port, sizeof port, "%u", a->port);
    int e = getaddrinfo(a->host, port, &hints, out);
    return e == 0 ? NULL : gai_strerror(e);
}

static void print_addr(const struct addrinfo *ai, char *out, size_t size)
{
    char host[64], port[8];
    out[0] = '\0';
    if (getnameinfo(ai->ai_addr, ai->ai_addrlen, host, sizeof host, port, sizeof port,
                    NI_NUMERICHOST | NI_NUMERICSERV) != 0)
        return;
    (void)snprintf(out, size, ai->ai_family == AF_INET6 ? "[%s]:%s" : "%s:%s", host, port);
}

void doctor_name(struct doctor *d, const char *name_and_port)
{
    struct dun_addr a = {.port = 8000};
    struct addrinfo *found;
    struct probe probes[PROBES_MAX];
    char text[1024];
    const char *why;
    uint32_t count = 0;
    if (dun_addr_parse(name_and_port, DUN_ADDR_URL, &a, &why) != DUN_OK) {
        doctor_say(d, DOCTOR_FAIL, "dns", "write NAME or NAME:PORT", "%s: %s", name_and_port, why);
        return;
    }
    why = resolve(&a, &found);
    if (why != NULL) {
        doctor_say(d, DOCTOR_FAIL, "dns",
                   "correct the name, or the name server in /etc/resolv.conf",
                   "%s has no address: %s", a.host, why);
        return;
    }
    for (const struct addrinfo *ai = found; ai != NULL && count < PROBES_MAX; ai = ai->ai_next) {
        struct probe *p = &probes[count++];
        p->what = "";
        print_addr(ai, p->addr, sizeof p->addr);
        begin(p, ai->ai_addr, ai->ai_addrlen);
    }
    freeaddrinfo(found);
    wait_for(probes, count);
    uint32_t silent = list(probes, count, true, text, sizeof text);
    if (silent > 0) {
        doctor_say(
            d, silent == count ? DOCTOR_FAIL : DOCTOR_WARN, "dns",
            "start the peer there, open the port, or remove the address from join or the name",
            "%u of %u addresses of %s do not answer: %s", silent, count, a.host, text);
        return;
    }
    (void)list(probes, count, false, text, sizeof text);
    if (strcmp(text, name_and_port) == 0)
        doctor_say(d, DOCTOR_OK, "dns", NULL, "%s answers", text);
    else
        doctor_say(d, DOCTOR_OK, "dns", NULL, "%s leads to %s", a.host, text);
}

/* ---- ports ---- */

/* false: @report does not tell this address. */
static bool begin_reported(struct probe *p, struct dun_slice report, const char *what)
{
    struct json_member m;
    struct dun_addr a;
    struct addrinfo *found;
    if (!json_find(report, what, &m) || m.type != JSON_STRING || m.value.len >= sizeof p->addr)
        return false;
    p->what = what;
    (void)snprintf(p->addr, sizeof p->addr, "%.*s", (int)m.value.len - 2,
                   (const char *)m.value.data + 1);
    if (dun_addr_parse(p->addr, DUN_ADDR_CONNECT, &a, NULL) != DUN_OK ||
        resolve(&a, &found) != NULL)
        return false;
    begin(p, found->ai_addr, found->ai_addrlen);
    freeaddrinfo(found);
    return true;
}

/* ---- large packets ---- */

/* Waits until @fd is ready for @events. false: not before @until. */
static bool wait_until(int fd, short events, int64_t until)
{
    struct pollfd p = {.fd = fd, .events = events};
    int64_t left = until - now_ms();
    return left > 0 && poll(&p, 1, (int)left) == 1;
}

static bool send_all(int fd, const char *text, size_t len, int64_t until)
{
    while (len > 0) {
        ssize_t n = send(fd, text, len, MSG_NOSIGNAL);
        if (n < 0 && errno != EAGAIN) return false;
        if (n < 0 && !wait_until(fd, POLLOUT, until)) return false;
        if (n < 0) continue;
        text += n;
        len -= (size_t)n;
    }
    return true;
}

/* Asks for @path in a request with @padding bytes more than it needs. Returns the bytes that came
 * first; 0: none. *mtu: of the way there, as far as this host knows; 0: it does not. */
static size_t ask(const struct addrinfo *ai, const char *path, size_t padding, int *mtu)
{
    static char text[LARGE_BYTES + 512];
    char answer[2048];
    struct probe p = {.what = ""};
    socklen_t len = sizeof *mtu;
    bool v6 = ai->ai_family == AF_INET6;
    int64_t until = now_ms() + LARGE_MS;
    ssize_t got = 0;
    begin(&p, ai->ai_addr, ai->ai_addrlen);
    if (p.error != -1) return 0;
    int n = snprintf(text, sizeof text,
                     "GET %s HTTP/1.1\r\nHost: dunlin\r\nConnection: close\r\nX-Padding: ", path);
    memset(text + n, 'x', padding);
    memcpy(text + n + padding, "\r\n\r\n", 4);
    if (wait_until(p.fd, POLLOUT, until) && send_all(p.fd, text, (size_t)n + padding + 4, until) &&
        wait_until(p.fd, POLLIN, until))
        got = recv(p.fd, answer, sizeof answer, 0);
    if (getsockopt(p.fd, v6 ? IPPROTO_IPV6 : IPPROTO_IP, v6 ? IPV6_MTU : IP_MTU, mtu, &len) != 0)
        *mtu = 0;
    finish(&p, 0);
    return got < 0 ? 0 : (size_t)got;
}

static void check_mtu(struct doctor *d, const char *peer, const char *addr)
{
    static const char remedy[] =
        "let ICMP pass (\"fragmentation needed\"), lower the MTU of the interface to that of the "
        "way, or set net.ipv4.tcp_mtu_probing=1 on both hosts";
    struct dun_addr a;
    struct addrinfo *found;
    int mtu = 0;
    if (dun_addr_parse(addr, DUN_ADDR_CONNECT, &a, NULL) != DUN_OK || resolve(&a, &found) != NULL)
        return;
    size_t back;
    if (ask(found, "/healthz", 0, &mtu) == 0)
        doctor_say(d, DOCTOR_WARN, "mtu", "run this again when the peer is ready",
                   "large packets to %s are not checked, because %s does not answer", peer, addr);
    else if (ask(found, "/healthz", LARGE_BYTES, &mtu) == 0)
        doctor_say(d, DOCTOR_FAIL, "mtu", remedy,
                   "small packets reach %s, but large ones get lost on the way (MTU %d here)", peer,
                   mtu);
    else if ((back = ask(found, "/metrics", 0, &mtu)) == 0)
        doctor_say(d, DOCTOR_FAIL, "mtu", remedy,
                   "large packets reach %s, but those from there get lost (MTU %d here)", peer,
                   mtu);
    else
        doctor_say(d, DOCTOR_OK, "mtu", NULL, "large packets pass to %s%s (MTU %d)", peer,
                   back > SMALL_BYTES ? " and back" : "", mtu);
    freeaddrinfo(found);
}

/* ---- one peer ---- */

/* Its HTTP port, if that answers; preferably that for admins, which has the longer answers. */
static const char *http_port(const struct probe *probes, uint32_t count)
{
    const char *addr = NULL;
    for (uint32_t i = 0; i < count; i++)
        if (probes[i].error == 0 &&
            (strcmp(probes[i].what, "client") == 0 || strcmp(probes[i].what, "admin") == 0))
            addr = probes[i].addr;
    return addr;
}

/* Peers that cannot form a majority have closed their clients' ports, and nobody has told where
 * their admins' ports are. On most clusters that is the same port on each host. */
static const char *guess_admin(const struct doctor *d, const struct probe *probes, uint32_t count,
                               char out[DUN_HOST_PORT_MAX + 1])
{
    struct dun_slice own = doctor_value(d, "admin.listen");
    struct dun_addr admin = {.port = ADMIN_PORT}, peer;
    (void)snprintf(out, DUN_HOST_PORT_MAX + 1, "%.*s", (int)own.len,
                   own.len == 0 ? "" : (const char *)own.data);
    if (own.len > 0 && dun_addr_parse(out, DUN_ADDR_LISTEN, &admin, NULL) != DUN_OK) return NULL;
    for (uint32_t i = 0; i < count; i++) {
        if (probes[i].error != 0 || strcmp(probes[i].what, "gossip") != 0 ||
            dun_addr_parse(probes[i].addr, DUN_ADDR_CONNECT, &peer, NULL) != DUN_OK)
            continue;
        dun_addr_print(peer.host, admin.port, out, DUN_HOST_PORT_MAX + 1);
        return out;
    }
    return NULL; /* it does not run, or cannot be reached at all */
}

void doctor_peer(struct doctor *d, const char *peer, struct dun_slice addrs)
{
    static const char *const ports[] = {"gossip", "replication", "client", "admin"};
    struct probe probes[DUN_COUNT(ports)];
    char text[600];
    uint32_t count = 0;
    struct json_member ready;
    /* A peer that is not ready may have closed the port of the clients. */
    bool serves = !json_find(addrs, "ready", &ready) || dun_slice_is(ready.value, "true");
    for (size_t i = 0; i < DUN_COUNT(ports); i++)
        if ((serves || strcmp(ports[i], "client") != 0) &&
            begin_reported(&probes[count], addrs, ports[i]))
            count++;
    if (count == 0) return; /* never heard of */
    wait_for(probes, count);
    if (list(probes, count, true, text, sizeof text) > 0) {
        doctor_say(
            d, DOCTOR_FAIL, "ports",
            "if the peer runs, open the port in the firewalls of both hosts; if the address is "
            "wrong, set gossip.advertise, replication.advertise or client.advertise there",
            "%s does not answer at %s", peer, text);
    } else {
        (void)list(probes, count, false, text, sizeof text);
        doctor_say(d, DOCTOR_OK, "ports", NULL, "%s takes connections at %s", peer, text);
    }
    char guess[DUN_HOST_PORT_MAX + 1];
    const char *http = http_port(probes, count);
    if (http == NULL) http = guess_admin(d, probes, count, guess);
    if (http != NULL) check_mtu(d, peer, http);
}
