// SPDX-License-Identifier: Apache-2.0

//! udf::scale(x I64, factor I32) -> I64 multiplies its arguments.

nervix_guest::function!(scale(i64, i32) -> i64);

fn scale(x: i64, factor: i32) -> i64 {
    x.wrapping_mul(factor.into())
}
