import errno
from concurrent.futures import ThreadPoolExecutor

import pytest

import zyre
from tests.support.clusters import LabCluster
from tests.support.features import has_mode
from zyre.engine.clock import EARLIEST_UNIX_TIME
from zyre.engine.security import authority
from zyre.engine.security.authority import Authority, check_member_name, load_member, new_request, save_revoked
from zyre.engine.security.certificate_files import load_certificate, save_certificate
from zyre.engine.storage.zplfile import save_zpl
from zyre.errors import InvalidConfig, InvalidKey
from zyre.security.certificate import Certificate
from zyre.security.credential import credential_of
from zyre.security.revocation import Revocations


def test_a_member_has_what_it_needs(lab):
    folder = lab.member("alice", groups="lab-*")
    member = load_member(folder)
    assert (member.cluster, member.authority.octets) == ("lab", lab.authority.public.octets)
    assert (member.certificate.metadata["name"], member.certificate.metadata["groups"]) == ("alice", "lab-*")
    assert member.revocations.version == 0
    assert has_mode(folder, 0o700)
    assert has_mode(folder / "node.cert_secret", 0o600)
    assert has_mode(lab.authority.directory / "authority_secret", 0o600)
    assert not (folder / "authority_secret").exists()


def test_an_authority_is_read_again_and_founded_once(lab):
    again = Authority(lab.authority.directory)
    assert again.public.octets == lab.authority.public.octets
    assert "secret" not in repr(again)
    with pytest.raises(InvalidConfig, match="already"):
        Authority.found(lab.authority.directory, "lab")


def test_errors_say_what_is_missing(lab, tmp_path):
    with pytest.raises(InvalidConfig, match="zyre keys authority"):
        load_member(tmp_path)
    with pytest.raises(InvalidConfig, match="zyre keys renew"):
        load_member(lab.authority.directory)
    (lab.member("bob") / "node.cert_secret").unlink()
    with pytest.raises(InvalidConfig, match="zyre enroll"):
        load_member(tmp_path / "bob")
    with pytest.raises(InvalidConfig, match="holds no authority"):
        Authority(lab.member("alice"))


def test_a_certificate_of_another_authority_is_refused(lab, tmp_path):
    folder = lab.member("alice")
    other = LabCluster(tmp_path, "other")
    (folder / "authority").write_bytes((other.authority.directory / "authority").read_bytes())
    with pytest.raises(InvalidKey, match="not signed by the authority"):
        load_member(folder)


def test_a_member_can_move_to_another_cluster(lab, tmp_path):
    """Regression test: the former cluster's list of revoked keys stayed, and was refused as forged. So after the loss
    of an authority, no member could enrol with the next one."""
    lab.member("bob")
    lab.authority.revoke("bob")
    save_revoked(lab.member("alice"), lab.authority.revoked)
    folder = LabCluster(tmp_path, "other").member("alice")
    member = load_member(folder)
    assert (member.cluster, member.revocations.version) == ("other", 0)


def test_a_changed_certificate_is_refused(lab):
    folder = lab.member("alice", groups="lab-*")
    certificate = load_certificate(folder / "node.cert")
    changed = {**certificate.metadata, "groups": "*"}
    save_certificate(Certificate(certificate.public_key, certificate.secret_key, changed), folder / "node.cert")
    with pytest.raises(InvalidKey, match="not signed"):
        load_member(folder)


def test_a_name_belongs_to_one_member(lab):
    lab.member("alice")
    with pytest.raises(InvalidConfig, match="--renew"):
        lab.authority.issue(new_request("alice"))
    lab.member("alice", renew=True)
    assert len(list(lab.authority.issued())) == 2
    assert lab.authority.revoke("alice", former_only=True)
    assert len(lab.authority.revoked.keys) == 1
    assert len(lab.authority.revoke("alice")) == 2
    lab.authority.issue(new_request("alice"))


def test_a_renewed_member_keeps_its_permissions(lab):
    """Regression test: with its next key, a member that was limited to some groups could join all."""
    lab.member("guest", groups="lab-*", room="7")
    request = new_request("guest")
    renewed = lab.authority.issue(request, renew=True)
    assert (renewed.metadata["groups"], renewed.metadata["room"]) == ("lab-*", "7")
    assert lab.authority.issue(request, days=30).metadata["groups"] == "lab-*", "the same key, for a longer validity"
    assert lab.authority.issue(request, groups="*").metadata["groups"] == "*"
    lab.authority.revoke("guest")
    assert "groups" not in lab.authority.issue(new_request("guest")).metadata, "another member with this name"


def test_a_new_member_gets_only_the_groups_of_its_request(lab):
    asked = new_request("guest")
    request = Certificate(asked.public_key, None, {**asked.metadata, "groups": "lab-*", "role": "admin"})
    metadata = lab.authority.issue(request).metadata
    assert metadata["groups"] == "lab-*"
    assert "role" not in metadata, "the authority has not confirmed it"


def test_the_current_key_of_a_member_is_no_former_one(lab):
    """Regression test: a key that was signed twice, for a longer validity, counted as its own former key."""
    request = new_request("alice")
    for days in (30, 60):
        lab.authority.issue(request, days=days)
    with pytest.raises(InvalidConfig, match="only one key"):
        lab.authority.revoke("alice", former_only=True)
    assert not lab.authority.revoked.keys


def test_a_member_keeps_its_certificate_if_a_new_one_cannot_be_signed(lab):
    """Regression test: the former certificate was moved away first. After an error, the name of the member was free,
    and the next invitation could take it."""
    lab.member("alice")
    before = load_certificate(lab.authority.directory / "issued" / "alice.cert")
    request = new_request("alice")
    unsignable = Certificate(request.public_key, None, {"name": "alice", "signing-key": "none"})
    with pytest.raises(InvalidKey, match="signing key"):
        lab.authority.issue(unsignable, renew=True)
    with pytest.raises(InvalidKey, match="too large"):
        lab.authority.issue(request, renew=True, groups="lab," * 2000)
    assert list(lab.authority.issued()) == [before]
    with pytest.raises(InvalidConfig, match="a member 'alice' already"):
        lab.authority.issue(request)


def test_an_authority_can_be_founded_again_after_a_full_disk(tmp_path, monkeypatch):
    """Regression test: the public file was there without the secret one. The directory then belonged to a cluster that
    had no authority."""

    def full(*arguments, private=False):
        if private:
            raise OSError(errno.ENOSPC, "No space left on device")
        save_zpl(*arguments)

    with monkeypatch.context() as patch:
        patch.setattr(authority, "save_zpl", full)
        with pytest.raises(OSError, match="No space"):
            Authority.found(tmp_path / "lab", "lab")
    assert Authority.found(tmp_path / "lab", "lab").cluster == "lab"


@pytest.mark.parametrize("name", ["", ".hidden", "a/b", "a b", "x" * 64, "ä", "../up"])
def test_names_must_be_valid_file_names(name):
    with pytest.raises(InvalidConfig, match="cannot name a member"):
        check_member_name(name)


def test_reserved_metadata_are_refused(lab):
    with pytest.raises(InvalidConfig, match="expires"):
        lab.authority.issue(new_request("alice"), expires="never")


def test_revocation_lists_grow_with_increasing_versions(lab):
    for name in ("alice", "bob"):
        lab.member(name)
    with pytest.raises(InvalidConfig, match="there are: alice, bob"):
        lab.authority.revoke("carol")
    lab.authority.revoke("alice")
    first = lab.authority.revoked
    lab.authority.revoke("bob")
    second = lab.authority.revoked
    assert second.version > first.version
    assert second.keys > first.keys


def test_hidden_files_in_a_restored_backup_do_not_prevent_a_revocation(lab):
    lab.member("alice")
    (lab.authority.directory / "issued" / "._alice.cert").write_bytes(b"\0\5\x16\7\0\2\0\0Mac OS X")
    assert lab.authority.revoke("alice")


def test_revocations_at_the_same_time_are_all_kept(lab):
    """Regression test: two commands read the list, added their keys, and the last one replaced the other's list."""
    names = [f"member{number}" for number in range(8)]
    for name in names:
        lab.member(name)
    with ThreadPoolExecutor(len(names)) as commands:
        revoked = {key for keys in commands.map(lab.authority.revoke, names) for key in keys}
    assert lab.authority.revoked.keys == revoked
    assert len(revoked) == len(names)


def test_a_forged_revocation_list_raises_an_error(lab):
    folder = lab.member("alice")
    lab.authority.revoke("alice")
    revoked = lab.authority.revoked
    forged = Revocations(revoked.version, frozenset(), revoked.signature)
    (folder / "revoked").write_text("revocations\n    version = 5\n")
    with pytest.raises(InvalidKey, match=r"[/\\]revoked is damaged.* another member"):
        load_member(folder)
    save_revoked(folder, forged)
    with pytest.raises(InvalidKey, match="not signed"):
        load_member(folder)
    save_revoked(folder, revoked)
    assert load_member(folder).revocations == revoked
    assert has_mode(folder / "revoked", 0o600)


def test_enrolling_again_keeps_and_reports_a_damaged_revocation_list(lab, caplog):
    folder = lab.member("alice")
    lab.member("bob")
    lab.authority.revoke("bob")
    member, revoked = load_member(folder), lab.authority.revoked
    save_revoked(folder, revoked._replace(version=revoked.version ^ 1))
    authority.join_cluster(folder, member.cluster, member.authority, member.certificate)
    assert "revoked is damaged (its signature is wrong)" in caplog.text
    assert (folder / "revoked.damaged").exists()


def test_no_certificate_is_issued_with_a_clock_that_is_years_behind(lab, monkeypatch):
    """Members with the right time would refuse its owner as expired."""
    monkeypatch.setattr(authority.time, "time", lambda: 3600.0)
    with pytest.raises(InvalidConfig, match="set the clock first"):
        lab.member("alice")


def test_a_renewal_is_later_than_the_certificate_that_it_replaces(lab, virtual):
    virtual(authority).at = EARLIEST_UNIX_TIME
    first, second = (credential_of(lab.authority.issue(new_request("alice"), days=1, renew=True)) for _ in range(2))
    assert (second.issued - first.issued, second.expires - second.issued) == (1, 86400)


def test_a_damaged_certificate_stops_only_the_revocation_of_its_member(lab, monkeypatch):
    monkeypatch.setattr(authority, "MAX_REVOKED_KEYS", 1)
    for name in ("alice", "bob"):
        lab.member(name)
    damaged = lab.authority.directory / authority.ISSUED_FOLDER / "bob.cert"
    damaged.write_text(damaged.read_text().replace("bob", "bib"))
    with pytest.raises(zyre.InvalidConfig, match="damaged"):
        lab.authority.revoke("bob")
    assert len(lab.authority.revoke("alice")) == 1
