/* cmd/dunlind/config/reload.c: see the header. */
#include "cmd/dunlind/config/reload.h"

#include "base/alloc.h"
#include "cmd/dunlind/config/config_check.h"
#include "cmd/dunlind/config/config_merge.h"
#include "cmd/dunlind/config/config_routes.h"
#include "transport/protocol/mqtt/users.h"

#include <string.h>

/* ---- comparing ---- */

static bool same_text(const char *a, const char *b)
{
    return a == NULL || b == NULL ? a == b : strcmp(a, b) == 0;
}

static bool same_map(const struct config_map *a, const struct config_map *b)
{
    if (a->count != b->count) return false;
    for (uint32_t i = 0, k = 0; i < a->count; i++, k = 0) { /* their order does not matter */
        while (k < b->count && strcmp(a->at[i].name, b->at[k].name) != 0)
            k++;
        if (k == b->count || strcmp(a->at[i].value, b->at[k].value) != 0) return false;
    }
    return true;
}

static bool same_list(const struct config_list *a, const struct config_list *b)
{
    if (a->count != b->count) return false;
    for (uint32_t i = 0; i < a->count; i++)
        if (strcmp(a->at[i], b->at[i]) != 0) return false;
    return true;
}

/* @narrow: they are of a namespace. */
static bool same_value(const struct key *k, const void *x, const void *y, bool narrow)
{
    if (k->kind == TEXT || k->kind == ADDRESS)
        return same_text(*(char *const *)x, *(char *const *)y);
    if (k->kind == LIST) return same_list(x, y);
    if (k->kind == MAP) return same_map(x, y);
    if (k->kind == USERS)
        return mqtt_users_equal(((const struct config_users *)x)->table,
                                ((const struct config_users *)y)->table);
    return memcmp(x, y, config_size_of(k, narrow)) == 0;
}

static bool same_routes(const struct key *list, const struct config_routes *a,
                        const struct config_routes *b)
{
    const struct key_table fields = config_routes_fields(list);
    for (uint32_t i = 0; i < a->count; i++) { /* their order does not matter */
        uint32_t place = config_routes_place(b, dun_slice_str(a->at[i].name));
        if (place == b->count) return false;
        for (const struct key *k = fields.at; k < fields.at + fields.count; k++)
            if (!same_value(k, (const char *)&a->at[i] + k->offset,
                            (const char *)&b->at[place] + k->offset, false))
                return false;
    }
    return a->count == b->count;
}

static bool same_key(const struct key *k, const struct config *a, const struct config *b)
{
    const void *x = (const char *)a + k->offset, *y = (const char *)b + k->offset;
    return k->kind == ROUTES ? same_routes(k, x, y) : same_value(k, x, y, false);
}

static bool same_key_file(const struct config *a, const struct config *b)
{
    return a->key_count == b->key_count && memcmp(a->keys, b->keys, sizeof a->keys) == 0;
}

static void name_key(struct dun_buf *list, const char *name)
{
    if (list->len > 0) dun_buf_byte(list, ',');
    dun_buf_str(list, name);
}

static void name_option(struct dun_buf *list, const char *ns, const char *option)
{
    name_key(list, "namespaces.");
    dun_buf_str(list, ns);
    if (option == NULL) return;
    dun_buf_byte(list, '.');
    dun_buf_str(list, option);
}

struct changes {
    struct dun_buf now, later; /* names of keys: applied; waiting for a restart */
};

static void compare_keys(const struct config *used, const struct config *next, struct changes *ch)
{
    for (uint32_t i = 0; i < config_keys.count; i++) {
        const struct key *k = &config_keys.at[i];
        struct dun_buf *list = config_merge_applies(k, used, next) ? &ch->now : &ch->later;
        /* A secret that was read from a file is compared, not the name of that file. */
        if ((k->flags & KEY_FILE) != 0 && k->kind == TEXT) continue;
        /* A list only founds a cluster, so another one is no reason to restart. */
        if (strcmp(k->name, "voters") == 0 && used->voters_wanted + next->voters_wanted == 0)
            continue;
        if ((k->flags & KEY_CLUSTER) == 0) {
            if (!same_key(k, used, next)) name_key(list, k->name);
        } else if (!same_key_file(used, next)) { /* the keys count, not how they are written */
            name_key(list, next->key_file != NULL || used->key_file != NULL ? k[1].name : k->name);
        }
    }
}

static void compare_namespace(const struct config *used, uint32_t place, const struct config *next,
                              const struct config *merged, struct changes *ch)
{
    const char *name = used->namespaces[place].store.name;
    uint32_t next_place = config_namespace_place(next, name);
    if (next_place == next->namespace_count) {
        name_option(&ch->later, name, NULL);
        return;
    }
    for (uint32_t i = 0; i < config_options.count; i++) {
        const struct key *k = &config_options.at[i];
        const void *wanted = config_option_at(next, next_place, k);
        if (same_value(k, config_option_at(used, place, k), wanted, true)) continue;
        bool applied = same_value(k, config_option_at(merged, place, k), wanted, true);
        name_option(applied ? &ch->now : &ch->later, name, k->name);
    }
}

static void compare(const struct config *used, const struct config *next,
                    const struct config *merged, struct changes *ch)
{
    compare_keys(used, next, ch);
    for (uint32_t i = 0; i < next->namespace_count; i++) {
        const char *name = next->namespaces[i].store.name;
        if (config_namespace_place(used, name) < used->namespace_count) continue;
        bool added = config_namespace_place(merged, name) < merged->namespace_count;
        name_option(added ? &ch->now : &ch->later, name, NULL);
    }
    for (uint32_t i = 0; i < used->namespace_count; i++)
        compare_namespace(used, i, next, merged, ch);
}

/* ---- the log ---- */

static void log_lines(const struct dun_log *log, enum dun_log_level level, const char *event,
                      const struct dun_buf *lines)
{
    for (struct dun_slice rest = dun_buf_view(lines); rest.len > 0;) {
        struct dun_slice line = dun_slice_take(&rest, '\n');
        dun_log(log, level, "%s why=\"%.*s\"", event, (int)line.len, (const char *)line.data);
    }
}

void reload_log_warnings(const struct config *c, const struct dun_log *log)
{
    log_lines(log, DUN_LOG_WARN, "config_warning", &c->warnings);
}

static void log_faults(const struct config *next, const struct dun_log *log)
{
    log_lines(log, DUN_LOG_ERROR, "config_fault", &next->faults);
    dun_log(log, DUN_LOG_ERROR,
            "reload_refused faults=%u why=\"the configuration has faults, so the old one stays in "
            "use\" remedy=\"correct them, see dunlind --check, and send SIGHUP again\"",
            next->fault_count);
}

static void log_bad_mix(const struct config *merged, const struct changes *ch,
                        const struct dun_log *log)
{
    log_lines(log, DUN_LOG_ERROR, "config_fault", &merged->faults);
    dun_log(
        log, DUN_LOG_ERROR,
        "reload_refused faults=%u why=\"the new values do not fit the old values of keys that "
        "need a restart, so the old configuration stays in use\" remedy=\"restart the peers one "
        "at a time\" keys=%.*s",
        merged->fault_count, ch->later.len == 0 ? 4 : (int)ch->later.len,
        ch->later.len == 0 ? "none" : (const char *)ch->later.data);
}

static void log_changes(const struct changes *ch, const struct dun_log *log)
{
    struct dun_slice now = dun_buf_view(&ch->now), later = dun_buf_view(&ch->later);
    dun_log(log, DUN_LOG_INFO, "reloaded changed=%.*s", now.len == 0 ? 4 : (int)now.len,
            now.len == 0 ? "none" : (const char *)now.data);
    if (later.len == 0) return;
    dun_log(log, DUN_LOG_WARN,
            "restart_needed keys=%.*s why=\"these are read only at the start, so their old values "
            "stay in use\" remedy=\"restart the peers one at a time\"",
            (int)later.len, (const char *)later.data);
}

/* A key that an edit has lost looks like any other change, although it admits stolen devices again. */
static void log_ended_revocations(const struct config *used, const struct config *merged,
                                  const struct dun_log *log)
{
    if (used->mqtt.crl_file == NULL || merged->mqtt.crl_file != NULL ||
        merged->mqtt.client_ca == NULL)
        return;
    dun_log(log, DUN_LOG_WARN,
            "crl_removed why=\"mqtt.crl_file is no longer set, so revoked certificates are "
            "admitted again\" remedy=\"if that is not meant, set it again and reload\"");
}

static void destroy(struct config *c)
{
    if (c == NULL) return;
    config_deinit(c);
    dun_free(c);
}

/* The result may have faults. */
static struct config *merge(const struct config *used, const struct config *next, bool reshape)
{
    struct config *merged = dun_calloc(1, sizeof *merged);
    config_init(merged);
    config_merge(used, next, reshape, merged);
    config_check(merged);
    config_merge_check(used, next, merged);
    return merged;
}

const struct config *reload_in_use(const struct reloader *r)
{
    return r->latest == NULL ? r->running : r->latest;
}

struct config *reload_prepare(struct reloader *r, const struct config *next,
                              const struct dun_log *log)
{
    const struct config *used = reload_in_use(r);
    struct changes ch = {0};
    if (next->fault_count != 0) {
        log_faults(next, log);
        return NULL;
    }
    struct config *merged = merge(used, next, true);
    if (merged->fault_count != 0) {
        /* A new namespace may need a key that waits for a restart, such as a URL of the backend.
         * Then it waits too, and the rest of the reload still applies. */
        destroy(merged);
        merged = merge(used, next, false);
    }
    compare(used, next, merged, &ch);
    if (merged->fault_count == 0) {
        reload_log_warnings(next, log);
        log_changes(&ch, log);
        log_ended_revocations(used, merged, log);
        r->needs_restart = ch.later.len > 0;
    } else {
        log_bad_mix(merged, &ch, log);
        destroy(merged);
        merged = NULL;
    }
    dun_buf_deinit(&ch.now);
    dun_buf_deinit(&ch.later);
    return merged;
}

void reload_commit(struct reloader *r, struct config **merged)
{
    destroy(r->latest);
    r->latest = *merged;
    *merged = NULL;
}

void reload_deinit(struct reloader *r)
{
    destroy(r->latest);
    r->latest = NULL;
}
