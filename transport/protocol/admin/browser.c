/* transport/protocol/admin/browser.c: see the header. */
#include "transport/protocol/admin/browser.h"

#include "base/assert.h"
#include "base/ip.h"
#include "transport/hub/access/rights.h"

#include <string.h>
#include <strings.h>

static bool has_header(const struct http_request *req, const char *name)
{
    struct dun_slice value;
    return http_find(&req->headers, name, &value);
}

/* Some programs begin their name as browsers do. */
static bool names_browser(struct dun_slice agent)
{
    static const char shell[] = "PowerShell/";
    return dun_slice_starts(agent, "Mozilla/") &&
           !dun_slice_starts(agent, "Mozilla/5.0 (compatible") &&
           memmem(agent.data, agent.len, shell, strlen(shell)) == NULL;
}

/* Node's fetch() has two marks that a page cannot forge. One is Sec-Fetch-Mode without
 * Sec-Fetch-Site, but Node 26 leaves it out over plain HTTP. The other is that a request begins with
 * "host" and "connection" in lower case. Browsers capitalise both, and a balancer that lowers the
 * case of names, such as HAProxy, removes Connection or puts it last. */
static bool is_node_fetch(const struct http_request *req)
{
    const struct http_headers *h = &req->headers;
    return has_header(req, "Sec-Fetch-Mode") ||
           (h->count >= 2 && dun_slice_is(h->at[0].name, "host") &&
            dun_slice_is(h->at[1].name, "connection"));
}

/* Prometheus, balancers and the tool may use any name, so only browsers are held to the known ones.
 * Some browsers let a page change User-Agent, but it cannot remove Accept-Language. */
static bool is_browser(const struct http_request *req)
{
    struct dun_slice agent = {0};
    (void)http_find(&req->headers, "User-Agent", &agent);
    if (names_browser(agent)) return true;
    if (has_header(req, "Origin") || has_header(req, "Sec-Fetch-Site")) return true;
    return has_header(req, "Accept-Language") && !is_node_fetch(req);
}

static bool is_origin_of(struct dun_slice origin, struct dun_slice host)
{
    size_t scheme = dun_slice_starts(origin, "https://") ? strlen("https://") : strlen("http://");
    return host.len > 0 && origin.len > scheme && dun_slice_starts(origin, "http") &&
           dun_slice_eq(dun_slice(origin.data + scheme, origin.len - scheme), host);
}

static struct dun_slice without_final_dot(struct dun_slice name)
{
    return name.len > 0 && name.data[name.len - 1] == '.' ? dun_slice(name.data, name.len - 1)
                                                          : name;
}

/* Public DNS never delegates these domains: RFC 6761, 6762 and 8375, and ICANN's .internal. */
static bool is_private_name(struct dun_slice name)
{
    static const char *const domains[] = {".localhost", ".local", ".home.arpa", ".internal"};
    struct dun_slice bare = without_final_dot(name);
    for (size_t i = 0; i < DUN_COUNT(domains); i++) {
        size_t len = strlen(domains[i]);
        if (bare.len > len && http_same(dun_slice(bare.data + bare.len - len, len), domains[i]))
            return true;
    }
    /* Any other single label with a final dot is a top-level domain. */
    return http_same(bare, "localhost") || memchr(name.data, '.', name.len) == NULL;
}

static bool is_configured_name(const struct hub_options *o, struct dun_slice name)
{
    name = without_final_dot(name);
    for (uint32_t i = 0; i < o->address_count; i++) {
        const char *given = o->addresses[i];
        if (without_final_dot(dun_slice(given, strcspn(given, ":"))).len == name.len &&
            strncasecmp(given, (const char *)name.data, name.len) == 0)
            return true;
    }
    return http_same(name, o->name);
}

/* A stranger cannot own an address, a private name, or a name that the operator has given. */
static bool is_known_host(const struct hub_options *o, struct dun_slice host)
{
    struct dun_ip ip;
    struct dun_slice rest = host;
    if (host.len == 0) return false;
    if (host.data[0] == '[') {
        rest = dun_slice(host.data + 1, host.len - 1);
        return dun_ip_parse(dun_slice_take(&rest, ']'), true, &ip) == DUN_OK;
    }
    struct dun_slice name = dun_slice_take(&rest, ':');
    if (is_private_name(name) || is_configured_name(o, name) ||
        dun_ip_parse(name, false, &ip) == DUN_OK)
        return true;
    for (uint32_t i = 0; i < o->origin_count; i++)
        if (is_origin_of(dun_slice_str(o->origins[i]), host)) return true;
    return false;
}

bool browser_is_refused(const struct hub_options *o, const struct http_request *req,
                        enum hub_page_refusal *cause)
{
    struct dun_slice origin = {0}, host = {0};
    (void)http_find(&req->headers, "Host", &host);
    bool foreign = http_find(&req->headers, "Origin", &origin) && !is_origin_of(origin, host);
    *cause = foreign ? HUB_PAGE_OPERATOR : HUB_PAGE_HOST;
    return foreign || (is_browser(req) && !is_known_host(o, host));
}

/* A proxy may have ended TLS, so the page can have either scheme. */
static bool allows_pages_of(const struct hub_options *o, struct dun_slice host)
{
    static const char *const schemes[] = {"http://", "https://"};
    struct dun_buf origin = {0};
    bool allowed = false;
    for (size_t i = 0; i < DUN_COUNT(schemes) && !allowed; i++) {
        origin.len = 0;
        dun_buf_str(&origin, schemes[i]);
        dun_buf_slice(&origin, host);
        allowed = rights_origin_ok(o, dun_buf_view(&origin), host);
    }
    dun_buf_deinit(&origin);
    return allowed;
}

bool browser_client_host_ok(const struct hub_options *o, const struct http_request *req)
{
    struct dun_slice origin = {0}, host = dun_slice("", 0);
    (void)http_find(&req->headers, "Origin", &origin);
    (void)http_find(&req->headers, "Host", &host);
    /* A browser sends Origin with every other request, and that header is judged in its place. */
    bool hides_page =
        origin.len == 0 && !req->upgrade && (dun_slice_is(req->method, "GET") || req->head_only);
    if (!o->insecure || !hides_page || !is_browser(req)) return true;
    return is_known_host(o, host) || allows_pages_of(o, host);
}
