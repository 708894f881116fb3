// Signature Version 4 over HTTP and WebSocket, and what the user behind an access key may do.
import assert from "node:assert/strict";
import { backendKey, clients, getShadow, host, https, iot, keyOf, newDevice, newThing, ports, updateShadow } from "./lib/backend.js";
import { bothSDKs, connect, connect311, refusedSubscription, watch } from "./lib/devices.js";
import { fails, forbidden, has, is, missing, refused, scenario, text, unique } from "./lib/scenario.js";

const minute = 60_000;
const wrongKey = { ...keyOf("mistyped"), secretAccessKey: "not-the-secret-of-this-user" };
const state = JSON.stringify({ state: { desired: { on: true } } });

for (const [sdk, connectWith] of Object.entries(bothSDKs)) {
  scenario(`signatures: WebSocket with ${sdk}`, async (t) => {
    const topic = unique("topic");
    const device = await (await connectWith(t, await newDevice())).subscribe(`${topic}/down`);
    const backend = await (await connectWith(t, backendKey, { port: ports[0] })).subscribe(`${topic}/up`);
    await backend.publish(`${topic}/down`, "command");
    has(await device.next(), { text: "command", qos: 1 });
    await device.publish(`${topic}/up`, "x".repeat(128 * 1024));
    assert.equal((await backend.next()).text.length, 128 * 1024);

    await connectWith(t, { ...backendKey, sessionToken: "appended/without+signature=" });
    await refused(connectWith(t, wrongKey));
  });
}

scenario("signatures: the age of a signed URL is bounded", async (t) => {
  const signed = (minutes) => connect311(t, keyOf("mistyped"), { signedAt: new Date(Date.now() + minutes * minute) });
  await signed(-2);
  await refused(signed(-60));
  await refused(signed(60));
});

scenario("signatures: the age of signed headers is bounded", async () => {
  const publish = (minutes) => clients(keyOf("mistyped"), { systemClockOffset: minutes * minute }).data.publish({ topic: unique("topic") });
  await publish(-2);
  await publish(2);
  await fails(publish(-60), 403);
  await fails(publish(60), 403);
});

scenario("signatures: each API refuses a wrong secret, an unknown key and a request without a signature", async () => {
  const thingName = await newThing();
  await fails(clients(wrongKey).iot.describeThing({ thingName }), 403);
  await fails(clients(wrongKey).data.updateThingShadow({ thingName, payload: state }), 403);
  await fails(clients({ ...wrongKey, accessKeyId: "nobody" }).jobs.getPendingJobExecutions({ thingName }), 403);
  for (const [method, path, body] of [["GET", `/things/${thingName}`], ["POST", `/things/${thingName}/shadow`, state], ["POST", "/topics/a", "x"]]) {
    const response = await https(method, path, body);
    has(response, { status: 403 });
    is(JSON.parse(response.body).message, text);
  }
  await missing(getShadow(thingName));
});

scenario("signatures: a signature covers the path, the query and the body", async () => {
  const thingName = await newThing();
  for (const change of [
    (request) => (request.path = request.path.replace("thing-", "other-")),
    (request) => (request.query.name = "other"),
    (request) => (request.body = state.replace("true", "1234")),
  ]) {
    const { data } = clients(keyOf("mistyped"));
    const afterSigning = (next) => (args) => {
      change(args.request);
      return next(args);
    };
    data.middlewareStack.add(afterSigning, { step: "deserialize" });
    await fails(data.updateThingShadow({ thingName, payload: state }), 403);
  }
  await missing(getShadow(thingName));
});

scenario("signatures: every node accepts a key, also with a session token", async () => {
  for (const port of ports) {
    const { iot, data } = clients({ ...backendKey, sessionToken: "signed/token=" }, { port });
    has(await iot.describeEndpoint({ endpointType: "iot:Data-ATS" }), { endpointAddress: text });
    await data.publish({ topic: unique("topic") });
  }
});

scenario("signatures: tags decide about the control API", async () => {
  const thingName = unique("thing");
  const [operator, observer, app] = ["operator", "observer", "app"].map((user) => clients(keyOf(user)).iot);
  await fails(observer.createThing({ thingName }), 403);
  await fails(app.createThing({ thingName }), 403);
  await missing(iot.describeThing({ thingName }));
  await operator.createThing({ thingName });
  has(await observer.describeThing({ thingName }), { thingName });
  await fails(app.describeThing({ thingName }), 403);
  await fails(observer.deleteThing({ thingName }), 403);
  await fails(observer.createKeysAndCertificate({ setAsActive: true }), 403);
});

scenario("signatures: a user's permission decides about topics, shadows and job executions", async (t) => {
  const [own, foreign, topic] = ["app-thing", await newThing(), unique("topic")];
  await iot.createThing({ thingName: own });
  await updateShadow(foreign, { state: { reported: { secret: 1 } } });
  const watcher = await watch(t, topic, `app/${topic}`);
  const { data, jobs } = clients(keyOf("app"));

  await forbidden(data.publish({ topic, qos: 1 }));
  await forbidden(clients(keyOf("observer")).data.publish({ topic, qos: 1 }));
  await data.publish({ topic: `app/${topic}`, qos: 1 });
  has(await watcher.next(), { topic: `app/${topic}` });

  await data.updateThingShadow({ thingName: own, payload: state });
  await data.getThingShadow({ thingName: own });
  await jobs.getPendingJobExecutions({ thingName: own });
  for (const operation of ["getThingShadow", "updateThingShadow", "deleteThingShadow", "listNamedShadowsForThing"]) {
    await forbidden(data[operation]({ thingName: foreign, payload: state }));
  }
  await fails(jobs.getPendingJobExecutions({ thingName: foreign }), 403);
  await fails(jobs.startNextPendingJobExecution({ thingName: foreign }), 403);
  await forbidden(clients(keyOf("observer")).data.updateThingShadow({ thingName: foreign, payload: state }));

  const c = await (await connect(t, keyOf("app"))).subscribe(`$aws/things/${own}/shadow/get/+`);
  has(await c.accepted(`$aws/things/${own}/shadow/get`), { version: 1 });
  assert.equal(await c.trySubscribe(`$aws/things/${foreign}/shadow/get/accepted`), refusedSubscription);
  await c.cannotPublish(`$aws/things/${foreign}/shadow/delete`);
  has(await getShadow(foreign), { version: 1 });
});

scenario("signatures: a WebSocket without a signature is refused", async (t) => {
  await refused(connect(t, backendKey, { protocol: "wss-custom-auth", customAuthHeaders: {} }));
});

scenario("signatures: only an iot listener serves requests without TLS", async () => {
  const request = clients(backendKey, { endpoint: `http://${host}:${ports[0]}` }).data.publish({ topic: unique("topic") });
  await (process.env.NODE_SCHEME === "iot" ? request : assert.rejects(request));
});
