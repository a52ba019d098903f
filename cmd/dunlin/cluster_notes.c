/* cmd/dunlin/cluster_notes.c: see the header. Strings stay escaped, so they can do the terminal no
 * harm. */
#include "cmd/dunlin/cluster_notes.h"

#include "cmd/dunlin/table.h"

#include <stdarg.h>
#include <stdio.h>

enum { BEHIND_MS = 2000 /* an edge that lags more is reported */, LISTED_MAX = 8 };

struct notes {
    cluster_note_cb cb;
    void *ctx;
    struct dun_slice status, cluster;
    const char *names;
};

static long long number(struct dun_slice object, const char *name)
{
    struct dun_slice v = field_text(object, name);
    int64_t n;
    return v.len > 0 && json_get_i64(v, &n) == DUN_OK ? n : 0;
}

void cluster_names_text(struct dun_slice array, struct dun_buf *out)
{
    struct json_iter it;
    struct json_member m;
    bool listed = array.len > 0 && json_array(array, &it) == DUN_OK;
    for (size_t begin = out->len; listed && json_next_item(&it, &m);) {
        if (m.type != JSON_STRING) continue;
        if (out->len > begin) dun_buf_byte(out, ',');
        dun_buf_slice(out, dun_slice(m.value.data + 1, m.value.len - 2));
    }
    dun_buf_byte(out, 0);
}

__attribute__((format(printf, 5, 6))) static void add_note(const struct notes *n,
                                                           enum doctor_result level,
                                                           const char *check, const char *remedy,
                                                           const char *fmt, ...)
{
    char text[1024];
    va_list ap;
    va_start(ap, fmt);
    (void)vsnprintf(text, sizeof text, fmt, ap);
    va_end(ap);
    n->cb(n->ctx, &(struct cluster_note){level, check, text, remedy});
}

static bool has_code(const struct notes *n, const char *key, const char *code)
{
    struct json_iter it = field_items(n->status, key);
    struct json_member peer;
    while (json_next_item(&it, &peer))
        if (dun_slice_eq(field_text(peer.value, "name"), field_text(n->status, "name")))
            return dun_slice_is(field_text(field_text(peer.value, "report"), "code"), code);
    return false;
}

/* Is the peer that answered unready with @code? */
static bool is_kept_out_by(const struct notes *n, const char *code)
{
    return has_code(n, "voters", code) || has_code(n, "others", code);
}

struct tally {
    uint32_t absent, ready;
};

static struct tally count_voters(const struct notes *n)
{
    struct tally t = {0};
    struct json_iter it = field_items(n->status, "voters");
    struct json_member peer;
    while (json_next_item(&it, &peer)) {
        struct dun_slice report = field_text(peer.value, "report");
        t.absent += field_text(peer.value, "missing").len > 0 || report.len == 0;
        t.ready += field_is_true(report, "ready");
    }
    return t;
}

static void note_spare(const struct notes *n)
{
    long long spare = number(n->cluster, "spare");
    if (is_kept_out_by(n, "other_cluster")) return; /* its voters may all run; a note says why */
    if (is_kept_out_by(n, "wire_version"))
        add_note(n, DOCTOR_FAIL, "voters", CLUSTER_VERSION_REMEDY,
                 "this peer cannot join the others with the release that it runs");
    else if (n->names[0] == '\0')
        add_note(n, DOCTOR_FAIL, "voters", "start the others, and compare join and the cluster key",
                 "this peer has found no voters");
    else if (spare < 0)
        add_note(n, DOCTOR_FAIL, "voters",
                 count_voters(n).absent > 0
                     ? "start the missing ones; if they are lost, see dunlin voters --help"
                     : "all of them run, so see why they are not ready",
                 "no majority of %s is in contact and has its state", n->names);
    else
        add_note(n, DOCTOR_OK, "voters", NULL, "the cluster can lose %lld more voter%s", spare,
                 spare == 1 ? "" : "s");
}

/* Release 0.2.0 does not, and means by "upgraded" the upgrade from 0.1.0. */
static bool reports_ids(struct dun_slice cluster)
{
    struct json_member m;
    return json_find(cluster, "id", &m);
}

static void note_progress(const struct notes *n)
{
    if (field_is_true(n->cluster, "changing"))
        add_note(n, DOCTOR_WARN, "changing", "wait before you stop a peer",
                 "%lld of %lld groups have the voters %s", number(n->cluster, "groups_done"),
                 number(n->cluster, "groups"), n->names);
    else if (cluster_is_unupgraded(n->status) && n->names[0] != '\0')
        add_note(n, DOCTOR_WARN, "upgrade",
                 "run release 0.2.0 on all peers, then dunlin cluster upgrade; a later release "
                 "cannot join before that",
                 "the cluster is not upgraded, so its voters cannot change");
    else if (reports_ids(n->cluster) && field_text(n->cluster, "id").len == 0 &&
             number(n->cluster, "spare") >= 0)
        add_note(n, DOCTOR_WARN, "upgrade",
                 "run dunlin cluster upgrade, once all peers have this release and you will not go "
                 "back",
                 "the cluster has no id yet, so it cannot tell another one from its own");
}

static void note_other_history(const struct notes *n, struct dun_slice name,
                               struct dun_slice report)
{
    struct dun_slice rival = field_text(report, "two_clusters"),
                     other = field_text(report, "other_cluster");
    struct dun_slice text = field_text(other, "description"), advice = field_text(other, "remedy");
    char remedy[512] = "stop all peers of the side that is to go; if they are to join the other, "
                       "run dunlin store reset on each data directory, and start them again";
    if (advice.len > 0)
        (void)snprintf(remedy, sizeof remedy, "%.*s", (int)advice.len, (const char *)advice.data);
    if (other.len > 0)
        add_note(n, rival.len > 0 || !field_is_true(report, "ready") ? DOCTOR_FAIL : DOCTOR_WARN,
                 rival.len > 0 ? "two_clusters" : "other_cluster", remedy, "%.*s: %.*s",
                 (int)name.len, (const char *)name.data, (int)text.len, (const char *)text.data);
    else if (rival.len > 0)
        add_note(n, DOCTOR_FAIL, "two_clusters", remedy, "%.*s and %.*s have different histories",
                 (int)name.len, (const char *)name.data, (int)rival.len, (const char *)rival.data);
}

/* Appends the peers of the list @key whose file differs to @differ. */
static void note_peers(const struct notes *n, const char *key, struct dun_buf *differ)
{
    struct json_iter it = field_items(n->status, key);
    struct json_member peer;
    while (json_next_item(&it, &peer)) {
        struct dun_slice name = field_text(peer.value, "name"),
                         report = field_text(peer.value, "report");
        note_other_history(n, name, report);
        long long aside = number(field_text(report, "disk"), "aside");
        if (aside > 0)
            add_note(n, DOCTOR_WARN, "set_aside", "see dunlin store list, on that host",
                     "%.*s has set files aside %lld time%s, which may hold the only copy of some "
                     "messages",
                     (int)name.len, (const char *)name.data, aside, aside == 1 ? "" : "s");
        if (!field_is_true(report, "file_differs")) continue;
        if (differ->len > 0) dun_buf_byte(differ, ',');
        dun_buf_slice(differ, name);
    }
}

/* Names that a note lists: the first few, and how many there are. */
struct listed {
    struct dun_buf text;
    uint32_t count;
};

static void list_name(struct listed *l, struct dun_slice name)
{
    if (l->count > 0 && l->count <= LISTED_MAX) dun_buf_byte(&l->text, ',');
    if (l->count < LISTED_MAX) dun_buf_slice(&l->text, name);
    if (l->count++ == LISTED_MAX) dun_buf_str(&l->text, "...");
}

static void note_edges(const struct notes *n)
{
    struct dun_slice list = field_text(n->status, "others");
    struct listed unready = {0}, behind = {0};
    uint32_t count = 0;
    struct json_iter it;
    struct json_member peer;
    if (list.len == 0 || json_array(list, &it) != DUN_OK) return;
    while (json_next_item(&it, &peer)) {
        struct dun_slice edge = field_text(field_text(peer.value, "report"), "edge");
        if (!dun_slice_is(field_text(peer.value, "role"), "edge")) continue;
        count++;
        bool lags = number(edge, "channels_lagging") > 0; /* so its port is open */
        if (!field_is_true(peer.value, "ready") && !lags)
            list_name(&unready, field_text(peer.value, "name"));
        else if (lags || number(edge, "behind_ms") > BEHIND_MS)
            list_name(&behind, field_text(peer.value, "name"));
    }
    if (unready.count > 0)
        add_note(n, DOCTOR_WARN, "edges",
                 count_voters(n).ready == 0
                     ? "they need a voter that is ready, and that they can reach"
                     : "if it lasts, open the replication port (7947) both ways between edges and "
                       "voters",
                 "%u of %u are not ready: %.*s", unready.count, count, (int)unready.text.len,
                 (const char *)unready.text.data);
    if (behind.count > 0)
        add_note(n, DOCTOR_WARN, "edges",
                 "look for a full processor or link at those edges and at their voters",
                 "%u of %u are more than %d s behind their voters: %.*s", behind.count, count,
                 BEHIND_MS / 1000, (int)behind.text.len, (const char *)behind.text.data);
    if (count > 0 && unready.count + behind.count == 0)
        add_note(n, DOCTOR_OK, "edges", NULL, "%u of %u are ready%s", count, count,
                 count > 1 && field_text(n->status, "edge").len > 0
                     ? "; ask a voter for the figures of the other edges"
                     : "");
    dun_buf_deinit(&unready.text);
    dun_buf_deinit(&behind.text);
}

bool cluster_is_unupgraded(struct dun_slice status)
{
    struct dun_slice cluster = field_text(status, "cluster");
    return cluster.len > 0 && !reports_ids(cluster) && !field_is_true(cluster, "upgraded") &&
           number(cluster, "spare") >= 0;
}

void cluster_notes(struct dun_slice status, cluster_note_cb cb, void *ctx)
{
    struct notes n = {cb, ctx, status, field_text(status, "cluster"), NULL};
    struct dun_buf names = {0}, differ = {0};
    if (n.cluster.len == 0) return;
    cluster_names_text(field_text(n.cluster, "names"), &names);
    n.names = (const char *)names.data;
    note_spare(&n);
    note_progress(&n);
    note_edges(&n);
    note_peers(&n, "voters", &differ);
    note_peers(&n, "others", &differ);
    if (differ.len > 0)
        add_note(&n, DOCTOR_WARN, "file_differs",
                 "if the file is right, run dunlin voters set with its names; else write the "
                 "running ones into voters and reload, once they are an odd number",
                 "%.*s %s other voters configured than the running %s", (int)differ.len,
                 (const char *)differ.data, memchr(differ.data, ',', differ.len) ? "have" : "has",
                 n.names);
    dun_buf_deinit(&names);
    dun_buf_deinit(&differ);
}

static void print_note(void *ctx, const struct cluster_note *note)
{
    (void)ctx;
    printf("%s: %s%s%s\n", note->check, note->text, note->remedy == NULL ? "" : "; ",
           note->remedy == NULL ? "" : note->remedy);
}

void cluster_notes_print(struct dun_slice status)
{
    cluster_notes(status, print_note, NULL);
}
