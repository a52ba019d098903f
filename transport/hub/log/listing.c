/* transport/hub/log/listing.c: see the header. */
#include "transport/hub/log/listing.h"

#include "base/alloc.h"
#include "transport/hub/log/expiry.h"
#include "transport/hub/log/log.h"
#include "transport/hub/options.h"

/* Each group costs a round trip, so a page begins no further group after this time. */
enum { PAGE_MS = 1000 };

struct listing {
    struct waiter waiter;
    struct session *s;
    listing_done_fn done;
    struct value_list rest; /* its limits are the room that `page` has left */
    uint32_t end_group, visits;
    uint64_t begun_ms;
    struct log_query sync;
    struct log_page page;
    uint8_t text[DUN_CHANNEL_MAX], after_name[DUN_CHANNEL_MAX];
};

const struct hub_namespace *listing_namespace(const struct hub *h, struct dun_slice text)
{
    bool configured;
    struct dun_slice name = hub_ns_name(h, text, &configured);
    for (uint32_t i = 0; i < h->options->namespace_count; i++)
        if (dun_slice_is(name, h->options->namespaces[i].store.name))
            return &h->options->namespaces[i];
    return NULL;
}

static void release_page(struct waiter *w)
{
    value_list_release(&DUN_CONTAINER(w, struct listing, waiter)->page);
}

static void finish(struct listing *l, dun_err e)
{
    l->page.err = e;
    l->page.position.partial = l->rest.group < l->end_group;
    if (l->s->phase == SESSION_OPEN) l->done(l->s, &l->page, &l->rest);
    release_page(&l->waiter);
    dun_free(l);
}

static void continue_after(struct listing *l, uint64_t epoch, struct dun_slice name)
{
    if (name.len != 0) memcpy(l->after_name, name.data, name.len);
    l->rest.after_name = dun_slice(l->after_name, name.len);
    l->rest.after_epoch = epoch;
}

/* Returns true if the listing goes on with the next group. Otherwise it has ended, and @l is freed. */
static bool take_group(struct listing *l, const struct log_page *part)
{
    struct value_list *rest = &l->rest;
    for (uint32_t i = 0; i < part->count; i++) {
        struct store_msg *m = part->msgs[i];
        uint32_t bytes = (uint32_t)store_msg_payload_bytes(m);
        continue_after(l, m->epoch, store_msg_origin(m));
        if (log_is_hole(m) || hub_msg_has_expired(l->s->hub, m)) continue;
        l->page.msgs[l->page.count++] = store_msg_ref(m);
        rest->count_max--;
        rest->bytes_max -= bytes < rest->bytes_max ? bytes : rest->bytes_max;
    }
    if (part->err == DUN_OK && !part->position.partial) {
        continue_after(l, 0, dun_slice("", 0));
        if (++rest->group < l->end_group && rest->count_max != 0 && rest->bytes_max != 0 &&
            l->visits < VALUE_LIST_VISITS_MAX && l->s->hub->now_ms - l->begun_ms < PAGE_MS)
            return true;
    }
    finish(l, part->err);
    return false;
}

/* The page has DUN_E_MORE if the group needs a read barrier first. */
static struct log_page read_replicated(struct listing *l, bool synced)
{
    struct hub *h = l->s->hub;
    struct hub_log log = {&h->sources.replicated.log, l->rest.group};
    struct log_page part = {.err = DUN_E_MORE};
    l->sync = (struct log_query){.channel = l->rest.text,
                                 .group = log.group,
                                 .trust = synced ? LOG_SYNCED : LOG_UNSYNCED,
                                 .needs_current = true};
    h->ops.log_lock(h->ops.ctx, log.group);
    enum log_verdict verdict = replicated_admit(log.source, &l->sync);
    if (verdict == LOG_RETRY || !hub_log_shows_history(h, &log))
        part.err = DUN_E_UNREADY;
    else if (verdict == LOG_HELD)
        part = value_list_read(h->store, &l->rest, &l->visits);
    h->ops.log_unlock(h->ops.ctx, log.group);
    return part;
}

static void read_groups(struct listing *l, bool synced)
{
    struct hub *h = l->s->hub;
    struct hub_sources *sources = &h->sources;
    dun_err e = DUN_OK;
    if (l->rest.fed ? sources->relays_feeds : sources->cache.turn != 0) {
        struct log_range range = value_list_to_range(&l->rest);
        e = wait_for_page(h, l->s, &l->waiter, &sources->cache.log, l->rest.text, &range);
    } else {
        for (bool more = true; more; synced = false) {
            struct log_page part =
                l->rest.fed ? value_list_read_feed(&sources->feed.log, &l->rest, &l->visits)
                            : read_replicated(l, synced);
            if (part.err == DUN_E_MORE)
                e = wait_for_sync(l->s, &l->waiter, &sources->replicated.log, &l->sync);
            more = part.err != DUN_E_MORE && take_group(l, &part);
            value_list_release(&part);
        }
    }
    if (e != DUN_OK) finish(l, e);
}

/* @part is NULL after a read barrier. */
static void on_ready(struct waiter *w, bool ok, const struct log_page *part)
{
    struct listing *l = DUN_CONTAINER(w, struct listing, waiter);
    if (!ok || l->s->phase != SESSION_OPEN)
        finish(l, DUN_E_STALE);
    else if (part == NULL || take_group(l, part))
        read_groups(l, part == NULL);
}

void listing_ask(struct session *s, const struct value_list *list, listing_done_fn done)
{
    const struct hub *h = s->hub;
    struct listing *l = dun_malloc(sizeof *l);
    *l = (struct listing){
        .waiter = {.done = on_ready, .forgotten = release_page},
        .s = s,
        .done = done,
        .rest = *list,
        .end_group = list->fed ? h->sources.feed.log.group_count : h->options->group_count,
        .begun_ms = h->now_ms,
        .page = {.msgs = dun_malloc(list->count_max * sizeof(struct store_msg *))}};
    l->rest.text.data = memcpy(l->text, list->text.data, list->text.len);
    continue_after(l, list->after_epoch, list->after_name);
    if (l->rest.group >= l->end_group) {
        finish(l, DUN_E_UNREADY);
        return;
    }
    if (list->selector == VALUES_OF_CHANNEL || pattern_in_tree(list->text)) {
        l->rest.group = store_group_of(list->text, l->end_group);
        l->end_group = l->rest.group + 1;
    }
    read_groups(l, false);
}
