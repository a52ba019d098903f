/* cmd/dunlin/doctor/doctor.c: looks for what is wrong around a peer.
 * With the peer's configuration it checks this host; with a peer that answers, the ways to all
 * others. Each finding is a line with its remedy. */
#include "cmd/dunlin/doctor/doctor.h"

#include "base/addr.h"
#include "base/assert.h"
#include "cmd/dunlin/ask.h"
#include "cmd/dunlin/cluster_notes.h"
#include "cmd/dunlin/commands.h"
#include "cmd/dunlin/table.h"
#include "transport/codec/json_obj.h"

#include <stdio.h>
#include <string.h>
#include <unistd.h>

static const char config_path[] = "/etc/dunlin/dunlin.yaml";

/* ---- with a peer that answers ---- */

static bool has_finding(struct dun_slice health, enum finding_code code)
{
    struct json_iter it = field_items(health, "findings");
    for (struct json_member m; json_next_item(&it, &m);)
        if (dun_slice_is(field_text(m.value, "code"), finding_kinds[code].code)) return true;
    return false;
}

/* A missing voter is only a warning for the cluster, but scripts rely on doctor's status 1 for it. */
static void say_lost_contacts(struct doctor *d, const struct cluster_note *note)
{
    struct json_iter it = field_members(note->finding, "missed_by");
    struct dun_slice voter = field_string(note->finding, "peer");
    for (struct json_member m; json_next_member(&it, &m);) {
        struct dun_slice cause = dun_slice(m.value.data + 1, m.value.len - 2);
        if (m.type == JSON_STRING)
            doctor_say(d, DOCTOR_FAIL, "contact", note->remedy, "%.*s misses %.*s (%.*s)",
                       TEXT(m.key), TEXT(voter), TEXT(cause));
    }
}

static void say_small_skew(struct doctor *d, struct dun_slice status)
{
    struct dun_slice peer = field_string(status, "skew_peer");
    int64_t skew_ms;
    if (peer.len > 0 && json_get_i64(field(status, "skew_ms"), &skew_ms) == DUN_OK)
        doctor_say(d, DOCTOR_OK, "clock_skew", NULL,
                   "the peers' clocks differ by %lld ms at most (%.*s)",
                   (long long)(skew_ms < 0 ? -skew_ms : skew_ms), TEXT(peer));
}

static void say_note(void *d, const struct cluster_note *note)
{
    if (note->level == LEVEL_OK)
        doctor_say(d, DOCTOR_OK, note->check, NULL, "%s", note->text);
    else
        doctor_say(d, note->level == LEVEL_DOWN ? DOCTOR_FAIL : DOCTOR_WARN, note->check,
                   note->remedy, "%s [%s]", note->text, note->code);
    say_lost_contacts(d, note);
}

static void check_peers(struct doctor *d, const struct ask *a)
{
    struct dun_slice status = dun_buf_view(&a->status), health = field(status, "health");
    if (!has_finding(health, FINDING_CLOCK_SKEW)) say_small_skew(d, status);
    cluster_notes(health, say_note, d);
    for (const struct peer_facts *p = a->facts.peers; p < a->facts.peers + a->facts.voter_count;
         p++) {
        char name[DUN_NAME_MAX + 1];
        (void)snprintf(name, sizeof name, "%.*s", TEXT(p->name));
        if (dun_slice_is(p->report.missing, "{}"))
            doctor_say(d, DOCTOR_OK, "contact", NULL, "%s is in contact with all voters", name);
        /* A peer that is cut off sends no report, but the gossip may know its addresses. */
        if (p != a->facts.self)
            doctor_peer(d, name, p->report.json.len > 0 ? p->report.json : p->json);
    }
}

/* ---- what to ask ---- */

/* Where the peer of this configuration answers this host. Without such an address, @out stays. */
static void server_of(const struct doctor *d, char out[DUN_HOST_PORT_MAX + 1])
{
    static const char *const keys[] = {"admin.listen", "client.listen"};
    for (size_t i = 0; i < DUN_COUNT(keys); i++) {
        struct dun_slice v = doctor_listen(d, keys[i]);
        char text[DUN_HOST_PORT_MAX + 1];
        struct dun_addr a;
        (void)snprintf(text, sizeof text, "%.*s", (int)v.len,
                       v.len == 0 ? "" : (const char *)v.data);
        if (v.len == 0 || dun_addr_parse(text, DUN_ADDR_LISTEN, &a, NULL) != DUN_OK) continue;
        /* [::] accepts IPv4 too, and ::1 is missing where IPv6 is turned off. */
        const char *host = dun_addr_is_any(&a) ? "127.0.0.1" : a.host;
        dun_addr_print(host, a.port, out, DUN_HOST_PORT_MAX + 1);
        return;
    }
}

static void check_join(struct doctor *d)
{
    struct dun_slice join = doctor_value(d, "join"), item;
    while (doctor_next_item(&join, &item)) {
        char text[DUN_HOST_PORT_MAX + 1];
        (void)snprintf(text, sizeof text, "%.*s", (int)item.len, (const char *)item.data);
        doctor_name(d, text);
    }
}

/* @servers NULL: the peers of the quickstart. @remedy is for the case that none answers. */
static int check_cluster(struct doctor *d, const char *servers, const char *remedy)
{
    struct client_servers list = {.count = 1};
    char why[CLIENT_WHY_MAX];
    if (servers != NULL && client_servers_parse(&list, servers, why, sizeof why) != DUN_OK)
        return args_fail(EXIT_USAGE, "doctor: %s", why);
    struct ask *asks = servers != NULL ? ask_all(&list) : ask_local();
    uint32_t i = 0;
    while (i < list.count && !asks[i].answered)
        i++;
    if (i < list.count)
        check_peers(d, &asks[i]);
    else
        doctor_say(d, DOCTOR_FAIL, "peer", remedy,
                   "no peer answers, so the ways between peers are not checked: %s", asks[0].why);
    ask_free(asks, list.count);
    return EXIT_FINE;
}

static int examine(struct doctor *d, const char *config, const char *servers, const char *name)
{
    char own[DUN_HOST_PORT_MAX + 1] = "";
    const char *remedy = "start the peer, or name another: --server URL";
    if (config == NULL && access(config_path, F_OK) == 0) config = config_path;
    if (config != NULL && doctor_read_config(d, config)) {
        doctor_host(d);
        check_join(d);
        server_of(d, own);
    } else if (config != NULL && servers == NULL) {
        remedy = "only the default ports were tried, since the configuration cannot be read; if "
                 "the peer runs, name it: --server URL";
    }
    if (name != NULL) doctor_name(d, name);
    if (servers == NULL && own[0] != '\0') servers = own;
    return check_cluster(d, servers, remedy);
}

static void print_json(const struct doctor *d)
{
    struct dun_buf b = {0};
    struct json_obj o = json_obj_begin(&b);
    struct json_arr checks = json_obj_array(&o, "checks");
    dun_buf_slice(&b, dun_buf_view(&d->checks));
    json_arr_end(&checks);
    json_obj_bool_always(&o, "failed", d->worst == DOCTOR_FAIL);
    print_json_line(&o);
}

int dunlin_doctor(int argc, char **argv)
{
    const char *config = NULL, *servers = NULL, *name = NULL;
    struct doctor d = {0};
    const struct args_opt opts[] = {
        {"config", OPT_TEXT, "FILE", "the peer's configuration (/etc/dunlin/dunlin.yaml)", &config,
         0, 0},
        {"server", OPT_TEXT, "URL,...",
         "a peer to ask (that of the configuration, or of the quickstart)", &servers, 0, 0},
        {"dns", OPT_TEXT, "NAME[:PORT]", "also check the name that clients use", &name, 0, 0},
        {"json", OPT_FLAG, NULL, "print JSON", &d.json, 0, 0}};
    const struct args args = {
        .usage = "doctor [OPTION]...",
        .summary =
            "Looks for what is wrong around a peer: limits, memory, clocks, settings of the "
            "kernel,\n"
            "names, ports, and packets that are too large for the way. Run it on each host, as "
            "root\n"
            "or as the user of the service. Without a configuration it checks the network only.\n"
            "Exit status: 0 nothing has failed, though there may be warnings; 1 something has.",
        .more = "If a peer is running with that file, its DUNLIN_ variables are used too.",
        .opts = opts,
        .opt_count = DUN_COUNT(opts),
    };
    struct args_parsed p;
    int status;
    if (!args_parse(&args, argc, argv, &p, &status)) return status;
    status = examine(&d, config, servers, name);
    if (status == EXIT_FINE && d.json) print_json(&d);
    dun_buf_deinit(&d.checks);
    dun_buf_deinit(&d.config);
    if (status != EXIT_FINE) return status;
    return d.worst == DOCTOR_FAIL ? EXIT_REFUSED : EXIT_FINE;
}
