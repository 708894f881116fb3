// Every view in light and dark: accessibility, width on a phone, and optionally screenshots.
import assert from "node:assert/strict";
import axe from "axe-core";
import { apply, call, list } from "./broker.js";
import { scenario, Tab } from "./tab.js";

const folder = process.env.SCREENSHOTS;
const desktop = { width: 1440, height: 900 };
const phone = { width: 390, height: 844 };

/** addFleet creates a device with a credential, a document and a job, unless it exists. */
async function addFleet() {
  if (await call("device", { name: "boiler" })) return;
  await call("device", { name: "boiler" }, { attributes: { site: "north" }, credential: { from: "keys" } });
  await call("document", { device: "boiler" }, { desired: { celsius: 60 }, reported: { celsius: 58.5 } });
  await call("job", { name: "calibrate" }, { devices: ["boiler"], document: { operation: "calibrate" } });
}

/** views has the steps that bring each view into a typical state. */
const views = {
  overview: (tab) => tab.go("overview", { seconds: 120 }),
  queues: (tab) => tab.go("queues"),
  queue: (tab) => tab.go("queue", { vhost: "/", name: "orders.billing" }),
  async dialog(tab) {
    await tab.go("queue", { vhost: "/", name: "orders.audit" });
    await tab.begin("Get messages");
    await tab.submit();
    await tab.dialog.locator("pre").waitFor();
  },
  exchanges: (tab) => tab.go("exchanges"),
  exchange: (tab) => tab.go("exchange", { vhost: "/", name: "orders" }),
  async routes(tab) {
    await tab.go("routes");
    await tab.fill({ Exchange: "orders", "Routing key": "order.created.eu" });
    await tab.button("Test").click();
    await tab.see("Reaches 2 queues");
  },
  links: (tab) => tab.go("links"),
  rules: (tab) => tab.go("rules"),
  traces: (tab) => tab.go("traces"),
  connections: (tab) => tab.go("connections"),
  connection: async (tab) =>
    tab.go("connection", { id: (await list("connections")).find((c) => c.name === "warehouse").id }),
  channels: (tab) => tab.go("channels"),
  sessions: (tab) => tab.go("sessions"),
  session: (tab) => tab.go("session", { vhost: "/", name: "dashboard" }),
  retained: (tab) => tab.go("retained"),
  async live(tab) {
    await tab.go("live");
    await tab.fill({ "Topic filter": "plant/#" });
    await tab.button("Start").click();
    await tab.row("plant/").nth(3).waitFor();
    await tab.button("Stop").click();
  },
  devices: (tab) => tab.go("devices"),
  async device(tab) {
    await addFleet();
    await tab.go("device", { vhost: "/", name: "boiler" });
  },
  jobs: (tab) => tab.go("jobs"),
  async job(tab) {
    await addFleet();
    await tab.go("job", { vhost: "/", name: "calibrate" });
  },
  history: (tab) => tab.go("history"),
  async series(tab) {
    const points = Array.from({ length: 200 }, (_, i) => ({
      time: new Date(Date.now() - i * 400_000).toISOString(),
      value: (8 * Math.sin(i / 30) + (i % 3)).toFixed(1),
    }));
    await call("series/points", { name: "yard/celsius" }, { points });
    await tab.go("series", { vhost: "/", name: "yard/celsius" });
    await tab.see("Average");
  },
  users: (tab) => tab.go("users"),
  user: (tab) => tab.go("user", { name: "viewer" }),
  async access(tab) {
    await tab.go("access");
    await tab.fill({ User: "admin", "Topic or key": "plant/1/temperature" });
    await tab.button("Check").click();
    await tab.see("Allowed.");
  },
  roles: (tab) => tab.go("roles"),
  bans: (tab) => tab.go("bans"),
  "login-sources": (tab) => tab.go("login-sources"),
  "topic-policies": (tab) => tab.go("topic-policies"),
  policies: (tab) => tab.go("policies"),
  vhosts: (tab) => tab.go("vhosts"),
  definitions: (tab) => tab.go("definitions"),
};

/** inspect returns the serious findings in the current view. */
async function inspect({ page }, name) {
  const findings = [];
  if (!(await page.evaluate(() => "axe" in window))) await page.evaluate(axe.source);
  for (const colorScheme of ["light", "dark"]) {
    await page.emulateMedia({ colorScheme });
    const options = {
      resultTypes: ["violations"],
      ...(colorScheme === "dark" && { runOnly: ["color-contrast", "link-in-text-block"] }),
    }; // only colours differ
    const violations = await page.evaluate(async (options) => (await window.axe.run(options)).violations, options);
    for (const { id, impact, nodes } of violations) {
      if (impact === "serious" || impact === "critical")
        findings.push(`${name}, ${colorScheme}: ${id} at ${nodes[0].html}`);
    }
    await photograph(page, `${name}-${colorScheme}-${desktop.width}`);
  }
  await page.setViewportSize(phone);
  await page.evaluate(() => new Promise((resolve) => requestAnimationFrame(() => requestAnimationFrame(resolve))));
  if (await page.evaluate(() => document.documentElement.scrollWidth > innerWidth))
    findings.push(`${name}: wider than a phone`);
  for (const colorScheme of folder ? ["dark", "light"] : []) {
    await page.emulateMedia({ colorScheme });
    await photograph(page, `${name}-${colorScheme}-${phone.width}`);
  }
  await page.setViewportSize(desktop);
  return findings;
}

async function photograph(page, name) {
  if (folder) await page.screenshot({ path: `${folder}/${name}.png`, fullPage: true, caret: "initial" });
}

scenario("every view is accessible", async () => {
  const tab = await Tab.open(process.env.BROKER);
  await tab.button("Log in").waitFor();
  const findings = await inspect(tab, "login");
  await tab.logIn("admin");
  await tab.see("No alarms");
  const inspected = Object.entries(views).slice(0, process.env.SHORT ? 2 : undefined);
  // The overview is last, when its charts have the most samples.
  for (const [name, show] of inspected.reverse()) {
    await show(tab);
    findings.push(...(await inspect(tab, name)));
  }
  assert.deepEqual(findings, []);
});

scenario("long names keep their rows flat, and a queue shows its warnings", async (tab) => {
  const name = `long.${"a name with many words.".repeat(9)}`;
  const objects = [
    { kind: "Queue", spec: { durable: true, arguments: { "x-mine": 1000, note: "n".repeat(3000) } } },
    { kind: "Role", spec: { users: [name], topics: [{ filter: `${name}/#`, publish: true }] } },
    { kind: "TopicPolicy", spec: { filter: `${name}/#`, maxQoS: 1 } },
  ].map((o) => ({ ...o, vhost: "/", name }));
  await apply(objects);
  const findings = [];
  for (const [view, highest] of Object.entries({ queues: 40, roles: 80, "topic-policies": 40 })) {
    await tab.go(view);
    const { height } = await tab.row("long.").boundingBox();
    assert.ok(height <= highest, `a row of ${view} is ${height} pixels high`);
    const hidden = await tab.main.locator(".scroll").evaluate((table) => table.scrollWidth - table.clientWidth);
    assert.equal(hidden, 0, `the table of ${view} is too wide`);
    if (!process.env.SHORT) findings.push(...(await inspect(tab, `long-${view}`)));
  }
  await tab.go("queue", { vhost: "/", name });
  await tab.see("x-mine has no effect");
  if (!process.env.SHORT) findings.push(...(await inspect(tab, "long-queue")));
  await apply(objects.map((o) => ({ ...o, delete: "Always" })));
  assert.deepEqual(findings, []);
});
