/* SPDX-License-Identifier: Apache-2.0
 * One phase of loading a million rows into a table and reading them back. load.sh runs it.
 *
 *   load append|read
 *
 * With -DWITH_PQXX it uses libpqxx and the PostgreSQL that the environment names. */
#include <cstdint>
#include <string>
#include <tuple>

constexpr int64_t row_count = 1000000;
constexpr const char *create = "CREATE TABLE readings (id BIGINT PRIMARY KEY, value DOUBLE PRECISION, sensor TEXT)";

#ifdef WITH_PQXX
#include <pqxx/pqxx>

template <class Row> static void append_rows(Row row) {
  pqxx::connection db;
  pqxx::work tx(db);
  tx.exec(create);
  pqxx::stream_to load(tx, "readings");
  for (int64_t id = 0; id < row_count; id++) load << row(id);
  load.complete();
  tx.commit();
}

template <class Visit> static void read_rows(Visit visit) {
  pqxx::connection db;
  pqxx::work tx(db);
  pqxx::stream_from rows(tx, "readings");
  for (std::tuple<int64_t, double, std::string> row; rows >> row;) std::apply(visit, row);
  rows.complete();
}

#else
#include <nervix/nervix.hpp>

template <class Row> static void append_rows(Row row) {
  const auto db = nervix::connect("bench");
  db.execute(create);
  auto load = db.append("readings");
  for (int64_t id = 0; id < row_count; id++) std::apply([&](const auto &...values) { load.row(values...); }, row(id));
  load.commit();
}

template <class Visit> static void read_rows(Visit visit) {
  for (const auto &row : nervix::connect("bench").query<int64_t, double, std::string>("SELECT * FROM readings")) std::apply(visit, row);
}
#endif

int main(int argc, char **argv) {
  if (argc > 1 && argv[1] == std::string("append")) {
    append_rows([](int64_t id) { return std::tuple(id, static_cast<double>(id) + 0.5, "sensor-" + std::to_string(id % 1000)); });
    return 0;
  }
  int64_t intact = 0;
  read_rows(
      [&](int64_t id, double value, const std::string &sensor) { intact += value == static_cast<double>(id) + 0.5 && !sensor.empty(); });
  return intact != row_count;
}
