/* cluster/local.c: validates a peer's configuration, and derives what follows from it. */
#include "cluster/local.h"

#include "base/assert.h"
#include "base/name.h"
#include "base/prng.h"
#include "cluster/wire.h"
#include "store/cache.h"
#include "store/journal/journal.h"

#include <stdio.h>

enum { SUBMIT_TIMEOUT_MS = 5000 };

static dun_err check_config(const struct node_config *c, char *why, size_t why_size)
{
    if (c->name == NULL || !dun_name_ok(dun_slice_str(c->name))) {
        snprintf(why, why_size, "name: must have 1 to %d printable bytes", DUN_NAME_MAX);
        return DUN_E_CONFIG;
    }
    if (c->voter_count > DUN_VOTERS_MAX || c->voters_wanted > DUN_VOTERS_MAX) {
        snprintf(why, why_size, "voters: must name 1 to %d peers, has %u", DUN_VOTERS_MAX,
                 c->voter_count != 0 ? c->voter_count : c->voters_wanted);
        return DUN_E_CONFIG;
    }
    if (c->voters_wanted != 0 && c->voter_count != 0) {
        snprintf(why, why_size, "voters: must be names or a number, not both");
        return DUN_E_CONFIG;
    }
    if (c->cluster_name != NULL && !dun_name_ok(dun_slice_str(c->cluster_name))) {
        snprintf(why, why_size, "cluster.name: must have 1 to %d printable bytes", DUN_NAME_MAX);
        return DUN_E_CONFIG;
    }
    if (c->zone != NULL && strlen(c->zone) > DUN_ZONE_MAX) {
        snprintf(why, why_size, "zone: must have at most %d bytes", DUN_ZONE_MAX);
        return DUN_E_CONFIG;
    }
    for (uint32_t i = 0; i < c->voter_count; i++) {
        if (!dun_name_ok(dun_slice_str(c->voters[i]))) {
            snprintf(why, why_size, "voters: a name must have 1 to %d printable bytes",
                     DUN_NAME_MAX);
            return DUN_E_CONFIG;
        }
        for (uint32_t j = 0; j < i; j++) {
            if (strcmp(c->voters[i], c->voters[j]) != 0) continue;
            snprintf(why, why_size, "voters: %s is listed twice", c->voters[i]);
            return DUN_E_CONFIG;
        }
    }
    if (c->group_count == 0 || c->group_count > DUN_GROUPS_MAX) {
        snprintf(why, why_size, "groups: must be 1 to %d, is %u", DUN_GROUPS_MAX, c->group_count);
        return DUN_E_CONFIG;
    }
    if (c->boot == 0 || c->boot % 2 != 0 || c->boot > WIRE_BOOT_MAX) {
        snprintf(why, why_size, "boot: %llu is none; check the clock", (unsigned long long)c->boot);
        return DUN_E_CONFIG;
    }
    return DUN_OK;
}

static enum storage_mode storage_of(const struct node_config *c)
{
    struct journal_stats stats;
    if (c->journal == NULL) return STORAGE_MEMORY;
    journal_stats(c->journal, 0, &stats);
    return stats.always ? STORAGE_ALWAYS : STORAGE_BACKGROUND;
}

dun_err local_init(struct local *local, const struct node_config *c, char *why, size_t why_size)
{
    dun_err e = check_config(c, why, why_size);
    if (e != DUN_OK) return e;
    *local = (struct local){.config = *c,
                            .cluster_name_hash = label_name_hash(c->cluster_name),
                            .state = {.level_max = FORMAT_LEVEL_NEWEST,
                                      .namespaces = c->namespaces_hash,
                                      .candidate = c->voters_wanted != 0}};
    local->state.memory_kib = c->store == NULL ? 0 : store_max_memory(c->store) >> 10;
    local->state.storage = storage_of(c);
    if (c->replace_after_ms != 0) local->state.voters_wanted = c->voters_wanted;
    struct node_config *own = &local->config;
    if (c->max_inflight == 0 || c->max_inflight > DUN_INFLIGHT_MAX)
        own->max_inflight = DUN_INFLIGHT_MAX;
    if (c->log_bytes_max == 0) own->log_bytes_max = DUN_LOG_BYTES_MAX;
    if (c->submit_timeout_ms == 0) own->submit_timeout_ms = SUBMIT_TIMEOUT_MS;
    memcpy(local->name, c->name, strlen(c->name) + 1);
    roster_init(&local->file_voters, c->voters, c->voter_count);
    local->file_hash = roster_hash(&local->file_voters, c->group_count);
    local->listed = roster_has(&local->file_voters, local->name);
    struct dun_prng prng;
    dun_prng_seed(&prng, c->prng_seed ^ roster_name_hash(local->name, c->boot));
    local->origin_id = dun_prng_range(&prng, 1, UINT64_MAX);
    if (dun_id_is_none(c->id)) own->id = (struct dun_id){dun_prng_next(&prng), local->origin_id};
    return DUN_OK;
}

struct dun_blob *local_encode(struct local *local, const struct store_op *op)
{
    store_op_encode(op, local_scratch(local));
    return dun_blob_copy(local->scratch.data, local->scratch.len);
}

void local_check(const struct local *local)
{
    DUN_ASSERT(local->origin_id != 0);
    DUN_ASSERT(local->config.boot % 2 == 0);
    DUN_ASSERT(!local->listed || roster_has(&local->file_voters, local->name));
    DUN_ASSERT(!local->state.ready || local->was_ready);
    DUN_ASSERT(!local->state.candidate || local->config.voters_wanted != 0);
    DUN_ASSERT(!local->state.feeds_behind || local->state.serves_edges);
}

uint64_t node_boot_next(uint64_t known, uint64_t wall_ms, uint64_t chance)
{
    uint64_t first = wall_ms << WIRE_BOOT_CHANCE_BITS, count = 1u << WIRE_BOOT_CHANCE_BITS;
    if (first <= known) {
        first = known + 1;
        /* Boot ids follow the clock, but the clock is behind @known, an earlier run's id. So skip a
         * random number of ids after @known, up to 17 minutes' worth or a sixteenth of the ids
         * that are left, whichever is less. */
        count = (uint64_t)1 << 32;
        if (count > (WIRE_BOOT_MAX - known) / 16) count = (WIRE_BOOT_MAX - known) / 16 + 1;
    }
    uint64_t boot = first + chance % count;
    return boot + (boot & 1);
}
