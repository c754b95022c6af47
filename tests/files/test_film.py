"""A film that is being received can be watched from any point."""

import os
import threading
import urllib.request

import pytest

import zyre
from tests.files.conftest import write
from tests.support.nodes import until
from tests.support.patience import PATIENCE
from zyre.files.pieces import PIECE
from zyre.files.receiving.sender import Sender

pytestmark = pytest.mark.lan


def get(url, part="0-"):
    request = urllib.request.Request(url, headers={"Range": f"bytes={part}"})
    with urllib.request.urlopen(request, timeout=PATIENCE) as response:
        return response.read()


def test_a_film_can_be_chosen_after_its_transfer(a, inbox, tmp_path):
    """A small file, or one from a quick network, is complete before a program can ask for its address."""
    write(tmp_path / "trip", notes=b"1", **{"film.mp4": b"film"})
    assert a.files.send("b", tmp_path / "trip").wait(PATIENCE)
    incoming = inbox.next(PATIENCE)
    with incoming.play() as film, incoming.play("trip/notes") as notes:
        assert (film.name, get(film.url), get(notes.url)) == ("trip/film.mp4", b"film", b"1")


def test_a_late_answer_to_a_player_does_not_begin_the_transfer_again(a, b, note, tmp_path, monkeypatch):
    exchange, asked = Sender._exchange, threading.Event()

    def slow(sender, message, *rest):
        if threading.current_thread() is not threading.main_thread():
            assert asked.wait(PATIENCE)
            return exchange(sender, message, *rest)
        reply = exchange(sender, message, *rest)
        asked.set()
        assert incoming.wait(PATIENCE)
        return reply

    monkeypatch.setattr(Sender, "_exchange", slow)
    b.files.receive(tmp_path / "in")
    a.files.send("b", note)
    until(lambda: b.files.offers)
    incoming = b.files.accept_offer(b.files.offers[0])
    incoming.play().close()
    assert incoming.progress.state == "done"


def test_a_film_that_did_not_arrive_cannot_be_chosen(a, inbox, note, tmp_path):
    (tmp_path / "in").rmdir()
    (tmp_path / "in").touch()  # a file, so nothing can be written into it
    assert a.files.send("b", note).wait(PATIENCE)
    with pytest.raises(zyre.UsageError, match="has ended"):
        inbox.next(PATIENCE).play()


@pytest.mark.slow
def test_the_part_that_a_player_wants_comes_first(a, b, tmp_path):
    data = os.urandom(20 * PIECE + 5)
    write(tmp_path / "trip", notes=b"1", **{"film.mp4": data})
    b.files.receive(tmp_path / "in")
    a.files.send("b", tmp_path / "trip")
    until(lambda: b.files.offers)
    incoming = b.files.accept_offer(b.files.offers[0])
    with incoming.play() as film, incoming.play("notes") as notes:
        with pytest.raises(zyre.UsageError, match="no file 'other'"):
            incoming.play("other")
        assert get(notes.url) == b"1"
        assert get(film.url, "-10") == data[-10:]
        assert get(film.url, f"{7 * PIECE - 5}-{7 * PIECE + 4}") == data[7 * PIECE - 5 : 7 * PIECE + 5]
        assert get(film.url) == data
        assert incoming.wait(PATIENCE)
        assert get(film.url) == data, "also when it is complete"
    assert (tmp_path / "in" / "trip" / "film.mp4").read_bytes() == data
