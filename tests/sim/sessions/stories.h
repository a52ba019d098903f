/* tests/sim/sessions/stories.h: stories about the table of sessions and about chains, told in the world of identity/. */
#ifndef DUN_TESTS_SIM_SESSIONS_STORIES_H
#define DUN_TESTS_SIM_SESSIONS_STORIES_H

#include <stdbool.h>

bool sim_state_users(bool trace);
bool sim_owed_survives(bool trace);
bool sim_owed_in_full_store(bool trace);
bool sim_mqtt_sessions(bool trace);
bool sim_late_wills(bool trace);
bool sim_chains(bool trace);
bool sim_routes(bool trace);
bool sim_changed_routes(bool trace);
bool sim_unused_export(bool trace);

struct world;
void sim_tell_deliveries(struct world *w); /* a part of mqtt_sessions */

#endif
