// Classic and named shadows, over MQTT and HTTP. The source is "Device Shadow service documents" in AWS's developer guide.
import assert from "node:assert/strict";
import { iotshadow } from "aws-iot-device-sdk-v2";
import { backendKey, clients, data, deleteShadow, getShadow, newDevice, newThing, ports, updateShadow } from "./lib/backend.js";
import { connect, connect311, firstClient, opened, rejection, secondSDK, serviceClient, watch } from "./lib/devices.js";
import { anything, containing, fails, has, Inbox, invalid, is, missing, paged, scenario, seconds, soon, text, unique } from "./lib/scenario.js";

const stamp = { timestamp: seconds };
const prefixOf = (thing, name) => `$aws/things/${thing}/shadow${name ? `/name/${name}` : ""}`;
const nested = (levels) => (levels === 0 ? 1 : { a: nested(levels - 1) });

// Connects a new device that has subscribed to all responses and events of a shadow.
async function withShadow(t, name) {
  const device = await newDevice();
  const prefix = prefixOf(device.thingName, name);
  return { thing: device.thingName, prefix, c: await (await connect(t, device)).subscribe(`${prefix}/+/+`) };
}

for (const [kind, name] of [["classic", undefined], ["named", "lamp:1_a-b"]]) {
  scenario(`shadows: the documents of a ${kind} shadow over MQTT`, async (t) => {
    const { thing, prefix, c } = await withShadow(t, name);
    const other = await watch(t, `${prefix}/update/accepted`);
    has(await c.rejected(`${prefix}/get`, { clientToken: "t0" }), { code: 404, message: containing("No shadow exists with name"), clientToken: "t0" });

    const state = { desired: { color: "red", size: { x: 1, y: 2 } }, reported: { color: "green", size: { x: 1 }, on: true } };
    const metadata = { desired: { color: stamp, size: { x: stamp, y: stamp } }, reported: { color: stamp, size: { x: stamp }, on: stamp } };
    const accepted = await c.accepted(`${prefix}/update`, { state, clientToken: "t1" });
    is(accepted, { state, metadata, version: 1, clientToken: "t1", ...stamp });
    is(await other.json(), accepted);
    const delta = { color: "red", size: { y: 2 } };
    is(await c.json(`${prefix}/update/delta`), { state: delta, metadata: { color: stamp, size: { y: stamp } }, version: 1, clientToken: "t1", ...stamp });
    const { previous, ...created } = await c.json(`${prefix}/update/documents`);
    assert.equal(previous ?? null, null);
    is(created, { current: { state, metadata, version: 1 }, clientToken: "t1", ...stamp });

    // The response has only the request's fields, the delta has the whole difference.
    is(await c.accepted(`${prefix}/update`, { state: { desired: { on: false } }, version: 1 }), {
      state: { desired: { on: false } }, metadata: { desired: { on: stamp } }, version: 2, ...stamp,
    });
    is(await c.json(`${prefix}/update/delta`), { state: { ...delta, on: false }, metadata: { color: stamp, size: { y: stamp }, on: stamp }, version: 2, ...stamp });
    const current = {
      state: { ...state, desired: { ...state.desired, on: false } },
      metadata: { ...metadata, desired: { ...metadata.desired, on: stamp } },
      version: 2,
    };
    is(await c.json(`${prefix}/update/documents`), { previous: created.current, current, ...stamp });

    for (const got of [await c.accepted(`${prefix}/get`, ""), await getShadow(thing, name)]) {
      delete got.metadata.delta; // the guide shows it in one example only
      is(got, { ...current, state: { ...current.state, delta: { ...delta, on: false } }, ...stamp });
    }

    is(await c.accepted(`${prefix}/delete`, { clientToken: "t2" }), { version: 2, clientToken: "t2", ...stamp });
    has(await c.rejected(`${prefix}/delete`, ""), { code: 404 });
    await missing(getShadow(thing, name));
    has(await c.accepted(`${prefix}/update`, { state: { reported: { fresh: 1 } } }), { version: (v) => v > 2 });
    has(await getShadow(thing, name), { state: { reported: { fresh: 1 } } });
  });

  scenario(`shadows: changes of a ${kind} shadow over HTTP reach the device, and errors do not`, async (t) => {
    const { thing, prefix, c } = await withShadow(t, name);
    await missing(getShadow(thing, name));
    await missing(deleteShadow(thing, name));
    const response = await updateShadow(thing, { state: { desired: { on: true } }, clientToken: "http" }, name);
    is(response, { state: { desired: { on: true } }, metadata: { desired: { on: stamp } }, version: 1, clientToken: "http", ...stamp });
    is(await c.json(`${prefix}/update/accepted`), response);
    has(await c.json(`${prefix}/update/delta`), { state: { on: true }, version: 1, clientToken: "http" });
    has((await c.json(`${prefix}/update/documents`)).current, { state: { desired: { on: true } }, version: 1 });

    await fails(updateShadow(thing, { state: { desired: { on: false } }, version: 7 }, name), 409, "ConflictException");
    await invalid(updateShadow(thing, {}, name));
    is(await deleteShadow(thing, name), { version: 1, ...stamp });
    is(await c.json(`${prefix}/delete/accepted`), { version: 1, ...stamp });
    has(await c.rejected(`${prefix}/get`, { clientToken: "marker" }), { clientToken: "marker" });
    assert.deepEqual(c.messages.items, []);
  });
}

scenario("shadows: objects merge, null removes, and arrays are replaced", async () => {
  const thing = await newThing();
  let version = 0;
  const step = async (state, expected) => {
    has(await updateShadow(thing, { state }), { state, version: ++version });
    const shadow = await getShadow(thing);
    has(shadow, { state: expected, version });
    return shadow.metadata;
  };
  await step({ reported: { a: { b: 1, c: { d: 2 } }, e: "ü\n\"" } }, { reported: { a: { b: 1, c: { d: 2 } }, e: "ü\n\"" } });
  await step({ reported: { a: { c: { f: 3 } }, e: null } }, { reported: { a: { b: 1, c: { d: 2, f: 3 } } } });
  is(await step({ reported: { a: { c: null, absent: null } } }, { reported: { a: { b: 1 } } }), { reported: { a: { b: stamp } } });
  is(await step({ reported: { a: [1, 2, 3] } }, { reported: { a: [1, 2, 3] } }), { reported: { a: [stamp, stamp, stamp] } });
  is(await step({ reported: { a: [4] } }, { reported: { a: [4] } }), { reported: { a: [stamp] } });
  await step({ desired: { a: [4, 5] } }, { desired: { a: [4, 5] }, reported: { a: [4] }, delta: { a: [4, 5] } });
  await step({ reported: { a: [4, 5] } }, { desired: { a: [4, 5] }, reported: { a: [4, 5] } });
  await step({ desired: { a: { b: 1, c: null } } }, { desired: { a: { b: 1 } }, reported: { a: [4, 5] }, delta: { a: { b: 1 } } });
  is(await step({ desired: null, reported: { a: false } }, { reported: { a: false } }), { reported: { a: stamp } });
  await step({ reported: null }, {});
});

scenario("shadows: no delta is sent without a difference", async (t) => {
  const { prefix, c } = await withShadow(t);
  await c.accepted(`${prefix}/update`, { state: { reported: { on: true, list: [{ a: 1, b: 2 }], extra: 1 } } });
  await c.accepted(`${prefix}/update`, { state: { desired: { on: true, list: [{ b: 2, a: 1 }] } } });
  await c.accepted(`${prefix}/update`, { state: { desired: { on: false } } });
  has(await c.json(`${prefix}/update/delta`), { state: { on: false }, version: 3 });
});

scenario("shadows: numbers are kept exactly", async (t) => {
  const { thing, prefix, c } = await withShadow(t);
  const numbers = ["9007199254740993", "-18446744073709551617", "0.1234567890123456789012345"];
  const fields = numbers.map((number, i) => `"n${i}":${number}`);
  // The two values of n0 are equal as floating-point numbers.
  const response = await c.request(`${prefix}/update`, `{"state":{"desired":{${fields}},"reported":{"n0":9007199254740992}}}`, "accepted");
  const events = [await c.next(`${prefix}/update/delta`), await c.next(`${prefix}/update/documents`)];
  await updateShadow(thing, { state: { desired: { other: 1 } } });
  const stored = (await data.getThingShadow({ thingName: thing })).payload.transformToString();
  for (const document of [response.text, ...events.map((m) => m.text), stored]) {
    for (const field of fields) is(document.replaceAll(" ", ""), containing(field));
  }
});

scenario("shadows: bad requests are rejected and change nothing", async (t) => {
  const { thing, prefix, c } = await withShadow(t);
  const state = { reported: { a: "x".repeat(5000), deep: nested(4) } };
  await c.accepted(`${prefix}/update`, { state, clientToken: "x".repeat(64) });
  const exceptions = { 400: "InvalidRequestException", 409: "ConflictException", 413: "RequestEntityTooLargeException", 415: "UnsupportedDocumentEncodingException" };
  for (const [code, request] of [
    [400, "{"],
    [400, "[]"],
    [400, '{"state":{"desired":{}}} trailing'],
    [400, { clientToken: "no state" }],
    [400, { state: 1 }],
    [400, { state: { desired: 1 } }],
    [400, { state: { reported: [] } }],
    [400, { state: { delta: { a: 1 } } }],
    [400, { state: { desired: { list: [null, 1] } } }],
    [400, { state: { desired: { a: 1 } }, version: "one" }],
    [400, { state: { desired: { a: 1 } }, clientToken: "x".repeat(65) }],
    [400, { state: { desired: nested(9) } }],
    [400, `{"state":{"desired":{"a":${"[".repeat(3000)}${"]".repeat(3000)}}}}`],
    [409, { state: { desired: { a: 1 } }, version: 2, clientToken: "conflict" }],
    [413, { state: { desired: { a: "x".repeat(9000) } }, clientToken: "large" }],
    [413, { state: { reported: { b: "x".repeat(5000) } } }], // too large only after the merge
    [415, Buffer.from('{"state":{"desired":{"a":"\xff"}}}', "latin1")],
  ]) {
    const clientToken = request.clientToken?.length <= 64 ? request.clientToken : anything;
    has({ request, ...(await c.rejected(`${prefix}/update`, request)) }, { request, code, message: text, clientToken });
    const payload = request.constructor === Object ? JSON.stringify(request) : request;
    await fails(data.updateThingShadow({ thingName: thing, payload }), code, exceptions[code]);
  }
  has(await getShadow(thing), { state, version: 1 });
  await invalid(updateShadow(thing, { state }, "no spaces"));
  await invalid(updateShadow(thing, { state }, "x".repeat(65)));
  await invalid(updateShadow("wild+card", { state }));
});

scenario("shadows: metadata does not count towards the size", async () => {
  const reported = Object.fromEntries(Array.from({ length: 700 }, (_, i) => [`k${i}`, 1]));
  const thing = await newThing();
  await updateShadow(thing, { state: { reported } });
  has(await getShadow(thing), { state: { reported } });
});

scenario("shadows: writers on all nodes lose no update, and only one wins a version", async (t) => {
  const thingName = unique("unregistered"); // a shadow needs no thing
  const events = await watch(t, `${prefixOf(thingName)}/update/documents`);
  const nodes = ports.map((port) => clients(backendKey, { port }).data);
  const update = (i, version) => nodes[i % nodes.length].updateThingShadow({ thingName, payload: JSON.stringify({ state: { reported: { [i]: i } }, version }) });
  const writers = [...Array(9).keys()];
  await Promise.all(writers.map((i) => update(i)));
  has(await getShadow(thingName), { state: { reported: { ...writers } }, version: 9 });
  const outcomes = await Promise.all(writers.map((i) => update(i, 9).then(() => "accepted", (error) => error.name)));
  assert.deepEqual(outcomes.sort(), [...Array(8).fill("ConflictException"), "accepted"]);
  for (let version = 1; version <= 10; version++) has((await events.json()).current, { version });
});

scenario("shadows: named shadows are apart, and are listed in pages", async () => {
  const thingName = await newThing();
  const names = ["a", "b", "c", "d", "e"];
  has(await data.listNamedShadowsForThing({ thingName }), { results: [], nextToken: undefined, ...stamp });
  for (const name of [undefined, ...names]) has(await updateShadow(thingName, { state: { reported: { name: name ?? "" } } }, name), { version: 1 });
  await deleteShadow(thingName, "c");
  const listed = await paged((nextToken) => data.listNamedShadowsForThing({ thingName, pageSize: 3, nextToken }), "results", 3);
  assert.deepEqual(listed.sort(), ["a", "b", "d", "e"]);
  has(await getShadow(thingName, "d"), { state: { reported: { name: "d" } } });
  has(await getShadow(thingName), { state: { reported: { name: "" } } });
});

scenario("shadows: a publish over HTTP updates a shadow", async (t) => {
  const { prefix, c } = await withShadow(t);
  await data.publish({ topic: `${prefix}/update`, qos: 1, payload: JSON.stringify({ state: { desired: { on: true } } }) });
  has(await c.json(`${prefix}/update/delta`), { state: { on: true }, version: 1 });
});

scenario("shadows: a persistent session gets the delta that it has missed", async (t) => {
  const device = await newDevice();
  const delta = `${prefixOf(device.thingName)}/update/delta`;
  const before = await (await connect(t, device, { clean: false })).subscribe(delta);
  before.client.end();
  await before.ended();
  await updateShadow(device.thingName, { state: { desired: { on: true } } });
  has(await (await connect(t, device, { clean: false })).json(delta), { state: { on: true }, version: 1 });
});

scenario("shadows: thingShadow of the first SDK", async (t) => {
  const device = await newDevice();
  const thing = device.thingName;
  const client = await firstClient(t, "thingShadow", device);
  const [statuses, deltas, foreign] = [new Inbox(), new Inbox(), new Inbox()];
  client.on("status", (_, status, token, document) => statuses.put({ status, token, ...document }));
  client.on("delta", (_, document) => deltas.put(document));
  client.on("foreignStateChange", (_, operation, document) => foreign.put({ operation, ...document }));
  assert.ifError(await soon(new Promise((resolve) => client.register(thing, {}, resolve)), () => "the registration"));
  const outcome = async (token, expected) => has(await statuses.take(), { token, ...expected });

  await outcome(client.get(thing), { status: "rejected", code: 404 });
  await outcome(client.update(thing, { state: { reported: { on: false } } }), { status: "accepted", version: 1 });
  await updateShadow(thing, { state: { desired: { on: true } } });
  has(await deltas.take(), { state: { on: true }, version: 2 });
  has(await foreign.take(), { operation: "update", state: { desired: { on: true } }, version: 2 });
  await outcome(client.update(thing, { state: { reported: { on: true } } }), { status: "accepted", version: 3 });
  await outcome(client.get(thing), { status: "accepted", state: { desired: { on: true }, reported: { on: true } } });
  await outcome(client.delete(thing), { status: "accepted", version: 3 });

  // The SDK discards the messages of a new shadow whose version is lower than the last that it has seen.
  await updateShadow(thing, { state: { desired: { again: true } } });
  has(await deltas.take(), { state: { again: true } });
});

for (const [sdk, connectSecond] of Object.entries(secondSDK)) {
  for (const [Named, shadowName] of [["", undefined], ["Named", "settings"]]) {
    scenario(`shadows: ${Named ? "a named" : "the classic"} shadow with IotShadowClientv2 of ${sdk}`, async (t) => {
      const device = await newDevice();
      const client = serviceClient(t, iotshadow.IotShadowClientv2, await connectSecond(t, device));
      const which = { thingName: device.thingName, shadowName };
      const call = (operation, request) => client[`${operation}${Named}Shadow`]({ ...which, ...request });
      const deltas = await opened(t, client[`create${Named}ShadowDeltaUpdatedStream`](which));
      const documents = await opened(t, client[`create${Named}ShadowUpdatedStream`](which));

      has(await rejection(call("get")), { code: 404, message: containing("No shadow exists with name") });
      const state = { desired: { color: "green" }, reported: { color: "green" } };
      has(await call("update", { state }), { state, version: 1 });
      has((await documents.take()).current, { state, version: 1 });
      await updateShadow(device.thingName, { state: { desired: { color: "blue" } } }, shadowName);
      has(await deltas.take(), { state: { color: "blue" }, version: 2 });
      has((await documents.take()).previous, { state, version: 1 });
      has(await rejection(call("update", { state, version: 1 })), { code: 409 });
      has(await call("get"), { state: { desired: { color: "blue" }, reported: { color: "green" }, delta: { color: "blue" } }, version: 2 });
      has(await call("delete"), { version: 2 });
    });
  }
}

// This client also puts thingName and shadowName into its requests.
scenario("shadows: IotShadowClient of the second SDK", async (t) => {
  const device = await newDevice();
  const client = new iotshadow.IotShadowClient((await connect311(t, device)).client);
  const which = { thingName: device.thingName, shadowName: "settings" };
  const responses = new Inbox();
  const state = { reported: { on: true } };
  for (const [operation, request, expected] of [["Update", { state }, { state }], ["Get", {}, { state }], ["Delete", {}, {}]]) {
    for (const outcome of ["Accepted", "Rejected"]) {
      await client[`subscribeTo${operation}NamedShadow${outcome}`](which, 1, (error, response) => responses.put({ outcome, error, ...response }));
    }
    await client[`publish${operation}NamedShadow`]({ ...which, ...request, clientToken: operation }, 1);
    has(await responses.take(), { outcome: "Accepted", error: undefined, clientToken: operation, version: 1, ...expected });
  }
});

scenario("shadows: updates that a device does not wait for keep their order", async (t) => {
  const { thing, prefix, c } = await withShadow(t);
  const counts = [1, 2, 3, 4, 5, 6, 7, 8];
  for (const count of counts) c.client.publish(`${prefix}/update`, JSON.stringify({ state: { reported: { count } } }), { qos: 0 });
  for (const count of counts) has(await c.json(`${prefix}/update/accepted`), { state: { reported: { count } }, version: count });
  has(await getShadow(thing), { state: { reported: { count: 8 } } });
});
