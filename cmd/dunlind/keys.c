/* cmd/dunlind/keys.c: see the header. */
#include "cmd/dunlind/keys.h"

#include "base/alloc.h"
#include "base/text.h"
#include "cmd/dunlind/config/config_tls.h"
#include "cmd/dunlind/fingerprint.h"
#include "cmd/dunlind/jwks.h"
#include "transport/client/client_servers.h"

#include <stdio.h>

static void set_jwks(struct keys *k, struct jwks *j)
{
    pthread_mutex_lock(&k->jwks_lock);
    k->jwks = j;
    pthread_mutex_unlock(&k->jwks_lock);
}

/* A worker asks, perhaps before jwks.c has begun or after it has ended. The version is read last,
 * because the fetch that has ended may have brought keys that have not reached the worker. */
static bool key_may_come(void *ctx, struct dun_slice token, uint64_t set_version)
{
    struct keys *k = ctx;
    pthread_mutex_lock(&k->jwks_lock);
    bool fetched = k->jwks != NULL && jwks_fetched_since(k->jwks, token);
    pthread_mutex_unlock(&k->jwks_lock);
    return !fetched || set_version != atomic_load(&k->set_version);
}

static void on_refused(void *ctx, const struct jwt_refusal *refusal)
{
    struct keys *k = ctx;
    token_log_refusal(&k->refusals, refusal, k->log);
}

/* Under settings_lock. Those of the set are used beside those of the configuration. */
static void apply_settings(struct keys *k, const struct config *c)
{
    struct loop_config lc;
    struct hub_options *o = &lc.session;
    const struct jwt_keyring *set = &k->key_set;
    k->wire(k->ctx, c, &lc);
    uint32_t room = JWT_KEYS_MAX - o->token_key_count;
    o->fetched_key_count = set->count < room ? set->count : room;
    for (uint32_t i = 0; i < o->fetched_key_count; i++)
        o->token_keys[o->token_key_count++] = set->keys[i];
    if (set->count + set->overflow > room)
        dun_log(k->log, DUN_LOG_ERROR,
                "jwks_too_long keys=%u used=%u why=\"a peer takes %d keys\" remedy=\"remove old "
                "ones\"",
                set->count + set->overflow, room, JWT_KEYS_MAX);
    fingerprint_credentials(c, o, &lc.credentials);
    loop_reload(k->loop, &lc);
}

static const char *shown_url(const struct keys *k, char out[CLIENT_URL_MAX + 1])
{
    return dun_text_url(dun_slice_str(k->reloader.running->jwks_url), out, CLIENT_URL_MAX + 1);
}

static void log_left_out(void *ctx, const char *which, const char *why, bool routine)
{
    const struct keys *k = ctx;
    char url[CLIENT_URL_MAX + 1];
    dun_log(k->log, routine ? DUN_LOG_INFO : DUN_LOG_WARN,
            "jwks_key_unused url=%s why=\"%s is left out: %s\" remedy=\"if it signs your tokens, "
            "publish another key\"",
            shown_url(k, url), which, why);
}

/* The thread of jwks.c. */
static bool on_key_set(void *ctx, struct dun_slice json)
{
    struct keys *k = ctx;
    struct jwt_keyring set = {0};
    char url[CLIENT_URL_MAX + 1];
    dun_err e = jwt_keyring_add_set(&set, json, (struct jwt_key_report){log_left_out, k});
    /* Before its first key a provider has nothing to withdraw; it is still starting. */
    if (e != DUN_OK || (set.count == 0 && atomic_load(&k->set_version) == 0)) return false;
    if (set.count == 0)
        dun_log(k->log, DUN_LOG_WARN,
                "jwks_empty url=%s why=\"the provider has withdrawn its keys, so its tokens are "
                "refused\" remedy=\"publish a signing key there\"",
                shown_url(k, url));
    pthread_mutex_lock(&k->settings_lock);
    jwt_keyring_deinit(&k->key_set);
    k->key_set = set;
    atomic_fetch_add(&k->set_version, 1);
    apply_settings(k, reload_in_use(&k->reloader));
    pthread_mutex_unlock(&k->settings_lock);
    return true;
}

/* The files may have changed though the configuration has not. */
static void load_certificates(struct keys *k, const struct config *c)
{
    char why[512];
    if (k->tls == NULL || c->tls_certs.count == 0) return;
    k->certificates_refused = tls_load(c, k->tls, false, why, sizeof why) != DUN_OK;
    if (k->certificates_refused)
        dun_log(k->log, DUN_LOG_ERROR,
                "certificates_refused why=\"%s\" remedy=\"correct the files; "
                "the old certificates stay in use\"",
                why);
}

void keys_init(struct keys *k, const struct config *c, const struct dun_log *log, keys_wire wire,
               void *ctx)
{
    *k = (struct keys){.reloader = {.running = c}, .log = log, .wire = wire, .ctx = ctx};
    pthread_mutex_init(&k->settings_lock, NULL);
    pthread_mutex_init(&k->jwks_lock, NULL);
    token_log_init(&k->refusals);
}

struct hub_token_ops keys_token_ops(struct keys *k)
{
    return (struct hub_token_ops){.key_may_come =
                                      k->reloader.running->jwks_url != NULL ? key_may_come : NULL,
                                  .refused = on_refused,
                                  .ctx = k,
                                  .set_version = atomic_load(&k->set_version)};
}

void keys_start(struct keys *k, struct loop *loop, struct link *link, struct tls_server *tls)
{
    const char *url = k->reloader.running->jwks_url;
    k->loop = loop;
    k->link = link;
    k->tls = tls;
    const struct jwks_config c = {url, k->log, k, on_key_set, k->reloader.running->jwks_ca_file};
    if (url != NULL) set_jwks(k, jwks_start(&c));
}

/* Takes @c. */
static void put_in_use(struct keys *k, struct config *c)
{
    struct config *taken = c;
    pthread_mutex_lock(&k->settings_lock);
    reload_commit(&k->reloader, &taken);
    apply_settings(k, c);
    pthread_mutex_unlock(&k->settings_lock);
    dun_err e = link_set_keys(k->link, c->keys, c->key_count);
    (void)e; /* it fails only for a link without keys, which stays so */
}

const struct config *keys_reload(struct keys *k, const struct config *next)
{
    struct config *c = reload_prepare(&k->reloader, next, k->log);
    if (c == NULL) return NULL;
    put_in_use(k, c);
    load_certificates(k, c);
    if (k->jwks != NULL) jwks_fetch_now(k->jwks); /* the operator may be reacting to a leaked key */
    return c;
}

bool keys_renew(void *ctx, const struct renew_files *changed, char why[CONFIG_WHY_MAX])
{
    struct keys *k = ctx;
    struct config *c = dun_calloc(1, sizeof *c);
    config_init(c);
    config_renew(reload_in_use(&k->reloader), changed, c);
    bool good = c->fault_count == 0;
    if (!good) {
        struct dun_slice faults = dun_buf_view(&c->faults), first = dun_slice_take(&faults, '\n');
        (void)snprintf(why, CONFIG_WHY_MAX, "%.*s", (int)first.len, (const char *)first.data);
    } else if (changed->at[0].kind == RENEW_TLS) {
        /* Nobody has asked for these files, so their chain waits until it is valid. */
        good = tls_load(c, k->tls, true, why, CONFIG_WHY_MAX) == DUN_OK;
    }
    if (good) {
        reload_log_warnings(c, k->log);
        put_in_use(k, c);
    } else {
        config_deinit(c);
        dun_free(c);
    }
    return good;
}

void keys_stop(struct keys *k)
{
    struct jwks *j = k->jwks;
    set_jwks(k, NULL);
    jwks_stop(j);
}

void keys_deinit(struct keys *k)
{
    reload_deinit(&k->reloader);
    jwt_keyring_deinit(&k->key_set);
    token_log_deinit(&k->refusals);
    pthread_mutex_destroy(&k->settings_lock);
    pthread_mutex_destroy(&k->jwks_lock);
}
