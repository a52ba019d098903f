/* transport/hub/access/acl.c: see the header. */
#include "transport/hub/access/acl.h"

#include "store/pattern.h"
#include "transport/codec/json_obj.h"
#include "transport/codec/jwt.h"
#include "transport/hub/log/log.h"

/* Begins to read the entries for @right. Returns false if there are none. */
static bool open_list(struct dun_slice acl, enum rights_right right, struct json_iter *it)
{
    struct json_member list;
    return acl.len != 0 &&
           json_find(acl, right == RIGHTS_PUBLISH ? "publish" : "subscribe", &list) &&
           json_array(list.value, it) == DUN_OK;
}

static bool next_entry(struct json_iter *it, struct dun_buf *scratch, struct dun_slice *entry)
{
    struct json_member m;
    scratch->len = 0;
    return json_next_item(it, &m) && json_get_string(m.value, scratch, entry) == DUN_OK;
}

/* In a feed, no pattern matches a private channel. @ns NULL: it is not known to be a feed's. */
static bool contains(const struct hub_namespace *ns, struct dun_slice entry,
                     struct dun_slice channel)
{
    if (ns == NULL || hub_namespace_is_tree(ns) || !ns->allow_wildcards)
        return pattern_kind_of(entry) <= PATTERN_VALID && pattern_contains(entry, channel);
    return rights_is_private(ns, channel) ? dun_slice_eq(entry, channel)
                                          : pattern_contains_in_feed(entry, channel);
}

bool acl_grants(struct dun_slice acl, enum rights_right right, struct dun_slice channel)
{
    return acl_grants_in(NULL, acl, right, channel);
}

bool acl_grants_in(const struct hub_namespace *ns, struct dun_slice acl, enum rights_right right,
                   struct dun_slice channel)
{
    struct dun_buf scratch = {0};
    struct json_iter it;
    bool grants = false;
    if (!open_list(acl, right, &it)) return false;
    for (struct dun_slice entry; !grants && next_entry(&it, &scratch, &entry);)
        grants = contains(ns, entry, channel);
    dun_buf_deinit(&scratch);
    return grants;
}

/* Only its namespace says whether an entry outside trees is a pattern. */
static const struct hub_namespace *namespace_of(const struct hub *h, struct dun_slice entry)
{
    return entry.len != 0 && entry.len <= DUN_CHANNEL_MAX ? hub_ns(h, entry) : NULL;
}

bool acl_keeps(const struct hub *h, struct dun_slice acl, struct dun_slice before)
{
    struct dun_buf scratch = {0};
    struct json_iter it;
    bool keeps = true;
    if (dun_slice_eq(acl, before) || !open_list(before, RIGHTS_SUBSCRIBE, &it)) return true;
    for (struct dun_slice entry; keeps && next_entry(&it, &scratch, &entry);)
        keeps = pattern_kind_of(entry) > PATTERN_VALID ||
                acl_grants(acl, RIGHTS_SUBSCRIBE, entry) ||
                acl_grants_in(namespace_of(h, entry), acl, RIGHTS_SUBSCRIBE, entry);
    dun_buf_deinit(&scratch);
    return keeps;
}

bool acl_leaves_out(const struct hub_namespace *ns, struct dun_slice acl, enum rights_right right,
                    struct dun_slice channel)
{
    struct dun_buf scratch = {0};
    struct json_iter it;
    bool lists = false, grants = false;
    if (rights_is_private(ns, channel) || !open_list(acl, right, &it)) return false;
    for (struct dun_slice entry; !grants && next_entry(&it, &scratch, &entry);) {
        if (entry.len == 0 || !dun_slice_is(store_namespace_of(entry, true), ns->store.name))
            continue;
        lists = lists || !rights_is_private(ns, entry);
        grants = contains(ns, entry, channel);
    }
    dun_buf_deinit(&scratch);
    return lists && !grants;
}

/* Looks for the word @anywhere, or a final word @last. Other systems also divide names at '.' or ':'. */
static bool has_word(struct dun_slice name, const char *anywhere, const char *last)
{
    size_t start = 0;
    for (size_t i = 0; i < name.len; i++) {
        if (name.data[i] != '/' && name.data[i] != '.' && name.data[i] != ':') continue;
        if (dun_slice_is(dun_slice(name.data + start, i - start), anywhere)) return true;
        start = i + 1;
    }
    if (start == name.len) return false;
    struct dun_slice word = dun_slice(name.data + start, name.len - start);
    return dun_slice_is(word, anywhere) || dun_slice_is(word, last);
}

bool acl_has_foreign_wildcard(struct dun_slice name)
{
    return has_word(name, "*", ">") || has_word(name, "**", "**");
}

bool acl_has_false_wildcard(const struct hub_namespace *ns, struct dun_slice name)
{
    return acl_has_foreign_wildcard(name) ||
           (has_word(name, "+", "#") && !(ns->allow_wildcards && hub_is_pattern(ns, name)));
}

bool acl_is_misshapen(struct dun_slice acl)
{
    struct json_iter it;
    struct json_member m;
    bool seen[2] = {false, false};
    if (acl.len == 0) return false;
    if (dun_slice_is(acl, JWT_ACL_UNUSABLE) || json_object(acl, &it) != DUN_OK) return true;
    while (json_next_member(&it, &m)) {
        bool publish = json_key_is(m.key, "publish");
        if (seen[publish] || (!publish && !json_key_is(m.key, "subscribe"))) return true;
        seen[publish] = true;
    }
    return false;
}

const char *acl_entry_mistake(struct dun_slice entry)
{
    enum pattern_kind kind = pattern_kind_of(entry);
    struct pattern_levels levels = pattern_levels_of(entry);
    bool lacks_namespace = levels.at == 0 && !dun_slice_starts(entry, "/");
    if (kind > PATTERN_VALID) return pattern_mistake_text(kind);
    if (acl_has_foreign_wildcard(entry)) return "* is no wildcard, nor is >; write + or #";
    if (entry.len != 0 &&
        memmem(entry.data, entry.len, HUB_USER_MARK, strlen(HUB_USER_MARK)) != NULL)
        return "a peer replaces {user} only in a namespace's lists; write the user's id";
    for (struct dun_slice level; pattern_next_level(&levels, &level);) {
        if (lacks_namespace && pattern_level_is_wildcard(level))
            return "a pattern must begin with its namespace, as in @iot:devices/#";
    }
    return NULL;
}

static const char *entry_mistake_at(const struct hub *h, struct dun_slice entry)
{
    const char *why = acl_entry_mistake(entry);
    if (why != NULL) return why;
    const struct hub_namespace *ns = namespace_of(h, entry);
    if (ns == NULL)
        return "an entry is in no known namespace or topic; write full names, as in @iot:devices/7";
    if (!acl_has_false_wildcard(ns, entry)) return NULL;
    return "+ and # are wildcards only as whole levels, in a tree or a Kafka namespace with "
           "allow_wildcards";
}

const char *acl_mistake(const struct hub *h, struct dun_slice acl, enum rights_right right)
{
    struct dun_buf scratch = {0};
    struct json_iter it;
    const char *why = NULL;
    if (acl_is_misshapen(acl)) return ACL_SHAPE;
    if (!open_list(acl, right, &it)) return NULL;
    for (struct dun_slice entry; why == NULL && next_entry(&it, &scratch, &entry);)
        why = entry_mistake_at(h, entry);
    dun_buf_deinit(&scratch);
    return why;
}

bool acl_fills_one_level(struct dun_slice name)
{
    for (size_t i = 0; i < name.len; i++)
        if (name.data[i] == '/' || name.data[i] == '+' || name.data[i] == '#') return false;
    return name.len != 0 && name.data[0] != '$';
}

/* Appends the pattern that @entry stands for. Returns false if it matches nothing for @user. */
static bool expand(struct dun_slice entry, struct dun_slice user, struct dun_slice device,
                   struct dun_buf *out)
{
    while (entry.len != 0) {
        bool is_user = dun_slice_starts(entry, HUB_USER_MARK);
        size_t used = 1;
        if (is_user || dun_slice_starts(entry, HUB_DEVICE_MARK)) {
            if (!acl_fills_one_level(is_user ? user : device)) return false;
            dun_buf_slice(out, is_user ? user : device);
            used = is_user ? strlen(HUB_USER_MARK) : strlen(HUB_DEVICE_MARK);
        } else {
            dun_buf_byte(out, entry.data[0]);
        }
        entry = dun_slice(entry.data + used, entry.len - used);
    }
    return true;
}

bool acl_namespace_grants_to(const struct hub_namespace *ns, enum rights_right right,
                             struct dun_slice user, struct dun_slice device,
                             struct dun_slice channel)
{
    bool publish = right == RIGHTS_PUBLISH, grants = false;
    const struct hub_patterns *list = publish ? &ns->publish_patterns : &ns->subscribe_patterns;
    struct dun_buf pattern = {0};
    if (user.len == 0 &&
        !(publish ? ns->allow_publish_for_anonymous : ns->allow_subscribe_for_anonymous))
        return false;
    for (uint32_t i = 0; i < list->count && !grants; i++, pattern.len = 0) {
        dun_buf_slice(&pattern, dun_slice(channel.data, pattern_levels_of(channel).at));
        grants = expand(dun_slice_str(list->at[i]), user, device, &pattern) &&
                 contains(ns, dun_buf_view(&pattern), channel);
    }
    dun_buf_deinit(&pattern);
    return grants;
}

bool acl_find_entry(const struct hub_namespace *ns, struct dun_slice acl, struct dun_slice user,
                    struct dun_slice device, bool (*visit)(void *ctx, struct dun_slice entry),
                    void *ctx)
{
    struct dun_buf name = {0};
    struct json_iter it;
    bool found = false, has_list = open_list(acl, RIGHTS_SUBSCRIBE, &it);
    for (struct dun_slice entry; has_list && !found && next_entry(&it, &name, &entry);)
        found = visit(ctx, entry);
    for (uint32_t i = 0; i < ns->subscribe_patterns.count && !found; i++) {
        name.len = 0;
        dun_buf_printf(&name, "%s:", ns->store.name);
        found = expand(dun_slice_str(ns->subscribe_patterns.at[i]), user, device, &name) &&
                visit(ctx, dun_buf_view(&name));
    }
    dun_buf_deinit(&name);
    return found;
}
