/* cluster/edge/server_check.c: asserts the invariants of server.h, by their numbers there. */
#include "cluster/edge/server_internal.h"

#include "base/assert.h"

/* What the sessions own. The server's own lists and counters must add up to the same. */
struct sums {
    uint64_t sessions, active;
    uint64_t cursors, cursor_bytes, parked, refilling;
    uint64_t outside; /* jobs that are in a list of the server, not of their session */
};

static const struct edge_cursor *cursor_of(const struct edge_job *job)
{
    DUN_ASSERT(job->type == EDGE_JOB_CURSOR);
    return DUN_CONTAINER(job, struct edge_cursor, job);
}

/* (1), (3), (5), (7), (8). Returns how many of the cursors are in a list of jobs. */
static uint64_t check_cursors(const struct edge_session *e, struct sums *sums)
{
    uint32_t parked[DUN_GROUPS_MAX] = {0}, parked_count = 0;
    uint64_t bytes = 0, listed = 0;
    DUN_MAP_EACH (c, &e->cursors, const struct edge_cursor, node) {
        bool has_work = c->next != NULL || c->compare || c->epoch == 0 || c->parked;
        DUN_ASSERT(c->job.session == e && c->job.type == EDGE_JOB_CURSOR);
        DUN_ASSERT(c->job.group == c->topic->group);
        DUN_ASSERT(!has_work || dun_list_linked(&c->job.link));
        DUN_ASSERT(c->next == NULL || c->next->topic == c->topic);
        DUN_ASSERT(c->next == NULL || !c->parked);
        parked[c->job.group] += c->parked;
        parked_count += c->parked;
        bytes += EDGE_CURSOR_BYTES + (uint64_t)c->topic->name_len;
        listed += dun_list_linked(&c->job.link);
    }
    DUN_ASSERT(e->parked_count == parked_count);
    DUN_ASSERT(memcmp(e->parked, parked, sizeof parked) == 0);
    DUN_ASSERT(e->cursor_bytes == bytes);
    DUN_ASSERT(e->cursor_bytes <= EDGE_CURSORS_BYTES_MAX);
    sums->cursors += e->cursors.count;
    sums->cursor_bytes += bytes;
    sums->parked += parked_count;
    return listed;
}

/* (3), (6), (8). Returns how many of the reads are in a list of jobs. */
static uint64_t check_reads(const struct edge_session *e, struct sums *sums)
{
    uint64_t count = 0, refilling = 0;
    DUN_LIST_EACH (r, &e->reads, const struct edge_read, in_session) {
        DUN_ASSERT(r->job.session == e && r->job.type == EDGE_JOB_READ);
        DUN_ASSERT(r->refilling != dun_list_linked(&r->job.link));
        DUN_ASSERT(!r->refilling || r->refilled == NULL);
        count++;
        refilling += r->refilling;
    }
    DUN_ASSERT(e->read_count == count);
    DUN_ASSERT(e->read_count <= EDGE_READS_MAX);
    sums->refilling += refilling;
    return count - refilling;
}

/* (1), (6). Adds the jobs of @list to @counts, by their type. */
static void check_queue(const struct edge_session *e, const struct dun_list *list, uint64_t *counts)
{
    DUN_LIST_EACH (job, list, const struct edge_job, link) {
        bool is_cursor = job->type == EDGE_JOB_CURSOR;
        DUN_ASSERT(job->session == e);
        DUN_ASSERT(list != (is_cursor ? &e->answers : &e->news));
        DUN_ASSERT(!is_cursor || !cursor_of(job)->parked);
        counts[job->type]++;
    }
}

/* (5): a session that the next flush will not visit has nothing that it could send. */
static void check_inactive(const struct edge_session *e)
{
    DUN_ASSERT(e->stream.frames.len == 0);
    if (!dun_list_empty(&e->round)) {
        DUN_ASSERT(!edge_stream_room(&e->stream));
        return;
    }
    DUN_ASSERT(dun_list_empty(&e->news));
    DUN_LIST_EACH (job, &e->answers, const struct edge_job, link)
        DUN_ASSERT(!e->resumed || e->parked[job->group] != 0);
}

/* (3), (4), (8) */
static void check_session(const struct edge_server *s, const struct edge_session *e,
                          struct sums *sums)
{
    uint64_t queued[EDGE_JOB_RESULT + 1] = {0};
    DUN_ASSERT(s->open);
    DUN_ASSERT(edge_session_find(s, e->peer.name) == e);
    DUN_ASSERT(dun_map_get(&s->by_origin, e->origin) == &e->by_origin);
    DUN_ASSERT(e->serial != 0 && e->goal <= s->recent_number);
    edge_stream_check(&e->stream);
    uint64_t cursors = check_cursors(e, sums), reads = check_reads(e, sums);
    check_queue(e, &e->round, queued);
    check_queue(e, &e->news, queued);
    check_queue(e, &e->answers, queued);
    DUN_ASSERT(queued[EDGE_JOB_CURSOR] <= cursors && queued[EDGE_JOB_READ] <= reads);
    DUN_ASSERT(e->result_count == queued[EDGE_JOB_RESULT]);
    DUN_ASSERT(e->result_count <= EDGE_RESULTS_MAX);
    if (!dun_list_linked(&e->active)) check_inactive(e);
    sums->outside += cursors + reads - queued[EDGE_JOB_CURSOR] - queued[EDGE_JOB_READ];
    sums->active += dun_list_linked(&e->active);
    sums->sessions++;
}

/* (1), (6) */
static void check_waiting(const struct dun_list *jobs, uint32_t group, struct sums *found)
{
    DUN_LIST_EACH (job, jobs, const struct edge_job, link) {
        DUN_ASSERT(job->group == group);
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
    DUN_LIST_EACH (job, &s->unplaced, const struct edge_job, link) {
        DUN_ASSERT(cursor_of(job)->epoch == 0 && !cursor_of(job)->parked);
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
    DUN_ASSERT(s->lent_bytes <= s->recent_bytes);
    return count;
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
    for (uint32_t g = 0; g < s->host->group_count; g++) {
        DUN_LIST_EACH (t, &s->watched[g], const struct edge_topic, in_group) {
            DUN_ASSERT(t->group == g);
            DUN_LIST_EACH (c, &t->cursors, const struct edge_cursor, in_topic) {
                DUN_ASSERT(c->topic == t);
                cursors++;
            }
        }
    }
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
    check_barriers(s, &sums);
    check_topics(s, &sums, check_recents(s));
}
