/* transport/loop/core_service.c: see the header. */
#include "transport/loop/core_service.h"

#include "transport/loop/loop_impl.h"

void core_service_set(struct loop *l, enum node_service service, bool stopping)
{
    atomic_store(&l->readable, service != NODE_STARTS);
    if (stopping || atomic_exchange(&l->service, service) == service) return;
    mail_force_workers(&l->mail, WORKER_SERVICE, service);
}

static void tell_lagging(struct loop *l, const struct node_status *n)
{
    for (uint32_t g = 0; g < n->groups; g++)
        if (atomic_load(&l->lagging[g]) != n->lagging[g])
            atomic_store(&l->lagging[g], n->lagging[g]);
}

static void log_shedding(const struct core_report *r, enum node_service service)
{
    if (service != NODE_SHEDS && service != NODE_SHEDS_SLOWLY) return;
    dun_log(r->l->config.log, DUN_LOG_WARN, "clients_sent_away name=%s why=\"%s\"", r->nc->name,
            service == NODE_SHEDS ? "this peer is not ready, and another one is"
                                  : "this peer has not been ready for client.unready_grace, and "
                                    "cannot tell whether another one is");
}

void core_service_look(struct core_report *r, const struct node *node, bool stopping)
{
    struct loop *l = r->l;
    struct node_status n;
    enum node_service was = atomic_load(&l->service);
    node_status(node, &n);
    atomic_store(&l->seeds_wanted, swim_seeds_wanted(node_swim(node)));
    if (swim_count(node_swim(node)) > 1) atomic_store(&l->joined, true);
    tell_lagging(l, &n);
    core_edge_look(l, &n);
    if (!stopping) core_report_log(r, &n, was == NODE_SERVES);
    if (stopping || n.service == was) {
        core_report_refresh(r, node, &n, stopping);
        return;
    }
    log_shedding(r, n.service);
    /* A client that reads in the status that the peer is ready must find workers that serve. */
    if (n.ready) core_service_set(l, n.service, false);
    core_report_status(r, node, &n, false);
    if (!n.ready) core_service_set(l, n.service, false);
}
