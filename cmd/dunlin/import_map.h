/* cmd/dunlin/import_map.h: turns the settings of Centrifugo 5 and 6 into Dunlin's.
 * (1) Where a setting has no equal, the result allows no more than the original did, or a note says
 *     what it allows. */
#ifndef DUN_CMD_DUNLIN_IMPORT_MAP_H
#define DUN_CMD_DUNLIN_IMPORT_MAP_H

#include "cmd/dunlin/import_result.h"
#include "cmd/dunlin/import_source.h"

struct import {
    struct source source;
    struct result result;
};

/* import_server.c: listeners, clients, tokens and the API. */
void import_server(struct import *im);
/* import_channels.c: namespaces and proxies. */
void import_channels(struct import *im);

#endif
