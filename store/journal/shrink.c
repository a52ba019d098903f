/* store/journal/shrink.c: see the header. */
#include "store/journal/shrink.h"

#include "base/alloc.h"
#include "store/backlog/backlog.h"
#include "store/record.h"
#include "store/state/store_state.h"

enum {
    SOON_MS = 15 * 60 * 1000,
    COUNTERS = 1 << 21,        /* channels that share one seem to keep less, under both settings */
    SAMPLE_CHANNELS = 1 << 17, /* a reload holds up the peer, so it looks at about so many */
};

enum { BEFORE, AFTER, SIDES };

/* What a namespace holds under some settings. */
struct holding {
    struct store_namespace options;
    uint64_t messages, bytes;
};

/* ---- the estimate ---- */

static uint64_t memory_limit(const struct store_namespace *ns)
{
    return ns->max_memory != 0 ? ns->max_memory : UINT64_MAX;
}

static bool is_lowered(const struct store_namespace *before, const struct store_namespace *after)
{
    return after->history_size < before->history_size ||
           after->history_ttl_ms < before->history_ttl_ms ||
           memory_limit(after) < memory_limit(before);
}

/* 7m in place of 7d spares the newest messages only for minutes, so those count as discarded too. */
static uint64_t lasting_ttl_ms(uint64_t before_ms, uint64_t after_ms)
{
    if (after_ms >= before_ms / 2) return after_ms;
    return after_ms > SOON_MS ? after_ms - SOON_MS : 0;
}

static bool is_alive(const struct holding *h, uint64_t time_ms, uint64_t now_ms)
{
    return (now_ms > time_ms ? now_ms - time_ms : 0) < h->options.history_ttl_ms;
}

static void evict_to(struct holding *h, uint64_t bytes)
{
    if (h->bytes <= bytes) return;
    if (h->messages != 0) h->messages = bytes / (h->bytes / h->messages);
    h->bytes = bytes;
}

/* Eviction takes from the largest namespace, so it cuts all of them to one level. */
static void share_memory(struct holding all[STORE_SHARES], uint64_t memory)
{
    uint64_t level = 0;
    for (uint32_t ns = 0; ns < STORE_SHARES; ns++)
        evict_to(&all[ns], memory_limit(&all[ns].options));
    for (uint64_t bit = (uint64_t)1 << 62; bit != 0; bit >>= 1) {
        uint64_t sum = 0;
        for (uint32_t ns = 0; ns < STORE_SHARES; ns++)
            sum += all[ns].bytes < level + bit ? all[ns].bytes : level + bit;
        if (sum <= memory) level += bit;
    }
    for (uint32_t ns = 0; ns < STORE_SHARES; ns++)
        evict_to(&all[ns], level);
}

/* The first unit that shows a loss stays, since amounts in different units cannot be compared. */
static void note_loss_of(const char *unit, struct shrink_loss *loss,
                         const struct store_namespace *ns, uint64_t before, uint64_t after)
{
    if (loss->unit != NULL && strcmp(loss->unit, unit) != 0) return;
    if (2 * after >= before || before <= loss->before || store_namespace_is_internal(ns->name))
        return;
    loss->before = before;
    loss->after = after;
    loss->unit = unit;
    memcpy(loss->name, ns->name, sizeof loss->name);
}

static void note_loss(struct shrink_loss *loss, const struct store_namespace *ns, uint64_t before,
                      uint64_t after)
{
    note_loss_of("messages", loss, ns, before, after);
}

static uint64_t count_alive(const struct msg_set *all, const struct holding *h, uint64_t now_ms)
{
    uint64_t expired_to = 0;
    for (uint64_t bit = (uint64_t)1 << 62; bit != 0; bit >>= 1) {
        const struct msg_entry *e = msg_set_after(all, (expired_to | bit) - 1);
        if (e != NULL && !is_alive(h, e->msg->time_ms, now_ms)) expired_to |= bit;
    }
    return msg_set_count_after(all, expired_to);
}

/* Looks only at the owed messages of @ns, of which @after has already cost @lost. */
static void note_owed(struct shrink_loss *loss, const struct store *s, uint32_t ns,
                      const struct store_namespace *before, const struct store_namespace *after,
                      uint64_t lost)
{
    const struct store_owed *alone = &s->uses[ns].owed;
    struct holding h = {.options = *after};
    uint64_t owed = 0;
    if (after->history_ttl_ms >= before->history_ttl_ms) h.options.history_ttl_ms = UINT64_MAX;
    for (const struct store_group *g = s->groups; g < s->groups + s->replicated_count; g++) {
        const struct msg_set *all = backlogs_messages(g->backlogs, ns);
        if (all->count == 0) continue;
        owed += all->count;
        h.messages += count_alive(all, &h, store_group_now(g));
    }
    if (alone->messages != 0) h.bytes = h.messages * (alone->bytes / alone->messages);
    if (memory_limit(after) < memory_limit(before)) evict_to(&h, memory_limit(after));
    /* If nothing is owed any more, the sessions have probably received what the replay has lost. */
    if (owed != 0) note_loss_of("owed messages", loss, after, owed + lost, h.messages);
}

/* Returns @count if @list has no namespace @name. */
static uint32_t index_of(const struct store_namespace *list, uint32_t count, const char *name)
{
    uint32_t i = 0;
    while (i < count && strcmp(list[i].name, name) != 0)
        i++;
    return i;
}

/* ---- at a start ---- */

struct shrink_census {
    const struct store *store;
    bool unsure, several_unknown;
    /* These three are the earlier settings. */
    uint64_t max_memory;
    struct store_namespace namespaces[STORE_NAMESPACES_MAX];
    uint32_t count;
    struct holding holdings[SIDES][STORE_SHARES]; /* by the index in `namespaces` */
    uint64_t in_snapshots[STORE_SHARES];          /* unexpired messages, by the same index */
    uint64_t now_ms[DUN_GROUPS_MAX];
    uint32_t (*lengths)[SIDES]; /* [COUNTERS]: the messages of a channel, by its hash */
};

void shrink_settings_write(const struct store *s, struct dun_buf *out)
{
    size_t start = out->len;
    mp_write_uint(out, s->max_memory);
    for (uint32_t i = 0; i < s->namespace_count; i++) {
        const struct store_namespace *ns = &s->namespaces[i];
        if (store_namespace_is_internal(ns->name)) continue;
        mp_write_bytes(out, dun_slice_str(ns->name));
        mp_write_uint(out, ns->history_size);
        mp_write_uint(out, ns->history_ttl_ms);
        mp_write_uint(out, ns->max_memory);
        mp_write_bool(out, false); /* the format has an unused flag here */
    }
    store_checksum_append(out, start);
}

static bool read_settings(struct shrink_census *c, struct dun_slice bytes)
{
    if (bytes.len < STORE_CHECKSUM_ENCODED_SIZE || !store_checksum_matches(bytes)) return false;
    struct mp_reader r = mp_reader(dun_slice(bytes.data, bytes.len - STORE_CHECKSUM_ENCODED_SIZE));
    c->max_memory = mp_read_uint(&r);
    while (mp_ok(&r) && !mp_at_end(&r) && c->count < STORE_NAMESPACES_MAX) {
        struct store_namespace *ns = &c->namespaces[c->count++];
        struct dun_slice name = mp_read_bytes(&r, DUN_NAME_MAX);
        if (name.len != 0) memcpy(ns->name, name.data, name.len);
        ns->history_size = (uint32_t)mp_read_uint(&r);
        ns->history_ttl_ms = mp_read_uint(&r);
        ns->max_memory = mp_read_uint(&r);
        (void)mp_read_bool(&r);
    }
    return mp_at_end(&r);
}

static void assume_no_limits(struct shrink_census *c)
{
    const struct store_namespace all = {.history_size = UINT32_MAX, .history_ttl_ms = UINT64_MAX};
    c->unsure = true;
    c->max_memory = UINT64_MAX;
    c->holdings[BEFORE][STORE_NS_NONE].options = all;
    for (c->count = 0; c->count < c->store->namespace_count; c->count++) {
        c->namespaces[c->count] = all;
        memcpy(c->namespaces[c->count].name, c->store->namespaces[c->count].name, sizeof all.name);
    }
}

struct shrink_census *shrink_census_begin(const struct store *s, struct dun_slice earlier)
{
    struct shrink_census *c = dun_calloc(1, sizeof *c);
    c->store = s;
    if (!read_settings(c, earlier)) assume_no_limits(c);
    bool lowered = s->max_memory < c->max_memory;
    for (uint32_t i = 0; i < c->count; i++) {
        struct store_namespace *before = &c->holdings[BEFORE][i].options,
                               *after = &c->holdings[AFTER][i].options;
        *before = c->namespaces[i];
        uint32_t ns = index_of(s->namespaces, s->namespace_count, before->name);
        if (ns < s->namespace_count) *after = s->namespaces[ns];
        after->history_ttl_ms = lasting_ttl_ms(before->history_ttl_ms, after->history_ttl_ms);
        lowered |= is_lowered(before, after);
    }
    if (!lowered) {
        dun_free(c);
        return NULL;
    }
    c->lengths = dun_calloc(COUNTERS, sizeof *c->lengths);
    return c;
}

void shrink_census_set_clock(struct shrink_census *c, uint32_t group, uint64_t now_ms)
{
    c->now_ms[group] = now_ms;
}

/* All unknown namespaces count as one, under the last name. Returns false for an internal one. */
static bool note_unknown(struct shrink_census *c, struct dun_slice channel)
{
    char name[DUN_NAME_MAX + 1] = "";
    struct dun_slice part = store_namespace_of(channel, false);
    memcpy(name, part.data, part.len < DUN_NAME_MAX ? part.len : DUN_NAME_MAX);
    if (store_namespace_is_internal(name)) return false;
    struct holding *gone = &c->holdings[BEFORE][STORE_NS_NONE];
    c->several_unknown |= gone->messages != 0 && strcmp(gone->options.name, name) != 0;
    memcpy(gone->options.name, name, sizeof name);
    return true;
}

void shrink_census_add(struct shrink_census *c, uint32_t group, struct dun_slice channel,
                       uint64_t time_ms, size_t payload_bytes, bool in_snapshot)
{
    const struct store_namespace *ns = store_namespace_find(c->namespaces, c->count, channel);
    if (ns == NULL && !note_unknown(c, channel)) return;
    size_t i = ns != NULL ? (size_t)(ns - c->namespaces) : STORE_NS_NONE;
    c->in_snapshots[i] +=
        in_snapshot && is_alive(&c->holdings[BEFORE][i], time_ms, c->now_ms[group]);
    uint32_t *length = c->lengths[store_name_hash(c->store, channel) % COUNTERS];
    for (size_t side = BEFORE; side < SIDES; side++) {
        struct holding *h = &c->holdings[side][i];
        if (!is_alive(h, time_ms, c->now_ms[group]) || length[side] >= h->options.history_size)
            continue;
        if (length[side]++ == 0)
            h->bytes += store_heap_cost(sizeof(struct store_channel) + channel.len);
        h->bytes += store_heap_cost(sizeof(struct store_msg) + channel.len + payload_bytes);
        h->messages++;
    }
}

/* The owed messages that the namespace has lost to limits that are much lower than @before. */
static uint64_t owed_lost(const struct shrink_census *c, const struct store_namespace *before,
                          const struct store_namespace *after)
{
    const struct store_losses *l = &c->store->owed_losses;
    uint64_t lost = 0;
    if (store_ns(c->store, dun_slice_str(l->last_filter)) != after) return 0;
    if (c->store->max_memory < c->max_memory / 2 || memory_limit(after) < memory_limit(before) / 2)
        lost += l->count[STORE_LOSS_MEMORY];
    if (after->history_ttl_ms < before->history_ttl_ms / 2) lost += l->count[STORE_LOSS_TTL];
    return lost;
}

/* Sessions can hold messages beyond history_size, which the census does not know. But if a limit has
 * fallen by more than half, what the store has dropped while it loaded the files shows the loss. */
static void note_evictions(const struct shrink_census *c, struct shrink_loss *loss)
{
    const struct store *s = c->store;
    for (uint32_t ns = 0; ns < s->namespace_count; ns++) {
        const struct store_namespace *after = &s->namespaces[ns];
        uint32_t i = index_of(c->namespaces, c->count, after->name);
        if (i == c->count || c->holdings[BEFORE][i].messages == 0) continue;
        uint64_t limited = s->evictions[ns].limited, lost = 0;
        uint64_t owed = s->uses[ns].owed.messages, kept = s->uses[ns].messages + owed;
        if (s->max_memory < c->max_memory / 2) lost += s->evictions[ns].count - limited;
        if (memory_limit(after) < memory_limit(&c->namespaces[i]) / 2) lost += limited;
        lost -= lost < owed ? lost : owed; /* backlogs may have kept what was evicted */
        note_loss(loss, after, kept + lost, kept);
        note_loss(loss, after, kept + owed_lost(c, &c->namespaces[i], after), kept);
        /* After an eviction, the older part of a snapshot is left out without being counted. */
        if (lost != 0) note_loss(loss, after, c->in_snapshots[i], kept);
        note_owed(loss, s, ns, &c->namespaces[i], &c->holdings[AFTER][i].options,
                  owed_lost(c, &c->namespaces[i], after));
    }
}

struct shrink_loss shrink_census_end(struct shrink_census *c, uint64_t snapshot_bytes)
{
    struct shrink_loss loss = {.unsure = c->unsure};
    const uint64_t memory[SIDES] = {c->max_memory, c->store->max_memory};
    uint64_t values = c->store->total.value_bytes;
    for (size_t side = BEFORE; side < SIDES; side++)
        share_memory(c->holdings[side], memory[side] > values ? memory[side] - values : 0);
    for (uint32_t i = 0; i < STORE_SHARES; i++)
        note_loss(&loss, &c->holdings[BEFORE][i].options, c->holdings[BEFORE][i].messages,
                  c->holdings[AFTER][i].messages);
    if (loss.before == 0) note_evictions(c, &loss);
    for (uint32_t i = 0; i < STORE_SHARES; i++)
        note_loss_of("bytes", &loss, &c->holdings[BEFORE][i].options, c->holdings[BEFORE][i].bytes,
                     c->holdings[AFTER][i].bytes);
    /* Even without the earlier settings, the files can show that those had more memory, or another
     * namespace. Unlike the log, a snapshot holds only what was in the store. */
    if (snapshot_bytes / 2 > memory[AFTER] && c->store->evicted != 0) loss.unsure = false;
    const struct holding *gone = &c->holdings[BEFORE][STORE_NS_NONE];
    if (gone->messages != 0) {
        loss = (struct shrink_loss){0};
        note_loss_of(c->several_unknown ? "messages, with those of further missing namespaces"
                                        : "messages",
                     &loss, &gone->options, gone->messages, 0);
    }
    dun_free(c->lengths);
    dun_free(c);
    return loss;
}

/* ---- at a reload ---- */

/* A namespace in some of the groups. Channels hash into groups, so those stand for all. */
struct sample {
    bool lowered;
    uint64_t messages, bytes;
    struct holding after;
};

static void sample_channel(struct sample *p, const struct store_channel *c, uint64_t now_ms)
{
    uint32_t size = p->after.options.history_size;
    uint32_t first = c->count > size ? c->count - size : 0;
    for (uint32_t end = c->count; first < end;) {
        uint32_t middle = first + (end - first) / 2;
        if (is_alive(&p->after, store_channel_at(c, middle)->time_ms, now_ms))
            end = middle;
        else
            first = middle + 1;
    }
    p->messages += c->count;
    if (c->count != 0) p->bytes += store_channel_cost(c) + (uint64_t)c->weight * STORE_HEAP_STEP;
    if (first == c->count) return;
    p->after.messages += c->count - first;
    p->after.bytes += store_channel_cost(c) +
                      (uint64_t)c->weight * STORE_HEAP_STEP / c->count * (c->count - first);
}

static void sample_groups(const struct store *s, struct sample samples[STORE_SHARES])
{
    uint64_t channels = 0;
    for (const struct store_group *g = s->groups; g < s->groups + s->replicated_count; g++) {
        bool wanted = false;
        for (uint32_t ns = 0; ns < s->namespace_count; ns++)
            wanted |= samples[ns].lowered && g->shares[ns].use.messages != 0 &&
                      (channels < SAMPLE_CHANNELS || samples[ns].messages == 0);
        if (!wanted) continue;
        channels += g->channels.count;
        DUN_LIST_EACH (c, &g->order, const struct store_channel, order)
            if (samples[c->ns].lowered) sample_channel(&samples[c->ns], c, store_group_now(g));
    }
}

/* Adds what backlogs would keep of @ns beside its history. */
static void add_owed(const struct store_group *g, uint32_t ns, struct holding *h)
{
    const struct store_owed *alone = &g->shares[ns].use.owed;
    const struct msg_set *all = backlogs_messages(g->backlogs, ns);
    if (alone->messages == 0) return;
    uint64_t each = alone->bytes / alone->messages;
    uint64_t kept = alone->bytes / each * count_alive(all, h, store_group_now(g)) / all->count;
    h->messages += kept;
    h->bytes += kept * each;
}

struct shrink_loss shrink_by_reload(const struct store *s, const struct store_namespace *list,
                                    uint32_t count)
{
    struct shrink_loss loss = {0};
    struct sample *samples = dun_calloc(STORE_SHARES, sizeof *samples);
    for (uint32_t ns = 0; ns < s->namespace_count; ns++) {
        const struct store_namespace *before = &s->namespaces[ns];
        struct store_namespace *after = &samples[ns].after.options;
        uint32_t i = index_of(list, count, before->name);
        if (i == count || !is_lowered(before, &list[i])) continue;
        samples[ns].lowered = true;
        *after = list[i];
        after->history_ttl_ms = lasting_ttl_ms(before->history_ttl_ms, after->history_ttl_ms);
        /* A tree's channel may be longer than its history_size, and then stays so. */
        if (after->history_size >= before->history_size) after->history_size = UINT32_MAX;
    }
    sample_groups(s, samples);
    for (uint32_t ns = 0; ns < s->namespace_count; ns++) {
        struct holding *h = &samples[ns].after;
        if (!samples[ns].lowered || samples[ns].messages + s->uses[ns].owed.messages == 0) continue;
        uint64_t message_bytes = h->messages != 0 ? h->bytes / h->messages : 0;
        if (h->messages != 0)
            h->messages = h->messages * s->uses[ns].messages / samples[ns].messages;
        h->bytes = h->messages * message_bytes;
        for (uint32_t group = 0; group < s->replicated_count; group++)
            add_owed(&s->groups[group], ns, h);
        evict_to(h, memory_limit(&h->options));
        note_loss(&loss, &h->options, s->uses[ns].messages + s->uses[ns].owed.messages,
                  h->messages);
        uint64_t each = samples[ns].messages != 0 ? samples[ns].bytes / samples[ns].messages : 0;
        note_loss_of("bytes", &loss, &h->options,
                     each * s->uses[ns].messages + s->uses[ns].owed.bytes, h->bytes);
        note_owed(&loss, s, ns, &s->namespaces[ns], &h->options, 0);
    }
    dun_free(samples);
    return loss;
}
