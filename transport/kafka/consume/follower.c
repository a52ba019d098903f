/* transport/kafka/consume/follower.c: see the header. */
#include "transport/kafka/consume/follower.h"

#include "transport/kafka/consume/metadata.h"

/* A broker that the reader waits for, though another one leads the partition. Negative: none. */
static int32_t find_dead_follower(const struct watch *w)
{
    for (const struct watched *d = w->watched; d < w->watched + w->count; d++) {
        for (uint32_t i = 0; i < d->read_count; i++) {
            const struct watched_partition *p = &d->partitions[i];
            int32_t leader = watched_leader(d, i);
            if (watched_is_stalled(w, p) && leader >= 0 && leader != p->stalled_broker)
                return p->stalled_broker;
        }
    }
    return -1;
}

static bool renew_client(struct watch *w, bool with_rack)
{
    char why[TROUBLE_TEXT_MAX];
    const struct kafka_options *o = w->reading->options;
    rd_kafka_conf_t *conf = conf_create(o, why, sizeof why);
    if (conf == NULL) return false;
    reader_conf(conf, w->fetch, o);
    if (!with_rack) conf_set(conf, "client.rack", "");
    rd_kafka_t *rk = kafka_client_successor(w->reading, conf, why, sizeof why);
    if (rk == NULL) return false; /* the status goes on naming the broker */

    reader_detach(w->reader);
    for (struct watched *d = w->watched; d < w->watched + w->count; d++) {
        plan_stop_topic(d->topic, d->handle);
        rd_kafka_topic_destroy(d->handle);
    }
    kafka_client_replace(w->reading, rk);
    fetch_attach(w->fetch, rk, o);
    reader_attach(w->reader);
    for (struct watched *d = w->watched; d < w->watched + w->count; d++) {
        d->handle = metadata_open_for_reader(w, d->topic);
        reader_attach_topic(w->reader, d->topic, d->handle);
    }
    reader_start(w->reader);
    w->metadata_ms = 0; /* the reader needs the list of leaders again */
    return true;
}

void follower_turn(struct watch *w)
{
    if (conf_setting(w->reading->options, "client.rack") == NULL || w->now_ms < w->follower_ms)
        return;
    if (w->leaders_only) {
        w->leaders_only = !renew_client(w, true);
        w->follower_ms = w->now_ms + WATCH_METADATA_MS;
        return;
    }
    int32_t broker = find_dead_follower(w);
    /* After a change of leader, the reader may just be later than we are. */
    if (!watched_lasts(w, &w->dead_follower_ms, broker >= 0, WATCH_SURE_MS)) return;
    w->dead_follower_ms = 0;
    w->leaders_only = renew_client(w, false);
    if (!w->leaders_only) return;
    w->follower_ms = w->now_ms + FOLLOWER_PAUSE_MS;
    dun_log(
        w->log, DUN_LOG_WARN,
        "kafka_follower_left broker=%d why=\"it does not respond\" remedy=\"none is needed: this "
        "peer reads from the leaders for five minutes\"",
        broker);
}
