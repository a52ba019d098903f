/* cluster/retention/refill.c: fetches the old messages that this peer lacks (store/retention/refill.h).
 * A peer refills one group at a time, and asks for one page at a time. So a refill never takes more of a
 * link than one packet. */
#include "cluster/retention/retention.h"

enum {
    AGAIN_MS = 150,
    GIVE_UP_MS = 10000,
    REST_MS = 3000, /* it doubles while a refill is due again at once */
    REST_MS_MAX = 30 * 60 * 1000
};

static uint64_t now_ms(const struct retention *r)
{
    return r->shared->now_ms;
}

void retention_refill_end(struct retention_refill *f)
{
    store_refill_destroy(f->store);
    dun_buf_deinit(&f->sent);
    *f = (struct retention_refill){.id = f->id};
}

static void send(struct retention *r, struct retention_refill *f)
{
    retention_send(r, f->slot, f->group, dun_buf_view(&f->sent));
    f->sent_ms = now_ms(r);
    f->written = outbox_written(&r->shared->outbox, f->slot);
}

static struct dun_buf *begin_frame(struct retention_refill *f, enum retention_frame type)
{
    f->sent.len = 0;
    mp_write_uint(&f->sent, type);
    mp_write_uint(&f->sent, f->id);
    mp_write_uint(&f->sent, f->page);
    return &f->sent;
}

static bool goes_on(const struct retention *r, const struct retention_refill *f)
{
    return f->store != NULL && store_refill_is_valid(f->store) &&
           retention_peer(r, f->slot) != NULL && r->shared->fresh[f->slot] &&
           !vsr_holds_loss(r->groups->at[f->group]) &&
           vsr_waited_ms(r->shared, f->heard_ms) < GIVE_UP_MS;
}

/* ---- the donor ---- */

dun_err retention_refill_asked(struct retention *r, uint32_t from, uint32_t group,
                               struct mp_reader *in)
{
    struct retention_refill *f = &r->others[from]->giving;
    const struct vsr *v = r->groups->at[group];
    uint64_t id = mp_read_uint(in), page = mp_read_uint(in);
    if (page == 0 && (id != f->id || f->store == NULL)) {
        bool wanted[STORE_SHARES] = {0};
        uint64_t era = mp_read_uint(in), op = mp_read_uint(in);
        while (mp_ok(in) && !mp_at_end(in))
            wanted[retention_find(&r->own, mp_read_uint(in))] = true;
        if (!mp_ok(in)) return DUN_E_MALFORMED;
        if (!vsr_works(v) || era != vsr_view(v).era || vsr_commit(v) < op) return DUN_OK;
        retention_refill_end(f);
        *f =
            (struct retention_refill){.store = store_refill_create(r->shared->store, group, wanted),
                                      .slot = from,
                                      .group = group,
                                      .id = id};
    }
    if (id != f->id) return DUN_OK;
    f->heard_ms = now_ms(r);
    if (!goes_on(r, f)) return DUN_OK;
    if (page == f->page) {
        struct dun_buf *b = begin_frame(f, RETENTION_PAGE);
        dun_buf_byte(b, store_refill_write(f->store, b));
        f->page++;
        send(r, f);
    } else if (page + 1 == f->page && outbox_arrived(&r->shared->outbox, from, f->written)) {
        send(r, f);
    }
    return DUN_OK;
}

/* ---- the receiver ---- */

uint32_t retention_refill_donor(const struct retention *r, uint32_t group)
{
    uint32_t donor = REPLICA_NONE;
    for (uint32_t i = 0; i < r->shared->replicas.count; i++) {
        const struct retention_report *last = retention_report(r, i, group);
        if (last == NULL || !last->refill_due || now_ms(r) < last->rest_until_ms ||
            !r->shared->fresh[i])
            continue;
        if (donor == REPLICA_NONE || replica_in(r->shared->hold_less, donor)) donor = i;
    }
    return donor;
}

static void begin(struct retention *r, uint32_t slot, uint32_t group)
{
    struct retention_refill *f = &r->taking;
    const struct vsr *v = r->groups->at[group];
    bool wanted[STORE_NAMESPACES_MAX] = {0};
    /* The donor may still have a refill of this peer's last start. */
    uint64_t id = f->id != 0 ? f->id + 1 : r->local->origin_id;
    *f = (struct retention_refill){.slot = slot, .group = group, .id = id, .heard_ms = now_ms(r)};
    struct dun_buf *b = begin_frame(f, RETENTION_ASK);
    mp_write_uint(b, vsr_view(v).era);
    mp_write_uint(b, vsr_commit(v));
    for (uint32_t ns = 0; ns < r->own.count; ns++) {
        wanted[ns] = r->others[slot]->reports[group].lacks[ns] != 0;
        if (wanted[ns]) mp_write_uint(b, r->own.names[ns]);
    }
    f->store = store_refill_create(r->shared->store, group, wanted);
    send(r, f);
}

static void begin_next(struct retention *r)
{
    r->status.refilling = 0;
    for (uint32_t group = 0; group < r->groups->count; group++) {
        uint32_t donor = retention_refill_donor(r, group);
        if (donor == REPLICA_NONE) continue;
        r->status.refilling++;
        if (r->taking.store == NULL && vsr_works(r->groups->at[group])) begin(r, donor, group);
    }
    if (r->status.refilling != 0 || r->taken == 0) return;
    dun_log(r->shared->log, DUN_LOG_INFO, "history_refilled name=%s messages=%llu", r->local->name,
            (unsigned long long)r->taken);
    if (r->shared->journal != NULL) journal_compact_soon(r->shared->journal);
    r->status.refilled += r->taken;
    r->taken = 0;
}

static void finish(struct retention *r)
{
    struct retention_refill *f = &r->taking;
    struct retention_report *last = &r->others[f->slot]->reports[f->group];
    bool again = last->rest_ms != 0 && now_ms(r) < last->rest_until_ms + last->rest_ms + GIVE_UP_MS;
    last->rest_ms = !again                        ? REST_MS
                    : last->rest_ms < REST_MS_MAX ? 2 * last->rest_ms
                                                  : last->rest_ms;
    last->rest_until_ms = now_ms(r) + last->rest_ms;
    /* The next reports show whether another voter has still more. */
    for (uint32_t i = 0; i < r->shared->replicas.count; i++) {
        last = retention_report(r, i, f->group);
        if (last == NULL) continue;
        last->refill_due = false;
        memset(last->lacks, 0, sizeof last->lacks);
    }
    retention_refill_end(f);
    begin_next(r);
}

dun_err retention_refill_paged(struct retention *r, uint32_t from, struct mp_reader *in)
{
    struct retention_refill *f = &r->taking;
    uint64_t id = mp_read_uint(in), page = mp_read_uint(in);
    if (!mp_ok(in) || mp_at_end(in)) return DUN_E_MALFORMED;
    if (!goes_on(r, f) || from != f->slot || id != f->id || page != f->page) return DUN_OK;
    dun_err e =
        store_refill_read(f->store, dun_slice(in->p, (size_t)(in->end - in->p) - 1), &r->taken);
    if (e != DUN_OK || in->end[-1] == 0) {
        finish(r);
        return e;
    }
    f->page++;
    f->heard_ms = now_ms(r);
    (void)begin_frame(f, RETENTION_ASK);
    send(r, f);
    return DUN_OK;
}

void retention_refill_tick(struct retention *r)
{
    struct retention_refill *f = &r->taking;
    for (uint32_t i = 0; i < REPLICA_SLOTS; i++)
        if (r->others[i] != NULL && !goes_on(r, &r->others[i]->giving))
            retention_refill_end(&r->others[i]->giving);
    if (!goes_on(r, f)) {
        retention_refill_end(f);
        begin_next(r);
    } else if (now_ms(r) - f->sent_ms >= AGAIN_MS) {
        send(r, f);
    }
}
