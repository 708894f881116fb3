"""Scenarios that ActiveMQ and RabbitMQ share."""

from client import TIMEOUT, Client, equal, has, scenario


@scenario()
def send_and_receive(s):
    c = s.connect()
    equal(c.greeting.headers.get("version", "1.0"), s.version)
    c.send(s.queue, "a", "b \u20ac \U0001f426", headers={"colour": "gr\u00fcn", "content-type": "text/plain", "correlation-id": "c", "priority": "7"})
    m = c.subscribe(s.queue).expect("a", "b \u20ac \U0001f426")
    has(m, {"destination": s.queue, "subscription": "s", "colour": "gr\u00fcn", "content-type": "text/plain", "correlation-id": "c",
            "priority": "7", "persistent": "true"})
    assert m.headers["message-id"] and m.headers.get("redelivered") != "true"


@scenario()
def wrong_password(s):
    c = Client(s.version, passcode="wrong")
    equal(c.greeting.cmd, "ERROR")
    assert c.closed.wait(TIMEOUT)


@scenario()
def bodies(s):
    c = s.connect().subscribe(s.queue)
    for body in b"", bytes(range(256)), b"\0\n\n\0", b"large" * 200_000:
        c.send(s.queue, body, headers={"content-length": len(body)})
        c.expect(body)


@scenario(since="1.1")
def header_escaping(s):
    headers = {"odd": "a:b\\c\nd" + ("\re" if s.version == "1.2" else "")}
    c = s.connect().subscribe(s.queue)
    c.send(s.queue, "a", headers=headers)
    has(c.expect("a"), headers)


@scenario()
def topic(s):
    c = s.connect()
    c.send(s.topic, "before")
    subscribers = [s.connect().subscribe(s.topic) for _ in range(2)]
    c.send(s.topic, "a", "b")
    for subscriber in subscribers:
        has(subscriber.expect("a", "b"), {"destination": s.topic})


@scenario()
def topic_wildcard(s):
    c = s.connect().subscribe(s.topic + ".*")
    c.send(s.topic + ".a.b", "deep")
    c.send(s.topic + ".a", "a")
    has(c.expect("a"), {"destination": s.topic + ".a"})


@scenario()
def unsubscribe(s):
    c = s.connect().subscribe(s.queue, id="first").subscribe(s.topic, id="second")
    c.request("unsubscribe", id="first")
    c.send(s.queue, "kept")
    c.send(s.topic, "a")
    has(c.expect("a"), {"subscription": "second"})
    s.expect_left("kept")


def acknowledge_second(s, mode):
    c = s.connect().subscribe(s.queue, mode)
    c.send(s.queue, "a", "b", "c")
    second = c.expect("a", "b")
    c.expect("c")
    c.ack(second)
    c.disconnect()


@scenario()
def ack_client(s):
    acknowledge_second(s, "client")
    s.expect_left("c")


@scenario(since="1.1")
def ack_individual(s):
    acknowledge_second(s, "client-individual")
    s.expect_left("a", "c")


@scenario()
def lost_connection(s):
    c = s.connect().subscribe(s.queue, "client")
    c.send(s.queue, "a")
    c.expect("a")
    c.drop()
    has(s.connect().subscribe(s.queue).expect("a"), {"redelivered": "true"})


@scenario()
def disconnect_keeps_sends(s):
    c, numbers = s.connect(), [str(n) for n in range(50)]
    for number in numbers:
        c.stomp.send(s.queue, number)
    c.disconnect()
    s.expect_left(*numbers)


@scenario()
def transacted_sends(s):
    c, consumer = s.connect(), s.connect().subscribe(s.queue)
    for transaction in "kept", "dropped":
        c.request("begin", transaction)
        c.stomp.send(s.queue, transaction, transaction=transaction)
    c.request("abort", "dropped")
    consumer.expect_no_more(s.queue)
    c.request("commit", "kept")
    consumer.expect("kept")
    consumer.expect_no_more(s.queue)


def acknowledge_in_transaction(s, end):
    c = s.connect().subscribe(s.queue, "client")
    c.send(s.queue, "in")
    c.request("begin", "t")
    c.stomp.ack(*c.identify(c.expect("in")), transaction="t")
    c.request(end, "t")
    c.disconnect()


@scenario()
def committed_ack(s):
    acknowledge_in_transaction(s, "commit")
    s.expect_left()


@scenario()
def aborted_ack(s):
    acknowledge_in_transaction(s, "abort")
    s.expect_left("in")


@scenario()
def receipt_in_transaction(s):
    c = s.connect()
    c.request("begin", "t")
    c.stomp.send(s.queue, "a", transaction="t", receipt="send")
    c.stomp.commit("t", receipt="commit")
    equal({c.reply().headers["receipt-id"] for _ in range(2)}, {"send", "commit"})
    s.expect_left("a")


@scenario()
def errors(s):
    s.connect().refused("commit", "unknown")
    s.connect().refused("send", s.queue, "a", transaction="unknown")


@scenario(since="1.1", slow=True)
def heart_beats(s):
    c = s.connect(heartbeats=(1000, 1000), heart_beat_receive_scale=5).subscribe(s.queue)
    for _ in range(5):
        assert c.beats.acquire(timeout=TIMEOUT), "no heart-beat"
    c.expect_no_more(s.queue)


@scenario(since="1.1", slow=True)
def silent_client(s):
    c = s.connect({"heart-beat": "1000,0"})  # stomp.py knows nothing of this promise
    assert c.closed.wait(TIMEOUT), "the connection stays open"
