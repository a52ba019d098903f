# The machines of the Vagrantfile in network namespaces (scripts/lab), and what happens to clients there.
# Skipped where the user is not root, or where the kernel gives no namespaces.
find_program(NODE node)
if(NOT NODE)
  message(STATUS "node not found: no tests in the lab")
  return()
endif()

set(with_lab ${CMAKE_CURRENT_SOURCE_DIR}/with_lab)
dun_test(lab/failover lab 600 LOAD 4 MEASURES COMMAND ${with_lab} ${CMAKE_CURRENT_SOURCE_DIR}/failover.mjs)
dun_test(lab/silent lab 300 LOAD 2 COMMAND ${with_lab} ${CMAKE_CURRENT_SOURCE_DIR}/silent.mjs)
dun_test(lab/one_name lab 1200 LONG LOAD 4 MEASURES COMMAND ${with_lab} ${CMAKE_CURRENT_SOURCE_DIR}/one_name.mjs)
dun_test(lab/ipv6 lab 300 LOAD 2 COMMAND ${with_lab} --ipv6 ${CMAKE_CURRENT_SOURCE_DIR}/ipv6.mjs)
dun_test(lab/failover_ipv6 lab 600 LONG LOAD 4 MEASURES
         COMMAND ${with_lab} --ipv6 ${CMAKE_CURRENT_SOURCE_DIR}/failover.mjs)
dun_test(lab/nginx lab 300 LOAD 2 COMMAND ${with_lab} ${CMAKE_CURRENT_SOURCE_DIR}/nginx.mjs)
dun_test(lab/commands lab 300 COMMAND ${NODE} ${CMAKE_CURRENT_SOURCE_DIR}/test_commands.mjs)
