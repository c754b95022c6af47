"""The originals of a review."""

import os
from contextlib import suppress

from tests.damage.frame import Format
from tests.pages.content import photo
from zyre.web.pages.review.edits import edited
from zyre.web.pages.review.originals import Originals
from zyre.web.pages.review.stars import write_stars
from zyre.web.site.page import Refusal
from zyre.web.site.page_trash import PageTrash


def write(folder):
    originals = Originals(PageTrash(folder))
    for name in ("turned.jpg", "deleted.jpg", "both.jpg"):
        os.utime(photo(folder / name, (120, 80)), (1e9, 1e9))
    write_stars(folder / "both.jpg", 3)
    for name in ("turned.jpg", "both.jpg"):
        originals.edit(name, lambda data: edited(data, None))
    for name in ("deleted.jpg", "both.jpg"):
        originals.delete(name)


def read(folder):
    originals = Originals(trash := PageTrash(folder))
    for removal in trash.removals():
        trash.restore(removal)
    names = ["deleted.jpg", "both.jpg.xmp"]
    for name in ("turned.jpg", "both.jpg"):
        before = (folder / name).read_bytes()
        with suppress(Refusal):
            originals.revert(name)
            names.append(name)
        assert name in names or (folder / name).read_bytes() == before
    return {name: (folder / name).read_bytes() for name in names if (folder / name).exists()}


FILES = tuple(f".zyre-originals/{part}" for part in ("edited/*", "checks/*"))
FORMATS = [Format("originals of a review", write, read, FILES, lambda damage: 1, is_secret=False)]
