/* cluster/effects.c: see the header. effects_clear() keeps the buffers of packets and casts (bus
 * messages) for reuse, up to OUT_KEEP_BYTES, so a busy node does not allocate. */
#include "cluster/effects.h"

#include "base/alloc.h"
#include "base/assert.h"

enum {
    /* The most buffer memory that is kept for packets. The same amount is kept for casts. */
    OUT_KEEP_BYTES = 1 << 20
};

struct packet_slot {
    enum node_plane plane;
    char addr[DUN_ADDR_MAX + 1], to_name[DUN_NAME_MAX + 1];
    struct dun_buf bytes;
};

struct cast_slot {
    char from_name[DUN_NAME_MAX + 1];
    struct dun_buf bytes;
    enum edge_hop hop;
};

static void *grow(void *array, uint32_t count, uint32_t *cap, size_t item)
{
    if (count < *cap) return array;
    uint32_t old = *cap;
    *cap = old == 0 ? 16 : old * 2;
    array = dun_realloc(array, *cap * item);
    memset((char *)array + old * item, 0, (*cap - old) * item);
    return array;
}

static void copy_text(char *to, size_t size, const char *from)
{
    size_t len = strlen(from);
    DUN_ASSERT(len < size);
    memcpy(to, from, len + 1);
}

struct dun_buf *effects_packet(struct effects *effects, enum node_plane plane, const char *addr,
                               const char *to_name)
{
    DUN_ASSERT(addr[0] != '\0');
    struct node_out *o = &effects->out;
    effects->packet_slots = grow(effects->packet_slots, o->packet_count, &effects->packet_cap,
                                 sizeof *effects->packet_slots);
    struct packet_slot *s = &effects->packet_slots[o->packet_count++];
    s->plane = plane;
    copy_text(s->addr, sizeof s->addr, addr);
    copy_text(s->to_name, sizeof s->to_name, to_name);
    s->bytes.len = 0;
    return &s->bytes;
}

void effects_commit(struct effects *effects, uint32_t group, uint64_t op, struct store_msg *msg)
{
    DUN_ASSERT(msg != NULL);
    DUN_ASSERT(group < DUN_GROUPS_MAX);
    struct node_out *o = &effects->out;
    o->commits = grow(o->commits, o->commit_count, &effects->commit_cap, sizeof *o->commits);
    o->commits[o->commit_count++] = (struct node_commit){group, op, msg};
}

void effects_resync(struct effects *effects, uint32_t group)
{
    DUN_ASSERT(group < DUN_GROUPS_MAX);
    effects->out.resync[group] = effects->out.resync_any = true;
}

void effects_reply(struct effects *effects, const struct node_reply *reply)
{
    DUN_ASSERT(reply->cookie != NODE_COOKIE_NONE);
    struct node_out *o = &effects->out;
    o->replies = grow(o->replies, o->reply_count, &effects->reply_cap, sizeof *o->replies);
    o->replies[o->reply_count++] = *reply;
}

void effects_cast(struct effects *effects, const char *from_name, struct dun_slice bytes,
                  enum edge_hop hop)
{
    DUN_ASSERT(bytes.len <= EDGE_CAST_MAX);
    struct node_out *o = &effects->out;
    effects->cast_slots =
        grow(effects->cast_slots, o->cast_count, &effects->cast_cap, sizeof *effects->cast_slots);
    struct cast_slot *s = &effects->cast_slots[o->cast_count++];
    copy_text(s->from_name, sizeof s->from_name, from_name);
    s->bytes.len = 0;
    dun_buf_slice(&s->bytes, bytes);
    s->hop = hop;
}

void effects_page(struct effects *effects, const struct log_page *page)
{
    DUN_ASSERT(page->err == DUN_OK || page->count == 0);
    struct node_out *o = &effects->out;
    o->pages = grow(o->pages, o->page_count, &effects->page_cap, sizeof *o->pages);
    struct log_page *p = &o->pages[o->page_count++];
    *p = *page;
    /* Thousands of clients may wait for the same read, and each gets a page. So a page shares the
     * message array of the previous page if both have the same messages. */
    const struct log_page *last = o->page_count > 1 ? p - 1 : NULL;
    if (last != NULL && last->count == page->count && page->count != 0 &&
        last->msgs[0] == page->msgs[0] &&
        last->msgs[page->count - 1] == page->msgs[page->count - 1]) {
        p->msgs = last->msgs;
        return;
    }
    p->msgs = page->count == 0 ? NULL : dun_malloc(page->count * sizeof(struct store_msg *));
    for (uint32_t i = 0; i < page->count; i++)
        p->msgs[i] = store_msg_ref(page->msgs[i]);
}

void effects_hang_up(struct effects *effects, const char *addr)
{
    effects->forgotten = grow(effects->forgotten, effects->out.forgotten_count,
                              &effects->forgotten_cap, sizeof *effects->forgotten);
    copy_text(effects->forgotten[effects->out.forgotten_count++], sizeof *effects->forgotten, addr);
}

const struct node_out *effects_view(struct effects *effects)
{
    /* The slots may have moved while they were filled, so the pointers are set only now. */
    struct node_out *o = &effects->out;
    if (o->packet_count != 0) {
        o->packets = dun_realloc(o->packets, effects->packet_cap * sizeof *o->packets);
        for (uint32_t i = 0; i < o->packet_count; i++) {
            const struct packet_slot *s = &effects->packet_slots[i];
            o->packets[i] =
                (struct node_packet){s->plane, s->addr, s->to_name, dun_buf_view(&s->bytes)};
        }
    }
    if (o->cast_count != 0) {
        o->casts = dun_realloc(o->casts, effects->cast_cap * sizeof *o->casts);
        for (uint32_t i = 0; i < o->cast_count; i++)
            o->casts[i] = (struct node_cast){effects->cast_slots[i].from_name,
                                             dun_buf_view(&effects->cast_slots[i].bytes),
                                             effects->cast_slots[i].hop};
    }
    if (o->forgotten_count != 0) {
        o->forgotten = dun_realloc(o->forgotten, effects->forgotten_cap * sizeof *o->forgotten);
        for (uint32_t i = 0; i < o->forgotten_count; i++)
            o->forgotten[i] = effects->forgotten[i];
    }
    return o;
}

static void keep_or_free(struct dun_buf *b, size_t *kept)
{
    if (*kept + b->cap > OUT_KEEP_BYTES) dun_buf_deinit(b);
    *kept += b->cap;
}

void effects_clear(struct effects *effects)
{
    struct node_out *o = &effects->out;
    size_t packets = 0, casts = 0;
    for (uint32_t i = 0; i < o->commit_count; i++)
        store_msg_unref(o->commits[i].msg);
    for (uint32_t i = 0; i < o->packet_count; i++)
        keep_or_free(&effects->packet_slots[i].bytes, &packets);
    for (uint32_t i = 0; i < o->cast_count; i++)
        keep_or_free(&effects->cast_slots[i].bytes, &casts);
    for (uint32_t i = 0; i < o->page_count; i++) {
        if (i + 1 < o->page_count && o->pages[i + 1].msgs == o->pages[i].msgs) continue;
        for (uint32_t k = 0; k < o->pages[i].count; k++)
            store_msg_unref(o->pages[i].msgs[k]);
        dun_free(o->pages[i].msgs);
    }
    o->page_count = 0;
    o->packet_count = o->commit_count = o->reply_count = o->cast_count = 0;
    o->forgotten_count = 0;
    o->new_boot = 0;
    if (o->resync_any) memset(o->resync, 0, sizeof o->resync);
    o->resync_any = false;
    o->batch = NULL;
}

void effects_deinit(struct effects *effects)
{
    effects_clear(effects);
    for (uint32_t i = 0; i < effects->packet_cap; i++)
        dun_buf_deinit(&effects->packet_slots[i].bytes);
    for (uint32_t i = 0; i < effects->cast_cap; i++)
        dun_buf_deinit(&effects->cast_slots[i].bytes);
    dun_free(effects->packet_slots);
    dun_free(effects->cast_slots);
    dun_free(effects->forgotten);
    dun_free(effects->out.forgotten);
    dun_free(effects->out.packets);
    dun_free(effects->out.commits);
    dun_free(effects->out.replies);
    dun_free(effects->out.casts);
    dun_free(effects->out.pages);
}

void effects_check(const struct effects *effects)
{
    const struct node_out *o = &effects->out;
    DUN_ASSERT(o->packet_count <= effects->packet_cap);
    for (uint32_t i = 0; i < o->packet_count; i++)
        DUN_ASSERT(effects->packet_slots[i].bytes.len != 0);
    for (uint32_t g = 0; g < DUN_GROUPS_MAX; g++)
        DUN_ASSERT(o->resync_any || !o->resync[g]);
}
