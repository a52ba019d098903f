/* transport/loop/report/core_report.h: what the core reports to the workers and the log.
 * Why: workers answer /readyz, /metrics and info from a copy of the core's status, and the operator
 * finds in the log why a peer is not ready or what it lacks.
 *
 * "Not ready" is not one state. The node decides between those of enum node_service
 * (cluster/service.h), and each thread learns its part:
 *
 *                        new clients,   its clients     logs may be read   answers that need
 *                        publishes                      (loop.readable)    a current log
 *   NODE_SERVES          taken          kept            yes                given
 *   NODE_KEEPS           refused        kept            yes                wait for a barrier
 *   NODE_SHEDS(_SLOWLY)  refused        sent away       yes                wait for a barrier
 *   NODE_STARTS          refused        sent away       no                 refused
 *
 * In a hub the first row is `serving`, and the next two are `stale`. The worker sends clients away
 * and closes the listeners (set_service() in worker.c). While a peer serves, single groups may
 * still lag (loop.lagging); only their new subscriptions wait.
 * (1) loop.readable changes before WORKER_SERVICE is sent, and is false before anything makes the
 *     store unfit for reading.
 * Threads: that of the core at the time. The copy is under loop.status_lock. */
#ifndef DUN_TRANSPORT_LOOP_REPORT_CORE_REPORT_H
#define DUN_TRANSPORT_LOOP_REPORT_CORE_REPORT_H

#include "transport/loop/core_change.h"
#include "transport/loop/loop.h"
#include "transport/loop/report/core_absence.h"
#include "transport/loop/report/core_owed.h"
#include "transport/loop/report/core_shortage.h"
#include "transport/loop/report/core_traffic.h"

/* Room for the names and causes of all voters. */
enum { CORE_MISSING_TEXT_MAX = DUN_VOTERS_MAX * (DUN_NAME_MAX + 24) + 32 };

struct core_report {
    struct loop *l;
    const struct node_config *nc;
    struct core_traffic traffic;
    struct core_absence absence;
    struct core_owed owed;
    struct core_shortage shortage;
    struct core_change_log voters_log;
    struct node_status past; /* totals of earlier nodes: counters never go back */
    uint64_t started_ms, status_ms;
    struct dun_log_throttle unready_log, missing_log, skew_log, secrets_log, tls_log, values_log;
    struct dun_log_throttle cpu_log;
    const char *unready_code; /* the reason in the last line about being unready */
    char unready_missing[CORE_MISSING_TEXT_MAX];
    bool unready_starting; /* that line was no warning, because the peer had just started */
    bool has_been_ready;
    uint64_t start_grace_end_ms; /* 0 until the first report, which follows reading the disk */
    uint64_t missing_since_ms;   /* since when a voter has been missing; 0: none is */
    uint64_t bad_keys, bad_tokens, tls_failed; /* the counts at the last line about them */
    uint64_t mqtt_refused, mqtt_ambiguous;     /* likewise, for the certificates of MQTT clients */
    struct dun_log_throttle mqtt_log, ambiguous_log, crl_log;
    char certificate_logged[HUB_CERTIFICATE_PROBLEM_MAX];
};

void core_report_init(struct core_report *r, struct loop *l, const struct node_config *nc);
/* Passes on the present state of @node to the workers, the status and the log.
 * @stopping: the peer is never ready again, and its draining workers are told nothing more. */
void core_report_look(struct core_report *r, const struct node *node, bool stopping);
/* Publishes the status at once, so that it shows the result of a command that has returned. */
void core_report_refresh(struct core_report *r, const struct node *node);
/* Reports at once that the peer is stopping. */
void core_report_stopping(struct core_report *r, const struct node *node);
/* Reports that @node is about to be replaced, and adds its counters to the totals. */
void core_report_restart(struct core_report *r, const struct node *node, bool stopping);

#endif
