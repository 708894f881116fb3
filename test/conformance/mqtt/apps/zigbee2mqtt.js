// Zigbee2MQTT's MQTT class with its own settings and event bus, without a radio. Arguments: HOST:PORT, "default" or a version, a folder.
const assert = require("node:assert/strict");
const fs = require("node:fs");
const { observe, run } = require("./observer");

const [address, version, folder] = process.argv.slice(2);
process.env.ZIGBEE2MQTT_DATA = folder;
fs.writeFileSync(`${folder}/configuration.yaml`, `mqtt:\n  server: mqtt://${address}\n` + (version === "default" ? "" : `  version: ${version}\n`));
require("zigbee2mqtt/dist/util/logger").default.init();
const EventBus = require("zigbee2mqtt/dist/eventBus").default;
const Mqtt = require("zigbee2mqtt/dist/mqtt").default;

run(async () => {
  const bus = new EventBus();
  const bridge = new Mqtt(bus);
  await bridge.connect();
  const home = await observe(address, "zigbee2mqtt/#");
  const state = (name) => home.seen("zigbee2mqtt/bridge/state", JSON.stringify({ state: name }));
  assert.ok((await state("online")).retain);

  const command = new Promise((done) => bus.onMQTTMessage({}, done));
  await home.publishAsync("zigbee2mqtt/Küche 1.2/set", "ON");
  assert.deepEqual(await command, { topic: "zigbee2mqtt/Küche 1.2/set", message: "ON" });
  await bridge.publish("Küche 1.2", '{"state":"ON"}');
  await home.seen("zigbee2mqtt/Küche 1.2", '{"state":"ON"}');

  // After it has announced itself, the bridge subscribes again. A disconnection before that would end the program.
  const subscribe = bridge.subscribe.bind(bridge);
  const subscribed = new Promise((done) => (bridge.subscribe = (topic) => subscribe(topic).then(done)));
  bridge.client.stream.destroy(); // the will is published, and the bridge reconnects
  assert.equal((await state("offline")).qos, 1);
  await state("online");
  await subscribed;

  await bridge.disconnect();
  assert.equal((await state("offline")).qos, 0);
});
