/* transport/loop/routes.c: what the threads of routes (transport/routes/) need of the peer. */
#include "transport/loop/loop_impl.h"

static void unlock_store(void *loop, uint32_t group)
{
    struct loop *l = loop;
    pthread_rwlock_unlock(&l->locks[group]);
    pthread_rwlock_unlock(&l->namespaces_lock);
}

static const struct store *lock_store(void *loop, uint32_t group)
{
    struct loop *l = loop;
    pthread_rwlock_rdlock(&l->namespaces_lock);
    pthread_rwlock_rdlock(&l->locks[group]);
    if (atomic_load(&l->readable)) return l->store;
    unlock_store(l, group);
    return NULL;
}

static void submit(void *loop, const struct route_message *m, const struct store_publish_options *o)
{
    struct loop *l = loop;
    struct hub_publish p = {.channel = m->channel, .data = m->data, .tags = m->tags, .options = *o};
    (void)mail_push_core(&l->mail, mail_submit_item((uint64_t)CORE_NOBODY << 56, &p));
}

static void reply(void *loop, uint64_t cookie, dun_err e)
{
    mail_reply(&((struct loop *)loop)->mail, &(struct node_reply){.cookie = cookie, .err = e});
}

static struct route_peer describe_peer(void *loop)
{
    struct loop *l = loop;
    const struct node_status *n = &l->status.node;
    bool serves = atomic_load(&l->service) == NODE_SERVES;
    pthread_mutex_lock(&l->status_lock);
    struct route_peer peer = {.cluster = n->identity.id.lo,
                              .is_edge = l->status.ready && !n->voter,
                              .may_hold = serves && n->voter};
    pthread_mutex_unlock(&l->status_lock);
    return peer;
}

void loop_host_routes(struct loop *l, struct route_host *host)
{
    const struct hub_options *o = &l->config.session;
    uint32_t imports = 0, window = o->max_inflight != 0 ? o->max_inflight : DUN_INFLIGHT_MAX;
    for (uint32_t i = 0; i < o->mqtt.routes->count; i++)
        imports += o->mqtt.routes->at[i].imports;
    host->ctx = l;
    host->lock = lock_store;
    host->unlock = unlock_store;
    host->submit = submit;
    host->reply = reply;
    host->peer = describe_peer;
    host->import_window = window / 4 / (imports != 0 ? imports : 1);
    host->message_max = hub_max_message_size(o);
}
