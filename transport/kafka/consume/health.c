/* transport/kafka/consume/health.c: see the header. */
#include "transport/kafka/consume/health.h"

#include <stdarg.h>
#include <stdio.h>

enum { PATIENCE_MS = 3000 }; /* for what takes a moment at every start, or change of leader */

struct finding {
    uint32_t unread[KAFKA_UNREADS], total;
    char why[KAFKA_WHY_MAX]; /* of the first */
};

__attribute__((format(printf, 4, 5))) static void
add_unread(struct finding *f, enum kafka_unread reason, uint32_t count, const char *format, ...)
{
    va_list ap;
    va_start(ap, format);
    if (f->total == 0) vsnprintf(f->why, sizeof f->why, format, ap);
    va_end(ap);
    f->unread[reason] += count;
    f->total += count;
}

void health_stalled(void *watch, struct dun_slice topic, uint32_t partition, int32_t broker)
{
    struct watch *w = watch;
    struct watched *d = watched_by_name(w, topic);
    if (d == NULL || partition >= d->read_count) return;
    struct watched_partition *p = &d->partitions[partition];
    p->stalled_count = p->stalled_round + 1 == w->reading->stats_round ? p->stalled_count + 1 : 1;
    p->stalled_round = w->reading->stats_round;
    p->stalled_broker = broker;
}

static const char *why_missing(rd_kafka_resp_err_t err)
{
    if (err == RD_KAFKA_RESP_ERR_TOPIC_AUTHORIZATION_FAILED)
        return "this user may not read the topic; allow READ and DESCRIBE";
    if (err == RD_KAFKA_RESP_ERR_UNKNOWN_TOPIC_OR_PART)
        return "Kafka has no such topic; create it, or correct its name";
    return rd_kafka_err2str(err);
}

/* Under the lock of the topics. */
static void examine_partition(const struct watch *w, const struct watched *d, uint32_t i,
                              struct finding *f)
{
    const struct watched_partition *p = &d->partitions[i];
    const struct topic *t = d->topic;
    int32_t leader = watched_leader(d, i);
    bool patient = !p->started && w->now_ms - d->born_ms < PATIENCE_MS; /* the state is "filling" */
    /* Until the reader has begun a new life, `fails` still describes the replaced log. */
    bool refused = d->begun && t->read && i < t->partition_count && t->partitions[i].fails;
    if (patient) return;
    if (d->fewer_ms != 0 && i >= d->leader_count)
        add_unread(
            f, KAFKA_UNREAD_NO_LEADER, 1,
            "Kafka no longer lists partition %u; if the topic was created again, this passes", i);
    else if (leader < 0)
        add_unread(f, KAFKA_UNREAD_NO_LEADER, 1,
                   "partition %u has no leader; start a broker that has a replica of it", i);
    else if (!p->started)
        add_unread(f, KAFKA_UNREAD_NO_OFFSETS, 1,
                   "broker %d has not listed the offsets of partition %u (%s); see whether it is "
                   "slow or out of reach",
                   leader, i,
                   p->offsets_err != 0 ? rd_kafka_err2str(p->offsets_err) : "no response yet");
    else if (watched_is_stalled(w, p))
        add_unread(f, KAFKA_UNREAD_UNREACHABLE, 1,
                   "broker %d does not respond for partition %u; see whether it hangs, and whether "
                   "this host reaches the address that it advertises",
                   p->stalled_broker, i);
    else if (refused)
        add_unread(f, KAFKA_UNREAD_REFUSED, 1, "partition %u: %s", i, t->fault);
}

static void examine_topic(struct watch *w, const struct watched *d, struct finding *f)
{
    uint32_t all = d->partition_count > 0 ? d->partition_count : 1;
    if (d->deleted_ms != 0) return; /* a pattern wants only the topics that exist */
    if (d->missing) {
        add_unread(f, KAFKA_UNREAD_MISSING, all, "%s", why_missing(d->refusal));
    } else if (d->doubt != NULL) {
        add_unread(f, KAFKA_UNREAD_NO_EPOCH, all,
                   "its log was replaced; the peers agree on a new epoch%s",
                   d->no_majority ? " once this one is in contact with a majority" : "");
    } else if (d->life == 0 && d->partition_count != 0 && d->no_majority) {
        add_unread(f, KAFKA_UNREAD_NO_EPOCH, all, "this peer is not in contact with a majority");
    } else if (d->life == 0 && d->partition_count != 0 && w->now_ms - d->found_ms >= PATIENCE_MS) {
        add_unread(f, KAFKA_UNREAD_NO_EPOCH, all,
                   "the brokers have not told the id of the %s; see their logs",
                   w->cluster == NULL ? "cluster" : "topic");
    } else {
        pthread_rwlock_rdlock(&w->topics->lock);
        for (uint32_t i = 0; i < d->read_count; i++)
            examine_partition(w, d, i, f);
        pthread_rwlock_unlock(&w->topics->lock);
    }
}

static void log_finding(struct watch *w, struct watched *d, const struct finding *f)
{
    char of_all[TROUBLE_TEXT_MAX];
    bool lasts = watched_lasts(w, &d->unread_ms, f->total != 0, PATIENCE_MS);
    bool missing = f->unread[KAFKA_UNREAD_MISSING] != 0;
    if (missing && !d->missing_logged)
        dun_log(w->log, DUN_LOG_WARN, "kafka_topic_missing topic=%s why=\"%s\"", d->topic->name,
                f->why);
    if (!d->missing && d->missing_logged)
        dun_log(w->log, DUN_LOG_INFO, "kafka_topic_found topic=%s", d->topic->name);
    d->missing_logged = missing;
    if (f->total == 0 && d->unread_logged) {
        dun_log(w->log, DUN_LOG_INFO, "kafka_partitions_read topic=%s", d->topic->name);
        d->unread_logged = false;
    }
    if (!lasts || missing) return;
    trouble_text(&w->asking->trouble, of_all);
    if (of_all[0] != '\0') return; /* one line says it for all topics */
    if (!dun_log_due(&d->unread_log, w->now_ms, d->unread_logged ? TROUBLE_REPEAT_MS : 0)) return;
    d->unread_logged = true;
    dun_log(w->log, DUN_LOG_WARN, "kafka_partitions_unread topic=%s count=%u why=\"%s\"",
            d->topic->name, f->total, f->why);
}

void health_log_quota(struct watch *w)
{
    if (watched_lasts(w, &w->throttled_ms, kafka_client_is_throttled(w->reading), PATIENCE_MS) &&
        dun_log_due(&w->quota_log, w->now_ms, TROUBLE_REPEAT_MS))
        dun_log(w->log, DUN_LOG_WARN,
                "kafka_throttled why=\"a broker's quota makes this peer wait, so records come "
                "late\" remedy=\"raise consumer_byte_rate; peers with the same user and client.id "
                "share one quota\"");
}

/* Returns true for the first PATIENCE_MS in which the peer checks whether the log was replaced, or
 * waits for its new epoch. A longer wait counts as this peer's own failure. */
static bool track_new_doubt(const struct watch *w, struct watched *d)
{
    bool checks = d->doubt != NULL || d->fewer_ms != 0;
    for (uint32_t i = 0; i < d->read_count; i++)
        checks |= d->partitions[i].short_ms != 0;
    return !watched_lasts(w, &d->checking_ms, checks, PATIENCE_MS) && checks;
}

void health_update(struct watch *w, struct watched *d)
{
    struct finding f = {0};
    struct topic *t = d->topic;
    examine_topic(w, d, &f);
    log_finding(w, d, &f);
    bool starting = !d->begun && d->deleted_ms == 0, in_doubt = track_new_doubt(w, d);
    /* Only this thread writes them. */
    if (t->starting == starting && t->in_doubt == in_doubt && strcmp(t->why, f.why) == 0 &&
        memcmp(t->unread, f.unread, sizeof f.unread) == 0)
        return;
    pthread_rwlock_wrlock(&w->topics->lock);
    t->starting = starting;
    t->in_doubt = in_doubt;
    memcpy(t->why, f.why, sizeof t->why);
    memcpy(t->unread, f.unread, sizeof t->unread);
    pthread_rwlock_unlock(&w->topics->lock);
}
