// SPDX-License-Identifier: Apache-2.0

//! udf::echo(x I64) -> I64 logs its argument and returns it.

use nervix_guest::{LogLevel, log};

nervix_guest::function!(echo(i64) -> Result<i64, &'static str>);

fn echo(x: i64) -> Result<i64, &'static str> {
    log(LogLevel::Warn, &format!("x is {x}"));
    Ok(x)
}
