"""Photos, films and songs as people have them, made with Pillow and ffmpeg."""

import colorsys
import io
import random
import shutil
import subprocess

import pytest
from PIL import Image, ImageDraw, ImageFilter

from tests.systems.left_out import SYSTEM

needs_ffmpeg = pytest.mark.skipif(
    shutil.which("ffmpeg") is None, reason=f"{SYSTEM}: has no ffmpeg to make films and songs"
)

TAKEN = "2024:07:14 18:30:05"
#: Bytes that only the place of a photo contains.
PLACE = b"HOTEL BELLEVUE"
GPS = 0x8825


def landscape(seed, size=(1200, 800)):
    """Hills below a sun, in colours that differ for each seed."""
    chance, (width, height) = random.Random(seed), size
    hue = chance.random()

    def colour(shift, light):
        return tuple(round(255 * part) for part in colorsys.hls_to_rgb((hue + shift) % 1, light, 0.6))

    sky = Image.linear_gradient("L").resize(size)
    picture = Image.composite(Image.new("RGB", size, colour(0.12, 0.85)), Image.new("RGB", size, colour(0, 0.55)), sky)
    draw = ImageDraw.Draw(picture)
    draw.circle((chance.uniform(0.25, 0.75) * width, 0.3 * height), 0.09 * min(size), "#fff6d8")
    for layer in range(4):
        tops = [(width * step / 7, height * (0.5 + 0.12 * layer + chance.uniform(-0.1, 0.08))) for step in range(8)]
        draw.polygon([(0, height), *tops, (width, height)], colour(0.02 * layer, 0.5 - 0.11 * layer))
    return picture.filter(ImageFilter.SMOOTH)


def exif(orientation=1, has_place=True):
    notes = Image.Exif()
    notes.update({0x10F: "Pocket", 0x110: "Camera 7", 0x112: orientation})
    notes.get_ifd(0x8769)[0x9003] = TAKEN
    if has_place:
        notes.get_ifd(GPS).update({1: "N", 2: (47.0, 22.0, 36.5), 3: "E", 4: (8.0, 32.0, 30.1), 18: PLACE.decode()})
    return notes


def photo(path, size=(1200, 800), orientation=1, **options):
    path.parent.mkdir(parents=True, exist_ok=True)
    landscape(path.name, size).save(path, exif=exif(orientation).tobytes(), **options)
    return path


def heic(size=(120, 80), orientation=1):
    """The content of a photo in the format of iPhones."""
    from pillow_heif import from_pillow  # not all computers have it

    from_pillow(landscape("heic", size)).save(data := io.BytesIO(), exif=exif(orientation).tobytes())
    return data.getvalue()


def ffmpeg(*arguments):
    subprocess.run(["ffmpeg", "-nostdin", "-loglevel", "error", "-y", *map(str, arguments)], check=True)


def film(path, seconds=60, video="libx264", audio="aac", *more):
    """A still landscape with a tone."""
    path.parent.mkdir(parents=True, exist_ok=True)
    landscape(path.name, (480, 270)).save(still := path.with_name(".still.png"))
    sources = ("-framerate", 5, "-i", still, "-f", "lavfi", "-i", "sine=440:sample_rate=32000")
    coding = ("-vf", "format=yuv420p,loop=-1:1", "-g", 10, "-c:v", video, "-c:a", audio, "-aac_coder", "fast")
    speed = ("-preset", "ultrafast") if video == "libx264" else ()
    ffmpeg(*sources, "-t", seconds, *coding, *speed, *more, f"file:{path}")
    still.unlink()
    return path


def song(path, seconds=120, pitch=440):
    path.parent.mkdir(parents=True, exist_ok=True)
    ffmpeg("-f", "lavfi", "-i", f"sine={pitch}:sample_rate=22050", "-t", seconds, f"file:{path}")
    return path
