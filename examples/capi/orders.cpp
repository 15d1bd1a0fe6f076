/* SPDX-License-Identifier: Apache-2.0
 * Writes orders, reads them, waits for an hour of the database's time, and then follows a view until it is stopped.
 *
 *   nervix -f orders.nspl && orders
 */
/* clang-format off */
#include <nervix/nervix.hpp>
#include <iostream>
using namespace std::chrono_literals;
using nervix::date, nervix::decimal;

int main() {
  auto db = nervix::connect("shop");
  db.transact([](auto &tx) {
    tx.execute("INSERT INTO orders VALUES ($1,$2,$3)", 1, decimal("12.50"), date(9999,12,31));
  });
  auto load = db.append("orders");
  for (int id = 2; id < 100000; id++) load.row(id, decimal("1.25"), std::nullopt);
  load.commit();
  for (auto [id, due] : db.query<int64_t, std::optional<date>>("SELECT id, due FROM orders"))
    if (due) std::cout << id << ' ' << *due << '\n';
  auto clock = db.clock();
  clock.sleep_for(1h);
  for (auto &epoch : db.subscribe<decimal>("revenue"))
    for (auto [op, total] : epoch) std::cout << clock.now() << ' ' << total << '\n';
}
