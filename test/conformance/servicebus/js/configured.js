// Waits for the entities of a Config.json, which a cluster creates after its start. The arguments are a lock's duration and a rule's name.
import assert from "node:assert/strict";
import { setTimeout } from "node:timers/promises";
import { ServiceBusAdministrationClient } from "@azure/service-bus";

const [lockDuration, rule] = process.argv.slice(2);
const admin = new ServiceBusAdministrationClient(process.env.SERVICEBUS_CONNECTION_STRING);

async function check() {
  const queue = await admin.getQueue("in");
  assert.equal(queue.lockDuration, lockDuration);
  assert.match(queue.forwardTo, /\/events$/);
  const rules = await admin.listRules("events", "red").byPage().next();
  assert.deepEqual(rules.value.map((r) => [r.name, r.filter.subject]), [[rule, "red"]]);
}

for (const end = Date.now() + 20_000; ; await setTimeout(100)) {
  try {
    await check();
    break;
  } catch (error) {
    if (Date.now() > end) throw error;
  }
}
