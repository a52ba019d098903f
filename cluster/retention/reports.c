/* cluster/retention/reports.c: what each voter holds of a group, and what it can spare.
 * A report that is late or lost only delays a DROP, because a channel's last publish never gets older. */
#include "cluster/retention/retention.h"

#include "cluster/rules.h"

enum { LACKS_REPORTS = 2 /* in a row; a single one may have been long on its way */ };

struct head {
    uint64_t era, op, clock_ms, key_window_ms;
    uint64_t names; /* see sum_of_names() */
};

struct row {
    uint64_t name;
    struct store_horizon horizon;
    struct store_holding holding;
};

/* A report makes sense only with the list of the namespaces that its sender knew. */
static uint32_t sum_of_names(const struct retention_settings *s)
{
    uint64_t sum = 0;
    for (uint32_t ns = 0; ns < s->count; ns++)
        sum += s->names[ns];
    return (uint32_t)sum;
}

static struct head read_head(struct mp_reader *in)
{
    struct head h = {.era = mp_read_uint(in)};
    h.op = mp_read_uint(in);
    h.clock_ms = mp_read_uint(in);
    h.key_window_ms = mp_read_uint(in);
    h.names = mp_read_uint(in);
    return h;
}

static bool read_row(struct mp_reader *in, struct row *out)
{
    if (mp_at_end(in)) return false;
    out->name = mp_read_uint(in);
    out->horizon.bare_ms = mp_read_uint(in);
    out->horizon.used_ms = mp_read_uint(in);
    out->holding.messages = mp_read_uint(in);
    out->holding.bytes = mp_read_uint(in);
    return mp_ok(in);
}

static void begin_own_pass(const struct retention *r, uint32_t group, struct store_idle *pass)
{
    bool whole = retention_refill_donor(r, group) == REPLICA_NONE;
    store_idle_begin(pass, r->shared->store, group, vsr_clock(r->groups->at[group]), whole);
}

void retention_report_send(struct retention *r, uint32_t group)
{
    const struct vsr *v = r->groups->at[group];
    const struct store *store = r->shared->store;
    struct store_idle pass;
    if (!vsr_is_member(v) || !vsr_works(v) || store_group_is_empty(store, group)) return;
    begin_own_pass(r, group, &pass);
    struct dun_buf *b = local_scratch(r->local);
    const uint64_t head[] = {RETENTION_REPORT,   vsr_view(v).era,
                             vsr_commit(v),      store_group_clock(store, group),
                             pass.key_window_ms, sum_of_names(&r->own)};
    for (size_t i = 0; i < DUN_COUNT(head); i++)
        mp_write_uint(b, head[i]);
    for (uint32_t index = 0; index <= r->own.count; index++) {
        uint32_t ns = index < r->own.count ? index : STORE_NS_NONE;
        struct store_holding h = store_holding(store, group, ns);
        if (h.channels == 0 && ns != STORE_NS_NONE) continue;
        const uint64_t row[] = {ns == STORE_NS_NONE ? 0 : r->own.names[ns],
                                pass.horizons[ns].bare_ms, pass.horizons[ns].used_ms, h.messages,
                                h.bytes};
        for (size_t i = 0; i < DUN_COUNT(row); i++)
            mp_write_uint(b, row[i]);
    }
    retention_send_to_all(r, group, dun_buf_view(b));
}

/* Would our settings keep all that @theirs do of our namespace @ns? */
static bool keeps_as_much(const struct retention *r, uint32_t ns,
                          const struct retention_settings *theirs)
{
    uint32_t at = retention_find(theirs, r->own.names[ns]);
    const uint64_t *own = r->own.options[ns];
    return at != STORE_NS_NONE && own[RETENTION_KNOWN] != 0 &&
           own[RETENTION_SIZE] >= theirs->options[at][RETENTION_SIZE] &&
           own[RETENTION_TTL] >= theirs->options[at][RETENTION_TTL];
}

dun_err retention_report_receive(struct retention *r, uint32_t from, uint32_t group,
                                 struct dun_slice bytes)
{
    struct retention_peer *p = r->others[from];
    struct retention_report *last = &p->reports[group];
    const struct store *store = r->shared->store;
    const struct vsr *v = r->groups->at[group];
    uint8_t lacks[STORE_NAMESPACES_MAX] = {0};
    struct mp_reader in = mp_reader(bytes);
    struct head head = read_head(&in);
    bool comparable = vsr_works(v) && head.era == vsr_view(v).era;
    last->refill_due = false;
    for (struct row row = {.holding.op = head.op}; read_row(&in, &row);) {
        uint32_t ns = retention_find(&r->own, row.name);
        if (!comparable || ns == STORE_NS_NONE || !keeps_as_much(r, ns, &p->settings) ||
            !store_refill_is_due(store, group, ns, &row.holding))
            continue;
        /* The refills of other groups may take the room, but this group needs its share of it too. */
        if (last->lacks[ns] == LACKS_REPORTS)
            lacks[ns] = LACKS_REPORTS;
        else if (store_refill_has_room(store, group, ns, &row.holding))
            lacks[ns] = last->lacks[ns] + 1;
        last->refill_due |= RULE_IF(LACK_IS_REFILLED, lacks[ns] == LACKS_REPORTS);
    }
    memcpy(last->lacks, lacks, sizeof lacks);
    dun_blob_set(&last->bytes, mp_ok(&in) ? bytes : dun_slice("", 0));
    last->at_ms = r->shared->now_ms;
    last->boot = r->shared->boots[from];
    return mp_ok(&in) ? DUN_OK : DUN_E_MALFORMED;
}

static void lower(struct store_horizon *h, struct store_horizon to)
{
    if (to.bare_ms < h->bare_ms) h->bare_ms = to.bare_ms;
    if (to.used_ms < h->used_ms) h->used_ms = to.used_ms;
}

/* Translates the rows of a report to our namespaces. Either peer may know some that the other does not. */
static void read_horizons(const struct retention *r, const struct retention_settings *theirs,
                          struct mp_reader *in, uint64_t clock_ms,
                          struct store_horizon out[STORE_SHARES])
{
    struct store_horizon unknown = {0}, *unknown_to_us = &out[STORE_NS_NONE];
    *unknown_to_us = (struct store_horizon){UINT64_MAX, UINT64_MAX};
    for (struct row row; read_row(in, &row);) {
        uint32_t ns = retention_find(&r->own, row.name);
        if (row.name == 0) unknown = row.horizon;
        if (ns == STORE_NS_NONE)
            lower(unknown_to_us, row.horizon);
        else
            out[ns] = row.horizon;
    }
    uint32_t common = 0;
    for (uint32_t ns = 0; ns < r->own.count; ns++) {
        if (retention_find(theirs, r->own.names[ns]) == STORE_NS_NONE)
            out[ns] = unknown;
        else
            common++;
    }
    /* A namespace has no row until the sender has applied its first publish. */
    lower(unknown_to_us,
          common < theirs->count ? (struct store_horizon){clock_ms, clock_ms} : unknown);
}

void retention_begin_pass(const struct retention *r, uint32_t group, struct store_idle *pass)
{
    const struct vsr *v = r->groups->at[group];
    uint32_t quorum = vsr_roster(v)->quorum, count = 1;
    begin_own_pass(r, group, pass);
    pass->unapplied = vsr_head(v) != vsr_commit(v);
    pass->alone = !RULE_IF(MAJORITY_DECIDES_DROP, quorum > 1);
    if (pass->alone) return;
    struct store_horizon all[DUN_VOTERS_MAX][STORE_SHARES] = {0};
    uint64_t early_ms[DUN_VOTERS_MAX] = {DUN_IDEMPOTENCY_TTL_MS - pass->key_window_ms};
    memcpy(all[0], pass->horizons, sizeof all[0]);
    for (uint32_t i = 0; i < r->shared->replicas.count && count < DUN_VOTERS_MAX; i++) {
        const struct retention_report *last = retention_report(r, i, group);
        if (last == NULL || !replica_in(vsr_members(v), i)) continue;
        struct mp_reader in = mp_reader(dun_blob_slice(last->bytes));
        struct head head = read_head(&in);
        if (head.era != vsr_view(v).era || head.key_window_ms > DUN_IDEMPOTENCY_TTL_MS ||
            head.names != sum_of_names(&r->others[i]->settings))
            continue;
        early_ms[count] = DUN_IDEMPOTENCY_TTL_MS - head.key_window_ms;
        read_horizons(r, &r->others[i]->settings, &in, head.clock_ms, all[count++]);
    }
    pass->key_window_ms = DUN_IDEMPOTENCY_TTL_MS - retention_reached_by(early_ms, count, quorum);
    for (uint32_t ns = 0; ns < STORE_SHARES; ns++) {
        uint64_t bare_ms[DUN_VOTERS_MAX], used_ms[DUN_VOTERS_MAX];
        for (uint32_t i = 0; i < count; i++) {
            bare_ms[i] = all[i][ns].bare_ms;
            used_ms[i] = all[i][ns].used_ms;
        }
        pass->horizons[ns] = (struct store_horizon){retention_reached_by(bare_ms, count, quorum),
                                                    retention_reached_by(used_ms, count, quorum)};
    }
}
