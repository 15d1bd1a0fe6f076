/* SPDX-License-Identifier: Apache-2.0
 * nervix.hpp, and the numbers of nervix.h, which abidiff cannot see because no function has their types. */
#include "rows.h"

#include <nervix/nervix.hpp>

#define STATUS(name, number) CHECK(name == number && !strcmp(nx_status_name(number), #name))

static_assert(NX_FOREVER == -1 && NX_SECOND == 1000000000 && NX_CLOCK_END_DOMAIN_REMOVED == 1);
static_assert(NX_CLOCK_PACED == 1 && NX_CLOCK_UNPACED == 2 && NX_CLOCK_STOPPED == 3 && NX_CLOCK_UNINSTALLED == 4);
static_assert(NX_CLOCK_EVENT_STATE == 1 && NX_CLOCK_EVENT_TICK == 2 && NX_CLOCK_EVENT_INTERRUPTED == 3 && NX_CLOCK_EVENT_REFUSED == 4 &&
              NX_CLOCK_EVENT_ENDED == 5);

static_assert(NX_OUTCOME_DONE == 1 && NX_OUTCOME_REFUSED == 2 && NX_OUTCOME_FAILED == 3 && NX_OUTCOME_UNKNOWN == 4);

static_assert(NX_REPEATABLE_READ == 1 && NX_READ_COMMITTED == 2 && NX_TYPE_BOOL == 1 && NX_TYPE_DATE == 8 && NX_TYPE_MAP == 14);

static void statuses() {
  STATUS(NX_OK, 0);
  STATUS(NX_TIMEOUT, 1);
  STATUS(NX_INTERRUPTED, 2);
  STATUS(NX_DONE, 3);
  STATUS(NX_NULL, 4);
  STATUS(NX_ERR_ARGUMENT, -1);
  STATUS(NX_ERR_MEMORY, -2);
  STATUS(NX_ERR_FORKED, -3);
  STATUS(NX_ERR_INTERNAL, -4);
  STATUS(NX_ERR_CONNECT, -10);
  STATUS(NX_ERR_TLS, -11);
  STATUS(NX_ERR_AUTHENTICATION, -12);
  STATUS(NX_ERR_PROTOCOL, -13);
  STATUS(NX_ERR_REFUSED, -20);
  STATUS(NX_ERR_UNCERTAIN, -21);
  STATUS(NX_ERR_ENDED, -22);
  STATUS(NX_ERR_STALE, -23);
  STATUS(NX_ERR_CLOCK, -24);
  STATUS(NX_ERR_SCHEMA, -25);
  STATUS(NX_ERR_TYPE, -26);
  STATUS(NX_ERR_RANGE, -27);
  SAME(nx_status_name(-28), "unknown status");
}

static void rows(const nervix::session &s) {
  create_pipeline(s.get(), "rows", "id I64", NULL);
  const auto subscription = nervix::make<nervix::subscription>(nx_subscription_open, s, "rows", "CREATE SUBSCRIPTION u TO r", PATIENCE);
  const auto producer = nervix::make<nervix::producer>(nx_producer_open, s, "rows", "i", PATIENCE);
  const auto consumer = nervix::make<nervix::consumer>(nx_consumer_open, s, "rows", "e", PATIENCE);
  const std::string line = R"({"id":7})";
  CHECK(nervix::call(nx_producer_send_json, producer, line, line.size(), PATIENCE, nullptr));
  CHECK(nx_batch_int(nervix::make<nervix::batch>(nx_subscription_next, subscription, PATIENCE).get(), 0, 0) == 7);
  CHECK(nervix::call(nx_delivery_ack, nervix::make<nervix::delivery>(nx_consumer_next, consumer, PATIENCE), PATIENCE));
  CHECK(nx_outcome_kind(nervix::make<nervix::outcome>(nx_producer_next_outcome, producer, PATIENCE).get()) == NX_OUTCOME_DONE);
}

int main() {
  statuses();
  const char *settings[] = {PATIENT, nullptr};
  nervix::session s(open_with(settings));
  s = nervix::make<nervix::session>(open_patiently, settings);
  const auto execute = [&](std::string text) {
    return nervix::make<nervix::result>(nx_session_execute, s, nullptr, text, nullptr, PATIENCE);
  };
  CHECK(strstr(nx_result_text(execute("CREATE DOMAIN shop").get()), "shop"));
  CHECK(!nervix::make<nervix::clock_event>(nx_session_next_clock_event, s.get(), 0));
  CHECK(nervix::call(nx_session_attach_clock, s, "shop", PATIENCE));
  const auto clock = nervix::make<nervix::domain_clock>(nx_session_domain_clock, s, "shop");
  try {
    execute(std::string("DROP DOMAIN shop\0_copy", 22));
    return 1;
  } catch (const std::invalid_argument &e) {
    CHECK(strstr(e.what(), "NUL at byte 16"));
  }
  try {
    execute("CREATE DOMAIN shop");
    return 1;
  } catch (const nervix::error &e) {
    const nervix::error copy = e;
    CHECK(copy.status == NX_ERR_REFUSED && !strcmp(copy.code(), "domain.exists") && strchr(copy.what(), '^'));
  }
  rows(s);
  s.reset();
  SAME(nx_domain_clock_domain(clock.get()), "shop");
  return 0;
}
