"""Receivers that serve each other: the sender's plan, and real nodes."""

import os
import shutil
import threading
import time
from collections import Counter

import pytest

from tests.files.conftest import content, send, write
from tests.support.nodes import meeting, until
from tests.support.patience import PATIENCE
from zyre.files.outgoing import Outgoing
from zyre.files.pieces import PIECE
from zyre.files.swarm import Swarm
from zyre.identity import PeerId

A, B, C = (PeerId.parse(letter * 32) for letter in "ABC")
KEY = (0, 0)


def test_each_piece_is_sent_once_before_one_is_sent_twice():
    swarm = Swarm(lambda peer: True)
    size = 4 * PIECE
    shares = [swarm.choose(peer, KEY, size, ()) for peer in (A, B, A, B)]
    assert [(share.piece, share.source) for share in shares] == [(0, None), (1, None), (2, None), (3, None)]
    assert swarm.choose(A, KEY, size, ()).is_wait, "the others are on their way to B"
    assert swarm.choose(A, KEY, size, (0, 1)).is_wait
    share = swarm.choose(B, KEY, size, (1, 2))
    assert (share.piece, share.source) == (0, A)
    share = swarm.choose(A, KEY, size, (2, 3))
    assert (share.piece, share.source) == (1, B)


def test_the_rarest_piece_goes_first():
    swarm = Swarm(lambda peer: True)
    swarm.choose(A, KEY, 3 * PIECE, (0, 3))
    swarm.choose(B, KEY, 3 * PIECE, (0, 2))
    assert swarm.choose(C, KEY, 3 * PIECE, ()).piece == 2


@pytest.mark.parametrize(("receivers", "pieces"), [([A], 4), ([A, B], 2), ([A, B, C], 2)])
def test_the_sender_divides_four_pieces_at_a_time_among_the_receivers(clock, receivers, pieces):
    swarm = Swarm(lambda peer: True)
    for peer in receivers:
        swarm.choose(peer, KEY, 9 * PIECE, ())
    assert sum(not swarm.choose(A, KEY, 9 * PIECE, ()).is_wait for _ in range(5)) == pieces - 1
    assert swarm.choose(B, KEY, 9 * PIECE, ()).is_wait == (receivers != [A, B])
    clock.now += 60
    assert swarm.choose(A, KEY, 9 * PIECE, ()).is_wait, "at first, a piece may take a minute"
    clock.now += 1
    assert not swarm.choose(A, KEY, 9 * PIECE, ()).is_wait


def test_a_receiver_passes_on_four_pieces_at_a_time_and_none_after_one_was_late(clock):
    swarm = Swarm(lambda peer: True)
    swarm.choose(A, KEY, 9 * PIECE, (0, 9))
    shares = [swarm.choose(B, KEY, 9 * PIECE, ()) for _ in range(5)]
    assert [share.source for share in shares] == [A] * 4 + [None]
    assert shares[4].is_wait
    clock.now += 1
    assert swarm.choose(B, KEY, 9 * PIECE, (shares[0].piece, shares[0].piece + 1)).source == A
    clock.now += 7
    assert swarm.choose(C, KEY, 9 * PIECE, ()).source == B, "A is busy, and B has one piece"
    assert swarm.choose(C, KEY, 9 * PIECE, ()).is_wait
    clock.now += 0.5
    assert swarm.choose(C, KEY, 9 * PIECE, ())[1:] == (None, False), "A took eight times as long as usual"


def test_nobody_waits_for_a_slow_receiver(clock):
    swarm = Swarm(lambda peer: True)
    assert [swarm.choose(peer, KEY, 2 * PIECE, ()).piece for peer in (A, B)] == [0, 1]
    clock.now += 1
    assert swarm.choose(A, KEY, 2 * PIECE, (0, 1)).is_wait, "the other one is on its way to B"
    clock.now += 7
    assert swarm.choose(A, KEY, 2 * PIECE, ()).is_wait
    clock.now += 1
    share = swarm.choose(A, KEY, 2 * PIECE, ())
    assert (share.piece, share.source) == (1, None)
    share = swarm.choose(C, KEY, 2 * PIECE, ())
    assert (share.piece, share.source) == (0, A)


@pytest.mark.full
@pytest.mark.parametrize("receivers", [2, 5, 10, 20])
def test_a_group_has_a_file_soon_after_its_first_receiver(receivers, clock):
    """All links are equally fast. The sender sent twenty pieces at the same time, so all of them arrived late, and ten
    receivers had nothing to pass on: the group needed 2.3 times as long as one receiver. With any number of receivers,
    the sender sends each piece once, and none arrives twice."""
    pieces, workers, clock.now = 40, 4, 0.0
    peers = [PeerId.parse(f"{number:032X}") for number in range(1, receivers + 1)]
    swarm = Swarm(lambda peer: True)
    news = {peer: [] for peer in peers}
    left = dict.fromkeys(peers, pieces)
    idle = [peer for peer in peers for _ in range(workers)]
    flows = []  # receiver, source, piece, and the share that has not arrived yet
    arrived = Counter()
    sent = 0
    while any(left.values()):
        waiting = []
        for peer in idle:
            share = swarm.choose(peer, KEY, pieces * PIECE, [end for piece in news[peer] for end in (piece, piece + 1)])
            news[peer] = []
            if share.piece < 0:
                waiting.append(peer)
            else:
                flows.append([peer, share.source, share.piece, 1.0])
                sent += share.source is None
        idle = waiting
        ups, downs = Counter(flow[1] for flow in flows), Counter(flow[0] for flow in flows)
        clock.now += 0.1  # a link carries a piece in a second
        for flow in flows:
            flow[3] -= 0.1 / max(ups[flow[1]], downs[flow[0]])
        for peer, _, piece, rest in flows:
            if rest <= 0:
                news[peer].append(piece)
                arrived[peer, piece] += 1
                left[peer] -= 1
                idle.append(peer)
        flows = [flow for flow in flows if flow[3] > 0]
    assert clock.now < 1.6 * pieces
    assert sent == pieces
    assert len(arrived) == arrived.total() == pieces * receivers


def test_a_piece_whose_receiver_has_gone_is_sent_again():
    here = {A, B}
    swarm = Swarm(here.__contains__)
    assert swarm.choose(A, KEY, PIECE, ()).piece == 0
    assert swarm.choose(B, KEY, PIECE, ()).is_wait
    here.remove(A)
    share = swarm.choose(B, KEY, PIECE, ())
    assert (share.piece, share.source) == (0, None)


@pytest.fixture
def folder(tmp_path):
    """600 small files, which are sent in three packs."""
    return write(tmp_path / "many", **{f"{number:03}": os.urandom(number) for number in range(600)})


@pytest.mark.slow
@pytest.mark.lan
def test_a_group_gets_a_file_that_the_sender_sends_once(folder, tmp_path, monkeypatch):
    monkeypatch.setattr("zyre.files.swarm._MIN_PIECE_TIMEOUT", PATIENCE)  # on a busy machine, a piece takes a while
    size = sum(map(len, content(write(folder, film=os.urandom(20 * PIECE + 7))).values()))
    with meeting("r0", "r1", "r2", "sender", groups=["LAB"]) as (*nodes, sender):
        inboxes = [node.files.receive(tmp_path / node.name, accept="always") for node in nodes]
        transfer = send(sender, "LAB", folder)
        assert set(transfer.results.values()) == {"done"}, transfer.reasons
        for inbox in inboxes:
            incoming = inbox.next(PATIENCE)
            assert incoming.wait(PATIENCE)
            assert incoming.received == transfer.sent == size, "nothing arrives twice"
            assert content(inbox.folder / "many") == content(folder)


@pytest.mark.full
@pytest.mark.lan
def test_receivers_finish_small_files_from_each_other(folder, tmp_path, monkeypatch):
    """One has the first pack and a part of the second one, and one has the last two packs."""
    asked, left = set(), threading.Event()
    serve, give_up = Outgoing.serve, Outgoing.give_up

    def hold_pieces(self, peer, message):
        if message.do == "piece":
            asked.add(peer)
            left.wait(PATIENCE)
        return serve(self, peer, message)

    def leave_slowly(self):
        """A regression: a request between the stop and the end of its connection made the receiver give up."""
        give_up(self)
        left.set()
        time.sleep(0.2)

    monkeypatch.setattr(Outgoing, "serve", hold_pieces)
    monkeypatch.setattr(Outgoing, "give_up", leave_slowly)
    with meeting("r0", "r1", "sender", groups=["LAB"]) as (*nodes, sender):
        inboxes = []
        for node, lost in zip(nodes, (range(300, 600), range(256)), strict=True):
            shutil.copytree(folder, tmp_path / node.name / "many")
            for number in lost:
                (tmp_path / node.name / "many" / f"{number:03}").unlink()
            inboxes.append(node.files.receive(tmp_path / node.name, accept="always"))
        sender.files.send("LAB", folder)
        # Until the sender has told the receivers of each other, they cannot finish without it.
        until(lambda: len(asked) == 2 and all(node.files._incoming[0]._sharing._neighbors._others for node in nodes))
        sender.stop(timeout=0)  # an orderly end would wait for the pieces
        for inbox in inboxes:
            incoming = inbox.next(PATIENCE)
            assert incoming.wait(PATIENCE)
            assert incoming.progress.state == "done", incoming.progress
            assert content(inbox.folder / "many") == content(folder)
            assert len(incoming.paths) == 600
