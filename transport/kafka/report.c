/* transport/kafka/report.c: see the header.
 * How: numbers are rows of tables, which say where they are in the status. */
#include "transport/kafka/report.h"

#include "base/assert.h"
#include "base/text.h"
#include "transport/codec/json_obj.h"
#include "transport/codec/prom.h"

#include <stdio.h>

#define AT(member) PROM_AT(struct kafka_status, member)

static const struct prom_row metrics[] = {
    {"kafka_brokers", "Number of brokers in the Kafka cluster.", AT(brokers), PROM_ONE},
    {"kafka_brokers_up",
     "Kafka brokers to which this peer is connected. It needs a connection only to brokers from "
     "which it reads.",
     AT(brokers_up), PROM_ONE},
    {"kafka_requests_total",
     "Requests that this peer has sent to Kafka brokers, except those that publish messages.",
     AT(requests), PROM_ONE},
    {"kafka_reconnects_total", "Times that this peer reconnected to a Kafka broker.",
     AT(reconnects), PROM_ONE},
    {"kafka_round_trip_seconds",
     "Round-trip time to the Kafka brokers. The peer takes each broker's fastest response in the "
     "last second, and reports the average of those times.",
     AT(round_trip_us), PROM_US},
    {"kafka_throttle_seconds",
     "How long Kafka brokers make this peer wait because of their quotas.", AT(throttled_ms),
     PROM_MS},
    {"kafka_history_messages", "Messages from Kafka that this peer keeps in memory.",
     AT(store.messages), PROM_ONE},
    {"kafka_history_bytes", "Memory used by the messages from Kafka that this peer keeps.",
     AT(store.bytes), PROM_ONE},
    {"kafka_history_bytes_max",
     "The value of kafka.history_memory. At this size, the largest Kafka namespace loses messages.",
     AT(store_max), PROM_ONE},
    {"kafka_history_evicted_total",
     "Messages from Kafka that were dropped because kafka.history_memory or their namespace's "
     "max_memory was full.",
     AT(store.evicted), PROM_ONE},
    {"kafka_latest_evicted_total",
     "Kafka records dropped for lack of memory in namespaces with kafka_latest, which should keep "
     "each key's newest record. Raise kafka.history_memory.",
     AT(store.evicted_last), PROM_ONE},
    {"kafka_topics_ignored",
     "Number of Kafka topics that match a configured pattern but are not read, because this peer "
     "has reached its limit of 256 topics.",
     AT(topics_ignored), PROM_ONE},
    {"kafka_patterns_unmatched", "Configured topic patterns that match no Kafka topic.",
     AT(patterns_unmatched), PROM_ONE},
    {"kafka_refills_total",
     "Times that this peer went back to Kafka for older records, because a client needed records "
     "that the peer did not have in memory.",
     AT(refills), PROM_ONE},
    {"kafka_refills_refused_total",
     "Times that a client had to wait for older records, because this peer could not fetch them "
     "from Kafka right away.",
     AT(refills_over), PROM_ONE},
    {"kafka_sent_total", "Publishes that Kafka has acknowledged.", AT(out_sent), PROM_ONE},
    {"kafka_send_errors_total", "Publishes that could not be written to Kafka.", AT(out_failed),
     PROM_ONE},
    {"kafka_send_unknown_total",
     "Publishes to Kafka whose outcome is unknown, because no response arrived.", AT(out_unknown),
     PROM_ONE},
    {"kafka_sending", "Publishes that wait for an acknowledgement from Kafka.", AT(out_queue),
     PROM_ONE},
    {"kafka_sending_bytes",
     "Memory used by the publishes that wait for an acknowledgement from Kafka.", AT(out_bytes),
     PROM_ONE},
};

#undef AT
#define AT(member) PROM_AT(struct kafka_topic_status, member)

static const struct prom_row topic_metrics[] = {
    {"kafka_lag_records",
     "How far this peer is behind the end of the Kafka topic, counted in offsets.", AT(lag),
     PROM_ONE},
    {"kafka_position",
     "Sum of the offsets that this peer has reached in the partitions of the Kafka topic. It rises "
     "as the peer reads.",
     AT(position), PROM_ONE},
    {"kafka_covered_records",
     "Size of the range of offsets that this peer has read without a gap, up to its current "
     "position. The sizes for the Kafka topic's partitions are added up.",
     AT(covered), PROM_ONE},
    {"kafka_filled",
     "1 once this peer has finished its initial read of the Kafka topic, which loads the history "
     "that existed when the peer started.",
     AT(filled), PROM_ONE},
    {"kafka_partitions", "Number of partitions of the Kafka topic.", AT(partitions), PROM_ONE},
    {"kafka_generation",
     "A number that changes when the Kafka topic's log is replaced, as when the topic is "
     "recreated. It is the same at every peer.",
     AT(generation), PROM_ONE},
    {"kafka_epoch_changes_total",
     "Times that this peer started over with the Kafka topic because its log had been replaced, as "
     "when the topic is deleted and created again.",
     AT(epoch_changes), PROM_ONE},
    {"kafka_records_total", "Records read from the Kafka topic.", AT(records), PROM_ONE},
    {"kafka_record_bytes_total",
     "Bytes of record values that this peer has read from the Kafka topic.", AT(bytes), PROM_ONE},
    {"kafka_silent_subscriptions_total",
     "Subscriptions to Kafka channels that will probably stay empty. The channel's name has an "
     "unsupported wildcard, or lacks a key although all records have one.",
     AT(silent_subscriptions), PROM_ONE},
    {"kafka_unrecoverable_subscriptions_total",
     "Subscriptions that get no recovery despite force_recovery, because their channel mixes "
     "records from several Kafka partitions and so has no positions.",
     AT(unrecoverable_subscriptions), PROM_ONE},
};

#define X(name, text) [name] = (text),
static const char *const drop_texts[] = {KAFKA_DROP_MAP(X)};
static const char *const unread_texts[] = {KAFKA_UNREAD_MAP(X)};
#undef X

const char *kafka_drop_text(enum kafka_drop drop)
{
    DUN_ASSERT(drop < KAFKA_DROPS);
    return drop_texts[drop];
}

/* ---- Prometheus ---- */

static void write_dropped(struct prom *p, const struct kafka_status *s)
{
    prom_family(p, "kafka_dropped_total",
                "Kafka records that were dropped instead of being delivered, by reason.");
    for (uint32_t i = 0; i < s->topic_count; i++) {
        for (uint32_t drop = 0; drop < KAFKA_DROPS; drop++) {
            prom_label(p, "topic", s->topics[i].name);
            prom_label(p, "reason", kafka_drop_text((enum kafka_drop)drop));
            prom_value(p, s->topics[i].dropped[drop], PROM_ONE);
        }
    }
}

static void write_unread(struct prom *p, const struct kafka_status *s)
{
    prom_family(p, "kafka_unread_partitions",
                "Kafka partitions that this peer is not reading, by reason.");
    for (uint32_t i = 0; i < s->topic_count; i++) {
        for (uint32_t reason = 0; reason < KAFKA_UNREADS; reason++) {
            prom_label(p, "topic", s->topics[i].name);
            prom_label(p, "reason", unread_texts[reason]);
            prom_value(p, s->topics[i].unread[reason], PROM_ONE);
        }
    }
}

void report_metrics(const struct kafka_status *s, struct dun_buf *out)
{
    struct prom p = {.b = out, .prefix = "dunlin_"};
    prom_family(
        &p, "kafka_failing",
        "1 while this peer has a problem with Kafka. The log and dunlin status give the cause.");
    prom_value(&p, strcmp(report_state(s), "failing") == 0, PROM_ONE);
    prom_rows(&p, metrics, DUN_COUNT(metrics), s);
    for (size_t k = 0; k < DUN_COUNT(topic_metrics); k++) {
        prom_family(&p, topic_metrics[k].name, topic_metrics[k].help);
        for (uint32_t i = 0; i < s->topic_count; i++) {
            prom_label(&p, "topic", s->topics[i].name);
            prom_row_value(&p, &topic_metrics[k], &s->topics[i]);
        }
    }
    write_dropped(&p, s);
    write_unread(&p, s);
}

/* ---- what is wrong ---- */

static bool topic_fails(const struct kafka_topic_status *t)
{
    return t->why[0] != '\0';
}

/* NULL: there is room for all that is wanted. */
static const char *why_short_of_room(const struct kafka_status *s)
{
    if (s->topics_ignored > 0)
        return "some topics are ignored, as too many match; make the patterns match fewer";
    if (s->store.evicted_last > 0)
        return "the newest records of some keys were dropped; raise kafka.history_memory";
    return NULL;
}

const char *report_state(const struct kafka_status *s)
{
    bool filled = s->topics_known;
    if (s->why[0] != '\0' || why_short_of_room(s) != NULL) return "failing";
    for (uint32_t i = 0; i < s->topic_count; i++) {
        if (topic_fails(&s->topics[i])) return "failing";
        if (!s->topics[i].filled) filled = false;
    }
    return filled ? "ok" : "filling";
}

/* What is wrong with all, else with the first topic that fails. */
static void why_of(const struct kafka_status *s, char *out, size_t size)
{
    uint32_t failing = 0;
    snprintf(out, size, "%s", s->why);
    for (uint32_t i = 0; i < s->topic_count; i++) {
        if (!topic_fails(&s->topics[i])) continue;
        if (failing++ == 0 && out[0] == '\0')
            snprintf(out, size, "topic %s: %s", s->topics[i].name, s->topics[i].why);
    }
    if (out[0] == '\0' && why_short_of_room(s) != NULL)
        snprintf(out, size, "%s", why_short_of_room(s));
    size_t len = strlen(out);
    if (failing > 1) snprintf(out + len, size - len, " (%u topics are not read)", failing);
}

/* ---- JSON ---- */

/* Brokers choose some of these texts, and some were cut off. */
static void write_text(struct json_obj *o, const char *name, const char *text)
{
    char clean[sizeof((struct kafka_status *)0)->why];
    struct dun_slice rest = dun_slice_str(text);
    (void)dun_text_escape(&rest, DUN_TEXT_LINE, clean, sizeof clean);
    json_obj_str(o, name, clean);
}

struct number {
    const char *name;
    uint64_t value;
};

/* "NAME":{"all":3,"up":2} */
static void write_numbers(struct json_obj *o, const char *name, const struct number *n,
                          size_t count)
{
    struct json_obj numbers = json_obj_object(o, name);
    for (size_t i = 0; i < count; i++)
        json_obj_u64_always(&numbers, n[i].name, n[i].value);
    json_obj_end(&numbers);
}

#define NUMBERS(o, name, ...)                                    \
    write_numbers(o, name, (const struct number[]){__VA_ARGS__}, \
                  sizeof((const struct number[]){__VA_ARGS__}) / sizeof(struct number))

static void write_state(const struct kafka_status *s, struct json_obj *o)
{
    char why[REPORT_WHY_MAX];
    uint64_t lag = 0;
    uint32_t filled = 0;
    bool uses_ids = false;
    for (uint32_t i = 0; i < s->topic_count; i++) {
        lag += s->topics[i].lag;
        if (s->topics[i].filled) filled++;
        uses_ids |= s->topics[i].has_id;
    }
    json_obj_str(o, "state", report_state(s));
    why_of(s, why, sizeof why);
    if (why[0] != '\0') write_text(o, "why", why);
    json_obj_u64_always(o, "lag", lag);
    /* A peer knows whether a topic has an id before it reads that topic. */
    if (s->partitions_read > 0) json_obj_bool_always(o, "topic_ids", uses_ids);
    NUMBERS(o, "topics", {"all", s->topic_count}, {"filled", filled});
    NUMBERS(o, "reading", {"partitions", s->partitions_read}, {"failing", s->topics_failing});
    NUMBERS(o, "brokers", {"all", s->brokers}, {"up", s->brokers_up});
}

void report_short(const struct kafka_status *s, struct dun_buf *out)
{
    size_t before = out->len;
    struct json_obj o = json_obj_begin(out);
    write_state(s, &o);
    json_obj_end(&o);
    DUN_ASSERT(out->len - before <= REPORT_SHORT_MAX);
}

static const char *state_of(const struct kafka_topic_status *t)
{
    return topic_fails(t) ? "failing" : t->filled ? "ok" : "filling";
}

static void write_topic(const struct kafka_topic_status *t, struct json_arr *list)
{
    struct json_obj o = json_arr_object(list);
    write_text(&o, "topic", t->name);
    json_obj_str(&o, "state", state_of(t));
    json_obj_u64_always(&o, "lag", t->lag);
    json_obj_u64_always(&o, "partitions", t->partitions);
    json_obj_u64_always(&o, "position", t->position);
    json_obj_u64_always(&o, "covered", t->covered);
    json_obj_u64_always(&o, "records", t->records);
    struct json_obj dropped = json_obj_object(&o, "dropped");
    for (uint32_t drop = 0; drop < KAFKA_DROPS; drop++)
        json_obj_u64(&dropped, kafka_drop_text((enum kafka_drop)drop), t->dropped[drop]);
    json_obj_end(&dropped);
    struct json_obj unread = json_obj_object(&o, "unread");
    for (uint32_t reason = 0; reason < KAFKA_UNREADS; reason++)
        json_obj_u64(&unread, unread_texts[reason], t->unread[reason]);
    json_obj_end(&unread);
    json_obj_u64_always(&o, "new_epochs", t->epoch_changes);
    /* The generation is a hash, which is more than a number of JSON can be trusted with. */
    char generation[17];
    snprintf(generation, sizeof generation, "%llx", (unsigned long long)t->generation);
    json_obj_str(&o, "generation", generation);
    write_text(&o, "why", t->why);
    json_obj_end(&o);
}

void report_long(const struct kafka_status *s, struct dun_buf *out)
{
    struct json_obj o = json_obj_begin(out);
    write_state(s, &o);
    NUMBERS(&o, "requests", {"all", s->requests}, {"reconnects", s->reconnects},
            {"round_trip_us", s->round_trip_us}, {"throttled_ms", s->throttled_ms});
    NUMBERS(&o, "publishes", {"sent", s->out_sent}, {"failed", s->out_failed},
            {"unknown", s->out_unknown}, {"waiting", s->out_queue}, {"bytes", s->out_bytes});
    NUMBERS(&o, "history", {"messages", s->store.messages}, {"bytes", s->store.bytes},
            {"bytes_max", s->store_max}, {"evicted", s->store.evicted});
    NUMBERS(&o, "refills", {"all", s->refills}, {"refused", s->refills_over});
    struct json_arr list = json_obj_array(&o, "list");
    for (uint32_t i = 0; i < s->topic_count; i++)
        write_topic(&s->topics[i], &list);
    json_arr_end(&list);
    json_obj_end(&o);
}
