"""``zyre web --fresh`` beside other computers with the same site."""

import secrets
import signal
import threading
from contextlib import ExitStack

import pytest

import zyre
from tests.pages.host import Guest, Host
from tests.support.nodes import until
from tests.web.test_fresh import exchange, new_editor

pytestmark = [pytest.mark.slow, pytest.mark.full]


@pytest.fixture
def start(tmp_path, port):
    (page := tmp_path / "class.html").write_text("<title>Class</title>")
    with ExitStack() as stack:
        yield lambda name, *flags: stack.enter_context(
            Host(page, "--document", "notes", "--name", name, "--store", tmp_path / name, *flags, port=port)
        )


def items(guest, store):
    guest.send("open", store=store)
    return guest.frame("store")["items"]


def write(host, word):
    """Add a word to the state, the event log and the document."""
    with Guest(host.url) as guest:
        for store in ("state CLASS", "log CLASS"):
            items(guest, store)
            writes = [{"at": 0, "values": [[word, 1]], "value": word}]
            guest.send("write", store=store, page=secrets.token_hex(4), id=1, writes=writes)
            assert not guest.frame("written")["failures"]
    exchange(host, new_editor(), f"{word} ")


def read(host):
    """Return the words in the state, the event log and the document."""
    with Guest(host.url) as guest:
        state, log = items(guest, "state CLASS"), items(guest, "log CLASS")
    return [{one[1] for one in state}, {one["value"] for one in log}, set(exchange(host, new_editor()).split()[1:])]


def test_a_computer_with_earlier_data_stays_apart_until_it_starts_fresh_too(start):
    write(attic := start("attic"), "old")
    write(desk := start("desk", "--fresh"), "new")
    assert (read(desk), read(attic)) == ([{"new"}] * 3, [{"old"}] * 3)
    assert (desk.record("apart")["name"], attic.record("apart")["name"]) == ("attic", "desk")
    with Guest(desk.url) as guest:
        assert not guest.welcome["gateways"]
    desk.stop()
    write(desk := start("desk"), "new")  # a site does not store documents
    assert (read(desk), read(attic)) == ([{"new"}] * 3, [{"old"}] * 3)
    attic.stop()
    write(attic := start("attic", "--fresh"), "both")
    until(lambda: read(desk) == read(attic) == [{"new", "both"}] * 3)
    with Guest(desk.url) as guest:
        assert guest.welcome["gateways"]


@pytest.mark.not_on_windows("cannot pause a process")
def test_a_new_computer_joins_the_fresh_site_although_the_earlier_one_answers_first(start):
    write(attic := start("attic"), "old")
    write(desk := start("desk", "--fresh"), "new")
    attic.record("apart")
    desk.process.send_signal(signal.SIGSTOP)
    try:
        laptop = start("laptop")
    finally:
        threading.Timer(1, desk.process.send_signal, [signal.SIGCONT]).start()
    write(laptop, "more")
    assert "old" not in read(laptop)[0]
    until(lambda: read(desk) == read(laptop) == [{"new", "more"}] * 3)


@pytest.mark.parametrize("trust", ["pairing", "secret"])
def test_programs_and_new_computers_share_with_the_fresh_site_and_carry_nothing_over(start, port, trust, monkeypatch):
    if trust == "secret":
        monkeypatch.setenv("ZYRE_SECRET", secrets.token_hex(16))
    write(attic := start("attic"), "old")
    attic.stop()
    write(desk := start("desk", "--fresh"), "new")
    with zyre.Node("office", interface="lo", port=port) as office:
        state = office.state("CLASS")
        office.eventlog("CLASS")
        state["office"] = 1
        attic = start("attic")
        assert read(attic) == [{"old"}] * 3
        write(laptop := start("laptop"), "more")
        until(lambda: read(desk) == read(laptop) == [{"new", "more", "office"}, {"new", "more"}, {"new", "more"}])
        until(lambda: set(state) == {"new", "more", "office"})
        assert read(attic) == [{"old"}] * 3
