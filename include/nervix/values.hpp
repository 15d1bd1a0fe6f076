/* SPDX-License-Identifier: Apache-2.0
 *
 * The C++ types of SQL values, and their conversions. Include nervix.hpp instead of this file.
 *
 *   BOOLEAN                 bool
 *   integers                any integer type that holds the value
 *   REAL, DOUBLE            float, double
 *   DECIMAL                 decimal; it can also be read as a double, or as an integer if it is whole
 *   TEXT                    std::string; std::string_view, which is valid until the next row; const char * as an argument
 *   BLOB                    bytes
 *   DATE, TIME, TIMESTAMP   date, time_of_day, timestamp
 *   INTERVAL                interval
 *   lists, STRUCT, MAP      std::vector, std::tuple, std::map; a parameter takes the last two only as json
 *   NULL                    std::optional, std::nullopt
 */
#ifndef NERVIX_VALUES_HPP
#define NERVIX_VALUES_HPP

#include <nervix/owners.hpp>

#include <algorithm>
#include <chrono>
#include <cmath>
#include <cstddef>
#include <limits>
#include <map>
#include <optional>
#include <ostream>
#include <string_view>
#include <tuple>
#include <type_traits>
#include <utility>
#include <vector>

namespace nervix {

namespace internal {

constexpr int64_t day_ns = 86400 * NX_SECOND;

/* Converts a duration, and throws std::invalid_argument where the implicit conversion would overflow. */
template <class Rep, class Period> constexpr std::chrono::nanoseconds to_nanoseconds(std::chrono::duration<Rep, Period> span) {
  constexpr int64_t unit_ns = std::chrono::nanoseconds(std::chrono::duration<Rep, Period>(1)).count();
  int64_t ns = 0;
  if (__builtin_mul_overflow(span.count(), unit_ns, &ns))
    throw std::invalid_argument("nervix: a duration or the time since 1970 exceeds 292 years; use nervix::date or nervix::interval");
  return std::chrono::nanoseconds(ns);
}

/* Gives a type all comparisons from its member compare, and operator<< from its member to_string. */
template <class T> struct ordered {
  friend bool operator==(const T &a, const T &b) { return a.compare(b) == 0; }
  friend bool operator!=(const T &a, const T &b) { return a.compare(b) != 0; }
  friend bool operator<(const T &a, const T &b) { return a.compare(b) < 0; }
  friend bool operator<=(const T &a, const T &b) { return a.compare(b) <= 0; }
  friend bool operator>(const T &a, const T &b) { return a.compare(b) > 0; }
  friend bool operator>=(const T &a, const T &b) { return a.compare(b) >= 0; }
  friend std::ostream &operator<<(std::ostream &out, const T &value) { return out << value.to_string(); }
};

inline std::string padded(uint64_t number, size_t width) {
  const std::string digits = std::to_string(number);
  return std::string(width - std::min(width, digits.size()), '0') + digits;
}

/* "15:04:05.25". The hours may have more digits. */
inline std::string clock_text(uint64_t ns) {
  const uint64_t seconds = ns / NX_SECOND;
  std::string text = padded(seconds / 3600, 2) + ':' + padded(seconds / 60 % 60, 2) + ':' + padded(seconds % 60, 2);
  if (ns % NX_SECOND == 0) return text;
  text += '.' + padded(ns % NX_SECOND, 9);
  return text.erase(text.find_last_not_of('0') + 1);
}

/* The days from 1970-01-01 to the first of a month. Month 13 is January of the next year. */
constexpr int32_t month_start(int year, int month) {
  constexpr int before[] = {0, 31, 59, 90, 120, 151, 181, 212, 243, 273, 304, 334, 365};
  const int leap_years_until = month > 2 ? year : year - 1;
  const int leap_days = leap_years_until / 4 - leap_years_until / 100 + leap_years_until / 400;
  return 365 * (year - 1) + leap_days + before[month - 1] - 719162;
}

} // namespace internal

/* An exact number of up to 38 digits. */
class decimal : public internal::ordered<decimal> {
 public:
  decimal() = default;
  decimal(const nx_decimal &value) : value_(value) {}
  /* Reads a text such as "-12.50". Throws error for anything else. */
  explicit decimal(std::string_view text) { call(nx_decimal_parse, text.data(), text.size(), &value_); }
  /* units / 10^scale, so decimal(1250, 2) is 12.50. A double is not accepted, because it is not exact. */
  template <class Integer, std::enable_if_t<std::is_integral_v<Integer>, int> = 0>
  explicit decimal(Integer units, int scale = 0) : value_{static_cast<uint64_t>(units), 0, scale} {
    if constexpr (std::is_signed_v<Integer>) value_.high = units < 0 ? -1 : 0;
    if (scale < 0 || scale > 38) throw std::invalid_argument("nervix: the scale of a decimal is from 0 to 38");
  }

  const nx_decimal &get() const { return value_; }
  explicit operator double() const { return nx_decimal_to_double(&value_); }
  int compare(const decimal &other) const { return nx_decimal_compare(&value_, &other.value_); }
  std::string to_string() const {
    char text[NX_DECIMAL_TEXT];
    return nx_decimal_format(&value_, text);
  }

 private:
  nx_decimal value_{};
};

/* A day from 0001-01-01 to 9999-12-31. The constructors throw std::invalid_argument for any other. */
class date : public internal::ordered<date> {
 public:
  date() = default;
  constexpr date(int year, int month, int day) {
    const bool has_month = year >= 1 && year <= 9999 && month >= 1 && month <= 12;
    if (!has_month || day < 1 || day > internal::month_start(year, month + 1) - internal::month_start(year, month))
      throw std::invalid_argument("nervix: there is no such date");
    days_ = internal::month_start(year, month) + day - 1;
  }
  static date from_days(int32_t since_1970) {
    if (since_1970 < internal::month_start(1, 1) || since_1970 >= internal::month_start(9999, 13))
      throw std::invalid_argument("nervix: there is no such date");
    date found;
    found.days_ = since_1970;
    return found;
  }

  constexpr int32_t days() const { return days_; } /* since 1970-01-01 */
  constexpr int year() const {
    int found = (days_ - internal::month_start(1, 1)) / 366 + 1; /* never too high */
    while (internal::month_start(found, 13) <= days_) found++;
    return found;
  }
  constexpr int month() const {
    const int in_year = year();
    int found = 1;
    while (internal::month_start(in_year, found + 1) <= days_) found++;
    return found;
  }
  constexpr int day() const { return days_ - internal::month_start(year(), month()) + 1; }

  int compare(const date &other) const { return days_ - other.days_; }
  std::string to_string() const {
    const auto part = [](int number, size_t width) { return internal::padded(static_cast<uint64_t>(number), width); };
    return part(year(), 4) + '-' + part(month(), 2) + '-' + part(day(), 2);
  }

 private:
  int32_t days_ = 0;
};

/* The time since midnight, in whole microseconds and up to 24 hours. */
class time_of_day : public internal::ordered<time_of_day> {
 public:
  time_of_day() = default;
  explicit constexpr time_of_day(std::chrono::nanoseconds elapsed) : elapsed_(elapsed) {}
  constexpr std::chrono::nanoseconds since_midnight() const { return elapsed_; }

  int compare(const time_of_day &other) const { return (elapsed_ > other.elapsed_) - (elapsed_ < other.elapsed_); }
  std::string to_string() const { return internal::clock_text(static_cast<uint64_t>(elapsed_.count())); }

 private:
  std::chrono::nanoseconds elapsed_{};
};

/* A time point of std::chrono::system_clock that prints as RFC 3339 in UTC. The constructors throw std::invalid_argument
 * outside its range, which is from 1677 to 2262. */
class timestamp : public std::chrono::time_point<std::chrono::system_clock, std::chrono::nanoseconds> {
 public:
  timestamp() = default;
  template <class Duration>
  constexpr timestamp(std::chrono::time_point<std::chrono::system_clock, Duration> at) : timestamp(at.time_since_epoch()) {}
  template <class Rep, class Period>
  explicit constexpr timestamp(std::chrono::duration<Rep, Period> since_1970) : time_point(internal::to_nanoseconds(since_1970)) {}

  std::string to_string() const {
    const int64_t ns = time_since_epoch().count();
    const bool borrows = ns % internal::day_ns < 0; /* division rounds toward 1970 */
    const date day = date::from_days(static_cast<int32_t>(ns / internal::day_ns - borrows));
    return day.to_string() + 'T' + internal::clock_text(static_cast<uint64_t>(ns % internal::day_ns + borrows * internal::day_ns)) + 'Z';
  }
  friend std::ostream &operator<<(std::ostream &out, const timestamp &at) { return out << at.to_string(); }
};

/* Months, days and a time, each with its own sign. Intervals are equal if all three are. */
struct interval {
  int32_t months = 0, days = 0;
  std::chrono::nanoseconds time{};

  friend bool operator==(const interval &a, const interval &b) { return a.months == b.months && a.days == b.days && a.time == b.time; }
  friend bool operator!=(const interval &a, const interval &b) { return !(a == b); }
  friend std::ostream &operator<<(std::ostream &out, const interval &value) {
    const bool negative = value.time.count() < 0;
    const auto ns = static_cast<uint64_t>(value.time.count());
    return out << value.months << " months " << value.days << " days " << (negative ? "-" : "")
               << internal::clock_text(negative ? -ns : ns);
  }
};

using bytes = std::vector<std::byte>;

/* A parameter in JSON, which takes the type of its context, such as a STRUCT or MAP. */
struct json {
  std::string text;
};

namespace internal {

template <template <class...> class Template, class T> constexpr bool is_instance = false;
template <template <class...> class Template, class... Args> constexpr bool is_instance<Template, Template<Args...>> = true;
template <class T> constexpr bool is_record = is_instance<std::tuple, T> || is_instance<std::pair, T>;
template <class T> constexpr bool unsupported = false;

/* ---- writing ---- */

/* The two destinations of values. Each takes the function of both, and calls its own. */
struct parameter_sink {
  nx_statement *statement;
  int64_t number;
  template <class Bind, class Append, class... Args> void operator()(Bind bind, Append, Args... args) const {
    call(bind, statement, static_cast<int32_t>(number), args...);
  }
};

struct row_sink {
  nx_appender *appender;
  template <class Bind, class Append, class... Args> void operator()(Bind, Append append, Args... args) const {
    call(append, appender, args...);
  }
};

template <class Sink, class T> void write(const Sink &sink, const T &value) {
  constexpr bool in_row = std::is_same_v<Sink, row_sink>;
  if constexpr (std::is_same_v<T, std::nullopt_t> || std::is_null_pointer_v<T>) {
    sink(nx_bind_null, nx_append_null);
  } else if constexpr (is_instance<std::optional, T>) {
    if (value) internal::write(sink, *value);
    else sink(nx_bind_null, nx_append_null);
  } else if constexpr (std::is_same_v<T, bool>) {
    sink(nx_bind_bool, nx_append_bool, int{value});
  } else if constexpr (std::is_integral_v<T> && !std::is_same_v<T, char>) {
    if constexpr (std::is_signed_v<T>) sink(nx_bind_int, nx_append_int, int64_t{value});
    else sink(nx_bind_uint, nx_append_uint, uint64_t{value});
  } else if constexpr (std::is_same_v<T, double> || std::is_same_v<T, float>) {
    sink(nx_bind_double, nx_append_double, static_cast<double>(value));
  } else if constexpr (std::is_same_v<T, decimal>) {
    sink(nx_bind_decimal, nx_append_decimal, &value.get());
  } else if constexpr (std::is_convertible_v<const T &, std::string_view>) {
    if constexpr (std::is_pointer_v<T>) {
      if (!value) return sink(nx_bind_null, nx_append_null);
    }
    const std::string_view text = value;
    sink(nx_bind_text, nx_append_text, text.data(), text.size());
  } else if constexpr (std::is_same_v<T, bytes>) {
    sink(nx_bind_bytes, nx_append_bytes, value.data(), value.size());
  } else if constexpr (std::is_same_v<T, date>) {
    sink(nx_bind_date, nx_append_date, value.days());
  } else if constexpr (std::is_same_v<T, time_of_day>) {
    sink(nx_bind_time, nx_append_time, value.since_midnight().count());
  } else if constexpr (std::is_convertible_v<T, timestamp>) {
    sink(nx_bind_timestamp, nx_append_timestamp, timestamp(value).time_since_epoch().count());
  } else if constexpr (std::is_same_v<T, interval>) {
    const nx_interval parts{value.months, value.days, value.time.count()};
    sink(nx_bind_interval, nx_append_interval, &parts);
  } else if constexpr (is_instance<std::chrono::duration, T>) {
    internal::write(sink, interval{0, 0, internal::to_nanoseconds(value)});
  } else if constexpr (std::is_same_v<T, json>) {
    sink(nx_bind_json, nx_append_text, value.text.data(), value.text.size());
  } else if constexpr (is_instance<std::vector, T> || (in_row && is_instance<std::map, T>)) {
    sink(nx_bind_list, nx_append_nested, static_cast<int64_t>(value.size()));
    for (const auto &element : value) internal::write<Sink, typename T::value_type>(sink, element);
  } else if constexpr (in_row && is_record<T>) {
    sink(nullptr, nx_append_nested, static_cast<int64_t>(std::tuple_size_v<T>));
    std::apply([&](const auto &...members) { (internal::write(sink, members), ...); }, value);
  } else {
    static_assert(unsupported<T>, "nervix cannot send this type; nervix/values.hpp lists those that it can");
  }
}

/* ---- reading ---- */

struct cell {
  const nx_batch *rows;
  int64_t column, row;

  /* Calls an accessor. Returns false for a null. */
  template <class Get, class... Out> bool get(Get accessor, Out... out) const {
    return call(accessor, rows, static_cast<int32_t>(column), row, out...);
  }
  [[noreturn]] void fail(nx_status status, const char *problem) const {
    throw error(status, std::string("nervix: column ") + nx_batch_column_name(rows, static_cast<int32_t>(column)) + ' ' + problem);
  }
};

template <class T> std::optional<T> read_optional(const cell &at);

template <class T> T read(const cell &at) {
  if constexpr (is_instance<std::optional, T>) {
    return internal::read_optional<typename T::value_type>(at);
  } else {
    std::optional<T> value = internal::read_optional<T>(at);
    if (!value) at.fail(NX_NULL, "is null; read it as a std::optional");
    return std::move(*value);
  }
}

/* Reads a row of a batch as a tuple or pair. */
template <class Record, size_t... Column> Record read_columns(const nx_batch *rows, int64_t row, std::index_sequence<Column...>) {
  (void)rows, (void)row; /* unused without columns */
  return Record{internal::read<std::tuple_element_t<Column, Record>>({rows, Column, row})...};
}

template <class T> std::optional<T> read_integer(const cell &at) {
  std::conditional_t<std::is_signed_v<T>, int64_t, uint64_t> wide = 0;
  bool found;
  if constexpr (std::is_signed_v<T>) found = at.get(nx_batch_get_int, &wide);
  else found = at.get(nx_batch_get_uint, &wide);
  if (!found) return std::nullopt;
  if (static_cast<T>(wide) != wide) at.fail(NX_ERR_RANGE, "has a value that does not fit the integer type");
  return static_cast<T>(wide);
}

/* Reads a list, struct or map. */
template <class T> std::optional<T> read_nested(const cell &at) {
  nx_batch *opened = nullptr;
  if (!at.get(nx_batch_get_nested, &opened)) return std::nullopt;
  const batch parts(opened);
  const nx_type type = nx_batch_column_type(at.rows, static_cast<int32_t>(at.column));
  if constexpr (is_record<T>) {
    constexpr size_t members = std::tuple_size_v<T>;
    if (type != NX_TYPE_STRUCT || nx_batch_columns(opened) != int32_t{members})
      at.fail(NX_ERR_TYPE, "is not a struct with that many members");
    return internal::read_columns<T>(opened, 0, std::make_index_sequence<members>());
  } else {
    constexpr bool is_map = is_instance<std::map, T>;
    if (type != (is_map ? NX_TYPE_MAP : NX_TYPE_LIST)) at.fail(NX_ERR_TYPE, is_map ? "is not a map" : "is not a list");
    T all;
    for (int64_t row = 0; row < nx_batch_rows(opened); row++) {
      if constexpr (is_map)
        all.emplace(internal::read<typename T::key_type>({opened, 0, row}), internal::read<typename T::mapped_type>({opened, 1, row}));
      else all.push_back(internal::read<typename T::value_type>({opened, 0, row}));
    }
    return all;
  }
}

template <class T> std::optional<T> read_optional(const cell &at) {
  if constexpr (std::is_same_v<T, bool>) {
    if (int value = 0; at.get(nx_batch_get_bool, &value)) return value != 0;
  } else if constexpr (std::is_integral_v<T>) {
    return internal::read_integer<T>(at);
  } else if constexpr (std::is_floating_point_v<T>) {
    if (double value = 0; at.get(nx_batch_get_double, &value)) {
      const auto narrow = static_cast<T>(value);
      if (std::isinf(narrow) != std::isinf(value)) at.fail(NX_ERR_RANGE, "has a value that does not fit a float");
      return narrow;
    }
  } else if constexpr (std::is_same_v<T, decimal>) {
    if (nx_decimal value{}; at.get(nx_batch_get_decimal, &value)) return decimal(value);
  } else if constexpr (std::is_same_v<T, std::string> || std::is_same_v<T, std::string_view>) {
    const char *text = nullptr;
    if (size_t size = 0; at.get(nx_batch_get_text, &text, &size)) return T(text, size);
  } else if constexpr (std::is_same_v<T, bytes>) {
    const void *data = nullptr;
    if (size_t size = 0; at.get(nx_batch_get_bytes, &data, &size))
      return bytes(static_cast<const std::byte *>(data), static_cast<const std::byte *>(data) + size);
  } else if constexpr (std::is_same_v<T, date>) {
    if (int32_t days = 0; at.get(nx_batch_get_date, &days)) return date::from_days(days);
  } else if constexpr (std::is_same_v<T, time_of_day>) {
    if (int64_t ns = 0; at.get(nx_batch_get_time, &ns)) return time_of_day(std::chrono::nanoseconds(ns));
  } else if constexpr (std::is_same_v<T, timestamp>) {
    if (int64_t ns = 0; at.get(nx_batch_get_timestamp, &ns)) return timestamp(std::chrono::nanoseconds(ns));
  } else if constexpr (std::is_same_v<T, interval>) {
    if (nx_interval value{}; at.get(nx_batch_get_interval, &value))
      return interval{value.months, value.days, std::chrono::nanoseconds(value.nanoseconds)};
  } else if constexpr (is_instance<std::vector, T> || is_instance<std::map, T> || is_record<T>) {
    return internal::read_nested<T>(at);
  } else {
    static_assert(unsupported<T>, "nervix cannot read this type; nervix/values.hpp lists those that it can");
  }
  return std::nullopt;
}

/* Whether a value that is read points into its batch. */
template <class T> constexpr bool borrows = std::is_same_v<T, std::string_view>;
template <template <class...> class Template, class... Parts> constexpr bool borrows<Template<Parts...>> = (borrows<Parts> || ...);
template <> inline constexpr bool borrows<std::string_view> = true;

} // namespace internal
} // namespace nervix
#endif
