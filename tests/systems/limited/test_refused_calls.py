"""Files arrive where the system lacks links, flock, modes or times, and the ways around them lose no file."""

import errno
import os
import subprocess
import sys
import time

import pytest

from tests.cli.command import Command, run
from tests.share.hall import content, fill
from tests.support.nodes import until
from tests.support.patience import PATIENCE
from tests.systems.limited.places import users_of
from tests.systems.limited.seccomp import ALLOW, failing, filtering
from zyre.files.landing import take_name
from zyre.share.disk import _duplicate
from zyre.support.disk import busy_files
from zyre.support.disk.damage import keep_copy
from zyre.support.disk.file_attributes import copy_file
from zyre.support.disk.filelock import lock, unlock
from zyre.support.disk.syncing import publish, sync

pytestmark = pytest.mark.only_on_linux("has other calls")

#: The calls that each system refuses, with their errors.
SYSTEMS = {
    "Android's storage": {
        errno.EPERM: "link linkat symlink symlinkat chmod fchmod fchmodat utimensat",
        errno.ENOSYS: "flock",
        errno.EACCES: "prlimit64 getrlimit",
        errno.ENOTSUP: "listxattr setxattr fallocate",
    },
    "a simple network drive": {
        errno.ENOSYS: "link linkat renameat2 statfs syncfs",
        errno.EINVAL: "fsync fdatasync",
        errno.ENOTSUP: "chmod fchmod fchmodat",
    },
}


def refusal(number):
    def refuse(*arguments, **options):
        raise OSError(number, os.strerror(number))

    return refuse


@pytest.fixture(params=SYSTEMS)
def limited(request):
    """Code that makes a process one of this system, with a Python that has no ``os.link``."""
    actions = {call: failing(error) for error, calls in SYSTEMS[request.param].items() for call in calls.split()}
    return filtering(ALLOW, actions) + "import os; del os.link\n"


@pytest.fixture(params=["with renameat2", "without"])
def no_links(request, monkeypatch):
    monkeypatch.delattr(os, "link")
    if request.param == "without":
        monkeypatch.setattr(busy_files, "_try_renameat2", lambda source, target: False)


@pytest.mark.parametrize(
    ("names", "module"),
    [
        ("os.link hardlink_to", "busy_files"),
        ("shutil.copy2 shutil.copy shutil.copystat shutil.copymode shutil.copytree shutil.move", "file_attributes"),
        ("os.fsync os.fdatasync", "syncing"),
    ],
)
def test_one_module_makes_each_call_that_a_drive_may_refuse(names, module):
    assert users_of(*names.split()) == {f"support/disk/{module}.py"}


@pytest.mark.slow
def test_sent_files_arrive_beside_those_with_the_same_names(limited, tmp_path, place):
    files = {"note": b"note", "film": os.urandom(3 << 20)}
    sent, inbox = fill(tmp_path / "sent", files), fill(tmp_path / "in", {"note": b"mine"})
    for name in files:
        (sent / name).chmod(0o755)
    with Command("receive", "--yes", "--into", inbox, "--group", "HOME", *place, first=limited):
        code, _, error = run("send", sent / "note", sent / "film", "HOME", *place)
        assert code == 0, error
    assert content(inbox) == {"note": b"mine", "note (2)": b"note", "film": files["film"]}


@pytest.mark.slow
def test_a_shared_folder_takes_changes_and_loses_no_version(limited, tmp_path, place):
    laptop = fill(tmp_path / "laptop", {"plan": b"first", "both": b"laptop's"}, time=time.time() - 100)
    phone = fill(tmp_path / "phone", {"both": b"phone's"}, time=time.time() - 200)
    with Command("share", laptop, "docs", *place), Command("share", phone, "docs", *place, first=limited):
        until(lambda: sorted(content(phone).values()) == [b"first", b"laptop's", b"phone's"])
        fill(laptop, {"plan": b"second"})
        until(lambda: content(phone) == content(laptop))
        assert content(phone)["plan"] == b"second"
    assert run("trash", phone / "plan", "--restore", first=limited)[0] == 0
    assert content(phone)["plan"] == b"first"


@pytest.mark.slow
def test_a_store_on_a_drive_that_cannot_sync_names_that_cause(tmp_path):
    no_sync = filtering(ALLOW, dict.fromkeys(("fsync", "fdatasync"), failing(errno.EINVAL)))
    program = no_sync + f"import zyre; zyre.Node(store={str(tmp_path / 'store')!r}, interface='lo', port=0).start()"
    done = subprocess.run([sys.executable, "-c", program], capture_output=True, text=True, timeout=PATIENCE)
    assert "its drive cannot sync files" in done.stderr.splitlines()[-1]


@pytest.mark.parametrize("give_name", [publish, _duplicate, busy_files.rename_to_new])
def test_a_name_that_is_taken_is_not_overwritten(no_links, tmp_path, give_name):
    fill(tmp_path, {"new": b"new", "taken": b"old"})
    with pytest.raises(FileExistsError):
        give_name(tmp_path / "new", tmp_path / "taken")
    assert {path.name: path.read_bytes() for path in tmp_path.iterdir()} == {"new": b"new", "taken": b"old"}
    give_name(tmp_path / "new", tmp_path / "free")
    assert (tmp_path / "free").read_bytes() == b"new"


def test_a_file_that_appears_at_the_last_moment_stays(no_links, tmp_path, monkeypatch):
    def save_first(source, target, rename=busy_files._try_renameat2):
        fill(tmp_path, {"ticket": b"just saved"})
        return rename(source, target)

    monkeypatch.setattr(busy_files, "_try_renameat2", save_first)
    take_name(str(fill(tmp_path, {"part": b"received"}) / "part"), str(tmp_path / "ticket"))
    assert content(tmp_path) == {"ticket": b"just saved", "ticket (2)": b"received"}


def test_a_damaged_file_is_kept(no_links, tmp_path):
    assert keep_copy(fill(tmp_path, {"state": b"torn"}) / "state", link=True).read_bytes() == b"torn"


def test_a_copy_stays_private_if_only_its_time_is_refused(tmp_path, monkeypatch):
    (fill(tmp_path, {"diary": b"1"}) / "diary").chmod(0o400)
    monkeypatch.setattr(os, "utime", refusal(errno.EPERM))
    copy_file(tmp_path / "diary", tmp_path / "copy")
    assert (tmp_path / "copy").stat().st_mode & 0o777 == 0o400


def test_a_failed_write_is_not_taken_for_a_missing_call(tmp_path, monkeypatch):
    monkeypatch.setattr(os, "fsync", refusal(errno.EIO))
    with (tmp_path / "file").open("wb") as file, pytest.raises(OSError, match="Input/output"):
        sync(file.fileno())


def test_a_lock_without_flock_still_keeps_others_out(tmp_path, monkeypatch):
    import fcntl

    monkeypatch.setattr(fcntl, "flock", refusal(errno.ENOSYS))
    with (tmp_path / "lock").open("ab") as one, (tmp_path / "lock").open("ab") as other:
        lock(one.fileno())
        with pytest.raises(BlockingIOError):
            lock(other.fileno())
        unlock(one.fileno())
        lock(other.fileno())
        monkeypatch.setattr(fcntl, "fcntl", refusal(errno.ENOLCK))
        with pytest.raises(OSError, match=r"cannot lock files.*local disk"):
            lock(one.fileno())
