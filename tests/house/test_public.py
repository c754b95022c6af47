"""The public names are listed here, so that a change of them is a decision; and they have docstrings."""

import ast
import importlib
import inspect
import re
import subprocess
import sys
from types import ModuleType

import pytest

import zyre
from tests.house.checks import LAYERS, ROOT

PUBLIC = {
    # nodes
    "Node", "AsyncNode", "Group", "AsyncGroup", "stop_node",
    "Gossip", "AsyncGossip", "Delivery",
    # peers and fates
    "PeerId", "Peer", "Roster", "Statistics", "Fates", "Fate", "Receipt", "Receipts",
    # events
    "Event", "Enter", "Exit", "Evasive", "Silent", "Returned", "Join", "Leave", "Updated", "Away", "Back",
    "Whisper", "Shout", "Leader", "Leaderless", "Leadership", "Gap", "NetworkChanged", "Refused", "Collision",
    "ReliableWhisper", "ReliableShout", "DurableWhisper", "DurableShout", "once", "HANDLED",
    "Diagnosis", "Finding",
    # calls
    "Request", "Reply", "cancelled",
    # types for annotations
    "Clock", "EventLog", "Missed", "Record", "Offer", "Job", "Jobs", "Ticket", "SharedFolder", "State", "Timeline",
    "CallTicket", "FunctionJobs", "AsyncReplica", "Replicated",
    "Stream", "AsyncStream", "Message", "Subscription", "AsyncSubscription",
    # settings
    "ClusterConfig", "GossipConfig", "NodeConfig", "Timing", "Limits",
    # security
    "Access", "Certificate", "load_certificate", "new_certificate", "save_certificate",
    # errors
    "ZyreError", "UsageError", "Timeout", "PeerError", "ResourceError", "Closed",
    "InvalidName", "InvalidPeer", "InvalidEndpoint", "InvalidFrame", "InvalidType", "InvalidConfig",
    "InvalidKey", "InvalidPayload", "PayloadError",
    "NodeNotStarted", "NodeStopped", "WouldBlock", "MessagesLost", "Conflict", "LockLost",
    "RecvTimeout", "NetworkError", "NoInterface", "AddressInUse",
    "IdentityInUse", "PeerTimeout", "BarrierBroken", "GroupTimeout", "LockTimeout", "DecodeError", "GossipClosed",
    "Unfinished", "InternalError", "ForkedNodeError", "ObjectClosed", "PlainPeer", "StoreError",
    "CallError", "RequestTimeout", "PeerGone", "NoSuchService", "ServiceBusy", "ServiceError", "NoQuorum",
    "NoSuchFunction", "NotPaired", "InvalidArguments", "SeveralProviders",
    "JobFailed", "JobCancelled", "JobTimeout", "StateError", "MapClosed", "NoMajority", "ReplicaError",
    "AccessRefused", "AddressNotAvailable", "ContextTerminated", "EndpointNotFound", "HostUnreachable",
    "InvalidMessage", "InvalidOption", "NoIOThread", "NoSuchInterface", "NotSupported", "PathNotUsable", "SocketClosed",
    "SocketError", "SocketTimeout", "TooManySockets", "TransportError", "TransportNotCompatible",
    "TransportNotSupported", "UnexpectedMessage", "WrongState", "WrongUse",
}  # fmt: skip


def visible(module):
    """The public names of a module, without the submodules that happen to be loaded."""
    submodules = LAYERS if module is zyre else ()
    return (
        {name for name in dir(module) if not name.startswith(("_", "@"))}
        - {name for name in submodules if isinstance(getattr(module, name, None), ModuleType)}
        - {"annotations"}
    )


def test_the_package_has_exactly_the_public_names_of_its_list():
    assert sorted(visible(zyre)) == sorted(PUBLIC)


def test_an_accidental_public_name_is_reported(monkeypatch):
    monkeypatch.setattr(zyre, "sys", inspect, raising=False)
    assert visible(zyre) - PUBLIC == {"sys"}


def imported_by_the_docs():
    """Module and name of every ``from zyre... import ...`` in the Python blocks of the documentation."""
    for page in [ROOT / "README.md", *(ROOT / "docs").rglob("*.md")]:
        for module, names in re.findall(
            r"^\s*from (zyre[\w.]*) import ([\w, ]+)", page.read_text("utf-8"), re.MULTILINE
        ):
            yield from ((module, name.split(" as ")[0].strip()) for name in names.split(","))


def documented():
    """The classes and functions of the documented interface, by name."""
    names = {*imported_by_the_docs()}
    names |= {("zyre", name) for name in PUBLIC}
    found = {f"{module}.{name}": getattr(importlib.import_module(module), name) for module, name in names}
    return {name: value for name, value in found.items() if inspect.isclass(value) or inspect.isfunction(value)}


def without_docstring(name, value):
    """The class or function without a docstring of its own, and public methods that have not even inherited one."""
    found = [] if (vars(value).get("__doc__") if inspect.isclass(value) else value.__doc__) else [name]
    for kind in inspect.getmro(value) if inspect.isclass(value) else ():
        if kind.__module__.startswith("zyre"):
            found += [f"{name}.{method}" for method in _methods(kind) if not inspect.getdoc(getattr(value, method))]
    return found


def _methods(kind):
    about = (property, classmethod, staticmethod)
    return [
        name
        for name, value in vars(kind).items()
        if not name.startswith("_") and (inspect.isfunction(value) or isinstance(value, about))
    ]


def test_the_documented_interface_has_docstrings():
    shown = documented()
    assert {"zyre.Node", "zyre.sockets.Socket"} <= set(shown)
    assert [missing for name, value in shown.items() for missing in without_docstring(name, value)] == []


def test_a_missing_docstring_is_reported():
    class Silent:
        def method(self): ...

        def _private(self): ...

    Silent.__module__ = "zyre.silent"
    assert without_docstring("Silent", Silent) == ["Silent", "Silent.method"]
    assert without_docstring("function", lambda: None) == ["function"]


def test_lazy_names_are_those_of_their_modules():
    """As the imports that type checkers see say it."""
    said = {
        alias.name: str(node.module)
        for node in ast.walk(ast.parse(inspect.getsource(zyre)))
        if isinstance(node, ast.If) and "TYPE_CHECKING" in ast.unparse(node.test)
        for node in node.body
        if isinstance(node, ast.ImportFrom)
        for alias in node.names
    }
    later = {name: f"zyre.{module}" for name, module in zyre._LATER.items()}
    assert said == later | dict.fromkeys(zyre._MODULES, "zyre")
    for name, module in said.items():
        assert getattr(zyre, name) is getattr(importlib.import_module(module), name)


def test_errors_that_the_docs_name_are_in_zyre():
    """Regression test: ``except zyre.JobFailed`` raised AttributeError when the first job failed."""
    pages = "".join(page.read_text("utf-8") for page in [ROOT / "README.md", *(ROOT / "docs").rglob("*.md")])
    named = set(re.findall(r"`(?:zyre\.)?([A-Z]\w+)`", pages))
    defined = [
        (f"zyre.{'.'.join(path.relative_to(ROOT / 'src/zyre').with_suffix('').parts)}", name)
        for path in (ROOT / "src/zyre").rglob("*.py")
        for name in re.findall(r"^class (\w+)\(", path.read_text("utf-8"), re.MULTILINE)
        if name in named
    ]
    errors = {
        name: found
        for module, name in defined
        if issubclass(found := getattr(importlib.import_module(module), name), zyre.ZyreError)
    }
    assert "JobFailed" in errors
    assert [name for name, error in errors.items() if not issubclass(error, getattr(zyre, name, ()))] == []


def test_type_checkers_see_no_fallback_for_misspelt_names():
    """Regression test: mypy accepted every name, because it saw the module's ``__getattr__``."""
    tree = ast.parse(inspect.getsource(zyre))
    assert not [node for node in tree.body if isinstance(node, ast.FunctionDef) and node.name == "__getattr__"]


@pytest.mark.slow
def test_modules_of_services_need_no_import_of_their_own():
    code = "import zyre; print(zyre.logs.install, zyre.metrics.serve, zyre.web.serve)"
    done = subprocess.run([sys.executable, "-c", code], capture_output=True, text=True)
    assert (done.returncode, done.stderr) == (0, "")


@pytest.mark.slow
def test_help_works_without_extras():
    """Regression test: help(zyre) imported zyre.web, and failed without its packages."""
    code = "import pydoc, sys; sys.modules['uvicorn'] = None; import zyre; assert 'Node' in pydoc.render_doc(zyre)"
    done = subprocess.run([sys.executable, "-c", code], capture_output=True, text=True)
    assert (done.returncode, done.stderr) == (0, "")


def test_unknown_names_raise_attribute_error():
    with pytest.raises(AttributeError, match="module 'zyre' has no attribute 'Nod'"):
        zyre.Nod  # noqa: B018


def test_the_version_is_that_of_the_distribution():
    import tomllib

    source = tomllib.loads((ROOT / "pyproject.toml").read_text("utf-8"))["tool"]["hatch"]["version"]["path"]
    assert f'VERSION = "{zyre.__version__}"' in (ROOT / source).read_text("utf-8")
