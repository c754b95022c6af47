"""Posters have the names that Jellyfin and Kodi give them."""

import pytest

from zyre.web.pages.films.posters import poster_of, poster_of_folder

#: The files in the folder Cat. The first is the film, and the last its picture.
FILMS = [
    "a.mkv, poster.jpg",
    "a.mkv, fanart.jpg, Folder.JPG",
    "a.mkv, poster.jpg, a-poster.png",
    "a.mkv, a-poster.jpg, a.jpg",
    "a.mkv, a-trailer.mp4, ._a.mkv, cover.webp",
    "a-cd1.avi, a-cd2.avi, movie.tbn",
    "Cat - 1080p.mkv, Cat - Extended.mkv, poster.jpg",
    "S01E01.mkv, S01E02.mkv, poster.jpg, S01E01-thumb.jpg",
    "Cat - S01E01.mkv, Cat - S01E02.mkv, poster.jpg, Cat - S01E01.mkv",
]


@pytest.mark.parametrize("names", FILMS)
def test_the_poster_of_a_film(tmp_path, names):
    (tmp_path / "Cat").mkdir()
    for path in (paths := [tmp_path / "Cat" / name for name in names.split(", ")]):
        path.touch()
    assert poster_of(paths[0]) == paths[-1]


@pytest.mark.parametrize(
    ("folder", "poster"),
    [("Otter", "Otter/poster.jpg"), ("Staffel 2", "season02-poster.jpg"), ("Specials", "season-specials-poster.png")],
)
def test_the_poster_of_a_folder(tmp_path, folder, poster):
    (tmp_path / folder).mkdir()
    assert poster_of_folder(tmp_path / folder) is None
    (tmp_path / poster).touch()
    assert poster_of_folder(tmp_path / folder) == tmp_path / poster


def test_a_link_is_no_poster(tmp_path):
    (tmp_path / "private.jpg").touch()
    (tmp_path / "poster.jpg").symlink_to("private.jpg")
    assert poster_of(tmp_path / "a.mkv") == tmp_path / "a.mkv"
