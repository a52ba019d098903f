/* cluster/edge/client_voter.c: when an edge leaves its voter, and whether the edge is ready.
 * While its voter is late or unready, the edge probes the others. A reply proves that a move will
 * help, and that the outage is not the edge's own. It also opens the connections beforehand. */
#include "cluster/edge/client_internal.h"

#include "cluster/rules.h"

#include <stdio.h>

enum {
    /* These times grow by round trips, of at most TRIP_MS_MAX each. */
    LATE_MS = 3 * EDGE_BEAT_MS,
    SILENT_MS = 1200,
    ALL_SILENT_MS = 5000,
    READY_MS = 1800, /* without an answer from a ready voter; on a near link, under 2 s in all */
    READY_MS_MAX = 6000,
    CUT_OFF_MS = 3000, /* if not even a probe is answered, however far the voters are */
    TRIP_MS_MAX = 1200,
    DIAL_TRIPS = 5, /* each side dials, greets, and sends a packet */
    FAR_MS = 40,    /* from this round trip on, probes keep the next voter's connections open */
    REST_MS = 100,  /* between sessions that get no answer */
    LOOK_MS = 1000,
    PROBED_MS = 3 * LOOK_MS, /* the connections of a probe stay open for so long */
    /* A better voter must be ready for so long, and so have all recent messages. Its edges then
     * return one by one, within as long again. */
    RETURN_MS = 11000,
    MANY_CHANNELS = 5000,
};

enum voter_filter { ANY_VOTER = 0, OTHER_VOTER = 1, PROVEN_VOTER = 2 };

static uint32_t list_voters(struct edge_client *c, unsigned filter,
                            struct edge_candidate out[DUN_REPLICAS_MAX])
{
    uint32_t all = c->host->ops->voters(c->host, out, DUN_REPLICAS_MAX), count = 0;
    for (uint32_t i = 0; i < all; i++) {
        const char *name = out[i].peer.name;
        if ((filter & OTHER_VOTER) != 0 && strcmp(name, c->voter.name) == 0) continue;
        if ((filter & PROVEN_VOTER) != 0 &&
            !edge_choice_is_proven(&c->choice, name, c->host->now_ms))
            continue;
        out[count++] = out[i];
    }
    return count;
}

/* Returns false if there is none. */
static bool best_voter(struct edge_client *c, unsigned filter, struct edge_candidate *out)
{
    struct edge_candidate voters[DUN_REPLICAS_MAX];
    uint32_t count = list_voters(c, filter, voters);
    const struct edge_candidate *best =
        edge_choice_best(&c->choice, c->host->name, voters, count, c->host->now_ms);
    if (best != NULL) *out = *best;
    return best != NULL;
}

static void set_trip(struct edge_client *c, uint64_t ms)
{
    c->trip_ms = ms < TRIP_MS_MAX ? ms : TRIP_MS_MAX;
}

/* ---- from one session to the next ---- */

static void end_session(struct edge_client *c)
{
    DUN_ASSERT(c->connected);
    c->connected = false;
    c->casts_dropped += edge_stream_cast_count(&c->stream);
    edge_stream_deinit(&c->stream);
    dun_list_splice(&c->opened, &c->unopened);
    dun_list_splice(&c->unopened, &c->opened);
    dun_list_splice(&c->wanted, &c->opened_own);
    edge_reads_rewind(c);
    edge_watermark_rewind(c);
}

static void begin_session(struct edge_client *c, const struct edge_peer *voter)
{
    DUN_ASSERT(!c->connected && c->source != EDGE_SOURCE_NONE);
    DUN_ASSERT(dun_list_empty(&c->opened) && c->requests.count == 0);
    DUN_ASSERT(edge_stream_written(&c->stream) == 0);
    uint64_t now_ms = c->host->now_ms;
    c->moves += c->session != 0;
    c->session++;
    c->voter = *voter;
    c->connected = true;
    c->stream.send = edge_client_send_packet;
    c->resumed = c->voter_ready = false;
    c->serial = c->better_ms = c->lag_ms = c->channels_lagging = 0;
    c->bulk_end = c->split_end = 0;
    c->resume = (struct edge_resume){.bytes = EDGE_ACK_BYTES};
    c->bulk_turn = 0;
    c->begun_ms = c->echo_ms = c->alive_ms = now_ms;
    c->beat_ms = now_ms + EDGE_BEAT_MS;
}

void edge_voter_restart(struct edge_client *c)
{
    end_session(c);
    begin_session(c, &c->voter);
}

/* Each side has a connection of its own to close. */
static void say_bye(struct edge_client *c, const struct edge_peer *voter)
{
    struct edge_header bye = edge_client_header(c);
    bye.kind = EDGE_UP_BYE;
    c->host->ops->send(c->host, voter, &bye, dun_slice("", 0));
    c->host->ops->hang_up(c->host, voter);
}

static void leave_voter(struct edge_client *c)
{
    if (!c->connected) return;
    say_bye(c, &c->voter);
    end_session(c);
}

static void connect_source(struct edge_client *c)
{
    struct edge_candidate voter = {0};
    if (c->connected || c->source == EDGE_SOURCE_NONE) return;
    bool rests = c->session != 0 && c->serial == 0 && c->host->now_ms - c->begun_ms < REST_MS;
    if (c->source == EDGE_SOURCE_SELF) {
        (void)snprintf(voter.peer.name, sizeof voter.peer.name, "%s", c->host->name);
    } else if (best_voter(c, PROVEN_VOTER, &voter)) {
        rests = false;
    } else if (best_voter(c, ANY_VOTER, &voter)) {
        rests = rests && edge_choice_avoids(&c->choice, voter.peer.name, c->host->now_ms);
    } else {
        return;
    }
    if (rests) return;
    if (voter.trip_ms != 0) set_trip(c, voter.trip_ms);
    begin_session(c, &voter.peer);
}

void edge_client_use(struct edge_client *c, enum edge_source source)
{
    if (source == c->source) return;
    leave_voter(c);
    c->source = source;
    connect_source(c);
}

void edge_client_unheard_since(struct edge_client *c, uint64_t ms)
{
    if (ms < c->ready_ms) c->ready_ms = ms;
}

static void move_on(struct edge_client *c, bool blames, const char *why)
{
    leave_voter(c);
    if (blames || !RULE(EDGE_FORGIVES))
        edge_choice_failed(&c->choice, c->voter.name, c->host->now_ms);
    else
        edge_choice_left(&c->choice, c->voter.name, c->host->now_ms);
    if (c->serial != 0 || dun_log_due(&c->warned, c->host->now_ms, RETURN_MS))
        dun_log(c->host->log, DUN_LOG_INFO, "voter_left voter=%s why=\"%s\"", c->voter.name, why);
    connect_source(c);
}

void edge_voter_give_up(struct edge_client *c, const char *why)
{
    move_on(c, c->voter_ready, why);
}

void edge_client_link_lost(struct edge_client *c, const char *addr)
{
    if (c->connected && strcmp(addr, c->voter.addr) == 0)
        edge_voter_give_up(c, "the connection broke");
}

/* ---- watching the voters ---- */

static void note_probe(struct edge_client *c, const struct edge_peer *to)
{
    struct edge_probed *place = c->probed; /* that of this voter, or else the oldest */
    for (struct edge_probed *p = c->probed; p < c->probed + DUN_VOTERS_MAX; p++) {
        bool same = strcmp(p->voter.name, to->name) == 0;
        if (same || p->at_ms < place->at_ms) place = p;
        if (same) break;
    }
    *place = (struct edge_probed){*to, c->host->now_ms};
}

/* Otherwise one slow moment would leave every edge connected to every voter. */
static void close_probed(struct edge_client *c)
{
    for (struct edge_probed *p = c->probed; p < c->probed + DUN_VOTERS_MAX; p++) {
        if (p->at_ms == 0 || c->host->now_ms - p->at_ms < PROBED_MS) continue;
        if (strcmp(p->voter.addr, c->voter.addr) != 0) say_bye(c, &p->voter);
        p->at_ms = 0;
    }
}

static void send_probe(struct edge_client *c, const struct edge_peer *to)
{
    note_probe(c, to);
    struct edge_header h = edge_client_header(c);
    h.session = EDGE_PROBE;
    h.offset = 1;
    c->host->ops->send(c->host, to, &h, dun_slice("", 0));
}

static void probe_others(struct edge_client *c)
{
    struct edge_candidate voters[DUN_REPLICAS_MAX];
    if (c->host->now_ms < c->probe_ms) return;
    c->probe_ms = c->host->now_ms + EDGE_BEAT_MS / 2;
    for (uint32_t i = list_voters(c, OTHER_VOTER, voters); i-- > 0;)
        send_probe(c, &voters[i].peer);
}

void edge_voter_probed(struct edge_client *c, const char *name, const struct edge_header *h)
{
    struct edge_candidate voters[DUN_REPLICAS_MAX];
    for (uint32_t i = list_voters(c, ANY_VOTER, voters); i-- > 0;)
        if (strcmp(voters[i].peer.name, name) == 0)
            edge_choice_probed(&c->choice, name, h->kind == EDGE_DOWN, c->host->now_ms);
    if (h->kind == EDGE_DOWN) c->answered_ms = c->host->now_ms;
    edge_voter_watch(c);
}

/* Returns true if the voter has given no sign of life for @ms, beyond what the link needs. */
static bool is_silent_for(const struct edge_client *c, uint64_t ms)
{
    return edge_host_waited(c->host, c->alive_ms,
                            ms + (c->serial == 0 ? DIAL_TRIPS : 1) * c->trip_ms);
}

/* If no other voter replies either, all may be busy. To dial again and open many channels would
 * make that worse. */
static uint64_t patience_ms(const struct edge_client *c, bool has_other)
{
    if (has_other) return c->serial == 0 ? LATE_MS : SILENT_MS;
    return c->channels.count >= MANY_CHANNELS ? ALL_SILENT_MS : SILENT_MS;
}

/* On a starved host, the voters are briefly unready in turn, and each move adds to their work. */
static bool bears_with_voter(const struct edge_client *c)
{
    uint64_t since_ms = c->ready_ms > c->begun_ms ? c->ready_ms : c->begun_ms;
    return edge_host_is_starved(c->host) && !edge_host_waited(c->host, since_ms, SILENT_MS);
}

/* An unready voter still passes on what it commits, so we stay unless another one is ready. */
void edge_voter_watch(struct edge_client *c)
{
    struct edge_candidate other;
    if (!c->connected || c->source != EDGE_SOURCE_VOTER) return;
    bool unready = c->serial != 0 && !c->voter_ready;
    if (!unready && !is_silent_for(c, c->serial == 0 ? EDGE_BEAT_MS : LATE_MS)) return;
    bool has_other = best_voter(c, OTHER_VOTER | PROVEN_VOTER, &other);
    if (is_silent_for(c, patience_ms(c, has_other)))
        move_on(c, has_other, "it does not answer");
    else if (unready && has_other && !bears_with_voter(c))
        move_on(c, false, "it is not ready");
    else
        probe_others(c);
}

/* Otherwise a rolling restart would leave all edges with the voters that restarted first. */
static void return_to_best(struct edge_client *c)
{
    uint64_t now_ms = c->host->now_ms;
    struct edge_candidate best;
    if (!best_voter(c, ANY_VOTER, &best) || strcmp(best.peer.name, c->voter.name) == 0 ||
        edge_choice_avoids(&c->choice, best.peer.name, now_ms)) {
        c->better_ms = 0;
    } else if (c->better_ms == 0) {
        c->better_ms = now_ms + dun_prng_range(c->host->prng, RETURN_MS, 2 * (uint64_t)RETURN_MS);
    } else if (now_ms + LOOK_MS >= c->better_ms) {
        /* A move would throw away the pages, parts and bus messages that are under way. */
        bool calm = c->bus_bytes < EDGE_WINDOW_MIN && c->pages_begun == 0 && c->lag_ms < LOOK_MS &&
                    !edge_stream_has_casts(&c->stream) &&
                    !edge_stream_is_splitting(&c->stream, EDGE_LANE_LARGE);
        if (calm && now_ms >= c->better_ms &&
            edge_choice_is_proven(&c->choice, best.peer.name, now_ms))
            leave_voter(c);
        else
            send_probe(c, &best.peer);
    }
}

/* Returns when the voter was last known to hear us, as far as @h shows it. */
static uint64_t sign_of_life_ms(const struct edge_client *c, const struct edge_header *h)
{
    uint64_t now_ms = c->host->now_ms;
    /* A packet that has waited through our own pause says nothing about the present. */
    bool stale = h->time_ms < c->host->paused_ms && now_ms - c->host->paused_ms < EDGE_BEAT_MS;
    if (stale || !RULE(EDGE_COUNTS_ANY_PACKET)) return h->time_ms;
    return h->unheard_ms < now_ms ? now_ms - h->unheard_ms : 0;
}

void edge_voter_heard(struct edge_client *c, const struct edge_header *h)
{
    uint64_t now_ms = c->host->now_ms, alive_ms = sign_of_life_ms(c, h);
    bool first = c->serial == 0;
    if (first && c->source == EDGE_SOURCE_VOTER)
        dun_log(c->host->log, DUN_LOG_INFO, "voter_chosen voter=%s channels=%zu", c->voter.name,
                c->channels.count);
    c->serial = h->serial;
    c->voter_ready = h->kind == EDGE_DOWN || c->source == EDGE_SOURCE_SELF;
    c->lag_ms = h->lag_ms;
    if (h->time_ms > now_ms || h->time_ms < c->echo_ms) return;
    if (first || h->time_ms > c->echo_ms) {
        uint64_t ms = now_ms - (h->time_ms > c->host->paused_ms ? h->time_ms : c->host->paused_ms);
        set_trip(c, ms > h->unheard_ms ? ms - h->unheard_ms : 0);
    }
    c->echo_ms = h->time_ms;
    if (alive_ms > c->alive_ms) c->alive_ms = alive_ms;
    if (!c->voter_ready) return;
    c->heard_ready = true;
    c->ready_ms = c->alive_ms;
}

/* Publishes should wait while we go from one voter to the next, on a slow link too. */
static uint64_t stays_ready_ms(const struct edge_client *c)
{
    if (edge_client_has_contact(c) && !c->voter_ready && !edge_host_is_starved(c->host))
        return 2 * (uint64_t)EDGE_BEAT_MS + DIAL_TRIPS * c->trip_ms; /* the time for a probe */
    uint64_t move_ms = SILENT_MS + EDGE_BEAT_MS + DIAL_TRIPS * c->trip_ms;
    return move_ms < READY_MS ? READY_MS : move_ms < READY_MS_MAX ? move_ms : READY_MS_MAX;
}

static bool is_cut_off(const struct edge_client *c)
{
    return edge_host_passed(c->host, c->ready_ms, CUT_OFF_MS) &&
           edge_host_passed(c->host, c->answered_ms, CUT_OFF_MS);
}

void edge_voter_tick(struct edge_client *c)
{
    struct edge_candidate standby;
    edge_voter_watch(c);
    if (edge_client_has_contact(c) && c->source == EDGE_SOURCE_VOTER &&
        c->host->now_ms >= c->look_ms) {
        c->look_ms = c->host->now_ms + LOOK_MS;
        if (c->trip_ms >= FAR_MS && best_voter(c, OTHER_VOTER, &standby))
            send_probe(c, &standby.peer);
        close_probed(c);
        return_to_best(c);
        c->bus_bytes = 0;
    }
    connect_source(c);
    c->ready |= c->heard_ready;
    c->heard_ready = false;
    if (edge_host_passed(c->host, c->ready_ms, stays_ready_ms(c)) || is_cut_off(c))
        c->ready = false;
}
