/* cmd/dunlind/main.c: one peer: wiring and signals. */
#include "base/alloc.h"
#include "base/assert.h"
#include "base/clock.h"
#include "base/heap.h"
#include "base/log_encoder.h"
#include "base/std_fds.h"
#include "base/terminal.h"
#include "base/text.h"
#include "cmd/dunlind/config/config.h"
#include "cmd/dunlind/config/config_api.h"
#include "cmd/dunlind/config/config_backend.h"
#include "cmd/dunlind/config/config_hash.h"
#include "cmd/dunlind/config/config_listen.h"
#include "cmd/dunlind/config/config_mqtt.h"
#include "cmd/dunlind/config/config_resources.h"
#include "cmd/dunlind/config/config_tls.h"
#include "cmd/dunlind/config/config_token.h"
#include "cmd/dunlind/config/config_voters.h"
#include "cmd/dunlind/config/reload.h"
#include "cmd/dunlind/feed.h"
#include "cmd/dunlind/fingerprint.h"
#include "cmd/dunlind/keys.h"
#include "cmd/dunlind/library_threads.h"
#include "cmd/dunlind/notify.h"
#include "cmd/dunlind/options.h"
#include "cmd/dunlind/renewal.h"
#include "cmd/dunlind/seek.h"
#include "transport/disk/directory.h"
#include "transport/link/link.h"
#include "transport/link/link_host.h"
#include "transport/loop/loop.h"
#include "transport/protocol/mqtt/mqtt.h"
#include "transport/protocol/mqtt/users.h"
#include "transport/protocol/route.h"

#include <signal.h>
#include <sodium.h>
#include <stdatomic.h>
#include <stdio.h>
#include <sys/random.h>
#include <unistd.h>

_Static_assert((int)CONFIG_WORKERS_MAX <= (int)LOOP_WORKERS_MAX, "the loop can run them all");
_Static_assert(CONFIG_LISTEN_MAX + 4 <= LOOP_LISTENERS_MAX, "one for balancers, three for MQTT");
_Static_assert(sizeof(DUN_VERSION "+" DUN_GIT_COMMIT) <= DUN_NAME_MAX + 1,
               "peers refuse gossip metadata with a longer version");

struct app {
    struct config config;
    const struct command_line *line;
    struct dun_cgroup_limits available; /* at the start */
    struct dun_log log;
    atomic_int log_level; /* the log's own one is copied, so it cannot change */
    struct loop *loop;
    struct link *link;
    struct feed feed;
    struct tls_server *tls; /* NULL: clients speak plain HTTP */
    struct keys keys;
    struct renewal renewal;
    struct seeker seeker;
    struct notify notify;
    struct loop_seeds first; /* addresses at the start; the seeker changes its own */
};

static void on_log(void *ctx, enum dun_log_level level, const char *line)
{
    if ((int)level >= atomic_load(&((struct app *)ctx)->log_level))
        dun_log_stderr.write(dun_log_stderr.ctx, level, line);
}

static void on_name_taken(void *ctx, const char *addr)
{
    struct app *a = ctx;
    dun_log(&a->log, DUN_LOG_ERROR,
            "name_taken name=%s at=%s why=\"a live peer there has this name\" remedy=\"if it "
            "replaced this one, leave this one off; else correct join, or give each peer its own "
            "--name\"",
            a->config.name, addr);
    _exit(EXIT_CONFIG); /* nothing of ours may go on beside the other */
}

/* ---- running ---- */

static void print_message(const char *prefix, struct dun_slice text)
{
    char line[DUN_LOG_ENCODED_MAX];
    (void)dun_text_escape(&text, DUN_TEXT_LINES, line, sizeof line);
    fprintf(stderr, "dunlind: %s%s\n", prefix, line);
}

static void report_error(const char *event, struct dun_slice why)
{
    if (dun_log_is_encoded())
        dun_log(&dun_log_stderr, DUN_LOG_ERROR, "%s why=\"%.*s\"", event, (int)why.len,
                (const char *)why.data);
    else
        print_message("", why);
}

static int fail(dun_err e, const char *why)
{
    report_error("fatal", dun_slice_str(why));
    return e == DUN_E_IN_USE || e == DUN_E_IO ? EXIT_BIND : EXIT_CONFIG;
}

/* Is this listener, which asks for no password, to stay on IPv4? Only a default does. */
static bool stays_on_v4(const struct config *c, const char *key)
{
    return config_source_of(c, key)->from.len == 0 && !link_host_needs_v6();
}

static void add_mqtt_listeners(const struct app *a, const struct config *c, struct loop_config *lc)
{
    const char *plain = config_mqtt_listen(c);
    if (plain != NULL && c->insecure && stays_on_v4(c, "mqtt.listen")) plain = "0.0.0.0:1883";
    const struct loop_listener all[] = {
        {.key = "mqtt.listen", .addr = plain, .stream = &stream_tcp},
        {.key = "mqtt.tls_listen", .addr = c->mqtt.tls_listen, .stream = &stream_tls},
        {.key = "mqtt.proxy_protocol",
         .addr = c->mqtt.proxied,
         .stream = c->mqtt.tls_listen != NULL ? &stream_tls : &stream_tcp,
         .proxied = true}};
    for (size_t i = 0; i < DUN_COUNT(all); i++) {
        struct loop_listener l = all[i];
        l.carrier = a->tls != NULL ? tls_server_listener(a->tls, TLS_MQTT) : NULL;
        l.protocol = &protocol_mqtt;
        l.metrics = METRICS_NONE;
        l.first_s = MQTT_LOGIN_WAIT_S;
        if (l.addr != NULL) lc->listeners[lc->listener_count++] = l;
    }
}

static void add_listeners(const struct app *a, const struct config *c, struct loop_config *lc)
{
    struct loop_listener client = {
        .stream = a->tls != NULL ? &stream_tls : &stream_tcp,
        .carrier = a->tls != NULL ? tls_server_listener(a->tls, TLS_CLIENT) : NULL,
        .protocol = &protocol_http,
        .metrics = (enum metrics_access)c->client_metrics, /* its words are in that order */
        /* Only after its handshake does a device on a slow link show that it wants /mqtt. */
        .first_s = a->tls != NULL && c->mqtt.namespace != NULL ? MQTT_LOGIN_WAIT_S : 0};
    for (uint32_t i = 0; i < c->client_listen.count; i++) {
        client.addr = c->client_listen.at[i];
        lc->listeners[lc->listener_count++] = client;
    }
    if (c->insecure && stays_on_v4(c, "client.listen")) lc->listeners[0].addr = "0.0.0.0:8000";
    client.addr = c->client_proxied;
    client.key = "client.proxy_protocol";
    client.proxied = true;
    if (client.addr != NULL) lc->listeners[lc->listener_count++] = client;
    add_mqtt_listeners(a, c, lc);
    if (strcmp(c->admin_listen, CONFIG_NONE) != 0)
        lc->admin = (struct loop_listener){.addr = c->admin_listen,
                                           .stream = &stream_tcp,
                                           .protocol = &protocol_admin,
                                           .key = "admin.listen"};
    if (lc->admin.addr != NULL && stays_on_v4(c, "admin.listen")) lc->admin.addr = "0.0.0.0:7948";
    lc->admin_optional = listen_admin_is_default(c);
}

static void loop_config_of(void *ctx, const struct config *c, struct loop_config *lc)
{
    struct app *a = ctx;
    struct hub_options *o = &lc->session;
    *lc = (struct loop_config){.workers = resources_workers(c, a->available),
                               .assign_by_ip = strcmp(c->assign, "ip") == 0,
                               .max_per_address = (uint32_t)c->max_per_address,
                               .connects_per_address = (uint32_t)c->connects_per_address,
                               .connection_limit = (uint32_t)c->connection_limit,
                               .drain_ms = c->drain_ms,
                               .max_per_user = (uint32_t)c->max_per_user,
                               .connects_per_user = (uint32_t)c->connects_per_user,
                               .trusted = c->nets,
                               .trusted_count = c->trusted.count,
                               .namespaces_hash = config_namespaces_hash(c),
                               .wants_together = c->primaries != 0,
                               .group_count = DUN_GROUPS_DEFAULT,
                               .store_memory = c->max_memory,
                               .state_memory = c->state_memory,
                               .store_dir = c->store_dir,
                               .store_sync_always = c->store_sync == 0,
                               .store_restored = a->line->restored,
                               .feeds = feed_hub(&a->feed),
                               .routes = a->feed.routes_seam,
                               .tls = a->tls,
                               .log = &a->log,
                               .ctx = a,
                               .name_taken = on_name_taken};
    add_listeners(a, c, lc);
    o->name = c->name;
    o->version = "dunlin " DUN_VERSION;
    o->commit = DUN_GIT_COMMIT;
    o->compression = c->compression;
    o->insecure = c->insecure;
    o->edge_required = c->edge_required;
    o->anonymous_without_token = c->anonymous_without_token;
    o->no_anonymous_tokens = c->no_anonymous_tokens;
    o->single_connection = c->single_connection;
    o->server_time = c->server_time;
    o->logs_refusals = c->log_level == DUN_LOG_DEBUG;
    o->path_prefix = c->path_prefix;
    o->idle_s = (uint32_t)((c->idle_timeout_ms + 999) / 1000);
    o->forwarded_header = c->forwarded_header;
    o->channel_limit = (uint32_t)c->channel_limit;
    if (c->personal_channels)
        o->personal_namespace = c->personal_namespace == NULL ? "" : c->personal_namespace;
    o->ping_s = (uint32_t)(c->ping_ms / 1000);
    o->ping_s_min = (uint32_t)(c->ping_ms_min / 1000);
    o->max_inflight = (uint32_t)c->max_inflight;
    o->ping_budget = (uint32_t)c->ping_budget;
    o->pong_s = (uint32_t)(c->pong_ms / 1000);
    o->new_channels = (uint32_t)c->new_channels;
    o->max_message_size = (uint32_t)c->max_message_size;
    o->commands_per_second = (uint32_t)c->commands_per_second;
    config_api(c, o);
    memcpy(o->token_keys, c->token_keys.keys, sizeof o->token_keys);
    o->token_key_count = c->token_keys.count;
    o->token_leeway_s = (uint32_t)((c->token_leeway_ms + 999) / 1000);
    o->backend = config_backend(c);
    o->mqtt = config_mqtt(c);
    o->issuer = c->token_issuer;
    o->audience = token_audience(c);
    o->token_ops = keys_token_ops(&a->keys);
    for (uint32_t i = 0; i < c->origins.count; i++)
        o->origins[o->origin_count++] = c->origins.at[i];
    const char *own[] = {c->client_advertise, c->gossip_advertise, c->replication_advertise,
                         c->admin_listen};
    for (size_t i = 0; i < DUN_COUNT(own); i++)
        if (own[i] != NULL) o->addresses[o->address_count++] = own[i];
    for (uint32_t i = 0; i < c->join.count; i++)
        o->addresses[o->address_count++] = c->join.at[i];
    o->namespaces = c->namespaces;
    o->namespace_count = c->namespace_count;
}

static dun_err open_link(struct app *a, uint64_t boot, char *why, size_t why_size)
{
    const struct config *c = &a->config;
    struct link_config lk = {.name = c->name,
                             .boot = boot,
                             .listen = {c->gossip_listen, c->replication_listen},
                             .key_count = c->key_count,
                             .log = &a->log,
                             .events = loop_link_events(a->loop)};
    _Static_assert(sizeof lk.keys == sizeof c->keys, "the same keys");
    memcpy(lk.keys, c->keys, sizeof lk.keys);
    dun_err e = link_create(&a->link, &lk, why, why_size);
    sodium_memzero(lk.keys, sizeof lk.keys);
    return e;
}

static bool has_no_secrets(const struct config *c)
{
    return !c->insecure && c->token_keys.count == 0 && c->jwks_url == NULL && c->api_key == NULL &&
           c->api_keys.count == 0 && !c->anonymous_without_token &&
           c->backend.urls[BACKEND_CONNECT] == NULL && mqtt_users_count(c->mqtt.users.table) == 0 &&
           c->mqtt.client_ca == NULL;
}

static void warn_insecure(struct app *a, const struct config *c)
{
    /* A wrong token is still refused, so the channels can look protected. */
    bool has_tokens = c->token_keys.count != 0 || c->jwks_url != NULL;
    dun_log(&a->log, DUN_LOG_WARN,
            "insecure why=\"client.insecure is set: anyone may use every channel%s\" remedy=\"set "
            "%s, unless this is a test\"",
            has_tokens ? ", also without a token" : "",
            has_tokens ? "client.insecure: false" : "token.hmac_secret and api.key instead");
}

static void warn_about_access(const struct app *a, const struct config *c)
{
    if (has_no_secrets(c))
        dun_log(&a->log, DUN_LOG_WARN,
                "no_secrets why=\"no client can connect, and no backend can publish\" remedy=\"set "
                "token.hmac_secret and api.key, or try things out with --dev\"");
}

static struct dun_slice take_quoted(struct dun_slice *rest)
{
    (void)dun_slice_take(rest, '"');
    return dun_slice_take(rest, '"');
}

static void warn_memory_limit(const struct app *a, const struct config *c)
{
    struct dun_buf text = {0};
    if (!resources_memory_short(c, a->available, &text)) return;
    struct dun_slice rest = dun_buf_view(&text);
    struct dun_slice why = take_quoted(&rest), remedy = take_quoted(&rest);
    dun_log(&a->log, DUN_LOG_WARN, "memory_limit why=\"%.*s\" remedy=\"%.*s\"", (int)why.len,
            (const char *)why.data, (int)remedy.len, (const char *)remedy.data);
    dun_buf_deinit(&text);
}

static void log_listening(const struct app *a, uint64_t boot)
{
    static const char *const keys[] = {"mqtt.listen", "mqtt.tls_listen", "mqtt.proxy_protocol"};
    const struct config *c = &a->config;
    for (size_t i = 0; i < DUN_COUNT(keys); i++) {
        const char *addr = loop_listener_addr(a->loop, keys[i]);
        if (addr != NULL)
            dun_log(&a->log, DUN_LOG_INFO, "mqtt_listener key=%s address=%s", keys[i], addr);
    }
    dun_log(&a->log, DUN_LOG_INFO,
            "listening name=%s client=%s gossip=%s replication=%s admin=%s boot=%llu version=%s "
            "commit=%s workers=%u",
            c->name, loop_client_addr(a->loop), link_addr(a->link, NODE_GOSSIP),
            link_addr(a->link, NODE_REPLICATION), loop_admin_addr(a->loop),
            (unsigned long long)boot, DUN_VERSION, DUN_GIT_COMMIT,
            resources_workers(c, a->available));
}

static dun_err start(struct app *a, uint64_t boot, char *why, size_t why_size)
{
    const struct config *c = &a->config;
    seeker_init(&a->seeker, c, &a->log, a->loop, a->link);
    a->first = a->seeker.now;
    struct node_config n = {.name = c->name,
                            .gossip_addr = a->first.gossip,
                            .replication_addr = a->first.replication,
                            .client_addr = a->first.client,
                            .version = DUN_VERSION "+" DUN_GIT_COMMIT,
                            .seeds_later = c->join.count != 0,
                            .loss_timeout_ms = c->loss_timeout_ms,
                            .unready_grace_ms = c->unready_grace_ms,
                            .cache_bytes = c->edge_cache_memory,
                            .max_inflight = (uint32_t)c->max_inflight};
    config_voters_apply(c, &n);
    randombytes_buf(&n.prng_seed, sizeof n.prng_seed);
    log_listening(a, boot);
    if (c->insecure) warn_insecure(a, c);
    reload_log_warnings(c, &a->log);
    warn_about_access(a, c);
    warn_memory_limit(a, c);
    struct link_ops link = link_ops(a->link);
    dun_err e = loop_start(a->loop, &n, &link, boot, why, why_size);
    if (e == DUN_OK) seeker_start(&a->seeker);
    return e;
}

/* Blocks the signals that wait_for_signal() takes, for this thread and those it starts. */
static void block_signals(void)
{
    sigset_t mine;
    sigemptyset(&mine);
    sigaddset(&mine, SIGTERM);
    sigaddset(&mine, SIGINT);
    sigaddset(&mine, SIGHUP);
    pthread_sigmask(SIG_BLOCK, &mine, NULL);
    signal(SIGPIPE, SIG_IGN);
    /* They have no meaning here, and would end the peer by default. */
    signal(SIGUSR1, SIG_IGN);
    signal(SIGUSR2, SIG_IGN);
}

/* Never ends the peer: a configuration with faults changes nothing. */
static void reload(struct app *a)
{
    struct config *next = dun_calloc(1, sizeof *next);
    config_init(next);
    next->reloading = true;
    renewal_before_read(&a->renewal);
    options_read_again(next, a->line);
    const struct config *c = keys_reload(&a->keys, next);
    loop_set_reload_refused(a->loop, c == NULL);
    loop_set_restart_needed(a->loop, a->keys.reloader.needs_restart);
    if (c != NULL) {
        struct node_config file = {0};
        config_voters_apply(next, &file);
        loop_set_file_voters(a->loop, &file);
    }
    config_deinit(next);
    dun_free(next);
    if (c == NULL) return;
    renewal_follow(&a->renewal, c);
    if (a->keys.certificates_refused) renewal_repeat(&a->renewal, RENEW_TLS);
    atomic_store(&a->log_level, (int)c->log_level);
    warn_about_access(a, c);
}

/* The peer works as usual meanwhile. One of the signals @stop cuts the drain short. */
static void drain(struct app *a, const sigset_t *stop)
{
    const struct timespec step = {.tv_nsec = 20L * 1000 * 1000};
    uint64_t time_ms = loop_drain_begin(a->loop);
    if (time_ms == 0) return;
    notify_draining(&a->notify, time_ms);
    sigset_t all = *stop;
    sigaddset(&all, SIGHUP);
    while (!loop_drain_is_over(a->loop)) {
        int number = sigtimedwait(&all, NULL, &step);
        if (number == SIGHUP)
            reload(a);
        else if (number > 0)
            return;
    }
}

/* The kernel drops a signal that has no handler if this is process 1, as in a container. */
static void end_at_once(int number)
{
    _exit(128 + number);
}

/* Returns after SIGTERM or SIGINT, and the drain that follows. SIGHUP reads the configuration again,
 * and renewed keys need no signal. */
static void wait_for_signal(struct app *a)
{
    sigset_t stop, all;
    sigemptyset(&stop);
    sigaddset(&stop, SIGTERM);
    sigaddset(&stop, SIGINT);
    all = stop;
    sigaddset(&all, SIGHUP);
    for (int number = 0; number != SIGTERM && number != SIGINT;) {
        number = sigtimedwait(&all, NULL, &(struct timespec){.tv_sec = RENEWAL_TICK_S});
        if (number == SIGHUP) reload(a);
        if (number < 0) renewal_tick(&a->renewal);
        loop_set_renewal_failed(a->loop, renewal_is_failing(&a->renewal));
    }
    drain(a, &stop);
    /* A further one ends it at once. SIGHUP stays blocked. */
    const struct sigaction end = {.sa_handler = getpid() == 1 ? end_at_once : SIG_DFL};
    (void)sigaction(SIGTERM, &end, NULL);
    (void)sigaction(SIGINT, &end, NULL);
    pthread_sigmask(SIG_UNBLOCK, &stop, NULL);
}

static void choose_record_layer(struct app *a)
{
    const char *why = tls_server_try_hand_over(a->tls);
    if (why != NULL)
        dun_log(&a->log, DUN_LOG_INFO,
                "tls_stays_with_openssl openssl=\"%s\" why=\"%s\" remedy=\"clients are served as "
                "usual, without kernel TLS; plan for 16 KB more memory for each\"",
                OpenSSL_version(OPENSSL_VERSION_STRING), why);
    else if (a->config.tls_kernel != 0 && !tls_server_use_kernel(a->tls))
        dun_log(&a->log, DUN_LOG_INFO,
                "ktls_missing why=\"the kernel has no TLS, so the peer encrypts by itself\" "
                "remedy=\"run `modprobe tls`, and restart this peer\"");
}

static int run(struct app *a)
{
    char why[CONFIG_WHY_MAX] = "";
    struct loop_config lc;
    a->log = (struct dun_log){.write = on_log, .ctx = a, .level_min = DUN_LOG_DEBUG};
    atomic_init(&a->log_level, (int)a->config.log_level);
    keys_init(&a->keys, &a->config, &a->log, loop_config_of, a);
    block_signals(); /* before any thread, so that all inherit it */
    uint64_t chance;
    randombytes_buf(&chance, sizeof chance);
    uint64_t boot = node_boot_next(0, dun_clock_wall_ms(), chance);
    dun_err e = feed_create(&a->feed, &a->config, &a->log, why, sizeof why);
    if (e != DUN_OK) return fail(e, why);
    if (a->config.tls_certs.count > 0) {
        a->tls = tls_server_create(tls_profiles, TLS_PROFILES);
        e = tls_load(&a->config, a->tls, false, why, sizeof why);
        if (e != DUN_OK) goto fail_feed;
        choose_record_layer(a);
    }
    loop_config_of(a, &a->config, &lc);
    fingerprint_credentials(&a->config, &lc.session, &lc.credentials);
    e = loop_create(&a->loop, &lc, why, sizeof why);
    if (e != DUN_OK) goto fail_feed;
    feed_attach(&a->feed, a->loop);
    e = open_link(a, boot, why, sizeof why);
    if (e != DUN_OK) goto fail_loop;
    notify_start(&a->notify, a->loop, &a->log); /* reading the data directory may take long */
    e = start(a, boot, why, sizeof why);
    if (e != DUN_OK) goto fail_link;
    feed_start(&a->feed);
    keys_start(&a->keys, a->loop, a->link, a->tls);
    renewal_follow(&a->renewal, &a->config);
    library_threads_tolerate();
    wait_for_signal(a);
    renewal_deinit(&a->renewal);
    keys_stop(&a->keys);
    notify_stop(&a->notify);
    seeker_stop(&a->seeker);
    feed_release(&a->feed);
    loop_stop(a->loop);
    feed_stop(&a->feed);
    link_destroy(a->link);
    loop_destroy(a->loop);
    tls_server_destroy(a->tls);
    feed_destroy(&a->feed);
    keys_deinit(&a->keys);
    dun_log(&a->log, DUN_LOG_INFO, "stopped name=%s", a->config.name);
    return EXIT_CLEAN;
fail_link:
    notify_stop(&a->notify);
    link_destroy(a->link);
fail_loop:
    loop_destroy(a->loop);
fail_feed:
    tls_server_destroy(a->tls);
    feed_destroy(&a->feed);
    return fail(e, why);
}

/* ---- checking ---- */

static void tell(const char *prefix, const struct dun_buf *lines)
{
    for (struct dun_slice rest = dun_buf_view(lines); rest.len > 0;)
        print_message(prefix, dun_slice_take(&rest, '\n'));
}

static int configure(struct config *c, const struct command_line *cl)
{
    int status = options_read_config(c, cl);
    if (status != -1) return status;
    for (struct dun_slice rest = dun_buf_view(&c->faults); rest.len > 0;)
        report_error("config_fault", dun_slice_take(&rest, '\n'));
    return c->fault_count == 0 ? -1 : EXIT_CONFIG;
}

static void print(const struct config *c)
{
    struct dun_buf out = {0};
    config_print(c, &out);
    fwrite(out.data, 1, out.len, stdout);
    dun_buf_deinit(&out);
}

static int check_feed(const struct config *c)
{
    char why[CONFIG_WHY_MAX];
    dun_err e = feed_check(c, why, sizeof why);
    return e == DUN_OK ? -1 : fail(e, why);
}

static void check_directory(struct config *c, bool restored, struct dun_buf *notes)
{
    char why[CONFIG_WHY_MAX];
    struct journal_config files = {.name = c->name, .restored = restored};
    if (directory_check(c->store_dir, &files, c->max_memory, notes, why, sizeof why) != DUN_OK)
        config_fault(c, config_source_of(c, "store.dir"), "store.dir: %s", why);
}

/* Finds the errors that only a start on this host would show. */
static int check_host(struct config *c, struct dun_cgroup_limits available, bool restored)
{
    char why[CONFIG_WHY_MAX];
    uint32_t conn_max;
    struct dun_buf notes = {0};
    if (has_no_secrets(c))
        dun_buf_str(&notes,
                    "neither token.hmac_secret nor api.key is set, so no client can connect "
                    "and no backend can publish\n");
    if (resources_memory_short(c, available, &notes)) dun_buf_byte(&notes, '\n');
    listen_try(c, &notes);
    if (c->store_dir != NULL) check_directory(c, restored, &notes);
    struct backend_options backend = config_backend(c);
    if (loop_conn_max(resources_workers(c, available), &backend, &conn_max, why, sizeof why) !=
        DUN_OK)
        config_fault(c, &(struct config_source){0}, "%s", why);
    tell("", &c->faults);
    tell("", &notes);
    dun_buf_deinit(&notes);
    return c->fault_count == 0 ? EXIT_CLEAN : EXIT_BIND;
}

static int run_program(int argc, char **argv)
{
    struct command_line cl = {0};
    static struct app app;
    if (sodium_init() < 0) {
        fprintf(stderr, "dunlind: the system gives no random bytes\n");
        return EXIT_BIND;
    }
    int status = options_parse(argc, argv, DUN_GIT_COMMIT, &cl);
    if (status != -1) return status;
    if (cl.check) options_choose_checked_file(&cl);
    app.line = &cl;
    app.available = resources_available();
    config_init(&app.config);
    app.renewal = (struct renewal){.log = &app.log, .apply = keys_renew, .ctx = &app.keys};
    renewal_before_read(&app.renewal);
    status = configure(&app.config, &cl);
    if (status == -1 && cl.restored && app.config.store_dir == NULL)
        status = fail(DUN_E_CONFIG, "--restored needs store.dir");
    if (cl.check) options_tell_checked_file(&app.config, cl.file);
    if (cl.check || cl.print) tell("warning: ", &app.config.warnings); /* a start logs them */
    if (status == -1 && cl.print) print(&app.config);
    if (status == -1 && cl.check) status = check_feed(&app.config);
    if (status == -1 && cl.check) {
        status = check_host(&app.config, app.available, cl.restored);
        if (!cl.print)
            puts(status == EXIT_CLEAN ? "configuration ok"
                                      : "configuration ok, but this host cannot run it");
    }
    if (status == -1) status = cl.print ? EXIT_CLEAN : run(&app);
    config_deinit(&app.config);
    return status;
}

int main(int argc, char **argv)
{
    dun_heap_keep_small();
    if (dun_std_fds_open() != DUN_OK) return EXIT_BIND;
    dun_terminal_guard();
    int status = run_program(argc, argv);
    if (dun_stdout_flush() == DUN_OK) return status;
    fputs("dunlind: some output could not be written\n", stderr);
    return status == EXIT_CLEAN ? EXIT_BIND : status;
}
