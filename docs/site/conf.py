"""Settings of Sphinx for the documentation site; ``build.py`` runs it."""

from __future__ import annotations

import builtins
import re
import sys
from pathlib import Path

sys.path.insert(0, str(Path(__file__).parent))

from docutils import nodes
from public_names import namespace_of, public_names
from reference import for_users, shown_bases
from sphinx import addnodes
from sphinx.application import Sphinx

import zyre

project = "zyre"
release = version = zyre.__version__
html_title = "zyre"

extensions = [
    "myst_parser",
    "sphinx.ext.autodoc",
    "sphinx.ext.autosummary",
    "sphinx.ext.napoleon",
    "sphinx.ext.viewcode",
]
root_doc = "README"
html_theme = "furo"
html_static_path = ["static"]
html_css_files = ["reference.css"]
templates_path = ["templates"]
html_show_copyright = False  # the licence is among the pages

myst_heading_anchors = 4  # so that links with anchors work as on GitHub
autodoc_member_order = "bysource"
autodoc_typehints = "signature"
autosummary_generate = False  # reference.py writes the pages
python_maximum_signature_line_length = 100  # a longer signature gets a line for each parameter
python_display_short_literal_types = True
python_use_unqualified_type_names = True
suppress_warnings = [
    "ref.python",  # many names are in two modules, such as zyre and zyre.events
    "misc.highlighting_failure",  # templates of Vue and Svelte are not quite HTML, and are coloured leniently
]

#: Defaults that only stand for "not given", or that would show the inside of an object.
_PLACEHOLDER = re.compile(r"(?<==) ?(Ellipsis|<[^<>]*>|functools\.partial\([^()]*\))")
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


def _keep_first_line(app: object, what: str, name: str, obj: object, options: object, lines: list[str]) -> None:
    """Napoleon takes the text before the first colon of an attribute's docstring for its type. Give it an empty one."""
    if what in ("attribute", "property", "data") and lines and lines[0]:
        lines[0] = f": {lines[0]}"


def _tidy_signature(
    app: object, what: str, name: str, obj: object, options: object, arguments: str | None, result: str | None
) -> tuple[str, str] | None:
    """Show placeholders as ``...``, and the types that a program has in place of zyre's helper types."""
    return None if arguments is None else (_PLACEHOLDER.sub(" ...", for_users(arguments)), for_users(result or ""))


def _drop_underscores(app: object, document: nodes.document) -> None:
    """Show a private type variable or protocol, such as ``_Buffer``, without its underscore."""
    for signature in document.findall(addnodes.desc_signature):
        for text in list(signature.findall(nodes.Text)):
            if re.fullmatch(r"_[A-Z]\w*", text):
                text.parent.replace(text, nodes.Text(text[1:]))


def _unlink_builtins(app: object, document: nodes.document) -> None:
    """Sphinx would link a built-in type such as ``bytes`` to any attribute of that name, such as ``PeerId.bytes``."""
    for link in list(document.findall(addnodes.pending_xref)):
        if link.get("refdomain") == "py" and link["reftarget"] in vars(builtins):
            link.replace_self(nodes.Text(link["reftarget"]))


def _hide_helper_bases(app: object, name: str, obj: type, options: object, bases: list[type]) -> None:
    bases[:] = shown_bases(obj)


def _import_types(app: object) -> None:
    """Give each module the names that it imports only for type checkers. Without them, Sphinx would have to guess
    which of several classes named ``Change`` or ``Offer`` an annotation means."""
    public_names()  # imports their modules
    done: set[str] = set()
    while modules := {name for name in sys.modules if name.partition(".")[0] == "zyre"} - done:
        for module in modules:
            vars(sys.modules[module]).update(namespace_of(module) | vars(sys.modules[module]))
        done |= modules


def setup(app: Sphinx) -> None:
    """Called by Sphinx. The priorities put two steps before napoleon, which reads sections such as ``Args:``."""
    app.connect("builder-inited", _import_types)
    app.connect("autodoc-process-docstring", _mark_examples, priority=100)
    app.connect("autodoc-process-docstring", _keep_first_line, priority=200)
    app.connect("autodoc-process-signature", _tidy_signature)
    app.connect("autodoc-process-bases", _hide_helper_bases)
    app.connect("doctree-read", _drop_underscores)
    app.connect("doctree-read", _unlink_builtins)
