/* transport/loop/mail.c: see the header. */
#include "transport/loop/mail.h"

#include "base/alloc.h"
#include "base/assert.h"
#include "transport/loop/settings.h"

#include <stdio.h>
#include <unistd.h>

struct loop_batch *loop_batch_create(uint32_t max)
{
    struct loop_batch *b = dun_malloc(sizeof *b + max * sizeof(struct store_msg *));
    atomic_init(&b->refs, 1);
    b->count = 0;
    b->bytes = 0;
    return b;
}

void loop_batch_add(struct loop_batch *b, struct store_msg *m)
{
    b->msgs[b->count++] = store_msg_ref(m);
    b->bytes += store_msg_cost(m);
}

void loop_batch_unref(struct loop_batch *b)
{
    if (b == NULL || atomic_fetch_sub_explicit(&b->refs, 1, memory_order_acq_rel) != 1) return;
    for (uint32_t i = 0; i < b->count; i++)
        store_msg_unref(b->msgs[i]);
    dun_free(b);
}

struct loop_heard *loop_heard_create(const char *name, struct dun_slice bytes)
{
    struct loop_heard *m = dun_malloc(sizeof *m + bytes.len);
    atomic_init(&m->refs, 1);
    snprintf(m->name, sizeof m->name, "%s", name);
    m->len = bytes.len;
    memcpy(m->bytes, bytes.data, bytes.len);
    return m;
}

void loop_heard_unref(struct loop_heard *m)
{
    if (atomic_fetch_sub_explicit(&m->refs, 1, memory_order_acq_rel) == 1) dun_free(m);
}

static void free_page(struct loop_page *p)
{
    loop_batch_unref(p->msgs);
    dun_free(p);
}

static void free_handover(struct loop_handover *m)
{
    if (m->fd >= 0) close(m->fd);
    dun_free(m);
}

void mail_drop_for_core(struct inbox_item *item)
{
    if (item->type == CORE_CAST)
        loop_heard_unref(item->ptr);
    else if (item->type == CORE_COMPLETED)
        free_page(item->ptr);
    else if (item->type == CORE_FED)
        loop_batch_unref(item->ptr);
    else
        dun_free(item->ptr);
}

void mail_drop_for_worker(struct inbox_item *item)
{
    switch ((enum worker_item)item->type) {
    case WORKER_COMMITS: loop_batch_unref(item->ptr); return;
    case WORKER_HEARD: loop_heard_unref(item->ptr); return;
    case WORKER_SETTINGS: settings_unref(item->ptr); return;
    case WORKER_COMPLETED: free_page(item->ptr); return;
    case WORKER_HANDOVER: free_handover(item->ptr); return;
    case WORKER_REPLIES:
    case WORKER_RESYNC: dun_free(item->ptr); return;
    case WORKER_MISSED:
    case WORKER_TURN:
    case WORKER_READS_FEEDS:
    case WORKER_FEEDS_CHANGED:
    case WORKER_SERVICE:
    case WORKER_FAIL_PENDING:
    case WORKER_HASHED:
    case WORKER_MOVE:
    case WORKER_DRAIN:
    case WORKER_STOP: return;
    }
    DUN_UNREACHABLE();
}

void mail_deinit_inbox(struct inbox *b, void (*drop)(struct inbox_item *item))
{
    struct inbox_item *items;
    uint32_t n = inbox_take(b, &items);
    for (uint32_t i = 0; i < n; i++)
        drop(&items[i]);
    inbox_deinit(b);
}

struct inbox_item mail_packet(enum core_item type, enum node_plane plane, const char *name,
                              uint64_t boot, struct dun_slice bytes)
{
    struct loop_packet *p = dun_malloc(sizeof *p + bytes.len);
    p->plane = plane;
    p->from_boot = boot;
    p->len = bytes.len;
    snprintf(p->from_name, sizeof p->from_name, "%s", name);
    if (bytes.len > 0) memcpy(p->bytes, bytes.data, bytes.len);
    return (struct inbox_item){.type = type, .ptr = p, .bytes = sizeof *p + bytes.len};
}

bool mail_push_core(struct mail *m, struct inbox_item item)
{
    bool urgent = item.type == CORE_PACKET || item.type == CORE_LOST;
    if (inbox_push(urgent ? m->urgent : m->core, item) == DUN_OK) return true;
    mail_drop_for_core(&item);
    return false;
}

bool mail_push_worker(struct mail *m, uint32_t worker, struct inbox_item item)
{
    if (inbox_push(m->threads[worker], item) == DUN_OK) return true;
    mail_drop_for_worker(&item);
    return false;
}

void mail_force_core(struct mail *m, struct inbox_item item)
{
    if (inbox_force(m->core, item) != DUN_OK) mail_drop_for_core(&item);
}

void mail_force_worker(struct mail *m, uint32_t worker, struct inbox_item item)
{
    DUN_ASSERT(worker <= m->workers && m->threads[worker] != NULL);
    if (inbox_force(m->threads[worker], item) != DUN_OK) mail_drop_for_worker(&item);
}

void mail_force_workers(struct mail *m, enum worker_item type, uint32_t arg)
{
    for (uint32_t i = 0; i < m->workers; i++)
        mail_force_worker(m, i, (struct inbox_item){.type = type, .arg = arg});
}

static uint8_t *put(uint8_t *p, struct dun_slice s)
{
    if (s.len > 0) memcpy(p, s.data, s.len);
    return p + s.len;
}

struct inbox_item mail_submit_item(uint64_t cookie, const struct hub_publish *p)
{
    size_t len = p->channel.len + p->key.len + p->data.len + p->tags.len + p->info.len;
    struct loop_submit *s = dun_malloc(sizeof *s + len);
    s->cookie = cookie;
    s->channel = (uint32_t)p->channel.len;
    s->key = (uint32_t)p->key.len;
    s->data = (uint32_t)p->data.len;
    s->tags = (uint32_t)p->tags.len;
    s->info = (uint32_t)p->info.len;
    s->options = p->options;
    uint8_t *at = put(put(put(s->bytes, p->channel), p->key), p->data);
    put(put(at, p->tags), p->info);
    return (struct inbox_item){.type = CORE_SUBMIT, .ptr = s, .bytes = sizeof *s + len};
}

void mail_publish(struct mail *m, struct dun_slice channel, struct dun_slice key,
                  struct dun_slice data)
{
    struct hub_publish p = {.channel = channel, .key = key, .data = data};
    (void)mail_push_core(m, mail_submit_item((uint64_t)CORE_NOBODY << 56, &p));
}

void mail_reply(struct mail *m, const struct node_reply *r)
{
    struct loop_replies *list = dun_malloc(sizeof *list + sizeof list->at[0]);
    list->count = list->cap = 1;
    list->at[0] = *r;
    mail_force_worker(m, (uint32_t)(r->cookie >> 56),
                      (struct inbox_item){.type = WORKER_REPLIES, .ptr = list});
}

void mail_pages(struct mail *m, const struct log_page *pages, uint32_t count)
{
    struct loop_batch *msgs = NULL;
    for (uint32_t i = 0; i < count; i++) {
        if (i == 0 || pages[i].msgs != pages[i - 1].msgs) {
            loop_batch_unref(msgs);
            msgs = loop_batch_create(pages[i].count);
            for (uint32_t k = 0; k < pages[i].count; k++)
                loop_batch_add(msgs, pages[i].msgs[k]);
        }
        struct loop_page *p = dun_malloc(sizeof *p);
        *p = (struct loop_page){pages[i], msgs};
        p->page.msgs = msgs->msgs;
        atomic_fetch_add(&msgs->refs, 1);
        uint32_t to = (uint32_t)(pages[i].cookie >> 56);
        if (to == CORE_NOBODY)
            mail_force_core(m, (struct inbox_item){.type = CORE_COMPLETED, .ptr = p});
        else
            mail_force_worker(m, to, (struct inbox_item){.type = WORKER_COMPLETED, .ptr = p});
    }
    loop_batch_unref(msgs);
}

/* The caller holds overflow_lock. */
static void add_missed(struct mail *m, uint32_t worker, uint32_t slot)
{
    if (m->missed[worker] == NULL)
        mail_force_worker(m, worker, (struct inbox_item){.type = WORKER_MISSED});
    store_missed_add(&m->missed[worker], slot);
}

void mail_missed(struct mail *m, const struct store_missed *missed)
{
    pthread_mutex_lock(&m->overflow_lock);
    for (uint32_t slot = 0; slot < m->groups * STORE_SKIP_SLOTS; slot++)
        for (uint32_t i = 0; i < m->workers && store_missed_has(missed, slot); i++)
            add_missed(m, i, slot);
    pthread_mutex_unlock(&m->overflow_lock);
}

struct store_missed *mail_take_missed(struct mail *m, uint32_t worker)
{
    pthread_mutex_lock(&m->overflow_lock);
    struct store_missed *missed = m->missed[worker];
    m->missed[worker] = NULL;
    pthread_mutex_unlock(&m->overflow_lock);
    return missed;
}

/* Tells a worker that has missed a batch to compare its cursors with the logs. One queued request
 * covers all missed batches. The lock keeps the request ahead of any sender's next batch. */
static void ask_for_resync(struct mail *m, uint32_t worker, const struct loop_batch *b)
{
    pthread_mutex_lock(&m->overflow_lock);
    for (uint32_t i = 0; i < b->count; i++) {
        struct dun_slice name = dun_slice(b->msgs[i]->channel, b->msgs[i]->channel_len);
        bool unlogged = b->msgs[i]->seq == 0 && !store_msg_is_notice(b->msgs[i]);
        if (unlogged || b->msgs[i]->kind == STORE_MSG_MISSED)
            add_missed(m, worker, store_skip_slot(store_group_of(name, m->groups), name));
    }
    if (!atomic_exchange(&m->overflow[worker], true))
        mail_force_worker(m, worker, (struct inbox_item){.type = WORKER_RESYNC});
    pthread_mutex_unlock(&m->overflow_lock);
}

void mail_batch(struct mail *m, struct loop_batch *b, uint64_t workers)
{
    struct inbox_item item = {.type = WORKER_COMMITS, .ptr = b, .bytes = b->bytes};
    for (uint32_t i = 0; i < m->workers && b->count > 0; i++) {
        if ((workers >> i & 1) == 0) continue;
        atomic_fetch_add(&b->refs, 1);
        if (inbox_push(m->threads[i], item) == DUN_OK) continue;
        ask_for_resync(m, i, b);
        atomic_fetch_sub(&b->refs, 1); /* the caller's reference remains */
    }
    loop_batch_unref(b);
}
