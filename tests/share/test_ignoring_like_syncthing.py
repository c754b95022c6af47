"""A ``.stignore`` keeps back at least what a real Syncthing does."""

import json
import os
import shutil
import subprocess
from contextlib import suppress
from itertools import count
from urllib.error import HTTPError, URLError
from urllib.request import ProxyHandler, Request, build_opener

import pytest

from tests.share.generated_ignore_files import FILES, OF_SYNCTHING, folder_with, ignore_file, sent_by_zyre
from tests.support.nodes import until
from tests.support.patience import PATIENCE

pytestmark = [
    pytest.mark.full,
    pytest.mark.veth,  # Syncthing may run only in a private network
    pytest.mark.only_on_linux("has other rules for names"),
    pytest.mark.skipif(not shutil.which("syncthing"), reason="needs Syncthing 2"),
]

OWN_FILES = (".stversions/b~20240301-101500", "a/.syncthing.b.tmp", "~syncthing~b.tmp")
#: Syncthing contacts nobody, and listens only for the test.
CONFIGURATION = """<configuration version="37">
<gui enabled="true" tls="false"><address>127.0.0.1:{port}</address><apikey>test</apikey></gui>
<options>
  <listenAddress>tcp://127.0.0.1:0</listenAddress>
  <globalAnnounceEnabled>false</globalAnnounceEnabled> <localAnnounceEnabled>false</localAnnounceEnabled>
  <relaysEnabled>false</relaysEnabled> <natEnabled>false</natEnabled> <stunKeepaliveStartS>0</stunKeepaliveStartS>
  <autoUpgradeIntervalH>0</autoUpgradeIntervalH> <urAccepted>-1</urAccepted>
  <crashReportingEnabled>false</crashReportingEnabled> <startBrowser>false</startBrowser>
</options>
</configuration>"""


@pytest.fixture
def ask(tmp_path, port):
    """A function that sends a request to a running Syncthing."""
    (home := tmp_path / "home").mkdir()
    (home / "config.xml").write_text(CONFIGURATION.format(port=port))
    opener = build_opener(ProxyHandler({}))

    def ask(method, path, body=None):
        data = None if body is None else json.dumps(body).encode()
        request = Request(f"http://127.0.0.1:{port}/rest/{path}", data, {"X-API-Key": "test"}, method=method)
        with opener.open(request, timeout=PATIENCE) as reply:
            return json.loads(reply.read() or "null")

    def is_ready():
        with suppress(URLError):
            return ask("GET", "system/ping")

    command = ["syncthing", "serve", f"--home={home}", "--no-browser", "--no-restart", "--no-upgrade"]
    environment = {"PATH": os.environ["PATH"], "HOME": str(home), "STMONITORED": "1"}  # no second process
    with subprocess.Popen(command, env=environment, stdout=subprocess.DEVNULL) as process:
        try:
            until(is_ready)
            yield ask
        finally:
            process.kill()


@pytest.fixture
def compare(tmp_path, ask):
    """A function that writes a ``.stignore``, and returns what zyre and Syncthing would send. None means a pause."""
    root = folder_with(tmp_path / "papers", FILES + OWN_FILES)
    (root / "more").write_text("!b.key\n*.key\nprivate\n")
    numbers = count()

    def compare(text):
        (root / ".stignore").write_bytes(text.encode())
        name = f"folder{next(numbers)}"
        # A folder of this type lists all files that its scan has found, as local changes.
        ask("POST", "config/folders", {"id": name, "path": str(root), "type": "receiveonly", "fsWatcherEnabled": False})
        try:
            ask("POST", f"db/scan?folder={name}")
            found = ask("GET", f"db/localchanged?folder={name}")["files"]
            theirs = {entry["name"] for entry in found if entry["type"] == "FILE_INFO_TYPE_FILE"}
        except HTTPError as error:
            with error:
                if b"ignore" not in error.read():
                    raise
            theirs = None
        ours = sent_by_zyre(root)  # while Syncthing's marker exists
        ask("DELETE", f"config/folders/{name}")
        return ours, theirs

    return compare


@pytest.mark.parametrize("seeds", [range(n, n + 100) for n in range(0, 600, 100)], ids=str)
def test_generated_files(compare, seeds):
    same = 0
    for seed in seeds:
        text = ignore_file(seed, OF_SYNCTHING, ("", "", "", "!", "!", "(?i)", "(?d)", "(?i)!", "!(?i)"))
        ours, theirs = compare(text)
        assert (ours or set()) <= (theirs or set()), (seed, text)
        same += ours == theirs
    assert same > len(seeds) / 2


def test_usual_files_give_the_same_result(compare):
    for text in (
        "",
        "/Docs/private\n!/Docs\n*\n",
        "*.{key,pem}\n(?i)PRIVATE\n!/Docs\n*\n",
        "Docs/private\n// a comment\n#c\n",
        "/Docs/**.key\nD**te\n",
        "/Docs/**/b\n/my caf?/b**b\n",
        "!/Docs/private\n*\n",
        "!*.key\n*\n",
        "!/Docs/\n*\n",
        "(?i)!ab.LOG\n*.log\n",
        "private/\n  b  \r\n",
        "#escape=|\nb|[1|]\n",
        "#include more\n*.log\n",
        "#escape=|\na\\b\n",
        "b\n#escape=|\n",
        "#include missing\n",
        "[a-z0-9]\n",
        "[a\n",
        "!\n",
    ):
        ours, theirs = compare(text)
        assert ours == theirs, text
