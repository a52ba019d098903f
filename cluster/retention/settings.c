/* cluster/retention/settings.c: compares what the voters are set to keep.
 * The usual value of a setting is the highest that at least half of the voters reach. */
#include "cluster/retention/retention.h"

#include "cluster/rules.h"
#include "store/deletion.h"
#include "store/pattern.h"
#include "store/state_memory.h"

#include <stdio.h>

static const char *const option_names[RETENTION_OPTIONS] = {
    [RETENTION_SIZE] = "history_size",         [RETENTION_TTL] = "history_ttl",
    [RETENTION_META_TTL] = "history_meta_ttl", [RETENTION_MEMORY] = "max_memory",
    [RETENTION_VALUES] = "last_value",         [RETENTION_VALUE_TTL] = "last_value_ttl"};

static uint64_t or_endless(uint64_t limit)
{
    return limit != 0 ? limit : UINT64_MAX;
}

static void read_options(const struct store_namespace *ns, uint64_t out[RETENTION_OPTIONS])
{
    bool has_values = ns->keeps_values || ns->name[0] == '@';
    /* The peers' own namespaces depend on their features. */
    out[RETENTION_KNOWN] =
        !store_namespace_is_internal(ns->name) && (has_values || store_namespace_has_history(ns));
    out[RETENTION_SIZE] = ns->history_size;
    out[RETENTION_TTL] = ns->history_ttl_ms;
    out[RETENTION_META_TTL] = store_namespace_meta_ttl_ms(ns);
    out[RETENTION_MEMORY] = or_endless(ns->max_memory);
    out[RETENTION_VALUES] = ns->keeps_values;
    out[RETENTION_VALUE_TTL] = has_values ? or_endless(ns->value_ttl_ms) : 0;
}

void retention_settings_announce(struct retention *r)
{
    const struct store_namespace *list = store_namespaces(r->shared->store, &r->own.count);
    struct dun_buf *b = local_scratch(r->local);
    mp_write_uint(b, RETENTION_SETTINGS);
    mp_write_array(b, r->own.count * (1 + RETENTION_OPTIONS));
    for (uint32_t ns = 0; ns < r->own.count; ns++) {
        r->own.names[ns] = store_fixed_hash(dun_slice_str(list[ns].name)) | 1;
        read_options(&list[ns], r->own.options[ns]);
        mp_write_uint(b, r->own.names[ns]);
        for (size_t option = 0; option < RETENTION_OPTIONS; option++)
            mp_write_uint(b, r->own.options[ns][option]);
    }
    if (groups_self_votes(r->groups)) retention_send_to_all(r, 0, dun_buf_view(b));
}

dun_err retention_settings_receive(struct retention_peer *p, struct mp_reader *in)
{
    enum { FIELDS = 1 + RETENTION_OPTIONS };
    struct retention_settings *s = &p->settings;
    s->count = mp_read_array(in, STORE_NAMESPACES_MAX * FIELDS) / FIELDS;
    for (uint32_t ns = 0; ns < s->count; ns++) {
        s->names[ns] = mp_read_uint(in);
        for (size_t option = 0; option < RETENTION_OPTIONS; option++)
            s->options[ns][option] = mp_read_uint(in);
    }
    if (mp_at_end(in)) return DUN_OK;
    s->count = 0;
    return DUN_E_MALFORMED;
}

static uint64_t usual_of(const uint64_t *values, uint32_t count)
{
    return retention_reached_by(values, count, (count + 1) / 2);
}

/* The voters whose settings we know. */
struct panel {
    const struct retention_settings *at[REPLICA_SLOTS];
    uint32_t count;
};

static void find_usual(struct retention *r, const struct panel *voters, uint64_t name,
                       uint64_t out[RETENTION_OPTIONS])
{
    uint64_t values[RETENTION_OPTIONS][REPLICA_SLOTS];
    for (uint32_t i = 0; i < voters->count; i++) {
        uint32_t ns = retention_find(voters->at[i], name);
        for (size_t option = 0; option < RETENTION_OPTIONS; option++) {
            values[option][i] = ns == STORE_NS_NONE ? 0 : voters->at[i]->options[ns][option];
            r->differ |= values[option][i] != values[option][0];
        }
    }
    for (size_t option = 0; option < RETENTION_OPTIONS; option++)
        out[option] = usual_of(values[option], voters->count);
}

static bool lacks_namespace(struct retention *r, const struct panel *voters)
{
    for (uint32_t i = 0; i < voters->count; i++) {
        for (uint32_t ns = 0; ns < voters->at[i]->count; ns++) {
            uint64_t name = voters->at[i]->names[ns], usual[RETENTION_OPTIONS];
            if (retention_find(&r->own, name) != STORE_NS_NONE) continue;
            find_usual(r, voters, name, usual);
            if (usual[RETENTION_KNOWN] != 0) return true;
        }
    }
    return false;
}

static void write_value(size_t option, uint64_t value, char out[DUN_QUANTITY_SIZE])
{
    if (value == UINT64_MAX)
        (void)snprintf(out, DUN_QUANTITY_SIZE, "no limit");
    else if (option == RETENTION_VALUES)
        (void)snprintf(out, DUN_QUANTITY_SIZE, "%s", value != 0 ? "true" : "false");
    else if (option == RETENTION_SIZE)
        (void)snprintf(out, DUN_QUANTITY_SIZE, "%llu", (unsigned long long)value);
    else if (option == RETENTION_MEMORY)
        dun_size_text(value, out);
    else
        dun_duration_text(value, out);
}

static void compare_memory(struct retention *r, const uint64_t *kib, uint32_t count)
{
    uint64_t own = r->local->state.memory_kib, usual = usual_of(kib, count);
    uint64_t most = retention_reached_by(kib, count, 1);
    r->status.larger_memory = most > own ? most << 10 : 0;
    if (own >= usual) return;
    r->status.setting = "store.max_memory";
    dun_size_text(own << 10, r->status.own);
    dun_size_text(usual << 10, r->status.usual);
}

void retention_settings_compare(struct retention *r)
{
    struct retention_status *status = &r->status;
    struct panel voters = {0};
    uint64_t memories[REPLICA_SLOTS];
    uint32_t memory_count = 0, voter_count = 0, count;
    for (uint32_t i = 0; i < r->shared->replicas.count; i++) {
        if (!replica_in(r->groups->voter_slots, i)) continue;
        voter_count++;
        bool self = i == r->shared->replicas.self;
        const struct retention_peer *p = retention_peer(r, i);
        if (self || (p != NULL && p->settings.count != 0))
            voters.at[voters.count++] = self ? &r->own : &p->settings;
        memories[memory_count] =
            self ? r->local->state.memory_kib : r->peers->contacts[i].memory_kib;
        memory_count += memories[memory_count] != 0;
    }
    r->differ = false;
    *status =
        (struct retention_status){.refilling = status->refilling, .refilled = status->refilled};
    status->compared =
        r->groups->recovered && groups_self_votes(r->groups) && voters.count == voter_count;
    compare_memory(r, memories, memory_count);
    if (status->setting == NULL && lacks_namespace(r, &voters)) status->setting = "namespaces";
    const struct store_namespace *list = store_namespaces(r->shared->store, &count);
    for (uint32_t ns = 0; ns < r->own.count; ns++) {
        const uint64_t *usual = r->usual[ns];
        find_usual(r, &voters, r->own.names[ns], r->usual[ns]);
        for (size_t option = RETENTION_SIZE; option < RETENTION_OPTIONS && status->setting == NULL;
             option++) {
            if (usual[RETENTION_KNOWN] == 0 || r->own.options[ns][option] >= usual[option])
                continue;
            status->setting = option_names[option];
            status->in_namespace = true;
            write_value(option, r->own.options[ns][option], status->own);
            write_value(option, usual[option], status->usual);
            memcpy(status->ns, list[ns].name, sizeof status->ns);
        }
    }
}

struct dun_blob *retention_correct_publish(struct retention *r, struct dun_slice bytes)
{
    struct store_op op;
    uint32_t count;
    if (!RULE_IF(VALUES_LAST_AS_USUAL, r->differ || r->peers->namespaces_differ) ||
        store_op_decode(bytes, &op) != DUN_OK)
        return NULL;
    const struct store_namespace *ns = store_ns(r->shared->store, op.publish.channel);
    if (ns == NULL || store_tags_delete(op.publish.tags)) return NULL;
    struct store_publish_options *o = &op.publish.options;
    uint64_t usual_ms =
        r->usual[ns - store_namespaces(r->shared->store, &count)][RETENTION_VALUE_TTL];
    /* A message's own expiry is no mistake in a peer's settings. */
    struct store_envelope e = store_envelope_read(op.publish.tags);
    if ((e.flags & STORE_ENVELOPE_EXPIRY) != 0 &&
        store_envelope_value_ttl_ms(e.expiry_s) < usual_ms)
        usual_ms = store_envelope_value_ttl_ms(e.expiry_s);
    bool ends_value = !o->skip_history && !pattern_in_tree(op.publish.channel);
    uint64_t announced = o->value_ttl_ms & STORE_TTL_ANNOUNCED;
    if (o->keep ? or_endless(o->value_ttl_ms - announced) >= usual_ms
                : usual_ms == 0 || !ends_value)
        return NULL;
    if (!o->keep && ns->announce_deletions) announced = STORE_TTL_ANNOUNCED;
    if (!o->keep) o->state_full = store_state_full(r->shared->store);
    o->keep = true;
    o->value_ttl_ms = usual_ms == UINT64_MAX ? 0 : usual_ms + announced;
    return local_encode(r->local, &op);
}
