# Swarm: a multi-host container cluster manager.
#
#   cmake -B build -G Ninja && cmake --build build    ->  build/bin/{swarm,swarmd,swarm-manager,...}
#
# One static library per folder, whose link line says what the folder may use; a new .c file in a
# folder is picked up by itself. Options: -DSANITIZE=ON (ASan and UBSan), -DTHREAD_SANITIZE=ON,
# -DFUZZ=ON (libFuzzer targets, needs clang).
cmake_minimum_required(VERSION 3.25)
project(swarm VERSION 0.2.0 LANGUAGES C)

option(SANITIZE "build with AddressSanitizer and UndefinedBehaviorSanitizer" OFF)
option(THREAD_SANITIZE "build with ThreadSanitizer" OFF)
option(FUZZ "build the libFuzzer targets in tests/fuzz (needs clang)" OFF)

if(NOT CMAKE_BUILD_TYPE)
  set(CMAKE_BUILD_TYPE RelWithDebInfo CACHE STRING "" FORCE)
endif()
# Asserts stay in release builds: no NDEBUG. With sanitizers optimising takes most of the build's
# time, and their reports need no more than line tables.
if(SANITIZE OR FUZZ)
  set(CMAKE_C_FLAGS_RELWITHDEBINFO "-Og -g1")
else()
  set(CMAKE_C_FLAGS_RELWITHDEBINFO "-O2 -g")
endif()
set(CMAKE_C_STANDARD 17)
set(CMAKE_C_EXTENSIONS ON)
set(CMAKE_EXPORT_COMPILE_COMMANDS ON)
set(CMAKE_POSITION_INDEPENDENT_CODE ON)
set(CMAKE_RUNTIME_OUTPUT_DIRECTORY ${CMAKE_BINARY_DIR}/bin)

find_program(CCACHE ccache)
if(CCACHE)
  set(CMAKE_C_COMPILER_LAUNCHER ${CCACHE})
endif()

add_compile_definitions(_GNU_SOURCE SWARM_VERSION="${PROJECT_VERSION}")
add_compile_options(-Wall -Wextra -Wshadow -Wconversion -Werror -fno-omit-frame-pointer
                    -fno-strict-aliasing)
if(CMAKE_C_COMPILER_ID STREQUAL "Clang")
  add_compile_options(-Wno-string-conversion) # assert(!"why this cannot be")
endif()
include_directories(${CMAKE_SOURCE_DIR} ${CMAKE_BINARY_DIR})

if(SANITIZE)
  add_compile_options(-fsanitize=address,undefined -fno-sanitize-recover=undefined)
  add_link_options(-fsanitize=address,undefined)
elseif(THREAD_SANITIZE)
  add_compile_options(-fsanitize=thread)
  add_link_options(-fsanitize=thread)
elseif(NOT FUZZ)
  add_compile_options(-fstack-protector-strong -fstack-clash-protection -fcf-protection)
  add_compile_definitions($<$<NOT:$<CONFIG:Debug>>:_FORTIFY_SOURCE=2>)
  add_link_options(-pie -Wl,-z,relro,-z,now -Wl,-z,noexecstack)
endif()
if(FUZZ)
  add_compile_options(-fsanitize=fuzzer-no-link,address,undefined)
  add_link_options(-fsanitize=address,undefined)
endif()

include(CheckPIESupported)
check_pie_supported()

find_package(PkgConfig REQUIRED)
pkg_check_modules(UV REQUIRED IMPORTED_TARGET libuv)
pkg_check_modules(RAFT REQUIRED IMPORTED_TARGET raft)
pkg_check_modules(SSL REQUIRED IMPORTED_TARGET openssl>=3.0)
pkg_check_modules(PROTOBUF_C REQUIRED IMPORTED_TARGET libprotobuf-c)
pkg_check_modules(JANSSON REQUIRED IMPORTED_TARGET jansson)
pkg_check_modules(CURL REQUIRED IMPORTED_TARGET libcurl)
pkg_check_modules(ARCHIVE REQUIRED IMPORTED_TARGET libarchive)
pkg_check_modules(SECCOMP REQUIRED IMPORTED_TARGET libseccomp)
pkg_check_modules(CAPNG REQUIRED IMPORTED_TARGET libcap-ng)
pkg_check_modules(MNL REQUIRED IMPORTED_TARGET libmnl)
pkg_check_modules(NFTNL REQUIRED IMPORTED_TARGET libnftnl)
pkg_check_modules(LDNS REQUIRED IMPORTED_TARGET ldns)
pkg_check_modules(PCRE2 REQUIRED IMPORTED_TARGET libpcre2-8)
pkg_check_modules(ZLIB REQUIRED IMPORTED_TARGET zlib)
pkg_check_modules(MSGPACK REQUIRED msgpack) # only its packer, which is all in headers
pkg_check_modules(YAML REQUIRED IMPORTED_TARGET yaml-0.1)
pkg_check_modules(CHECK REQUIRED IMPORTED_TARGET check)
find_library(HTTP_PARSER http_parser REQUIRED)
# The shim in manager/raft touches public fields of struct raft that 0.17 hides, and cures defects
# of exactly this version.
if(NOT RAFT_VERSION VERSION_GREATER_EQUAL 0.15 OR NOT RAFT_VERSION VERSION_LESS 0.16)
  message(FATAL_ERROR "libraft 0.15 is needed, found ${RAFT_VERSION}")
endif()

# folder(NAME DIR [LINK libs...]): the static library of one folder's .c files, main.c aside.
function(folder name dir)
  cmake_parse_arguments(F "" "" "LINK" ${ARGN})
  file(GLOB sources CONFIGURE_DEPENDS ${dir}/*.c)
  list(FILTER sources EXCLUDE REGEX "/main\\.c$")
  add_library(${name} STATIC ${sources})
  target_link_libraries(${name} PUBLIC ${F_LINK})
endfunction()

add_subdirectory(common)
add_subdirectory(proto)
add_subdirectory(manager)
add_subdirectory(agent)
add_subdirectory(cli)
enable_testing()
add_subdirectory(tests)
