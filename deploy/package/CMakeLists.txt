# What `cmake --install` installs, and the Debian package (scripts/package). Both take the same
# rules, so a file that is missing in one is missing in the other.
include(GNUInstallDirs)
set(CMAKE_INSTALL_DOCDIR ${CMAKE_INSTALL_DATAROOTDIR}/doc/dunlin)

# The time in the package is that of the commit, so the same commit makes the same package.
set(epoch $ENV{SOURCE_DATE_EPOCH})
if(NOT epoch)
  execute_process(COMMAND git log -1 --format=%ct WORKING_DIRECTORY ${CMAKE_SOURCE_DIR}
                  OUTPUT_VARIABLE epoch OUTPUT_STRIP_TRAILING_WHITESPACE ERROR_QUIET)
endif()
if(NOT epoch)
  string(TIMESTAMP epoch "%s" UTC)
endif()

install(TARGETS dunlind dunlin dunlin-bench RUNTIME DESTINATION ${CMAKE_INSTALL_BINDIR})
install(PROGRAMS ${CMAKE_SOURCE_DIR}/scripts/rolling-restart DESTINATION ${CMAKE_INSTALL_BINDIR}
        RENAME dunlin-rolling-restart)
foreach(program dunlin dunlind dunlin-bench)
  install(FILES completion.bash DESTINATION ${CMAKE_INSTALL_DATADIR}/bash-completion/completions
          RENAME ${program})
  install(FILES completion.fish DESTINATION ${CMAKE_INSTALL_DATADIR}/fish/vendor_completions.d
          RENAME ${program}.fish)
endforeach()
find_program(PYTHON3 python3)

install(FILES ${CMAKE_SOURCE_DIR}/deploy/dunlin.schema.json DESTINATION ${CMAKE_INSTALL_DATADIR}/dunlin)

# The prefix may be another one at the time of the installation, so what depends on it is made then.
configure_file(install.cmake.in install.cmake @ONLY)
install(SCRIPT ${CMAKE_CURRENT_BINARY_DIR}/install.cmake)

# Man pages are made from what the programs say.
if(PYTHON3)
  set(man ${CMAKE_CURRENT_BINARY_DIR}/man)
  add_custom_command(
    OUTPUT ${man}/dunlin.1.gz
    COMMAND ${PYTHON3} ${CMAKE_CURRENT_SOURCE_DIR}/manpages ${CMAKE_SOURCE_DIR} ${CMAKE_BINARY_DIR}
            ${man} ${PROJECT_VERSION} ${epoch}
    DEPENDS manpages dunlind dunlin dunlin-bench ${CMAKE_SOURCE_DIR}/scripts/rolling-restart
            ${CMAKE_SOURCE_DIR}/docs/run/configuration.md ${CMAKE_SOURCE_DIR}/docs/reference/keys.md
    VERBATIM)
  add_custom_target(manpages ALL DEPENDS ${man}/dunlin.1.gz)
  foreach(section 1 5 8)
    install(DIRECTORY ${man}/ DESTINATION ${CMAKE_INSTALL_MANDIR}/man${section}
            FILES_MATCHING PATTERN "*.${section}.gz")
  endforeach()
else()
  message(STATUS "python3 not found: no man pages, and only docs/ of the manual")
  install(DIRECTORY ${CMAKE_SOURCE_DIR}/docs DESTINATION ${CMAKE_INSTALL_DOCDIR})
endif()

set(CPACK_GENERATOR DEB)
set(CPACK_PACKAGE_NAME dunlin)
set(CPACK_PACKAGE_VENDOR "Dunlin")
set(CPACK_PACKAGE_CONTACT "Dunlin authors <maintainers@dunlin.example>" CACHE STRING "maintainer of the package")
set(CPACK_PACKAGE_DESCRIPTION_SUMMARY "real-time messaging cluster for browsers and devices")
set(CPACK_PACKAGE_DESCRIPTION
    "Pushes live data from a backend to many browsers, phones and devices, over
WebSocket, Server-Sent Events, HTTP and MQTT. Three to seven peers find each
other by gossip and replicate every message, so clients lose nothing when one
dies.
.
This package has the peer with its service, the tool dunlin, its benchmarks,
and a script that restarts the peers of a live cluster one by one.")
set(CPACK_INSTALL_PREFIX /usr)
set(CPACK_SET_DESTDIR ON) # for /etc
set(CPACK_STRIP_FILES ON)
set(CPACK_PACKAGE_DIRECTORY ${CMAKE_SOURCE_DIR}/build/package)
set(CPACK_DEBIAN_FILE_NAME DEB-DEFAULT)
set(CPACK_DEBIAN_PACKAGE_SECTION net)
set(CPACK_DEBIAN_PACKAGE_PRIORITY optional)
set(CPACK_DEBIAN_PACKAGE_SHLIBDEPS ON)
set(CPACK_DEBIAN_PACKAGE_DEPENDS adduser)
set(CPACK_DEBIAN_PACKAGE_RECOMMENDS curl) # for dunlin-rolling-restart
set(CPACK_DEBIAN_COMPRESSION_TYPE xz)
set(CPACK_DEBIAN_PACKAGE_CONTROL_STRICT_PERMISSION ON)
foreach(file conffiles postinst prerm postrm)
  list(APPEND CPACK_DEBIAN_PACKAGE_CONTROL_EXTRA ${CMAKE_CURRENT_SOURCE_DIR}/${file})
endforeach()
configure_file(version.cmake.in version.cmake @ONLY)
set(CPACK_PROJECT_CONFIG_FILE ${CMAKE_CURRENT_BINARY_DIR}/version.cmake)
configure_file(stage.cmake.in stage.cmake @ONLY)
set(CPACK_PRE_BUILD_SCRIPTS ${CMAKE_CURRENT_BINARY_DIR}/stage.cmake)
include(CPack)
