/* SPDX-License-Identifier: Apache-2.0
 * The arithmetic of decimals, which are 128-bit counts of units with a scale. */
#ifndef NERVIX_DECIMAL_H
#define NERVIX_DECIMAL_H

#include "objects.h"

typedef __int128 int128;

enum { MAX_DIGITS = 38 };

static inline int128 decimal_units(const nx_decimal *d) { return (int128)((unsigned __int128)d->high << 64 | d->low); }
static inline nx_decimal decimal_of(int128 units, int scale) { return (nx_decimal){(uint64_t)units, (int64_t)(units >> 64), scale}; }

/* 1 if units has at most that many digits, which is from 0 to MAX_DIGITS. */
int decimal_fits(int128 units, int digits);
/* 1 if d is not NULL, and has a scale and digits of at most MAX_DIGITS. */
int decimal_valid(const nx_decimal *d);
/* Changes the scale of valid units. Returns 0 and leaves them alone if that would round or exceed MAX_DIGITS. */
int decimal_rescale(int128 *units, int from, int to);
/* The nearest double. */
double decimal_double(int128 units, int scale);

#endif
