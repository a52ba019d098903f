/* transport/kafka/client.c: see the header. */
#include "transport/kafka/client.h"

#include "base/assert.h"
#include "base/clock.h"
#include "transport/codec/json.h"
#include "transport/kafka/login.h"

#include <stdio.h>

enum {
    REFUSAL_MS = 10000,  /* more than between two attempts to connect */
    SLOW_MS = 10000,     /* a slow response is remembered for so long */
    LATE_MS = 1000,      /* a fetch is overdue so long after its wait */
    RECONNECT_MS = 3000, /* is enough to connect to a broker that is up */
    API_KEY_OFFSETS = 2, /* in Kafka's protocol */
    API_KEY_METADATA = 3
};

/* For developers only: librdkafka repeats itself, and does not say what to do. */
static void on_log(const rd_kafka_t *rk, int level, const char *facility, const char *text)
{
    const struct kafka_client *c = rd_kafka_opaque(rk);
    if (c == NULL || c->log == NULL || c->log->level_min > DUN_LOG_DEBUG) return;
    char quoted[512];
    trouble_quote(quoted, sizeof quoted, text);
    dun_log(c->log, DUN_LOG_DEBUG, "kafka_client part=%s level=%d event=%s text=\"%s\"",
            rd_kafka_type(rk) == RD_KAFKA_PRODUCER ? "producer" : "consumer", level, facility,
            quoted);
}

static const char *remedy_of_login(const struct kafka_client *c)
{
    if (conf_uses_sasl(c->options, "OAUTHBEARER"))
        return "supply a token that the brokers accept, by kafka.oauth_token_file or by "
               "sasl.oauthbearer.method: oidc under kafka.librdkafka";
    if (conf_uses_sasl(c->options, "SCRAM") && rd_kafka_version() < CONF_VERSION_SCRAM)
        return "correct sasl.username and sasl.password; if they are right: SCRAM works with "
               "Kafka 4 only from librdkafka 2.6.1 on, so update it, or use PLAIN over TLS";
    return "correct sasl.mechanisms, sasl.username and sasl.password under kafka.librdkafka";
}

static void on_refusal(struct kafka_client *c, const char *event, const char *why,
                       const char *remedy)
{
    c->refused_ms = dun_clock_mono_ms();
    trouble_set(&c->trouble, c->refused_ms, event, why, remedy);
}

static void on_throttle(rd_kafka_t *rk, const char *name, int32_t broker, int wait_ms, void *opaque)
{
    (void)rk, (void)name;
    struct kafka_client *c = opaque;
    if (wait_ms <= 0) return;
    pthread_mutex_lock(&c->lock);
    quota_note(&c->quota, broker, dun_clock_mono_ms() + (uint64_t)wait_ms);
    pthread_mutex_unlock(&c->lock);
}

/* Has @broker named a wait that has not ended, or has ended less than @slack_ms ago? */
static bool is_throttled(struct kafka_client *c, int32_t broker, uint64_t slack_ms)
{
    pthread_mutex_lock(&c->lock);
    uint64_t until_ms = quota_until_ms(&c->quota, broker);
    pthread_mutex_unlock(&c->lock);
    return until_ms != 0 && dun_clock_mono_ms() < until_ms + slack_ms;
}

bool kafka_client_is_throttled(struct kafka_client *c)
{
    return is_throttled(c, QUOTA_ANY_BROKER, LATE_MS);
}

static void report_down(struct kafka_client *c)
{
    c->down_ms = 0;
    trouble_set(&c->trouble, dun_clock_mono_ms(), "kafka_down", c->lost,
                "start the brokers, or correct kafka.brokers; it is tried again all the time");
}

/* librdkafka looks for an IPv6 address in the certificate together with its brackets. */
static const char *remedy_of_tls(const char *reason)
{
    if (strstr(reason, "://[") != NULL)
        return "give kafka.brokers by name, since librdkafka cannot match an IPv6 address in "
               "brackets with a certificate; ssl.ca.location must name the brokers' authority";
    return "set ssl.ca.location under kafka.librdkafka to the authority of the brokers' "
           "certificates, and use the names that these are for";
}

static void on_error(rd_kafka_t *rk, int err, const char *reason, void *opaque)
{
    (void)rk;
    struct kafka_client *c = opaque;
    atomic_store(&c->disturbed, true);
    if (err == RD_KAFKA_RESP_ERR__AUTHENTICATION) {
        on_refusal(c, "kafka_login_refused", reason, remedy_of_login(c));
    } else if (err == RD_KAFKA_RESP_ERR__SSL) {
        on_refusal(c, "kafka_tls_failed", reason, remedy_of_tls(reason));
    } else if (err == RD_KAFKA_RESP_ERR__ALL_BROKERS_DOWN) {
        /* It also says so when all refuse us, and then that is the news. */
        if (c->refused_ms != 0 && dun_clock_mono_ms() - c->refused_ms < REFUSAL_MS) return;
        if (c->lost[0] == '\0') snprintf(c->lost, sizeof c->lost, "%s", reason);
        /* If a quota's wait outlasts socket.timeout.ms, librdkafka itself ends the connection. */
        if (!kafka_client_is_throttled(c))
            report_down(c);
        else if (c->down_ms == 0)
            c->down_ms = dun_clock_mono_ms();
    } else {
        snprintf(c->lost, sizeof c->lost, "%s", reason); /* one of several, perhaps */
    }
}

/* The number under @name, or under @inner in it; 0 if it is missing. */
static uint64_t number_at(struct dun_slice object, const char *name, const char *inner)
{
    struct json_member m;
    if (!json_find(object, name, &m)) return 0;
    if (inner != NULL && !json_find(m.value, inner, &m)) return 0;
    uint64_t v = 0;
    return json_get_u64(m.value, &v) == DUN_OK ? v : 0;
}

static void add_broker(struct kafka_client_stats *s, struct dun_slice broker, uint64_t *round_trips)
{
    struct json_member m;
    int64_t id = -1;
    if (json_find(broker, "nodeid", &m) && json_get_i64(m.value, &id) != DUN_OK) id = -1;
    s->requests += number_at(broker, "tx", NULL);
    uint64_t connects = number_at(broker, "connects", NULL);
    s->reconnects += connects > 1 ? connects - 1 : 0;
    if (id < 0) return; /* an address of kafka.brokers, which turns out to be one of the others */
    s->brokers++;
    if (json_find(broker, "state", &m) && dun_slice_is(m.value, "\"UP\"")) s->brokers_up++;
    s->throttled_ms += number_at(broker, "throttle", "avg");
    uint64_t rtt = number_at(broker, "rtt", "min"); /* others may have waited for records */
    if (rtt == 0) return;
    s->round_trip_us += rtt;
    (*round_trips)++;
}

static bool is_stalled(struct kafka_client *c, struct dun_slice broker)
{
    struct json_member state;
    if (!json_find(broker, "state", &state) || dun_slice_is(state.value, "\"INIT\"")) return false;
    if (!dun_slice_is(state.value, "\"UP\"")) return true; /* INIT: nothing is wanted of it */
    uint64_t due_ms = c->fetch_wait_ms + LATE_MS;
    return number_at(broker, "waitresp_cnt", NULL) > 0 &&
           number_at(broker, "rxidle", NULL) / 1000 > due_ms &&
           !is_throttled(c, (int32_t)number_at(broker, "nodeid", NULL), due_ms);
}

static void report_stalled(struct kafka_client *c, struct dun_slice broker)
{
    struct json_member m, topic;
    struct json_iter it;
    if (!is_stalled(c, broker) || !json_find(broker, "toppars", &m) ||
        json_object(m.value, &it) != DUN_OK)
        return;
    while (json_next_member(&it, &m))
        if (json_find(m.value, "topic", &topic) && topic.type == JSON_STRING) /* never escaped */
            c->stalled(c->stalled_ctx, dun_slice(topic.value.data + 1, topic.value.len - 2),
                       (uint32_t)number_at(m.value, "partition", NULL),
                       (int32_t)number_at(broker, "nodeid", NULL));
}

static int on_stats(rd_kafka_t *rk, char *json, size_t len, void *opaque)
{
    (void)rk;
    struct kafka_client *c = opaque;
    struct dun_slice text = dun_slice(json, len);
    struct json_member m;
    struct json_iter it;
    struct kafka_client_stats s = {0};
    uint64_t round_trips = 0;
    if (json_check(text) != DUN_OK || !json_find(text, "brokers", &m) ||
        json_object(m.value, &it) != DUN_OK)
        return 0;
    c->stats_round++;
    while (json_next_member(&it, &m)) {
        struct json_member name;
        uint32_t up = s.brokers_up;
        add_broker(&s, m.value, &round_trips);
        if (s.brokers_up > up && json_find(m.value, "nodename", &name) && name.type == JSON_STRING)
            snprintf(c->last_up, sizeof c->last_up, "%.*s", (int)name.value.len - 2,
                     (const char *)name.value.data + 1);
        if (c->stalled != NULL) report_stalled(c, m.value);
    }
    pthread_mutex_lock(&c->lock);
    s.round_trip_us = round_trips != 0 ? s.round_trip_us / round_trips : c->stats.round_trip_us;
    s.requests += c->past_requests;
    s.reconnects += c->past_reconnects;
    c->stats = s;
    pthread_mutex_unlock(&c->lock);
    if (s.brokers_up != 0) c->down_ms = 0;
    if (c->down_ms != 0 && dun_clock_mono_ms() - c->down_ms >= RECONNECT_MS) report_down(c);
    /* A broker that hangs is "up". */
    if (s.brokers_up != 0 && c->silent_ms == 0) trouble_clear(&c->trouble, "kafka_up");
    return 0; /* librdkafka frees the text */
}

/* This also sees the responses for which nobody waits any more. */
static rd_kafka_resp_err_t on_response(rd_kafka_t *rk, int fd, const char *broker,
                                       int32_t broker_id, int16_t api_key, int16_t version,
                                       int32_t id, size_t size, int64_t rtt_us,
                                       rd_kafka_resp_err_t err, void *ctx)
{
    (void)rk, (void)fd, (void)broker, (void)broker_id, (void)version, (void)id, (void)size;
    struct kafka_client *c = ctx;
    /* Newer versions give up a request for offsets with its caller, so no response is ever seen. */
    if (api_key == API_KEY_OFFSETS && err == RD_KAFKA_RESP_ERR__TIMED_OUT) {
        rtt_us = (int64_t)kafka_client_wait_ms(c) * 1000;
        err = RD_KAFKA_RESP_ERR_NO_ERROR;
    }
    if (err != RD_KAFKA_RESP_ERR_NO_ERROR || rtt_us < 0 ||
        (api_key != API_KEY_OFFSETS && api_key != API_KEY_METADATA))
        return RD_KAFKA_RESP_ERR_NO_ERROR;
    uint64_t now = dun_clock_mono_ms(), took_ms = (uint64_t)rtt_us / 1000;
    pthread_mutex_lock(&c->lock);
    if (took_ms >= c->slowest_ms || now > c->slowest_at_ms + SLOW_MS) {
        c->slowest_ms = took_ms;
        c->slowest_at_ms = now;
    }
    pthread_mutex_unlock(&c->lock);
    return RD_KAFKA_RESP_ERR_NO_ERROR;
}

static rd_kafka_resp_err_t on_new(rd_kafka_t *rk, const rd_kafka_conf_t *conf, void *ctx, char *why,
                                  size_t why_size)
{
    (void)conf, (void)why, (void)why_size;
    return rd_kafka_interceptor_add_on_response_received(rk, "dunlin-client", on_response, ctx);
}

int kafka_client_wait_ms(struct kafka_client *c)
{
    pthread_mutex_lock(&c->lock);
    uint64_t wait_ms = CLIENT_WAIT_MS + 2 * c->slowest_ms;
    pthread_mutex_unlock(&c->lock);
    return wait_ms < CLIENT_WAIT_MS_MAX ? (int)wait_ms : CLIENT_WAIT_MS_MAX;
}

static void on_token_due(rd_kafka_t *rk, const char *config, void *opaque)
{
    (void)config;
    const struct kafka_client *c = opaque;
    kafka_login_refresh(rk, c->options);
}

/* Takes @conf, which has no interceptors. */
static rd_kafka_t *new_handle(rd_kafka_type_t type, rd_kafka_conf_t *conf, char *why, size_t size)
{
    rd_kafka_t *rk = rd_kafka_new(type, conf, why, size);
    if (rk == NULL) rd_kafka_conf_destroy(conf);
    return rk;
}

/* Takes @conf. An rd_kafka_new() that fails may have freed the interceptors of @conf, which then
 * cannot be destroyed. So that this leaks only once, later attempts first try a copy, as copies
 * have no interceptors. */
static rd_kafka_t *new_consumer(struct kafka_client *c, rd_kafka_conf_t *conf, char *why,
                                size_t size)
{
    static rd_kafka_conf_t *_Atomic spoiled;
    /* Every consumer must be told of the end of a partition, and of a position that is lost. */
    conf_set(conf, "enable.partition.eof", "true");
    conf_set(conf, "auto.offset.reset", "error");
    if (atomic_load(&spoiled) != NULL) {
        rd_kafka_t *trial = new_handle(RD_KAFKA_CONSUMER, rd_kafka_conf_dup(conf), why, size);
        if (trial == NULL) {
            rd_kafka_conf_destroy(conf);
            return NULL;
        }
        rd_kafka_destroy(trial);
    }
    rd_kafka_resp_err_t e = rd_kafka_conf_interceptor_add_on_new(conf, "dunlin-client", on_new, c);
    DUN_ASSERT(e == RD_KAFKA_RESP_ERR_NO_ERROR);
    rd_kafka_t *rk = rd_kafka_new(RD_KAFKA_CONSUMER, conf, why, size);
    if (rk == NULL) atomic_store(&spoiled, conf);
    return rk;
}

static void set_callbacks(struct kafka_client *c, rd_kafka_conf_t *conf)
{
    const struct kafka_options *o = c->options;
    conf_set(conf, "statistics.interval.ms", "1000");
    rd_kafka_conf_set_opaque(conf, c);
    rd_kafka_conf_set_log_cb(conf, on_log);
    rd_kafka_conf_set_error_cb(conf, on_error);
    rd_kafka_conf_set_stats_cb(conf, on_stats);
    rd_kafka_conf_set_throttle_cb(conf, on_throttle);
    /* The callback also keeps librdkafka from asking an OIDC provider. */
    if (conf_needs_token(o) ||
        (o->offline && conf_setting(o, "sasl.oauthbearer.client.id") != NULL))
        rd_kafka_conf_set_oauthbearer_token_refresh_cb(conf, on_token_due);
}

bool kafka_client_create(struct kafka_client *c, rd_kafka_type_t type, rd_kafka_conf_t *conf,
                         const struct kafka_options *o, const struct dun_log *log, char *why,
                         size_t why_size)
{
    memset(c, 0, sizeof *c);
    c->log = log;
    c->options = o;
    set_callbacks(c, conf);
    trouble_init(&c->trouble, o->is_quiet ? NULL : log);
    int no = pthread_mutex_init(&c->lock, NULL);
    DUN_ASSERT(no == 0);
    char text[256];
    c->rk = type == RD_KAFKA_CONSUMER ? new_consumer(c, conf, text, sizeof text)
                                      : new_handle(type, conf, text, sizeof text);
    if (c->rk != NULL) return true;
    snprintf(why, why_size, "kafka.librdkafka: %s", text);
    kafka_client_destroy(c);
    return false;
}

rd_kafka_t *kafka_client_successor(struct kafka_client *c, rd_kafka_conf_t *conf, char *why,
                                   size_t why_size)
{
    set_callbacks(c, conf);
    return new_consumer(c, conf, why, why_size);
}

void kafka_client_replace(struct kafka_client *c, rd_kafka_t *successor)
{
    rd_kafka_destroy(c->rk);
    c->rk = successor;
    pthread_mutex_lock(&c->lock);
    c->past_requests = c->stats.requests;
    c->past_reconnects = c->stats.reconnects;
    pthread_mutex_unlock(&c->lock);
}

void kafka_client_destroy(struct kafka_client *c)
{
    if (c->rk != NULL) rd_kafka_destroy(c->rk);
    c->rk = NULL;
    trouble_deinit(&c->trouble);
    pthread_mutex_destroy(&c->lock);
}

void kafka_client_heard(struct kafka_client *c, bool answered)
{
    char why[TROUBLE_TEXT_MAX];
    uint64_t now = dun_clock_mono_ms();
    if (!answered && kafka_client_is_throttled(c)) answered = true; /* it has said when it will */
    if (answered || c->silent_ms == 0) c->silent_ms = answered ? 0 : now;
    if (answered || now - c->silent_ms < CLIENT_SILENT_MS) return;
    trouble_text(&c->trouble, why);
    if (why[0] == '\0') /* else an error has said more */
        trouble_set(&c->trouble, now, "kafka_silent", "no broker answers",
                    "see whether the brokers hang, and whether this host reaches the addresses "
                    "that they advertise");
}

void kafka_client_stats(struct kafka_client *c, struct kafka_client_stats *out)
{
    pthread_mutex_lock(&c->lock);
    *out = c->stats;
    pthread_mutex_unlock(&c->lock);
}
