/* transport/loop/report/reports.c: see the header. */
#include "transport/loop/report/reports.h"

#include "base/alloc.h"
#include "base/assert.h"
#include "base/mp.h"
#include "base/name.h"
#include "transport/codec/field.h"
#include "transport/codec/json.h"
#include "transport/hub/bus/bus.h"

#include <stdio.h>
#include <string.h>

struct report {
    struct dun_map_node node;
    struct dun_list_node in_age;
    char name[DUN_NAME_MAX + 1];
    uint64_t at_ms;
    size_t len;
    uint8_t text[];
};

static bool has_name(const struct dun_map_node *node, const void *name)
{
    return strcmp(DUN_CONTAINER(node, struct report, node)->name, name) == 0;
}

static struct report *find(const struct reports *r, const char *name)
{
    return DUN_ITEM(dun_map_find(&r->by_name, dun_name_hash(name), has_name, name), struct report,
                    node);
}

static void drop(struct reports *r, struct report *report)
{
    dun_map_remove(&r->by_name, &report->node);
    dun_list_remove(&report->in_age);
    dun_free(report);
}

/* It may have come after the caller looked at the clock. */
static bool is_fresh(const struct report *report, uint64_t now_ms)
{
    return now_ms <= report->at_ms + REPORTS_FRESH_MS;
}

void reports_init(struct reports *r)
{
    int e = pthread_mutex_init(&r->lock, NULL);
    DUN_ASSERT(e == 0);
}

void reports_deinit(struct reports *r)
{
    DUN_LIST_EACH_SAFE (report, &r->by_age, struct report, in_age)
        drop(r, report);
    dun_map_deinit(&r->by_name);
    pthread_mutex_destroy(&r->lock);
}

void reports_write(struct dun_buf *b, struct dun_slice text)
{
    bus_begin(b, BUS_REPORT);
    mp_write_bytes(b, text);
}

static void keep(struct reports *r, const char *name, struct dun_slice text, uint64_t now_ms)
{
    struct report *report = find(r, name);
    if (report != NULL) drop(r, report);
    DUN_LIST_EACH_SAFE (old, &r->by_age, struct report, in_age) {
        if (is_fresh(old, now_ms)) break;
        drop(r, old);
    }
    if (r->by_name.count == DUN_PEERS_MAX) return;
    report = dun_malloc(sizeof *report + text.len);
    *report = (struct report){.at_ms = now_ms, .len = text.len};
    snprintf(report->name, sizeof report->name, "%s", name);
    memcpy(report->text, text.data, text.len);
    dun_map_insert(&r->by_name, &report->node, dun_name_hash(report->name));
    dun_list_append(&r->by_age, &report->in_age);
}

void reports_put(struct reports *r, const char *name, struct dun_slice text, uint64_t now_ms)
{
    pthread_mutex_lock(&r->lock);
    keep(r, name, text, now_ms);
    pthread_mutex_unlock(&r->lock);
}

/* Removes the member @name of @object, which is empty or a part of the valid JSON in @json. */
static void remove_member(struct dun_buf *json, struct dun_slice object, const char *name)
{
    struct json_iter it;
    struct json_member m;
    const uint8_t *from = NULL; /* the end of the member before it */
    if (json_object(object, &it) != DUN_OK) return;
    while (json_next_member(&it, &m)) {
        const uint8_t *to = m.value.data + m.value.len;
        if (!json_key_is(m.key, name)) {
            from = to;
            continue;
        }
        if (from == NULL) { /* The first member takes the comma after it along. */
            from = m.key.data - 1;
            if (json_next_member(&it, &m)) to = m.key.data - 1;
        }
        memmove(json->data + (from - json->data), to, json->len - (size_t)(to - json->data));
        json->len -= (size_t)(to - from);
        return;
    }
}

/* Release 0.5.0 names a device, its user and its topic in these two places. */
static void remove_names(struct dun_buf *json)
{
    remove_member(json, field(dun_buf_view(json), "mqtt"), "stuck");
    remove_member(json, field(field(dun_buf_view(json), "of_edges"), "findings"), "client_stuck");
}

bool reports_take(struct reports *r, const char *from_name, struct dun_slice message,
                  uint64_t now_ms)
{
    struct mp_reader in = mp_reader(message);
    if (mp_read_array(&in, UINT32_MAX) != 2 || mp_read_uint(&in) != BUS_REPORT) return false;
    struct dun_slice text = mp_read_bytes(&in, REPORTS_TEXT_MAX);
    if (!mp_at_end(&in) || json_check_type(text, JSON_OBJECT) != DUN_OK) return true;
    struct dun_buf json = {0};
    dun_buf_slice(&json, text);
    remove_names(&json);
    reports_put(r, from_name, dun_buf_view(&json), now_ms);
    dun_buf_deinit(&json);
    return true;
}

void reports_get(struct reports *r, const char *name, uint64_t now_ms, struct dun_buf *out)
{
    pthread_mutex_lock(&r->lock);
    const struct report *report = find(r, name);
    if (report != NULL && is_fresh(report, now_ms))
        dun_buf_slice(out, dun_slice(report->text, report->len));
    pthread_mutex_unlock(&r->lock);
}
