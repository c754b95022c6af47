"""Only ``LoopThread`` runs an event loop in the background, so all such parts stop and fork alike."""

import re

import pytest

from tests.house.checks import modules

RUNS_A_LOOP = re.compile(
    r"new_event_loop|EventLoop\(|run_forever|run_until_complete|asyncio\.Runner|run_server"
    r"|(asyncio|trio|anyio|uvicorn)\.run[(,)]|asyncio import .*\b(run|Runner)\b"
)
#: These run a loop in their caller's thread, and return when it has ended.
IN_THE_FOREGROUND = {
    "bridge.check",
    "cli.security_and_network.invite_and_enroll",
    "cli.security_and_network.pairing_dialogue",
    "cli.security_and_network.private_membership",
    "compute.process",
    "sim.event_loop",
    "support.system.server_loop",
}


@pytest.mark.slow
def test_no_other_module_runs_a_loop():
    found = {name for name, path in modules().items() if RUNS_A_LOOP.search(path.read_text("utf-8"))}
    assert found == {"support.system.loop_thread", *IN_THE_FOREGROUND}, "use LoopThread"


@pytest.mark.parametrize(
    "source", ["Thread(target=asyncio.run, args=[main()])", "loop.run_forever()", "from asyncio import run"]
)
def test_a_loop_is_reported(source):
    assert RUNS_A_LOOP.search(source)
