"""Checks of source code, as functions from source text to complaints.

They read no files, so the tests can show on a few lines that each check is able to complain.
"""

import ast
import sys
from functools import cache
from pathlib import Path

ROOT = Path(__file__).parents[2]
SRC = ROOT / "src" / "zyre"

#: The layer of every top-level package and module of zyre. "" is zyre/__init__.py.
LAYERS = {
    **dict.fromkeys(("errors", "identity", "endpoint", "events", "roster", "config", "statistics", "refusals"), 0),
    **dict.fromkeys(("payload", "valid_names", "large_content", "fates", "diagnosis", "support"), 0),
    **dict.fromkeys(("version", "peer_versions", "process", "conversion"), 0),
    **dict.fromkeys(("support.rebind", "support.textfiles", "support.wakeup"), 0),
    **dict.fromkeys(("wire", "security"), 1),
    "core": 2,
    **dict.fromkeys(("engine", "sim"), 3),
    **dict.fromkeys(("waiting", "requests", "services", "streams", "gossip"), 4),
    **dict.fromkeys(("sockets", "conformance", "clock", "files", "guests", "topics", "functions"), 5),
    **dict.fromkeys(("groups", "state", "eventlog", "documents", "timeline", "share", "filemq", "localsend"), 6),
    **dict.fromkeys(("logs", "triggers", "jobs", "vitals", "doctor", "flight", "objects"), 6),
    **dict.fromkeys(("replicas", "node", "testing"), 7),
    **dict.fromkeys(("recording", "compute", "web", "devices", "bridge", "metrics", "pyre"), 8),
    "": 9,
    **dict.fromkeys(("cli", "__main__"), 10),
}
#: Layers with packages that do not import each other.
SEPARATE = {3, 5, 6, 8}
#: Packages that import from fewer layers than their own allows: plain sockets have nothing to do with nodes.
HIGHEST_IMPORT = {"sockets": 0}
#: The layers inside a package, from the lowest. Parts of one layer do not import each other. "" is its __init__.py.
INNER_LAYERS = {
    "web": [
        {"digest", "half_characters"},
        {"edition", "limits", "frames", "http"},
        {"access"},
        {"files"},
        {"stores"},
        {"connection"},
        {"site"},
        {"pages"},
        {""},
    ],
    "cli": [
        {"command_list", "common"},
        {"top"},
        {"messages", "files", "data_and_work", "watch_and_test", "security_and_network"},
        {"start", ""},  # the doctor examines what other commands have set up
    ],
}

#: Layers without I/O, clock and randomness: these come in through parameters.
PURE_LAYERS = {1, 2}
#: State machines of higher layers that are pure, too.
PURE_MODULES = {
    *("requests.wire", "requests.pending", "requests.incoming_requests"),
    *("clock.offset", "clock.machine", "clock.steering", "clock.wire", "clock.schedule", "clock.barriers"),
    *("bridge.wire", "bridge.outbox", "bridge.route", "bridge.site"),
    *("documents.machine", "share.replica", "share.changed_files", "share.versions", "support.folders.settling"),
    *("eventlog.wire", "eventlog.lost_records", "eventlog.history", "eventlog.replica", "eventlog.machine"),
    *("eventlog.merging", "eventlog.pages", "eventlog.stream"),
    *(f"eventlog.agreed.{name}" for name in ("ages", "archive", "consensus", "founding", "journal", "replica", "wire")),
    *("state.machine", "state.group_sync", "state.replica", "state.counters", "state.wire"),
    *("timeline.machine", "timeline.plan", "timeline.wire"),
    *("vitals.wire", "vitals.values", "vitals.reporter", "vitals.viewer"),
    *(f"logs.{name}" for name in ("machine", "merging", "sender", "viewer", "wire")),
    *(f"doctor.{name}" for name in ("examination", "judgement", "machine", "messages", "report", "sentences")),
    *("jobs.issuer", "jobs.machine", "jobs.all_jobs", "jobs.wire", "jobs.worker"),
    *("jobs.refusals", "jobs.stuck_jobs"),
    *("metrics.families", "metrics.text", "metrics.totals", "metrics.wire"),
    *("triggers.cluster", "triggers.machine", "triggers.rule"),
    *("flight.wire", "flight.reporter", "flight.collector"),
}
BANNED_MODULES = {
    "asyncio", "datetime", "logging", "multiprocessing", "os", "queue", "random", "secrets", "select", "selectors",
    "socket", "subprocess", "sys", "tempfile", "threading", "time", "uuid", "zmq",
}  # fmt: skip
#: Standard modules that some of the supported versions lack.
OF_SOME_PYTHONS = {"annotationlib"}
#: The only third-party packages of the lower layers. msgspec is loaded when a value is first converted, and pydantic
#: only for a program's own models.
ON_FIRST_USE = {"conversion": ("msgspec", "pydantic"), "payload": ("msgspec",)}
BANNED_CALLS = {"open", "print", "input", "eval", "exec", "__import__", "breakpoint", "hash"}


def modules():
    """Every module of zyre by its dotted name below ``zyre``; zyre/__init__.py is ""."""
    found = {}
    for path in sorted(SRC.rglob("*.py")):
        parts = path.relative_to(SRC).with_suffix("").parts
        found[".".join(part for part in parts if part != "__init__")] = path
    return found


def package(module):
    """The top-level package, or the module itself if it is in none."""
    return module.split(".")[0]


def statements(source):
    """All statements of a module, also of its classes and functions."""
    found = [ast.parse(source)]
    for node in found:
        for part in ("body", "orelse", "handlers", "finalbody", "cases"):
            inner = getattr(node, part, ())
            found.extend(inner if isinstance(inner, list) else ())
    return found


@cache
def imports(source):
    """The absolute names of all imports, in functions and for type checkers, too."""
    found = []
    for node in statements(source):
        if isinstance(node, ast.Import):
            found += [alias.name for alias in node.names]
        elif isinstance(node, ast.ImportFrom):
            found += _imported_from(node)
    return found


def _imported_from(node):
    if node.level:
        yield "relative import"
    elif node.module in ("zyre", "zyre.wire", "zyre.web", "zyre.cli"):  # their modules are imported as names
        yield from (f"{node.module}.{alias.name}" for alias in node.names)
    elif node.module:
        yield node.module


def layering(module, source):
    """Complaints about relative imports and imports from a higher layer or a separate package of the same layer."""
    own = package(module)
    layer = LAYERS.get(own)
    if layer is None:
        return [f"{own} has no layer: give it one in LAYERS, and in ARCHITECTURE.md"]
    return [complaint for name in imports(source) if (complaint := _judge(own, layer, name))]


def _judge(own, layer, name):
    if name == "relative import":
        return "imports are absolute: from zyre.x import y"
    if name.split(".")[0] != "zyre":
        return None
    other = name.split(".")[1] if "." in name else ""
    if other not in LAYERS:
        other = ""  # a public name of zyre/__init__.py
    if other == own:
        return None
    if LAYERS[other] > layer:
        return f"{own or 'zyre'} (layer {layer}) imports {name} (layer {LAYERS[other]})"
    if LAYERS[other] == layer and layer in SEPARATE:
        return f"{own} imports {name} of its own layer"
    if LAYERS[other] > HIGHEST_IMPORT.get(own, 99):
        return f"{own} imports {name}, above layer {HIGHEST_IMPORT[own]}"
    return None


def inner_layering(module, source):
    """Complaints about imports against the layers inside a package."""
    outer, own, *_ = *module.split("."), ""
    layers = {part: layer for layer, parts in enumerate(INNER_LAYERS[outer]) for part in parts}
    if own not in layers:
        return [f"{outer}.{own} has no layer: give it one in INNER_LAYERS, and in ARCHITECTURE.md"]
    parts = {f"{name}.".split(".")[2] for name in imports(source) if f"{name}.".startswith(f"zyre.{outer}.")}
    return [
        f"{outer}.{own} imports {outer}.{part}, which is not below it"
        for part in sorted(parts - {own})
        if layers.get(part, layers[""]) >= layers[own]
    ]


def impurities(module, source):
    """Complaints about I/O, clocks and randomness in a pure layer, and about third-party imports in layers 0 to 2."""
    layer = 2 if module in PURE_MODULES else LAYERS.get(package(module), 99)
    if layer > 2:
        return []
    found = []
    for name in imports(source):
        top = name.split(".")[0]
        if layer in PURE_LAYERS and top in BANNED_MODULES:
            found.append(f"layer {layer} imports {top}")
        elif top in ON_FIRST_USE.get(package(module), ()):
            continue
        elif top != "zyre" and top not in sys.stdlib_module_names and top not in OF_SOME_PYTHONS:
            found.append(f"layer {layer} imports the third-party package {top}")
    if layer in PURE_LAYERS:
        found += [f"layer {layer} calls {name}() in line {line}" for name, line in _plain_calls(source)]
    return found


def _plain_calls(source):
    if not any(f"{name}(" in source for name in BANNED_CALLS):
        return
    for node in ast.walk(ast.parse(source)):
        if isinstance(node, ast.Call) and isinstance(node.func, ast.Name) and node.func.id in BANNED_CALLS:
            yield node.func.id, node.lineno
