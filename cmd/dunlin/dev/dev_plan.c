/* cmd/dunlin/dev/dev_plan.c: the names and ports of the peers of `dunlin dev`. */
#include "cmd/dunlin/dev/dev.h"

#include "base/assert.h"
#include "cmd/args.h"
#include "cmd/dunlin/sibling.h"

#include <errno.h>
#include <netinet/in.h>
#include <stdio.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

enum {
    PORT_GOSSIP = 7946, /* replication and admin follow it */
    PORT_STEP = 10,     /* between the peer ports of neighbours */
    PORT_EDGES = 200,   /* from the first client port to the peer ports of the first edge */
    PORT_MQTT_BELOW = DEV_PORT_DEFAULT - DEV_MQTT_PORT_DEFAULT,
};

/* Does nobody listen there? Another program may still take the port before the peer does, but most
 * conflicts are found here, before anything is started. */
static bool port_free(uint32_t port, int *error)
{
    struct sockaddr_in a = {.sin_family = AF_INET, .sin_port = htons((uint16_t)port)};
    a.sin_addr.s_addr = htonl(INADDR_LOOPBACK);
    int on = 1, fd = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);
    if (fd < 0) {
        *error = errno;
        return false;
    }
    (void)setsockopt(fd, SOL_SOCKET, SO_REUSEADDR, &on, sizeof on); /* TIME_WAIT does not count */
    bool ok = bind(fd, (const struct sockaddr *)(const void *)&a, sizeof a) == 0;
    *error = errno;
    (void)close(fd);
    return ok;
}

static int check_ports(const struct dev_plan *plan)
{
    for (uint32_t i = 0; i < plan->count; i++) {
        const struct dev_peer_plan *p = &plan->peers[i];
        const struct {
            const char *what;
            uint32_t port;
        } ports[] = {{"client", p->client_port},
                     {"gossip", p->gossip_port},
                     {"replication", p->replication_port},
                     {"admin", p->admin_port},
                     {"MQTT", p->mqtt_port}};
        for (size_t k = 0; k < DUN_COUNT(ports); k++) {
            int error;
            if (ports[k].port == 0 || port_free(ports[k].port, &error)) continue;
            if (error == EADDRNOTAVAIL)
                return args_fail(EXIT_SYSTEM, "dev: this host has no address 127.0.0.1; run ip "
                                              "address add 127.0.0.1/8 dev lo");
            return args_fail(EXIT_SYSTEM,
                             "dev: peer %s cannot use 127.0.0.1:%u for %s: %s\n"
                             "        Stop what listens there (ss -ltnp 'sport = :%u'), or take "
                             "other ports: dunlin dev --port %llu",
                             p->name, ports[k].port, ports[k].what, strerror(error), ports[k].port,
                             (unsigned long long)(plan->port < 60000 ? plan->port + 1000 : 9000));
        }
    }
    return EXIT_FINE;
}

static int find_program(struct dev_plan *plan)
{
    if (sibling_find("dunlind", plan->program, sizeof plan->program)) return EXIT_FINE;
    return args_fail(EXIT_SYSTEM,
                     "dev: %s: %s\n        Build it (scripts/quickstart --build-only) "
                     "or put dunlind beside dunlin.",
                     plan->program, strerror(errno));
}

static void assign_peer(struct dev_peer_plan *p, uint32_t index, uint32_t voters, uint32_t port)
{
    p->voter = index < voters;
    if (p->voter) {
        (void)snprintf(p->name, sizeof p->name, "n%u", index + 1);
        p->client_port = port + index;
        p->gossip_port = port + PORT_GOSSIP + index * PORT_STEP - DEV_PORT_DEFAULT;
    } else { /* clear of the ports of seven voters, which reach up to 8008 */
        uint32_t edge = index - voters;
        (void)snprintf(p->name, sizeof p->name, "e%u", edge + 1);
        p->client_port = port + PORT_STEP + edge;
        p->gossip_port = port + PORT_EDGES + 3 * edge;
    }
    p->replication_port = p->gossip_port + 1;
    p->admin_port = p->gossip_port + 2;
}

int dev_plan_complete(struct dev_plan *plan)
{
    plan->count = (uint32_t)(plan->voter_count + plan->edge_count);
    if (plan->mqtt && plan->port <= PORT_MQTT_BELOW)
        return args_fail(EXIT_USAGE,
                         "dev: the ports for MQTT lie %d below the client ports; write a higher "
                         "--port, such as 9000",
                         PORT_MQTT_BELOW);
    for (uint32_t i = 0; i < plan->count; i++) {
        struct dev_peer_plan *p = &plan->peers[i];
        assign_peer(p, i, (uint32_t)plan->voter_count, (uint32_t)plan->port);
        if (plan->mqtt) p->mqtt_port = p->client_port - PORT_MQTT_BELOW;
    }
    if (plan->port != DEV_PORT_DEFAULT)
        (void)snprintf(plan->port_option, sizeof plan->port_option, " --port %u",
                       (unsigned)plan->port);
    int status = check_ports(plan);
    return status == EXIT_FINE ? find_program(plan) : status;
}
