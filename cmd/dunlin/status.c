/* cmd/dunlin/status.c: the state of every voter, as any one server knows it.
 * It asks every server of --server, without failover: one that does not answer is a line of the
 * output, not an error of the tool. */
#include "cmd/dunlin/commands.h"

#include "base/assert.h"
#include "base/clock.h"
#include "cmd/dunlin/ask.h"
#include "cmd/dunlin/can_stop.h"
#include "cmd/dunlin/cluster_notes.h"
#include "cmd/dunlin/table.h"
#include "cmd/dunlin/usage.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>
#include <uv.h>

enum { REPORTS_WAIT_MS = 2500, REPORTS_POLL_MS = 200 };
enum {
    STATE_SHOWN_PERCENT = 50
}; /* from this share of store.state_memory on, its users are named */

static bool is_reachable(const struct ask *a)
{
    return a->answered || a->readyz_code != 0;
}

/* Does the server itself serve clients? */
static bool is_ready(const struct ask *a)
{
    return a->readyz_code == 200;
}

/* Is the server fit, even if it takes no clients? */
static bool is_working(const struct ask *a)
{
    return is_ready(a) || dun_slice_is(field_text(dun_buf_view(&a->readyz), "code"), "drained");
}

/* Where the admin port is off or filtered, /readyz tells at least whether a voter is missing. */
static bool says_whole(const struct ask *a)
{
    if (a->answered) return field_is_true(dun_buf_view(&a->status), "whole");
    return is_working(a) && dun_slice_is(field(dun_buf_view(&a->readyz), "missing"), "[]");
}

/* ---- the table ---- */

static void cell(struct dun_slice text, int width)
{
    if (text.len == 0) text = dun_slice_str("-");
    printf("%-*.*s  ", width, (int)text.len, (const char *)text.data);
}

static void cell_uptime(struct dun_slice report, int width)
{
    char text[DURATION_SIZE];
    uint64_t s;
    bool known = json_get_u64(field(report, "uptime_s"), &s) == DUN_OK;
    cell(dun_slice_str(known ? table_duration(s, text) : ""), width);
}

/* Without the name of the product. */
static struct dun_slice version_of(struct dun_slice report)
{
    static const char name[] = "dunlin ";
    struct dun_slice v = field_text(report, "version");
    size_t n = sizeof name - 1;
    return v.len > n && memcmp(v.data, name, n) == 0 ? dun_slice(v.data + n, v.len - n) : v;
}

static const char *state_of(const struct peer_facts *p)
{
    if (field(p->json, "missing").len > 0) return "MISSING";
    if (p->old_release.len > 0) return "NOT READY";
    if (p->report.json.len == 0 && !p->ready.is_present) return "SILENT";
    /* An edge knows of other edges only by gossip. */
    const char *state = report_state(p->report.json.len > 0 ? p->report.json : p->json);
    return state != NULL ? state : "NOT READY";
}

static struct dun_slice role_of(struct dun_slice peer)
{
    struct dun_slice role = field_text(peer, "role");
    return role.len > 0 ? role : dun_slice_str("voter");
}

/* The columns VOTER, BEHIND and HITS. */
static void print_edge_cells(struct dun_slice edge, int name_width)
{
    char behind[32] = "-", hit_rate[8] = "-";
    uint64_t hits = field_u64(edge, "cache_hits"), reads = hits + field_u64(edge, "cache_misses");
    if (edge.len > 0)
        (void)snprintf(behind, sizeof behind, "%" PRIu64 "ms", field_u64(edge, "behind_ms"));
    if (reads > 0)
        (void)snprintf(hit_rate, sizeof hit_rate, "%.0f%%", 100 * (double)hits / (double)reads);
    cell(field_text(edge, "voter"), name_width);
    cell(dun_slice_str(behind), 7);
    (void)fputs(hit_rate, stdout);
}

static void print_table(const struct ask *a)
{
    int width = 4, addr_width = 7, role_width = 5;
    int zone_width = 0, voter_width = 0; /* 0: no such column */
    for (const struct peer_facts *p = a->facts.peers; p < a->facts.peers + a->facts.count; p++) {
        int addr_len = (int)field_text(p->report.json, "client").len;
        if ((int)p->name.len > width) width = (int)p->name.len;
        if (addr_len > addr_width) addr_width = addr_len;
        if ((int)p->role.len > role_width) role_width = (int)p->role.len;
        if ((int)p->zone.len > zone_width) zone_width = (int)p->zone.len;
        if (p->is_edge) voter_width = 5;
    }
    if (zone_width > 0 && zone_width < 4) zone_width = 4;
    if (voter_width > 0 && width > voter_width) voter_width = width;
    /* New columns go last, because scripts count them. */
    printf("%-*s  STATE      %-*s  VERSION  UPTIME   CLIENTS  LEADS  BOOT              "
           "%-*s  COMMIT%s",
           width, "NAME", role_width, "ROLE", addr_width, "ADDRESS",
           zone_width + voter_width > 0 ? "        " : "");
    if (zone_width > 0) printf("%-*s", voter_width > 0 ? zone_width + 2 : 0, "ZONE");
    if (voter_width > 0) printf("%-*s  BEHIND   HITS", voter_width, "VOTER");
    putchar('\n');
    for (const struct peer_facts *p = a->facts.peers; p < a->facts.peers + a->facts.count; p++) {
        struct dun_slice report = p->report.json;
        cell(p->name, width);
        printf("%-9s  ", state_of(p));
        cell(role_of(p->json), role_width);
        cell(p->old_release.len > 0 ? p->old_release : version_of(report), 7);
        cell_uptime(report, 7);
        cell(field(report, "clients"), 7);
        cell(field(report, "groups_primary"), 5);
        cell(field(report, "boot"), 16);
        cell(field_text(report, "client"), addr_width);
        struct dun_slice last = field_text(report, "commit");
        if (zone_width > 0) {
            cell(last, 12);
            last = p->zone;
        }
        if (last.len == 0) last = dun_slice_str("-");
        if (voter_width > 0) {
            cell(last, zone_width > 0 ? zone_width : 12);
            print_edge_cells(p->report.edge.json, voter_width);
            last.len = 0;
        }
        printf("%.*s\n", (int)last.len, (const char *)last.data);
    }
}

/* Without this line, one voter that leads all groups would look like an accident. */
static void print_primaries(const struct facts *f)
{
    bool together = false;
    for (const struct peer_facts *p = f->peers; p < f->peers + f->voter_count; p++) {
        if (p->report.json.len != 0 && !p->report.wants_together) return;
        together |= p->report.wants_together;
    }
    if (together) puts("primaries: together, so one voter leads all groups");
}

/* ---- the namespaces ---- */

/* These are lines with a prefix, because a script would take the rows of a second table for peers. */
static void print_namespaces(const struct ask *a)
{
    struct dun_slice status = dun_buf_view(&a->status);
    struct json_iter it = field_items(status, "history");
    for (struct json_member m; json_next_item(&it, &m);) {
        if (field_u64(m.value, "channels") == 0) continue;
        struct dun_buf line = {0};
        char reach[DURATION_SIZE], size[BYTES_SIZE];
        table_safe_text(&line, field(m.value, "namespace"));
        dun_buf_printf(&line, " takes %s", table_bytes(m.value, "bytes", size));
        if (field_u64(m.value, "bytes_max") != 0)
            dun_buf_printf(&line, " of %s", table_bytes(m.value, "bytes_max", size));
        dun_buf_str(&line, " at ");
        table_safe_text(&line, field_text(status, "name"));
        if (field_u64(m.value, "messages") != 0)
            dun_buf_printf(&line, ", and reaches back %s",
                           table_duration(field_u64(m.value, "reach_s"), reach));
        printf("namespace: %.*s%s\n", (int)line.len, (const char *)line.data,
               field_is_true(m.value, "short") ? " (cut short)" : "");
        dun_buf_deinit(&line);
    }
}

/* An edge holds no history of the cluster, so a voter's figures are better. */
static const struct ask *with_history(const struct ask *asks, uint32_t count,
                                      const struct ask *best)
{
    for (const struct ask *a = asks; a < asks + count; a++)
        if (a->answered && is_working(a) &&
            dun_slice_is(role_of(dun_buf_view(&a->status)), "voter"))
            return a;
    return best;
}

/* ---- the routes ---- */

/* Returns the first peer that holds the route @name, or else the first that has it configured. */
static const struct peer_facts *speaker_for(const struct facts *f, struct dun_slice name)
{
    const struct peer_facts *first = NULL;
    struct route_report r;
    for (const struct peer_facts *p = f->peers; p < f->peers + f->count; p++) {
        if (first != NULL && !p->is_voter) break; /* the many edges come last, and hold nothing */
        for (struct json_iter it = report_routes(&p->report); report_next_route(&it, &r);) {
            if (!dun_slice_eq(r.name, name)) continue;
            if (r.holds) return p;
            if (first == NULL) first = p;
        }
    }
    return first;
}

/* Reads the next route that @p holds, or that nobody holds and @p is the first to name. */
static bool next_route(const struct facts *f, const struct peer_facts *p, struct json_iter *it,
                       struct route_report *r)
{
    while (report_next_route(it, r))
        if (r->holds || speaker_for(f, r->name) == p) return true;
    return false;
}

/* A direct route runs at every peer, so it can stall at any of them. */
static void print_direct_state(const struct facts *f, struct dun_slice name)
{
    struct route_report r;
    uint32_t stalls = 0;
    for (const struct peer_facts *p = f->peers; p < f->peers + f->count; p++)
        for (struct json_iter it = report_routes(&p->report); report_next_route(&it, &r);)
            if (r.stalled_s != 0 && dun_slice_eq(r.name, name) && stalls++ == 0)
                printf("is stalled at %.*s", TEXT(p->name));
    if (stalls == 0) printf("runs at every peer");
    if (stalls > 1) printf(" and %" PRIu32 " more", stalls - 1);
}

static void print_routes(const struct facts *f)
{
    struct route_report r;
    for (const struct peer_facts *p = f->peers; p < f->peers + f->count; p++)
        for (struct json_iter it = report_routes(&p->report); next_route(f, p, &it, &r);) {
            printf("route: %.*s (%.*s) ", TEXT(r.name), TEXT(r.way));
            if (!r.holds) {
                puts("has no holder");
                continue;
            }
            const char *state = r.stalled_s != 0 ? "is stalled at" : "runs at";
            if (dun_slice_is(r.way, "direct")) {
                print_direct_state(f, r.name);
                state = "; its holder is";
            }
            printf("%s %.*s, with a lag of %" PRIu64 " and %" PRIu64 " loss%s\n", state,
                   TEXT(p->name), r.lag, r.losses, r.losses == 1 ? "" : "es");
        }
}

static void write_routes(const struct facts *f, struct json_obj *out)
{
    struct route_report r;
    struct dun_buf text = {0};
    for (const struct peer_facts *p = f->peers; p < f->peers + f->count; p++)
        for (struct json_iter it = report_routes(&p->report); next_route(f, p, &it, &r);) {
            dun_buf_byte(&text, text.len == 0 ? '[' : ',');
            struct json_obj o = json_obj_begin(&text);
            json_obj_text(&o, "name", r.name);
            json_obj_text(&o, "way", r.way);
            if (r.holds) json_obj_text(&o, "holder", p->name);
            json_obj_u64_always(&o, "lag", r.lag);
            json_obj_u64_always(&o, "losses", r.losses);
            json_obj_u64_always(&o, "stalled_s", r.stalled_s);
            json_obj_end(&o);
        }
    if (text.len != 0) dun_buf_byte(&text, ']');
    json_obj_raw(out, "routes", dun_buf_view(&text));
    dun_buf_deinit(&text);
}

/* ---- backlogs, and the users of the state ---- */

/* Returns "owed" from the first report of a peer that keeps such messages, or has lately lost some. */
static struct dun_slice find_owed(const struct ask *a)
{
    for (const struct peer_facts *p = a->facts.peers; p < a->facts.peers + a->facts.count; p++)
        if (p->report.owed.json.len != 0) return p->report.owed.json;
    return dun_slice("", 0);
}

static bool has_much_state(const struct ask *a)
{
    return field_u64(dun_buf_view(&a->status), "state_percent") >= STATE_SHOWN_PERCENT;
}

/* /status needs no key, so the names of filters and users come from the API. */
static void ask_api(struct ask *asks, uint32_t count, const struct ask *best,
                    const struct args_server *s)
{
    bool asks_all = s->json || s->api_key != NULL;
    if (asks_all) ask_info(asks, count, s->api_key);
    if (best == NULL || !best->answered) return;
    struct ask *voter = &asks[with_history(asks, count, best) - asks];
    if (find_owed(voter).len == 0 && !has_much_state(voter)) return;
    if (!asks_all) ask_info(voter, 1, NULL);
    ask_usage(voter, s->api_key);
}

static void print_usage(const struct ask *a)
{
    char size[BYTES_SIZE];
    struct dun_slice usage = field(dun_buf_view(&a->usage), "result");
    struct dun_slice owed = find_owed(a);
    if (owed.len != 0 && usage.len != 0)
        usage_print_backlogs(usage);
    else if (field_u64(owed, "bytes") != 0)
        printf("backlog: %s of messages wait for MQTT sessions or exports; to see the filters, "
               "ask a voter with an API key that may call sessions_usage\n",
               table_bytes(owed, "bytes", size));
    if (usage.len != 0 && has_much_state(a)) usage_print_users(usage);
}

/* ---- what is wrong ---- */

static void print_missing(const struct peer_facts *p)
{
    if (p->is_edge && p->is_ready) return; /* each would repeat what the voters say */
    struct json_iter it = field_members(p->report.json, "missing");
    for (struct json_member m; json_next_member(&it, &m);) {
        struct dun_slice cause = report_missing(&p->report, m.key);
        printf("missing: %.*s (%.*s), says %.*s\n", TEXT(m.key), TEXT(cause), TEXT(p->name));
    }
}

/* What does not fit into the row of a peer. */
static void print_details(const struct ask *a)
{
    for (const struct peer_facts *p = a->facts.peers; p < a->facts.peers + a->facts.count; p++) {
        if (strcmp(state_of(p), "SILENT") == 0)
            printf("silent: %.*s is alive but has sent no report; it has just started or stopped\n",
                   TEXT(p->name));
        print_missing(p);
        uint64_t refilling = field_u64(p->report.json, "groups_refilling");
        if (refilling != 0)
            printf("refill: %.*s is fetching old messages that it lacks, in %" PRIu64
                   " of its groups\n",
                   TEXT(p->name), refilling);
        if (dun_slice_is(p->report.kafka.state, "filling"))
            printf("kafka: %.*s is still reading the history of its topics\n", TEXT(p->name));
    }
}

static void print_note(void *ctx, const struct cluster_note *note)
{
    (void)ctx;
    /* The documented line "namespaces differ" already begins with its check. */
    if (strcmp(note->check, "namespaces") != 0) printf("%s: ", note->check);
    if (note->level == LEVEL_OK)
        puts(note->text);
    else
        printf("%s; %s [%s %s]\n", note->text, note->remedy, finding_levels[note->level],
               note->code);
}

static void raise_level(void *ctx, const struct cluster_note *note)
{
    enum finding_level *worst = ctx;
    if (note->level > *worst) *worst = note->level;
}

/* A line for a server whose /status did not answer. */
static void print_unanswered(const struct ask *a)
{
    struct dun_slice readyz = dun_buf_view(&a->readyz), missing = field(readyz, "missing");
    if (!is_reachable(a)) {
        printf("no answer: %s\n", a->why);
        return;
    }
    printf("%s: %s", a->url, is_ready(a) ? "ready" : is_working(a) ? "drained" : "NOT READY");
    if (missing.len > 2) printf(", missing %.*s", (int)missing.len, (const char *)missing.data);
    printf(", says its /readyz. The table needs the admin port: %s\n", a->why);
}

static void print_text(const struct ask *asks, uint32_t count, const struct ask *best,
                       struct dun_slice health)
{
    if (best != NULL && best->answered) {
        print_table(best);
        print_details(best);
        print_primaries(&best->facts);
        print_namespaces(with_history(asks, count, best));
        print_usage(with_history(asks, count, best));
        print_routes(&best->facts);
        cluster_notes(health, print_note, NULL);
    }
    for (uint32_t i = 0; i < count; i++)
        if (!asks[i].answered) print_unanswered(&asks[i]);
}

static void print_json(const struct ask *asks, uint32_t count, const struct ask *best, bool whole,
                       struct dun_slice health)
{
    struct dun_buf b = {0};
    struct json_obj all = json_obj_begin(&b);
    struct json_arr servers = json_obj_array(&all, "servers");
    for (uint32_t i = 0; i < count; i++) {
        const struct ask *a = &asks[i];
        struct json_obj o = json_arr_object(&servers);
        json_obj_text(&o, "url", dun_slice_str(a->answered ? a->admin_url : a->url));
        json_obj_text(&o, "server", dun_slice_str(a->url));
        json_obj_bool_always(&o, "reachable", is_reachable(a));
        json_obj_bool_always(&o, "ready", is_ready(a));
        json_obj_raw(&o, "readyz", dun_buf_view(&a->readyz));
        json_obj_raw(&o, "info", dun_buf_view(&a->info));
        json_obj_raw(&o, "sessions_usage", field(dun_buf_view(&a->usage), "result"));
        json_obj_raw(&o, "status", dun_buf_view(&a->status));
        if (!a->answered) json_obj_text(&o, "error", dun_slice_str(a->why));
        json_obj_end(&o);
    }
    json_arr_end(&servers);
    json_obj_raw(&all, "health", health);
    if (best != NULL && best->answered) write_routes(&best->facts, &all);
    json_obj_bool_always(&all, "whole", whole);
    print_json_line(&all);
}

/* The server that knows most: one whose /status answered, and of those one that is ready. NULL:
 * none is reachable. */
static const struct ask *best_of(const struct ask *asks, uint32_t count)
{
    const struct ask *best = NULL;
    int best_rank = 0;
    for (uint32_t i = 0; i < count; i++) {
        int rank = is_reachable(&asks[i]) + is_working(&asks[i]) + 2 * asks[i].answered;
        if (rank <= best_rank) continue;
        best = &asks[i];
        best_rank = rank;
    }
    return best;
}

static bool reports_hung_disk(const struct ask *a)
{
    for (const struct peer_facts *p = a->facts.peers; p < a->facts.peers + a->facts.count; p++)
        if (dun_slice_is(p->report.code, "disk_hung")) return true;
    return false;
}

/* A server that is ready and misses nobody may still hold reports from before a voter's start. */
static bool awaits_reports(const struct ask *a)
{
    return a != NULL && a->answered && is_working(a) && !says_whole(a) &&
           dun_slice_is(field(dun_buf_view(&a->readyz), "missing"), "[]") && !reports_hung_disk(a);
}

/* @servers NULL: the peers of the quickstart. */
static struct ask *ask_until_current(const struct client_servers *servers, uint32_t count)
{
    uint64_t until_ms = dun_clock_mono_ms() + REPORTS_WAIT_MS;
    for (;;) {
        struct ask *asks = servers == NULL ? ask_local() : ask_all(servers);
        if (!awaits_reports(best_of(asks, count)) || dun_clock_mono_ms() >= until_ms) return asks;
        ask_free(asks, count);
        uv_sleep(REPORTS_POLL_MS);
    }
}

/* Returns the exit status. @fail_on is LEVEL_COUNT unless the verdict decides it. */
static int report(struct ask *asks, uint32_t count, const struct args_server *s,
                  enum finding_level fail_on)
{
    const struct ask *best = best_of(asks, count);
    bool whole = best != NULL && says_whole(best);
    ask_api(asks, count, best, s);
    for (uint32_t i = 0; i < count; i++) {
        const struct ask *a = &asks[i];
        if (!a->answered && !says_whole(a)) whole = false;
        if (s->api_key != NULL && (a->info_code == 401 || a->info_code == 403))
            (void)args_fail(EXIT_REFUSED, "status: %s refuses this API key for /api/info (HTTP %d)",
                            a->url, a->info_code);
    }
    struct dun_slice health = {0};
    enum finding_level worst = LEVEL_OK;
    if (best != NULL && best->answered) health = field(dun_buf_view(&best->status), "health");
    cluster_notes(health, raise_level, &worst);
    if (s->json)
        print_json(asks, count, best, whole, health);
    else
        print_text(asks, count, best, health);
    if (best == NULL)
        return args_fail(EXIT_UNAVAILABLE,
                         "status: no server answered. Start one (dunlin dev), or name another: "
                         "--server URL,URL. A peer that is not ready may answer only at its admin "
                         "port");
    if (fail_on == LEVEL_COUNT) return whole ? EXIT_FINE : EXIT_REFUSED;
    if (!best->answered)
        return args_fail(EXIT_UNAVAILABLE,
                         "status: --fail-on needs an admin port, and none answered");
    return worst < fail_on ? EXIT_FINE : EXIT_REFUSED;
}

int dunlin_status(int argc, char **argv)
{
    struct args_server s = ARGS_SERVER_DEFAULT;
    struct can_stop_options stop = {0};
    const char *level = NULL;
    const struct args_opt opts[] = {
        ARGS_SERVER_OPTS(s),
        ARGS_API_KEY_OPT(s),
        CAN_STOP_OPTS(stop),
        {"fail-on", OPT_TEXT, "LEVEL",
         "exit with 1 only for a finding of this level or worse: notice, warning or down", &level,
         0, 0},
        ARGS_UNUSED_TOKEN_OPT};
    const struct args args = {
        .usage = "status [OPTION]...",
        .summary =
            "Shows every voter of the cluster, which are missing, and why. The causes are in\n"
            "docs/run/troubleshooting.md.\n"
            "One server is enough. It may be the address of clients or of admins.\n"
            "Exit status: 0 the cluster is whole: every voter is ready and in contact with all\n"
            "others, and every server in --server answered; 1 it is not; 69 no server answered.",
        .more =
            "LEADS counts the groups of which a voter is the primary. VOTER names the voter from\n"
            "which an edge gets its messages. Name a voter in --server to see all edges, and the\n"
            "memory of all namespaces. If only a client port responds, there is no table, and "
            "that\n"
            "peer's /readyz decides the exit status.\n\n"
            "Edges do not affect the exit status, even if all are dead. For monitoring use\n"
            "--fail-on, which exits with 69 if no admin port responds:\n\n"
            "  dunlin status --fail-on warning\n\n"
            "With --json each server also has its /readyz and its /api/info. Only the latter\n"
            "needs the API key, as do the names of the largest backlogs and users.",
        .opts = opts,
        .opt_count = DUN_COUNT(opts),
    };
    struct args_parsed p;
    int status;
    if (!args_parse(&args, argc, argv, &p, &status)) return status;
    enum finding_level fail_on =
        level == NULL ? LEVEL_COUNT : cluster_level_named(dun_slice_str(level));
    if (level != NULL && (fail_on == LEVEL_OK || fail_on == LEVEL_COUNT))
        return args_fail(EXIT_USAGE, "status: --fail-on takes notice, warning or down, not \"%s\"",
                         level);
    struct client_servers servers;
    char why[CLIENT_WHY_MAX];
    if (client_servers_parse(&servers, s.servers, why, sizeof why) != DUN_OK)
        return args_fail(EXIT_USAGE, "status: %s", why);
    if (can_stop_is_asked(&stop) && level != NULL)
        return args_fail(EXIT_USAGE, "status: give either --can-stop or --fail-on");
    if (can_stop_is_asked(&stop)) return can_stop_run(&stop, &s, &servers);
    bool local = s.servers == args_local_servers;
    uint32_t count = local ? 1 : servers.count;
    struct ask *asks = ask_until_current(local ? NULL : &servers, count);
    status = report(asks, count, &s, fail_on);
    ask_free(asks, count);
    return status;
}
