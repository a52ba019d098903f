/* transport/presence/client_index.c: chained hash tables over arrays of entries.
 * Why not dun_map: two nodes, a list of the user's clients and an allocation would add over 80
 * bytes to each connection. With 32-bit links it is about 15, and 15 more for each kind of name.
 * The hash is keyed, because users choose their names. */
#include "transport/presence/client_index.h"

#include "transport/presence/state.h"

enum { CAPACITY_MIN = 64, ENTRIES_PER_BUCKET = 2 };

/* Doubly linked, because one user may have thousands of clients. */
struct name_link {
    uint32_t next, prev;
    uint32_t hash; /* 0: nameless or free, and in no chain */
};

struct client_names {
    char id_text[HUB_CLIENT_ID_MAX];
    struct hub_client who; /* borrows from id_text */
    struct dun_slice shared[CLIENT_NAME_COUNT];
};

static void read_names(const struct session *s, struct client_names *out)
{
    out->who = (struct hub_client){0};
    s->proto->identify(s, out->id_text, &out->who);
    out->shared[CLIENT_USER] = out->who.user;
    out->shared[CLIENT_DEVICE] = s->proto->device != NULL ? s->proto->device(s) : dun_slice("", 0);
}

static bool is_indexed(const struct session *s)
{
    return s->settled && s->proto->identify != NULL;
}

static uint32_t hash_name(const struct hub *h, struct dun_slice name)
{
    if (name.len == 0) return 0;
    uint32_t hash = (uint32_t)hub_hash(h, name);
    return hash == 0 ? 1 : hash;
}

static uint32_t bucket_count(const struct client_index *index)
{
    return index->capacity / ENTRIES_PER_BUCKET;
}

static uint32_t bucket_of(const struct client_index *index, uint64_t hash)
{
    return (uint32_t)hash & (bucket_count(index) - 1);
}

static void link_name(const struct client_index *index, struct name_chains *c, uint32_t entry,
                      uint32_t hash)
{
    if (hash == 0) return;
    if (c->links == NULL) {
        c->links = dun_calloc(index->capacity, sizeof *c->links);
        c->first = dun_calloc(bucket_count(index), sizeof *c->first);
    }
    uint32_t *first = &c->first[bucket_of(index, hash)];
    c->links[entry] = (struct name_link){.next = *first, .hash = hash};
    if (*first != 0) c->links[*first].prev = entry;
    *first = entry;
}

static void unlink_name(const struct client_index *index, struct name_chains *c, uint32_t entry)
{
    if (c->links == NULL || c->links[entry].hash == 0) return;
    struct name_link link = c->links[entry];
    if (link.prev == 0) {
        c->first[bucket_of(index, link.hash)] = link.next;
    } else {
        c->links[link.prev].next = link.next;
    }
    if (link.next != 0) c->links[link.next].prev = link.prev;
    c->links[entry] = (struct name_link){0};
}

static void link_entry(struct client_index *index, uint32_t entry, struct session *s)
{
    struct client_names names;
    read_names(s, &names);
    uint32_t *first = &index->first_by_id[bucket_of(index, hub_hash(s->hub, names.who.id))];
    index->sessions[entry] = s;
    index->next_by_id[entry] = *first;
    *first = entry;
    for (enum client_name kind = 0; kind < CLIENT_NAME_COUNT; kind++)
        link_name(index, &index->by_name[kind], entry, hash_name(s->hub, names.shared[kind]));
}

static void free_links(struct client_index *index)
{
    dun_free(index->next_by_id);
    dun_free(index->first_by_id);
    for (enum client_name kind = 0; kind < CLIENT_NAME_COUNT; kind++) {
        dun_free(index->by_name[kind].links);
        dun_free(index->by_name[kind].first);
        index->by_name[kind] = (struct name_chains){0};
    }
}

static void grow_index(struct client_index *index)
{
    DUN_ASSERT(index->count == index->last_used); /* no entry is free */
    free_links(index);
    index->capacity = index->capacity == 0 ? CAPACITY_MIN : 2 * index->capacity;
    index->sessions = dun_realloc(index->sessions, index->capacity * sizeof(struct session *));
    index->next_by_id = dun_malloc(index->capacity * sizeof *index->next_by_id);
    index->first_by_id = dun_calloc(bucket_count(index), sizeof *index->first_by_id);
    for (uint32_t entry = 1; entry <= index->last_used; entry++)
        link_entry(index, entry, index->sessions[entry]);
}

void client_index_add(struct session *s)
{
    struct client_index *index = &presence_of(s->hub)->clients;
    if (!is_indexed(s)) return;
    uint32_t entry = index->first_free;
    if (entry != 0) {
        index->first_free = index->next_by_id[entry];
    } else {
        if (index->last_used + 1 >= index->capacity) grow_index(index);
        entry = ++index->last_used;
    }
    link_entry(index, entry, s);
    index->count++;
}

void client_index_remove(struct session *s)
{
    struct client_index *index = &presence_of(s->hub)->clients;
    struct client_names names;
    if (!is_indexed(s)) return;
    read_names(s, &names);
    uint32_t *link = &index->first_by_id[bucket_of(index, hub_hash(s->hub, names.who.id))];
    while (*link != 0 && index->sessions[*link] != s)
        link = &index->next_by_id[*link];
    uint32_t entry = *link;
    DUN_ASSERT(entry != 0);
    *link = index->next_by_id[entry];
    for (enum client_name kind = 0; kind < CLIENT_NAME_COUNT; kind++)
        unlink_name(index, &index->by_name[kind], entry);
    index->sessions[entry] = NULL;
    index->next_by_id[entry] = index->first_free;
    index->first_free = entry;
    index->count--;
}

void client_index_deinit(struct client_index *index)
{
    DUN_ASSERT(index->count == 0);
    free_links(index);
    dun_free(index->sessions);
}

struct session *client_index_find(const struct hub *h, struct dun_slice id)
{
    const struct client_index *index = &presence_of(h)->clients;
    if (index->count == 0) return NULL;
    uint32_t entry = index->first_by_id[bucket_of(index, hub_hash(h, id))];
    for (; entry != 0; entry = index->next_by_id[entry]) {
        struct client_names names;
        read_names(index->sessions[entry], &names);
        if (dun_slice_eq(names.who.id, id)) return index->sessions[entry];
    }
    return NULL;
}

uint32_t client_index_size(const struct hub *h)
{
    return presence_of(h)->clients.count;
}

struct session *client_index_after(const struct hub *h, uint32_t *entry)
{
    const struct client_index *index = &presence_of(h)->clients;
    do {
        ++*entry;
        DUN_ASSERT(*entry <= index->last_used);
    } while (index->sessions[*entry] == NULL);
    return index->sessions[*entry];
}

struct client_walk client_index_walk(const struct hub *h, enum client_name kind,
                                     struct dun_slice name)
{
    struct client_walk walk = {&presence_of(h)->clients, kind, name, hash_name(h, name), 0};
    const uint32_t *first = walk.index->by_name[kind].first;
    if (first != NULL && walk.hash != 0) walk.next = first[bucket_of(walk.index, walk.hash)];
    return walk;
}

struct session *client_index_next(struct client_walk *walk)
{
    while (walk->next != 0) {
        const struct name_link *link = &walk->index->by_name[walk->kind].links[walk->next];
        struct session *s = walk->index->sessions[walk->next];
        struct client_names names;
        walk->next = link->next;
        if (link->hash != walk->hash) continue;
        read_names(s, &names);
        if (dun_slice_eq(names.shared[walk->kind], walk->name)) return s;
    }
    return NULL;
}

uint32_t client_index_count(const struct hub *h, enum client_name kind, struct dun_slice name)
{
    struct client_walk walk = client_index_walk(h, kind, name);
    uint32_t count = 0;
    while (client_index_next(&walk) != NULL)
        count++;
    return count;
}
