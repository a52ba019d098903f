# The model test of trees. The files that have the seeded faults of store/pattern/tree_rules.h are compiled
# a second time, and take the place of those in the libraries.
file(GLOB sources CONFIGURE_DEPENDS ${CMAKE_CURRENT_SOURCE_DIR}/*.c)
foreach(file store/pattern.c store/pattern/pattern_logs.c store/pattern/tree.c store/pattern/tree_drop.c
             store/pattern/tree_walk.c store/pattern/walk_queue.c store/store.c transport/hub/cursor/place_tree.c
             transport/hub/cursor/round.c)
  list(APPEND sources ${CMAKE_SOURCE_DIR}/${file})
endforeach()
add_executable(tree_model ${sources})
target_compile_definitions(tree_model PRIVATE DUN_SIM_MUTATIONS)
target_link_libraries(tree_model dun_test_model dun_test_edge_host dun_protocol)

set(model $<TARGET_FILE:tree_model>)
if(DUN_SANITIZE)
  dun_test(tree/model sim 600 COMPUTE COMMAND ${model} 1 24)
else()
  dun_test(tree/model sim 600 COMPUTE COMMAND
           sh -c "${model} 1 24 && ${model} 96 96 && ${model} 165 165 && ${model} 408 408") # these three once failed
  dun_test(tree/model_long sim 3600 COMPUTE LONG COMMAND ${model} 25 600)
  dun_test(tree/mutations sim 600 COMPUTE COMMAND ${model} 1 500 all)
endif()
