// SPDX-License-Identifier: Apache-2.0

// Sessions: the clicks of a branch within two seconds of the first become one row, which stands for all of them.
import { Batch, Call, Duration, Held, Init, OK, Processor, register, Timeout } from "./assembly";

export * from "./assembly/exports";

const USER: i32 = 0, AT: i32 = 2; // columns of the input

class Sessions extends Processor {
  private to: i32 = 0; // the number of the output
  private clicks: Held = new Held();
  private timer: Timeout | null = null;

  create(call: Call, init: Init): i32 {
    const code = init.requireInput("user STRING, page STRING OPTIONAL, at DATETIME");
    if (code < 0) return code;
    return (this.to = init.requireOutput("sessions", "user STRING, clicks I64, last DATETIME"));
  }

  processBatch(call: Call, batch: Batch): i32 {
    if (this.clicks.length == 0) this.timer = call.after(Duration.seconds(2));
    for (let i = 0; i < batch.rows; i++) this.clicks.hold(batch.entry(i));
    return OK;
  }

  onTimeout(call: Call, timeout: Timeout): i32 {
    const timer = this.timer;
    return timer !== null && timer.equals(timeout) ? this.flush(call) : OK;
  }

  flush(call: Call): i32 {
    const n = this.clicks.length;
    if (n == 0) return OK;
    const out = call.output(), count = out.generate(this.to, "clicks");
    const route = out.route(this.to).fromInput(USER).fromGenerated(count).fromInput(AT);
    route.carry(this.clicks.merged(n - 1)); // user and time are those of the last click
    count.i64(n);
    this.clicks.clear();
    return call.emit(out);
  }
}

register(new Sessions());
