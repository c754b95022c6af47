"""Settings of Sphinx for the documentation site; ``build.py`` runs it."""

from __future__ import annotations

import inspect
import re

import zyre

project = "zyre"
release = version = zyre.__version__
html_title = "zyre"

extensions = ["myst_parser", "sphinx.ext.autodoc", "sphinx.ext.napoleon", "sphinx.ext.viewcode"]
root_doc = "README"
exclude_patterns = ["docs/own-pages.md"]  # only a signpost for a message of earlier versions
html_theme = "furo"
html_static_path = ["static"]
templates_path = ["templates"]
html_show_copyright = False  # the licence is among the pages

myst_heading_anchors = 4  # so that links with anchors work as on GitHub
autodoc_member_order = "bysource"
autodoc_typehints = "description"
autodoc_typehints_description_target = "documented"
autodoc_default_options = {"show-inheritance": True}
suppress_warnings = [
    "ref.python",  # many names are in two modules, such as zyre and zyre.events
    "misc.highlighting_failure",  # templates of Vue and Svelte are not quite HTML, and are coloured leniently
]

#: Docstrings say so of methods that programs do not call themselves.
_CALLED_BY_ZYRE = re.compile(r"\bCalled (by|when|with) ")
#: Columns by which the examples in docstrings are indented.
_INDENT = "    "


def _mark_examples(app: object, what: str, name: str, obj: object, options: object, lines: list[str]) -> None:
    """Tell Sphinx that indented paragraphs of docstrings are program code, not quotations."""
    if lines and lines[0].startswith("Alias for field number"):  # Python's own text for fields without one
        lines.clear()
    found: list[str] = []
    for line in lines:
        begins = line.startswith(_INDENT) and found and not found[-1]
        before = next((earlier for earlier in reversed(found) if earlier), "")
        if begins and before and not before.startswith((" ", "..", "-", "*")) and not before.endswith("::"):
            found += ["::", ""]
        found.append(line)
    lines[:] = found


def _skip_internal(app: object, what: str, name: str, obj: object, skip: bool, options: object) -> bool | None:
    """Leave out methods that only zyre calls. None leaves the decision to Sphinx."""
    return True if inspect.isroutine(obj) and _CALLED_BY_ZYRE.search(obj.__doc__ or "") else None


def setup(app: object) -> None:
    """Called by Sphinx. The priority puts this before napoleon, which reads sections such as ``Args:``."""
    app.connect("autodoc-skip-member", _skip_internal)  # type: ignore[attr-defined]
    app.connect("autodoc-process-docstring", _mark_examples, priority=100)  # type: ignore[attr-defined]
