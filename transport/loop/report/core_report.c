/* transport/loop/report/core_report.c: see the header. */
#include "transport/loop/report/core_report.h"

#include "base/addr.h"
#include "base/assert.h"
#include "base/clock.h"
#include "transport/codec/utf8.h"
#include "transport/loop/disk.h"
#include "transport/loop/loop_impl.h"
#include "transport/tls/tls_server.h"

#include <stdio.h>

enum {
    STATUS_MS = 180,          /* below the 200 ms between the ticks of a peer at rest */
    UNREADY_AGAIN_MS = 30000, /* while it lasts, the log says it again this often */
    UNREADY_CHANGE_MS = 1000, /* and another reason not sooner than this */
    START_GRACE_MS = 5000,    /* a healthy start finds the other peers within this time */
    ARRIVAL_GRACE_MS = 3000,  /* and a voter that has just started is in contact within this */
    SHORT_AGAIN_MS = 600000,
    SKEW_MS = 1000, /* clocks further apart than this are reported */
    SKEW_AGAIN_MS = 600000,
    SECRETS_AGAIN_MS = 30000 /* between lines about wrong keys and tokens */
};

/* Those of the running cluster; until it is known, those of the configuration. */
static struct voter_names voters_of(const struct node_config *nc, const struct node_status *n)
{
    struct voter_names names = n->change.names;
    if (names.count > 0) return names;
    for (; names.count < nc->voter_count; names.count++)
        snprintf(names.at[names.count], sizeof names.at[0], "%s", nc->voters[names.count]);
    return names;
}

/* The node knows the configuration of the start. After a reload, the next start counts. */
static void compare_file(struct loop *l, struct change_status *c)
{
    pthread_mutex_lock(&l->status_lock);
    if (l->reloaded)
        c->file_differs = l->file_voters.count != 0 && c->names.count != 0 &&
                          !voter_names_equal(&l->file_voters, &c->names);
    if (l->reloaded && l->file_voters.count != 0) c->file_lacks_voters = false;
    pthread_mutex_unlock(&l->status_lock);
}

static void fill_limits(const struct core_report *r, struct hub_limits *m)
{
    const struct loop_config *lc = &r->l->config;
    *m = (struct hub_limits){.clients = r->l->clients_max,
                             .unread_bytes = (uint64_t)HUB_UNREAD_MAX * lc->workers,
                             .store_bytes = lc->store_memory,
                             .pending = DUN_PENDING_MAX,
                             .pending_group = r->nc->max_inflight};
    if (m->pending_group == 0) m->pending_group = DUN_INFLIGHT_MAX;
}

/* The others find it at the host of the gossip, unless it does not listen there. */
static void fill_admin(const struct loop *l, const char *gossip, char out[DUN_ADDR_MAX + 1])
{
    struct dun_addr admin, host;
    if (dun_addr_parse(l->admin_addr, DUN_ADDR_LISTEN, &admin, NULL) != DUN_OK ||
        dun_addr_parse(gossip, DUN_ADDR_CONNECT, &host, NULL) != DUN_OK ||
        (dun_addr_is_loopback(&admin) && !dun_addr_is_loopback(&host)) ||
        (dun_addr_is_v6(&host) && !dun_addr_is_v6(&admin)))
        return;
    dun_addr_print(host.host, admin.port, out, DUN_ADDR_MAX + 1);
}

static void fill_addrs(const struct node_config *nc, struct hub_addrs *a)
{
    snprintf(a->client, sizeof a->client, "%s", nc->client_addr);
    snprintf(a->gossip, sizeof a->gossip, "%s", nc->gossip_addr);
    snprintf(a->replication, sizeof a->replication, "%s", nc->replication_addr);
}

static void fill_leads(const struct node *node, struct hub_status *st)
{
    for (uint32_t g = 0; g < st->node.groups && st->node.groups_primary > 0; g++) {
        struct node_group group;
        node_group(node, g, &group);
        st->leads[g] = group.primary;
    }
}

static void fill_links(const struct link_ops *link, struct hub_links *out)
{
    struct link_stats s;
    link->stats(link->ctx, &s);
    *out = (struct hub_links){.sent_packets = s.sent_packets,
                              .sent_bytes = s.sent_bytes,
                              .received_packets = s.received_packets,
                              .received_bytes = s.received_bytes,
                              .sent_aes = s.sent_aes,
                              .sent_chacha = s.sent_chacha,
                              .dropped = s.dropped_full,
                              .refused = s.refused_seal + s.refused_replay + s.refused_malformed +
                                         s.refused_name};
}

static void add_totals(struct node_status *to, const struct node_status *n)
{
    to->view_changes += n->view_changes;
    to->transfers += n->transfers;
    to->snapshots_in += n->snapshots_in;
    to->snapshots_out += n->snapshots_out;
    to->reforms += n->reforms;
    to->retention.refilled += n->retention.refilled;
    to->casts_dropped += n->casts_dropped;
    to->edge.moves += n->edge.moves;
    to->edge.casts_dropped += n->edge.casts_dropped;
    to->change.seals += n->change.seals;
    to->ops_committed += n->ops_committed;
}

static void warn_of_full_values(struct core_report *r, const struct hub_status *status)
{
    const struct store_stats *st = &status->store;
    if (!hub_state_refuses(status) ||
        !dun_log_due(&r->values_log, dun_clock_mono_ms(), SHORT_AGAIN_MS))
        return;
    dun_log(r->l->config.log, DUN_LOG_WARN,
            "values_full name=%s values=%llu why=\"publishes that would add or enlarge a last "
            "value are refused%s\" "
            "remedy=\"raise store.state_memory, or delete values with `dunlin values remove`%s\"",
            r->nc->name, (unsigned long long)st->values,
            st->sessions != 0 ? " for the users that `dunlin sessions usage` marks" : "",
            st->sessions != 0 ? ", or MQTT sessions with `dunlin sessions remove`" : "");
}

/* Logs each new problem, since a certificate also ends while nobody reloads it. */
static void fill_certificate(struct core_report *r, const struct tls_stats *t, struct hub_tls *out)
{
    static const char *const states[] = {[TLS_EXPIRED] = "expired",
                                         [TLS_NOT_YET_VALID] = "not_yet_valid",
                                         [TLS_EXPIRING] = "expiring",
                                         [TLS_VALID] = "valid"};
    _Static_assert(sizeof out->problem == sizeof t->worst.text, "the text is copied whole");
    out->state = states[t->worst.validity];
    out->setting = t->worst_key;
    memcpy(out->problem, t->worst.text, sizeof out->problem);
    if (strcmp(r->certificate_logged, out->problem) == 0) return;
    memcpy(r->certificate_logged, out->problem, sizeof out->problem);
    if (t->worst.validity == TLS_VALID) return;
    dun_log(r->l->config.log, t->worst.validity == TLS_EXPIRING ? DUN_LOG_WARN : DUN_LOG_ERROR,
            "certificate_%s name=%s why=\"%s\" remedy=\"%s %s\"", out->state, r->nc->name,
            out->problem,
            t->worst.validity == TLS_NOT_YET_VALID ? "check this host's clock, and" : "renew",
            out->setting);
}

static void log_refused_certificates(struct core_report *r, const struct tls_refusals *refused,
                                     uint64_t now)
{
    enum { AGAIN_MS = 1000 }; /* each line names only the last certificate */
    if (refused->count == r->mqtt_refused || !dun_log_due(&r->mqtt_log, now, AGAIN_MS)) return;
    dun_log(r->l->config.log, DUN_LOG_WARN,
            "mqtt_certificate_refused name=%s count=%llu subject=\"%s\" why=\"%s\" remedy=\"%s\"",
            r->nc->name, (unsigned long long)(refused->count - r->mqtt_refused), refused->subject,
            refused->why,
            refused->is_revoked
                ? "if mqtt.crl_file should not lock this client out, give it a new certificate"
                : "give the client a valid certificate, or add its authority to mqtt.client_ca");
    r->mqtt_refused = refused->count;
}

/* Tools show a subject in either order, and an authority may have checked only one of the names. */
static void log_ambiguous_certificates(struct core_report *r, const struct tls_ambiguous *a,
                                       uint64_t now)
{
    enum { AGAIN_MS = 60000 }; /* a whole fleet may have such certificates, and it works */
    char user[TLS_SUBJECT_MAX];
    if (a->count == r->mqtt_ambiguous || !dun_log_due(&r->ambiguous_log, now, AGAIN_MS)) return;
    utf8_for_log(dun_slice_str(a->name), user, sizeof user);
    dun_log(r->l->config.log, DUN_LOG_WARN,
            "mqtt_certificate_ambiguous name=%s count=%llu subject=\"%s\" user=\"%s\" why=\"the "
            "certificate has several common names, and the first is the user\" remedy=\"issue "
            "certificates with one common name\"",
            r->nc->name, (unsigned long long)(a->count - r->mqtt_ambiguous), a->subject, user);
    r->mqtt_ambiguous = a->count;
}

/* A list also becomes outdated while nobody reloads it. */
static void log_outdated_crl(struct core_report *r, const struct tls_stats *t, uint64_t now)
{
    enum { AGAIN_MS = 3600000 };
    if (t->outdated_key == NULL || !dun_log_due(&r->crl_log, now, AGAIN_MS)) return;
    dun_log(r->l->config.log, DUN_LOG_WARN,
            "crl_outdated name=%s why=\"%s; it still applies, but may lack later revocations\" "
            "remedy=\"put a new list into %s\"",
            r->nc->name, t->outdated, t->outdated_key);
}

/* Counts, and now and then a line about those that failed. */
static void fill_tls(struct core_report *r, struct hub_tls *out)
{
    struct tls_stats t;
    char ip[DUN_IP_TEXT_MAX + 1];
    uint64_t now = dun_clock_mono_ms();
    tls_server_stats(r->l->config.tls, &t);
    *out = (struct hub_tls){.handshakes = t.handshakes,
                            .resumed = t.resumed,
                            .failed = t.failed,
                            .expires_s = t.expires_s,
                            .handed_over = t.handed_over};
    fill_certificate(r, &t, out);
    log_refused_certificates(r, &t.refused, now);
    log_ambiguous_certificates(r, &t.ambiguous, now);
    log_outdated_crl(r, &t, now);
    if (t.failed == r->tls_failed || !dun_log_due(&r->tls_log, now, SECRETS_AGAIN_MS)) return;
    dun_log(
        r->l->config.log, DUN_LOG_INFO,
        "tls_refused name=%s count=%llu last=\"%s\" from=%s port=%s remedy=\"if clients complain: "
        "they must use TLS, in version 1.2 or later, and trust who signed client.tls.cert\"",
        r->nc->name, (unsigned long long)(t.failed - r->tls_failed), t.last_failure.why,
        dun_ip_print(&t.last_failure.from, ip), t.last_failure.listener);
    r->tls_failed = t.failed;
}

/* A brief shortage is worth telling only if it may be why the peer has ceased to be ready. */
static void fill_cpu(struct core_report *r, const struct node_status *n, struct hub_cpu *out)
{
    const struct cpu_watch *w = &r->l->cpu;
    if (!w->lasting && !(w->is_short && n->service == NODE_KEEPS)) return;
    *out = w->worst;
    if (!dun_log_due(&r->cpu_log, dun_clock_mono_ms(), SHORT_AGAIN_MS)) return;
    dun_log(r->l->config.log, DUN_LOG_WARN,
            "cpu_short name=%s thread=%s waiting_percent=%u why=\"that thread has more work than "
            "processor time, so clients wait\" remedy=\"see dunlin status\"",
            r->nc->name, out->thread, out->waiting_percent);
}

/* Copies the status for the workers. */
static void publish_status(struct core_report *r, const struct node *node,
                           const struct node_status *n, bool stopping)
{
    struct loop *l = r->l;
    struct hub_status st = {.node = *n};
    add_totals(&st.node, &r->past);
    compare_file(l, &st.node.change);
    st.ready = n->ready && !stopping;
    snprintf(st.reason, sizeof st.reason, "%s", stopping ? "this peer is stopping" : n->reason);
    if (stopping) st.node.code = "draining";
    store_stats(l->store, &st.store);
    store_usage(l->store, &st.usage);
    store_backlogs(l->store, &st.backlogs);
    store_state_largest_users(l->store, &st.state_users);
    warn_of_full_values(r, &st);
    fill_cpu(r, n, &st.cpu_short);
    fill_leads(node, &st);
    fill_links(&l->link, &st.links);
    if (l->disk != NULL) disk_status(l->disk, n, &st.disk);
    if (l->config.tls != NULL) fill_tls(r, &st.tls);
    struct voter_names voters = voters_of(r->nc, n);
    struct loop_members *members = loop_members_update(l->members, r->nc, node, &voters);
    fill_limits(r, &st.limits);
    fill_addrs(r->nc, &st.addrs);
    fill_admin(l, st.addrs.gossip, st.addrs.admin);
    r->status_ms = dun_clock_mono_ms();
    core_owed_look(&r->owed, &st, r->status_ms, r->nc->name, l->config.log);
    core_shortage_look(&r->shortage, &st, r->status_ms, r->nc->name, l->config.log);
    st.shortage = r->shortage.now;
    st.history_short = st.shortage.count != 0;
    core_traffic_follow(&r->traffic, &voters, r->nc->name, r->status_ms);
    /* An edge talks to one voter only, so the silence of the others would mean nothing. */
    if (!n->edge.cached) core_traffic_report(&r->traffic, r->status_ms, &st);
    st.uptime_s = (r->status_ms - r->started_ms) / 1000;
    pthread_mutex_lock(&l->status_lock);
    l->status = st;
    /* The process may have been stopped since the node's last event. */
    l->status_ms = st.ready ? n->now_ms : r->status_ms;
    if (members != NULL) {
        loop_members_unref(l->members);
        l->members = members;
    }
    pthread_mutex_unlock(&l->status_lock);
}

static void read_status(struct core_report *r, const struct node *node, struct node_status *n)
{
    node_status(node, n);
    core_absence_explain(&r->absence, n, node_swim(node));
}

/* Writes "n2,n3 dead,not_found", and returns the length of the names. */
static int missing_text(const struct node_status *n, char out[CORE_MISSING_TEXT_MAX])
{
    size_t len = 0;
    out[0] = '\0';
    for (uint32_t i = 0; i < n->missing_count; i++)
        len += (size_t)snprintf(out + len, CORE_MISSING_TEXT_MAX - len, "%s%s", i == 0 ? "" : ",",
                                n->missing[i].name);
    int names_len = (int)len;
    for (uint32_t i = 0; i < n->missing_count; i++)
        len += (size_t)snprintf(out + len, CORE_MISSING_TEXT_MAX - len, "%s%s", i == 0 ? " " : ",",
                                n->missing[i].cause);
    return names_len;
}

/* Whether every missing voter looks as one does in the first moments after its start. */
static bool missing_may_be_arriving(const struct node_status *n)
{
    for (uint32_t i = 0; i < n->missing_count; i++) {
        const char *cause = n->missing[i].cause;
        if (strcmp(cause, "not_found") != 0 && strcmp(cause, "no_replication") != 0 &&
            strcmp(cause, "starting") != 0)
            return false;
    }
    return true;
}

static void tell_missing(struct core_report *r, const struct node_status *n)
{
    char text[CORE_MISSING_TEXT_MAX];
    uint64_t now = dun_clock_mono_ms();
    if (n->missing_count == 0) {
        r->missing_since_ms = 0;
        return;
    }
    if (r->missing_since_ms == 0) r->missing_since_ms = now;
    if (missing_may_be_arriving(n) && now - r->missing_since_ms < ARRIVAL_GRACE_MS) return;
    if (!dun_log_due(&r->missing_log, now, UNREADY_AGAIN_MS)) return;
    int names_len = missing_text(n, text);
    dun_log(r->l->config.log, DUN_LOG_WARN,
            "voters_missing name=%s missing=%.*s causes=%s why=\"this peer serves, but the cluster "
            "survives fewer "
            "further failures\"",
            r->nc->name, names_len, text, text + names_len + 1);
}

static void tell_secrets(struct core_report *r)
{
    char text[DUN_IP_TEXT_MAX + 1];
    uint64_t now = dun_clock_mono_ms(), keys = atomic_load(&r->l->bad_keys),
             tokens = atomic_load(&r->l->bad_tokens);
    if (keys == r->bad_keys && tokens == r->bad_tokens) return;
    if (!dun_log_due(&r->secrets_log, now, SECRETS_AGAIN_MS)) return;
    pthread_mutex_lock(&r->l->status_lock);
    struct dun_ip from = r->l->bad_from;
    pthread_mutex_unlock(&r->l->status_lock);
    dun_log(r->l->config.log, DUN_LOG_WARN,
            "secrets_refused name=%s last_from=%s api_keys=%llu tokens=%llu "
            "remedy=\"compare api.key, and token.hmac_secret or the public keys, with what the "
            "backend uses; or somebody is guessing them\"",
            r->nc->name, dun_ip_print(&from, text), (unsigned long long)(keys - r->bad_keys),
            (unsigned long long)(tokens - r->bad_tokens));
    r->bad_keys = keys;
    r->bad_tokens = tokens;
}

/* Every start passes through these states, so they are no cause for a warning until they last. */
static bool is_ordinary_start(struct core_report *r, const struct node_status *n, uint64_t now)
{
    static const char *const codes[] = {"no_majority", "waiting_for_voters", "no_voters",
                                        "not_a_voter", "recovering",         "behind"};
    if (r->start_grace_end_ms == 0) r->start_grace_end_ms = now + START_GRACE_MS;
    if (r->has_been_ready || now >= r->start_grace_end_ms) return false;
    for (size_t i = 0; i < DUN_COUNT(codes); i++)
        if (strcmp(n->code, codes[i]) == 0) return true;
    return false;
}

/* At once, when the reason changes, and again and again while it lasts. */
static void tell_unready(struct core_report *r, const struct node_status *n)
{
    char text[CORE_MISSING_TEXT_MAX];
    uint64_t now = dun_clock_mono_ms();
    int names_len = missing_text(n, text);
    bool starting = is_ordinary_start(r, n, now);
    bool other = strcmp(r->unready_code, n->code) != 0 || strcmp(r->unready_missing, text) != 0 ||
                 starting != r->unready_starting;
    if (!dun_log_due(&r->unready_log, now, other ? UNREADY_CHANGE_MS : UNREADY_AGAIN_MS)) return;
    r->unready_code = n->code;
    r->unready_starting = starting;
    strcpy(r->unready_missing, text);
    enum dun_log_level level = starting ? DUN_LOG_INFO : DUN_LOG_WARN;
    const char *why = starting ? "this peer has just started" : n->reason;
    if (n->missing_count == 0)
        dun_log(r->l->config.log, level, "unready name=%s code=%s why=\"%s\"", r->nc->name, n->code,
                why);
    else
        dun_log(r->l->config.log, level,
                "unready name=%s code=%s missing=%.*s causes=%s why=\"%s\"", r->nc->name, n->code,
                names_len, text, text + names_len + 1, why);
}

static void tell_skew(struct core_report *r, const struct node_status *n)
{
    uint64_t now = dun_clock_mono_ms();
    if (n->skew_ms <= SKEW_MS && n->skew_ms >= -SKEW_MS) {
        r->skew_log = (struct dun_log_throttle){0};
        return;
    }
    if (!dun_log_due(&r->skew_log, now, SKEW_AGAIN_MS)) return;
    dun_log(
        r->l->config.log, DUN_LOG_WARN,
        "clock_skew name=%s peer=%s ahead_ms=%lld remedy=\"synchronise both clocks, as by NTP\"",
        r->nc->name, n->skew_peer, (long long)n->skew_ms);
}

/* Logs what has changed, and repeats now and then what lasts. */
static void log_status(struct core_report *r, struct node_status *n, bool was_ready)
{
    tell_skew(r, n);
    compare_file(r->l, &n->change);
    core_change_log(&r->voters_log, r->nc, n);
    tell_secrets(r);
    if (!n->ready) {
        tell_unready(r, n);
        return;
    }
    if (!was_ready) dun_log(r->l->config.log, DUN_LOG_INFO, "ready name=%s", r->nc->name);
    r->has_been_ready = true;
    r->unready_log = (struct dun_log_throttle){0};
    tell_missing(r, n);
}

/* ---- service ---- */

static void set_service(struct loop *l, enum node_service service, bool stopping)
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

static void tell_clocks(struct loop *l, const struct node *node, const struct node_status *n)
{
    for (uint32_t g = 0; g < n->groups; g++) {
        uint64_t clock_ms = node_clock(node, g), base_ms = clock_ms != 0 ? clock_ms - n->now_ms : 0;
        atomic_store_explicit(&l->clock_bases_ms[g], base_ms, memory_order_relaxed);
    }
}

static void log_shedding(const struct core_report *r, enum node_service service)
{
    if (service != NODE_SHEDS && service != NODE_SHEDS_SLOWLY) return;
    dun_log(r->l->config.log, DUN_LOG_WARN, "clients_sent_away name=%s why=\"%s\"", r->nc->name,
            service == NODE_SHEDS ? "this peer is not ready, and another one is"
                                  : "this peer has not been ready for client.unready_grace, and "
                                    "cannot tell whether another one is");
}

/* /can-stop compares what several peers say of the voters, so none may wait to publish a change. */
static bool voters_have_moved(const struct core_report *r, const struct change_status *now)
{
    const struct change_status *was = &r->l->status.node.change; /* only this thread writes it */
    return was->changing != now->changing || was->spare != now->spare ||
           !voter_names_equal(&was->names, &now->names);
}

void core_report_look(struct core_report *r, const struct node *node, bool stopping)
{
    struct loop *l = r->l;
    struct node_status n;
    enum node_service was = atomic_load(&l->service);
    read_status(r, node, &n);
    /* An edge needs only one voter. It is for the voters to find those that are missing. */
    atomic_store(&l->seeds_wanted,
                 !n.ready || (!n.edge.cached && swim_seeds_wanted(node_swim(node))));
    if (swim_count(node_swim(node)) > 1) atomic_store(&l->joined, true);
    tell_lagging(l, &n);
    tell_clocks(l, node, &n);
    core_edge_look(l, &n);
    if (!stopping) log_status(r, &n, was == NODE_SERVES);
    if (stopping || n.service == was) {
        if (dun_clock_mono_ms() - r->status_ms >= STATUS_MS || voters_have_moved(r, &n.change))
            publish_status(r, node, &n, stopping);
        return;
    }
    log_shedding(r, n.service);
    /* A client that reads in the status that the peer is ready must find workers that serve. */
    if (n.ready) set_service(l, n.service, false);
    publish_status(r, node, &n, false);
    if (!n.ready) set_service(l, n.service, false);
}

void core_report_refresh(struct core_report *r, const struct node *node)
{
    struct node_status n;
    read_status(r, node, &n);
    if (n.service == atomic_load(&r->l->service)) publish_status(r, node, &n, false);
}

void core_report_stopping(struct core_report *r, const struct node *node)
{
    struct node_status n;
    read_status(r, node, &n);
    publish_status(r, node, &n, true);
}

void core_report_restart(struct core_report *r, const struct node *node, bool stopping)
{
    struct node_status n;
    node_status(node, &n);
    n.ready = false;
    n.code = "recovering";
    snprintf(n.reason, sizeof n.reason, "starting again under a new boot id");
    publish_status(r, node, &n, stopping);
    add_totals(&r->past, &n);
    set_service(r->l, NODE_STARTS, stopping);
}

void core_report_init(struct core_report *r, struct loop *l, const struct node_config *nc)
{
    *r = (struct core_report){.l = l,
                              .nc = nc,
                              .started_ms = dun_clock_mono_ms(),
                              .unready_code = "",
                              .absence = {.link = &l->link, .traffic = &r->traffic}};
}
