/* tests/sim/stories.c: the names that --schedule takes, beside those of schedules.c. */
#include "tests/sim/identity/stories.h"
#include "tests/sim/sim.h"
#include "tests/sim/voters/stories.h"
#include "tests/sim/wan/stories.h"

static const struct sim_schedule stories[] = {
    {"sweep_replace", sim_sweep_replace},
    {"sweep_grow", sim_sweep_grow},
    {"sweep_replace_all", sim_sweep_replace_all},
    {"sweep_majority", sim_sweep_majority},
    {"open_missed_change", sim_missed_change},
    {"two_clusters", sim_two_clusters},
    {"two_operators", sim_two_operators},
    {"late_request", sim_late_request},
    {"cancelled", sim_cancelled},
    {"cancel_races", sim_cancel_races},
    {"typing_error", sim_typing_error},
    {"weaker_storage", sim_weaker_storage},
    {"forget_at_edge", sim_forget_at_edge},
    {"group_refresh", sim_group_refresh},
    {"broken_spare", sim_broken_spare},
    {"zone_returns", sim_zone_returns},
    {"new_count", sim_new_count},
    {"weak_candidate", sim_weak_candidate},
    {"overtaken", sim_overtaken},
    {"abandoned", sim_abandoned},
    {"dismissed_voter", sim_dismissed_voter},
    {"one_slow_disk", sim_one_slow_disk},
    {"all_disks_slow", sim_all_disks_slow},
    {"slow_disk_and_dead_voter", sim_slow_disk_and_dead_voter},
    {"reserved_spare", sim_reserved_spare},
    {"stop_at_first_ready", sim_stop_at_first_ready},
    {"source_changes_view", sim_source_changes_view},
    {"source_killed", sim_source_killed},
    {"open_old_tool_undoes", sim_old_tool_undoes},
    {"open_list_undoes", sim_list_undoes},
    {"open_cancel_undone", sim_cancel_undone},
    {"open_old_tool_ignores_cancel", sim_old_tool_ignores_cancel},
    {"reused_address", sim_reused_address},
    {"edge_keeps_cluster", sim_edge_keeps_cluster},
    {"edge_follows_restart", sim_edge_follows_restart},
    {"names_differ", sim_names_differ},
    {"founder_dies", sim_founder_dies},
    {"foundings_race", sim_foundings_race},
    {"existing", sim_existing},
    {"single_founder_returns", sim_single_founder_returns},
    {"given_up_returns", sim_given_up_returns},
    {"force_beside_living", sim_force_beside_living},
    {"unmounted_volumes", sim_unmounted_volumes},
    {"wrong_directory", sim_wrong_directory},
    {"started_alone", sim_started_alone},
    {"rolled_back", sim_rolled_back},
    {"view_starts_twice", sim_view_starts_twice},
    {"wrong_clock", sim_wrong_clock},
    {"wan_flood", sim_wan_flood},
    {"wan_burst", sim_wan_burst},
    {"wan_upload", sim_wan_upload},
    {"wan_pages", sim_wan_pages},
    {"wan_one_history", sim_wan_one_history},
    {"wan_barrier", sim_wan_barrier},
    {"wan_lag", sim_wan_lag},
    {"wan_far", sim_wan_far},
    {"wan_squeeze", sim_wan_squeeze},
    {"wan_absence", sim_wan_absence},
    {"wan_backlog", sim_wan_backlog},
    {"wan_useless_voter", sim_wan_useless_voter},
    {"wan_rolling_restart", sim_wan_rolling_restart},
    {"wan_failover", sim_wan_failover},
    {"wan_many_channels", sim_wan_many_channels},
    {"wan_firewall", sim_wan_firewall},
};

const struct sim_schedule *sim_schedule_at(uint32_t index)
{
    if (index < sim_schedule_count) return &sim_schedules[index];
    index -= sim_schedule_count;
    return index < DUN_COUNT(stories) ? &stories[index] : NULL;
}
