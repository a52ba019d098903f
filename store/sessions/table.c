/* store/sessions/table.c: see the header. */
#include "store/sessions/table.h"

#include "base/alloc.h"
#include "base/assert.h"
#include "base/name.h"
#include "store/internal_channels.h"
#include "store/pattern.h"
#include "store/sessions/route_table.h"
#include "store/sessions/rules.h"

#include <sodium.h>

static size_t record_size(struct session_key key)
{
    return sizeof(struct session_record) + key.root.len + key.user.len + key.client.len;
}

uint64_t session_record_cost(struct session_key key)
{
    return session_cost(SESSION_RECORD_BYTES + key.root.len + key.user.len + key.client.len);
}

static uint64_t record_cost(const struct session_record *r)
{
    return session_record_cost(session_key_of(r));
}

static uint64_t will_cost(const struct session_record *r)
{
    return session_will_cost(dun_blob_text(r->will));
}

static void charge_record(struct session_table *t, const struct session_record *r, uint64_t before,
                          uint64_t after)
{
    t->bytes = t->bytes - before + after;
    session_user_charge(r->user, before, after);
}

static uint64_t exempt_cost(const struct session_record *r)
{
    const struct session_state *s = r->state;
    if (r->owner == NULL) return 0;
    uint64_t bytes = dun_blob_text(r->will).len <= SESSION_SMALL_WILL_MAX ? will_cost(r) : 0;
    if (s == NULL) return bytes + record_cost(r);
    if (s->expiry_s != 0) return bytes;
    for (uint32_t i = 0; i < s->sub_count && i < SESSION_FEW_SHARES; i++)
        bytes += session_sub_cost(session_sub_filter(s->subs[i])) +
                 (s->subs[i]->share != NULL ? SESSION_SHARE_COST : 0);
    return bytes + record_cost(r) + SESSION_STATE_COST;
}

void session_count_exempt(struct session_table *t, struct session_record *r)
{
    if (r == NULL) return;
    t->exempt_bytes -= r->exempt_bytes;
    r->exempt_bytes = (uint32_t)exempt_cost(r);
    t->exempt_bytes += r->exempt_bytes;
}

/* ---- keys ---- */

struct session_key session_key_of(const struct session_record *r)
{
    const uint8_t *user = r->key + r->root_len;
    return (struct session_key){dun_slice(r->key, r->root_len), dun_slice(user, r->user_len),
                                dun_slice(user + r->user_len, r->client_len)};
}

static uint64_t hash_key(const struct session_table *t, struct session_key key)
{
    uint64_t user, client;
    crypto_shorthash((unsigned char *)&user, key.user.data, key.user.len, t->hash_key);
    crypto_shorthash((unsigned char *)&client, key.client.data, key.client.len, t->hash_key);
    return 3 * user + client;
}

static bool has_key(const struct dun_map_node *node, const void *wanted)
{
    const struct session_key *a = wanted;
    struct session_key b = session_key_of(DUN_CONTAINER(node, struct session_record, by_key));
    return dun_slice_eq(a->client, b.client) && dun_slice_eq(a->user, b.user) &&
           dun_slice_eq(a->root, b.root);
}

struct session_record *session_find(const struct session_table *t, struct session_key key)
{
    return DUN_ITEM(dun_map_find(&t->by_key, hash_key(t, key), has_key, &key),
                    struct session_record, by_key);
}

struct session_record *session_of_conn(const struct session_table *t, uint64_t conn)
{
    if (t == NULL) return NULL;
    return DUN_ITEM(dun_map_get(&t->by_conn, conn), struct session_record, by_conn);
}

/* ---- records ---- */

struct session_record *session_add(struct session_table *t, struct session_key key, uint64_t conn)
{
    DUN_ASSERT(session_key_is_valid(key) && dun_map_get(&t->by_conn, conn) == NULL);
    struct session_record *r = dun_calloc(1, record_size(key));
    r->root_len = (uint8_t)key.root.len;
    r->user_len = (uint16_t)key.user.len;
    r->client_len = (uint16_t)key.client.len;
    memcpy(r->key, key.root.data, key.root.len);
    if (key.user.len != 0) memcpy(r->key + key.root.len, key.user.data, key.user.len);
    memcpy(r->key + key.root.len + key.user.len, key.client.data, key.client.len);
    dun_map_insert(&t->by_key, &r->by_key, hash_key(t, key));
    dun_map_insert(&t->by_conn, &r->by_conn, conn);
    r->user = session_user_of(&t->users, key.user);
    charge_record(t, r, 0, record_cost(r));
    return r;
}

void session_remove(struct session_table *t, struct session_record *r)
{
    session_leave_owner(t, r);
    if (r->state != NULL) session_state_destroy(&t->states, r->state);
    session_set_will(t, r, dun_slice("", 0));
    dun_map_remove(&t->by_key, &r->by_key);
    dun_map_remove(&t->by_conn, &r->by_conn);
    charge_record(t, r, record_cost(r), 0);
    dun_free(r);
}

void session_set_conn(struct session_table *t, struct session_record *r, uint64_t conn)
{
    dun_map_remove(&t->by_conn, &r->by_conn);
    dun_map_insert(&t->by_conn, &r->by_conn, conn);
    r->number = 0;
}

bool session_set_owner(struct session_table *t, struct session_record *r, uint64_t worker,
                       uint64_t boot, struct dun_slice peer)
{
    DUN_ASSERT(r->owner == NULL);
    if (!dun_name_ok(peer)) return false;
    /* A peer may take a new boot id while its workers run. */
    r->owner = DUN_ITEM(dun_map_get(&t->owners, worker ^ boot), struct session_owner, node);
    if (r->owner == NULL) {
        r->owner = dun_calloc(1, sizeof *r->owner);
        r->owner->worker = worker;
        r->owner->boot = boot;
        memcpy(r->owner->peer, peer.data, peer.len);
        dun_map_insert(&t->owners, &r->owner->node, worker ^ boot);
    }
    dun_list_append(&r->owner->records, &r->in_owner);
    return true;
}

void session_leave_owner(struct session_table *t, struct session_record *r)
{
    if (r->owner == NULL) return;
    dun_list_remove(&r->in_owner);
    if (dun_list_empty(&r->owner->records)) {
        dun_map_remove(&t->owners, &r->owner->node);
        dun_blob_unref(r->owner->events);
        dun_free(r->owner);
    }
    r->owner = NULL;
    r->has_events = false;
    session_count_exempt(t, r);
}

bool session_will_is_valid(struct dun_slice root, struct dun_slice will)
{
    struct store_op op;
    if (will.len == 0) return true;
    return store_op_decode(will, &op) == DUN_OK && op.type == STORE_OP_PUBLISH &&
           !store_fence_is_set(&op.publish.options.fence) &&
           dun_slice_eq(root,
                        dun_slice(op.publish.channel.data, pattern_root_len(op.publish.channel)));
}

bool session_events_are_valid(struct dun_slice root, struct dun_slice channel)
{
    return channel.len <= DUN_CHANNEL_MAX && pattern_kind_of(channel) == PATTERN_NONE &&
           !store_is_session_channel(channel) &&
           dun_slice_eq(root, dun_slice(channel.data, pattern_root_len(channel)));
}

void session_set_events(struct session_record *r, struct dun_slice channel)
{
    r->has_events = true;
    if (!dun_slice_eq(dun_blob_text(r->owner->events), channel))
        dun_blob_set(&r->owner->events, channel);
}

void session_set_will(struct session_table *t, struct session_record *r, struct dun_slice will)
{
    charge_record(t, r, will_cost(r), session_will_cost(will));
    dun_blob_set(&r->will, will);
}

/* ---- states ---- */

struct session_state *session_state_of(struct session_table *t, struct session_record *r)
{
    if (r->state == NULL) r->state = session_state_create(&t->states, r);
    return r->state;
}

void session_schedule(struct session_table *t, struct session_record *r)
{
    struct session_state *s = r->state;
    uint32_t wait_s = r->will != NULL ? session_will_wait_s(s) : s->expiry_s;
    dun_min_heap_set(&t->states.heap, &s->due, s->left_ms + wait_s * 1000ULL);
}

/* The key of a share has its filter in place of a client id. */
static bool is_share_of(const struct dun_map_node *node, const void *wanted)
{
    const struct session_key *a = wanted;
    const struct session_share *share = DUN_CONTAINER(node, struct session_share, node);
    const struct session_sub *any =
        DUN_CONTAINER(share->members.head.next, struct session_sub, in_share);
    struct session_key b = session_key_of(any->state->record);
    return dun_slice_eq(a->client, session_sub_filter(any)) && dun_slice_eq(a->user, b.user) &&
           dun_slice_eq(a->root, b.root);
}

struct session_share *session_find_share(const struct session_table *t,
                                         const struct session_record *r, struct dun_slice filter)
{
    if (!dun_slice_starts(filter, SESSION_SHARE_PREFIX)) return NULL;
    struct session_key key = session_key_of(r);
    key.client = filter;
    return DUN_ITEM(dun_map_find(&t->states.shares, hash_key(t, key), is_share_of, &key),
                    struct session_share, node);
}

dun_err session_add_sub(struct session_table *t, struct session_record *r,
                        const struct session_entry *e, struct session_sub **out)
{
    struct session_key key = session_key_of(r);
    key.client = e->filter;
    bool is_shared = dun_slice_starts(e->filter, SESSION_SHARE_PREFIX);
    uint64_t hash = is_shared ? hash_key(t, key) : 0;
    struct session_share *share = session_find_share(t, r, e->filter);
    *out = session_sub_add(&t->states, session_state_of(t, r), e);
    if (*out == NULL) return DUN_E_MALFORMED;
    if (is_shared) session_share_join(&t->states, share, hash, *out);
    session_claim(t, *out);
    return DUN_OK;
}

void session_claim(const struct session_table *t, struct session_sub *sub)
{
    struct session_share *share = sub->share;
    struct backlog_claim *claim = share != NULL ? &share->claim : &sub->claim;
    struct dun_slice filter = session_sub_filter(sub);
    bool is_owed = session_sub_is_owed(sub);
    uint64_t seq = share != NULL ? session_share_lowest_seq(share) : sub->seq;
    if (share != NULL) {
        share->claimants = share->claimants - sub->is_claimant + is_owed;
        sub->is_claimant = is_owed;
        is_owed = share->claimants != 0;
        const struct dun_min_node *oldest = dun_min_heap_at(&share->pending, 0);
        if (RULE_IF(CLAIM_COVERS_PENDING, oldest != NULL) && oldest->key <= seq)
            seq = oldest->key - 1;
        (void)dun_slice_take(&filter, '/'); /* the prefix, and then the share's name */
        (void)dun_slice_take(&filter, '/');
    }
    claim->owner = share != NULL ? (void *)share : sub->state;
    if (is_owed)
        backlog_claim_set(t->states.backlogs, claim, session_key_of(sub->state->record).root,
                          filter, seq, false);
    else
        backlog_claim_drop(t->states.backlogs, claim);
}

/* ---- the table ---- */

struct session_table *session_table_create(const uint8_t hash_key[SESSION_HASH_KEY_BYTES])
{
    struct session_table *t = dun_calloc(1, sizeof *t);
    memcpy(t->hash_key, hash_key, sizeof t->hash_key);
    t->users.hash_key = t->hash_key;
    return t;
}

void session_table_destroy(struct session_table *t)
{
    if (t == NULL) return;
    DUN_MAP_EACH (r, &t->by_conn, struct session_record, by_conn)
        session_remove(t, r);
    session_routes_destroy(t);
    DUN_ASSERT(t->bytes == 0 && t->owners.count == 0);
    session_states_deinit(&t->states);
    session_users_deinit(&t->users);
    dun_map_deinit(&t->by_key);
    dun_map_deinit(&t->by_conn);
    dun_map_deinit(&t->owners);
    dun_free(t);
}

void session_table_mark_ghosts(struct session_table *t)
{
    if (t == NULL) return;
    DUN_MAP_EACH (o, &t->owners, struct session_owner, node)
        o->is_ghost = true;
}

void session_table_check(const struct session_table *t, uint64_t value_bytes)
{
    uint64_t bytes = 0, exempt = 0, owned = 0;
    if (t == NULL) return;
    DUN_MAP_EACH (r, &t->by_conn, const struct session_record, by_conn) {
        bytes += record_cost(r) + will_cost(r);
        exempt += exempt_cost(r);
        owned += r->owner != NULL;
        DUN_ASSERT((r->owner == NULL) == (r->state != NULL && r->state->due.place != 0));
    }
    DUN_MAP_EACH (o, &t->owners, const struct session_owner, node) {
        DUN_ASSERT(!dun_list_empty(&o->records));
        DUN_LIST_EACH (r, &o->records, const struct session_record, in_owner)
            owned -= r->owner == o;
    }
    for (uint32_t i = 1; i < t->states.heap.count; i++)
        DUN_ASSERT(dun_min_heap_at(&t->states.heap, (i - 1) / 2)->key <=
                   dun_min_heap_at(&t->states.heap, i)->key);
    session_users_check(&t->users);
    DUN_ASSERT(t->users.bytes == session_table_bytes(t) + value_bytes && t->exempt_bytes == exempt);
    DUN_ASSERT(dun_list_empty(&t->states.changed));
    DUN_ASSERT(bytes == t->bytes && owned == 0 && t->by_key.count == t->by_conn.count);
}
