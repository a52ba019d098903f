/* transport/hub/publish/confirm.c: see the header. */
#include "transport/hub/publish/confirm.h"

#include "base/alloc.h"
#include "transport/hub/log/wait.h"

enum { CONFIRM_MS = 5000 }; /* The SDKs give a command this long. */

struct confirmation {
    struct waiter waiter;
    struct dun_list queue; /* It holds only the waiter. */
    struct relay_question question;
    confirm_handler done;
};

static void forget_question(struct waiter *w)
{
    relay_forget(w->hub, &DUN_CONTAINER(w, struct confirmation, waiter)->question);
}

static void end_confirmation(struct waiter *w, bool ok, const struct log_page *page)
{
    struct confirmation *c = DUN_CONTAINER(w, struct confirmation, waiter);
    (void)page;
    forget_question(w);
    if (w->s->phase == SESSION_OPEN) c->done(w->s, ok);
    dun_free(c);
}

static void on_confirmed(struct relay_question *q)
{
    struct waiter *w = &DUN_CONTAINER(q, struct confirmation, question)->waiter;
    wait_leave(w);
    end_confirmation(w, true, NULL);
}

dun_err confirm_relayed(struct session *s, struct dun_slice peer,
                        const uint8_t key[RELAY_KEY_BYTES], confirm_handler done)
{
    struct confirmation *c = dun_calloc(1, sizeof *c);
    c->waiter = (struct waiter){.done = end_confirmation, .forgotten = forget_question};
    c->question.confirmed = on_confirmed;
    c->done = done;
    dun_err e = wait_in_queue(s, &c->waiter, &c->queue, CONFIRM_MS);
    if (e == DUN_OK && relay_ask(s->hub, peer, key, &c->question)) return DUN_E_MORE;
    wait_leave(&c->waiter);
    dun_free(c);
    return e == DUN_OK ? DUN_OK : DUN_E_TIMEOUT;
}
