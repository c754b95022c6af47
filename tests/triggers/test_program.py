"""Real programs: their data, their end, and their children."""

import json
import os
import subprocess
import sys
from pathlib import Path

import pytest

from tests.support.nodes import until
from tests.support.patience import PATIENCE, patience
from zyre.errors import InvalidConfig
from zyre.events import Exit, Refused, ReliableShout, Whisper
from zyre.identity import PeerId
from zyre.support.event_json import event_record, json_line
from zyre.triggers.machine import Batch, Item
from zyre.triggers.program import Program, runnable

PEER = PeerId("A" * 32)


def batch(*events, address="tcp://10.0.0.7:1"):
    return Batch(tuple(Item(event, json_line(event_record(event)), address) for event in events), 0)


def python(code):
    return [sys.executable, "-S", "-c", code]


def script(path, text):
    path.write_text(text)
    path.chmod(0o755)
    return str(path)


@pytest.mark.not_on_windows("has no POSIX shell")
def test_names_of_strangers_are_only_data(tmp_path):
    """A node called $(reboot), with everything that means something to a shell."""
    name = f"$(touch {tmp_path}/1) `touch {tmp_path}/2`; touch {tmp_path}/3 | \"'\\ é\n--help\0"
    code = "import json, os, sys; json.dump([dict(os.environ), sys.argv[1:], sys.stdin.read()], open('out', 'w'))"
    shell = script(tmp_path / "wake", f'cd {tmp_path}\n{sys.executable} -c "{code}" "$ZYRE_NAME" $1\n')
    run = Program([shell, "$HOME"], 60).run(batch(Exit(PEER, name, "crashed"), Exit(PEER, "b", "left")))
    assert (run.code, run.trouble, run.events) == (0, "", 2)
    variables, arguments, lines = json.loads((tmp_path / "out").read_text())
    given = {key: value for key, value in variables.items() if key.startswith("ZYRE_") and "TEST" not in key}
    plain = name.replace("\0", "")
    assert arguments == [plain, "$HOME"]
    assert given["ZYRE_NAME"] == plain
    assert (given["ZYRE_EVENT"], given["ZYRE_REASON"], given["ZYRE_COUNT"]) == ("exit", "crashed", "2")
    assert (given["ZYRE_PEER"], given["ZYRE_ADDRESS"]) == (PEER, "tcp://10.0.0.7:1")
    assert [json.loads(line)["name"] for line in lines.splitlines()] == [name, "b"]
    assert {path.name for path in tmp_path.iterdir()} == {"wake", "out"}


@pytest.mark.parametrize(
    ("event", "shown"),
    [
        (Refused(PEER, "", "wrong secret", "10.0.0.7"), "refused wrong secret 10.0.0.7"),
        (ReliableShout(PEER, "a", "G", (b"x",), 1), "shout  tcp://10.0.0.7:1"),
    ],
)
def test_the_environment_names_the_kind_and_the_reason(tmp_path, event, shown):
    address = "" if isinstance(event, Refused) else "tcp://10.0.0.7:1"
    code = "import os; print(*(os.getenv(f'ZYRE_{name}', '') for name in ('EVENT', 'REASON', 'ADDRESS')))"
    with open(tmp_path / "out", "wb") as out:
        Program(python(code), 60, out).run(batch(event, address=address))
    assert (tmp_path / "out").read_text() == shown + "\n"


@pytest.mark.parametrize(("size", "passed"), [(32 * 1024, 32 * 1024), (32 * 1024 + 1, 0), (5_000_000, 0)])
def test_a_program_that_reads_nothing_gets_messages_up_to_32_kib_in_its_environment(size, passed):
    program = Program(python(f"import os; assert len(os.getenv('ZYRE_CONTENT', '')) == {passed}"), 60)
    run = program.run(batch(Whisper(PEER, "a", (b"x" * size,))))
    assert (run.code, run.trouble, run.seconds < PATIENCE) == (0, "", True)


def test_an_exit_code_is_named():
    run = Program(python("raise SystemExit(3)"), 60).run(batch(Exit(PEER, "a", "left")))
    assert run.trouble == "failed with exit code 3"


def test_a_program_is_ended_on_a_system_without_waitid(monkeypatch):
    monkeypatch.delattr(os, "waitid", raising=False)
    run = Program(python("import time; time.sleep(600)"), 0.05).run(batch(Exit(PEER, "a", "left")))
    assert "was ended after" in run.trouble


@pytest.mark.not_on_windows("has no POSIX shell")
def test_failures_are_named(tmp_path):
    events = batch(Exit(PEER, "a", "left"))
    assert Program(["sh", "-c", "kill -9 $$"], 60).run(events).trouble == "was ended by SIGKILL"
    vanishing = Program([script(tmp_path / "x", "#!/bin/sh\n")], 60)
    (tmp_path / "x").unlink()
    run = vanishing.run(events)
    assert run.code is None
    assert "cannot be started: No such file" in run.trouble


@pytest.mark.not_on_windows("has no pseudo-terminals")
def test_a_program_that_asks_at_the_terminal_is_ended():
    """Such as ssh, which asks for a password there. The system stops it, because the terminal belongs to `zyre on`."""
    inner = """
from tests.triggers.test_program import PEER, Exit, Program, batch
print(Program(["sh", "-c", "read word < /dev/tty"], 600).run(batch(Exit(PEER, "a", "left"))).trouble)
"""
    outer = f"import pty, sys; pty.spawn([sys.executable, '-c', {inner!r}])"
    command = [sys.executable, "-c", outer]
    done = subprocess.run(command, stdin=subprocess.DEVNULL, capture_output=True, timeout=PATIENCE, check=True)
    assert done.stdout.decode().strip() == "was ended, because it asked for input at the terminal"


def is_running(pid):
    try:
        return "Z" not in Path(f"/proc/{pid}/stat").read_text().rpartition(")")[2].split()[0]
    except FileNotFoundError, ProcessLookupError:
        return False


@pytest.mark.only_on_linux("has no /proc")
def test_a_program_that_never_ends_is_ended_with_its_children(tmp_path):
    """The child ignores the polite signal, and the program saves its data after it."""
    pid, saved = tmp_path / "pid", tmp_path / "saved"
    save = f"trap 'sleep 0.1; touch {saved}; exit' TERM"
    child = "(trap '' TERM; while :; do sleep 1000; done) &"
    hang = script(
        tmp_path / "hang",
        f"#!/bin/sh\n{save}\n{child}\necho $! > {tmp_path}/new\nmv {tmp_path}/new {pid}\nwait\n",
    )
    for timeout in (0.5, patience(1.0), PATIENCE):
        run = Program([hang], timeout).run(batch(Exit(PEER, "a", "left")))
        assert "with its children" in run.trouble
        assert timeout <= float(run.trouble.split()[3]) <= run.seconds + 0.1
        if pid.exists():  # otherwise the program was ended before it had a child
            break
    until(lambda: not is_running(int(pid.read_text())), "the child has ended")
    assert saved.exists()


@pytest.mark.parametrize(
    ("content", "mode", "cause"),
    [
        (b"#!/bin/sh\r\necho\r\n", 0o755, "line ends of Windows"),
        (b"\xef\xbb\xbf#!/bin/sh\n", 0o755, "byte order mark"),
        (b"#!/no/such/shell\n", 0o755, "'/no/such/shell', which does not exist"),
        (b"#!/bin/sh\n", 0o644, r"chmod \+x"),
        (None, 0, "no such program"),
    ],
)
@pytest.mark.not_on_windows("has no POSIX shell")
def test_files_that_cannot_run_are_refused_with_the_cause(tmp_path, content, mode, cause):
    path = tmp_path / "wake-me"
    if content is not None:
        path.write_bytes(content)
        path.chmod(mode)
    with pytest.raises(InvalidConfig, match=cause):
        runnable([str(path)])


@pytest.mark.not_on_windows("has no POSIX shell")
def test_a_script_in_this_folder_that_may_not_be_run(tmp_path, monkeypatch):
    """The advice for ``./wake-me`` was to write ``./wake-me``."""
    monkeypatch.chdir(tmp_path)
    Path("wake-me").write_text("echo")
    with pytest.raises(InvalidConfig, match=r"chmod \+x \./wake-me"):
        runnable(["./wake-me"])
    with pytest.raises(InvalidConfig, match=r"write \./wake-me"):
        runnable(["wake-me"])


def test_a_program_that_may_not_be_read_can_be_run(monkeypatch):
    """The tests may run as root, which can read all files. So the refusal comes from a replaced function."""

    def refuse(path, mode):
        raise PermissionError(13, "Permission denied", path)

    monkeypatch.setattr("builtins.open", refuse)
    command = runnable(python("pass"))
    monkeypatch.undo()
    assert Program(command, PATIENCE).run(batch(Exit(PEER, "a", "left"))).code == 0


def test_commands_that_are_no_programs(tmp_path):
    with pytest.raises(InvalidConfig, match="folder"):
        runnable([str(tmp_path)])
    with pytest.raises(InvalidConfig, match="name a program"):
        runnable([])
