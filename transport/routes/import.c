/* transport/routes/import.c: see the header. */
#include "transport/routes/import.h"

#include "base/alloc.h"
#include "store/deletion.h"
#include "store/sessions/rules.h"

#include <stdio.h>

enum { QUIET_SAVES = 5, WINDOW_BYTES = 1 << 20, HEADER_LOG_MS = 600000 };

/* A reload may change these options. */
static void read_namespace(struct route_import *in, const struct store *store)
{
    const struct store_namespace *ns = store_ns(store, in->holder->key.root);
    in->value_ttl_ms = ns != NULL ? ns->value_ttl_ms : 0;
    in->announces_deletions = ns != NULL && ns->announce_deletions;
}

void import_begin(struct route_import *in)
{
    struct route_holder *h = in->holder;
    struct route_position *saved = dun_calloc(ROUTE_PARTITIONS_MAX, sizeof *saved);
    const struct store *store = h->host->lock(h->host->ctx, h->key.group);
    in->count = 0;
    if (store != NULL) {
        in->count = store_route(store, h->key).state.partition_count;
        store_route_positions(store, h->key, saved);
        read_namespace(in, store);
        h->host->unlock(h->host->ctx, h->key.group);
    } else {
        h->holds = false; /* the next look takes it again */
    }
    for (uint32_t i = 0; i < ROUTE_PARTITIONS_MAX; i++)
        in->partitions[i] = (struct import_partition){.position = saved[i]};
    in->is_unsaved = in->has_first_anchor = false;
    in->bytes = in->bytes_after[0] = in->awaited = 0;
    dun_free(saved);
}

static void note_submitted(struct route_import *in, size_t bytes)
{
    in->bytes += bytes;
    in->bytes_after[in->holder->number % IMPORT_WINDOW_MAX] = in->bytes;
}

static void save(struct route_import *in, const struct route_moment *now, uint64_t flags)
{
    struct dun_buf window = {0};
    for (uint32_t i = 0; i < in->count && in->is_unsaved; i++) {
        struct import_partition *p = &in->partitions[i];
        if (p->is_unsaved) route_position_write(&window, i, p->position);
        p->is_unsaved = false;
    }
    in->is_unsaved = in->has_first_anchor = false;
    holder_save(in->holder, now,
                (struct session_entry){.flags = flags, .window = dun_buf_view(&window)});
    note_submitted(in, window.len);
    dun_buf_deinit(&window);
}

void import_turn(struct route_import *in, const struct route_moment *now)
{
    const struct route_holder *h = in->holder;
    /* A refused import takes its route again and again, so only a record or a quiet tenure ends a stall. */
    if (h->view.state.number >= (in->awaited != 0 ? in->awaited : QUIET_SAVES))
        in->stuck_ms = in->awaited = 0;
    if (!h->holds || !holder_save_is_due(h, now, in->is_unsaved)) return;
    save(in, now, 0);
    const struct store *store = h->host->lock(h->host->ctx, h->key.group);
    if (store == NULL) return;
    read_namespace(in, store);
    h->host->unlock(h->host->ctx, h->key.group);
}

void import_let_go(struct route_import *in, const struct route_moment *now)
{
    save(in, now, ROUTE_LETS_GO);
}

bool import_has_room(const struct route_import *in)
{
    const struct route_holder *h = in->holder;
    uint64_t done = h->view.state.number, count = h->number - done;
    return count == 0 || (count < h->host->import_window && count < IMPORT_WINDOW_MAX - 1 &&
                          in->bytes - in->bytes_after[done % IMPORT_WINDOW_MAX] < WINDOW_BYTES);
}

void import_place(struct route_import *in, uint32_t partition, uint64_t next)
{
    in->partitions[partition].position.next = next;
    in->partitions[partition].is_unsaved = in->is_unsaved = true;
    if (partition >= in->count) in->count = partition + 1;
}

static void report_loss(struct route_import *in, const struct route_moment *now, uint32_t partition,
                        uint64_t offset, const char *why, const char *remedy)
{
    char where[LOSS_PLACE_MAX];
    (void)snprintf(where, sizeof where, "partition %u, offset %llu", partition,
                   (unsigned long long)offset);
    holder_report_loss(in->holder, now, where, why, remedy);
}

/* ---- records ---- */

static uint64_t value_ttl_of(const struct route_import *in, uint32_t expiry_s)
{
    uint64_t ms = expiry_s != 0 ? store_envelope_value_ttl_ms(expiry_s) : 0;
    if (ms == 0 || (in->value_ttl_ms != 0 && in->value_ttl_ms < ms)) ms = in->value_ttl_ms;
    return ms != 0 && in->announces_deletions ? ms + STORE_TTL_ANNOUNCED : ms;
}

void import_record(struct route_import *in, const struct route_moment *now, uint32_t partition,
                   uint64_t offset, const struct route_record *record)
{
    struct route_holder *h = in->holder;
    struct import_partition *p = &in->partitions[partition];
    struct route_import_result r = route_message_of(h->route, record, now->wall_ms, &in->buffer);
    if (r.message.data.len > h->host->message_max)
        r.loss = "a record is larger than store.max_message_size";
    if (record->time_ms >= p->newest_ms) {
        p->newest_ms = record->time_ms;
        p->newest_offset = offset;
    }
    if (r.loss != NULL) {
        report_loss(in, now, partition, offset, r.loss,
                    "it is skipped; correct its producer, or the route");
        import_place(in, partition, offset + 1);
        return;
    }
    if (r.lacks_headers && dun_log_due(&in->header_log, now->now_ms, HEADER_LOG_MS))
        dun_log(
            h->host->log, DUN_LOG_WARN,
            "route_headers_left_out route=%s partition=%u offset=%llu why=\"the properties of "
            "MQTT are plain UTF-8 text of at most 4,000 bytes in all\" remedy=\"if devices need "
            "these headers, encode or shorten them\"",
            h->route->name, partition, (unsigned long long)offset);
    /* The message's position would pass a loss, or make a new route look as if it had saved all partitions. */
    if (h->losses != 0 || (in->is_unsaved && h->view.state.partition_count == 0) ||
        RULE_IF(IMPORT_SAVES_FIRST_ANCHOR, in->has_first_anchor))
        save(in, now, 0);
    p->position.next = offset + 1;
    in->records++;
    holder_submit(h, &r.message,
                  (struct store_publish_options){
                      .keep = r.keeps,
                      .value_ttl_ms = r.keeps ? value_ttl_of(in, r.expiry_s) : 0,
                      .fence = {.next = offset + 1, .partition = (uint16_t)partition}});
    note_submitted(in, in->buffer.len);
    if (in->awaited == 0) in->awaited = h->number;
    if (in->stuck_ms == 0) in->stuck_ms = now->now_ms;
}

/* ---- checks of the log ---- */

struct import_check import_ask(const struct route_import *in, const struct route_moment *now,
                               uint32_t partition)
{
    const struct import_partition *p = &in->partitions[partition];
    /* The records' own times allow for a producer's clock, and leave the anchor of a quiet partition alone. */
    uint64_t ms = p->position.anchor != 0 ? p->position.anchor_ms : 0;
    if (p->newest_ms != 0) ms = p->newest_ms + 1;
    if (ms == 0 || ms > now->wall_ms) ms = now->wall_ms;
    return (struct import_check){.before = p->position,
                                 .new_anchor_ms = ms,
                                 .newest_ms = p->doubt_ms != 0 ? p->newest_ms : 0,
                                 .follows_records = p->newest_ms != 0};
}

/* Returns where a partition goes on whose log has changed below its position. */
static uint64_t next_in_other_log(const struct import_check *c, bool has_younger)
{
    if (c->was_missing) return (uint64_t)c->begin;
    /* The older records may be what a truncation has left, and none may be imported twice. */
    if (has_younger) return (uint64_t)c->at_anchor;
    return (uint64_t)(c->follows_records && c->at_new_anchor >= 0 ? c->at_new_anchor : c->end);
}

/* Returns true if a log that was too short now has older or younger records in place of those that were read. */
static bool is_refilled(const struct import_partition *p, const struct import_check *c)
{
    int64_t newest = (int64_t)p->newest_offset;
    if (c->newest_ms == 0 || newest < c->begin) return false;
    if (c->at_newest < 0 || c->at_newest > newest) return true;
    /* Younger records show at the anchor, unless that is from before the last records were read. */
    bool anchor_lags =
        c->new_anchor_ms == c->newest_ms + 1 && c->new_anchor_ms != c->before.anchor_ms;
    return anchor_lags && c->at_new_anchor >= (int64_t)p->doubt_end && c->at_new_anchor <= newest;
}

bool import_awaits_anchor(const struct route_import *in, uint32_t partition)
{
    const struct import_partition *p = &in->partitions[partition];
    /* The second check was asked after the records came. If it gives no anchor, their producer's clock is
     * ahead, and they must not wait for ours. */
    return p->position.anchor == 0 && p->checks_with_records < 2;
}

void import_fail_check(struct route_import *in, const struct route_moment *now, uint32_t partition)
{
    struct import_partition *p = &in->partitions[partition];
    if (p->doubt_ms != 0) p->doubt_ms = now->now_ms; /* Silence confirms nothing. */
}

bool import_apply_check(struct route_import *in, const struct route_moment *now, uint32_t partition,
                        const struct import_check *check)
{
    struct import_partition *p = &in->partitions[partition];
    const struct route_position old = p->position;
    uint64_t begin = (uint64_t)check->begin, end = (uint64_t)check->end, next = old.next;
    bool has_younger = check->at_anchor >= 0 && (uint64_t)check->at_anchor < check->before.anchor;
    bool is_other_log = has_younger || end < check->before.next || is_refilled(p, check);
    if (is_other_log && p->doubt_ms == 0) {
        p->doubt_ms = now->now_ms;
        p->doubt_end = end;
    }
    if (is_other_log && !check->was_missing &&
        RULE_IF(IMPORT_DOUBTS_NEW_LOSS, now->now_ms - p->doubt_ms < IMPORT_SURE_MS))
        return false;
    p->doubt_ms = 0;
    if (is_other_log) {
        report_loss(in, now, partition, next,
                    "the topic was created again or truncated, so unread records may be gone",
                    "none is needed if that was meant; else see unclean.leader.election.enable");
        uint64_t other = next_in_other_log(check, has_younger);
        if (other < next) next = other;
        if (p->doubt_end < next) next = p->doubt_end; /* All later records have come since. */
        p->newest_ms = p->checks_with_records = 0;
    } else if (next < begin && !check->is_read) {
        report_loss(in, now, partition, next, "Kafka has deleted records before they were imported",
                    "raise retention.ms of the topic");
        next = begin;
    }
    bool has_young = check->at_new_anchor >= 0 && check->at_new_anchor < check->end;
    p->position.anchor = has_young ? (uint64_t)check->at_new_anchor : end;
    p->position.anchor_ms = check->new_anchor_ms;
    p->checks_with_records = end != 0 ? p->checks_with_records + 1 : 0;
    in->has_first_anchor |= old.anchor == 0 && p->position.anchor != 0;
    /* The time of an empty log's anchor says nothing, and is new with each check. */
    bool has_new_anchor = p->position.anchor != old.anchor ||
                          (old.anchor != 0 && p->position.anchor_ms != old.anchor_ms);
    if (next != old.next || has_new_anchor || partition >= in->count)
        import_place(in, partition, next);
    return is_other_log || next != old.next;
}
