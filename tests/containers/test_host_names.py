"""A new container has a new host name, and still has the data of its volume."""

import json
import os
import re
import shutil
import time
from contextlib import suppress

import pytest

import zyre.filemq
from tests.cli.command import Command
from tests.containers.container import Container
from tests.house.checks import modules
from tests.peers.harness import unused_port
from tests.support.nodes import until
from tests.support.releases import released

#: The first release with private pages, and the last one that named their data after the host.
BY_HOST_NAME = ("0dfd30be", "480f5721")

#: The modules that ask for a name or number of the computer, and why a new one does no harm there.
USERS_OF_THE_HOST = {
    "cli.security_and_network.authority": "the name of a member is chosen once, and then stored in its certificate",
    "filemq.publisher": "the header VOLUME identifies the folder, too",
    "localsend.device": "apps know a device by its stored certificate",
    "metrics.server": "a label for the present run",
    "doctor.computer": "compared only among running nodes",
    "support.default_names": "the default name of a node is only shown",
    "support.system.identifiers": "defines lasting_host_id",
    "web.http.hosts_and_origins": "the present name opens the site",
    "web.pages.inbox.backup.folder": "names only a file that is being written",
    "web.site.household.authority": "each start issues a new certificate",
    "web.site.local_name": "used only if no name can be stored",
    "web.site.group_tag": "finds the data that earlier versions have stored",
    "web.site.wifi": "the default name of a hotspot",
}

PROGRAM = """
import json, os, threading

def start(page):
    page.keep_private()
    log = page.node.eventlog(page.group)
    if entry := os.environ.get("ENTRY"):
        page.state[entry] = "written"
        log.append(entry)
    records = []
    def read():
        for record in log.read():
            records.append(record.text)
    threading.Thread(target=read, daemon=True).start()
    def tell():
        found = {"group": page.group, "state": sorted(page.state), "log": records, "peers": len(page.node.peers)}
        print("FOUND", json.dumps(found), flush=True)
    page.every(0.05, tell)
"""


def test_each_use_of_the_host_name_is_known_to_be_harmless():
    asking = re.compile(r"gethostname|getfqdn|platform\.node|nodename|getnode|machine-id|lasting_host_id|getuser\b")
    found = {name for name, path in modules().items() if asking.search(path.read_text("utf-8"))}
    assert found == set(USERS_OF_THE_HOST)


class Diary:
    """A private page. Its containers have their volume at the same place, as those of one image have."""

    def __init__(self, home, place, name="diary"):
        self.home, self._place, self._page = home, place, home.with_name(name)
        self._page.mkdir()
        (self._page / "index.html").write_text("<!doctype html><title>Diary</title>")
        (self._page / "program.py").write_text(PROGRAM)

    def start(self, host=None, entry="", release=None, volume=None):
        variables = {"ENTRY": entry} | ({"PYTHONPATH": str(released(release) / "src")} if release else {})
        mounts = [(volume, self.home)] if volume else []
        container = Container(self.home, self.home, name=host, variables=variables, mounts=mounts)
        return container.zyre("web", "--add", self._page, "--only", "none", "--cluster", "family", *self._place)

    def run(self, *arguments, logged="", **options):
        """Start and stop a container. Returns what the page has found, and the output. The page's event log must have
        the record ``logged``."""
        with self.start(*arguments, **options) as command:
            command.wait_for("http://")
            found = found_by(command, f'"log": .*{logged}')
            assert command.stop() == 143
        return found | {"output": command.log}


def found_by(command, pattern=""):
    return json.loads(command.wait_for(f"^FOUND .*{pattern}").removeprefix("FOUND "))


@pytest.fixture
def diary(volume, place):
    return Diary(volume, place)


@pytest.mark.slow
def test_a_private_page_keeps_its_group_state_and_event_log_in_a_new_container(diary):
    first, second = diary.run(entry="monday"), diary.run(entry="tuesday", logged="monday")
    assert (second["group"], second["state"]) == (first["group"], ["monday", "tuesday"])


@pytest.mark.slow
@pytest.mark.parametrize(
    ("release", "name"), [(BY_HOST_NAME[0], "diary"), (BY_HOST_NAME[1], "a-diary-whose-name-is-cut-in-its-file-names")]
)
def test_the_data_of_a_release_opens_under_a_new_host_name(volume, place, release, name):
    diary = Diary(volume, place, name)
    before = diary.run(entry="monday", release=release)
    after = diary.run(logged="monday")
    assert (after["group"], after["state"]) == (before["group"], ["monday"])


@pytest.mark.slow
def test_of_several_states_the_last_written_one_opens_and_the_others_stay_whole(diary):
    older = diary.run("first", "monday", BY_HOST_NAME[-1])
    diary.run("second", "tuesday", BY_HOST_NAME[-1])
    assert diary.run("third", "", BY_HOST_NAME[-1])["state"] == []

    upgraded = diary.run("fourth", "friday", logged="tuesday")
    assert upgraded["state"] == ["friday", "tuesday"]
    assert older["group"] in upgraded["output"]
    assert diary.run("fifth")["state"] == ["friday", "tuesday"]
    assert diary.run("first", logged="monday")["state"] == ["monday"]


@pytest.mark.slow
@pytest.mark.full
def test_the_advice_for_opening_an_older_state_works(diary):
    diary.run("first", "monday", BY_HOST_NAME[-1])
    newer = diary.run("second", "tuesday", BY_HOST_NAME[-1])
    assert "delete diary.private, and move the files of the other groups away" in diary.run()["output"]
    for path in [*diary.home.rglob("diary.private"), *diary.home.rglob(f"DIARY%20{newer['group'][-6:]}-*")]:
        shutil.move(path, diary.home.with_name(path.name))
    assert diary.run()["state"] == ["monday"]


@pytest.mark.slow
def test_a_private_page_keeps_its_state_if_the_identity_of_its_node_is_lost(diary, tmp_path):
    diary.run(entry="monday")
    for path in list(diary.home.rglob("node.db*")):
        shutil.move(path, tmp_path)
    assert diary.run()["state"] == ["monday"]


@pytest.mark.slow
@pytest.mark.parametrize("release", BY_HOST_NAME)
def test_a_private_page_keeps_its_data_from_an_equal_page_of_an_earlier_version(diary, tmp_path, release):
    other = tmp_path / "other"
    other.mkdir()
    diary.run("raspberrypi", "ada", release)
    diary.run("raspberrypi", "bob", release, volume=other)
    with diary.start("raspberrypi", "ada") as ada, diary.start("raspberrypi", "bob", release, volume=other) as bob:
        assert len({found_by(one, '"peers": 1')["group"] for one in (ada, bob)}) == 1
        for _ in range(60):
            for name, found in (("ada", found_by(ada)), ("bob", found_by(bob))):
                assert found["state"] == [name]
                assert set(found["log"]) <= {name}
        # The other page may join its group long after its node has started. The log grows only as we read lines.
        until(lambda: found_by(ada) and "upgrade zyre there" in ada.log)


@pytest.mark.slow
@pytest.mark.parametrize(
    "second_computer",
    ["with the same host name", "with the same host name since 1.0", "a copy", "a copy with its own identity"],
)
def test_the_private_pages_of_two_computers_never_mix(diary, tmp_path, second_computer):
    host = "raspberrypi" if second_computer.startswith("with the same host name") else None
    other = tmp_path / "other"
    other.mkdir()
    if second_computer.endswith("since 1.0"):
        diary.run(host, "ada", BY_HOST_NAME[-1])
        diary.run(host, "bob", BY_HOST_NAME[-1], volume=other)
    if second_computer.startswith("a copy"):
        diary.run()
        shutil.copytree(diary.home, other, dirs_exist_ok=True)
    if second_computer == "a copy with its own identity":
        for path in list(other.rglob("node.db*")):
            shutil.move(path, tmp_path)

    with diary.start(host, "ada") as ada, diary.start(host, "bob", volume=other) as bob:
        peers = 0 if second_computer == "a copy" else 1  # nodes with the same uuid never connect
        groups = {found_by(one, f'"peers": {peers}')["group"] for one in (ada, bob)}
        assert len(groups) == (2 if second_computer == "with the same host name" else 1)
        for _ in range(60):
            for name, found in (("ada", found_by(ada)), ("bob", found_by(bob))):
                assert (found["state"], found["peers"]) == ([name], peers)
                assert set(found["log"]) <= {name}


@pytest.mark.slow
def test_a_shared_folder_in_a_new_container_passes_on_edits_and_deletions_without_conflicts(volume, place, tmp_path):
    folder, copy = volume / "notes", tmp_path / "copy"
    folder.mkdir()
    copy.mkdir()

    def has_copied(files):
        with suppress(FileNotFoundError):  # a file can be deleted between the listing and the reading
            return {path.name: path.read_text() for path in copy.glob("[!.]*")} == files
        return False

    def share_from_new_container(files):
        for name in ("kept", "deleted"):
            if name in files:
                (folder / name).write_text(files[name])
            else:
                (folder / name).unlink()
        with Container(volume, volume).zyre("share", folder, "notes", *place) as command:
            until(lambda: has_copied(files), "an equal copy")
            assert command.stop() == 143

    with Command("share", copy, "notes", *place):
        share_from_new_container({"kept": "old", "deleted": "old"})
        share_from_new_container({"kept": "newer"})


@pytest.mark.slow
@pytest.mark.parametrize("has_same_address", [True, False])
def test_a_subscriber_knows_a_published_volume_under_a_new_host_name_only_at_its_address(
    volume, tmp_path, has_same_address
):
    """At another address, the server may be a clone of the disk, and its files are not those of the original."""
    if not os.statvfs(volume).f_fsid:
        pytest.skip("this file system has no id")
    copy, endpoint = tmp_path / "copy", f"tcp://127.0.0.1:{unused_port()}"

    def copy_from_new_container(endpoint, text):
        (volume / "price").write_text(text)
        os.utime(volume / "price", (time.time() - 60,) * 2)  # so that it does not look as if it were being written
        with Container(volume, None).zyre("filemq", "publish", volume, endpoint), zyre.filemq.subscribe(endpoint, copy):
            until(lambda: any(path.read_text() == text for path in copy.glob("price")), "the file")

    copy_from_new_container(endpoint, "old")
    copy_from_new_container(endpoint if has_same_address else f"tcp://127.0.0.1:{unused_port()}", "newer")
    assert len(list(copy.glob("price*"))) == (1 if has_same_address else 2)
