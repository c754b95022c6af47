"""Gateways of one site find each other, accept each other's links as far as they are tied, and end them together."""

import json
from itertools import count

import pytest

from zyre.identity import PeerId
from zyre.services.circles import Circles
from zyre.web.access.invitation import PASS, Invitation, link_id
from zyre.web.access.link_history import LinkHistory, links_in_use
from zyre.web.access.link_validity import Access, Holder, NotAdmitted
from zyre.web.access.other_gateways import Directory
from zyre.web.access.served_site import ServedSite
from zyre.web.access.ties import PAGE, Ties, digest_of

BOTH = frozenset({"CHAT", "TALK"})
NUMBERS = count(1)
POSER = PeerId("F" * 32)


@pytest.fixture(autouse=True)
def cheap_digests(monkeypatch):
    for module in ("invitation", "ties"):
        monkeypatch.setattr(f"zyre.web.access.{module}.stretched", digest_of)


class Computer:
    """A site with a common chat, a personal talk and a private door."""

    def __init__(self, key, *, place=None, name="home", chosen=False, cluster=False, talk="", history=None):
        self.uuid = PeerId(f"{next(NUMBERS):032X}")
        self.place, link = place or f"http://{self.uuid}", Invitation(key, BOTH | {"DOOR"})
        self.ties = Ties(Circles(), cluster, link=link if chosen else None)
        self.ties.close("TALK")
        self.ties.close("DOOR", is_private=True)
        self.access, self.directory, self.peers = Access([link]), Directory(self.uuid), {}
        self.site = ServedSite(name, [self.place], self.access.invitations, self.ties, history or LinkHistory())
        self.access.site = self.site
        self.show(talk)
        self.directory.open(self.site)

    def show(self, talk):
        self.directory.set_contents(self.ties, "TALK", {digest_of(talk): (PAGE,)} if talk else {})
        self.deliver()

    def meet(self, *others):
        for other in others:
            for one, two in ((self, other), (other, self)):
                one.peers[two.uuid] = two
                one.directory.peer_entered(two.uuid, "other", (), 0)
            self.deliver()
        return self

    def deliver(self):
        senders = [self]
        for sender in senders:
            messages, sender.directory.outbox = sender.directory.outbox, []
            for uuid, frames in messages:
                if uuid in sender.peers:
                    sender.peers[uuid].directory.receive(sender.uuid, frames, 0)
                    senders.append(sender.peers[uuid])
            assert len(senders) < 100

    def vanish(self):
        peers, self.peers = self.peers, {}
        for other in peers.values():
            del other.peers[self.uuid]
            self.directory.peer_exited(other.uuid, 0)
            other.directory.peer_exited(self.uuid, 0)
            other.deliver()
        self.deliver()

    def right(self, key):
        return self.access.right(self.access.admit(key, Holder()))

    def opens(self, key):
        try:
            return self.right(key).invitation.groups
        except NotAdmitted:
            return set()

    def passes(self, key, group="CHAT"):
        return self.site.gateways(self.right(key), group)

    def hear(self, record=None):
        """Return the last answer to the message of a program. Without one, the program arrives."""
        if record is None:
            self.directory.peer_entered(POSER, "poser", (), 0)
        else:
            self.directory.receive(POSER, (json.dumps({"site": "home", "places": ["http://x"]} | record).encode(),), 0)
        return [json.loads(frames[0]) for uuid, frames in self.directory.outbox if uuid == POSER][-1]


@pytest.mark.parametrize(
    ("mine", "theirs", "groups"),
    [
        ({}, {}, {"CHAT"}),
        ({"chosen": True, "talk": "Bees"}, {"chosen": True, "talk": "Taxes"}, {"CHAT"}),
        ({"talk": "Bees"}, {"talk": "Bees"}, BOTH),
        ({"cluster": True}, {"cluster": True}, BOTH),
        ({"name": "vote"}, {}, set()),
    ],
)
def test_a_link_and_its_pass_open_as_much_as_their_computer_has_proven(mine, theirs, groups):
    bob = Computer("bob", **theirs).meet(ann := Computer("ann", **mine))
    assert ann.opens("bob") == bob.opens("ann") == groups
    assert {group for group in (*BOTH, "DOOR") if bob.passes("bob", group)} == groups
    assert ann.ties.circles.admits("TALK", bob.uuid) == ("TALK" in groups)
    word = bob.passes("bob").get(ann.place, "")
    bob.vanish()
    assert ann.opens(word) == ann.opens("bob") == groups
    assert (ann.passes("ann"), bob.place in ann.site.origins) == ({}, bool(groups))


def test_a_pass_opens_no_other_computer():
    desk = Computer("family", chosen=True).meet(attic := Computer("family", chosen=True))
    neighbour = Computer("other").meet(desk, attic)
    passes = desk.passes("family")
    assert attic.opens(passes[attic.place]) == BOTH
    assert attic.opens(passes[neighbour.place]) == desk.opens(passes[neighbour.place]) == set()


def test_a_changed_talk_is_closed_also_to_the_links_of_a_dead_computer():
    Computer("bob", talk="Bees").meet(ann := Computer("ann", talk="Bees")).vanish()
    ann.show("Bees, and my salary")
    assert ann.opens("bob") == {"CHAT"}


def test_links_reach_a_later_computer_but_gain_nothing_on_the_way():
    desk, twin = Computer("family", chosen=True), Computer("family", chosen=True)
    twin.access.add(Invitation("host", BOTH))
    for one in (twin, Computer("stranger")):
        one.meet(desk).vanish()
    attic = Computer("family", chosen=True).meet(desk)
    for key, groups in (("host", BOTH), ("stranger", {"CHAT"})):
        assert attic.opens(key) == attic.opens(desk.passes(key)[attic.place]) == groups


def test_a_program_gains_nothing_by_repeating_messages():
    ann, twin = (Computer("family", chosen=True, talk="Bees") for _ in range(2))
    nonce = ann.hear()["nonce"]
    twin.hear()
    for source in (ann, twin):
        heard = source.hear({"nonce": nonce})
        assert "family" not in json.dumps(heard)
        link = heard["offers"][0]["links"][0]
        ann.hear(heard | {"answer": nonce, "named": True})
        assert (ann.opens(link["pass"]), ann.opens(link["key"])) == ({"CHAT"}, set())
    wish = Invitation(link_id("mine"), frozenset({"*", "DOOR", *BOTH}), documents=frozenset("*")).record()
    offer = {"seal": "seal", "places": [], "links": [wish | {"pass": f"{PASS}mine"}]}
    ann.hear({"nonce": nonce, "answer": nonce, "proofs": [], "groups": [], "offers": [offer]})
    assert (ann.opens("mine"), ann.right("mine").invitation.documents) == ({"CHAT"}, set())
    assert not any(one.ties.circles.admits("TALK", POSER) for one in (ann, twin))


def start(path, key, is_passing=False, **options):
    with links_in_use(path / "history", [key], is_passing=is_passing) as history:
        return Computer(key, history=history, **options)


def test_a_computer_that_was_away_learns_from_any_other_that_a_link_was_replaced(tmp_path):
    first = start(tmp_path, "old", talk="Bees").meet(away := Computer("away", talk="Bees"))
    word = first.passes("old")[away.place]
    first.vanish()
    start(tmp_path, "newer")
    start(tmp_path, "newest", name="another talk").meet(third := Computer("third")).vanish()
    assert away.opens("old") == BOTH
    away.meet(third)
    assert away.opens("old") == away.opens(word) == third.opens("old") == set()
    start(tmp_path, "old", talk="Bees").meet(away)  # a person may choose a key again
    assert away.opens("old") == BOTH


@pytest.mark.parametrize("is_passing", [False, True])
@pytest.mark.parametrize("has_crashed", [False, True])
def test_a_program_that_starts_with_another_link_ends_the_former_one(is_passing, has_crashed):
    first = Computer("old").meet(other := Computer("other"))
    if not has_crashed:
        first.directory.close(first.site)
        first.deliver()
    first.vanish()
    again = Computer("new", place=first.place, history=LinkHistory(is_passing)).meet(other)
    assert bool(other.opens("old")) == bool(again.opens("old")) == (is_passing and has_crashed)


def test_neither_a_restart_with_the_same_link_nor_a_stranger_ends_a_pass():
    first = Computer("kept", talk="Bees").meet(other := Computer("other", talk="Bees"))
    word = first.passes("kept")[other.place]
    first.vanish()
    Computer("stranger", place=first.place).meet(other).vanish()
    Computer("kept", place=first.place, talk="Bees").meet(other)
    assert other.opens(word) == BOTH


@pytest.mark.full
def test_many_restarts_and_links_displace_no_running_gateway():
    ann, bob = Computer("ann"), Computer("bob")
    for number in range(50):
        bob.access.add(Invitation(f"ticket {number}", BOTH, once=True))
        bob.access.add(Invitation(f"minute {number}", BOTH, expires=1.0))
    for number in range(50):
        bob.access.add(Invitation(f"guest {number}", BOTH))
    ann.meet(bob)
    del ann.peers[bob.uuid]  # saves the time for its answers
    for number in range(140):
        Computer(f"run {number}").meet(ann).vanish()
    keys = ("bob", "guest 0", "run 139", "run 0", "ticket 0", "minute 0")
    assert [key for key in keys if ann.opens(key)] == ["bob", "guest 0", "run 139"]
    assert (bob.place in ann.site.origins, len(ann.site.origins)) == (True, 32)


def test_invalid_messages_are_ignored():
    ann = Computer("ann")
    answer = {"nonce": "", "answer": ann.hear()["nonce"], "proofs": [], "groups": []}
    for message in (b"", b"[]", b"{}", b'{"site":[]}'):
        ann.directory.receive(POSER, (message,), 0)
    link = Invitation("k").record()
    for offers in (1, [1], [{}], [{"seal": "", "places": [], "links": [link | {"pass": ""}]}]):
        ann.hear(answer | {"offers": offers})
    ann.hear({"places": 1})
    ann.hear(answer | {"offers": [{"seal": "", "places": [], "links": [link | {"pass": "", "guests": float("inf")}]}]})
    assert ann.site.others == {}


def test_a_site_forgets_expired_invitations():
    access = Access([Invitation("1")])
    for number in range(5000):
        access.add(Invitation(f"minute {number}", expires=1.0))
    assert "1" in access.invitations
    assert len(access.invitations) <= 1001
