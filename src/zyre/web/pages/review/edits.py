"""Turns and crops photos, and keeps their stars in the files that photo programs read."""

from __future__ import annotations

import io
import re
from pathlib import Path
from typing import Any, Final

from PIL import Image, ImageOps

from zyre.web.media.previews import UNREADABLE, open_picture
from zyre.web.page import Refusal
from zyre.web.results import replace_file

__all__ = ["edited", "read_stars", "write_stars"]

_ORIENTATION: Final = 0x112
#: The Exif orientation after a quarter turn to the right, for each orientation before it.
_TURNED: Final = {1: 6, 6: 3, 3: 8, 8: 1, 2: 7, 7: 4, 4: 5, 5: 2}
#: The entry for the orientation, in both orders of bytes. The group is the low byte of its value.
_ENTRY: Final = re.compile(rb"\x01\x12\0\x03\0\0\0\x01\0([\x01-\x08])|\x12\x01\x03\0\x01\0\0\0([\x01-\x08])\0")
_FORMATS: Final = {"JPEG": "JPEG", "MPO": "JPEG", "PNG": "PNG", "WEBP": "WEBP", "TIFF": "TIFF", "BMP": "BMP"}
_RATING: Final = re.compile(r"""(xmp:Rating(?:=["']|>))(-?\d)""")
_NAMESPACE: Final = 'xmlns:xmp="http://ns.adobe.com/xap/1.0/"'
_EMPTY: Final = """<x:xmpmeta xmlns:x="adobe:ns:meta/">
<rdf:RDF xmlns:rdf="http://www.w3.org/1999/02/22-rdf-syntax-ns#">
</rdf:RDF>
</x:xmpmeta>
"""


def edited(path: Path, box: tuple[float, ...] | None) -> bytes:
    """Return a photo cropped to ``box``, or without one turned to the right. ``box`` has the left, top, right and
    bottom edge as parts of the upright picture. The date and the other notes stay. Raises Refusal."""
    try:
        with open_picture(path) as picture:
            kind = _FORMATS.get(picture.format or "")
            if kind is None or (kind != "JPEG" and getattr(picture, "n_frames", 1) > 1):
                raise Refusal(f"Pictures like this one ({picture.format}) cannot be changed here. Use JPEG.")
            if box is None and kind == "JPEG" and (turned := _turned_without_loss(path.read_bytes(), picture)):
                return turned
            return _encoded(ImageOps.exif_transpose(picture), kind, box)
    except UNREADABLE:
        raise Refusal("This picture cannot be read. Perhaps the camera still writes it.") from None


def _turned_without_loss(data: bytes, picture: Image.Image) -> bytes:
    """Change the orientation in the Exif data of a JPEG. Returns nothing if it has none."""
    exif = picture.info.get("exif")
    if not exif or picture.getexif().get(_ORIENTATION) not in _TURNED or (start := data.find(exif)) < 0:
        return b""
    found = _ENTRY.search(data, start, start + len(exif))
    if found is None:
        return b""
    at = found.start(found.lastindex or 0)
    return data[:at] + bytes([_TURNED[data[at]]]) + data[at + 1 :]


def _encoded(upright: Image.Image, kind: str, box: tuple[float, ...] | None) -> bytes:
    exif = upright.getexif()
    exif[_ORIENTATION] = 1  # so that the next turn loses nothing
    notes: dict[str, Any] = {name: upright.info[name] for name in ("icc_profile", "xmp", "dpi") if name in upright.info}
    if box is None:
        result = upright.transpose(Image.Transpose.ROTATE_270)
    else:
        left, top, right, bottom = (round(part * size) for part, size in zip(box, upright.size * 2, strict=True))
        result = upright.crop((left, top, max(right, left + 1), max(bottom, top + 1)))
    data = io.BytesIO()
    result.save(data, kind, exif=exif, **notes, **({"quality": 95} if kind in ("JPEG", "WEBP") else {}))
    return data.getvalue()


def _sidecar(path: Path) -> Path:
    return path.with_name(f"{path.name}.xmp")


def _read_sidecar(path: Path) -> str:
    try:
        return _sidecar(path).read_bytes().decode("utf-8", "surrogateescape")
    except FileNotFoundError:
        return ""


def read_stars(path: Path) -> int:
    """Return the stars of a photo. Raises OSError."""
    found = _RATING.search(_read_sidecar(path))
    return max(0, int(found[2])) if found else 0


def write_stars(path: Path, stars: int) -> None:
    """Write the stars to PHOTO.xmp, and keep what other programs have written there. Raises OSError, Refusal."""
    text = _read_sidecar(path) or _EMPTY
    if _RATING.search(text):
        text = _RATING.sub(rf"\g<1>{stars}", text, count=1)
    elif "</rdf:RDF>" in text:
        text = text.replace(
            "</rdf:RDF>", f'<rdf:Description rdf:about="" {_NAMESPACE} xmp:Rating="{stars}"/>\n</rdf:RDF>', 1
        )
    else:
        raise Refusal(f"The stars cannot be saved: {_sidecar(path).name} belongs to another program.")
    replace_file(_sidecar(path), text.encode("utf-8", "surrogateescape"))
