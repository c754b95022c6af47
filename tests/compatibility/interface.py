"""The public interface as plain data, and what of an earlier one is missing or has changed.

``describe`` reads modules and the command line; ``losses`` compares two descriptions. Additions are no losses: new
names, new optional parameters, new options, further base classes. As a program, it prints the description of a release:

    PYTHONPATH=RELEASE/src python interface.py RELEASE
"""

import ast
import importlib
import importlib.metadata
import importlib.util
import inspect
import json
import os
import re
import sys
from contextlib import suppress
from enum import Enum
from pathlib import Path
from types import SimpleNamespace, UnionType
from unittest.mock import patch

import click

import zyre

#: Stands for a module in a description. It has the classes that programs get from methods, and cannot import.
RETURNED = "(returned)"

#: Settings whose defaults may be tuned: what counts is that there is one.
TUNED = ("Timing", "Limits", "GossipConfig", "Conditions")

_SAME = "= "
#: A default that click does not know, because the command finds it itself, is stated at the end of the option's help.
_STATED_DEFAULT = re.compile(r"[\[(]default\b[^:\])]*: (.*)[\])]\.?$")
_BLOCK = re.compile(r"^```python[^\n]*\n(.*?)^```", re.MULTILINE | re.DOTALL)
_DOTTED = re.compile(r"`(zyre(?:\.\w+)+)")


def describe(root, wanted=None):
    """Describe the imported package, whose manual is in the checkout ``root``.

    ``wanted`` has names by module, by default those that the manual shows. Those that are missing are left out.
    """
    reference = _api_reference(root)
    is_promise, wanted = wanted is None, wanted or _documented(root, reference)
    public = sorted(reference.public_names().values(), key=lambda name: name.returned_by is not None)
    modules = {RETURNED: SimpleNamespace(**{name.path.rpartition(".")[2]: name.value for name in public})}
    for name in wanted.keys() - {RETURNED}:
        with suppress(ModuleNotFoundError):
            modules[name] = importlib.import_module(name)
    found = {
        name: {item: getattr(modules[name], item) for item in sorted(items) if hasattr(modules[name], item)}
        for name, items in wanted.items()
        if name in modules
    }
    names_only = reference.LAYOUT["names_only"]
    classes = {}
    for name in (name for name in found if name not in names_only):
        for item, value in found[name].items():
            if inspect.isclass(value):
                classes.setdefault(value, f"{name}.{item}")
    python = {
        name: list(items)
        if name in names_only
        else {item: _describe(value, f"{name}.{item}", classes) for item, value in items.items()}
        for name, items in found.items()
    }
    if is_promise:
        _drop_the_internal(python, classes, reference)
    return {"python": python, "commands": describe_command(command_line())}


def _api_reference(root):
    """The module with which the documentation site of a checkout finds the public names."""
    spec = importlib.util.spec_from_file_location("names_of_checkout", root / "docs/site/public_names.py")
    sys.modules[spec.name] = module = importlib.util.module_from_spec(spec)  # its dataclass looks there
    spec.loader.exec_module(module)
    return module


def _documented(root, reference):
    """The names in the API reference, and those that the pages for users and the examples import or mention."""
    found = {name: {*reference.exports(module)} for name, module in reference.public_modules().items()}
    found["zyre"] |= {*zyre._MODULES}
    found |= {name: _own_names(importlib.import_module(name)) for name in reference.LAYOUT["names_only"]}
    pages = [root / "README.md", *root.glob("docs/guides/**/*.md"), *root.glob("docs/reference/**/*.md")]
    text = "".join(page.read_text("utf-8") for page in pages)
    sources = [*_BLOCK.findall(text), *(path.read_text("utf-8") for path in root.glob("examples/**/*.py"))]
    for node in (node for source in sources for node in ast.walk(ast.parse(source))):
        if isinstance(node, ast.ImportFrom) and str(node.module).split(".")[0] == "zyre":
            found.setdefault(node.module, set()).update(alias.name for alias in node.names)
    for dotted in sorted({*_DOTTED.findall(text)}):
        module, _, name = dotted.rpartition(".")
        with suppress(ImportError):  # a member of a class
            if not inspect.ismodule(getattr(importlib.import_module(module), name, sys)):  # nor a file such as zyre.js
                found.setdefault(module, set()).add(name)
    returned = (name.value for name in reference.public_names().values() if name.returned_by is not None)
    return found | {RETURNED: {kind.__name__ for kind in returned}}


def _drop_the_internal(python, classes, reference):
    """Leave out the members and constructors that the API reference does not show, because only zyre calls them."""
    for kind, path in classes.items():
        module, _, name = path.rpartition(".")
        described = python[module][name]
        for member in reference.internal_members(kind):
            described.get("has", {}).pop(member, None)
        if module == RETURNED or path.removeprefix("zyre.") in reference.LAYOUT["returned"]:
            described.pop("call", None)


def command_line():
    """The command ``zyre``, which must be installed."""
    assert importlib.metadata.entry_points(group="console_scripts", name="zyre")
    module = importlib.import_module("zyre.cli")
    return next(item for item in vars(module).values() if isinstance(item, click.Group))


# -- Python ------------------------------------------------------------------------------------------------------------


def _own_names(module):
    """What a module offers: its ``__all__``, or else all that is its own."""
    names = getattr(module, "__all__", None)
    if names is None:
        names = [name for name, item in vars(module).items() if getattr(item, "__module__", "") == module.__name__]
    return {name for name in names if not name.startswith("_")}


def _describe(item, name, classes):
    """A callable or a class, or the value of a constant. A class is described under the first of
    its names, and refers to that elsewhere."""
    if inspect.isclass(item):
        first = classes.get(item, name)
        return _describe_class(item, classes) if first == name else f"{_SAME}{first}"
    if inspect.isbuiltin(item):
        return "callable"
    if inspect.isroutine(item):
        return _signature(item)
    if isinstance(item, UnionType):  # the recorded interfaces have this name, but the class is called Union
        return {"constant": "UnionType"}
    return {"constant": item if isinstance(item, (str, int, float)) else type(item).__name__}


def _describe_class(kind, classes):
    ancestors = [base for base in kind.__mro__[1:-1] if base in classes or base.__module__ == "builtins"]
    described = {"bases": [base.__name__ for base in ancestors]}
    if issubclass(kind, Enum):
        return described | {"members": {member.name: str(member.value) for member in kind}}
    try:
        described["call"] = _signature(kind)
    except ValueError:  # a builtin constructor
        pass
    own = [base for base in kind.__mro__ if base.__module__.startswith("zyre")]
    names = {name for base in own for name in (*vars(base), *getattr(base, "__annotations__", ())) if name[0] != "_"}
    described["has"] = {name: _describe_member(kind, name) for name in sorted(names)}
    return {key: value for key, value in described.items() if value}


def _describe_member(kind, name):
    """The signature of a method; else "settable" or "value"."""
    member = inspect.getattr_static(kind, name, None)
    if inspect.isroutine(member) and callable(getattr(kind, name)):
        return _signature(getattr(kind, name), bound=isinstance(member, (classmethod, staticmethod)))
    return "settable" if isinstance(member, property) and member.fset is not None else "value"


def _signature(item, *, bound=True):
    """As it would stand behind ``def``, without types; ``async`` before it if the result is awaited."""
    signature = inspect.signature(item)
    parameters = list(signature.parameters.values())[0 if bound else 1 :]
    tuned = inspect.isclass(item) and item.__name__ in TUNED
    plain = [
        parameter.replace(annotation=parameter.empty, default=_Default(parameter.default, tuned))
        if parameter.default is not parameter.empty
        else parameter.replace(annotation=parameter.empty)
        for parameter in parameters
    ]
    result = str(signature.return_annotation)
    is_awaitable = result.startswith(("Awaitable", "Coroutine")) and not result.endswith("] | None")
    awaited = inspect.iscoroutinefunction(item) or is_awaitable
    return ("async " if awaited else "") + str(signature.replace(parameters=plain, return_annotation=signature.empty))


class _Default:
    """A default that shows itself if it is a plain value, and no sentence."""

    def __init__(self, value, tuned):
        plain = isinstance(value, (str, int, float, type(None))) and " " not in str(value)
        self._value = value if plain and not tuned else ...

    def __repr__(self):
        value = self._value.value if isinstance(self._value, Enum) else self._value
        return "..." if value is ... else repr(value)


# -- commands ----------------------------------------------------------------------------------------------------------


def describe_command(command):
    context = click.Context(command)
    described = {"parameters": dict(map(_describe_parameter, command.params))}
    if stated := _STATED_DEFAULT.search(command.help or ""):  # an argument has no help of its own
        described["stated"] = stated[1]
    if isinstance(command, click.Group):
        found = {name: command.get_command(context, name) for name in command.list_commands(context)}
        described["commands"] = {name: describe_command(each) for name, each in sorted(found.items()) if each}
    return described


def _describe_parameter(parameter):
    names = sorted([*parameter.opts, *parameter.secondary_opts])
    is_argument = isinstance(parameter, click.Argument)
    described = {
        "names": [] if is_argument else names,
        "values": 0 if getattr(parameter, "is_flag", False) else parameter.nargs,
        "required": parameter.required,
        "repeated": parameter.multiple,
        "choices": list(getattr(parameter.type, "choices", ())),
        "variable": parameter.envvar,
    }
    described = {key: value for key, value in described.items() if value or key == "values"}
    return (parameter.opts[0] if is_argument else max(names, key=len)), described | _describe_defaults(parameter)


def _describe_defaults(parameter):
    """The value if the parameter is left out, the value if it is given without one, and the default in its help."""
    known = parameter.to_info_dict()  # it has None where newer versions of click use a marker of their own
    default = known["default"]
    if callable(default):
        with patch.dict(os.environ, {"HOME": "~", "USERPROFILE": "~"}, clear=True):
            default = Path(default()).as_posix()
    is_off = default is False or default in ("", ())  # other ways to say "not given"
    stated = _STATED_DEFAULT.search(known.get("help") or "")
    described = {
        "default": None if is_off else json.loads(json.dumps(default)),
        "alone": None if isinstance(known.get("flag_value"), bool) else known.get("flag_value"),
        "stated": stated and stated[1],
    }
    return {key: value for key, value in described.items() if value is not None}


# -- comparing ---------------------------------------------------------------------------------------------------------


def losses(then, now):
    """One sentence for everything that a program written against ``then`` misses in ``now``."""
    found = []
    for module, names in then["python"].items():
        if module not in now["python"]:
            found.append(f"the module {module} is gone")
            continue
        if isinstance(names, list):
            found += [f"{module}.{name} is gone" for name in names if name not in now["python"][module]]
            continue
        for name, item in names.items():
            found += _compare(f"{module}.{name}", item, now["python"][module].get(name), now["python"])
    return [*found, *_compare_commands("zyre", then["commands"], now["commands"])]


def _compare(name, then, now, everything):
    if isinstance(then, str) and then.startswith(_SAME):
        first = then.removeprefix(_SAME)
        if now is None or _resolve(now, everything) is not _resolve(then, everything):
            yield f"{name} is {first} no more"
        return
    now = _resolve(now, everything)
    if now is None:
        yield f"{name} is gone"
    elif isinstance(then, str) or isinstance(now, str):
        yield from _compare_member(name, then, now)
    elif "constant" in then:
        if then != now:
            yield f"{name} was {then['constant']!r}, and is {now.get('constant', 'a class')!r}"
    else:
        yield from _compare_class(name, then, now)


def _resolve(item, everything):
    """The description that a class refers to, if it does."""
    if not (isinstance(item, str) and item.startswith(_SAME)):
        return item
    module, _, name = item.removeprefix(_SAME).rpartition(".")
    return _resolve(everything.get(module, {}).get(name), everything)


def _compare_class(name, then, now):
    for base in then.get("bases", ()):
        if base not in now.get("bases", ()):
            yield f"{name} is no {base} any more"
    for member, value in then.get("members", {}).items():
        if now.get("members", {}).get(member) != value:
            yield f"{name}.{member} is gone, or has another value than {value!r}"
    if "call" in then:
        yield from _compare_member(name, then["call"], now.get("call"))
    for member, described in then.get("has", {}).items():
        yield from _compare_member(f"{name}.{member}", described, now.get("has", {}).get(member))


def _compare_member(name, then, now):
    if now is None:
        yield f"{name} is gone"
    elif then == now or (then, now) == ("value", "settable") or (then == "callable" and "(" in now):
        return
    elif not (isinstance(then, str) and isinstance(now, str) and "(" in then and "(" in now):
        yield f"{name} was {then}, and is {now}"
    else:
        if then.startswith("async") != now.startswith("async"):
            yield f"{name}: its result was{'' if then.startswith('async') else ' not'} awaited, which has changed"
        yield from (f"{name}{then.removeprefix('async ')}: {why}" for why in _compare_parameters(then, now))


def _compare_parameters(then, now):
    """What of the calls that fitted the first signature does not fit the second."""
    before, after = _parameters(then), _parameters(now)
    for name, (position, default) in before.items():
        new = after.pop(name, None)
        if new is None:
            yield f"{name} is gone"
        elif position is not None and new[0] != position:
            yield f"{name} has another position"
        elif default is not None and new[1] != default:
            yield f"{name} was {default} if not given, and is {new[1] or 'required'}"
    for name, (_, default) in after.items():
        if default is None:
            yield f"{name} is new, and required"


def _parameters(signature):
    """By name: position, and default as text; "" for parameters that take any number."""
    function = ast.parse(f"def f{signature.removeprefix('async ')}: pass").body[0]
    assert isinstance(function, ast.FunctionDef)
    given = function.args
    positional = [*given.posonlyargs, *given.args]
    defaults = [None] * (len(positional) - len(given.defaults)) + [ast.unparse(value) for value in given.defaults]
    found = {}
    for position, (argument, default) in enumerate(zip(positional, defaults, strict=True)):
        found[argument.arg] = position, default
    for argument, value in zip(given.kwonlyargs, given.kw_defaults, strict=True):
        found[argument.arg] = None, None if value is None else ast.unparse(value)
    for star, rest in (("*", given.vararg), ("**", given.kwarg)):
        if rest is not None:
            found[star] = None, ""
    return found


def _compare_commands(name, then, now):
    arguments = [[key for key, each in side["parameters"].items() if not each.get("names")] for side in (then, now)]
    if len(arguments[0]) > len(arguments[1]):
        yield f"'{name}' takes fewer arguments: {arguments[1]}, not {arguments[0]}"
    if why := _restated(then, now):
        yield f"'{name}' {why}"
    options = {option: each for each in now["parameters"].values() for option in each.get("names", ())}
    for key, parameter in then["parameters"].items():
        if not parameter.get("names"):
            at = arguments[0].index(key)
            same = [now["parameters"][arguments[1][at]]] if at < len(arguments[1]) else []
        else:
            same = [options.get(option) for option in parameter.get("names")]
        for option, new in zip(parameter.get("names") or [key], same, strict=False):
            if new is None:
                yield f"'{name} {option}' is gone"
            elif why := _changed(parameter, new):
                yield f"'{name} {option}' {why}"
    for key, parameter in now["parameters"].items():
        if parameter.get("required") and key not in then["parameters"] and parameter.get("names"):
            yield f"'{name} {key}' is new, and required"
    for command, described in then.get("commands", {}).items():
        if command not in now.get("commands", {}):
            yield f"'{name} {command}' is gone"
        else:
            yield from _compare_commands(f"{name} {command}", described, now["commands"][command])


def _changed(then, now):
    if now.get("required") and not then.get("required"):
        return "is required now"
    if then["values"] != now["values"]:
        return "takes another number of values"
    if then.get("repeated") and not now.get("repeated"):
        return "may not be repeated any more"
    if gone := set(then.get("choices", ())) - set(now.get("choices", then.get("choices", ()))):
        return f"does not take {', '.join(sorted(gone))} any more"
    if then.get("variable") and then["variable"] != now.get("variable"):
        return f"does not read {then['variable']} any more"
    if then.get("default") != now.get("default") and not then.get("required"):
        return f"was {then.get('default')!r} if not given, and is {now.get('default')!r}"
    if "alone" in then and then["alone"] != now.get("alone"):
        return f"was {then['alone']!r} without a value, and is {now.get('alone')!r}"
    return _restated(then, now)


def _restated(then, now):
    if "stated" in then and then["stated"] != now.get("stated"):
        return f"had the default {then['stated']!r} in its help, and has {now.get('stated')!r}"
    return ""


if __name__ == "__main__":
    print(json.dumps(describe(Path(sys.argv[1]))))
