/* transport/presence/delegate.c: see the header. */
#include "transport/presence/delegate.h"

#include "base/alloc.h"
#include "transport/codec/utf8.h"
#include "transport/presence/control.h"
#include "transport/presence/reply.h"

enum { PIECE_BYTES = 8 * 1024 };
_Static_assert(PIECE_BYTES + CONTROL_MAX + 64 <= (int)DUN_PACKET_SOFT_MAX, "a piece fits");

/* ---- the format ---- */

void delegate_encode(const struct query_answer *a, struct dun_buf *out)
{
    mp_write_bool(out, a->partial);
    mp_write_uint(out, a->clients);
    mp_write_uint(out, a->users);
    mp_write_bytes(out, a->rows);
    mp_write_uint(out, a->node_count);
    for (const struct query_node *n = a->nodes; n != NULL && n < a->nodes + a->node_count; n++) {
        mp_write_bytes(out, n->name);
        mp_write_bytes(out, n->version);
        mp_write_uint(out, n->clients);
        mp_write_uint(out, n->users);
        mp_write_uint(out, n->channels);
        mp_write_uint(out, n->subs);
        mp_write_uint(out, n->uptime_s);
    }
    if (query_is_sample(a->kind)) mp_write_uint(out, a->omitted);
}

static bool read_node(struct mp_reader *r, struct query_node *n)
{
    n->name = mp_read_bytes(r, DUN_NAME_MAX);
    n->version = mp_read_bytes(r, QUERY_VERSION_MAX);
    n->clients = mp_read_uint(r);
    n->users = mp_read_uint(r);
    n->channels = mp_read_uint(r);
    n->subs = mp_read_uint(r);
    n->uptime_s = mp_read_uint(r);
    return mp_ok(r) && utf8_valid(n->name) && utf8_valid(n->version);
}

static bool rows_ok(struct dun_slice rows)
{
    struct hub_client row;
    while (row_next_client(&rows, &row))
        if (!row_client_ok(&row)) return false;
    return rows.len == 0;
}

bool delegate_recode(struct dun_slice result, enum query_kind kind, query_encode_fn encode,
                     struct dun_buf *out)
{
    struct mp_reader r = mp_reader(result);
    struct query_answer a = {.kind = kind};
    a.partial = mp_read_bool(&r);
    a.clients = mp_read_uint(&r);
    a.users = mp_read_uint(&r);
    a.rows = mp_read_bytes(&r, QUERY_LIST_MAX);
    uint64_t count = mp_read_uint(&r);
    if (count > DUN_PEERS_MAX) return false;
    struct query_node *nodes = dun_calloc(count + 1, sizeof *nodes);
    while (a.node_count < count && read_node(&r, &nodes[a.node_count]))
        a.node_count++;
    a.nodes = nodes;
    if (query_is_sample(kind)) a.omitted = mp_read_uint(&r);
    bool valid = a.node_count == count && mp_at_end(&r) && rows_ok(a.rows);
    if (valid) encode(&a, out);
    dun_free(nodes);
    return valid;
}

/* ---- sending ---- */

struct dun_blob *delegate_split(const struct dun_blob *result)
{
    struct dun_slice bytes = result == NULL ? dun_slice("", 0) : dun_blob_slice(result);
    struct dun_buf pieces = {0}, piece = {0};
    size_t offset = 0;
    do {
        size_t len = bytes.len - offset < PIECE_BYTES ? bytes.len - offset : PIECE_BYTES;
        piece.len = 0;
        mp_write_uint(&piece, bytes.len);
        mp_write_uint(&piece, offset);
        mp_write_bytes(&piece, dun_slice(bytes.data + offset, len));
        mp_write_bytes(&pieces, dun_buf_view(&piece));
        offset += len;
    } while (offset < bytes.len);
    struct dun_blob *blob = dun_blob_copy(pieces.data, pieces.len);
    dun_buf_deinit(&piece);
    dun_buf_deinit(&pieces);
    return blob;
}

static void write_head(struct dun_buf *b, enum bus_type type, const struct delegator *to,
                       const struct query_subject *q)
{
    bus_begin(b, type);
    mp_write_uint(b, to->worker);
    mp_write_uint(b, to->number);
    mp_write_uint(b, q->kind);
    mp_write_bytes(b, q->text);
}

void delegate_send(struct hub *h, const struct delegator *to, const struct query_subject *q,
                   struct dun_blob *pieces)
{
    struct dun_buf head = {0};
    write_head(&head, BUS_RESULT, to, q);
    reply_send(h, to->edge, to->node.hash, dun_buf_view(&head), pieces);
    dun_buf_deinit(&head);
}

void delegate_send_pending(struct hub *h, const struct delegator *to, const struct query_subject *q)
{
    struct dun_buf b = {0};
    write_head(&b, BUS_PENDING, to, q);
    bus_cast(h, to->edge, &b);
    dun_buf_deinit(&b);
}
