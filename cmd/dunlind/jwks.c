/* cmd/dunlind/jwks.c: see the header. */
#include "cmd/dunlind/jwks.h"

#include "base/alloc.h"
#include "base/assert.h"
#include "base/rate.h"
#include "base/text.h"
#include "base/thread.h"
#include "cmd/dunlind/config/config_token.h"
#include "transport/client/client_http.h"
#include "transport/codec/json.h"
#include "transport/tls/tls_client.h"

#include <sodium.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

enum {
    FRESH_MS = 5 * 60 * 1000,
    AGAIN_MS = 10 * 1000,
    REDIRECTS_MAX = 5,
    SET_MAX = 1 << 20,    /* bytes */
    SEEN_SLOTS = 1 << 16, /* a token that loses its slot has to wait for another fetch */
    BUCKET_SLOTS = 16     /* so that two clients that retry in turn do not evict each other */
};

/* Anybody can send tokens, and providers limit their callers. */
static const struct dun_rate_limit token_fetches = {AGAIN_MS * 1000ull, 3 * AGAIN_MS * 1000ull};

struct seen_token {
    uint64_t hash;
    uint64_t fetch; /* the first to begin after it was seen; 0: the slot is free */
};

struct jwks {
    struct jwks_config c;
    char shown_url[CLIENT_URL_MAX + 1];
    struct client_servers servers; /* of the present request */
    uint32_t redirects;            /* that led to it */
    struct tls_trust *trust;
    uv_loop_t loop;
    uv_thread_t thread;
    uv_timer_t timer;
    uv_async_t wake, stop;
    struct client_http *asking; /* NULL: not now */
    struct dun_buf last;        /* the answer in use */
    struct dun_buf refused;     /* the last answer, if it was unusable */
    bool told;                  /* the log says that it fails */
    char why[CLIENT_URL_MAX + 200];
    struct dun_rate rate;
    uint64_t next_ms; /* of the fetch that nobody asks for */
    uint8_t hash_key[crypto_shorthash_KEYBYTES];

    uv_mutex_t lock;           /* of the rest. Fetches are numbered from 1. */
    uint64_t begun, succeeded; /* the last of each */
    uint64_t wanted, demanded; /* the last that a token waits for; that a reload does */
    struct seen_token *seen;   /* SEEN_SLOTS, in buckets by hash */
};

static void on_timer(uv_timer_t *t);

static void say_failure(struct jwks *j, const char *why)
{
    if (!j->told)
        dun_log(j->c.log, DUN_LOG_ERROR,
                "jwks_failed url=%s why=\"%s\" remedy=\"see whether this host reaches it; %s\"",
                j->shown_url, why,
                j->last.len > 0 ? "the old keys stay in use"
                                : "until then clients with its tokens are asked to come back");
    j->told = true;
}

/* Other programs take the address of the provider's description, so it is often given here. */
static const char *no_set(struct dun_slice body)
{
    if (json_check_type(body, JSON_OBJECT) == DUN_OK &&
        json_find(body, "jwks_uri", &(struct json_member){0}))
        return "the answer only describes the provider; set token.jwks_url to its jwks_uri";
    return "the answer is no JSON Web Key Set with a public key";
}

/* Returns why the answer is no good; NULL: it is. */
static const char *use(struct jwks *j, const struct client_http_result *r)
{
    if (r->e != DUN_OK) return r->why;
    if (r->status != 200) {
        (void)snprintf(j->why, sizeof j->why, "the HTTP status of %s is %d, not 200", r->url,
                       r->status);
        return j->why;
    }
    if (dun_slice_eq(r->body, dun_buf_view(&j->refused)))
        return no_set(r->body); /* and is logged */
    bool same = dun_slice_eq(r->body, dun_buf_view(&j->last));
    j->refused.len = 0;
    if (!same && !j->c.found(j->c.ctx, r->body)) {
        dun_buf_slice(&j->refused, r->body);
        return no_set(r->body);
    }
    if (!same || j->told) dun_log(j->c.log, DUN_LOG_INFO, "jwks_loaded url=%s", j->shown_url);
    j->told = false;
    j->last.len = 0;
    dun_buf_slice(&j->last, r->body);
    return NULL;
}

static void request(struct jwks *j);

/* Returns why the redirect is not followed; NULL: the next request is under way. */
static const char *follow(struct jwks *j, const struct client_http_result *r)
{
    struct client_servers next;
    char url[CLIENT_URL_MAX + 2], shown[CLIENT_URL_MAX / 2];
    (void)snprintf(url, sizeof url, "%.*s", (int)strcspn(r->location, "#"), r->location);
    const char *why = token_url_fault(url, &next);
    if (j->servers.list[0].tls && strncmp(url, "http:", 5) == 0)
        why = "that leads from https to http";
    if (why == NULL && j->redirects == REDIRECTS_MAX) why = "that is one redirect too many";
    if (why != NULL)
        (void)snprintf(j->why, sizeof j->why, "it redirects to %s: %s",
                       dun_text_url(dun_slice_str(url), shown, sizeof shown), why);
    if (why != NULL) return j->why;
    j->servers = next;
    j->redirects++;
    request(j);
    return NULL;
}

static bool is_redirect(const struct client_http_result *r)
{
    return r->e == DUN_OK && r->location[0] != '\0' &&
           ((r->status >= 301 && r->status <= 303) || r->status == 307 || r->status == 308);
}

/* Sets the timer for the next fetch. After a failure, tokens cannot bring that forward. */
static void schedule(struct jwks *j)
{
    uint64_t now_ms = uv_now(&j->loop), wait_ms = j->next_ms > now_ms ? j->next_ms - now_ms : 0;
    if (j->asking != NULL) return;
    uv_mutex_lock(&j->lock);
    bool wanted = j->wanted > j->begun && !j->told, demanded = j->demanded > j->begun;
    uv_mutex_unlock(&j->lock);
    if (demanded || (wanted && dun_rate_take(&j->rate, token_fetches, now_ms * 1000))) {
        j->next_ms = now_ms;
        wait_ms = 0;
    } else if (wanted && wait_ms > 100) {
        wait_ms = 100; /* then the rate is looked at again */
    }
    uv_timer_start(&j->timer, on_timer, wait_ms, 0);
}

static void on_answer(void *ctx, const struct client_http_result *r)
{
    struct jwks *j = ctx;
    j->asking = NULL;
    const char *why = is_redirect(r) ? follow(j, r) : use(j, r);
    if (j->asking != NULL) return;
    if (why != NULL) say_failure(j, why);
    uv_mutex_lock(&j->lock);
    if (why == NULL) j->succeeded = j->begun;
    uv_mutex_unlock(&j->lock);
    j->next_ms = uv_now(&j->loop) + (why == NULL ? FRESH_MS : AGAIN_MS);
    schedule(j);
}

/* A proxy has another loopback address than we, and could change keys that come without TLS. Only a
 * loopback address may serve them so. */
static bool is_proxied(const struct client_server *server)
{
    struct dun_addr addr = {};
    strcpy(addr.host, server->host);
    return !dun_addr_is_loopback(&addr) &&
           (getenv("https_proxy") != NULL || getenv("HTTPS_PROXY") != NULL);
}

/* A cache on the way must not answer for the provider either. */
static void request(struct jwks *j)
{
    const struct client_http_options o = {.servers = &j->servers,
                                          .method = "GET",
                                          .path = "",
                                          .headers = dun_slice_str("Cache-Control: no-cache\r\n"),
                                          .proxied = is_proxied(&j->servers.list[0]),
                                          .body_max = SET_MAX};
    j->servers.list[0].trust = j->trust;
    j->asking = client_http_start(&j->loop, &o, on_answer, j);
}

static void on_timer(uv_timer_t *t)
{
    struct jwks *j = t->data;
    if (uv_now(&j->loop) < j->next_ms) {
        schedule(j);
        return;
    }
    const char *why = token_url_fault(j->c.url, &j->servers);
    DUN_ASSERT(why == NULL);
    j->redirects = 0;
    uv_mutex_lock(&j->lock);
    j->begun++;
    uv_mutex_unlock(&j->lock);
    request(j);
}

static void on_wake(uv_async_t *a)
{
    schedule(a->data);
}

static void on_stop(uv_async_t *a)
{
    struct jwks *j = a->data;
    if (j->asking != NULL) client_http_cancel(j->asking);
    uv_close((uv_handle_t *)&j->timer, NULL);
    uv_close((uv_handle_t *)&j->wake, NULL);
    uv_close((uv_handle_t *)&j->stop, NULL);
}

static void run(void *arg)
{
    struct jwks *j = arg;
    uv_run(&j->loop, UV_RUN_DEFAULT);
}

struct jwks *jwks_start(const struct jwks_config *c)
{
    struct jwks *j = dun_calloc(1, sizeof *j);
    j->c = *c;
    (void)dun_text_url(dun_slice_str(c->url), j->shown_url, sizeof j->shown_url);
    j->trust = tls_trust_create(c->ca_file, "token.jwks_ca_file");
    j->seen = dun_calloc(SEEN_SLOTS, sizeof *j->seen);
    crypto_shorthash_keygen(j->hash_key);
    int e = uv_loop_init(&j->loop);
    DUN_ASSERT(e == 0);
    e = uv_mutex_init(&j->lock);
    DUN_ASSERT(e == 0);
    uv_timer_init(&j->loop, &j->timer);
    uv_async_init(&j->loop, &j->wake, on_wake);
    uv_async_init(&j->loop, &j->stop, on_stop);
    j->timer.data = j->wake.data = j->stop.data = j;
    uv_timer_start(&j->timer, on_timer, 0, 0);
    dun_thread_require(uv_thread_create(&j->thread, run, j), "fetching token keys");
    return j;
}

void jwks_fetch_now(struct jwks *j)
{
    uv_mutex_lock(&j->lock);
    j->demanded = j->begun + 1;
    uv_mutex_unlock(&j->lock);
    uv_async_send(&j->wake);
}

/* Under the lock. A token that is new takes a free slot of its bucket, or else the oldest. */
static const struct seen_token *find_or_add_token(struct jwks *j, uint64_t hash)
{
    struct seen_token *bucket = &j->seen[hash % (SEEN_SLOTS / BUCKET_SLOTS) * BUCKET_SLOTS];
    struct seen_token *oldest = bucket;
    for (struct seen_token *seen = bucket; seen < bucket + BUCKET_SLOTS; seen++) {
        if (seen->fetch != 0 && seen->hash == hash) return seen;
        if (seen->fetch < oldest->fetch) oldest = seen;
    }
    *oldest = (struct seen_token){hash, j->begun + 1};
    return oldest;
}

/* The token stands for its key: a `kid` may be missing, or may have been given to a new key. */
bool jwks_fetched_since(struct jwks *j, struct dun_slice token)
{
    uint64_t hash;
    _Static_assert(sizeof hash == crypto_shorthash_BYTES, "a hash is one number");
    crypto_shorthash((uint8_t *)&hash, token.data, token.len, j->hash_key);
    uv_mutex_lock(&j->lock);
    const struct seen_token *seen = find_or_add_token(j, hash);
    bool fetched = seen->fetch <= j->succeeded, news = seen->fetch > j->wanted;
    if (news) j->wanted = seen->fetch;
    uv_mutex_unlock(&j->lock);
    if (news) uv_async_send(&j->wake);
    return fetched;
}

void jwks_stop(struct jwks *j)
{
    if (j == NULL) return;
    uv_async_send(&j->stop);
    uv_thread_join(&j->thread);
    int e = uv_loop_close(&j->loop);
    DUN_ASSERT(e == 0);
    uv_mutex_destroy(&j->lock);
    dun_buf_deinit(&j->last);
    dun_buf_deinit(&j->refused);
    tls_trust_destroy(j->trust);
    dun_free(j->seen);
    dun_free(j);
}
