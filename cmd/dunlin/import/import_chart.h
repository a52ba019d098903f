/* cmd/dunlin/import/import_chart.h: splits the result of an import for Dunlin's Helm chart.
 * Why: the chart puts its value `config` into a ConfigMap, so secrets must go into a Secret. */
#ifndef DUN_CMD_DUNLIN_IMPORT_IMPORT_CHART_H
#define DUN_CMD_DUNLIN_IMPORT_IMPORT_CHART_H

#include "cmd/dunlin/import/import_map.h"

/* Appends the chart's values to @values, and the manifest of their Secret to @secret. It adds
 * notes, and takes the secrets out of im->result. */
void import_chart_split(struct import *im, struct dun_buf *values, struct dun_buf *secret);

#endif
