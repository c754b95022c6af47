"""Each conversion shows a film as a player does, however its pictures are coded."""

import io
from contextlib import closing
from types import SimpleNamespace

import pytest
from PIL import Image

from tests.pages.content import ffmpeg, needs_ffmpeg
from tests.support.nodes import until
from zyre.web.files.media.ffmpeg import probe
from zyre.web.files.media.previews import Previews
from zyre.web.pages.films.conversion import WholeFilms, serve_streams
from zyre.web.pages.films.damage import damage_of

pytestmark = [needs_ffmpeg, pytest.mark.slow]
COLOUR = (180, 70, 50)
#: Matrix, curve, primaries and range. The library zimg makes the films, so the test shares no formula with the code.
CODINGS = {
    "HLG": ("bt2020nc", "arib-std-b67", "bt2020", "tv"),
    "PQ": ("bt2020nc", "smpte2084", "bt2020", "tv"),
    "wide gamut": ("bt2020nc", "bt709", "bt2020", "tv"),
    "P3": ("bt709", "bt709", "smpte432", "tv"),
    "HD": ("bt709", "bt709", "bt709", "tv"),
    "full range": ("bt709", "bt709", "bt709", "pc"),
}


def shown(film):
    """The first picture in a plain player, which knows only matrix, range, rotation and the shape of pixels."""
    ffmpeg("-i", film, "-frames:v", 1, "-vf", "scale=iw*sar:ih", still := film.with_suffix(".bmp"))
    return Image.open(io.BytesIO(still.read_bytes()))


def tile(film):
    return Image.open(io.BytesIO(Previews(film.parent / "cache").get(film)))


def stream(film):
    calls = []
    serve_streams(SimpleNamespace(call=calls.append, file=lambda name: film))
    playlist, piece = calls
    is_copied = b"copy" in playlist(None, "", copy=True).body
    (first := film.with_name("piece.ts")).write_bytes(piece(None, "", 0, copy=is_copied).body)
    return shown(first)


def kept(film):
    with closing(WholeFilms(film.parent / "whole")) as whole:
        until(lambda: whole.progress(film) == 1)
        return shown(whole.path_of(film))


CONVERSIONS = (tile, stream, kept)


@pytest.mark.parametrize("coding", [pytest.param(one, marks=[pytest.mark.full] * (one != "HLG")) for one in CODINGS])
def test_a_colour_stays(tmp_path, coding):
    matrix, curve, primaries, levels = CODINGS[coding]
    Image.new("RGB", (96, 54), COLOUR).save(tmp_path / "scene.png")
    filters = f"format=gbrp,zscale=tin=bt709:pin=bt709:m={matrix}:t={curve}:p={primaries}:r={levels}:npl=203"
    tags = f"-colorspace {matrix} -color_trc {curve} -color_primaries {primaries} -color_range {levels}".split()
    film = tmp_path / "film.mkv"
    ffmpeg("-loop", 1, "-i", tmp_path / "scene.png", "-t", 0.2, "-vf", f"{filters},format=yuv420p10le", *tags, film)
    for convert in CONVERSIONS:
        assert convert(film).getpixel((20, 20)) == pytest.approx(COLOUR, abs=6), convert


@pytest.mark.full
@pytest.mark.parametrize(("name", "ratio"), [("turned.mp4", 1 / 2), ("stretched.mkv", 3)])
def test_a_shape_stays_that_only_the_container_states(tmp_path, name, ratio):
    ffmpeg("-f", "lavfi", "-i", "color=s=96x48:r=5:d=2", plain := tmp_path / "plain.mp4")
    if name == "turned.mp4":  # the options of ffmpeg for this differ between versions
        data = bytearray(plain.read_bytes())
        matrix = data.index(b"tkhd") + 44
        data[matrix : matrix + 20] = b"".join((one << 16).to_bytes(4, signed=True) for one in (0, 1, 0, -1, 0))
        (tmp_path / name).write_bytes(data)
    else:
        ffmpeg("-i", plain, "-c", "copy", "-aspect", ratio, tmp_path / name)
    for convert in CONVERSIONS:
        picture = convert(tmp_path / name)
        assert picture.width / picture.height == ratio, convert


@pytest.mark.full
@pytest.mark.parametrize("options", ["-field_order tt", "-c:v mpeg2video -field_order progressive"])
def test_the_fields_of_a_camcorder_leave_no_comb(tmp_path, options):
    fields = "color=s=96x64:r=10:d=2,geq=lum='30+mod(N*70,200)':cb=128:cr=128,interlace=lowpass=0"
    ffmpeg("-f", "lavfi", "-i", fields, "-flags", "+ildct", *options.split(), film := tmp_path / "film.mkv")
    for convert in (shown, *CONVERSIONS):
        low, high = convert(film).convert("L").crop((20, 20, 30, 30)).getextrema()
        assert (high - low > 20) == (convert is shown), convert


@pytest.mark.full
@pytest.mark.parametrize("name", ["film.mkv", "untagged.mkv", "film.mp4"])
def test_a_late_subtitle_neither_damages_nor_lengthens_a_film(tmp_path, name):
    (text := tmp_path / "late.srt").write_text("1\n00:00:15,000 --> 00:00:40,000\nThe end\n")
    options = f"-g 10 -movflags +faststart -c:s {'mov_text' if name.endswith('mp4') else 'srt'}".split()
    ffmpeg("-f", "lavfi", "-i", "testsrc2=s=96x54:r=5:d=20", "-i", text, *options, film := tmp_path / name)
    if name == "untagged.mkv":
        film.write_bytes(film.read_bytes().replace(b"DURATION", b"COMMENTS"))
    assert (damage_of(film), round(probe(film).seconds)) == ("", 20)
    film.write_bytes(film.read_bytes()[: film.stat().st_size // 2])
    assert "end is missing" in damage_of(film)


@pytest.mark.full
@pytest.mark.parametrize("codec", ["mpeg4", "libx264"])
def test_a_stream_of_old_tv_names_its_colours(tmp_path, codec):
    source = "color=c=0x{:02x}{:02x}{:02x}:s=96x54:d=1".format(*COLOUR)
    ffmpeg("-f", "lavfi", "-i", source, "-c:v", codec, film := tmp_path / "film.mkv")
    assert stream(film).getpixel((20, 20)) == pytest.approx(COLOUR, abs=6)
    assert probe(tmp_path / "piece.ts").coding[:3] == ("bt709", "bt709", True)
