"""Commands on Windows, beside a node on Linux: their texts, their ends, and the programs that they start."""

import json
import re
import select
import socket

import pytest

import zyre
from tests.support.nodes import expect
from tests.support.patience import PATIENCE
from zyre.web.site.qr import qr_text

pytestmark = [pytest.mark.full, pytest.mark.lan]

TEXT = "日本語 Grüße $PATH \N{UNICORN FACE}"


@pytest.fixture
def anna(port):
    with zyre.Node("anna", interface="va", port=port, groups=["G"]) as node:
        yield node


def succeeds(command):
    code, error = command.end()
    assert code == 0, (command.lines, error)
    return command.lines


def test_the_demo_sees_all_its_steps(laptop):
    assert succeeds(laptop.zyre("demo", "--pace", 0))


def test_the_doctor_reaches_a_node_on_linux(laptop, anna):
    assert "10.77.0.1" in "".join(succeeds(laptop.join("doctor")))
    assert "anna" in "".join(succeeds(laptop.join("doctor", "anna")))


def test_a_piped_qr_code_is_that_of_the_link(laptop):
    web = laptop.join("web chat")
    url = re.search(r"http://\S+", web.wait_for("http://"))[0]
    for row in qr_text(url).splitlines():
        assert any(row in line for line in web.lines) or web.wait_for(re.escape(row))


@pytest.mark.parametrize("options", [[], ["--json"]])
def test_output_keeps_its_characters(laptop, anna, options):
    listen = laptop.join("listen", "G", *options)
    expect(anna, zyre.Join)
    anna.shout("G", TEXT)
    listen.wait_for(re.escape(TEXT))


def test_errors_keep_their_characters(laptop):
    assert TEXT in laptop.zyre(TEXT).end()[1]


@pytest.mark.parametrize("encoding", [None, "utf-8", "utf-8-sig", "utf-16"])
def test_arguments_and_input_keep_their_characters(laptop, anna, encoding):
    stdin = encoding and f"{TEXT}\r\n".encode(encoding)
    shout = laptop.join("shout", "--timeout", PATIENCE, "G", "-" if stdin else TEXT, stdin=stdin)
    assert expect(anna, zyre.Shout).text == TEXT
    succeeds(shout)


def test_a_closed_pipe_ends_a_command_quietly(computer):
    code = """if True:
        import os, subprocess
        reader, writer = os.pipe()
        os.close(reader)
        raise SystemExit(subprocess.call("zyre --help", stdout=writer))"""
    done = computer.run("-c", code)
    assert (done.returncode, done.stderr) == (0, "")


@pytest.mark.parametrize(
    "line",
    [
        *("listen|G", "ping|", "logs|", "metrics|", "clock|--wait 999", "state|G watch", "log|G --follow"),
        *("on|exit -- python", "jobs work|G -- python", "jobs put|G text", "record|PATH", "dir|PATH"),
        *("receive|--yes --into PATH", "share|FOLDER common", "web chat|"),
    ],
)
def test_ctrl_c_ends_a_waiting_command_in_order(laptop, anna, tmp_path, line):
    name, _, words = line.partition("|")
    paths = {"PATH": tmp_path / "new", "FOLDER": tmp_path}
    command = laptop.join(name, *(paths.get(word, word) for word in words.split()))
    expect(anna, zyre.Enter)
    command.interrupt()
    code, error = command.end()
    assert (code, "Traceback" in error) == (130, False), error
    assert expect(anna, zyre.Exit).reason == "left"


def trigger(laptop, anna, text, *arguments):
    command = laptop.join("on", "whisper", "--count", 1, *arguments)
    anna.whisper(expect(anna, zyre.Enter).peer, text)
    return command


def test_a_program_gets_the_text_of_a_peer_unchanged(laptop, anna):
    code = "import json, os; print(json.dumps([input(), os.environ['ZYRE_CONTENT']]))"
    line, variable = json.loads(succeeds(trigger(laptop, anna, f"{TEXT} & (1)", "--", "python", "-c", code))[0])
    assert (variable, variable in line) == (f"{TEXT} & (1)", True)


def test_a_batch_file_takes_no_text_for_a_command(laptop, anna, tmp_path):
    script = tmp_path / "my script.bat"
    script.write_text("@echo %ZYRE_CONTENT%\n@echo %1\n@set ZYRE_UNCHANGED_CONTENT\n", newline="\r\n")
    lines = succeeds(trigger(laptop, anna, "Tom & echo Jerry", "--", script, "R&D"))
    assert lines[:3] == ["Tom _ echo Jerry", '"R&D"', "ZYRE_UNCHANGED_CONTENT=Tom & echo Jerry"]


def test_a_script_needs_the_name_of_its_interpreter(laptop, tmp_path):
    (tmp_path / "alarm.py").touch()
    code, error = laptop.join("on", "exit", "--", tmp_path / "alarm.py").end()
    assert (code, "name the interpreter" in error) == (2, True)


def test_a_program_ends_with_its_children(laptop, anna):
    with socket.create_server(("127.0.0.1", 0)) as server:
        server.settimeout(PATIENCE)
        child = f"import socket; socket.create_connection({server.getsockname()}).recv(1)"
        parent = f"import subprocess; subprocess.run(['python', '-c', {child!r}])"
        command = trigger(laptop, anna, "go", "--timeout", 10 * PATIENCE, "--", "python", "-c", parent)
        with server.accept()[0] as connection:
            command.interrupt()
            assert select.select([connection], [], [], PATIENCE)[0], "the child still runs"


def test_results_of_jobs_get_allowed_names(laptop, anna, tmp_path):
    put = laptop.join("jobs put", "G", "-", "--results", tmp_path / "{}.txt")
    put.process.stdin.write(b"at 12:30?\r\n")
    put.process.stdin.close()
    anna.jobs("G").get(timeout=PATIENCE).done(TEXT)
    succeeds(put)
    assert (tmp_path / "at 12%3A30%3F.txt").read_bytes() == TEXT.encode()


def test_the_memory_limit_of_readers_is_accepted(computer):
    """Wine checks the call, but does not enforce the limit."""
    done = computer.run("-c", "from zyre.support.system.windows_jobs import *; print(limit_own_memory(1 << 30))")
    assert done.stdout == "True\n", done.stderr
