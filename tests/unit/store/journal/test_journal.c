/* tests/unit/store/journal/test_journal.c: a journal on a disk in memory. tests/sim/disk runs whole clusters. */
#include "tests/unit/store/fixture.h"

#include "store/internal_channels.h"
#include "tests/lib/memory_disk.h"

enum { GROUPS = 4, MINUTE_MS = 60000 };

struct peer {
    struct memory_disk disk;
    struct journal_config config;
    struct journal *j;
    struct journal_report report;
    uint64_t max_memory, now_ms, ids;
    dun_err (*read)(void *, const char *, uint64_t, void *, size_t,
                    size_t *); /* NULL: the disk's */
};

static dun_err try_open(struct peer *p)
{
    struct store_config c = fx_config();
    struct journal_reader reader = memory_disk_reader(&p->disk);
    if (p->read != NULL) reader.read = p->read;
    if (p->max_memory != 0) c.max_memory = p->max_memory;
    if (p->config.name == NULL) p->config.name = "n1";
    p->config.store = fx_create(&c);
    p->config.id = (struct dun_id){7, ++p->ids};
    p->config.wall_ms = ++p->now_ms;
    p->j = NULL;
    return journal_open(&p->j, &p->config, &reader, &p->report);
}

static void crash(struct peer *p)
{
    journal_destroy(p->j);
    store_destroy(p->config.store);
}

/* Performs @most operations of the next batch at most. true: that was all of it. */
static bool perform(struct peer *p, uint32_t most)
{
    uint64_t woken[DUN_GROUPS_MAX / 64];
    const struct journal_batch *b = journal_take(p->j, p->now_ms, p->now_ms);
    for (uint32_t i = 0; i < b->count && i < most; i++)
        memory_disk_perform(&p->disk, &b->at[i]);
    if (most < b->count) return false;
    journal_done(p->j, b->lane, p->now_ms, woken);
    return true;
}

static void settle(struct peer *p)
{
    p->now_ms += JOURNAL_COMMIT_MS;
    for (int n = 0; journal_due(p->j, p->now_ms, p->now_ms); n++) {
        assert_true(n < 10000);
        perform(p, UINT32_MAX);
    }
}

static void start(struct peer *p, enum journal_verdict want)
{
    assert_int_equal(try_open(p), DUN_OK);
    assert_int_equal(p->report.verdict, want);
    settle(p);
    assert_false(journal_starting(p->j));
}

static void finish(struct peer *p)
{
    crash(p);
    memory_disk_deinit(&p->disk);
}

static void prepare(struct peer *p, uint32_t group, const char *channel, const char *data)
{
    struct store_op op = {0};
    fx_publish_op(&op, channel, data);
    struct dun_blob *blob = fx_blob(&op);
    journal_append(p->j, group, (struct journal_entry){p->now_ms, blob});
    dun_blob_unref(blob);
}

static void commit_head(struct peer *p, uint32_t group)
{
    struct store_result result;
    uint64_t op = journal_head(p->j, group);
    struct journal_entry e = journal_entry(p->j, group, op);
    store_apply(p->config.store, group, e.time_ms, e.op, &result);
    journal_commit(p->j, group, op, p->now_ms);
}

static void publish(struct peer *p, uint32_t group, const char *channel, const char *data)
{
    prepare(p, group, channel, data);
    commit_head(p, group);
}

static uint64_t seq_of(const struct peer *p, uint32_t group, const char *channel)
{
    return fx_position(p->config.store, group, channel).seq;
}

static bool disk_has(const struct peer *p, const char *text)
{
    for (uint32_t i = 0; i < p->disk.now.count; i++) {
        const struct dun_buf *b = &p->disk.now.at[i].inode->data;
        if (b->len != 0 && memmem(b->data, b->len, text, strlen(text)) != NULL) return true;
    }
    return false;
}

/* Several segments and snapshots, and an uncommitted operation in group 0. */
static void fill(struct peer *p)
{
    *p = (struct peer){.config = {.always = true, .segment_bytes = 700}, .now_ms = 1000};
    start(p, JOURNAL_EMPTY);
    journal_set_state(p->j, 0, dun_slice_str("view 1"));
    for (uint32_t i = 0; i < 90; i++) {
        publish(p, i % 3, "one:a", "\"0123456789\"");
        if (i % 5 == 0) settle(p);
    }
    prepare(p, 0, "one:a", "1");
    settle(p);
}

static void complete_files_bring_back_everything_and_the_id(void **state)
{
    (void)state;
    struct peer p;
    fill(&p);
    struct dun_id id = journal_id(p.j);
    uint64_t digest = store_digest(p.config.store, 1);
    crash(&p);
    p.now_ms += 5000;
    assert_int_equal(try_open(&p), DUN_OK);
    struct journal_found found = journal_found(p.j, 0);
    assert_int_equal(p.report.verdict, JOURNAL_COMPLETE);
    assert_true(p.report.segments > 1 && p.report.snapshots > 0 && !p.report.torn);
    assert_true(dun_id_equal(journal_id(p.j), id) && !found.seed);
    assert_true(found.commit == 30 && found.head == 31 && dun_slice_is(found.state, "view 1"));
    assert_true(found.clock_ms <= p.now_ms - 5000); /* one wall clock expires nothing */
    assert_true(found.clock_ms + 2 * (uint64_t)JOURNAL_COMMIT_MS >= p.now_ms - 5000);
    assert_int_equal(store_digest(p.config.store, 1), digest);
    finish(&p);
}

static void expired_messages_in_the_log_evict_no_valid_ones(void **state)
{
    (void)state;
    char data[2000];
    struct store_stats stats;
    struct peer p = {.config.always = true, .max_memory = 200000, .now_ms = 1000};
    memset(data, '1', sizeof data);
    data[sizeof data - 1] = '\0';
    start(&p, JOURNAL_EMPTY);
    publish(&p, 0, "long:a", data);
    for (int i = 0; i < 120; i++) {
        char channel[32];
        (void)snprintf(channel, sizeof channel, "short:%d", i);
        publish(&p, 1, channel, data);
        settle(&p);
        p.now_ms += 1000;
        store_trim(p.config.store, 1, p.now_ms);
    }
    crash(&p);
    assert_int_equal(try_open(&p), DUN_OK);
    store_stats(p.config.store, &stats);
    assert_int_equal(stats.evicted, 0);
    assert_int_equal(fx_position(p.config.store, 0, "long:a").first_seq, 1);
    finish(&p);
}

static void an_idle_group_keeps_its_clock_and_gains_no_downtime(void **state)
{
    (void)state;
    for (int clean = 0; clean < 2; clean++) {
        struct peer p = {.config.always = true, .now_ms = 1000};
        start(&p, JOURNAL_EMPTY);
        publish(&p, 0, "short:a", "1");
        settle(&p);
        /* Ten minutes pass, but the wall clock is set back meanwhile. */
        uint64_t true_ms = p.now_ms + 10 * (uint64_t)MINUTE_MS;
        p.now_ms += MINUTE_MS;
        journal_commit(p.j, 0, 1, true_ms);
        assert_false(journal_due(p.j, p.now_ms, p.now_ms));
        if (clean)
            journal_stop(p.j);
        else
            store_trim(p.config.store, 0, true_ms);
        settle(&p);
        crash(&p);
        p.now_ms = true_ms;
        assert_int_equal(try_open(&p), DUN_OK);
        assert_false(store_has_messages(p.config.store, 0));
        assert_int_equal(journal_found(p.j, 0).clock_ms, true_ms);
        assert_int_equal(journal_found(p.j, 0).lag_ms, 0);
        finish(&p);
    }
}

static void a_clock_that_is_set_back_does_not_return(void **state)
{
    (void)state;
    struct peer p = {.config.always = true, .now_ms = 1000};
    start(&p, JOURNAL_EMPTY);
    publish(&p, 0, "a", "1");
    journal_commit(p.j, 0, 1, 60 * (uint64_t)MINUTE_MS);
    settle(&p);
    prepare(&p, 0, "a", "2");
    journal_commit(p.j, 0, 1, MINUTE_MS);
    journal_set_lag(p.j, 0, 59 * (int64_t)MINUTE_MS);
    settle(&p);
    crash(&p);
    assert_int_equal(try_open(&p), DUN_OK);
    assert_int_equal(journal_found(p.j, 0).clock_ms, MINUTE_MS);
    finish(&p);
}

static void an_idle_groups_lag_is_written_when_it_has_moved(void **state)
{
    (void)state;
    static const struct {
        int64_t set_ms, found_ms;
    } cases[] = {
        {400, 0}, {-400, 0}, {600, 600}, {-600, -600}, {JOURNAL_LAG_UNKNOWN, JOURNAL_LAG_UNKNOWN}};
    for (size_t i = 0; i < DUN_COUNT(cases); i++) {
        struct peer p = {.config.always = true, .now_ms = 1000};
        start(&p, JOURNAL_EMPTY);
        publish(&p, 0, "a", "1");
        settle(&p);
        journal_set_lag(p.j, 0, cases[i].set_ms);
        p.now_ms += JOURNAL_COMMIT_MS;
        assert_int_equal(journal_due(p.j, p.now_ms, p.now_ms), cases[i].found_ms != 0);
        settle(&p);
        crash(&p);
        assert_int_equal(try_open(&p), DUN_OK);
        assert_int_equal(journal_found(p.j, 0).lag_ms, cases[i].found_ms);
        finish(&p);
    }
}

static void nothing_is_reported_before_it_is_synced(void **state)
{
    (void)state;
    struct peer p;
    fill(&p);
    prepare(&p, 0, "one:a", "2");
    assert_true(journal_settled(p.j, 0) && journal_durable(p.j, 0) == 31);
    settle(&p);
    assert_int_equal(journal_durable(p.j, 0), 32);
    journal_truncate(p.j, 0, 30);
    journal_set_state(p.j, 1, dun_slice_str("view 2"));
    assert_false(journal_settled(p.j, 0) || journal_settled(p.j, 1));
    assert_true(journal_durable(p.j, 0) == 0 && journal_settled(p.j, 2));
    settle(&p);
    assert_true(journal_settled(p.j, 1) && journal_durable(p.j, 0) == 30);
    crash(&p);
    start(&p, JOURNAL_COMPLETE);
    assert_int_equal(journal_head(p.j, 0), 30);
    finish(&p);
}

static void cut_power_at_any_step(struct dun_id cluster, int rounds)
{
    struct peer p;
    struct dun_prng prng;
    uint32_t torn = 0;
    dun_prng_seed(&prng, 1);
    fill(&p);
    journal_set_cluster(p.j, cluster);
    settle(&p);
    for (int round = 0; round < rounds; round++) {
        uint64_t promised = seq_of(&p, 1, "one:a");
        publish(&p, 1, "one:a", "\"0123456789\"");
        promised += perform(&p, (uint32_t)dun_prng_range(&prng, 0, 12)) &&
                    journal_durable(p.j, 1) == journal_head(p.j, 1);
        do { /* also in the start that follows */
            crash(&p);
            memory_disk_power_cut(&p.disk, &prng);
            assert_int_equal(try_open(&p), DUN_OK);
            assert_int_equal(p.report.verdict, JOURNAL_COMPLETE);
            torn += p.report.torn;
        } while (!perform(&p, (uint32_t)dun_prng_range(&prng, 0, 20)));
        assert_true(seq_of(&p, 1, "one:a") >= promised);
    }
    assert_true(torn > 50);
    finish(&p);
}

static void a_power_cut_at_any_step_is_no_damage(void **state)
{
    (void)state;
    cut_power_at_any_step((struct dun_id){0, 0}, 1500);
    cut_power_at_any_step((struct dun_id){1, 2}, 500);
}

/* Damages a copy, which must be reported with that file, and be whole again after one start. */
static void expect_damage(const struct peer *whole, uint32_t file, enum memory_damage how,
                          uint64_t at)
{
    struct peer p = {.config = whole->config, .now_ms = whole->now_ms, .ids = 100};
    const char *name = whole->disk.now.at[file].name;
    memory_disk_copy(&p.disk, &whole->disk);
    memory_disk_damage(&p.disk, file, how, at);
    assert_int_equal(try_open(&p), DUN_OK);
    if (strcmp(name, "head") == 0 && p.report.verdict == JOURNAL_COMPLETE) {
        /* A bad newer slot looks torn, and loses nothing: the log has its batch. */
        assert_true(how != MEMORY_DELETE && journal_head(p.j, 0) == 31);
        finish(&p);
        return;
    }
    assert_int_equal(p.report.verdict, JOURNAL_DAMAGED);
    settle(&p);
    assert_int_equal(p.disk.aside_count, 1);
    assert_int_equal(p.disk.aside.count, whole->disk.now.count - (how == MEMORY_DELETE));
    if (how != MEMORY_CUT) assert_string_equal(p.report.file, name);
    if (how == MEMORY_FLIP) assert_true(p.report.offset <= at / 8);
    assert_false(dun_id_equal(journal_id(p.j), journal_id(whole->j)));
    uint64_t seq = seq_of(&p, 0, "one:a");
    assert_true(seq <= 30 && journal_head(p.j, 0) == seq);
    crash(&p);
    start(&p, JOURNAL_COMPLETE);
    assert_int_equal(seq_of(&p, 0, "one:a"), seq);
    finish(&p);
}

static void every_flipped_bit_cut_and_missing_file_is_damage(void **state)
{
    (void)state;
    struct peer p;
    fill(&p);
    for (uint32_t i = 0; i < p.disk.now.count; i++) {
        const struct dun_buf *b = &p.disk.now.at[i].inode->data;
        bool head = strcmp(p.disk.now.at[i].name, "head") == 0;
        size_t len = b->len;
        while (!head && b->data[len - 1] == 0) /* Zeros fill a segment's last block. */
            len--;
        expect_damage(&p, i, MEMORY_DELETE, 0);
        for (uint64_t at = 0; at < len; at += 7) {
            if (head && at % JOURNAL_SLOT_SIZE > JOURNAL_HEADER_SIZE + 20) continue; /* unused */
            expect_damage(&p, i, MEMORY_FLIP, 8 * at + at % 8);
            expect_damage(&p, i, MEMORY_CUT, at);
        }
    }
    finish(&p);
}

/* One segment, in which each batch has a new operation and the last one's commit for every group. */
static void fill_all_groups(struct peer *p, uint64_t rounds)
{
    *p = (struct peer){.config.always = true, .now_ms = 1000};
    start(p, JOURNAL_EMPTY);
    for (uint64_t op = 1; op <= rounds; op++) {
        for (uint32_t g = 0; g < GROUPS; g++)
            prepare(p, g, "long:a", "\"0123456789\"");
        settle(p);
        for (uint32_t g = 0; g < GROUPS; g++)
            commit_head(p, g);
    }
    settle(p);
    journal_stop(p->j);
    settle(p);
    crash(p);
}

static uint32_t file_named(const struct peer *p, const char *name)
{
    uint32_t file = 0;
    while (strcmp(p->disk.now.at[file].name, name) != 0)
        file++;
    return file;
}

/* Opens a copy with damage in its first segment, and returns how many groups have lost something. */
static uint32_t groups_harmed(const struct peer *whole, enum memory_damage how, uint64_t at,
                              uint64_t rounds)
{
    struct peer p = {.config = whole->config, .now_ms = whole->now_ms, .ids = 100};
    uint32_t harmed = 0;
    memory_disk_copy(&p.disk, &whole->disk);
    memory_disk_damage(&p.disk, file_named(&p, "log-0000000001"), how, at);
    assert_int_equal(try_open(&p), DUN_OK);
    assert_int_equal(p.report.verdict, JOURNAL_DAMAGED);
    for (uint32_t g = 0; g < GROUPS; g++)
        harmed += seq_of(&p, g, "long:a") != rounds;
    finish(&p);
    return harmed;
}

static void a_flipped_bit_in_the_log_costs_one_group_at_most(void **state)
{
    (void)state;
    struct peer p;
    fill_all_groups(&p, 4);
    uint64_t len = memory_disk_find(&p.disk, "log-0000000001")->data.len, harmful = 0;
    for (uint64_t at = 0; at < len; at++) {
        uint32_t harmed = groups_harmed(&p, MEMORY_FLIP, 8 * at + at % 8, 4);
        if (harmed > 1) fail_msg("offset %d of %d harms %u groups", (int)at, (int)len, harmed);
        harmful += harmed;
    }
    assert_true(harmful > len / 3);
    memory_disk_deinit(&p.disk);
}

static uint64_t offset_of(const struct peer *p, const char *text)
{
    const struct dun_buf *b = &memory_disk_find(&p->disk, "log-0000000001")->data;
    return (uint64_t)((const uint8_t *)memmem(b->data, b->len, text, strlen(text)) - b->data);
}

static void operations_that_a_lost_record_replaced_are_never_applied(void **state)
{
    (void)state;
    for (enum memory_damage how = MEMORY_FLIP; how <= MEMORY_ZERO; how += MEMORY_ZERO) {
        struct peer p = {.config.always = true, .now_ms = 1000};
        start(&p, JOURNAL_EMPTY);
        prepare(&p, 1, "long:stale", "1");
        settle(&p);
        journal_truncate(p.j, 1, 0);
        prepare(&p, 1, "long:a", "\"REPLACEMENT\"");
        journal_set_state(p.j, 1, dun_slice_str("view 2"));
        for (int i = 0; i < 20; i++) {
            settle(&p);
            publish(&p, 0, "long:a", "1");
        }
        commit_head(&p, 1);
        publish(&p, 2, "long:a", "1");
        settle(&p);
        crash(&p);
        uint64_t at = offset_of(&p, "REPLACEMENT");
        memory_disk_damage(&p.disk, file_named(&p, "log-0000000001"), how,
                           how == MEMORY_FLIP ? 8 * at : at);
        start(&p, JOURNAL_DAMAGED);
        assert_int_equal(seq_of(&p, 1, "long:stale"), 0);
        assert_int_equal(seq_of(&p, 2, "long:a"), 1);
        finish(&p);
    }
}

/* The disk cannot read the second block of any segment. */
static dun_err read_with_bad_block(void *ctx, const char *name, uint64_t offset, void *to,
                                   size_t size, size_t *got)
{
    if (name[0] == 'l' && offset < 8192 && offset + size > 4096) return DUN_E_IO;
    return memory_disk_read(ctx, name, offset, to, size, got);
}

static void an_unreadable_block_costs_only_the_groups_in_it(void **state)
{
    (void)state;
    struct peer p = {.config.always = true, .now_ms = 1000};
    start(&p, JOURNAL_EMPTY);
    for (uint32_t i = 0; i < 200; i++) {
        publish(&p, i < 5 || i >= 195, "long:a", "1");
        settle(&p);
    }
    crash(&p);
    p.read = read_with_bad_block;
    assert_int_equal(try_open(&p), DUN_OK);
    assert_string_equal(p.report.why, "the disk cannot read it");
    assert_in_range(seq_of(&p, 0, "long:a"), 10, 100);
    assert_int_equal(seq_of(&p, 1, "long:a"), 10);
    finish(&p);
}

static void interrupted_repairs_do_not_pile_up(void **state)
{
    (void)state;
    struct peer p;
    fill_all_groups(&p, 200);
    uint64_t bytes = memory_disk_bytes(&p.disk);
    memory_disk_damage(&p.disk, file_named(&p, "head"), MEMORY_DELETE, 0);
    p.config.step_bytes = 1;
    for (int i = 0; i < 20; i++) {
        assert_int_equal(try_open(&p), DUN_OK);
        for (int group = 1; group < GROUPS; group++)
            perform(&p, UINT32_MAX);
        assert_true(journal_starting(p.j) && memory_disk_bytes(&p.disk) < 2 * bytes);
        crash(&p);
    }
    start(&p, JOURNAL_DAMAGED);
    assert_true(p.disk.aside_count == 1 && seq_of(&p, 3, "long:a") == 200);
    finish(&p);
}

/* The newest offset of "long:a" in group 0 of the files that were set aside. */
static uint64_t seq_set_aside(const struct peer *p, enum journal_verdict want)
{
    struct peer reader = {.disk = memory_disk_aside(&p->disk), .now_ms = p->now_ms};
    assert_int_equal(try_open(&reader), DUN_OK);
    assert_int_equal(reader.report.verdict, want);
    uint64_t seq = seq_of(&reader, 0, "long:a");
    crash(&reader);
    return seq;
}

static void discarded_files_are_set_aside_if_they_have_a_message(void **state)
{
    (void)state;
    for (uint64_t messages = 0; messages < 2; messages++) {
        struct peer p;
        fill_all_groups(&p, messages);
        p.config.discard = true;
        start(&p, JOURNAL_EMPTY);
        assert_int_equal(seq_of(&p, 0, "long:a"), 0);
        assert_int_equal(p.disk.aside_count, messages);
        if (messages != 0) assert_int_equal(seq_set_aside(&p, JOURNAL_COMPLETE), 1);
        finish(&p);
    }
}

static void files_that_a_running_peer_has_set_aside_stay_as_they_were(void **state)
{
    (void)state;
    struct peer p;
    fill_all_groups(&p, 3);
    start(&p, JOURNAL_COMPLETE);
    for (uint32_t g = 0; g < 2; g++) {
        journal_discard(p.j, g);
        store_reset(p.config.store, g);
        journal_replaced(p.j, g, 0);
        settle(&p);
        publish(&p, g, "long:a", "1");
        settle(&p);
    }
    assert_int_equal(p.disk.aside_count, 1);
    assert_int_equal(seq_set_aside(&p, JOURNAL_COMPLETE), 3);
    crash(&p);
    start(&p, JOURNAL_COMPLETE);
    assert_true(seq_of(&p, 0, "long:a") == 1 && seq_of(&p, 2, "long:a") == 3);
    finish(&p);
}

static void old_files_over_newer_ones_erase_nothing(void **state)
{
    (void)state;
    for (int later = 1; later < 60; later++) {
        struct peer p;
        struct memory_disk old = {0};
        fill(&p);
        memory_disk_copy(&old, &p.disk);
        for (int i = 0; i < 6 + later; i++) {
            publish(&p, 3, "long:a", "\"NEWER0123456789012345678901234567890123456789\"");
            settle(&p);
        }
        crash(&p);
        for (uint32_t i = 0; i < old.now.count; i++)
            memory_disk_put(&p.disk, old.now.at[i].name, dun_buf_view(&old.now.at[i].inode->data));
        start(&p, JOURNAL_DAMAGED);
        assert_true(disk_has(&(struct peer){.disk = memory_disk_aside(&p.disk)}, "NEWER"));
        memory_disk_deinit(&old);
        finish(&p);
    }
}

static void a_log_without_head_and_first_batch_is_not_taken_for_empty(void **state)
{
    (void)state;
    struct peer p;
    fill_all_groups(&p, 3);
    memory_disk_damage(&p.disk, file_named(&p, "head"), MEMORY_DELETE, 0);
    memory_disk_damage(&p.disk, file_named(&p, "log-0000000001"), MEMORY_FLIP, 0);
    start(&p, JOURNAL_DAMAGED);
    assert_int_equal(p.disk.aside_count, 1);
    finish(&p);
}

static void background_files_are_complete_only_after_a_clean_stop(void **state)
{
    (void)state;
    struct peer p = {0};
    start(&p, JOURNAL_EMPTY);
    publish(&p, 0, "a", "1");
    assert_int_equal(journal_durable(p.j, 0), UINT64_MAX);
    journal_stop(p.j);
    settle(&p);
    crash(&p);
    start(&p, JOURNAL_COMPLETE);
    publish(&p, 0, "a", "2");
    prepare(&p, 0, "a", "3");
    settle(&p);
    crash(&p);
    start(&p, JOURNAL_SHORT);
    assert_true(seq_of(&p, 0, "a") == 2 && journal_head(p.j, 0) == 2);
    finish(&p);
}

static void foreign_and_later_files_are_refused(void **state)
{
    (void)state;
    struct peer p;
    fill(&p);
    crash(&p);
    p.config.name = "n2";
    assert_int_equal(try_open(&p), DUN_E_CONFLICT);
    crash(&p);
    p.config.restored = true;
    start(&p, JOURNAL_SHORT);
    assert_int_equal(seq_of(&p, 0, "one:a"), 30);
    crash(&p);
    struct dun_buf b = {0};
    journal_header_write(&b, &(struct journal_header){.format = JOURNAL_FORMAT + 1});
    memory_disk_put(&p.disk, "head", dun_buf_view(&b));
    dun_buf_deinit(&b);
    assert_int_equal(try_open(&p), DUN_E_VERSION);
    assert_int_equal(p.report.format, JOURNAL_FORMAT + 1);
    finish(&p);
}

static void less_memory_sets_snapshots_aside_and_keeps_the_id(void **state)
{
    (void)state;
    char data[2000] = "";
    struct dun_buf earlier = {0};
    struct peer p = {.config = {.always = true, .earlier_settings = &earlier}, .now_ms = 1000};
    memset(data, '1', sizeof data - 1);
    start(&p, JOURNAL_EMPTY);
    shrink_settings_write(p.config.store, &earlier);
    for (int i = 0; i < 200; i++)
        publish(&p, 0, "long:a", data);
    journal_compact_soon(p.j);
    settle(&p);
    crash(&p);
    p.max_memory = 100000;
    assert_int_equal(try_open(&p), DUN_OK);
    assert_true(p.report.snapshots == 1 && p.report.loss.before == 200 && !p.report.loss.unsure);
    const struct journal_batch *b = journal_take(p.j, p.now_ms, p.now_ms);
    const struct journal_io *io = b->at;
    while (io->type != JOURNAL_IO_WRITE && io->type != JOURNAL_IO_SET_ASIDE)
        io++;
    assert_int_equal(io->type, JOURNAL_IO_SET_ASIDE);
    crash(&p);
    p.config.earlier_settings = &(struct dun_buf){0}; /* The size of the snapshot shows it too. */
    start(&p, JOURNAL_COMPLETE);
    assert_true(p.report.loss.before == 200 && !p.report.loss.unsure);
    crash(&p);
    p.config.earlier_settings = &earlier;
    p.now_ms += 61 * (uint64_t)MINUTE_MS; /* The messages expire while the peer is down. */
    start(&p, JOURNAL_COMPLETE);
    assert_int_equal(p.report.loss.before, 0);
    finish(&p);
    dun_buf_deinit(&earlier);
}

static void secret_expired_and_removed_messages_leave_the_disk(void **state)
{
    (void)state;
    struct peer p = {.config.always = true};
    start(&p, JOURNAL_EMPTY);
    struct store_namespace spaces[] = {fx_namespaces[0], fx_namespaces[4]};
    strcpy(spaces[1].name, STORE_TLS_NAMESPACE);
    assert_int_equal(store_set_namespaces(p.config.store, spaces, 2), DUN_OK);
    publish(&p, 0, STORE_TLS_NAMESPACE ":tickets", "\"SECRET\"");
    publish(&p, 1, "long:a", "\"EXPIRES\"");
    publish(&p, 2, "long:b", "\"REMOVED\"");
    publish(&p, 2, STORE_REMOVE_PREFIX "0", "long:b");
    settle(&p);
    assert_true(disk_has(&p, "REMOVED") && !disk_has(&p, "SECRET"));
    p.now_ms += JOURNAL_KEEP_MS;
    settle(&p);
    assert_true(disk_has(&p, "EXPIRES") && !disk_has(&p, "REMOVED") && !disk_has(&p, "SECRET"));
    p.now_ms += 31 * (uint64_t)MINUTE_MS;
    store_trim(p.config.store, 1, p.now_ms);
    struct journal_stats before, after;
    journal_stats(p.j, p.now_ms, &before);
    settle(&p);
    journal_stats(p.j, p.now_ms, &after);
    assert_false(disk_has(&p, "EXPIRES"));
    assert_int_equal(after.snapshots, before.snapshots + 1); /* only the group that has changed */
    crash(&p);
    start(&p, JOURNAL_COMPLETE);
    assert_true(seq_of(&p, 1, "long:a") == 1 && seq_of(&p, 0, STORE_TLS_NAMESPACE ":tickets") == 1);
    finish(&p);
}

/* Takes what is due in both lanes. The compaction's batch stays in *@slow until it is @performed. */
static void perform_beside(struct peer *p, const struct journal_batch **slow, bool performed)
{
    const struct journal_batch *taken[JOURNAL_LANES] = {[JOURNAL_LANE_COMPACTION] = *slow};
    uint64_t woken[DUN_GROUPS_MAX / 64];
    while (journal_due(p->j, p->now_ms, p->now_ms)) {
        const struct journal_batch *b = journal_take(p->j, p->now_ms, p->now_ms);
        taken[b->lane] = b;
    }
    *slow = performed ? NULL : taken[JOURNAL_LANE_COMPACTION];
    for (enum journal_lane lane = 0; lane < JOURNAL_LANES; lane++) {
        if (taken[lane] == NULL || taken[lane] == *slow) continue;
        for (uint32_t i = 0; i < taken[lane]->count; i++)
            memory_disk_perform(&p->disk, &taken[lane]->at[i]);
        journal_done(p->j, lane, p->now_ms, woken);
    }
}

static void no_publish_waits_for_a_compaction(void **state)
{
    (void)state;
    struct peer p = {.config.always = true, .now_ms = 1000};
    const struct journal_batch *slow = NULL;
    struct journal_stats stats;
    start(&p, JOURNAL_EMPTY);
    publish(&p, 0, "one:a", "1");
    settle(&p);
    p.now_ms += JOURNAL_KEEP_MS;
    for (uint64_t op = 2; op <= 20; op++) {
        publish(&p, 0, "one:a", "2");
        perform_beside(&p, &slow, false);
        assert_int_equal(journal_durable(p.j, 0), op);
    }
    assert_non_null(slow);
    perform_beside(&p, &slow, true);
    settle(&p);
    journal_stats(p.j, p.now_ms, &stats);
    assert_true(stats.snapshots == 1 && memory_disk_find(&p.disk, "log-0000000001") == NULL);
    crash(&p);
    start(&p, JOURNAL_COMPLETE);
    assert_int_equal(seq_of(&p, 0, "one:a"), 20);
    finish(&p);
}

static void on_a_nearly_full_disk_the_log_waits_for_a_compaction(void **state)
{
    (void)state;
    struct peer p = {.config.always = true, .now_ms = 1000};
    const struct journal_batch *slow = NULL;
    struct journal_stats stats;
    start(&p, JOURNAL_EMPTY);
    publish(&p, 0, "one:a", "1");
    settle(&p);
    journal_set_free(p.j, 1 << 20);
    journal_compact_soon(p.j);
    publish(&p, 0, "one:a", "2");
    perform_beside(&p, &slow, false);
    journal_stats(p.j, p.now_ms, &stats);
    assert_true(slow == NULL && stats.snapshots == 1);
    finish(&p);
}

static void small_batches_overwrite_zeros_which_are_no_torn_write(void **state)
{
    (void)state;
    struct peer p = {.config.always = true, .now_ms = 1000};
    start(&p, JOURNAL_EMPTY);
    journal_set_cluster(p.j, (struct dun_id){1, 2});
    settle(&p);
    uint64_t bytes = memory_disk_bytes(&p.disk);
    for (int i = 0; i < 100; i++) {
        publish(&p, 0, "one:a", "1");
        settle(&p);
        assert_int_equal(memory_disk_bytes(&p.disk), bytes);
    }
    crash(&p);
    start(&p, JOURNAL_COMPLETE);
    assert_true(!p.report.torn && seq_of(&p, 0, "one:a") == 100);
    publish(&p, 0, "one:a", "1");
    assert_false(perform(&p, 2)); /* the batch and its zeros, but no head */
    crash(&p);
    start(&p, JOURNAL_COMPLETE);
    assert_true(p.report.torn && seq_of(&p, 0, "one:a") == 100);
    publish(&p, 0, "one:a", "1");
    settle(&p);
    journal_stop(p.j);
    settle(&p);
    assert_true(memory_disk_bytes(&p.disk) < bytes / 4);
    finish(&p);
}

/* The load moves on, so that each group's snapshot is made when it fills the store.
 * A batch of the compaction takes as long as @slower ones of the log. */
static void fill_beside_compaction(uint32_t slower)
{
    const struct journal_batch *slow = NULL;
    static char data[4001];
    struct peer p = {.config = {.always = true, .step_bytes = 1}, .max_memory = 4 << 20};
    uint64_t most = 0;
    memset(data, '1', sizeof data - 1);
    start(&p, JOURNAL_EMPTY);
    for (uint32_t i = 0; i < 9000; i++) {
        p.now_ms++;
        publish(&p, i / 1100 % GROUPS, "long:a", data);
        if (i % 16 != 0) continue;
        perform_beside(&p, &slow, i / 16 % slower == 0);
        if (memory_disk_bytes(&p.disk) > most) most = memory_disk_bytes(&p.disk);
    }
    print_message("at most %.2f times max_memory\n", (double)most / (double)p.max_memory);
    assert_true(most < 4 * p.max_memory);
    perform_beside(&p, &slow, true);
    settle(&p);
    crash(&p);
    start(&p, JOURNAL_COMPLETE);
    assert_int_equal(seq_of(&p, 3, "long:a"), 2200);
    finish(&p);
}

static void the_directory_stays_within_its_bound(void **state)
{
    (void)state;
    fill_beside_compaction(1);
    fill_beside_compaction(5);
}

static void a_stalled_disk_takes_bounded_memory(void **state)
{
    (void)state;
    struct peer p = {.config = {.always = true, .backlog_bytes = 1000}};
    struct journal_stats stats;
    start(&p, JOURNAL_EMPTY);
    for (int i = 0; i < 1000; i++) {
        publish(&p, 0, "long:a", "1");
        journal_stats(p.j, p.now_ms, &stats);
        assert_true(stats.backlog_bytes <= 4100);
    }
    assert_false(journal_settled(p.j, 0));
    settle(&p);
    assert_int_equal(journal_durable(p.j, 0), 1000);
    crash(&p);
    start(&p, JOURNAL_COMPLETE);
    assert_int_equal(fx_read(p.config.store, 0, "long:a", 500, 500), 500);
    finish(&p);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(complete_files_bring_back_everything_and_the_id),
        cmocka_unit_test(expired_messages_in_the_log_evict_no_valid_ones),
        cmocka_unit_test(an_idle_group_keeps_its_clock_and_gains_no_downtime),
        cmocka_unit_test(a_clock_that_is_set_back_does_not_return),
        cmocka_unit_test(an_idle_groups_lag_is_written_when_it_has_moved),
        cmocka_unit_test(nothing_is_reported_before_it_is_synced),
        cmocka_unit_test(a_power_cut_at_any_step_is_no_damage),
        cmocka_unit_test(every_flipped_bit_cut_and_missing_file_is_damage),
        cmocka_unit_test(a_flipped_bit_in_the_log_costs_one_group_at_most),
        cmocka_unit_test(operations_that_a_lost_record_replaced_are_never_applied),
        cmocka_unit_test(an_unreadable_block_costs_only_the_groups_in_it),
        cmocka_unit_test(interrupted_repairs_do_not_pile_up),
        cmocka_unit_test(discarded_files_are_set_aside_if_they_have_a_message),
        cmocka_unit_test(files_that_a_running_peer_has_set_aside_stay_as_they_were),
        cmocka_unit_test(old_files_over_newer_ones_erase_nothing),
        cmocka_unit_test(a_log_without_head_and_first_batch_is_not_taken_for_empty),
        cmocka_unit_test(background_files_are_complete_only_after_a_clean_stop),
        cmocka_unit_test(foreign_and_later_files_are_refused),
        cmocka_unit_test(less_memory_sets_snapshots_aside_and_keeps_the_id),
        cmocka_unit_test(secret_expired_and_removed_messages_leave_the_disk),
        cmocka_unit_test(no_publish_waits_for_a_compaction),
        cmocka_unit_test(on_a_nearly_full_disk_the_log_waits_for_a_compaction),
        cmocka_unit_test(small_batches_overwrite_zeros_which_are_no_torn_write),
        cmocka_unit_test(the_directory_stays_within_its_bound),
        cmocka_unit_test(a_stalled_disk_takes_bounded_memory),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
