"""``zyre share``, also when it is killed."""

import json
import os

import pytest

from tests.cli.command import Command, halting, run
from tests.share.hall import fill
from tests.support.nodes import until
from zyre.support.folders.marks import CONTROL

pytestmark = [pytest.mark.lan, pytest.mark.slow]


@pytest.mark.full
def test_people_see_what_arrives_and_from_whom(place, tmp_path):
    a, b = fill(tmp_path / "a", {"notes.txt": b"1"}), fill(tmp_path / "b")
    with (
        Command("share", a, "photos", "--name", "desk", *place) as desk,
        Command("share", b, "photos", "--name", "hall", *place) as hall,
    ):
        assert hall.wait_for("shares") == f"hall shares {b} as 'photos'"
        assert {hall.wait_for("desk"), hall.wait_for("desk")} == {"in touch with desk", "+ notes.txt  (desk)"}
        (b / "notes.txt").unlink()
        desk.wait_for("- notes.txt")
        hall.interrupt()
        assert hall.end() == (130, "")
        desk.wait_for("no other node")


def test_programs_get_each_change_as_json(place, tmp_path):
    a = fill(tmp_path / "a", {"old": b"0"})
    with Command("share", a, "photos", "--json", "--name", "desk", *place) as desk:
        first = json.loads(desk.wait_for("sharing"))
        assert (first["name"], first["folder"], first["share"]) == ("desk", str(a), "photos")
        until(lambda: b'"old"' in (a / CONTROL / "index").read_bytes())
        (a / "x").write_bytes(b"1")
        change = json.loads(desk.wait_for("x"))
        assert (change["type"], change["path"], change["name"], change["here"]) == ("added", "x", "desk", True)


@pytest.mark.full
def test_mistakes_are_explained(place, tmp_path):
    for arguments, message in (
        ([tmp_path / "none", "photos"], "does not exist; create it first, or connect its drive"),
        ([__file__, "photos"], "is a file"),
        ([tmp_path, " "], "needs a name"),
    ):
        code, lines, error = run("share", *arguments, *place)
        assert (code, lines) == (2, [])
        assert message in error


@pytest.mark.full
def test_a_misspelled_name_is_noticed(place, tmp_path):
    with Command("share", fill(tmp_path / "a"), "photos", *place) as other:
        other.wait_for("shares")
        with Command("share", fill(tmp_path / "b"), "photoz", *place) as mine:
            mine.wait_for("no other node shares 'photoz'; they share 'photos'")


@pytest.mark.full
def test_a_film_that_no_node_has_is_reported(place, tmp_path):
    code, _, error = run("share", fill(tmp_path / "a"), "films", "--play", "film.mkv", "--for", "0.5", *place)
    assert code == 1
    assert "no node here has shared a file 'film.mkv'" in error


@pytest.mark.full
def test_a_killed_receiver_continues_a_large_file(place, tmp_path):
    """As croc's users ask for in its issue 1029: without reading everything again."""
    a, b = fill(tmp_path / "a", {"film": os.urandom(160 << 20)}), fill(tmp_path / "b")
    with Command("share", a, "films", *place) as source:
        source.wait_for("shares")
        with Command("share", b, "films", *place, first=halting("zyre.share.fetching:", "write_at", 120)):
            until(lambda: any(part.stat().st_size > 32 << 20 for part in (b / CONTROL).glob("*.part")))
        (part,) = (b / CONTROL).glob("*.part")
        number, size = part.stat().st_ino, part.stat().st_size
        with Command("share", b, "films", *place):
            until((b / "film").exists)
    assert (b / "film").stat().st_ino == number, "it began from the start"
    assert size > 32 << 20
    assert (b / "film").read_bytes() == (a / "film").read_bytes()
