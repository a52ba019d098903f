/* tests/fuzz/fuzz_wire.c: packets of the replication plane.
 * Claim: a frame that decodes, written and decoded again, is the same frame. */
#include "cluster/wire.h"
#include "tests/fuzz/fuzz.h"

static bool write_again(struct dun_buf *b, const struct wire_frame *f)
{
    switch (f->type) {
    case WIRE_HELLO: wire_write_hello(b); return true;
    case WIRE_STATE:
    case WIRE_PREPARE:
    case WIRE_PREPARE_OK:
    case WIRE_COMMIT:
    case WIRE_FORWARD:
    case WIRE_REFUSE:
    case WIRE_GET_STATE:
    case WIRE_NEW_STATE:
    case WIRE_CHUNK:
    case WIRE_RETENTION:
    case WIRE_CHUNK_OK: wire_write_frame(b, f->type, f); return true;
    case WIRE_CAST: wire_write_cast(b, f->bytes); return true;
    case WIRE_ROSTER:
    case WIRE_PROPOSAL: wire_write_roster(b, f->type, f, &f->roster); return true;
    case WIRE_INTENT: wire_write_intent(b, f->request, f->from, &f->roster); return true;
    case WIRE_LEVEL: wire_write_level(b, f->request); return true;
    case WIRE_WISH: wire_write_wish(b, (enum wire_wish)f->wish, f->from, &f->roster); return true;
    }
    return false;
}

static void check_same(const struct wire_frame *a, const struct wire_frame *b)
{
    DUN_ASSERT(a->type == b->type && a->group == b->group && a->status == b->status);
    DUN_ASSERT(vsr_view_cmp(a->view, b->view) == 0);
    DUN_ASSERT(vsr_view_cmp(a->log_view, b->log_view) == 0);
    DUN_ASSERT(vsr_view_cmp(a->start_view, b->start_view) == 0);
    DUN_ASSERT(a->head == b->head && a->commit == b->commit && a->start_op == b->start_op);
    DUN_ASSERT(a->first_op == b->first_op);
    DUN_ASSERT(a->request == b->request && a->err == b->err);
    DUN_ASSERT(a->would_vote == b->would_vote && a->works == b->works && a->origin == b->origin);
    DUN_ASSERT(a->restored == b->restored && memcmp(&a->chosen, &b->chosen, sizeof a->chosen) == 0);
    DUN_ASSERT(a->wish == b->wish && a->from == b->from);
    DUN_ASSERT(a->lineage.era == b->lineage.era && a->lineage.op == b->lineage.op);
    bool has_roster = a->type == WIRE_ROSTER || a->type == WIRE_PROPOSAL || a->type == WIRE_WISH ||
                      a->type == WIRE_INTENT;
    DUN_ASSERT(!has_roster || roster_equal(&a->roster, &b->roster));
    DUN_ASSERT(dun_slice_eq(a->bytes, b->bytes) && a->entry_count == b->entry_count);
    for (uint32_t i = 0; i < a->entry_count; i++) {
        DUN_ASSERT(a->entries[i].time_ms == b->entries[i].time_ms);
        DUN_ASSERT(dun_slice_eq(a->entries[i].op, b->entries[i].op));
    }
}

static void check_frame(const struct wire_frame *f, struct dun_slice packet)
{
    struct dun_buf once = {0};
    struct wire_frame *g = dun_malloc(sizeof *g);
    /* A comparison with a member that the reader leaves unset then fails in every run. */
    memset(g, 0x5a, sizeof *g);
    DUN_ASSERT(fuzz_within(f->bytes, packet) && f->entry_count <= WIRE_ENTRIES_MAX);
    for (uint32_t i = 0; i < f->entry_count; i++) {
        DUN_ASSERT(fuzz_within(f->entries[i].op, packet));
        DUN_ASSERT(f->entries[i].op.len <= DUN_OP_MAX);
    }
    DUN_ASSERT(write_again(&once, f));
    struct mp_reader r = mp_reader(dun_buf_view(&once));
    dun_err e = wire_read_frame(&r, g);
    DUN_ASSERT(e == DUN_OK && mp_at_end(&r));
    check_same(f, g);
    dun_free(g);
    dun_buf_deinit(&once);
}

static void check_header(const struct wire_header *h)
{
    struct dun_buf b = {0};
    struct wire_header again;
    wire_write_header(&b, h);
    struct mp_reader r = mp_reader(dun_buf_view(&b));
    dun_err e = wire_read_header(&r, &again);
    DUN_ASSERT(e == DUN_OK && mp_at_end(&r));
    DUN_ASSERT(again.group_count == h->group_count);
    DUN_ASSERT(again.to_boot == h->to_boot && again.order == h->order);
    DUN_ASSERT(again.flags == h->flags && dun_id_equal(again.id, h->id));
    DUN_ASSERT(memcmp(again.heard, h->heard, sizeof h->heard) == 0);
    dun_buf_deinit(&b);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct fuzz_in in = {data, size};
    struct dun_slice packet = fuzz_copy(fuzz_rest(&in));
    struct mp_reader r = mp_reader(packet);
    struct wire_header h;
    struct wire_frame *f = dun_malloc(sizeof *f);
    dun_err e = wire_read_header(&r, &h);
    if (e == DUN_OK) {
        check_header(&h);
        while ((e = wire_read_frame(&r, f)) == DUN_OK)
            check_frame(f, packet);
        DUN_ASSERT(e == DUN_E_MORE ? mp_at_end(&r) : e == DUN_E_MALFORMED);
    }
    dun_free(f);
    fuzz_copy_free(packet);
    return 0;
}
