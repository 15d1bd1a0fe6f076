// SPDX-License-Identifier: Apache-2.0

//! Sessions: the clicks of a branch within two seconds of the first become one row, which stands for all of them.

use nervix_guest::{Batch, Call, Duration, Held, Init, Processor, Relay, Result, Timeout};

nervix_guest::export!(Sessions);

// Columns of the input.
const USER: usize = 0;
const AT: usize = 2;

#[derive(Default)]
struct Sessions {
    to: Option<Relay>,
    clicks: Held,
    timer: Option<Timeout>,
}

impl Processor for Sessions {
    fn create(&mut self, _: &mut Call, init: &Init) -> Result {
        init.require_input("user STRING, page STRING OPTIONAL, at DATETIME")?;
        self.to = Some(init.require_output("sessions", "user STRING, clicks I64, last DATETIME")?);
        Ok(())
    }

    fn process_batch(&mut self, call: &mut Call, batch: &Batch) -> Result {
        if self.clicks.is_empty() {
            self.timer = Some(call.after(Duration::seconds(2)));
        }
        for row in 0..batch.rows() {
            self.clicks.hold(batch.entry(row));
        }
        Ok(())
    }

    fn on_timeout(&mut self, call: &mut Call, timeout: Timeout) -> Result {
        if self.timer != Some(timeout) {
            return Ok(());
        }
        self.flush(call)
    }

    fn flush(&mut self, call: &mut Call) -> Result {
        let n = self.clicks.len();
        if n == 0 {
            return Ok(());
        }
        let to = self.to.ok_or("create comes first")?;
        let mut out = call.output();
        let (count, route) = (out.generate(to, "clicks"), out.route(to));
        out[route].from_input(&[USER]).from_generated(&[count]).from_input(&[AT]);
        out[route].carry(self.clicks.merged(n - 1)); // user and time are those of the last click
        out[count].i64(n as i64);
        self.clicks.clear();
        call.emit(out)
    }
}
