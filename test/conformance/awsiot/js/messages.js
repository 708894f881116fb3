// Publishes and retained messages over HTTP, and the topics on which only the broker may publish.
import assert from "node:assert/strict";
import { allow, backendKey, clients, data, https, keyOf, newDevice, updateShadow } from "./lib/backend.js";
import { connect, connect5, watch } from "./lib/devices.js";
import { eventually, fails, forbidden, has, invalid, is, missing, paged, scenario, unique } from "./lib/scenario.js";

const notAuthorized = 0x87;

scenario("messages: a signed publish keeps its topic, its bytes and its QoS", async (t) => {
  const root = unique("topic");
  const c = await (await connect(t, await newDevice())).subscribe(`${root}/#`);
  const payload = Buffer.from([...Array(256).keys()]);
  for (const topic of ["a/b", "a b/ü/%2F/100%", "a//b/", "a/../b", "a.b/*/~:=&?@$"].map((rest) => `${root}/${rest}`)) {
    await data.publish({ topic, qos: 1, payload });
    has(await c.next(), { topic, bytes: payload, qos: 1, retain: false });
  }
  await data.publish({ topic: `${root}/empty` });
  has(await c.next(), { topic: `${root}/empty`, text: "", qos: 0 });

  await invalid(data.publish({ topic: `${root}/+` }));
  await invalid(data.publish({ topic: `${root}/#` }));
  await invalid(data.publish({ topic: `${root}/a`, qos: 3 }));
});

scenario("messages: a publish over HTTP has the properties of MQTT 5", async (t) => {
  const topic = unique("topic");
  const c = await (await connect5(t, await newDevice())).subscribe(topic);
  await data.publish({
    topic, qos: 1, payload: "{}", contentType: "application/json", responseTopic: "replies/a b", messageExpiry: 600,
    payloadFormatIndicator: "UTF8_DATA", correlationData: Buffer.from([0, 255, 7]).toString("base64"),
    userProperties: JSON.stringify([{ z: "1" }, { a: "ü" }, { z: "2" }]),
  });
  const message = await c.next();
  has(message, {
    text: "{}", contentType: "application/json", responseTopic: "replies/a b", payloadFormat: 1,
    messageExpiryIntervalSeconds: (s) => s > 500 && s <= 600,
    userProperties: [{ name: "z", value: "1" }, { name: "a", value: "ü" }, { name: "z", value: "2" }],
  });
  assert.deepEqual([...Buffer.from(message.correlationData)], [0, 255, 7]);
  await invalid(data.publish({ topic, userProperties: JSON.stringify("no list") }));
  await invalid(data.publish({ topic, responseTopic: "replies/#" }));
});

scenario("messages: a device publishes over HTTP with its certificate", async (t) => {
  const root = unique("topic");
  const { cert, key } = await newDevice([allow("Publish", `topic/${root}/own/*`)]);
  const watcher = await watch(t, `${root}/#`);
  has(await https("POST", `/topics/${root}/foreign?qos=1`, "x", { cert, key }), { status: 403 });
  has(await https("POST", `/topics/${root}/own/a?qos=1&retain=true`, "x", { cert, key }), { status: 403 });
  for (const ALPNProtocols of [undefined, ["http/1.1"], ["x-amzn-http-ca"]]) {
    const response = await https("POST", `/topics/${root}/own/a?qos=1`, `with ${ALPNProtocols}`, { cert, key, ALPNProtocols });
    has(response, { status: 200 });
    has(JSON.parse(response.body), { message: "OK" });
    has(await watcher.next(), { topic: `${root}/own/a`, text: `with ${ALPNProtocols}`, qos: 1 });
  }
});

scenario("messages: retained messages over HTTP", async (t) => {
  const root = unique("topic");
  const [a, b, c] = ["a", "b b/ü", "c"].map((rest) => `${root}/${rest}`);
  const device = await connect(t, await newDevice());
  await missing(data.getRetainedMessage({ topic: a }));
  await data.publish({ topic: a, qos: 1, retain: true, payload: "one" });
  await data.publish({ topic: b, qos: 0, retain: true, payload: Buffer.from([0, 255]) });
  await device.publish(c, "three", { retain: true });

  has(await device.subscribe(a).then(() => device.next()), { topic: a, text: "one", retain: true });
  const list = async () => (await paged((nextToken) => data.listRetainedMessages({ maxResults: 2, nextToken }), "retainedTopics", 2))
    .filter((m) => m.topic.startsWith(root)).map((m) => [m.topic, m.payloadSize, m.qos]).sort();
  await eventually(async () => is(await list(), [[a, 3, 1], [b, 2, 0], [c, 5, 1]]));
  has(await data.getRetainedMessage({ topic: b }), { topic: b, payload: new Uint8Array([0, 255]), qos: 0 });

  const app = clients(keyOf("app")).data;
  await forbidden(app.getRetainedMessage({ topic: a }));
  const visible = await app.listRetainedMessages({}).then((page) => page.retainedTopics, (error) => (has(error, { name: "ForbiddenException" }), []));
  assert.deepEqual(visible.filter((m) => m.topic.startsWith(root)), []);

  await data.publish({ topic: a, qos: 1, retain: true });
  await missing(data.getRetainedMessage({ topic: a }));
  assert.deepEqual((await list()).map(([topic]) => topic), [b, c]);
});

// AWS has this time. The manual lists the difference: no time is stored with a retained message, and none may be made up.
scenario("messages: a retained message has no time of its last change", async () => {
  const topic = unique("topic");
  await data.publish({ topic, qos: 1, retain: true, payload: "one" });
  assert.equal((await data.getRetainedMessage({ topic })).lastModifiedTime, undefined);
  assert.equal((await data.listRetainedMessages({ maxResults: 200 })).retainedTopics.find((m) => m.topic === topic).lastModifiedTime, undefined);
});

scenario("messages: no client publishes on the topics of responses and events", async (t) => {
  const device = await newDevice();
  const victim = unique("victim");
  const thing = `$aws/things/${victim}`;
  const topics = [
    ...["update/accepted", "update/rejected", "update/delta", "update/documents", "get/accepted", "delete/accepted", "name/n/update/delta"].map((rest) => `${thing}/shadow/${rest}`),
    ...["notify", "notify-next", "get/accepted", "start-next/accepted", "$next/get/accepted", "j/update/rejected"].map((rest) => `${thing}/jobs/${rest}`),
    ...["presence/connected", "presence/disconnected", "subscriptions/subscribed"].map((rest) => `$aws/events/${rest}/${victim}`),
    "$aws/certificates/create/json/accepted",
    "$aws/certificates/create-from-csr/cbor/accepted",
    `$aws/provisioning-templates/${victim}/provision/json/accepted`,
  ];
  const watcher = await watch(t, ...topics, victim);
  const connections = [await connect5(t, device), await connect5(t, backendKey)];
  const refusal = (status) => status === 400 || status === 403;
  for (const topic of topics) {
    for (const c of connections) has({ topic, ...(await c.publish(topic, "{}")) }, { topic, reasonCode: notAuthorized });
    await fails(data.publish({ topic, qos: 1, payload: "{}" }), refusal);
    has({ topic, ...(await https("POST", `/topics/${topic}?qos=1`, "{}", { cert: device.cert, key: device.key })) }, { topic, status: refusal });
  }
  await (await connect(t, device, { clientId: unique("client") })).cannotPublish(topics[0]);
  await connections[0].publish(victim, "marker");
  has(await watcher.next(), { text: "marker" });
});

scenario("messages: a will cannot forge a delta", async (t) => {
  const device = await newDevice();
  const victim = unique("victim");
  const delta = `$aws/things/${victim}/shadow/update/delta`;
  const gone = `$aws/events/presence/disconnected/${device.thingName}`;
  const watcher = await watch(t, delta, gone);
  // The broker may refuse the connection, or drop the will.
  const c = await connect(t, device, { will: { topic: delta, payload: "{}", qos: 1 } }).catch((error) => has(error, { code: 5 }));
  if (c) {
    c.client.end(true);
    await watcher.next(gone);
  }
  await updateShadow(victim, { state: { desired: { real: true } } });
  has(await watcher.json(delta), { state: { real: true } });
});
