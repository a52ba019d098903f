/* cmd/dunlind/config/meanings.c: see the header. */
#include "cmd/dunlind/config/meanings.h"

#include "base/assert.h"
#include "base/slice.h"

static const unsigned char meanings_yaml[] = {
#embed "meanings.yaml"
};

void meanings_load(yaml_document_t *doc)
{
    yaml_parser_t parser;
    if (!yaml_parser_initialize(&parser)) DUN_UNREACHABLE();
    yaml_parser_set_input_string(&parser, meanings_yaml, sizeof meanings_yaml);
    if (!yaml_parser_load(&parser, doc)) DUN_UNREACHABLE();
    yaml_parser_delete(&parser);
}

static const char *scalar_at(yaml_document_t *doc, int index)
{
    const yaml_node_t *n = yaml_document_get_node(doc, index);
    DUN_ASSERT(n->type == YAML_SCALAR_NODE);
    return (const char *)n->data.scalar.value;
}

static const char *field_of(yaml_document_t *doc, const yaml_node_t *row, const char *field)
{
    for (const yaml_node_pair_t *p = row->data.mapping.pairs.start; p < row->data.mapping.pairs.top;
         p++)
        if (strcmp(scalar_at(doc, p->key), field) == 0) return scalar_at(doc, p->value);
    return NULL;
}

static bool lists_name(const char *names, const char *name)
{
    for (struct dun_slice rest = dun_slice_str(names); rest.len > 0; dun_slice_take(&rest, ' '))
        if (dun_slice_is(dun_slice_take(&rest, ','), name)) return true;
    return false;
}

struct meaning meanings_find(yaml_document_t *doc, const char *kind, const char *name)
{
    for (const yaml_node_t *row = doc->nodes.start; row < doc->nodes.top; row++) {
        const char *names = row->type == YAML_MAPPING_NODE ? field_of(doc, row, kind) : NULL;
        if (names == NULL || !lists_name(names, name)) continue;
        return (struct meaning){.text = field_of(doc, row, "meaning"),
                                .derived_default = field_of(doc, row, "default"),
                                .default_means = field_of(doc, row, "default_means")};
    }
    return (struct meaning){0};
}
