/* cmd/yaml_limits.c: see the header. */
#include "cmd/yaml_limits.h"

#include "base/assert.h"

#include <yaml.h>

enum {
    DEPTH_MAX = 64,
    KEYS_MAX = 10000,
    LOOKUPS_MAX = 32 << 20, /* each anchor and alias is compared with all anchors before it */
    TAG_BYTES_MAX = 1024    /* of all %TAG directives; each tag gets a copy of its prefix */
};

struct tally {
    bool any_keys;
    long depth;
    size_t keys, anchors, lookups, tag_bytes;
};

static void count_token(struct tally *t, const yaml_token_t *token)
{
    yaml_token_type_t type = token->type;
    t->depth += type == YAML_BLOCK_SEQUENCE_START_TOKEN || type == YAML_BLOCK_MAPPING_START_TOKEN ||
                type == YAML_FLOW_SEQUENCE_START_TOKEN || type == YAML_FLOW_MAPPING_START_TOKEN;
    t->depth -= type == YAML_BLOCK_END_TOKEN || type == YAML_FLOW_SEQUENCE_END_TOKEN ||
                type == YAML_FLOW_MAPPING_END_TOKEN;
    t->keys += type == YAML_KEY_TOKEN;
    t->anchors += type == YAML_ANCHOR_TOKEN;
    if (type == YAML_ANCHOR_TOKEN || type == YAML_ALIAS_TOKEN) t->lookups += t->anchors;
    if (type == YAML_TAG_DIRECTIVE_TOKEN)
        t->tag_bytes += token->end_mark.index - token->start_mark.index;
}

static const char *find_excess(const struct tally *t)
{
    if (t->depth > DEPTH_MAX) return "this is nested more than 64 deep; is a bracket not closed?";
    if (t->keys > KEYS_MAX && !t->any_keys)
        return "there are over 10,000 keys; is it the right file?";
    if (t->lookups > LOOKUPS_MAX) return "there are too many anchors and aliases; write fewer";
    return t->tag_bytes > TAG_BYTES_MAX ? "the %TAG directives are over 1 KiB; remove them" : NULL;
}

static const char *check_text(struct dun_slice text, bool any_keys, size_t *line)
{
    yaml_parser_t parser;
    yaml_token_t token;
    struct tally tally = {.any_keys = any_keys};
    const char *why = NULL;
    if (text.len == 0) return NULL;
    if (!yaml_parser_initialize(&parser)) DUN_UNREACHABLE();
    yaml_parser_set_input_string(&parser, text.data, text.len);
    /* Loading ends at a bracket that closes nothing, so this may too. */
    for (bool more = true; more && why == NULL && yaml_parser_scan(&parser, &token);) {
        count_token(&tally, &token);
        why = find_excess(&tally);
        *line = token.start_mark.line;
        more = token.type != YAML_STREAM_END_TOKEN && tally.depth >= 0;
        yaml_token_delete(&token);
    }
    yaml_parser_delete(&parser);
    return why;
}

const char *yaml_limits_check(struct dun_slice text, size_t *line)
{
    return check_text(text, false, line);
}

const char *yaml_limits_check_table(struct dun_slice text, size_t *line)
{
    return check_text(text, true, line);
}
