/* cmd/dunlind/config/config.h: what a peer is told: file, environment, command line.
 * Why one table of keys: each source names the same keys, so a value is checked
 * by the same code wherever it comes from, and says so in the same words.
 * (1) A refused value changes nothing and adds a line to the faults: what is wrong, where, and
 *     what to write instead. So one run reports all of them.
 * (2) Every value knows its source. */
#ifndef DUN_CMD_DUNLIND_CONFIG_H
#define DUN_CMD_DUNLIND_CONFIG_H

#include "base/buf.h"
#include "base/err.h"
#include "base/limits.h"
#include "base/log.h"
#include "base/map.h"
#include "transport/codec/jwt_keyring.h"
#include "transport/hub/hub.h"
#include "transport/hub/options.h"
#include "transport/hub/state/namespace.h"
#include "transport/kafka/kafka.h"
#include "transport/net/addr_quota.h"
#include "transport/routes/table.h"

enum {
    CONFIG_LIST_MAX = 64,
    CONFIG_LISTEN_MAX = 4, /* addresses for clients */
    CONFIG_WHY_MAX = 768,
    CONFIG_KEY_BYTES = 32,
    CONFIG_ORIGIN_MAX = 255,
    CONFIG_VARIABLE_MAX = 96,
    CONFIG_NUMBER_MAX = 32,
    CONFIG_KEYS_MAX = 4,
    CONFIG_WORKERS_MAX = 64,
    CONFIG_ROUTE_FIELDS_MAX = 5,
    CONFIG_SECRET_MIN = 16,       /* bytes; shorter ones can be guessed */
    CONFIG_SECRET_MAX = 64 << 10, /* bytes of a secret's file, or of a key in PEM */
    CONFIG_SETTINGS_MAX = 144,    /* keys, and options of a namespace */
    CONFIG_FAULTS_MAX = 50        /* lines; a file of another program would cause thousands */
};

#define CONFIG_NONE "none"

struct config_source {
    struct dun_slice from; /* a file, a variable or an option; borrowed. Empty: the default */
    uint32_t line;         /* of the file; else 0 */
    bool refused;          /* the last value was refused: do not compare others with the old one */
    bool literal; /* the file says that the value is no placeholder, whatever it looks like */
    bool brackets, number; /* how the file writes a list: as one, or as a bare number */
};

struct config_list {
    uint32_t count;
    char *at[CONFIG_LIST_MAX];
};

/* The value of a key that takes names of its own, such as kafka.librdkafka. */
struct config_map {
    uint32_t count;
    struct config_pair {
        char *name, *value;
        char *file;      /* that the value was read from; NULL: none */
        bool names_file; /* it is NAME_file, and config_read_secrets() has yet to read it */
        struct config_source source;
    } at[CONFIG_LIST_MAX];
};

/* What a namespace has to do with Kafka: its kafka_... options, as they were written. */
struct config_feed {
    char *topic, *channel; /* NULL = none */
    uint32_t direction;    /* HUB_SOURCE_IN + this */
    uint32_t payload;      /* enum kafka_payload */
    uint32_t drop_tombstones, encode_keys;
    uint32_t partitioner; /* 0: that of kafka.partitioner; else enum kafka_partitioner + 1 */
    uint32_t key;         /* enum kafka_key_kind */
    char *key_field;
    bool latest, private_keys;
    struct config_list tags;
};

struct config_kafka {
    struct config_list brokers, topics;
    struct config_map librdkafka;
    char *oauth_token_file;
    uint64_t max_memory, history_memory;
    uint32_t partitioner; /* enum kafka_partitioner */
    bool read;            /* false: as an edge, it takes the channels from its voter */
    bool topic_ids;
    struct config_feed feeds[DUN_NAMESPACES_MAX];
    /* Made by config_finish(), for config_kafka(). */
    char *broker_list;
    struct store_namespace kept[STORE_NAMESPACES_MAX];
    uint32_t kept_count;
};

struct config_backend {
    char *urls[BACKEND_KINDS], *key, *key_file; /* NULL = none */
    char *ca_file;
    uint64_t timeout_ms, connections, concurrency, refresh_grace_ms;
    uint32_t refresh_tokens; /* enum backend_refresh_tokens */
    bool disconnect_events, accept_2xx, empty_answer_grants;
    struct config_list headers, emulated_headers;
    struct config_map static_headers;
    struct dun_buf static_lines; /* made of them by config_backend_check(), with a NUL */
};

/* See config_users.h. */
struct config_users {
    struct dun_map drafts; /* by name */
    struct user_draft *first, *last;
    size_t mentions; /* of users, in all sources so far */
    bool has_warned_of_hash;
    struct mqtt_acl *acl_file;      /* until the table takes it */
    const struct mqtt_users *table; /* one reference; NULL: there are no users */
};

/* The routes of one direction, as they were written. See config_routes.h. */
struct config_routes {
    uint32_t count;
    struct config_route {
        char name[ROUTE_NAME_MAX + 1];
        char *topic, *filter, *template; /* NULL = none */
        uint64_t expiry_ms;
        uint32_t start; /* 0 newest, 1 oldest */
        bool is_direct, retains;
        struct config_source named; /* the first mention; it is refused if any field was */
        struct config_source sources[CONFIG_ROUTE_FIELDS_MAX];
    } at[ROUTES_MAX];
};

struct config_mqtt {
    char *namespace;            /* NULL: MQTT is off */
    char *listen;               /* or CONFIG_NONE; see config_mqtt_listen() */
    char *tls_listen, *proxied; /* NULL = none */
    uint64_t session_expiry_max_ms;
    struct config_users users;
    char *users_file, *password_file;      /* NULL = none */
    char *client_ca, *crl_file, *acl_file; /* files; NULL = none */
    char *events_topic;                    /* NULL = none */
    uint64_t will_grace_ms;
    bool require_certificate, drop_refused;
    struct config_routes exports, imports;
    struct route_table routes; /* made of those by config_finish() */
};

struct config {
    char *name;
    struct config_list voters, join, origins, trusted;
    uint32_t voters_wanted; /* set by config_finish() if `voters` holds a number and no name */
    uint64_t bootstrap_expect, replace_after_ms;
    char *zone;                            /* NULL = none */
    struct addr_net nets[CONFIG_LIST_MAX]; /* parsed from trusted by config_finish() */
    char *cluster_name;                    /* NULL or "" = none */
    bool cluster_existing, own_credentials, edge_required;
    char *cluster_key, *key_file;           /* NULL = none */
    struct config_list client_listen;       /* one or more */
    struct config_list tls_certs, tls_keys; /* files, in pairs; none: no TLS */
    char *tls_key_pem;                      /* instead of tls_keys, for one certificate */
    uint32_t tls_kernel;                    /* client.tls.ktls: 0 off, 1 auto */
    uint32_t client_metrics;                /* 0 none, 1 trusted, 2 all */
    uint32_t forwarded_header;              /* enum forwarded_header */
    char *gossip_listen, *replication_listen;
    char *admin_listen;                                                /* or CONFIG_NONE */
    char *client_advertise, *gossip_advertise, *replication_advertise; /* NULL = by listen */
    char *api_key, *token_secret, *token_secret_old;                   /* NULL = none */
    char *api_key_file, *token_secret_file, *token_secret_old_file; /* that they were read from */
    struct config_map api_keys, api_scopes;                         /* by the name of a key */
    char *api_client_ca;                                            /* a file; NULL = none */
    struct config_list token_files;                                 /* public keys */
    char *jwks_file, *jwks_url, *jwks_ca_file;                      /* NULL = none */
    char *token_issuer, *token_audience;                            /* NULL = any */
    uint64_t token_leeway_ms;
    char *client_proxied; /* client.proxy_protocol; NULL = none */
    uint64_t idle_timeout_ms;
    bool insecure;
    bool compression;
    bool anonymous_without_token, no_anonymous_tokens, server_time;
    bool personal_channels, single_connection;
    char *path_prefix;                        /* NULL = none */
    uint64_t connection_limit, channel_limit; /* connection_limit 0 = none */
    char *personal_namespace;                 /* NULL: the default one */
    char *assign;                             /* client.assign: "ip" or "ip_port" */
    uint64_t ping_ms, pong_ms;                /* whole seconds when finished; pong 0 = not given */
    uint64_t ping_ms_min;                     /* whole seconds too */
    uint64_t ping_budget;
    uint64_t unready_grace_ms, drain_ms;
    uint64_t max_per_address, connects_per_address;                /* max_per_address 0 = auto */
    uint64_t max_per_user, connects_per_user, commands_per_second; /* 0 = no limit */
    uint64_t new_channels; /* a minute for each client; 0 = the default */
    uint64_t max_message_size;
    uint64_t loss_timeout_ms, max_inflight, max_memory, workers; /* workers 0 = auto */
    char *store_dir;     /* NULL: history is in memory only */
    uint32_t primaries;  /* 0: spread */
    uint32_t store_sync; /* 0: always */
    struct hub_namespace namespaces[DUN_NAMESPACES_MAX];
    struct config_tree {
        struct config_list subscribe, publish;
    } trees[DUN_NAMESPACES_MAX]; /* the lists of patterns, which the namespaces borrow */
    uint32_t namespace_count;
    uint64_t edge_cache_memory; /* 0: max_memory */
    uint64_t state_memory;      /* 0: a quarter of max_memory */
    struct config_kafka kafka;
    struct config_backend backend;
    struct config_mqtt mqtt;
    /* Made by token_check(): */
    struct jwt_keyring token_keys;
    uint8_t keys[CONFIG_KEYS_MAX][CONFIG_KEY_BYTES];
    uint32_t key_count;
    enum dun_log_level log_level;
    uint32_t log_format; /* 0 text, 1 json */
    bool dev;
    bool reloading;                                         /* it is read for a running peer */
    struct config_source sources[CONFIG_SETTINGS_MAX];      /* by index in the table of keys */
    struct config_source namespaces_at[DUN_NAMESPACES_MAX]; /* where each is first named */
    struct config_source namespace_sources[DUN_NAMESPACES_MAX][CONFIG_SETTINGS_MAX];
    struct dun_buf faults, warnings; /* lines */
    uint32_t fault_count;
    bool lacks_kafka; /* it is set up, but not in this build; one fault says so */
};

void config_init(struct config *c); /* the defaults that need no finishing */
void config_deinit(struct config *c);

/* Adds a line to the faults: where, then what. */
void config_fault(struct config *c, const struct config_source *at, const char *fmt, ...)
    __attribute__((format(printf, 3, 4)));
/* The same for the warnings, which do not keep the peer from starting. */
void config_warn(struct config *c, const struct config_source *at, const char *fmt, ...)
    __attribute__((format(printf, 3, 4)));
/* Warns if all users can read the file at @path, which holds the secret of @key. It is no error,
 * because container platforms mount secrets with mode 0644 or 0444. */
void config_warn_if_public(struct config *c, const char *key, const char *path,
                           const struct config_source *at);
const struct config_source *config_source_of(const struct config *c, const char *key);
/* Has it reached CONFIG_FAULTS_MAX? */
bool config_is_full(const struct config *c);

/* Sets one key, e.g. "store.max_memory" or "namespaces.chat.history_size"; lists are separated by
 * commas. */
void config_set(struct config *c, const char *key, const char *value, struct config_source at);
/* Replaces a list; @lines[i] is the line of items[i]. @ns: it is an option of this namespace; NULL:
 * a key. */
void config_set_list(struct config *c, struct hub_namespace *ns, const char *key,
                     char *const *items, const uint32_t *lines, uint32_t count,
                     struct config_source at);
/* Notes that @key had an unusable value. The caller has added the fault. */
void config_refuse(struct config *c, const char *key, struct config_source at);
/* The place of the namespace @name in @c; c->namespace_count: it has none. */
uint32_t config_namespace_place(const struct config *c, const char *name);
/* The namespace @name, created if need be. NULL: the name is invalid, or there are too many. */
struct hub_namespace *config_namespace(struct config *c, const char *name, struct config_source at);
/* One option of a namespace of @c. */
void config_set_option(struct config *c, struct hub_namespace *ns, const char *option,
                       const char *value, struct config_source at);

/* A MAP is a section whose keys are not ours. */
enum config_form {
    CONFIG_NOTHING,
    CONFIG_VALUE,
    CONFIG_LIST,
    CONFIG_SECTION,
    CONFIG_MAP,
    CONFIG_ROUTES
};
/* How @key is written in a file; NOTHING: no key has this name. */
enum config_form config_form_of(const char *key);
bool config_option_is_list(const char *option);
bool config_is_channel(const char *key); /* is this option or field a channel template? */
bool config_is_path(const char *key);    /* does its value name files? */
/* May a list of one entry be written without brackets? */
bool config_takes_one(const char *key);
/* The key most similar to the unknown @name, or NULL. @name is a key, or a variable without
 * "DUNLIN_". */
const char *config_key_like(const char *name);
const char *config_option_like(const char *name);

/* Reads a YAML file; its values replace earlier ones. ${NAME} is looked up in @environ_.
 * Returns false if an error, such as one of syntax, has kept it from reading all keys. */
bool config_read_file(struct config *c, const char *path, char *const *environ_);
/* Reads @text, which is the file @path, as the value of mqtt.users. */
void config_read_users_text(struct config *c, const char *path, const char *text,
                            char *const *environ_);
/* Reads the DUNLIN_... variables of @environ_. */
void config_read_environment(struct config *c, char *const *environ_);
/* What --dev means. */
void config_set_dev(struct config *c);
/* Fills in missing values, parses the cluster key, and checks values against each other. */
void config_finish(struct config *c);
/* Writes a configuration file with every value and its source, but without secrets. */
void config_print(const struct config *c, struct dun_buf *out);

/* ---- values ---- */

dun_err config_parse_bool(const char *text,
                          bool *out) DUN_MUST_USE; /* true yes on 1, in any case */
dun_err config_parse_level(const char *text, enum dun_log_level *out) DUN_MUST_USE;
/* One line of a key file: 64 hex digits or base64. */
dun_err config_parse_key(const char *line, uint8_t out[CONFIG_KEY_BYTES]) DUN_MUST_USE;
/* Writes the origin in the form that browsers send. If @text differs from it, it never matches.
 * Errors: DUN_E_CONFIG it names no host. */
dun_err config_parse_origin(const char *text, char out[CONFIG_ORIGIN_MAX + 1]) DUN_MUST_USE;
/* Could anybody get a host that matches @pattern? So it is unless a * stays below a domain. */
bool config_origin_is_open(const char *pattern);
/* How many bytes of @url a message may show. Its query may hold a key. */
int config_url_shown(const char *url);
/* "STORE_MAX_MEMORY" for "store.max_memory"; returns @out. */
const char *config_variable_of(const char *key, char out[CONFIG_VARIABLE_MAX]);
/* If @name ends like the file form of a map entry ("_file", or ".file" from a variable), returns
 * the length without that suffix; otherwise 0. */
size_t config_file_stem(const char *name);
/* "10.0.0.1", "10.0.0.0/8", "2001:db8::/32". */
dun_err config_parse_network(const char *text, struct addr_net *out) DUN_MUST_USE;

#endif
