/* transport/kafka/consume/scan.c: see the header. */
#include "transport/kafka/consume/scan.h"

#include "base/alloc.h"
#include "base/assert.h"
#include "store/feed_rules.h"

#include <sodium.h>

_Static_assert(SCAN_HASH_KEY_SIZE == crypto_shorthash_KEYBYTES, "one key");

/* The jobs of one channel in the present pass; never empty. */
struct scan_channel {
    struct dun_map_node node;
    struct dun_list jobs;
    struct dun_slist_node in_matches; /* of the present record */
};

static uint64_t hash_of(const struct scan *s, struct dun_slice channel)
{
    uint64_t hash;
    crypto_shorthash((uint8_t *)&hash, channel.data, channel.len, s->hash_key);
    return hash;
}

static bool has_name(const struct dun_map_node *node, const void *name)
{
    const struct scan_channel *c = DUN_CONTAINER(node, struct scan_channel, node);
    const struct scan_job *j = DUN_ITEM(dun_list_first(&c->jobs), struct scan_job, in_channel);
    return dun_slice_eq(scan_job_channel(j), *(const struct dun_slice *)name);
}

static struct scan_channel *find_channel(const struct scan *s, struct dun_slice name)
{
    struct dun_map_node *node = dun_map_find(&s->channels, hash_of(s, name), has_name, &name);
    return DUN_ITEM(node, struct scan_channel, node);
}

static void join_pass(struct scan *s, struct scan_job *j)
{
    if (j->after < s->position && RULE(JOIN_PRECEDES_READ)) return;
    j->joined = find_channel(s, scan_job_channel(j));
    if (j->joined == NULL) {
        j->joined = dun_calloc(1, sizeof *j->joined);
        dun_map_insert(&s->channels, &j->joined->node, hash_of(s, scan_job_channel(j)));
        struct part part;
        if (part_parse(scan_job_channel(j), &part))
            part_set_add(&s->parts, s->store, &part, j->joined);
    }
    dun_list_append(&j->joined->jobs, &j->in_channel);
    if (j->last < s->review_at) s->review_at = j->last;
}

static void leave_pass(struct scan *s, struct scan_job *j)
{
    struct scan_channel *c = j->joined;
    if (c == NULL) return;
    j->joined = NULL;
    dun_list_remove(&j->in_channel);
    if (!dun_list_empty(&c->jobs)) return;
    struct part part;
    if (part_parse(scan_job_channel(j), &part)) part_set_remove(&s->parts, &part);
    dun_map_remove(&s->channels, &c->node);
    dun_free(c);
}

static void finish_job(struct scan *s, struct scan_job *j, dun_err e, uint64_t reached)
{
    leave_pass(s, j);
    dun_list_remove(&j->node);
    s->reply(s->ctx, j, e, reached < j->last ? reached : j->last);
    scan_job_destroy(j);
}

static bool has_progress(const struct scan *s, const struct scan_job *j)
{
    return j->joined != NULL && s->position > j->after;
}

struct scan_job *scan_job_create(struct dun_slice channel)
{
    struct scan_job *j = dun_calloc(1, sizeof *j + channel.len);
    j->channel_len = channel.len;
    memcpy(j->channel, channel.data, channel.len);
    return j;
}

void scan_job_destroy(struct scan_job *j)
{
    for (uint32_t i = 0; i < j->count; i++)
        store_msg_unref(j->msgs[i]);
    dun_free(j->msgs);
    dun_free(j);
}

void scan_job_hold(struct scan_job *j, struct store_msg *m)
{
    if (j->count == j->cap) {
        j->cap = j->cap == 0 ? 8 : 2 * j->cap;
        j->msgs = dun_realloc(j->msgs, j->cap * sizeof(struct store_msg *));
    }
    j->msgs[j->count++] = store_msg_ref(m);
    j->bytes += store_msg_cost(m);
}

void scan_add(struct scan *s, struct scan_job *j)
{
    DUN_ASSERT(j->after < j->last);
    dun_list_append(&s->jobs, &j->node);
    if (s->reads) join_pass(s, j);
}

void scan_cancel(struct scan *s, struct scan_job *j)
{
    finish_job(s, j, DUN_E_CLOSED, 0);
}

uint64_t scan_begin(struct scan *s)
{
    struct scan_job *oldest = DUN_ITEM(dun_list_first(&s->jobs), struct scan_job, node);
    DUN_ASSERT(!s->reads && oldest != NULL);
    uint64_t detour = oldest->passed_over ? 0 : SCAN_DETOUR;
    oldest->passed_over = true; /* if it is still here after this pass */
    s->reads = true;
    s->position = oldest->after;
    s->review_at = UINT64_MAX;
    s->bytes = 0;
    DUN_LIST_EACH (j, &s->jobs, const struct scan_job, node)
        if (j->after < s->position && oldest->after - j->after <= detour) s->position = j->after;
    DUN_LIST_EACH (j, &s->jobs, struct scan_job, node)
        join_pass(s, j);
    return s->position;
}

uint64_t scan_until_ms(const struct scan *s, uint64_t now_ms)
{
    DUN_LIST_EACH (j, &s->jobs, const struct scan_job, node) {
        if (j->deadline_ms >= now_ms + SCAN_PASS_MS + SCAN_URGENT_MS) break;
        if (j->joined != NULL && j->after <= s->position + SCAN_DETOUR) continue;
        bool urgent = j->deadline_ms < now_ms + SCAN_PASS_MS_MIN + SCAN_URGENT_MS;
        return urgent ? now_ms + SCAN_PASS_MS_MIN : j->deadline_ms - SCAN_URGENT_MS;
    }
    return now_ms + SCAN_PASS_MS;
}

static bool needs(const struct scan_job *j, uint64_t seq)
{
    return (j->after < seq || !RULE(SHARED_READ_SKIPS_KNOWN)) && seq <= j->last;
}

static bool is_needed(const struct scan_channel *c, uint64_t seq)
{
    DUN_LIST_EACH (j, &c->jobs, const struct scan_job, in_channel)
        if (needs(j, seq)) return true;
    return false;
}

struct matches {
    uint64_t seq;
    struct dun_slist parts; /* that need the record */
};

static void note_match(void *matches, void *part)
{
    struct matches *m = matches;
    struct scan_channel *c = part;
    if (is_needed(c, m->seq)) dun_slist_prepend(&m->parts, &c->in_matches);
}

static struct scan_channel *pop_match(struct matches *m)
{
    return DUN_ITEM(dun_slist_pop(&m->parts), struct scan_channel, in_matches);
}

bool scan_wants(const struct scan *s, struct dun_slice channel, uint64_t offset)
{
    const struct scan_channel *c = find_channel(s, channel);
    struct matches matches = {.seq = offset + 1};
    if (offset < s->position) return false;
    bool wants = c != NULL && is_needed(c, offset + 1);
    if (!wants) part_set_match(&s->parts, channel, note_match, &matches);
    while (pop_match(&matches) != NULL)
        wants = true;
    return wants;
}

/* This may free @c. */
static void give(struct scan *s, struct scan_channel *c, struct store_msg *m)
{
    struct dun_list full = {0};
    s->bytes += store_msg_cost(m);
    DUN_LIST_EACH (j, &c->jobs, struct scan_job, in_channel) {
        if (!needs(j, m->seq)) continue;
        scan_job_hold(j, m);
        s->bytes += sizeof(struct store_msg *);
        if (j->bytes < j->bytes_max) continue;
        /* A step that ended on a repeat would fail the hub's assertion before any client saw it. */
        if (!RULE(SHARED_READ_SKIPS_KNOWN) && m->seq <= j->after) continue;
        dun_list_remove(&j->node);
        dun_list_append(&full, &j->node);
    }
    DUN_LIST_EACH_SAFE (j, &full, struct scan_job, node) /* the last one may free @c */
        finish_job(s, j, DUN_OK, m->seq);
}

void scan_take(struct scan *s, struct store_msg *m)
{
    struct dun_slice channel = dun_slice(m->channel, m->channel_len);
    struct scan_channel *c = find_channel(s, channel);
    struct matches matches = {.seq = m->seq};
    if (c != NULL) give(s, c, m);
    part_set_match(&s->parts, channel, note_match, &matches);
    while ((c = pop_match(&matches)) != NULL) {
        const struct scan_job *j = DUN_ITEM(dun_list_first(&c->jobs), struct scan_job, in_channel);
        struct store_msg *alias = store_msg_alias(m, scan_job_channel(j));
        give(s, c, alias);
        store_msg_unref(alias);
    }
}

/* Answers the jobs that are complete. false: those that are left begin too far ahead. */
static bool review_jobs(struct scan *s)
{
    bool near = false;
    s->review_at = s->position + SCAN_DETOUR;
    DUN_LIST_EACH_SAFE (j, &s->jobs, struct scan_job, node) {
        if (j->joined == NULL) continue;
        if (j->last <= s->position) {
            finish_job(s, j, DUN_OK, j->last);
            continue;
        }
        near |= j->after <= s->position + SCAN_DETOUR;
        if (j->last < s->review_at) s->review_at = j->last;
    }
    /* A review visits all jobs, so it must not come with each record. */
    if (s->review_at < s->position + s->channels.count)
        s->review_at = s->position + s->channels.count;
    return near;
}

bool scan_advance(struct scan *s, uint64_t position)
{
    DUN_ASSERT(s->reads);
    if (s->position < position) s->position = position;
    if (s->position >= s->review_at && !review_jobs(s)) return false;
    return s->channels.count > 0 && s->bytes < SCAN_BYTES_MAX;
}

void scan_end(struct scan *s)
{
    DUN_LIST_EACH_SAFE (j, &s->jobs, struct scan_job, node) {
        if (has_progress(s, j))
            finish_job(s, j, DUN_OK, s->position);
        else
            leave_pass(s, j);
    }
    s->reads = false;
}

void scan_deleted(struct scan *s, uint64_t low)
{
    DUN_ASSERT(!s->reads);
    DUN_LIST_EACH_SAFE (j, &s->jobs, struct scan_job, node)
        if (j->after < low) finish_job(s, j, DUN_E_GONE, low);
}

void scan_expire(struct scan *s, uint64_t now_ms)
{
    DUN_LIST_EACH_SAFE (j, &s->jobs, struct scan_job, node) {
        if (j->deadline_ms > now_ms) return;
        if (!has_progress(s, j) && s->overdue != NULL) s->overdue(s->ctx, s, j);
        finish_job(s, j, has_progress(s, j) ? DUN_OK : DUN_E_UNREADY, s->position);
    }
}

void scan_deinit(struct scan *s)
{
    DUN_LIST_EACH_SAFE (j, &s->jobs, struct scan_job, node)
        finish_job(s, j, DUN_E_UNREADY, 0);
    dun_map_deinit(&s->channels);
    part_set_deinit(&s->parts);
    s->reads = false;
}
