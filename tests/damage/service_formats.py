"""The files to which nodes and their services append records."""

import hashlib
import os
import random
from contextlib import contextmanager, suppress
from dataclasses import dataclass, field
from functools import partial

import zyre
from tests.damage.frame import Format, touched
from tests.support.log_entries import kept_records
from tests.support.nodes import PATIENCE, meeting
from zyre.devices.state_folder import StateFolder
from zyre.errors import DecodeError
from zyre.files.partial import PartialFile
from zyre.files.pieces import PIECE
from zyre.files.wire import Entry as FileEntry
from zyre.recording.reading import Reader
from zyre.recording.records import header, iso_time
from zyre.recording.writing import RecordingFiles
from zyre.share.index import Entry, Index
from zyre.share.mounted_disks import Elsewhere
from zyre.share.versions import Present, Record, Version
from zyre.sim.replay import Replay
from zyre.support.disk.file_threads import wait_for_file_threads

TEXTS = [f"invoice {number:02}: pay 100 euros to the bakery" for number in range(30)]
#: Records of a short event log that can share a checksum.
BATCH = 8


@contextmanager
def lone_node(**options):
    """A node that ends as in a program that exits: its files are closed afterwards."""
    try:
        with zyre.Node("desk", port=0, interface="lo", **options) as node:
            yield node
    finally:
        wait_for_file_threads(PATIENCE)


def write_state(folder):
    with lone_node() as node:
        state = node.state("SHOW", store=folder / "show.state")
        for number, text in enumerate(TEXTS):
            state[str(number)] = text


def read_state(folder):
    with lone_node() as node:
        return dict(node.state("SHOW", store=folder / "show.state"))


def document(folder, added=()):
    with lone_node() as node, node.document("notes", initial="", store=folder / "notes.document") as notes:
        text = notes["text"]
        for line in added:
            text += line + "\n"
        return dict.fromkeys(str(text).splitlines())


def lost_edits(damage):
    """The copies of an edit are more than a block apart."""
    return 0 if damage.kind in ("flipped", "zeroed") else len(TEXTS)


def write_log(folder):
    with lone_node(store=folder / "desk.db") as node:
        log = node.eventlog("BILLS", keep=1000)
        for text in TEXTS:
            log.append(text)
        assert len(list(log.reader("printer", since="beginning").at_hand())) == len(TEXTS)


def read_log(folder):
    with lone_node(store=folder / "desk.db") as node:
        return texts_in(node.eventlog("BILLS").read(since="beginning"))


def read_position(folder):
    with lone_node(store=folder / "desk.db") as node:
        return {"unread": texts_in(node.eventlog("BILLS").reader("printer", since="beginning"))}


def texts_in(reading):
    return dict.fromkeys(record.text for record in kept_records(reading))


def agreed_log(folder, added=("a later record",)):
    with lone_node(store=folder / "desk.db") as node:
        log = node.eventlog("BILLS", order="agreed", size=1)
        for text in added:
            assert log.append(text).wait_agreed(PATIENCE)
        return texts_in(log.read(since="beginning"))


@dataclass
class Bills:
    texts: list[str] = field(default_factory=list)

    def add(self, text: str) -> None:
        self.texts.append(text)


def replica(folder, added=()):
    # A replica that lacks calls stops. The log has then named the damaged file in a warning.
    with suppress(zyre.ReplicaError), lone_node(store=folder / "desk.db") as node:
        bills = node.replica("BILLS", Bills, size=1).remote(timeout=PATIENCE)
        for text in added:
            bills.add(text)
        return dict(enumerate(bills.texts))
    return {}


def write_index(folder):
    index = Index(folder / "index")
    index.load()
    record = Record({"w": 7}, (Version("0" * 64, 3, 5, False, "desk", "w", 7),))
    index.rewrite(Entry(name, record, Present("0" * 64, 3, 5), None) for name in TEXTS)
    index.close()


def read_index(folder):
    return {entry.path: entry for entry in Index(folder / "index").load()}


def write_disks(folder):
    Elsewhere(str(folder), folder / "elsewhere").missing([], [], {"usb": "1:2"}, [])


def read_disks(folder):
    return Elsewhere(str(folder), folder / "elsewhere").missing(["usb/photo.jpg"], [], {}, [])


def states_of_devices(folder, groups=()):
    states = StateFolder(folder)
    for group in groups:
        states.file_for(group)
    return dict.fromkeys(states.groups)


def write_half_a_film(folder):
    film = random.Random(1).randbytes(3 * PIECE)
    (folder / "film").write_bytes(film)
    os.utime(folder / "film", (10**9, 10**9))  # a copy keeps this time on each system
    part = PartialFile(folder / "inbox" / "film", FileEntry("film", len(film), (folder / "film").stat().st_mtime_ns))
    for number in range(2):
        part.write(number, film[number * PIECE : (number + 1) * PIECE])
    part.close()


def receive_the_rest(folder):
    with meeting("desk", "hall") as (desk, hall):
        hall.files.receive(folder / "inbox", accept="always", keep_free=0)
        assert desk.files.send("hall", folder / "film").wait(PATIENCE)
    assert not list(folder.glob("inbox/*.part")), "the transfer has not used the partial file"
    return {"film": hashlib.sha256((folder / "inbox" / "film").read_bytes()).digest()}


def write_journal(folder):
    with lone_node(journal=folder / "desk.journal") as node:
        for number in range(30):
            node.join(f"GROUP {number}")


def replay_and_start(folder):
    """A replay ends at the damage, with an error or with the note that the end is missing. The node starts."""
    path = folder / "desk.journal"
    try:
        replay = Replay(path)
        moments = list(replay)
        if not replay.stopped:
            raise zyre.StoreError(f"{path} is damaged (it ends before the node stopped)")
        return {"replay": (replay.about, replay.inputs, moments)}
    except DecodeError as error:
        raise zyre.StoreError(error.why) from None
    finally:
        with lone_node(journal=path):
            pass


def write_recording(folder):
    files = RecordingFiles(folder / "night.jsonl", lambda: [header(iso_time(0), "0" * 32, "desk")])
    files.write({"type": "shout", "time": iso_time(at), "content": [text]} for at, text in enumerate(TEXTS, 1))
    files.close()


def read_recording(folder):
    try:
        return {record["time"]: record for record in Reader(folder / "night.jsonl")}
    except zyre.UsageError as error:  # no line is left, so this could be any file
        raise zyre.StoreError(str(error)) from None


def leaves_whole_lines(damage):
    """Whether the rest is a shorter recording, as ``head`` makes it."""
    return damage.kind == "cut" and b"\n" in damage.original[damage.start - 1 : damage.start + 1]


Log = partial(Format, "event log")
SharedFolder = partial(Format, "shared folder", is_secret=False)

FORMATS = [
    Format("shared state", write_state, read_state, ("show.state", "*.lock"), touched(60)),
    Format("document", partial(document, added=TEXTS), document, ("notes.document",), lost_edits, needs="pycrdt"),
    Log(write_log, read_log, ("*/*/*.records",), touched(45, spare=2 * BATCH)),
    Log(write_log, read_log, ("*/*/limits", "*/*/lived", "*/*/lock"), lambda damage: 0, part="side files"),
    Log(write_log, read_position, ("*/*/*.place",), may_refuse=True, part="reader"),
    Log(partial(agreed_log, added=TEXTS), agreed_log, ("*/*/*.agreed",), touched(60), part="agreed"),
    Format("replica", partial(replica, added=TEXTS), replica, ("*/*/*.agreed",), may_refuse=True),
    SharedFolder(write_index, read_index, ("index", "closed"), touched(200)),
    SharedFolder(write_disks, read_disks, ("elsewhere",), part="disks"),
    Format("states of devices", partial(states_of_devices, groups=TEXTS), states_of_devices, ("groups",), touched(40)),
    Format("partial files", write_half_a_film, receive_the_rest, ("inbox/*.part", "inbox/*.json"), is_secret=False),
    Format("journal", write_journal, replay_and_start, ("desk.journal",), may_refuse=True, report=""),
    Format(
        "recording",
        write_recording,
        read_recording,
        ("night.jsonl",),
        touched(100),
        may_refuse=True,
        report="",
        is_edit=leaves_whole_lines,
    ),
]
