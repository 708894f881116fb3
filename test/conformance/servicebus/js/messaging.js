// Scenarios for every operation of the sender, the receiver, the session receiver and the rule manager.
// SERVICEBUS_CONNECTION_STRING names an empty namespace. Each scenario has entities of its own, so they run side by side.
import assert from "node:assert/strict";
import { createHmac } from "node:crypto";
import { describe, test } from "node:test";
import { ServiceBusAdministrationClient, ServiceBusClient } from "@azure/service-bus";
import Long from "long";

const connectionString = process.env.SERVICEBUS_CONNECTION_STRING;
assert.match(connectionString, /^Endpoint=sb:\/\/127\.[\d.]+:\d+;/);
const admin = new ServiceBusAdministrationClient(connectionString);

let entities = 0;

// Runs a scenario with a client, and with a function that makes a queue and returns its name.
function scenario(name, body) {
  test(name, { timeout: 60_000 }, async (t) => {
    const client = connect(t, connectionString);
    await body(client, async (options) => (await admin.createQueue(`queue-${++entities}`, options)).name, t);
  });
}

function connect(t, text) {
  const client = new ServiceBusClient(text, { retryOptions: { maxRetries: 0 } });
  t.after(() => client.close());
  return client;
}

const bodies = (messages) => messages.map((m) => m.body);
const withBodies = (all, more) => all.map((body) => ({ body, ...more }));
const has = (actual, expected) => assert.deepEqual(Object.fromEntries(Object.keys(expected).map((key) => [key, actual[key]])), expected);
const soon = (milliseconds) => new Date(Date.now() + milliseconds);
const peekAll = (receiver) => receiver.peekMessages(250, { fromSequenceNumber: Long.ZERO });
const deadLetters = (client, ...path) => client.createReceiver(...path, { subQueueType: "deadLetter" });
const manual = { maxAutoLockRenewalDurationInMs: 0 };

async function receive(receiver, count) {
  const all = [];
  while (all.length < count) all.push(...(await receiver.receiveMessages(count - all.length)));
  return all;
}

// Returns the first messages that subscribe passes on.
async function subscribed(receiver, count) {
  const all = [];
  let subscription;
  return new Promise((resolve, reject) => {
    const processMessage = async (m) => {
      await receiver.completeMessage(m);
      if (all.push(m) === count) resolve(all);
    };
    subscription = receiver.subscribe({ processMessage, processError: async ({ error }) => reject(error) }, { autoCompleteMessages: false });
  }).finally(() => subscription.close());
}

async function collect(iterator) {
  const all = [];
  for await (const item of iterator) all.push(item);
  return all;
}

async function iterated(receiver, count) {
  const all = [];
  for await (const m of receiver.getMessageIterator()) {
    await receiver.completeMessage(m);
    if (all.push(m) === count) return all;
  }
}

async function topicWith(subscriptions, options) {
  const { name } = await admin.createTopic(`topic-${++entities}`, options);
  for (const [subscription, settings] of Object.entries(subscriptions)) await admin.createSubscription(name, subscription, settings);
  return name;
}

describe("sender", { concurrency: true }, () => {
  scenario("sendMessages keeps all fields", async (client, queue) => {
    const name = await queue();
    const sent = {
      body: { a: [1, "ü"] }, messageId: "id", contentType: "application/json", correlationId: "c", subject: "s", to: "t", replyTo: "r",
      replyToSessionId: "rs", partitionKey: "p", timeToLive: 600_000, applicationProperties: { text: "x", number: 1.5, flag: true, nothing: null },
    };
    await client.createSender(name).sendMessages(sent);
    const [m] = await receive(client.createReceiver(name), 1);
    has(m, { ...sent, deliveryCount: 0, state: "active" });
    assert.equal(m.expiresAtUtc - m.enqueuedTimeUtc, sent.timeToLive);
    assert.ok(m.lockedUntilUtc > new Date() && m.sequenceNumber.equals(1));
  });

  scenario("sendMessages of AMQP bodies", async (client, queue) => {
    const name = await queue();
    const sent = [{ bodyType: "value", body: { a: 1 }, footer: { f: "x" } }, { bodyType: "sequence", body: [[1, 2], [3]] }, { bodyType: "data", body: Buffer.from([0, 255]) }];
    await client.createSender(name).sendMessages(sent);
    const got = await receive(client.createReceiver(name), sent.length);
    got.forEach((m, i) => has({ ...m._rawAmqpMessage, body: m.body }, sent[i]));
  });

  scenario("createMessageBatch", async (client, queue) => {
    const name = await queue();
    const sender = client.createSender(name);
    const batch = await sender.createMessageBatch();
    while (batch.tryAddMessage({ body: Buffer.alloc(100), messageId: `${batch.count}` }));
    assert.ok(batch.count > 5000);
    await sender.sendMessages(batch);
    const got = await receive(client.createReceiver(name, { receiveMode: "receiveAndDelete" }), batch.count);
    assert.deepEqual(got.map((m) => m.messageId), got.map((_, i) => `${i}`));
  });

  scenario("scheduleMessages and cancelScheduledMessages", async (client, queue) => {
    const name = await queue();
    const [sender, receiver] = [client.createSender(name), client.createReceiver(name)];
    const numbers = await sender.scheduleMessages(withBodies(["cancelled", "kept"]), soon(600_000));
    await sender.cancelScheduledMessages(numbers[0]);
    const [kept, ...others] = await peekAll(receiver);
    has({ ...kept, others }, { body: "kept", state: "scheduled", sequenceNumber: numbers[1], others: [] });
    const due = soon(1000);
    await sender.sendMessages({ body: "due", scheduledEnqueueTimeUtc: due });
    has((await receive(receiver, 1))[0], { body: "due", state: "active" });
    assert.ok(new Date() >= due);
  });

  scenario("scheduleMessages of many", async (client, queue) => {
    const numbers = await client.createSender(await queue()).scheduleMessages(withBodies(Array(2000).fill(1)), soon(600_000));
    assert.deepEqual(numbers.map(Number), numbers.map((_, i) => i + 1));
  });

  scenario("scheduleMessages for a topic", async (client) => {
    const topic = await topicWith({ a: {}, b: {} });
    const sender = client.createSender(topic);
    const [number] = await sender.scheduleMessages({ body: "cancelled" }, soon(600_000));
    await sender.cancelScheduledMessages([number]);
    await sender.scheduleMessages({ body: "due" }, soon(1000));
    for (const name of ["a", "b"]) assert.deepEqual(bodies(await receive(client.createReceiver(topic, name), 1)), ["due"]);
    assert.equal((await admin.getTopicRuntimeProperties(topic)).scheduledMessageCount, 0);
  });

  scenario("duplicates are dropped", async (client, queue) => {
    const detects = { requiresDuplicateDetection: true };
    for (const path of [[await queue(detects)], [await topicWith({ a: {} }, detects), "a"]]) {
      const sender = client.createSender(path[0]);
      await sender.sendMessages([{ body: 1, messageId: "a" }, { body: 2, messageId: "a" }]);
      await sender.sendMessages({ body: 3, messageId: "a" });
      await sender.sendMessages({ body: 4, messageId: "b" });
      assert.deepEqual(bodies(await receive(client.createReceiver(...path), 2)), [1, 4]);
    }
  });

  scenario("messages are forwarded", async (client, queue) => {
    const end = await queue();
    const topic = await topicWith({ on: { forwardTo: await queue({ forwardTo: end }) } });
    await client.createSender(await queue({ forwardTo: topic })).sendMessages(withBodies([1, 2]));
    assert.deepEqual(bodies(await receive(client.createReceiver(end), 2)), [1, 2]);
  });

  scenario("refusals", async (client, queue) => {
    const send = (name, message = { body: 1 }) => client.createSender(name).sendMessages(message);
    await assert.rejects(send("missing"), { code: "MessagingEntityNotFound" });
    await assert.rejects(send(await queue({ status: "SendDisabled" })), { code: "MessagingEntityDisabled" });
    await assert.rejects(send(await queue({ requiresSession: true })), /SessionId was not set/);
    await assert.rejects(send(await queue({ maxMessageSizeInKilobytes: 1024 }), { body: Buffer.alloc(2 << 20) }), { code: "MessageSizeExceeded" });
    await send(await topicWith({}));
  });
});

describe("receiver", { concurrency: true }, () => {
  const filled = async (client, name, all) => {
    await client.createSender(name).sendMessages(withBodies(all));
    return client.createReceiver(name, manual);
  };

  scenario("receiveMessages, subscribe, getMessageIterator and completeMessage", async (client, queue) => {
    const name = await queue();
    const receiver = await filled(client, name, [1, 2, 3, 4, 5]);
    await receiver.completeMessage((await receive(receiver, 1))[0]);
    assert.deepEqual(bodies(await iterated(receiver, 2)), [2, 3]);
    assert.deepEqual(bodies(await subscribed(receiver, 2)), [4, 5]);
    assert.deepEqual(await client.createReceiver(name).receiveMessages(1, { maxWaitTimeInMs: 100 }), []);
    assert.deepEqual(await peekAll(receiver), []);
  });

  scenario("peekMessages", async (client, queue) => {
    const receiver = await filled(client, await queue(), [1, 2, 3]);
    await receive(receiver, 1);
    assert.deepEqual(bodies(await receiver.peekMessages(2)), [1, 2]);
    assert.deepEqual(bodies(await receiver.peekMessages(2)), [3]);
    assert.deepEqual(await receiver.peekMessages(2), []);
    assert.deepEqual(bodies(await receiver.peekMessages(1, { fromSequenceNumber: Long.fromInt(2) })), [2]);
  });

  scenario("abandonMessage up to the limit", async (client, queue) => {
    const name = await queue({ maxDeliveryCount: 2 });
    const receiver = await filled(client, name, [1]);
    await receiver.abandonMessage((await receive(receiver, 1))[0], { attempt: 1 });
    const [again] = await receive(receiver, 1);
    has(again, { deliveryCount: 1, applicationProperties: { attempt: 1 } });
    await receiver.abandonMessage(again);
    has((await receive(deadLetters(client, name), 1))[0], { body: 1, deadLetterReason: "MaxDeliveryCountExceeded" });
  });

  scenario("deferMessage and receiveDeferredMessages", async (client, queue) => {
    const name = await queue();
    const receiver = await filled(client, name, [1, 2]);
    const numbers = [];
    for (const m of await receive(receiver, 2)) {
      await receiver.deferMessage(m, { why: "later" });
      numbers.push(m.sequenceNumber);
    }
    assert.deepEqual((await peekAll(receiver)).map((m) => m.state), ["deferred", "deferred"]);
    const [one, two] = await receiver.receiveDeferredMessages(numbers);
    has(one, { body: 1, deliveryCount: 1, applicationProperties: { why: "later" } });
    await receiver.completeMessage(one);
    await receiver.abandonMessage(two);
    assert.deepEqual(bodies(await client.createReceiver(name, { receiveMode: "receiveAndDelete" }).receiveDeferredMessages(numbers[1])), [2]);
    await assert.rejects(receiver.receiveDeferredMessages(numbers[1]), { code: "MessageNotFound" });
  });

  scenario("deadLetterMessage", async (client, queue) => {
    const name = await queue();
    const [receiver, dead] = [await filled(client, name, [1]), deadLetters(client, name)];
    const why = { deadLetterReason: "reason", deadLetterErrorDescription: "description" };
    await receiver.deadLetterMessage((await receive(receiver, 1))[0], { ...why, extra: 1 });
    const [m] = await receive(dead, 1);
    has({ ...m, ...m.applicationProperties }, { ...why, body: 1, extra: 1 });
    has(await admin.getQueueRuntimeProperties(name), { activeMessageCount: 0, deadLetterMessageCount: 1 });
    await dead.completeMessage(m);
    assert.deepEqual(await peekAll(dead), []);
  });

  scenario("expired messages are dead letters, which can be forwarded", async (client, queue) => {
    const end = await queue();
    const name = await queue({ deadLetteringOnMessageExpiration: true, forwardDeadLetteredMessagesTo: end });
    await client.createSender(name).sendMessages({ body: 1, timeToLive: 1 });
    has((await receive(client.createReceiver(end), 1))[0], { body: 1, deadLetterReason: "TTLExpiredException", deadLetterSource: name });
  });

  scenario("renewMessageLock, and a lock that expires", async (client, queue) => {
    const name = await queue({ lockDuration: "PT5S" });
    const receiver = await filled(client, name, [1]);
    const [m] = await receive(receiver, 1);
    const before = m.lockedUntilUtc;
    const until = await receiver.renewMessageLock(m);
    assert.ok(until >= before);
    has((await receive(client.createReceiver(name), 1))[0], { body: 1, deliveryCount: 1 });
    assert.ok(new Date() >= until);
    await assert.rejects(receiver.renewMessageLock(m), { code: "MessageLockLost" });
    await assert.rejects(receiver.completeMessage(m), { code: "MessageLockLost" });
  });

  scenario("locks outlive their receiver", async (client, queue) => {
    const name = await queue();
    const [gone, receiver] = [await filled(client, name, [1, 2, 3, 4]), client.createReceiver(name)];
    const [done, abandoned, deferred, dead] = await receive(gone, 4);
    await gone.close();
    await receiver.completeMessage(done);
    await receiver.abandonMessage(abandoned);
    await receiver.deferMessage(deferred);
    await receiver.deadLetterMessage(dead);
    assert.deepEqual((await peekAll(receiver)).map((m) => [m.body, m.state]), [[2, "active"], [3, "deferred"]]);
    assert.deepEqual(bodies(await receive(deadLetters(client, name), 1)), [4]);
  });
});

describe("session receiver", { concurrency: true }, () => {
  const filled = async (client, queue, sessions, options) => {
    const name = await queue({ requiresSession: true, ...options });
    for (const [sessionId, all] of Object.entries(sessions)) await client.createSender(name).sendMessages(withBodies(all, { sessionId }));
    return name;
  };

  scenario("acceptSession, acceptNextSession, receiveMessages, subscribe and getMessageIterator", async (client, queue) => {
    const name = await filled(client, queue, { a: [1, 2, 3], "": [4], b: [5] });
    const a = await client.acceptSession(name, "a");
    await assert.rejects(client.acceptSession(name, "a"), { code: "SessionCannotBeLocked" });
    const [unnamed, b] = [await client.acceptNextSession(name), await client.acceptNextSession(name)];
    assert.deepEqual([unnamed.sessionId, b.sessionId], ["", "b"]);
    assert.deepEqual(bodies(await a.peekMessages(9)), [1, 2, 3]);
    assert.deepEqual(bodies(await iterated(unnamed, 1)), [4]);
    assert.deepEqual(bodies(await subscribed(b, 1)), [5]);
    await receive(a, 1);
    await a.close();
    has((await receive(await client.acceptNextSession(name), 1))[0], { body: 1, sessionId: "a", deliveryCount: 0 });
    await assert.rejects(client.createReceiver(name).receiveMessages(1), /non-sessionful/);
  });

  scenario("acceptNextSession waits", async (client) => {
    const topic = await topicWith({ a: { requiresSession: true } });
    const accepted = client.acceptNextSession(topic, "a", { receiveMode: "receiveAndDelete" });
    await client.createSender(topic).scheduleMessages({ body: 1, sessionId: "late" }, soon(1000));
    has((await receive(await accepted, 1))[0], { body: 1, sessionId: "late" });
  });

  scenario("all settlements, and receiveDeferredMessages", async (client, queue) => {
    const name = await filled(client, queue, { a: [1, 2, 3, 4] });
    const receiver = await client.acceptSession(name, "a");
    const [done, abandoned, deferred, dead] = await receive(receiver, 4);
    await receiver.completeMessage(done);
    await receiver.abandonMessage(abandoned);
    await receiver.deferMessage(deferred);
    await receiver.deadLetterMessage(dead);
    has((await receive(receiver, 1))[0], { body: 2, deliveryCount: 1 });
    await receiver.completeMessage((await receiver.receiveDeferredMessages(deferred.sequenceNumber))[0]);
    assert.deepEqual(bodies(await peekAll(receiver)), [2]);
    has((await receive(deadLetters(client, name), 1))[0], { body: 4, sessionId: "a" });
  });

  scenario("getSessionState, setSessionState and listMessageSessions", async (client, queue) => {
    const name = await filled(client, queue, { b: [1] });
    let receiver = await client.acceptSession(name, "a");
    assert.equal(await receiver.getSessionState(), null);
    await receiver.setSessionState({ step: 1 });
    await receiver.close();
    assert.deepEqual((await collect(client.listMessageSessions(name))).sort(), ["a", "b"]);
    receiver = await client.acceptSession(name, "a");
    assert.deepEqual(await receiver.getSessionState(), { step: 1 });
    await receiver.setSessionState(null);
    assert.equal(await receiver.getSessionState(), null);
  });

  scenario("renewSessionLock, and a lock that expires", async (client, queue) => {
    const name = await filled(client, queue, { a: [1] }, { lockDuration: "PT5S" });
    const receiver = await client.acceptSession(name, "a", manual);
    const [[m], before] = [await receive(receiver, 1), receiver.sessionLockedUntilUtc];
    const until = await receiver.renewSessionLock();
    assert.ok(until >= before && m.lockedUntilUtc > until);
    const next = await client.acceptNextSession(name);
    assert.ok(new Date() >= until);
    await assert.rejects(receiver.completeMessage(m), { code: "SessionLockLost" });
    has((await receive(next, 1))[0], { body: 1, deliveryCount: 1 });
  });
});

describe("rule manager", { concurrency: true }, () => {
  scenario("createRule, listRules and deleteRule", async (client) => {
    const topic = await topicWith({ a: {} });
    const rules = client.createRuleManager(topic, "a");
    await rules.createRule("large", { sqlExpression: "size > 10 AND sys.Label LIKE 'r%'" }, { sqlExpression: "SET size = size * 2" });
    await rules.createRule("blue", { subject: "blue", applicationProperties: { size: 1 } });
    await assert.rejects(rules.createRule("blue", { subject: "x" }), { code: "MessagingEntityAlreadyExists" });
    await assert.rejects(rules.createRule("bad", { sqlExpression: "size >" }));
    await rules.deleteRule("$Default");
    await assert.rejects(rules.deleteRule("$Default"), { code: "MessagingEntityNotFound" });
    const [blue, large, ...others] = await collect(rules.listRules());
    assert.deepEqual([blue.name, blue.filter.subject, large.action.sqlExpression, others], ["blue", "blue", "SET size = size * 2", []]);
    await client.createSender(topic).sendMessages([["red", 1], ["blue", 2], ["red", 11], ["blue", 1]].map(([subject, size]) => ({ body: subject, subject, applicationProperties: { size } })));
    const got = await receive(client.createReceiver(topic, "a"), 2);
    assert.deepEqual(got.map((m) => m.applicationProperties), [{ size: 22, RuleName: "large" }, { size: 1 }]);
  });
});

describe("tokens", { concurrency: true }, () => {
  // Returns a client with a ready signature.
  const signed = (t, path, { key = "SAS_KEY_VALUE", seconds = 600 } = {}) => {
    const [endpoint] = connectionString.match(/sb:\/\/[^;/]+/);
    const [resource, expiry] = [encodeURIComponent(`${endpoint}/${path}`), Math.ceil(Date.now() / 1000) + seconds];
    const signature = encodeURIComponent(createHmac("sha256", key).update(`${resource}\n${expiry}`).digest("base64"));
    return connect(t, `Endpoint=${endpoint};UseDevelopmentEmulator=true;SharedAccessSignature=SharedAccessSignature sr=${resource}&sig=${signature}&se=${expiry}&skn=RootManageSharedAccessKey`);
  };

  scenario("grant nothing if they are expired, forged or meant for another path", async (client, queue, t) => {
    const name = await queue();
    for (const other of [signed(t, name, { seconds: -600 }), signed(t, name, { key: "other" }), signed(t, name.slice(0, -1)), signed(t, `${name}/more`)]) {
      await assert.rejects(other.createSender(name).sendMessages({ body: "refused" }), { code: "UnauthorizedAccess" });
      await assert.rejects(other.createReceiver(name).peekMessages(1), { code: "UnauthorizedAccess" });
    }
    await signed(t, name).createSender(name).sendMessages({ body: "granted" });
    assert.deepEqual(bodies(await peekAll(client.createReceiver(name))), ["granted"]);
  });

  scenario("end their links when they expire", async (_, queue, t) => {
    const name = await queue();
    await assert.rejects(receive(signed(t, name, { seconds: 3 }).createReceiver(name), 1), { code: "UnauthorizedAccess" });
  });
});
