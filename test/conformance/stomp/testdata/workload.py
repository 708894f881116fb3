"""The flows of the failover test, in the dialect that the argument names. Each role reconnects after any error."""

import itertools
import queue
import sys
import threading
import time

from client import Client, say

ACTIVEMQ = sys.argv[1] == "activemq"
DURABLE = {"activemq.subscriptionName": "d"} if ACTIVEMQ else {"durable": "true", "auto-delete": "false"}


def role(name, work, *args):
    def reconnect():
        while True:
            c = None
            try:
                c = Client(headers={"client-id": name}, reconnect_attempts_max=1)
                assert c.greeting.cmd == "CONNECTED"
                work(c, *args)
            except Exception:
                if c:
                    c.drop()
                time.sleep(0.2)
    threading.Thread(target=reconnect, daemon=True).start()


def produce(c, flow, destination, numbers):
    for number in numbers:
        c.send(destination, f"{flow} {number}")
        say(flow, "confirmed", number)
        time.sleep(0.02)


def report(frame, event="received"):
    flow, number = frame.body.decode().split()
    say(flow, event, number)


def consume(c, destination, event="received", headers=None, on_subscribed=lambda: None):
    c.subscribe(destination, "client-individual", headers)
    on_subscribed()
    while True:
        m = c.receive(None)
        report(m, event)
        c.stomp.ack(*c.identify(m))


def relay(c):
    c.subscribe("/queue/in", "client-individual")
    while True:
        m = c.receive(None)
        c.stomp.begin("t")
        c.stomp.send("/queue/out", m.body, persistent="true", transaction="t")
        c.stomp.ack(*c.identify(m), transaction="t")
        c.request("commit", "t")


def serve(c):
    c.subscribe("/queue/requests")
    while True:
        m = c.receive(None)
        c.stomp.send(m.headers["reply-to"], m.body)


def ask(c, numbers):
    """A temporary queue ends with its connection, so only a reply confirms a request."""
    if ACTIVEMQ:
        c.subscribe("/temp-queue/replies")
    for number in numbers:
        c.send("/queue/requests", f"request {number}", headers={"reply-to": "/temp-queue/replies"})
        try:
            m = c.receive(2)
        except queue.Empty:
            continue
        report(m)
        report(m, "confirmed")
        time.sleep(0.02)


say("queue durable transacted request")
subscribed = threading.Event()
role("durable", consume, "/topic/durable", "received", DURABLE, subscribed.set)
role("queue", consume, "/queue/plain")
role("relay", relay)
role("transacted", consume, "/queue/out")
role("dead-letters", consume, "/queue/ActiveMQ.DLQ", "dead")
role("server", serve)
role("client", ask, itertools.count())
subscribed.wait()
for flow, destination in ("queue", "/queue/plain"), ("durable", "/topic/durable"), ("transacted", "/queue/in"):
    role(flow + "-producer", produce, flow, destination, itertools.count())
sys.stdin.read()
