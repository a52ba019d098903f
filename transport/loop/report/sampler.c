/* transport/loop/report/sampler.c: see the header. */
#include "transport/loop/report/sampler.h"

#include "base/alloc.h"
#include "base/assert.h"

enum { LINGER_MS = 15000 };

void sampler_init(struct sampler *s)
{
    int e = pthread_mutex_init(&s->lock, NULL);
    DUN_ASSERT(e == 0);
}

void sampler_deinit(struct sampler *s)
{
    dun_free(s->busiest);
    pthread_mutex_destroy(&s->lock);
}

static void add_message(struct sampler *s, const struct store_msg *m)
{
    if (s->busiest != NULL && m != NULL && m->channel_len > 0 && !m->is_alias)
        busiest_add(s->busiest, dun_slice(m->channel, m->channel_len));
}

void sampler_add_commits(struct sampler *s, const struct node_commit *commits, uint32_t count)
{
    if (count == 0 || !atomic_load_explicit(&s->wanted, memory_order_relaxed)) return;
    pthread_mutex_lock(&s->lock);
    for (uint32_t i = 0; i < count; i++)
        if (!store_msg_is_notice(commits[i].msg)) add_message(s, commits[i].msg);
    pthread_mutex_unlock(&s->lock);
}

void sampler_add_messages(struct sampler *s, struct store_msg *const *msgs, uint32_t count)
{
    if (!atomic_load_explicit(&s->wanted, memory_order_relaxed)) return;
    pthread_mutex_lock(&s->lock);
    for (uint32_t i = 0; i < count; i++)
        add_message(s, msgs[i]);
    pthread_mutex_unlock(&s->lock);
}

void sampler_list(struct sampler *s, uint64_t now_ms, uint64_t seed, struct busiest_list *out)
{
    pthread_mutex_lock(&s->lock);
    if (s->busiest == NULL) {
        s->busiest = dun_malloc(sizeof *s->busiest);
        busiest_init(s->busiest, seed, now_ms);
        atomic_store(&s->wanted, true);
    }
    s->asked_ms = now_ms;
    busiest_list(s->busiest, now_ms, out);
    pthread_mutex_unlock(&s->lock);
}

void sampler_tick(struct sampler *s, uint64_t now_ms)
{
    if (!atomic_load(&s->wanted)) return;
    pthread_mutex_lock(&s->lock);
    if (now_ms > s->asked_ms + LINGER_MS) {
        atomic_store(&s->wanted, false);
        dun_free(s->busiest);
        s->busiest = NULL;
    }
    pthread_mutex_unlock(&s->lock);
}
