"""Makes a ``Page`` of a ready page or a user's folder, and starts its program."""

from __future__ import annotations

import importlib.util
import re
import sys
from pathlib import Path
from typing import Any, Final

from zyre.errors import InvalidConfig
from zyre.support.installation import missing_module
from zyre.web.files.page_sources import PAGE_TYPES
from zyre.web.files.single_page import group_of
from zyre.web.site.app import PAGES
from zyre.web.site.page import Page, Surroundings

__all__ = ["MissingPackage", "first_file", "name_and_group", "own_page", "ready_page", "start_program"]

_PROGRAM: Final = "program.py"
#: Names that the home page needs for itself.
_RESERVED: Final = ("home", "calls", "files", "documents")


class MissingPackage(InvalidConfig):
    """A ready page needs a package that is not installed. Other pages can run without it."""


def ready_page(name: str, surroundings: Surroundings) -> Page:
    """Return a page that comes with this package."""
    page = Page(name, PAGES / name, surroundings)
    page.stores_state, page.rights = False, "maps"
    return page


def own_page(path: Path, surroundings: Surroundings) -> Page:
    """Return the page of a user: a folder with an index.html, or one file. Raises InvalidConfig."""
    source = path.resolve()
    if not (source / "index.html").is_file() and not (source.is_file() and source.suffix.lower() in PAGE_TYPES):
        raise InvalidConfig(f"{str(path)!r} is neither a folder with an index.html, nor a file with the ending .html")
    name, group = name_and_group(source)
    page = Page(name, source, surroundings)
    page.group = group
    return page


def name_and_group(source: Path) -> tuple[str, str]:
    """Return the name of the user's page at a resolved path, and the group that it has before its program starts."""
    group = group_of(source if source.is_file() else source.with_name(f"{source.name}.html"))
    name = re.sub(r"[^\w-]+", "-", group.lower())
    return f"my-{name}" if name in _RESERVED else name, group


def start_program(page: Page, **options: Any) -> None:
    """Call ``start`` in the program of a page, if it has one. Raises InvalidConfig, and the errors of the program."""
    path = page.source / _PROGRAM
    if page.source.parent == PAGES:
        try:
            module = importlib.import_module(f"zyre.web.pages.{page.name}.program")
        except ModuleNotFoundError as error:
            raise MissingPackage(f"the page {page.name} needs {missing_module(error.name, 'web')}") from None
        except InvalidConfig as error:  # some parts of zyre name their missing package themselves
            raise MissingPackage(f"the page {page.name} cannot start: {error}") from None
    elif path.is_file() and (spec := importlib.util.spec_from_file_location(f"zyre_page_{page.name}", path)):
        module = sys.modules[spec.name] = importlib.util.module_from_spec(spec)
        assert spec.loader is not None
        spec.loader.exec_module(module)
    else:
        return
    if not callable(getattr(module, "start", None)):
        raise InvalidConfig(f"{path} has no function start(page); see docs/reference/own-pages.md")
    module.start(page, **options)


def first_file(page: Page) -> Path:
    """Return the HTML file that the link to a page opens."""
    return page.source if page.source.is_file() else page.source / "index.html"
