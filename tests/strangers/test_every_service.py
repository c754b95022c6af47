"""The rule of pairing holds for every service. The list of services comes from the code, so a new service fails here
until ``uses`` has a use of it, or a table below names its test."""

import re
import time
from contextlib import ExitStack
from pathlib import Path

import pytest

import zyre
from tests.compatibility.old_nodes import uses
from tests.support.computers import meet
from tests.support.nodes import in_threads, until
from tests.support.patience import PATIENCE
from zyre.core.node import NodeMachine
from zyre.functions.directory import describe
from zyre.node.services import Services
from zyre.services.runtime import runtime_of
from zyre.wire import services

SOURCE = Path(zyre.__file__).parent
NUMBERS = {name: number for name, number in vars(services).items() if type(number) is int and name[0] != "_"}
#: The services that need more than two nodes in one network, each with its test for strangers.
ELSEWHERE = {
    "BRIDGE": "test_a_bridge_carries_a_stranger_as_a_stranger",
    "DIAGNOSIS": "test_the_doctor_names_a_stranger_and_tells_it_nothing",
    "PAIRINGS": "test_an_open_node_takes_no_list_from_a_friend",
    "SUMMONS": "test_strangers_take_no_part_even_if_the_function_is_open",
}
#: The services that have no data of a program: they open a connection, count published messages, or refuse.
WITHOUT_DATA = {"KNOCK", "FIRSTS", "HIDDEN"}
#: The services that tell a stranger that they have nothing for it, so that its program does not wait.
REFUSING = {"DOCUMENT", "FILES", "TIMELINE"}
#: The uses that are published messages, and the names of guests.
PUBLIC = {"retained", "guests"}
#: The modules with a request service that checks its callers itself, each with its test. The dispatcher refuses
#: strangers for all others.
CHECKING_CALLERS = {
    "files/own_node.py": "test_a_stranger_s_offer_is_refused_and_reported_once",
    "functions/offering.py": "test_a_stranger_that_knows_the_name_is_refused",
    "share/service.py": "test_a_stranger_gets_nothing_of_a_folder_and_adds_nothing",
}
#: Seconds for which both nodes try each service. Between paired nodes, all work after about one second.
TRIAL = 2.0


@pytest.fixture
def received(monkeypatch):
    """The frames of all messages that arrive at the node "other", before its core has looked at them."""
    found = []

    def tap(method):
        def tapped(self, frames, now):
            if self.name == "other":
                found.append([bytes(frame) for frame in frames])
            return method(self, frames, now)

        monkeypatch.setattr(NodeMachine, method.__name__, tapped)

    tap(NodeMachine.receive_frames)
    tap(NodeMachine.receive_whisper)
    return found


def kinds_of(messages):
    frames = {frame for message in messages for frame in message}
    return {name for name, number in NUMBERS.items() if services.MARK + bytes([number]) in frames}


def use_all(mine, other, folder, stack):
    """Let both nodes use every service. Returns a function that tells which ones have worked for each node so far."""
    meet(mine, other)
    users = uses.User(mine, "other", folder, stack), uses.User(other, "mine", folder, stack)
    for user in users:
        user.use_all()
    return lambda: [set(names) for names in in_threads(*(user.arrived for user in users), timeout=3 * PATIENCE)]


def test_no_service_is_forgotten():
    assert uses.MESSAGES | ELSEWHERE.keys() | WITHOUT_DATA == NUMBERS.keys()
    assert {name for name in vars(Services) if not name.startswith("_")} <= uses.USES.keys()
    assert {NUMBERS[name] for name in ("RELAY", "RETAINED", "HIDDEN")} == services.FOR_STRANGERS
    tests = "".join(path.read_text("utf-8") for path in Path(__file__).parent.glob("test_*.py"))
    assert [test for test in (ELSEWHERE | CHECKING_CALLERS).values() if f"def {test}(" not in tests] == []
    checking = [
        path for path in SOURCE.rglob("*.py") if re.search(r"checks_callers=(?!False)", path.read_text("utf-8"))
    ]
    assert {path.relative_to(SOURCE).as_posix() for path in checking} == CHECKING_CALLERS.keys()


@pytest.mark.slow
@pytest.mark.parametrize("case", ["stranger", "another item is open", "friend for another name"])
def test_a_stranger_is_neither_served_nor_chosen(own, stranger, friend, received, tmp_path, case):
    """The other node is open, so only the checks of this node keep the two apart. In the last two cases, the other
    node's messages pass the check at the entrance, and each service must refuse them."""
    mine = own("mine", groups=["LAB"])
    options = {"groups": ["LAB"], "open": True}
    other = friend("other", ["recipes"], **options) if case.startswith("friend") else stranger("other", **options)
    if case == "another item is open":
        mine.function(lambda: None, name="recipes", open=True)
    with ExitStack() as stack:
        arrived = use_all(mine, other, tmp_path, stack)
        until(lambda: all(found >= PUBLIC for found in arrived()), "published messages")
        end = time.monotonic() + TRIAL
        while time.monotonic() < end:
            arrived()
        assert arrived() == [PUBLIC, PUBLIC]

        calls = runtime_of(mine).calls
        names = set(calls.service_names()) - {"recipes"}
        self_checking = {name for name in names if calls.serves(mine.peers["other"], name)}
        assert len(self_checking) == len(CHECKING_CALLERS)
        for name in names - self_checking:
            with pytest.raises(zyre.NotPaired):
                other.request("mine", name, timeout=PATIENCE)
        offer = describe(other, mine.uuid, PATIENCE)
        assert {one.name for one in offer.functions} <= {"recipes"}
        assert [name for name in offer.services if not name.startswith("zyre.")] == []

        seen = other.peers["mine"]
        assert seen.groups == {"LAB"}
        assert "at_mine" not in str(seen.headers)
        assert kinds_of(received) <= {"RELAY", "RETAINED"} | REFUSING | WITHOUT_DATA
        unpublished = [message for message in map(b"".join, received) if b"retained/mine" not in message]
        assert [message for message in unpublished if uses.data_of("mine").encode() in message] == []


@pytest.mark.slow
@pytest.mark.parametrize("case", ["paired", "both are open"])
def test_every_service_works_between_admitted_nodes(home, computer, received, tmp_path, case):
    """Without this test, the one above would also pass if a use were wrong."""
    laptop = computer()
    if case == "paired":
        home.pair(laptop)
    options = {"groups": ["LAB"], "open": case != "paired"}
    with ExitStack() as stack:
        arrived = use_all(home.node("mine", **options), laptop.node("other", **options), tmp_path, stack)
        end = time.monotonic() + PATIENCE
        while (found := arrived()) != [uses.USES.keys()] * 2:
            assert time.monotonic() < end, [uses.USES.keys() - names for names in found]
        assert kinds_of(received) >= uses.MESSAGES
