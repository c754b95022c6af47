"""Finds the places in zyre's source that use a name."""

import ast
import re
from functools import cache
from pathlib import Path

import zyre

SOURCE = Path(zyre.__file__).parent


@cache
def _sources():
    return {path.relative_to(SOURCE).as_posix(): path.read_text("utf-8") for path in SOURCE.rglob("*.py")}


def users_of(*names):
    """The modules that read an attribute with one of these names, or import it from the standard library."""
    mention = re.compile(rf"\b({'|'.join(name.rpartition('.')[2] for name in names)})\b")
    return {
        path
        for path, source in _sources().items()
        if mention.search(source) and any(_spellings(node) & set(names) for node in ast.walk(ast.parse(source)))
    }


def _spellings(node):
    match node:
        case ast.Attribute(value=ast.Name(id=owner), attr=name):
            return {name, f"{owner}.{name}"}
        case ast.Attribute(attr=name):
            return {name}
        case ast.ImportFrom(module=module, names=aliases) if not module.startswith("zyre"):
            return {spelling for alias in aliases for spelling in (alias.name, f"{module}.{alias.name}")}
    return set()
