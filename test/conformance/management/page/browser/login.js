import assert from "node:assert/strict";
import { scenario, Tab } from "./tab.js";

scenario("login returns to its view, and the first view is small", async (_, t) => {
  const tab = await Tab.open(process.env.BROKER);
  await tab.logIn("admin", "wrong");
  await tab.page.getByRole("alert").waitFor();
  await tab.logIn("admin");
  await tab.see("No alarms");

  await tab.page.reload();
  const drawn = await tab.page.waitForFunction(
    () => document.querySelector("canvas") && document.querySelector(".stats") && performance.now(),
  );
  const size = await tab.page.evaluate(() =>
    performance.getEntries().reduce((sum, entry) => sum + (entry.encodedBodySize ?? 0), 0),
  );
  t.diagnostic(`first view: ${size} bytes, drawn after a reload within ${Math.round(await drawn.jsonValue())} ms`);
  assert.ok(size > 10_000 && size <= 300_000, `the first view has ${size} bytes`);

  await tab.go("queue", { vhost: "/", name: "orders.audit" });
  await tab.page.evaluate(() =>
    fetch("v1/login", { method: "DELETE" }).then(() => document.dispatchEvent(new Event("visibilitychange"))),
  );
  await tab.see("Your login has ended");
  await tab.logIn("admin");
  await tab.page.getByRole("heading", { name: "orders.audit" }).waitFor();

  await tab.button("Log out", tab.page).click();
  await tab.button("Log in").waitFor();
  assert.equal(await tab.page.evaluate(async () => (await fetch("v1/login")).status), 401);
  await tab.page.close();
});

scenario("tags and permissions hide actions", async () => {
  const tab = await Tab.open(`${process.env.PROXY}ui`, "#/users");
  await tab.logIn("viewer");
  await tab.row("viewer").waitFor();
  assert.equal(await tab.button("New user").count(), 0);
  assert.equal(await tab.page.getByRole("link", { name: /Definitions|Policies|Access check/ }).count(), 0);
  await tab.go("queue", { vhost: "/", name: "orders.audit" });
  assert.deepEqual(await tab.main.locator(".heading button").allTextContents(), ["Get messages", "Purge"]);
  await tab.page.close();
});

scenario("the theme and the menu of a phone", async (tab) => {
  await tab.page.getByLabel("Theme").selectOption("dark");
  assert.equal(await tab.page.evaluate(() => getComputedStyle(document.documentElement).colorScheme), "dark");
  await tab.page.getByLabel("Theme").selectOption("system");
  await tab.page.setViewportSize({ width: 390, height: 844 });
  await tab.button("Menu", tab.page).click();
  await tab.page.getByRole("link", { name: "Exchanges" }).click();
  await tab.row("notifications").waitFor();
  await tab.page.setViewportSize({ width: 1440, height: 900 });
});
