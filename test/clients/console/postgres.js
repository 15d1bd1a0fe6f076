// SPDX-License-Identifier: Apache-2.0

// Inspects a table that follows a real server. TestSnapshotProgress defines it.

import { go, login, newTab, scenario, see } from "./browser.js";

const page = await newTab();

await scenario({
  async "a table shows its snapshot and the log that its slot retains"() {
    await login(page);
    await go(page, "graph/shop/table/stock");
    const description = page.getByRole("group", { name: "DESCRIBE" });
    await see(description, "snapshot: complete");
    await see(description, "snapshot rows: 7");
    await see(description, /retained log bytes: \d/);
  },
});
