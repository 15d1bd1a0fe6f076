# SPDX-License-Identifier: Apache-2.0
# Built with the library, or standalone: cmake -S examples/capi -B B -DCMAKE_PREFIX_PATH=PREFIX
cmake_minimum_required(VERSION 4.4)
project(nervix_examples LANGUAGES C)

if(NOT TARGET nervix::nervix)
  find_package(nervix 1 REQUIRED)
endif()

function(nervix_example name source)
  add_executable(${name} ${source})
  target_link_libraries(${name} PRIVATE nervix::nervix)
  set_target_properties(${name} PROPERTIES C_STANDARD 23 CXX_STANDARD 23 CXX_SCAN_FOR_MODULES OFF
    INSTALL_RPATH "$ORIGIN/../lib")
  install(TARGETS ${name} DESTINATION examples)
endfunction()

nervix_example(execute execute.c)
nervix_example(clock clock.c)
nervix_example(loop loop.c)
nervix_example(print print.c)
nervix_example(produce produce.c)
nervix_example(consume consume.c)
nervix_example(epoll epoll.c)
install(FILES shop.nspl orders.nspl DESTINATION examples)

include(CheckLanguage)
check_language(CXX)
if(CMAKE_CXX_COMPILER)
  enable_language(CXX)
  nervix_example(clock_cpp clock.cpp)
  nervix_example(orders orders.cpp)
endif()
