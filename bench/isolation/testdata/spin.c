// SPDX-License-Identifier: Apache-2.0
//
// udf::spin(x I64) -> I64 loops until it has no fuel left.
#include "../../../wasm/guest/c/nervix_function.h"

static const char *spin(const nv_column *args, uint32_t row, nv_generated *result) {
  for (volatile int forever = 1; forever;) {}
  nv_put_i64(result, nv_i64(&args[0], row));
  return NULL;
}

NV_FUNCTION(spin, "I64", "I64")
