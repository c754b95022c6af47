"""Defaults that click does not know, because a command finds them itself. They are checked by their effects.

test_released_manual.py compares click's defaults, and the words in which the help states the others.
"""

import json
import re
import socket
import threading
from pathlib import Path

import pytest

import zyre
from tests.cli.command import Command
from tests.compatibility.interface import command_line, describe_command
from tests.compatibility.test_samples import run
from tests.pages.host import Guest, Host
from tests.support.nodes import SOON, expect, until
from tests.support.patience import PATIENCE
from zyre.cli.common.errors_and_exit_codes import NoResult
from zyre.cli.security_and_network import pair
from zyre.services.runtime import runtime_of
from zyre.sockets import Socket
from zyre.web.pages.questions import answers_name, new_question

pytestmark = [pytest.mark.full, pytest.mark.lan]

#: The stated defaults that have a test here, as texts such as "--http: from 8080".
CHECKED = set()
#: The stated defaults that need further computers, programs or hardware. The tests of their features rely on them.
LEFT_TO_THEIR_FEATURES = {
    "--firewall: all that are installed",
    "--group: those that it names",
    "--host: found by broadcast",
    "--interface: all",
    "--limit: all",
    "--memory: divided equally",
    "--name: chosen on its machine",
    "--name: its host name",
    "--name: its host name; with --renew, its present name",
    "--tls-key: in the same file",
    "--uuid: any",
    "--wifi: that of this computer",
}


def checks(*defaults):
    CHECKED.update(defaults)
    return lambda test: test


def stated_defaults(command):
    for name, option in command["parameters"].items():
        if "stated" in option and not option.keys() & {"default", "alone"}:
            yield f"{name}: {option['stated']}"
    for inner in command.get("commands", {}).values():
        yield from stated_defaults(inner)


def test_no_default_in_the_help_is_forgotten():
    assert set(stated_defaults(describe_command(command_line()))) == CHECKED | LEFT_TO_THEIR_FEATURES


@pytest.fixture(autouse=True)
def at_home(home, monkeypatch):
    monkeypatch.chdir(home)
    monkeypatch.setenv("ZYRE_INTERFACE", "lo")


def result(*words):
    return json.loads(run(*words, "--json").splitlines()[-1])


@checks("--name: COMMAND@HOST", "--cluster: ZYRE_CLUSTER, else the unnamed cluster", "--scope: ZYRE_SCOPE, else any")
@checks("--interface: ZYRE_INTERFACE, else all", "--join: ZYRE_JOIN", "--membership: ZYRE_MEMBERSHIP")
def test_a_command_names_its_node_and_leaves_the_rest_to_the_environment(monkeypatch):
    """The next test and test_samples.py check that a node without these arguments reads the variables."""
    given, plain_start = [], zyre.Node.__init__

    def start(node, name, **arguments):
        given.append([name, *(arguments[key] for key in ("cluster", "scope", "interface", "join", "membership"))])
        plain_start(node, name, **arguments)

    monkeypatch.setattr(zyre.Node, "__init__", start)
    run("listen", "--for", 0.01)
    assert given == [[f"listen@{socket.gethostname()}", None, None, None, None, None]]


def test_the_environment_says_what_a_program_does_not(monkeypatch, port):
    with zyre.Node("one", cluster="robots", scope="host", port=port, config=SOON) as one:
        monkeypatch.setenv("ZYRE_CLUSTER", "robots")
        monkeypatch.setenv("ZYRE_SCOPE", "host")
        with zyre.Node("two", port=port, config=SOON) as two:
            expect(one, zyre.Enter, peer=two.uuid)
            monkeypatch.setenv("ZYRE_JOIN", two.endpoint.removeprefix("tcp://"))
            with zyre.Node("three", port=0) as three:
                expect(two, zyre.Enter, peer=three.uuid)


@checks("--open: ZYRE_OPEN")
def test_a_command_is_open_only_if_the_environment_says_so(monkeypatch):
    are_open, plain_stop = [], zyre.Node.stop

    def stop(node, *arguments, **options):
        are_open.append(runtime_of(node).host.machine.trust.is_open)
        return plain_stop(node, *arguments, **options)

    monkeypatch.setattr(zyre.Node, "stop", stop)
    run("listen", "--for", 0.01)
    monkeypatch.setenv("ZYRE_OPEN", "1")
    run("listen", "--for", 0.01)
    assert (are_open[0], are_open[-1]) == (False, True)


@checks("--timeout: 600; with a code, 60")
@pytest.mark.parametrize(("words", "expected"), [((), 600), (("7-walnut-copper",), 60)])
def test_pairing_waits_longer_for_a_person_than_for_an_invitation(words, expected, monkeypatch):
    given = []

    def dialogue(party, output, port, seconds, *rest):
        given.append(seconds)
        raise NoResult("nobody is there")

    monkeypatch.setattr(pair, "Dialogue", dialogue)
    with pytest.raises(NoResult):
        pair.pair.main(list(words), standalone_mode=False)
    assert given == [expected]


@checks("--name: name of the directory", "--node: its host name", "--name: name of the file")
@checks("--groups: all; for a renewed member, the same as before")
def test_keys_have_their_names_and_groups_and_lie_in_their_folder(monkeypatch):
    def groups_after_signing(*options):
        run("keys", "sign", "shed.cert", *options)
        return zyre.load_certificate(".zyre/issued/shed.cert").metadata.get("groups", "*")

    monkeypatch.setattr(socket, "gethostname", lambda: "desk")
    run("keys", "authority", "--membership", "lab")
    assert 'name = "lab"' in Path("lab/authority").read_text("utf-8")
    assert zyre.load_certificate("lab/node.cert").metadata["name"] == "desk"
    run("keys", "authority")
    run("keys", "init", "shed.cert")
    assert groups_after_signing() == "*"
    assert groups_after_signing("--renew", "--groups", "lab-*") == groups_after_signing("--renew") == "lab-*"
    assert result("keys", "revoke", "shed")["keys"] == [zyre.load_certificate("shed.cert").public_key]


@checks("--http: from 8080", "--store: one in ~/.zyre-pages", "--out: in ~/Zyre/Results")
def test_a_site_has_its_port_and_its_folders(home, port):
    Path("quiz.html").write_text("<title>Quiz</title>")
    with Host("quiz.html", port=port) as quiz, Host("vote", "Where?", "Lake", "Hill", port=port) as vote:
        assert (quiz.http, vote.http) == (8080, 8081)
        assert list(home.glob(".zyre-pages/quiz-*/zyre-data"))
        with Guest(vote.url) as mia:
            assert mia.write({mia.uuid: "Lake"}, answers_name(new_question("Where?", ["Lake", "Hill"]))) == {}
        vote.stop()
        assert Path(vote.record("saved")["path"]).parent == home / "Zyre/Results"


@checks("--tcp-port: 5667, or a free one", "--group: all")
def test_a_host_of_devices_has_its_port_and_admits_all_groups():
    with Command("devices", "--json") as host:
        serving = json.loads(host.wait_for("tcp_port"))
    assert (serving["tcp_port"], serving["groups"]) == (5667, [])


@checks("--group: all groups")
def test_recordings_have_all_groups_and_the_date_in_their_names(home):
    with zyre.Node("sensor", groups=["ANY"]) as sensor, Command("record", "all.jsonl", "--count", 1) as recorder:
        expect(sensor, zyre.Join, group="ANY")
        sensor.shout("ANY", "21 degrees")
        assert recorder.end()[0] == 0
        collected = result("collect", "--next", 0, "--timeout", PATIENCE)
    assert "21 degrees" in (home / "all.jsonl").read_text("utf-8")
    assert re.fullmatch(r"zyre-\d{4}-\d\d-\d\d-\d{6}\.jsonl", Path(collected["file"]).name)


@checks("--name: name of this host", "--interface: ZYRE_INTERFACE")
def test_a_device_of_localsend_has_the_name_of_its_host():
    pytest.importorskip("cryptography", reason="the extra security is not installed")
    with Command("localsend", "receive", "--yes"):

        def names():
            with Command("localsend", "list", "--name", "other", "--timeout", 0.5, "--json") as listing:
                listing.end()
            return [json.loads(line)["alias"] for line in listing.lines]

        until(lambda: names() == [socket.gethostname()], "the device")


@checks("--seed: the seed in the file")
def test_a_simulation_has_the_seed_of_its_file():
    Path("two.toml").write_text('seed = 7\nrun_for = 2\nnodes = [{name = "pc", count = 2}]')
    assert result("sim", "two.toml")["trace"] == result("sim", "two.toml", "--seed", 7)["trace"]


@checks("--reply: the request itself")
def test_a_socket_replies_with_the_request(port):
    endpoint = f"tcp://127.0.0.1:{port}"
    with Command("sockets", "rep", "--bind", endpoint), Socket("req", connect=endpoint, linger=0) as client:
        client.send("echo")
        assert list(client.recv(timeout=PATIENCE)) == [b"echo"]


@checks("--timeout: 5")
def test_a_call_waits_as_long_as_a_request():
    with zyre.Node("ben") as ben:
        answered = threading.Event()
        ben.function(name="wait")(lambda: answered.wait(3 * PATIENCE))
        with Command("call", "wait") as call:
            call.process.wait(2 * PATIENCE)
            _, error = call.end()
        answered.set()
    assert "within 5 s" in error


@checks("--cores: all but one", "--threads: 1 for up to 8 cores")
def test_dask_leaves_one_core_free_and_gives_each_other_one_a_process(monkeypatch):
    machine = pytest.importorskip("zyre.compute.machine", reason="the extra compute is not installed")
    monkeypatch.setattr(machine, "usable_processors", lambda: 9)
    assert machine.divide(machine.cores_for_work()) == (8, 1)
