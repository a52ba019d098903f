/* cmd/dunlind/config/config_values.c: durations, sizes, keys, origins and names as people write them. */
#include "cmd/dunlind/config/config.h"
#include "cmd/dunlind/config/config_keys.h"

#include "base/assert.h"
#include "base/quantity.h"
#include "transport/codec/base64.h"

#include <arpa/inet.h>
#include <sodium.h>
#include <stdio.h>
#include <string.h>
#include <strings.h>

dun_err config_parse_bool(const char *text, bool *out)
{
    static const char *const words[] = {"false", "true", "no", "yes", "off", "on", "0", "1"};
    for (size_t i = 0; i < DUN_COUNT(words); i++) {
        if (strcasecmp(text, words[i]) != 0) continue;
        *out = i % 2 == 1;
        return DUN_OK;
    }
    return DUN_E_CONFIG;
}

dun_err config_parse_level(const char *text, enum dun_log_level *out)
{
    if (strcasecmp(text, "warn") == 0) text = "warning";
    for (enum dun_log_level level = DUN_LOG_DEBUG; level <= DUN_LOG_ERROR; level++) {
        if (strcasecmp(text, dun_log_level_name(level)) != 0) continue;
        *out = level;
        return DUN_OK;
    }
    return DUN_E_CONFIG;
}

dun_err config_parse_key(const char *line, uint8_t out[CONFIG_KEY_BYTES])
{
    uint8_t bytes[CONFIG_KEY_BYTES + 1];
    size_t n = 0;
    const char *end = NULL;
    size_t len = strlen(line);
    bool hex = sodium_hex2bin(bytes, sizeof bytes, line, len, NULL, &n, &end) == 0 &&
               *end == '\0' && n == CONFIG_KEY_BYTES;
    bool base64 = !hex &&
                  base64_read(dun_slice(line, len), BASE64_PADDED, bytes, sizeof bytes, &n) &&
                  n == CONFIG_KEY_BYTES;
    if (hex || base64) memcpy(out, bytes, CONFIG_KEY_BYTES);
    sodium_memzero(bytes, sizeof bytes);
    return hex || base64 ? DUN_OK : DUN_E_CONFIG;
}

dun_err config_parse_network(const char *text, struct addr_net *out)
{
    char addr[INET6_ADDRSTRLEN];
    const char *slash = strchr(text, '/');
    size_t n = slash == NULL ? strlen(text) : (size_t)(slash - text);
    uint32_t bits = 0;
    if (n >= sizeof addr) return DUN_E_CONFIG;
    memcpy(addr, text, n);
    addr[n] = '\0';
    *out = (struct addr_net){.addr.s6_addr = {[10] = 0xff, [11] = 0xff}};
    uint32_t before = 96; /* bits of ::ffff:0:0 */
    if (inet_pton(AF_INET, addr, out->addr.s6_addr + 12) != 1) {
        if (inet_pton(AF_INET6, addr, &out->addr) != 1) return DUN_E_CONFIG;
        before = 0;
    }
    if (slash == NULL) bits = 128 - before;
    for (const char *p = slash == NULL ? "" : slash + 1; *p != '\0'; p++) {
        if (*p < '0' || *p > '9' || bits > 128) return DUN_E_CONFIG;
        bits = bits * 10 + (uint32_t)(*p - '0');
    }
    if (bits > 128 - before || (slash != NULL && slash[1] == '\0')) return DUN_E_CONFIG;
    out->bits = (uint8_t)(before + bits);
    return DUN_OK;
}

void config_number_text(const struct key *k, uint64_t v, char *out)
{
    if (v == 0 && k->zero_word != NULL)
        snprintf(out, CONFIG_NUMBER_MAX, "%s", k->zero_word);
    else if (v == HUB_CONFLATION_SLOW && (k->flags & KEY_SLOW) != 0)
        snprintf(out, CONFIG_NUMBER_MAX, "slow");
    else if (k->kind == DURATION)
        dun_duration_text(v, out);
    else if (k->kind == SIZE)
        dun_size_text(v, out);
    else
        snprintf(out, CONFIG_NUMBER_MAX, "%llu", (unsigned long long)v);
}

size_t config_size_of(const struct key *k, bool narrow)
{
    if (k->kind == BOOL) return sizeof(bool);
    if (k->kind == LEVEL) return sizeof(enum dun_log_level);
    return k->kind == WORD || (narrow && k->kind == COUNT) ? sizeof(uint32_t) : sizeof(uint64_t);
}

struct dun_slice config_word(const char *words, uint32_t place)
{
    for (; place > 0; place--)
        words = strchr(words, ' ') + 1;
    return dun_slice(words, strcspn(words, ","));
}

/* The host, with its port if that is not the scheme's own. */
static bool copy_host(const char *host, size_t len, const char *usual_port, char *out, size_t size)
{
    size_t usual = strlen(usual_port);
    if (usual != 0 && len > usual && memcmp(host + len - usual, usual_port, usual) == 0)
        len -= usual;
    if (len == 0 || len >= size) return false;
    for (size_t i = 0; i < len; i++) {
        char ch = host[i];
        if (ch >= 'A' && ch <= 'Z') ch = (char)(ch + 32);
        if (strchr("abcdefghijklmnopqrstuvwxyz0123456789-_.:[]*", ch) == NULL) return false;
        out[i] = ch;
    }
    out[len] = '\0';
    return host[0] != ':' && host[0] != '.';
}

bool config_origin_is_open(const char *pattern)
{
    const char *host = strstr(pattern, "://"), *star = NULL;
    uint32_t dots = 0; /* after the last star */
    host = host == NULL ? pattern : host + 3;
    for (const char *p = host; *p != '\0' && *p != ':'; p++) {
        if (*p == '*') star = p;
        dots = *p == '*' ? 0 : dots + (*p == '.');
    }
    if (star == NULL || dots >= 2) return false;
    return strcspn(star, ":") != strlen("*.localhost") || strncmp(star, "*.localhost", 11) != 0;
}

dun_err config_parse_origin(const char *text, char out[CONFIG_ORIGIN_MAX + 1])
{
    const char *host = strstr(text, "://"), *scheme = "https";
    size_t n = strlen(scheme);
    if (host != NULL) {
        scheme = text;
        n = (size_t)(host - text);
        host += 3;
    } else {
        host = text;
    }
    if (n == 0 || n > 32) return DUN_E_CONFIG;
    for (size_t i = 0; i < n; i++) {
        char ch = scheme[i];
        if (ch >= 'A' && ch <= 'Z') ch = (char)(ch + 32);
        if (strchr("abcdefghijklmnopqrstuvwxyz0123456789+-.*", ch) == NULL) return DUN_E_CONFIG;
        out[i] = ch;
    }
    memcpy(out + n, "://", 4);
    const char *usual = strcmp(out, "https://") == 0  ? ":443"
                        : strcmp(out, "http://") == 0 ? ":80"
                                                      : "";
    n += 3;
    return copy_host(host, strcspn(host, "/?#"), usual, out + n, CONFIG_ORIGIN_MAX + 1 - n)
               ? DUN_OK
               : DUN_E_CONFIG;
}

int config_url_shown(const char *url)
{
    size_t len = strcspn(url, "?#");
    return len < 200 ? (int)len : 200;
}

const char *config_variable_of(const char *key, char out[CONFIG_VARIABLE_MAX])
{
    size_t n = strlen(key);
    DUN_ASSERT(n < CONFIG_VARIABLE_MAX);
    for (size_t i = 0; i <= n; i++) {
        char ch = key[i] == '.' ? '_' : key[i];
        out[i] = ch >= 'a' && ch <= 'z' ? (char)(ch - 32) : ch;
    }
    return out;
}

size_t config_file_stem(const char *name)
{
    size_t len = strlen(name), suffix = strlen("_file");
    if (len <= suffix) return 0;
    const char *end = name + len - suffix;
    return strcmp(end, "_file") == 0 || strcmp(end, ".file") == 0 ? len - suffix : 0;
}
