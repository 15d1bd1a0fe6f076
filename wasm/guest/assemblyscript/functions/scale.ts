// SPDX-License-Identifier: Apache-2.0

// udf::scale(x I64, factor I32) -> I64 multiplies its arguments.
import { registerNumeric2 } from "../assembly";

export * from "../assembly/exports";

registerNumeric2<i64, i64, i32>((x: i64, factor: i32): i64 => x * factor);
