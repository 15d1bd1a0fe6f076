// SPDX-License-Identifier: Apache-2.0

// Conversions of text and numbers. Nothing here needs a browser.

/**
 * Parses JSON. Integers that a number would round become bigints, and such decimals strings.
 * @param {string} text
 * @returns {any}
 */
export function parseJSON(text) {
  if (!/[\d.]{16}/.test(text)) return JSON.parse(text);
  /** @type {(key: string, value: unknown, context?: {source: string}) => unknown} */
  const revive = (_, value, context) => {
    if (typeof value !== "number" || !context) return value;
    const { source } = context;
    if (/^-?\d+$/.test(source)) return Number.isSafeInteger(value) ? value : BigInt(source);
    return /^-?[\d.]{17,}$/.test(source) && String(value) !== source ? source : value;
  };
  return JSON.parse(text, revive);
}

/**
 * Formats a number with scale digits after the point. Unlike toFixed, it pads with zeros.
 * @param {number} value
 * @param {number} scale
 */
export function decimalText(value, scale) {
  const shortest = String(value);
  const plain = /e|^0$/.test(shortest)
    ? value.toLocaleString("en", { useGrouping: false, maximumSignificantDigits: 17 })
    : shortest;
  const [whole, fraction = ""] = plain.split(".");
  return scale ? `${whole}.${fraction.padEnd(scale, "0")}` : whole;
}

/**
 * Formats a value of parseJSON for a table cell.
 * @param {unknown} value
 * @returns {string}
 */
export function valueText(value) {
  /** @type {(v: unknown) => string} */
  const nested = (v) => (typeof v === "string" ? JSON.stringify(v) : valueText(v));
  if (Array.isArray(value)) return `[${value.map(nested).join(", ")}]`;
  if (value && typeof value === "object") {
    return `{${Object.entries(value)
      .map(([key, v]) => `${key}: ${nested(v)}`)
      .join(", ")}}`;
  }
  return String(value);
}

/** @param {string} character */
const hex = (character) => character.charCodeAt(0).toString(16).padStart(4, "0");

/**
 * Escapes control characters, and those that would reorder the text around them. It keeps newlines and tabs.
 * @param {string} text
 */
export function visible(text) {
  return text.replace(/(?![\n\t])[\p{Cc}\p{Bidi_Control}]/gu, (c) => "\\u" + hex(c));
}

/**
 * Returns a name as NSPL.
 * @param {string} name
 */
export function quoteName(name) {
  return /^\w+$/.test(name) ? name : "`" + name.replaceAll("`", "?") + "`";
}

/**
 * Returns a string literal of NSPL.
 * @param {string} text
 */
export function quoteString(text) {
  return /['\p{Cc}]/u.test(text) ? `U&'${text.replace(/['\\\p{Cc}]/gu, (c) => "\\" + hex(c))}'` : `'${text}'`;
}

/**
 * Reports whether NSPL text may contain a credential, and so must not be stored. It does not parse,
 * because a mistyped statement holds the same secret.
 * @param {string} text
 */
export function isConfidential(text) {
  return /passw|\{|\b(config|options|token|(create|alter)\s+user)\b/i.test(text);
}

/**
 * Returns NSPL text to which a newline and further statements can be appended.
 * @param {string} text
 */
export function terminated(text) {
  const trimmed = text.trimEnd();
  const last = trimmed.slice(trimmed.lastIndexOf("\n") + 1);
  // The last line may end in a comment, which would swallow the semicolon. An extra one does no harm.
  return last.includes("--") ? trimmed + "\n;" : trimmed.replace(/;?$/, ";");
}

/** @param {string} text */
export function byteLength(text) {
  return new TextEncoder().encode(text).length;
}

/**
 * Returns a function that converts the API's offsets in UTF-8 bytes to indexes of text.
 * @param {string} text
 * @returns {(offset: number) => number}
 */
export function indexer(text) {
  const indexes = new Uint32Array(byteLength(text) + 1).fill(text.length);
  let offset = 0;
  let index = 0;
  for (const character of text) {
    const code = character.charCodeAt(0);
    const size = character.length === 2 ? 4 : code < 0x80 ? 1 : code < 0x800 ? 2 : 3;
    indexes.fill(index, offset, (offset += size));
    index += character.length;
  }
  return (at) => indexes[at] ?? text.length;
}

/**
 * Formats an amount with at most three digits, as in 12.3k.
 * @param {Integer} value
 */
export function amount(value) {
  let n = Number(value);
  let unit = 0;
  for (; n >= 999.5 && unit < 6; unit++) n /= 1000;
  return Number(n < 1 ? n.toFixed(2) : n.toPrecision(3)) + ["", "k", "M", "G", "T", "P", "E"][unit];
}

/**
 * Formats a count with its noun, as in "1,200 rows".
 * @param {Integer} n
 * @param {string} noun
 */
export function count(n, noun, plural = noun + "s") {
  return `${n.toLocaleString("en")} ${Number(n) === 1 ? noun : plural}`;
}

/**
 * Formats nanoseconds as NSPL does, in the largest unit that divides them.
 * @param {bigint} ns
 */
export function duration(ns) {
  for (const [unit, size] of Object.entries({ h: 3600e9, m: 60e9, s: 1e9, ms: 1e6, us: 1e3 })) {
    if (ns > 0n && ns % BigInt(size) === 0n) return ns / BigInt(size) + unit;
  }
  return ns === 0n ? "0s" : ns + "ns";
}

/**
 * Turns an identifier such as WINDOW_PROCESSOR into "Window processor".
 * @param {string} word
 */
export function words(word) {
  const text = word.toLowerCase().replaceAll("_", " ").replace("wasm", "WASM");
  return text.charAt(0).toUpperCase() + text.slice(1);
}
