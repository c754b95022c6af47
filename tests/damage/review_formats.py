"""The originals of a review."""

import os
from contextlib import suppress

from tests.damage.frame import Format
from tests.pages.content import photo
from zyre.web.pages.review.edits import edited
from zyre.web.pages.review.originals import Originals
from zyre.web.site.page import Refusal
from zyre.web.site.page_trash import PageTrash

NAMES = ("a.jpg", "b.jpg")


def write(folder):
    originals = Originals(PageTrash(folder))
    for name in NAMES:
        os.utime(photo(folder / name, (120, 80)), (1e9, 1e9))
        originals.edit(name, lambda data: edited(data, None))


def read(folder):
    originals, names = Originals(PageTrash(folder)), []
    for name in NAMES:
        before = (folder / name).read_bytes()
        with suppress(Refusal):
            originals.revert(name)
            names.append(name)
        assert name in names or (folder / name).read_bytes() == before
    return {name: (folder / name).read_bytes() for name in names}


FILES = tuple(f".zyre-originals/{part}" for part in ("edited/*", "checks/*"))
FORMATS = [Format("originals of a review", write, read, FILES, lambda damage: 1, is_secret=False)]
