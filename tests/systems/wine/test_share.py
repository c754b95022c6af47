"""``zyre share`` between Windows and Linux. Both folders lie on this disk, so the test reads and changes them."""

import random
from itertools import count

import pytest

from tests.share.hall import MIB, content, fill

from .file_commands import FORBIDDEN, becomes, command, held_open, named

pytestmark = [pytest.mark.full, pytest.mark.lan]

_ROUNDS = count()


@pytest.fixture
def here(linux, tmp_path):
    """The folder that Linux shares."""
    with command(linux, "share", fill(tmp_path / "linux"), "work"):
        yield tmp_path / "linux"


@pytest.fixture
def there(tmp_path):
    """The folder for Windows."""
    return fill(tmp_path / "windows")


def gets(folder, files):
    becomes(lambda: content(folder), files)


def keeps(here, there, files):
    """Linux still has these files when it knows all changes of Windows, including deletions, which come last."""
    name = f"round {next(_ROUNDS)}"
    (there / name).touch()
    becomes((here / name).exists, True)
    (there / name).unlink()
    becomes((here / name).exists, False)
    assert content(here) == files


def test_forbidden_names_keep_their_form_on_linux(windows, here, there):
    files = named(*FORBIDDEN, "x:y", "x%3Ay", "100%3A", "?" * 100, "日本/Grüße")
    fill(here, files, time=-1e9)
    with command(windows, "share", there, "work"):
        becomes(lambda: sorted(content(there).values()), sorted(files.values()))
        assert all((there / place).read_bytes() == files[name] for name, place in FORBIDDEN.items())
        keeps(here, there, files)
    fill(there, dict.fromkeys([*FORBIDDEN.values(), "%61ux/new"], b"edited"))
    files |= dict.fromkeys([*FORBIDDEN, "aux/new"], b"edited")
    (here / "CON").rename(here / "PRN")
    (there / "%3F").unlink()
    files |= {"PRN": named("CON")["CON"]}
    del files["?"]
    with command(windows, "share", there, "work"):  # after a kill
        gets(here, files)
        keeps(here, there, files)


def test_names_that_differ_in_case_stay_apart(windows, here, there):
    files = named("File", "file", "FILE", "Docs/a", "docs/a", "docs/b", "BUILD", "build/log", "Lib/a", "lib")
    fill(here, files)
    fill(there, named("Maße", "Masse"))
    files |= named("Maße", "Masse")
    with command(windows, "share", there, "work"):
        becomes(lambda: sorted(content(there).values()), sorted(files.values()))
        keeps(here, there, files)
    fill(there, {place: data + b"edited" for place, data in content(there).items()})
    files = {name: data + b"edited" for name, data in files.items()}
    with command(windows, "share", there, "work"):
        gets(here, files)
        for name in ("FILE", "File", "Docs/a"):
            (here / name).unlink()
            del files[name]
        becomes(lambda: sorted(content(there).values()), sorted(files.values()))
        keeps(here, there, files)
        assert content(there)["file"] == files["file"]


def test_a_rename_of_case_alone_reaches_the_other_side(windows, here, there):
    files = {"a": b"1", "b": b"2", "trip/c": b"3", "work/d": b"4"}
    fill(here, files)
    with command(windows, "share", there, "work") as sharing:
        gets(there, files)
        keeps(here, there, files)
        for path in (here / "a", there / "b", there / "trip"):
            path.rename(path.with_name(path.name.upper()))
        files = {"A": b"1", "B": b"2", "TRIP/c": b"3", "work/d": b"4"}
        gets(here, files)
        gets(there, files)
        (here / "work").rename(here / "WORK")
        files["WORK/d"] = files.pop("work/d")
        # Wine 8 ignores such a rename.
        becomes(lambda: content(there) == files or "work is called 'WORK' on other nodes" in sharing.output, True)
        keeps(here, there, files)


def test_open_files_are_named_and_follow_when_they_are_closed(windows, here, there):
    files = named("changed", "deleted", "renamed", "film", "locked", "read-only")
    fill(here, files)
    with command(windows, "share", there, "work") as sharing:
        gets(there, files)
        (there / "read-only").chmod(0o444)
        keeps(here, there, files)
        names = ("changed", "deleted", "renamed", "film")
        with (
            held_open(windows, *(there / name for name in names)),
            held_open(windows, there / "locked", lets_read=False),
        ):
            fill(here, {"changed": b"new", "film": random.Random(1).randbytes(2 * MIB), "other": b"passes"})
            (here / "deleted").unlink()
            (here / "read-only").unlink()
            (here / "renamed").rename(here / "moved")
            later = content(here)
            for name in names:
                sharing.says(f"{name} cannot be written: another program has it open")
            gets(there, later | named(*names))
            keeps(here, there, later)
        gets(there, later)
        keeps(here, there, later)


def test_a_file_that_is_saved_on_both_sides_while_it_is_open_keeps_both_versions(windows, here, there):
    fill(there, {"plan": b"old"})
    with command(windows, "share", there, "work") as sharing:
        gets(here, {"plan": b"old"})
        with held_open(windows, there / "plan", lets_read=False):
            fill(there, {"plan": b"of Windows"}, time=10**9)
            sharing.says("plan cannot be read")
            fill(here, {"plan": b"of Linux"})
            keeps(here, there, {"plan": b"of Linux"})
        for folder in (here, there):
            becomes(lambda folder=folder: sorted(content(folder).values()), [b"of Linux", b"of Windows"])
