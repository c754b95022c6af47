"""Services that need temporary files do their work although the system has no folder for them."""

import re

import pytest

from tests.cli.command import Command, run
from tests.containers.container import Container
from tests.house.checks import modules
from tests.support.nodes import until

#: Calls of ``tempfile`` that use the system's folder, and paths of such folders.
SYSTEM_FOLDER = re.compile(
    r"\b(mkdtemp|mkstemp|\w*Temporary(File|Directory))\((?![^\n]*\bdir=)|\bgettempdir\b|\"/dev/shm|\"/var/tmp"
)


def modules_with(pattern):
    return {name for name, path in modules().items() if re.search(pattern, path.read_text("utf-8"))}


def test_only_one_module_chooses_the_folder_for_temporary_files():
    assert modules_with(SYSTEM_FOLDER) == {"support.disk.temporary"}


def test_no_module_fails_for_a_user_without_a_home_folder():
    """These methods of Path raise RuntimeError then, where ``user_path`` warns."""
    assert modules_with(r"\.expanduser\(\)|Path\.home\(") == set()


@pytest.mark.slow
def test_a_worker_does_a_job_with_nothing_to_write_in(volume, place):
    with Container(volume, None, is_read_only=True).zyre("jobs", "work", *place, "G", "--", "rev") as worker:
        code, lines, error = run("jobs", "put", *place, "G", "stressed")
        assert worker.stop() == 143
    assert code == 0, error
    assert "desserts" in "".join(lines)


@pytest.mark.slow
def test_a_trigger_gets_its_input_with_nothing_to_write_in(volume, place):
    container = Container(volume, None, is_read_only=True)
    with container.zyre("on", "shout", "--group", "G", *place, "--", "rev") as trigger:
        assert run("shout", *place, "G", "stressed")[0] == 0
        assert trigger.wait_for("desserts")


@pytest.mark.slow
def test_keys_and_the_output_of_a_door_need_no_folder(volume):
    output = Container(volume, None, is_read_only=True).python("""if True:
        from zyre.devices.keys.certificate import HostCertificate
        from zyre.localsend.certificate import Identity
        from zyre.web.pages.door.command import run_command
        from zyre.web.site.page import Caller

        HostCertificate(bytes(32)).context()
        print(len(Identity().fingerprint), run_command("echo open", Caller("0" * 32, "Mia", "127.0.0.1", False)))
    """)
    assert output.split() == ["64", "open"]


@pytest.mark.slow
@pytest.mark.full
def test_a_store_takes_large_changes_with_no_folder_for_sqlite(volume, port):
    """SQLite may want a temporary file for a large statement or a large sort."""
    output = Container(volume, None, is_read_only=True).python(f"""if True:
        import logging, sys, zyre
        logging.basicConfig(stream=sys.stdout)
        place = dict(interface="lo", port={port})
        with zyre.Node("ada", store="{volume}/ada.db", **place) as ada:
            with zyre.Node("bob", store="{volume}/bob.db", **place) as bob:
                ada.wait_for("bob")
                receipts = [ada.whisper("bob", bytes(3000), mode="durable") for _ in range(2000)]
                taken = 0
                while taken < 2000:
                    taken += isinstance(bob.recv(), zyre.Whisper)
            tickets = [ada.jobs("G").put(bytes(3000)) for _ in range(2000)]
        with zyre.Node("ada", store="{volume}/ada.db", **place) as ada:
            print(ada.jobs("G").count("waiting"))
    """)
    assert output.split() == ["2000"]


@pytest.mark.slow
def test_temporary_files_do_not_travel_with_a_shared_working_directory(volume, place, tmp_path):
    """Python's last resort for temporary files is the working directory."""
    container = Container(volume, None, is_read_only=True, directory=volume)
    container.python("from zyre.support.disk.temporary import *; (temporary_place() / 'key.pem').write_text('secret')")
    (volume / "note.txt").write_text("hello")
    (copy := tmp_path / "copy").mkdir()
    with container.zyre("share", ".", "notes", *place), Command("share", copy, "notes", *place):
        until((copy / "note.txt").exists, "the note")
        assert [path.name for path in volume.iterdir() if not path.name.startswith(".zyre-")] == ["note.txt"]
    assert list(volume.rglob("key.pem"))
    assert not list(copy.rglob("key.pem"))


@pytest.mark.slow
@pytest.mark.parametrize("is_read_only", [False, True])
def test_two_containers_cannot_share_one_volume_at_the_same_time(volume, place, tmp_path_factory, is_read_only):
    def share():
        variables = {} if is_read_only else {"TMPDIR": str(tmp_path_factory.mktemp("own"))}
        container = Container(volume, None, is_read_only=is_read_only, variables=variables)
        return container.zyre("share", volume, "notes", *place)

    with share() as first:
        first.wait_for("shares")
        with share() as second:
            assert second.end()[0] == 2
        assert "is shared already" in second.log
        assert first.stop() == 143
    with share() as third:
        third.wait_for("shares")
