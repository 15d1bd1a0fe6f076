// SPDX-License-Identifier: Apache-2.0

// Tests of the console's modules that need no browser.

import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { test } from "node:test";

/** Imports a module of the console. */
function load(name) {
  return import(`../../../host/edge/console/assets/${name}`);
}

const { domainTime } = await load("mapping.js");
const { instant, newReference } = await load("utc.js");
const text = await load("text.js");

test("domain time matches the vectors of host/clock", () => {
  const vectors = readFileSync("../../../host/clock/testdata/vectors.jsonl", "utf8")
    .trim()
    .split("\n")
    .map((line) => JSON.parse(line))
    .filter(({ op }) => op === "at");
  assert.ok(vectors.length > 50 && vectors.some((v) => v.error));
  for (const v of vectors) {
    const rate = Buffer.from(v.time_rate_bits, "hex").readDoubleBE();
    assert.equal(
      domainTime(BigInt(v.wall_started_at_ns), BigInt(v.logical_start_ns), rate, BigInt(v.utc_ns)),
      v.error ? null : BigInt(v.logical_ns),
      JSON.stringify(v),
    );
  }
});

test("instants round down over the whole range", () => {
  assert.equal(instant(-1n), "1969-12-31T23:59:59.999Z");
  assert.equal(instant(-(2n ** 63n)), "1677-09-21T00:12:43.145Z");
  assert.equal(instant(2n ** 63n - 1n), "2262-04-11T23:47:16.854Z");
});

test("references are UUIDv7", () => {
  assert.match(newReference(), /^[0-9a-f]{8}-[0-9a-f]{4}-7[0-9a-f]{3}-[89ab][0-9a-f]{3}-[0-9a-f]{12}$/);
});

test("byte offsets become indexes", () => {
  assert.deepEqual([0, 1, 2, 3, 6, 10, 11, 99].map(text.indexer("aé€😀b")), [0, 1, 1, 2, 3, 5, 6, 6]);
});

test("formats", () => {
  assert.deepEqual([0, 0.004, 0.25, 12.34, 999.4, 999.5, 1234567, 2n ** 64n].map(text.amount), [
    "0",
    "0",
    "0.25",
    "12.3",
    "999",
    "1k",
    "1.23M",
    "18.4E",
  ]);
  assert.deepEqual([0n, 1n, 90n * 10n ** 9n, 3600n * 10n ** 9n].map(text.duration), ["0s", "1ns", "90s", "1h"]);
  assert.equal(text.visible("a\u001b[2J\u202e\n\tb"), "a\\u001b[2J\\u202e\n\tb");
  assert.deepEqual(text.parseJSON("[1.5, 123456789012.0123456789]"), [1.5, "123456789012.0123456789"]);
  assert.equal(text.valueText([1n << 63n, "a", { b: null }]), '[9223372036854775808, "a", {b: null}]');
});

test("texts that may hold a credential are not stored", () => {
  for (const secret of [
    "CREATE USER u WITH PASWORD 'x'",
    "WITH PASSWD 'x'",
    "TYPE KAFKA CONFG {'a' = 'x'}",
    "token 'x'",
  ]) {
    assert.ok(text.isConfidential(secret), secret);
  }
  assert.ok(!text.isConfidential("CREATE SCHEMA click (user STRING, configured BOOL)"));
});

test("staged texts can be joined", () => {
  assert.deepEqual(["STOP ", "STOP;\n", "STOP -- now;"].map(text.terminated), ["STOP;", "STOP;", "STOP -- now;\n;"]);
});

test("names and strings cannot add clauses", () => {
  assert.equal(text.quoteName("a`; STOP"), "`a?; STOP`");
  assert.equal(text.quoteString("a'\\\n"), "U&'a\\0027\\005c\\000a'");
});
