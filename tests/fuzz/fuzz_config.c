/* tests/fuzz/fuzz_config.c: configuration files, and single values.
 * Claims: whatever the text, it is taken or refused with a reason; what is taken
 * is within bounds, and can be printed and read again. Mode byte: 0 a file; 1 "key=value" lines. */
#include "cmd/dunlind/config/config_kafka.h"
#include "cmd/dunlind/config/config_template.h"
#include "tests/fuzz/fuzz.h"

#include <stdio.h>
#include <sys/mman.h>
#include <unistd.h>

static char *const variables[] = {(char[]){"A=n1"},    (char[]){"N=12"},     (char[]){"E="},
                                  (char[]){"L=a,b,c"}, (char[]){"R=${A}\n"}, NULL};

/* Any text is expanded or refused with a reason, and only a dollar makes it change. */
static void expand(const char *value, bool channel)
{
    struct template_expansion x = {.variables = variables, .channel = channel};
    dun_err e = template_expand(&x, value);
    DUN_ASSERT((e == DUN_OK) == (x.why[0] == '\0'));
    if (strchr(value, '$') == NULL) {
        DUN_ASSERT((e != DUN_OK) == template_occurs(value, channel));
        DUN_ASSERT(e != DUN_OK || strcmp((const char *)x.text.data, value) == 0);
    }
    dun_buf_deinit(&x.text);
}

static void check(const struct config *c)
{
    DUN_ASSERT((c->fault_count == 0) == (c->faults.len == 0));
    DUN_ASSERT(c->namespace_count <= DUN_NAMESPACES_MAX && c->key_count <= CONFIG_KEYS_MAX);
    DUN_ASSERT(c->voters.count <= CONFIG_LIST_MAX && c->join.count <= CONFIG_LIST_MAX);
    for (uint32_t i = 0; i < c->namespace_count; i++) {
        DUN_ASSERT(memchr(c->namespaces[i].store.name, 0, sizeof c->namespaces[i].store.name) !=
                   NULL);
        DUN_ASSERT(c->namespaces[i].store.history_size <= DUN_HISTORY_SIZE_MAX);
    }
}

static void read_text(struct config *c, struct dun_slice text)
{
    static char path[64]; /* the sources refer to it */
    int fd = memfd_create("config", 0);
    DUN_ASSERT(fd >= 0);
    for (size_t at = 0; at < text.len;) {
        ssize_t n = write(fd, text.data + at, text.len - at);
        DUN_ASSERT(n > 0);
        at += (size_t)n;
    }
    snprintf(path, sizeof path, "/proc/self/fd/%d", fd);
    config_read_file(c, path, variables);
    close(fd);
    check(c);
}

/* Takes the comments away: they name the sources, and the second time those differ. So are lines
 * without anything else: the second time there are no secrets to hide. */
static void strip(struct dun_buf *b)
{
    size_t to = 0, line = 0;
    bool comment = false;
    for (size_t i = 0; i < b->len; i++) {
        if (i >= 2 && memcmp(b->data + i - 2, "  #", 3) == 0) comment = true;
        if (b->data[i] == '\n') comment = false;
        if (!comment) b->data[to++] = b->data[i];
        if (b->data[i] != '\n') continue;
        size_t text = line;
        while (b->data[text] == ' ') /* the newline ends it */
            text++;
        if (text == to - 1) to = line;
        line = to;
    }
    b->len = to;
}

/* What is taken can be printed, and the print makes the same configuration, secrets aside. */
static void reprint(const struct config *c)
{
    struct dun_buf first = {0}, second = {0};
    struct config *again = dun_calloc(1, sizeof *again);
    config_print(c, &first);
    config_init(again);
    again->dev = c->dev;
    read_text(again, dun_buf_view(&first));
    config_finish(again);
    DUN_ASSERT(again->fault_count == 0);
    config_print(again, &second);
    strip(&first);
    strip(&second);
    DUN_ASSERT(dun_slice_eq(dun_buf_view(&first), dun_buf_view(&second)));
    config_deinit(again);
    dun_free(again);
    dun_buf_deinit(&first);
    dun_buf_deinit(&second);
}

static void finish(struct config *c)
{
    /* Without config_read_secrets(), which would read files of the fuzzer's choice. */
    config_finish(c);
    check(c);
    if (c->fault_count != 0) return;
    DUN_ASSERT(c->voters.count + c->join.count >= 1 && c->voters.count <= DUN_VOTERS_MAX);
    struct kafka_options o;
    DUN_ASSERT(!config_kafka(c, &o) || o.brokers[0] != '\0');
    DUN_ASSERT(o.rule_count <= KAFKA_RULES_MAX && o.namespace_count <= STORE_NAMESPACES_MAX);
    reprint(c);
}

static void set_values(struct config *c, struct dun_slice text)
{
    char line[512];
    const struct config_source at = {.from = dun_slice_str("--set")};
    while (text.len > 0) {
        const uint8_t *end = memchr(text.data, '\n', text.len);
        size_t n = end == NULL ? text.len : (size_t)(end - text.data);
        snprintf(line, sizeof line, "%.*s", (int)(n < 500 ? n : 500), (const char *)text.data);
        text = dun_slice(text.data + n + (end != NULL), text.len - n - (end != NULL));
        uint8_t key[CONFIG_KEY_BYTES];
        (void)!config_parse_key(line, key);
        expand(line, false);
        expand(line, true);
        char *value = strchr(line, '=');
        if (value == NULL) continue;
        *value++ = '\0';
        config_set(c, line, value, at);
        check(c);
    }
    finish(c);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct fuzz_in in = {data, size};
    struct config *c = dun_calloc(1, sizeof *c);
    config_init(c);
    if (fuzz_u8(&in) & 1) {
        set_values(c, fuzz_rest(&in));
    } else {
        read_text(c, fuzz_rest(&in));
        finish(c);
    }
    config_deinit(c);
    dun_free(c);
    return 0;
}
