/* Claims of transport/protocol/admin/status.h. */
#include "../../hub_fixture.h"

#include "transport/codec/json.h"
#include "transport/protocol/admin/status.h"

static const char *status(struct fx *f, struct dun_buf *b)
{
    struct hub_status st;
    f->hub.ops.status(f->hub.ops.ctx, &st);
    b->len = 0;
    status_write(&f->hub, &st, b);
    assert_int_equal(json_check_type(dun_buf_view(b), JSON_OBJECT), DUN_OK);
    dun_buf_byte(b, '\0');
    return (const char *)b->data;
}

/* A cluster of this peer and "other". */
static struct fx *create(void)
{
    struct fx *f = fx_create();
    f->members[0] = (struct hub_member){.voter = true, .state = SWIM_ALIVE};
    snprintf(f->members[0].name, sizeof f->members[0].name, "%s", f->options.name);
    f->members[1] = (struct hub_member){.name = "other", .voter = true, .state = SWIM_ALIVE};
    f->member_count = 2;
    return f;
}

static void it_is_whole_if_all_voters_are_ready_and_miss_nobody(void **state)
{
    (void)state;
    static const struct {
        const char *report;
        bool whole;
    } t[] = {
        {"{\"ready\":true,\"missing\":{}}", true},
        {"{\"ready\":false,\"missing\":{}}", false},
        {"{\"ready\":true,\"missing\":{\"n1\":\"dead\"}}", false},
        {"{}", false},
    };
    struct fx *f = create();
    struct dun_buf b = {0};
    fx_has(status(f, &b), "{\"name\":\"other\",\"state\":\"alive\",\"role\":\"voter\"}");
    fx_has(status(f, &b), "\"whole\":false");
    for (size_t i = 0; i < DUN_COUNT(t); i++) {
        f->report = t[i].report;
        fx_has(status(f, &b), t[i].report);
        fx_has(status(f, &b), t[i].whole ? "\"whole\":true" : "\"whole\":false");
    }
    dun_buf_deinit(&b);
    fx_destroy(f);
}

static void a_dead_voter_and_one_never_heard_of_are_listed(void **state)
{
    (void)state;
    struct fx *f = create();
    struct dun_buf b = {0};
    f->report = "{\"ready\":true,\"missing\":{}}";
    f->members[1].state = SWIM_DEAD;
    f->node.missing_count = 2;
    f->node.missing[0] = (struct node_missing){.name = "other", .cause = "dead"};
    f->node.missing[1] = (struct node_missing){.name = "a third", .cause = "not_found"};
    fx_has(status(f, &b),
           "\"voters\":[{\"name\":\"a third\",\"state\":\"unknown\",\"role\":\"voter\",\"missing\":"
           "\"not_found\"},");
    fx_has(status(f, &b),
           "{\"name\":\"other\",\"state\":\"dead\",\"role\":\"voter\",\"missing\":\"dead\"}");
    fx_has(status(f, &b), "\"missing\":{\"other\":\"dead\",\"a third\":\"not_found\"}");
    fx_has(status(f, &b), "\"whole\":false");
    dun_buf_deinit(&b);
    fx_destroy(f);
}

static void a_report_has_the_commit_beside_the_version(void **state)
{
    (void)state;
    struct fx *f = create();
    struct dun_buf b = {0};
    fx_has(status(f, &b), "\"version\":\"test\",\"commit\":\"unknown\"");
    f->options.commit = "c0ffee";
    fx_has(status(f, &b), "\"version\":\"test\",\"commit\":\"c0ffee\"");
    dun_buf_deinit(&b);
    fx_destroy(f);
}

static void an_edge_names_its_voter_and_knows_other_edges_by_gossip(void **state)
{
    (void)state;
    struct dun_buf b = {0};
    struct fx *f = create();
    f->members[0].voter = false;
    f->members[0].edge = true;
    f->members[2] = (struct hub_member){.name = "third", .edge = true, .ready = true};
    f->member_count = 3;
    f->node.edge = (struct edge_status){.cached = true, .voter = "other", .behind_ms = 7};
    f->report = "{\"ready\":true,\"missing\":{}}";
    const char *text = status(f, &b);
    fx_has(text, "\"role\":\"edge\",\"edge\":{\"voter\":\"other\",\"behind_ms\":7,");
    fx_has(text, "{\"name\":\"third\",\"state\":\"alive\",\"role\":\"edge\",\"ready\":true");
    fx_has(text, "\"whole\":true");
    dun_buf_deinit(&b);
    fx_destroy(f);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(an_edge_names_its_voter_and_knows_other_edges_by_gossip),
        cmocka_unit_test(it_is_whole_if_all_voters_are_ready_and_miss_nobody),
        cmocka_unit_test(a_dead_voter_and_one_never_heard_of_are_listed),
        cmocka_unit_test(a_report_has_the_commit_beside_the_version),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
