/* transport/health/facts.c: see the header. */
#include "transport/health/facts.h"

#include "base/alloc.h"
#include "base/assert.h"

#include <stdarg.h>
#include <stdio.h>

#define PEER(member) FIELD_ROW(struct peer_facts, member)

static const struct field_row peer_rows[] = {
    PEER(name),        PEER(role),
    PEER(state),       PEER(zone),
    PEER(namespaces),  PEER(missing),
    PEER(ready),       PEER(drained),
    PEER(old_release), FIELD_JSON_ROW(struct peer_facts, report)};

struct document {
    struct dun_slice name, voters, others, cluster, loading;
};

static const struct field_row document_rows[] = {
    FIELD_ROW(struct document, name), FIELD_JSON_ROW(struct document, voters),
    FIELD_JSON_ROW(struct document, others), FIELD_JSON_ROW(struct document, cluster),
    FIELD_ROW(struct document, loading)};

static void read_peers(struct dun_slice array, uint32_t max, struct dun_buf *out)
{
    struct json_iter it;
    if (array.len == 0 || json_array(array, &it) != DUN_OK) return;
    for (struct json_member m; max > 0 && json_next_item(&it, &m); max--) {
        struct peer_facts p = {.json = m.value};
        field_read(m.value, peer_rows, DUN_COUNT(peer_rows), &p);
        report_read(p.report.json, &p.report);
        if (p.report.ready.is_present) p.ready = p.report.ready;
        p.drained |= p.report.drained;
        p.is_edge = dun_slice_is(p.role, "edge");
        p.is_ready = p.ready.value;
        p.is_stopping = dun_slice_is(p.report.code, "draining");
        if (p.missing.len == 0 && (dun_slice_is(p.state, "dead") || dun_slice_is(p.state, "left")))
            p.missing = p.state;
        dun_buf_add(out, &p, sizeof p);
    }
}

void facts_init(struct facts *f, struct dun_slice status)
{
    struct document d = {0};
    struct dun_buf peers = {0};
    field_read(status, document_rows, DUN_COUNT(document_rows), &d);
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
    const struct peer_facts *voter = facts_voter(f, f->self->report.edge.voter);
    if (voter != NULL) f->from_voter = voter->report.of_edges.json;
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

int64_t facts_voters_wanted(const struct facts *f)
{
    int64_t wanted = 0;
    for (const struct peer_facts *p = f->peers; p < f->peers + f->voter_count; p++) {
        int64_t own = p->report.voters_wanted;
        if (p->report.json.len == 0) continue;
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
