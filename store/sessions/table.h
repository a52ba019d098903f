/* store/sessions/table.h: the records of a group's sessions. Only the files of store/ may include this.
 * (1) A record is found by its key, which is its tree, user and client id, and by its connection's id.
 * (2) A record with a connection is in the list of its owner, which is the worker that serves it. An owner
 *     has at least one.
 * (3) All but the fields marked local is logical state, and `bytes` counts towards state_memory.
 * session_table_check() asserts (2) and the bytes. */
#ifndef DUN_STORE_SESSIONS_TABLE_H
#define DUN_STORE_SESSIONS_TABLE_H

#include "base/map.h"
#include "store/sessions/command.h"
#include "store/store.h"

enum { SESSION_HASH_KEY_BYTES = 16 };

struct session_owner {
    struct dun_map_node node;
    struct dun_list records;
    uint64_t worker, boot;
    uint64_t alive_ms; /* local: when this peer, as the primary, last took it for alive */
    bool retired;
    char peer[DUN_NAME_MAX + 1];
};

struct session_key {
    struct dun_slice root, user, client;
};

struct session_record {
    struct dun_map_node by_key;
    struct dun_map_node by_conn; /* its hash is the connection's id */
    struct dun_list_node in_owner;
    struct session_owner *owner;
    struct dun_blob *will; /* NULL: none */
    uint64_t number;       /* of the connection's last publish or command */
    uint16_t user_len, client_len;
    uint8_t root_len;
    uint8_t key[];
};

struct session_table {
    uint8_t hash_key[SESSION_HASH_KEY_BYTES];
    struct dun_map by_key, by_conn, owners;
    uint64_t bytes;
    uint64_t judged_ms; /* local: the last store_sessions_clean() */
};

struct session_table *session_table_create(const uint8_t hash_key[SESSION_HASH_KEY_BYTES]);
void session_table_destroy(struct session_table *t); /* NULL is fine */
void session_table_check(const struct session_table *t);

bool session_key_is_valid(struct session_key key);
struct session_key session_key_of(const struct session_record *r);
struct session_record *session_find(const struct session_table *t, struct session_key key);
/* @t may be NULL. */
struct session_record *session_of_conn(const struct session_table *t, uint64_t conn);
/* Neither @key nor @conn may be in the table. */
struct session_record *session_add(struct session_table *t, struct session_key key, uint64_t conn);
void session_remove(struct session_table *t, struct session_record *r);
/* Adds the owner if it is new. Returns false, and changes nothing, if @peer is no valid name. */
bool session_set_owner(struct session_table *t, struct session_record *r, uint64_t worker,
                       uint64_t boot, struct dun_slice peer);
void session_leave_owner(struct session_table *t, struct session_record *r);
/* Returns true if @will is empty, or a plain publish to the tree @root. */
bool session_will_is_valid(struct dun_slice root, struct dun_slice will);
void session_set_will(struct session_table *t, struct session_record *r, struct dun_slice will);

/* ---- the SESSION records of stream.h ---- */

void session_write(struct dun_buf *b, const struct session_record *r);
bool session_read(struct mp_reader *in, struct session_table *t); /* false: it is malformed */
uint64_t session_table_digest(const struct session_table *t);     /* 0 for NULL, or an empty one */

#endif
