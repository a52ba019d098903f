/* cluster/effects.c: the effects a step leaves behind. Slots keep their memory
 * from one clear to the next, so a busy node does not allocate for them; what a burst took beyond
 * OUT_KEEP_BYTES is given back. */
#include "cluster/node_internal.h"

#include "base/alloc.h"
#include "base/assert.h"

enum { OUT_KEEP_BYTES = 1 << 20 /* of all slots of a kind together */ };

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

static struct dun_buf *add_packet(struct node *n, enum node_plane plane, const char *addr,
                                  const char *to_name)
{
    DUN_ASSERT(addr[0] != '\0');
    struct node_out *o = &n->out;
    n->packet_slots =
        grow(n->packet_slots, o->packet_count, &n->packet_cap, sizeof *n->packet_slots);
    struct node_packet_slot *s = &n->packet_slots[o->packet_count++];
    s->plane = plane;
    copy_text(s->addr, sizeof s->addr, addr);
    copy_text(s->to_name, sizeof s->to_name, to_name);
    s->bytes.len = 0;
    return &s->bytes;
}

void node_out_bare(struct node *n, enum node_plane plane, const char *addr, const char *to_name,
                   struct dun_slice bytes)
{
    dun_buf_slice(add_packet(n, plane, addr, to_name), bytes);
}

void node_out_packet(struct node *n, enum node_plane plane, const char *addr, const char *to_name,
                     struct dun_slice head, struct dun_slice body)
{
    struct dun_buf *b = add_packet(n, plane, addr, to_name);
    struct label l = node_label(n);
    if ((node_features_agreed(n) & WIRE_CLUSTER_ID) != 0) label_write(b, &l);
    dun_buf_slice(b, head);
    dun_buf_slice(b, body);
    DUN_ASSERT(b->len <= DUN_PACKET_MAX);
}

void node_out_commit(struct node *n, uint32_t group, uint64_t op, struct store_msg *msg)
{
    DUN_ASSERT(msg != NULL);
    DUN_ASSERT(group < n->config.group_count);
    struct node_out *o = &n->out;
    o->commits = grow(o->commits, o->commit_count, &n->commit_cap, sizeof *o->commits);
    o->commits[o->commit_count++] = (struct node_commit){group, op, msg};
}

void node_out_reply(struct node *n, const struct node_reply *reply)
{
    struct node_out *o = &n->out;
    o->replies = grow(o->replies, o->reply_count, &n->reply_cap, sizeof *o->replies);
    o->replies[o->reply_count++] = *reply;
}

void node_out_cast(struct node *n, const char *from_name, struct dun_slice bytes, enum edge_hop hop)
{
    DUN_ASSERT(bytes.len <= EDGE_CAST_MAX);
    struct node_out *o = &n->out;
    n->cast_slots = grow(n->cast_slots, o->cast_count, &n->cast_cap, sizeof *n->cast_slots);
    struct node_cast_slot *s = &n->cast_slots[o->cast_count++];
    copy_text(s->from_name, sizeof s->from_name, from_name);
    s->bytes.len = 0;
    dun_buf_slice(&s->bytes, bytes);
    s->hop = hop;
}

void node_out_page(struct node *n, const struct edge_page *page)
{
    struct node_out *o = &n->out;
    o->pages = grow(o->pages, o->page_count, &n->page_cap, sizeof *o->pages);
    struct edge_page *p = &o->pages[o->page_count++];
    *p = *page;
    /* Thousands of clients may wait for one answer, so its pages share their messages. */
    const struct edge_page *last = o->page_count > 1 ? p - 1 : NULL;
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

void node_out_forget(struct node *n, const char *addr)
{
    n->forgotten =
        grow(n->forgotten, n->out.forgotten_count, &n->forgotten_cap, sizeof *n->forgotten);
    copy_text(n->forgotten[n->out.forgotten_count++], sizeof *n->forgotten, addr);
}

const struct node_out *node_out(struct node *n)
{
    /* The slots may have moved while they filled: point at them now. */
    struct node_out *o = &n->out;
    if (o->packet_count != 0) {
        o->packets = dun_realloc(o->packets, n->packet_cap * sizeof *o->packets);
        for (uint32_t i = 0; i < o->packet_count; i++) {
            const struct node_packet_slot *s = &n->packet_slots[i];
            o->packets[i] =
                (struct node_packet){s->plane, s->addr, s->to_name, dun_buf_view(&s->bytes)};
        }
    }
    if (o->cast_count != 0) {
        o->casts = dun_realloc(o->casts, n->cast_cap * sizeof *o->casts);
        for (uint32_t i = 0; i < o->cast_count; i++)
            o->casts[i] =
                (struct node_cast){n->cast_slots[i].from_name,
                                   dun_buf_view(&n->cast_slots[i].bytes), n->cast_slots[i].hop};
    }
    if (o->forgotten_count != 0) {
        o->forgotten = dun_realloc(o->forgotten, n->forgotten_cap * sizeof *o->forgotten);
        for (uint32_t i = 0; i < o->forgotten_count; i++)
            o->forgotten[i] = n->forgotten[i];
    }
    return o;
}

static void keep(struct dun_buf *b, size_t *kept)
{
    if (*kept + b->cap > OUT_KEEP_BYTES) dun_buf_deinit(b);
    *kept += b->cap;
}

void node_out_clear(struct node *n)
{
    struct node_out *o = &n->out;
    size_t packets = 0, casts = 0;
    for (uint32_t i = 0; i < o->commit_count; i++)
        store_msg_unref(o->commits[i].msg);
    for (uint32_t i = 0; i < o->packet_count; i++)
        keep(&n->packet_slots[i].bytes, &packets);
    for (uint32_t i = 0; i < o->cast_count; i++)
        keep(&n->cast_slots[i].bytes, &casts);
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

void node_out_deinit(struct node *n)
{
    node_out_clear(n);
    for (uint32_t i = 0; i < n->packet_cap; i++)
        dun_buf_deinit(&n->packet_slots[i].bytes);
    for (uint32_t i = 0; i < n->cast_cap; i++)
        dun_buf_deinit(&n->cast_slots[i].bytes);
    dun_free(n->packet_slots);
    dun_free(n->cast_slots);
    dun_free(n->forgotten);
    dun_free(n->out.forgotten);
    dun_free(n->out.packets);
    dun_free(n->out.commits);
    dun_free(n->out.replies);
    dun_free(n->out.casts);
    dun_free(n->out.pages);
}
