// Freezes the broker while the first device is connected, so that it never sees the connection end. A kill and restarted.js follow.
import assert from "node:assert/strict";
import { test } from "node:test";
import { call, connected, fromEnvironment, inbox } from "./lib.js";

test("the clients of client.env connect", { timeout: 60_000 }, async (t) => {
  const { app, first } = fromEnvironment();
  await connected(t, app);
  const states = inbox(app, "deviceStatus");
  await call(app.mqtt, "subscribe", "iot-2/type/sensor/id/first-device/mon");
  await connected(t, first);
  assert.equal(JSON.parse((await states())[2]).Action, "Connect");
  await app.registry.registerDevice("sensor", "second", "a chosen token"); // its commit follows that of the state
  process.kill(Number(process.env.BROKER_PID), "SIGSTOP");
});
