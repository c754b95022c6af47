"""Every command shows the awkward texts of a peer, and none lets them control the terminal or forge a line."""

import json
import logging
import os
import pkgutil
import re
from importlib import import_module
from types import SimpleNamespace
from urllib.parse import quote
from xml.etree import ElementTree

import httpx
import pytest

import zyre
import zyre.bridge
import zyre.logs
import zyre.sockets
from tests.bridge.mqtt.broker import Broker
from tests.bridge.nats.server import NatsServer
from tests.cli.awkward import ERROR, FILE, GROUP, HEADER, NAME, TEXT, Scene, all_commands, assert_harmless, shown
from tests.devices.raw import RawDevice
from tests.pages.host import Guest
from tests.peers.harness import unused_port
from tests.support.nodes import until
from tests.support.patience import PATIENCE
from tests.web.http_client import LOCAL, unlock
from zyre.bridge.mqtt import MqttBridge
from zyre.bridge.nats import NatsBridge
from zyre.cli import READY_PAGES
from zyre.devices.keys import open_keyring
from zyre.files.trash.trash_bin import TrashBin

#: The commands without a case, by reason.
EXCEPTIONS = {
    "meets no peer": ("npm", "ports", "keys authority", "keys init", "keys renew", "keys secret"),
    "meets only the nodes that it has started": ("demo",),
    "prints only its own arguments and numbers": ("sockets pub", "sockets push", "jobs cancel"),
    "names of members cannot have such characters": (
        *("invite", "enroll", "pair list", "pair remove"),
        *(f"private {verb}" for verb in ("invite", "join", "list", "remove", "off", "on")),
    ),
}
CASES = []
BUTTON = rb'"command_topic": ("[^"]+")'
LINK = r'http://127\.0\.0\.1:\d+/#[^\s"]+(?=[\s"])'


def case(*commands, is_full=False):
    """Add a function that runs the commands. Only the full tests also run it with a pipe, and with ``--json``."""

    def add(play):
        for mode in ("terminal", "pipe", "json"):
            mark = pytest.mark.full if is_full or mode != "terminal" else pytest.mark.slow
            CASES.append(pytest.param(play, commands, mode, marks=mark, id=f"{commands[0]}-{mode}"))
        return play

    return add


def repeat(start, *texts):
    """Run a command that looks for a fixed time, which can be too short on a busy machine, until it finds the peer."""
    for _ in range(5):
        if "forged" in (command := start().wait().stop()).output:
            break
    command.shows(*texts)


@case("listen", "ping", "on", "whisper", "shout")
def messages(scene):
    listen, ping = scene.join("listen", GROUP), scene.join("ping")
    script = 'printf %s "$ZYRE_NAME$ZYRE_CONTENT" > "$0"'
    on = scene.join("on", "whisper", "--from", "nam*", "--count", 1, "--", "sh", "-c", script, scene.folder / "told")
    for command in ("listen", "on"):
        scene.peer.whisper(scene.meet(command), f"{TEXT}\0")
    listen.shows(NAME, GROUP, HEADER, TEXT)
    ping.shows(NAME)
    on.wait()
    assert (scene.folder / "told").read_bytes() == (NAME + TEXT).encode()
    scene.join("whisper", "--timeout", PATIENCE, NAME, "hello").shows(NAME)
    scene.join("shout", "--timeout", PATIENCE, GROUP, "hello").shows(GROUP)


@case("peers", "top", "clock", "doctor")
def tables(scene):
    scene.peer.clock.now()
    near = "--connect", scene.peer.endpoint
    top, clock = scene.join("top"), scene.join("clock", "--watch")
    top.shows(NAME, GROUP)
    clock.shows(NAME)
    repeat(lambda: scene.join("peers", *near), NAME, GROUP, HEADER, TEXT)
    scene.join("doctor", *near, NAME).shows(NAME)


@case("topics", "call")
def front_door(scene):
    def echo(fails: bool = False):
        if fails:
            raise ValueError(ERROR)
        return TEXT

    echo.__doc__ = TEXT
    scene.peer.function(echo, traceback=True)
    scene.peer.service(HEADER)(lambda request: TEXT)
    scene.join("topics").shows(NAME, GROUP)
    patience = "--timeout", PATIENCE
    scene.join("call", *patience).shows(NAME, TEXT, HEADER)
    scene.join("call", *patience, "echo").shows(TEXT)
    scene.join("call", *patience, "echo", "true").shows(NAME, ERROR)
    scene.join("call", *patience, HEADER).shows(TEXT)


@case("devices")
def devices(scene):
    host = SimpleNamespace(tcp_port=unused_port())
    command = scene.join("devices", "--group", "HOME", "--tcp-port", host.tcp_port)
    until(lambda: str(host.tcp_port) in command.output)
    with RawDevice(host) as device:
        device.send("hello", name=NAME, life="1", groups=["HOME", GROUP], port=scene.port)
        command.shows(NAME)


@case("state", "log", "logs")
def stores(scene):
    scene.peer.state(GROUP)[HEADER] = TEXT
    scene.peer.eventlog(GROUP).append(TEXT)
    logger = logging.Logger(HEADER)
    logger.addHandler(zyre.logs.Handler(scene.peer))
    logger.error("%s\udce9", TEXT, exc_info=ValueError(ERROR))
    scene.join("state", GROUP, "watch").shows(HEADER, TEXT)
    scene.join("log", GROUP, "--follow").shows(NAME, TEXT)
    scene.join("logs").shows(NAME, HEADER, TEXT, ERROR)


@case("jobs put", "jobs list", "jobs work")
def jobs(scene):
    store = "--store", scene.folder / "store"
    put = scene.join("jobs put", "G", TEXT, "--tries", 1, *store)
    scene.peer.jobs("G").get(timeout=PATIENCE).fail(ERROR)
    put.shows(NAME, TEXT, ERROR).wait()
    scene.join("jobs list", "G", *store).shows(NAME, TEXT, ERROR)
    ticket = scene.peer.jobs(GROUP).put(f"{TEXT}\0")
    script = 'printf %s "$ZYRE_JOB_FROM$ZYRE_JOB"; echo $ZYRE_JOB_FROM >&2'
    scene.join("jobs work", GROUP, "--", "sh", "-c", script).shows(NAME, TEXT)
    assert ticket.result(PATIENCE).text == f"{NAME}{TEXT}\ufffd"


@case("send", "receive", "share")
def files(scene):
    agree = ["--yes"] * (scene.mode == "json")
    receive = scene.join("receive", "--name", TEXT, "--into", scene.folder / "in", *agree, typed="y\n")
    scene.join("send", "--name", HEADER, "--timeout", PATIENCE, scene.file, TEXT).shows(TEXT)
    receive.shows(HEADER, FILE)
    scene.enter_context(scene.peer.files.share(scene.file.parent, "common"))
    (scene.folder / "copy").mkdir()
    scene.join("share", scene.folder / "copy", "common").shows(NAME, FILE)


@case("filemq publish", "filemq subscribe")
def filemq(scene):
    endpoint = f"tcp://127.0.0.1:{unused_port()}"
    os.mkfifo(scene.file.with_name(TEXT))  # is named, because it cannot be sent
    publish = scene.run("filemq publish", scene.file.parent, endpoint)
    scene.run("filemq subscribe", endpoint, scene.folder / "copy").shows(FILE)
    publish.shows(TEXT)


@case("localsend receive", "localsend send", "localsend list", "localsend share")
def localsend(scene):
    here = "--interface", "lo", "--plain"
    receive = scene.run("localsend receive", *here, "--name", NAME, "--into", scene.folder / "in", "--yes")
    scene.run("localsend send", *here, "--name", TEXT, "--timeout", PATIENCE, scene.file, "127.0.0.1").shows(NAME)
    receive.shows(TEXT, FILE)
    repeat(lambda: scene.run("localsend list", *here), NAME)
    share = scene.run("localsend share", "--interface", "lo", "--name", NAME, scene.file)
    assert "<i>" not in fetch(share.find(r"http://127\.0\.0\.1:\d+(?=\D)"), NAME, FILE)


def fetch(url, *texts, as_json=False):
    """Return a page as soon as it shows the texts."""
    with httpx.Client(base_url=url.partition("#")[0], **LOCAL) as client:
        if "#" in url:
            unlock(client, url)
        until(lambda: all(shown(text, as_json) in client.get(url).text for text in texts), f"{url} shows the texts")
        assert_harmless(page := client.get(url).text)
    return page


@case("metrics", "dir")
def servers(scene):
    fetch(scene.join("dir", scene.folder / "d", "--http", 0).find(r"http://[\d.]+:\d+(?=\D)"), NAME, as_json=True)
    url = scene.join("metrics", "--http", unused_port(), "--host", "127.0.0.1").find(r"http://\S+/metrics")
    until(lambda: shown(GROUP).replace("\\", "\\\\") in fetch(url), "the group is a label")


def collect(scene):
    repeat(lambda: scene.join("collect", scene.folder / "all.jsonl", "--connect", scene.peer.endpoint), NAME)


@case("record", "collect", "play", "replay")
def recordings(scene):
    scene.peer = scene.node(journal=scene.folder / "journal")
    path = scene.folder / FILE
    record = scene.join("record", path, "--name", HEADER, "--group", "G", "--count", 1)
    until(lambda: scene.peer.peers_in("G"), "the recorder has joined")
    scene.peer.shout("G", TEXT)
    record.shows(FILE).wait()
    assert_harmless(path.read_text())
    scene.join("play", path, "--group", "other").shows(FILE)
    collect(scene)
    scene.peer.stop()
    scene.run("replay", scene.folder / "journal").shows(HEADER)


@case("sim", is_full=True)
def simulation(scene):
    scene.node("other")
    collect(scene)
    sim = scene.run("sim", scene.folder / "all.jsonl", "--pictures", scene.folder, "--chart", 50).wait()
    if scene.mode != "json":
        sim.shows(NAME)
    ElementTree.parse(scene.folder / "sequence.svg")


@case("keys device", "keys revoke")
def keys_of_devices(scene):
    with pytest.MonkeyPatch.context() as patch:
        patch.setenv("ZYRE_SECRET", "a secret for awkward hosts")
        patch.setenv("ZYRE_DEVICE_STORE", str(scene.folder))
        with zyre.Node(NAME, port=(port := unused_port())) as host:
            open_keyring(host)
            options = "--port", port, "--timeout", PATIENCE
            scene.run("keys device", HEADER, "--group", GROUP, *options).wait()
            scene.run("keys revoke", HEADER, *options).shows(NAME, HEADER)


@case("gossip", "keys show", "keys sign", "conform")
def tools(scene):
    hub = scene.enter_context(zyre.Gossip("hub"))
    hub.publish(HEADER, TEXT)
    scene.run("gossip", "--connect", hub.bind("tcp://127.0.0.1:*")).shows(HEADER, TEXT)
    path = scene.folder / FILE
    zyre.save_certificate(zyre.new_certificate(name=NAME.partition("\r")[0]), path)
    scene.run("keys show", path).shows(FILE, NAME)
    scene.run("keys sign", path, "--membership", scene.folder).shows(FILE)
    scene.run("conform", NAME).shows(NAME)


@case("sockets req", "sockets rep", "sockets pull", "sockets sub", "sockets proxy", is_full=True)
def sockets(scene):
    if scene.mode == "pipe":
        pytest.skip("a pipe gets messages unchanged")
    first, second, third, fourth = (f"tcp://127.0.0.1:{unused_port()}" for _ in range(4))
    ends = "--front", "pull", "--front-bind", second, "--back", "push", "--back-bind", third
    commands = [
        scene.run("sockets rep", "--bind", first),
        scene.run("sockets req", "--connect", first, json.dumps(TEXT) if scene.mode == "json" else TEXT),
        scene.run("sockets proxy", *ends, "--show"),
        scene.run("sockets pull", "--connect", third),
        scene.run("sockets sub", "--connect", fourth),
    ]
    scene.enter_context(zyre.sockets.Socket("push", connect=second)).send(TEXT)
    publisher = scene.enter_context(zyre.sockets.Socket("xpub", bind=fourth))
    publisher.recv(PATIENCE)
    publisher.send(TEXT)
    for command in commands:
        command.shows(TEXT)


@case("dask", is_full=True)
def dask(scene):
    scene.join("dask", "--name", TEXT, "--scope", "host", "--cores", 1)
    scene.join("dask", "--no-scheduler", "--scope", "host", "--cores", 1).shows(TEXT)


def sees_peer(node):
    """Wait until the awkward peer has crossed a bridge with its texts unchanged."""
    until(lambda: NAME in [peer.name for peer in node.peers_in(GROUP)], "the peer has crossed")


@case("bridge")
def trunk(scene):
    port = unused_port()
    near = scene.join("bridge", "--listen", port, "--group", "*", "--keys", scene.folder / "near")
    code = near.find(r'((?<=code: )|(?<="code": "))[\w-]+(?=[\s"])')
    far = scene.node(TEXT, port=0)
    options = {"groups": ["*"], "port": port, "keys": scene.folder / "far", "code": code}
    scene.enter_context(zyre.bridge.trunk(far, "127.0.0.1", **options))
    near.shows(TEXT, GROUP)
    sees_peer(far)


def cross_broker(scene, kind, server, *options):
    """Start the command, and check that the peer reaches a second site. Returns the command."""
    command = scene.join(f"bridge {kind}", "--group", "*", *options, words=["bridge", server.url])
    far = scene.node("far", port=0)
    scene.enter_context({"mqtt": MqttBridge, "nats": NatsBridge}[kind](far, server.url, groups=["*"]))
    sees_peer(far)
    return command


@case("bridge nats")
def nats(scene):
    scene.callback((server := NatsServer(scene.folder)).stop)
    cross_broker(scene, "nats", server)


@case("bridge mqtt")
def mqtt(scene):
    scene.callback((server := Broker(scene.folder)).stop)
    scene.callback((device := server.listener("homeassistant/#")).close)
    scene.peer = scene.node(headers={HEADER: TEXT, "HOME-ASSISTANT-BUTTONS": "open"})

    @scene.peer.service("open")
    def fail(request):
        raise ValueError(ERROR)

    def buttons():
        return [found for _, payload in device.messages[:] for found in re.findall(BUTTON, payload)]

    command = cross_broker(scene, "mqtt", server, "--home-assistant")
    until(buttons, "the button is announced")
    device.publish(json.loads(buttons()[0]), "open")
    command.shows(NAME, ERROR)


@case("web folder")
def own_pages(scene):
    scene.file.with_name(TEXT.replace("\n", "")).touch()
    web = scene.join("web folder", "--http", 0, "--no-wifi", "--events", words=["web", scene.file.parent])
    assert "<i>" not in fetch(web.shows(NAME, GROUP, HEADER).find(LINK), TEXT)
    web.shows(FILE)  # a name with a line break is not served


@case("trash", is_full=True)
def trash(scene):
    with TrashBin(scene.file.parent).replacing(scene.file, NAME):
        pass
    scene.run("trash", scene.file.parent).shows(FILE, NAME)
    scene.run("trash", scene.file, "--restore").shows(FILE)


@case("web home")
def home_page(scene):
    door = "--door", 'cat "$HOME/complaint" >&2; exit 1'
    (scene.folder / "complaint").write_text(ERROR)
    pages = "--only", "vote,door,inbox", "--inbox", scene.folder / "inbox", *door
    web = scene.join("web home", "--http", 0, "--no-wifi", "--events", *pages).shows(NAME)
    with Guest(web.find(LINK), "vote", NAME) as guest:
        guest.call("ask", text=FILE, options=["yes", "no"])
    with Guest(web.find(LINK), "door", NAME) as guest:
        guest.post("enter", name=f"{NAME}\0")
    with Guest(web.find(LINK), "inbox", NAME) as guest:
        account = guest.call("account")
        guest.http.auth = account["user"], account["password"]
        guest.http.put(f"{guest.base}dav/{quote(FILE)}", content=b"content")
        for path in ("", quote(FILE)):
            answer = guest.http.request("PROPFIND", f"{guest.base}dav/{path}", headers={"Depth": "1"})
            if not (path and answer.is_client_error):
                ElementTree.fromstring(answer.content)
    web.shows(ERROR).stop().shows(FILE)


for page in READY_PAGES:

    @case(f"web {page}", is_full=True)
    def ready_page(scene, page=page):
        folder = [scene.file.parent] * (page in ("films", "review", "photos", "inbox"))
        web = scene.join(f"web {page}", *folder, "--http", 0, "--no-wifi", "--events")
        web.shows(NAME, GROUP, HEADER)


@pytest.mark.full
@pytest.mark.lan
@pytest.mark.parametrize(("play", "commands", "mode"), CASES)
def test_awkward_texts_stay_text(play, commands, mode, port, tmp_path, monkeypatch):
    monkeypatch.setenv("HOME", str(tmp_path))
    with Scene(mode, port, tmp_path) as scene:
        play(scene)
    assert scene.used >= set(commands)


def test_each_command_has_a_case_or_a_reason():
    modules = [module.name for module in pkgutil.iter_modules(import_module("zyre.cli.messages").__path__)]
    brokers = {name.removesuffix("_bridge") for name in modules if name.endswith("_bridge")} - {"broker"}
    tested = {command for one in CASES for command in one.values[1]}
    excepted = [command for commands in EXCEPTIONS.values() for command in commands]
    assert sorted([*tested, *excepted]) == sorted([*all_commands(), *(f"bridge {kind}" for kind in brokers)])
