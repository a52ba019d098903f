/* cmd/dunlind/config/config_finish.c: the cluster key, the missing values, and the checks that need more
 * than one value. */
#include "cmd/dunlind/config/config.h"

#include "base/alloc.h"
#include "base/assert.h"
#include "base/name.h"
#include "cmd/dunlind/config/config_kafka.h"
#include "cmd/dunlind/config/config_keys.h"
#include "cmd/dunlind/config/config_mqtt.h"
#include "cmd/dunlind/config/config_newest.h"
#include "cmd/dunlind/config/config_option.h"
#include "cmd/dunlind/config/config_trees.h"
#include "cmd/dunlind/config/config_voters.h"

#include <sodium.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

/* ---- the cluster key ---- */

static void add_key(struct config *c, const struct config_source *at, const char *line)
{
    if (c->key_count == CONFIG_KEYS_MAX)
        config_fault(c, at, "more than %d keys; remove the oldest", CONFIG_KEYS_MAX);
    else if (config_parse_key(line, c->keys[c->key_count]) != DUN_OK)
        config_fault(c, at,
                     "not a key of 32 bytes (64 hex digits or base64); make one with `dunlin "
                     "keygen --out FILE`");
    else if (sodium_is_zero(c->keys[c->key_count], CONFIG_KEY_BYTES))
        config_fault(c, at, "this key is all zeros; make one with `dunlin keygen --out FILE`");
    else
        c->key_count++;
}

static bool begins_with_key(const char *text)
{
    char word[128];
    uint8_t key[CONFIG_KEY_BYTES];
    (void)snprintf(word, sizeof word, "%.*s", (int)strcspn(text, ", \t\r"), text);
    bool is_key = config_parse_key(word, key) == DUN_OK;
    sodium_memzero(word, sizeof word);
    sodium_memzero(key, sizeof key);
    return is_key;
}

/* Is a key, or a large part of one, anywhere in @line before a #? Hardly any word of a comment is
 * so long. */
static bool resembles_key(const char *line)
{
    enum { KEY_CHARS_MIN = 24 };
    for (size_t n; *(line += strspn(line, " \t\r")) != '\0' && *line != '#'; line += n) {
        n = strcspn(line, " \t\r");
        if (n >= KEY_CHARS_MIN && memmem(line, n, "://", 3) == NULL) return true;
    }
    return false;
}

/* A terminal or an editor shows what follows a lone carriage return as a line of its own. */
static bool has_hidden_line(const char *line)
{
    const char *rest = strchr(line, '\r');
    return rest != NULL && rest[strspn(rest, " \t\r")] != '\0';
}

/* Cuts the key out of a line of the file. What follows a blank is a comment, and so is an indented
 * line that is no key. */
static char *key_of_line(struct config *c, const struct config_source *at, char *line)
{
    char *word = line + strspn(line, " \t"), *end = word + strcspn(word, " \t\r");
    if (has_hidden_line(line))
        config_warn(c, at,
                    "a carriage return ends no line, so what follows it is left out; save the file "
                    "with LF or CRLF");
    if (word[0] == '#' || word == end) return word + strlen(word);
    if (word != line && !begins_with_key(word)) {
        config_warn(c, at, "this line is no key, and is left out; %s",
                    resembles_key(word) ? "if it is a damaged one, copy it again from another peer"
                                        : "begin a comment with #");
        return word + strlen(word);
    }
    if (resembles_key(end))
        config_warn(c, at, "the second key of this line is left out; write one key a line");
    *end = '\0';
    return word;
}

/* An indented key only decrypts: existing files indent a key to put it out of use. */
static void encrypt_with_last_key(struct config *c, const struct config_source *at)
{
    uint8_t key[CONFIG_KEY_BYTES];
    memcpy(key, c->keys[c->key_count - 1], sizeof key);
    memmove(c->keys[1], c->keys[0], (c->key_count - 1) * sizeof key);
    memcpy(c->keys[0], key, sizeof key);
    sodium_memzero(key, sizeof key);
    config_warn(
        c, at, "this key encrypts, because those before it are indented; remove their indentation");
}

/* A file has one key a line. The value of cluster.key may also separate keys by commas or blanks,
 * as line breaks are awkward in a variable. */
static void parse_cluster_key(struct config *c)
{
    bool file = c->key_file != NULL, only_indented = true;
    struct config_source at = *config_source_of(c, "cluster.key");
    uint32_t faults = c->fault_count;
    char *copy = dun_strdup(c->cluster_key), *rest = copy;
    if (file) at = (struct config_source){.from = dun_slice_str(c->key_file)};
    while (rest != NULL && !config_is_full(c)) {
        char *line = strsep(&rest, "\n");
        bool indented = line[0] == ' ' || line[0] == '\t';
        uint32_t before = c->key_count;
        if (file) {
            at.line++;
            line = key_of_line(c, &at, line);
        }
        for (char *word; (word = strsep(&line, ", \t\r")) != NULL && word[0] != '#';)
            if (word[0] != '\0') add_key(c, &at, word);
        if (!file || indented || c->key_count == before) continue;
        if (before != 0 && only_indented) encrypt_with_last_key(c, &at);
        only_indented = false;
    }
    sodium_memzero(copy, strlen(c->cluster_key));
    dun_free(copy);
    if (file) at.line = 0;
    if (c->key_count == 0 && c->fault_count == faults)
        config_fault(c, &at, "holds no key; make one with `dunlin keygen --out FILE`");
}

/* ---- checks across keys ---- */

static bool check_seconds(struct config *c, const char *key, uint64_t ms)
{
    if (ms % 1000 == 0) return true;
    config_fault(c, config_source_of(c, key),
                 "%s: %llums; it must be a whole number of seconds, for instance %llus", key,
                 (unsigned long long)ms, (unsigned long long)ms / 1000 + 1);
    return false;
}

static void check_ping(struct config *c)
{
    if (c->pong_ms == 0) {
        c->pong_ms = DUN_PONG_S_DEFAULT * 1000;
        if (c->pong_ms >= c->ping_ms) c->pong_ms = (c->ping_ms - 1) / 1000 * 1000;
    }
    (void)check_seconds(c, "client.min_ping_interval", c->ping_ms_min);
    bool whole = check_seconds(c, "client.ping_interval", c->ping_ms);
    whole = check_seconds(c, "client.pong_timeout", c->pong_ms) && whole;
    if (!whole || c->pong_ms < c->ping_ms || config_source_of(c, "client.ping_interval")->refused)
        return;
    config_fault(
        c, config_source_of(c, "client.pong_timeout"),
        "client.pong_timeout: %llus is not below client.ping_interval, %llus; lower it, or "
        "leave it out",
        (unsigned long long)c->pong_ms / 1000, (unsigned long long)c->ping_ms / 1000);
}

static void check_personal(struct config *c)
{
    const char *key = "client.subscribe_to_user_personal_channel.personal_channel_namespace";
    const char *name = c->personal_namespace == NULL ? "" : c->personal_namespace;
    if (c->single_connection && !c->personal_channels) {
        const char *single = "client.subscribe_to_user_personal_channel.single_connection";
        config_fault(c, config_source_of(c, single),
                     "%s: works only with `enabled: true` beside it; add that", single);
    }
    if (c->personal_channels && name[0] == '@')
        config_fault(c, config_source_of(c, key),
                     "%s: a tree has no names with #; name another namespace", key);
    if (c->personal_channels && config_namespace_place(c, name) == c->namespace_count)
        config_fault(c, config_source_of(c, key),
                     "%s: there is no namespace \"%s\"; add it to namespaces", key, name);
}

static void check_path_prefix(struct config *c)
{
    static const char allowed[] =
        "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789-._~/";
    const char *path = c->path_prefix;
    if (path == NULL) return;
    size_t len = strlen(path);
    if (path[0] == '/' && path[len - 1] != '/' && strspn(path, allowed) == len) return;
    config_fault(c, config_source_of(c, "client.path_prefix"),
                 "client.path_prefix: write a path like /realtime: a slash first and none last, "
                 "and only letters, digits and -._~ between slashes");
}

/* These options need a history, and a history needs both its size and its age. */
static void check_history(struct config *c, uint32_t index)
{
    static const char *const needy[] = {"force_recovery", "allow_recovery", "force_positioning",
                                        "allow_positioning"};
    const struct hub_namespace *ns = &c->namespaces[index];
    const struct config_source *at = c->namespace_sources[index];
    const char *only = ns->store.history_size != 0 ? "history_size" : "history_ttl";
    bool none = ns->store.history_size == 0 && ns->store.history_ttl_ms == 0;
    if (hub_namespace_has_history(ns) || ns->source == HUB_SOURCE_OUT) return;
    if (hub_namespace_is_tree(ns)) return;                /* config_finish_trees() has said so, */
    if (ns->last_value || ns->conflation_ms != 0) return; /* or config_finish_newest() */
    for (size_t i = 0; i < config_options.count; i++) {
        const struct key *k = &config_options.at[i];
        if (at[i].refused) return;
        if (!none && strcmp(k->name, only) == 0)
            config_fault(c, &at[i],
                         "%s: keeps nothing in namespace \"%s\" without the other; write "
                         "history_size and history_ttl",
                         only, ns->store.name);
        for (size_t n = 0; none && n < DUN_COUNT(needy); n++)
            if (strcmp(k->name, needy[n]) == 0 && *(const bool *)((const char *)ns + k->offset))
                config_fault(c, &at[i],
                             "%s: namespace \"%s\" keeps no history; write history_size and "
                             "history_ttl, for instance 100 and 300s",
                             k->name, ns->store.name);
    }
}

/* An SDK resumes only a subscription that was recoverable, and few applications ask for that. */
static void set_recovery_default(struct config *c, uint32_t n)
{
    struct hub_namespace *ns = &c->namespaces[n];
    if (!option_is_given(c, n, "force_recovery"))
        ns->force_recovery = hub_namespace_has_history(ns);
}

static bool is_meant_to_vote(const struct config *c)
{
    for (uint32_t i = 0; c->name != NULL && i < c->voters.count; i++)
        if (strcmp(c->voters.at[i], c->name) == 0) return true;
    return c->voters_wanted != 0;
}

static void check_max_memory(struct config *c, uint32_t n)
{
    enum { MESSAGES_MIN = 16 };
    const struct hub_namespace *ns = &c->namespaces[n];
    uint64_t limit = ns->store.max_memory, least = MESSAGES_MIN * c->max_message_size;
    bool fed = hub_source_feeds(ns->source);
    if (limit == 0) return;
    if (ns->source == HUB_SOURCE_OUT) {
        option_refuse(c, n, "max_memory", "only writes to Kafka, and keeps nothing; remove this");
    } else if (ns->store.evicted_last) {
        option_refuse(c, n, "max_memory",
                      "has to keep the newest record of every key; remove this");
    } else if (limit < least) {
        config_fault(c, option_source(c, n, "max_memory"),
                     "max_memory: namespace \"%s\" needs room for %d messages of "
                     "store.max_message_size; write at least %lluKiB",
                     ns->store.name, MESSAGES_MIN, (unsigned long long)(least + 1023) / 1024);
    } else if (limit > (fed ? c->kafka.history_memory : c->max_memory) && is_meant_to_vote(c)) {
        /* An edge needs the namespaces of the voters, but not their memory. */
        config_fault(c, option_source(c, n, "max_memory"),
                     "max_memory: namespace \"%s\" cannot have more than %s, of which it is a "
                     "part; lower it, or raise that",
                     ns->store.name, fed ? "kafka.history_memory" : "store.max_memory");
    }
}

static void fill_networks(struct config *c)
{
    for (uint32_t i = 0; i < c->trusted.count; i++) {
        dun_err e = config_parse_network(c->trusted.at[i], &c->nets[i]);
        DUN_ASSERT(e == DUN_OK); /* check_item() has accepted it */
    }
}

static void set_default(char **text, const char *value)
{
    if (*text == NULL) *text = dun_strdup(value);
}

void config_finish(struct config *c)
{
    char host[DUN_NAME_MAX + 1] = "";
    if (c->name == NULL && !config_source_of(c, "name")->refused) {
        (void)gethostname(host, sizeof host - 1);
        if (dun_name_ok(dun_slice_str(host)))
            set_default(&c->name, host);
        else
            config_fault(c, &(struct config_source){0},
                         "name: \"%s\", which this host is called, is not a peer's name; write one "
                         "with --name",
                         host);
    }
    config_voters_finish(c);
    check_ping(c);
    if (c->store_dir == NULL && c->store_sync != 0)
        config_warn(c, config_source_of(c, "store.sync"),
                    "store.sync has no effect, and history is in memory only; set store.dir");
    fill_networks(c);
    if (c->cluster_key != NULL) parse_cluster_key(c);
    (void)config_namespace(c, "", (struct config_source){0});
    config_finish_mqtt(c);
    config_finish_trees(c);
    config_finish_kafka(c);
    config_finish_newest(c);
    check_personal(c);
    check_path_prefix(c);
    for (uint32_t i = 0; i < c->namespace_count; i++) {
        check_history(c, i);
        set_recovery_default(c, i);
        check_max_memory(c, i);
    }
    /* Without a key peers may talk over loopback only. */
    set_default(&c->gossip_listen, c->key_count > 0 ? ":7946" : "127.0.0.1:7946");
    set_default(&c->replication_listen, c->key_count > 0 ? ":7947" : "127.0.0.1:7947");
}
