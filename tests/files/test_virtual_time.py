"""Offers, retries and relays between offline nodes, in virtual time."""

import os
import shutil
from dataclasses import replace
from unittest.mock import Mock, patch

import pytest

from tests.files.conftest import MIB, content, write
from tests.files.offline import OfflineNode
from tests.systems.left_out import UNDER_WINE
from zyre.errors import NoSuchService, PeerGone, RequestTimeout, ServiceError
from zyre.files.checksums import checksum, digest
from zyre.files.incoming import Incoming
from zyre.files.partial import PartialFile
from zyre.files.pieces import PIECE
from zyre.files.receiving.status import Status
from zyre.files.service import ServedFolder
from zyre.files.source import Source
from zyre.files.wire import ENDED, Message, decode_news

FILM = os.urandom(2 * PIECE + 7)


@pytest.fixture
def pair(site):
    return site[:2]


@pytest.fixture
def trip(tmp_path):
    return write(tmp_path / "trip", film=FILM, empty=b"", notes=b"notes")


def offer(sender, target, *paths, **options):
    transfer = sender.files.send(target, *paths, **options)
    sender.work()
    return transfer


def receive(node):
    node.work()
    return node.inbox.next(0)


def watch(transfer, clock, seconds):
    """Let some seconds pass, after which the sender checks its receivers once."""
    clock.now += seconds
    with patch.object(transfer, "wait", side_effect=[False, *[True] * 9]):
        transfer._watch()


def fail(node, error, *kinds, clock=None):
    """Let some kinds of requests fail; with a clock, each after ten minutes. Returns a list that gets the timeouts."""
    timeouts = []

    def on_request(message, timeout):
        if message.do in kinds:
            timeouts.append(timeout)
            if clock:
                clock.now += 600
            raise error

    node.on_request = on_request
    return timeouts


# -- the sender --------------------------------------------------------------------------------------------------------


@pytest.mark.parametrize(
    "error", [PeerGone("files", "b"), RequestTimeout("files", "b", 2), ServiceError("files", "b", "", "busy")]
)
def test_an_offer_without_an_answer_is_repeated_after_three_seconds(site, clock, note, error):
    offers = fail(site[0], error, "offer")
    transfer = offer(site[0], "b", note)
    assert [watch(transfer, clock, 1) or len(offers) for _ in range(8)] == [1, 1, 1, 2, 2, 2, 2, 3]
    assert transfer.progress[3:] == ("waiting", str(error))


@pytest.mark.parametrize(("asks", "offers"), [(False, [1, 1, 1, 2, 2]), (True, [1] * 5)])
def test_a_receiver_that_returns_gets_the_offer_again_unless_it_continues(a, b, clock, note, asks, offers):
    transfer = offer(a, "b", note)
    watch(transfer, clock, 5)
    if asks:
        clock.now += 0.25
        b.request(a.uuid, Message("list", transfer.transfer))
    assert [watch(transfer, clock, 0.75 if asks else 1) or len(a.requests) for _ in offers] == offers


def test_a_sender_waits_an_hour_for_a_receiver_and_knows_it_by_its_name(site, clock, trip):
    a, b, c = site
    transfer = offer(a, "LAB", trip)
    (first,) = b.files.offers
    assert (first.names, first.files, first.size, first.is_shared) == (("trip",), 3, len(FILM) + 5, True)
    del a.site[b.uuid], a.site[c.uuid]
    watch(transfer, clock, 3600)
    assert transfer.reasons == {"b": "b cannot be reached", "c": "c cannot be reached"}
    restarted = OfflineNode("b", a.site)
    watch(transfer, clock, 1)
    assert restarted.files.offers == (first,)
    assert transfer.results == {"b": "waiting", "c": "gone"}


def test_a_receiver_that_left_is_not_taken_for_another_one_with_its_name(site, clock, note):
    """The files were offered to the other receiver again, and seemed to have arrived at both."""
    a, b, c = site
    c.peer = replace(c.peer, name="b")
    transfer = offer(a, "LAB", note)
    del a.site[b.uuid]
    watch(transfer, clock, 1)
    assert transfer.results == {f"b ({b.uuid.short})": "paused", f"b ({c.uuid.short})": "waiting"}


@pytest.mark.parametrize(("is_ours", "offers"), [(True, 5), (False, 2)])
def test_a_node_that_receives_no_files_is_named_with_a_remedy(a, b, note, monkeypatch, is_ours, offers):
    monkeypatch.setattr("zyre.files.outgoing._RECEIVER_POLL_INTERVAL", 0)
    b.peer = b.peer if is_ours else replace(b.peer, extensions=frozenset())
    fail(a, NoSuchService("files", "b") if is_ours else RequestTimeout("files", "b", 2), "offer")
    state, why = offer(a, "b", note).progress[3:]
    assert (state, len(a.requests), "another implementation" in why) == ("refused", offers, not is_ours)


def test_a_node_with_another_protocol_gets_no_offer_and_is_named(a, b, note):
    b.peer = replace(b.peer, extensions=frozenset(), protocol=1)
    state, why = offer(a, "b", note).progress[3:]
    assert (state, a.requests, why.endswith("upgrade zyre there")) == ("refused", [], True)


def test_only_receivers_learn_of_each_other_and_of_the_digests_of_sent_pieces(site, trip):
    a, b, c = site
    transfer = offer(a, "LAB", trip / "film")
    receive(b)
    reply = c.request(a.uuid, Message("news", transfer.transfer, offset=1))
    assert decode_news(reply) == ([b.uuid], [1, 2], digest(FILM[PIECE:-7]) + digest(FILM[-7:]))
    assert OfflineNode("d", a.site).request(a.uuid, Message("news", transfer.transfer))[0] == ENDED


def test_a_shared_folder_answers_members_of_its_group_with_up_to_a_mebibyte(a, b):
    for group, is_member in {"LAB": True, "OTHER": False}.items():
        a.files.folders[group] = ServedFolder({b.uuid: is_member}.get, lambda peer, message: (b"data",))
    assert b.request(a.uuid, Message("read", "LAB", length=MIB)) == (b"data",)
    assert b.request(a.uuid, Message("read", "OTHER"))[0] == ENDED
    with pytest.raises(ServiceError, match="at most 1048576 bytes"):
        b.request(a.uuid, Message("read", "LAB", length=MIB + 1))


# -- the receiver ------------------------------------------------------------------------------------------------------


def test_each_peer_may_have_16_waiting_offers_and_cancel_only_its_own(site, monkeypatch):
    a, b, c = site
    for number in (*range(16), 0):
        a.request(b.uuid, Message("offer", f"a{number}"))
    with pytest.raises(ServiceError, match="too many offers"):
        a.request(b.uuid, Message("offer", "one more"))
    for message in (Message("offer", "c"), Message("end", "a0"), Message("end", "unknown")):
        c.request(b.uuid, message)
    monkeypatch.setattr("zyre.files.service._MAX_PENDING_OFFERS", 17)
    with pytest.raises(ServiceError, match="too many offers"):
        c.request(b.uuid, Message("offer", "one more"))
    incoming = b.files.accept_offer(b.files.offers[0])
    a.request(b.uuid, Message("offer", "a0"))
    a.request(b.uuid, Message("end", "a1"))
    c.request(b.uuid, Message("end", "a0"))
    assert len(b.files.offers) == 15
    assert not incoming._status.cancelled.is_set()


@pytest.mark.parametrize("way", ["done", "cancelled"])
def test_a_transfer_that_has_ended_does_not_begin_again(a, b, clock, note, way):
    """If the sender did not hear that the receiver had cancelled, it offered the files again, and they arrived."""
    fail(b, RequestTimeout("files", "a", 5), "end")
    transfer = offer(a, "b", note)
    b.jobs.pop()()  # accepts the offer
    if way == "cancelled":
        b.files._incoming[0].cancel()
    receive(b)
    fail(b, None)
    for seconds in (5, 1, 1, 1, 1):  # the network was interrupted
        watch(transfer, clock, seconds)
    assert (receive(b), transfer.results) == (None, {"b": way})


def test_a_transfer_ends_if_its_sender_was_restarted_with_the_same_identity(site, note):
    """If the program sent no files any more, the wait of the receiver never ended."""
    offer(site[0], "b", note)
    fail(site[1], NoSuchService("files", "a"), "list")
    assert receive(site[1]).progress.state == "gone"


def test_a_receiver_asks_a_silent_sender_for_an_hour_with_growing_timeouts(a, b, clock, note, monkeypatch):
    monkeypatch.setattr(Status, "pause", pause := Mock())
    timeouts = fail(b, error := RequestTimeout("files", "a", 30), "list", clock=clock)
    offer(a, "b", note)
    assert receive(b).progress[3:] == ("gone", str(error))
    assert timeouts == [30, 60, 120, 240, 480, 480, 480]
    assert [one.args for one in pause.mock_calls] == [("a cannot be reached", s) for s in (0.1, 0.2, 0.4, 0.8, 1.6, 2)]


@pytest.mark.parametrize("is_silent", [True, False])
def test_the_wait_for_room_ends_without_the_sender(a, b, clock, note, is_silent):
    b.inbox.keep_free = 1 << 60
    b.on_request = lambda message, timeout: message.do == "paused" and (ENDED, b"over")
    if is_silent:
        fail(b, PeerGone("files", "a"), "paused", clock=clock)
    offer(a, "b", note)
    assert receive(b).progress.state == "gone"
    assert b.requests.count("paused") == (7 if is_silent else 1)


@pytest.mark.parametrize("target", ["b", "LAB"])
@pytest.mark.parametrize(("name", "free", "lacks"), [("notes", 105, 0), ("notes", 104, 1), ("empty", 0, 0)])
def test_a_file_may_fill_the_disk_up_to_the_reserve(a, b, trip, monkeypatch, target, name, free, lacks):
    """On a small disk, the reserve is a tenth."""
    b.inbox.keep_free = None
    answers = [Mock(total=1000, used=1000 - n, free=n) for n in (free, 999)]
    monkeypatch.setattr(shutil, "disk_usage", Mock(side_effect=answers))
    offer(a, target, trip / name)
    assert (receive(b).progress.state, b.requests.count("paused")) == ("done", lacks)


@pytest.mark.parametrize(("count", "end"), [(3, "3'"), (5, "3'; and 2 more files")])
def test_three_reasons_are_named(a, b, tmp_path, monkeypatch, count, end):
    monkeypatch.setattr(Source, "read", lambda self, look, number, *_: (tmp_path / str(number)).read_bytes())
    offer(a, "b", write(tmp_path / "trip", **dict.fromkeys("vwxyz"[:count], b"1")))
    assert receive(b).progress.why.endswith(end)


@pytest.mark.parametrize(
    ("name", "kind", "reply", "end"),
    [
        ("film", "read", (checksum(b"x"), b"x"), "arrived damaged"),
        ("film", "read", (checksum(b"x"), b"x" * PIECE), "arrived damaged"),
        ("notes", "pack", (checksum(b"x"), b"x"), "arrived damaged"),
        ("notes", "pack", (checksum(b"x"), b"xxxxx"), "arrived damaged"),
        ("notes", "list", (b'[["trip/link", 0, 0, false, "../secret"]]',), "leads out of the folder that was sent"),
    ],
)
def test_a_wrong_reply_ends_the_transfer(a, b, trip, name, kind, reply, end):
    b.on_request = lambda message, timeout: message.do == kind and reply
    offer(a, "b", write(trip, film=bytes(PIECE)) / name)
    assert receive(b).progress.why.endswith(end)


@pytest.mark.parametrize("target", ["b", "LAB"])
def test_a_repeated_transfer_sends_only_the_missing_files(a, b, trip, tmp_path, monkeypatch, target):
    for module in ("receiving.sender", "outgoing"):
        monkeypatch.setattr(f"zyre.files.{module}.PAGE", 2)
    (trip / "link").symlink_to("notes")
    copy = write(tmp_path / "b" / "trip")
    (copy / "link").symlink_to("other")
    links = {} if UNDER_WINE else {"link": None, "link (2)": b"notes"}  # Wine makes none
    size = b.inbox.most_bytes = len(FILM) + 5
    for sent in (size, 0, 5):
        transfer = offer(a, target, trip, links=True)
        incoming = receive(b)
        assert (incoming.progress.state, incoming._status.have, incoming.received, transfer.sent) == (
            "done",
            size,
            sent,
            sent,
        )
        assert content(copy) == content(trip) | links
        if not sent:
            (copy / "notes").unlink()


@pytest.mark.parametrize(("address", "reads"), [("tcp://127.0.0.1:2", 1), ("tcp://10.0.0.1:1", 8)])
def test_small_files_share_a_request_and_a_piece_from_another_computer_takes_several(a, b, tmp_path, address, reads):
    a.peer = replace(a.peer, address=address)
    files = {f"{number:02}": bytes(PIECE // 16) for number in range(18)}
    offer(a, "b", write(tmp_path / "trip", **files, film=bytes(PIECE)))
    sizes = []
    b.on_request = lambda message, timeout: sizes.append(message.length)
    assert receive(b).progress.state == "done"
    assert list(filter(None, sizes)) == [16, 2, *[PIECE // reads] * reads]


@pytest.mark.parametrize("name", ["a", "renamed"])
def test_a_restarted_sender_replaces_its_former_transfer(a, b, note, monkeypatch, name):
    monkeypatch.setattr("zyre.files.incoming._SENDER_POLL_INTERVAL", 0)
    monkeypatch.setattr("zyre.files.incoming._CANCEL_TIMEOUT", 0)
    offer(a, "b", note)
    b.jobs.pop()()  # accepts the offer
    del a.site[a.uuid]
    offer(OfflineNode(name, a.site), "b", note)
    while b.jobs:
        b.jobs.pop()()  # the later transfer first
    assert [b.inbox.next(0).progress.state for _ in range(2)] == ["cancelled", "done"]


def test_a_player_gets_the_end_of_a_film_before_its_beginning(a, b, trip, monkeypatch):
    """If the player had completed the file when a piece arrived again, the transfer never ended."""
    monkeypatch.setattr("zyre.files.film.PlayServer", Mock())
    transfer = offer(a, "b", trip)
    b.jobs.clear()  # the test decides about the offer
    incoming = b.files.accept_offer(b.files.offers[0])
    film, ends = incoming.play(), []
    assert incoming.play("empty").size == 0
    assert film.read(2 * PIECE + 2) == FILM[-5:]
    fetch = incoming._fetcher.do
    incoming._fetcher.do = lambda job: (job.file and ends.append(film.read((2 - job.piece) * PIECE))) or fetch(job)
    b.work()
    assert (ends, incoming.progress.state) == ([FILM[-7:], FILM[PIECE:-7]], "done")
    assert transfer.sent == len(FILM) + len(b"notes") + 7 + PIECE


# -- receivers that serve each other -----------------------------------------------------------------------------------


@pytest.mark.parametrize("is_honest", [True, False])
@pytest.mark.parametrize("has_sender", [True, False])
def test_the_second_receiver_gets_all_from_the_first_unless_that_is_wrong(
    site, clock, trip, tmp_path, monkeypatch, is_honest, has_sender
):
    a, b, c = site
    monkeypatch.setattr(Status, "pause", lambda *_: setattr(clock, "now", clock.now + 3601))
    transfer = offer(a, "LAB", trip)
    receive(b)
    if not is_honest:  # the forged digest fits the forged data, but not the sender's digest
        monkeypatch.setattr(Incoming, "relay", lambda self, message: (b"?", digest(b"?"))[: 1 + message.proof])
    if not has_sender:
        fail(c, PeerGone("files", "a"), "piece", "read")
    state, why = receive(c).progress[3:]
    assert c.requests.count("relay") == (4 if is_honest else 1)
    assert transfer.sent == (len(FILM) + 5) * (2 if has_sender and not is_honest else 1)
    if is_honest or has_sender:
        assert (state, content(tmp_path / "c" / "trip")) == ("done", content(trip))
    else:
        assert (state, why) == (
            "gone",
            "a cannot be reached, and no other receiver has the last 3 of 3 pieces of trip/film",
        )


def keep(folder, original, pieces):
    """Leave these pieces of the film in a folder, as an interrupted transfer does. Piece 3 is a wrong piece 0."""
    kept = PartialFile(folder / "film", Source([original]).listing()[0])
    for piece in pieces:
        kept.write(piece % 3, FILM[piece * PIECE :][:PIECE] or b"x" * PIECE)
    kept.close()


@pytest.mark.parametrize("target", ["b", "LAB"])
@pytest.mark.parametrize(("pieces", "sent"), [((0, 1, 2), 0), ((3, 1), PIECE + 7)])
def test_pieces_of_an_earlier_transfer_are_compared_and_passed_on(site, trip, tmp_path, target, pieces, sent):
    """A damaged piece, or a piece of another version, became a part of the file."""
    keep(tmp_path / "b", trip / "film", pieces)
    transfer = offer(site[0], target, trip / "film")
    for node in site[1 : 2 if target == "b" else 3]:
        assert content(receive(node).folder) == {"film": FILM}
    assert (transfer.progress.state, transfer.sent) == ("done", sent)


@pytest.mark.parametrize(("pieces", "end"), [((0, 2), ""), ((0,), "has the last 1 of 3 pieces of film")])
def test_receivers_finish_from_each_other_when_the_sender_leaves(site, clock, trip, tmp_path, monkeypatch, pieces, end):
    a, b, c = site
    monkeypatch.setattr(Status, "pause", lambda *_: setattr(clock, "now", clock.now + 3601))
    offer(a, "LAB", trip / "film")
    for node, kept in ((b, pieces), (c, [1])):
        keep(tmp_path / node.name, trip / "film", kept)
        fail(node, PeerGone("files", "a"), "piece", "end")
    assert receive(b).progress.why.endswith(f"the last {3 - len(pieces)} of 3 pieces of film")
    assert receive(c).progress.why.endswith(end)
    assert end or content(tmp_path / "c") == {"film": FILM}


def test_the_sender_is_asked_for_new_digests_twice_a_second(site, clock, trip):
    a, b, c = site
    offer(a, "LAB", trip / "film")
    receive(b)
    asked = []

    def on_request(message, timeout):
        clock.now += 0.25 * (message.do == "relay")
        if message.do == "news":
            asked.append((clock.now - 1000, message.offset))

    c.on_request = on_request
    receive(c)
    assert asked == [(0, 0), (0.5, 3)]
