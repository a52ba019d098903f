/* cmd/dunlin/top/top_screen.c: see the header. */
#include "cmd/dunlin/top/top_screen.h"

#include "base/assert.h"
#include "cmd/dunlin/cluster_notes.h"
#include "cmd/dunlin/table.h"

#include <stdio.h>

enum { CHART_SAMPLES = 40, EVENTS_MAX = 20, SIZE_TEXT_MAX = 24 };

/* Fills @out with the last items of an array, at most @max, and returns their number. */
static uint32_t last_items(struct dun_slice object, const char *name, struct dun_slice *out,
                           uint32_t max)
{
    struct json_iter it = field_items(object, name);
    uint32_t count = 0;
    for (struct json_member m; json_next_item(&it, &m); out[count++] = m.value)
        if (count == max) memmove(out, out + 1, --count * sizeof *out);
    return count;
}

static void write_field_line(struct dun_slice object, const char *name, struct dun_buf *out)
{
    struct dun_slice text = field_text(object, name);
    table_safe_text(out, text);
    if (text.len > 0) dun_buf_byte(out, '\n');
}

/* The remedy has its own line, because the screen cuts long ones. */
static void write_finding(void *out, const struct cluster_note *note)
{
    if (note->level == LEVEL_OK) return;
    dun_buf_printf(out, "%s %s: %s\n  %s\n", finding_levels[note->level], note->code, note->text,
                   note->remedy);
}

const char *top_screen_colour(struct dun_slice data)
{
    struct dun_slice level = field_text(field(data, "health"), "level");
    if (dun_slice_is(level, "ok")) return "\033[1;32m";
    return dun_slice_is(level, "warning") ? "\033[1;33m" : "\033[1;31m";
}

static void write_health(const struct top_screen *s, struct dun_buf *out)
{
    struct dun_slice health = field(s->data, "health");
    table_safe_text(out, field_text(health, "headline"));
    dun_buf_str(out, ", says ");
    write_field_line(s->data, "name", out);
    size_t before = out->len;
    cluster_notes(health, write_finding, out);
    if (out->len == before) write_field_line(health, "reason", out); /* all is well */
    if (field(s->data, "only_here").len > 0)
        dun_buf_str(out, "No voter answers this edge, so the figures lack the other edges.\n");
}

/* ---- figures ---- */

/* The sum of its members, if it is an object. */
static double value_in(struct dun_slice sample, const char *name)
{
    double sum = field_number(sample, name);
    struct json_iter it = field_members(sample, name);
    uint64_t n = 0;
    for (struct json_member m; json_next_member(&it, &m);)
        if (json_get_u64(m.value, &n) == DUN_OK) sum += (double)n;
    return sum;
}

static void add_chart(struct table *t, const struct dun_slice *samples, uint32_t count,
                      const char *name)
{
    static const char *const bars[] = {"▁", "▂", "▃", "▄", "▅", "▆", "▇", "█"};
    struct dun_buf chart = {0};
    double max = 0;
    for (uint32_t i = 0; i < count; i++)
        if (value_in(samples[i], name) > max) max = value_in(samples[i], name);
    for (uint32_t i = 0; i < count; i++) {
        double value = value_in(samples[i], name);
        dun_buf_str(&chart, bars[value == 0 ? 0 : 1 + (size_t)(value / max * 6)]);
    }
    table_addf(t, "%.*f", max > 0 && max < 10 ? 1 : 0, max);
    table_add(t, dun_buf_view(&chart));
    dun_buf_deinit(&chart);
}

static void write_gap_reasons(const struct dun_slice *samples, uint32_t count, struct dun_buf *out)
{
    while (count > 0 && value_in(samples[count - 1], "gaps") == 0)
        count--;
    if (count == 0) return;
    dun_buf_str(out, "the last gaps: ");
    write_field_line(samples[count - 1], "gaps", out);
}

static void write_figures(const struct top_screen *s, struct dun_buf *out)
{
    static const struct {
        const char *label, *name;
        int decimals;
        bool optional;
    } rows[] = {{"publishes/s", "publishes", 0, false},
                {"deliveries/s", "deliveries", 0, false},
                {"connections", "clients", 0, false},
                {"commit p50 ms", "commit_p50_ms", 2, false},
                {"commit p99 ms", "commit_p99_ms", 2, false},
                {"recoveries/s", "recoveries", 0, false},
                {"gaps/s", "gaps", 0, false},
                {"Kafka lag", "kafka_lag", 0, true},
                {"disk sync ms", "sync_ms", 2, true}};
    struct dun_slice samples[CHART_SAMPLES];
    uint32_t count = last_items(s->data, "samples", samples, CHART_SAMPLES);
    if (count == 0) return;
    struct table t = table_begin("FIGURE NOW MAX LAST_40_S");
    for (size_t i = 0; i < DUN_COUNT(rows); i++) {
        bool known = field(samples[count - 1], rows[i].name).len > 0;
        if (!known && rows[i].optional) continue;
        table_add(&t, dun_slice_str(rows[i].label));
        if (known)
            table_addf(&t, "%.*f", rows[i].decimals, value_in(samples[count - 1], rows[i].name));
        else
            table_add(&t, dun_slice("", 0));
        add_chart(&t, samples, count, rows[i].name);
    }
    dun_buf_byte(out, '\n');
    table_end(&t, out);
    write_gap_reasons(samples, count, out);
}

/* ---- peers ---- */

static const char *size_text(double bytes, char out[SIZE_TEXT_MAX])
{
    size_t unit = 0;
    for (; bytes >= 1000 && unit < 4; unit++)
        bytes /= 1024;
    (void)snprintf(out, SIZE_TEXT_MAX, "%.*f%c", bytes < 10 && unit > 0, bytes, "BKMGT"[unit]);
    return out;
}

static struct dun_slice state_of(struct dun_slice peer)
{
    struct dun_slice report = field(peer, "report");
    struct dun_slice state = field_text(peer, "state");
    if (field(peer, "missing").len > 0) return field_text(peer, "missing");
    if (!dun_slice_is(state, "alive") || report.len == 0) return state;
    const char *word = report_state(report);
    return word != NULL ? dun_slice_str(word) : field_text(report, "code");
}

static void add_peer(struct table *t, struct dun_slice peer)
{
    struct dun_slice report = field(peer, "report");
    struct dun_slice figures = field(report, "figures");
    char used[SIZE_TEXT_MAX];
    char max[SIZE_TEXT_MAX];
    table_add(t, field_text(peer, "name"));
    table_add(t, state_of(peer));
    table_add(t, field_text(peer, "role"));
    table_add(t, field_text(peer, "zone"));
    table_add(t, field(report, "clients"));
    table_add(t, field(peer, "publishes"));
    table_add(t, field(peer, "deliveries"));
    table_add(t, field(report, "groups_primary"));
    if (figures.len == 0)
        table_add(t, figures);
    else
        table_addf(t, "%s/%s", size_text(field_number(figures, "store"), used),
                   size_text(field_number(figures, "store_max"), max));
}

/* Where not all edges fit, those in trouble come first. */
static void write_peers(const struct top_screen *s, struct dun_buf *out)
{
    enum { REPLICA, TROUBLED_EDGE, READY_EDGE, KINDS };
    struct table t = table_begin("PEER STATE ROLE ZONE CLIENTS PUB/S DELIV/S LEADS MEMORY");
    uint32_t edges = 0;
    for (int kind = REPLICA; kind < KINDS; kind++) {
        struct json_iter it = field_items(s->data, "peers");
        for (struct json_member m; json_next_item(&it, &m);) {
            int own = !dun_slice_is(field_text(m.value, "role"), "edge") ? REPLICA
                      : dun_slice_is(state_of(m.value), "ready")         ? READY_EDGE
                                                                         : TROUBLED_EDGE;
            if (own == kind && (own == REPLICA || edges++ < s->rows_max)) add_peer(&t, m.value);
        }
    }
    dun_buf_byte(out, '\n');
    table_end(&t, out);
    if (edges > s->rows_max) dun_buf_printf(out, "and %u more edges\n", edges - s->rows_max);
}

/* ---- channels and events ---- */

static void write_busiest(const struct top_screen *s, struct dun_buf *out)
{
    dun_buf_byte(out, '\n');
    if (s->busiest.len == 0) {
        dun_buf_printf(out, "no busiest channels: %s\n", s->no_busiest);
        return;
    }
    struct table t = table_begin("CHANNEL MESSAGES/S");
    struct json_iter it = field_items(s->busiest, "channels");
    struct json_member m;
    for (uint32_t i = 0; i < s->rows_max && json_next_item(&it, &m); i++) {
        table_add(&t, field_text(m.value, "channel"));
        table_addf(&t, "%.1f", field_number(m.value, "rate"));
    }
    table_end(&t, out);
}

/* The newest first, since a short terminal cuts the end off. */
static void write_events(const struct top_screen *s, struct dun_buf *out)
{
    struct table t = table_begin("AGO EVENT PEERS");
    struct dun_slice events[EVENTS_MAX];
    uint32_t count = last_items(s->data, "events", events, EVENTS_MAX);
    for (uint32_t i = 0; i < count && i < s->rows_max; i++) {
        struct dun_slice event = events[count - 1 - i];
        double seconds = field_number(event, "age_ms") / 1000;
        if (seconds < 120)
            table_addf(&t, "%.0fs", seconds);
        else if (seconds < 7200)
            table_addf(&t, "%.0fm", seconds / 60);
        else
            table_addf(&t, "%.0fh", seconds / 3600);
        table_add(&t, field_text(event, "type"));
        table_add(&t, field_text(event, "names"));
    }
    dun_buf_byte(out, '\n');
    table_end(&t, out);
}

void top_screen_write(const struct top_screen *s, struct dun_buf *out)
{
    write_health(s, out);
    write_figures(s, out);
    write_peers(s, out);
    write_busiest(s, out);
    write_events(s, out);
}
