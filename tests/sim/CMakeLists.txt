# The simulator compiles the shipping cluster/, store/ and routes a second time, with the seeded faults
# of the files rules.h in them (all off unless --mutate names one).
# No test uses those faults under a sanitizer, where compiling is slow.
if(DUN_SANITIZE)
  add_library(dun_sim_node ALIAS dun_cluster)
  set(sim_routes dun_routes)
else()
  file(GLOB_RECURSE sim_node_sources CONFIGURE_DEPENDS ${CMAKE_SOURCE_DIR}/cluster/*.c ${CMAKE_SOURCE_DIR}/store/*.c)
  add_library(dun_sim_node STATIC ${sim_node_sources})
  target_compile_definitions(dun_sim_node PUBLIC DUN_SIM_MUTATIONS)
  target_link_libraries(dun_sim_node PUBLIC dun_base PkgConfig::SODIUM PkgConfig::XXHASH)
  set(sim_routes dun_sim_routes)
  set(sim_route_files export.c holder.c import.c record.c template.c)
  list(TRANSFORM sim_route_files PREPEND ${CMAKE_SOURCE_DIR}/transport/routes/)
  add_library(dun_sim_routes STATIC ${sim_route_files})
  target_link_libraries(dun_sim_routes PUBLIC dun_sim_node dun_codec)
endif()

file(GLOB sim_sources CONFIGURE_DEPENDS ${CMAKE_CURRENT_SOURCE_DIR}/*.c ${CMAKE_CURRENT_SOURCE_DIR}/identity/*.c
     ${CMAKE_CURRENT_SOURCE_DIR}/wan/*.c ${CMAKE_CURRENT_SOURCE_DIR}/voters/*.c
     ${CMAKE_CURRENT_SOURCE_DIR}/sessions/*.c)
set_property(SOURCE ${CMAKE_CURRENT_SOURCE_DIR}/sim_main.c APPEND
             PROPERTY COMPILE_DEFINITIONS DUN_GIT_COMMIT="${DUN_GIT_COMMIT}")
add_executable(dunlin-sim ${sim_sources})
target_link_libraries(dunlin-sim ${sim_routes} dun_sim_node)
# Seeds a second are what finds faults: the small functions of both are inlined into each other.
if(NOT DUN_SANITIZE AND NOT DUN_COVERAGE AND NOT CMAKE_BUILD_TYPE STREQUAL "Debug")
  set_target_properties(dun_sim_node dunlin-sim PROPERTIES INTERPROCEDURAL_OPTIMIZATION ON)
endif()

# Membership alone, at up to a thousand peers: the shipping code, without faults in it.
file(GLOB crowd_sources CONFIGURE_DEPENDS ${CMAKE_CURRENT_SOURCE_DIR}/swim/*.c)
add_executable(dunlin-sim-swim ${crowd_sources})
target_link_libraries(dunlin-sim-swim dun_cluster dun_link)

# DUN_SIM_SEEDS in the environment says how many seeds; the first ones are enough elsewhere.
if(DUN_SANITIZE)
  set(sim_seeds 40)
  set(sim_mutation_seeds 0) # a fault is found or not; no need to find it under sanitizers again
else()
  set(sim_seeds 1000)
  set(sim_mutation_seeds 5000)
endif()

# Only scripts/test --full runs these.
set(sim_long swim_hundred)

function(sim_test name)
  set(options COMPUTE)
  if(name IN_LIST sim_long OR (DUN_SANITIZE AND NOT name MATCHES "^clean(_together)?$"))
    list(APPEND options LONG)
  endif()
  dun_test(sim/${name} sim 3600 ${options} COMMAND ${ARGN})
endfunction()

set(sim $<TARGET_FILE:dunlin-sim>)
set(open --open ${CMAKE_CURRENT_SOURCE_DIR}/open.txt)

# sim_seeds_test(NAME PART OPTIONS): one in PART of the seeds.
function(sim_seeds_test name part options)
  list(JOIN open " " open)
  sim_test(${name} sh -c
           "exec ${sim} ${open} --jobs 2 ${options} --seeds \$(((\${DUN_SIM_SEEDS:-${sim_seeds}} - 1) / ${part} + 1))")
endfunction()

if(NOT DUN_SANITIZE)
  dun_test(sim/short sim 3600 COMPUTE FIRST COMMAND ${sim} ${open} --jobs 2 --seeds 20)
endif()
sim_seeds_test(clean 1 "")
sim_seeds_test(clean_four 20 "--seed 150001 --voters 4")
sim_seeds_test(clean_candidates 20 "--seed 200001 --members candidates")
sim_seeds_test(clean_together 10 "--seed 400001 --members changes --edges some --directories some")
sim_seeds_test(clean_machines 40 "--swarm 10 --seed 500001 --edges some --directories some")
sim_seeds_test(clean_primaries 10 "--swarm 11 --seed 700001")
sim_seeds_test(clean_wild_clocks 10 "--swarm 12 --seed 800001 --wild-clocks some --directories some --profile loss")
sim_seeds_test(clean_watermarks 20 "--seed 600001 --watermarks")
dun_test(sim/hundred_edges sim 3600 COMPUTE LONG COMMAND ${sim} ${open} --jobs 2 --edges 100 --members fixed --seeds 2)
sim_test(replay ${sim} ${open} --jobs 2 --replay --seed 5001 --seeds 8)
sim_test(seeds ${CMAKE_CURRENT_SOURCE_DIR}/run_seeds ${sim})
sim_test(open ${CMAKE_CURRENT_SOURCE_DIR}/run_open ${sim})
sim_test(usage sh -c "${sim} --voters 8 && exit 1 || test $? -eq 64 && ${sim} --seeds 0 && exit 1 || test $? -eq 64")

# One test for each scripted scenario, but those that sim/open runs.
set_property(DIRECTORY APPEND PROPERTY CMAKE_CONFIGURE_DEPENDS schedules.c stories.c)
file(READ schedules.c first_table)
file(READ stories.c second_table)
string(REGEX MATCHALL "\n    {\"[a-z0-9_]+\", [a-z0-9_]+}," schedules "${first_table}${second_table}")
list(TRANSFORM schedules REPLACE ".*\"(.+)\".*" "\\1")
list(JOIN schedules " " names)
sim_test(schedules/all_registered sh -xc "test \"$(${sim} --list-schedules | xargs)\" = '${names}'")
list(FILTER schedules EXCLUDE REGEX "^open_")
foreach(schedule ${schedules})
  sim_test(schedules/${schedule} ${sim} --schedule ${schedule})
  set_tests_properties(sim/schedules/${schedule} PROPERTIES FIXTURES_SETUP ${schedule})
endforeach()

# The scenario must pass as it is, and fail with the mutation. Several mutations share the run without one.
function(sim_scripted_mutation mutation schedule)
  if(NOT schedule IN_LIST schedules)
    message(FATAL_ERROR "tests/sim/mutations.txt: ${schedule} is no scenario that passes; name another for ${mutation}")
  endif()
  sim_test(mutation_${mutation} ${sim} ${ARGN} --mutate ${mutation} --find --schedule ${schedule})
  set_tests_properties(sim/mutation_${mutation} PROPERTIES FIXTURES_REQUIRED ${schedule})
endfunction()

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
file(READ ${CMAKE_SOURCE_DIR}/store/sessions/rules.h session_rules)
file(READ ${CMAKE_SOURCE_DIR}/store/backlog/rules.h backlog_rules)
string(REGEX MATCHALL "X\\([A-Z_]+, [a-z_]+," mutation_entries
       "${store_rules}${cluster_rules}${session_rules}${backlog_rules}")
file(READ mutations.txt first_seeds)
set_property(DIRECTORY APPEND PROPERTY CMAKE_CONFIGURE_DEPENDS mutations.txt)
foreach(entry ${mutation_entries})
  string(REGEX REPLACE "^X\\([A-Z_]+, ([a-z_]+),$" "\\1" mutation "${entry}")
  set(where 1)
  if(first_seeds MATCHES "\n${mutation} ([^\n]+)")
    separate_arguments(where UNIX_COMMAND "${CMAKE_MATCH_1}")
  endif()
  if(sim_mutation_seeds GREATER 0 AND where MATCHES "^--schedule;(.+)")
    sim_scripted_mutation(${mutation} ${CMAKE_MATCH_1} ${open})
  elseif(sim_mutation_seeds GREATER 0)
    sim_test(mutation_${mutation} ${sim} ${open} --mutate ${mutation} --find --seeds ${sim_mutation_seeds} --seed ${where})
  endif()
endforeach()
add_subdirectory(disk)
