/* Claims of transport/hub/cursor/place_channel.c about force_recovery_mode: cache. */
#include "../hub_fixture.h"

static void only_the_newest_message_is_recovered(void **state)
{
    static const char newest[] = "\"publications\":[{\"data\":9,\"offset\":9,";
    static const struct {
        const char *position;
        bool waits, gets;
    } t[] = {
        {"\"offset\":0", false, true},                   /* a new client that wants the state */
        {"\"epoch\":\"abc\",\"offset\":1", false, true}, /* what it has missed has expired */
        {"\"epoch\":\"abc\",\"offset\":7", false, true},
        {"\"epoch\":\"abc\",\"offset\":9", false, false},
        {"\"epoch\":\"def\",\"offset\":9", true, true}, /* a peer that lags has an older state */
    };
    struct hub_namespace ns = fx_namespaces[1];
    struct fx *f = fx_create();
    (void)state;
    ns.force_recovery_mode = 1;
    f->options.namespaces = &ns;
    f->options.namespace_count = 1;
    fx_publish_many(f, "short:a", 1, 9);
    for (size_t i = 0; i < DUN_COUNT(t); i++) {
        struct fx_client *c = fx_ws(f, true);
        char command[128];
        snprintf(command, sizeof command,
                 "{\"id\":2,\"subscribe\":{\"channel\":\"short:a\",\"recover\":true,%s}}",
                 t[i].position);
        fx_say(c, command);
        if (t[i].waits) assert_string_equal(fx_text(c), "");
        if (t[i].waits) fx_barrier(f, DUN_OK);
        const char *answer = fx_text(c);
        fx_has(answer, "\"recovered\":true");
        fx_lacks(answer, "push");
        assert_int_equal(strstr(answer, newest) != NULL, t[i].gets);
        fx_client_destroy(c);
    }
    fx_destroy(f);
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(only_the_newest_message_is_recovered)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
