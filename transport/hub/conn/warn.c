/* transport/hub/conn/warn.c: see the header. */
#include "transport/hub/conn/warn.h"

#include "transport/codec/utf8.h"
#include "transport/hub/options.h"

enum { MINUTE_MS = 60000, DAY_MS = 24 * 60 * MINUTE_MS };

static void log_warning(struct hub *h, const struct hub_warning *w, struct dun_slice subject,
                        uint64_t every_ms)
{
    struct hub_warned *at = h->warned;
    while (at->kind != NULL && at->kind != w && at + 1 < h->warned + DUN_COUNT(h->warned))
        at++;
    at->kind = w;
    if (!dun_log_due(&at->logged, h->now_ms, every_ms)) return;
    char text[DUN_CHANNEL_MAX + 1];
    utf8_for_log(subject, text, sizeof text);
    dun_log(h->ops.log, DUN_LOG_WARN, "%s %s=\"%s\" why=\"%s\" remedy=\"%s\"", w->event, w->key,
            text, w->why, w->remedy);
}

void hub_warn(struct hub *h, const struct hub_warning *w, struct dun_slice subject)
{
    log_warning(h, w, subject, MINUTE_MS);
}

void hub_warn_daily(struct hub *h, const struct hub_warning *w, struct dun_slice subject)
{
    log_warning(h, w, subject, DAY_MS);
}

bool hub_warning_is_due(const struct hub *h, const struct hub_warning *w)
{
    struct dun_log_throttle logged = {0};
    for (size_t i = 0; i < DUN_COUNT(h->warned); i++)
        if (h->warned[i].kind == w) logged = h->warned[i].logged;
    return dun_log_due(&logged, h->now_ms, MINUTE_MS);
}

bool hub_logs_refusals(const struct hub *h)
{
    return h->options->logs_refusals;
}

void hub_log_refusal(const struct session *s, const struct hub_refusal *r)
{
    enum { WHY_SHOWN = 400 };
    char from[DUN_IP_TEXT_MAX + 1], user[DUN_CHANNEL_MAX + 1], channel[DUN_CHANNEL_MAX + 1];
    char why[WHY_SHOWN], detail[WHY_SHOWN];
    if (!hub_logs_refusals(s->hub)) return;
    utf8_for_log(r->user, user, sizeof user);
    utf8_for_log(r->channel, channel, sizeof channel);
    utf8_for_log(r->why, why, sizeof why);
    utf8_for_log(dun_slice_str(r->detail != NULL ? r->detail : ""), detail, sizeof detail);
    dun_log(s->hub->ops.log, DUN_LOG_DEBUG,
            "client_refused request=%s code=%u from=%s user=\"%s\" channel=\"%s\" why=\"%s%s%s\"",
            r->request, r->code, dun_ip_print(&s->ip, from), user, channel, why,
            r->detail != NULL ? ": " : "", detail);
}
