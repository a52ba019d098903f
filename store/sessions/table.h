/* store/sessions/table.h: the records of a group's sessions. Only the files of store/ may include this.
 * (1) A record is found by its key, which is its tree, user and client id, and by its connection's id.
 * (2) A record with a connection is in the list of its owner, which is the worker that serves it. An owner
 *     has at least one. A record without a connection keeps the id of its last, and has a state.
 * (3) All but the fields marked local is logical state, and session_table_bytes() counts towards state_memory.
 * session_table_check() asserts (2) and the bytes. */
#ifndef DUN_STORE_SESSIONS_TABLE_H
#define DUN_STORE_SESSIONS_TABLE_H

#include "store/pattern.h"
#include "store/sessions/state.h"
#include "store/sessions/users.h"
#include "store/store.h"

enum { SESSION_HASH_KEY_BYTES = 16 };

struct session_owner {
    struct dun_map_node node;
    struct dun_list records;
    uint64_t worker, boot;
    struct dun_blob *events; /* the channel for those of its records that have events */
    uint64_t alive_ms;       /* local: when this peer, as the primary, last took it for alive */
    bool retired;
    bool is_ghost; /* local: it has had a connection before the tree's epoch began; see clean.h */
    char peer[DUN_NAME_MAX + 1];
};

struct session_key {
    struct dun_slice root, user, client;
};

struct session_record {
    struct dun_map_node by_key;
    struct dun_map_node by_conn; /* its hash is the connection's id */
    struct dun_list_node in_owner;
    struct session_owner *owner; /* NULL: it has no connection */
    struct session_state *state; /* may be NULL */
    struct session_user *user;
    struct dun_blob *will; /* NULL: none */
    uint64_t number;       /* of the connection's last publish or command */
    uint32_t exempt_bytes; /* see session_count_exempt() */
    uint16_t user_len, client_len;
    uint8_t root_len;
    bool has_events; /* the beginning of its connection was announced, so its end will be */
    uint8_t key[];
};

struct session_table {
    uint8_t hash_key[SESSION_HASH_KEY_BYTES];
    struct dun_map by_key, by_conn, owners;
    struct session_states states;
    struct session_users users;
    struct dun_list routes; /* see route_table.h */
    uint64_t bytes;         /* of the records and their wills */
    uint64_t exempt_bytes;  /* of all records */
    uint64_t judged_ms;     /* local: the last store_sessions_clean() */
};

struct session_table *session_table_create(const uint8_t hash_key[SESSION_HASH_KEY_BYTES]);
void session_table_destroy(struct session_table *t);     /* NULL is fine */
void session_table_mark_ghosts(struct session_table *t); /* a new epoch begins; NULL is fine */
/* @value_bytes: what its users hold in values. */
void session_table_check(const struct session_table *t, uint64_t value_bytes);

static inline uint64_t session_table_bytes(const struct session_table *t)
{
    return t == NULL ? 0 : t->bytes + t->states.bytes;
}

/* Counts again how much of @r is exempt by (5) of store/state_memory.h. Call it once a connected session
 * has changed. @r may be NULL. */
void session_count_exempt(struct session_table *t, struct session_record *r);

uint64_t session_record_cost(struct session_key key);

static inline bool session_key_is_valid(struct session_key key)
{
    return key.root.len != 0 && key.root.len == pattern_root_len(key.root) &&
           key.root.len <= DUN_NAME_MAX + 1 && key.user.len <= UINT16_MAX && key.client.len != 0 &&
           key.client.len <= SESSION_CLIENT_MAX;
}

struct session_key session_key_of(const struct session_record *r);
struct session_record *session_find(const struct session_table *t, struct session_key key);
/* @t may be NULL. */
struct session_record *session_of_conn(const struct session_table *t, uint64_t conn);
/* Neither @key nor @conn may be in the table. */
struct session_record *session_add(struct session_table *t, struct session_key key, uint64_t conn);
void session_remove(struct session_table *t, struct session_record *r);
void session_set_conn(struct session_table *t, struct session_record *r, uint64_t conn);
/* Adds the owner if it is new. Returns false, and changes nothing, if @peer is no valid name. */
bool session_set_owner(struct session_table *t, struct session_record *r, uint64_t worker,
                       uint64_t boot, struct dun_slice peer);
void session_leave_owner(struct session_table *t, struct session_record *r);
/* Returns true if @will is empty, or a plain publish to the tree @root. */
bool session_will_is_valid(struct dun_slice root, struct dun_slice will);
/* Returns true if @channel is an ordinary one in the tree @root. */
bool session_events_are_valid(struct dun_slice root, struct dun_slice channel);
void session_set_events(struct session_record *r, struct dun_slice channel); /* it is connected */
void session_set_will(struct session_table *t, struct session_record *r, struct dun_slice will);

/* Returns the state of @r, which it creates if there is none. */
struct session_state *session_state_of(struct session_table *t, struct session_record *r);
void session_schedule(struct session_table *t, struct session_record *r); /* it has no connection */
/* Returns the share that @r would join with @filter, or NULL if there is none. */
struct session_share *session_find_share(const struct session_table *t,
                                         const struct session_record *r, struct dun_slice filter);
/* Adds the subscription of a SUBSCRIBE entry, and makes it a member if it names a share.
 * Errors: DUN_E_MALFORMED. */
dun_err session_add_sub(struct session_table *t, struct session_record *r,
                        const struct session_entry *e, struct session_sub **out) DUN_MUST_USE;
/* Tells the backlogs what @sub, or its share, is owed. Call it after its QoS or a position has changed. */
void session_claim(const struct session_table *t, struct session_sub *sub);

/* An order of a share's members that does not depend on how a peer got its copy. */
static inline bool session_member_precedes(const struct session_sub *a, const struct session_sub *b)
{
    uint64_t x = a->state->record->by_conn.hash, y = b->state->record->by_conn.hash;
    return x != y ? x < y : a->id < b->id;
}

/* ---- the SESSION records of stream.h ---- */

struct session_sink {
    struct dun_buf *(*next)(void *ctx); /* returns the buffer for one more record */
    void *ctx;
};

void session_table_write(const struct session_table *t,
                         const struct session_sink *to); /* NULL is fine */
/* These records follow the others. They are not in the digest. NULL is fine. */
void session_table_write_ghosts(const struct session_table *t, const struct session_sink *to);
/* @epoch is the tree's. Returns false if the record is malformed. */
bool session_read(struct mp_reader *in, struct session_table *t, uint64_t epoch);
uint64_t session_table_digest(const struct session_table *t); /* 0 for NULL, or an empty one */

#endif
