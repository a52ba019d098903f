/* cmd/dunlin/position.h: a position in a channel on the command line. */
#ifndef DUN_CMD_DUNLIN_POSITION_H
#define DUN_CMD_DUNLIN_POSITION_H

#include "transport/client/client_session.h"

/* "EPOCH:SEQ"; the epoch may hold colons itself. */
bool position_parse(const char *text, struct client_position *out);

#endif
