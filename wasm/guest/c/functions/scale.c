// SPDX-License-Identifier: Apache-2.0
//
// udf::scale(x I64, factor I32) -> I64 multiplies its arguments.
#include "../nervix_function.h"

static int64_t scale(int64_t x, int32_t factor) { return (int64_t)((uint64_t)x * (uint64_t)factor); }

NV_NUMERIC_FUNCTION2(scale, I64, I64, I32)
