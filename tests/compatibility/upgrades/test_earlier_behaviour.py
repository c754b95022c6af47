"""Behaviour of 0dfd30be that 8a5a45de had lost."""

import sqlite3
import subprocess
import sys
from contextlib import closing

import pytest
from tests.support.nodes import PATIENCE, expect
from tests.test_exactly_once import durable_message

import zyre
from zyre.doctor.sentences import finding_of
from zyre.web import serve
from zyre.web.http.proxy import Proxy
from zyre.web.pages.talk.slides import read_slides

CAMERA = """import os, sys, zyre
port, verb = sys.argv[1:]
with zyre.Node(interface="lo", port=int(port)) as node:
    node.wait_for("screen")
    send, frame = getattr(node, verb), bytes(65536)
    while node.peers["screen"].link != "shared memory":
        node.request("screen", "show", frame)
    for number in range(100):
        send("screen", frame)
    os._exit(7)
"""


@pytest.mark.slow
@pytest.mark.skipif(sys.platform != "linux", reason="only Linux has shared memory")
@pytest.mark.parametrize("verb", ["whisper", "shout"])
def test_a_flood_of_large_frames_arrives_after_os_exit(port, verb):
    with zyre.Node("screen", interface="lo", port=port, groups=["screen"]) as screen:
        screen.service("show")(lambda request: "")
        ended = subprocess.run([sys.executable, "-c", CAMERA, str(port), verb], timeout=3 * PATIENCE, check=False)
        frames = 0
        while not isinstance(event := expect(screen, zyre.Event), zyre.Exit):
            frames += isinstance(event, (zyre.Whisper, zyre.Shout))
    assert (ended.returncode, frames) == (7, 100)


def test_once_keeps_the_highest_number_in_zyre_done():
    def process(stream, number):
        with zyre.once(database, durable_message(number, stream=stream)) as fresh:
            pass
        return fresh, *database.execute("SELECT stream, number FROM zyre_done").fetchone()

    with closing(sqlite3.connect(":memory:")) as database:
        assert process(2, 1) == (True, 2, 1)
        database.execute("UPDATE zyre_done SET stream = 5, number = 3")  # by a run of 0dfd30be
        assert process(9, 1) == (True, 9, 1)
        assert process(4, 1) == process(5, 3) == (False, 9, 1)
        assert process(7, 1) == (True, 9, 1)


@pytest.mark.parametrize(
    "text",
    [
        "# A\n\n___\n\ntext\n# B\n\n___\n\n# C\n# D",
        "# A\n## B\ntext\n## C\n\n***\n\n## D",
        "# A\n## subtitle\n***\n## B\n***\nC\n***\n## D",
    ],
)
def test_a_ruler_does_not_keep_titles_from_beginning_slides(text):
    assert [slide.title for slide in read_slides(text)] == list("ABCD")


def test_a_node_that_is_alone_in_a_container_is_healthy():
    assert finding_of("inside-nat", (), "", gateway="172.17.0.1", address="ADDRESS").severity == "note"


@pytest.mark.parametrize(
    ("variable", "proxies", "client"),
    [("::1, 10.0.0.0/24", [], "192.0.2.7"), ("10.0.0.1", ["10.0.0.2"], "10.0.0.1"), ("*,0.0.0.0/0", [], "10.0.0.1")],
)
def test_the_variable_of_uvicorn_names_proxies(variable, proxies, client, monkeypatch):
    monkeypatch.setenv("FORWARDED_ALLOW_IPS", variable)
    request = {"type": "http", "path": "/", "client": ("10.0.0.1", 1), "headers": [(b"x-forwarded-for", b"192.0.2.7")]}
    assert Proxy(proxies).read(request, bool)["client"][0] == client


def test_a_program_can_assign_the_urls_of_its_site(port, tmp_path):
    (tmp_path / "index.html").write_text("<p>Hello")
    with zyre.Node(interface="lo", port=port) as node, serve(node, tmp_path, groups=["ROOM"]) as site:
        site.urls += ("https://party.example/",)
        assert site.urls == (site.url, "https://party.example/")
