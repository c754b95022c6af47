"""One test for each difference of macOS: ``ZYRE_TEST_SYSTEM=macos pytest tests/systems/macos/cases.py``."""

import hashlib
import os
import re
import resource
import socket
import sys
from contextlib import closing
from string import Formatter
from types import SimpleNamespace

import pytest

import zyre
from tests.house.checks import modules
from tests.support.macos import MAC
from tests.support.nodes import expect, maker, meeting, until
from tests.support.patience import PATIENCE
from zyre.bridge.connection import listening_socket
from zyre.cli.common.waiting import check_reader
from zyre.config import peer_ports
from zyre.diagnosis import COMPLAINTS
from zyre.doctor.sentences import SENTENCES
from zyre.engine.background_thread import shared_engine
from zyre.engine.direct.streams import listen_tcp
from zyre.engine.discovery.udp import send_broadcast
from zyre.engine.network import local_network
from zyre.engine.network.interfaces import choose_interfaces, list_interfaces
from zyre.engine.security.inviting import Invitation
from zyre.engine.storage.downtime import downtime, this_moment
from zyre.errors import AddressInUse
from zyre.filemq.publisher import Publisher
from zyre.files.landing import sync_disk, take_name
from zyre.gossip import Gossip
from zyre.localsend.http_server import HttpServer
from zyre.metrics.port import SharedPort
from zyre.recording.writing import LinesFile
from zyre.support.folders.changes import state_of
from zyre.support.folders.reading import read_part
from zyre.web.http.ports import listen
from zyre.web.pages.inbox.backup.folder import FolderTarget
from zyre.web.pages.inbox.backup.target import Upload
from zyre.web.site.page import Page

pytestmark = pytest.mark.lan


@pytest.fixture(autouse=True)
def new_mac():
    assert sys.platform == "darwin", __doc__
    MAC.__init__()
    local_network._warn_once.cache_clear()


# -- interfaces and broadcasts ---------------------------------------------------------------------------------------


def test_lo_means_loopback():
    assert [one.name for one in choose_interfaces("lo")[0]] == ["lo0"]
    assert "lo0" not in [one.name for one in choose_interfaces("!lo")[0]]


def test_only_link_local_addresses_of_real_networks_are_used():
    assert not {one.name for one in list_interfaces() if one.is_ipv6} & {"lo0", "awdl0"}


def test_a_broadcast_on_loopback_reaches_a_socket_that_has_joined_no_group(port):
    with socket.socket(type=socket.SOCK_DGRAM) as receiver:
        receiver.bind(("", port))
        receiver.settimeout(PATIENCE)
        send_broadcast(b"hello", choose_interfaces("lo")[0][0], port)
        assert receiver.recv(10) == b"hello"


def test_the_doctor_blames_no_firewall_for_loopback():
    with meeting("ann", "ben") as (ann, _):
        assert not ann.diagnose(seconds=0.2).codes & {"beacon-not-sent", "beacon-not-heard"}


def test_a_missing_permission_is_explained_once_and_nodes_meet_when_it_comes(caplog):
    MAC.allows_local_network = False
    with maker() as make:
        ann, _ = make("ann"), make("ben")
        until(lambda: "Privacy & Security > Local Network" in caplog.text)
        errors = [finding.code for finding in ann.diagnose(seconds=0.2) if finding.severity == "error"]
        assert errors == ["local-network-denied"]
        assert caplog.text.count("Local Network") == 1
        MAC.allows_local_network = True
        expect(ann, zyre.Enter, name="ben")


def test_the_doctor_names_no_program_that_only_linux_has():
    for complaint in (*COMPLAINTS.values(), *SENTENCES.values()):
        fields = [field for _, field, _, _ in Formatter().parse(complaint.sentence + complaint.remedy) if field]
        _, remedy = complaint.fill(dict.fromkeys(fields, 1))
        assert not remedy.startswith(("ip ", "ss ", "timedatectl"))


# -- ports -----------------------------------------------------------------------------------------------------------


def bind_node(host, port, folder):
    with zyre.Node(port=0, config=zyre.NodeConfig(endpoint=f"tcp://{host}:{port}")):
        pass


def bind_gossip(host, port, folder):
    with Gossip() as gossip:
        gossip.bind(f"tcp://{host}:{port}")


LISTENERS = {
    "node": bind_node,
    "gossip": bind_gossip,
    "pages": lambda host, port, folder: listen(host, port).close(),
    "bridge": lambda host, port, folder: listening_socket(port).close(),
    "metrics": lambda host, port, folder: SharedPort(port, tuple({host} - {"127.0.0.1"}), list)._open()[0].close(),
    "localsend": lambda host, port, folder: HttpServer((host, port), {}, None).server_close(),
    "filemq": lambda host, port, folder: Publisher(folder, f"tcp://{host}:{port}", "/", 1).close(),
}


@pytest.mark.parametrize(("theirs", "ours"), [("0.0.0.0", "127.0.0.1"), ("127.0.0.1", "0.0.0.0")])
@pytest.mark.parametrize("kind", LISTENERS)
def test_no_listener_starts_beside_another_at_an_overlapping_address(kind, theirs, ours, port, tmp_path):
    MAC.listeners.add((theirs, port))
    with pytest.raises((AddressInUse, OSError), match="in use"):
        LISTENERS[kind](ours, port, tmp_path)
    MAC.listeners.clear()
    LISTENERS[kind](ours, port, tmp_path)


def test_two_addresses_can_have_the_same_port(port):
    MAC.listeners.add(("10.77.0.1", port))
    listen("127.0.0.1", port).close()


def test_direct_connections_avoid_the_port_of_another_node(port):
    MAC.listeners.add(("127.0.0.1", port))
    with listen_tcp(["*"], [port])[0] as listener:
        assert listener.getsockname()[1] != port


async def test_an_invitation_avoids_the_port_of_a_node(port):
    taken = peer_ports(port)[0]
    MAC.listeners.add(("127.0.0.1", taken))
    with closing(Invitation(authority=None)) as invitation:
        assert await invitation.listen(port) != taken


# -- processes -------------------------------------------------------------------------------------------------------


@pytest.mark.parametrize(("before", "after"), [(256, 1024), (300, 300)])
def test_only_the_default_limit_of_descriptors_is_raised(before, after):
    usual = resource.getrlimit(resource.RLIMIT_NOFILE)
    resource.setrlimit(resource.RLIMIT_NOFILE, (before, usual[1]))
    try:
        with meeting("ann"):
            assert resource.getrlimit(resource.RLIMIT_NOFILE) == (after, usual[1])
    finally:
        resource.setrlimit(resource.RLIMIT_NOFILE, usual)


@pytest.mark.filterwarnings("ignore:.*fork:DeprecationWarning")
def test_a_forked_child_gives_up_the_number_of_the_kqueue_at_once():
    with meeting("ann", "ben") as (ann, ben):
        selector = shared_engine()._selector
        if (child := os.fork()) == 0:
            os._exit(selector.get_map() is not None)
        assert os.waitpid(child, 0)[1] == 0
        ann.whisper(ben.uuid, "hello")
        expect(ben, zyre.Whisper)


def test_a_silent_command_notices_that_its_reader_has_ended(monkeypatch):
    reader, writer = os.pipe()
    with open(writer, "w") as output, monkeypatch.context() as patch:
        patch.setattr(sys, "stdout", output)
        check_reader()
        os.close(reader)
        with pytest.raises(BrokenPipeError):
            check_reader()


# -- stores ----------------------------------------------------------------------------------------------------------


def test_the_boot_session_tells_a_restart_from_a_date_that_was_set_back():
    then = this_moment()
    assert downtime(then._replace(date=then.date + 9000, uptime=then.uptime - 60), this_moment()) >= 60
    MAC.boot_session = b"another"
    assert this_moment().boot != then.boot


def test_a_private_page_keeps_its_group_in_a_network_that_renames_the_computer(monkeypatch, tmp_path):
    groups = set()
    with meeting("ann") as node:
        for name in ("anns-mac.local", "dhcp-17.example.org"):
            monkeypatch.setattr(socket, "gethostname", lambda name=name: name)
            page = Page("inbox", tmp_path, SimpleNamespace(node=node, data=tmp_path, rules=None, former_data=None))
            page.keep_private()
            groups.add(page.group)
    assert len(groups) == 1


def test_a_private_page_opens_the_state_that_was_stored_under_the_host_name(monkeypatch, tmp_path):
    def named_after_the_host(node, group, folder, *_):
        return f"{group} " + hashlib.blake2b(f"{socket.gethostname()} {folder!r}".encode(), digest_size=3).hexdigest()

    def private_state(node):
        page = Page("inbox", tmp_path, SimpleNamespace(node=node, data=tmp_path, rules=None, former_data=None))
        page.keep_private()
        return page.state

    with meeting("ann") as node, monkeypatch.context() as earlier_version:
        earlier_version.setattr("zyre.web.site.page.private_group", named_after_the_host)
        private_state(node)["stars"] = 5
    with meeting("ann") as node:
        assert private_state(node)["stars"] == 5


def test_only_one_function_syncs_files():
    found = {name for name, path in modules().items() if re.search(r"\bfsync\(\w|os\.sync", path.read_text())}
    assert found == {"support.disk.syncing", "files.landing"}, "the second calls sync_disk afterwards"


def test_files_and_folders_leave_the_cache_of_the_drive(tmp_path):
    with closing(LinesFile.create(tmp_path / "recording")) as file:
        file.write(b"line\n")
    sync_disk(tmp_path)
    assert {file.path.stat().st_ino, tmp_path.stat().st_ino} <= MAC.flushed


def test_the_middle_of_a_file_is_not_taken_for_a_hole(tmp_path):
    size, path = 1 << 20, tmp_path / "film"
    path.write_bytes(b"x" * 3 * size)
    assert read_part(path, state_of(path.stat()), size, size).count(b"x") == size


@pytest.mark.parametrize("name", ["caf\udce9.txt", "unassigned \u0378.txt"], ids=ascii)
def test_a_received_file_gets_a_name_that_apfs_allows(name, tmp_path):
    (tmp_path / "part").write_text("content")
    take_name(str(tmp_path / "part"), str(tmp_path / name))
    assert [path.read_text() for path in tmp_path.glob("*.txt")] == ["content"]


def test_a_backup_bypasses_the_cache_so_that_its_check_reads_the_disk(tmp_path):
    (tmp_path / "photo").write_bytes(b"pixels")
    target = FolderTarget(tmp_path / "copies", tmp_path / "inbox", tmp_path, lambda: None)
    target.prepare()
    assert not target.send([Upload(tmp_path / "photo", "photo")])
    assert (tmp_path / "copies" / "photo").stat().st_ino in MAC.uncached & MAC.flushed
