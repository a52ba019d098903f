# Fuzz targets, one a file: fuzz_NAME.c. Every build has fuzz-replay, which runs all of them on
# tests/fuzz/corpus; with clang and -DDUN_FUZZ=ON each becomes a libFuzzer program too.
option(DUN_FUZZ "build the libFuzzer programs (clang only; see scripts/fuzz)" OFF)

file(GLOB fuzz_files CONFIGURE_DEPENDS ${CMAKE_CURRENT_SOURCE_DIR}/fuzz_*.c)
list(REMOVE_ITEM fuzz_files ${CMAKE_CURRENT_SOURCE_DIR}/fuzz_replay.c)
# Parts without I/O of what otherwise is in a program, or beside libuv.
set(fuzz_sources ${CMAKE_SOURCE_DIR}/cmd/dunlind/config/config.c
    ${CMAKE_SOURCE_DIR}/cmd/dunlind/config/config_faults.c
    ${CMAKE_SOURCE_DIR}/cmd/dunlind/config/config_finish.c
    ${CMAKE_SOURCE_DIR}/cmd/dunlind/config/config_kafka.c
    ${CMAKE_SOURCE_DIR}/cmd/dunlind/config/config_kafka_values.c
    ${CMAKE_SOURCE_DIR}/cmd/dunlind/config/config_mqtt.c
    ${CMAKE_SOURCE_DIR}/cmd/dunlind/config/config_newest.c
    ${CMAKE_SOURCE_DIR}/cmd/dunlind/config/config_trees.c
    ${CMAKE_SOURCE_DIR}/cmd/dunlind/config/config_users.c
    ${CMAKE_SOURCE_DIR}/cmd/dunlind/config/config_keys.c
    ${CMAKE_SOURCE_DIR}/cmd/dunlind/config/config_pattern.c
    ${CMAKE_SOURCE_DIR}/cmd/dunlind/config/config_print.c
    ${CMAKE_SOURCE_DIR}/cmd/dunlind/config/config_routes.c
    ${CMAKE_SOURCE_DIR}/cmd/dunlind/config/config_voters.c
    ${CMAKE_SOURCE_DIR}/cmd/dunlind/config/config_template.c
    ${CMAKE_SOURCE_DIR}/cmd/dunlind/config/config_values.c ${CMAKE_SOURCE_DIR}/cmd/dunlind/config/config_yaml.c
    ${CMAKE_SOURCE_DIR}/transport/client/client_backoff.c
    ${CMAKE_SOURCE_DIR}/transport/client/client_session.c
    ${CMAKE_SOURCE_DIR}/transport/client/client_session_reply.c
    ${CMAKE_SOURCE_DIR}/transport/kafka/consume/checkpoint.c
    ${CMAKE_SOURCE_DIR}/transport/kafka/names.c ${CMAKE_SOURCE_DIR}/transport/kafka/value.c)
file(GLOB import_sources CONFIGURE_DEPENDS ${CMAKE_SOURCE_DIR}/cmd/dunlin/import/import_*.c)
list(APPEND fuzz_sources ${import_sources})
set(fuzz_libraries dun_test_lib dun_protocol dun_link dun_tls $<TARGET_NAME_IF_EXISTS:dun_kafka>
    dun_args)

dun_program_parts(dun_fuzz_parts ${fuzz_sources})
target_link_libraries(dun_fuzz_parts PUBLIC ${fuzz_libraries})

# Each target has the one entry point of libFuzzer, so each is renamed on its own.
set(fuzz_table "")
set(fuzz_objects "")
foreach(file ${fuzz_files})
  get_filename_component(stem ${file} NAME_WE)
  string(REGEX REPLACE "^fuzz_" "" name ${stem})
  string(APPEND fuzz_table "X(${name})\n")
  add_library(${stem}_replay OBJECT ${file})
  target_compile_definitions(${stem}_replay PRIVATE LLVMFuzzerTestOneInput=${stem})
  target_link_libraries(${stem}_replay PRIVATE dun_fuzz_parts)
  list(APPEND fuzz_objects $<TARGET_OBJECTS:${stem}_replay>)
  if(DUN_FUZZ AND CMAKE_C_COMPILER_ID MATCHES Clang)
    add_executable(fuzz-${name} ${file})
    target_link_libraries(fuzz-${name} dun_fuzz_parts)
    target_link_options(fuzz-${name} PRIVATE -fsanitize=fuzzer)
  endif()
endforeach()
file(GENERATE OUTPUT ${CMAKE_CURRENT_BINARY_DIR}/fuzz_targets.h CONTENT "${fuzz_table}")

add_executable(fuzz-replay fuzz_replay.c ${fuzz_objects})
target_include_directories(fuzz-replay PRIVATE ${CMAKE_CURRENT_BINARY_DIR})
target_link_libraries(fuzz-replay dun_fuzz_parts)
dun_test(fuzz/replay unit 120 LOAD 2 COMMAND $<TARGET_FILE:fuzz-replay> ${CMAKE_CURRENT_SOURCE_DIR}/corpus)
