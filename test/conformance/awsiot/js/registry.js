// Things, their types and groups, and tags. The source is the service model of the control API.
import assert from "node:assert/strict";
import * as control from "@aws-sdk/client-iot";
import { allow, arn, backendKey, clients, iot, newGroup, newThing, policyDocument, ports } from "./lib/backend.js";
import { containing, date, exists, fails, has, invalid, is, missing, paged, scenario, text, unique } from "./lib/scenario.js";

const versionConflict = (request) => fails(request, 409, "VersionConflictException");
const groupNames = (groups) => groups.map((group) => group.groupName).sort();

scenario("registry: a thing", async () => {
  const thingName = unique("thing:a_b");
  const attributePayload = { attributes: { room: "kitchen", floor: "1" } };
  await missing(iot.describeThing({ thingName }));
  const created = await iot.createThing({ thingName, attributePayload });
  const identity = { thingName, thingArn: arn(`thing/${thingName}`), thingId: created.thingId };
  has(created, { ...identity, thingId: text });
  has(await iot.createThing({ thingName, attributePayload }), identity);
  await exists(iot.createThing({ thingName, attributePayload: { attributes: { room: "hall" } } }));
  for (const port of ports) {
    has(await clients(backendKey, { port }).iot.describeThing({ thingName }), { ...identity, ...attributePayload, defaultClientId: thingName, version: 1, thingTypeName: undefined });
  }

  await iot.updateThing({ thingName, expectedVersion: 1, attributePayload: { merge: true, attributes: { floor: "", color: "red" } } });
  has(await iot.describeThing({ thingName }), { attributes: { room: "kitchen", color: "red" }, version: 2 });
  await versionConflict(iot.updateThing({ thingName, expectedVersion: 1, attributePayload }));
  await iot.updateThing({ thingName, attributePayload: { attributes: { only: "this" } } });
  has(await iot.describeThing({ thingName }), { attributes: { only: "this" }, version: 3 });

  await versionConflict(iot.deleteThing({ thingName, expectedVersion: 2 }));
  await iot.deleteThing({ thingName, expectedVersion: 3 });
  await missing(iot.describeThing({ thingName }));
  await missing(iot.updateThing({ thingName, attributePayload }));
  await iot.deleteThing({ thingName });
  await iot.createThing({ thingName });
  has(await iot.describeThing({ thingName }), { attributes: {}, version: 1, thingId: (id) => id !== created.thingId });

  for (const name of ["a/b", "a+", "#", "a b", "*", "x".repeat(129)]) await invalid(iot.createThing({ thingName: name }));
});

scenario("registry: things are listed by attribute and by type", async () => {
  const [attributeName, thingTypeName] = [unique("site"), unique("type")];
  await iot.createThingType({ thingTypeName });
  const at = (value, more) => newThing({ attributePayload: { attributes: { [attributeName]: value } }, ...more });
  const things = [await at("north"), await at("north"), await at("north", { thingTypeName }), await at("northwest"), await at("south")];
  const list = async (filter, maxResults = 2) =>
    (await paged((nextToken) => iot.listThings({ ...filter, maxResults, nextToken }), "things", maxResults)).map((thing) => thing.thingName).sort();
  assert.deepEqual(await list({ attributeName, attributeValue: "north" }), things.slice(0, 3));
  assert.deepEqual(await list({ attributeName, attributeValue: "north", usePrefixAttributeValue: true }), things.slice(0, 4));
  assert.deepEqual((await list({}, 25)).filter((name) => things.includes(name)), things);
  is((await iot.listThings({ thingTypeName })).things, [
    { thingName: things[2], thingArn: arn(`thing/${things[2]}`), thingTypeName, attributes: { [attributeName]: "north" }, version: 1 },
  ]);
});

scenario("registry: a thing type", async () => {
  const thingTypeName = unique("type");
  const thingTypeProperties = { thingTypeDescription: "lamps", searchableAttributes: ["model"] };
  await missing(newThing({ thingTypeName }));
  const { thingTypeId, thingTypeArn } = await iot.createThingType({ thingTypeName, thingTypeProperties });
  is([thingTypeId, thingTypeArn], [text, arn(`thingtype/${thingTypeName}`)]);
  await exists(iot.createThingType({ thingTypeName, thingTypeProperties: { thingTypeDescription: "others" } }));
  has(await iot.describeThingType({ thingTypeName }), { thingTypeId, thingTypeArn, thingTypeProperties, thingTypeMetadata: { deprecated: false, creationDate: date } });
  has((await iot.listThingTypes({ thingTypeName })).thingTypes[0], { thingTypeName, thingTypeArn, thingTypeProperties });

  const thingName = await newThing();
  await iot.updateThing({ thingName, thingTypeName });
  has(await iot.describeThing({ thingName }), { thingTypeName });
  await invalid(iot.deleteThingType({ thingTypeName }));
  await iot.deprecateThingType({ thingTypeName });
  has((await iot.describeThingType({ thingTypeName })).thingTypeMetadata, { deprecated: true, deprecationDate: date });
  await invalid(newThing({ thingTypeName }));
  await iot.updateThing({ thingName, removeThingType: true });
  has(await iot.describeThing({ thingName }), { thingTypeName: undefined });
  await iot.deleteThingType({ thingTypeName });
  await missing(iot.describeThingType({ thingTypeName }));
});

scenario("registry: a group and its members", async () => {
  const thingGroupName = unique("group");
  const thingGroupArn = arn(`thinggroup/${thingGroupName}`);
  const thingGroupProperties = { thingGroupDescription: "lamps", attributePayload: { attributes: { site: "north" } } };
  const created = await iot.createThingGroup({ thingGroupName, thingGroupProperties });
  has(created, { thingGroupName, thingGroupArn, thingGroupId: text });
  await exists(iot.createThingGroup({ thingGroupName, thingGroupProperties: { thingGroupDescription: "others" } }));
  const described = await iot.describeThingGroup({ thingGroupName });
  has(described, { thingGroupArn, thingGroupId: created.thingGroupId, thingGroupProperties, version: 1 });
  has(described.thingGroupMetadata, { creationDate: date, parentGroupName: undefined });
  const change = { thingGroupName, thingGroupProperties: { thingGroupDescription: "lights" }, expectedVersion: 1 };
  has(await iot.updateThingGroup(change), { version: 2 });
  await versionConflict(iot.updateThingGroup(change));
  is((await iot.listThingGroups({ namePrefixFilter: thingGroupName })).thingGroups, [{ groupName: thingGroupName, groupArn: thingGroupArn }]);

  const [a, b, c] = [await newThing(), await newThing(), await newThing()];
  const members = async () => (await paged((nextToken) => iot.listThingsInThingGroup({ thingGroupName, maxResults: 2, nextToken }), "things", 2)).sort();
  await iot.addThingToThingGroup({ thingGroupName, thingName: a });
  await iot.addThingToThingGroup({ thingGroupName, thingName: a });
  await iot.addThingToThingGroup({ thingGroupArn, thingArn: arn(`thing/${b}`) });
  await iot.updateThingGroupsForThing({ thingName: c, thingGroupsToAdd: [thingGroupName] });
  await missing(iot.addThingToThingGroup({ thingGroupName, thingName: "nowhere" }));
  await missing(iot.addThingToThingGroup({ thingGroupName: "nowhere", thingName: a }));
  assert.deepEqual(await members(), [a, b, c]);
  is((await iot.listThingGroupsForThing({ thingName: a })).thingGroups, [{ groupName: thingGroupName, groupArn: thingGroupArn }]);
  await iot.removeThingFromThingGroup({ thingGroupName, thingName: a });
  await iot.deleteThing({ thingName: b });
  assert.deepEqual(await members(), [c]);

  await iot.deleteThingGroup({ thingGroupName });
  await missing(iot.describeThingGroup({ thingGroupName }));
  assert.deepEqual((await iot.listThingGroupsForThing({ thingName: c })).thingGroups, []);
  await iot.createThingGroup({ thingGroupName });
  assert.deepEqual(await members(), []);
});

scenario("registry: groups within groups", async () => {
  const root = await newGroup();
  const middle = await newGroup({ parentGroupName: root });
  const leaf = await newGroup({ parentGroupName: middle });
  await missing(newGroup({ parentGroupName: "nowhere" }));
  has((await iot.describeThingGroup({ thingGroupName: leaf })).thingGroupMetadata, {
    parentGroupName: middle,
    rootToParentThingGroups: [root, middle].map((groupName) => ({ groupName, groupArn: arn(`thinggroup/${groupName}`) })),
  });
  assert.deepEqual(groupNames((await iot.listThingGroups({ parentGroup: root, recursive: false })).thingGroups), [middle]);
  assert.deepEqual(groupNames((await iot.listThingGroups({ parentGroup: root, recursive: true })).thingGroups), [middle, leaf]);
  const thingName = await newThing();
  await iot.addThingToThingGroup({ thingGroupName: leaf, thingName });
  has(await iot.listThingsInThingGroup({ thingGroupName: root }), { things: [] });
  has(await iot.listThingsInThingGroup({ thingGroupName: root, recursive: true }), { things: [thingName] });
  await invalid(iot.deleteThingGroup({ thingGroupName: middle }));
});

scenario("registry: tags", async () => {
  const [name, tags] = [unique("tagged"), [{ Key: "owner", Value: "a b&c" }, { Key: "stage", Value: "test" }]];
  const tagsOf = async (resourceArn) => (await iot.listTagsForResource({ resourceArn })).tags.sort((a, b) => a.Key.localeCompare(b.Key));
  for (const resourceArn of [
    (await iot.createThingGroup({ thingGroupName: name, tags })).thingGroupArn,
    (await iot.createThingType({ thingTypeName: name, tags })).thingTypeArn,
    (await iot.createPolicy({ policyName: name, policyDocument: policyDocument(allow("Connect", "*")), tags })).policyArn,
    (await iot.createJob({ jobId: name, targets: [arn(`thing/${await newThing()}`)], document: "{}", tags })).jobArn,
  ]) {
    assert.deepEqual(await tagsOf(resourceArn), tags);
    await iot.tagResource({ resourceArn, tags: [{ Key: "stage", Value: "live" }, { Key: "team", Value: "x" }] });
    await iot.untagResource({ resourceArn, tagKeys: ["owner"] });
    assert.deepEqual(await tagsOf(resourceArn), [{ Key: "stage", Value: "live" }, { Key: "team", Value: "x" }]);
  }
  assert.deepEqual(await tagsOf(arn(`thinggroup/${await newGroup()}`)), []);
  await missing(iot.tagResource({ resourceArn: arn("thinggroup/nowhere"), tags }));
});

scenario("registry: other operations are refused by name", async () => {
  for (const [operation, request] of Object.entries({
    SearchIndex: { queryString: "thingName:*" },
    CreateAuthorizer: { authorizerName: "a", authorizerFunctionArn: "f" },
    CreateRoleAlias: { roleAlias: "a", roleArn: "r" },
    ListStreams: {},
    DescribeAccountAuditConfiguration: {},
    CreateDynamicThingGroup: { thingGroupName: "a", queryString: "*" },
    TransferCertificate: { certificateId: "0".repeat(64), targetAwsAccount: "123456789012" },
  })) {
    await fails(iot[operation[0].toLowerCase() + operation.slice(1)](request), 400, text, containing(operation));
  }
});

scenario("registry: every operation survives a request with nothing but its path, and none is taken for another", async () => {
  const operations = Object.keys(control).flatMap((name) => name.match(/^([A-Z].+)Command$/)?.[1] ?? []);
  for (const operation of operations) {
    const request = {};
    let error, label;
    do {
      if (label) request[label] = unique("nothing");
      error = await iot.send(new control[`${operation}Command`](request)).then(() => undefined, (e) => e);
      label = error?.message.match(/HTTP label: (\w+)/)?.[1];
    } while (label);
    if (!error) continue;
    const others = error.message.split(/\W/).filter((word) => word !== operation && operations.includes(word));
    const missing = operation.endsWith("TopicRule") ? 401 : 404; // these operations have no exception for a missing resource
    is({ operation, status: error.$metadata?.httpStatusCode, others }, { operation, status: (status) => status === 400 || status === missing, others: [] });
  }
});
