/* cluster/vsr/vsr_disk.c: a group in the data directory (store/journal/journal.h).
 * The group works in memory as without one, and this file tells the journal what has changed. What
 * waits for the disk is only what the group reports:
 * (1) An operation is acknowledged, or counted as our copy, only once it is synced. Only a primary
 *     sends it earlier (vsr_normal.c).
 * (2) After any other change the group is silent until that is synced. The node's heartbeats go on,
 *     and the group still applies what others report as committed.
 * (3) With store.sync: background, only the SEAL that removes this member waits like that.
 *
 * Its state, in msgpack: view, log_view, lineage (two numbers each), whether it is a seed, and
 * [name, id, id, ...] of its members; in format 2 then true, if it has found a loss. In format 3
 * that flag, even if false, may be followed by the views of `chosen`. Empty: it has no state, and
 * has promised nothing.
 * No release uses the lineage of a seed. So a restored one has era 0 and its enum vsr_restore there,
 * which works in every format, and therefore for a backup of any age. */
#include "cluster/vsr/vsr_internal.h"

#include "base/assert.h"
#include "base/name.h"
#include "store/journal/journal_rules.h"

enum { SEAT_FIELDS = 3 };

struct kept_state {
    struct vsr_view view, log_view;
    struct wire_choice chosen;
    struct wire_lineage lineage;
    bool seed, loss;
    struct roster roster;
};

static bool keeps_loss(const struct vsr *v)
{
    return v->loss != VSR_LOSS_NONE;
}

static bool keeps_chosen(const struct vsr *v)
{
    return v->chosen.view.era != 0;
}

static void write_state(const struct vsr *v, struct dun_buf *b)
{
    struct wire_lineage lineage =
        v->restore != VSR_RESTORE_NONE ? (struct wire_lineage){0, v->restore} : v->lineage;
    const uint64_t numbers[] = {v->view.era,     v->view.num, v->log_view.era,
                                v->log_view.num, lineage.era, lineage.op};
    uint32_t count = vsr_has_memory(v) ? v->roster.count : 0;
    if (v->view.era == 0) return;
    for (size_t i = 0; i < DUN_COUNT(numbers); i++)
        mp_write_uint(b, numbers[i]);
    mp_write_bool(b, v->seed);
    mp_write_array(b, SEAT_FIELDS * count);
    for (uint32_t k = 0; k < count; k++) {
        mp_write_bytes(b, dun_slice_str(v->roster.names[k]));
        mp_write_uint(b, v->roster.ids[k].hi);
        mp_write_uint(b, v->roster.ids[k].lo);
    }
    if (keeps_loss(v) || keeps_chosen(v)) mp_write_bool(b, keeps_loss(v));
    if (!keeps_chosen(v)) return;
    mp_write_uint(b, v->chosen.view.era);
    mp_write_uint(b, v->chosen.view.num);
    mp_write_uint(b, v->chosen.inherited.era);
    mp_write_uint(b, v->chosen.inherited.num);
}

static struct vsr_view read_view(struct mp_reader *r)
{
    struct vsr_view view = {.era = mp_read_uint(r)};
    view.num = mp_read_uint(r);
    r->failed |= !vsr_view_in_range(view);
    return view;
}

static bool read_state(struct dun_slice bytes, struct kept_state *out)
{
    struct mp_reader r = mp_reader(bytes);
    *out = (struct kept_state){0};
    if (bytes.len == 0) return true;
    out->view = read_view(&r);
    out->log_view = read_view(&r);
    out->lineage.era = mp_read_uint(&r);
    out->lineage.op = mp_read_uint(&r);
    out->seed = mp_read_bool(&r);
    uint32_t fields = mp_read_array(&r, SEAT_FIELDS * DUN_VOTERS_MAX);
    for (uint32_t i = 0; i < fields; i += SEAT_FIELDS) {
        char name[DUN_NAME_MAX + 1] = "";
        struct dun_slice text = mp_read_bytes(&r, DUN_NAME_MAX);
        struct dun_id id = {.hi = mp_read_uint(&r)};
        id.lo = mp_read_uint(&r);
        if (!dun_name_copy(text, name)) return false;
        if (roster_has(&out->roster, name)) return false;
        roster_add(&out->roster, name, id);
    }
    out->loss = mp_ok(&r) && !mp_at_end(&r) && mp_read_bool(&r);
    if (mp_ok(&r) && !mp_at_end(&r)) {
        out->chosen.view.era = mp_read_uint(&r);
        out->chosen.view.num = mp_read_uint(&r);
    }
    if (mp_ok(&r) && !mp_at_end(&r)) {
        out->chosen.inherited.era = mp_read_uint(&r);
        out->chosen.inherited.num = mp_read_uint(&r);
    }
    return mp_at_end(&r) && (out->log_view.era == 0) == (fields == 0) &&
           vsr_view_cmp(out->log_view, out->view) <= 0;
}

/* The rest of the state changes only with one of these. */
static bool state_is_noted(const struct vsr *v)
{
    return vsr_view_cmp(v->noted.view, v->view) == 0 &&
           vsr_view_cmp(v->noted.log_view, v->log_view) == 0 && v->noted.seed == v->seed &&
           v->noted.loss == keeps_loss(v) && v->noted.chosen == keeps_chosen(v) &&
           v->noted.restore == v->restore;
}

static void note_state(struct vsr *v)
{
    struct dun_buf b = {0};
    write_state(v, &b);
    journal_set_state(v->shared->journal, v->group, dun_buf_view(&b));
    dun_buf_deinit(&b);
    v->noted = (struct vsr_noted){v->view,       v->log_view,     v->seed,
                                  keeps_loss(v), keeps_chosen(v), v->restore};
}

/* One primary for all groups passes on the packets of the origins one by one. An origin's id is random, so
 * few share a number. */
static uint32_t source_of(const struct vsr *v, const struct dun_blob *op)
{
    if (!v->shared->together) return vsr_primary(v);
    return (uint32_t)(store_op_origin_boot(dun_blob_slice(op)) % GATHER_SOURCES);
}

void vsr_disk_note(struct vsr *v)
{
    struct journal *j = v->shared->journal;
    if (v->log.cut_to != UINT64_MAX) journal_truncate(j, v->group, v->log.cut_to);
    for (uint64_t op = journal_head(j, v->group) + 1; op <= v->log.head; op++) {
        const struct vsr_entry *e = vsr_log_at(&v->log, op);
        journal_append(j, v->group, (struct journal_entry){e->time_ms, e->op});
        gather_appended(&v->shared->gather, source_of(v, e->op));
    }
    journal_commit(j, v->group, v->commit, vsr_clock(v));
    journal_set_lag(j, v->group, vsr_clock_lag(v));
    v->log.cut_to = UINT64_MAX;
    if (!state_is_noted(v)) note_state(v);
}

void vsr_disk_replaced(struct vsr *v)
{
    struct journal *j = v->shared->journal;
    if (j == NULL) return;
    journal_replaced(j, v->group, v->commit);
    v->log.cut_to = UINT64_MAX;
}

/* Has something other than an append happened that the journal does not know of yet? */
static bool has_news(const struct vsr *v)
{
    return (!state_is_noted(v) || v->log.cut_to != UINT64_MAX) && RULE(VIEW_WAITS_FOR_SYNC) &&
           vsr_waits_for_disk(v);
}

static bool state_is_synced(const struct vsr *v)
{
    return state_is_noted(v) && journal_has_synced(v->shared->journal, v->group);
}

bool vsr_disk_settled(const struct vsr *v)
{
    if (v->leaving && !state_is_synced(v)) return false;
    return !has_news(v) && journal_settled(v->shared->journal, v->group);
}

uint64_t vsr_disk_held(const struct vsr *v)
{
    uint64_t durable = has_news(v) ? 0 : journal_durable(v->shared->journal, v->group);
    return durable < v->log.head ? durable : v->log.head;
}

void vsr_disk_synced(struct vsr *v)
{
    v->leaving = v->leaving && !state_is_synced(v);
    if (v->status != VSR_NORMAL || vsr_copying(v)) return;
    if (vsr_is_primary(v)) {
        vsr_primary_commit(v);
    } else {
        v->ack_due = true;
        vsr_backup_commit(v, v->commit);
    }
    vsr_seal_finish(v);
}

static void enter_kept(struct vsr *v, const struct kept_state *s)
{
    v->view = s->view;
    v->log_view = s->log_view;
    v->lineage = s->lineage;
    v->chosen = s->chosen;
    v->seed = s->seed;
    v->shared->has_view |= s->view.era != 0;
    if (s->log_view.era == 0) return;
    vsr_members_set(v, &s->roster);
    bool in_view = !s->seed && vsr_view_cmp(s->view, s->log_view) == 0;
    vsr_enter(v, in_view ? VSR_NORMAL : VSR_VIEW_CHANGE);
    v->change_ms = VSR_VIEW_CHANGE_MS;
    if (!vsr_is_primary(v)) return;
    /* D2. The backups may hold operations of this view that our files lack. */
    v->view.num++;
    vsr_enter(v, VSR_VIEW_CHANGE);
}

/* A seed can begin an era only if its members include this peer (vsr_seed.c). So files that are
 * restored under a new name take the configured voters as their members. */
static void rename_members(const struct vsr *v, struct roster *roster)
{
    const struct replicas *r = &v->shared->replicas;
    const struct roster *founders = &v->shared->founders;
    if (roster_has(roster, r->names[r->self]) || !roster_has(founders, r->names[r->self])) return;
    *roster = *founders;
    for (uint32_t k = 0; k < roster->count; k++)
        roster->ids[k] = VSR_RENAMED_ID;
}

/* Damaged files were accepted to save what is left of them, and not to go back in time. */
static void load_restore(struct vsr *v, const struct journal_found *found, struct kept_state *s)
{
    if (s->seed && s->lineage.era == 0 && s->lineage.op <= VSR_RESTORE_BACKUP) {
        v->restore = (enum vsr_restore)s->lineage.op;
        s->lineage.op = 0;
    }
    if (!found->restored && s->view.era != s->log_view.era) v->restore_era = s->view.era;
    if (!found->restored || s->log_view.era == 0) return;
    v->restore = found->from_backup ? VSR_RESTORE_BACKUP
                 : found->damaged   ? VSR_RESTORE_NONE
                                    : VSR_RESTORE_COPY;
}

dun_err vsr_disk_load(struct vsr *v)
{
    struct journal *j = v->shared->journal;
    struct journal_found found = journal_found(j, v->group);
    struct kept_state s;
    if (!read_state(found.state, &s) || (s.log_view.era == 0 && found.head != 0))
        return DUN_E_MALFORMED;
    load_restore(v, &found, &s);
    if (found.seed) {
        /* The promises of the old id end with it. */
        s.seed = s.log_view.era != 0 && RULE(SEED_HAS_NO_VIEW);
        if (s.seed) s.log_view.num -= vsr_view_number(s.log_view);
        s.view = s.log_view;
        if (found.restored && s.seed) rename_members(v, &s.roster);
    }
    vsr_log_reset(&v->log, found.first - 1);
    v->log.before_ms = found.before_ms;
    for (uint64_t op = found.first; op <= found.head; op++) {
        struct journal_entry e = journal_entry(j, v->group, op);
        vsr_log_append(&v->log, e.time_ms, dun_blob_ref(e.op));
    }
    v->log.cut_to = UINT64_MAX;
    v->commit = found.commit;
    /* The reading in the files may be from before the uncommitted entries. */
    uint64_t clock_ms =
        found.head > found.commit ? vsr_log_at(&v->log, found.head)->time_ms : found.clock_ms;
    v->clock = (struct vsr_clock){.ms = clock_ms, .lag_ms = found.lag_ms, .unsure = clock_ms != 0};
    enter_kept(v, &s);
    if (s.loss && !found.restored) v->loss = VSR_LOSS_FOUND;
    note_state(v);
    return DUN_OK;
}

void vsr_disk_begin(struct vsr *v)
{
    v->clock.at_ms = v->entered_ms = v->era_ms = v->shared->now_ms;
    if (v->loss != VSR_LOSS_NONE) v->shared->loss_ms = v->shared->now_ms;
}

void vsr_disk_check(const struct vsr *v)
{
    struct dun_buf b = {0};
    if (v->shared->journal == NULL || !state_is_noted(v)) return;
    write_state(v, &b);
    DUN_ASSERT(dun_slice_eq(dun_buf_view(&b), journal_found(v->shared->journal, v->group).state));
    dun_buf_deinit(&b);
}
