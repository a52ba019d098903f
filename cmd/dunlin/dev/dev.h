/* cmd/dunlin/dev/dev.h: what the files of `dunlin dev` share: the plan of a local cluster.
 * dev.c reads the command line, dev_plan.c assigns names and ports, dev_data.c prepares --data-dir,
 * dev_cluster.c supervises the peers, which dev_spawn.c starts and dev_log.c reads, and
 * dev_control.c carries kill, start and restart from another terminal. */
#ifndef DUN_CMD_DUNLIN_DEV_DEV_H
#define DUN_CMD_DUNLIN_DEV_DEV_H

#include "base/limits.h"

#include <limits.h>
#include <stdbool.h>
#include <stdint.h>
#include <sys/types.h>

enum {
    DEV_PORT_DEFAULT = 8000,
    DEV_MQTT_PORT_DEFAULT = 1883,
    DEV_VOTERS_DEFAULT = 3,
    DEV_EDGES_MAX = 100,
    DEV_PEERS_MAX = DUN_VOTERS_MAX + DEV_EDGES_MAX,
    DEV_NAME_SIZE = 16,
    DEV_REST_MAX = 44, /* words after "--" */
};

struct dev_peer_plan {
    char name[DEV_NAME_SIZE];
    bool voter;
    uint32_t client_port, gossip_port, replication_port, admin_port;
    uint32_t mqtt_port; /* 0 without --mqtt */
};

struct dev_plan {
    /* From the command line: */
    uint64_t voter_count, edge_count, port;
    bool restart, verbose, mqtt;
    const char *log_dir, *data_dir; /* NULL: not given */
    char **rest;                    /* options for every dunlind */
    int rest_count;
    /* From dev_plan_complete(): */
    struct dev_peer_plan peers[DEV_PEERS_MAX]; /* the voters first */
    uint32_t count;
    char program[PATH_MAX]; /* dunlind */
    char port_option[24];   /* " --port N" for the commands that we suggest, or "" */
};

/* As mkdir -p. @dir is shorter than PATH_MAX. false: errno says why. */
bool dev_make_directories(const char *dir);

/* Functions that return an int return an exit status, and have reported any error. */

/* Assigns names and ports, checks that the ports are free, and finds dunlind. */
int dev_plan_complete(struct dev_plan *plan);

/* Creates and locks plan->data_dir; closing *lock_fd unlocks it. If the directory was used before,
 * its number of voters replaces a plan->voter_count of 0, and any other number is refused. */
int dev_data_open(struct dev_plan *plan, int *lock_fd);
/* Records the number of voters, and creates the directory of each. */
int dev_data_fill(const struct dev_plan *plan, int lock_fd);

/* Starts @peer's dunlind. *log_fd then reads its output. Returns its pid, or -1 and sets errno. */
pid_t dev_spawn(const struct dev_plan *plan, const struct dev_peer_plan *peer, int *log_fd);
/* Has one dunlind check plan->rest, so that a mistake is reported once, and not by every peer. */
int dev_check_options(const struct dev_plan *plan);

/* Runs the cluster until a signal stops it, or it fails. */
int dev_cluster_run(const struct dev_plan *plan);

#endif
