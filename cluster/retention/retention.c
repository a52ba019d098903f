/* cluster/retention/retention.c: hands events to the files of this folder; see the header. */
#include "cluster/retention/retention.h"

#include "base/alloc.h"
#include "cluster/rules.h"

/* A refill that is due so soon after a start or a correction is for more than a small difference. */
enum { CORRECTED_MS = 10000 };

static void forget_peer(struct retention *r, uint32_t slot)
{
    struct retention_peer *p = r->others[slot];
    if (p == NULL) return;
    retention_refill_end(&p->giving);
    for (uint32_t group = 0; group < r->groups->count; group++)
        dun_blob_unref(p->reports[group].bytes);
    dun_free(p);
    r->others[slot] = NULL;
}

void retention_clear(struct retention *r)
{
    retention_refill_end(&r->taking);
    for (uint32_t slot = 0; slot < REPLICA_SLOTS; slot++)
        forget_peer(r, slot);
    r->status = (struct retention_status){.refilled = r->status.refilled};
    r->local->state.holds_less = false;
}

static void compare(struct retention *r)
{
    const char *before = r->status.setting;
    retention_settings_compare(r);
    bool less = r->status.setting != NULL ||
                (r->status.refilling != 0 && r->shared->now_ms - r->less_ms < CORRECTED_MS);
    if (less || !r->groups->recovered) r->less_ms = r->shared->now_ms;
    if (r->status.setting != NULL && before == NULL && groups_self_votes(r->groups))
        dun_log(r->shared->log, DUN_LOG_WARN,
                "keeps_less name=%s setting=%s why=\"the other voters keep more history\" "
                "remedy=\"give all voters the same value\"",
                r->local->name, r->status.setting);
    less = RULE_IF(SMALLER_VOTER_SAYS_SO, less);
    replica_put(&r->shared->hold_less, r->shared->replicas.self, less);
    if (r->local->state.holds_less == less) return;
    r->local->state.holds_less = less;
    members_announce(r->peers);
}

void retention_tick(struct retention *r)
{
    retention_settings_announce(r);
    compare(r);
}

dun_err retention_receive(struct retention *r, uint32_t from, const struct wire_frame *f)
{
    struct mp_reader in = mp_reader(f->bytes);
    if (retention_peer(r, from) == NULL) {
        forget_peer(r, from);
        r->others[from] = dun_calloc(1, sizeof(struct retention_peer) +
                                            r->groups->count * sizeof(struct retention_report));
        r->others[from]->tag = r->shared->replicas.tags[from];
    }
    switch (mp_read_uint(&in)) {
    case RETENTION_SETTINGS: {
        dun_err e = retention_settings_receive(r->others[from], &in);
        if (r->own.count != 0) compare(r);
        return e;
    }
    case RETENTION_REPORT:
        return retention_report_receive(r, from, f->group,
                                        dun_slice(in.p, (size_t)(in.end - in.p)));
    case RETENTION_ASK: return retention_refill_asked(r, from, f->group, &in);
    case RETENTION_PAGE: return retention_refill_paged(r, from, &in);
    default: return DUN_E_MALFORMED;
    }
}
