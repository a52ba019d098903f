/* cmd/dunlind/config/config_merge.c: see the header. */
#include "cmd/dunlind/config/config_merge.h"

#include "base/alloc.h"
#include "transport/protocol/mqtt/users.h"

#include <string.h>

static bool same_mqtt_namespace(const struct config *a, const struct config *b)
{
    const char *x = a->mqtt.namespace, *y = b->mqtt.namespace;
    return x != NULL && y != NULL && strcmp(x, y) == 0;
}

bool config_merge_applies(const struct key *k, const struct config *used, const struct config *next)
{
    /* Listeners speak TLS or not, and links are encrypted or not, from the start on. */
    if ((k->flags & KEY_TLS) != 0 && (used->tls_certs.count == 0) != (next->tls_certs.count == 0))
        return false;
    if ((k->flags & KEY_CLUSTER) != 0 && (used->key_count == 0) != (next->key_count == 0))
        return false;
    /* The ACLs of the users have the name of the namespace in them. */
    if ((k->flags & KEY_MQTT) != 0 && !same_mqtt_namespace(used, next)) return false;
    return (k->flags & KEY_LIVE) != 0;
}

static char *copy_text(const char *text)
{
    return text == NULL ? NULL : dun_strdup(text);
}

static void copy_list(struct config_list *to, const struct config_list *from)
{
    to->count = from->count;
    for (uint32_t i = 0; i < from->count; i++)
        to->at[i] = copy_text(from->at[i]);
}

static void copy_map(struct config_map *to, const struct config_map *from)
{
    *to = *from;
    for (uint32_t i = 0; i < from->count; i++) {
        to->at[i].name = copy_text(from->at[i].name);
        to->at[i].value = copy_text(from->at[i].value);
        to->at[i].file = copy_text(from->at[i].file);
    }
}

static void copy_routes(struct config_routes *to, const struct config_routes *from)
{
    *to = *from;
    for (uint32_t i = 0; i < from->count; i++) {
        to->at[i].topic = copy_text(from->at[i].topic);
        to->at[i].filter = copy_text(from->at[i].filter);
        to->at[i].template = copy_text(from->at[i].template);
    }
}

/* @narrow: the value is of a namespace. */
static void copy_value(const struct key *k, void *to, const void *from, bool narrow)
{
    config_free_value(k, to);
    if (k->kind == TEXT || k->kind == ADDRESS)
        *(char **)to = copy_text(*(char *const *)from);
    else if (k->kind == LIST)
        copy_list(to, from);
    else if (k->kind == MAP)
        copy_map(to, from);
    else if (k->kind == ROUTES)
        copy_routes(to, from);
    else if (k->kind == USERS)
        ((struct config_users *)to)->table =
            mqtt_users_ref(((const struct config_users *)from)->table);
    else
        memcpy(to, from, config_size_of(k, narrow));
}

/* Copies the option at @index of config_options into the last namespace of @out. */
static void copy_option(uint32_t index, const struct config *from, uint32_t place,
                        struct config *out)
{
    const struct key *k = &config_options.at[index];
    uint32_t last = out->namespace_count - 1;
    copy_value(k, (void *)(uintptr_t)config_option_at(out, last, k),
               config_option_at(from, place, k), true);
    out->namespace_sources[last][index] = from->namespace_sources[place][index];
}

static void copy_namespace(const struct config *from, uint32_t place, struct config *out)
{
    const struct store_namespace *ns = &from->namespaces[place].store;
    memcpy(out->namespaces[out->namespace_count].store.name, ns->name, sizeof ns->name);
    out->namespaces_at[out->namespace_count++] = from->namespaces_at[place];
    for (uint32_t i = 0; i < config_options.count; i++)
        copy_option(i, from, place, out);
}

/* Sources such as Kafka, and their store, are set up at the start. */
static bool is_replicated(const struct config *c, uint32_t place)
{
    return c->namespaces[place].source == HUB_SOURCE_CLUSTER;
}

static void merge_namespace(const struct config *used, uint32_t place, const struct config *next,
                            bool reshape, struct config *out)
{
    uint32_t next_place = config_namespace_place(next, used->namespaces[place].store.name);
    copy_namespace(used, place, out);
    if (next_place == next->namespace_count) return;
    bool history = reshape && is_replicated(used, place) && is_replicated(next, next_place);
    /* Conflation needs a restart, so the defaults that come with it must wait too. */
    bool defaults =
        used->namespaces[place].conflation_ms == next->namespaces[next_place].conflation_ms;
    for (uint32_t i = 0; i < config_options.count; i++) {
        const struct key *k = &config_options.at[i];
        bool given = next->namespace_sources[next_place][i].from.len != 0;
        if ((k->flags & KEY_HISTORY) != 0 ? history && (given || defaults)
                                          : config_merge_applies(k, used, next))
            copy_option(i, next, next_place, out);
    }
}

static void add_namespaces(const struct config *next, struct config *out)
{
    for (uint32_t i = 0; i < next->namespace_count; i++) {
        bool is_new =
            config_namespace_place(out, next->namespaces[i].store.name) == out->namespace_count;
        if (is_new && is_replicated(next, i) && out->namespace_count < DUN_NAMESPACES_MAX)
            copy_namespace(next, i, out);
    }
}

void config_merge(const struct config *used, const struct config *next, bool reshape,
                  struct config *out)
{
    out->dev = used->dev;
    out->reloading = true;
    for (uint32_t i = 0; i < config_keys.count; i++) {
        const struct key *k = &config_keys.at[i];
        const struct config *from = config_merge_applies(k, used, next) ? next : used;
        copy_value(k, (char *)out + k->offset, (const char *)from + k->offset, false);
        out->sources[i] = from->sources[i];
    }
    for (uint32_t i = 0; i < used->namespace_count; i++)
        merge_namespace(used, i, next, reshape, out);
    if (reshape) add_namespaces(next, out);
}

/* ---- states that neither configuration asks for ---- */

static bool has_api_key(const struct config *c)
{
    return c->api_key != NULL || c->api_keys.count > 0;
}

static bool api_is_open(const struct config *c)
{
    return !has_api_key(c) && c->insecure;
}

static bool api_is_locked(const struct config *c)
{
    return !has_api_key(c) && !c->insecure;
}

static bool admits_no_client(const struct config *c)
{
    return !c->insecure && c->token_keys.count == 0 && c->jwks_url == NULL &&
           c->jwks_file == NULL && !c->anonymous_without_token &&
           c->backend.urls[BACKEND_CONNECT] == NULL && mqtt_users_count(c->mqtt.users.table) == 0 &&
           c->mqtt.client_ca == NULL;
}

void config_merge_check(const struct config *used, const struct config *next, struct config *merged)
{
    static const struct {
        bool (*holds)(const struct config *c);
        const char *key, *effect;
    } states[] = {
        {api_is_open, "api.key", "the API would be open to all, as client.insecure stays true"},
        {api_is_locked, "api.key", "the API would refuse all, as client.insecure stays false"},
        {admits_no_client, "token",
         "no client could connect, as token.jwks_url, backend.connect_url and client.insecure "
         "stay unset"}};
    for (size_t i = 0; i < sizeof states / sizeof states[0]; i++)
        if (states[i].holds(merged) && !states[i].holds(used) && !states[i].holds(next))
            config_fault(merged, &(struct config_source){0},
                         "%s: without it %s; keep it until the restart", states[i].key,
                         states[i].effect);
}
