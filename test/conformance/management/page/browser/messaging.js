import assert from "node:assert/strict";
import { apply, call, list, queue } from "./broker.js";
import { scenario } from "./tab.js";

scenario("a queue with an odd name: create, publish, get, move, purge and delete", async (tab) => {
  const name = `a/%2F+&#?<script>alert("x")</script>'שלום\u202e\n\u0007 `;
  const written = String.raw`a/%2F+&#?<script>alert("x")</script>'שלום\u{202E}\u{A}\u{7}\u{20}`;
  await apply([{ kind: "Queue", vhost: "/", name: "source", spec: { durable: true } }]);
  await tab.go("queues");
  await tab.begin("New queue", { Name: written, Arguments: "{" });
  await tab.submit();
  await tab.see("Arguments: correct the JSON");
  await tab.fill({ Arguments: '{"x-max-length": 9}' }, tab.dialog);
  await tab.confirm();
  assert.equal((await queue(name)).spec.arguments["x-max-length"], 9);

  await tab.go("queue", { vhost: "/", name: "source" });
  await tab.act("Publish", { Payload: "<img src=x onerror=alert(1)>", Headers: '{"region": "eu"}' });
  await tab.act("Move", { "Target queue": written });
  assert.deepEqual([(await queue("source")).ready, (await queue(name)).ready], [0, 1]);
  await tab.act("Delete");
  assert.equal(await queue("source"), undefined);

  await tab.main.getByRole("link", { name: "<script>" }).click();
  await tab.begin("Get messages");
  assert.equal(await tab.page.locator("h1").textContent(), written);
  await tab.submit();
  await tab.see("<img src=x onerror=alert(1)>", tab.dialog);
  await tab.dismiss();

  await tab.begin("Purge");
  await tab.see("Deletes 1 message.");
  await tab.confirm();
  assert.equal((await queue(name)).ready, 0);
  await tab.act("Delete", { "no messages": true });
  assert.equal(await queue(name), undefined);
});

scenario("a work queue: cancel a scheduled message, read a state, and move a dead letter back", async (tab, t) => {
  if (process.env.SHORT) return t.skip("only in the long tests");
  const settings = { "x-scheduling": true, "x-exclusive-groups": true, "x-dead-letter-queue": true };
  await apply([{ kind: "Queue", vhost: "/", name: "work", spec: { durable: true, arguments: settings } }]);
  const publish = (payload, headers) => call("publish", {}, { routingKey: "work", payload, properties: { headers } });
  await publish("failed", { JMSXGroupID: "ann" });
  await call("queue/get", {}, { queue: "work", ackMode: "reject_requeue_false" });
  await publish("later", { "x-due": Date.now() + 3_600_000 });
  await publish("waiting", { JMSXGroupID: "bob" });

  await tab.go("queue", { vhost: "/", name: "work" });
  await tab.button("Show messages").click();
  await tab.act("Cancel", {}, tab.row("later"));
  await tab.see("There are no such messages.");
  await tab.button("Show groups").click();
  await tab.begin("State", {}, tab.row("bob"));
  await tab.submit();
  await tab.see("The group has no state.", tab.dialog);
  await tab.dismiss();

  await tab.main.getByRole("link", { name: "work/$DeadLetterQueue" }).click();
  await tab.see("Dead letters of");
  await tab.act("Move");
  assert.equal((await queue("work")).ready, 2);
  await tab.go("queue", { vhost: "/", name: "work" });
  await tab.act("Delete");
});

scenario("integers of 64 bits keep their digits", async (tab) => {
  const large = "9007199254740993"; // the first integer that JavaScript rounds
  await tab.go("queues");
  await tab.act("New queue", { Name: "large", Arguments: `{"x-max-length-bytes": ${large}}` });
  await tab.go("queue", { vhost: "/", name: "large" });
  await tab.see(`x-max-length-bytes: ${large}`);
  await tab.act("Publish", { Payload: "1", Headers: `{"id": ${large}, "ids": [-${large}]}` });
  await tab.begin("Get messages");
  await tab.submit();
  await tab.see(`id: ${large}`, tab.dialog);
  await tab.see(`ids: [-${large}]`, tab.dialog);
  await tab.dismiss();
  await tab.act("Delete");
});

scenario("lists are paged, sorted, searched and updated", async (tab) => {
  const queues = Array.from({ length: 120 }, (_, i) => ({
    kind: "Queue",
    vhost: "staging",
    name: `bulk-${100 + i}`,
    spec: { durable: true },
  }));
  await tab.go("queues");
  await apply(queues);
  await tab.row("bulk-100").waitFor(); // by polling
  await tab.page.getByLabel("Limit lists to a virtual host").selectOption("staging");
  await tab.see("1–50 of 121");
  await tab.button("Next page").click();
  await tab.row("bulk-150").waitFor();
  await tab.button("Name").click();
  await tab.main.locator("[aria-sort=ascending]").waitFor();
  await tab.button("Name").click();
  await tab.row("bulk-219").waitFor();
  await tab.page.keyboard.press("/");
  await tab.page.keyboard.type("k-11");
  await tab.see("10 in all");
  await tab.page.getByLabel("Limit lists to a virtual host").selectOption("");
  await apply(queues.map((q) => ({ ...q, delete: "Always" })));
});

scenario("an exchange: create, bind, test a key, publish, unbind and delete", async (tab) => {
  const name = "x/<b>%";
  const bindings = () => list("bindings", { vhost: "/", source: name });
  await tab.go("exchanges");
  await tab.act("New exchange", { Name: name, Type: ["topic"] });
  await tab.main.getByRole("link", { name }).click();
  await tab.act("Add binding", { Destination: "dead-letters", "Binding key": "a.*" });
  assert.equal((await bindings())[0].routingKey, "a.*");

  await tab.fill({ "Routing key": "a.b" });
  await tab.button("Test").click();
  await tab.see("Reaches 1 queue");
  await tab.main.locator(".graph").getByRole("link", { name: "dead-letters" }).waitFor();
  await tab.begin("Publish", { "Routing key": "b" });
  await tab.submit();
  await tab.see("reached no queue");
  await tab.fill({ "Routing key": "a.b" }, tab.dialog);
  await tab.confirm();
  assert.equal((await queue("dead-letters")).ready, 1);

  await tab.act("Unbind");
  assert.deepEqual(await bindings(), []);
  await tab.go("queue", { vhost: "/", name: "dead-letters" });
  await tab.act("Add binding", { "From exchange": name });
  await tab.go("exchange", { vhost: "/", name });
  await tab.begin("Delete");
  await tab.see("Removes 1 binding.");
  await tab.confirm();
  assert.equal(await call("exchange", { name }), undefined);
});

scenario("the default exchange has a binding for each queue", async (tab) => {
  await tab.go("exchange", { vhost: "/", name: "" });
  await tab.main.getByLabel("Regular expression").click();
  await tab.fill({ "Search bindings": "^notify.(sms|email)$" });
  await tab.see("2 in all");
  assert.equal(await tab.button("Delete").count(), 0);
});
