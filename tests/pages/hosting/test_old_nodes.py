"""A real node of version 1.1 is a plain peer, and gets nothing of a private page."""

import json
import re
import subprocess
import sys

import pytest

import zyre
from tests.cli.command import Command
from tests.pages.host import Guest, at, opens
from tests.support.nodes import until
from tests.support.patience import PATIENCE
from tests.support.releases import LAST, released

pytestmark = pytest.mark.slow

KEY = "opensesame"
#: Each secret of today's page begins with "SECRET". The release's page has the same group, as a copied folder has.
PAGE = """
import os

def start(page):
    page.keep_private()
    if group := os.environ.get("OLD_GROUP"):
        page.group = group
    word = "old" if group else "SECRET"
    page.state[word] = word
    log = page.node.eventlog(page.group)
    log.append(word)
    document = page.keep(page.node.document(page.group))
    document["text"] += word
    page.share(page.data)
    (page.data / f"{word}.txt").write_text(word)

    @page.call
    def tell(guest):
        page.node.shout(page.group, word)
        members = [peer.name for peer in page.node.peers if page.group in peer.groups or peer.name == "follower"]
        text = str(document["text"])
        return {"group": page.group, "state": dict(page.state), "text": text, "members": len(members)}

    @page.call
    def finish(guest):
        for peer in page.node.peers.nodes:
            page.node.whisper(peer, "the end")
"""
#: Tries each way to the page's data, and prints all that it has got.
PROGRAM = """
import sys, threading, zyre

port, group = int(sys.argv[1]), sys.argv[2]
options = {"interface": "lo", "port": port, "cluster": "family"}
with zyre.Node("member", groups=[group], **options) as member:
    with zyre.Node("follower", headers={"X-PATTERNS": "*"}, **options) as follower:
        state, log, document = member.state(group), member.eventlog(group), member.document(group)
        records = []
        threading.Thread(target=lambda: [records.append(record) for record in log.read()], daemon=True).start()
        for node in (member, follower):
            for event in node:
                print(event)
                if isinstance(event, zyre.Whisper) and event.text == "the end":
                    break
        print(dict(state), records, str(document["text"]), list(member.peers))
"""


@pytest.mark.parametrize("secret", ["", "the long secret of this family"], ids=["open", "secret"])
def test_an_old_site_and_old_programs_get_nothing_of_a_private_page(web, stack, port, tmp_path, monkeypatch, secret):
    if secret:
        monkeypatch.setenv("ZYRE_SECRET", secret)
    (folder := tmp_path / "diary").mkdir()
    (folder / "index.html").write_text("<!doctype html><title>Diary</title>")
    (folder / "program.py").write_text(PAGE)
    command = ("--add", folder, "--only", "chat", "--cluster", "family", "--key", KEY)
    new = web(*command)
    mia = stack.enter_context(Guest(new.url, "diary", name="SECRET Mia"))
    group = mia.call("tell")["group"]

    for name, value in {"PYTHONPATH": released(LAST) / "src", "HOME": tmp_path, "OLD_GROUP": group}.items():
        monkeypatch.setenv(name, str(value))
    old = web(*command)
    tom = stack.enter_context(Guest(old.url, "diary", name="Tom"))
    program = subprocess.Popen([sys.executable, "-c", PROGRAM, str(port), group], stdout=subprocess.PIPE, text=True)
    stack.enter_context(program)
    stack.callback(program.kill)
    until(lambda: mia.call("tell")["members"] == 4)  # Mia, the old site, the member and the follower

    mia.write({"SECRET of Mia": 1})
    mia.send("shout", group=group, content=["SECRET"])
    mia.frame("ack")
    assert set(mia.call("tell")["state"]) == {"SECRET", "SECRET of Mia"}
    # A program of this version gets the data in the same ways. It passes nothing on to the old nodes.
    paired = stack.enter_context(zyre.Node("paired", interface="lo", port=port, cluster="family"))
    state, document = paired.state(group), paired.document(group)
    until(lambda: "SECRET of Mia" in state and str(document["text"]) == "SECRET")
    assert "SECRET" in repr(next(iter(paired.eventlog(group).read())))
    mia.call("finish")
    got = program.communicate(timeout=PATIENCE)[0]
    assert got.count("the end") == 2  # so the old nodes were peers all the time
    assert [line for line in got.splitlines() if "SECRET" in line or KEY in line] == []

    told = tom.call("tell")
    assert (told["state"], told["text"]) == ({"old": "old"}, "old")
    assert [tom.file(name).status_code for name in ("old.txt", "SECRET.txt")] == [200, 404]
    tom.send("open", store=f"log {group}")
    frames = [json.loads(tom.socket.recv(PATIENCE))]
    while frames[-1]["type"] != "store":
        frames.append(json.loads(tom.socket.recv(PATIENCE)))
    assert [frame for frame in frames if "SECRET" in json.dumps(frame)] == []

    # Even the common chat fails over to neither side, and no link opens the other computer.
    for host in (new, old):
        with Guest(host.url, "chat") as guest:
            assert guest.welcome["gateways"] == []
    assert not opens(at(old, new.host_url), "chat")
    assert not opens(at(new, old.host_url), "chat")
    assert "runs an older version" in new.stop()


def test_a_page_is_told_that_the_node_that_it_calls_is_old(web, guest, port, monkeypatch):
    monkeypatch.setenv("ZYRE_SECRET", "the long secret of this family")
    mia = guest(web("--only", "chat,vote", "--function", "time").url, "chat")
    monkeypatch.setenv("PYTHONPATH", str(released(LAST) / "src"))
    with Command("listen", "CHAT", "--name", "attic", "--interface", "lo", "--port", port):
        until(lambda: mia.frame("enter")["name"] == "attic")
        for number, receiver in enumerate(({"peer": "attic"}, {})):
            mia.send("request", id=number, service="time", **receiver)
            assert re.search("'attic' .* upgrade zyre there$", mia.frame("answer")["error"])
