"""``zyre filemq``: the two sides as processes."""

import json

import pytest

import zyre.filemq
from tests.cli.command import Command, run

pytestmark = pytest.mark.slow


@pytest.mark.full
def test_publish_and_subscribe(tmp_path):
    (tmp_path / "source").mkdir()
    (tmp_path / "source" / "a\x1b[0m").write_text("hello")
    with Command("filemq", "publish", tmp_path / "source", "tcp://127.0.0.1:*", "--json") as publisher:
        endpoint = json.loads(publisher.wait_for("published"))["endpoint"]
        code, lines, error = run("filemq", "subscribe", endpoint, tmp_path / "copy", "--count", "1")
        assert (code, lines, error) == (0, ["updated: a\\x1b[0m"], "")
        assert (tmp_path / "copy" / "a\x1b[0m").read_text() == "hello"
        code, lines, error = run("filemq", "subscribe", endpoint, tmp_path / "copy", "--count", "1", "--for", "0.2")
        assert (code, lines) == (1, [])
        assert "0 of 1 changes" in error
        publisher.interrupt()
        assert publisher.end() == (130, "")


@pytest.mark.full
def test_a_server_that_does_not_answer_is_reported(tmp_path):
    code, lines, error = run("filemq", "subscribe", "tcp://127.0.0.1:1", tmp_path / "copy", "--for", "0.2")
    assert (code, lines) == (1, [])
    assert "no server answered at tcp://127.0.0.1:1" in error


@pytest.mark.full
def test_wrong_usage(tmp_path):
    assert run("filemq", "publish", tmp_path / "missing")[0] == 2
    code, _, error = run("filemq", "subscribe", "tcp://*:5670", tmp_path)
    assert code == 2
    assert "wildcard" in error
    (tmp_path / "file").touch()
    code, _, error = run("filemq", "subscribe", "tcp://127.0.0.1:1", tmp_path / "file" / "copy")
    assert code == 2
    assert "files cannot be copied into" in error


def test_a_file_that_has_not_arrived_is_an_error(tmp_path):
    (tmp_path / "source").mkdir()
    (tmp_path / "source" / "plan").write_text("hello")
    (tmp_path / "copy" / "plan").mkdir(parents=True)  # a folder is in its way
    with zyre.filemq.publish(tmp_path / "source", "tcp://127.0.0.1:*", interval=0.02) as publisher:
        code, _, error = run("filemq", "subscribe", publisher.endpoint, tmp_path / "copy", "--count", "1")
    assert code == 1
    assert "1 file not received, such as plan" in error
