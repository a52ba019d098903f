/* transport/client/client_servers.c: parses "URL=WEIGHT,...". */
#include "transport/client/client_servers.h"

#include "base/text.h"

#include <stdio.h>
#include <string.h>

enum { PORT_BARE = 8000, PORT_HTTP = 80, PORT_HTTPS = 443 };

static dun_err refuse(char *why, size_t why_len, const char *word, size_t len, const char *text)
{
    char shown[200];
    if (strchr(word, '@') != NULL) len = strlen(word); /* a password may have a comma */
    (void)snprintf(why, why_len, "server \"%s\": %s",
                   dun_text_url(dun_slice(word, len), shown, sizeof shown), text);
    return DUN_E_USAGE;
}

static bool parse_number(const char *text, size_t len, uint32_t max, uint32_t *out)
{
    uint32_t v = 0;
    if (len == 0 || len > 6) return false;
    for (size_t i = 0; i < len; i++) {
        if (text[i] < '0' || text[i] > '9') return false;
        v = v * 10 + (uint32_t)(text[i] - '0');
    }
    if (v > max) return false;
    *out = v;
    return true;
}

static const char *parse_path(struct client_server *server, const char *path, size_t len)
{
    if (len > CLIENT_PATH_MAX) return "the path is longer than 255 bytes";
    for (size_t i = 0; i < len; i++)
        if ((unsigned char)path[i] <= ' ' || (unsigned char)path[i] >= 0x7f)
            return "the path has a character that is written as %XX in a URL";
    memcpy(server->path, path, len);
    return NULL;
}

/* @whole: its path is that of a document, so all of it counts; else it is a prefix. */
static const char *parse_url(struct client_server *server, const char *text, size_t len, bool whole)
{
    if (len > CLIENT_URL_MAX) return "longer than 600 bytes";
    memcpy(server->url, text, len);
    server->url[len] = '\0';
    struct dun_addr addr = {.port = PORT_BARE};
    const char *scheme = strstr(server->url, "://"), *rest = server->url;
    if (scheme != NULL) {
        size_t n = (size_t)(scheme - server->url);
        bool plain =
            (n == 4 && memcmp(rest, "http", 4) == 0) || (n == 2 && memcmp(rest, "ws", 2) == 0);
        bool tls =
            (n == 5 && memcmp(rest, "https", 5) == 0) || (n == 3 && memcmp(rest, "wss", 3) == 0);
        if (!plain && !tls)
            return "the scheme must be http, https, ws or wss; write http://HOST:PORT";
        addr.port = tls ? PORT_HTTPS : PORT_HTTP;
        server->tls = tls;
        rest = scheme + 3;
    }
    const char *slash = strchr(rest, '/'), *wrong;
    char authority[CLIENT_URL_MAX + 1];
    (void)snprintf(authority, sizeof authority, "%.*s", (int)strcspn(rest, "/"), rest);
    if (slash != NULL) {
        size_t n = strlen(slash);
        while (n > 0 && slash[n - 1] == '/' && !whole)
            n--;
        wrong = parse_path(server, slash, n);
        if (wrong != NULL) return wrong;
    }
    if (whole && slash == NULL) strcpy(server->path, "/");
    if (dun_addr_parse(authority, DUN_ADDR_URL, &addr, &wrong) != DUN_OK) return wrong;
    strcpy(server->host, addr.host);
    server->port = addr.port;
    (void)dun_text_url(dun_slice(text, len), server->url, sizeof server->url);
    return NULL;
}

dun_err client_servers_parse(struct client_servers *s, const char *text, char *why, size_t why_len)
{
    struct client_servers out = {.count = 0};
    bool usable = false;
    for (const char *p = text;;) {
        size_t len = strcspn(p, ","), url_len = len;
        if (len == 0) return refuse(why, why_len, text, strlen(text), "an entry is empty");
        if (out.count == CLIENT_SERVERS_MAX)
            return refuse(why, why_len, p, len, "more than 32 servers; leave some out");
        struct client_server *server = &out.list[out.count++];
        server->weight = 1;
        const char *equals = memchr(p, '=', len);
        if (equals != NULL) {
            url_len = (size_t)(equals - p);
            if (!parse_number(equals + 1, len - url_len - 1, CLIENT_WEIGHT_MAX, &server->weight))
                return refuse(why, why_len, p, len, "the weight must be a number from 0 to 1000");
        }
        const char *wrong = parse_url(server, p, url_len, false);
        if (wrong != NULL) return refuse(why, why_len, p, len, wrong);
        usable = usable || server->weight > 0;
        if (p[len] == '\0') break;
        p += len + 1;
    }
    if (!usable)
        return refuse(why, why_len, text, strlen(text),
                      "all weights are 0; give at least one server a weight of 1");
    *s = out;
    return DUN_OK;
}

dun_err client_servers_url(struct client_servers *s, const char *url, const char **why)
{
    *s = (struct client_servers){.count = 1, .list[0].weight = 1};
    *why = "write https://HOST/PATH";
    if (strncmp(url, "http://", 7) != 0 && strncmp(url, "https://", 8) != 0) return DUN_E_USAGE;
    *why = parse_url(&s->list[0], url, strlen(url), true);
    return *why == NULL ? DUN_OK : DUN_E_USAGE;
}

void client_server_name(const struct client_server *s, char out[DUN_HOST_MAX + 1])
{
    size_t len = strlen(s->host);
    if (len > 1 && s->host[len - 1] == '.') len--;
    (void)snprintf(out, DUN_HOST_MAX + 1, "%.*s", (int)len, s->host);
}

void client_server_authority(const struct client_server *s, char out[DUN_HOST_PORT_MAX + 1])
{
    char name[DUN_HOST_MAX + 1];
    client_server_name(s, name);
    dun_addr_print(name, s->port, out, DUN_HOST_PORT_MAX + 1);
    if (s->port == (s->tls ? PORT_HTTPS : PORT_HTTP)) *strrchr(out, ':') = '\0';
}
