"""The commands for files, with all that the shell puts into a folder or takes from it."""

import os

import pytest

import zyre
import zyre.filemq
from tests.cli.command import Command, run
from tests.files.conftest import write
from tests.support.nodes import unused_port
from zyre.cli.files.paths import reports_itself

pytestmark = pytest.mark.slow


@pytest.mark.full
def test_odd_arguments_of_send_stop_no_other(tmp_path):
    folder, port = write(tmp_path / "sent", note=b"a"), unused_port()
    os.mkfifo(folder / "pipe"), (folder / "link").symlink_to("gone")
    with zyre.Node("hall", port=port, interface="lo") as hall:
        hall.files.receive(tmp_path, "always")
        code, _, error = run("send", *folder.iterdir(), "hall", "--interface", "lo", "--port", port)
    assert (code, "pipe (" in error, "link (" in error, (tmp_path / "note").exists()) == (1, True, True, True)


@pytest.mark.full
@pytest.mark.parametrize("options", [(), ("--json",)])
def test_a_subscription_does_not_report_its_own_report(tmp_path, options):
    def copy(**files):
        with zyre.filemq.publish(write(tmp_path / "source", **files), "tcp://127.0.0.1:*") as publisher:
            return run("filemq", "subscribe", publisher.endpoint, tmp_path / "copy", "--count", len(files), *options)[1]

    report = copy(log=b"")[0].encode()
    assert ["other" in line for line in copy(log=report, other=report)] == [True]


@pytest.mark.full
@pytest.mark.parametrize("options", [(), ("--json",)])
def test_the_report_of_a_shared_folder_is_recognized(tmp_path, options):
    log = write(tmp_path / "source", **{"nohup.out": b""}) / "nohup.out"
    port = unused_port()
    with zyre.Node(port=port, interface="lo") as node, node.files.share(log.parent, "a"):
        (copy := tmp_path / "copy").mkdir()
        with Command("share", copy, "a", "--interface", "lo", "--port", port, *options) as command:
            log.write_text(command.wait_for("nohup.out"))
            assert not reports_itself(log, log.name)
            log.write_text(command.wait_for("changed" if options else "~ "))
    assert reports_itself(log, log.name)
