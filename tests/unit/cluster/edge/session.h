/* tests/unit/cluster/edge/session.h: an edge "e" and two voters, for stories told packet by packet.
 * Nothing moves by itself: up() and down() carry the packets, and return their frames in words.
 * Both checkers run after each packet. The edge prefers the voter `near`. */
#ifndef DUN_TESTS_UNIT_CLUSTER_EDGE_SESSION_H
#define DUN_TESTS_UNIT_CLUSTER_EDGE_SESSION_H

#include "cluster/edge/client_internal.h"
#include "cluster/edge/server_internal.h"
#include "store/internal_channels.h"
#include "tests/unit/cluster/edge/fake_host.h"
#include "tests/unit/store/fixture.h"

enum { GROUPS = 2, EPOCH = 7, EDGE_ORIGIN = 100, START_MS = 100000 };

static struct fake_host edge, near, far;
static struct fake_host *const hosts[] = {&edge, &near, &far};
static struct dun_buf words;

#define S(text) dun_slice_str(text)
#define EXPECT(got, want) assert_string_equal(got, want)
#define FRAME(name, ...) (&(struct edge_frame){.type = EDGE_F_##name, __VA_ARGS__})
#define STORY(name) cmocka_unit_test_setup_teardown(name, story_begin, story_end)

static inline uint32_t group_of(const char *channel)
{
    return store_group_of(S(channel), GROUPS);
}

/* ---- in words ---- */

static inline void next_word(void)
{
    if (words.len != 0) dun_buf_str(&words, ", ");
}

/* Valid until the next call of a function that returns words. */
static inline const char *end_words(void)
{
    dun_buf_byte(&words, 0);
    words.len = 0;
    return (const char *)words.data;
}

static inline void describe_frame(const struct edge_frame *f)
{
    static const char *const names[EDGE_F_TYPES] = {
        "OPEN",  "CLOSE",   "RESUMED", "READ",   "PUBLISH", "CHANGE",    "CAST", "POSITION",
        "GONE",  "MESSAGE", "ITEM",    "PAGE",   "RESULT",  "REFUSE",    "VIEW", "VERDICT",
        "STATE", "CLOCKS",  "PART",    "MISSED", "LOAD",    "WATERMARK", "LAG"};
    if (f->type == EDGE_F_STATE || f->type == EDGE_F_LOAD)
        return; /* they come with every heartbeat */
    next_word();
    dun_buf_str(&words, names[f->type]);
    if (f->channel.len != 0)
        dun_buf_printf(&words, " %.*s", (int)f->channel.len, (const char *)f->channel.data);
    if (f->type == EDGE_F_OPEN || f->type == EDGE_F_POSITION || f->type == EDGE_F_PAGE ||
        f->type == EDGE_F_WATERMARK)
        dun_buf_printf(&words, " %" PRIu64 ":%" PRIu64, f->epoch, f->seq);
    if (f->type == EDGE_F_MESSAGE || f->type == EDGE_F_ITEM)
        dun_buf_printf(&words, " %" PRIu64, f->seq);
    if (f->type == EDGE_F_RESULT || f->type == EDGE_F_REFUSE)
        dun_buf_printf(&words, " %" PRIu64, f->request);
    if (f->type == EDGE_F_LAG)
        dun_buf_printf(&words, " %" PRIu64 "%s", f->id, f->flags == EDGE_FLAG_DONE ? " ends" : "");
    if (f->floor != 0) dun_buf_printf(&words, " floor %" PRIu64, f->floor);
}

static inline void describe_packet(const struct fake_packet *p)
{
    struct mp_reader r = mp_reader(dun_buf_view(&p->bytes));
    struct edge_header h;
    struct edge_frame f;
    assert_int_equal(edge_read_header(&r, &h), DUN_OK);
    if (h.kind == EDGE_UP_BYE || h.kind == EDGE_DOWN_ENDED) {
        next_word();
        dun_buf_str(&words, h.kind == EDGE_UP_BYE ? "BYE" : "ENDED");
    }
    while (edge_read_frame(&r, &f) == DUN_OK)
        describe_frame(&f);
    assert_true(mp_at_end(&r));
}

/* What @f has asked of its node since the last call. */
static inline const char *effects(struct fake_host *f)
{
    for (struct fake_effect *e; (e = fake_host_next_effect(f)) != NULL; fake_effect_free(e)) {
        next_word();
        dun_buf_str(&words, e->text);
    }
    return end_words();
}

static inline uint32_t occurrences(const char *text, const char *word)
{
    uint32_t count = 0;
    size_t len = strlen(word);
    for (; *text != '\0';
         text++) /* not strstr(): AddressSanitizer would read all of @text each time */
        count += *text == *word && strncmp(text, word, len) == 0;
    return count;
}

/* ---- packets and time ---- */

static inline void carry(struct fake_host *from)
{
    fake_host_check(from);
    for (struct fake_packet *p; (p = fake_host_next_packet(from)) != NULL; fake_packet_free(p)) {
        describe_packet(p);
        for (size_t i = 0; i < DUN_COUNT(hosts); i++) {
            if (strcmp(hosts[i]->self.name, p->to.name) != 0) continue;
            dun_err e = fake_host_receive(hosts[i], from, dun_buf_view(&p->bytes));
            assert_true(e == DUN_OK || e == DUN_E_STALE);
            fake_host_check(hosts[i]);
        }
    }
}

static inline const char *up(void)
{
    edge_client_flush(edge.client);
    carry(&edge);
    return end_words();
}

static inline const char *down(void)
{
    for (size_t i = 1; i < DUN_COUNT(hosts); i++) {
        (void)edge_server_send_barriers(hosts[i]->server);
        edge_server_flush(hosts[i]->server);
        carry(hosts[i]);
    }
    return end_words();
}

static inline const char *round_trip(void)
{
    (void)up();
    return down();
}

/* Time passes for all, and nobody ticks. */
static inline void pass(uint64_t ms)
{
    for (size_t i = 0; i < DUN_COUNT(hosts); i++)
        hosts[i]->host.now_ms += ms;
}

static inline void tick(uint64_t ms)
{
    pass(ms);
    edge_client_tick(edge.client);
    edge_server_tick(near.server);
    edge_server_tick(far.server);
}

/* Time passes on a working link. */
static inline void run(uint64_t ms)
{
    for (uint64_t passed = 0; passed < ms; passed += 100) {
        tick(100);
        (void)round_trip();
    }
}

static inline dun_err forge(struct fake_host *to, const struct fake_host *from,
                            const struct edge_header *h, const struct edge_frame *f)
{
    struct dun_buf b = {0};
    edge_write_header(&b, h);
    if (f != NULL) edge_write_frame(&b, f);
    dun_err e = fake_host_receive(to, from, dun_buf_view(&b));
    dun_buf_deinit(&b);
    fake_host_check(to);
    return e;
}

/* The edge's session at `near`; NULL: it has none. */
static inline struct edge_session *session(void)
{
    return DUN_ITEM(dun_list_first(&near.server->sessions), struct edge_session, link);
}

/* The headers that each end expects next. */
static inline struct edge_header header_down(void)
{
    return (struct edge_header){.kind = EDGE_DOWN,
                                .origin = EDGE_ORIGIN,
                                .session = edge.client->session,
                                .serial = edge.client->serial,
                                .offset = edge.client->stream.received};
}

static inline struct edge_header header_up(void)
{
    return (struct edge_header){.kind = EDGE_UP,
                                .origin = EDGE_ORIGIN,
                                .session = edge.client->session,
                                .offset = session() == NULL ? 0 : session()->stream.received,
                                .features = EDGE_EXTENDED,
                                .groups = GROUPS,
                                .addr = S("e")};
}

/* A frame that the other end has not written. */
static inline dun_err forge_down(const struct edge_frame *f)
{
    struct edge_header h = header_down();
    return forge(&edge, &near, &h, f);
}

static inline dun_err forge_up(const struct edge_frame *f)
{
    struct edge_header h = header_up();
    return forge(&near, &edge, &h, f);
}

/* ---- the voters' groups ---- */

static inline void apply(struct fake_host *voter, const struct store_op *op)
{
    uint32_t group = store_group_of(op->publish.channel, GROUPS);
    struct store_result r = fx_apply(voter->host.store, group, voter->host.now_ms, op);
    assert_int_equal(r.err, DUN_OK);
    edge_server_applied(voter->server, group, ++voter->applied[group], &r);
}

static inline void commit_at(struct fake_host *voter, const char *channel, const char *data,
                             uint32_t count)
{
    struct store_op op = {0};
    fx_publish_op(&op, channel, data);
    while (count-- > 0)
        apply(voter, &op);
}

static inline void commit(const char *channel, uint32_t count)
{
    commit_at(&near, channel, "m", count);
    commit_at(&far, channel, "m", count);
}

/* With skip_history: the message has no seq, and no log keeps it. */
static inline void commit_unlogged(const char *channel, const char *data)
{
    struct store_op op = {0};
    fx_publish_op(&op, channel, data);
    op.publish.options.skip_history = true;
    apply(&near, &op);
    apply(&far, &op);
}

/* A request of @origin has been applied in the group of @channel. */
static inline void commit_request(struct fake_host *voter, const char *channel, uint64_t origin,
                                  uint64_t request)
{
    struct store_result r = {
        .origin = STORE_ORIGIN_BY_ID, .origin_boot = origin, .request = request};
    uint32_t group = group_of(channel);
    edge_server_applied(voter->server, group, ++voter->applied[group], &r);
}

static inline void commit_barrier(struct fake_host *voter, const char *channel)
{
    commit_request(voter, channel, voter->host.origin, voter->requests[group_of(channel)]);
}

/* A text of which four fill the first window of a session. It goes in one frame. */
static inline const char *quarter(void)
{
    static char text[EDGE_WINDOW_MIN / 4 + 1];
    return memset(text, 'x', sizeof text - 1);
}

/* A text that has to go in parts. */
static inline const char *bulky(void)
{
    static char text[(64 << 10) + 1];
    return memset(text, 'x', sizeof text - 1);
}

/* ---- the edge's users ---- */

static inline void open_channel(const char *channel, uint64_t cookie)
{
    assert_int_equal(edge_client_open(edge.client, S(channel), cookie), DUN_OK);
}

static inline void load_channel(const char *channel)
{
    open_channel(channel, EDGE_COOKIE_NONE);
    assert_int_equal(occurrences(round_trip(), "POSITION"), 1);
}

static inline struct log_range range_after(uint64_t seq)
{
    return (struct log_range){
        .epoch = EPOCH, .after = seq, .last = UINT64_MAX, .count_max = 100, .bytes_max = 1000};
}

static inline void read_range(const char *channel, struct log_range range, uint64_t cookie)
{
    assert_int_equal(edge_client_read(edge.client, S(channel), &range, cookie), DUN_OK);
}

static inline struct dun_blob *publish_op(const char *channel, const char *data, uint64_t origin,
                                          uint64_t request)
{
    struct store_op op = {0};
    fx_publish_op(&op, channel, data);
    op.origin = STORE_ORIGIN_BY_ID;
    op.origin_boot = origin;
    op.request = request;
    return fx_blob(&op);
}

static inline bool publish(const char *channel, const char *data, uint64_t request)
{
    struct dun_blob *op = publish_op(channel, data, EDGE_ORIGIN, request);
    bool sent =
        edge_client_publish(edge.client, group_of(channel), request - 1, dun_blob_slice(op));
    dun_blob_unref(op);
    return sent;
}

/* The channel of a read barrier in the group of @channel. */
static inline const char *barrier_for(const char *channel)
{
    static char name[STORE_INTERNAL_NAME_MAX];
    name[store_internal_name(STORE_BARRIER_PREFIX, group_of(channel), GROUPS, name).len] = 0;
    return name;
}

static inline bool uses(const struct fake_host *voter)
{
    return edge_client_has_contact(edge.client) &&
           strcmp(edge.client->voter.name, voter->self.name) == 0;
}

static inline struct store_position cached(const char *channel)
{
    return fx_position(edge.host.store, group_of(channel), channel);
}

static inline struct edge_status status_of(const struct fake_host *f)
{
    struct edge_status s = {0};
    edge_client_status(f->client, &s);
    edge_server_status(f->server, &s);
    return s;
}

/* The link to `near` breaks. The edge's next packet begins a session with `far`. */
static inline void lose_near(void)
{
    edge_client_link_lost(edge.client, near.self.addr);
    edge_server_link_lost(near.server, edge.self.addr);
    fake_host_lose_packets(&edge);
    fake_host_lose_packets(&near);
    (void)effects(&edge);
}

/* ---- a story's beginning and end ---- */

static inline void start_host(struct fake_host *f, const char *name, uint64_t origin,
                              uint64_t max_memory)
{
    struct store_config c = fx_config();
    c.group_count = GROUPS;
    c.max_memory = max_memory;
    struct store *store = fx_create(&c);
    fake_host_init(f, &(struct edge_host){.name = name,
                                          .store = store,
                                          .group_count = GROUPS,
                                          .origin = origin,
                                          .now_ms = START_MS});
    if (f == &edge) return;
    for (uint32_t g = 0; g < GROUPS; g++)
        (void)fx_epoch(store, g, EPOCH);
    fake_host_serve(f, true);
}

static inline void start_hosts(uint64_t max_memory)
{
    start_host(&edge, "e", EDGE_ORIGIN, FX_BIG);
    fake_host_add_voter(&edge, "v1");
    fake_host_add_voter(&edge, "v2");
    if (edge_choice_best(&edge.client->choice, "e", edge.voters, 2, 0) != &edge.voters[0]) {
        struct edge_candidate first = edge.voters[0];
        edge.voters[0] = edge.voters[1];
        edge.voters[1] = first;
    }
    start_host(&near, edge.voters[0].peer.name, 1, max_memory);
    start_host(&far, edge.voters[1].peer.name, 2, max_memory);
    store_cache_show(edge.host.store, true);
    edge_client_use(edge.client, EDGE_SOURCE_VOTER);
    EXPECT(up(), "RESUMED");
    EXPECT(down(), "");
}

/* The edge has a session with `near`, and no channel. */
static inline int story_begin(void **state)
{
    (void)state;
    start_hosts(FX_BIG);
    return 0;
}

static inline int story_end(void **state)
{
    (void)state;
    for (size_t i = 0; i < DUN_COUNT(hosts); i++) {
        fake_host_deinit(hosts[i]);
        store_destroy(hosts[i]->host.store);
    }
    dun_buf_deinit(&words);
    return 0;
}

static inline void story_restart(void)
{
    (void)story_end(NULL);
    (void)story_begin(NULL);
}

#endif
