import assert from "node:assert/strict";
import { test } from "node:test";
import { connected, device, eventually, fromEnvironment, inbox } from "./lib.js";

test("tokens survive a kill, and states are corrected", { timeout: 60_000 }, async (t) => {
  const { app, first } = fromEnvironment();
  await connected(t, app);
  const states = inbox(app, "deviceStatus");
  app.subscribeToDeviceStatus("sensor", "first-device");
  await eventually(async () => assert.equal(JSON.parse((await states())[2]).Action, "Disconnect"));
  await connected(t, first);
  await connected(t, device({ typeId: "sensor", deviceId: "second", authToken: "a chosen token" }));
});
