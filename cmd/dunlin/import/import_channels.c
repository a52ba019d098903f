/* cmd/dunlin/import/import_channels.c: see import_map.h.
 * Centrifugo may have many proxies of each kind, each with its own options. Dunlin has one address
 * for each kind, and one set of options for all. */
#include "cmd/dunlin/import/import_map.h"

#include "base/alloc.h"
#include "base/assert.h"

#include <ctype.h>
#include <fnmatch.h>
#include <stdio.h>

enum {
    TIMEOUT_MS_MIN = 100,
    TIMEOUT_MS_MAX = 30000,
    CONCURRENCY_DEFAULT = 8,
    CONCURRENCY_MAX = 128,
    PATH_LEN = 128
};

enum kind { CONNECT, REFRESH, SUBSCRIBE, PUBLISH, RPC, KINDS };

static const struct {
    const char *name, *section; /* of its default proxy in version 6 */
} kinds[KINDS] = {{"connect", "client.proxy.connect."},
                  {"refresh", "client.proxy.refresh."},
                  {"subscribe", "channel.proxy.subscribe."},
                  {"publish", "channel.proxy.publish."},
                  {"rpc", "rpc.proxy."}};

struct channels {
    struct source *s;
    struct result *r;
    bool granular; /* version 5 with named proxies */
    struct scope *proxies;
    uint32_t proxy_count;
    const char *urls[KINDS];
    uint64_t timeout_ms;
    uint32_t used;          /* proxies so far */
    uint64_t first_headers; /* a digest of the first one's */
};

/* Where the keys of a proxy or a namespace are: below a scope, and behind a prefix in version 6. */
struct place {
    const struct scope *scope;
    const char *prefix;
};

static const struct tree_node *find_in(struct channels *c, struct place at, const char *v6,
                                       const char *v5)
{
    char path[PATH_LEN];
    (void)snprintf(path, sizeof path, "%s%s", at.prefix, v6 != NULL ? v6 : "");
    return source_find(c->s, at.scope, v6 != NULL ? path : NULL, v5);
}

static void note_at(struct channels *c, enum note_kind kind, const struct tree_node *n,
                    const char *text)
{
    source_note(c->s, kind, source_name(c->s, n), "%s", text);
}

/* ---- proxies ---- */

/* Summed, so that neither order nor case matters. */
static uint64_t digest_of(struct dun_slice name)
{
    uint64_t sum = 1;
    for (size_t i = 0; i < name.len; i++)
        sum = sum * 1000003 + (uint64_t)tolower(name.data[i]);
    return sum;
}

/* The peer writes these itself. */
static bool is_own_header(struct channels *c, const struct tree_node *n, struct dun_slice name,
                          bool fixed)
{
    static const char own[] = "@(Host|Connection|Upgrade|Expect|Content-Length|Content-Type|"
                              "Content-Encoding|Accept-Encoding|Transfer-Encoding)";
    char text[PATH_LEN];
    (void)snprintf(text, sizeof text, "%.*s", (int)name.len, (const char *)name.data);
    if (fnmatch(own, text, FNM_EXTMATCH | FNM_CASEFOLD) != 0 &&
        (fixed || fnmatch("X-API-Key", text, FNM_CASEFOLD) != 0))
        return false;
    source_note(c->s, NOTE_MISSING, source_name(c->s, n), "the header %s cannot be passed on",
                text);
    return true;
}

static uint64_t import_headers(struct channels *c, const struct tree_node *n, const char *key)
{
    struct words names;
    uint64_t digest = 0;
    source_words(c->s, n, &names);
    for (uint32_t i = 0; i < names.count; i++) {
        if (is_own_header(c, n, names.at[i], false)) continue;
        result_item(c->r, key, names.at[i]);
        digest += digest_of(names.at[i]);
    }
    return digest;
}

static uint64_t import_static_headers(struct channels *c, const struct tree_node *map)
{
    uint64_t digest = 0;
    if (map != NULL && map->kind != TREE_MAP)
        note_at(c, NOTE_FIX, map, "is left out, because it is not a map");
    if (map == NULL || map->kind != TREE_MAP) return 0;
    for (const struct tree_node *n = map->first; n != NULL; n = n->next) {
        if (source_text(c->s, n) == NULL || is_own_header(c, n, dun_slice_str(n->key), true))
            continue;
        if (n->text[0] == '\0')
            note_at(c, NOTE_MISSING, n, "an empty header cannot be sent");
        else if (!result_pair(c->r, "backend.static_headers", n->key, n->text))
            note_at(c, NOTE_FIX, n,
                    "another proxy has another value; backend.static_headers go to all");
        digest += digest_of(dun_slice_str(n->key));
    }
    return digest;
}

static void import_timeout(struct channels *c, const struct tree_node *n)
{
    uint64_t given = source_duration_ms(c->s, n);
    if (given == 0) return;
    uint64_t ms = given < TIMEOUT_MS_MIN   ? TIMEOUT_MS_MIN
                  : given > TIMEOUT_MS_MAX ? TIMEOUT_MS_MAX
                                           : given;
    if (ms != given) note_at(c, NOTE_DIFFERS, n, "backend.timeout is from 100ms to 30s");
    if (c->timeout_ms != 0 && ms != c->timeout_ms)
        note_at(c, NOTE_DIFFERS, n,
                "all proxies share backend.timeout, which is the longest of theirs");
    if (ms > c->timeout_ms) c->timeout_ms = ms;
}

static void import_authority(struct channels *c, struct place at)
{
    if (!source_bool(c->s, find_in(c, at, "http.tls.enabled", NULL))) return;
    const struct tree_node *n = find_in(c, at, "http.tls.server_ca_pem", NULL);
    if (source_text(c->s, n) == NULL) return;
    /* LS0t begins every PEM in base64. */
    if (strstr(n->text, "-----BEGIN") != NULL || strncmp(n->text, "LS0t", 4) == 0)
        note_at(c, NOTE_FIX, n, "save it in a file, and name that in backend.ca_file");
    else
        result_text(c->r, "backend.ca_file", n->text);
}

/* The default proxies of version 5 have keys at the top, and share their headers. */
static void import_proxy_options(struct channels *c, enum kind kind, struct place at,
                                 const struct tree_node *endpoint)
{
    char timeout[PATH_LEN];
    bool named = at.scope != &c->s->top;
    (void)snprintf(timeout, sizeof timeout, "proxy_%s_timeout", kinds[kind].name);
    import_timeout(c, find_in(c, at, "timeout", named ? "timeout" : timeout));
    import_authority(c, at);
    const struct tree_node *passed =
        find_in(c, at, "http_headers", named ? "http_headers" : "proxy_http_headers");
    const struct tree_node *emulated = find_in(c, at, "emulated_headers", NULL);
    if (c->s->version == 6 && passed != NULL &&
        emulated == NULL) /* early releases had only one list */
        note_at(
            c, NOTE_DIFFERS, passed,
            "if an SDK sends some of them in its connect, list those in backend.emulated_headers");
    uint64_t headers = import_headers(c, passed, "backend.headers");
    headers += 3 * import_headers(c, emulated, "backend.emulated_headers");
    headers += 5 * import_static_headers(
                       c, find_in(c, at, "http.static_headers",
                                  named ? "static_http_headers" : "proxy_static_http_headers"));
    if (c->used++ == 0) c->first_headers = headers;
    if (headers != c->first_headers)
        note_at(c, NOTE_DIFFERS, endpoint,
                "the proxies have different headers; each address now gets those of all");
}

static const struct tree_node *find_endpoint(struct channels *c, enum kind kind, struct place at)
{
    char v5[PATH_LEN];
    (void)snprintf(v5, sizeof v5, "proxy_%s_endpoint", kinds[kind].name);
    return find_in(c, at, "endpoint", at.scope != &c->s->top ? "endpoint" : v5);
}

static struct place default_proxy(const struct channels *c, enum kind kind)
{
    return (struct place){&c->s->top, kinds[kind].section};
}

/* @name: of the proxy; NULL: the default one. @user: the setting that enables it. */
static void use_proxy(struct channels *c, enum kind kind, const char *name,
                      const struct tree_node *user)
{
    char key[PATH_LEN];
    struct place at = default_proxy(c, kind);
    if (name != NULL && (c->granular || strcmp(name, "default") != 0)) {
        at = (struct place){NULL, ""};
        for (uint32_t i = 0; i < c->proxy_count; i++)
            if (strcmp(c->proxies[i].name, name) == 0) at.scope = &c->proxies[i];
    }
    const struct tree_node *endpoint = at.scope == NULL ? NULL : find_endpoint(c, kind, at);
    const char *url = source_text(c->s, endpoint);
    (void)snprintf(key, sizeof key, "backend.%s_url", kinds[kind].name);
    if (url == NULL) {
        source_note(c->s, NOTE_FIX, source_name(c->s, user), "its proxy has no endpoint; set %s",
                    key);
        return;
    }
    import_proxy_options(c, kind, at, endpoint);
    if (strncmp(url, "http", 4) != 0 && !result_is_template(url)) {
        source_note(c->s, NOTE_FIX, source_name(c->s, endpoint),
                    "there is no gRPC; set %s to an HTTP address", key);
    } else if (c->urls[kind] != NULL && strcmp(c->urls[kind], url) != 0) {
        source_note(c->s, NOTE_FIX, source_name(c->s, user),
                    "its proxy is not the one in %s; let that one address serve all namespaces",
                    key);
    } else {
        c->urls[kind] = url;
        result_text(c->r, key, url);
    }
}

/* The names of the keys that enable a proxy, and that choose a named one. */
struct proxy_switch {
    const char *enabled_v6, *name_v6;
    const char *enabled_v5; /* NULL: having an endpoint enables it */
    const char *name_v5;
};

/* Returns the setting that enables the proxy; NULL: none does. */
static const struct tree_node *import_proxy(struct channels *c, enum kind kind, struct place at,
                                            struct proxy_switch keys)
{
    const struct tree_node *user = NULL, *name = NULL;
    if (c->granular) {
        user = name = find_in(c, at, NULL, keys.name_v5);
        if (source_text(c->s, name) == NULL) return NULL;
    } else if (c->s->version == 5 && keys.enabled_v5 == NULL) {
        user = find_endpoint(c, kind, default_proxy(c, kind));
    } else {
        user = find_in(c, at, keys.enabled_v6, keys.enabled_v5);
        name = find_in(c, at, keys.name_v6, NULL);
        if (!source_bool(c->s, user)) return NULL;
    }
    if (user != NULL) use_proxy(c, kind, source_text(c->s, name), user);
    return user;
}

static void import_rpc(struct channels *c)
{
    const struct proxy_switch keys = {"proxy_enabled", "proxy_name", NULL, "rpc_proxy_name"};
    uint32_t count;
    struct scope *entries = source_entries(c->s, "rpc.namespaces", "rpc_namespaces", &count);
    const struct tree_node *user =
        import_proxy(c, RPC, (struct place){&c->s->top, "rpc.without_namespace."}, keys);
    for (uint32_t i = 0; i < count; i++) {
        const struct tree_node *n = import_proxy(c, RPC, (struct place){&entries[i], ""}, keys);
        if (n != NULL) user = n;
    }
    if (user != NULL && (c->s->version == 6 || c->granular))
        note_at(c, NOTE_DIFFERS, user, "backend.rpc_url gets every method, whatever its namespace");
    dun_free(entries);
}

/* Dunlin's defaults grant less than Centrifugo does; these keys make them equal. */
static void finish_backend(struct channels *c)
{
    const struct tree_node *n =
        source_find(c->s, &c->s->top, "client.concurrency", "client_concurrency");
    uint64_t concurrency = source_number(c->s, n);
    if (concurrency > 1)
        note_at(
            c, NOTE_DIFFERS, n,
            "only subscribes that the backend decides run side by side, up to backend.concurrency");
    if (concurrency > CONCURRENCY_DEFAULT)
        result_number(c->r, "backend.concurrency",
                      concurrency < CONCURRENCY_MAX ? concurrency : CONCURRENCY_MAX);
    if (c->timeout_ms != 0) result_duration(c->r, "backend.timeout", c->timeout_ms);
    if (c->urls[SUBSCRIBE] != NULL || c->urls[PUBLISH] != NULL)
        result_true(c->r, "backend.empty_answer_grants");
    if (c->urls[REFRESH] == NULL) return;
    result_text(c->r, "backend.refresh_tokens", "always");
    result_duration(c->r, "backend.refresh_grace", 365 * 86400000ULL);
}

/* ---- namespaces ---- */

static const struct tree_node *find_option(struct channels *c, struct place at, const char *name)
{
    return find_in(c, at, name, name);
}

static void import_flag(struct channels *c, struct place at, const char *name, bool possible)
{
    char key[PATH_LEN];
    const struct tree_node *n = find_option(c, at, name);
    if (!source_bool(c->s, n)) return;
    (void)snprintf(key, sizeof key, ".%s", name);
    if (possible)
        result_true(c->r, key);
    else
        note_at(c, NOTE_UNNEEDED, n, "the namespace keeps no history");
}

static void import_history(struct channels *c, struct place at)
{
    static const char *const flags[] = {"force_recovery", "allow_recovery", "force_positioning",
                                        "allow_positioning"};
    const struct tree_node *size = find_option(c, at, "history_size"),
                           *ttl = find_option(c, at, "history_ttl");
    const struct tree_node *mode = find_option(c, at, "force_recovery_mode");
    uint64_t count = source_number(c->s, size), ttl_ms = source_duration_ms(c->s, ttl);
    uint64_t meta_ms = source_duration_ms(c->s, find_option(c, at, "history_meta_ttl"));
    uint64_t usual_ms = source_duration_ms(
        c->s, source_find(c->s, &c->s->top, "channel.history_meta_ttl", "global_history_meta_ttl"));
    bool kept = count != 0 && ttl_ms != 0;
    if (kept) {
        result_number(c->r, ".history_size", count);
        result_duration(c->r, ".history_ttl", ttl_ms);
        if (meta_ms != 0 || usual_ms != 0)
            result_duration(c->r, ".history_meta_ttl", meta_ms != 0 ? meta_ms : usual_ms);
        source_note(c->s, NOTE_DIFFERS, "history_ttl",
                    "counts for each message, not from the channel's last publish");
    } else if (count != 0 || ttl_ms != 0) {
        note_at(c, NOTE_UNNEEDED, count != 0 ? size : ttl,
                "a history needs both history_size and history_ttl");
    }
    for (size_t i = 0; i < DUN_COUNT(flags); i++)
        import_flag(c, at, flags[i], kept);
    if (kept && !source_bool(c->s, find_option(c, at, "force_recovery")))
        result_false(c->r, ".force_recovery"); /* Dunlin's default is true */
    if (source_text(c->s, mode) != NULL) result_text(c->r, ".force_recovery_mode", mode->text);
}

static void import_formats(struct channels *c, struct place at)
{
    struct words types;
    source_words(c->s, find_option(c, at, "allowed_delta_types"), &types);
    if (types.count > 0)
        result_text(c->r, ".allowed_delta_types", "fossil"); /* the only type of both */
    const struct tree_node *usual =
        source_find(c->s, &c->s->top, "channel.publication_data_format", NULL);
    const struct tree_node *n = find_in(c, at, "publication_data_format", NULL);
    if (n == NULL) n = usual;
    const char *format = source_text(c->s, n);
    if (format != NULL && strcmp(format, "json_object") == 0)
        note_at(c, NOTE_DIFFERS, n, "any JSON value may be published");
    else if (format != NULL)
        result_text(c->r, ".publication_data_format", format);
}

/* An option for a proxy stays on even without an address, so that dunlind refuses the result. Else
 * the allow_ options would decide instead of the backend. */
static void import_namespace(struct channels *c, struct place at)
{
    static const char *const flags[] = {"presence",
                                        "join_leave",
                                        "force_push_join_leave",
                                        "allow_tags_filter",
                                        "allow_user_limited_channels",
                                        "allow_subscribe_for_client",
                                        "allow_subscribe_for_anonymous",
                                        "allow_publish_for_client",
                                        "allow_publish_for_subscriber",
                                        "allow_publish_for_anonymous",
                                        "allow_history_for_client",
                                        "allow_history_for_subscriber",
                                        "allow_history_for_anonymous",
                                        "allow_presence_for_client",
                                        "allow_presence_for_subscriber",
                                        "allow_presence_for_anonymous"};
    static const struct proxy_switch subscribe = {"subscribe_proxy_enabled", "subscribe_proxy_name",
                                                  "proxy_subscribe", "subscribe_proxy_name"};
    static const struct proxy_switch publish = {"publish_proxy_enabled", "publish_proxy_name",
                                                "proxy_publish", "publish_proxy_name"};
    result_begin_namespace(c->r, at.scope->name);
    import_history(c, at);
    import_formats(c, at);
    for (size_t i = 0; i < DUN_COUNT(flags); i++)
        import_flag(c, at, flags[i], true);
    if (import_proxy(c, SUBSCRIBE, at, subscribe) != NULL)
        result_true(c->r, ".subscribe_proxy_enabled");
    if (import_proxy(c, PUBLISH, at, publish) != NULL) result_true(c->r, ".publish_proxy_enabled");
}

void import_channels(struct import *im)
{
    struct source *s = &im->source;
    struct channels c = {.s = s, .r = &im->result};
    uint32_t count;
    c.granular = source_bool(s, source_find(s, &s->top, NULL, "granular_proxy_mode"));
    c.proxies = source_entries(s, "proxies", "proxies", &c.proxy_count);
    (void)import_proxy(&c, CONNECT, default_proxy(&c, CONNECT),
                       (struct proxy_switch){"enabled", NULL, NULL, "connect_proxy_name"});
    (void)import_proxy(&c, REFRESH, default_proxy(&c, REFRESH),
                       (struct proxy_switch){"enabled", NULL, NULL, "refresh_proxy_name"});
    import_rpc(&c);
    struct scope *namespaces = source_entries(s, "channel.namespaces", "namespaces", &count);
    import_namespace(&c, (struct place){&s->top, "channel.without_namespace."});
    for (uint32_t i = 0; i < count; i++)
        import_namespace(&c, (struct place){&namespaces[i], ""});
    finish_backend(&c);
    dun_free(namespaces);
    dun_free(c.proxies);
}
