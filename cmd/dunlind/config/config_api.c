/* cmd/dunlind/config/config_api.c: see the header. */
#include "cmd/dunlind/config/config_api.h"

#include "cmd/secret_text.h"
#include "transport/protocol/api/api_method.h"

static const char *value_of(const struct config_map *m, const char *name)
{
    for (uint32_t i = 0; i < m->count; i++)
        if (strcmp(m->at[i].name, name) == 0) return m->at[i].value;
    return NULL;
}

/* 0: @text names no method, or has a word that is none. */
static uint32_t parse_scopes(const char *text)
{
    uint32_t scopes = 0;
    for (size_t n; *(text += strspn(text, ", ")) != '\0'; text += n) {
        n = strcspn(text, ", ");
        struct dun_slice word = dun_slice(text, n);
        uint32_t one = dun_slice_is(word, "all") ? UINT32_MAX : api_method_scope(word);
        if (one == 0) return 0;
        scopes |= one;
    }
    return scopes;
}

static bool repeats_secret(const struct config *c, const struct config_pair *key)
{
    for (const struct config_pair *p = c->api_keys.at; p < key; p++)
        if (strcmp(p->value, key->value) == 0) return true;
    return c->api_key != NULL && strcmp(c->api_key, key->value) == 0;
}

/* No HTTP header could carry such a key, so every request would fail. */
static void check_one_line(struct config *c, const char *prefix, const char *name,
                           const char *secret, const struct config_source *at)
{
    if (secret != NULL && strpbrk(secret, "\r\n") != NULL)
        config_fault(c, at, "%s%s: this secret has a line break; remove it", prefix, name);
}

void config_api_check(struct config *c)
{
    check_one_line(c, "", "api.key", c->api_key, config_source_of(c, "api.key"));
    for (uint32_t i = 0; i < c->api_keys.count; i++) {
        const struct config_pair *p = &c->api_keys.at[i];
        check_one_line(c, "api.keys.", p->name, p->value, &p->source);
        if (value_of(&c->api_scopes, p->name) == NULL)
            config_fault(c, &p->source,
                         "api.keys.%s: may call nothing; list its methods in api.scopes.%s",
                         p->name, p->name);
        if (repeats_secret(c, p))
            config_fault(c, &p->source,
                         "api.keys.%s: another key has the same secret; make one with `dunlin "
                         "keygen --secret`",
                         p->name);
    }
    for (uint32_t i = 0; i < c->api_scopes.count; i++) {
        const struct config_pair *p = &c->api_scopes.at[i];
        char shown[SECRET_TEXT_SHOWN_SIZE];
        if (parse_scopes(p->value) == 0)
            config_fault(c, &p->source,
                         "api.scopes.%s: \"%s\" is no list of methods; write for instance "
                         "\"publish broadcast\", or all",
                         p->name, secret_text_shown(p->value, shown));
    }
}

void config_api(const struct config *c, struct hub_options *o)
{
    o->api_key = c->api_key == NULL ? "" : c->api_key;
    o->api_needs_certificate = c->api_client_ca != NULL;
    o->scoped_key_count = c->api_keys.count;
    for (uint32_t i = 0; i < c->api_keys.count; i++) {
        const struct config_pair *p = &c->api_keys.at[i];
        o->scoped_keys[i] =
            (struct hub_scoped_key){p->value, parse_scopes(value_of(&c->api_scopes, p->name))};
    }
}
