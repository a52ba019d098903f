/* cmd/dunlind/config/config_listen.h: compares the listening addresses with each other and with the
 * addresses of this host.
 * Why before the start: the start opens one after the other, and reports only the first failure. */
#ifndef DUN_CMD_DUNLIND_CONFIG_LISTEN_H
#define DUN_CMD_DUNLIND_CONFIG_LISTEN_H

#include "cmd/dunlind/config/config.h"

/* Is admin.listen left to its default, or to that of --dev? Then the peer can do without it. */
bool listen_admin_is_default(const struct config *c);
/* Adds faults for names without an address, for two listeners on one port, and for peer ports that
 * other hosts could reach although there is no cluster key. */
void listen_check(struct config *c);
/* Adds faults for addresses that this host cannot bind. A port in use only gets a line in @notes,
 * because the peer that is about to be restarted with this configuration uses it. */
void listen_try(struct config *c, struct dun_buf *notes);

#endif
