"""The keys of a computer's bridges, as disks and backups leave them."""

import sys

import pytest

from zyre.bridge.keys import BridgeKeys
from zyre.bridge.pairing import CodeInvitation
from zyre.errors import InvalidConfig, StoreError


@pytest.mark.parametrize("content", ["", "# zyre bridge 1\n", "half of a certificate", "{certificate}"])
def test_a_damaged_key_is_kept_and_replaced(content, tmp_path, caplog):
    before = BridgeKeys(tmp_path).certificate
    content = content.format(certificate=before)  # without its key
    (tmp_path / "own.pem").write_text(content)
    keys = BridgeKeys(tmp_path)
    assert keys.certificate != before
    (kept,) = tmp_path.glob("own.pem.damaged")
    assert kept.read_text() == content
    assert kept.name in caplog.text
    assert BridgeKeys(tmp_path).certificate == keys.certificate


@pytest.mark.parametrize("content", ["", "-----BEGIN CERTIFICATE-----\nAAAA\n-----END CERTIFICATE-----\n"])
def test_one_damaged_certificate_refuses_no_other_bridge(content, tmp_path, caplog):
    """An empty file let no bridge connect any more, and nothing said why."""
    keys, other = BridgeKeys(tmp_path / "a"), BridgeKeys(tmp_path / "b")
    keys.remember("office", other.certificate)
    broken = tmp_path / "a" / "known" / "broken.pem"
    broken.write_text(content)
    assert list(keys.known().values()) == [other.certificate]
    assert list(keys.damaged) == [broken]
    keys.context(is_server=True)
    assert caplog.text.count("Pair again") == 1, "it is reported once"
    assert broken.read_text() == content


def test_a_directory_that_cannot_be_written_is_explained(tmp_path):
    (tmp_path / "file").touch()
    with pytest.raises(
        StoreError,
        match=r"cannot keep its keys in .*: (Not a directory|.*(exist|find|found).*); name another directory",
    ):
        BridgeKeys(tmp_path / "file" / "keys")


def test_no_code_is_shown_that_cannot_be_used(tmp_path, monkeypatch):
    monkeypatch.setitem(sys.modules, "spake2", None)
    with pytest.raises(InvalidConfig, match="spake2"):
        CodeInvitation(BridgeKeys(tmp_path), "office")
