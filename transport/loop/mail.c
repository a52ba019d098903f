/* transport/loop/mail.c: see the header. */
#include "transport/loop/mail.h"

#include "transport/loop/loop_impl.h"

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

void loop_batch_send(struct loop *l, struct loop_batch *b, uint64_t workers)
{
    struct inbox_item item = {.type = WORKER_COMMITS, .ptr = b, .bytes = b->bytes};
    for (uint32_t i = 0; i < l->config.workers && b->count > 0; i++) {
        if ((workers >> i & 1) == 0) continue;
        atomic_fetch_add(&b->refs, 1);
        if (inbox_push(worker_inbox(l->workers[i]), item) == DUN_OK) continue;
        worker_overflow(l->workers[i]);
        loop_batch_unref(b);
    }
    loop_batch_unref(b);
}
