"""``zyre web --fresh`` beside pages and nodes that still have the earlier data."""

from contextlib import contextmanager

import pytest
from websockets.sync.client import connect

import zyre
from tests.pages.host import Guest, Host
from tests.support.nodes import until
from tests.support.patience import PATIENCE
from zyre.web.connection.yjs_frames import Editor, Kind, decode_yjs, encode_presence, encode_yjs

pycrdt = pytest.importorskip("pycrdt", reason="the extra documents is not installed")
pytestmark = pytest.mark.slow


@pytest.fixture
def web(tmp_path, port):
    (tmp_path / "class.html").write_text("<title>Class</title>")

    @contextmanager
    def run(*flags):
        with Host(tmp_path / "class.html", "--document", "notes", *flags, port=port) as host:
            yield host
            host.warnings = " ".join(host.stop().split())

    return run


def new_editor():
    """A document with the first text that all pages bring along."""
    template, document = pycrdt.Doc({"text": pycrdt.Text("# ")}, client_id=1), pycrdt.Doc({"text": pycrdt.Text()})
    document.apply_update(template.get_update())
    return document


def exchange(host, document, typed="", is_pushed=True):
    """Connect an editor until both sides have all edits, and return its text. A deletion that the host has made
    earlier is not pushed, but comes with its answer."""
    document["text"].insert(len(document["text"]), typed)
    with connect(f"ws://127.0.0.1:{host.http}/documents/notes?key={host.url.partition('#')[2]}", proxy=None) as link:
        link.send(encode_yjs(Kind.PRESENCE, encode_presence([Editor(document.client_id, 1, b"{}")])))
        link.send(encode_yjs(Kind.ANSWER, document.get_update()))
        link.send(encode_yjs(Kind.STATE, document.get_state()))
        while (frame := decode_yjs(link.recv(PATIENCE)))[0] != Kind.ANSWER:
            if frame[0] == Kind.EDIT:  # an open editor gets the deletion without a question
                document.apply_update(frame[1])
        pushed = str(document["text"])
        document.apply_update(frame[1])
    assert not is_pushed or len(pushed) <= len(document["text"])
    return str(document["text"])


@pytest.mark.full
def test_open_editors_begin_empty_and_the_edition_changes_only_with_the_flag(web):
    mia, tom = new_editor(), new_editor()
    with web() as host, Guest(host.url) as first:
        assert exchange(host, mia, "rehearsal") == exchange(host, tom) == "# rehearsal"
    with web("--fresh") as host, Guest(host.url) as second:
        assert exchange(host, mia) == "# "
        assert exchange(host, mia, "show") == exchange(host, new_editor()) == "# show"
        second.write({"a": 1})
    assert "--fresh:" not in host.warnings
    with web() as host, Guest(host.url) as third:
        assert exchange(host, tom, is_pushed=False) == exchange(host, mia) == "# show"
        third.write({"b": 1})
    assert "--fresh:" not in host.warnings
    assert "" == first.welcome["edition"] != second.welcome["edition"] == third.welcome["edition"]


@pytest.mark.full
def test_data_of_another_node_stay_and_the_terminal_says_so(web, port):
    mia = new_editor()
    with zyre.Node("office", interface="lo", port=port) as office:
        office.state("CLASS")["scene"] = 3
        with web() as host:
            exchange(host, mia, "minutes")
            notes = office.document("notes")["text"]  # only after the editor has left
            until(lambda: str(notes) == "# minutes")
        with web("--fresh") as host, Guest(host.url) as guest:
            assert exchange(host, mia) == "# minutes"
            guest.send("open", store="state CLASS")
            until(lambda: guest.frame("store")["items"])
        assert "brought back earlier data of CLASS, or wrote to it just before" in host.warnings
