/* transport/protocol/admin/timeline.c: see the header. */
#include "transport/protocol/admin/timeline.h"

#include "transport/hub/log/gap.h"

#include <stdio.h>

enum {
    SECOND_MS = 1000,
    SILENT_MS = 1500,    /* a report that was last new so long ago adds nothing to a sample */
    BACKDATE_MS = 30000, /* see add_peer_event() */
    RESTARTS_MAX = 8,    /* events for one peer in one sample */
    SETTLED_SAMPLES = 3  /* the membership takes a moment to arrive after a start */
};

void timeline_deinit(struct timeline *t)
{
    overview_deinit(&t->now);
}

/* ---- samples ---- */

static uint64_t growth(uint64_t before, uint64_t now)
{
    return now > before ? now - before : 0;
}

/* Reports and samples are not in step, so a rate holds until the peer's next report. */
static void add_growth(struct timeline_sample *s, uint64_t *commits, struct overview_peer *p,
                       const struct overview_peer *before)
{
    if (before == NULL || before->boot != p->boot || before->figures.at_ms == 0) return;
    const struct figures *a = &before->figures;
    const struct figures *b = &p->figures;
    if (b->at_ms == a->at_ms) {
        p->published_per_s = before->published_per_s;
        p->delivered_per_s = before->delivered_per_s;
    }
    if (b->at_ms <= a->at_ms) return;
    double seconds = (double)(b->at_ms - a->at_ms) / SECOND_MS;
    p->published_per_s = (double)growth(a->published, b->published) / seconds;
    p->delivered_per_s = (double)growth(a->delivered, b->delivered) / seconds;
    for (uint32_t i = 0; i < COUNTER_SLOTS_BY_GAP; i++)
        s->gaps[i] += growth(a->gaps[i], b->gaps[i]);
    for (uint32_t i = 0; i < FIGURES_BUCKETS; i++)
        commits[i] += growth(a->commits[i], b->commits[i]);
}

/* Interpolates within a bucket, as Prometheus does. */
static double quantile_ms(const uint64_t *buckets, double q)
{
    static const uint32_t bounds_us[] = COUNTER_BOUNDS_US;
    double rank = 0;
    for (uint32_t i = 0; i < FIGURES_BUCKETS; i++)
        rank += q * (double)buckets[i];
    if (rank == 0) return 0;
    for (uint32_t i = 0; i < COUNTER_BOUNDS; i++) {
        double low_us = i == 0 ? 0 : bounds_us[i - 1];
        double count = (double)buckets[i];
        if (rank <= count) return (low_us + (bounds_us[i] - low_us) * rank / count) / 1000;
        rank -= count;
    }
    return (double)bounds_us[COUNTER_BOUNDS - 1] / 1000;
}

static void add_sample(struct timeline *t, struct overview *now, uint64_t now_ms)
{
    struct timeline_sample *s = &t->samples[++t->sample_count % TIMELINE_SAMPLES];
    uint64_t commits[FIGURES_BUCKETS] = {0};
    *s = (struct timeline_sample){.at_ms = now_ms};
    for (struct overview_peer *p = now->peers; p < now->peers + now->count; p++) {
        const struct overview_peer *before = overview_find(&t->now, p->name);
        bool repeated = before != NULL && before->figures.at_ms == p->figures.at_ms;
        if (before != NULL) p->heard_ms = before->heard_ms;
        if (p->figures.at_ms != 0 && !repeated) p->heard_ms = now_ms;
        /* The clients of a peer that has just died already count at the others. */
        if (p->figures.at_ms != 0 && now_ms - p->heard_ms > SILENT_MS) continue;
        add_growth(s, commits, p, before);
        s->published_per_s += p->published_per_s;
        s->delivered_per_s += p->delivered_per_s;
        s->clients += p->clients;
        s->has_kafka |= p->has_kafka;
        s->has_disk |= p->has_disk;
        if (p->kafka_lag > s->kafka_lag) s->kafka_lag = p->kafka_lag;
        if (p->sync_ms > s->sync_ms) s->sync_ms = p->sync_ms;
    }
    s->commit_p50_ms = quantile_ms(commits, 0.5);
    s->commit_p99_ms = quantile_ms(commits, 0.99);
}

/* ---- events ---- */

static void append_name(char names[TIMELINE_NAMES_MAX], const char *name)
{
    size_t len = strlen(names);
    if (len + strlen(", ") + strlen(name) < TIMELINE_NAMES_MAX)
        (void)snprintf(names + len, TIMELINE_NAMES_MAX - len, "%s%s", len > 0 ? ", " : "", name);
}

static struct timeline_event *add_event(struct timeline *t, const char *type)
{
    struct timeline_event *e = &t->events[++t->event_count % TIMELINE_EVENTS];
    *e = (struct timeline_event){.sample = t->sample_count,
                                 .at_ms = t->samples[t->sample_count % TIMELINE_SAMPLES].at_ms,
                                 .type = type};
    return e;
}

/* Peers with the same event in one second share it, so a hundred edges do not fill the ring.
 * A death is declared after some seconds, and is dated back to where the charts show it. */
static void add_peer_event(struct timeline *t, const char *type, const struct overview_peer *p)
{
    struct timeline_event *e = NULL;
    for (uint64_t n = t->event_count; n > 0 && e == NULL; n--) {
        struct timeline_event *earlier = &t->events[n % TIMELINE_EVENTS];
        if (earlier->sample != t->sample_count) break;
        if (strcmp(earlier->type, type) == 0 && earlier->voter == p->voter) e = earlier;
    }
    if (e == NULL) e = add_event(t, type);
    if (strcmp(type, "died") == 0 && p->heard_ms != 0 && p->heard_ms < e->at_ms &&
        e->at_ms - p->heard_ms < BACKDATE_MS)
        e->at_ms = p->heard_ms;
    e->voter = p->voter;
    e->count++;
    append_name(e->names, p->name);
}

/* NULL: nothing has happened to it. */
static const char *event_of(const struct timeline *t, const struct overview_peer *p)
{
    const struct overview_peer *before = overview_find(&t->now, p->name);
    if (before == NULL || before->boot == 0) {
        if (!p->live) return NULL;
        if (!t->settled) return p->restarts > 0 ? "restarted" : NULL; /* between two samples */
        return "joined";
    }
    if (p->live && before->boot != p->boot) return "restarted";
    if (p->live) return before->live ? NULL : "returned";
    if (!before->live) return NULL;
    return strcmp(p->state, "left") == 0 ? "left" : "died";
}

/* A peer can restart several times between two samples. The first of these is an event already. */
static void add_further_restarts(struct timeline *t, const struct overview_peer *p)
{
    const struct overview_peer *before = overview_find(&t->now, p->name);
    uint64_t restarts = growth(before == NULL ? 0 : before->restarts, p->restarts);
    for (uint64_t n = 1; n < restarts && n < RESTARTS_MAX; n++) {
        struct timeline_event *e = add_event(t, "restarted");
        e->voter = p->voter;
        e->count = 1;
        append_name(e->names, p->name);
    }
}

static bool has_ready_voter(const struct overview *o)
{
    for (const struct overview_peer *p = o->peers; p < o->peers + o->count; p++)
        if (p->voter && p->ready && p->missing == NULL) return true;
    return false;
}

static void add_events(struct timeline *t, const struct overview *now, const struct node_status *n)
{
    char voters[TIMELINE_NAMES_MAX] = "";
    bool majority = has_ready_voter(now);
    if (t->sample_count == 1) add_event(t, "started");
    for (const struct overview_peer *p = now->peers; p < now->peers + now->count; p++) {
        const char *type = event_of(t, p);
        if (type != NULL) add_peer_event(t, type, p);
        if (type != NULL && strcmp(type, "restarted") == 0) add_further_restarts(t, p);
        if (p->voter) append_name(voters, p->name);
    }
    if (t->settled && strcmp(voters, t->voters) != 0)
        memcpy(add_event(t, "voters")->names, voters, sizeof voters);
    if (t->settled && majority != t->majority)
        add_event(t, majority ? "majority_back" : "majority_lost");
    if (t->settled && t->era_ms != 0 && n->era_ms > t->era_ms) add_event(t, "era");
    if (n->era_ms > t->era_ms) t->era_ms = n->era_ms;
    memcpy(t->voters, voters, sizeof voters);
    t->majority = majority;
    t->settled |= majority && t->sample_count >= SETTLED_SAMPLES;
}

void timeline_add(struct timeline *t, struct overview *now, const struct node_status *n,
                  uint64_t now_ms)
{
    add_sample(t, now, now_ms);
    add_events(t, now, n);
    overview_deinit(&t->now);
    t->now = *now;
}

/* ---- JSON ---- */

static void write_sample(const struct timeline_sample *s, uint64_t now_ms, struct json_obj o)
{
    json_obj_u64_always(&o, "age_ms", now_ms - s->at_ms);
    json_obj_fixed(&o, "publishes", s->published_per_s, 1);
    json_obj_fixed(&o, "deliveries", s->delivered_per_s, 1);
    json_obj_u64_always(&o, "clients", s->clients);
    if (s->commit_p99_ms > 0) {
        json_obj_fixed(&o, "commit_p50_ms", s->commit_p50_ms, 2);
        json_obj_fixed(&o, "commit_p99_ms", s->commit_p99_ms, 2);
    }
    json_obj_u64_always(&o, "recoveries", s->gaps[HUB_GAP_NONE]);
    struct json_obj gaps = json_obj_object(&o, "gaps");
    for (uint32_t i = HUB_GAP_NONE + 1; i < COUNTER_SLOTS_BY_GAP; i++)
        json_obj_u64(&gaps, hub_gap_text((enum hub_gap)i), s->gaps[i]);
    json_obj_end(&gaps);
    if (s->has_kafka) json_obj_u64_always(&o, "kafka_lag", s->kafka_lag);
    if (s->has_disk) json_obj_fixed(&o, "sync_ms", s->sync_ms, 2);
    json_obj_end(&o);
}

static void write_event(const struct timeline_event *e, uint64_t now_ms, struct json_obj o)
{
    json_obj_u64_always(&o, "age_ms", now_ms - e->at_ms);
    json_obj_str(&o, "type", e->type);
    json_obj_text(&o, "names", dun_slice_str(e->names));
    json_obj_u64(&o, "count", e->count);
    json_obj_bool(&o, "voter", e->voter);
    json_obj_end(&o);
}

/* The number before the oldest one that a ring still holds. */
static uint64_t overwritten(uint64_t count, uint64_t size)
{
    return count > size ? count - size : 0;
}

void timeline_write(const struct timeline *t, uint64_t after, uint64_t now_ms, struct json_obj *out)
{
    json_obj_u64_always(out, "sample", t->sample_count);
    struct json_arr list = json_obj_array(out, "samples");
    for (uint64_t n = overwritten(t->sample_count, TIMELINE_SAMPLES) + 1; n <= t->sample_count; n++)
        if (n > after)
            write_sample(&t->samples[n % TIMELINE_SAMPLES], now_ms, json_arr_object(&list));
    json_arr_end(&list);
    list = json_obj_array(out, "events");
    for (uint64_t n = overwritten(t->event_count, TIMELINE_EVENTS) + 1; n <= t->event_count; n++) {
        const struct timeline_event *e = &t->events[n % TIMELINE_EVENTS];
        if (e->sample > after) write_event(e, now_ms, json_arr_object(&list));
    }
    json_arr_end(&list);
}
