# The simulator compiles the shipping cluster/ and store/ a second time, with the seeded faults
# of cluster/rules.h and store/rules.h in them (all off unless --mutate names one).
file(GLOB sim_node_sources CONFIGURE_DEPENDS ${CMAKE_SOURCE_DIR}/cluster/*.c
     ${CMAKE_SOURCE_DIR}/cluster/edge/*.c ${CMAKE_SOURCE_DIR}/cluster/swim/*.c ${CMAKE_SOURCE_DIR}/cluster/vsr/*.c
     ${CMAKE_SOURCE_DIR}/store/*.c)
add_library(dun_sim_node STATIC ${sim_node_sources})
target_compile_definitions(dun_sim_node PUBLIC DUN_SIM_MUTATIONS)
target_link_libraries(dun_sim_node PUBLIC dun_base PkgConfig::SODIUM)

file(GLOB sim_sources CONFIGURE_DEPENDS ${CMAKE_CURRENT_SOURCE_DIR}/*.c)
set_property(SOURCE ${CMAKE_CURRENT_SOURCE_DIR}/sim_main.c APPEND
             PROPERTY COMPILE_DEFINITIONS DUN_GIT_COMMIT="${DUN_GIT_COMMIT}")
add_executable(dunlin-sim ${sim_sources})
target_link_libraries(dunlin-sim dun_sim_node)
# Seeds a second are what finds faults: the small functions of both are inlined into each other.
if(NOT DUN_SANITIZE AND NOT DUN_COVERAGE)
  set_target_properties(dun_sim_node dunlin-sim PROPERTIES INTERPROCEDURAL_OPTIMIZATION ON)
endif()

# Membership alone, at up to a thousand peers: the shipping code, without faults in it.
file(GLOB crowd_sources CONFIGURE_DEPENDS ${CMAKE_CURRENT_SOURCE_DIR}/swim/*.c)
add_executable(dunlin-sim-swim ${crowd_sources})
target_link_libraries(dunlin-sim-swim dun_cluster dun_link)

# DUN_SIM_SEEDS in the environment says how many seeds; the first ones are enough elsewhere.
if(DUN_SANITIZE)
  set(sim_seeds 80)
  set(sim_mutation_seeds 0) # a fault is found or not; no need to find it under sanitizers again
else()
  set(sim_seeds 2000)
  set(sim_mutation_seeds 5000)
endif()

# Only scripts/test --full runs these.
set(sim_long clean_four swim_hundred)

function(sim_test name)
  set(options COMPUTE)
  if(name IN_LIST sim_long OR (DUN_SANITIZE AND NOT name MATCHES "^clean(_three)?$"))
    list(APPEND options LONG)
  endif()
  dun_test(sim/${name} sim 3600 ${options} COMMAND ${ARGN})
endfunction()

set(sim $<TARGET_FILE:dunlin-sim>)
sim_test(clean sh -c "exec ${sim} --jobs 2 --seeds \"\${DUN_SIM_SEEDS:-${sim_seeds}}\"")
sim_test(clean_three sh -c
         "exec ${sim} --jobs 2 --voters 3 --seed 100001 --seeds \$((\${DUN_SIM_SEEDS:-${sim_seeds}} / 10 + 1))")
sim_test(clean_four sh -c
         "exec ${sim} --jobs 2 --voters 4 --seed 150001 --seeds \$((\${DUN_SIM_SEEDS:-${sim_seeds}} / 10 + 1))")
sim_test(clean_five sh -c
         "exec ${sim} --jobs 2 --voters 5 --seed 200001 --seeds \$((\${DUN_SIM_SEEDS:-${sim_seeds}} / 10 + 1))")
sim_test(clean_seven sh -c
         "exec ${sim} --jobs 2 --voters 7 --seed 300001 --seeds \$((\${DUN_SIM_SEEDS:-${sim_seeds}} / 20 + 1))")
sim_test(clean_edges sh -c
         "exec ${sim} --jobs 2 --edges any --seed 400001 --seeds \$((\${DUN_SIM_SEEDS:-${sim_seeds}} / 50 + 1))")
dun_test(sim/hundred_edges sim 3600 COMPUTE LONG COMMAND ${sim} --jobs 2 --edges 100 --members fixed --seeds 4)
sim_test(replay ${sim} --jobs 2 --replay --seed 5001 --seeds 8)
sim_test(schedules ${sim} --schedule all)
sim_test(seeds ${CMAKE_CURRENT_SOURCE_DIR}/run_seeds ${sim} ${CMAKE_CURRENT_SOURCE_DIR}/seeds.txt)
sim_test(usage sh -c "${sim} --voters 8 && exit 1 || test $? -eq 64 && ${sim} --seeds 0 && exit 1 || test $? -eq 64")

set(crowd $<TARGET_FILE:dunlin-sim-swim>)
sim_test(swim_small sh -c "${crowd} --peers 3 --seconds 1 --crashes 10 && ${crowd} --peers 10 --seconds 1 --crashes 10")
sim_test(swim_hundred ${crowd} --peers 100 --seconds 1 --crashes 5 --json)
sim_test(swim_replay sh -c
         "out=$(${crowd} --peers 20 --seconds 1 --crashes 3) && test \"$out\" = \"$(${crowd} --peers 20 --seconds 1 --crashes 3)\"")
# A network that loses half of all packets is beyond the bounds: the program must say so. Of a
# few crashes all may be within by chance.
sim_test(swim_bounds_can_break sh -c
         "${crowd} --peers 10 --seconds 1 --crashes 100 --loss 500000 && exit 1 || test $? -eq 1")
sim_test(swim_usage sh -c "${crowd} --peers 2 && exit 1 || test $? -eq 64 && ${crowd} --loss && exit 1 || test $? -eq 64 && ${crowd} --help")

# One test for each seeded fault: the checkers must find it.
file(READ ${CMAKE_SOURCE_DIR}/store/rules.h store_rules)
file(READ ${CMAKE_SOURCE_DIR}/cluster/rules.h cluster_rules)
string(REGEX MATCHALL "X\\([A-Z_]+, [a-z_]+," mutation_entries "${store_rules}${cluster_rules}")
file(READ mutations.txt first_seeds)
set_property(DIRECTORY APPEND PROPERTY CMAKE_CONFIGURE_DEPENDS mutations.txt)
foreach(entry ${mutation_entries})
  string(REGEX REPLACE "^X\\([A-Z_]+, ([a-z_]+),$" "\\1" mutation "${entry}")
  set(first 1)
  if(first_seeds MATCHES "\n${mutation} ([^\n]+)")
    separate_arguments(first UNIX_COMMAND "${CMAKE_MATCH_1}")
  endif()
  if(sim_mutation_seeds GREATER 0)
    sim_test(mutation_${mutation} ${sim} --jobs 1 --mutate ${mutation} --find --seed ${first} --seeds
             ${sim_mutation_seeds})
  endif()
endforeach()
add_subdirectory(disk)
