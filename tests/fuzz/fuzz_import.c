/* tests/fuzz/fuzz_import.c: configurations of Centrifugo in JSON, YAML and TOML, environment files,
 * and Helm values with their Secrets.
 * Claims: a text is read, or refused with a reason; the result is YAML with as many nodes as were
 * written; a note is one line of UTF-8; the chart's values and Secret are YAML. Mode byte: the
 * name of the first file, and whether a loss is accepted. A NUL in a file that is not UTF-16 begins
 * the next file. */
#include "tests/fuzz/fuzz.h"

#include "base/text_file.h"
#include "cmd/dunlin/import/import_chart.h"
#include "transport/codec/utf8.h"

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
        DUN_ASSERT(utf8_valid(dun_buf_view(notes)));
        for (size_t i = 0; i < notes->len; i++)
            DUN_ASSERT(notes->data[i] == '\n' || (notes->data[i] >= ' ' && notes->data[i] != 0x7f));
    }
    import_tree_deinit(&again);
    dun_buf_deinit(&yaml);
}

static void check_chart(struct import *im)
{
    struct dun_buf texts[2] = {0};
    import_chart_split(im, &texts[0], &texts[1]);
    for (size_t i = 0; i < DUN_COUNT(texts); i++) {
        struct tree again = {0};
        DUN_ASSERT(tree_read_yaml(&again, dun_buf_view(&texts[i])) != NULL ||
                   again.count == TREE_NODES_MAX);
        import_tree_deinit(&again);
        dun_buf_deinit(&texts[i]);
    }
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    static const char *const paths[] = {"a.json", "a.yaml", "a.toml", "a.env", "-", "-"};
    struct fuzz_in in = {data, size};
    struct import im = {0};
    struct import_file files[3] = {0};
    uint8_t mode = fuzz_u8(&in);
    struct dun_slice rest = fuzz_rest(&in);
    uint32_t count = 0;
    bool parsed = true;
    if (mode >= 128) im.source.accepts[im.source.accept_count++] = dun_slice_str("consumers");
    for (; parsed && count < DUN_COUNT(files) && rest.len > 0; count++) {
        struct import_file *f = &files[count];
        f->path = count == 0 ? paths[mode % DUN_COUNT(paths)] : "-";
        struct dun_buf text = {};
        dun_buf_slice(&text, rest.data[0] >= 0xfe ? rest : dun_slice_take(&rest, '\0'));
        if (dun_text_file_decode(&text) != 0) f->why = "it is no text";
        parsed = f->why == NULL && import_file_parse(f, dun_buf_view(&text));
        dun_text_file_wipe(&text);
        DUN_ASSERT(parsed ? f->root->kind == TREE_MAP : f->why[0] != '\0');
    }
    if (parsed && import_run(&im, files, count, variables)) {
        check_result(&im);
        check_chart(&im);
    } else {
        DUN_ASSERT(!parsed || im.why[0] != '\0');
    }
    for (uint32_t i = 0; i < count; i++)
        import_tree_deinit(&files[i].tree);
    source_deinit(&im.source);
    import_tree_deinit(&im.result.tree);
    return 0;
}
