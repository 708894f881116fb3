// Policies: their versions and attachments, and what they allow. The sources are the pages on policies in AWS's developer guide.
import assert from "node:assert/strict";
import { allow, arn, data, deny, getShadow, https, iot, newDevice, newGroup, newPolicy, newThing, policyDocument, ports, updateShadow } from "./lib/backend.js";
import { connect, connect5, refusedSubscription, watch } from "./lib/devices.js";
import { date, exists, fails, has, is, missing, paged, refused, scenario, unique } from "./lib/scenario.js";

const notAuthorized = 0x87;
const mayConnect = allow("Connect", "*");
const deleteConflict = (request) => fails(request, 409, "DeleteConflictException");

// Checks on which topics a connection of MQTT 5 may publish.
async function publishes(c, expected, options) {
  const actual = {};
  for (const topic of Object.keys(expected)) {
    const { reasonCode } = await c.publish(topic, "x", options);
    actual[topic] = reasonCode < 0x80 || (reasonCode === notAuthorized ? false : reasonCode);
  }
  assert.deepEqual(actual, expected);
}

scenario("policies: a policy and its versions", async () => {
  const policyName = unique("policy");
  const policyArn = arn(`policy/${policyName}`);
  const documentOf = (version) => JSON.stringify(JSON.parse(policyDocument(allow("Connect", `client/v${version}`))), null, 2);
  has(await iot.createPolicy({ policyName, policyDocument: documentOf(1) }), { policyName, policyArn, policyDocument: documentOf(1), policyVersionId: "1" });
  await exists(iot.createPolicy({ policyName, policyDocument: documentOf(2) }));
  has(await iot.getPolicy({ policyName }), { policyName, policyArn, policyDocument: documentOf(1), defaultVersionId: "1", creationDate: date, lastModifiedDate: date });
  const listed = await paged((marker) => iot.listPolicies({ pageSize: 5, marker }), "policies", 5, "nextMarker");
  is(listed.filter((p) => p.policyName === policyName), [{ policyName, policyArn }]);

  const add = (version, setAsDefault) => iot.createPolicyVersion({ policyName, policyDocument: documentOf(version), setAsDefault });
  const remove = (policyVersionId) => iot.deletePolicyVersion({ policyName, policyVersionId });
  for (const version of [2, 3, 4, 5]) has(await add(version, version === 3), { policyArn, policyVersionId: `${version}`, isDefaultVersion: version === 3 });
  await fails(add(6), 409, "VersionsLimitExceededException");
  has(await iot.getPolicy({ policyName }), { policyDocument: documentOf(3), defaultVersionId: "3" });
  has(await iot.getPolicyVersion({ policyName, policyVersionId: "2" }), { policyDocument: documentOf(2), policyVersionId: "2", isDefaultVersion: false });
  await fails(remove("3"), (status) => status === 400 || status === 409);
  await remove("5");
  await missing(iot.getPolicyVersion({ policyName, policyVersionId: "5" }));
  has(await add(6), { policyVersionId: "6" });
  await iot.setDefaultPolicyVersion({ policyName, policyVersionId: "4" });
  const { policyVersions } = await iot.listPolicyVersions({ policyName });
  is(policyVersions.sort((a, b) => a.versionId - b.versionId), ["1", "2", "3", "4", "6"].map((versionId) => ({ versionId, isDefaultVersion: versionId === "4", createDate: date })));

  await deleteConflict(iot.deletePolicy({ policyName }));
  for (const version of ["1", "2", "3", "6"]) await remove(version);
  await iot.deletePolicy({ policyName });
  await missing(iot.getPolicy({ policyName }));
});

scenario("policies: an attached policy lists its targets, and cannot be deleted", async () => {
  const { policyName, certificateArn } = await newDevice([mayConnect]);
  const targets = [certificateArn, arn(`thinggroup/${await newGroup()}`)];
  for (const target of targets) await iot.attachPolicy({ policyName, target });
  assert.deepEqual((await iot.listTargetsForPolicy({ policyName })).targets.sort(), targets);
  await missing(iot.attachPolicy({ policyName: "nowhere", target: certificateArn }));
  await missing(iot.attachPolicy({ policyName, target: arn("thinggroup/nowhere") }));
  for (const target of targets) {
    is((await iot.listAttachedPolicies({ target })).policies, [{ policyName, policyArn: arn(`policy/${policyName}`) }]);
    await deleteConflict(iot.deletePolicy({ policyName }));
    await iot.detachPolicy({ policyName, target });
  }
  has(await iot.listTargetsForPolicy({ policyName }), { targets: [] });
  await iot.deletePolicy({ policyName });
});

scenario("policies: what the broker does not understand is refused", async () => {
  const policyName = await newPolicy(mayConnect);
  for (const document of [
    "{",
    JSON.stringify({ Version: "2012-10-17" }),
    policyDocument({ ...mayConnect, Effect: "Perhaps" }),
    policyDocument({ ...mayConnect, Action: undefined }),
    policyDocument({ ...mayConnect, Resource: undefined }),
    policyDocument({ ...mayConnect, Unless: {} }),
    policyDocument(allow("Connect", "*", { SoundsLike: { "iot:ClientId": "a" } })),
    policyDocument(allow("Connect", "*", { StringEquals: { "aws:PhaseOfTheMoon": "full" } })),
    policyDocument(mayConnect, deny("Connect", "*", { NotIpAddress: { "aws:SourceIp": "no network" } })),
  ]) {
    await fails(iot.createPolicy({ policyName: unique("policy"), policyDocument: document }), 400, "MalformedPolicyException");
    await fails(iot.createPolicyVersion({ policyName, policyDocument: document }), 400, "MalformedPolicyException");
  }
});

scenario("policies: Connect names client ids", async (t) => {
  const id = unique("client");
  const device = await newDevice([allow("Connect", `client/${id}-?`), deny("Connect", `client/${id}-x`)]);
  await connect(t, device, { clientId: `${id}-a` });
  await assert.rejects(connect(t, device, { clientId: `${id}-ab` }), { code: 5 });
  await assert.rejects(connect5(t, device, { clientId: `${id}-x` }), { reasonCode: notAuthorized });
});

scenario("policies: a refused client does not end the connection that has its client id", async (t) => {
  const [owner, intruder] = [await newDevice(), await newDevice([allow("Connect", "client/${iot:Connection.Thing.ThingName}")])];
  const c = await (await connect(t, owner)).subscribe(owner.thingName);
  await refused(connect(t, intruder, { clientId: owner.thingName }));
  await c.publish(owner.thingName, "marker");
  has(await c.next(), { text: "marker" });
});

scenario("policies: Publish matches text, and a Deny in any policy wins", async (t) => {
  const r = unique("topic");
  const device = await newDevice([mayConnect, deny("Publish", `topic/${r}/any/first`), allow("Pub*", [`topic/${r}/any/*`, `topic/${r}/one/?`, `topic/${r}/mqtt/+`, `topic/${r}/mqtt/#`])]);
  await iot.attachPolicy({ policyName: await newPolicy(deny("*", `topic/${r}/*/secret*`)), target: device.certificateArn });
  await publishes(await connect5(t, device), {
    [`${r}/any/a`]: true, [`${r}/any/a/b/c`]: true, [`${r}/any`]: false, [`${r}/ANY/a`]: false,
    [`${r}/one/a`]: true, [`${r}/one/ab`]: false, [`${r}/mqtt/a`]: false,
    [`${r}/any/first`]: false, [`${r}/any/b/secrets`]: false,
  });
  await (await connect(t, device, { clientId: unique("client") })).cannotPublish(`${r}/any/first`);
});

scenario("policies: a retained message needs RetainPublish", async (t) => {
  const r = unique("topic");
  const device = await newDevice([mayConnect, allow("Publish", [`topic/${r}/plain`, `topic/${r}/both`]), allow("RetainPublish", [`topic/${r}/both`, `topic/${r}/retain`])]);
  const c = await connect5(t, device);
  await publishes(c, { [`${r}/plain`]: true });
  await publishes(c, { [`${r}/plain`]: false, [`${r}/retain`]: false, [`${r}/both`]: true }, { retain: true });
  await missing(data.getRetainedMessage({ topic: `${r}/plain` }));
});

scenario("policies: Subscribe compares the filter as text", async (t) => {
  const r = unique("topic");
  const device = await newDevice([mayConnect, allow("Subscribe", [`topicfilter/${r}/+/a`, `topicfilter/${r}/all/*`, `topic/${r}/topic`])]);
  const c = await (await connect(t, device)).subscribe(`${r}/+/a`, `${r}/all/#`, `${r}/all/+/x`);
  for (const filter of [`${r}/x/a`, `${r}/#`, `${r}/topic`, "#"]) assert.equal(await c.trySubscribe(filter), refusedSubscription, filter);
  assert.equal(await (await connect5(t, device, { clientId: unique("client") })).trySubscribe("#"), notAuthorized);
});

scenario("policies: Receive is checked at each delivery, also of retained messages", async (t) => {
  const r = unique("topic");
  const device = await newDevice([mayConnect, allow("Subscribe", "*"), allow("Receive", `topic/${r}/open/*`), deny("Receive", `topic/${r}/open/not`)]);
  const publisher = await watch(t);
  await publisher.publish(`${r}/closed`, "retained", { retain: true });
  const c = await (await connect(t, device)).subscribe(`${r}/#`);
  for (const rest of ["closed", "open/not", "open/marker"]) await publisher.publish(`${r}/${rest}`, "live");
  has(await c.next(), { topic: `${r}/open/marker` });
});

scenario("policies: a will needs Publish", async (t) => {
  const [device, topic] = [await newDevice([mayConnect]), unique("topic")];
  const gone = `$aws/events/presence/disconnected/${device.thingName}`;
  const watcher = await watch(t, topic, gone);
  // The broker may refuse the connection, or drop the will.
  const c = await connect(t, device, { will: { topic, payload: "will", qos: 1 } }).catch((error) => has(error, { code: 5 }));
  if (c) {
    c.client.end(true);
    await watcher.next(gone);
  }
  await watcher.publish(topic, "marker");
  has(await watcher.next(topic), { text: "marker" });
});

scenario("policies: variables of the thing and the certificate", async (t) => {
  const [r, thingTypeName] = [unique("topic"), unique("type")];
  await iot.createThingType({ thingTypeName });
  const variables = {
    name: "Connection.Thing.ThingName", type: "Connection.Thing.ThingTypeName", site: "Connection.Thing.Attributes[site]", unset: "Connection.Thing.Attributes[unset]",
    client: "ClientId", cn: "Certificate.Subject.CommonName", o: "Certificate.Subject.Organization", issuer: "Certificate.Issuer.CommonName",
  };
  const device = await newDevice([mayConnect, allow("Publish", Object.entries(variables).map(([key, variable]) => `topic/${r}/${key}/\${iot:${variable}}`))], {
    subject: "/O=Example/CN=pump-7", thingTypeName, attributePayload: { attributes: { site: "north" } },
  });
  const ofThing = (thing, allowed) => ({ [`${r}/name/${thing}`]: allowed, [`${r}/type/${thingTypeName}`]: allowed, [`${r}/site/north`]: allowed });
  const ofCertificate = { [`${r}/cn/pump-7`]: true, [`${r}/o/Example`]: true, [`${r}/issuer/pump-7`]: true, [`${r}/cn/pump-8`]: false };
  await publishes(await connect5(t, device), {
    ...ofThing(device.thingName, true), ...ofCertificate, [`${r}/client/${device.thingName}`]: true,
    [`${r}/site/south`]: false, [`${r}/unset/`]: false, [`${r}/unset/\${iot:${variables.unset}}`]: false,
  });

  // The client id names a thing to which the certificate is not attached.
  const other = await newThing({ thingTypeName, attributePayload: { attributes: { site: "north" } } });
  await publishes(await connect5(t, device, { clientId: other }), { ...ofThing(other, false), ...ofCertificate, [`${r}/client/${other}`]: true, [`${r}/name/`]: false });
});

scenario("policies: a client id does not widen a policy", async (t) => {
  const r = unique("topic");
  const device = await newDevice([
    mayConnect,
    allow("Publish Receive", `topic/${r}/\${iot:ClientId}/data`),
    allow("Subscribe", [`topicfilter/${r}/\${iot:ClientId}/data`, `topicfilter/${r}/marker`]),
    allow("Receive", `topic/${r}/marker`),
  ]);
  const publisher = await watch(t);
  for (const clientId of ["*", "??????", "+", "${*}"]) {
    const c = await (await connect5(t, device, { clientId })).subscribe(`${r}/marker`);
    await publishes(c, { [`${r}/victim/data`]: false });
    assert.equal(await c.trySubscribe(`${r}/victim/data`), notAuthorized, clientId);
    await c.trySubscribe(`${r}/+/data`); // if the client id "+" gets this subscription, Receive must hold the messages back
    await publisher.publish(`${r}/victim/data`, "secret");
    await publisher.publish(`${r}/marker`, "marker");
    has({ clientId, ...(await c.next()) }, { clientId, text: "marker" });
  }
});

scenario("policies: a client id is no wildcard in a filter, even where Receive allows everything", async (t) => {
  const r = unique("topic");
  const device = await newDevice([mayConnect, allow("Subscribe", `topicfilter/${r}/\${iot:ClientId}`), allow("Receive", "*")]);
  for (const clientId of ["#", "+/#"]) {
    assert.equal(await (await connect(t, device, { clientId })).trySubscribe(`${r}/${clientId}`), refusedSubscription, clientId);
  }
});

scenario("policies: conditions", async (t) => {
  const r = unique("topic");
  const conditions = [
    [true, { IpAddress: { "aws:SourceIp": "127.0.0.0/8" } }],
    [false, { IpAddress: { "aws:SourceIp": ["192.0.2.0/24", "2001:db8::/32"] } }],
    [true, { NotIpAddress: { "aws:SourceIp": "192.0.2.1" } }],
    [true, { StringEquals: { "iot:Connection.Thing.Attributes[site]": ["south", "north"] } }],
    [false, { StringNotEquals: { "iot:Connection.Thing.Attributes[site]": ["south", "north"] } }],
    [false, { StringEquals: { "iot:Connection.Thing.Attributes[unset]": "" } }],
    [true, { "ForAllValues:StringEquals": { "iot:Connection.Thing.Attributes[site]": "north" } }],
    [true, { StringLike: { "iot:ClientId": "thing-*" } }],
    [true, { StringEquals: { "iot:ClientId": "${iot:Connection.Thing.ThingName}" } }],
    [false, { StringLike: { "iot:ClientId": "thing-*" }, Bool: { "iot:Connection.Thing.IsAttached": "false" } }],
  ];
  const device = await newDevice(
    [allow("Connect", "*", { Bool: { "iot:Connection.Thing.IsAttached": ["true"] } }), ...conditions.map(([, condition], i) => allow("Publish", `topic/${r}/${i}`, condition))],
    { attributePayload: { attributes: { site: "north" } } },
  );
  await publishes(await connect5(t, device), Object.fromEntries(conditions.map(([holds], i) => [`${r}/${i}`, holds])));
  await refused(connect(t, device, { clientId: await newThing() }));
});

scenario("policies: a device reaches only its own shadow over MQTT", async (t) => {
  const own = "$aws/things/${iot:Connection.Thing.ThingName}/shadow/*";
  const device = await newDevice([allow("Connect", "client/${iot:Connection.Thing.ThingName}"), allow("Publish Receive", `topic/${own}`), allow("Subscribe", `topicfilter/${own}`)]);
  const other = await newThing();
  await updateShadow(other, { state: { reported: { a: 1 } } });
  const update = `$aws/things/${device.thingName}/shadow/update`;
  const c = await (await connect(t, device)).subscribe(`${update}/+`);
  has(await c.accepted(update, { state: { reported: { a: 1 } } }), { version: 1 });
  for (const thing of [other, "+"]) assert.equal(await c.trySubscribe(`$aws/things/${thing}/shadow/update/accepted`), refusedSubscription);
  await c.cannotPublish(`$aws/things/${other}/shadow/delete`);
  has(await getShadow(other), { version: 1 });
});

scenario("policies: a certificate reaches shadows over HTTP by their actions, and never the control API", async () => {
  const [own, other] = [await newThing(), await newThing()];
  const { cert, key } = await newDevice([allow("GetThingShadow UpdateThingShadow", `thing/${own}`)]);
  const status = async (method, path, body, who = { cert, key }) => (await https(method, path, body, who)).status;
  const state = JSON.stringify({ state: { reported: { a: 1 } } });
  assert.equal(await status("POST", `/things/${own}/shadow`, state), 200);
  assert.equal(await status("GET", `/things/${own}/shadow`), 200);
  assert.equal(await status("DELETE", `/things/${own}/shadow`), 403);
  assert.equal(await status("POST", `/things/${other}/shadow`, state), 403);
  assert.equal(await status("GET", `/things/${other}/shadow`), 403);

  const open = await newDevice();
  for (const [method, path] of [["POST", "/keys-and-certificate?setAsActive=true"], ["DELETE", `/things/${other}`], ["GET", "/things"]]) {
    is(await status(method, path, undefined, { cert: open.cert, key: open.key }), (code) => code === 403 || code === 404);
  }
  await iot.describeThing({ thingName: other });
});

scenario("policies: the policies of a group and its parents apply to its things", async (t) => {
  const r = unique("topic");
  const device = await newDevice([mayConnect]);
  const parent = await newGroup();
  const thingGroupName = await newGroup({ parentGroupName: parent });
  await iot.attachPolicy({ policyName: await newPolicy(allow("Publish", `topic/${r}/*`)), target: arn(`thinggroup/${parent}`) });
  await iot.attachPolicy({ policyName: await newPolicy(deny("Publish", `topic/${r}/not`)), target: arn(`thinggroup/${thingGroupName}`) });
  await iot.addThingToThingGroup({ thingGroupName, thingName: device.thingName });
  const member = await connect5(t, device);
  await publishes(member, { [`${r}/a`]: true, [`${r}/not`]: false });
  await iot.removeThingFromThingGroup({ thingGroupName, thingName: device.thingName });
  await member.ended();
  await publishes(await connect5(t, device), { [`${r}/a`]: false });
});

scenario("policies: a new default version and a detachment end the connections on every node", async (t) => {
  const r = unique("topic");
  const device = await newDevice([mayConnect, allow("Publish", `topic/${r}/old`)]);
  const { policyName, certificateArn } = device;
  const connectAll = () => Promise.all(ports.map((port) => connect5(t, device, { port, clientId: unique("client") })));
  const before = await connectAll();
  for (const c of before) await publishes(c, { [`${r}/old`]: true, [`${r}/new`]: false });
  await iot.createPolicyVersion({ policyName, policyDocument: policyDocument(mayConnect, allow("Publish", `topic/${r}/new`)), setAsDefault: true });
  for (const c of before) await c.ended();

  const after = await connectAll();
  for (const c of after) await publishes(c, { [`${r}/old`]: false, [`${r}/new`]: true });
  await iot.detachPolicy({ policyName, target: certificateArn });
  for (const c of after) await c.ended();
  for (const port of ports) await refused(connect(t, device, { port }));
});

scenario("policies: a change of the thing ends the connections that depend on it", async (t) => {
  const r = unique("topic");
  const statements = [mayConnect, allow("Publish", `topic/${r}/\${iot:Connection.Thing.Attributes[site]}`)];
  const device = await newDevice(statements, { attributePayload: { attributes: { site: "north" } } });
  const { thingName, certificateArn: principal } = device;
  const inNorth = await connect5(t, device);
  await publishes(inNorth, { [`${r}/north`]: true });
  await iot.updateThing({ thingName, attributePayload: { attributes: { site: "south" } } });
  await inNorth.ended();
  const inSouth = await connect5(t, device);
  await publishes(inSouth, { [`${r}/north`]: false, [`${r}/south`]: true });
  await iot.detachThingPrincipal({ thingName, principal });
  await inSouth.ended();
  await publishes(await connect5(t, device), { [`${r}/south`]: false });
});

scenario("policies: a Deny that is attached to a parent group ends the connections of its things", async (t) => {
  const [device, parentGroupName] = [await newDevice(), await newGroup()];
  await iot.addThingToThingGroup({ thingGroupName: await newGroup({ parentGroupName }), thingName: device.thingName });
  const c = await connect(t, device);
  await iot.attachPolicy({ policyName: await newPolicy(deny("Connect", "*")), target: arn(`thinggroup/${parentGroupName}`) });
  await c.ended();
  await refused(connect(t, device));
});

scenario("policies: a client id does not give access to the messages in another certificate's session", async (t) => {
  const r = unique("topic");
  const [owner, other] = [await newDevice(), await newDevice([mayConnect, allow("Subscribe Receive", [`topicfilter/${r}/marker`, `topic/${r}/marker`])])];
  const session = { clientId: owner.thingName, clean: false };
  const before = await (await connect(t, owner, session)).subscribe(`${r}/secret`);
  before.client.end();
  await before.ended();
  const publisher = await watch(t);
  await publisher.publish(`${r}/secret`, "stored");

  // The broker may refuse the connection, or hold the messages back.
  const c = await connect(t, other, session).catch((error) => has(error, { code: (code) => code === 2 || code === 5 }));
  if (!c) return;
  await c.subscribe(`${r}/marker`);
  await publisher.publish(`${r}/secret`, "live");
  await publisher.publish(`${r}/marker`, "marker");
  has(await c.next(), { text: "marker" });
});

scenario("policies: Receive applies to shared subscriptions and to responses", async (t) => {
  const r = unique("topic");
  const device = await newDevice([mayConnect, allow("Subscribe Publish", "*"), allow("Receive", [`topic/${r}/marker`, "topic/$aws/*/rejected"])]);
  const publisher = await watch(t);
  const c = await (await connect5(t, device)).subscribe(`$share/${r}/${r}/#`);
  for (const rest of ["secret", "marker"]) await publisher.publish(`${r}/${rest}`, rest);
  has(await c.next(), { text: "marker" });

  for (const prefix of [`$aws/things/${device.thingName}/shadow/update`, `$aws/things/${device.thingName}/jobs/start-next`]) {
    await c.subscribe(`${prefix}/+`);
    await c.publish(prefix, { state: { reported: { a: 1 } } });
    await c.rejected(prefix, "{");
  }
  assert.deepEqual(c.messages.items, []);
});
