# swarm-image: the only program that links libcurl and libarchive.
folder(image_fetch ${CMAKE_CURRENT_SOURCE_DIR}
       LINK agent_image common PkgConfig::CURL PkgConfig::ARCHIVE PkgConfig::SECCOMP)
add_executable(swarm-image main.c)
target_link_libraries(swarm-image PRIVATE image_fetch)
