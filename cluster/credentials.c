/* cluster/credentials.c: see the header. */
#include "cluster/credentials.h"

#include "base/assert.h"

#include <stddef.h>
#include <string.h>

enum { HEAD_BYTES = offsetof(struct fingerprints, at) };
_Static_assert(1 + sizeof(struct fingerprints) == CREDENTIALS_BYTES_MAX,
               "the struct has only bytes and no padding, so it is its own encoding");

void fingerprints_add(struct fingerprints *f, enum credential kind, const uint8_t print[2])
{
    uint8_t count = f->ends[CREDENTIAL_NONE - 1];
    DUN_ASSERT(count < FINGERPRINTS_MAX);
    DUN_ASSERT(f->ends[kind] == count);
    memcpy(f->at[count], print, sizeof f->at[0]);
    for (uint32_t k = kind; k < CREDENTIAL_NONE; k++)
        f->ends[k]++;
}

const char *credential_setting(enum credential kind)
{
    static const char *const settings[CREDENTIAL_NONE] = {
        [CREDENTIAL_HMAC] = "token.hmac_secret",
        [CREDENTIAL_PUBLIC_KEY] = "token.public_keys or token.jwks_file",
        [CREDENTIAL_JWKS_URL] = "token.jwks_url",
        [CREDENTIAL_FETCHED_KEY] = "token.jwks_url",
        [CREDENTIAL_ISSUER] = "token.issuer",
        [CREDENTIAL_AUDIENCE] = "token.audience",
        [CREDENTIAL_API_KEY] = "api.key or api.keys",
        [CREDENTIAL_BACKEND] = "backend.connect_url",
        [CREDENTIAL_ANONYMOUS] = "client.insecure or allow_anonymous_connect_without_token",
        [CREDENTIAL_OPEN_API] = "client.insecure"};
    DUN_ASSERT(kind < CREDENTIAL_NONE);
    return settings[kind];
}

/* ---- encoding ---- */

static size_t used_bytes(const struct fingerprints *f)
{
    return HEAD_BYTES + f->ends[CREDENTIAL_NONE - 1] * sizeof f->at[0];
}

size_t credentials_encode(const struct credentials *c, size_t room,
                          uint8_t out[CREDENTIALS_BYTES_MAX])
{
    size_t len = used_bytes(&c->under[0]);
    DUN_ASSERT(room >= 1);
    out[0] = c->cluster_keys;
    if (c->count == 0 || 1 + len > room) return 1;
    memcpy(out + 1, &c->under[0], len);
    return 1 + len;
}

static uint32_t first_of(const struct fingerprints *f, enum credential kind)
{
    return kind == 0 ? 0 : f->ends[kind - 1];
}

void credentials_decode(struct dun_slice bytes, struct credentials *out)
{
    struct fingerprints *f = &out->under[0];
    *out = (struct credentials){.cluster_keys = bytes.len == 0 ? 0 : bytes.data[0]};
    if (bytes.len <= HEAD_BYTES || bytes.len > CREDENTIALS_BYTES_MAX) return;
    memcpy(f, bytes.data + 1, bytes.len - 1);
    for (enum credential kind = 0; kind < CREDENTIAL_NONE; kind++)
        if (f->ends[kind] < first_of(f, kind)) return;
    out->count = 1 + used_bytes(f) == bytes.len;
}

/* ---- comparing ---- */

/* The fingerprints of two peers under the same cluster key. */
struct pair {
    const struct fingerprints *peer, *model;
};

static bool find_pair(const struct credentials *peer, const struct credentials *model,
                      struct pair *out)
{
    for (uint32_t i = 0; i < peer->count; i++)
        for (uint32_t k = 0; k < model->count; k++) {
            *out = (struct pair){&peer->under[i], &model->under[k]};
            if (memcmp(out->peer->key_id, out->model->key_id, sizeof out->peer->key_id) == 0)
                return true;
        }
    return false;
}

bool credentials_comparable(const struct credentials *a, const struct credentials *b)
{
    struct pair p;
    return find_pair(a, b, &p);
}

static bool has_kind(const struct fingerprints *f, enum credential kind)
{
    return f->ends[kind] > first_of(f, kind);
}

static bool has_print(const struct fingerprints *f, enum credential kind, const uint8_t print[2])
{
    for (uint32_t i = first_of(f, kind); i < f->ends[kind]; i++)
        if (memcmp(f->at[i], print, sizeof f->at[0]) == 0) return true;
    return false;
}

/* A public key verifies the same tokens whether it was configured or fetched. */
static bool accepts_print(const struct fingerprints *f, enum credential kind,
                          const uint8_t print[2])
{
    if (kind != CREDENTIAL_PUBLIC_KEY && kind != CREDENTIAL_FETCHED_KEY)
        return has_print(f, kind, print);
    return has_print(f, CREDENTIAL_PUBLIC_KEY, print) ||
           has_print(f, CREDENTIAL_FETCHED_KEY, print);
}

static uint32_t count_accepted(struct pair p, enum credential kind)
{
    uint32_t count = 0;
    for (uint32_t i = first_of(p.model, kind); i < p.model->ends[kind]; i++)
        count += accepts_print(p.peer, kind, p.model->at[i]);
    return count;
}

static bool accepts_all(struct pair p, enum credential kind)
{
    return count_accepted(p, kind) == p.model->ends[kind] - first_of(p.model, kind);
}

static bool admits_clients(const struct fingerprints *f)
{
    return has_kind(f, CREDENTIAL_HMAC) || has_kind(f, CREDENTIAL_PUBLIC_KEY) ||
           has_kind(f, CREDENTIAL_JWKS_URL) || has_kind(f, CREDENTIAL_BACKEND) ||
           has_kind(f, CREDENTIAL_ANONYMOUS);
}

/* Returns false if the peer need not be like the model in @kind. */
static bool is_required(struct pair p, enum credential kind)
{
    /* Peers fetch at different times, and the provider's outage must not become ours. */
    if (kind == CREDENTIAL_FETCHED_KEY || kind == CREDENTIAL_OPEN_API) return false;
    if (!has_kind(p.model, kind)) return false;
    /* Another address may be a mirror. Only the fetched keys can show that it is none. */
    if (kind == CREDENTIAL_JWKS_URL)
        return has_kind(p.model, CREDENTIAL_FETCHED_KEY)
                   ? count_accepted(p, CREDENTIAL_FETCHED_KEY) == 0
                   : !has_kind(p.peer, kind);
    /* Voters that take no clients may serve the API alone, behind edges that serve only clients. */
    if (kind == CREDENTIAL_API_KEY)
        return has_kind(p.peer, kind) || admits_clients(p.model) || !admits_clients(p.peer);
    return true;
}

static bool refuses_kind(struct pair p, enum credential kind)
{
    if (!is_required(p, kind) || count_accepted(p, kind) != 0) return false;
    /* A peer that does not check a claim accepts every value of it. */
    if (kind == CREDENTIAL_ISSUER || kind == CREDENTIAL_AUDIENCE) return has_kind(p.peer, kind);
    if (kind == CREDENTIAL_API_KEY) return !has_kind(p.peer, CREDENTIAL_OPEN_API);
    /* A public edge may demand a token where the voters do not. */
    return kind != CREDENTIAL_ANONYMOUS || !admits_clients(p.peer);
}

static bool lacks_kind(struct pair p, enum credential kind)
{
    bool has_any = kind == CREDENTIAL_API_KEY ? has_kind(p.peer, kind) : admits_clients(p.peer);
    return !has_any && refuses_kind(p, kind);
}

static bool differs_in_kind(struct pair p, enum credential kind)
{
    return is_required(p, kind) &&
           !(accepts_all(p, kind) && accepts_all((struct pair){p.model, p.peer}, kind));
}

static enum credential find_kind(const struct credentials *peer, const struct credentials *model,
                                 bool (*matches)(struct pair, enum credential))
{
    struct pair p;
    enum credential kind = 0;
    if (!find_pair(peer, model, &p)) return CREDENTIAL_NONE;
    while (kind < CREDENTIAL_NONE && !matches(p, kind))
        kind++;
    return kind;
}

enum credential credentials_refused(const struct credentials *peer, const struct credentials *voter)
{
    return find_kind(peer, voter, refuses_kind);
}

enum credential credentials_absent(const struct credentials *peer, const struct credentials *voter)
{
    return find_kind(peer, voter, lacks_kind);
}

enum credential credentials_unequal(const struct credentials *peer, const struct credentials *model)
{
    return find_kind(peer, model, differs_in_kind);
}
