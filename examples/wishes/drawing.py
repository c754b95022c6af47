"""The pictures of the examples in this folder: photos that are made on the spot, and the last picture."""

from __future__ import annotations

import io
import math
import random
from collections.abc import Mapping
from pathlib import Path
from typing import Any

from PIL import Image, ImageDraw, ImageFont

__all__ = ["album", "photo", "scene", "sheet"]

_INK, _PAPER, _ACCENT = "#1d2330", "#ffffff", "#0b6e69"


def photo(text: str, size: tuple[int, int] = (800, 600)) -> Image.Image:
    """Draw a landscape, as if it had been photographed. Each text has its own."""
    chance = random.Random(text)
    width, height = size
    sky, sun, ground = (f"hsl({chance.randrange(360)}, {part}" for part in ("70%, 80%)", "90%, 60%)", "45%, 35%)"))
    picture = Image.new("RGB", size, sky)
    draw = ImageDraw.Draw(picture)
    x, y, radius = chance.uniform(0.2, 0.8) * width, chance.uniform(0.2, 0.4) * height, height / 9
    draw.ellipse((x - radius, y - radius, x + radius, y + radius), fill=sun)
    hills = [(column * width / 8, height * chance.uniform(0.45, 0.75)) for column in range(9)]
    draw.polygon([(0, height), *hills, (width, height)], fill=ground)
    draw.text((width / 2, height * 0.88), text, fill="white", font=ImageFont.load_default(height / 9), anchor="mm")
    return picture


def scene(text: str, size: tuple[int, int] = (600, 800)) -> Image.Image:
    """Draw a scene of a football game. Each text has its own."""
    chance = random.Random(text)
    width, height = size
    picture = Image.new("RGB", size, "#3d8b40")
    draw = ImageDraw.Draw(picture)
    for stripe in range(0, 8, 2):
        draw.rectangle((0, stripe * height / 8, width, (stripe + 1) * height / 8), fill="#469b49")
    middle = chance.uniform(0.2, 0.6) * height
    draw.line((0, middle, width, middle), fill="white", width=6)
    draw.ellipse((width / 4, middle - width / 4, 3 * width / 4, middle + width / 4), outline="white", width=6)
    for number in range(9):
        x, y = chance.uniform(0.1, 0.9) * width, chance.uniform(0.1, 0.75) * height
        color = "white" if number == 8 else ("#d62828", "#1d4ed8")[number % 2]
        radius = width / (32 if number == 8 else 16)
        draw.ellipse((x - radius, y - radius, x + radius, y + radius), fill=color, outline="#1d2330", width=3)
    draw.rectangle((0, height * 0.84, width, height), fill="#1d2330")
    draw.text((width / 2, height * 0.92), text, fill="white", font=ImageFont.load_default(width / 8), anchor="mm")
    return picture


def album(folder: Path, size: tuple[int, int] = (640, 480)) -> Image.Image:
    """Draw all photos in a folder, the oldest first."""
    photos = sorted(folder.glob("*.jpg"), key=lambda path: path.stat().st_mtime_ns)
    columns = math.ceil(math.sqrt(max(1, len(photos))))
    width, height = size[0] // columns, size[1] // columns
    picture = Image.new("RGB", size, _PAPER)
    for number, path in enumerate(photos):
        with Image.open(path) as one:
            place = (number % columns * width, number // columns * height)
            picture.paste(one.convert("RGB").resize((width, height)), place)
    return picture


def _load(source: Any) -> Image.Image:
    """A panel is a picture, its file, or its bytes."""
    if isinstance(source, bytes):
        source = io.BytesIO(source)
    picture = (source if isinstance(source, Image.Image) else Image.open(source)).convert("RGBA")
    return Image.alpha_composite(Image.new("RGBA", picture.size, _PAPER), picture)  # transparent parts become white


def sheet(sentence: str, panels: Mapping[str, Any], height: int = 480) -> Image.Image:
    """Draw panels with captions side by side, and a sentence below them."""
    pictures = [(name, _load(source).convert("RGB")) for name, source in panels.items()]
    scaled = [(name, one.resize((round(one.width * height / one.height), height))) for name, one in pictures]
    width = max(720, sum(picture.width + 20 for _, picture in scaled) + 20)
    page = Image.new("RGB", (width, height + 110), "#d5dade")
    draw, x = ImageDraw.Draw(page), (width - sum(picture.width + 20 for _, picture in scaled) + 20) // 2
    for name, picture in scaled:
        page.paste(picture, (x, 50))
        draw.text((x, 18), name, fill=_INK, font=ImageFont.load_default(18))
        x += picture.width + 20
    draw.text((20, height + 68), sentence, fill=_ACCENT, font=ImageFont.load_default(19))
    return page
