"""Backends of rclone that wrap a disk, limit the rate, or tell no sizes."""

import json
import os
import subprocess

import pytest

from tests.pages.inbox.places import Inbox, files, fill, needs_rclone
from zyre.errors import InvalidConfig
from zyre.web.pages.inbox.backup import rclone
from zyre.web.pages.inbox.backup.layers import layers_of
from zyre.web.pages.inbox.backup.target import Throttled

HOUR = 3600
UNPLUGGED = {"": "The disk for the copies is not connected."}
WRAPPERS = {
    **dict.fromkeys(("alias", "cache", "chunker", "compress", "crypt", "hasher"), "remote = {disk}"),
    "union": 'upstreams = "{disk}" {disk.parent}/old:ro',
    "combine": 'upstreams = "Photos={disk}" Films={disk.parent}/old',
}


def ask(*arguments):
    return subprocess.check_output(["rclone", *arguments], text=True)


@pytest.fixture
def wrapped(tmp_path, rclone_settings, monkeypatch):
    """Returns an inbox that has copied one file to a wrapped disk, the mount point, and a switch for the disk."""
    disk, away, mounts = tmp_path / "my disk", tmp_path / "away", {tmp_path.anchor}
    for folder in (disk, away, tmp_path / "old"):
        folder.mkdir()
    monkeypatch.setattr(os.path, "ismount", mounts.__contains__)
    monkeypatch.setenv("XDG_CACHE_HOME", str(tmp_path / "cache"))

    def switch():
        mounts.symmetric_difference_update({str(disk)})
        spare = disk.rename(tmp_path / "spare")
        away.rename(disk)
        spare.rename(away)

    def start(kind):
        options = f"{WRAPPERS[kind].format(disk=disk)}\npassword = {ask('obscure', 'made-up')}"
        rclone_settings.write_text(f"[vault]\ntype = {kind}\n{options}")
        switch()
        fill(tmp_path, {"inbox/a": b"1"})
        inbox = Inbox(tmp_path / "inbox", "vault:Photos")
        assert (inbox.work(), inbox.causes) == ({"a"}, {})
        fill(inbox.folder, {"b": b"2"})
        return inbox, disk, switch

    return start


@needs_rclone
@pytest.mark.parametrize(
    "kind", [pytest.param(kind, marks=pytest.mark.slow if kind == "crypt" else pytest.mark.full) for kind in WRAPPERS]
)
def test_copies_wait_for_a_wrapped_disk_also_after_a_restart(wrapped, kind):
    inbox, disk, switch = wrapped(kind)
    switch()
    for one in (inbox, Inbox(inbox.folder, "vault:Photos")):
        assert (one.work(HOUR), one.causes, os.listdir(disk)) == ({"a"}, UNPLUGGED, [])
    switch()
    assert inbox.work(HOUR) == {"a", "b"}


@needs_rclone
@pytest.mark.full
def test_a_copy_is_not_safe_if_the_disk_goes_while_rclone_runs(wrapped, monkeypatch):
    def unplugging(arguments, proceed, run=rclone._run):
        if arguments[0] == "copy":
            switch()
        return run(arguments, lambda: None)

    inbox, _, switch = wrapped("crypt")
    monkeypatch.setattr(rclone, "_run", unplugging)
    assert (inbox.work(), inbox.causes) == ({"a"}, UNPLUGGED)


@needs_rclone
@pytest.mark.full
@pytest.mark.parametrize("has_disk", [True, False])
def test_copies_that_an_earlier_version_left_in_a_mount_point_are_not_safe(wrapped, tmp_path, monkeypatch, has_disk):
    inbox, disk, _ = wrapped("crypt")
    (memory,) = tmp_path.rglob("last.drive")
    memory.unlink()
    monkeypatch.setattr(os.path, "ismount", (mounts := {tmp_path.anchor}).__contains__)
    monkeypatch.setattr("zyre.support.disk.drives._MOUNT_PLACES", (str(disk),))
    fill(disk, {"stray": b"1"})
    inbox, strays = Inbox(inbox.folder, "vault:Photos"), files(disk)
    assert (inbox.work(HOUR), inbox.causes, files(disk)) == (set(), UNPLUGGED, strays)
    if has_disk:
        mounts.add(str(disk))
    else:
        (disk / "no-disk").touch()
    assert inbox.work(HOUR) == {"a", "b"}
    assert ask("lsf", "vault:Photos").split() == ["a", "b"]


@needs_rclone
@pytest.mark.full
@pytest.mark.parametrize("size", [0, 40, 500])
def test_an_encrypted_copy_that_a_full_disk_has_cut_off_is_sent_again(wrapped, monkeypatch, size):
    def filling(arguments, proceed, run=rclone._run):
        before = set(files(disk))
        outcome = run(arguments, proceed)
        if arguments[0] != "copy":
            return outcome
        for name in set(files(disk)) - before:
            os.truncate(disk / name, size)
        return outcome._replace(code=1, copied=set(), last_words="preallocate: file too big for remaining disk space")

    inbox, disk, _ = wrapped("crypt")
    fill(inbox.folder, {"b": bytes(1000)})
    with monkeypatch.context() as patch:
        patch.setattr(rclone, "_run", filling)
        assert (inbox.work(), set(inbox.causes.values())) == ({"a"}, {"The disk for the copies is full."})
    assert (inbox.work(HOUR), inbox.causes) == ({"a", "b"}, {})


def test_only_a_file_of_its_own_lets_a_plain_folder_do_without_a_disk(tmp_path, monkeypatch):
    monkeypatch.setattr("zyre.support.disk.drives._MOUNT_PLACES", (str(disk := tmp_path / "usb"),))
    fill(tmp_path, {"inbox/a": b"1", "usb/Mia/stray": b"2"})
    inbox = Inbox(tmp_path / "inbox", disk)
    assert (inbox.work(), inbox.causes) == (set(), UNPLUGGED)
    (disk / "any").touch()
    assert inbox.work(HOUR) == {"a"}


@needs_rclone
@pytest.mark.full
def test_no_wrapper_of_rclone_is_forgotten(rclone_settings):
    backends = json.loads(ask("config", "providers"))
    found = {one["Name"] for one in backends for option in one["Options"] if option["Name"] in ("remote", "upstreams")}
    assert found - {"archive"} <= WRAPPERS.keys()  # an archive takes no files


@pytest.mark.parametrize(
    ("remote", "folders"),
    [
        ("vault:Photos", ["/media/usb/secret"]),
        ("vault,filename_encryption=off:Photos", ["/media/usb/secret/Photos"]),
        (":chunker,remote='here:':/media/usb", ["/media/usb"]),
        (""":union,upstreams='"/my disk" vault: /old:ro cloud:':x""", ["/my disk", "/media/usb/secret"]),
        (":combine,upstreams='a=/one b=media:usb':b/Photos", ["/media/usb/Photos"]),
        ("circle:", []),
    ],
)
def test_disks_are_found_below_several_wrappers(remote, folders):
    sections = {
        "here": {"type": "local"},
        "media": {"type": "alias", "remote": "here:/media"},
        "vault": {"type": "crypt", "remote": "media:usb/secret"},
        "circle": {"type": "alias", "remote": "circle:"},
    }
    assert [layer.path for layer in layers_of(remote, sections) if layer.type == "local"] == folders


@needs_rclone
@pytest.mark.full
@pytest.mark.parametrize(("to", "words"), [("photos:", "Google"), ("album:", "Google"), ("loop:", "into the inbox")])
def test_a_backend_that_can_never_work_is_refused(tmp_path, rclone_settings, to, words):
    photos = "[photos]\ntype = google photos\n[album]\ntype = alias\nremote = photos:album/Party\n"
    rclone_settings.write_text(f"{photos}[loop]\ntype = crypt\nremote = {tmp_path}/inbox/vault\n")
    with pytest.raises(InvalidConfig, match=words):
        Inbox(tmp_path / "inbox", to)


@pytest.mark.parametrize(
    ("message", "word"),
    [
        ("Error 403: Quota exceeded for quota metric 'Queries' and limit 'Queries per minute'", "busy"),
        ("Error 403: User rate limit exceeded, userRateLimitExceeded", "busy"),
        ("429 Too Many Requests", "busy"),
        ("upload failed: too_many_write_operations/", "busy"),
        ("activityLimitReached", "busy"),
        ("SlowDown: status code: 503", "busy"),
        ("403 download_cap_exceeded", "busy"),
        ("403 storage_cap_exceeded", "full"),
        ("Error 403: storageQuotaExceeded", "full"),
        ("quotaLimitReached", "full"),
        ('"rate limit.jpg": 403 Forbidden', "refuses"),
    ],
)
def test_a_rate_limit_is_told_from_a_full_cloud(message, word):
    assert word in rclone.Rclone("cloud:", lambda: None).problem(message).cause


def failing(inbox, error):
    """Let each upload raise an error. Returns the growing list of attempts."""
    attempts = []

    def send(uploads):
        attempts.append(uploads)
        raise error

    inbox.copier.target.send = send
    return attempts


def test_a_busy_cloud_gets_a_pause_and_no_search_for_a_bad_file(tmp_path):
    inbox = Inbox(tmp_path / "inbox", tmp_path / "disk")
    fill(inbox.folder, dict.fromkeys("abcd", b"photo"))
    attempts = failing(inbox, Throttled("The cloud is busy."))
    assert (inbox.work(), len(attempts), inbox.causes[""]) == (set(), 1, "The cloud is busy.")
    del inbox.copier.target.send
    assert (len(inbox.work(HOUR)), inbox.causes) == (4, {})


def test_an_unforeseen_error_gets_the_long_backoff_of_a_file(tmp_path):
    inbox = Inbox(tmp_path / "inbox", tmp_path / "disk")
    fill(inbox.folder, {"a": b"photo"})
    failing(inbox, ValueError())
    assert (inbox.work(), inbox.causes) == (set(), {"a": "Copying fails."})


def test_a_damaged_copy_without_a_size_gets_another_name(tmp_path):
    inbox = Inbox(tmp_path / "inbox", disk := tmp_path / "disk")
    fill(inbox.folder, {"a": b"photo"})
    target = inbox.copier.target
    target.stamps = lambda names, stamps=target.stamps: dict.fromkeys(stamps(names), (-1, ""))
    target.send = lambda uploads: fill(disk, {"a": b"other"}) or {}
    assert inbox.work() == set()
    del target.send
    assert (inbox.work(HOUR), sorted(files(disk).values())) == ({"a"}, [b"other", b"photo"])
