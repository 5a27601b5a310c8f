# Fills node_modules from the lock file, unless it is current. All build directories share it.
set(web ${CMAKE_CURRENT_LIST_DIR})
set(stamp ${web}/node_modules/installed)
file(SHA256 ${web}/package-lock.json wanted)
if(EXISTS ${stamp})
  file(READ ${stamp} installed)
endif()
if(NOT wanted STREQUAL installed)
  execute_process(COMMAND ${NPM} ci --ignore-scripts --no-audit --no-fund --no-update-notifier --prefer-offline
                  WORKING_DIRECTORY ${web} COMMAND_ERROR_IS_FATAL ANY)
  file(WRITE ${stamp} ${wanted})
endif()
