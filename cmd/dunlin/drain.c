/* cmd/dunlin/drain.c: takes a peer out of service for clients, and follows their move.
 * The peer does the work, so the drain goes on if this command ends. */
#include "cmd/dunlin/commands.h"

#include "base/assert.h"
#include "base/clock.h"
#include "base/limits.h"
#include "base/name.h"
#include "cmd/dunlin/mover.h"

#include <inttypes.h>
#include <stdio.h>

enum { POLL_MS = 200, PROGRESS_MS = 1000, GOSSIP_MS = 2000 };

struct drain_request {
    char peer[DUN_NAME_MAX + 1];
    uint64_t rate; /* 0: the peer's default, or the rate of the drain that is under way */
    bool undo, force, dry_run, no_wait;
};

static int send_request(struct server_api *api, const struct drain_request *q)
{
    struct dun_buf b = {0};
    struct json_obj o = json_obj_begin(&b);
    json_obj_str(&o, "peer", q->peer);
    json_obj_u64(&o, "rate", q->rate);
    json_obj_bool(&o, "undo", q->undo);
    json_obj_bool(&o, "force", q->force);
    json_obj_bool(&o, "dry_run", q->dry_run);
    return mover_call(api, "drain", &o, q->dry_run);
}

static bool has_state(const struct server_api *api, const char *state)
{
    return dun_slice_is(field_string(api->result, "state"), state);
}

static int give_up(struct server_api *api, int status, const char *peer, const char *what)
{
    api->error = dun_slice("", 0);
    server_api_explain(api, "%s %s", peer, what);
    return server_api_fail(api, status);
}

static bool is_refusal(const struct server_api *api, const char *code)
{
    return dun_slice_starts(field_string(api->error, "detail"), code);
}

/* A peer learns of other drains by gossip, which is slower than a loop of commands. So this asks the
 * peer that it counts on, and waits for the gossip if that one is drained already. It also waits if there
 * is no such peer, because one may have become ready a moment ago. */
static int confirm_alternative(struct server_api *api, const struct drain_request *q)
{
    struct drain_request look = *q;
    struct drain_request other = {.dry_run = true, .force = true};
    look.dry_run = true;
    for (uint64_t began_ms = dun_clock_mono_ms();;) {
        int status = send_request(api, &look);
        if (is_refusal(api, "last_") && dun_clock_mono_ms() - began_ms < GOSSIP_MS &&
            mover_sleep(POLL_MS))
            continue;
        if (status != EXIT_FINE)
            return server_api_fail(api, status == EXIT_UNKNOWN ? EXIT_UNAVAILABLE : status);
        if (!dun_name_copy(field_string(api->result, "alternative"), other.peer)) return EXIT_FINE;
        (void)send_request(api, &other);
        if (has_state(api, "serving")) return EXIT_FINE;
        if (dun_clock_mono_ms() - began_ms >= MOVER_SILENT_MS || !mover_sleep(POLL_MS))
            return give_up(
                api, EXIT_REFUSED, other.peer,
                "has not confirmed that it takes clients, so nothing was drained; repeat "
                "the command, or use --force");
    }
}

static void print_plan(const struct server_api *api, const struct drain_request *q)
{
    uint64_t clients = field_u64(api->result, "clients");
    uint64_t admits_s = field_u64(api->result, "admits_s");
    uint64_t rate = q->rate != 0 ? q->rate : field_u64(api->result, "rate");
    if (rate == 0) rate = DRAIN_RATE_DEFAULT;
    uint64_t moves_s = (clients + rate - 1) / rate;
    mover_print(api,
                "%s %s: %" PRIu64 " clients at %" PRIu64 " a second, about %" PRIu64
                " s. It admits new ones for the first %" PRIu64 " s.",
                q->dry_run ? "Would drain" : "Draining", q->peer, clients, rate,
                moves_s > admits_s ? moves_s : admits_s, admits_s);
}

/* Only looks, so that it never begins a drain again that a restart or another operator has ended. */
static int follow_drain(struct server_api *api, const struct drain_request *q)
{
    struct drain_request look = *q;
    look.dry_run = look.force = true;
    uint64_t moved_before = field_u64(api->result, "moved");
    uint64_t began_ms = dun_clock_mono_ms();
    uint64_t heard_ms = began_ms;
    uint64_t printed_ms = began_ms;
    while (!has_state(api, "drained")) {
        if (!mover_sleep(POLL_MS))
            return give_up(api, EXIT_UNKNOWN, q->peer,
                           "goes on draining; to end that, repeat the command with --undo");
        int status = send_request(api, &look);
        uint64_t now_ms = dun_clock_mono_ms();
        if (is_refusal(api, "unknown_peer"))
            return give_up(api, EXIT_UNKNOWN, q->peer, "no longer responds; the drain may go on");
        if (status == EXIT_REFUSED) return server_api_fail(api, status);
        if (status != EXIT_FINE && now_ms - heard_ms >= MOVER_SILENT_MS)
            return server_api_fail(api, EXIT_UNKNOWN);
        if (status != EXIT_FINE) continue;
        heard_ms = now_ms;
        if (has_state(api, "serving"))
            return give_up(api, EXIT_REFUSED, q->peer,
                           "takes clients again: it has restarted, or the drain was undone");
        if (now_ms - printed_ms < PROGRESS_MS) continue;
        printed_ms = now_ms;
        mover_print(api, "%" PRIu64 " moved, %" PRIu64 " left",
                    field_u64(api->result, "moved") - moved_before,
                    field_u64(api->result, "clients"));
    }
    mover_print(api, "%s is drained: %" PRIu64 " clients moved in %.1f s.", q->peer,
                field_u64(api->result, "moved") - moved_before,
                (double)(dun_clock_mono_ms() - began_ms) / 1000);
    return EXIT_FINE;
}

static int run_drain(struct server_api *api, struct drain_request *q)
{
    int status = q->undo || q->force ? EXIT_FINE : confirm_alternative(api, q);
    if (status != EXIT_FINE) return status;
    status = send_request(api, q);
    if (status == EXIT_UNKNOWN && is_refusal(api, "unknown_peer")) {
        char what[sizeof api->why];
        (void)snprintf(what, sizeof what,
                       "has not responded, and may yet obey; see dunlin status%s",
                       args_server_options());
        return give_up(api, EXIT_UNKNOWN, q->peer, what);
    }
    if (status != EXIT_FINE) return server_api_fail(api, status);
    (void)dun_name_copy(field_string(api->result, "peer"), q->peer); /* for "@" */
    server_api_warn(api);
    if (q->undo) {
        mover_print(
            api, "%s %s clients. Run dunlin rebalance%s%s to give it a share of the present ones.",
            q->peer, q->dry_run ? "would take" : "takes", args_server_options(),
            args_key_options());
    } else if (has_state(api, "drained")) {
        mover_print(api, "%s is drained already.", q->peer);
    } else {
        print_plan(api, q);
        if (!q->dry_run && !q->no_wait) status = follow_drain(api, q);
    }
    if (status == EXIT_FINE && api->s->json)
        printf("%.*s\n", (int)api->result.len, (const char *)api->result.data);
    return status;
}

int dunlin_drain(int argc, char **argv)
{
    struct args_server s = {.servers = args_local_admins};
    struct drain_request q = {0};
    const struct args_opt opts[] = {
        MOVER_OPTS(s, q.rate),
        {"undo", OPT_FLAG, NULL, "let the peer take clients again", &q.undo, 0, 0},
        {"force", OPT_FLAG, NULL, "drain it even if no other peer takes clients", &q.force, 0, 0},
        {"no-wait", OPT_FLAG, NULL, "return as soon as the drain has begun", &q.no_wait, 0, 0},
        {"dry-run", OPT_FLAG, NULL, "check the request, and change nothing", &q.dry_run, 0, 0}};
    const struct args args = {
        .usage = "drain PEER [OPTION]...",
        .summary =
            "Moves the clients of PEER to the other peers, and keeps new ones away until --undo\n"
            "or a restart. The peer keeps its vote. The name @ means the one server in --server.\n"
            "Exit status: 0 it is drained; 1 refused; 69 no server answered; 75 the command was\n"
            "interrupted or has lost contact, and the drain may go on.",
        .more = "It needs the API key:\n\n"
                "  dunlin drain e1 --rate 1000 --api-key-file api.key\n\n"
                "Repeat the command with another --rate to change the pace.",
        .opts = opts,
        .opt_count = DUN_COUNT(opts),
        .words_min = 1,
        .words_max = 1};
    struct args_parsed p;
    struct server_api api;
    int status;
    if (!args_parse(&args, argc, argv, &p, &status)) return status;
    if (!dun_name_copy(dun_slice_str(p.words[0]), q.peer))
        return args_fail(EXIT_USAGE, "drain: \"%s\" is not the name of one peer", p.words[0]);
    if (q.undo && (q.rate != 0 || q.force))
        return args_fail(EXIT_USAGE, "drain: --undo takes neither --rate nor --force");
    status = mover_init(&api, "drain", &s);
    if (status != EXIT_FINE) return status;
    if (strcmp(q.peer, "@") == 0 && api.servers.count != 1)
        status = args_fail(EXIT_USAGE, "drain: @ needs exactly one address in --server");
    else
        status = run_drain(&api, &q);
    server_api_deinit(&api);
    return status;
}
