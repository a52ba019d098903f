/* cmd/yaml_anchors.h: merge keys ("<<: *defaults"), which libyaml leaves to its callers.
 * Source: the merge key type of YAML 1.1. */
#ifndef DUN_CMD_YAML_ANCHORS_H
#define DUN_CMD_YAML_ANCHORS_H

#include <stdbool.h>
#include <yaml.h>

/* Replaces each merge key of @doc by the pairs that it stands for. A mapping's own keys win, and
 * then those that are merged first. Returns NULL, or what is wrong in the line *line (from 0). */
const char *yaml_anchors_merge(yaml_document_t *doc, size_t *line);
/* For each node, by its number, whether an alias refers to it or to something within it. Call it
 * before merging, and free the result with dun_free(). */
bool *yaml_anchors_used(yaml_document_t *doc);

#endif
