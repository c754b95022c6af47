"""A page that cannot do its job says so on its tile, before a guest has opened it."""

import pytest

from tests.support.nodes import until
from zyre.web.pages.door.command import obstacle_of

pytestmark = pytest.mark.not_on_windows("has no POSIX shell")


@pytest.mark.full
def test_a_computer_without_programs_marks_the_pages_that_need_them(web, guest, tmp_path, monkeypatch):
    (films := tmp_path / "films").mkdir()
    (films / "Holiday.avi").write_bytes(b"RIFF")
    monkeypatch.setenv("PATH", str(tmp_path))
    phone = guest(web("--films", films, "--door", "unlock now", "--without", "music").url)

    def hindered():
        return {tile["name"] for tile in phone.call("tiles") if tile["obstacle"]}

    until(lambda: hindered() == {"films", "camera", "door"})
    (films / "Sea.mp4").write_bytes(b"film")
    (tmp_path / "unlock").touch(0o755)
    until(lambda: hindered() == {"camera"})


@pytest.mark.parametrize("command", ["cd /; ls", "if true; then ls; fi", "A=1 ls", "f () { ls; }; f", '"$OPENER"'])
def test_words_of_the_shell_are_no_missing_programs(command):
    assert obstacle_of(command) is None
