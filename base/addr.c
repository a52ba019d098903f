/* base/addr.c: see the header. */
#include "base/addr.h"

#include "base/assert.h"
#include "base/ip.h"
#include "base/limits.h"

#include <arpa/inet.h>
#include <stdio.h>
#include <string.h>
#include <strings.h>

enum { PORT_DIGITS_MAX = 5 };

static const char *parse_port(const char *s, enum dun_addr_use use, uint16_t *out)
{
    size_t len = strnlen(s, PORT_DIGITS_MAX + 1);
    uint32_t v = 0;
    bool ok = len > 0 && len <= PORT_DIGITS_MAX;
    for (size_t i = 0; ok && i < len; i++) {
        ok = s[i] >= '0' && s[i] <= '9';
        v = v * 10 + (uint32_t)(s[i] - '0');
    }
    if (!ok || v > UINT16_MAX || (v == 0 && use != DUN_ADDR_LISTEN))
        return "the port must be a number from 1 to 65535";
    *out = (uint16_t)v;
    return NULL;
}

/* Copies the host to @host; *@port is the text behind its colon, or NULL. */
static const char *split(const char *text, char host[DUN_HOST_MAX + 1], const char **port)
{
    const char *start = text, *end = strchrnul(text, ':'), *rest = end;
    if (text[0] == '[') {
        start = text + 1;
        end = strchr(text, ']');
        if (end == NULL) return "a bracket is not closed; write [::1]:8000";
        rest = end + 1;
        if (*rest != '\0' && *rest != ':') return "only :PORT may follow the bracket";
    } else if (*rest == ':' && strchr(rest + 1, ':') != NULL) {
        return "an IPv6 address needs brackets; write [::1]:8000";
    }
    size_t len = (size_t)(end - start);
    if (len > DUN_HOST_MAX) return "the host name is longer than 253 bytes";
    memcpy(host, start, len);
    host[len] = '\0';
    *port = *rest == ':' ? rest + 1 : NULL;
    return NULL;
}

static const char *check_v6(const char *host, enum dun_addr_use use)
{
    char bare[INET6_ADDRSTRLEN];
    struct in6_addr bin;
    size_t len = use == DUN_ADDR_URL ? strcspn(host, "%") : strlen(host);
    if (len < sizeof bare) {
        memcpy(bare, host, len);
        bare[len] = '\0';
        if (inet_pton(AF_INET6, bare, &bin) == 1) return NULL;
    }
    return "the text in brackets is not an IPv6 address";
}

static const char *check_name(const char *host)
{
    struct in_addr bin;
    if (host[0] == '\0') return "the host is missing; write HOST:PORT";
    /* Only digits and dots: an IPv4 address or a typing error, but never a name. */
    if (host[strspn(host, "0123456789.")] == '\0')
        return inet_pton(AF_INET, host, &bin) == 1 ? NULL : "the host is not an IPv4 address";
    for (const char *c = host; *c != '\0'; c++) {
        bool ok = (*c >= 'a' && *c <= 'z') || (*c >= 'A' && *c <= 'Z') ||
                  (*c >= '0' && *c <= '9') || *c == '.' || *c == '-' || *c == '_';
        if (!ok) return "the host has a character that no host name has";
    }
    return NULL;
}

static const char *parse(const char *text, enum dun_addr_use use, struct dun_addr *a)
{
    const char *port, *wrong = split(text, a->host, &port);
    if (wrong != NULL) return wrong;
    if (use != DUN_ADDR_URL && strlen(text) > DUN_ADDR_MAX)
        return "the address is longer than 127 bytes";
    if (use == DUN_ADDR_LISTEN && text[0] != '\0' && text[strspn(text, "0123456789")] == '\0')
        return "a port needs a colon; write \":PORT\", or HOST:PORT";
    if (text[0] == '[') {
        wrong = check_v6(a->host, use);
    } else if (use == DUN_ADDR_LISTEN && (a->host[0] == '\0' || strcmp(a->host, "*") == 0)) {
        a->host[0] = '\0';
    } else {
        wrong = check_name(a->host);
        /* /etc/hosts does not match a final dot, and no name server may decide on loopback. */
        if (strcasecmp(a->host, "localhost.") == 0) a->host[strlen("localhost")] = '\0';
    }
    if (wrong != NULL) return wrong;
    if (port != NULL) return parse_port(port, use, &a->port);
    return use == DUN_ADDR_URL ? NULL : "the port is missing; write HOST:PORT";
}

dun_err dun_addr_parse(const char *text, enum dun_addr_use use, struct dun_addr *out,
                       const char **why)
{
    struct dun_addr a = {.port = use == DUN_ADDR_URL ? out->port : 0};
    const char *wrong = parse(text, use, &a);
    if (wrong == NULL) {
        *out = a;
        return DUN_OK;
    }
    if (why != NULL) *why = wrong;
    return DUN_E_CONFIG;
}

void dun_addr_print(const char *host, uint16_t port, char *out, size_t size)
{
    bool v6 = strchr(host, ':') != NULL;
    int n = snprintf(out, size, v6 ? "[%s]:%u" : "%s:%u", host, (unsigned)port);
    DUN_ASSERT(n > 0 && (size_t)n < size);
}

bool dun_addr_is_v6(const struct dun_addr *a)
{
    return strchr(a->host, ':') != NULL;
}

static bool is_numeric(const struct dun_addr *a, struct dun_ip *out)
{
    return dun_ip_parse(dun_slice_str(a->host), dun_addr_is_v6(a), out) == DUN_OK;
}

bool dun_addr_is_any(const struct dun_addr *a)
{
    static const struct dun_ip any_v6;
    struct dun_ip ip;
    return a->host[0] == '\0' || strcmp(a->host, "0.0.0.0") == 0 ||
           (is_numeric(a, &ip) && memcmp(&ip, &any_v6, sizeof ip) == 0);
}

bool dun_addr_is_loopback(const struct dun_addr *a)
{
    struct dun_ip ip;
    return is_numeric(a, &ip) ? dun_ip_is_loopback(&ip) : strcasecmp(a->host, "localhost") == 0;
}
