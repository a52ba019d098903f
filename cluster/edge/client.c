/* cluster/edge/client.c: see the header. Ticks, incoming packets, and the status. */
#include "cluster/edge/client_internal.h"

#include "base/alloc.h"
#include "base/assert.h"

enum { TRIM_MS = 100, WARN_LAG_MS = 30000 };

struct edge_client *edge_client_create(struct edge_host *host)
{
    struct edge_client *c = dun_calloc(1, sizeof *c);
    c->host = host;
    c->cursor_bytes_max = EDGE_CURSORS_BYTES_MAX;
    store_cache_create(host->store, host->cache_bytes);
    return c;
}

void edge_client_destroy(struct edge_client *c)
{
    c->connected = false;
    edge_channels_destroy(c);
    edge_reads_destroy(c);
    store_cache_destroy(c->host->store);
    edge_stream_deinit(&c->stream);
    dun_free(c);
}

static void trim_cache(struct edge_client *c)
{
    uint64_t clocks_ms[DUN_GROUPS_MAX];
    for (uint32_t g = 0; g < c->host->group_count; g++)
        clocks_ms[g] = edge_client_clock(c, g) - c->behind[g].stamp_ms;
    store_cache_trim(c->host->store, clocks_ms);
}

void edge_client_tick(struct edge_client *c)
{
    uint64_t now_ms = c->host->now_ms;
    edge_voter_tick(c);
    edge_channels_tick(c);
    edge_reads_tick(c);
    if (now_ms >= c->trim_ms) {
        c->trim_ms = now_ms + TRIM_MS;
        trim_cache(c);
    }
    if (!c->connected || now_ms < c->beat_ms) return;
    c->beat_ms = now_ms + EDGE_BEAT_MS;
    edge_client_send_packet(&c->stream);
}

/* ---- incoming ---- */

static dun_err take_state(struct edge_client *c, const struct edge_frame *f)
{
    DUN_ASSERT(f->data.len <= sizeof c->state.lagging);
    struct edge_state state = {.era_ms = f->era,
                               .keys_full = (f->flags & EDGE_FLAG_KEYS_FULL) != 0,
                               .state_full = (f->flags & EDGE_FLAG_STATE_FULL) != 0,
                               .changing = (f->flags & EDGE_FLAG_CHANGING) != 0,
                               .groups_done = (uint16_t)f->count,
                               .heard = (uint8_t)f->heard,
                               .spare = (uint8_t)f->spare - DUN_VOTERS_MAX};
    if (!edge_read_names(f->info, &state.names)) return DUN_E_MALFORMED;
    if (f->data.len != 0) memcpy(state.lagging, f->data.data, f->data.len);
    if ((f->flags & EDGE_FLAG_WATERMARKS) == 0) edge_watermark_end(c);
    c->state = state;
    c->state_ms = c->host->now_ms;
    c->clock_ms = f->time_ms;
    memset(c->behind, 0, c->host->group_count * sizeof *c->behind);
    return DUN_OK;
}

static dun_err take_clocks(struct edge_client *c, const struct edge_frame *f)
{
    struct mp_reader r = mp_reader(f->data);
    for (uint32_t g = 0; g < c->host->group_count; g++) {
        uint64_t behind_ms = mp_read_uint(&r);
        if (!mp_ok(&r) || behind_ms > c->clock_ms) return DUN_E_MALFORMED;
        c->behind[g].clock_ms = behind_ms;
    }
    return mp_at_end(&r) ? DUN_OK : DUN_E_MALFORMED;
}

/* The voter read its clock at some time between our packet that it echoes, and now. */
static void compare_clocks(struct edge_client *c, uint64_t voter_ms)
{
    int64_t ahead_ms = (int64_t)(voter_ms - c->host->wall_ms);
    int64_t delay_ms = (int64_t)(c->host->now_ms - c->echo_ms);
    c->skew_ms = ahead_ms > 0 ? ahead_ms : ahead_ms < -delay_ms ? ahead_ms + delay_ms : 0;
}

static void take_load(struct edge_client *c, const struct edge_frame *f)
{
    c->time_ms = f->time_ms;
    c->time_at_ms = c->host->now_ms;
    compare_clocks(c, f->time_ms);
    c->channels_lagging = f->count;
    c->cursor_bytes_max = f->bytes < EDGE_CURSORS_BYTES_MAX ? f->bytes : EDGE_CURSORS_BYTES_MAX;
    if (f->count == 0 || !dun_log_due(&c->warned_lag, c->host->now_ms, WARN_LAG_MS)) return;
    dun_log(c->host->log, DUN_LOG_WARN,
            "edge_lags voter=%s lagging=%llu channels=%zu behind_ms=%llu "
            "why=\"these channels get more than this edge or its link can take\" "
            "remedy=\"check the edge's bandwidth and processor\"",
            c->voter.name, (unsigned long long)f->count, c->channels.count,
            (unsigned long long)c->lag_ms);
}

static dun_err take_frame(struct edge_client *c, const struct edge_frame *f)
{
    c->host->work++;
    switch (f->type) {
    case EDGE_F_PART:
        if (f->id == EDGE_LANE_PAGES) c->paged_ms = c->host->now_ms;
        return DUN_OK;
    case EDGE_F_LOAD: take_load(c, f); return DUN_OK;
    case EDGE_F_WATERMARK: return edge_watermark_take(c, f);
    case EDGE_F_LAG:
    case EDGE_F_MISSED:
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
        c->bus_bytes += f->data.len;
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

dun_err edge_client_packet(struct edge_client *c, const char *from_name,
                           const struct edge_header *h, struct mp_reader *frames)
{
    DUN_ASSERT(h->kind >= EDGE_DOWN && h->kind < EDGE_KINDS);
    struct edge_frame f;
    if (h->session == EDGE_PROBE && h->origin == c->host->origin) {
        edge_voter_probed(c, from_name, h);
        return DUN_OK;
    }
    if (!c->connected || strcmp(from_name, c->voter.name) != 0 || h->origin != c->host->origin ||
        h->session != c->session)
        return DUN_E_STALE;
    bool ended = h->kind == EDGE_DOWN_ENDED || (c->serial != 0 && h->serial != c->serial);
    size_t len = (size_t)(frames->end - frames->p);
    dun_err e = ended ? DUN_E_GONE : edge_stream_take(&c->stream, h, len, c->host->now_ms);
    if (e == DUN_E_STALE) return e;
    if (e != DUN_OK) {
        if (c->serial != 0) { /* the voter is alive, but a packet was lost */
            edge_voter_restart(c);
        } else {
            edge_voter_give_up(c, "it did not take the session");
        }
        return DUN_OK;
    }
    edge_voter_heard(c, h);
    while ((e = edge_stream_read(&c->stream, frames, &f)) == DUN_OK &&
           (e = take_frame(c, &f)) == DUN_OK) {
    }
    if (e == DUN_E_MORE) {
        if (!c->voter_ready) edge_voter_watch(c); /* a stopping voter is left at once */
        return DUN_OK;
    }
    edge_voter_give_up(c, "its packets are malformed");
    return e;
}

/* ---- for the node ---- */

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

uint64_t edge_client_trip_ms(const struct edge_client *c)
{
    return c->trip_ms;
}

bool edge_client_is_loaded(const struct edge_client *c)
{
    return c->connected && c->resumed && c->unloaded == 0 && dun_list_empty(&c->wanted) &&
           dun_list_empty(&c->unasked) && c->requests.count == c->syncs_asked;
}

void edge_client_health(const struct edge_client *c, struct edge_health *out)
{
    out->contact = edge_client_has_contact(c);
    out->voter_unready = out->contact && !c->voter_ready;
    out->ready = c->ready;
    out->lags = out->contact && 2 * c->channels_lagging > c->channels.count;
    out->skew_ms = c->skew_ms;
    out->state = c->state;
    out->from_other = out->contact && c->source == EDGE_SOURCE_VOTER;
}

void edge_client_status(const struct edge_client *c, struct edge_status *out)
{
    uint64_t silent_ms = c->ready_ms == 0 ? 0 : c->host->now_ms - c->ready_ms;
    if (edge_client_has_contact(c)) {
        memcpy(out->voter, c->voter.name, sizeof out->voter);
        silent_ms = c->host->now_ms - c->echo_ms;
    }
    if (c->source == EDGE_SOURCE_VOTER)
        out->behind_ms =
            c->lag_ms + (silent_ms > 2 * (uint64_t)EDGE_BEAT_MS ? silent_ms : c->trip_ms);
    /* The voter knows nothing of the channels that have yet to be named. */
    if (c->connected && !c->resumed && out->behind_ms < c->host->now_ms - c->begun_ms)
        out->behind_ms = c->host->now_ms - c->begun_ms;
    out->trip_ms = c->trip_ms;
    out->channels = c->channels.count;
    out->channel_bytes = c->cursor_bytes;
    out->channel_bytes_max = c->cursor_bytes_max;
    out->channels_lagging = c->channels_lagging;
    out->casts_dropped += c->casts_dropped;
    out->cache_bytes = store_cache_bytes(c->host->store);
    out->moves = c->moves;
    out->reads = c->reads;
}
