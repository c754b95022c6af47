"""Which sites share their data after fresh starts, without nodes."""

import random
from itertools import combinations
from types import SimpleNamespace

import pytest

from zyre.identity import PeerId
from zyre.roster import Peer, Roster
from zyre.services.circles import Circles
from zyre.web.stores.gateway_machine import GatewayMachine
from zyre.web.stores.lineage import HEADER, Lineage, read_claim, write_claim


class Room:
    """Sites by name, with their stores in a folder. Messages of different senders arrive in random order."""

    def __init__(self, folder, seed, members=""):
        self.members = members
        self.folder, self.chance, self.sites, self.peers = folder, random.Random(seed), {}, {}

    def start(self, name, fresh=False, group="CLASS"):
        earlier, path = self.sites.pop(name, None), self.folder / name
        claim = read_claim(path)._replace(has_data=bool(earlier and earlier.lineage.claim.has_data))
        if fresh:
            write_claim(path, claim := claim.renewed())
        uuid, told = PeerId(f"{len(self.peers) + 1:032X}"), []
        self.peers[uuid] = Peer(uuid, name, "", {HEADER: "1"}, frozenset(), "beacon")
        lineage = Lineage(
            claim, path, Circles(), lambda: Roster(self.peers), lambda *notice: told.append(notice[2]), self.is_own
        )
        site = SimpleNamespace(uuid=uuid, lineage=lineage, machine=GatewayMachine(uuid, 0), told=told)
        site.machine.begin_lineage(lineage)
        for other in self.sites.values():
            if earlier:
                other.machine.peer_exited(earlier.uuid, 0)
            other.machine.peer_entered(uuid, name, (), 0)
            site.machine.peer_entered(other.uuid, "other", (), 0)
        site.machine.note_names([group], False, False)
        self.sites[name] = site

    def is_own(self, peer):
        return self.peers[peer].name in self.members

    def deliver(self):
        sites = {site.uuid: site for site in self.sites.values()}
        for _ in range(1000):
            if not (senders := [site for site in sites.values() if site.machine.outbox]):
                return
            receiver, frames = (sender := self.chance.choice(senders)).machine.outbox.pop(0)
            sites[receiver].machine.receive(sender.uuid, frames, 0)
        raise AssertionError("the messages have no end")

    def play(self, history):
        """``a`` starts the site a, ``A`` starts it fresh, ``A?`` with another group, and ``a+`` gives it data."""
        for step in history.split():
            if step.endswith("+"):
                self.sites[step[0]].machine.note_names([], True, True)
            else:
                self.start(step[0].lower(), step.isupper(), "OTHER" if "?" in step else "CLASS")
            self.deliver()
        return self

    def admits(self, one, other):
        return self.sites[one].lineage.admits("CLASS", self.sites[other].uuid)


@pytest.mark.parametrize(
    ("history", "sharing"),
    [
        ("a a+ b b+", "ab"),
        ("A a+ B b+ a b", "ab"),
        ("b A a+ b+ b a", "ab"),
        ("A B a+ b+ A", ""),
        ("A B a+ b+ A A a b", ""),
        ("A B a+ b+ A a+ a B", "ab"),
        ("a b a+ A a+ B", "ab"),
        ("A B a+ A a+ B", "ab"),
        ("A B b+ A", ""),
        ("b b+ A c", "ac"),
        ("A B a+ b+ A a+ C c+", "ac"),
        ("A B a+ b+ A a+ C c+ B", "ab ac bc"),
        ("A b c a+ b+ c+ A", "bc"),
    ],
)
@pytest.mark.parametrize("seed", range(3))
def test_sites_share_unless_one_has_data_from_before_a_fresh_start(history, sharing, seed, tmp_path):
    room = Room(tmp_path, seed).play(history)
    for one, other in combinations(sorted(room.sites), 2):
        assert room.admits(one, other) == room.admits(other, one) == (one + other in sharing)
        assert room.admits(one, other) or room.sites[one].told.count(other) == 1


def test_a_fresh_site_with_other_groups_changes_nothing(tmp_path):
    site = Room(tmp_path, 0, members="ab").play("a a+ B?").sites["a"]
    assert (site.told, site.lineage.admits("CLASS", PeerId("F" * 32))) == ([], True)


@pytest.mark.parametrize(
    ("history", "members", "is_admitted"),
    [
        ("a a+ B", "", True),
        ("A B a+ B", "", True),
        ("a a+ B c", "ac", True),  # c only passes the marks of b on
        ("A B C a+ B", "ac", True),
        ("a a+ B", "ab", False),
        ("a a+ B b a", "ab", False),
    ],
)
def test_only_a_fresh_start_of_the_owner_shuts_new_programs_out(history, members, is_admitted, tmp_path):
    room = Room(tmp_path, 0, members).play(history)
    assert room.sites["a"].lineage.admits("CLASS", PeerId("F" * 32)) == is_admitted
    assert not room.admits("a", "b")


def test_a_conditional_write_does_not_wait_for_the_writes_of_a_site_that_stays_apart(tmp_path):
    room = Room(tmp_path, 0).play("b b+ A")
    for name in "ba":
        turns = room.sites[name].machine.turns
        turns.begin("CLASS", 10, lambda: None)
        room.deliver()
        assert turns.begin("CLASS", 10, lambda: None) == [(0, 0)]
        turns.end("CLASS", (7, 7))
