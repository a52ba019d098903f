/* store/sessions/subs.h: the commands for subscriptions, and the lending of a share's slots.
 * (1) A position only grows, so commands that save one may be repeated and reordered.
 * (2) A slot has at most one holder. It is lent again once that one has returned it, or has lost its
 *     connection. So only a broken connection makes a share repeat messages.
 * (3) A busy member gets no slots, unless all connected members are busy. The others keep theirs. */
#ifndef DUN_STORE_SESSIONS_SUBS_H
#define DUN_STORE_SESSIONS_SUBS_H

#include "store/sessions/run.h"

/* Errors: DUN_E_FULL see SESSION_MEMBERS_MAX; DUN_E_MALFORMED. */
dun_err session_subscribe(struct session_run *run, struct session_record *r,
                          const struct session_entry *e);
/* Carries out a SAVE, SAVE_WINDOW, SAVE_SLOT, SAVE_OFFERED or BUSY. */
void session_save(struct session_run *run, const struct session_entry *e);
/* Lends and recalls the slots of the shares that have changed. */
void session_lend_slots(struct session_run *run);

#endif
