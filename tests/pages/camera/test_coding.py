"""The pictures of a camera look as its source does in a player."""

import io
import queue
from contextlib import closing

import pytest
from PIL import Image

from tests.pages.content import ffmpeg, needs_ffmpeg
from tests.support.patience import PATIENCE
from zyre.web.pages.camera.source import Source, inputs_of

pytestmark = [pytest.mark.full, needs_ffmpeg]

#: The same red in each coding: its values, the matrix, and the tags.
CODINGS = {
    "old TV": ("0xB44632", "bt601", "colorspace=smpte170m"),
    "HD": ("0xB44632", "bt709", "colorspace=bt709"),
    "HDR": ("0x745441", "bt2020", "colorspace=bt2020nc:color_primaries=bt2020:color_trc=smpte2084"),
}


@pytest.mark.parametrize(("coding", "is_live"), [("old TV", True), ("HD", True), ("HD", False), ("HDR", False)])
def test_colour_and_shape_stay(tmp_path, coding, is_live):
    colour, matrix, tags = CODINGS[coding]
    filters = f"scale=out_color_matrix={matrix},format=yuv420p,setparams={tags},setsar=2"
    ffmpeg("-f", "lavfi", "-i", f"color={colour}:64x64:d=1,format=rgb24", "-vf", filters, film := tmp_path / "a.mkv")
    pictures = queue.SimpleQueue()
    inputs = inputs_of(f"file:{film}" if is_live else str(film), "")
    with closing(Source(inputs, lambda kind, data: pictures.put(data), lambda problem: None)):
        picture = Image.open(io.BytesIO(pictures.get(timeout=PATIENCE)))
    assert picture.size == (64, 32)
    assert picture.getpixel((9, 9)) == pytest.approx((180, 70, 50), abs=8 if coding == "HDR" else 5)
