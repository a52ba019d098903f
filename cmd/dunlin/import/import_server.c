/* cmd/dunlin/import/import_server.c: see import_map.h. */
#include "cmd/dunlin/import/import_map.h"

#include "base/assert.h"
#include "base/text.h"
#include "transport/codec/base64.h"
#include "transport/codec/utf8.h"

#include <ctype.h>
#include <fnmatch.h>
#include <sodium.h>
#include <stdio.h>
#include <strings.h>

enum { SECRET_MIN = 16, RANDOM_KEY_BYTES = 24 };

static const struct tree_node *find_top(struct import *im, const char *v6, const char *v5)
{
    return source_find(&im->source, &im->source.top, v6, v5);
}

static const char *top_text(struct import *im, const char *v6, const char *v5)
{
    return source_text(&im->source, find_top(im, v6, v5));
}

static void note_at(struct import *im, enum note_kind kind, const struct tree_node *n,
                    const char *text)
{
    source_note(&im->source, kind, source_name(&im->source, n), "%s", text);
}

/* ---- keys that only change their name ---- */

enum form { FLAG, NUMBER, DURATION, TEXT };

#define PERSONAL "client.subscribe_to_user_personal_channel."

static const struct {
    const char *v6, *v5;
    const char *ours; /* NULL: as in version 6 */
    enum form form;
} renamed[] = {
    {"client.insecure", "client_insecure", NULL, FLAG},
    {"client.allow_anonymous_connect_without_token", "allow_anonymous_connect_without_token", NULL,
     FLAG},
    {"client.disallow_anonymous_connection_tokens", "disallow_anonymous_connection_tokens", NULL,
     FLAG},
    {"client.connection_limit", "client_connection_limit", NULL, NUMBER},
    {"client.channel_limit", "client_channel_limit", NULL, NUMBER},
    {"client.user_connection_limit", "client_user_connection_limit", "client.max_per_user", NUMBER},
    {"client.connect_include_server_time", "client_connect_include_server_time", NULL, FLAG},
    {"client.ping_interval", "ping_interval", NULL, DURATION},
    {"client.pong_timeout", "pong_timeout", NULL, DURATION},
    {PERSONAL "enabled", "user_subscribe_to_personal", NULL, FLAG},
    {PERSONAL "personal_channel_namespace", "user_personal_channel_namespace", NULL, TEXT},
    {"websocket.compression", "websocket_compression", "client.compression", FLAG},
    {"client.token.issuer", "token_issuer", "token.issuer", TEXT},
    {"client.token.audience", "token_audience", "token.audience", TEXT},
};

static void import_renamed(struct import *im)
{
    struct source *s = &im->source;
    for (size_t i = 0; i < DUN_COUNT(renamed); i++) {
        const struct tree_node *n = find_top(im, renamed[i].v6, renamed[i].v5);
        const char *key = renamed[i].ours != NULL ? renamed[i].ours : renamed[i].v6;
        enum form form = renamed[i].form;
        if (form == FLAG && source_bool(s, n)) result_true(&im->result, key);
        if (form == TEXT && source_text(s, n) != NULL) result_text(&im->result, key, n->text);
        if (form == NUMBER && source_number(s, n) != 0)
            result_number(&im->result, key, source_number(s, n));
        if (form == DURATION && source_duration_ms(s, n) != 0)
            result_duration(&im->result, key, source_duration_ms(s, n));
    }
}

static void import_single_connection(struct import *im)
{
    const struct tree_node *n =
        find_top(im, PERSONAL "single_connection", "user_personal_single_connection");
    if (!source_bool(&im->source, n)) return;
    if (source_bool(&im->source, find_top(im, PERSONAL "enabled", "user_subscribe_to_personal")))
        result_true(&im->result, PERSONAL "single_connection");
    else
        note_at(im, NOTE_UNNEEDED, n, "personal channels are off");
}

static void import_node(struct import *im)
{
    const struct tree_node *name = find_top(im, "node.name", "name");
    if (name != NULL)
        note_at(im, NOTE_DIFFERS, name, "left out; name each peer with --name, as in voters");
    const struct tree_node *n = find_top(im, "log.level", "log_level");
    const char *level = source_text(&im->source, n);
    if (level == NULL) return;
    const char *nearest = strcasecmp(level, "trace") == 0 ? "debug" : level;
    if (strcasecmp(level, "none") == 0 || strcasecmp(level, "fatal") == 0) nearest = "error";
    if (nearest != level)
        source_note(&im->source, NOTE_DIFFERS, source_name(&im->source, n),
                    "the nearest level is %s", nearest);
    result_text(&im->result, "log.level", nearest);
}

/* ---- listening ---- */

static void add_listener(struct import *im, const char *host, uint64_t port)
{
    char address[SOURCE_NAME_MAX];
    if (host == NULL) host = "";
    bool brackets = strchr(host, ':') != NULL && host[0] != '[';
    (void)snprintf(address, sizeof address, "%s%.255s%s:%llu", brackets ? "[" : "", host,
                   brackets ? "]" : "", (unsigned long long)port);
    result_item(&im->result, "client.listen", dun_slice_str(address));
}

/* Returns whether there is an internal port. */
static bool import_listeners(struct import *im)
{
    struct source *s = &im->source;
    const char *host = top_text(im, "http_server.address", "address");
    const char *inner_host = top_text(im, "http_server.internal_address", "internal_address");
    const struct tree_node *inner = find_top(im, "http_server.internal_port", "internal_port");
    uint64_t port = source_number(s, find_top(im, "http_server.port", "port"));
    uint64_t inner_port = source_number(s, inner);
    if (port == 0) port = 8000;
    add_listener(im, host, port);
    if (inner_port == 0 || inner_port == port) return false;
    add_listener(im, inner_host != NULL ? inner_host : host, inner_port);
    if (!im->for_chart) /* the chart has one port, which import_chart_split() notes */
        note_at(
            im, NOTE_DIFFERS, inner,
            "both ports serve clients and the API, with the same TLS; only its key guards the API");
    return true;
}

/* Each handler that is moved must be moved below the same prefix. */
static void import_path_prefix(struct import *im)
{
    static const char *const handlers[][3] = {
        {"websocket", "websocket", "/connection/websocket"},
        {"http_stream", "http_stream", "/connection/http_stream"},
        {"sse", "sse", "/connection/sse"},
        {"uni_websocket", "uni_websocket", "/connection/uni_websocket"},
        {"uni_http_stream", "uni_http_stream", "/connection/uni_http_stream"},
        {"uni_sse", "uni_sse", "/connection/uni_sse"},
        {"emulation", "emulation", "/emulation"},
        {"http_api", "api", "/api"}};
    char prefix[SOURCE_NAME_MAX] = "";
    for (size_t i = 0; i < DUN_COUNT(handlers); i++) {
        char v6[64], v5[64], path[SOURCE_NAME_MAX];
        (void)snprintf(v6, sizeof v6, "%s.handler_prefix", handlers[i][0]);
        (void)snprintf(v5, sizeof v5, "%s_handler_prefix", handlers[i][1]);
        const struct tree_node *n = find_top(im, v6, v5);
        if (source_text(&im->source, n) == NULL) continue;
        (void)snprintf(path, sizeof path, "%s", n->text);
        size_t len = strlen(path), usual = strlen(handlers[i][2]);
        if (path[len - 1] == '/') path[--len] = '\0';
        if (strcmp(path, handlers[i][2]) == 0) continue;
        bool moved = len > usual && strcmp(path + len - usual, handlers[i][2]) == 0;
        if (moved) path[len - usual] = '\0';
        if (moved && prefix[0] == '\0') memcpy(prefix, path, sizeof prefix);
        if (!moved || strcmp(prefix, path) != 0)
            source_note(&im->source, NOTE_FIX, source_name(&im->source, n),
                        "only one prefix before all paths is possible; use %s, or rewrite the path "
                        "in a proxy",
                        handlers[i][2]);
    }
    if (prefix[0] != '\0') result_text(&im->result, "client.path_prefix", prefix);
}

/* Returns the PEM that @text is, or holds in base64; NULL: it is the name of a file. */
static const char *pem_in(const char *text, struct dun_buf *room)
{
    size_t len = strlen(text);
    dun_buf_reserve(room, len + 1);
    if (base64_read(dun_slice(text, len), BASE64_PADDED, room->data, len, &room->len) &&
        utf8_valid(dun_buf_view(room))) {
        dun_buf_byte(room, '\0');
        text = (const char *)room->data;
    }
    return strstr(text, "-----BEGIN") != NULL ? text : NULL;
}

/* Publishers would reach the internal port with the wrong scheme. */
static void check_internal_tls(struct import *im, bool tls, bool internal_port)
{
    const struct tree_node *outside = find_top(im, "http_server.tls_external", "tls_external");
    const struct tree_node *inside = find_top(im, "http_server.internal_tls.enabled", NULL);
    bool only_outside = source_bool(&im->source, outside), own = source_bool(&im->source, inside);
    if (internal_port && (own || (tls && only_outside)))
        note_at(im, NOTE_FIX, own ? inside : outside,
                "client.tls holds for both ports; check the scheme and the certificate that your "
                "publishers expect");
}

static void import_tls(struct import *im, bool internal_port)
{
    struct dun_buf room = {0};
    const struct tree_node *enabled = find_top(im, "http_server.tls.enabled", "tls");
    const struct tree_node *cert = find_top(im, "http_server.tls.cert_pem", "tls_cert");
    const struct tree_node *key = find_top(im, "http_server.tls.key_pem", "tls_key");
    if (cert == NULL) cert = find_top(im, NULL, "tls_cert_pem");
    if (key == NULL) key = find_top(im, NULL, "tls_key_pem");
    check_internal_tls(im, source_bool(&im->source, enabled), internal_port);
    if (!source_bool(&im->source, enabled)) {
        if (cert != NULL) note_at(im, NOTE_UNNEEDED, cert, "TLS is off");
        if (key != NULL) note_at(im, NOTE_UNNEEDED, key, "TLS is off");
        return;
    }
    /* A file that is still missing keeps the peer from starting without TLS. */
    bool in_file = source_text(&im->source, cert) != NULL && pem_in(cert->text, &room) == NULL;
    result_text(&im->result, "client.tls.cert", in_file ? cert->text : "cert.pem");
    if (!in_file)
        note_at(im, NOTE_FIX, cert != NULL ? cert : enabled,
                "save the certificate as cert.pem beside the result");
    if (source_text(&im->source, key) != NULL) {
        const char *pem = pem_in(key->text, &room);
        result_text(&im->result, pem != NULL ? "client.tls.key_pem" : "client.tls.key",
                    pem != NULL ? pem : key->text);
    }
    dun_buf_deinit(&room);
}

/* Centrifugo takes entries that no browser's Origin can match. dunlind refuses them. */
static void import_origin(struct import *im, const char *name, struct dun_slice word)
{
    char origin[SOURCE_NAME_MAX], shown[SOURCE_NAME_MAX];
    (void)snprintf(origin, sizeof origin, "%.*s", (int)word.len, (const char *)word.data);
    const char *scheme_end = strstr(origin, "://");
    bool template = result_is_template(origin);
    for (char *p = origin; *p != '\0' && !template; p++)
        *p = (char)tolower((unsigned char)*p);
    bool never = scheme_end == NULL
                     ? origin[0] != '*' && strcmp(origin, "null") != 0
                     : strchr(scheme_end + 3, '/') != NULL ||
                           fnmatch("@(https://*:443|http://*:80)", origin, FNM_EXTMATCH) == 0;
    bool glob = strpbrk(origin, "?{},\"") != NULL ||
                (strchr(origin, '[') != NULL && strstr(origin, "://[") == NULL);
    if (!template && glob)
        source_note(&im->source, NOTE_FIX, name, "%s is left out; only * is special in an origin",
                    dun_text_url(dun_slice_str(origin), shown, sizeof shown));
    else if (!template && never)
        source_note(&im->source, NOTE_DIFFERS, name,
                    "%s is left out, as no browser sends it; write SCHEME://HOST[:PORT]",
                    dun_text_url(dun_slice_str(origin), shown, sizeof shown));
    else
        result_item(&im->result, "client.allowed_origins", dun_slice_str(origin));
}

static void import_origins(struct import *im)
{
    struct words origins;
    const struct tree_node *n = find_top(im, "client.allowed_origins", "allowed_origins");
    source_words(&im->source, n, &origins);
    for (uint32_t i = 0; i < origins.count; i++)
        import_origin(im, source_name(&im->source, n), origins.at[i]);
}

/* ---- secrets ---- */

/* Those of SOPS, dotenvx, vals, Vault and 1Password. */
static bool is_reference(const char *secret)
{
    static const char *const starts[] = {"ENC[", "encrypted:", "ref+", "vault:", "op://"};
    for (size_t i = 0; i < DUN_COUNT(starts); i++)
        if (dun_slice_starts(dun_slice_str(secret), starts[i])) return true;
    return false;
}

/* A short one is written as it is, so that dunlind refuses it too. */
static void import_secret(struct import *im, const struct tree_node *n, const char *key)
{
    const char *secret = source_text(&im->source, n);
    if (secret == NULL) return;
    result_text(&im->result, key, secret);
    if (is_reference(secret))
        note_at(im, NOTE_FIX, n, "this only stands for a secret; import the decrypted file");
    if (strlen(secret) < SECRET_MIN && !result_is_template(secret))
        source_note(&im->source, NOTE_REFUSED, source_name(&im->source, n),
                    "this secret is too short: %s needs %d bytes; make one with `dunlin keygen "
                    "--secret`, and give it to your backend too",
                    key, SECRET_MIN);
}

static void import_tokens(struct import *im)
{
    const struct tree_node *url =
        find_top(im, "client.token.jwks_public_endpoint", "token_jwks_public_endpoint");
    const struct tree_node *keys[] = {
        find_top(im, "client.token.hmac_secret_key", "token_hmac_secret_key"),
        find_top(im, "client.token.hmac_previous_secret_key", NULL),
        find_top(im, "client.token.rsa_public_key", "token_rsa_public_key"),
        find_top(im, "client.token.ecdsa_public_key", "token_ecdsa_public_key")};
    bool has_audience = top_text(im, "client.token.audience", "token_audience") != NULL;
    if (source_text(&im->source, url) != NULL) {
        if (!has_audience)
            note_at(im, NOTE_REFUSED, url,
                    "a provider's keys need an audience; set token.audience to the aud claim of "
                    "your tokens, or to none if they have no aud");
        if (strstr(url->text, "{{") != NULL)
            note_at(im, NOTE_FIX, url, "is left out; set token.jwks_url to the keys of one issuer");
        else
            result_text(&im->result, "token.jwks_url", url->text);
        for (size_t i = 0; i < DUN_COUNT(keys); i++)
            if (keys[i] != NULL)
                note_at(im, NOTE_UNNEEDED, keys[i],
                        "Centrifugo does not use it beside a JWKS endpoint");
        return;
    }
    import_secret(im, keys[0], "token.hmac_secret");
    import_secret(im, keys[1], "token.hmac_secret_previous");
    for (size_t i = 2; i < DUN_COUNT(keys); i++) {
        if (source_text(&im->source, keys[i]) == NULL) continue;
        result_item(&im->result, "token.public_keys", dun_slice_str(keys[i]->text));
        if (!has_audience)
            note_at(im, NOTE_DIFFERS, keys[i],
                    "a token with the claim aud is refused, unless you set token.audience to it");
    }
}

static void make_api_key(struct import *im)
{
    uint8_t bytes[RANDOM_KEY_BYTES];
    char key[2 * RANDOM_KEY_BYTES + 1];
    if (sodium_init() < 0) DUN_UNREACHABLE();
    randombytes_buf(bytes, sizeof bytes);
    result_text(&im->result, "api.key", sodium_bin2hex(key, sizeof key, bytes, sizeof bytes));
}

/* Here the API is open exactly if client.insecure is set and there is no key. It is served at every
 * port, so one that was open only at the internal port needs a key. */
static void import_api(struct import *im, bool internal_port)
{
    struct source *s = &im->source;
    const struct tree_node *key = find_top(im, "http_api.key", "api_key");
    const struct tree_node *open = find_top(im, "http_api.insecure", "api_insecure");
    const struct tree_node *off = find_top(im, "http_api.disabled", "api_disable");
    const struct tree_node *clients = find_top(im, "client.insecure", "client_insecure");
    bool is_off = source_bool(s, off), is_open = source_bool(s, open) && !is_off;
    bool clients_open = source_bool(s, clients);
    bool stays_open =
        is_open && clients_open &&
        (!internal_port || source_bool(s, find_top(im, "http_api.external", "api_external")));
    if (key != NULL && (is_off || stays_open)) {
        note_at(im, NOTE_UNNEEDED, key,
                "Centrifugo does not use it while the API is disabled or insecure");
        key = NULL;
    }
    import_secret(im, key, "api.key");
    if (is_open && !stays_open)
        note_at(im, NOTE_FIX, open, "the API needs a key; send api.key in the header X-API-Key");
    bool needs_key = source_text(s, key) == NULL && !stays_open && (is_open || clients_open);
    if (needs_key) make_api_key(im);
    if (needs_key && clients_open)
        note_at(im, NOTE_DIFFERS, clients,
                "without a key this opens the API too, so api.key is a random one");
}

void import_server(struct import *im)
{
    bool internal_port = import_listeners(im);
    import_path_prefix(im);
    import_tls(im, internal_port);
    import_origins(im);
    import_tokens(im);
    import_renamed(im);
    import_single_connection(im);
    import_api(im, internal_port);
    import_node(im);
}
