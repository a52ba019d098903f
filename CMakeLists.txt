cmake_minimum_required(VERSION 4.4)
project(dunlin VERSION 0.6.0 LANGUAGES C)

# Clang serves the lint and the fuzz targets.
set(oldest_GNU 16)
set(oldest_Clang 22)
if(NOT CMAKE_C_COMPILER_VERSION VERSION_GREATER_EQUAL "${oldest_${CMAKE_C_COMPILER_ID}}")
  message(FATAL_ERROR "Dunlin needs GCC ${oldest_GNU}, but ${CMAKE_C_COMPILER} is version ${CMAKE_C_COMPILER_VERSION}. "
                      "docs/start/install.md says how to get it.")
endif()

set(CMAKE_C_STANDARD 23)
set(CMAKE_C_STANDARD_REQUIRED ON)
set(CMAKE_C_EXTENSIONS OFF)
set(CMAKE_EXPORT_COMPILE_COMMANDS ON)
set(CMAKE_RUNTIME_OUTPUT_DIRECTORY ${CMAKE_BINARY_DIR})

# With paths relative to the checkout, every clone on a machine shares one compiler cache.
# In depend mode a miss needs no extra run of the preprocessor, which would add a quarter to a first build.
find_program(CCACHE ccache)
if(CCACHE)
  set(CMAKE_C_COMPILER_LAUNCHER env CCACHE_BASEDIR=${CMAKE_SOURCE_DIR} CCACHE_DEPEND=1 ${CCACHE})
endif()
add_compile_options(-fdebug-prefix-map=${CMAKE_SOURCE_DIR}=.)

execute_process(COMMAND git rev-parse --short=12 HEAD WORKING_DIRECTORY ${CMAKE_SOURCE_DIR}
                OUTPUT_VARIABLE DUN_GIT_COMMIT OUTPUT_STRIP_TRAILING_WHITESPACE ERROR_QUIET)
if(NOT DUN_GIT_COMMIT)
  set(DUN_GIT_COMMIT "unknown")
endif()

add_compile_definitions(_GNU_SOURCE DUN_VERSION="${PROJECT_VERSION}")
# Only what prints the commit is compiled again after each.
set_property(SOURCE cmd/dunlind/main.c cmd/dunlin/main.c cmd/dunlin-bench/main.c APPEND
             PROPERTY COMPILE_DEFINITIONS DUN_GIT_COMMIT="${DUN_GIT_COMMIT}")
add_compile_options(-Wall -Wextra -Wconversion -Wshadow -Wswitch-enum -Wmissing-prototypes
                    -Wstrict-prototypes -Wvla -fno-common)
# Off for users: a compiler that is newer than ours may warn about more.
option(DUN_WERROR "treat compiler warnings as errors" OFF)
if(DUN_WERROR)
  add_compile_options(-Werror)
endif()
include_directories(${CMAKE_SOURCE_DIR})

set(DUN_SANITIZE "" CACHE STRING "sanitizers, e.g. address,undefined")
if(DUN_SANITIZE)
  add_compile_options(-fsanitize=${DUN_SANITIZE} -fno-omit-frame-pointer
                      -fno-sanitize-recover=all)
  add_link_options(-fsanitize=${DUN_SANITIZE})
  set_property(SOURCE cmd/dunlind/library_threads.c PROPERTY COMPILE_DEFINITIONS DUN_SANITIZED)
else()
  # Strangers send what this program reads: a fault that is left should end it, not serve them.
  # _FORTIFY_SOURCE needs an optimising build. Control-flow protection has one flag per processor.
  if(CMAKE_SYSTEM_PROCESSOR MATCHES "^(x86_64|amd64)$")
    set(control_flow -fcf-protection)
  elseif(CMAKE_SYSTEM_PROCESSOR MATCHES "^(aarch64|arm64)$")
    set(control_flow -mbranch-protection=standard)
  endif()
  add_compile_options(-fstack-protector-strong -fstack-clash-protection ${control_flow}
                      $<$<NOT:$<CONFIG:Debug>>:-D_FORTIFY_SOURCE=3>)
  add_link_options(-Wl,-z,relro,-z,now)
endif()
set(CMAKE_POSITION_INDEPENDENT_CODE ON)
include(CheckPIESupported)
check_pie_supported()

find_package(PkgConfig REQUIRED)
find_package(Threads REQUIRED)
find_package(nng REQUIRED)
pkg_check_modules(UV REQUIRED IMPORTED_TARGET libuv)
pkg_check_modules(SODIUM REQUIRED IMPORTED_TARGET libsodium)
pkg_check_modules(XXHASH REQUIRED IMPORTED_TARGET libxxhash>=0.8)
pkg_check_modules(YAML REQUIRED IMPORTED_TARGET yaml-0.1)
pkg_check_modules(OPENSSL REQUIRED IMPORTED_TARGET openssl)
pkg_check_modules(ZLIB REQUIRED IMPORTED_TARGET zlib)
pkg_check_modules(CURL REQUIRED IMPORTED_TARGET libcurl>=7.88)
execute_process(COMMAND curl-config --ssl-backends OUTPUT_VARIABLE curl_tls ERROR_QUIET)
if(curl_tls AND NOT curl_tls MATCHES OpenSSL)
  message(FATAL_ERROR "Dunlin checks certificates with OpenSSL, so it needs the libcurl that is built with that.")
endif()
find_library(UNISTRING_LIBRARY unistring REQUIRED)
# http-parser has no maintainer. It serves where the system lacks its successor, as Debian 12 does.
pkg_check_modules(LLHTTP IMPORTED_TARGET libllhttp>=9.2)
if(LLHTTP_FOUND)
  set(HTTP_PARSER PkgConfig::LLHTTP)
  set_property(SOURCE transport/codec/http.c PROPERTY COMPILE_DEFINITIONS DUN_LLHTTP)
else()
  find_library(HTTP_PARSER http_parser REQUIRED)
endif()
# Not through pkg-config: Debian 13's msgpack-c.pc has a relative include path, which CMake refuses.
# The library was renamed in version 6.
find_library(MSGPACK_LIBRARY NAMES msgpack-c msgpackc REQUIRED)
find_path(MSGPACK_INCLUDE_DIR msgpack.h REQUIRED)
add_library(Msgpack::C UNKNOWN IMPORTED)
set_target_properties(Msgpack::C PROPERTIES IMPORTED_LOCATION ${MSGPACK_LIBRARY}
                                            INTERFACE_INCLUDE_DIRECTORIES ${MSGPACK_INCLUDE_DIR})
option(DUN_KAFKA "read from and write to Kafka; needs librdkafka" ON)
if(DUN_KAFKA)
  pkg_check_modules(RDKAFKA REQUIRED IMPORTED_TARGET rdkafka)
  add_compile_definitions(DUN_KAFKA=1)
endif()
# The tarball and the image turn it off, so that their epochs stay those of Debian 12's librdkafka.
option(DUN_KAFKA_TOPIC_IDS "the default of the key kafka.topic_ids" ON)
if(NOT DUN_KAFKA_TOPIC_IDS)
  set_property(SOURCE cmd/dunlind/config/config_keys.c PROPERTY COMPILE_DEFINITIONS DUN_TOPIC_IDS="false")
endif()

# One target a folder; what a folder may link is what it may know (scripts/check_deps).
function(dun_library name)
  cmake_parse_arguments(ARG "" "" "DIRS;LINK" ${ARGN})
  set(sources)
  foreach(dir ${ARG_DIRS})
    file(GLOB found CONFIGURE_DEPENDS ${CMAKE_SOURCE_DIR}/${dir}/*.c)
    list(APPEND sources ${found})
  endforeach()
  add_library(${name} STATIC ${sources})
  target_link_libraries(${name} PUBLIC ${ARG_LINK})
endfunction()

dun_library(dun_base DIRS base LINK Msgpack::C ${UNISTRING_LIBRARY} Threads::Threads)
dun_library(dun_store DIRS store store/backlog store/journal store/pattern store/retention store/sessions
            store/state LINK dun_base PkgConfig::SODIUM PkgConfig::XXHASH)
# Some builds of libxxhash can choose the processor's widest instructions when they run.
include(CheckSymbolExists)
set(CMAKE_REQUIRED_LIBRARIES PkgConfig::XXHASH)
check_symbol_exists(XXH3_64bits_withSeed_dispatch xxh_x86dispatch.h DUN_XXH_DISPATCH)
unset(CMAKE_REQUIRED_LIBRARIES)
if(DUN_XXH_DISPATCH)
  set_source_files_properties(store/journal/journal_format.c PROPERTIES COMPILE_DEFINITIONS DUN_XXH_DISPATCH)
endif()
dun_library(dun_cluster DIRS cluster cluster/edge cluster/identity cluster/migrate cluster/peers
            cluster/publish cluster/retention cluster/swim cluster/voters cluster/vsr LINK dun_store)
dun_library(dun_codec DIRS transport/codec LINK dun_base PkgConfig::SODIUM PkgConfig::OPENSSL
            PkgConfig::ZLIB ${HTTP_PARSER})
dun_library(dun_centrifuge DIRS transport/codec/centrifuge LINK dun_codec)
dun_library(dun_health DIRS transport/health LINK dun_codec)
dun_library(dun_routes DIRS transport/routes LINK dun_codec dun_store)
dun_library(dun_hub DIRS transport/hub transport/hub/access transport/hub/bus transport/hub/conn transport/hub/cursor
            transport/hub/log transport/hub/publish transport/source transport/status LINK dun_routes dun_cluster)
dun_library(dun_presence DIRS transport/presence LINK dun_hub)
dun_library(dun_protocol DIRS transport/protocol transport/protocol/admin transport/protocol/api
            transport/protocol/centrifuge transport/protocol/events transport/protocol/mqtt
            LINK dun_presence dun_centrifuge dun_health)
file(GLOB assets CONFIGURE_DEPENDS transport/protocol/admin/assets/*.*)
set(asset_rows)
foreach(asset ${assets})
  cmake_path(GET asset FILENAME name)
  file(RELATIVE_PATH path ${CMAKE_BINARY_DIR} ${asset})
  string(APPEND asset_rows "{\"${name}\", (const unsigned char[]){\n#embed \"${path}\" suffix(, 0)\n}},\n")
endforeach()
file(CONFIGURE OUTPUT assets.c CONTENT
     "#include \"transport/protocol/admin/assets.h\"\nconst struct asset assets[] = {${asset_rows}{0}};\n")
target_sources(dun_protocol PRIVATE ${CMAKE_BINARY_DIR}/assets.c)
dun_library(dun_disk DIRS transport/disk LINK dun_store)
dun_library(dun_tls DIRS transport/tls LINK dun_codec PkgConfig::OPENSSL PkgConfig::SODIUM Threads::Threads)
dun_library(dun_net DIRS transport/net LINK dun_hub dun_tls PkgConfig::UV Threads::Threads)
dun_library(dun_loop DIRS transport/loop transport/loop/report LINK dun_protocol dun_net dun_client dun_disk
            PkgConfig::UV Threads::Threads)
dun_library(dun_link DIRS transport/link transport/link/nng transport/link/tcp
            LINK dun_cluster nng::nng PkgConfig::UV PkgConfig::OPENSSL Threads::Threads)
if(DUN_KAFKA)
  dun_library(dun_kafka DIRS transport/kafka transport/kafka/consume transport/kafka/produce transport/kafka/routes
              LINK dun_routes PkgConfig::RDKAFKA Threads::Threads)
  if(DUN_SANITIZE MATCHES thread)
    set(rdkafka_dir ${CMAKE_BINARY_DIR}/librdkafka)
    add_custom_command(OUTPUT ${rdkafka_dir}/librdkafka.so.1
                       DEPENDS ${CMAKE_SOURCE_DIR}/tests/sanitizers/tsan_librdkafka
                       COMMAND ${CMAKE_SOURCE_DIR}/tests/sanitizers/tsan_librdkafka ${rdkafka_dir})
    add_custom_target(tsan_librdkafka DEPENDS ${rdkafka_dir}/librdkafka.so.1)
    add_dependencies(dun_kafka tsan_librdkafka)
    list(APPEND CMAKE_BUILD_RPATH ${rdkafka_dir})
  endif()
endif()
dun_library(dun_client DIRS transport/client LINK dun_centrifuge dun_tls PkgConfig::UV PkgConfig::CURL)

file(GLOB dunlind_sources CONFIGURE_DEPENDS cmd/dunlind/*.c cmd/dunlind/config/*.c)
add_executable(dunlind ${dunlind_sources})
target_link_libraries(dunlind dun_loop dun_link dun_client $<TARGET_NAME_IF_EXISTS:dun_kafka> dun_args)
dun_library(dun_args DIRS cmd LINK dun_tls PkgConfig::YAML)
foreach(program dunlin dunlin-bench)
  file(GLOB_RECURSE sources CONFIGURE_DEPENDS cmd/${program}/*.c)
  add_executable(${program} ${sources})
  target_link_libraries(${program} dun_args dun_client)
endforeach()
target_link_libraries(dunlin dun_disk dun_hub dun_health)

option(DUN_COVERAGE "count the executed lines of store/ and cluster/ (scripts/coverage)" OFF)
if(DUN_COVERAGE)
  add_link_options(--coverage)
endif()

# A message passes through many short functions in many files, so dunlind is optimised across them.
# So is the simulator. Other programs link the ordinary code of these objects, which is quicker.
if(CMAKE_C_COMPILER_ID STREQUAL GNU AND NOT DUN_SANITIZE AND NOT DUN_COVERAGE)
  foreach(target dun_base dun_store dun_cluster dun_codec dun_centrifuge dun_hub dun_protocol dun_net dun_loop
                 dun_link dun_kafka)
    if(TARGET ${target})
      target_compile_options(${target} PRIVATE -flto -ffat-lto-objects)
    endif()
  endforeach()
  target_link_options(dun_base INTERFACE
    $<IF:$<IN_LIST:$<TARGET_PROPERTY:NAME>,dunlind$<SEMICOLON>dunlin-sim-disk$<SEMICOLON>dunlin-sim>,-flto=auto,-fno-lto>)
endif()

if(NOT DUN_SANITIZE AND NOT DUN_COVERAGE)
  add_subdirectory(deploy/package)
endif()

pkg_check_modules(CMOCKA IMPORTED_TARGET cmocka)
if(CMOCKA_FOUND)
  enable_testing()
  add_subdirectory(tests)
else()
  message(STATUS "cmocka not found: no tests, simulator or fuzz targets")
endif()

# -O1: above it gcc merges lines and branches. Atomic: the store's tests have readers on threads.
if(DUN_COVERAGE)
  foreach(target dun_store dun_cluster dun_sim_node)
    target_compile_options(${target} PRIVATE --coverage -fprofile-update=atomic -O1)
    target_compile_definitions(${target} PRIVATE DUN_COVERAGE)
  endforeach()
  target_compile_definitions(dunlin-sim PRIVATE _exit=exit) # _exit() would lose a job's counts
endif()
