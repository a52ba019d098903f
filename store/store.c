/* store/store.c: see the header. Creation, application of operations, and the readers. */
#include "store/store.h"

#include "base/alloc.h"
#include "base/assert.h"
#include "store/apply.h"
#include "store/backlog/backlog.h"
#include "store/cache.h"
#include "store/defrag.h"
#include "store/deletion.h"
#include "store/group.h"
#include "store/internal_channels.h"
#include "store/pattern.h"
#include "store/pattern/tree.h"
#include "store/pattern/tree_index.h"
#include "store/pattern/tree_rules.h"
#include "store/retention/evict.h"
#include "store/retention/holds.h"
#include "store/retention/retention.h"
#include "store/retention/share.h"
#include "store/rules.h"
#include "store/sessions/apply.h"
#include "store/sessions/route_table.h"
#include "store/sessions/table.h"
#include "store/skips.h"
#include "store/state_memory.h"

enum {
    /* Expired keys, and as many values, that each operation removes: more than it can add. */
    EXPIRE_MAX = 64,
    RELEASE_MAX = 256,         /* acknowledged messages that each operation takes out of backlogs */
    DROP_EXPIRE_MAX = 1 << 14, /* that a DROP removes, for groups without publishes */
    STATE_SHARE = 4
};

static dun_err check_namespaces(const struct store_namespace *list, uint32_t count)
{
    bool has_default = false;
    if (count == 0 || count > STORE_NAMESPACES_MAX) return DUN_E_CONFIG;
    for (uint32_t i = 0; i < count; i++) {
        if (memchr(list[i].name, '\0', sizeof list[i].name) == NULL) return DUN_E_CONFIG;
        if (list[i].history_size > DUN_HISTORY_SIZE_MAX) return DUN_E_CONFIG;
        if (list[i].name[0] == '\0') has_default = true;
        for (uint32_t k = 0; k < i; k++)
            if (strcmp(list[i].name, list[k].name) == 0) return DUN_E_CONFIG;
    }
    return has_default ? DUN_OK : DUN_E_CONFIG;
}

_Static_assert(STORE_NS_NONE <= UINT8_MAX, "a channel names its namespace in a byte");

static void find_limited(struct store *s)
{
    s->limited_count = s->namespace_count;
    while (s->limited_count != 0 && s->namespaces[s->limited_count - 1].max_memory == 0)
        s->limited_count--;
}

dun_err store_create(struct store **out, const struct store_config *c)
{
    if (c->group_count == 0 || c->group_count > DUN_GROUPS_MAX) return DUN_E_CONFIG;
    if (c->feed_count > DUN_GROUPS_MAX - c->group_count) return DUN_E_CONFIG;
    if (c->keys_max > DUN_IDEMPOTENCY_PER_GROUP_MAX || c->channels_max > DUN_CHANNELS_PER_GROUP_MAX)
        return DUN_E_CONFIG;
    if (c->origins_max > STORE_ORIGINS_MAX) return DUN_E_CONFIG;
    dun_err e = check_namespaces(c->namespaces, c->namespace_count);
    if (e != DUN_OK) return e;
    struct store *s = dun_calloc(1, sizeof *s);
    s->adds_namespaces = c->adds_namespaces;
    s->replicated_count = c->group_count;
    s->group_count = c->group_count + c->feed_count;
    s->namespace_count = c->namespace_count;
    s->namespaces = dun_calloc(STORE_NAMESPACES_MAX, sizeof *s->namespaces);
    memcpy(s->namespaces, c->namespaces, c->namespace_count * sizeof *s->namespaces);
    s->max_memory = c->max_memory;
    s->state_memory = c->state_memory != 0 ? c->state_memory : c->max_memory / STATE_SHARE;
    s->state_is_hard = c->state_memory != 0;
    s->keys_max = c->keys_max != 0 ? c->keys_max : DUN_IDEMPOTENCY_PER_GROUP_MAX;
    s->key_window_ms = DUN_IDEMPOTENCY_TTL_MS;
    s->channels_max = c->channels_max != 0 ? c->channels_max : DUN_CHANNELS_PER_GROUP_MAX;
    s->origins_max = c->origins_max != 0 ? c->origins_max : STORE_ORIGINS_MAX;
    memcpy(s->hash_key, c->hash_key, sizeof s->hash_key);
    s->guard = c->guard;
    s->groups = dun_calloc(s->group_count, sizeof *s->groups);
    for (uint32_t i = 0; i < s->group_count; i++) {
        store_group_init(&s->groups[i], s->namespace_count);
        store_share_count_in(&s->groups[i], s->uses);
    }
    find_limited(s);
    *out = s;
    return DUN_OK;
}

static void release_derived(struct store *s)
{
    while (s->derived_count != 0)
        store_msg_unref(s->derived[--s->derived_count]);
}

void store_destroy(struct store *s)
{
    if (s == NULL) return;
    store_msg_unref(s->last);
    release_derived(s);
    dun_free(s->derived);
    for (uint32_t i = 0; i < s->group_count; i++)
        store_group_deinit(&s->groups[i]);
    while (!dun_slist_empty(&s->discarded))
        store_group_free_discarded(s);
    store_tombstones_deinit(&s->tombstones);
    dun_free(s->groups);
    dun_free(s->namespaces);
    dun_free(s);
}

/* s->namespace_count if there is none. */
static uint32_t namespace_index(const struct store *s, const char *name)
{
    uint32_t i = 0;
    while (i < s->namespace_count && strcmp(s->namespaces[i].name, name) != 0)
        i++;
    return i;
}

dun_err store_set_namespaces(struct store *s, const struct store_namespace *list, uint32_t count)
{
    uint32_t total = s->namespace_count;
    dun_err e = check_namespaces(list, count);
    if (e != DUN_OK) return e;
    for (uint32_t i = 0; i < count; i++)
        total += namespace_index(s, list[i].name) == s->namespace_count;
    if (total > STORE_NAMESPACES_MAX) return DUN_E_CONFIG;
    for (uint32_t i = 0; i < count; i++) {
        uint32_t index = namespace_index(s, list[i].name);
        struct store_namespace *ns = &s->namespaces[index];
        bool added = index == s->namespace_count;
        s->namespace_count += added;
        if (added || list[i].history_size < ns->history_size ||
            list[i].history_ttl_ms < ns->history_ttl_ms)
            s->shrinks++;
        *ns = list[i];
        for (uint32_t group = 0; group < s->group_count; group++)
            s->groups[group].shares[index].history_size = ns->history_size;
    }
    find_limited(s);
    return DUN_OK;
}

void store_set_current(struct store *s, bool is_current)
{
    s->is_current = is_current;
}

/* The message of @op, without a position. It lives until the next operation. */
static struct store_msg *create_message(struct store *s, const struct store_group *g,
                                        const struct store_op *op, struct dun_blob *body)
{
    struct store_payload payload = {op->publish.data, op->publish.tags, op->publish.info};
    struct store_msg *m = store_msg_create(op->publish.channel, payload, body);
    m->time_ms = g->clock_ms;
    s->last = m;
    return m;
}

/* As create_message(), for the deletion of a value that has expired in a tree; see (2) of deletion.h. */
static struct store_msg *create_lapse(struct store *s, const struct store_group *g,
                                      const struct store_op *op)
{
    struct dun_buf tags = {0};
    dun_buf_str(&tags, STORE_DELETION_TAGS);
    store_envelope_write(&tags, &(struct store_envelope){.flags = STORE_ENVELOPE_LAPSED});
    struct store_op marked = *op;
    marked.publish.tags = dun_buf_view(&tags);
    struct store_msg *m = create_message(s, g, &marked, NULL);
    dun_buf_deinit(&tags);
    return m;
}

/* Gives @c the message of @op, with the next seq. */
static void append(struct store *s, struct store_group *g, struct store_channel *c,
                   const struct store_op *op, struct dun_blob *body)
{
    bool lapses =
        c->in_tree && op->request == 0 && dun_slice_is(op->publish.tags, STORE_DELETION_TAGS);
    struct store_msg *m = lapses ? create_lapse(s, g, op) : create_message(s, g, op, body);
    m->prev_seq = c->seq;
    m->seq = (c->in_tree ? tree_head(g) : c->seq) + 1;
    if (c->in_tree && c->seq == 0) {
        m->prev_seq = tree_forgotten(s, g, op->publish.channel);
        m->prev_guessed = true;
    }
    m->epoch = store_group_channel_epoch(g, c);
    store_group_append(s, g, c, m);
    tree_index_update(c);
    const struct store_publish_options *o = &op->publish.options;
    if (o->version != 0)
        store_version_set(&g->versions, c, (struct store_version){o->version, o->version_epoch});
    if (o->keep)
        store_share_set_value(g, c, m, o->value_ttl_ms);
    else if (c->valued && (!c->in_tree || RULE_IF(DELETION_ENDS_VALUE, store_msg_deletes(m))))
        store_share_set_value(g, c, NULL, 0);
}

/* Who publishes a message, as far as state_memory.h needs to know. */
struct publisher {
    const struct store_publish_options *options; /* for a will, those of the commands */
    struct dun_slice user;                       /* counts only if the options have a limit */
    bool is_will;
};

enum value_verdict { VALUE_CHARGED, VALUE_KEEPS_USER, VALUE_REFUSED };

/* @c is NULL for a new channel. */
static enum value_verdict judge_value(const struct store_group *g, const struct store_channel *c,
                                      const struct store_op *op, const struct publisher *by)
{
    size_t payload = op->publish.data.len + op->publish.tags.len + op->publish.info.len;
    uint64_t before = c == NULL ? 0 : store_value_bytes(&g->values, c);
    uint64_t after = store_value_cost(op->publish.channel.len, payload);
    /* A refused user takes over no charge, or the earlier user could fill the state again and again. */
    if (after <= before)
        return store_state_admits(g, by->options, by->user, STORE_GROWTH_VALUE, 1)
                   ? VALUE_CHARGED
                   : VALUE_KEEPS_USER;
    enum store_growth growth = STORE_GROWTH_VALUE;
    if (by->is_will) growth = before == 0 ? STORE_GROWTH_WILL_VALUE : STORE_GROWTH_WILL_UPDATE;
    return store_state_admits(g, by->options, by->user, growth, after - before) ? VALUE_CHARGED
                                                                                : VALUE_REFUSED;
}

/* Carries out @verdict for the value that @c has just got. */
static void settle_value(struct store_group *g, struct store_channel *c, enum value_verdict verdict,
                         const struct publisher *by)
{
    /* Only a will is published without room. The earlier value ends too, since it may say "online". */
    if (verdict == VALUE_REFUSED) store_share_set_value(g, c, NULL, 0);
    if (verdict != VALUE_CHARGED || g->sessions == NULL || !c->in_tree) return;
    bool has_user = by->options->fence.limit.bytes_max != 0;
    store_value_charge(&g->values, c,
                       has_user ? session_user_of(&g->sessions->users, by->user) : NULL);
}

static bool is_outdated(struct store_version last, const struct store_publish_options *o)
{
    return o->version != 0 && o->version <= last.number &&
           (o->version_epoch == 0 || o->version_epoch == last.epoch);
}

/* See STORE_REMOVE_PREFIX. */
static void remove_history(const struct store *s, struct store_group *g, const struct store_op *op)
{
    struct dun_slice name = op->publish.data;
    if (!dun_slice_starts(op->publish.channel, STORE_REMOVE_PREFIX)) return;
    struct store_channel *c = store_group_find(g, store_name_hash(s, name), name);
    g->purge_op = g->op;
    if (c == NULL) backlogs_purge(g->backlogs, name);
    if (c == NULL || tree_is_mark(c)) return;
    /* A final deletion stays, or each client that has yet to read it would get a gap. */
    uint32_t kept = c->count != 0 && store_msg_deletes(store_channel_at(c, c->count - 1));
    while (c->count > kept)
        store_retention_pop(g, c, false);
    backlogs_purge(g->backlogs, name);
    store_share_set_value(g, c, NULL, 0);
    if (kept == 0) store_share_queue(g, c, STORE_QUEUE_BARE);
    c->purged = true;
}

static void expire_values(struct store_group *g, uint32_t max)
{
    for (struct store_channel *c;
         max > 0 && (c = store_values_expired(&g->values, g->clock_ms)) != NULL; max--)
        store_share_set_value(g, c, NULL, 0);
}

/* @c may be NULL. */
static bool deletes_nothing(const struct store_group *g, const struct store_channel *c,
                            const struct store_op *op)
{
    if (!dun_slice_is(op->publish.tags, STORE_DELETION_TAGS)) return false;
    return c == NULL || !c->valued ||
           (op->request == 0 &&
            RULE_IF(EXPIRY_SPARES_NEWER, !store_value_is_due(&g->values, c, g->clock_ms)));
}

static void publish_to_log(struct store *s, struct store_group *g, const struct store_op *op,
                           struct dun_blob *body, const struct publisher *by,
                           struct store_result *out)
{
    struct dun_slice name = op->publish.channel;
    uint64_t hash = store_name_hash(s, name);
    struct store_channel *c = store_group_find(g, hash, name);
    if (deletes_nothing(g, c, op)) {
        out->duplicate = true;
        out->seq = STORE_SEQ_SKIPPED;
        out->epoch = g->epoch;
        return;
    }
    out->duplicate =
        c != NULL && is_outdated(store_version_get(&g->versions, c), &op->publish.options);
    enum value_verdict verdict =
        op->publish.options.keep ? judge_value(g, c, op, by) : VALUE_KEEPS_USER;
    if (!out->duplicate && verdict == VALUE_REFUSED && !by->is_will) {
        out->err = DUN_E_STATE_FULL;
        return;
    }
    if (c == NULL) {
        if (g->channels.count >= s->channels_max) {
            out->err = DUN_E_FULL;
            return;
        }
        c = store_group_add(s, g, hash, name);
        struct store_place place = c->in_tree ? (struct store_place){0} : store_place_take(g, name);
        out->created = place.seq == 0;
        c->epoch = place.epoch;
        c->seq = place.seq;
        c->evicted = place.evicted;
    }
    if (!out->duplicate) {
        append(s, g, c, op, body);
        settle_value(g, c, verdict, by);
        remove_history(s, g, op);
        if (dun_slice_starts(name, STORE_CLEAR_VERSIONS_PREFIX)) store_versions_clear(&g->versions);
        out->msg = s->last;
    }
    out->seq = c->seq;
    out->epoch = store_group_channel_epoch(g, c);
}

static void apply_commands(struct store *s, struct store_group *g, const struct store_op *op,
                           struct store_result *out)
{
    struct dun_buf publishes = {0};
    store_group_open_sessions(s, g);
    sessions_apply(g, op, out, &publishes);
    for (struct mp_reader r = mp_reader(dun_buf_view(&publishes)); !mp_at_end(&r);) {
        struct store_op derived;
        struct store_result result = {0};
        dun_err e = store_op_decode(mp_read_bytes(&r, DUN_OP_MAX), &derived);
        DUN_ASSERT(e == DUN_OK);
        struct publisher by = {&op->publish.options, mp_read_bytes(&r, UINT16_MAX), true};
        uint64_t since_ms = mp_read_uint(&r);
        struct dun_slice name = derived.publish.channel;
        if (since_ms != 0 &&
            !sessions_spare_value(g, store_group_find(g, store_name_hash(s, name), name), &derived,
                                  by.user, since_ms))
            continue;
        publish_to_log(s, g, &derived, NULL, &by, &result);
        if (result.msg == NULL) continue;
        if (s->derived_count == s->derived_cap) {
            s->derived_cap = 2 * s->derived_cap + 4;
            s->derived = dun_realloc(s->derived, s->derived_cap * sizeof(struct store_msg *));
        }
        s->derived[s->derived_count++] = s->last;
        s->last = NULL;
    }
    out->derived = s->derived;
    out->derived_count = s->derived_count;
    dun_buf_deinit(&publishes);
}

static bool lacks_earlier(const struct store *s, struct store_group *g,
                          const struct store_chain *chain)
{
    static const struct store_key_id none;
    return chain->is_set && memcmp(&chain->after, &none, sizeof none) != 0 &&
           store_idempotency_find(&g->keys, s->hash_key, &chain->after, g->clock_ms) == NULL;
}

static void apply_publish(struct store *s, struct store_group *g, const struct store_op *op,
                          struct dun_blob *body, struct store_result *out)
{
    struct dun_slice name = op->publish.channel, key = op->publish.key;
    const struct store_fence *fence = &op->publish.options.fence;
    struct store_key_id id;
    struct publisher by = {.options = &op->publish.options};
    if (fence->number != 0) out->err = sessions_admit(g, by.options, &by.user);
    /* The error is a temporary one, because the earlier key may just have expired. */
    if (RULE_IF(CHAIN_HALTS, lacks_earlier(s, g, &by.options->chain))) out->err = DUN_E_OVERLOADED;
    if (out->err != DUN_OK) return;
    if (fence->has_commands) {
        apply_commands(s, g, op, out);
        return;
    }
    if (dun_slice_starts(name, STORE_BARRIER_PREFIX)) {
        store_holds_apply(g, op->publish.data);
        out->tree_head = tree_head(g);
    }
    if (key.len != 0) {
        id = store_key_id(name, key);
        const struct store_key *known =
            store_idempotency_find(&g->keys, s->hash_key, &id, g->clock_ms);
        if (RULE_IF(KEY_REPEATS, known != NULL)) {
            out->duplicate = true;
            out->seq = known->seq;
            out->epoch = known->epoch;
            return;
        }
        if (!store_idempotency_room(&g->keys, s->keys_max, g->clock_ms)) {
            out->err = DUN_E_FULL;
            return;
        }
    }
    if (op->publish.options.skip_history) {
        out->msg = create_message(s, g, op, body);
        store_skips_note(g, name);
        out->seq = STORE_SEQ_SKIPPED;
        out->epoch = g->epoch;
    } else {
        publish_to_log(s, g, op, body, &by, out);
    }
    if (fence->next != 0)
        session_route_imported(g->sessions, fence, out->err);
    else if (fence->packet_id != 0 && out->err == DUN_OK)
        sessions_published(g, fence);
    if (key.len != 0 && (out->msg != NULL || (by.options->chain.is_set && out->err == DUN_OK)))
        store_idempotency_add(&g->keys, s->hash_key, &id, out->seq, out->epoch, g->clock_ms);
}

static void apply_drop(struct store *s, struct store_group *g, const struct store_op *op,
                       struct store_result *out)
{
    bool forgot = store_holds_expire(g, g->epoch + 1);
    for (uint32_t i = 0; i < op->drop.count; i++) {
        struct dun_slice name = op->drop.channels[i];
        struct store_channel *c = store_group_find(g, store_name_hash(s, name), name);
        if (c == NULL || c->active_ms > op->drop.until_ms ||
            RULE_IF(VALUE_KEEPS_CHANNEL, c->valued))
            continue;
        if (c->in_tree)
            tree_drop(s, g, c);
        else
            forgot |= store_group_park(s, g, c, g->epoch + 1);
    }
    if (forgot) g->epoch++;
    out->epoch = g->epoch;
    uint64_t before_ms = op->drop.keys_before_ms;
    store_idempotency_forget(&g->keys, before_ms < g->clock_ms ? before_ms : g->clock_ms);
    store_idempotency_expire(&g->keys, g->clock_ms, DROP_EXPIRE_MAX);
    expire_values(g, DROP_EXPIRE_MAX);
}

static void apply_epoch(struct store_group *g, const struct store_op *op, struct store_result *out)
{
    g->epoch++;
    if (g->epoch < op->epoch.epoch) g->epoch = op->epoch.epoch;
    out->epoch = g->epoch_floor = g->epoch;
    session_table_mark_ghosts(g->sessions);
    out->resync = true;
}

static void apply_new(struct store *s, struct store_group *g, const struct store_op *op,
                      struct dun_blob *body, struct store_result *out)
{
    switch (op->type) {
    case STORE_OP_PUBLISH: apply_publish(s, g, op, body, out); return;
    case STORE_OP_DROP: apply_drop(s, g, op, out); return;
    case STORE_OP_EPOCH: apply_epoch(g, op, out); return;
    case STORE_OP_SEAL: return;
    case STORE_OP_INTENT:
        g->intent.len = 0;
        dun_buf_slice(&g->intent, op->intent);
        return;
    }
    DUN_UNREACHABLE();
}

static dun_err admit(const struct store *s, struct store_group *g, const struct store_op *op,
                     struct store_request_result *position)
{
    if (op->origin == STORE_ORIGIN_BY_ID)
        return store_origins_admit(g->origins, op, s->origins_max, g->clock_ms, position);
    struct store_request **w = &g->requests[op->origin];
    if (*w == NULL) *w = dun_calloc(1, sizeof **w);
    return store_request_check(*w, op->origin_boot, op->request, position);
}

/* Applies @op unless its origin's request table has it. A refused request counts as applied: its
 * origin was told so, and a repeat must not succeed later. */
static void apply_once(struct store *s, struct store_group *g, const struct store_op *op,
                       struct dun_blob *body, struct store_result *out)
{
    if (op->request == 0) {
        apply_new(s, g, op, body, out);
        return;
    }
    struct store_request_result position;
    out->err = admit(s, g, op, &position);
    if (out->err != DUN_OK && !RULE(REQUESTS_COUNT_ONCE)) {
        out->err = DUN_OK;
        apply_new(s, g, op, body, out);
        return;
    }
    if (out->err != DUN_OK) {
        out->seq = position.seq;
        out->epoch = position.epoch;
        return;
    }
    apply_new(s, g, op, body, out);
    position = (struct store_request_result){out->seq, out->epoch};
    if (op->origin == STORE_ORIGIN_BY_ID)
        store_origins_record(g->origins, op, g->clock_ms, position);
    else
        store_request_record(g->requests[op->origin], op->origin_boot, op->request, position);
}

/* @body is NULL, or has the bytes from which @op borrows. */
static void apply_decoded(struct store *s, struct store_group *g, uint64_t time_ms,
                          const struct store_op *op, struct dun_blob *body,
                          struct store_result *out)
{
    *out = (struct store_result){.type = op->type,
                                 .origin = op->origin,
                                 .origin_boot = op->origin_boot,
                                 .request = op->request};
    store_msg_unref(s->last);
    s->last = NULL;
    release_derived(s);
    g->op++;
    if (g->clock_ms < time_ms) g->clock_ms = time_ms;
    if (RULE_IF(OP_LOWERS_TRIM, g->trimmed_ms > g->clock_ms)) g->trimmed_ms = g->clock_ms;
    store_idempotency_expire(&g->keys, g->clock_ms, EXPIRE_MAX);
    expire_values(g, EXPIRE_MAX);
    apply_once(s, g, op, body, out);
    store_origins_expire(g->origins, g->clock_ms);
    backlogs_release(g->backlogs, RELEASE_MAX);
}

static void apply(struct store *s, struct store_group *g, uint64_t time_ms, struct dun_blob *op,
                  struct store_result *out)
{
    struct store_op decoded;
    dun_err e = store_op_decode(dun_blob_slice(op), &decoded);
    DUN_ASSERT(e == DUN_OK);
    apply_decoded(s, g, time_ms, &decoded, op, out);
}

void store_apply_decoded(struct store *s, uint32_t group, uint64_t time_ms,
                         const struct store_op *op, struct store_result *out)
{
    DUN_ASSERT(group < s->replicated_count);
    struct store_use before = store_group_enter(s, group);
    apply_decoded(s, &s->groups[group], time_ms, op, NULL, out);
    store_group_leave(s, group, before);
    store_evict(s);
    store_defrag_after(s, out->msg);
}

void store_apply(struct store *s, uint32_t group, uint64_t time_ms, struct dun_blob *op,
                 struct store_result *out)
{
    DUN_ASSERT(group < s->replicated_count);
    struct store_use before = store_group_enter(s, group);
    apply(s, &s->groups[group], time_ms, op, out);
    store_group_leave(s, group, before);
    store_evict(s);
    store_defrag_after(s, out->msg);
}

void store_group_apply(struct store *s, struct store_group *g, uint64_t time_ms,
                       struct dun_blob *op)
{
    DUN_ASSERT(g->aside);
    struct store_result result;
    apply(s, g, time_ms, op, &result);
}

/* The last value of @c if the history no longer has that message; else NULL. The values of a tree are
 * read only by walks (tree_walk.h). */
static struct store_msg *lone_value(const struct store_group *g, const struct store_channel *c)
{
    bool alone = c->count == 0 && !c->in_tree && RULE(VALUE_OUTLIVES_HISTORY);
    return alone ? store_value_of(&g->values, c) : NULL;
}

struct store_position store_log_position(const struct store *s, uint32_t group,
                                         struct dun_slice channel)
{
    DUN_ASSERT(group < s->group_count);
    const struct store_group *g = &s->groups[group];
    if (group < s->replicated_count && pattern_in_tree(channel) &&
        pattern_kind_of(channel) == PATTERN_NONE)
        return tree_position(s, g, channel);
    const struct store_channel *c = store_group_find(g, store_name_hash(s, channel), channel);
    struct store_place move = store_group_last_move(g, channel);
    uint64_t moved_seq = move.evicted ? 0 : move.seq, stray_seq = move.evicted ? move.seq : 0;
    if (c == NULL) {
        struct store_place place = store_place_find(g, channel);
        if (place.seq == 0 && move.seq != 0) place.epoch = move.epoch;
        return (struct store_position){.epoch = store_group_epoch_now(g, place.epoch),
                                       .seq = place.seq,
                                       .first_seq = place.seq + 1u,
                                       .evicted = place.evicted,
                                       .moved_seq = move.epoch == place.epoch ? moved_seq : 0,
                                       .stray_seq = move.epoch == place.epoch ? stray_seq : 0};
    }
    return (struct store_position){
        .epoch = store_group_channel_epoch(g, c),
        .seq = c->seq,
        .first_seq = lone_value(g, c) != NULL ? c->seq : store_channel_floor(c) + 1,
        .evicted = c->evicted,
        .moved_seq = move.epoch == c->epoch ? moved_seq : 0,
        .stray_seq = move.epoch == c->epoch ? stray_seq : 0};
}

dun_err store_log_read(const struct store *s, uint32_t group, struct dun_slice channel,
                       uint64_t after_seq, struct store_msg **out, uint32_t max, uint32_t *count)
{
    DUN_ASSERT(group < s->group_count);
    const struct store_group *g = &s->groups[group];
    const struct store_channel *c = store_group_find(g, store_name_hash(s, channel), channel);
    *count = 0;
    if (c == NULL)
        return after_seq + 1 < store_log_position(s, group, channel).first_seq ? DUN_E_GONE
                                                                               : DUN_OK;
    struct store_msg *value = lone_value(g, c);
    if (value == NULL || after_seq != value->prev_seq)
        return store_channel_read(c, after_seq, out, max, count);
    if (max != 0) out[(*count)++] = store_msg_ref(value);
    return DUN_OK;
}

uint32_t store_log_read_until(const struct store *s, uint32_t group, struct dun_slice channel,
                              uint64_t last_seq, struct store_msg **out, uint32_t max)
{
    DUN_ASSERT(group < s->group_count);
    const struct store_group *g = &s->groups[group];
    const struct store_channel *c = store_group_find(g, store_name_hash(s, channel), channel);
    if (c == NULL || max == 0) return 0;
    struct store_msg *value = lone_value(g, c);
    if (value == NULL || last_seq < value->seq)
        return store_channel_read_until(c, last_seq, out, max);
    out[0] = store_msg_ref(value);
    return 1;
}

bool store_epoch_continues(const struct store *s, uint32_t group, struct dun_slice channel,
                           uint64_t epoch)
{
    const struct store_group *g = &s->groups[group];
    if (epoch == 0 || RULE_IF(EPOCH_ENDS_POSITIONS, epoch < g->epoch_floor)) return false;
    return RULE_IF(EMPTY_POSITION_MOVES, epoch < store_log_position(s, group, channel).epoch) &&
           !store_parked_may_have_forgotten(&g->parked, store_place_key(channel), epoch);
}

uint64_t store_ask_hold(const struct store *s, uint32_t group, struct dun_slice channel,
                        struct dun_buf *requests)
{
    const struct store_group *g = &s->groups[group];
    if (!store_needs_holds(s, group) || pattern_in_tree(channel)) return 0;
    return store_holds_ask(s, g, channel, store_group_find(g, store_name_hash(s, channel), channel),
                           requests);
}

struct dun_slice store_group_intent(const struct store *s, uint32_t group)
{
    DUN_ASSERT(group < s->replicated_count);
    return dun_buf_view(&s->groups[group].intent);
}

uint64_t store_group_first_epoch(const struct store *s, uint32_t group)
{
    DUN_ASSERT(group < s->group_count);
    return s->groups[group].epoch_floor;
}

uint64_t store_last_request(const struct store *s, uint32_t group, uint32_t origin, uint64_t boot)
{
    DUN_ASSERT(group < s->group_count && origin <= STORE_ORIGIN_BY_ID);
    if (origin == STORE_ORIGIN_BY_ID) return store_origins_last(s->groups[group].origins, boot);
    const struct store_request *w = s->groups[group].requests[origin];
    return w != NULL && w->boot == boot ? w->max : 0;
}

bool store_has_request(const struct store *s, uint32_t group, uint32_t origin, uint64_t boot,
                       uint64_t request)
{
    DUN_ASSERT(group < s->group_count && origin <= STORE_ORIGIN_BY_ID);
    if (origin == STORE_ORIGIN_BY_ID) return request <= store_last_request(s, group, origin, boot);
    const struct store_request *w = s->groups[group].requests[origin];
    struct store_request_result result;
    return w != NULL && store_request_check(w, boot, request, &result) != DUN_OK;
}

uint64_t store_group_epoch(const struct store *s, uint32_t group)
{
    DUN_ASSERT(group < s->group_count);
    return s->groups[group].epoch;
}

uint64_t store_tree_head(const struct store *s, uint32_t group)
{
    return tree_head(&s->groups[group]);
}

int64_t store_lag_ms(const struct store *s, uint32_t group)
{
    if (group >= s->replicated_count) return 0;
    return atomic_load_explicit(&s->lags_ms[group], memory_order_relaxed);
}

void store_set_lag(struct store *s, uint32_t group, int64_t lag_ms)
{
    DUN_ASSERT(group < s->replicated_count);
    atomic_store_explicit(&s->lags_ms[group], lag_ms, memory_order_relaxed);
}

uint64_t store_group_clock(const struct store *s, uint32_t group)
{
    DUN_ASSERT(group < s->group_count);
    return s->groups[group].clock_ms;
}

uint64_t store_group_generation(const struct store *s, uint32_t group)
{
    DUN_ASSERT(group < s->group_count);
    return s->groups[group].generation;
}

static void find_fullest_tree(const struct store *s, struct store_stats *out)
{
    for (const struct store_group *g = s->groups; g < s->groups + s->replicated_count; g++) {
        const struct store_channel *c = tree_index_any(&g->tree);
        if (c == NULL || g->channels.count <= out->tree_channels) continue;
        out->tree_channels = g->channels.count;
        memset(out->tree, 0, sizeof out->tree);
        if (c->ns != STORE_NS_NONE) memcpy(out->tree, s->namespaces[c->ns].name, sizeof out->tree);
    }
}

void store_stats(const struct store *s, struct store_stats *out)
{
    *out = (struct store_stats){.channels = s->total.channels,
                                .messages = s->total.messages,
                                .bytes = store_bytes(s),
                                .keys = s->total.keys,
                                .key_bytes = s->total.key_bytes,
                                .values = s->total.values,
                                .state_bytes = s->total.value_bytes,
                                .state_bytes_max = s->state_memory,
                                .key_window_ms = s->key_window_ms,
                                .evicted = s->evicted,
                                .evicted_last = s->evicted_last,
                                .expired = s->expired};
    out->over_bytes = store_over_bytes(s);
    find_fullest_tree(s, out);
    for (const struct store_group *g = s->groups; g < s->groups + s->replicated_count; g++)
        if (g->sessions != NULL) out->sessions += g->sessions->by_conn.count;
}

static uint64_t reach_ms(const struct store *s, uint32_t ns)
{
    uint64_t longest_ms = 0, evicted_ms = s->evictions[ns].newest_ms;
    for (const struct store_group *g = s->groups; g < s->groups + s->group_count; g++) {
        const struct store_msg *m = store_share_oldest(&g->shares[ns]);
        if (m == NULL) continue;
        uint64_t since_ms = m->time_ms > evicted_ms ? m->time_ms : evicted_ms;
        if (store_group_now(g) > since_ms + longest_ms) longest_ms = store_group_now(g) - since_ms;
    }
    return longest_ms;
}

void store_usage(const struct store *s, struct store_usage *out)
{
    out->count = s->namespace_count;
    for (uint32_t ns = 0; ns < out->count; ns++) {
        const struct store_share_use *u = &s->uses[ns];
        out->at[ns] =
            (struct store_namespace_usage){.bytes = u->bytes,
                                           .bytes_max = s->namespaces[ns].max_memory,
                                           .channels = u->channels,
                                           .messages = u->messages,
                                           .evicted = s->evictions[ns].count,
                                           .limited = s->evictions[ns].limited,
                                           .reach_ms = u->messages == 0 ? 0 : reach_ms(s, ns)};
        memcpy(out->at[ns].name, s->namespaces[ns].name, sizeof out->at[ns].name);
    }
}

const struct store_namespace *store_namespaces(const struct store *s, uint32_t *count)
{
    *count = s->namespace_count;
    return s->namespaces;
}

bool store_group_is_empty(const struct store *s, uint32_t group)
{
    return s->groups[group].channels.count == 0 && s->groups[group].keys.map.count == 0;
}

bool store_has_messages(const struct store *s, uint32_t group)
{
    const struct store_group *g = &s->groups[group];
    for (uint32_t ns = 0; ns < s->namespace_count; ns++) {
        if (g->shares[ns].use.owed.messages != 0) return true;
        DUN_LIST_EACH (m, &g->shares[ns].msgs, const struct store_msg, fifo)
            if (store_internal_channel(dun_slice(m->channel, m->channel_len)) == NULL) return true;
    }
    return g->values.map.count != 0;
}

void store_each_message(const struct store *s, uint32_t group,
                        void (*each)(void *arg, const struct store_msg *m), void *arg)
{
    const struct store_group *g = &s->groups[group];
    for (uint32_t ns = 0; ns < s->namespace_count; ns++) {
        const struct msg_set *owed = backlogs_messages(g->backlogs, ns);
        for (const struct msg_entry *e = msg_set_after(owed, 0); e != NULL;
             e = msg_set_after(owed, e->msg->seq))
            if (e->msg->owner == NULL) each(arg, e->msg);
        DUN_LIST_EACH (m, &g->shares[ns].msgs, const struct store_msg, fifo)
            each(arg, m);
    }
    for (const struct store_value *v = NULL; (v = store_values_next(&g->values, v)) != NULL;)
        if (v->msg->seq <= store_channel_floor(v->channel) &&
            msg_set_find(backlogs_messages(g->backlogs, v->channel->ns), v->msg->seq) == NULL)
            each(arg, v->msg);
}

void store_reset(struct store *s, uint32_t group)
{
    DUN_ASSERT(group < s->group_count);
    struct store_group fresh;
    store_group_init(&fresh, s->namespace_count);
    store_group_replace(s, group, &fresh);
    store_evict(s);
}
