"""A small farm of real processes, each of which is killed: workers, a batch program, and a web server with a keeper."""

import json
import os
import signal
import socket
import subprocess
import sys
from contextlib import suppress
from urllib.request import ProxyHandler, build_opener

import pytest

from tests.support.nodes import until, unused_port
from tests.support.patience import patience

pytestmark = [pytest.mark.slow, pytest.mark.skipif(os.name == "nt", reason="needs process groups")]

TILES = 1000

FILES = {
    "stubs.py": """
import os
from dataclasses import dataclass
import numpy as np

NETWORK = {"port": int(os.environ["FARM_PORT"]), "interface": "lo"}

@dataclass
class Image:
    pixels: np.ndarray
    exposure: float = 3.0

def shade(tile: int) -> int: ...
def expose(image: Image) -> Image: ...
""",
    "worker.py": """
import time, zyre
from stubs import NETWORK, Image

def note(text):
    with open("begun.txt", "a") as file:
        print(text, file=file)

with zyre.Node(**NETWORK) as node:
    @node.function(at_once=2)
    def shade(tile: int) -> int:
        note(tile)
        time.sleep(0.01)
        return 3 * tile

    @node.function(at_once=2)
    def expose(image: Image) -> Image:
        note("image")
        time.sleep(1)
        return Image(image.pixels * image.exposure)

    node.run()
""",
    "batch.py": f"""
import numpy as np, zyre
from stubs import NETWORK, Image, expose, shade

with zyre.Node(store="batch.db", **NETWORK) as node:
    assert list(node.jobs(shade, id="tiles").map(range({TILES}))) == [3 * tile for tile in range({TILES})]
    image = node.jobs(expose, id="poster").put(Image(np.ones(6_250_000))).result()
    assert (image.pixels.nbytes, image.pixels.mean()) == (50_000_000, 3.0)
""",
    "keeper.py": """
import zyre
from stubs import NETWORK, shade

with zyre.Node("keeper", store="keeper.db", **NETWORK) as node:
    node.jobs(shade, every=0.5, id="heartbeat").put(-1)
    node.run()
""",
    "site_app.py": """
from contextlib import asynccontextmanager
import fastapi, zyre
from stubs import NETWORK, shade

@asynccontextmanager
async def lifespan(app):
    async with zyre.AsyncNode(**NETWORK) as node:
        yield {"jobs": node.jobs(shade, peer="keeper", timeout=60)}

app = fastapi.FastAPI(lifespan=lifespan)

@app.get("/order/{tile}")
async def order(tile: int, request: fastapi.Request):
    return (await request.state.jobs.put_async(tile)).id

@app.get("/fetch/{id}")
async def fetch(id: str, request: fastapi.Request):
    return await request.state.jobs.ticket(id)
""",
}


class Farm:
    def __init__(self, folder):
        self._folder, self._processes = folder, []
        self._environment = {**os.environ, "FARM_PORT": str(unused_port())}
        for name, text in {**FILES, "begun.txt": ""}.items():
            (folder / name).write_text(text)

    def start(self, *arguments, **options):
        command = [sys.executable, *arguments]
        process = subprocess.Popen(command, cwd=self._folder, env=self._environment, start_new_session=True, **options)
        self._processes.append(process)
        return process

    def kill(self, process):
        if process.returncode is None:
            with suppress(ProcessLookupError):
                os.killpg(process.pid, signal.SIGKILL)
            process.wait()

    def restart(self, process):
        self.kill(process)
        return self.start(*process.args[1:])

    def begun(self):
        return (self._folder / "begun.txt").read_text().split()

    def close(self):
        for process in self._processes:
            self.kill(process)


@pytest.fixture
def farm(tmp_path):
    farm = Farm(tmp_path)
    yield farm
    farm.close()


def test_a_batch_gets_each_result_although_it_and_its_workers_are_killed(farm):
    worker, _, batch = farm.start("worker.py"), farm.start("worker.py"), farm.start("batch.py")
    until(lambda: len(farm.begun()) > 200)
    worker = farm.restart(worker)
    until(lambda: len(farm.begun()) > 500, timeout=patience(60))
    batch = farm.restart(batch)
    until(lambda: "image" in farm.begun(), timeout=patience(90))
    assert farm.restart(batch).wait(patience(90)) == 0
    assert farm.begun().count("image") == 1
    assert len(farm.begun()) < TILES + 20


def test_web_servers_share_a_queue_although_they_and_its_keeper_are_killed(farm):
    pytest.importorskip("fastapi")
    pytest.importorskip("uvicorn")
    with socket.create_server(("127.0.0.1", 0)) as listener:

        def serve():
            command = "-m", "uvicorn", "site_app:app", "--workers", "2", "--fd", str(listener.fileno())
            return farm.start(*command, "--log-level", "warning", pass_fds=[listener.fileno()])

        def get(path):
            url = f"http://127.0.0.1:{listener.getsockname()[1]}{path}"
            with build_opener(ProxyHandler({})).open(url, timeout=patience(60)) as response:
                return json.load(response)

        keeper, server = farm.start("keeper.py"), serve()
        ids = [get(f"/order/{tile}") for tile in range(10)]
        keeper = farm.restart(keeper)
        ids += [get(f"/order/{tile}") for tile in range(10, 20)]
        farm.kill(server)
        farm.restart(keeper)
        serve()
        farm.start("worker.py")
        assert [get(f"/fetch/{id}") for id in ids] == [3 * tile for tile in range(20)]
    until(lambda: farm.begun().count("-1") >= 3)
    assert sorted(int(tile) for tile in farm.begun() if tile != "-1") == list(range(20))
