/* cluster/edge/client.c: see the header. The session, and when to begin another. */
#include "cluster/edge/client_internal.h"

#include "base/alloc.h"
#include "base/assert.h"

#include <stdio.h>

enum {
    SILENT_MS = 1200,
    READY_MS = 1800, /* without an answer from a ready voter; the manual promises 2 s */
    READY_MS_MAX = 3000,
    MOVE_TRIPS = 6, /* two to give a voter up, three to connect to the next, one for its answer */
    REST_MS = 100,  /* between sessions that get no answer */
    LOOK_MS = 1000,
    /* A better voter must be ready for so long, and so have all recent messages. Its edges then
     * return one by one, within as long again. */
    RETURN_MS = 11000,
    TRIM_MS = 100,
};

struct edge_client *edge_client_create(struct edge_host *host)
{
    struct edge_client *c = dun_calloc(1, sizeof *c);
    c->host = host;
    store_cache_create(host->store, host->cache_bytes);
    return c;
}

void edge_client_destroy(struct edge_client *c)
{
    c->connected = false;
    edge_channels_destroy(c);
    edge_reads_destroy(c);
    store_cache_destroy(c->host->store);
    dun_buf_deinit(&c->stream.frames);
    dun_free(c);
}

static void send_packet(struct edge_client *c, enum edge_kind kind)
{
    DUN_ASSERT(c->connected);
    DUN_ASSERT(kind == EDGE_UP || kind == EDGE_UP_BYE);
    struct edge_header h = {.kind = kind,
                            .origin = c->host->origin,
                            .session = c->session,
                            .time_ms = c->host->now_ms,
                            .features = EDGE_READS_CLOCKS,
                            .groups = c->host->group_count,
                            .addr = dun_slice_str(c->host->addr)};
    edge_stream_stamp(&c->stream, &h);
    c->host->ops->send(c->host, &c->voter, &h, dun_buf_view(&c->stream.frames));
    edge_stream_sent(&c->stream);
}

void edge_client_write(struct edge_client *c, const struct edge_frame *f)
{
    DUN_ASSERT(f->type <= EDGE_F_CAST);
    DUN_ASSERT(c->connected);
    edge_write_frame(&c->stream.frames, f);
    if (c->stream.frames.len >= DUN_PACKET_SOFT_MAX) send_packet(c, EDGE_UP);
}

/* ---- from one session to the next ---- */

static void end(struct edge_client *c)
{
    DUN_ASSERT(c->connected);
    c->connected = false;
    dun_buf_deinit(&c->stream.frames);
    c->stream = (struct edge_stream){0};
    dun_list_splice(&c->unopened, &c->opened);
    edge_reads_rewind(c);
}

static void begin(struct edge_client *c, const struct edge_peer *voter)
{
    DUN_ASSERT(!c->connected && c->source != EDGE_SOURCE_NONE);
    DUN_ASSERT(dun_list_empty(&c->opened) && c->asked_count == 0);
    DUN_ASSERT(edge_client_written(c) == 0);
    uint64_t now_ms = c->host->now_ms;
    c->moves += c->session != 0;
    c->session++;
    c->voter = *voter;
    c->connected = true;
    c->resumed = c->voter_ready = false;
    c->serial = c->better_ms = c->lag_ms = 0;
    c->begun_ms = c->echo_ms = now_ms;
    c->beat_ms = now_ms + EDGE_BEAT_MS;
}

/* @why: for the log; NULL: the voter is not to blame. */
static void leave(struct edge_client *c, const char *why)
{
    if (!c->connected) return;
    c->stream.frames.len = 0;
    send_packet(c, EDGE_UP_BYE);
    c->host->ops->hang_up(c->host, &c->voter);
    end(c);
    if (why == NULL) return;
    edge_choice_failed(&c->choice, c->voter.name, c->host->now_ms);
    if (c->serial != 0 || dun_log_due(&c->warned, c->host->now_ms, RETURN_MS))
        dun_log(c->host->log, DUN_LOG_INFO, "voter_left voter=%s why=\"%s\"", c->voter.name, why);
}

/* false: there is none. */
static bool best_voter(struct edge_client *c, struct edge_peer *out)
{
    struct edge_candidate voters[DUN_REPLICAS_MAX];
    uint32_t count = c->host->ops->voters(c->host, voters, DUN_REPLICAS_MAX);
    const struct edge_candidate *best =
        edge_choice_best(&c->choice, c->host->name, voters, count, c->host->now_ms);
    if (best != NULL) *out = best->peer;
    return best != NULL;
}

static void connect_source(struct edge_client *c)
{
    struct edge_peer voter = {0};
    if (c->connected || c->source == EDGE_SOURCE_NONE) return;
    bool rests = c->session != 0 && c->serial == 0 && c->host->now_ms - c->begun_ms < REST_MS;
    if (c->source == EDGE_SOURCE_SELF) {
        (void)snprintf(voter.name, sizeof voter.name, "%s", c->host->name);
        if (!rests) begin(c, &voter);
    } else if (best_voter(c, &voter)) {
        if (!rests || !edge_choice_avoids(&c->choice, voter.name, c->host->now_ms))
            begin(c, &voter);
    }
}

void edge_client_use(struct edge_client *c, enum edge_source source)
{
    if (source == c->source) return;
    leave(c, NULL);
    c->source = source;
    connect_source(c);
}

static void give_up(struct edge_client *c, const char *why)
{
    leave(c, why);
    connect_source(c);
}

void edge_client_link_lost(struct edge_client *c, const char *addr)
{
    if (c->connected && strcmp(addr, c->voter.addr) == 0) give_up(c, "the connection broke");
}

/* An unready voter still passes on what it commits, so we stay unless another one is ready. */
static void leave_unready(struct edge_client *c)
{
    struct edge_candidate voters[DUN_REPLICAS_MAX];
    uint32_t count = c->host->ops->voters(c->host, voters, DUN_REPLICAS_MAX);
    for (uint32_t i = 0; i < count; i++) {
        const char *name = voters[i].peer.name;
        if (voters[i].suspect || strcmp(name, c->voter.name) == 0 ||
            edge_choice_avoids(&c->choice, name, c->host->now_ms))
            continue;
        give_up(c, "it is not ready");
        return;
    }
}

/* Otherwise a rolling restart would leave all edges with the voters that restarted first. */
static void return_to_best(struct edge_client *c)
{
    uint64_t now_ms = c->host->now_ms;
    struct edge_peer best;
    if (!best_voter(c, &best) || strcmp(best.name, c->voter.name) == 0 ||
        edge_choice_avoids(&c->choice, best.name, now_ms)) {
        c->better_ms = 0;
    } else if (c->better_ms == 0) {
        c->better_ms = now_ms + dun_prng_range(c->host->prng, RETURN_MS, 2 * (uint64_t)RETURN_MS);
    } else if (now_ms >= c->better_ms) {
        give_up(c, NULL);
    }
}

static void watch_voter(struct edge_client *c)
{
    DUN_ASSERT(c->connected && c->source == EDGE_SOURCE_VOTER);
    uint64_t now_ms = c->host->now_ms;
    if (edge_host_waited(c->host, c->echo_ms, SILENT_MS + 2 * c->trip_ms)) {
        give_up(c, "it does not answer");
    } else if (c->serial != 0 && !c->voter_ready) {
        leave_unready(c);
    } else if (now_ms >= c->look_ms) {
        c->look_ms = now_ms + LOOK_MS;
        return_to_best(c);
    }
}

uint64_t edge_client_clock(const struct edge_client *c, uint32_t group)
{
    DUN_ASSERT(group < c->host->group_count);
    if (c->state.clock_ms == 0) return 0;
    return c->state.clock_ms - c->clock_behind_ms[group] + (c->host->now_ms - c->state_ms);
}

static void trim_cache(struct edge_client *c)
{
    uint64_t clocks_ms[DUN_GROUPS_MAX];
    for (uint32_t g = 0; g < c->host->group_count; g++)
        clocks_ms[g] = edge_client_clock(c, g);
    store_cache_trim(c->host->store, clocks_ms);
}

/* Publishes should wait while we go from a silent voter to the next, on a slow link too. */
static uint64_t stays_ready_ms(const struct edge_client *c)
{
    /* The gossip needs a moment to show that another voter is ready. */
    if (c->connected && c->serial != 0 && !c->voter_ready) return 2 * (uint64_t)EDGE_BEAT_MS;
    uint64_t move_ms = SILENT_MS + EDGE_BEAT_MS + MOVE_TRIPS * c->trip_ms;
    return move_ms < READY_MS ? READY_MS : move_ms < READY_MS_MAX ? move_ms : READY_MS_MAX;
}

void edge_client_tick(struct edge_client *c)
{
    uint64_t now_ms = c->host->now_ms;
    if (c->connected && c->source == EDGE_SOURCE_VOTER) watch_voter(c);
    connect_source(c);
    c->ready |= c->heard_ready;
    c->heard_ready = false;
    if (edge_host_waited(c->host, c->ready_ms, stays_ready_ms(c))) c->ready = false;
    edge_channels_tick(c);
    edge_reads_tick(c);
    if (now_ms >= c->trim_ms) {
        c->trim_ms = now_ms + TRIM_MS;
        trim_cache(c);
    }
    if (!c->connected || now_ms < c->beat_ms) return;
    c->beat_ms = now_ms + EDGE_BEAT_MS;
    send_packet(c, EDGE_UP);
}

void edge_client_flush(struct edge_client *c)
{
    if (!c->connected) return;
    edge_channels_send(c);
    if (dun_list_empty(&c->unopened)) edge_reads_send(c);
    if (c->stream.frames.len != 0 || flow_owes(&c->stream.flow)) send_packet(c, EDGE_UP);
}

/* ---- incoming ---- */

static dun_err take_state(struct edge_client *c, const struct edge_frame *f)
{
    DUN_ASSERT(f->data.len <= sizeof c->state.lagging);
    struct edge_state state = {.clock_ms = f->time_ms,
                               .era_ms = f->era,
                               .keys_full = (f->flags & EDGE_FLAG_KEYS_FULL) != 0,
                               .changing = (f->flags & EDGE_FLAG_CHANGING) != 0,
                               .groups_done = (uint16_t)f->count,
                               .heard = (uint8_t)f->heard,
                               .spare = (uint8_t)f->spare - DUN_VOTERS_MAX};
    if (!edge_read_names(f->info, &state.names)) return DUN_E_MALFORMED;
    if (f->data.len != 0) memcpy(state.lagging, f->data.data, f->data.len);
    c->state = state;
    c->state_ms = c->host->now_ms;
    memset(c->clock_behind_ms, 0, c->host->group_count * sizeof *c->clock_behind_ms);
    return DUN_OK;
}

static dun_err take_clocks(struct edge_client *c, const struct edge_frame *f)
{
    struct mp_reader r = mp_reader(f->data);
    for (uint32_t g = 0; g < c->host->group_count; g++) {
        uint64_t behind_ms = mp_read_uint(&r);
        if (!mp_ok(&r) || behind_ms > c->state.clock_ms) return DUN_E_MALFORMED;
        c->clock_behind_ms[g] = behind_ms;
    }
    return mp_at_end(&r) ? DUN_OK : DUN_E_MALFORMED;
}

static dun_err take_frame(struct edge_client *c, const struct edge_frame *f)
{
    switch (f->type) {
    case EDGE_F_POSITION:
    case EDGE_F_GONE:
    case EDGE_F_MESSAGE: return edge_channels_take(c, f);
    case EDGE_F_ITEM:
    case EDGE_F_PAGE: return edge_reads_take(c, f);
    case EDGE_F_RESULT:
    case EDGE_F_REFUSE:
    case EDGE_F_VIEW:
        if (f->group >= c->host->group_count) break;
        c->host->ops->outcome(c->host, f);
        return DUN_OK;
    case EDGE_F_STATE: return take_state(c, f);
    case EDGE_F_CLOCKS: return take_clocks(c, f);
    case EDGE_F_VERDICT: c->host->ops->verdict(c->host, f); return DUN_OK;
    case EDGE_F_CAST:
        c->host->ops->cast(c->host, c->voter.name, EDGE_HOP_FROM_VOTER, f->data);
        return DUN_OK;
    case EDGE_F_OPEN:
    case EDGE_F_CLOSE:
    case EDGE_F_RESUMED:
    case EDGE_F_READ:
    case EDGE_F_PUBLISH:
    case EDGE_F_CHANGE:
    case EDGE_F_TYPES: break;
    }
    return DUN_E_MALFORMED;
}

static void take_header(struct edge_client *c, const struct edge_header *h)
{
    uint64_t now_ms = c->host->now_ms;
    bool first = c->serial == 0;
    if (first && c->source == EDGE_SOURCE_VOTER)
        dun_log(c->host->log, DUN_LOG_INFO, "voter_chosen voter=%s channels=%zu", c->voter.name,
                c->channels.count);
    c->serial = h->serial;
    c->voter_ready = h->kind == EDGE_DOWN || c->source == EDGE_SOURCE_SELF;
    c->lag_ms = h->lag_ms;
    if (h->time_ms > now_ms || h->time_ms < c->echo_ms) return;
    if (first || h->time_ms > c->echo_ms) {
        uint64_t sent_ms = h->time_ms > c->host->paused_ms ? h->time_ms : c->host->paused_ms;
        c->trip_ms = now_ms - sent_ms < SILENT_MS ? now_ms - sent_ms : SILENT_MS;
    }
    c->echo_ms = h->time_ms;
    if (!c->voter_ready) return;
    c->heard_ready = true;
    c->ready_ms = c->echo_ms;
}

dun_err edge_client_packet(struct edge_client *c, const char *from_name,
                           const struct edge_header *h, struct mp_reader *frames)
{
    DUN_ASSERT(h->kind >= EDGE_DOWN && h->kind < EDGE_KINDS);
    struct edge_frame f;
    if (!c->connected || strcmp(from_name, c->voter.name) != 0 || h->origin != c->host->origin ||
        h->session != c->session)
        return DUN_E_STALE;
    bool ended = h->kind == EDGE_DOWN_ENDED || (c->serial != 0 && h->serial != c->serial);
    size_t len = (size_t)(frames->end - frames->p);
    dun_err e = ended ? DUN_E_GONE : edge_stream_take(&c->stream, h, len, c->host->now_ms);
    if (e == DUN_E_STALE) return e;
    if (e != DUN_OK) {
        if (c->serial != 0) { /* the voter is alive, but a packet was lost */
            end(c);
            begin(c, &c->voter);
        } else {
            give_up(c, "it did not take the session");
        }
        return DUN_OK;
    }
    take_header(c, h);
    while ((e = edge_read_frame(frames, &f)) == DUN_OK && (e = take_frame(c, &f)) == DUN_OK) {
    }
    if (e == DUN_E_MORE) return DUN_OK;
    give_up(c, "its packets are malformed");
    return e;
}

/* ---- for the node ---- */

bool edge_client_publish(struct edge_client *c, uint32_t group, uint64_t after, struct dun_slice op)
{
    DUN_ASSERT(group < c->host->group_count);
    /* A subscription that came before the publish must get it, so its OPEN goes first. */
    if (c->connected) edge_channels_send(c);
    if (!c->connected || !c->resumed || !edge_stream_room(&c->stream)) return false;
    edge_client_write(c, &(struct edge_frame){
                             .type = EDGE_F_PUBLISH, .group = group, .after = after, .data = op});
    return true;
}

dun_err edge_client_cast(struct edge_client *c, struct dun_slice bytes)
{
    DUN_ASSERT(bytes.len <= EDGE_CAST_MAX);
    if (!c->connected || c->source != EDGE_SOURCE_VOTER) return DUN_E_UNREADY;
    if (!edge_stream_cast_room(&c->stream)) return DUN_E_OVERLOADED;
    edge_client_write(c, &(struct edge_frame){.type = EDGE_F_CAST, .data = bytes});
    return DUN_OK;
}

bool edge_client_change(struct edge_client *c, uint64_t request, const struct change *change)
{
    struct dun_buf names = {0};
    if (!c->connected || c->serial == 0) return false;
    edge_write_names(&names, &change->names);
    struct edge_frame f = {.type = EDGE_F_CHANGE,
                           .request = request,
                           .flags = (change->type == CHANGE_UPGRADE ? EDGE_FLAG_UPGRADE : 0U) |
                                    (change->force ? EDGE_FLAG_FORCE : 0U) |
                                    (change->dry_run ? EDGE_FLAG_DRY_RUN : 0U),
                           .info = dun_buf_view(&names)};
    edge_client_write(c, &f);
    dun_buf_deinit(&names);
    return true;
}

bool edge_client_is_ready(const struct edge_client *c)
{
    return c->ready;
}

const struct edge_state *edge_client_state(const struct edge_client *c)
{
    return &c->state;
}

uint64_t edge_client_session(const struct edge_client *c)
{
    return c->connected ? c->session : 0;
}

uint64_t edge_client_written(const struct edge_client *c)
{
    return c->stream.flow.sent + c->stream.frames.len;
}

bool edge_client_arrived(const struct edge_client *c, uint64_t written)
{
    return c->stream.flow.taken >= written;
}

bool edge_client_is_loaded(const struct edge_client *c)
{
    return c->connected && c->resumed && c->unloaded == 0 && dun_list_empty(&c->unopened) &&
           c->waiter_count == 0;
}

void edge_client_health(const struct edge_client *c, struct edge_health *out)
{
    out->contact = c->connected && c->serial != 0;
    out->voter_unready = out->contact && !c->voter_ready;
    out->ready = c->ready;
    out->state = c->state;
    out->from_other = out->contact && c->source == EDGE_SOURCE_VOTER;
}

void edge_client_status(const struct edge_client *c, struct edge_status *out)
{
    uint64_t silent_ms = c->ready_ms == 0 ? 0 : c->host->now_ms - c->ready_ms;
    if (c->connected && c->serial != 0) {
        memcpy(out->voter, c->voter.name, sizeof out->voter);
        silent_ms = c->host->now_ms - c->echo_ms;
    }
    if (c->source == EDGE_SOURCE_VOTER)
        out->behind_ms =
            c->lag_ms + (silent_ms > 2 * (uint64_t)EDGE_BEAT_MS ? silent_ms : c->trip_ms);
    out->trip_ms = c->trip_ms;
    out->channels = c->channels.count;
    out->channel_bytes = c->cursor_bytes;
    out->channel_bytes_max = EDGE_CURSORS_BYTES_MAX;
    out->cache_bytes = store_cache_bytes(c->host->store);
    out->moves = c->moves;
    out->reads = c->reads;
}
