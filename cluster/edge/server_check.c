/* cluster/edge/server_check.c: asserts the invariants of server.h, by their numbers there. */
#include "cluster/edge/server_internal.h"

#include "base/assert.h"
#include "store/cache.h"

enum { CURSORS = 1 << EDGE_JOB_CURSOR, READS = 1 << EDGE_JOB_READ, RESULTS = 1 << EDGE_JOB_RESULT };
enum { ANY_GROUP = DUN_GROUPS_MAX };

/* What the sessions own. The server's own lists and counters must add up to the same. */
struct sums {
    uint64_t sessions, active, cast_bytes;
    uint64_t cursors, cursor_bytes, parked, refilling;
    uint64_t outside; /* jobs that are in a list of the server, not of their session */
};

static const struct edge_cursor *cursor_of(const struct edge_job *job)
{
    DUN_ASSERT(job->type == EDGE_JOB_CURSOR);
    return DUN_CONTAINER(job, struct edge_cursor, job);
}

/* (6). Adds the jobs of @list to @counts, by their type. @types has a bit for each legal type. */
static void check_queue(const struct edge_session *e, const struct dun_list *list, uint32_t types,
                        uint64_t *counts)
{
    DUN_LIST_EACH (job, list, const struct edge_job, link) {
        DUN_ASSERT(job->session == e);
        DUN_ASSERT((types >> job->type & 1) != 0);
        DUN_ASSERT(job->type != EDGE_JOB_CURSOR ||
                   (cursor_of(job)->busy && !cursor_of(job)->parked));
        counts[job->type]++;
    }
}

/* (1), (3), (5), (7), (8). Returns how many of the cursors are in a list of jobs. */
static uint64_t check_cursors(const struct edge_session *e, struct sums *sums, uint64_t *queued)
{
    uint32_t busy[DUN_GROUPS_MAX] = {0}, left[DUN_GROUPS_MAX] = {0}, busy_count = 0, lag_count = 0;
    uint64_t bytes = 0, listed = 0;
    DUN_MAP_EACH (c, &e->cursors, const struct edge_cursor, node) {
        bool has_work = c->next != NULL || c->compare || c->parked || c->seeking ||
                        c->tell_missed || c->lags || !dun_list_empty(&c->replies);
        DUN_ASSERT(c->job.session == e && c->job.type == EDGE_JOB_CURSOR);
        DUN_ASSERT(c->job.group == c->topic->group);
        DUN_ASSERT(!has_work || c->busy);
        DUN_ASSERT(dun_list_linked(&c->job.link) == (c->busy || c->epoch == 0));
        DUN_ASSERT(c->next == NULL || c->next->topic == c->topic);
        DUN_ASSERT(c->next == NULL || !c->parked);
        DUN_ASSERT(c->searched == NULL ||
                   (c->next != NULL && c->searched->number >= c->next->number));
        check_queue(e, &c->replies, READS | RESULTS, queued);
        busy[c->job.group] += c->busy;
        left[c->job.group] += c->busy && c->fence != e->fences[c->job.group].number;
        busy_count += c->busy;
        lag_count += c->lags;
        sums->parked += c->parked;
        bytes += EDGE_CURSOR_BYTES + (uint64_t)c->topic->name_len;
        listed += dun_list_linked(&c->job.link);
    }
    for (uint32_t g = 0; g < e->server->host->group_count; g++) {
        const struct edge_fence *f = &e->fences[g];
        DUN_ASSERT(f->busy == busy[g] && f->left == left[g]);
        DUN_ASSERT(f->left != 0 || dun_list_empty(&f->covered));
        DUN_ASSERT(f->left != 0 || dun_list_empty(&f->later) || e->fences_wait);
        check_queue(e, &f->covered, RESULTS, queued);
        check_queue(e, &f->later, RESULTS, queued);
    }
    DUN_ASSERT(e->busy_count == busy_count && e->lag_count == lag_count);
    DUN_ASSERT(e->cursor_bytes == bytes);
    DUN_ASSERT(e->cursor_bytes <= EDGE_CURSORS_BYTES_MAX);
    sums->cursors += e->cursors.count;
    sums->cursor_bytes += bytes;
    return listed;
}

/* (8), (9) */
static void check_watermarks(const struct edge_session *e)
{
    const struct edge_watermarks *w = &e->watermarks;
    uint32_t busy[DUN_GROUPS_MAX] = {0}, in_heap = 0, excluded = 0, session_channels = 0;
    DUN_MAP_EACH (c, &e->cursors, const struct edge_cursor, node) {
        bool holds_back = c->covered.place != 0, counts = edge_cursor_has_watermarks(c);
        DUN_ASSERT(holds_back + c->excluded <= (c->busy && counts));
        DUN_ASSERT(!holds_back || dun_min_heap_at(&w->heap, c->covered.place - 1) == &c->covered);
        busy[c->job.group] += c->busy && c->in_tree;
        in_heap += holds_back;
        excluded += c->excluded;
        session_channels += c->asks_watermarks;
        DUN_ASSERT(!c->asks_watermarks || counts);
    }
    for (uint32_t g = 0; g < e->server->host->group_count; g++)
        DUN_ASSERT(e->fences[g].busy_in_trees == busy[g]);
    DUN_ASSERT(w->heap.count == in_heap && w->excluded == excluded);
    DUN_ASSERT(w->session_channels == session_channels);
}

/* (3), (6), (8). Returns how many of the reads are in a list of jobs. */
static uint64_t check_reads(const struct edge_session *e, struct sums *sums)
{
    const struct dun_list *lists[] = {&e->held_reads, &e->reads};
    uint64_t count = 0, refilling = 0;
    for (size_t i = 0; i < DUN_COUNT(lists); i++) {
        DUN_LIST_EACH (r, lists[i], const struct edge_read, reply.by_age) {
            const struct edge_job *job = &r->reply.job;
            DUN_ASSERT(job->session == e && job->type == EDGE_JOB_READ);
            DUN_ASSERT(r->refilling != dun_list_linked(&job->link));
            DUN_ASSERT(!r->loaded || r->from_source ||
                       job == edge_first_job(&e->lanes[EDGE_LANE_PAGES]));
            count++;
            refilling += r->refilling;
        }
    }
    DUN_ASSERT(e->read_count == count);
    DUN_ASSERT(e->read_count <= EDGE_READS_MAX);
    sums->refilling += refilling;
    return count - refilling;
}

/* (3), (8). Returns how many of the results are in a list of jobs. */
static uint64_t check_results(const struct edge_session *e)
{
    uint64_t count = 0, listed = 0;
    DUN_LIST_EACH (r, &e->results_by_age, const struct edge_reply, by_age) {
        count++;
        listed += dun_list_linked(&r->job.link);
    }
    DUN_ASSERT(e->results.count == count && count <= EDGE_RESULTS_MAX);
    return listed;
}

/* (6), also for a session that has ended. */
static void check_jobs(const struct edge_session *e, struct sums *sums)
{
    static const uint32_t types[EDGE_LANES] = {[EDGE_LANE_LARGE] = CURSORS,
                                               [EDGE_LANE_PAGES] = READS,
                                               [EDGE_LANE_FRESH] = CURSORS,
                                               [EDGE_LANE_BUSY] = CURSORS,
                                               [EDGE_LANE_READS] = READS};
    uint64_t queued[EDGE_JOB_RESULT + 1] = {0};
    uint64_t cursors = check_cursors(e, sums, queued), reads = check_reads(e, sums);
    for (size_t lane = 0; lane < EDGE_LANES; lane++)
        check_queue(e, &e->lanes[lane], types[lane], queued);
    check_queue(e, &e->results_due, RESULTS, queued);
    check_watermarks(e);
    DUN_ASSERT(queued[EDGE_JOB_CURSOR] <= cursors && queued[EDGE_JOB_READ] <= reads);
    DUN_ASSERT(queued[EDGE_JOB_RESULT] == check_results(e));
    sums->outside += cursors + reads - queued[EDGE_JOB_CURSOR] - queued[EDGE_JOB_READ];
}

/* (5): a session that the next flush will not visit has nothing that it could send. */
static void check_inactive(const struct edge_session *e)
{
    DUN_ASSERT(e->stream.frames.len == 0 && dun_list_empty(&e->results_due));
    for (enum edge_lane lane = EDGE_LANE_LARGE; lane < EDGE_LANES; lane++)
        DUN_ASSERT(!edge_lane_has_work(e, lane) || !edge_stream_room(&e->stream, 0));
}

/* (3), (4), (8) */
static void check_session(const struct edge_server *s, const struct edge_session *e,
                          struct sums *sums)
{
    DUN_ASSERT(s->open && !e->ended);
    DUN_ASSERT(
        dun_map_get(&s->by_name, store_name_hash(s->host->store, dun_slice_str(e->peer.name))) ==
        &e->by_name);
    DUN_ASSERT(dun_map_get(&s->by_origin, e->origin) == &e->by_origin);
    DUN_ASSERT(e->serial != 0);
    edge_stream_check(&e->stream);
    check_jobs(e, sums);
    if (!dun_list_linked(&e->active)) check_inactive(e);
    sums->cast_bytes += e->stream.cast_bytes;
    sums->active += dun_list_linked(&e->active);
    sums->sessions++;
}

/* (1), (6) */
static void check_waiting(const struct dun_list *jobs, uint32_t group, struct sums *found)
{
    DUN_LIST_EACH (job, jobs, const struct edge_job, link) {
        DUN_ASSERT(job->group == group || group == ANY_GROUP);
        DUN_ASSERT(job->type == EDGE_JOB_READ || cursor_of(job)->parked);
        found->parked += job->type == EDGE_JOB_CURSOR;
        found->outside++;
    }
}

/* (5), (6) */
static void check_barriers(const struct edge_server *s, const struct sums *sums)
{
    struct sums found = {0};
    for (uint32_t g = 0; g < s->host->group_count; g++) {
        const struct edge_barrier *b = &s->barriers[g];
        DUN_ASSERT(b->request != 0 || dun_list_empty(&b->covered));
        DUN_ASSERT(b->request != 0 || dun_list_empty(&b->later) || s->barrier_wanted);
        check_waiting(&b->covered, g, &found);
        check_waiting(&b->later, g, &found);
    }
    check_waiting(&s->proven, ANY_GROUP, &found);
    DUN_LIST_EACH (job, &s->unplaced, const struct edge_job, link) {
        DUN_ASSERT(cursor_of(job)->epoch == 0 && !cursor_of(job)->busy);
        found.outside++;
    }
    DUN_ASSERT(found.parked == sums->parked);
    DUN_ASSERT(found.outside == sums->outside);
}

/* (7), (8). Returns the number of recent messages. */
static uint64_t check_recents(const struct edge_server *s)
{
    uint64_t count = 0, bytes = 0, number = 0, at_ms = 0;
    DUN_SLIST_EACH (r, &s->recents, const struct edge_recent, by_age) {
        DUN_ASSERT(r->number > number && r->at_ms >= at_ms);
        number = r->number;
        at_ms = r->at_ms;
        bytes += edge_recent_cost(r);
        count++;
    }
    DUN_ASSERT(count == 0 || number == s->recent_number);
    DUN_ASSERT(s->recent_bytes == bytes);
    DUN_ASSERT(s->lent_bytes <= store_max_memory(s->host->store) / 2 + edge_cursor_pool(s));
    return count;
}

/* (5), (7). Returns the number of cursors in @topics. */
static uint64_t check_watched(const struct edge_server *s, const struct dun_list *topics,
                              uint32_t group)
{
    uint64_t cursors = 0;
    DUN_LIST_EACH (t, topics, const struct edge_topic, in_group) {
        DUN_ASSERT(group == ANY_GROUP || (t->group == group && t->resyncs == s->resyncs[group]));
        DUN_LIST_EACH (c, &t->cursors, const struct edge_cursor, in_topic) {
            DUN_ASSERT(c->topic == t);
            cursors++;
        }
    }
    return cursors;
}

/* (7) */
static void check_topics(const struct edge_server *s, const struct sums *sums,
                         uint64_t recent_count)
{
    uint64_t cursors = 0, recents = 0;
    DUN_MAP_EACH (t, &s->topics, const struct edge_topic, node) {
        uint64_t number = 0;
        DUN_ASSERT(!dun_list_empty(&t->cursors) || !dun_list_empty(&t->recents));
        DUN_ASSERT(dun_list_linked(&t->in_group) == !dun_list_empty(&t->cursors));
        DUN_LIST_EACH (r, &t->recents, const struct edge_recent, in_topic) {
            DUN_ASSERT(r->topic == t && r->number > number);
            number = r->number;
            recents++;
        }
    }
    for (uint32_t g = 0; g < s->host->group_count; g++)
        cursors += check_watched(s, &s->watched[g], g);
    cursors += check_watched(s, &s->resyncing, ANY_GROUP);
    DUN_ASSERT(recents == recent_count);
    DUN_ASSERT(cursors == sums->cursors);
}

void edge_server_check(const struct edge_server *s)
{
    struct sums sums = {0};
    uint64_t active = 0;
    DUN_LIST_EACH (e, &s->sessions, const struct edge_session, link)
        check_session(s, e, &sums);
    DUN_LIST_EACH (e, &s->active, const struct edge_session, active)
        active++;
    DUN_ASSERT(active == sums.active);
    DUN_ASSERT(s->by_name.count == sums.sessions && s->by_origin.count == sums.sessions);
    DUN_ASSERT(sums.sessions <= DUN_PEERS_MAX);
    DUN_ASSERT(s->cursor_count == sums.cursors);
    DUN_ASSERT(s->cursor_bytes == sums.cursor_bytes);
    DUN_ASSERT(s->refills.count == sums.refilling);
    DUN_ASSERT(s->cast_bytes == sums.cast_bytes);
    DUN_LIST_EACH (e, &s->ended, const struct edge_session, link)
        check_jobs(e, &sums);
    check_barriers(s, &sums);
    check_topics(s, &sums, check_recents(s));
}
