// SPDX-License-Identifier: Apache-2.0

//! udf::scale(x I64, factor I32) -> I64 multiplies its arguments.

nervix_guest::function!(scale(i64, i32) -> Result<i64, &'static str>);

fn scale(x: i64, factor: i32) -> Result<i64, &'static str> {
    if factor == 0 {
        return Err("the factor is zero");
    }
    Ok(x.wrapping_mul(factor.into()))
}
