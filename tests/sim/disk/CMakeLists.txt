# Clusters with data directories, on disks that lose, tear and reorder what is not synced.
file(GLOB disk_sources CONFIGURE_DEPENDS ${CMAKE_CURRENT_SOURCE_DIR}/*.c)
add_executable(dunlin-sim-disk ${disk_sources})
target_link_libraries(dunlin-sim-disk dun_sim_node)

set(disk $<TARGET_FILE:dunlin-sim-disk>)
sim_test(clean_disk sh -c "exec ${disk} --seeds \$((\${DUN_SIM_SEEDS:-${sim_seeds}} / 5 + 1))")
# Only a peer with damaged files knows of the last change of members.
sim_test(disk_seed_444 ${disk} --seed 444)
# Both voters lose their disks and found a new cluster. Then one is restored from a backup of the old cluster.
sim_test(disk_seed_595643982 ${disk} --seed 595643982)

file(READ ${CMAKE_SOURCE_DIR}/store/journal/journal_rules.h journal_rules)
string(REGEX MATCHALL "X\\([A-Z_]+, [a-z_]+," mutation_entries "${journal_rules}")
foreach(entry ${mutation_entries})
  string(REGEX REPLACE "^X\\([A-Z_]+, ([a-z_]+),$" "\\1" mutation "${entry}")
  set(first 1)
  if(first_seeds MATCHES "\n${mutation} ([0-9]+)")
    set(first ${CMAKE_MATCH_1})
  endif()
  if(sim_mutation_seeds GREATER 0 AND first_seeds MATCHES "\n${mutation} --schedule ([a-z_]+)")
    sim_scripted_mutation(${mutation} ${CMAKE_MATCH_1})
  elseif(sim_mutation_seeds GREATER 0)
    sim_test(mutation_${mutation} ${disk} --mutate ${mutation} --seed ${first} --seeds ${sim_mutation_seeds})
  endif()
endforeach()
