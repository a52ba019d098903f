/* cmd/dunlind/config/config_backend.c: see the header. */
#include "cmd/dunlind/config/config_backend.h"

#include "base/assert.h"
#include "cmd/dunlind/config/config_tls.h"
#include "cmd/secret_text.h"
#include "transport/client/client_servers.h"
#include "transport/hub/conn/backend.h"
#include "transport/tls/tls_files.h"

#include <stdio.h>
#include <strings.h>

static void check_url(struct config *c, enum backend_kind kind)
{
    struct client_servers parsed;
    const char *url = c->backend.urls[kind], *why;
    char key[CONFIG_VARIABLE_MAX];
    snprintf(key, sizeof key, "backend.%s_url", backend_name(kind));
    if (url == NULL || client_servers_url(&parsed, url, &why) == DUN_OK) return;
    if (strchr(url, '@') != NULL) /* the message must not show the password */
        config_fault(c, config_source_of(c, key),
                     "%s: write https://HOST/PATH; a user and password go into "
                     "backend.static_headers, as Authorization",
                     key);
    else
        config_fault(c, config_source_of(c, key), "%s: \"%.*s\": %s", key, config_url_shown(url),
                     url, why);
}

/* With one of the peer's own headers, a client could make the backend misread the request. */
static bool is_free_header(const char *name)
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
    bool ok = name[strspn(name, letters)] == '\0';
    for (size_t k = 0; k < DUN_COUNT(own); k++)
        ok = ok && strcasecmp(name, own[k]) != 0;
    return ok;
}

static void check_headers(struct config *c, const char *key, const struct config_list *names)
{
    char shown[SECRET_TEXT_SHOWN_SIZE];
    for (uint32_t i = 0; i < names->count; i++)
        if (!is_free_header(names->at[i]))
            config_fault(c, config_source_of(c, key),
                         "%s: \"%s\" is no header that can be passed on; remove it", key,
                         secret_text_shown(names->at[i], shown));
}

static bool is_header_value(const char *value)
{
    for (; *value != '\0'; value++)
        if (((uint8_t)*value < ' ' && *value != '\t') || *value == 0x7f) return false;
    return true;
}

static void write_static_headers(struct config *c)
{
    struct config_backend *b = &c->backend;
    b->static_lines.len = 0;
    for (uint32_t i = 0; i < b->static_headers.count; i++) {
        const struct config_pair *p = &b->static_headers.at[i];
        if (!is_free_header(p->name) && (b->key != NULL || strcmp(p->name, "x-api-key") != 0))
            config_fault(c, &p->source,
                         "backend.static_headers.%s: the peer decides on this header; remove it",
                         p->name);
        if (!is_header_value(p->value))
            config_fault(c, &p->source,
                         "backend.static_headers.%s: has a line break or another control "
                         "character; remove that",
                         p->name);
        dun_buf_printf(&b->static_lines, "%s: ", p->name);
        dun_buf_str(&b->static_lines, p->value);
        dun_buf_str(&b->static_lines, "\r\n");
    }
    if (b->static_lines.len > DUN_HTTP_HEADER_MAX)
        config_fault(c, &b->static_headers.at[0].source,
                     "backend.static_headers: are over %d bytes together; remove some",
                     DUN_HTTP_HEADER_MAX);
    dun_buf_byte(&b->static_lines, 0);
}

void config_backend_check_authority(struct config *c, const char *key, const char *file)
{
    if (file == NULL) return;
    char problem[TLS_FILE_PROBLEM_MAX];
    STACK_OF(X509) *all = tls_certificates_read(file, problem);
    if (all != NULL)
        tls_check_authorities(c, key, file);
    else
        config_fault(c, config_source_of(c, key),
                     "%s: %.200s %s; name the file of the authority that signed the server's "
                     "certificate",
                     key, file, problem);
    tls_certificates_free(all);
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
    write_static_headers(c);
    /* With both, a bare "202 Accepted" would grant. Only the operator may choose that. */
    if (b->empty_answer_grants && config_source_of(c, "backend.accept_2xx")->from.len == 0)
        c->backend.accept_2xx = false;
    config_backend_check_authority(c, "backend.ca_file", b->ca_file);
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
        .ca_file = b->ca_file,
        .static_headers = (const char *)b->static_lines.data,
        .concurrency =
            (uint32_t)(b->concurrency < b->connections ? b->concurrency : b->connections),
        .refresh_grace_s = (uint32_t)((b->refresh_grace_ms + 999) / 1000),
        .refresh_tokens = (enum backend_refresh_tokens)b->refresh_tokens,
        .accept_2xx = b->accept_2xx,
        .empty_answer_grants = b->empty_answer_grants,
        .disconnect_events = b->disconnect_events,
        .timeout_ms = (uint32_t)b->timeout_ms,
        .connections = (uint32_t)b->connections,
        .headers = {b->headers.at, b->headers.count},
        .emulated_headers = {b->emulated_headers.at, b->emulated_headers.count}};
    for (uint32_t i = 0; i < BACKEND_KINDS; i++)
        o.urls[i] = b->urls[i];
    return o;
}
