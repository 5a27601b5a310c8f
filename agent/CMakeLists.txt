# task/ knows only executor.h; executor/ sits on runtime, image, network, resolver, volume, logs and
# secret, which know only proto and common. swarm-image alone links libcurl and libarchive; swarm-shim is
# static (musl), without malloc.
set(D ${CMAKE_CURRENT_SOURCE_DIR})
folder(agent_runtime ${D}/runtime LINK proto common PkgConfig::SECCOMP PkgConfig::CAPNG)
add_subdirectory(swarm-image)
add_subdirectory(probe)
add_subdirectory(shim)
folder(agent_image ${D}/image LINK proto common)
folder(agent_overlay ${D}/network/overlay LINK agent_network proto common)
folder(agent_firewall ${D}/network/firewall LINK agent_network common)
folder(agent_network ${D}/network LINK proto common PkgConfig::MNL PkgConfig::NFTNL)
folder(agent_resolver ${D}/resolver LINK common PkgConfig::LDNS)
folder(agent_volume ${D}/volume LINK proto common)
folder(agent_logs ${D}/logs LINK proto common PkgConfig::ZLIB)
folder(agent_secret ${D}/secret LINK proto common)
folder(agent_executor ${D}/executor
       LINK agent_runtime agent_image agent_network agent_overlay agent_resolver agent_volume agent_logs
            agent_secret agent_probe proto common)
folder(agent_transfer ${D}/transfer LINK agent_volume proto common PkgConfig::SECCOMP)
folder(agent_task ${D}/task LINK proto common)
folder(agent_session ${D}/session LINK proto common)
folder(agent_node ${D}/node LINK proto common)
folder(agent_api ${D}/api LINK agent_executor agent_session agent_node agent_transfer proto common)
folder(agent ${D} LINK agent_firewall agent_api agent_node agent_session agent_task agent_executor proto common)
add_executable(swarmd main.c)
target_link_libraries(swarmd PRIVATE agent)
add_dependencies(swarmd swarm-probe swarm-image)
