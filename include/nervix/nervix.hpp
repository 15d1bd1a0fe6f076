/* SPDX-License-Identifier: Apache-2.0
 *
 * Client library for Nervix in C++17.
 *
 *   auto db = nervix::connect("shop");
 *   db.execute("INSERT INTO orders VALUES ($1, $2)", 1, nervix::decimal("12.50"));
 *   for (auto [id, total] : db.query<int64_t, nervix::decimal>("SELECT id, total FROM orders")) std::cout << id << ' ' << total << '\n';
 *
 * Failures throw nervix::error, and a timeout or an interrupt nervix::timeout. Threads may share a connection, and their statements run
 * concurrently. Every other object is for one thread at a time. Each object keeps its connection open. For event loops, see pending.
 *
 * values.hpp lists the types of arguments and columns. owners.hpp has the errors, and wraps the rest of nervix.h.
 */
#ifndef NERVIX_NERVIX_HPP
#define NERVIX_NERVIX_HPP

#include <nervix/owners.hpp>
#include <nervix/values.hpp>

#include <cstring>
#include <iterator>
#include <optional>
#include <random>
#include <thread>

#pragma GCC diagnostic push
#pragma GCC diagnostic ignored "-Wpadded" /* these classes never cross the ABI */
namespace nervix {

namespace internal {

/* A session with the timeout of its calls. */
struct link {
  std::shared_ptr<nx_session> session;
  int64_t timeout_ns;
};

/* Like call, for a function that waits. Returns false only at the end of a query. */
template <class F, class... Args> bool wait(F f, Args &&...args) {
  nx_error *e = nullptr;
  const nx_status st = f(internal::argument(args)..., &e);
  if (st < 0) throw error(st, e);
  if (st == NX_TIMEOUT || st == NX_INTERRUPTED) throw timeout(st);
  return st == NX_OK;
}

/* Like make, but empty only at the end of a query. */
template <class Owner, class F, class... Args> Owner await(F f, Args &&...args) {
  typename Owner::pointer out = nullptr;
  internal::wait(f, args..., &out);
  return Owner(out);
}

/* Converts a duration to wait for. A negative one is 0, and one that would overflow is the longest. */
template <class Rep, class Period> int64_t wait_ns(std::chrono::duration<Rep, Period> span) {
  const double ns = std::chrono::duration<double, std::nano>(span).count();
  if (ns >= 9e18) return INT64_MAX;
  return ns > 0 ? std::chrono::ceil<std::chrono::nanoseconds>(span).count() : 0;
}

/* Like await with a timeout of 0. Returns no value instead of throwing if the call would have to wait. */
template <class Owner, class F, class Handle> std::optional<Owner> await_now(F f, const Handle &handle) {
  typename Owner::pointer out = nullptr;
  nx_error *e = nullptr;
  const nx_status st = f(handle.get(), 0, &out, &e);
  if (st < 0) throw error(st, e);
  if (st == NX_INTERRUPTED) throw timeout(st);
  if (st == NX_TIMEOUT) return std::nullopt;
  return Owner(out);
}

inline std::string text_or_empty(const char *text) { return text ? text : ""; }

/* The position in the rows of a query. */
class cursor {
 public:
  /* Throws unless the query has that many columns, of which the first are not the caller's. */
  cursor(link to, nervix::query opened, size_t wanted, int32_t hidden) : link_(std::move(to)), query_(std::move(opened)) {
    const auto given = static_cast<size_t>(nx_query_columns(query_.get()) - hidden);
    if (given != wanted)
      throw error(NX_ERR_TYPE, "nervix: the result has " + std::to_string(given) + " columns, but " + std::to_string(wanted) + " are read");
  }

  /* Moves to the next row. Returns false only after the last one. After a timeout it may be called again. */
  bool advance() {
    while (row_ + 1 >= count_) {
      if (!load(await<batch>(nx_query_next, query_, link_.timeout_ns))) return false;
    }
    row_++;
    return true;
  }

  /* Like advance, but it does not wait, and also returns false if no row has arrived. */
  bool advance_now() {
    while (row_ + 1 >= count_) {
      std::optional<batch> next = await_now<batch>(nx_query_next, query_);
      if (!next || !load(std::move(*next))) return false;
    }
    row_++;
    return true;
  }

  bool done() const { return done_; }
  int fd() const { return nx_query_fd(query_.get()); }
  template <class T> T get(size_t column) const { return internal::read<T>({batch_.get(), static_cast<int64_t>(column), row_}); }
  std::string warnings() const { return text_or_empty(nx_result_warnings(make<result>(nx_query_warnings, query_).get())); }

 private:
  /* Moves before the first row of a batch. Returns false for an empty owner, which marks the end. */
  bool load(batch next) {
    done_ = !next;
    if (done_) return false;
    batch_ = std::move(next);
    count_ = nx_batch_rows(batch_.get());
    row_ = -1;
    return true;
  }

  link link_;
  nervix::query query_;
  batch batch_;
  int64_t row_ = -1, count_ = 0;
  bool done_ = false;
};

/* The iterator of a range with the members advance and current. It is at the end when it has no range. */
template <class Range, class Reference> class pull_iterator {
 public:
  using iterator_category = std::input_iterator_tag;
  using value_type = std::decay_t<Reference>;
  using difference_type = std::ptrdiff_t;
  using pointer = void;
  using reference = Reference;

  pull_iterator() = default;
  explicit pull_iterator(Range *range) : range_(range) {}
  Reference operator*() const { return range_->current(); }
  pull_iterator &operator++() {
    if (!range_->advance()) range_ = nullptr;
    return *this;
  }
  void operator++(int) { ++*this; }
  friend bool operator==(pull_iterator a, pull_iterator b) { return a.range_ == b.range_; }
  friend bool operator!=(pull_iterator a, pull_iterator b) { return a.range_ != b.range_; }

 private:
  Range *range_ = nullptr;
};

} // namespace internal

/* The rows of a query as tuples, which arrive while they are read. A loop ends only after the last row; otherwise it throws. The range
 * can be read once, and a second loop continues where the first has stopped. */
template <class... T> class row_range {
 public:
  using iterator = internal::pull_iterator<row_range, std::tuple<T...>>;

  row_range(internal::link to, query opened) : cursor_(std::move(to), std::move(opened), sizeof...(T), 0) {}
  iterator begin() { return unread_ ? iterator(this) : ++iterator(this); }
  iterator end() { return {}; }
  /* As nx_result_warnings; empty if there are none. */
  std::string warnings() const { return cursor_.warnings(); }

  /* For an event loop: call try_next until it returns no row. Unless done is then true, wait until fd is readable, and repeat. */
  int fd() const { return cursor_.fd(); }
  bool done() const { return cursor_.done(); }
  std::optional<std::tuple<T...>> try_next() {
    if (!unread_ && !cursor_.advance_now()) return std::nullopt;
    return current();
  }

 private:
  friend iterator;
  bool advance() {
    unread_ = false; /* also if it throws */
    unread_ = cursor_.advance();
    return unread_;
  }
  std::tuple<T...> current() {
    unread_ = false;
    return read_row(std::index_sequence_for<T...>());
  }
  template <size_t... I> std::tuple<T...> read_row(std::index_sequence<I...>) const { return {cursor_.get<T>(I)...}; }

  internal::cursor cursor_;
  bool unread_ = false; /* the current row has not been dereferenced, as after a test for emptiness */
};

/* What has happened to a row. An update replaces the row with the same key. */
enum class change { insert, update, remove };

inline std::ostream &operator<<(std::ostream &out, change op) {
  return out << (op == change::insert ? "insert" : op == change::update ? "update" : "delete");
}

/* All changes of one epoch, as tuples of a change and the columns. */
template <class... T> struct epoch_changes : std::vector<std::tuple<change, T...>> {
  int64_t number = 0;
};

/* The rows of a table or view as a first epoch of inserts, and then every epoch that changes it. The range never ends, and never skips
 * a change: it throws instead, as after a failover. Discard your copy of the rows then, and subscribe again. After a timeout, another
 * loop continues where the first has stopped. */
template <class... T> class epoch_range {
  static_assert(!(internal::borrows<T> || ...), "an epoch outlives its batches, so read text as std::string");

 public:
  using iterator = internal::pull_iterator<epoch_range, epoch_changes<T...> &>;

  epoch_range(internal::link to, query opened) : cursor_(std::move(to), std::move(opened), sizeof...(T), first_column) {}
  iterator begin() { return epoch_unread_ ? iterator(this) : ++iterator(this); }
  iterator end() { return {}; }
  /* As nx_result_warnings; empty if there are none. They can change at any time. */
  std::string warnings() const { return cursor_.warnings(); }

 private:
  friend iterator;
  static constexpr int32_t first_column = 2; /* after _epoch and _op */

  /* Collects rows up to the next commit. An exception loses none of them, not even the one that could not be read. */
  bool advance() {
    epoch_unread_ = false;
    if (std::exchange(complete_, false)) epoch_.clear();
    while (!complete_) {
      if (!unread_ && !cursor_.advance()) return false;
      unread_ = true;
      const auto op = cursor_.get<std::string_view>(1);
      epoch_.number = cursor_.get<int64_t>(0);
      if (op == "commit") complete_ = true;
      else add(op == "insert" ? change::insert : op == "update" ? change::update : change::remove, std::index_sequence_for<T...>());
      unread_ = false;
    }
    epoch_unread_ = true;
    return true;
  }
  template <size_t... I> void add(change op, std::index_sequence<I...>) { epoch_.push_back({op, cursor_.get<T>(first_column + I)...}); }
  epoch_changes<T...> &current() {
    epoch_unread_ = false;
    return epoch_;
  }

  internal::cursor cursor_;
  epoch_changes<T...> epoch_;
  bool complete_ = false, unread_ = false;
  bool epoch_unread_ = false; /* epoch_ has not been dereferenced, as after a test for emptiness */
};

/* The response to a statement. The texts are those of nx_result_text, _json and _warnings, or empty. */
class response {
 public:
  explicit response(result taken) : result_(std::move(taken)) {}
  int64_t affected() const { return nx_result_affected(result_.get()); }
  std::string text() const { return nx_result_text(result_.get()); }
  std::string data() const { return internal::text_or_empty(nx_result_json(result_.get())); }
  std::string warnings() const { return internal::text_or_empty(nx_result_warnings(result_.get())); }

 private:
  result result_;
};

/* A statement that runs in the background; see nx_statement_start. Result is a response or a row_range. The destructor cancels a
 * statement that has not ended.
 *
 *   auto insert = db.start("INSERT INTO orders VALUES ($1)", 1);
 *   ... the event loop waits until insert.fd() is readable ...
 *   std::cout << insert.get().affected();
 */
template <class Result> class pending {
 public:
  int fd() const { return nx_pending_fd(handle_.get()); }
  void cancel() { nx_pending_cancel(handle_.get()); }

  /* Waits for the result, or throws the statement's error. After nervix::timeout, the statement continues. Rows can be taken once. */
  Result get() {
    if constexpr (is_query) return Result(link_, internal::await<query>(nx_pending_query, handle_, link_.timeout_ns));
    else return Result(internal::await<result>(nx_pending_result, handle_, link_.timeout_ns));
  }

  /* Like get, but it does not wait, and returns no value while the statement runs. */
  std::optional<Result> try_get() {
    if constexpr (is_query) {
      std::optional<query> opened = internal::await_now<query>(nx_pending_query, handle_);
      if (opened) return Result(link_, std::move(*opened));
    } else {
      std::optional<result> taken = internal::await_now<result>(nx_pending_result, handle_);
      if (taken) return Result(std::move(*taken));
    }
    return std::nullopt;
  }

 private:
  template <class Self> friend class statement_runner;
  friend class transaction;
  using handle = owner<nx_pending, nx_pending_release>;
  static constexpr bool is_query = !std::is_same_v<Result, response>;

  pending(internal::link to, handle started) : link_(std::move(to)), handle_(std::move(started)) {}

  internal::link link_;
  owner<nx_transaction, nx_transaction_release> committing_; /* its release would cancel the commit */
  handle handle_;
};

/* Runs statements, whose arguments are the values of $1, $2 and so on. It is the base of connection and transaction. */
template <class Self> class statement_runner {
 public:
  template <class... Args> response execute(const std::string &sql, const Args &...args) const {
    return response(internal::await<result>(nx_statement_execute, bound(sql, args...), link_.timeout_ns));
  }

  /* Runs a query, or a write with RETURNING. T has the type of each column. */
  template <class... T, class... Args> row_range<T...> query(const std::string &sql, const Args &...args) const {
    return {link_, open(sql, args...)};
  }

  /* Runs a query that must return one row with one column. */
  template <class T, class... Args> T query_value(const std::string &sql, const Args &...args) const {
    static_assert(!internal::borrows<T>, "the value outlives its batch, so read text as std::string");
    internal::cursor rows(link_, open(sql, args...), 1, 0);
    if (!rows.advance()) throw error(NX_ERR_RANGE, "nervix: the query has no row");
    T value = rows.get<T>(0);
    if (rows.advance()) throw error(NX_ERR_RANGE, "nervix: the query has more than one row");
    return value;
  }

  /* These start execute or query in the background, and return at once. */
  template <class... Args> [[nodiscard]] pending<response> start(const std::string &sql, const Args &...args) const {
    return {link_, make<pending<response>::handle>(nx_statement_start, bound(sql, args...))};
  }
  template <class... T, class... Args>
  [[nodiscard]] pending<row_range<T...>> start_query(const std::string &sql, const Args &...args) const {
    return {link_, make<pending<response>::handle>(nx_statement_start_query, bound(sql, args...))};
  }

 protected:
  explicit statement_runner(internal::link to) : link_(std::move(to)) {}

  template <class... Args> nervix::query open(const std::string &sql, const Args &...args) const {
    return internal::await<nervix::query>(nx_statement_query, bound(sql, args...), link_.timeout_ns);
  }

  internal::link link_;

 private:
  template <class... Args> statement bound(const std::string &sql, const Args &...args) const {
    statement prepared = static_cast<const Self *>(this)->prepare(sql);
    [[maybe_unused]] int64_t number = 0;
    (internal::write(internal::parameter_sink{prepared.get(), ++number}, args), ...);
    return prepared;
  }
};

enum class isolation : int32_t { repeatable_read = NX_REPEATABLE_READ, read_committed = NX_READ_COMMITTED };

/* A transaction on a connection of its own; see nx_transaction_begin. Its destructor rolls it back unless it is committed. Once it has
 * ended or is lost, every call throws an error with the status NX_ERR_ENDED. */
class transaction : public statement_runner<transaction> {
 public:
  transaction(internal::link to, isolation level)
      : statement_runner(std::move(to)), handle_(internal::await<handle>(nx_transaction_begin, link_.session.get(), nullptr,
                                                                         static_cast<int32_t>(level), link_.timeout_ns)) {}

  void commit() {
    internal::wait(nx_transaction_commit, handle_, link_.timeout_ns);
    committed_ = true;
  }
  bool committed() const { return committed_; }

  /* Starts the commit in the background, as in std::move(tx).start_commit(). The result takes the transaction over. */
  [[nodiscard]] pending<response> start_commit() && {
    pending<response> started(link_, make<pending<response>::handle>(nx_transaction_start_commit, handle_));
    started.committing_ = std::move(handle_);
    return started;
  }

 private:
  friend statement_runner;
  using handle = owner<nx_transaction, nx_transaction_release>;
  statement prepare(const std::string &sql) const { return make<statement>(nx_transaction_prepare, handle_, sql); }

  handle handle_;
  bool committed_ = false;
};

/* Loads rows into a table; see nx_appender_open. Its destructor discards them unless they are committed. After an exception from row or
 * arrow, nothing can be committed. */
class appender {
 public:
  appender(internal::link to, const std::string &table)
      : link_(std::move(to)), handle_(internal::await<handle>(nx_appender_open, link_.session.get(), nullptr, table, link_.timeout_ns)) {}

  /* Appends a value for each column of the table. */
  template <class... Values> void row(const Values &...values) {
    try {
      (internal::write(internal::row_sink{handle_.get()}, values), ...);
    } catch (const std::invalid_argument &) {
      (void)nx_append_end_row(handle_.get(), nullptr); /* the incomplete row makes every later call fail */
      throw;
    }
    call(nx_append_end_row, handle_);
  }
  /* Copies an Arrow struct array; see nx_append_arrow. */
  void arrow(const ArrowSchema &schema, const ArrowArray &rows) { call(nx_append_arrow, handle_, &schema, &rows); }

  /* Publishes all rows or none, and returns their number. */
  int64_t commit() {
    int64_t rows = 0;
    internal::wait(nx_appender_commit, handle_, link_.timeout_ns, &rows);
    return rows;
  }

 private:
  using handle = owner<nx_appender, nx_appender_release>;
  internal::link link_;
  handle handle_;
};

/* The time of a database, which runs at its own rate if the database is paced. The timeout of the connection does not limit a sleep. */
class database_clock {
 public:
  explicit database_clock(internal::link to) : link_(std::move(to)) {
    try {
      internal::wait(nx_session_attach_clock, link_.session.get(), nullptr, link_.timeout_ns);
    } catch (const error &e) {
      if (std::strcmp(e.code(), "session.clock_attached")) throw;
    }
  }

  timestamp now() const { return now_by(newest()); }
  /* These throw if the database stops first. */
  void sleep_until(timestamp target) const { sleep_by(newest(), target); }
  template <class Rep, class Period> void sleep_for(std::chrono::duration<Rep, Period> span) const {
    const domain_clock known = newest(); /* both steps must use the same START */
    int64_t target = 0;
    if (__builtin_add_overflow(now_by(known).time_since_epoch().count(), internal::wait_ns(span), &target)) target = INT64_MAX;
    sleep_by(known, timestamp(std::chrono::nanoseconds(target)));
  }

 private:
  domain_clock newest() const { return make<domain_clock>(nx_session_domain_clock, link_.session.get(), nullptr); }
  static timestamp now_by(const domain_clock &known) {
    const timestamp utc = std::chrono::system_clock::now();
    int64_t ns = 0;
    call(nx_domain_clock_logical_at, known, utc.time_since_epoch().count(), &ns);
    return timestamp(std::chrono::nanoseconds(ns));
  }
  void sleep_by(const domain_clock &known, timestamp target) const {
    const uint64_t generation = nx_domain_clock_generation(known.get());
    internal::wait(nx_session_wait_logical, link_.session.get(), nullptr, generation, target.time_since_epoch().count(), NX_FOREVER);
  }

  internal::link link_;
};

/* A session on one database. Copies share it. Each of its statements commits by itself. */
class connection : public statement_runner<connection> {
 public:
  explicit connection(session opened, int64_t timeout_ns = NX_FOREVER) : statement_runner({std::move(opened), timeout_ns}) {}

  /* For the functions of nervix.h. */
  nx_session *get() const { return link_.session.get(); }

  /* Returns a copy with a limit on each call, and on each wait for rows. What is opened on the copy has the same limit. */
  template <class Rep, class Period> connection with_timeout(std::chrono::duration<Rep, Period> limit) const {
    connection copy = *this;
    copy.link_.timeout_ns = internal::wait_ns(limit);
    return copy;
  }

  transaction begin(isolation level = isolation::repeatable_read) const { return {link_, level}; }

  /* Calls work(transaction &), commits, and returns the result of work. If the commit fails with "write.conflict", and for no other
   * reason, it starts again, for a total of that many attempts. An exception from work rolls the transaction back. */
  template <class Work> auto transact(Work &&work, isolation level = isolation::repeatable_read, int attempts = 100) const {
    for (int attempt = 1;; attempt++) {
      transaction tx = begin(level);
      if constexpr (std::is_void_v<decltype(work(tx))>) {
        work(tx);
        if (try_commit(tx, attempt, attempts)) return;
      } else {
        auto value = work(tx);
        if (try_commit(tx, attempt, attempts)) return value;
      }
    }
  }

  appender append(const std::string &table) const { return {link_, table}; }

  /* Follows a table or view. T has the type of each column. The condition is SQL, and args are its parameters. */
  template <class... T, class... Args>
  epoch_range<T...> subscribe(const std::string &relation, const std::string &condition = "", const Args &...args) const {
    std::string sql = "SUBSCRIBE \"";
    for (const char c : relation) sql.append(c == '"' ? 2 : 1, c);
    return {link_, open(sql + (condition.empty() ? "\"" : "\" WHERE " + condition), args...)};
  }

  database_clock clock() const { return database_clock(link_); }

 private:
  friend statement_runner;
  statement prepare(const std::string &sql) const { return make<statement>(nx_statement_prepare, get(), nullptr, sql); }

  /* Returns false if the transaction should run again. It first waits for a random time, so that its rivals get their turn. */
  static bool try_commit(transaction &tx, int attempt, int attempts) {
    try {
      if (!tx.committed()) tx.commit();
      return true;
    } catch (const error &e) {
      if (attempt >= attempts || std::strcmp(e.code(), "write.conflict")) throw;
    }
    const unsigned longest_us = 1000u << std::min(attempt, 7);
    std::this_thread::sleep_for(std::chrono::microseconds(std::random_device()() % longest_us));
    return false;
  }
};

/* Connects to a database, which must exist unless its name is empty.
 * The settings are those of nx_session_open; without any, the context file says where the node is. */
inline connection connect(const std::string &database, const std::map<std::string, std::string> &settings = {}) {
  std::vector<const char *> words = {"domain", internal::argument(database), "dates", "native"};
  for (const auto &[key, value] : settings) words.insert(words.end(), {internal::argument(key), internal::argument(value)});
  words.push_back(nullptr);
  connection db(internal::await<session>(nx_session_open, words.data(), NX_FOREVER));
  try {
    if (!database.empty()) db.execute("SHOW VIEWS");
  } catch (const error &e) { /* the user may have no right to this statement */
    if (!std::strcmp(e.code(), "domain.unknown")) throw;
  }
  return db;
}

} // namespace nervix
#pragma GCC diagnostic pop
#endif
