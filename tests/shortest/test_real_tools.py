"""The manual's recipes work with the real gunicorn and a real Jupyter kernel."""

import asyncio
import re
import subprocess
import sys
from contextlib import contextmanager
from pathlib import Path

import pytest

import zyre
from tests.support.nodes import expect, until
from tests.support.patience import PATIENCE

pytestmark = pytest.mark.slow

MANUAL = Path(__file__).resolve().parents[2] / "docs/reference/ends.md"
DEV = "is in the extra dev, which make lab installs"


@contextmanager
def gunicorn(folder, port, *options):
    for text, name in re.findall(r"```text\n(# (\S+\.py).*?)```", MANUAL.read_text("utf-8"), re.DOTALL):
        (folder / name).write_text(text.replace("zyre.Node(", f"zyre.Node(port={port}, interface='lo', "))
    command = [sys.executable, "-m", "gunicorn", "--workers", "3", "--bind", "unix:socket", *options, "app:application"]
    with subprocess.Popen(command, cwd=folder, env={"HOME": str(folder)}) as server:
        try:
            yield
        finally:
            server.terminate()


@pytest.mark.parametrize("options", [(), ("--preload",)])
def test_each_worker_of_gunicorn_is_a_node_of_its_own(port, tmp_path, options):
    pytest.importorskip("gunicorn", reason=f"gunicorn {DEV}")
    httpx = pytest.importorskip("httpx")
    with (
        zyre.Node(port=port, interface="lo", groups=["SHOP"]) as shop,
        gunicorn(tmp_path, port, *options),
        httpx.Client(transport=httpx.HTTPTransport(uds=str(tmp_path / "socket")), timeout=PATIENCE) as client,
    ):
        until(lambda: len(shop.peers) == 3)
        for worker in shop.peers:  # its confirmation shows that it knows the shop, too
            assert shop.whisper(worker, "", mode="reliable").wait(PATIENCE) is zyre.Fate.DELIVERED
        for number in range(4):
            sender = client.get(f"http://shop/{number}").text
            assert expect(shop, zyre.Shout, peer=sender).text == f"/{number}"


@pytest.fixture
def run_cell(tmp_path, monkeypatch):
    """Runs a cell in a kernel, and returns all that it shows."""
    pytest.importorskip("ipykernel", reason=f"ipykernel {DEV}")
    from jupyter_client.manager import KernelManager

    for variable in ("IPYTHONDIR", "JUPYTER_RUNTIME_DIR", "JUPYTER_DATA_DIR"):
        monkeypatch.setenv(variable, str(tmp_path))
    manager = KernelManager()
    manager.start_kernel()
    client = manager.client(context=manager.context)
    client.start_channels()
    client.wait_for_ready(PATIENCE)

    def run(code):
        shown = []
        client.execute_interactive(code, timeout=PATIENCE, output_hook=shown.append)
        parts = [message["content"] for message in shown]
        return "".join(part.get("text", "") + "\n".join(part.get("traceback", ())) for part in parts)

    yield run
    client.stop_channels()
    manager.shutdown_kernel(now=True)
    asyncio.get_event_loop().close()  # the client has opened it
    asyncio.set_event_loop(None)


def cell(port, more=""):
    return f"import zyre\nnode = zyre.Node('notebook', port={port}, interface='lo'{more})\nnode.start()\n"


def test_a_cell_reads_the_state_and_can_run_again(run_cell, port):
    with zyre.Node(port=port, interface="lo") as other:
        other.state("HOME")["target"] = 23
        for _ in range(3):
            shown = run_cell(cell(port) + "print(node.state('HOME').setdefault('target', 18), node.uuid)")
            assert shown.split()[-2] == "23", shown
            until(lambda: [peer.uuid for peer in other.peers] == shown.split()[-1:])  # noqa: B023
        assert other.state("HOME")["target"] == 23


@pytest.mark.parametrize("has_store", [False, True])
def test_a_cell_names_the_node_that_its_output_keeps(run_cell, port, tmp_path, has_store):
    code = cell(port, f", store={str(tmp_path / 'db')!r}" * has_store) + "node"
    with zyre.Node(port=port, interface="lo") as other:
        assert run_cell(code) == ""
        earlier = other.wait_for("notebook", timeout=PATIENCE)
        (remedy,) = set(re.findall(r"zyre.stop_node\('\w+'\)", run_cell(code)))
        assert run_cell(remedy) == ""
        expect(other, zyre.Exit, peer=earlier.uuid)
