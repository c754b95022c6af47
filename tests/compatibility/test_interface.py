"""The comparison in interface.py names each kind of loss. test_released_manual.py relies on it."""

import copy

import pytest

from tests.compatibility.interface import describe, losses
from tests.support.releases import ROOT

pytestmark = pytest.mark.full


@pytest.fixture(scope="module")
def then():
    return describe(ROOT)


def changed(description, *path, value=None):
    """A copy in which one thing is gone, or another one."""
    found = other = copy.deepcopy(description)
    for name in path[:-1]:
        found = found[name]
    if value is None:
        del found[path[-1]]
    else:
        assert found.get(path[-1]) != value
        found[path[-1]] = value
    return other


NODE = ("python", "zyre", "Node")
WHISPER = "(peer, *frames, codec=None, mode=None, ttl=None, at=None, **unknown)"


@pytest.mark.parametrize(
    ("path", "value", "complaint"),
    [
        (("python", "zyre.streams"), None, "the module zyre.streams is gone"),
        (NODE, None, "zyre.Node is gone"),
        ((*NODE, "has", "whisper"), None, "zyre.Node.whisper is gone"),
        ((*NODE, "has", "uuid"), "()", "zyre.Node.uuid was value, and is ()"),
        ((*NODE, "has", "whisper"), "async " + WHISPER, "zyre.Node.whisper: its result was not awaited"),
        ((*NODE, "has", "whisper"), "(peer, *frames, codec=None, mode=None, at=None)", "ttl is gone"),
        ((*NODE, "has", "whisper"), "(mode, peer, *frames, codec=None, ttl=None)", "peer has another position"),
        ((*NODE, "has", "whisper"), WHISPER.replace("mode=None", "mode='durable'"), "mode was None if not given"),
        ((*NODE, "has", "whisper"), WHISPER.replace("ttl", "size, ttl"), "size is new, and required"),
        (("python", "zyre", "Fate", "members", "LOST"), None, "zyre.Fate.LOST is gone"),
        (("python", "zyre", "PeerGone", "bases"), ["ZyreError"], "zyre.PeerGone is no CallError any more"),
        (("python", "zyre.config", "DISCOVERY_PORT"), {"constant": 1}, "zyre.config.DISCOVERY_PORT was 5670, and is 1"),
        (("python", "zyre.sim"), [], "zyre.sim.World is gone"),
        (("python", "(returned)", "Lock", "has", "acquire"), None, "(returned).Lock.acquire is gone"),
        (("commands", "commands", "peers"), None, "'zyre peers' is gone"),
        (("commands", "commands", "replay", "parameters", "--peer"), None, "'zyre replay --peer' is gone"),
        (("commands", "commands", "replay", "parameters", "file"), None, "'zyre replay' takes fewer arguments"),
        (("commands", "commands", "peers", "parameters", "--json", "values"), 1, "takes another number of values"),
    ],
    ids=lambda value: "/".join(value) if isinstance(value, tuple) else "",
)  # fmt: skip
def test_a_loss_is_named(then, path, value, complaint):
    assert any(complaint in loss for loss in losses(then, changed(then, *path, value=value)))


@pytest.mark.parametrize(
    ("words", "field", "value", "complaint"),
    [
        ("collect --last", "default", 30.0, "was 60.0 if not given, and is 30.0"),
        ("collect --last", "default", None, "was 60.0 if not given, and is None"),
        ("listen --count", "default", 1, "was None if not given, and is 1"),
        ("share --keep-deleted", "default", True, "was None if not given, and is True"),
        ("bridge --keys", "default", "~/.keys", "was '~/.zyre-bridges' if not given, and is '~/.keys'"),
        ("bridge --listen", "alone", 5000, "was 5668 without a value, and is 5000"),
        ("dask --cores", "stated", "all", "had the default 'all but one' in its help, and has 'all'"),
    ],
)
def test_another_default_of_an_option_is_named(then, words, field, value, complaint):
    command, option = words.split()
    other = changed(then, "commands", "commands", command, "parameters", option, field, value=value)
    assert losses(then, other) == [f"'zyre {words}' {complaint}"]


def test_additions_are_no_losses(then):
    more = changed(then, *NODE, "has", "whisper", value=WHISPER.replace("at=None", "at=None, size=1"))
    more["python"]["zyre"]["Node"]["has"]["sing"] = "()"
    more["python"]["zyre"]["Choir"] = {"has": {"sing": "()"}}
    more["commands"]["commands"]["sing"] = {"parameters": {}}
    assert losses(then, more) == []
