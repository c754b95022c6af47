"""The fields with which commands and HTTP routes answer, and their types. To write those of a release:

PYTHONPATH=CHECKOUT/src:CHECKOUT unshare -rn sh -c 'ip link set lo up; python answers.py FILE'

Each of the `SCENES` runs in an empty folder, and yields pairs of a question and its answer.
"""

import json
import os
import re
import shlex
import sys
import tempfile
from contextlib import chdir
from pathlib import Path
from urllib.parse import urljoin

import httpx
from click.testing import CliRunner

import zyre
import zyre.metrics
from tests.cli.command import Command
from tests.pages.host import Guest, Host
from tests.support.nodes import expect, until
from tests.support.patience import PATIENCE
from tests.web.http_client import LOCAL
from zyre.cli import cli


def fields(value, path=""):
    """Texts such as ``peer.groups[]: str``. A field with null has only its name."""
    if isinstance(value, dict):
        if value.get("type") == "progress":  # a quick transfer may show none
            return set()
        start = f"{path}({value['type']})" if "type" in value else path
        return {path}.union(*(fields(item, f"{start}.{key}") for key, item in value.items()))
    if isinstance(value, list):
        return {path}.union(*(fields(item, f"{path}[]") for item in value))
    kind = "number" if type(value) in (int, float) else type(value).__name__
    return {path} if value is None else {path, f"{path}: {kind}"}


def ask(line):
    result = CliRunner().invoke(cli, [*shlex.split(line), "--json"], catch_exceptions=False)
    return f"zyre {line}", {f"exit {result.exit_code}": list(map(json.loads, result.stdout.splitlines()))}


def printed(command, *kinds):
    """The next objects of these types."""
    return [json.loads(command.wait_for(f'"type": ?"{kind}"')) for kind in kinds]


def fetched(answer):
    kind = answer.headers.get("Content-Type", "").partition(";")[0]
    return {f"{answer.status_code} {kind}": answer.json() if kind == "application/json" else None}


def files_and_keys():
    Path("two.toml").write_text('run_for = 5\nnodes = [{name = "pc", count = 2}]\nask = ["mesh", "traffic"]')
    yield from map(ask, ["sim two.toml", "ports --firewall ufw", "npm", "keys secret cluster.secret"])
    yield from map(ask, ["keys init shed.cert --meta role=printer", "keys show shed.cert"])
    for line in ("authority --node first", "sign shed.cert", "revoke shed", "renew"):
        yield ask(f"keys {line} --membership lab")


def messages():
    with Command("listen", "CHAT", "--json") as listen:
        with zyre.Node("ben", headers={"role": "printer"}, groups=["CHAT"]) as ben:
            listener = expect(ben, zyre.Join).peer
            events = printed(listen, "enter", "join")
            ben.shout("CHAT", "text")
            ben.whisper(listener, b"\xff")
            ben.headers["role"] = "scanner"
            events += printed(listen, "shout", "whisper", "updated")
            yield from map(ask, ["peers", "shout CHAT hello", "whisper ben Hello", "top --once"])
            ben.leave("CHAT")
            events += printed(listen, "leave")
        yield "zyre listen", events + printed(listen, "exit")


def services():
    Path("plan.txt").write_text("plan")
    with zyre.Node("ben", groups=["SHOW"]) as ben, zyre.Gossip() as hub:
        ben.state("SHOW")["title"] = "Hamlet"
        ben.eventlog("SHOW").append("first")
        ticket = ben.jobs("RENDER").put("kitchen")
        ben.clock.now()
        hub.bind("tcp://127.0.0.1:5660")
        hub.publish("colour", "blue")
        yield from map(ask, ["state SHOW set scene 4", "state SHOW", "log SHOW", "jobs list RENDER", "clock"])
        yield ask("gossip --connect tcp://127.0.0.1:5660 --list")
        with Command("receive", "--into", "inbox", "--yes", "--name", "hall", "--count", 1, "--json") as receive:
            ben.wait_for("hall", timeout=PATIENCE)
            yield ask("send plan.txt hall")
            yield "zyre receive", {f"exit {receive.end()[0]}": list(map(json.loads, receive.lines))}
        ticket.cancel()  # no worker will come


def topics_and_functions():
    with zyre.Node("ben") as ben, ben.subscribe("climate/hall"):
        ben.function(name="add")(lambda a, b: a + b)
        ben.publish("climate/hall", 21.5, retain=True)
        yield from map(ask, ["topics --for 1", "call", "call add 1 2"])


def site():
    Path("class.html").write_text("<title>Class</title>")
    Path("shared").mkdir()
    with Host("class.html", "--files", "shared", port=5670) as host, Guest(host.url) as mia:
        yield "zyre web", host.serving
        yield "zyre.ws", mia.welcome
        for path in ("", "zyre.js", "page.js", "files.js", "zyre.css", "zyre.ws?check=reach"):
            yield f"GET /{path}", fetched(mia.http.get(mia.base + path))
        for path in ("zyre.d.ts", "page.d.ts"):  # their media type depends on the system
            yield f"GET /{path}", {mia.http.get(mia.base + path).status_code: None}
        yield "POST /zyre.qr", fetched(mia.http.post(f"{mia.base}zyre.qr", content=host.url))
        upload = urljoin(mia.base, f"{mia.welcome['upload']}a.txt?id={'1' * 32}")
        yield "PUT a file", fetched(mia.http.put(upload, content=b"text", headers={"Content-Range": "bytes 0-3/4"}))
        yield "GET the files", fetched(mia.file())
        yield "GET a part of a file", fetched(mia.file("a.txt", Range="bytes=1-2"))


def home_page():
    with Host("--only", "inbox,chat", port=5670) as host, Guest(host.url, "inbox") as mia:
        yield "zyre web", [host.serving, host.record("host")]
        yield "zyre.ws", mia.welcome
        for path in ("/", "/inbox", "/inbox/", "/inbox/zyre.js", "/inbox/dav/"):
            yield f"GET {path}", fetched(mia.http.get(urljoin(mia.base, path)))
        yield "POST /inbox/calls/TOKEN/account", fetched(mia.post("account"))


def directory_and_metrics():
    with (
        zyre.Node("ben", groups=["CHAT"]) as ben,
        Command("dir", "nodes", "--http", 8000),
        httpx.Client(**LOCAL) as http,
    ):
        until(Path("nodes", f"{ben.uuid}.json").exists)
        yield "GET /", fetched(http.get("http://127.0.0.1:8000/"))
        yield "GET /UUID.json", fetched(http.get(f"http://127.0.0.1:8000/{ben.uuid}.json"))
        zyre.metrics.serve(ben, port=8001)
        yield "GET /metrics", dict.fromkeys(re.findall("# TYPE (.*)", http.get("http://127.0.0.1:8001/metrics").text))


SCENES = [files_and_keys, messages, services, topics_and_functions, site, home_page, directory_and_metrics]


def observe(scene):
    """Maps each question of a scene to the fields of its answer."""
    with tempfile.TemporaryDirectory() as folder, chdir(folder):
        return {question: fields(answer) for question, answer in scene()}


def lasting_fields(scene):
    """Leaves out the fields that only some runs have, and the names that longer fields repeat."""
    runs = [observe(scene) for _ in range(2)]
    for question in runs[0]:
        found = set.intersection(*(run[question] for run in runs))
        yield (
            question,
            sorted(one for one in found if not any(re.match(re.escape(one) + r"[:.(\[]", other) for other in found)),
        )


if __name__ == "__main__":
    with tempfile.TemporaryDirectory() as home:
        os.environ.update(HOME=home, ZYRE_INTERFACE="lo")
        described = {scene.__name__: dict(lasting_fields(scene)) for scene in SCENES}
    Path(sys.argv[1]).write_text(json.dumps(described, indent=1) + "\n")
