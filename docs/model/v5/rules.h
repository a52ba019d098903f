/* docs/model/v5/rules.h: what a voter may do, by the rules of cluster/vsr/ and, for boots,
 * cluster/node_peer.c. steps() lists every step that is possible in a state; Spin tries them all.
 * README.md has the argument, and why each abstraction loses no behaviour.
 * Each rule can be taken away (-D), and then something is found to go wrong.
 *
 * (R1) A message counts if it is from the newest life known of its sender, to the present one.
 * (R2) A voter with memory goes to any higher view that it hears of.
 * (R3) One without memory votes for a view when the view's primary asks, before it has started.
 * (R4) A view starts (i) with a majority of votes with memory, or (ii), if its primary proposed it
 *      in this life, with the votes of all that are not gone, all of which know the same boots.
 * (R5) A voter without memory recovers (a) from the best of enough normal voters, or (b) from the
 *      primary of the view it voted for, if that started by (ii).
 * (R6) A voter can be declared gone. If it lives, it starts again when it hears of that. */
#ifndef DUN_MODEL_RULES_H
#define DUN_MODEL_RULES_H

#include "world.h"

enum step_kind {
    CRASH,
    OUTLIVED, /* it was declared gone, and hears of it */
    FORGET,   /* declares another gone */
    LEARN,    /* hears of a newer life */
    SUBMIT,
    CHANGE, /* of the view */
    PROPOSE,
    VOTE, /* without memory */
    START,
    START_LOSS, /* with an EPOCH */
    JOIN,
    APPEND,
    HOLDS,         /* the primary hears that others hold more */
    ANSWERED,      /* chose whom to recover from */
    RECOVER,       /* R5a */
    RECOVER_WHOLE, /* R5b */
};

struct step {
    struct parts to;
    uint8_t kind, who, other;
    const char *wrong; /* the property that it breaks */
};

/* The steps from one state. Spin comes back to a state after each of them; the latest are kept. */
struct steps {
    struct parts from;
    uint32_t count;
    struct step step[STEPS_MAX];
};

/* While steps() runs: the state it starts from and where the steps go. */
static struct steps *list;
static struct world here;
static const char *wrong; /* the first property that the step under way breaks */

#define REQUIRE(holds, what)                         \
    do {                                             \
        if (!(holds) && wrong == NULL) wrong = what; \
    } while (0)

/* ---- which messages count (R1) ---- */

/* Sent to the present life of @i by the newest life of its sender that @i knows. */
static int counts(union standing m, uint32_t i)
{
    union standing me = here.v.now[i];
    if (m.from == i || boot(m, i) != boot(me, i)) return 0;
#ifdef NO_BOOTS
    return 1; /* as published: an answer bears our nonce, nothing else does */
#endif
    return boot(m, m.from) >= boot(me, m.from);
}

/* Both still count when the later one has come. */
static int agree(union standing a, union standing b)
{
#ifdef NO_BOOTS
    return 1;
#endif
    return boot(a, a.from) >= boot(b, a.from) && boot(b, b.from) >= boot(a, b.from);
}

/* Can @m ever make a difference to @i? What cannot never will again: views and boots only rise, but
 * for a restart of @i, after which @m is not addressed to it. */
static int matters(const struct world *w, union standing m, uint32_t i)
{
    union standing me = w->v.now[i];
    if (m.from == i || boot(m, i) != boot(me, i)) return 0;
#ifndef NO_BOOTS
    if (boot(m, m.from) < boot(me, m.from)) return 0;
#endif
    int leads = primary(m.view) == i;
    if (!is_normal(m)) {
        if (leads) return m.view > me.view || (m.view == me.view && !is_normal(me));
        return !has_memory(me) && primary(m.view) == m.from && m.view > me.view;
    }
    if (!has_memory(me)) return 1;
    if (m.view != me.view || !is_normal(me)) return m.view >= me.view && !leads;
    if (leads) return log_head(m.log) > me.commit;
    return m.from == primary(m.view) &&
           (log_head(m.log) > log_head(me.log) || m.commit > me.commit);
}

static int matters_to_any(const struct world *w, union standing m)
{
    for (uint32_t i = 0; i < VOTERS; i++)
        if (matters(w, m, i)) return 1;
    return 0;
}

/* The k-th message there is: the present standing of each voter, then earlier ones. */
static int message(uint32_t k, union standing *m)
{
    if (k < VOTERS) {
        *m = here.v.now[k];
        return 1;
    }
    if (k == VOTERS + NET_MAX) return 0;
    m->bits = here.net.old[k - VOTERS];
    return m->bits != 0;
}

/* ---- properties ---- */

/* Clients see the epoch and the number of messages so far, as store/ counts them. */
struct name {
    uint32_t epoch, seq, op;
};

static uint32_t names(uint32_t log, struct name *out)
{
    uint32_t epoch = 0, seq = 0;
    for (; log != 0; log >>= 4) {
        uint32_t entry = log & 15;
        if (entry >= EPOCH) {
            epoch = epoch + 1 > 16 * entry ? epoch + 1 : 16 * entry;
            continue;
        }
        out[seq] = (struct name){epoch, seq, entry};
        seq++;
    }
    return seq;
}

/* Agreement: no (epoch, seq) names two messages. */
static int named_once(uint32_t a, uint32_t b)
{
    struct name of_a[LOG_MAX], of_b[LOG_MAX];
    uint32_t count_a = names(a, of_a), count_b = names(b, of_b);
    for (uint32_t i = 0; i < count_a && i < count_b; i++)
        if (of_a[i].epoch == of_b[i].epoch && of_a[i].op != of_b[i].op) return 0;
    return 1;
}

static uint32_t common(uint32_t a, uint32_t b)
{
    uint32_t at = 0;
    while (log_at(a, at) != 0 && log_at(a, at) == log_at(b, at))
        at++;
    return at;
}

/* Does @i lead a quorum that holds on to its view? Then it can commit whatever comes next. */
static int leads_quorum(const struct world *w, uint32_t i)
{
    union standing me = w->v.now[i];
    uint32_t count = 0;
    for (uint32_t j = 0; j < VOTERS; j++) {
        union standing other = w->v.now[j];
        count += is_normal(other) && other.view == me.view && boot(me, j) == boot(other, j) &&
                 boot(other, i) == boot(me, i);
    }
    return is_normal(me) && primary(me.view) == i && count >= QUORUM;
}

/* Durability: who can commit something has all that was ever committed, up to an EPOCH that tells
 * of the loss of the rest. */
static void check_kept(const struct world *w)
{
    for (uint32_t i = 0; i < VOTERS; i++) {
        if (!leads_quorum(w, i)) continue;
        for (uint32_t k = 0; k < LINES_MAX; k++) {
            uint32_t committed = w->r.committed[k], at = common(w->v.now[i].log, committed);
            REQUIRE(log_at(committed, at) == 0 || log_at(w->v.now[i].log, at) >= EPOCH,
                    "durability: committed, then lost without an EPOCH");
        }
    }
}

static void check_commit(struct world *w, union standing me)
{
    uint32_t log = log_prefix(me.log, me.commit), push = log, count = 0;
    uint32_t *all = w->r.committed;
    for (uint32_t k = 0; k < LINES_MAX; k++) {
        uint32_t before = all[k], shared = common(log, before);
        all[k] = 0;
        if (before == 0) continue;
        REQUIRE(named_once(log, before), "agreement: one (epoch, seq) names two messages");
        if (shared == log_head(log)) push = 0;
        if (shared != log_head(before) || push == 0) all[count++] = before;
    }
    if (push == 0) return;
    REQUIRE(count < LINES_MAX, "LINES_MAX is too small");
    if (count == LINES_MAX) return;
    for (; count > 0 && all[count - 1] < push; count--)
        all[count] = all[count - 1];
    all[count] = push;
}

#ifdef WITNESS
/* Everything got through: all that may go wrong did, and all voters have all of it behind them. */
static void check_witness(const struct world *w)
{
    uint32_t log = w->v.now[0].log, ops = 0, losses = 0, done = 0;
    for (uint32_t at = 0; at < log_head(log); at++) {
        ops += log_at(log, at) < EPOCH;
        losses += log_at(log, at) >= EPOCH;
    }
    for (uint32_t i = 0; i < VOTERS; i++) {
        union standing m = w->v.now[i];
        done += is_normal(m) && m.view == VIEWS && m.log == log && m.commit == log_head(log);
    }
    REQUIRE(done != VOTERS || ops != OPS || losses == 0 || w->r.crashes != CRASHES ||
                w->r.forgotten != FORGETS,
            "witness: everything got through");
}
#endif

/* ---- taking a step ---- */

/* With a quorum of two nobody asks a normal voter what it has committed. */
static uint64_t told(union standing m)
{
    if (QUORUM == 2 && is_normal(m)) m.commit = 0;
    return m.bits;
}

static void become(struct world *w, union standing to)
{
    uint64_t *net = w->net.old, push = told(w->v.now[to.from]);
    w->v.now[to.from] = to;
    uint32_t count = 0;
    for (uint32_t k = 0; k < NET_MAX && net[k] != 0; k++) {
        uint64_t m = net[k];
        net[k] = 0;
        if (m != push && matters_to_any(w, (union standing){.bits = m})) net[count++] = m;
    }
    if (!matters_to_any(w, (union standing){.bits = push}) || push == told(to)) return;
    REQUIRE(count < NET_MAX, "NET_MAX is too small");
    if (count == NET_MAX) return;
    for (; count > 0 && net[count - 1] < push; count--)
        net[count] = net[count - 1];
    net[count] = push;
}

/* What is on record of views that nobody can come to any more makes no difference. */
static void forget_past(struct world *w)
{
    uint32_t lowest = VIEWS;
    for (uint32_t i = 0; i < VOTERS; i++)
        if (w->v.now[i].view != 0 && w->v.now[i].view < lowest) lowest = w->v.now[i].view;
    for (uint32_t k = 0; k < NET_MAX && w->net.old[k] != 0; k++) {
        union standing m = {.bits = w->net.old[k]};
        if (m.view != 0 && m.view < lowest) lowest = m.view;
    }
    for (uint32_t v = 1; v < lowest; v++) {
        w->r.known |= 1u << v;
        w->r.proposer[v] = 0;
    }
}

/* The world @w, which was copied from here, is one that can follow. */
static void add(enum step_kind kind, uint32_t who, uint32_t other, struct world *w)
{
    check_kept(w);
#ifdef WITNESS
    check_witness(w);
#endif
    forget_past(w);
    struct parts to = pack(w);
    if (wrong == NULL) {
        if (memcmp(&to, &list->from, sizeof to) == 0) return;
        for (uint32_t k = 0; k < list->count; k++)
            if (memcmp(&to, &list->step[k].to, sizeof to) == 0) return;
    }
    if (list->count == STEPS_MAX) {
        list->step[0].wrong = "STEPS_MAX is too small";
        return;
    }
    list->step[list->count++] = (struct step){to, kind, who, other, wrong};
    wrong = NULL;
}

static void fetch_stop(struct world *w, uint32_t i)
{
    w->v.fetch[i] = (struct fetch){0};
}

/* ---- lives ---- */

static void restart(enum step_kind kind, uint32_t i, uint32_t life)
{
    struct world w = here;
    union standing to = {.from = i};
    REQUIRE(life <= BOOT_MAX, "BOOT_MAX is too small");
    boot_set(&to, i, life);
    fetch_stop(&w, i);
    w.r.crashes += kind == CRASH;
    become(&w, to);
    add(kind, i, i, &w);
}

/* By the gossip, a packet's header, or the operator. */
static void know(enum step_kind kind, uint32_t i, uint32_t j, uint32_t life)
{
    struct world w = here;
    union standing to = here.v.now[i];
    boot_set(&to, j, life);
    if (w.v.fetch[i].source == j + 1) fetch_stop(&w, i);
    if (kind == FORGET) {
        w.r.forgotten++;
        if (w.r.gone[j] < life) w.r.gone[j] = life;
    }
    become(&w, to);
    add(kind, i, j, &w);
}

static void lives(uint32_t i)
{
    union standing me = here.v.now[i];
    const struct record *r = &here.r;
    if (r->crashes < CRASHES) restart(CRASH, i, boot(me, i) + 2);
    if (r->gone[i] > boot(me, i)) restart(OUTLIVED, i, r->gone[i] + 1u); /* told by anybody */
    for (uint32_t j = 0; j < VOTERS; j++) {
        if (j == i) continue;
        uint32_t known = boot(me, j), next = known + 1;
        if (r->forgotten < FORGETS && (known & 1) == 0) know(FORGET, i, j, known + 1); /* R6 */
        if ((next & 1) != 0 && next != r->gone[j]) next++;
        if (next <= boot(here.v.now[j], j) || next == r->gone[j]) know(LEARN, i, j, next);
    }
}

/* ---- sets of messages that count together ---- */

enum set_kind { VOTES_MEMORY, VOTES_ALL, ACKS, ANSWERS_NORMAL };

struct set {
    enum set_kind kind;
    uint32_t i, count;
    union standing m[VOTERS];
};

static int fits(const struct set *s, union standing m)
{
    union standing me = here.v.now[s->i];
    if (!counts(m, s->i)) return 0;
    for (uint32_t k = 0; k < s->count; k++)
        if (!agree(s->m[k], m)) return 0;
    switch (s->kind) {
    case VOTES_MEMORY: return m.view == me.view && has_memory(m) && !is_normal(m);
    case VOTES_ALL:
#ifndef NO_SAME_VECTOR
        if (m.boots != me.boots) return 0;
#endif
        return m.view == me.view && !is_normal(m);
    case ACKS: return m.view == me.view && is_normal(m) && log_head(m.log) > me.commit;
    case ANSWERS_NORMAL: return is_normal(m);
    }
    return 0;
}

static void start(const struct set *s);
static void commit(const struct set *s);
static void answered(const struct set *s);

/* Each way to add @want messages from voters @j and up. VOTES_ALL: from all of those not gone. */
static void each_set(struct set *s, uint32_t j, uint32_t want)
{
    union standing me = here.v.now[s->i], m;
    if (s->kind == VOTES_ALL ? j == VOTERS : want == 0) {
        if (s->kind == ACKS)
            commit(s);
        else if (s->kind == ANSWERS_NORMAL)
            answered(s);
        else
            start(s);
        return;
    }
    if (j == VOTERS) return;
#ifdef NOT_ALL
    int may_lack = 1;
#else
    int may_lack = s->kind != VOTES_ALL || j == s->i || (boot(me, j) & 1) != 0;
#endif
    if (may_lack) each_set(s, j + 1, want);
    for (uint32_t k = 0; message(k, &m); k++) {
        if (m.from != j || !fits(s, m)) continue;
        s->m[s->count++] = m;
        each_set(s, j + 1, want - 1);
        s->count--;
    }
}

/* ---- views (R2, R3, R4) ---- */

static void begin_view(const struct set *s, union standing to, int loss, uint32_t known,
                       uint32_t base)
{
    struct world w = here;
    struct record *r = &w.r;
    union standing me = here.v.now[s->i];
    if (loss) {
        uint32_t memories = 0;
        for (uint32_t j = 0; j < VOTERS; j++)
            memories += has_memory(here.v.now[j]) && r->gone[j] <= boot(here.v.now[j], j);
        REQUIRE(memories < QUORUM, "an EPOCH although a majority has memory");
        REQUIRE(log_head(to.log) < LOG_MAX, "LOG_MAX is too small");
        to.log = log_insert(to.log, known, EPOCH + to.view);
    }
    REQUIRE(log_prefix(to.log, me.commit) == log_prefix(me.log, me.commit),
            "claim: a live voter loses what it committed");
    r->proposer[to.view] = 0;
#ifdef PART_LOG
    r->base[to.view] = base;
    r->base_op[to.view] = loss ? known : log_head(to.log);
#endif
    fetch_stop(&w, s->i);
    become(&w, to);
    add(loss ? START_LOSS : START, s->i, s->i, &w);
}

static void start(const struct set *s)
{
    union standing best = here.v.now[s->i], to = best;
    uint32_t memory = has_memory(best) != 0, known = best.commit;
    for (uint32_t k = 0; k < s->count; k++) {
        union standing m = s->m[k];
        memory += has_memory(m) != 0;
        if (m.commit > known) known = m.commit;
        boots_merge(&to, m);
#ifdef LOG_BY_HEAD
        if (log_head(m.log) > log_head(best.log)) best = m;
#else
        if (m.log_view > best.log_view ||
            (m.log_view == best.log_view && log_head(m.log) > log_head(best.log)))
            best = m;
#endif
    }
    int all = s->kind == VOTES_ALL;
    if (all && s->count + 1 < QUORUM) return;
    to.log_view = to.view;
    to.log = best.log;
    to.whole = all;
    begin_view(s, to, all && memory < QUORUM, known, best.log_view);
}

static void change(uint32_t i, uint32_t view, int proposes)
{
    struct world w = here;
    union standing to = here.v.now[i];
    if (proposes) w.r.proposer[view] = boot(to, i) + 1;
    w.r.known |= 1u << view;
    to.view = view;
    to.whole = 0;
    fetch_stop(&w, i);
    become(&w, to);
    add(proposes ? PROPOSE : CHANGE, i, i, &w);
}

static void views(uint32_t i)
{
    union standing me = here.v.now[i], m;
    for (uint32_t view = me.view + 1u; view <= VIEWS; view++) {
        if (has_memory(me)) change(i, view, 0); /* R2, or any doubt */
        if ((here.r.known >> view & 1) == 0 && primary(view) == i) change(i, view, 1);
    }
    for (uint32_t k = 0; !has_memory(me) && message(k, &m); k++) { /* R3 */
        if (!counts(m, i) || is_normal(m) || m.view <= me.view || primary(m.view) != m.from)
            continue;
        struct world w = here;
        union standing to = me;
        to.view = m.view;
        boots_merge(&to, m);
#ifndef KEEP_FETCH
        fetch_stop(&w, i);
#endif
        become(&w, to);
        add(VOTE, i, m.from, &w);
    }
    if (me.view == 0 || primary(me.view) != i || is_normal(me)) return;
    int ours = here.r.proposer[me.view] == boot(me, i) + 1;
    struct set votes = {.i = i, .kind = VOTES_MEMORY};
#ifdef ONE_VOTE
    each_set(&votes, 0, 0);
#endif
    if (has_memory(me) || ours) each_set(&votes, 0, QUORUM - (has_memory(me) != 0)); /* (i) */
    votes = (struct set){.i = i, .kind = VOTES_ALL};
    if (ours) each_set(&votes, 0, 0); /* (ii) */
}

/* ---- the normal case ---- */

/* @log is taken over, or more of it, from @m. A quorum of two is the sender and we. */
static void take(enum step_kind kind, uint32_t i, union standing m, uint32_t log)
{
    union standing me = here.v.now[i], to = me;
    uint32_t head = log_head(log), commit = QUORUM == 2 || m.commit > head ? head : m.commit;
    REQUIRE(log_prefix(log, me.commit) == log_prefix(me.log, me.commit),
            "claim: a live voter loses what it committed");
    REQUIRE(m.view >= me.view, "promise: a view goes down within a life");
    to.view = to.log_view = m.view;
    to.log = log;
    if (commit > to.commit) to.commit = commit;
    boots_merge(&to, m);
    struct world w = here;
    fetch_stop(&w, i);
    become(&w, to);
    if (to.commit > me.commit) check_commit(&w, to);
    add(kind, i, m.from, &w);
}

static void commit(const struct set *s)
{
    union standing me = here.v.now[s->i], to = me;
    uint32_t held = log_head(me.log);
    for (uint32_t k = 0; k < s->count; k++) {
        if (log_head(s->m[k].log) < held) held = log_head(s->m[k].log);
        boots_merge(&to, s->m[k]);
    }
    if (held <= me.commit) return;
    to.commit = held;
    struct world w = here;
    become(&w, to);
    check_commit(&w, to);
    add(HOLDS, s->i, s->m[0].from, &w);
}

static void normal(uint32_t i)
{
    union standing me = here.v.now[i], m;
    if (primary(me.view) == i) {
        if (here.r.submitted < OPS) {
            struct world w = here;
            union standing to = me;
            REQUIRE(log_head(me.log) < LOG_MAX, "LOG_MAX is too small");
            to.log = log_insert(me.log, log_head(me.log), ++w.r.submitted);
            become(&w, to);
            add(SUBMIT, i, i, &w);
        }
        struct set acks = {.i = i, .kind = ACKS};
        each_set(&acks, 0, QUORUM - 1);
        return;
    }
    for (uint32_t k = 0; message(k, &m); k++) {
        uint32_t head = log_head(me.log);
        if (!counts(m, i) || !is_normal(m) || m.view != me.view || m.from != primary(m.view))
            continue;
        if (log_head(m.log) > head + 1) take(APPEND, i, m, log_prefix(m.log, head + 1));
        if (log_head(m.log) > head)
            take(APPEND, i, m, m.log);
        else if (m.commit > me.commit)
            take(APPEND, i, m, me.log);
    }
}

static void join(uint32_t i)
{
    union standing me = here.v.now[i], m;
    if (primary(me.view) == i) return;
    for (uint32_t k = 0; message(k, &m); k++) {
        if (!counts(m, i) || !is_normal(m) || m.view != me.view) continue;
        take(JOIN, i, m, m.log);
#ifdef PART_LOG
        uint32_t part = here.r.base_op[me.view];
        if (here.r.base[me.view] == me.log_view && part <= log_head(me.log))
            take(JOIN, i, m, log_prefix(me.log, part));
#endif
    }
}

/* ---- recovery (R5) ---- */

static void answered(const struct set *s)
{
    union standing best = s->m[0], me = here.v.now[s->i], to = me;
    for (uint32_t k = 0; k < s->count; k++) {
        union standing m = s->m[k];
        if (m.view > best.view || (m.view == best.view && log_head(m.log) > log_head(best.log)))
            best = m;
        boots_merge(&to, m);
    }
    if (best.view < me.view || primary(best.view) == s->i) return;
    struct world w = here;
    w.v.fetch[s->i] = (struct fetch){best.from + 1, best.view, log_head(best.log)};
    become(&w, to);
    add(ANSWERED, s->i, best.from, &w);
}

static void recover(uint32_t i)
{
    const struct fetch *fetch = &here.v.fetch[i];
    union standing me = here.v.now[i], m;
    for (uint32_t k = 0; message(k, &m); k++) {
        if (!counts(m, i) || !is_normal(m)) continue;
        if (fetch->source == m.from + 1 && fetch->view == m.view && fetch->head <= log_head(m.log))
            take(RECOVER, i, m, m.log); /* R5a */
#ifdef JOIN_ONE
        if (m.view == me.view)
#else
        if (m.view == me.view && m.whole)
#endif
            take(RECOVER_WHOLE, i, m, m.log); /* R5b */
    }
    if (fetch->source != 0) return;
    struct set answers = {.i = i, .kind = ANSWERS_NORMAL};
#ifdef ONE_ANSWER
    each_set(&answers, 0, 1);
#else
    each_set(&answers, 0, ANSWERS);
#endif
}

/* ---- all of it ---- */

static void list_steps(void)
{
    for (uint32_t i = 0; i < VOTERS; i++) {
        union standing me = here.v.now[i];
        lives(i);
        views(i);
        if (is_normal(me))
            normal(i);
        else if (has_memory(me))
            join(i);
        else
            recover(i);
#ifdef AMNESIA
        if (has_memory(me) && here.r.crashes < CRASHES) restart(CRASH, i, boot(me, i));
#endif
    }
}

/* All are in view 1, with nothing in their logs. */
static void first_world(struct world *w)
{
    for (uint32_t i = 0; i < VOTERS; i++)
        w->v.now[i] = (union standing){.from = i, .view = 1, .log_view = 1};
    w->r.known = 1u << 1;
}

/* LOST: the first quorum after the primary's, 1 and up, took operation 1 and 1 committed it. Then
 * as few voters as are too many, 0 and up, lost their memory, and everybody knows it. */
static void lose_majority(struct world *w)
{
    for (uint32_t i = 0; i < VOTERS; i++) {
        union standing *m = &w->v.now[i];
        if (i >= 1 && i <= QUORUM) m->log = 1;
        m->commit = QUORUM == 2 && m->log != 0;
        if (i < ANSWERS) *m = (union standing){.from = i};
        for (uint32_t j = 0; j < ANSWERS; j++)
            boot_set(m, j, 2);
    }
    w->r.committed[0] = 1;
    w->r.submitted = 1;
}

static void begin(struct parts *now)
{
    struct world w;
    memset(&w, 0, sizeof w);
    first_world(&w);
#ifdef LOST
    lose_majority(&w);
#endif
    *now = pack(&w);
}

static const struct steps *steps(const struct parts *now, uint32_t depth)
{
    static struct steps kept[256];
    list = &kept[depth % 256];
    if (memcmp(&list->from, now, sizeof *now) == 0) return list;
    list->from = *now;
    list->count = 0;
    wrong = NULL;
    unpack(now, &here);
    list_steps();
    return list;
}

#endif
