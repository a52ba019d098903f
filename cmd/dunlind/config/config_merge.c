/* cmd/dunlind/config/config_merge.c: see the header. */
#include "cmd/dunlind/config/config_merge.h"

#include "base/alloc.h"

#include <string.h>

bool config_merge_applies(const struct key *k, const struct config *used, const struct config *next)
{
    /* Listeners speak TLS or not, and links are encrypted or not, from the start on. */
    if ((k->flags & KEY_TLS) != 0 && (used->tls_certs.count == 0) != (next->tls_certs.count == 0))
        return false;
    if ((k->flags & KEY_CLUSTER) != 0 && (used->key_count == 0) != (next->key_count == 0))
        return false;
    return (k->flags & KEY_LIVE) != 0;
}

uint32_t config_merge_place(const struct config *c, const char *name)
{
    uint32_t i = 0;
    while (i < c->namespace_count && strcmp(c->namespaces[i].store.name, name) != 0)
        i++;
    return i;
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
    else
        memcpy(to, from, config_size_of(k, narrow));
}

static void merge_namespace(const struct config *used, uint32_t place, const struct config *next,
                            struct config *out)
{
    const struct store_namespace *old = &used->namespaces[place].store;
    uint32_t next_place = config_merge_place(next, old->name);
    memcpy(out->namespaces[place].store.name, old->name, sizeof old->name);
    out->namespaces_at[place] = used->namespaces_at[place];
    for (uint32_t i = 0; i < config_options.count; i++) {
        const struct key *k = &config_options.at[i];
        bool applies = next_place < next->namespace_count && config_merge_applies(k, used, next);
        const struct config *from = applies ? next : used;
        uint32_t from_place = applies ? next_place : place;
        copy_value(k, (void *)(uintptr_t)config_option_at(out, place, k),
                   config_option_at(from, from_place, k), true);
        out->namespace_sources[place][i] = from->namespace_sources[from_place][i];
    }
}

void config_merge(const struct config *used, const struct config *next, struct config *out)
{
    out->dev = used->dev;
    out->reloading = true;
    for (uint32_t i = 0; i < config_keys.count; i++) {
        const struct key *k = &config_keys.at[i];
        const struct config *from = config_merge_applies(k, used, next) ? next : used;
        copy_value(k, (char *)out + k->offset, (const char *)from + k->offset, false);
        out->sources[i] = from->sources[i];
    }
    out->namespace_count = used->namespace_count;
    for (uint32_t i = 0; i < used->namespace_count; i++)
        merge_namespace(used, i, next, out);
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
    return !c->insecure && c->token_key_count == 0 && c->jwks_url == NULL && c->jwks_file == NULL &&
           !c->anonymous_without_token && c->backend.urls[BACKEND_CONNECT] == NULL;
}

static bool admits_any_audience(const struct config *c)
{
    return c->jwks_url != NULL && c->token_audience == NULL;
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
         "stay unset"},
        {admits_any_audience, "token.audience",
         "tokens for other applications would be accepted, as token.jwks_url stays set"}};
    for (size_t i = 0; i < sizeof states / sizeof states[0]; i++)
        if (states[i].holds(merged) && !states[i].holds(used) && !states[i].holds(next))
            config_fault(merged, &(struct config_source){0},
                         "%s: without it %s; keep it until the restart", states[i].key,
                         states[i].effect);
}
