# End-to-end tests: the real binaries, driven by real clients. They need node and what
# `npm ci` puts here (scripts/test runs it); without node they are not registered.
find_program(NODE node)
if(NOT NODE)
  message(STATUS "node not found: no end-to-end tests")
  return()
endif()

function(dun_e2e_test name timeout)
  cmake_parse_arguments(ARG "SERIAL" "WITH" "" ${ARGN})
  add_test(NAME e2e/${name} COMMAND ${ARG_WITH} ${NODE} ${CMAKE_CURRENT_SOURCE_DIR}/${name}.mjs)
  set_tests_properties(
    e2e/${name} PROPERTIES LABELS e2e TIMEOUT ${timeout} WORKING_DIRECTORY
                           ${CMAKE_CURRENT_SOURCE_DIR} ENVIRONMENT DUN_BIN=${CMAKE_BINARY_DIR}
                           RUN_SERIAL ${ARG_SERIAL})
endfunction()

# Those that measure time have the machine to themselves.
dun_e2e_test(failover 600 SERIAL)
dun_e2e_test(rolling 300 SERIAL)
dun_e2e_test(paused 300 SERIAL)
dun_e2e_test(restart_cached 600 SERIAL)
dun_e2e_test(minority 300 SERIAL)
dun_e2e_test(overload_slow 300 SERIAL)
dun_e2e_test(overload_crowd 400 SERIAL)
dun_e2e_test(overload_reconnect 300 SERIAL)
dun_e2e_test(broadcast 300 SERIAL)
dun_e2e_test(http_api 300)
dun_e2e_test(presence 200)
dun_e2e_test(orders 200)
dun_e2e_test(census 300)
dun_e2e_test(server_api 300)
dun_e2e_test(server_subs 200)
dun_e2e_test(compression 200)
dun_e2e_test(protobuf 200)
dun_e2e_test(tokens 200)
dun_e2e_test(token_keys 200)
dun_e2e_test(tls 200)
dun_e2e_test(sse 200)
dun_e2e_test(backend 300)
dun_e2e_test(transports 400)
dun_e2e_test(full 200)
dun_e2e_test(flood 300)
dun_e2e_test(proxy_protocol 200)

# Those above already cover how these use threads, and the thread sanitizer is slow.
if(NOT DUN_SANITIZE STREQUAL thread)
  dun_e2e_test(slow 400 SERIAL)
  dun_e2e_test(overload_storm 300 SERIAL)
  dun_e2e_test(delta 200)
  dun_e2e_test(filters 200)
  dun_e2e_test(protocol 300)
  dun_e2e_test(ping 200)
  dun_e2e_test(corners 200)
  dun_e2e_test(abuse 300)
  dun_e2e_test(bad_start 400)
  dun_e2e_test(tool 400)
  dun_e2e_test(quickstart 200)
endif()

# What they test is not C.
if(NOT DUN_SANITIZE)
  dun_e2e_test(rolling_script 600 SERIAL)
  dun_e2e_test(balancer 100)
  dun_e2e_test(browser 200)
  dun_e2e_test(node_client 200)
  dun_e2e_test(sdks 400)
  dun_e2e_test(examples 200)
  dun_e2e_test(openapi 600)
  dun_e2e_test(idle_memory 400)
  dun_e2e_test(metrics 200)
endif()

# One may run in User-mode Linux, which is slow. The other has a false clock, which sanitizers do not bear.
if(NOT DUN_SANITIZE)
  dun_e2e_test(ktls 300 SERIAL WITH ${CMAKE_CURRENT_SOURCE_DIR}/with_ktls)
  dun_e2e_test(tickets 200)
  dun_e2e_test(clock_step 120)
  set_tests_properties(e2e/ktls PROPERTIES SKIP_RETURN_CODE 77)
endif()

# A real Kafka, which scripts/test gets.
if(DUN_KAFKA AND NOT DUN_SANITIZE)
  dun_e2e_test(kafka_broker 400)
  dun_e2e_test(kafka_faults 400)
  dun_e2e_test(kafka_login 400)
  set_tests_properties(e2e/kafka_faults e2e/kafka_login PROPERTIES SKIP_RETURN_CODE 77)
endif()
# librdkafka knows nothing of the thread sanitizer, which then sees races in it.
if(DUN_KAFKA AND NOT DUN_SANITIZE STREQUAL thread)
  dun_e2e_test(kafka 1800)
endif()

# Not with sanitizers: `join` fakes hosts and a clock with a preloaded library, which does not work with
# them, `strangers` measures memory, of which they take more, and `names` and `cut_off` would show nothing new.
if(NOT DUN_SANITIZE)
  dun_e2e_test(cut_off 120)
  dun_e2e_test(strangers 300)
  dun_e2e_test(join 200)
  dun_e2e_test(names 200)
  set_tests_properties(e2e/join e2e/names PROPERTIES SKIP_RETURN_CODE 77)
endif()

# Operating a cluster. `reload` hands values from thread to thread, so sanitizers watch it too.
# It allows no reconnect, so its peers must not wait for a processor.
dun_e2e_test(reload 200 SERIAL)
if(NOT DUN_SANITIZE)
  dun_e2e_test(doctor 200)
  dun_e2e_test(mixed 900) # builds the previous release, once
  set_tests_properties(e2e/mixed PROPERTIES SKIP_RETURN_CODE 77)
endif()
