/* transport/hub/access/signers.c: see the header. */
#include "transport/hub/access/signers.h"

#include "base/alloc.h"

enum {
    SHARED = UINT8_MAX, /* the number of (3) */
    CLAIMS_MAX = 2048,  /* bytes of an issuer and an audience */
    FORMER_MS = 10 * 60 * 1000,
    KEY_OF_PROVIDER = JWT_KEYS_MAX,
    KEY_GONE
};

struct signer {
    struct dun_blob *issuer, *audience; /* as in struct jwt_claims */
    uint8_t key;                        /* an index of token_keys, or KEY_OF_PROVIDER */
    bool is_withdrawn;
};

struct former_policy {
    struct jwt_key keys[JWT_KEYS_MAX];
    uint32_t key_count;
    char *issuer, *audience;
    uint64_t until_ms;
};

struct signers {
    struct signer at[SHARED + 1]; /* by number */
    uint32_t last;                /* the highest number below SHARED that was given out */
    struct former_policy former;
};

static struct signers *signers_of(struct hub *h)
{
    if (h->signers == NULL) h->signers = dun_calloc(1, sizeof *h->signers);
    return h->signers;
}

static uint8_t key_number(const struct hub_options *o, size_t index)
{
    return index < o->token_key_count - o->fetched_key_count ? (uint8_t)index : KEY_OF_PROVIDER;
}

uint8_t signers_add(struct hub *h, const struct jwt_claims *claims)
{
    struct signers *all = signers_of(h);
    uint8_t key = key_number(h->options, claims->key_index);
    uint32_t vacant = all->last + 1;
    for (uint32_t n = 1; n <= all->last; n++) {
        const struct signer *s = &all->at[n];
        if (s->is_withdrawn && !h->sessions.is_reviewing) vacant = n;
        if (!s->is_withdrawn && s->key == key &&
            dun_slice_eq(dun_blob_text(s->issuer), claims->iss) &&
            dun_slice_eq(dun_blob_text(s->audience), claims->aud))
            return (uint8_t)n;
    }
    if (vacant == SHARED || claims->iss.len + claims->aud.len > CLAIMS_MAX) {
        all->at[SHARED].is_withdrawn &= h->sessions.is_reviewing;
        return SHARED;
    }
    struct signer *s = &all->at[vacant];
    if (vacant > all->last) all->last = vacant;
    dun_blob_set(&s->issuer, claims->iss);
    dun_blob_set(&s->audience, claims->aud);
    s->key = key;
    s->is_withdrawn = false;
    return (uint8_t)vacant;
}

bool signers_is_withdrawn(const struct hub *h, uint8_t number)
{
    return number != 0 && h->signers->at[number].is_withdrawn;
}

bool signers_former_policy(const struct hub *h, struct jwt_policy *policy)
{
    if (h->signers == NULL || h->now_ms >= h->signers->former.until_ms) return false;
    const struct former_policy *f = &h->signers->former;
    policy->keys = f->keys;
    policy->key_count = f->key_count;
    policy->issuer = f->issuer;
    policy->audience = f->audience;
    return true;
}

/* ---- a reload ---- */

static void forget_policy(struct former_policy *f)
{
    for (uint32_t i = 0; i < f->key_count; i++)
        jwt_key_free(&f->keys[i]);
    dun_free(f->issuer);
    dun_free(f->audience);
}

static void keep_policy(struct hub *h)
{
    const struct hub_options *o = h->options;
    struct former_policy *f = &signers_of(h)->former;
    forget_policy(f);
    f->key_count = o->token_key_count;
    for (uint32_t i = 0; i < f->key_count; i++)
        f->keys[i] = jwt_key_copy(&o->token_keys[i]);
    f->issuer = o->issuer == NULL ? NULL : dun_strdup(o->issuer);
    f->audience = o->audience == NULL ? NULL : dun_strdup(o->audience);
    f->until_ms = h->now_ms + FORMER_MS;
}

static uint8_t find_key(const struct hub_options *o, const struct jwt_key *key)
{
    for (uint32_t i = 0; i < o->token_key_count; i++)
        if (jwt_key_equal(&o->token_keys[i], key)) return key_number(o, i);
    return KEY_GONE;
}

static bool is_new_demand(const char *next, const char *before)
{
    return next != NULL && (before == NULL || strcmp(next, before) != 0);
}

static bool meets_demands(const struct signer *s, const struct hub_options *o)
{
    return (o->issuer == NULL || dun_slice_is(dun_blob_text(s->issuer), o->issuer)) &&
           (o->audience == NULL || jwt_has_audience(dun_blob_text(s->audience), o->audience));
}

void signers_reload(struct hub *h, const struct hub_options *next)
{
    const struct hub_options *o = h->options;
    struct signers *all = signers_of(h);
    uint8_t moved_to[KEY_OF_PROVIDER + 1] = {[KEY_OF_PROVIDER] = KEY_OF_PROVIDER};
    bool withdraws =
        is_new_demand(next->issuer, o->issuer) || is_new_demand(next->audience, o->audience);
    for (uint32_t i = 0; key_number(o, i) != KEY_OF_PROVIDER; i++) {
        moved_to[i] = find_key(next, &o->token_keys[i]);
        withdraws |= moved_to[i] == KEY_GONE;
    }
    for (struct signer *s = &all->at[1]; s <= &all->at[all->last]; s++) {
        if (s->is_withdrawn) continue;
        s->key = moved_to[s->key];
        s->is_withdrawn = s->key == KEY_GONE || !meets_demands(s, next);
    }
    all->at[SHARED].is_withdrawn |= withdraws;
    if (withdraws) keep_policy(h);
}

void signers_deinit(struct hub *h)
{
    if (h->signers == NULL) return;
    for (uint32_t n = 1; n <= h->signers->last; n++) {
        dun_blob_unref(h->signers->at[n].issuer);
        dun_blob_unref(h->signers->at[n].audience);
    }
    forget_policy(&h->signers->former);
    dun_free(h->signers);
}
