/* transport/codec/centrifuge/cmd_split.h: finds the whole commands in a batch that is still arriving.
 * Why: an SDK sends all its subscribes as one batch, which may have megabytes. A peer runs each
 * command as it arrives, so it holds one command and never the batch. */
#ifndef DUN_TRANSPORT_CODEC_CENTRIFUGE_CMD_SPLIT_H
#define DUN_TRANSPORT_CODEC_CENTRIFUGE_CMD_SPLIT_H

#include "transport/codec/arrived.h"
#include "transport/codec/centrifuge/cmd.h"

/* Returns the length of the whole commands at the front, up to the first that is too long. At the
 * end of the batch, an incomplete command counts as whole, so that decoding refuses it. */
size_t cmd_split_whole(const struct cmd_codec *codec, const struct cmd_arrived *a);

/* @body is the beginning of a request for read_post() whose last field is `data`. Moves its whole
 * commands into @front, as a complete request. @body still begins a request, which has the other
 * commands. Returns false, and changes nothing, if there is no whole command. */
bool cmd_split_post(const struct cmd_codec *codec, struct dun_buf *body, struct dun_buf *front);

#endif
