// Scenarios for every operation of ServiceBusAdministrationClient. SERVICEBUS_CONNECTION_STRING names an empty namespace.
import assert from "node:assert/strict";
import { test } from "node:test";
import { ServiceBusAdministrationClient } from "@azure/service-bus";

const connectionString = process.env.SERVICEBUS_CONNECTION_STRING;
assert.match(connectionString, /^Endpoint=sb:\/\/127\.[\d.]+:\d+;/);
const connect = (text) => new ServiceBusAdministrationClient(text, { retryOptions: { maxRetries: 0 } });
const withKey = (name, key) => connect(connectionString.replace(/SharedAccessKeyName=.*;SharedAccessKey=[^;]*/, `SharedAccessKeyName=${name};SharedAccessKey=${key}`));
const admin = connect(connectionString);

const never = "P10675199DT2H48M5.4775807S";
const missing = { code: "MessageEntityNotFoundError" };
const exists = { code: "MessageEntityAlreadyExistsError", statusCode: 409 };
const invalid = (message) => ({ statusCode: 400, message });
const unauthorized = { code: "UnauthorizedRequestError" };
const markup = `<a b="c">&amp; 'ü'\t]]></a>`;

const has = (actual, expected) => assert.deepEqual(Object.fromEntries(Object.keys(expected).map((key) => [key, actual[key]])), expected);
const isRecent = (date) => assert.ok(Math.abs(Date.now() - date) < 600_000, `${date}`);
const key = (keyName, ...accessRights) => ({ claimType: "SharedAccessKey", accessRights, keyName, primaryKey: `primary-key-of-${keyName}`, secondaryKey: `secondary-key-of-${keyName}` });

// Checks that a list has some names, as a whole, in pages of two, and from a continuation token.
async function lists(list, field, names) {
  const collect = async (iterator) => {
    const all = [];
    for await (const item of iterator) all.push(item);
    return all;
  };
  assert.deepEqual((await collect(list())).map((item) => item[field]), names);
  const pages = await collect(list().byPage({ maxPageSize: 2 }));
  assert.deepEqual(pages.map((page) => page.map((item) => item[field])), [names.slice(0, 2), names.slice(2)]);
  const rest = await collect(list().byPage({ continuationToken: pages[0].continuationToken }));
  assert.deepEqual(rest.flat().map((item) => item[field]), names.slice(2));
}

test("getNamespaceProperties", async () => {
  const properties = await admin.getNamespaceProperties();
  has(properties, { messagingSku: "Standard", messagingUnits: undefined });
  isRecent(properties.createdAt);
});

test("listQueues, listTopics, listSubscriptions, their run-time properties, and listRules", async () => {
  const names = ["a", "b", "c"];
  for (const name of names) {
    await admin.createQueue(`queue/${name}`);
    await admin.createTopic(`topic/${name}`);
    await admin.createSubscription("topic/a", name);
  }
  await admin.createRule("topic/a", "a", "x", { subject: "x" });
  await admin.createRule("topic/a", "a", "y", { sqlExpression: "y = 1" });
  for (const suffix of ["", "RuntimeProperties"]) {
    await lists(() => admin[`listQueues${suffix}`](), "name", names.map((name) => `queue/${name}`));
    await lists(() => admin[`listTopics${suffix}`](), "name", names.map((name) => `topic/${name}`));
    await lists(() => admin[`listSubscriptions${suffix}`]("topic/a"), "subscriptionName", names);
  }
  await lists(() => admin.listRules("topic/a", "a"), "name", ["$Default", "x", "y"]);
  has(await admin.getTopicRuntimeProperties("topic/a"), { subscriptionCount: 3, sqlFilterCount: 4, correlationFilterCount: 1, scheduledMessageCount: 0, sizeInBytes: 0 });
  await assert.rejects(admin.listSubscriptions("nowhere").next(), missing);
});

test("createQueue, getQueue, getQueueRuntimeProperties, updateQueue, queueExists and deleteQueue", async () => {
  has(await admin.createQueue("plain"), {
    lockDuration: "PT1M", maxSizeInMegabytes: 1024, maxDeliveryCount: 10, defaultMessageTimeToLive: never, autoDeleteOnIdle: never,
    duplicateDetectionHistoryTimeWindow: "PT10M", requiresSession: false, status: "Active", availabilityStatus: "Available", authorizationRules: undefined,
  });
  const options = {
    lockDuration: "PT45.5S", maxSizeInMegabytes: 2048, requiresDuplicateDetection: true, requiresSession: true, defaultMessageTimeToLive: "P2DT3H",
    deadLetteringOnMessageExpiration: true, duplicateDetectionHistoryTimeWindow: "PT1M", maxDeliveryCount: 2147483647, enableBatchedOperations: false,
    authorizationRules: [key("sender", "Send"), key("owner", "Manage", "Send", "Listen")], status: "ReceiveDisabled", userMetadata: markup,
    autoDeleteOnIdle: "PT1H", enableExpress: true, maxMessageSizeInKilobytes: 1024,
  };
  has(await admin.createQueue("Orders", options), { name: "Orders", ...options });
  const queue = await admin.getQueue("oRDERS");
  has(queue, { name: "Orders", ...options });
  const runtime = await admin.getQueueRuntimeProperties("Orders");
  has(runtime, { name: "Orders", totalMessageCount: 0, activeMessageCount: 0, deadLetterMessageCount: 0, sizeInBytes: 0 });
  isRecent(runtime.createdAt);

  const changes = { lockDuration: "PT5M", maxDeliveryCount: 1, defaultMessageTimeToLive: never, status: "Active", authorizationRules: [key("owner", "Manage")] };
  has(await admin.updateQueue({ ...queue, ...changes }), { ...options, ...changes });
  await assert.rejects(admin.updateQueue({ ...queue, requiresSession: false }), invalid(/RequiresSession/));
  await assert.rejects(admin.updateQueue({ ...queue, name: "nowhere" }), missing);
  await assert.rejects(admin.createQueue("orders"), exists);
  await assert.rejects(admin.createTopic("ORDERS"), exists);
  await assert.rejects(admin.createQueue("long", { lockDuration: "PT6M" }), invalid(/LockDuration/));

  assert.equal(await admin.queueExists("orders"), true);
  await admin.deleteQueue("orders");
  assert.equal(await admin.queueExists("Orders"), false);
  await assert.rejects(admin.getQueue("Orders"), missing);
  await assert.rejects(admin.deleteQueue("Orders"), missing);
});

test("createTopic, getTopic, getTopicRuntimeProperties, updateTopic, topicExists and deleteTopic", async () => {
  const options = {
    defaultMessageTimeToLive: "PT1H", maxSizeInMegabytes: 3072, requiresDuplicateDetection: true, duplicateDetectionHistoryTimeWindow: "PT20S",
    enableBatchedOperations: false, authorizationRules: [key("owner", "Manage")], status: "SendDisabled", userMetadata: markup, supportOrdering: true, autoDeleteOnIdle: "P427D",
  };
  has(await admin.createTopic("Events", options), { name: "Events", ...options });
  const topic = await admin.getTopic("events");
  has(topic, { name: "Events", ...options });
  const changes = { duplicateDetectionHistoryTimeWindow: "P7D", status: "Active", userMetadata: "other" };
  has(await admin.updateTopic({ ...topic, ...changes }), { ...options, ...changes });
  isRecent((await admin.getTopicRuntimeProperties("Events")).modifiedAt);
  await assert.rejects(admin.updateTopic({ ...topic, enablePartitioning: true }), invalid(/Partitioning/));

  await admin.createSubscription("Events", "all");
  assert.equal(await admin.topicExists("Events"), true);
  await admin.deleteTopic("Events");
  assert.equal(await admin.topicExists("Events"), false);
  await admin.createTopic("Events");
  assert.equal(await admin.subscriptionExists("Events", "all"), false);
});

test("createSubscription, getSubscription, getSubscriptionRuntimeProperties, updateSubscription, subscriptionExists and deleteSubscription", async () => {
  await admin.createTopic("news");
  await admin.createQueue("Reader");
  const options = {
    lockDuration: "PT10S", defaultMessageTimeToLive: "P366D", deadLetteringOnMessageExpiration: true, deadLetteringOnFilterEvaluationExceptions: false,
    maxDeliveryCount: 3, enableBatchedOperations: false, status: "Disabled", userMetadata: markup, autoDeleteOnIdle: "PT5M",
  };
  const defaultRuleOptions = { name: "first", filter: { sqlExpression: "color = 'red'" } };
  const created = await admin.createSubscription("NEWS", "Sport", { ...options, forwardTo: "reader", forwardDeadLetteredMessagesTo: "Reader", defaultRuleOptions });
  has(created, { topicName: "news", subscriptionName: "Sport", ...options });
  assert.match(created.forwardTo, /^sb:\/\/.*\/reader$/);
  assert.deepEqual([await admin.ruleExists("news", "Sport", "first"), await admin.ruleExists("news", "Sport", "$Default")], [true, false]);
  const subscription = await admin.getSubscription("news", "sport");
  assert.deepEqual({ ...subscription }, { ...created });
  has(await admin.getSubscriptionRuntimeProperties("news", "Sport"), { subscriptionName: "Sport", totalMessageCount: 0, transferMessageCount: 0 });

  has(await admin.updateSubscription({ ...subscription, forwardTo: undefined, maxDeliveryCount: 4 }), { ...options, forwardTo: undefined, maxDeliveryCount: 4 });
  await assert.rejects(admin.updateSubscription({ ...subscription, forwardTo: "nowhere" }), invalid(/nowhere/));
  await assert.rejects(admin.createSubscription("news", "SPORT"), exists);
  await assert.rejects(admin.createSubscription("nowhere", "Sport"), missing);

  assert.equal(await admin.subscriptionExists("news", "Sport"), true);
  await admin.deleteSubscription("news", "Sport");
  await assert.rejects(admin.getSubscription("news", "Sport"), missing);
});

test("createRule, getRule, updateRule, ruleExists and deleteRule", async () => {
  await admin.createTopic("shop");
  await admin.createSubscription("shop", "s");
  has((await admin.getRule("shop", "s", "$default")).filter, { sqlExpression: "1=1" });
  const values = { text: markup, whole: 3, fraction: 0.25, yes: true, date: new Date("2030-01-31T12:00:00.123Z") };
  const sqlParameters = Object.fromEntries(Object.entries(values).map(([name, value]) => [`@${name}`, value]));
  const sql = { sqlExpression: "a = @text OR b < @whole AND b > @fraction OR c = @yes OR d > @date", sqlParameters };
  const action = { sqlExpression: "SET e = @text", sqlParameters: { "@text": "x" } };
  const correlation = {
    correlationId: "1", messageId: "2", to: "3", replyTo: "4", subject: "5", sessionId: "6", replyToSessionId: "7", contentType: "8", applicationProperties: values,
  };
  has(await admin.createRule("shop", "s", "Rule", sql, action), { name: "Rule", filter: sql, action });
  const rule = await admin.getRule("shop", "s", "rule");
  has(rule, { name: "Rule", filter: sql, action });
  await admin.updateRule("shop", "s", { ...rule, filter: correlation, action: {} });
  has(await admin.getRule("shop", "s", "Rule"), { filter: correlation, action: { sqlExpression: undefined, sqlParameters: undefined } });
  await assert.rejects(admin.createRule("shop", "s", "RULE", sql), exists);
  await assert.rejects(admin.createRule("shop", "s", "broken", { sqlExpression: "a = = 1" }), invalid(/broken/));
  await assert.rejects(admin.updateRule("shop", "s", { ...rule, name: "nowhere" }), missing);

  assert.equal(await admin.ruleExists("shop", "s", "Rule"), true);
  await admin.deleteRule("shop", "s", "Rule");
  assert.equal(await admin.ruleExists("shop", "s", "Rule"), false);
  await assert.rejects(admin.deleteRule("shop", "s", "Rule"), missing);
});

test("the key of a topic manages only that topic, and only while it exists", async () => {
  const [owner, listener] = [key("owner", "Manage"), key("listener", "Listen")];
  await admin.createQueue("private");
  const topic = await admin.createTopic("Keyed");
  await admin.updateTopic({ ...topic, authorizationRules: [owner, listener] });
  const client = withKey("owner", owner.secondaryKey);
  await client.createSubscription("keyed", "s");
  await assert.rejects(client.createSubscription("keyed", "f", { forwardTo: "private" }), unauthorized);
  await assert.rejects(client.getQueue("private"), unauthorized);
  await assert.rejects(withKey("listener", listener.primaryKey).getTopic("Keyed"), unauthorized);
  await admin.updateTopic(topic);
  await assert.rejects(client.getTopic("Keyed"), unauthorized);
});

test("one of several clients creates a name", async () => {
  const winners = async (attempts) => {
    const results = await Promise.allSettled(attempts);
    results.filter((r) => r.status === "rejected").forEach((r) => has(r.reason, exists));
    return results.filter((r) => r.status === "fulfilled").length;
  };
  const names = ["race", "Race", "RACE", "race"];
  assert.equal(await winners(names.flatMap((name) => [admin.createQueue(name), admin.createTopic(name)])), 1);
  await admin.createTopic("track");
  assert.equal(await winners(names.map((name) => admin.createSubscription("track", name))), 1);
  assert.equal(await winners(names.map((name, i) => admin.createRule("track", "race", name, { subject: `${i}` }))), 1);
});
