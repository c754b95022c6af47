"""Gateways of one site find each other, accept each other's links, and end them together."""

import json
from itertools import count

import pytest

from zyre.identity import PeerId
from zyre.web.access.invitation import PASS, Invitation, link_id
from zyre.web.access.link_history import LinkHistory, links_in_use
from zyre.web.access.link_validity import Access, Holder, NotAdmitted
from zyre.web.access.other_gateways import Directory
from zyre.web.access.served_site import ServedSite
from zyre.web.access.site_rules import SiteRules
from zyre.web.digest import digest_of

BOTH = frozenset({"CHAT", "TALK"})
NUMBERS = count(1)
POSER = PeerId("F" * 32)


@pytest.fixture(autouse=True)
def cheap_digests(monkeypatch):
    monkeypatch.setattr("zyre.web.access.invitation.stretched", digest_of)


class Computer:
    """A site with a chat, a talk and a private door."""

    def __init__(self, key, *, place=None, name="home", history=None):
        self.uuid = PeerId(f"{next(NUMBERS):032X}")
        self.place, link = place or f"http://{self.uuid}", Invitation(key, BOTH | {"DOOR"})
        self.rules = SiteRules(private={"DOOR"})
        self.access, self.directory, self.peers = Access([link]), Directory(), {}
        self.site = ServedSite(name, [self.place], self.access.invitations, self.rules, history or LinkHistory())
        self.access.site = self.site
        self.directory.open(self.site)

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


@pytest.mark.parametrize(("site", "groups"), [("home", BOTH), ("vote", set())])
def test_a_link_and_its_pass_open_the_same_site_without_its_private_pages(site, groups):
    bob = Computer("bob").meet(ann := Computer("ann", name=site))
    assert ann.opens("bob") == bob.opens("ann") == groups
    assert {group for group in (*BOTH, "DOOR") if bob.passes("bob", group)} == groups
    word = bob.passes("bob").get(ann.place, "")
    bob.vanish()
    assert ann.opens(word) == ann.opens("bob") == groups
    assert (ann.passes("ann"), bob.place in ann.site.origins) == ({}, bool(groups))


def test_a_pass_opens_no_other_computer():
    desk = Computer("desk").meet(attic := Computer("attic"))
    laptop = Computer("laptop").meet(desk, attic)
    passes = desk.passes("desk")
    assert attic.opens(passes[attic.place]) == BOTH
    assert attic.opens(passes[laptop.place]) == desk.opens(passes[laptop.place]) == set()


def test_the_links_of_a_dead_computer_reach_a_later_one():
    Computer("dead").meet(desk := Computer("desk")).vanish()
    attic = Computer("attic").meet(desk)
    assert attic.opens("dead") == attic.opens(desk.passes("dead")[attic.place]) == BOTH


def test_a_site_that_starts_again_on_its_node_gets_the_links_again():
    ann = Computer("ann").meet(bob := Computer("bob"))
    ann.site = ann.access.site = ServedSite("home", [ann.place], ann.access.invitations, ann.rules, LinkHistory())
    ann.directory.open(ann.site)
    ann.deliver()
    assert ann.opens("bob") == bob.opens("ann") == BOTH


def test_a_message_has_no_key_and_cannot_ask_for_a_private_page():
    ann = Computer("family")
    ann.hear()
    heard = ann.hear({"asks": True})
    assert "family" not in json.dumps(heard)
    assert ann.opens(heard["offers"][0]["links"][0]["key"]) == set()
    wish = Invitation(link_id("mine"), frozenset({"*", "DOOR", *BOTH}), documents=frozenset("*")).record()
    ann.hear({"asks": False, "offers": [{"seal": "seal", "places": [], "links": [wish | {"pass": f"{PASS}mine"}]}]})
    assert (ann.opens("mine"), ann.right("mine").invitation.documents) == (BOTH, set())


def start(path, key, **options):
    return Computer(key, history=links_in_use(path / "history", [key]), **options)


def test_a_computer_that_was_away_learns_from_any_other_that_a_link_was_replaced(tmp_path):
    first = start(tmp_path, "old").meet(away := Computer("away"))
    word = first.passes("old")[away.place]
    first.vanish()
    start(tmp_path, "newer")
    start(tmp_path, "newest", name="another talk").meet(third := Computer("third")).vanish()
    assert away.opens("old") == BOTH
    away.meet(third)
    assert away.opens("old") == away.opens(word) == third.opens("old") == set()
    start(tmp_path, "old").meet(away)  # a person may choose a key again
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


def test_a_restart_with_the_same_link_ends_no_pass():
    first = Computer("kept").meet(other := Computer("other"))
    word = first.passes("kept")[other.place]
    first.vanish()
    Computer("kept", place=first.place).meet(other)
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
    ann.hear()
    answer = {"asks": False}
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
