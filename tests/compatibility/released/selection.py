"""Reads tests without importing them: which ones use only the public interface, and which ones have been edited?

A test is public if neither it nor any helper or fixture that it reaches names an inner module, reads a private
attribute, or replaces a function.
"""

import ast
import json
import re
from copy import copy
from functools import cache
from importlib.util import resolve_name

from tests.compatibility.interface import NAMES_ONLY
from tests.support.releases import LAST, ROOT, released

#: These folders test the repository and its tools, or need a build. test_released_manual.py runs the manual.
NOT_THE_PACKAGE = {
    "bench",
    "compatibility",
    "costs",
    "docs",
    "full",
    "fuzz",
    "house",
    "peers",
    "program",
    "release",
    "specification",
    "support",
    "systems",
}
PRIVATE = re.compile(
    r"(?<!\bself)(?<=[\w)\]])\._(?!_|replace|asdict|fields|exit)"
    r"|patch\.(setattr|delattr|object)\("
    r"|zyre-[\w-]+\.js\b"  # the inner modules of zyre.js
)
DOTTED = re.compile(r"\bzyre(?:\.\w+)+")
MARK_OF_LENGTH = re.compile(r"^ *@pytest\.mark\.(slow|full)\n", re.MULTILINE)


@cache
def public_names(commit):
    modules = json.loads((ROOT / f"tests/compatibility/interface-{commit}.json").read_text("utf-8"))["python"]
    promised = {module: names for module, names in modules.items() if module not in NAMES_ONLY}
    return {"zyre.cli.cli", *promised, *(f"{module}.{name}" for module, names in promised.items() for name in names)}


@cache
def is_inner_module(dotted, commit):
    """Whether a name such as ``zyre.core.node.NodeMachine`` leads through a module that is not public."""
    if dotted in public_names(commit):
        return False
    path = released(commit).joinpath("src", *dotted.split("."))
    return path.is_dir() or path.with_suffix(".py").exists() or is_inner_module(dotted.rpartition(".")[0], commit)


@cache
def code_of(source):
    """Python without its comments, docstrings and layout."""
    tree = ast.parse(source)
    for node in ast.walk(tree):
        if isinstance(node, ast.Module | ast.ClassDef | ast.FunctionDef) and ast.get_docstring(node):
            del node.body[0]
    return ast.dump(tree)


class Definition:
    """A statement at the top of a module, with the names that it uses."""

    def __init__(self, statement, package):
        self.text = ast.unparse(statement)
        nodes = list(ast.walk(statement))
        arguments = {node.arg for node in nodes if isinstance(node, ast.arg)}
        self.names = {node.id for node in nodes if isinstance(node, ast.Name)} - _assigned(statement)
        self.imports = dict(pair for node in nodes for pair in _imports(node, package))
        self.fixtures = arguments if re.search("def test_|@pytest.fixture", self.text) else set()


def _assigned(statement):
    return {node.id for node in ast.walk(statement) if isinstance(node, ast.Name) and isinstance(node.ctx, ast.Store)}


def _defined(statement):
    """Maps the names that a statement defines to their code. Each test in a class gets the class for itself."""
    if not hasattr(statement, "name"):
        return dict.fromkeys(_assigned(statement), statement)
    found = {statement.name: statement}
    tests = [member for member in statement.body if getattr(member, "name", "").startswith("test_")]
    for test in tests:
        found[f"{statement.name}::{test.name}"] = alone = copy(statement)
        alone.body = [member for member in statement.body if member is test or member not in tests]
    return found


def _imports(node, package):
    """Pairs of a local name and the dotted name that it stands for."""
    if isinstance(node, ast.Import):
        return [(alias.asname or alias.name, alias.name) for alias in node.names]
    if isinstance(node, ast.ImportFrom):
        module = resolve_name("." * node.level + (node.module or ""), package)
        return [(alias.asname or alias.name, f"{module}.{alias.name}") for alias in node.names]
    return []


@cache
def read(root, module):
    """Maps the names in a module to their `Definition`, or to the dotted name of their import."""
    path = root.joinpath(*module.split("."))
    path = path / "__init__.py" if path.is_dir() else path.with_suffix(".py")
    source = path.read_text("utf-8") if path.exists() else ""
    package = ".".join(path.parent.relative_to(root).parts)
    found = {}
    for statement in ast.parse(source).body:
        found |= _imports(statement, package)
        found |= {name: Definition(code, package) for name, code in _defined(statement).items()}
    return found


def _split(test):
    file, name = test.partition("[")[0].split("::", 1)
    return file.removesuffix(".py").replace("/", "."), name


@cache
def _uses(root, dotted, commit):
    """The dotted names that a name in the tests needs directly, and whether its own text is free of inner things."""
    module, _, name = dotted.rpartition(".")
    if dotted.split(".")[0] != "tests":
        return [], not dotted.startswith("zyre.") or dotted in public_names(commit)
    found = read(root, module).get(name)
    if found is None:  # a whole module
        return [f"{dotted}.{name}" for name in read(root, dotted)], True
    if isinstance(found, str):
        return [found], True
    used = [*found.imports.values(), *(f"{module}.{name}" for name in found.names & read(root, module).keys())]
    places = [module, *(f"{module.rsplit('.', up + 1)[0]}.conftest" for up in range(module.count(".")))]
    used += [f"{place}.{name}" for place in places for name in found.fixtures & read(root, place).keys()]
    names_inner_module = any(is_inner_module(name, commit) for name in DOTTED.findall(found.text))
    return used, not PRIVATE.search(found.text) and not names_inner_module


def is_public(root, test, commit=LAST):
    """Whether a test below ``root`` uses only the public interface of the release ``commit``."""
    waiting, seen = {".".join(_split(test))}, set()
    while waiting:
        seen.add(dotted := waiting.pop())
        used, is_clean = _uses(root, dotted, commit)
        if not is_clean:
            return False
        waiting |= {*used} - seen
    return True


def wording(root, test):
    """The code of a test, and of the helpers and constants in its own module that it reaches."""
    module, name = _split(test)
    waiting, found = {name}, {}
    while waiting:
        if isinstance(definition := read(root, module).get(name := waiting.pop()), Definition):
            found[name] = code_of(MARK_OF_LENGTH.sub("", definition.text).replace("mark.full", "mark.slow"))
            waiting |= (definition.names | definition.fixtures) - found.keys()
    return found


def is_full(root, test):
    """Whether the gate leaves out all cases of a test."""
    module, name = _split(test)
    own, common = (getattr(read(root, module).get(each), "text", "") for each in (name, "pytestmark"))
    return "@pytest.mark.full" in own or "mark.full" in common


@cache
def _has_changed(file, commit):
    return not (ROOT / file).exists() or (ROOT / file).read_bytes() != (released(commit) / file).read_bytes()


def is_edited(test, commit):
    """Whether a test of a release is gone today, or has other code."""
    return _has_changed(test.partition("::")[0], commit) and wording(released(commit), test) != wording(ROOT, test)


def list_tests(file, commit):
    """The tests in a file of a release."""
    source, owner = (released(commit) / file).read_text("utf-8"), ""
    for indent, name in re.findall(r"(?m)^(    )?(?:async def|def|class) (\w+)", source):
        if not indent:
            owner = name
        if name.startswith("test_") and (not indent or owner.startswith("Test")):
            yield f"{file}::{owner}::{name}" if indent else f"{file}::{name}"


def public_tests(commit, is_wanted):
    """The public tests of a release for which ``is_wanted`` is true."""
    root = released(commit)
    files = sorted(path.relative_to(root) for path in root.glob("tests/**/test_*.py"))
    tests = [test for file in files if file.parts[1] not in NOT_THE_PACKAGE for test in list_tests(file, commit)]
    return [test for test in tests if is_wanted(test) and is_public(root, test, commit)]
