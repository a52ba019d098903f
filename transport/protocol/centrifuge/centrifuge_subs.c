/* transport/protocol/centrifuge/centrifuge_subs.c: see the header. */
#include "transport/protocol/centrifuge/centrifuge_subs.h"

#include "base/alloc.h"
#include "transport/codec/centrifuge/api.h"
#include "transport/protocol/convert.h"
#include "transport/protocol/resume.h"

void centrifuge_subs_set_signer(struct sub *sub, const struct access_grant *granted)
{
    sub_remove_tag(sub, UINT64_MAX << CENTRIFUGE_SIGNER_SHIFT);
    sub_add_tag(sub, (uint64_t)granted->signer << CENTRIFUGE_SIGNER_SHIFT);
}

bool centrifuge_subs_have_withdrawn_token(const struct session *s)
{
    for (const struct sub *sub = sub_first(s); sub != NULL; sub = sub_next(sub))
        if (signers_is_withdrawn(s->hub, (uint8_t)(sub_tag(sub) >> CENTRIFUGE_SIGNER_SHIFT)))
            return true;
    return false;
}

struct sub *centrifuge_subs_create(struct session *s, struct dun_slice channel,
                                   const struct access_grant *granted)
{
    struct sub *sub = sub_create(s, channel, granted->ns, &granted->sub);
    if (sub != NULL) centrifuge_subs_set_signer(sub, granted);
    if (granted->sub.expires_s != 0 && centrifuge_conn(s)->connected) centrifuge_conn_arm(s);
    return sub;
}

void centrifuge_subs_refuse(struct session *s, uint32_t id)
{
    _Static_assert(sizeof BUDGET_REFUSAL - 1 <= WS_REASON_MAX, "it is the reason of a close");
    struct cmd_result r = {.id = id,
                           .error = CMD_ERR_TOO_MANY_REQUESTS,
                           .error_text = BUDGET_REFUSAL,
                           .temporary = true};
    if (centrifuge_conn(s)->framing->codec->one_way) /* it has no replies */
        centrifuge_conn_end(s, CMD_CLOSE_TOO_MANY_REQUESTS, dun_slice_str(BUDGET_REFUSAL));
    else
        centrifuge_conn_reply(s, &r);
}

bool centrifuge_subs_fit(struct session *s, uint32_t id, size_t filter, size_t info,
                         const struct sub *renewed)
{
    if (sub_state_fits(s, filter, info, renewed)) return true;
    struct cmd_result r = {.id = id,
                           .error = CMD_ERR_LIMIT_EXCEEDED,
                           .error_text =
                               "limit exceeded: this connection's subscriptions have over 64 KiB "
                               "of filters, or 512 KiB of info; unsubscribe from some"};
    centrifuge_conn_reply(s, &r);
    return false;
}
_Static_assert(SUB_FILTERS_MAX == 64 << 10 && SUB_INFOS_MAX == 512 << 10, "as the text above says");

/* The namespace of @channel is known. Errors: as access_decide(); @terms are malformed;
 * DUN_E_FULL also by sub_state_fits(); DUN_E_OVERLOADED this edge has no room for it.
 * @is_wish: only the client has named the channel; see grant_wishes(). */
static dun_err create_one(struct session *s, struct dun_slice channel, struct dun_slice terms,
                          bool is_wish, struct sub **out)
{
    struct access_request q = centrifuge_conn_request(s, RIGHTS_SUBSCRIBE, channel);
    struct access_grant granted;
    struct dun_buf scratch = {0};
    q.resumes = true; /* the application has chosen it, so it does not wait for a quota */
    /* The client cannot ask for recovery, so it gets it where the namespace allows it. */
    q.wishes.recoverable = hub_ns(s->hub, channel)->allow_recovery;
    dun_err e = access_decide_granted(s->hub, q, terms, &scratch, &granted);
    if (e == DUN_OK && !sub_state_fits(s, 0, granted.sub.chan_info.len, NULL)) e = DUN_E_FULL;
    if (e == DUN_OK && is_wish) granted.sub.by_options = true;
    if (e == DUN_OK) *out = centrifuge_subs_create(s, channel, &granted);
    if (e == DUN_OK && *out == NULL) e = DUN_E_OVERLOADED;
    if (e == DUN_OK) sub_add_tag(*out, CENTRIFUGE_BY_SERVER);
    dun_buf_deinit(&scratch);
    return e;
}

void centrifuge_subs_abandon(const struct sub *sub, enum cmd_error code)
{
    if (sub_is_placing(sub) && (sub_tag(sub) & CENTRIFUGE_BY_SERVER) == 0)
        centrifuge_conn_fail(sub_session(sub), (uint32_t)sub_tag(sub), code);
}

bool centrifuge_subs_add(struct session *s, struct dun_slice channel, struct dun_slice terms)
{
    if (hub_ns(s->hub, channel) == NULL || !centrifuge_conn(s)->connected) return false;
    struct sub *sub = NULL;
    struct dun_buf scratch = {0};
    struct sub_resume r = {.by_server = true};
    if (create_one(s, channel, terms, false, &sub) != DUN_OK) return false;
    sub_add_tag(sub, CENTRIFUGE_BY_API);
    if (api_recover_since(terms, &scratch, &r.epoch, &r.seq) == DUN_OK) {
        sub_add_tag(sub, CENTRIFUGE_RECOVERING);
        r.recover = true;
    }
    sub_start(sub, &r);
    dun_buf_deinit(&scratch);
    return sub_find(s, channel) != NULL; /* else this peer cannot read it now */
}

/* The channels after the first @named ones are the client's wishes. */
static enum cmd_error create(struct session *s, const struct login_channels *g, uint32_t named)
{
    if (g->count > hub_channel_limit(s->hub->options)) return CMD_ERR_LIMIT_EXCEEDED;
    for (uint32_t i = 0; i < g->count; i++)
        if (hub_ns(s->hub, g->at[i].channel) == NULL) return CMD_ERR_UNKNOWN_CHANNEL;
    for (uint32_t i = 0; i < g->count; i++) {
        struct sub *sub = NULL;
        dun_err e = create_one(s, g->at[i].channel, g->at[i].terms, i >= named, &sub);
        if (e == DUN_OK) continue;
        while (sub_first(s) != NULL)
            sub_destroy(sub_first(s));
        if (e == DUN_E_OVERLOADED) return CMD_ERR_TOO_MANY_REQUESTS;
        if (e == DUN_E_DENIED || e == DUN_E_CONFIG) return convert_error(e);
        return e == DUN_E_EXPIRED ? CMD_ERR_EXPIRED : CMD_ERR_BAD_REQUEST;
    }
    return 0;
}

/* What the client says of its channels in the connect. */
struct wishes {
    struct cmd_subscribe
        at[DUN_CLIENT_CHANNELS_MAX + 1]; /* one more shows that there are too many */
    uint32_t count;
};

/* A client that cannot subscribe later names its channels here. It gets those that it may have. */
static dun_err grant_wishes(const struct session *s, const struct wishes *w,
                            struct login_channels *g)
{
    dun_err e = w->count > DUN_CLIENT_CHANNELS_MAX ? DUN_E_FULL : DUN_OK;
    for (uint32_t i = 0; i < w->count && e == DUN_OK; i++) {
        struct dun_slice channel = w->at[i].channel;
        struct access_request q = centrifuge_conn_request(s, RIGHTS_SUBSCRIBE, channel);
        struct access_grant granted;
        q.resumes = true;
        if (access_name_ok(channel)) mistakes_check_spaces(s->hub, channel);
        if (access_decide(s->hub, &q, &granted) == DUN_OK)
            e = login_add_channel(g, (struct login_channel){.channel = channel});
    }
    return e;
}

static void start(struct session *s, const struct login_channels *g, const struct wishes *w)
{
    const struct centrifuge_conn *conn = centrifuge_conn(s);
    for (uint32_t i = 0; i < g->count && s->phase == SESSION_OPEN && !conn->refused; i++) {
        struct sub *sub = sub_find(s, g->at[i].channel);
        struct sub_resume r = {.wants_messages = true};
        for (const struct cmd_subscribe *q = w->at; q < w->at + w->count; q++)
            if (q->recover && dun_slice_eq(q->channel, g->at[i].channel))
                r = (struct sub_resume){
                    .recover = true, .epoch = q->epoch, .seq = q->offset, .wants_messages = true};
        /* It wins: an EventSource comes back with its first request, and its last id. */
        resume_find(dun_blob_text(conn->extra->resume), g->at[i].channel, &r);
        if (r.recover) sub_add_tag(sub, CENTRIFUGE_RECOVERING);
        r.by_server = true;
        sub_start(sub, &r);
    }
}

/* The same for the same channels in any order. */
static uint64_t sum_of(const struct hub *h, const struct login_channels *g)
{
    uint64_t sum = 0;
    for (uint32_t i = 0; i < g->count; i++)
        sum += hub_hash(h, g->at[i].channel);
    return sum;
}

enum cmd_error centrifuge_subs_start(struct session *s, uint32_t id, struct dun_slice positions,
                                     const struct jwt_claims *claims)
{
    struct centrifuge_conn *conn = centrifuge_conn(s);
    struct login_channels g;
    const struct cmd_codec *codec = conn->framing->codec;
    struct dun_buf scratch = {0};
    struct wishes w;
    w.count = positions.len == 0 ? 0 : codec->read_subs(positions, &scratch, w.at, DUN_COUNT(w.at));
    dun_err listed = login_list_channels(s->hub, claims, &g);
    uint32_t named = g.count;
    if (listed == DUN_OK && codec->one_way) listed = grant_wishes(s, &w, &g);
    enum cmd_error e = listed == DUN_OK ? create(s, &g, named) : convert_error(listed);
    centrifuge_extra(conn)->granted = sum_of(s->hub, &g);
    if (e == 0 && g.count > 0) {
        centrifuge_extra(conn)->joining = dun_calloc(1, sizeof *conn->extra->joining);
        conn->extra->joining->id = id;
        conn->extra->joining->left = g.count + 1;
        s->quiet = true;
        start(s, &g, &w);
    }
    dun_buf_deinit(&scratch);
    dun_buf_deinit(&g.texts);
    return e;
}

bool centrifuge_subs_begun(struct session *s)
{
    struct centrifuge_joining *j = centrifuge_conn(s)->extra->joining;
    DUN_ASSERT(j->left > 0);
    return --j->left == 0 && s->phase == SESSION_OPEN && !centrifuge_conn(s)->refused;
}

void centrifuge_subs_end(struct session *s)
{
    struct centrifuge_conn *conn = centrifuge_conn(s);
    if (conn->extra->joining == NULL) return;
    dun_buf_deinit(&conn->extra->joining->subs);
    dun_free(conn->extra->joining);
    centrifuge_extra(conn)->joining = NULL;
    if (!s->in_input) session_wake(s); /* for the commands that came with the connect */
    session_unmute(s);
}

bool centrifuge_subs_same(const struct session *s, const struct jwt_claims *claims)
{
    struct login_channels g;
    bool same = login_list_channels(s->hub, claims, &g) == DUN_OK &&
                sum_of(s->hub, &g) == centrifuge_conn(s)->extra->granted;
    dun_buf_deinit(&g.texts);
    return same;
}

bool centrifuge_subs_ended(const struct session *s, const struct jwt_claims *claims)
{
    struct dun_buf scratch = {0};
    struct jwt_claims terms;
    struct json_iter it;
    struct json_member m;
    bool ended = false;
    if (claims->subs.len == 0 || json_object(claims->subs, &it) != DUN_OK) return false;
    for (; !ended && json_next_member(&it, &m); scratch.len = 0)
        ended = jwt_read_claims(m.value, &scratch, &terms) == DUN_OK &&
                access_has_ended(s->hub, &terms);
    dun_buf_deinit(&scratch);
    return ended;
}
