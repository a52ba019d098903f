/* cmd/dunlin/doctor/doctor.h: the parts of `dunlin doctor`.
 * Why: most troubles of a cluster lie around it: a port that a firewall closes one way, a clock, a
 * limit, a name. Each check names one of them, in one line, with what to do. */
#ifndef DUN_CMD_DUNLIN_DOCTOR_DOCTOR_H
#define DUN_CMD_DUNLIN_DOCTOR_DOCTOR_H

#include "base/buf.h"

#include <stdbool.h>
#include <stdint.h>
#include <sys/types.h>

enum doctor_result { DOCTOR_OK, DOCTOR_WARN, DOCTOR_FAIL };

struct doctor {
    bool json;
    struct dun_buf checks; /* JSON objects */
    enum doctor_result worst;
    struct dun_buf config; /* as dunlind prints it; empty: there is none here */
};

/* ---- doctor_say.c ---- */

/* One line of the result. @remedy: what to do; NULL when all is well. */
void doctor_say(struct doctor *d, enum doctor_result r, const char *check, const char *remedy,
                const char *fmt, ...) __attribute__((format(printf, 5, 6)));

/* ---- doctor_config.c: the peer's configuration ---- */

enum { DOCTOR_PEERS_MAX = 64 };

/* Lists the peers that run on this host, and returns their number. */
uint32_t doctor_find_peers(pid_t out[DOCTOR_PEERS_MAX]);
/* Has the dunlind beside this program read @path. false: it has faults, which are said. */
bool doctor_read_config(struct doctor *d, const char *path);
/* The value of a key such as "client.listen", without quotes; empty: not set. Borrowed. */
struct dun_slice doctor_value(const struct doctor *d, const char *key);
/* Takes the next item off a list, which doctor_value() gave. false: there is none. */
bool doctor_next_item(struct dun_slice *list, struct dun_slice *item);
/* The address in @key, such as client.listen; of several the first. */
struct dun_slice doctor_listen(const struct doctor *d, const char *key);

/* ---- doctor_host.c: what this host gives a peer ---- */

void doctor_host(struct doctor *d);

/* ---- doctor_net.c: names, ports and packets between hosts ---- */

/* All addresses of "NAME:PORT", and whether they answer. */
void doctor_name(struct doctor *d, const char *name_and_port);
/* The ports of one peer, and whether packets of all sizes pass. @addrs: an object with the
 * addresses "gossip", "replication", "client" and "admin", as far as they are known. */
void doctor_peer(struct doctor *d, const char *peer, struct dun_slice addrs);

#endif
