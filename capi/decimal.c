/* SPDX-License-Identifier: Apache-2.0
 * Decimals: their arithmetic, and the nx_decimal functions of nervix.h. */
#include "decimal.h"
#include "guards.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

/* n is from 0 to MAX_DIGITS. */
static int128 power_of_ten(int n) {
  static const int64_t small[] = {1, 10, 100, 1000, 10000, 100000, 1000000, 10000000, 100000000, 1000000000};
  int128 power = small[n % 10];
  for (; n >= 10; n -= 10) power *= 10000000000;
  return power;
}

int decimal_fits(int128 units, int digits) {
  const int128 limit = power_of_ten(digits);
  return -limit < units && units < limit;
}

int decimal_valid(const nx_decimal *d) {
  return d && d->scale >= 0 && d->scale <= MAX_DIGITS && decimal_fits(decimal_units(d), MAX_DIGITS);
}

int decimal_rescale(int128 *units, int from, int to) {
  if (to >= from) {
    if (!decimal_fits(*units, MAX_DIGITS - (to - from))) return 0;
    *units *= power_of_ten(to - from);
    return 1;
  }
  const int128 divisor = power_of_ten(from - to);
  if (*units % divisor) return 0;
  *units /= divisor;
  return 1;
}

double decimal_double(int128 units, int scale) {
  const unsigned __int128 size = units < 0 ? -(unsigned __int128)units : (unsigned __int128)units;
  double magnitude;
  if (size <= (uint64_t)1 << 53 && scale <= 22) { /* both operands are exact, so only the division rounds */
    double divisor = 1;
    for (int i = 0; i < scale; i++) divisor *= 10;
    magnitude = (double)(uint64_t)size / divisor;
  } else { /* strtod rounds correctly, and text without a decimal point is the same in every locale */
    const uint64_t half = 10000000000000000000u;
    char text[64];
    snprintf(text, sizeof text, "%" PRIu64 "%019" PRIu64 "e%d", (uint64_t)(size / half), (uint64_t)(size % half), -scale);
    magnitude = strtod(text, nullptr);
  }
  return units < 0 ? -magnitude : magnitude;
}

nx_status nx_decimal_parse(const char *text, size_t size, nx_decimal *out, nx_error **err) {
  TRY(enter(err));
  if (size) NEED(text);
  NEED(out);
  const int has_sign = size && (text[0] == '-' || text[0] == '+');
  int128 units = 0;
  int has_digit = 0, has_point = 0, significant = 0, scale = 0;
  size_t at = (size_t)has_sign;
  for (; at < size; at++) {
    if (text[at] == '.' && !has_point) {
      has_point = 1;
      continue;
    }
    if (text[at] < '0' || text[at] > '9') break;
    has_digit = 1;
    significant += units || text[at] != '0';
    scale += has_point;
    if (significant > MAX_DIGITS || scale > MAX_DIGITS)
      return error_new(&problem_range, err, "nx_decimal_parse: the number has more than 38 digits");
    units = units * 10 + (text[at] - '0');
  }
  if (at < size || !has_digit) return error_argument(__func__, "text", "is not a number such as -12.50", err);
  *out = decimal_of(text[0] == '-' ? -units : units, scale);
  return NX_OK;
}

const char *nx_decimal_format(const nx_decimal *value, char *text) {
  if (!text) return "";
  *text = 0;
  if (!decimal_valid(value)) return text;

  /* Collect the digits from the last one on, with at least one before the point. */
  const int128 units = decimal_units(value);
  char digits[MAX_DIGITS + 1];
  int count = 0;
  for (int128 rest = units < 0 ? -units : units; rest || count <= value->scale; rest /= 10) digits[count++] = (char)('0' + rest % 10);

  char *end = text;
  if (units < 0) *end++ = '-';
  while (count) {
    if (count == value->scale) *end++ = '.';
    *end++ = digits[--count];
  }
  *end = 0;
  return text;
}

int nx_decimal_compare(const nx_decimal *a, const nx_decimal *b) {
  if (!decimal_valid(a) || !decimal_valid(b)) return 0;
  if (a->scale > b->scale) return -nx_decimal_compare(b, a);
  int128 left = decimal_units(a);
  const int128 right = decimal_units(b);
  if (!decimal_rescale(&left, (int)a->scale, (int)b->scale)) return left < 0 ? -1 : 1; /* it has more digits than b can have */
  return (left > right) - (left < right);
}

double nx_decimal_to_double(const nx_decimal *value) {
  return decimal_valid(value) ? decimal_double(decimal_units(value), (int)value->scale) : 0;
}
