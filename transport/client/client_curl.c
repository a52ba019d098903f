/* transport/client/client_curl.c: see the header. */
#include "transport/client/client_curl.h"

#include "base/alloc.h"
#include "base/assert.h"
#include "base/limits.h"
#include "transport/client/client_dial.h"
#include "transport/tls/tls_client.h"

#include <curl/curl.h>
#include <errno.h>
#include <fcntl.h>
#include <string.h>
#include <unistd.h>

/* All options that we set exist in the oldest libcurl that the build accepts. */
#define SET(c, option, value)                                          \
    do {                                                               \
        CURLcode refused = curl_easy_setopt((c)->easy, option, value); \
        DUN_ASSERT(refused == CURLE_OK);                               \
    } while (0)

enum { CODE_TOO_LARGE = 100 }; /* CURLE_TOO_LARGE, which headers before libcurl 8.6 lack */

static const char HEAD_TOO_LARGE[] = "its answer has more than 64 headers, or 16 KiB of them";

struct client_curl {
    uv_timer_t timer;
    CURLM *multi; /* NULL: destroyed */
};

struct client_connection {
    struct client_curl *curl;
    const struct client_server *server;
    CURL *easy;
    CURLSH *cache; /* holds only this connection, so that we decide when it is reused or closed */
    struct curl_slist *connect_to, *headers;
    int dialled;        /* the socket until libcurl takes it, then -1 */
    curl_socket_t idle; /* the socket between exchanges; CURL_SOCKET_BAD: there is none */
    struct client_exchange *exchange;
    size_t head_lines, head_bytes;
    bool head_done;
    const char *refusal; /* why a callback has ended the exchange */
    struct tls_check tls;
    char error[CURL_ERROR_SIZE];
};

/* ---- the end of an exchange ---- */

/* libcurl's own text may quote a proxy's URL with its password, so with a proxy it is mostly left out. */
static const char *explain(struct client_connection *c, CURLcode code)
{
    long tunnel_status = 0, error = 0;
    if (c->refusal != NULL) return c->refusal;
    if (c->tls.why[0] != '\0') return c->tls.why;
    if (code == CURLE_OK && c->head_done && c->exchange->status >= 200) return NULL;
    /* These are its words for a line of 100 KiB. */
    if ((code == CURLE_OUT_OF_MEMORY || (int)code == CODE_TOO_LARGE) && c->exchange->heard)
        return HEAD_TOO_LARGE;
    if (code == CURLE_UNSUPPORTED_PROTOCOL || code == CURLE_WEIRD_SERVER_REPLY)
        return "it does not speak HTTP; check the port, and http:// or https://";
    if (code == CURLE_OK || code == CURLE_GOT_NOTHING || code == CURLE_PARTIAL_FILE ||
        (code == CURLE_COULDNT_CONNECT && c->connect_to != NULL))
        return "it closed the connection without a whole answer";
    if (code == CURLE_PEER_FAILED_VERIFICATION) /* the chain has passed, so only the name is left */
        return "its certificate is refused: hostname mismatch";
    if (code == CURLE_SSL_CONNECT_ERROR) {
        const char *reason = strstr(c->error, "routines::"); /* the rest is OpenSSL's numbers */
        (void)snprintf(c->tls.why, sizeof c->tls.why,
                       "no TLS: %s; check the port, and http:// or https://",
                       reason != NULL ? reason + strlen("routines::") : "the server went away");
        return c->tls.why;
    }
    if (c->connect_to != NULL && c->error[0] != '\0') return c->error;
    (void)curl_easy_getinfo(c->easy, CURLINFO_HTTP_CONNECTCODE, &tunnel_status);
    (void)curl_easy_getinfo(c->easy, CURLINFO_OS_ERRNO, &error);
    if (code == CURLE_COULDNT_CONNECT &&
        error != 0) { /* This text says whether it was the proxy. */
        (void)snprintf(c->tls.why, sizeof c->tls.why, "%s (%.200s)", uv_strerror((int)-error),
                       c->error);
        return c->tls.why;
    }
    if (tunnel_status < 300)
        return error != 0 ? uv_strerror((int)-error) : curl_easy_strerror(code);
    (void)snprintf(c->error, sizeof c->error, "the proxy responds with HTTP %ld", tunnel_status);
    return c->error;
}

static void end_exchange(CURL *easy, CURLcode code)
{
    char *self = NULL, *location = NULL;
    long status = 0;
    curl_off_t retry_after_s = 0;
    (void)curl_easy_getinfo(easy, CURLINFO_PRIVATE, &self);
    struct client_connection *c = (void *)self;
    struct client_exchange *x = c->exchange;
    (void)curl_easy_getinfo(easy, CURLINFO_RESPONSE_CODE, &status);
    (void)curl_easy_getinfo(easy, CURLINFO_RETRY_AFTER, &retry_after_s);
    (void)curl_easy_getinfo(easy, CURLINFO_REDIRECT_URL, &location);
    (void)curl_easy_getinfo(easy, CURLINFO_ACTIVESOCKET, &c->idle);
    x->status = (int)status;
    x->retry_after_ms = status >= 400 && retry_after_s > 0 ? (uint32_t)retry_after_s * 1000ull : 0;
    (void)snprintf(x->location, sizeof x->location, "%s", location != NULL ? location : "");
    (void)curl_multi_remove_handle(c->curl->multi, easy);
    x->done(x->ctx, explain(c, code));
}

/* ---- libcurl on the loop ---- */

static void advance(struct client_curl *curl, curl_socket_t socket, int events)
{
    int count;
    (void)curl_multi_socket_action(curl->multi, socket, events, &count);
    for (CURLMsg *m; curl->multi != NULL && (m = curl_multi_info_read(curl->multi, &count));)
        end_exchange(m->easy_handle, m->data.result);
}

static void on_timer(uv_timer_t *timer)
{
    advance(timer->data, CURL_SOCKET_TIMEOUT, 0);
}

/* libuv stops polling at an error, but a response that came before it may take several reads. */
static void on_poll(uv_poll_t *poll, int status, int events)
{
    uv_os_fd_t socket = -1;
    (void)uv_fileno((uv_handle_t *)poll, &socket);
    if (status < 0) {
        events = UV_READABLE | UV_WRITABLE;
        (void)uv_poll_start(poll, UV_READABLE, on_poll);
    }
    advance(poll->data, socket,
            (events & UV_READABLE ? CURL_CSELECT_IN : 0) |
                (events & UV_WRITABLE ? CURL_CSELECT_OUT : 0));
}

static void free_handle(uv_handle_t *handle)
{
    dun_free(handle);
}

static int set_timer(CURLM *, long ms, void *ctx)
{
    struct client_curl *curl = ctx;
    if (ms < 0) return uv_timer_stop(&curl->timer);
    return uv_timer_start(&curl->timer, on_timer, (uint64_t)ms, 0);
}

static int watch_socket(CURL *, curl_socket_t socket, int what, void *ctx, void *assigned)
{
    struct client_curl *curl = ctx;
    uv_poll_t *poll = assigned;
    if (what == CURL_POLL_REMOVE) {
        if (poll != NULL) uv_close((uv_handle_t *)poll, free_handle);
        return 0;
    }
    if (poll == NULL) {
        poll = dun_malloc(sizeof *poll);
        if (uv_poll_init(curl->timer.loop, poll, socket) != 0) {
            dun_free(poll);
            return 0; /* the exchange times out; an error would end those of all connections */
        }
        poll->data = curl;
        (void)curl_multi_assign(curl->multi, socket, poll);
    }
    int events = (what & CURL_POLL_IN ? UV_READABLE : 0) | (what & CURL_POLL_OUT ? UV_WRITABLE : 0);
    return uv_poll_start(poll, events, on_poll);
}

static void init_library(void)
{
    CURLcode code = curl_global_init(CURL_GLOBAL_DEFAULT);
    DUN_ASSERT(code == CURLE_OK);
}

struct client_curl *client_curl_create(uv_loop_t *loop)
{
    static uv_once_t once = UV_ONCE_INIT;
    uv_once(&once, init_library);
    struct client_curl *curl = dun_malloc(sizeof *curl);
    (void)uv_timer_init(loop, &curl->timer);
    curl->timer.data = curl;
    curl->multi = curl_multi_init();
    DUN_ASSERT(curl->multi != NULL);
    (void)curl_multi_setopt(curl->multi, CURLMOPT_TIMERFUNCTION, set_timer);
    (void)curl_multi_setopt(curl->multi, CURLMOPT_TIMERDATA, curl);
    (void)curl_multi_setopt(curl->multi, CURLMOPT_SOCKETFUNCTION, watch_socket);
    (void)curl_multi_setopt(curl->multi, CURLMOPT_SOCKETDATA, curl);
    return curl;
}

void client_curl_destroy(struct client_curl *curl)
{
    _Static_assert(offsetof(struct client_curl, timer) == 0, "freeing the timer frees it all");
    (void)curl_multi_cleanup(curl->multi);
    curl->multi = NULL;
    uv_close((uv_handle_t *)&curl->timer, free_handle);
}

/* ---- libcurl's calls about one connection ---- */

/* A second call gets -1, so libcurl cannot replace a connection that has ended. */
static curl_socket_t give_socket(void *ctx, curlsocktype, struct curl_sockaddr *)
{
    struct client_connection *c = ctx;
    int socket = c->dialled;
    c->dialled = -1;
    return socket;
}

static int report_connected(void *, curl_socket_t, curlsocktype)
{
    return CURL_SOCKOPT_ALREADY_CONNECTED;
}

static CURLcode set_up_tls(CURL *, void *context, void *ctx)
{
    struct client_connection *c = ctx;
    tls_check_apply(&c->tls, context);
    return CURLE_OK;
}

/* libcurl repeats a request, even a POST, if a reused connection ends before the response. */
static int on_sending(void *ctx, char *, char *, int, int)
{
    struct client_connection *c = ctx;
    if (c->exchange->sent) return CURL_PREREQFUNC_ABORT;
    c->exchange->sent = true;
    return CURL_PREREQFUNC_OK;
}

/* libcurl takes a head that is cut short for a response, so this notes the empty line. */
static size_t on_header(char *line, size_t, size_t len, void *ctx)
{
    struct client_connection *c = ctx;
    bool is_empty = line[0] == '\r' || line[0] == '\n';
    c->exchange->heard = true;
    if (is_empty || dun_slice_starts(dun_slice(line, len), "HTTP/")) {
        c->head_done = is_empty;
    } else {
        c->head_lines++;
    }
    c->head_bytes += len;
    if (c->head_lines <= DUN_HTTP_HEADERS_MAX && c->head_bytes <= DUN_HTTP_HEADER_MAX) return len;
    c->refusal = HEAD_TOO_LARGE;
    return CURL_WRITEFUNC_ERROR;
}

static size_t on_body(char *bytes, size_t, size_t len, void *ctx)
{
    struct client_connection *c = ctx;
    dun_buf_add(&c->exchange->response, bytes, len);
    if (c->exchange->response.len <= c->exchange->response_max) return len;
    (void)snprintf(c->tls.why, sizeof c->tls.why, "its answer is too long: the limit is %u KiB",
                   c->exchange->response_max >> 10);
    return CURL_WRITEFUNC_ERROR;
}

/* ---- connections ---- */

static void add_line(struct curl_slist **list, const char *line)
{
    *list = curl_slist_append(*list, line);
    DUN_ASSERT(*list != NULL);
}

/* With a numeric address to connect to, libcurl asks no resolver. Version 7.88 calls connect() once
 * more on the socket, which on Linux only reports the result of the first call. */
static void adopt_socket(struct client_connection *c, uv_tcp_t *tcp, const char *address)
{
    char connect_to[INET6_ADDRSTRLEN + sizeof "::[]:"];
    uv_os_fd_t socket = -1;
    (void)uv_tcp_nodelay(tcp, 1);
    (void)uv_fileno((uv_handle_t *)tcp, &socket);
    c->dialled = fcntl(socket, F_DUPFD_CLOEXEC, 0);
    if (c->dialled < 0) c->refusal = uv_strerror(-errno);
    uv_close((uv_handle_t *)tcp, free_handle);
    (void)snprintf(connect_to, sizeof connect_to,
                   strchr(address, ':') ? "::[%s]:" : "::%s:", address);
    add_line(&c->connect_to, connect_to);
    SET(c, CURLOPT_CONNECT_TO, c->connect_to);
    SET(c, CURLOPT_PROXY, "");
    SET(c, CURLOPT_OPENSOCKETFUNCTION, give_socket);
    SET(c, CURLOPT_OPENSOCKETDATA, c);
    SET(c, CURLOPT_SOCKOPTFUNCTION, report_connected);
}

struct client_connection *client_connection_open(struct client_curl *curl,
                                                 const struct client_server *server, uv_tcp_t *tcp,
                                                 const char *address)
{
    struct client_connection *c = dun_malloc(sizeof *c);
    *c = (struct client_connection){.curl = curl,
                                    .server = server,
                                    .easy = curl_easy_init(),
                                    .cache = curl_share_init(),
                                    .dialled = -1,
                                    .idle = CURL_SOCKET_BAD};
    if (server->tls) tls_check_init(&c->tls, server->trust);
    CURLSHcode code = curl_share_setopt(c->cache, CURLSHOPT_SHARE, CURL_LOCK_DATA_CONNECT);
    DUN_ASSERT(code == CURLSHE_OK);
    SET(c, CURLOPT_SHARE, c->cache);
    SET(c, CURLOPT_PRIVATE, c);
    SET(c, CURLOPT_ERRORBUFFER, c->error);
    SET(c, CURLOPT_NOSIGNAL, 1L);
    SET(c, CURLOPT_QUICK_EXIT, 1L); /* or closing would wait for the resolver's thread */
    SET(c, CURLOPT_CONNECTTIMEOUT_MS, tcp == NULL ? (long)CLIENT_LOOKUP_MS : 0L);
    SET(c, CURLOPT_PROTOCOLS_STR, "http,https");
    SET(c, CURLOPT_HTTP_VERSION, (long)CURL_HTTP_VERSION_1_1);
    SET(c, CURLOPT_USERAGENT, CLIENT_NAME);
    SET(c, CURLOPT_CAINFO, NULL); /* or libcurl would read the host's for each connection */
    SET(c, CURLOPT_CAPATH, NULL);
    SET(c, CURLOPT_SSL_SESSIONID_CACHE, 0L); /* a resumed session shows no certificate */
    SET(c, CURLOPT_SSL_CTX_FUNCTION, set_up_tls);
    SET(c, CURLOPT_SSL_CTX_DATA, c);
    SET(c, CURLOPT_PREREQFUNCTION, on_sending);
    SET(c, CURLOPT_PREREQDATA, c);
    SET(c, CURLOPT_HEADERFUNCTION, on_header);
    SET(c, CURLOPT_HEADERDATA, c);
    SET(c, CURLOPT_WRITEFUNCTION, on_body);
    SET(c, CURLOPT_WRITEDATA, c);
    if (tcp != NULL) adopt_socket(c, tcp, address);
    return c;
}

/* To libcurl, "Name;" is a header with an empty value, and "Name:" drops its own of that name. */
static void set_headers(struct client_connection *c, const struct client_exchange *x)
{
    struct dun_buf text = {};
    curl_slist_free_all(c->headers);
    c->headers = NULL;
    dun_buf_slice(&text, dun_buf_view(&x->headers));
    dun_buf_byte(&text, '\0');
    for (char *rest, *line = strtok_r((char *)text.data, "\r\n", &rest); line != NULL;
         line = strtok_r(NULL, "\r\n", &rest)) {
        char *colon = strchr(line, ':');
        if (colon != NULL && colon[1 + strspn(colon + 1, " \t")] == '\0')
            memcpy(colon, ";", sizeof ";");
        add_line(&c->headers, line);
    }
    dun_buf_deinit(&text);
    add_line(&c->headers, x->body.len > 0 ? "Content-Type: application/json" : "Content-Type:");
    add_line(&c->headers, "Accept:");
    add_line(&c->headers, "Expect:");
    SET(c, CURLOPT_HTTPHEADER, c->headers);
}

void client_connection_send(struct client_connection *c, struct client_exchange *x)
{
    char host[DUN_HOST_PORT_MAX + 1], url[2 * CLIENT_URL_MAX];
    c->exchange = x;
    c->head_lines = c->head_bytes = x->response.len = 0;
    c->head_done = x->sent = x->heard = false;
    client_server_authority(c->server, host);
    (void)snprintf(url, sizeof url, "%s://%s%s%s", c->server->tls ? "https" : "http", host,
                   c->server->path, x->path);
    SET(c, CURLOPT_URL, url);
    SET(c, CURLOPT_REQUEST_TARGET,
        strchr(url + strlen("https://"), '/')); /* as the user wrote it */
    SET(c, CURLOPT_POSTFIELDS, x->body.len > 0 ? (const char *)x->body.data : "");
    SET(c, CURLOPT_POSTFIELDSIZE, (long)x->body.len);
    SET(c, CURLOPT_POST, (long)x->post);
    set_headers(c, x);
    CURLMcode code = curl_multi_add_handle(c->curl->multi, c->easy);
    DUN_ASSERT(code == CURLM_OK);
}

bool client_connection_is_usable(const struct client_connection *c)
{
    char byte;
    return c->idle != CURL_SOCKET_BAD && recv(c->idle, &byte, 1, MSG_PEEK | MSG_DONTWAIT) < 0 &&
           errno == EAGAIN;
}

void client_connection_close(struct client_connection **connection)
{
    struct client_connection *c = *connection;
    if (c == NULL) return;
    *connection = NULL;
    (void)curl_multi_remove_handle(c->curl->multi, c->easy);
    curl_easy_cleanup(c->easy);
    (void)curl_share_cleanup(c->cache);
    curl_slist_free_all(c->connect_to);
    curl_slist_free_all(c->headers);
    if (c->dialled >= 0) (void)close(c->dialled);
    dun_free(c);
}
