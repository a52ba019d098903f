/* transport/hub/cursor/idle.h: what other cursor files need of idle.c. Protocols use sub.h. */
#ifndef DUN_TRANSPORT_HUB_CURSOR_IDLE_H
#define DUN_TRANSPORT_HUB_CURSOR_IDLE_H

struct parts;

void idle_advance_parts(struct parts *p);

#endif
