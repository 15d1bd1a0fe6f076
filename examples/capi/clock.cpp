/* SPDX-License-Identifier: Apache-2.0
 * clock.c in C++, with RAII and exceptions.
 *
 *   clock_cpp DOMAIN [TICKS]
 */
#include <cstdlib>
#include <iostream>
#include <nervix/nervix.hpp>

int main(int argc, char **argv) try {
  int64_t left = argc > 2 ? std::strtoll(argv[2], nullptr, 10) : INT64_MAX;
  if (argc < 2 || left < 1) {
    std::cerr << "usage: clock_cpp DOMAIN [TICKS]\n";
    return 2;
  }
  const auto session = nervix::make<nervix::session>(nx_session_open, nullptr, NX_FOREVER);
  nervix::call(nx_session_attach_clock, session, argv[1], NX_FOREVER);
  while (left > 0) {
    const auto event = nervix::make<nervix::clock_event>(nx_session_next_clock_event, session, NX_FOREVER);
    if (nx_clock_event_kind(event.get()) == NX_CLOCK_EVENT_ENDED) break;
    if (nx_clock_tick tick; nx_clock_event_tick(event.get(), &tick)) {
      std::cout << "tick " << tick.id << " at " << tick.boundary_ns << std::endl;
      left--;
    }
  }
  return 0;
} catch (const nervix::error &e) {
  std::cerr << e.what();
  return 1;
}
