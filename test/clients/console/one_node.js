// SPDX-License-Identifier: Apache-2.0

import assert from "node:assert/strict";
import {
  append,
  audit,
  cell,
  click,
  confirm,
  control,
  field,
  fillRelay,
  go,
  largeDomain,
  load,
  login,
  nervix,
  newTab,
  nspl,
  pacedDomain,
  scenario,
  see,
  shop,
  submit,
  submitLogin,
  until,
} from "./browser.js";

const page = await newTab();
const editor = field(page, "NSPL statements");
const panel = page.getByRole("complementary");
const markup = "<img src=x onerror=alert(1)><script>alert(2)</script>";
const purchase = (id, customer = "ann") => `{"id":${id},"customer":${JSON.stringify(customer)},"card":"4111"}`;

await scenario({
  async "a wrong password is rejected, and a code logs in"() {
    await submitLogin(page, "admin", "wrong");
    await page.locator(".notice.bad").waitFor();
    await audit(page);
    await click(page, "Code");
    await field(page, "Login code").fill(JSON.parse(await nervix("console", "--format", "jsonl")).code);
    await page.keyboard.press("Enter");
    await see(page, "No domains yet");
    assert.equal(await page.evaluate(() => document.cookie), "");
  },

  async "the editor runs a program and follows USE"() {
    append("shop.ndjson");
    await go(page, "editor");
    await submit(page, shop("shop") + "START;");
    await see(page, "Statements apply to the domain shop.");
    await submit(page, "LIST DOMAINS");
    await cell(page, "RUNNING");
  },

  async "errors are marked where they are, after multi-byte text"() {
    await editor.fill("-- é😀\nCREATE RELAY r SCHEMA nope UNBRANCHED;");
    await until(
      "the name is underlined",
      async () => (await page.locator(".mark").allTextContents()).join() === "nope",
    );
    await click(page.locator(".problems"), "Line 2");
    assert.equal(await editor.evaluate((e) => e.value.slice(e.selectionStart, e.selectionEnd)), "nope");
    await audit(page);
    await submit(page, "CREATE SCHEMA early (n I64); CREATE nonsense;");
    assert.doesNotMatch(await nspl("USE shop; LIST SCHEMAS"), /early/);
    await submit(page, "CREATE SCHEMA early (n I64); DROP RELAY missing;");
    await see(page, "1 statement completed");
    await see(page.locator(".result").first(), "Failed");
  },

  async "completion works by keyboard"() {
    await editor.fill("-- é😀\nDESCRIBE RELAY pur");
    await page.keyboard.press("Control+Space");
    await page.getByRole("option", { name: "purchases" }).waitFor();
    await page.keyboard.press("Tab");
    assert.equal(await editor.inputValue(), "-- é😀\nDESCRIBE RELAY purchases");
    await page.keyboard.press("Control+Enter");
    await see(page, "relay: purchases");
  },

  async "a password is neither stored nor kept in the history"() {
    await submit(page, "CREATE USER clerk WITH PASSWORD 'hush-hush' RESTRICTED; GRANT ROWS ON DOMAIN shop TO clerk;");
    await see(page, "2 statements completed");
    assert.doesNotMatch(
      await page.evaluate(() => JSON.stringify([{ ...sessionStorage }, { ...localStorage }])),
      /hush/,
    );
    await editor.fill("");
    assert.doesNotMatch(await page.content(), /hush/);
  },

  async "forms offer staged definitions, and a stale report is not committed"() {
    await submit(page, "CREATE SCHEMA customer_key (customer STRING); DROP EMITTER writer;", "Stage");
    await go(page, "create/shop/branch");
    await field(page, "Name").fill("by_customer");
    await field(page, "Search Key schema").fill("key");
    await until("the list is narrowed", async () => (await field(page, "Key schema").locator("option").count()) === 2);
    await field(page, "Key schema").selectOption({ label: "customer_key (staged)" });
    await field(page, "Maximum instances").fill("0");
    const invalid = () => page.locator("main :is(input, select):invalid").evaluateAll((all) => all.map((e) => e.name));
    assert.deepEqual(await invalid(), ["ttl", "limit"]);
    await field(page, "Time to live").fill("1h");
    await field(page, "Maximum instances").fill("100");
    await see(page, "CREATE BRANCH by_customer SCHEMA customer_key TTL 1h MAX INSTANCES 100 EVICT LRU;");
    await click(page, "Stage");
    await see(page, "Staged in the transaction.");

    await go(page, "create/shop/relay");
    assert.deepEqual(await invalid(), ["name", "schema", "keying", "keying"]);
    assert.equal(await field(page, "Capacity").inputValue(), "1");
    await fillRelay(page, "keyed", "purchase", "by_customer (staged)");
    await field(page, "Last by timestamp").check();
    await click(page, "Stage");
    await see(page, "Staged in the transaction.");
    await audit(page);

    await page.getByRole("link", { name: "Review and commit" }).click();
    const [added, removed] = ["added", "removed"].map((change) => page.locator(`.node.${change}`));
    await see(added, "keyed");
    await see(removed, "writer");
    await audit(page);
    await click(page, "Before");
    assert.deepEqual([await added.isVisible(), await removed.isVisible()], [false, true]);
    await click(page, "After");
    assert.deepEqual([await added.isVisible(), await removed.isVisible()], [true, false]);
    await nspl(
      "USE shop; ALTER RELAY receipts SET CAPACITY 2; CREATE EMITTER copy FROM receipts TO FILE '<b>copy' ENCODE JSON",
    );
    // The first request for the new report gets a truncated response.
    await page.route("**/statements", (route) => route.fulfill({ body: "{" }));
    await click(page, "Commit");
    await see(page, "nothing was committed");
    await page.getByRole("button", { name: "Commit", exact: true, disabled: true }).waitFor();
    await page.unrouteAll({ behavior: "wait" });
    await click(page, "Try again");
    assert.doesNotMatch(await nspl("USE shop; LIST RELAYS"), /keyed/);
    await click(page, "Commit");
    await see(page, "Actual effects");
    assert.match(
      await nspl("USE shop; SHOW CREATE RELAY keyed"),
      /BRANCHED BY by_customer\s+CAPACITY 1\s+WITH MATERIALIZED/,
    );
  },

  async "a form keeps its draft when the node rejects it"() {
    await go(page, "create/shop/relay");
    await field(page, "Schema").locator("option:checked", { hasText: "purchase" }).waitFor({ state: "attached" });
    await click(page, "Create");
    await page.locator("main .notice.bad").waitFor();
    assert.equal(await field(page, "Name").inputValue(), "keyed");
  },

  async "every template is valid"() {
    const texts = await page.evaluate(async () =>
      Object.values((await import("./templates.js")).templates).map((t) => t.text),
    );
    await load(
      `CREATE DOMAIN templates; USE templates; BEGIN; ${texts.filter((text) => !/WASM/.test(text)).join("\n")} COMMIT;`,
    );
    await assert.rejects(nspl("USE templates; " + texts.find((text) => /WASM/.test(text))), /RESOURCE modules/);
  },

  async "rows are exact, masked and never markup"() {
    await go(page, "rows/shop/purchases");
    await see(page, "Waiting for rows");
    append("shop.ndjson", purchase("9223372036854775807", markup + "\u001b\u202e"));
    await cell(page, "9223372036854775807");
    await cell(page, markup + "\\u001b\\u202e");
    await cell(page, "<masked>");
    assert.equal(await page.locator("main :is(img, script)").count(), 0);
    await audit(page);
    await go(page, "rows/shop/purchases/state");
    await cell(page, "9223372036854775807");
  },

  async "rows can be filtered and paused, and only the last 1,000 are kept"() {
    await go(page, "rows/shop/purchases");
    await see(page, "Waiting for rows");
    await field(page, "Filter").fill("nope > 1");
    await click(page, "Apply");
    await see(page, "Ended");
    await field(page, "Filter").fill("id > 100");
    await click(page, "Apply");
    await see(page, "Waiting for rows");
    append("shop.ndjson", purchase(7), purchase(101));
    await cell(page, "101");
    assert.equal(await page.getByRole("cell", { name: "7", exact: true }).count(), 0);
    await until("1,000 rows have arrived", async () => {
      append("shop.ndjson", ...Array.from({ length: 400 }, (_, i) => purchase(200 + i)));
      return (await page.locator(".tally").textContent()).includes("last 1,000 kept");
    });
    await click(page, "Pause");
    assert.equal(await page.locator("tbody tr").count(), 1000);
  },

  async "the graph is live, and names what blocks it"() {
    await go(page, "graph/shop");
    await see(page, /^LIVE$/);
    await see(page.locator(".canvas"), "<b>copy");
    await field(page, "Find by name").fill("trim");
    await page.keyboard.press("Enter");
    await see(panel, "CREATE ATTACHED JUNCTION trim");
    await see(panel, "junction: trim");
    await audit(page);
    await page.keyboard.press("Escape");
    await panel.waitFor({ state: "hidden" });
    append("shop.ndjson", `{"id":${JSON.stringify(markup)}}`);
    await page.locator('.node[data-id="ingestor/reader"][data-status=blocked]').waitFor();
    await page.getByRole("link", { name: "Why is it slow?" }).click();
    await see(panel, "Ingestor reader is blocked.");
    await audit(page);
  },

  // kafka.js has real lag, watermarks and bottlenecks. No real row error quotes a payload.
  async "markup in a diagnosis stays text, and failed rows do not count as output"() {
    await page.route("**/traffic", async (route) => {
      const json = await (await route.fetch()).json();
      Object.assign(json.nodes["junction/trim"], { watermark: { time: null, held_by: "<i>x" }, errors: [markup] });
      // Two of the emitter's rows a second fail, and go to an error relay.
      Object.assign(json.nodes["emitter/copy"], { in: { rate: 79, total: 79 }, written: { rate: 77, total: 77 } });
      json.edges["emitter/copy>relay/purchases"] = { rate: 2, total: 2 };
      await route.fulfill({ json });
    });
    await see(panel, "Held by <i>x");
    await see(panel, markup);
    await see(page.locator(".tile", { hasText: "Rows out" }), "77/s");
    await page.unrouteAll({ behavior: "wait" });
  },

  async "a statement whose reply is lost takes effect once"() {
    await go(page, "editor/shop");
    await page.evaluate(() => {
      const { send } = WebSocket.prototype;
      WebSocket.prototype.send = function (frame) {
        send.call(this, frame);
        if (!frame.includes('"statements"')) return;
        WebSocket.prototype.send = send;
        this.close();
      };
    });
    await submit(page, "CREATE SCHEMA once (n I64)");
    await see(page, "1 statement completed");
    assert.match(await nspl("USE shop; LIST SCHEMAS"), /once/);
  },

  async "a graph that is too large shows the neighborhood of a node"() {
    await load(largeDomain("large", 40, 20));
    await go(page, "graph/large/relay/r39_19");
    await see(page, /Too large to draw whole.*around r39_19/);
    await page.locator('.node.selected[data-id="relay/r39_19"]').waitFor();
    await go(page, "graph/large/relay/r0_19");
    await page.locator('.node.selected[data-id="relay/r0_19"]').waitFor();
  },

  async "bad links are explained"() {
    await go(page, "%E0%A4%A");
    await see(page, "There is no such page");
    await go(page, "graph/" + encodeURIComponent(markup));
    await page.locator("main .notice.bad").waitFor();
    await go(page, "graph/shop/relay/" + encodeURIComponent("<img src=x>"));
    await see(panel, "There is no relay <img src=x>");
  },

  async "a resource is uploaded"() {
    await go(page, "resources/templates");
    await click(page, "New resource");
    await field(page, "Name").fill("tables");
    await field(page, "Files").setInputFiles({ name: "a.csv", mimeType: "text/csv", buffer: Buffer.from("id\n1\n") });
    await confirm(page, "Upload");
    await cell(page, "5B");
    await audit(page);
  },

  async "revoking ROWS ends the rows, and a new password ends the login but keeps the drafts"() {
    const clerk = await newTab();
    await login(clerk, "clerk", "hush-hush");
    await go(clerk, "rows/shop/keyed");
    await see(clerk, "Waiting for rows");
    await go(page, "cluster");
    await click(page, "Privileges of clerk");
    await field(page, "Change").selectOption("REVOKE");
    await field(page, "Privilege").selectOption("ROWS");
    await field(page.getByRole("dialog"), "Domain").selectOption("shop");
    await confirm(page, "Apply");
    await audit(page);
    await see(clerk, "The subscription has ended.");
    await go(clerk, "rows/shop/purchases/state");
    await see(clerk.locator(".notice.bad"), "ROWS");

    await nspl("GRANT WRITE ON DOMAIN shop TO clerk");
    await go(clerk, "editor/shop");
    await submit(clerk, "CREATE SCHEMA unsaved (n I64)", "Stage");
    await field(clerk, "NSPL statements").fill("-- my draft");
    await click(page, "Password of clerk");
    await field(page, "Password").fill('it\'s \\ "new"');
    await confirm(page, "Change");
    await see(clerk, "Your login has ended.");
    await until("the transaction has ended", async () => /REVERTED/.test(await nspl("SHOW TRANSACTIONS")));
    await login(clerk, "clerk", 'it\'s \\ "new"');
    await click(clerk, "Copy its statements to the editor");
    assert.equal(await field(clerk, "NSPL statements").inputValue(), "-- my draft\n\nCREATE SCHEMA unsaved (n I64);");
    await click(clerk, "Log out");
    await field(clerk, "Login code").waitFor();
    await clerk.close();
  },

  async "the clock follows its mapping, also after a restart"() {
    await nspl(pacedDomain);
    await go(page, "clock/replay");
    await see(page, "3600×");
    const time = () => page.locator("time").getAttribute("datetime");
    const before = await time();
    assert.match(before, /^2001-/);
    await audit(page);
    await control("kill n1");
    await see(page, "OFFLINE");
    await see(page, "Interrupted");
    await control("restart n1");
    await login(page);
    await see(page, /^Paced$/);
    await see(page.locator(".tile", { hasText: "Generation" }), /^1$/);
    assert.ok((await time()) > before && (await time()) < "2003");
    await go(page, "graph/replay");
    await click(page, "Stop");
    await confirm(page, "Stop");
    await go(page, "clock/replay");
    await see(page, "A stopped domain has no time.");
    await go(page, "domains");
    await audit(page);
  },

  async "the Start button keeps materialized entries"() {
    append("kept.ndjson", purchase(7, "eve"));
    await nspl(shop("kept") + "START;");
    const entries = () => nspl("USE kept; SHOW RELAY purchases MATERIALIZED STATE");
    await until("the entry is stored", async () => (await entries()).includes("eve"));
    await nspl("USE kept; STOP");
    await go(page, "graph/kept");
    await click(page, "Start");
    await confirm(page, "Start");
    assert.match(await nspl("LIST DOMAINS"), /kept.*RUNNING/);
    assert.match(await entries(), /eve/);
  },
});
