/* cmd/dunlind/config/config_backend.c: see the header. */
#include "cmd/dunlind/config/config_backend.h"

#include "base/assert.h"
#include "transport/client/client_servers.h"

#include <stdio.h>
#include <strings.h>

static void check_url(struct config *c, enum backend_kind kind)
{
    struct client_servers parsed;
    const char *url = c->backend.urls[kind], *why;
    char key[CONFIG_VARIABLE_MAX];
    snprintf(key, sizeof key, "backend.%s_url", backend_name(kind));
    if (url != NULL && client_servers_url(&parsed, url, &why) != DUN_OK)
        config_fault(c, config_source_of(c, key), "%s: \"%.200s\": %s", key, url, why);
}

/* With one of the peer's own headers, a client could make the backend misread the request. */
static void check_headers(struct config *c, const char *key, const struct config_list *names)
{
    static const char letters[] =
        "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789-_";
    static const char *const own[] = {"Host",
                                      "Connection",
                                      "Upgrade",
                                      "Expect",
                                      "Content-Length",
                                      "Content-Type",
                                      "Content-Encoding",
                                      "Accept-Encoding",
                                      "Transfer-Encoding",
                                      "X-API-Key"};
    for (uint32_t i = 0; i < names->count; i++) {
        const char *name = names->at[i];
        bool ok = name[strspn(name, letters)] == '\0';
        for (size_t k = 0; k < DUN_COUNT(own); k++)
            ok = ok && strcasecmp(name, own[k]) != 0;
        if (!ok)
            config_fault(c, config_source_of(c, key),
                         "%s: \"%.80s\" is no header that can be passed on; remove it", key, name);
    }
}

static bool lists(const struct config_list *l, const char *word)
{
    for (uint32_t i = 0; i < l->count; i++)
        if (strcasecmp(l->at[i], word) == 0) return true;
    return false;
}

static void need_url(struct config *c, const struct config_source *at, const char *option,
                     enum backend_kind kind)
{
    if (c->backend.urls[kind] == NULL)
        config_fault(c, at, "%s: there is no backend for it; set backend.%s_url", option,
                     backend_name(kind));
}

void config_backend_check(struct config *c)
{
    const struct config_backend *b = &c->backend;
    for (uint32_t i = 0; i < BACKEND_KINDS; i++)
        check_url(c, (enum backend_kind)i);
    check_headers(c, "backend.headers", &b->headers);
    check_headers(c, "backend.emulated_headers", &b->emulated_headers);
    if (b->key != NULL && strpbrk(b->key, "\r\n") != NULL)
        config_fault(c, config_source_of(c, "backend.key"),
                     "backend.key: this secret has a line break; remove it");
    for (uint32_t i = 0; i < c->origins.count && lists(&b->headers, "Cookie"); i++)
        if (config_origin_is_open(c->origins.at[i]))
            config_fault(
                c, config_source_of(c, "client.allowed_origins"),
                "client.allowed_origins: with \"%s\", and Cookie in backend.headers, any page "
                "could log in as its visitor; name your origins",
                c->origins.at[i]);
    if (b->disconnect_events)
        need_url(c, config_source_of(c, "backend.disconnect_events"), "backend.disconnect_events",
                 BACKEND_EVENTS);
    for (uint32_t i = 0; i < c->namespace_count; i++) {
        const struct hub_namespace *ns = &c->namespaces[i];
        const struct config_source *at = &c->namespaces_at[i];
        if (ns->subscribe_proxy_enabled)
            need_url(c, at, "subscribe_proxy_enabled", BACKEND_SUBSCRIBE);
        if (ns->occupancy_events) need_url(c, at, "occupancy_events", BACKEND_EVENTS);
        if (ns->publish_proxy_enabled) need_url(c, at, "publish_proxy_enabled", BACKEND_PUBLISH);
    }
}

struct backend_options config_backend(const struct config *c)
{
    const struct config_backend *b = &c->backend;
    struct backend_options o = {
        .key = b->key,
        .disconnect_events = b->disconnect_events,
        .timeout_ms = (uint32_t)b->timeout_ms,
        .connections = (uint32_t)b->connections,
        .headers = {b->headers.at, b->headers.count},
        .emulated_headers = {b->emulated_headers.at, b->emulated_headers.count}};
    for (uint32_t i = 0; i < BACKEND_KINDS; i++)
        o.urls[i] = b->urls[i];
    return o;
}
