/* transport/loop/core_change.c: see the header. */
#include "transport/loop/core_change.h"

#include "base/clock.h"
#include "transport/loop/loop_impl.h"
#include "transport/status/identity_text.h"

#include <stdio.h>

enum {
    NAMES_TEXT_MAX = DUN_VOTERS_MAX * (DUN_NAME_MAX + 1),
    FILE_AGAIN_MS = 3600000,
    TWO_CLUSTERS_AGAIN_MS = 30000
};

/* "n1,n2,n3" */
static const char *names_text(const struct voter_names *names, char out[NAMES_TEXT_MAX])
{
    size_t len = 0;
    out[0] = '\0';
    for (uint32_t i = 0; i < names->count; i++)
        len += (size_t)snprintf(out + len, NAMES_TEXT_MAX - len, "%s%s", i == 0 ? "" : ",",
                                names->at[i]);
    return out;
}

/* The node logs what it accepts, once however often the tool repeats it. */
static void log_verdict(const struct dun_log *log, const struct hub_change *c)
{
    char names[NAMES_TEXT_MAX];
    bool refused = c->verdict.code[0] != '\0';
    if (c->asked.type == CHANGE_FORGET)
        dun_log(log, DUN_LOG_WARN, "voter_forget voter=%s result=\"%s\"", c->asked.names.at[0],
                refused ? c->verdict.code : "ok");
    else if (refused && !c->asked.dry_run)
        dun_log(log, DUN_LOG_INFO, "%s voters=%s code=%s",
                c->asked.type == CHANGE_UPGRADE ? "upgrade_refused"
                : c->asked.type == CHANGE_INIT  ? "init_refused"
                                                : "voters_refused",
                names_text(&c->verdict.voters, names), c->verdict.code);
}

dun_err core_change_step(struct node *node, const struct dun_log *log, struct hub_change *c)
{
    struct node_event ev = {.type = NODE_EV_CHANGE,
                            .change = {.asked = &c->asked, .verdict = &c->verdict}};
    dun_err e = loop_step(node, &ev);
    if (e == DUN_E_MORE) return e;
    if (e != DUN_OK) change_refuse(&c->verdict, "failed", "%s", dun_err_text(e));
    log_verdict(log, c);
    return DUN_OK;
}

static void log_other_cluster(struct core_change_log *last, const struct node_config *nc,
                              const struct node_status *n)
{
    char text[IDENTITY_TEXT_MAX];
    uint64_t now_ms = dun_clock_mono_ms();
    bool is_described =
        n->identity.other.peer[0] != '\0' && n->identity.other.notice.addr[0] != '\0';
    if (is_described && dun_log_due(&last->other_cluster, now_ms, TWO_CLUSTERS_AGAIN_MS))
        dun_log(nc->log, n->identity.stray ? DUN_LOG_ERROR : DUN_LOG_WARN,
                "other_cluster name=%s peer=%s why=\"%s\" remedy=\"%s\"", nc->name,
                n->identity.other.peer, identity_describe(n, text), identity_remedy(n));
    if (n->change.other_cluster[0] != '\0' && !n->identity.stray &&
        dun_log_due(&last->two_clusters, now_ms, TWO_CLUSTERS_AGAIN_MS))
        dun_log(nc->log, DUN_LOG_WARN,
                "two_clusters name=%s peer=%s why=\"that peer has another history than this one\" "
                "remedy=\"%s\"",
                nc->name, n->change.other_cluster,
                is_described ? "see the line other_cluster" : identity_remedy(n));
}

void core_change_log(struct core_change_log *last, const struct node_config *nc,
                     const struct node_status *status)
{
    const struct change_status *now = &status->change;
    char names[NAMES_TEXT_MAX], was[NAMES_TEXT_MAX];
    if (now->names.count != 0 && !voter_names_equal(&now->names, &last->names)) {
        if (last->names.count != 0 || nc->voter_count == 0)
            dun_log(nc->log, DUN_LOG_INFO, "voters name=%s now=%s before=%s", nc->name,
                    names_text(&now->names, names),
                    last->names.count == 0 ? "-" : names_text(&last->names, was));
        last->names = now->names;
    }
    if (now->file_differs && dun_log_due(&last->file, dun_clock_mono_ms(), FILE_AGAIN_MS))
        dun_log(nc->log, DUN_LOG_WARN,
                "voters_differ name=%s running=%s why=\"the configuration names other voters, "
                "which count only if all peers stop\" remedy=\"%s\"",
                nc->name, names_text(&now->names, names),
                now->names.count % 2 == 0
                    ? "add or remove a voter: a file takes only an odd number"
                    : "if the file is right, run dunlin voters set with its names; else write the "
                      "running list into voters, name the others in join, and reload");
    log_other_cluster(last, nc, status);
}
