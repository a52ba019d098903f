/* tests/sim/sessions/deliveries.c: the commands of an edge arrive late, the state is full, and a backup is
 * restored.
 * (1) A late CONNECT neither ends a session nor takes it over.
 * (2) A late save changes no window, and removes no delivery that a member has adopted since.
 * (3) A save without room loses no message.
 * (4) A new epoch leaves no connection and no QoS 2 identifier. */
#include "tests/sim/sessions/stories.h"

#include "store/internal_channels.h"
#include "store/sessions/cost.h"
#include "store/sessions/list.h"
#include "tests/sim/identity/world.h"

#define ROOT "@t:"
#define ENTRY(kind, ...) ((struct session_entry){.type = SESSION_##kind, __VA_ARGS__})
#define CONN(number) (1ULL << 63 | (number))

enum { VOTERS = 3, EDGE = 3, MEMORY = 4 << 20, SLOT = SESSION_SLOTS - 1 };
enum { MANY = 2 * SESSION_FEW_DELIVERIES };

struct scene {
    struct world *w;
    uint64_t head;
    struct dun_buf window;
    /* The last notice of each type since the last command, without its texts. Its type is 0 if none came. */
    struct session_entry notices[SESSION_ENTRY_TYPES];
};

static void observe(void *ctx, uint32_t host, const struct node_out *out)
{
    struct scene *s = ctx;
    for (uint32_t i = 0; host < VOTERS && i < out->commit_count; i++) {
        const struct store_msg *m = out->commits[i].msg;
        struct dun_slice channel = dun_slice(m->channel, m->channel_len);
        struct session_entry n;
        if (!dun_slice_starts(channel, ROOT) || m->seq <= s->head) continue;
        s->head = m->seq;
        if (!store_is_session_channel(channel)) continue;
        for (struct mp_reader r = mp_reader(m->data); session_entry_read(&r, &n);)
            s->notices[n.type] = n;
    }
}

/* Returns the seq of the result, or 0 if the command has failed. */
static uint64_t command(struct scene *s, uint64_t conn, struct session_entry e)
{
    char name[DUN_CHANNEL_MAX];
    struct dun_buf data = {0};
    if (e.conn == 0) e.conn = conn;
    session_entry_write(&data, &e);
    struct node_event ev = {.submit = {.channel = session_channel(dun_slice_str(ROOT), 0, name),
                                       .data = dun_buf_view(&data),
                                       .options.fence = {.conn = conn,
                                                         .number = e.type == SESSION_SUBSCRIBE,
                                                         .has_commands = true}}};
    memset(s->notices, 0, sizeof s->notices);
    bool is_done = world_submit(s->w, EDGE, ev);
    dun_buf_deinit(&data);
    return is_done ? s->w->reply.seq : 0;
}

static struct session_entry hello(const char *client, uint64_t flags)
{
    return ENTRY(ATTACH, .worker = 1, .flags = flags, .expiry_s = 3600, .peer = dun_slice_str("n4"),
                 .client = dun_slice_str(client));
}

static void subscribe(struct scene *s, uint64_t conn, const char *client, const char *filter)
{
    EXPECT(s->w, command(s, conn, hello(client, 0)) == SESSION_DONE);
    EXPECT(s->w, command(s, conn,
                         ENTRY(SUBSCRIBE, .id = 1, .seq = s->head + 1, .options = 1,
                               .filter = dun_slice_str(filter))) == SESSION_DONE);
}

static uint64_t publish(struct scene *s, struct store_fence fence)
{
    struct node_event ev = {.submit = {.channel = dun_slice_str(ROOT "topic"),
                                       .data = dun_slice_str("1"),
                                       .options.fence = fence}};
    EXPECT(s->w, world_submit(s->w, 0, ev));
    return s->w->reply.seq;
}

/* Publishes until SLOT has @count more messages, and returns their deliveries. */
static struct dun_slice fill_slot(struct scene *s, uint16_t count)
{
    s->window.len = 0;
    while (count != 0 && !s->w->failed) {
        uint64_t offset = publish(s, (struct store_fence){0});
        if (session_slot_of(offset) == SLOT)
            session_delivery_write(&s->window, (struct session_delivery){offset, count--, false});
    }
    return dun_buf_view(&s->window);
}

static bool take_view(void *out, const struct session_view *v)
{
    *(struct session_view *)out = *v;
    return true;
}

static struct session_view view_of(struct scene *s, const char *client)
{
    struct session_view v = {0};
    const struct session_list list = {
        .root = dun_slice_str(ROOT), .client = dun_slice_str(client), .by_user = true};
    world_run(s->w, 500);
    (void)session_list_read(s->w->hosts[0].store, store_group_of(list.root, WORLD_GROUPS), &list,
                            take_view, &v);
    return v;
}

static void connect_late(struct scene *s)
{
    struct session_entry late = hello("a", SESSION_IF_FREE | SESSION_CLEAN);
    subscribe(s, CONN(1), "a", "topic");
    (void)command(s, CONN(1), ENTRY(DETACH, .flags = 0));
    EXPECT(s->w, command(s, CONN(2), late) == CONN(1));
    EXPECT(s->w, command(s, CONN(3), hello("a", SESSION_IF_FREE)) == SESSION_FOUND);
    late.type = SESSION_REPLACE;
    late.conn = CONN(1);
    EXPECT(s->w, command(s, CONN(2), late) == CONN(3));
}

static void save_window_late(struct scene *s)
{
    struct session_entry save = ENTRY(SAVE_WINDOW, .id = 1, .window = fill_slot(s, 1));
    uint64_t newest = save.sent_to = publish(s, (struct store_fence){0});
    (void)command(s, CONN(3), save);
    save.sent_to--;
    (void)command(s, CONN(3), save);
    (void)command(s, CONN(4), hello("a", 0));
    EXPECT(s->w, s->notices[SESSION_WINDOW].sent_to == newest);
}

static void save_slot_late(struct scene *s)
{
    subscribe(s, CONN(5), "b", "$share/g/topic");
    struct session_entry save =
        ENTRY(SAVE_OFFERED, .id = 1, .slot = SLOT, .lease = 1, .window = fill_slot(s, 1));
    save.seq = s->head;
    (void)command(s, CONN(5), save);
    subscribe(s, CONN(6), "c", "$share/g/topic");
    (void)command(s, CONN(5), ENTRY(DETACH, .flags = 0));
    EXPECT(s->w, s->notices[SESSION_ADOPTED].conn == CONN(6));
    for (uint32_t slot = 0; slot < SESSION_SLOTS; slot++)
        (void)command(s, CONN(6),
                      ENTRY(SAVE_OFFERED, .id = 1, .slot = slot, .lease = 2, .seq = s->head));
    EXPECT(s->w, view_of(s, "c").owed == 1);
}

static void save_without_room(struct scene *s)
{
    char client[SESSION_CLIENT_MAX] = "";
    struct session_entry save = ENTRY(SAVE_OFFERED, .id = 1, .slot = SLOT, .lease = 3,
                                      .flags = SESSION_RETURNS, .window = fill_slot(s, MANY));
    save.seq = s->head;
    memset(client, 'x', sizeof client - 1);
    for (uint32_t i = 100; command(s, CONN(i), hello(client, 0)) != 0; i++)
        client[i % 64]++;
    EXPECT(s->w, s->w->reply.err == DUN_E_STATE_FULL);
    (void)command(s, CONN(6), save);
    EXPECT(s->w,
           s->notices[SESSION_LENT].conn == CONN(6) && s->notices[SESSION_LENT].seq < save.seq);

    session_delivery_write(&s->window, (struct session_delivery){1, MANY + 1, true});
    (void)command(
        s, CONN(4),
        ENTRY(SAVE_WINDOW, .id = 1, .sent_to = s->head, .window = dun_buf_view(&s->window)));
    (void)command(s, CONN(7), hello("a", 0));
    EXPECT(s->w, s->notices[SESSION_SUBSCRIBE].flags == SESSION_OWES_VALUES);
}

/* After a restore, the edge joins a cluster with another id. After the loss of a majority, it stays
 * the same member, so only the new epoch can end its connections. */
static void begin_new_epoch(struct scene *s)
{
    struct world *w = s->w;
    (void)publish(s, (struct store_fence){.conn = CONN(7), .number = 1, .packet_id = 1});
    world_run(w, 1000);
    world_crash(w, "012");
    for (struct host *h = w->hosts; h < w->hosts + VOTERS; h++) {
        h->restored = h->from_backup = w->seed % 2 != 0;
        if (h->restored || h == w->hosts) continue;
        memory_disk_deinit(&h->disk);
        h->disk = (struct memory_disk){};
    }
    world_restart(w, "012");
    EXPECT(w, world_until_ready(w, "0123", 30000));
    world_run(w, 8000);
    EXPECT(w, view_of(s, "c").filter_count == 1 && view_of(s, "c").peer == NULL);
    EXPECT(w, command(s, CONN(8), hello("a", 0)) == SESSION_FOUND);
    EXPECT(w, s->notices[SESSION_RESUMED].flags == SESSION_NEW_EPOCH &&
                  s->notices[SESSION_UNRELEASED].id == 1);
    s->notices[SESSION_UNRELEASED].type = 0;
    EXPECT(w, command(s, CONN(9), hello("a", 0)) == SESSION_FOUND);
    EXPECT(w, s->notices[SESSION_UNRELEASED].type == 0);
}

void sim_tell_deliveries(struct world *w)
{
    static const struct store_namespace spaces[] = {
        {.name = ""}, {.name = "@t", .history_size = 10, .history_ttl_ms = WORLD_TTL_MS}};
    struct host_file file = {.voters = "123",
                             .join = "012",
                             .directory = true,
                             .namespaces = spaces,
                             .namespace_count = DUN_COUNT(spaces),
                             .max_memory = MEMORY};
    struct scene s = {.w = w};
    world_start_voters(w, "012", file);
    file.name = "n4";
    file.directory = false;
    world_start(w, EDGE, file);
    EXPECT(w, world_until_ready(w, "0123", 10000));
    w->observe = observe;
    w->observe_ctx = &s;
    connect_late(&s);
    save_window_late(&s);
    save_slot_late(&s);
    if (!w->failed) save_without_room(&s);
    if (!w->failed) begin_new_epoch(&s);
    w->observe = NULL;
    dun_buf_deinit(&s.window);
}
