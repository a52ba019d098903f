/* transport/presence/query_local.c: the part of one worker in the answer to a presence query.
 * Messages are msgpack. Those from peers are untrusted until they are parsed. */
#include "transport/presence/query_local.h"

#include "store/recent.h"
#include "transport/codec/json_obj.h"
#include "transport/codec/utf8.h"
#include "transport/hub/options.h"
#include "transport/presence/client_index.h"
#include "transport/presence/control.h"
#include "transport/presence/distinct.h"
#include "transport/presence/join.h"

#include <sodium.h>
#include <string.h>

enum {
    TELL_SOFT_MAX = 8 * 1024, /* plus one more client, a part must fit into a packet */
    SAMPLE_NAMES_MAX = 8,     /* channels that a sample names for each client */
    STATS_CHEAPER = 5         /* counting a client takes a fifth of the time of listing it */
};
_Static_assert(TELL_SOFT_MAX + 3 * DUN_TOKEN_MAX + 2048 <= DUN_PACKET_SOFT_MAX, "a part fits");
_Static_assert(DISTINCT_BYTES_MAX + 1024 <= DUN_PACKET_SOFT_MAX, "and so do users");
_Static_assert(QUERY_KEY_BYTES == crypto_shorthash_KEYBYTES, "");

size_t query_row_overhead(enum query_kind kind)
{
    /* A client's id stands twice in a presence list. */
    return kind == QUERY_PRESENCE ? 48 : 8;
}

/* ---- lists ---- */

struct list {
    query_local_emit emit;
    void *ctx;
    struct dun_buf rows; /* of the next part */
    uint32_t row_count, part_count;
    size_t row_overhead;
    size_t bytes; /* that the parts before take in a reply, at least */
    uint64_t omitted;
};

static void list_send(struct list *l, bool last)
{
    struct query_part part = {.rows = dun_buf_view(&l->rows), .client_count = l->row_count};
    l->part_count++;
    if (last) {
        part.parts = l->part_count;
        part.omitted = l->omitted;
    }
    l->emit(l->ctx, &part);
    l->bytes += part.rows.len + l->row_overhead * l->row_count;
    l->row_count = 0;
    dun_buf_deinit(&l->rows);
}

/* Counts the row just written to l->rows. false: the list is so long that it will be refused, so
 * stop. */
static bool list_added(struct list *l)
{
    l->row_count++;
    if (l->rows.len >= TELL_SOFT_MAX) list_send(l, false);
    return l->bytes <= QUERY_LIST_MAX;
}

static void list_presence(const struct hub_channel *c, struct list *l)
{
    for (const struct sub *sub = sub_first_in(c); sub != NULL; sub = sub_next_in_channel(sub)) {
        char id[HUB_CLIENT_ID_MAX];
        struct hub_client who = {0};
        if (!join_is_present(sub) || !sub->listed) continue;
        sub_identify(sub, id, &who);
        row_write_client(&l->rows, &who);
        if (!list_added(l)) return;
    }
}

/* Only `*` is special. The first match of each part between two of them leaves most for the rest. */
static bool matches(struct dun_slice pattern, struct dun_slice name)
{
    if (pattern.len == 0) return true;
    if (memchr(pattern.data, '*', pattern.len) == NULL) return dun_slice_eq(pattern, name);
    struct dun_slice part = dun_slice_take(&pattern, '*');
    if (part.len > name.len || memcmp(name.data, part.data, part.len) != 0) return false;
    size_t at = part.len;
    while (memchr(pattern.data, '*', pattern.len) != NULL) {
        part = dun_slice_take(&pattern, '*');
        const uint8_t *found = memmem(name.data + at, name.len - at, part.data, part.len);
        if (found == NULL) return false;
        at = (size_t)(found - name.data) + part.len;
    }
    return pattern.len <= name.len - at &&
           memcmp(name.data + name.len - pattern.len, pattern.data, pattern.len) == 0;
}

/* Callers that write for a shell's patterns put a backslash before ?, [, ] and itself. Returns
 * @pattern without those backslashes, in @out. */
static struct dun_slice unescape_pattern(struct dun_slice pattern, uint8_t out[DUN_CHANNEL_MAX])
{
    size_t len = 0;
    if (pattern.len > DUN_CHANNEL_MAX) return pattern;
    for (size_t i = 0; i < pattern.len; i++) {
        if (pattern.data[i] == '\\' && i + 1 < pattern.len &&
            memchr("?[]\\", pattern.data[i + 1], 4) != NULL)
            i++;
        out[len++] = pattern.data[i];
    }
    return dun_slice(out, len);
}

static void list_channels(const struct hub *h, struct dun_slice pattern, struct list *l)
{
    uint8_t bytes[DUN_CHANNEL_MAX];
    struct dun_slice unescaped = unescape_pattern(pattern, bytes);
    for (const struct dun_map_node *n = NULL;
         (n = dun_map_next(&h->channels.by_name, n)) != NULL;) {
        const struct hub_channel *c = DUN_CONTAINER(n, const struct hub_channel, node);
        struct dun_slice name = hub_channel_name(c);
        if (hub_channel_is_hidden(c)) continue;
        if (!matches(pattern, name) && (unescaped.len == pattern.len || !matches(unescaped, name)))
            continue;
        row_write_channel(&l->rows,
                          &(struct row_channel){.name = name, .subscribers = c->sub_count});
        if (!list_added(l)) return;
    }
}

/* Names at most @names_max of the channels of @s. Returns as list_added(). */
static bool list_client(const struct session *s, uint32_t names_max, struct list *l)
{
    enum {
        NAMES_MAX = DUN_TOKEN_MAX - 8 * DUN_CHANNEL_MAX /* one more name, escaped, still fits */
    };
    char id[HUB_CLIENT_ID_MAX], address[DUN_IP_TEXT_MAX + 1];
    struct hub_client who = {0};
    struct dun_buf b = {0};
    if (s->phase != SESSION_OPEN || !s->settled || s->proto->identify == NULL) return true;
    s->proto->identify(s, id, &who);
    struct json_obj state = json_obj_begin(&b);
    json_obj_str(&state, "address", dun_ip_print(&s->ip, address));
    json_obj_str(&state, "node", s->hub->options->name);
    if (s->proto->device != NULL) json_obj_text(&state, "client_id", s->proto->device(s));
    json_obj_u64_always(&state, "num_channels", s->sub_count);
    struct json_arr channels = json_obj_array(&state, "channels");
    for (const struct sub *sub = sub_first(s); sub != NULL && b.len < NAMES_MAX && names_max > 0;
         sub = sub_next(sub), names_max--)
        json_arr_text(&channels, hub_channel_name(sub->channel));
    json_arr_end(&channels);
    json_obj_end(&state);
    row_write_connection(
        &l->rows, &(struct row_connection){who.user, who.id, who.conn_info, dun_buf_view(&b)});
    dun_buf_deinit(&b);
    return list_added(l);
}

static bool list_connection(const struct session *s, struct list *l)
{
    return list_client(s, UINT32_MAX, l);
}

static void list_user(const struct hub *h, struct dun_slice user, struct dun_slice channel,
                      struct list *l)
{
    struct client_walk walk = client_index_walk(h, CLIENT_USER, user);
    for (const struct session *s; (s = client_index_next(&walk)) != NULL;) {
        if (channel.len > 0 && sub_find(s, channel) == NULL) continue;
        if (!list_connection(s, l)) return;
    }
}

static void list_connections(const struct hub *h, struct dun_slice subject, struct list *l)
{
    struct dun_slice user = subject, channel = dun_slice_take(&user, '\0');
    if (user.len > 0) {
        list_user(h, user, channel, l);
        return;
    }
    const struct hub_channel *c = hub_find(h, channel);
    for (const struct sub *sub = sub_first_in(c); sub != NULL; sub = sub_next_in_channel(sub))
        if (!list_connection(sub->owner, l)) return;
    for (uint32_t i = 0; i < HUB_WHEEL_SLOTS && channel.len == 0; i++)
        DUN_LIST_EACH (s, &h->sessions.wheel[i], const struct session, in_wheel)
            if (!list_connection(s, l)) return;
}

static void list_device(const struct hub *h, struct dun_slice subject, struct list *l)
{
    struct client_walk walk = client_index_walk(h, CLIENT_DEVICE, dun_slice_take(&subject, '\0'));
    struct dun_slice user = subject, channel = dun_slice_take(&user, '\0');
    for (const struct session *s; (s = client_index_next(&walk)) != NULL;) {
        char id[HUB_CLIENT_ID_MAX];
        struct hub_client who = {0};
        s->proto->identify(s, id, &who);
        if (user.len > 0 && !dun_slice_eq(who.user, user)) continue;
        if (channel.len > 0 && sub_find(s, channel) == NULL) continue;
        if (!list_connection(s, l)) return;
    }
}

/* How many sessions list_connections() looks at. */
static uint32_t count_connections(const struct hub *h, struct dun_slice subject)
{
    struct dun_slice user = subject, channel = dun_slice_take(&user, '\0');
    if (user.len > 0) return client_index_count(h, CLIENT_USER, user);
    if (channel.len == 0) return h->sessions.count;
    const struct hub_channel *c = hub_find(h, channel);
    return c == NULL ? 0 : c->sub_count;
}

/* ---- samples ---- */

/* This worker's share of QUERY_SAMPLE_ROWS. */
static uint32_t sample_rows(const struct hub *h)
{
    struct hub_status st;
    h->ops.status(h->ops.ctx, &st);
    uint32_t peers = st.totals.replicas + st.totals.edges;
    uint32_t workers =
        (peers > 0 ? peers : 1) * (h->options->worker_count > 0 ? h->options->worker_count : 1);
    return workers < QUERY_SAMPLE_ROWS ? QUERY_SAMPLE_ROWS / workers : 1;
}

/* Kafka's channels are in a store of their own. */
static void find_recent(const struct hub *h, struct store_recent *recent)
{
    const struct hub_feeds *feeds = h->ops.feeds;
    for (uint32_t group = 0; group < h->options->group_count; group++) {
        h->ops.log_lock(h->ops.ctx, group);
        if (h->ops.readable(h->ops.ctx))
            store_recent_add(h->store, group, recent);
        else
            recent->cut = true;
        h->ops.log_unlock(h->ops.ctx, group);
    }
    for (uint32_t i = 0; feeds != NULL && feeds->store != NULL && i < feeds->group_count; i++) {
        h->ops.log_lock(h->ops.ctx, feeds->first_group + i);
        store_recent_add(feeds->store, feeds->first_group + i, recent);
        h->ops.log_unlock(h->ops.ctx, feeds->first_group + i);
    }
}

static void sample_history(const struct hub *h, struct list *l)
{
    struct store_recent *recent = dun_calloc(1, sizeof *recent);
    struct dun_buf b = {0};
    find_recent(h, recent);
    for (const struct store_recent_row *r = recent->rows; r < recent->rows + recent->count; r++) {
        struct dun_slice name = dun_slice(r->name, r->name_len);
        if (!utf8_valid(name)) { /* a Kafka key may be any bytes */
            l->omitted++;
            continue;
        }
        b.len = 0;
        struct json_obj history = json_obj_begin(&b);
        json_obj_u64_always(&history, "messages", r->messages);
        json_obj_u64_always(&history, "time", r->time_ms);
        json_obj_end(&history);
        row_write_channel(&l->rows,
                          &(struct row_channel){.name = name, .history = dun_buf_view(&b)});
        (void)list_added(l);
    }
    l->omitted += recent->cut;
    dun_buf_deinit(&b);
    dun_free(recent);
}

static void sample_channels(const struct hub *h, bool with_history, struct list *l)
{
    const struct hub_channel *c = NULL;
    size_t rows = sample_rows(h);
    if (rows > hub_channel_count(h)) rows = hub_channel_count(h);
    if (with_history) sample_history(h, l);
    l->omitted += hub_channel_count(h) - rows;
    for (; rows > 0; rows--) {
        do
            c = hub_next(h, c);
        while (hub_channel_is_hidden(c));
        row_write_channel(&l->rows, &(struct row_channel){.name = hub_channel_name(c),
                                                          .subscribers = c->sub_count});
        (void)list_added(l);
    }
}

static void sample_clients(const struct hub *h, struct list *l)
{
    uint32_t rows = sample_rows(h), count = client_index_size(h), entry = 0;
    if (rows > count) rows = count;
    l->omitted = count - rows;
    for (; rows > 0; rows--)
        (void)list_client(client_index_after(h, &entry), SAMPLE_NAMES_MAX, l);
}

/* ---- numbers ---- */

static void add_user(struct distinct *d, const struct session *s, struct dun_slice key)
{
    uint8_t out[crypto_shorthash_BYTES];
    uint64_t hash;
    char id[HUB_CLIENT_ID_MAX];
    struct hub_client who = {0};
    s->proto->identify(s, id, &who);
    crypto_shorthash(out, who.user.data, who.user.len, key.data);
    memcpy(&hash, out, sizeof hash);
    distinct_add(d, hash);
}

static void tell_stats(const struct hub_channel *c, struct dun_slice key, query_local_emit emit,
                       void *ctx)
{
    struct query_part part = {.parts = 1};
    struct distinct users = {0};
    for (const struct sub *sub = sub_first_in(c); sub != NULL; sub = sub_next_in_channel(sub)) {
        if (!join_is_present(sub) || !sub->listed) continue;
        part.client_count++;
        add_user(&users, sub->owner, key);
    }
    part.users = distinct_hashes(&users);
    emit(ctx, &part);
    dun_buf_deinit(&users.hashes);
}

static void tell_info(const struct hub *h, struct dun_slice key, query_local_emit emit, void *ctx)
{
    struct hub_status st;
    struct distinct users = {0};
    h->ops.status(h->ops.ctx, &st);
    for (uint32_t i = 0; i < HUB_WHEEL_SLOTS; i++)
        DUN_LIST_EACH (s, &h->sessions.wheel[i], const struct session, in_wheel)
            if (s->settled && s->proto->identify != NULL) add_user(&users, s, key);
    struct query_part part = {.client_count = h->clients.count,
                              .sub_count = h->channels.sub_count,
                              .channel_count = hub_channel_count(h),
                              .uptime_s = st.uptime_s,
                              .version = dun_slice_str(h->options->version),
                              .users = distinct_hashes(&users),
                              .parts = 1};
    emit(ctx, &part);
    dun_buf_deinit(&users.hashes);
}

void query_local_run(struct hub *h, const struct query_subject *q, query_local_emit emit, void *ctx)
{
    struct list l = {.emit = emit, .ctx = ctx, .row_overhead = query_row_overhead(q->kind)};
    switch (q->kind) {
    case QUERY_PRESENCE: list_presence(hub_find(h, q->text), &l); break;
    case QUERY_CHANNELS: list_channels(h, q->text, &l); break;
    case QUERY_CONNECTIONS: list_connections(h, q->text, &l); break;
    case QUERY_DEVICE: list_device(h, q->text, &l); break;
    case QUERY_SOME_CHANNELS: sample_channels(h, q->gathers, &l); break;
    case QUERY_SOME_CLIENTS: sample_clients(h, &l); break;
    case QUERY_STATS: tell_stats(hub_find(h, q->text), q->key, emit, ctx); return;
    case QUERY_INFO: tell_info(h, q->key, emit, ctx); return;
    case QUERY_CONTROL:
        emit(ctx, &(struct query_part){.client_count = control_run(h, q->text), .parts = 1});
        return;
    }
    list_send(&l, true);
}

uint32_t query_local_cost(const struct hub *h, const struct query_subject *q)
{
    if (q->kind == QUERY_CHANNELS) return (uint32_t)h->channels.by_name.count;
    if (q->kind == QUERY_CONTROL) return control_cost(h, q->text) / STATS_CHEAPER;
    if (q->kind == QUERY_CONNECTIONS) return count_connections(h, q->text) / STATS_CHEAPER;
    if (q->kind == QUERY_DEVICE) {
        struct dun_slice rest = q->text;
        return client_index_count(h, CLIENT_DEVICE, dun_slice_take(&rest, '\0')) / STATS_CHEAPER;
    }
    const struct hub_channel *c = hub_find(h, q->text);
    if (c == NULL) return 0; /* also for INFO and samples, which only operators ask for */
    return q->kind == QUERY_STATS ? c->sub_count / STATS_CHEAPER : c->sub_count;
}

void query_part_write(struct dun_buf *b, const struct query_part *p)
{
    mp_write_bytes(b, p->rows);
    mp_write_bytes(b, p->users);
    mp_write_uint(b, p->client_count);
    mp_write_uint(b, p->sub_count);
    mp_write_uint(b, p->channel_count);
    mp_write_uint(b, p->uptime_s);
    mp_write_bytes(b, p->version);
    mp_write_uint(b, p->parts);
    if (p->omitted > 0) mp_write_uint(b, p->omitted);
}

bool query_part_read(struct mp_reader *r, struct query_part *p)
{
    p->rows = mp_read_bytes(r, DUN_PACKET_SOFT_MAX);
    p->users = mp_read_bytes(r, DISTINCT_BYTES_MAX);
    p->client_count = mp_read_uint(r);
    p->sub_count = mp_read_uint(r);
    p->channel_count = mp_read_uint(r);
    p->uptime_s = mp_read_uint(r);
    p->version = mp_read_bytes(r, QUERY_VERSION_MAX);
    uint64_t parts = mp_read_uint(r);
    p->parts = (uint32_t)parts;
    p->omitted = mp_at_end(r) ? 0 : mp_read_uint(r);
    return mp_at_end(r) && parts <= QUERY_LIST_MAX && p->users.len % 8 == 0 &&
           utf8_valid(p->version) && (p->rows.len == 0 || row_list_ok(p->rows, p->client_count));
}
