/* cmd/dunlind/fingerprint.c: see the header. */
#include "cmd/dunlind/fingerprint.h"

#include "base/assert.h"
#include "transport/protocol/api/api.h"

#include <sodium.h>

_Static_assert((int)CONFIG_KEYS_MAX <= (int)CREDENTIALS_KEYS_MAX, "each cluster key has a set");
_Static_assert(JWT_KEYS_MAX + HUB_SCOPED_KEYS_MAX + CREDENTIAL_NONE <= FINGERPRINTS_MAX,
               "all keys fit, and one value of every other kind");

/* Peers without a cluster key share one host and hide nothing from it. They hash under zeros. */
static void keyed_hash(const struct config *c, uint32_t key, struct dun_slice value,
                       uint8_t out[crypto_generichash_BYTES_MIN])
{
    static const uint8_t no_key[CONFIG_KEY_BYTES];
    uint8_t subkey[crypto_generichash_KEYBYTES];
    crypto_kdf_derive_from_key(subkey, sizeof subkey, 1, "dunprint",
                               c->key_count == 0 ? no_key : c->keys[key]);
    crypto_generichash(out, crypto_generichash_BYTES_MIN, value.data, value.len, subkey,
                       sizeof subkey);
    sodium_memzero(subkey, sizeof subkey);
}

static void add_value(const struct config *c, enum credential kind, struct dun_slice value,
                      struct credentials *out)
{
    uint8_t hash[crypto_generichash_BYTES_MIN];
    for (uint32_t key = 0; key < out->count && value.len != 0; key++) {
        keyed_hash(c, key, value, hash);
        fingerprints_add(&out->under[key], kind, hash);
    }
}

static void add_text(const struct config *c, enum credential kind, const char *text,
                     struct credentials *out)
{
    if (text != NULL) add_value(c, kind, dun_slice_str(text), out);
}

static void add_public_key(const struct config *c, enum credential kind, const struct jwt_key *key,
                           struct credentials *out)
{
    struct dun_buf der = {0};
    jwt_key_write_public(key, &der);
    add_value(c, kind, dun_buf_view(&der), out);
    dun_buf_deinit(&der);
}

void fingerprint_credentials(const struct config *c, const struct hub_options *o,
                             struct credentials *out)
{
    DUN_ASSERT(c->token_keys.count <= o->token_key_count);
    *out = (struct credentials){.cluster_keys = (uint8_t)c->key_count};
    if (c->own_credentials) return;
    out->count = c->key_count == 0 ? 1 : out->cluster_keys;
    for (uint32_t key = 0; key < out->count; key++) {
        uint8_t hash[crypto_generichash_BYTES_MIN];
        keyed_hash(c, key, dun_slice_str(""), hash);
        memcpy(out->under[key].key_id, hash, sizeof out->under[key].key_id);
    }
    for (uint32_t i = 0; i < c->token_keys.count; i++)
        add_value(c, CREDENTIAL_HMAC, o->token_keys[i].secret, out);
    for (uint32_t i = 0; i < c->token_keys.count; i++)
        add_public_key(c, CREDENTIAL_PUBLIC_KEY, &o->token_keys[i], out);
    add_text(c, CREDENTIAL_JWKS_URL, c->jwks_url, out);
    for (uint32_t i = c->token_keys.count; i < o->token_key_count; i++)
        add_public_key(c, CREDENTIAL_FETCHED_KEY, &o->token_keys[i], out);
    add_text(c, CREDENTIAL_ISSUER, o->issuer, out);
    add_text(c, CREDENTIAL_AUDIENCE, o->audience, out);
    add_text(c, CREDENTIAL_API_KEY, o->api_key, out);
    for (uint32_t i = 0; i < o->scoped_key_count; i++)
        add_text(c, CREDENTIAL_API_KEY, o->scoped_keys[i].secret, out);
    /* Each peer may have a backend of its own, so the address is not compared. */
    if (o->backend.urls[BACKEND_CONNECT] != NULL) add_text(c, CREDENTIAL_BACKEND, "set", out);
    if (o->insecure || o->anonymous_without_token) add_text(c, CREDENTIAL_ANONYMOUS, "set", out);
    if (proto_api_is_open(o)) add_text(c, CREDENTIAL_OPEN_API, "set", out);
}
