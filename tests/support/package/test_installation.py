"""The command in a "needs ..." message fits the way in which zyre was installed. ``make install-check`` runs them."""

import shlex
import shutil
import sys
from importlib.metadata import metadata

import pytest
from packaging.requirements import Requirement

from zyre.cli.common.line_wrapping import fit
from zyre.support import installation
from zyre.support.installation import how_to_install, missing_module, missing_module_for_guests
from zyre.support.system import wheels
from zyre.support.system.wheels import Interpreter


@pytest.fixture
def command(monkeypatch, tmp_path):
    """The command for an origin, in an environment that is activated."""
    monkeypatch.setattr(sys, "prefix", str(tmp_path / "env"))
    monkeypatch.setattr(sys, "executable", "/env/bin/python")
    monkeypatch.setattr(shutil, "which", lambda name: str(tmp_path / "env" / "bin" / name))
    monkeypatch.setattr("importlib.util.find_spec", lambda name: object())
    monkeypatch.setattr(wheels, "this_interpreter", lambda: Interpreter("3.11", "linux", "x86_64"))

    def command(extra="web", **origin):
        monkeypatch.setattr(installation, "_origin", lambda: origin)
        return how_to_install(extra).splitlines()[-1].strip().replace('"', "'")  # the quotes of Windows

    return command


def test_a_clone_is_named_from_where_the_user_is(command, tmp_path, monkeypatch):
    (clone := tmp_path / "my zyre").mkdir()
    assert command(url=clone.as_uri(), dir_info={}) == f"pip install '{clone}[web]'"
    monkeypatch.chdir(clone)
    assert command(url=clone.as_uri(), dir_info={}) == "pip install '.[web]'"
    assert command(url=clone.as_uri(), dir_info={"editable": True}) == "pip install -e '.[web]'"


def test_a_wheel_is_named_while_it_exists(command, tmp_path):
    wheel = tmp_path / "zyre-0.1.0-py3-none-any.whl"
    assert command(url=wheel.as_uri(), archive_info={}) == command()
    wheel.touch()
    assert command(url=wheel.as_uri(), archive_info={}) == f"pip install '{wheel}[web]'"


@pytest.mark.parametrize("extra", metadata("zyre").get_all("Provides-Extra"))
def test_without_an_origin_no_index_is_asked_for_zyre(command, extra):
    _, _, *packages = shlex.split(command(extra))
    assert packages
    assert "zyre" not in [Requirement(package).name for package in packages]


def test_without_an_origin_the_packages_of_included_extras_are_named(command):
    assert command("share") == "pip install 'pathspec>=1.0' 'watchfiles>=0.22'"
    assert "pycrdt" in command("web")


def test_addresses_name_the_same_version(command):
    git = {"vcs": "git", "commit_id": "ab12", "requested_revision": "main"}
    assert (
        command(url="https://a.test/z.git", vcs_info=git) == "pip install 'zyre[web] @ git+https://a.test/z.git@ab12'"
    )
    assert command(url="file:///z", vcs_info=git) == "pip install 'zyre[web] @ git+file://localhost/z@ab12'"
    assert command(url="https://a.test/z.whl", archive_info={}) == "pip install 'zyre[web] @ https://a.test/z.whl'"


def test_the_installer_is_that_of_this_environment(command, monkeypatch, tmp_path):
    monkeypatch.setattr(shutil, "which", lambda name: f"/usr/bin/{name}")
    assert command().startswith("/env/bin/python -m pip install ")
    monkeypatch.setattr("importlib.util.find_spec", lambda name: None)
    assert command().startswith("uv pip install --python /env/bin/python ")
    (tmp_path / "env").mkdir()
    (tmp_path / "env" / "pipx_metadata.json").touch()
    assert command().startswith("pipx runpip env install ")


def test_windows_gets_its_own_quotes(command, monkeypatch):
    monkeypatch.setattr(sys, "platform", "win32")
    monkeypatch.setattr(installation, "_origin", dict)
    assert ' "starlette>=1.0" ' in how_to_install("web")  # without quotes, > would write a file


def test_the_one_file_has_no_pip(command, monkeypatch):
    monkeypatch.setattr(sys, "frozen", True, raising=False)
    assert command().endswith("build it again with 'make program'")


def test_a_terminal_does_not_break_the_command(monkeypatch):
    monkeypatch.setenv("COLUMNS", "20")
    terminal = type("Terminal", (), {"isatty": lambda self: True})()
    message = how_to_install("web")
    assert fit(message, terminal) != message
    assert fit(message, terminal).splitlines()[-1] == message.splitlines()[-1]


def test_a_backport_is_named_only_for_the_pythons_that_need_it(monkeypatch):
    lines = ["needed>=1; python_version < '3.99' and extra == 'x'", "old; python_version < '3.11' and extra == 'x'"]
    monkeypatch.setattr("importlib.metadata.requires", lambda name: lines)
    assert installation._packages_of("x") == ["needed>=1"]


@pytest.mark.parametrize(
    ("interpreter", "module", "extra"),
    [
        (Interpreter("3.13", "win32", "ARM64"), "pycrdt", "documents"),
        (Interpreter("3.15", "linux", "x86_64", is_free_threaded=True), "pycrdt", "documents"),
        (Interpreter("3.13", "linux", "armv7l"), "cryptography.x509", "security"),
        (Interpreter("3.13", "android", "aarch64"), "cryptography", "localsend"),
    ],
)
def test_no_command_is_advised_for_a_package_without_a_wheel(monkeypatch, interpreter, module, extra):
    monkeypatch.setattr(wheels, "this_interpreter", lambda: interpreter)
    for message in (how_to_install(extra), missing_module(module, "web")):
        assert f"there is no wheel of {module.partition('.')[0]}" in message
        assert str(interpreter) in message
        assert "pip" not in message
    assert "Run:" in missing_module("starlette", "web")
    assert "Run:" in how_to_install("share")  # it can do without watchfiles


def test_guests_learn_no_path_of_the_computer(command):
    assert missing_module_for_guests("pillow_heif", "web") == "pillow_heif; it comes with the extra 'web'"


def test_a_later_python_may_have_got_its_wheel_by_now(command, monkeypatch):
    monkeypatch.setattr(wheels, "this_interpreter", lambda: Interpreter("3.99", "linux", "x86_64"))
    assert missing_module("PIL", "web").endswith("pip install --only-binary :all: pillow")


def test_an_intel_mac_is_advised_the_last_cryptography_with_its_wheel(command, monkeypatch):
    monkeypatch.setattr(wheels, "this_interpreter", lambda: Interpreter("3.13", "darwin", "x86_64"))
    assert "'cryptography<49'" in command("security")
