/* tests/sim/voters/stories.h: stories about changes of voters, told in the world of identity/. */
#ifndef DUN_TESTS_SIM_VOTERS_STORIES_H
#define DUN_TESTS_SIM_VOTERS_STORIES_H

#include <stdbool.h>

bool sim_two_operators(bool trace);
bool sim_late_request(bool trace);
bool sim_cancelled(bool trace);
bool sim_cancel_races(bool trace);
bool sim_typing_error(bool trace);
bool sim_weaker_storage(bool trace);
bool sim_forget_at_edge(bool trace);
bool sim_group_refresh(bool trace);
bool sim_broken_spare(bool trace);
bool sim_zone_returns(bool trace);
bool sim_new_count(bool trace);
bool sim_weak_candidate(bool trace);
bool sim_overtaken(bool trace);
bool sim_abandoned(bool trace);
bool sim_dismissed_voter(bool trace);
bool sim_reserved_spare(bool trace);
bool sim_stop_at_first_ready(bool trace);
bool sim_source_changes_view(bool trace);
bool sim_source_killed(bool trace);
bool sim_one_slow_disk(bool trace);
bool sim_all_disks_slow(bool trace);
bool sim_slow_disk_and_dead_voter(bool trace);
bool sim_change_beside_hung_disk(bool trace);
bool sim_change_before_hang_shows(bool trace);
bool sim_hung_majority(bool trace);
bool sim_second_disk_stalls(bool trace);

/* primaries.c */
bool sim_primaries_switch_live(bool trace);
bool sim_one_successor(bool trace);

/* retention.c */
bool sim_unequal_voters(bool trace);
bool sim_keys_beside_small_voter(bool trace);
bool sim_skipped_by_copy(bool trace);
bool sim_waiting_beside_churn(bool trace);

/* positions.c */
bool sim_empty_positions(bool trace);
bool sim_hold_outlasts_client(bool trace);

#endif
