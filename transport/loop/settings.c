/* transport/loop/settings.c: see the header. */
#include "transport/loop/settings.h"

#include "base/alloc.h"
#include "base/assert.h"
#include "transport/protocol/mqtt/users.h"

#include <sodium.h>

static void copy_secrets(struct hub_options *to, const struct hub_options *from)
{
    to->api_key = dun_strdup(from->api_key);
    to->api_needs_certificate = from->api_needs_certificate;
    to->scoped_key_count = from->scoped_key_count;
    for (uint32_t i = 0; i < from->scoped_key_count; i++) {
        const struct hub_scoped_key *k = &from->scoped_keys[i];
        to->scoped_keys[i] = (struct hub_scoped_key){dun_strdup(k->secret), k->scopes};
    }
    to->mqtt.users = mqtt_users_ref(from->mqtt.users);
    to->token_key_count = from->token_key_count;
    to->fetched_key_count = from->fetched_key_count;
    for (uint32_t i = 0; i < from->token_key_count; i++)
        to->token_keys[i] = jwt_key_copy(&from->token_keys[i]);
}

static void copy_patterns(struct hub_patterns *list)
{
    for (uint32_t i = 0; i < list->count; i++)
        list->at[i] = dun_strdup(list->at[i]);
}

static void free_patterns(const struct hub_patterns *list)
{
    for (uint32_t i = 0; i < list->count; i++)
        dun_free((char *)(uintptr_t)list->at[i]);
}

bool settings_need_census(const struct hub_options *o)
{
    for (uint32_t i = 0; i < o->namespace_count; i++)
        if (o->namespaces[i].join_leave || o->namespaces[i].force_push_join_leave) return true;
    return o->single_connection || o->backend.urls[BACKEND_EVENTS] != NULL;
}

struct loop_settings *settings_create(const struct hub_options *running,
                                      const struct hub_options *wanted)
{
    struct loop_settings *s = dun_calloc(1, sizeof *s);
    DUN_ASSERT(wanted->namespace_count >= running->namespace_count);
    atomic_init(&s->refs, 1);
    s->options = *running;
    s->options.new_channels = wanted->new_channels;
    s->options.token_ops = wanted->token_ops;
    s->options.token_leeway_s = wanted->token_leeway_s;
    s->options.issuer = wanted->issuer == NULL ? NULL : dun_strdup(wanted->issuer);
    s->options.audience = wanted->audience == NULL ? NULL : dun_strdup(wanted->audience);
    copy_secrets(&s->options, wanted);
    s->options.edge_required = wanted->edge_required;
    s->options.origin_count = wanted->origin_count;
    for (uint32_t i = 0; i < wanted->origin_count; i++)
        s->options.origins[i] = dun_strdup(wanted->origins[i]);
    for (uint32_t i = 0; i < running->namespace_count; i++)
        DUN_ASSERT(strcmp(running->namespaces[i].store.name, wanted->namespaces[i].store.name) ==
                   0);
    memcpy(s->namespaces, wanted->namespaces, wanted->namespace_count * sizeof s->namespaces[0]);
    for (uint32_t i = 0; i < wanted->namespace_count; i++) {
        copy_patterns(&s->namespaces[i].subscribe_patterns);
        copy_patterns(&s->namespaces[i].publish_patterns);
    }
    s->options.namespaces = s->namespaces;
    s->options.namespace_count = wanted->namespace_count;
    s->options.census = settings_need_census(&s->options);
    return s;
}

struct loop_settings *settings_ref(struct loop_settings *s)
{
    atomic_fetch_add(&s->refs, 1);
    return s;
}

static void wipe(const void *secret, size_t len)
{
    void *mine = (void *)(uintptr_t)secret; /* only the readers may not write to it */
    sodium_memzero(mine, len);
    dun_free(mine);
}

void settings_unref(struct loop_settings *s)
{
    if (s == NULL || atomic_fetch_sub(&s->refs, 1) != 1) return;
    const struct hub_options *o = &s->options;
    wipe(o->api_key, strlen(o->api_key));
    for (uint32_t i = 0; i < o->scoped_key_count; i++)
        wipe(o->scoped_keys[i].secret, strlen(o->scoped_keys[i].secret));
    for (uint32_t i = 0; i < o->token_key_count; i++)
        jwt_key_free(&o->token_keys[i]);
    mqtt_users_unref(o->mqtt.users);
    for (uint32_t i = 0; i < o->origin_count; i++)
        dun_free((char *)(uintptr_t)o->origins[i]);
    for (uint32_t i = 0; i < o->namespace_count; i++) {
        free_patterns(&o->namespaces[i].subscribe_patterns);
        free_patterns(&o->namespaces[i].publish_patterns);
    }
    dun_free((char *)(uintptr_t)o->issuer);
    dun_free((char *)(uintptr_t)o->audience);
    dun_free(s);
}
