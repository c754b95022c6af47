"""One ordinary use of each service, on simulated nodes."""

import logging
from typing import NamedTuple

import zyre.logs
from tests.bridge.simulation import Bridge, Line
from zyre.services import Service, start
from zyre.vitals import Watch
from zyre.web.stores.gateway_machine import runner_of
from zyre.web.stores.people import Person

GROUP = "ROOM"
TEXT = "the third scene begins"


class Situation:
    """The members of a group. ``open`` starts the service on one of them, and ``change`` uses it once, in a program of
    the first member. ``has_arrived`` keeps a service that does nothing from passing as a cheap one."""

    has_store = False

    def __init__(self, lan):
        self.lan = lan
        self.nodes = []
        self.opened = []

    def add_member(self):
        self.nodes.append(self.lan.node(f"node{len(self.nodes):03}", groups=[GROUP], store=self.has_store))
        self.opened.append(self.open(self.nodes[-1]))

    def open(self, node):
        return node


def has_heard(node):
    events = iter(node.recv_nowait, None)
    return any(isinstance(event, zyre.Shout) and event.text == TEXT for event in events)


class Shout(Situation):
    mode = None

    def change(self, node):
        node.shout(GROUP, TEXT, mode=self.mode)

    def has_arrived(self):
        return all(map(has_heard, self.nodes[1:]))


class Reliable(Shout):
    mode = "reliable"


class Durable(Shout):
    mode, has_store = "durable", True


class Retained(Situation):
    """Each member subscribes by a pattern. The newcomer fetches the value that the first one has retained."""

    def open(self, node):
        return node.subscribe("stage/*")

    def change(self, subscription):
        self.nodes[0].publish("stage/scene", TEXT, retain=True)

    def has_arrived(self):
        return all(subscription.get_nowait().value == TEXT for subscription in self.opened)


class Clock(Shout):
    def open(self, node):
        return node.clock

    def change(self, clock):
        self.nodes[0].shout(GROUP, TEXT, at=clock.now() + 1)


class Guests(Shout):
    def open(self, node):
        return node.guests.add(f"guest of {node.name}", groups=[GROUP])

    def change(self, guest):
        guest.shout(GROUP, TEXT)


class Bridges(Shout):
    """Only the traffic within both sites counts."""

    def __init__(self, lan):
        super().__init__(lan)
        self.far = lan.node("far", cluster="far", groups=[GROUP])
        Line(lan, Bridge(lan, "near", "here", node=lan.node("here")), Bridge(lan, "far", "there"))

    def has_arrived(self):
        return has_heard(self.far)


class Requests(Situation):
    def open(self, node):
        node.service("scene")(lambda request: TEXT)
        return node

    def change(self, node):
        self.answers = node.ask(GROUP, "scene").all()

    def has_arrived(self):
        return len(self.answers) == len(self.nodes) - 1


class Leader(Situation):
    def open(self, node):
        node.contest(GROUP)

    def change(self, _):
        self.former = next(node for node in self.nodes if node.leader(GROUP) == node.uuid)
        self.former.leave(GROUP)

    def has_arrived(self):
        (leader,) = {node.leader(GROUP) for node in self.nodes if node is not self.former}
        return leader not in (None, self.former.uuid)


class Lock(Situation):
    def change(self, node):
        with node.group(GROUP).lock("printer") as self.token:
            pass

    def has_arrived(self):
        return self.token > 0


class State(Situation):
    def open(self, node):
        state = node.state(GROUP)
        if not self.opened:  # content for newcomers
            state.update({f"seat {number}": TEXT for number in range(50)})
        return state

    def change(self, state):
        state["scene"] = TEXT

    def has_arrived(self):
        return all(state["scene"] == TEXT for state in self.opened)


class Counter(State):
    def change(self, state):
        state.counter("visitors").add(1)

    def has_arrived(self):
        return all(state.counter("visitors").value == 1 for state in self.opened)


class Document(Situation):
    def open(self, node):
        return node.document("notes", "" if self.opened else "A line of the minutes.\n" * 50)

    def change(self, document):
        document["text"] += TEXT

    def has_arrived(self):
        return all(TEXT in str(document["text"]) for document in self.opened)


class Timeline(Situation):
    def open(self, node):
        return node.timeline("film")

    def change(self, timeline):
        timeline.play(position=10)

    def has_arrived(self):
        return all(timeline.position > 10 for timeline in self.opened)


class EventLog(Situation):
    def open(self, node):
        return node.eventlog(GROUP)

    def change(self, log):
        log.append(TEXT)

    def has_arrived(self):
        return all(log.read(since="beginning").get(0).text == TEXT for log in self.opened)


class Jobs(Situation):
    def open(self, node):
        jobs = node.jobs(GROUP)
        if self.opened:
            self.lan.spawn(self.work, jobs, on=node)
        return jobs

    def work(self, jobs):
        for job in jobs:
            job.done(job.text)

    def change(self, jobs):
        self.result = jobs.put(TEXT).result(timeout=10)

    def has_arrived(self):
        return self.result.text == TEXT


class Logs(Situation):
    def open(self, node):
        return zyre.logs.watch(node) if len(self.nodes) == 2 else zyre.logs.Handler(node)

    def change(self, handler):
        handler.handle(logging.makeLogRecord({"msg": TEXT, "levelno": logging.WARNING, "name": "stage"}))

    def has_arrived(self):
        return TEXT in [getattr(entry, "text", None) for entry in self.opened[1].read(0)]


class Top(Situation):
    def open(self, node):
        return None if self.opened else Watch(node)

    def change(self, watch):
        self.nodes[1].contest("STAGE")

    def has_arrived(self):
        return self.opened[0].vitals(self.nodes[1].uuid).leads == ("STAGE",)


class People(Situation):
    """The computers of a site tell each other of their pages' people."""

    def open(self, node):
        return runner_of(node)

    def change(self, runner):
        with runner.use() as machine:
            machine.people.put("A" * 32, Person("Mia", 0, 0.0, (GROUP,)), self.nodes[0]._host.unadjusted_time())

    def has_arrived(self):
        return all(runner._machine.people.present for runner in self.opened)


class Cue(NamedTuple):
    text: str


class Cues(Service):
    messages = (Cue,)
    last = None

    def receive(self, peer, message):
        self.last = message.text


class OwnService(Situation):
    def open(self, node):
        return start(node, Cues(), GROUP)

    def change(self, running):
        with running.use() as cues:
            cues.send(Cue(TEXT))

    def has_arrived(self):
        return all(running.wait(lambda cues: cues.last == TEXT, timeout=0) for running in self.opened[1:])


SITUATIONS = {
    "shout": Shout,
    "reliable": Reliable,
    "durable": Durable,
    "requests": Requests,
    "leader": Leader,
    "lock": Lock,
    "guests": Guests,
    "bridge": Bridges,
    "clock": Clock,
    "timeline": Timeline,
    "state": State,
    "counter": Counter,
    "document": Document,
    "eventlog": EventLog,
    "jobs": Jobs,
    "logs": Logs,
    "vitals": Top,
    "web": People,
    "custom": OwnService,
    "retained": Retained,
}
