/* transport/protocol/api/api_voters.c: see the header.
 * A change is answered at once with its progress, and the caller repeats it until `done`. */
#include "transport/protocol/api/api_voters.h"

#include "base/name.h"
#include "transport/hub/options.h"
#include "transport/status/voters.h"

static dun_err refuse(struct api_refusal *why, const char *detail)
{
    return api_deny(why, CMD_ERR_BAD_REQUEST, detail);
}

static dun_err read_names(struct dun_slice array, struct dun_buf *scratch, struct voter_names *out,
                          struct api_refusal *why)
{
    struct json_iter it;
    struct json_member item;
    if (json_array(array, &it) != DUN_OK) return refuse(why, "set, add and remove are lists");
    while (json_next_item(&it, &item)) {
        struct dun_slice text;
        char name[DUN_NAME_MAX + 1] = "";
        if (json_get_string(item.value, scratch, &text) != DUN_OK || !dun_name_copy(text, name))
            return refuse(why, "an entry is not a peer's name");
        if (voter_names_has(out, name)) return refuse(why, "a peer is named twice");
        if (out->count == DUN_VOTERS_MAX) return refuse(why, "a cluster has at most 7 voters");
        memcpy(out->at[out->count++], name, sizeof name);
    }
    return DUN_OK;
}

static dun_err read_flag(struct dun_slice value, bool *out, struct api_refusal *why)
{
    if (json_get_bool(value, out) == DUN_OK) return DUN_OK;
    return refuse(why, "cancel, keep_storage, force and dry_run are true or false");
}

static dun_err read_cancel(struct dun_slice value, struct change *c, struct api_refusal *why)
{
    bool cancel = false;
    dun_err e = read_flag(value, &cancel, why);
    c->type = cancel ? CHANGE_CANCEL : CHANGE_VOTERS;
    return e;
}

static dun_err read_id(struct dun_slice value, uint64_t *out, struct api_refusal *why)
{
    if (json_get_u64(value, out) == DUN_OK && *out <= CHANGE_ID_MAX) return DUN_OK;
    return refuse(why, "id is the number that an earlier result had");
}

/* An unknown member is refused: a misspelt dry_run must not start a change. */
static dun_err read_member(const struct json_member *m, struct dun_buf *scratch,
                           struct hub_change *c, struct api_refusal *why)
{
    if (m->type == JSON_NULL) return DUN_OK;
    if (json_key_is(m->key, "dry_run")) return read_flag(m->value, &c->asked.dry_run, why);
    if (c->asked.type == CHANGE_UPGRADE || c->asked.type == CHANGE_INIT)
        return refuse(why, "the only member is dry_run");
    if (json_key_is(m->key, "force")) return read_flag(m->value, &c->asked.force, why);
    if (json_key_is(m->key, "set")) return read_names(m->value, scratch, &c->asked.names, why);
    if (json_key_is(m->key, "add")) return read_names(m->value, scratch, &c->asked.add, why);
    if (json_key_is(m->key, "remove")) return read_names(m->value, scratch, &c->asked.remove, why);
    if (json_key_is(m->key, "cancel")) return read_cancel(m->value, &c->asked, why);
    if (json_key_is(m->key, "id")) return read_id(m->value, &c->asked.id, why);
    if (json_key_is(m->key, "keep_storage"))
        return read_flag(m->value, &c->asked.keep_storage, why);
    return refuse(why,
                  "the members are set, add, remove, cancel, id, keep_storage, force and dry_run");
}

static dun_err read_request(struct dun_slice body, struct dun_buf *scratch, struct hub_change *c,
                            struct api_refusal *why)
{
    struct json_iter it;
    struct json_member m;
    dun_err e = api_decode_empty(body, why);
    if (e != DUN_OK || body.len == 0 || json_object(body, &it) != DUN_OK) return e;
    while (e == DUN_OK && json_next_member(&it, &m))
        e = read_member(&m, scratch, c, why);
    return e;
}

static void write_names(struct json_obj *o, const char *key, const struct voter_names *names)
{
    struct json_arr list = json_obj_array(o, key);
    for (uint32_t i = 0; i < names->count; i++)
        json_arr_text(&list, dun_slice_str(names->at[i]));
    json_arr_end(&list);
}

static void write_result(struct dun_buf *b, const struct hub_change *c, uint32_t groups)
{
    const struct change_verdict *v = &c->verdict;
    struct json_obj reply = json_obj_begin(b);
    struct json_obj o = json_obj_object(&reply, "result");
    write_names(&o, "voters", &v->voters);
    write_names(&o, "present", &v->present);
    json_obj_bool_always(&o, "done", v->done);
    json_obj_u64_always(&o, "groups_done", v->groups_done);
    json_obj_u64_always(&o, "groups", groups);
    json_obj_u64(&o, "id", v->id);
    if (c->asked.type == CHANGE_UPGRADE) json_obj_u64(&o, "format_level", FORMAT_LEVEL_NEWEST);
    json_obj_text(&o, "warning", dun_slice_str(v->warning));
    json_obj_end(&o);
    json_obj_end(&reply);
}

static void run_change(struct session *s, struct hub_change *c)
{
    const struct hub_ops *ops = &s->hub->ops;
    dun_err e = ops->change_voters(ops->ctx, c);
    bool forgets = c->asked.type == CHANGE_FORGET;
    if (e == DUN_E_TIMEOUT && forgets) {
        api_call_error(s, cmd_error_of(e), "this edge's voter has not responded; repeat the call");
    } else if (e == DUN_E_TIMEOUT) {
        api_call_unavailable(s, "this edge's voter has not responded; repeat the call");
    } else if (e != DUN_OK) {
        api_call_unavailable(s, "this peer is starting, stopping or busy; nothing is changed");
    } else if (c->verdict.code[0] != '\0') {
        struct dun_buf detail = {0};
        if (!forgets) dun_buf_printf(&detail, "%s: ", c->verdict.code);
        dun_buf_str(&detail, c->verdict.reason);
        dun_buf_byte(&detail, 0);
        api_call_error(s, CMD_ERR_BAD_REQUEST, (const char *)detail.data);
        dun_buf_deinit(&detail);
    } else {
        if (forgets)
            api_write_empty(api_call_body(s));
        else
            write_result(api_call_body(s), c, s->hub->options->group_count);
        api_call_answer(s, 200);
    }
}

dun_err api_voters_change(struct session *s, struct dun_slice body, struct api_refusal *why)
{
    struct hub_change c = {.asked = {.type = CHANGE_VOTERS, .keep_storage = true}};
    dun_err e = read_request(body, &s->hub->scratch, &c, why);
    if (e != DUN_OK) return e;
    int lists = (c.asked.names.count != 0) + (c.asked.add.count + c.asked.remove.count != 0);
    if (c.asked.type == CHANGE_CANCEL && (lists != 0 || c.asked.force))
        return refuse(why, "cancel takes neither names nor force");
    if (c.asked.type == CHANGE_VOTERS && lists != 1)
        return refuse(why, "name the voters either in set, or in add and remove");
    for (uint32_t i = 0; i < c.asked.add.count; i++)
        if (voter_names_has(&c.asked.remove, c.asked.add.at[i]))
            return refuse(why, "a peer is both in add and in remove");
    run_change(s, &c);
    return DUN_OK;
}

dun_err api_voters_forget(struct session *s, struct dun_slice body, struct api_refusal *why)
{
    struct hub_change c = {.asked = {.type = CHANGE_FORGET, .names.count = 1}};
    struct dun_slice name;
    struct json_member dry_run;
    dun_err e = api_decode_name(body, &s->hub->scratch, &name, why);
    if (e != DUN_OK) return e;
    if (!dun_name_copy(name, c.asked.names.at[0]))
        return refuse(why, "no other voter has this name");
    if (json_find(body, "dry_run", &dry_run) && dry_run.type != JSON_NULL &&
        !dun_slice_is(dry_run.value, "false"))
        return refuse(why, "voters_forget has no dry_run; nothing is changed");
    run_change(s, &c);
    return DUN_OK;
}

static dun_err change_cluster(struct session *s, enum change_type type, struct dun_slice body,
                              struct api_refusal *why)
{
    struct hub_change c = {.asked.type = type};
    dun_err e = read_request(body, &s->hub->scratch, &c, why);
    if (e == DUN_OK) run_change(s, &c);
    return e;
}

dun_err api_cluster_init(struct session *s, struct dun_slice body, struct api_refusal *why)
{
    return change_cluster(s, CHANGE_INIT, body, why);
}

dun_err api_cluster_upgrade(struct session *s, struct dun_slice body, struct api_refusal *why)
{
    return change_cluster(s, CHANGE_UPGRADE, body, why);
}
