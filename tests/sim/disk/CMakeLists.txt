# Clusters with data directories, on disks that lose, tear and reorder what is not synced.
file(GLOB disk_sources CONFIGURE_DEPENDS ${CMAKE_CURRENT_SOURCE_DIR}/*.c)
add_executable(dunlin-sim-disk ${disk_sources})
target_link_libraries(dunlin-sim-disk dun_sim_node)

set(disk $<TARGET_FILE:dunlin-sim-disk>)
sim_test(clean_disk sh -c "exec ${disk} --seeds \$((\${DUN_SIM_SEEDS:-${sim_seeds}} / 2 + 1))")

file(READ ${CMAKE_SOURCE_DIR}/store/journal_rules.h journal_rules)
string(REGEX MATCHALL "X\\([A-Z_]+, [a-z_]+," mutation_entries "${journal_rules}")
foreach(entry ${mutation_entries})
  string(REGEX REPLACE "^X\\([A-Z_]+, ([a-z_]+),$" "\\1" mutation "${entry}")
  if(sim_mutation_seeds GREATER 0)
    sim_test(mutation_${mutation} ${disk} --mutate ${mutation} --seeds ${sim_mutation_seeds})
  endif()
endforeach()
