/* cluster/roster.c: see the header. The hashes are fixed: another hash would move the primaries of
 * a running cluster, or split it. */
#include "cluster/roster.h"

#include "base/assert.h"

#include <string.h>

static uint64_t mix(uint64_t z)
{
    z = (z ^ (z >> 30)) * 0xbf58476d1ce4e5b9u;
    z = (z ^ (z >> 27)) * 0x94d049bb133111ebu;
    return z ^ (z >> 31);
}

uint64_t roster_name_hash(const char *name, uint64_t seed)
{
    uint64_t h = 0xcbf29ce484222325u ^ mix(seed + 1);
    for (; *name != '\0'; name++)
        h = (h ^ (uint8_t)*name) * 0x100000001b3u;
    return mix(h);
}

void roster_init(struct roster *r, const char *const *names, uint32_t count)
{
    *r = (struct roster){0};
    for (uint32_t i = 0; i < count; i++)
        roster_add(r, names[i], (struct dun_id){0, 0});
}

void roster_add(struct roster *r, const char *name, struct dun_id id)
{
    size_t len = strlen(name);
    DUN_ASSERT(len >= 1 && len <= DUN_NAME_MAX);
    DUN_ASSERT(r->count < DUN_VOTERS_MAX && !roster_has(r, name));
    uint32_t at = r->count++;
    for (; at > 0 && strcmp(r->names[at - 1], name) > 0; at--) {
        memcpy(r->names[at], r->names[at - 1], sizeof r->names[at]);
        r->ids[at] = r->ids[at - 1];
    }
    memcpy(r->names[at], name, len + 1);
    r->ids[at] = id;
    r->quorum = r->count / 2 + 1;
}

uint32_t roster_find(const struct roster *r, const char *name)
{
    DUN_ASSERT(name != NULL);
    for (uint32_t i = 0; i < r->count; i++)
        if (strcmp(r->names[i], name) == 0) return i;
    return r->count;
}

struct roster roster_of_names(const struct voter_names *names)
{
    struct roster r = {0};
    for (uint32_t k = 0; k < names->count; k++)
        roster_add(&r, names->at[k], (struct dun_id){0, 0});
    return r;
}

struct voter_names roster_names(const struct roster *r)
{
    struct voter_names names = {.count = r->count};
    memcpy(names.at, r->names, sizeof names.at);
    return names;
}

bool roster_has(const struct roster *r, const char *name)
{
    return roster_find(r, name) < r->count;
}

bool roster_is_member(const struct roster *r, const char *name, struct dun_id id)
{
    uint32_t seat = roster_find(r, name);
    return seat < r->count && !dun_id_is_none(id) && dun_id_equal(r->ids[seat], id);
}

bool roster_same_names(const struct roster *a, const struct roster *b)
{
    if (a->count != b->count) return false;
    for (uint32_t i = 0; i < a->count; i++)
        if (strcmp(a->names[i], b->names[i]) != 0) return false;
    return true;
}

bool roster_equal(const struct roster *a, const struct roster *b)
{
    if (!roster_same_names(a, b)) return false;
    for (uint32_t i = 0; i < a->count; i++)
        if (!dun_id_equal(a->ids[i], b->ids[i])) return false;
    return true;
}

uint64_t roster_hash(const struct roster *r, uint32_t group_count)
{
    uint64_t hash = mix(group_count);
    for (uint32_t i = 0; i < r->count; i++)
        hash = mix(hash ^ roster_name_hash(r->names[i], i));
    return r->count == 0 ? 0 : hash;
}

const char *roster_text(const struct roster *r, char out[ROSTER_TEXT_MAX])
{
    size_t len = 0;
    for (uint32_t i = 0; i < r->count; i++) {
        size_t part = strlen(r->names[i]);
        if (i != 0) out[len++] = ',';
        memcpy(out + len, r->names[i], part);
        len += part;
    }
    out[len] = '\0';
    return out;
}

void roster_order(const struct roster *r, uint32_t group, uint8_t *order)
{
    DUN_ASSERT(r->count <= DUN_VOTERS_MAX);
    uint64_t weight[DUN_VOTERS_MAX];
    for (uint32_t i = 0; i < r->count; i++) {
        uint64_t w = roster_name_hash(r->names[i], group);
        uint32_t at = i;
        while (at > 0 && weight[at - 1] < w) { /* equal weights keep the order of the seats */
            weight[at] = weight[at - 1];
            order[at] = order[at - 1];
            at--;
        }
        weight[at] = w;
        order[at] = (uint8_t)i;
    }
}

void roster_common_turns(const struct roster *r, uint32_t group, uint8_t *turns)
{
    uint8_t own[DUN_VOTERS_MAX], common[DUN_VOTERS_MAX], turn_of_seat[DUN_VOTERS_MAX];
    roster_order(r, group, own);
    roster_order(r, 0, common);
    for (uint32_t turn = 0; turn < r->count; turn++)
        turn_of_seat[own[turn]] = (uint8_t)turn;
    for (uint32_t rank = 0; rank < r->count; rank++)
        turns[rank] = turn_of_seat[common[rank]];
}
