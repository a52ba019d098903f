# Tests of transport/kafka with real brokers, which scripts/test gets. The gate has those of
# tests/e2e/kafka instead.
add_executable(kafka_test_producer test_producer.c)
target_link_libraries(kafka_test_producer dun_kafka PkgConfig::CMOCKA)
dun_test(kafka/producer kafka 600 LOAD 3 LONG
         COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/producer $<TARGET_FILE:kafka_test_producer>)

add_executable(kafka_test_reader test_reader.c)
target_link_libraries(kafka_test_reader dun_kafka PkgConfig::CMOCKA)
dun_test(kafka/reader kafka 600 LOAD 2 MEASURES LONG
         COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/reader $<TARGET_FILE:kafka_test_reader>)

# For tests/e2e/kafka/kafka.mjs.
add_executable(kafka_bare bare.c)
target_link_libraries(kafka_bare PkgConfig::RDKAFKA)
add_dependencies(first_tier kafka_bare)
