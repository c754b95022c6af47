"""Writes the pages of the API reference, in the order of reference.toml. Sphinx fills them from the docstrings."""

from __future__ import annotations

import inspect
import re
import sys
import typing
from collections.abc import Iterator
from dataclasses import dataclass, field
from enum import Enum
from importlib import import_module
from pathlib import Path
from textwrap import indent

from public_names import (
    LAYOUT,
    Name,
    classes_in,
    exports,
    internal_members,
    is_own,
    key_of,
    public_members,
    public_modules,
    public_names,
)
from sphinx.pycode import ModuleAnalyzer
from sphinx.util.inspect import signature, stringify_signature
from sphinx.util.typing import stringify_annotation

import zyre


@dataclass
class Page:
    """A page of reference.toml."""

    part: str
    file: str
    title: str
    names: list[str] = field(default_factory=list)
    modules: list[str] = field(default_factory=list)
    exceptions_of: str = ""
    """The package whose exceptions this page describes."""
    entries: list[Name] = field(default_factory=list)


# -- which name goes where ---------------------------------------------------------------------------------------------


def _is_exception(value: object) -> bool:
    return inspect.isclass(value) and issubclass(value, BaseException)


def _look_up(name: str) -> tuple[object, Name]:
    """The key and the entry for a name of reference.toml."""
    path = f"zyre.{name}"
    if name.startswith("Node."):
        return path, Name(path, public_members(zyre.Node)[name.removeprefix("Node.")])
    module, _, last = path.rpartition(".")
    key = key_of(last, getattr(import_module(module), last))
    return key, public_names()[key]


def lay_out() -> list[Page]:
    """All pages, with each public name on one of them."""
    pages = [Page(**page) for page in LAYOUT["page"]]
    listed = {module for page in pages for module in page.modules}
    others: dict[str, list[str]] = {}
    for name in public_modules():
        if name not in listed:
            others.setdefault(".".join(name.split(".")[:2]), []).append(name)
    pages += [Page("Other modules", package, package, modules=modules) for package, modules in others.items()]
    places: dict[object, Page] = {}

    def place(key: object, entry: Name, page: Page) -> None:
        if key not in places:
            places[key] = page
            page.entries.append(entry)

    for page in pages:
        for name in page.names:
            place(*_look_up(name), page)
    for name in public_members(zyre.Node):
        place(*_look_up(f"Node.{name}"), places[zyre.Node])
    exceptions = [entry for entry in public_names().values() if _is_exception(entry.value)]
    for entry in sorted(exceptions, key=lambda entry: _ancestry(entry.value)):
        fitting = [page for page in pages if entry.value.__module__.startswith(f"{page.exceptions_of}.")]
        place(entry.value, entry, max(fitting, key=lambda page: len(page.exceptions_of)))
    for page in sorted(pages, key=lambda page: page.modules == ["zyre"]):  # zyre repeats the names of other modules
        for module in page.modules:
            for name, value in exports(public_modules()[module]).items():
                if not inspect.ismodule(value):
                    key = key_of(name, value)
                    place(key, public_names()[key], page)
    for key, entry in public_names().items():
        if entry.returned_by is not None:
            place(key, entry, places[entry.returned_by])
    return [page for page in pages if page.entries]


def _ancestry(kind: type) -> list[str]:
    """The names from ZyreError down to an exception. Sorted by these, each exception follows its base class."""
    base = next(filter(is_own, kind.__bases__), None)
    return [*(_ancestry(base) if base else ["" if kind is zyre.ZyreError else "other"]), kind.__name__]


# -- directives for Sphinx ---------------------------------------------------------------------------------------------


def _directive(kind: str, argument: str, *options: str, body: str = "") -> str:
    return f".. {kind}:: {argument}\n" + indent("".join(f"{option}\n" for option in options) + f"\n{body}\n", "   ")


def _describe(entry: Name) -> str:
    if inspect.isclass(entry.value):
        return _describe_class(entry)
    if entry.path.startswith("zyre.Node."):
        return _describe_member(entry.path, entry.value)
    if inspect.isroutine(entry.value):
        return _directive("autofunction", entry.path)
    return _describe_constant(entry)


def _describe_member(path: str, member: object) -> str:
    """A method or property of Node or AsyncNode, which have their members on several pages."""
    name = path.removeprefix("zyre.")
    if isinstance(member, property):
        return _directive("autoproperty", f"zyre::{name}")
    parameters = inspect.signature(member).parameters.values()
    if not any(parameter.default is ... for parameter in parameters):
        return _directive("automethod", f"zyre::{name}")
    # The implementation has placeholders as defaults. Sphinx does not find the overloads of an inherited method.
    *others, last = (
        stringify_signature(signature(form, bound_method=True), unqualified_typehints=True)
        for form in typing.get_overloads(member)
    )
    options = (":module: zyre", ":no-index:", *[":async:"] * inspect.iscoroutinefunction(member))
    forms = [_directive("py:method", name + for_users(form), *options) for form in others]
    return "".join((*forms, _directive("automethod", f"zyre::{name}{last}")))


def for_users(text: str) -> str:
    """A signature in which the helper types of zyre are replaced by the classes that a program has."""
    text = re.sub(r"~zyre[\w.]*\.(Base|Service|File)Node\b", "~zyre.Node | ~zyre.AsyncNode", text)
    text = re.sub(r" \| (~types\.)?EllipsisType", "", text)
    return re.sub(r"(~[\w.]*)?\bReplying\b", "~zyre.Reply", text)


def _describe_class(entry: Name) -> str:
    """A class also lists what it inherits, except from classes that are described themselves, and from other
    libraries."""
    kind = entry.value
    directive = "autoexception" if _is_exception(kind) else "autoclass"
    name = entry.path if _is_made_by_programs(entry) else f"{entry.path}()"
    options = [":show-inheritance:"] if shown_bases(kind) else []
    if kind is zyre.AsyncNode:
        return _directive(directive, name) + _describe_async_members()
    if kind is zyre.Node or _is_only_a_base(kind):
        return _directive(directive, name)
    ends = [base.__name__ for base in kind.__mro__[1:] if _is_described(base) or not is_own(base)]
    options += [":members:", ":undoc-members:", f":inherited-members: {', '.join(ends)}"]
    if internal := internal_members(kind):
        options.append(f":exclude-members: {', '.join(sorted(internal))}")
    return _directive(directive, name, *options)


def _describe_async_members() -> str:
    """The members in which AsyncNode differs from Node, in the order of those of Node, and links to the others."""
    blocking, members = public_members(zyre.Node), public_members(zyre.AsyncNode)
    listed = [name.removeprefix("Node.") for page in LAYOUT["page"] for name in page.get("names", ())]
    names = [name for name in dict.fromkeys((*listed, *members)) if name in members]
    same = [name for name in names if members[name] is blocking.get(name)]
    links = ", ".join(f":py:obj:`~zyre.Node.{name}`" for name in sorted(same))
    own = [_describe_member(f"zyre.AsyncNode.{name}", members[name]) for name in names if name not in same]
    return "".join((f"AsyncNode shares these members with Node, so they need no ``await``: {links}.\n\n", *own))


def _is_only_a_base(kind: type) -> bool:
    """Whether programs meet a class only through its subclasses, which then list its members."""
    return is_own(kind) and kind.__name__.startswith("Base")


def _is_described(kind: type) -> bool:
    return kind in public_names() and not _is_only_a_base(kind)


def shown_bases(kind: type) -> list[type]:
    """The nearest base classes that a reader can look up."""
    known = [
        base
        for base in kind.__mro__[1:-1]
        if _is_described(base) or not (is_own(base) or base.__module__ in ("typing", "abc") or base is tuple)
    ]
    return [base for base in known if not any(base in other.__mro__[1:] for other in known)]


def _is_made_by_programs(entry: Name) -> bool:
    """False if only zyre creates the objects of a class, so that the arguments of its constructor concern no user."""
    kind = entry.value
    if _is_only_a_base(kind) or entry.returned_by is not None or entry.path.removeprefix("zyre.") in LAYOUT["returned"]:
        return False
    if issubclass(kind, Enum) or typing.Protocol in kind.__bases__:
        return False
    annotations = getattr(kind.__init__, "__annotations__", {}).values()
    needed = [one for annotation in annotations for one in classes_in(annotation, kind.__init__.__module__)]
    return all(one in public_names() or one.__name__ in LAYOUT["arguments"] for one in needed)


def _describe_constant(entry: Name) -> str:
    """Sphinx looks for the comment of a constant only in the module that exports it, which may not define it."""
    module, _, name = entry.path.rpartition(".")
    holders = [one for one in sorted(sys.modules) if one.startswith("zyre") and name in vars(sys.modules[one])]
    comments = (
        ModuleAnalyzer.for_module(holder).find_attr_docs().get(("", name))
        for holder in (module, *holders)
        if vars(sys.modules[holder]).get(name) is entry.value
    )
    options = [f":module: {module}"]
    if type(entry.value) in (int, float, str, range):
        options.append(f":value: {entry.value!r}")
    elif typing.get_origin(entry.value) is not None:  # an alias for a type, such as the union of all events
        options.append(f":type: {stringify_annotation(entry.value, 'smart')}")
    return _directive("py:data", name, *options, body="\n".join(next(filter(None, comments), ())))


# -- pages -------------------------------------------------------------------------------------------------------------


def _directives_of(page: Page) -> Iterator[str]:
    """Each module's docstring introduces the first entry of that module; the first module's introduces the page."""
    waiting = [module for module in page.modules if module not in ("zyre", "zyre.node")]
    if waiting:
        yield _directive("automodule", waiting.pop(0))
    for entry in page.entries:
        for module in [one for one in waiting if any(entry.value is v for v in exports(import_module(one)).values())]:
            waiting.remove(module)
            yield _directive("rubric", f"Module {module}") + _directive("automodule", module)
        yield _directive("currentmodule", "None") + _describe(entry)


def _heading(title: str, line: str = "=") -> str:
    return f"{title}\n{line * len(title)}\n\n"


def _summary(module: str, names: list[str]) -> str:
    """A table with the first sentence of each docstring."""
    return _directive("currentmodule", module) + _directive(
        "autosummary", "", ":nosignatures:", body="\n".join(names) + "\n"
    )


def _first_page(pages: list[Page]) -> Iterator[str]:
    yield _heading("API reference") + _directive("automodule", "zyre")
    yield _heading("The names that most programs need", "-") + _summary("zyre", LAYOUT["first"])
    for part in dict.fromkeys(page.part for page in pages):
        files = [page.file for page in pages if page.part == part] + ["simulator"] * (part == "Operate and test")
        yield _heading(part, "-") + _directive("toctree", "", ":titlesonly:", body="\n".join(files) + "\n")
    yield "The :ref:`index <genindex>` lists all names in alphabetical order.\n"


def _page_of_names() -> Iterator[str]:
    yield _heading("Parts of the simulator")
    yield "Later versions keep the names in these modules, but may change the methods of their classes.\n\n"
    for module in LAYOUT["names_only"]:
        names = ", ".join(f"``{name}``" for name in import_module(module).__all__)
        yield _heading(module, "-") + _directive("automodule", module) + f"Names: {names}.\n\n"


def write_reference(folder: Path) -> None:
    """Write the pages into a new folder. The first is ``index``."""
    pages = lay_out()
    texts = {page.file: (_heading(page.title), *_directives_of(page)) for page in pages}
    texts |= {"index": tuple(_first_page(pages)), "simulator": tuple(_page_of_names())}
    folder.mkdir(parents=True)
    for file, parts in texts.items():
        (folder / f"{file}.rst").write_text("".join(parts), encoding="utf-8")


if __name__ == "__main__":
    write_reference(Path(sys.argv[1]))
