// SPDX-License-Identifier: Apache-2.0

import assert from "node:assert/strict";
import {
  append,
  audit,
  click,
  control,
  field,
  go,
  login,
  newTab,
  nspl,
  scenario,
  see,
  setup,
  until,
} from "./browser.js";

const page = await newTab();
const row = (name, text) =>
  page.getByRole("group", { name, exact: true }).getByRole("row").filter({ hasText: text }).first();
const chart = (name) => page.getByRole("img", { name });
const { token } = await (
  await page.request.post(setup.url + "api/v1/login", { data: { user: "admin", password: setup.password } })
).json();
await page.context().clearCookies();
const get = async (path) =>
  (await fetch(`${setup.url}api/v1/${path}`, { headers: { Authorization: `Bearer ${token}` } })).json();
const canFailOver = /\bn4\b/.test(await nspl("SHOW CLUSTER STATUS"));

/** Checks that the page has no generated name, and saves a picture if NERVIX_SCREENSHOTS is set. */
async function inspect(name) {
  assert.doesNotMatch(await page.locator(".page").innerText(), /(totals|sales)__/);
  if (process.env.NERVIX_SCREENSHOTS)
    await page.screenshot({ path: `${process.env.NERVIX_SCREENSHOTS}/history-${name}.png` });
}

await scenario({
  async "rows pass before anyone looks"() {
    append("sales.ndjson");
    append("prices.ndjson");
    if (canFailOver) await nspl("CORDON NODE n1; CORDON NODE n3; CORDON NODE n4"); // so that n2 owns the domains
    await nspl(`CREATE DOMAIN shop; USE shop;
      CREATE TABLE sales (n BIGINT) FROM FILE 'sales.ndjson' FOLLOW DECODE JSON;
      CREATE VIEW totals AS SELECT n, COUNT(*) AS total FROM sales GROUP BY n;
      CREATE EMITTER writer FROM totals TO FILE 'totals.ndjson' ENCODE JSON; START;
      CREATE DOMAIN stuck; USE stuck;
      CREATE TABLE sales (n BIGINT) FROM FILE 'sales.ndjson' FOLLOW DECODE JSON;
      CREATE EMITTER unread FROM sales TO CLIENT SCHEMA sales; START;
      CREATE DOMAIN ticker; USE ticker; CREATE SCHEMA s (n I64);
      CREATE RELAY prices SCHEMA s UNBRANCHED WITH MATERIALIZED STATE LAST BY TIMESTAMP;
      CREATE RELAY quotes SCHEMA s UNBRANCHED;
      CREATE INGESTOR reader FROM FILE 'prices.ndjson' FOLLOW DECODE JSON TO prices;
      CREATE GENERATOR hourly USING MATERIALIZED STATE prices EACH 1h TO quotes SET n = 1; START`);
    if (canFailOver) await nspl("UNCORDON NODE n1; UNCORDON NODE n3; UNCORDON NODE n4");
    // The blocked emitter takes only one batch, and rows before a node's first sample have no rate.
    for (const node of ["n1", "n2"]) {
      await until(`${node} is sampled`, async () => (await get(`nodes/${node}/history`)).series.memory.some(Boolean));
    }
    await until("the rows are recorded", async () => {
      append("sales.ndjson", '{"n":1}');
      const [shop, stuck] = [await get("domains/shop/history"), await get("domains/stuck/history")];
      return shop.series.rows_out.some(Boolean) && stuck.series.rows_in.some(Boolean);
    });
    await control("await-replicas");
    await login(page);
  },

  async "a blocked sink has written nothing"() {
    await go(page, "graph/stuck/emitter/unread");
    await see(page.locator(".page-head"), "Blocked");
    await chart(/^In per second .* peak (?!0$)/).waitFor();
    await chart(/^Rows out per second .* peak 0$/).waitFor();
    await see(page.getByRole("complementary").locator(".tile", { hasText: "Written" }), /^0 rows/);
    await inspect("blocked");
  },

  async "a generator without entries is not healthy"() {
    await go(page, "domains");
    await see(page.locator(".domain", { hasText: "ticker" }), "Starved");
    await see(page.locator(".domain", { hasText: "shop" }), "Healthy");
    await chart(/^Rows in/)
      .first()
      .waitFor();
    await inspect("domains");
    await go(page, "graph/ticker/diagnosis");
    await see(page, "GENERATOR hourly: materialized relay prices has no entries");
    await see(row("Operators and relays", "hourly"), "Starved");
    await inspect("starved");
    append("prices.ndjson", '{"n":1}');
    await see(page.locator(".page-head"), "Healthy");
  },

  async "each node shows CPU, memory and disk"() {
    await go(page, "cluster");
    await row("Nodes", /^n2.* of \d+ cores[\d.]+ [MG]B of .*B of /).waitFor();
    await see(page, ", 1 worker");
    await click(page, "Resources of n1");
    await see(page, "Resources of n1");
    await chart(/^Memory .* peak [\d.]+ [MG]B$/).waitFor();
    await see(row("Placement", "totals"), /^totals$/);
    await inspect("cluster");
  },

  async "one list has failures, failovers, restarts and changes"() {
    await go(page, "events");
    if (canFailOver) {
      await control("kill n2");
      await row("Events", /Failovershopfailed over from n2/).waitFor();
      await row("Events", /FailureNode n2does not respond/).waitFor();
      await control("restart n2");
      await row("Events", /RestartNode n2/).waitFor();
    }
    await row("Events", /Failurestuck emitter unreadno consumer/).waitFor();
    await row("Events", /Changeshop.*created VIEW totals/).waitFor();
    await inspect("events");
    await field(page, "Kind").selectOption("failure");
    assert.equal(await row("Events", "created").count(), 0);
    await audit(page);
  },

  async "the charts of a view have axes, and outlast its node"() {
    await go(page, "graph/shop/view/totals");
    const out = chart(/^Out per second .* peak (?!0$)/);
    const [from, to] = (await out.getAttribute("aria-label")).match(/\d\d:\d\d/g);
    assert.equal(from.slice(3), to.slice(3));
    assert.match((await out.locator("text").allTextContents()).join(" "), /^0 [\d.]+ [\d.]+( \d\d:\d\d){3}$/);
    await click(page, "5 min");
    await chart(`Rows in per second from ${from}`).waitFor({ state: "detached" });
    await inspect("view");
  },

  async "a restarted voter has the events that it missed"() {
    if (!canFailOver) return;
    let other;
    await until("n2 has a console", async () => {
      other = (await get("me")).consoles.find(({ node }) => node === "n2");
      return other;
    });
    const headers = { Authorization: "Basic " + btoa("admin:" + setup.password) };
    assert.match(await (await fetch(new URL("/api/v1/events", other.url), { headers })).text(), /failed over from n2/);
  },
});
