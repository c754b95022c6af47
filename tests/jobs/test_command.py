"""``zyre jobs``, beside a program that puts jobs and one that does them."""

import json
import threading

import pytest

import zyre
from tests.cli.command import Command, run
from tests.support.nodes import until, unused_port
from tests.support.patience import PATIENCE

#: Does what a render program does: reads its job from the environment and from standard input.
PROGRAM = """
import os, sys
if os.environ["ZYRE_JOB"] == "bad":
    sys.exit("no such scene")
print("rendered", os.environ["ZYRE_JOB"], len(sys.stdin.read()))
"""


@pytest.fixture
def room():
    """A node, and the options with which commands meet it."""
    port = unused_port()
    with zyre.Node("stage", port=port, interface="lo") as node:
        options = ("--interface", "lo", "--port", port)
        yield node, options


@pytest.mark.slow
def test_work_runs_a_program_for_each_job(room):
    node, options = room
    jobs = node.jobs("RENDER")
    with Command("jobs", "work", "RENDER", "--count", 3, *options, "--", "python3", "-c", PROGRAM) as worker:
        good, bad, hostile = jobs.put("a", "data"), jobs.put("bad", tries=1), jobs.put("$(reboot); \x1b[31m")
        assert good.result(PATIENCE).text == "rendered a 4\n"
        assert hostile.result(PATIENCE).text == "rendered $(reboot); \x1b[31m 16\n"
        until(lambda: bad.finished)
        assert bad.info.reason == "exit code 1: no such scene"
        code, error = worker.end()
    assert (code, error) == (0, "no such scene\n")
    assert worker.lines == [
        "done       a",
        "failed     bad  exit code 1: no such scene",
        "done       $(reboot); \\x1b[31m",
    ]


@pytest.mark.full
def test_put_waits_for_results(room, tmp_path):
    node, options = room
    threading.Thread(target=node.jobs("PUT").work, args=(lambda job: job.content[-1].upper(),), daemon=True).start()
    code, lines, error = run("jobs", "put", "PUT", "scene 1", "--json", *options)
    record = json.loads(lines[0])
    assert (code, error, record["state"], record["worker"]) == (0, "", "done", "stage")
    assert record["content"] == ["SCENE 1"]
    assert run("jobs", "put", "PUT", "-", *options, stdin=b"x\r\n\r\ny\n")[1] == [
        "done       x  by stage  X",
        "done       y  by stage  Y",
    ]
    (tmp_path / "a.txt").write_text("scene")
    (tmp_path / "out").mkdir()
    code, _, _ = run(
        "jobs", "put", "PUT", "--file", tmp_path / "a.txt", "--results", tmp_path / "out" / "{}.up", *options
    )
    assert (code, (tmp_path / "out" / "a.up").read_text()) == (0, "SCENE")


@pytest.mark.full
def test_jobs_in_a_store_are_listed_cancelled_and_continued(room, tmp_path):
    node, options = room
    store = ("--store", tmp_path / "jobs.db")
    code, _, error = run("jobs", "put", "KEPT", "a", "b", "--for", 0.1, *store, *options)
    assert (code, "2 jobs have not ended in time" in error) == (1, True)
    code, lines, _ = run("jobs", "list", "KEPT", "--json", *store, *options)
    first, second = map(json.loads, lines)
    assert (first["text"], first["state"], second["text"]) == ("a", "waiting", "b")
    assert run("jobs", "cancel", "KEPT", first["id"], *store, *options)[:2] == (0, [f"cancelled: {first['id']}"])
    assert run("jobs", "cancel", "KEPT", first["id"], *store, *options)[0] == 1
    threading.Thread(target=node.jobs("KEPT").work, args=(lambda job: job.text.upper(),), daemon=True).start()
    assert run("jobs", "put", "KEPT", *store, *options)[:2] == (0, ["done       b  by stage  B"])
    path = f"{tmp_path}/b.txt"
    for lines in ([f"done       b  by stage  {path}"], []):  # the second time, the file is there
        assert run("jobs", "put", "KEPT", "--results", f"{tmp_path}/{{}}.txt", *store, *options)[:2] == (0, lines)
    assert (tmp_path / "b.txt").read_text() == "B"


@pytest.mark.full
def test_a_failed_job_is_tried_again_as_the_message_says(room, tmp_path):
    node, options = room
    store = tmp_path / "jobs.db"
    is_ready = threading.Event()

    def work(job):
        assert is_ready.is_set(), "not ready"
        return job.text.upper()

    threading.Thread(target=node.jobs("AGAIN").work, args=(work,), daemon=True).start()
    code, _, error = run("jobs", "put", "AGAIN", "a", "--tries", 1, "--store", store, *options)
    assert (code, error) == (1, f"zyre: 1 job has failed; to try again: zyre jobs put AGAIN --store {store} --retry\n")
    is_ready.set()
    assert run("jobs", "put", "AGAIN", "--store", store, "--retry", *options)[:2] == (0, ["done       a  by stage  A"])


@pytest.mark.full
def test_an_empty_list_is_explained(room):
    """The issuer of finished jobs has ended. The command printed nothing, which looked like a failure."""
    node, options = room
    node.jobs("DONE")
    code, lines, error = run("jobs", "list", "DONE", *options)
    assert (code, lines) == (0, [])
    assert "DONE has no jobs" in error


@pytest.mark.full
def test_wrong_usage_and_nobody_here(room):
    _, options = room
    code, _, error = run("jobs", "list", "NOBODY", "--timeout", 0.1, *options)
    assert (code, "no program with jobs is in the group 'NOBODY'" in error) == (1, True)
    code, _, error = run("jobs", "put", "NOBODY", "a", "--for", 0.1, *options)
    assert (code, "1 job has not ended in time" in error, "lost" in error) == (1, True, False), error
    for arguments, words in (
        (("work", "RENDER", "--", "no-such-program"), "no-such-program: no such program"),
        (("put", "RENDER", "--file", "no.blend"), "there is no file no.blend"),
        (("cancel", "RENDER", "17"), "not the id of a job"),
    ):
        code, _, error = run("jobs", *arguments, *options)
        assert (code, words in error) == (2, True), error


@pytest.mark.full
def test_put_leaves_out_odd_files_and_its_own(room, tmp_path):
    node, options = room
    threading.Thread(target=node.jobs("PUT").work, args=(lambda job: "result",), daemon=True).start()
    (tmp_path / "farm.blend").touch(), (tmp_path / "folder").mkdir(), (tmp_path / "link").symlink_to("gone")
    options += ("--results", tmp_path / "{}.png", "--store", tmp_path / "farm")
    for _ in range(2):
        code, lines, error = run("jobs", "put", "PUT", "--file", *tmp_path.iterdir(), *options)
        assert (code, [line.split()[1] for line in lines]) == (1, ["farm.blend"]), error
    for words in ("folder (a folder", "link (not a regular", "farm.png (the result", "a part of the store"):
        assert words in error
