"""Scenarios with ActiveMQ's destinations and headers. The arguments are the command of Partner.java."""

import subprocess
import sys
import time
import uuid

import common  # noqa: F401
from client import equal, has, main, scenario

PARTNER = "partner-" + uuid.uuid4().hex


def dead_letters(s):
    return s.connect().subscribe("/queue/ActiveMQ.DLQ", headers={"selector": f"scenario = '{s.name}'"})


@scenario()
def headers(s):
    c, now = s.connect().subscribe(s.queue), int(time.time() * 1000)
    sent = {"type": "order", "expires": str(now + 600_000), "reply-to": s.topic}
    c.send(s.queue, "a", headers=sent)
    m = c.expect("a")
    has(m, {**sent, "priority": "4", "content-length": None})
    assert abs(int(m.headers["timestamp"]) - now) < 60_000


@scenario()
def durable_subscription(s):
    client, durable = {"client-id": s.name}, {"activemq.subscriptionName": s.name}  # in STOMP 1.0, ActiveMQ needs them equal
    s.connect(client).subscribe(s.topic, headers=durable).disconnect()
    s.connect().send(s.topic, "offline")
    c = s.connect(client).subscribe(s.topic, headers=durable)
    has(c.expect("offline"), {"destination": s.topic})
    c.request("unsubscribe", id="s")
    c.send(s.topic, "kept")
    c.subscribe(s.topic, headers=durable).expect("kept")
    c.request("unsubscribe", id="s")
    c.send(s.topic, "dropped")
    c.request("unsubscribe", id="s", headers=durable)
    c.subscribe(s.topic, headers=durable).expect_no_more(s.topic)


@scenario()
def selector(s):
    for destination in s.queue, s.topic:
        c = s.connect().subscribe(destination, headers={"selector": "colour = 'red' AND JMSPriority > 4"})
        c.send(destination, "skipped", headers={"colour": "red"})
        c.send(destination, "selected", headers={"colour": "red", "priority": "5"})
        c.expect("selected")
    s.expect_left("skipped")


@scenario()
def prefetch(s):
    c = s.connect().subscribe(s.queue, "client", {"activemq.prefetchSize": "1"})
    c.send(s.queue, "a", "b", "c")
    c.ack(c.expect("a"))
    c.expect("b")
    s.expect_left("c")


@scenario(since="1.1")
def nack_dead_letters(s):
    c = s.connect().subscribe(s.queue, "client-individual")
    c.send(s.queue, "poison", headers={"scenario": s.name})
    c.nack(c.expect("poison"))
    has(dead_letters(s).expect("poison"), {"destination": "/queue/ActiveMQ.DLQ", "original-destination": s.queue})
    c.expect_no_more(s.queue)


@scenario(since="1.2")
def expired(s):
    s.connect().send(s.queue, "expired", headers={"scenario": s.name, "expires": "1000"})
    s.expect_left()
    dead_letters(s).expect("expired")


@scenario(since="1.2")
def scheduled_delay(s):
    c = s.connect().subscribe(s.queue)
    c.send(s.queue, "much later", headers={"AMQ_SCHEDULED_DELAY": "600000"})
    c.send(s.queue, "later", headers={"AMQ_SCHEDULED_DELAY": "200"})
    c.expect("later")


@scenario()
def temporary_destinations(s):
    server = s.connect().subscribe(s.queue)
    for temporary in "/temp-queue/replies", "/temp-topic/replies":
        clients = {body: s.connect().subscribe(temporary) for body in ("first", "second")}  # the name is private to each
        for body, c in clients.items():
            c.send(s.queue, body, headers={"reply-to": temporary})
            server.send(server.expect(body).headers["reply-to"], "re: " + body)
            has(c.expect("re: " + body), {"destination": temporary})


@scenario(since="1.1")
def browser(s):
    c = s.connect()
    c.send(s.queue, "a", "b")
    c.subscribe(s.queue, headers={"browser": "true"}).expect("a", "b")
    has(c.expect(""), {"browser": "end", "subscription": "s"})
    c.request("unsubscribe", id="s")
    s.expect_left("a", "b")


@scenario(since="1.2")
def exclusive(s):
    first, second = [s.connect().subscribe(s.queue, headers={"activemq.exclusive": "true"}) for _ in range(2)]
    second.send(s.queue, "a", "b", "c")
    first.expect("a", "b", "c")


@scenario()
def virtual_topic(s):
    consumers = [s.connect().subscribe(f"/queue/Consumer.{group}.VirtualTopic.{s.name}") for group in "AB"]
    s.connect().send("/topic/VirtualTopic." + s.name, "a")
    for c in consumers:
        c.expect("a")


@scenario(since="1.2")
def composite_and_wildcard(s):
    subscriber = s.connect().subscribe(s.topic + ".>")
    s.connect().send(f"{s.queue},{s.topic}.a.b", "both")
    subscriber.expect("both")
    s.expect_left("both")


@scenario()
def request_to_jms(s):
    c = s.connect().subscribe("/temp-queue/replies")
    headers = {"reply-to": "/temp-queue/replies", "correlation-id": "c", "type": "order", "priority": "7", "colour": "red"}
    seen = {"correlation-id": "c", "seen": "order 7 2 red", "int": "1", "boolean": "true"}
    c.send("/queue/" + PARTNER, "\u20ac", headers=headers)
    has(c.expect("\u20ac"), {**seen, "class": "ActiveMQTextMessage", "content-length": None})
    c.send("/queue/" + PARTNER, b"\0\xff", headers={**headers, "content-length": 2})
    has(c.expect(b"\0\xff"), {**seen, "class": "ActiveMQBytesMessage", "content-length": "2"})


@scenario()
def request_from_jms(s):
    c = s.connect().subscribe(s.queue)
    c.send("/queue/" + PARTNER, "", headers={"ask": s.name})
    request = c.expect("question")
    c.send(request.headers["reply-to"], "answer", headers={"correlation-id": request.headers["message-id"]})
    c.expect("got answer")


with subprocess.Popen(sys.argv[1:] + [PARTNER], stdin=subprocess.PIPE, stdout=subprocess.PIPE) as partner:
    equal(partner.stdout.readline(), b"ready\n")
    main()
