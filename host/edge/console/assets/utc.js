// SPDX-License-Identifier: Apache-2.0

// The only module that uses the browser's date. It may be wrong, so it is never sent as domain time.

/** Returns the browser's UTC in nanoseconds since 1970. */
export function utcNow() {
  return BigInt(Date.now()) * 1000000n;
}

/**
 * Formats nanoseconds since 1970 as RFC 3339, rounded down to milliseconds.
 * @param {bigint} ns
 */
export function instant(ns) {
  return new Date(Number(ns / 1000000n - (ns % 1000000n < 0n ? 1n : 0n))).toISOString();
}

/**
 * Converts a time of the API to seconds since 1970.
 * @param {string} time
 */
export const unixSeconds = (time) => new Date(time).getTime() / 1000;

/**
 * Formats seconds since 1970 as "2027-01-31 23:59:59" in the browser's time zone.
 * @param {number} seconds
 */
export function localTime(seconds) {
  const offset = new Date(seconds * 1000).getTimezoneOffset() * 60;
  return new Date((seconds - offset) * 1000).toISOString().slice(0, 19).replace("T", " ");
}

/** Returns a new UUIDv7, the idempotency key of a statement. */
export function newReference() {
  const bytes = crypto.getRandomValues(new Uint8Array(10));
  bytes[0] = 0x70 | (bytes[0] & 0x0f);
  bytes[2] = 0x80 | (bytes[2] & 0x3f);
  const random = Array.from(bytes, (b) => b.toString(16).padStart(2, "0")).join("");
  return (Date.now().toString(16).padStart(12, "0") + random).replace(/(.{8})(.{4})(.{4})(.{4})/, "$1-$2-$3-$4-");
}
