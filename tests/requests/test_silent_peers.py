"""Requests to peers that say nothing, because a service keeps Python's global lock."""

import os
import signal
import subprocess
import sys
from unittest.mock import Mock

import pytest

import zyre
from tests.support.nodes import meeting, until, unused_port
from tests.support.patience import PATIENCE
from zyre.requests.silent_peers import SilentPeers

PROGRAM = """
import ctypes, sys, zyre
node = zyre.Node(sys.argv[1], port=int(sys.argv[2]), interface="lo", groups=["SOLVE"])
calls = 0
@node.service("solve")
def solve(request):
    global calls
    calls += 1
    ctypes.PyDLL(None).sleep(int(request.content[0]))  # keeps the lock
    return str(calls)
@node.service("calls")
def count(request):
    return str(calls)
with node:
    for event in node:
        pass
"""


def test_a_request_ends_only_when_the_process_of_its_silent_peer_is_known_to_be_gone(monkeypatch):
    threads, gone, awaited = [], [], {"busy", "dead", "back", "hidden"}
    addresses = dict.fromkeys({"busy", "dead", "back", "idle"}, "tcp://127.0.0.1:1")
    host = Mock(ask=lambda question: question(None), spawn=lambda work: threads.append(work) or True)
    host.machine.directory.vanished_address = addresses.get

    def check(silent, roster):
        peers.discard("back")
        awaited.clear()
        return {peer: peer == "busy" for peer in silent}

    monkeypatch.setattr("zyre.requests.silent_peers.NodeHost", Mock)
    monkeypatch.setattr("zyre.requests.silent_peers.ProcessChecks", lambda: Mock(run=check))
    peers = SilentPeers(host, awaited.__contains__, gone.append)
    assert [peers.add(peer) for peer in ("idle", "hidden", "busy", "dead", "back")] == [False, False, True, True, True]
    (work,) = threads
    work()
    assert gone == ["dead"]


@pytest.mark.full
@pytest.mark.not_on_windows("has no SIGSTOP")
def test_a_request_waits_for_a_service_that_keeps_the_global_lock():
    """After a while the peer counted as gone, and the next member did the same work."""
    timing = zyre.Timing.within(1)  # a silent node is gone after 3 s
    port = unused_port()
    with meeting("caller", port=port, groups=["SOLVE"], config=zyre.NodeConfig(timing=timing)) as caller:
        servers = {}
        try:
            for name in ("first", "second"):
                servers[name] = subprocess.Popen([sys.executable, "-c", PROGRAM, name, str(port)])
            until(lambda: len(caller.peers_in("SOLVE")) == 2)
            reply = caller.request("solve", "10", group="SOLVE", one=True, timeout=PATIENCE)
            assert reply.text == "1"
            until(lambda: len(caller.peers_in("SOLVE")) == 2)
            counts = caller.ask("SOLVE", "calls", timeout=PATIENCE).all()
            assert sorted(count.text for count in counts) == ["0", "1"]
            os.kill(servers["first"].pid, signal.SIGSTOP)  # a suspended process does not answer
            with pytest.raises(zyre.PeerGone):
                caller.request("first", "solve", "0", timeout=PATIENCE)
        finally:
            for server in servers.values():
                server.kill()
                server.wait()
