/* transport/presence/directory.c: see the header. */
#include "transport/presence/directory.h"

#include "base/alloc.h"
#include "transport/hub/options.h"
#include "transport/presence/state.h"

enum {
    EVICTIONS_MAX = 128, /* in one flush */
    REPEATS_MAX = 1024,  /* in one tick */
    OVERHEAD_BYTES = 96 /* of an entry: its part of the census, of two maps, and of the allocator */
};

struct directory_entry {
    struct dun_map_node node;     /* unless it is surplus */
    struct dun_list_node in_list; /* if it is surplus */
    const char *peer;
    uint64_t since_ms;
    uint32_t user_len, client_len;
    uint8_t texts[];
};

static struct user_connection connection_of(const struct directory_entry *e)
{
    return (struct user_connection){dun_slice(e->texts, e->user_len),
                                    dun_slice(e->texts + e->user_len, e->client_len), e->since_ms};
}

static bool has_user(const struct dun_map_node *node, const void *user)
{
    return dun_slice_eq(connection_of(DUN_CONTAINER(node, struct directory_entry, node)).user,
                        *(const struct dun_slice *)user);
}

bool directory_is_later(const struct user_connection *a, const struct user_connection *b)
{
    if (a->since_ms != b->since_ms) return a->since_ms > b->since_ms;
    size_t len = a->client.len < b->client.len ? a->client.len : b->client.len;
    return memcmp(a->client.data, b->client.data, len) > 0;
}

struct directory_entry *directory_add(struct hub *h, const char *peer,
                                      const struct user_connection *c)
{
    struct directory *d = &presence_of(h)->directory;
    size_t size = sizeof(struct directory_entry) + c->user.len + c->client.len;
    if (d->bytes + size + OVERHEAD_BYTES > DIRECTORY_BYTES_MAX) return NULL;
    d->bytes += size + OVERHEAD_BYTES;
    struct directory_entry *e = dun_malloc(size);
    *e = (struct directory_entry){.peer = peer,
                                  .since_ms = c->since_ms,
                                  .user_len = (uint32_t)c->user.len,
                                  .client_len = (uint32_t)c->client.len};
    memcpy(e->texts, c->user.data, c->user.len);
    memcpy(e->texts + c->user.len, c->client.data, c->client.len);
    uint64_t hash = hub_hash(h, c->user);
    struct directory_entry *rival =
        DUN_ITEM(dun_map_find(&d->latest, hash, has_user, &c->user), struct directory_entry, node);
    dun_map_insert(&d->latest, &e->node, hash);
    if (rival == NULL) return e;
    struct user_connection other = connection_of(rival);
    struct directory_entry *earlier = directory_is_later(c, &other) ? rival : e;
    dun_map_remove(&d->latest, &earlier->node);
    dun_list_append(&d->surplus, &earlier->in_list);
    return e;
}

void directory_remove(struct hub *h, struct directory_entry *e)
{
    struct directory *d = &presence_of(h)->directory;
    if (dun_list_linked(&e->in_list))
        dun_list_remove(&e->in_list);
    else
        dun_map_remove(&d->latest, &e->node);
    d->bytes -= sizeof *e + e->user_len + e->client_len + OVERHEAD_BYTES;
    dun_free(e);
}

static void send_eviction(struct hub *h, const struct directory_entry *e)
{
    struct dun_buf b = {0};
    bus_begin(&b, BUS_EVICT);
    mp_write_bytes(&b, connection_of(e).client);
    bus_cast(h, e->peer, &b);
    /* The bus leaves out the worker that sends. */
    if (strcmp(e->peer, h->options->name) == 0) bus_receive(h, h->options->name, dun_buf_view(&b));
    dun_buf_deinit(&b);
}

bool directory_flush(struct hub *h)
{
    struct directory *d = &presence_of(h)->directory;
    for (uint32_t i = 0; i < EVICTIONS_MAX && !dun_list_empty(&d->surplus); i++) {
        struct dun_list_node *n = dun_list_pop(&d->surplus);
        dun_list_append(&d->evicted, n);
        send_eviction(h, DUN_CONTAINER(n, struct directory_entry, in_list));
    }
    return !dun_list_empty(&d->surplus);
}

void directory_tick(struct hub *h)
{
    struct directory *d = &presence_of(h)->directory;
    for (uint32_t i = 0; i < REPEATS_MAX && !dun_list_empty(&d->evicted); i++)
        dun_list_append(&d->surplus, dun_list_pop(&d->evicted));
}
