# swarm-build: the only program that links nghttp2.
folder(swarm_build ${CMAKE_CURRENT_SOURCE_DIR} LINK build_protocol agent_image proto common PkgConfig::NGHTTP2)
add_executable(swarm-build main.c)
target_link_libraries(swarm-build PRIVATE swarm_build)
