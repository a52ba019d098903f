/* transport/hub/log/quota.h: limits how many channels clients create in a minute.
 * Why: a channel takes memory at every peer, and a new name costs its client nothing. One client
 * created 60,000 in half a second, and their messages pushed out the history of all other channels.
 * (1) Each connection has a limit, and so has each namespace. Anyone may use all of the latter,
 *     because one user or address may be a gateway for many.
 * (2) Each channel is charged to a payer, as in budget.h. What a payer takes beyond 1/1024 of the
 *     namespace's limit is granted once more, as a reserve for the others.
 * (3) A payer gets a channel from the reserve while it has at most 1/16 of what is left there.
 * So a namespace admits less than twice its limit, besides the requests that were in flight.
 * Threads: all workers of a peer share one ledger, which has only atomic counters. */
#ifndef DUN_TRANSPORT_HUB_LOG_QUOTA_H
#define DUN_TRANSPORT_HUB_LOG_QUOTA_H

#include "transport/hub/conn/session_io.h"

/* @hash_key is random, so that nobody can choose whose counters to share. Free it with dun_free(). */
struct quota_ledger *quota_ledger_create(const uint8_t hash_key[crypto_shorthash_KEYBYTES]);

/* Identifies who pays for the channels of @s: its @user, or its address if it is anonymous. */
uint64_t quota_payer(const struct session *s, struct dun_slice user);
/* May the client create another channel in @ns? */
bool quota_has_room(const struct session *s, struct dun_slice user, const struct hub_namespace *ns);
/* Logs why there was no room. A peer logs each cause once a minute for each namespace. */
void quota_log_refusal(const struct session *s, struct dun_slice user,
                       const struct hub_namespace *ns);
/* Has the client created a channel in this minute? */
bool quota_remembers(const struct session *s);
/* Counts a new channel in @ns. @s: the client; NULL: it has disconnected. */
void quota_charge(struct hub *h, struct session *s, uint64_t payer, const struct hub_namespace *ns);

/* A pattern that is new to its worker counts as a new channel. If its client @resumes, it counts only for
 * that client, since all clients of a dead peer come at once. A refusal is logged. */
bool quota_admits_pattern(const struct session *s, struct dun_slice user,
                          const struct hub_namespace *ns, struct dun_slice pattern, bool resumes);
void quota_pattern_opened(struct session *s, const struct hub_namespace *ns, bool resumes);

#endif
