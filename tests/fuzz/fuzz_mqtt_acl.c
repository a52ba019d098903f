/* tests/fuzz/fuzz_mqtt_acl.c: Mosquitto's acl_file, and the decisions that follow from it.
 * Claims: any line is taken or refused; a rule without placeholders matches what the store's patterns match;
 * and a grant is found to overlap its topic. The first three lines are a user, a client id and a topic. */
#include "store/pattern.h"
#include "tests/fuzz/fuzz.h"
#include "transport/protocol/mqtt/acl_file.h"

static void compare_with_store(struct dun_slice filter, const struct mqtt_acl_question *q)
{
    struct mqtt_acl *acl = mqtt_acl_create();
    struct dun_buf pattern = {0}, channel = {0};
    const struct mqtt_acl_rule rule = {.user = q->user, .access = MQTT_READ, .filter = filter};
    dun_buf_str(&pattern, "@m:");
    dun_buf_slice(&pattern, filter);
    dun_buf_str(&channel, "@m:");
    dun_buf_slice(&channel, q->filter);
    if (mqtt_acl_add(acl, &rule) == NULL &&
        pattern_kind_of(dun_buf_view(&channel)) <= PATTERN_VALID) {
        bool grants = mqtt_acl_decide(acl, q) == MQTT_ACL_GRANTS;
        DUN_ASSERT(grants == pattern_contains(dun_buf_view(&pattern), dun_buf_view(&channel)));
        DUN_ASSERT(!grants || mqtt_acl_may_overlap(filter, q->filter));
    }
    dun_buf_deinit(&pattern);
    dun_buf_deinit(&channel);
    mqtt_acl_destroy(acl);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct dun_slice rest = dun_slice(data, size), user = dun_slice("", 0);
    struct mqtt_acl_question q = {.access = MQTT_READ};
    if (size == 0) return 0;
    struct mqtt_acl *acl = mqtt_acl_create();
    q.user = fuzz_copy(dun_slice_take(&rest, '\n'));
    q.client = fuzz_copy(dun_slice_take(&rest, '\n'));
    q.filter = fuzz_copy(dun_slice_take(&rest, '\n'));
    while (rest.len != 0) {
        struct dun_slice line = dun_slice_take(&rest, '\n');
        if (mqtt_acl_read_line(acl, line, &user) == NULL) (void)mqtt_acl_doubt_line(line);
        (void)mqtt_acl_line_denies_user(line);
        (void)mqtt_acl_find_flaw(line);
        DUN_ASSERT(fuzz_within(user, dun_slice(data, size)));
        compare_with_store(line, &q);
    }
    DUN_ASSERT(mqtt_acl_decide(acl, &q) != MQTT_ACL_DENIES || mqtt_acl_has_denials(acl));
    (void)mqtt_acl_depends_on_client(acl, &q);
    DUN_ASSERT(mqtt_acl_equal(acl, acl));
    mqtt_acl_destroy(acl);
    fuzz_copy_free(q.user);
    fuzz_copy_free(q.client);
    fuzz_copy_free(q.filter);
    return 0;
}
