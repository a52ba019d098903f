/* tests/model/rules.h: what a peer may do, by the rules of cluster/vsr/. steps() lists every step
 * that is possible in a state, and Spin tries them all. README.md states the rules, and
 * says why the abstractions lose no behaviour. FAULT() marks where a rule can be taken away. */
#ifndef DUN_MODEL_RULES_H
#define DUN_MODEL_RULES_H

#include "properties.h"

enum step_kind {
    CRASH,
    RESTART,
    PUBLISH,
    SEAL,
    SYNC,
    COMMIT,
    COPY,
    VOTE,
    START,
    PROPOSE,
    VOTE_ERA,
    START_ERA,
    HEAR_ERA,
};

struct step {
    struct packed to;
    uint8_t kind, who, view;
    const char *wrong; /* the property that it breaks */
};

static struct steps {
    struct packed from;
    uint32_t count;
    struct step step[STEPS_MAX];
} list;

static struct world here; /* list.from */

/* ---- taking a step ---- */

/* Drops the votes and acknowledgements that their primary can never use again. */
static void drop_unusable(struct world *w)
{
    for (uint32_t k = 0; k < w->r.view_count; k++) {
        struct view *v = &w->views[k];
        const struct peer *p = &w->peers[v->primary];
        bool usable = v->seat[v->primary] == p->id;
        if (p->promise > v->era && !FAULT(VOTE_IS_NO_PROMISE)) usable = false;
        if (p->held.kind == STATE && view_rank(&w->views[p->view]) > view_rank(v)) usable = false;
        if (p->view == k && p->resigned) usable = false;
        for (uint32_t i = 0; i < NAMES; i++)
            if (!usable || (v->started && p->view == k && v->said[i].commit <= p->held.commit))
                v->said[i] = (struct held){0};
    }
}

/* The world @w, a changed copy of `here`, can follow. */
static void add(enum step_kind kind, uint32_t who, uint32_t view, struct world *w)
{
    if (kind != CRASH && kind != RESTART) check_peer(w, who, &here.peers[who]);
    check_leaders(w);
    if (bound.fault == NO_FAULT || FAULT(NEVER_DIFFERS)) check_alarms(w);
    drop_unusable(w);
    struct packed to = pack(w);
    if (wrong == NULL && memcmp(&to, &list.from, sizeof to) == 0) return;
    if (list.count == STEPS_MAX) die("too small:", "STEPS_MAX");
    list.step[list.count++] = (struct step){to, kind, who, view, wrong};
    wrong = NULL;
}

static void enter(struct world *w, uint32_t i, uint32_t view, uint32_t log, uint32_t commit)
{
    struct peer *p = &w->peers[i];
    if (p->view != view) p->resigned = false;
    p->view = view;
    p->held = (struct held){log, commit, view, STATE};
    if (p->promise < w->views[view].era) p->promise = w->views[view].era;
}

static void view_start(struct view *v, uint32_t log, uint32_t commit)
{
    v->started = true;
    v->log = log;
    v->base = v->synced = log_head(log);
    v->commit = commit;
    memset(v->said, 0, sizeof v->said);
}

/* R3: who applies a SEAL is in the first view of the next configuration. */
static void seal_apply(struct world *w, uint32_t i, uint32_t end)
{
    uint32_t log = log_prefix(w->peers[i].held.log, end), next = log_at(log, end - 1) - BEGINS;
    if (!w->views[next].started) view_start(&w->views[next], log, end);
    enter(w, i, next, log, end);
}

static void commit_to(struct world *w, uint32_t i, uint32_t commit)
{
    struct held *h = &w->peers[i].held;
    struct view *v = &w->views[h->log_view];
    if (commit > h->commit) h->commit = commit;
    check_commit(w, v, committed(*h));
    uint32_t end = seal_end(w, v, committed(*h));
    if (end != 0)
        seal_apply(w, i, end);
    else if (h->commit > v->commit)
        v->commit = h->commit;
}

/* ---- the normal case ---- */

static void append(struct world *w, uint32_t i, uint32_t entry)
{
    struct held *h = &w->peers[i].held;
    h->log = log_insert(h->log, log_head(h->log), entry);
    w->views[h->log_view].log = h->log;
    if (!has_disks()) w->views[h->log_view].synced = log_head(h->log);
}

/* Each way to fill the seats of @names from @j on: with the present id, the old one, or none. */
static void seal_each(uint32_t i, uint32_t names, uint32_t j, struct view next, uint32_t vacated)
{
    const struct view *v = &here.views[here.peers[i].view];
    if (j < NAMES) {
        const uint8_t choices[] = {here.peers[j].id, v->seat[j], VACANT};
        if ((names >> j & 1) == 0) return seal_each(i, names, j + 1, next, vacated);
        for (uint32_t c = 0; c < 3; c++) {
            next.seat[j] = choices[c];
            if (c == 1 && (choices[1] == NO_SEAT || choices[1] == choices[0])) continue;
            if (c == 2 && (j == i || v->seat[j] < FIRST_ID || bound.given_up <= here.r.given_up ||
                           vacated > 0))
                continue;
            seal_each(i, names, j + 1, next, vacated + (c == 2));
        }
        return;
    }
    if (memcmp(next.seat, v->seat, NAMES) == 0) return;
    next.chosen = names == seats(v, VACANT) ? v->chosen : config_rank(&next);
    for (next.primary = 0; next.primary < (uint8_t)NAMES; next.primary++) {
        if (next.seat[i] != NO_SEAT ? next.primary != i : next.seat[next.primary] < FIRST_ID)
            continue;
        struct world w = here;
        uint32_t k = w.r.view_count++;
        w.views[k] = next;
        w.r.seals++;
        w.r.given_up += vacated;
        append(&w, i, BEGINS + k);
        if (FAULT(SEAL_ON_APPEND)) seal_apply(&w, i, next.origin);
        add(SEAL, i, k, &w);
    }
}

/* An acknowledgement is kept as said[].commit: the length of the log that its sender holds. */
static void count_acks(uint32_t i)
{
    struct held h = here.peers[i].held;
    const struct view *v = &here.views[h.log_view];
    for (uint32_t to = h.commit + 1; to <= log_head(h.log); to++) {
        const struct view *by = v;
        if (FAULT(SEAL_COUNTS_NEW) && seal_end(&here, v, h.log) == to)
            by = &here.views[log_at(h.log, to - 1) - BEGINS];
        uint32_t count = 0;
        bool ours = v->synced >= to || FAULT(PRIMARY_COUNTS_UNSYNCED); /* D1 */
        for (uint32_t j = 0; j < NAMES; j++)
            count += (j == i ? ours : v->said[j].commit >= to) &&
                     (!FAULT(SEAL_COUNTS_NEW) || is_member(&here, by, j));
        if (count < quorum(by)) continue;
        struct world w = here;
        commit_to(&w, i, to);
        add(COMMIT, i, h.log_view, &w);
    }
}

static void lead(uint32_t i)
{
    struct held h = here.peers[i].held;
    const struct view *v = &here.views[h.log_view];
    bool sealed = seal_end(&here, v, h.log) != 0; /* R2 */
    count_acks(i);
    if (v->synced < log_head(h.log)) {
        struct world w = here;
        w.views[h.log_view].synced++;
        add(SYNC, i, h.log_view, &w);
    }
    if (here.r.ops < bound.ops && (!sealed || FAULT(OP_AFTER_SEAL))) {
        struct world w = here;
        append(&w, i, ++w.r.ops);
        note_publish(&w, v, w.r.ops);
        add(PUBLISH, i, h.log_view, &w);
    }
    if (here.r.seals == bound.seals || sealed) return;
    struct view next = {.era = v->era, .config = v->config + 1, .line = v->line};
    next.floor = next.origin = log_head(h.log) + 1;
    seal_each(i, seats(v, VACANT), 0, next, 0);
    if (bound.to != 0 && bound.to != seats(v, VACANT)) seal_each(i, bound.to, 0, next, 0);
}

/* ---- following a view: appending, joining and copying are one step ---- */

/* R4, F4, C6 and B3. */
static bool may_copy(uint32_t i, const struct view *v)
{
    const struct peer *p = &here.peers[i];
    const struct view *ours = &here.views[p->view], *held = &here.views[p->held.log_view];
    if (v->era < p->promise && !vote_is_void(&here, v, i) && !FAULT(VOTE_IS_NO_PROMISE))
        return false;
    if (is_fenced(&here, v, i)) return false;
    if (p->held.kind == BLANK) return true;
    if (p->held.kind == SEED) return v->era >= held->era;
    if (v->era == ours->era) return view_rank(v) >= view_rank(FAULT(COPY_AFTER_VOTE) ? held : ours);
    if (v->era < ours->era) return false;
    return (p->promise == v->era || FAULT(ENTER_WITHOUT_VOTE)) &&
           (log_begins(v->log, committed(p->held)) || FAULT(ENTER_WITHOUT_PREFIX));
}

/* F1: has the configuration of @v fewer than a quorum of seats left, if era @e is to replace it? */
static bool is_lost(const struct view *v, const struct view *e)
{
    uint32_t left = 0;
    for (uint32_t j = 0; j < NAMES; j++)
        left += v->seat[j] == here.peers[j].id && here.peers[j].promise <= v->era &&
                e->seat[j] >= FIRST_ID;
    return left < quorum(v) || FAULT(ERA_WITHOUT_LOSS);
}

/* What a learner holds matters only to an era, so it copies just before it proposes or votes. */
static bool learning_matters(uint32_t i, const struct view *v)
{
    const struct peer *p = &here.peers[i];
    if (FAULT(LEARNER_ACKS) || FAULT(LEARNER_COMMITS) || FAULT(SEAL_COUNTS_NEW)) return true;
    if (p->held.kind == STATE && v->era > here.views[p->view].era) return true; /* to check F4 */
    for (uint32_t k = 0; k < here.r.view_count; k++) {
        const struct view *e = &here.views[k];
        if (proposes_era(e) && e->era > p->promise && e->era > v->era &&
            e->said[e->primary].kind != SILENT && !e->started)
            return true;
    }
    return here.r.eras < bound.eras && v->seat[i] != NO_SEAT &&
           (is_lost(v, v) || (here.r.given_up < bound.given_up && here.r.crashes > 0));
}

/* R5. */
static bool commits_by_itself(const struct view *v, bool member)
{
    return (member || FAULT(LEARNER_COMMITS)) && (quorum(v) <= 2 || FAULT(ANY_BACKUP_COMMITS));
}

static void copy(uint32_t i, uint32_t k, uint32_t log, uint32_t told)
{
    struct world w = here;
    struct held was = here.peers[i].held;
    if (FAULT(COPY_WITHOUT_VIEW) && was.kind == BLANK && here.views[k].config > 0)
        k = log_at(log, here.views[k].origin - 1) - BEGINS;
    struct view *v = &w.views[k];
    bool member = is_member(&w, v, i);
    if (vote_is_void(&here, v, i)) w.peers[i].promise = v->era;
    enter(&w, i, k, log, was.kind == STATE && log_begins(log, committed(was)) ? was.commit : 0);
    if (v->primary != i || !member) {
        if (member || FAULT(LEARNER_ACKS) || FAULT(SEAL_COUNTS_NEW))
            v->said[i].commit = log_head(log);
        if (commits_by_itself(v, member) && (!has_disks() || FAULT(BACKUP_COMMITS_AHEAD)))
            told = log_head(log);
    }
    commit_to(&w, i, told);
    add(COPY, i, k, &w);
}

/* Any log that a peer may ever have held in view @k, with any commit that it may have known. */
static void follow(uint32_t i, uint32_t k)
{
    const struct view *v = &here.views[k];
    struct held h = here.peers[i].held;
    bool member = is_member(&here, v, i), same = h.kind == STATE && h.log_view == k;
    if (!v->started || !may_copy(i, v) || (!member && !learning_matters(i, v))) return;
    if (v->primary == i && member && (same || v->number > 0)) return;
    uint32_t least = v->floor;
    if (same && h.commit > least) least = h.commit;
    if (h.kind == SEED && here.views[h.log_view].era == v->era && h.commit > least &&
        !FAULT(SEED_COPIES_LESS))
        least = h.commit; /* D4 */
    for (uint32_t head = same ? log_head(h.log) : v->base; head <= log_head(v->log); head++) {
        uint32_t most = head < v->commit ? head : v->commit;
        if (h.kind == SEED && least > most) continue;
        /* D1: word of the primary's sync may come at any time, or never. */
        if (has_disks() && commits_by_itself(v, member) && v->primary != i && v->synced > most)
            most = head < v->synced ? head : v->synced;
        uint32_t told = least < most && (has_disks() || !member || quorum(v) > 2) ? least : most;
        for (; told <= most; told++)
            copy(i, k, log_prefix(v->log, head), told);
    }
}

/* ---- view changes ---- */

static bool better_log(struct held a, struct held b)
{
    uint32_t of_a = view_rank(&here.views[a.log_view]), of_b = view_rank(&here.views[b.log_view]);
    if (b.kind < SEED) return true;
    if (of_a != of_b && !FAULT(LOG_BY_HEAD)) return of_a > of_b;
    return log_head(a.log) > log_head(b.log);
}

static void vote(struct world *w, uint32_t i, uint32_t k)
{
    w->peers[i].view = k;
    w->peers[i].resigned = false;
    w->views[k].said[i] = w->peers[i].held;
    add(VOTE, i, k, w);
}

static void start(uint32_t i, uint32_t k)
{
    const struct view *v = &here.views[k];
    struct held best = {0};
    uint32_t count = 0, commit = 0;
    for (uint32_t j = 0; j < NAMES; j++) {
        if (v->said[j].kind == SILENT) continue;
        count++;
        if (better_log(v->said[j], best)) best = v->said[j];
        if (v->said[j].commit > commit) commit = v->said[j].commit;
    }
    if (count < (FAULT(ONE_VOTE) ? 1 : quorum(v))) return;
    struct world w = here;
    view_start(&w.views[k], best.log, commit);
    enter(&w, i, k, best.log, commit);
    add(START, i, k, &w);
}

/* A member may give up its view at any time, for one that others have voted for or a new one. */
static void change_view(uint32_t i)
{
    const struct view *ours = &here.views[here.peers[i].view];
    uint32_t number = 0;
    for (uint32_t k = 0; k < here.r.view_count; k++) {
        const struct view *v = &here.views[k];
        if (config_rank(v) != config_rank(ours) || v->number == 0) continue;
        number = v->number;
        if (v->started) continue;
        if (v == ours && v->primary == i && v->seat[i] == here.peers[i].id) start(i, k);
        if (v->number <= ours->number) continue;
        struct world w = here;
        vote(&w, i, k);
    }
    for (uint32_t primary = 0; primary < NAMES && here.r.changes < bound.changes; primary++) {
        if (ours->seat[primary] != here.peers[primary].id) continue;
        struct world w = here;
        struct view *v = &w.views[w.r.view_count];
        *v = (struct view){ours->era,
                           ours->config,
                           number + 1,
                           primary,
                           .origin = ours->origin,
                           .floor = ours->floor,
                           .line = ours->line,
                           .chosen = ours->chosen};
        memcpy(v->seat, ours->seat, NAMES);
        w.r.changes++;
        vote(&w, i, w.r.view_count++);
    }
}

/* ---- new eras ---- */

static void vote_era(uint32_t i, uint32_t k)
{
    const struct peer *p = &here.peers[i];
    const struct view *e = &here.views[k], *ours = &here.views[p->held.log_view];
    uint32_t replaced = e->replaces == 0 ? 0 : config_rank(&here.views[e->replaces - 1]);
    if (p->promise >= e->era) return;
    if (e->seat[i] != p->id && (p->held.kind == BLANK || e->seat[i] >= FIRST_ID)) return;
    if (p->held.kind != BLANK && config_rank(ours) > replaced && !FAULT(NO_REFUSAL))
        return; /* F2 */
    if (p->held.kind == STATE && is_member(&here, ours, i) && !is_lost(ours, e)) return;
    struct world w = here;
    w.peers[i].promise = e->era;
    if (!e->started) w.views[k].said[i] = p->held;
    add(VOTE_ERA, i, k, &w);
}

static void propose_with(uint32_t i, struct view e)
{
    const struct view *ours = &here.views[here.peers[i].held.log_view];
    uint32_t gives_up = __builtin_popcount(seats(ours, FIRST_ID) & ~seats(&e, FIRST_ID));
    if (here.r.given_up + gives_up > bound.given_up) return;
    if (e.replaces != 0 && !is_lost(&here.views[e.replaces - 1], &e)) return;
    struct world w = here;
    uint32_t k = w.r.view_count++;
    w.peers[i].promise = e.era = ++w.r.eras;
    e.chosen = e.replaces != 0 && seats(&e, VACANT) == seats(ours, VACANT) ? ours->chosen
                                                                           : config_rank(&e);
    e.said[i] = w.peers[i].held;
    w.views[k] = e;
    w.r.given_up += gives_up;
    w.r.excused |= gives_up > 0;
    add(PROPOSE, i, k, &w);
}

/* F2. A peer without state knows only the founders' names, and proposes if they all had none. */
static void propose(uint32_t i)
{
    struct held h = here.peers[i].held;
    const struct view *ours = &here.views[h.log_view];
    struct view e = {.primary = i, .replaces = h.kind == BLANK ? 0 : h.log_view + 1};
    if (ours->seat[i] == NO_SEAT) return;
    uint32_t first_ids = 0;
    for (uint32_t j = 0; j < NAMES; j++) {
        if (ours->seat[j] == NO_SEAT) continue;
        e.seat[j] = here.peers[j].id;
        first_ids += e.seat[j] == FIRST_ID;
    }
    if (h.kind != BLANK || first_ids == 0) propose_with(i, e);
    for (uint32_t j = 0; j < NAMES; j++) {
        if (j == i || ours->seat[j] == NO_SEAT) continue;
        if (h.kind == BLANK && first_ids > (e.seat[j] == FIRST_ID)) continue;
        struct view without = e;
        without.seat[j] = VACANT;
        propose_with(i, without);
        without.seat[j] = NO_SEAT;
        if (bound.given_up > 0) propose_with(i, without);
    }
    if (bound.given_up == 0 || h.kind == BLANK || (bound.to >> i & 1) == 0) return;
    for (uint32_t j = 0; j < NAMES; j++) /* the operator forces other names */
        e.seat[j] = (bound.to >> j & 1) != 0 ? here.peers[j].id : NO_SEAT;
    propose_with(i, e);
}

/* F5: do the votes for era @e meet every quorum of the configuration that it replaces? */
static bool votes_meet_all(const struct view *e)
{
    if (e->replaces == 0) return false;
    const struct view *old = &here.views[e->replaces - 1];
    uint32_t count = 0;
    for (uint32_t j = 0; j < NAMES; j++)
        count += e->said[j].kind == STATE && old->seat[j] >= FIRST_ID &&
                 e->seat[j] == old->seat[j] &&
                 config_rank(&here.views[e->said[j].log_view]) == config_rank(old);
    return (seats(e, VACANT) == seats(old, VACANT) || FAULT(EPOCH_KEPT_FOR_OTHERS)) &&
           count + FAULT(ERA_KEEPS_EPOCH) > __builtin_popcount(seats(old, VACANT)) - quorum(old);
}

/* F3 and D4: the log that era @e starts from. Unless it is @whole, an EPOCH follows its commit. */
static struct held era_log(const struct view *e, uint32_t era, bool *whole)
{
    struct held best = {0}, seed = {0};
    uint32_t commit = 0;
    for (uint32_t j = 0; j < NAMES; j++) {
        struct held h = e->said[j];
        if (h.kind < SEED || here.views[h.log_view].era != era) continue;
        if (h.kind == SEED && !FAULT(SEED_KEEPS_VIEW)) {
            if (h.commit > seed.commit) seed = h;
            continue;
        }
        if (better_log(h, best)) best = h;
        if (h.commit > commit) commit = h.commit;
    }
    if (FAULT(SEED_MOVES_EPOCH) && seed.commit > commit && seed.commit <= log_head(best.log))
        commit = seed.commit;
    uint32_t head = log_head(best.log);
    bool sealing = head > commit && is_seal(&here, log_at(best.log, head - 1));
    *whole = votes_meet_all(e) && (!sealing || FAULT(EPOCH_KEPT_AFTER_SEAL));
    if (seed.commit > commit && !*whole) return seed;
    if (sealing && !FAULT(TAIL_KEEPS_SEAL)) best.log = log_prefix(best.log, --head);
    best.commit = commit > head || FAULT(EPOCH_AFTER_TAIL) ? head : commit;
    return best;
}

static void start_era(uint32_t i, uint32_t k)
{
    const struct view *e = &here.views[k], *newest = NULL;
    uint32_t voted = 0, listed = seats(e, FIRST_ID);
    for (uint32_t j = 0; j < NAMES; j++) {
        const struct view *v = &here.views[e->said[j].log_view];
        voted |= (uint32_t)(e->said[j].kind != SILENT) << j;
        if (e->said[j].kind >= SEED && (newest == NULL || config_rank(v) > config_rank(newest)))
            newest = v;
    }
    if (FAULT(ERA_WITHOUT_ALL) ? (uint32_t)__builtin_popcount(voted & listed) < quorum(e)
                               : (listed & ~voted) != 0)
        return;
    bool whole;
    uint32_t era = newest == NULL ? 0 : newest->era;
    struct held from = era_log(e, era, &whole);
    struct held ours = here.peers[i].held;
    if (ours.kind == STATE && here.views[ours.log_view].era != era &&
        !log_begins(committed(from), committed(ours)))
        return; /* F4 */
    struct world w = here;
    uint32_t log = whole ? from.log : log_insert(from.log, from.commit, BEGINS + k);
    check_era(&w, &w.views[k], whole ? log : committed(from), newest);
    view_start(&w.views[k], log, from.commit);
    w.views[k].floor = w.views[k].origin = from.commit;
    w.views[k].line = whole ? here.views[e->replaces - 1].line : e->era;
    enter(&w, i, k, log, from.commit);
    add(START_ERA, i, k, &w);
}

/* C6: @i hears a member of the era that view @k began. */
static void hear_era(uint32_t i, uint32_t k)
{
    const struct peer *p = &here.peers[i];
    const struct view *e = &here.views[k];
    if (!e->started || p->held.kind != STATE || e->era <= p->promise || e->era <= p->fence) return;
    const struct view *ours = &here.views[p->held.log_view];
    if (ours->chosen > e->chosen && seats(ours, VACANT) != seats(e, VACANT) &&
        !FAULT(REPLACED_ERA_PREVAILS))
        return; /* B3 */
    check_fence(&here, ours, e);
    struct world w = here;
    w.peers[i].fence = e->era;
    add(HEAR_ERA, i, k, &w);
}

/* ---- crashes ---- */

/* D4: @length entries as a seed. It knows the newest configuration that they begin. */
static struct held seed_of(struct held h, uint32_t length)
{
    struct held seed = {log_prefix(h.log, length), length, 0, SEED};
    for (uint32_t at = 0; at < length; at++) {
        uint32_t entry = log_at(h.log, at);
        if (entry >= BEGINS &&
            config_rank(&here.views[entry - BEGINS]) > config_rank(&here.views[seed.log_view]))
            seed.log_view = entry - BEGINS;
    }
    if (FAULT(SEED_KEEPS_VIEW)) seed.log_view = h.log_view;
    return seed;
}

/* R1: a new id, with nothing or with a seed. */
static void crash(uint32_t i)
{
    struct held h = here.peers[i].held;
    uint32_t most = bound.seeds == 0 ? 0 : FAULT(SEED_KEEPS_TAIL) ? log_head(h.log) : h.commit;
    bool named = false;
    for (uint32_t k = 0; k < here.r.view_count; k++)
        named |= here.views[k].seat[i] == here.peers[i].id;
    if (!named && h.kind == BLANK) return; /* nobody could tell */
    for (uint32_t length = 0; length <= most; length++) {
        struct world w = here;
        w.peers[i] = (struct peer){.held.kind = BLANK, .id = here.peers[i].id + 1};
        if (length > 0) w.peers[i].held = seed_of(h, length);
        struct view *v = &w.views[h.log_view];
        if (FAULT(SEED_IS_SOURCE) && h.kind == STATE && length >= v->origin && length < v->base)
            v->base = length;
        w.r.crashes++;
        add(CRASH, i, 0, &w);
    }
}

/* D1 and D2: the same id and promises, and @head entries of the log. The commit number need not be on
 * the disk. */
static void restart_with(uint32_t i, uint32_t head)
{
    struct world w = here;
    struct peer *p = &w.peers[i];
    struct view *v = &w.views[p->held.log_view];
    uint32_t was = p->held.commit;
    w.r.restarts++;
    if (p->fence != 0) w.r.late = 0; /* a fence is not on the disk */
    p->fence = 0;
    p->resigned = p->resigned || (holds_office(&here, i) && !FAULT(PRIMARY_GOES_ON));
    if (FAULT(VIEW_NOT_SYNCED)) p->view = p->held.log_view;
    if (FAULT(VOTE_NOT_SYNCED)) p->promise = v->era;
    p->held.log = log_prefix(p->held.log, head);
    for (uint32_t commit = v->floor; commit <= was && commit <= head; commit++) {
        struct world next = w;
        next.peers[i].held.commit = commit;
        add(RESTART, i, p->view, &next);
    }
}

/* A vote is synced with the whole log, so only a primary that has cast none loses a part of it. */
static void restart(uint32_t i)
{
    const struct peer *p = &here.peers[i];
    const struct view *v = &here.views[p->held.log_view];
    uint32_t head = log_head(p->held.log);
    bool leads = holds_office(&here, i) && p->promise <= v->era;
    if (head > v->base && !leads && FAULT(ACK_BEFORE_SYNC)) head--;
    if (FAULT(SHORT_FILES_KEEP_ID)) head = v->origin;
    for (uint32_t kept = leads && v->synced < head ? v->synced : head; kept <= head; kept++)
        restart_with(i, kept);
}

/* ---- all steps ---- */

static void peer_steps(uint32_t i)
{
    const struct peer *p = &here.peers[i];
    if (is_primary(&here, i)) lead(i);
    if (is_active(&here, i) && is_member(&here, &here.views[p->view], i)) change_view(i);
    for (uint32_t k = 0; k < here.r.view_count; k++) {
        const struct view *v = &here.views[k];
        follow(i, k);
        if (!proposes_era(v)) continue;
        vote_era(i, k);
        if (bound.fences > 0) hear_era(i, k);
        if (!v->started && v->primary == i && v->seat[i] == p->id && p->promise == v->era)
            start_era(i, k);
    }
    if (here.r.eras < bound.eras) propose(i);
    if (here.r.crashes < bound.crashes) crash(i);
    if (here.r.restarts < bound.restarts && p->held.kind == STATE) restart(i);
}

static const struct steps *steps(const struct packed *from)
{
    if (memcmp(from, &list.from, sizeof *from) == 0) return &list;
    list.from = *from;
    list.count = 0;
    unpack(from, &here);
    for (uint32_t i = 0; i < NAMES; i++)
        if (((bound.from | bound.to) >> i & 1) != 0) peer_steps(i);
    return &list;
}

/* The founders are normal in the first view, which the first of them leads. */
static void begin(struct packed *out)
{
    bound_parse();
    struct world w = {.r.view_count = 1, .views[0].started = true};
    w.views[0].primary = __builtin_ctz(bound.from);
    for (uint32_t i = 0; i < NAMES; i++) {
        bool founder = (bound.from >> i & 1) != 0;
        w.peers[i] = (struct peer){.held.kind = founder ? STATE : BLANK, .id = FIRST_ID};
        w.views[0].seat[i] = founder ? FIRST_ID : NO_SEAT;
    }
    *out = pack(&w);
}

#endif
