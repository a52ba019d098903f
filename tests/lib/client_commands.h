/* tests/lib/client_commands.h: writes the client commands that no program of ours sends.
 * They follow the rules of transport/codec/centrifuge/cmd_client.h. */
#ifndef DUN_TESTS_LIB_CLIENT_COMMANDS_H
#define DUN_TESTS_LIB_CLIENT_COMMANDS_H

#include "transport/codec/centrifuge/cmd_client.h"

void cmd_client_unsubscribe(struct dun_buf *b, uint32_t id, struct dun_slice channel);
void cmd_client_presence(struct dun_buf *b, uint32_t id, struct dun_slice channel);
void cmd_client_presence_stats(struct dun_buf *b, uint32_t id, struct dun_slice channel);
void cmd_client_history(struct dun_buf *b, uint32_t id, const struct cmd_history *r);
void cmd_client_rpc(struct dun_buf *b, uint32_t id, struct dun_slice method, struct dun_slice data);
void cmd_client_refresh(struct dun_buf *b, uint32_t id, struct dun_slice token);
void cmd_client_sub_refresh(struct dun_buf *b, uint32_t id, struct dun_slice channel,
                            struct dun_slice token);

#endif
