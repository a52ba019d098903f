/* cluster/voters/plan.c: see the header. */
#include "cluster/voters/plan.h"

#include "base/assert.h"
#include "cluster/rules.h"

/* How many of the voters with a known storage have at least @mode: 0 none, 1 some, 2 most, 3 all. */
static int share_with(struct storage_tally t, uint32_t mode)
{
    uint32_t known = 0, count = 0;
    for (uint32_t m = STORAGE_MEMORY; m <= STORAGE_ALWAYS; m++) {
        known += t.of[m];
        if (m >= mode) count += t.of[m];
    }
    return count == 0 ? 0 : 1 + (2 * count > known) + (count == known);
}

bool storage_weakens(struct storage_tally before, struct storage_tally after)
{
    if (share_with(after, STORAGE_MEMORY) == 0 || !RULE(STORAGE_COUNTS)) return false;
    return share_with(after, STORAGE_BACKGROUND) < share_with(before, STORAGE_BACKGROUND) ||
           share_with(after, STORAGE_ALWAYS) < share_with(before, STORAGE_ALWAYS);
}

/* A set of voters that is being put together. */
struct draft {
    const struct plan_peer *at[DUN_VOTERS_MAX];
    uint32_t count;
    struct storage_tally before, storage;
};

static struct draft with(struct draft d, const struct plan_peer *p)
{
    DUN_ASSERT(d.count < DUN_VOTERS_MAX);
    d.at[d.count++] = p;
    d.storage.of[p->storage]++;
    return d;
}

static struct draft without(struct draft d, uint32_t k)
{
    d.storage.of[d.at[k]->storage]--;
    d.at[k] = d.at[--d.count];
    return d;
}

static bool keeps_storage(struct draft d)
{
    return !storage_weakens(d.before, d.storage);
}

static uint32_t count_in_zone(const struct draft *d, const struct plan_peer *p)
{
    uint32_t count = 0;
    for (uint32_t k = 0; k < d->count; k++)
        count += d->at[k]->presence != PLAN_GONE && dun_slice_eq(d->at[k]->zone, p->zone);
    return count;
}

static struct roster names_of(struct draft d)
{
    struct roster names = {0};
    for (uint32_t k = 0; k < d.count; k++)
        roster_add(&names, d.at[k]->name, (struct dun_id){0, 0});
    return names;
}

static bool is_better(const struct draft *d, const struct plan_peer *a, const struct plan_peer *b)
{
    uint32_t beside_a = count_in_zone(d, a), beside_b = count_in_zone(d, b);
    if (a->failed_ms != b->failed_ms) return a->failed_ms < b->failed_ms;
    if (a->dismissed != b->dismissed) return b->dismissed;
    /* Zones come first: a lost zone can stop the cluster, but a small voter costs the others nothing. */
    if (beside_a != beside_b) return beside_a < beside_b;
    return a->smaller != b->smaller ? b->smaller : strcmp(a->name, b->name) < 0;
}

/* Only an empty seat is worth another try with a candidate that has failed. */
static bool may_join(const struct draft *d, const struct plan_peer *p, enum change_cause cause)
{
    for (uint32_t k = 0; k < d->count; k++)
        if (d->at[k] == p) return false;
    return (cause == CAUSE_REPLACE || p->failed_ms == 0) &&
           (cause != CAUSE_ZONES || p->zone.len != 0) && keeps_storage(with(*d, p));
}

/* Returns NULL if none fits. */
static const struct plan_peer *best_candidate(const struct plan_input *in, const struct draft *d,
                                              enum change_cause cause)
{
    const struct plan_peer *best = NULL;
    for (uint32_t i = 0; i < in->candidate_count; i++) {
        const struct plan_peer *p = &in->candidates[i];
        if (p->dismissed && cause == CAUSE_REPLACE && !in->takes_dismissed) continue;
        if (may_join(d, p, cause) && (best == NULL || is_better(d, p, best))) best = p;
    }
    return best;
}

static struct draft grown(const struct plan_input *in, struct draft d)
{
    for (const struct plan_peer *p;
         d.count < in->wanted && (p = best_candidate(in, &d, CAUSE_COUNT)) != NULL;)
        d = with(d, p);
    return d;
}

static struct draft shrunk(const struct plan_input *in, struct draft d)
{
    while (d.count > in->wanted) {
        uint32_t worst = 0;
        for (uint32_t k = 1; k < d.count; k++) {
            const struct plan_peer *a = d.at[worst], *b = d.at[k];
            if (a->storage != b->storage ? a->storage > b->storage : is_better(&d, a, b)) worst = k;
        }
        d = without(d, worst);
    }
    return d;
}

/* Gives one seat to a candidate: that of a voter that is gone, or one of the fullest zone. */
static struct plan swap_one(const struct plan_input *in, struct draft now, enum change_cause cause)
{
    struct plan plan = {.cause = cause};
    uint32_t fullest = 0;
    for (uint32_t k = now.count; k-- > 0;) {
        const struct plan_peer *old = now.at[k];
        struct draft rest = without(now, k);
        uint32_t beside = count_in_zone(&rest, old);
        if (cause == CAUSE_REPLACE ? old->presence != PLAN_GONE
                                   : old->zone.len == 0 || beside <= fullest)
            continue;
        const struct plan_peer *p = best_candidate(in, &rest, cause);
        if (p == NULL || (cause == CAUSE_ZONES && count_in_zone(&rest, p) >= beside)) continue;
        plan.names = names_of(with(rest, p));
        fullest = beside;
    }
    return plan;
}

struct plan plan_next(const struct plan_input *in)
{
    DUN_ASSERT(in->wanted != 0 && in->wanted <= DUN_VOTERS_MAX);
    struct draft now = {0};
    bool all_present = true;
    for (uint32_t k = 0; k < in->voter_count; k++) {
        now = with(now, &in->voters[k]);
        all_present &= in->voters[k].presence == PLAN_PRESENT;
    }
    now.before = now.storage;
    if (!all_present) return swap_one(in, now, CAUSE_REPLACE);
    struct draft resized = shrunk(in, grown(in, now));
    if (now.count != in->wanted && resized.count == in->wanted)
        return (struct plan){names_of(resized), CAUSE_COUNT};
    return in->evens_zones ? swap_one(in, now, CAUSE_ZONES) : (struct plan){0};
}

struct roster plan_founders(const struct plan_peer *candidates, uint32_t count, uint32_t wanted)
{
    const struct plan_input in = {
        .candidates = candidates, .candidate_count = count, .wanted = wanted};
    return names_of(grown(&in, (struct draft){0}));
}
