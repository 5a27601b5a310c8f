# raft.cmake - the target Raft::raft: libraft 0.15, linked statically.
#
# manager/raft uses public fields of struct raft that 0.17 hides, and works around defects of exactly
# this version. Debian 12 has it. Elsewhere deploy/fetch-libraft puts it into the build directory.
# RAFT_COPYRIGHT is the file with its copyright and licence.
set(RAFT_MIRROR "" CACHE STRING "Debian mirror to fetch libraft from (default: the environment's RAFT_MIRROR, or apt's)")

pkg_check_modules(LZ4 REQUIRED IMPORTED_TARGET liblz4)
pkg_check_modules(SYSTEM_RAFT QUIET raft=0.15.0)
if(SYSTEM_RAFT_FOUND AND EXISTS ${SYSTEM_RAFT_LIBDIR}/libraft.a)
  set(raft_library ${SYSTEM_RAFT_LIBDIR}/libraft.a)
  set(raft_includes ${SYSTEM_RAFT_INCLUDE_DIRS})
  set(RAFT_COPYRIGHT ${CMAKE_SYSROOT}/usr/share/doc/libraft-dev/copyright)
else()
  set(raft_dir ${CMAKE_BINARY_DIR}/libraft)
  set(raft_library ${raft_dir}/libraft.a)
  set(raft_includes ${raft_dir}/include)
  set(RAFT_COPYRIGHT ${raft_dir}/copyright)
  if(NOT EXISTS ${raft_library})
    if(CMAKE_SYSROOT)
      set(raft_flags CFLAGS=--sysroot=${CMAKE_SYSROOT})
    endif()
    execute_process(
      COMMAND ${CMAKE_COMMAND} -E env CC=${CMAKE_C_COMPILER} AR=${CMAKE_AR} ${raft_flags}
              ${CMAKE_SOURCE_DIR}/deploy/fetch-libraft ${raft_dir} ${RAFT_MIRROR}
      COMMAND_ERROR_IS_FATAL ANY)
  endif()
endif()

add_library(Raft::raft STATIC IMPORTED)
set_target_properties(Raft::raft PROPERTIES IMPORTED_LOCATION ${raft_library})
target_include_directories(Raft::raft INTERFACE ${raft_includes})
target_link_libraries(Raft::raft INTERFACE PkgConfig::UV PkgConfig::LZ4)
