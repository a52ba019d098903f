/* transport/hub/cursor/resume.h: begins a subscription to one log, outside trees; see resume.c. */
#ifndef DUN_TRANSPORT_HUB_CURSOR_RESUME_H
#define DUN_TRANSPORT_HUB_CURSOR_RESUME_H

#include "transport/hub/cursor/cursor.h"

/* As sub_start(). */
void resume_channel(struct sub *sub, const struct sub_resume *r);

#endif
