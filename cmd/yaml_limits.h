/* cmd/yaml_limits.h: refuses YAML that would take long to load.
 * Why: libyaml's work for each token grows with the depth, the anchors and the %TAG directives
 * before it, and ours for each key with the keys before it. So a small file could take minutes. */
#ifndef DUN_CMD_YAML_LIMITS_H
#define DUN_CMD_YAML_LIMITS_H

#include "base/slice.h"

/* Returns NULL, or which limit @text exceeds in the line *line (from 0). It stops without a word at
 * an error of syntax, which loading reports. */
const char *yaml_limits_check(struct dun_slice text, size_t *line);
/* The same with any number of keys, for a reader that has an index of them. */
const char *yaml_limits_check_table(struct dun_slice text, size_t *line);

#endif
