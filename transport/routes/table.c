/* transport/routes/table.c: see the header. */
#include "transport/routes/table.h"

#include "store/pattern.h"

bool route_table_exports(const struct route_table *t, struct dun_slice channel)
{
    for (uint32_t i = 0; t != NULL && i < t->count; i++)
        if (!t->at[i].imports && pattern_contains(dun_slice_str(t->at[i].filter), channel))
            return true;
    return false;
}

const struct route *route_table_find_direct(const struct route_table *t, struct dun_slice name)
{
    for (uint32_t i = 0; t != NULL && i < t->count; i++)
        if (t->at[i].is_direct && pattern_contains(dun_slice_str(t->at[i].filter), name))
            return &t->at[i];
    return NULL;
}

uint64_t route_table_hash(const struct route_table *t)
{
    struct dun_buf text = {0};
    uint64_t sum = 0;
    for (const struct route *r = t->at; r < t->at + t->count; r++) {
        text.len = 0;
        dun_buf_printf(&text, "%s\n%s\n%s\n%s\n%d%d%d%d %llu", r->name, r->topic, r->filter,
                       r->template, r->imports, r->is_direct, r->retains, r->starts_oldest,
                       (unsigned long long)r->expiry_ms);
        sum += store_fixed_hash(dun_buf_view(&text));
    }
    dun_buf_deinit(&text);
    return sum;
}

bool route_filters_overlap(struct dun_slice a, struct dun_slice b)
{
    struct pattern_levels of_a = pattern_levels_of(a), of_b = pattern_levels_of(b);
    for (bool first = true;; first = false) {
        struct dun_slice x = {0}, y = {0};
        bool has_x = pattern_next_level(&of_a, &x), has_y = pattern_next_level(&of_b, &y);
        bool has_hash = pattern_level_is(x, '#') || pattern_level_is(y, '#');
        if (!has_x || !has_y) return has_x == has_y || has_hash;
        bool fits = dun_slice_eq(x, y) ||
                    (pattern_level_is_wildcard(x) && pattern_wildcard_takes(y, first)) ||
                    (pattern_level_is_wildcard(y) && pattern_wildcard_takes(x, first));
        if (!fits || has_hash) return fits;
    }
}
