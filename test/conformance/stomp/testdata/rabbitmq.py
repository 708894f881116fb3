"""Scenarios with RabbitMQ's destinations and headers."""

import contextlib

import pika

import common  # noqa: F401
from client import TIMEOUT, address, equal, has, main, scenario


@contextlib.contextmanager
def amqp():
    with pika.BlockingConnection(pika.ConnectionParameters(*address("AMQP"))) as connection:
        channel = connection.channel()
        channel.confirm_delivery()
        yield channel


def consume(channel, queue):
    delivery = next(channel.consume(queue, auto_ack=True, inactivity_timeout=TIMEOUT))
    assert delivery[0], "no message arrives"
    return delivery


@scenario()
def exchange(s):
    with amqp() as channel:
        channel.exchange_declare(s.name, "topic")
    c = s.connect().subscribe(f"/exchange/{s.name}/a.#")
    c.send(f"/exchange/{s.name}/b", "skipped")
    c.send(f"/exchange/{s.name}/a.b.c", "a")
    has(c.expect("a"), {"destination": f"/exchange/{s.name}/a.b.c"})


@scenario(since="1.2")
def exchange_without_key(s):
    with amqp() as channel:
        channel.exchange_declare(s.name, "fanout")
    s.connect().subscribe("/exchange/" + s.name).expect_no_more("/exchange/" + s.name)


@scenario()
def existing_queue(s):
    with amqp() as channel:
        channel.queue_declare(s.name, durable=True, arguments={"x-max-length": 5})
    c = s.connect()
    c.send("/amq/queue/" + s.name, "a")
    has(c.subscribe("/amq/queue/" + s.name).expect("a"), {"destination": s.queue})


@scenario(since="1.2")
def bad_destinations(s):
    for destination in "/amq/queue/" + s.name, f"/exchange/{s.name}/key", "/temp-queue/a", "/unknown/a":
        s.connect().refused("subscribe", destination, id="s")
    s.connect().refused("send", f"/exchange/{s.name}/key", "a")


@scenario()
def temporary_queue(s):
    server = s.connect().subscribe(s.queue)
    for body in "first", "second":  # the name is private to each connection
        c = s.connect()
        c.send(s.queue, body, headers={"reply-to": "/temp-queue/replies"})
        reply_to = server.expect(body).headers["reply-to"]
        assert reply_to.startswith("/reply-queue/"), reply_to
        server.send(reply_to, "re: " + body)
        has(c.expect("re: " + body), {"subscription": "/temp-queue/replies"})


@scenario(since="1.2")
def request_to_pika(s):
    c = s.connect()
    c.send(s.queue, "request", headers={"reply-to": "/temp-queue/replies", "correlation-id": "c"})
    with amqp() as channel:
        _, request, _ = consume(channel, s.name)
        channel.basic_publish("", request.reply_to, "reply", pika.BasicProperties(correlation_id=request.correlation_id))
    has(c.expect("reply"), {"correlation-id": "c"})


@scenario(since="1.2")
def request_from_pika(s):
    c = s.connect().subscribe(s.queue)
    with amqp() as channel:
        replies = channel.queue_declare("", exclusive=True).method.queue
        channel.basic_publish("", s.name, "request", pika.BasicProperties(reply_to=replies))
        c.send(c.expect("request").headers["reply-to"], "reply")
        equal(consume(channel, replies)[2], b"reply")


@scenario()
def durable_subscription(s):
    durable = {"durable": "true", "auto-delete": "false"}
    s.connect().subscribe(s.topic, headers=durable).disconnect()
    c = s.connect()
    c.send(s.topic, "offline")
    c.subscribe(s.topic, headers=durable).expect("offline")
    c.request("unsubscribe", id="s", headers=durable)
    c.send(s.topic, "dropped")
    c.subscribe(s.topic, headers=durable).expect_no_more(s.topic)


@scenario()
def prefetch(s):
    c = s.connect().subscribe(s.queue, "client", {"prefetch-count": "1"})
    c.send(s.queue, "a", "b", "c")
    c.ack(c.expect("a"))
    c.expect("b")
    s.expect_left("c")


@scenario(since="1.1")
def nack_requeues(s):
    c = s.connect().subscribe(s.queue, "client-individual")
    c.send(s.queue, "a")
    c.nack(c.expect("a"))
    has(c.expect("a"), {"redelivered": "true"})


@scenario(since="1.1")
def nack_dead_letters(s):
    arguments = {"x-dead-letter-exchange": "amq.topic", "x-dead-letter-routing-key": s.name}
    dead, c = s.connect().subscribe(s.topic), s.connect().subscribe(s.queue, "client-individual", arguments)
    c.send("/amq/queue/" + s.name, "poison")
    c.nack(c.expect("poison"), requeue="false")
    dead.expect("poison")
    c.expect_no_more("/amq/queue/" + s.name)


@scenario(since="1.2")
def queue_arguments(s):
    arguments = {"x-max-length": 2, "x-message-ttl": 600_000, "x-max-priority": 5}
    c = s.connect()
    c.send(s.queue, "a", "b", "c", headers=arguments)
    with amqp() as channel:
        channel.queue_declare(s.name, durable=True, arguments=arguments)  # fails unless they are equal
    c.subscribe(s.queue, headers=arguments).expect("b", "c")


@scenario(since="1.2")
def queue_name(s):
    headers = {"x-queue-name": s.name, "x-queue-type": "quorum", "durable": "true", "auto-delete": "false"}
    s.connect().subscribe(s.topic, headers=headers).disconnect()
    s.connect().send(s.topic, "a")
    with amqp() as channel:
        method, _, body = consume(channel, s.name)
    equal((method.exchange, method.routing_key, body), ("amq.topic", s.name, b"a"))


PROPERTIES = {"content_type": "text/plain", "content_encoding": "utf-8", "correlation_id": "c", "priority": 7, "type": "order",
              "timestamp": 1_700_000_000, "expiration": "600000", "message_id": "m", "app_id": "shop", "user_id": "guest"}
HEADERS = {"amqp-message-id" if name == "message_id" else name.replace("_", "-"): str(value) for name, value in PROPERTIES.items()}


@scenario()
def properties_to_pika(s):
    s.connect().send(s.queue, "a", headers={**HEADERS, "colour": "red"})
    with amqp() as channel:
        _, got, _ = consume(channel, s.name)
    equal({name: getattr(got, name) for name in PROPERTIES}, PROPERTIES)
    equal((got.delivery_mode, got.headers["colour"]), (2, "red"))


@scenario()
def properties_from_pika(s):
    c = s.connect().subscribe(s.queue)
    with amqp() as channel:
        channel.basic_publish("", s.name, b"\0", pika.BasicProperties(**PROPERTIES, delivery_mode=2, headers={"s": "red", "n": 1}))
    has(c.expect(b"\0"), {**HEADERS, "persistent": "true", "s": "red", "n": "1", "content-length": "1"})


main()
