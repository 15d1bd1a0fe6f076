// SPDX-License-Identifier: Apache-2.0

// WASM functions: scalar functions that NSPL expressions call.
import { Batch } from "./batch";
import { Generated } from "./generated";
import { Output, Route } from "./output";
import { Call, fail, Processor, register } from "./processor";
import { Init } from "./schema";

// Computes one row. It either puts one value into result and returns null, or puts nothing and returns the reason for a message error.
export type Scalar = (args: Batch, row: i32, result: Generated, call: Call) => string | null;

// Makes scalar the function of this module. Call it once, in place of register. The types of the result and of the arguments are spelled as in
// NSPL: "F64 OPTIONAL". A UDF that declares other types is refused when it is created.
export function registerFunction(scalar: Scalar, result: string, args: string[]): void {
  register(new FunctionGuest(scalar, result, args));
}

// Like registerFunction, for a function of one number that cannot fail. It runs as a tight loop over the
// column: registerNumeric1<f64, i64>(f).
export function registerNumeric1<R, A>(f: (x: A) => R): void {
  register(new Numeric1<R, A>(f));
}

// Like registerNumeric1, for two numbers.
export function registerNumeric2<R, A, B>(f: (x: A, y: B) => R): void {
  register(new Numeric2<R, A, B>(f));
}

function spelling<T>(): string {
  if (isBoolean<T>() || !(isInteger<T>() || isFloat<T>())) ERROR("a numeric function takes and returns u8 to f64");
  return (isFloat<T>() ? "F" : isSigned<T>() ? "I" : "U") + (8 * sizeof<T>()).toString();
}

function checkSignature(init: Init, result: string, args: string[]): i32 {
  const fields = init.input.fields;
  if (fields.length != args.length) {
    return fail("the function takes " + args.length.toString() + " arguments, not " + fields.length.toString());
  }
  for (let i = 0; i < fields.length; i++) {
    const code = init.input.require(fields[i].name, args[i]);
    if (code < 0) return code;
  }
  return init.requireOutput("result", "result " + result);
}

// Is carryAll for a route that gets no other rows and reads no input column. The entries are copied in one piece.
function carryOnly(route: Route, batch: Batch): void {
  if (batch.rows > 0) route.whole = batch;
  route.rows = batch.rows;
}

// Makes out carry every row with a value of the given size, and returns the address of those values.
function answerAll(out: Output, batch: Batch, size: u32): usize {
  const result = out.generateAt(0, 0);
  carryOnly(out.route(0).fromGenerated(result), batch);
  result.values.zeros(batch.rows * size);
  result.rows = batch.rows;
  return result.values.ptr;
}

class Numeric1<R, A> extends Processor {
  constructor(private f: (x: A) => R) {
    super();
  }

  create(call: Call, init: Init): i32 {
    return checkSignature(init, spelling<R>(), [spelling<A>()]);
  }

  processBatch(call: Call, batch: Batch): i32 {
    const out = call.output(), to = answerAll(out, batch, <u32>sizeof<R>());
    const f = this.f, xs = batch.column(0).values;
    for (let i: usize = 0, rows = <usize>batch.rows; i < rows; i++) {
      store<R>(to + i * sizeof<R>(), f(load<A>(xs + i * sizeof<A>())));
    }
    return call.emit(out);
  }
}

class Numeric2<R, A, B> extends Processor {
  constructor(private f: (x: A, y: B) => R) {
    super();
  }

  create(call: Call, init: Init): i32 {
    return checkSignature(init, spelling<R>(), [spelling<A>(), spelling<B>()]);
  }

  processBatch(call: Call, batch: Batch): i32 {
    const out = call.output(), to = answerAll(out, batch, <u32>sizeof<R>());
    const f = this.f, xs = batch.column(0).values, ys = batch.column(1).values;
    for (let i: usize = 0, rows = <usize>batch.rows; i < rows; i++) {
      store<R>(to + i * sizeof<R>(), f(load<A>(xs + i * sizeof<A>()), load<B>(ys + i * sizeof<B>())));
    }
    return call.emit(out);
  }
}

class FunctionGuest extends Processor {
  constructor(
    private scalar: Scalar,
    private result: string,
    private args: string[],
  ) {
    super();
  }

  create(call: Call, init: Init): i32 {
    return checkSignature(init, this.result, this.args);
  }

  processBatch(call: Call, batch: Batch): i32 {
    const out = call.output(), result = out.generateAt(0, 0), scalar = this.scalar;
    const route = out.route(0).fromGenerated(result);
    let decided = 0; // rows are carried one by one only around a rejected one
    for (let row = 0; row < batch.rows; row++) {
      const reason = scalar(batch, row, result, call);
      if (reason === null) continue;
      while (decided < row) route.carry(batch.entry(decided++));
      route.messageError(batch.entry(decided++), reason);
    }
    if (decided == 0) {
      carryOnly(route, batch);
    } else {
      while (decided < batch.rows) route.carry(batch.entry(decided++));
    }
    return call.emit(out);
  }
}
