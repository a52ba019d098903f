/* cluster/effects.c: see the header. effects_clear() keeps up to KEEP_BYTES of buffers for reuse,
 * so a busy node does not allocate. */
#include "cluster/effects.h"

#include "base/alloc.h"
#include "base/assert.h"

enum { KEEP_BYTES = 2 << 20 };

/* The data of one packet, bus message or hang-up. It has its own allocation, so it never moves. */
struct effect_copy {
    char addr[DUN_ADDR_MAX + 1], name[DUN_NAME_MAX + 1];
    struct dun_buf bytes;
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

static struct effect_copy *new_copy(struct effects *effects, const char *addr, const char *name)
{
    effects->copies = grow(effects->copies, effects->copy_count, &effects->copy_cap,
                           sizeof(struct effect_copy *));
    struct effect_copy **at = &effects->copies[effects->copy_count++];
    if (*at == NULL) *at = dun_calloc(1, sizeof **at);
    struct effect_copy *c = *at;
    size_t addr_len = strlen(addr), name_len = strlen(name);
    DUN_ASSERT(addr_len < sizeof c->addr && name_len < sizeof c->name);
    memcpy(c->addr, addr, addr_len + 1);
    memcpy(c->name, name, name_len + 1);
    c->bytes.len = 0;
    return c;
}

void effects_packet(struct effects *effects, enum node_plane plane, const char *addr,
                    const char *to_name, const struct label *label, struct dun_slice head,
                    struct dun_slice body)
{
    DUN_ASSERT(addr[0] != '\0');
    struct node_out *o = &effects->out;
    struct effect_copy *c = new_copy(effects, addr, to_name);
    if (label != NULL) label_write(&c->bytes, label);
    dun_buf_slice(&c->bytes, head);
    dun_buf_slice(&c->bytes, body);
    DUN_ASSERT(c->bytes.len <= DUN_PACKET_MAX);
    o->packets = grow(o->packets, o->packet_count, &effects->packet_cap, sizeof *o->packets);
    o->packets[o->packet_count++] =
        (struct node_packet){plane, c->addr, c->name, dun_buf_view(&c->bytes)};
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
    struct effect_copy *c = new_copy(effects, "", from_name);
    dun_buf_slice(&c->bytes, bytes);
    o->casts = grow(o->casts, o->cast_count, &effects->cast_cap, sizeof *o->casts);
    o->casts[o->cast_count++] = (struct node_cast){c->name, dun_buf_view(&c->bytes), hop};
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
    struct node_out *o = &effects->out;
    o->forgotten =
        grow(o->forgotten, o->forgotten_count, &effects->forgotten_cap, sizeof *o->forgotten);
    o->forgotten[o->forgotten_count++] = new_copy(effects, addr, "")->addr;
}

void effects_redial(struct effects *effects, const char *addr)
{
    struct node_out *o = &effects->out;
    o->unanswered =
        grow(o->unanswered, o->unanswered_count, &effects->unanswered_cap, sizeof *o->unanswered);
    o->unanswered[o->unanswered_count++] = new_copy(effects, addr, "")->addr;
}

void effects_clear(struct effects *effects)
{
    struct node_out *o = &effects->out;
    size_t kept = 0;
    for (uint32_t i = 0; i < o->commit_count; i++)
        store_msg_unref(o->commits[i].msg);
    for (uint32_t i = 0; i < effects->copy_count; i++) {
        struct dun_buf *b = &effects->copies[i]->bytes;
        if (kept + b->cap > KEEP_BYTES) dun_buf_deinit(b);
        kept += b->cap;
    }
    for (uint32_t i = 0; i < o->page_count; i++) {
        if (i + 1 < o->page_count && o->pages[i + 1].msgs == o->pages[i].msgs) continue;
        for (uint32_t k = 0; k < o->pages[i].count; k++)
            store_msg_unref(o->pages[i].msgs[k]);
        dun_free(o->pages[i].msgs);
    }
    effects->copy_count = o->page_count = 0;
    o->packet_count = o->commit_count = o->reply_count = o->cast_count = 0;
    o->forgotten_count = o->unanswered_count = 0;
    o->new_boot = 0;
    if (o->resync_any) memset(o->resync, 0, sizeof o->resync);
    o->resync_any = false;
    dun_free(o->missed);
    o->missed = NULL;
    memset((void *)o->batches, 0, sizeof o->batches);
}

void effects_deinit(struct effects *effects)
{
    effects_clear(effects);
    for (uint32_t i = 0; i < effects->copy_cap && effects->copies[i] != NULL; i++) {
        dun_buf_deinit(&effects->copies[i]->bytes);
        dun_free(effects->copies[i]);
    }
    dun_free(effects->copies);
    dun_free(effects->out.forgotten);
    dun_free(effects->out.unanswered);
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
        DUN_ASSERT(o->packets[i].bytes.len != 0);
    for (uint32_t g = 0; g < DUN_GROUPS_MAX; g++)
        DUN_ASSERT(o->resync_any || !o->resync[g]);
}
