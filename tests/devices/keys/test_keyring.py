"""Keys hold at every host of their cluster and at no other, until they are revoked."""

import errno
import hashlib
import shutil
import ssl
from contextlib import suppress

import pytest

import zyre
from tests.devices.keys.house import OTHER, SECRET, member, refusal
from tests.support.nodes import until
from tests.support.patience import PATIENCE
from zyre.devices.keys import KeyRefused, marks
from zyre.devices.keys.marks import subject_of
from zyre.devices.keys.names import devices_with_keys


def shown_pin(keyring, name):
    """Shake hands in memory, and return the pin of the host's certificate."""
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
    context.check_hostname, context.verify_mode = False, ssl.CERT_NONE
    up, down = ssl.MemoryBIO(), ssl.MemoryBIO()
    client = context.wrap_bio(down, up, server_hostname=name)
    for side in (client, keyring.tls.wrap_bio(up, down, server_side=True)) * 4:
        with suppress(ssl.SSLWantReadError):
            side.do_handshake()
    return hashlib.sha256(client.getpeercert(True)).hexdigest()[:32]


def test_a_key_holds_only_in_its_cluster(house):
    key = house.keyring("hall").issue("bulb", ["HOME", "Küche"])
    pin, ticket = key.split(".")
    attic = house.keyring("attic")
    assert attic.check(ticket)[:2] == ("bulb", {"HOME", "Küche"})
    assert shown_pin(attic, pin) == shown_pin(attic, None) == pin
    for other in (house.keyring("neighbour", secret=OTHER), house.keyring("lab", secret=SECRET, cluster="lab")):
        assert "another cluster" in refusal(other, key)
        assert shown_pin(other, pin) != pin


def test_no_changed_ticket_holds(house):
    hall = house.keyring("hall")
    ticket = hall.issue("bulb", ["HOME"]).split(".")[1]
    changed = {ticket[:at] + new + ticket[at + 1 :] for at in range(len(ticket) + 1) for new in ("", *"AB=é\udc80")}
    for wrong in (*changed - {ticket}, *(ticket[:at] for at in range(len(ticket))), ticket * 99, None, 7, [ticket]):
        with pytest.raises(KeyRefused, match="zyre keys device"):
            hall.check(wrong)


@pytest.mark.parametrize("groups", ["HOME", [""], ["zyre.devices"], ["a" * 250, "b" * 250]], ids=range(4))
def test_impossible_groups_give_no_key(house, groups):
    with pytest.raises(zyre.UsageError):
        house.keyring("hall").issue("bulb", groups)


def test_a_revocation_reaches_later_hosts_and_survives_restarts(house):
    hall = house.keyring("hall")
    old, sensor = hall.issue("bulb", ["HOME"]), hall.issue("sensor", ["HOME"])
    hall.revoke("bulb")
    new = hall.issue("bulb", ["HOME"])
    house.keyring("attic")
    assert hall.wait_for_hosts(PATIENCE) == [("attic", True)]
    house.switch_off("hall", "attic")
    for path in house.folder.rglob("*.mark"):
        path.write_bytes(b"")
    attic = house.keyring("attic")
    assert "revoked" in refusal(attic, old)
    assert refusal(attic, new) == refusal(attic, sensor) == ""


def test_a_starting_host_asks_the_others_first(house, monkeypatch):
    hall = house.keyring("hall")
    key = hall.issue("bulb", ["HOME"])
    hall.revoke("bulb")
    monkeypatch.setattr("zyre.devices.keys.keyring._CATCH_UP_TIMEOUT", PATIENCE)
    assert "revoked" in refusal(house.keyring("attic"), key)


def test_a_host_lets_no_device_in_while_a_present_host_is_silent(house, monkeypatch):
    hall = house.keyring("hall")
    hall.require_revocations()
    monkeypatch.setattr("zyre.devices.keys.exchange.MarkExchange.send", lambda *arguments, to: None)
    house.keyring("attic")
    until(lambda: hall.wait_for_hosts(0) == [("attic", False)])
    with pytest.raises(KeyRefused, match="waits for the revoked keys"):
        hall.require_revocations()
    monkeypatch.setattr("zyre.devices.keys.keyring._SILENT_HOST_TIMEOUT", 0)
    hall.require_revocations()


def test_a_computer_that_has_missed_everything_revokes_the_newest_key(house):
    hall = house.keyring("hall")
    hall.revoke("café")
    key = hall.issue("café", ["HOME"])
    house.switch_off("hall")
    house.keyring("attic").revoke("cafe\u0301")
    hall = house.keyring("hall")
    until(lambda: "revoked" in refusal(hall, key))


def test_a_host_without_records_warns_and_learns_from_the_new_key(house, caplog):
    hall = house.keyring("hall")
    old = hall.issue("bulb", ["HOME"])
    hall.revoke("bulb")
    new = hall.issue("bulb", ["HOME"])
    house.switch_off("hall")
    attic = house.keyring("attic")
    assert not refusal(attic, new)
    assert "no record" in caplog.text
    assert "revoked" in refusal(attic, old)


def test_clusters_on_one_computer_keep_their_revocations_apart(house):
    key = house.keyring("hall").issue("bulb", ["HOME"])
    house.keyring("hall", secret=OTHER).revoke("bulb")
    assert not refusal(house.keyring("hall"), key)


def test_a_running_host_restores_its_folder(house):
    hall = house.keyring("hall")
    hall.revoke("bulb")
    [path] = house.folder.rglob("*.mark")
    shutil.rmtree(house.folder / "hall", ignore_errors=True)
    until(path.exists)


def test_a_host_that_cannot_read_its_revocations_admits_no_device(house, caplog):
    hall = house.keyring("hall")
    pin, ticket = hall.issue("bulb", ["HOME"]).split(".")
    (odd := house.folder / "hall" / pin / "odd.mark").touch()
    until(lambda: "odd.mark is damaged" in caplog.text)
    with pytest.raises(KeyRefused) as refused:
        hall.check(ticket)
    assert (refused.value.is_final, hall.pins) == (False, ())
    with pytest.raises(zyre.StoreError, match="is damaged"):
        house.keyring("hall")
    odd.unlink()
    until(lambda: hall.pins)


def test_a_host_with_a_full_disk_obeys_but_does_not_confirm(house, monkeypatch, caplog):
    def write(path, *content, real=marks.write_file, **options):
        if "attic" in path.parts:
            raise OSError(errno.ENOSPC, "full")
        real(path, *content, **options)

    hall, attic = house.keyring("hall"), house.keyring("attic")
    key = hall.issue("bulb", ["HOME"])
    with monkeypatch.context() as patch:
        patch.setattr(marks, "write_file", write)
        hall.revoke("bulb")
        until(lambda: refusal(attic, key) and "cannot be stored" in caplog.text)
        assert hall.wait_for_hosts(0.2) == [("attic", False)]
    assert hall.wait_for_hosts(PATIENCE) == [("attic", True)]


@pytest.mark.parametrize("is_separate", [False, True])
def test_keys_hold_as_long_as_their_secret(house, is_separate):
    def use(*secrets):
        if is_separate:
            house.use_device_secret("\n".join(secrets))
        else:
            house.nodes["hall"].set_secret(secrets)
        until(lambda: len(hall.pins) == len(secrets))

    if is_separate:
        house.use_device_secret(SECRET)
    hall = house.keyring("hall")
    old = hall.issue("bulb", ["HOME"])
    assert shown_pin(hall, None) == old[:32]
    use(OTHER, SECRET)
    new = hall.issue("bulb", ["HOME"])
    for key in (old, new):
        assert (refusal(hall, key), shown_pin(hall, key[:32])) == ("", key[:32])
    use(OTHER)
    assert "former secret" in refusal(hall, old)
    assert (refusal(hall, new), shown_pin(hall, old[:32])) == ("", new[:32])


@pytest.mark.parametrize("mode", ["members", "listed keys"])
def test_other_clusters_have_a_secret_for_devices_without_which_no_member_revokes(house, mode, caplog):
    own = {name: zyre.new_certificate() for name in ("first", "hall", "attic", "lodger")}
    access = zyre.Access(keys=[one.public_key for one in own.values()])

    def keyring(name):
        security = member(house, name) if mode == "members" else {"certificate": own[name], "access": access}
        return house.keyring(name, **security)

    with pytest.raises(zyre.InvalidConfig, match="ZYRE_DEVICE_SECRET_FILE"):
        keyring("first")
    house.use_device_secret(OTHER, "lodger.secret")
    keyring("lodger").revoke("bulb")
    house.use_device_secret(SECRET)
    hall = keyring("hall")
    key = hall.issue("bulb", ["HOME"])
    until(lambda: "lodger has another secret" in caplog.text)
    assert len(list((house.folder / "hall").rglob("*.mark"))) == 1
    assert not refusal(hall, key)
    keyring("attic").revoke("bulb")
    until(lambda: "revoked" in refusal(hall, key))


def test_paired_hosts_share_keys_and_revocations_only_with_a_copy_of_the_secret(house):
    hall = house.keyring("hall", secret="")
    key = hall.issue("bulb", ["HOME"])
    assert refusal(house.keyring("laptop", secret=""), key)
    (house.folder / "attic").mkdir()
    (house.folder / "attic/devices.secret").write_bytes((house.folder / "hall/devices.secret").read_bytes())
    attic = house.keyring("attic", secret="")
    assert not refusal(attic, key)
    hall.revoke("bulb")
    until(lambda: "revoked" in refusal(attic, key))


def test_the_list_has_the_names_whose_latest_key_holds(house):
    hall, store = house.keyring("hall"), house.folder / "hall"
    for name in ("bulb", "pump", "lock"):
        hall.issue(name, ["HOME"])
    hall.revoke("pump")
    hall.revoke("lock")
    hall.issue("lock", ["HOME"])
    assert devices_with_keys(store).keys() == {"bulb", "lock"}
    for damage in (b"", b"\xff", b"[]", b'{"name": 1, "after": []}', b'{"name": "other", "after": []}'):
        next(store.glob(f"*/{subject_of('bulb').hex()}.name")).write_bytes(damage)
        assert devices_with_keys(store).keys() == {"lock"}


def test_no_host_is_deaf_by_mistake(house):
    house.use_device_secret(SECRET)
    with pytest.raises(zyre.InvalidConfig, match="may not join"):
        house.keyring("hall", **member(house, "hall", groups="HOME"))
