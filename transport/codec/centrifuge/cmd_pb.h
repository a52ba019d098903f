/* transport/codec/centrifuge/cmd_pb.h: the client protocol in Protocol Buffers, which the SDKs for Java,
 * Dart and Swift need. client.proto lists the messages. cmd_pb.c decodes, cmd_pb_write.c encodes.
 * (1) Each command, reply and push stands behind its length. Several may be in one message of the
 * transport. (2) What is data for clients may be any bytes; see payload.h. */
#ifndef DUN_TRANSPORT_CODEC_CENTRIFUGE_CMD_PB_H
#define DUN_TRANSPORT_CODEC_CENTRIFUGE_CMD_PB_H

#include "transport/codec/centrifuge/cmd.h"

extern const struct cmd_codec cmd_pb;

/* The operations of cmd_pb; see struct cmd_codec. */

/* Takes a command and its length. */
bool cmd_pb_next(struct dun_slice *rest, struct dun_slice *one);
/* A text that is no UTF-8, or JSON that is nested too deep, is a bad_value. */
DUN_MUST_USE dun_err cmd_pb_decode(struct dun_slice one, struct dun_buf *scratch, struct cmd *out);
void cmd_pb_write_result(struct dun_buf *b, const struct cmd_result *r);
void cmd_pb_write_sub(struct dun_buf *b, struct dun_slice channel,
                      const struct cmd_subscribe_result *r);
void cmd_pb_write_head(struct dun_buf *b, uint32_t id, enum cmd_type type, size_t len);
void cmd_pb_write_push(struct dun_buf *b, const struct cmd_push *p);

/* Parts of replies. */

enum { CMD_PB_OURS = 100 /* the first member that only Dunlin has; SDKs skip it */ };

/* A client of a PresenceResult. */
void cmd_pb_write_member(struct dun_buf *b, const struct cmd_client_info *info);
void cmd_pb_write_stats(struct dun_buf *b, uint64_t clients, uint64_t users);

#endif
