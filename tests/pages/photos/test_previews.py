"""A small picture looks like its file, or the file is named with the cause."""

import io
import math
import struct
import zlib

import pytest
from PIL import Image, ImageCms, PngImagePlugin

from tests.pages.content import TAKEN, exif, ffmpeg, heic, needs_ffmpeg, photo
from zyre.web.files.media.previews import shrink, taken_at
from zyre.web.files.media.reading import Unreadable

SIZE = (256, 32)


def ramp(mode="L", code="B", white=255, black=0):
    """From black at the left to white at the right."""
    values = [black + (white - black) * x / 255 for x in range(256)]
    row = b"".join(struct.pack(code, value if mode == "F" else round(value)) for value in values)
    return Image.frombytes(mode, SIZE, row * SIZE[1])


def saved(picture, kind="TIFF", **options):
    picture.save(data := io.BytesIO(), kind, **options)
    return data.getvalue()


def with_tag(tiff, tag, old, new):
    before, after = (struct.pack("<HHIH", tag, 3, 1, value) for value in (old, new))
    assert before in tiff
    return tiff.replace(before, after, 1)


def with_gap(picture):
    picture.putpixel((0, 0), math.nan)
    return picture


def small(source):
    return Image.open(io.BytesIO(shrink(io.BytesIO(source) if isinstance(source, bytes) else source, 64)))


def is_ramp(picture):
    return [picture.convert("L").getpixel((x, 4)) for x in (8, 32, 56)] == pytest.approx([34, 130, 226], abs=8)


def deep_tiff(white, order="<", has_planes=False, is_packed=False):
    """A ramp with 16 bits for each colour, which Pillow cannot write."""
    values = [struct.pack(f"{order}H", white * x // 255) for x in range(256)] * SIZE[1]
    strip = b"".join(value * (1 if has_planes else 3) for value in values)
    strip = zlib.compress(strip) if is_packed else strip
    count = 3 if has_planes else 1
    tags = {256: SIZE[0], 257: SIZE[1], 258: 16, 259: 8 if is_packed else 1, 262: 2, 277: 3, 284: 1 + has_planes}
    entries = {tag: struct.pack(f"{order}HHIH2x", tag, 3, 1, value) for tag, value in tags.items()}
    for tag, value, table in ((273, 32, 8), (279, len(strip), 20)):
        entries[tag] = struct.pack(f"{order}HHII", tag, 4, count, table if has_planes else value)
    head = struct.pack(
        f"{order}2sH7I", b"II" if order == "<" else b"MM", 42, 32 + len(strip), *[32] * 3, *[len(strip)] * 3
    )
    return (
        head + strip + struct.pack(f"{order}H", len(entries)) + b"".join(map(entries.get, sorted(entries))) + bytes(4)
    )


RAMPS = {
    "colour planes": lambda: deep_tiff(65535, has_planes=True),
    "colour planes, big-endian, 12 bits": lambda: deep_tiff(4095, ">", has_planes=True),
    "colour, 14 bits in 16": lambda: deep_tiff(16383),
    "colour, 10 bits in 16, compressed": lambda: deep_tiff(1023, ">", is_packed=True),
    "colour, 14 bits rounded up": lambda: deep_tiff(16384),
    "14 bits in 16": lambda: saved(ramp("I;16", "<H", 16383), "PNG"),
    "16 bits": lambda: saved(ramp("I;16", "<H", 65535), "PNG"),
    "16 bits, big-endian": lambda: saved(ramp("I;16B", ">H", 65535)),
    "16 bits, white is zero": lambda: with_tag(saved(ramp("I;16", "<H", 0, 65535)), 262, 1, 0),
    "16 bits, one clear value": lambda: saved(ramp("I;16", "<H", 65535), "PNG", transparency=130),
    "12 bits in 16": lambda: saved(ramp("I;16", "<H", 4095), "PNG"),
    "10 bits in 16": lambda: saved(ramp("I;16", "<H", 1023), compression="tiff_lzw"),
    "16 bits in 32": lambda: saved(ramp("I", "i", 65535)),
    "32 bits": lambda: saved(ramp("I", "i", 2**31 - 1)),
    "32 bits, unsigned": lambda: with_tag(saved(ramp("I", "I", 2**32 - 1)), 339, 2, 1),
    "signed": lambda: saved(ramp("I", "i", 3000, -1000)),
    "floats to 1": lambda: saved(with_gap(ramp("F", "f", 1))),
    "floats to 65535": lambda: saved(ramp("F", "f", 65535)),
    "palette": lambda: saved(ramp().convert("P"), "GIF"),
    "dithered": lambda: saved(ramp().resize((2048, 256)).convert("1"), "PNG"),
    "alpha": lambda: saved(Image.merge("LA", (Image.new("L", SIZE), ramp(white=0, black=255))), "PNG"),
}


@pytest.mark.parametrize("kind", RAMPS)
def test_a_ramp_stays_a_ramp(kind):
    assert is_ramp(small(RAMPS[kind]()))


@needs_ffmpeg
@pytest.mark.full
@pytest.mark.parametrize("name", ["rgb48be.png", "rgba64be.png", "ya16be.png", "rgba64le.tif", "ya16le.tif"])
def test_16_bits_with_colour_or_alpha(tmp_path, name):
    ramp().save(tmp_path / "ramp.png")
    ffmpeg("-i", tmp_path / "ramp.png", "-pix_fmt", name.partition(".")[0], tmp_path / name)
    assert is_ramp(small(tmp_path / name))


@pytest.mark.parametrize(("mode", "kind"), [("CMYK", "JPEG"), ("CMYK", "TIFF"), ("LAB", "TIFF"), ("P", "PNG")])
def test_a_colour_stays(mode, kind):
    data = saved(Image.new("RGB", SIZE, (204, 51, 102)).convert(mode), kind)
    assert small(data).getpixel((9, 4)) == pytest.approx((204, 51, 102), abs=6)


def test_a_palette_keeps_its_profile():
    profile = ImageCms.ImageCmsProfile(ImageCms.createProfile("sRGB")).tobytes()
    assert small(saved(ramp().convert("P"), "PNG", icc_profile=profile)).info["icc_profile"] == profile


@pytest.mark.parametrize("kind", ["PNG", "TIFF"])
def test_a_dark_scan_stays_dark_and_is_upright(tmp_path, kind):
    Image.new("I;16", SIZE, 40 * 257).save(tmp_path / "scan", kind, exif=exif(6).tobytes())
    picture = small(tmp_path / "scan")
    assert (picture.size, picture.getpixel((4, 4))) == ((8, 64), (40, 40, 40))


def test_a_dark_photo_is_not_taken_for_14_bits():
    for data in (deep_tiff(40 * 257), saved(ramp("I;16", "<H", 10_000), icc_profile=b"any")):
        assert small(data).getpixel((63, 4)) == pytest.approx((39, 39, 39), abs=3)


@pytest.mark.parametrize("value", [1000, 4000, 16_000, 16_383, 40_000])
def test_an_even_scan_keeps_its_grey(value):
    for mode, kind in (("I;16", "PNG"), ("I;16", "TIFF"), ("I", "TIFF"), ("F", "TIFF")):
        assert small(saved(Image.new(mode, SIZE, value), kind)).getpixel((4, 4))[0] == pytest.approx(value / 257, abs=2)


@pytest.mark.parametrize(("brightest", "bits"), [(3000, 12), (4000, 12), (12_000, 14), (16_000, 14)])
def test_a_scan_with_fewer_bits_needs_no_tag(brightest, bits):
    for data in (saved(ramp("I;16", "<H", brightest)), deep_tiff(brightest)):
        assert small(data).getpixel((63, 4))[0] == pytest.approx(255 * brightest / 2**bits, abs=4)


def test_a_faint_scan_of_12_bits_is_bright_but_noise_is_no_detail():
    assert small(saved(ramp("I;16", "<H", 4000, black=3700))).getpixel((63, 4))[0] > 240
    assert small(saved(ramp("I;16", "<H", 16_200, black=15_800))).getpixel((63, 4))[0] < 70


def test_a_tag_for_14_bits_counts_beside_a_profile():
    assert is_ramp(small(saved(ramp("I;16", "<H", 16_000), tiffinfo={281: 16_383}, icc_profile=b"any")))


@pytest.mark.parametrize("kind", ["PNG", "AVIF"])
def test_a_photo_in_hdr_is_not_pale(kind):
    (notes := PngImagePlugin.PngInfo()).add(b"cICP", bytes((9, 16, 0, 1)))
    data = saved(Image.new("RGB", SIZE, (116, 84, 65)), kind, pnginfo=notes, quality=100)  # in PQ and BT.2020
    data = data.replace(b"nclx\0\1\0\x0d", b"nclx\0\x09\0\x10")
    assert small(data).getpixel((9, 4)) == pytest.approx((180, 70, 50), abs=8)


def test_a_jpeg_above_the_limit_of_pillow_is_shown(tmp_path, monkeypatch):
    path = photo(tmp_path / "a.jpg")
    usual = small(path)
    monkeypatch.setattr(Image, "MAX_IMAGE_PIXELS", 100_000)
    assert small(path).tobytes() == usual.tobytes()


def test_a_photo_of_an_iphone_is_upright_and_has_its_time(tmp_path):
    (path := tmp_path / "IMG_0001.HEIC").write_bytes(heic((128, 64), orientation=6))
    assert small(path).size == (32, 64)
    assert f"{taken_at(path):%Y:%m:%d %H:%M:%S}" == TAKEN


def test_the_limit_of_pillow_also_holds_for_heic(monkeypatch):
    data = heic()
    monkeypatch.setattr(Image, "MAX_IMAGE_PIXELS", 1000)
    with pytest.raises(Unreadable, match="it is too large"):
        small(data)


def huge_jpeg(side, **options):
    data, (width, height) = saved(ramp(), "JPEG", **options), SIZE
    return data.replace(struct.pack(">BHH", 8, height, width), struct.pack(">BHH", 8, side, side), 1)


def huge_png():
    data, header = saved(ramp(), "PNG"), b"IHDR" + struct.pack(">II5B", 30_000, 30_000, 8, 0, 0, 0, 0)
    return data[:12] + header + zlib.crc32(header).to_bytes(4) + data[33:]


BAD = {
    "empty.jpg": (b"", "it is empty"),
    "head.jpg": (saved(ramp(), "JPEG")[:30], "it is damaged or cut off"),
    "cut.jpg": (saved(ramp(), "JPEG")[:-90], "it is damaged or cut off"),
    "cut.webp": (saved(ramp(), "WEBP")[:-30], "it is damaged or cut off"),
    "cut.heic": (b"\0\0\0\x18ftypheic\0\0\0\0mif1heic", "it is damaged or cut off"),
    "letter.jpg": (b"%PDF-1.4 and more", "it is a PDF"),
    "other.png": (saved(ramp(), "PPM"), "its format is not JPEG"),
    "huge.png": (huge_png(), "it is too large"),
    "huge.jpg": (huge_jpeg(32_000), "it is too large"),
    "progressive.jpg": (huge_jpeg(14_000, progressive=True), "it is too large"),
}


@pytest.mark.parametrize("name", BAD)
def test_an_unreadable_picture_has_a_cause(name):
    data, cause = BAD[name]
    with pytest.raises(Unreadable, match=cause):
        small(data)


@pytest.mark.full
@pytest.mark.parametrize("page", ["photos", "review"])
def test_the_terminal_names_each_unreadable_picture_once(web, guest, tmp_path, page):
    for name, (data, _) in BAD.items():
        (tmp_path / name).write_bytes(data)
    mia = guest((host := web(page, tmp_path)).url)
    sentences = {name: f"{name} cannot be read: {cause}" for name, (_, cause) in BAD.items()}
    for name, sentence in sentences.items():
        assert all(sentence in mia.post("preview", name=name, large=large).text for large in (False, True))
    terminal = host.stop()
    assert [terminal.count(f"{name} ({cause}") for name, (_, cause) in BAD.items()] == [1] * len(BAD)
