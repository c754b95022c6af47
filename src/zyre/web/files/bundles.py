"""Joins the modules of ``web/client`` into a few bundles, because each request costs a phone a round trip.

Each module keeps its text and its comments, except for JSDoc's types. It becomes a function that returns its
exports:

    export const $zyre_log = (() => { const { freeze } = $zyre_values; ... return { openLog }; })();

At its original URL, a module is only a stub that re-exports from its bundle. So its code runs once, however a page
imports it. Bundles import each other by names that contain a version hash. Browsers can therefore cache them without
limit, and the names cannot collide with users' files.

This is no parser of JavaScript: docs/contributors/browser-code.md lists the forms of ``import`` and ``export`` that it
knows.
"""

from __future__ import annotations

import re
from collections.abc import Iterable, Mapping
from graphlib import TopologicalSorter
from hashlib import sha256
from typing import Final

__all__ = ["Bundles", "without_version"]

#: The modules that pages load together; each tuple becomes one bundle. A bundle also contains the modules that these
#: import, unless an earlier bundle has them. Each remaining module becomes a bundle of its own.
_TOGETHER: Final = (("zyre.js",), ("page.js", "zyre-invite.js"), ("files.js",), ("zyre-kit.js", "zyre-question.js"))
#: Scripts that no page imports. They are served as they are.
_UNBUNDLED: Final = ("zyre-develop.js", "zyre-fallback.js", "zyre-language.js", "zyre-worker.js")
#: The style sheet in each value is appended to the one in its key.
_APPENDED: Final = {"zyre-pages.css": "zyre-stage.css"}

_VERSION_DIGITS: Final = 12
_VERSION: Final = re.compile(rf"^zyre-[0-9a-f]{{{_VERSION_DIGITS}}}-")
_IMPORT: Final = re.compile(
    r'^ *(?P<verb>import|export) \{(?P<names>[\w\s,]+)\}(?: from "\./(?P<module>[\w-]+\.js)")?;', re.MULTILINE
)
_DECLARATION: Final = re.compile(r"^export ((?:const|class|(?:async )?function) (?P<name>\w+))", re.MULTILINE)
#: A dynamic ``import()``. The lookahead skips type annotations in comments, such as ``import("./x.js").Type``.
_LATER_IMPORT: Final = re.compile(r'\bimport\("\./([\w-]+\.js)"\)(?!\.[A-Z])')
_UNKNOWN_FORM: Final = re.compile(r"^(?:(?:import|export|await) |const \{[\w\s,]* as ).*", re.MULTILINE)
#: A JSDoc comment with tags. Only tsc reads these, and they would add 8 kB to a phone's first visit.
_TYPES: Final = re.compile(r"(?P<prose>/\*\*(?:[^*@]|\*(?!/))*)@(?:param|type|typedef|returns|template)\b(?s:.*?)\*/")
_STYLE: Final = re.compile(r'(?<=<link rel="stylesheet" href=")[\w-]+\.css')


def without_version(name: str) -> str:
    """Return the name of the source file for a name that may have a version."""
    return _VERSION.sub("", name)


class Bundles:
    """The served form of ``sources``, which are texts by their file names. Raises ValueError for a module with an
    unknown form of import or export, and for a circle of imports."""

    def __init__(self, sources: Mapping[str, str]) -> None:
        joined = {name: sources[name] + sources[end] for name, end in _APPENDED.items() if end in sources}
        self._sources = {**sources, **joined}
        self._imports = {
            name: [found["module"] for found in _IMPORT.finditer(text) if found["module"]]
            for name, text in sorted(sources.items())
            if name.endswith(".js") and name not in _UNBUNDLED
        }
        self._order = list(TopologicalSorter(self._imports).static_order())
        self._bundle_of: dict[str, str] = {}
        for modules in (*_TOGETHER, *((name,) for name in self._order)):
            for name in self._with_imports(modules):
                self._bundle_of.setdefault(name, modules[0])
        # The version is a hash of the output, so it also changes if the bundling rules do. The output contains the
        # version, so it is first built with an empty one.
        self._version = ""
        self._version = sha256(repr(sorted(self._texts().items())).encode()).hexdigest()[:_VERSION_DIGITS]
        self.files = {name: text.encode() for name, text in self._texts().items()}
        """The content of each file, by its name in an address."""

    def versioned(self, name: str) -> str:
        """Return the name of a style or a bundle under which its content never changes."""
        return f"zyre-{self._version}-{name}"

    def link(self, page: str) -> str:
        """Return the HTML of a ready page, with its shared styles and imports changed to their versioned names."""

        def from_bundle(found: re.Match[str]) -> str:
            is_shared = found["module"] in self._imports
            return " ".join([*self._load([found["module"]]), _as_constants(found)]) if is_shared else found[0]

        page = _STYLE.sub(lambda found: self.versioned(found[0]) if found[0] in self._sources else found[0], page)
        return _IMPORT.sub(from_bundle, page)

    def _texts(self) -> dict[str, str]:
        return {
            **self._sources,
            **{name: self._entry(name) for name in self._order},
            **{self.versioned(name): text for name, text in self._sources.items() if name.endswith(".css")},
            **{self.versioned(name): self._bundle(name) for name in set(self._bundle_of.values())},
        }

    def _with_imports(self, modules: Iterable[str]) -> set[str]:
        needed = set(modules)
        for name in reversed(self._order):
            if name in needed:
                needed.update(self._imports[name])
        return needed

    def _address(self, module: str) -> str:
        return f'"./{self.versioned(self._bundle_of[module])}"'

    def _load(self, modules: list[str]) -> list[str]:
        """Return the statements that import ``modules``. They also import all bundles that are needed indirectly, so
        that the browser loads these in parallel."""
        indirect = set(map(self._address, self._with_imports(modules))) - set(map(self._address, modules))
        direct = [f"import {{ {_variable(name)} }} from {self._address(name)};" for name in modules]
        return [*(f"import {address};" for address in sorted(indirect)), *direct]

    def _exports(self, module: str) -> str:
        text = self._sources[module]
        listed = " ".join(found["names"] for found in _IMPORT.finditer(text) if found["verb"] == "export")
        return ", ".join([*re.findall(r"\w+", listed), *(found["name"] for found in _DECLARATION.finditer(text))])

    def _entry(self, module: str) -> str:
        note = f"// The source of {module} is in {self._address(module)}, after: export const {_variable(module)}"
        exports = f"export const {{ {self._exports(module)} }} = {_variable(module)};"
        return "\n".join([note, *self._load([module]), exports, ""])

    def _bundle(self, bundle: str) -> str:
        modules = [name for name in self._order if self._bundle_of[name] == bundle]
        others = {other for name in modules for other in self._imports[name] if other not in modules}
        return "\n".join([*self._load(sorted(others)), *map(self._function, modules)])

    def _function(self, module: str) -> str:
        text = _DECLARATION.sub(r"\1", _IMPORT.sub(_as_constants, self._sources[module]))
        if unknown := _UNKNOWN_FORM.search(text):
            raise ValueError(
                f"{module} cannot be bundled because of {unknown[0]!r}; see docs/contributors/browser-code.md"
            )
        text = _LATER_IMPORT.sub(self._import_later, _TYPES.sub(r"\g<prose>*/", text))
        text = text.replace("import.meta.url", f'new URL("{module}", import.meta.url).href')
        return f"export const {_variable(module)} = (() => {{\n{text}\nreturn {{ {self._exports(module)} }};\n}})();\n"

    def _import_later(self, found: re.Match[str]) -> str:
        return f"import({self._address(found[1])}).then((bundle) => bundle.{_variable(found[1])})"


def _variable(module: str) -> str:
    return "$" + module.removesuffix(".js").replace("-", "_")


def _as_constants(found: re.Match[str]) -> str:
    return f"const {{{found['names']}}} = {_variable(found['module'])};" if found["module"] else ""
