"""Whatever a program could use in an earlier version is there, and can be called as it could then."""

import copy
import json
import signal
import subprocess
import sys
from pathlib import Path

import pytest
from tests.compatibility.interface import describe, losses
from tests.peers.harness import unused_port
from tests.support.nodes import PATIENCE, SOON, expect
from tests.support.releases import LAST, RELEASES

import zyre

#: The interfaces of the released commits. That of eb1b977c contains that of b47053c.
RELEASED = {
    commit: json.loads((Path(__file__).parent / f"interface-{commit}.json").read_text("utf-8"))
    for commit in RELEASES[1:]
}
THEN = RELEASED["eb1b977c"]
#: Defaults that 0.4 has had as they are today, so that no program can have them both ways.
SETTLED = {
    *(
        f"'zyre web {page} --guests' was 200 if not given, and is 250"
        for page in ["chat", "folder", "map", "photos", "vote"]
    ),
    # The command now finds that folder itself, which test_defaults.py checks.
    "'zyre keys revoke --membership' was '~/.zyre' if not given, and is None",
}

#: The public names of nodes at commit b47053c.
FIRST_NAMES = """
    ask connect contest diagnose endpoint fates fileno gossip_bind gossip_connect gossip_unpublish group groups
    headers join leader leave name off on peer_groups peers peers_by_other_secret peers_in public_key recv
    recv_nowait request run service set_access set_header set_secret shout shout_many shout_nowait start statistics
    stop stream uuid whisper whisper_many whisper_nowait
"""


@pytest.mark.parametrize("commit", RELEASED)
def test_nothing_of_the_public_interface_is_missing_or_changed(commit):
    found = losses(RELEASED[commit], describe(RELEASED[commit]["imported"]))
    assert [loss for loss in found if loss not in SETTLED] == []


@pytest.mark.parametrize("kind", [zyre.Node, zyre.AsyncNode])
def test_subclasses_may_use_names_that_later_versions_took(kind):
    later = {name for name in dir(kind) if name[0] != "_"} - {*FIRST_NAMES.split()}

    class Robot(kind):
        def __init__(self):
            for name in later:
                setattr(self, name, "own")
            super().__init__("robot")

    robot = Robot()
    assert {name: getattr(robot, name) for name in later} == dict.fromkeys(later, "own")


# -- the comparison can complain ---------------------------------------------------------------------------------------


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
WHISPER = "(peer, *frames, codec=None, mode=None, ttl=None, at=None)"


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
        (("python", "zyre.lowlevel"), [], "zyre.lowlevel.Driver is gone"),
        (("commands", "commands", "peers"), None, "'zyre peers' is gone"),
        (("commands", "commands", "replay", "parameters", "--peer"), None, "'zyre replay --peer' is gone"),
        (("commands", "commands", "replay", "parameters", "file"), None, "'zyre replay' takes fewer arguments"),
        (("commands", "commands", "peers", "parameters", "--json", "values"), 1, "takes another number of values"),
    ],
    ids=lambda value: "/".join(value) if isinstance(value, tuple) else "",
)  # fmt: skip
def test_a_loss_is_named(path, value, complaint):
    assert any(complaint in loss for loss in losses(THEN, changed(THEN, *path, value=value)))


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
def test_another_default_of_an_option_is_named(words, field, value, complaint):
    command, option = words.split()
    other = changed(RELEASED[LAST], "commands", "commands", command, "parameters", option, field, value=value)
    assert losses(RELEASED[LAST], other) == [f"'zyre {words}' {complaint}"]


def test_additions_are_no_losses():
    more = changed(THEN, *NODE, "has", "whisper", value=WHISPER.replace("at=None", "at=None, size=1"))
    more["python"]["zyre"]["Node"]["has"]["sing"] = "()"
    more["python"]["zyre"]["Choir"] = {"has": {"sing": "()"}}
    more["commands"]["commands"]["sing"] = {"parameters": {}}
    assert losses(THEN, more) == []


# -- exit codes --------------------------------------------------------------------------------------------------------


@pytest.mark.slow
@pytest.mark.parametrize(
    ("arguments", "code"),
    [
        (["ports"], 0),
        (["peers", "--interface", "lo", "--wait", "0.1", "--port", "PORT"], 1),
        (["peers", "--colour"], 2),
        (["replay", __file__], 3),
    ],
    ids=["done", "not done", "usage", "unfit"],
)
def test_exit_codes_mean_what_they_meant(arguments, code):
    words = [str(unused_port()) if word == "PORT" else word for word in arguments]
    done = subprocess.run(
        [sys.executable, "-m", "zyre", *words], capture_output=True, timeout=4 * PATIENCE, check=False
    )
    assert done.returncode == code, done.stderr


@pytest.mark.slow
@pytest.mark.parametrize(("number", "code"), [(signal.SIGINT, 130), (signal.SIGTERM, 143)])
def test_a_command_that_is_ended_says_so(number, code):
    command = [sys.executable, "-m", "zyre", "gossip", "--bind", "tcp://127.0.0.1:*"]
    with subprocess.Popen(command, stdout=-1, text=True) as running:
        try:
            assert running.stdout
            assert running.stdout.readline().startswith("hub at")
            running.send_signal(number)
            assert running.wait(PATIENCE) == code
        finally:
            running.kill()


# -- environment variables; test_samples.py has the others -------------------------------------------------------------


def test_the_environment_says_what_a_program_does_not(monkeypatch):
    port = unused_port()
    with zyre.Node("one", cluster="robots", scope="host", port=port, interface="lo", config=SOON) as one:
        monkeypatch.setenv("ZYRE_CLUSTER", "robots")
        monkeypatch.setenv("ZYRE_SCOPE", "host")
        monkeypatch.setenv("ZYRE_INTERFACE", "lo")
        monkeypatch.setenv("ZYRE_EXTENSIONS", "goodbye")
        with zyre.Node("two", port=port, config=SOON) as two:
            expect(one, zyre.Enter, peer=two.uuid)
            assert one.peers[two].extensions == {"goodbye"}
            monkeypatch.setenv("ZYRE_JOIN", two.endpoint.removeprefix("tcp://"))
            with zyre.Node("three", port=0) as three:
                expect(two, zyre.Enter, peer=three.uuid)


def test_the_environment_names_a_secret(monkeypatch):
    monkeypatch.setenv("ZYRE_SECRET", "4fjx-k2wq-ngt7-uzqa-l5ob-3d6m-ry2e-vhcp")
    with zyre.Node("one", port=0, interface="lo") as one:
        assert one.public_key
