/* cmd/dunlind/config/config_routes.c: see the header. */
#include "cmd/dunlind/config/config_routes.h"

#include "base/assert.h"
#include "cmd/dunlind/config/config_kafka.h"
#include "cmd/spelling.h"
#include "store/pattern.h"
#include "transport/codec/mqtt.h"
#include "transport/routes/template.h"

#include <ctype.h>
#include <stdio.h>

/* These are places in the tables below. Every route needs the first two. */
enum field { TOPIC, FILTER, TO = FILTER, KEY };

#define AT(member) offsetof(struct config_route, member)
static const struct key export_fields[] = {
    {"topic", TEXT, AT(topic), 1, ROUTE_TOPIC_MAX, NULL, KEY_KAFKA, NULL},
    {"filter", TEXT, AT(filter), 1, DUN_CHANNEL_MAX, NULL, KEY_KAFKA, NULL},
    {"key", TEXT, AT(template), 1, ROUTE_TEMPLATE_MAX, NULL, KEY_KAFKA | KEY_CHANNEL, NULL},
    {"direct", BOOL, AT(is_direct), 0, 0, NULL, KEY_KAFKA, NULL}};
static const struct key import_fields[CONFIG_ROUTE_FIELDS_MAX] = {
    {"topic", TEXT, AT(topic), 1, ROUTE_TOPIC_MAX, NULL, KEY_KAFKA, NULL},
    {"to", TEXT, AT(template), 1, ROUTE_TEMPLATE_MAX, NULL, KEY_KAFKA | KEY_CHANNEL, NULL},
    {"expiry", DURATION, AT(expiry_ms), 1000, UINT32_MAX * 1000ull, NULL, KEY_KAFKA, NULL},
    {"retain", BOOL, AT(retains), 0, 0, NULL, KEY_KAFKA, NULL},
    {"start", WORD, AT(start), 0, 0, "newest, oldest", KEY_KAFKA, NULL}};
#undef AT

/* ---- reading ---- */

static bool is_imports(const struct key *list)
{
    return list->offset == offsetof(struct config, mqtt.imports);
}

struct key_table config_routes_fields(const struct key *list)
{
    return is_imports(list) ? (struct key_table){import_fields, DUN_COUNT(import_fields)}
                            : (struct key_table){export_fields, DUN_COUNT(export_fields)};
}

const struct key *config_routes_field(struct config *c, const struct key *list, const char *name,
                                      const struct config_source *at)
{
    const struct key_table fields = config_routes_fields(list);
    const char *verb = "write", *meant = is_imports(list) ? "topic, to, expiry, retain or start"
                                                          : "filter, topic, key or direct";
    for (const struct key *k = fields.at; k < fields.at + fields.count; k++) {
        if (strcmp(k->name, name) == 0) return k;
        if (!spelling_is_near(name, k->name)) continue;
        verb = "did you mean";
        meant = k->name;
    }
    config_fault(c, at, "%s: unknown field \"%.80s\"; %s %s", list->name, name, verb, meant);
    return NULL;
}

uint32_t config_routes_place(const struct config_routes *routes, struct dun_slice name)
{
    uint32_t i = 0;
    while (i < routes->count && !dun_slice_is(name, routes->at[i].name))
        i++;
    return i;
}

static bool is_name(struct dun_slice name)
{
    for (size_t i = 0; i < name.len; i++)
        if (!isalnum(name.data[i]) && name.data[i] != '-' && name.data[i] != '_') return false;
    return name.len != 0 && name.len <= ROUTE_NAME_MAX;
}

struct config_route *config_routes_add(struct config *c, const struct key *list,
                                       struct dun_slice name, const struct config_source *at)
{
    _Static_assert(ROUTE_NAME_MAX == 32 && ROUTES_MAX == 16, "the messages say so");
    struct config_routes *exports = &c->mqtt.exports, *imports = &c->mqtt.imports;
    const char *why = NULL;
    if (!is_name(name))
        why = "is no route's name; write 1 to 32 letters, digits, '-' and '_'";
    else if (config_routes_place(exports, name) < exports->count ||
             config_routes_place(imports, name) < imports->count)
        why = "is the name of another route; give each its own, also across both lists";
    else if (exports->count + imports->count == ROUTES_MAX)
        why = "is one route too many; write up to 16 in both lists together";
    if (why != NULL) {
        config_fault(c, at, "%s: \"%.*s\" %s", list->name, name.len < 80 ? (int)name.len : 80,
                     (const char *)name.data, why);
        return NULL;
    }
    struct config_routes *routes = is_imports(list) ? imports : exports;
    struct config_route *r = &routes->at[routes->count++];
    *r = (struct config_route){.named = *at};
    memcpy(r->name, name.data, name.len);
    return r;
}

/* ---- the table ---- */

struct entry {
    struct config *c;
    const struct key *list;
    const struct config_route *route;
};

static const char *text_of(const struct entry *e, enum field field)
{
    return *(char *const *)((const char *)e->route +
                            config_routes_fields(e->list).at[field].offset);
}

/* Returns true if there is a @mistake, for which it adds a fault. */
static bool refuse(const struct entry *e, enum field field, const char *mistake)
{
    if (mistake != NULL)
        config_fault(e->c, &e->route->sources[field], "%s.%s.%s: \"%.80s\": %s", e->list->name,
                     e->route->name, config_routes_fields(e->list).at[field].name,
                     text_of(e, field), mistake);
    return mistake != NULL;
}

static bool is_complete(const struct entry *e)
{
    bool complete = true;
    for (enum field field = TOPIC; field <= FILTER; field++) {
        if (text_of(e, field) != NULL) continue;
        config_fault(e->c, &e->route->named, "%s.%s: lacks a field; write %s", e->list->name,
                     e->route->name,
                     field == TOPIC        ? "topic: NAME, for a topic of Kafka"
                     : is_imports(e->list) ? "to: TEMPLATE, such as \"cars/{key}/command\""
                                           : "filter: FILTER, such as \"cars/+/gps\"");
        complete = false;
    }
    return complete;
}

static const char *topic_mistake(const char *topic)
{
    if (strchr(topic, ':') == NULL && config_kafka_fault("kafka_topic", topic) == NULL) return NULL;
    return "write the name of one topic of Kafka, in letters, digits, '-', '_' and '.'";
}

/* The mistakes below are of a text without its root. @rooted is its filter, with the root. */

static const char *filter_mistake(const char *filter, struct dun_slice rooted)
{
    struct dun_slice text = dun_slice_str(filter);
    enum pattern_kind kind = pattern_kind_of(rooted);
    if (kind > PATTERN_VALID) return pattern_mistake_text(kind);
    if (!mqtt_is_safe_text(text)) return "write it without control characters";
    if (rooted.len > DUN_CHANNEL_MAX) return "write at most 255 bytes, with the namespace";
    if (pattern_in_tree(text)) return "leave out the namespace and its ':'";
    if (dun_slice_starts(text, SESSION_SHARE_PREFIX))
        return "leave out $share/NAME/, since the cluster exports each message once";
    if (strstr(filter, HUB_USER_MARK) != NULL || strstr(filter, HUB_DEVICE_MARK) != NULL)
        return "a route's filter has no placeholders; write + for that level";
    while (text.len != 0) {
        struct dun_slice level = dun_slice_take(&text, '/');
        if (dun_slice_is(level, "*") || dun_slice_is(level, "%c") || dun_slice_is(level, "%u"))
            return "write + for any one level, or # for all that follow";
    }
    return NULL;
}

static const char *to_mistake(const struct entry *e, struct dun_slice to, struct dun_slice rooted)
{
    size_t len_min = pattern_root_len(rooted);
    if (pattern_in_tree(to)) return "leave out the namespace and its ':'";
    if (pattern_kind_of(rooted) > PATTERN_VALID)
        return "write at most 32 levels, and placeholders in at most eight of them";
    for (struct template_part p; template_next(&to, &p);)
        len_min += p.type == TEMPLATE_TEXT    ? p.text.len
                   : p.type == TEMPLATE_TOPIC ? strlen(e->route->topic)
                                              : 1;
    return len_min > DUN_CHANNEL_MAX ? "its topics exceed 255 bytes with the namespace; shorten it"
                                     : NULL;
}

static const char *events_mistake(const struct entry *e, struct dun_slice rooted)
{
    const struct config_mqtt *m = &e->c->mqtt;
    char events[2 * DUN_CHANNEL_MAX];
    if (m->events_topic == NULL)
        return !is_imports(e->list) && dun_slice_starts(dun_slice_str(e->route->filter), "$SYS/")
                   ? "Dunlin publishes nothing there unless you set mqtt.events_topic"
                   : NULL;
    (void)snprintf(events, sizeof events, "%s%s", m->routes.root, m->events_topic);
    if (!route_filters_overlap(rooted, dun_slice_str(events))) return NULL;
    if (is_imports(e->list))
        return "this can reach mqtt.events_topic, where only the cluster publishes; write another "
               "branch";
    return e->route->is_direct ? "this matches mqtt.events_topic, whose events no device "
                                 "publishes; narrow it, or remove direct"
                               : NULL;
}

static bool refuse_overlap(const struct entry *e, struct dun_slice rooted)
{
    const struct route_table *t = &e->c->mqtt.routes;
    char why[CONFIG_WHY_MAX / 2];
    for (const struct route *r = t->at; r < t->at + t->count; r++) {
        if (!r->is_direct && !e->route->is_direct) continue;
        if (!route_filters_overlap(rooted, dun_slice_str(r->filter))) continue;
        (void)snprintf(
            why, sizeof why,
            "this overlaps \"%.80s\" of route \"%s\", but a direct route shares no topic "
            "with another; narrow one of them, or remove direct",
            r->filter + strlen(t->root), r->name);
        return refuse(e, FILTER, why);
    }
    return false;
}

/* Appends the route's filter to the root in @rooted. Returns false after it has added a fault. */
static bool write_filter(const struct entry *e, struct dun_buf *rooted)
{
    const struct config_route *r = e->route;
    struct dun_slice template = dun_slice_str(r->template == NULL ? "" : r->template);
    if (is_imports(e->list)) {
        if (refuse(e, TO, template_to_mistake(template))) return false;
        template_write_filter(rooted, template);
        return !refuse(e, TO, to_mistake(e, template, dun_buf_view(rooted)));
    }
    dun_buf_str(rooted, r->filter);
    (void)refuse(e, KEY, template_key_mistake(template, dun_slice_str(r->filter)));
    return !refuse(e, FILTER, filter_mistake(r->filter, dun_buf_view(rooted)));
}

static void add_to_table(const struct entry *e)
{
    const struct config_route *r = e->route;
    struct route_table *t = &e->c->mqtt.routes;
    struct dun_buf rooted = {0};
    dun_buf_str(&rooted, t->root);
    (void)refuse(e, TOPIC, topic_mistake(r->topic));
    if (write_filter(e, &rooted) && !refuse(e, FILTER, events_mistake(e, dun_buf_view(&rooted))) &&
        !refuse_overlap(e, dun_buf_view(&rooted))) {
        DUN_ASSERT(t->count < ROUTES_MAX && rooted.len <= DUN_CHANNEL_MAX);
        struct route *out = &t->at[t->count++];
        *out = (struct route){.imports = is_imports(e->list),
                              .is_direct = r->is_direct,
                              .retains = r->retains,
                              .starts_oldest = r->start != 0,
                              .expiry_ms = r->expiry_ms};
        memcpy(out->name, r->name, sizeof out->name);
        memcpy(out->topic, r->topic, strlen(r->topic));
        memcpy(out->filter, rooted.data, rooted.len);
        if (r->template != NULL) memcpy(out->template, r->template, strlen(r->template));
    }
    dun_buf_deinit(&rooted);
}

void config_finish_routes(struct config *c)
{
    struct route_table *t = &c->mqtt.routes;
    (void)snprintf(t->root, sizeof t->root, "%s:", c->mqtt.namespace);
    t->count = 0;
    for (const struct key *k = config_keys.at; k < config_keys.at + config_keys.count; k++) {
        if (k->kind != ROUTES) continue;
        const struct config_routes *routes = (const void *)((const char *)c + k->offset);
        for (uint32_t i = 0; i < routes->count; i++) {
            const struct entry e = {c, k, &routes->at[i]};
            if (!e.route->named.refused && is_complete(&e)) add_to_table(&e);
        }
    }
}
