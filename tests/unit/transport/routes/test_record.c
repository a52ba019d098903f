/* Claims of transport/routes/record.h. */
#include "store/deletion.h"
#include "tests/unit/store/fixture.h"
#include "transport/routes/record.h"

#define S(text) dun_slice_str(text)
#define BYTES(text) dun_slice(text, sizeof(text) - 1)
#define TEST(test) cmocka_unit_test_setup_teardown(test, setup, teardown)

enum { NOW_MS = 1000000 };

struct fixture {
    struct route in, out;
    struct route_record record, exported;
    struct dun_buf buffer;
};

static int setup(void **state)
{
    struct fixture *f = dun_calloc(1, sizeof *f);
    f->in = (struct route){.filter = "@t:cars/+", .template = "cars/{key}", .imports = true};
    f->record.key = S("7");
    *state = f;
    return 0;
}

static int teardown(void **state)
{
    struct fixture *f = *state;
    route_record_deinit(&f->record);
    route_record_deinit(&f->exported);
    dun_buf_deinit(&f->buffer);
    dun_free(f);
    return 0;
}

static struct route_import_result import(struct fixture *f)
{
    return route_message_of(&f->in, &f->record, NOW_MS, &f->buffer);
}

/* Returns false if a header was left out. */
static bool round_trip(struct fixture *f)
{
    struct route_import_result r = import(f);
    assert_null(r.loss);
    route_record_of(&f->out, &r.message, &f->exported);
    return !r.lacks_headers;
}

static struct dun_slice header(const struct fixture *f, const char *name)
{
    return route_record_find(&f->exported, S(name));
}

static void a_value_and_its_headers_survive_both_ways(void **state)
{
    const struct dun_slice values[] = {S(""), S("{\"a\": 1}"), S(" 1 "), S("{"), BYTES("\0\xff")};
    struct fixture *f = *state;
    route_record_add(&f->record, S("dunlin-correlation-data"), BYTES("\0\xff"));
    route_record_add(&f->record, S("dunlin-content-type"), S("text/plain"));
    route_record_add(&f->record, S("dunlin-user"), S("admin"));
    route_record_add(&f->record, S("empty"), (struct dun_slice){0});
    for (size_t i = 0; i < DUN_COUNT(values); i++) {
        f->record.value = values[i];
        assert_true(round_trip(f));
        assert_true(f->exported.value.data != NULL && dun_slice_eq(f->exported.value, values[i]));
    }
    assert_true(dun_slice_is(f->exported.key, "cars/7"));
    assert_true(dun_slice_eq(header(f, "dunlin-correlation-data"), BYTES("\0\xff")));
    assert_true(dun_slice_is(header(f, "dunlin-content-type"), "text/plain"));
    assert_non_null(header(f, "empty").data);
    assert_null(header(f, "dunlin-user").data);
}

static void a_key_cannot_leave_its_level(void **state)
{
    char longest[DUN_CHANNEL_MAX];
    memset(longest, 'a', sizeof longest);
    const size_t room = sizeof longest - strlen("@t:cars/");
    const struct dun_slice bad[] = {{0},           S(""),         S("a/b"),
                                    S("+"),        S("a#"),       S("\n"),
                                    BYTES("a\0b"), S("\xc0\xaf"), dun_slice(longest, room + 1)};
    struct fixture *f = *state;
    for (size_t i = 0; i < DUN_COUNT(bad); i++) {
        f->record.key = bad[i];
        if (import(f).loss == NULL) fail_msg("key %zu", i);
    }
    f->record.key = dun_slice(longest, room);
    assert_int_equal(import(f).message.channel.len, DUN_CHANNEL_MAX);
}

static void a_header_that_a_client_would_refuse_is_left_out(void **state)
{
    static char huge[1 << 16];
    memset(huge, 'a', sizeof huge);
    const struct route_header bad[] = {{S("a"), S("\xff")},
                                       {S("\x01"), S("a")},
                                       {S("a"), dun_slice(huge, sizeof huge)},
                                       {S("dunlin-response-topic"), S("a/#")},
                                       {S("dunlin-response-topic"), S("")}};
    struct fixture *f = *state;
    for (size_t i = 0; i < DUN_COUNT(bad); i++) {
        f->record.headers.len = 0;
        route_record_add(&f->record, bad[i].name, bad[i].value);
        route_record_add(&f->record, S("good"), S("1"));
        assert_false(round_trip(f));
        assert_null(route_record_find(&f->exported, bad[i].name).data);
        assert_true(dun_slice_is(header(f, "good"), "1"));
    }
}

static void expiry_counts_from_the_records_time(void **state)
{
    struct fixture *f = *state;
    f->in.expiry_ms = 5000;
    f->record.time_ms = NOW_MS + 9000;
    assert_int_equal(import(f).expiry_s, 5);
    f->record.time_ms = NOW_MS - 4999;
    assert_int_equal(import(f).expiry_s, 1);
    f->record.time_ms--;
    assert_non_null(import(f).loss);
}

static void a_tombstone_deletes_a_retained_message(void **state)
{
    struct fixture *f = *state;
    f->in.retains = true;
    assert_true(round_trip(f) && f->exported.value.data == NULL && !import(f).keeps);
    f->record.value = S("null");
    assert_true(round_trip(f) && dun_slice_is(f->exported.value, "null") && import(f).keeps);
}

static void a_device_cannot_forge_a_header_or_lack_a_key(void **state)
{
    struct fixture *f = *state;
    const struct store_envelope e = {.flags = 1 | STORE_ENVELOPE_SENDER,
                                     .publisher = 1,
                                     .user = S("ann"),
                                     .client = S("c1"),
                                     .properties = BYTES("\x26\0\013dunlin-user\0\001x")};
    store_envelope_write(&f->buffer, &e);
    const struct route_message m = {
        .channel = S("@t:a//c"), .data = S("1"), .tags = dun_buf_view(&f->buffer)};
    route_record_of(&(struct route){.template = "{user}/{client}{{{level:3}"}, &m, &f->exported);
    assert_true(dun_slice_is(f->exported.key, "ann/c1{c"));
    assert_true(dun_slice_is(header(f, "dunlin-user"), "ann"));
    assert_true(dun_slice_is(header(f, "dunlin-qos"), "1"));
    route_record_of(&(struct route){.template = "{level:2}{level:4}"}, &m, &f->exported);
    assert_true(dun_slice_is(f->exported.key, "a//c"));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(a_value_and_its_headers_survive_both_ways),
        TEST(a_key_cannot_leave_its_level),
        TEST(a_header_that_a_client_would_refuse_is_left_out),
        TEST(expiry_counts_from_the_records_time),
        TEST(a_tombstone_deletes_a_retained_message),
        TEST(a_device_cannot_forge_a_header_or_lack_a_key),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
