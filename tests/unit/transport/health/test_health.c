/* Claims of transport/health/health.h. The documents here have ' in place of ". */
#include "transport/health/health.h"

#include "base/assert.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

/* A cluster as n1 sees it. Each string adds members, which replace those of a healthy cluster. */
struct example {
    const char *codes;
    const char *all, *n3; /* in the reports of all voters, and in that of n3 */
    const char *members[3], *cluster;
    const char *others, *self;
};

static const char *or_empty(const char *text)
{
    return text == NULL ? "" : text;
}

static void judge(const struct example *e, struct health *v)
{
    struct dun_buf b = {0};
    dun_buf_printf(&b, "{'name':'%s','voters':[", e->self == NULL ? "n1" : e->self);
    for (int i = 0; i < 3; i++)
        dun_buf_printf(&b, "%s{'name':'n%d','report':{'ready':true%s%s}%s}", i == 0 ? "" : ",",
                       i + 1, or_empty(e->all), i == 2 ? or_empty(e->n3) : "",
                       or_empty(e->members[i]));
    dun_buf_printf(&b, "],'others':[%s],'cluster':{%s}}", or_empty(e->others),
                   or_empty(e->cluster));
    for (size_t i = 0; i < b.len; i++)
        if (b.data[i] == '\'') b.data[i] = '"';
    assert_int_equal(json_check(dun_buf_view(&b)), DUN_OK);
    health_judge(dun_buf_view(&b), v);
    dun_buf_deinit(&b);
}

static void expect_codes(const struct example *examples, size_t count)
{
    for (const struct example *e = examples; e < examples + count; e++) {
        struct health v;
        struct dun_buf b = {0};
        judge(e, &v);
        struct json_obj o = json_obj_begin(&b);
        health_write(&v, &o);
        json_obj_end(&o);
        assert_int_equal(json_check(dun_buf_view(&b)), DUN_OK);
        assert_true(b.len < 4096);
        b.len = 0;
        for (enum finding_code code = 0; code < FINDING_CODES; code++)
            if (v.findings.of[code].count > 0)
                dun_buf_printf(&b, "%s%s", b.len > 0 ? " " : "", finding_kinds[code].code);
        dun_buf_byte(&b, 0);
        assert_string_equal((const char *)b.data, e->codes);
        dun_buf_deinit(&b);
        health_deinit(&v);
    }
}

#define DEAD ",'missing':'dead','report':null"
#define EDGE(report) "{'name':'e1','role':'edge','zone':'c','ready':true,'report':{" report "}}"
#define DISK(members) \
    ",'figures':{'store_max':100},'disk':{'sync':'always','bytes':268435556," members "}"

#define STOPPING ",'ready':false,'code':'draining'"

static void a_stopping_voter_says_what_remains(void **state)
{
    (void)state;
    static const struct {
        struct example cluster;
        enum finding_code code;
        const char *reason;
    } t[] = {
        {{"not_ready", .n3 = STOPPING},
         FINDING_NOT_READY,
         "n3 is stopping, and 2 of 3 voters remain"},
        {{"voter_missing not_ready", .n3 = STOPPING, .members = {"", DEAD}},
         FINDING_NOT_READY,
         "n3 is stopping, and 1 of 3 voters remain, which is no majority"},
        {{"no_majority not_ready", .all = STOPPING},
         FINDING_NO_MAJORITY,
         "every voter that this peer reaches is stopping"},
        /* A broken link shows at once, but its voter is missing only after a second. */
        {{"no_majority", .all = ",'figures':{'spare':-1}"},
         FINDING_NO_MAJORITY,
         "no majority of n1,n2,n3 can serve: some voters have failed since their last report"},
    };
    for (size_t i = 0; i < DUN_COUNT(t); i++) {
        struct health v;
        expect_codes(&t[i].cluster, 1);
        judge(&t[i].cluster, &v);
        assert_true(dun_slice_is(dun_buf_view(&v.findings.of[t[i].code].at->reason), t[i].reason));
        health_deinit(&v);
    }
}

#define MET(id) ",'two_clusters':'x','other_cluster':{'id':'" id "','description':'d','remedy':'r'}"

static void another_cluster_is_described_once(void **state)
{
    (void)state;
    static const struct {
        struct example cluster;
        uint32_t described, counted;
    } t[] = {
        {{"two_clusters", .all = MET("a")}, 1, 2},
        {{"two_clusters", .all = MET("a"), .n3 = MET("b")}, 2, 1},
        {{"two_clusters", .n3 = ",'ready':false,'code':'other_cluster'" MET("a")}, 1, 0},
    };
    for (size_t i = 0; i < DUN_COUNT(t); i++) {
        struct health v;
        expect_codes(&t[i].cluster, 1);
        judge(&t[i].cluster, &v);
        assert_int_equal(v.findings.of[FINDING_TWO_CLUSTERS].count, t[i].described);
        assert_int_equal(v.findings.of[FINDING_TWO_CLUSTERS].more, t[i].counted);
        health_deinit(&v);
    }
}

static void voters_and_their_changes(void **state)
{
    (void)state;
    static const struct example t[] = {
        {.codes = ""},
        {"voter_missing", .members = {"", "", DEAD}},
        {"voter_missing", .n3 = ",'missing':{'n2':'no_replication'}"},
        {"voter_missing", .all = ",'figures':{'spare':0}"},
        {"not_ready", .n3 = ",'ready':false,'missing':{'n2':'dead'}"},
        {"no_majority voter_missing", .members = {"", DEAD, DEAD}},
        {"no_majority not_ready edge_not_ready", .all = ",'ready':false",
         .others = EDGE("'ready':false")},
        {"not_joined not_ready", .all = ",'ready':false,'code':'other_cluster'",
         .members = {"", DEAD, DEAD}},
        {"not_ready", .all = ",'voters_wanted':3,'of_edges':{'unserved_s':30}",
         .others = EDGE("'ready':false,'code':'seat_open'")},
        {"not_ready", .others = "{'name':'n4','role':'learner','old_release':'0.4.0'}"},
        {"two_clusters", .n3 = ",'two_clusters':'x'"},
        {"changing", .cluster = "'changing':true"},
        {"changing", .cluster = "'change':{'to':['n1'],'stalled_ms':19999}"},
        {"change_stuck", .cluster = "'change':{'to':['n1'],'stalled_ms':20000}"},
        {"", .all = ",'mqtt':{'clients':1,'sessions':2}"},
    };
    expect_codes(t, DUN_COUNT(t));
}

static void a_missing_voter_has_the_word_of_each_peer_that_misses_it(void **state)
{
    (void)state;
    struct health v;
    judge(&(struct example){.members = {"", DEAD, ""}, .n3 = ",'missing':{'n2':'no_replication'}"},
          &v);
    const struct finding_list *list = &v.findings.of[FINDING_VOTER_MISSING];
    assert_int_equal(list->count, 1);
    assert_true(dun_slice_is(dun_buf_view(&list->at->missed_by),
                             "\"n1\":\"dead\",\"n3\":\"no_replication\""));
    health_deinit(&v);
}

static void settings_that_do_not_fit_together(void **state)
{
    (void)state;
    static const struct example t[] = {
        {"primaries_differ", .n3 = ",'wants_together':true"},
        {"storage_differs", .n3 = DISK("'free_bytes':300")},
        {"storage_differs", .all = ",'disk':{'sync':'always'}",
         .n3 = ",'disk':{'sync':'background'}"},
        {"file_lacks_voters", .all = ",'file_lacks_voters':true"},
        {"", .n3 = ",'file_lacks_voters':true"},
        {"", .all = DISK("'free_bytes':300") ",'file_lacks_voters':true"},
        {"file_differs", .all = ",'voters_wanted':5"},
        {"", .all = ",'voters_wanted':5", .n3 = ",'voters_wanted':3"},
        {"file_differs", .others = EDGE("'file_differs':true")},
        {"namespaces_differ", .members = {",'namespaces':'a'", "", ",'namespaces':'b'"}},
        {"", .members = {",'zone':'a'", ",'zone':'a'", ",'zone':'b'"}},
        {"zone_majority", .members = {",'zone':'a'", ",'zone':'a'", ",'zone':'b'"},
         .others = EDGE("")},
        {"secrets_differ key_rotation",
         .cluster = "'secrets_differ':{'setting':'api.key'},'key_rotation':'n2'"},
    };
    expect_codes(t, DUN_COUNT(t));
}

static void what_a_peer_reports_of_itself(void **state)
{
    (void)state;
    static const struct example t[] = {
        {"disk_low", .all = DISK("'free_bytes':299")},
        {"", .all = DISK("'free_bytes':0,'unused':'not yet'")},
        {"files_set_aside disk_slow", .all = DISK("'free_bytes':300,'aside':1,'sync_ms':500.5")},
        {"history_set_aside", .all = DISK("'free_bytes':300,'history_set_aside':'aside-1'")},
        {"disk_slow", .all = DISK("'free_bytes':300,'hung_s':5")},
        {"", .n3 = ",'kafka':{'topic_ids':true}"},
        {"", .all = ",'kafka':{'topic_ids':false}"},
        {"kafka_failing", .all = ",'kafka':{'topic_ids':false}",
         .n3 = ",'kafka':{'topic_ids':true}"},
        {"kafka_failing", .n3 = ",'kafka':{'state':'failing','why':'a \\'quote\\''}"},
        {"", .n3 = ",'kafka':{'state':'filling'},'skew_ms':-1000,'certificate_left_s':604800"},
        {"reload_refused", .others = EDGE("'reload_refused':true")},
        {"cpu_short", .others = EDGE("'cpu_short':'worker','cpu_waiting_percent':80")},
        {"cpu_short", .others = EDGE("'cpu_short':'core'")},
        {"renewal_failed", .others = EDGE("'renewal_failed':true")},
        {"restart_needed", .others = EDGE("'restart_needed':true")},
        {"", .n3 = ",'owed':{'messages':9,'lost':{}}"},
        {"owed_lost", .n3 = ",'owed':{'lost':{'max_memory':1}}"},
        {"owed_expired", .n3 = ",'owed':{'lost':{'history_ttl':1}}"},
        {"", .n3 = ",'mqtt':{'stuck':{'client_id':'meter','topic':'debug'}}"},
        {"values_full", .n3 = ",'state_percent':90"},
        {"", .n3 = ",'tree':'@iot','tree_channels':786431"},
        {"tree_full", .n3 = ",'tree':'@iot','tree_channels':786432"},
        {"tree_full", .all = ",'tree':'@iot','tree_channels':1048576"},
        {"history_short", .n3 = ",'history_kept_s':0"},
        {"history_short", .n3 = ",'history_kept_s':0,'history_short':{'namespace':'','more':2}"},
        {"keeps_less", .n3 = ",'keeps_less':{'setting':'history_ttl','namespace':'chat'}"},
        {"", .n3 = ",'certificate_left_s':80000,'certificate':{'state':'valid'}"},
        {"certificate_expiring", .n3 = ",'certificate':{'state':'expiring'}"},
        {"certificate_expired", .n3 = ",'certificate':{'state':'not_yet_valid'}"},
        {"certificate_expired",
         .others = EDGE("'certificate_left_s':9999999,'certificate':{'state':'expired'}")},
        {"clock_skew", .others = EDGE("'skew_ms':-1001")},
        {"edge_behind", .others = EDGE("'edge':{'behind_ms':2001}")},
        {"edge_channels_full",
         .others = EDGE("'edge':{'channel_bytes':75,'channel_bytes_max':100}")},
        {"", .others = EDGE("'ready':false,'code':'draining'")},
        {"", .n3 = ",'kafka':7,'two_clusters':{'a':'b'},'edge':[],'of_edges':1", .others = "3,[]"},
    };
    expect_codes(t, DUN_COUNT(t));
}

#define ROUTES(entries) ",'mqtt':{},'routes':{'hash':'a','at':[" entries "]}"

static void routes_that_differ(void **state)
{
    (void)state;
    static const struct example t[] = {
        {"", .all = ROUTES(""), .n3 = ROUTES("{'name':'a','holds':true,'lag':9},7,[]")},
        {"", .all = ROUTES(""), .n3 = ROUTES("{'holds':true,'losses':1,'loss_age_s':600}")},
        {"", .all = ROUTES(""), .others = EDGE("")},
        {"", .all = ROUTES(""), .others = "{'name':'e1','role':'edge','ready':true}"},
        {"voter_missing", .all = ROUTES(""), .members = {"", DEAD, ""}},
        {"not_ready", .all = ROUTES(""), .n3 = ",'ready':false,'routes':{'hash':'b'}"},
        {"routes_differ", .all = ROUTES(""), .n3 = ",'routes':{'hash':'b'}"},
        {"routes_differ", .all = ROUTES(""), .others = EDGE("'mqtt':{}")},
        {"routes_differ", .all = ",'mqtt':{}", .n3 = ROUTES("")},
        {"routes_differ", .others = EDGE("'ready':true" ROUTES("{'name':'a'}"))},
    };
    expect_codes(t, DUN_COUNT(t));
}

static void a_peer_names_its_most_urgent_route(void **state)
{
    (void)state;
    static const struct {
        struct example cluster;
        const char *reason;
    } t[] = {
        {{"route_stalled",
          .n3 = ROUTES("{'name':'a','holds':true,'stalled_s':12,'why':'no topic'}")},
         "the route a has been stalled at n3 for 12 s: no topic"},
        {{"route_stalled", .n3 = ROUTES("{'name':'a','holds':true,'stalled_s':10,'why':'down'},"
                                        "{'name':'b','holds':true,'stalled_s':11,'lasts_s':130},"
                                        "{'name':'c','holds':true,'stalled_s':12,'lasts_s':900}")},
         "the route b has been stalled at n3 for 11 s (likewise a, c), and the memory "
         "for its backlog lasts about 2 min: down"},
        {{"route_stalled",
          .n3 = ROUTES("{'name':'a','holds':true,'stalled_s':10,'why':'no topic x'},"
                       "{'name':'b','stalled_s':10,'cause':1,'why':'no topic y'},"
                       "{'name':'c','stalled_s':10,'cause':1},"
                       "{'name':'d','stalled_s':10,'cause':3},{'name':'e'}")},
         "the route a has been stalled at n3 for 10 s: no topic x; the route b is stalled too "
         "(likewise c): no topic y; the route d is stalled too"},
        {{"route_stalled", .all = ROUTES(""),
          .others = EDGE("'ready':true" ROUTES("{'name':'a','stalled_s':10}"))},
         "the route a has been stalled at e1 for 10 s, so that peer's devices cannot publish to "
         "it"},
        {{"route_loss", .n3 = ROUTES("{'name':'a','holds':true,'losses':1,'loss_age_s':599},"
                                     "{'name':'b','holds':true,'losses':3}")},
         "the route b, which n3 holds, lost messages 0 s ago (likewise a)"},
    };
    for (size_t i = 0; i < DUN_COUNT(t); i++) {
        struct health v;
        expect_codes(&t[i].cluster, 1);
        judge(&t[i].cluster, &v);
        const struct finding_list *list = &v.findings.of[findings_worst(&v.findings)];
        assert_int_equal(list->count, 1);
        assert_true(dun_slice_is(dun_buf_view(&list->at->reason), t[i].reason));
        health_deinit(&v);
    }
}

static void an_edge_that_a_voter_calls_dead_is_counted_once(void **state)
{
    (void)state;
    struct health v;
    judge(&(struct example){.n3 = ",'of_edges':{'dead':2,'dead_names':'e2, e1'}",
                            .others = EDGE("") ",{'name':'e3','role':'edge','ready':true}"},
          &v);
    assert_true(dun_slice_is(dun_buf_view(&v.findings.of[FINDING_EDGES_DEAD].at->reason),
                             "e2, e1 died without leaving, and 1 of 3 edges serve clients"));
    health_deinit(&v);
}

static void dead_edges_are_an_outage_if_clients_have_no_other_way(void **state)
{
    (void)state;
    static const struct example t[] = {
        {"no_edges", .n3 = ",'edge_required':true,'clients':1"},
        {"", .n3 = ",'edge_required':true", .others = EDGE("")},
        {"edges_dead", .all = ",'voters_wanted':3,'of_edges':{'dead':2}"},
        {"drained", .n3 = ",'drained':true"},
        {"drained", .n3 = ",'clients':1", .others = EDGE("'drained':true")},
        {"all_drained drained", .all = ",'drained':true"},
        {"drained", .all = ",'drained':true", .others = EDGE("")},
        {"all_drained voter_missing drained", .all = ",'drained':true", .members = {"", "", DEAD}},
        {"no_edges drained", .others = EDGE("'drained':true")},
        {"no_edges secrets_differ", .others = EDGE("'credentials_differ':true")},
        {"no_edges", .n3 = ",'of_edges':{'dead':2}"},
        {"edges_dead", .n3 = ",'of_edges':{'dead':2}", .others = EDGE("")},
        {"edges_dead", .n3 = ",'of_edges':{'dead':2},'clients':1"},
        {"not_ready", .n3 = ",'of_edges':{'dead':2},'ready':false"},
        {"edge_not_ready", .n3 = ",'of_edges':{'unserved_s':9}", .others = EDGE("'ready':false")},
        {"no_edges edge_not_ready", .n3 = ",'of_edges':{'unserved_s':10}",
         .others = EDGE("'ready':false")},
    };
    expect_codes(t, DUN_COUNT(t));
}

static void a_thousand_edges_are_counted_at_a_voter_and_at_an_edge(void **state)
{
    (void)state;
    struct dun_buf edges = {0};
    struct dun_buf report = {0};
    struct health v;
    for (int i = 0; i < 1000; i++)
        dun_buf_printf(&edges, "%s{'name':'e%d','role':'edge','report':{'skew_ms':5000}}",
                       i == 0 ? "" : ",", i);
    dun_buf_byte(&edges, 0);
    struct example e = {"clock_skew", .others = (const char *)edges.data};
    expect_codes(&e, 1);
    judge(&e, &v);
    dun_buf_str(&report, ",'of_edges':");
    struct json_obj o = json_obj_begin(&report);
    findings_export(&v.findings, 0, &o);
    json_obj_end(&o);
    dun_buf_byte(&report, 0);
    health_deinit(&v);

    judge(&(struct example){.self = "e1",
                            .n3 = (const char *)report.data,
                            .others = EDGE("'skew_ms':5000,'edge':{'voter':'n3'}")},
          &v);
    const struct finding_list *list = &v.findings.of[FINDING_CLOCK_SKEW];
    assert_int_equal(list->count, 2);
    assert_int_equal(list->more, 998);
    assert_string_equal(list->at[1].peer, "e0");
    health_deinit(&v);
    dun_buf_deinit(&edges);
    dun_buf_deinit(&report);
}

static void the_codes_are_ordered_by_level(void **state)
{
    (void)state;
    for (size_t code = 1; code < FINDING_CODES; code++)
        assert_true(finding_kinds[code].level <= finding_kinds[code - 1].level);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(another_cluster_is_described_once),
        cmocka_unit_test(voters_and_their_changes),
        cmocka_unit_test(a_stopping_voter_says_what_remains),
        cmocka_unit_test(a_missing_voter_has_the_word_of_each_peer_that_misses_it),
        cmocka_unit_test(settings_that_do_not_fit_together),
        cmocka_unit_test(what_a_peer_reports_of_itself),
        cmocka_unit_test(routes_that_differ),
        cmocka_unit_test(a_peer_names_its_most_urgent_route),
        cmocka_unit_test(an_edge_that_a_voter_calls_dead_is_counted_once),
        cmocka_unit_test(dead_edges_are_an_outage_if_clients_have_no_other_way),
        cmocka_unit_test(a_thousand_edges_are_counted_at_a_voter_and_at_an_edge),
        cmocka_unit_test(the_codes_are_ordered_by_level),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
