/* tests/fuzz/fuzz_mqtt_users.c: the files that list the users of MQTT.
 * Claims: whatever the text, it becomes a table or is refused with a reason, and a hash that is taken
 * is within bounds. Mode byte: 0 YAML; 1 the lines of mosquitto_passwd. */
#include "cmd/dunlind/config/config_users.h"
#include "tests/fuzz/fuzz.h"
#include "transport/codec/password_hash.h"

static char *const variables[] = {(char[]){"A=word"}, (char[]){"L=a,b/#"}, NULL};

/* The real one would read files of the fuzzer's choice. */
static char *read_password(struct config *c, const char *key, const char *path,
                           const struct config_source *at)
{
    (void)c;
    (void)key;
    (void)at;
    return dun_strdup(path);
}

/* Without a NUL after it, so that a read beyond its end shows. */
static void check_hash(struct dun_slice line)
{
    struct password_hash hash;
    (void)dun_slice_take(&line, ':');
    if (password_hash_parse(line, &hash) != NULL) return;
    DUN_ASSERT(hash.iterations <= PASSWORD_ITERATIONS_MAX);
    DUN_ASSERT(hash.memory_kib <= PASSWORD_ARGON2_KIB_MAX && hash.digest_len <= sizeof hash.digest);
    DUN_ASSERT(hash.salt_len >= 1 && hash.salt_len <= PASSWORD_SALT_MAX);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    const struct config_source at = {.from = dun_slice_str("--set")};
    struct fuzz_in in = {data, size};
    bool hashes = (fuzz_u8(&in) & 1) != 0;
    struct dun_slice rest = fuzz_rest(&in);
    if (rest.len == 0) return 0;
    struct config *c = dun_calloc(1, sizeof *c);
    char *text = dun_calloc(1, rest.len + 1);
    memcpy(text, rest.data, rest.len);
    config_init(c);
    config_set(c, "mqtt.namespace", "@m", at);
    const struct hub_namespace *ns = config_namespace(c, "@m", at);
    if (hashes) {
        check_hash(rest);
        config_users_read_hashes(c, "users", text);
    } else {
        config_read_users_text(c, "users", text, variables);
    }
    config_users_build(c, ns, read_password);
    DUN_ASSERT((c->fault_count == 0) == (c->faults.len == 0));
    DUN_ASSERT(c->fault_count != 0 || c->mqtt.users.table != NULL);
    config_deinit(c);
    dun_free(c);
    dun_free(text);
    return 0;
}
