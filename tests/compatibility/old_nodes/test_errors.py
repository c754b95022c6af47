"""Each error that a node with another protocol causes names that node, and says to upgrade."""

import re

import pytest

import zyre
import zyre.recording
from tests.compatibility.old_nodes.other_process import why_no_file
from tests.support.nodes import until
from tests.support.patience import PATIENCE

pytestmark = pytest.mark.slow

#: Calls that need the other node. Their timeouts are short, because none can succeed.
CALLS = {
    "request": lambda node: node.request("other", "read", timeout=PATIENCE),
    "request to a member": lambda node: node.request(group="LAB", one=True, service="read", timeout=0.1),
    "quorum": lambda node: list(node.ask("LAB", "read", quorum=1, timeout=0.1)),
    "function": lambda node: node.remote("add", timeout=0.1)(1, 2),
    "function of a peer": lambda node: node.remote("add", peer="other", timeout=0.1)(1, 2),
    "function of all": lambda node: node.remote("add", all=True, timeout=0.1)(1, 2),
    "reliable whisper": lambda node: node.whisper("other", "hello", mode="reliable"),
    "reliable shout": lambda node: node.shout("LAB", "hello", mode="reliable"),
    "job": lambda node: node.jobs("LAB").put("frame").result(timeout=0.1),
    "lock": lambda node: node.group("LAB").lock("printer", size=2).acquire(timeout=0.1),
    "leader": lambda node: node.group("LAB").leader(timeout=0.1),
    "barrier": lambda node: node.group("LAB").barrier("start", 2, timeout=0.1),
}
#: The other node offers all that the calls need.
PROVIDER = """
    ran = []
    node.service("read")(ran.append)
    node.function(name="add")(lambda x, y: ran.append(x + y))
    node.jobs("LAB")
    node.group("LAB").contest(size=2)
"""


@pytest.mark.parametrize("program", [PROVIDER], ids=["provider"])
@pytest.mark.parametrize("call", CALLS)
def test_a_call_fails(call, new, other):
    with pytest.raises(zyre.ZyreError, match=re.escape(other.notice)) as raised:
        CALLS[call](new)
    assert (str(raised.value).count(other.notice), "zyre pair" in str(raised.value)) == (1, False)
    assert other.get("len(ran)") == 0


def test_an_agreed_log_has_no_majority(other, port, tmp_path):
    with zyre.Node("new", port=port, interface="lo", groups=["LAB"], store=tmp_path / "store") as new:
        until(lambda: new.peers_in("LAB"))
        log = new.eventlog("LAB", order="agreed", size=2, keep=8)
        with pytest.raises(zyre.NoMajority, match=re.escape(other.notice)):
            [log.append("entry") for _ in range(8)]


def test_the_other_node_learns_why_its_request_is_refused(new, other):
    ran = []
    new.service("read")(ran.append)
    with pytest.raises(AssertionError, match=r"(ServiceError|NoSuchService).*upgrade zyre"):
        other.run("node.request('new', 'read', timeout=PATIENCE)")
    assert not ran


@pytest.mark.parametrize("receivers", ["other", "LAB"])
def test_a_file_is_refused(receivers, new, other, tmp_path):
    other.run(f"node.files.receive({str(tmp_path / 'inbox')!r}, accept='always')")
    (tmp_path / "film").write_text("film")
    assert why_no_file(new, receivers, tmp_path / "film", other).endswith(other.notice)
    transfer = new.files.send(receivers, tmp_path / "film", open=True)
    assert transfer.wait(PATIENCE)
    assert transfer.results == {"other": "refused"}
    assert other.notice in transfer.reasons["other"]


@pytest.mark.parametrize("service", ["state", "eventlog", "folder"])
def test_shared_data_warns_of_a_member_that_is_left_out(service, new, other, tmp_path, caplog):
    """No call fails here, so without the warning each node would keep its own data unnoticed."""
    code = {
        "state": "node.state('LAB')",
        "eventlog": "node.eventlog('LAB')",
        "folder": "node.files.share(folder, 'photos')",
    }[service]
    for name in ("new", "other"):
        (tmp_path / name).mkdir()
    other.run(f"folder = {str(tmp_path / 'other')!r}; stack.enter_context({code})")
    with eval(code, {"node": new, "folder": tmp_path / "new"}):
        until(lambda: other.notice in caplog.text, "the warning")


def test_collect_names_the_node(new, other, tmp_path):
    found = zyre.recording.collect(new, tmp_path / "all.jsonl", following=0)
    assert [(one.name, one.problem) for one in found.missing] == [("other", other.notice)]


@pytest.mark.parametrize("peer", [None, "other"])
def test_the_doctor_names_the_node(peer, new, other):
    (finding,) = (one for one in new.diagnose(0.5, peer=peer) if one.code == "other-version")
    assert other.notice in finding.sentence
