# Swarm: a multi-host container cluster manager.
#
#   cmake -B build -G Ninja && cmake --build build    ->  build/bin/{swarm,swarmd,swarm-manager,...}
#
# One static library per module, whose link line says what the module may use; a new .c file or
# subfolder is picked up by itself. Options: -DSANITIZE=ON (ASan and UBSan), -DTHREAD_SANITIZE=ON,
# -DFUZZ=ON (libFuzzer targets, needs clang), -DBUILD_TESTING=ON or OFF (default: ON if the test library
# check is installed), -DCMAKE_UNITY_BUILD=ON (the quickstart's: see cmake/unity-cc). The target `programs`
# builds only what is installed.
cmake_minimum_required(VERSION 4.4)
project(swarm VERSION 0.6.0 LANGUAGES C)

# Debian's cross compilers are older, and a release needs one: keep to the C23 that GCC 12 knows.
if(CMAKE_C_COMPILER_ID STREQUAL "GNU" AND CMAKE_C_COMPILER_VERSION VERSION_LESS 16 AND NOT CMAKE_CROSSCOMPILING)
  message(FATAL_ERROR "Swarm cannot be built with ${CMAKE_C_COMPILER}, which is GCC ${CMAKE_C_COMPILER_VERSION}. "
                      "Install GCC 16 or later, name it in the variable CC, and run cmake with --fresh.")
endif()
# `bool` and `static_assert` are keywords in C23, so no other build notices that a file lacks their headers.
if(CMAKE_CROSSCOMPILING)
  add_compile_options("SHELL:-include stdbool.h" "SHELL:-include assert.h")
endif()

option(SANITIZE "build with AddressSanitizer and UndefinedBehaviorSanitizer" OFF)
option(THREAD_SANITIZE "build with ThreadSanitizer" OFF)
option(FUZZ "build the libFuzzer targets in tests/fuzz (needs clang)" OFF)
set(COVERAGE_DIR "" CACHE PATH "count what runs, in files in this folder (needs clang; see tests/impact)")

if(NOT CMAKE_BUILD_TYPE)
  set(CMAKE_BUILD_TYPE RelWithDebInfo CACHE STRING "" FORCE)
endif()
# Asserts stay in release builds: no NDEBUG. Backtraces and sanitizers' reports need no more than line
# tables; full debug information (-DCMAKE_BUILD_TYPE=Debug) takes a quarter of the compiler's time.
# With sanitizers optimising takes most of the build's time.
if(SANITIZE OR THREAD_SANITIZE OR FUZZ)
  set(CMAKE_C_FLAGS_RELWITHDEBINFO "-Og -g1 -pipe")
else()
  set(CMAKE_C_FLAGS_RELWITHDEBINFO "-O2 -g1 -pipe")
endif()
set(CMAKE_C_STANDARD 23)
set(CMAKE_C_STANDARD_REQUIRED ON)
set(CMAKE_C_EXTENSIONS ON)
set(CMAKE_EXPORT_COMPILE_COMMANDS ON)
set(CMAKE_POSITION_INDEPENDENT_CODE ON)
set(CMAKE_RUNTIME_OUTPUT_DIRECTORY ${CMAKE_BINARY_DIR}/bin)

find_program(CCACHE ccache)
if(NOT CCACHE) # for good: a launcher that is installed later would compile this folder's files again
  set(CCACHE OFF CACHE FILEPATH "The compiler cache, or OFF" FORCE)
endif()
if(CMAKE_UNITY_BUILD)
  set(CMAKE_UNITY_BUILD_BATCH_SIZE 100)
  set(CMAKE_C_COMPILER_LAUNCHER ${CMAKE_SOURCE_DIR}/cmake/unity-cc)
  add_compile_options(-ffunction-sections) # a program uses only a part of such an object
  add_link_options(-Wl,--gc-sections)
elseif(CCACHE)
  set(CMAKE_C_COMPILER_LAUNCHER ${CCACHE})
endif()

find_package(PkgConfig REQUIRED)
if(NOT DEFINED BUILD_TESTING) # not cached: tests are built once their library is installed
  pkg_check_modules(CHECK QUIET check)
  set(BUILD_TESTING ${CHECK_FOUND})
endif()

# A new compiler's warnings must not stop somebody who only wants the programs. Nor do clang's stop
# fuzzing and coverage: the default tests build with gcc alone, and would not notice.
if(BUILD_TESTING AND CMAKE_C_COMPILER_ID STREQUAL "GNU")
  set(WERROR -Werror)
endif()
if(CMAKE_SYSTEM_PROCESSOR STREQUAL "x86_64")
  set(BRANCH_PROTECTION -fcf-protection)
else()
  add_compile_options(-fsigned-char) # as on x86-64, where the tests and fuzzers run
  if(CMAKE_SYSTEM_PROCESSOR STREQUAL "aarch64")
    set(BRANCH_PROTECTION -mbranch-protection=standard)
  endif()
endif()

add_compile_definitions(_GNU_SOURCE SWARM_VERSION="${PROJECT_VERSION}")
add_compile_options(-Wall -Wextra -Wshadow -Wconversion ${WERROR} -fno-omit-frame-pointer
                    -fno-strict-aliasing)
# protobuf-c initialises a oneof with {0}, which from GCC 15 on clears only the union's first member. Padding is
# cleared too, because structs are used as keys and sent to the kernel.
if(CMAKE_C_COMPILER_ID STREQUAL "GNU" AND CMAKE_C_COMPILER_VERSION VERSION_GREATER_EQUAL 15)
  set(CLEAR_WHOLE -fzero-init-padding-bits=all)
endif()
add_compile_options(${CLEAR_WHOLE})
add_link_options(-Wl,--as-needed) # a program loads only the libraries that it uses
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
  add_compile_options(-fstack-protector-strong -fstack-clash-protection ${BRANCH_PROTECTION})
  add_compile_definitions($<$<NOT:$<CONFIG:Debug>>:_FORTIFY_SOURCE=2>)
  add_link_options(-pie -Wl,-z,relro,-z,now -Wl,-z,noexecstack)
endif()
if(FUZZ)
  add_compile_options(-fsanitize=fuzzer-no-link,address,undefined -fno-sanitize-recover=undefined)
  add_link_options(-fsanitize=address,undefined)
endif()
if(COVERAGE_DIR)
  # %c keeps the counters in a mapped file, so they survive SIGKILL and need no system call in a sandbox.
  set(profile -fprofile-instr-generate=${COVERAGE_DIR}/%m%c.profraw)
  add_compile_options(${profile} -fcoverage-mapping -mllvm -runtime-counter-relocation -w)
  add_link_options(${profile})
endif()

include(CheckPIESupported)
check_pie_supported()

# Packed relocations save each daemon a quarter of a megabyte. glibc reads them from 2.36 on.
include(CheckCSourceCompiles)
set(CMAKE_REQUIRED_LINK_OPTIONS -Wl,--fatal-warnings,-z,pack-relative-relocs)
check_c_source_compiles("#include <assert.h>
  int main(void) { static_assert(__GLIBC_PREREQ(2, 36), \"too old\"); }" HAS_PACKED_RELOCATIONS)
unset(CMAKE_REQUIRED_LINK_OPTIONS)
if(HAS_PACKED_RELOCATIONS)
  set(PACK_RELOCATIONS -Wl,-z,pack-relative-relocs)
endif()

pkg_check_modules(UV REQUIRED IMPORTED_TARGET libuv)
pkg_check_modules(SSL REQUIRED IMPORTED_TARGET openssl>=3.0)
pkg_check_modules(SODIUM REQUIRED IMPORTED_TARGET libsodium)
pkg_check_modules(PROTOBUF_C REQUIRED IMPORTED_TARGET libprotobuf-c)
pkg_check_modules(JANSSON REQUIRED IMPORTED_TARGET jansson)
pkg_check_modules(CURL REQUIRED IMPORTED_TARGET libcurl>=7.85)
pkg_check_modules(ARCHIVE REQUIRED IMPORTED_TARGET libarchive)
pkg_check_modules(SECCOMP REQUIRED IMPORTED_TARGET libseccomp)
pkg_check_modules(CAPNG REQUIRED IMPORTED_TARGET libcap-ng)
pkg_check_modules(MNL REQUIRED IMPORTED_TARGET libmnl)
pkg_check_modules(NFTNL REQUIRED IMPORTED_TARGET libnftnl)
pkg_check_modules(LDNS REQUIRED IMPORTED_TARGET ldns)
pkg_check_modules(PCRE2 REQUIRED IMPORTED_TARGET libpcre2-8)
pkg_check_modules(ZLIB REQUIRED IMPORTED_TARGET zlib)
pkg_check_modules(NGHTTP2 REQUIRED IMPORTED_TARGET libnghttp2)
pkg_search_module(MSGPACK REQUIRED msgpack-c msgpack) # only its packer, which is all in headers
pkg_check_modules(YAML REQUIRED IMPORTED_TARGET yaml-0.1)
# http-parser is unmaintained, and only for systems without llhttp 9.1, such as Debian 12.
pkg_check_modules(LLHTTP QUIET libllhttp>=9.1)
if(LLHTTP_FOUND)
  find_library(HTTP_PARSER llhttp HINTS ${LLHTTP_LIBRARY_DIRS} REQUIRED)
else()
  find_library(HTTP_PARSER NAMES http_parser llhttp REQUIRED)
endif()
if(HTTP_PARSER MATCHES "libllhttp[^/]*$")
  add_compile_definitions(HAVE_LLHTTP)
endif()
find_library(WSLAY wslay REQUIRED)
include(cmake/raft.cmake)

# folder(NAME DIR... [WIRING] [LINK libs...]): a static library of the .c files in and below each DIR, which may have a *.
# It leaves out main.c, the subfolders that an earlier call has taken and, without WIRING, the features' wiring/.
function(folder name)
  cmake_parse_arguments(F "WIRING" "" "LINK" ${ARGN})
  list(TRANSFORM F_UNPARSED_ARGUMENTS APPEND /*.c OUTPUT_VARIABLE patterns)
  file(GLOB_RECURSE sources CONFIGURE_DEPENDS ${patterns})
  list(FILTER sources EXCLUDE REGEX "/main\\.c$")
  if(NOT F_WIRING)
    list(FILTER sources EXCLUDE REGEX "/wiring/[^/]+$")
  endif()
  get_property(taken GLOBAL PROPERTY FOLDER_SOURCES)
  list(REMOVE_ITEM sources ${taken})
  set_property(GLOBAL APPEND PROPERTY FOLDER_SOURCES ${sources})
  add_library(${name} STATIC ${sources})
  target_link_libraries(${name} PUBLIC ${F_LINK})
endfunction()

add_subdirectory(web)
add_subdirectory(common)
add_subdirectory(proto)
add_subdirectory(model)
add_subdirectory(manager)
add_subdirectory(agent)
add_subdirectory(cli)
add_subdirectory(deploy)
# A unity object makes a program load every library that any of its files uses. In programs that hosts will run,
# the sandboxed helpers must load only what they need, so the modules that they link are compiled file by file.
if(NOT CMAKE_BUILD_TYPE STREQUAL Debug)
  set_target_properties(common model model_client agent_image agent_runtime agent_sandbox
                        PROPERTIES UNITY_BUILD OFF)
endif()
add_custom_target(programs)
add_dependencies(programs swarm swarmd swarm-manager swarm-image swarm-build swarm-probe swarm-shim)
if(BUILD_TESTING)
  pkg_check_modules(CHECK REQUIRED IMPORTED_TARGET check)
  enable_testing()
  add_subdirectory(tests)
endif()
