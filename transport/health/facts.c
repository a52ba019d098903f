/* transport/health/facts.c: see the header. */
#include "transport/health/facts.h"

#include "base/alloc.h"
#include "base/assert.h"

#include <stdarg.h>
#include <stdio.h>

struct row {
    const char *key;
    size_t key_len, at;
    bool is_string;
};

#define ROW(type, key, member, is_string)                              \
    {                                                                  \
        key, sizeof(key) - 1, offsetof(struct type, member), is_string \
    }
#define STRING(member) ROW(peer_facts, #member, member, true)
#define VALUE(member) ROW(peer_facts, #member, member, false)

static const struct row member_rows[] = {
    STRING(name),  STRING(role),       STRING(state),
    STRING(zone),  STRING(namespaces), VALUE(ready),
    VALUE(report), VALUE(drained),     ROW(peer_facts, "missing", cause, true)};

static const struct row report_rows[] = {VALUE(ready),
                                         STRING(code),
                                         STRING(reason),
                                         VALUE(clients),
                                         VALUE(edge),
                                         VALUE(figures),
                                         VALUE(disk),
                                         VALUE(kafka),
                                         VALUE(mqtt),
                                         VALUE(owed),
                                         VALUE(state_refuses),
                                         VALUE(of_edges),
                                         STRING(two_clusters),
                                         VALUE(other_cluster),
                                         VALUE(file_differs),
                                         VALUE(file_lacks_voters),
                                         VALUE(voters_wanted),
                                         VALUE(edge_required),
                                         VALUE(credentials_differ),
                                         VALUE(reload_refused),
                                         VALUE(renewal_failed),
                                         VALUE(restart_needed),
                                         VALUE(drained),
                                         STRING(cpu_short),
                                         VALUE(cpu_waiting_percent),
                                         VALUE(skew_ms),
                                         STRING(skew_peer),
                                         VALUE(history_kept_s),
                                         VALUE(history_short),
                                         VALUE(keeps_less),
                                         VALUE(state_percent),
                                         STRING(tree),
                                         VALUE(tree_channels),
                                         VALUE(certificate),
                                         VALUE(certificate_left_s)};

struct document {
    struct dun_slice name, voters, others, cluster, loading;
};

static const struct row document_rows[] = {
    ROW(document, "name", name, true), ROW(document, "voters", voters, false),
    ROW(document, "others", others, false), ROW(document, "cluster", cluster, false),
    ROW(document, "loading", loading, true)};

/* Unlike json_obj_read(), this leaves strings escaped, and goes on after a member of the wrong type. */
static void read_rows(struct dun_slice object, const struct row *rows, size_t count, void *out)
{
    struct json_iter it;
    if (object.len == 0 || json_object(object, &it) != DUN_OK) return;
    for (struct json_member m; json_next_member(&it, &m);) {
        for (const struct row *row = rows; row < rows + count; row++) {
            if (!dun_slice_eq(m.key, dun_slice(row->key, row->key_len)) ||
                row->is_string != (m.type == JSON_STRING))
                continue;
            if (row->is_string) m.value = dun_slice(m.value.data + 1, m.value.len - 2);
            memcpy((char *)out + row->at, &m.value, sizeof m.value);
        }
    }
}

static void read_peers(struct dun_slice array, uint32_t max, struct dun_buf *out)
{
    struct json_iter it;
    if (array.len == 0 || json_array(array, &it) != DUN_OK) return;
    for (struct json_member m; max > 0 && json_next_item(&it, &m); max--) {
        struct peer_facts p = {0};
        read_rows(m.value, member_rows, DUN_COUNT(member_rows), &p);
        read_rows(p.report, report_rows, DUN_COUNT(report_rows), &p);
        p.is_edge = dun_slice_is(p.role, "edge");
        p.is_ready = dun_slice_is(p.ready, "true");
        p.is_stopping = dun_slice_is(p.code, "draining");
        if (p.cause.len == 0 && (dun_slice_is(p.state, "dead") || dun_slice_is(p.state, "left")))
            p.cause = p.state;
        dun_buf_add(out, &p, sizeof p);
    }
}

void facts_init(struct facts *f, struct dun_slice status)
{
    struct document d = {0};
    struct dun_buf peers = {0};
    read_rows(status, document_rows, DUN_COUNT(document_rows), &d);
    dun_buf_reserve(&peers, DUN_VOTERS_MAX * sizeof *f->peers);
    read_peers(d.voters, DUN_VOTERS_MAX, &peers);
    *f = (struct facts){.cluster = d.cluster,
                        .loading = d.loading,
                        .voter_count = (uint32_t)(peers.len / sizeof *f->peers)};
    read_peers(d.others, DUN_PEERS_MAX, &peers);
    f->peers = (void *)peers.data;
    f->count = (uint32_t)(peers.len / sizeof *f->peers);
    for (uint32_t i = 0; i < f->count; i++) {
        struct peer_facts *p = &f->peers[i];
        bool is_self = dun_slice_eq(p->name, d.name);
        p->is_voter = i < f->voter_count;
        p->is_other = !p->is_voter && !is_self;
        if (p->is_voter) dun_buf_printf(&f->names, "%s%.*s", i == 0 ? "" : ",", TEXT(p->name));
        if (is_self) f->self = p;
    }
    if (f->self == NULL || !f->self->is_edge) return;
    const struct peer_facts *voter = facts_voter(f, field_string(f->self->edge, "voter"));
    if (voter != NULL) f->from_voter = voter->of_edges;
}

void facts_deinit(struct facts *f)
{
    dun_free(f->peers);
    dun_buf_deinit(&f->names);
}

const struct peer_facts *facts_voter(const struct facts *f, struct dun_slice name)
{
    for (uint32_t i = 0; i < f->voter_count; i++)
        if (dun_slice_eq(f->peers[i].name, name)) return &f->peers[i];
    return NULL;
}

int64_t facts_number(struct dun_slice value)
{
    int64_t n = 0;
    return value.len > 0 && json_get_i64(value, &n) == DUN_OK ? n : 0;
}

int64_t facts_voters_wanted(const struct facts *f)
{
    int64_t wanted = 0;
    for (const struct peer_facts *p = f->peers; p < f->peers + f->voter_count; p++) {
        int64_t own = facts_number(p->voters_wanted);
        if (p->report.len == 0) continue;
        if (own == 0 || (wanted != 0 && own != wanted)) return 0;
        wanted = own;
    }
    return wanted;
}

void facts_join(struct dun_slice object, const char *name, struct dun_buf *out)
{
    struct json_iter it = field_items(object, name);
    size_t begin = out->len;
    for (struct json_member m; json_next_item(&it, &m);) {
        if (m.type != JSON_STRING) continue;
        if (out->len > begin) dun_buf_byte(out, ',');
        dun_buf_add(out, m.value.data + 1, m.value.len - 2);
    }
}

struct finding *facts_note(struct findings *all, enum finding_code code,
                           const struct peer_facts *peer, const char *format, ...)
{
    struct finding *found = findings_add(all, code, peer != NULL ? peer->name : dun_slice("", 0),
                                         peer != NULL && peer->is_other);
    if (found == NULL) return NULL;
    va_list args;
    va_start(args, format);
    size_t len = (size_t)vsnprintf(NULL, 0, format, args);
    va_end(args);
    dun_buf_reserve(&found->reason, len + 1);
    va_start(args, format);
    (void)vsnprintf((char *)found->reason.data, len + 1, format, args);
    va_end(args);
    found->reason.len = len;
    return found;
}
