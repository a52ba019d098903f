/* Claims of transport/protocol/admin/admin.c about what probes are told. */
#include "../../hub_fixture.h"

static struct hub_status reported;

static void report_status(void *ctx, struct hub_status *out)
{
    (void)ctx;
    *out = reported;
    out->node.code = out->ready ? "" : "no_majority";
}

static const char *feeds_state(void *ctx)
{
    (void)ctx;
    return "ok";
}

/* Asks a peer whose status is `reported`. */
static void expect_status(const char *target, int status)
{
    static const struct hub_feeds feeds = {.name = "kafka", .state = feeds_state};
    char text[128];
    struct fx *f = fx_create();
    const struct hub_ops ops = f->hub.ops;
    struct fx_client *c = fx_admin(f);
    f->hub.ops.status = report_status;
    f->hub.ops.feeds = &feeds;
    (void)snprintf(text, sizeof text, "GET %s HTTP/1.1\r\nHost: h\r\n\r\n", target);
    fx_feed(c, text, strlen(text));
    (void)snprintf(text, sizeof text, "HTTP/1.1 %d ", status);
    fx_has(fx_http(c), text);
    f->hub.ops = ops;
    fx_client_destroy(c);
    fx_destroy(f);
}

static void only_a_stall_over_the_limit_fails_the_liveness_probe(void **state)
{
    (void)state;
    reported = (struct hub_status){.stall_ms = 10000};
    expect_status("/readyz", 503);
    expect_status("/healthz?max_stall=10", 200);
    reported.stall_ms++;
    expect_status("/healthz?max_stall=10", 503);
    expect_status("/healthz", 200);
}

static void a_limit_that_is_no_number_of_seconds_is_refused(void **state)
{
    (void)state;
    reported = (struct hub_status){.ready = true};
    expect_status("/healthz?max_stall=", 400);
    expect_status("/healthz?max_stall=0", 400);
    expect_status("/healthz?max_stall=-1", 400);
    expect_status("/healthz?max_stall=soon", 400);
}

static void serving_kafka_is_enough_unless_another_peer_is_ready(void **state)
{
    (void)state;
    reported = (struct hub_status){.serves_feeds = true, .node.service = NODE_KEEPS};
    expect_status("/readyz", 503);
    expect_status("/readyz?for=any", 200);
    reported.node.service = NODE_SHEDS_SLOWLY;
    expect_status("/readyz?for=any", 200);
    reported.node.service = NODE_SHEDS;
    expect_status("/readyz?for=any", 503);
    expect_status("/readyz?for=kafka", 200);
}

static void a_peer_that_is_drained_or_serves_no_kafka_is_not_ready_for_any(void **state)
{
    (void)state;
    reported = (struct hub_status){.node.service = NODE_KEEPS};
    expect_status("/readyz?for=any", 503);
    reported.serves_feeds = reported.drain.drained = true;
    expect_status("/readyz?for=any", 503);
    reported = (struct hub_status){.serves_cluster = true, .node.service = NODE_SERVES};
    expect_status("/readyz?for=any", 503);
    reported = (struct hub_status){.ready = true};
    expect_status("/readyz?for=any", 200);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(only_a_stall_over_the_limit_fails_the_liveness_probe),
        cmocka_unit_test(a_limit_that_is_no_number_of_seconds_is_refused),
        cmocka_unit_test(serving_kafka_is_enough_unless_another_peer_is_ready),
        cmocka_unit_test(a_peer_that_is_drained_or_serves_no_kafka_is_not_ready_for_any),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
