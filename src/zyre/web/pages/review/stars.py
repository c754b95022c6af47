"""Keeps the stars of photos in the files that photo programs read."""

from __future__ import annotations

import re
from pathlib import Path
from typing import Final

from zyre.support.disk.syncing import write_file
from zyre.web.pages.review.other_writers import read_settled, replace_unchanged
from zyre.web.site.page import Refusal

__all__ = ["read_stars", "sidecar_of", "write_stars"]

_RATING: Final = re.compile(rb"""((?<!/)x[ma]p:Rating\s*(?:=\s*["']|>)\s*)(-?\d+|)[.\d]*""")
_END: Final = b"</rdf:RDF>"
_NEW: Final = b'<rdf:Description rdf:about="" xmlns:xmp="http://ns.adobe.com/xap/1.0/" xmp:Rating="%d"/>\n'
_EMPTY: Final = b"""<x:xmpmeta xmlns:x="adobe:ns:meta/">
<rdf:RDF xmlns:rdf="http://www.w3.org/1999/02/22-rdf-syntax-ns#">
</rdf:RDF>
</x:xmpmeta>
"""


def sidecar_of(path: Path) -> Path:
    """Return the file for the stars of a photo."""
    return path.with_name(f"{path.name}.xmp")


def read_stars(path: Path) -> int:
    """Return the stars of a photo. Raises OSError."""
    try:
        found = _RATING.search(sidecar_of(path).read_bytes())
    except FileNotFoundError:
        return 0
    return min(5, max(0, int(found[2][:3] or 0))) if found else 0


def write_stars(path: Path, stars: int) -> None:
    """Write the stars to PHOTO.xmp, and keep the notes of other programs there. Raises OSError, Refusal."""
    sidecar = sidecar_of(path)
    old = read_settled(sidecar) if sidecar.exists() else None
    new, count = _RATING.subn(rb"\g<1>%d" % stars, old or _EMPTY, count=1)
    if _END not in new:
        raise Refusal(f"The stars cannot be saved: {sidecar.name} belongs to another program.")
    if not count:
        new = new.replace(_END, _NEW % stars + _END, 1)
    if old is None:
        write_file(sidecar, new, private=False, replace=False)
    else:
        replace_unchanged(sidecar, old, new, keeps_time=False)
