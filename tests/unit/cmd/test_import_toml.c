/* tests/unit/cmd/test_import_toml.c: what TOML means, and what is none. */
#include "cmd/dunlin/import/import_tree.h"

#include "base/buf.h"

#include <setjmp.h>
#include <stdarg.h>

#include <cmocka.h>

/* Each scalar as "path=text;", in the order of the file. An entry of a list is #. */
static void flatten(const struct tree *t, struct dun_buf *out)
{
    for (uint32_t i = 0; i < t->count; i++) {
        const struct tree_node *path[TREE_DEPTH_MAX + 1], *leaf = t->nodes[i];
        if (leaf->kind != TREE_TEXT) continue;
        for (const struct tree_node *n = leaf; n != NULL; n = n->parent)
            path[n->depth] = n;
        for (uint32_t depth = 1; depth <= leaf->depth; depth++)
            dun_buf_printf(out, "%s%s", depth > 1 ? "/" : "",
                           path[depth]->key[0] != '\0' ? path[depth]->key : "#");
        dun_buf_printf(out, "=%s;", leaf->text);
    }
    dun_buf_byte(out, '\0');
}

static void documents_have_their_meaning(void **state)
{
    (void)state;
    static const char *const t[][2] = {
        {"", ""},
        {"a = 1_000 # note\r\nb=0x1F\nc=-0\nd=0b11\ne=true", "a=1000;b=31;c=0;d=3;e=true;"},
        {"a = 1e6\nb = 1979-05-27 07:32:00Z", "a=1e6;b=1979-05-27 07:32:00Z;"},
        {"a = \"\\\"\\u00e4\\t#\"\nb = 'c:\\d'", "a=\"\xc3\xa4\t#;b=c:\\d;"},
        {"a = \"\"\"\nx\r\ny \\\n   z\"\"\"\"\nb = '''\\''''", "a=x\ny z\";b=\\';"},
        {"a . \"b.c\" = 1\na.d = 2\n[a.e]\nf = 3", "a/b.c=1;a/d=2;a/e/f=3;"},
        {"[a.b]\nc = 1\n[a]\nd = 2", "a/b/c=1;a/d=2;"},
        {"[[n]]\na = 1\n[n.m]\nb = 2\n[[n]]\na = 3", "n/#/a=1;n/#/m/b=2;n/#/a=3;"},
        {"a = [ # note\n[1, 2], {b.c = 3, d = []},\n]", "a/#/#=1;a/#/#=2;a/#/b/c=3;"}};
    for (size_t i = 0; i < sizeof t / sizeof t[0]; i++) {
        struct tree tree = {0};
        struct dun_buf got = {0};
        if (tree_read_toml(&tree, dun_slice_str(t[i][0])) == NULL) fail_msg("%zu: %s", i, tree.why);
        flatten(&tree, &got);
        assert_string_equal((const char *)got.data, t[i][1]);
        dun_buf_deinit(&got);
        import_tree_deinit(&tree);
    }
}

static void errors_have_a_reason(void **state)
{
    (void)state;
    static const char *const t[][2] = {{"a = 1\na = 2", "line 2: this key is defined"},
                                       {"[a]\n[a]", "defined already"},
                                       {"a.b = 1\n[a]", "defined already"},
                                       {"a = {}\na.b = 1", "defined already"},
                                       {"a = []\n[[a]]", "defined already"},
                                       {"a = 010", "no value"},
                                       {"a = 1__0", "no value"},
                                       {"a = 9223372036854775808", "no value"},
                                       {"a = [,]", "no value"},
                                       {"a = [1 2]", "a comma"},
                                       {"a = \"b\nc\"", "line 1: a quote"},
                                       {"a = \"\\ud800\"", "no character"},
                                       {"a = 1 b = 2", "should end"},
                                       {"a", "= is missing"},
                                       {"[a", "bracket"},
                                       {"a = \"\xff\"", "UTF-8"},
                                       {"a = [[[[[[[[[[[[[[[[[[[[", "too deeply"}};
    for (size_t i = 0; i < sizeof t / sizeof t[0]; i++) {
        struct tree tree = {0};
        assert_null(tree_read_toml(&tree, dun_slice_str(t[i][0])));
        if (strstr(tree.why, t[i][1]) == NULL) fail_msg("%zu: %s", i, tree.why);
        import_tree_deinit(&tree);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(documents_have_their_meaning),
                                       cmocka_unit_test(errors_have_a_reason)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
