// Topic rules: their API, their actions, and basic ingest.
import assert from "node:assert/strict";
import { once } from "node:events";
import { createServer } from "node:http";
import { text as bodyOf } from "node:stream/consumers";
import { allow, arn, clients, data, getShadow, iot, keyOf, newDevice, updateShadow } from "./lib/backend.js";
import { connect, watch } from "./lib/devices.js";
import { Inbox, containing, date, eventually, exists, fails, forbidden, has, invalid, is, milliseconds, paged, scenario, unique } from "./lib/scenario.js";

const roleArn = "arn:aws:iam::000000000000:role/republisher";
const republish = (topic, more) => ({ republish: { roleArn, topic, qos: 1, ...more } });
const newName = () => unique("rule").replace("-", "_");

async function newRule(topicRulePayload) {
  const ruleName = newName();
  await iot.createTopicRule({ ruleName, topicRulePayload });
  return ruleName;
}

scenario("rules: a rule is stored, listed, replaced, disabled and deleted", async (t) => {
  const [ruleName, root] = [newName(), unique("topic")];
  const headers = { contentType: "application/json", userProperties: [{ key: "from", value: "${clientid()}" }] };
  const rule = {
    sql: `SELECT temperature AS t, topic(2) AS room, timestamp() AS at FROM '${root}/+/in' WHERE temperature > 50`, description: "too warm",
    actions: [republish(`${root}/\${topic(2)}/out`, { headers })], errorAction: republish(`${root}/errors`), ruleDisabled: false, awsIotSqlVersion: "2016-03-23",
  };
  await iot.createTopicRule({ ruleName, topicRulePayload: rule, tags: "team=climate" });
  await exists(iot.createTopicRule({ ruleName, topicRulePayload: rule }));
  const ruleArn = arn(`rule/${ruleName}`);
  const stored = await iot.getTopicRule({ ruleName });
  has(stored, { ruleArn });
  has(stored.rule, { ...rule, ruleName, createdAt: date });
  await iot.tagResource({ resourceArn: ruleArn, tags: [{ Key: "floor", Value: "2" }] });
  const listed = await paged((nextToken) => iot.listTopicRules({ topic: `${root}/+/in`, maxResults: 2, nextToken }), "rules", 2);
  is(listed, [{ ruleArn, ruleName, topicPattern: `${root}/+/in`, createdAt: date, ruleDisabled: false }]);

  const watcher = await watch(t, `${root}/+/out`);
  const device = await connect(t, await newDevice());
  const report = (temperature) => device.publish(`${root}/attic/in`, JSON.stringify({ temperature }));
  await report(50);
  await report(51);
  is(await watcher.json(`${root}/attic/out`), { t: 51, room: "attic", at: milliseconds });

  await iot.disableTopicRule({ ruleName });
  await report(52);
  await iot.replaceTopicRule({ ruleName, topicRulePayload: { ...rule, sql: `SELECT temperature FROM '${root}/+/in'`, ruleDisabled: true } });
  has((await iot.getTopicRule({ ruleName })).rule, { ruleDisabled: true });
  await iot.enableTopicRule({ ruleName });
  await report(3);
  await eventually(async () => is(await watcher.json(`${root}/attic/out`), { temperature: 3 })); // the rule may repeat a message when it starts again
  has(await iot.listTagsForResource({ resourceArn: ruleArn }), { tags: [{ Key: "floor", Value: "2" }, { Key: "team", Value: "climate" }] });

  await iot.deleteTopicRule({ ruleName });
  await fails(iot.getTopicRule({ ruleName }), 401, "UnauthorizedException");
});

scenario("rules: basic ingest reaches one rule, which updates a shadow", async (t) => {
  const ruleName = await newRule({
    sql: "SELECT {'reported': {'level': level, 'by': clientid()}} AS state",
    actions: [republish("$$aws/things/${topic(2)}/shadow/update")],
  });
  const thing = await newDevice([allow("Connect", "client/*"), allow("Publish", `topic/$aws/rules/${ruleName}/*`)]);
  await (await connect(t, thing)).publish(`$aws/rules/${ruleName}/tanks/${thing.thingName}`, '{"level": 7}');
  await eventually(async () => has(await getShadow(thing.thingName), { state: { reported: { level: 7, by: thing.thingName } } }));
});

scenario("rules: a request is tried three times, and then the error action runs", async (t) => {
  const requests = new Inbox();
  const server = createServer(async (request, response) => {
    requests.put({ url: request.url, key: request.headers["x-key"], body: await bodyOf(request) });
    response.writeHead(request.url.endsWith("down") ? 503 : 200).end();
  });
  await once(server.listen(0, "127.0.0.1"), "listening");
  t.after(() => server.close());
  const topic = unique("topic");
  const url = `http://127.0.0.1:${server.address().port}`;
  const ruleName = await newRule({
    sql: `SELECT VALUE n FROM '${topic}'`, errorAction: republish(`${topic}/errors`),
    actions: [{ http: { url: `${url}/\${path}`, confirmationUrl: url, headers: [{ key: "x-key", value: "${n}" }] } }],
  });
  const watcher = await watch(t, `${topic}/errors`);
  await data.publish({ topic, qos: 1, payload: '{"path": "a b", "n": 1}' });
  is(await requests.take(), { url: "/a%20b", key: "1", body: "1" });
  const payload = '{"path": "down", "n": 2}';
  await data.publish({ topic, qos: 1, payload });
  for (let attempt = 0; attempt < 3; attempt++) has(await requests.take(), { url: "/down" });
  has(await watcher.json(`${topic}/errors`), {
    ruleName, topic, base64OriginalPayload: Buffer.from(payload).toString("base64"),
    failures: [{ failedAction: "HttpAction", failedResource: url, errorMessage: containing("503") }],
  });
});

scenario("rules: a device's request about its shadow is a message for rules", async (t) => {
  const thing = await newDevice([allow("Connect", "client/*"), allow("Publish", "topic/$aws/things/*")]);
  const [request, topic] = [`$aws/things/${thing.thingName}/shadow/update`, unique("topic")];
  await newRule({ sql: `SELECT state.reported.level AS level, clientid() AS by FROM '${request}'`, actions: [republish(topic)] });
  const watcher = await watch(t, topic);
  await (await connect(t, thing)).publish(request, '{"state": {"reported": {"level": 7}}}');
  has(await watcher.json(topic), { level: 7, by: thing.thingName });
  await eventually(async () => has(await getShadow(thing.thingName), { state: { reported: { level: 7 } } }));
});

scenario("rules: a loop through a shadow ends after 16 hops", async () => {
  const { thingName } = await newDevice();
  await newRule({
    sql: `SELECT {'reported': {'seen': version}} AS state FROM '$aws/things/${thingName}/shadow/update/accepted'`,
    actions: [republish(`$$aws/things/${thingName}/shadow/update`)],
  });
  for (const last of [17, 34]) {
    await updateShadow(thingName, { state: { desired: { last } } });
    await eventually(async () => has(await getShadow(thingName), { version: last }));
  }
});

scenario("rules: presence events are messages like others", async (t) => {
  const [thing, topic] = [await newDevice(), unique("topic")];
  await newRule({ sql: `SELECT clientId, eventType FROM '$aws/events/presence/+/${thing.thingName}'`, actions: [republish(topic)] });
  const watcher = await watch(t, topic);
  await connect(t, thing);
  is(await watcher.json(topic), { clientId: thing.thingName, eventType: "connected" });
});

scenario("rules: what is not supported is refused by name", async () => {
  const sql = "SELECT * FROM 'a'";
  await invalid(newRule({ sql, actions: [{ lambda: { functionArn: arn("function/f") } }] }), containing("action lambda"));
  await invalid(newRule({ sql, actions: [], awsIotSqlVersion: "2015-10-08" }), containing("2015-10-08"));
  await fails(newRule({ sql: "SELECT get_dynamodb('t') FROM 'a'", actions: [] }), 400, "SqlParseException", containing("line 1, column 8"));
  await forbidden(clients(keyOf("observer")).iot.createTopicRule({ ruleName: newName(), topicRulePayload: { sql, actions: [] } }));
  assert.ok((await clients(keyOf("observer")).iot.listTopicRules({})).rules);
  await forbidden(clients(keyOf("visitor")).iot.listTopicRules({}));
});
