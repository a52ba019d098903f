/* store/sessions/command.h: what workers and primaries ask of the table of sessions, and its notices.
 * Commands are the data of a publish to the tree's command channel, so ordering, retries and edges need
 * nothing new. Notices are messages in one channel of the tree for each worker, which reads them with a
 * cursor. Both are a run of entries in msgpack: a type, and the fields that command.c lists for it. */
#ifndef DUN_STORE_SESSIONS_COMMAND_H
#define DUN_STORE_SESSIONS_COMMAND_H

#include "base/limits.h"
#include "base/mp.h"

enum { SESSION_CLIENT_MAX = 1024 /* bytes of a client id */ };

/* The numbers are in logs and files. */
enum session_entry_type {
    /* Gives the session of `user` and `client` to the connection in the publish's fence. */
    SESSION_ATTACH = 1,
    SESSION_DETACH, /* ends `conn`; it may be repeated */
    SESSION_RETIRE, /* lets the primary end all connections of `worker` */
    /* notices */
    SESSION_TAKEN_OVER, /* `conn` has lost its session to another connection */
    SESSION_RETIRED,    /* all connections of the worker have ended, or soon will */
    SESSION_ENTRY_TYPES
};

enum session_flag {
    SESSION_WITH_WILL = 1 /* DETACH: the will is published, and not discarded */
};

struct session_entry {
    enum session_entry_type type;
    uint64_t conn, worker; /* random ids, never 0 */
    uint64_t flags;
    struct dun_slice peer, user, client;
    struct dun_slice will; /* an encoded publish (store/op.h) to the same tree, or empty */
};

void session_entry_write(struct dun_buf *b, const struct session_entry *e);
/* Returns false at the end, or if the entry is malformed; mp_at_end() tells which. */
bool session_entry_read(struct mp_reader *r, struct session_entry *out);

/* Returns the channel for the notices of @worker, or with 0 the command channel. @root is "@NAME:". */
struct dun_slice session_channel(struct dun_slice root, uint64_t worker, char out[DUN_CHANNEL_MAX]);

#endif
