/* Claims of transport/hub/bus/bus.h. */
#include "tests/unit/transport/hub_fixture.h"

/* The first bytes of each message, as every release writes them: an array header and the type. */
static void messages_begin_as_in_every_release(void **state)
{
    (void)state;
    static const struct {
        enum bus_type type;
        uint8_t bytes[2];
    } t[] = {{BUS_ASK, {0x96, 1}},    {BUS_TELL, {0x9e, 2}},    {BUS_JOIN, {0x96, 3}},
             {BUS_LEAVE, {0x96, 4}},  {BUS_REPORT, {0x92, 5}},  {BUS_RELAY, {0x93, 6}},
             {BUS_CENSUS, {0x95, 7}}, {BUS_RECOUNT, {0x92, 8}}, {BUS_TOLD, {0x92, 9}}};
    for (size_t i = 0; i < DUN_COUNT(t); i++) {
        struct dun_buf b = {0};
        bus_begin(&b, t[i].type);
        assert_int_equal(b.len, 2);
        assert_memory_equal(b.data, t[i].bytes, 2);
        dun_buf_deinit(&b);
    }
}

static uint64_t received;

static void add_field(struct hub *h, const char *from_peer, struct mp_reader *fields)
{
    (void)h;
    assert_string_equal(from_peer, "n2");
    received += mp_read_uint(fields);
}

static void a_handler_gets_its_own_type_only(void **state)
{
    (void)state;
    static const uint8_t types[] = {0, BUS_REPORT, BUS_TOLD, BUS_TYPE_END, 127};
    struct fx *f = fx_create();
    bus_listen(&f->hub, BUS_REPORT, add_field);
    for (size_t i = 0; i < DUN_COUNT(types); i++) {
        const uint8_t message[] = {0x92, types[i], 7};
        bus_receive(&f->hub, "n2", dun_slice(message, sizeof message));
    }
    assert_int_equal(received, 7);
    fx_destroy(f);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(messages_begin_as_in_every_release),
        cmocka_unit_test(a_handler_gets_its_own_type_only),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
