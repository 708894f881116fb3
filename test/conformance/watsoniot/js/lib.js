// The clients of the scenarios. The SDK makes its host names of an organization and a domain. This file resolves those below localhost to the
// broker's loopback addresses, and no other name.
import assert from "node:assert/strict";
import dns from "node:dns";
import { on, once } from "node:events";
import https from "node:https";
import { setTimeout } from "node:timers/promises";
import sdk from "@wiotp/sdk";
import gatewayConfig from "@wiotp/sdk/dist/gateway/GatewayConfig.js";

const env = process.env;
export const organization = env.WIOTP_AUTH_KEY.split("-")[1];

// nodes are those of a cluster, or the one of client.env.
const nodes = env.NODES?.split(" ").map((address, i) => {
  const [ip, port] = address.split(":");
  return { ip, port: Number(port), domain: `node${i}.localhost` };
}) ?? [{ ip: "127.0.0.1", port: Number(env.WIOTP_OPTIONS_MQTT_PORT), domain: "localhost" }];
assert(nodes.every((n) => n.ip.startsWith("127.")));

dns.lookup = (name, options, done) => {
  const node = nodes.find((n) => [`${organization}.${n.domain}`, `${organization}.messaging.${n.domain}`].includes(name));
  if (!node) throw new Error(`${name} is not the broker`);
  process.nextTick(done, null, ...(options.all ? [[{ address: node.ip, family: 4 }]] : [node.ip, 4]));
};

// Clients go to the nodes in turn.
let turn = 0;
function options(mqtt) {
  const node = nodes[turn++ % nodes.length];
  return { domain: `${node.domain}:${node.port}/`, logLevel: "silent", mqtt: { port: node.port, ...mqtt } };
}

export const application = (appId, mqtt, token = env.WIOTP_AUTH_TOKEN) =>
  new sdk.ApplicationClient(new sdk.ApplicationConfig({ appId }, { key: env.WIOTP_AUTH_KEY, token }, options(mqtt)));

const identity = ({ typeId, deviceId }) => ({ orgId: organization, typeId, deviceId });
export const device = (d, mqtt) => new sdk.DeviceClient(new sdk.DeviceConfig(identity(d), { token: d.authToken }, options(mqtt)));
export const gateway = (d) => new sdk.GatewayClient(new gatewayConfig.default(identity(d), { token: d.authToken }, options()));

// connected connects a client until the test ends. A device has its subscription to commands by then.
export async function connected(t, client) {
  client.connect();
  t.after(() => client.mqtt.end(true));
  await once(client, "connect");
  for await (const [packet] of client instanceof sdk.DeviceClient ? on(client.mqtt, "packetreceive") : []) {
    if (packet.cmd === "suback") break;
  }
  return client;
}

// refusal returns the return code with which a client's connection is refused.
export async function refusal(client) {
  client.connect();
  const [error] = await once(client, "error");
  client.mqtt.end(true);
  return error.code;
}

// call calls a method whose last argument is a callback.
export const call = (client, method, ...args) =>
  new Promise((resolve, reject) => client[method](...args, (error, result) => (error ? reject(error) : resolve(result))));

// inbox returns a function that waits for the arguments of the next event of a kind, with payloads as text.
export function inbox(emitter, kind) {
  const all = on(emitter, kind);
  return async () => (await all.next()).value.map((v) => (Buffer.isBuffer(v) ? v.toString() : v));
}

// eventually repeats a function until it no longer fails.
export async function eventually(check) {
  for (const deadline = Date.now() + 30_000; ; await setTimeout(50)) {
    try {
      return await check();
    } catch (error) {
      if (Date.now() > deadline) throw error;
    }
  }
}

export const status = (request) => request.then(() => "success", (error) => error.response.status);

// post posts to the messaging host, for which the SDK has no method, and returns the status.
export async function post(user, token, path, type, body) {
  const request = https.request(`https://${organization}.messaging.${options().domain}/api/v0002/${path}`, {
    method: "POST", auth: `${user}:${token}`, headers: { "Content-Type": type },
  });
  const [response] = await once(request.end(body), "response");
  return response.resume().statusCode;
}

// registered registers devices of a new type.
export async function registered(typeId, classId, ...ids) {
  const { registry } = application("registry");
  await registry.registerDeviceType(typeId, undefined, undefined, undefined, classId);
  return Promise.all(ids.map((id) => registry.registerDevice(typeId, id)));
}

// fromEnvironment returns the application and the device of client.env.
export function fromEnvironment() {
  env.WIOTP_OPTIONS_LOGLEVEL = "silent";
  const app = new sdk.ApplicationClient(sdk.ApplicationConfig.parseEnvVars());
  const token = env.WIOTP_AUTH_TOKEN;
  env.WIOTP_AUTH_TOKEN = env.WIOTP_DEVICE_TOKEN;
  const first = new sdk.DeviceClient(sdk.DeviceConfig.parseEnvVars());
  env.WIOTP_AUTH_TOKEN = token;
  return { app, first };
}
