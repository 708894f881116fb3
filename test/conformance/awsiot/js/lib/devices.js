// MQTT connections of the device SDKs. Each function takes a device with a certificate, or an access key for WebSocket.
// A connection ends with its scenario, and does not reconnect.
import assert from "node:assert/strict";
import { once } from "node:events";
import first from "aws-iot-device-sdk";
import { auth, iot, mqtt, mqtt5 } from "aws-iot-device-sdk-v2";
import { authority, backendKey, devicePort, host, region, thirdPort } from "./backend.js";
import { Inbox, soon, unique } from "./scenario.js";

const never = 120; // seconds before a reconnection
export const refusedSubscription = 0x80;

// A Connection offers the same methods for all clients. Its field client is the SDK's own object.
class Connection {
  messages = new Inbox();
  #ended = new Inbox();

  constructor(client, operations) {
    this.client = client;
    this.operations = operations;
  }

  onMessage(topic, payload, more) {
    const bytes = Buffer.from(payload?.byteLength ? payload : ""); // the second SDK detaches an empty buffer
    this.messages.put(Object.defineProperty({ topic, text: bytes.toString(), ...more }, "bytes", { value: bytes }));
  }

  onEnd = (reason) => this.#ended.put(reason);

  // Waits until the connection has ended.
  ended = () => this.#ended.take("the end of the connection");

  // Returns the code of SUBACK.
  trySubscribe = (filter) => soon(this.operations.subscribe(filter), () => `SUBACK for ${filter}`);

  async subscribe(...filters) {
    for (const filter of filters) assert.equal(await this.trySubscribe(filter), 1, `the code for ${filter}`);
    return this;
  }

  // Publishes with QoS 1. A payload that is no text and no buffer is sent as JSON.
  publish(topic, payload = "", { retain = false } = {}) {
    const bytes = Buffer.from(typeof payload === "string" || Buffer.isBuffer(payload) ? payload : JSON.stringify(payload));
    return soon(this.operations.publish(topic, bytes, retain), () => `PUBACK for ${topic}`);
  }

  // Checks that a publish ends a connection of the first SDK without an acknowledgement.
  async cannotPublish(topic, options) {
    let acknowledged = false;
    this.client.publish(topic, "{}", { qos: 1, ...options }, (error) => (acknowledged = !error));
    await this.#ended.take(`the end of the connection after a publish to ${topic}`);
    assert.ok(!acknowledged, `the publish to ${topic} was acknowledged`);
  }

  // Returns the oldest message of a topic, or of any topic.
  next = (topic) => this.messages.take(`a message on ${topic ?? "any topic"}`, (m) => !topic || m.topic === topic);

  json = async (topic) => JSON.parse((await this.next(topic)).text);

  // Publishes a request, and returns the next message on its topics "accepted" and "rejected", which must be the given outcome.
  async request(topic, payload, outcome) {
    await this.publish(topic, payload);
    const response = await this.messages.take(`a response to ${topic}`, (m) => [`${topic}/accepted`, `${topic}/rejected`].includes(m.topic));
    assert.equal(response.topic, `${topic}/${outcome}`, `${JSON.stringify(payload)} got ${response.topic}: ${response.text}`);
    return response;
  }

  accepted = async (topic, payload) => JSON.parse((await this.request(topic, payload, "accepted")).text);
  rejected = async (topic, payload) => JSON.parse((await this.request(topic, payload, "rejected")).text);
}

const withDefaults = (who, options) => ({ port: devicePort, clientId: who.thingName ?? unique("client"), ...options });

// Returns a connected client of the first SDK: a device, a thingShadow or a jobs client.
export async function firstClient(t, kind, who, options) {
  const login = who.cert
    ? { clientCert: Buffer.from(who.cert), privateKey: Buffer.from(who.key), caCert: Buffer.from(authority) }
    : { protocol: "wss", region, accessKeyId: who.accessKeyId, secretKey: who.secretAccessKey, sessionToken: who.sessionToken };
  const timing = { drainTimeMs: 1, baseReconnectTimeMs: never * 1000, minimumConnectionTimeMs: never * 1000 };
  const client = first[kind]({ host, ...login, ...timing, ...withDefaults(who, options) });
  t.after(() => client.end(true));
  const connected = new Promise((resolve, reject) => {
    client.on("connect", resolve).on("error", reject).on("close", () => reject(new Error("the broker has closed the connection")));
  });
  await soon(connected, () => "CONNACK");
  return client;
}

// Connects with the first SDK, which speaks MQTT 3.1.1.
export async function connect(t, who, options) {
  const client = await firstClient(t, "device", who, options);
  const call = (method, ...args) => new Promise((resolve, reject) => client[method](...args, (error, result) => (error ? reject(error) : resolve(result))));
  const c = new Connection(client, {
    subscribe: async (filter) => (await call("subscribe", filter, { qos: 1 }))[0].qos,
    publish: (topic, payload, retain) => call("publish", topic, payload, { qos: 1, retain }),
  });
  client.on("message", (topic, payload, { qos, retain }) => c.onMessage(topic, payload, { qos, retain })).on("close", c.onEnd);
  return c;
}

// Connects with the second SDK's client for MQTT 3.1.1. The option signedAt is the time of a WebSocket's signature.
export async function connect311(t, who, options) {
  const { port, clientId, signedAt } = withDefaults(who, options);
  const builders = iot.AwsIotMqttConnectionConfigBuilder;
  const builder = who.cert ? builders.new_mtls_builder(who.cert, who.key) : builders.new_with_websockets(signing(who, signedAt));
  builder.with_certificate_authority(authority).with_endpoint(host).with_port(port).with_client_id(clientId).with_clean_session(true);
  const client = new mqtt.MqttClient().new_connection(builder.build());
  const c = new Connection(client, {
    subscribe: async (filter) => (await client.subscribe(filter, 1)).qos,
    publish: (topic, payload, retain) => client.publish(topic, payload, 1, retain),
  });
  client.on("message", (topic, payload, _, qos, retain) => c.onMessage(topic, payload, { qos, retain })).on("interrupt", c.onEnd);
  // After an interruption, disconnect waits out the delay before the reconnection. So this client keeps its delay of a second.
  let disconnected;
  const disconnect = () => (disconnected ??= client.disconnect());
  client.on("interrupt", disconnect);
  client.on("connect", () => t.after(disconnect)); // the client holds its events back until this one has a listener
  await soon(client.connect(), () => "CONNACK").catch((error) => {
    client.close();
    throw error;
  });
  return c;
}

const provider = (key) => auth.AwsCredentialsProvider.newStatic(key.accessKeyId, key.secretAccessKey, key.sessionToken);

function signing(key, date) {
  if (!date) return { region, credentials_provider: provider(key) };
  const create_signing_config = () => ({
    algorithm: auth.AwsSigningAlgorithm.SigV4,
    signature_type: auth.AwsSignatureType.HttpRequestViaQueryParams,
    signed_body_value: auth.AwsSignedBodyValue.EmptySha256,
    service: "iotdevicegateway",
    provider: provider(key),
    region,
    date,
  });
  return { create_signing_config };
}

// Connects with the second SDK's client for MQTT 5. Its publishes return PUBACK.
export async function connect5(t, who, options) {
  const { port, clientId } = withDefaults(who, options);
  const builders = iot.AwsIotMqtt5ClientConfigBuilder;
  const builder = who.cert
    ? builders.newDirectMqttBuilderWithMtlsFromMemory(host, who.cert, who.key)
    : builders.newWebsocketMqttBuilderWithSigv4Auth(host, { region, credentialsProvider: provider(who) });
  builder.withCertificateAuthority(authority).withPort(port).withConnectProperties({ clientId, keepAliveIntervalSeconds: 300 });
  builder.withRetryJitterMode(mqtt5.RetryJitterType.None).withMinReconnectDelayMs(never * 1000).withMaxReconnectDelayMs(never * 1000);
  const client = new mqtt5.Mqtt5Client(builder.build());
  const c = new Connection(client, {
    subscribe: async (topicFilter) => (await client.subscribe({ subscriptions: [{ topicFilter, qos: 1 }] })).reasonCodes[0],
    publish: (topicName, payload, retain) => client.publish({ topicName, payload, qos: 1, retain }),
  });
  client.on("messageReceived", ({ message: { topicName, payload, ...more } }) => c.onMessage(topicName, payload, more)).on("disconnection", c.onEnd);
  t.after(async () => {
    client.stop();
    await once(client, "stopped");
    client.close();
  });
  const connected = new Promise((resolve, reject) => {
    client.on("connectionSuccess", resolve).on("connectionFailure", ({ error, connack }) => reject(Object.assign(error, { reasonCode: connack?.reasonCode })));
  });
  client.start();
  await soon(connected, () => "CONNACK");
  return c;
}

export const secondSDK = { "the second SDK with MQTT 3.1.1": connect311, "the second SDK with MQTT 5": connect5 };
export const bothSDKs = { "the first SDK": connect, ...secondSDK };

// Returns a back end's connection over WebSocket that has subscribed to some filters. In a cluster it uses the third node.
export const watch = async (t, ...filters) => (await connect(t, backendKey, { port: thirdPort })).subscribe(...filters);

// Returns one of the second SDK's request-response clients, such as IotShadowClientv2, on a connection.
export function serviceClient(t, type, { client }) {
  const options = { maxRequestResponseSubscriptions: 6, maxStreamingSubscriptions: 4, operationTimeoutInSeconds: 20 };
  const service = client instanceof mqtt5.Mqtt5Client ? type.newFromMqtt5(client, options) : type.newFromMqtt311(client, options);
  t.after(() => service.close());
  return service;
}

// Opens a stream of a request-response client, and returns the inbox of its events.
export async function opened(t, stream) {
  const events = new Inbox();
  stream.on("incomingPublish", ({ message }) => events.put(message));
  t.after(() => stream.close());
  const status = once(stream, "subscriptionStatus");
  stream.open();
  assert.deepEqual((await soon(status, () => "the stream's subscription"))[0].type, 0);
  return events;
}

// Returns the error response with which a request-response client's request fails.
export async function rejection(request) {
  const error = await request.then((response) => assert.fail(`accepted: ${JSON.stringify(response)}`), (e) => e);
  return error.modeledError ?? assert.fail(error.internalError ?? error);
}
