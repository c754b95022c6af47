"""Files are served with byte ranges while they arrive."""

import http.client
import socket
from contextlib import closing
from unittest.mock import Mock
from urllib.parse import urlsplit

import pytest

from zyre.files.play_server import PlayServer

DATA = bytes(range(256)) * 40


class Film:
    """A file of which each read returns a few bytes."""

    name = "trip/große Fahrt.mp4"
    size = len(DATA)

    def __init__(self):
        self.asked = []

    def read(self, offset):
        self.asked.append(offset)
        return DATA[offset : offset + 1000]


@pytest.fixture
def server():
    with closing(PlayServer()) as made:
        yield made


def get(url, method="GET", **headers):
    parts = urlsplit(url)
    with closing(http.client.HTTPConnection(parts.netloc)) as connection:
        connection.request(method, parts.path, headers=headers)
        response = connection.getresponse()
        with response:
            return response, response.fp.read()  # up to the end of the connection, whatever the headers announce


def test_a_player_gets_the_whole_file_and_its_type(server):
    response, data = get(server.url(Film()))
    assert (response.status, data) == (200, DATA)
    assert response.headers["Content-Type"] == "video/mp4"
    assert response.headers["Accept-Ranges"] == "bytes"
    response, data = get(server.url(Film()), "HEAD")
    assert (response.headers["Content-Length"], data) == (str(len(DATA)), b"")


@pytest.mark.parametrize(
    ("asked", "begin", "end"),
    [("0-", 0, 10240), ("5-5", 5, 6), ("9000-", 9000, 10240), ("-100", 10140, 10240), ("10000-99999", 10000, 10240)],
)
def test_a_player_that_jumps_gets_that_part_at_once(server, asked, begin, end):
    film = Film()
    response, data = get(server.url(film), Range=f"bytes={asked}")
    assert (response.status, response.length, data) == (206, end - begin, DATA[begin:end])
    assert response.headers["Content-Range"] == f"bytes {begin}-{end - 1}/10240"
    assert film.asked == list(range(begin, end, 1000))


def test_a_range_beyond_the_end_is_refused_and_an_unknown_form_ignored(server):
    response, _ = get(server.url(Film()), Range="bytes=10240-")
    assert (response.status, response.headers["Content-Range"]) == (416, "bytes */10240")
    for form in ("bytes=0-1,5-6", "lines=1-2", "bytes=-"):
        assert get(server.url(Film()), Range=form)[0].status == 200


def test_no_name_server_is_needed(monkeypatch):
    """Without a network, its answer would take many seconds."""
    monkeypatch.setattr(socket, "getfqdn", Mock(side_effect=AssertionError("a name was looked up")))
    PlayServer().close()


def test_an_address_cannot_be_guessed(server):
    url = server.url(Film())
    assert urlsplit(url).hostname == "127.0.0.1"
    assert len(urlsplit(url).path.split("/")[1]) > 20
    assert get(f"http://{urlsplit(url).netloc}/guess/film.mp4")[0].status == 404
