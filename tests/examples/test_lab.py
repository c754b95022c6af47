"""The programs of the lab run as separate processes."""

import os
import subprocess
import sys
from contextlib import ExitStack, contextmanager
from uuid import uuid4

import pytest

import zyre
from tests.support.nodes import until
from tests.support.patience import PATIENCE
from tests.support.releases import ROOT

pytestmark = [pytest.mark.slow, pytest.mark.lan]


def test_a_controller_uses_two_supplies_and_a_late_dashboard_shows_the_result(tmp_path):
    cluster = uuid4().hex
    variables = os.environ | {"ZYRE_INTERFACE": "lo", "ZYRE_CLUSTER": cluster}

    @contextmanager
    def started(name, *arguments):
        command = [sys.executable, "-u", ROOT / f"examples/lab/{name}.py", *arguments]
        with subprocess.Popen(command, env=variables, cwd=tmp_path, stdout=subprocess.PIPE, text=True) as process:
            try:
                yield process
            finally:
                process.kill()

    with zyre.Node(interface="lo", cluster=cluster) as observer, ExitStack() as stack:
        for name in ("psu1", "psu2"):
            stack.enter_context(started("supply", name))
        until(lambda: sum("X-FUNCTIONS" in peer.headers for peer in observer.peers) == 2)
        controller = stack.enter_context(started("controller", "S1", "set"))
        assert controller.communicate(timeout=PATIENCE)[0] == "refused: 9.0 5.0\nramp 4.3\nramp 5.3\n"
        assert (controller.returncode, observer.call("psu1", "volts")) == (0, 0)
        dashboard = stack.enter_context(started("dashboard"))
        history = next(line for _, line in zip(range(500), dashboard.stdout, strict=False) if "history" in line)
        assert "history Result(serial='S1', volts=[5.3, 0.0], passed=True" in history
