/* Claims of transport/hub/bus/request.h. */
#include "../../hub_fixture.h"

#include "transport/hub/bus/request.h"

static uint32_t replies, timeouts;

static void count_end(struct session *s, bool replied)
{
    (void)s;
    *(replied ? &replies : &timeouts) += 1;
}

static void ask_again(struct session *s, bool replied)
{
    count_end(s, replied);
    (void)request_begin(s, BUS_VIEW_PART, 1000, count_end);
}

static struct fx *create(struct session *sessions, size_t count)
{
    struct fx *f = fx_create();
    replies = timeouts = 0;
    for (size_t i = 0; i < count; i++)
        session_init(&sessions[i], &f->hub, &protocol_http);
    return f;
}

static void only_its_id_and_type_find_a_request(void **state)
{
    (void)state;
    struct session s;
    struct fx *f = create(&s, 1);
    uint64_t id = request_begin(&s, BUS_STOP_REPLY, 1000, count_end);
    assert_null(request_find(&f->hub, BUS_STOP_REPLY, id + 1));
    assert_null(request_find(&f->hub, BUS_DRAIN_REPLY, id));
    assert_ptr_equal(request_find(&f->hub, BUS_STOP_REPLY, id), &s);
    request_complete(&s);
    assert_null(request_find(&f->hub, BUS_STOP_REPLY, id));
    fx_time(f, 2000);
    assert_int_equal(replies, 1);
    assert_int_equal(timeouts, 0);
    session_deinit(&s);
    fx_destroy(f);
}

static void each_deadline_passes_once_even_if_handlers_ask_again(void **state)
{
    (void)state;
    struct session all[100];
    struct fx *f = create(all, DUN_COUNT(all));
    for (size_t i = 0; i < DUN_COUNT(all); i++)
        (void)request_begin(&all[i], BUS_VIEW_PART, 1000, ask_again);
    fx_time(f, 999);
    assert_int_equal(timeouts, 0);
    request_extend(&all[0], 1000);
    fx_time(f, 1);
    assert_int_equal(timeouts, 99);
    fx_time(f, 1000);
    assert_int_equal(timeouts, 199);
    assert_int_equal(replies, 0);
    for (size_t i = 0; i < DUN_COUNT(all); i++)
        session_deinit(&all[i]);
    fx_destroy(f);
}

static void a_session_that_has_ended_hears_nothing(void **state)
{
    (void)state;
    struct session two[2];
    struct fx *f = create(two, 2);
    uint64_t gone = request_begin(&two[0], BUS_RELAY_TAKEN, 1000, count_end);
    uint64_t ending = request_begin(&two[1], BUS_RELAY_TAKEN, 1000, count_end);
    session_deinit(&two[0]);
    session_finish(&two[1], 10);
    assert_null(request_find(&f->hub, BUS_RELAY_TAKEN, gone));
    assert_null(request_find(&f->hub, BUS_RELAY_TAKEN, ending));
    fx_time(f, 1000);
    assert_int_equal(timeouts, 0);
    assert_int_equal(f->hub.bus.requests.count, 0);
    session_deinit(&two[1]);
    fx_destroy(f);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(only_its_id_and_type_find_a_request),
        cmocka_unit_test(each_deadline_passes_once_even_if_handlers_ask_again),
        cmocka_unit_test(a_session_that_has_ended_hears_nothing),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
