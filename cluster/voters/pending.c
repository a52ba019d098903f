/* cluster/voters/pending.c: the one change of voters that is under way, until reconfigure.c makes it.
 * A peer asks the primary of group 0 to record a change or to cancel it (intent.h), and all
 * replicas follow the record.
 * (1) The primary writes only when it has applied all earlier writes, and a request names the
 *     voters that it replaces. So of two requests, the second is dropped.
 * (2) A cancel and the SEAL are in one log, so exactly one of them takes effect.
 * Nothing can be recorded without a majority. So a forced change is a lease: the peer that took it
 * repeats it with each heartbeat, and it ends if that peer stops. */
#include "cluster/voters/voters.h"

#include "base/assert.h"
#include "cluster/rules.h"

enum {
    REQUEST_MS = 10000, /* outlasts a change of the primary */
    STALLED_MS_MAX = 600000,
    DEAD_MS = 15000, /* a new voter that the operator has named may restart in this time */
    /* The low bits of an id are those of the hash of the voters from which the change began. */
    ID_BASE_MASK = 0xffff,
    FORCE_MS_MAX = 60000,
};

#define NEVER UINT64_MAX

static uint64_t present_hash(const struct voters *voters)
{
    return voters_hash(voters, vsr_roster(voters->groups->at[0]));
}

bool pending_is_overtaken(const struct voters *voters, uint64_t id)
{
    return id != 0 && ((id ^ present_hash(voters)) & ID_BASE_MASK) != 0;
}

static bool is_cancel(const struct voters *voters, const struct pending_change *request)
{
    return voters_hash(voters, &request->names) == request->from;
}

static bool is_request_over(const struct voters *voters, const struct pending_change *r)
{
    return voters->shared->now_ms >= r->until_ms ||
           !rules_change_applies(r->from, present_hash(voters)) ||
           intent_outcome(&voters->intent, r->id) != OUTCOME_UNKNOWN ||
           (!is_cancel(voters, r) && voters->change.until_ms != 0);
}

void pending_refresh(struct voters *voters)
{
    const struct intent *in = &voters->intent;
    struct pending_change *w = &voters->change;
    (void)intent_read(store_group_intent(voters->local->config.store, 0), &voters->intent);
    voters->groups->recorded_level = in->level;
    uint64_t op = w->id == in->id ? w->op : vsr_commit(voters->groups->at[0]);
    if (w->id != 0) *w = (struct pending_change){0};
    if (in->id != 0 && in->era == vsr_log_view(voters->groups->at[0]).era &&
        in->from == present_hash(voters) && w->type != WIRE_WISH_FORCE) {
        *w = (struct pending_change){
            .cause = in->cause, .names = in->to, .from = in->from, .until_ms = NEVER, .id = in->id};
        w->op = op;
        memcpy(w->by, in->by, sizeof w->by);
    }
    if (voters->request.ours && is_request_over(voters, &voters->request))
        voters->request = (struct pending_change){0};
}

const struct pending_change *pending_change(const struct voters *voters)
{
    if (voters->change.until_ms != 0) return &voters->change;
    return voters->request.ours ? &voters->request : NULL;
}

/* ---- at the primary of group 0 ---- */

/* Copies the record to @next, and ends a change in it that is no longer under way. Returns false if
 * this peer cannot write the record now. */
static bool open_record(struct voters *voters, struct intent *next)
{
    const struct vsr *v = voters->groups->at[0];
    if (dun_id_is_none(voters->shared->cluster) || !vsr_is_primary(v) || vsr_moving(v) ||
        vsr_has_unapplied(v, STORE_OP_INTENT))
        return false;
    pending_refresh(voters);
    *next = voters->intent;
    if (next->id == 0 || next->id == voters->change.id) return true;
    bool made = roster_same_names(&next->to, vsr_roster(v));
    if (made) next->pinned = next->cause == CAUSE_OPERATOR;
    if (made && next->cause == CAUSE_COUNT) next->count = next->to.count;
    intent_end(next, next->id, made ? OUTCOME_DONE : OUTCOME_UNKNOWN);
    return groups_with_names(voters->groups, vsr_roster(v)) == voters->groups->count;
}

static bool write_record(struct voters *voters, const struct intent *next)
{
    struct dun_buf b = {0};
    intent_write(&b, next);
    struct store_op op = {.type = STORE_OP_INTENT, .intent = dun_buf_view(&b)};
    struct dun_blob *blob = local_encode(voters->local, &op);
    dun_err e = vsr_submit(voters->groups->at[0], blob); /* on failure, the caller tries again */
    dun_blob_unref(blob);
    dun_buf_deinit(&b);
    groups_touch(voters->groups, 0);
    schedule_busy(voters->schedule, voters->shared->now_ms);
    pending_refresh(voters); /* a single voter has applied it already */
    return e == DUN_OK;
}

static bool record_request(struct voters *voters, struct pending_change r)
{
    struct intent next;
    if (!open_record(voters, &next) || r.id == 0 || is_request_over(voters, &r)) return false;
    uint32_t count = survey_wanted_count(voters);
    bool chooses_count = r.names.count != voters->groups->voters.count ||
                         (r.id == next.id && next.cause == CAUSE_COUNT);
    if (r.cause == CAUSE_OPERATOR && chooses_count && count != 0) next.count = count;
    if (is_cancel(voters, &r)) {
        next.pinned |= r.id == next.id && next.cause == CAUSE_ZONES;
        intent_end(&next, r.id, OUTCOME_CANCELLED);
        return write_record(voters, &next);
    }
    next.id = r.id;
    next.era = vsr_log_view(voters->groups->at[0]).era;
    next.from = present_hash(voters);
    next.to = r.names;
    next.cause = r.cause;
    memcpy(next.by, r.by, sizeof next.by);
    past_voters_add(&next.past, vsr_roster(voters->groups->at[0]));
    return write_record(voters, &next);
}

void pending_abandon(struct voters *voters, const char *why)
{
    char text[ROSTER_TEXT_MAX];
    struct intent next;
    (void)roster_text(&voters->change.names, text);
    if (!open_record(voters, &next) || next.id == 0) return;
    intent_end(&next, next.id, next.cause == CAUSE_OPERATOR ? OUTCOME_ABANDONED : OUTCOME_UNKNOWN);
    if (!write_record(voters, &next)) return;
    dun_log(voters->shared->log, DUN_LOG_INFO, "change_abandoned voters=%s why=\"%s\"", text, why);
}

void pending_record_count(struct voters *voters, uint32_t count)
{
    struct intent next;
    if (!open_record(voters, &next)) return;
    next.count = count;
    (void)write_record(voters, &next);
}

void pending_record_level(struct voters *voters, uint32_t level)
{
    struct intent next;
    if (!open_record(voters, &next) || next.level >= level) return;
    next.level = level;
    if (write_record(voters, &next))
        dun_log(voters->shared->log, DUN_LOG_INFO, "format_level level=%u", level);
}

/* ---- at the peer that begins a change ---- */

static struct pending_change create_change(struct voters *voters, enum wire_wish type,
                                           const struct roster *names)
{
    DUN_ASSERT(type != WIRE_WISH_FORGET && names->count != 0);
    struct pending_change w = {.type = type,
                               .names = *names,
                               .from = voters_hash(voters, &voters->groups->voters),
                               .ours = true};
    memcpy(w.by, voters->local->name, sizeof w.by);
    if (type == WIRE_WISH_FORCE) {
        w.until_ms = voters->shared->now_ms + FORCE_MS_MAX;
    } else {
        w.until_ms = voters->shared->now_ms + REQUEST_MS;
        w.id = dun_prng_range(&voters->shared->prng, ID_BASE_MASK + 1, CHANGE_ID_MAX);
        w.id = (w.id & ~(uint64_t)ID_BASE_MASK) | (w.from & ID_BASE_MASK);
    }
    return w;
}

uint64_t pending_begin(struct voters *voters, enum wire_wish type, const struct roster *names,
                       uint64_t id)
{
    char text[ROSTER_TEXT_MAX];
    struct pending_change w = create_change(voters, type, names);
    struct pending_change *place = w.id != 0 ? &voters->request : &voters->change;
    if (w.id != 0 && id != 0) w.id = id;
    if (!place->ours || place->type != type || !roster_same_names(&place->names, names))
        dun_log(voters->shared->log, DUN_LOG_INFO, "voters_asked voters=%s",
                roster_text(names, text));
    *place = w;
    schedule_heartbeat_now(voters->schedule, voters->shared->now_ms);
    return w.id;
}

bool pending_begin_automatic(struct voters *voters, const struct plan *plan)
{
    struct pending_change w = create_change(voters, WIRE_WISH_VOTERS, &plan->names);
    w.cause = plan->cause;
    return record_request(voters, w);
}

void pending_cancel(struct voters *voters)
{
    char text[ROSTER_TEXT_MAX];
    const struct pending_change *w = pending_change(voters);
    DUN_ASSERT(w != NULL);
    uint64_t id = w->id;
    if (id != 0 && id == voters->request.id && is_cancel(voters, &voters->request)) return;
    dun_log(voters->shared->log, DUN_LOG_INFO, "cancel_asked voters=%s",
            roster_text(&w->names, text));
    if (id == 0) {
        voters->change = (struct pending_change){0};
        return;
    }
    voters->request = create_change(voters, WIRE_WISH_VOTERS, &voters->groups->voters);
    voters->request.id = id;
    schedule_heartbeat_now(voters->schedule, voters->shared->now_ms);
}

/* ---- between the replicas ---- */

void pending_receive(struct voters *voters, uint32_t from, const struct wire_frame *f)
{
    struct pending_change *own = &voters->change;
    struct pending_change w = {
        .names = f->roster, .from = f->from, .until_ms = voters->shared->now_ms + VOTERS_LEASE_MS};
    memcpy(w.by, voters->shared->replicas.names[from], sizeof w.by);
    memset(w.names.ids, 0, sizeof w.names.ids);
    if (f->type == WIRE_INTENT) {
        w.id = f->request;
        (void)record_request(voters, w);
        return;
    }
    if (f->wish != WIRE_WISH_FORCE || own->ours) return;
    w.type = WIRE_WISH_FORCE;
    if (own->until_ms == 0) schedule_tick_now(voters->schedule, voters->shared->now_ms);
    *own = w;
}

void pending_send_wish(struct voters *voters, enum wire_wish type, uint64_t from,
                       const struct roster *names)
{
    struct outbox *o = &voters->shared->outbox;
    for (uint32_t i = 0; i < voters->shared->replicas.count; i++) {
        if (!voters->shared->fresh[i]) continue;
        wire_write_wish(outbox_frames(o, i), type, from, names);
        outbox_wrote(o, i);
    }
}

static void send_request(struct voters *voters)
{
    const struct pending_change *r = &voters->request;
    uint32_t primary = vsr_primary(voters->groups->at[0]);
    if (primary == voters->shared->replicas.self) {
        (void)record_request(voters, *r);
    } else if (voters->shared->fresh[primary]) {
        wire_write_intent(outbox_frames(&voters->shared->outbox, primary), r->id, r->from,
                          &r->names);
        outbox_wrote(&voters->shared->outbox, primary);
    }
}

static bool is_lease_over(const struct voters *voters)
{
    const struct pending_change *w = &voters->change;
    return voters->shared->now_ms >= w->until_ms ||
           (groups_with_names(voters->groups, &w->names) == voters->groups->count &&
            survey_has_majority(voters));
}

static void end_if_over(struct voters *voters)
{
    const struct pending_change *w = &voters->change;
    struct intent next;
    if (w->type == WIRE_WISH_FORCE) return;
    if (w->until_ms == 0) {
        if (voters->intent.id != 0 && open_record(voters, &next)) (void)write_record(voters, &next);
    } else if (vsr_waited_ms(voters->shared, voters->progress.alive_ms) >
               (w->cause == CAUSE_OPERATOR ? DEAD_MS : 0)) {
        pending_abandon(voters, "a new voter has stopped");
    } else if (progress_stalled_ms(voters) >= STALLED_MS_MAX) {
        pending_abandon(voters, "it has made no progress for ten minutes");
    }
}

void pending_tick(struct voters *voters, bool heartbeat)
{
    struct pending_change *w = &voters->change;
    if (w->until_ms != 0 && w->id == 0 && is_lease_over(voters)) *w = (struct pending_change){0};
    pending_refresh(voters);
    progress_tick(voters);
    if (!heartbeat) return;
    if (w->ours) pending_send_wish(voters, w->type, w->from, &w->names);
    if (voters->request.ours)
        send_request(voters);
    else
        end_if_over(voters);
}
