// The flow of the failover test, with the reconnection of stomp.js. This script runs in the page.
/* global StompJs, brokerURL, say */

const destination = "/queue/browser";

function activate(options) {
  const client = new StompJs.Client({ brokerURL, connectHeaders: { login: "guest", passcode: "guest" }, reconnectDelay: 200, ...options });
  client.activate();
  return client;
}

function onMessage(message) {
  say(`browser received ${message.body}`);
  message.ack();
}

say("browser");
const consumer = activate({ onConnect: () => consumer.subscribe(destination, onMessage, { ack: "client-individual" }) });
const producer = activate({ onUnhandledReceipt: (frame) => say(`browser confirmed ${frame.headers["receipt-id"]}`) });
let number = 0;
setInterval(() => {
  const body = String(number++);
  if (producer.connected) producer.publish({ destination, body, headers: { persistent: "true", receipt: body } });
}, 20);
