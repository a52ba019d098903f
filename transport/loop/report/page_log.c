/* transport/loop/report/page_log.c: see the header. */
#include "transport/loop/report/page_log.h"

#include "base/clock.h"
#include "transport/codec/utf8.h"

enum { AGAIN_MS = 30000, HEADER_SHOWN = 200 };

static const struct {
    const char *why, *remedy;
} causes[HUB_PAGE_REFUSALS] = {
    [HUB_PAGE_ORIGIN] = {"a web page of this origin may not use this peer",
                         "if the page is yours, add its origin to client.allowed_origins, or open "
                         "it at an origin that is listed there"},
    [HUB_PAGE_NO_ORIGIN] = {"a web page did not name its origin, as with a link, a frame or a file",
                            "if the page is yours, serve it over HTTP, and connect with WebSocket, "
                            "EventSource or fetch"},
    [HUB_PAGE_OPERATOR] = {"pages of other origins may not read the status, metrics or dashboard",
                           "open the peer's own address; a proxy must pass on the Host header"},
    [HUB_PAGE_HOST] = {"a browser used an unknown host name, which could be DNS rebinding",
                       "use the peer's IP address, or if the name is yours, add http://HOST:PORT "
                       "to client.allowed_origins"},
};

void page_log_init(struct page_log *p)
{
    *p = (struct page_log){0};
    pthread_mutex_init(&p->lock, NULL);
}

void page_log_deinit(struct page_log *p)
{
    pthread_mutex_destroy(&p->lock);
}

void page_log_refusal(struct page_log *p, const struct dun_log *log, enum hub_page_refusal cause,
                      struct dun_slice origin, struct dun_slice host)
{
    char origin_text[HEADER_SHOWN + 1];
    char host_text[HEADER_SHOWN + 1];
    pthread_mutex_lock(&p->lock);
    bool due = dun_log_due(&p->throttles[cause], dun_clock_mono_ms(), AGAIN_MS);
    pthread_mutex_unlock(&p->lock);
    if (!due) return;
    utf8_for_log(origin, origin_text, sizeof origin_text);
    utf8_for_log(host, host_text, sizeof host_text);
    dun_log(log, DUN_LOG_WARN, "origin_refused origin=\"%s\" host=\"%s\" why=\"%s\" remedy=\"%s\"",
            origin_text, host_text, causes[cause].why, causes[cause].remedy);
}
