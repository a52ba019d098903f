/* transport/protocol/api/api_sessions.c: see the header. */
#include "transport/protocol/api/api_sessions.h"

#include "base/alloc.h"
#include "store/pattern.h"
#include "store/sessions/list.h"
#include "transport/codec/base64.h"
#include "transport/codec/json_obj.h"
#include "transport/codec/utf8.h"
#include "transport/hub/log/group_read.h"
#include "transport/hub/options.h"
#include "transport/hub/publish/publish.h"
#include "transport/protocol/convert.h"

#include <stdio.h>

enum {
    LIMIT_DEFAULT = 100,
    LIMIT_MAX = 1000,
    PAGE_BYTES = 256 << 10,
    FILTER_BYTES = 2 << 10, /* of one session, unless the request names only that one */
    CURSOR_MAX = 16,
    ROOT_SIZE = DUN_NAME_MAX + 2
};

/* ---- requests ---- */

#define ANY_AGE UINT64_MAX

struct request {
    struct dun_slice user, client, cursor;
    uint64_t offline_s; /* ANY_AGE if the body has none */
    uint64_t from;      /* the decoded cursor */
    uint32_t limit;
    bool dry_run;
};

enum { LIMIT, CLIENT, USER, OFFLINE, CURSOR, DRY_RUN };

static const struct json_field fields[] = {
    [LIMIT] = {"limit", JSON_FIELD_U32, offsetof(struct request, limit)},
    [CLIENT] = {"client_id", JSON_FIELD_TEXT, offsetof(struct request, client)},
    [USER] = {"user", JSON_FIELD_TEXT, offsetof(struct request, user)},
    [OFFLINE] = {"offline_s", JSON_FIELD_U64, offsetof(struct request, offline_s)},
    [CURSOR] = {"cursor", JSON_FIELD_TEXT, offsetof(struct request, cursor)},
    [DRY_RUN] = {"dry_run", JSON_FIELD_BOOL, offsetof(struct request, dry_run)},
};

/* Each method takes an unbroken run of the fields. */
struct form {
    size_t first, last;
    const char *refusal;
};

#define MAY_HAVE "the body has an unknown member; it may have "
static const struct form listing_form = {LIMIT, CURSOR,
                                         MAY_HAVE "user, client_id, offline_s, limit and cursor"};
static const struct form removal_form = {CLIENT, USER, MAY_HAVE "user and client_id"};
static const struct form prune_form = {USER, DRY_RUN,
                                       MAY_HAVE "user, offline_s, dry_run and cursor"};

static bool has_unknown_member(struct dun_slice body, const struct form *form)
{
    struct json_iter it;
    if (json_object(body, &it) != DUN_OK) return true;
    for (struct json_member m; json_next_member(&it, &m);) {
        size_t i = form->first;
        while (i <= form->last && !json_key_is(m.key, fields[i].name))
            i++;
        if (i > form->last) return true;
    }
    return false;
}

static bool read_cursor(struct dun_slice text, uint64_t *from)
{
    uint8_t bytes[CURSOR_MAX];
    size_t len;
    if (!base64_read(text, BASE64_PADDED, bytes, sizeof bytes, &len)) return false;
    struct mp_reader r = mp_reader(dun_slice(bytes, len));
    *from = mp_read_uint(&r);
    return mp_ok(&r) && mp_at_end(&r);
}

/* The data of out->user stays NULL if the body names no user. */
static dun_err decode_request(struct hub *h, struct dun_slice body, const struct form *form,
                              struct request *out, struct api_refusal *why)
{
    *out = (struct request){.offline_s = ANY_AGE};
    dun_err e = api_decode_empty(body, why);
    if (e != DUN_OK) return e;
    if (json_check_type(body, JSON_OBJECT) != DUN_OK) body = dun_slice_str("{}");
    dun_buf_reserve(&h->scratch, body.len);
    if (json_obj_read(body, fields + form->first, form->last - form->first + 1, &h->scratch, out) !=
        DUN_OK) {
        (void)api_deny(why, CMD_ERR_BAD_REQUEST,
                       "user, client_id and cursor must be strings, limit and offline_s whole "
                       "numbers, and dry_run true or false");
        return DUN_E_MALFORMED;
    }
    if (has_unknown_member(body, form)) return api_deny(why, CMD_ERR_BAD_REQUEST, form->refusal);
    if (out->user.len > UINT16_MAX || out->client.len > SESSION_CLIENT_MAX)
        return api_deny(why, CMD_ERR_BAD_REQUEST,
                        "a user has at most 65,535 bytes, and a client id at most 1,024");
    if (h->options->mqtt.namespace == NULL)
        return api_deny(why, CMD_ERR_NOT_AVAILABLE,
                        "MQTT is off at this peer, because mqtt.namespace is not set");
    if (out->cursor.len != 0 && !read_cursor(out->cursor, &out->from))
        return api_deny(why, CMD_ERR_BAD_REQUEST,
                        "cursor is not from a result of this method; leave it out to begin again");
    return DUN_OK;
}

static struct dun_slice write_root(const struct hub *h, char out[ROOT_SIZE])
{
    (void)snprintf(out, ROOT_SIZE, "%s:", h->options->mqtt.namespace);
    return dun_slice_str(out);
}

static void write_cursor(struct json_obj *result, uint64_t from)
{
    struct dun_buf bytes = {0}, text = {0};
    mp_write_uint(&bytes, from);
    base64_write(&text, dun_buf_view(&bytes));
    json_obj_text(result, "cursor", dun_buf_view(&text));
    dun_buf_deinit(&bytes);
    dun_buf_deinit(&text);
}

/* ---- listing ---- */

static const char ask_a_voter[] =
    "this peer is an edge, which has no table of sessions; ask a voter";

struct listing {
    struct group_read read;
    struct session_list list;
    struct json_arr sessions;
    uint32_t room; /* for so many more sessions */
    char root[ROOT_SIZE];
    uint8_t names[]; /* the user and the client id of `list` */
};

struct filter_list {
    struct json_arr filters;
    size_t end; /* no filter begins after the buffer has reached this length */
};

/* The store takes any bytes as a name, but JSON does not. */
static struct dun_slice as_text(struct dun_slice name)
{
    return utf8_valid(name) ? name : dun_slice_str("\xef\xbf\xbd");
}

static bool write_filter(void *ctx, struct dun_slice filter)
{
    struct filter_list *w = ctx;
    json_arr_text(&w->filters, as_text(filter));
    return w->filters.b->len < w->end;
}

static bool write_session(void *ctx, const struct session_view *v)
{
    struct listing *l = ctx;
    struct json_obj o = json_arr_object(&l->sessions);
    json_obj_text_always(&o, "user", as_text(v->user));
    json_obj_text_always(&o, "client_id", as_text(v->client));
    if (v->peer != NULL)
        json_obj_str(&o, "node", v->peer);
    else
        json_obj_u64_always(&o, "offline_s", v->offline_ms / 1000);
    json_obj_u64(&o, "left_ms", v->left_ms);
    if (v->left_reason != NULL) json_obj_str(&o, "left_reason", v->left_reason);
    json_obj_u64(&o, "expiry_s", v->expiry_s);
    json_obj_u64(&o, "owed", v->owed);
    if (v->owed != 0) json_obj_u64_always(&o, "behind_s", v->behind_ms / 1000);
    json_obj_bool_always(&o, "will", v->has_will);
    json_obj_u64_always(&o, "num_filters", v->filter_count);
    struct filter_list w = {.filters = json_obj_array(&o, "filters")};
    w.end = session_list_is_lookup(&l->list) ? PAGE_BYTES : o.b->len + FILTER_BYTES;
    session_list_filters(v, write_filter, &w);
    json_arr_end(&w.filters);
    json_obj_end(&o);
    return --l->room != 0 && o.b->len < PAGE_BYTES;
}

static void write_page(struct group_read *r, const struct store *store, uint32_t group)
{
    struct listing *l = DUN_CONTAINER(r, struct listing, read);
    struct json_obj reply = json_obj_begin(api_call_body(r->s));
    struct json_obj result = json_obj_object(&reply, "result");
    l->sessions = json_obj_array(&result, "sessions");
    uint64_t next = session_list_read(store, group, &l->list, write_session, l);
    json_arr_end(&l->sessions);
    if (next != 0) write_cursor(&result, next);
    json_obj_end(&result);
    json_obj_end(&reply);
}

static void send_page(struct group_read *r, dun_err e)
{
    if (e == DUN_OK)
        api_call_answer(r->s, 200);
    else
        api_call_unavailable(r->s, "refused: this peer could not confirm that its sessions are "
                                   "current; try again, or ask another voter");
    session_resume(r->s);
}

static struct dun_slice copy_name(uint8_t *to, struct dun_slice name)
{
    if (name.len != 0) memcpy(to, name.data, name.len);
    return dun_slice(to, name.len);
}

dun_err api_sessions(struct session *s, struct dun_slice body, struct api_refusal *why)
{
    struct request q;
    dun_err e = decode_request(s->hub, body, &listing_form, &q, why);
    if (e != DUN_OK) return e;
    if (q.limit > LIMIT_MAX)
        return api_deny(why, CMD_ERR_BAD_REQUEST, "limit is over 1000; continue with the cursor");
    if (!group_read_is_possible(s->hub)) return api_deny(why, CMD_ERR_NOT_AVAILABLE, ask_a_voter);

    struct listing *l = dun_calloc(1, sizeof *l + q.user.len + q.client.len);
    l->read.read = write_page;
    l->read.done = send_page;
    l->room = q.limit != 0 ? q.limit : LIMIT_DEFAULT;
    l->list = (struct session_list){.root = write_root(s->hub, l->root),
                                    .user = copy_name(l->names, q.user),
                                    .client = copy_name(l->names + q.user.len, q.client),
                                    .by_user = q.user.data != NULL,
                                    .offline_s = q.offline_s,
                                    .by_age = q.offline_s != ANY_AGE,
                                    .from = q.from};
    if (api_call(s)->batch && !session_list_is_lookup(&l->list)) session_charge(s, WORK_TURN);
    group_read_ask(s, &l->read, l->list.root);
    return DUN_OK;
}

/* ---- usage ---- */

/* Writes the filter as its client gave it, without the tree's root. */
static void write_backlog_filter(struct json_obj *o, const char *name)
{
    json_obj_text_always(o, "filter",
                         as_text(dun_slice_str(name + pattern_root_len(dun_slice_str(name)))));
}

static void write_backlogs(struct json_obj *result, const struct store_backlogs *all)
{
    json_obj_u64_always(result, "owed_messages", all->messages);
    json_obj_u64_always(result, "owed_bytes", all->bytes);
    struct json_arr list = json_obj_array(result, "backlogs");
    for (const struct store_backlog *b = all->largest; b < all->largest + all->count; b++) {
        struct json_obj o = json_arr_object(&list);
        write_backlog_filter(&o, b->filter);
        json_obj_u64_always(&o, "messages", b->messages);
        json_obj_u64_always(&o, "bytes", b->bytes);
        json_obj_u64_always(&o, "behind_s", b->age_ms / 1000);
        json_obj_u64_always(&o, "subscribers", b->subscribers);
        json_obj_end(&o);
    }
    json_arr_end(&list);
    if (all->losses.last_filter[0] == '\0') return;
    struct json_obj loss = json_obj_object(result, "last_loss");
    write_backlog_filter(&loss, all->losses.last_filter);
    json_obj_str(&loss, "cause", hub_loss_cause(all->losses.last_cause));
    json_obj_u64_always(&loss, "ago_s", all->loss_age_ms / 1000);
    json_obj_end(&loss);
}

static void write_users(struct json_obj *result, const struct store_state_users *all)
{
    struct json_arr list = json_obj_array(result, "users");
    for (const struct store_state_user *u = all->at; u < all->at + all->count; u++) {
        struct json_obj o = json_arr_object(&list);
        if (!u->is_common) json_obj_text_always(&o, "user", as_text(dun_slice_str(u->name)));
        json_obj_u64_always(&o, "bytes", u->bytes);
        json_obj_bool_always(&o, "refused", u->is_refused);
        json_obj_end(&o);
    }
    json_arr_end(&list);
}

/* A voter has these figures even if only its edges serve MQTT. */
dun_err api_sessions_usage(struct session *s, struct dun_slice body, struct api_refusal *why)
{
    struct hub_status st;
    dun_err e = api_decode_empty(body, why);
    if (e != DUN_OK) return e;
    if (!group_read_is_possible(s->hub)) return api_deny(why, CMD_ERR_NOT_AVAILABLE, ask_a_voter);
    s->hub->ops.status(s->hub->ops.ctx, &st);
    struct json_obj reply = json_obj_begin(api_call_body(s));
    struct json_obj result = json_obj_object(&reply, "result");
    json_obj_str(&result, "node", s->hub->options->name);
    write_backlogs(&result, &st.backlogs);
    json_obj_u64_always(&result, "state_bytes", st.store.state_bytes);
    json_obj_u64_always(&result, "state_bytes_max", st.store.state_bytes_max);
    write_users(&result, &st.state_users);
    json_obj_end(&result);
    json_obj_end(&reply);
    api_call_answer(s, 200);
    return DUN_OK;
}

/* ---- removal ---- */

static void send_removal_error(struct session *s, dun_err e)
{
    if (e == DUN_E_UNREADY)
        api_call_unready(s);
    else
        api_call_error(s, convert_error(e),
                       e == DUN_E_TIMEOUT ? "the removal may be done, or yet be; repeat the call"
                                          : dun_err_text(e));
}

static void on_removed(struct session *s, uint32_t tag, const struct node_reply *r)
{
    (void)tag;
    if (r->err != DUN_OK) {
        send_removal_error(s, r->err);
        return;
    }
    struct json_obj reply = json_obj_begin(api_call_body(s));
    struct json_obj result = json_obj_object(&reply, "result");
    json_obj_bool_always(&result, "removed", r->seq == SESSION_FOUND);
    json_obj_end(&result);
    json_obj_end(&reply);
    api_call_answer(s, 200);
}

static void submit_removal(struct session *s, struct session_entry entry)
{
    char root[ROOT_SIZE], channel[DUN_CHANNEL_MAX];
    struct dun_buf command = {0};
    session_entry_write(&command, &entry);
    dun_err e = publish_commands(s, 0, session_channel(write_root(s->hub, root), 0, channel),
                                 dun_buf_view(&command));
    dun_buf_deinit(&command);
    if (e != DUN_OK) send_removal_error(s, e);
}

dun_err api_sessions_remove(struct session *s, struct dun_slice body, struct api_refusal *why)
{
    struct request q;
    dun_err e = decode_request(s->hub, body, &removal_form, &q, why);
    if (e != DUN_OK) return e;
    if (q.client.len == 0)
        return api_deny(why, CMD_ERR_BAD_REQUEST,
                        "client_id is required; sessions_prune removes sessions by user and age");
    api_call(s)->http.replied = on_removed;
    submit_removal(s, (struct session_entry){.type = SESSION_REMOVE,
                                             .user = q.user.len != 0 ? q.user : dun_slice("", 0),
                                             .client = q.client});
    return DUN_OK;
}

static void on_pruned(struct session *s, uint32_t tag, const struct node_reply *r)
{
    (void)tag;
    /* Without a seq, the command was applied, but its result is no longer known. */
    if (r->err != DUN_OK || r->seq == 0) {
        send_removal_error(s, r->err != DUN_OK ? r->err : DUN_E_TIMEOUT);
        return;
    }
    struct session_pruned page = session_prune_result(r->seq);
    struct json_obj reply = json_obj_begin(api_call_body(s));
    struct json_obj result = json_obj_object(&reply, "result");
    json_obj_u64_always(&result, "num_sessions", page.count);
    if (page.next != 0) write_cursor(&result, page.next);
    json_obj_end(&result);
    json_obj_end(&reply);
    api_call_answer(s, 200);
}

dun_err api_sessions_prune(struct session *s, struct dun_slice body, struct api_refusal *why)
{
    struct request q;
    dun_err e = decode_request(s->hub, body, &prune_form, &q, why);
    if (e != DUN_OK) return e;
    if (q.user.data == NULL || q.offline_s == ANY_AGE)
        return api_deny(why, CMD_ERR_BAD_REQUEST,
                        "user and offline_s are required; an empty user means anonymous clients");
    struct session_list list = {.user = q.user, .offline_s = q.offline_s, .from = q.from};
    api_call(s)->http.replied = on_pruned;
    submit_removal(s, session_prune_entry(&list, q.dry_run));
    return DUN_OK;
}
