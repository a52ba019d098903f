/* transport/routes/record.c: see the header. */
#include "transport/routes/record.h"

#include "store/deletion.h"
#include "store/pattern.h"
#include "transport/codec/json.h"
#include "transport/codec/mqtt.h"
#include "transport/codec/mqtt_property.h"
#include "transport/codec/payload.h"
#include "transport/routes/template.h"

#define OWN_PREFIX "dunlin-"

enum { LENGTH_BYTES = 2, PROPERTIES_MAX = 4000 };

static const struct {
    uint8_t id;
    const char *header;
} named[] = {{MQTT_PROP_CONTENT_TYPE, OWN_PREFIX "content-type"},
             {MQTT_PROP_RESPONSE_TOPIC, OWN_PREFIX "response-topic"},
             {MQTT_PROP_CORRELATION, OWN_PREFIX "correlation-data"}};

void route_record_deinit(struct route_record *record)
{
    dun_buf_deinit(&record->headers);
    dun_buf_deinit(&record->made_key);
    dun_buf_deinit(&record->user);
    dun_buf_deinit(&record->client);
}

void route_record_add(struct route_record *record, struct dun_slice name, struct dun_slice value)
{
    const struct route_header h = {name, value.len != 0 ? value : dun_slice("", 0)};
    dun_buf_add(&record->headers, &h, sizeof h);
}

const struct route_header *route_record_headers(const struct route_record *record, size_t *count)
{
    *count = record->headers.len / sizeof(struct route_header);
    return (const void *)record->headers.data;
}

struct dun_slice route_record_find(const struct route_record *record, struct dun_slice name)
{
    size_t count;
    const struct route_header *headers = route_record_headers(record, &count);
    while (count-- > 0)
        if (dun_slice_eq(headers[count].name, name)) return headers[count].value;
    return (struct dun_slice){0};
}

/* ---- to Kafka ---- */

static void add_own(struct route_record *record, const char *name, struct dun_slice value)
{
    route_record_add(record, dun_slice_str(name), value);
}

static struct dun_slice member_of(struct dun_slice info, const char *name, struct dun_buf *scratch)
{
    struct json_member m;
    struct dun_slice text;
    scratch->len = 0;
    bool has_text = json_find(info, name, &m) && json_get_string(m.value, scratch, &text) == DUN_OK;
    return has_text ? text : dun_slice("", 0);
}

/* Takes a string or binary data of a property that the reader of MQTT has checked. */
static struct dun_slice take_text(struct dun_slice *rest)
{
    struct dun_slice text =
        dun_slice(rest->data + LENGTH_BYTES, (size_t)rest->data[0] << 8 | rest->data[1]);
    *rest = dun_slice(text.data + text.len, rest->len - LENGTH_BYTES - text.len);
    return text;
}

static void add_properties(struct route_record *record, struct dun_slice properties)
{
    for (struct dun_slice property; mqtt_next_property(&properties, &property);) {
        struct dun_slice rest = dun_slice(property.data + 1, property.len - 1);
        for (size_t i = 0; i < DUN_COUNT(named); i++)
            if (property.data[0] == named[i].id) add_own(record, named[i].header, take_text(&rest));
        if (property.data[0] != MQTT_PROP_USER) continue;
        struct dun_slice name = take_text(&rest);
        /* Otherwise a device could forge its user, or a position. */
        if (!dun_slice_starts(name, OWN_PREFIX)) route_record_add(record, name, take_text(&rest));
    }
}

static struct dun_slice level_of(struct dun_slice topic, uint64_t number)
{
    struct dun_slice level = {0};
    while (number-- > 0)
        level = topic.len != 0 ? dun_slice_take(&topic, '/') : dun_slice("", 0);
    return level;
}

static void write_key(struct dun_buf *key, struct dun_slice template, struct dun_slice topic,
                      const struct store_envelope *e)
{
    for (struct template_part p; template_next(&template, &p);)
        dun_buf_slice(key, p.type == TEMPLATE_TOPIC    ? topic
                           : p.type == TEMPLATE_LEVEL  ? level_of(topic, p.level)
                           : p.type == TEMPLATE_USER   ? e->user
                           : p.type == TEMPLATE_CLIENT ? e->client
                                                       : p.text);
}

void route_record_of(const struct route *r, const struct route_message *m, struct route_record *out)
{
    size_t root_len = pattern_root_len(m->channel);
    struct dun_slice topic = dun_slice(m->channel.data + root_len, m->channel.len - root_len);
    struct store_envelope e = store_envelope_read(m->tags);
    out->headers.len = out->made_key.len = 0;
    out->time_ms = 0;
    out->value = store_tags_delete(m->tags) ? (struct dun_slice){0} : payload_bytes(m->data);
    add_own(out, OWN_PREFIX "topic", topic);
    if (m->info.len != 0) {
        e.user = member_of(m->info, "user", &out->user);
        e.client = member_of(m->info, "client", &out->client);
    }
    if (m->info.len != 0 || (e.flags & STORE_ENVELOPE_SENDER) != 0) {
        add_own(out, OWN_PREFIX "user", e.user);
        add_own(out, OWN_PREFIX "client", e.client);
    }
    if (e.publisher != 0) {
        add_own(out, OWN_PREFIX "qos", dun_slice(&"0123"[e.flags & STORE_ENVELOPE_QOS], 1));
        add_own(out, OWN_PREFIX "retain",
                dun_slice_str((e.flags & STORE_ENVELOPE_RETAIN) != 0 ? "true" : "false"));
    }
    add_properties(out, e.properties);
    write_key(&out->made_key, dun_slice_str(r->template), topic, &e);
    /* A record without a key would fail its whole batch in a compacted topic. */
    out->key = out->made_key.len != 0 ? dun_buf_view(&out->made_key) : topic;
}

/* ---- from Kafka ---- */

static bool has_any_of(struct dun_slice text, const char *bytes)
{
    for (; *bytes != '\0' && text.len != 0; bytes++)
        if (memchr(text.data, *bytes, text.len) != NULL) return true;
    return false;
}

/* Returns why @record names no topic, or NULL. */
static const char *write_channel(struct dun_buf *b, const struct route *r,
                                 const struct route_record *record)
{
    struct dun_slice template = dun_slice_str(r->template);
    dun_buf_add(b, r->filter, pattern_root_len(dun_slice_str(r->filter)));
    for (struct template_part p; template_next(&template, &p);) {
        struct dun_slice text = p.type == TEMPLATE_KEY      ? record->key
                                : p.type == TEMPLATE_HEADER ? route_record_find(record, p.text)
                                : p.type == TEMPLATE_TOPIC  ? dun_slice_str(r->topic)
                                                            : p.text;
        if (text.len == 0) return "a record lacks the key or header that its topic needs";
        if (b->len + text.len > DUN_CHANNEL_MAX)
            return "a record's topic would have more than 255 bytes with its namespace";
        if (p.type != TEMPLATE_TEXT && (has_any_of(text, "/+#") || !mqtt_is_safe_text(text)))
            return "a record's key or header has /, + or #, or is no plain UTF-8 text";
        dun_buf_slice(b, text);
    }
    return NULL;
}

static void write_text(struct dun_buf *b, struct dun_slice text)
{
    dun_buf_byte(b, (uint8_t)(text.len >> 8));
    dun_buf_byte(b, (uint8_t)text.len);
    dun_buf_slice(b, text);
}

/* Returns false if a client would refuse the property, or if it would end after @end. */
static bool write_property(struct dun_buf *b, size_t end, uint8_t id, struct route_header h)
{
    bool is_user = id == MQTT_PROP_USER;
    size_t len = 1 + LENGTH_BYTES + h.value.len + (is_user ? LENGTH_BYTES + h.name.len : 0);
    if (b->len + len > end || !mqtt_is_safe_text(h.name) ||
        (id != MQTT_PROP_CORRELATION && !mqtt_is_safe_text(h.value)) ||
        (id == MQTT_PROP_RESPONSE_TOPIC && (h.value.len == 0 || has_any_of(h.value, "+#"))))
        return false;
    dun_buf_byte(b, id);
    if (is_user) write_text(b, h.name);
    write_text(b, h.value);
    return true;
}

/* Returns false if it has left a header out. */
static bool write_properties(struct dun_buf *b, const struct route_record *record)
{
    size_t count, end = b->len + PROPERTIES_MAX;
    const struct route_header *headers = route_record_headers(record, &count);
    bool has_all = true;
    for (size_t i = 0; i < DUN_COUNT(named); i++) {
        struct route_header h = {.name = dun_slice_str(named[i].header)};
        h.value = route_record_find(record, h.name);
        if (h.value.data != NULL && !write_property(b, end, named[i].id, h)) has_all = false;
    }
    for (size_t i = 0; i < count; i++)
        if (!dun_slice_starts(headers[i].name, OWN_PREFIX) &&
            !write_property(b, end, MQTT_PROP_USER, headers[i]))
            has_all = false;
    return has_all;
}

struct route_import_result route_message_of(const struct route *r,
                                            const struct route_record *record, uint64_t now_ms,
                                            struct dun_buf *buffer)
{
    bool deletes = r->retains && record->value.len == 0;
    uint64_t age_ms =
        record->time_ms != 0 && record->time_ms < now_ms ? now_ms - record->time_ms : 0;
    buffer->len = 0;
    struct route_import_result out = {.loss = write_channel(buffer, r, record),
                                      .keeps = r->retains && !deletes};
    /* A deletion is never stale, since the value would stay without it. */
    if (deletes) age_ms = 0;
    if (r->expiry_ms != 0 && age_ms >= r->expiry_ms) out.loss = "a record is older than expiry";
    if (out.loss != NULL) return out;
    if (r->expiry_ms != 0) out.expiry_s = (uint32_t)((r->expiry_ms - age_ms + 999) / 1000);

    size_t tags_at = buffer->len;
    uint8_t flags = 2 | STORE_ENVELOPE_IMPORTED | (r->retains ? STORE_ENVELOPE_RETAIN : 0) |
                    (out.expiry_s != 0 ? STORE_ENVELOPE_EXPIRY : 0);
    if (deletes) dun_buf_str(buffer, STORE_DELETION_TAGS);
    store_envelope_write(buffer,
                         &(struct store_envelope){.flags = flags, .expiry_s = out.expiry_s});
    out.lacks_headers = !write_properties(buffer, record);

    size_t data_at = buffer->len;
    struct dun_slice data = deletes ? dun_slice_str(STORE_DELETION_DATA) : record->value;
    if (data.len == 0 || json_check(data) != DUN_OK) dun_buf_byte(buffer, PAYLOAD_MARK);
    dun_buf_slice(buffer, data);
    out.message =
        (struct route_message){.channel = dun_slice(buffer->data, tags_at),
                               .tags = dun_slice(buffer->data + tags_at, data_at - tags_at),
                               .data = dun_slice(buffer->data + data_at, buffer->len - data_at)};
    return out;
}
