# The model test of feeds. The files that have the seeded faults of store/feed_rules.h are compiled
# a second time, and take the place of those in the libraries.
file(GLOB sources CONFIGURE_DEPENDS ${CMAKE_CURRENT_SOURCE_DIR}/*.c)
foreach(file cluster/edge/server_cursor.c store/ingest.c store/source.c transport/hub/cursor/*.c
             transport/source/cache.c transport/source/feed.c transport/kafka/consume/scan.c)
  file(GLOB found CONFIGURE_DEPENDS ${CMAKE_SOURCE_DIR}/${file})
  list(APPEND sources ${found})
endforeach()
# Of the relay, the model uses only the table of feeds. The linker drops the rest, which needs threads.
add_executable(feed_model ${sources} ${CMAKE_SOURCE_DIR}/transport/loop/feed_relay.c)
set_property(SOURCE ${CMAKE_SOURCE_DIR}/transport/loop/feed_relay.c PROPERTY COMPILE_OPTIONS -ffunction-sections)
target_link_options(feed_model PRIVATE -Wl,--gc-sections)
target_compile_definitions(feed_model PRIVATE DUN_SIM_MUTATIONS)
target_link_libraries(feed_model dun_test_model dun_test_edge_host dun_protocol)

set(model $<TARGET_FILE:feed_model>)
if(DUN_SANITIZE)
  dun_test(feed/model sim 600 COMPUTE COMMAND ${model} 1 5)
  dun_test(feed/model_at_edge sim 600 COMPUTE COMMAND ${model} --edge 1 5)
  dun_test(feed/patterns sim 600 COMPUTE COMMAND ${model} --patterns 1 4)
else()
  dun_test(feed/model sim 600 COMPUTE COMMAND ${model} 1 40)
  dun_test(feed/model_at_edge sim 600 COMPUTE COMMAND
           sh -c "${model} --edge 1 40 && ${model} --edge 56 56 && ${model} --edge 328 328") # these two once failed
  dun_test(feed/open sim 600 COMPUTE COMMAND
           sh -c "${model} 1457 1457 && DUN_STRICT=1 ${model} 1457 1457 | grep 'a move that it has had'")
  dun_test(feed/patterns sim 600 COMPUTE COMMAND ${model} --patterns 1 10)
  dun_test(feed/one_partition sim 600 COMPUTE COMMAND ${model} --one-partition 1 8)
  dun_test(feed/one_partition_long sim 3600 COMPUTE LONG COMMAND ${model} --one-partition 9 200)
  dun_test(feed/patterns_long sim 3600 COMPUTE LONG COMMAND ${model} --patterns 11 400)
  dun_test(feed/model_long sim 3600 COMPUTE LONG COMMAND ${model} 41 1500)
  dun_test(feed/model_at_edge_long sim 3600 COMPUTE LONG COMMAND ${model} --edge 41 500)
  dun_test(feed/mutations sim 600 COMPUTE COMMAND ${model} 1 500 all)
endif()
