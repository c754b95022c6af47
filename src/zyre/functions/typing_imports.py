"""Finds the types that a module imports only under ``if TYPE_CHECKING:``."""

from __future__ import annotations

import ast
import linecache
from collections.abc import Collection, Iterator
from contextlib import suppress
from typing import Any

__all__ = ["import_for_annotations"]


def import_for_annotations(module: dict[str, Any], names: Collection[str]) -> dict[str, Any]:
    """Run the imports that would define ``names`` for a type checker, and return what they define. ``module`` has the
    module's globals, and is not changed. A name is left out if its import fails, or if the module has no source."""
    found: dict[str, Any] = {}
    for statement in _guarded_imports("".join(linecache.getlines(module.get("__file__") or "", module))):
        for alias in list(statement.names):
            if (name := alias.asname or alias.name.partition(".")[0]) in names:
                statement.names = [alias]
                scope = {key: module.get(key) for key in ("__name__", "__package__", "__spec__")}
                with suppress(ImportError):
                    exec(compile(ast.Module([statement], []), module["__file__"], "exec"), scope)
                    found[name] = scope[name]
    return found


def _guarded_imports(source: str) -> Iterator[ast.Import | ast.ImportFrom]:
    try:
        statements = ast.parse(source).body
    except SyntaxError:  # the file has changed since it was imported
        return
    for statement in statements:
        if isinstance(statement, ast.If) and ast.unparse(statement.test).rpartition(".")[2] == "TYPE_CHECKING":
            yield from (one for one in statement.body if isinstance(one, ast.Import | ast.ImportFrom))
