# The decoder of Protocol Buffers beside Google's: compare.py. tests/e2e/sdk/build gets that.
add_executable(protobuf-say say.c)
target_link_libraries(protobuf-say dun_centrifuge)
set(python ${CMAKE_SOURCE_DIR}/build/sdk/python/bin/python)
if(NOT DUN_SANITIZE STREQUAL thread)
  dun_test(unit/transport/codec/centrifuge/protobuf protobuf 100 LOAD 4
           COMMAND ${python} ${CMAKE_CURRENT_SOURCE_DIR}/compare.py $<TARGET_FILE:protobuf-say>
                   ${CMAKE_SOURCE_DIR}/transport/codec/centrifuge/client.proto)
endif()
