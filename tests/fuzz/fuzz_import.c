/* tests/fuzz/fuzz_import.c: configurations of Centrifugo in JSON, YAML and TOML.
 * Claims: a text is read, or refused with a reason; the result is YAML with as many nodes as were
 * written; a note is one line of ASCII. Mode byte: modulo 3 the format. */
#include "tests/fuzz/fuzz.h"

#include "cmd/dunlin/import_map.h"

static char *const variables[] = {(char[]){"CENTRIFUGO_CHANNEL_NAMESPACES_CHAT_PRESENCE=true"},
                                  (char[]){"CENTRIFUGO_LOG_LEVEL=warn"}, NULL};

static void check_result(const struct import *im)
{
    struct dun_buf yaml = {0};
    struct tree again = {0};
    result_print(&im->result, &yaml);
    DUN_ASSERT(tree_read_yaml(&again, dun_buf_view(&yaml)) != NULL);
    DUN_ASSERT(again.count == im->result.tree.count);
    for (int kind = 0; kind < NOTE_KINDS; kind++) {
        const struct dun_buf *notes = &im->source.notes[kind];
        for (size_t i = 0; i < notes->len; i++)
            DUN_ASSERT(notes->data[i] == '\n' || (notes->data[i] >= ' ' && notes->data[i] <= '~'));
    }
    import_tree_deinit(&again);
    dun_buf_deinit(&yaml);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct fuzz_in in = {data, size};
    struct import im = {0};
    struct tree *t = &im.source.tree;
    int format = fuzz_u8(&in) % 3;
    struct dun_slice text = fuzz_rest(&in);
    const struct tree_node *root = format == 0   ? tree_read_json(t, NULL, dun_slice("", 0), text)
                                   : format == 1 ? tree_read_yaml(t, text)
                                                 : tree_read_toml(t, text);
    DUN_ASSERT(root != NULL || t->why[0] != '\0');
    if (root != NULL && root->kind == TREE_MAP && source_init(&im.source, root, variables, 0)) {
        import_server(&im);
        import_channels(&im);
        import_rest(&im.source);
        if (!im.result.overflow) check_result(&im);
    }
    source_deinit(&im.source);
    import_tree_deinit(&im.result.tree);
    return 0;
}
