/* tests/sim/hub/told.h: reads the fields of the JSON that a model's client receives. */
#ifndef DUN_TESTS_SIM_HUB_TOLD_H
#define DUN_TESTS_SIM_HUB_TOLD_H

#include "base/assert.h"
#include "transport/codec/json.h"
#include "transport/hub/log/epoch.h"

#include <stdio.h>

struct told_gap {
    char reason[24]; /* empty: there is no gap */
    uint64_t from, to;
};

/* Empty if there is none; a string without its quotes. */
static inline struct dun_slice member(struct dun_slice object, const char *name)
{
    struct json_member m;
    if (object.len == 0 || !json_find(object, name, &m)) return dun_slice("", 0);
    return m.type == JSON_STRING ? dun_slice(m.value.data + 1, m.value.len - 2) : m.value;
}

static inline uint64_t number(struct dun_slice text)
{
    uint64_t n = 0;
    dun_err e = text.len == 0 ? DUN_OK : json_get_u64(text, &n);
    DUN_ASSERT(e == DUN_OK);
    return n;
}

static inline struct told_gap gap_of(struct dun_slice gap)
{
    struct told_gap told = {.from = number(member(gap, "from")), .to = number(member(gap, "to"))};
    struct dun_slice reason = member(gap, "reason");
    snprintf(told.reason, sizeof told.reason, "%.*s", (int)reason.len, (const char *)reason.data);
    return told;
}

static inline uint64_t epoch_of(struct dun_slice text)
{
    uint64_t epoch = 0;
    bool ok = sub_epoch_parse(text, &epoch);
    DUN_ASSERT(ok);
    return epoch;
}

#endif
