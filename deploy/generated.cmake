# Installs the files that are generated at install time, when the prefix is known and the programs
# are built. CMakeLists.txt sets `source`, `generator_bin`, `emulator` and `zsh_dir`.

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

# generate(OUTPUT PROGRAM ARGUMENT...): runs one of our programs; OUTPUT, unless "", gets its output.
function(generate output program)
  if(output)
    get_filename_component(directory "${work}/${output}" DIRECTORY)
    file(MAKE_DIRECTORY "${directory}")
    set(redirect OUTPUT_FILE "${work}/${output}")
  endif()
  execute_process(COMMAND ${emulator} "${generator_bin}/${program}" ${ARGN} ${redirect}
                  RESULT_VARIABLE result)
  if(NOT result EQUAL 0)
    file(REMOVE_RECURSE "${work}")
    message(FATAL_ERROR "${generator_bin}/${program} ${ARGV2} failed (${result}). When "
                        "cross-compiling, set CMAKE_CROSSCOMPILING_EMULATOR or SWARM_NATIVE_BIN.")
  endif()
endfunction()

generate("" swarm man-pages "${work}/share/man/man1")
generate(share/man/man8/swarmd.8 swarmd --man-page)
foreach(program swarm-manager swarm-probe swarm-shim) # swarm-image(1) and swarm-build(1) are the CLI's commands
  file(WRITE "${work}/share/man/man8/${program}.8" ".so man8/swarmd.8\n")
endforeach()
generate(share/bash-completion/completions/swarm swarm completion bash)
generate("${zsh_dir}/_swarm" swarm completion zsh)
generate(share/fish/vendor_completions.d/swarm.fish swarm completion fish)

file(GLOB_RECURSE generated RELATIVE "${work}" "${work}/*")
foreach(file ${generated})
  get_filename_component(directory "${file}" DIRECTORY)
  file(INSTALL "${work}/${file}" DESTINATION "${prefix}/${directory}"
       FILE_PERMISSIONS OWNER_READ OWNER_WRITE GROUP_READ WORLD_READ)
endforeach()
file(REMOVE_RECURSE "${work}")
