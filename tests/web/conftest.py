"""Nodes that serve pages on loopback, and a browser."""

import os

import pytest

import zyre
from tests.web import engines
from tests.web.browser import CHROMIUM
from tests.web.kept_browser import kept_browser

#: A name of this computer in the browser. Over plain HTTP it is no secure context, like the address of a real server.
PARTY = "party.test"


@pytest.fixture(autouse=True)
def home(tmp_path_factory, monkeypatch):
    """``zyre web`` keeps the data of sites in the home folder."""
    folder = tmp_path_factory.mktemp("home")
    for name in ("HOME", "USERPROFILE"):
        monkeypatch.setenv(name, str(folder))
    monkeypatch.setenv("SDL_AUDIODRIVER", "disk")  # the music of tests stays silent
    monkeypatch.setenv("SDL_DISKAUDIOFILE", os.devnull)
    return folder


@pytest.fixture
def node(port):
    with zyre.Node("teacher", interface="lo", port=port, groups=["CLASS"]) as node:
        yield node


@pytest.fixture
def browser(request):
    """Chromium, or the engine that `engines.in_engines` or the variable ZYRE_TEST_BROWSER names."""
    name = getattr(request, "param", os.environ.get("ZYRE_TEST_BROWSER", "chromium"))
    with kept_browser(request.node, *chromium_options()) if name == "chromium" else engines.start(name) as browser:
        yield browser


def chromium_options():
    """Skips the test without Chromium."""
    if CHROMIUM is None and not os.environ.get("CI"):
        pytest.skip("Chromium is not installed")
    return f"--host-resolver-rules=MAP {PARTY} 127.0.0.1", "--mute-audio"
