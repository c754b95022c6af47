"""The parts of a Dask cluster that need no processes."""

from __future__ import annotations

import asyncio
import os
import ssl
import subprocess
import sys
import tempfile
import time
from pathlib import Path
from unittest.mock import Mock, patch

import pytest
from click.testing import CliRunner

import zyre
from tests.cli.command import run
from zyre.cli.data_and_work.dask import dask
from zyre.compute import client
from zyre.compute.announcements import (
    SCHEDULER_HEADER,
    VERSIONS_HEADER,
    Place,
    Scheduler,
    Versions,
    choose,
    new_identity,
    schedulers,
)
from zyre.compute.authority import Authority
from zyre.compute.machine import Machine, Settings, divide
from zyre.compute.missing_packages import describe, look_for
from zyre.compute.scratch import Scratch
from zyre.errors import InvalidConfig, InvalidName
from zyre.identity import PeerId
from zyre.roster import Peer
from zyre.support.disk.filelock import lock
from zyre.support.system.command_lines import quote

VERSIONS = Versions("3.11", "2026.11")


def announcing(number: int, address: str, versions: str = "3.11 2026.11", at: str = "tcp://10.0.0.7:5670") -> Peer:
    headers = {SCHEDULER_HEADER: address, VERSIONS_HEADER: versions}
    return Peer(PeerId(f"{number:032X}"), f"peer {number}", at, headers, frozenset(), "beacon")


def scheduler(number: int, address: str = "tls://10.0.0.7:5733") -> Scheduler:
    return Scheduler(PeerId(f"{number:032X}"), f"peer {number}", address, VERSIONS)


def test_a_scheduler_is_reached_where_its_node_is_reached() -> None:
    [found] = schedulers([announcing(1, "tls://192.168.1.7:5733")])
    assert found.address == "tls://10.0.0.7:5733"
    [found] = schedulers([announcing(1, "tls://192.168.1.7:5733", at="tcp://fe80::1%eth0:5670")])
    assert found.address == "tls://[fe80::1%eth0]:5733"


@pytest.mark.parametrize(
    ("address", "versions"),
    [("", "3.11 1.2"), ("tls://host", "3.11 1.2"), ("ucx://a:1", "3.11 1.2"), ("tls://a:1", ""), ("\n", "a b c")],
)
def test_an_unreadable_announcement_is_ignored(address: str, versions: str) -> None:
    assert schedulers([announcing(1, address, versions)]) == []


def test_workers_stay_with_their_scheduler_and_otherwise_choose_the_oldest() -> None:
    old, young = scheduler(1), scheduler(2)
    assert choose([young, old]) == old
    assert choose([old, young], present=young) == young
    assert choose([old, young], present=scheduler(2, "tls://10.0.0.7:1")) == old
    assert choose([], present=young) is None


def test_nodes_that_start_later_have_higher_identities(monkeypatch: pytest.MonkeyPatch) -> None:
    identities = []
    for moment in (1_800_000_000, 1_800_000_001, 1_800_086_400):
        monkeypatch.setattr(time, "time", lambda moment=moment: moment)
        identities.append(new_identity())
    assert identities == sorted(identities)
    assert {len(identity) for identity in identities} == {16}


def test_a_place_is_a_cluster_and_a_port() -> None:
    assert Place.parse("") == Place(None, 5670)
    assert Place.parse("lab") == Place("lab", 5670)
    assert Place.parse("lab:5680/") == Place("lab", 5680)
    assert str(Place("lab", 5680)) == "zyre://lab:5680"
    for text in ("lab:", "lab:0", "lab:port", "lab:70000"):
        with pytest.raises(InvalidConfig, match="UDP port"):
            Place.parse(text)
    with pytest.raises(InvalidName):
        Place.parse("a\0b")
    with pytest.raises(InvalidConfig, match="a name such as 'lab', not 5"):
        Place.parse(5)


def test_other_minor_versions_are_refused_with_the_remedy() -> None:
    assert VERSIONS.reason_against(VERSIONS) == ""
    assert "run zyre with Python 3.12" in VERSIONS.reason_against(Versions("3.12", "2026.11"))
    assert f"pip install {quote('distributed==2026.9.*')}" in VERSIONS.reason_against(Versions("3.11", "2026.9"))
    here = Versions.here()
    assert Versions.parse(str(here)) == here
    assert here.python == f"{sys.version_info.major}.{sys.version_info.minor}"


@pytest.mark.slow
def test_all_machines_with_a_secret_derive_one_authority() -> None:
    one, other = Authority.of_secrets(["first"]), Authority.of_secrets(["first"])
    assert one.certificates == other.certificates
    assert one.certificates != Authority.of_secrets(["second"]).certificates
    assert "PRIVATE" not in one.certificates
    assert "b'" not in repr(one)


def handshake(server: Authority, client: Authority) -> bytes:
    """Connect two sides with certificates of these authorities in memory, and send two bytes."""

    def context(authority: Authority, purpose: ssl.Purpose) -> ssl.SSLContext:
        made = ssl.create_default_context(purpose, cadata=authority.certificates)
        made.check_hostname, made.verify_mode = False, ssl.CERT_REQUIRED
        made.verify_flags |= ssl.VERIFY_X509_STRICT  # Python's default
        with tempfile.NamedTemporaryFile("w", suffix=".pem") as file:
            file.write("".join(authority.issue()))
            file.flush()
            made.load_cert_chain(file.name)
        return made

    pipes = ssl.MemoryBIO(), ssl.MemoryBIO()
    sides = [
        context(server, ssl.Purpose.CLIENT_AUTH).wrap_bio(pipes[0], pipes[1], server_side=True),
        context(client, ssl.Purpose.SERVER_AUTH).wrap_bio(pipes[1], pipes[0]),
    ]
    for _ in range(4):
        for side in reversed(sides):
            try:
                side.do_handshake()
            except ssl.SSLWantReadError:
                pass
    sides[1].write(b"ok")
    return sides[0].read(2)


@pytest.mark.slow
def test_certificates_of_one_secret_accept_each_other_and_no_others() -> None:
    old, first, second, new = map(Authority.of_secrets, (["old"], ["old", "new"], ["new", "old"], ["new"]))
    for step, next_step in ((old, old), (old, first), (first, second), (second, new)):
        assert handshake(step, next_step) == handshake(next_step, step) == b"ok", "a secret is replaced in three steps"
    with pytest.raises(ssl.SSLError):
        handshake(old, new)


@pytest.mark.not_under_wine("makes no symbolic links")
def test_a_crashed_run_leaves_nothing_for_long(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(tempfile, "tempdir", str(tmp_path))
    crashed, running, young, foreign = (tmp_path / f"zyre-dask-{name}" for name in ("a", "b", "c", "other"))
    for folder in (crashed, running):
        (folder / "data").mkdir(parents=True)
        (folder / "lock").touch()
    young.mkdir()
    foreign.symlink_to(tmp_path)
    with open(running / "lock", "rb+") as file:
        lock(file.fileno())
        scratch = Scratch()
        assert not crashed.exists()
        assert running.exists()
        assert young.exists(), "another run may just create it"
        assert foreign.exists()
    scratch.new_folder("worker")
    scratch.close()
    assert not scratch.folder.exists()


@pytest.mark.not_on_windows("gives each user a folder for temporary files")
def test_a_folder_of_another_user_does_not_matter(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(tempfile, "tempdir", str(tmp_path))
    first = Scratch()
    monkeypatch.setattr(os, "getuid", lambda: 12345)
    second = Scratch()
    assert first.folder.exists()
    assert first.folder.stat().st_mode & 0o077 == 0
    second.close()
    first.close()


@pytest.mark.parametrize(
    ("cores", "threads", "expected"),
    [(1, None, (1, 1)), (7, None, (7, 1)), (15, None, (15, 1)), (32, None, (8, 4)), (8, 4, (2, 4)), (2, 8, (1, 2))],
)
def test_cores_are_divided_among_processes(cores: int, threads: int | None, expected: tuple[int, int]) -> None:
    assert divide(cores, threads) == expected


def test_an_error_names_the_package_and_the_machines_without_it() -> None:
    error = ModuleNotFoundError("No module named 'sklearn'", name="sklearn.svm")
    answers = [{"machine": "ann", "package": None}, {"machine": "ben", "package": "scikit-learn==1.5"}, OSError()]
    text = str(describe(error, answers))
    assert text.endswith("'sklearn' is missing on: ann. Run there: pip install 'scikit-learn==1.5'")
    answers[0]["one_file"] = True
    assert str(describe(error, answers)).endswith("first install zyre with pip on ann")
    assert look_for("ann", "pytest.mark") == {"machine": "ann", "package": f"pytest=={pytest.__version__}"}
    assert look_for("ann", "no_such_package") == {"machine": "ann", "package": None}


@pytest.mark.full
@pytest.mark.parametrize(("chosen", "seconds"), [("", None), ("7 minutes", 420)])
def test_a_worker_without_heartbeats_keeps_its_task(chosen: str, seconds: int | None) -> None:
    """A function that kept Python's global lock for more than five minutes was begun by one worker after the other."""
    program = """
import asyncio
from unittest.mock import Mock
from zyre.compute.scheduler_process import _start
async def main():
    place = dict.fromkeys(("host", "own_host", "dashboard_host"), "127.0.0.1")
    scheduler = await _start({"security": {}, "ports": [], "name": "ann", **place}, Mock())
    print(scheduler.worker_ttl)
    await scheduler.close()
asyncio.run(main())
"""
    environment = {**os.environ, **({"DASK_DISTRIBUTED__SCHEDULER__WORKER_TTL": chosen} if chosen else {})}
    done = subprocess.run([sys.executable, "-c", program], env=environment, capture_output=True, text=True, check=False)
    assert done.stdout.split() == [str(seconds)], done.stderr


@pytest.mark.parametrize("elsewhere", [None, "house_tools"])
def test_no_advice_leads_to_a_package_of_a_stranger(elsewhere: str | None) -> None:
    """A package index may have another package with the name of the user's own module."""
    error = ModuleNotFoundError("No module named 'house_tools'", name="house_tools")
    text = str(describe(error, [{"machine": "ann", "package": None}, {"machine": "ben", "package": elsewhere}]))
    assert "'house_tools' is missing on: ann" in text
    assert "folder of your script" in text
    assert "pip install" not in text


def test_a_package_from_a_folder_is_not_looked_for_in_an_index(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    (tmp_path / "house_tools.py").touch()
    about = tmp_path / "house_tools-1.0.dist-info"
    about.mkdir()
    (about / "METADATA").write_text("Name: house-tools\nVersion: 1.0\n")
    monkeypatch.syspath_prepend(str(tmp_path))
    assert look_for("ann", "house_tools")["package"] == "house-tools==1.0"
    (about / "direct_url.json").write_text('{"url": "file:///home/ann/lib", "dir_info": {}}')
    assert look_for("ann", "house_tools")["package"] == "house_tools"


@pytest.mark.parametrize(("free", "is_full"), [(10_000_000, True), (9_000_000_000, False), (None, False)])
def test_a_worker_that_waits_for_memory_is_explained(free: int | None, is_full: bool) -> None:
    machine = Machine(zyre.Node("dask@one", interface="lo", scope="host"), Settings(1, 1, port=5670), None)
    disk = {} if free is None else {"free": free}
    try:
        machine._notify_memory("paused", {"event": "paused", "used": 600_000_000, "limit": 700_000_000, **disk})
    finally:
        machine.kill()
    [news] = machine._updates
    assert news.sentence.startswith("a worker takes no more tasks, because it uses 0.6 GB of 0.7 GB memory")
    assert (f"the disk of {tempfile.gettempdir()} has only 0.0 GB left" in news.sentence) == is_full
    assert news.details.get("free") == free


def test_a_machine_stays_when_a_new_process_fails(monkeypatch: pytest.MonkeyPatch) -> None:
    """This happens when the memory is full for a moment. The tasks of all machines were lost if this one scheduled."""
    started: list[Mock] = []

    def start(machine: Machine, role: str) -> Mock:
        started.append(Mock(role=role, is_warm=False))
        return started[-1]

    monkeypatch.setattr(Machine, "_start", start)
    machine = Machine(zyre.Node("dask@one", interface="lo", scope="host"), Settings(1, 1, port=5670), None)
    ended = {"event": "ended", "code": -9}
    try:
        machine._workers = [machine._start("worker")]
        with pytest.raises(zyre.NetworkError, match="ended with code -9 before it was ready"):
            machine._on_report(started[0], ended)
        machine._has_entered = True
        machine._on_report(started[-1], {"event": "warm"})
        for _ in range(5):
            machine._on_report(started[-1], ended)
        assert machine._workers == [started[-1]]
        assert len(started) == 6
        with pytest.raises(zyre.NetworkError):  # it does not try without end
            machine._on_report(started[-1], ended)
    finally:
        machine.kill()


def test_a_worker_that_is_refused_for_long_keeps_no_old_tasks() -> None:
    """It tries again twice a second, for days if need be."""
    from zyre.compute import worker_process

    async def fail() -> None:
        raise OSError("refused")

    async def count() -> int:
        work = worker_process._Work(Mock())
        work._create = lambda order: Mock(start=fail)  # type: ignore[method-assign]
        for _ in range(3):
            assert await work._work({})
        return len(asyncio.all_tasks())

    with patch.object(worker_process, "_POLL_INTERVAL", 0.001):
        assert asyncio.run(count()) == 1


@pytest.mark.parametrize("size", ["0G", "4", "much"])
def test_a_size_without_a_unit_is_refused(size: str) -> None:
    result = CliRunner().invoke(dask, ["--memory", size])
    assert result.exit_code == 2
    assert "such as 500M or 4G" in result.output


def test_without_the_extra_the_error_says_how_to_install_it(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setitem(sys.modules, "distributed", None)
    with pytest.raises(InvalidConfig, match="extra 'compute'"):
        client()


@pytest.mark.slow
def test_an_open_cluster_is_refused_with_the_commands_that_protect_it() -> None:
    code, lines, error = run("dask", "--interface", "lo", "--open")
    assert (code, lines) == (2, [])
    assert "zyre pair" in error
    assert "zyre dask --scope host" in error
