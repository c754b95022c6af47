"""``zyre keys device`` and ``zyre keys revoke``."""

import json
from functools import partial

import pytest

from tests.cli.command import Command
from tests.devices.keys.house import SECRET, member, refusal
from tests.support.nodes import until
from tests.support.patience import PATIENCE
from tests.support.releases import LAST, released
from zyre.devices.keys.exchange import GROUP
from zyre.devices.states import HOST_HEADER
from zyre.engine.security.authority import Authority

pytestmark = pytest.mark.slow
BULB = "device", "bulb", "--group", "HOME"


def test_three_computers_make_revoke_and_replace_a_key(house):
    hall = house.keyring("hall")
    old = house.keys("laptop", *BULB)
    assert "zyre.Device('bulb'" in old.stderr
    assert not refusal(hall, old.stdout)
    revoked = house.keys("desk", "revoke", "bulb", "--json")
    assert (revoked.returncode, json.loads(revoked.stdout)["hosts"]) == (0, ["hall"])
    assert "revoked" in refusal(hall, old.stdout)
    assert not refusal(hall, json.loads(house.keys("tablet", *BULB, "--json").stdout)["key"])


@pytest.mark.full
def test_without_a_host_only_its_own_computer_can_revoke(house):
    key = house.keyring("hall").issue("bulb", ["HOME"])
    house.switch_off("hall")
    far = house.keys("laptop", "revoke", "bulb", wait=0.1)
    assert far.returncode == 1
    assert "reached no host" in far.stderr
    assert house.keys("hall", "revoke", "bulb", wait=0.1).returncode == 0
    assert "revoked" in refusal(house.keyring("hall"), key)


@pytest.mark.full
def test_a_misspelt_name_is_an_error(house):
    house.keyring("hall").issue("bulb", ["HOME"])
    misspelt = house.keys("laptop", "revoke", "Bulb")
    assert (misspelt.returncode, "spelling" in misspelt.stderr) == (2, True)


def test_without_a_secret_of_the_cluster_keys_belong_to_the_computer_that_made_them(house):
    hall = house.keyring("hall", secret="")
    hall._node.set_header(HOST_HEADER, "{}")
    keys = partial(house.keys, wait=1.5, ZYRE_OPEN="0")
    assert "no key for a device was made" in " ".join(keys("laptop", "revoke", "bulb", "--device").stderr.split())
    assert not (house.folder / "laptop").exists()
    assert "this key does not work at hall" in keys("laptop", *BULB).stderr
    key = hall.issue("pump", ["HOME"])
    assert keys("hall", "revoke", "pump", wait=PATIENCE).returncode == 0
    assert "revoked" in refusal(hall, key)


@pytest.mark.full
def test_the_authority_revokes_members_and_devices(house):
    house.use_device_secret(SECRET)
    hall = house.keyring("hall", **member(house, "hall"))
    member(house, "garage")
    home = house.folder / "authority"
    for path in member(house, "desk")["membership"].glob("node.*"):
        path.rename(home / path.name)
    bulb, garage = hall.issue("bulb", ["HOME"]), hall.issue("garage", ["HOME"])
    assert "--device" in house.keys("desk", "revoke", "garage", "bulb", ZYRE_MEMBERSHIP=home).stderr
    assert len(Authority(home).revoked.keys) == 1
    assert (bool(refusal(hall, bulb)), refusal(hall, garage)) == (True, "")
    assert house.keys("desk", "revoke", "garage", "--device", ZYRE_MEMBERSHIP=home).returncode == 0
    assert refusal(hall, garage)


def test_an_old_host_is_named_because_it_gets_no_revocation(house, monkeypatch):
    house.keyring("hall").issue("bulb", ["HOME"])
    with monkeypatch.context() as patch:
        for name, value in {"PYTHONPATH": released(LAST) / "src", "HOME": house.folder, "ZYRE_SECRET": SECRET}.items():
            patch.setenv(name, str(value))
        patch.setenv("ZYRE_DEVICE_STORE", str(house.folder / "attic"))
        house.enter_context(Command("devices", "--name", "attic", "--interface", "lo", "--port", house.port))
    until(lambda: house.nodes["hall"].peers.in_group(GROUP))
    revoked = house.keys("desk", "revoke", "bulb", "--json")
    assert (revoked.returncode, json.loads(revoked.stdout)["unconfirmed"]) == (1, ["attic"])
    assert "upgrade zyre there" in " ".join(revoked.stderr.split())
