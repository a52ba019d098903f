/* Claims of dunlind's options and configuration, by running the program that
 * lies beside this one. */
#include <setjmp.h>
#include <stdarg.h>
#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <unistd.h>

#include <cmocka.h>

#include "base/assert.h"

#include <netinet/in.h>
#include <signal.h>
#include <sys/prctl.h>
#include <sys/socket.h>

static char dir[] = "/tmp/dunlind-test-XXXXXX";
static char program[4096];

/* Runs it through the shell in @dir; its exit status, all it said in @said. */
static int run(const char *args, char *said, size_t size)
{
    char command[8192];
    snprintf(command, sizeof command, "cd %s && env -u DUNLIN_NAME %s%s 2>&1", dir, "", args);
    char *at = strstr(command, "DUNLIND");
    assert_non_null(at);
    char whole[12400];
    snprintf(whole, sizeof whole, "%.*s%s%s", (int)(at - command), command, program, at + 7);
    FILE *f = popen(whole, "r");
    assert_non_null(f);
    size_t n = fread(said, 1, size - 1, f);
    said[n] = '\0';
    while (fgetc(f) != EOF) /* closing the pipe early would kill the program */
        continue;
    int status = pclose(f);
    assert_true(WIFEXITED(status));
    return WEXITSTATUS(status);
}

static void write_file(const char *name, const char *text)
{
    char path[128];
    snprintf(path, sizeof path, "%s/%s", dir, name);
    FILE *f = fopen(path, "w");
    assert_non_null(f);
    fputs(text, f);
    fclose(f);
    assert_int_equal(chmod(path, 0600), 0);
}

struct row {
    const char *text, *want;
};

/* The output of --check for each file. */
static void check_rows(const struct row *t, size_t count)
{
    char said[4096];
    for (size_t i = 0; i < count; i++) {
        write_file("c.yaml", t[i].text);
        int status = run("DUNLIND --check --config c.yaml", said, sizeof said);
        bool ok = strcmp(t[i].want, "configuration ok") == 0;
        bool elsewhere = strstr(said, "ok, but this host cannot run it") != NULL;
        if (strstr(said, t[i].want) == NULL || status != (ok ? 0 : elsewhere ? 71 : 78))
            fail_msg("row %zu: status %d, said: %s", i, status, said);
    }
}

static void a_file_has_the_shape_of_the_keys(void **state)
{
    (void)state;
    static const struct row t[] = {
        {"", "c.yaml: is empty"},
        {"# nothing yet\n", "c.yaml: is empty"},
        {"hello\n", "c.yaml: has no keys"},
        {"name: n1\nstroe: {max_memory: 1GiB}\n",
         "c.yaml:2: unknown key \"stroe\"; did you mean store"},
        {"name: n1\nstore:\n  max_memroy: 1GiB\n",
         "c.yaml:3: unknown key \"max_memroy\"; did you mean store: {max_memory: ...}"},
        {"namespaces:\n  - name: a\n  - name: b\n    history: 7\n",
         "c.yaml:4: history: no namespace option has this name"},
        {"api: {key:0123456789abcdef}\n",
         "c.yaml:1: unknown key \"key...\"; write a blank after the colon"},
        {"name: n1\nhistory_size: 5\n", "did you mean namespaces: [{history_size: ...}]"},
        {"name: n1\nname: n2\n", "c.yaml:2: name: is in line 1 already"},
        {"namespaces:\n  - name: a\n  - name: a\n", "c.yaml:3: namespaces: \"a\" is there twice"},
        {"namespaces:\n  - name: a:b\n", "c.yaml:2: namespaces: \"a:b\" is not a name"},
        {"namespaces:\n  - history_size: 5\n", "c.yaml:2: namespaces: an entry without a name"},
        {"voters: n1\n", "c.yaml:1: voters: is a list; write voters: [n1]"},
        {"name: [n1]\n", "c.yaml:1: name: takes one value"},
        {"name:\n", "c.yaml:1: name: has no value"},
        {"name: \"n\\0\"\n", "c.yaml:1: name: has a NUL in it"},
        {"client:\n  # listen: \":80\"\n", "configuration ok"},
        {"client: 80\n", "c.yaml:1: client: has keys of its own"},
        {"namespaces: {name: a}\n", "c.yaml:1: namespaces: is a list"},
        {"name: n1\n---\nvoters: [n1, n2]\n", "c.yaml:2: a second document begins here"},
        {"---\nname: n1\n...\n", "configuration ok"},
        {"name: [\n", "c.yaml:2: the file ends in the middle of a value"},
        {"voters: [a, b\nname: a\n", "c.yaml:2: the bracket of line 1 is not closed"},
        {"client:\n\tinsecure: true\n", "c.yaml:2: there is a tab in this line"},
        {"name n1\nvoters: [n1]\n", "c.yaml:2: this is not YAML from column 7 on"},
        {"name: \xff\n", "c.yaml:1: this is not UTF-8 text"},
    };
    check_rows(t, DUN_COUNT(t));
}

static void a_bad_value_is_named_with_its_line(void **state)
{
    (void)state;
    static const struct row t[] = {
        {"name: n1\nstore: {max_memory: 512}\n",
         "c.yaml:2: store.max_memory: \"512\" is not a size; write for instance 64KiB"},
        {"namespaces:\n  - name: a\n  - name: b\n    history_ttl: 7\n",
         "c.yaml:4: history_ttl: \"7\" is not a duration; write for instance 500ms"},
        {"client: {insecure: maybe}\n",
         "c.yaml:1: client.insecure: \"maybe\" is neither true nor false"},
        {"client: {listen: \"8000\"}\n", "c.yaml:1: client.listen: \"8000\" is not an address"},
        {"client: {listen: \"[::1]:8123\"}\n", "configuration ok"},
        {"client: {listen: \"::1:80\"}\n", "is not an address: an IPv6 address needs brackets"},
        {"join: [\"::1:80\"]\n", "is not an address to connect to: an IPv6 address needs brackets"},
        {"client:\n  listen: [::1]:80\n", "c.yaml:2: this line is not YAML; write an IPv6"},
        {"client: {listen: [fd00::1]:80}\n", "c.yaml:1: this line is not YAML; write an IPv6"},
        {"join: [[fd00::1]:80]\n", "and an IPv6 address in quotes"},
        {"join:\n  - [fd00::1]:80\n", "c.yaml:2: this line is not YAML; write an IPv6"},
        {"namespaces:\n  - name: @iot\n",
         "c.yaml:2: this line is not YAML; write a tree's name in quotes"},
        {"namespaces: [{name: @iot}]\n", "write a tree's name in quotes"},
        {"namespaces: [{name: \"@iot\", publish_patterns: [a/{user}]}]\n",
         "write a pattern in quotes"},
        {"namespaces: [{name: \"@iot\", publish_patterns: [\"a/{user}\"}]\n",
         "the bracket of line 1"},
        {"namespaces: [{name: \"@iot\", publish_patterns: [\"a/{user}\"]}]\n", "configuration ok"},
        {"client: {ping_interval: 2s}\n", "configuration ok"}, /* the pong's default follows */
        {"client: {ping_interval: 1h, pong_timeout: 59m}\n", "configuration ok"},
        {"client: {ping_interval: 25}\n",
         "c.yaml:1: client.ping_interval: \"25\" is not a duration"},
        {"client: {ping_interval: 0}\n",
         "c.yaml:1: client.ping_interval: \"0\" is out of range; write 2s to 1h"},
        {"client:\n  ping_interval: 2h\n",
         "c.yaml:2: client.ping_interval: \"2h\" is out of range"},
        {"client: {ping_interval: 2500ms}\n",
         "client.ping_interval: 2500ms; it must be a whole number of seconds, for instance 3s"},
        {"log: {level: loud}\n",
         "c.yaml:1: log.level: \"loud\" is no level; write error, warning, info or debug"},
        {"log: {level: error}\n", "configuration ok"},
        {"client: {pong_timeout: 0s}\n", "client.pong_timeout: \"0s\" is out of range"},
        {"client: {pong_timeout: 1500ms}\n",
         "client.pong_timeout: 1500ms; it must be a whole number of seconds"},
        {"client: {max_per_address: auto, trusted_addresses: [10.0.0.7, \"2001:db8::/32\"]}\n",
         "configuration ok"},
        {"client: {trusted_addresses: [10.0.0.0/33]}\n", "is neither an address nor a network"},
        {"workers: 0\n", "c.yaml:1: workers: \"0\" is neither a number nor auto"},
        {"workers: 9999\n", "c.yaml:1: workers: \"9999\" is out of range; write 1 to 64"},
        {"join: [nowhere]\n", "c.yaml:1: join: \"nowhere\" is not an address"},
        {"name: \"a b\"\n", "name: \"a b\" is not a peer's name"},
        {"name: \xc3\xbc\n", "is not a peer's name"}, /* the links take ASCII only */
        {"name: n1\ngossip: {listen: \"127.0.0.311:7946\"}\n",
         "c.yaml:2: gossip.listen: \"127.0.0.311:7946\" is not an address"},
        {"api: {key: \"...\"}\n", "c.yaml:1: api.key: this secret is still the placeholder"},
        {"token: {hmac_secret: ...}\n", "token.hmac_secret: this secret is still the placeholder"},
        {"api: {key: fifteen-letters}\n", "c.yaml:1: api.key: this secret has under 16 bytes"},
        {"api: {key: \"\"}\n", "c.yaml:1: api.key: this secret is empty"},
        {"api: {key: xxxxxxxxxxxxxxxx}\n", "api.key: this secret is one letter repeated"},
        {"client: {allowed_origins: [\"https://a/\"]}\n",
         "client.allowed_origins: \"https://a/\" is not what browsers send; write \"https://a\""},
        {"client: {allowed_origins: [a.example]}\n", "write \"https://a.example\", or http://"},
        {"client: {allowed_origins: [\"http://A.example:80\"]}\n", "write \"http://a.example\""},
        {"client: {allowed_origins: [\"https://{a,b}.example\"]}\n",
         "is no origin; write SCHEME://HOST"},
        {"client: {allowed_origins: [\"*\", \"null\", \"capacitor://localhost\"]}\n",
         "configuration ok"},
        {"client: {advertise: \":8000\"}\n", "client.advertise: \":8000\" is not an address"},
    };
    check_rows(t, DUN_COUNT(t));
}

static void values_that_do_not_go_together_are_named(void **state)
{
    (void)state;
    static const struct row t[] = {
        {"name: n1\nvoters: [n1, n2, n3]\njoin: [10.0.0.11:7946, 10.0.0.12:7946]\n"
         "cluster: {key_file: good.key, loss_timeout: 0}\n"
         "client: {listen: 0.0.0.0:8000, allowed_origins: [\"https://app.example\"], insecure: "
         "false}\ngossip: {listen: 10.0.0.11:7946}\nreplication: {listen: 10.0.0.11:7947, "
         "max_inflight: 64}\napi: {key: \"the key of the API\"}\ntoken: {hmac_secret: \"the secret "
         "of the tokens\"}\n"
         "store: {max_memory: 512MiB}\nworkers: auto\nnamespaces:\n"
         "  - {name: \"\", history_size: 100, history_ttl: 300s, force_recovery: true, presence: "
         "true}\n  - {name: chat, history_size: 1000, history_ttl: 1h, "
         "allow_subscribe_for_client: true, allow_publish_for_client: true}\n",
         "c.yaml:6: gossip.listen: 10.0.0.11:7946 is not an address of this host"},
        {"client: {ping_interval: 5s, pong_timeout: 5s}\n",
         "client.pong_timeout: 5s is not below client.ping_interval, 5s"},
        {"client: {pong_timeout: 25s}\n", "is not below client.ping_interval, 25s"},
        {"voters: [a, b, c, d, e, f, g, h]\n", "c.yaml:1: voters: 8 entries"},
        {"voters:\n  - a\n  - b\n  - a\n", "c.yaml:4: voters: \"a\" is named twice"},
        {"name: a\nvoters: [a, b]\n", "c.yaml:2: voters: 2 peers survive no more losses than 1"},
        {"name: n1\njoin: [10.0.0.12:7946]\n", "configuration ok"},
        {"voters: 3\njoin: [peers.example:7946]\nbootstrap_expect: 5\nreplace_after: 2m\nzone: a\n",
         "configuration ok"},
        {"voters: 4\n", "c.yaml:1: voters: 4 peers survive no more losses than 3"},
        {"voters: 9\n", "c.yaml:1: voters: 9 is out of range"},
        {"voters: 3\nbootstrap_expect: 2\n", "c.yaml:2: bootstrap_expect: 2 peers cannot found"},
        {"voters: 3\nzone: a b\n", "c.yaml:2: zone: write printable"},
        {"name: 3\nvoters: 3\nbootstrap_expect: 3\n", "configuration ok"},
        {"name: 3\nvoters: [3]\nbootstrap_expect: 3\n", "c.yaml:3: bootstrap_expect: works only"},
        {"name: n1\nvoters: [3]\n", "c.yaml:1: name: \"n1\" is not in voters"},
        {"name: n1\nvoters: [n1]\nreplace_after: 5s\n", "c.yaml:3: replace_after: works only"},
        {"name: n4\nvoters: [n1]\njoin: [10.0.0.12:7946]\n", "configuration ok"},
        {"name: n1\nvoters: [n1]\njoin: [10.0.0.12:7946]\n", "configuration ok"},
        {"name: n4\nvoters: [n1, n2, n3]\n", "c.yaml:1: name: \"n4\" is not in voters"},
        {"voters: [n1]\njoin: [\"10.0.0.311:7946\"]\n",
         "c.yaml:2: join: \"10.0.0.311:7946\" is not an address"},
        {"client: {listen: \":8123\"}\ngossip: {listen: \"127.0.0.1:8123\"}\n",
         "c.yaml:2: gossip.listen: 127.0.0.1:8123 is the port of client.listen too"},
        {"client: {listen: \":8123\", proxy_protocol: \"127.0.0.1:8123\"}\n",
         "c.yaml:1: client.proxy_protocol: 127.0.0.1:8123 is the port of client.listen too"},
        {"client: {proxy_protocol: \":8124\"}\n", "configuration ok"}, /* needs no cluster key */
        {"client: {proxy_protocol: \"8124\"}\n",
         "c.yaml:1: client.proxy_protocol: \"8124\" is not an address"},
        {"client: {listen: \"[::1]:8123\"}\ngossip: {listen: \"127.0.0.1:8123\"}\n",
         "configuration ok"},
        {"client: {listen: [\"127.0.0.1:8123\", \"127.0.0.2:8123\"]}\n", "configuration ok"},
        {"client: {listen: [\":8123\", \"[::1]:8123\"]}\n", "configuration ok"},
        {"client: {listen: [\"127.0.0.1:8123\", \":8123\"]}\n",
         "c.yaml:1: client.listen: :8123 is the port of client.listen too"},
        {"client: {listen: [\":8123\", \"x\"]}\n",
         "c.yaml:1: client.listen: \"x\" is not an address"},
        {"client: {listen: \":7948\"}\n", "configuration ok"}, /* the default gives way */
        {"client: {listen: \":7948\"}\nadmin: {listen: \":7948\"}\n",
         "admin.listen: :7948 is the port of client.listen too"},
        {"client: {listen: \":7948\"}\nadmin: {listen: none}\n", "configuration ok"},
        {"admin: {listen: nowhere}\n", "c.yaml:1: admin.listen: \"nowhere\" is not an address"},
        {"client: {assign: ip}\n", "configuration ok"},
        {"client: {assign: port}\n", "c.yaml:1: client.assign: \"port\" is neither ip nor ip_port"},
        {"client: {listen: \"192.0.2.1:8000\"}\n",
         "c.yaml:1: client.listen: 192.0.2.1:8000 is not an address of this host"},
        {"client: {listen: \"no-host.invalid:8000\"}\n",
         "c.yaml:1: client.listen: the name in no-host.invalid:8000 has no address"},
        {"gossip: {listen: \"0.0.0.0:0\"}\n", "c.yaml:1: gossip.listen: 0.0.0.0:0 is not a "
                                              "loopback address and there is no cluster key"},
        {"namespaces:\n  - name: a\n    force_recovery: true\n",
         "c.yaml:3: force_recovery: namespace \"a\" keeps no history"},
        {"namespaces:\n  - name: a\n    history_size: 5\n",
         "c.yaml:3: history_size: keeps nothing in namespace \"a\" without the other"},
    };
    check_rows(t, DUN_COUNT(t));
}

/* ---- Kafka ---- */

#ifdef DUN_KAFKA
#define TOPIC "kafka: {brokers: [\"k:9092\"], topics: [t]}\n"
#define BROKER "kafka: {brokers: [\"k:9092\"]}\nnamespaces:\n  - "

static void what_is_said_about_kafka_is_checked(void **state)
{
    (void)state;
    static const struct row t[] = {
        {TOPIC, "configuration ok"},
        {"kafka: {brokers: [\"[::1]:9092\", a.example:1], topics: [a.b-c_D, \"re:^x{2}$\"], "
         "partitioner: crc32, max_memory: 16MiB, history_memory: 1GiB}\n",
         "configuration ok"},
        {"kafka: {brokers: [k]}\n",
         "c.yaml:1: kafka.brokers: \"k\" is not the address of a broker; write HOST:PORT"},
        {"kafka:\n  topics:\n    - a\n    - a b\n",
         "c.yaml:4: kafka.topics: \"a b\" is no topic's name"},
        {"kafka: {topics: [a, a]}\n", "kafka.topics: \"a\" is named twice"},
        {"kafka: {topics: [\"re:(\"]}\n", "kafka.topics: \"re:(\" is no regular expression"},
        {"kafka: {topics: [\"re:\"]}\n", "kafka.topics: \"re:\" is no regular expression"},
        {"kafka: {topics: [\"re:((a{99}){99}){99}\"]}\n", "repeats more than 1000 times"},
        {"kafka: {topics: [t]}\n", "c.yaml:1: kafka.brokers: missing, though there are topics"},
        {"kafka: {partitioner: random}\n",
         "kafka.partitioner: \"random\" is no value for this; write one of murmur2, crc32"},
        {"kafka: {max_memory: 1MiB}\n", "kafka.max_memory: \"1MiB\" is out of range; write 16MiB"},
        {"namespaces: [{name: /}]\n",
         "c.yaml:1: namespaces: \"/\" is for the channels of kafka.topics, which is not set"},
        {TOPIC "namespaces: [{name: /, history_size: 0}]\n", "configuration ok"},
        {TOPIC "namespaces: [{name: /, kafka_direction: out}]\n", "configuration ok"},
        {TOPIC "namespaces: [{name: /, kafka_channel: \"{key}\"}]\n",
         "c.yaml:2: kafka_channel: namespace \"/\" has the topics of kafka.topics"},
        {TOPIC "namespaces: [{name: /, allow_publish_for_client: true}]\n",
         "c.yaml:2: allow_publish_for_client: namespace \"/\" only reads from Kafka"},
    };
    check_rows(t, DUN_COUNT(t));
}

static void a_namespace_of_a_topic_is_checked(void **state)
{
    (void)state;
    static const struct row t[] = {
        {BROKER "{name: a, kafka_topic: a, kafka_channel: \"{topic}:{key}\", "
                "kafka_direction: both, kafka_tags: [region], kafka_payload: base64, "
                "kafka_tombstones: drop, kafka_bad_keys: base64url, history_size: 9, history_ttl: "
                "1m, allow_publish_for_client: true}\n",
         "configuration ok"},
        {BROKER "{name: a, kafka_topic: b, kafka_channel: \"$a:{header:x}/{key}\"}\n",
         "configuration ok"},
        {BROKER "{name: a, kafka_topic: \"re:^a\", kafka_direction: both}\n", "configuration ok"},
        {"namespaces: [{name: a, kafka_topic: a}]\n", "c.yaml:1: kafka.brokers: missing"},
        {BROKER "name: a\n    kafka_topic: a b\n",
         "c.yaml:4: kafka_topic: \"a b\" is no topic's name"},
        {BROKER "name: a\n    kafka_tags: [x]\n",
         "c.yaml:4: kafka_tags: namespace \"a\" has no topic; write kafka_topic: NAME"},
        {BROKER "name: a\n    kafka_topic: a\n    kafka_tags: x\n",
         "c.yaml:5: kafka_tags: is a list; write kafka_tags: [x]"},
        {BROKER "name: a\n    kafka_topic: a\n    kafka_tags: [x, x]\n",
         "c.yaml:5: kafka_tags: \"x\" is named twice"},
        {BROKER "{name: \"\", kafka_topic: a}\n",
         "c.yaml:3: kafka_topic: the default namespace cannot have one"},
        {BROKER "name: a\n    kafka_topic: b\n    kafka_channel: \"b:{key}\"\n",
         "c.yaml:5: kafka_channel: \"b:{key}\", character 1: these channels are not in namespace "
         "\"a\"; begin with \"a:\""},
        {BROKER "{name: a, kafka_topic: a, kafka_channel: \"a:{id}\"}\n",
         "kafka_channel: \"a:{id}\", character 3: {id} is unknown; write {topic}, {key} or "
         "{header:NAME}"},
        {BROKER "name: a\n    kafka_topic: b\n  - {name: b, kafka_topic: b}\n",
         "c.yaml:5: kafka_topic: namespace \"a\" reads \"b\" already"},
        {"kafka: {brokers: [\"k:1\"], topics: [b]}\nnamespaces: [{name: b, kafka_topic: b}]\n",
         "c.yaml:2: kafka_topic: namespace \"/\" reads \"b\" already"},
        {BROKER "{name: a, kafka_topic: a, kafka_direction: back}\n",
         "kafka_direction: \"back\" is no value for this; write one of in, out, both"},
        {BROKER "{name: a, kafka_topic: a, kafka_payload: xml}\n",
         "write one of json, text, base64"},
        {BROKER "{name: a, kafka_topic: a, kafka_tombstones: keep}\n",
         "write one of publish, drop"},
        {BROKER "{name: a, kafka_topic: a, kafka_bad_keys: keep}\n",
         "write one of drop, base64url"},
        {BROKER "name: a\n    kafka_topic: a\n    kafka_direction: out\n    force_recovery: true\n",
         "c.yaml:6: force_recovery: namespace \"a\" only writes to Kafka"},
        {BROKER "name: a\n    kafka_topic: a\n    history_size: 9\n    history_ttl: 9s\n    "
                "kafka_direction: out\n",
         "c.yaml:5: history_size: namespace \"a\" only writes to Kafka"},
        {BROKER "{name: a, kafka_topic: a, allow_publish_for_subscriber: true}\n",
         "allow_publish_for_subscriber: namespace \"a\" only reads from Kafka; write "
         "kafka_direction: both"},
    };
    check_rows(t, DUN_COUNT(t));
}

static void settings_of_librdkafka_are_passed_on(void **state)
{
    (void)state;
    static const struct row t[] = {
        {"kafka: {librdkafka: }\n", "configuration ok"},
        {"kafka: {librdkafka: {security.protocol: ssl, linger.ms: 5, debug: all}}\n",
         "configuration ok"},
        {"kafka: {librdkafka: ssl}\n", "c.yaml:1: kafka.librdkafka: has keys of its own"},
        {"kafka:\n  librdkafka:\n    group.id: g\n",
         "c.yaml:3: kafka.librdkafka.group.id cannot be set: every peer reads all partitions"},
        {"kafka: {librdkafka: {enable.auto.commit: true}}\n",
         "cannot be set: nothing is committed"},
        {"kafka: {librdkafka: {acks: 1}}\n", "kafka.librdkafka.acks cannot be set"},
        {"kafka: {librdkafka: {topic.acks: 1}}\n", "configuration ok"},
        {"kafka: {librdkafka: {bootstrap.servers: k}}\n", "write the brokers under kafka.brokers"},
        {"kafka: {librdkafka: {rebalance_cb: f}}\n", "cannot be set: it takes a function"},
        {"kafka: {librdkafka: {plugin.library.paths: none.so}}\n",
         "kafka.librdkafka.plugin.library.paths cannot be set: the peer's own code uses it"},
        {"kafka:\n  librdkafka:\n    sasl.mechansim: PLAIN\n",
         "c.yaml:3: kafka.librdkafka.sasl.mechansim: No such configuration property"},
        {"kafka: {librdkafka: {security.protocol: tls}}\n",
         "c.yaml:1: kafka.librdkafka.security.protocol: Invalid value"},
        {"kafka: {librdkafka: {sasl.password: ...}}\n",
         "kafka.librdkafka.sasl.password: this secret is still a placeholder"},
        {"kafka: {librdkafka: {sasl.password:geheim}}\n",
         "unknown key \"sasl.password...\"; write a blank after the colon"},
        {"kafka: {librdkafka: {client.id: [a]}}\n", "kafka.librdkafka.client.id: takes one value"},
        {"kafka.librdkafka.linger.ms: 5\n", "unknown key \"kafka.librdkafka.linger.ms\""},
    };
    static const char *const want[] = {"    security.protocol: ssl  ",
                                       "    # sasl.password: hidden  ",
                                       "    # ssl.key.password: hidden  ",
                                       "# DUNLIN_KAFKA_LIBRDKAFKA_SASL_PASSWORD\n",
                                       "    linger.ms: 7  ",
                                       "  - name: /\n    history_size: 100  ",
                                       "    force_recovery: true  ",
                                       "    kafka_tags: [a, b]  ",
                                       "    kafka_channel: \"o:{key}\"  "};
    char said[32768];
    check_rows(t, DUN_COUNT(t));
    write_file("c.yaml", "kafka:\n  brokers: [\"k:9092\"]\n  topics: [t]\n  librdkafka:\n"
                         "    security.protocol: ssl\n    sasl.password: geheim1\n"
                         "    ssl.key.password: geheim2\n    linger.ms: 5\n"
                         "namespaces: [{name: o, kafka_topic: o, kafka_tags: [a, b]}]\n");
    int status = run("sh -c 'd=DUNLIND; DUNLIN_KAFKA_LIBRDKAFKA_SASL_PASSWORD=geheim3 $d --config "
                     "c.yaml --set kafka.librdkafka.linger.ms=7 --print-config >1 && $d --config 1 "
                     "--print-config >2 && sed \"/: hidden/d; s/  *#.*//\" 1 >3 && sed \"s/  "
                     "*#.*//\" 2 | cmp - 3 && cat 1'",
                     said, sizeof said);
    if (status != 0) fail_msg("status %d: %s", status, said);
    for (size_t i = 0; i < DUN_COUNT(want); i++)
        if (strstr(said, want[i]) == NULL) fail_msg("no \"%s\" in: %s", want[i], said);
    assert_null(strstr(said, "geheim"));
}
#else
static void kafka_is_refused_by_a_build_without_it(void **state)
{
    (void)state;
    static const char remedy[] = "this dunlind was built without Kafka; install a package with it "
                                 "or build with -DDUN_KAFKA=ON";
    static const struct row t[] = {
        {"kafka: {brokers: [\"k:9092\"], topics: [t], librdkafka: {debug: all}}\n", remedy},
        {"kafka: {max_memory: 1GiB}\n", remedy},
        {"kafka: {librdkafka: {debug: all}}\n", remedy},
        {"namespaces: [{name: a, kafka_topic: a, kafka_tags: [x]}]\n", remedy},
        {"name: n1\n", "configuration ok"},
    };
    char said[32768];
    check_rows(t, DUN_COUNT(t));
    assert_int_equal(run("DUNLIND --print-config", said, sizeof said), 0);
    assert_null(strstr(said, "kafka"));
}
#endif

static const char key[] = "000102030405060708090a0b0c0d0e0f101112131415161718191a1b1c1d1e1f\n";

static void a_key_file_holds_keys_and_is_secret(void **state)
{
    (void)state;
    static const struct row t[] = {
        {"cluster: {key_file: none.key}\n", "c.yaml:1: cluster.key_file: cannot read none.key"},
        {"api: {key_file: secrets/api}\n", "api.key_file: cannot read secrets/api: No such file"},
        {"api: {key_file: a.key}\n", "(the working directory is /"},
        {"api: {key_file: aB/c}\n", "the name is not shown, as it could be the secret itself"},
        {"api: {key_file: blank}\n", "api.key_file: blank is empty"},
        {"mqtt: {password_file: passwd}\n", "mqtt.password_file: cannot read passwd: No such file"},
        {"mqtt: {users_file: 'a: {password: b}'}\n", "mqtt.users_file: cannot read the file"},
        {"cluster: {key_file: short.key}\n", "short.key:2: not a key of 32 bytes"},
        {"cluster: {key_file: empty.key}\n", "empty.key: holds no key"},
        {"cluster: {key_file: zero.key}\n", "zero.key:1: this key is all zeros"},
        {"cluster: {key_file: open.key}\n", "configuration ok"},
        {"cluster: {key_file: writable.key}\n",
         "c.yaml:1: cluster.key_file: all users of this host"},
        {"cluster: {key_file: /dev/zero}\n", "c.yaml:1: cluster.key_file: all users of this host"},
        {"cluster: {key_file: base64.key}\n", "configuration ok"},
    };
    char said[4096], bad[256];
    snprintf(bad, sizeof bad, "%s0011\n", key);
    write_file("short.key", bad);
    write_file("empty.key", "\n");
    write_file("blank", "\n");
    write_file("base64.key", "AAECAwQFBgcICQoLDA0ODxAREhMUFRYXGBkaGxwdHh8=\n");
    snprintf(bad, sizeof bad, "%064d\n", 0);
    write_file("zero.key", bad);
    write_file("open.key", key);
    write_file("writable.key", key);
    assert_int_equal(run("chmod 644 open.key; chmod 666 writable.key; DUNLIND --check --set "
                         "cluster.key_file=open.key",
                         said, sizeof said),
                     0);
    assert_non_null(
        strstr(said, "warning: --set: cluster.key_file: all users of this host may read open.key"));
    check_rows(t, DUN_COUNT(t));
}

static void options_have_their_exit_status(void **state)
{
    (void)state;
    static const struct {
        const char *args;
        int status;
        const char *want;
    } t[] = {
        {"DUNLIND --version", 0, "dunlind "},
        {"DUNLIND --help", 0, "usage: dunlind"},
        {"DUNLIND --help 2>&1 >/dev/full || exit", 71, "output could not be written"},
        {"DUNLIND --name n1 --check 2>&1 >/dev/full || exit", 71, "output could not be written"},
        {"DUNLIND --name n1 --check 2>&1 >&- || exit", 71, "output could not be written"},
        {"DUNLIND --nonsense", 64, "usage: dunlind"},
        {"DUNLIND --name n1 --check", 0, "neither token.hmac_secret nor api.key is set"},
        {"DUNLIND --check --config .", 78, "dunlind: .: cannot be read: Is a directory"},
        {"DUNLIND extra", 64, "unexpected argument \"extra\""},
        {"DUNLIND --set novalue", 64, "write --set KEY=VALUE"},
        {"DUNLIND --set no.key=1", 78, "no.key: no key has this name"},
        {"DUNLIND --set store.max_memory=1", 78, "is not a size"},
        {"DUNLIND --set workers=3 --check", 0, "configuration ok"},
        {"DUNLIND --set namespaces.chat.history_size=3 --set namespaces.chat.history_ttl=1m "
         "--check",
         0, "configuration ok"},
        {"DUNLIND --set no_key=1 --set workers=x --check", 78, "workers: \"x\""},
        {"DUNLIND --set max_memory=1 --check", 78, "did you mean store.max_memory"},
        {"DUNLIND --set namespaces.chat.nothing=3 --check", 78, "no namespace option"},
        {"DUNLIND --client nowhere --check", 78, "is not an address"},
        {"DUNLIND --config none.yaml --check", 78, "none.yaml: cannot be read"},
        {"DUNLIN_WORKERS=x DUNLIND --name n1 --check", 78, "DUNLIN_WORKERS: workers: \"x\""},
        {"DUNLIN_STORE_MAX_MEMORY=1GiB DUNLIND --name n1 --check", 0, "configuration ok"},
        {"DUNLIN_STORE_MAX_MEMROY=1GiB DUNLIND --name n1 --check", 78,
         "DUNLIN_STORE_MAX_MEMROY: no key has this variable; did you mean DUNLIN_STORE_MAX_MEMORY"},
        {"DUNLIN_MAX_MEMORY=1GiB DUNLIND --name n1 --check", 78,
         "did you mean DUNLIN_STORE_MAX_MEMORY"},
        {"DUNLIN_STORE_SIZE=1GiB DUNLIND --name n1 --check", 78,
         "DUNLIN_STORE_SIZE: no key has this"},
        {"DUNLIN_NAMESPACES_CHAT_PRESENCE=true DUNLIND --name n1 --check", 0,
         "DUNLIN_NAMESPACES_CHAT_PRESENCE: ignored"},
        {"DUNLIN_BACKEND_CONECT_URL=http://a/ DUNLIND --name n1 --check", 0,
         "did you mean DUNLIN_BACKEND_CONNECT_URL"},
        /* Variables that Kubernetes sets for a service, and those of the tool. */
        {"DUNLIN_SERVICE_HOST=10.0.0.1 DUNLIN_CLIENT_PORT=tcp://10.0.0.1:8000 "
         "DUNLIN_CLIENT_SERVICE_PORT=8000 DUNLIN_TOKEN=x DUNLIN_HOME=/ DUNLIND --name n1 --check",
         0, "configuration ok"},
        {"sh -c 'ulimit -n 100; DUNLIND --name n1 --check'", 71,
         "open files: this process may have 100"},
        {"DUNLIN_CLIENT_PING_INTERVAL=10s DUNLIND --set client.pong_timeout=9s --check", 0,
         "configuration ok"},
        {"DUNLIN_CLIENT_PING_INTERVAL=10s DUNLIND --set client.pong_timeout=10s --check", 78,
         "not below"},
        {"DUNLIND --dev --client 192.0.2.1:0 --gossip 127.0.0.1:0 --replication 127.0.0.1:0", 71,
         "192.0.2.1:0 cannot be bound"},
        {"DUNLIND --name n1 --voters 3 --print-config", 0, "\nvoters: 3 "},
        {"DUNLIND --name 3 --voters 3 --print-config", 0, "\nvoters: [3] "},
        {"DUNLIND --join 127.0.0.1:1 --print-config", 0, "\n# voters: not set "},
        {"DUNLIND --dev --client 127.0.0.1:0 --gossip 0.0.0.0:0 --replication 127.0.0.1:0", 78,
         "0.0.0.0:0"},
    };
    char said[8192];
    for (size_t i = 0; i < DUN_COUNT(t); i++) {
        int status = run(t[i].args, said, sizeof said);
        if (strstr(said, t[i].want) == NULL || status != t[i].status)
            fail_msg("row %zu: status %d, said: %s", i, status, said);
    }
}

static void all_faults_are_told_in_one_run(void **state)
{
    (void)state;
    static const char *const want[] = {
        "dunlind: c.yaml:1: unknown key \"nmae\"; did you mean name\n",
        "dunlind: c.yaml:2: join: \"b\" is not an address",
        "dunlind: c.yaml:3: api.key: ",
        "dunlind: c.yaml:5: namespaces: \"a b\" is not a name",
        "dunlind: DUNLIN_WORKERS: workers: \"many\"",
        "dunlind: --set: store.max_memory: \"1\"",
        "dunlind: --gossip: gossip.listen: \"c\""};
    char said[8192], many[8192] = "";
    write_file("c.yaml", "nmae: n1\njoin: [b]\napi: {key: k}\nnamespaces:\n  - name: a b\n");
    assert_int_equal(run("DUNLIN_WORKERS=many DUNLIND --config c.yaml --set store.max_memory=1 "
                         "--gossip c --check",
                         said, sizeof said),
                     78);
    uint32_t lines = 0;
    for (const char *p = said; (p = strchr(p, '\n')) != NULL; p++)
        lines++;
    for (size_t i = 0; i < DUN_COUNT(want); i++)
        if (strstr(said, want[i]) == NULL) fail_msg("no \"%s\" in: %s", want[i], said);
    assert_int_equal(lines, DUN_COUNT(want));

    for (int i = 0; i < 1000; i++)
        strcat(many, "wrong:\n");
    write_file("c.yaml", many);
    assert_int_equal(run("DUNLIND --config c.yaml --check", said, sizeof said), 78);
    assert_non_null(strstr(said, "and more; correct these first"));
}

static void keys_that_were_not_read_are_not_reported_as_missing(void **state)
{
    static const char *const files[] = {"mqtt: {namespace: '@m'}\nname: [\n", "mqtt namespace\n",
                                        "workers: 1\n---\nmqtt: {namespace: '@m'}\n", NULL};
    char said[4096];
    (void)state;
    for (size_t i = 0; i < DUN_COUNT(files); i++) {
        if (files[i] != NULL) write_file("c.yaml", files[i]);
        int status = run(files[i] != NULL
                             ? "DUNLIND --check --voters a --set mqtt.listen=:1 --config c.yaml"
                             : "DUNLIND --check --voters a --set mqtt.listen=:1 --config none.yaml",
                         said, sizeof said);
        if (status != 78 || strchr(said, '\n') != strrchr(said, '\n'))
            fail_msg("file %zu: status %d, said: %s", i, status, said);
    }
}

static void the_printed_configuration_makes_the_same_one(void **state)
{
    (void)state;
    static const char *const want[] = {
        "name: n1 ",   "# c.yaml:1\n",   "# DUNLIN_CLIENT_PING_INTERVAL\n",
        "# --set\n",   "# --client\n",   "max_memory: 512MiB ",
        "# default\n", "# key: hidden ", "history_ttl: 90s ",
        "level: info "};
    char said[16384];
    write_file("c.yaml",
               "name: n1\nvoters: [n1, \"n2:x\", n3]\njoin: [\"[::1]:7\", a.example:8]\n"
               "api: {key: \"sixteen letters!\"}\ncluster: {key_file: \"./a \\\"b\\\".key\"}\n"
               "namespaces:\n  - {name: chat, history_size: 7, history_ttl: 90s}\n");
    write_file("a \"b\".key", key);
    int status =
        run("sh -c 'd=DUNLIND; DUNLIN_CLIENT_PING_INTERVAL=10s $d --config c.yaml --set "
            "workers=3 --client :8001 --print-config >1 && $d --config 1 --print-config >2 && "
            "sed \"s/  *#.*//\" 1 >3 && sed \"s/  *#.*//\" 2 | cmp - 3 && cat 1'",
            said, sizeof said);
    if (status != 0) fail_msg("status %d: %s", status, said);
    for (size_t i = 0; i < DUN_COUNT(want); i++)
        if (strstr(said, want[i]) == NULL) fail_msg("no \"%s\" in: %s", want[i], said);
    assert_null(strstr(said, "sixteen"));
}

static void later_sources_win(void **state)
{
    (void)state;
    /* Only one value is in `voters`, so the winner shows itself. */
    static const struct {
        const char *args;
        int status;
    } t[] = {
        {"DUNLIND --config p.yaml --check", 78},
        {"DUNLIN_NAME=n1 DUNLIND --config p.yaml --check", 0},
        {"DUNLIN_NAME=n1 DUNLIND --config p.yaml --set name=n2 --check", 78},
        {"DUNLIN_NAME=n2 DUNLIND --config p.yaml --set name=n1 --check", 0},
        {"DUNLIND --config p.yaml --name n1 --set name=n2 --check", 0},
    };
    char said[4096];
    write_file("p.yaml", "name: n2\nvoters: [n1]\n");
    for (size_t i = 0; i < DUN_COUNT(t); i++) {
        int status = run(t[i].args, said, sizeof said);
        if (status != t[i].status) fail_msg("row %zu: status %d, said: %s", i, status, said);
    }
}

/* ---- a running peer ---- */

static unsigned gossip_port; /* of the last one started */

/* Starts a peer with ports of its own; its log in @out. @bare: without stdin and stdout. @option
 * and
 * @value come last, so they replace an earlier option of that name. */
static pid_t spawn(FILE **out, bool bare, const char *option, const char *value)
{
    int fds[2];
    assert_int_equal(pipe(fds), 0);
    pid_t pid = fork();
    assert_true(pid >= 0);
    if (pid == 0) {
        (void)prctl(PR_SET_PDEATHSIG, SIGKILL); /* a failed test leaves nothing running */
        (void)dup2(fds[1], STDERR_FILENO);
        (void)close(fds[0]);
        (void)close(fds[1]);
        if (bare) (void)close(STDIN_FILENO);
        if (bare) (void)close(STDOUT_FILENO);
        execl(program, program, "--dev", "--client", "127.0.0.1:0", "--gossip", "127.0.0.1:0",
              "--replication", "127.0.0.1:0", option, value, (char *)NULL);
        _exit(127);
    }
    (void)close(fds[1]);
    *out = fdopen(fds[0], "r");
    return pid;
}

/* The same, once it is ready. */
static pid_t peer_start(FILE **out, bool bare)
{
    char line[1024];
    pid_t pid = spawn(out, bare, NULL, NULL);
    while (fgets(line, sizeof line, *out) != NULL) {
        const char *gossip = strstr(line, " gossip=127.0.0.1:");
        if (gossip != NULL) (void)sscanf(gossip, " gossip=127.0.0.1:%u", &gossip_port);
        if (strstr(line, " info ready ") != NULL) return pid;
    }
    fail_msg("it ended before it was ready");
    return -1;
}

/* ---- logs ---- */

static void the_log_level_leaves_out_what_is_below(void **state)
{
    (void)state;
    char line[1024];
    int status, lines = 0;
    FILE *out;
    pid_t pid = spawn(&out, false, "--set", "log.level=warning");
    while (fgets(line, sizeof line, out) != NULL) {
        if (strstr(line, " warning ") == NULL) fail_msg("%s", line);
        if (strstr(line, " warning insecure ") != NULL) kill(pid, SIGTERM);
        lines++;
    }
    assert_true(lines > 0);
    assert_int_equal(waitpid(pid, &status, 0), pid);
    assert_true(WIFEXITED(status) && WEXITSTATUS(status) == 0);
    fclose(out);
}

/* ---- --check and the start ---- */

/* The exit status of a peer that is stopped as soon as it listens, if it comes so far. */
static int status_of_start(const char *option, const char *value)
{
    char line[1024];
    int status;
    FILE *out;
    pid_t pid = spawn(&out, false, option, value);
    while (fgets(line, sizeof line, out) != NULL)
        if (strstr(line, " info listening ") != NULL) kill(pid, SIGTERM); /* once it has started */
    assert_int_equal(waitpid(pid, &status, 0), pid);
    assert_true(WIFEXITED(status));
    fclose(out);
    return WEXITSTATUS(status);
}

static void check_refuses_what_the_start_would_refuse(void **state)
{
    (void)state;
    static const struct {
        const char *option, *value;
        bool ok;
    } t[] = {
        {"--name", "n1", true},
        {"--name", "a.b-c_d:7~!#", true},
        {"--name", "a b", false},
        {"--name", "a,b", false},
        {"--name", "a\"b", false},
        {"--name", "a\\b", false},
        {"--name", "\xc3\xa9", false},
        {"--name", "123456789012345678901234567890123456789012345678901234567890123", true},
        {"--name", "1234567890123456789012345678901234567890123456789012345678901234", false},
        {"--client", "localhost:0", true},
        {"--client", ":0", true},
        {"--client", "*:0", true},
        {"--client", "127.0.0.1", false},
        {"--client", "127.0.0.311:0", false},
        {"--client", "127.0.0.1:65536", false},
        {"--client", "::1:0", false},
        {"--client", "[::1%lo]:0", false},
        {"--client", "a b:0", false},
        {"--gossip", "localhost:0", true},
        {"--gossip", ":0", false}, /* there is no cluster key */
        {"--gossip", "[127.0.0.1]:0", false},
        {"--replication", "127.1.2.3:0", true},
        {"--replication", "*:0", false},
        {"--set", "gossip.advertise=127.0.0.1:0", false},
    };
    for (size_t i = 0; i < DUN_COUNT(t); i++) {
        char args[512], said[4096];
        snprintf(args, sizeof args,
                 "DUNLIND --check --dev --client 127.0.0.1:0 --gossip 127.0.0.1:0 --replication "
                 "127.0.0.1:0 %s '%s'",
                 t[i].option, t[i].value);
        int check = run(args, said, sizeof said);
        int start = status_of_start(t[i].option, t[i].value);
        if (check != start || (check == 0) != t[i].ok)
            fail_msg("%s '%s': --check %d, start %d: %s", t[i].option, t[i].value, check, start,
                     said);
    }
}

/* ---- signals ---- */

static void only_sigterm_and_sigint_stop_it(void **state)
{
    (void)state;
    static const int harmless[] = {SIGUSR1, SIGUSR2, SIGPIPE, SIGHUP}, stops[] = {SIGTERM, SIGINT};
    char line[1024];
    int status;
    FILE *out;
    for (size_t i = 0; i < DUN_COUNT(stops); i++) {
        pid_t pid = peer_start(&out, false);
        for (size_t k = 0; k < DUN_COUNT(harmless); k++)
            kill(pid, harmless[k]);
        bool told = false;
        while (!told && fgets(line, sizeof line, out) != NULL)
            told = strstr(line, " info reloaded changed=none") != NULL;
        assert_true(told); /* else it ended */
        kill(pid, stops[i]);
        kill(pid, SIGHUP); /* nor does it cut the orderly stop short */
        assert_int_equal(waitpid(pid, &status, 0), pid);
        assert_true(WIFEXITED(status) && WEXITSTATUS(status) == 0);
        fclose(out);
    }
}

#ifdef DUN_KAFKA
static void what_is_new_about_kafka_needs_a_restart(void **state)
{
    (void)state;
    static const char *const want[] = {"kafka.brokers,kafka.topics,kafka.librdkafka",
                                       "namespaces.a.kafka_topic", "namespaces./"};
    char path[128], line[1024];
    int status;
    FILE *out;
    write_file("r.yaml", "name: n1\nnamespaces: [{name: a}]\n");
    snprintf(path, sizeof path, "%s/r.yaml", dir);
    pid_t pid = spawn(&out, false, "--config", path);
    do
        assert_non_null(fgets(line, sizeof line, out));
    while (strstr(line, " info ready ") == NULL);
    write_file("r.yaml", "name: n1\nkafka: {brokers: [\"k:9092\"], topics: [t], librdkafka: "
                         "{debug: all}}\nnamespaces: [{name: a, kafka_topic: a}]\n");
    kill(pid, SIGHUP);
    do
        assert_non_null(fgets(line, sizeof line, out));
    while (strstr(line, " warning restart_needed ") == NULL);
    for (size_t i = 0; i < DUN_COUNT(want); i++)
        if (strstr(line, want[i]) == NULL) fail_msg("no \"%s\" in: %s", want[i], line);
    kill(pid, SIGTERM);
    assert_int_equal(waitpid(pid, &status, 0), pid);
    assert_true(WIFEXITED(status) && WEXITSTATUS(status) == 0);
    fclose(out);
}
#endif

/* ---- peer ports ---- */

static int gossip_connect(void)
{
    struct sockaddr_in a = {.sin_family = AF_INET, .sin_port = htons((uint16_t)gossip_port)};
    a.sin_addr.s_addr = htonl(INADDR_LOOPBACK);
    int fd = socket(AF_INET, SOCK_STREAM, 0);
    assert_true(fd >= 0);
    assert_int_equal(connect(fd, (const struct sockaddr *)(const void *)&a, sizeof a), 0);
    return fd;
}

/* NNG would take this error for the end of its listener; see link_err.c. */
static void a_connection_that_breaks_before_it_is_greeted_closes_no_port(void **state)
{
    (void)state;
    /* The greeting of a peer, and a packet of four bytes. */
    static const uint8_t packet[] = "\0SP\0\0\x50\0\0\0\0\0\0\0\0\0\x04junk";
    const struct linger reset = {.l_onoff = 1};
    char line[1024] = "";
    int status;
    FILE *out;
    pid_t pid = peer_start(&out, false);
    kill(pid, SIGSTOP);
    assert_int_equal(waitpid(pid, &status, WUNTRACED), pid);
    int fd = gossip_connect();
    assert_int_equal(shutdown(fd, SHUT_WR), 0);
    assert_int_equal(setsockopt(fd, SOL_SOCKET, SO_LINGER, &reset, sizeof reset), 0);
    close(fd);
    kill(pid, SIGCONT);
    fd = gossip_connect();
    assert_int_equal(write(fd, packet, sizeof packet - 1), sizeof packet - 1);
    (void)alarm(60); /* a port that accepts nothing would block the test */
    while (strstr(line, " packet_malformed plane=gossip ") == NULL)
        assert_non_null(fgets(line, sizeof line, out));
    (void)alarm(0);
    close(fd);
    kill(pid, SIGTERM);
    assert_int_equal(waitpid(pid, &status, 0), pid);
    assert_true(WIFEXITED(status) && WEXITSTATUS(status) == 0);
    fclose(out);
}

/* ---- descriptors ---- */

static void closed_descriptors_are_not_taken_by_sockets(void **state)
{
    (void)state;
    char path[64], target[64];
    int status;
    FILE *out;
    pid_t pid = peer_start(&out, true);
    for (int fd = STDIN_FILENO; fd <= STDOUT_FILENO; fd++) {
        snprintf(path, sizeof path, "/proc/%d/fd/%d", (int)pid, fd);
        ssize_t n = readlink(path, target, sizeof target - 1);
        assert_true(n > 0);
        target[n] = '\0';
        assert_string_equal(target, "/dev/null");
    }
    kill(pid, SIGTERM);
    assert_int_equal(waitpid(pid, &status, 0), pid);
    assert_true(WIFEXITED(status) && WEXITSTATUS(status) == 0);
    fclose(out);
}

static int set_up(void **state)
{
    (void)state;
    ssize_t n = readlink("/proc/self/exe", program, sizeof program - 16);
    if (n <= 0 || mkdtemp(dir) == NULL) return -1;
    program[n] = '\0';
    strcpy(strrchr(program, '/') + 1, "dunlind");
    write_file("good.key", key);
    return access(program, X_OK);
}

static int tear_down(void **state)
{
    char command[128];
    (void)state;
    snprintf(command, sizeof command, "rm -r %s", dir);
    return system(command);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_file_has_the_shape_of_the_keys),
        cmocka_unit_test(a_bad_value_is_named_with_its_line),
        cmocka_unit_test(values_that_do_not_go_together_are_named),
#ifdef DUN_KAFKA
        cmocka_unit_test(what_is_said_about_kafka_is_checked),
        cmocka_unit_test(a_namespace_of_a_topic_is_checked),
        cmocka_unit_test(settings_of_librdkafka_are_passed_on),
        cmocka_unit_test(what_is_new_about_kafka_needs_a_restart),
#else
        cmocka_unit_test(kafka_is_refused_by_a_build_without_it),
#endif
        cmocka_unit_test(a_key_file_holds_keys_and_is_secret),
        cmocka_unit_test(options_have_their_exit_status),
        cmocka_unit_test(all_faults_are_told_in_one_run),
        cmocka_unit_test(keys_that_were_not_read_are_not_reported_as_missing),
        cmocka_unit_test(the_printed_configuration_makes_the_same_one),
        cmocka_unit_test(later_sources_win),
        cmocka_unit_test(the_log_level_leaves_out_what_is_below),
        cmocka_unit_test(check_refuses_what_the_start_would_refuse),
        cmocka_unit_test(only_sigterm_and_sigint_stop_it),
        cmocka_unit_test(a_connection_that_breaks_before_it_is_greeted_closes_no_port),
        cmocka_unit_test(closed_descriptors_are_not_taken_by_sockets),
    };
    return cmocka_run_group_tests(tests, set_up, tear_down);
}
