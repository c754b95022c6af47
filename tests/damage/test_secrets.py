"""Secrets are private and whole, and people can still type and edit the files that are meant for that."""

import os
import pickle
import shutil
import subprocess
import sys
from pathlib import Path

import pytest

import zyre
from tests.damage.key_formats import (
    identity,
    read_certificate,
    read_secret,
    write_membership,
    write_public_certificate,
    write_secret,
)
from tests.damage.service_formats import read_recording, write_recording
from tests.support.disk import needs_modes
from tests.support.nodes import PATIENCE, expect, maker, until
from zyre.engine.security.authority import Authority
from zyre.support.disk.checked_text import read_checked, write_checked

SAMPLES = Path(__file__).parents[1] / "compatibility" / "samples" / "b47053c"


@pytest.fixture
def secret_file(tmp_path):
    write_secret(tmp_path)
    return tmp_path / "cluster"


def edit(path, old, new):
    path.write_text(path.read_text().replace(old, new))


@pytest.mark.parametrize("umask", [0, 0o277])
@needs_modes
def test_a_left_over_temporary_file_never_gets_the_secret(tmp_path, umask):
    (tmp_path / "links.new").write_text("left over")
    before = os.umask(umask)
    try:
        with (tmp_path / "links.new").open() as opened_by_another_user:
            write_checked(tmp_path / "links.secret", "links 1", "key")
            assert opened_by_another_user.read() == "left over"
    finally:
        os.umask(before)
    assert [path.stat().st_mode & 0o777 for path in tmp_path.iterdir()] == [0o600]


@needs_modes
def test_a_secret_that_an_earlier_version_left_readable_becomes_private(tmp_path):
    path = tmp_path / "links.secret"
    write_checked(path, "links 1", "key")
    path.write_text(path.read_text(), newline="\r\n")  # as on Windows
    path.chmod(0o644)
    assert read_checked(path, "links 1") == "key"
    assert path.stat().st_mode & 0o777 == 0o600


@pytest.mark.slow
def test_a_secret_that_the_shell_writes_to_a_file_is_private(tmp_path):
    with (tmp_path / "cluster").open("w") as file:
        os.fchmod(file.fileno(), 0o644)
        subprocess.run([sys.executable, "-m", "zyre", "keys", "secret"], stdout=file, check=True, timeout=PATIENCE)
    assert (tmp_path / "cluster").stat().st_mode & 0o777 == 0o600
    assert read_secret(tmp_path)


def test_no_cut_gives_a_shorter_secret_or_an_open_node(secret_file, monkeypatch):
    monkeypatch.setenv("ZYRE_SECRET_FILE", str(secret_file))
    secret = secret_file.read_text().strip()
    for length in range(len(secret)):
        secret_file.write_text(secret[:length])
        with pytest.raises(zyre.StoreError, match="is damaged") as caught:
            zyre.Node(port=0, interface="lo")
    assert secret[6:15] not in str(caught.value)
    assert isinstance(caught.value, zyre.InvalidConfig)
    assert str(pickle.loads(pickle.dumps(caught.value))) == str(caught.value)


@pytest.mark.parametrize("encoding", ["utf-8", "utf-8-sig", "utf-16"])
@pytest.mark.parametrize("newline", ["\n", "\r\n", "\r"])
def test_a_person_can_add_lines_to_a_secrets_file(secret_file, encoding, newline, caplog):
    made = secret_file.read_text().strip()
    secret_file.write_text(f"# the lab\nzyre-größe\n\n{made} \n# {made}\nopen sesame", encoding, newline=newline)
    typed = secret_file.read_bytes()
    assert list(read_secret(secret_file.parent).values()) == ["zyre-größe", made, "open sesame"]
    assert (secret_file.read_bytes(), caplog.text) == (typed, "")


def test_an_earlier_secret_that_looks_cut_gives_a_warning(secret_file, caplog):
    secret_file.write_bytes((SAMPLES / "keys" / "secrets").read_bytes()[:-9])
    read_secret(secret_file.parent)
    assert "may be cut off" in caplog.text


@pytest.mark.slow
@pytest.mark.parametrize("rest", ["", "open se"])
def test_a_running_node_keeps_its_secret_if_the_file_is_cut(secret_file, rest, monkeypatch, caplog):
    secret_file.write_text("open sesame\n")
    monkeypatch.setenv("ZYRE_SECRET_FILE", str(secret_file))
    with maker(interface="lo") as make:
        node = make("node")
        os.truncate(secret_file, len(rest))
        until(lambda: f"{secret_file} is damaged" in caplog.text)
        make("stranger", secret=rest)
        expect(node, zyre.Refused)
        make("member", secret="open sesame")
        assert expect(node, zyre.Enter).name == "member"


def test_a_person_can_edit_a_certificate(tmp_path, caplog):
    write_public_certificate(tmp_path)
    path = tmp_path / "ada.cert"
    path.write_text(path.read_text().rstrip(), "utf-8-sig", newline="\r\n")
    assert (read_certificate(tmp_path)["groups"], caplog.text) == ("lab-*", "")
    edit(path, "lab-*", "lab-1")
    assert (read_certificate(tmp_path)["groups"], caplog.text) == ("lab-1", "")


def test_no_cut_takes_the_limits_from_a_certificate(tmp_path):
    write_public_certificate(tmp_path)
    path = tmp_path / "ada.cert"
    data = path.read_bytes().rstrip()
    for length in range(len(data)):
        path.write_bytes(data[:length])
        with pytest.raises((zyre.InvalidConfig, zyre.InvalidKey), match=r"ada\.cert"):
            read_certificate(tmp_path)


def test_a_person_can_edit_a_recording(tmp_path):
    write_recording(tmp_path)
    edit(tmp_path / "night.jsonl", "bakery", "mill")
    assert str(read_recording(tmp_path)).count("to the mill") == 30


def test_a_secret_certificate_without_its_last_line_is_damaged(tmp_path):
    path = Path(shutil.copy(SAMPLES / "keys" / "alice.cert_secret", tmp_path))
    os.truncate(path, path.read_bytes().index(b"    secret-key"))
    with pytest.raises(zyre.StoreError, match="secret key is missing"):
        zyre.load_certificate(path)


def test_a_changed_key_is_noticed_in_a_secret_certificate(tmp_path):
    path = Path(shutil.copy(SAMPLES / "keys" / "alice.cert_secret", tmp_path))
    edit(path, zyre.load_certificate(path).secret_key, zyre.new_certificate().secret_key)
    with pytest.raises(zyre.StoreError, match="do not belong together"):
        zyre.load_certificate(path)


def test_an_earlier_identity_is_protected_after_one_start(tmp_path, caplog):
    path = Path(shutil.copy(SAMPLES / "identity" / "node.identity", tmp_path))
    before = identity(tmp_path)
    path.write_bytes(b"")
    assert identity(tmp_path) == before
    assert f"{path} is damaged" in caplog.text
    path.unlink()
    assert identity(tmp_path) != before, "a deleted file gives a new identity"


def test_a_damaged_certificate_at_the_authority_keeps_no_other_member_from_being_revoked(tmp_path):
    pytest.importorskip("cryptography")
    write_membership(tmp_path)
    os.truncate(tmp_path / "issued" / "first.cert", 100)
    assert Authority(tmp_path).revoke("garage")
    with pytest.raises(zyre.StoreError, match=r"first\.cert is damaged"):
        Authority(tmp_path).revoke("first")
