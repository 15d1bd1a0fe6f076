/* SPDX-License-Identifier: Apache-2.0
 *
 * C++17 over nervix.h: owners that release by themselves, and errors as exceptions. Include nervix.hpp instead of this file.
 *
 *   auto s = nervix::make<nervix::session>(nx_session_open, nullptr, NX_FOREVER);
 *   auto r = nervix::make<nervix::result>(nx_session_execute, s, nullptr, "LIST DOMAINS", nullptr, NX_FOREVER);
 */
#ifndef NERVIX_OWNERS_HPP
#define NERVIX_OWNERS_HPP

#include <nervix/nervix.h>

#include <memory>
#include <stdexcept>
#include <string>

namespace nervix {

template <class T, void (*Release)(T *)> struct releaser {
  void operator()(T *p) const noexcept { Release(p); }
};

/* Holds one reference to an object of the library. */
template <class T, void (*Release)(T *)> using owner = std::unique_ptr<T, releaser<T, Release>>;
using session = owner<nx_session, nx_session_release>;
using result = owner<nx_result, nx_result_release>;
using batch = owner<nx_batch, nx_batch_release>;
using query = owner<nx_query, nx_query_release>;
using statement = owner<nx_statement, nx_statement_release>;
using subscription = owner<nx_subscription, nx_subscription_release>;
using producer = owner<nx_producer, nx_producer_release>;
using outcome = owner<nx_outcome, nx_outcome_release>;
using consumer = owner<nx_consumer, nx_consumer_release>;
using delivery = owner<nx_delivery, nx_delivery_release>;
using clock_event = owner<nx_clock_event, nx_clock_event_release>;
using domain_clock = owner<nx_domain_clock, nx_domain_clock_release>;

#pragma GCC diagnostic push
#pragma GCC diagnostic ignored "-Wpadded" /* the class never crosses the ABI */
/* A failure. what() is nx_error_report if the library has reported it. */
class error : public std::runtime_error {
 public:
  /* Takes e over. */
  error(nx_status st, nx_error *e) : std::runtime_error(nx_error_report(e)), status(st), detail(e, nx_error_release) {}
  /* One that these headers have found. It has a status, but its code and SQLSTATE are empty. */
  error(nx_status st, const std::string &message) : std::runtime_error(message), status(st) {}
  /* A stable name, "domain.stopped"; it lives as long as the exception. */
  const char *code() const noexcept { return nx_error_code(detail.get()); }
  const char *sqlstate() const noexcept { return nx_error_sqlstate(detail.get()); }

  nx_status status;
  std::shared_ptr<nx_error> detail; /* shared, because exceptions are copied */
};

/* NX_TIMEOUT or NX_INTERRUPTED in a class of nervix.hpp. The call had no effect. */
class timeout : public error {
 public:
  explicit timeout(nx_status st) : error(st, st == NX_TIMEOUT ? "nervix: the call timed out" : "nervix: the session was interrupted") {}
};
#pragma GCC diagnostic pop

namespace internal {
template <class T> T argument(T value) { return value; }
template <class T, class Releaser> T *argument(const std::unique_ptr<T, Releaser> &object) { return object.get(); }
inline const char *argument(const std::string &text) {
  const auto at = text.find('\0');
  if (at != std::string::npos)
    throw std::invalid_argument("nervix: a text has a NUL at byte " + std::to_string(at) + ", where C would cut it; take it out");
  return text.c_str();
}
} // namespace internal

/* f(args..., &err): false when nothing happened (timeout, interrupt, end of a query); throws error when it failed.
 * An owner may stand for its object, and a std::string for a text; one that holds a NUL throws std::invalid_argument. */
template <class F, class... Args> bool call(F f, Args &&...args) {
  nx_error *e = nullptr;
  const nx_status st = f(internal::argument(args)..., &e);
  if (st < 0) throw error(st, e);
  return st == NX_OK;
}

/* f(args..., &out, &err) as an owner; empty when nothing happened. Arguments and exceptions as for call.
 * It cannot tell the end of a query from a timeout; connection::query can. */
template <class Owner, class F, class... Args> Owner make(F f, Args &&...args) {
  typename Owner::pointer out = nullptr;
  nervix::call(f, args..., &out);
  return Owner(out);
}

} // namespace nervix
#endif
