# Installs the files that are generated at install time, when the prefix is known and the programs
# are built. CMakeLists.txt sets `source`, `generator_bin` and `emulator`.

# Not in the build directory: `sudo cmake --install` would leave root's files there.
execute_process(COMMAND mktemp -d OUTPUT_VARIABLE work OUTPUT_STRIP_TRAILING_WHITESPACE
                COMMAND_ERROR_IS_FATAL ANY)
set(prefix "${CMAKE_INSTALL_PREFIX}")
if(NOT prefix STREQUAL "") # the prefix / arrives as the empty string
  get_filename_component(prefix "${prefix}" ABSOLUTE)
endif()

# The units in the source tree name the programs below /usr.
file(GLOB units RELATIVE "${source}/systemd" "${source}/systemd/*.service")
foreach(unit ${units})
  file(READ "${source}/systemd/${unit}" text)
  string(REPLACE "%" "%%" escaped "${prefix}")
  set(quote "")
  if(prefix MATCHES " ")
    set(quote "\"")
  endif()
  string(REGEX REPLACE "/usr(/s?bin/swarm[a-z-]*|/lib/swarmd/[a-z-]+)" "${quote}${escaped}\\1${quote}" text "${text}")
  file(WRITE "${work}/lib/systemd/system/${unit}" "${text}")
endforeach()

file(GLOB_RECURSE generated RELATIVE "${work}" "${work}/*")
foreach(file ${generated})
  get_filename_component(directory "${file}" DIRECTORY)
  file(INSTALL "${work}/${file}" DESTINATION "${prefix}/${directory}"
       FILE_PERMISSIONS OWNER_READ OWNER_WRITE GROUP_READ WORLD_READ)
endforeach()
file(REMOVE_RECURSE "${work}")
