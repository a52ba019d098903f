# dun_test(NAME LABEL TIMEOUT [OPTION...] COMMAND ...) registers a test for scripts/test.
#
# Tests run side by side, each in a network namespace of its own. scripts/test gives each core four slots.
#   LOAD n     the slots that the test takes: 1 (the default) if it mostly waits, 4 if it keeps a core busy
#   ALONE      no other test runs beside it, because a starved peer would fail it
#   MEASURES   like ALONE, but only at its full size, at which it measures times, costs or what the machine can carry
#   COMPUTE    it never waits, so it runs at the lowest priority behind all others; TIMEOUT is processor time
#   ONLINE     it needs the machine's network, to install packages
#   FIRST      it is in the first tier, as are all tests with the label unit; the others are in the second
#   LONG       it is in neither tier: only scripts/test --full runs it
#   AREA name  it belongs to this area, besides those that areas.txt gives it
#   LOCK name  tests with the same lock run one at a time
# Exit status 77 means "skipped", which tests/harness/skips.toml has to allow.

set(dun_preset release)
if(DUN_SANITIZE MATCHES thread)
  set(dun_preset tsan)
elseif(DUN_SANITIZE)
  set(dun_preset asan)
endif()

set_property(DIRECTORY APPEND PROPERTY CMAKE_CONFIGURE_DEPENDS harness/areas.txt harness/times.txt)
file(STRINGS ${CMAKE_CURRENT_LIST_DIR}/areas.txt dun_areas REGEX "^[a-z]")
file(READ ${CMAKE_CURRENT_LIST_DIR}/times.txt dun_times)

# The first tier builds only first_tier. Under a sanitizer, the second builds only both_tiers.
# A test adds the programs that its command names.
add_custom_target(first_tier)
add_dependencies(first_tier dunlind dunlin dunlin-bench)
add_custom_target(both_tiers)
add_dependencies(both_tiers first_tier)

function(dun_test name label timeout)
  cmake_parse_arguments(PARSE_ARGV 3 ARG "ALONE;MEASURES;COMPUTE;ONLINE;FIRST;LONG" "AREA;LOAD;LOCK" "COMMAND")
  if(ARG_UNPARSED_ARGUMENTS)
    message(FATAL_ERROR "${name}: unknown options ${ARG_UNPARSED_ARGUMENTS}; see tests/harness/register.cmake")
  endif()
  if(NOT ARG_ONLINE AND NOT ARG_COMPUTE)
    list(PREPEND ARG_COMMAND ${CMAKE_SOURCE_DIR}/tests/isolated)
  endif()
  string(REGEX MATCHALL "TARGET_FILE:[^>]+" programs "${ARG_COMMAND}")
  list(TRANSFORM programs REPLACE "TARGET_FILE:" "")
  if(ARG_LONG)
    list(APPEND label long)
  elseif(NOT DUN_SANITIZE AND (ARG_FIRST OR label STREQUAL unit))
    list(APPEND label first)
    add_dependencies(first_tier dunlind ${programs})
  else()
    add_dependencies(both_tiers dunlind ${programs})
  endif()
  if(ARG_MEASURES)
    list(APPEND label measures)
  endif()
  if(ARG_COMPUTE)
    list(APPEND label compute)
  endif()
  if(ARG_AREA)
    list(APPEND label area:${ARG_AREA})
  endif()
  foreach(line ${dun_areas})
    string(REGEX MATCHALL "[^ ]+" patterns "${line}")
    list(POP_FRONT patterns area)
    list(JOIN patterns "|" pattern)
    if(name MATCHES "^(${pattern})")
      list(APPEND label area:${area})
    endif()
  endforeach()
  # The cost makes long tests start first, so that none is left to run by itself at the end.
  set(cost ${timeout})
  if(dun_times MATCHES "\n${dun_preset} ${name} ([0-9]+)\n")
    set(cost ${CMAKE_MATCH_1})
  endif()
  if(NOT ARG_LOAD)
    set(ARG_LOAD 1)
  endif()
  # The long tests have many peers or much traffic. ThreadSanitizer slows them so much that they would starve each other.
  if(ARG_LONG AND dun_preset STREQUAL tsan)
    math(EXPR ARG_LOAD "2 * ${ARG_LOAD}")
  endif()
  # A COMPUTE test can wait for hours for an idle core, so its limit is in processor time.
  if(ARG_COMPUTE)
    list(PREPEND ARG_COMMAND prlimit --cpu=${timeout})
    math(EXPR timeout "${timeout} + 3 * 3600")
  endif()
  if(DUN_COVERAGE) # scripts/test gives this build only the processor time that other tests leave
    set(timeout 3600)
  endif()
  add_test(NAME ${name} COMMAND ${CMAKE_SOURCE_DIR}/tests/harness/resumable ${name} ${ARG_COMMAND})
  set_tests_properties(
    ${name} PROPERTIES LABELS "${label}" TIMEOUT ${timeout} COST ${cost} PROCESSORS ${ARG_LOAD}
                       RUN_SERIAL ${ARG_ALONE} RESOURCE_LOCK "${ARG_LOCK}" SKIP_RETURN_CODE 77
                       ENVIRONMENT DUN_BIN=${CMAKE_BINARY_DIR})
endfunction()
