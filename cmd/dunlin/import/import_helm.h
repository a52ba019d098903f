/* cmd/dunlin/import/import_helm.h: the variables and ports that Centrifugo's Helm chart gives its pods.
 * Source: the chart centrifugal/centrifugo, versions 10 and 11 (Centrifugo 5), 12 and 13 (6).
 * (1) The values only name some Secrets and ConfigMaps. Each is read from a file of its own, or a
 *     note says that it is missing. */
#ifndef DUN_CMD_DUNLIN_IMPORT_IMPORT_HELM_H
#define DUN_CMD_DUNLIN_IMPORT_IMPORT_HELM_H

#include "cmd/dunlin/import/import_file.h"
#include "cmd/dunlin/import/import_source.h"

/* Adds the variables of @values to @s, with those of the objects among @files that it names.
 * Returns NULL, or a file of objects of which @values names none. */
const struct import_file *helm_add_variables(struct source *s, const struct tree_node *values,
                                             const struct import_file *files, uint32_t count);
/* Call it last: the chart gives the ports as flags, which override everything else. */
void helm_add_ports(struct source *s, const struct tree_node *values);

#endif
