/* SPDX-License-Identifier: Apache-2.0
 * Statements, typed cells, appenders, transactions and Arrow streams, through nervix.hpp and directly. */
#include "check.h"

#include <nervix/nervix.hpp>
#include <sstream>

using namespace std::chrono_literals;
using nervix::date, nervix::decimal;
using std::nullopt, std::optional, std::string, std::tuple, std::vector;

#define THROWS(statement, status, code, words) throws(__LINE__, [&] { statement; }, status, code, words)

template <class F> static void throws(int line, F f, nx_status status, const char *code, const char *words) {
  try {
    f();
    fprintf(stderr, "line %d: nothing was thrown\n", line);
  } catch (const nervix::error &e) {
    if (e.status == status && !strcmp(e.code(), code) && strstr(e.what(), words)) return;
    fprintf(stderr, "line %d: %s %s\n%s\n", line, nx_status_name(e.status), e.code(), e.what());
  }
  _exit(1);
}

template <class T> static string printed(const T &value) {
  std::ostringstream out;
  out << value;
  return out.str();
}

static void values() {
  const string widest = "-9999999999999999999.9999999999999999999";
  for (const string &text : {string("0"), string("-0.05"), string("12.50"), widest, "-0." + string(38, '1')})
    CHECK(printed(decimal(text)) == text);
  CHECK(decimal("1.5") == decimal(150, 2) && decimal(-1) < decimal(".1") && double(decimal("10000.04")) == 10000.04);
  CHECK(decimal(string(38, '9')) > decimal("0.5") && decimal("0.5") > decimal("-" + string(38, '9')));
  THROWS(decimal(string(39, '1')), NX_ERR_RANGE, "value.range", "38 digits");
  for (const char *bad : {"", "-", ".", "1e3", "1.2.3", " 1"})
    THROWS((void)decimal(bad), NX_ERR_ARGUMENT, "argument.invalid", "not a number");

  static_assert(date(1970, 1, 1).days() == 0 && date(1, 1, 1).days() == -719162 && date(9999, 12, 31).days() == 2932896);
  static_assert(date(2000, 3, 1).days() - date(2000, 2, 28).days() == 2 && date(1900, 3, 1).days() - date(1900, 2, 28).days() == 1);
  CHECK(printed(date(2024, 2, 29)) == "2024-02-29" && printed(date(1, 1, 1)) == "0001-01-01" &&
        printed(date(9999, 12, 31)) == "9999-12-31");
  CHECK(printed(nervix::timestamp(-500ms)) == "1969-12-31T23:59:59.5Z");
  CHECK(printed(nervix::interval{1, -2, -90min}) == "1 months -2 days -01:30:00");
}

/* Writes a value and a null through a parameter and through an appender, and reads them back. */
static void round_trips(const nervix::connection &db) {
  using point = tuple<optional<int>, vector<string>>;
  using scalars = tuple<bool, int8_t, uint64_t, float, double, decimal, string, nervix::bytes, date, nervix::time_of_day, nervix::timestamp,
                        nervix::interval, vector<vector<optional<double>>>>;
  const scalars all{true,
                    -128,
                    UINT64_MAX,
                    0.1f,
                    1.602176634e-19,
                    decimal("-12345678901234567890.125"),
                    string("it's \0 $1", 9),
                    {std::byte{0}, std::byte{255}},
                    date(9999, 12, 31),
                    nervix::time_of_day(23h + 1us),
                    nervix::timestamp(-1ns),
                    nervix::interval{-14, 3, -1ns},
                    {{1.0, nullopt}, {}}};
  db.execute("CREATE TABLE kinds (ok BOOLEAN, i TINYINT, u UBIGINT, r REAL, d DOUBLE, n NUMERIC(30, 4), s TEXT, b BLOB, day DATE, "
             "clock TIME, ts TIMESTAMPTZ, span INTERVAL, grid DOUBLE[][])");
  auto load = db.append("kinds");
  std::apply(
      [&](const auto &...value) {
        CHECK(db.execute("INSERT INTO kinds VALUES ($1, $2, $3, $4, $5, $6, $7, $8, $9, $10, $11, $12, $13)", value...).affected() == 1);
        load.row(((void)value, nullopt)...);
        load.row(value...);
        CHECK(load.commit() == 2);
        int equal = 0, empty = 0;
        for (const auto &row : db.query<optional<std::decay_t<decltype(value)>>...>("SELECT * FROM kinds")) {
          equal += row == all;
          empty += row == std::decay_t<decltype(row)>();
        }
        CHECK(equal == 2 && empty == 1);
      },
      all);

  db.execute("CREATE TABLE nests (id INTEGER, p STRUCT(x INTEGER, tags TEXT[]), m MAP(VARCHAR, DATE), pair REAL[2])");
  const point p{nullopt, {"a", ""}};
  const std::map<string, date> m{{"first", date(1, 1, 1)}, {"last", date(9999, 12, 31)}};
  const vector<float> pair{1.5f, -2};
  load = db.append("nests");
  load.row(1, nullopt, nullopt, nullopt);
  load.row(2, p, m, pair);
  load.commit();
  db.execute("INSERT INTO nests (id, p) VALUES (3, $1)", nervix::json{R"({"x": 7, "tags": []})"});
  auto rows =
      db.query<optional<point>, optional<std::map<string, date>>, optional<vector<float>>>("SELECT p, m, pair FROM nests ORDER BY id");
  const vector<decltype(rows)::iterator::value_type> got(rows.begin(), rows.end());
  CHECK(got == decltype(got)({{nullopt, nullopt, nullopt}, {p, m, pair}, {point{7, {}}, nullopt, nullopt}}));
}

static void mismatches(const nervix::connection &db) {
  CHECK(db.query_value<int>("SELECT 42::NUMERIC") == 42 && db.query_value<double>("SELECT 3 * $1", 1e-19) == 3 * 1e-19);
  CHECK(db.query_value<nervix::bytes>("SELECT * FROM (VALUES ($1)) v(x)", nervix::bytes{}).empty());
  THROWS(db.query_value<int>("SELECT 42.5 AS v"), NX_ERR_RANGE, "value.range", "column v");
  THROWS(db.query_value<int64_t>("SELECT $1", UINT64_MAX), NX_ERR_RANGE, "value.range", "");
  THROWS(db.query_value<unsigned>("SELECT -1"), NX_ERR_RANGE, "value.range", "");
  THROWS(db.query_value<int8_t>("SELECT 128"), NX_ERR_RANGE, "", "does not fit");
  THROWS(db.query_value<nervix::timestamp>("SELECT DATE '9999-12-31'"), NX_ERR_RANGE, "value.range", "");
  THROWS(db.query_value<optional<int>>("SELECT NULL::TEXT AS v"), NX_ERR_TYPE, "sql.type", "column v has the type TEXT");
  THROWS(db.query_value<int>("SELECT NULL::INTEGER"), NX_NULL, "", "std::optional");
  THROWS(db.query<int>("SELECT 1, 2"), NX_ERR_TYPE, "", "2 columns");
  THROWS(db.query_value<int>("SELECT unnest([1, 2])"), NX_ERR_RANGE, "", "more than one row");
  THROWS(db.execute("SELECT $1", string("\xff")), NX_ERR_ARGUMENT, "argument.invalid", "$1");
  THROWS(db.execute("SELECT unnest(range(10001))"), NX_ERR_REFUSED, "query.limit", "do not fit");
  THROWS(db.execute("BEGIN"), NX_ERR_ARGUMENT, "argument.invalid", "BEGIN");
  db.execute("CREATE TABLE cards (number TEXT SENSITIVE)");
  db.execute("INSERT INTO cards VALUES ($1)", "hunter2");
  THROWS(db.query_value<optional<string>>("SELECT number FROM cards"), NX_ERR_REFUSED, "user.denied", "sensitive");

  /* A parameter keeps its value between executions, but not after a bind has failed. */
  const auto st = nervix::make<nervix::statement>(nx_statement_prepare, db.get(), nullptr, "SELECT $1 AS day, $2 AS list");
  OK(nx_bind_date(st.get(), 1, 2932896, &err));
  OK(nx_bind_list(st.get(), 2, 1, &err));
  FAILS(nx_statement_execute(st.get(), PATIENCE, NULL, &err), NX_ERR_ARGUMENT, "argument.invalid", "$2");
  OK(nx_bind_int(st.get(), 2, 5, &err));
  const auto q = nervix::make<nervix::query>(nx_statement_query, st, PATIENCE);
  CHECK(nx_query_columns(q.get()) == 2 && nx_query_column_type(q.get(), 0) == NX_TYPE_DATE && !nx_query_column_name(q.get(), 2));
  SAME(nx_query_column_name(q.get(), 1), "list");
  const auto b = nervix::make<nervix::batch>(nx_query_next, q, PATIENCE);
  SAME(nx_batch_json(b.get(), 0), R"({"day":"9999-12-31","list":[5]})");
  CHECK(nx_batch_int(b.get(), 0, 0) == 2932896);
  FAILS(nx_bind_date(st.get(), 1, 2932897, &err), NX_ERR_ARGUMENT, "argument.invalid", "9999-12-31");
  FAILS(nx_statement_execute(st.get(), PATIENCE, NULL, &err), NX_ERR_ARGUMENT, "argument.invalid", "$1");
}

static int count(const nervix::connection &db, const string &table) { return db.query_value<int>("SELECT count(*) FROM " + table); }

static void appenders(const nervix::connection &db) {
  db.execute("CREATE TABLE items (id INTEGER PRIMARY KEY, price NUMERIC(5, 2), note TEXT)");
  const auto rejects = [&](int line, auto append, nx_status status, const char *code, const char *words) {
    auto load = db.append("items");
    load.row(1, 1, "first");
    throws(line, [&] { append(load), load.commit(); }, status, code, words);
    throws(line, [&] { load.commit(); }, status, code, words);
  };
#define REJECTS(values, ...) rejects(__LINE__, [](auto &load) { load.row values; }, __VA_ARGS__)
  REJECTS((INT64_MAX, 1, ""), NX_ERR_RANGE, "value.range", "row 1 of the appender: id");
  REJECTS((2, decimal("1.005"), ""), NX_ERR_RANGE, "value.range", "price");
  REJECTS((2, 1000, ""), NX_ERR_RANGE, "value.range", "price");
  REJECTS((2, 1.5, ""), NX_ERR_TYPE, "sql.type", "price");
  REJECTS((2, 1), NX_ERR_SCHEMA, "batch.invalid", "too few");
  REJECTS((2, 1, "", 4), NX_ERR_SCHEMA, "batch.invalid", "more values");
  REJECTS((2, 1, "\xff"), NX_ERR_SCHEMA, "batch.invalid", "UTF-8");
  REJECTS((1, 1, ""), NX_ERR_REFUSED, "write.duplicate", "duplicate key");
  db.append("items").row(1, 1, "discarded");
  CHECK(count(db, "items") == 0);

  /* These rows fill several batches. */
  auto load = db.append("items");
  for (int id = 0; id < 300; id++) load.row(id, decimal(id, 1), string(8000, 'x'));
  CHECK(load.commit() == 300);
  THROWS(load.row(300, 1, ""), NX_ERR_ARGUMENT, "argument.invalid", "commit");
  CHECK(db.query_value<decimal>("SELECT sum(price) FROM items") == decimal(4485));

  /* A time that nanoseconds cannot hold is rejected, and its row cannot be left out of a commit. */
  const std::chrono::time_point<std::chrono::system_clock, std::chrono::hours> far(3000000h);
  auto overflows = [&](auto value) {
    auto failing = db.append("items");
    try {
      failing.row(value, 1, "");
    } catch (const std::invalid_argument &) {
      THROWS(failing.commit(), NX_ERR_SCHEMA, "batch.invalid", "too few values");
      return true;
    }
    return false;
  };
  CHECK(overflows(far) && overflows(-3000000h));
}

static ArrowArrayStream exported(const nervix::connection &db, const char *sql, int64_t timeout_ns) {
  ArrowArrayStream stream;
  nervix::call(nx_query_export, nervix::make<nervix::query>(nx_query_open, db.get(), nullptr, sql, nullptr, PATIENCE), timeout_ns, &stream);
  return stream;
}

static void arrow_streams(const nervix::connection &db) {
  db.execute("CREATE TABLE copies (id INTEGER, price NUMERIC, due DATE)");
  ArrowArrayStream stream = exported(db, "SELECT id, price, DATE '9999-12-31' AS due FROM items", PATIENCE);
  ArrowSchema schema;
  ArrowArray rows;
  CHECK(stream.get_schema(&stream, &schema) == 0);
  SAME(schema.children[2]->format, "tdD");
  auto load = db.append("copies");
  for (; CHECK(stream.get_next(&stream, &rows) == 0), rows.release; rows.release(&rows)) {
    load.arrow(schema, rows);
    THROWS(db.append("items").arrow(schema, rows), NX_ERR_SCHEMA, "batch.invalid", "expects \"note\"");
    const char *format = std::exchange(schema.children[0]->format, "l");
    THROWS(db.append("copies").arrow(schema, rows), NX_ERR_SCHEMA, "batch.invalid", "needs \"i\"");
    schema.children[0]->format = format;
  }
  schema.release(&schema);
  stream.release(&stream);
  CHECK(load.commit() == 300 && db.query_value<decimal>("SELECT sum(price) FROM copies") == decimal(4485));

  /* Neither a timeout nor a failure looks like the end. */
  stream = exported(db, "SUBSCRIBE copies WHERE id < 0", MILLISECOND);
  int status;
  while ((status = stream.get_next(&stream, &rows)) == 0) rows.release(&rows);
  CHECK(status == ETIMEDOUT);
  db.execute("DROP TABLE copies");
  while ((status = stream.get_next(&stream, &rows)) != EIO)
    if (!status) rows.release(&rows);
  CHECK(stream.get_next(&stream, &rows) == EIO && strstr(stream.get_last_error(&stream), "query.interrupted"));
  stream.release(&stream);
}

static void transactions(const nervix::connection &db) {
  db.execute("CREATE TABLE counters (id INTEGER PRIMARY KEY, n INTEGER)");
  CHECK(db.query_value<int>("INSERT INTO counters VALUES ($1, 0) RETURNING id", 1) == 1);
  auto epochs = db.subscribe<int, int>("counters", "id = $1", 1);
  CHECK(epochs.begin() != epochs.end());
  CHECK((*epochs.begin()).at(0) == tuple(nervix::change::insert, 1, 0));

  THROWS(db.begin().execute("DROP TABLE counters"), NX_ERR_ARGUMENT, "argument.invalid", "outside the transaction");

  /* The first attempt loses a conflict. */
  int attempts = 0;
  const int written = db.transact([&](nervix::transaction &tx) {
    const int n = tx.query_value<int>("SELECT n FROM counters") + 1;
    if (++attempts == 1) db.execute("UPDATE counters SET n = 10");
    tx.execute("UPDATE counters SET n = $1", n);
    return n;
  });
  CHECK(attempts == 2 && written == 11);
  vector<tuple<nervix::change, int, int>> changes;
  for (auto &epoch : epochs) {
    changes.insert(changes.end(), epoch.begin(), epoch.end());
    if (changes.size() == 2) break;
  }
  CHECK(changes == decltype(changes)({{nervix::change::update, 1, 10}, {nervix::change::update, 1, 11}}));

  /* No other error is retried. */
  try {
    db.transact([&](auto &tx) {
      attempts++;
      for (const int id : {2, 1}) tx.execute("INSERT INTO counters VALUES ($1, 0)", id);
    });
    CHECK(false);
  } catch (const nervix::error &e) {
    SAME(e.sqlstate(), "23505");
  }
  CHECK(attempts == 3 && count(db, "counters") == 1);
}

static void waits(const nervix::connection &db) {
  auto epochs = db.subscribe<int, int>("counters");
  *epochs.begin();
  nx_session_interrupt(db.get(), 1);
  THROWS(epochs.begin(), NX_INTERRUPTED, "", "interrupted");
  nx_session_interrupt(db.get(), 0);
  THROWS(db.with_timeout(0s).query<int>("SELECT 1"), NX_TIMEOUT, "", "timed out");
  auto numbers = db.with_timeout(std::chrono::seconds::max()).query<int>("SELECT * FROM range(2) ORDER BY 1");
  CHECK(numbers.begin() != numbers.end());
  CHECK(std::get<0>(*numbers.begin()) == 0);
  CHECK(std::get<0>(*numbers.begin()) == 1);

  const auto clock = db.clock();
  const nervix::timestamp before = db.clock().now();
  clock.sleep_for(2ms);
  CHECK(clock.now() - before >= 2ms);
}

/* For a failure whose code depends on whether the node has announced its end. */
template <class F> static bool fails(F f) try {
  f();
  return false;
} catch (const nervix::error &e) {
  return e.status < 0;
}

/* Nothing that was under way when the node died can succeed. */
static void losses(const nervix::connection &db) {
  auto tx = db.begin();
  tx.execute("INSERT INTO counters VALUES (2, 0)");
  auto load = db.append("counters");
  load.row(3, 0);
  auto epochs = db.subscribe<int, int>("counters");
  node("stop");
  node("start");
  CHECK(fails([&] { return std::distance(epochs.begin(), epochs.end()); }));
  CHECK(fails([&] { load.commit(); }));
  for (int i = 0; i < 2; i++) THROWS(tx.execute("INSERT INTO counters VALUES (4, 0)"), NX_ERR_ENDED, "cli.transaction_lost", "");
  THROWS(tx.commit(), NX_ERR_ENDED, "cli.transaction_lost", "");
  try {
    count(db, "counters");
  } catch (const nervix::error &e) { /* a query can be the first to notice the lost connection */
    CHECK(e.status == NX_ERR_CONNECT);
  }
  CHECK(count(db, "counters") == 1);
}

int main() {
  values();
  const char *settings[] = {PATIENT, "domain", "shop", "dates", "native", nullptr};
  const nervix::connection db(nervix::session(open_with(settings)), PATIENCE);
  db.execute("CREATE DATABASE shop");
  THROWS(nervix::connect("typo", {{"connect_timeout", "2m"}}), NX_ERR_REFUSED, "domain.unknown", "typo");
  THROWS(db.query<string>("SELECT $1", string(5 << 20, 'x')), NX_ERR_ARGUMENT, "argument.invalid", "the limit is");
  round_trips(db);
  mismatches(db);
  appenders(db);
  arrow_streams(db);
  transactions(db);
  waits(db);
  losses(db);
  return 0;
}
