# End-to-end tests: the real binaries, driven by real clients. They need node and what
# `npm ci` puts here (scripts/test runs it); without node they are not registered.
find_program(NODE node)
if(NOT NODE)
  message(STATUS "node not found: no end-to-end tests")
  return()
endif()

# The first tier has one test for each feature. It installs only packages_first of scripts/lib/packages.sh.
set(first_tier
    # replication, and changes of the cluster
    failover rolling voters join identity
    # the data directory
    data_dir backup
    # edges and Kafka
    edge_cache protocol_at_edge kafka
    # channels
    last_values patterns conflation presence filters delta server_subs
    # protocols and clients
    protocol protobuf compression sse transports http_api server_api node_client proxy_protocol app_recipes mqtt
    # security and limits
    tls tokens token_keys backend limits
    # operation
    quickstart tool reload renewal drain can_stop metrics dashboard_lists import)
add_dependencies(first_tier false_disk)

# dun_e2e_test(NAME TIMEOUT [OPTION...]) registers FOLDER/NAME.mjs. It takes the options of dun_test, and:
#   GATE sanitizer...   the gate also runs it under these (asan, tsan): it adds a parser or a thread
#   FULL sanitizer...   only scripts/test --full runs it under these
#   WITH program        a wrapper for the test
#
# Each test in protocol/ is also NAME_at_edge, in which all its peers are edges, and so are these:
set(also_at_edge abuse current_reads limits namespaces reload reload_states)
list(APPEND also_at_edge mqtt_clients mqtt_connections mqtt_logins mqtt_malformed mqtt_messages mqtt_retained
                         mqtt_transports)
# These test what a peer does before it looks at a channel, or only the client's side. Its role plays no part.
set(not_at_edge app_publishers
                backend_servers certificates example_pages examples key_sets ktls providers standards
                tutorial)
list(APPEND not_at_edge backend_calls backend_failover example_mqtt)
# These bring other clients to what protocol, transports and http_api do at an edge in the gate.
set(long_at_edge app_recipes browser client_fallback client_name comeback openapi sdks)
list(APPEND long_at_edge mqtt_clients mqtt_malformed mqtt_transports)
function(dun_e2e_test name timeout)
  cmake_parse_arguments(ARG "ALONE;ONLINE;LONG" "WITH;LOAD;LOCK" "GATE;FULL" ${ARGN})
  set(options ${ARG_UNPARSED_ARGUMENTS})
  foreach(option ALONE ONLINE LONG)
    if(ARG_${option})
      list(APPEND options ${option})
    endif()
  endforeach()
  if(DUN_SANITIZE)
    if(dun_preset IN_LIST ARG_FULL)
      list(APPEND options LONG)
    elseif(NOT dun_preset IN_LIST ARG_GATE)
      return()
    endif()
    if(NOT ARG_LOAD)
      set(ARG_LOAD 2)
    endif()
  endif()
  foreach(option LOAD LOCK)
    if(ARG_${option})
      list(APPEND options ${option} ${ARG_${option}})
    endif()
  endforeach()
  file(GLOB script ${CMAKE_CURRENT_SOURCE_DIR}/*/${name}.mjs)
  list(FILTER script EXCLUDE REGEX "/(lib|sdk)/[^/]*$")
  if(NOT EXISTS "${script}")
    message(FATAL_ERROR "e2e/${name}: exactly one folder of tests/e2e must have ${name}.mjs")
  endif()
  string(REGEX REPLACE ".*/([^/]+)/[^/]+$" "\\1" folder ${script})
  string(REPLACE centrifugo protocol area ${folder})
  list(APPEND options AREA ${area})
  dun_e2e_register(${name} ${timeout} ${options} COMMAND ${ARG_WITH} ${NODE} ${script})
  if(DUN_SANITIZE OR name IN_LIST not_at_edge OR NOT (script MATCHES "/protocol/[^/]*$" OR name IN_LIST also_at_edge))
    return()
  endif()
  if(name IN_LIST long_at_edge)
    list(APPEND options LONG)
  endif()
  dun_e2e_register(${name}_at_edge ${timeout} ${options} COMMAND ${ARG_WITH} env DUN_AT_EDGE=1 ${NODE} ${script})
endfunction()

function(dun_e2e_register name timeout)
  if(name IN_LIST first_tier)
    list(PREPEND ARGN FIRST)
  endif()
  dun_test(e2e/${name} e2e ${timeout} ${ARGN})
  set_tests_properties(e2e/${name} PROPERTIES WORKING_DIRECTORY ${CMAKE_CURRENT_SOURCE_DIR})
endfunction()

# Faults of peers.
dun_e2e_test(failover 600 LOAD 4 GATE asan tsan)
dun_e2e_test(rolling 300 LOAD 4 FULL asan tsan)
dun_e2e_test(paused 300 LOAD 2 FULL asan tsan)
dun_e2e_test(restart_cached 600 LOAD 4 FULL asan tsan)
dun_e2e_test(transfer 1200 LOAD 4 GATE asan FULL tsan)
dun_e2e_test(minority 300 FULL asan tsan)
dun_e2e_test(ping 200 FULL asan)
dun_e2e_test(cut_off 120)
dun_e2e_test(late 200 FULL tsan)
dun_e2e_test(narrow 200)
dun_e2e_test(in_order 400 LOAD 2 FULL asan)
dun_e2e_test(eras 200)
dun_e2e_test(voters 400 LOAD 2 FULL asan tsan)
dun_e2e_test(voters_churn 1800 LOAD 4 FULL asan tsan)
dun_e2e_test(candidates 200)
dun_e2e_test(autopilot 300)
dun_e2e_test(recipes 900 LOAD 2 FULL asan tsan)
dun_e2e_test(refresh 900 LOAD 2)
dun_e2e_test(current_reads 200 FULL asan tsan)
dun_e2e_test(last_values 300 LOAD 2 GATE asan FULL tsan)
dun_e2e_test(manage_values 300 LOAD 2 FULL asan tsan)
dun_e2e_test(conflation 300 LOAD 2 GATE tsan FULL asan)
dun_e2e_test(patterns 300 LOAD 2 GATE asan FULL tsan)
dun_e2e_test(pattern_crowd 600 LOAD 2)
dun_e2e_test(pattern_rounds 600 LOAD 2 FULL asan)
dun_e2e_test(edge_stays 600 LOAD 2 GATE asan tsan)
dun_e2e_test(edge_cache 200 GATE asan tsan)
dun_e2e_test(edge_budget 120 FULL asan tsan)

# The data directory.
add_library(false_disk MODULE lib/false_disk.c)
set_target_properties(false_disk PROPERTIES PREFIX "" LIBRARY_OUTPUT_DIRECTORY ${CMAKE_BINARY_DIR})
dun_e2e_test(power_cut 3600 LOAD 3 FULL asan tsan)
dun_e2e_test(data_dir 400 LOAD 2 GATE asan tsan)
dun_e2e_test(set_aside 300 GATE asan FULL tsan)
dun_e2e_test(disk_trouble 300 WITH ${CMAKE_CURRENT_SOURCE_DIR}/lib/own_mounts GATE tsan FULL asan)
dun_e2e_test(backup 300 LOAD 2 GATE asan)
dun_e2e_test(backup_guards 300)
dun_e2e_test(restore 300)
dun_e2e_test(retired 200)
dun_e2e_test(store_errors 120 FULL asan)
dun_e2e_test(keeps_less 600 LOAD 2 FULL asan)
add_library(sync_log MODULE lib/sync_log.c)
set_target_properties(sync_log PROPERTIES PREFIX "" LIBRARY_OUTPUT_DIRECTORY ${CMAKE_BINARY_DIR})
dun_e2e_test(synced 120)
# Many edges, and their operation. In the full run, a test with LOAD 4 has the machine to itself.
dun_e2e_test(edge_ops 300 LOAD 2 FULL asan tsan)
dun_e2e_test(edge_hundred 1800 LOAD 4)
dun_e2e_test(edge_crowd 900 LOAD 4)

# Overload. These allow no view change and no disconnect.
dun_e2e_test(overload_slow 300 ALONE LONG FULL asan tsan)
dun_e2e_test(overload_crowd 400 ALONE LONG FULL asan tsan)
dun_e2e_test(cpu_limit 600 ALONE LONG)
dun_e2e_test(overload_reconnect 300 ALONE FULL asan tsan)
dun_e2e_test(overload_storm 300 ALONE FULL asan)
dun_e2e_test(broadcast 300 ALONE FULL asan tsan)
dun_e2e_test(slow 400 ALONE FULL asan)
dun_e2e_test(full 200 FULL asan tsan)
dun_e2e_test(flood 300 FULL asan tsan)
dun_e2e_test(abuse 300 GATE asan)
dun_e2e_test(limits 300 FULL asan)

# Protocols and features.
dun_e2e_test(protocol 300 FULL asan)
dun_e2e_test(compat 200 GATE asan FULL tsan)
dun_e2e_test(message_size 200 LOAD 2 GATE asan)
dun_e2e_test(corners 200 FULL asan)
dun_e2e_test(http_api 300 GATE asan FULL tsan)
dun_e2e_test(presence 200 LOAD 2 GATE tsan FULL asan)
dun_e2e_test(orders 200 GATE tsan FULL asan)
dun_e2e_test(census 300 FULL asan tsan)
dun_e2e_test(server_api 300 FULL asan tsan)
dun_e2e_test(server_subs 200 FULL asan tsan)
dun_e2e_test(compression 200 LOAD 2 GATE asan FULL tsan)
dun_e2e_test(protobuf 200 GATE asan FULL tsan)
dun_e2e_test(delta 200 GATE asan)
dun_e2e_test(filters 200 GATE asan)
dun_e2e_test(tokens 200 GATE asan FULL tsan)
dun_e2e_test(rights 200 LOAD 2 FULL asan)
dun_e2e_test(pattern_mistakes 60)
dun_e2e_test(wildcards 200 FULL asan tsan)
dun_e2e_test(token_keys 200 GATE asan tsan)
dun_e2e_test(key_sets 200 FULL asan tsan)
dun_e2e_test(providers 200 FULL asan tsan)
dun_e2e_test(certificates 200 FULL asan)
dun_e2e_test(tls 200 LOAD 2 GATE asan tsan)
dun_e2e_test(sse 200 GATE asan FULL tsan)
dun_e2e_test(backend 300 GATE asan tsan)
dun_e2e_test(backend_answers 300 FULL asan tsan)
dun_e2e_test(backend_servers 300 FULL asan tsan)
dun_e2e_test(standards 200 FULL asan)
dun_e2e_test(transports 400 LOAD 2 GATE asan FULL tsan)
dun_e2e_test(proxy_protocol 200 GATE asan FULL tsan)

# MQTT, by the statements of its standards.
dun_e2e_test(mqtt 100)
dun_e2e_test(mqtt_connections 200 GATE asan FULL tsan)
dun_e2e_test(mqtt_malformed 200 GATE asan)
dun_e2e_test(mqtt_messages 200 FULL asan tsan)
dun_e2e_test(mqtt_retained 200 FULL asan tsan)
dun_e2e_test(mqtt_transports 200 FULL asan)
dun_e2e_test(mqtt_logins 200 FULL asan)
dun_e2e_test(mqtt_clients 200)

# Operating a cluster. `reload` allows no reconnect.
dun_e2e_test(reload 200 LOAD 4 GATE asan tsan)
dun_e2e_test(reload_states 200 GATE asan FULL tsan)
dun_e2e_test(renewal 200 GATE asan FULL tsan)
dun_e2e_test(namespaces 200 FULL asan tsan)
dun_e2e_test(namespace_memory 200 FULL asan)
dun_e2e_test(bad_start 400 FULL asan)
dun_e2e_test(edge_key 200)
dun_e2e_test(key_order 300 FULL tsan)
dun_e2e_test(tool 400 LOAD 2 FULL asan)
dun_e2e_test(tree_tools 200 FULL asan)
dun_e2e_test(dev 200 LOAD 2 FULL asan)
dun_e2e_test(start_log 100)
dun_e2e_test(json_log 200 FULL asan)
dun_e2e_test(tool_page 100)
dun_e2e_test(first_steps 200)
dun_e2e_test(quickstart 200 FULL asan)
dun_e2e_test(secrets 200 GATE asan)
dun_e2e_test(token_tool 100 FULL asan)
dun_e2e_test(config_values 200 FULL asan)
dun_e2e_test(mqtt_setup 200 FULL asan)
dun_e2e_test(mqtt_certificates 200 FULL asan tsan)
if(DUN_KAFKA) # some of the manual's examples need it
  dun_e2e_test(schema 300 LOAD 4)
endif()
dun_e2e_test(import 200 FULL asan)
dun_e2e_test(admin_pages 200 FULL asan)
dun_e2e_test(daily 200 FULL asan tsan)
dun_e2e_test(host 200)
dun_e2e_test(doctor 200)
dun_e2e_test(metrics 200)
dun_e2e_test(credentials 300)
dun_e2e_test(drain 900 LOAD 4 FULL asan tsan)
dun_e2e_test(values_mixed 900 LONG LOCK previous)
dun_e2e_test(drain_mixed 900 LONG LOCK previous)
dun_e2e_test(can_stop 300 FULL asan tsan)
dun_e2e_test(verdict 900 LOCK previous) # its full form runs the previous release
dun_e2e_test(rolling_script 600 LOAD 2)
dun_e2e_test(mixed 900 LOAD 4 LOCK previous) # builds the previous release
dun_e2e_test(upgrade_chain 1200 LOAD 4 LONG LOCK previous) # and all before it

# What these test is not C.
dun_e2e_test(balancer 100)
dun_e2e_test(forwarded 200 GATE asan)
dun_e2e_test(browser 200 LOAD 4)
dun_e2e_test(react 400 LOAD 2)
dun_e2e_test(dashboard 300 LOAD 4)
dun_e2e_test(dashboard_lists 200 LOAD 2 GATE asan)
dun_e2e_test(tutorial 300 LOAD 2)
dun_e2e_test(app_recipes 300)
dun_e2e_test(app_publishers 400 LOAD 2)
dun_e2e_test(dashboard_cost 600 LOAD 4 LONG)
dun_e2e_test(node_client 200)
dun_e2e_test(backend_calls 300 LOAD 2)
dun_e2e_test(backend_failover 300 LOAD 2)
dun_e2e_test(sdks 400 LOAD 4)
dun_e2e_test(client_recovery 200)
dun_e2e_test(client_name 300)
dun_e2e_test(client_fallback 400 LOAD 2)
dun_e2e_test(comeback 900 LOAD 2)
dun_e2e_test(examples 200 LOAD 2)
dun_e2e_test(example_pages 300 LOAD 2)
dun_e2e_test(example_mqtt 300 LOAD 2)
dun_e2e_test(differential 1800 LOAD 2 LONG ONLINE) # builds Centrifugo
dun_e2e_test(openapi 1800 LOAD 4)

# Sanitizers take memory of their own, bear no preloaded library or false clock, and are too slow for
# User-mode Linux.
dun_e2e_test(idle_memory 400 LOAD 4)
dun_e2e_test(resident 200 LOAD 2)
dun_e2e_test(neighbours 600 LOAD 3)
dun_e2e_test(strangers 300 LOAD 4)
dun_e2e_test(identity 300 GATE asan FULL tsan)
dun_e2e_test(join 200)
dun_e2e_test(names 200)
dun_e2e_test(tickets 200)
dun_e2e_test(clock_step 120)
dun_e2e_test(expired 200)
dun_e2e_test(ktls 300 ALONE WITH ${CMAKE_CURRENT_SOURCE_DIR}/with_ktls)

# With a real Kafka, which scripts/test gets.
if(DUN_KAFKA)
  dun_e2e_test(kafka 3600 LOAD 4 FULL asan)
  dun_e2e_test(kafka_broker 400 LOAD 4 LONG)
  dun_e2e_test(kafka_faults 400 LOAD 2)
  dun_e2e_test(kafka_lossless 900 LOAD 3)
  dun_e2e_test(confined 400 LOAD 2) # needs no broker, only librdkafka
  dun_e2e_test(no_resume 200) # likewise
  dun_e2e_test(kafka_login 400 LOAD 2)
  dun_e2e_test(kafka_values 600 LOAD 3 LONG)
  dun_e2e_test(kafka_rounds 600 LOAD 3)
  dun_e2e_test(kafka_pattern_tools 600 LOAD 3 LONG)
  dun_e2e_test(kafka_pattern_sdks 600 LOAD 4 LONG)
  dun_e2e_test(kafka_react 400 LOAD 3 LONG)
  dun_e2e_test(kafka_pattern_upgrade 900 LOAD 3 LONG LOCK previous)
  dun_e2e_test(kafka_upgrade 900 LOAD 3 LONG LOCK previous)
  dun_e2e_test(kafka_ipv6 400 LOAD 2 LONG)
  dun_e2e_test(kafka_topics 900 LOAD 3 FULL asan)
  dun_e2e_test(kafka_edges 600 LOAD 3 FULL asan)
  dun_e2e_test(kafka_patterns 900 LOAD 3 FULL asan)
  dun_e2e_test(example_prices 400 LOAD 4 LONG)
  dun_e2e_test(prometheus 1200 LOAD 2 LONG) # waits as long as the alerts do
  dun_e2e_test(soak 600 LOAD 2 LONG) # idles for a minute; scripts/soak takes any time
  dun_e2e_test(kafka_leaders 600 LOAD 4)
endif()

foreach(name ${first_tier})
  if(DUN_KAFKA AND NOT DUN_SANITIZE AND NOT TEST e2e/${name})
    message(FATAL_ERROR "first_tier names e2e/${name}, which is no test; name another test of that feature")
  endif()
endforeach()
