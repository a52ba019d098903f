/* tests/unit/cluster/vsr/vsr_story.h: one group on the peers a to f, for stories told frame by frame.
 * The story plays the node: it says who hears whom, and when a peer sends, ticks or crashes. say()
 * moves frames while time stands still, so no timeout interferes. step() and run() let time pass.
 * Whatever a story does, no position may name two messages, and no id may take back a commit or a
 * view. Logs are written as in tests/model/README.md: "E1S|2" is an EPOCH, publish 1 and a SEAL, all
 * committed, and then publish 2. */
#ifndef DUN_TESTS_UNIT_CLUSTER_VSR_VSR_STORY_H
#define DUN_TESTS_UNIT_CLUSTER_VSR_VSR_STORY_H

#include "cluster/vsr/vsr_internal.h"
#include "tests/lib/memory_disk.h"
#include "tests/unit/store/fixture.h"

enum { PEERS = 6, STEP_MS = 10, PATIENCE_MS = 20000, NOBODY = '-' };

/* What a peer finds when it starts. */
enum files { NO_FILES, COMPLETE_FILES, RESTORED_FILES };

struct peer {
    bool up;
    bool disk_hangs;
    uint32_t deaf_to; /* a bit for each peer whose frames it does not get */
    struct vsr_shared shared;
    struct vsr v;
    struct memory_disk disk;
    uint64_t commit; /* at the last look */
    struct vsr_view view;
    uint64_t log_era;
};

static struct story {
    struct peer peers[PEERS];
    uint64_t now_ms, wall_ms, boots, order;
    uint32_t turn; /* the pair of peers that step() serves next */
    bool with_disks;
    struct {
        uint64_t epoch, seq;
        char publish;
    } delivered[256];
    uint32_t delivered_count;
    struct wire_frame frame;
} *story;

/* NOLINTNEXTLINE(bugprone-macro-parentheses): a declared name cannot be in parentheses. */
#define EACH_NAME(name, names) for (const char *name = (names); *name != '\0'; name++)
#define EXPECT_LOG(name, text) assert_string_equal(log_of(name), text)
#define STORY(name) cmocka_unit_test_setup_teardown(name, story_begin, story_end)
/* Steps until @condition holds. */
#define UNTIL(condition)                                                      \
    for (uint64_t end_ms = story->now_ms + PATIENCE_MS; !(condition); step()) \
        if (story->now_ms > end_ms) fail_msg("never: %s", #condition)

static const char everybody[] = "abcdef";

static inline uint32_t slot_of(char name)
{
    DUN_ASSERT(name >= 'a' && name < 'a' + PEERS);
    return (uint32_t)(name - 'a');
}

static inline struct peer *peer(char name)
{
    return &story->peers[slot_of(name)];
}

static inline struct vsr *at(char name)
{
    return &peer(name)->v;
}

static inline struct dun_id id_of(char name)
{
    return peer(name)->shared.replicas.ids[slot_of(name)];
}

static inline uint64_t slots_of(const char *names)
{
    uint64_t slots = 0;
    EACH_NAME (p, names)
        slots |= replica_bit(slot_of(*p));
    return slots;
}

/* With the latest id of each name. A capital letter is a vacant seat. */
static inline struct roster seats(const char *names)
{
    struct roster r = {0};
    EACH_NAME (p, names) {
        const char name[] = {(char)(*p | 0x20), '\0'};
        roster_add(&r, name, *p == name[0] ? id_of(*p) : (struct dun_id){0, 0});
    }
    return r;
}

/* ---- looking in ---- */

static inline const char *log_of(char name)
{
    static char text[64];
    const struct vsr *v = at(name);
    size_t len = 0;
    for (uint64_t i = v->log.first; i <= v->log.head && len < sizeof text - 2; i++) {
        struct store_op op;
        assert_int_equal(store_op_decode(dun_blob_slice(vsr_log_at(&v->log, i)->op), &op), DUN_OK);
        if (i == v->commit + 1) text[len++] = '|';
        if (op.type == STORE_OP_PUBLISH)
            text[len++] = (char)op.publish.data.data[0];
        else
            text[len++] = op.type == STORE_OP_SEAL ? 'S' : 'E';
    }
    text[len] = '\0';
    return text;
}

static inline uint64_t era_of(char name)
{
    return at(name)->log_view.era;
}

static inline uint64_t config_of(char name)
{
    return vsr_view_config(at(name)->log_view);
}

static inline uint64_t epoch_of(char name)
{
    return store_group_epoch(peer(name)->shared.store, 0);
}

/* The one of @names that leads the highest view. */
static inline char primary_among(const char *names)
{
    char best = NOBODY;
    EACH_NAME (p, names)
        if (peer(*p)->up && vsr_is_primary(at(*p)) &&
            (best == NOBODY || vsr_view_cmp(at(*p)->view, at(best)->view) > 0))
            best = *p;
    return best;
}

/* Do @names all follow one of them, in its view, and have they committed all of its log? */
static inline bool settled(const char *names)
{
    char primary = primary_among(names);
    if (primary == NOBODY) return false;
    EACH_NAME (p, names) {
        const struct vsr *v = at(*p), *lead = at(primary);
        if (!peer(*p)->up || v->status != VSR_NORMAL || vsr_view_cmp(v->view, lead->view) != 0 ||
            v->commit != lead->log.head || (*p != primary && !vsr_peer_keeps_up(lead, slot_of(*p))))
            return false;
    }
    return true;
}

static inline void note_delivery(const struct store_msg *m)
{
    for (uint32_t i = 0; i < story->delivered_count; i++) {
        if (story->delivered[i].epoch != m->epoch || story->delivered[i].seq != m->seq) continue;
        assert_int_equal(story->delivered[i].publish, m->data.data[0]);
        return;
    }
    assert_true(story->delivered_count < DUN_COUNT(story->delivered));
    story->delivered[story->delivered_count].epoch = m->epoch;
    story->delivered[story->delivered_count].seq = m->seq;
    story->delivered[story->delivered_count++].publish = (char)m->data.data[0];
}

/* After each call into a group: takes its effects, and checks what must always hold. */
static inline void drain(struct peer *p)
{
    for (uint32_t i = 0; i < p->shared.applied_count; i++) {
        struct store_msg *m = p->shared.applied[i].result.msg;
        if (m != NULL) note_delivery(m);
        store_msg_unref(m);
    }
    p->shared.applied_count = 0;
    vsr_check(&p->v);
    assert_false(p->shared.diverged);
    bool void_vote = p->view.era != p->log_era && p->v.log_view.era == p->log_era &&
                     vsr_view_config(p->v.log_view) >= vsr_view_config(p->view);
    assert_true(p->v.commit >= p->commit && (void_vote || vsr_view_cmp(p->v.view, p->view) >= 0));
    if (p->v.seed) return; /* a seed may be dropped */
    p->commit = p->v.commit;
    p->view = p->v.view;
    p->log_era = p->v.log_view.era;
}

/* ---- who hears whom ---- */

static inline bool hears(uint32_t to, uint32_t from)
{
    return to != from && story->peers[to].up && story->peers[from].up &&
           !replica_in(story->peers[to].deaf_to, from);
}

/* Sets what a node would know from the headers of packets. */
static inline void take_headers(struct peer *p)
{
    struct vsr_shared *s = &p->shared;
    uint32_t self = s->replicas.self;
    s->answering = 0;
    s->hears[self] = replica_bit(self);
    for (uint32_t i = 0; i < PEERS; i++) {
        const struct vsr_shared *other = &story->peers[i].shared;
        s->fresh[i] = hears(self, i);
        if (!s->fresh[i]) continue;
        s->hears[self] |= replica_bit(i);
        if (hears(i, self)) s->answering |= replica_bit(i);
        if (s->boots[i] == other->boots[i]) continue;
        s->boots[i] = other->boots[i];
        s->replicas.ids[i] = other->replicas.ids[i];
        vsr_peer_reset(&p->v, i);
    }
    uint64_t heard = (s->answering | replica_bit(self)) & p->v.seats;
    s->contact = p->v.roster.count == 0 || replica_count(heard) >= p->v.roster.quorum;
}

static inline void update_contact(void)
{
    EACH_NAME (p, everybody)
        if (peer(*p)->up) take_headers(peer(*p));
    for (uint32_t i = 0; i < PEERS; i++) {
        struct vsr_shared *s = &story->peers[i].shared;
        s->reaches[i] = s->contact ? replica_bit(i) : 0;
        for (uint32_t k = 0; k < PEERS; k++) {
            s->usable[k] = replica_in(s->answering, k) && story->peers[k].shared.contact;
            if (s->usable[k]) s->reaches[i] |= replica_bit(k);
        }
    }
    for (uint32_t i = 0; i < PEERS; i++)
        for (uint32_t k = 0; k < PEERS; k++) {
            if (k == i) continue;
            story->peers[i].shared.hears[k] = hears(i, k) ? story->peers[k].shared.hears[k] : 0;
            story->peers[i].shared.reaches[k] = hears(i, k) ? story->peers[k].shared.reaches[k] : 0;
        }
}

static inline void cut_one_way(const char *from, const char *to)
{
    EACH_NAME (p, to)
        peer(*p)->deaf_to |= (uint32_t)slots_of(from);
    update_contact();
}

static inline void cut(const char *these, const char *those)
{
    cut_one_way(these, those);
    cut_one_way(those, these);
}

static inline void heal(void)
{
    EACH_NAME (p, everybody)
        peer(*p)->deaf_to = 0;
    update_contact();
}

/* ---- frames and time ---- */

static inline void sync_disk(struct peer *p)
{
    struct journal *j = p->shared.journal;
    uint64_t woken[DUN_GROUPS_MAX / 64];
    if (j == NULL || p->disk_hangs) return;
    for (vsr_disk_note(&p->v); journal_due(j, story->now_ms, story->wall_ms);
         vsr_disk_note(&p->v)) {
        const struct journal_batch *b = journal_take(j, story->now_ms, story->wall_ms);
        for (uint32_t i = 0; i < b->count; i++)
            memory_disk_perform(&p->disk, &b->at[i]);
        journal_done(j, b->lane, story->now_ms, woken);
        if ((woken[0] & 1) != 0) vsr_disk_synced(&p->v);
        drain(p);
    }
}

/* Hands story->frame to @to. */
static inline void receive(char from, char to)
{
    struct peer *p = peer(to);
    story->frame.order = ++story->order;
    p->shared.echo_ms = story->now_ms;
    p->shared.majority = peer(from)->shared.contact;
    assert_int_equal(vsr_recv(&p->v, slot_of(from), &story->frame), DUN_OK);
    drain(p);
}

static inline void lose_frames(char from, char to)
{
    struct outbox *o = &peer(from)->shared.outbox;
    uint32_t slot = slot_of(to);
    o->flows[slot].taken = o->flows[slot].sent += o->frames[slot].len;
    outbox_clear(o, slot);
}

/* @from flushes, with its heartbeat. All that it has written for @to arrives, unless that link is
 * cut. What it has written for others stays on its way. Returns the types of the frames, a bit each. */
static inline uint32_t say(char from, char to)
{
    struct peer *p = peer(from);
    uint32_t types = 0;
    sync_disk(p);
    if (p->shared.outbox.frames[slot_of(to)].len == 0) vsr_announce(&p->v);
    vsr_flush(&p->v);
    struct mp_reader r = mp_reader(dun_buf_view(&p->shared.outbox.frames[slot_of(to)]));
    while (hears(slot_of(to), slot_of(from)) && wire_read_frame(&r, &story->frame) == DUN_OK) {
        types |= 1U << story->frame.type;
        receive(from, to);
    }
    lose_frames(from, to);
    return types;
}

static inline void talk(char from, const char *others)
{
    EACH_NAME (p, others) {
        (void)say(from, *p);
        (void)say(*p, from);
    }
}

static inline void pass(uint64_t ms)
{
    story->now_ms += ms;
    story->wall_ms += ms;
    EACH_NAME (p, everybody) {
        peer(*p)->shared.now_ms = story->now_ms;
        peer(*p)->shared.wall_ms = story->wall_ms;
    }
    update_contact();
}

static inline void tick(char name)
{
    vsr_tick(at(name));
    drain(peer(name));
}

/* One peer ticks, or says something to one other. All have had their turn after STEP_MS. */
static inline void step(void)
{
    for (bool done = false; !done;) {
        if (story->turn == 0) pass(STEP_MS);
        char from = (char)('a' + story->turn / PEERS), to = (char)('a' + story->turn % PEERS);
        story->turn = (story->turn + 1) % (PEERS * PEERS);
        if (!peer(from)->up) continue;
        done = peer(to)->up;
        if (from == to)
            tick(from);
        else if (done)
            (void)say(from, to);
        else
            lose_frames(from, to);
    }
}

static inline void run(uint64_t ms)
{
    for (uint64_t end_ms = story->now_ms + ms; story->now_ms < end_ms;)
        step();
}

/* Frames that are on their way never arrive. */
static inline void lose_all_frames(void)
{
    EACH_NAME (from, everybody)
        EACH_NAME (to, everybody)
            if (peer(*from)->up) lose_frames(*from, *to);
}

/* Fills story->frame with what @name would say of itself. A story may change it before receive(). */
static inline struct wire_frame *roster_frame(char name)
{
    struct wire_frame *f = &story->frame;
    vsr_summary(at(name), f);
    f->type = WIRE_ROSTER;
    f->roster = at(name)->roster;
    return f;
}

/* Likewise, for a proposal of the next era that @name has not made. */
static inline struct wire_frame *proposal_frame(char name, const char *members)
{
    struct wire_frame *f = roster_frame(name);
    f->type = WIRE_PROPOSAL;
    f->status = VSR_VIEW_CHANGE;
    f->works = false;
    f->view = (struct vsr_view){f->view.era + 1, (config_of(name) + 1) << VSR_VIEW_NUMBER_BITS};
    f->roster = seats(members);
    return f;
}

/* ---- clients and operators ---- */

static inline dun_err try_publish(char name, char publish)
{
    const char data[] = {publish, '\0'};
    struct store_op op = {0};
    fx_publish_op(&op, "c", data);
    struct dun_blob *blob = fx_blob(&op);
    dun_err e = vsr_submit(at(name), blob);
    dun_blob_unref(blob);
    drain(peer(name));
    return e;
}

static inline void publish(char name, char digit)
{
    assert_int_equal(try_publish(name, digit), DUN_OK);
}

/* Until all of @names have committed it. */
static inline void commit(const char *names, char digit)
{
    UNTIL(settled(names));
    publish(primary_among(names), digit);
    UNTIL(settled(names));
}

static inline dun_err try_seal(char name, const char *members)
{
    struct roster to = seats(members);
    dun_err e = vsr_seal(at(name), &to);
    drain(peer(name));
    return e;
}

static inline void seal(char name, const char *members)
{
    assert_int_equal(try_seal(name, members), DUN_OK);
}

static inline bool has_members(char name, const char *members)
{
    struct roster want = seats(members);
    return roster_equal(&at(name)->roster, &want);
}

static inline void give_up(const char *names)
{
    EACH_NAME (p, everybody)
        if (peer(*p)->up) peer(*p)->shared.given_up = slots_of(names);
}

/* ---- life ---- */

static inline void open_files(struct peer *p, const char *name, enum files files)
{
    struct vsr_shared *s = &p->shared;
    if (files == NO_FILES) {
        memory_disk_deinit(&p->disk);
        p->disk = (struct memory_disk){0};
    }
    struct journal_reader reader = memory_disk_reader(&p->disk);
    struct journal_report report;
    struct journal_config c = {.store = s->store,
                               .name = name,
                               .id = s->replicas.ids[s->replicas.self],
                               .always = true,
                               .restored = files == RESTORED_FILES,
                               .wall_ms = story->wall_ms};
    assert_int_equal(journal_open(&s->journal, &c, &reader, &report), DUN_OK);
    s->replicas.ids[s->replicas.self] = journal_id(s->journal);
    assert_int_equal(vsr_disk_load(&p->v), DUN_OK);
    vsr_disk_begin(&p->v);
    sync_disk(p);
}

static inline void start(const char *names, enum files files)
{
    EACH_NAME (name, names) {
        struct peer *p = peer(*name);
        struct vsr_shared *s = &p->shared;
        struct store_config sc = fx_config();
        uint32_t self = slot_of(*name);
        DUN_ASSERT(!p->up && (files == NO_FILES || story->with_disks));
        sc.group_count = 1;
        *s = (struct vsr_shared){.now_ms = story->now_ms,
                                 .wall_ms = story->wall_ms,
                                 .max_inflight = 4,
                                 .log_bytes_max = DUN_LOG_BYTES_MAX,
                                 .log_budget = DUN_LOG_BYTES_MAX,
                                 .store = fx_create(&sc)};
        EACH_NAME (other, everybody)
            (void)replicas_add(&s->replicas, (const char[]){*other, '\0'});
        s->replicas.self = self;
        s->boots[self] = ++story->boots;
        s->replicas.ids[self] = (struct dun_id){1, story->boots};
        dun_prng_seed(&s->prng, story->boots);
        vsr_init(&p->v, s, 0);
        p->up = true;
        p->disk_hangs = false;
        p->commit = 0; /* files need not have the last commit number */
        p->view = (struct vsr_view){0, 0};
        if (story->with_disks) open_files(p, s->replicas.names[self], files);
    }
    update_contact();
}

static inline void crash(const char *names)
{
    EACH_NAME (name, names) {
        struct peer *p = peer(*name);
        DUN_ASSERT(p->up);
        vsr_deinit(&p->v);
        journal_destroy(p->shared.journal);
        vsr_shared_deinit(&p->shared);
        store_destroy(p->shared.store);
        p->up = false;
    }
    update_contact();
}

static inline void restart(const char *names, enum files files)
{
    crash(names);
    start(names, files);
}

/* Lets each of @names found a group of @founders. */
static inline void allow_founding(const char *names, const char *founders)
{
    EACH_NAME (p, names) {
        peer(*p)->shared.founders = seats(founders);
        peer(*p)->shared.founding = VSR_FOUNDS_GROUPS;
    }
}

static inline void make_primary(char name, const char *names)
{
    UNTIL(settled(names));
    vsr_handover_begin(at(primary_among(names)), slot_of(name));
    UNTIL(settled(names) && primary_among(names) == name);
    run(2 * STEP_MS); /* everybody has heard everybody's view */
    lose_all_frames();
}

/* @members found the group, and the first of them leads it. All, with @learners, have "E1". */
static inline void found(const char *members, const char *learners)
{
    char all[PEERS + 1];
    (void)snprintf(all, sizeof all, "%s%s", members, learners);
    start(all, NO_FILES);
    allow_founding(members, members);
    commit(all, '1');
    make_primary(members[0], all);
}

static inline int story_begin(void **state)
{
    (void)state;
    story = dun_calloc(1, sizeof *story);
    story->now_ms = 1000;
    story->wall_ms = 1700000000000;
    return 0;
}

static inline int story_end(void **state)
{
    (void)state;
    EACH_NAME (p, everybody) {
        if (peer(*p)->up) crash((const char[]){*p, '\0'});
        memory_disk_deinit(&peer(*p)->disk);
    }
    dun_free(story);
    return 0;
}

static inline void story_restart(void)
{
    (void)story_end(NULL);
    (void)story_begin(NULL);
}

/* ---- a crash at each step ---- */

enum fate { STAYS_DOWN, LOSES_MEMORY, KEEPS_FILES, FATES };

struct plot {
    void (*begin)(void);
    bool (*is_over)(void);
    const char *victims;
    void (*judge)(char victim, enum fate fate); /* runs the story to its end */
};

/* Tells the plot again for each victim, each fate and each step up to its end. */
static inline void crash_at_each_step(const struct plot *plot)
{
    uint32_t stories = 0;
    for (enum fate fate = STAYS_DOWN; fate < FATES; fate++) {
        EACH_NAME (victim, plot->victims) {
            const char name[] = {*victim, '\0'};
            bool over = false;
            for (uint32_t steps = 0; !over; steps++, stories++) {
                assert_true(steps < 1000);
                story_restart();
                story->with_disks = fate == KEEPS_FILES;
                plot->begin();
                for (uint32_t i = 0; i < steps; i++)
                    step();
                over = plot->is_over();
                crash(name);
                if (fate != STAYS_DOWN)
                    start(name, fate == KEEPS_FILES ? COMPLETE_FILES : NO_FILES);
                plot->judge(*victim, fate);
            }
        }
    }
    print_message("%u stories\n", stories);
}

/* Those of @names that are up. Valid until the next call. */
static inline const char *living(const char *names)
{
    static char text[PEERS + 1];
    size_t len = 0;
    EACH_NAME (p, names)
        if (peer(*p)->up) text[len++] = *p;
    text[len] = '\0';
    return text;
}

#endif
