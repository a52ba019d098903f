/* transport/protocol/admin/figures.c: see the header. */
#include "transport/protocol/admin/figures.h"

#include "base/assert.h"

/* Zeros at the end are left out. */
static void write_totals(struct json_obj *o, const char *name, const uint64_t *at, uint32_t count)
{
    while (count > 0 && at[count - 1] == 0)
        count--;
    if (count == 0) return;
    struct json_arr list = json_obj_array(o, name);
    for (uint32_t i = 0; i < count; i++)
        json_arr_u64(&list, at[i]);
    json_arr_end(&list);
}

static void write_leads(struct json_obj *o, const struct hub_status *st)
{
    char digits[DUN_GROUPS_MAX / 4];
    uint32_t count = (st->node.groups + 3) / 4;
    for (uint32_t i = 0; i < count; i++) {
        const bool *four = &st->leads[(size_t)4 * i];
        digits[i] = "0123456789abcdef"[four[0] + 2 * four[1] + 4 * four[2] + 8 * four[3]];
    }
    json_obj_u64(o, "groups", st->node.groups);
    json_obj_text(o, "leads", dun_slice(digits, count));
}

void figures_write(struct json_obj *report, const struct hub_status *st, uint64_t now_ms)
{
    uint64_t gaps[COUNTER_SLOTS_BY_GAP];
    for (uint32_t i = 0; i < COUNTER_SLOTS_BY_GAP; i++)
        gaps[i] = st->counters[COUNTER_RESUMED + i] + st->counters[COUNTER_LOST + i];
    struct json_obj o = json_obj_object(report, "figures");
    json_obj_u64(&o, "at_ms", now_ms);
    json_obj_u64(&o, "published", st->counters[COUNTER_PUBLISHED]);
    json_obj_u64(&o, "delivered", st->counters[COUNTER_DELIVERED]);
    write_totals(&o, "gaps", gaps, COUNTER_SLOTS_BY_GAP);
    write_totals(&o, "commits", &st->counters[COUNTER_COMMIT], FIGURES_BUCKETS);
    json_obj_u64(&o, "resident", st->process.resident_bytes);
    json_obj_u64(&o, "store", st->store.bytes);
    json_obj_u64(&o, "store_max", st->limits.store_bytes);
    if (st->node.voter) {
        json_obj_i64_always(&o, "spare", st->node.change.spare);
        write_leads(&o, st);
    }
    json_obj_end(&o);
}

static void read_totals(struct dun_slice array, uint64_t *out, uint32_t count)
{
    struct json_iter it;
    struct json_member m;
    if (array.len == 0 || json_array(array, &it) != DUN_OK) return;
    for (uint32_t i = 0; i < count && json_next_item(&it, &m); i++)
        if (json_get_u64(m.value, &out[i]) != DUN_OK) return;
}

void figures_read(struct dun_slice object, struct figures *out)
{
    struct fields {
        struct figures f;
        struct dun_slice gaps, commits;
    } got = {0};
    static const struct json_field fields[] = {
        {"at_ms", JSON_FIELD_U64, offsetof(struct fields, f.at_ms)},
        {"published", JSON_FIELD_U64, offsetof(struct fields, f.published)},
        {"delivered", JSON_FIELD_U64, offsetof(struct fields, f.delivered)},
        {"gaps", JSON_FIELD_ARRAY, offsetof(struct fields, gaps)},
        {"commits", JSON_FIELD_ARRAY, offsetof(struct fields, commits)},
        {"spare", JSON_FIELD_I32, offsetof(struct fields, f.spare)}};
    struct dun_buf scratch = {0};
    *out = got.f;
    if (object.len > 0 &&
        json_obj_read(object, fields, DUN_COUNT(fields), &scratch, &got) == DUN_OK) {
        *out = got.f;
        read_totals(got.gaps, out->gaps, COUNTER_SLOTS_BY_GAP);
        read_totals(got.commits, out->commits, FIGURES_BUCKETS);
    }
    dun_buf_deinit(&scratch);
}
