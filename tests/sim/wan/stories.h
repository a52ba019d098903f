/* tests/sim/wan/stories.h: the schedules of dunlin-sim that have an edge on a real link. */
#ifndef DUN_TESTS_SIM_WAN_STORIES_H
#define DUN_TESTS_SIM_WAN_STORIES_H

#include <stdbool.h>

/* sharing.c */
/* In the next four, small messages and publishes must keep flowing while the link is full. */
bool sim_wan_flood(bool trace);
bool sim_wan_burst(bool trace);
bool sim_wan_upload(bool trace);
bool sim_wan_pages(bool trace);
/* When 100 clients resume in one channel, its history may cross the link at most 1.5 times. */
bool sim_wan_one_history(bool trace);
/* All messages that were committed earlier must reach the edge before the reply to its publish or
 * read barrier. */
bool sim_wan_barrier(bool trace);
/* An edge that lags in most of its channels must report that it is not ready. */
bool sim_wan_lag(bool trace);
/* In the next two, the edge must stay with its voter, and no voter may suspect another. */
bool sim_wan_far(bool trace);
bool sim_wan_squeeze(bool trace);

/* outages.c */
/* The edge must report a gap in every channel whose missed messages are gone. */
bool sim_wan_absence(bool trace);
/* A backlog of 60,000 missed messages must not delay publishes. */
bool sim_wan_backlog(bool trace);
/* The edge must leave a voter without a majority, even if its connections to the other voters have
 * failed before. */
bool sim_wan_useless_voter(bool trace);
/* In the next two, no publish may fail when a voter stops, crashes or stops responding. */
bool sim_wan_rolling_restart(bool trace);
bool sim_wan_failover(bool trace);
/* 60,000 idle channels must not delay publishes. */
bool sim_wan_many_channels(bool trace);
/* Peers must replace the connections that a firewall has silently dropped. */
bool sim_wan_firewall(bool trace);

/* watermarks.c */
/* Beside a flooded channel, the watermark must cover the others' messages after about 100 ms. */
bool sim_wan_watermark_flood(bool trace);
/* The watermark must stay true when the edge moves to a voter that is behind it. */
bool sim_wan_watermark_move(bool trace);

#endif
