/* transport/presence/delegate.c: see the header. */
#include "transport/presence/delegate.h"

#include "base/alloc.h"
#include "transport/codec/utf8.h"
#include "transport/presence/control.h"

enum {
    PIECE_BYTES = 32 * 1024,
    PIECES_PER_MS = 8,
    QUEUE_BYTES_MAX = 64 << 20 /* an edge whose result does not fit asks again */
};
_Static_assert(PIECE_BYTES + CONTROL_MAX + 64 <= (int)DUN_PACKET_SOFT_MAX, "a piece fits");

struct transfer {
    struct dun_slist_node node;
    struct delegator to;
    struct dun_blob *result;
    size_t sent;
    enum query_kind kind;
    size_t subject_len;
    uint8_t subject[];
};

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
    bool valid = a.node_count == count && mp_at_end(&r) && rows_ok(a.rows);
    if (valid) encode(&a, out);
    dun_free(nodes);
    return valid;
}

/* ---- sending ---- */

/* Returns the offset of the next piece. */
static size_t send_piece(struct hub *h, const struct delegator *to, const struct query_subject *q,
                         struct dun_slice result, size_t offset)
{
    struct dun_buf b = {0};
    size_t len = result.len - offset < PIECE_BYTES ? result.len - offset : PIECE_BYTES;
    bus_begin(&b, BUS_RESULT);
    mp_write_uint(&b, to->worker);
    mp_write_uint(&b, to->number);
    mp_write_uint(&b, q->kind);
    mp_write_bytes(&b, q->text);
    mp_write_uint(&b, result.len);
    mp_write_uint(&b, offset);
    mp_write_bytes(&b, dun_slice(result.data + offset, len));
    bus_cast(h, to->edge, &b);
    dun_buf_deinit(&b);
    return offset + len;
}

void delegate_send(struct hub *h, struct delegate_queue *queue, const struct delegator *to,
                   const struct query_subject *q, struct dun_blob *result)
{
    struct dun_slice bytes = result == NULL ? dun_slice("", 0) : dun_blob_slice(result);
    if (bytes.len > PIECE_BYTES && queue->bytes + bytes.len > QUEUE_BYTES_MAX) return;
    size_t sent = send_piece(h, to, q, bytes, 0);
    if (sent == bytes.len) return;
    struct transfer *t = dun_malloc(sizeof *t + q->text.len);
    *t = (struct transfer){.to = *to,
                           .result = dun_blob_ref(result),
                           .sent = sent,
                           .kind = q->kind,
                           .subject_len = q->text.len};
    if (q->text.len > 0) memcpy(t->subject, q->text.data, q->text.len);
    dun_slist_append(&queue->transfers, &t->node);
    queue->bytes += bytes.len;
}

static void end_transfer(struct delegate_queue *queue, struct transfer *t)
{
    queue->bytes -= t->result->len;
    dun_blob_unref(t->result);
    dun_free(t);
}

bool delegate_flush(struct hub *h, struct delegate_queue *queue)
{
    struct dun_slist served = {0};
    if (dun_slist_empty(&queue->transfers)) return false;
    if (queue->sent_ms == h->now_ms) return true;
    queue->sent_ms = h->now_ms;
    for (uint32_t i = 0; i < PIECES_PER_MS && !dun_slist_empty(&queue->transfers); i++) {
        struct transfer *t = DUN_CONTAINER(dun_slist_pop(&queue->transfers), struct transfer, node);
        struct query_subject q = {.kind = t->kind, .text = dun_slice(t->subject, t->subject_len)};
        t->sent = send_piece(h, &t->to, &q, dun_blob_slice(t->result), t->sent);
        if (t->sent == t->result->len)
            end_transfer(queue, t);
        else
            dun_slist_append(&served, &t->node);
    }
    for (struct dun_slist_node *n; (n = dun_slist_pop(&served)) != NULL;)
        dun_slist_append(&queue->transfers, n);
    return !dun_slist_empty(&queue->transfers);
}

void delegate_deinit(struct delegate_queue *queue)
{
    for (struct dun_slist_node *n; (n = dun_slist_pop(&queue->transfers)) != NULL;)
        end_transfer(queue, DUN_CONTAINER(n, struct transfer, node));
}
