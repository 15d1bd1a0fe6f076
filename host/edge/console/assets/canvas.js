// SPDX-License-Identifier: Apache-2.0

// Draws a graph that the node has laid out, with panning and zooming.

import { isRelay } from "./diagnosis.js";
import { h, patch, svg } from "./dom.js";
import { amount, visible, words } from "./text.js";
import { iconButton } from "./widgets.js";

const margin = 24;
/** Below this scale names cannot be read, so a new graph is cropped instead of shrunk further. */
const readableScale = 0.66;
const ruler = /** @type {CanvasRenderingContext2D} */ (document.createElement("canvas").getContext("2d"));

let fontFamily = "";

/**
 * Shortens text to a width in pixels.
 * @param {string} text
 * @param {number} size of the font, in pixels
 * @param {number} width
 */
function clip(text, size, width) {
  const characters = Array.from(visible(text));
  let shown = characters.join("");
  if (characters.length * size <= width) return shown; // measuring is slow
  fontFamily ||= getComputedStyle(document.body).fontFamily;
  ruler.font = `${size > 13 ? 600 : 400} ${size}px ${fontFamily}`;
  for (let n = Math.min(characters.length, 40); n > 0 && ruler.measureText(shown).width > width; n--) {
    shown = characters.slice(0, n).join("") + "…";
  }
  return shown;
}

export class Canvas {
  /** @type {Graph | undefined} */
  #graph;
  /** @type {Map<string, {group: SVGElement, live: SVGElement, node: GraphNode}>} */
  #nodes = new Map();
  /** @type {Map<string, {group: SVGElement, label: SVGElement}>} */
  #edges = new Map();
  #view = { x: 0, y: 0, scale: 1 };
  /** Whether the user has panned or zoomed. Until then the graph is fitted to every new size. */
  #moved = false;
  #selected = "";
  #blocker = "";
  #layer = svg("g");
  #surface = svg(
    "svg",
    { class: "surface", tabindex: 0, role: "group", "aria-label": "Graph. Arrow keys pan." },
    this.#layer,
  );
  #href;

  element = h(
    "div",
    "canvas",
    this.#surface,
    h(
      "div",
      "zoom",
      iconButton("create", "Zoom in", () => this.#zoom(1.25)),
      iconButton("minus", "Zoom out", () => this.#zoom(0.8)),
      iconButton("fit", "Fit graph", () => this.#fit(0)),
    ),
  );

  /**
   * @param {AbortSignal} signal
   * @param {(id: string) => string} [href] returns the link of a node
   */
  constructor(signal, href) {
    this.#href = href;
    const resized = new ResizeObserver(() => this.#place());
    resized.observe(this.element);
    signal.addEventListener("abort", () => resized.disconnect());
    this.#listen();
  }

  #listen() {
    const surface = this.#surface;
    let dragged = 0;
    surface.addEventListener("pointerdown", () => (dragged = 0));
    surface.addEventListener("pointermove", (event) => {
      if (event.buttons !== 1) return;
      // Capturing at once would take the click away from the node under the pointer.
      dragged += Math.abs(event.movementX) + Math.abs(event.movementY);
      if (dragged < 4) return;
      surface.setPointerCapture(event.pointerId);
      this.#pan(event.movementX, event.movementY);
    });
    surface.addEventListener("dragstart", (event) => event.preventDefault());
    surface.addEventListener(
      "wheel",
      (event) => {
        if (!event.ctrlKey && !event.metaKey) return; // the wheel alone scrolls the page
        event.preventDefault();
        const { left, top } = surface.getBoundingClientRect();
        this.#zoom(
          Math.exp(-Math.max(-25, Math.min(25, event.deltaY)) / 125),
          event.clientX - left,
          event.clientY - top,
        );
      },
      { passive: false },
    );
    /** @type {Record<string, () => void>} */
    const keys = {
      ArrowLeft: () => this.#pan(60, 0),
      ArrowRight: () => this.#pan(-60, 0),
      ArrowUp: () => this.#pan(0, 60),
      ArrowDown: () => this.#pan(0, -60),
      "+": () => this.#zoom(1.25),
      "-": () => this.#zoom(0.8),
      0: () => this.#fit(0),
    };
    this.element.addEventListener("keydown", (event) => {
      if (!keys[event.key] || event.ctrlKey || event.metaKey || event.altKey) return;
      event.preventDefault();
      keys[event.key]();
    });
    this.element.addEventListener("focusin", ({ target }) => {
      if (target instanceof SVGElement && target.matches(":focus-visible")) this.#reveal(target.dataset.id ?? "");
    });
  }

  /** @param {Graph} graph */
  draw(graph) {
    this.#graph = graph;
    this.#edges = new Map(
      graph.edges.map((edge) => {
        const [start, { x, y }] = [edge.points[0], edge.points[edge.points.length - 1]];
        // The label goes on the outer side of the bend next to it.
        const below = edge.label.y > Math.min(start.y, y) + 12;
        const label = svg("text", { x: edge.label.x, y: edge.label.y + (below ? 18 : -8) });
        const line = svg("path", { d: edge.path });
        const head = svg("path", { class: "head", d: `M${x} ${y}l-8 -4.5v9z` });
        return [edge.id, { group: svg("g", `edge ${edge.kind} ${edge.change ?? ""}`, line, head, label), label }];
      }),
    );
    const leftToRight = graph.nodes.toSorted((a, b) => a.x - b.x || a.y - b.y); // the order of the Tab key
    this.#nodes = new Map(leftToRight.map((node) => [node.id, this.#drawNode(node)]));
    this.#layer.replaceChildren(...[...this.#edges.values(), ...this.#nodes.values()].map(({ group }) => group));
    this.element.style.setProperty("--graph-height", `${graph.height + 110}px`);
    this.select(this.#selected);
  }

  /** @param {GraphNode} node */
  #drawNode(node) {
    const { id, name, width, height } = node;
    const kind = words(node.kind);
    const relay = isRelay(id);
    const live = svg("g");
    const about = [
      `${kind} ${name}`,
      node.change,
      node.detail,
      node.branch && `branched by ${node.branch}`,
      node.materialized && "materialized",
    ]
      .filter(Boolean)
      .join(", ");
    const role = relay
      ? "relay"
      : /^(ingestor|generator|table)\//.test(id)
        ? "source"
        : id.startsWith("emitter/")
          ? "sink"
          : "";
    const group = svg(
      this.#href ? "a" : "g",
      {
        class: `node ${role} ${node.part_of ? "part" : ""} ${node.change ?? ""}`,
        href: this.#href?.(id),
        "data-id": id,
        transform: `translate(${node.x} ${node.y})`,
      },
      svg("title", {}, about),
      node.materialized && svg("rect", { class: "box", x: 5, y: 5, width: width - 10, height, rx: relay ? 20 : 10 }),
      svg("rect", { class: "box", width, height, rx: relay ? height / 2 : 10 }),
      relay
        ? svg("text", { class: "name", x: width / 2, y: height / 2 + (this.#href ? 0 : 5) }, clip(name, 15, width - 22))
        : [
            svg("text", { class: "kind", x: 14, y: 21 }, kind),
            svg("text", { class: "name", x: 14, y: 42 }, clip(name, 17, width - 26)),
            svg(
              "text",
              { class: "detail", x: 14, y: 60 },
              clip(node.detail || (node.branch ? `branch ${node.branch}` : ""), 12.5, width - 26),
            ),
          ],
      live,
    );
    return { group, live, node };
  }

  /**
   * Shows rates, queue levels and statuses. The view moves only to reveal the first blocker.
   * @param {Traffic} traffic
   */
  observe(traffic) {
    const blocking = new Map(
      traffic.blockers.map((b) => [b.node, b.cause === "backpressure" ? "bottleneck" : "blocked"]),
    );
    for (const [id, { group, live, node }] of this.#nodes) {
      const { status = "unknown", buffered = 0, capacity = 0 } = traffic.nodes[id] ?? {};
      const shown = blocking.get(id) ?? status;
      if (group.dataset.status !== shown) group.dataset.status = shown;
      const bar = { x: 24, y: node.height - 15, height: 5, rx: 2.5 };
      const level = capacity && Math.min(1, buffered / capacity);
      patch(
        live,
        isRelay(id)
          ? [
              svg("rect", { class: "track", ...bar, width: node.width - 48 }),
              svg("rect", { class: level === 1 ? "level full" : "level", ...bar, width: (node.width - 48) * level }),
            ]
          : svg("circle", { class: "light", cx: node.width - 14, cy: 16, r: 4.5 }),
      );
    }
    for (const [id, { group, label }] of this.#edges) {
      const rate = traffic.edges[id]?.rate ?? 0;
      group.classList.toggle("flowing", rate >= 0.01);
      patch(label, rate >= 0.01 && amount(rate) + "/s");
    }
    if (!this.#blocker && traffic.blockers[0]) {
      this.#blocker = traffic.blockers[0].node;
      this.#place();
    }
  }

  /**
   * Marks a node and scrolls it into view. An empty ID marks none.
   * @param {string} id
   */
  select(id) {
    this.#selected = id;
    for (const [other, { group }] of this.#nodes) group.classList.toggle("selected", other === id);
    this.#place();
  }

  /** Moves the keyboard focus to the selected node, or else to the graph. */
  focus() {
    (this.#nodes.get(this.#selected)?.group ?? this.#surface).focus({ preventScroll: true });
  }

  /**
   * Dims the nodes whose name does not contain text.
   * @param {string} text
   */
  filter(text) {
    for (const { group, node } of this.#nodes.values()) group.classList.toggle("dim", !node.name.includes(text));
  }

  #place() {
    if (!this.#moved) {
      this.#fit(readableScale);
      // If the graph is cropped, show what matters most: a blocker, a change, or else its start.
      const nodes = [...this.#nodes.values()].map(({ node }) => node);
      this.#reveal(this.#blocker || (nodes.find((node) => node.change) ?? nodes[0])?.id);
    }
    this.#reveal(this.#selected);
  }

  /** @param {number} smallest the lower bound of the scale */
  #fit(smallest) {
    const { clientWidth, clientHeight } = this.element;
    if (!this.#graph || clientWidth === 0) return;
    const { width, height } = this.#graph;
    const scale = Math.max(
      smallest,
      Math.min(1.1, (clientWidth - 2 * margin) / width, (clientHeight - 2 * margin) / height),
    );
    const [x, y] = [clientWidth - width * scale, clientHeight - height * scale].map((spare) =>
      Math.max(margin, spare / 2),
    );
    this.#moved = smallest === 0;
    this.#show({ x, y, scale });
  }

  /** @param {string} id */
  #reveal(id) {
    const node = this.#nodes.get(id)?.node;
    if (!node) return;
    const { x, y, scale } = this.#view;
    /** @type {(offset: number, start: number, size: number, room: number) => number} */
    const within = (offset, start, size, room) =>
      Math.max(margin - start * scale, Math.min(offset, room - margin - (start + size) * scale));
    this.#show({
      x: within(x, node.x, node.width, this.element.clientWidth),
      y: within(y, node.y, node.height, this.element.clientHeight),
      scale,
    });
  }

  /** @type {(dx: number, dy: number) => void} */
  #pan(dx, dy) {
    this.#moved = true;
    this.#show({ ...this.#view, x: this.#view.x + dx, y: this.#view.y + dy });
  }

  /**
   * Scales the view around the point (cx, cy).
   * @param {number} factor
   */
  #zoom(factor, cx = this.element.clientWidth / 2, cy = this.element.clientHeight / 2) {
    const { x, y, scale: old } = this.#view;
    const scale = Math.max(Math.min(old, 0.05), Math.min(2.5, old * factor));
    this.#moved = true;
    this.#show({ x: cx - ((cx - x) * scale) / old, y: cy - ((cy - y) * scale) / old, scale });
  }

  /** @param {{x: number, y: number, scale: number}} view */
  #show(view) {
    this.#view = view;
    this.#layer.setAttribute("transform", `translate(${view.x} ${view.y}) scale(${view.scale})`);
  }
}
