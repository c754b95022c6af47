"""Code may run twice: in forked workers, and in a notebook."""

import re
import subprocess
import sys

import pytest

import zyre
from tests.support.patience import PATIENCE

WORKERS = """
import os, sys, zyre
node = zyre.Node(port=int(sys.argv[1]), interface="lo", groups=["A"], headers={"role": "web"})
node.join("B")
node.service("pid")(lambda request: str(os.getpid()))
node.on(zyre.Whisper)(lambda event: node.stop())
print(node.uuid, flush=True)
for _ in range(3):
    if not os.fork():
        node.start()
        node.run(float(sys.argv[2]))
        os._exit(0)
for _ in range(3):
    os.wait()
"""


@pytest.mark.slow
@pytest.mark.not_on_windows("has no fork")
def test_forked_workers_differ_and_keep_all_that_was_prepared(port):
    command = [sys.executable, "-c", WORKERS, str(port), str(PATIENCE)]
    with zyre.Node(port=port, interface="lo") as node, subprocess.Popen(command, stdout=subprocess.PIPE) as server:
        workers = node.group("B").wait_for(3, timeout=PATIENCE)
        assert server.stdout.readline().decode().strip() in workers
        assert {(peer.headers["role"], peer.groups) for peer in workers} == {("web", frozenset("AB"))}
        assert len({node.request(peer, "pid", timeout=PATIENCE).text for peer in workers}) == 3
        assert len({peer.name for peer in workers}) == 3
        for peer in workers:
            node.whisper(peer, "stop")


def test_an_earlier_node_is_named_with_a_way_to_stop_it(port, monkeypatch, caplog):
    monkeypatch.setattr(sys, "ps1", ">>> ", raising=False)
    with zyre.Node("cell", port=port, interface="lo") as earlier, zyre.Node("cell", port=port, interface="lo") as later:
        zyre.stop_node(re.search(r"zyre.stop_node\('(\w+)'\)", caplog.text)[1])
        with pytest.raises(zyre.NodeStopped):
            earlier.join("G")
        later.join("G")
        with pytest.raises(zyre.InvalidPeer, match="no running"):
            zyre.stop_node(earlier.uuid)


def test_the_node_that_has_a_store_is_named(port, tmp_path):
    with (
        zyre.Node("cell", port=port, interface="lo", store=tmp_path / "db") as earlier,
        pytest.raises(zyre.IdentityInUse, match=f"stop_node..{earlier.uuid.short}"),
    ):
        zyre.Node("cell", port=port, interface="lo", store=tmp_path / "db")
