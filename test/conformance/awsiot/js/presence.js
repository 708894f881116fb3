// The events of connections and subscriptions. The source is "Lifecycle events" in AWS's developer guide.
import assert from "node:assert/strict";
import { backendKey, backendPort, iot, newDevice } from "./lib/backend.js";
import { connect, connect5, watch } from "./lib/devices.js";
import { containing, has, is, milliseconds, scenario, text, unique } from "./lib/scenario.js";

// Returns a function that waits for a client's next event of a type.
async function eventsOf(t, clientId) {
  const watcher = await watch(t, `$aws/events/+/+/${clientId}`);
  return (type) => watcher.json(`$aws/events/${type.endsWith("connected") ? "presence" : "subscriptions"}/${type}/${clientId}`);
}

scenario("presence: the events of one connection", async (t) => {
  const device = await newDevice();
  const next = await eventsOf(t, device.thingName);
  const c = await connect(t, device);
  const connected = await next("connected");
  const common = { clientId: device.thingName, timestamp: milliseconds, principalIdentifier: device.certificateId };
  is(connected, { ...common, eventType: "connected", sessionIdentifier: text, ipAddress: "127.0.0.1", versionNumber: Number.isSafeInteger });
  common.sessionIdentifier = connected.sessionIdentifier;

  const topics = [`${device.thingName}/+/b`];
  c.client.subscribe(topics);
  is(await next("subscribed"), { ...common, eventType: "subscribed", topics });
  c.client.unsubscribe(topics);
  is(await next("unsubscribed"), { ...common, eventType: "unsubscribed", topics });

  c.client.end();
  is(await next("disconnected"), {
    ...common, eventType: "disconnected", versionNumber: connected.versionNumber,
    clientInitiatedDisconnect: true, disconnectReason: "CLIENT_INITIATED_DISCONNECT",
  });
});

scenario("presence: one event has all filters of a SUBSCRIBE", async (t) => {
  const device = await newDevice();
  const next = await eventsOf(t, device.thingName);
  const topics = [`${device.thingName}/a`, `${device.thingName}/+/b`];
  (await connect(t, device)).client.subscribe(topics);
  has(await next("subscribed"), { topics });
});

scenario("presence: each connection has a higher version, and its end has a reason", async (t) => {
  const device = await newDevice();
  const next = await eventsOf(t, device.thingName);
  let last = { versionNumber: -1 };
  const begins = async (connecting) => {
    const c = await connecting;
    const event = await next("connected");
    has(event, { versionNumber: (v) => v > last.versionNumber, sessionIdentifier: (id) => id !== last.sessionIdentifier });
    last = event;
    return { c, versionNumber: event.versionNumber };
  };
  const ends = async ({ versionNumber }, disconnectReason) =>
    has(await next("disconnected"), { versionNumber, disconnectReason, clientInitiatedDisconnect: false });

  const replaced = await begins(connect(t, device));
  const lost = await begins(connect(t, device, { port: backendPort }));
  await ends(replaced, "DUPLICATE_CLIENTID");
  lost.c.client.end(true);
  await ends(lost, "CONNECTION_LOST");

  const revoked = await begins(connect5(t, device));
  await iot.updateCertificate({ certificateId: device.certificateId, newStatus: "REVOKED" });
  await ends(revoked, (reason) => ["AUTH_ERROR", "SERVER_INITIATED_DISCONNECT"].includes(reason));
});

scenario("presence: a client with an access key", async (t) => {
  const clientId = unique("client");
  const next = await eventsOf(t, clientId);
  await connect(t, backendKey, { clientId });
  has(await next("connected"), { clientId, principalIdentifier: containing(backendKey.accessKeyId) });
});

scenario("presence: a client id with a wildcard has no events", async (t) => {
  const device = await newDevice();
  const watcher = await watch(t, "$aws/events/presence/connected/#");
  for (const clientId of [`${device.thingName}/+`, `${device.thingName}#`, device.thingName]) await connect(t, device, { clientId });
  const first = await watcher.messages.take("the device's event", (m) => m.text.includes(device.certificateId));
  assert.equal(JSON.parse(first.text).clientId, device.thingName);
});
