/* cmd/dunlind/config/config.c: how one value is checked and set. */
#include "cmd/dunlind/config/config.h"

#include "base/addr.h"
#include "base/alloc.h"
#include "base/assert.h"
#include "base/buf.h"
#include "base/name.h"
#include "cmd/dunlind/config/config_kafka.h"
#include "cmd/dunlind/config/config_keys.h"
#include "cmd/dunlind/config/config_routes.h"
#include "cmd/dunlind/config/config_template.h"
#include "cmd/dunlind/config/config_users.h"
#include "cmd/secret_text.h"
#include "cmd/spelling.h"
#include "cmd/units.h"

#include <ctype.h>
#include <sodium.h>
#include <stddef.h>
#include <stdio.h>
#include <string.h>
#include <strings.h>

/* Is @name one that the MAP @k can hold, with the name of @k before it? */
static bool is_in_map(const struct key *k, const char *name)
{
    if (k->kind != MAP && k->kind != USERS && k->kind != ROUTES) return false;
    size_t n = strlen(k->name);
    if (strncmp(name, k->name, n) != 0 || name[n] != '.') return false;
    if (k->kind != MAP) return true; /* config_users.c or config_routes.c checks the rest */
    const char *own = name + n + 1;
    size_t len = strlen(own);
    static const char letters[] =
        "ABCDEFGHIJKLMNOPQRSTUVWXYZ-abcdefghijklmnopqrstuvwxyz0123456789._";
    return len > 0 && len < CONFIG_VARIABLE_MAX &&
           strspn(own, (k->flags & KEY_HEADERS) != 0 ? letters : strchr(letters, 'a')) == len;
}

const struct key *config_find_key(const char *name)
{
    for (size_t i = 0; i < config_keys.count; i++)
        if (strcmp(config_keys.at[i].name, name) == 0 || is_in_map(&config_keys.at[i], name))
            return &config_keys.at[i];
    return NULL;
}

static const struct key *find_option(const char *name)
{
    for (size_t i = 0; i < config_options.count; i++)
        if (strcmp(config_options.at[i].name, name) == 0) return &config_options.at[i];
    return NULL;
}

const struct config_source *config_source_of(const struct config *c, const char *key)
{
    const struct key *k = config_find_key(key);
    DUN_ASSERT(k != NULL);
    return &c->sources[k - config_keys.at];
}

bool config_is_secret(const char *key)
{
    const struct key *k = config_find_key(key);
    if (k == NULL) return false;
    if ((k->flags & KEY_PASSWORDS) != 0) return config_kafka_is_secret(key + strlen(k->name));
    return (k->flags & KEY_SECRET) != 0;
}

bool config_is_kafka(const struct key *k)
{
    return (k->flags & KEY_KAFKA) != 0;
}

const void *config_option_at(const struct config *c, uint32_t place, const struct key *k)
{
    const void *base = &c->namespaces[place];
    if (config_is_kafka(k)) base = &c->kafka.feeds[place];
    if ((k->flags & KEY_TREE) != 0) base = &c->trees[place];
    return (const char *)base + k->offset;
}

enum config_form config_form_of(const char *key)
{
    size_t n = strlen(key);
    const struct key *k = config_find_key(key);
    if (k != NULL && k->kind == MAP && strcmp(k->name, key) == 0) return CONFIG_MAP;
    if (k != NULL && k->kind == ROUTES) return CONFIG_ROUTES;
    if (k != NULL) return k->kind == LIST ? CONFIG_LIST : CONFIG_VALUE;
    for (size_t i = 0; i < config_keys.count; i++)
        if (strncmp(config_keys.at[i].name, key, n) == 0 && config_keys.at[i].name[n] == '.')
            return CONFIG_SECTION;
    return CONFIG_NOTHING;
}

bool config_option_is_list(const char *option)
{
    const struct key *k = find_option(option);
    return k != NULL && k->kind == LIST;
}

bool config_is_channel(const char *key)
{
    const struct key *list = config_find_key(key), *k = find_option(key);
    if (list != NULL && list->kind == ROUTES) {
        const struct key_table fields = config_routes_fields(list);
        for (uint32_t i = 0; i < fields.count; i++)
            if (strcmp(fields.at[i].name, strrchr(key, '.') + 1) == 0) k = &fields.at[i];
    }
    return k != NULL && (k->flags & KEY_CHANNEL) != 0;
}

bool config_is_path(const char *key)
{
    const struct key *k = config_find_key(key);
    if (k == NULL) return false;
    if (k->kind == USERS) return config_users_is_path(key);
    if (k->kind != MAP) return (k->flags & (KEY_FILE | KEY_PATH)) != 0;
    const char *last = strrchr(key, '.');
    if (config_is_kafka(k) && (strcmp(last, ".location") == 0 || strcmp(last, ".keytab") == 0))
        return true;
    return config_is_secret(key) && config_file_stem(key) != 0;
}

bool config_takes_one(const char *key)
{
    const struct key *k = config_find_key(key);
    return k != NULL && (k->flags & KEY_ONE) != 0;
}

static const char *like(const struct key_table *t, const char *name)
{
    const char *best = NULL;
    size_t n = strlen(name);
    uint32_t best_edits = n < 4 ? 1 : n < 8 ? 2 : 3; /* one more than may be */
    for (uint32_t i = 0; i < t->count; i++) {
        const char *whole = t->at[i].name, *dot = strchr(whole, '.');
        uint32_t edits = spelling_distance(name, whole);
        bool by_part = dot != NULL && spelling_distance(name, dot + 1) < edits;
        if (by_part) edits = spelling_distance(name, dot + 1);
        /* Of two that are equally near, one without a section needs no further change. */
        bool simpler =
            best != NULL && edits == best_edits && dot == NULL && strchr(best, '.') != NULL;
        if (edits >= best_edits && !simpler) continue;
        best = whole;
        best_edits = edits;
    }
    return best;
}

const char *config_key_like(const char *name)
{
    return like(&config_keys, name);
}

const char *config_option_like(const char *name)
{
    return like(&config_options, name);
}

/* ---- one value ---- */

struct setting {
    struct config *c;
    const struct key *key;
    const char *name; /* of the key; in a MAP with that of the value */
    const struct config_source *at;
};

static dun_err bad(const struct setting *s, const char *value, const char *want)
{
    char shown[SECRET_TEXT_SHOWN_SIZE];
    if (config_is_secret(s->name))
        config_fault(s->c, s->at, "%s: this secret %s", s->name, want);
    else
        config_fault(s->c, s->at, "%s: \"%s\" %s", s->name, secret_text_shown(value, shown), want);
    return DUN_E_CONFIG;
}

/* Those who read these files name them in their messages. config_secret.c reads the other ones. */
static dun_err check_path(const struct setting *s, const char *path)
{
    char shown[SECRET_TEXT_SHOWN_SIZE];
    bool holds_key = (s->key->flags & KEY_FILE) != 0 && s->key->kind == LIST;
    bool is_doubtful = holds_key || ((s->key->flags & KEY_PATH) != 0 &&
                                     strstr(secret_text_shown(path, shown), "***") != NULL);
    bool is_inline_key =
        strcmp(s->name, "token.public_keys") == 0 && strstr(path, "-----BEGIN ") != NULL;
    if (!is_doubtful || is_inline_key || secret_text_is_path(path)) return DUN_OK;
    config_fault(s->c, s->at,
                 "%s: there is no such file; the name is not shown, as it could be a secret",
                 s->name);
    return DUN_E_CONFIG;
}

static void set_text(void *at, const char *value)
{
    char **text = at;
    dun_free(*text);
    *text = dun_strdup(value);
}

static void clear_list(struct config_list *l)
{
    for (uint32_t i = 0; i < l->count; i++)
        dun_free(l->at[i]);
    l->count = 0;
}

void config_free_pair(struct config_pair p)
{
    dun_free(p.name);
    dun_free(p.value);
    dun_free(p.file);
}

static void clear_map(struct config_map *m)
{
    for (uint32_t i = 0; i < m->count; i++)
        config_free_pair(m->at[i]);
    m->count = 0;
}

static dun_err check_origin(const struct setting *s, const char *item)
{
    char sent[CONFIG_ORIGIN_MAX + 1], want[CONFIG_ORIGIN_MAX + 96];
    if (strcmp(item, "*") == 0 || strcmp(item, "null") == 0 || strcmp(item, "file://") == 0)
        return DUN_OK;
    if (config_parse_origin(item, sent) != DUN_OK)
        return bad(s, item,
                   "is no origin; write SCHEME://HOST[:PORT], in which * stands for any text");
    if (strcmp(item, sent) == 0) return DUN_OK;
    if (item[0] == '*' && strcmp(item, strstr(sent, "://") + 3) == 0)
        return DUN_OK; /* any scheme */
    snprintf(want, sizeof want, "is not what browsers send; write \"%s\"%s", sent,
             strstr(item, "://") == NULL ? ", or http:// for a page without TLS" : "");
    return bad(s, item, want);
}

static dun_err parse_address(const struct setting *s, const char *value, enum dun_addr_use use,
                             struct dun_addr *out)
{
    const char *why;
    char want[160];
    if (dun_addr_parse(value, use, out, &why) == DUN_OK) return DUN_OK;
    snprintf(want, sizeof want, "is not an address%s: %s",
             use == DUN_ADDR_CONNECT ? " to connect to" : "", why);
    return bad(s, value, want);
}

static dun_err check_item(const struct setting *s, char *const *items, uint32_t i)
{
    struct dun_addr a;
    struct addr_net net;
    const char *item = items[i];
    if (item[0] == '\0') return bad(s, "", "is an empty entry; remove it");
    if ((s->key->flags & KEY_FILE) != 0 && strstr(item, "-----BEGIN") != NULL) {
        config_fault(s->c, s->at, "%s: takes the name of a file; give the key itself in %s",
                     s->name, s->key[-1].name);
        return DUN_E_CONFIG;
    }
    if (check_path(s, item) != DUN_OK) return DUN_E_CONFIG;
    if (strcmp(s->key->name, "join") == 0) return parse_address(s, item, DUN_ADDR_CONNECT, &a);
    if (strcmp(s->key->name, "client.listen") == 0)
        return parse_address(s, item, DUN_ADDR_LISTEN, &a);
    if (strcmp(s->key->name, "client.allowed_origins") == 0) return check_origin(s, item);
    if (strcmp(s->key->name, "client.trusted_addresses") == 0)
        return config_parse_network(item, &net) == DUN_OK
                   ? DUN_OK
                   : bad(s, item,
                         "is neither an address nor a network; write for instance 10.0.0.7, "
                         "10.0.0.0/24 or 2001:db8::/32");
    if (config_is_kafka(s->key)) {
        const char *want = config_kafka_fault(s->key->name, item);
        if (want != NULL) return bad(s, item, want);
    } else if (strcmp(s->key->name, "voters") != 0) {
        return DUN_OK;
    } else if (!dun_name_ok(dun_slice_str(item))) {
        return bad(s, item,
                   "is not a peer's name; write 1 to 63 letters, digits or other printable ASCII "
                   "without blanks, commas and quotes");
    }
    for (uint32_t k = 0; k < i; k++)
        if (strcmp(item, items[k]) == 0) return bad(s, item, "is named twice; remove one");
    return DUN_OK;
}

static dun_err set_items(const struct setting *s, struct config_list *l, char *const *items,
                         const uint32_t *lines, uint32_t count)
{
    const struct key *k = s->key;
    dun_err e = DUN_OK;
    if (k->kind == USERS) return config_users_set_list(s->c, s->name, items, lines, count, s->at);
    if (count < k->min || count > k->max) {
        config_fault(s->c, s->at, "%s: %u entries; write %llu to %llu", k->name, count,
                     (unsigned long long)k->min, (unsigned long long)k->max);
        return DUN_E_CONFIG;
    }
    for (uint32_t i = 0; i < count; i++) {
        struct config_source at = *s->at;
        if (lines != NULL) at.line = lines[i];
        if (check_item(&(struct setting){s->c, k, s->name, &at}, items, i) != DUN_OK)
            e = DUN_E_CONFIG;
    }
    if (e != DUN_OK) return e;
    clear_list(l);
    for (uint32_t i = 0; i < count; i++)
        l->at[l->count++] = dun_strdup(items[i]);
    return DUN_OK;
}

static dun_err set_csv(const struct setting *s, struct config_list *l, const char *value)
{
    char *items[CONFIG_LIST_MAX + 1];
    uint32_t count = 0;
    char *copy = dun_strdup(value), *rest = copy;
    while (rest != NULL && value[0] != '\0' && count <= CONFIG_LIST_MAX) {
        char *item = strsep(&rest, ",");
        while (*item == ' ')
            item++;
        for (size_t n = strlen(item); n > 0 && item[n - 1] == ' '; n--)
            item[n - 1] = '\0';
        items[count++] = item;
    }
    dun_err e = set_items(s, l, items, NULL, count);
    dun_free(copy);
    return e;
}

static bool parse_count(const char *value, uint64_t *out)
{
    uint64_t v = 0;
    if (value[0] == '\0' || strlen(value) > 18) return false;
    for (const char *p = value; *p != '\0'; p++) {
        if (*p == '_' && p > value) continue; /* 10_000 */
        if (*p < '0' || *p > '9') return false;
        v = v * 10 + (uint64_t)(*p - '0');
    }
    *out = v;
    return true;
}

static bool parse_conflation(const char *value, uint64_t *ms)
{
    bool on = true;
    *ms = strcasecmp(value, "slow") == 0 ? HUB_CONFLATION_SLOW : 0;
    if (*ms != 0 || (config_parse_bool(value, &on) == DUN_OK && !on)) return true;
    return units_parse_duration(value, ms) &&
           (*ms == 0 || (*ms >= HUB_CONFLATION_MS_MIN && *ms <= HUB_CONFLATION_MS_MAX));
}

static bool parse_number(const struct key *k, const char *value, uint64_t *v, const char **want)
{
    *v = 0;
    if (k->zero_word != NULL && strcmp(value, k->zero_word) == 0) return true;
    if ((k->flags & KEY_SLOW) != 0) {
        *want = "is no kind of conflation; write off, slow, or an interval from 10ms to 1m";
        return parse_conflation(value, v);
    }
    if (k->kind == DURATION) {
        *want = "is not a duration; write for instance 500ms, 30s, 5m or 1h";
        return units_parse_duration(value, v);
    }
    if (k->kind == SIZE) {
        *want = "is not a size; write for instance 64KiB, 512MiB or 2GiB";
        return units_parse_size(value, v);
    }
    *want = k->zero_word == NULL ? "is not a whole number; write for instance 100"
                                 : "is neither a number nor auto; write for instance 4";
    return parse_count(value, v) && (*v != 0 || k->zero_word == NULL);
}

/* "2s to 1h", in the unit of the key. */
static void range_text(const struct key *k, char *out, size_t size)
{
    char min[CONFIG_NUMBER_MAX], max[CONFIG_NUMBER_MAX];
    config_number_text(k, k->zero_word != NULL ? 1 : k->min, min);
    config_number_text(k, k->max, max);
    snprintf(out, size, "is out of range; write %s to %s", min, max);
}

static dun_err set_number(const struct setting *s, void *at, const char *value, bool narrow)
{
    const struct key *k = s->key;
    uint64_t v;
    const char *want;
    if (!parse_number(k, value, &v, &want)) return bad(s, value, want);
    if (v < k->min || v > k->max) {
        char range[96];
        range_text(k, range, sizeof range);
        return bad(s, value, range);
    }
    if (narrow) {
        *(uint32_t *)at = (uint32_t)v;
    } else {
        *(uint64_t *)at = v;
    }
    return DUN_OK;
}

static dun_err set_address(const struct setting *s, void *at, const char *value)
{
    struct dun_addr a;
    char text[DUN_ADDR_MAX + 1];
    bool listen = strstr(s->key->name, ".advertise") == NULL;
    if (s->key->zero_word != NULL && strcmp(value, s->key->zero_word) == 0) {
        set_text(at, value);
        return DUN_OK;
    }
    dun_err e = parse_address(s, value, listen ? DUN_ADDR_LISTEN : DUN_ADDR_CONNECT, &a);
    if (e != DUN_OK) return e;
    dun_addr_print(a.host, a.port, text, sizeof text);
    set_text(at, text);
    return DUN_OK;
}

/* Refuses secrets that are easy to guess. --dev takes short ones, as the SDKs' tests have them. */
static dun_err check_secret(const struct setting *s, const char *value)
{
    size_t n = strlen(value);
    if ((s->key->flags & KEY_HEADERS) != 0) return DUN_OK; /* see config_backend.c */
    if (strcmp(value, "...") == 0)
        return bad(s, value,
                   "is still the placeholder; make one with `dunlin keygen --secret`, the same for "
                   "all peers");
    if (n < CONFIG_SECRET_MIN && !s->c->dev)
        return bad(s, value, "has under 16 bytes; make a longer one with `dunlin keygen --secret`");
    if (strspn(value, (const char[]){value[0], '\0'}) == n)
        return bad(s, value, "is one letter repeated; make one with `dunlin keygen --secret`");
    return DUN_OK;
}

void config_check_secret(struct config *c, const char *key, const char *value,
                         const struct config_source *at)
{
    (void)check_secret(&(struct setting){c, config_find_key(key), key, at}, value);
}

static dun_err set_named(const struct setting *s, void *at, const char *value)
{
    const struct key *k = s->key;
    if (strlen(value) < k->min) return bad(s, value, "is empty; write a value or remove the key");
    if (strlen(value) > k->max) {
        char text[64];
        snprintf(text, sizeof text, "is too long; write at most %llu bytes",
                 (unsigned long long)k->max);
        return bad(s, value, text);
    }
    if (check_path(s, value) != DUN_OK) return DUN_E_CONFIG;
    bool password = (k->flags & (KEY_SECRET | KEY_LINES)) == KEY_SECRET;
    if (password && check_secret(s, value) != DUN_OK) return DUN_E_CONFIG;
    if (strcmp(k->name, "name") == 0 && !dun_name_ok(dun_slice_str(value)))
        return bad(s, value,
                   "is not a peer's name; write letters, digits or other printable ASCII without "
                   "blanks, commas and quotes");
    const char *want = config_is_kafka(k) ? config_kafka_fault(k->name, value) : NULL;
    if (want != NULL) return bad(s, value, want);
    if (strcmp(k->name, "client.assign") == 0 && strcmp(value, "ip") != 0 &&
        strcmp(value, "ip_port") != 0)
        return bad(s, value, "is neither ip nor ip_port; write one of them");
    set_text(at, value);
    return DUN_OK;
}

static dun_err set_word(const struct setting *s, uint32_t *at, const char *value)
{
    const char *words = s->key->zero_word;
    char want[96];
    uint32_t count = 1;
    for (const char *p = words; *p != '\0'; p++)
        count += *p == ',';
    for (uint32_t i = 0; i < count; i++) {
        struct dun_slice word = config_word(words, i);
        /* Programs that read YAML 1.1 and write it again turn off into false. */
        const char *given =
            dun_slice_is(word, "off") && strcasecmp(value, "false") == 0 ? "off" : value;
        if (strlen(given) != word.len || strncasecmp(given, (const char *)word.data, word.len) != 0)
            continue;
        *at = i;
        return DUN_OK;
    }
    snprintf(want, sizeof want, "is no value for this; write one of %s", words);
    return bad(s, value, want);
}

static dun_err check_kafka_pair(const struct setting *s, const char *name, const char *value)
{
    const char *want = config_kafka_fault(s->key->name, value);
    char why[CONFIG_WHY_MAX];
    if (want != NULL) return bad(s, value, want);
    if (config_is_secret(s->name) && (value[0] == '\0' || strcmp(value, "...") == 0))
        return bad(s, value, "is still a placeholder; write the one that the brokers know");
    if (!config_kafka_setting_ok(name, value, why, sizeof why)) {
        config_fault(s->c, s->at, "%s", why);
        return DUN_E_CONFIG;
    }
    return DUN_OK;
}

/* Replaces the value of that name. */
/* One spelling for each header, so that a later source replaces an earlier one. The name of a
 * variable gives dots for its dashes. */
static const char *header_name(const char *name, char out[CONFIG_VARIABLE_MAX])
{
    size_t stem = config_file_stem(name);
    (void)snprintf(out, CONFIG_VARIABLE_MAX, "%s", name);
    for (size_t i = 0; out[i] != '\0' && (stem == 0 || i < stem); i++)
        out[i] = out[i] == '.' ? '-' : (char)tolower((unsigned char)out[i]);
    return out;
}

static dun_err set_pair(const struct setting *s, struct config_map *m, const char *value)
{
    size_t prefix = strlen(s->key->name) + 1;
    if (strlen(s->name) < prefix) { /* the value may be a secret */
        config_fault(s->c, s->at, "%s: holds names of its own; write %s.NAME=VALUE", s->name,
                     s->name);
        return DUN_E_CONFIG;
    }
    char header[CONFIG_VARIABLE_MAX];
    const char *name = s->name + prefix;
    if ((s->key->flags & KEY_HEADERS) != 0) name = header_name(name, header);
    uint32_t i = 0;
    /* config_read_secrets() checks such an entry, when all sources have been read. */
    bool names_file = config_is_secret(s->name) && config_file_stem(name) != 0;
    dun_err e = names_file                  ? DUN_OK
                : config_is_kafka(s->key)   ? check_kafka_pair(s, name, value)
                : config_is_secret(s->name) ? check_secret(s, value)
                                            : DUN_OK;
    if (e != DUN_OK) return e;
    while (i < m->count && strcmp(m->at[i].name, name) != 0)
        i++;
    if (i == s->key->max) return bad(s, value, "is one value too many; remove some");
    if (i == m->count) m->at[m->count++] = (struct config_pair){.name = dun_strdup(name)};
    set_text(&m->at[i].value, value);
    m->at[i].source = *s->at;
    m->at[i].names_file = names_file;
    return DUN_OK;
}

/* One fault is enough: the remedy is the same for all. */
static dun_err refuse_kafka(const struct setting *s)
{
    if (!s->c->lacks_kafka)
        config_fault(s->c, s->at,
                     "%s: this dunlind was built without Kafka; install a package with it or build "
                     "with -DDUN_KAFKA=ON",
                     s->key->name);
    s->c->lacks_kafka = true;
    return DUN_E_CONFIG;
}

/* @narrow: a COUNT is a uint32_t there. */
static dun_err parse_value(const struct setting *s, void *at, const char *value, bool narrow)
{
    switch (s->key->kind) {
    case TEXT: return set_named(s, at, value);
    case ADDRESS: return set_address(s, at, value);
    case LIST: return set_csv(s, at, value);
    case MAP: return set_pair(s, at, value);
    case USERS:
        return config_users_is_list(s->name) ? set_csv(s, NULL, value)
                                             : config_users_set(s->c, s->name, value, s->at);
    case ROUTES: break; /* set_route() takes their fields one by one */
    case WORD: return set_word(s, at, value);
    case BOOL:
        return config_parse_bool(value, at) == DUN_OK
                   ? DUN_OK
                   : bad(s, value, "is neither true nor false; write one of them");
    case LEVEL:
        return config_parse_level(value, at) == DUN_OK
                   ? DUN_OK
                   : bad(s, value, "is no level; write error, warning, info or debug");
    case DURATION:
    case SIZE: return set_number(s, at, value, false);
    case COUNT: return set_number(s, at, value, narrow);
    }
    DUN_UNREACHABLE();
}

static bool is_placeholder(const struct setting *s, const char *value)
{
    if (s->at->literal) return false;
    /* A MAP without the name of an entry is refused later, without showing the value. */
    if (s->key->kind == MAP && strcmp(s->name, s->key->name) == 0) return false;
    /* A broker's password is not ours to choose, and a placeholder there only fails to log in. */
    if (config_is_secret(s->name))
        return config_is_kafka(s->key) ? template_is_marked(value) : template_is_all(value);
    return template_occurs(value, (s->key->flags & KEY_CHANNEL) != 0);
}

static dun_err set_value(const struct setting *s, void *at, const char *value, bool narrow)
{
    if (config_is_kafka(s->key) && !CONFIG_HAS_KAFKA) return refuse_kafka(s);
    size_t len = strlen(value);
    /* A YAML block scalar, or a variable filled from a file, ends with a line break. */
    bool trims = config_is_secret(s->name) || (s->key->flags & KEY_FILE) != 0;
    while (trims && len > 0 && (value[len - 1] == '\n' || value[len - 1] == '\r'))
        len--;
    char *copy = dun_strdup(value);
    copy[len] = '\0';
    dun_err e = is_placeholder(s, copy) ? bad(s, copy, TEMPLATE_UNRENDERED)
                                        : parse_value(s, at, copy, narrow);
    if (e == DUN_OK && (s->key->flags & KEY_SIGNS) != 0) set_text(at, value);
    sodium_memzero(copy, len);
    dun_free(copy);
    return e;
}

/* The last word decides, so a later source makes up for an earlier one. */
static void note_source(struct config_source *source, struct config_source at, dun_err e)
{
    *source = at;
    source->refused = e != DUN_OK;
}

/* The setting is "LIST.NAME.FIELD". */
static dun_err set_route(const struct setting *s, struct config_routes *routes, const char *value)
{
    if (!CONFIG_HAS_KAFKA) return refuse_kafka(s);
    const char *start = s->name + strlen(s->key->name), *dot = strrchr(start, '.');
    if (dot == NULL || dot == start) {
        config_fault(s->c, s->at, "%.80s: write %s.NAME.FIELD=VALUE", s->name, s->key->name);
        return DUN_E_CONFIG;
    }
    struct dun_slice name = dun_slice(start + 1, (size_t)(dot - start) - 1);
    uint32_t place = config_routes_place(routes, name);
    if (place == routes->count && config_routes_add(s->c, s->key, name, s->at) == NULL)
        return DUN_E_CONFIG;
    struct config_route *r = &routes->at[place];
    const struct key *k = config_routes_field(s->c, s->key, dot + 1, s->at);
    dun_err e = DUN_E_CONFIG;
    if (k != NULL) {
        e = set_value(&(struct setting){s->c, k, s->name, s->at}, (char *)r + k->offset, value,
                      false);
        r->sources[k - config_routes_fields(s->key).at] = *s->at;
    }
    r->named.refused |= e != DUN_OK;
    return e;
}

/* ---- namespaces ---- */

static void *option_at(struct config *c, const struct hub_namespace *ns, const struct key *k)
{
    return (void *)(uintptr_t)config_option_at(c, (uint32_t)(ns - c->namespaces), k);
}

void config_set_option(struct config *c, struct hub_namespace *ns, const char *option,
                       const char *value, struct config_source at)
{
    const struct key *k = find_option(option);
    if (k != NULL) {
        dun_err e =
            set_value(&(struct setting){c, k, option, &at}, option_at(c, ns, k), value, true);
        note_source(&c->namespace_sources[ns - c->namespaces][k - config_options.at], at, e);
        return;
    }
    char shown[SECRET_TEXT_SHOWN_SIZE];
    const char *meant = config_option_like(option);
    config_fault(
        c, &at, "%s: no namespace option has this name; %s%s", secret_text_shown(option, shown),
        meant != NULL ? "did you mean " : "see docs/reference/keys.md", meant != NULL ? meant : "");
}

static bool ns_name_ok(const char *name)
{
    static const char allowed[] =
        "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789-_.";
    if (strcmp(name, STORE_NAMESPACE_SLASH) == 0) return true;
    size_t sign = name[0] == '@' && name[1] != '\0'; /* of a tree */
    return strlen(name) <= DUN_NAME_MAX && sign + strspn(name + sign, allowed) == strlen(name);
}

uint32_t config_namespace_place(const struct config *c, const char *name)
{
    uint32_t i = 0;
    while (i < c->namespace_count && strcmp(c->namespaces[i].store.name, name) != 0)
        i++;
    return i;
}

struct hub_namespace *config_namespace(struct config *c, const char *name, struct config_source at)
{
    uint32_t place = config_namespace_place(c, name);
    if (place < c->namespace_count) return &c->namespaces[place];
    if (!ns_name_ok(name)) {
        config_fault(c, &at,
                     "namespaces: \"%.80s\" is not a name; write up to %d letters, digits, '-', "
                     "'_' and '.', and begin a tree's name with '@'",
                     name, DUN_NAME_MAX);
        return NULL;
    }
    if (c->namespace_count == DUN_NAMESPACES_MAX) {
        config_fault(c, &at, "namespaces: \"%s\" is one too many; write up to %d", name,
                     DUN_NAMESPACES_MAX);
        return NULL;
    }
    struct hub_namespace *ns = &c->namespaces[c->namespace_count++];
    *ns = (struct hub_namespace){0};
    c->namespaces_at[place] = at;
    snprintf(ns->store.name, sizeof ns->store.name, "%s", name);
    return ns;
}

/* "namespaces.NAME.OPTION"; a name may hold dots, an option does not. */
static void set_dotted_namespace(struct config *c, const char *key, const char *value,
                                 struct config_source at)
{
    const char *name = key + strlen("namespaces."), *dot = strrchr(name, '.');
    char copy[DUN_NAME_MAX + 1];
    if (dot == NULL || (size_t)(dot - name) > DUN_NAME_MAX) {
        config_fault(c, &at, "%.80s: write namespaces.NAME.OPTION=VALUE", key);
        return;
    }
    memcpy(copy, name, (size_t)(dot - name));
    copy[dot - name] = '\0';
    struct hub_namespace *ns = config_namespace(c, copy, at);
    if (ns != NULL) config_set_option(c, ns, dot + 1, value, at);
}

void config_set(struct config *c, const char *key, const char *value, struct config_source at)
{
    const struct key *k = config_find_key(key);
    if (k != NULL) {
        const struct setting s = {c, k, key, &at};
        void *to = (char *)c + k->offset;
        dun_err e = k->kind == ROUTES ? set_route(&s, to, value) : set_value(&s, to, value, false);
        note_source(&c->sources[k - config_keys.at], at, e);
        return;
    }
    if (strncmp(key, "namespaces.", 11) == 0) {
        set_dotted_namespace(c, key, value, at);
        return;
    }
    char shown[SECRET_TEXT_SHOWN_SIZE];
    const char *meant = config_key_like(key);
    config_fault(c, &at, "%s: no key has this name; %s%s", secret_text_shown(key, shown),
                 meant != NULL ? "did you mean " : "see docs/reference/keys.md",
                 meant != NULL ? meant : "");
}

void config_refuse(struct config *c, const char *key, struct config_source at)
{
    const struct key *k = config_find_key(key);
    DUN_ASSERT(k != NULL);
    note_source(&c->sources[k - config_keys.at], at, DUN_E_CONFIG);
}

void config_set_list(struct config *c, struct hub_namespace *ns, const char *key,
                     char *const *items, const uint32_t *lines, uint32_t count,
                     struct config_source at)
{
    const struct key *k = ns == NULL ? config_find_key(key) : find_option(key);
    DUN_ASSERT(k != NULL && (k->kind == LIST || k->kind == USERS));
    const struct setting s = {c, k, key, &at};
    void *list = ns == NULL ? (char *)c + k->offset : option_at(c, ns, k);
    struct config_source *source =
        ns == NULL ? &c->sources[k - config_keys.at]
                   : &c->namespace_sources[ns - c->namespaces][k - config_options.at];
    bool refused = config_is_kafka(k) && !CONFIG_HAS_KAFKA;
    note_source(source, at, refused ? refuse_kafka(&s) : set_items(&s, list, items, lines, count));
}

/* ---- environment ---- */

/* Kubernetes and Docker describe a service named dunlin, or dunlin-client, to all of its
 * neighbours: DUNLIN_CLIENT_PORT=tcp://10.0.0.1:8000, DUNLIN_SERVICE_HOST=10.0.0.1. */
static bool is_service_link(const char *name, const char *value)
{
    return strstr(name, "SERVICE_HOST") != NULL || strstr(name, "SERVICE_PORT") != NULL ||
           strstr(name, "PORT_") != NULL || strstr(value, "://") != NULL;
}

static bool in_section(const char *variable)
{
    char section[CONFIG_VARIABLE_MAX];
    for (size_t i = 0; i < config_keys.count; i++) {
        const char *dot = strchr(config_keys.at[i].name, '.');
        config_variable_of(config_keys.at[i].name, section);
        if (dot != NULL &&
            strncmp(variable, section, (size_t)(dot - config_keys.at[i].name) + 1) == 0)
            return true;
    }
    return false;
}

/* Other programs use this prefix too, so refuse only names that look like a misspelt key. */
static void check_unknown_variable(struct config *c, const char *name, const char *value,
                                   struct config_source at)
{
    const char *meant = config_key_like(name);
    char variable[CONFIG_VARIABLE_MAX];
    /* These two only warn, because earlier releases start with them. */
    if (strncmp(name, "NAMESPACES", strlen("NAMESPACES")) == 0) {
        config_warn(c, &at,
                    "ignored, as namespaces have no variables; use the file, or --set "
                    "namespaces.NAME.OPTION=VALUE");
        return;
    }
    if (is_service_link(name, value)) {
        if (meant != NULL && strstr(meant, "_url") != NULL)
            config_warn(c, &at, "ignored, as no key has this variable; did you mean DUNLIN_%s",
                        config_variable_of(meant, variable));
        return;
    }
    if (meant != NULL)
        config_fault(c, &at, "no key has this variable; did you mean DUNLIN_%s",
                     config_variable_of(meant, variable));
    else if (in_section(name))
        config_fault(c, &at, "no key has this variable; see docs/reference/keys.md");
}

/* The key of a variable without "DUNLIN_"; below a MAP any name is one. */
static bool key_of_variable(const char *name, char key[2 * CONFIG_VARIABLE_MAX])
{
    char variable[CONFIG_VARIABLE_MAX];
    for (size_t i = 0; i < config_keys.count; i++) {
        size_t n = strlen(config_variable_of(config_keys.at[i].name, variable));
        if (strncmp(variable, name, n) != 0) continue;
        /* DUNLIN_MQTT_USERS_FILE is a key of its own. */
        bool is_route = config_keys.at[i].kind == ROUTES;
        bool has_names = config_keys.at[i].kind == MAP || is_route ||
                         (config_keys.at[i].kind == USERS && strcmp(name + n, "_FILE") != 0);
        if (name[n] != '\0' && (!has_names || name[n] != '_')) continue;
        int end = snprintf(key, 2 * CONFIG_VARIABLE_MAX, "%s%s", config_keys.at[i].name, name + n);
        for (char *p = key + n; p < key + end; p++) {
            bool is_in_route_name = is_route && p > key + n && strchr(p + 1, '_') != NULL;
            *p = *p == '_' && !is_in_route_name ? '.' : (char)tolower((unsigned char)*p);
        }
        return config_find_key(key) != NULL;
    }
    return false;
}

void config_read_environment(struct config *c, char *const *environ_)
{
    static const char prefix[] = "DUNLIN_";
    for (size_t i = 0; environ_[i] != NULL; i++) {
        const char *eq = strchr(environ_[i], '=');
        char name[CONFIG_VARIABLE_MAX], key[2 * CONFIG_VARIABLE_MAX];
        if (eq == NULL || strncmp(environ_[i], prefix, sizeof prefix - 1) != 0) continue;
        struct config_source at = {.from = dun_slice(environ_[i], (size_t)(eq - environ_[i]))};
        if (at.from.len - (sizeof prefix - 1) >= sizeof name) continue; /* none of ours */
        snprintf(name, sizeof name, "%.*s", (int)(at.from.len - (sizeof prefix - 1)),
                 environ_[i] + sizeof prefix - 1);
        if (key_of_variable(name, key))
            config_set(c, key, eq + 1, at);
        else
            check_unknown_variable(c, name, eq + 1, at);
    }
}

/* ---- life ---- */

void config_init(struct config *c)
{
    *c = (struct config){0};
    for (uint32_t i = 0; i < config_keys.count; i++) {
        const struct key *k = &config_keys.at[i];
        const struct setting s = {c, k, k->name, &c->sources[i]};
        if (k->preset == NULL) continue;
        dun_err e = parse_value(&s, (char *)c + k->offset, k->preset, false);
        DUN_ASSERT(e == DUN_OK);
    }
}

static void clear_routes(struct config_routes *routes)
{
    for (uint32_t i = 0; i < routes->count; i++) {
        dun_free(routes->at[i].topic);
        dun_free(routes->at[i].filter);
        dun_free(routes->at[i].template);
    }
    routes->count = 0;
}

void config_free_value(const struct key *k, void *at)
{
    if (k->kind == TEXT || k->kind == ADDRESS) dun_free(*(char **)at);
    if (k->kind == LIST) clear_list(at);
    if (k->kind == MAP) clear_map(at);
    if (k->kind == USERS) config_users_deinit(at);
    if (k->kind == ROUTES) clear_routes(at);
}

void config_unset(struct config *c, uint32_t index)
{
    const struct key *k = &config_keys.at[index];
    void *at = (char *)c + k->offset;
    DUN_ASSERT(k->kind == TEXT || k->kind == LIST);
    config_free_value(k, at);
    if (k->kind == TEXT) *(char **)at = NULL;
    c->sources[index] = (struct config_source){0};
}

void config_deinit(struct config *c)
{
    for (size_t i = 0; i < config_keys.count; i++)
        config_free_value(&config_keys.at[i], (char *)c + config_keys.at[i].offset);
    for (uint32_t n = 0; n < c->namespace_count; n++)
        for (size_t i = 0; i < config_options.count; i++)
            config_free_value(&config_options.at[i],
                              option_at(c, &c->namespaces[n], &config_options.at[i]));
    dun_free(c->kafka.broker_list);
    jwt_keyring_deinit(&c->token_keys);
    dun_buf_deinit(&c->backend.static_lines);
    dun_buf_deinit(&c->faults);
    dun_buf_deinit(&c->warnings);
    sodium_memzero(c, sizeof *c);
}

void config_set_dev(struct config *c)
{
    static const char *const options[][2] = {
        {"history_size", "1000"}, {"history_ttl", "300s"}, {"presence", "true"}};
    const struct config_source at = {.from = dun_slice_str("--dev")};
    c->dev = true;
    config_set(c, "client.insecure", "true", at);
    config_set(c, "client.listen", "127.0.0.1:8000", at);
    config_set(c, "admin.listen", "127.0.0.1:7948", at);
    config_set(c, "mqtt.listen", "127.0.0.1:1883", at);
    struct hub_namespace *ns = config_namespace(c, "", at);
    for (size_t i = 0; i < DUN_COUNT(options); i++)
        config_set_option(c, ns, options[i][0], options[i][1], at);
}
