/* Claims of sub_offer_run(): messages that come together reach each subscriber exactly as they do
 * one by one. */
#include "tests/unit/transport/hub_fixture.h"
#include "transport/codec/payload.h"

enum { CLIENTS = 9, MESSAGES = 100 };

static struct fx_client *stream(struct fx *f, const char *target)
{
    struct fx_client *c = fx_client(f);
    char text[128];
    int n = snprintf(text, sizeof text, "GET %s HTTP/1.1\r\nHost: h\r\n\r\n", target);
    fx_feed(c, text, (size_t)n);
    fx_http(c);
    return c;
}

static struct fx_client *subscriber(struct fx *f, const char *options)
{
    struct fx_client *c = fx_ws(f, true);
    char text[192];
    (void)snprintf(text, sizeof text, "{\"id\":2,\"subscribe\":{\"channel\":\"a\"%s}}", options);
    fx_say(c, text);
    fx_lacks(fx_text(c), "error");
    return c;
}

static struct store_msg *past_history(struct fx *f)
{
    struct store_op op = {.type = STORE_OP_PUBLISH};
    struct store_result result;
    op.publish.channel = dun_slice_str("a");
    op.publish.data = dun_slice_str("0");
    op.publish.options.skip_history = true;
    struct dun_blob *blob = fx_encode(&op);
    struct store_msg *m = fx_apply(f, blob, &result);
    dun_blob_unref(blob);
    return m;
}

/* Appends to got[i] what client i receives if the hub gets @at_once messages in each call. The
 * message at @binary_at is not JSON. Returns the pieces in the output of the first client. */
static uint32_t deliver_all(uint32_t at_once, uint32_t binary_at, struct dun_buf got[CLIENTS])
{
    struct fx *f = fx_create();
    struct hub_namespace ns = fx_namespaces[0];
    struct fx_client *c[CLIENTS];
    struct store_msg *msgs[MESSAGES];
    ns.allowed_delta_types = 1;
    ns.allow_tags_filter = true;
    f->options.namespaces = &ns;
    f->options.namespace_count = 1;
    for (uint32_t i = 0; i < 3; i++)
        c[i] = subscriber(f, "");
    c[3] = subscriber(f, ",\"delta\":\"fossil\"");
    c[4] = subscriber(f, ",\"tf\":{\"key\":\"k\",\"cmp\":\"ex\"}");
    c[5] = stream(f, "/events/a");
    c[6] = stream(f, "/events?channel=a&channel=b");
    c[7] = subscriber(f, "");
    session_set_blocked(&c[7]->s, true);
    for (uint32_t i = 0; i < MESSAGES; i++) {
        char data[96];
        (void)snprintf(data, sizeof data, "\"a text that is long enough for a delta to pay: %u\"",
                       i);
        struct dun_slice payload = dun_slice_str(data);
        if (i == binary_at) data[0] = PAYLOAD_MARK;
        msgs[i] = i == 0 || i == 70 ? past_history(f)
                                    : fx_log_bytes(f, i % 40 == 39 ? "b" : "a", payload);
        if (i == 5) c[8] = subscriber(f, ""); /* its cursor is inside the first run */
    }
    for (uint32_t i = 0; i < MESSAGES; i += at_once)
        hub_deliver(&f->hub, msgs + i, at_once);
    uint32_t pieces = c[0]->s.out_count;
    hub_check(&f->hub);
    session_set_blocked(&c[7]->s, false);
    for (uint32_t i = 0; i < CLIENTS; i++) {
        fx_pull(c[i]);
        dun_buf_slice(&got[i], dun_buf_view(&c[i]->got));
        fx_client_destroy(c[i]);
    }
    for (uint32_t i = 0; i < MESSAGES; i++)
        store_msg_unref(msgs[i]);
    fx_destroy(f);
    return pieces;
}

static void a_run_gives_the_bytes_of_its_messages_in_fewer_pieces(void **state)
{
    (void)state;
    static const uint32_t binary_at[] = {MESSAGES, 50};
    for (size_t k = 0; k < DUN_COUNT(binary_at); k++) {
        struct dun_buf single[CLIENTS] = {0}, together[CLIENTS] = {0};
        assert_true(deliver_all(1, binary_at[k], single) >= MESSAGES / 2);
        uint32_t pieces = deliver_all(MESSAGES, binary_at[k], together);
        if (binary_at[k] == MESSAGES) assert_int_equal(pieces, 6);
        for (uint32_t i = 0; i < CLIENTS; i++) {
            if (!dun_slice_eq(dun_buf_view(&single[i]), dun_buf_view(&together[i])))
                fail_msg("client %u in row %zu", i, k);
            dun_buf_deinit(&single[i]);
            dun_buf_deinit(&together[i]);
        }
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_run_gives_the_bytes_of_its_messages_in_fewer_pieces)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
