"""One use of each service, as a program of version 1.1 and of today would write it. Both nodes run this module.

Each use offers the data of its own node, and returns a function that says whether the other node's data has arrived.
"""

import logging
import threading
from contextlib import suppress
from pathlib import Path
from typing import NamedTuple

import zyre
import zyre.logs
import zyre.recording
import zyre.services
import zyre.vitals
import zyre.web

#: All uses by name.
USES = {}
#: The names in ``zyre.wire.services`` of the messages that the uses cause.
MESSAGES = set()


def data_of(name):
    return f"private-data-of-{name}"


class User:
    """A node, and what it needs to use services together with the node that is named ``peer``."""

    def __init__(self, node, peer, folder, stack):
        self.node, self.peer, self.stack = node, peer, stack
        self.own, self.theirs = data_of(node.name), data_of(peer)
        self._folder = Path(folder, node.name)
        self._checks = {}
        self._arrived = set()

    def folder(self, name):
        (self._folder / name).mkdir(parents=True)
        return self._folder / name

    def use_all(self):
        self._checks = {name: begin(self) for name, begin in USES.items()}

    def arrived(self):
        """Try each service once more, and return the sorted names of those that have worked so far."""
        for name in self._checks.keys() - self._arrived:
            with suppress(zyre.PeerError, zyre.Timeout):
                if self._checks[name]():
                    self._arrived.add(name)
        return sorted(self._arrived)


def use(*messages):
    def register(function):
        USES[function.__name__] = function
        MESSAGES.update(messages)
        return function

    return register


@use()
def function(user):
    user.node.function(name=f"at_{user.node.name}")(lambda: user.own)
    return lambda: user.node.remote(f"at_{user.peer}", timeout=0.1)() == user.theirs


@use()
def request(user):
    user.node.service("read")(lambda request: user.own)
    return lambda: user.node.request(user.peer, "read", timeout=0.1).text == user.theirs


@use()
def ask(user):
    user.node.service("poll")(lambda request: user.own)
    return lambda: any(reply.text == user.theirs for reply in user.node.ask("LAB", "poll", timeout=0.1))


@use("RETAINED")
def retained(user):
    # Each node subscribes only when it checks, after the other one has published.
    user.node.publish(f"retained/{user.node.name}", user.own, retain=True)

    def check():
        with user.node.subscribe(f"retained/{user.peer}") as values:
            return values.get(timeout=0.1).value == user.theirs

    return check


@use("STATE")
def state(user):
    shared = user.node.state("LAB")
    shared[user.node.name] = user.own
    return lambda: shared.get(user.peer) == user.theirs


@use("EVENTLOG")
def eventlog(user):
    log = user.node.eventlog("LAB")
    log.append(user.own)
    reading = log.read()
    return lambda: reading.get_nowait().text == user.theirs


@use("DOCUMENT")
def document(user):
    notes = user.node.document("notes")
    notes["text"] += user.own
    return lambda: user.theirs in str(notes["text"])


@use("JOBS")
def jobs(user):
    user.node.jobs(f"FOR-{user.peer}").put(user.own)
    queue = user.node.jobs(f"FOR-{user.node.name}")

    def check():
        job = queue.get(timeout=0.1)
        job.done()
        return job.text == user.theirs

    return check


@use("FILES")
def files(user):
    inbox, path = user.folder("inbox"), user.folder("outbox") / user.own
    path.write_text(user.own)
    user.node.files.receive(inbox, accept="always")

    def check():
        with suppress(zyre.InvalidPeer):  # a stranger gets no files
            user.node.files.send(user.peer, path).wait(0.1)
        return any(inbox.rglob(user.theirs))

    return check


@use("SHARE")
def folder(user):
    shared = user.folder("shared")
    (shared / user.own).write_text(user.own)
    user.stack.enter_context(user.node.files.share(shared, "photos"))
    return (shared / user.theirs).exists


@use()
def lock(user):
    """With two voters, a node needs the vote of the other one."""
    group = user.node.group("LAB")

    def check():
        lock = group.lock(user.node.name, size=2, lease=0.5)
        lock.acquire(timeout=0.2)
        lock.release()
        return True

    return check


@use()
def leader(user):
    group = user.node.group("LAB")
    group.contest(size=2, lease=0.5)
    return lambda: group.leader_now is not None


@use("CLOCK")
def clock(user):
    user.node.clock.now()
    return lambda: user.node.clock.peers


@use("TIMELINE")
def timeline(user):
    user.node.timeline(user.node.name).play(position=60)
    theirs = user.node.timeline(user.peer)
    return lambda: theirs.playing


class Note(NamedTuple):
    text: str


class Notes(zyre.services.Service):
    messages = (Note,)

    def __init__(self, own):
        self._own_text = own
        self.has_note = threading.Event()

    def greet(self, peer):
        self.send(Note(self._own_text), to=peer)

    def receive(self, peer, message):
        self.has_note.set()


@use("CUSTOM")
def own_service(user):
    notes = Notes(user.own)
    zyre.services.start(user.node, notes, "LAB")
    return notes.has_note.is_set


@use("RELAY")
def guests(user):
    user.node.guests.add(f"guest-of-{user.node.name}", groups=["GUESTS"])
    return lambda: f"guest-of-{user.peer}" in user.node.peers


@use("WEB")
def site(user):
    """Nodes that serve the same site tell each other their addresses, for the failover of pages."""
    pages = user.folder("pages")
    (pages / "index.html").write_text("<p>hello")
    served = user.stack.enter_context(zyre.web.serve(user.node, pages, groups=["PAGES"], port=0))
    return lambda: served._app.gateway.access.site.others


@use("LOGS")
def logs(user):
    logger = logging.Logger("lens")
    logger.addHandler(zyre.logs.Handler(user.node))
    logger.warning(user.own)
    view = user.stack.enter_context(zyre.logs.watch(user.node, user.peer))
    return lambda: user.theirs in repr(view.read(0))


@use("VITALS")
def top(user):
    watch = user.stack.enter_context(zyre.vitals.Watch(user.node))
    return lambda: watch.vitals(user.node.peers[user.peer].uuid) is not None


@use("RECORDING")
def collect(user):
    path = user.folder("collected") / "all.jsonl"

    def check():
        path.unlink(missing_ok=True)
        found = zyre.recording.collect(user.node, path, following=0, timeout=0.5, include_self=False)
        return any(one.error is not None for one in found.nodes)

    return check
