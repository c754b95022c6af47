"""Keeps the stars of a photo from passing to another one with its name.

A sidecar names no photo. If a camera or a file manager deletes or overwrites a photo, its sidecar stays, and seems to
rate the next photo of that name. So we record which photo we have seen with a sidecar, and ignore the sidecar for any
other photo until it is written again.
"""

from __future__ import annotations

from pathlib import Path
from typing import TypedDict

from zyre.web.files.fingerprint import fingerprint_of
from zyre.web.pages.photos.capture_time import read_capture_time
from zyre.web.pages.review.stars import read_stars, sidecars_of

__all__ = ["Rated", "stars_of_this_photo"]


class Rated(TypedDict):
    """A photo that had stars in a sidecar."""

    fingerprint: str
    taken: str
    """Its capture time, or an empty text. An edit changes the fingerprint, but not this."""
    sidecars: list[float]
    """Their modification times."""
    was_missing: bool


def stars_of_this_photo(path: Path, of_raw: list[Path], rated: Rated | None) -> tuple[int, Rated | None]:
    """Return the rating of a photo, which may be missing, and the value of ``rated`` for the next call. For ``of_raw``,
    see ``sidecars_of``. Raises OSError."""
    times = {sidecar: sidecar.stat().st_mtime for sidecar in sidecars_of(path, of_raw)}
    if not times:
        return read_stars(path, ()), None
    if not path.exists():
        return 0, None if rated is None else rated | {"was_missing": True}
    capture = read_capture_time(path, 0)
    taken, fingerprint = capture.time.isoformat() if capture else "", fingerprint_of(path)
    if rated and fingerprint != rated["fingerprint"]:
        is_other = rated["was_missing"] or bool(taken and rated["taken"] and taken != rated["taken"])
        newer = [sidecar for sidecar, time in times.items() if time not in rated["sidecars"]]
        if is_other and len(newer) < len(times):
            return read_stars(path, newer), rated
    stars = read_stars(path, times)
    rated = Rated(fingerprint=fingerprint, taken=taken, sidecars=list(times.values()), was_missing=False)
    return stars, rated if stars else None
