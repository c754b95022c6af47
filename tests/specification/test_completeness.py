"""Each message, extension, header and service of the code is in the manual."""

import re
from pathlib import Path
from typing import get_args

import zyre
from tests.core.rig import Rig
from tests.specification.bindings import BINDINGS
from tests.specification.manual import LAYOUTS, example, page, rows
from zyre.config import NOTICES, OPTIONAL_EXTENSIONS, SUPPORTED_EXTENSIONS
from zyre.requests import wire as calls
from zyre.state import wire as state
from zyre.wire import circuits, direct, guests, roster, services, zre
from zyre.wire.discovery import gossip
from zyre.wire.extensions import EXTENSION_HEADER

EXTENSIONS = rows("formats.md", "Extensions")


def names_in(table):
    return {name for row in table for name in re.findall(r"`(.*?)`", row[0])}


def test_extensions():
    assert names_in(EXTENSIONS) == SUPPORTED_EXTENSIONS | NOTICES
    assert names_in(row for row in EXTENSIONS if row[2] == "option") == OPTIONAL_EXTENSIONS


def test_message_ids():
    machine = Rig(extensions=SUPPORTED_EXTENSIONS, incarnation=1, certificate="any", start=False).machine
    handled = {*machine._handlers, zre.HELLO, direct.LINK}
    assert {layout.id for layout in LAYOUTS.values()} - {None} == handled
    assert {int(id) for row in EXTENSIONS for id in row[1].split()} == handled - zre.MESSAGE_NAMES.keys()


def test_kinds_within_a_message():
    values = [binding.make(example(name)) for name, binding in BINDINGS.items()]
    documented = {type(value[-1] if type(value) is tuple else value) for value in values}
    for union in (calls.Message, circuits.Message, guests.Message, state.Body):
        assert set(get_args(union)) - documented == set()


def test_messages_of_gossip():
    frames = [frames[0] for layout in LAYOUTS.values() for frames in layout.examples]
    assert set(map(gossip.read_message, filter(gossip.is_own, frames))) == gossip.MESSAGES


def test_headers():
    sources = Path(zyre.__file__).parent.rglob("*.py")
    header = re.compile(r'^\w*HEADER: Final = "(X-[A-Z-]+)"', re.MULTILINE)
    used = {name for path in sources for name in header.findall(path.read_text("utf-8"))}
    assert names_in(rows("formats.md", "Headers")) == used | {EXTENSION_HEADER}


def test_services():
    cells = " ".join(row[0] for row in rows("wire-services.md", "Envelope"))
    numbers = {name: value for name, value in vars(services).items() if type(value) is int and name[0] != "_"}
    assert {name: int(number) for number, name in re.findall(r"(\d+) `(\w+)`", cells)} == numbers


def test_bits_of_extensions_in_an_entry():
    names = re.search(r"from the lowest:\n\n(.*?)\n\n", page("wire-roster.md"), re.DOTALL)[1].split()
    assert set(names) == OPTIONAL_EXTENSIONS | NOTICES
    assert [roster.extension_bits([name]) for name in names] == [1 << bit for bit in range(len(names))]
