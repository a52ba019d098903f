/* tests/sim/identity/stories.h: the schedules of dunlin-sim that have more than one history. */
#ifndef DUN_TESTS_SIM_IDENTITY_STORIES_H
#define DUN_TESTS_SIM_IDENTITY_STORIES_H

#include <stdbool.h>

/* strangers.c */
bool sim_reused_address(bool trace);
bool sim_edge_keeps_cluster(bool trace);
bool sim_hearsay(bool trace);
bool sim_edge_follows_restart(bool trace);
bool sim_names_differ(bool trace);

/* foundings.c */
bool sim_founder_dies(bool trace);
bool sim_founder_cut_off(bool trace);
bool sim_founders_cut_off_later(bool trace);
bool sim_deposed_founder(bool trace);
bool sim_foundings_race(bool trace);
bool sim_existing(bool trace);
bool sim_single_founder_returns(bool trace);
bool sim_given_up_returns(bool trace);
bool sim_force_beside_living(bool trace);

/* quorums.c */
bool sim_new_machines_wait(bool trace);
bool sim_split_at_start(bool trace);
bool sim_init_at_both_sides(bool trace);
bool sim_candidates_come_back(bool trace);
bool sim_strangers_found_again(bool trace);

/* retired.c */
bool sim_retired_return(bool trace);
bool sim_edge_finds_retired(bool trace);
bool sim_vote_overtaken(bool trace);
bool sim_force_outranks_change(bool trace);
bool sim_sole_voter_wakes(bool trace);
bool sim_replaced_voters_wake(bool trace);
bool sim_removed_voter_serves(bool trace);

/* restores.c */
bool sim_restore_beside_spare(bool trace);
bool sim_restore_skips_voter(bool trace);
bool sim_restore_at_minority(bool trace);
bool sim_restored_copy_meets_original(bool trace);

/* directories.c */
bool sim_unmounted_volumes(bool trace);
bool sim_wrong_directory(bool trace);
bool sim_started_alone(bool trace);
bool sim_rolled_back(bool trace);
bool sim_view_starts_twice(bool trace);
bool sim_sole_voter_from_copy(bool trace);
bool sim_directories_move(bool trace);

/* clocks.c */
bool sim_wrong_clock(bool trace);
bool sim_expired_before_era(bool trace);
bool sim_idle_clock_ahead(bool trace);
bool sim_later_clock_returns(bool trace);
bool sim_later_clock_at_start(bool trace);
bool sim_later_entry_is_cut(bool trace);
bool sim_later_clock_trims(bool trace);
bool sim_later_clock_at_edge(bool trace);
bool sim_slow_clock_is_corrected(bool trace);
bool sim_single_clock_steps(bool trace);
bool sim_stopped_before_step(bool trace);
bool sim_one_clock_is_a_day_wrong(bool trace);
bool sim_outage_counts(bool trace);
bool sim_most_clocks_jump(bool trace);

/* levels.c */
bool sim_upgrade_waits_for_all(bool trace);
bool sim_upgrade_outlives_faults(bool trace);
bool sim_founded_beside_older(bool trace);
bool sim_older_peer_stays_out(bool trace);
bool sim_files_without_id(bool trace);
bool sim_spare_misses_first_id(bool trace);
bool sim_old_level_rises(bool trace);
bool sim_beside_old_cluster(bool trace);

#endif
