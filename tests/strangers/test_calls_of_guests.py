"""A guest calls only the functions that its link names, and those of the page's own program."""

import json

import pytest

from tests.pages.host import Guest, Host
from tests.support.computers import meet
from tests.support.nodes import until
from tests.web.page_client import PageClient
from zyre.requests.wire import Ask, encode_ask
from zyre.web import serve
from zyre.web.access.invitation import Invitation

PROGRAM = """
def start(page):
    page.node.function(lambda: "rung", name="ring")
"""


def call(page, name, **fields):
    page.send("request", id=1, service=name, content=["[]"], **fields)
    answer = page.frame("answer") if isinstance(page, Guest) else page.read("answer")
    return answer.get("error") or answer["content"][0]


def refusal(name):
    remedy = f"serve the page with --function {name}, or with functions=['{name}']"
    return f"this link does not include the function '{name}'; {remedy}"


def test_what_the_link_does_not_name_runs_nowhere(own):
    server, member, ran = own("server"), own("member", groups=["CLASS"]), []

    def count():
        ran.append("count")
        yield 1

    for node in (server, member):
        node.function(lambda: ran.append("erase"), name="erase")
        node.function(count)
        node.service("plain")(ran.append)
    meet(server, member)
    with serve(server, groups=["*"], functions=["other"], port=0) as site, PageClient(site) as page:
        for name in ("erase", "count", "plain", "missing"):
            for fields in ({}, {"peer": "server"}, {"peer": server.uuid}, {"peer": "member"}):
                assert call(page, name, **fields) == refusal(name)
        for kind, target in (("whisper", {"peer": "server"}), ("shout", {"group": "CLASS"})):
            page.send(kind, content=[encode_ask(Ask(1, 0, "erase")).decode(), "[]"], **target)
            assert "zyre itself" in page.read("refused")["why"]
    assert ran == []


def test_named_functions_need_no_join_and_never_go_to_a_stranger(own, stranger):
    server, worker, eve = own("server"), own("worker"), stranger("eve", groups=["CLASS"], open=True)
    for number, node in enumerate((server, worker, eve)):
        node.function(lambda number=number: number, name="who")
    worker.service("plain")(lambda request: "done")
    meet(server, worker, eve)
    until(lambda: "who" in server.wait_for("worker").headers.get("X-FUNCTIONS", ""))
    with serve(server, groups=["CLASS"], functions=["who", "plain"], port=0) as site, PageClient(site) as page:
        assert {call(page, "who") for _ in range(6)} == {"0", "1"}
        assert call(page, "plain", peer="worker") == "done"
        with PageClient(site, "Ben", key=site.invite(["CLASS"]).url.partition("#")[2]) as other:
            assert call(other, "who") == refusal("who")


def test_pages_ask_each_other_without_a_name_in_the_link(own):
    with serve(own("server"), groups=["CLASS"], port=0) as site, PageClient(site) as mia:
        mia.read("welcome")
        with PageClient(site, "Ben") as ben:
            ben.read("welcome")
            ben.send("request", id=1, peer="Mia", service="hand", content=["[]"])
            assert mia.read("request")["service"] == "hand"


def test_other_gateways_learn_the_functions_of_a_link():
    link = Invitation("key", functions=frozenset({"add"}))
    assert Invitation.from_record(json.loads(json.dumps(link.record()))) == link


@pytest.mark.slow
def test_the_command_allows_the_own_program_and_the_named_functions(own, port, tmp_path, monkeypatch):
    monkeypatch.setenv("HOME", str(tmp_path))
    (folder := tmp_path / "bell").mkdir()
    (folder / "index.html").write_text("<p>")
    (folder / "program.py").write_text(PROGRAM)
    worker = own("worker", groups=["BELL"])
    for name in ("add", "erase"):
        worker.function(lambda: 3, name=name)
    with Host("--add", folder, "--only", "none", "--function", "add", port=port) as host, Guest(host.url) as guest:
        until(lambda: call(guest, "add") == "3")
        assert (call(guest, "ring"), call(guest, "erase")) == ('"rung"', refusal("erase"))
        assert guest.post("erase").status_code == 404


def test_a_page_does_not_ask_a_stranger_by_its_name(own, stranger):
    server, his, calls = own("server"), stranger("robot", groups=["CLASS"], open=True), []
    his.function(lambda: calls.append(1), name="drive")
    meet(server, his)
    with serve(server, groups=["CLASS"], functions=["drive"], port=0) as site, PageClient(site) as page:
        page.read("welcome")
        assert "'robot' is here but not paired" in call(page, "drive", peer="robot")
    assert calls == []
