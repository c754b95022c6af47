"""``zyre dir``: files and HTTP for programs without ZRE support."""

import http.client
import json
import signal
import socket
from contextlib import closing
from datetime import UTC, datetime, timedelta
from urllib.parse import urlsplit

import pytest

from tests.support.nodes import until
from tests.support.patience import PATIENCE

from .command import Command, run

pytestmark = pytest.mark.slow


def test_one_file_for_each_node_online(make_node, place, tmp_path):
    with Command("dir", tmp_path, *place) as keeper:
        keeper.wait_for("updates")
        ada = make_node("ada", "CHAT", headers={"role": "printer"})
        file = tmp_path / f"{ada.uuid}.json"
        until(lambda: file.exists() and file.read_bytes())
        record = json.loads(file.read_bytes())
        since = datetime.fromisoformat(record["since"])
        assert datetime.now(UTC) - since < timedelta(seconds=PATIENCE)
        expected = {"name": "ada", "uuid": str(ada.uuid), "address": ada.endpoint, "headers": {"role": "printer"}}
        assert record.items() >= (expected | {"groups": ["CHAT"]}).items()
        ada.join("WORK")
        until(lambda: json.loads(file.read_bytes())["groups"] == ["CHAT", "WORK"])
        ada.leave("CHAT")
        until(lambda: json.loads(file.read_bytes())["groups"] == ["WORK"])
        assert json.loads(file.read_bytes())["since"] == record["since"]
        ada.stop()
        until(lambda: not file.exists())
        ben = make_node("ben")
        keeper.wait_for("enter     ben")
        until((tmp_path / f"{ben.uuid}.json").exists)
        keeper.interrupt()
        assert keeper.end() == (130, "")
    assert list(tmp_path.iterdir()) == []


@pytest.mark.full
@pytest.mark.parametrize("ending", ["SIGTERM", "SIGHUP"])
def test_a_closed_terminal_removes_the_files_like_ctrl_c(ending, make_node, place, tmp_path):
    ada = make_node("ada")
    with Command("dir", tmp_path, *place) as keeper:
        until((tmp_path / f"{ada.uuid}.json").exists)
        keeper.process.send_signal(getattr(signal, ending))
        assert keeper.end()[0] == 143
    assert list(tmp_path.iterdir()) == []


@pytest.mark.full
def test_files_of_a_crashed_run_are_removed(make_node, place, tmp_path):
    ada = make_node("ada")
    (tmp_path / "notes.txt").touch()
    with Command("dir", tmp_path, *place) as keeper:
        until((tmp_path / f"{ada.uuid}.json").exists)
        keeper.process.kill()
    ada.stop()
    assert (tmp_path / f"{ada.uuid}.json").exists()
    assert run("dir", tmp_path, "--for", "0.1", *place)[0] == 0
    assert [file.name for file in tmp_path.iterdir()] == ["notes.txt"]


@pytest.mark.full
@pytest.mark.only_on_linux("cannot limit the files of another process")
def test_full_disk_is_reported_once_and_retried(make_node, place, tmp_path):
    import resource

    with Command("dir", tmp_path, *place) as keeper:
        keeper.wait_for("updates")
        _, hard = resource.prlimit(keeper.process.pid, resource.RLIMIT_FSIZE)
        resource.prlimit(keeper.process.pid, resource.RLIMIT_FSIZE, (0, hard))  # no file can grow now
        ada, ben = make_node("ada"), make_node("ben")
        keeper.wait_for(f"cannot write to {tmp_path}: File too large; retrying every 2 s")
        for name in ("ada", "ben"):
            if not any(f"enter     {name}" in line for line in keeper.lines):
                keeper.wait_for(f"enter     {name}")
        assert [file for file in tmp_path.iterdir() if not file.name.startswith(".")] == []
        resource.prlimit(keeper.process.pid, resource.RLIMIT_FSIZE, (hard, hard))
        keeper.wait_for("is up to date again")
        assert {file.stem for file in tmp_path.iterdir()} == {ada.uuid, ben.uuid}
        keeper.interrupt()
        assert keeper.end() == (130, "")
    assert sum("cannot write to" in line for line in keeper.lines) == 1


@pytest.mark.full
@pytest.mark.parametrize(
    ("path", "why"),
    [
        ("file", "is a file: give a directory"),
        ("file/below", "file/below: Not a directory"),
        ("/proc/nodes", "/proc/nodes: No such file or directory"),
    ],
)
def test_unusable_directories(path, why, place, tmp_path):
    (tmp_path / "file").touch()
    code, lines, error = run("dir", tmp_path / path, *place)
    assert (code, lines) == (3, [])
    assert error.startswith("zyre: ")
    assert why in error
    assert error.count("\n") == 1


@pytest.mark.full
def test_directory_in_use_by_another_command(place, tmp_path):
    with Command("dir", tmp_path, *place) as keeper:
        keeper.wait_for("updates")
        code, _, error = run("dir", tmp_path, *place)
        assert code == 3
        assert "another `zyre dir` uses it" in error


def ask(url, path, method="GET"):
    """Send a request to a server, with the path exactly as given."""
    with closing(http.client.HTTPConnection(urlsplit(url).netloc, timeout=PATIENCE)) as connection:
        connection.request(method, path)
        response = connection.getresponse()
        return response.status, response.read()


@pytest.mark.full
def test_http(make_node, place, tmp_path):
    (tmp_path / "secret.json").write_text("{}")
    ada = make_node("ada", "CHAT")
    with Command("dir", tmp_path, "--http", 0, "--json", *place) as keeper:
        url = json.loads(keeper.wait_for("serving"))["url"]
        assert url.startswith("http://127.0.0.1:")
        file = tmp_path / f"{ada.uuid}.json"
        until(file.exists)
        assert ask(url, f"/{ada.uuid}.json") == (200, file.read_bytes())
        assert ask(url, "/") == (200, json.dumps([json.loads(file.read_bytes())], indent=2).encode() + b"\n")
        assert ask(url, "/", "HEAD") == (200, b"")
        for path in ("/secret.json", "/../../etc/passwd", f"//{file}", "/%2e%2e/", f"/{'0' * 32}.json", f"/{ada.uuid}"):
            assert ask(url, path)[0] == 404, path
        for method in ("POST", "PUT", "DELETE"):
            assert ask(url, f"/{ada.uuid}.json", method)[0] == 501
        ada.stop()
        until(lambda: ask(url, "/") == (200, b"[]\n"))
        keeper.interrupt()
        assert keeper.end() == (130, "")
    assert [file.name for file in tmp_path.iterdir()] == ["secret.json"]


def test_an_http_port_that_is_taken(place, tmp_path):
    with socket.create_server(("127.0.0.1", 0)) as taken:
        number = taken.getsockname()[1]
        code, _, error = run("dir", tmp_path, "--http", number, *place)
    assert code == 3
    assert error == f"zyre: http://127.0.0.1:{number} cannot be served: Address already in use\n"


def test_stalled_http_client_does_not_block_others(make_node, place, tmp_path):
    make_node("ada")
    with Command("dir", tmp_path, "--http", 0, "--json", *place) as keeper:
        url = json.loads(keeper.wait_for("serving"))["url"]
        address = urlsplit(url)
        assert address.hostname
        assert address.port
        with socket.create_connection((address.hostname, address.port)) as slow:
            slow.sendall(b"GET / HT")
            assert ask(url, "/")[0] == 200
            keeper.interrupt()
            assert keeper.end() == (130, "")
