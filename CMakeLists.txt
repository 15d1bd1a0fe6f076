# SPDX-License-Identifier: Apache-2.0
# libnervix, the C library (docs/reference/clients/c-api.md). The Go toolchain compiles and links it; this file drives that and installs the result.
cmake_minimum_required(VERSION 4.4)

file(STRINGS include/nervix/nervix.h version REGEX "^#define NX_VERSION ")
string(REGEX MATCH "[0-9]+\\.[0-9]+\\.[0-9]+" version "${version}")
project(nervix VERSION ${version} LANGUAGES C)

string(COMPARE EQUAL "${CMAKE_SOURCE_DIR}" "${PROJECT_SOURCE_DIR}" top_level)
option(NERVIX_EXAMPLES "Build and install the examples" ${top_level})
option(NERVIX_STRIP "Leave symbol table and debug information out of the library" ON)
set(NERVIX_GO_FLAGS "" CACHE STRING "Further flags of go build, such as -asan")

if(NOT CMAKE_SYSTEM_NAME STREQUAL "Linux")
  message(FATAL_ERROR "libnervix needs Linux with glibc; this is ${CMAKE_SYSTEM_NAME}.")
endif()
find_program(NERVIX_GO go PATHS /usr/local/go/bin DOC "The go command")
if(NOT NERVIX_GO)
  message(FATAL_ERROR "Building libnervix needs Go 1.27. Put go on PATH, set -DNERVIX_GO=/path/to/go, or use an archive of `make dist`.")
endif()

set(soname libnervix.so.${PROJECT_VERSION_MAJOR})
set(filename libnervix.so.${PROJECT_VERSION})
set(with_cgo "${CMAKE_COMMAND}" -E env CGO_ENABLED=1 GOWORK=off)
set(lib "${PROJECT_BINARY_DIR}/lib")

# Go links again when a flag changes, not when a file that a flag names does: so the name of the version script holds its digest.
file(SHA1 "${PROJECT_SOURCE_DIR}/capi/nervix.map" digest)
set(script "${PROJECT_BINARY_DIR}/go/${digest}.map")
configure_file(capi/nervix.map "${script}" COPYONLY)
set(ldflags "-extldflags '-Wl,-soname,${soname} -Wl,-z,now -Xlinker \"--version-script=${script}\"'")
if(NERVIX_STRIP)
  string(PREPEND ldflags "-s -w ")
endif()

# It runs at every build, because only Go knows the sources. Programs are linked again only if the library differs.
add_custom_target(nervix_library ALL
  COMMAND ${with_cgo} "${NERVIX_GO}" build -buildmode=c-shared -trimpath -buildvcs=false
          ${NERVIX_GO_FLAGS} -ldflags "${ldflags}" -o "${PROJECT_BINARY_DIR}/go/libnervix.so" ./capi
  COMMAND "${CMAKE_COMMAND}" -E copy_if_different "${PROJECT_BINARY_DIR}/go/libnervix.so" "${lib}/${filename}"
  COMMAND "${CMAKE_COMMAND}" -E create_symlink ${filename} "${lib}/${soname}"
  COMMAND "${CMAKE_COMMAND}" -E create_symlink ${soname} "${lib}/libnervix.so"
  COMMAND ${with_cgo} "${CMAKE_COMMAND}" "-DGO=${NERVIX_GO}" "-DOUTPUT=${PROJECT_BINARY_DIR}/THIRD_PARTY" -P capi/install/licenses.cmake
  BYPRODUCTS "${lib}/${filename}"
  WORKING_DIRECTORY "${PROJECT_SOURCE_DIR}"
  COMMENT "Building ${filename} with Go"
  VERBATIM)

add_library(nervix::nervix SHARED IMPORTED GLOBAL)
set_target_properties(nervix::nervix PROPERTIES
  IMPORTED_LOCATION "${lib}/${filename}"
  IMPORTED_SONAME ${soname}
  INTERFACE_INCLUDE_DIRECTORIES "${PROJECT_SOURCE_DIR}/include")
add_dependencies(nervix::nervix nervix_library)

include(CMakePackageConfigHelpers)
write_basic_package_version_file(nervixConfigVersion.cmake COMPATIBILITY SameMajorVersion)
configure_file(capi/install/nervixConfig.cmake.in nervixConfig.cmake @ONLY)
configure_file(capi/install/nervix.pc.in nervix.pc @ONLY)
include(capi/install/suppressions.cmake)

install(DIRECTORY include/nervix DESTINATION include)
install(PROGRAMS "${lib}/${filename}" "${lib}/${soname}" "${lib}/libnervix.so" DESTINATION lib)
install(FILES "${PROJECT_BINARY_DIR}/nervix.pc" DESTINATION lib/pkgconfig)
install(FILES "${PROJECT_BINARY_DIR}/nervixConfig.cmake" "${PROJECT_BINARY_DIR}/nervixConfigVersion.cmake" DESTINATION lib/cmake/nervix)
install(FILES "${PROJECT_BINARY_DIR}/nervix.supp" "${PROJECT_BINARY_DIR}/THIRD_PARTY" docs/reference/clients/c-api.md LICENSE NOTICE DESTINATION share/nervix)

if(NERVIX_EXAMPLES)
  add_subdirectory(examples/capi)
endif()
