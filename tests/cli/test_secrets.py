"""No password or key stays in the process list, and each can come from a prompt, a file or a variable."""

import os
import re
import subprocess
import sys

import click
import psutil
import pytest
from click.testing import CliRunner

from tests.pages.host import Host, opens
from tests.support.nodes import until
from tests.support.patience import PATIENCE
from zyre.cli import cli
from zyre.cli.common.secret_values import AddressWithSecret, Secret, read_secret
from zyre.cli.messages.sockets import _option
from zyre.sockets import option_table
from zyre_command import without_secrets

SECRET = "hunter2-marshmallow"
#: Options with such a word in their name, whose value is a path or a public name.
NO_SECRETS = {"--keys", "--tls-key"}
shows_arguments = pytest.mark.skipif(sys.platform == "win32", reason="Windows hides them from other users")


def commands(command=cli, path=()):
    yield path, command
    if isinstance(command, click.Group):
        context = click.Context(command)
        for name in command.list_commands(context):
            yield from commands(command.get_command(context, name), (*path, name))


def shown(*words):
    return b" ".join(without_secrets([word.encode() for word in words])).decode()


def test_each_option_with_a_secret_is_hidden_and_can_name_its_source():
    found = set()
    for path, command in commands():
        for option in command.params:
            name = option.opts[0]
            is_flag = getattr(option, "is_flag", False)
            if (
                re.search(r"^--.*(passw|secret|token|key|\bpin|\bcode)", name)
                and not is_flag
                and name not in NO_SECRETS
            ):
                assert type(option.type) is Secret, (path, name)
            if type(option.type) is Secret:
                found.add(name)
                assert SECRET not in shown(*path, name, SECRET, f"{name}={SECRET}")
        if "[CODE" in "".join(command.collect_usage_pieces(click.Context(command))):
            found.add(" ".join(path))
            assert "walnut" not in shown(*path, "7-walnut-copper") + shown(*path, "--json", "7", "walnut", "copper")
    assert found == {"--key", "--pin", "--wifi-password", "pair", "private join"}


def test_each_secret_option_of_libzmq_is_hidden_and_can_name_its_source(monkeypatch):
    monkeypatch.setenv("MINE", SECRET)
    with open(option_table.__file__, encoding="utf-8") as table:
        names = re.findall(r"(?m)^(\w*(?:passw|secret)\w*) +\|", table.read())
    assert len(names) >= 3
    for name in names:
        assert SECRET not in shown("sockets", "pub", "-o", f"{name}={SECRET}", f"--option={name}={SECRET}")
        assert _option(f"{name}=env:MINE") == (name, SECRET)


@pytest.mark.parametrize(
    ("given", "expected"),
    [
        ("bridge mqtt://mia:a@b/c@broker:1884 --group A", "bridge mqtt://*********@broker:1884 --group A"),
        ("bridge nats://token@hub", "bridge nats://*****@hub"),
        ("web --camera=http://cam/live?user=mia&password=abc", "web --camera=http://cam/live?user=mia&password=***"),
        ("web --key é --http 80", "web --key ** --http 80"),
        *((line, line) for line in ("web --tls-key a.pem", "pair remove desk", "shout pair mia@home", "web --key", "")),
    ],
)
def test_only_secrets_are_hidden(given, expected):
    assert shown(*given.split()) == expected


@pytest.mark.parametrize("encoding", ["utf-8", "utf-8-sig", "utf-16"])
def test_a_secret_comes_from_a_file_or_a_variable(tmp_path, monkeypatch, encoding):
    (tmp_path / "key").write_bytes(" é:x \r\nmore".encode(encoding))
    monkeypatch.setenv("MINE", "file:y")
    texts = (f"file:{tmp_path / 'key'}", "env:MINE", "file", "a-b", "")
    assert [read_secret(text, "key") for text in texts] == [" é:x ", "file:y", "file", "a-b", ""]


@pytest.mark.parametrize(
    ("source", "cause"),
    [("env:UNSET", "the variable UNSET is empty"), ("file:none", "cannot be read"), (f"file:{os.devnull}", "is empty")],
)
def test_a_missing_secret_never_opens_a_site(source, cause):
    result = CliRunner().invoke(cli, ["web", "chat", "--interface", "lo", "--for", "0.1", "--key", source])
    assert (result.exit_code, cause in result.output) == (2, True)


@pytest.mark.parametrize(
    ("given", "expected"),
    [
        ("mqtt://mia:env:MINE@broker:1884", "mqtt://mia:p%40%2Fw@broker:1884"),
        ("nats://env:MINE@hub", "nats://p%40%2Fw@hub"),
        ("rtsp://mia:file:{file}@camera/live", "rtsp://mia:p%40%2Fw@camera/live"),
        *((text, text) for text in ("mqtt://mia:a-@broker", "mqtt://broker", "/dev/video0", "file:a@b.mp4", "-")),
    ],
)
def test_the_password_in_an_address_can_name_its_source(tmp_path, monkeypatch, given, expected):
    monkeypatch.setenv("MINE", "p@/w")
    (file := tmp_path / "a@b").write_text("p@/w\n")
    assert AddressWithSecret("password").convert(given.format(file=file), None, None) == expected


@pytest.mark.slow
@shows_arguments
def test_a_running_site_shows_no_secret_and_uses_it(port, tmp_path, monkeypatch):
    monkeypatch.setenv("HOME", str(tmp_path))
    with Host("chat", "--key", SECRET, "--wifi", "Camp", f"--wifi-password={SECRET}", port=port) as host:
        line = " ".join(psutil.Process(host.process.pid).cmdline())
        assert (SECRET in line, "web chat --key ***" in line, "--wifi Camp" in line) == (False, True, True)
        assert host.url.endswith(f"#{SECRET}")
        assert opens(host.url)


@pytest.mark.slow
@shows_arguments
@pytest.mark.parametrize("options", [(), ("-u", "-X", "utf8")])
def test_a_waiting_command_shows_no_code(port, options):
    words = ("pair", "7-walnut-copper", "--interface", "lo", "--host", "127.0.0.1:9", "--port", str(port))
    # The command stops itself at its end, so that it can be looked at however soon it fails.
    code = "import atexit, os, runpy, signal; atexit.register(os.kill, os.getpid(), signal.SIGSTOP); "
    code += "runpy.run_module('zyre', run_name='__main__')"
    with subprocess.Popen([sys.executable, *options, "-c", code, *words], stderr=subprocess.DEVNULL) as process:
        try:
            until(lambda: "*" * len(words[1]) in psutil.Process(process.pid).cmdline())
        finally:
            process.kill()


@pytest.mark.slow
def test_a_script_passes_a_secret_as_the_first_line_of_the_input():
    code = "from zyre.cli.common.secret_values import read_secret; print([read_secret('-', 'key'), input()])"
    done = subprocess.run(
        [sys.executable, "-c", code], input=b"abc\r\nrest\n", capture_output=True, timeout=PATIENCE, check=True
    )
    assert done.stdout.strip() == b"['abc', 'rest']"


@pytest.mark.slow
@pytest.mark.skipif(sys.platform == "win32", reason="needs a pseudo-terminal")
def test_a_terminal_asks_for_a_secret_and_does_not_show_it():
    import pty
    import select

    ours, theirs = pty.openpty()
    code = "from zyre.cli.common.secret_values import read_secret; print(read_secret('-', 'key')[::-1])"
    options = dict.fromkeys(("stdin", "stdout", "stderr"), theirs)
    with subprocess.Popen([sys.executable, "-c", code], start_new_session=True, **options) as process:
        try:
            screen = b""
            for expected, typed in ((b"key: ", b"walnut\n"), (b"tunlaw", b"")):
                while expected not in screen:
                    assert select.select([ours], [], [], PATIENCE)[0], screen
                    screen += os.read(ours, 1000)
                os.write(ours, typed)
            assert b"walnut" not in screen
        finally:
            process.kill()
            os.close(ours)
            os.close(theirs)
