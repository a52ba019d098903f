/* cmd/dunlin/table.c: see the header. */
#include "cmd/dunlin/table.h"

#include "base/assert.h"
#include "base/terminal.h"
#include "base/text.h"

#include <inttypes.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>

enum { WIDTH_MAX = 48 /* one long cell does not widen all rows */ };

const char *table_bytes(struct dun_slice object, const char *name, char text[BYTES_SIZE])
{
    double bytes = field_number(object, name);
    bool small = bytes < (1 << 20);
    (void)snprintf(text, BYTES_SIZE, "%.1f %s", bytes / (small ? 1 << 10 : 1 << 20),
                   small ? "KiB" : "MiB");
    return text;
}

void print_json_line(struct json_obj *o)
{
    json_obj_end(o);
    printf("%.*s\n", (int)o->b->len, (const char *)o->b->data);
    dun_buf_deinit(o->b);
}

void table_safe_text(struct dun_buf *out, struct dun_slice json)
{
    for (size_t i = 0; i < json.len;) {
        uint32_t code = 0;
        size_t control = dun_terminal_control_at(dun_slice(json.data + i, json.len - i), &code);
        if (control != 0 && code >= ' ')
            dun_buf_printf(out, "\\u%04x", code);
        else
            dun_buf_byte(out, json.data[i] < ' ' ? ' ' : json.data[i]);
        i += control != 0 ? control : 1;
    }
}

const char *table_prose(struct dun_slice object, const char *name, char out[PROSE_SIZE])
{
    struct dun_buf scratch = {0}, safe = {0};
    struct dun_slice text;
    if (field_string(object, name).len != 0 &&
        json_get_string(field(object, name), &scratch, &text) == DUN_OK)
        table_safe_text(&safe, text);
    safe.len = dun_text_start(dun_buf_view(&safe), PROSE_SIZE - 1).len;
    dun_buf_byte(&safe, '\0');
    (void)snprintf(out, PROSE_SIZE, "%s", (const char *)safe.data);
    dun_buf_deinit(&scratch);
    dun_buf_deinit(&safe);
    return out;
}

const char *table_duration(uint64_t s, char text[DURATION_SIZE])
{
    static const struct {
        uint64_t s, minor_s;
        char unit, minor;
    } units[] = {{86400, 3600, 'd', 'h'}, {3600, 60, 'h', 'm'}, {60, 1, 'm', 's'}};
    (void)snprintf(text, DURATION_SIZE, "%" PRIu64 "s", s);
    for (size_t i = 0; i < DUN_COUNT(units); i++) {
        if (s < units[i].s) continue;
        (void)snprintf(text, DURATION_SIZE, "%" PRIu64 "%c%" PRIu64 "%c", s / units[i].s,
                       units[i].unit, s % units[i].s / units[i].minor_s, units[i].minor);
        break;
    }
    return text;
}

/* In characters, which most scripts print one column wide. */
static size_t width_of(const char *text)
{
    size_t width = 0;
    for (; *text != '\0'; text++)
        width += ((uint8_t)*text & 0xc0) != 0x80;
    return width;
}

void table_add(struct table *t, struct dun_slice json)
{
    size_t at = t->cells.len;
    size_t *widest = &t->widths[t->count++ % t->columns];
    table_safe_text(&t->cells, json.len > 0 ? json : dun_slice_str("-"));
    dun_buf_byte(&t->cells, 0);
    size_t width = width_of((const char *)t->cells.data + at);
    if (width > *widest && width <= WIDTH_MAX) *widest = width;
}

void table_addf(struct table *t, const char *format, ...)
{
    enum { CELL_MAX = 255, CHARACTER_MAX = 4 };
    char text[CELL_MAX + CHARACTER_MAX];
    va_list args;
    va_start(args, format);
    (void)vsnprintf(text, sizeof text, format, args);
    va_end(args);
    table_add(t, dun_text_start(dun_slice_str(text), CELL_MAX));
}

struct table table_begin(const char *heads)
{
    struct table t = {.columns = 1};
    for (const char *p = heads; *p != '\0'; p++)
        t.columns += *p == ' ';
    DUN_ASSERT(t.columns <= TABLE_COLUMNS_MAX);
    for (struct dun_slice rest = dun_slice_str(heads); rest.len > 0;)
        table_add(&t, dun_slice_take(&rest, ' '));
    return t;
}

void table_add_names(struct table *t, struct json_iter names, double total)
{
    struct dun_buf text = {0};
    for (struct json_member m; json_next_item(&names, &m) && m.type == JSON_STRING; total--) {
        if (text.len > 0) dun_buf_byte(&text, ',');
        dun_buf_add(&text, m.value.data + 1, m.value.len - 2);
    }
    if (total > 0) dun_buf_printf(&text, " and %.0f more", total);
    table_add(t, dun_buf_view(&text));
    dun_buf_deinit(&text);
}

void table_end(struct table *t, struct dun_buf *out)
{
    const char *cell = (const char *)t->cells.data;
    DUN_ASSERT(t->count % t->columns == 0);
    for (uint32_t i = 0; i < t->count; i++, cell += strlen(cell) + 1) {
        uint32_t column = i % t->columns;
        size_t width = width_of(cell);
        dun_buf_str(out, cell);
        if (column + 1 == t->columns)
            dun_buf_byte(out, '\n');
        else
            dun_buf_printf(out, "%*s  ",
                           width < t->widths[column] ? (int)(t->widths[column] - width) : 0, "");
    }
    dun_buf_deinit(&t->cells);
}
