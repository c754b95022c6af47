import json
import os
import shutil
import stat
from datetime import UTC, datetime

import pytest
from click.testing import CliRunner

import zyre
from tests.support.disk import files_up_to, needs_file_limit
from zyre.cli import cli
from zyre.cli.common.errors_and_exit_codes import ExitCode
from zyre.engine.security.authority import load_member


def run(*arguments):
    result = CliRunner().invoke(cli, ["keys", *map(str, arguments)])
    return result.exit_code, result.output


def test_a_certificate_is_made_and_shown(tmp_path):
    path = tmp_path / "alice.cert"
    code, said = run("init", path, "--meta", "role=printer")
    assert code == 0
    made = zyre.load_certificate(path)
    assert said.splitlines()[0] == made.public_key
    assert (made.metadata["name"], made.metadata["role"]) == ("alice", "printer")
    code, said = run("show", path)
    assert made.public_key in said
    assert "with its secret key" in said
    assert made.pair.secret not in said
    assert "chmod" not in said


@pytest.mark.not_on_windows("has no permission bits")
def test_secrets_are_private_and_an_open_one_is_reported(tmp_path):
    path, secret = tmp_path / "alice.cert", tmp_path / "alice.cert_secret"
    run("init", path)
    run("secret", tmp_path / "secret")
    made = zyre.load_certificate(path)
    assert {stat.S_IMODE(one.stat().st_mode) for one in (secret, tmp_path / "secret")} == {0o600}
    secret.chmod(0o644)
    assert "chmod 600" in run("show", path)[1]
    _, said = run("show", "--json", path, secret)
    records = [json.loads(line) for line in said.splitlines()]
    assert [record["open_to_others"] for record in records] == [True, True]
    assert made.pair.secret not in said


def test_a_secret_key_is_shown_under_any_file_name(tmp_path):
    """Regression test: the command looked for a file alice.key_secret."""
    assert run("init", tmp_path / "alice.cert")[0] == 0
    (tmp_path / "alice.cert_secret").rename(tmp_path / "alice.key")
    code, said = run("show", tmp_path / "alice.key")
    assert (code, "with its secret key" in said) == (0, True)


@needs_file_limit
def test_a_full_disk_leaves_no_empty_secret(tmp_path):
    """Regression test: the next attempt found the file, and a node would have refused it."""
    with files_up_to(0):
        assert run("secret", tmp_path / "secret")[0] == ExitCode.SYSTEM_FAILURE
    assert run("secret", tmp_path / "secret")[0] == 0


def test_existing_files_are_not_overwritten(tmp_path):
    path = tmp_path / "x"
    assert run("init", path)[0] == 0
    before = path.read_text()
    code, said = run("init", path)
    assert (code, path.read_text()) == (ExitCode.USAGE, before)
    assert "already exists" in said
    assert run("secret", path)[0] == ExitCode.USAGE


def test_a_secret_is_made_and_works(tmp_path, monkeypatch):
    code, first = run("secret")
    assert code == 0
    assert first != run("secret")[1]
    assert len(first.strip()) >= 32
    path = tmp_path / "secret"
    assert run("secret", path)[0] == 0
    monkeypatch.setenv("ZYRE_SECRET_FILE", str(path))
    assert zyre.Node(interface="lo").public_key


@pytest.mark.parametrize(
    ("arguments", "code", "words"),
    [
        (("show", "/nowhere/x"), ExitCode.SYSTEM_FAILURE, "No such file"),
        (("init", "/nowhere/x"), ExitCode.SYSTEM_FAILURE, "No such file"),
        (("secret", "/nowhere/x"), ExitCode.SYSTEM_FAILURE, "No such file"),
        (("init", "x", "--meta", "nonsense"), ExitCode.USAGE, "NAME=VALUE"),
        (("show",), ExitCode.USAGE, "PATHS"),
    ],
)
def test_failures_are_explained(arguments, code, words):
    result = run(*arguments)
    assert result[0] == code
    assert words in result[1]


def test_invalid_certificate_is_named(tmp_path):
    (tmp_path / "x").write_text("hello\n")
    result = CliRunner().invoke(cli, ["keys", "show", str(tmp_path / "x")])
    assert "public key" in result.output + str(result.exception)


def test_an_authority_is_founded_signs_and_revokes(tmp_path, monkeypatch):
    monkeypatch.setenv("ZYRE_MEMBERSHIP", str(tmp_path / "lab"))
    code, said = run("authority", "--node", "first", "--json")
    assert (code, json.loads(said)["cluster"], json.loads(said)["member"]) == (0, "lab", "first")
    assert zyre.Node(membership=tmp_path / "lab").public_key
    assert run("authority")[0] == ExitCode.USAGE
    before = zyre.Node(membership=tmp_path / "lab").public_key
    code, said = run("renew", "--json")
    assert (code, json.loads(said)["name"]) == (0, "first")
    assert zyre.Node(membership=tmp_path / "lab").public_key == json.loads(said)["public_key"] != before
    assert json.loads(run("revoke", "first", "--former", "--json")[1])["keys"] == [before]
    other = tmp_path / "other.cert"
    assert run("init", other)[0] == 0
    assert run("sign", other, "--groups", "lab-*")[0] == 0
    assert 'groups = "lab-*"' in other.read_text()
    shutil.copy(other, tmp_path / "lab" / "node.cert")
    with pytest.raises(zyre.InvalidKey, match="another secret key than the one beside it; 'zyre keys renew' replaces"):
        zyre.Node(membership=tmp_path / "lab")
    shutil.copy(f"{other}_secret", tmp_path / "lab" / "node.cert_secret")
    assert zyre.Node(membership=tmp_path / "lab").public_key == zyre.load_certificate(other).public_key
    code, said = run("sign", other, "--days", "1")
    assert code == 0, "the same key once more"
    code, said = run("revoke", "other", "--json")
    assert json.loads(said)["keys"] == [zyre.load_certificate(other).public_key]
    code, said = run("revoke", "nobody")
    assert (code, "there are: first, other" in said) == (ExitCode.USAGE, True)
    code, said = run("authority", "--membership", tmp_path / "the café's lab", "--json")
    assert (code, json.loads(said)["cluster"]) == (0, "the-caf--s-lab")


@pytest.mark.parametrize("kept", [["authority_secret"], ["authority_secret", "authority", "issued"]])
def test_an_authority_is_restored_from_a_backup(kept, tmp_path):
    """Regression test: ``zyre keys authority`` replaced the restored key by that of a new cluster, and each other
    command named the next one as the remedy."""
    lab, restored = ("--membership", tmp_path / "lab"), ("--membership", tmp_path / "restored")
    assert run("authority", *lab)[0] == 0
    authority = load_member(tmp_path / "lab").authority
    for path in (tmp_path / "lab").iterdir():
        if path.name not in kept:
            shutil.rmtree(path) if path.is_dir() else path.unlink()
    (tmp_path / "lab").rename(tmp_path / "restored")
    code, said = run("authority", *restored)
    assert (code, "zyre keys renew" in said) == (ExitCode.USAGE, True)
    with pytest.raises(zyre.InvalidConfig, match="zyre keys renew"):
        zyre.Node(membership=tmp_path / "restored")
    assert run("renew", *restored)[0] == 0
    assert load_member(tmp_path / "restored").authority.octets == authority.octets


@pytest.mark.parametrize("command", ["authority", "renew"])
@pytest.mark.parametrize("written", range(1, 6))
def test_an_interrupted_command_is_repaired_as_the_error_says(command, written, tmp_path, monkeypatch):
    """Ctrl-C or a power failure can come after any of the files that a command writes."""
    lab, replace, left = ("--membership", tmp_path / "lab"), os.replace, iter(range(written))

    def interrupted(source, target):
        if next(left, None) is None:
            raise KeyboardInterrupt
        replace(source, target)

    if command == "renew":
        assert run("authority", *lab)[0] == 0
    with monkeypatch.context() as patch:
        patch.setattr(os, "replace", interrupted)
        run(command, *lab)
    remedy = "'zyre keys renew'"
    try:
        load_member(tmp_path / "lab")
    except zyre.UsageError as error:
        remedy = str(error)
    assert "'zyre keys renew'" in remedy
    assert run("renew", *lab)[0] == 0
    assert load_member(tmp_path / "lab")


def test_a_new_authority_overwrites_no_certificate(tmp_path):
    assert run("init", tmp_path / "node.cert")[0] == 0
    before = (tmp_path / "node.cert_secret").read_text()
    assert run("authority", "--membership", tmp_path)[0] == ExitCode.USAGE
    assert (tmp_path / "node.cert_secret").read_text() == before


def test_a_signed_certificate_keeps_its_groups(tmp_path):
    """Regression test: a guest with a certificate for some groups could join all."""
    lab, guest = ("--membership", tmp_path / "lab"), tmp_path / "guest.cert"
    assert run("authority", *lab)[0] == 0
    assert run("init", guest, "--meta", "groups=lab-*")[0] == 0
    assert run("sign", guest, *lab)[0] == 0
    assert 'groups = "lab-*"' in guest.read_text()
    (tmp_path / "guest.cert_secret").unlink()
    expires = datetime.fromtimestamp(int(zyre.load_certificate(guest).metadata["expires"]), UTC)
    assert f"expires={expires:%Y-%m-%d}" in run("show", guest)[1]


def test_a_certificate_in_another_encoding_is_not_signed(tmp_path):
    lab, guest = ("--membership", tmp_path / "lab"), tmp_path / "guest.cert"
    assert run("authority", *lab)[0] == 0
    assert run("init", guest, "--meta", "groups=Café")[0] == 0
    guest.write_bytes(guest.read_text("utf-8").encode("latin-1"))
    (tmp_path / "guest.cert_secret").unlink()
    code, said = run("sign", guest, *lab)
    assert (code, "save the file as UTF-8" in said) == (ExitCode.USAGE, True)


def test_an_invalid_name_creates_no_cluster(tmp_path):
    """Regression test: the second attempt, with a valid name, found the directory of a cluster without members."""
    for options in (("--node", "my laptop"), ("--name", "my lab")):
        code, said = run("authority", "--membership", tmp_path / "lab", *options)
        assert (code, "cannot name a member" in said) == (ExitCode.USAGE, True)
    assert run("authority", "--membership", tmp_path / "lab", "--node", "my-laptop")[0] == 0


def test_a_home_directory_is_found_as_the_message_says(tmp_path, monkeypatch):
    """Shells replace ~ in ``--membership ~/lab``, but not in ``--membership=~/lab``."""
    for name in ("HOME", "USERPROFILE"):
        monkeypatch.setenv(name, str(tmp_path))
    monkeypatch.setenv("PROMPT", "$P$G")  # as in cmd.exe
    code, said = run("authority", "--membership=~/lab")
    assert (code, f"ZYRE_MEMBERSHIP={tmp_path / 'lab'}" in said) == (0, True)


def test_a_renewed_certificate_is_valid_for_the_given_days(tmp_path):
    lab = ("--membership", tmp_path / "lab")
    assert run("authority", *lab)[0] == 0
    assert run("renew", *lab, "--days", 30)[0] == 0
    metadata = load_member(tmp_path / "lab").certificate.metadata
    assert int(metadata["expires"]) - int(metadata["issued"]) == 30 * 86400


def test_only_the_authority_decides(tmp_path):
    for verb in (("revoke", "x"), ("sign", __file__)):
        assert run(*verb, "--membership", tmp_path)[0] == ExitCode.USAGE
