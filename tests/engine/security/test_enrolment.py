"""Enrolment within one process: right codes, wrong codes, and what an eavesdropper sees."""

import asyncio
import socket
import struct
import sys
from pathlib import Path
from unittest.mock import Mock

import pytest
from hypothesis import given, settings
from hypothesis import strategies as st

import zyre
from tests.peers.harness import unused_port
from tests.support.patience import PATIENCE
from zyre.core.own_addresses import Interface
from zyre.engine.discovery.udp import send_broadcast
from zyre.engine.security import enrolling
from zyre.engine.security.authority import load_member, new_request, save_revoked
from zyre.engine.security.enrolling import enroll, find_invitation
from zyre.engine.security.enrolment import (
    EnrolmentFailed,
    Exchange,
    encode_announcement,
    read_announcement,
)
from zyre.engine.security.inviting import Invitation
from zyre.engine.security.open_invitation import TRIES
from zyre.errors import DecodeError
from zyre.security.keys import encode_key

pytestmark = [pytest.mark.lan, pytest.mark.veth]

HERE = (Interface("va", "10.77.0.1", 24, "10.77.0.255"),)
WRONG = "1-acorn-actor"


def run(invitation, guest, timeout=PATIENCE):
    """Return the result of an invitation, and the result of the function that uses it."""

    async def both():
        port = unused_port()
        tcp = await invitation.listen(port)
        waiting = asyncio.create_task(invitation.wait(lambda: HERE, port, timeout))
        await asyncio.sleep(0)
        outcome = await asyncio.gather(guest("10.77.0.1", tcp), return_exceptions=True)
        return (await asyncio.gather(waiting, return_exceptions=True))[0], outcome[0]

    return asyncio.run(both())


def test_the_right_code_makes_a_member(lab, tmp_path):
    lab.member("old")
    lab.authority.revoke("old")
    invitation = Invitation(lab.authority, metadata={"groups": "lab-*"})
    certificate, folder = run(invitation, lambda host, tcp: enroll(invitation.code, "new", tmp_path / "new", host, tcp))
    assert isinstance(certificate, zyre.Certificate)
    assert isinstance(folder, Path)
    member = load_member(folder)
    assert member.certificate.public_key == certificate.public_key
    assert member.certificate.metadata["groups"] == "lab-*"
    assert member.revocations == lab.authority.revoked
    assert certificate.secret_key is None
    assert invitation.code not in repr(invitation)


def test_a_renewed_member_keeps_a_newer_revocation_list(lab, tmp_path):
    """Regression test: an authority that was restored from a backup gave it the older one."""
    folder = lab.member("x")
    lab.authority.revoke("x")
    older = lab.authority.revoked
    lab.member("bad")
    lab.authority.revoke("bad")
    newer = lab.authority.revoked
    save_revoked(folder, newer)
    save_revoked(lab.authority.directory, older)
    invitation = Invitation(lab.authority, renew=True)
    run(invitation, lambda host, tcp: enroll(invitation.code, "x", folder, host, tcp))
    assert load_member(folder).revocations == newer


def test_wrong_codes_end_the_invitation(lab, tmp_path):
    invitation = Invitation(lab.authority)

    async def guess(host, tcp):
        for _ in range(TRIES):
            with pytest.raises(EnrolmentFailed, match="not the same"):
                await enroll(WRONG, "new", tmp_path / "new", host, tcp)
        return await enroll(invitation.code, "new", tmp_path / "new", host, tcp)

    outcome, late = run(invitation, guess)
    assert isinstance(outcome, EnrolmentFailed)
    assert "wrong codes" in str(outcome)
    assert isinstance(late, (EnrolmentFailed, zyre.NetworkError)), "the right one comes too late"
    assert not (tmp_path / "new").exists()
    assert not list(lab.authority.issued())


def test_an_invitation_works_once(lab, tmp_path):
    invitation = Invitation(lab.authority)

    async def twice(host, tcp):
        names = ("one", "two")
        return await asyncio.gather(
            *(enroll(invitation.code, name, tmp_path / name, host, tcp) for name in names), return_exceptions=True
        )

    _, outcomes = run(invitation, twice)
    assert isinstance(outcomes, list)
    assert sorted(isinstance(outcome, Path) for outcome in outcomes) == [False, True]
    assert len(list(lab.authority.issued())) == 1


def test_a_name_in_use_is_refused_and_another_one_works(lab, tmp_path):
    lab.member("taken")
    invitation = Invitation(lab.authority)

    async def again(host, tcp):
        with pytest.raises(zyre.UsageError, match="choose another name"):
            await enroll(invitation.code, "taken", tmp_path / "new", host, tcp)
        return await enroll(invitation.code, "free", tmp_path / "new", host, tcp)

    certificate, folder = run(invitation, again)
    assert isinstance(certificate, zyre.Certificate)
    assert isinstance(folder, Path)


def test_an_invitation_ends_if_the_authority_cannot_store_certificates(lab, tmp_path):
    """Regression test: with a full disk, ``zyre invite`` waited for ten minutes, and then said that no computer had
    used the invitation."""
    (lab.authority.directory / "issued").touch()  # a file in place of the folder
    invitation = Invitation(lab.authority)
    outcome, refused = run(invitation, lambda host, tcp: enroll(invitation.code, "new", tmp_path / "new", host, tcp))
    assert isinstance(outcome, OSError)
    assert "issued" in str(outcome)
    assert isinstance(refused, zyre.UsageError)
    assert "cannot store" in str(refused)


def test_a_machine_that_cannot_store_its_certificate_is_no_member(lab, tmp_path):
    """Regression test: ``zyre invite`` said that it was a member now."""
    (tmp_path / "full").touch()  # a file in place of the folder
    for folder, renew in ("full", False), ("new", True):
        invitation = Invitation(lab.authority, renew=renew)

        async def guest(host, tcp, code=invitation.code, folder=folder):
            return await enroll(code, "new", tmp_path / folder, host, tcp)

        outcome, stored = run(invitation, guest)
        if folder == "full":
            assert isinstance(stored, FileExistsError)
            assert isinstance(outcome, EnrolmentFailed)
            assert "with --renew" in str(outcome)
    assert isinstance(outcome, zyre.Certificate), "the remedy works"


def test_a_connection_without_a_code_is_not_counted(lab, tmp_path):
    invitation = Invitation(lab.authority)

    async def pester(host, tcp):
        for octets in (b"", b"GET / HTTP/1.1\r\n\r\n", struct.pack(">I", 33) + b"x" * 33, b"\xff" * 8):
            reader, writer = await asyncio.open_connection(host, tcp)
            writer.write(octets)
            writer.write_eof()
            assert await reader.read() == b""
            writer.close()
        return await enroll(invitation.code, "new", tmp_path / "new", host, tcp)

    certificate, _ = run(invitation, pester)
    assert isinstance(certificate, zyre.Certificate)
    assert invitation.wrong == 0


def test_a_missing_library_is_noticed_before_the_invitation(lab, monkeypatch):
    """Regression test: ``zyre invite`` printed a code, and then a traceback when another machine used it."""
    monkeypatch.setitem(sys.modules, "spake2", None)
    with pytest.raises(zyre.InvalidConfig, match="spake2"):
        Invitation(lab.authority)


def test_an_unused_invitation_times_out(lab):
    async def nothing(host, tcp):
        return None

    outcome, _ = run(Invitation(lab.authority), nothing, timeout=0.01)
    assert isinstance(outcome, EnrolmentFailed)
    assert "no computer used" in str(outcome)


def test_an_invitation_is_found_by_its_number(lab):
    invitation = Invitation(lab.authority)

    async def find():
        port = unused_port()
        tcp = await invitation.listen(port)
        waiting = asyncio.create_task(invitation.wait(lambda: HERE, port, 2 * PATIENCE))
        found = await find_invitation(invitation.number, port, PATIENCE)
        with pytest.raises(EnrolmentFailed, match="--host"):
            await find_invitation(invitation.number % 99 + 1, port, 0.01)
        waiting.cancel()
        return (*found, tcp)

    host, found, tcp = asyncio.run(find())
    assert (host, found) == ("10.77.0.1", tcp)


def exchange(code, other):
    inviting, enrolling = Exchange(code, inviting=True), Exchange(other, inviting=False)
    inviting.finish_key_exchange(enrolling.element)
    enrolling.finish_key_exchange(inviting.element)
    return inviting, enrolling


def test_equal_codes_derive_equal_keys():
    inviting, enrolling = exchange("7-walnut-copper", "7-walnut-copper")
    sealed = enrolling.seal({"name": "walnut"})
    assert b"walnut" not in sealed
    assert b"walnut" not in inviting.element + enrolling.element
    assert inviting.open(sealed) == {"name": "walnut"}
    with pytest.raises(EnrolmentFailed):
        inviting.open(sealed)  # a replay
    back = inviting.seal({"x": 1})
    with pytest.raises(EnrolmentFailed):
        inviting.open(back)  # a message sent back to its sender
    assert enrolling.open(back) == {"x": 1}


def test_different_codes_derive_different_keys():
    inviting, enrolling = exchange("7-walnut-copper", "7-walnut-coral")
    with pytest.raises(EnrolmentFailed, match="not the same"):
        inviting.open(enrolling.seal({}))


@pytest.mark.slow
@settings(max_examples=20)
@given(st.binary(max_size=40))
def test_invalid_elements_are_refused(element):
    with pytest.raises(DecodeError):
        Exchange("7-walnut-copper", inviting=True).finish_key_exchange(element)


def test_announcements():
    assert read_announcement(encode_announcement(7, 5670)) == (7, 5670)
    assert read_announcement(b"ZRE\x01abc") is None
    assert read_announcement(b"ZYI\x01") is None


async def test_an_invitation_is_found_by_its_number_among_other_broadcasts(lab, port):
    invitation = Invitation(lab.authority)
    tcp = await invitation.listen(port)
    finding = asyncio.create_task(find_invitation(int(invitation.code.partition("-")[0]), port, PATIENCE))
    await asyncio.sleep(0)
    send_broadcast(b"something else", HERE[0], port)
    waiting = asyncio.create_task(invitation.wait(lambda: HERE, port, PATIENCE))
    assert await finding == ("10.77.0.1", tcp)
    waiting.cancel()
    await asyncio.gather(waiting, return_exceptions=True)
    invitation.close()
    with pytest.raises(zyre.NetworkError, match=r"cannot be reached: .*\d"):
        await enroll(invitation.code, "new", "unused", "10.77.0.1", tcp)


def test_an_announcement_is_a_broadcast(port):
    with socket.socket(socket.AF_INET, socket.SOCK_DGRAM) as ear:
        ear.settimeout(PATIENCE)
        ear.bind((HERE[0].broadcast, port))
        send_broadcast(b"news", HERE[0], port)
        assert ear.recv(9) == b"news"


async def test_an_invitation_serves_a_limited_number_of_connections(lab, monkeypatch):
    served, invitation = [], Invitation(lab.authority)

    async def exchange(reader, writer):
        served.append(reader)
        await asyncio.sleep(0)

    monkeypatch.setattr(invitation, "_exchange", exchange)
    invitation._outcome = asyncio.Future()
    await asyncio.gather(*(invitation._on_connection(None, Mock()) for _ in range(20)))
    assert len(served) == 16


def test_after_three_wrong_codes_an_open_connection_gets_no_further_try(lab):
    invitation, wrong = Invitation(lab.authority), Mock(open=Mock(side_effect=EnrolmentFailed("wrong")))
    for _ in range(4):
        with pytest.raises(EnrolmentFailed):
            invitation._open_request(wrong, b"")
    assert wrong.open.call_count == 3


def test_a_certificate_with_changed_rights_is_not_stored(lab, tmp_path):
    request = new_request("new")
    metadata = {**lab.authority.issue(request).metadata, "groups": "*"}
    answer = {"cluster": "lab", "authority": encode_key(lab.authority.public.octets), "metadata": metadata}
    with pytest.raises(zyre.InvalidKey, match="not the one that was asked for"):
        enrolling.store_membership(request, answer, tmp_path / "new")
