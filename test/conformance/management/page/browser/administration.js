import assert from "node:assert/strict";
import { readFile } from "node:fs/promises";
import { apply, object, queue } from "./broker.js";
import { scenario } from "./tab.js";

scenario("a user: create, permit, check, edit and delete", async (tab) => {
  const name = "o'hara/<u>";
  await tab.go("users");
  await tab.act("New user", { Name: name, Password: "another secret", "management:": true });
  await tab.act("Add permission", { Write: "^jobs$" });
  await tab.act("Edit", { Read: "^logs" }, tab.row("^jobs$"));
  assert.deepEqual((await object("Permission", name)).spec, { configure: ".*", write: "^jobs$", read: "^logs" });

  await tab.fill({ Action: ["write"], "Queue or exchange": "jobs" });
  await tab.button("Check").click();
  await tab.see("Allowed.");
  await tab.fill({ "Queue or exchange": "orders" });
  await tab.button("Check").click();
  await tab.see("Refused.");

  await tab.act("Delete", {}, tab.row("^jobs$"));
  assert.equal(await object("Permission", name), undefined);
  const heading = tab.main.locator(".heading");
  await tab.act("Edit", { "monitoring:": true }, heading);
  assert.deepEqual((await object("User", name)).spec.tags, ["management", "monitoring"]);
  await tab.act("Delete", {}, heading);
  assert.equal(await object("User", name), undefined);
});

scenario("a role: create, edit and delete", async (tab) => {
  await tab.go("roles");
  const topics = [{ filter: "plant/secret", subscribe: true, deny: true }];
  await tab.act("New role", { Name: "pumps", Users: '["pump-*"]', "Topic rules": JSON.stringify(topics) });
  await tab.see("deny subscribe");
  await tab.act("Edit", { Read: "^jobs$" }, tab.row("pump-*"));
  assert.deepEqual((await object("Role", "pumps")).spec, { users: ["pump-*"], read: "^jobs$", topics });
  await tab.act("Delete", {}, tab.row("pump-*"));
  assert.equal(await object("Role", "pumps"), undefined);
});

scenario("a ban: create and lift", async (tab) => {
  await tab.go("bans");
  await tab.act("New ban", { "Client ID": "<b>pump", Network: "192.0.2.7/24", Reason: "<i>floods", Minutes: "90" });
  await tab.see("in 1 h");
  const name = "client=<b>pump,network=192.0.2.0/24";
  assert.equal((await object("Ban", name)).spec.reason, "<i>floods");
  await tab.act("Lift", {}, tab.row("<i>floods"));
  assert.equal(await object("Ban", name), undefined);
});

scenario("a topic policy: create, edit and delete", async (tab) => {
  await tab.go("topic-policies");
  await tab.act("New topic policy", { Name: "small", Filter: "lab/#", Settings: '{"maxPayloadBytes": 64}' });
  await tab.act("Edit", { Priority: "3" }, tab.row("lab/#"));
  assert.deepEqual((await object("TopicPolicy", "small")).spec, { priority: 3, filter: "lab/#", maxPayloadBytes: 64 });
  await tab.act("Delete", {}, tab.row("lab/#"));
  assert.equal(await object("TopicPolicy", "small"), undefined);
});

scenario("a link: create, edit, pause and delete", async (tab) => {
  await tab.go("links");
  const target = { urls: [process.env.BROKER], username: "app", password: "********" };
  await tab.act("New link", {
    Name: "hook",
    "Target URLs": target.urls[0],
    "Target user name": "app",
    "Target password": "s3cret",
    Settings: '{"topics": [{"filter": "unused/#"}]}',
  });
  await tab.row("unused/#").getByRole("link").click();
  await tab.act("Pause");
  await tab.button("Resume").waitFor();
  await tab.act("Edit", { "Target user name": "other" });
  assert.deepEqual((await object("Link", "hook")).spec, {
    user: "admin",
    target: { ...target, username: "other" },
    topics: [{ filter: "unused/#" }],
    paused: true,
  });
  await tab.act("Delete");
  assert.equal(await object("Link", "hook"), undefined);
});

scenario("a rule: dry run, create, test, disable and delete", async (tab) => {
  await tab.go("rules");
  const sql = 'SELECT payload.t AS t FROM "unused/+" WHERE t > 30';
  const actions = [{ republish: { topic: "unused/hot/${t}" } }];
  await tab.begin("New rule", { Name: "hot", Statement: sql, Settings: JSON.stringify({ actions }), "Sample payload": '{"t": 31}' });
  await tab.dialog.getByRole("button", { name: "Dry run" }).click();
  await tab.dialog.getByText("unused/hot/31").waitFor();
  await tab.confirm();
  await tab.row("running").getByRole("link").click();
  await tab.fill({ "Sample payload": "<b>" });
  await tab.button("Test").click();
  await tab.see("not JSON");
  await tab.act("Disable");
  await tab.button("Enable").waitFor();
  assert.deepEqual((await object("Rule", "hot")).spec, { user: "admin", sql, actions, disabled: true });
  await tab.act("Delete");
  assert.equal(await object("Rule", "hot"), undefined);
});

scenario("a trace: start, read, stop and delete", async (tab) => {
  await tab.go("traces");
  await tab.act("New trace", { Name: "plant", "Topic filter": "plant/#" });
  await tab.row("recording").getByRole("link").click();
  await tab.row("published").first().waitFor();
  await tab.act("Stop");
  await tab.see("ended");
  await tab.act("Delete");
  assert.equal(await object("Trace", "plant"), undefined);
});

scenario("a policy: dry run, save, edit and delete", async (tab) => {
  await tab.go("policies");
  await tab.begin("New policy", { Name: "short", Pattern: "^notify", Definition: '{"max-length": 500}' });
  await tab.button("Dry run").click();
  await tab.see("Would apply to 2 queues");
  assert.equal(await object("Policy", "short"), undefined);
  await tab.confirm();
  assert.equal((await queue("notify.sms")).policy, "short");
  await tab.act("Edit", { Priority: "7" }, tab.row("^notify"));
  assert.equal((await object("Policy", "short")).spec.priority, 7);
  await tab.act("Delete", {}, tab.row("^notify"));
  assert.equal(await object("Policy", "short"), undefined);

  await tab.button("Operator policies").click();
  await tab.see("There are no policies of this kind.");
  await tab.act("New policy", { Name: "cap", Pattern: "^dead", Definition: '{"max-length": 500}' });
  assert.equal((await queue("dead-letters")).operatorPolicy, "cap");
});

scenario("a virtual host: create, edit and delete", async (tab) => {
  await tab.go("vhosts");
  await tab.act("New virtual host", { Name: "team/a" });
  await tab.act("Edit", { "Queue limit": "5" }, tab.row("team/a"));
  assert.equal((await object("VirtualHost", "team/a")).spec.maxQueues, 5);
  await tab.begin("Delete", {}, tab.row("team/a"));
  await tab.see("This cannot be undone.");
  await tab.confirm();
  assert.equal(await object("VirtualHost", "team/a"), undefined);
});

scenario("export and import definitions", async (tab) => {
  await tab.go("definitions");
  const [download] = await Promise.all([tab.page.waitForEvent("download"), tab.button("Download").click()]);
  const buffer = await readFile(await download.path());
  await apply([{ kind: "Queue", vhost: "staging", name: "orders.replay", delete: "Always" }]);

  await tab.main.getByLabel("File").setInputFiles({ name: "definitions.json", mimeType: "application/json", buffer });
  await tab.button("Dry run").click();
  await tab.see("nothing was changed: 1 created");
  assert.equal(await object("Queue", "orders.replay"), undefined);
  await tab.button("Import").click();
  await tab.see("Imported: 1 created");
  assert.ok(await object("Queue", "orders.replay"));
});
