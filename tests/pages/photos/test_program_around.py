"""Previews change nothing for a program that uses Pillow and warnings itself."""

import io
import warnings
from concurrent.futures import ThreadPoolExecutor

import pytest
from PIL import Image, UnidentifiedImageError

from tests.pages.content import heic, photo
from tests.support.patience import PATIENCE
from zyre.web.files.media.previews import open_picture, shrink


class WatchedFile(io.BytesIO):
    """Calls a function in another thread before each read, so in the middle of Pillow's work."""

    def __init__(self, data, function):
        super().__init__(data)
        self._function = function

    def read(self, size=-1):
        with ThreadPoolExecutor(1) as pool:
            pool.submit(self._function).result(PATIENCE)
        return super().read(size)


def test_pillow_learns_no_format():
    data = heic()
    assert shrink(io.BytesIO(data), 64)
    with pytest.raises(UnidentifiedImageError):
        Image.open(io.BytesIO(data))


def test_the_limit_of_pixels_is_never_raised(tmp_path, monkeypatch):
    data, limits = photo(tmp_path / "a.jpg").read_bytes(), set()
    monkeypatch.setattr(Image, "MAX_IMAGE_PIXELS", 100_000)
    assert shrink(WatchedFile(data, lambda: limits.add(Image.MAX_IMAGE_PIXELS)), 64)
    assert limits == {100_000}


def test_only_the_warnings_about_the_picture_are_ignored(tmp_path, monkeypatch):
    data = photo(tmp_path / "a.jpg").read_bytes()
    monkeypatch.setattr(Image, "MAX_IMAGE_PIXELS", 600_000)  # Pillow warns of up to twice as many
    with warnings.catch_warnings(record=True, action="always") as caught:
        before = list(warnings.filters)
        open_picture(WatchedFile(data, lambda: warnings.warn("of the program", stacklevel=1))).close()
        assert warnings.filters == before
    assert {str(warning.message) for warning in caught} == {"of the program"}


def test_a_filter_that_the_program_adds_during_a_preview_stays(tmp_path):
    data = photo(tmp_path / "a.jpg").read_bytes()
    open_picture(WatchedFile(data, lambda: warnings.simplefilter("ignore", BytesWarning))).close()
    assert warnings.filters[0] == ("ignore", None, BytesWarning, None, 0)
