"""The one-file program. ``make program-check`` builds it, and runs these tests."""

import json
import os
import re
import shutil
import subprocess
from contextlib import ExitStack
from pathlib import Path

import pytest

from tests.cli.command import PROGRAM, Command, run
from tests.compute.room import Machine, run_program
from tests.house.checks import ROOT
from tests.pages.content import heic, photo
from tests.pages.host import Guest, Host
from tests.support.patience import PATIENCE, patience
from zyre.cli import READY_PAGES

pytestmark = [
    pytest.mark.not_on_windows("cannot run the one file, which begins with a shell script"),
    pytest.mark.skipif(not PROGRAM, reason="`make program-check` builds the program, and runs this test"),
    pytest.mark.timeout(patience(240)),
]

#: The parts of the C library, which every Linux has.
SYSTEM_LIBRARIES = re.compile(r"/(ld-linux[\w-]*|lib(c|m|dl|rt|util|pthread|resolv|nss_\w+))(-[\d.]+)?\.so")
#: The program of a page. It loads all modules of zyre, and what they load only when it is needed.
LOADER = """
import importlib

def start(page):
    for name in {modules!r}:
        importlib.import_module(name)
"""
LAZY = ["msgspec.msgpack", "dns.resolver", "dns.rdtypes.IN.SRV", "mcap.writer", "spake2", "chardet", "watchfiles"]
LAZY += ["pyfastcdc.cy"]


@pytest.fixture(autouse=True)
def home(tmp_path, monkeypatch):
    """Each test is a first start, in a home folder with a space in its name."""
    (home := tmp_path / "my home").mkdir()
    monkeypatch.setenv("HOME", str(home))
    monkeypatch.setenv("ZYRE_INTERFACE", "lo")
    monkeypatch.delenv("XDG_CACHE_HOME", raising=False)
    yield home
    shutil.rmtree(home)  # pytest would keep it


def start(*command):
    return subprocess.run(command, capture_output=True, text=True, timeout=PATIENCE, check=False)


def test_first_starts_at_the_same_moment_leave_one_copy(home):
    with ExitStack() as stack:
        commands = [stack.enter_context(Command("--version")) for _ in range(4)]
        assert [command.end() for command in commands] == [(0, "")] * 4
    assert len(list((home / ".cache" / "zyre").iterdir())) == 1


def test_without_a_home_folder_it_unpacks_into_a_private_temporary_one(home, monkeypatch):
    monkeypatch.setenv("HOME", os.devnull)
    monkeypatch.setenv("TMPDIR", str(home))
    assert run("--version")[0] == 0
    assert (home / f"zyre-{os.getuid()}").stat().st_mode & 0o077 == 0


def test_a_link_in_place_of_its_folder_is_not_followed(home, monkeypatch):
    monkeypatch.setenv("HOME", os.devnull)
    monkeypatch.setenv("TMPDIR", str(home))
    (home / f"zyre-{os.getuid()}").symlink_to(home)
    code, _, error = run("--version")
    assert (code, "Set XDG_CACHE_HOME" in error) == (3, True)


def test_half_a_download_says_so(home):
    with open(PROGRAM, "rb") as file:
        (home / "zyre").write_bytes(file.read(30_000_000))
    done = start("sh", home / "zyre", "--version")
    assert (done.returncode, "is incomplete" in done.stderr) == (3, True)


def test_the_demo_starts_its_processes():
    code, lines, error = run("demo", "--json", "--pace", 0)
    assert (code, json.loads(lines[-1])["ok"]) == (0, True), error


def test_all_pages_and_modules_run_without_libraries_of_this_computer(home, port):
    source = ROOT / "src"
    files = [path.relative_to(source) for path in (source / "zyre").rglob("*.py")]
    modules = [".".join(path.with_suffix("").parts) for path in files if not re.match("__|pytest", path.stem)]
    (page := home / "loader").mkdir()
    (page / "index.html").write_text("<title>Loader</title>")
    (page / "program.py").write_text(LOADER.format(modules=modules + LAZY))
    with Host("--add", page, "--silent", port=port) as host, Guest(host.url, "photos") as guest:
        assert guest.upload("a.jpg", photo(home / "a.jpg").read_bytes()).status_code in (200, 201)
        for name in READY_PAGES:
            with Guest(host.url, name) as visitor:
                assert "<title>" in visitor.http.get(visitor.base).text
        mapped = re.findall(r"/.*\.so.*", Path(f"/proc/{host.process.pid}/maps").read_text())
        assert any("libpython" in path for path in mapped), "the process is the program itself, not a parent of it"
        assert {path for path in mapped if str(home) not in path and not SYSTEM_LIBRARIES.search(path)} == set()
        assert "Traceback" not in host.stop()


def test_it_shows_photos_of_iphones_without_the_encoder_under_the_gpl(home, port):
    with Host("photos", home / "wall", port=port) as host, Guest(host.url) as guest:
        assert guest.upload("a.heic", heic()).is_success
        assert guest.post("preview", name="a.heic").content.startswith(b"\xff\xd8")
        assert "Traceback" not in host.stop()
    (inner,) = home.glob(".cache/zyre/*/_internal")
    assert [path for path in inner.rglob("libx265*") if path.stat().st_size > 100_000] == []
    assert (inner / "zeroconf/_core.py").exists(), "its LGPL asks for the source"


def test_programs_that_it_starts_get_the_users_libraries(port, monkeypatch):
    monkeypatch.setenv("LD_LIBRARY_PATH", "/mine")
    with Command("jobs", "work", "G", "--port", port, "--", "sh", "-c", 'echo "[$LD_LIBRARY_PATH]"'):
        code, lines, error = run("jobs", "put", "G", "job", "--port", port)
    assert (code, "[/mine]" in "".join(lines)) == (0, True), (lines, error)


def test_files_arrive_encrypted(home, port, monkeypatch):
    assert run("keys", "secret", home / "secret")[0] == 0
    monkeypatch.setenv("ZYRE_SECRET_FILE", str(home / "secret"))
    (home / "film").write_bytes(content := os.urandom(3_000_000))
    with Command("receive", "--into", home / "in", "--yes", "--name", "ben", "--port", port):
        code, _, error = run("send", home / "film", "ben", "--port", port, "--timeout", PATIENCE)
    assert code == 0, error
    assert (home / "in" / "film").read_bytes() == content


def test_the_simulator_draws_pictures(home):
    (home / "five.toml").write_text("nodes = 5\nrun_for = 5\n")
    code, _, error = run("sim", home / "five.toml", "--pictures", home / "out")
    assert code == 0, error
    assert list((home / "out").iterdir())


def test_it_computes_for_a_program_of_dask(port, monkeypatch, tmp_path):
    monkeypatch.setenv("ZYRE_SECRET", "a secret for the tests of the program")
    (client := tmp_path / "client.py").write_text(
        "from dask.distributed import Client\nwith Client() as c: print(c.submit(lambda: 6 * 7).result())"
    )
    with Machine("one", "--port", str(port)) as machine:
        machine.wait_for("working")
        assert run_program(client, DASK_SCHEDULER_ADDRESS=f"zyre://:{port}") == "42\n"
