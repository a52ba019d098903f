/* transport/protocol/mqtt/worker.c: see the header. */
#include "transport/protocol/mqtt/worker.h"

#include "transport/protocol/mqtt/rules.h"

/* A DETACH may publish a will, so this also bounds the work of one operation. */
enum { BATCH_COMMANDS_MAX = 128, BATCH_BYTES = 64 << 10 };

/* After a stall, a worker needs a moment to read all the sockets that were closed in it. */
enum { STALL_MS = 1200, CATCH_UP_MS = 2000 };

/* The will of a LEAVE that has waited so long may be late, whatever has ended its connection. */
enum { LONG_WAIT_MS = 500 };

void mqtt_worker_check_stall(struct mqtt_worker *w)
{
    uint64_t now_ms = w->session->hub->now_ms;
    if (now_ms - w->awake_ms > STALL_MS) {
        if (w->woke_ms == 0 || w->awake_ms - w->woke_ms >= CATCH_UP_MS) w->stalled_ms = w->awake_ms;
        w->woke_ms = now_ms;
    }
    w->awake_ms = now_ms;
}

uint64_t mqtt_worker_stall_age(struct mqtt_worker *w, uint64_t heard_ms)
{
    mqtt_worker_check_stall(w);
    return w->woke_ms != 0 && heard_ms < w->woke_ms + CATCH_UP_MS ? w->awake_ms - w->stalled_ms : 0;
}

dun_err mqtt_submit_commands(struct session *s, uint32_t tag, struct dun_slice commands)
{
    char name[DUN_CHANNEL_MAX];
    return publish_commands(s, tag, session_channel(mqtt_root(mqtt_worker_of(s->hub)), 0, name),
                            commands);
}

void mqtt_worker_queue_all(struct mqtt_worker *w, struct dun_buf *commands)
{
    if (commands->len == 0) return;
    mp_write_uint(&w->commands, w->session->hub->now_ms);
    mp_write_bytes(&w->commands, dun_buf_view(commands));
    dun_buf_deinit(commands);
    session_wake(w->session);
}

/* Appends @commands, which have waited for @waited_ms; see (2). */
static void add_aged(struct dun_buf *batch, struct dun_slice commands, uint64_t waited_ms)
{
    struct mp_reader in = mp_reader(commands);
    const uint8_t *copied = commands.data, *entry = commands.data;
    waited_ms = rules_wait_dates_end(waited_ms);
    for (struct session_entry e; waited_ms != 0 && session_entry_read(&in, &e); entry = in.p) {
        if (e.type != SESSION_LEAVE || (e.ago_ms == 0 && waited_ms < LONG_WAIT_MS)) continue;
        e.ago_ms = (e.ago_ms != 0 ? e.ago_ms : MQTT_LEAVE_LATE_MS) + waited_ms;
        dun_buf_add(batch, copied, (size_t)(entry - copied));
        session_entry_write(batch, &e);
        copied = in.p;
    }
    dun_buf_add(batch, copied, (size_t)(commands.data + commands.len - copied));
}

static void age_batch(struct mqtt_batch *b, uint64_t now_ms)
{
    struct dun_buf aged = {0};
    add_aged(&aged, dun_buf_view(&b->commands), now_ms - b->dated_ms);
    dun_buf_deinit(&b->commands);
    b->commands = aged;
}

static void fill_batch(struct mqtt_worker *w, struct dun_buf *batch)
{
    struct mp_reader r = mp_reader(dun_buf_view(&w->commands));
    r.p += w->commands_at;
    for (int n = 0; n < BATCH_COMMANDS_MAX && batch->len < BATCH_BYTES && !mp_at_end(&r); n++) {
        uint64_t waited_ms = w->session->hub->now_ms - mp_read_uint(&r);
        add_aged(batch, mp_read_bytes(&r, SIZE_MAX), waited_ms);
    }
    w->commands_at = (size_t)(r.p - w->commands.data);
    if (2 * w->commands_at < w->commands.len) return;
    dun_buf_drop_front(&w->commands, w->commands_at);
    w->commands_at = 0;
    if (w->commands.len == 0) dun_buf_deinit(&w->commands);
}

void mqtt_worker_flush(struct mqtt_worker *w, bool retry)
{
    for (uint32_t i = 0; i < MQTT_BATCHES_MAX; i++) {
        struct mqtt_batch *b = &w->batches[i];
        bool is_free = b->commands.len == 0;
        if (b->in_flight || (is_free ? w->commands.len == 0 : !retry)) continue;
        if (is_free)
            fill_batch(w, &b->commands);
        else
            age_batch(b, w->session->hub->now_ms);
        b->dated_ms = w->session->hub->now_ms;
        b->in_flight = mqtt_submit_commands(w->session, i, dun_buf_view(&b->commands)) == DUN_OK;
    }
}

struct dun_buf mqtt_worker_replied(struct mqtt_worker *w, uint32_t tag, dun_err e)
{
    struct dun_buf done = w->batches[tag].commands;
    w->batches[tag].in_flight = false;
    if (e != DUN_OK) /* The timer tries again. */
        return (struct dun_buf){0};
    w->batches[tag].commands = (struct dun_buf){0};
    if (w->commands.len != 0) session_wake(w->session);
    return done;
}

bool mqtt_worker_is_idle(const struct session *s)
{
    const struct mqtt_worker *w = s->state;
    for (uint32_t i = 0; i < MQTT_BATCHES_MAX; i++)
        if (w->batches[i].commands.len != 0) return false;
    return w->commands.len == 0;
}

bool mqtt_worker_listens(struct mqtt_worker *w)
{
    static const struct sub_options options = {.recoverable = true, .positioned = true};
    char text[DUN_CHANNEL_MAX];
    if (w->cursor == NULL && !w->missed) {
        struct dun_slice channel = session_channel(mqtt_root(w), w->id, text);
        w->cursor = sub_create(w->session, channel, hub_ns(w->session->hub, channel), &options);
        if (w->cursor != NULL) sub_start(w->cursor, &(struct sub_resume){.skips_values = true});
    }
    return w->cursor != NULL && !sub_is_placing(w->cursor) && !w->missed;
}
