# Real peers and clients in network namespaces, with faults (scripts/chaos). What has to be root is
# skipped where the user is not, or where the kernel gives no namespaces.
add_executable(chaos-hold hold.c)
target_link_libraries(chaos-hold dun_base)

find_program(NODE node)
if(NOT NODE)
  message(STATUS "node not found: no chaos tests")
  return()
endif()

set(chaos ${CMAKE_SOURCE_DIR}/scripts/chaos)
if(NOT DUN_SANITIZE)
  dun_test(chaos/self_test chaos 60 COMMAND ${chaos} --self-test)
  dun_test(chaos/report chaos 60 COMMAND ${NODE} --test ${CMAKE_CURRENT_SOURCE_DIR}/test_report.mjs)
  dun_test(chaos/record chaos 60 COMMAND ${NODE} --test ${CMAKE_CURRENT_SOURCE_DIR}/test_record.mjs)
  # Less than a minute of faults each. Refusals have the slack of a slow machine; what is lost, repeated
  # or out of order has none.
  dun_test(chaos/three chaos 600 ALONE COMMAND ${chaos} --peers 3 --minutes 0.4 --slack 2000 --except-open)
  dun_test(chaos/memory chaos 600 ALONE COMMAND ${chaos} --store memory --minutes 0.1 --slack 2000 --except-open)
  dun_test(chaos/together chaos 600 ALONE LONG COMMAND ${chaos} --together --minutes 0.8 --slack 2000 --except-open)
  dun_test(chaos/five chaos 600 ALONE LONG COMMAND ${chaos} --peers 5 --minutes 0.8 --slack 2000 --except-open)
endif()
dun_test(chaos/config chaos 60 COMMAND ${NODE} --test ${CMAKE_CURRENT_SOURCE_DIR}/test_config.mjs)
