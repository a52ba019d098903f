/* cmd/dunlin/rebalance.c: moves clients in rounds (balance.h), until the peers have equal shares.
 * The numbers come from a voter's /status, since only voters get the reports of all peers. */
#include "cmd/dunlin/commands.h"

#include "base/alloc.h"
#include "base/assert.h"
#include "base/clock.h"
#include "base/name.h"
#include "cmd/dunlin/ask.h"
#include "cmd/dunlin/balance.h"
#include "cmd/dunlin/mover.h"
#include "transport/health/clients.h"
#include "transport/health/facts.h"

#include <inttypes.h>
#include <stdarg.h>
#include <stdio.h>

enum {
    POLL_MS = 250,
    PROGRESS_MS = 1000,
    REPORT_MS = 1200,  /* in this time every peer has sent a new report */
    RETURN_MS = 10000, /* how long a round waits for moved clients while none of them reconnects */
    LATE_MS = 5000,    /* and for a peer that should have finished */
    MISSING_MIN = 10   /* fewer clients than this may have left for their own reasons */
};

struct rebalance {
    struct server_api api;
    struct balance plan;
    const char *names; /* --peers; may be NULL */
    bool dry_run;
    struct dun_buf status;      /* the last one of a voter */
    struct balance_peer *peers; /* those that take part */
    uint32_t count;
    uint64_t elsewhere; /* the clients of all other peers */
    uint64_t moved;
};

__attribute__((format(printf, 3, 4))) static int set_failure(struct rebalance *r, int status,
                                                             const char *format, ...)
{
    va_list args;
    va_start(args, format);
    (void)vsnprintf(r->api.why, sizeof r->api.why, format, args);
    va_end(args);
    r->api.error = dun_slice("", 0);
    return status;
}

/* ---- the numbers ---- */

/* Keeps the status of a voter among @servers. If only edges respond, @admins lists their voters. */
static bool take_voter_status(struct rebalance *r, const struct client_servers *servers,
                              struct dun_buf *admins)
{
    struct ask *asks = servers == NULL ? ask_local() : ask_all(servers);
    uint32_t count = servers == NULL ? 1 : servers->count;
    bool found = false;
    (void)set_failure(r, EXIT_UNAVAILABLE, "no admin port answered; %s", asks[0].why);
    for (const struct ask *a = asks; a < asks + count && !found; a++) {
        struct dun_slice status = dun_buf_view(&a->status);
        found = a->answered && !dun_slice_is(field_string(status, "role"), "edge");
        if (found) r->status.len = 0;
        if (found) dun_buf_slice(&r->status, status);
        if (found || admins == NULL || admins->len > 0) continue;
        for (uint32_t i = 0; i < a->facts.voter_count; i++) {
            struct dun_slice addr = field_string(a->facts.peers[i].report.json, "admin");
            if (addr.len > 0)
                dun_buf_printf(admins, "%shttp://%.*s", admins->len > 0 ? "," : "", TEXT(addr));
        }
        if (a->answered) (void)set_failure(r, EXIT_UNAVAILABLE, "name a voter in --server");
    }
    ask_free(asks, count);
    return found;
}

static bool fetch_status(struct rebalance *r)
{
    struct dun_buf admins = {0};
    struct client_servers voters;
    char why[CLIENT_WHY_MAX];
    bool local = r->api.s->servers == args_local_admins;
    bool found = take_voter_status(r, local ? NULL : &r->api.servers, &admins);
    if (!found && admins.len > 0) {
        dun_buf_byte(&admins, 0);
        found =
            client_servers_parse(&voters, (const char *)admins.data, why, sizeof why) == DUN_OK &&
            take_voter_status(r, &voters, NULL);
        if (!found)
            (void)set_failure(r, EXIT_UNAVAILABLE,
                              "an edge does not know the other edges' clients, and no voter's "
                              "admin port answered; name one in --server");
    }
    dun_buf_deinit(&admins);
    return found;
}

static bool takes_clients(const struct peer_facts *p)
{
    return p->report.ready.value && !p->report.drained && dun_name_ok(p->name);
}

static struct clients_facts count_clients(const struct facts *f)
{
    struct clients_facts c = {.no_edges = true};
    for (const struct peer_facts *p = f->peers; p < f->peers + f->count; p++) {
        *(p->is_edge ? &c.at_edges : &c.at_voters) += p->report.clients;
        c.no_edges &= !p->is_edge || !takes_clients(p);
        c.edge_required |= p->report.edge_required;
    }
    return c;
}

static bool is_listed(const char *names, struct dun_slice name)
{
    for (struct dun_slice rest = dun_slice_str(names); rest.len > 0;)
        if (dun_slice_eq(dun_slice_take(&rest, ','), name)) return true;
    return false;
}

static struct balance_peer *find_peer(const struct rebalance *r, struct dun_slice name)
{
    for (uint32_t i = 0; i < r->count; i++)
        if (dun_slice_is(name, r->peers[i].name)) return &r->peers[i];
    return NULL;
}

static int choose_peers(struct rebalance *r)
{
    struct facts f;
    facts_init(&f, dun_buf_view(&r->status));
    bool with_voters = (clients_evidence(count_clients(&f)) & CLIENTS_FOR_REBALANCE) != 0;
    r->count = 0;
    for (const struct peer_facts *q = f.peers; q < f.peers + f.count && r->count < DUN_PEERS_MAX;
         q++) {
        bool wanted = r->names != NULL ? is_listed(r->names, q->name) : with_voters || q->is_edge;
        if (!wanted || !takes_clients(q)) continue;
        struct balance_peer *p = &r->peers[r->count++];
        *p = (struct balance_peer){0};
        memcpy(p->name, q->name.data, q->name.len);
    }
    facts_deinit(&f);
    for (struct dun_slice rest = dun_slice_str(r->names != NULL ? r->names : ""); rest.len > 0;) {
        struct dun_slice name = dun_slice_take(&rest, ',');
        if (find_peer(r, name) == NULL)
            return set_failure(
                r, EXIT_REFUSED,
                "\"%.*s\" is unknown, not ready or drained; dunlin status%s lists the "
                "peers",
                (int)name.len, (const char *)name.data, args_server_options());
    }
    if (r->names != NULL && r->count == 1)
        return set_failure(r, EXIT_REFUSED,
                           "--peers names one peer; name all that are to share the clients");
    return r->count > 0 ? EXIT_FINE : set_failure(r, EXIT_REFUSED, "no peer takes clients");
}

/* Reads the status into r->peers. Returns the sum of their moves, and in *@serving how many of them
 * still take clients. */
static uint64_t read_counts(struct rebalance *r, uint32_t *serving)
{
    struct facts f;
    uint64_t moved = 0;
    facts_init(&f, dun_buf_view(&r->status));
    r->elsewhere = 0;
    *serving = 0;
    for (const struct peer_facts *q = f.peers; q < f.peers + f.count; q++) {
        struct balance_peer *p = find_peer(r, q->name);
        if (p == NULL) {
            r->elsewhere += q->report.clients;
        } else if (takes_clients(q)) {
            p->clients = q->report.clients;
            moved += q->report.clients_moved;
            (*serving)++;
        }
    }
    facts_deinit(&f);
    return moved;
}

/* Waits for the next numbers, and sets *@moved to the moves of all peers since their start. */
static int poll_counts(struct rebalance *r, uint64_t *moved)
{
    uint32_t serving;
    for (uint64_t until_ms = dun_clock_mono_ms() + MOVER_SILENT_MS;;) {
        if (!mover_sleep(POLL_MS))
            return set_failure(r, EXIT_UNKNOWN, "interrupted; no more clients are moved");
        if (fetch_status(r)) break;
        if (dun_clock_mono_ms() >= until_ms) return EXIT_UNKNOWN;
    }
    *moved = read_counts(r, &serving);
    if (serving == r->count) return EXIT_FINE;
    return set_failure(r, EXIT_REFUSED,
                       "a peer has stopped taking clients; see dunlin status%s and repeat this",
                       args_server_options());
}

static uint64_t count_all(const struct rebalance *r)
{
    return balance_total(r->peers, r->count) + r->elsewhere;
}

/* ---- a round ---- */

static int send_order(struct rebalance *r, const struct balance_peer *p, uint64_t count)
{
    struct dun_buf b = {0};
    struct json_obj o = json_obj_begin(&b);
    json_obj_str(&o, "peer", p->name);
    json_obj_u64_always(&o, "count", count);
    json_obj_u64(&o, "rate", p->rate);
    json_obj_bool(&o, "dry_run", r->dry_run);
    return mover_call(&r->api, "move_clients", &o, r->dry_run);
}

/* The failure that has ended the round is the one to report, so this uses its own buffers. */
static void cancel_orders(const struct rebalance *r)
{
    struct rebalance own = {.api = {.s = r->api.s, .servers = r->api.servers}};
    for (const struct balance_peer *p = r->peers; p < r->peers + r->count; p++)
        if (p->count > 0 && send_order(&own, p, 0) == EXIT_UNAVAILABLE) break;
    server_api_deinit(&own.api);
}

static void print_progress(const struct rebalance *r)
{
    uint64_t least = UINT64_MAX;
    uint64_t most = 0;
    for (const struct balance_peer *p = r->peers; p < r->peers + r->count; p++) {
        if (p->clients < least) least = p->clients;
        if (p->clients > most) most = p->clients;
    }
    mover_print(&r->api, "%" PRIu64 " moved; the peers have %" PRIu64 " to %" PRIu64 " clients",
                r->moved, least, most);
}

/* Waits until the peers have moved their clients, and then until these have reconnected. */
static int await_round(struct rebalance *r, uint64_t *moved_sum, uint64_t duration_ms)
{
    uint64_t all_before = count_all(r);
    uint64_t goal = *moved_sum + r->plan.planned;
    uint64_t printed_ms = dun_clock_mono_ms();
    uint64_t due_ms = printed_ms + duration_ms + LATE_MS;
    uint64_t done_ms = 0;
    uint64_t grown_ms = 0;
    for (uint64_t peak = 0;;) {
        uint64_t sum = 0;
        int status = poll_counts(r, &sum);
        if (status != EXIT_FINE) return status;
        uint64_t now_ms = dun_clock_mono_ms();
        if (sum > *moved_sum) r->moved += sum - *moved_sum;
        *moved_sum = sum;
        if (done_ms == 0 && (sum >= goal || now_ms >= due_ms)) done_ms = grown_ms = now_ms;
        if (done_ms != 0 && count_all(r) > peak) {
            peak = count_all(r);
            grown_ms = now_ms;
        }
        bool are_back = count_all(r) + r->plan.planned / 50 >= all_before;
        if (done_ms != 0 && now_ms - done_ms >= REPORT_MS &&
            (are_back || now_ms - grown_ms >= RETURN_MS))
            return EXIT_FINE;
        if (now_ms - printed_ms < PROGRESS_MS) continue;
        printed_ms = now_ms;
        print_progress(r);
    }
}

static int run_round(struct rebalance *r, uint64_t *moved_sum)
{
    uint64_t duration_ms = 0;
    int status = EXIT_FINE;
    for (struct balance_peer *p = r->peers; p < r->peers + r->count; p++) {
        if (status != EXIT_FINE) p->count = 0; /* so that it gets no cancellation */
        if (p->count == 0) continue;
        if (p->count * 1000 / p->rate > duration_ms) duration_ms = p->count * 1000 / p->rate;
        status = send_order(r, p, p->count);
        if (status == EXIT_REFUSED) p->count = 0;
    }
    if (r->dry_run) return status;
    if (status == EXIT_FINE) status = await_round(r, moved_sum, duration_ms);
    if (status != EXIT_FINE) cancel_orders(r);
    return status;
}

/* ---- the whole ---- */

static int run_rounds(struct rebalance *r, uint64_t moved_sum, bool *even)
{
    uint64_t all_before = count_all(r);
    for (;;) {
        enum balance_verdict verdict = balance_plan(&r->plan, r->peers, r->count);
        uint64_t missing = all_before > count_all(r) ? all_before - count_all(r) : 0;
        *even = verdict == BALANCE_EVEN;
        if (missing >= MISSING_MIN && missing > r->moved / 2)
            return set_failure(r, EXIT_REFUSED,
                               "%" PRIu64 " clients were moved, and the cluster has %" PRIu64
                               " fewer; check that clients can reach all peers",
                               r->moved, missing);
        if (*even) return EXIT_FINE;
        if (verdict == BALANCE_STUCK)
            return set_failure(r, EXIT_REFUSED,
                               "moved clients do not reach the peers that have too few; add those "
                               "to the balancer or to DNS, turn sticky sessions off, or leave "
                               "peers out with --peers");
        int status = run_round(r, &moved_sum);
        if (status != EXIT_FINE || r->dry_run) return status;
    }
}

static void print_outcome(const struct rebalance *r, bool even, bool failed)
{
    struct dun_buf b = {0};
    if (!r->api.s->json) {
        struct table t = table_begin("PEER CLIENTS");
        for (const struct balance_peer *p = r->peers; p < r->peers + r->count; p++) {
            table_add(&t, dun_slice_str(p->name));
            table_addf(&t, "%" PRIu64, p->clients);
        }
        table_end(&t, &b);
        (void)fwrite(b.data, 1, b.len, stdout);
        dun_buf_deinit(&b);
        if (even) printf("The peers are balanced; %" PRIu64 " clients were moved.\n", r->moved);
        if (!even && !failed)
            printf("Would begin by moving %" PRIu64 " clients.\n", r->plan.planned);
        return;
    }
    struct json_obj o = json_obj_begin(&b);
    json_obj_bool_always(&o, "balanced", even);
    json_obj_u64_always(&o, "moved", r->moved);
    struct json_obj clients = json_obj_object(&o, "clients");
    for (const struct balance_peer *p = r->peers; p < r->peers + r->count; p++) {
        json_obj_key_text(&clients, dun_slice_str(p->name));
        dun_buf_printf(&b, "%" PRIu64, p->clients);
    }
    json_obj_end(&clients);
    if (failed) server_api_write_error(&r->api, &o);
    print_json_line(&o);
}

static int run_rebalance(struct rebalance *r)
{
    uint32_t serving;
    bool even = false;
    /* A peer that has just become ready, or has just got clients, must have reported that. */
    if (!fetch_status(r) || (mover_sleep(REPORT_MS) && !fetch_status(r)))
        return server_api_fail(&r->api, EXIT_UNAVAILABLE);
    int status = choose_peers(r);
    if (status != EXIT_FINE) return server_api_fail(&r->api, status);
    uint64_t moved_sum = read_counts(r, &serving);
    uint64_t total = balance_total(r->peers, r->count);
    mover_print(&r->api, "%" PRIu64 " clients on %u peer%s make %" PRIu64 " for each.", total,
                r->count, r->count == 1 ? "" : "s", total / r->count);
    status = mover_sleep(0) ? run_rounds(r, moved_sum, &even)
                            : set_failure(r, EXIT_UNKNOWN, "interrupted; no client was moved");
    print_outcome(r, even && status == EXIT_FINE, status != EXIT_FINE);
    (void)fflush(stdout);
    return status == EXIT_FINE ? status : args_fail(status, "rebalance: %s", r->api.why);
}

int dunlin_rebalance(int argc, char **argv)
{
    struct args_server s = {.servers = args_local_admins};
    struct rebalance r = {0};
    uint64_t rate = DRAIN_RATE_DEFAULT;
    uint64_t tolerance = 5;
    const struct args_opt opts[] = {
        MOVER_OPTS(s, rate),
        {"tolerance", OPT_NUMBER, "PERCENT", "how far a peer may stay from the mean (5)",
         &tolerance, 1, 100},
        {"peers", OPT_TEXT, "NAME,...", "the peers that share the clients", &r.names, 0, 0},
        {"dry-run", OPT_FLAG, NULL, "show the present shares, and move no client", &r.dry_run, 0,
         0}};
    const struct args args = {
        .usage = "rebalance [OPTION]...",
        .summary =
            "Disconnects clients of the fullest peers, which resume elsewhere, until all peers\n"
            "have about as many. Run it after a scale-out or a rolling restart. Ctrl-C stops it.\n"
            "Exit status: 0 the peers are balanced; 1 refused, or the moves do not help; 69 no\n"
            "server answered; 75 the command was interrupted or has lost contact.",
        .more = "It needs the API key:\n\n"
                "  dunlin rebalance --rate 1000 --api-key-file api.key\n\n"
                "Without --peers, all edges that take clients share them. So do the voters, if\n"
                "there is no such edge or they have a tenth of the clients, unless edge.required.",
        .opts = opts,
        .opt_count = DUN_COUNT(opts)};
    struct args_parsed p;
    int status;
    if (!args_parse(&args, argc, argv, &p, &status)) return status;
    status = mover_init(&r.api, "rebalance", &s);
    if (status != EXIT_FINE) return status;
    r.plan = (struct balance){.rate = (uint32_t)rate, .tolerance = (uint32_t)tolerance};
    r.peers = dun_calloc(DUN_PEERS_MAX, sizeof *r.peers);
    status = run_rebalance(&r);
    dun_free(r.peers);
    dun_buf_deinit(&r.status);
    server_api_deinit(&r.api);
    return status;
}
