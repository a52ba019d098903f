/* cmd/dunlind/config/config_listen.c: see the header. */
#include "cmd/dunlind/config/config_listen.h"

#include "base/addr.h"
#include "base/alloc.h"
#include "base/assert.h"
#include "base/sock.h"
#include "cmd/dunlind/config/config_keys.h"
#include "cmd/dunlind/config/config_mqtt.h"

#include <errno.h>
#include <netdb.h>
#include <netinet/in.h>
#include <stdio.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

enum { LISTENERS = CONFIG_LISTEN_MAX + 7 };

struct listener {
    const char *key, *text;
    const struct config_source *at;
    struct dun_addr addr;
    struct sockaddr_storage sa;
    socklen_t sa_len; /* 0: the name has no address */
};

static void resolve(struct listener *l)
{
    char port[8];
    struct addrinfo hints = {.ai_socktype = SOCK_STREAM, .ai_flags = AI_PASSIVE | AI_NUMERICSERV};
    struct addrinfo *ai = NULL;
    dun_sock_fill_any(&l->addr);
    snprintf(port, sizeof port, "%u", (unsigned)l->addr.port);
    if (getaddrinfo(l->addr.host, port, &hints, &ai) != 0) return;
    memcpy(&l->sa, ai->ai_addr, ai->ai_addrlen);
    l->sa_len = ai->ai_addrlen;
    freeaddrinfo(ai);
}

/* The listeners of @c with valid addresses; returns their number. */
static uint32_t listeners_of(const struct config *c, struct listener out[LISTENERS])
{
    const struct {
        const char *key, *text;
    } others[] = {{"client.proxy_protocol", c->client_proxied},
                  {"gossip.listen", c->gossip_listen},
                  {"replication.listen", c->replication_listen},
                  {"mqtt.listen", config_mqtt_listen(c)},
                  {"mqtt.tls_listen", c->mqtt.tls_listen},
                  {"mqtt.proxy_protocol", c->mqtt.proxied},
                  {"admin.listen", c->admin_listen}};
    uint32_t count = 0, clients = c->client_listen.count;
    for (uint32_t i = 0; i < clients + DUN_COUNT(others); i++) {
        struct listener *l = &out[count];
        *l = (struct listener){.key = "client.listen"};
        if (i < clients) {
            l->text = c->client_listen.at[i];
        } else {
            l->key = others[i - clients].key;
            l->text = others[i - clients].text;
        }
        if (l->text == NULL) continue;
        l->at = config_source_of(c, l->key);
        if (l->at->refused || dun_addr_parse(l->text, DUN_ADDR_LISTEN, &l->addr, NULL) != DUN_OK)
            continue;
        resolve(l);
        count++;
    }
    return count;
}

static bool is_any(const struct listener *l)
{
    const struct sockaddr_in *v4 = (const void *)&l->sa;
    const struct sockaddr_in6 *v6 = (const void *)&l->sa;
    return l->sa.ss_family == AF_INET ? v4->sin_addr.s_addr == htonl(INADDR_ANY)
                                      : IN6_IS_ADDR_UNSPECIFIED(&v6->sin6_addr);
}

/* [::] is every IPv4 address too. */
static bool is_covered(const struct listener *by, const struct listener *l)
{
    return is_any(by) && (by->sa.ss_family == AF_INET6 || l->sa.ss_family == AF_INET);
}

static bool collide(const struct listener *a, const struct listener *b)
{
    if (a->sa_len == 0 || b->sa_len == 0 || a->addr.port != b->addr.port || a->addr.port == 0)
        return false;
    return is_covered(a, b) || is_covered(b, a) ||
           (a->sa_len == b->sa_len && memcmp(&a->sa, &b->sa, a->sa_len) == 0);
}

/* A key that was given but refused has a fault of its own. */
static bool is_key_given(const struct config *c)
{
    return config_source_of(c, "cluster.key")->from.len != 0 ||
           config_source_of(c, "cluster.key_file")->from.len != 0;
}

bool listen_admin_is_default(const struct config *c)
{
    struct dun_slice from = config_source_of(c, "admin.listen")->from;
    return from.len == 0 || dun_slice_is(from, "--dev");
}

/* @l wants the port of @earlier. The default admin port gives way to a configured listener. */
static void report_collision(struct config *c, const struct listener *l,
                             const struct listener *earlier)
{
    if (strcmp(l->key, "admin.listen") != 0 || !listen_admin_is_default(c)) {
        config_fault(c, l->at, "%s: %s is the port of %s too; write another", l->key, l->text,
                     earlier->key);
        return;
    }
    config_warn(c, earlier->at,
                "%s: %s is the default admin port, so this peer runs without one; set admin.listen "
                "to another port, or to none",
                earlier->key, earlier->text);
    dun_free(c->admin_listen);
    c->admin_listen = dun_strdup(CONFIG_NONE);
}

/* ":PORT" leaves IPv6 to a listener that names an IPv6 address with that port. */
static void yield_v6(char **text, const struct listener *all, uint32_t count)
{
    struct dun_addr a;
    char v4[sizeof "0.0.0.0:65535"];
    if (*text == NULL || dun_addr_parse(*text, DUN_ADDR_LISTEN, &a, NULL) != DUN_OK) return;
    for (const struct listener *l = all; l < all + count && a.host[0] == '\0'; l++) {
        if (l->addr.port != a.port || a.port == 0 || l->sa.ss_family != AF_INET6 || is_any(l))
            continue;
        dun_addr_print("0.0.0.0", a.port, v4, sizeof v4);
        dun_free(*text);
        *text = dun_strdup(v4);
        return;
    }
}

void listen_check(struct config *c)
{
    struct listener all[LISTENERS];
    char **others[] = {&c->client_proxied, &c->gossip_listen, &c->replication_listen,
                       &c->admin_listen,   &c->mqtt.listen,   &c->mqtt.tls_listen,
                       &c->mqtt.proxied};
    uint32_t count = listeners_of(c, all);
    for (uint32_t i = 0; i < c->client_listen.count; i++)
        yield_v6(&c->client_listen.at[i], all, count);
    for (size_t i = 0; i < DUN_COUNT(others); i++)
        yield_v6(others[i], all, count);
    count = listeners_of(c, all);
    for (uint32_t i = 0; i < count; i++) {
        const struct listener *l = &all[i];
        bool peers =
            strcmp(l->key, "gossip.listen") == 0 || strcmp(l->key, "replication.listen") == 0;
        if (l->sa_len == 0)
            config_fault(c, l->at,
                         "%s: the name in %s has no address; write a numeric one, or see `getent "
                         "ahosts %s`",
                         l->key, l->text, l->addr.host);
        for (uint32_t k = 0; k < i; k++)
            if (collide(&all[k], l)) report_collision(c, l, &all[k]);
        if (peers && !is_key_given(c) && !dun_addr_is_loopback(&l->addr))
            config_fault(
                c, l->at,
                "%s: %s is not a loopback address and there is no cluster key; make one "
                "with `dunlin keygen --out FILE` and set cluster.key_file or DUNLIN_CLUSTER_KEY",
                l->key, l->text);
    }
}

/* 0, or why not. */
static int try_bind(const struct listener *l)
{
    int one = 1, code = 0;
    int fd = socket(l->sa.ss_family, SOCK_STREAM | SOCK_CLOEXEC, 0);
    if (fd < 0) return errno;
    dun_sock_accept_both(fd);
    setsockopt(fd, SOL_SOCKET, SO_REUSEADDR, &one, sizeof one);
    if (bind(fd, (const struct sockaddr *)&l->sa, l->sa_len) != 0) code = errno;
    close(fd);
    return code;
}

void listen_try(struct config *c, struct dun_buf *notes)
{
    struct listener all[LISTENERS];
    uint32_t count = listeners_of(c, all);
    for (uint32_t i = 0; i < count; i++) {
        const struct listener *l = &all[i];
        int code = try_bind(l);
        if (code == EADDRNOTAVAIL)
            config_fault(c, l->at,
                         "%s: %s is not an address of this host; write one that `ip addr` shows",
                         l->key, l->text);
        else if (code == EADDRINUSE)
            dun_buf_printf(
                notes,
                "%s: %s is in use; that is fine if it is by the peer that you will restart\n",
                l->key, l->text);
        else if (code != 0)
            config_fault(c, l->at, "%s: %s cannot be bound by this user: %s", l->key, l->text,
                         strerror(code));
    }
}
