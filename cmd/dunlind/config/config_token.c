/* cmd/dunlind/config/config_token.c: see the header. */
#include "cmd/dunlind/config/config_token.h"

#include "base/addr.h"
#include "base/text_file.h"
#include "transport/codec/json.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <string.h>

enum { FILE_MAX = 1 << 20 };

/* A secret that ends in a line break makes two keys: a backend that reads the same variable signs
 * with the line break, and one that trims it signs without. */
static void add_secret(struct config *c, const char *secret)
{
    if (secret == NULL) return;
    size_t len = strlen(secret);
    while (len > 0 && (secret[len - 1] == '\n' || secret[len - 1] == '\r'))
        len--;
    struct jwt_key key = jwt_key_of_secret(dun_slice(secret, len));
    jwt_keyring_add(&c->token_keys, &key);
    if (secret[len] == '\0') return;
    key = jwt_key_of_secret(dun_slice_str(secret));
    jwt_keyring_add(&c->token_keys, &key);
}

/* Where keys come from. */
struct origin {
    struct config *c;
    const char *key, *name; /* of the setting; of the file, for messages */
    struct dun_buf unused;  /* a line for each key that is left out */
};

static void note_left_out(void *ctx, const char *which, const char *why, bool routine)
{
    struct origin *o = ctx;
    (void)routine;
    dun_buf_printf(&o->unused, "%s is left out: %s\n", which, why);
}

static void origin_fault(const struct origin *o, const char *what, struct dun_slice detail)
{
    config_fault(o->c, config_source_of(o->c, o->key), "%s: %.200s %s%s%.*s", o->key, o->name, what,
                 detail.len > 0 ? "; " : "", (int)detail.len,
                 detail.len > 0 ? (const char *)detail.data : "");
}

static bool read_file(const struct origin *o, struct dun_buf *text)
{
    int error = dun_text_file_read(open(o->name, O_RDONLY | O_CLOEXEC), FILE_MAX, text);
    if (error != 0)
        config_fault(o->c, config_source_of(o->c, o->key), "%s: cannot read %.200s: %s%s", o->key,
                     o->name, dun_text_file_error(error),
                     error == EILSEQ ? ", or convert DER with openssl" : "");
    return error == 0;
}

static void refuse_keys(const struct origin *o, struct dun_slice text, bool is_set)
{
    char place[JSON_PLACE_MAX];
    struct dun_slice unused = dun_buf_view(&o->unused), detail = {0};
    if (unused.len > 0)
        detail = dun_slice_take(&unused, '\n');
    else if (is_set && json_error_place(text, place))
        detail = dun_slice_str(place);
    else
        detail = dun_slice_str(is_set ? "write {\"keys\": [KEY, ...]}"
                                      : "it needs the lines -----BEGIN PUBLIC KEY----- and "
                                        "-----END PUBLIC KEY----- around it");
    origin_fault(o,
                 is_set ? "is no JSON Web Key Set with a public key"
                        : "is no public key in PEM that can be used: RSA with 2048 bits or more, "
                          "P-256, P-384, P-521 or Ed25519",
                 detail);
}

/* @is_set: a JSON Web Key Set; else PEM. */
static void add_keys(struct origin *o, struct dun_slice text, bool is_set)
{
    struct jwt_keyring *ring = &o->c->token_keys;
    const struct config_source *at = config_source_of(o->c, o->key);
    const struct jwt_key_report report = {note_left_out, o};
    uint32_t before = ring->count + ring->overflow;
    dun_err e =
        is_set ? jwt_keyring_add_set(ring, text, report) : jwt_keyring_add_pem(ring, text, report);
    if (e != DUN_OK) refuse_keys(o, text, is_set);
    for (struct dun_slice rest = dun_buf_view(&o->unused); e == DUN_OK && rest.len > 0;) {
        struct dun_slice line = dun_slice_take(&rest, '\n');
        config_warn(o->c, at, "%s: %.200s: %.*s", o->key, o->name, (int)line.len,
                    (const char *)line.data);
    }
    if (e == DUN_OK && ring->count + ring->overflow == before)
        config_warn(o->c, at, "%s: %.200s has no key that can verify tokens", o->key, o->name);
    if (ring->overflow > 0 && before <= JWT_KEYS_MAX)
        config_fault(o->c, at, "token: more than %d keys; remove old ones", JWT_KEYS_MAX);
    dun_buf_deinit(&o->unused);
}

static void add_file(struct config *c, const char *key, const char *path, bool is_set)
{
    struct origin o = {.c = c, .key = key, .name = path};
    struct dun_buf text = {0};
    if (read_file(&o, &text)) add_keys(&o, dun_buf_view(&text), is_set);
    dun_buf_deinit(&text);
}

/* An entry is the name of a file, or the PEM itself. */
static void add_public_keys(struct config *c, uint32_t index)
{
    char name[32];
    const char *entry = c->token_files.at[index];
    struct origin o = {.c = c, .key = "token.public_keys", .name = name};
    (void)snprintf(name, sizeof name, "entry %u", index + 1);
    if (strstr(entry, "-----BEGIN ") != NULL)
        add_keys(&o, dun_slice_str(entry), false);
    else
        add_file(c, o.key, entry, false);
}

static void warn_untried(struct config *c)
{
    const struct jwt_keyring *ring = &c->token_keys;
    for (enum jwt_alg alg = 0; alg < JWT_ALG_COUNT; alg++) {
        uint32_t count = 0;
        for (uint32_t i = 0; i < ring->count; i++)
            count += ring->keys[i].id.len == 0 && jwt_key_has(&ring->keys[i], alg);
        if (count <= JWT_TRIES_MAX) continue;
        config_warn(c, config_source_of(c, "token.public_keys"),
                    "token: %u keys for %s have no kid, and only the first %d are tried; remove "
                    "old ones, or give them a kid in token.jwks_file",
                    count, jwt_alg_name(alg), JWT_TRIES_MAX);
        return;
    }
}

static bool is_this_host(const char *host)
{
    struct dun_addr addr = {0};
    (void)snprintf(addr.host, sizeof addr.host, "%s", host);
    return dun_addr_is_loopback(&addr);
}

/* Whoever can change the keys on their way can log in as anybody. */
const char *token_url_fault(const char *url, struct client_servers *out)
{
    const char *why;
    if (client_servers_url(out, url, &why) != DUN_OK) return why;
    if (out->list[0].tls || is_this_host(out->list[0].host)) return NULL;
    return "it must be https:// unless the host is this one";
}

const char *token_audience(const struct config *c)
{
    bool none = c->token_audience == NULL || strcmp(c->token_audience, "none") == 0;
    return none ? NULL : c->token_audience;
}

/* A provider signs the tokens of all its applications with the same keys. */
static void check_audience(struct config *c)
{
    if (c->token_audience != NULL || (c->jwks_url == NULL && c->jwks_file == NULL)) return;
    const char *key = c->jwks_url != NULL ? "token.jwks_url" : "token.jwks_file";
    config_fault(
        c, config_source_of(c, key),
        "token.audience: is required with %s, or tokens for other applications would pass; "
        "set it to the aud claim of your tokens, or to none if they have no aud%s",
        key,
        c->token_secret != NULL
            ? "; first give that aud to the tokens that you sign with token.hmac_secret"
            : "");
}

void token_check(struct config *c)
{
    struct client_servers url;
    add_secret(c, c->token_secret);
    add_secret(c, c->token_secret_old);
    for (uint32_t i = 0; i < c->token_files.count; i++)
        add_public_keys(c, i);
    if (c->jwks_file != NULL) add_file(c, "token.jwks_file", c->jwks_file, true);
    warn_untried(c);
    const char *why = c->jwks_url == NULL ? NULL : token_url_fault(c->jwks_url, &url);
    if (why != NULL &&
        strchr(c->jwks_url, '@') != NULL) /* the message must not show the password */
        config_fault(c, config_source_of(c, "token.jwks_url"),
                     "token.jwks_url: write https://HOST/PATH, without a user or password");
    else if (why != NULL)
        config_fault(c, config_source_of(c, "token.jwks_url"), "token.jwks_url: \"%.*s\": %s",
                     config_url_shown(c->jwks_url), c->jwks_url, why);
    check_audience(c);
}
