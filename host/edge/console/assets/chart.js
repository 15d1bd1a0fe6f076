// SPDX-License-Identifier: Apache-2.0

// Charts of the history that the cluster has recorded.

import { state, update } from "./api.js";
import { h, svg } from "./dom.js";
import { amount } from "./text.js";
import { localTime, unixSeconds } from "./utc.js";
import { button } from "./widgets.js";

/** The cluster takes a sample every this many milliseconds. */
export const sampleInterval = 5000;
const tooltips = 30;

/** @param {Integer} bytes */
export const byteSize = (bytes) => amount(bytes).replace(/[a-zA-Z]?$/, " $&B");

/** Returns the buttons that choose how far all charts look back. */
export function spanButtons() {
  return h(
    "div",
    { class: "spans", role: "group", "aria-label": "Time range" },
    Object.entries({ "5 min": 300, "15 min": 900, "1 hour": 3600 }).map(([label, chartSpan]) =>
      button(label, () => update({ chartSpan }), { "aria-pressed": String(state.chartSpan === chartSpan) }),
    ),
  );
}

/**
 * Returns a round number that is at least peak, and whose half is round too.
 * @param {number} peak
 */
function axisTop(peak) {
  if (peak <= 0) return 1;
  const power = 10 ** Math.floor(Math.log10(Math.max(peak, 0.1)));
  return power * ([1, 2, 3, 4, 6, 8].find((factor) => factor * power >= peak) ?? 10);
}

/**
 * Returns the line and the area of values in a box of 100 by 100. A null leaves a gap.
 * @type {(values: Values, top: number) => Child}
 */
function plot(values, top) {
  /** @param {number} i */
  const x = (i) => ((100 * i) / values.length).toFixed(2);
  let [line, area, run, start] = ["", "", "", 0];
  [...values, null].forEach((value, i) => {
    if (value !== null) {
      const y = (100 - (100 * Number(value)) / top).toFixed(1);
      run += (run ? "" : `M${x(i)} ${y}`) + `L${x(i + 1)} ${y}`;
      return;
    }
    line += run;
    area += run && `${run}V100H${x(start)}z`;
    [run, start] = ["", i + 1];
  });
  return svg(
    "svg",
    { class: "plot", viewBox: "0 0 100 100", preserveAspectRatio: "none" },
    svg("path", { class: "area", d: area }),
    svg("path", { d: line }),
  );
}

/** @param {Values} values */
const peakOf = (values) => Math.max(0, ...values.map(Number));

/**
 * Returns the outline of a series, for a cell of a table.
 * @param {Values} values
 */
export const sparkline = (values = []) =>
  svg("svg", { class: "spark", "aria-hidden": "true" }, plot(values, peakOf(values) || 1));

/**
 * Returns a chart with both axes, over the time range that the user has chosen.
 * @param {string} label
 * @param {Timeline | undefined} timeline
 * @param {Values} series one of timeline
 * @param {(value: number) => string} format
 */
export function chart(label, timeline, series = [], format = amount) {
  if (!timeline) return h("div", "chart");
  const span = state.chartSpan;
  const values = series.slice(-span / timeline.step);
  const start = unixSeconds(timeline.end) - span;
  const top = axisTop(peakOf(values));
  /** @param {number} seconds */
  const minute = (seconds) => localTime(seconds).slice(11, 16);

  const valueAxis = [0, 0.5, 1].map((share) => {
    const y = `${100 - 100 * share}%`;
    return [
      svg("line", { x2: "100%", y1: y, y2: y }),
      svg("text", { class: "y", x: -6, y, dy: 4 }, format(top * share)),
    ];
  });
  const timeAxis = [];
  const tick = Math.ceil(span / 180) * 60;
  for (let time = Math.floor(start / tick + 1) * tick; time <= start + span; time += tick) {
    const x = `${(100 * (time - start)) / span}%`;
    timeAxis.push(
      svg("line", { x1: x, x2: x, y2: "100%" }),
      svg("text", { class: "x", x, y: "100%", dy: 15 }, minute(time)),
    );
  }
  const hoverAreas = Array.from({ length: tooltips }, (_, i) => {
    const part = values.slice((i * values.length) / tooltips, Math.ceil(((i + 1) * values.length) / tooltips));
    const text = part.some((value) => value !== null) ? `peak ${format(peakOf(part))}` : "not recorded";
    const box = { x: `${(100 * i) / tooltips}%`, width: `${100 / tooltips}%`, height: "100%" };
    return svg("rect", box, svg("title", {}, `${localTime(start + (i * span) / tooltips).slice(11)}: ${text}`));
  });
  const summary = `${label} from ${minute(start)} to ${minute(start + span)}, peak ${format(peakOf(values))}`;
  return h(
    "div",
    "chart",
    svg("svg", { role: "img", "aria-label": summary }, valueAxis, timeAxis, plot(values, top), hoverAreas),
  );
}
