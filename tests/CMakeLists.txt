# Dozens of programs, each with most of the product in it: gold links them in half the time.
include(CheckLinkerFlag)
check_linker_flag(C -fuse-ld=gold HAVE_GOLD)
if(HAVE_GOLD)
  add_link_options(-fuse-ld=gold)
endif()
if(SANITIZE) # sorting the relocations of the sanitizers' data would take a third of each link
  add_link_options(-Wl,-z,nocombreloc)
endif()

# The limit ends a test that hangs. Sanitizers make TLS handshakes and starting a helper several times as slow.
set(unit_timeout_s 120)
if(SANITIZE)
  set(unit_timeout_s 300)
endif()

file(GLOB lib_sources CONFIGURE_DEPENDS ${CMAKE_CURRENT_SOURCE_DIR}/lib/*.c)
add_library(testlib STATIC ${lib_sources})
target_link_libraries(testlib PUBLIC PkgConfig::CHECK model)

# tests/unit/<folder>/<file>_test.c tests <folder>/<file>.c, and is one test to ctest. The files in and below common/,
# proto/, model/, cli/ and each folder of manager/, agent/ and agent/swarmd/ share a program, such as manager_store_tests or
# agent_storage_tests. A file that replaces functions of the product or of libc is a program of its own, named by its path.
set(replaces_functions
    "agent/swarmd/node/audit/api/journal" "agent/swarmd/containers/lifecycle/(connect|lifecycle)"
    "agent/swarmd/containers/executor/(prepare|task_executor)" "agent/swarmd/containers/logs/log_sender" "agent/swarmd/network/network_close"
    "agent/swarmd/network/overlay/(change|overlay|protection|restart)"
    "agent/swarmd/network/overlay/(dataplane/fabric_seats|dataplane/publish|liveness/liveness|table/forwards|table/share_buckets)"
    "agent/swarmd/network/routes/proxy" "agent/swarmd/node/upgrade/wiring/self_upgrade" "cli/backup/engine/save/offsite_job" "cli/migrate/rollback"
    "cli/container/joined" "manager/gate/gate"
    "agent/swarm-image/files/pack" "common/linux/startup_trim" "manager/raft/log/acknowledged")
list(JOIN replaces_functions "|" replaces_functions)
set(measures_memory "manager/store/memory|manager/endpoints/size")
# These make namespaces, mounts or other users' files. Without root, tests/run leaves them out by the label `privileged`.
set(privileged
    "agent/(sandbox|swarm-shim|swarm-(build|image)/files)/" "agent/swarm-image/scan/waste" "agent/swarmd/(node/migrations|containers/runtime|storage/volumes)/"
    "agent/swarmd/network/(bridge/|host_watch|netlink/|network|ports/|router|overlay/(balancer|dataplane|ingress|policy|vxlan)/)"
    "agent/swarmd/(containers/lifecycle/fill|containers/images/grants|network/resolver/resolver|network/routes/proxy|node/session/session)_test"
    "cli/migrate/(host/steps|import/import_host)" "common/(disk/reach|fs|linux/(mount_attr|privileges|spawn)|net/stream)_test")
# These have large inputs. They and the privileged ones take most of the time, so the quick run leaves both out as `slow`.
set(large "size|scale|one_place|volumes_start|host_claims|first_writes|readers|gate_gate|catalog|request_search|allocator")
string(APPEND large "|transfer_(standby|archive|transfers)")
add_custom_target(unit_and_sim)
add_dependencies(unit_and_sim raft-sim sessions-sim)
file(GLOB_RECURSE unit_tests CONFIGURE_DEPENDS RELATIVE ${CMAKE_CURRENT_SOURCE_DIR}/unit unit/*_test.c)
foreach(rel ${unit_tests})
  string(REGEX REPLACE "\\.c$" "" name ${rel})
  string(REPLACE "/swarmd/" "/" name ${name})
  string(REGEX MATCH "^((agent|manager)/[^/]+/|[^/]+/)" folder ${name})
  string(REPLACE "/" "_" name ${name})
  set(program ${name})
  if(NOT rel MATCHES "^(${replaces_functions}|${measures_memory})_test")
    string(REPLACE "/" "_" program ${folder}tests)
  endif()
  if(NOT TARGET ${program})
    add_executable(${program})
    add_dependencies(unit_and_sim ${program})
    set_target_properties(${program} PROPERTIES RUNTIME_OUTPUT_DIRECTORY ${CMAKE_BINARY_DIR}/tests)
    # Optimising the tests themselves would take a quarter of the whole build.
    target_compile_options(${program} PRIVATE -O0 -g1 -U_FORTIFY_SOURCE)
    string(REGEX MATCH "^(agent/swarm-(image|build)|[^/]+)" library ${rel})
    string(REPLACE "agent/swarm-" "swarm_" library ${library})
    string(REPLACE "common" "common_console" library ${library})
    target_link_libraries(${program} PRIVATE testlib ${library})
  endif()
  target_sources(${program} PRIVATE unit/${rel})
  add_test(NAME unit/${name} COMMAND ${program} unit/${rel})
  set_tests_properties(unit/${name} PROPERTIES LABELS unit TIMEOUT ${unit_timeout_s} ENVIRONMENT SWARM_MONITOR=1s)
  foreach(pattern ${privileged}) # one by one, because a regular expression of CMake has at most nine groups
    if(rel MATCHES "^${pattern}")
      set_property(TEST unit/${name} APPEND PROPERTY LABELS privileged slow)
    endif()
  endforeach()
  if(name MATCHES "_(${large})_test$")
    set_property(TEST unit/${name} APPEND PROPERTY LABELS large slow)
  endif()
endforeach()
set_source_files_properties(unit/manager/backup/restored_test.c unit/agent/swarm-image/scan/findings_test.c
                            unit/agent/swarm-image/scan/inventory_test.c unit/cli/migrate/import/vault_test.c unit/cli/migrate/host/steps_test.c
                            PROPERTIES COMPILE_DEFINITIONS SOURCE_ROOT="${CMAKE_SOURCE_DIR}")
configure_file(unit/agent/swarm-build/files/source_server.py ${CMAKE_BINARY_DIR}/tests/ COPYONLY)
file(CREATE_LINK ${CMAKE_CURRENT_SOURCE_DIR}/unit/model/trust/fixtures ${CMAKE_BINARY_DIR}/tests/signatures SYMBOLIC)
add_executable(crashing_manager e2e/recovery/crashing_manager.c ../manager/main.c)
target_link_libraries(crashing_manager PRIVATE manager -Wl,--wrap=service_work_decide,--wrap=packed_specs_get)
set_target_properties(crashing_manager PROPERTIES RUNTIME_OUTPUT_DIRECTORY ${CMAKE_BINARY_DIR}/tests)
foreach(sub sim fuzz api bench)
  add_subdirectory(${sub})
endforeach()
