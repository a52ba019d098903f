/* cmd/dunlin/import/import_map.h: turns the settings of Centrifugo 5 and 6 into Dunlin's.
 * (1) Where a setting has no equal, the result allows no more than the original did, or a note says
 *     what it allows. */
#ifndef DUN_CMD_DUNLIN_IMPORT_IMPORT_MAP_H
#define DUN_CMD_DUNLIN_IMPORT_IMPORT_MAP_H

#include "cmd/dunlin/import/import_file.h"
#include "cmd/dunlin/import/import_result.h"
#include "cmd/dunlin/import/import_source.h"

struct import {
    struct source source;
    struct result result;
    bool for_chart; /* the result becomes the values and the Secret of Dunlin's chart */
    char why[1024]; /* after import_run() has failed */
};

/* import_load.c: fills in the result and the notes. Before, set the version and the accepted names
 * of im->source. false: im->why says why there is no result. */
bool import_run(struct import *im, const struct import_file *files, uint32_t count,
                char *const *environment);

/* import_server.c: listeners, clients, tokens and the API. */
void import_server(struct import *im);
/* import_channels.c: namespaces and proxies. */
void import_channels(struct import *im);
/* import_losses.c: consumers, the gRPC API and brokers. */
void import_losses(struct source *s);

/* How many settings of Centrifugo were recognised, whether or not Dunlin has them. */
struct import_counts {
    uint32_t keys, variables;
};

/* import_rest.c: makes notes for all that has not been looked up. */
struct import_counts import_rest(struct source *s);

#endif
