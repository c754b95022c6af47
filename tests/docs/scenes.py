"""What the examples in docstrings take for granted: their variables, and the other programs of the network.

Each example has ``zyre``, its event classes, and a running ``node``. One that needs more gets a function here. The
function runs before the example; if it is a generator, its part behind ``yield`` runs after the example.
"""

import logging
import os
import sqlite3
import threading
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack, closing, suppress
from dataclasses import dataclass
from pathlib import Path
from types import SimpleNamespace
from typing import NamedTuple

import zyre
from tests.bridge.mqtt.broker import Broker
from tests.bridge.nats.server import NatsServer
from tests.compute.room import Machine
from tests.peers.harness import unused_port
from tests.replicas.shops import Shop
from tests.support.patience import PATIENCE
from zyre import localsend, services, sockets, testing
from zyre.bridge.mqtt import MqttBridge
from zyre.bridge.nats import NatsBridge
from zyre.vitals import Watch

#: The function for each docstring, by the end of the docstring's name.
SCENES = {}


def scene(*docstrings):
    def register(function):
        SCENES.update(dict.fromkeys(docstrings, function))
        return function

    return register


class Stage(ExitStack):
    """The surroundings of one docstring's examples."""

    def __init__(self, monkeypatch):
        super().__init__()
        self.monkeypatch = monkeypatch
        self.replaced = {}
        self.node = self.enter_context(zyre.Node("alice"))
        self.callback(self.node.stop, 0.1)  # without a timeout, it would wait 4 s for a peer to take its shared data
        self.variables = {name: getattr(zyre, name) for name in (*zyre.events.__all__, "Fate") if hasattr(zyre, name)}
        self.provide(zyre=zyre, node=self.node, __name__="example")

    def provide(self, **variables):
        self.variables.update(variables)

    def peer(self, name="bob", **options):
        """Start another node, and wait until it and ``node`` know each other."""
        peer = self.enter_context(zyre.Node(name, **options))
        self.node.wait_for(peer.uuid, PATIENCE)
        peer.wait_for(self.node.uuid, PATIENCE)
        return peer

    def repeat(self, action):
        """Call a function again and again in a thread, until the end of the test."""
        over = threading.Event()

        def loop():
            while not over.wait(0.02):
                action()

        thread = threading.Thread(target=loop)
        thread.start()
        self.callback(thread.join)
        self.callback(over.set)

    def next_event(self, kind, node=None):
        return next(iter((node or self.node).stream().of(kind).timeout(PATIENCE)))


# -- topics and calls --------------------------------------------------------------------------------------------------


@dataclass
class Reading:
    celsius: float


@dataclass
class Pose:
    x: float
    y: float


@scene("zyre", "Node.run", "Subscription")
def temperatures(stage):
    peer = stage.peer()
    stage.repeat(lambda: peer.publish("climate/hall", 19.5))


@scene("Topics.publish", "Topics.subscribe", "AsyncTopics.subscribe")
def readings(stage):
    peer = stage.peer()
    stage.provide(Reading=Reading)
    stage.repeat(lambda: peer.publish("climate/hall", Reading(19.5)))


@scene("_Offering.function")
def caller_of_a_function(stage):
    yield
    assert stage.peer().call("add", 1, 2) == 3


@scene("_OfferingObjects.object")
def caller_of_an_object(stage):
    yield
    stage.peer().call("psu1", "set", 3.3)


@scene("Functions.call", "AsyncFunctions.call", "Functions.remote")
def provider_of_functions(stage):
    def move(pose: Pose, speed: float) -> float:
        return pose.x * speed

    def tail(name):
        yield name

    peer = stage.peer("arm")
    for function in (move, tail):
        peer.function(function)
    peer.function(lambda x, y: x + y, name="add")
    stage.provide(Pose=Pose)


@scene("Offering.service")
def caller_of_a_service(stage):
    yield
    assert stage.peer().request("alice", "add", [1, 2], codec="json").json() == 3


@scene("_Requesting.request", "Caller.ask", "Answers", "Node.group")
def provider_of_services(stage):
    peer = stage.peer(groups=["CREW", "WORKERS"])
    peer.service("add", codec="json")(lambda request: sum(request.json()))
    peer.service("load", codec="json")(lambda request: 0.5)


# -- peers, messages and groups ----------------------------------------------------------------------------------------


@scene("Node.whisper", "Node.wait_for", "BaseNode.peers")
def robot(stage):
    stage.peer("robot-7")


@scene("BaseNode.diagnose")
def robot_to_examine(stage):
    robot(stage)
    stage.replaced["4.0"] = "0.5"


@scene("Roster")
def peer_with_a_header(stage):
    stage.peer("ben", headers={"role": "printer"})
    stage.provide(event=stage.next_event(zyre.Enter))


@scene("zyre.streams", "BaseNode.join", "Node.recv", "Node.shout", "_Pipeline.newest")
def chatter(stage):
    peer = stage.peer("camera", groups=["CHAT"])
    stage.node.join("CHAT")
    stage.repeat(lambda: (peer.shout("CHAT", "hello"), peer.whisper("alice", "hello")))


@scene("Registering.on")
def chatter_for_handlers(stage):
    chatter(stage)
    stage.provide(answer=print)
    yield
    stage.next_event(zyre.Shout)


@scene("zyre.events")
def whisper_to_match(stage):
    peer = stage.peer()
    peer.whisper("alice", "hello")
    stage.provide(event=stage.next_event(zyre.Whisper))
    yield
    assert stage.next_event(zyre.Whisper, peer).text == "got hello"


@scene("Receipt", "Receipts")
def receiver(stage):
    stage.provide(peer=stage.peer(groups=["ORDERS"]).uuid)


@scene("once")
def durable_message(stage):
    shop = stage.peer("shop", store="shop.db")
    customer = stage.peer("customer", store="customer.db")
    customer.whisper(customer.wait_for("shop", PATIENCE), "tea", mode="durable")
    database = stage.enter_context(closing(sqlite3.connect(":memory:")))
    database.execute("CREATE TABLE orders (item)")
    stage.provide(once=zyre.once, database=database, event=stage.next_event(zyre.DurableWhisper, shop))
    yield
    assert database.execute("SELECT item FROM orders").fetchall() == [("tea",)]


@scene("BaseGroup.on_leader")
def election(stage):
    stage.provide(group=stage.node.group("CREW"))


@scene("Group.lock")
def short_lease(stage):
    """A node that has just started waits for one lease before it votes."""
    stage.replaced['"front door"'] = '"front door", lease=1'


@scene("Gossip")
def client_of_gossip(stage):
    client = stage.enter_context(zyre.Gossip("other"))
    client.publish("size", "large")
    client.connect("tcp://127.0.0.1:5671")


@scene("AsyncGossip")
def hub_of_gossip(stage):
    hub = stage.enter_context(zyre.Gossip("other"))
    hub.publish("size", "large")
    hub.bind("tcp://127.0.0.1:5671")


# -- shared data and work ----------------------------------------------------------------------------------------------


@scene("_Section.on_change")
def changing_state(stage):
    stage.provide(show=stage.node.state("SHOW"))
    yield
    stage.peer().state("SHOW")["scene"] = 3


@scene("Services.timeline")
def player(stage):
    stage.provide(player=SimpleNamespace(running=True, position=0.0))


@scene("EventLog.on_record")
def growing_log(stage):
    stage.provide(log=stage.node.eventlog("SCORES"))
    stage.node.eventlog("SCORES").append({"team": 3})


@scene("EventLog.append")
def event_log(stage):
    stage.provide(log=stage.node.eventlog("SCORES"))


@scene("Replicating.replica", "AsyncReplicating.replica", "AsyncReplica", "Replicated.remote")
def voter_of_a_shop(stage):
    stage.peer(store="bob.db").replica("SHOP", Shop, size=1).remote(timeout=PATIENCE).restock("pie")
    stage.provide(Shop=Shop, shop=stage.node.replica("SHOP", Shop), basket="basket 1")
    stage.replaced[", size=3)"] = f").remote(timeout={PATIENCE})"


def render(scene: str, width: int = 0) -> str:
    return scene.upper()


@scene("Services.jobs")
def worker_and_issuer(stage):
    """The worker does one job, so that the next one is left for the example."""
    jobs = stage.peer().jobs("RENDER")

    def work():
        jobs.get(timeout=PATIENCE).done("picture")
        jobs.put("frame 2")

    worker = stage.enter_context(ThreadPoolExecutor(1)).submit(work)
    stage.peer().function(render)
    stage.provide(render=render)
    yield
    worker.result()


@scene("CallTicket")
def waiting_call(stage):
    stage.peer().function(render)
    stage.provide(ticket=stage.node.jobs(render).put("kitchen"))


@scene("Ticket")
def finished_job(stage):
    stage.provide(ticket=stage.node.jobs("RENDER").put("frame 1"))
    stage.peer().jobs("RENDER").get(timeout=PATIENCE).done("picture")


@scene("Files.send")
def receiver_of_files(stage):
    Path("drivers").mkdir()
    for name in ("image.iso", "drivers/mouse"):
        Path(name).write_text(name)
    stage.peer(groups=["LAB"]).files.receive("inbox")


@scene("SharedFolder", "NodeFiles.share")
def other_computer_with_photos(stage):
    for folder in ("Pictures", "other"):
        Path(folder).mkdir()
    Path("other/cat.txt").write_text("cat")
    stage.enter_context(stage.peer().files.share("other", "photos"))
    stage.provide(SharedFolder=zyre.SharedFolder)


@scene("Service")
def voters(stage):
    stage.provide(NamedTuple=NamedTuple, Service=services.Service)
    yield
    poll = stage.variables["Poll"]
    first = services.start(stage.node, poll(), "POLL")
    with first.use() as service:
        service.vote("tea")
    services.start(stage.peer(), poll(), "POLL")


@scene("zyre.compute", "client")
def dask_machine(stage):
    stage.monkeypatch.setenv("ZYRE_SECRET", "a secret for the examples in docstrings")
    machine = stage.enter_context(Machine("one"))
    stage.callback(machine.end)
    machine.wait_for("working")


# -- other programs and networks ---------------------------------------------------------------------------------------


@scene("zyre.guests")
def listener_for_a_guest(stage):
    stage.provide(show=print)


@scene("zyre.devices")
def bulb(stage):
    """A node takes the place of the microcontroller; tests/devices has real ones."""
    stage.peer("bulb").service("toggle")(lambda request: "on")


@scene("zyre.web")
def folder_with_a_page(stage):
    Path("my-page").mkdir()
    Path("my-page/index.html").write_text("<h1>Class</h1>")


@scene("trunk")
def other_site(stage):
    port = unused_port()
    office = stage.enter_context(zyre.Node("office", port=port))
    microscope = stage.enter_context(zyre.Node("microscope", port=port, groups=["lab-1"]))
    microscope.service("focus")(lambda request: "sharp")
    listening = stage.enter_context(zyre.bridge.trunk(office, groups=["lab-*"], keys="office-keys"))
    stage.provide(code=listening.code)
    stage.node.join("lab-1")


@scene("zyre.bridge.mqtt")
def mqtt_broker(stage):
    broker = Broker(Path.cwd())
    stage.callback(broker.stop)
    stage.replaced["mqtt://broker"] = broker.url
    stage.provide(MqttBridge=MqttBridge)


@scene("zyre.bridge.nats")
def nats_server(stage):
    server = NatsServer(Path.cwd())
    stage.callback(server.stop)
    stage.replaced["nats://hub"] = server.url
    stage.provide(NatsBridge=NatsBridge)


@scene("Device", "Device.send")
def phone_with_localsend(stage):
    Path("film.mkv").write_text("film")
    phone = stage.enter_context(localsend.Device("Nice Orange", interface="lo", encrypted=False))
    phone.receive("phone", accept=lambda offer: True)
    stage.provide(device=stage.enter_context(localsend.Device("desk", interface="lo", encrypted=False)))


@scene("zyre.sockets")
def requester(stage):
    socket = stage.enter_context(sockets.Socket("req", connect="tcp://127.0.0.1:5555"))
    socket.send("Hello")
    yield
    assert socket.recv_string(timeout=PATIENCE) == "World"


@scene("Socket")
def responder(stage):
    socket = stage.enter_context(sockets.Socket("rep", bind="tcp://127.0.0.1:5555"))

    def answer():
        with suppress(zyre.WouldBlock):
            socket.recv_nowait()
            socket.send("World")

    stage.repeat(answer)
    stage.provide(Socket=sockets.Socket)


@scene("select")
def socket_with_a_message(stage):
    server = stage.enter_context(sockets.Socket("pull", bind="inproc://example"))
    stage.enter_context(sockets.Socket("push", connect="inproc://example")).send("work")
    keyboard, typist = os.pipe()
    stage.callback(os.close, typist)
    stdin = SimpleNamespace(stdin=stage.enter_context(os.fdopen(keyboard)))
    stage.provide(select=sockets.select, server=server, stop=sockets.Event(), sys=stdin)


# -- operating and testing ---------------------------------------------------------------------------------------------


@scene("zyre.logs", "Handler")
def root_logger(stage):
    stage.monkeypatch.setattr(logging.root, "handlers", list(logging.root.handlers))
    stage.provide(logging=logging)


@scene("watch")
def camera_that_logs(stage):
    logger = logging.Logger("lens")
    logger.addHandler(stage.enter_context(closing(zyre.logs.Handler(stage.peer("cam2")))))
    stage.repeat(lambda: logger.warning("too hot"))


@scene("zyre.vitals")
def watched_peer(stage):
    robot(stage)
    stage.provide(Watch=Watch)


@scene("zyre.triggers")
def program_to_trigger(stage):
    Path("wake-me.sh").write_text("#!/bin/sh\n")
    Path("wake-me.sh").chmod(0o755)
    stage.peer()


@scene("zyre.testing")
def simulated_network(stage):
    stage.provide(my_program=list)
    yield
    with testing.simulated() as lan:
        stage.variables["test_my_program_survives_a_partition"](lan)
