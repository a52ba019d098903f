/* transport/protocol/centrifuge/centrifuge_cmd.h: carries out the commands of a Centrifuge client. */
#ifndef DUN_TRANSPORT_PROTOCOL_CENTRIFUGE_CMD_H
#define DUN_TRANSPORT_PROTOCOL_CENTRIFUGE_CMD_H

#include "transport/codec/centrifuge/cmd.h"
#include "transport/hub/client.h"

void centrifuge_cmd_run(struct session *s, const struct cmd *c);
/* started() and replied() of struct protocol. */
void centrifuge_cmd_started(struct session *s, struct sub *sub, const struct sub_start *st);
void centrifuge_cmd_replied(struct session *s, uint32_t id, const struct node_reply *r);

#endif
