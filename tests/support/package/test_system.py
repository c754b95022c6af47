"""The rules for Windows that can be checked on every system. tests/systems/wine runs the commands that use them."""

import errno
import socket
import sys
from unittest.mock import AsyncMock

import pytest
from starlette.staticfiles import StaticFiles

from tests.cli.command import run
from zyre.cli import _windows_arguments
from zyre.support.system.command_lines import quote, split_command
from zyre.support.system.processes import _for_windows
from zyre.support.system.server_loop import _next_client
from zyre.web.files.site_files import LocalFiles


@pytest.mark.parametrize(
    ("word", "quoted"),
    [
        (r"C:\Users\Jörg\a.txt", r"C:\Users\Jörg\a.txt"),
        ("Tom & Jerry's 100%", '"Tom & Jerry\'s 100%"'),
        ("my folder\\", r'"my folder\\"'),
        ('"$(date)" %PATH%', '"??(date)? ?PATH%"'),
        ("file:///a%20b%20c", '"file:///a%20b%20c"'),
        ("", '""'),
    ],
)
def test_a_text_is_one_word_for_both_shells_of_windows(monkeypatch, word, quoted):
    monkeypatch.setattr(sys, "platform", "win32")
    assert quote(word) == quoted


@pytest.mark.parametrize(("system", "program"), [("win32", r"bin\sort"), ("linux", "binsort")])
def test_a_backslash_is_no_escape_on_windows(monkeypatch, system, program):
    monkeypatch.setattr(sys, "platform", system)
    assert split_command(r'bin\sort "a b" #1') == [program, "a b", "#1"]


@pytest.mark.parametrize("command", ["echo hello", [r"C:\a.BAT"], ["a.cmd"], [r"C:\Windows\cmd.EXE", "/c", "a"]])
def test_variables_for_cmd_lack_its_syntax(command):
    assert _for_windows(command, {"NAME": 'ä"&\n'})[1] == {"NAME": "ä___", "UNCHANGED_NAME": 'ä"&\n'}


def test_other_programs_get_arguments_and_variables_unchanged():
    given = ["a.exe", "R&D"], {"NAME": "R&D"}
    assert _for_windows(*given) == given


def test_only_commands_for_files_expand_patterns_on_windows():
    assert _windows_arguments(words := ["shout", "G", "*", "$PATH", "~"]) == words
    assert _windows_arguments(["send", "*.jpg", "anna"]) is None


def test_a_server_asks_windows_for_no_device_drive_or_stream(monkeypatch):
    """A request for /com1 opened the serial port."""
    monkeypatch.setattr(StaticFiles, "lookup_path", lambda _, path: (path, None))
    monkeypatch.setattr(sys, "platform", "win32")
    files = [".", "console.js", r"a b\日本.html", r".well-known\a"]
    others = ["com1", r"a\AUX.txt", "conin$", "nul ", "C:a", r"\a", r"\\computer\a", "a::$DATA", "a.key.", "a*"]
    assert [path for path in files + others if LocalFiles().lookup_path(path)[0]] == files


@pytest.mark.parametrize("code", [64, 59])
async def test_a_server_skips_clients_that_are_gone_but_no_other_errors(code):
    gone = OSError(errno.EINVAL, "The specified network name is no longer available")
    gone.winerror = code
    with socket.socket() as client:
        accept = AsyncMock(side_effect=[gone, ConnectionResetError(), (client, "here"), OSError(errno.EBADF, "closed")])
        assert await _next_client(accept) == (client, "here")
    with pytest.raises(OSError, match="closed"):
        await _next_client(accept)


def test_pipes_carry_utf8_whatever_the_code_page_is(monkeypatch):
    monkeypatch.delenv("PYTHONIOENCODING", raising=False)
    code = """if True:
        import sys
        from zyre.cli.common.terminal import guard_streams
        for stream in (sys.stdin, sys.stdout, sys.stderr):
            stream.reconfigure(encoding="cp1252")
        sys.platform = "win32"
        guard_streams()
        print(*input())
        sys.exit(chr(0x2588))
"""
    assert run(first=code, stdin="日本\r\n".encode("utf-8-sig")) == (1, ["日 本"], "█\n")
