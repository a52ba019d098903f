/* transport/loop/report/page_log.h: logs the requests of web pages that are refused, each cause at most
 * every 30 s.
 * Why: a browser shows only "403", and hides the text of the response from the page.
 * Threads: any. */
#ifndef DUN_TRANSPORT_LOOP_REPORT_PAGE_LOG_H
#define DUN_TRANSPORT_LOOP_REPORT_PAGE_LOG_H

#include "base/log.h"
#include "transport/hub/hub.h"

#include <pthread.h>

struct page_log {
    pthread_mutex_t lock;
    struct dun_log_throttle throttles[HUB_PAGE_REFUSALS];
};

void page_log_init(struct page_log *p);
void page_log_deinit(struct page_log *p);
/* @origin and @host are the request's headers, and may hold any bytes. */
void page_log_refusal(struct page_log *p, const struct dun_log *log, enum hub_page_refusal cause,
                      struct dun_slice origin, struct dun_slice host);

#endif
