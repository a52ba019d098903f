/* transport/protocol/admin/dashboard.c: see the header. */
#include "transport/protocol/admin/dashboard.h"

#include "base/assert.h"
#include "transport/protocol/admin/assets.h"
#include "transport/protocol/admin/console.h"
#include "transport/protocol/admin/page.h"
#include "transport/protocol/http.h"

/* Only our own files run or load, no text can become markup, and no other page can frame or embed
 * them. */
static const char headers[] =
    "Cache-Control: no-store\r\n"
    "Content-Security-Policy: default-src 'none'; script-src 'self'; style-src 'self'; "
    "img-src 'self'; connect-src 'self'; base-uri 'none'; form-action 'none'; "
    "frame-ancestors 'none'; require-trusted-types-for 'script'; trusted-types 'none'\r\n"
    "X-Frame-Options: DENY\r\n"
    "X-Content-Type-Options: nosniff\r\n"
    "Cross-Origin-Resource-Policy: same-origin\r\n"
    "Referrer-Policy: same-origin\r\n";

static void send_data(struct session *s, const struct http_request *req)
{
    struct hub *h = s->hub;
    struct dun_slice text;
    uint64_t after = 0;
    dun_err e = http_query(req->query, "after", session_buffer_empty(&h->scratch), &text);
    if (e == DUN_OK) e = json_check_type(text, JSON_NUMBER);
    if (e == DUN_OK) e = json_get_u64(json_trim(text), &after);
    if (e != DUN_OK && e != DUN_E_UNKNOWN) {
        proto_http_text(s, 400, "after must be the \"sample\" of an earlier response\n", NULL);
        return;
    }
    view_send(s, VIEW_CLUSTER, after);
}

/* NULL: there is no such file. */
static const char *find_asset(struct dun_slice name)
{
    for (const struct asset *a = assets; a->name != NULL; a++)
        if (dun_slice_is(name, a->name)) return (const char *)a->text;
    return NULL;
}

static void send_asset(struct session *s, struct dun_slice name)
{
    static const struct {
        const char *suffix, *type;
    } types[] = {{"js", "text/javascript; charset=utf-8"},
                 {"css", "text/css; charset=utf-8"},
                 {"svg", "image/svg+xml"}};
    const char *text = find_asset(name);
    (void)dun_slice_take(&name, '.');
    for (size_t i = 0; i < DUN_COUNT(types) && text != NULL; i++) {
        if (!dun_slice_is(name, types[i].suffix)) continue;
        proto_http_answer(s, 200, types[i].type, dun_slice_str(text), headers);
        return;
    }
    proto_http_text(s, 404, "not found\n", NULL);
}

/* Programs, and browsers without JavaScript, find the plain status page in it. */
static void send_page(struct session *s)
{
    struct hub *h = s->hub;
    struct hub_status st;
    struct dun_buf *b = session_buffer_empty(&h->body);
    h->ops.status(h->ops.ctx, &st);
    page_write_title(h, b);
    dun_buf_str(b, find_asset(dun_slice_str("page.html")));
    dun_buf_str(b, "<noscript>");
    page_write_body(h, &st, b);
    dun_buf_str(b, "</noscript></html>\n");
    proto_http_answer(s, 200, "text/html; charset=utf-8", dun_buf_view(b), headers);
}

/* It has Kafka's topics, which the dashboard does not list. */
static void send_plain_page(struct session *s)
{
    struct hub_status st;
    struct dun_buf *b = session_buffer_empty(&s->hub->body);
    s->hub->ops.status(s->hub->ops.ctx, &st);
    page_write(s->hub, &st, b);
    proto_http_answer(s, 200, "text/html; charset=utf-8", dun_buf_view(b),
                      "Cache-Control: no-store\r\nContent-Security-Policy: default-src 'none'; "
                      "style-src 'unsafe-inline'; frame-ancestors 'none'\r\n");
}

static bool take_prefix(struct dun_slice *path, const char *prefix)
{
    size_t len = strlen(prefix);
    if (!dun_slice_starts(*path, prefix)) return false;
    *path = dun_slice(path->data + len, path->len - len);
    return true;
}

bool dashboard_has_path(struct dun_slice path)
{
    return dun_slice_is(path, "/") || take_prefix(&path, DASHBOARD_PREFIX);
}

void dashboard_request(struct session *s, const struct http_request *req)
{
    struct dun_slice rest = req->path;
    if (take_prefix(&rest, DASHBOARD_PREFIX "api/")) {
        console_request(s, req, rest);
    } else if (!dun_slice_is(req->method, "GET") && !req->head_only) {
        proto_http_text(s, 405, "", "Allow: GET, HEAD\r\n");
    } else if (!take_prefix(&rest, DASHBOARD_PREFIX)) {
        send_page(s);
    } else if (dun_slice_is(rest, "data")) {
        send_data(s, req);
    } else if (dun_slice_is(rest, "status")) {
        send_plain_page(s);
    } else {
        send_asset(s, rest);
    }
}
