/* transport/hub/access/origins.c: see the header. */
#include "transport/hub/access/origins.h"

#include "base/alloc.h"
#include "transport/hub/access/rights.h"

enum { SLOTS = 1024, PROBES_MAX = 16, SHARED = SLOTS + 1 };

struct origins {
    struct dun_blob *texts[SLOTS]; /* by number - 1, placed by hash */
    bool withdraws_shared;
};

static uint16_t number_of(struct hub *h, struct dun_slice origin)
{
    uint64_t hash = hub_hash(h, origin);
    if (h->origins == NULL) h->origins = dun_calloc(1, sizeof *h->origins);
    for (uint64_t i = 0; i < PROBES_MAX && origin.len <= RIGHTS_ORIGIN_MAX; i++) {
        uint64_t slot = (hash + i) % SLOTS;
        struct dun_blob **text = &h->origins->texts[slot];
        if (*text == NULL) dun_blob_set(text, origin);
        if (dun_slice_eq(dun_blob_text(*text), origin)) return (uint16_t)(slot + 1);
    }
    h->origins->withdraws_shared &= h->sessions.is_reviewing;
    return SHARED;
}

bool origins_admit(struct session *s, struct dun_slice origin, struct dun_slice host)
{
    bool is_own = rights_origin_needs_no_entry(s->hub->options, origin, host);
    bool is_listed = !is_own && rights_origin_is_listed(s->hub->options, origin);
    s->origin = is_listed ? number_of(s->hub, origin) : 0;
    return is_own || is_listed;
}

bool origins_is_withdrawn(const struct session *s)
{
    const struct origins *all = s->hub->origins;
    if (s->origin == 0) return false;
    if (s->origin == SHARED) return all->withdraws_shared;
    return !rights_origin_is_listed(s->hub->options, dun_blob_text(all->texts[s->origin - 1]));
}

void origins_reload(struct hub *h, const struct hub_options *next)
{
    if (h->origins == NULL) return;
    h->origins->withdraws_shared &= h->sessions.is_reviewing;
    /* Only a * matches a *, so a list that matches an entry's text admits all that the entry does. */
    for (uint32_t i = 0; i < h->options->origin_count; i++)
        if (!rights_origin_is_listed(next, dun_slice_str(h->options->origins[i])))
            h->origins->withdraws_shared = true;
}

void origins_deinit(struct hub *h)
{
    for (size_t i = 0; h->origins != NULL && i < SLOTS; i++)
        dun_blob_unref(h->origins->texts[i]);
    dun_free(h->origins);
}
