# The programs of tests/bench/run. Not tests: nothing here passes or fails by time.
function(bench name)
  add_executable(${name} ${name}.c)
  target_link_libraries(${name} PRIVATE ${ARGN} common)
  set_target_properties(${name} PROPERTIES RUNTIME_OUTPUT_DIRECTORY ${CMAKE_BINARY_DIR}/tests)
endfunction()

bench(raft_bench manager_raft)
bench(start_bench agent_runtime)
bench(http_load ${HTTP_PARSER})
bench(counted_load)
bench(agents_bench agent_node agent_session)
bench(dns_bench agent_resolver)
bench(vip_bench agent_overlay)
bench(overlay_bench agent_overlay)

# What runs in containers: static, without a loader.
find_program(MUSL_GCC musl-gcc REQUIRED)
foreach(name stamp counted_server)
  set(program ${CMAKE_BINARY_DIR}/tests/bench-${name})
  add_custom_command(
    OUTPUT ${program}
    COMMAND ${CMAKE_COMMAND} -E make_directory ${CMAKE_BINARY_DIR}/tests
    COMMAND ${MUSL_GCC} -static -Os -Wall -Wextra -Werror ${CMAKE_CURRENT_SOURCE_DIR}/${name}.c -o ${program}
    DEPENDS ${name}.c
    COMMENT "Building tests/bench-${name} (musl)")
  add_custom_target(bench_${name} ALL DEPENDS ${program})
endforeach()
