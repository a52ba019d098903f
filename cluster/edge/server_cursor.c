/* cluster/edge/server_cursor.c: where an edge is in a channel, and what it gets next.
 * A cursor follows the recent messages of its channel. Where they do not reach back to it, it reads
 * the log, and where that does not either, it jumps. */
#include "cluster/edge/server_internal.h"

#include "base/alloc.h"
#include "base/assert.h"
#include "cluster/edge/server_log.h"
#include "cluster/rules.h"
#include "store/feed_rules.h"

struct edge_cursor *edge_cursor_find(const struct edge_session *e, uint64_t id)
{
    return DUN_ITEM(dun_map_get(&e->cursors, id), struct edge_cursor, node);
}

static struct edge_log log_at(const struct edge_server *s, const struct edge_cursor *c)
{
    return edge_log_of(s->host, c->job.group, edge_topic_name(c->topic), c->epoch);
}

void edge_cursor_wake(struct edge_server *s, struct edge_cursor *c)
{
    if (!dun_list_linked(&c->job.link)) edge_session_queue(s, &c->job);
}

static void set_parked(struct edge_cursor *c, bool parked)
{
    if (c->parked == parked) return;
    DUN_ASSERT(parked || c->job.session->parked[c->job.group] != 0);
    uint32_t step = parked ? 1 : UINT32_MAX;
    c->parked = parked;
    c->job.session->parked[c->job.group] += step;
    c->job.session->parked_count += step;
}

void edge_cursor_place(struct edge_server *s, struct edge_cursor *c)
{
    DUN_ASSERT(!dun_list_linked(&c->job.link));
    set_parked(c, false);
    if (c->epoch != 0 && c->epoch == log_at(s, c).pos.epoch) c->next = edge_recent_resume(s, c);
    c->compare = true;
    c->tell_gone = c->epoch != 0;
    edge_cursor_wake(s, c);
}

dun_err edge_cursor_open(struct edge_server *s, struct edge_session *e, const struct edge_frame *f)
{
    DUN_ASSERT(f->type == EDGE_F_OPEN);
    DUN_ASSERT(f->channel.len != 0 && f->channel.len <= DUN_CHANNEL_MAX);
    uint64_t cost = EDGE_CURSOR_BYTES + f->channel.len;
    if (edge_cursor_find(e, f->id) != NULL || e->cursor_bytes + cost > EDGE_CURSORS_BYTES_MAX)
        return DUN_E_MALFORMED;
    struct edge_topic *t = edge_topic_get(s, f->channel);
    struct edge_cursor *c = dun_malloc(sizeof *c);
    *c = (struct edge_cursor){.job = {.session = e, .group = t->group, .type = EDGE_JOB_CURSOR},
                              .topic = t,
                              .epoch = f->epoch,
                              .seq = f->seq,
                              .op = f->op};
    dun_map_insert(&e->cursors, &c->node, f->id);
    if (dun_list_empty(&t->cursors)) dun_list_append(&s->watched[t->group], &t->in_group);
    dun_list_append(&t->cursors, &c->in_topic);
    e->cursor_bytes += cost;
    s->cursor_bytes += cost;
    s->cursor_count++;
    struct edge_log l = log_at(s, c);
    e->fed |= l.fed;
    bool known = c->epoch == l.pos.epoch && c->seq <= l.pos.seq &&
                 c->op <= s->host->ops->applied(s->host, t->group);
    if (!rules_edge_needs_barrier(c->epoch == 0 || known)) {
        edge_cursor_place(s, c);
    } else {
        set_parked(c, true);
        edge_barrier_wait(s, &c->job);
    }
    return DUN_OK;
}

void edge_cursor_close(struct edge_server *s, struct edge_cursor *c)
{
    struct edge_session *e = c->job.session;
    uint64_t cost = EDGE_CURSOR_BYTES + (uint64_t)c->topic->name_len;
    DUN_ASSERT(e->cursor_bytes >= cost && s->cursor_bytes >= e->cursor_bytes);
    set_parked(c, false);
    dun_list_remove(&c->job.link);
    dun_map_remove(&e->cursors, &c->node);
    dun_list_remove(&c->in_topic);
    edge_topic_release(s, c->topic);
    e->cursor_bytes -= cost;
    s->cursor_bytes -= cost;
    s->cursor_count--;
    dun_free(c);
}

/* @op 0: not known. */
static void send_message(struct edge_server *s, struct edge_cursor *c, const struct store_msg *m,
                         uint64_t op)
{
    DUN_ASSERT(c->epoch != 0);
    DUN_ASSERT(m->seq == 0 || m->seq > c->seq);
    struct edge_frame f = edge_frame_of(EDGE_F_MESSAGE, m);
    f.id = c->node.hash;
    f.op = op;
    if (m->seq != 0) {
        f.epoch = c->epoch; /* what a new era has kept of the old one belongs to both */
        f.after = c->seq;
        c->seq = m->seq;
    }
    edge_session_write(s, c->job.session, &f);
}

/* Has a feed's channel been in another log and come back, unknown to the edge? Its seqs may adjoin
 * all the same. */
static bool missed_return(const struct edge_cursor *c, const struct edge_log *l)
{
    return c->epoch == l->pos.epoch && c->seq < l->pos.moved_seq &&
           c->moved_seq < l->pos.moved_seq && !DUN_MUTATE(MUTATION_RETURN_UNTOLD);
}

static void jump(struct edge_server *s, struct edge_cursor *c, const struct edge_log *l,
                 uint64_t epoch, uint64_t seq)
{
    DUN_ASSERT(epoch != 0);
    DUN_ASSERT(epoch != c->epoch || seq > c->seq || missed_return(c, l));
    bool waits = c->next != NULL && c->next->op != 0;
    struct edge_frame f = {.type = EDGE_F_POSITION,
                           .id = c->node.hash,
                           .epoch = epoch,
                           .seq = seq,
                           .op = waits ? c->next->op - 1 : s->host->ops->applied(s->host, l->group),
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
    c->epoch = epoch;
    c->seq = seq;
    c->moved_seq = f.era == 0 ? f.last : 0;
    c->tell_gone |= f.floor > seq;
    edge_session_write(s, c->job.session, &f);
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
static bool send_logged(struct edge_server *s, struct edge_cursor *c, const struct edge_log *l,
                        uint64_t last)
{
    struct store_msg *msgs[EDGE_LOG_BATCH];
    uint64_t before = c->seq;
    uint32_t count = l->pos.epoch == c->epoch ? edge_log_after(l, c->seq, msgs, EDGE_LOG_BATCH) : 0;
    for (uint32_t i = 0; i < count; i++) {
        if (msgs[i]->seq <= last && edge_stream_room(&c->job.session->stream))
            send_message(s, c, msgs[i], 0);
        store_msg_unref(msgs[i]);
    }
    return c->seq != before;
}

/* One step towards the next recent message with a seq, or else the end of the log. false: the
 * cursor is there. */
static bool close_in(struct edge_server *s, struct edge_cursor *c)
{
    struct edge_log l = log_at(s, c);
    const struct edge_recent *r = c->next;
    /* A feed's channel may have left the log of a recent message. The edge is not sent there. */
    bool elsewhere = l.fed && r != NULL && r->msg->epoch != l.pos.epoch;
    c->unsure = elsewhere || l.pos.epoch == 0;
    if (elsewhere && !DUN_MUTATE(MUTATION_RELAY_OLD_LOG)) {
        c->next = edge_recent_after(r);
        return true;
    }
    while (r != NULL && (r->msg->seq == 0 || has_had(c, r->msg)))
        r = edge_recent_after(r);
    uint64_t epoch = r != NULL ? r->msg->epoch : l.pos.epoch;
    uint64_t last = r != NULL ? r->msg->prev_seq : l.pos.seq;
    uint64_t floor = epoch == l.pos.epoch && edge_log_floor(&l) < last ? edge_log_floor(&l) : last;
    if (epoch == 0) return false; /* a resync comes when the log is known */
    if (epoch != c->epoch) {
        /* The peers' own channels are small, and an edge needs all of them. */
        jump(s, c, &l, epoch, c->topic->name[0] == '~' ? floor : last);
        return true;
    }
    if (missed_return(c, &l)) {
        jump(s, c, &l, epoch, c->seq);
        return true;
    }
    if (last <= c->seq) return false;
    if (send_logged(s, c, &l, last)) return true;
    if (floor <= c->seq && r == NULL) return false; /* a feed was read past other channels */
    jump(s, c, &l, epoch, floor > c->seq ? floor : last);
    return true;
}

static void send_gone(struct edge_server *s, struct edge_cursor *c)
{
    struct edge_log l = log_at(s, c);
    struct edge_frame f = {.type = EDGE_F_GONE,
                           .id = c->node.hash,
                           .floor = edge_log_floor(&l),
                           .flags = edge_log_flags(&l)};
    if (l.pos.epoch != c->epoch) return;
    c->tell_gone = f.floor > c->seq && c->next != NULL;
    if (f.floor != 0) edge_session_write(s, c->job.session, &f);
}

bool edge_cursor_send(struct edge_server *s, struct edge_cursor *c)
{
    DUN_ASSERT(!c->parked);
    DUN_ASSERT(c->next == NULL || c->next->topic == c->topic);
    const struct edge_session *e = c->job.session;
    for (;;) {
        const struct edge_recent *r = c->next;
        if (!edge_stream_room(&e->stream)) return false;
        if (r != NULL && has_had(c, r->msg)) {
            c->next = edge_recent_after(r);
            continue;
        }
        bool follows = r == NULL || comes_next(c, r->msg);
        if ((c->compare || c->unsure || !follows) && close_in(s, c)) continue;
        if (r == NULL) c->compare = false; /* until then the end of the log was not compared */
        if (r == NULL || r->number > e->goal) break;
        if (c->epoch != 0) send_message(s, c, r->msg, r->op);
        c->next = edge_recent_after(r);
    }
    if (c->tell_gone) send_gone(s, c);
    return true;
}
