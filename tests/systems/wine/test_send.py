"""``zyre send`` and ``zyre receive`` between Windows and Linux."""

import os
import random

import pytest

from tests.share.hall import MIB, content, fill

from .file_commands import FORBIDDEN, Program, command, held_open, named

pytestmark = [pytest.mark.full, pytest.mark.lan]

#: Nanoseconds since 1970: before it, finer than Windows stores them, and beyond 32 bits.
TIMES = {"1960": -315_619_200 * 10**9, "film": 1_700_000_000_123_456_789, "2040": 2_208_988_800 * 10**9}
TOUCH = "import os, sys; os.chdir(sys.argv[1]); os.rename('draft', 'final'); os.utime('dated', (86400, 86400))"


def send(sender, folder, receiver, inbox):
    """Return the exit code and the output of the sender."""
    with (
        command(receiver, "receive", "--name", "hall", "--into", inbox, "--yes"),
        command(sender, "send", folder, "hall", "--timeout", "600") as sending,
    ):
        code = sending.wait()
    return code, sending.output


def test_a_folder_goes_to_windows_and_returns_with_renamed_and_dated_files(windows, linux, tmp_path):
    files = named("1960", "2040", "draft", "dated", "日本/Grüße 🎉", "/".join(["deep" * 20] * 4))
    files |= {"empty": b"", "film": random.Random(1).randbytes(3 * MIB)}
    trip, there, back = fill(tmp_path / "trip", files), tmp_path / "there/trip", tmp_path / "back/trip"
    for name, time_ns in TIMES.items():
        os.utime(trip / name, ns=(time_ns, time_ns))
    for _ in ("new", "known"):
        assert send(linux, trip, windows, there.parent)[0] == 0
        assert content(there) == files
    with Program(windows, "-c", TOUCH, there) as program:
        assert program.wait() == 0
    files["final"] = files.pop("draft")
    assert send(windows, there, linux, back.parent)[0] == 0
    assert content(back) == files
    for name, time_ns in (TIMES | {"dated": 86400 * 10**9}).items():
        assert (back / name).stat().st_mtime_ns == time_ns // 100 * 100


def test_all_names_arrive_on_windows(windows, linux, tmp_path):
    twins = ("File", "file", "Docs/a", "docs/a", "BUILD", "build/log", "Lib/a", "lib", "x:y", "x%3Ay")
    files = named(*FORBIDDEN, *twins, "?" * 100, "*" * 100 + "/long") | {"caf\udce9": b"Latin-1"}
    files |= {name: name.encode() * MIB for name in ("Big", "big")}
    assert send(linux, fill(tmp_path / "odd", files, time=10**9), windows, tmp_path / "inbox")[0] == 0
    arrived = content(tmp_path / "inbox/odd")
    assert sorted(arrived.values()) == sorted(files.values())
    assert all(arrived[there] == files[name] for name, there in FORBIDDEN.items())


def test_an_open_file_is_sent_or_named(windows, linux, tmp_path):
    work = fill(tmp_path / "work", named("letter.doc", "mail.pst", "notes"))
    with held_open(windows, work / "letter.doc"), held_open(windows, work / "mail.pst", lets_read=False):
        code, output = send(windows, work, linux, tmp_path / "inbox")
    assert content(tmp_path / "inbox/work") == named("letter.doc", "notes")
    assert code == 1
    assert "mail.pst (another program has it open)" in output
