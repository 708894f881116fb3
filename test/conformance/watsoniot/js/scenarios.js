import assert from "node:assert/strict";
import { once } from "node:events";
import { describe, test } from "node:test";
import { application, call, connected, device, eventually, gateway, inbox, organization, post, refusal, registered, status } from "./lib.js";

const { WIOTP_AUTH_KEY: key, WIOTP_AUTH_TOKEN: token } = process.env;
const [badClientID, badPassword, refused] = [2, 4, 128];

describe("Watson IoT", { concurrency: true, timeout: 60_000 }, () => {
  test("a device sends events, and gets only its own commands", async (t) => {
    const [one, two] = await registered("lamp", "Device", "one", "two");
    const [app, lamp] = await Promise.all([connected(t, application("lamps")), connected(t, device(one))]);
    const [events, commands] = [inbox(app, "deviceEvent"), inbox(lamp, "command")];
    await call(app, "subscribeToEvents", "lamp", "+", "+", "+", 1);
    await call(lamp, "publishEvent", "state", "json", { on: true }, 1);
    assert.deepEqual(await events(), ["lamp", "one", "state", "json", '{"on":true}', "iot-2/type/lamp/id/one/evt/state/fmt/json"]);

    for (const filter of ["iot-2/type/lamp/id/two/cmd/+/fmt/+", "iot-2/type/+/id/+/evt/+/fmt/+", "#"]) {
      assert.equal((await call(lamp.mqtt, "subscribe", filter))[0].qos, refused, filter);
    }
    await call(app, "publishCommand", "lamp", "two", "switch", "text", "theirs", 1);
    await call(app, "publishCommand", "lamp", "one", "switch", "text", "off", 1);
    assert.deepEqual(await commands(), ["switch", "text", "off", "iot-2/cmd/switch/fmt/text"]);

    assert.equal(await refusal(device({ ...one, authToken: two.authToken })), badPassword);
    assert.equal(await refusal(device({ ...one, deviceId: "no/id" })), badClientID);
    assert.equal(await refusal(application("lamps", {}, "a wrong token")), badPassword);
  });

  test("a session keeps commands, in their short form", async (t) => {
    const [valve] = await registered("valve", "Device", "v");
    const app = await connected(t, application("valves"));
    const [first, back] = [1, 2].map(() => device(valve, { cleanStart: false })); // at different nodes
    await call((await connected(t, first)).mqtt, "end", false);
    await call(app, "publishCommand", "valve", "v", "open", "json", {}, 1);
    const commands = inbox(back, "command");
    await connected(t, back);
    assert.equal((await commands())[3], "iot-2/cmd/open/fmt/json");
  });

  test("a gateway registers devices, acts for them, and is told of refusals", async (t) => {
    const [hub] = await registered("hub", "Gateway", "h");
    assert.equal(hub.clientId, `g:${organization}:hub:h`);
    const [app, g] = await Promise.all([connected(t, application("hubs")), connected(t, gateway(hub))]);
    const [events, commands] = [inbox(app, "deviceEvent"), inbox(g, "command")];
    await call(app, "subscribeToEvents", "+", "+", "relayed", "+", 1);
    await call(g, "publishEvent", "relayed", "json", 1, 1);
    assert.deepEqual((await events()).slice(0, 2), ["hub", "h"]);
    await call(g, "_publishEvent", "meter", "m", "relayed", "json", 2, 1); // publishDeviceEvent has a misspelt variable
    assert.deepEqual((await events()).slice(0, 2), ["meter", "m"]);
    assert.equal((await app.registry.getDevice("meter", "m")).gatewayId, "h");

    await call(g.mqtt, "subscribe", ["iot-2/type/meter/id/+/cmd/+/fmt/+", "iot-2/type/hub/id/h/notify"]);
    await call(app, "publishCommand", "meter", "m", "read", "text", "now", 1);
    assert.deepEqual((await commands()).slice(0, 5), ["meter", "m", "read", "text", "now"]);

    const messages = inbox(g.mqtt, "message");
    await call(g, "_publishEvent", "meter", "no id", "relayed", "json", 3, 1);
    const notice = JSON.parse((await messages())[1]);
    assert.deepEqual([notice.Request, notice.Type, notice.Id, notice.Client], ["publish", "meter", "no id", hub.clientId]);
    assert.equal(await post(`g/${organization}/hub/h`, hub.authToken, "device/types/meter/devices/n/events/relayed", "text/plain", "4"), 200);
    assert.deepEqual((await events()).slice(0, 5), ["meter", "n", "relayed", "text", "4"]);
  });

  test("instances of an application share its messages", async (t) => {
    const [counter] = await registered("counter", "Device", "c");
    const instances = await Promise.all([1, 2].map(() => connected(t, application("workers", { sharedSubscription: true }))));
    const got = instances.map(() => []);
    for (const [i, app] of instances.entries()) {
      app.on("deviceEvent", (...event) => got[i].push(Number(event[4])));
      await call(app, "subscribeToEvents", "counter", "+", "+", "+", 1);
    }
    const [c, all] = [await connected(t, device(counter)), [...Array(20).keys()]];
    await Promise.all(all.map((n) => call(c, "publishEvent", "n", "json", n, 1)));
    await eventually(() => assert.deepEqual(got.flat().sort((a, b) => a - b), all));
    assert(got.every((some) => some.length > 0), `the instances got ${JSON.stringify(got)}`);
  });

  test("monitoring retains the states of devices, and those of connected applications", async (t) => {
    const [door] = await registered("door", "Device", "d");
    const d = await connected(t, device(door));
    const app = await connected(t, application("doors"));
    const [states, apps] = [inbox(app, "deviceStatus"), inbox(app, "appStatus")];
    app.subscribeToDeviceStatus("door");
    const first = JSON.parse((await states())[2]);
    assert.deepEqual([first.Action, first.ClientID, first.Protocol, first.Secure, first.User], ["Connect", door.clientId, "mqtt4", true, "use-token-auth"]);
    d.disconnect();
    const last = await eventually(async () => {
      const state = JSON.parse((await states())[2]);
      assert.equal(state.Action, "Disconnect");
      return state;
    });
    assert.deepEqual([last.CloseCode, last.ReadBytes > 0], [0, true]);

    await call(app.mqtt, "subscribe", "iot-2/app/brief/mon");
    const brief = await connected(t, application("brief"));
    assert.equal(JSON.parse((await apps())[1]).User, key);
    brief.disconnect();
    assert.equal(JSON.parse((await apps())[1]).Action, "Disconnect");
    await connected(t, application("brief")); // no empty message comes in between, which applications would fail to parse
    assert.equal(JSON.parse((await apps())[1]).Action, "Connect");
  });

  test("events and commands over HTTP, and the last events", async (t) => {
    const [scale, other] = await registered("scale", "Device", "s", "other");
    const s = await connected(t, device(scale));
    const commands = inbox(s, "command");
    assert.equal(await post(key, token, "application/types/scale/devices/s/commands/tare", "application/json; charset=utf-8", "{}"), 200);
    assert.deepEqual((await commands()).slice(0, 3), ["tare", "json", "{}"]);

    const path = "device/types/scale/devices/s/events/weight";
    assert.equal(await post("use-token-auth", other.authToken, path, "application/json", "0"), 401);
    assert.equal(await post("use-token-auth", scale.authToken, path, "application/json", "1"), 200);
    await call(s, "publishEvent", "battery", "text", "low", 1);
    await call(s, "publishEvent", "battery", "text", "full", 1);
    for (const { lec } of [1, 2, 3].map(() => application("cache"))) {
      await eventually(async () => {
        const all = await lec.getLastEvents("scale", "s");
        assert.deepEqual(all.map((e) => [e.eventId, e.format, atob(e.payload)]), [["battery", "text", "full"], ["weight", "json", "1"]]);
      });
      assert.equal((await lec.getLastEventsByEventType("scale", "s", "weight")).deviceId, "s");
      assert.equal(await status(lec.getLastEventsByEventType("scale", "s", "none")), 404);
    }
  });

  test("the registry", async (t) => {
    const [{ registry }, { registry: elsewhere, _apiClient: api }] = [application("a"), application("b")];
    await registry.registerDeviceType("pump", "moves water", { manufacturer: "Acme" });
    assert.equal(await status(registry.registerDeviceType("pump")), 409);
    assert.equal((await registry.updateDeviceType("pump", "moves oil")).deviceInfo.manufacturer, "Acme");
    assert.equal((await elsewhere.getDeviceType("pump")).description, "moves oil");
    assert((await elsewhere.getAllDeviceTypes()).results.some((type) => type.id === "pump" && type.classId === "Device"));

    const p = await registry.registerDevice("pump", "p", "a chosen token", { model: "P1" }, { longitude: 8, latitude: 47 }, { site: "north" });
    assert.equal(await status(registry.registerDevice("pump", "p")), 409);
    assert.equal(await status(registry.registerDevice("no-type", "p")), 404);
    await registry.updateDevice("pump", "p", { fwVersion: "2" }, undefined, { site: "south" });
    const read = await elsewhere.getDevice("pump", "p");
    assert.deepEqual([read.deviceInfo, read.metadata, read.authToken], [{ manufacturer: "Acme", model: "P1", fwVersion: "2" }, { site: "south" }, undefined]);
    assert.equal((await elsewhere.getDeviceLocation("pump", "p")).latitude, 47);

    const more = ["q", "r"].map((deviceId) => ({ typeId: "pump", deviceId }));
    assert((await registry.registerMultipleDevices(more)).every((r) => r.success && r.authToken));
    const page = await api.getAllDevices({ typeId: "pump", _limit: 2 });
    const rest = await api.getAllDevices({ typeId: "pump", _bookmark: page.bookmark });
    assert.deepEqual([page, rest].map((list) => list.results.map((d) => d.deviceId)), [["p", "q"], ["r"]]);
    await registry.deleteMultipleDevices(more);
    assert.equal((await elsewhere.listAllDevicesOfType("pump")).results.length, 1);

    const closed = once((await connected(t, device(p))).on("error", () => {}), "close");
    assert.equal(await status(registry.deleteDeviceType("pump")), 409);
    await registry.unregisterDevice("pump", "p");
    await closed;
    await registry.deleteDeviceType("pump");
  });

  // The SDK has no managed device, so its connection sends the messages.
  test("a managed device reports, and reboots", async (t) => {
    const [robot] = await registered("robot", "Device", "r");
    const [{ registry, mgmt }, r] = [application("robots"), await connected(t, device(robot))];
    const messages = inbox(r.mqtt, "message");
    await call(r.mqtt, "subscribe", "iotdm-1/#", { qos: 1 });
    const send = (topic, body) => call(r.mqtt, "publish", `iotdevice-1/${topic}`, JSON.stringify(body), { qos: 1 });
    const ask = async (topic, d) => {
      await send(topic, { d, reqId: topic });
      const [on, response] = await messages();
      assert.deepEqual([on, JSON.parse(response).reqId], ["iotdm-1/response", topic]);
      return JSON.parse(response).rc;
    };
    const manage = () => ask("mgmt/manage", { supports: { deviceActions: true }, deviceInfo: { fwVersion: "1" } });
    assert.equal(await ask("add/diag/errorCodes", { errorCode: 7 }), 404);
    assert.equal(await manage(), 200);
    assert.equal(await ask("device/update/location", { longitude: 181, latitude: 0 }), 400);
    assert.equal(await ask("device/update/location", { longitude: 1, latitude: 2 }), 200);
    assert.equal(await ask("add/diag/errorCodes", { errorCode: 7 }), 200);
    assert.equal(await ask("add/diag/log", { message: "stuck", severity: 2 }), 200);
    assert.equal((await registry.getDeviceLocation("robot", "r")).latitude, 2);
    assert.equal((await registry.getDeviceErrorCodes("robot", "r"))[0].errorCode, 7);
    const [log] = await registry.getAllDiagnosticLogs("robot", "r");
    assert.equal(log.data, ""); // the SDK for Python requires it
    await assert.rejects(registry.deleteDiagnosticLog("robot", "r", "/")); // an empty id does not stand for all
    assert.equal((await registry.getDiagnosticLog("robot", "r", log.id)).message, "stuck");
    assert.equal(await ask("clear/diag/log"), 200);
    assert.deepEqual(await registry.getAllDiagnosticLogs("robot", "r"), []);

    const target = [{ typeId: "robot", deviceId: "r" }];
    assert.equal(await status(mgmt.initiateDeviceManagementRequest("firmware/download", undefined, target)), 400);
    const { reqId } = await mgmt.initiateDeviceManagementRequest("device/reboot", undefined, target);
    assert.deepEqual((await messages()).slice(0, 2), ["iotdm-1/mgmt/initiate/device/reboot", JSON.stringify({ reqId })]);
    await send("response", { rc: 202, reqId });
    assert.equal((await mgmt.getDeviceManagementRequest(reqId)).complete, false);
    assert.equal(await manage(), 200);
    assert.deepEqual((await mgmt.getDeviceManagementRequestStatus(reqId)).results, [{ ...target[0], status: 0, complete: true }]);
    await mgmt.deleteDeviceManagementRequest(reqId);

    assert.equal((await registry.getDeviceManagementInformation("robot", "r")).dormant, false);
    assert.equal(await ask("mgmt/unmanage"), 200);
    assert.equal(await status(registry.getDeviceManagementInformation("robot", "r")), 404);
  });
});
