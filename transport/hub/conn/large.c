/* transport/hub/conn/large.c: see the header. */
#include "transport/hub/conn/large.h"

static bool is_held(const struct large_entry *e)
{
    return e->blob != NULL && atomic_load(&e->blob->refs) > 1;
}

static void drop(struct large_entry *e)
{
    if (e->blob == NULL) return;
    store_msg_unref(e->key.m);
    dun_blob_unref(e->blob);
    *e = (struct large_entry){0};
}

struct dun_blob *large_find(const struct large *l, const struct large_key *key)
{
    for (const struct large_entry *e = l->entries; e < l->entries + LARGE_KEPT_MAX; e++)
        if (e->key.m == key->m && e->key.by == key->by && e->key.epoch == key->epoch &&
            e->key.numbered == key->numbered)
            return dun_blob_ref(e->blob);
    return NULL;
}

void large_keep(struct large *l, const struct large_key *key, struct dun_blob *blob)
{
    for (uint32_t i = 0; i < LARGE_KEPT_MAX && is_held(&l->entries[l->next]); i++)
        l->next = (l->next + 1) % LARGE_KEPT_MAX;
    struct large_entry *e = &l->entries[l->next];
    l->next = (l->next + 1) % LARGE_KEPT_MAX;
    drop(e);
    store_msg_ref(key->m);
    *e = (struct large_entry){*key, dun_blob_ref(blob)};
}

void large_trim(struct large *l)
{
    for (struct large_entry *e = l->entries; e < l->entries + LARGE_KEPT_MAX; e++)
        if (!is_held(e)) drop(e);
}
