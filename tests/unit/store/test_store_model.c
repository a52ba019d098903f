/* The store against trivial models, under random input. DUN_SEED=n replays a run; DUN_STEPS sets
 * its length. Operations: two stores that differ in everything local apply the same ones. Their
 * logical state must stay the same and be the model's. The first one has enough room and must
 * retain the model's messages too. A feed: the model is a list of all messages. From any cursor a
 * store gives exactly what follows in the list, or says that it is gone; and one with enough room
 * says so only where it must. */
#include "fixture.h"

#include "store/internal_channels.h"
#include "store/stream.h"

#include <stdlib.h>

enum { CHANNELS = 40, KEYS = 60, LOG_MAX = 20000, ORIGINS = 3, REQUESTS = 20000, HISTORY = 10 };

struct model_channel {
    uint64_t seq, epoch;
    uint64_t version, version_epoch;
};

struct model_entry {
    int channel;
    uint64_t seq, value, time_ms;
    bool gone; /* when its channel was dropped */
};

struct model_key {
    bool known;
    uint64_t seq, epoch, time_ms;
};

struct model {
    uint64_t epoch, clock_ms;
    struct model_channel channels[CHANNELS];
    struct model_entry log[LOG_MAX];
    uint32_t log_count;
    struct model_key keys[CHANNELS][KEYS];
    uint64_t boots[ORIGINS], request_max[ORIGINS];
    bool applied[ORIGINS][REQUESTS];
};

struct run {
    struct dun_prng prng;
    struct model *m;
    struct store *a, *b;
    uint64_t now_ms, value;
};

/* Every third is without history, so that both kinds meet all operations. */
static const char *channel_name(int channel, char out[24])
{
    snprintf(out, 24, "%schan%d", channel % 3 == 0 ? "none:" : "", channel);
    return out;
}

static bool model_admits(struct model *m, const struct store_op *op)
{
    uint32_t o = op->origin;
    if (op->request == 0) return true;
    if (op->origin_boot < m->boots[o]) return false;
    if (op->origin_boot > m->boots[o]) {
        m->boots[o] = op->origin_boot;
        m->request_max[o] = 0;
        memset(m->applied[o], 0, sizeof m->applied[o]);
    }
    if (m->applied[o][op->request]) return false;
    if (op->request + DUN_REQUEST_WINDOW <= m->request_max[o]) return false;
    m->applied[o][op->request] = true;
    if (op->request > m->request_max[o]) m->request_max[o] = op->request;
    return true;
}

static void check_result(const struct store_result *r, dun_err err, bool duplicate, uint64_t seq,
                         uint64_t epoch)
{
    assert_int_equal(r->err, err);
    assert_int_equal(r->duplicate, duplicate);
    if (err != DUN_OK) return;
    assert_int_equal(r->seq, seq);
    assert_int_equal(r->epoch, epoch);
}

static struct store_result apply_both(struct run *r, const struct store_op *op)
{
    struct store_result x = fx_apply(r->a, 0, r->now_ms, op), y = fx_apply(r->b, 0, r->now_ms, op);
    assert_true(x.err == y.err && x.duplicate == y.duplicate && x.seq == y.seq);
    assert_true(x.epoch == y.epoch && (x.msg == NULL) == (y.msg == NULL));
    if (r->m->clock_ms < r->now_ms) r->m->clock_ms = r->now_ms;
    return x;
}

static void random_request(struct run *r, struct store_op *op)
{
    uint64_t max = 0;
    op->origin = (uint32_t)dun_prng_range(&r->prng, 0, ORIGINS - 1);
    op->origin_boot = r->m->boots[op->origin];
    max = r->m->request_max[op->origin];
    if (dun_prng_chance(&r->prng, 2000))
        op->origin_boot++;
    else if (dun_prng_chance(&r->prng, 2000) && op->origin_boot > 0)
        op->origin_boot--;
    switch (dun_prng_range(&r->prng, 0, 9)) {
    case 0: op->request = 0; break;
    case 1: op->request = dun_prng_range(&r->prng, 1, max + 1); break;
    case 2: op->request = max + dun_prng_range(&r->prng, 1, 20); break;
    default: op->request = max + 1;
    }
    if (op->request >= REQUESTS) op->request = 0;
}

static void step_publish(struct run *r)
{
    struct model *m = r->m;
    struct store_op op;
    char name[24], data[24], key[8];
    int channel = (int)dun_prng_range(&r->prng, 0, CHANNELS - 1), k = -1;
    snprintf(data, sizeof data, "%" PRIu64, ++r->value);
    fx_publish_op(&op, channel_name(channel, name), data);
    random_request(r, &op);
    if (dun_prng_chance(&r->prng, 300000)) {
        k = (int)dun_prng_range(&r->prng, 0, KEYS - 1);
        snprintf(key, sizeof key, "k%d", k);
        op.publish.key = dun_slice_str(key);
    }
    struct store_publish_options *o = &op.publish.options;
    if (dun_prng_chance(&r->prng, 200000)) {
        o->version = dun_prng_range(&r->prng, 1, 8);
        o->version_epoch = dun_prng_range(&r->prng, 0, 2);
    } else {
        o->skip_history = dun_prng_chance(&r->prng, 100000);
    }
    struct store_result got = apply_both(r, &op);
    if (!model_admits(m, &op)) {
        check_result(&got, DUN_E_STALE, false, 0, 0);
        return;
    }
    struct model_key *mk = k < 0 ? NULL : &m->keys[channel][k];
    if (mk != NULL && mk->known && m->clock_ms - mk->time_ms < DUN_IDEMPOTENCY_TTL_MS) {
        check_result(&got, DUN_OK, true, mk->seq, mk->epoch);
        return;
    }
    struct model_channel *c = &m->channels[channel];
    if (o->skip_history) {
        check_result(&got, DUN_OK, false, STORE_SEQ_SKIPPED, m->epoch);
        assert_true(got.msg->seq == 0 && dun_slice_is(got.msg->data, data));
        if (mk != NULL) *mk = (struct model_key){true, STORE_SEQ_SKIPPED, m->epoch, m->clock_ms};
        return;
    }
    if (o->version != 0) {
        bool other_epoch = o->version_epoch != 0 && o->version_epoch != c->version_epoch;
        if (o->version <= c->version && !other_epoch) {
            check_result(&got, DUN_OK, true, c->seq, c->epoch);
            assert_null(got.msg);
            return;
        }
        c->version = o->version;
        c->version_epoch = o->version_epoch;
    }
    c->seq++;
    check_result(&got, DUN_OK, false, c->seq, c->epoch);
    assert_true(dun_slice_is(got.msg->data, data));
    if (mk != NULL) *mk = (struct model_key){true, c->seq, c->epoch, m->clock_ms};
    assert_true(m->log_count < LOG_MAX);
    m->log[m->log_count++] = (struct model_entry){channel, c->seq, r->value, m->clock_ms, false};
}

static void step_drop(struct run *r)
{
    struct model *m = r->m;
    struct store_op op = {.type = STORE_OP_DROP};
    char names[4][24];
    op.drop.until_ms = UINT64_MAX;
    op.drop.count = (uint32_t)dun_prng_range(&r->prng, 0, 4);
    int chosen[4];
    for (uint32_t i = 0; i < op.drop.count; i++) {
        chosen[i] = (int)dun_prng_range(&r->prng, 0, CHANNELS - 1);
        op.drop.channels[i] = dun_slice_str(channel_name(chosen[i], names[i]));
    }
    apply_both(r, &op);
    for (uint32_t i = 0; i < op.drop.count; i++)
        for (uint32_t k = 0; k < m->log_count; k++)
            if (m->log[k].channel == chosen[i]) m->log[k].gone = true;
    for (uint32_t i = 0; i < op.drop.count; i++)
        m->channels[chosen[i]].version = m->channels[chosen[i]].version_epoch = 0;
}

static void step_forget_versions(struct run *r)
{
    struct store_op op;
    fx_publish_op(&op, STORE_CLEAR_VERSIONS_PREFIX "0", "0");
    apply_both(r, &op);
    for (int i = 0; i < CHANNELS; i++)
        r->m->channels[i].version = r->m->channels[i].version_epoch = 0;
}

static void step_epoch(struct run *r)
{
    struct model *m = r->m;
    struct store_op op = {.type = STORE_OP_EPOCH};
    op.epoch.epoch = dun_prng_range(&r->prng, 0, m->epoch + 5);
    apply_both(r, &op);
    m->epoch = op.epoch.epoch > m->epoch + 1 ? op.epoch.epoch : m->epoch + 1;
    for (int i = 0; i < CHANNELS; i++)
        m->channels[i].epoch = m->epoch;
}

/* Positions of both stores, and the messages of the one with room. */
static void compare(const struct run *r)
{
    const struct model *m = r->m;
    for (int i = 0; i < CHANNELS; i++) {
        const struct model_channel *c = &m->channels[i];
        char name[24];
        struct dun_slice slice = dun_slice_str(channel_name(i, name));
        struct store_position p = store_position(r->a, 0, slice),
                              q = store_position(r->b, 0, slice);
        assert_int_equal(p.seq, c->seq);
        assert_int_equal(p.epoch, c->epoch);
        assert_true(p.seq == q.seq && p.epoch == q.epoch);
        struct store_msg *got[HISTORY];
        uint32_t count = 0, left = 0;
        assert_int_equal(store_read(r->a, 0, slice, p.first_seq - 1, got, HISTORY, &count), DUN_OK);
        left = count;
        for (uint32_t k = m->log_count; k-- != 0;) {
            const struct model_entry *e = &m->log[k];
            if (e->channel != i || e->gone || i % 3 == 0 || e->seq + HISTORY <= p.seq ||
                r->now_ms - e->time_ms >= fx_namespaces[0].history_ttl_ms)
                continue;
            char data[24];
            assert_true(left-- != 0);
            snprintf(data, sizeof data, "%" PRIu64, e->value);
            assert_int_equal(got[left]->seq, e->seq);
            assert_true(dun_slice_is(got[left]->data, data));
        }
        assert_int_equal(left, 0);
        for (uint32_t k = 0; k < count; k++)
            store_msg_unref(got[k]);
    }
    assert_int_equal(store_group_epoch(r->a, 0), m->epoch);
    assert_true(store_digest(r->a, 0) == store_digest(r->b, 0));
    store_check(r->a, 0);
    store_check(r->b, 0);
}

static bool no_operation(void *ctx, uint64_t *time_ms, struct dun_slice *op)
{
    (void)ctx;
    (void)time_ms;
    (void)op;
    return false;
}

static void step_stream(struct store *s)
{
    uint64_t digest = store_digest(s, 0);
    struct store_stream_out *out = store_stream_out_create(s, 0, 0);
    struct store_stream_in *in = store_stream_in_create(s);
    while (!store_stream_out_ended(out)) {
        struct dun_blob *chunk =
            store_stream_out_next(out, &(struct store_stream_log){no_operation, NULL});
        assert_int_equal(store_stream_in_add(in, dun_blob_slice(chunk)), DUN_OK);
        dun_blob_unref(chunk);
    }
    store_stream_out_destroy(out);
    store_stream_in_install(in, 0);
    assert_true(store_digest(s, 0) == digest);
}

static void step_snapshot(struct run *r, struct store *s)
{
    uint64_t digest = store_digest(s, 0), messages = fx_stats(s).messages;
    struct dun_buf b = fx_snapshot(s, 0);
    if (dun_prng_chance(&r->prng, 500000)) store_reset(s, 0);
    assert_int_equal(fx_restore(s, 0, dun_buf_view(&b)), DUN_OK);
    assert_true(store_digest(s, 0) == digest);
    if (s == r->a) assert_int_equal(fx_stats(s).messages, messages);
    dun_buf_deinit(&b);
}

static void run_one(uint64_t seed, uint32_t steps)
{
    static const struct store_namespace other[] = {
        {.name = "", .history_size = 4, .history_ttl_ms = 5000},
        {.name = "none", .history_size = 2, .history_ttl_ms = 500}};
    struct store_config c = fx_config(), d = fx_config();
    d.namespaces = other;
    d.namespace_count = DUN_COUNT(other);
    d.hash_key[5] = 77;
    d.max_memory = 12000;
    struct run r = {.m = dun_calloc(1, sizeof *r.m), .a = fx_create(&c), .b = fx_create(&d)};
    r.now_ms = 1000;
    dun_prng_seed(&r.prng, seed);
    for (uint32_t i = 0; i < steps; i++) {
        uint64_t dice = dun_prng_range(&r.prng, 0, 999);
        if (dice < 900)
            step_publish(&r);
        else if (dice < 910)
            step_drop(&r);
        else if (dice < 913)
            step_epoch(&r);
        else if (dice < 920)
            step_snapshot(&r, dice < 916 ? r.a : r.b);
        else if (dice < 990)
            r.now_ms += dun_prng_range(&r.prng, 0, 2000);
        else if (dice == 990)
            r.now_ms += DUN_IDEMPOTENCY_TTL_MS / 2;
        else if (dice == 991)
            step_forget_versions(&r);
        else if (dice < 998)
            step_stream(dice < 995 ? r.a : r.b);
        if (i % 50 != 0) continue;
        fx_trim(r.a, r.now_ms);
        fx_trim(r.b, r.now_ms);
        compare(&r);
    }
    assert_true(fx_stats(r.b).evicted > 0);
    store_destroy(r.a);
    store_destroy(r.b);
    dun_free(r.m);
}

/* ---- a feed ---- */

enum { FEED = 4, FEED_CHANNELS = 12, FEED_PARTITIONS = 3, FEED_LOG_MAX = 6000 };

struct feed_entry {
    uint64_t prev_seq, seq, time_ms;
};

/* All messages of a channel in its present epoch. */
struct feed_list {
    uint64_t epoch, moved_seq;
    uint32_t count;
    struct feed_entry at[FEED_LOG_MAX];
};

struct feed_run {
    struct dun_prng prng;
    struct feed_list *lists; /* [FEED_CHANNELS] */
    struct store *a, *b;     /* with enough room, and with little */
    uint64_t now_ms, seq;    /* all channels share the sequence, like the keys of a partition */
};

/* Every fourth is idle after 5 s, and is then dropped. */
static const char *feed_name(uint32_t channel, char out[24])
{
    snprintf(out, 24, "%sfeed%u", channel % 4 == 0 ? "short:" : "", channel);
    return out;
}

/* At first the source is replaced now and then. Later the channel moves among its partitions. */
static uint64_t feed_next_epoch(struct feed_run *r, uint64_t epoch)
{
    if (epoch < FX_PARTITIONS) return dun_prng_chance(&r->prng, 500000) ? epoch + 1 : FX_PARTITIONS;
    uint64_t further = dun_prng_range(&r->prng, 1, FEED_PARTITIONS - 1);
    return FX_PARTITIONS + (epoch - FX_PARTITIONS + further) % FEED_PARTITIONS;
}

static void feed_step(struct feed_run *r)
{
    uint32_t channel = (uint32_t)dun_prng_range(&r->prng, 0, FEED_CHANNELS - 1);
    struct feed_list *l = &r->lists[channel];
    char name[24];
    feed_name(channel, name);
    r->seq += dun_prng_chance(&r->prng, 500000) ? 1 : dun_prng_range(&r->prng, 2, 9);
    uint64_t last = l->count == 0 ? 0 : l->at[l->count - 1].seq, vouched = 0;
    if (dun_prng_chance(&r->prng, 10000)) { /* another epoch, new or an earlier one */
        if (l->epoch >= FX_PARTITIONS && last != 0) l->moved_seq = r->seq;
        l->epoch = feed_next_epoch(r, l->epoch);
        l->count = 0;
        last = 0;
    } else if (dun_prng_chance(&r->prng, 10000)) { /* the feed has missed something */
        vouched = r->seq - 1;
    }
    assert_int_equal(fx_ingest(r->a, FEED, name, l->epoch, vouched, r->seq, r->now_ms), DUN_OK);
    assert_int_equal(fx_ingest(r->b, FEED, name, l->epoch, vouched, r->seq, r->now_ms), DUN_OK);
    if (last != 0) /* what came before */
        assert_int_equal(fx_ingest(r->a, FEED, name, l->epoch, 0, last, r->now_ms), DUN_E_STALE);
    assert_int_equal(fx_position(r->a, FEED, name).moved_seq, l->moved_seq);
    assert_int_equal(fx_position(r->b, FEED, name).moved_seq, l->moved_seq);
    if (l->moved_seq == r->seq) last = r->seq - 1; /* it may have been in this epoch before */
    l->at[l->count++] = (struct feed_entry){vouched > last ? vouched : last, r->seq, r->now_ms};
}

/* Must @e be there, when enough room is left? It is the @newer-th from the end. */
static bool feed_kept(const struct feed_run *r, uint32_t channel, const struct feed_entry *e,
                      uint32_t newer)
{
    const struct store_namespace *ns = &fx_namespaces[channel % 4 == 0 ? 3 : 0];
    return newer < ns->history_size && r->now_ms - e->time_ms < ns->history_ttl_ms;
}

static void feed_compare(const struct feed_run *r, const struct store *s, uint32_t channel,
                         uint64_t cursor)
{
    const struct feed_list *l = &r->lists[channel];
    struct store_msg *got[HISTORY];
    uint32_t count = 0, next = 0;
    char name[24];
    struct dun_slice slice = dun_slice_str(feed_name(channel, name));
    while (next < l->count && l->at[next].seq <= cursor)
        next++;
    bool whole = true; /* from the cursor to the newest */
    for (uint32_t i = next; i < l->count; i++)
        whole = whole && l->at[i].prev_seq <= (i == next ? cursor : l->at[i - 1].seq) &&
                feed_kept(r, channel, &l->at[i], l->count - 1 - i);
    dun_err e = store_read(s, FEED, slice, cursor, got, HISTORY, &count);
    if (!whole) assert_int_equal(e, DUN_E_GONE);
    if (whole && s == r->a) assert_int_equal(e, DUN_OK);
    if (e != DUN_OK) return;
    assert_int_equal(count, l->count - next);
    for (uint32_t i = 0; i < count; i++) {
        assert_int_equal(got[i]->seq, l->at[next + i].seq);
        store_msg_unref(got[i]);
    }
}

static void feed_run_one(uint64_t seed, uint32_t steps)
{
    struct store_config c = fx_config(), d = fx_config();
    c.feed_count = d.feed_count = 1;
    d.max_memory = 5000;
    d.channels_max = FEED_CHANNELS - 2;
    struct feed_run r = {.lists = dun_calloc(FEED_CHANNELS, sizeof *r.lists),
                         .a = fx_create(&c),
                         .b = fx_create(&d),
                         .now_ms = 1000};
    dun_prng_seed(&r.prng, seed);
    for (uint32_t i = 0; i < steps; i++) {
        feed_step(&r);
        if (dun_prng_chance(&r.prng, 100000)) r.now_ms += dun_prng_range(&r.prng, 0, 8000);
        if (i % 10 != 0) continue;
        store_trim(r.a, FEED, r.now_ms);
        store_trim(r.b, FEED, r.now_ms);
        store_check(r.a, FEED);
        store_check(r.b, FEED);
        for (uint32_t k = 0; k < FEED_CHANNELS; k++) {
            uint64_t back = dun_prng_range(&r.prng, 0, r.seq < 300 ? r.seq : 300);
            feed_compare(&r, r.a, k, r.seq - back);
            feed_compare(&r, r.b, k, r.seq - back);
        }
    }
    assert_true(fx_stats(r.b).evicted > 0);
    assert_int_equal(fx_stats(r.a).evicted, 0);
    store_destroy(r.a);
    store_destroy(r.b);
    dun_free(r.lists);
}

static void run_seeds(void (*run)(uint64_t seed, uint32_t steps), uint32_t steps_default,
                      uint32_t steps_max)
{
    const char *seed_text = getenv("DUN_SEED"), *steps_text = getenv("DUN_STEPS");
    uint32_t steps = steps_text == NULL ? steps_default : (uint32_t)strtoul(steps_text, NULL, 10);
    if (steps > steps_max) steps = steps_max;
    uint64_t first = seed_text == NULL ? 1 : strtoull(seed_text, NULL, 10);
    uint64_t last = seed_text == NULL ? 10 : first;
    for (uint64_t seed = first; seed <= last; seed++) {
        print_message("DUN_SEED=%" PRIu64 " DUN_STEPS=%" PRIu32 "\n", seed, steps);
        run(seed, steps);
    }
}

static void the_store_agrees_with_the_model(void **state)
{
    (void)state;
    run_seeds(run_one, 6000, LOG_MAX);
}

static void a_feed_agrees_with_a_list(void **state)
{
    (void)state;
    run_seeds(feed_run_one, FEED_LOG_MAX, FEED_LOG_MAX);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(the_store_agrees_with_the_model),
        cmocka_unit_test(a_feed_agrees_with_a_list),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
