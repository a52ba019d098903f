include(harness/register.cmake)

# ThreadSanitizer has nothing to find in these, which know no threads, and takes minutes for it.
set(one_thread "^(store|cluster|transport/(codec|hub|presence|protocol|routes|status))")

# Under a sanitizer these take long, and the gate has quicker tests of the same code there.
if(DUN_SANITIZE MATCHES "thread")
  set(long_units "^test_(link|link_gate|client_dial|dunlind)$")
elseif(DUN_SANITIZE)
  set(long_units "^test_(node|replaced|node_rest|swim|store|snapshot|idempotency|presence|link_gate|client_dial)$")
endif()

# C code that several tests share, and that no program needs.
dun_library(dun_test_lib DIRS tests/lib LINK dun_centrifuge)

# A library of files that a program also has. With the program's flags, ccache compiles them only once.
function(dun_program_parts name)
  add_library(${name} STATIC ${ARGN})
  set_target_properties(${name} PROPERTIES POSITION_INDEPENDENT_CODE OFF COMPILE_FLAGS -fPIE)
endfunction()

# gold links in half the time. The tests that depend on how shared libraries are bound keep the programs' linker.
include(CheckLinkerFlag)
check_linker_flag(C -fuse-ld=gold DUN_HAVE_GOLD)

# tests/unit mirrors the tree: tests/unit/<folder>/test_<file>.c, each its own program.
function(dun_unit_tests dir)
  file(GLOB tests CONFIGURE_DEPENDS ${CMAKE_CURRENT_SOURCE_DIR}/unit/${dir}/test_*.c)
  # A test spends its time in the libraries. Optimising its own file takes longer than running it.
  set_property(SOURCE ${tests} PROPERTY COMPILE_OPTIONS -Og)
  # UBSan hides the ranges of numbers from GCC, which then warns falsely. The release build keeps this warning.
  if(DUN_SANITIZE MATCHES "undefined")
    set_property(SOURCE ${tests} APPEND PROPERTY COMPILE_OPTIONS $<$<C_COMPILER_ID:GNU>:-Wno-format-truncation>)
  endif()
  set(load 2)
  if(dir MATCHES "^transport/(loop|link|client)") # these mostly wait for sockets and timers
    set(load 1)
  endif()
  foreach(test ${tests})
    if(DUN_SANITIZE MATCHES "thread" AND dir MATCHES "${one_thread}" AND NOT test MATCHES "_threads.c$")
      continue()
    endif()
    get_filename_component(stem ${test} NAME_WE)
    string(REPLACE "/" "_" folder ${dir})
    set(target "unit_${folder}_${stem}")
    add_executable(${target} ${test})
    target_link_libraries(${target} ${ARGN} PkgConfig::CMOCKA)
    if(DUN_HAVE_GOLD AND NOT DUN_COVERAGE AND dir MATCHES "${one_thread}")
      target_link_options(${target} PRIVATE -fuse-ld=gold)
    endif()
    set(options LOAD ${load})
    if(dun_preset STREQUAL tsan AND stem MATCHES "^test_link(_gate)?$") # they must fill queues before a deadline
      set(options LOAD 4)
    endif()
    if(long_units AND stem MATCHES "${long_units}")
      list(APPEND options LONG)
    endif()
    dun_test(unit/${dir}/${stem} unit 300 ${options} COMMAND $<TARGET_FILE:${target}>)
  endforeach()
endfunction()

dun_unit_tests(base dun_base)
target_link_options(unit_base_test_page_size PRIVATE -Wl,--wrap=sysconf,--wrap=madvise)
dun_unit_tests(store dun_store)
dun_unit_tests(store/backlog dun_store)
dun_unit_tests(store/journal dun_store)
dun_unit_tests(store/pattern dun_store)
dun_unit_tests(store/retention dun_store)
dun_unit_tests(store/sessions dun_store)
dun_unit_tests(store/state dun_store)
dun_unit_tests(cluster dun_cluster)
# This host takes the place of the node's, which the linker then leaves in its library.
add_library(dun_test_edge_host STATIC unit/cluster/edge/fake_host.c)
target_link_libraries(dun_test_edge_host PUBLIC dun_cluster)
dun_unit_tests(cluster/edge dun_test_edge_host)
dun_unit_tests(cluster/identity dun_cluster)
dun_unit_tests(cluster/peers dun_cluster)
dun_unit_tests(cluster/publish dun_cluster)
dun_unit_tests(cluster/voters dun_cluster)
dun_unit_tests(cluster/swim dun_cluster)
dun_unit_tests(cluster/vsr dun_cluster)
dun_unit_tests(transport/codec dun_codec dun_test_lib)
dun_unit_tests(transport/codec/centrifuge dun_centrifuge dun_test_lib)
dun_unit_tests(transport/health dun_health)
dun_unit_tests(transport/routes dun_routes)
dun_unit_tests(transport/source dun_hub)
foreach(dir status hub hub/access hub/bus hub/conn hub/cursor hub/log hub/publish)
  dun_unit_tests(transport/${dir} dun_protocol)
endforeach()
dun_unit_tests(transport/presence dun_protocol)
dun_unit_tests(transport/protocol dun_protocol)
dun_unit_tests(transport/protocol/admin dun_protocol)
dun_unit_tests(transport/protocol/mqtt dun_protocol)
dun_unit_tests(transport/disk dun_disk)
dun_unit_tests(transport/tls dun_tls)
dun_unit_tests(transport/net dun_loop)
dun_unit_tests(transport/loop dun_loop)
dun_unit_tests(transport/loop/report dun_loop)
dun_unit_tests(transport/link dun_link)
dun_unit_tests(transport/link/tcp dun_link)
if(DUN_KAFKA)
  dun_unit_tests(transport/kafka dun_kafka dun_health)
  dun_unit_tests(transport/kafka/consume dun_kafka)
  dun_unit_tests(transport/kafka/produce dun_kafka)
endif()
dun_unit_tests(transport/client dun_client)
dun_unit_tests(cmd dun_args)
if(TARGET unit_cmd_test_dunlin AND TARGET dunlin)
  add_dependencies(unit_cmd_test_dunlin dunlin dunlin-bench) # it runs what lies beside it
endif()

# These files are compiled a second time, with the mutations of their rules.h.
if(TARGET unit_transport_protocol_mqtt_test_rules)
  foreach(file acl_table conn deliver login order permit position publish subs subscribe window worker)
    target_sources(unit_transport_protocol_mqtt_test_rules PRIVATE ${CMAKE_SOURCE_DIR}/transport/protocol/mqtt/${file}.c)
  endforeach()
  target_compile_definitions(unit_transport_protocol_mqtt_test_rules PRIVATE DUN_SIM_MUTATIONS)
endif()

target_sources(unit_cmd_test_import_toml PRIVATE ${CMAKE_SOURCE_DIR}/cmd/dunlin/import/import_toml.c
               ${CMAKE_SOURCE_DIR}/cmd/dunlin/import/import_tree.c)
target_link_libraries(unit_cmd_test_import_toml dun_codec)

target_sources(unit_cmd_test_balance PRIVATE ${CMAKE_SOURCE_DIR}/cmd/dunlin/balance.c)

target_sources(unit_cmd_test_notify PRIVATE ${CMAKE_SOURCE_DIR}/cmd/dunlind/notify.c)
target_link_libraries(unit_cmd_test_notify dun_loop)

file(GLOB config_sources CONFIGURE_DEPENDS ${CMAKE_SOURCE_DIR}/cmd/dunlind/config/config*.c)
dun_program_parts(dun_test_config ${config_sources})
target_link_libraries(dun_test_config dun_loop dun_client $<TARGET_NAME_IF_EXISTS:dun_kafka> dun_args)
target_link_libraries(unit_cmd_test_config_kafka dun_test_config)
target_link_libraries(unit_cmd_test_config_mqtt dun_test_config)
target_link_libraries(unit_cmd_test_config_newest dun_test_config)
target_link_libraries(unit_cmd_test_config_routes dun_test_config)
target_link_libraries(unit_cmd_test_config_trees dun_test_config)
target_sources(unit_cmd_test_renewal PRIVATE ${CMAKE_SOURCE_DIR}/cmd/dunlind/renewal.c)
target_link_libraries(unit_cmd_test_renewal dun_test_config)
target_link_libraries(unit_cmd_test_config_merge dun_test_config)
target_compile_definitions(unit_cmd_test_config_merge
                           PRIVATE CONFIGURATION_PAGE="${CMAKE_SOURCE_DIR}/docs/run/configuration.md")

if(TARGET unit_cmd_test_dunlind AND TARGET dunlind)
  add_dependencies(unit_cmd_test_dunlind dunlind) # likewise
endif()

# The JavaScript client: its choice of servers in fake time, its types and its package.
find_program(NODE node)
if(NODE AND NOT DUN_SANITIZE AND NOT DUN_COVERAGE)
  file(GLOB tests CONFIGURE_DEPENDS ${CMAKE_CURRENT_SOURCE_DIR}/unit/clients/js/test_*.mjs)
  foreach(test ${tests})
    get_filename_component(stem ${test} NAME_WE)
    dun_test(unit/clients/js/${stem} unit 300 LOAD 2 COMMAND ${NODE} ${test})
  endforeach()
  dun_test(unit/clients/js/types unit 100 LOAD 2
           COMMAND ${NODE} ${CMAKE_CURRENT_SOURCE_DIR}/e2e/node_modules/typescript/bin/tsc -p
                   ${CMAKE_CURRENT_SOURCE_DIR}/unit/clients/js)
endif()

if(NOT DUN_SANITIZE AND NOT DUN_COVERAGE AND TARGET dunlind)
  dun_test(build/hardened unit 100 COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/release/hardened
           $<TARGET_FILE:dunlind> $<TARGET_FILE:dunlin> $<TARGET_FILE:dunlin-bench>)
  dun_test(build/portable unit 100 COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/release/portable
           $<TARGET_FILE:dunlind> $<TARGET_FILE:dunlin> $<TARGET_FILE:dunlin-bench>)
endif()

if(NOT DUN_SANITIZE MATCHES "thread") # these have none
  add_subdirectory(sim)
  dun_library(dun_test_model DIRS tests/sim/hub LINK dun_protocol)
  add_subdirectory(sim/hub/feed)
  add_subdirectory(sim/hub/tree)
  add_subdirectory(fuzz)
endif()
if(EXISTS ${CMAKE_CURRENT_SOURCE_DIR}/e2e/CMakeLists.txt)
  add_subdirectory(e2e)
endif()
add_subdirectory(protobuf)

if(DUN_KAFKA AND NOT DUN_SANITIZE AND NOT DUN_COVERAGE)
  add_subdirectory(kafka)
endif()
add_subdirectory(chaos)

# The rest does not depend on how the code is compiled, so one of the builds is enough.
if(DUN_SANITIZE OR DUN_COVERAGE)
  return()
endif()
set(here ${CMAKE_CURRENT_SOURCE_DIR})

dun_test(package/deb package 600 LOAD 4 ONLINE LOCK cgroups
         COMMAND ${here}/release/package/package ${CMAKE_BINARY_DIR})
dun_test(package/completion package 100 COMMAND ${here}/release/package/completion ${CMAKE_BINARY_DIR})
dun_test(package/build-number package 100 COMMAND ${here}/release/package/build-number)
dun_test(release/surface release 300 LOAD 2 COMMAND ${NODE} ${here}/release/surface.mjs)
dun_test(release/tarball release 300 LOAD 2 COMMAND ${here}/release/tarball)
dun_test(release/workflow release 300 ONLINE COMMAND ${here}/release/workflow)
dun_test(release/files release 3600 LOAD 4 ONLINE LONG LOCK cgroups COMMAND ${here}/release/files)
dun_test(release/bundles release 3600 ALONE ONLINE LONG COMMAND ${here}/release/bundles)
dun_test(production/page package 600 LOAD 2 ONLINE LOCK cgroups COMMAND ${here}/platform/production/production)

dun_test(platform/image platform 1800 LOAD 4 ONLINE LOCK cgroups COMMAND ${here}/platform/image)
if(DUN_KAFKA) # the chart knows the keys for Kafka too
  dun_test(platform/helm_files platform 60 COMMAND ${CMAKE_SOURCE_DIR}/scripts/python ${here}/platform/helm_files.py)
endif()
dun_test(platform/helm platform 2400 LOAD 4 ONLINE LONG LOCK cgroups COMMAND ${here}/platform/helm)
dun_test(platform/helm_ipv6 platform 2400 LOAD 4 ONLINE LONG LOCK cgroups
         COMMAND env DUN_TEST_IPV6=1 ${here}/platform/helm)
dun_test(platform/debian13 platform 3600 ALONE ONLINE LONG COMMAND ${here}/platform/debian13)
dun_test(platform/newcomer platform 3600 ALONE ONLINE LONG COMMAND ${here}/platform/newcomer)
dun_test(platform/toolchain platform 1800 LOAD 4 ONLINE LONG COMMAND ${here}/platform/toolchain)
dun_test(platform/arm64 platform 1800 LOAD 4 ONLINE LONG COMMAND ${here}/platform/arm64)

dun_test(scripts/seeded_mistakes scripts 300 LOAD 4 ONLINE COMMAND ${here}/scripts/seeded_mistakes)
if(DUN_KAFKA)
  dun_test(scripts/kafka scripts 300 LOAD 2 COMMAND ${here}/scripts/kafka_start)
endif()
if(DUN_KAFKA AND DUN_KAFKA_TOPIC_IDS) # the files describe the default build
  dun_test(scripts/generated scripts 60 FIRST COMMAND ${CMAKE_SOURCE_DIR}/scripts/generate --check)
endif()
dun_test(scripts/tiers scripts 300 LOAD 2 COMMAND ${here}/scripts/test_tiers.py)
dun_test(scripts/lint_shell scripts 120 COMMAND ${here}/scripts/lint_shell)
dun_test(scripts/runs scripts 600 LOAD 2 COMMAND ${here}/scripts/test_runs.py)
dun_test(scripts/without_apt scripts 120 COMMAND ${here}/scripts/without_apt)
dun_test(scripts/toolchain scripts 120 COMMAND ${here}/scripts/toolchain)
dun_test(scripts/hunt scripts 120 COMMAND ${here}/scripts/test_hunt.py)
dun_test(scripts/test_previous scripts 60 COMMAND ${here}/scripts/test_test_previous.py)
dun_test(scripts/test_report scripts 60 COMMAND ${here}/scripts/test_test_report.py)

# The replication rules under the model checker (tests/model).
dun_test(model/quick model 1800 COMPUTE LOCK model COMMAND ${CMAKE_SOURCE_DIR}/scripts/model --quick)
dun_test(model/vsr model 3600 COMPUTE LONG LOCK model COMMAND ${CMAKE_SOURCE_DIR}/scripts/model)

dun_test(vagrant/vagrantfile lab 120 LOAD 2 COMMAND ${here}/vagrant/vagrantfile)
dun_test(vagrant/choice lab 300 LOAD 2 COMMAND ${here}/vagrant/choice)
dun_test(vagrant/box lab 3600 LOAD 4 ONLINE LONG COMMAND ${here}/vagrant/box)
add_subdirectory(lab)
