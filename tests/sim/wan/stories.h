/* tests/sim/wan/stories.h: the schedules of dunlin-sim that have an edge on a real link. */
#ifndef DUN_TESTS_SIM_WAN_STORIES_H
#define DUN_TESTS_SIM_WAN_STORIES_H

#include <stdbool.h>

/* sharing.c */
bool sim_wan_flood(bool trace);
bool sim_wan_burst(bool trace);
bool sim_wan_upload(bool trace);
bool sim_wan_pages(bool trace);
bool sim_wan_one_history(bool trace);
bool sim_wan_barrier(bool trace);
bool sim_wan_lag(bool trace);
bool sim_wan_far(bool trace);
bool sim_wan_squeeze(bool trace);

/* outages.c */
bool sim_wan_absence(bool trace);
bool sim_wan_backlog(bool trace);
bool sim_wan_useless_voter(bool trace);
bool sim_wan_rolling_restart(bool trace);
bool sim_wan_failover(bool trace);
bool sim_wan_many_channels(bool trace);
bool sim_wan_firewall(bool trace);

#endif
