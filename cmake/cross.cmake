# cross.cmake - toolchain file for a Debian cross compiler and a sysroot. deploy/cross-build uses it.
#
#   -DCROSS_CPU=aarch64 or x86_64, -DCMAKE_SYSROOT=the directory with the target's libraries
list(APPEND CMAKE_TRY_COMPILE_PLATFORM_VARIABLES CROSS_CPU)
set(CMAKE_SYSTEM_NAME Linux)
set(CMAKE_SYSTEM_PROCESSOR ${CROSS_CPU})
set(CMAKE_LIBRARY_ARCHITECTURE ${CROSS_CPU}-linux-gnu)
set(CMAKE_C_COMPILER ${CROSS_CPU}-linux-gnu-gcc)
# The programs print their own manual pages and completion scripts.
set(CMAKE_CROSSCOMPILING_EMULATOR qemu-${CROSS_CPU} -L ${CMAKE_SYSROOT})
set(CMAKE_SKIP_BUILD_RPATH ON)

set(CMAKE_FIND_ROOT_PATH_MODE_PROGRAM NEVER)
set(CMAKE_FIND_ROOT_PATH_MODE_LIBRARY ONLY)
set(CMAKE_FIND_ROOT_PATH_MODE_INCLUDE ONLY)
set(ENV{PKG_CONFIG_SYSROOT_DIR} ${CMAKE_SYSROOT})
set(ENV{PKG_CONFIG_LIBDIR}
    ${CMAKE_SYSROOT}/usr/lib/${CROSS_CPU}-linux-gnu/pkgconfig:${CMAKE_SYSROOT}/usr/share/pkgconfig)
