/* cmd/dunlin/cluster_notes.c: see the header. Strings stay escaped, so they can do the terminal no
 * harm. */
#include "cmd/dunlin/cluster_notes.h"

#include "cmd/dunlin/table.h"

#include <stdio.h>

const char *report_state(struct dun_slice report)
{
    if (dun_slice_is(field_string(report, "code"), "draining")) return "stopping";
    if (!field_is_true(report, "ready")) return NULL;
    if (!field_is_true(report, "drained")) return "ready";
    return field_u64(report, "clients") > 0 ? "draining" : "drained";
}

enum finding_level cluster_level_named(struct dun_slice name)
{
    enum finding_level level = LEVEL_OK;
    while (level < LEVEL_COUNT && !dun_slice_is(name, finding_levels[level]))
        level++;
    return level;
}

static void note_finding(struct dun_slice finding, cluster_note_cb cb, void *ctx)
{
    enum { TEXTS = 4 };
    static const char *const keys[TEXTS] = {"code", "check", "reason", "remedy"};
    struct cluster_note note = {.level = cluster_level_named(field_string(finding, "level")),
                                .finding = finding};
    const char **members[TEXTS] = {&note.code, &note.check, &note.text, &note.remedy};
    struct dun_buf texts[TEXTS] = {0};
    if (note.level == LEVEL_COUNT) note.level = LEVEL_WARNING; /* a later release may add levels */
    for (size_t i = 0; i < TEXTS; i++) {
        table_safe_text(&texts[i], field_string(finding, keys[i]));
        dun_buf_byte(&texts[i], 0);
        *members[i] = (const char *)texts[i].data;
    }
    cb(ctx, &note);
    for (size_t i = 0; i < TEXTS; i++)
        dun_buf_deinit(&texts[i]);
}

void cluster_notes(struct dun_slice health, cluster_note_cb cb, void *ctx)
{
    char text[96];
    unsigned long long spare = field_u64(health, "spare"), edges = field_u64(health, "edges");
    if (field(health, "spare").len > 0) {
        (void)snprintf(text, sizeof text, "the cluster can lose %llu more voter%s", spare,
                       spare == 1 ? "" : "s");
        cb(ctx, &(struct cluster_note){LEVEL_OK, "", "voters", text, "", {0}});
    }
    if (edges > 0 && field_u64(health, "edges_ready") == edges &&
        field_u64(health, "edges_drained") == 0) {
        (void)snprintf(text, sizeof text, "%llu of %llu are ready", edges, edges);
        cb(ctx, &(struct cluster_note){LEVEL_OK, "", "edges", text, "", {0}});
    }
    struct json_iter it = field_items(health, "findings");
    for (struct json_member m; json_next_item(&it, &m);)
        note_finding(m.value, cb, ctx);
}
