/* transport/kafka/topics.c: see the header. */
#include "transport/kafka/topics.h"

#include "base/alloc.h"
#include "base/assert.h"
#include "transport/kafka/partitioner.h"

#include <stdio.h>

static const char PATTERN_PREFIX[] = "re:";

static bool has_pattern(const struct kafka_rule *r)
{
    return strncmp(r->topic, PATTERN_PREFIX, sizeof PATTERN_PREFIX - 1) == 0;
}

static dun_err rule_init(struct topics_rule *r, const struct kafka_rule *o, char *why, size_t size)
{
    r->options = o;
    dun_err e = names_compile(&r->names, o, why, size);
    for (uint32_t i = 0; i < r->names.keyed.count; i++)
        if (r->names.keyed.parts[i].type == NAMES_KEY) r->by_key = true;
    if (e != DUN_OK || !has_pattern(o)) return e;
    const char *text = o->topic + sizeof PATTERN_PREFIX - 1;
    int no = regcomp(&r->pattern, text, REG_EXTENDED | REG_NOSUB);
    if (no != 0) {
        char cause[128];
        regerror(no, &r->pattern, cause, sizeof cause);
        snprintf(why, size, "the topic \"%s\" is no extended regular expression: %s", o->topic,
                 cause);
        return DUN_E_CONFIG;
    }
    r->has_pattern = true;
    return DUN_OK;
}

dun_err topics_init(struct topics *t, const struct kafka_options *o, char *why, size_t why_size)
{
    memset(t, 0, sizeof *t);
    pthread_rwlockattr_t attr;
    pthread_rwlockattr_init(&attr);
    /* Workers ask in turns without a pause, and the reader has to get in between. */
    pthread_rwlockattr_setkind_np(&attr, PTHREAD_RWLOCK_PREFER_WRITER_NONRECURSIVE_NP);
    int no = pthread_rwlock_init(&t->lock, &attr);
    if (no == 0) no = pthread_mutex_init(&t->parts_lock, NULL);
    DUN_ASSERT(no == 0);
    pthread_rwlockattr_destroy(&attr);
    for (uint32_t i = 0; i < o->rule_count; i++) {
        dun_err e = rule_init(&t->rules[i], &o->rules[i], why, why_size);
        if (e != DUN_OK) {
            topics_deinit(t);
            return e;
        }
        t->rule_count++;
    }
    return DUN_OK;
}

void topics_deinit(struct topics *t)
{
    for (uint32_t i = 0; i < t->rule_count; i++)
        if (t->rules[i].has_pattern) regfree(&t->rules[i].pattern);
    DUN_MAP_EACH (topic, &t->names, struct topic, node) {
        dun_free(topic->partitions);
        dun_free(topic);
    }
    dun_map_deinit(&t->names);
    for (uint32_t i = 0; i < PARTS_MAX; i++)
        part_set_deinit(&t->parts[i]);
    pthread_mutex_destroy(&t->parts_lock);
    pthread_rwlock_destroy(&t->lock);
}

static bool has_topic(const struct topics_rule *r, const char *name)
{
    if (!r->has_pattern) return strcmp(r->options->topic, name) == 0;
    /* Kafka's own, such as __consumer_offsets, are never meant. */
    return strncmp(name, "__", 2) != 0 && regexec(&r->pattern, name, 0, NULL, 0) == 0;
}

uint32_t topics_match(const struct topics *t, const char *name)
{
    for (uint32_t i = 0; i < t->rule_count; i++)
        if (t->rules[i].options->in && has_topic(&t->rules[i], name)) return i;
    return TOPICS_NONE;
}

/* FNV-1a. Clients only look names up, so they gain nothing from names that collide. */
static uint64_t hash(struct dun_slice name)
{
    uint64_t h = 0xcbf29ce484222325;
    for (size_t i = 0; i < name.len; i++)
        h = (h ^ name.data[i]) * 0x100000001b3;
    return h;
}

static bool same_name(const struct dun_map_node *node, const void *key)
{
    return dun_slice_is(*(const struct dun_slice *)key,
                        DUN_CONTAINER(node, struct topic, node)->name);
}

struct topic *topics_get(const struct topics *t, struct dun_slice name)
{
    return DUN_ITEM(dun_map_find(&t->names, hash(name), same_name, &name), struct topic, node);
}

struct topic *topics_add(struct topics *t, const char *name, uint32_t rule)
{
    struct dun_slice s = dun_slice_str(name);
    struct topic *topic = topics_get(t, s);
    if (topic != NULL && !topic->removed) return topic;
    if (t->count == KAFKA_TOPICS_MAX || s.len > NAMES_TOPIC_MAX) return NULL;
    pthread_rwlock_wrlock(&t->lock);
    if (topic == NULL) {
        topic = dun_calloc(1, sizeof *topic);
        memcpy(topic->name, name, s.len + 1);
        topic->name_len = s.len;
        topic->rule = rule;
        dun_map_insert(&t->names, &topic->node, hash(s));
    }
    topic->removed = false;
    t->list[t->count++] = topic;
    pthread_rwlock_unlock(&t->lock);
    return topic;
}

void topics_remove(struct topics *t, struct topic *topic)
{
    uint32_t i = 0;
    while (t->list[i] != topic)
        i++;
    pthread_rwlock_wrlock(&t->lock);
    topic->removed = true;
    t->list[i] = t->list[--t->count];
    pthread_rwlock_unlock(&t->lock);
}

static bool copy_name(char out[NAMES_TOPIC_MAX + 1], struct dun_slice name)
{
    if (name.len > NAMES_TOPIC_MAX) return false;
    memcpy(out, name.data, name.len);
    out[name.len] = '\0';
    return true;
}

/* Does some rule make @channel, and from which records? */
static bool find_source(const struct topics *t, struct dun_slice channel,
                        uint8_t room[DUN_CHANNEL_MAX], struct names_source *out)
{
    char name[NAMES_TOPIC_MAX + 1];
    for (uint32_t i = 0; i < t->rule_count; i++)
        if (t->rules[i].options->in && names_read(&t->rules[i].names, channel, room, out) &&
            copy_name(name, out->topic) && topics_match(t, name) == i)
            return true;
    return false;
}

dun_err topics_of_pattern(const struct topics *t, struct dun_slice pattern, struct dun_slice *topic)
{
    struct dun_slice stem = pattern_stem(pattern), found;
    char name[NAMES_TOPIC_MAX + 1];
    uint32_t rule = TOPICS_NONE;
    for (uint32_t i = 0; i < t->rule_count; i++) {
        if (!t->rules[i].options->in) continue;
        enum names_reach reach = names_read_stem(&t->rules[i].names, stem, &found);
        if (reach == NAMES_ANY_TOPIC) return DUN_E_NAME;
        if (reach == NAMES_NO_TOPIC || !copy_name(name, found) || topics_match(t, name) != i)
            continue;
        if (rule != TOPICS_NONE) return DUN_E_NAME;
        rule = i;
        *topic = found;
    }
    return rule != TOPICS_NONE && t->rules[rule].options->wildcards ? DUN_OK : DUN_E_UNKNOWN;
}

static uint32_t partition_of(const struct topics *t, const struct topic *topic,
                             const struct names_source *s)
{
    if (topic->partition_count == 1) return 0;
    if (s->key.data == NULL) return TOPICS_NONE;
    return partitioner_pick(t->rules[topic->rule].options->partitioner, s->key,
                            topic->partition_count);
}

bool topics_look(struct topics *t, const struct topic *topic, uint32_t partition,
                 struct partition *out)
{
    pthread_rwlock_rdlock(&t->lock);
    bool ok = topic->read && partition < topic->partition_count;
    if (ok) {
        const struct partition *p = &topic->partitions[partition];
        *out = (struct partition){.epoch = p->epoch,
                                  .cover = p->cover,
                                  .fault = p->fault,
                                  .mark = p->mark,
                                  .first_mark = p->first_mark,
                                  .low = p->low};
    }
    pthread_rwlock_unlock(&t->lock);
    return ok;
}

/* The partition with this epoch; TOPICS_NONE: there is none. */
static uint32_t partition_with(const struct topic *topic, uint64_t epoch)
{
    for (uint32_t i = 0; i < topic->partition_count; i++)
        if (topic->partitions[i].epoch == epoch) return i;
    return TOPICS_NONE;
}

bool topics_has_epoch(const void *topic, uint64_t epoch)
{
    return partition_with(topic, epoch) != TOPICS_NONE;
}

static bool is_filled(const struct partition *p)
{
    return !p->waits && cover_filled(&p->cover);
}

bool topics_has_unread_history(const struct topic *topic)
{
    for (uint32_t i = 0; i < topic->partition_count; i++)
        if (!is_filled(&topic->partitions[i])) return true;
    return false;
}

void topics_begin_filling(struct topics *t, struct topic *topic, uint64_t now_ms)
{
    dun_list_remove(&topic->in_filling);
    topic->unsure = topic->partition_count > 1 && topics_has_unread_history(topic);
    topic->reads_history = topic->unsure && t->rules[topic->rule].options->latest;
    topic->filled_ms = now_ms;
    if (topic->unsure) dun_list_append(&t->filling, &topic->in_filling);
}

bool topics_end_filling(struct topics *t, uint64_t now_ms)
{
    bool any = false;
    DUN_LIST_EACH_SAFE (topic, &t->filling, struct topic, in_filling) {
        if (topics_has_unread_history(topic) && now_ms - topic->filled_ms < TOPICS_STALL_MS)
            continue;
        dun_list_remove(&topic->in_filling);
        pthread_rwlock_wrlock(&t->lock);
        topic->unsure = false;
        pthread_rwlock_unlock(&t->lock);
        any = true;
    }
    return any;
}

bool topics_follow_histories(struct topics *t)
{
    bool any = false;
    pthread_rwlock_rdlock(&t->lock);
    for (uint32_t i = 0; i < t->count; i++) {
        struct topic *topic = t->list[i];
        topic->reads_history = topic->reads_history && topics_has_unread_history(topic);
        any |= topic->reads_history;
    }
    pthread_rwlock_unlock(&t->lock);
    return any;
}

/* Can clients be placed in partition @at, for a key that the partitioner puts into @home? Its newest
 * record is known only once both are read. The bytes of a JSON key do not follow from its channel,
 * so its home may be any partition. */
static bool is_open(const struct topics *t, const struct topic *topic, uint32_t at, uint32_t home)
{
    const struct kafka_rule *rule = t->rules[topic->rule].options;
    if (!rule->latest) return !topic->partitions[at].waits;
    if (rule->key.kind == KAFKA_KEY_JSON) return !topics_has_unread_history(topic);
    return is_filled(&topic->partitions[at]) && is_filled(&topic->partitions[home]);
}

bool topics_find(struct topics *t, struct dun_slice channel, uint64_t epoch, struct feed_state *out)
{
    uint8_t room[DUN_CHANNEL_MAX];
    struct names_source source;
    if (!find_source(t, channel, room, &source)) return false;
    *out = (struct feed_state){.positions = true};
    pthread_rwlock_rdlock(&t->lock);
    const struct topic *topic = topics_get(t, source.topic);
    if (topic != NULL && topic->partition_count != 0) {
        uint32_t home = partition_of(t, topic, &source), real = partition_with(topic, epoch);
        uint32_t p = home != TOPICS_NONE && real != TOPICS_NONE ? real : home;
        if (p == TOPICS_NONE) {
            *out = (struct feed_state){.epoch = topic->mixed_epoch, .position = topic->mixed_seq};
        } else if (is_open(t, topic, p, home)) {
            const struct partition *at = &topic->partitions[p];
            *out = (struct feed_state){.epoch = at->epoch,
                                       .partition = p,
                                       .past_epoch = at->past_epoch,
                                       .from = at->cover.from,
                                       .position = at->cover.position,
                                       .end = cover_end(&at->cover),
                                       .unsure = topic->unsure,
                                       .positions = true};
        }
        out->confirmed = topic->confirmed;
    }
    pthread_rwlock_unlock(&t->lock);
    return true;
}

void topics_subscribed(struct topics *t, struct dun_slice channel, bool force_recovery)
{
    uint8_t room[DUN_CHANNEL_MAX];
    struct names_source source;
    if (!find_source(t, channel, room, &source)) return;
    pthread_rwlock_rdlock(&t->lock);
    struct topic *topic = topics_get(t, source.topic);
    if (topic != NULL && topic->partition_count != 0) {
        const struct topics_rule *rule = &t->rules[topic->rule];
        bool mixed = partition_of(t, topic, &source) == TOPICS_NONE;
        /* The bytes of a number may look like anything. */
        bool number = rule->options->key.kind >= KAFKA_KEY_INT32 && source.key.data != NULL;
        if (!number)
            advice_subscribed(&topic->advice, source.key, rule->by_key, force_recovery && mixed);
    }
    pthread_rwlock_unlock(&t->lock);
}

uint32_t topics_guess(const struct topics *t, const struct topic *topic, struct dun_slice channel)
{
    uint8_t room[DUN_CHANNEL_MAX];
    struct names_source source;
    if (!names_read(&t->rules[topic->rule].names, channel, room, &source)) return TOPICS_NONE;
    return partition_of(t, topic, &source);
}

dun_err topics_source(struct topics *t, struct dun_slice channel, uint64_t epoch,
                      struct topics_source *out)
{
    uint8_t room[DUN_CHANNEL_MAX];
    struct names_source source;
    if (!find_source(t, channel, room, &source)) return DUN_E_UNKNOWN;
    dun_err e = DUN_E_STALE;
    pthread_rwlock_rdlock(&t->lock);
    struct topic *topic = topics_get(t, source.topic);
    if (topic != NULL && topic->partition_count != 0) {
        uint32_t p = partition_with(topic, epoch);
        if (partition_of(t, topic, &source) == TOPICS_NONE) {
            e = DUN_E_UNKNOWN;
        } else if (p != TOPICS_NONE) {
            *out = (struct topics_source){topic, p};
            e = DUN_OK;
        }
    }
    pthread_rwlock_unlock(&t->lock);
    return e;
}

uint32_t topics_target(struct topics *t, struct dun_slice channel, uint8_t room[DUN_CHANNEL_MAX],
                       struct names_source *out)
{
    char name[NAMES_TOPIC_MAX + 1];
    for (uint32_t i = 0; i < t->rule_count; i++) {
        const struct topics_rule *r = &t->rules[i];
        if (!r->options->out || !names_read(&r->names, channel, room, out) ||
            !copy_name(name, out->topic) || !has_topic(r, name))
            continue;
        if (!r->has_pattern) return i;
        /* Of a pattern, only topics that Kafka has: clients must not invent them. */
        pthread_rwlock_rdlock(&t->lock);
        const struct topic *topic = topics_get(t, out->topic);
        bool known = topic != NULL && !topic->removed;
        pthread_rwlock_unlock(&t->lock);
        if (known) return i;
    }
    return TOPICS_NONE;
}

uint64_t topics_epoch(void *topics, const char *topic, int32_t partition)
{
    struct topics *t = topics;
    uint64_t epoch = 0;
    pthread_rwlock_rdlock(&t->lock);
    const struct topic *found = topics_get(t, dun_slice_str(topic));
    if (found != NULL && partition >= 0 && (uint32_t)partition < found->partition_count)
        epoch = found->partitions[partition].epoch;
    pthread_rwlock_unlock(&t->lock);
    return epoch;
}

uint64_t topics_position(void *topics, const char *topic, int32_t partition)
{
    struct topics *t = topics;
    uint64_t position = 0;
    pthread_rwlock_rdlock(&t->lock);
    const struct topic *found = topics_get(t, dun_slice_str(topic));
    if (found != NULL && partition >= 0 && (uint32_t)partition < found->partition_count)
        position = found->partitions[partition].cover.position;
    pthread_rwlock_unlock(&t->lock);
    return position;
}

static void status_of(const struct topic *t, struct kafka_topic_status *s)
{
    *s = (struct kafka_topic_status){
        .partitions = t->partition_count,
        .generation = t->generation,
        .has_id = t->has_id,
        .in_doubt = t->in_doubt,
        .records = t->records,
        .bytes = t->bytes,
        .lag = t->lag,
        .epoch_changes = t->epoch_changes,
        .silent_subscriptions =
            t->advice.count[ADVICE_WHOLE_TOPIC] + t->advice.count[ADVICE_WILDCARD],
        .unrecoverable_subscriptions = t->advice.count[ADVICE_NO_POSITIONS],
        .filled = t->partition_count != 0 && t->read && !t->starting && !t->unsure};
    memcpy(s->unread, t->unread, sizeof t->unread);
    memcpy(s->name, t->name, sizeof t->name);
    memcpy(s->why, t->why, sizeof t->why);
    memcpy(s->dropped, t->dropped, sizeof t->dropped);
    for (uint32_t i = 0; i < t->partition_count; i++) {
        const struct cover *c = &t->partitions[i].cover;
        s->covered += c->position - c->from;
        s->position += c->position;
        if (t->partitions[i].waits || !cover_filled(c)) s->filled = false;
    }
}

void topics_status(struct topics *t, struct kafka_status *out)
{
    pthread_rwlock_rdlock(&t->lock);
    out->topics_known = t->known;
    out->topics_ignored = t->ignored;
    out->patterns_unmatched = t->unmatched;
    out->topic_count = t->count;
    for (uint32_t i = 0; i < t->count; i++)
        status_of(t->list[i], &out->topics[i]);
    pthread_rwlock_unlock(&t->lock);
}
