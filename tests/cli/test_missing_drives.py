"""A drive that is not mounted yet is no wrong option: systemd restarts a service only after other errors."""

import click
import pytest
from click.testing import CliRunner

from zyre.cli import cli
from zyre.cli.common.errors_and_exit_codes import ExitCode, SystemFailure
from zyre.cli.common.options import DrivePath


def parameters(command):
    if command.name != "sign":  # a person runs it once, with a file on a stick
        yield from command.params
    context = click.Context(command)
    for name in command.list_commands(context) if isinstance(command, click.Group) else ():
        yield from parameters(command.get_command(context, name))


@pytest.fixture
def unmounted(tmp_path, monkeypatch):
    monkeypatch.setattr("zyre.support.disk.drives._MOUNT_PLACES", (str(tmp_path / "media"),))
    return str(tmp_path / "media" / "usb" / "Films")


def test_each_path_that_must_exist_tells_a_missing_drive_from_a_mistake(unmounted, tmp_path):
    kinds = [one.type for one in parameters(cli) if getattr(one.type, "exists", False)]
    assert kinds
    for kind in kinds:
        with pytest.raises(SystemFailure, match="is its drive connected"):
            kind.convert(unmounted, None, None)
        with pytest.raises(click.BadParameter):
            kind.convert(str(tmp_path / "Flims"), None, None)


def test_a_shared_folder_without_its_drive_is_a_problem_of_the_disk(unmounted):
    result = CliRunner().invoke(cli, ["share", unmounted, "films", "--interface", "lo"])
    assert result.exit_code == ExitCode.SYSTEM_FAILURE


def test_no_folder_or_store_is_created_in_an_empty_mount_point(unmounted, tmp_path):
    (tmp_path / "media" / "usb").mkdir(parents=True)
    names = {"folder", "store", "photos", "review", "inbox", "notes"}
    kinds = [one.type for one in parameters(cli) if one.name in names and isinstance(one.type, click.Path)]
    assert len(kinds) > 10
    for kind in kinds:
        with pytest.raises(SystemFailure, match="is its drive connected"):
            kind.convert(unmounted, None, None)


@pytest.mark.parametrize(("name", "warns"), [("new", True), ("empty", True), ("used/new", True), ("used", False)])
def test_a_plain_folder_beside_the_drives_still_serves(unmounted, tmp_path, capsys, name, warns):
    for folder in ("empty", "used/photos"):
        (tmp_path / "media" / folder).mkdir(parents=True)
    DrivePath().convert(str(tmp_path / "media" / name), None, None)
    assert ("no drive is mounted" in capsys.readouterr().err) == warns
