"""A cluster with a host and a laptop, and boards that join it."""

import os
import textwrap
from contextlib import ExitStack
from pathlib import Path

import pytest

import zyre
from tests.devices.boards import compile_module, start_board
from tests.support.nodes import maker
from tests.support.patience import PATIENCE


@pytest.fixture(scope="session")
def library(tmp_path_factory):
    if built := os.environ.get("ZYRE_TEST_BOARD_LIBRARY"):  # by `make release`
        return Path(built)
    return compile_module(tmp_path_factory.mktemp("lib"))


@pytest.fixture(autouse=True)
def own_device_store(tmp_path, monkeypatch):
    """Keeps ``zyre devices`` from finding the states of an earlier test."""
    monkeypatch.setenv("ZYRE_DEVICE_STORE", str(tmp_path / "devices"))


@pytest.fixture
def running():
    """Enters a context until the end of the test."""
    with ExitStack() as stack:
        yield stack.enter_context


@pytest.fixture
def node(running, port):
    """Starts a node of the test's cluster."""
    return running(maker(port=port, interface="lo"))


@pytest.fixture
def laptop(node):
    return node("laptop", groups=["HOME"])


@pytest.fixture
def new_host(running, node, laptop):
    """Starts a host that knows the laptop. It is open, so that its devices need no key."""

    def start(name="hall", groups=None):
        hall = node(name, open=True)
        hall.wait_for("laptop", timeout=PATIENCE)
        laptop.wait_for(name, timeout=PATIENCE)
        return running(zyre.devices.serve(hall, groups))

    return start


@pytest.fixture
def host(new_host):
    return new_host()


@pytest.fixture
def board(running, library, port):
    """Starts a program that has ``bulb``, a Device in the group HOME."""

    def start(program, heap=None, **arguments):
        heap = heap or ("35K" if "asyncio" in program else "32K")  # the manual asks for 5 kB more with asyncio
        arguments = {"name": "bulb", "groups": ["HOME"], "port": port} | arguments
        modules = "asyncio, sys, zyre" if "asyncio" in program else "sys, zyre"
        beginning = f"import {modules}\nbulb = zyre.Device(**{arguments!r})\n"
        return running(start_board(library, beginning + textwrap.dedent(program), heap))

    return start
