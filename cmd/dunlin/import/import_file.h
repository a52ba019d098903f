/* cmd/dunlin/import/import_file.h: parses a file that is to be imported, and finds out what kind it is.
 * Why: any YAML parses, and would give a result without settings. */
#ifndef DUN_CMD_DUNLIN_IMPORT_IMPORT_FILE_H
#define DUN_CMD_DUNLIN_IMPORT_IMPORT_FILE_H

#include "cmd/dunlin/import/import_tree.h"

enum file_kind {
    FILE_EMPTY,
    FILE_CONFIG,      /* what Centrifugo reads with --config */
    FILE_ENVIRONMENT, /* its root is as env_read() makes it */
    FILE_VALUES,      /* of Centrifugo's Helm chart */
    FILE_OBJECTS      /* a Secret or ConfigMap of Kubernetes, or a List of them */
};

/* Zero-initialise, and set the path. */
struct import_file {
    const char *path;
    struct tree tree;
    const struct tree_node *root; /* a map */
    enum file_kind kind;
    const char *why; /* after an error: what the file is or lacks, and what to do */
};

/* false: f->why. Either way, the caller frees f->tree. */
bool import_file_parse(struct import_file *f, struct dun_slice text);

#endif
