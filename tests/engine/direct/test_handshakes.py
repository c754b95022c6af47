"""The keys of a direct connection in a secured cluster, and when it may stay plain."""

import os
import socket
import subprocess
import sys

import pytest

from tests.support.patience import PATIENCE
from zyre.engine.direct import handshakes, streams
from zyre.engine.direct.ciphers import AES_GCM, CHACHA20_POLY1305, NO_CIPHER
from zyre.engine.direct.handshakes import Accepting, Offering, Parties, SecuredAccepting, SecuredOffering
from zyre.errors import DecodeError
from zyre.security.direct_keys import PROOF_SIZE

A, B, C = b"a" * 16, b"b" * 16, b"c" * 16


def begin(parties=Parties(B, A, 7)):  # noqa: B008  (immutable)
    offering, accepting = SecuredOffering(Parties(A, B, 7)), SecuredAccepting(parties)
    accepting.take(offering.offer(5670, ""))
    return offering, accepting


def finish(offering, accepting, own_user=(False, False)):
    offering.accept(accepting.acceptance)
    greeting = accepting.greeting(is_own_user=own_user[1])
    assert offering.is_meant_by(greeting)
    answer = offering.answer(greeting, is_own_user=own_user[0])
    return bool(answer) and accepting.check(answer)


@pytest.mark.parametrize("own_user", [(False, False), (True, False), (False, True)])
def test_the_connection_is_encrypted_unless_both_ends_are_vouched_for(own_user):
    offering, accepting = begin()
    assert finish(offering, accepting, own_user)
    cipher, sending, receiving = offering.keys
    assert accepting.keys == (cipher, receiving, sending)
    assert sending != receiving
    assert repr(offering.keys) == f"<Keys for cipher {cipher}>"


def test_processes_of_one_user_need_no_keys():
    offering, accepting = begin()
    assert finish(offering, accepting, (True, True))
    assert offering.keys is accepting.keys is None


def test_the_network_cannot_switch_the_encryption_off():
    offering, accepting = begin()
    offering.accept(accepting.acceptance)
    greeting = bytearray(accepting.greeting(is_own_user=False))
    answer = offering.answer(bytes(greeting), is_own_user=False)
    greeting[-PROOF_SIZE] = 1
    assert not offering.answer(bytes(greeting), is_own_user=True)
    assert not accepting.check(b"\x01" + answer[1:])


def test_a_proof_cannot_be_sent_back():
    _, accepting = begin()
    assert not accepting.check(accepting.greeting(is_own_user=False)[-PROOF_SIZE:])


@pytest.mark.parametrize("parties", [Parties(C, A, 7), Parties(B, C, 7), Parties(B, A, 9)])
def test_an_offer_fails_with_another_node_or_attempt(parties):
    assert not finish(*begin(parties))


def test_the_offer_alone_does_not_give_the_keys():
    """A member that has read the offer, but not the acceptance."""
    offering, accepting = begin()
    other = SecuredAccepting(Parties(B, A, 7))
    other.take(offering.offer(5670, ""))
    offering.accept(accepting.acceptance)
    assert not finish(offering, other)
    assert finish(offering, accepting)


def test_open_and_secured_nodes_refuse_the_offers_of_each_other():
    with pytest.raises(DecodeError):
        SecuredAccepting(Parties(B, A, 7)).take(Offering().offer(0, "zyre-0123456789abcdef"))
    with pytest.raises(DecodeError):
        Accepting().take(SecuredOffering(Parties(A, B, 7)).offer(5670, ""))


@pytest.mark.parametrize(
    ("one", "other", "used"),
    [
        (AES_GCM, AES_GCM, AES_GCM),
        (AES_GCM, CHACHA20_POLY1305, CHACHA20_POLY1305),
        (CHACHA20_POLY1305, AES_GCM, CHACHA20_POLY1305),
        (AES_GCM, NO_CIPHER, None),
        (NO_CIPHER, AES_GCM, None),
        (9, AES_GCM, None),
    ],
)
def test_the_nodes_agree_on_a_cipher_or_do_not_connect(monkeypatch, one, other, used):
    monkeypatch.setattr(handshakes, "fastest_cipher", lambda: one)
    offering = SecuredOffering(Parties(A, B, 7))
    offer = offering.offer(5670, "")
    monkeypatch.setattr(handshakes, "fastest_cipher", lambda: other)
    accepting = SecuredAccepting(Parties(B, A, 7))
    assert accepting.take(offer) == (5670 if used else 0, "")
    monkeypatch.setattr(handshakes, "fastest_cipher", lambda: one)
    assert finish(offering, accepting) == bool(used)
    assert (offering.keys and offering.keys.cipher) == used


@pytest.mark.only_on_linux("has no SO_PEERCRED, which names the user at the other end")
def test_the_system_vouches_only_for_a_known_user_on_a_unix_socket(listener, monkeypatch, tmp_path):
    one, other = socket.socketpair()
    with one, other, socket.create_connection(listener.getsockname()) as by_tcp:
        assert streams.is_own_user(one) is (os.geteuid() != 65534)
        assert not streams.is_own_user(by_tcp)
        monkeypatch.setattr(streams, "_OVERFLOW_USER", tmp_path / "overflowuid")
        (tmp_path / "overflowuid").write_text(f"{os.geteuid()}\n")
        assert not streams.is_own_user(one)


@pytest.mark.only_on_linux("has no SO_PEERCRED, which names the user at the other end")
def test_the_system_does_not_vouch_for_another_user():
    listener, name = streams.listen_unix()
    program = f"import os, socket; os.setuid(4321); socket.socket(socket.AF_UNIX).connect(chr(0) + {name!r})"
    with listener:
        if subprocess.run([sys.executable, "-c", program], capture_output=True, timeout=PATIENCE).returncode:
            pytest.skip("this user cannot start a process of another one")
        with listener.accept()[0] as connected:
            assert not streams.is_own_user(connected)
