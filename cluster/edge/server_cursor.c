/* cluster/edge/server_cursor.c: where an edge is in a channel, and what it gets next.
 * A cursor follows the recent messages of its channel. Where they do not reach back to it, it reads
 * the log, and where that does not either, it jumps. */
#include "cluster/edge/server_internal.h"

#include "base/alloc.h"
#include "base/assert.h"
#include "cluster/edge/server_log.h"
#include "cluster/rules.h"
#include "store/feed_rules.h"

/* One turn of a cursor on the link. */
struct turn {
    struct edge_cursor *cursor;
    enum edge_lane lane;
    uint64_t written_max; /* the turn ends at this offset of the stream */
    bool too_large;       /* the next message has to wait for EDGE_LANE_LARGE */
};

static struct edge_log log_at(const struct edge_cursor *c)
{
    return edge_log_of(c->job.session->server->host, c->job.group, edge_topic_name(c->topic),
                       c->epoch);
}

void edge_cursor_place(struct edge_cursor *c)
{
    DUN_ASSERT(!dun_list_linked(&c->job.link) && c->next == NULL);
    c->parked = false;
    c->seeking = c->epoch != 0 && c->epoch == log_at(c).pos.epoch;
    if (c->seeking) (void)edge_holds_ask(c->job.session->server, c->topic);
    c->compare = true;
    c->tell_gone = c->epoch != 0;
    edge_cursor_set_busy(c);
    edge_job_queue(&c->job, EDGE_LANE_FRESH);
}

/* The log of a pattern gets messages only while it is open. */
static void open_log(struct log_source *source, struct dun_slice name)
{
    if (source != NULL && source->ops->open != NULL) (void)source->ops->open(source, name, 0);
}

static void close_log(struct log_source *source, struct dun_slice name)
{
    if (source != NULL && source->ops->close != NULL) source->ops->close(source, name, 0);
}

dun_err edge_cursor_open(struct edge_session *e, const struct edge_frame *f)
{
    struct edge_server *s = e->server;
    DUN_ASSERT(f->type == EDGE_F_OPEN);
    DUN_ASSERT(f->channel.len != 0 && f->channel.len <= DUN_CHANNEL_MAX);
    uint64_t cost = EDGE_CURSOR_BYTES + f->channel.len;
    if (edge_cursor_find(e, f->id) != NULL || e->cursor_bytes + cost > EDGE_CURSORS_BYTES_MAX)
        return DUN_E_MALFORMED;
    struct edge_topic *t = edge_topic_get(s, f->channel);
    edge_topic_resync(s, t);
    struct edge_cursor *c = dun_malloc(sizeof *c);
    *c = (struct edge_cursor){.job = {.session = e, .group = t->group, .type = EDGE_JOB_CURSOR},
                              .topic = t,
                              .epoch = f->epoch,
                              .seq = f->seq,
                              .op = f->op};
    dun_map_insert(&e->cursors, &c->node, f->id);
    if (dun_list_empty(&t->cursors)) {
        dun_list_append(&s->watched[t->group], &t->in_group);
        t->lap = s->holds[t->group].lap;
        open_log(&s->trees.log, f->channel);
        open_log(s->host->feeds, f->channel);
    }
    dun_list_append(&t->cursors, &c->in_topic);
    e->cursor_bytes += cost;
    s->cursor_bytes += cost;
    s->cursor_count++;
    s->work_credit += EDGE_TURN_WORK; /* or busy channels would queue behind the idle ones */
    struct edge_log l = log_at(c);
    e->fed |= l.fed;
    c->in_tree = l.source == &s->trees.log;
    e->fences[t->group].has_tree |= c->in_tree;
    bool reached = c->seq <= l.pos.seq && c->op <= s->host->ops->applied(s->host, t->group);
    /* A barrier needs a majority, and says nothing of how far a feed has been read. */
    bool known = c->epoch == l.pos.epoch && (reached || l.fed);
    if (c->epoch == 0 || known || !RULE(EDGE_NEEDS_BARRIER)) {
        edge_cursor_place(c);
    } else {
        c->parked = true;
        edge_cursor_set_busy(c);
        edge_barrier_wait(&c->job);
    }
    edge_watermarks_open(c);
    return DUN_OK;
}

void edge_cursor_close(struct edge_cursor *c)
{
    struct edge_session *e = c->job.session;
    uint64_t cost = EDGE_CURSOR_BYTES + (uint64_t)c->topic->name_len;
    DUN_ASSERT(e->cursor_bytes >= cost);
    if (c->busy) edge_cursor_reached(c, UINT64_MAX);
    edge_watermarks_close(c);
    dun_list_remove(&c->job.link);
    dun_map_remove(&e->cursors, &c->node);
    dun_list_remove(&c->in_topic);
    if (dun_list_empty(&c->topic->cursors)) {
        close_log(&e->server->trees.log, edge_topic_name(c->topic));
        close_log(e->server->host->feeds, edge_topic_name(c->topic));
    }
    edge_topic_release(e->server, c->topic);
    dun_free(c);
    e->cursor_bytes -= cost;
    if (e->ended) return;
    e->server->cursor_bytes -= cost;
    e->server->cursor_count--;
}

/* ---- sending ---- */

static bool turn_goes_on(const struct turn *t)
{
    const struct edge_session *e = t->cursor->job.session;
    return !t->too_large && edge_stream_written(&e->stream) < t->written_max &&
           edge_stream_room(&e->stream, 0);
}

/* @op 0: not known. Returns false if the message has to wait for another turn. */
static bool send_message(struct turn *t, const struct store_msg *m, uint64_t op)
{
    struct edge_cursor *c = t->cursor;
    struct edge_session *e = c->job.session;
    DUN_ASSERT(c->epoch != 0);
    DUN_ASSERT(m->seq == 0 || m->seq > c->seq);
    if (!turn_goes_on(t)) return false;
    if (edge_stream_must_split(&e->stream, store_msg_payload_bytes(m))) {
        /* A cursor that has just had a message split goes behind the others. */
        t->too_large = t->lane != EDGE_LANE_LARGE || e->split_cursor == c->node.hash;
        if (t->too_large) return false;
        e->split_cursor = c->node.hash;
        e->split_seq = c->seq;
    }
    struct edge_frame f = edge_frame_of(EDGE_F_MESSAGE, m);
    f.id = c->node.hash;
    f.op = op;
    if (op > c->op) c->op = op;
    if (m->seq != 0) {
        f.epoch = c->epoch; /* what a new era has kept of the old one belongs to both */
        f.after = c->seq;
        c->seq = m->seq;
    }
    edge_stream_write_in(&e->stream, t->lane, &f);
    return true;
}

/* Has a feed's channel been in another log and come back, unknown to the edge? Its seqs may adjoin
 * all the same. */
static bool missed_return(const struct edge_cursor *c, const struct edge_log *l)
{
    return c->epoch == l->pos.epoch && c->seq < l->pos.moved_seq &&
           c->moved_seq < l->pos.moved_seq && RULE(EDGE_HEARS_OF_RETURN);
}

static void jump(struct edge_cursor *c, const struct edge_log *l, uint64_t epoch, uint64_t seq)
{
    const struct edge_host *host = l->host;
    DUN_ASSERT(epoch != 0);
    DUN_ASSERT(epoch != c->epoch || seq > c->seq || missed_return(c, l));
    bool waits = c->next != NULL && c->next->op != 0;
    struct edge_frame f = {.type = EDGE_F_POSITION,
                           .id = c->node.hash,
                           .epoch = epoch,
                           .seq = seq,
                           .op = waits ? c->next->op - 1 : host->ops->applied(host, l->group),
                           .floor = epoch == l->pos.epoch ? edge_log_floor(l) : seq,
                           .flags = edge_log_flags(l)};
    if (epoch == l->pos.epoch && l->pos.guess_epoch != 0) {
        f.last = l->pos.stray_seq;
        f.era = l->pos.guess_epoch;
        f.after = l->pos.guess_from;
    } else if (epoch == l->pos.epoch) {
        f.last = l->pos.moved_seq;
    }
    if (epoch == l->pos.epoch && l->pos.end_seq > seq) {
        f.flags |= EDGE_FLAG_UNREAD;
        f.op = l->pos.end_seq;
    }
    if (c->epoch != epoch) {
        (void)edge_holds_ask(c->job.session->server, c->topic);
        if (!l->fed) c->op = f.op;
    }
    c->epoch = epoch;
    c->seq = seq;
    c->moved_seq = f.era == 0 ? f.last : 0;
    if (f.floor > seq) c->tell_gone = true;
    edge_reads_outdate(c);
    edge_session_write(c->job.session, &f);
}

static bool has_had(const struct edge_cursor *c, const struct store_msg *m)
{
    return m->seq != 0 && m->epoch == c->epoch && m->seq <= c->seq;
}

static bool comes_next(const struct edge_cursor *c, const struct store_msg *m)
{
    if (m->seq == 0) return c->epoch != 0;
    /* A cursor that has seen every message knows better than a feed's guess. */
    return m->epoch == c->epoch && (m->prev_seq <= c->seq || (m->prev_guessed && !c->compare));
}

/* Sends messages of the log up to @last. false: it does not have the next one. */
static bool send_logged(struct turn *t, const struct edge_log *l, uint64_t last)
{
    const struct edge_cursor *c = t->cursor;
    struct store_msg *msgs[EDGE_LOG_BATCH];
    uint32_t count = l->pos.epoch == c->epoch ? edge_log_after(l, c->seq, msgs, EDGE_LOG_BATCH) : 0;
    bool has_next = count != 0 && msgs[0]->seq <= last, sending = true;
    c->job.session->server->host->work += count;
    for (uint32_t i = 0; i < count; i++) {
        sending = sending && msgs[i]->seq <= last && send_message(t, msgs[i], 0);
        store_msg_unref(msgs[i]);
    }
    return has_next;
}

/* Takes one step of the search for the next recent message with a seq that the edge lacks. Returns
 * true when the search has ended; *@found is then that message, or NULL. */
static bool search_numbered(struct edge_cursor *c, const struct edge_recent **found)
{
    if (c->searched == NULL) c->searched = c->next;
    const struct edge_recent *r = *found = c->searched;
    if (r == NULL || (r->msg->seq != 0 && !has_had(c, r->msg))) return true;
    *found = NULL;
    if (edge_recent_after(r) == NULL) return true;
    c->searched = edge_recent_after(r);
    return false;
}

/* One step towards the next recent message with a seq, or else the end of the log. false: the
 * cursor is there. */
static bool close_in(struct turn *t)
{
    struct edge_cursor *c = t->cursor;
    const struct edge_recent *r;
    if (!search_numbered(c, &r)) return true;
    struct edge_log l = log_at(c);
    /* A feed's channel may have left the log of a recent message. The edge is not sent there. */
    bool elsewhere = l.fed && c->next != NULL && c->next->msg->epoch != l.pos.epoch;
    c->unsure = elsewhere || l.pos.epoch == 0;
    if (elsewhere && RULE(RELAY_FOLLOWS_KEY)) {
        edge_recent_pass(c);
        return true;
    }
    uint64_t epoch = r != NULL ? r->msg->epoch : l.pos.epoch;
    uint64_t last = r != NULL ? r->msg->prev_seq : l.pos.seq;
    uint64_t floor = epoch == l.pos.epoch && edge_log_floor(&l) < last ? edge_log_floor(&l) : last;
    if (epoch == 0) return false; /* a resync comes when the log is known */
    if (epoch != c->epoch) {
        /* The peers' own channels are small, and an edge needs all of them. */
        jump(c, &l, epoch, c->topic->name[0] == '~' ? floor : last);
        return true;
    }
    if (missed_return(c, &l)) {
        jump(c, &l, epoch, c->seq);
        return true;
    }
    if (last <= c->seq) return false;
    if (send_logged(t, &l, last)) return true;
    if (floor <= c->seq && r == NULL) return false; /* a sparse log has passed other channels */
    jump(c, &l, epoch, floor > c->seq ? floor : last);
    return true;
}

static void send_gone(struct edge_cursor *c)
{
    struct edge_log l = log_at(c);
    struct edge_frame f = {.type = EDGE_F_GONE,
                           .id = c->node.hash,
                           .floor = edge_log_floor(&l),
                           .flags = edge_log_flags(&l)};
    if (l.pos.epoch != c->epoch) return;
    c->tell_gone = f.floor > c->seq && c->next != NULL;
    if (f.floor == 0) return;
    edge_reads_outdate(c);
    edge_session_write(c->job.session, &f);
}

static void send_missed(struct edge_cursor *c)
{
    struct edge_frame f = {.type = EDGE_F_MISSED, .id = c->node.hash, .op = c->op};
    c->tell_missed = false;
    edge_session_write(c->job.session, &f);
}

/* Returns true if only the log can say what the edge needs before c->next. */
static bool needs_log(const struct edge_cursor *c)
{
    return c->compare || c->unsure || (c->next != NULL && !comes_next(c, c->next->msg));
}

/* Returns what the cursor has reached, for edge_cursor_reached(); 0 if that is not known. */
static uint64_t send_backlog(struct turn *t)
{
    struct edge_cursor *c = t->cursor;
    struct edge_server *s = c->job.session->server;
    uint64_t reached = 0;
    do {
        const struct edge_recent *r = c->next;
        if (c->seeking) {
            edge_recent_seek(s, c);
            edge_cursor_find_skipped(s, c);
        } else if (c->tell_missed) {
            send_missed(c);
        } else if (r != NULL && has_had(c, r->msg)) {
            edge_recent_pass(c);
        } else if (!needs_log(c) || !close_in(t)) {
            if (r == NULL) return UINT64_MAX;
            reached = r->number - 1;
            c->due_ms = r->at_ms;
            if (c->epoch != 0 && !send_message(t, r->msg, r->op)) break;
            edge_recent_pass(c);
            if (!c->compare) reached = r->number;
        }
    } while (++s->host->work < s->work_max && turn_goes_on(t));
    /* A cursor that has sent its last message must not queue again just to find that out. */
    bool at_end = c->next == NULL && !c->seeking && !c->tell_missed &&
                  !edge_stream_is_splitting(&c->job.session->stream, t->lane);
    t->written_max = 0;
    return at_end && (!needs_log(c) || !close_in(t)) ? UINT64_MAX : reached;
}

void edge_cursor_turn(struct edge_cursor *c, enum edge_lane lane)
{
    DUN_ASSERT(c->busy && !c->parked);
    DUN_ASSERT(c->next == NULL || c->next->topic == c->topic);
    struct edge_session *e = c->job.session;
    struct turn t = {c, lane, edge_stream_written(&e->stream) + edge_stream_quantum(&e->stream),
                     false};
    uint64_t reached = send_backlog(&t);
    edge_cursor_note_lag(c);
    if (c->in_tree) edge_watermarks_request(e, c->job.group);
    /* Nothing of this channel may overtake the parts, so the cursor stays first in its lane. */
    if (edge_stream_is_splitting(&e->stream, lane)) return;
    if (lane == EDGE_LANE_LARGE) e->split_cursor = 0;
    if (reached != 0 && c->tell_gone) send_gone(c);
    if (reached != 0) edge_cursor_reached(c, reached);
    edge_watermarks_after_turn(c);
    if (c->busy) {
        bool large = t.too_large || !RULE(EDGE_CURSORS_TAKE_TURNS);
        edge_job_queue(&c->job, large ? EDGE_LANE_LARGE : EDGE_LANE_BUSY);
        return;
    }
    c->compare = false; /* only now has the end of the log been compared */
    if (c->epoch == 0) dun_list_append(&e->server->unplaced, &c->job.link);
}
