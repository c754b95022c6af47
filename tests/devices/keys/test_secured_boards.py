"""The real MicroPython in a secured cluster."""

import socket
import ssl

import pytest

import zyre
from tests.devices.keys.house import OTHER, SECRET, member
from tests.devices.keys.proxy import APPLICATION_DATA, Proxy, receive
from tests.devices.raw import record
from tests.support.nodes import drain, expect, until
from tests.support.patience import PATIENCE
from zyre.devices.handover import Handover, encode_handover
from zyre.devices.keys import certificate, open_keyring
from zyre.devices.mailbox import Backlog, message_delivery
from zyre.files import wire as files_wire
from zyre.share import wire as share_wire

pytestmark = [pytest.mark.lan, pytest.mark.slow]

ECHO = """
    bulb.service("echo")(lambda request: request.text)
    bulb.on_message(lambda message: print("got", message.name, message.text))
    bulb.run()
"""
CHANGES = {
    "altered": lambda data: data[:20] + bytes([data[20] ^ 1]) + data[21:],
    "repeated": lambda data: data * 2,
    "oversized": lambda data: data[:3] + b"\xff\xff",
}


@pytest.fixture
def running(house, monkeypatch):
    monkeypatch.setattr("zyre.devices.host._DISCOVERY_DELAY", 0)
    return house.enter_context


@pytest.fixture
def board(board):
    """The limit of 32 KiB is for devices without a key, and TLS takes 4 kB more."""
    return lambda program, **arguments: board(program, heap="40K", **arguments)


@pytest.fixture
def node(house):
    """No host is open here, because each device has a key."""
    return lambda name, open=False, **options: house.node(name, secret=SECRET, **options)


@pytest.fixture
def keyring(laptop):
    return open_keyring(laptop, is_host=False)


@pytest.fixture
def key(keyring):
    return keyring.issue("bulb", ["HOME"])


def echo(laptop):
    laptop.wait_for("bulb", timeout=PATIENCE)
    return laptop.request("bulb", "echo", "hello", timeout=PATIENCE).text


def test_a_device_reaches_only_its_groups(key, host, house, node, laptop, board):
    safe = node("safe", groups=["VAULT"])
    vault, home = safe.state("VAULT"), laptop.state("HOME")
    vault["code"] = "sesame"
    house.nodes["hall"].wait_for("safe", timeout=PATIENCE)
    program = f"""
        bulb.on_message(lambda message: print("got", message.text))
        vault, home = bulb.state("VAULT", ["code"]), bulb.state("HOME", ["light"])
        vault.on_change(print)
        bulb.sync({PATIENCE})
        bulb.join("VAULT")
        bulb.shout("VAULT", "open")
        vault["code"] = "mine"
        for peer in ("safe", "{safe.uuid}"):
            bulb.whisper(peer, "open")
            try:
                bulb.request(peer, "open", timeout={PATIENCE})
            except zyre.Error as error:
                print("request refused:", error)
        home["light"] = True
        bulb.whisper("laptop", "done")
        bulb.run()
    """
    bulb = board(program, key=key, groups=["HOME", "VAULT"])
    expect(laptop, zyre.Whisper, name="bulb")
    safe.wait_for("bulb", timeout=PATIENCE)
    safe.shout("VAULT", "sesame")
    safe.shout("HOME", "the end")
    bulb.expect("got the end")
    refused = {line.split()[0] for line in bulb.lines if "only HOME" in line or "permitted groups" in line}
    assert refused == {"join", "state", "shout", "write", "whisper", "request"}
    assert not any("sesame" in line for line in bulb.lines)
    assert not any(isinstance(event, zyre.Shout | zyre.Whisper) for event in drain(safe))
    assert (vault["code"], [peer.groups for peer in safe.peers.named("bulb")]) == ("sesame", [{"HOME"}])
    until(lambda: home.get("light"))


def test_a_device_cannot_ask_for_files(key, host, board):
    for service in (files_wire.SERVICE, share_wire.SERVICE):
        board(f"bulb.request('laptop', {service!r}, timeout={PATIENCE})", key=key).expect("services of zyre itself")


def test_no_device_enters_without_its_own_key(key, host, house, laptop, board):
    foreign = house.keyring("neighbour", secret=OTHER).issue("bulb", ["HOME"])
    address = f"127.0.0.1:{host.tcp_port}"
    cases = [
        ({"key": key, "name": "lock"}, "with the name 'bulb'"),
        ({"key": key[:-1]}, "incomplete"),
        ({"key": key[:32] + foreign[32:]}, "another cluster"),
        ({"key": foreign}, "no host"),
        ({}, "no host"),
        ({"host": address}, address),
    ]
    for bulb, why in [(board(ECHO, **arguments), why) for arguments, why in cases]:
        bulb.expect(why)
    assert not any(isinstance(event, zyre.Enter) and event.name != "hall" for event in drain(laptop))


@pytest.mark.parametrize("shows_the_right_key", [False, True])
def test_a_false_host_gets_no_ticket(key, keyring, house, running, board, monkeypatch, shows_the_right_key):
    if shows_the_right_key:  # as the second certificate of its chain
        pem, right = ssl.DER_cert_to_PEM_cert, keyring._roots.present[0].certificate.der
        monkeypatch.setattr(ssl, "DER_cert_to_PEM_cert", lambda own: pem(own) + pem(right))
    proxy = running(Proxy(running(zyre.devices.serve(house.node("neighbour", secret=OTHER)))))
    board(ECHO, key=key, host=proxy.address).expect("X509")
    assert proxy.host_has_closed.wait(PATIENCE)
    assert APPLICATION_DATA not in [data[0] for data in proxy.records]


@pytest.mark.parametrize("date", [(b"700101", b"490101"), (b"99991231", b"19711231")], ids=["early", "late"])
def test_the_date_of_the_board_does_not_count(date, new_host, laptop, board, monkeypatch):
    """The certificate's dates are moved, which is the same for the board as a wrong clock."""
    assert date[0] in certificate._BEFORE_KEY
    monkeypatch.setattr(certificate, "_BEFORE_KEY", certificate._BEFORE_KEY.replace(*date))
    new_host()
    board(ECHO, key=open_keyring(laptop, is_host=False).issue("bulb", ["HOME"]))
    assert echo(laptop) == "hello"


def test_a_key_holds_at_a_second_host_until_it_is_revoked(key, keyring, host, new_host, house, laptop, board):
    bulb = board(ECHO.replace("bulb.run()", "import asyncio; asyncio.run(bulb.serve())"), key=key)
    assert echo(laptop) == "hello"
    new_host("attic")
    host.close()
    until(lambda: [peer.via for peer in laptop.peers.named("bulb")] == [house.nodes["attic"].uuid])
    assert echo(laptop) == "hello"
    keyring.revoke("bulb")
    bulb.expect("was revoked")
    until(lambda: not laptop.peers.named("bulb"))
    board(ECHO, key=keyring.issue("bulb", ["HOME"]))
    assert echo(laptop) == "hello"


def test_a_device_that_is_revoked_in_its_sleep_gets_no_waiting_message(key, keyring, host, laptop, board):
    board(f"bulb.sync({PATIENCE}); bulb.close(3600); print('asleep')", key=key).expect("asleep")
    laptop.wait_for("bulb", timeout=PATIENCE)
    laptop.whisper("bulb", "private")
    keyring.revoke("bulb")
    expect(laptop, zyre.Exit, name="bulb")
    woken = board(ECHO, key=key)
    woken.expect("was revoked")
    assert not any("private" in line for line in woken.lines)


@pytest.mark.parametrize("change", CHANGES)
def test_a_changed_record_ends_the_connection_and_costs_no_message(change, key, host, laptop, running, board, caplog):
    proxy = running(Proxy(host))
    program = f"""
        print("ready", bulb.sync({PATIENCE}))
        sys.stdin.readline()
        bulb.shout("HOME", "first")
        bulb.shout("HOME", "second")
        bulb.run()
    """
    bulb = board(program, key=key, host=[proxy.address, f"127.0.0.1:{host.tcp_port}"])
    bulb.expect("ready True")
    proxy.change = CHANGES[change]
    bulb.go_on()
    assert proxy.host_has_closed.wait(PATIENCE)
    until(lambda: "a record was changed" in caplog.text)
    assert [expect(laptop, zyre.Shout).text for _ in range(2)] == ["first", "second"]


def test_a_recorded_connection_shows_nothing_and_cannot_be_repeated(key, host, laptop, running, board, caplog):
    proxy = running(Proxy(host))
    board(f"bulb.shout('HOME', 'unlock'); bulb.sync({PATIENCE}); bulb.close()", key=key, host=proxy.address)
    expect(laptop, zyre.Shout, text="unlock")
    expect(laptop, zyre.Exit, name="bulb")
    recorded = b"".join(proxy.records)
    assert not any(text.encode() in recorded for text in ("unlock", key[33:]))
    with socket.create_connection(("127.0.0.1", host.tcp_port), timeout=PATIENCE) as again:
        again.sendall(recorded)
        until(lambda: not receive(again, 4096))
    until(lambda: "a record was changed" in caplog.text)
    assert not any(event.name == "bulb" for event in drain(laptop))


def test_the_host_also_refuses_bad_records_within_tls(key, host, port):
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
    context.check_hostname, context.verify_mode = False, ssl.CERT_NONE
    hello = {"type": "hello", "name": "bulb", "life": "1", "port": port}
    admitted = record(**hello, ticket=key[33:])
    for data, why in [
        (record(**hello), b"needs a key"),
        (b"\xff\xff", b"too long"),
        (admitted + b"\xff\xff", b"too long"),
        (admitted + record(type="sync", n=1) * 2, b"repeated"),
    ]:
        plain = socket.create_connection(("127.0.0.1", host.tcp_port), timeout=PATIENCE)
        with context.wrap_socket(plain) as device, device.makefile("rb") as answers:
            device.sendall(data)
            assert why in answers.read()


def test_only_hosts_hand_messages_over_in_the_name_of_others(house, running, board):
    house.use_device_secret(SECRET)
    hall, attic, lodger = (house.node(name, **member(house, name)) for name in ("hall", "attic", "lodger"))
    first, second = (f"127.0.0.1:{running(zyre.devices.serve(node)).tcp_port}" for node in (hall, attic))
    key = open_keyring(house.node("desk", **member(house, "desk")), is_host=False).issue("bulb", ["HOME"])
    board(f"bulb.sync({PATIENCE}); bulb.close(3600); print('asleep')", key=key, host=first).expect("asleep")
    for node in (lodger, attic):
        node.wait_for("bulb", timeout=PATIENCE)
    forged = Backlog([message_delivery("", "desk", "", [b"unlock"])], 0, 0)
    head, body = encode_handover(Handover("1", 0, False, forged), lodger.uuid, None)
    lodger.whisper("bulb", head.replace(b'"proofs": []', b'"proofs": ["00"]'), body)
    lodger.whisper("bulb", "hello")
    with pytest.raises(zyre.ServiceError, match="too long"):  # the host answers this after the whispers
        lodger.request("bulb", "any", bytes(2000), timeout=PATIENCE)
    bulb = board(ECHO, key=key, host=second)
    assert bulb.expect("got ") == "got lodger hello"


def test_the_address_rules_of_a_host_hold_for_devices(house, running, board):
    house.use_device_secret(SECRET)
    hall = house.node("hall", certificate=zyre.new_certificate(), access="*")
    key = running(zyre.devices.serve(hall))._admission.keyring.issue("bulb", ["HOME"])
    bulb = board(f"print('ready', bulb.sync({PATIENCE})); bulb.run()", key=key)
    bulb.expect("ready True")
    hall.set_access(zyre.Access(certificates="*", allow=["192.0.2.1"]))
    until(lambda: not hall.peers.named("bulb"))
    bulb.expect("no host")
