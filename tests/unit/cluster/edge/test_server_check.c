/* The checker of a voter's end notices each broken invariant. */
#include "tests/unit/cluster/edge/session.h"
#include "tests/unit/dies.h"

static struct edge_server *s;
static struct edge_session *e;
static struct edge_cursor *idle, *busy, *parked;
static struct edge_read *waiting_read;

static void move_job(struct edge_job *job, struct dun_list *to)
{
    dun_list_remove(&job->link);
    dun_list_append(to, &job->link);
}

/* X(name, damage, part of the assertion that must fail). */
#define DAMAGES(X)                                                                          \
    X(session_while_closed, s->open = false, "s->open")                                     \
    X(origin_changed, e->origin++, "by_origin")                                             \
    X(cursor_forgotten, dun_list_remove(&busy->job.link), "c->busy ||")                     \
    X(comparison_forgotten, idle->compare = true, "!has_work")                              \
    X(session_forgotten, dun_list_remove(&e->active), "!edge_lane_has_work")                \
    X(read_forgotten, dun_list_remove(&waiting_read->reply.job.link), "r->refilling !=")    \
    X(barrier_forgotten, s->barriers[parked->job.group].request = 0, "b->covered")          \
    X(parked_but_queued, move_job(&parked->job, &e->lanes[EDGE_LANE_BUSY]), "parked")       \
    X(at_barrier_but_not_parked, move_job(&busy->job, &s->barriers[busy->job.group].later), \
      "parked")                                                                             \
    X(cursor_among_answers, move_job(&busy->job, &e->results_due), "types >>")              \
    X(placed_but_unplaced, move_job(&busy->job, &s->unplaced), "epoch == 0")                \
    X(message_of_another_topic, busy->next->topic = idle->topic, "c->next->topic")          \
    X(topic_without_use, (void)edge_topic_get(s, S("unused")), "t->recents")                \
    X(topic_not_watched, dun_list_remove(&idle->topic->in_group), "t->in_group")            \
    X(recents_unordered, busy->next->number++, "r->number > number")                        \
    X(recent_bytes, s->recent_bytes++, "s->recent_bytes ==")                                \
    X(busy_count, e->fences[idle->job.group].busy++, "f->busy ==")                          \
    X(excluded_but_idle, idle->excluded = true, "holds_back +")                             \
    X(excluded_count, e->watermarks.excluded++, "w->excluded ==")                           \
    X(cursor_count, s->cursor_count--, "s->cursor_count ==")                                \
    X(cursor_bytes, e->cursor_bytes++, "e->cursor_bytes ==")                                \
    X(read_count, e->read_count--, "e->read_count ==")                                      \
    X(result_count, e->results.count++, "e->results.count ==")

#define X(name, damage, assertion) \
    static void name(void *arg)    \
    {                              \
        damage;                    \
        edge_server_check(arg);    \
    }
DAMAGES(X)
#undef X

static void each_damage_fails_its_assertion(void **state)
{
    (void)state;
    load_channel("a");
    load_channel("b");
    read_range("a", range_after(9), 1);
    (void)up();
    assert_int_equal(forge_up(FRAME(OPEN, .id = 9, .channel = S("c"), .epoch = EPOCH, .seq = 9)),
                     DUN_OK);
    (void)down();
    commit("b", 2);
    s = near.server;
    e = session();
    idle = edge_cursor_find(e, 1);
    busy = edge_cursor_find(e, 2);
    parked = edge_cursor_find(e, 9);
    waiting_read = DUN_ITEM(dun_list_first(&e->held_reads), struct edge_read, reply.by_age);
    edge_server_check(s);
#define X(name, damage, assertion) \
    if (!dies(name, s, assertion)) fail_msg("not noticed: %s", #name);
    DAMAGES(X)
#undef X
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        STORY(each_damage_fails_its_assertion),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
