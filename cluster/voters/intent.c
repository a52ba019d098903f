/* cluster/voters/intent.c: see the header. The encoding is a sequence of msgpack values, and a
 * reader ignores what follows those that it knows. */
#include "cluster/voters/intent.h"

#include "base/name.h"
#include "cluster/format.h"
#include "cluster/rules.h"

static uint32_t find_past(const struct past_voters *past, uint64_t hash)
{
    uint32_t i = 0;
    while (i < past->count && past->at[i] != hash)
        i++;
    return i;
}

void past_voters_add(struct past_voters *past, const struct roster *names)
{
    for (uint32_t k = 0; k < names->count; k++) {
        uint64_t hash = roster_name_hash(names->names[k], 0);
        uint32_t newer = find_past(past, hash);
        if (newer == PAST_VOTERS_MAX) newer--;
        if (newer == past->count) past->count++;
        memmove(past->at + 1, past->at, newer * sizeof past->at[0]);
        past->at[0] = hash;
    }
}

bool past_voters_has(const struct past_voters *past, const char *name)
{
    return find_past(past, roster_name_hash(name, 0)) < past->count;
}

void intent_end(struct intent *intent, uint64_t id, enum change_outcome outcome)
{
    if (id == intent->id) memset(intent, 0, offsetof(struct intent, count));
    if (outcome == OUTCOME_UNKNOWN || !RULE(CHANGE_ENDS_ONCE)) return;
    if (intent->ended_count < INTENT_ENDED_MAX) intent->ended_count++;
    memmove(intent->ended + 1, intent->ended, (intent->ended_count - 1) * sizeof intent->ended[0]);
    intent->ended[0].id = id;
    intent->ended[0].outcome = outcome;
}

enum change_outcome intent_outcome(const struct intent *intent, uint64_t id)
{
    for (uint32_t i = 0; id != 0 && i < intent->ended_count; i++)
        if (intent->ended[i].id == id) return intent->ended[i].outcome;
    return OUTCOME_UNKNOWN;
}

void intent_write(struct dun_buf *b, const struct intent *intent)
{
    struct voter_names to = roster_names(&intent->to);
    mp_write_uint(b, intent->id);
    mp_write_uint(b, intent->era);
    mp_write_uint(b, intent->from);
    voter_names_write(b, &to);
    mp_write_uint(b, intent->cause);
    mp_write_bytes(b, dun_slice_str(intent->by));
    mp_write_uint(b, intent->count);
    mp_write_bool(b, intent->pinned);
    mp_write_array(b, 2 * intent->ended_count);
    for (uint32_t i = 0; i < intent->ended_count; i++) {
        mp_write_uint(b, intent->ended[i].id);
        mp_write_uint(b, intent->ended[i].outcome);
    }
    mp_write_array(b, intent->past.count);
    for (uint32_t i = 0; i < intent->past.count; i++)
        mp_write_uint(b, intent->past.at[i]);
    if (intent->level != 0) mp_write_uint(b, intent->level);
}

static bool read_change(struct mp_reader *r, struct intent *out)
{
    struct voter_names to;
    out->id = mp_read_uint(r);
    out->era = mp_read_uint(r);
    out->from = mp_read_uint(r);
    if (!voter_names_read(r, &to)) return false;
    out->to = roster_of_names(&to);
    uint64_t cause = mp_read_uint(r);
    struct dun_slice by = mp_read_bytes(r, DUN_NAME_MAX);
    if (out->id == 0) return to.count == 0;
    if (to.count == 0 || cause >= CAUSES || !dun_name_copy(by, out->by)) return false;
    out->cause = (enum change_cause)cause;
    return true;
}

static bool read_history(struct mp_reader *r, struct intent *out)
{
    uint64_t count = mp_read_uint(r);
    out->count = (uint32_t)count;
    out->pinned = mp_read_bool(r);
    uint32_t elements = mp_read_array(r, 2 * INTENT_ENDED_MAX);
    out->ended_count = elements / 2;
    for (uint32_t i = 0; i < out->ended_count; i++) {
        out->ended[i].id = mp_read_uint(r);
        uint64_t outcome = mp_read_uint(r);
        if (outcome > OUTCOME_ABANDONED) return false;
        out->ended[i].outcome = (enum change_outcome)outcome;
    }
    out->past.count = mp_read_array(r, PAST_VOTERS_MAX);
    for (uint32_t i = 0; i < out->past.count; i++)
        out->past.at[i] = mp_read_uint(r);
    uint64_t level = mp_ok(r) && !mp_at_end(r) ? mp_read_uint(r) : 0;
    out->level = (uint32_t)level;
    return mp_ok(r) && count <= DUN_VOTERS_MAX && elements % 2 == 0 && level <= FORMAT_LEVEL_MAX;
}

bool intent_read(struct dun_slice bytes, struct intent *out)
{
    *out = (struct intent){0};
    if (bytes.len == 0) return false;
    struct mp_reader r = mp_reader(bytes);
    if (read_change(&r, out) && read_history(&r, out)) return true;
    *out = (struct intent){0};
    return false;
}
