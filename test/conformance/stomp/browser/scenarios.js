// The scenarios of stomp.js. This script runs in the page.
/* global StompJs, brokerURL, short, say */

const waitTimeout = 20_000;

function equal(got, want) {
  if (String(got) !== String(want)) throw new Error(`got ${String(got).slice(0, 200)}, want ${String(want).slice(0, 200)}`);
}

/** An Inbox keeps the arguments of a callback until a scenario takes them. */
class Inbox {
  #values = [];
  #wake = () => {};

  put = (value) => {
    this.#values.push(value);
    this.#wake();
  };

  async take() {
    if (this.#values.length === 0) await new Promise((resolve) => setTimeout((this.#wake = resolve), waitTimeout));
    if (this.#values.length === 0) throw new Error("nothing arrives");
    return this.#values.shift();
  }

  /** Takes messages with some bodies in order, and returns the last. */
  async expect(...bodies) {
    let message;
    for (const body of bodies) equal((message = await this.take()).body, body);
    return message;
  }
}

/** A Client has an inbox for the outcomes of its attempts to connect, and requests that wait for their receipts. */
class Client extends StompJs.Client {
  greetings = new Inbox();

  constructor(options) {
    super({ brokerURL, connectHeaders: { login: "guest", passcode: "guest" }, reconnectDelay: 0, ...options });
    this.onConnect = this.onStompError = this.greetings.put;
    this.activate();
  }

  async request(send) {
    const receipt = crypto.randomUUID();
    const receipts = new Inbox();
    this.watchForReceipt(receipt, receipts.put);
    send({ receipt });
    await receipts.take();
  }

  async send(destination, ...bodies) {
    for (const body of bodies) await this.request((headers) => this.publish({ destination, body, headers }));
  }

  async listen(destination, ack = "auto") {
    const inbox = new Inbox();
    await this.request((headers) => this.subscribe(destination, inbox.put, { ...headers, ack }));
    return inbox;
  }
}

async function connect(options) {
  const client = new Client(options);
  equal((await client.greetings.take()).command, "CONNECTED");
  return client;
}

async function echo(destination, message, options) {
  const client = await connect(options);
  const inbox = await client.listen(destination);
  client.publish({ destination, ...message });
  return inbox.take();
}

async function speaks(queue, version) {
  const client = await connect({ stompVersions: new StompJs.Versions([version]) });
  equal([client.connectedVersion, client.webSocket.protocol], [version, `v${version.replace(".", "")}.stomp`]);
  await client.send(queue, "a");
  await (await client.listen(queue)).expect("a");
}

const large = "0123456789".repeat(100_000);

const scenarios = {
  "version-1.0": (queue) => speaks(queue, "1.0"),
  "version-1.1": (queue) => speaks(queue, "1.1"),
  "version-1.2": (queue) => speaks(queue, "1.2"),

  async wrongPassword() {
    equal((await new Client({ connectHeaders: { login: "guest", passcode: "wrong" } }).greetings.take()).command, "ERROR");
  },

  async text(queue) {
    const [body, odd] = ["\u20ac \u{1f426}", "a:b\nc"];
    const message = await echo(queue, { body, headers: { odd } });
    equal([message.body, message.headers.odd], [body, odd]);
  },

  async binary(queue) {
    const binaryBody = Uint8Array.from({ length: 256 }, (_, i) => i);
    equal((await echo(queue, { binaryBody })).binaryBody, binaryBody);
  },

  async large(queue) {
    equal((await echo(queue, { body: large })).body, large);
  },

  async largeInPieces(queue) {
    equal((await echo(queue, { body: large }, { splitLargeFrames: true })).body, large);
  },

  async topic(queue) {
    equal((await echo(queue.replace("queue", "topic"), { body: "a" })).body, "a");
  },

  async acks(queue) {
    const client = await connect();
    const inbox = await client.listen(queue, "client-individual");
    await client.send(queue, "a", "b");
    (await inbox.expect("a", "b")).nack();
    const again = await inbox.expect("b");
    equal(again.headers.redelivered, "true");
    await client.request((headers) => again.ack(headers));
    await client.deactivate();
    const next = await connect();
    const left = await next.listen(queue);
    await left.expect("a");
    await next.send(queue, "marker");
    await left.expect("marker");
  },

  async transactions(queue) {
    const client = await connect();
    const inbox = await client.listen(queue);
    const [kept, dropped] = [client.begin(), client.begin()];
    client.publish({ destination: queue, body: "kept", headers: { transaction: kept.id } });
    client.publish({ destination: queue, body: "dropped", headers: { transaction: dropped.id } });
    dropped.abort();
    await client.send(queue, "before");
    kept.commit();
    await client.send(queue, "after");
    await inbox.expect("before", "kept", "after");
  },

  async reconnect(queue) {
    const client = await connect({ reconnectDelay: 50 });
    await client.send(queue, "a");
    await (await client.listen(queue, "client")).expect("a");
    client.forceDisconnect();
    equal((await client.greetings.take()).command, "CONNECTED");
    equal((await (await client.listen(queue)).expect("a")).headers.redelivered, "true");
  },

  async heartBeats(queue) {
    const beats = new Inbox();
    const client = await connect({ heartbeatIncoming: 1000, heartbeatOutgoing: 1000, onHeartbeatReceived: beats.put });
    for (let i = 0; i < 6; i++) await beats.take();
    await client.send(queue, "a");
  },
};
if (short) delete scenarios.heartBeats;

globalThis.run = (name) =>
  scenarios[name](`/queue/${crypto.randomUUID()}`).then(
    () => say(`${name} ok`),
    (error) => say(`${name} ${error.stack.replaceAll("\n", "\t")}`),
  );
say(Object.keys(scenarios).join(" "));
