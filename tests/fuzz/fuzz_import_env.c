/* tests/fuzz/fuzz_import_env.c: environment files.
 * Claims: a text is read, or refused with its line; its values, written again between double quotes
 * with escapes, are read as the same, without a doubt. */
#include "tests/fuzz/fuzz.h"

#include "base/buf.h"
#include "cmd/dunlin/import/import_env.h"

static void write_quoted(struct dun_buf *out, const struct tree_node *n)
{
    dun_buf_printf(out, "export %s=\"", n->key);
    for (const char *p = n->text; *p != '\0'; p++) {
        if (strchr("\"\\$\r", *p) != NULL) dun_buf_byte(out, '\\');
        dun_buf_byte(out, *p == '\r' ? 'r' : (uint8_t)*p);
    }
    dun_buf_str(out, "\"\r\n");
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct tree first = {0}, second = {0};
    struct dun_buf text = {0};
    const struct tree_node *map = env_read(&first, dun_slice(data, size));
    DUN_ASSERT(map != NULL || strncmp(first.why, "line ", 5) == 0);
    if (map != NULL) {
        for (const struct tree_node *n = map->first; n != NULL; n = n->next)
            write_quoted(&text, n);
        DUN_ASSERT(env_read(&second, dun_buf_view(&text)) != NULL && second.count == first.count);
        for (uint32_t i = 1; i < first.count; i++) {
            DUN_ASSERT(strcmp(first.nodes[i]->key, second.nodes[i]->key) == 0);
            DUN_ASSERT(strcmp(first.nodes[i]->text, second.nodes[i]->text) == 0);
            DUN_ASSERT(second.nodes[i]->mark == ENV_CLEAR);
        }
    }
    dun_buf_deinit(&text);
    import_tree_deinit(&first);
    import_tree_deinit(&second);
    return 0;
}
