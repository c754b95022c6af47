"""``zyre pair list`` and ``zyre pair remove`` also cover the keys of devices and bridges."""

import json
from contextlib import closing

import pytest

import zyre.bridge
from tests.cli.command import run
from tests.devices.keys.house import refusal
from tests.peers.harness import unused_port
from tests.support.nodes import until
from zyre.devices.keys import open_keyring

pytestmark = pytest.mark.slow


@pytest.fixture
def pair(home, tmp_path, monkeypatch):
    """``pair(*words)`` runs that command on the user's computer, and returns the type and name of each record."""
    pytest.importorskip("cryptography")
    monkeypatch.setenv("ZYRE_DEVICE_STORE", str(tmp_path / "devices"))
    monkeypatch.setenv("ZYRE_BRIDGES", str(tmp_path / "bridges"))

    def pair(*words):
        code, lines, error = run("pair", *words, "--json", "--interface", "lo")
        assert code == 0, error
        return [(record["type"], record["name"]) for record in map(json.loads, lines) if record["type"] != "computer"]

    return pair


def test_a_running_host_refuses_a_removed_device(pair, own):
    with closing(open_keyring(own("hall"), waits=False)) as keyring:
        key = keyring.issue("bulb", ["HOME"])
        assert pair("list") == [("device", "bulb")]
        assert pair("remove", "bulb") == [("removed", "bulb")]
        until(lambda: "revoked" in refusal(keyring, key))
        assert pair("list") == []


def test_a_running_bridge_disconnects_a_removed_one(pair, own, computer, tmp_path):
    here, there = own("home", groups=["lab"]), computer().node("office", groups=["lab"], port=unused_port())
    with zyre.bridge.trunk(here, groups=["lab"], port=0, keys=tmp_path / "bridges") as listening:
        options = {"port": listening.port, "keys": tmp_path / "office", "code": listening.code}
        with zyre.bridge.trunk(there, "127.0.0.1", groups=["lab"], **options) as calling:
            until(lambda: "office" in here.peers)
            ((kind, name),) = pair("list")
            assert (kind, name.partition("-")[0]) == ("bridge", "office")
            assert pair("remove", name) == [("removed", name)]
            until(lambda: "does not know this computer" in calling.problem)
            assert not any(site.is_up for site in listening.sites)
