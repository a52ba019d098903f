/* transport/loop/inbox.c: see the header. A mutex and two arrays: it is held
 * for a few stores, and a batch shares its cost among all its messages. */
#include "transport/loop/inbox.h"

#include "base/alloc.h"
#include "base/assert.h"

#include <sys/eventfd.h>
#include <unistd.h>

enum { INBOX_START = 64 };

static void on_readable(uv_poll_t *poll, int status, int events)
{
    struct inbox *b = poll->data;
    eventfd_t count;
    (void)events;
    DUN_ASSERT(status == 0);
    if (eventfd_read(b->fd, &count) == 0) b->wake(b->ctx);
}

void inbox_init(struct inbox *b, uv_loop_t *loop, void (*wake)(void *ctx), void *ctx,
                uint32_t item_max, size_t byte_max)
{
    *b = (struct inbox){.item_max = item_max, .byte_max = byte_max, .wake = wake, .ctx = ctx};
    int e = pthread_mutex_init(&b->lock, NULL);
    DUN_ASSERT(e == 0);
    b->fd = eventfd(0, EFD_CLOEXEC | EFD_NONBLOCK);
    DUN_ASSERT(b->fd >= 0);
    e = uv_poll_init(loop, &b->poll, b->fd);
    DUN_ASSERT(e == 0);
    b->poll.data = b;
    e = uv_poll_start(&b->poll, UV_READABLE, on_readable);
    DUN_ASSERT(e == 0);
}

void inbox_close(struct inbox *b)
{
    pthread_mutex_lock(&b->lock);
    b->closed = true;
    pthread_mutex_unlock(&b->lock);
    uv_close((uv_handle_t *)&b->poll, NULL);
}

void inbox_deinit(struct inbox *b)
{
    DUN_ASSERT(b->in_count == 0);
    close(b->fd);
    dun_free(b->in);
    dun_free(b->out);
    pthread_mutex_destroy(&b->lock);
}

static dun_err push(struct inbox *b, struct inbox_item item, bool force)
{
    dun_err e = DUN_OK;
    pthread_mutex_lock(&b->lock);
    if (b->closed) {
        e = DUN_E_CLOSED;
    } else if (!force && (b->in_count >= b->item_max || b->in_bytes + item.bytes > b->byte_max)) {
        e = DUN_E_FULL;
    } else {
        if (b->in_count == b->in_cap) {
            b->in_cap = b->in_cap == 0 ? INBOX_START : b->in_cap * 2;
            b->in = dun_realloc(b->in, b->in_cap * sizeof *b->in);
        }
        b->in[b->in_count++] = item;
        b->in_bytes += item.bytes;
    }
    bool first = e == DUN_OK && b->in_count == 1 && !atomic_load(&b->attended);
    pthread_mutex_unlock(&b->lock);
    if (first) inbox_wake(b);
    return e;
}

dun_err inbox_push(struct inbox *b, struct inbox_item item)
{
    return push(b, item, false);
}

dun_err inbox_force(struct inbox *b, struct inbox_item item)
{
    return push(b, item, true);
}

bool inbox_empty(struct inbox *b)
{
    pthread_mutex_lock(&b->lock);
    bool empty = b->in_count == 0;
    pthread_mutex_unlock(&b->lock);
    return empty;
}

void inbox_attend(struct inbox *b)
{
    atomic_store_explicit(&b->attended, true, memory_order_relaxed);
}

bool inbox_leave(struct inbox *b)
{
    pthread_mutex_lock(&b->lock);
    atomic_store_explicit(&b->attended, false, memory_order_relaxed);
    bool empty = b->in_count == 0;
    pthread_mutex_unlock(&b->lock);
    return empty;
}

void inbox_wake(struct inbox *b)
{
    int e = eventfd_write(b->fd, 1);
    DUN_ASSERT(e == 0);
}

uint32_t inbox_take(struct inbox *b, struct inbox_item **items)
{
    pthread_mutex_lock(&b->lock);
    struct inbox_item *full = b->in;
    uint32_t count = b->in_count, cap = b->in_cap;
    b->in = b->out;
    b->in_cap = b->out_cap;
    b->out = full;
    b->out_cap = cap;
    b->in_count = 0;
    b->in_bytes = 0;
    pthread_mutex_unlock(&b->lock);
    *items = full;
    return count;
}
