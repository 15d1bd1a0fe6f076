# SPDX-License-Identifier: Apache-2.0
# cmake -DGO=go -DOUTPUT=FILE -P licenses.cmake, in the repository: gathers the licence texts of what is linked into the library, which whoever
# passes the binary on has to pass on with it.
execute_process(COMMAND "${GO}" list -buildvcs=false -deps -f "{{with .Module}}{{if not .Main}}{{.Path}} {{.Dir}}{{end}}{{end}}" ./capi
  OUTPUT_VARIABLE modules OUTPUT_STRIP_TRAILING_WHITESPACE RESULT_VARIABLE failed)
if(failed)
  message(FATAL_ERROR "go list could not name the modules of ./capi")
endif()
string(REPLACE "\n" ";" modules "${modules}")
list(REMOVE_DUPLICATES modules)
list(SORT modules)

file(WRITE "${OUTPUT}" "libnervix contains these modules, and the Go runtime and standard library under the licence of golang.org/x/sys.\n")
foreach(module IN LISTS modules)
  string(REGEX MATCH "^([^ ]+) (.*)" parts "${module}")
  file(GLOB paths "${CMAKE_MATCH_2}/LICENSE*" "${CMAKE_MATCH_2}/NOTICE*")
  foreach(path IN LISTS paths)
    file(READ "${path}" text)
    file(APPEND "${OUTPUT}" "\n==== ${CMAKE_MATCH_1} ====\n\n${text}")
  endforeach()
endforeach()
