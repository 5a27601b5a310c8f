folder(common_console ${CMAKE_CURRENT_SOURCE_DIR}/console LINK console_files common)
folder(common ${CMAKE_CURRENT_SOURCE_DIR}
       LINK PkgConfig::UV PkgConfig::SSL PkgConfig::JANSSON PkgConfig::YAML ${HTTP_PARSER} m)
