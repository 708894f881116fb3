"""A client of stomp.py that waits for its frames, and the loop that package scenario describes."""

import logging
import os
import queue
import sys
import threading
import traceback
import uuid

import stomp

TIMEOUT = 20
VERSIONS = {"1.0": stomp.Connection10, "1.1": stomp.Connection11, "1.2": stomp.Connection12}
scenarios = {}
logging.getLogger("stomp.py").setLevel(logging.CRITICAL)


def address(variable):
    host, port = os.environ[variable].rsplit(":", 1)
    return host, int(port)


def say(*words):
    os.write(1, (" ".join(map(str, words)) + "\n").encode())


def equal(got, want):
    assert got == want, f"got {got!r:.300}, want {want!r:.300}"


def has(frame, headers):
    equal({name: frame.headers.get(name) for name in headers}, headers)


class Client(stomp.ConnectionListener):
    """A connection. Its requests wait for their receipts."""

    def __init__(self, version="1.2", headers=None, passcode="guest", **options):
        self.version, self.messages, self.replies = version, queue.Queue(), queue.Queue()
        self.closed, self.beats = threading.Event(), threading.Semaphore(0)
        if version != "1.0":
            options["vhost"] = "/"
        self.stomp = VERSIONS[version]([address("STOMP")], prefer_localhost=False, try_loopback_connect=False, auto_decode=False,
                                       auto_content_length=False, **options)
        self.stomp.set_listener("client", self)
        self.stomp.connect("guest", passcode, headers=headers, with_connect_command=True)
        self.greeting = self.reply()

    def on_connected(self, frame):
        self.replies.put(frame)

    on_receipt = on_error = on_connected

    def on_message(self, frame):
        self.messages.put(frame)

    def on_heartbeat(self):
        self.beats.release()

    def on_disconnected(self):
        self.closed.set()
        self.replies.put(None)
        self.messages.put(None)

    def reply(self):
        frame = self.replies.get(timeout=TIMEOUT)
        assert frame, "the connection is closed"
        return frame

    def request(self, method, *args, **headers):
        receipt = uuid.uuid4().hex
        getattr(self.stomp, method)(*args, receipt=receipt, **headers)
        frame = self.reply()
        assert (frame.cmd, frame.headers.get("receipt-id")) == ("RECEIPT", receipt), f"{frame.cmd} {frame.headers} {frame.body[:200]}"

    def refused(self, method, *args, **headers):
        getattr(self.stomp, method)(*args, receipt="refused", **headers)
        frame = self.reply()
        equal(frame.cmd, "ERROR")
        assert frame.headers["message"]

    def send(self, destination, *bodies, headers=None):
        for body in bodies:
            self.request("send", destination, body, headers={"persistent": "true", **(headers or {})})

    def subscribe(self, destination, ack="auto", headers=None, id="s"):
        self.request("subscribe", destination, id=id, ack=ack, headers=headers)
        return self

    def identify(self, frame):
        """Returns the arguments with which ACK and NACK name a message."""
        names = {"1.0": ["message-id"], "1.1": ["message-id", "subscription"], "1.2": ["ack"]}
        return [frame.headers[name] for name in names[self.version]]

    def ack(self, frame, **headers):
        self.request("ack", *self.identify(frame), **headers)

    def nack(self, frame, **headers):
        self.request("nack", *self.identify(frame), **headers)

    def receive(self, timeout=TIMEOUT):
        frame = self.messages.get(timeout=timeout)
        assert frame, f"the connection is closed: {[r.headers for r in self.replies.queue if r]}"
        return frame

    def expect(self, *bodies):
        """Receives messages with some bodies in order, and returns the last."""
        for body in bodies:
            frame = self.receive()
            equal(frame.body, body.encode() if isinstance(body, str) else body)
        return frame

    def expect_no_more(self, destination):
        """Proves with a marker that nothing else waits for the client."""
        self.send(destination, "marker")
        self.expect("marker")

    def disconnect(self):
        self.stomp.send_frame("DISCONNECT", {"receipt": "bye"})
        has(self.reply(), {"receipt-id": "bye"})
        self.drop()

    def drop(self):
        self.stomp.transport.disconnect_socket()


class Scenario:
    """The destinations and connections of one run of a scenario."""

    def __init__(self, version):
        self.version, self.name, self.clients = version, "s" + uuid.uuid4().hex[:12], []
        self.queue, self.topic = "/queue/" + self.name, "/topic/" + self.name

    def connect(self, headers=None, **options):
        self.clients.append(Client(self.version, headers, **options))
        equal(self.clients[-1].greeting.cmd, "CONNECTED")
        return self.clients[-1]

    def expect_left(self, *bodies):
        """Proves that the queue has just these messages."""
        c = self.connect().subscribe(self.queue)
        if bodies:
            c.expect(*bodies)
        c.expect_no_more(self.queue)


def scenario(since="1.0", slow=False):
    """Registers a scenario for the versions from one on. -short leaves out the slow ones."""
    def register(function):
        if not (slow and os.environ["SHORT"]):
            scenarios.update({f"{function.__name__}-{v}": (function, v) for v in VERSIONS if v >= since})
    return register


def run(name):
    function, version = scenarios[name]
    s = Scenario(version)
    try:
        function(s)
        say(name, "ok")
    except Exception:
        say(name, traceback.format_exc().replace("\n", "\t"))
    for c in s.clients:
        c.drop()


def main():
    say(*scenarios)
    for line in sys.stdin:
        threading.Thread(target=run, args=[line.strip()], daemon=True).start()
