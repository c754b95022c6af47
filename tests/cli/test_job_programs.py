"""``zyre jobs work``, when programs or the reader of its output end in unusual ways."""

import subprocess
import sys
import tempfile
import threading
from contextlib import suppress
from types import SimpleNamespace
from unittest.mock import Mock

import pytest

import zyre
from tests.cli.command import Command
from tests.support.nodes import until, unused_port
from tests.support.patience import PATIENCE
from zyre.cli.common.errors_and_exit_codes import NoResult
from zyre.cli.common.output import Output
from zyre.cli.data_and_work.job_programs import JobPrograms, _Errors
from zyre.cli.data_and_work.job_results import ResultFiles
from zyre.cli.data_and_work.jobs import _Waiting


@pytest.fixture
def port():
    return unused_port()


@pytest.fixture
def node(port):
    with zyre.Node("stage", port=port, interface="lo") as node:
        yield node


@pytest.mark.full
@pytest.mark.only_on_linux("has no real-time signals")
def test_a_program_ended_by_a_signal_without_a_name(node, port):
    options = ("--interface", "lo", "--port", port, "--count", 1)
    with Command("jobs", "work", "RENDER", *options, "--", "sh", "-c", "kill -40 $$") as worker:
        job = node.jobs("RENDER").put("a", tries=1)
        until(lambda: job.finished)
        assert job.info.reason == "ended by signal 40"
        assert worker.end() == (0, "")
    assert worker.lines == ["failed     a  ended by signal 40"]


@pytest.mark.full
@pytest.mark.not_on_windows("has no POSIX shell")
def test_an_output_without_end_fails_its_job_once(node, port):
    """It filled the disk of the worker."""
    options = ("--interface", "lo", "--port", port, "--count", 1)
    with Command("jobs", "work", "RENDER", *options, "--", "yes") as worker:
        job = node.jobs("RENDER").put("a")
        until(lambda: job.finished)
        assert job.info.tries == 1
        assert "a result has at most 8 MiB" in job.info.reason
        assert worker.end() == (0, "")


@pytest.mark.full
@pytest.mark.not_on_windows("has no POSIX shell")
def test_a_worker_whose_program_is_gone_leaves_its_jobs_to_others(node, port, tmp_path):
    """It was always free, and let all jobs fail."""
    script = tmp_path / "render.sh"
    script.write_text("#!/bin/sh\ncat\n")
    script.chmod(0o755)
    jobs = node.jobs("RENDER")
    with Command("jobs", "work", "RENDER", "--interface", "lo", "--port", port, "--", script) as worker:
        assert jobs.put("a").result(PATIENCE).text == "a"
        script.unlink()
        job = jobs.put("b", tries=1)
        code, error = worker.end()
    assert (code, "render.sh cannot be started any more: No such file" in error) == (3, True), error
    assert jobs.get(PATIENCE).done("picture")
    assert job.result(PATIENCE).text == "picture"


def test_a_peer_may_have_any_name():
    job = SimpleNamespace(id="1-1", tries=0, name="ev\0il \N{SNOWMAN}", text="a\0")
    code = "import os; print(os.environ['ZYRE_JOB'], os.environ['ZYRE_JOB_FROM'], end='')"
    programs = JobPrograms((sys.executable, "-c", code), None, None, None, None)
    with tempfile.TemporaryFile() as given, tempfile.TemporaryFile() as result:
        with programs._start(job, given, result) as process:
            assert process.wait(PATIENCE) == 0
        result.seek(0)
        assert result.read().decode() == "a\ufffd ev\ufffdil \N{SNOWMAN}"


@pytest.mark.full
def test_the_command_ends_with_the_reader_of_its_output(node, port):
    command = [sys.executable, "-m", "zyre", "jobs", "work", "RENDER", "--interface", "lo", "--port", str(port)]
    with subprocess.Popen([*command, "--", "cat"], stdout=subprocess.PIPE, stderr=subprocess.PIPE) as worker:
        assert worker.stderr is not None
        try:
            jobs = node.jobs("RENDER")
            assert jobs.put("a").result(PATIENCE).text == "a"
            assert worker.stdout.readline() == b"done       a\n"
            worker.stdout.close()
            assert jobs.put("b").result(PATIENCE).text == "b"
            assert worker.wait(PATIENCE) == 0
            assert worker.stderr.read() == b""
        finally:
            worker.kill()


@pytest.mark.full
@pytest.mark.only_on_linux("has no /dev/full")
def test_a_program_goes_on_when_its_errors_cannot_be_written(monkeypatch):
    """It writes more than a pipe holds, so it would wait forever if nothing read the pipe."""
    program = "import sys; sys.stderr.write('line\\n' * 100_000 + 'the end\\n')"
    with open("/dev/full", "w") as full:
        monkeypatch.setattr(sys, "stderr", full)
        with subprocess.Popen([sys.executable, "-c", program], stderr=subprocess.PIPE) as process:
            errors = _Errors(process)
            try:
                assert process.wait(PATIENCE) == 0
            finally:
                process.kill()
            until(lambda: errors.end() == "the end")
        with suppress(OSError):
            full.close()


class _Lines(Output):
    """Keeps the results that a command prints."""

    def __init__(self):
        self.results = []

    def event(self, event, address=""): ...

    def result(self, kind, sentence, **fields):
        self.results.append(fields)

    def hint(self, sentence): ...


def test_results_are_printed_while_further_jobs_are_put(node):
    jobs, output = node.jobs("RENDER"), _Lines()
    waiting = _Waiting(node, jobs, output, None, None, has_store=False)
    waiting.put(("first",), 0, 1)
    jobs.get(PATIENCE).done("picture")
    waiting.put(("second",), 0, 1)
    assert [(result["text"], result["content"]) for result in output.results] == [("first", ["picture"])]
    node.stop(timeout=0)  # no worker takes the second job


def test_a_lost_job_counts_as_failed_and_the_others_keep_their_order(node):
    jobs, output = node.jobs("RENDER"), _Lines()
    waiting = _Waiting(node, jobs, output, None, None, has_store=False)
    tickets = [jobs.put(text) for text in "abcdef"]
    for ticket in tickets:
        jobs.get(PATIENCE).done("picture")
        ticket.result(PATIENCE)
    waiting.open = {ticket.id for ticket in tickets} | {tickets[0].id + "0"}
    waiting._changes = Mock(get=Mock(side_effect=zyre.RecvTimeout(1.0)))
    with pytest.raises(NoResult, match="1 job has failed"):
        waiting.finish("RENDER", None)
    assert [result["text"] for result in output.results] == [*"abcdef"]


def test_the_time_limit_also_counts_while_there_is_no_room_for_jobs(node):
    waiting = _Waiting(node, node.jobs("RENDER"), _Lines(), None, 0.001, has_store=False)
    full = Mock(side_effect=zyre.WouldBlock("full"))
    waiting._queue = SimpleNamespace(put=full, group="RENDER", _group=waiting._queue._group)
    waiting._changes = Mock(get=Mock(side_effect=zyre.RecvTimeout(1.0)))
    with pytest.raises(NoResult, match="not ended in time"):
        waiting.put(("first",), 0, 1)


def test_results_of_jobs_with_one_name_are_saved_after_an_interruption(node, tmp_path):
    """Both jobs are files of one name, from two folders. The second one ends first, so it gets the short name."""
    jobs, pattern = node.jobs("RENDER"), f"{tmp_path}/{{}}.png"
    waiting = _Waiting(node, jobs, _Lines(), ResultFiles(pattern), None, has_store=False)
    for folder in ("first", "second"):
        waiting.put(("scene.blend", folder), 0, 1)
    first, second = jobs.get(PATIENCE), jobs.get(PATIENCE)
    second.done("second")
    while not waiting._output.results:
        waiting._next()
    first.done("first")
    _Waiting(node, jobs, _Lines(), ResultFiles(pattern), None, has_store=False).save_missing()
    assert sorted(path.read_text() for path in tmp_path.iterdir()) == ["first", "second"]


@pytest.mark.full
def test_a_result_is_printed_although_the_input_goes_on(node, port):
    command = [sys.executable, "-m", "zyre", "jobs", "put", "RENDER", "-", "--interface", "lo", "--port", str(port)]
    with subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE) as put:
        assert put.stdout is not None
        guard = threading.Timer(PATIENCE, put.kill)
        guard.start()
        try:
            put.stdin.write(b"scene\n")
            put.stdin.flush()
            node.jobs("RENDER").get(PATIENCE).done("picture")
            assert put.stdout.readline() == b"done       scene  by stage  picture\n"
            put.stdin.close()
            assert put.wait(PATIENCE) == 0
        finally:
            put.kill()
            guard.cancel()
