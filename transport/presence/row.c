/* transport/presence/row.c: see the header. */
#include "transport/presence/row.h"

#include "transport/codec/json.h"
#include "transport/codec/utf8.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

enum { TEXT_MAX = DUN_TOKEN_MAX, U64_TEXT_MAX = 21 };

/* ---- clients ---- */

void row_write_client(struct dun_buf *b, const struct hub_client *c)
{
    mp_write_bytes(b, c->user);
    mp_write_bytes(b, c->id);
    mp_write_bytes(b, c->conn_info);
    mp_write_bytes(b, c->chan_info);
}

struct hub_client row_read_client(struct mp_reader *r)
{
    struct hub_client c;
    c.user = mp_read_bytes(r, TEXT_MAX);
    c.id = mp_read_bytes(r, HUB_CLIENT_ID_MAX);
    c.conn_info = mp_read_bytes(r, TEXT_MAX);
    c.chan_info = mp_read_bytes(r, TEXT_MAX);
    return c;
}

bool row_client_ok(const struct hub_client *c)
{
    return (c->conn_info.len == 0 || json_check(c->conn_info) == DUN_OK) &&
           (c->chan_info.len == 0 || json_check(c->chan_info) == DUN_OK) && utf8_valid(c->user) &&
           utf8_valid(c->id);
}

bool row_next_client(struct dun_slice *rows, struct hub_client *out)
{
    struct mp_reader r = mp_reader(*rows);
    if (rows->len == 0) return false;
    *out = row_read_client(&r);
    if (!mp_ok(&r)) return false;
    *rows = dun_slice(r.p, (size_t)(r.end - r.p));
    return true;
}

bool row_list_ok(struct dun_slice rows, uint64_t count)
{
    struct hub_client c;
    uint64_t valid = 0;
    while (row_next_client(&rows, &c) && row_client_ok(&c))
        valid++;
    return rows.len == 0 && valid == count;
}

/* ---- other rows ----
 * On the wire they have the layout of a client: text, text, JSON, JSON. */

void row_write_channel(struct dun_buf *b, const struct row_channel *row)
{
    char count[U64_TEXT_MAX];
    (void)snprintf(count, sizeof count, "%" PRIu64, row->subscribers);
    row_write_client(b, &(struct hub_client){.user = row->name,
                                             .conn_info = row->history,
                                             .chan_info = dun_slice_str(count)});
}

bool row_next_channel(struct dun_slice *rows, struct row_channel *out)
{
    for (struct hub_client wire; row_next_client(rows, &wire);) {
        out->name = wire.user;
        out->history = wire.conn_info;
        if (json_get_u64(wire.chan_info, &out->subscribers) == DUN_OK) return true;
    }
    return false;
}

static int by_name(const void *a, const void *b)
{
    struct dun_slice x = ((const struct row_channel *)a)->name;
    struct dun_slice y = ((const struct row_channel *)b)->name;
    int order = memcmp(x.data, y.data, x.len < y.len ? x.len : y.len);
    return order != 0 ? order : (x.len > y.len) - (x.len < y.len);
}

uint32_t row_merge_channels(struct dun_buf *rows)
{
    struct dun_buf all = {0}, merged = {0};
    struct dun_slice list = dun_buf_view(rows);
    uint32_t left = 0;
    for (struct row_channel row; row_next_channel(&list, &row);)
        dun_buf_add(&all, &row, sizeof row);
    struct row_channel *at = (void *)all.data;
    size_t count = all.len / sizeof *at;
    if (count > 0) qsort(at, count, sizeof *at, by_name);
    for (size_t i = 0; i < count; i++) {
        if (i + 1 < count && dun_slice_eq(at[i].name, at[i + 1].name)) {
            at[i + 1].subscribers += at[i].subscribers;
            if (at[i].history.len > 0) at[i + 1].history = at[i].history;
            continue;
        }
        row_write_channel(&merged, &at[i]);
        left++;
    }
    dun_buf_deinit(&all);
    dun_buf_deinit(rows);
    *rows = merged;
    return left;
}

void row_write_connection(struct dun_buf *b, const struct row_connection *row)
{
    row_write_client(b, &(struct hub_client){row->user, row->id, row->conn_info, row->state});
}

bool row_next_connection(struct dun_slice *rows, struct row_connection *out)
{
    struct hub_client wire;
    if (!row_next_client(rows, &wire)) return false;
    *out = (struct row_connection){wire.user, wire.id, wire.conn_info, wire.chan_info};
    return true;
}
